/* All that repair has in a node, as parts of its shards (server/shard/part.h). */
#ifndef SERVER_REPAIRER_PARTS_H
#define SERVER_REPAIRER_PARTS_H

struct shard;

/* Adds them to a shard that was just made: to each the part that answers what repairs ask of it,
 * and to shard 0 the repairer, automatic repair, and the rebuilding of damaged files. */
void repairer_add_parts(struct shard *s);

#endif
