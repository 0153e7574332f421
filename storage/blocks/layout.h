/* How consecutive entries are laid out as bytes, before these are compressed: as rows with
 * shortened keys, or in columns (columns.h). Files of versions before 7 may also have planes, which
 * are read but never written. FORMAT.md specifies all three. Pure. */
#ifndef STORAGE_BLOCKS_LAYOUT_H
#define STORAGE_BLOCKS_LAYOUT_H

#include "cql/base/buf.h"

enum { ENTRY_KEY_MAX = 511, PLANE_ROWS_MAX = 160 };

enum entry_state {
    ENTRY_GOOD,
    /* What was there could not be read; the payload is what was written since. */
    ENTRY_MARKED,
    /* A large one that nobody has looked at: in the place of the payload stands its piece. */
    ENTRY_PACKED,
    /* It is in columns, and its payload has not been made yet: see piece_make_payload(). */
    ENTRY_PENDING,
};

struct block_entry {
    const uint8_t *key, *payload;
    uint32_t payload_n;
    uint16_t key_n;
    /* An enum entry_state. */
    uint8_t state;
};

static inline struct bytes entry_key(const struct block_entry *e)
{
    return bytes_of(e->key, e->key_n);
}

static inline struct bytes entry_payload(const struct block_entry *e)
{
    return bytes_of(e->payload, e->payload_n);
}

/* Returns how many bytes both begin with. */
size_t layout_shared(struct bytes a, struct bytes b);

/* Which of the next entries go into one piece, and how. */
struct layout {
    size_t count;
    /* What they take as rows, about. */
    size_t rows_bytes;
    /* This is empty for rows. For columns, columns_put_entries() writes the numbers below, and then
     * these fields. */
    struct bytes fields;
    size_t prefix_n, key_width, payload_width;
};
/* Returns about how many bytes the entries take as rows. */
size_t layout_rows_bytes(const struct block_entry *e, size_t count);
/* Takes at least one of the entries as rows, and as many as give about `bytes`; all, if few would
 * be left. */
struct layout layout_choose(const struct block_entry *e, size_t count, size_t bytes);
/* Appends the entries as rows. The first key is shortened by what it shares with `before`. */
void layout_put(const struct block_entry *e, size_t count, struct bytes before, struct buf *out);

/* Where entries are taken to. They point into what was laid out, and into `made`. */
struct layout_reader {
    struct bytes bound;
    struct block_entry *entries;
    size_t count;
    /* The lengths of all keys and payloads together; `made` has LAYOUT_SLACK bytes more. */
    size_t bytes;
    uint8_t *made;
};
enum { LAYOUT_SLACK = 32 };
/* False unless the bytes are exactly what the reader expects. */
bool layout_take(const struct layout_reader *r, bool in_planes, struct bytes laid);

/* Bytes that repeat with a fixed period, as the cells of a row of many numbers do, compress better
 * when those of each place in the period stand together, as differences. Returns such a period, or
 * 0. */
uint8_t layout_find_stride(struct bytes laid);
/* Append the bytes in that order, and in their own again. */
void layout_shuffle(struct bytes in, uint8_t stride, struct buf *out);
void layout_unshuffle(struct bytes in, uint8_t stride, struct buf *out);

#endif
