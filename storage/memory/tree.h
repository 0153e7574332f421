/* The memtable's ordered map: a B+tree of pointers to items, each with eight bytes of its key
 * beside the pointer.
 *
 * Why so: a million small rows are looked up in four nodes of about 1 KiB, each searched by integer
 * compares in a few cache lines; an item is touched only where eight bytes do not decide. The eight
 * bytes begin behind what all keys of the tree have in common ("customer-000…", the high bytes of
 * numbers), so they nearly always decide. Leaves are linked, so a walk in either direction goes
 * over arrays. A map of one item is that item, and a small map is one small leaf: most partitions
 * hold one row.
 *
 * Items are never removed. They live in the owner's arena and begin with a struct tree_item; the
 * key's bytes are at key_at in the item. One thread writes; reading changes nothing. (The hash
 * trees of repair are another thing: hash_tree.h.) */
#ifndef STORAGE_MEMORY_TREE_H
#define STORAGE_MEMORY_TREE_H

#include "cql/base/arena.h"

enum { TREE_LEAF_MAX = 64, TREE_INNER_MAX = 42, TREE_HEIGHT_MAX = 12, TREE_LEAF_SIZES = 5 };

struct tree_item {
    uint32_t key_n;
};

/* How the items of a tree are ordered: by prefix, then key. */
struct tree_rules {
    uint32_t key_at;
    /* True: by a prefix that the caller gives, then shorter keys before longer ones. False: plainly
     * by memcmp. */
    bool partitions;
};

struct tree_node;

/* A zeroed struct is an empty tree. */
struct tree {
    /* At height 0 NULL or the only item, at 1 a leaf, above an inner node. */
    void *root;
    uint32_t count;
    uint8_t height;
    /* How often skip shrank in a tree of several leaves. */
    uint8_t refits;
    /* The leading bytes that all keys have in common, and that prefixes leave out. */
    uint16_t skip;
    /* An item that begins with them. */
    const void *common;
};

/* Where nodes come from; outgrown small leaves are used again. */
struct tree_memory {
    struct arena *arena;
    struct tree_node *free[TREE_LEAF_SIZES];
};

static inline struct bytes tree_item_key(const struct tree_rules *r, const void *item)
{
    return bytes_of((const uint8_t *)item + r->key_at, ((const struct tree_item *)item)->key_n);
}

/* The way down to where an item is or belongs, valid until the tree changes. */
struct tree_path {
    /* The root first. */
    struct tree_node *node[TREE_HEIGHT_MAX];
    uint32_t at[TREE_HEIGHT_MAX];
    uint64_t prefix;
    /* < 0, > 0: the key lies before or behind all that begins as the tree's keys do. */
    int side;
};

/* Returns the item with this key, or NULL; then path says where it belongs. prefix is looked at in
 * trees of partitions only. */
void *tree_locate(const struct tree *t, const struct tree_rules *r, uint64_t prefix,
                  struct bytes key, struct tree_path *path);
/* Puts item where tree_locate() said that its key belongs. */
void tree_insert(struct tree *t, const struct tree_rules *r, struct tree_memory *m,
                 struct tree_path *path, void *item);

/* A way down a tree of partitions that only asks memory for what tree_locate() will look at, a step
 * at a time. It is valid until the tree changes. A zeroed one is at its end. */
struct tree_ahead {
    const struct tree_node *node;
    uint64_t prefix;
    uint32_t steps, at; /* steps that are left; the place in the leaf */
};
struct tree_ahead tree_ahead_begin(const struct tree *t, uint64_t prefix);
/* Looks at what the step before has asked for, and asks for the next. False: that was the last. */
bool tree_ahead_step(struct tree_ahead *a);

/* A place between two items, or before or behind all. */
struct tree_pos {
    /* NULL at height 0. */
    const struct tree_node *leaf;
    /* Which item of leaf tree_next() returns. */
    uint32_t at;
    /* At height 0: the only item, if tree_next() or tree_prev() returns it. */
    void *single, *single_before;
};

/* Returns the place before the first item >= (prefix, key), or > if after is set. */
struct tree_pos tree_seek(const struct tree *t, const struct tree_rules *r, uint64_t prefix,
                          struct bytes key, bool after);
/* Move over the next or the previous item and return it; NULL at the end. */
void *tree_next(struct tree_pos *p);
void *tree_prev(struct tree_pos *p);

#endif
