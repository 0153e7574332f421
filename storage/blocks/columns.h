/* Lays entries out in columns, and makes the same entries of them again. FORMAT.md specifies the
 * bytes. The functions are pure.
 *
 * The keys of a piece, and then its payloads, are cut into *fields*. A field says what comes next
 * in each entry: some bytes that all have in common, and then a number from an array (numbers.h) or
 * a text. The writer follows the encoding of rows (cql/data/row.h) to find good places for the
 * cuts, so that the write time, the expiry and each cell's value get a field. It needs no schema,
 * and payloads that are not rows also come back unchanged. The reader knows nothing about rows: it
 * only joins the fields.
 *
 * A field may apply to only some of the entries. That is how rows of different shapes, such as rows
 * with a null, share a piece.
 *
 * A reader gets all keys at once, and payloads when it asks for them. A read of one row therefore
 * does not pay for the other rows of its piece. */
#ifndef STORAGE_BLOCKS_COLUMNS_H
#define STORAGE_BLOCKS_COLUMNS_H

#include "storage/blocks/layout.h"
#include "storage/blocks/numbers.h"

/* A piece in columns usually has at least the first number of entries, and never more than the
 * second. */
enum { COLUMN_ROWS_MIN = 8, COLUMN_ROWS_MAX = NUMBERS_MAX };

/* True if the entries are enough for columns. Fewer than COLUMN_ROWS_MIN are enough if they exceed
 * `bytes`, as wide rows do that are left over or fill the end of a block. */
bool columns_may_take(const struct block_entry *e, size_t count, size_t bytes);
/* Lays out the first of the entries in about `bytes` or fewer, and replaces the contents of
 * `fields` with them. The result points into `fields`. Its count is 0 if the entries do not suit
 * columns. */
struct layout columns_choose(const struct block_entry *e, size_t count, size_t bytes,
                             struct buf *fields);
/* True if a layout from columns_choose() has rows so wide that it exceeds the usual size. */
bool columns_are_wide(const struct layout *l, size_t bytes);
/* Appends the entries that columns_choose() has laid out. What their keys share with the bound is
 * left out. */
void columns_put_entries(const struct layout *l, const struct block_entry *e, struct bytes bound,
                         struct buf *out);

/* The payloads of a piece, which have yet to be made. */
struct column_payloads {
    struct bytes fields;
    /* Each entry has a slot here for a payload of up to `width` bytes. */
    uint8_t *slots;
    size_t width, count;
};

/* Sets the keys of `count` entries, and gives them the state ENTRY_PENDING. The keys and *out point
 * into `made`, whose contents are replaced and which grows to 74 KiB at most. *out also points into
 * `laid`. Returns false if the bytes make no sense. */
bool columns_take_keys(struct bytes laid, struct bytes bound, struct block_entry *entries,
                       size_t count, struct buf *made, struct column_payloads *out);
/* Sets the payloads of the entries from `first` to before `end`, and gives them the state
 * ENTRY_GOOD. Returns false, and leaves the entries as they were, if the bytes make no sense. */
bool columns_take_payloads(const struct column_payloads *p, size_t first, size_t end,
                           struct block_entry *entries);

#endif
