/* Older ones first. Who wants several partitions needs the promises of all at once, and would never
 * get them while others keep taking one or another. So a PREPARE says since when its operations
 * have waited, and lays claim to the partition for some trips: meanwhile the voter promises nothing
 * to anybody who came later. That decides nothing, and a claim may be forgotten at any time: it
 * only keeps the oldest one from starving.
 *
 * An older one takes the claim at once, but is promised nothing before the one that had it has
 * asked again, or its time is over: that one may be proposing by then, and would have to be
 * finished.
 *
 * All voters must agree on who is older, however long messages take: else two would each hold some
 * of them for ever. So that is told as a moment, by the time of ballots, which follows the clock
 * that is furthest ahead among those who contend. Pure. */
#ifndef SERVER_PAXOS_CLAIMS_H
#define SERVER_PAXOS_CLAIMS_H

#include "cql/base/time.h"

#include <stdbool.h>

enum { CLAIM_US_MAX = 1000 * 1000 };

/* What a question says. */
struct claim {
    /* Tells one asker from others. 0: it neither claims, nor heeds claims. */
    uint64_t who;
    int64_t since_us;
    /* 0: it lays no claim, and gives up the one that it has. */
    uint64_t holds_us;
    /* It finishes a transaction, for which others wait: it goes before them, and at once. */
    bool finishes;
};

/* Those of a voter. Zeroed: there are none. */
struct claims {
    struct held_claim *held;
};
void claims_free(struct claims *c);
/* Takes the claim of a PREPARE. False if that is to be refused. partition: a hash of it. */
bool claims_admit(struct claims *c, uint64_t partition, const struct claim *x, struct mono_us now);
/* Takes the claim of another question, which can only give one up. */
void claims_release(struct claims *c, uint64_t partition, const struct claim *x);
/* True if somebody has a claim to the partition. */
bool claims_have(const struct claims *c, uint64_t partition, struct mono_us now);

#endif
