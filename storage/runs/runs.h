/* Runs: immutable sorted files between the memtable and the level, like Cassandra's SSTables. This
 * header is what the rest of a node needs of them. README.md explains the design.
 *
 * A flush writes the rows of a large table into a run if they are too sparse to be worth rewriting
 * the level's blocks. Reads merge runs with the other sources. A *compaction* merges neighboring
 * runs into one, and a *sweep* merges runs into the level.
 *
 * Everything here is for the shard's thread, except run_job_step(). */
#ifndef STORAGE_RUNS_RUNS_H
#define STORAGE_RUNS_RUNS_H

#include "cql/schema/losses.h"
#include "storage/store.h"
#include "storage/token_map.h"

/* The thresholds for runs. The stores of a node share one of these, which outlives them. */
struct run_policy {
    /* A table uses runs only if its shard's file, and its own part of that, are larger. */
    size_t shard_bytes_min, table_bytes_min;
    /* A table's level gets a Bloom filter if it is larger than the first. Reads use it if the
     * shard's file is larger than the second. */
    size_t filter_bytes_min, cached_bytes_max;
    /* New rows are *dense* when they are so many thousandths of the table's level, or so many bytes
     * for each block of the level that they would change. */
    uint32_t dense_permille, dense_block_bytes;
    /* So many runs of similar size are compacted into one. */
    uint32_t fan_in;
    /* Jobs read runs in slices of at most so many rows. */
    uint32_t slice_rows;
    /* A table is swept when its oldest run has this age. */
    int64_t age_max_s;
    /* Unless this is 0, a smaller shard uses runs too, but only during a repair. It sweeps them at
     * this age. */
    int64_t small_age_max_s;
    /* So many stores may sweep on their own account at once: at least one. */
    uint32_t sweeps_max;
    /* How many memory maps the process may have; 0: any number. Each run takes one. */
    uint32_t maps_max;
    /* The runs of all stores. Atomic. */
    uint32_t runs_count;
    /* The stores take turns to sweep: see run_backlog.c. Both are atomic. */
    uint32_t sweeping;
    uint64_t bid;
};
/* Returns the thresholds of a server. */
struct run_policy run_policy_default(size_t shard_bytes_min);

/* --- Sweeps that somebody waits for --- */

/* Asks that the rows which are in runs now be merged into the level. t NULL: of all tables, without
 * their indexes. tokens NULL: of all tokens, as it must be for an index. Returns a ticket, or 0 if
 * there are no such rows. */
uint64_t store_sweep_ask(struct store *s, const struct table *t, const struct token_set *tokens);
/* True while the sweeps of that ticket have not ended, or files that they have freed are left. */
bool store_sweep_is_pending(const struct store *s, uint64_t ticket);
/* Gives up the sweeps of that ticket. What they have done stays. */
void store_sweep_cancel(struct store *s, uint64_t ticket);
/* True if rows of the table are in runs. */
bool store_has_runs(const struct store *s, const struct table *t);
/* True if all atoms in the table's runs expire. *expiry_s is then raised to a second by which they
 * have. Otherwise it begins a sweep, after which the level tells. */
bool store_runs_expire(struct store *s, const struct table *t, int64_t *expiry_s);

/* --- Repair --- */

/* Does what store_sweep_ask() does, but leaves the rows where they are, and only brings the sums of
 * their tokens up to date (storage/repair_view.h). It sweeps if the table is damaged, holds Paxos
 * state or waits for a TTL limit, or if the file may not have such sums yet.
 *
 * session: NULL, or one that is to see the runs that exist now. again: no stored sum is trusted. */
uint64_t store_sums_ask(struct store *s, const struct table *t, const struct token_set *tokens,
                        const struct uuid *session, bool again);
/* From the pin to its end, a session sees only the runs of its last store_sums_ask(). */
void store_runs_pin(struct store *s, const struct uuid *session);
void store_runs_unpin(struct store *s, const struct uuid *session);
/* Says which session reads, or with NULL, that none does. No pin may change meanwhile. */
void store_runs_read_for(struct store *s, const struct uuid *session);

/* --- Hidden rows: see run_losses.h --- */

/* True if this node is the only replica of some of the keyspace's tokens. */
typedef bool is_only_replica(const void *ctx, const struct keyspace *ks);
/* Tells whether the rows in runs have other replicas. It matters only if a file is damaged, and is
 * to be called about once a second while there are runs. */
void store_runs_tell_others(struct store *s, int64_t now_s, is_only_replica *is_alone,
                            const void *ctx);

/* Notes durably that a rebuilding shard has lost writes at unknown tokens. The note lasts until
 * store_rebuilt(), because the node may yet learn that a table was altered while it was down. */
err_t store_note_lost_writes(struct store *s, const struct schema *schema, enum lost_part lost,
                             is_only_replica *is_alone, const void *ctx) MUST_USE;
/* True if that note and the present schema ask for rows to be hidden. No repair may read the store
 * then. It costs nothing unless the schema has changed. */
bool store_must_hide(struct store *s);
/* Hides them, if there are any. The replayed writes must be flushed, since those in the memtable
 * stay. ERR_BUSY: a job has its turn. */
err_t store_hide_after_lost_writes(struct store *s) MUST_USE;

/* Hides the rows in holes that were made under laxer rules: by release 0.2.4, under another schema,
 * or while the node was the only replica. No repair may read the store before. epoch changes
 * whenever is_alone() may. ERR_BUSY: a job has its turn. */
err_t store_judge_holes_again(struct store *s, uint64_t epoch, is_only_replica *is_alone,
                              const void *ctx) MUST_USE;
/* Returns how much more free disk space the copy of the table's hidden rows waits for, or 0. */
uint64_t store_hiding_lacks_bytes(const struct store *s, const struct table *t);

/* True if store_close_holes() would delete hidden rows. */
bool store_has_hidden_rows(const struct store *s, const struct table *t);
/* Returns where these may be. The caller frees the set. */
struct token_set store_hidden_tokens(const struct store *s, const struct table *t);
/* Notes that a repair could not refill the holes, because another replica is damaged there too.
 * That is kept until a restart, or until they are gone. Returns false if it was known. */
bool store_note_refill_failed(struct store *s, const struct table *t);
bool store_refill_has_failed(struct store *s, const struct table *t);
/* Merges about a thousand hidden rows into the level. *more is false if there was nothing left; the
 * holes are then to be closed. ERR_BUSY: a job has its turn. */
err_t store_unhide_some(struct store *s, const struct table *t, bool *more) MUST_USE;

/* --- Jobs: begin, steps, end --- */

/* A piece of a compaction, a sweep or a summing, or the removal of a file. A store has one at a
 * time. */
struct run_job;
/* False if there is certainly no job. */
bool store_has_run_work(const struct store *s);
/* Returns the next job, or NULL. may_write: it may be one that takes the turn to write the level.
 * *waits is set if there is work that waits for that turn. */
struct run_job *store_run_job_begin(struct store *s, struct now now, bool may_write, bool *waits);
/* True if the job has that turn: store_is_busy(). */
bool run_job_writes_level(const struct run_job *j);
/* True if somebody waits for the job, or runs are made faster than they are merged. */
bool run_job_is_urgent(const struct run_job *j);
/* True if the job has the level's turn in the store that is to be flushed next. Any thread may
 * ask. */
bool run_job_holds_up_flush(const struct run_job *j);
/* Returns how many bytes of rows it has read from runs. */
uint64_t run_job_read_bytes(const struct run_job *j);
/* Runs at most one LMDB transaction, of about budget_us; on any thread. *done: the job is to be
 * ended. ERR_IO means that the level cannot be written any more. */
err_t run_job_step(struct run_job *j, int64_t budget_us, bool *done, struct fail *fail) MUST_USE;
/* A finished compaction, or a finished sweep of all tokens. */
struct run_result {
    /* Of the store's schema. NULL if the job has finished neither. */
    const struct table *table;
    bool is_sweep;
    /* The size of the merged runs, and what was written to the new run or the level. */
    uint64_t input_bytes, written_bytes;
};
/* err: what the last step returned. After an error the same work is tried again. */
struct run_result store_run_job_end(struct store *s, struct run_job *j, err_t err, struct now now);

/* True if sweeps write the level in such small pieces that its file should be compacted
 * (storage/jobs/copy_job.h). */
bool store_is_fragmented(const struct store *s);
/* Makes that false for several sweeps: the file was compacted, or could not be. */
void store_forget_fragmentation(struct store *s);

/* --- For operators --- */

/* While a table is paused, only sweeps that somebody waits for run for it. t NULL: all tables. */
void store_runs_pause(struct store *s, const struct table *t, bool is_paused);
bool store_runs_are_paused(const struct store *s, const struct table *t);
/* Gives up the compaction, and the sweeps that nobody waits for. They begin again when they are
 * due, unless their tables are paused. */
void store_runs_stop(struct store *s);

/* t NULL: of all tables. */
struct run_stats store_run_stats(const struct store *s, const struct table *t);

/* A compaction or sweep that is under way. */
struct run_task {
    const struct table *table;
    bool is_sweep;
    /* Of the runs that it reads, about. */
    uint64_t done_bytes, total_bytes;
};
/* Returns one a call; *i is 0 at first. False at the end. */
bool store_next_run_task(const struct store *s, size_t *i, struct run_task *out);

#endif
