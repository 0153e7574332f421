/* One shard's storage: a memtable over a frozen memtable over one level (LMDB), fed through the
 * node's commit log. Large tables also have runs between the memtables and the level (runs/runs.h).
 *
 * A write, step by step: store_write() checks limits, appends a log record to the shard's outgoing
 * batch, applies the mutation to the memtable and returns the record's sequence number. The shard's
 * thread takes the batch with store_log_take() once a turn and hands it to the commit log
 * (commitlog.h, on the log's thread). When that is synced it calls store_log_synced(), and whoever
 * waits for a sequence number up to the synced one may be answered. A read merges memtable, frozen
 * memtable and level; an answer that used unsynced data waits likewise in the group and batch
 * modes.
 *
 * Everything here is for the shard's thread, except the steps of jobs, which any one thread may
 * run. No function waits for a sync, starts a thread or reads a clock. System calls are made behind
 * kv.h (LMDB) and disk.h only. */
#ifndef STORAGE_STORE_H
#define STORAGE_STORE_H

#include "cql/base/list.h"
#include "cql/data/conflict.h"
#include "cql/data/read.h"
#include "cql/schema/purged.h"
#include "storage/admission.h"
#include "storage/room.h"

struct store;
struct kv_env;
struct horizons;
struct memtable_pool;
struct run_policy;

struct store_options {
    uint32_t shard;
    /* Of this shard's LMDB environment; it is created when missing. */
    const char *directory;
    /* The most that the level may hold: see kv_options. */
    size_t map_bytes;
    /* 0: that limit is fixed. Else it is doubled whenever it is less than so many times the shard's
     * file and runs. */
    uint32_t map_times;
    /* True if the copy of a table may be a clone: see store_table_copy_begin(). */
    bool clones_tables;
    /* The most tables and indexes that the file can have, which costs memory for each transaction
     * of LMDB; 0: LEVEL_SLOTS_MAX. */
    uint32_t tables_max;
    /* Memory shared with other shards, of which this one is member `shard`. NULL: the store has its
     * own, in which it is flushed at memtable_bytes_max, and takes no writes while twice as much is
     * not flushed yet. */
    struct memtable_pool *pool;
    size_t memtable_bytes_max;
    /* The disk's, of which this one is shard `shard`. NULL: writes are taken until a flush
     * fails. */
    struct room *room;
    /* The share that emptying, purging and the state may use; it may be NULL. */
    struct reserve *reserve;
    /* When flushes write runs (runs/runs.h). NULL: never. */
    struct run_policy *runs;
    /* Random; the one of the first open is kept. */
    uint64_t hash_seed;
    /* A bigger mutation is refused (ERR_INVALID); 0: 16 MiB. */
    size_t mutation_bytes_max;
    /* When so much of store_write_copied() has come, it is worth a transaction of its own. Twice as
     * much may wait. 0: 1 MiB. */
    size_t copied_bytes;
    /* About so much of entries is packed together; 0: 2 KiB. */
    size_t piece_bytes;
    /* NULL, or see memtable_take_huge(). */
    void *(*take_huge)(void);
};

/* Opens the shard's file, or makes it. Returns ERR_IO, or ERR_CORRUPT when it is damaged, or
 * ERR_CONFIG when it has another format version or shard, with a message. The caller closes
 * *out. */
err_t store_open(const struct store_options *o, struct store **out, struct fail *fail) MUST_USE;
/* Frees the store, which may be NULL, without a flush. No job may be running. */
void store_close(struct store *s);
/* Lets the store write what files up to this version have (FORMAT.md). It may always write version
 * 7, and the version that its file has. Opening a store, closing it and store_state_put() leave the
 * file's version as it is. */
void store_allow_file_version(struct store *s, uint32_t version);
/* Tells whether release 0.2.4 may write the file again. Tables are not cloned from a file that was
 * made or compacted meanwhile. */
void store_expect_rollback(struct store *s, bool is_possible);

/* --- A shard that lacks data --- */

/* True if the shard's file was damaged and set aside (kv_set_aside()), so that what is stored lacks
 * what it held. Then store_read() returns ERR_CORRUPT, except for local tables, which have no other
 * copy; writes go on. It ends with store_rebuilt(), when all tables' ranges of the shard were
 * repaired with all their replicas. */
bool store_is_rebuilding(const struct store *s);
/* Returns the wall second at which the file was set aside: repairs that froze later count. Only
 * while the store is rebuilding. */
int64_t store_damaged_s(const struct store *s);
/* True if reads of the table must fail, as what is stored is not all. */
bool store_lacks(const struct store *s, const struct table *t);
/* Ends the rebuilding, durably. lost: the tables of which no other node had a replica (of all
 * ranges). Reads of them go on failing until they are truncated or dropped, or
 * store_accept_loss(). */
err_t store_rebuilt(struct store *s, const struct table *const *lost, size_t count) MUST_USE;
/* Returns the tables that are lost so, one a call; *i is 0 at first. False at the end. */
bool store_next_lost(const struct store *s, size_t *i, const struct table **out);
/* Lets lost tables be read again, without what the damaged file held of them. */
err_t store_accept_loss(struct store *s) MUST_USE;
/* True if damage was met with which the file cannot be kept. The next start sets it aside. */
bool store_is_damaged(const struct store *s);
/* True if a damaged page waits for a walk or a flush to take it out of the file (jobs/patching.h).
 * Jobs may ask too. */
bool store_has_damaged_page(const struct store *s);
/* Returns how many such pages were taken out since the last call. */
uint64_t store_take_patched(struct store *s);
/* Returns how many pages the scrub has found damaged on the disk since the last call, and has
 * written again from the system's cache. */
uint64_t store_take_rewritten(struct store *s);
/* To be called in each turn, before reads and jobs begin. Pages that were checked a while ago are
 * checked again, and the store notices if the clock was set back. */
void store_tell_time(struct store *s, struct now now);

/* True if a damaged value was met since the start, or a table has holes. */
bool store_has_met_damage(const struct store *s);
/* Returns how many reads of the table have met damage since the start. */
uint64_t store_table_damage(const struct store *s, const struct table *t);

/* Begins to rebuild, durably, and keeps what is stored: for a shard that has lost records of the
 * log. It is called before anything was read. */
err_t store_begin_rebuild(struct store *s, int64_t now_s) MUST_USE;
/* Drops all rows of which other nodes have replicas, written or replayed, and begins to rebuild:
 * for a node that was rolled back. It is called before anything was read, while no flush runs, and
 * a flush must follow before anything is written. */
err_t store_discard(struct store *s, int64_t now_s) MUST_USE;

/* --- Schema --- */

/* Sets the schema that decides slots, incarnations, gc_grace and dropped columns. The store keeps a
 * reference until the next call. The next flush empties tables whose slot or incarnation is
 * gone. */
void store_set_schema(struct store *s, struct schema *schema);

/* A table that stays in the level though the schema drops or truncates it. */
struct kept_table {
    struct uuid id;
    uint64_t incarnation;
};
/* Names all tables that are to be kept from now on; what the schema has lost, and is neither among
 * them nor pending, is emptied by the next flush. Keeping costs nothing, whatever the table's size,
 * but leaves out what is only in the memtable. tables is copied. */
void store_keep(struct store *s, const struct kept_table *tables, size_t count);
/* Keeps all tables until the next store_keep(), for a caller that cannot tell which are wanted. */
void store_keep_all(struct store *s);

/* A dropped or truncated table whose snapshot does not exist yet, and the schema that had it. */
struct pending_table {
    struct schema *schema;
    const struct table *table;
};
/* Names all pending tables. They are kept with all their rows: the commit log is replayed for them,
 * and flushes write what the memtables have of them. A table must be named before
 * store_set_schema() takes it away, and before the replay. The store takes its own references. */
void store_set_pending(struct store *s, const struct pending_table *tables, size_t count);
/* Returns false unless the table is pending. Otherwise it tells whether rows wait for a flush, and
 * the bytes of those on disk, which are 0 only if there are none. */
bool store_pending_holds(struct store *s, struct kept_table t, bool *memory, uint64_t *disk_bytes);

/* Tells whether something of the table is in memory, and in the level or its runs. */
void store_holds(const struct store *s, const struct table *t, bool *memory, bool *level);
/* True if anything of this incarnation of the table has reached the level, even if it is gone. */
bool store_has_flushed(const struct store *s, const struct table *t);
/* Opens a store that reads one kept table alone, with the schema of then. The caller closes *out
 * before s, and before s is compacted. Returns ERR_NOT_FOUND if nothing of the table is stored. */
err_t store_open_kept(struct store *s, const struct table *t, struct store **out,
                      struct fail *fail) MUST_USE;

/* Sets up to where flushes and purges that begin from now on may purge (horizon.h). h is the
 * caller's and outlives the store. A store without horizons behaves as with empty ones. */
void store_set_horizons(struct store *s, const struct horizons *h);

/* --- Writing --- */

struct write_options {
    enum write_class class;
    bool log;
    enum data_source source;
    struct wall_us now; /* not needed with SOURCE_NEW */
};
/* Applies a mutation, which must be valid: built here, or checked by mutation_validate(). *seq is
 * its log sequence number in this shard (1, 2, …). With log false (keyspaces without
 * durable_writes) it is only put in the memtable, and *seq is 0: there is nothing to wait for.
 * Unless loss is NULL, it looks for version conflicts (see store_table_stats), and sets *loss if
 * the write has lost to something newer. Errors, all of which leave things as they were:
 * - ERR_OVERLOADED: it has to wait for a flush; see admission.h
 * - ERR_DISK_FULL: it is refused for lack of space
 * - ERR_NOT_FOUND: there is no such table, or only a newer incarnation of it
 * - ERR_INVALID: it is a new write, and bigger than mutation_bytes_max
 * - ERR_STALE, or ERR_TIMED_OUT with SOURCE_NEW: it could bring back a deleted row */
err_t store_write_as(struct store *s, struct bytes mutation, struct write_options how,
                     uint64_t *seq, struct row_loss *loss) MUST_USE;
/* The same for a new write whose conflicts do not count. */
MUST_USE static inline err_t store_write(struct store *s, struct bytes mutation, bool log,
                                         uint64_t *seq)
{
    return store_write_as(
        s, mutation, (struct write_options){WRITE_CLASS_NEW, log, .source = SOURCE_NEW}, seq, NULL);
}
/* True if writes are refused with ERR_DISK_FULL. */
bool store_is_full(const struct store *s);
/* True if writes may soon get ERR_OVERLOADED. Flushes or compaction are making room meanwhile. */
bool store_is_short_of_room(const struct store *s);
/* Takes rows that another replica stores, for the level itself: they go through no log and no
 * memtable, and are not read before the next flush. A crash before that forgets them, so nobody may
 * rely on them earlier. Errors are those of store_write(). */
err_t store_write_copied(struct store *s, struct bytes mutation) MUST_USE;
/* Returns what has won over the last write that lost, as a body: see row_conflicts(). It is empty
 * unless the table logs its lost writes. */
struct bytes store_won(const struct store *s);

/* Returns the table of the last store_write() that was OK. */
const struct table *store_table_written(const struct store *s);

/* Returns the records queued since the last call, encoded for commitlog_append_all(); it is empty
 * when there are none. The caller owns the buffer: buf_free() or store_log_give_back(). *last_seq
 * is the highest sequence number in it. */
struct buf store_log_take(struct store *s, uint64_t *last_seq);
/* True if store_log_take() would return nothing. */
bool store_log_is_empty(const struct store *s);
/* Takes back the memory of a batch that was written or is not wanted any more, for a later one.
 * *batch is empty afterwards. */
void store_log_give_back(struct store *s, struct buf *batch);
/* Tells the store that the log is synced up to seq, of a batch that was taken. */
void store_log_synced(struct store *s, uint64_t seq);
/* Returns the highest sequence number that is synced. */
uint64_t store_synced_seq(const struct store *s);
/* Returns the sequence number of the last logged write. */
uint64_t store_last_seq(const struct store *s);
/* Applies a record that was found in the commit log at start, unless the level has it already
 * (seq <= store_flushed_seq()). Returns ERR_CORRUPT when records before it are missing. */
err_t store_replay(struct store *s, uint64_t seq, struct bytes mutation) MUST_USE;
/* Lets the replay and later writes go on behind seq, although records up to there are missing. The
 * next flush makes that durable. */
void store_skip_to(struct store *s, uint64_t seq);
/* Returns the sequence number up to which the level has everything: the log may forget it. */
uint64_t store_flushed_seq(const struct store *s);

/* --- Reading --- */

/* Appends to out a chunk of the answer to cmd, as cql/data/read.h has it, and moves *pos on, whose
 * bytes are copied into a. *pos is zeroed for the first chunk. *more: there may be more. *seq_used:
 * the highest log sequence number whose data was used. Returns ERR_CORRUPT when a stored value
 * fails its checksum (never "no row"), or ERR_IO.
 *
 * With budget->leaves_cold it returns ERR_WOULD_BLOCK if it needs a page that is not in memory.
 * out, *pos and the marks are then as they were.
 *
 * With budget->stretch it returns ERR_BUSY, and leaves these as they were too, if it has used up
 * the call to remember dead stretches. The next call with the same arguments gets further. */
err_t store_read(struct store *s, const struct read_command *cmd, struct read_position *pos,
                 const struct read_budget *budget, struct arena *a, struct buf *out, bool *more,
                 uint64_t *seq_used) MUST_USE;
/* Does what store_read() does, if the data or budget->rows_max ends the chunk. If another limit of
 * the budget would, it returns ERR_FULL: out, *pos and the marks are then as they were, and the
 * read is not counted. */
err_t store_read_whole(struct store *s, const struct read_command *cmd, struct read_position *pos,
                       const struct read_budget *budget, struct arena *a, struct buf *out,
                       bool *more, uint64_t *seq_used) MUST_USE;
/* While this is on, the calls in repair_view.h return ERR_WOULD_BLOCK too. Sums and lists of
 * entries can then go on from their position. What the others have appended and counted is to be
 * discarded. */
void store_leave_cold(struct store *s, bool is_on);
/* Right after ERR_WOULD_BLOCK: has the disk read what is missing, and returns a number for
 * store_has_fetched(), which may be called at any later time. */
uint64_t store_fetch(struct store *s);
bool store_has_fetched(struct store *s, uint64_t fetch);

/* Reads a memtable alone in the same way: the rows of a made table. */
struct memtable;
err_t read_memtable(const struct memtable *m, const struct read_command *cmd,
                    struct read_position *pos, const struct read_budget *budget, struct arena *a,
                    struct buf *out, bool *more, uint64_t *seq_used) MUST_USE;

/* --- Flush: begin, steps, end --- */

/* True while a job has its turn to write the level: a flush, a purge, a check or an emptying. No
 * other can begin then. */
bool store_is_busy(const struct store *s);

struct flush_job;
/* True if a flush should begin now: memory is needed (memtable_pool.h), a table's
 * memtable_flush_period_in_ms is over, a table is to be emptied, or the last one failed. */
bool store_flush_wanted(struct store *s, struct now now);
/* True if a flush has begun and not come to its end. After one that failed the next freezes
 * nothing: it writes the same memtable. */
bool store_flush_is_unfinished(const struct store *s);
/* True if memory for writes is nearly used up: what keeps a flush waiting, or is one, should
 * hurry. */
bool store_is_filling(const struct store *s);
/* The same, of the job's store, on any thread. */
bool flush_job_is_urgent(const struct flush_job *j);
/* Freezes the memtable and returns the job that writes it into the level; NULL when there is
 * nothing to do, or another job has its turn. */
struct flush_job *store_flush_begin(struct store *s, struct now now);
/* Does the same for what store_write_copied() has taken alone, if that is due. The log may forget
 * nothing after that. */
struct flush_job *store_flush_copied(struct store *s, struct now now);
/* True if store_write_copied() has taken much, or after store_release_more(). */
bool store_copied_is_due(const struct store *s);
/* Returns the sequence number of the freeze: only when the log is synced up to it may the job be
 * stepped. */
uint64_t flush_job_freeze_seq(const struct flush_job *j);
/* Runs at most one LMDB transaction, of about budget_us. *done is set by the last step. After
 * ERR_DISK_FULL the store refuses writes until a flush has come to its end. The job is to be ended
 * then: only a new one knows of tables that were dropped or truncated since, and it empties them
 * before it writes rows. */
err_t flush_job_step(struct flush_job *j, int64_t budget_us, bool *done,
                     struct fail *fail) MUST_USE;
/* Frees the job, and lets readers see what it wrote. err: what the last step returned. After an
 * error the frozen memtable stays, and is flushed again later. */
void store_flush_end(struct store *s, struct flush_job *j, err_t err);

/* Tells the store that the log's thread met a full disk (commitlog_append_all() returned
 * ERR_DISK_FULL; the batch is to be appended again), or has room again. */
void store_set_log_disk_full(struct store *s, bool full);

/* True if flushes have left some of a large table that is to be emptied. Each takes twice as much
 * of it as it brings, and a piece at least. */
bool store_is_releasing(const struct store *s);
/* Has the next store_flush_copied() begin a job, for one more piece. */
void store_release_more(struct store *s);

/* --- Room: see room.h --- */

struct store_room {
    uint32_t shard;
    /* What writes are refused for, if they are. */
    enum room_lack lack;
    uint64_t free_bytes, needed_bytes;
    /* Of the file: its pages in use, its free ones, and those of dropped tables that are kept. */
    uint64_t used_bytes, unused_bytes, kept_bytes;
    /* Since the start. */
    uint64_t refused;
};
/* Judges anew whether writes are taken; to be called a few times a second, and after a flush. When
 * room lacks a flush is wanted, and writes wait for a second. After that they are refused, but for
 * deletions from local tables, until there is a quarter more than is needed. */
void store_look_at_room(struct store *s, struct mono_us now);
/* Returns what the last look has found. */
struct store_room store_room(const struct store *s);

/* --- Purge: begin, a step or a few, end --- */

/* A walk over the level that drops expired tombstones and cells, and cells of dropped columns, for
 * what no flush touches. It goes on where it stopped at the last end. */
struct purge_job;
/* Returns NULL while a flush or another job has its turn. No flush can begin before the end. A walk
 * leaves what expired since the last flush. When that began longer than lag_s ago, a new walk asks
 * for one, which costs as much as any other, however little there is to write. */
struct purge_job *store_purge_begin(struct store *s, struct now now, int64_t lag_s);
/* Returns the wall second by which all writes that had arrived are flushed, or INT64_MIN if that is
 * known of no time. */
int64_t store_purge_time_s(const struct store *s, int64_t now_s);
/* Asks for a flush, so that this time advances. */
void store_flush_for_purge(struct store *s);
/* *done: the walk is at its end, and the next begin starts a new one. */
err_t purge_job_step(struct purge_job *j, int64_t budget_us, bool *done,
                     struct fail *fail) MUST_USE;
/* True if the next step is to follow before the end: a leaf of a hash tree is summed in part, and
 * would be begun anew, as a flush may change it. */
bool purge_job_keeps_turn(const struct purge_job *j);
/* True if the walk has nothing to do until a flush or a sweep has ended, which the build of an
 * index has asked for. store_wants_walk() tells when it can go on. */
bool purge_job_is_waiting(const struct purge_job *j);
/* The store keeps the job while the walk is not at its end. */
err_t store_purge_end(struct store *s, struct purge_job *j) MUST_USE;
/* Abandons the walk in progress, if any, and has the next one begin at the first table. Call it
 * between turns. */
void store_purge_rewind(struct store *s);
/* Where the walk was at the end of its last turn. */
struct purge_progress {
    /* Of the store's schema; NULL: the walk is at no table. */
    const struct table *table;
    enum walk_activity {
        WALK_PURGES,
        WALK_REPACKS,
        WALK_BUILDS_INDEX,
        WALK_BUILDS_FILTER
    } activity;
    /* How many of the PURGE_PARTS parts of the token range are done. */
    uint8_t parts;
};
enum { PURGE_PARTS = 256 };
struct purge_progress store_purge_progress(const struct store *s);
/* Walks are numbered from 1 when they begin. */
struct walk_numbers {
    uint64_t last_begun, last_completed;
};
struct walk_numbers store_walk_numbers(const struct store *s);
/* What a whole walk goes over: the level's rows and tombstones, and the file that it scrubs. */
struct walk_size {
    uint64_t entries, file_bytes;
};
/* The cost is O(tables). */
struct walk_size store_walk_size(const struct store *s);
/* True if some rows lack their entries in an index. The walk builds these first, and searches in
 * the index read all rows until then. */
bool store_builds_indexes(const struct store *s);
/* True if the table has an index of that slot, and every row has its entries. */
bool store_index_is_built(const struct store *s, const struct table *t, uint32_t slot);
/* Has the walk's next steps drop what the level has of an index, or of a view's entries, and make
 * it anew. Searches read all rows until then. */
void store_rebuild_index(struct store *s, uint32_t slot);
/* Returns how many entries an index of this store has for a search, or `most` when there are no
 * fewer, or nobody can tell. */
uint32_t store_count_found(struct store *s, const struct table *t, const struct find *f,
                           uint32_t most);

/* Returns about how many rows the store has of a table, rather more: what memtables have of others
 * is counted too. */
uint64_t store_count_rows(const struct store *s, const struct table *t);

/* --- Vector indexes: see vectors/generation.h --- */

/* Advances to the node's newest state, and publishes what holds for the shard. Call it a few times
 * a second. Returns true if it should be called again within milliseconds. */
bool store_follow_vectors(struct store *s);
/* Returns the newest sets of the index with that table of entries. They are valid until the next
 * call on the store. */
struct vector_sets;
struct vector_sets store_vector_sets(struct store *s, const struct table *entries);
/* Returns OK, or why the node cannot write the files of its vector indexes. */
err_t store_vectors_failure(const struct store *s);

/* --- Blocks --- */

/* True if a walk is to begin now, and not to pause: an index is to be built, rows are to be packed
 * in another way, damage was met, or an eighth of what is stored can be purged. Where only the
 * memtable keeps that from being purged, it makes store_flush_wanted() true instead. */
bool store_wants_walk(struct store *s, struct now now);
/* What may still hold bits of purged rows. Each includes the one before. */
enum store_renewal { RENEW_NOTHING, RENEW_DICTIONARIES, RENEW_BLOCKS };
/* Has the next walk that begins make these anew for each table, once it has purged it. It also
 * removes all stale entries of indexes. After
 * RENEW_BLOCKS purged rows have left traces only in the file's unused space, and in the bounds of
 * holes. */
void store_renew(struct store *s, enum store_renewal renewal);
/* Has the walk's next steps pack all rows of the table anew. */
void store_pack_anew(struct store *s, const struct table *t);
/* Does that if the table may have pieces from before version 7 of the file. */
void store_convert(struct store *s, const struct table *t);
/* Returns about how many bytes of the table are still to be packed; 0: all is as it should be. */
uint64_t store_bytes_to_pack(struct store *s, const struct table *t);

/* True if the table has holes: stretches of keys of which a damaged piece has lost the rows. Reads
 * there return ERR_CORRUPT, writes are kept, and repair sees what is there now. t NULL: any
 * table. */
bool store_has_holes(const struct store *s, const struct table *t);
/* Of a table that has some: returns how many entries they had, as far as that is known, and between
 * which tokens they are. */
struct store_holes {
    uint64_t lost;
    struct token from, to;
};
struct store_holes store_holes(const struct store *s, const struct table *t);
/* True once after holes were made, or found at the start. */
bool store_holes_are_new(struct store *s, struct now now);
/* Notes a repair of a range with all its replicas, whose session began at that time. */
void store_note_repair(struct store *s, const struct uuid *table_id, struct token after,
                       struct token to, struct mono_us began);
/* True if such repairs of all of the range began after store_holes_are_new() was last true. The
 * stored records of repairs do not serve for this: with a wall clock that is behind, an old one
 * would seem new. */
bool store_is_refilled(const struct store *s, const struct table *t, struct token after,
                       struct token to);
/* Lets the table's holes be read again, with what they have now, and deletes its hidden rows
 * (runs/run_losses.h). ERR_BUSY: a job has its turn, or the level still has some of these. */
err_t store_close_holes(struct store *s, const struct table *t) MUST_USE;

/* --- Partitions that grow too large --- */

/* Of rows and keys as they are stored; tombstones with what has expired. */
struct partition_extent {
    uint64_t bytes, tombstones;
    /* How many of the tombstones are beyond their grace period, and the horizon from which all of
     * them may be purged. */
    uint64_t lapsed;
    int64_t gone_s;
};
struct large_partition {
    struct uuid table_id;
    struct bytes pk;
    struct partition_extent extent;
    /* False if the extent is only of what a flush has written. */
    bool is_whole;
};
/* Has the next flushes and walks note partitions that reach either bound; 0: there is none. */
void store_watch_partitions(struct store *s, struct partition_extent bounds);
/* Returns one that was noted, and forgets it; its key is in a. False: there is no other. */
bool store_next_large(struct store *s, struct arena *a, struct large_partition *out);

/* --- State: small values that outlive the process --- */

/* Stores a value under a key of up to 255 bytes, synced before the call returns. It waits for the
 * step of a job that writes the level just then. */
err_t store_state_put(struct store *s, struct bytes key, struct bytes value) MUST_USE;
struct store_state {
    struct bytes key, value;
};
/* The same for several: after a crash there are all of them or none. */
err_t store_state_put_all(struct store *s, const struct store_state *values, size_t count) MUST_USE;
/* Copies the value into a, or returns ERR_NOT_FOUND. */
err_t store_state_get(struct store *s, struct bytes key, struct arena *a,
                      struct bytes *value) MUST_USE;
/* Copies all values into another store, at once. */
err_t store_state_copy(struct store *from, struct store *to) MUST_USE;

/* --- Statistics --- */

/* Of sorted runs (runs/runs.h). */
struct run_stats {
    uint64_t count, bytes, bytes_max, filter_bytes;
    /* Compactions and sweeps that are due or under way. */
    uint64_t pending;
    /* 1 if so much waits to be merged that writes will soon be slowed down; and 1 if they are. */
    uint64_t is_behind, is_throttled;
    /* Of the whole store only, since the start. flushed_bytes is what memtables held; the others
     * were written to files. */
    uint64_t flushed_bytes, flush_written_bytes, compaction_written_bytes, sweep_written_bytes;
    uint64_t compactions, sweeps;
    /* Compactions and sweeps that were stopped or have failed. */
    uint64_t aborted;
};

/* Memory and counters since the start, for admission, metrics and tests. */
struct store_stats {
    size_t memtable_bytes, frozen_bytes, level_bytes;
    uint64_t writes, reads, rows_read, index_entries_read, tombstones_read, corrupt_values, flushes;
    /* 1 if store_is_damaged(). */
    uint64_t damaged_files;
    bool disk_full;
    struct store_room room;
    struct run_stats runs;
};
/* Returns the bytes of the level and the runs. */
static inline uint64_t store_stats_load(const struct store_stats *x)
{
    return x->level_bytes + x->runs.bytes;
}
void store_stats(const struct store *s, struct store_stats *out);

/* Returns how many reads and writes there have been so far, without repairs and streams. */
uint64_t store_requests(const struct store *s);
/* Returns how many tombstones and expired atoms reads have met so far. */
uint64_t store_tombstones_read(const struct store *s);
/* Returns how many partitions, rows and tombstones reads have looked at so far. */
uint64_t store_entries_read(const struct store *s);

/* How often a number was met: one bucket for 0, 1, 2, 3, then two for each power of two. */
enum { SPREAD_BUCKETS = 32 };
struct store_spread {
    uint64_t counts[SPREAD_BUCKETS];
};
/* Returns the least number that counts in the bucket. */
uint64_t store_spread_value(uint32_t bucket);
/* Returns the bucket of any histogram that has the quantile q, or 0 if nothing was counted. */
uint32_t bucket_of_quantile(const uint64_t *counts, uint32_t buckets, double q);
/* Returns the store_spread_value() of that bucket. */
uint64_t store_spread_quantile(const struct store_spread *x, double q);

/* What was done with one table in this shard since the start, but for what the level has. */
struct store_table_stats {
#define STORE_COUNTER(name, ...) uint64_t name;
#include "storage/table_counters.def"
    /* These count the reads of this period and the one before, and the most in one answer. */
    uint64_t recent_reads, recent_rows, recent_tombstones, rows_max, tombstones_max;
    /* What the level has, as of the last flush or purge. */
    uint64_t level_rows, level_static_rows, level_partition_deletions, level_range_tombstones;
    /* Likewise: the bytes of its blocks, and of the keys and rows that are packed in them. */
    uint64_t block_bytes, entry_bytes;
    struct run_stats runs;
};
/* Begins another period, for what is told as recent. */
void store_begin_period(struct store *s);
/* Returns zeros for a table that nothing was done with. It reads no page. */
void store_table_stats(const struct store *s, const struct table *t, struct store_table_stats *out);

/* How many rows, tombstones and runs each read of a table has met. */
struct store_table_spreads {
    struct store_spread rows, tombstones, runs_searched;
};
void store_table_spreads(const struct store *s, const struct table *t,
                         struct store_table_spreads *out);

#endif
