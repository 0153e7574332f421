/* Pages asked for before they are read, where a file is larger than memory. A page of LMDB that is
 * not in memory is read when somebody touches it, and the thread waits for the disk; who knows
 * which keys come next can have many of them read at once instead.
 *
 * The system reads much around each page that it waits for. That is good after a start, as all will
 * soon be in memory, and bad when it throws out what was needed: once a file is larger than its
 * part of the memory, or its flushes have read more than all of it, nothing is read around any
 * more, and what comes next is asked for. */
#ifndef STORAGE_KV_KV_AHEAD_H
#define STORAGE_KV_KV_AHEAD_H

#include "storage/kv/kv.h"

/* Sets the size of the page cache that the process may count on, and the number of data files that
 * share it equally. Call it before any file is opened. Without it, there is no limit. */
void kv_ahead_share_memory(size_t bytes, uint32_t files);
/* Measures how much of a request for pages the file system of this directory reads into the page
 * cache, and makes kv_pages_ask() split its requests at that size. Also measures kv_pages_around().
 * Returns false if the file system reads nothing, as ZFS does, or if the measurement fails: nobody
 * should then wait for requested pages to arrive. It writes no data, and does not wait for the
 * disk. Call it before other threads use any file. After false, errno is the error of the failed
 * call, or 0 if none has failed. */
bool kv_ahead_probe(const char *directory);
/* Checks whether the file is larger than its share. Call it after opening, and after a commit. */
void kv_ahead_look_at_size(struct kv_env *e);
/* Counts bytes that enter the page cache, and so may evict others. Any thread may call it. */
void kv_cache_note_turnover(uint64_t bytes);
/* Returns how many eighths of the page cache these bytes add up to, with a head start of
 * phase / 256 of an eighth. */
uint64_t kv_cache_turnover_eighths(uint8_t phase);
/* Returns a phase. Those of any number of consecutive calls are spread evenly. */
uint8_t kv_cache_next_phase(void);

struct kv_file;

/* Has the system read pages of the file, without waiting for them. */
void kv_pages_ask(const struct kv_file *f, uint64_t number, uint64_t count);
/* Returns how many pages a page fault reads at once in a file that fits in memory: at least one,
 * and at most 128 KiB. */
uint64_t kv_pages_around(const struct kv_file *f);
/* True if a page of the file is in the page cache, or if the system does not tell. */
bool kv_page_is_in_memory(const struct kv_file *f, uint64_t number);
/* Tells the system that a page in the page cache is in use, so that it is kept longer than pages
 * that were read only once. */
void kv_page_mark_used(const struct kv_file *f, uint64_t number);

/* How a slot's tree was at the last commit before the transaction began. Valid until that ends. */
struct kv_ahead {
    /* NULL: there is nothing to ask for. */
    struct kv_file *file;
    uint64_t root, last;
    uint16_t depth;
};

/* Looks the slot up, for a writer. If asking is not worth its price, as what was touched lately was
 * in memory, then kv_ahead_ask() does nothing with *out. */
void kv_ahead_begin(struct kv_txn *t, uint32_t slot, struct kv_ahead *out);
/* Counts what the thread has waited for since the begin, which decides what later ones do. */
void kv_ahead_end(struct kv_txn *t);
/* Has the system read the page in which the key is or belongs, without waiting for it; but for the
 * pages that lead there, which are few. */
void kv_ahead_ask(struct kv_ahead *a, struct bytes key);

/* The largest window: how many pages a scan asks for at once. */
enum { KV_SCAN_PAGES = 64 };
/* Of a cursor that has come to the page of the key, and goes on from there: has the system read the
 * `window` pages that follow. Returns how many are in memory now, or being read. */
uint32_t kv_ahead_scan(struct kv_txn *t, uint32_t slot, struct bytes key, uint32_t window);
/* Does the same for values that have pages of their own, and returns after how many entries it
 * should be called again. *until gets the key of about that entry, if the file is large. */
uint32_t kv_ahead_values(struct kv_txn *t, uint32_t slot, struct bytes key, uint32_t window,
                         struct buf *until);
/* Has the system read such a value, which a cursor has returned. */
void kv_ahead_value(struct kv_ahead *a, struct bytes value);

/* Has the system read all pages of a value that is about to be read, if it would read them one at a
 * time otherwise. */
void kv_ahead_whole_value(struct kv_txn *t, struct bytes value);

/* For tests: does what kv_ahead_begin() does, whatever is in memory. */
void kv_ahead_open(struct kv_txn *t, uint32_t slot, struct kv_ahead *out);
/* Returns that page, or NULL if it cannot be told. */
const uint8_t *kv_ahead_page(const struct kv_ahead *a, struct bytes key);

#endif
