/* Jobs that read a shard's whole level once: one rewrites its file without free pages (nodetool
 * compact), the other copies a table out of it for a snapshot.
 *
 * Both begin and end on the shard's thread and are stepped on any one thread. No flush begins
 * meanwhile. What is only in the memtable is not copied: flush before. A job may be given up at any
 * time by ending it, and a process that is killed leaves the file that was there before, or the
 * whole new one. */
#ifndef STORAGE_JOBS_COPY_JOB_H
#define STORAGE_JOBS_COPY_JOB_H

#include "storage/store.h"

struct copy_job;

/* Begins to rewrite the file: free pages go back to the disk, and entries lie in order. It needs as
 * much free disk as there is data. Returns NULL with fail: ERR_BUSY while a flush, purge, check or
 * copy runs, or ERR_IO. */
struct copy_job *store_compact_begin(struct store *s, struct fail *fail);

/* Begins to copy one table into a directory, which is made; its parent must be there. The copy is
 * without the node's state and hash trees, and is read with the schema that s has now (restore.h).
 * Returns NULL with fail: ERR_NOT_FOUND if nothing of the table is stored, ERR_ALREADY_EXISTS if
 * the directory holds a copy, or as above. */
struct copy_job *store_table_copy_begin(struct store *s, const struct table *t,
                                        const char *directory, struct fail *fail);

/* Tells about how many bytes were copied so far, and are to be in all. Any thread may ask. */
void copy_job_progress(const struct copy_job *j, size_t *bytes, size_t *total);
/* Copies about bytes_max. *done is set by the last step. */
err_t copy_job_step(struct copy_job *j, size_t bytes_max, bool *done, struct fail *fail) MUST_USE;

/* The sizes of the level, and of the new file or the copy. */
struct copy_result {
    size_t bytes_before, bytes_after;
};
/* Frees the job. If its last step is done, the new file takes the place of the old one. ERR_BUSY:
 * an entry was healed meanwhile, so nothing was changed, and the work is to begin anew. out may be
 * NULL. */
err_t store_copy_end(struct store *s, struct copy_job *j, struct copy_result *out,
                     struct fail *fail) MUST_USE;

#endif
