/* The part that answers VERB_NEAREST (cql/data/nearest.h) from the node's vector indexes. Any shard
 * can. A search is a long request at the gate (server/shard/gate.h): it runs in slices, so that
 * other requests do not wait for it or for its disk reads, and it counts against its role's share.
 * The part also keeps the shard's store in step with these indexes, and reports their figures
 * (ADMIN_VECTORS).
 *
 * The answer is ERR_UNINDEXED if the index is not complete on all shards, and ERR_BUSY if the gate
 * refuses the search. */
#ifndef SERVER_PARTS_VECTOR_SEARCHES_H
#define SERVER_PARTS_VECTOR_SEARCHES_H

struct shard;

void vector_searches_new(struct shard *s);

#endif
