/* The Bloom filter of a table's level, which saves the disk read for a key that is not there. Its
 * *keys* are tokens as they are stored, or the terms of an index.
 *
 * The filter consists of pieces of one page at most, which are values of the table's own database.
 * A piece covers the keys after the previous piece's bound, up to its own. A sweep therefore
 * changes the pieces in order, and they are copied and dropped with the table. A key gets its bits
 * in the transaction that adds it. Where a piece is missing, empty or damaged, the answer is
 * "perhaps".
 *
 * A walk builds the pieces. It goes over them again when the keys have doubled, or when a sixteenth
 * more have gone into crowded pieces, as those of a stream do. It then replaces only the pieces
 * that have become too full, and reads only their part of the table. */
#ifndef STORAGE_LEVEL_LEVEL_FILTER_H
#define STORAGE_LEVEL_LEVEL_FILTER_H

#include "storage/level/level.h"

/* For a reader: false if the level has nothing of the key. hash: the token, or
 * entries_filter_key(). It does not wait for the disk if the reader leaves cold pages alone. */
bool level_filter_may_have(const struct level_view *v, struct bytes key, struct token hash);

/* Notes the key of an entry that a writer adds. */
void level_filter_note(struct level_writer *w, const struct level_prefix *p, struct bytes ck);
/* Sets the bits of the noted keys, after entry_map_finish(). */
err_t level_filter_finish(struct level_writer *w) MUST_USE;

/* True if the table has a filter that level_filter_build() is to go on with, or to begin again. */
bool level_filter_is_due(const struct level_filter *f);
/* Builds the pieces for about bytes_max of the table, as the only change of a writer. */
err_t level_filter_build(struct level_writer *w, size_t bytes_max) MUST_USE;

#endif
