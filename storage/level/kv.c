/* See kv.h. Slot n is the named database "s<n>"; its handle is opened once and kept.
 *
 * Handles are only made by a writer's kv_slot_create() (and at open), and a reader may use one only
 * from the renew after that writer's commit on. `committed` counts handles that are safe: it is
 * raised, with release order, after the commit. */
#include "storage/level/kv_ahead.h"
#include "storage/level/kv_priv.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

enum { READERS_MAX = 16, PAGE_BYTES = 4096 };

/* Less free space than this is a full disk, whatever the system call said: LMDB turns a short write
 * into EIO. */
#define FREE_BYTES_MIN (1u << 20)

/* Address space beyond kv_options.map_bytes, with a 256th of these: for the copies that a few
 * transactions make of their pages, and for the list of all pages, when they are freed. */
#define RESERVE_BYTES (16u << 20)

struct kv_txn {
    struct kv_env *env;
    MDB_txn *txn;
    bool is_writer, is_reset;
    uint64_t renewals;
    struct created {
        uint32_t slot;
        MDB_dbi dbi;
    } * created; /* by this writer: published at commit */
    size_t created_count;
    /* Where the last values of two pages went: rows and hash trees take turns */
    uintptr_t last_put[2];
    uint64_t pages;
    /* Of a writer: what the slots may take at its commit; 0: they are far from any bound. */
    size_t bytes_max;
};

struct kv_cursor {
    MDB_cursor *cursor;
    struct kv_txn *txn;
    uint64_t renewals;
    uint32_t slot;
    /* Of one that goes forward: how many pages of entries to come are in memory, or were asked for;
     * and how many values that have pages of their own. */
    uint32_t ahead, values_ahead;
    /* Of a writer, see kv_cursor_walks(); and the page in memory of the last entry, by number. */
    bool walks;
    uintptr_t page;
};

struct kv_env *kv_txn_env(const struct kv_txn *t)
{
    return t->env;
}

MDB_txn *kv_txn_lmdb(const struct kv_txn *t)
{
    return t->txn;
}

err_t kv_translate(struct kv_env *e, int rc)
{
    __atomic_store_n(&e->error, rc, __ATOMIC_RELAXED);
    switch (rc) {
    case MDB_SUCCESS: return OK;
    case MDB_NOTFOUND: return ERR_NOT_FOUND;
    case MDB_MAP_FULL:
    case ENOSPC:
    case EDQUOT:
    case EFBIG: return ERR_DISK_FULL;
    case MDB_TXN_FULL:
    case MDB_DBS_FULL:
    case MDB_READERS_FULL: return ERR_FULL;
    case MDB_CURSOR_FULL: /* pages that lead to each other */
    case MDB_CORRUPTED:
    case MDB_PAGE_NOTFOUND:
        /* Such a page may as well make it fault: the next start is to look. */
        if (!__atomic_exchange_n(&e->noted, true, __ATOMIC_RELAXED))
            kv_fault_note(e);
        return ERR_CORRUPT;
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
    return ERR_IO;
}

const char *kv_error_text(const struct kv_env *e)
{
    return mdb_strerror(__atomic_load_n(&e->error, __ATOMIC_RELAXED));
}

static struct bytes of_val(const MDB_val *v)
{
    return bytes_of(v->mv_data, v->mv_size);
}

static MDB_val val_of(struct bytes b)
{
    return (MDB_val){b.n, (void *)(uintptr_t)b.p};
}

static bool slot_dbi(const struct kv_txn *t, uint32_t slot, MDB_dbi *out)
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

static err_t lock_directory(struct kv_env *e, struct fail *fail)
{
    char path[KV_PATH_BYTES + 16];
    snprintf(path, sizeof path, "%s/in-use", e->directory);
    e->lock_fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (e->lock_fd < 0)
        return fail_set(fail, ERR_IO, "%s: %s", path, strerror(errno));
    if (flock(e->lock_fd, LOCK_EX | LOCK_NB) != 0)
        return fail_set(fail, ERR_IO, "%s is in use by another process or opened twice",
                        e->directory);
    return OK;
}

/* `in-use` holds one more than the number of the last transaction whose commit went well, 0 while
 * one is under way or after one that did not; it is empty before the first. It is never synced: it
 * is there for the process after one that was killed, which has the same page cache. */
static void note_commit(struct kv_env *e, uint64_t content)
{
    uint8_t note[8];
    store_be64(note, content);
    /* Where it fails, the next open does more than it needs to. */
    (void)!pwrite(e->lock_fd, note, sizeof note, 0);
}

uint64_t kv_last_commit(const struct kv_env *e)
{
    MDB_envinfo info;
    return mdb_env_info(e->env, &info) == 0 ? info.me_last_txnid : 0;
}

/* LMDB writes a meta page when all that it leads to is synced, so the page itself is all that can
 * be in the page cache alone: its write failed, or was under way when the process was killed, and
 * nobody was told. Then both are written again before anything relies on them. */
static int make_metas_durable(struct kv_env *e)
{
    enum { META_BYTES = 512 }; /* one sector: more than LMDB uses */
    uint8_t note[8], meta[META_BYTES];
    uint64_t last = kv_last_commit(e);
    ssize_t noted = pread(e->lock_fd, note, sizeof note, 0);
    if (noted == sizeof note ? load_be64(note) == last + 1 : noted == 0 && last == 0)
        return 0;
    MDB_stat st;
    int fd, rc = mdb_env_stat(e->env, &st);
    if (rc == 0)
        rc = mdb_env_get_fd(e->env, &fd);
    for (off_t i = 0; i < 2 && rc == 0; i++) {
        ssize_t n = pread(fd, meta, sizeof meta, i * (off_t)st.ms_psize);
        if (n == sizeof meta)
            n = pwrite(fd, meta, sizeof meta, i * (off_t)st.ms_psize);
        if (n != sizeof meta)
            rc = n < 0 ? errno : EIO;
    }
    if (rc == 0 && fdatasync(fd) != 0)
        rc = errno;
    if (rc == 0)
        note_commit(e, last + 1);
    return rc;
}

/* LMDB would leave its file open in programs that the process starts. */
static int keep_from_children(struct kv_env *e)
{
    int fd, rc = mdb_env_get_fd(e->env, &fd);
    return rc == 0 && fcntl(fd, F_SETFD, FD_CLOEXEC) != 0 ? errno : rc;
}

/* The number of a slot's name; false for a name that is not ours. */
static bool slot_of_name(const MDB_val *name, uint32_t slots_max, uint32_t *out)
{
    const uint8_t *p = name->mv_data;
    uint32_t n = 0;
    if (name->mv_size < 2 || name->mv_size > 9 || p[0] != 's')
        return false;
    for (size_t i = 1; i < name->mv_size; i++) {
        if (p[i] < '0' || p[i] > '9')
            return false;
        n = n * 10 + (uint32_t)(p[i] - '0');
    }
    *out = n;
    return n < slots_max;
}

/* Opens the handle of every slot there is. */
static int open_slots(struct kv_env *e)
{
    MDB_txn *txn;
    MDB_dbi names;
    MDB_cursor *cursor;
    int rc = mdb_txn_begin(e->env, NULL, MDB_RDONLY, &txn);
    if (rc != 0)
        return rc;
    rc = mdb_dbi_open(txn, NULL, 0, &names);
    if (rc == 0)
        rc = mdb_cursor_open(txn, names, &cursor);
    if (rc != 0) {
        mdb_txn_abort(txn);
        return rc;
    }
    MDB_val key, value;
    while (rc == 0 && (rc = mdb_cursor_get(cursor, &key, &value, MDB_NEXT)) == 0) {
        uint32_t slot;
        char name[16];
        MDB_dbi dbi;
        if (!slot_of_name(&key, e->slots_max, &slot)) {
            rc = MDB_INVALID;
            break;
        }
        snprintf(name, sizeof name, "s%u", slot);
        rc = mdb_dbi_open(txn, name, 0, &dbi);
        if (rc == 0)
            e->dbi[slot] = dbi;
    }
    mdb_cursor_close(cursor);
    if (rc != MDB_NOTFOUND) {
        mdb_txn_abort(txn);
        return rc;
    }
    return mdb_txn_commit(txn);
}

/* A data file too short for what its newest meta page says is in it would fault at the first read
 * of a missing page. Pages at the very end may never have been written (allocated and freed in one
 * transaction), so only a clear lack is told here. */
static bool file_is_cut(struct kv_env *e)
{
    MDB_envinfo info;
    MDB_stat st;
    struct stat file;
    int fd;
    if (mdb_env_info(e->env, &info) != 0 || mdb_env_stat(e->env, &st) != 0 ||
        mdb_env_get_fd(e->env, &fd) != 0 || fstat(fd, &file) != 0)
        return true;
    size_t pages_written = (size_t)file.st_size / st.ms_psize;
    return pages_written < 2 || pages_written < info.me_last_pgno / 2;
}

/* LMDB met what it thinks impossible, and aborts after this. */
static void on_assert(MDB_env *env, const char *what)
{
    (void)what;
    kv_fault_note(mdb_env_get_userctx(env));
}

static err_t open_env(struct kv_env *e, const struct kv_options *o, struct fail *fail)
{
    if (mkdir(e->directory, 0700) != 0 && errno != EEXIST)
        return fail_set(fail, ERR_IO, "%s: %s", e->directory, strerror(errno));
    TRY(lock_directory(e, fail));
    size_t map_bytes = o->map_bytes;
    if (map_bytes == 0)
#ifdef HELENUS_SANITIZED
        map_bytes = (size_t)1 << 30;
#else
        map_bytes = (size_t)64 << 30;
#endif
    map_bytes = (map_bytes + 4095) & ~(size_t)4095;
    e->map_bytes = map_bytes;
    kv_copy_remove_rests(e->directory);
    MDB_stat st = {0};
    int rc = mdb_env_create(&e->env);
    if (rc == 0) {
        mdb_env_set_userctx(e->env, e);
        rc = mdb_env_set_assert(e->env, on_assert);
    }
    if (rc == 0)
        rc = mdb_env_set_mapsize(e->env, map_bytes + RESERVE_BYTES + (map_bytes >> 20 << 12));
    if (rc == 0)
        rc = mdb_env_set_maxdbs(e->env, e->open_max);
    if (rc == 0)
        rc = mdb_env_set_maxreaders(e->env, READERS_MAX);
    if (rc == 0)
        rc = mdb_env_open(e->env, e->directory, MDB_NOTLS, 0600);
    if (rc == 0)
        rc = keep_from_children(e);
    if (rc == 0) {
        /* Slots of readers that a killed process left behind would pin old pages. */
        int dead;
        rc = mdb_reader_check(e->env, &dead);
    }
    if (rc == 0 && file_is_cut(e))
        return fail_set(fail, ERR_CORRUPT, "%s/data.mdb is shorter than its header says",
                        e->directory);
    if (rc == 0)
        rc = mdb_env_stat(e->env, &st);
    if (rc == 0) {
        /* A file that was made on a machine with larger pages lies where this one's pages begin. */
        e->page_bytes = st.ms_psize <= (size_t)sysconf(_SC_PAGESIZE) ? st.ms_psize : 0;
        rc = make_metas_durable(e);
    }
    if (rc == 0)
        rc = open_slots(e);
    if (rc == 0)
        return OK;
    err_t err = kv_translate(e, rc);
    if (err == ERR_NOT_FOUND || err == ERR_FULL)
        err = ERR_IO;
    return fail_set(fail, err, "%s/data.mdb: %s", e->directory, mdb_strerror(rc));
}

err_t kv_open(const struct kv_options *o, struct kv_env **out, struct fail *fail)
{
    size_t n = strlen(o->directory);
    if (n >= KV_PATH_BYTES)
        return fail_set(fail, ERR_IO, "%s: the path is too long", o->directory);
    struct kv_env *e = calloc(1, sizeof *e);
    ensure(e != NULL);
    memcpy(e->directory, o->directory, n + 1);
    e->lock_fd = -1;
    e->slots_max = o->slots_max;
    e->open_max = o->open_max ? o->open_max : o->slots_max;
    e->dbi = calloc(o->slots_max, sizeof *e->dbi); /* all KV_DBI_NONE */
    ensure(e->dbi != NULL);
    err_t err = open_env(e, o, fail);
    if (err != OK) {
        kv_close(e);
        return err;
    }
    kv_ahead_look_at_size(e);
    *out = e;
    return OK;
}

void kv_close(struct kv_env *e)
{
    if (!e)
        return;
    if (e->env)
        mdb_env_close(e->env);
    if (e->lock_fd >= 0)
        close(e->lock_fd);
    free(e->dbi);
    free(e);
}

size_t kv_bytes(const struct kv_env *e)
{
    MDB_envinfo info;
    MDB_stat st;
    if (mdb_env_info(e->env, &info) != 0 || mdb_env_stat(e->env, &st) != 0)
        return 0;
    return (info.me_last_pgno + 1) * st.ms_psize;
}

size_t kv_map_bytes(const struct kv_env *e)
{
    return e->map_bytes;
}

err_t kv_reader_new(struct kv_env *e, struct kv_txn **out)
{
    MDB_txn *txn;
    TRY(kv_translate(e, mdb_txn_begin(e->env, NULL, MDB_RDONLY, &txn)));
    mdb_txn_reset(txn);
    struct kv_txn *t = calloc(1, sizeof *t);
    ensure(t != NULL);
    *t = (struct kv_txn){.env = e, .txn = txn, .is_reset = true};
    *out = t;
    return OK;
}

err_t kv_reader_renew(struct kv_txn *t)
{
    ensure(!t->is_writer && t->is_reset);
    TRY(kv_translate(t->env, mdb_txn_renew(t->txn)));
    t->is_reset = false;
    t->renewals++;
    return OK;
}

void kv_reader_reset(struct kv_txn *t)
{
    if (t->is_reset)
        return;
    mdb_txn_reset(t->txn);
    t->is_reset = true;
}

void kv_reader_free(struct kv_txn *t)
{
    if (!t)
        return;
    mdb_txn_abort(t->txn);
    free(t);
}

size_t kv_slots_bytes(struct kv_txn *t)
{
    size_t bytes = 0;
    for (uint32_t slot = 0; slot < t->env->slots_max; slot++)
        bytes += kv_slot_bytes(t, slot);
    return bytes;
}

err_t kv_write_begin(struct kv_env *e, struct kv_txn **out)
{
    MDB_txn *txn;
    TRY(kv_translate(e, mdb_txn_begin(e->env, NULL, 0, &txn)));
    struct kv_txn *t = calloc(1, sizeof *t);
    ensure(t != NULL);
    *t = (struct kv_txn){.env = e, .txn = txn, .is_writer = true};
    if (kv_bytes(e) + RESERVE_BYTES > e->map_bytes) {
        size_t bytes = kv_slots_bytes(t);
        t->bytes_max = bytes > e->map_bytes ? bytes : e->map_bytes;
    }
    *out = t;
    return OK;
}

err_t kv_write_commit(struct kv_txn *t)
{
    struct kv_env *e = t->env;
    if (t->bytes_max && kv_slots_bytes(t) > t->bytes_max) {
        kv_write_abort(t);
        return kv_translate(e, MDB_MAP_FULL);
    }
    note_commit(e, 0);
    err_t err = kv_translate(e, mdb_txn_commit(t->txn));
    if (err == OK) {
        note_commit(e, kv_last_commit(e) + 1);
        kv_ahead_look_at_size(e);
    }
    for (size_t i = 0; i < t->created_count && err == OK; i++)
        __atomic_store_n(&e->dbi[t->created[i].slot], t->created[i].dbi, __ATOMIC_RELEASE);
    free(t->created);
    free(t);
    return err == ERR_NOT_FOUND || err == ERR_FULL ? ERR_IO : err;
}

void kv_write_abort(struct kv_txn *t)
{
    mdb_txn_abort(t->txn);
    free(t->created);
    free(t);
}

err_t kv_slot_create(struct kv_txn *t, uint32_t slot)
{
    MDB_dbi dbi;
    if (slot_dbi(t, slot, &dbi))
        return OK;
    if (slot >= t->env->slots_max)
        return ERR_FULL;
    kv_note(t->env, slot, BYTES_NULL);
    char name[16];
    snprintf(name, sizeof name, "s%u", slot);
    TRY(kv_translate(t->env, mdb_dbi_open(t->txn, name, MDB_CREATE, &dbi)));
    t->created = realloc(t->created, (t->created_count + 1) * sizeof *t->created);
    ensure(t->created != NULL);
    t->created[t->created_count++] = (struct created){slot, dbi};
    return OK;
}

err_t kv_slot_empty(struct kv_txn *t, uint32_t slot)
{
    MDB_dbi dbi;
    kv_note(t->env, slot, BYTES_NULL);
    return slot_dbi(t, slot, &dbi) ? kv_translate(t->env, mdb_drop(t->txn, dbi, 0)) : OK;
}

err_t kv_slot_cut(struct kv_txn *t, uint32_t slot, size_t bytes)
{
    enum { NODE_BYTES = 10 }; /* what LMDB adds to an entry */
    MDB_dbi dbi;
    MDB_cursor *cursor;
    MDB_val key, value;
    if (!slot_dbi(t, slot, &dbi))
        return OK;
    TRY(kv_translate(t->env, mdb_cursor_open(t->txn, dbi, &cursor)));
    int rc = 0;
    for (size_t cut = 0; rc == 0 && cut < bytes;) {
        rc = mdb_cursor_get(cursor, &key, &value, MDB_FIRST);
        if (rc != 0)
            break;
        cut += key.mv_size + value.mv_size + NODE_BYTES;
        kv_note(t->env, slot, of_val(&key));
        rc = mdb_cursor_del(cursor, 0);
    }
    mdb_cursor_close(cursor);
    return rc == MDB_NOTFOUND ? OK : kv_translate(t->env, rc);
}

/* A reader's transaction becomes bad by a page that makes no sense only. */
static int of_reader(const struct kv_txn *t, int rc)
{
    return rc == MDB_BAD_TXN && !t->is_writer ? MDB_CORRUPTED : rc;
}

size_t kv_slot_bytes(struct kv_txn *t, uint32_t slot)
{
    MDB_dbi dbi;
    MDB_stat st;
    if (!slot_dbi(t, slot, &dbi) || of_reader(t, mdb_stat(t->txn, dbi, &st)) != 0)
        return 0;
    return (st.ms_branch_pages + st.ms_leaf_pages + st.ms_overflow_pages) * st.ms_psize;
}

err_t kv_get(struct kv_txn *t, uint32_t slot, struct bytes key, struct bytes *value)
{
    MDB_dbi dbi;
    if (!slot_dbi(t, slot, &dbi))
        return ERR_NOT_FOUND;
    MDB_val k = val_of(key), v;
    int rc = of_reader(t, mdb_get(t->txn, dbi, &k, &v));
    if (rc == MDB_NOTFOUND)
        return ERR_NOT_FOUND;
    TRY(kv_translate(t->env, rc));
    *value = of_val(&v);
    return OK;
}

static bool is_far(uintptr_t a, uintptr_t b)
{
    return a - b + PAGE_BYTES > 2 * PAGE_BYTES;
}

err_t kv_put(struct kv_txn *t, uint32_t slot, struct bytes key, struct bytes value)
{
    MDB_dbi dbi;
    ensure(slot_dbi(t, slot, &dbi));
    kv_note(t->env, slot, key);
    MDB_val k = val_of(key), v = {value.n, NULL};
    int rc = mdb_put(t->txn, dbi, &k, &v, MDB_RESERVE);
    if (rc != MDB_SUCCESS)
        return kv_translate(t->env, rc);
    if (value.n)
        memcpy(v.mv_data, value.p, value.n);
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
    ensure(slot_dbi(t, slot, &dbi));
    kv_note(t->env, slot, key);
    MDB_val k = val_of(key), v = val_of(value);
    return kv_translate(t->env, mdb_put(t->txn, dbi, &k, &v, MDB_APPEND));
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
    if (!slot_dbi(t, slot, &dbi))
        return ERR_NOT_FOUND;
    kv_note(t->env, slot, key);
    MDB_val k = val_of(key);
    return kv_translate(t->env, mdb_del(t->txn, dbi, &k, NULL));
}

err_t kv_cursor_new(struct kv_txn *t, uint32_t slot, struct kv_cursor **out)
{
    MDB_dbi dbi;
    MDB_cursor *cursor;
    if (!slot_dbi(t, slot, &dbi))
        return ERR_NOT_FOUND;
    int rc = of_reader(t, mdb_cursor_open(t->txn, dbi, &cursor));
    if (rc == EINVAL && !t->is_writer)
        return ERR_NOT_FOUND; /* it was made after what the reader sees */
    TRY(kv_translate(t->env, rc));
    struct kv_cursor *c = calloc(1, sizeof *c);
    ensure(c != NULL);
    *c = (struct kv_cursor){.cursor = cursor, .txn = t, .renewals = t->renewals, .slot = slot};
    *out = c;
    return OK;
}

void kv_cursor_free(struct kv_cursor *c)
{
    if (!c)
        return;
    mdb_cursor_close(c->cursor);
    free(c);
}

void kv_cursor_walks(struct kv_cursor *c)
{
    c->walks = c->txn->is_writer;
}

/* A walk has come to this entry. Pages that the transaction has written lie elsewhere, each in one
 * or two of memory: there it may ask too early. */
static void ask_ahead(struct kv_cursor *c, struct bytes key, struct bytes value)
{
    uintptr_t page = (uintptr_t)key.p / PAGE_BYTES;
    if (value.n > PAGE_BYTES / 2 && c->values_ahead-- == 0)
        c->values_ahead = kv_ahead_values(c->txn, c->slot, key);
    if (page == c->page)
        return;
    c->page = page;
    if (c->ahead-- == 0)
        c->ahead = kv_ahead_scan(c->txn, c->slot, key);
}

static err_t cursor_move(struct kv_cursor *c, MDB_cursor_op op, struct bytes key,
                         struct bytes *key_out, struct bytes *value_out)
{
    int rc = 0;
    if (c->renewals != c->txn->renewals) {
        rc = mdb_cursor_renew(c->txn->txn, c->cursor);
        c->renewals = rc == 0 ? c->txn->renewals : c->renewals;
    }
    MDB_val k = val_of(key), v = {0, NULL};
    if (rc == 0)
        rc = mdb_cursor_get(c->cursor, &k, &v, op);
    rc = of_reader(c->txn, rc);
    if (rc == MDB_NOTFOUND)
        return ERR_NOT_FOUND;
    if (rc != MDB_SUCCESS)
        return kv_translate(c->txn->env, rc);
    *key_out = of_val(&k);
    *value_out = of_val(&v);
    return OK;
}

err_t kv_seek(struct kv_cursor *c, struct bytes key, struct bytes *key_out, struct bytes *value_out)
{
    err_t err = cursor_move(c, MDB_SET_RANGE, key, key_out, value_out);
    /* LMDB believes the page that a cursor stands on, whatever has become of it since. Only a
     * search from the root looks at what kind of page it is. */
    if (err == ERR_NOT_FOUND && !c->txn->is_writer) {
        c->renewals = c->txn->renewals - 1;
        err = cursor_move(c, MDB_SET_RANGE, key, key_out, value_out);
    }
    TRY(err);
    if (c->walks) {
        ask_ahead(c, *key_out, *value_out);
    } else { /* most read no more than this page, and perhaps the next */
        c->ahead = c->values_ahead = 1;
        c->page = (uintptr_t)key_out->p / PAGE_BYTES;
    }
    return OK;
}

err_t kv_last(struct kv_cursor *c, struct bytes *key_out, struct bytes *value_out)
{
    return cursor_move(c, MDB_LAST, BYTES_NULL, key_out, value_out);
}

err_t kv_next_quietly(struct kv_cursor *c, struct bytes *key_out, struct bytes *value_out)
{
    return cursor_move(c, MDB_NEXT, BYTES_NULL, key_out, value_out);
}

err_t kv_next(struct kv_cursor *c, struct bytes *key_out, struct bytes *value_out)
{
    TRY(kv_next_quietly(c, key_out, value_out));
    if (c->walks || !c->txn->is_writer)
        ask_ahead(c, *key_out, *value_out);
    return OK;
}

err_t kv_prev(struct kv_cursor *c, struct bytes *key_out, struct bytes *value_out)
{
    return cursor_move(c, MDB_PREV, BYTES_NULL, key_out, value_out);
}

err_t kv_seek_before(struct kv_cursor *c, struct bytes key, struct bytes *key_out,
                     struct bytes *value_out)
{
    err_t err = kv_seek(c, key, key_out, value_out);
    if (err == ERR_NOT_FOUND)
        return kv_last(c, key_out, value_out);
    TRY(err);
    return kv_prev(c, key_out, value_out);
}
