/* Files that are damaged. See kv.h.
 *
 * These files in the environment's directory tell of it:
 *
 *   faulted               the last process failed on this file: examine it before it is opened. It
 *                         is empty if that process could not tell which file was the cause
 *   faulted-before        the process before the last one did, for certain
 *   rebuilding            the file was set aside: what it held has to come from other nodes
 *   data.mdb.damaged-<n>  the file that was set aside
 *   runs.damaged-<n>      the runs that it had listed */
#include "storage/level/kv_priv.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

enum { ASIDE_MAX = 1000 };
#define FAULTED_BEFORE "faulted-before"

static bool exists(const char *directory, const char *name)
{
    char path[KV_FILE_PATH_BYTES];
    struct stat st;
    kv_path_of(path, directory, name);
    return stat(path, &st) == 0;
}

int kv_sync_directory(const char *directory)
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
    char path[KV_FILE_PATH_BYTES];
    struct timespec times[2] = {{.tv_sec = made_s}, {.tv_sec = made_s}};
    kv_path_of(path, directory, name);
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0)
        return errno;
    int rc = futimens(fd, made_s ? times : NULL) != 0 || fsync(fd) != 0 ? errno : 0;
    close(fd);
    return rc ? rc : kv_sync_directory(directory);
}

static int take_away(const char *directory, const char *name)
{
    char path[KV_FILE_PATH_BYTES];
    kv_path_of(path, directory, name);
    if (unlink(path) != 0 && errno != ENOENT)
        return errno;
    return kv_sync_directory(directory);
}

static err_t told(int rc, const char *directory, struct fail *fail)
{
    return rc == 0 ? OK : fail_set(fail, ERR_IO, "%s: %s", directory, strerror(rc));
}

bool kv_fault_is_noted(const char *directory)
{
    return exists(directory, KV_FAULT_NOTE);
}

static bool is_certain(const char *directory)
{
    char path[KV_FILE_PATH_BYTES];
    struct stat st;
    kv_path_of(path, directory, KV_FAULT_NOTE);
    return stat(path, &st) == 0 && st.st_size > 0;
}

bool kv_fault_is_repeated(const char *directory)
{
    return is_certain(directory) && exists(directory, FAULTED_BEFORE);
}

err_t kv_fault_forget(const char *directory, struct fail *fail)
{
    char from[KV_FILE_PATH_BYTES], to[KV_FILE_PATH_BYTES];
    kv_path_of(from, directory, KV_FAULT_NOTE);
    kv_path_of(to, directory, FAULTED_BEFORE);
    if (is_certain(directory))
        return told(rename(from, to) != 0 ? errno : kv_sync_directory(directory), directory, fail);
    if (exists(directory, FAULTED_BEFORE))
        TRY(told(take_away(directory, FAULTED_BEFORE), directory, fail));
    if (exists(directory, KV_FAULT_NOTE))
        TRY(told(take_away(directory, KV_FAULT_NOTE), directory, fail));
    return OK;
}

void kv_fault_note_in(const char *directory, bool is_cause)
{
    int folder = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int fd = openat(folder, KV_FAULT_NOTE, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    /* A length needs no room on a full disk. */
    if (fd >= 0 && (!is_cause || ftruncate(fd, 1) == 0) && fsync(fd) == 0)
        (void)!fsync(folder);
    if (fd >= 0)
        close(fd);
    if (folder >= 0)
        close(folder);
}

/* Signal handlers read it, so the compiler must neither drop nor reorder the stores. */
static __thread volatile struct kv_work work;

struct kv_work kv_work_of_thread(void)
{
    return work;
}

void kv_work_begin(const char *directory)
{
    if (work.depth++ > 0)
        return;
    work.number++;
    work.directory = directory;
}

void kv_work_end(void)
{
    if (--work.depth == 0)
        work.directory = NULL;
}

void kv_set_damaged(struct kv_env *e)
{
    if (!__atomic_exchange_n(&e->noted, true, __ATOMIC_RELAXED) && !e->immutable_bytes)
        kv_fault_note_in(e->directory, true);
}

void kv_condemn(struct kv_env *e)
{
    if (!kv_is_damaged(e))
        (void)mark_put(e->directory, FAULTED_BEFORE, 0);
    kv_set_damaged(e);
}

bool kv_is_damaged(const struct kv_env *e)
{
    return __atomic_load_n(&e->noted, __ATOMIC_RELAXED);
}

bool kv_is_rebuilding(const char *directory, int64_t *since_s)
{
    char path[KV_FILE_PATH_BYTES];
    struct stat st;
    kv_path_of(path, directory, "rebuilding");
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

static int move_aside(const char *directory, const char *name)
{
    char from[KV_FILE_PATH_BYTES], to[KV_PATH_BYTES + 96];
    kv_path_of(from, directory, name);
    struct stat st;
    for (int i = 1; stat(from, &st) == 0; i++) {
        snprintf(to, sizeof to, "%s.damaged-%d", from, i);
        if (i < ASIDE_MAX && stat(to, &st) == 0)
            continue;
        if (rename(from, to) != 0)
            return errno;
    }
    return 0;
}

err_t kv_set_aside(const char *directory, int64_t now_s, struct fail *fail)
{
    /* The mark comes first: an empty file without it would say that there is nothing. */
    TRY(told(mark_put(directory, "rebuilding", now_s), directory, fail));
    TRY(told(move_aside(directory, "data.mdb"), directory, fail));
    TRY(told(move_aside(directory, KV_RUNS_DIRECTORY), directory, fail));
    TRY(told(take_away(directory, "lock.mdb"), directory, fail));
    TRY(told(take_away(directory, KV_SUMS_LOG_FILE), directory, fail));
    TRY(told(take_away(directory, FAULTED_BEFORE), directory, fail));
    return told(take_away(directory, KV_FAULT_NOTE), directory, fail);
}

/* Touches each page of a value, so that what faults does so now. A slot's value that is damaged
 * does not condemn the file. */
static bool read_value(struct kv_walk *w, uint64_t number, struct bytes value,
                       enum kv_tree_kind kind)
{
    for (uint64_t i = 0; i < kv_value_pages(w->file, value.n); i++)
        (void)*(const volatile uint8_t *)(w->file->map + (number + i) * w->file->page_bytes);
    if (kv_value_is_current(w->file, number, value, kind))
        return true;
    /* Nothing vouches for the leaf that leads here: see kv_guard.c. */
    return kind == KV_TREE_SLOT && kv_sums_get(&w->file->sums, number) != KV_SUM_UNKNOWN;
}

/* A scan checks the order of the leaves. */
static err_t scan_slot(struct kv_env *e, uint32_t slot)
{
    struct kv_path p;
    const uint8_t *record;
    err_t err = kv_tree_find_slot(&e->file, kv_sealed_names(e), slot, NULL, &record);
    if (err == OK) {
        kv_path_begin(&p, &e->file, kv_tree_of_record(record, KV_TREE_SLOT));
        err = kv_path_edge(&p, 1);
    }
    while (err == OK)
        err = kv_path_step(&p, 1);
    return err == ERR_NOT_FOUND ? OK : err;
}

err_t kv_examine(const struct kv_options *o, struct fail *fail)
{
    struct kv_env *e;
    TRY(kv_open(o, &e, fail));
    struct kv_walk w = {.file = &e->file, .value = read_value, .enters_slots = true};
    err_t err = kv_walk(&w, kv_sealed_free(e));
    if (err == OK)
        err = kv_walk(&w, kv_sealed_names(e));
    for (uint32_t slot = 0; slot < o->slots_max && err == OK; slot++)
        err = scan_slot(e, slot);
    kv_close(e);
    return err == OK ? OK : fail_set(fail, err, "%s/data.mdb has a damaged page", o->directory);
}
