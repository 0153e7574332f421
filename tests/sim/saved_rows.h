/* The load and the model of a table that an operator saves and restores, by a backup or a snapshot.
 * The table has the int columns k, c and v. Each row is added once, and may later be deleted. */
#ifndef TESTS_SIM_SAVED_ROWS_H
#define TESTS_SIM_SAVED_ROWS_H

#include "tests/sim/items.h"

/* The kinds of operations. A workload numbers its own from SAVED_KINDS. */
enum { SAVED_ADD, SAVED_REMOVE, SAVED_KINDS };

struct saved_rows {
    const char *table;
    struct items items; /* an item's c is its index */
    struct item all[ITEMS_MAX];
};

/* The time in which a copy was made. */
struct saved_span {
    int64_t start_us, end_us;
    bool is_partial; /* no promise covers all acknowledged writes */
};

void saved_rows_init(struct saved_rows *m, const char *table);
/* Fills in the next write, or returns false if there is none. */
bool saved_rows_next(struct sim *s, struct saved_rows *m, struct sim_op *op);
/* Takes the answer to such a write. */
void saved_rows_done(struct sim *s, struct saved_rows *m, const struct sim_op *op,
                     const struct sim_answer *a);
/* Checks the answer to "SELECT k, c" from a restored copy. Its rows must be what a scan during the
 * span could have returned. */
void saved_rows_check(struct sim *s, struct saved_rows *m, struct saved_span span,
                      const struct sim_op *op, struct response *answer);

#endif
