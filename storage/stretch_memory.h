/* What a store remembers of its dead stretches (cql/data/stretch.h). It is a cache: it is not
 * stored, and anything in it may be forgotten at any time.
 *
 * A stretch is kept as adjacent *segments* of at most DEAD_SEGMENT_ROWS_MAX dead rows, each with
 * its own sum. A write into a stretch, or a read that begins inside one, therefore costs one
 * segment.
 *
 * Whatever changes the atoms of a partition must tell this memory before the next read. The only
 * exception is a purge by the horizon: until a segment is forgotten, reads are answered as by a
 * replica that has not purged yet.
 *
 * The memory takes about STRETCH_MEMORY_BYTES_MAX at most. The partitions that were read longest
 * ago make room. The thread is the store's. */
#ifndef STORAGE_STRETCH_MEMORY_H
#define STORAGE_STRETCH_MEMORY_H

#include "cql/base/list.h"
#include "cql/data/stretch.h"

enum { DEAD_SEGMENT_ROWS_MAX = 1024, STRETCH_MEMORY_BYTES_MAX = 8 << 20 };

struct dead_segment {
    struct slice span;
    /* From this wall second on, none of its rows lives. */
    int64_t dead_s;
    /* The sum holds for the horizons in [low_s, high_s). From gone_s on it is zero. */
    struct tree_sum sum;
    int64_t low_s, high_s, gone_s;
    /* The highest log sequence number of its atoms. */
    uint64_t seq;
    /* The rows and range tombstones that the sum counts. */
    uint32_t rows;
};

/* True if no atom of the segment counts at the horizon. Any part of it is then a stretch too. */
static inline bool dead_segment_is_gone(const struct dead_segment *s, int64_t horizon_s)
{
    return horizon_s >= s->gone_s;
}
static inline bool dead_segment_has_sum(const struct dead_segment *s, int64_t horizon_s)
{
    return horizon_s >= s->low_s && horizon_s < s->high_s;
}

/* It is zeroed at first. */
struct stretch_memory {
    /* Of partitions. */
    size_t count;
    size_t bytes;
    struct dead_partition **by_token;
    struct list by_use;
};

/* Forgets everything. The memory can be used again. */
void stretch_memory_clear(struct stretch_memory *m);

/* Returns the partition's segments that reach into the span, in ascending order. They are valid
 * until the memory changes. */
const struct dead_segment *stretch_memory_find(struct stretch_memory *m, const struct table *t,
                                               struct bytes pk, struct slice span,
                                               size_t *count_out);

/* What the read knows that has found a segment. */
struct segment_finder {
    const struct table *table;
    struct bytes pk;
    /* The segment is joined only with others that lie in this span, and that hold at these times,
     * so that the same read can use the result. */
    struct slice span;
    int64_t now_s, horizon_s;
};
/* Remembers a segment in place of those that it overlaps, and copies its keys. Returns false if
 * that partition alone fills the memory. */
bool stretch_memory_add(struct stretch_memory *m, const struct segment_finder *by,
                        const struct dead_segment *s);

/* Forgets the segments in which the mutation may change something. */
void stretch_memory_note_write(struct stretch_memory *m, const struct mutation *w);
/* Forgets the partition's segments that reach into the span. */
void stretch_memory_forget_span(struct stretch_memory *m, const struct table *t, struct bytes pk,
                                struct slice span);
/* Forgets the table's partitions with a token in [first, last]. */
void stretch_memory_forget(struct stretch_memory *m, const struct uuid *table_id,
                           struct token first, struct token last);
/* Forgets the partitions for which the function returns true. */
void stretch_memory_forget_if(struct stretch_memory *m,
                              bool (*is_stale)(const void *ctx, const struct uuid *table_id,
                                               struct token token),
                              const void *ctx);

#endif
