/* The hints that wait in a shard for one node. The first few are counted by reading them. If there
 * are more, the count is the shard's running one (server/coord/hint_limit.h). */
#ifndef SERVER_SHARD_ADMIN_HINTS_H
#define SERVER_SHARD_ADMIN_HINTS_H

#include "server/shard/shard.h"

struct hints_count {
    uint64_t hints;
    struct wall_us first; /* when the oldest was written */
    /* There may be more: the node has just started, or the target is no member. */
    bool more;
};

err_t admin_count_hints(struct shard *s, const struct uuid *host_id,
                        struct hints_count *out) MUST_USE;

#endif
