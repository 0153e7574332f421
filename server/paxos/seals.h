/* A voter's side of the seals of DynamoDB streams: see "Streams" in README.md. It keeps the time
 * before which no new write may be logged, and answers VERB_SEAL (server/execute/seal.h) for all
 * shards of its node. That time is the same for all tables of a shard. It is below the ceiling, and
 * so outlives a restart. */
#ifndef SERVER_PAXOS_SEALS_H
#define SERVER_PAXOS_SEALS_H

#include "server/paxos/ceiling.h"
#include "server/paxos/leftovers.h"

/* Zeroed but for the first three members. */
struct seals {
    struct shard *shard;
    struct ceiling *ceiling;
    struct leftovers *leftovers;
    int64_t sealed_us, scattered_us; /* see struct seal */
    /* The start of the newest generation of the change logs, and the epoch of the first view in
     * which this shard has seen it. */
    int64_t generation_ms;
    uint64_t generation_epoch;
    uint32_t gatherings; /* requests that wait for the shards */
};

/* Is called with each new view. has_moved: the replicas of a table with a stream have changed. */
void seals_see_view(struct seals *s, bool has_moved);
/* Returns the earliest time for a write whose proposer has a view of that epoch. */
err_t seals_earliest(struct seals *s, uint64_t epoch, int64_t *us_out) MUST_USE;
/* Answers a VERB_SEAL or a VERB_SEAL_SHARD. */
void seals_serve(struct seals *s, struct message *m);

#endif
