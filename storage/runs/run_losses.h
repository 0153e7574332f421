/* What a store hides when a part of the level, of a run or of the commit log is lost.
 *
 * loss_may_uncover() decides which of the remaining rows at the lost tokens may be deleted ones.
 * They are *hidden* in the transaction that records the loss: the tokens become a hole, so reads
 * fail there, and repair sees only what is written later.
 *
 *   a run       becomes void at the tokens, and its file is kept as a *hidden run*
 *   the level   is copied into a new hidden run and then emptied there (run_hiding.c). Until then
 *               the table's flushes write runs, and its sweeps and repairs wait
 *   a memtable  is flushed at once, and what that flush has written is hidden in its last step
 *
 * store_close_holes() deletes the hidden runs, and store_unhide_some() merges them into the level.
 * Nothing is purged at their tokens meanwhile. */
#ifndef STORAGE_RUNS_RUN_LOSSES_H
#define STORAGE_RUNS_RUN_LOSSES_H

#include "cql/schema/losses.h"
#include "storage/catalogue.h"
#include "storage/runs/run_list.h"
#include "storage/store.h"

/* Hides what the loss may have uncovered at these tokens. l is the table's list in a job's
 * catalogue. Returns true if that is anything. The caller counts the damage and stores the list. */
bool runs_hide(const struct store *s, const struct table *t, struct run_list *l,
               enum lost_part lost, const struct token_set *tokens);
/* Notes by which rules new holes of the table were judged, in the transaction that makes them.
 * runs_end_writer() does that for those of the level. */
err_t runs_note_judged(const struct store *s, struct kv_txn *txn, const struct table *t,
                       const struct level_table *record) MUST_USE;
/* Makes the tokens a hole of the table, which the next repair has to close. */
void runs_count_loss(struct level_table *record, struct run_list *l,
                     const struct token_set *tokens);

/* Takes the place of level_writer_end() for a writer of the store's level, on that writer's thread.
 *
 * runs: the job's own lists, which stay equal to the stored ones. *has_hidden, unless NULL, is set
 * to true if rows of a run were hidden. */
err_t runs_end_writer(const struct store *s, const struct table *t, struct run_lists *runs,
                      struct level_writer *w, err_t err, bool *has_hidden) MUST_USE;

/* Called when there are new holes. It notes the tables whose rows in memory must be hidden. */
void runs_note_suspects(struct store *s);
/* True if a hint or a replayed batch has to wait for the refill. The lost part may have covered it,
 * and the other replicas may purge that tombstone before the refill. */
bool runs_defer_late_write(const struct store *s, const struct table *t, struct token token);
/* Appends the tables of the frozen memtable that may have to hide its rows, in a private form. */
void runs_plan_suspects(struct store *s, struct buf *out);
struct run_flush;
/* Hides what the flush has written into holes that were made after its rows had arrived. It is
 * called in the flush's last transaction, after its runs were listed. */
err_t runs_hide_suspects(const struct run_flush *f, struct kv_txn *txn,
                         struct catalogue *tables) MUST_USE;

/* Notes durably that the next record of the log is a restore's, for store_note_lost_writes(). That
 * costs one transaction for each memtable. */
err_t runs_note_restored(struct store *s) MUST_USE;

#endif
