/* Measures a shard's hints by reading them, for server/coord/hint_limit.h. The first pass covers
 * all members. Hints expire unnoticed, so further passes cover the members that have used more
 * than half of their limit. Nothing is read if there is no limit. */
#ifndef SERVER_PARTS_HINT_SIZES_H
#define SERVER_PARTS_HINT_SIZES_H

#include "server/shard/shard.h"
#include "storage/cursor.h"

struct hint_sizes {
    struct shard *shard;
    bool has_passed;
    struct mono_us due;   /* of the next pass */
    uint32_t steps;       /* of this pass */
    uint32_t member;      /* those with lower numbers have been measured in this pass */
    struct cursor cursor; /* in the hints of that member */
    int64_t bytes;        /* before the cursor */
};

void hint_sizes_init(struct hint_sizes *z, struct shard *s);
void hint_sizes_free(struct hint_sizes *z);
/* Reads about a megabyte of hints, if a pass is due. */
void hint_sizes_step(struct hint_sizes *z);

#endif
