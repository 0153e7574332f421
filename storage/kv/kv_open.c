/* Opening and closing an environment. See kv.h. Slot n is the named database "s<n>"; its handle is
 * opened once and kept. */
#include "storage/kv/kv_ahead.h"
#include "storage/kv/kv_immutable.h"
#include "storage/kv/kv_meta.h"
#include "storage/kv/kv_priv.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

enum { READERS_MAX = 16 };

static err_t lock_directory(struct kv_env *e, struct fail *fail)
{
    char path[KV_FILE_PATH_BYTES];
    kv_path_of(path, e->directory, "in-use");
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
void kv_note_commit(struct kv_env *e, uint64_t content)
{
    uint8_t note[8];
    if (e->is_draft)
        return;
    store_be64(note, content);
    /* Where it fails, the next open does more than it needs to. */
    (void)!pwrite(e->lock_fd, note, sizeof note, 0);
}

const char *kv_directory(const struct kv_env *e)
{
    return e->directory;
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
        kv_note_commit(e, last + 1);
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
static int open_slots(struct kv_env *e, MDB_txn *txn)
{
    MDB_dbi names;
    MDB_cursor *cursor;
    int rc = mdb_dbi_open(txn, NULL, 0, &names);
    if (rc == 0)
        rc = mdb_cursor_open(txn, names, &cursor);
    if (rc != 0)
        return rc;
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
    return rc == MDB_NOTFOUND ? 0 : rc;
}

/* Checks the last commit and its list of slots, and opens these. */
static int open_last_commit(struct kv_env *e)
{
    MDB_txn *txn;
    int rc = mdb_txn_begin(e->env, NULL, MDB_RDONLY, &txn);
    if (rc != 0)
        return rc;
    rc = kv_seal(e, txn, mdb_txn_id(txn));
    if (rc == 0 && kv_walk(&(struct kv_walk){.file = &e->file}, kv_sealed_names(e)) != OK)
        rc = MDB_CORRUPTED;
    if (rc == 0)
        rc = open_slots(e, txn);
    if (rc == 0)
        return mdb_txn_commit(txn);
    mdb_txn_abort(txn);
    return rc;
}

/* Two bits for each page of the map. Only the part for the pages in use takes memory. */
static int map_bitmaps(struct kv_env *e, uint64_t pages)
{
    size_t words = pages / 64 + 1;
    e->pages_max = pages;
    uint64_t *bits = mmap(NULL, 2 * words * sizeof *bits, PROT_READ | PROT_WRITE,
                          MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    if (bits == MAP_FAILED)
        return errno;
    e->bitmaps_bytes = 2 * words * sizeof *bits;
    (void)madvise(bits, e->bitmaps_bytes, MADV_NOHUGEPAGE);
    e->file.checked = bits;
    e->changed = bits + words;
    return 0;
}

/* known: the meta pages of the last commit whose checksums are stored; NULL: none are of use. */
static int begin_checks(struct kv_env *e, const struct kv_metas *known)
{
    MDB_envinfo info;
    MDB_stat st;
    struct kv_metas metas;
    int rc = mdb_env_info(e->env, &info);
    if (rc == 0)
        rc = mdb_env_stat(e->env, &st);
    if (rc != 0)
        return rc;
    e->file.page_bytes = st.ms_psize;
    kv_sums_map(&e->file.sums, info.me_mapsize / st.ms_psize);
    if (known == NULL && (rc = kv_read_metas(e, &metas)) == 0)
        kv_sums_reset(&e->file.sums, known = &metas, info.me_last_pgno + 1);
    if (rc != 0)
        return rc;
    e->sealed = kv_meta_commit(kv_metas_newer(known));
    return map_bitmaps(e, info.me_mapsize / st.ms_psize);
}

static size_t address_bytes(size_t map_bytes)
{
    return map_bytes + KV_RESERVE_BYTES + (map_bytes >> 20 << 12);
}

static int open_lmdb(struct kv_env *e, const char *path, unsigned flags)
{
    int rc = mdb_env_create(&e->env);
    if (rc == 0)
        rc = mdb_env_set_mapsize(e->env, address_bytes(e->map_bytes));
    if (rc == 0)
        rc = mdb_env_set_maxdbs(e->env, e->open_max);
    if (rc == 0)
        rc = mdb_env_set_maxreaders(e->env, READERS_MAX);
    if (rc == 0)
        rc = mdb_env_open(e->env, path, MDB_NOTLS | flags, 0600);
    return rc == 0 ? keep_from_children(e) : rc;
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
    char path[KV_FILE_PATH_BYTES];
    struct kv_metas known;
    kv_path_of(path, e->directory, "data.mdb");
    bool is_known = kv_sums_open(&e->file.sums, e->directory, &known);
    TRY(kv_metas_check(path, is_known ? &known : NULL, &is_known, fail));
    int rc = open_lmdb(e, e->directory, 0);
    if (rc == 0) {
        /* Slots of readers that a killed process left behind would pin old pages. */
        int dead;
        rc = mdb_reader_check(e->env, &dead);
    }
    if (rc == 0)
        rc = make_metas_durable(e);
    if (rc == 0)
        rc = begin_checks(e, is_known ? &known : NULL);
    if (rc == 0)
        rc = open_last_commit(e);
    if (rc == 0)
        return OK;
    err_t err = kv_translate(e, rc);
    if (err == ERR_NOT_FOUND || err == ERR_FULL)
        err = ERR_IO;
    return fail_set(fail, err, "%s: %s", path, mdb_strerror(rc));
}

/* Returns NULL if the path is too long. */
static struct kv_env *env_new(const char *directory, uint32_t slots_max, uint32_t open_max)
{
    size_t n = strlen(directory);
    if (n >= KV_PATH_BYTES)
        return NULL;
    struct kv_env *e = xcalloc(1, sizeof *e);
    memcpy(e->directory, directory, n + 1);
    e->lock_fd = e->file.sums.fd = e->file.sums.log_fd = -1;
    e->slots_max = slots_max;
    e->open_max = open_max ? open_max : slots_max;
    e->dbi = xcalloc(slots_max, sizeof *e->dbi); /* all KV_DBI_NONE */
    return e;
}

err_t kv_open(const struct kv_options *o, struct kv_env **out, struct fail *fail)
{
    struct kv_env *e = env_new(o->directory, o->slots_max, o->open_max);
    if (e == NULL)
        return fail_set(fail, ERR_IO, "%s: the path is too long", o->directory);
    err_t err = open_env(e, o, fail);
    if (err != OK) {
        kv_close(e);
        return err;
    }
    kv_ahead_look_at_size(e);
    *out = e;
    return OK;
}

static bool has_address_space(size_t bytes)
{
    void *p = mmap(NULL, bytes, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    return p != MAP_FAILED && munmap(p, bytes) == 0;
}

/* LMDB cannot go back to its old map if it gets no new one, so the address space is tried first.
 * That includes room for the checksums and the bitmaps. */
bool kv_grow(struct kv_env *e, size_t map_bytes)
{
    size_t bytes = address_bytes(map_bytes), pages = bytes / e->file.page_bytes;
    ensure(e->copy == NULL && map_bytes > e->map_bytes);
    if (e->file.map == NULL || !has_address_space(bytes + bytes / 256) ||
        kv_of_tree(e, kv_walk(&(struct kv_walk){.file = &e->file}, kv_sealed_names(e))) != OK)
        return false;
    MDB_txn *txn;
    const uint8_t *before = NULL, *after = NULL;
    if (mdb_txn_begin(e->env, NULL, MDB_RDONLY, &txn) != 0)
        return false;
    int rc = kv_first_name(txn, &before);
    mdb_txn_reset(txn);
    if (rc == 0) {
        size_t offset = (size_t)(before - e->file.map);
        munmap(e->file.checked, e->bitmaps_bytes);
        ensure(mdb_env_set_mapsize(e->env, bytes) == 0 && map_bitmaps(e, pages) == 0);
        ensure(mdb_txn_renew(txn) == 0 && kv_first_name(txn, &after) == 0);
        e->file.map = after - offset;
        e->map_bytes = map_bytes;
        if (e->file.sums.count_max) /* else they are out of date, and were given up */
            kv_sums_map(&e->file.sums, pages);
        if (e->is_large)
            (void)madvise((void *)(uintptr_t)e->file.map, bytes, MADV_RANDOM);
    }
    mdb_txn_abort(txn);
    return rc == 0;
}

/* Makes the directory durably, unless it is there. */
static int make_directory(const char *directory)
{
    char parent[KV_FILE_PATH_BYTES];
    if (mkdir(directory, 0700) != 0)
        return errno == EEXIST ? 0 : errno;
    kv_path_of(parent, directory, "..");
    int rc = kv_sync_directory(parent);
    if (rc != 0)
        (void)rmdir(directory);
    return rc;
}

err_t kv_draft_open(const char *directory, const char *name, size_t map_bytes, uint32_t slots_max,
                    struct kv_env **out)
{
    char path[KV_FILE_PATH_BYTES];
    struct kv_env *e = env_new(directory, slots_max, 0);
    if (e == NULL)
        return ERR_IO;
    e->is_draft = true;
    e->map_bytes = (map_bytes + 4095) & ~(size_t)4095;
    kv_path_of(path, directory, name);
    kv_immutable_remove(directory, name);
    int rc = make_directory(directory);
    if (rc == 0)
        rc = kv_sums_open_in_memory(&e->file.sums);
    if (rc == 0)
        rc = open_lmdb(e, path, MDB_NOSUBDIR | MDB_NOLOCK | MDB_NOSYNC);
    if (rc == 0)
        rc = begin_checks(e, NULL);
    if (rc == 0) {
        *out = e;
        return OK;
    }
    err_t err = kv_translate(e, rc) == ERR_DISK_FULL ? ERR_DISK_FULL : ERR_IO;
    kv_close(e);
    kv_immutable_remove(directory, name);
    return err;
}

void kv_close(struct kv_env *e)
{
    if (!e)
        return;
    if (e->immutable_bytes) {
        kv_immutable_close(e);
        return;
    }
    if (e->env)
        mdb_env_close(e->env);
    kv_sums_close(&e->file.sums);
    if (e->file.checked)
        munmap(e->file.checked, e->bitmaps_bytes);
    if (e->lock_fd >= 0)
        close(e->lock_fd);
    free(e->dbi);
    free(e);
}
