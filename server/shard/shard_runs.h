/* Schedules a shard's compactions and sweeps (storage/runs/runs.h), and keeps the requests that
 * wait for a sweep. The jobs run on the merge threads, one slice at a time. */
#ifndef SERVER_SHARD_SHARD_RUNS_H
#define SERVER_SHARD_SHARD_RUNS_H

#include "server/shard/file_job.h"
#include "server/shard/node.h"
#include "storage/runs/runs.h"

struct shard;

struct shard_runs {
    struct file_job job;
    struct run_job *slice; /* while the job is out */
    /* When to look for the next job. */
    struct mono_us due;
    /* True from a failed job until `due`. */
    bool waits_to_retry;
    /* Of struct sweep_wait. */
    struct list waits;
};

struct sweep_ask {
    /* The ids of the tables; NULL: all tables. */
    const struct uuid *tables;
    size_t tables_count;
    /* NULL: all tokens. */
    const struct token_set *tokens;
    /* Leaves out what is only in memory. */
    bool skips_flush;
    /* For one table: store_sums_ask() takes the place of the sweep, with these arguments. */
    bool only_sums, sums_again;
    const struct uuid *session;
};
/* Answers a lent message when all that was written to these tables and tokens before is in the
 * level, or when a flush or a sweep has failed. The ask is copied. Set flush_now for a flush that
 * does not spare clients. */
void shard_sweep(struct shard *s, struct message *m, const struct sweep_ask *ask);

/* --- For the shard --- */

void shard_runs_init(struct shard *s);
/* Makes runs.due come now, unless the last job has failed. */
void shard_runs_look(struct shard *s);
/* Begins the next job or asks for the data file, if there is work. To be called once runs.due has
 * come. */
void shard_runs_go_on(struct shard *s);
/* Ends the rest that the former compaction_throughput has asked for. */
void shard_runs_limit_changed(struct shard *s);
/* Cancels the requests that wait. shard.is_drained must be set. */
void shard_runs_drain(struct shard *s);
/* True if nothing is lent out, and no request waits. */
bool shard_runs_are_idle(const struct shard *s);

#endif
