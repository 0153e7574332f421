/* Whether a node's threads do their work. The thread that gossips may be well while the one that
 * has the data waits for a disk: so signs of life take the way of clients' work. At each beat every
 * loop, the log and the jobs get a VERB_PULSE through their inboxes, unless they still owe one.
 *
 *          two pulses in a row take over 250 ms
 *   well ◀──────────────────────────────────────▶ slow ◀── all are answered ── stuck
 *          all take under 100 ms for 10 s
 *
 * From either the node is stuck when a pulse is owed for 2 s; by the jobs, whose steps are long,
 * for 10 s. These times are counted in beats, which control must be running for: a process that was
 * stopped as a whole is not stuck when it goes on. */
#ifndef SERVER_CONTROL_PULSE_H
#define SERVER_CONTROL_PULSE_H

#include "server/shard/node.h"

enum { PULSE_BEAT_US = 500 * 1000 };

struct pulse {
    struct message_pulse message;
    struct troubles said; /* by the thread's shards, with the last answer */
    bool is_owed;
    uint32_t beats_owed;
    uint32_t late_count; /* so many of the last ones in a row took long */
    struct mono_us sent;
    int64_t took_us; /* the last one that was answered */
};

/* A zeroed one watches nothing. */
struct pulses {
    struct pulse *threads; /* the loops, the log, the job threads */
    uint32_t count, loops_count;
    struct job_threads jobs;
    struct mono_us due;
    /* The node is slow until then, for that reason; and it is no good for clients until then. */
    struct mono_us slow_until, repels_until;
    char slow_cause[TROUBLE_CAUSE_MAX];
};

void pulses_init(struct pulses *p, uint32_t loops_count, struct job_threads jobs,
                 struct mono_us now);
/* No thread may touch a pulse afterwards. */
void pulses_free(struct pulses *p);
/* Returns when pulses_beat() is to be called. */
static inline struct mono_us pulses_deadline(const struct pulses *p)
{
    return p->count ? p->due : MONO_NEVER;
}
void pulses_beat(struct pulses *p, struct mono_us now, struct message_queue *out);
void pulses_take_answer(struct pulses *p, struct message *m);

/* Adds what follows from the pulses, and what the shards have said with them. */
void pulses_tell(const struct pulses *p, struct mono_us now, struct troubles *out);
/* True from 5 s after a thread stopped answering (the jobs: 15 s) until 10 s after it went on:
 * clients had better go elsewhere. */
bool pulses_repel(const struct pulses *p, struct mono_us now);
/* True if that loop has not answered for 10 s: its clients wait in vain. */
bool pulses_give_up(const struct pulses *p, uint32_t loop);
/* Returns how long a thread took for its last pulse, or has owed one if that is longer. */
int64_t pulses_wait_us(const struct pulses *p, uint32_t thread);

#endif
