/* Streaming for bootstrap, decommission and other membership changes
 * (server/cluster/metadata/change.h). This part runs on shard 0. It copies the ranges that this
 * node gains, and repairs them among the old and new replicas once both sets count. It reports its
 * progress to control, which announces it to all nodes (GOSSIP_MOVES).
 *
 *   COPY ─▶ passes over all keyspaces, until one is short ─▶ done ┐
 *   BOTH ─▶ each keyspace once ─▶ done                            ├─▶ idle until the next step
 *
 * The mover does all this by starting repairs (repairer.h), so after a restart it copies only what
 * is missing. */
#ifndef SERVER_REPAIRER_STREAMING_MOVER_H
#define SERVER_REPAIRER_STREAMING_MOVER_H

struct shard;
struct repairer;

/* Makes it, and adds it to the parts of a node's shard 0, behind r. */
void mover_new(struct shard *s, struct repairer *r);

#endif
