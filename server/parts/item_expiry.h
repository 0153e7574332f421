/* The part of shard 0 that deletes the expired items of DynamoDB's API.
 *
 * Each node scans the ranges of which it is the first live replica. It deletes an expired item as a
 * client would, on condition that its TTL attribute is unchanged. So a stale replica, or two nodes
 * that scan one range, do no harm. Nothing is stored: a pass begins at a random token, so that all
 * ranges get their turn even on a node that often restarts.
 *
 * The node's clock may be wrong, and its schema outdated after a hang. So it deletes only items
 * that had expired at a *confirmed* moment: one at which its time was sure, and after which the
 * metadata voters knew no newer schema. A deletion also names the TTL attribute, and is refused
 * where that is known to have changed (cql/schema/outdated.h). */
#ifndef SERVER_PARTS_ITEM_EXPIRY_H
#define SERVER_PARTS_ITEM_EXPIRY_H

struct shard;
void item_expiry_new(struct shard *s);

#endif
