/* Files that LMDB faults on, or finds senseless. See kv.h.
 *
 * Three files in the environment's directory tell of it: `faulted` (a process died of this file:
 * examine it before it is opened), `rebuilding` (what was here was set aside: what it held has to
 * come from other nodes), and `data.mdb.damaged-<n>`, what was set aside. */
#include "storage/level/kv_priv.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

enum { ASIDE_MAX = 1000, FREE_PAGES = 0 /* LMDB's database of them */ };

static void path_of(char out[KV_PATH_BYTES + 64], const char *directory, const char *name)
{
    snprintf(out, KV_PATH_BYTES + 64, "%s/%s", directory, name);
}

static bool exists(const char *directory, const char *name)
{
    char path[KV_PATH_BYTES + 64];
    struct stat st;
    path_of(path, directory, name);
    return stat(path, &st) == 0;
}

static int sync_directory(const char *directory)
{
    int fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return errno;
    int rc = fsync(fd) != 0 ? errno : 0;
    close(fd);
    return rc;
}

/* made_s: its modification time; 0: now. */
static int mark_put(const char *directory, const char *name, int64_t made_s)
{
    char path[KV_PATH_BYTES + 64];
    struct timespec times[2] = {{.tv_sec = made_s}, {.tv_sec = made_s}};
    path_of(path, directory, name);
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0)
        return errno;
    int rc = futimens(fd, made_s ? times : NULL) != 0 || fsync(fd) != 0 ? errno : 0;
    close(fd);
    return rc ? rc : sync_directory(directory);
}

static int take_away(const char *directory, const char *name)
{
    char path[KV_PATH_BYTES + 64];
    path_of(path, directory, name);
    if (unlink(path) != 0 && errno != ENOENT)
        return errno;
    return sync_directory(directory);
}

static err_t told(int rc, const char *directory, struct fail *fail)
{
    return rc == 0 ? OK : fail_set(fail, ERR_IO, "%s: %s", directory, strerror(rc));
}

bool kv_fault_is_noted(const char *directory)
{
    return exists(directory, KV_FAULT_NOTE);
}

err_t kv_fault_forget(const char *directory, struct fail *fail)
{
    return told(take_away(directory, KV_FAULT_NOTE), directory, fail);
}

void kv_fault_note(const struct kv_env *e)
{
    int rc = mark_put(e->directory, KV_FAULT_NOTE, 0);
    (void)rc;
}

bool kv_is_damaged(const struct kv_env *e)
{
    return __atomic_load_n(&e->noted, __ATOMIC_RELAXED);
}

bool kv_is_rebuilding(const char *directory, int64_t *since_s)
{
    char path[KV_PATH_BYTES + 64];
    struct stat st;
    path_of(path, directory, "rebuilding");
    if (stat(path, &st) != 0)
        return false;
    *since_s = st.st_mtim.tv_sec;
    return true;
}

err_t kv_set_rebuilding(const struct kv_env *e, int64_t now_s)
{
    return mark_put(e->directory, "rebuilding", now_s) == 0 ? OK : ERR_IO;
}

err_t kv_rebuilt(const struct kv_env *e)
{
    return take_away(e->directory, "rebuilding") == 0 ? OK : ERR_IO;
}

err_t kv_set_aside(const char *directory, int64_t now_s, struct fail *fail)
{
    char from[KV_PATH_BYTES + 64], to[KV_PATH_BYTES + 96];
    /* The mark comes first: an empty file without it would say that there is nothing. */
    TRY(told(mark_put(directory, "rebuilding", now_s), directory, fail));
    path_of(from, directory, "data.mdb");
    struct stat st;
    for (int i = 1; stat(from, &st) == 0; i++) {
        snprintf(to, sizeof to, "%s.damaged-%d", from, i);
        if (i < ASIDE_MAX && stat(to, &st) == 0)
            continue;
        if (rename(from, to) != 0)
            return told(errno, directory, fail);
    }
    TRY(told(take_away(directory, "lock.mdb"), directory, fail));
    return kv_fault_forget(directory, fail);
}

/* Every byte of a database, so that what faults does so now. */
static int read_values(MDB_txn *txn, MDB_dbi dbi, volatile uint8_t *sink)
{
    MDB_cursor *cursor;
    MDB_val k, v;
    int rc = mdb_cursor_open(txn, dbi, &cursor);
    if (rc != 0)
        return rc;
    while ((rc = mdb_cursor_get(cursor, &k, &v, MDB_NEXT)) == 0) {
        for (size_t i = 0; i < k.mv_size; i++)
            *sink ^= ((const uint8_t *)k.mv_data)[i];
        for (size_t i = 0; i < v.mv_size; i++)
            *sink ^= ((const uint8_t *)v.mv_data)[i];
    }
    mdb_cursor_close(cursor);
    return rc == MDB_NOTFOUND ? 0 : rc;
}

err_t kv_examine(const struct kv_options *o, struct fail *fail)
{
    struct kv_env *e;
    MDB_txn *txn;
    uint8_t sink = 0;
    TRY(kv_open(o, &e, fail));
    int rc = mdb_txn_begin(e->env, NULL, MDB_RDONLY, &txn);
    if (rc == 0)
        rc = read_values(txn, FREE_PAGES, &sink); /* only writers look at them otherwise */
    for (uint32_t i = 0; i < o->slots_max && rc == 0; i++)
        if (e->dbi[i] != KV_DBI_NONE)
            rc = read_values(txn, e->dbi[i], &sink);
    if (rc == 0)
        mdb_txn_abort(txn);
    kv_close(e);
    return rc == 0 ? OK : fail_set(fail, ERR_CORRUPT, "%s: %s", o->directory, mdb_strerror(rc));
}
