/* How a shard stores its secondary indexes (including SAI and SASI) and materialized views: as
 * entries (cql/data/terms.h), which are the rows of one hidden table for each index.
 *
 * A write puts the entries of its values into the memtable without reading the row, and they are
 * flushed like the rows of any table. An entry becomes *stale* when its row loses the value. A
 * search that finds this out writes a *dead* entry, a row deletion that hides the stale one.
 *
 * The timestamp of an entry is its *stamp*, a value of the store's counter. The higher stamp wins,
 * and a dead entry wins a tie. README.md lists the rules. */
#ifndef STORAGE_INDEX_ENTRIES_H
#define STORAGE_INDEX_ENTRIES_H

#include "cql/data/terms.h"
#include "storage/jobs/table_merge.h"

enum entry_kind {
    ENTRY_LIVE,
    ENTRY_DEAD,
    /* Dead, but a flush discards it instead of writing it. */
    ENTRY_DEAD_IN_MEMORY
};

/* Appends an entry as a row operation (cql/data/row.h). */
void entries_put(struct buf *ops, struct bytes entry, enum entry_kind kind, int64_t stamp);
/* Appends the live entries that an index has for a row or static row, and returns their number. A
 * row that cannot be decoded has none, as no condition matches it either. Resets `scratch`. */
size_t entries_put_row(struct buf *ops, const struct index *x, struct token token, struct bytes pk,
                       const struct op *row, int64_t stamp, struct arena *scratch);
/* Applies these operations to the table of an index. */
void entries_apply(struct memtable *m, const struct table *entries, struct bytes ops);

/* Does what merge_partition() does, for the one partition of an index. A run keeps dead entries. In
 * the level a dead entry removes the entry that it hides, and is not stored. */
err_t entries_merge(struct level_writer *w, const struct merge_watch *watch,
                    const struct memtable_partition *p, struct merge_position *pos,
                    uint64_t work_max, uint64_t *work, bool *done) MUST_USE;
/* Removes the entries whose stamps are lower than `stamp` from the level, while the transaction has
 * room. It begins at the key in *from, which is empty at first, and advances that. ERR_CORRUPT: an
 * entry is damaged. */
err_t entries_purge(struct level_writer *w, int64_t stamp, struct buf *from, uint64_t work_max,
                    uint64_t *work, bool *done) MUST_USE;

/* Returns the key of an entry in a Bloom filter: a hash of its term, or of a view's partition. */
struct token entries_filter_key(const struct index *x, struct bytes entry);
/* Returns the term of all entries that a command can read. It is empty if they may have several. */
struct bytes entries_term_of_read(const struct read_command *cmd);

#endif
