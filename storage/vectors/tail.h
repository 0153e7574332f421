/* The *tail* of a shard: the entries of a vector index that are not in a segment yet. It is a chain
 * of chunks in memory. Only the shard's thread appends, and any thread reads without a lock.
 *
 * A shard numbers its entries from 0. A *place* holds its chunk and all later ones, so a chunk is
 * freed when no place is before or in it. */
#ifndef STORAGE_VECTORS_TAIL_H
#define STORAGE_VECTORS_TAIL_H

#include "storage/vectors/codebook.h"

/* The codes of one vector, and the key of its row (cql/data/nearest.h). Its bits and the key follow
 * it. */
struct tail_entry {
    /* The earlier entries and this one cover all logged writes up to this sequence number. */
    uint64_t seq;
    uint32_t key_bytes;
    uint16_t code_bytes, count;
    uint32_t lists[CODEBOOK_COPIES_MAX];
    struct code_factors factors[CODEBOOK_COPIES_MAX];
};
static inline const uint8_t *tail_entry_bits(const struct tail_entry *e, uint32_t copy)
{
    return (const uint8_t *)(e + 1) + (size_t)copy * e->code_bytes;
}
static inline struct bytes tail_entry_key(const struct tail_entry *e)
{
    return bytes_of(tail_entry_bits(e, e->count), e->key_bytes);
}
static inline size_t tail_entry_bytes(const struct tail_entry *e)
{
    return (sizeof *e + (size_t)e->count * e->code_bytes + e->key_bytes + 7) / 8 * 8;
}
/* Appends an entry to a buffer of entries. */
void tail_entry_put(struct buf *out, const struct codebook *b, const struct coded *c,
                    struct bytes key, uint64_t seq);
/* Takes the next entry of such a buffer, which is aligned to 8 bytes. Returns NULL at the end, and
 * at an entry that does not fit the codebook. */
const struct tail_entry *tail_entry_take(struct bytes *entries, const struct codebook *b);

struct tail_place {
    struct tail_chunk *chunk;
    size_t offset;
    /* The number of the entry there, and the bytes of the entries since the tail was made. */
    uint64_t number, bytes;
};
/* Makes an empty tail, and returns a reference to its end. */
struct tail_place tail_new(uint64_t number);
struct tail_place tail_ref(struct tail_place p);
void tail_unref(struct tail_place p);

/* Copies an entry, and moves the reference to the end behind it. */
void tail_append(struct tail_place *end, const struct tail_entry *e);
/* Returns the entry at a place and moves behind it, or returns NULL at the end. The place is a copy
 * of a reference, and does not need one of its own. */
const struct tail_entry *tail_next(struct tail_place *p);

#endif
