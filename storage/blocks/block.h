/* The bytes of a block, a value of LMDB, and of its pieces. FORMAT.md specifies them. Nothing that
 * is read is believed: what makes no sense is refused as a wrong checksum is. Pure.
 *
 * Each piece has a bound: a key that is not less than its own ones, and less than those of the next
 * piece. Piece and bound stay together in whatever block, and the block stands under its last
 * bound. */
#ifndef STORAGE_BLOCKS_BLOCK_H
#define STORAGE_BLOCKS_BLOCK_H

#include "cql/data/pick.h"
#include "storage/blocks/layout.h"
#include "storage/blocks/packing.h"

enum {
    /* What a page of LMDB's holds. Only a block of one piece is larger. */
    BLOCK_BYTES = 4080,
    BLOCK_PIECES_MAX = 48,
    PIECE_BYTES_DEFAULT = 2048,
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
};

struct block {
    struct bytes key;
    size_t count;
    struct block_piece pieces[BLOCK_PIECES_MAX];
};
/* Takes a block apart, or a value of one entry. False: its head is damaged. *out points into key
 * and value. */
bool block_parse(struct bytes key, struct bytes value, struct block *out);
/* Returns the first piece whose bound is not less than key, or else the last one. */
size_t block_find(const struct block *b, struct bytes key);
/* Returns a piece's bound, which is in `space`. */
struct bytes block_bound(const struct block *b, size_t piece, uint8_t space[ENTRY_KEY_MAX]);

/* Of pieces that have their whole bounds in `own`: returns the bytes of a block of them, and
 * appends it. Its key is the last bound. */
size_t block_bytes(const struct block_piece *pieces, size_t count);
void block_put(const struct block_piece *pieces, size_t count, struct buf *out);

/* --- Pieces --- */

/* What makes pieces. Zeroed but for the fields before `misses`. */
struct piece_maker {
    struct packer packer;
    uint32_t dictionary_id;
    /* About so much is laid out in a piece. */
    size_t bytes;
    /* NULL, or stores the packed value of a large cell as an *extent*, apart from the piece. The
     * id is the same in each version of the row. False: the value is to stay in the piece. */
    bool (*put_extent)(void *ctx, struct bytes bound, uint64_t id, struct bytes packed);
    void *ctx;
    /* How many pieces in a row did not shrink. */
    uint32_t misses;
    struct buf laid, shuffled, other, extents;
};
void piece_maker_free(struct piece_maker *m);
/* True if the entry is to be a piece by itself. */
bool piece_is_large(const struct piece_maker *m, const struct block_entry *e);
/* Says which of the entries, none of which is large, make the next piece. */
struct layout piece_choose(const struct piece_maker *m, const struct block_entry *e, size_t count);
/* Appends a piece of these entries; l is NULL for one large entry. */
void piece_put(struct piece_maker *m, const struct layout *l, const struct block_entry *e,
               struct bytes bound, struct buf *out);
/* True if the piece should be joined with its neighbour when that is packed anew. */
bool piece_is_small(const struct piece_maker *m, const struct block_piece *p);

struct packed {
    enum pack_way way;
    bool in_planes;
    uint8_t stride;
    /* 0: none. */
    uint32_t dictionary_id;
    size_t laid_bytes;
    /* Empty, or it is a row in sections: their outline, and the end and checksum of each. */
    struct bytes outline, places;
    /* Empty, or the list of its extents. Who unpacks such a piece says how to get them. */
    struct bytes extents;
    bool (*get_extent)(void *ctx, uint64_t id, struct bytes *packed);
    void *ctx;
    struct bytes content;
};
/* Reads what a piece says of itself, without a look at its checksum. False: that makes no sense. */
bool piece_peek(struct bytes stored, struct packed *out);
/* The same with that look; sections are checked when they are unpacked. False: it is damaged. */
bool piece_check(struct bytes stored, struct bytes bound, struct packed *out);

/* Memory in which a piece is unpacked, again and again. Zeroed at first. */
struct unpacked {
    /* What still has its stride; what is laid out; the keys of entries, and rows of planes. */
    struct buf packed, plain, made;
    /* What the compressor got: of such bytes dictionaries are trained. */
    struct bytes sample;
    /* What was laid out; of a large entry its payload. */
    struct bytes laid;
    struct block_entry *entries;
    size_t count, cap;
};
void unpacked_free(struct unpacked *u);
/* Makes room for so many entries in all. */
void unpacked_reserve(struct unpacked *u, size_t count);
/* Sets sample and laid, which may point into the piece. d: the dictionary that it names, or NULL.
 * False: it is damaged. */
bool piece_unpack(const struct packed *p, struct unpacker *with, struct dictionary *d,
                  struct unpacked *out);
/* Appends the picked cells of a large entry that is a row, as row_pick() does. Only the sections
 * that may have them are read. Returns ERR_CORRUPT. */
err_t piece_pick(const struct packed *p, struct unpacker *with, struct dictionary *d,
                 const struct row_pick *pick, struct unpacked *scratch, struct buf *out) MUST_USE;
/* Sets the entries after piece_unpack(), of PIECE_ENTRIES. False: the piece is damaged. */
bool piece_take(const struct packed *p, const struct block_piece *head, struct bytes bound,
                struct unpacked *out);

#endif
