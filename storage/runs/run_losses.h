/* What the runs give up when the level loses entries.
 *
 * A lost piece may have had a tombstone that covers a row in a run. If the other replicas have
 * purged that tombstone, repair cannot bring it back, and would spread the row instead. So all runs
 * become void at the piece's tokens, in the transaction that makes the hole. Repair then restores
 * what the other replicas have there. run_steps.c does the same for a damaged run. */
#ifndef STORAGE_RUNS_RUN_LOSSES_H
#define STORAGE_RUNS_RUN_LOSSES_H

#include "storage/runs/run_list.h"
#include "storage/store.h"

/* Returns the second up to which another replica may have purged, or INT64_MIN. kv_slot is the
 * table's in the level. */
int64_t runs_others_horizon_s(const struct store *s, const struct table *t, uint32_t kv_slot);

/* Takes the place of level_writer_end() for a writer of the store's level, on that writer's thread.
 *
 * runs: the job's own lists, which stay equal to the stored ones; NULL if the job stores none.
 * *gave_up, unless NULL, is set to true if a run has given up tokens. */
err_t runs_end_writer(const struct store *s, const struct table *t, struct run_lists *runs,
                      struct level_writer *w, err_t err, bool *gave_up) MUST_USE;

#endif
