/* What a shard does behind its clients' backs for the writes that did not reach everybody: it
 * delivers its hints to nodes that are back (repair/hints.h decides what and when) and replays
 * batches whose coordinator did not take them out of the batchlog.
 *
 * Hints lie in the store of the shard whose coordinator wrote them, batches in that of the shard
 * that owns their token; both are read there and then, no message needed. A batch is replayed once
 * it is older than twice the write timeout, so that its own coordinator has long given up; its
 * mutations go to all replicas like any write, and those that cannot be reached are left hints. */
#ifndef SERVER_PARTS_HINTER_H
#define SERVER_PARTS_HINTER_H

#include "server/coord/coord.h"

struct shard;

/* Adds the part to a shard. */
void hinter_new(struct shard *s);
/* Delivers nothing new until it is called with false: nodetool pausehandoff. What waits stays. */
void hinter_pause(struct shard *s, bool paused);

/* The hints that wait for one node on this shard. */
struct hinter_pending {
    struct uuid target;
    uint64_t count;
    /* True if there are more than were counted. */
    bool more;
    /* When the first was written. */
    struct wall_us oldest;
};
/* Calls `each` for all nodes that hints wait for. They are counted by reading them, up to a few
 * thousand for all nodes together. */
void hinter_each_pending(struct shard *s, void (*each)(void *ctx, const struct hinter_pending *p),
                         void *ctx);

#endif
