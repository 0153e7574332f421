/* Transactions and single entries. See kv.h.
 *
 * The writer works through LMDB, which reads no page before kv_guard.c has checked it. A reader
 * holds a transaction of LMDB only so that its pages are not used again, and reads them itself
 * (kv_tree.h). It sees the last sealed commit (kv_seal.c), which may be the one before that of its
 * transaction; LMDB keeps the pages of that one too.
 *
 * Handles of slots are only made by a writer's kv_slot_create(), and at open. They are published,
 * with release order, after the commit. */
#include "storage/kv/kv_ahead.h"
#include "storage/kv/kv_patch.h"
#include "storage/kv/kv_priv.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/statvfs.h>

/* Less free space than this is a full disk, whatever the system call said: LMDB turns a short write
 * into EIO. */
#define FREE_BYTES_MIN (1u << 20)

err_t kv_of_errno(int error)
{
    return error == ENOSPC || error == EDQUOT || error == EFBIG ? ERR_DISK_FULL : ERR_IO;
}

err_t kv_translate(struct kv_env *e, int rc)
{
    __atomic_store_n(&e->error, rc, __ATOMIC_RELAXED);
    switch (rc) {
    case MDB_SUCCESS: return OK;
    case MDB_NOTFOUND: return ERR_NOT_FOUND;
    case MDB_MAP_FULL: return ERR_DISK_FULL;
    case MDB_TXN_FULL:
    case MDB_DBS_FULL:
    case MDB_READERS_FULL: return ERR_FULL;
    case MDB_CURSOR_FULL: /* pages that lead to each other */
    case MDB_CORRUPTED:
    case MDB_PAGE_NOTFOUND: kv_set_damaged(e); return ERR_CORRUPT;
    case MDB_INVALID:
    case MDB_VERSION_MISMATCH: return ERR_CORRUPT;
    default: break;
    }
    if (rc == EIO) {
        struct statvfs v;
        if (statvfs(e->directory, &v) == 0 && v.f_blocks &&
            (uint64_t)v.f_bavail * v.f_frsize < FREE_BYTES_MIN)
            return ERR_DISK_FULL;
    }
    return kv_of_errno(rc);
}

const char *kv_error_text(const struct kv_env *e)
{
    return mdb_strerror(__atomic_load_n(&e->error, __ATOMIC_RELAXED));
}

bool kv_slot_dbi(const struct kv_txn *t, uint32_t slot, MDB_dbi *out)
{
    if (t->is_writer)
        for (size_t i = 0; i < t->created_count; i++)
            if (t->created[i].slot == slot) {
                *out = t->created[i].dbi;
                return true;
            }
    if (slot >= t->env->slots_max)
        return false;
    *out = __atomic_load_n(&t->env->dbi[slot], __ATOMIC_ACQUIRE);
    return *out != KV_DBI_NONE;
}

size_t kv_bytes(const struct kv_env *e)
{
    MDB_envinfo info;
    MDB_stat st;
    if (mdb_env_info(e->env, &info) != 0 || mdb_env_stat(e->env, &st) != 0)
        return 0;
    return (info.me_last_pgno + 1) * st.ms_psize;
}

uint64_t kv_written_bytes(const struct kv_env *e)
{
    return __atomic_load_n(&e->written_pages, __ATOMIC_RELAXED) * e->file.page_bytes;
}

uint64_t kv_written_stretches(const struct kv_env *e)
{
    return __atomic_load_n(&e->written_stretches, __ATOMIC_RELAXED);
}

size_t kv_map_bytes(const struct kv_env *e)
{
    return e->map_bytes;
}

/* A reader tells writers which commit it holds through LMDB's table of readers, which LMDB writes
 * and reads without any ordering. So there is a fence at three places:
 *
 *   1. between a reader's entry in the table and its look at the sealed commit;
 *   2. between the seal and the next writer's look at the table. With 1, either the writer sees
 *      the entry, or the reader sees the new commit, whose pages that writer leaves alone;
 *   3. between a reader's last look at a page and the removal of its entry (release is enough).
 *
 * The thread sanitizer supports no fences, and sees neither the table nor LMDB's writes. */
#ifdef __SANITIZE_THREAD__
#define FENCE(order) ((void)0)
#else
#define FENCE(order) __atomic_thread_fence(order)
#endif

err_t kv_reader_new(struct kv_env *e, struct kv_txn **out)
{
    MDB_txn *txn = NULL; /* nobody reuses the pages of an immutable file */
    if (e->env)
        TRY(kv_translate(e, mdb_txn_begin(e->env, NULL, MDB_RDONLY, &txn)));
    mdb_txn_reset(txn);
    struct kv_txn *t = xcalloc(1, sizeof *t);
    *t = (struct kv_txn){.env = e, .txn = txn, .is_reset = true};
    *out = t;
    return OK;
}

err_t kv_reader_renew(struct kv_txn *t)
{
    ensure(!t->is_writer && t->is_reset);
    if (t->txn) {
        TRY(kv_translate(t->env, mdb_txn_renew(t->txn)));
        FENCE(__ATOMIC_SEQ_CST); /* 1 */
    }
    t->is_reset = t->has_met_damage = false;
    t->renewals++;
    t->names = kv_sealed_names(t->env);
    t->paths_made = 0;
    kv_reader_age(t);
    return OK;
}

void kv_reader_leave_cold(struct kv_txn *t, bool is_on)
{
    t->leaves_cold = is_on && (t->cold.pages || kv_cold_begin(&t->cold, t->env)) ? &t->cold : NULL;
    if (is_on)
        t->cold.missed_count = 0;
}

void kv_reader_reset(struct kv_txn *t)
{
    if (t->is_reset)
        return;
    FENCE(__ATOMIC_RELEASE); /* 3 */
    mdb_txn_reset(t->txn);
    t->is_reset = true;
}

void kv_reader_free(struct kv_txn *t)
{
    if (!t)
        return;
    kv_reader_reset(t);
    mdb_txn_abort(t->txn);
    kv_cold_end(&t->cold);
    free(t);
}

size_t kv_slots_bytes(struct kv_txn *t)
{
    size_t bytes = 0;
    for (uint32_t slot = 0; slot < t->env->slots_max; slot++)
        bytes += kv_slot_bytes(t, slot);
    return bytes;
}

/* Takes LMDB's write lock. Whoever gets it first after a commit seals that commit. */
static err_t begin_sealed(struct kv_env *e, MDB_txn **txn)
{
    TRY(kv_translate(e, mdb_txn_begin(e->env, NULL, 0, txn)));
    uint64_t last = mdb_txn_id(*txn) - 1;
    int rc = last == e->sealed ? 0 : kv_seal(e, *txn, last);
    if (rc != 0)
        mdb_txn_abort(*txn);
    return kv_translate(e, rc);
}

static err_t begin_guarded(struct kv_env *e, MDB_txn **txn)
{
    TRY(begin_sealed(e, txn));
    err_t err = kv_guard_begin(e);
    if (err != OK)
        mdb_txn_abort(*txn);
    return err;
}

err_t kv_write_begin(struct kv_env *e, struct kv_txn **out)
{
    MDB_txn *txn;
    kv_work_begin(e->directory);
    err_t err = begin_guarded(e, &txn);
    if (err == ERR_BUSY)
        err = begin_guarded(e, &txn);
    if (err != OK) {
        kv_work_end();
        return err;
    }
    FENCE(__ATOMIC_SEQ_CST); /* 2 */
    struct kv_txn *t = xcalloc(1, sizeof *t);
    *t = (struct kv_txn){.env = e, .txn = txn, .is_writer = true, .names = kv_sealed_names(e)};
    if (kv_bytes(e) + KV_RESERVE_BYTES > e->map_bytes) {
        size_t bytes = kv_slots_bytes(t);
        t->bytes_max = bytes > e->map_bytes ? bytes : e->map_bytes;
    }
    *out = t;
    return OK;
}

static void end_writer(struct kv_txn *t)
{
    free(t->created);
    free(t);
    kv_work_end();
}

bool kv_has_met_damage(const struct kv_txn *t)
{
    return t->has_met_damage;
}

err_t kv_write_commit(struct kv_txn *t)
{
    struct kv_env *e = t->env;
    if (t->has_met_damage) {
        kv_write_abort(t);
        return ERR_CORRUPT;
    }
    if (t->bytes_max && kv_slots_bytes(t) > t->bytes_max) {
        kv_write_abort(t);
        return kv_translate(e, MDB_MAP_FULL);
    }
    uint64_t commit = mdb_txn_id(t->txn);
    kv_sums_sync(&e->file.sums);
    kv_note_commit(e, 0);
    err_t err = kv_translate(e, mdb_txn_commit(t->txn));
    if (err == OK)
        kv_note_commit(e, kv_last_commit(e) + 1);
    if (err == OK && __atomic_load_n(&e->sealed, __ATOMIC_ACQUIRE) < commit &&
        kv_last_commit(e) >= commit && (err = begin_sealed(e, &t->txn)) == OK)
        mdb_txn_abort(t->txn);
    if (err == OK && !e->is_draft)
        kv_ahead_look_at_size(e);
    for (size_t i = 0; i < t->created_count && err == OK; i++)
        __atomic_store_n(&e->dbi[t->created[i].slot], t->created[i].dbi, __ATOMIC_RELEASE);
    end_writer(t);
    return err == ERR_NOT_FOUND || err == ERR_FULL ? ERR_IO : err;
}

void kv_write_abort(struct kv_txn *t)
{
    mdb_txn_abort(t->txn);
    end_writer(t);
}

err_t kv_slot_create(struct kv_txn *t, uint32_t slot)
{
    MDB_dbi dbi;
    if (kv_slot_dbi(t, slot, &dbi))
        return OK;
    if (slot >= t->env->slots_max)
        return ERR_FULL;
    kv_note(t->env, slot, BYTES_NULL);
    char name[16];
    snprintf(name, sizeof name, "s%u", slot);
    TRY(kv_translate(t->env, mdb_dbi_open(t->txn, name, MDB_CREATE, &dbi)));
    t->created = xrealloc(t->created, (t->created_count + 1) * sizeof *t->created);
    t->created[t->created_count++] = (struct created){slot, dbi};
    return OK;
}

err_t kv_slot_empty(struct kv_txn *t, uint32_t slot)
{
    MDB_dbi dbi;
    kv_note(t->env, slot, BYTES_NULL);
    if (!kv_slot_dbi(t, slot, &dbi))
        return OK;
    TRY(kv_guard_slot(t, slot));
    return kv_translate(t->env, mdb_drop(t->txn, dbi, 0));
}

err_t kv_slot_cut(struct kv_txn *t, uint32_t slot, size_t bytes)
{
    enum { NODE_BYTES = 10 }; /* what LMDB adds to an entry */
    uint8_t first[KV_KEY_MAX] = {0};
    struct kv_cursor *cursor = NULL;
    struct bytes key = bytes_of(first, 1), value;
    err_t err = kv_cursor_new(t, slot, &cursor);
    for (size_t cut = 0;
         err == OK && cut < bytes && (err = kv_seek(cursor, key, &key, &value)) == OK;) {
        cut += key.n + value.n + NODE_BYTES;
        key.p = memcpy(first, key.p, key.n);
        err = kv_del(t, slot, key);
    }
    kv_cursor_free(cursor);
    /* Until it is emptied, a slot still counts the pages that a patch has left behind. */
    return err == ERR_NOT_FOUND ? kv_slot_empty(t, slot) : err;
}

size_t kv_slot_bytes(struct kv_txn *t, uint32_t slot)
{
    MDB_dbi dbi;
    MDB_stat st;
    const uint8_t *record;
    size_t page_bytes = t->env->file.page_bytes;
    if (!kv_slot_dbi(t, slot, &dbi))
        return 0;
    if (t->is_writer)
        return mdb_stat(t->txn, dbi, &st) != 0
                   ? 0
                   : (st.ms_branch_pages + st.ms_leaf_pages + st.ms_overflow_pages) * page_bytes;
    if (kv_of_tree(t->env, kv_tree_find_slot(&t->env->file, t->names, slot, NULL, &record)) != OK)
        return 0;
    const uint8_t *counts = record + KV_RECORD_COUNTS;
    return (kv_u64(counts) + kv_u64(counts + 8) + kv_u64(counts + 16)) * page_bytes;
}

static err_t get_written(struct kv_txn *t, uint32_t slot, struct bytes key, struct bytes *value)
{
    MDB_dbi dbi;
    MDB_val k = kv_val_of(key), v;
    if (!kv_slot_dbi(t, slot, &dbi))
        return ERR_NOT_FOUND;
    TRY(kv_guard_read(t, slot, key));
    int rc = mdb_get(t->txn, dbi, &k, &v);
    if (rc != MDB_SUCCESS)
        return rc == MDB_NOTFOUND ? ERR_NOT_FOUND : kv_translate(t->env, rc);
    *value = kv_bytes_of(&v);
    return OK;
}

err_t kv_get_committed(struct kv_txn *t, uint32_t slot, struct bytes key, struct bytes *value)
{
    struct kv_path *p;
    TRY(kv_txn_path(t, slot, &p));
    TRY(kv_of_path(t, slot, p, kv_path_seek(p, key)));
    if (!bytes_equal(kv_node_key(kv_path_node(p)), key))
        return ERR_NOT_FOUND;
    *value = kv_node_value(p->file, kv_path_node(p));
    return OK;
}

err_t kv_get(struct kv_txn *t, uint32_t slot, struct bytes key, struct bytes *value)
{
    TRY(t->is_writer ? get_written(t, slot, key, value) : kv_get_committed(t, slot, key, value));
    *value = kv_checked(t, slot, key, *value);
    return OK;
}

struct bytes kv_checked_as(struct kv_txn *t, uint32_t slot, struct bytes key, struct bytes value,
                           const uint32_t *version)
{
    struct kv_file *f = &t->env->file;
    struct bytes committed;
    uintptr_t offset = (uintptr_t)value.p - (uintptr_t)f->map;
    uint64_t page = offset >> __builtin_ctzl(f->page_bytes);
    /* Other values were checked with their leaf, or the writer has put them. */
    if ((offset & (f->page_bytes - 1)) != KV_PAGE_HEAD || page >= kv_file_pages(f))
        return value;
    if (__builtin_expect(value.n > f->page_bytes, 0))
        kv_ahead_whole_value(t, value);
    if (kv_value_is_current(f, page, value, KV_TREE_SLOT, version))
        return value;
    /* A very large transaction writes some of its pages before it commits. */
    err_t err = t->is_writer ? kv_get_committed(t, slot, key, &committed) : ERR_CORRUPT;
    bool is_own = err == ERR_NOT_FOUND || (err == OK && committed.p != value.p);
    return is_own ? value : bytes_of(value.p, 0);
}

static bool is_far(uintptr_t a, uintptr_t b)
{
    return a - b + KV_MAP_PAGE_BYTES > 2 * KV_MAP_PAGE_BYTES;
}

/* LMDB reuses the buffers of pages without clearing them. What follows a value in its one overflow
 * page would be a part of another slot, which a clone must not have (kv_clone.h). */
static void copy_value(const struct kv_txn *t, struct bytes key, struct bytes value, uint8_t *to)
{
    size_t room = t->env->file.page_bytes - KV_PAGE_HEAD, node_bytes_max = room / 4 * 2 - 2;
    if (value.n)
        memcpy(to, value.p, value.n);
    if (KV_NODE_HEAD + key.n + value.n <= node_bytes_max || value.n >= room)
        return;
    ensure(kv_u16(to - KV_PAGE_HEAD + KV_AT_FLAGS) & KV_OVERFLOW);
    memset(to + value.n, 0, room - value.n);
}

err_t kv_put(struct kv_txn *t, uint32_t slot, struct bytes key, struct bytes value)
{
    MDB_dbi dbi;
    ensure(kv_slot_dbi(t, slot, &dbi));
    TRY(kv_guard_change(t, slot, key));
    kv_note(t->env, slot, key);
    MDB_val k = kv_val_of(key), v = {value.n, NULL};
    int rc = mdb_put(t->txn, dbi, &k, &v, MDB_RESERVE);
    if (rc != MDB_SUCCESS)
        return kv_translate(t->env, rc);
    copy_value(t, key, value, v.mv_data);
    /* A page of the transaction lies where malloc put it: what is a page away is in another one. */
    uintptr_t at = (uintptr_t)v.mv_data;
    if (is_far(at, t->last_put[0])) {
        t->pages += is_far(at, t->last_put[1]);
        t->last_put[1] = t->last_put[0];
    }
    t->last_put[0] = at;
    return OK;
}

err_t kv_append(struct kv_txn *t, uint32_t slot, struct bytes key, struct bytes value)
{
    MDB_dbi dbi;
    ensure(kv_slot_dbi(t, slot, &dbi));
    TRY(kv_guard_change(t, slot, key));
    kv_note(t->env, slot, key);
    MDB_val k = kv_val_of(key), v = {value.n, NULL};
    TRY(kv_translate(t->env, mdb_put(t->txn, dbi, &k, &v, MDB_APPEND | MDB_RESERVE)));
    copy_value(t, key, value, v.mv_data);
    return OK;
}

void kv_write_expect(struct kv_txn *t, uint64_t pages)
{
    t->pages += pages;
}

uint64_t kv_write_pages(const struct kv_txn *t)
{
    return t->pages;
}

err_t kv_del(struct kv_txn *t, uint32_t slot, struct bytes key)
{
    MDB_dbi dbi;
    if (!kv_slot_dbi(t, slot, &dbi))
        return ERR_NOT_FOUND;
    TRY(kv_guard_delete(t, slot, key));
    kv_note(t->env, slot, key);
    MDB_val k = kv_val_of(key);
    return kv_translate(t->env, mdb_del(t->txn, dbi, &k, NULL));
}
