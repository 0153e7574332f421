/* The items in which the rows of a table are streamed to a replica that has none of them. An item
 * is a mutation, or a piece (storage/blocks) that the receiver can store without packing it again.
 * The functions are pure, and trust no bytes.
 *
 *   items = { length u32, item }*
 *   item  = mutation | 128 u8, first token u64, last token u64, way u8, level i8,
 *                      entries varint, lengths of their keys and payloads together varint,
 *                      bound lstr, piece
 *
 * FORMAT.md specifies `piece`. It is in rows or columns, and names no dictionary. Its entries are
 * rows and static rows whose keys are not long, and their tokens belong to one shard of the
 * receiver. `way` and `level` are the table's compression with which it was packed. The way 0 says
 * that it was unpacked for the journey, and is to be packed again. */
#ifndef STORAGE_STREAM_PIECE_H
#define STORAGE_STREAM_PIECE_H

#include "cql/data/mutation.h"
#include "storage/blocks/piece.h"

enum {
    STREAM_PIECE_TAG = 128,
    /* Limits the keys and payloads of a piece together, and also what they are laid out as. */
    STREAM_PIECE_BYTES_MAX = 64 << 10,
};

static inline bool item_is_piece(struct bytes item)
{
    return item.n > 0 && item.p[0] == STREAM_PIECE_TAG;
}
/* Returns the token of a mutation or the first token of a piece, or ERR_CORRUPT. */
err_t item_token(struct bytes item, struct token *out) MUST_USE;

struct stream_piece {
    struct token first, last;
    struct packing packing;
    /* `own` is its whole bound. It has no times. */
    struct block_piece head;
};
/* Appends the item up to the bytes of the piece, which the caller appends. */
void stream_piece_begin(struct buf *out, const struct stream_piece *p);
/* Decodes an item without looking into its piece. *out points into it. Returns ERR_CORRUPT. */
err_t stream_piece_decode(struct bytes item, struct stream_piece *out) MUST_USE;

/* The parts of an entry's key. */
struct stream_key {
    struct token token;
    struct bytes pk, ck;
    /* LEVEL_ROW or LEVEL_STATIC. */
    uint8_t kind;
};
/* Returns false if no streamed piece may have that key. *out points into it. */
bool stream_key_parse(struct bytes key, struct stream_key *out);

/* Memory in which pieces are unpacked, one after another. It is zeroed at first. */
struct stream_reader {
    struct unpacker unpacker;
    struct unpacked piece;
};
void stream_reader_free(struct stream_reader *r);
/* Unpacks the keys and payloads of a piece into r->piece, which also points into the item. It does
 * not check what they mean. Returns ERR_CORRUPT. */
err_t stream_reader_unpack(struct stream_reader *r, const struct stream_piece *p) MUST_USE;
/* Checks the unpacked entries as mutation_validate() would, and also their order, their agreement
 * with the head of the item, and that their tokens are the owner's. Returns ERR_CORRUPT. */
err_t stream_reader_validate(const struct stream_reader *r, const struct stream_piece *p,
                             const struct token_owner *owner) MUST_USE;
/* Appends the unpacked entries, which are valid, as items that are mutations. */
void stream_reader_mutations(const struct stream_reader *r, const struct table *t,
                             struct wall_us created, struct buf *out);

#endif
