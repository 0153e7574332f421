/* See snapshots.h. */
#include "server/backup/files/snapshots.h"

#include "server/backup/files/snapshot_links.h"
#include "server/backup/files/snapshot_sharing.h"
#include "server/os/log.h"
#include "server/os/whole_file.h"
#include "server/parts/upkeep.h"
#include "storage/store.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <pthread.h>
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

/* Returns a new reference, or NULL. */
static json_t *load_manifest(const char *directory, struct arena *a)
{
    return json_load_file(join(a, directory, "manifest.json"), 0, NULL);
}

/* A damaged manifest stays listed, so that the tables that it keeps are not emptied. */
static err_t check_manifest(const char *directory, struct bytes schema, struct fail *fail)
{
    json_t *json = load_manifest(directory, fail->arena);
    bool is_good = snapshot_json_is_intact(json, schema);
    json_decref(json);
    return is_good ? OK
                   : fail_set(fail, ERR_CORRUPT,
                              "%s: manifest.json or schema is damaged. To use the snapshot "
                              "regardless, remove \"%s\" from manifest.json",
                              directory, SNAPSHOT_CHECKSUM_KEY);
}

/* Takes over the reference. NULL gives an error. */
static err_t write_manifest(const char *directory, json_t *json, struct bytes schema, bool syncs,
                            struct fail *fail)
{
    snapshot_json_set_checksum(json, schema);
    char *text = json_dumps(json, JSON_INDENT(2));
    json_decref(json);
    if (text == NULL)
        return fail_set(fail, ERR_IO, "the manifest of %s cannot be written as JSON", directory);
    err_t err = write_file(directory, "manifest.json", bytes_str(text), syncs, fail);
    free(text);
    return err;
}

/* Returns false if the directory has no manifest that can be listed. */
static bool read_manifest(const char *directory, struct arena *a, struct snapshot_manifest *out)
{
    json_t *json = load_manifest(directory, a);
    bool is_listed = snapshot_manifest_decode(json, a, out);
    json_decref(json);
    out->directory = arena_cstr(a, bytes_str(directory));
    return is_listed;
}

/* --- The places of tables: see snapshot_links.h ----------------------------------------------- */

static err_t make_place(const char *place, const char *directory,
                        const struct snapshot_manifest *manifest, struct snapshot_table *table,
                        struct bytes schema, struct fail *fail)
{
    TRY(whole_file_remove(place, fail)); /* what is there was not listed, so it is not whole */
    TRY(snapshot_links_make(place, directory, table, fail));
    struct snapshot_manifest own = *manifest;
    own.tables = (struct snapshot_tables){table, 1};
    return write_manifest(place, codec_encode(snapshot_manifest_members, &own), schema, false,
                          fail);
}

static err_t remove_place(const char *place, struct fail *fail)
{
    (void)unlink(join(fail->arena, place, "manifest.json")); /* first: then it is not listed */
    TRY(whole_file_remove(place, fail));
    snapshot_links_tidy(place, fail->arena);
    return OK;
}

static err_t remove_places(const char *data_directory, const struct snapshot_manifest *manifest,
                           struct fail *fail)
{
    snapshot_tables_for_each (t, &manifest->tables) {
        const char *place = snapshot_links_place(data_directory, manifest, t, fail->arena);
        if (place)
            TRY(remove_place(place, fail));
    }
    return OK;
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
                         const struct snapshot_manifest *manifest, struct bytes schema,
                         struct fail *fail)
{
    if (manifest->is_kept)
        return OK;
    sweep_places(data_directory, fail->arena);
    err_t err = snapshot_links_note(data_directory, directory, name, fail);
    snapshot_tables_for_each (t, &manifest->tables) {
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

/* --- The trash -------------------------------------------------------------------------------- */

/* Its name there has its inode number, which nothing else has until it is deleted. */
static bool move_to_trash(const char *data_directory, const char *path, struct arena *a)
{
    struct stat st;
    if (lstat(path, &st) != 0)
        return false;
    struct bytes to = arena_printf(a, "%s/snapshots/" BEING_REMOVED "%llu", data_directory,
                                   (unsigned long long)st.st_ino);
    return rename(path, arena_cstr(a, to)) == 0;
}

/* What cannot be moved, as on a full disk or another file system, is deleted at once. */
static err_t discard(const char *data_directory, const char *path, struct fail *fail)
{
    return move_to_trash(data_directory, path, fail->arena) ? OK : whole_file_remove(path, fail);
}

/* Returns the paths of the entries of snapshots/ whose names have that prefix. */
static struct names find_entries(const char *data_directory, const char *prefix, struct arena *a)
{
    struct names found = names_in(a);
    const char *top = join(a, data_directory, "snapshots");
    DIR *d = opendir(top);
    for (struct dirent *e; d && (e = readdir(d));)
        if (strncmp(e->d_name, prefix, strlen(prefix)) == 0)
            names_add(&found, bytes_str(join(a, top, e->d_name)));
    if (d)
        closedir(d);
    return found;
}

bool snapshots_have_trash(const char *data_directory, struct arena *a)
{
    return find_entries(data_directory, BEING_REMOVED, a).count > 0;
}

/* A thread that found a file gone would take its whole directory for deleted, hence the lock. */
err_t snapshots_empty_trash(const char *data_directory, struct fail *fail)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    pthread_mutex_lock(&lock);
    struct names trash = find_entries(data_directory, BEING_REMOVED, fail->arena);
    err_t err = OK;
    names_for_each (path, &trash) {
        if (whole_file_remove(path, fail) == OK)
            continue;
        err = fail->err;
        log_warn("snapshot", "%.*s", BYTES_FMT(fail->message));
    }
    pthread_mutex_unlock(&lock);
    return err;
}

/* --- Snapshots -------------------------------------------------------------------------------- */

void snapshots_sweep(const char *data_directory)
{
    struct arena a;
    arena_init(&a, 0);
    struct fail fail = {.arena = &a};
    struct names begun = find_entries(data_directory, BEING_MADE, &a);
    names_for_each (path, &begun) {
        if (discard(data_directory, path, &fail) == OK)
            log_info("snapshot", "removed %s, which was incomplete", strrchr(path, '/') + 1);
        else
            log_warn("snapshot", "%.*s", BYTES_FMT(fail.message));
    }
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

static err_t make_tables(const char *directory, const struct snapshot_tables *tables,
                         struct fail *fail)
{
    struct arena *a = fail->arena;
    snapshot_tables_for_each (t, tables) {
        const char *name = t->name, *dot = strchr(name, '.');
        const char *keyspace =
            arena_cstr(a, arena_printf(a, "%s/%.*s", directory, (int)(dot - name), name));
        TRY(whole_file_make_directory(keyspace, fail));
        TRY(whole_file_make_directory(join(a, keyspace, dot + 1), fail));
    }
    return OK;
}

err_t snapshots_begin(const char *data_directory, const char *tag,
                      const struct snapshot_tables *tables, const char **out, struct fail *fail)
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

static err_t complete(const char *data_directory, const char *directory,
                      const struct snapshot_manifest *manifest, struct bytes cql,
                      struct bytes schema, const char **out, struct fail *fail)
{
    struct arena *a = fail->arena;
    const char *top = join(a, data_directory, "snapshots");
    *out = join(a, top, strrchr(directory, '/') + 1 + strlen(BEING_MADE));
    TRY(write_file(directory, "schema.cql", cql, true, fail));
    TRY(write_file(directory, "schema", schema, true, fail));
    TRY(write_manifest(directory, codec_encode(snapshot_manifest_members, manifest), schema, true,
                       fail));
    TRY(make_places(data_directory, directory, strrchr(*out, '/') + 1, manifest, schema, fail));
    if (rename(directory, *out) != 0)
        return whole_file_fail(fail, "rename", directory);
    return whole_file_sync_directory(top, fail);
}

err_t snapshots_end(const char *data_directory, const char *directory,
                    const struct snapshot_manifest *manifest, struct bytes cql, struct bytes schema,
                    const char **out, struct fail *fail)
{
    struct fail ignored = {.arena = fail->arena};
    err_t err = complete(data_directory, directory, manifest, cql, schema, out, fail);
    if (err != OK && discard(data_directory, directory, &ignored) != OK)
        log_warn("snapshot", "%.*s", BYTES_FMT(ignored.message));
    return err;
}

err_t snapshots_sync_dumps(const char *directory, struct fail *fail)
{
    if (nftw(directory, sync_one, OPEN_FILES_MAX, FTW_DEPTH | FTW_PHYS) != 0)
        return whole_file_fail(fail, "sync", directory);
    return OK;
}

err_t snapshots_sync_places(const char *data_directory, const struct snapshot_manifest *manifest,
                            struct fail *fail)
{
    snapshot_tables_for_each (t, &manifest->tables) {
        const char *place = snapshot_links_place(data_directory, manifest, t, fail->arena);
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
    if (strcmp(directory, join(a, join(a, data_directory, "snapshots"), name)) != 0) {
        (void)move_to_trash(data_directory, directory, a);
        return remove_place(directory, fail);
    }
    if (strncmp(name, BEING_MADE, strlen(BEING_MADE)) == 0)
        return discard(data_directory, directory, fail);
    if (!move_to_trash(data_directory, directory, a))
        return whole_file_fail(fail, "rename", directory);
    return snapshot_links_sweep(data_directory, remove_place, fail);
}

/* Reads the schema that the checksum covers, so that a damaged manifest gets no good one. */
static err_t prepare_edit(const char *directory, struct bytes *schema_out, struct fail *fail)
{
    struct buf read = buf_in(fail->arena);
    bool has_schema =
        whole_file_read(join(fail->arena, directory, "schema"), FILE_BYTES_MAX, &read) == OK;
    *schema_out = has_schema ? buf_bytes(&read) : BYTES_NULL;
    return check_manifest(directory, *schema_out, fail);
}

err_t snapshots_supersede(const char *directory, struct fail *fail)
{
    struct bytes schema;
    TRY(prepare_edit(directory, &schema, fail));
    json_t *json = load_manifest(directory, fail->arena);
    json_object_set_new(json, SNAPSHOT_SUPERSEDED_KEY, json_true());
    return write_manifest(directory, json, schema, true, fail);
}

err_t snapshots_remove_tables(const char *data_directory, const struct snapshot_manifest *part,
                              struct fail *fail)
{
    struct arena *a = fail->arena;
    const char *directory = part->directory;
    struct bytes schema;
    TRY(prepare_edit(directory, &schema, fail));
    TRY(remove_places(data_directory, part, fail));
    json_t *json = load_manifest(directory, a);
    snapshot_json_remove_tables(json, &part->tables);
    TRY(write_manifest(directory, json, schema, true, fail));
    snapshot_tables_for_each (t, &part->tables) {
        const char *name = t->name, *dot = strchr(name, '.');
        const char *keyspace =
            arena_cstr(a, arena_printf(a, "%s/%.*s", directory, (int)(dot - name), name));
        TRY(discard(data_directory, join(a, keyspace, dot + 1), fail));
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

/* Directories that the node may not read are those of others, such as lost+found, unless they are
 * named like an automatic snapshot. */
static bool may_pass(int error, const char *name)
{
    if (error == EACCES)
        return bytes_starts_with(bytes_str(name), bytes_str("dropped-")) ||
               bytes_starts_with(bytes_str(name), bytes_str("truncated-"));
    return error == EMFILE || error == ENFILE || error == ENOMEM || error == EIO;
}

/* Appends the manifest of a directory to list, if it has one, and the places of its tables to the
 * set `listed`. Returns the errno of a failure that may pass, or 0. */
static int add_listed(const char *data_directory, const char *directory, struct buf *list,
                      struct map *listed, struct arena *scratch)
{
    struct snapshot_manifest m;
    errno = 0;
    if (!read_manifest(directory, list->arena, &m))
        return may_pass(errno, strrchr(directory, '/') + 1) ? errno : 0;
    snapshot_tables_for_each (t, &m.tables) {
        const char *place = snapshot_links_place(data_directory, &m, t, scratch);
        if (place)
            map_put(listed, bytes_str(place), t);
    }
    buf_put(list, &m, sizeof m);
    return 0;
}

struct snapshot_list snapshots_list(const char *data_directory, struct arena *a)
{
    struct arena scratch;
    struct dirent **names = NULL;
    struct buf list = buf_in(a);
    struct map listed = {0};
    arena_init(&scratch, 0);
    sweep_places(data_directory, &scratch);
    struct names places = snapshot_links_find(data_directory, &scratch);
    const char *top = join(&scratch, data_directory, "snapshots");
    int count = scandir(top, &names, is_whole, compare_names);
    int error = count < 0 ? errno : 0;
    if (error == ENOENT &&
        lstat(top, &(struct stat){0}) != 0) /* else it links to a missing volume */
        error = 0;
    for (int i = 0; i < count; i++) {
        const char *directory = join(&scratch, top, names[i]->d_name);
        int own = add_listed(data_directory, directory, &list, &listed, &scratch);
        error = own ? own : error;
        free(names[i]);
    }
    names_for_each (place, &places)
        if (map_get(&listed, bytes_str(place)) == NULL)
            add_listed(data_directory, place, &list, &listed, &scratch);
    free(names);
    map_free(&listed);
    arena_free(&scratch);
    struct snapshot_list all = {(void *)list.p, list.n / sizeof *all.items, error};
    snapshot_sharing_count(data_directory, &all);
    return all;
}

void snapshots_keep_tables(const char *data_directory, struct store **stores, uint32_t count)
{
    struct arena a;
    arena_init(&a, 0);
    struct snapshot_list all = snapshots_list(data_directory, &a);
    struct bytes kept = snapshot_list_kept(&all, &a);
    for (uint32_t i = 0; i < count; i++)
        if (all.error)
            store_keep_all(stores[i]);
        else
            upkeep_keep(stores[i], kept);
    arena_free(&a);
}

/* A directory without the file `schema` is somebody else's, such as a snapshot of Cassandra. */
static err_t check_listed(const char *directory, const char *tag, struct fail *fail)
{
    const char *name = strrchr(directory, '/') + 1;
    size_t n = tag ? strlen(tag) : 0;
    if ((tag && (strncmp(name, tag, n) != 0 || (name[n] && name[n] != '~'))) ||
        (!exists(join(fail->arena, directory, "schema")) && (errno != EACCES || tag == NULL)))
        return OK;
    struct snapshot_manifest m;
    if (!read_manifest(directory, fail->arena, &m))
        return fail_set(fail, ERR_CORRUPT, "%s/manifest.json is missing, damaged or unreadable",
                        directory);
    return OK;
}

err_t snapshots_check_listed(const char *data_directory, const char *tag, struct fail *fail)
{
    const char *top = join(fail->arena, data_directory, "snapshots");
    struct names places = snapshot_links_find(data_directory, fail->arena);
    DIR *d = opendir(top);
    err_t err = OK;
    for (struct dirent *e; err == OK && d && (e = readdir(d));)
        if (is_whole(e))
            err = check_listed(join(fail->arena, top, e->d_name), tag, fail);
    names_for_each (place, &places)
        if (err == OK)
            err = check_listed(place, tag, fail);
    if (d)
        closedir(d);
    return err;
}

static err_t make_ready(const char *directory, struct fail *fail)
{
    struct snapshot_manifest m;
    if (!read_manifest(directory, fail->arena, &m) || m.tables.count != 1)
        return OK;
    return snapshot_links_unfold(directory, m.tables.items, fail);
}

err_t snapshots_schema(const char *directory, struct arena *a, struct bytes *out, struct fail *fail)
{
    TRY(make_ready(directory, fail));
    const char *path = join(fail->arena, directory, "schema");
    struct buf b = buf_in(a);
    err_t err = whole_file_read(path, FILE_BYTES_MAX, &b);
    *out = buf_bytes(&b);
    if (err == ERR_NOT_FOUND)
        return whole_file_fail(fail, "open", path);
    return err == OK && b.n < FILE_BYTES_MAX ? check_manifest(directory, *out, fail)
                                             : fail_set(fail, ERR_IO, "cannot read %s", path);
}
