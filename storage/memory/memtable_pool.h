/* The memory that the memtables of a node's shards share, and whose turn it is to be flushed.
 *
 * Rows of a shard lie all over its file, so a flush of a large table writes nearly every page of
 * it, however few rows it brings. Hence few, large flushes: while there is room none begins, then
 * the largest memtable goes, one shard after another. Shards that are written alike then stand at
 * different heights, and each takes along four times as much as if all had equal parts, filled and
 * flushed together.
 *
 * When rows come faster than they go, writes are let in as the flush proceeds, so that they wait
 * for a transaction of it and not for its end: what of a frozen memtable is not written yet counts
 * twice, as the room that the next flush will need. One shard that is written more than others is
 * flushed at an eighth of the memory, and held back when a quarter is not written yet: the flush of
 * a larger memtable would take too long to be waited for.
 *
 * With several flush threads, flushes begin earlier, so that there is room for all threads to work.
 * A memtable that is being flushed counts as gone when the next one is chosen. Flushes therefore
 * begin at even intervals, and overlap only as much as the rate of writes requires.
 *
 * A member is a shard. Its calls come from its own thread, but for memtable_pool_written(), which
 * is the flush's. The pool has no locks. */
#ifndef STORAGE_MEMORY_MEMTABLE_POOL_H
#define STORAGE_MEMORY_MEMTABLE_POOL_H

#include "cql/base/err.h"

struct memtable_pool;

/* Returns a pool, never NULL, which must outlive its members' stores. */
struct memtable_pool *memtable_pool_new(size_t bytes_max, uint32_t members);
/* Says how many flushes can run at the same time, if more than one. Call it before any write. */
void memtable_pool_set_threads(struct memtable_pool *p, uint32_t threads);
void memtable_pool_free(struct memtable_pool *p);

/* Says how large a member's active memtable is now. It is called with each write, and costs next to
 * nothing while the size is what it was. */
void memtable_pool_set(struct memtable_pool *p, uint32_t member, size_t bytes);
/* Says that the member's active memtable is the frozen one from now on. */
void memtable_pool_freeze(struct memtable_pool *p, uint32_t member);
/* Says that a flush of the frozen memtable begins. */
void memtable_pool_flush(struct memtable_pool *p, uint32_t member);
/* Says that the flush has written `done` of all its entries. */
void memtable_pool_written(struct memtable_pool *p, uint32_t member, size_t done, size_t all);
/* Says that the flush has ended: the frozen memtable was freed, or is to be flushed again. */
void memtable_pool_flushed(struct memtable_pool *p, uint32_t member, bool freed);

/* True if the member must take no write now. */
bool memtable_pool_is_full(const struct memtable_pool *p, uint32_t member);
/* True if that will soon be so: a flush under way is to hurry. */
bool memtable_pool_is_filling(const struct memtable_pool *p, uint32_t member);
/* True if the member is to be flushed now. O(members) when there is little room. Any thread may
 * ask. */
bool memtable_pool_wants(const struct memtable_pool *p, uint32_t member);
/* True if each thread has a flush: what is not urgent waits. */
bool memtable_pool_is_busy(const struct memtable_pool *p);

#endif
