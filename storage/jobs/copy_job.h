/* Jobs that copy from a shard's level. Compaction (nodetool compact) rewrites the data file without
 * its free pages. The others take tables out of the file for a snapshot.
 *
 * All begin and end on the shard's thread and are stepped on any one thread. Flushes and other jobs
 * go on meanwhile. A copy follows what they write, and is of the moment at which it has caught up.
 * Clones, links and dumps are of the moment at which they begin. What is only in the memtable then
 * is left out. A job may be given up at any time by ending it, and a process that is killed during
 * a compaction leaves the file that was there before, or the whole new one. */
#ifndef STORAGE_JOBS_COPY_JOB_H
#define STORAGE_JOBS_COPY_JOB_H

#include "storage/jobs/dump.h"

struct copy_job;

/* Begins to rewrite the file: free pages go back to the disk, and entries lie in order. It needs as
 * much free disk as there is data. If the disk is full and the data is small, it borrows from the
 * reserve until it ends. Returns NULL with fail: ERR_BUSY while another copy is made, or ERR_IO. */
struct copy_job *store_compact_begin(struct store *s, struct fail *fail);
/* True if the disk or the reserve has room for that. It costs a system call. */
bool store_has_room_to_compact(const struct store *s);

struct table_copy {
    /* It is made; its parent must be there. Both directories must outlive the job. */
    const char *directory;
    /* NULL, or the directory of an earlier copy. It is linked if the level is still the same, and
     * store_options.clones_tables is set (saved_level.h). */
    const char *earlier;
};
/* Begins to copy one table, with the runs of the same commit (saved_runs.h). The copy is without
 * the node's state and hash trees, and is read with the schema that s has now (restore.h). It is a
 * clone (storage/kv/kv_clone.h) if the table is a large part of the file, and the file system can
 * share blocks. Unless it is a clone, all of its rows are read and checked. store_is_busy() must be
 * false. Returns NULL with fail: ERR_NOT_FOUND if nothing of the table is stored,
 * ERR_ALREADY_EXISTS if the directory holds a copy, ERR_CORRUPT, or as above. */
struct copy_job *store_table_copy_begin(struct store *s, const struct table *t,
                                        struct table_copy to, struct fail *fail);

/* Begins to dump those of the tables that are small (dump.h). The items belong to the job until it
 * ends. store_is_busy() must be false. Returns NULL with fail. */
struct copy_job *store_dump_begin(struct store *s, struct dump_item *items, size_t count,
                                  struct fail *fail);
/* True if the level has a record of the table, so that it can be copied or dumped. */
bool store_can_copy(const struct store *s, const struct table *t);

/* Tells about how many bytes were copied so far, and are to be in all. Any thread may ask. */
void copy_job_progress(const struct copy_job *j, size_t *bytes, size_t *total);
/* Copies what was written since the last step, and about bytes_max more. *done: the copy has all
 * that there is now; further steps keep it so. ERR_DISK_FULL also where memtables need the room. */
err_t copy_job_step(struct copy_job *j, size_t bytes_max, bool *done, struct fail *fail) MUST_USE;

/* Must be called before a job that is done is ended, while store_is_busy() is false. The copy of a
 * table then catches up for the last time, and takes the runs of that commit. *has_more: the job is
 * to be stepped until it is done again. Errors are those of store_copy_end(), and ERR_CORRUPT. */
err_t store_copy_settle(struct store *s, struct copy_job *j, bool *has_more,
                        struct fail *fail) MUST_USE;

/* The sizes of the level, and of the new file or the copy with its runs. */
struct copy_result {
    size_t bytes_before, bytes_after;
    bool has_runs;
};
/* Frees the job, and gives it up unless it is `wanted` and done. Then store_is_busy() must be
 * false; what was written since the last step is copied, and the new file takes the place of the
 * old one. ERR_BUSY: the table was dropped or truncated meanwhile, and nothing is left of the copy.
 * The copy of a table may leave files when it is given up, since deleting them can take long: the
 * caller removes its directory. out may be NULL. */
err_t store_copy_end(struct store *s, struct copy_job *j, bool wanted, struct copy_result *out,
                     struct fail *fail) MUST_USE;
/* Gives back some blocks of the file that a copy has left, the old one or its own; true if there
 * are no more. Any one thread may, until the next copy begins: that gives back all at once, and so
 * does store_close(). */
bool store_shed_step(struct store *s);

#endif
