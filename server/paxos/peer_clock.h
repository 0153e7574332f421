/* When another node must have begun, by its own clock. A message may be on its way for long, and
 * then come whole: whoever judges an update that late would write what its client has given up and
 * found missing since. No two nodes have one clock. But each answer tells the clock of who gave it,
 * and it was read before the answer came. So a time limit that is counted on from there ends there
 * no later than here, however long either message took.
 *
 * A monotonic clock begins anew with its machine. So a limit names when that was, as both clocks
 * of the machine together tell it: who has begun anew since, or whose other clock was set, does not
 * know the limit. Pure. */
#ifndef SERVER_PAXOS_PEER_CLOCK_H
#define SERVER_PAXOS_PEER_CLOCK_H

#include "cql/base/buf.h"
#include "cql/base/time.h"

/* What was told of another node's clock. Zeroed: nothing. */
struct peer_clock {
    int64_t ahead_us; /* of this node's, at least */
    int64_t began_us; /* when it was zero, by the other node's wall clock */
    struct mono_us heard;
};

/* Bytes of a clock: mono us be64, when that was zero be64. Of a limit: us by the clock of who gets
 * it be64, when that was zero be64. Zeros: its clock is not known. */
enum { PEER_CLOCK_BYTES = 16 };

void peer_clock_put(struct buf *out, struct now now);
/* Takes PEER_CLOCK_BYTES of an answer that came no later than now. */
void peer_clock_take(struct peer_clock *p, const uint8_t *b, struct mono_us now);
/* True if it was heard recently enough to give a limit. */
bool peer_clock_is_known(const struct peer_clock *p, struct mono_us now);
/* Appends the limit of what is sent to the node of that clock. */
void peer_clock_put_limit(struct buf *out, const struct peer_clock *p, struct mono_us limit,
                          struct mono_us now);
/* Returns the limit of PEER_CLOCK_BYTES by this node's clock; 0 if it was counted from another
 * clock. */
struct mono_us peer_clock_limit(const uint8_t *b, struct now now);

#endif
