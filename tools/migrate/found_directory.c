/* Places that are Cassandra's own directories: those of tables, their snapshots and their
 * incremental backups. See found_priv.h. */
#include "tools/migrate/found_priv.h"

#include "cql/sstable/files_live.h"
#include "tools/migrate/say.h"

/* The places that are read, with the path and the table of each. */
struct chosen {
    struct place **places;
    const char **paths;
    struct found_table **tables;
    size_t count;
};

/* ScyllaDB keeps an index and a change log in tables of their own. Returns true for the snapshot of
 * one, after it has taken the statement that creates an index. */
static bool take_derived(struct search *s, const struct place *p, const struct made *all,
                         size_t count)
{
    static const char log[] = "_scylla_cdc_log";
    struct bytes name = p->table;
    bool is_index = count == 1 && all->kind == MADE_INDEX && !bytes_equal(all->name, name);
    if (is_index)
        search_add_statements(s, all, count);
    else if (name.n >= sizeof log && bytes_equal_str(bytes_skip(name, name.n - strlen(log)), log))
        say("%s: skipped: a change log belongs to the token ring of its cluster", p->path);
    else
        return false;
    return true;
}

/* The names in its schema.cql count more than those in its path. */
static struct found_table *table_of_place(struct search *s, struct place *p)
{
    struct bytes text = BYTES_NULL;
    struct made *all = NULL;
    size_t count = 0;
    if (search_read_file(s, search_join(s, p->path, "schema.cql"), SCHEMA_BYTES_MAX, s->arena,
                         &text))
        count = schema_file_read(text, s->arena, &all);
    for (size_t i = 0; i < count; i++)
        if (all[i].kind == MADE_TABLE || all[i].kind == MADE_VIEW) {
            p->keyspace = all[i].keyspace;
            p->table = all[i].name;
        }
    if (!is_cql_name(p->keyspace) || !is_cql_name(p->table)) {
        search_problem(s, p->path,
                       "it has no schema.cql, and its path does not end in KEYSPACE/TABLE");
        return NULL;
    }
    if (!search_wants(s, p->keyspace) || take_derived(s, p, all, count))
        return NULL;
    struct found_table *t = search_table(s, p->keyspace, p->table);
    if (count && bytes_is_null(t->schema)) {
        t->schema = text;
        search_add_statements(s, all, count);
    }
    return t;
}

/* A snapshot has a moment of its own, which the user has chosen. Other files must be those of the
 * live table, unless the user has named their table's directory. */
static err_t check_table(struct search *s, const struct place *p, bool *is_dropped,
                         struct fail *fail)
{
    const char *path = arena_cstr(s->arena, p->table_path);
    *is_dropped = false;
    if (p->kind == PLACE_SNAPSHOT) {
        if (!bytes_starts_with(p->tag, bytes_str("dropped-")) &&
            live_has_snapshot(path, "dropped-"))
            search_risk(s, "%s: this is a snapshot of a table that was dropped", p->path);
        return OK;
    }
    if (p->table_path.n > strlen(s->directory))
        TRY(live_check_table(path, NULL, is_dropped, fail));
    if (*is_dropped)
        say("%s: skipped: its table was dropped", p->path);
    else if (p->kind == PLACE_INCREMENTAL && live_has_snapshot(path, "truncated-"))
        search_risk(s,
                    "%s: the table was truncated, and older backups will restore the truncated "
                    "rows",
                    p->path);
    return OK;
}

static err_t choose(struct search *s, struct chosen *c, struct fail *fail)
{
    struct place *places = (void *)s->places.p;
    size_t count = s->places.n / sizeof *places;
    *c = (struct chosen){.places = arena_array(s->arena, struct place *, count + 1),
                         .paths = arena_array(s->arena, const char *, count + 1),
                         .tables = arena_array(s->arena, struct found_table *, count + 1)};
    for (size_t i = 0; i < count; i++) {
        struct place *p = &places[i];
        struct found_table *t = place_is_medusas(p) ? NULL : table_of_place(s, p);
        bool is_dropped;
        if (t == NULL)
            continue;
        TRY(check_table(s, p, &is_dropped, fail));
        if (is_dropped)
            continue;
        TRY(search_note_directory(s, t, p->table_path, fail));
        c->places[c->count] = p;
        c->paths[c->count] = p->path;
        c->tables[c->count++] = t;
    }
    return OK;
}

static struct bytes key_of_file(struct search *s, const struct place *p, const char *name)
{
    return arena_printf(s->arena, "%.*s.%.*s/%.*s/%s", BYTES_FMT(p->keyspace), BYTES_FMT(p->table),
                        BYTES_FMT(p->tag), name);
}

/* Reports the files that a snapshot's manifest names, and that are neither beside it nor among
 * `elsewhere`, which also has the paths that were reported already. Files of indexes are in
 * directories of their own, and are not needed. */
static void check_manifest(struct search *s, const struct place *p, const struct map *elsewhere)
{
    json_t *manifest = search_read_json(s, search_join(s, p->path, "manifest.json")), *file;
    size_t i;
    json_array_foreach(json_object_get(manifest, "files"), i, file)
    {
        const char *name = json_string_value(file);
        if (name == NULL || strchr(name, '/'))
            continue;
        const char *path = search_join(s, p->path, name);
        if (!path_exists(path) && map_get(elsewhere, bytes_str(path)) == NULL &&
            map_get(elsewhere, key_of_file(s, p, name)) == NULL)
            search_problem(s, path, "it is missing");
    }
    json_decref(manifest);
}

err_t search_read_directories(struct search *s, struct fail *fail)
{
    struct chosen c;
    struct live_listing live;
    struct map elsewhere = {0};
    TRY(choose(s, &c, fail));
    TRY(live_list(c.paths, c.count, s->arena, &live, fail));
    for (size_t i = 0; i < live.notes_count; i++)
        say("%s", live.notes[i]);
    for (size_t i = 0; i < live.missing_count; i++) {
        search_problem(s, live.missing[i], "it is missing");
        map_put(&elsewhere, bytes_str(live.missing[i]), s);
    }
    for (size_t i = 0; i < live.sstables_count; i++) {
        const struct live_sstable *f = &live.sstables[i];
        const struct place *p = c.places[f->directory];
        search_add_file(s, c.tables[f->directory], f->path, NULL);
        /* Of a node's data directories only one has the snapshot's schema and manifest. */
        if (!path_exists(search_join(s, p->path, "schema.cql")))
            map_put(&elsewhere, key_of_file(s, p, strrchr(f->path, '/') + 1), s);
    }
    for (size_t i = 0; i < c.count; i++)
        check_manifest(s, c.places[i], &elsewhere);
    map_free(&elsewhere);
    return OK;
}
