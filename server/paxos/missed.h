/* Replicas that were down, or did not answer, when a decision was to be written, are left hints. */
#ifndef SERVER_PAXOS_MISSED_H
#define SERVER_PAXOS_MISSED_H

#include "server/shard/shard.h"

/* The writes of a shard that see to it. */
struct missed {
    struct shard *shard;
    uint32_t writes;
};
/* Writes a decided mutation once more as an ordinary write, which leaves the hints. */
void missed_write(struct missed *m, const struct uuid *table_id, struct token token,
                  struct bytes mutation);

#endif
