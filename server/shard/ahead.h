/* What the next messages of a thread will read and write is asked of memory ahead, for all of them
 * at once: see storage/ahead.h. */
#ifndef SERVER_SHARD_AHEAD_H
#define SERVER_SHARD_AHEAD_H

#include "server/shard/shard.h"

/* Looks at `first` and some messages behind it in its queue, and returns at how many: at least one.
 * They are for the calling thread; shards are all of the node. */
uint32_t shards_ask_ahead(struct shard *shards, struct message *first);

#endif
