/* See kv_tree.h. */
#include "storage/kv/kv_tree.h"

struct bytes kv_slot_name(uint32_t slot, uint8_t space[KV_NAME_BYTES])
{
    uint8_t *p = space + KV_NAME_BYTES;
    do
        *--p = (uint8_t)('0' + slot % 10);
    while (slot /= 10);
    *--p = 's';
    return bytes_of(p, (size_t)(space + KV_NAME_BYTES - p));
}

err_t kv_tree_find_slot(struct kv_file *f, struct kv_tree names, uint32_t slot,
                        struct kv_cold *cold, const uint8_t **record)
{
    uint8_t space[KV_NAME_BYTES];
    struct bytes name = kv_slot_name(slot, space);
    struct kv_path p;
    kv_path_begin(&p, f, names);
    p.cold = cold;
    TRY(kv_path_seek(&p, name));
    if (!bytes_equal(kv_node_key(kv_path_node(&p)), name))
        return ERR_NOT_FOUND;
    *record = kv_node_value(f, kv_path_node(&p)).p;
    return OK;
}

/* --- Cursors ---------------------------------------------------------------------------------- */

static inline int compare_at(const struct kv_place *place, uint32_t i, struct bytes key)
{
    struct bytes own = kv_node_key(kv_page_node(place->page, i));
    /* Most keys begin with a token, which decides. */
    if (own.n >= 8 && key.n >= 8 && load_be64(own.p) != load_be64(key.p))
        return load_be64(own.p) < load_be64(key.p) ? -1 : 1;
    return bytes_compare(own, key);
}

/* Returns the first node from `low` on whose key is not less (0), or is greater (1). */
static inline uint32_t search(const struct kv_place *place, uint32_t low, struct bytes key,
                              int skips_equal)
{
    for (uint32_t high = place->count; low < high;) {
        uint32_t middle = (low + high) / 2;
        /* One of these is compared next, and is seldom in the processor's cache. */
        __builtin_prefetch(kv_page_node(place->page, (low + middle) / 2));
        __builtin_prefetch(kv_page_node(place->page, (middle + high) / 2));
        if (compare_at(place, middle, key) < skips_equal)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static err_t damaged_at(struct kv_path *p, uint32_t depth)
{
    p->damaged_depth = (uint8_t)depth;
    return ERR_CORRUPT;
}

/* Loads the root, or the child to which the level above leads. */
static inline err_t enter(struct kv_path *p, uint32_t level)
{
    struct kv_place *place = &p->places[level];
    uint64_t number =
        level ? kv_node_child(kv_page_node(place[-1].page, place[-1].at)) : p->tree.root;
    if (p->cold && !kv_cold_is_ready(p->cold, number, 1))
        return ERR_WOULD_BLOCK;
    place->page = kv_page_checked(p->file, number, level + 1 < p->tree.depth ? KV_BRANCH : KV_LEAF,
                                  p->tree.kind);
    if (place->page == NULL)
        return damaged_at(p, level + 1);
    place->count = kv_page_count(place->page);
    return OK;
}

static inline err_t leave(struct kv_path *p)
{
    p->stands = false;
    return p->tree.depth == 0             ? ERR_NOT_FOUND
           : p->tree.depth > KV_DEPTH_MAX ? damaged_at(p, 0)
                                          : OK;
}

static inline err_t search_branches(struct kv_path *p, struct bytes key)
{
    TRY(leave(p));
    for (uint32_t level = 0; level + 1 < p->tree.depth; level++) {
        TRY(enter(p, level));
        p->places[level].at = search(&p->places[level], 1, key, 1) - 1;
    }
    return OK;
}

err_t kv_path_parent(struct kv_path *p, struct bytes key, struct kv_place *out)
{
    TRY(search_branches(p, key));
    *out = p->places[p->tree.depth - 2];
    return OK;
}

static inline bool is_in_leaf(const struct kv_path *p, struct bytes key)
{
    const struct kv_place *leaf = kv_path_leaf(p);
    return compare_at(leaf, 0, key) <= 0 && compare_at(leaf, leaf->count - 1, key) >= 0;
}

err_t kv_path_seek(struct kv_path *p, struct bytes key)
{
    if (!p->stands || !is_in_leaf(p, key))
        TRY(search_branches(p, key));
    p->stands = false;
    TRY(enter(p, p->tree.depth - 1u));
    p->stands = true;
    struct kv_place *leaf = &p->places[p->tree.depth - 1];
    leaf->at = search(leaf, 0, key, 0);
    if (leaf->at < leaf->count)
        return OK;
    leaf->at--;
    return kv_path_step(p, 1);
}

/* From that level on, goes down along the first (1) or the last (-1) nodes. */
static err_t descend(struct kv_path *p, uint32_t level, int step)
{
    TRY(leave(p));
    for (; level < p->tree.depth; level++) {
        TRY(enter(p, level));
        p->places[level].at = step > 0 ? 0 : p->places[level].count - 1;
    }
    p->stands = true;
    return OK;
}

err_t kv_path_edge(struct kv_path *p, int step)
{
    return descend(p, 0, step);
}

err_t kv_path_below(struct kv_path *p, uint32_t level, uint32_t node)
{
    p->places[level].at = node;
    return descend(p, level + 1, 1);
}

/* Goes on into the neighbouring leaf. The key that parts the two leaves must lie between them, or a
 * search would not find what a scan finds. Checksums show that too, but not in pages that were
 * damaged before they had one. */
static err_t cross(struct kv_path *p, uint32_t level, int step)
{
    const struct kv_place *parent = &p->places[level - 1];
    struct bytes parting = kv_node_key(kv_page_node(parent->page, parent->at + (step < 0)));
    struct bytes from = kv_node_key(kv_path_node(p));
    TRY(descend(p, level, step));
    struct bytes to = kv_node_key(kv_path_node(p));
    p->stands = bytes_compare(step > 0 ? from : to, parting) < 0 &&
                bytes_compare(parting, step > 0 ? to : from) <= 0;
    return p->stands ? OK : damaged_at(p, 0);
}

err_t kv_path_step(struct kv_path *p, int step)
{
    for (uint32_t level = p->stands ? p->tree.depth : 0; level > 0; level--) {
        struct kv_place *place = &p->places[level - 1];
        if (place->at + (uint32_t)step >= place->count)
            continue;
        place->at += (uint32_t)step;
        return level == p->tree.depth ? OK : cross(p, level, step);
    }
    return ERR_NOT_FOUND;
}

/* --- Walks ------------------------------------------------------------------------------------ */

static bool is_wanted(const struct kv_walk *w, uint64_t number)
{
    return !w->wanted || number >= kv_file_pages(w->file) ||
           w->wanted[number / 64] >> number % 64 & 1;
}

static err_t walk_leaf(struct kv_walk *w, const uint8_t *page, enum kv_tree_kind kind)
{
    if (kind == KV_TREE_NAMES ? !w->enters_slots : !w->value)
        return OK;
    for (uint32_t i = 0, count = kv_page_count(page); i < count; i++) {
        const uint8_t *node = kv_page_node(page, i);
        uint64_t overflow = kv_node_overflow(node);
        if (kind == KV_TREE_NAMES)
            TRY(kv_walk(w, kv_tree_of_record(kv_node_value(w->file, node).p, KV_TREE_SLOT)));
        else if (overflow && is_wanted(w, overflow) &&
                 !w->value(w, overflow, kv_node_value(w->file, node), kind))
            return ERR_CORRUPT;
    }
    return OK;
}

err_t kv_walk(struct kv_walk *w, struct kv_tree tree)
{
    if (tree.depth == 0)
        return tree.root == UINT64_MAX ? OK : ERR_CORRUPT;
    if (!is_wanted(w, tree.root))
        return OK;
    enum kv_page_flags flags = tree.depth > 1 ? KV_BRANCH : KV_LEAF;
    const uint8_t *page = w->page ? w->page(w, tree.root, flags, tree.kind)
                                  : kv_page_checked(w->file, tree.root, flags, tree.kind);
    if (page == NULL || tree.depth > KV_DEPTH_MAX || ++w->visited > kv_file_pages(w->file))
        return ERR_CORRUPT;
    if (flags == KV_LEAF)
        return walk_leaf(w, page, tree.kind);
    for (uint32_t i = 0, count = kv_page_count(page); i < count; i++) {
        uint64_t child = kv_node_child(kv_page_node(page, i));
        if (is_wanted(w, child))
            TRY(kv_walk(w, (struct kv_tree){child, (uint16_t)(tree.depth - 1), tree.kind}));
    }
    return OK;
}
