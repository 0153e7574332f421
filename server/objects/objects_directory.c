/* See objects.h: each object is a file. The files are kept out of the page cache, where a backup
 * would displace the rows that clients read. */
#include "server/objects/objects.h"

#include "server/os/whole_file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

/* The deepest keys are those of pieces. */
enum { FOLDER_DEPTH_MAX = 1 };

static err_t path_of(const struct objects *o, const char *key, char path[PATH_MAX])
{
    return snprintf(path, PATH_MAX, "%s/%s", o->location, key) < PATH_MAX
               ? OK
               : fail_set(o->fail, ERR_INVALID, "a path may have at most %d bytes", PATH_MAX - 1);
}

static bool is_absent(void)
{
    return errno == ENOENT || errno == ENOTDIR;
}

static err_t fail_to_open(const struct objects *o, const char *path)
{
    return is_absent() ? fail_set(o->fail, ERR_NOT_FOUND, "%s is missing", path)
                       : whole_file_fail(o->fail, "open", path);
}

static err_t read_all(const struct objects *o, int fd, const char *path, struct buf *out)
{
    struct stat st;
    if (fstat(fd, &st) != 0)
        return whole_file_fail(o->fail, "read", path);
    if (!S_ISREG(st.st_mode) || (size_t)st.st_size > o->bytes_max)
        return fail_set(o->fail, ERR_CORRUPT, "%s is not a regular file of at most %zu MiB", path,
                        o->bytes_max >> 20);
    out->n = 0;
    buf_reserve(out, (size_t)st.st_size);
    while (out->n < (size_t)st.st_size) {
        ssize_t n = read(fd, out->p + out->n, (size_t)st.st_size - out->n);
        if (n <= 0)
            return n == 0 ? OK : whole_file_fail(o->fail, "read", path);
        out->n += (size_t)n;
    }
    return OK;
}

static err_t get(struct objects *o, const char *key, struct buf *out)
{
    char path[PATH_MAX];
    TRY(path_of(o, key, path));
    if (out == NULL)
        return access(path, F_OK) == 0 ? OK : fail_to_open(o, path);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return fail_to_open(o, path);
    err_t err = read_all(o, fd, path, out);
    (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
    close(fd);
    return err;
}

static err_t open_file(struct objects *o, const char *key, const char *scratch, int *fd_out)
{
    char path[PATH_MAX];
    struct stat st;
    (void)scratch;
    TRY(path_of(o, key, path));
    if (stat(path, &st) == 0 && !S_ISREG(st.st_mode))
        return fail_set(o->fail, ERR_CORRUPT, "%s is not a regular file", path);
    *fd_out = open(path, O_RDONLY | O_CLOEXEC);
    return *fd_out >= 0 ? OK : fail_to_open(o, path);
}

/* Makes the location, but not its parents, and the folders of the key. */
static err_t make_folders(const struct objects *o, char *path)
{
    for (char *end = path + strlen(o->location); end; end = strchr(end + 1, '/')) {
        *end = 0;
        if (end > path && access(path, F_OK) != 0) {
            TRY(whole_file_make_directory(path, o->fail));
            TRY(whole_file_sync_directory(
                (const char *)arena_printf(o->fail->arena, "%s/..", path).p, o->fail));
        }
        *end = '/';
    }
    return OK;
}

static err_t put(struct objects *o, const char *key, struct bytes b, bool is_exclusive)
{
    char path[PATH_MAX];
    TRY(path_of(o, key, path));
    TRY(make_folders(o, path));
    struct whole_file f = {.path = path,
                           .mode = 0640,
                           .is_shared = true,
                           .is_exclusive = is_exclusive,
                           .is_uncached = true};
    return whole_file_write(&f, b, o->fail);
}

/* A manifest must not return after a crash once its pieces are gone, so the removal of a single
 * file is synced. Pieces come in larger numbers, and may return. */
static err_t remove_files(struct objects *o, const char *const *keys, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        char path[PATH_MAX];
        TRY(path_of(o, keys[i], path));
        if (unlink(path) != 0) {
            TRY(is_absent() ? OK : whole_file_fail(o->fail, "remove", path));
            continue;
        }
        *strrchr(path, '/') = 0;
        if (count == 1)
            TRY(whole_file_sync_directory(path, o->fail));
        /* Only that of a tag goes: others may be about to write into the shared folders. */
        if (*keys[i] != '.' && strchr(keys[i], '/') == strrchr(keys[i], '/'))
            (void)rmdir(path);
    }
    return OK;
}

struct listing {
    struct objects *objects;
    objects_visitor *visit;
    void *ctx;
    bool wants_folders;
};

static bool is_folder(DIR *d, const struct dirent *e)
{
    struct stat st;
    if (e->d_type != DT_UNKNOWN && e->d_type != DT_LNK)
        return e->d_type == DT_DIR;
    return fstatat(dirfd(d), e->d_name, &st, 0) == 0 && S_ISDIR(st.st_mode);
}

/* folder is empty for the location itself. */
static err_t walk(const struct listing *l, const char *folder, int depth)
{
    char path[PATH_MAX], key[PATH_MAX];
    TRY(path_of(l->objects, folder, path));
    DIR *d = opendir(path);
    if (d == NULL)
        return is_absent() ? OK : whole_file_fail(l->objects->fail, "list", path);
    err_t err = OK;
    for (struct dirent *e; err == OK && (errno = 0, e = readdir(d));) {
        if (strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0)
            continue;
        snprintf(key, sizeof key, "%s%s%s", folder, *folder ? "/" : "", e->d_name);
        if (is_folder(d, e) == l->wants_folders)
            err = l->visit(l->ctx, key);
        else if (!l->wants_folders && depth < FOLDER_DEPTH_MAX)
            err = walk(l, key, depth + 1);
    }
    if (err == OK && errno != 0)
        err = whole_file_fail(l->objects->fail, "list", path);
    closedir(d);
    return err;
}

static err_t list(struct objects *o, const char *folder, objects_visitor *visit, void *ctx)
{
    return walk(&(struct listing){o, visit, ctx, false}, folder, 0);
}

static err_t list_folders(struct objects *o, const char *folder, objects_visitor *visit, void *ctx)
{
    return walk(&(struct listing){o, visit, ctx, true}, folder, 0);
}

err_t objects_in_directory(const char *path, const struct s3_options *options, struct objects **out,
                           struct fail *fail)
{
    static const struct objects_calls calls = {get,  put,          remove_files,
                                               list, list_folders, open_file};
    struct objects *o = *out = arena_new(fail->arena, struct objects);
    (void)options;
    size_t length = strlen(path);
    while (length && path[length - 1] == '/')
        length--;
    *o = (struct objects){&calls, arena_cstr(fail->arena, bytes_of(path, length)), fail,
                          OBJECT_BYTES_MAX};
    return OK;
}
