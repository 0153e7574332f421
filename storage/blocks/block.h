/* The bytes of a block, a value of LMDB; piece.h has those of its pieces. FORMAT.md specifies them.
 * Nothing that is read is believed: what makes no sense is refused as a wrong checksum is. Pure.
 *
 * Each piece has a bound: a key that is not less than its own ones, and less than those of the next
 * piece. Piece and bound stay together in whatever block, and the block stands under its last
 * bound. */
#ifndef STORAGE_BLOCKS_BLOCK_H
#define STORAGE_BLOCKS_BLOCK_H

#include "storage/blocks/layout.h"

enum {
    /* What a page of LMDB's holds. Only a block of one piece is larger. */
    BLOCK_BYTES = 4080,
    BLOCK_PIECES_MAX = 48,
};

/* --- Values of one entry: all of a file without blocks, and what is no entry of a table --- */

enum { VALUE_HEAD_BYTES = 5 };
/* Appends the value that is stored under key: checksum, flags, payload. */
void value_encode(struct buf *out, struct bytes key, struct bytes payload, bool is_marked);
/* Returns the payload, or ERR_CORRUPT when the value is damaged or marked as such. */
err_t value_decode(struct bytes key, struct bytes value, struct bytes *payload) MUST_USE;
/* True if the value says that it is a block. */
bool value_is_block(struct bytes value);
/* Returns a number that tells one version of a value or block from another. It is made of the
 * checksums in the value, which it does not verify, and which all lie in the value's first page. */
uint32_t value_version(struct bytes value);

/* --- Blocks --- */

enum piece_kind {
    PIECE_ENTRIES,
    /* One large entry, whose key is the bound: it is known without a look at the piece. */
    PIECE_LARGE,
    /* A value of one entry, taken for a block; `stored` is the payload, and checked. */
    PIECE_VALUE,
    PIECE_MARKED_VALUE,
};

/* What the head of a block says of a piece. */
struct block_piece {
    struct bytes stored;
    /* The bound is so many first bytes of the block's key, and then these. */
    struct bytes own;
    uint16_t shared;
    /* An enum piece_kind. */
    uint8_t kind;
    /* Of entries, and the lengths of their keys and payloads together. */
    uint32_t count, bytes;
    /* Not 0: entries were lost between the bound before and this one, at the table's damage of
     * this number. */
    uint32_t hole;
    /* The stored times of its atoms (times.h). They are empty if they are unknown. */
    struct bytes times;
    /* stamp_unit() of its newest entry, or 0 if that is unknown: see block_parse_newest(). */
    uint32_t newest;
};

struct block {
    struct bytes key;
    size_t count;
    struct bytes newest;
    struct block_piece pieces[BLOCK_PIECES_MAX];
};
/* Takes a block apart, or a value of one entry. False: its head is damaged. *out points into key
 * and value. */
bool block_parse(struct bytes key, struct bytes value, struct block *out);
/* Returns value_version() of a block that has been parsed into b. */
uint32_t block_version(struct bytes value, const struct block *b);
/* Sets `newest` of its pieces, which reads do not need. */
void block_parse_newest(struct block *b);
/* Returns the first piece whose bound is not less than key, or else the last one. */
size_t block_find(const struct block *b, struct bytes key);
/* Returns a piece's bound, which is in `space`. */
struct bytes block_bound(const struct block *b, size_t piece, uint8_t space[ENTRY_KEY_MAX]);

/* Of pieces that have their whole bounds in `own`: returns the bytes of a block of them, and
 * appends it. Its key is the last bound. */
size_t block_bytes(const struct block_piece *pieces, size_t count);
void block_put(const struct block_piece *pieces, size_t count, struct buf *out);

#endif
