/* What the answers on a link tell of the monotonic clock at its other end, so that a request can
 * name the moment at which it ends: time that it spends in a socket then counts.
 *
 * Each answer has that clock, read after the request left and before the answer came. This bounds
 * from both sides how far it is ahead. A moment is counted by the upper bound, so that it is there
 * no earlier than here: nothing is dropped that somebody still waits for. (Conditional updates must
 * be sure of the opposite, and have paxos/peer_clock.h.) An answer that contradicts the bounds, as
 * clocks run apart or a machine has slept, replaces them; they count once another one agrees.
 * Pure. */
#ifndef SERVER_INTERNODE_LINK_CLOCK_H
#define SERVER_INTERNODE_LINK_CLOCK_H

#include "cql/base/time.h"

#include <stdbool.h>

/* Zeroed: nothing is known. */
struct link_clock {
    int64_t least_us, most_us;
    /* The reading by which the bounds began. */
    uint64_t first_us;
    struct mono_us heard;
    bool is_agreed;
};

/* Takes the clock of an answer. It may be any number. */
void link_clock_take(struct link_clock *c, uint64_t there_us, struct mono_us sent,
                     struct mono_us now);
/* Returns that moment by the other clock, or 0 if it is not known. */
uint64_t link_clock_moment(const struct link_clock *c, struct mono_us moment, struct mono_us now);

#endif
