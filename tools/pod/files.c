/* See files.h. */
#include "tools/pod/files.h"

#include "cql/base/buf.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <libgen.h>
#include <unistd.h>

enum { TEXT_BYTES_MAX = 1 << 20 }; /* the limit of a Secret */

static err_t cannot(const char *what, const char *path, struct fail *fail)
{
    return fail_set(fail, errno == ENOENT ? ERR_NOT_FOUND : ERR_IO, "cannot %s %s: %s", what, path,
                    strerror(errno));
}

err_t files_read(const char *path, const char **out, struct fail *fail)
{
    struct buf text = buf_in(fail->arena);
    FILE *f = fopen(path, "re");
    char piece[4096];
    *out = NULL;
    if (f == NULL)
        return cannot("read", path, fail);
    for (size_t n; text.n <= TEXT_BYTES_MAX && (n = fread(piece, 1, sizeof piece, f)) > 0;)
        buf_put(&text, piece, n);
    err_t err = ferror(f) ? cannot("read", path, fail) : OK;
    fclose(f);
    TRY(err);
    if (text.n > TEXT_BYTES_MAX)
        return fail_set(fail, ERR_IO, "%s is larger than %d bytes", path, TEXT_BYTES_MAX);
    *out = arena_cstr(fail->arena, buf_bytes(&text));
    return OK;
}

/* Writes the text, if there is one, and syncs. */
static err_t put(const char *path, int flags, const char *text, struct fail *fail)
{
    int fd = open(path, flags | O_CLOEXEC, 0600);
    bool is_done = fd >= 0 && (text == NULL || dprintf(fd, "%s", text) >= 0) && fsync(fd) == 0;
    err_t err = is_done ? OK : cannot("write", path, fail);
    if (fd >= 0)
        close(fd);
    return err;
}

err_t files_keep(const char *path, const char *text, struct fail *fail)
{
    const char *old, *fresh = arena_cstr(fail->arena, arena_printf(fail->arena, "%s.new", path));
    if (text && files_read(path, &old, fail) == OK && strcmp(old, text) == 0)
        return OK;
    if (text)
        TRY(put(fresh, O_WRONLY | O_CREAT | O_TRUNC, text, fail));
    if (text ? rename(fresh, path) != 0 : unlink(path) != 0 && errno != ENOENT)
        return cannot(text ? "write" : "delete", path, fail);
    return put(dirname(arena_cstr(fail->arena, bytes_str(path))), O_RDONLY, NULL, fail);
}

static int delete_one(const char *path, const struct stat *s, int kind, struct FTW *place)
{
    (void)s, (void)kind, (void)place;
    return remove(path);
}

err_t files_delete_tree(const char *path, struct fail *fail)
{
    if (nftw(path, delete_one, 16, FTW_DEPTH | FTW_PHYS) != 0 && errno != ENOENT)
        return cannot("delete", path, fail);
    return OK;
}
