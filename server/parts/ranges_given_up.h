/* The part of a shard that forgets ranges which its node gave up, as others got them. Their rows
 * are still there, and would come back, though deleted and purged meanwhile, if the node were given
 * such a range again, by ALTER KEYSPACE for example.
 *
 *   COPY   it notes which ranges are coming. If they are not this node's when the changes end,
 *          they are given up
 *   BOTH   it notes which ranges are leaving this node
 *   DONE   they are given up. All replicas were made equal, so nothing is lost with them: it
 *          empties them, and again from time to time, as late hints may come
 *   back   this node is a replica again: the ranges are emptied once more, and until then requests
 *          for them wait. From then on they are as any other
 *
 * All that is noted is durable before anything relies on it, so a node may be killed at any time.
 * One that was down and passed over has noted nothing; so from the first such change on, all ranges
 * that are coming count as given up before. What it holds of other ranges, `nodetool cleanup` gives
 * up. */
#ifndef SERVER_PARTS_RANGES_GIVEN_UP_H
#define SERVER_PARTS_RANGES_GIVEN_UP_H

#include "cql/base/time.h"
#include "storage/token_map.h"

struct shard;

/* Adds the part to a shard that has its view. */
void ranges_given_up_new(struct shard *s);
/* True if the shard may have emptied some of these tokens of the keyspace since that time. */
bool ranges_given_up_since(const struct shard *s, struct mono_us since, struct bytes keyspace,
                           const struct token_set *tokens);

#endif
