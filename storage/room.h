/* The room on a node's disk, which its shards, their flushes and the commit log share. What is
 * acknowledged must have a place to go: a shard takes writes while there is room for its memtables,
 * beside those of the others. Free are the disk's free bytes and the free pages of its own file.
 *
 * The room also has the reserve (reserve.h). Any thread may call anything but room_open() and
 * room_close(); what is said of a shard comes from that shard's thread. There are no locks. */
#ifndef STORAGE_ROOM_H
#define STORAGE_ROOM_H

#include "cql/base/time.h"
#include "storage/reserve.h"

struct room;

/* What one transaction of a flush changes at most (merge.h). */
enum { ROOM_STEP_BYTES = 4 << 20 };

struct room_options {
    /* For the room alone; it outlives it. */
    struct disk *disk;
    /* The data directory. It is copied. */
    const char *directory;
    uint32_t shards;
    /* ROOM_STEP_BYTES, or less where all is small: all margins are parts of it. */
    uint64_t step_bytes;
    /* Of the commit log. */
    uint64_t segment_bytes;
    /* The share of the levels; the state has at least a step besides. 0: there is no reserve. */
    uint64_t reserve_bytes;
};

/* Returns the room, never NULL, with as much of the reserve as the disk has room for. */
struct room *room_open(const struct room_options *o);
void room_close(struct room *r);
/* Returns the reserve_bytes that suit so many shards on a disk of that size. */
uint64_t room_reserve_bytes(uint32_t shards, uint64_t disk_bytes);
/* Returns the first size of a shard's map: four times an equal share of the disk, and at least
 * 64 GiB. So it rarely has to grow, which stalls the shard while the old map is torn down. It costs
 * address space only, of which all shards together take at most 32 TiB beyond that minimum. */
size_t room_map_bytes(uint32_t shards, uint64_t disk_bytes);

enum room_share { SHARE_STATE, SHARE_LEVELS, SHARES };
/* Returns NULL if r is. */
struct reserve *room_share(const struct room *r, enum room_share share);
/* Notes the size of a value in the node's state, so that the state's share can hold the largest one
 * several times. Does nothing if r is NULL. */
void room_note_state(struct room *r, size_t value_bytes);

/* --- Shards --- */

struct room_use {
    size_t memtable_bytes, memtable_entries;
    /* What runs hold that has still to go into the level. */
    size_t run_bytes;
    /* Of the level: its pages in use, all of them, and the most that may be in use. */
    size_t used_bytes, file_bytes, map_bytes;
    /* True if the shard refuses writes: then it needs a quarter more, so that this lasts. */
    bool refuses;
};
enum room_lack { ROOM_ENOUGH, ROOM_DISK_FULL, ROOM_LEVEL_FULL };
struct room_verdict {
    enum room_lack lack;
    /* True if a flush is to come before the room lacks: rows take less in the level. */
    bool is_scarce;
    /* Of the disk; with ROOM_LEVEL_FULL of map_bytes. */
    uint64_t free_bytes, needed_bytes;
    /* So much may be written before it is time to look again. */
    int64_t look_bytes;
};
/* Looks at the disk, and says whether the shard may take writes. */
struct room_verdict room_judge(struct room *r, uint32_t shard, const struct room_use *use);
/* Looks at the disk, and returns what no memtable needs of it. */
uint64_t room_spare_bytes(struct room *r);
/* True if, at the last look, the disk had no room for so many transactions at the same time. */
bool room_is_tight(const struct room *r, uint32_t transactions);

/* Notes that a shard begins to refuse writes. True if it is the first. */
bool room_begin_refusing(struct room *r, struct mono_us now);
struct room_refusals {
    struct mono_us since;
    uint64_t count;
};
/* Notes that it ends, having refused so many. True if it was the last: then *all is of all. */
bool room_end_refusing(struct room *r, uint64_t count, struct room_refusals *all);

/* One shard at a time may rewrite its file unasked. False: another one does. */
bool room_begin_compaction(struct room *r) MUST_USE;
void room_end_compaction(struct room *r);

/* --- The log --- */

/* Notes what the log can take in the files that it has. True if it is cramped: it has no next
 * segment, and the disk had no room for one at the last look. */
bool room_note_log(struct room *r, uint64_t bytes);
/* True if a cramped log has less than half a segment left, so that shards refuse writes. That half
 * is for the writes in progress, and for those that free space. */
bool room_log_is_full(const struct room *r);
/* True if a shard has lacked disk since the last call: the log is to keep no more than it needs. */
bool room_wants_blocks(struct room *r);

#endif
