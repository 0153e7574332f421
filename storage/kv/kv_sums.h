/* The checksums of a data file's pages. LMDB's format has no room for them, so they are kept in two
 * files beside it (storage/FORMAT.md):
 *
 *   data.sum       one entry for each page, by page number; written in place and seldom synced
 *   data.sum-log   for each commit since the last sync of data.sum: its entries, and the meta pages
 *
 * Both files can be made again from a sound data file. If they are missing, damaged or cannot be
 * written, checksums become unknown; that is never an error.
 *
 * Any thread may get or adopt a checksum. The other functions are for the holder of the write
 * transaction. */
#ifndef STORAGE_KV_KV_SUMS_H
#define STORAGE_KV_KV_SUMS_H

#include "cql/base/buf.h"

#define KV_SUMS_FILE     "data.sum"
#define KV_SUMS_LOG_FILE "data.sum-log"

enum { KV_SUM_BITS = 24, KV_META_BYTES = 152 };
#define KV_SUM_UNKNOWN UINT32_MAX

/* What LMDB uses of its two meta pages. */
struct kv_metas {
    uint8_t page[2][KV_META_BYTES];
};

struct kv_sums {
    const uint32_t *entries;
    size_t mapped_bytes;
    /* How many entries the file has (atomic), and how many it may get; 0: it is not used. */
    uint64_t count, count_max;
    int fd, log_fd;
    /* Where the log ends, and the checksum of its last record. 0: there is none to go on from. */
    size_t log_bytes;
    uint32_t log_crc;
    bool log_is_synced;
};

/* Opens or creates both files, and replays the log. Returns true, with the meta pages of the last
 * commit that they cover; or false if they cover none. In both cases kv_sums_map() follows. */
bool kv_sums_open(struct kv_sums *s, const char *directory, struct kv_metas *last);
/* Does the same for a draft (kv_immutable.h), whose two files are in memory. Returns 0 or an
 * errno. */
int kv_sums_open_in_memory(struct kv_sums *s);
/* Makes the entries of so many pages readable. */
void kv_sums_map(struct kv_sums *s, uint64_t pages_max);
/* Forgets all checksums, and starts again at the commit of these meta pages. No other thread may
 * use s. */
void kv_sums_reset(struct kv_sums *s, const struct kv_metas *metas, uint64_t pages);
/* Makes both files in another directory, for a clone (kv_clone.h) of the commit of these meta
 * pages, which a reader holds. Any thread may call it. Returns false with errno if that fails. */
bool kv_sums_clone(const struct kv_sums *s, const char *directory, const struct kv_metas *metas);
void kv_sums_close(struct kv_sums *s);

/* The low byte of an entry checks its other three, so that a damaged entry is an unknown one. */
static inline uint32_t kv_sums_entry(uint32_t sum)
{
    return sum << 8 | ((sum ^ sum >> 8 ^ sum >> 16 ^ 0xA5) & 0xFF);
}

/* Returns the checksum of a page, or KV_SUM_UNKNOWN. */
static inline uint32_t kv_sums_get(const struct kv_sums *s, uint64_t page)
{
    if (page >= __atomic_load_n(&s->count, __ATOMIC_ACQUIRE))
        return KV_SUM_UNKNOWN;
    uint32_t entry = load_be32((const uint8_t *)&s->entries[page]);
    return entry == kv_sums_entry(entry >> 8) ? entry >> 8 : KV_SUM_UNKNOWN;
}

/* Stores the checksum of a page in use whose checksum was unknown. */
void kv_sums_adopt(const struct kv_sums *s, uint64_t page, uint32_t sum);

/* Appends a page's checksum to those that kv_sums_commit() is given. */
static inline void kv_sums_add(struct buf *changes, uint64_t page, uint32_t sum)
{
    buf_be64(changes, page << KV_SUM_BITS | sum);
}
/* Stores the checksums of the pages that a commit has written. The file has so many pages now. */
void kv_sums_commit(struct kv_sums *s, const struct kv_metas *metas, uint64_t pages,
                    struct buf *changes);
/* Makes the last kv_sums_commit() durable. To be called before the next commit of the data file:
 * after a power loss, the checksums of one commit can be computed again, but not those of two. */
void kv_sums_sync(struct kv_sums *s);

#endif
