/* One queue of the gate (gate.h), and the load shedding for it. It limits how long reads wait, not
 * how many wait.
 *
 * A line tolerates a long queue that does not grow. A burst, or a client with a fixed number of
 * requests in flight, causes such a queue, and all of its reads can be served. The line is *over*
 * in either of two cases:
 *
 * - The queue is longer than the target, and reads keep arriving one and a half times as fast as
 *   they leave. This does not apply to long range scans.
 * - Even the shortest wait in an interval exceeds a fifth of the read timeout (CoDel: Nichols and
 *   Jacobson, 2012). In a line of long reads it must exceed half of the timeout.
 *
 * The target is 60 ms, or the mean work of four requests if that is more. While the line is over, a
 * read that has waited longer than the target is marked, so that its coordinator sends fewer
 * (coord/window.h). A read that has waited one and a half times the target is refused. A read with
 * a longer timeout of its own has a longer target. A read that continues a request in progress is
 * never refused, so that the earlier work is not wasted.
 *
 * The state ends when no read has been marked for a while. It also ends after ten seconds in any
 * case: clients with many requests in flight would otherwise keep it alive after the overload.
 *
 * Pure. Thread: the loop's. */
#ifndef SERVER_SHARD_GATE_LINE_H
#define SERVER_SHARD_GATE_LINE_H

#include "server/message/message.h"

/* A zeroed one is empty, and is a line of short reads. */
struct gate_line {
    /* Reads that may be refused, and the others. */
    struct message_queue fresh, begun;
    bool is_of_long;
    /* The mean work of a request, and the work since the last one began. */
    int64_t mean_work_us, work_us;
    /* It is over until the earlier of these. */
    struct mono_us over_until, calm_at;
    /* Since then so many reads in a row have waited too long; the last one at above_last. */
    struct mono_us above_since, above_last;
    uint32_t above_count;
    /* The interval in which the queue's growth is measured: its start, and the fresh reads that
     * have come and left since. has_grown is of the interval before. */
    struct mono_us interval_began;
    uint32_t interval_came, interval_left;
    bool has_grown;
};

static inline bool gate_line_is_empty(const struct gate_line *l)
{
    return l->fresh.head == NULL && l->begun.head == NULL;
}
static inline bool gate_line_is_over(const struct gate_line *l, struct mono_us at)
{
    return at.us < l->over_until.us && at.us < l->calm_at.us;
}

/* In all of these, limit_us is read_request_timeout. */

void gate_line_put(struct gate_line *l, struct message *m, bool may_be_refused);
/* Notes the length of the queue. It is to be called before each choice of a read. */
void gate_line_watch(struct gate_line *l, struct mono_us now, int64_t limit_us);
/* True if a fresh read is next in the order of arrival. While the line is over, begun reads have a
 * head start. The line must not be empty. */
bool gate_line_fresh_is_next(const struct gate_line *l, struct mono_us now, int64_t limit_us);
/* True if the first fresh read is late, or would be refused. There must be one. */
bool gate_line_has_overdue(const struct gate_line *l, struct mono_us now, int64_t limit_us);
/* Takes the first fresh read out. There must be one. */
struct message *gate_line_take_fresh(struct gate_line *l);

enum gate_verdict {
    GATE_SERVE,
    GATE_MARK, /* it is served, too */
    GATE_REFUSE,
    GATE_LATE /* nobody waits for it any more */
};
/* Judges a read that was taken out. The line may be over afterwards. */
enum gate_verdict gate_judge(struct gate_line *l, const struct message *m, bool may_be_refused,
                             struct mono_us now, int64_t limit_us);
/* Notes how long a read has taken. begins_request: it was a fresh one. */
void gate_line_worked(struct gate_line *l, int64_t us, bool begins_request);

#endif
