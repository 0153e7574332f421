/* What a replica does with the rows of a log that come attached to a change (cql/data/attached.h).
 *
 * Nearly always their stream has the replicas and the shard of the change, and the store applies
 * both as one. Where it has not, as the ring has changed since its generation began, the replica
 * keeps them as a logged batch, in the same record of the commit log: so whoever has the change has
 * its rows in the log, or owes them to their replicas until these have them. */
#ifndef SERVER_SHARD_ATTACHED_H
#define SERVER_SHARD_ATTACHED_H

#include "cql/data/attached.h"

struct shard;

struct bytes shard_place_attached(struct shard *s, struct bytes mutation);

/* Returns the mutation as the shard's store is to be given it. That is valid until the next
 * call. */
static inline struct bytes shard_mutation(struct shard *s, struct bytes mutation)
{
    return attached_any(mutation) ? shard_place_attached(s, mutation) : mutation;
}

#endif
