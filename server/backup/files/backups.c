/* See backups.h. */
#include "server/backup/files/backups.h"

#include "cql/base/map.h"
#include "cql/base/sha256.h"
#include "server/os/whole_file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define PIECES     "pieces"
#define BEING_MADE ".new-"
#define UNFINISHED ".new"
enum { FILE_BYTES_MAX = 512 << 20 };

static const char *join(struct arena *a, const char *directory, const char *name)
{
    return arena_cstr(a, arena_printf(a, "%s/%s", directory, name));
}

/* A file that is there is whole. Another backup, of this node or of another one, may write the same
 * piece meanwhile. Their names are synced together. */
static err_t write_file(const char *path, struct bytes b, struct fail *fail)
{
    struct whole_file f = {.path = path, .mode = 0640, .is_shared = true, .syncs_later = true};
    return whole_file_write(&f, b, fail);
}

static err_t read_file(const char *path, struct buf *out, struct fail *fail)
{
    struct stat st;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return whole_file_fail(fail, "open", path);
    bool fits = fstat(fd, &st) == 0 && S_ISREG(st.st_mode) && st.st_size < FILE_BYTES_MAX;
    ssize_t n = fits ? 1 : -1;
    while (n > 0) {
        buf_reserve(out, (size_t)st.st_size + 1);
        n = read(fd, out->p + out->n, out->cap - out->n);
        out->n += n > 0 ? (size_t)n : 0;
    }
    close(fd);
    return n == 0 ? OK : fail_set(fail, ERR_IO, "cannot read %s", path);
}

/* --- Pieces ----------------------------------------------------------------------------------- */

static void name_of(struct bytes piece, char *name)
{
    uint8_t digest[SHA256_BYTES];
    sha256(piece, digest);
    for (size_t i = 0; i < SHA256_BYTES; i++)
        snprintf(name + 2 * i, 3, "%02x", digest[i]);
}

static bool is_piece(const char *name)
{
    return name && strlen(name) == BACKUP_PIECE_NAME &&
           strspn(name, "0123456789abcdef") == BACKUP_PIECE_NAME;
}

static const char *path_of(struct arena *a, const char *directory, const char *name)
{
    return arena_cstr(a, arena_printf(a, "%s/" PIECES "/%.2s/%s", directory, name, name));
}

err_t backups_put(const char *directory, struct bytes piece, char name[BACKUP_PIECE_NAME + 1],
                  bool *written, struct fail *fail)
{
    struct stat st;
    name_of(piece, name);
    const char *path = path_of(fail->arena, directory, name);
    *written = stat(path, &st) != 0 || (size_t)st.st_size != piece.n;
    if (!*written)
        return OK;
    const char *top = join(fail->arena, directory, PIECES);
    char digits[3] = {name[0], name[1], 0};
    const char *folder = join(fail->arena, top, digits);
    TRY(whole_file_make_directory(directory, fail));
    TRY(whole_file_make_directory(top, fail));
    TRY(whole_file_make_directory(folder, fail));
    return write_file(path, piece, fail);
}

err_t backups_get(const char *directory, const char *name, struct buf *out, struct fail *fail)
{
    char found[BACKUP_PIECE_NAME + 1];
    if (!is_piece(name))
        return fail_set(fail, ERR_CORRUPT, "the manifest contains an invalid file name");
    const char *path = path_of(fail->arena, directory, name);
    TRY(read_file(path, out, fail));
    name_of(buf_bytes(out), found);
    return strcmp(name, found) == 0
               ? OK
               : fail_set(fail, ERR_CORRUPT, "%s is damaged: restore it from another copy", path);
}

/* --- Backups ---------------------------------------------------------------------------------- */

static err_t sync_pieces(const char *directory, struct fail *fail)
{
    const char *top = join(fail->arena, directory, PIECES);
    DIR *d = opendir(top);
    err_t err = OK;
    for (struct dirent *e; d && err == OK && (e = readdir(d));)
        if (e->d_name[0] != '.')
            err = whole_file_sync_directory(join(fail->arena, top, e->d_name), fail);
    if (d)
        closedir(d);
    return err == OK && d ? whole_file_sync_directory(top, fail) : err;
}

static err_t complete(const char *fresh, const json_t *manifest, struct bytes cql,
                      struct bytes schema, struct fail *fail)
{
    char *text = json_dumps(manifest, JSON_INDENT(1));
    ensure(text != NULL);
    err_t err = write_file(join(fail->arena, fresh, "schema.cql"), cql, fail);
    if (err == OK)
        err = write_file(join(fail->arena, fresh, "schema"), schema, fail);
    if (err == OK)
        err = write_file(join(fail->arena, fresh, "manifest.json"), bytes_str(text), fail);
    free(text);
    return err == OK ? whole_file_sync_directory(fresh, fail) : err;
}

static void remove_backup(struct arena *a, const char *path)
{
    static const char *const files[] = {"manifest.json", "schema.cql", "schema"};
    for (size_t i = 0; i < sizeof files / sizeof *files; i++)
        unlink(join(a, path, files[i]));
    rmdir(path);
}

err_t backups_end(const char *directory, const char *tag, const json_t *manifest, struct bytes cql,
                  struct bytes schema, struct fail *fail)
{
    struct arena *a = fail->arena;
    const char *path = join(a, directory, tag);
    /* Others, also of other nodes, may be making a backup of this tag. */
    char *fresh = arena_cstr(a, arena_printf(a, "%s/" BEING_MADE "%s.XXXXXX", directory, tag));
    TRY(whole_file_make_directory(directory, fail));
    if (access(path, F_OK) == 0)
        return fail_set(fail, ERR_ALREADY_EXISTS, "%s already exists", path);
    TRY(sync_pieces(directory, fail));
    if (mkdtemp(fresh) == NULL)
        return whole_file_fail(fail, "make directory", fresh);
    (void)chmod(fresh, 0750); /* some file systems have no modes */
    err_t err = complete(fresh, manifest, cql, schema, fail);
    if (err == OK && rename(fresh, path) != 0)
        err = errno == ENOTEMPTY || errno == EEXIST
                  ? fail_set(fail, ERR_ALREADY_EXISTS, "%s already exists", path)
                  : whole_file_fail(fail, "rename", fresh);
    if (err != OK) {
        remove_backup(a, fresh);
        return err;
    }
    return whole_file_sync_directory(directory, fail);
}

static int compare_times(const void *x, const void *y)
{
    json_t *const *a = x, *const *b = y;
    json_int_t i = json_integer_value(json_object_get(*a, "created_ms")),
               k = json_integer_value(json_object_get(*b, "created_ms"));
    return (i > k) - (i < k);
}

/* All but one, which may be NULL. *unclear: a manifest that is there and cannot be read, or the
 * directory; else NULL. */
static json_t *list_but(const char *directory, const char *but, struct arena *a,
                        const char **unclear)
{
    json_t *list = json_array(), **found = NULL;
    size_t count = 0;
    DIR *d = opendir(directory);
    *unclear = d ? NULL : directory;
    for (struct dirent *e; d && (e = readdir(d));) {
        if (e->d_name[0] == '.' || strcmp(e->d_name, PIECES) == 0 ||
            (but && strcmp(e->d_name, but) == 0))
            continue;
        const char *path = join(a, join(a, directory, e->d_name), "manifest.json");
        if (access(path, F_OK) != 0 && (errno == ENOENT || errno == ENOTDIR))
            continue;
        json_t *m = json_load_file(path, 0, NULL);
        /* It may have been renamed, also to what is no UTF-8. */
        if (!json_is_array(json_object_get(m, "tables")) ||
            json_object_set_new(m, "tag", json_string(e->d_name)) != 0) {
            json_decref(m);
            *unclear = path;
            continue;
        }
        found = xrealloc(found, (count + 1) * sizeof *found);
        found[count++] = m;
    }
    if (count)
        qsort(found, count, sizeof *found, compare_times);
    for (size_t i = 0; i < count; i++)
        json_array_append_new(list, found[i]);
    free(found);
    if (d)
        closedir(d);
    return list;
}

json_t *backups_list(const char *directory)
{
    struct arena a;
    const char *unclear;
    arena_init(&a, 0);
    json_t *list = list_but(directory, NULL, &a, &unclear);
    arena_free(&a);
    return list;
}

err_t backups_schema(const char *directory, const char *tag, struct arena *a, struct bytes *out,
                     struct fail *fail)
{
    struct buf b = buf_in(a);
    TRY(read_file(join(fail->arena, join(fail->arena, directory, tag), "schema"), &b, fail));
    *out = buf_bytes(&b);
    return OK;
}

/* False if it is of another version, and may name them elsewhere. */
static bool add_pieces(struct map *used, const json_t *manifest)
{
    size_t i, k;
    json_t *t, *name;
    json_array_foreach(json_object_get(manifest, "tables"), i, t)
    {
        json_array_foreach(json_object_get(t, "pieces"), k, name)
        {
            if (is_piece(json_string_value(name)))
                map_put(used, bytes_str(json_string_value(name)), name);
        }
    }
    return json_integer_value(json_object_get(manifest, "version")) == 1;
}

/* Also what a node left that died while it wrote. */
static uint64_t remove_unused(struct arena *a, const char *folder, const struct map *used)
{
    uint64_t removed = 0;
    DIR *d = opendir(folder);
    for (struct dirent *e; d && (e = readdir(d));)
        if (is_piece(e->d_name) && map_get(used, bytes_str(e->d_name)) == NULL)
            removed += unlink(join(a, folder, e->d_name)) == 0;
        else if (strstr(e->d_name, UNFINISHED))
            unlink(join(a, folder, e->d_name));
    if (d)
        closedir(d);
    return removed;
}

err_t backups_remove(const char *directory, const char *tag, uint64_t *removed, struct fail *fail)
{
    struct arena *a = fail->arena;
    struct map used = {0};
    json_t *m;
    size_t i;
    const char *path = join(a, directory, tag), *manifest = join(a, path, "manifest.json"),
               *unclear;
    *removed = 0;
    if (access(manifest, F_OK) != 0)
        return fail_set(fail, ERR_NOT_FOUND, "there is no backup %s", path);
    json_t *left = list_but(directory, tag, a, &unclear);
    json_array_foreach(left, i, m)
    {
        if (!add_pieces(&used, m))
            unclear = join(a, directory, json_string_value(json_object_get(m, "tag")));
    }
    err_t err = OK;
    if (unclear)
        err = fail_set(fail, ERR_CORRUPT,
                       "%s cannot be read: that backup may need files that would be removed",
                       unclear);
    else if (unlink(manifest) != 0) /* without it, it is no backup any more */
        err = whole_file_fail(fail, "remove", manifest);
    if (err == OK)
        remove_backup(a, path);
    for (int k = 0; k < 256 && err == OK; k++) {
        char folder[16];
        snprintf(folder, sizeof folder, PIECES "/%02x", k);
        *removed += remove_unused(a, join(a, directory, folder), &used);
    }
    map_free(&used);
    json_decref(left);
    return err;
}
