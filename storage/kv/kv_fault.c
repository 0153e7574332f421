/* Files that are damaged. See kv.h.
 *
 * These files in the environment's directory tell of it:
 *
 *   faulted               the last process failed on this file. Older releases leave it empty if
 *                         they cannot tell which file was the cause
 *   faulted-before        the process before the last one did too, or the file is condemned
 *   unreadable-<x>-<name> the last process could not read that file at the hexadecimal offset x
 *   rebuilding            the file was set aside: what it held has to come from other nodes
 *   data.mdb.damaged-<n>  the file that was set aside
 *   runs.damaged-<n>      the runs that it had listed */
#include "storage/kv/kv_immutable.h"
#include "storage/kv/kv_priv.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { ASIDE_MAX = 1000 };
#define FAULTED_BEFORE "faulted-before"
#define UNREADABLE     "unreadable-"
/* Bad sectors come in groups, and each one that is missed costs another restart. */
enum { PROBED_BYTES = 1 << 20 };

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

static void leave_note(const char *directory, const char *name)
{
    int folder = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int fd = openat(folder, name, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    /* A length needs no room on a full disk. */
    if (fd >= 0 && ftruncate(fd, 1) == 0 && fsync(fd) == 0)
        (void)!fsync(folder);
    if (fd >= 0)
        close(fd);
    if (folder >= 0)
        close(folder);
}

void kv_fault_note_in(const char *directory)
{
    leave_note(directory, KV_FAULT_NOTE);
}

void kv_fault_note_unreadable(const char *directory, const char *name, uint64_t offset)
{
    char note[128] = UNREADABLE;
    size_t n = strlen(note);
    for (int shift = 60; shift >= 0; shift -= 4)
        note[n++] = "0123456789abcdef"[offset >> shift & 15];
    note[n++] = '-';
    memcpy(note + n, name, strnlen(name, sizeof note - n - 1));
    leave_note(directory, note);
}

/* Writes whole pages of the system, because it would first read the rest of a partial one. */
static size_t zero_around(const char *directory, const char *name, uint64_t offset,
                          void (*progress)(void))
{
    char path[KV_FILE_PATH_BYTES];
    struct stat st;
    kv_path_of(path, directory, name);
    int fd = open(path, O_RDWR | O_CLOEXEC);
    if (fd < 0)
        return 0;
    size_t page_bytes = (size_t)sysconf(_SC_PAGESIZE), count = 0;
    uint64_t first = offset - offset % PROBED_BYTES;
    uint64_t end = fstat(fd, &st) == 0 ? (uint64_t)st.st_size : 0;
    uint8_t *page = xmalloc(page_bytes);
    (void)posix_fadvise(fd, 0, 0, POSIX_FADV_RANDOM);
    for (uint64_t at = first; at < end && at - first < PROBED_BYTES; at += page_bytes) {
        size_t n = end - at < page_bytes ? end - at : page_bytes;
        progress();
        if (pread(fd, page, n, (off_t)at) < 0 && errno == EIO)
            count += pwrite(fd, memset(page, 0, n), n, (off_t)at) > 0 && fdatasync(fd) == 0;
    }
    free(page);
    close(fd);
    return count;
}

size_t kv_fault_zero_unreadable(const char *directory, void (*progress)(void))
{
    struct buf names = {0};
    size_t count = 0;
    kv_immutable_list(directory, &names);
    for (size_t at = 0; at < names.n; at += strlen((char *)names.p + at) + 1) {
        char *note = (char *)names.p + at, *rest;
        if (strncmp(note, UNREADABLE, strlen(UNREADABLE)) != 0)
            continue;
        uint64_t offset = strtoull(note + strlen(UNREADABLE), &rest, 16);
        count += *rest == '-' ? zero_around(directory, rest + 1, offset, progress) : 0;
        if (count)
            (void)take_away(directory, KV_FAULT_NOTE);
        (void)take_away(directory, note);
    }
    buf_free(&names);
    return count;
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
        kv_fault_note_in(e->directory);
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
