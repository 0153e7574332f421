/* Finds the times of the level's entries (storage/blocks/times.h), and checks the heads of pieces
 * against them. */
#ifndef STORAGE_LEVEL_ENTRY_TIMES_H
#define STORAGE_LEVEL_ENTRY_TIMES_H

#include "storage/blocks/times.h"
#include "storage/level/level.h"

/* Adds the atoms of an entry. A chunk of long keys, and an entry that is damaged, malformed or not
 * unpacked, make the times unknown. */
void entry_add_times(const struct block_entry *e, struct piece_times *t);

/* Returns the *stamp* of an entry, which is the base timestamp of a row or the timestamp of a
 * deletion. Usually that is the time of its newest write. No merge or purge lowers it. A malformed
 * entry has the greatest stamp. */
int64_t entry_stamp(enum level_kind kind, struct bytes payload);
/* Returns the `newest` of a piece of these entries (storage/blocks/block.h). */
uint32_t entries_newest(const struct block_entry *e, size_t count);

/* Checks the entry that a writer's cursor stands on. If the head of its piece does not allow its
 * times, it sets *is_wrong, and has the writer pack the piece again. It moves MAP_GETS then. */
err_t entry_check_times(const struct entry_map *m, enum map_cursor c, bool *is_wrong) MUST_USE;

#endif
