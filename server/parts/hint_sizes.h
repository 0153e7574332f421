/* Measures a shard's hints by reading them, for server/coord/hint_limit.h. The first pass covers
 * all members. Hints expire unnoticed, so further passes cover the members that have hints. */
#ifndef SERVER_PARTS_HINT_SIZES_H
#define SERVER_PARTS_HINT_SIZES_H

#include "server/coord/hint_limit.h"
#include "server/shard/shard.h"
#include "storage/cursor.h"

struct hint_sizes {
    struct shard *shard;
    struct mono_us due;       /* of the next pass */
    uint32_t steps;           /* of this pass */
    uint32_t member;          /* those with lower numbers have been measured in this pass */
    struct cursor cursor;     /* in the hints of that member */
    struct hint_amount found; /* before the cursor */
};

void hint_sizes_free(struct hint_sizes *z);
/* Subtracts hints that have been delivered to a member and removed. */
void hint_sizes_take_out(struct hint_sizes *z, member_number member, struct hint_amount amount);
/* Reads about a megabyte of hints, if a pass is due. */
void hint_sizes_step(struct hint_sizes *z);
/* Returns when the first pass wants its next step. Later ones are in no hurry. */
struct mono_us hint_sizes_deadline(const struct hint_sizes *z);

#endif
