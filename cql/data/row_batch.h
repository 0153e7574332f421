/* Rows that an index has named, collected into one read of their keys. */
#ifndef CQL_DATA_ROW_BATCH_H
#define CQL_DATA_ROW_BATCH_H

#include "cql/data/read.h"

/* A zeroed one is empty, and has no room. */
struct row_batch {
    struct batch_row *rows;
    size_t count, cap;
    struct buf bytes;
    struct bytes *keys;
    struct slice *slices;
    uint32_t *key_slices;
};

/* Empties the batch, and makes room for so many rows. Zero it first if a read that is still under
 * way points into it. */
void row_batch_clear(struct row_batch *b, size_t cap, struct arena *a);
/* Copies the key of a row of the table. */
void row_batch_add(struct row_batch *b, const struct table *t, struct token token, struct bytes pk,
                   struct bytes ck);
/* Makes a command read these rows, each once, instead of its own. */
void row_batch_command(struct row_batch *b, struct read_command *c);

#endif
