/* See whole_file.h. */
#include "server/os/whole_file.h"

#include "cql/base/arena.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

err_t whole_file_fail(struct fail *fail, const char *what, const char *path)
{
    return fail_set(fail, errno == ENOSPC || errno == EDQUOT ? ERR_DISK_FULL : ERR_IO,
                    "cannot %s %s: %s", what, path, strerror(errno));
}

/* False: errno says why. */
static bool put(int fd, struct bytes b)
{
    while (b.n) {
        ssize_t n = write(fd, b.p, b.n);
        if (n < 0 && errno != EINTR)
            return false;
        if (n > 0)
            b = bytes_skip(b, (size_t)n);
    }
    return true;
}

/* What an earlier try has left may have other permissions, or be open elsewhere. */
static int create(const struct whole_file *f, const char *fresh)
{
    if (unlink(fresh) != 0 && errno != ENOENT)
        return -1;
    return open(fresh, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, f->mode);
}

static const char *name_of_new(const struct whole_file *f, struct arena *a)
{
    uint64_t own;
    if (!f->is_shared)
        return arena_cstr(a, arena_printf(a, "%s.new", f->path));
    ensure(getentropy(&own, sizeof own) == 0);
    return arena_cstr(a, arena_printf(a, "%s.new%016llx", f->path, (unsigned long long)own));
}

/* False: errno says why. A file system without hard links leaves a moment in which another process
 * may create the file. */
static bool put_in_place(const struct whole_file *f, const char *fresh)
{
    if (f->is_exclusive && link(fresh, f->path) == 0) {
        unlink(fresh);
        return true;
    }
    if (f->is_exclusive && (errno == EEXIST || access(f->path, F_OK) == 0)) {
        errno = EEXIST;
        return false;
    }
    return rename(fresh, f->path) == 0;
}

err_t whole_file_write(const struct whole_file *f, struct bytes b, struct fail *fail)
{
    const char *fresh = name_of_new(f, fail->arena);
    int fd = create(f, fresh);
    if (fd < 0)
        return whole_file_fail(fail, "create", fresh);
    err_t err = put(fd, b) && (f->is_fleeting || fsync(fd) == 0)
                    ? OK
                    : whole_file_fail(fail, "write", f->path);
    if (f->is_uncached)
        (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
    close(fd);
    if (err == OK && !put_in_place(f, fresh))
        err = errno == EEXIST ? fail_set(fail, ERR_ALREADY_EXISTS, "%s already exists", f->path)
                              : whole_file_fail(fail, "replace", f->path);
    if (err != OK) {
        unlink(fresh);
        return err;
    }
    const char *slash = strrchr(f->path, '/');
    if (f->is_fleeting)
        return OK;
    return whole_file_sync_directory(
        slash ? arena_cstr(fail->arena, bytes_of(f->path, (size_t)(slash - f->path) + 1)) : ".",
        fail);
}

err_t whole_file_sync_directory(const char *path, struct fail *fail)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    err_t err = fd >= 0 && fsync(fd) == 0 ? OK : whole_file_fail(fail, "sync", path);
    if (fd >= 0)
        close(fd);
    return err;
}

err_t whole_file_read(const char *path, size_t bytes_max, struct buf *out)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return ERR_NOT_FOUND;
    ssize_t n;
    do {
        buf_reserve(out, 4096);
        size_t room = (out->cap <= bytes_max ? out->cap - 1 : bytes_max) - out->n;
        n = read(fd, out->p + out->n, room);
        out->n += n > 0 ? (size_t)n : 0;
    } while (n > 0 || (n < 0 && errno == EINTR));
    int error = errno;
    out->p[out->n] = 0;
    close(fd);
    errno = error;
    return n < 0 ? ERR_IO : OK;
}

err_t whole_file_make_directory(const char *path, struct fail *fail)
{
    return mkdir(path, 0750) == 0 || errno == EEXIST
               ? OK
               : whole_file_fail(fail, "make directory", path);
}

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *at)
{
    (void)st, (void)type, (void)at;
    return remove(path);
}

err_t whole_file_remove(const char *path, struct fail *fail)
{
    enum { OPEN_DIRECTORIES_MAX = 16 };
    if (nftw(path, remove_one, OPEN_DIRECTORIES_MAX, FTW_DEPTH | FTW_PHYS) != 0 && errno != ENOENT)
        return whole_file_fail(fail, "remove", path);
    return OK;
}
