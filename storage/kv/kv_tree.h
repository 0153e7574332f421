/* The committed trees of a data file, read without LMDB and only through checked pages
 * (kv_page.h). Functions return ERR_CORRUPT for a page that fails its check. */
#ifndef STORAGE_KV_KV_TREE_H
#define STORAGE_KV_KV_TREE_H

#include "storage/kv/kv_cold.h"
#include "storage/kv/kv_page.h"

struct kv_tree {
    uint64_t root;
    /* 0: the tree is empty. */
    uint16_t depth;
    enum kv_tree_kind kind;
};

static inline struct kv_tree kv_tree_of_record(const uint8_t *record, enum kv_tree_kind kind)
{
    return (struct kv_tree){kv_u64(record + KV_RECORD_ROOT), kv_u16(record + KV_RECORD_DEPTH),
                            kind};
}

/* Writes the name of a slot, without a terminator, and returns it. */
enum { KV_NAME_BYTES = 12 };
struct bytes kv_slot_name(uint32_t slot, uint8_t space[KV_NAME_BYTES]);
/* Returns the record of a slot, or ERR_NOT_FOUND. cold is that of a kv_path. */
err_t kv_tree_find_slot(struct kv_file *f, struct kv_tree names, uint32_t slot,
                        struct kv_cold *cold, const uint8_t **record) MUST_USE;

/* --- Cursors, in any tree but that of the free pages --- */

/* The pages from the root down to a leaf, and a node in each. */
struct kv_path {
    struct kv_file *file;
    struct kv_tree tree;
    /* If this is not NULL, a page that is not in memory gives ERR_WOULD_BLOCK. */
    struct kv_cold *cold;
    /* False: it stands nowhere. */
    bool stands;
    /* After ERR_CORRUPT: the depth of the page that failed its check, where the root has 1. The
     * places above it lead to it. 0: no single page is to blame. */
    uint8_t damaged_depth;
    struct kv_place {
        const uint8_t *page;
        uint32_t at, count;
    } places[KV_DEPTH_MAX];
};

static inline void kv_path_begin(struct kv_path *p, struct kv_file *f, struct kv_tree tree)
{
    p->file = f;
    p->tree = tree;
    p->cold = NULL;
    p->stands = false;
}

static inline const struct kv_place *kv_path_leaf(const struct kv_path *p)
{
    return &p->places[p->tree.depth - 1];
}

/* Returns the node that it stands on. */
static inline const uint8_t *kv_path_node(const struct kv_path *p)
{
    return kv_page_node(kv_path_leaf(p)->page, kv_path_leaf(p)->at);
}

/* Each moves to an entry, or returns ERR_NOT_FOUND: the first one >= key; the first (1) or the last
 * (-1) one; the next one (1) or the one before (-1). If a seek or a step finds none, the path
 * stands on the outermost entry, if there is one. */
err_t kv_path_seek(struct kv_path *p, struct bytes key) MUST_USE;
err_t kv_path_edge(struct kv_path *p, int step) MUST_USE;
err_t kv_path_step(struct kv_path *p, int step) MUST_USE;
/* Moves to the first entry below a node of the path's branch page at that level. */
err_t kv_path_below(struct kv_path *p, uint32_t level, uint32_t node) MUST_USE;
/* Returns the branch page above the key's leaf and the leaf's place in it, without touching the
 * leaf. The tree has at least two levels. */
err_t kv_path_parent(struct kv_path *p, struct bytes key, struct kv_place *out) MUST_USE;

/* --- Walks --- */

/* Visits each page of a tree before the pages below it. */
struct kv_walk {
    struct kv_file *file;
    /* A bit for each page. A page whose bit is not set is skipped, with all below it. NULL: none
     * is. */
    const uint64_t *wanted;
    /* Returns a branch or leaf page, or NULL if it is damaged. NULL: kv_page_checked() does. */
    const uint8_t *(*page)(struct kv_walk *w, uint64_t number, enum kv_page_flags flags,
                           enum kv_tree_kind kind);
    /* Is given each value that has overflow pages, and returns false to fail the walk. May be
     * NULL. */
    bool (*value)(struct kv_walk *w, uint64_t number, struct bytes value, enum kv_tree_kind kind);
    /* True: from the tree of names it goes on into the slots. */
    bool enters_slots;
    /* Counted by the walk. Damaged pages that lead to the same page again and again end it. */
    uint64_t visited;
};
err_t kv_walk(struct kv_walk *w, struct kv_tree tree) MUST_USE;

#endif
