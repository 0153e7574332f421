/* What a table holds, as a set of facts: "this row is there", "this cell of it has this value",
 * "this collection has this element". They are taken from the rows of a SELECT *, or from what is
 * left when all rows of a change log are replayed; two such sets can be compared. */
#ifndef TESTS_SIM_FACTS_H
#define TESTS_SIM_FACTS_H

#include "tests/sim/tables.h"

/* The rows of an answer, of all its pages. */
struct answer_rows {
    struct result_column *columns;
    uint32_t columns_count;
    struct buf values; /* struct bytes, row after row */
    uint32_t count;
};
/* Copies a page into the arena. */
void answer_rows_add(struct answer_rows *rows, struct response *page, struct arena *a);
/* Returns the number of the column whose name is prefix and name together, or -1. */
int answer_column(const struct answer_rows *rows, const char *prefix, struct bytes name);
/* Null for the column -1. */
struct bytes answer_value(const struct answer_rows *rows, uint32_t row, int column);

/* A fact is a text, so that a message can show it. Zeroed, a set is empty; map_free() ends it. */
void facts_add(struct map *facts, struct arena *a, struct bytes key, struct bytes column,
               struct bytes element, struct bytes value);
/* Returns the text for the primary key of a row, which has the columns of that of the table. */
struct bytes facts_key(const struct sim_table_kind *k, const struct answer_rows *rows, uint32_t row,
                       struct arena *a);
bool facts_is_key(const struct sim_table_kind *k, struct bytes column);
/* Adds what a row of a SELECT * says. */
void facts_of_row(struct map *facts, const struct sim_table_kind *k, const struct answer_rows *rows,
                  uint32_t row, struct arena *a);
/* Returns a fact of `some` that `all` lacks, or null. */
struct bytes facts_first_missing(const struct map *some, const struct map *all);

/* check_log.c: replays all rows of a table's change log, and compares the result with the table. */
void check_log_rebuilds(struct sim *s, const struct sim_table_kind *k,
                        const struct answer_rows *table, const struct answer_rows *log,
                        struct arena *a);

#endif
