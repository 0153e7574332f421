/* A table's level merged with its runs, with all tombstones: the entries that the level would have
 * after a sweep. This header has lookups in one partition, and merged_scan.h the walk over many.
 *
 * The functions return ERR_CORRUPT if a source cannot be read, and may return ERR_IO or
 * ERR_WOULD_BLOCK. The thread is that of the sources' transactions. */
#ifndef STORAGE_RUNS_MERGED_H
#define STORAGE_RUNS_MERGED_H

#include "storage/runs/run_file.h"

/* Source 0 is the level, and source i + 1 is runs[i]. The oldest run is first. */
struct merged_view {
    const struct table *table;
    const struct level_view *level;
    const struct run_reader *runs[RUNS_MAX];
    size_t runs_count;
    /* True if a search for recent entries need not look into the level. */
    bool level_is_older;
};

static inline const struct level_view *merged_source(const struct merged_view *v, size_t source)
{
    return source ? &v->runs[source - 1]->view : v->level;
}

/* What one source may have of a partition. */
struct merged_part {
    size_t source;
    const struct level_view *view;
    struct level_prefix prefix;
    struct deletion deletion;
    bool has_ranges;
};

/* It is zeroed at first, and may be begun again and again. */
struct merged_partition {
    const struct merged_view *view;
    struct token token;
    struct buf pk;
    /* In the order of their sources. */
    struct merged_part *parts;
    size_t count;
    /* True if a run deletes the partition, or a range of it. */
    bool has_run_tombstones;
    /* Raised by each search. */
    uint64_t work;

    /* The row that is being merged. It is empty if nothing is left of it. */
    struct bytes body;
    struct buf bodies[2];
    struct buf lower, upper, bound, payload;
};
void merged_partition_free(struct merged_partition *p);

/* Begins a partition without parts. pk is copied. */
void merged_begin(struct merged_partition *p, const struct merged_view *v, struct token token,
                  struct bytes pk);
/* Adds the part of a later source than those so far. */
err_t merged_add(struct merged_partition *p, size_t source) MUST_USE;
/* Adds the parts of the sources before `end` whose filters allow the partition. */
err_t merged_find(struct merged_partition *p, size_t end) MUST_USE;

/* Functions that take a count look only at so many first parts. */

struct deletion merged_deletion(const struct merged_partition *p, size_t count);
/* Returns the strongest tombstone over a row or the static row. */
err_t merged_covering(struct merged_partition *p, size_t count, enum level_kind kind,
                      struct bytes ck, struct deletion *out) MUST_USE;
/* Merges a source's body, which may be null, into p->body, and removes what `covering` supersedes.
 * A row that a run has also loses the cells of dropped columns, as in a sweep. */
err_t merged_add_body(struct merged_partition *p, size_t source, struct bytes body,
                      struct deletion covering) MUST_USE;
/* Looks a row or the static row up, and sets p->body. */
err_t merged_get_body(struct merged_partition *p, size_t count, enum level_kind kind,
                      struct bytes ck, struct deletion covering) MUST_USE;

/* Returns the first range tombstone of the parts [first, end) that reaches behind `from`, cut off
 * there, or ERR_NOT_FOUND. Equal neighbors are joined. Its bounds are valid until the next call,
 * which may take them as `from`. ERR_FULL: p->work has passed work_max. */
err_t merged_next_range(struct merged_partition *p, size_t first, size_t end, struct bytes from,
                        uint64_t work_max, struct range_tombstone *out) MUST_USE;
/* False if the partition's deletion makes the range tombstone needless. */
static inline bool merged_range_counts(const struct range_tombstone *r, struct deletion partition)
{
    return deletion_is_none(partition) || r->deletion.timestamp > partition.timestamp;
}
/* Returns the payload of such a range tombstone of all parts, or an empty one if it does not count.
 * It is valid until the next payload is made. */
struct bytes merged_range_payload(struct merged_partition *p, const struct range_tombstone *r);

/* Does what level_get() does, for all parts. */
err_t merged_get(struct merged_partition *p, enum level_kind kind, struct bytes ck,
                 struct bytes *payload) MUST_USE;

#endif
