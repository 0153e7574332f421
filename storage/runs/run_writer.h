/* Writes one run, from memtables whose partitions follow each other in token order. Nothing is
 * purged. After an error the writer can only be abandoned. Any one thread may use it at a time. */
#ifndef STORAGE_RUNS_RUN_WRITER_H
#define STORAGE_RUNS_RUN_WRITER_H

#include "storage/jobs/table_merge.h"
#include "storage/runs/run_file.h"

/* It is zeroed at first. The caller sets run.first and run.last. */
struct run_writer {
    struct run run;
    /* The draft; NULL before it is opened and after it is finished. */
    struct run_file *draft;
    struct buf filter;
    struct run_times times;
    struct token last_token;
    bool has_row;
    /* While a transaction is open. */
    struct kv_txn *txn;
    struct level_writer level;
    struct merge_rules rules;
    uint64_t work, purged, corrupt;
};

/* Creates the file, for about so many bytes and at most so many partitions. */
err_t run_writer_open(struct run_writer *w, const struct store *s, uint64_t bytes,
                      uint64_t partitions) MUST_USE;
/* Begins a transaction. run_writer_commit() follows in any case. */
err_t run_writer_begin(struct run_writer *w, const struct store *s, const struct table *t) MUST_USE;
/* Does what merge_partitions() does; w->work counts for the whole transaction. */
err_t run_writer_add(struct run_writer *w, struct memtable_walk *walk, struct large_list *large,
                     uint64_t work_max, bool *done) MUST_USE;
/* Commits if err is OK, and returns the first error. */
err_t run_writer_commit(struct run_writer *w, err_t err) MUST_USE;
/* Makes the file durable, and closes it. w->run is then complete but for made_s. */
err_t run_writer_finish(struct run_writer *w) MUST_USE;
/* Frees the writer. Returns its file for the caller to remove, open or not. */
struct run_file *run_writer_abandon(struct run_writer *w) MUST_USE;

#endif
