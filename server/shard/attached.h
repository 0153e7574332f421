/* Change data capture on a replica: handles the change log rows that are attached to a write
 * (cql/data/attached.h).
 *
 * Their stream nearly always has the same replicas and shard as the write, and the store then
 * applies both atomically. This may not hold if the ring has changed since the stream's generation
 * began. In that case the replica keeps the rows as a logged batch, in the same commit log record.
 * A node that has the write therefore either has its rows in the change log, or keeps them until
 * their replicas have them. A replica of the stream always stores the rows, even if it also keeps
 * them for others, because its acknowledgement may count for the change log too.
 *
 * A write that fails may have reached only a replica that is leaving its range, or one whose join
 * is then cancelled. Such a replica therefore keeps both the write and its rows as a logged batch,
 * so that neither outlives the other. */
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
