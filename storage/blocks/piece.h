/* Makes the pieces of a block (block.h), and unpacks them. FORMAT.md specifies their bytes. A piece
 * that makes no sense is refused, as one with a wrong checksum is. The functions are pure. */
#ifndef STORAGE_BLOCKS_PIECE_H
#define STORAGE_BLOCKS_PIECE_H

#include "cql/data/pick.h"
#include "storage/blocks/block.h"
#include "storage/blocks/columns.h"
#include "storage/blocks/packing.h"

enum { PIECE_BYTES_DEFAULT = 2048 };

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
    /* How many pieces in a row were better in rows than in columns, and how many in a row were
     * given columns. */
    uint32_t column_misses, column_hits;
    /* The bytes of fields for 1,024 bytes of rows, when columns last proved to be better. */
    size_t column_ratio;
    struct buf laid, shuffled, other, extents, fields, trial;
};
void piece_maker_free(struct piece_maker *m);
/* True if the entry is to be a piece by itself. */
bool piece_is_large(const struct piece_maker *m, const struct block_entry *e);
/* Says which of the entries, none of which is large, make the next piece, and how they are laid
 * out. The result is valid until the next call. */
struct layout piece_choose(struct piece_maker *m, const struct block_entry *e, size_t count);
/* Appends a piece of these entries; l is NULL for one large entry. */
void piece_put(struct piece_maker *m, const struct layout *l, const struct block_entry *e,
               struct bytes bound, struct buf *out);
/* Appends an uncompressed piece of entries that are laid out already, as rows or in columns. */
void piece_put_plain(struct bytes laid, bool in_columns, struct bytes bound, struct buf *out);
/* True if the piece should be joined with its neighbour when that is packed anew. */
bool piece_is_small(const struct piece_maker *m, const struct block_piece *p);

struct packed {
    enum pack_way way;
    bool in_planes, in_columns;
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
    /* What still has its stride; what is laid out; the keys, and rows of planes or columns. */
    struct buf packed, plain, made;
    /* What the compressor got: of such bytes dictionaries are trained. */
    struct bytes sample;
    /* What was laid out; of a large entry its payload. */
    struct bytes laid;
    struct block_entry *entries;
    size_t count, cap;
    /* The source of the payloads of entries that are ENTRY_PENDING. */
    struct column_payloads pending;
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
/* Sets the entries after piece_unpack(), of PIECE_ENTRIES. Those of a piece in columns get only
 * their keys, and are ENTRY_PENDING. False: the piece is damaged. */
bool piece_take(const struct packed *p, const struct block_piece *head, struct bytes bound,
                struct unpacked *out);
/* Makes the payload of a pending entry, and of those that the reader is likely to want next. `turn`
 * counts the reader's earlier calls since its last seek, and the more there were, the more is made.
 * The stored piece must still be in place. Returns false if it is damaged. */
bool piece_make_payload(struct unpacked *u, size_t index, size_t turn);
/* Makes the payloads of all entries right after piece_take(). Returns false if the piece is
 * damaged. */
bool piece_make_payloads(struct unpacked *u);

#endif
