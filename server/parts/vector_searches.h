/* The part that answers VERB_NEAREST (cql/data/nearest.h) from the node's vector indexes. Any shard
 * can, and it does so in slices, so that other requests do not wait for a long search or for the
 * disk. It also keeps the shard's store in step with these indexes, and reports their figures
 * (ADMIN_VECTORS).
 *
 * The answer is ERR_UNINDEXED if the index is not complete on all shards. */
#ifndef SERVER_PARTS_VECTOR_SEARCHES_H
#define SERVER_PARTS_VECTOR_SEARCHES_H

struct shard;

void vector_searches_new(struct shard *s);

#endif
