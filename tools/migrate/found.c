/* The walk, and the choice of tags: see found.h and found_priv.h. */
#include "tools/migrate/found_priv.h"

#include "cql/sstable/files.h"
#include "cql/sstable/files_live.h"
#include "tools/migrate/schema.h"

#include <errno.h>

enum { DEPTH_MAX = 32 };

/* --- The walk --------------------------------------------------------------------------------- */

static void add_directory(struct search *s, const char *path)
{
    struct bytes rest = bytes_str(path), last = path_take_last(&rest), parent = rest;
    struct bytes before = path_take_last(&rest);
    struct place p = {PLACE_LIVE, path, bytes_str("live"), .table_path = bytes_str(path)};
    if (bytes_equal_str(before, "snapshots"))
        p = (struct place){PLACE_SNAPSHOT, path, last, .table_path = rest};
    else if (bytes_equal_str(last, "backups") && without_id(before).n < before.n)
        p = (struct place){PLACE_INCREMENTAL, path, last, .table_path = parent};
    rest = p.table_path;
    p.table = without_id(path_take_last(&rest));
    p.keyspace = path_take_last(&rest);
    if (!schema_is_of_the_server(p.keyspace))
        buf_put(&s->places, &p, sizeof p);
}

/* Cassandra deletes `tmp` in a table's directory when it starts. */
static bool is_ignored(const char *path, const char *name)
{
    struct bytes table = live_table_name(bytes_str(strrchr(path, '/') + 1));
    return strcmp(name, "lost+found") == 0 || (strcmp(name, "tmp") == 0 && table.n);
}

static bool has_backups(struct search *s, const char *path, const char **names, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (medusa_is_backup(s, search_join(s, path, names[i])))
            return true;
    return false;
}

static bool is_snapshot(const char *path)
{
    struct bytes rest = bytes_str(path);
    path_take_last(&rest);
    return bytes_equal_str(path_take_last(&rest), "snapshots");
}

static void walk(struct search *s, const char *path, unsigned depth)
{
    const char **names;
    size_t count;
    struct fail why = {.arena = s->arena};
    bool is_backup = medusa_is_backup(s, path);
    if (is_backup || medusa_is_download(s, path)) {
        struct place p = {is_backup ? PLACE_MEDUSA : PLACE_DOWNLOAD, path,
                          .tag = bytes_str(is_backup ? strrchr(path, '/') + 1 : "download")};
        buf_put(&s->places, &p, sizeof p);
        return;
    }
    if (depth == DEPTH_MAX || sstable_files_list(path, s->arena, &names, &count, &why) != OK) {
        search_problem(s, path,
                       depth == DEPTH_MAX ? "it is nested too deeply" : "it cannot be listed");
        return;
    }
    /* The schema of a table without files is made too. */
    bool is_place = path_exists(search_join(s, path, "manifest.json")) &&
                    (path_exists(search_join(s, path, "schema.cql")) || is_snapshot(path));
    for (size_t i = 0; i < count; i++)
        is_place |= live_is_component(names[i]);
    if (is_place)
        add_directory(s, path);
    for (size_t i = 0; i < count; i++) {
        const char *child = search_join(s, path, names[i]);
        struct stat st;
        /* Beside a node's backups `data` has the files of all that are differential. */
        bool is_shared = strcmp(names[i], "data") == 0 && has_backups(s, path, names, count);
        if (is_shared || is_ignored(path, names[i]))
            continue;
        if (stat(child, &st) != 0)
            search_problem(s, child, errno == ENOENT ? "it is a broken link" : strerror(errno));
        else if (S_ISDIR(st.st_mode) && search_is_new(s, &st))
            walk(s, child, depth + 1);
    }
}

/* --- Tags ------------------------------------------------------------------------------------- */

static bool is_in_list(struct bytes list, struct bytes name, struct arena *a)
{
    struct bytes all = arena_printf(a, ",%.*s,", BYTES_FMT(list)),
                 one = arena_printf(a, ",%.*s,", BYTES_FMT(name));
    return memmem(all.p, all.n, one.p, one.n) != NULL;
}

/* Cassandra takes such a snapshot of what a DROP or TRUNCATE removes. */
static bool is_automatic(struct bytes tag)
{
    return bytes_starts_with(tag, bytes_str("dropped-")) ||
           bytes_starts_with(tag, bytes_str("truncated-"));
}

static err_t check_tags(struct search *s, struct fail *fail)
{
    const struct place *places = (void *)s->places.p;
    struct buf tags = buf_in(s->arena);
    struct map known = {0};
    for (size_t i = 0; i < s->places.n / sizeof *places; i++)
        if (map_put(&known, places[i].tag, s) == NULL)
            buf_printf(&tags, "%s%.*s", tags.n ? ", " : "", BYTES_FMT(places[i].tag));
    const char *chosen = s->options->tag;
    err_t err = OK;
    if (known.count > 1 && chosen == NULL)
        err = fail_set(fail, ERR_CONFIG,
                       "%s has files from several points in time; choose with --tag: %.*s",
                       s->directory, BYTES_FMT(buf_bytes(&tags)));
    else if (known.count && chosen == NULL && is_automatic(places->tag) &&
             strcmp(places->path, s->directory) != 0)
        err = fail_set(
            fail, ERR_CONFIG,
            "%s has only rows that were dropped or truncated; to import them, specify --tag %.*s",
            s->directory, BYTES_FMT(places->tag));
    for (size_t n; known.count && chosen && err == OK; chosen = chosen[n] ? chosen + n + 1 : NULL) {
        n = strcspn(chosen, ",");
        if (map_get(&known, bytes_of(chosen, n)) == NULL)
            err = fail_set(fail, ERR_CONFIG,
                           "%s has no files with the tag %.*s; available tags: %.*s", s->directory,
                           (int)n, chosen, BYTES_FMT(buf_bytes(&tags)));
    }
    map_free(&known);
    return err;
}

static void keep_chosen_places(struct search *s)
{
    struct place *places = (void *)s->places.p;
    const char *tags = s->options->tag;
    size_t kept = 0;
    for (size_t i = 0; i < s->places.n / sizeof *places; i++)
        if (tags == NULL || is_in_list(bytes_str(tags), places[i].tag, s->arena))
            places[kept++] = places[i];
    s->places.n = kept * sizeof *places;
}

/* --- All of it -------------------------------------------------------------------------------- */

static err_t search(struct search *s, struct fail *fail)
{
    const struct migrate_options *o = s->options;
    const char *directory = s->directory;
    walk(s, directory, 0);
    TRY(check_tags(s, fail));
    keep_chosen_places(s);
    TRY(search_read_medusa(s, fail));
    TRY(search_read_directories(s, fail));
    if (s->has_risks && !o->allow_reappearing_rows && !o->schema_only)
        return fail_set(fail, ERR_INVALID,
                        "nothing is imported, because deleted rows could reappear. Remove those "
                        "files, or accept that with --allow-reappearing-rows");
    search_complete_types(s);
    struct found_table **tables = (void *)s->tables.p;
    for (uint32_t k = 0; k < o->keyspaces_count; k++) {
        bool is_there = false;
        for (size_t i = 0; i < s->tables.n / sizeof *tables; i++)
            is_there |= bytes_equal_str(tables[i]->keyspace, o->keyspaces[k]);
        if (!is_there)
            return fail_set(fail, ERR_NOT_FOUND, "%s has no files of a user keyspace %s", directory,
                            o->keyspaces[k]);
    }
    return s->files.n || (o->schema_only && s->statements.n)
               ? OK
               : fail_set(fail, ERR_NOT_FOUND, "%s has no SSTables of user tables", directory);
}

err_t found_below(const char *directory, const struct migrate_options *o, struct arena *a,
                  struct found *out, struct fail *fail)
{
    struct search s = {.options = o, .directory = directory, .arena = a, .out = out};
    s.places = s.files = s.tables = s.statements = buf_in(a);
    *out = (struct found){0};
    err_t err = search(&s, fail);
    out->files = (void *)s.files.p;
    out->files_count = s.files.n / sizeof *out->files;
    out->tables = (void *)s.tables.p;
    out->tables_count = s.tables.n / sizeof *out->tables;
    out->statements = (void *)s.statements.p;
    out->statements_count = s.statements.n / sizeof *out->statements;
    map_free(&s.seen);
    map_free(&s.by_name);
    map_free(&s.directories);
    return err;
}
