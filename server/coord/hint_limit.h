/* max_hints_size_per_host. The size of a hint is that of its mutation. A shard adds to the node's
 * total when it stores a hint, and subtracts when it delivers one. server/parts/hint_sizes.h
 * accounts for hints that have expired, and for those from before the node started. */
#ifndef SERVER_COORD_HINT_LIMIT_H
#define SERVER_COORD_HINT_LIMIT_H

#include "server/coord/replicas.h"

static inline bool hint_limit_is_reached(const struct coord_env *e, member_number member)
{
    return e->hint_bytes && e->limits->hint_bytes[member] >= e->limits->hint_bytes_max;
}

/* Sets how much this shard holds for a member. */
static inline void hint_limit_set(struct coord_env *e, member_number member, int64_t bytes)
{
    if (e->hint_bytes == NULL)
        return;
    int64_t change = (bytes > 0 ? bytes : 0) - e->hint_bytes[member];
    e->hint_bytes[member] += change;
    e->limits->hint_bytes[member] += change;
}

static inline void hint_limit_add(struct coord_env *e, member_number member, int64_t bytes)
{
    if (e->hint_bytes)
        hint_limit_set(e, member, e->hint_bytes[member] + bytes);
}

#endif
