/* See found.h. A walk finds the *places*: directories with SSTables, and backups of Medusa's. Then
 * those of the chosen tags are read. */
#include "tools/migrate/found.h"

#include "client/shell/files.h"
#include "cql/base/map.h"
#include "cql/sstable/files.h"
#include "tools/migrate/schema.h"

#include <jansson.h>
#include <stdio.h>
#include <sys/stat.h>

enum { DEPTH_MAX = 32, NAME_BYTES_MAX = 255, SCHEMA_BYTES_MAX = 16 << 20 };
enum { MANIFEST_BYTES_MAX = 256 << 20 };

struct place {
    const char *path;
    struct bytes tag;
    bool is_medusas;
    struct bytes keyspace, table; /* as its path has them */
};

struct search {
    const struct migrate_options *options;
    struct arena *arena;
    struct found *out;
    struct buf places, files, tables, statements;
    struct map seen;     /* directories and files, by device and inode */
    struct map by_name;  /* "keyspace.table": its struct found_table */
    struct map there;    /* "keyspace.table/tag/name" of each file of a snapshot */
    struct buf promised; /* struct promise */
    bool has_medusas_schema;
};

/* A file that a snapshot's manifest names. It may be in another of the node's data directories. */
struct promise {
    struct bytes key;
    const char *path;
};

static const char *join(struct search *s, const char *directory, const char *name)
{
    return (const char *)arena_printf(s->arena, "%s/%s", directory, name).p;
}

static void problem(struct search *s, const char *path, const char *what)
{
    s->out->problems++;
    fprintf(stderr, "%s: %s\n", path, what);
}

static bool exists(const char *path)
{
    struct stat st;
    return stat(path, &st) == 0;
}

/* True only the first time for a file or directory, by whatever links it is reached. */
static bool is_new(struct search *s, const struct stat *st)
{
    uint64_t id[2] = {st->st_dev, st->st_ino};
    return map_put(&s->seen, arena_dup(s->arena, bytes_of(id, sizeof id)), s) == NULL;
}

static bool is_wanted(const struct search *s, struct bytes keyspace)
{
    const struct migrate_options *o = s->options;
    bool is_named = o->keyspaces_count == 0;
    for (uint32_t i = 0; i < o->keyspaces_count; i++)
        is_named |= bytes_equal_str(keyspace, o->keyspaces[i]);
    return is_named && !schema_is_of_the_server(keyspace);
}

static bool is_name(struct bytes name)
{
    for (size_t i = 0; i < name.n; i++)
        if (name.p[i] != '_' && (unsigned)(name.p[i] | 0x20) - 'a' > 25 &&
            name.p[i] - (unsigned)'0' > 9)
            return false;
    return name.n > 0 && name.n <= NAME_BYTES_MAX;
}

/* --- The walk --------------------------------------------------------------------------------- */

/* Takes the last name off a path. */
static struct bytes take_last(struct bytes *path)
{
    const uint8_t *slash = memrchr(path->p, '/', path->n);
    struct bytes last = slash ? bytes_skip(*path, (size_t)(slash + 1 - path->p)) : *path;
    path->n = slash ? (size_t)(slash - path->p) : 0;
    return last;
}

/* "orders" of "orders-<id>". */
static struct bytes without_id(struct bytes directory)
{
    const uint8_t *dash = memchr(directory.p, '-', directory.n);
    return dash ? bytes_of(directory.p, (size_t)(dash - directory.p)) : directory;
}

static void add_place(struct search *s, const char *path, bool is_medusas)
{
    struct bytes rest = bytes_str(path), last = take_last(&rest), before = take_last(&rest);
    struct place p = {path, last, is_medusas, before, without_id(last)};
    if (bytes_equal_str(before, "snapshots")) {
        p.table = without_id(take_last(&rest));
        p.keyspace = take_last(&rest);
    } else if (bytes_equal_str(last, "backups") && without_id(before).n < before.n) {
        p.table = without_id(before);
        p.keyspace = take_last(&rest);
    } else if (!is_medusas) {
        p.tag = bytes_str("live");
    }
    if (is_medusas || !schema_is_of_the_server(p.keyspace))
        buf_put(&s->places, &p, sizeof p);
}

static bool is_medusas_backup(struct search *s, const char *path)
{
    return exists(join(s, path, "meta/schema.cql")) || exists(join(s, path, "meta/manifest.json"));
}

static bool has_backups(struct search *s, const char *path, const char **names, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (is_medusas_backup(s, join(s, path, names[i])))
            return true;
    return false;
}

static void walk(struct search *s, const char *path, unsigned depth)
{
    const char **names;
    size_t count;
    struct fail why = {.arena = s->arena};
    if (is_medusas_backup(s, path)) {
        add_place(s, path, true);
        return;
    }
    if (depth == DEPTH_MAX || sstable_files_list(path, s->arena, &names, &count, &why) != OK) {
        problem(s, path, depth == DEPTH_MAX ? "it lies too deep" : "it cannot be listed");
        return;
    }
    /* The schema of a table without files is made too. */
    bool is_place = exists(join(s, path, "schema.cql")) && exists(join(s, path, "manifest.json"));
    for (size_t i = 0; i < count; i++)
        is_place |= sstable_is_named(bytes_str(names[i]));
    if (is_place)
        add_place(s, path, false);
    for (size_t i = 0; i < count; i++) {
        const char *child = join(s, path, names[i]);
        struct stat st;
        /* Beside a node's backups `data` has the files of all that are differential. */
        bool is_shared = strcmp(names[i], "data") == 0 && has_backups(s, path, names, count);
        if (!is_shared && strcmp(names[i], "lost+found") != 0 && stat(child, &st) == 0 &&
            S_ISDIR(st.st_mode) && is_new(s, &st))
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

static err_t check_tags(struct search *s, const char *directory, struct fail *fail)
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
        err = fail_set(fail, ERR_CONFIG, "%s has files of several times; choose with --tag: %.*s",
                       directory, BYTES_FMT(buf_bytes(&tags)));
    for (size_t n; known.count && chosen && err == OK; chosen = chosen[n] ? chosen + n + 1 : NULL) {
        n = strcspn(chosen, ",");
        if (map_get(&known, bytes_of(chosen, n)) == NULL)
            err = fail_set(fail, ERR_CONFIG, "%s has nothing of the tag %.*s, but of: %.*s",
                           directory, (int)n, chosen, BYTES_FMT(buf_bytes(&tags)));
    }
    map_free(&known);
    return err;
}

/* --- What places have ------------------------------------------------------------------------- */

static struct found_table *table_of(struct search *s, struct bytes keyspace, struct bytes name)
{
    struct bytes key = arena_printf(s->arena, "%.*s.%.*s", BYTES_FMT(keyspace), BYTES_FMT(name));
    struct found_table *t = map_get(&s->by_name, key);
    if (t)
        return t;
    t = arena_new(s->arena, struct found_table);
    t->keyspace = bytes_of(key.p, keyspace.n);
    t->name = bytes_skip(key, keyspace.n + 1);
    map_put(&s->by_name, key, t);
    buf_put(&s->tables, &t, sizeof t);
    return t;
}

static void add_file(struct search *s, struct found_table *t, const char *path)
{
    struct stat st;
    if (stat(path, &st) != 0) {
        problem(s, path, "it is missing");
    } else if (is_new(s, &st)) {
        struct found_file f = {path, t, (uint64_t)st.st_size, st.st_mtime};
        buf_put(&s->files, &f, sizeof f);
    }
}

/* False if there is no such file; if it cannot be read, too, which is named. */
static bool read_small(struct search *s, const char *path, off_t bytes_max, struct arena *a,
                       struct bytes *out)
{
    struct stat st;
    if (stat(path, &st) != 0)
        return false;
    if (S_ISREG(st.st_mode) && st.st_size <= bytes_max && file_read(path, a, out))
        return true;
    problem(s, path, st.st_size > bytes_max ? "it is too large" : "it cannot be read");
    return false;
}

/* NULL if there is no such file; if it is damaged, too, which is named. */
static json_t *read_manifest(struct search *s, const char *path)
{
    struct arena a;
    struct bytes text;
    json_t *manifest = NULL;
    arena_init(&a, 0);
    if (read_small(s, path, MANIFEST_BYTES_MAX, &a, &text) &&
        (manifest = json_loadb((const char *)text.p, text.n, 0, NULL)) == NULL)
        problem(s, path, "it is no JSON");
    arena_free(&a);
    return manifest;
}

static void add_statements(struct search *s, const struct made *all, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (all[i].kind == MADE_UNKNOWN ||
            (is_wanted(s, all[i].keyspace) && is_name(all[i].keyspace)))
            buf_put(&s->statements, &all[i], sizeof all[i]);
}

static struct bytes key_of_file(struct search *s, const struct place *p, const char *name)
{
    return arena_printf(s->arena, "%.*s.%.*s/%.*s/%s", BYTES_FMT(p->keyspace), BYTES_FMT(p->table),
                        BYTES_FMT(p->tag), name);
}

/* Those of indexes lie in directories of their own. */
static void note_promises(struct search *s, const struct place *p)
{
    json_t *manifest = read_manifest(s, join(s, p->path, "manifest.json")), *file;
    size_t i;
    json_array_foreach(json_object_get(manifest, "files"), i, file)
    {
        const char *name = json_string_value(file);
        if (name == NULL || strchr(name, '/'))
            continue;
        struct promise x = {key_of_file(s, p, name), join(s, p->path, name)};
        buf_put(&s->promised, &x, sizeof x);
    }
    json_decref(manifest);
}

/* The names in its schema.cql count more than those in its path. */
static struct found_table *table_of_place(struct search *s, struct place *p)
{
    struct bytes text = BYTES_NULL;
    struct made *all = NULL;
    size_t count = 0;
    if (read_small(s, join(s, p->path, "schema.cql"), SCHEMA_BYTES_MAX, s->arena, &text))
        count = schema_file_read(text, s->arena, &all);
    for (size_t i = 0; i < count; i++)
        if (all[i].kind == MADE_TABLE || all[i].kind == MADE_VIEW) {
            p->keyspace = all[i].keyspace;
            p->table = all[i].name;
        }
    if (!is_name(p->keyspace) || !is_name(p->table)) {
        problem(s, p->path, "it has no schema.cql, and its path does not end in KEYSPACE/TABLE");
        return NULL;
    }
    if (!is_wanted(s, p->keyspace))
        return NULL;
    struct found_table *t = table_of(s, p->keyspace, p->table);
    if (count && bytes_is_null(t->schema)) {
        t->schema = text;
        add_statements(s, all, count);
    }
    return t;
}

static void read_place(struct search *s, struct place *p)
{
    struct found_table *t = table_of_place(s, p);
    struct fail why = {.arena = s->arena};
    const char **names;
    size_t count;
    if (t == NULL)
        return;
    if (sstable_files_list(p->path, s->arena, &names, &count, &why) != OK) {
        problem(s, p->path, "it cannot be listed");
        return;
    }
    bool has_schema = exists(join(s, p->path, "schema.cql"));
    for (size_t i = 0; i < count; i++) {
        if (!sstable_is_named(bytes_str(names[i])))
            continue;
        add_file(s, t, join(s, p->path, names[i]));
        if (!has_schema) /* it is a further data directory, if any */
            map_put(&s->there, key_of_file(s, p, names[i]), s);
    }
    note_promises(s, p);
}

/* An entry of Medusa's manifest: {"keyspace", "columnfamily": "<table>-<id>", "objects":
 * [{"path"}]}. The paths are those of the bucket; only their ends count here. */
static void read_medusas_table(struct search *s, const char *data, const json_t *entry)
{
    const char *keyspace = json_string_value(json_object_get(entry, "keyspace")),
               *directory = json_string_value(json_object_get(entry, "columnfamily"));
    if (keyspace == NULL || directory == NULL || !is_name(bytes_str(keyspace)) ||
        !is_name(without_id(bytes_str(directory))) || strchr(directory, '/')) {
        problem(s, data, "an entry of the backup's manifest names no table");
        return;
    }
    if (!is_wanted(s, bytes_str(keyspace)))
        return;
    struct found_table *t = table_of(s, bytes_str(keyspace), without_id(bytes_str(directory)));
    json_t *object;
    size_t i;
    t->may_lack_columns = true;
    json_array_foreach(json_object_get(entry, "objects"), i, object)
    {
        const char *text = json_string_value(json_object_get(object, "path"));
        struct bytes path = bytes_str(text ? text : ""), name = take_last(&path);
        bool is_of_index =
            strchr(directory, '.') || bytes_starts_with(take_last(&path), bytes_str("."));
        if (sstable_is_named(name) && !is_of_index)
            add_file(s, t,
                     join(s, join(s, join(s, data, keyspace), directory), (const char *)name.p));
    }
}

static void read_medusas_backup(struct search *s, const struct place *p)
{
    const char *path = join(s, p->path, "meta/manifest.json");
    struct bytes text, node = bytes_str(p->path);
    struct made *all;
    take_last(&node);
    if (!exists(path))
        problem(s, p->path, "the backup is not complete: it has no meta/manifest.json");
    if (!s->has_medusas_schema &&
        read_small(s, join(s, p->path, "meta/schema.cql"), SCHEMA_BYTES_MAX, s->arena, &text)) {
        size_t count = schema_file_read(text, s->arena, &all);
        add_statements(s, all, count);
        s->has_medusas_schema = true;
    }
    bool is_differential = exists(join(s, p->path, "meta/differential")) ||
                           exists(join(s, p->path, "meta/incremental"));
    const char *data = join(s, is_differential ? arena_cstr(s->arena, node) : p->path, "data");
    json_t *manifest = read_manifest(s, path), *entry;
    size_t i;
    json_array_foreach(manifest, i, entry) read_medusas_table(s, data, entry);
    json_decref(manifest);
}

/* --- All of it -------------------------------------------------------------------------------- */

static err_t search(struct search *s, const char *directory, struct fail *fail)
{
    const struct migrate_options *o = s->options;
    walk(s, directory, 0);
    TRY(check_tags(s, directory, fail));
    struct place *places = (void *)s->places.p;
    for (size_t i = 0; i < s->places.n / sizeof *places; i++) {
        if (o->tag && !is_in_list(bytes_str(o->tag), places[i].tag, s->arena))
            continue;
        if (places[i].is_medusas)
            read_medusas_backup(s, &places[i]);
        else
            read_place(s, &places[i]);
    }
    const struct promise *promised = (void *)s->promised.p;
    for (size_t i = 0; i < s->promised.n / sizeof *promised; i++)
        if (!exists(promised[i].path) && map_get(&s->there, promised[i].key) == NULL)
            problem(s, promised[i].path, "it is missing");
    struct found_table **tables = (void *)s->tables.p;
    for (uint32_t k = 0; k < o->keyspaces_count; k++) {
        bool is_there = false;
        for (size_t i = 0; i < s->tables.n / sizeof *tables; i++)
            is_there |= bytes_equal_str(tables[i]->keyspace, o->keyspaces[k]);
        if (!is_there)
            return fail_set(fail, ERR_NOT_FOUND, "%s has nothing of a user's keyspace %s",
                            directory, o->keyspaces[k]);
    }
    return s->files.n
               ? OK
               : fail_set(fail, ERR_NOT_FOUND, "%s has no SSTables of users' tables", directory);
}

err_t found_below(const char *directory, const struct migrate_options *o, struct arena *a,
                  struct found *out, struct fail *fail)
{
    struct search s = {.options = o, .arena = a, .out = out};
    s.places = s.files = s.tables = s.statements = s.promised = buf_in(a);
    *out = (struct found){0};
    err_t err = search(&s, directory, fail);
    out->files = (void *)s.files.p;
    out->files_count = s.files.n / sizeof *out->files;
    out->tables = (void *)s.tables.p;
    out->tables_count = s.tables.n / sizeof *out->tables;
    out->statements = (void *)s.statements.p;
    out->statements_count = s.statements.n / sizeof *out->statements;
    map_free(&s.seen);
    map_free(&s.by_name);
    map_free(&s.there);
    return err;
}
