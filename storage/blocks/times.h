/* The range of times of a piece's atoms, as the head of its block records it. FORMAT.md specifies
 * the bytes. The functions are pure.
 *
 * A piece outlives ALTER TABLE, so the numbers do not depend on the table's options. They are the
 * seconds at which its atoms were written and at which they expire. A tombstone counts as expiring
 * when it was written. Stored times that are empty or malformed are *unknown*: the piece may then
 * have any atom. */
#ifndef STORAGE_BLOCKS_TIMES_H
#define STORAGE_BLOCKS_TIMES_H

#include "cql/base/buf.h"

struct bucket_rule;

/* Both ends are included. */
struct second_range {
    int64_t least_s, greatest_s;
};

/* A zeroed struct has no atoms. */
struct piece_times {
    bool is_unknown;
    /* True if some atom can never be purged, and if some can. */
    bool has_undying, has_mortal;
    /* These describe the atoms that can. */
    struct second_range written, expiry;
    /* The shortest TTL of an expiring atom, or 0. It decides how coarse the stored seconds are, and
     * is not stored itself. */
    int32_t least_ttl_s;
};

/* Adds an expiring atom, or a tombstone if ttl_s is 0. The numbers may be any. */
void times_add_mortal(struct piece_times *t, int64_t local_deletion_s, int32_t ttl_s);
/* Appends the stored form, which is empty if the times are unknown. Its ranges may be wider. */
void times_put(const struct piece_times *t, struct buf *out);
struct piece_times times_take(struct bytes stored);
/* True if all atoms of `part` are among those that `whole` allows. */
bool times_include(const struct piece_times *whole, const struct piece_times *part);

/* The stored times of a piece whose atoms are all undying. */
#define TIMES_UNDYING bytes_of("\1", 1)
static inline bool times_are_undying(struct bytes stored)
{
    return stored.n == 1 && stored.p[0] == 1;
}

/* Returns the number, from 1 on, under which a head records a write timestamp. A unit is about a
 * second long, and a later timestamp never has a lower one. */
static inline uint32_t stamp_unit(int64_t timestamp)
{
    int64_t unit = timestamp < 0 ? 1 : (timestamp >> 20) + 1;
    return unit < UINT32_MAX ? (uint32_t)unit : UINT32_MAX;
}

/* Which entries a search for recent ones wants. */
struct recency {
    /* Those whose stamps (storage/level/entry_times.h) are this or later. If it is 0, all. */
    int64_t since_us;
    /* True if it may miss some in the middle of a large partition, to avoid reading that. */
    bool leaps;
};
#define ALL_ENTRIES ((struct recency){0})

/* Returns bounds of the ends of the atoms' buckets (cql/data/bucket.h). An undying atom counts as
 * INT64_MAX, and unknown times have the widest range. */
struct second_range times_bucket_ends(const struct piece_times *t, const struct bucket_rule *rule);

#endif
