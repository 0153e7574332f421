/* Load shedding on a replica: decides in which order a shard that cannot keep up serves its reads,
 * and which reads it refuses.
 *
 * A shard that keeps up serves each read on arrival, and the gate costs it one comparison.
 * Otherwise reads are queued here, so that writes, replies and the thread's other shards can
 * overtake them. Each read is examined when it reaches the head of the queue. The gate limits how
 * long reads wait, not how many wait.
 *
 * The target is a fifth of the read timeout, or four times the mean work of a read if that is more.
 * The shard is *over* once even the shortest wait in an interval exceeds the target (CoDel: Nichols
 * and Jacobson, 2012). A read that has waited longer than the target is then marked, so that its
 * coordinator sends fewer (coord/window.h). A read that has waited one and a half times the target
 * is refused. A read with a longer timeout of its own has a longer target. A read that continues a
 * request in progress goes first and is never refused, so that the earlier work is not wasted.
 * After a second without a line, it takes a whole interval again before a read is marked.
 *
 * Pure. Thread: the shard's. */
#ifndef SERVER_SHARD_GATE_H
#define SERVER_SHARD_GATE_H

#include "server/message/message.h"

/* A shard is behind when a read has waited, or a turn has lasted, for longer. */
enum { GATE_BEHIND_US = 50 * 1000 };

/* A zeroed one is empty and open. */
struct gate {
    /* So many reads are in the two lines. */
    uint32_t count;
    /* A turn was long lately, or a read was marked. Until then reads are served one by one, with a
     * look at the clock after each: a burst that is served on arrival makes the next long turn. */
    struct mono_us wary_until;
    bool is_over;
    /* True from when it is over until no read has stood in line for a while. */
    bool marks_at_once;
    struct mono_us last_judged;
    /* Reads that may be refused, and the others. */
    struct message_queue fresh, begun;
    int64_t mean_work_us;
    /* Since then so many reads in a row have waited beyond the target; the last one at
     * above_last. */
    struct mono_us above_since, above_last;
    uint32_t above_count;
    /* While it is over: when it ends unless another read is marked, and how many were refused. */
    struct mono_us over_until;
    uint64_t refused;
};

/* True if a read that comes now is to stand in line. */
static inline bool gate_holds(const struct gate *g, const struct message *m, struct mono_us at)
{
    return g->count || at.us < g->wary_until.us ||
           (at.us - m->came.us > GATE_BEHIND_US && m->came.us);
}
void gate_put(struct gate *g, struct message_read *r, struct mono_us now);
/* Takes out the read whose turn it is, or returns NULL. limit_us: read_request_timeout. */
struct message_read *gate_next(struct gate *g, int64_t limit_us);

enum gate_verdict {
    GATE_SERVE,
    GATE_MARK, /* it is served, too */
    GATE_REFUSE,
    GATE_LATE /* nobody waits for it any more */
};
/* Judges the read that was taken out. The shard may be over afterwards. */
enum gate_verdict gate_judge(struct gate *g, const struct message_read *r, struct mono_us now,
                             int64_t limit_us);
/* Notes how long a turn of the shard's thread has taken. */
void gate_turn_ended(struct gate *g, struct mono_us began, struct mono_us now);
/* Notes how long a read has taken. */
void gate_worked(struct gate *g, int64_t us);
/* Notes that the shard is over no more, once no read has been marked for ten seconds. */
void gate_tick(struct gate *g, struct mono_us now);

#endif
