/* Recomputes the leaves of a table's hash tree from its entries: for checks, and to build a tree
 * that is not there. It works in pieces, in transactions that the caller begins and ends. */
#ifndef STORAGE_JOBS_LEAF_CHECK_H
#define STORAGE_JOBS_LEAF_CHECK_H

#include "storage/level/entry_scan.h"
#include "storage/level/hash_tree.h"
#include "storage/repair_view.h"

/* How far a check has come. Zeroed at first, but for leaf and to. */
struct leaf_check {
    /* The next leaf, or the one in hand; the check ends before `to`. */
    uint32_t leaf, to;
    /* True while a leaf is in hand. It is kept from one transaction to the next, which must see the
     * same entries of it; else leaf_check_restart() is to be called between them. */
    bool in_leaf;
    /* With in_leaf: the entry done last. */
    struct token token;
    struct buf pk, ck;
    enum level_kind kind;
    /* True if that entry was a SCAN_NAMELESS one. */
    bool nameless;
    uint64_t leaf_entries, leaf_damaged;
    struct bucket_sums sums, stored;
    struct check_result result;
    uint64_t puts;
};
/* Frees what the check holds. */
void leaf_check_free(struct leaf_check *c);
/* Forgets the leaf in hand: it is begun anew. */
void leaf_check_restart(struct leaf_check *c);

/* Goes on until about work_max entries were looked at, or to the end (c->leaf == c->to). table is
 * the schema's, and w writes to the same. Wrong leaves are corrected, which raises c->puts, and so
 * is w->table, which the caller stores. */
err_t leaf_check_some(struct leaf_check *c, struct level_writer *w, const struct table *table,
                      uint64_t work_max) MUST_USE;

#endif
