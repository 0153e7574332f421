/* What a store keeps about its runs, and what the files of this folder and of the store share. */
#ifndef STORAGE_RUNS_RUNS_PRIV_H
#define STORAGE_RUNS_RUNS_PRIV_H

#include "storage/catalogue.h"
#include "storage/runs/run_slice.h"
#include "storage/runs/run_sums.h"
#include "storage/runs/run_writer.h"
#include "storage/runs/runs.h"

/* Merges the runs of a table up to flush `last` into the level, at these tokens. */
struct sweep {
    struct uuid table_id;
    uint64_t incarnation, last;
    struct token_set tokens;
    /* 0: the store has begun it on its own account. */
    uint64_t ticket;
    /* True if `tokens` are all tokens. */
    bool is_whole;
    bool is_cancelled;
    /* It only computes their corrections (run_sums.h), with sums_again also those that exist. */
    bool only_sums, sums_again;
    uint64_t level_lookups, summed_leaves;
    struct run_place place;
    /* Of its runs, when it began. */
    uint64_t file_bytes;
    /* Of the level, so far. */
    uint64_t changed_blocks, written_bytes, purge_work, purged_rows;
};

/* Merges the runs of a table from flush `first` to flush `last` into one. While a job compacts,
 * writer, place and is_written are that job's. */
struct run_compaction {
    struct uuid table_id;
    uint64_t incarnation;
    /* Of its inputs. */
    uint64_t first, last, bytes, file_bytes, partitions;
    /* place.done, when the last job ended. */
    struct token reported;
    struct run_writer writer;
    struct run_place place;
    /* Of the table, when it began. More damage hides rows of its inputs, and cancels it. */
    uint32_t damages;
    /* True once the new file is durable, and only has to be listed. */
    bool is_written;
    bool is_cancelled;
};

/* Takes the hidden rows of a table out of the level (run_hiding.c). It is changed by its job. */
struct run_hiding {
    struct uuid table_id;
    uint64_t incarnation;
    /* What is copied, and the table's record when that began. */
    struct token_set tokens;
    struct level_table level;
    uint64_t partitions;
    struct run_writer writer;
    /* Empty at first. */
    struct buf next_key;
    /* The last partition whose header was copied. */
    struct level_prefix named;
    /* True once the copy is listed, or the level is emptied. */
    bool is_over;
};

/* How far a hidden run is merged into the level. `damages` is the table's count at the begin. */
struct run_unhiding {
    uint64_t first, last;
    uint32_t damages;
    struct run_place place;
};

struct run_files {
    struct run_file **items;
    size_t count;
};

/* A repair session sees the runs that began by this flush. */
struct run_pin {
    struct uuid session;
    uint64_t last;
};
enum { RUN_PINS_MAX = 64, ALONE_WORDS = LEVEL_SLOTS_MAX / 64 };

struct store_runs {
    /* Where the files are; malloc'ed. */
    char *directory;
    /* Of the next flush into a run. */
    uint64_t next_number;
    struct run_files listed, retired;
    /* NULL, or the file of which the last read has missed a page. */
    struct run_file *missed;
    /* The wall second of the last look for work. */
    int64_t wall_s;
    /* What store_runs_tell_others() last said: its second, and for jobs to read atomically, a bit
     * for each table whose rows may have no other replica, by its kv slot. */
    int64_t told_s;
    uint64_t alone[ALONE_WORDS];
    /* True if store_must_hide() was false with the present schema. */
    bool has_judged_losses;
    /* The epochs of view and schema, and holes_mark, when store_judge_holes_again() last ended. */
    uint64_t judged_at[3];
    /* The record of the log that runs_note_restored() has noted last since the start, or 0. */
    uint64_t restored_seq;
    /* True while the active memtable has rows from before holes that may have covered them. */
    bool must_flush_suspects;
    /* True if the last flush found no room for a run. */
    bool lacks_room;
    /* Rows that reads have passed because a deletion in another source covers them. */
    uint64_t covered_read;

    struct sweep **sweeps;
    size_t sweeps_count;
    struct run_compaction *compaction;
    struct run_hiding *hiding;
    struct run_unhiding unhiding;
    struct run_job *job;
    /* The compaction and the sweeps take turns. */
    size_t turn;
    uint64_t last_ticket;
    /* The oldest is first. */
    struct run_pin *pins;
    size_t pins_count;
    /* NULL, or the pin of the session that is reading. */
    const struct run_pin *shown;
    /* See store_leave_cold(). */
    bool leaves_cold;
    /* Tables are paused if they are in the list, or, with all_paused, if they are not. */
    bool all_paused;
    struct buf paused_ids;

    /* See run_backlog.c. */
    struct run_throttle {
        /* In thousandths of the backlog from which on writes are slowed down. */
        uint64_t backlog;
        bool is_on;
        /* The result of the last job. */
        err_t job_err;
        /* True if a sweep is due, and waits for its turn among the stores. */
        bool waits_to_sweep;
        /* True if the backlog of this store, or of one that waits for its turn, has begun to
         * grow. */
        bool must_hurry;
        int64_t credit_bytes, credit_bytes_max;
        /* How fast the store has been written lately, at most. */
        uint64_t bytes_per_s;
        /* Of the mutations since the time `measured`. */
        uint64_t written_bytes;
        struct mono_us measured, credited;
    } throttle;
    /* See runs_note_swept(). */
    struct run_layout {
        /* What scattered sweeps have written since the last judgment. */
        uint64_t bytes, stretches;
        /* So many more judgments are left out. */
        uint32_t skipped;
        bool is_fragmented;
    } layout;
    /* Only the counters since the start are used. */
    struct run_stats totals;
};

/* --- run_store.c --- */

/* directory: the store's. */
void store_runs_open(struct store *s, const char *directory);
void store_runs_close(struct store *s);
/* To be called whenever the store has a new catalogue. */
void store_runs_look(struct store *s);
/* Retires the files in the directory that the catalogue does not list. Only at the start. */
void store_runs_find_strays(struct store *s);
/* Takes a file that is to be removed, unless it is listed. */
void store_runs_retire(struct store *s, struct run_file *f);
/* To be called when a flush has listed the run. */
void store_runs_note_flushed(struct store *s, const struct run *r);
/* The upkeep of readers, about once a second. */
void store_runs_tell_time(struct store *s, struct now now);
/* Returns the list of the table, or NULL. */
struct run_list *catalogue_runs(const struct catalogue *c, const struct table *t);
/* Returns about how many rows and static rows the level and the runs have of the table. */
uint64_t catalogue_rows(const struct catalogue *c, const struct table *t);
/* Returns the table of the store's schema that has this list of the store's catalogue, or NULL. */
const struct table *store_table_of_runs(const struct store *s, const struct run_list *l);
/* Sets *count readers, of the runs that a read needs. Returns ERR_CORRUPT or ERR_IO. */
err_t store_runs_for_read(struct store *s, const struct run_list *l, const struct read_command *cmd,
                          const struct read_position *pos, bool leaves_cold,
                          const struct run_reader *readers[RUNS_MAX], size_t *count) MUST_USE;
/* After a read of these runs has returned ERR_WOULD_BLOCK. */
void store_runs_note_miss(struct store *s, const struct run_reader *const *readers, size_t count);
/* store_fetch() and store_has_fetched() of a run. The numbers are above all those of pages. */
enum { RUN_FETCH_SHIFT = 40 };
uint64_t store_runs_fetch(struct store *s);
bool store_runs_have_fetched(struct store *s, uint64_t fetch);

/* --- run_flush.c: the runs of one flush --- */

struct run_flush {
    struct planned_run {
        uint32_t slot;
        bool is_of_index;
        uint64_t bytes, keys;
        struct run run;
        /* False after a failure: the table's rows then go directly into the level. */
        bool is_written;
    } *runs;
    size_t count;
    /* The next one to be written. */
    size_t at;
    struct run_writer writer;
    struct memtable_walk walk;
    bool was_listed;
    /* See runs_plan_suspects(). */
    struct buf suspects;
};
/* True if the table's rows may be in runs, as far as its own properties and size go. */
bool table_may_have_runs(const struct store *s, const struct table *t);
/* True if the shard writes runs also outside repairs. */
bool store_is_large(const struct store *s);
/* True if a repair cannot compare the table's runs where they are. */
bool repair_must_sweep(const struct store *s, const struct table *t);
/* True if so many bytes of entries, in at least so many partitions, are dense for the table. */
bool rows_are_dense(const struct store *s, const struct table *t, uint64_t bytes,
                    uint64_t partitions);
/* Decides which tables of the frozen memtable go into runs. *f is zeroed. */
void run_flush_plan(struct run_flush *f, struct store *s, struct now now);
/* Writes some of the next run, on the flush's thread. There is one: f->at < f->count. */
void run_flush_step(struct run_flush *f, const struct store *s, const struct schema *schema,
                    const struct memtable *m, struct large_list *large, uint64_t work_max);
/* True if the rows of that slot are in a run. */
bool run_flush_has(const struct run_flush *f, uint32_t slot);
/* Lists the runs of indexes, or the others. */
err_t run_flush_list(struct run_flush *f, bool of_indexes, struct kv_txn *txn,
                     struct catalogue *tables) MUST_USE;
/* Frees it, when the store has taken the flush's catalogue. */
void run_flush_end(struct run_flush *f, struct store *s, err_t err);

/* --- run_backlog.c: what is due, and how far behind the jobs are --- */

/* Returns the last flush that a sweep of all tokens of the table is merging, or 0. */
uint64_t runs_being_swept(const struct store *s, const struct table *t);
enum sweep_need {
    SWEEP_NOT_DUE,
    SWEEP_DUE,
    /* It does not wait for a repair, whose sessions may follow each other for days. */
    SWEEP_LATE,
    /* Nor does it wait for a copy of the file. */
    SWEEP_OVERDUE,
    /* Nor does it wait for other stores. */
    SWEEP_AT_ONCE
};
enum sweep_need runs_sweep_need(const struct store *s, const struct table *t,
                                const struct run_list *l, int64_t now_s);
/* For a table whose sweep is due. True if it is this store's turn: it is to begin the sweep. */
bool runs_bid_for_sweep(struct store *s, const struct table *t, const struct run_list *l,
                        struct now now);
/* Returns how many runs from *first on are to be compacted, or 0. */
size_t runs_to_compact(const struct store *s, const struct table *t, const struct run_list *l,
                       size_t *first);
/* Notes what a job of a scattered sweep has written to the level. */
void runs_note_swept(struct store *s, uint64_t bytes, uint64_t stretches);
/* Judges anew whether jobs hurry and writes are slowed down. */
void runs_judge_backlog(struct store *s, struct mono_us now);
/* While the throttle is on: adds the credit for the time that has passed. */
void runs_give_credit(struct store *s, struct mono_us now);

/* --- run_pins.c --- */

/* Sets what the session sees, if it is pinned. session may be NULL. */
void runs_move_pin(struct store *s, const struct uuid *session, uint64_t last);
/* True if a session sees the first run, and not the last. */
bool runs_cross_pin(const struct store *s, const struct run *first, const struct run *last);
/* Gives the view the runs that the reading session sees, or all. */
err_t runs_show(struct store *s, const struct run_list *l, struct merged_view *v) MUST_USE;

/* --- run_jobs.c, run_steps.c --- */

/* A sweep that changes one in so many blocks rewrites nearly all of them. That costs less than a
 * write for each, and keeps the level sequential. */
enum { REWRITING_GAP_MAX = 12 };
/* A job reads the level sequentially if it needs one in so many blocks. One I/O costs as much as
 * ten more pages, and a block on its own takes about four pages. */
enum { SEQUENTIAL_GAP_MAX = 40 };

enum run_job_kind { RUN_REMOVE, RUN_COMPACT, RUN_REPLACE, RUN_SWEEP, RUN_SUM, RUN_HIDE };
struct run_job {
    struct store *store;
    enum run_job_kind kind;
    bool is_urgent;
    /* REMOVE. */
    struct run_files files;
    /* The others. */
    struct schema *schema;
    const struct table *table;
    struct run_slices slices;
    uint64_t written_bytes;
    /* COMPACT has a copy of the table's list, and works on the store's compaction. A SWEEP that
     * purges has one too, because readers use that list until the job ends. */
    struct run_list list;
    /* REPLACE, SWEEP, SUM and HIDE have a copy of the catalogue. */
    struct catalogue tables;
    /* SWEEP and SUM. They change a copy of the sweep's place. */
    struct sweep *sweep;
    struct run_place place;
    struct run_sums sums;
    /* About so many blocks of the level lie between two that get rows. */
    uint64_t block_gap;
    /* NULL unless it purges too. It then has purged up to that token. The times are for
     * horizon_for_purge(). */
    struct horizons *horizons;
    struct token purged_to;
    int64_t purge_time_s, wall_s;
    uint64_t purge_work, purged_rows, purged_atoms, purged_bytes;
    struct mortal mortal;
    uint64_t changed_blocks, corrupt_values, written_stretches;
};
/* Begins a sweep of (after, to] that nobody waits for, unless such a one is under way. */
void store_runs_sweep_soon(struct store *s, const struct table *t, struct token after,
                           struct token to);
/* Counts rows that a read has passed because they are covered. Many of them get a sweep of the
 * tokens that it has read, which are `from`, `to` and those between. */
void store_runs_note_covered(struct store *s, const struct table *t, struct token from,
                             struct token to, uint64_t rows);
/* Frees the sweeps and the compaction. */
void store_run_jobs_close(struct store *s);
/* Deletes all that the level has in a span, as far as the work allows. span->to is set to the last
 * token that is done. */
err_t run_steps_empty(struct table_merge *m, uint64_t work_max, struct token_span *span) MUST_USE;

/* --- run_losses.c, run_hiding.c --- */

/* Removes the note of store_note_lost_writes(). */
err_t store_forget_lost_writes(struct store *s) MUST_USE;
/* Sets store_runs.hiding for a table whose list is hiding. False if the disk lacks the room. */
bool runs_begin_hiding(struct store *s, const struct table *t, const struct run_list *l);
/* Frees it, if there is one. Its file is removed unless it is listed. */
void runs_end_hiding(struct store *s);
err_t run_hiding_step(struct run_job *j, uint64_t work_max) MUST_USE;

#endif
