/* `nodetool forcecompact`: purges the tombstones of single partitions within their grace period.
 *
 * 1. nodetool waits for a margin, and then repairs the partitions with all replicas.
 * 2. The node derives a horizon for each from its own record of that repair, and puts it into the
 *    schema (cql/schema/purge_records.h). All replicas have every tombstone below it.
 * 3. A replica that has this schema refuses the writes that those tombstones could cover: hints,
 *    replayed batches, old Paxos decisions and delayed messages.
 * 4. Each replica waits for read repairs in flight, merges the partitions into its level, and
 * purges    them. One that stops before that keeps the tombstones, which is safe. */
#ifndef SERVER_PARTS_FORCED_PURGES_H
#define SERVER_PARTS_FORCED_PURGES_H

struct shard;

/* Adds the part to a shard. Both of its calls take {"table": "keyspace.table", "tokens": [number]}.
 *
 * ADMIN_FORCED_RECORD takes step 2. With "check": true it only checks the request, and answers
 * {"wait_s": the margin, "needs_repair"}.
 *
 * ADMIN_FORCED_PURGE answers as in server/shard/admin_purged.h, once this shard has taken step
 * 4. */
void forced_purges_new(struct shard *s);

#endif
