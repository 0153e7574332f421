/* The scheduler of the jobs on one shard's data file. One job at a time may write the file.
 *
 *   file_job_ask() ──▶ queue ──▶ begin() ──▶ file_job_send() ──▶ step() … step() ──▶ end()
 *                                └──────────────── the job is the writer ─────────────────┘
 *
 * That is one *turn*. Long work takes many turns, and asks again for each. Work that only reads
 * the file, or writes other files, is sent without asking, and runs beside the writer.
 *
 * Jobs get the file in the order in which they asked. A flush goes ahead of them, but not twice in
 * a row. So a flush waits for one turn of another job at most, and no job starves.
 *
 * A job goes to the flush or merge thread (server/node/jobs.h) that has the fewest jobs, with two
 * exceptions:
 *
 * - A shard uses one flush thread at a time. A copy of the file repeats each change of a flush, and
 *   keeps up only because their steps alternate.
 * - On a nearly full disk, all shards use the first thread of each kind, because transactions that
 *   run at the same time would compete for one loan from the reserve (storage/reserve.h).
 *
 * All functions are for the shard's thread. */
#ifndef SERVER_SHARD_FILE_JOB_H
#define SERVER_SHARD_FILE_JOB_H

#include "cql/base/list.h"
#include "server/shard/job_pace.h"

enum job_class {
    JOB_CLASS_FLUSH,
    JOB_CLASS_MERGE,       /* compactions and sweeps of sorted runs */
    JOB_CLASS_COPY,        /* major compactions and snapshots */
    JOB_CLASS_MAINTENANCE, /* purges, cleanups, checks, and the removal of damaged entries */
    JOB_CLASS_VECTORS,     /* the upkeep of vector indexes, which never writes the data file */
    JOB_CLASSES
};

struct job_rules {
    /* It gets every second turn at the file, and every second step of its thread. */
    bool has_priority;
    /* Its thread finishes it before the next job of its class, instead of alternating steps. */
    bool runs_to_end;
    bool uses_merge_threads;
    /* An I/O error leaves the data file intact, so the node goes on. */
    bool writes_other_file;
};
extern const struct job_rules job_rules[JOB_CLASSES];

struct file_job;
struct node;
struct file_job_calls {
    enum job_class class;
    /* The job has become the writer. Returns true to remain so until its next end(), and false if
     * it no longer needs the file. */
    bool (*begin)(struct file_job *j);
    /* On a job thread: works for about budget_us. *done or an error sends the job back. */
    err_t (*step)(struct file_job *j, int64_t budget_us, bool *done, struct fail *fail);
    /* The job is back, with the result of its last step. It may ask or be sent again. */
    void (*end)(struct file_job *j, err_t err);
    /* Optional, on a job thread: true if writes will soon wait for this job. It is then urgent, and
     * goes ahead of the thread's other jobs without priority. */
    bool (*delays_writes)(const struct file_job *j);
};

/* A member of its owner's struct. It travels to a job thread and back as a VERB_JOB. */
struct file_job {
    struct message head;
    const struct file_job_calls *calls;
    struct file_scheduler *scheduler;
    struct list item; /* in the scheduler's queue, or alone */
    uint16_t thread;  /* the endpoint that has it; 0: it is not out */
    /* Both are atomic. The thread does not rest while it has an urgent job. Otherwise it works for
     * this share of the time (job_pace.h). */
    bool is_urgent;
    uint32_t share;
    /* For end(): when the first step began, or MONO_NEVER. */
    struct mono_us began;
};

struct file_scheduler {
    struct sender sender;
    uint16_t shard;
    struct message_queue *out;
    const struct node *node;
    struct file_job *writer; /* NULL: the file is free */
    struct list queue;
    bool last_had_priority; /* of the last job that kept the file */
    uint32_t out_count;
    /* How many of those jobs are on a flush thread, and its number if there are any. */
    uint32_t flush_thread_jobs, flush_thread;
};

void file_scheduler_init(struct file_scheduler *f, uint16_t shard, struct message_queue *out,
                         const struct node *node);
/* Gives a free file to the next job. Call it at the end of the shard's turn, when all jobs have had
 * their chance to ask. */
void file_scheduler_dispatch(struct file_scheduler *f);
/* True if no job is waiting, writing or out. */
bool file_scheduler_is_idle(const struct file_scheduler *f);
/* Aborts if an invariant is violated. For tests, after a dispatch. */
void file_scheduler_check_invariants(const struct file_scheduler *f);

void file_job_init(struct file_job *j, struct file_scheduler *f,
                   const struct file_job_calls *calls);
/* Puts the job into the queue, unless it is there. While an urgent job waits, the writer is urgent
 * too. If the job is out when its turn comes, the file stays free until it is back. */
void file_job_ask(struct file_job *j, bool is_urgent);
/* Takes the job out of the queue, if it is there. */
void file_job_withdraw(struct file_job *j);
/* Sends the job to a job thread. */
void file_job_send(struct file_job *j, uint32_t share);

static inline void file_job_set_urgent(struct file_job *j, bool is_urgent)
{
    __atomic_store_n(&j->is_urgent, is_urgent, __ATOMIC_RELAXED);
}

static inline void file_job_set_share(struct file_job *j, uint32_t share)
{
    __atomic_store_n(&j->share, share, __ATOMIC_RELAXED);
}

static inline bool file_job_is_writer(const struct file_job *j)
{
    return j->scheduler->writer == j;
}

static inline bool file_job_is_out(const struct file_job *j)
{
    return j->thread != 0;
}

#endif
