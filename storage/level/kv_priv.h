/* Shared by kv.c, kv_copy.c and kv_fault.c. */
#ifndef STORAGE_LEVEL_KV_PRIV_H
#define STORAGE_LEVEL_KV_PRIV_H

#include "storage/level/kv.h"

#include <lmdb.h>

enum { KV_PATH_BYTES = 1024 };

#define KV_DBI_NONE 0 /* a handle that LMDB keeps for itself */

struct kv_env {
    MDB_env *env;
    /* By slot: the handle, or KV_DBI_NONE. Written with release, read with acquire. */
    uint32_t *dbi;
    uint32_t slots_max, open_max;
    size_t map_bytes;
    size_t page_bytes; /* 0: pages are not aligned in memory */
    /* Where the file begins in memory; NULL: not known yet. Atomic. */
    const uint8_t *map;
    /* Of the writer (kv_ahead.c): what its thread had waited for when it began, what was read for
     * its transactions, and how many of them are still to ask ahead. */
    struct kv_waits {
        uint64_t count, bytes;
    } waits;
    uint64_t read_bytes;
    uint32_t asking;
    /* True if the file is larger than memory. Atomic. */
    bool is_large;
    /* NULL, or the copy that is being made. Only who has the write transaction looks at it. */
    struct kv_copy *copy;
    int lock_fd;
    /* The last failure, an LMDB or errno number, for messages only. */
    int error;
    /* Atomic: kv_fault_note() was called for an error. */
    bool noted;
    char directory[KV_PATH_BYTES];
};

/* Returns our error for one of LMDB or the system, and keeps it for kv_error_text(). */
err_t kv_translate(struct kv_env *e, int rc);

/* Does what kv_next() does, and asks for nothing ahead. */
err_t kv_next_quietly(struct kv_cursor *c, struct bytes *key_out, struct bytes *value_out);

void kv_copy_note(struct kv_copy *c, uint32_t slot, struct bytes key);
/* The writer calls this before it changes an entry, or with BYTES_NULL a whole slot. */
static inline void kv_note(const struct kv_env *e, uint32_t slot, struct bytes key)
{
    if (__builtin_expect(e->copy != NULL, 0))
        kv_copy_note(e->copy, slot, key);
}

struct kv_env *kv_txn_env(const struct kv_txn *t);
MDB_txn *kv_txn_lmdb(const struct kv_txn *t);

#endif
