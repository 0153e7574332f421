/* The runs of a table in a snapshot: hard links to their files, and their list with its void
 * tokens. They lie beside the copy of the level, and belong to the same commit. FORMAT.md specifies
 * the files, under "Snapshots". */
#ifndef STORAGE_JOBS_SAVED_RUNS_H
#define STORAGE_JOBS_SAVED_RUNS_H

#include "storage/store.h"

/* The names of the list and of the runs end with this. */
#define SAVED_RUNS_SUFFIX ".run"

struct saved_runs;

/* True if a run of the table is known to be damaged, so that it could not be restored. */
bool store_has_damaged_runs(const struct store *s, const struct table *t);

/* Takes hold of the runs that the table in that database has now. The store may remove them
 * afterwards. They are copied if they cannot be linked, or unless store_options.clones_tables is
 * set. With `checks`, the steps read all of their rows. *out is NULL if there are no runs.
 *
 * This is for the shard's thread, while store_is_busy() is false. ERR_CORRUPT: a run is damaged. */
err_t saved_runs_begin(const struct store *s, uint32_t kv_slot, const char *directory, bool checks,
                       struct saved_runs **out) MUST_USE;
/* Copies or checks about bytes_max, and writes the list at the end. The files are not synced. Any
 * one thread may call this. */
err_t saved_runs_step(struct saved_runs *r, size_t bytes_max, bool *done) MUST_USE;
/* Returns the size of the files. r may be NULL. */
uint64_t saved_runs_bytes(const struct saved_runs *r);
/* Frees r, which may be NULL. Unless they `stay`, the files are removed. */
void saved_runs_end(struct saved_runs *r, bool stays);

/* Adds the runs in the directory to the store that has opened the copy of table t there. Its reads
 * then merge them with the level. Returns ERR_CORRUPT or ERR_IO with a message. */
err_t saved_runs_open(struct store *copy, const struct table *t, const char *directory,
                      struct fail *fail) MUST_USE;

#endif
