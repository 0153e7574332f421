/* Emptying ranges of tokens: all that the level stores in them goes, whatever it is, and runs
 * become void there. So a node forgets what it is no replica of any more, as rows of which it
 * missed the deletion would come back with it.
 *
 * It is a walk in steps, which takes turns with flushes and purges. What comes into the memtable
 * while a step runs stays: no flush begins before its end. */
#ifndef STORAGE_JOBS_EMPTYING_H
#define STORAGE_JOBS_EMPTYING_H

#include "storage/store.h"
#include "storage/token_map.h"

struct emptying;

/* Returns a walk that has not begun. It must be freed before the store is closed. */
struct emptying *emptying_new(struct store *s);
/* Frees a walk, which may be NULL, and has no turn. */
void emptying_free(struct emptying *e);
/* Takes the store's turn for a few steps, which empty these tokens, a copy of which is kept. What
 * is not among them any more is left as it is. False: another job has its turn. */
bool emptying_begin(struct emptying *e, const struct token_map *tokens) MUST_USE;
/* Runs at most one LMDB transaction, of about budget_us; on any thread. *done: nothing is left but
 * what is damaged. After an error the walk begins anew with the table in hand. */
err_t emptying_step(struct emptying *e, int64_t budget_us, bool *done, struct fail *fail) MUST_USE;
/* Gives the turn back. */
err_t emptying_end(struct emptying *e) MUST_USE;
/* Returns how many partitions have gone so far. */
uint64_t emptying_partitions(const struct emptying *e);
/* Returns the tables that those partitions were in. */
const struct uuid *emptying_table_ids(const struct emptying *e, size_t *count_out);

/* True if something of these tokens is stored. *in_memory: some of it is in a memtable, which is to
 * be flushed before it can go. What cannot be read counts as stored. */
bool store_has_tokens(struct store *s, const struct token_map *tokens, bool *in_memory);

#endif
