/* Non-blocking reads: tells a reader that a page is not in the page cache before it touches the
 * page. A page fault would stop the reader's thread until the disk has answered.
 *
 * Asking the system (mincore) costs as much as half of a read from memory, so a reader remembers
 * the pages that it has found there, in a bitmap. A stale bit costs one blocking page fault.
 *
 * If the file is larger than its share of memory, the bitmap is cleared whenever the process has
 * read or written an eighth of the page cache, and at least every five minutes. When a read then
 * finds a page in memory, it reports that use to the system, which would otherwise evict the pages
 * of such a file in the order of their arrival, however hot they are. Reads are
 * slower for a while after that, so the files clear their bitmaps at different times.
 *
 * Thread: the reader's. */
#ifndef STORAGE_KV_KV_COLD_H
#define STORAGE_KV_KV_COLD_H

#include "storage/kv/kv.h"

/* It belongs to one reader, and is zeroed at first. */
struct kv_cold {
    struct kv_env *env;
    /* A bit for each of so many pages, and then for each page of their checksums. 0: the bitmap
     * is not mapped. */
    uint64_t pages;
    uint64_t *recent;
    /* The period in which the bitmap was last cleared, and how far this reader's periods are
     * shifted, in 256ths of their length. */
    uint64_t period;
    uint8_t phase;
    /* What the last failed check has missed. */
    uint64_t missed, missed_count;
};

/* Returns false if there is no address space for the bitmap. */
bool kv_cold_begin(struct kv_cold *c, struct kv_env *e);
void kv_cold_end(struct kv_cold *c);

static inline bool kv_cold_has_bit(const struct kv_cold *c, uint64_t bit)
{
    return c->recent[bit / 64] >> bit % 64 & 1;
}
static inline bool kv_cold_is_recent(const struct kv_cold *c, uint64_t number)
{
    return number < c->pages && kv_cold_has_bit(c, number);
}
bool kv_cold_check(struct kv_cold *c, uint64_t number, uint64_t count);
/* True if that page can be touched without waiting. It is the first of `count` pages that are read
 * together. */
static inline bool kv_cold_is_ready(struct kv_cold *c, uint64_t number, uint64_t count)
{
    return kv_cold_is_recent(c, number) || kv_cold_check(c, number, count);
}

#endif
