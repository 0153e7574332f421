/* Steps of a reader's cursor from entry to entry within a page of LMDB, as its data files have them
 * since version 0.9.0. mdb_cursor_get() takes five times as long for the same, and a scan does
 * little else. Pure. */
#ifndef STORAGE_LEVEL_KV_WALK_H
#define STORAGE_LEVEL_KV_WALK_H

#include "cql/base/bytes.h"

struct kv_walk {
    const uint8_t *page; /* NULL: it stands nowhere */
    uint16_t page_bytes;
    uint16_t at, count; /* entries */
};

/* Stands at the entry whose key LMDB has shown at `key`, in a page of the file; or nowhere, if the
 * page is no leaf of the usual form. page_bytes: a power of two, up to 32768, to which pages are
 * aligned in memory; 0: they are not. */
void kv_walk_begin(struct kv_walk *w, size_t page_bytes, const uint8_t *key);
/* Goes to the next entry (step 1) or the one before (-1). False: LMDB is to be asked, as the page
 * ends there, or the entry is a large one or damaged; then nothing was done. */
bool kv_walk_step(struct kv_walk *w, int step, struct bytes *key, struct bytes *value);
/* Returns the key of the entry that it stands at. */
struct bytes kv_walk_key(const struct kv_walk *w);

#endif
