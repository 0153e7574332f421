/* The one merge of two versions of a row: pure, commutative, associative, idempotent. Memtable,
 * flush, coordinator and repair use it.
 *
 * Of two cells of one column and path the winner has (as in Cassandra 5.0's Cells.reconcile): the
 * higher timestamp; else it is a tombstone, against a live one; else it expires, against one that
 * does not; else the later local deletion time; else the *smaller* TTL (of two writes that expire
 * together that is the later one); else the larger value by memcmp, and at last the larger form of
 * its keys. Cells are equal only if their bytes are. Counter cells merge entry by entry
 * (counter.h); a counter's tombstone always wins. */
#ifndef CQL_DATA_RECONCILE_H
#define CQL_DATA_RECONCILE_H

#include "cql/data/bucket.h"

/* Returns > 0 if a wins, < 0 if b does, 0 if they are equal. Neither may be a
 * CELL_COMPLEX_DELETION, nor both live counter cells: their merge is neither of them. */
int cell_reconcile(const struct cell *a, const struct cell *b);
/* Returns the winner of two row markers. */
struct liveness liveness_reconcile(struct liveness a, struct liveness b);

/* Appends to out the body of a merged with b, without what a deletion in them or `covering`
 * supersedes: the strongest partition deletion or range tombstone over this row, or DELETION_NONE,
 * which does not become part of the row. b may be BYTES_NULL: then only `covering` is applied. a
 * and b must be canonical (row.h) and not lie in out. *out_empty is set when nothing remains; then
 * nothing was appended. Returns ERR_CORRUPT when a or b is malformed. */
err_t row_merge(struct bytes a, struct bytes b, struct deletion covering, struct buf *out,
                bool *out_empty) MUST_USE;

/* Does the same without a covering deletion. *b_is_no_newer is set if both are there and b's base
 * timestamp is not behind a's (see row_conflicts()). */
err_t row_merge_noting(struct bytes a, struct bytes b, struct buf *out, bool *out_empty,
                       bool *b_is_no_newer) MUST_USE;

/* True if row_merge() would make of `added` and `met` just the bytes of `added`: it is a newer body
 * of one timestamp with at least the columns of the older one, and nothing in either expires or
 * deletes. Nearly every overwrite is such. False also where only a merge can tell. It costs a tenth
 * of a merge. */
bool row_replaces(struct bytes met, struct bytes added);

/* What row_clean() drops of a body. */
struct row_filter {
    int64_t now_s;
    /* Tombstones and expired atoms for which bucket_is_purgeable() at this horizon; INT64_MIN:
     * none. */
    int64_t horizon_s;
    /* NULL, or the timestamp from which on such atoms stay, whatever the horizon. */
    const int64_t *kept_from_us;
    /* table_buckets() of the table. */
    struct bucket_rule buckets;
    /* True: every tombstone, and every atom that has expired at now_s. */
    bool live_only;
    /* NULL, or raised by each tombstone and expired atom that is dropped; with live_only as
     * row_census.counted is. */
    uint64_t *dropped;
    /* Those of them whose deletion time is before lapsed_s are counted here instead, unless this is
     * NULL. */
    uint64_t *lapsed;
    int64_t lapsed_s;
    /* NULL, or false for cells that are dropped, as their column was. */
    bool (*keep)(const void *ctx, uint32_t column_id, int64_t timestamp);
    const void *ctx;
};
/* Appends to out the body without what the filter drops; the rest stays byte for byte. *out_empty
 * is set when nothing remains; then nothing was appended. Returns ERR_CORRUPT when the body is
 * malformed. */
err_t row_clean(struct bytes body, const struct row_filter *f, struct buf *out,
                bool *out_empty) MUST_USE;

/* True if the body is that of a row that is *plain* at now_s: nothing in it has expired or deletes,
 * and something is live. Then a reader sees it as it is. At LOCAL_DELETION_NEVER only those are
 * plain in which nothing expires. False also where it is malformed, as row_clean() then says, or
 * has a timestamp beyond 2^62. */
bool row_is_plain(struct bytes body, int64_t now_s);

/* *out is true if there is anything to see at now_s: a live marker or a live cell. */
err_t row_is_live(struct bytes body, int64_t now_s, bool *out) MUST_USE;

struct row_census {
    bool is_live;  /* as row_is_live() says */
    uint32_t dead; /* tombstones and expired atoms */
    /* Those of them whose deletion time is before lapsed_s. */
    uint32_t lapsed;
    /* How many of the others count against a read's limits, as in Cassandra: the dead cells, but
     * not the deletions of collections, which each INSERT of one writes. A dead row without such
     * cells counts once. */
    uint32_t counted;
    /* The horizon from which all of these may be purged (bucket.h); INT64_MIN: there are none. */
    int64_t gone_s;
};
err_t row_take_census(struct bytes body, int64_t now_s, int64_t lapsed_s,
                      struct bucket_rule buckets, struct row_census *out) MUST_USE;

/* A deletion of the clustering keys in [lower, upper). */
struct range_tombstone {
    struct bytes lower, upper;
    struct deletion deletion;
};
/* The range tombstones of a partition as maximal runs that do not overlap, ordered by lower bound:
 * at each place the strongest of them. A zeroed struct is empty. */
struct range_list {
    struct range_block *blocks;
    uint32_t blocks_count, blocks_cap;
    /* Of runs. */
    size_t count;
};
/* Adds a range tombstone; its bounds and the list's memory are in a. An empty range is ignored.
 * Adjacent runs of equal deletion join. It costs a search, and a step for each run that t overlaps,
 * in whatever order they come. */
void range_list_add(struct range_list *l, struct arena *a, struct range_tombstone t);
/* Drops what a partition deletion covers: every run that is not strictly stronger than d. */
void range_list_cover(struct range_list *l, struct deletion d);
/* Returns the deletion that covers ck, or DELETION_NONE. O(log n). */
struct deletion range_list_at(const struct range_list *l, struct bytes ck);

/* A place in a list: before a run of a block, or at the end, which is block == blocks_count. */
struct range_place {
    uint32_t block, at;
};
/* A walk over runs, valid until the list changes. */
struct range_walk {
    const struct range_list *list;
    struct range_place place;
    bool reversed;
    /* Upper, or lower when reversed; null: there is none. */
    struct bytes bound;
};
/* Begins a walk over all runs, ascending. */
static inline struct range_walk range_walk_all(const struct range_list *l)
{
    return (struct range_walk){.list = l};
}
/* Begins a walk over the runs that reach into [lower, upper), ascending or descending. The bounds
 * must outlive the walk; upper may be null where it ascends. O(log n). */
struct range_walk range_walk_between(const struct range_list *l, struct bytes lower,
                                     struct bytes upper, bool reversed);
/* Returns the next run, whole, or NULL at the end. */
const struct range_tombstone *range_walk_next(struct range_walk *w);

#endif
