/* See snapshots.h. */
#include "server/backup/files/snapshots.h"

#include "cql/base/hash.h"
#include "server/backup/files/snapshot_links.h"
#include "server/os/log.h"
#include "server/os/whole_file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#define BEING_MADE    ".new-"
#define BEING_REMOVED ".old-"
enum { OPEN_FILES_MAX = 16, NAMES_MAX = 10000, FILE_BYTES_MAX = 256 << 20 };

static const char *join(struct arena *a, const char *directory, const char *name)
{
    return arena_cstr(a, arena_printf(a, "%s/%s", directory, name));
}

static bool exists(const char *path)
{
    struct stat st;
    return lstat(path, &st) == 0;
}

static int sync_one(const char *path, const struct stat *st, int type, struct FTW *at)
{
    (void)st, (void)type, (void)at;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    int rc = fd < 0 || fsync(fd) != 0 ? -1 : 0, error = errno;
    if (fd >= 0)
        close(fd);
    errno = error;
    return rc;
}

/* In the place of the one before, if any. */
static err_t write_file(const char *directory, const char *name, struct bytes b, bool syncs,
                        struct fail *fail)
{
    struct whole_file f = {
        .path = join(fail->arena, directory, name), .mode = 0640, .is_fleeting = !syncs};
    return whole_file_write(&f, b, fail);
}

static const char checksum_key[] = "crc32c";

/* Of the manifest's other members, and of the file `schema` beside it, which has these bytes. */
static uint32_t checksum_of(const json_t *manifest, struct bytes schema)
{
    json_t *rest = json_copy((json_t *)manifest);
    json_object_del(rest, checksum_key);
    char *text = json_dumps(rest, JSON_COMPACT | JSON_SORT_KEYS);
    uint32_t crc = text ? crc32c(0, text, strlen(text)) : 0;
    free(text);
    json_decref(rest);
    return schema.n ? crc32c(crc, schema.p, schema.n) : crc;
}

/* Manifests of older programs have no checksum. A damaged one stays listed, so that the tables that
 * it keeps are not emptied. */
static err_t check_manifest(const char *directory, struct bytes schema, struct fail *fail)
{
    json_t *m = json_load_file(join(fail->arena, directory, "manifest.json"), 0, NULL);
    const json_t *crc = json_object_get(m, checksum_key);
    bool is_good = !crc || json_integer_value(crc) == checksum_of(m, schema);
    json_decref(m);
    return is_good ? OK
                   : fail_set(fail, ERR_CORRUPT,
                              "%s: manifest.json or schema is damaged. To use the snapshot "
                              "regardless, remove \"%s\" from manifest.json",
                              directory, checksum_key);
}

static err_t write_manifest(const char *directory, const json_t *manifest, struct bytes schema,
                            bool syncs, struct fail *fail)
{
    json_t *checked = json_copy((json_t *)manifest);
    json_object_set_new(checked, checksum_key, json_integer(checksum_of(manifest, schema)));
    char *text = json_dumps(checked, JSON_INDENT(2));
    json_decref(checked);
    if (text == NULL)
        return fail_set(fail, ERR_IO, "the manifest of %s cannot be written as JSON", directory);
    err_t err = write_file(directory, "manifest.json", bytes_str(text), syncs, fail);
    free(text);
    return err;
}

/* "keyspace.table": names that are paths too. */
static bool is_table_name(const char *s)
{
    static const char word[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_";
    size_t n = s ? strspn(s, word) : 0;
    return n && s[n] == '.' && s[n + 1] && s[n + 1 + strspn(s + n + 1, word)] == 0;
}

/* Somebody may have put it there, from another node or from before. */
static bool is_manifest(const json_t *m)
{
    size_t i;
    json_t *v;
    json_array_foreach(json_object_get(m, "tables"), i, v)
    {
        if (!is_table_name(json_string_value(json_object_get(v, "table"))))
            return false;
    }
    return json_is_string(json_object_get(m, "tag")) && json_is_array(json_object_get(m, "tables"));
}

/* Returns a new reference, or NULL if the directory has no manifest that can be read. */
static json_t *read_manifest(const char *directory, struct arena *a)
{
    json_t *m = json_load_file(join(a, directory, "manifest.json"), 0, NULL);
    json_object_del(m, checksum_key);
    if (is_manifest(m))
        return m;
    json_decref(m);
    return NULL;
}

/* --- The places of tables: see snapshot_links.h ----------------------------------------------- */

static err_t make_place(const char *place, const char *directory, const json_t *manifest,
                        json_t *table, struct bytes schema, struct fail *fail)
{
    TRY(whole_file_remove(place, fail)); /* what is there was not listed, so it is not whole */
    TRY(snapshot_links_make(place, directory, table, fail));
    json_t *own = json_copy((json_t *)manifest);
    json_object_set_new(own, "tables", json_pack("[O]", table));
    err_t err = write_manifest(place, own, schema, false, fail);
    json_decref(own);
    return err;
}

static err_t remove_place(const char *place, struct fail *fail)
{
    (void)unlink(join(fail->arena, place, "manifest.json")); /* first: then it is not listed */
    TRY(whole_file_remove(place, fail));
    snapshot_links_tidy(place, fail->arena);
    return OK;
}

/* Removes the places of those tables of a snapshot that are named. */
static err_t remove_places(const char *data_directory, const char *directory, const json_t *names,
                           struct fail *fail)
{
    json_t *m = read_manifest(directory, fail->arena), *t;
    err_t err = OK;
    size_t i;
    json_array_foreach(json_object_get(m, "tables"), i, t)
    {
        const char *place = snapshot_links_place(data_directory, m, t, fail->arena);
        if (err == OK && place && snapshot_list_has(names, json_object_get(t, "table")))
            err = remove_place(place, fail);
    }
    json_decref(m);
    return err;
}

static void sweep_places(const char *data_directory, struct arena *a)
{
    struct fail fail = {.arena = a};
    if (snapshot_links_sweep(data_directory, remove_place, &fail) != OK)
        log_warn("snapshot", "%.*s", BYTES_FMT(fail.message));
}

/* A snapshot is good without them, as where snapshots/ is another file system, or one that has no
 * hard links. Only a full disk fails it. */
static err_t make_places(const char *data_directory, const char *directory, const char *name,
                         const json_t *manifest, struct bytes schema, struct fail *fail)
{
    json_t *t;
    size_t i;
    if (json_is_true(json_object_get(manifest, "kept")))
        return OK;
    sweep_places(data_directory, fail->arena);
    err_t err = snapshot_links_note(data_directory, directory, name, fail);
    json_array_foreach(json_object_get(manifest, "tables"), i, t)
    {
        const char *place = snapshot_links_place(data_directory, manifest, t, fail->arena);
        if (err == OK && place)
            err = make_place(place, directory, manifest, t, schema, fail);
    }
    if (err == OK)
        return OK;
    sweep_places(data_directory, fail->arena); /* the snapshot has no name yet */
    if (err == ERR_DISK_FULL)
        return err;
    log_error("snapshot",
              "%.*s: the snapshot is only in %s/snapshots, where scripts written for Cassandra "
              "will not find it",
              BYTES_FMT(fail->message), data_directory);
    return OK;
}

/* --- Snapshots -------------------------------------------------------------------------------- */

void snapshots_sweep(const char *data_directory)
{
    struct arena a;
    arena_init(&a, 0);
    struct fail fail = {.arena = &a};
    const char *top = join(&a, data_directory, "snapshots");
    DIR *d = opendir(top);
    for (struct dirent *e; d && (e = readdir(d));) {
        if (strncmp(e->d_name, BEING_MADE, strlen(BEING_MADE)) != 0 &&
            strncmp(e->d_name, BEING_REMOVED, strlen(BEING_REMOVED)) != 0)
            continue;
        if (whole_file_remove(join(&a, top, e->d_name), &fail) == OK)
            log_info("snapshot", "removed %s, which was incomplete", e->d_name);
        else
            log_warn("snapshot", "%.*s", BYTES_FMT(fail.message));
    }
    if (d)
        closedir(d);
    arena_free(&a);
}

/* The first name for the tag that nobody has. */
static err_t free_name(const char *top, const char *tag, const char **out, struct fail *fail)
{
    struct arena *a = fail->arena;
    for (int i = 1; i < NAMES_MAX; i++) {
        const char *name = i == 1 ? tag : arena_cstr(a, arena_printf(a, "%s~%d", tag, i));
        const char *fresh = arena_cstr(a, arena_printf(a, "%s/" BEING_MADE "%s", top, name));
        if (exists(join(a, top, name)) || exists(fresh))
            continue;
        *out = fresh;
        return OK;
    }
    return fail_set(fail, ERR_FULL, "there are too many snapshots named %s", tag);
}

static err_t make_tables(const char *directory, const json_t *tables, struct fail *fail)
{
    struct arena *a = fail->arena;
    size_t i;
    json_t *v;
    json_array_foreach((json_t *)tables, i, v)
    {
        const char *name = json_string_value(v), *dot = strchr(name, '.');
        const char *keyspace =
            arena_cstr(a, arena_printf(a, "%s/%.*s", directory, (int)(dot - name), name));
        TRY(whole_file_make_directory(keyspace, fail));
        TRY(whole_file_make_directory(join(a, keyspace, dot + 1), fail));
    }
    return OK;
}

err_t snapshots_begin(const char *data_directory, const char *tag, const json_t *tables,
                      const char **out, struct fail *fail)
{
    const char *top = join(fail->arena, data_directory, "snapshots");
    struct fail ignored = {.arena = fail->arena};
    TRY(whole_file_make_directory(top, fail));
    TRY(free_name(top, tag, out, fail));
    err_t err = whole_file_make_directory(*out, fail);
    if (err == OK)
        err = make_tables(*out, tables, fail);
    if (err != OK && whole_file_remove(*out, &ignored) != OK)
        log_warn("snapshot", "%.*s", BYTES_FMT(ignored.message));
    return err;
}

static err_t complete(const char *data_directory, const char *directory, const json_t *manifest,
                      struct bytes cql, struct bytes schema, const char **out, struct fail *fail)
{
    struct arena *a = fail->arena;
    const char *top = join(a, data_directory, "snapshots");
    *out = join(a, top, strrchr(directory, '/') + 1 + strlen(BEING_MADE));
    TRY(write_file(directory, "schema.cql", cql, true, fail));
    TRY(write_file(directory, "schema", schema, true, fail));
    TRY(write_manifest(directory, manifest, schema, true, fail));
    TRY(make_places(data_directory, directory, strrchr(*out, '/') + 1, manifest, schema, fail));
    if (rename(directory, *out) != 0)
        return whole_file_fail(fail, "rename", directory);
    return whole_file_sync_directory(top, fail);
}

err_t snapshots_end(const char *data_directory, const char *directory, const json_t *manifest,
                    struct bytes cql, struct bytes schema, const char **out, struct fail *fail)
{
    struct fail ignored = {.arena = fail->arena};
    err_t err = complete(data_directory, directory, manifest, cql, schema, out, fail);
    if (err != OK && whole_file_remove(directory, &ignored) != OK)
        log_warn("snapshot", "%.*s", BYTES_FMT(ignored.message));
    return err;
}

err_t snapshots_sync_dumps(const char *directory, struct fail *fail)
{
    if (nftw(directory, sync_one, OPEN_FILES_MAX, FTW_DEPTH | FTW_PHYS) != 0)
        return whole_file_fail(fail, "sync", directory);
    return OK;
}

err_t snapshots_sync_places(const char *data_directory, const json_t *manifest, struct fail *fail)
{
    const json_t *tables = json_object_get(manifest, "tables");
    for (size_t i = 0; i < json_array_size(tables); i++) {
        const char *place =
            snapshot_links_place(data_directory, manifest, json_array_get(tables, i), fail->arena);
        if (place &&
            (sync_one(join(fail->arena, place, "manifest.json"), NULL, 0, NULL) != 0 ||
             sync_one(place, NULL, 0, NULL) != 0) &&
            errno != ENOENT && errno != ENOTDIR)
            return whole_file_fail(fail, "sync", place);
    }
    return OK;
}

err_t snapshots_remove(const char *data_directory, const char *directory, struct fail *fail)
{
    struct arena *a = fail->arena;
    const char *name = strrchr(directory, '/') + 1;
    const char *old =
        arena_cstr(a, arena_printf(a, "%s/snapshots/" BEING_REMOVED "%s", data_directory, name));
    if (strcmp(directory, join(a, join(a, data_directory, "snapshots"), name)) != 0)
        return remove_place(directory, fail);
    if (strncmp(name, BEING_MADE, strlen(BEING_MADE)) == 0)
        return whole_file_remove(directory, fail);
    TRY(whole_file_remove(old, fail)); /* an earlier one that could not be removed */
    if (rename(directory, old) != 0)
        return whole_file_fail(fail, "rename", directory);
    TRY(snapshot_links_sweep(data_directory, remove_place, fail));
    return whole_file_remove(old, fail);
}

err_t snapshots_remove_tables(const char *data_directory, const char *directory,
                              const json_t *tables, const json_t *manifest, struct fail *fail)
{
    struct arena *a = fail->arena;
    size_t i;
    json_t *v;
    struct buf read = buf_in(a);
    bool has_schema = whole_file_read(join(a, directory, "schema"), FILE_BYTES_MAX, &read) == OK;
    struct bytes schema = has_schema ? buf_bytes(&read) : BYTES_NULL;
    TRY(check_manifest(directory, schema, fail));
    TRY(remove_places(data_directory, directory, tables, fail));
    TRY(write_manifest(directory, manifest, schema, true, fail));
    json_array_foreach((json_t *)tables, i, v)
    {
        const char *name = json_string_value(v), *dot = strchr(name, '.');
        const char *keyspace =
            arena_cstr(a, arena_printf(a, "%s/%.*s", directory, (int)(dot - name), name));
        TRY(whole_file_remove(join(a, keyspace, dot + 1), fail));
        (void)rmdir(keyspace); /* when it was the last */
    }
    return OK;
}

static int compare_names(const struct dirent **a, const struct dirent **b)
{
    return strcmp((*a)->d_name, (*b)->d_name);
}

static int is_whole(const struct dirent *e)
{
    return e->d_name[0] != '.';
}

/* Appends the manifest of a directory to list, if it has one, and the places of its tables to the
 * set `listed`. */
static void add_listed(const char *data_directory, const char *directory, json_t *list,
                       json_t *listed, struct arena *a)
{
    json_t *m = read_manifest(directory, a), *t;
    size_t i;
    if (m == NULL)
        return;
    json_array_foreach(json_object_get(m, "tables"), i, t)
    {
        const char *place = snapshot_links_place(data_directory, m, t, a);
        if (place)
            json_object_set_new(listed, place, json_true());
    }
    json_object_set_new(m, "directory", json_string(directory));
    json_array_append_new(list, m);
}

json_t *snapshots_list(const char *data_directory)
{
    struct arena a;
    struct dirent **names = NULL;
    arena_init(&a, 0);
    sweep_places(data_directory, &a);
    json_t *list = json_array(), *listed = json_object(),
           *places = snapshot_links_find(data_directory, &a), *place;
    const char *top = join(&a, data_directory, "snapshots");
    int count = scandir(top, &names, is_whole, compare_names);
    for (int i = 0; i < count; i++) {
        add_listed(data_directory, join(&a, top, names[i]->d_name), list, listed, &a);
        free(names[i]);
    }
    size_t k;
    json_array_foreach(places, k, place)
    {
        if (json_object_get(listed, json_string_value(place)) == NULL)
            add_listed(data_directory, json_string_value(place), list, listed, &a);
    }
    free(names);
    json_decref(places);
    json_decref(listed);
    arena_free(&a);
    return list;
}

/* A directory without the file `schema` is somebody else's, such as a snapshot of Cassandra. */
static err_t check_listed(const char *directory, const char *tag, struct fail *fail)
{
    const char *name = strrchr(directory, '/') + 1;
    size_t n = tag ? strlen(tag) : 0;
    if ((tag && (strncmp(name, tag, n) != 0 || (name[n] && name[n] != '~'))) ||
        (!exists(join(fail->arena, directory, "schema")) && (errno != EACCES || tag == NULL)))
        return OK;
    json_t *m = read_manifest(directory, fail->arena);
    if (m == NULL)
        return fail_set(fail, ERR_CORRUPT, "%s/manifest.json is missing, damaged or unreadable",
                        directory);
    json_decref(m);
    return OK;
}

err_t snapshots_check_listed(const char *data_directory, const char *tag, struct fail *fail)
{
    const char *top = join(fail->arena, data_directory, "snapshots");
    json_t *places = snapshot_links_find(data_directory, fail->arena);
    DIR *d = opendir(top);
    err_t err = OK;
    for (struct dirent *e; err == OK && d && (e = readdir(d));)
        if (is_whole(e))
            err = check_listed(join(fail->arena, top, e->d_name), tag, fail);
    for (size_t i = 0; err == OK && i < json_array_size(places); i++)
        err = check_listed(json_string_value(json_array_get(places, i)), tag, fail);
    if (d)
        closedir(d);
    json_decref(places);
    return err;
}

err_t snapshots_ready(const char *directory, struct fail *fail)
{
    json_t *m = read_manifest(directory, fail->arena);
    const json_t *tables = json_object_get(m, "tables");
    err_t err = json_array_size(tables) == 1
                    ? snapshot_links_unfold(directory, json_array_get(tables, 0), fail)
                    : OK;
    json_decref(m);
    return err;
}

err_t snapshots_schema(const char *directory, struct arena *a, struct bytes *out, struct fail *fail)
{
    const char *path = join(fail->arena, directory, "schema");
    struct buf b = buf_in(a);
    err_t err = whole_file_read(path, FILE_BYTES_MAX, &b);
    *out = buf_bytes(&b);
    if (err == ERR_NOT_FOUND)
        return whole_file_fail(fail, "open", path);
    return err == OK && b.n < FILE_BYTES_MAX ? check_manifest(directory, *out, fail)
                                             : fail_set(fail, ERR_IO, "cannot read %s", path);
}
