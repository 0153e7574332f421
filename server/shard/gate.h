/* The reads of a shard that is behind: in which order they are served, and which are not.
 *
 * A shard that keeps up serves each read as it comes, and the gate costs it a comparison. Otherwise
 * reads stand in line here, so that writes, answers and the other shards of the thread go past
 * them, and each is judged when its turn comes. The gate bounds how long reads wait, not how many.
 *
 * The target is a fifth of the time that reads have, or four times their mean work if that is more.
 * The shard is *over* once even the shortest wait of an interval was longer than that (CoDel:
 * Nichols and Jacobson, 2012). Then a read that has waited beyond the target is marked, so that its
 * coordinator sends fewer (coord/window.h), and one that has waited half as long again is refused.
 * A read with a longer time limit of its own has a longer target. What goes on with a request that
 * has begun is never refused, and goes first: else the work so far would be lost.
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
    /* The last turn was long: reads are served one by one, with a look at the clock after each. */
    bool is_wary;
    bool is_over;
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
    return g->count || g->is_wary || (at.us - m->came.us > GATE_BEHIND_US && m->came.us);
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
/* Notes how long a read has taken. */
void gate_worked(struct gate *g, int64_t us);
/* Notes that the shard is over no more, once no read has been marked for ten seconds. */
void gate_tick(struct gate *g, struct mono_us now);

#endif
