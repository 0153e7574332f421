/* Replays the logged batches whose coordinator did not take them out of the batchlog. A batch lies
 * in the store of the shard that owns its token. It is replayed once it is older than twice the
 * write timeout, so that its own coordinator has long given up, or earlier if waiting would make
 * one of its mutations too old (cql/schema/purged.h). Its mutations go to all replicas like any
 * write, and those that cannot be reached are left hints. */
#ifndef SERVER_PARTS_BATCH_REPLAY_H
#define SERVER_PARTS_BATCH_REPLAY_H

#include "cql/base/buf.h"

struct shard;

/* A shard replays many batches concurrently, because each takes a round trip to its most distant
 * replica. It begins no further one while those in flight have reached either limit together. */
enum { BATCH_REPLAY_MUTATIONS_MAX = 512, BATCH_REPLAY_BYTES_MAX = 4 * 1024 * 1024 };

/* Adds the part to a shard. */
void batch_replay_new(struct shard *s);
/* The shard has stored a batch of these mutations that no coordinator is writing. If they cannot
 * wait for the next walk over the batchlog, that walk begins early. */
void batch_replay_note_stored(struct shard *s, const struct bytes *mutations, size_t count);

#endif
