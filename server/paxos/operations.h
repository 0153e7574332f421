/* Lightweight transactions (LWT): the part of a shard that serves conditional updates (VERB_CAS) of
 * the partitions that the shard owns. It uses Paxos if a partition has several replicas. */
#ifndef SERVER_PAXOS_OPERATIONS_H
#define SERVER_PAXOS_OPERATIONS_H

#include "server/shard/shard.h"

/* Makes the part and adds it to the shard, which owns it. */
struct operations;
struct operations *operations_new(struct shard *s);

#endif
