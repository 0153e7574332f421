/* See snapshot_links.h. */
#include "server/backup/files/snapshot_links.h"

#include "cql/base/buf.h"
#include "server/os/whole_file.h"
#include "storage/jobs/dump.h"
#include "storage/jobs/saved_runs.h"

#include <dirent.h>
#include <errno.h>
#include <glob.h>
#include <sys/stat.h>
#include <unistd.h>

#define NOTES "snapshot.links"
#define END   ".schema" /* of a note's name: scripts find by the tag */

enum { DEPTH = 4 }; /* of a place below the data directory */

static const char *join(struct arena *a, const char *directory, const char *name)
{
    return arena_cstr(a, arena_printf(a, "%s/%s", directory, name));
}

/* True if the data directory has that name for something else, or may have later. */
static bool is_taken(const char *data_directory, const char *name, struct arena *a)
{
    static const char *const own[] = {"alive", "audit",  "backups",  "commitlog",
                                      "node",  "shards", "snapshots"};
    struct stat s;
    for (size_t i = 0; i < sizeof own / sizeof *own; i++)
        if (strcmp(name, own[i]) == 0)
            return true;
    return stat(join(a, data_directory, name), &s) == 0 && !S_ISDIR(s.st_mode);
}

const char *snapshot_links_keyspace(const char *data_directory, const char *name, struct arena *a)
{
    return arena_cstr(a, arena_printf(a, "%s/%s%s", data_directory, name,
                                      is_taken(data_directory, name, a) ? "-keyspace" : ""));
}

const char *snapshot_links_place(const char *data_directory,
                                 const struct snapshot_manifest *manifest,
                                 const struct snapshot_table *table, struct arena *a)
{
    const char *tag = manifest->tag, *name = table->name, *dot = strchr(name, '.');
    if (manifest->is_kept || *tag == 0 || *tag == '.' || strchr(tag, '/'))
        return NULL;
    const char *keyspace = arena_cstr(a, bytes_of(name, (size_t)(dot - name)));
    struct buf path = buf_in(a);
    buf_printf(&path, "%s/%s-", snapshot_links_keyspace(data_directory, keyspace, a), dot + 1);
    for (size_t i = 0; i < sizeof table->id.b; i++)
        buf_printf(&path, "%02x", table->id.b[i]);
    buf_printf(&path, "/snapshots/%s", tag);
    return arena_cstr(a, buf_bytes(&path));
}

/* Links a file as to/name, and makes the directories on the way there. */
static err_t link_as(const char *file, const char *to, const char *name, struct fail *fail)
{
    char *path = arena_cstr(fail->arena, arena_printf(fail->arena, "%s/%s", to, name));
    if (link(file, path) == 0)
        return OK;
    for (char *slash = path; (slash = strchr(slash + 1, '/'));) {
        *slash = 0;
        (void)mkdir(path, 0750); /* link(2) tells what is missing */
        *slash = '/';
    }
    return link(file, path) == 0 ? OK : whole_file_fail(fail, "link", path);
}

err_t snapshot_links_note(const char *data_directory, const char *directory, const char *name,
                          struct fail *fail)
{
    struct arena *a = fail->arena;
    return link_as(join(a, directory, "schema"), join(a, data_directory, NOTES),
                   arena_cstr(a, arena_printf(a, "%s" END, name)), fail);
}

/* A file of a table, by its names in a snapshot and in a place. */
struct table_file {
    const char *deep, *flat;
};

static struct table_file file_of_shard(const char *below, uint32_t shard, const char *name,
                                       struct arena *a)
{
    return (struct table_file){arena_cstr(a, arena_printf(a, "%s/%03u/%s", below, shard, name)),
                               arena_cstr(a, arena_printf(a, "%03u-%s", shard, name))};
}

/* Appends the files in `directory` that are of a shard's runs and whose names have the prefix. The
 * manifest does not name them: their list does, and a restore checks that none is missing. */
static void add_runs(const char *directory, const char *prefix, const char *below, uint32_t shard,
                     struct buf *all)
{
    struct arena *a = all->arena;
    size_t suffix_n = strlen(SAVED_RUNS_SUFFIX), prefix_n = strlen(prefix);
    DIR *d = opendir(directory);
    for (struct dirent *e; d && (e = readdir(d));) {
        size_t n = strlen(e->d_name);
        if (n <= prefix_n + suffix_n || strncmp(e->d_name, prefix, prefix_n) != 0 ||
            strcmp(e->d_name + n - suffix_n, SAVED_RUNS_SUFFIX) != 0)
            continue;
        struct table_file f = file_of_shard(below, shard, e->d_name + prefix_n, a);
        buf_put(all, &f, sizeof f);
    }
    if (d)
        closedir(d);
}

/* Returns the dump and the files of each other shard. The last one has no names. */
static const struct table_file *files_of(const char *directory, bool is_place,
                                         const struct snapshot_table *table, struct arena *a)
{
    const char *name = table->name, *dot = strchr(name, '.');
    const char *below = arena_cstr(a, arena_printf(a, "%.*s/%s", (int)(dot - name), name, dot + 1));
    struct buf all = buf_in(a);
    struct table_file f = {join(a, below, DUMP_FILE), DUMP_FILE};
    if (table->dumped.count)
        buf_put(&all, &f, sizeof f);
    for (size_t i = 0; i < table->shards.count; i++) {
        uint32_t shard = table->shards.ids[i];
        if (shard_list_has(&table->dumped, shard))
            continue;
        f = file_of_shard(below, shard, "data.mdb", a);
        buf_put(&all, &f, sizeof f);
        if (!shard_list_has(&table->with_runs, shard))
            continue;
        struct table_file top = file_of_shard(below, shard, "", a);
        add_runs(is_place ? directory : join(a, directory, top.deep), is_place ? top.flat : "",
                 below, shard, &all);
    }
    f = (struct table_file){0};
    buf_put(&all, &f, sizeof f);
    return (const void *)all.p;
}

err_t snapshot_links_make(const char *place, const char *directory,
                          const struct snapshot_table *table, struct fail *fail)
{
    struct arena *a = fail->arena;
    TRY(link_as(join(a, directory, "schema"), place, "schema", fail));
    TRY(link_as(join(a, directory, "schema.cql"), place, "schema.cql", fail));
    for (const struct table_file *f = files_of(directory, false, table, a); f->flat; f++)
        TRY(link_as(join(a, directory, f->deep), place, f->flat, fail));
    return OK;
}

err_t snapshot_links_unfold(const char *directory, const struct snapshot_table *table,
                            struct fail *fail)
{
    struct arena *a = fail->arena;
    for (const struct table_file *f = files_of(directory, true, table, a); f->flat; f++) {
        if (access(join(a, directory, f->flat), F_OK) != 0)
            continue;
        (void)unlink(join(a, directory, f->deep)); /* of an earlier time */
        TRY(link_as(join(a, directory, f->flat), directory, f->deep, fail));
    }
    return OK;
}

void snapshot_links_tidy(const char *place, struct arena *a)
{
    char *path = arena_cstr(a, bytes_str(place));
    for (int i = 1; i < DEPTH; i++) {
        *strrchr(path, '/') = 0;
        (void)rmdir(path);
    }
}

struct names snapshot_links_find(const char *data_directory, struct arena *a)
{
    struct buf pattern = buf_in(a);
    struct names all = names_in(a);
    glob_t found = {0};
    for (const char *p = data_directory; *p; p++)
        buf_printf(&pattern, "%s%c", strchr("*?[\\", *p) ? "\\" : "", *p);
    buf_put_str(&pattern, "/*/*-*/snapshots/*");
    if (glob(arena_cstr(a, buf_bytes(&pattern)), 0, NULL, &found) == 0)
        for (size_t i = 0; i < found.gl_pathc; i++)
            names_add(&all, bytes_str(found.gl_pathv[i]));
    globfree(&found);
    return all;
}

static bool is_file(const char *path, const struct stat *that)
{
    struct stat s;
    return stat(path, &s) == 0 && s.st_ino == that->st_ino && s.st_dev == that->st_dev;
}

err_t snapshot_links_sweep(const char *data_directory,
                           err_t (*remove)(const char *place, struct fail *fail), struct fail *fail)
{
    struct arena *a = fail->arena;
    const char *notes = join(a, data_directory, NOTES), *top = join(a, data_directory, "snapshots");
    DIR *d = opendir(notes);
    struct names places = names_in(a);
    err_t err = OK;
    for (struct dirent *e; d && err == OK && (e = readdir(d));) {
        const char *note = join(a, notes, e->d_name);
        size_t n = strlen(e->d_name);
        struct stat schema;
        if (n <= strlen(END) || stat(note, &schema) != 0 ||
            is_file(join(a, join(a, top, arena_cstr(a, bytes_of(e->d_name, n - strlen(END)))),
                         "schema"),
                    &schema))
            continue;
        if (places.count == 0)
            places = snapshot_links_find(data_directory, a);
        names_for_each (place, &places)
            if (err == OK && is_file(join(a, place, "schema"), &schema))
                err = remove(place, fail);
        if (err == OK)
            (void)unlink(note);
    }
    if (d)
        closedir(d);
    return err;
}
