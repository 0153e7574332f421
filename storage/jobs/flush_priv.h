/* What flushes and purges share: both are jobs that change the level step by step. */
#ifndef STORAGE_JOBS_FLUSH_PRIV_H
#define STORAGE_JOBS_FLUSH_PRIV_H

#include "storage/jobs/merge.h"
#include "storage/store_priv.h"

/* One entry is taken to cost this much of a step's budget: searching and writing it, and its share
 * of the commit (20,000 to 180,000 entries a second were measured, by the size of the batch).
 * Storage has no clock to look at. */
enum { ENTRY_US = 4, WORK_MIN = 64 };
/* A walk counts so many entries for a table that it comes to, whatever is in it. */
enum { TABLE_WORK = 4 };

/* Returns how many entries a step may look at. */
static inline uint64_t step_work_max(int64_t budget_us)
{
    return budget_us > ENTRY_US * WORK_MIN ? (uint64_t)budget_us / ENTRY_US : WORK_MIN;
}
/* Returns how many entries a step of a walk may look at. Each turn copies the catalogue and reads
 * it anew, so it does at least as much work as there are tables: else a walk would cost their
 * square. */
uint64_t walk_work_max(const struct catalogue *tables, int64_t budget_us);

/* Returns the table if the schema still has what the level stores for this record, or NULL. */
const struct table *flush_live_table(const struct schema *schema, const struct level_table *t);
/* Returns a copy of the store's horizons, for a job to free. */
struct horizons *flush_horizons(const struct store *s);
/* Returns the rules of a merge into the table; horizon_s is set for each partition. */
struct merge_rules flush_rules(const struct table *t, int64_t now_s,
                               struct table_counters *counters);
/* Adds what a job has purged, as its thread could not, and frees c. What a step that failed had
 * counted is counted again. */
void flush_counters_take(struct store *s, struct table_counters *c);

#endif
