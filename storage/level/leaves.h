/* The grid of the hash trees: leaves of equal width over the token space. */
#ifndef STORAGE_LEVEL_LEAVES_H
#define STORAGE_LEVEL_LEAVES_H

#include "cql/data/token.h"

enum { TREE_LEAF_BITS = 15, TREE_LEAVES = 1 << TREE_LEAF_BITS };

/* Returns the leaf of a token, 0 … TREE_LEAVES - 1. */
static inline uint32_t tree_leaf(struct token t)
{
    return (uint32_t)(((uint64_t)t.value ^ (1ull << 63)) >> (64 - TREE_LEAF_BITS));
}
/* Returns the last token of a leaf. */
static inline struct token tree_leaf_last(uint32_t leaf)
{
    return (struct token){
        (int64_t)(((((uint64_t)leaf + 1) << (64 - TREE_LEAF_BITS)) - 1) ^ (1ull << 63))};
}
/* Returns the token behind which a leaf begins. */
static inline struct token tree_leaf_after(uint32_t leaf)
{
    return leaf ? tree_leaf_last(leaf - 1) : TOKEN_MIN;
}

#endif
