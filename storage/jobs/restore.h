/* Writes a table's rows out of a copy or a dump (copy_job.h) back into a store, with the
 * timestamps that they had. So what was written or deleted since stays as it is, and an emptied
 * table becomes what it was.
 *
 * The table may have another id than then, and other columns: those of the same name, kind and type
 * are filled, cells of others are left out. Everything is for the shard's thread: begin, steps,
 * end. */
#ifndef STORAGE_JOBS_RESTORE_H
#define STORAGE_JOBS_RESTORE_H

#include "storage/store.h"
#include "storage/token_map.h"

struct restore;
struct restore_map;

/* Where the rows are: in a copy or a dump in that directory, or, if it is NULL, in a table that the
 * store itself keeps (store_keep()). */
struct restore_source {
    const char *directory;
    bool is_dump;
    /* True if the copy has runs beside it (saved_runs.h), which are merged with it. */
    bool has_runs;
    /* Partitions with other tokens are left out. NULL: none is. It must outlive the restore. */
    const struct token_set *tokens;
};

/* Begins to restore the table `from` of the schema `was`, which is that of the copy, into t, which
 * is looked up by its id at each step. A reference to `was` is kept until the end. Returns
 * ERR_INVALID with a message when the table has another primary key now, or a column another type;
 * ERR_IO, ERR_CORRUPT. */
err_t store_restore_begin(struct store *s, struct restore_source source, struct schema *was,
                          const struct table *from, const struct table *t, struct restore **out,
                          struct fail *fail) MUST_USE;
/* Writes a chunk. *seq is the log's sequence number of the last write. *done is set at the end.
 *   ERR_OVERLOADED  the memtables are full: go on after a flush
 *   ERR_NOT_FOUND   the table is gone, or was emptied meanwhile; or the source is no longer kept
 *   ERR_INVALID     with a message: the table does not take the TTL of a value
 *   ERR_CORRUPT     a value of the copy is damaged; what stands before it was written */
err_t store_restore_step(struct restore *r, struct now now, uint64_t *seq, bool *done,
                         struct fail *fail) MUST_USE;
/* Does the same as a step, but leaves it to the caller to write the chunk, with the map below.
 * *rows_out is laid out as the result of a read, may be empty, and is valid until the next step. */
err_t store_restore_take(struct restore *r, struct now now, struct bytes *rows_out, bool *done,
                         struct fail *fail) MUST_USE;
const struct restore_map *store_restore_map(const struct restore *r);
/* True if a partition has been left out because of its token. */
bool store_restore_has_left_out(const struct restore *r);
/* Returns the number of rows that store_restore_step() has written so far. */
uint64_t store_restore_rows(const struct restore *r);
void store_restore_end(struct restore *r);

#endif
