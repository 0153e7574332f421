/* Merging one partition of a frozen memtable into the level, and purging one of the level, a few
 * rows at a time. These, and the same for rows that come from other replicas, are the only ways in
 * which the level's content changes, but for whole tables being emptied.
 *
 * The level stays canonical: nothing stored is covered by a stored tombstone. So rows are cleaned
 * first, and the tombstone that covers them is stored last: in between, the frozen memtable still
 * has it for readers, and the log for a crash. For the same reason a flush purges no stored
 * tombstone that covers a write of its memtable: readers and a replay still meet that write.
 *
 * A call that has room ends further than it began: the position moves with all that is looked at,
 * whether that changes or not. */
#ifndef STORAGE_JOBS_MERGE_H
#define STORAGE_JOBS_MERGE_H

#include "storage/jobs/mortal.h"
#include "storage/level/level.h"
#include "storage/memory/memtable.h"
#include "storage/store.h"

struct run_list;

/* What a merge does besides merging. */
struct merge_rules {
    const struct table *table;
    int64_t now_s;
    /* For horizon_for_purge(). */
    int64_t merged_s;
    /* Of the partition's token; INT64_MIN: nothing is purged. */
    int64_t horizon_s;
    /* NULL, or the table's runs. An atom stays if one of them may have something that it covers. */
    const struct run_list *runs;
    struct bucket_rule buckets;
    /* The extent of each partition is to be counted: merge_position.extent. */
    bool measures;
    /* Raised by each tombstone and expired atom that is purged. */
    uint64_t *purged;
    /* NULL, or gets the tombstones and expiring rows that are written. */
    struct mortal *mortal;
    /* True for purge_partition() alone: all of the partition goes, whatever it is, but for what is
     * damaged. horizon_s is INT64_MAX then. */
    bool drops_all;
    /* True for purge_partition() alone: it skips the rows of pieces in which the horizon lets
     * nothing go. These are not measured, and keep the cells of dropped columns. */
    bool skips;
};

enum merge_phase { MERGE_BEGIN, MERGE_ROWS, MERGE_STORED_RANGES, MERGE_NEW_RANGES, MERGE_END };
/* How far a partition has come. It is zeroed before the first partition, and phase is set to
 * MERGE_BEGIN for each. The owner frees ck. */
struct merge_position {
    enum merge_phase phase;
    /* True if what the phase is about is done up to ck: with it, but for new range tombstones. */
    bool has_ck;
    /* What of memtable_entries() was merged so far, in all partitions. */
    size_t entries;
    /* Of the partition so far, if rules ask for it: what a merge wrote, or a purge left. */
    struct partition_extent extent;
    /* The oldest timestamp of a stored partition or range tombstone that covers a write of the
     * memtable; INT64_MAX: there is none. */
    int64_t covers_from_us;
    struct buf ck;
};
/* Copies a position into one that has its own ck. */
void merge_position_copy(struct merge_position *to, const struct merge_position *from);

/* Bounds of a transaction: bytes put that count as one entry looked at, and pages. The latter
 * bounds what LMDB's memory grows to: 4 MiB a shard. */
enum { WORK_BYTES = 200, TXN_PAGES_MAX = 1024 };
/* False if the transaction is to end with the partition or row in hand: it has used up work_max, in
 * entries looked at and bytes put, or its pages. It may also yield the core to other threads. */
bool merge_has_room(const struct level_writer *w, uint64_t work, uint64_t work_max);

/* Merges p into the level. It stops when there is no room any more; then *done is false, and pos
 * says where to go on. *work is raised by the entries looked at, *corrupt_count by the damaged
 * ones. */
err_t merge_partition(struct level_writer *w, const struct merge_rules *rules,
                      const struct memtable_partition *p, struct merge_position *pos,
                      uint64_t work_max, uint64_t *work, uint64_t *corrupt_count,
                      bool *done) MUST_USE;

/* Merges in the rows of a mutation, as another replica stores them. It deletes no partition and no
 * range. */
err_t merge_copied(struct level_writer *w, const struct merge_rules *rules,
                   const struct mutation *x, uint64_t *work, uint64_t *corrupt_count) MUST_USE;

/* True if the estimate of mortal.h counts a row. *gone_s is the horizon at which it can go. */
bool merge_row_is_mortal(struct bytes body, struct bucket_rule buckets, int64_t *gone_s);
/* Counts bytes that can be purged once the horizon has reached gone_s. The horizon is assumed to
 * stay as far behind the clock as it is now. */
void merge_note_mortal(const struct merge_rules *r, int64_t gone_s, uint64_t bytes);

/* Finds the first partition behind (token, pk), or if pk is null, the first one from the token on.
 * A partition whose long key was lost to damage is nameless: out->pk is null. */
err_t purge_find_any(const struct level_view *v, struct token token, struct bytes pk,
                     struct level_partition *out) MUST_USE;
/* Does the same, but skips the tokens of nameless partitions. */
err_t purge_find_partition(const struct level_view *v, struct token token, struct bytes pk,
                           struct level_partition *out) MUST_USE;
/* Deletes the entries with the token of a nameless partition, as far as the work allows. The
 * table's counts stay too high, as after other damage. Returns ERR_CORRUPT if it finds no such
 * entry, so that a caller that repeats it always makes progress. */
err_t purge_nameless(struct level_writer *w, struct token token, uint64_t work_max,
                     uint64_t *work) MUST_USE;
/* Purges a stored partition of what the rules let go: expired tombstones and cells, and cells of
 * dropped columns. It stops and goes on as merge_partition(). */
err_t purge_partition(struct level_writer *w, const struct merge_rules *rules,
                      const struct level_partition *p, struct merge_position *pos,
                      uint64_t work_max, uint64_t *work, bool *done) MUST_USE;

#endif
