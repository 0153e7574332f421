/* How much of their time a node's compactions, sweeps, cleanups, copies and flushes of streamed
 * rows may work. They rest for the remainder, so that clients have the processors and the disk. The
 * share follows the clients' latency.
 *
 * All shards share one of these. */
#ifndef SERVER_SHARD_JOB_PACE_H
#define SERVER_SHARD_JOB_PACE_H

#include "repair/pace.h"
#include "server/message/job_threads.h"
#include "server/message/message.h"

/* Shares of time, in thousandths. */
enum { JOB_SHARE_LEAST = 250, JOB_SHARE_HALF = 500, JOB_SHARE_ALL = 1000 };

struct job_pace {
    struct pace controller; /* only for the thread of shard 0 */
    /* All that follows is atomic. */
    uint32_t share;
    /* True if a job has worked since the clients' latency was last looked at. */
    bool has_worked;
    /* Until then no shard begins a compaction or sweep that nobody waits for. */
    int64_t merges_rest_until_us;
    /* For each flush and merge thread, how many jobs it has been sent and has not answered. */
    uint32_t jobs[2 * JOB_THREADS_MAX];
};

void job_pace_init(struct job_pace *p);
/* Adjusts the share to the clients' latency, as pace_note() takes it. Returns true if jobs have
 * worked since the last call. Only shard 0 calls it. */
bool job_pace_note_latency(struct job_pace *p, int64_t p99_us, uint64_t requests, bool quiet);
/* Returns the thread with the fewest jobs, of the `count` threads from `first` on. Each shard
 * begins its search at a different one, so that shards which choose at the same moment rarely
 * collide. */
uint32_t job_pace_choose_thread(const struct job_pace *p, uint32_t first, uint32_t count,
                                uint16_t shard);
/* A job counts for its thread between these two calls. */
void job_pace_enter_thread(struct job_pace *p, uint32_t index);
void job_pace_leave_thread(struct job_pace *p, uint32_t index);

/* Notes that a job of a shard has worked, and returns its share. A shard without clients has nobody
 * to spare. */
static inline uint32_t job_pace_share(struct job_pace *p, bool has_clients)
{
    __atomic_store_n(&p->has_worked, true, __ATOMIC_RELAXED);
    return has_clients ? __atomic_load_n(&p->share, __ATOMIC_RELAXED) : JOB_SHARE_ALL;
}

/* Returns the rest that follows so much work. */
static inline int64_t job_rest_us(int64_t worked_us, uint32_t share)
{
    return worked_us * (JOB_SHARE_ALL - share) / share;
}

#endif
