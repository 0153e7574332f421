/* The part of shard 0 that finishes the drop of a table of items with a stream.
 *
 * Such a DROP TABLE only marks the table as deleting (cql/schema/items.h), and so ends its writes.
 * Those under way may be acknowledged before a quorum has their records. Only their pins make up
 * for that, and pins go with their table. So this part seals the stream until a majority of each
 * range has no pin left (server/execute/seal.h), and then drops the table.
 *
 * Nothing is stored but the mark. Every node does the work, each later than the one before it. */
#ifndef SERVER_PARTS_ITEM_DROPS_H
#define SERVER_PARTS_ITEM_DROPS_H

struct shard;
void item_drops_new(struct shard *s);

#endif
