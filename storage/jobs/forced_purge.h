/* Purges the partitions of one token up to its forced horizon (cql/schema/purge_records.h), without
 * a walk over the level. It takes turns with flushes, as the walk does.
 *
 * The caller must first have merged all older writes to that token into the level. A purged
 * tombstone would otherwise uncover them. */
#ifndef STORAGE_JOBS_FORCED_PURGE_H
#define STORAGE_JOBS_FORCED_PURGE_H

#include "storage/store.h"

struct forced_job;

/* The job adds what it keeps to the list `kept` (kept.h), which must outlive it. */
struct forced_job *forced_job_new(struct store *s, const struct uuid *table_id, struct token token,
                                  int64_t horizon_s, struct buf *kept);
/* Frees a job that has no turn. It may be NULL. */
void forced_job_free(struct forced_job *j);
/* Takes the store's turn, which must be free. */
void forced_job_begin(struct forced_job *j, int64_t now_s);
/* Runs one transaction of about budget_us, on any thread. A job that has failed cannot go on. */
err_t forced_job_step(struct forced_job *j, int64_t budget_us, bool *done,
                      struct fail *fail) MUST_USE;
/* Gives the turn back. */
err_t forced_job_end(struct forced_job *j) MUST_USE;

#endif
