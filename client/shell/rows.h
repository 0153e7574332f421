/* Results for programs to read: CSV, and JSON. Pure. */
#ifndef CLIENT_SHELL_ROWS_H
#define CLIENT_SHELL_ROWS_H

#include "cql/wire/response.h"

enum output { OUTPUT_TABLE, OUTPUT_CSV, OUTPUT_JSON };
/* "TABLE", "CSV", "JSON"; and back, in any case. */
const char *output_name(enum output o);
bool output_parse(struct bytes name, enum output *out);

/* Appends a line for each row of the page, with values as COPY TO writes them and doubled quotes;
 * with_heading: one with the columns' names before. */
void rows_as_csv(const struct response *r, bool with_heading, struct arena *a, struct buf *out);
/* Appends a line for each row of the page: an object, with values as SELECT JSON has them. Bytes
 * that are no value of their type are written as a blob. */
void rows_as_json(const struct response *r, struct arena *a, struct buf *out);

#endif
