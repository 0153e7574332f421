/* The pins of one partition on one voter. A *pin* stands for a promise under which a write to a
 * DynamoDB stream may be proposed, and keeps the stream's readers from passing the earliest time
 * that this write can have. See "Streams" in README.md. Pure. */
#ifndef SERVER_PAXOS_PINS_H
#define SERVER_PAXOS_PINS_H

#include "cql/base/time.h"
#include "server/paxos/state.h"

enum { PINS_MAX = 4 };

/* The ballot of a pin whose promises were forgotten in a restart. */
#define BALLOT_UNKNOWN ((struct ballot){INT64_MAX, 0})

struct pin {
    struct ballot ballot;
    int64_t earliest_us; /* 0: any time */
    struct mono_us added;
    /* It may stand for lower ballots too, so its proposer cannot withdraw it. */
    bool is_merged;
};

/* Zeroed: there are none. */
struct pins {
    struct pin all[PINS_MAX];
    uint32_t count;
};

/* Adds a pin. If there is no room, it merges two older ones. */
void pins_add(struct pins *p, struct pin x);
/* Notes a new promise of the voter, which is above all that it has forgotten. */
void pins_see_promise(struct pins *p, struct ballot b);
/* Removes the pin of a ballot under which nothing will be proposed. */
void pins_withdraw(struct pins *p, struct ballot b);
/* Removes the pins up to a decision whose records, and those of all earlier ones, are readable. */
void pins_settle(struct pins *p, struct ballot decision);

bool pins_have(const struct pins *p, struct ballot b);
/* Returns the time that readers must not pass, or INT64_MAX. */
int64_t pins_earliest_us(const struct pins *p);
/* Returns when the oldest pin was added, or MONO_NEVER. */
struct mono_us pins_oldest(const struct pins *p);

#endif
