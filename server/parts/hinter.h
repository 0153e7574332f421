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
struct hinter;

struct hinter_options {
    /* What a node may get of all who have hints for it, hinted_handoff_throttle times
     * max_hints_delivery_threads: this node's shards share its part. 0: no bound. */
    int64_t bytes_per_s;
};

/* Makes the hinter of a shard, and adds it to the shard's parts. */
struct hinter *hinter_new(struct shard *s, const struct hinter_options *o);
/* Delivers nothing new until it is called with false: nodetool pausehandoff. What waits stays. */
void hinter_pause(struct hinter *h, bool paused);
void hinter_set_options(struct hinter *h, const struct hinter_options *o);

struct hinter_stats {
    uint64_t hints_delivered, hints_dropped, hints_failed, batches_replayed;
    /* The number of nodes that hints wait for. */
    uint32_t targets;
};
void hinter_stats(const struct hinter *h, struct hinter_stats *out);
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
void hinter_each_pending(struct hinter *h, void (*each)(void *ctx, const struct hinter_pending *p),
                         void *ctx);

#endif
