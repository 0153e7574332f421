/* What a store is made of. Included by the files of storage that work on a store's inside. */
#ifndef STORAGE_STORE_PRIV_H
#define STORAGE_STORE_PRIV_H

#include "cql/schema/index.h"
#include "storage/catalogue.h"
#include "storage/dead_watch.h"
#include "storage/horizon.h"
#include "storage/index/indexes.h"
#include "storage/jobs/chores.h"
#include "storage/jobs/large.h"
#include "storage/jobs/merge.h"
#include "storage/memory/memtable.h"
#include "storage/memory/memtable_pool.h"
#include "storage/pending.h"
#include "storage/read_row.h"
#include "storage/repair_view.h"
#include "storage/runs/runs_priv.h"
#include "storage/store.h"
#include "storage/stretch_memory.h"
#include "storage/token_map.h"

/* What was done with each table, by slot. */
/* By the table's slot; NULL where nothing was counted. */
struct table_counters {
    struct table_counter {
#define STORE_COUNTER(name, ...) uint64_t name;
#include "storage/table_counters.def"
        uint64_t damaged_reads;
        /* The table's incarnation plus 1, after store_note_refill_failed(). */
        uint64_t failed_refill;
        /* The flushes below this number have rows from before the table's newest holes. */
        uint64_t suspect_flushes;
        /* How many stored blocks its last sweep or direct flush has changed. */
        uint64_t changed_blocks;
        struct store_spread rows, tombstones, runs_searched;
        /* This period and the last one: what the counters were when it began, and the most of one
         * answer in it. */
        struct table_period {
            uint64_t reads, rows_read, tombstones_read, rows_max, tombstones_max;
        } now, before;
    } **by_slot;
    size_t cap;
};

struct store {
    struct store_options options;
    struct kv_env *env;
    /* Of long partition keys; drawn when the directory was made. */
    uint64_t hash_seed;
    struct catalogue tables;
    struct kept_list keep;
    struct pending_list pending;
    struct store_runs runs;
    bool may_roll_back; /* atomic */
    /* Only their own files see the inside of these. */
    struct flush_state *flush;   /* jobs/flush_state.h */
    struct purge_state *purge;   /* jobs/purge_state.h */
    struct index_state *indexes; /* index/index_priv.h */
    struct room_state *room;     /* store_room.c */
    /* True if the environment is another store's: store_open_kept(). */
    bool borrows;
    struct schema *schema;
    /* The table of schema that was written last; NULL: none. */
    const struct table *last_table;
    /* Its owner's; NULL: nothing was ever repaired. */
    const struct horizons *horizons;
    /* store_is_rebuilding(), store_damaged_s(). */
    bool rebuilding;
    int64_t damaged_s;
    /* During a replay without the data file: about when the rest of the commit log begins, or 0. */
    struct wall_us log_began;
    /* The tables that nobody can bring back: missing.c. */
    uint8_t *lost;
    size_t lost_count;
    /* True if the level stores tables that the schema has dropped or truncated. */
    bool to_empty;
    /* Up to here the log has rows of tables that were dropped or truncated: flushes free these. */
    uint64_t lost_seq;
    /* The one of the options, or the store's own. */
    struct memtable_pool *pool;
    uint32_t member;
    struct memtable *active;
    /* NULL: none. With the wall second of its freeze. */
    struct memtable *frozen;
    int64_t frozen_s;
    /* What came before this wall second is flushed; INT64_MIN: not known. */
    int64_t merged_s;
    /* The start of the second that store_tell_time() was told last. */
    struct wall_us second_began;
    /* The shortest flush period of the tables in it; 0: none. */
    int64_t period_ms;
    /* True if one of them has changed, so that all are to be looked at again. */
    bool period_is_stale;

    /* Rows that reads have passed since the last freeze as a deletion in memory covers them, and
     * those of them that were passed by the thousand. */
    uint64_t covered_read, covered_in_bulk;

    /* Atomic: see store_allow_file_version(). */
    uint32_t file_version_max;
    /* True if the file is larger than its share of the page cache. Only then do filters pay. */
    bool exceeds_cache;
    /* A sum that changes with each new hole, and is 0 without any; and when it was seen to. */
    uint64_t holes_mark;
    bool holes_changed;
    struct mono_us holes_seen;
    /* NULL, or when the sessions of store_note_repair() began, in the place of their freezes. */
    struct horizons *refills;

    /* Partitions that jobs found too large, and what that means. */
    struct large_list large;
    /* True while the file is copied, which goes on beside other jobs. */
    bool is_copied;
    /* NULL, or the file that the last copy has left without a name: store_shed_step(). */
    struct kv_env *shed;
    /* Atomic: raised by each store_heal() in its transaction. */
    uint64_t heals;
    /* True while a job has its turn to write the level. Each read then renews the reader. */
    bool has_writer;

    /* The streamed items that wait for a flush (jobs/copied.h), and those that the running
     * flush writes, which it owns. */
    struct buf copied;
    struct bytes copying;

    /* The batch for the log, and memory for the next one. */
    struct buf log, log_spare;
    struct buf won; /* see store_won() */
    uint64_t seq, taken_seq, synced_seq, flushed_seq;

    struct kv_txn *reader;
    bool reader_open;
    /* Of the reader: by database, up to the highest that was read, and that of the hash trees. */
    struct kv_cursor **cursors;
    uint32_t cursors_count;
    struct kv_cursor *tree_cursor, *corrections_cursor;
    /* NULL until the first read. */
    struct map_memory *memory;

    struct read_scratch scratch;
    /* How far store_find_undying() has got, and what it has found. */
    struct undying_search {
        struct uuid table_id;
        struct tree_position behind, found;
    } undying;
    struct stretch_memory stretches;
    struct dead_watch watch;
    /* For admission.h: a bit for each enum disk_pressure that holds, and the overdraft. */
    uint32_t disk_pressures;
    size_t overdrawn_bytes;
    /* So much may be written before store_judge_room() is called. */
    int64_t unjudged_bytes;
    uint64_t writes, reads, rows_read, tombstones_read, corrupt_values, flushes;
    /* How many of those writes were copies from other replicas. */
    uint64_t copied_writes;
    uint64_t entries_read, index_entries_read;
    /* If this is set, store_count_read() puts there what it would count. */
    struct read_sources *uncounted;
    struct table_counters counters;
};

struct table_counter *table_counter_new(struct table_counters *c, uint32_t slot);
/* Returns the counters of a slot, never NULL. */
static inline struct table_counter *table_counters_of(struct table_counters *c, uint32_t slot)
{
    struct table_counter *t = slot < c->cap ? c->by_slot[slot] : NULL;
    return __builtin_expect(t != NULL, 1) ? t : table_counter_new(c, slot);
}
void table_counters_free(struct table_counters *c);
/* Returns table_counter.changed_blocks of the table. */
uint64_t store_changed_blocks(const struct store *s, const struct table *t);

/* Returns the table that mutations with this id are of, or NULL. It is store_table_written() from
 * then on. */
const struct table *store_table_of(struct store *s, const struct uuid *id);

/* Notes the flush period of a table that has rows in the active memtable. */
static inline void store_note_period(struct store *s, const struct table *t)
{
    int64_t period = t->options.memtable_flush_period_in_ms;
    if (__builtin_expect(period > 0, 0) && (s->period_ms == 0 || period < s->period_ms))
        s->period_ms = period;
}

/* Does what store_state_put() does, in a transaction of a job. */
err_t store_state_put_in(struct kv_txn *txn, struct bytes key, struct bytes value) MUST_USE;
/* Likewise store_state_get(). The value is valid until the transaction writes. */
err_t store_state_get_in(struct kv_txn *txn, struct bytes key, struct bytes *value) MUST_USE;
/* Gives the transaction's file at least this version, which must not exceed file_version_max. No
 * other function changes a file's version. */
err_t store_format_raise(const struct store *s, struct kv_txn *txn, uint32_t version) MUST_USE;
/* A value of the state of a file in which nothing follows a value in its page (kv_clone.h). A new
 * file gets it if no release that lacks it can write the file later. */
#define STORE_KEY_CLEARED "cleared"
static inline bool store_stays_cleared(const struct store *s)
{
    return !__atomic_load_n(&s->may_roll_back, __ATOMIC_RELAXED);
}
/* Reads which tables are lost (store_rebuilt()). */
err_t store_lost_load(struct store *s) MUST_USE;

/* store_room.c. The state is released with free(). */
struct room_state *room_state_new(void);
/* True if a flush should come before the disk is short, or because it is. */
bool store_room_wants_flush(const struct store *s);
void store_count_refusal(struct store *s);
/* Has the next look count the pages again: the file was replaced, or other tables are kept. */
void store_recount_pages(struct store *s);
/* Finds out whether the disk has become short, when unjudged_bytes have run out. */
void store_judge_room(struct store *s);

/* Any thread may ask. */
static inline bool store_allows_file_version(const struct store *s, uint32_t version)
{
    return version <= __atomic_load_n(&s->file_version_max, __ATOMIC_RELAXED);
}

static inline bool store_has_pressure(const struct store *s, enum disk_pressure p)
{
    return s->disk_pressures >> p & 1;
}

static inline void store_set_pressure(struct store *s, enum disk_pressure p, bool holds)
{
    s->disk_pressures = (s->disk_pressures & ~(1u << p)) | (uint32_t)holds << p;
}

/* True if writes wait for a flush, or for sweeps and compactions (runs/run_backlog.c). */
static inline bool store_is_backlogged(const struct store *s)
{
    return memtable_pool_is_full(s->pool, s->member) ||
           (s->runs.throttle.is_on && s->runs.throttle.credit_bytes <= 0);
}
/* Tells the pool how large the active memtable is now. */
void store_charge_memtable(struct store *s);

/* A job takes and gives back its turn to write the level: see store_is_busy(). */
void store_take_turn(struct store *s);
void store_give_turn(struct store *s);
/* Begins to write the store's level, which gets LEVEL_FORMAT_WRITTEN. The caller commits or aborts
 * *out. */
err_t store_write_begin(const struct store *s, struct kv_txn **out) MUST_USE;
/* Does the same for what files of that version may have. */
err_t store_write_begin_as(const struct store *s, uint32_t version, struct kv_txn **out) MUST_USE;
/* Lets the next read see the newest commit. */
void store_reader_reset(struct store *s);
/* Frees the reader and its cursors. */
void store_reader_close(struct store *s);
/* Returns the view of a table's level for reading. *has is false when nothing of this table and
 * incarnation is stored. */
err_t store_level_view(struct store *s, const struct table *t, struct level_view *out,
                       bool *has) MUST_USE;

/* Returns how the table is written, on any thread. */
struct level_setup store_setup(const struct store *s, const struct table *t);
/* Returns the table whose rows a record is of, or NULL if they are to go. Both may be NULL. */
const struct table *record_table(const struct schema *schema, const struct level_table *t);
/* True if the blocks of the record t need work, by the options of its table, which may be NULL. */
bool store_wants_upkeep(const struct store *s, const struct level_table *t,
                        const struct table *table);
/* Looks anew what the blocks of all tables need; and what those of one do, whose options may have
 * changed. */
void store_upkeep_look(struct store *s);
void store_table_may_need_upkeep(struct store *s, const struct table *t);

/* To be called when a job has ended: see store_options.map_times. */
void store_grow_map(struct store *s);
/* Gives the store a reader again, after store_reader_close(). */
void store_reader_open(struct store *s);
/* Opens a store that can only read one table of an environment, which it borrows. */
err_t store_open_table(struct kv_env *e, uint32_t shard, uint64_t hash_seed,
                       const struct level_table *record, struct store **out) MUST_USE;
/* Reads the catalogue anew. */
err_t store_tables_load(struct store *s) MUST_USE;
/* Returns ERR_CORRUPT if a value of store_state_put() is damaged. */
err_t store_state_check(struct store *s) MUST_USE;
/* True if the level stores tables that the schema has dropped or truncated, and that are not
 * kept. */
bool store_tables_to_empty(const struct store *s);
/* To be called when other tables are kept or pending. */
void store_note_kept(struct store *s);
/* Returns the record of a dropped or truncated table, or NULL. It is still in its slot if no flush
 * has come since. */
const struct level_table *store_kept_record(const struct store *s, const struct table *t);
/* True if the level stores a dropped or truncated table in this slot of the schema. */
bool store_slot_needs_emptying(const struct store *s, uint32_t slot);
/* Deletes all that is stored of a table. *t becomes as of a new one, of table's incarnation, and is
 * stored. */
err_t store_table_empty(struct kv_txn *txn, struct level_table *t,
                        const struct table *table) MUST_USE;
/* False where m is NULL. */
bool store_memtable_holds(const struct memtable *m, const struct table *t);

/* True if rows of the table, with one of these tokens (NULL: any), were copied and are not in the
 * level yet. */
bool store_copied_has(const struct store *s, const struct table *t, const struct token_set *tokens);

struct flush_state *flush_state_new(void);
void flush_state_free(struct flush_state *f);

struct purge_state *purge_state_new(void);
void purge_state_free(struct purge_state *p);
/* True if a walk has passed all tables. It ends when no index is being built, so that a command can
 * wait for that. No refresh begins by itself meanwhile. */
bool store_walk_awaits_indexes(const struct store *s);
/* Notes what a job has written that a later walk can purge. */
void store_add_mortal(struct store *s, const struct mortal *m);
/* Stores the estimate with what a flush adds to it, in the flush's turn; and reads it at the
 * start. */
err_t store_mortal_put(const struct store *s, const struct mortal *more,
                       struct kv_txn *txn) MUST_USE;
void store_mortal_load(struct store *s);
/* Notes that a sweep has purged so many of these bytes. */
void store_remove_mortal(struct store *s, uint64_t bytes, int64_t now_s);
/* True if much has expired since the oldest write of these runs arrived. A sweep then moves their
 * rows into the space of the expired ones, which the file would keep in any case. */
bool store_expiry_wants_sweep(const struct store *s, const struct run_list *l, int64_t now_s);

/* What a read merges: memtables, newest first, and runs, over a level. Each may be NULL. */
struct read_sources {
    const struct memtable *memtables[2];
    const struct run_reader *const *runs;
    size_t runs_count;
    const struct level_view *level;
    struct read_scratch *scratch;
    /* NULL, or the store by whose horizons the level's dead pieces are skipped (read_skip.h). */
    const struct store *store;
    /* NULL, or what is told of dead rows. It may stop the read, which then returns ERR_BUSY and has
     * not moved its position. */
    struct dead_watch *watch;
    /* Raised by what the read meets. Rows that the deletion of a partition or a range covers are no
     * tombstones, as in Cassandra. */
    uint64_t rows_read, tombstones_read, covered_read, runs_searched;
    /* Tombstones beyond their grace period, which are not among tombstones_read. */
    uint64_t lapsed_read;
    /* Likewise: all that counts against read_budget.scanned_max. */
    uint64_t scanned;
};
/* Does what store_read() does, of these sources. */
err_t read_sources(struct read_sources *sources, const struct read_command *cmd,
                   struct read_position *pos, const struct read_budget *budget, struct arena *a,
                   struct buf *out, bool *more, uint64_t *seq_used) MUST_USE;
/* Does the same of the store's memtables, runs and level, which it sets in *sources. */
err_t store_read_sources(struct store *s, struct read_sources *sources,
                         const struct read_command *cmd, struct read_position *pos,
                         const struct read_budget *budget, struct arena *a, struct buf *out,
                         bool *more, uint64_t *seq_used) MUST_USE;

/* Counts what a read met. */
void store_count_read(struct store *s, const struct table *t, const struct read_sources *from);
/* For a read of the entries of a view. Returns ERR_UNINDEXED if it would not give all of the view's
 * rows. May return ERR_WOULD_BLOCK. */
err_t store_check_view(struct store *s, const struct read_command *cmd, bool leaves_cold) MUST_USE;
/* Removes stale entries from such an answer, which begins there in out. With leaves_cold it keeps
 * the entries whose rows are not in memory. */
err_t store_keep_true(struct store *s, const struct read_command *cmd, bool leaves_cold,
                      struct buf *out, size_t begin) MUST_USE;
/* Does what store_read() does, for the rows that cmd->find names. Returns ERR_UNINDEXED, with
 * nothing done, where an index cannot tell which these are: then all are to be read. */
err_t store_find(struct store *s, const struct read_command *cmd, struct read_position *pos,
                 const struct read_budget *budget, struct arena *a, struct buf *out, bool *more,
                 uint64_t *seq_used) MUST_USE;

/* Does what store_read() does, but leaves out rows that are less similar than cmd->find->near
 * wants. */
err_t store_read_near(struct store *s, const struct read_command *cmd, struct read_position *pos,
                      const struct read_budget *budget, struct arena *a, struct buf *out,
                      bool *more, uint64_t *seq_used) MUST_USE;

/* Of the meta slot. */
#define STORE_KEY_FLUSHED "flushed"

/* False for cells that no reader will ever see, as their column was dropped after them: a keep of
 * struct row_filter, with the table as ctx. Newer ones stay, as the column may be added again. */
bool store_keep_cell(const void *table, uint32_t column_id, int64_t timestamp);

/* Decide whether a streamed item may join `copied`, with the errors of store_write(), and count one
 * that has. */
err_t store_admit_copied(struct store *s, struct bytes item) MUST_USE;
void store_count_copied(struct store *s, const struct table *t);
/* Appends a mutation that was admitted, and that needs no memtable. */
void store_add_copied(struct store *s, struct bytes mutation);
bool copy_needs_memtable(const struct table *t, const struct mutation *m);
/* Writes a streamed mutation like one of repair. Only a flush makes it durable. */
err_t store_write_copy_to_memtable(struct store *s, const struct table *t,
                                   struct bytes mutation) MUST_USE;

#endif
