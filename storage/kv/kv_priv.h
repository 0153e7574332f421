/* Shared by the files kv*.c. */
#ifndef STORAGE_KV_KV_PRIV_H
#define STORAGE_KV_KV_PRIV_H

#include "storage/kv/kv_tree.h"

#include <lmdb.h>
#include <stdio.h>

enum {
    KV_PATH_BYTES = 1024,
    KV_FILE_PATH_BYTES = KV_PATH_BYTES + 64,
    KV_MAP_PAGE_BYTES = 4096, /* for guesses at what is in memory */
};

static inline void kv_path_of(char out[KV_FILE_PATH_BYTES], const char *directory, const char *name)
{
    snprintf(out, KV_FILE_PATH_BYTES, "%s/%s", directory, name);
}

/* Returns 0 or an errno. */
int kv_sync_directory(const char *directory);
/* Writes b at *offset, and advances that. Returns 0 or an errno. */
int kv_write_all(int fd, struct bytes b, uint64_t *offset);

#define KV_DBI_NONE 0 /* a handle that LMDB keeps for itself */

/* Address space beyond kv_options.map_bytes, with a 256th of these: for the copies that a few
 * transactions make of their pages, and for the list of all pages, when they are freed. */
#define KV_RESERVE_BYTES (16u << 20)

struct kv_env {
    /* NULL if the file is immutable (kv_immutable.h); then immutable_bytes is its size. */
    MDB_env *env;
    size_t immutable_bytes;
    /* True for a draft; and written_pages when that was last synced. */
    bool is_draft;
    uint64_t synced_pages;
    /* By slot: the handle, or KV_DBI_NONE. Written with release, read with acquire. */
    uint32_t *dbi;
    uint32_t slots_max, open_max;
    size_t map_bytes;
    /* Its map is NULL as long as the file has no slot. */
    struct kv_file file;
    /* The last commit whose pages have their checksums, and the root and depth of its tree of names
     * in one word. Readers see that commit. Both are atomic. */
    uint64_t sealed, sealed_names;
    /* For kv_seal(): a bit for each page, all clear between its calls. */
    uint64_t *changed;
    size_t bitmaps_bytes;
    /* How many pages the map has room for. */
    uint64_t pages_max;
    /* How many pages all commits have written, and in how many stretches. Atomic. */
    uint64_t written_pages, written_stretches;
    /* The second at which the checks of pages were last forgotten. */
    int64_t forgotten_s;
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
    /* The number of changes that the copy has not caught up with. Atomic. */
    uint64_t copy_backlog;
    int lock_fd;
    /* The last failure, an LMDB or errno number, for messages only. */
    int error;
    /* Atomic: kv_set_damaged() was called. */
    bool noted;
    char directory[KV_PATH_BYTES];
    /* A key that leads to a damaged page (kv_patch.h). The thread that has claimed the state, which
     * is atomic, fills in the rest. Only the writer reads that. */
    struct {
        enum kv_damage_state { KV_DAMAGE_NONE, KV_DAMAGE_CLAIMED, KV_DAMAGE_KNOWN } state;
        uint32_t slot;
        size_t key_n;
        uint8_t key[KV_KEY_MAX];
    } damage;
    /* See kv_take_patches(). Atomic. */
    uint64_t patches;
};

enum { KV_PATHS = 4 };

struct kv_txn {
    struct kv_env *env;
    MDB_txn *txn;
    bool is_writer, is_reset, has_met_damage;
    uint64_t renewals;
    /* Of a reader: &cold while it leaves cold pages alone, else NULL. */
    struct kv_cold *leaves_cold;
    struct kv_cold cold;
    /* The tree of names of the commit that it sees, or began with. */
    struct kv_tree names;
    /* Places in that commit's trees, of the slots that were used last. */
    struct kv_path paths[KV_PATHS];
    uint32_t path_slots[KV_PATHS];
    size_t paths_made;
    /* The last leaf whose siblings kv_guard_delete() has checked. */
    const uint8_t *guarded_leaf;
    struct created {
        uint32_t slot;
        MDB_dbi dbi;
    } *created; /* by this writer: published at commit */
    size_t created_count;
    /* Where the last values of two pages went: rows and hash trees take turns */
    uintptr_t last_put[2];
    uint64_t pages;
    /* Of a writer: what the slots may take at its commit; 0: they are far from any bound. */
    size_t bytes_max;
};

static inline struct bytes kv_bytes_of(const MDB_val *v)
{
    return bytes_of(v->mv_data, v->mv_size);
}

static inline MDB_val kv_val_of(struct bytes b)
{
    return (MDB_val){b.n, (void *)(uintptr_t)b.p};
}

/* Returns our error for one of the system: ERR_DISK_FULL or ERR_IO. */
err_t kv_of_errno(int error);
/* Returns our error for one of LMDB or the system, and keeps it for kv_error_text(). */
err_t kv_translate(struct kv_env *e, int rc);

/* Returns err, of a function of kv_tree.h. If that is ERR_CORRUPT, the file is noted as damaged. */
static inline err_t kv_of_tree(struct kv_env *e, err_t err)
{
    return __builtin_expect(err == ERR_CORRUPT, 0) ? kv_translate(e, MDB_CORRUPTED) : err;
}

void kv_note_damaged_path(struct kv_txn *t, uint32_t slot, const struct kv_path *p);
/* Returns err, of a move of p in a slot's tree. If that is ERR_CORRUPT, a patch is asked for. */
static inline err_t kv_of_path(struct kv_txn *t, uint32_t slot, const struct kv_path *p, err_t err)
{
    if (__builtin_expect(err == ERR_CORRUPT, 0))
        kv_note_damaged_path(t, slot, p);
    return err;
}
/* Empties the tree of free pages. The caller has LMDB's write transaction, and then aborts it. */
err_t kv_patch_free_tree(struct kv_env *e) MUST_USE;

/* Returns false if there is no such slot. */
bool kv_slot_dbi(const struct kv_txn *t, uint32_t slot, MDB_dbi *out);
/* Writes `in-use`; see kv_open.c. */
void kv_note_commit(struct kv_env *e, uint64_t content);

/* What kv_close() does with an immutable environment. */
void kv_immutable_close(struct kv_env *e);

/* --- kv_seal.c; these return 0, or an error of LMDB or the system --- */

int kv_read_metas(const struct kv_env *e, struct kv_metas *out);
/* Returns the address of the first slot's name in LMDB's map. Its pages must have been checked. */
int kv_first_name(MDB_txn *txn, const uint8_t **out);
/* Stores the checksums of the pages that the last commit wrote, unless they are stored, and lets
 * readers see that commit. txn began after it, has changed nothing, and keeps other writers out. */
int kv_seal(struct kv_env *e, MDB_txn *txn, uint64_t commit);
struct kv_tree kv_sealed_names(const struct kv_env *e);
/* Lets readers see this tree of names. */
void kv_publish_names(struct kv_env *e, struct kv_tree names);
/* Returns the tree of free pages of the last commit. The caller keeps other writers out. */
struct kv_tree kv_sealed_free(const struct kv_env *e);
/* For kv_walk.value: checks a list of free pages. */
bool kv_walk_checks_free(struct kv_walk *w, uint64_t number, struct bytes value,
                         enum kv_tree_kind kind);

/* --- kv_guard.c --- */

/* Returns the slot's tree in the commit that t sees or began with, or ERR_NOT_FOUND. Unless cold
 * is NULL, it may return ERR_WOULD_BLOCK. */
err_t kv_txn_tree(struct kv_txn *t, uint32_t slot, struct kv_cold *cold,
                  struct kv_tree *out) MUST_USE;
/* Returns t's own path in that tree, valid until the next call; or ERR_NOT_FOUND. */
err_t kv_txn_path(struct kv_txn *t, uint32_t slot, struct kv_path **out) MUST_USE;
/* For a writer, before it calls LMDB. Each checks the committed pages that LMDB will read: at the
 * start of a transaction; to find a key, or step from it; to replace it; to delete it; to empty the
 * slot. The first returns ERR_BUSY if it has patched the file, so that LMDB must begin again. */
err_t kv_guard_begin(struct kv_env *e) MUST_USE;
err_t kv_guard_read(struct kv_txn *t, uint32_t slot, struct bytes key) MUST_USE;
err_t kv_guard_change(struct kv_txn *t, uint32_t slot, struct bytes key) MUST_USE;
err_t kv_guard_delete(struct kv_txn *t, uint32_t slot, struct bytes key) MUST_USE;
err_t kv_guard_slot(struct kv_txn *t, uint32_t slot) MUST_USE;

/* Removes the files of a copy or a clone. A finished one keeps its data and its checksums. */
void kv_copy_remove_files(const char *directory, bool keeps_data);
/* Makes the next step fail if the copy includes the slot. It may hold entries that are now lost. */
void kv_copy_note_patch(struct kv_copy *c, uint32_t slot);
void kv_copy_note(struct kv_copy *c, uint32_t slot, struct bytes key);
/* The writer calls this before it changes an entry, or with BYTES_NULL a whole slot. */
static inline void kv_note(const struct kv_env *e, uint32_t slot, struct bytes key)
{
    if (__builtin_expect(e->copy != NULL, 0))
        kv_copy_note(e->copy, slot, key);
}

#endif
