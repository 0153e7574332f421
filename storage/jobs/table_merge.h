/* What the jobs that merge rows into a table share: the writers of its level and hash tree
 * in one transaction, and the loop over the partitions of a memtable. */
#ifndef STORAGE_JOBS_TABLE_MERGE_H
#define STORAGE_JOBS_TABLE_MERGE_H

#include "storage/catalogue.h"
#include "storage/horizon.h"
#include "storage/jobs/large.h"
#include "storage/jobs/merge.h"
#include "storage/level/hash_tree.h"

struct table_merge {
    struct level_writer w;
    struct hash_tree_writer tree;
    /* Set by the caller. */
    struct merge_rules rules;
    bool is_kept; /* the record is one of table_merge_kept_record() */
    /* The arguments of runs_end_writer(). The caller sets `runs` if it has lists of its own. */
    const struct store *store;
    struct run_lists *runs;
    bool has_hidden;
};
/* Returns the record in the table's slot, which is added if there is none. ERR_FULL: the file has
 * no database left. */
err_t table_merge_record(struct catalogue *tables, const struct table *t,
                         struct level_table **out) MUST_USE;
/* Does the same among the records of the tables that are kept. */
err_t table_merge_kept_record(struct catalogue *tables, const struct table *t,
                              struct level_table **out) MUST_USE;
/* Begins to change the table whose record is `stored`. table_merge_end() follows in any case. */
err_t table_merge_begin(struct table_merge *m, const struct store *s, struct kv_txn *txn,
                        struct level_table *stored) MUST_USE;
/* Stores the changes and the record if err is OK, and returns the first error. */
err_t table_merge_end(struct table_merge *m, struct kv_txn *txn, err_t err) MUST_USE;

/* How far the partitions of one table of a memtable are merged. The owner frees position.ck. */
struct memtable_walk {
    struct memtable_cursor cursor; /* before the next partition */
    bool in_partition;
    struct memtable_partition partition;
    struct merge_position position;
};
void memtable_walk_begin(struct memtable_walk *w, const struct memtable *m, uint32_t slot);

struct merge_watch {
    /* NULL: nothing is purged. */
    const struct horizons *horizons;
    /* NULL, or where partitions are noted that are too large. */
    struct large_list *large;
    /* Raised by each damaged entry. */
    uint64_t *corrupt;
    /* True if the level's pages are to be asked for ahead, partition by partition. */
    bool asks_ahead;
    /* Both are NULL unless a run is written. They are called before each partition, and for each
     * entry of an index. */
    void (*begins)(void *ctx, const struct memtable_partition *p);
    void (*adds_entry)(void *ctx, struct bytes entry);
    void *ctx;
};
/* Merges partitions while the transaction has room. *done: there is none left. */
err_t merge_partitions(struct level_writer *w, struct merge_rules *rules,
                       struct memtable_walk *walk, const struct merge_watch *watch,
                       uint64_t work_max, uint64_t *work, bool *done) MUST_USE;

#endif
