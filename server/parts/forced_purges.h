/* `nodetool forcecompact`: purges the tombstones of single partitions within their grace period.
 *
 * 1. nodetool waits for a margin, and then repairs the partitions with all replicas.
 * 2. The node derives a horizon for each from its own record of that repair, and puts it into the
 *    schema (cql/schema/purge_records.h). All replicas have every tombstone below it.
 * 3. A replica that has this schema refuses the writes that those tombstones could cover: hints,
 *    replayed batches and delayed messages.
 * 4. Each replica waits for read repairs in flight and for the Paxos floors, merges the partitions
 *    into its level, and purges them. One that stops before that keeps the tombstones, which is
 *    safe.
 * 5. nodetool waits for each replica. */
#ifndef SERVER_PARTS_FORCED_PURGES_H
#define SERVER_PARTS_FORCED_PURGES_H

struct shard;

/* Adds the part to a shard. Its calls take {"table": "keyspace.table", "tokens": [number]}.
 *
 * ADMIN_FORCED_RECORD takes step 2. With "check": true it only checks the request, and answers
 * {"wait_s": the margin, "needs_repair"}.
 *
 * ADMIN_FORCED_PURGE answers as in server/shard/admin_purged.h, once this shard has taken step
 * 4.
 *
 * ADMIN_FORCED_PROGRESS needs no tokens. It answers {"partitions_left", "waiting_for_paxos": 0 or
 * 1, "purged": the table's tombstones since the node has started}. */
void forced_purges_new(struct shard *s);

#endif
