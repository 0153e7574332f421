/* The part of a node in a change of membership (server/cluster/metadata/change.h), on its shard 0:
 * it copies the ranges that this node gains, makes them equal among old and new replicas once both
 * count, and tells control how far it is, which says so to all (GOSSIP_MOVES).
 *
 *   COPY ─▶ passes over all keyspaces, until one is short ─▶ done ┐
 *   BOTH ─▶ each keyspace once ─▶ done                            ├─▶ idle until the next step
 *
 * What it does are repairs of its own (repairer.h), so a restart copies only what is missing. */
#ifndef SERVER_REPAIRER_MOVER_H
#define SERVER_REPAIRER_MOVER_H

struct shard;
struct repairer;

/* Makes it, and adds it to the parts of a node's shard 0, behind r. */
void mover_new(struct shard *s, struct repairer *r);

#endif
