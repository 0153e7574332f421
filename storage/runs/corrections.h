/* Corrections make the level's Merkle tree that of the level merged with its runs. A run's
 * correction of a leaf is what the run changes in the leaf's sums, given the level and the older
 * runs. run_sums.c computes them, and storage/FORMAT.md specifies the bytes.
 *
 * A leaf has one record of corrections, if any run has entries in it. The record counts only for
 * the runs whose `summed` tokens include the leaf, and it names the level's sums from which it was
 * computed. Writers of the level therefore need not know of it: what they change outdates it.
 *
 * The thread is that of the transaction. */
#ifndef STORAGE_RUNS_CORRECTIONS_H
#define STORAGE_RUNS_CORRECTIONS_H

#include "storage/level/hash_tree.h"
#include "storage/runs/run_list.h"

/* Leaves in which each of some runs is in the same state. The sets have one bit for each run. */
struct leaf_stretch {
    uint32_t end;
    /* A run that is in neither is void there. */
    uint64_t summed, unsummed;
};
/* Returns the stretch of the list's first runs that begins with a leaf, up to `end` at most. */
struct leaf_stretch leaf_stretch_at(const struct run_list *l, size_t runs_count, uint32_t leaf,
                                    uint32_t end);

/* A walk over the leaves that have a record in the tree, or one of corrections. */
struct leaf_walk {
    /* Set by the caller; the rest is zero at first. Both cursors are over LEVEL_TREE_SLOT. Without
     * the second, no leaf has corrections. */
    const struct table *table;
    uint32_t kv_slot;
    struct kv_cursor *tree, *records;

    /* The leaf in hand, with the level's sums. */
    uint32_t leaf;
    struct bucket_sums sums;
    bool is_trusted;
    /* Its corrections, which are empty if it has none or if they are outdated. */
    struct bytes corrections;
    bool is_outdated;

    uint32_t tree_leaf, record_leaf;
    struct bucket_sums tree_sums;
    bool tree_is_trusted;
    struct bytes record;
};
/* Each returns the first such leaf from a leaf on, or behind the one in hand. At the end, w->leaf
 * is TREE_LEAVES. */
err_t leaf_walk_seek(struct leaf_walk *w, uint32_t leaf) MUST_USE;
err_t leaf_walk_next(struct leaf_walk *w) MUST_USE;
void leaf_walk_free(struct leaf_walk *w);

/* Returns the runs that have one of these corrections. Bit RUNS_MAX stands for unlisted ones. */
uint64_t corrections_owners(struct bytes corrections, const struct run_list *l);
/* Adds the corrections of these runs to the sums. */
void corrections_add(struct bytes corrections, const struct run_list *l, uint64_t runs,
                     struct bucket_sums *sums);
/* Appends a run's correction. */
void corrections_put(struct buf *corrections, const struct run *r, struct bucket_sums *sums);

/* Returns the number that stands for the level's sums of a leaf, and for the parts of the schema on
 * which corrections depend. */
uint64_t corrections_basis(const struct table *t, const struct bucket_sums *level);
/* Stores a leaf's record, or deletes it if there are no corrections. */
err_t corrections_store(struct kv_txn *txn, uint32_t kv_slot, uint32_t leaf, uint64_t basis,
                        struct bytes corrections) MUST_USE;
/* Deletes all records of a table. */
err_t corrections_drop(struct kv_txn *txn, uint32_t kv_slot) MUST_USE;

#endif
