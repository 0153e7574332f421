/* The commit log, which is the node's only write-ahead log. Its segments hold the records of all
 * shards, and one thread writes them.
 *
 * A record is a shard's mutation, or a compressed bundle of them, with a sequence number and a
 * checksum; FORMAT.md specifies the bytes. Segments are allocated before they are written, so that
 * a sync writes no metadata. A record that was cut short by a crash ends the replay of the last
 * segment; damage before data that was synced is ERR_CORRUPT, and commitlog_restart() is the way
 * on.
 *
 * After commitlog_open() and the replay everything is for one thread, the log's. There are no
 * locks. */
#ifndef STORAGE_LOG_COMMITLOG_H
#define STORAGE_LOG_COMMITLOG_H

#include "cql/base/buf.h"
#include "cql/schema/schema.h"
#include "storage/log/log_cost.h"

/* The log's directory has this file or a segment from commitlog_begin() on. */
#define COMMITLOG_CHECKPOINT_NAME "checkpoint"

struct commitlog;
struct disk;

struct commitlog_options {
    const char *directory;
    size_t segment_bytes;
    /* Above this commitlog_pressure() names a shard that should flush. */
    size_t total_bytes_max;
    /* It also does so when commitlog_replay_us() is above this, unless this is 0. */
    int64_t replay_us_max;
    /* For that estimate: the threads among which a replay deals the shards (0 stands for 1), and
     * the schema of the records that commitlog_replay() finds. The schema may be NULL, and is not
     * used after the replay. */
    uint32_t replay_threads;
    const struct schema *schema;
    /* Replay refuses records of shards from this number on. */
    uint32_t shards;
    /* Of the node's data directory: segments of another are refused. */
    struct uuid directory_id;
    /* Segments are written past the system's cache where it lets them (disk_direct.h). That is for
     * a log that syncs after each append, and in the background only if
     * commitlog_sync_may_overlap(). */
    bool is_direct;
    /* The log is synced in the background, and few wait for that: a new segment is not written with
     * zeros before its turn, which makes syncs quicker but has the disk write each byte twice. */
    bool syncs_seldom;
    /* See commitlog_keep_unsent(). With keeps_unsent, all segments count as unsent until that is
     * called. */
    uint64_t unsent_bytes_max;
    bool keeps_unsent;
};

/* Opens the log, or creates it, without a replay. disk makes the system calls (disk.h) and outlives
 * the log. Returns, with a message, ERR_IO, ERR_CONFIG for another format version, or ERR_CORRUPT
 * if it is the log of another data directory. */
err_t commitlog_open(struct disk *disk, const struct commitlog_options *o, struct commitlog **out,
                     struct fail *fail) MUST_USE;
void commitlog_close(struct commitlog *l);

/* Where a part of a replay ends. */
enum commitlog_part {
    /* Within a segment, whose bundles have filled the memory that they are decompressed to. */
    COMMITLOG_PART_WITHIN,
    /* After the last record of a segment. */
    COMMITLOG_PART_SEGMENT,
    /* The same, but all that apply was given must be done with when part_end returns. */
    COMMITLOG_PART_WAIT,
};

/* Calls apply for every mutation that is found, those of a shard in their order. It is to be called
 * once, before the first append. An error of apply ends it and is returned. When it returns OK, all
 * that apply was given is on the disk, whatever became of the syncs of the process before; when the
 * disk refuses that, ERR_IO. part_end, unless it is NULL, is called after each part of the log.
 * What apply was given in a part stays valid until the call for the next part has returned, so it
 * may be worked on while that part is read. Memory: two segments, and 16 MiB for bundles.
 *
 * Damage does not end the replay: apply gets every valid record, and then ERR_CORRUPT is returned
 * with a message about the first damage. commitlog_damage() tells this from other errors. */
err_t commitlog_replay(struct commitlog *l,
                       err_t (*apply)(void *ctx, uint32_t shard, uint64_t seq,
                                      struct bytes mutation),
                       err_t (*part_end)(void *ctx, enum commitlog_part part), void *ctx,
                       struct fail *fail) MUST_USE;

/* Writes a checkpoint after a replay that returned OK, unless the last stop has left one.
 * flushed_seq: as for commitlog_trim(). */
err_t commitlog_begin(struct commitlog *l, const uint64_t *flushed_seq, struct fail *fail) MUST_USE;

/* --- Damage --- */

struct commitlog_damage {
    const char *why;
    uint64_t segment, offset;
};
/* Returns the first damage that a replay has skipped; NULL if there was none, or if the replay did
 * not come to its end. */
const struct commitlog_damage *commitlog_damage(const struct commitlog *l);
/* What a replay has learned about the records of one shard. */
struct commitlog_shard {
    /* The highest sequence number that is known to have been written. */
    uint64_t seq;
    /* The shard's file had everything up to here when the checkpoint was written. */
    uint64_t flushed_seq;
    /* There is a checkpoint, so seq also covers segments that were removed. */
    bool has_checkpoint;
    /* A damaged stretch may have held records behind seq. */
    bool may_have_more;
};
struct commitlog_shard commitlog_shard(const struct commitlog *l, uint32_t shard);
/* Removes all segments and goes on in a new one, in the place of commitlog_begin(). Everything that
 * was replayed must have been flushed. */
err_t commitlog_restart(struct commitlog *l, const uint64_t *flushed_seq,
                        struct fail *fail) MUST_USE;

/* --- Writing --- */

/* One shard's records as made by store_log_take(), and perhaps by log_bundle_compress(). */
struct commitlog_batch {
    uint32_t shard;
    struct bytes bytes;
    uint64_t last_seq;
    struct log_cost cost;
};
/* Writes batches to the log in their order, without a sync. *appended: how many of them are in the
 * log. After ERR_DISK_FULL and ERR_BUSY the others may be appended again; any other error is
 * final. */
err_t commitlog_append_all(struct commitlog *l, const struct commitlog_batch *batches, size_t count,
                           size_t *appended, struct fail *fail) MUST_USE;
/* For a batch that got ERR_DISK_FULL: goes on in a segment that is just large enough for it, which
 * takes less than batch_bytes + 8 KiB of the disk. The log holds two such segments for each shard
 * at most. Errors are those of commitlog_append_all(). */
err_t commitlog_add_short_segment(struct commitlog *l, size_t batch_bytes,
                                  struct fail *fail) MUST_USE;
/* Syncs everything appended. A failure is final: the node must stop, as nobody knows what of it is
 * on the disk. */
err_t commitlog_sync(struct commitlog *l, struct fail *fail) MUST_USE;
/* A sync in the background: commitlog_sync_begin() returns what is to be synced, or NULL if nothing
 * is. Another thread calls commitlog_sync_run() with it, once, while this one goes on appending;
 * then commitlog_sync_end() takes the result, with errors as commitlog_sync(). In between
 * commitlog_append_all() returns ERR_BUSY for batches that have to wait for the end: those that
 * need a second new segment. */
struct commitlog_sync;
struct commitlog_sync *commitlog_sync_begin(struct commitlog *l);
void commitlog_sync_run(struct commitlog_sync *s);
err_t commitlog_sync_end(struct commitlog *l, struct fail *fail) MUST_USE;
/* True if so much has been appended since the last sync that the next segment would have to wait
 * for it. */
bool commitlog_wants_sync(const struct commitlog *l);
/* True if a sync that writes wait for should run in the background. So much has been appended that
 * writing the next batches meanwhile saves more than the change of threads costs, and the other
 * thread is free. The sync that ends a change of segments does not qualify, because it writes to
 * the file, which with is_direct only one thread may do. */
bool commitlog_sync_may_overlap(const struct commitlog *l);
/* The next segment is made ready in the background, a step at a time: commitlog_next_begin()
 * returns it, or NULL if there is nothing to do now. Another thread calls commitlog_next_run() with
 * it, then this one commitlog_next_end(). While the other is at it commitlog_append_all() returns
 * ERR_BUSY for batches that need another segment. */
struct commitlog_next;
struct commitlog_next *commitlog_next_begin(struct commitlog *l);
void commitlog_next_run(struct commitlog_next *n);
void commitlog_next_end(struct commitlog *l);
/* Notes in the log how far it is synced, so that a replay can tell damage to the last records from
 * a write that a crash has cut short. Any append does that too. Without room it does nothing. */
err_t commitlog_mark(struct commitlog *l, struct fail *fail) MUST_USE;
/* Syncs, and notes in the log that it did, so that the next replay has nothing to write. It is the
 * last call of a process that ends in order. */
err_t commitlog_finish(struct commitlog *l, struct fail *fail) MUST_USE;
/* Deletes segments, or keeps them to be written again, all of whose records are in the level:
 * flushed_seq[shard] says up to where. */
err_t commitlog_trim(struct commitlog *l, const uint64_t *flushed_seq, struct fail *fail) MUST_USE;
/* Goes on in a new segment, whose number it returns, in a file that has never held records. Spare
 * files are deleted now, and older segments by the commitlog_trim() that finds them flushed. After
 * that no file holds anything that was appended before. ERR_BUSY: a sync or the next segment is
 * being worked on in the background. ERR_DISK_FULL leaves the segments as they were; any other
 * error is final. */
err_t commitlog_rotate(struct commitlog *l, uint64_t *number, struct fail *fail) MUST_USE;
/* True if the log has a segment with a lower number. */
bool commitlog_has_before(const struct commitlog *l, uint64_t number);
/* Returns an estimate of how long a replay would take, given the flushes that commitlog_trim() has
 * been told of. Its cost grows with the number of shards. */
int64_t commitlog_replay_us(const struct commitlog *l);
/* True if the log is above one of its limits, and commitlog_trim() would make it smaller: the
 * oldest segment was the newest one when its last record was flushed, and had to stay. */
bool commitlog_wants_trim(const struct commitlog *l, const uint64_t *flushed_seq);
/* Returns a shard that must flush for the log to get within its limits, or -1 if there is none. The
 * shards of older segments come first. To get the next one, set its flushed_seq to UINT64_MAX. */
int commitlog_pressure(const struct commitlog *l, const uint64_t *flushed_seq);
/* Returns how much the log can take in the files that it has. */
uint64_t commitlog_room(const struct commitlog *l);
/* Removes the files that it keeps to be written again, but for one to go on in. */
void commitlog_drop_spares(struct commitlog *l);
/* While it is cramped the log is as one above total_bytes_max: its oldest segment is to become its
 * next one, as the disk has no room for another. */
void commitlog_set_cramped(struct commitlog *l, bool is_cramped);
/* True if the log has a single segment, which is not a short one, and all of it is flushed. */
bool commitlog_is_one_flushed_segment(const struct commitlog *l, const uint64_t *flushed_seq);
/* Returns the size of all segments. */
size_t commitlog_bytes(const struct commitlog *l);
/* Returns how many there are. */
size_t commitlog_segments(const struct commitlog *l);

/* --- Segments that a continuous backup has yet to send: commitlog_unsent.c --- */

struct commitlog_position {
    uint64_t segment, offset;
};

/* From now on, a segment with this number or a higher one is renamed when it is trimmed, and is no
 * part of the log any more. Those with lower numbers are deleted; UINT64_MAX keeps none. The oldest
 * are also deleted when they take more than unsent_bytes_max, or more than the disk has left, and
 * when the log itself needs the room. */
void commitlog_keep_unsent(struct commitlog *l, uint64_t from);
/* Returns the size of the renamed segments. */
uint64_t commitlog_unsent_bytes(const struct commitlog *l);
/* Finds up to where the log is synced. False if that is not known until the next sync. */
bool commitlog_synced_end(const struct commitlog *l, struct commitlog_position *out);

/* Reads from a log that another thread is writing. */
struct commitlog_reading {
    struct disk *disk;
    const char *directory;
    /* `at` is moved. The segments from there on must be kept, and synced up to `end`. */
    struct commitlog_position at, end;
    /* It stops at the end of a segment, and behind the record with which the mutations that it has
     * met exceed this size. */
    size_t bytes_max;
    void (*take)(void *ctx, struct bytes mutation);
    void *ctx;
};
/* ERR_NOT_FOUND: a segment has been deleted. ERR_CORRUPT: it is damaged. Both come with a message,
 * as does ERR_IO. */
err_t commitlog_read(struct commitlog_reading *r, struct fail *fail) MUST_USE;

#endif
