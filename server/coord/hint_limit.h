/* How many hints a shard holds for each member, and max_hints_size_per_host. The size of a hint is
 * that of its mutation. A shard adds to its amount when it stores a hint, and subtracts when it
 * delivers one. server/parts/hint_sizes.h accounts for hints that have expired, and for those from
 * before the node started. */
#ifndef SERVER_COORD_HINT_LIMIT_H
#define SERVER_COORD_HINT_LIMIT_H

#include "server/coord/replicas.h"

struct hint_amount {
    int64_t count, bytes;
};

static inline bool hint_limit_is_reached(const struct coord_env *e, member_number member)
{
    return e->limits->hint_bytes && e->limits->hint_bytes[member] >= e->limits->hint_bytes_max;
}

struct hint_amount hint_amount_of(const struct coord_env *e, member_number member);
/* Negative amounts count as 0. */
void hint_amount_set(struct coord_env *e, member_number member, struct hint_amount amount);
void hint_amount_add(struct coord_env *e, member_number member, struct hint_amount change);

#endif
