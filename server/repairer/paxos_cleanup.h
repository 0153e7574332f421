/* Purges the Paxos state of tables that were dropped or truncated. A few seconds after such a
 * change, each node runs a Paxos repair of its primary ranges in that keyspace, whatever automatic
 * repair is set to. It tries again until their floors have passed the change. If the node restarts
 * before that, the next repair of the keyspace does the work. Thread: shard 0's. */
#ifndef SERVER_REPAIRER_PAXOS_CLEANUP_H
#define SERVER_REPAIRER_PAXOS_CLEANUP_H

struct shard;
struct repairer;

/* Makes the part and adds it to shard 0, which owns it. */
void paxos_cleanup_new(struct shard *s, struct repairer *r);

#endif
