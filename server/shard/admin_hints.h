/* The hints that wait in a shard for one node. They are counted by reading them, which is no hot
 * path: nothing need be kept in step. */
#ifndef SERVER_SHARD_ADMIN_HINTS_H
#define SERVER_SHARD_ADMIN_HINTS_H

#include "server/shard/shard.h"

struct hints_count {
    uint64_t hints;
    struct wall_us first, last; /* when the first and the last of those counted were written */
    bool more;                  /* there may be more than were counted */
};

/* Counts up to rows_max hints for that host id, from the oldest on or, reversed, from the
 * newest. */
err_t admin_count_hints(struct shard *s, struct bytes host_id, uint32_t rows_max, bool reversed,
                        struct hints_count *out) MUST_USE;

#endif
