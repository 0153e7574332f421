/* Pieces that move from one level to another without being taken apart. A reader hands out the
 * piece that it stands in, and a writer *adopts* it: it stores the piece between its own entries.
 *
 * Everything here is for the thread of the transaction. */
#ifndef STORAGE_LEVEL_WHOLE_PIECE_H
#define STORAGE_LEVEL_WHOLE_PIECE_H

#include "storage/level/level.h"

struct whole_piece {
    /* `own` is its whole bound. */
    struct block_piece head;
    const struct unpacked *unpacked;
};
/* Returns the piece whose first entry a reader's cursor stands on, until the cursor moves. Returns
 * false at any other entry, at a large one, and in a hole. */
bool whole_piece_at(const struct entry_map *m, enum map_cursor c, struct whole_piece *out);

/* A valid piece of rows and static rows whose keys are not long. It names no dictionary. */
struct offered_piece {
    /* `own` is its whole bound, and `times` and `newest` are true. */
    struct block_piece head;
    /* If the table is packed in another way, the writer packs the entries again. */
    struct packing packing;
    struct bytes first_key;
    /* The tokens of its partitions, as keys begin with them. */
    struct bytes tokens;
    uint32_t statics;
};
/* Adopts a piece if nothing is stored or adopted between its first key and its bound, and no stored
 * tombstone can cover its rows. Otherwise *is_adopted is false, and the rows must be merged.
 *
 * The table's counts and Bloom filter get the rows, but the hash tree does not. The bytes must stay
 * in place until level_writer_end(). The writer's cursors do not see adopted entries, so a writer
 * that adopts must make no other changes. */
err_t level_adopt(struct level_writer *w, const struct offered_piece *p, bool *is_adopted) MUST_USE;

#endif
