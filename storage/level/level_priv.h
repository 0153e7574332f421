/* Shared by what reads and writes the level's LMDB keys: how entries become keys, and chunks. */
#ifndef STORAGE_LEVEL_LEVEL_PRIV_H
#define STORAGE_LEVEL_LEVEL_PRIV_H

#include "storage/level/level.h"

struct level_key {
    size_t n;
    uint8_t b[KV_KEY_MAX];
};

static inline struct bytes level_key_bytes(const struct level_key *k)
{
    return bytes_of(k->b, k->n);
}

/* Makes the key of an entry: prefix, kind, and as much of ck as an LMDB key takes. */
static inline void level_key_make(struct level_key *k, const struct level_prefix *p,
                                  enum level_kind kind, struct bytes ck)
{
    size_t n = ck.n < level_ck_inline_max(p) ? ck.n : level_ck_inline_max(p);
    memcpy(k->b, p->b, p->n);
    k->b[p->n] = (uint8_t)kind;
    if (n)
        memcpy(k->b + p->n + 1, ck.p, n);
    k->n = p->n + 1 + n;
}

static inline void level_chunk_key_make(struct level_key *k, const struct level_prefix *p,
                                        enum level_kind kind, struct bytes ck, uint64_t ordinal)
{
    level_key_make(k, p, kind, ck);
    store_be64(k->b + k->n, ordinal);
    k->n += LEVEL_ORDINAL_BYTES;
}

/* Returns the kind of a key that begins with the prefix, and what follows it; false for another
 * key. */
static inline bool level_key_parse(struct bytes key, const struct level_prefix *p,
                                   enum level_kind *kind, struct bytes *rest)
{
    if (key.n <= p->n || memcmp(key.p, p->b, p->n) != 0)
        return false;
    *kind = (enum level_kind)key.p[p->n];
    *rest = bytes_skip(key, p->n + 1u);
    return true;
}

/* True if what follows the kind in a key is that of a chunk. */
static inline bool level_rest_is_chunk(const struct level_prefix *p, struct bytes rest)
{
    return rest.n > level_ck_inline_max(p);
}

err_t level_header_decode(struct bytes payload, struct level_header *out) MUST_USE;

/* Returns the header of a long key that is damaged and that a flush has written since: what it has
 * collected, with the key. False if there is none. */
bool level_header_marked(const struct level_view *v, const struct level_prefix *p,
                         struct level_header *out);

/* A chunk: entries of clustering keys with the same first bytes, ascending. */
struct level_chunk {
    uint64_t ordinal;
    struct bytes payload;
};
/* Appends the chunk's entries to *entries, which is malloc'ed. */
err_t level_chunk_parse(struct bytes payload, struct level_entry **entries, size_t *count,
                        size_t *cap) MUST_USE;
/* Returns the chunk of ck's group where ck belongs, and leaves the cursor on it: the last one whose
 * first key is <= ck, or < ck if `before` is set. ERR_NOT_FOUND: all begin behind it, or there is
 * none. ERR_CORRUPT: a chunk on the way is damaged. */
err_t level_chunk_find(const struct level_view *v, enum map_cursor cursor,
                       const struct level_prefix *p, enum level_kind kind, struct bytes ck,
                       bool before, struct level_chunk *out) MUST_USE;
/* Do what level_put() and level_del() do, for long clustering keys. */
err_t level_chunk_put(struct level_writer *w, const struct level_prefix *p, enum level_kind kind,
                      struct bytes ck, struct bytes payload) MUST_USE;
err_t level_chunk_del(struct level_writer *w, const struct level_prefix *p, enum level_kind kind,
                      struct bytes ck) MUST_USE;

#endif
