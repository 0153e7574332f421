/* What the readers of all kinds of places need: see found_priv.h. */
#include "tools/migrate/found_priv.h"

#include "client/shell/files.h"
#include "cql/sstable/files_live.h"
#include "tools/migrate/say.h"
#include "tools/migrate/schema.h"

enum { NAME_BYTES_MAX = 255 };

bool path_exists(const char *path)
{
    struct stat st;
    return stat(path, &st) == 0;
}

struct bytes path_take_last(struct bytes *path)
{
    const uint8_t *slash = memrchr(path->p, '/', path->n);
    struct bytes last = slash ? bytes_skip(*path, (size_t)(slash + 1 - path->p)) : *path;
    path->n = slash ? (size_t)(slash - path->p) : 0;
    return last;
}

struct bytes without_id(struct bytes directory)
{
    const uint8_t *dash = memchr(directory.p, '-', directory.n);
    return dash ? bytes_of(directory.p, (size_t)(dash - directory.p)) : directory;
}

bool is_cql_name(struct bytes name)
{
    for (size_t i = 0; i < name.n; i++)
        if (name.p[i] != '_' && (unsigned)(name.p[i] | 0x20) - 'a' > 25 &&
            name.p[i] - (unsigned)'0' > 9)
            return false;
    return name.n > 0 && name.n <= NAME_BYTES_MAX;
}

const char *search_join(struct search *s, const char *directory, const char *name)
{
    return (const char *)arena_printf(s->arena, "%s/%s", directory, name).p;
}

void search_problem(struct search *s, const char *path, const char *what)
{
    s->out->problems++;
    say("%s: %s", path, what);
}

void search_risk(struct search *s, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    say_to(stderr, format, args);
    va_end(args);
    s->has_risks = true;
}

bool search_is_new(struct search *s, const struct stat *st)
{
    uint64_t id[2] = {st->st_dev, st->st_ino};
    return map_put(&s->seen, arena_dup(s->arena, bytes_of(id, sizeof id)), s) == NULL;
}

bool search_wants(const struct search *s, struct bytes keyspace)
{
    const struct migrate_options *o = s->options;
    bool is_named = o->keyspaces_count == 0;
    for (uint32_t i = 0; i < o->keyspaces_count; i++)
        is_named |= bytes_equal_str(keyspace, o->keyspaces[i]);
    return is_named && !schema_is_of_the_server(keyspace);
}

bool search_read_file(struct search *s, const char *path, off_t bytes_max, struct arena *a,
                      struct bytes *out)
{
    struct stat st;
    if (stat(path, &st) != 0)
        return false;
    if (S_ISREG(st.st_mode) && st.st_size <= bytes_max && file_read(path, a, out))
        return true;
    search_problem(s, path, st.st_size > bytes_max ? "it is too large" : "it cannot be read");
    return false;
}

json_t *search_read_json(struct search *s, const char *path)
{
    struct arena a;
    struct bytes text;
    json_t *json = NULL;
    arena_init(&a, 0);
    if (search_read_file(s, path, JSON_BYTES_MAX, &a, &text) &&
        (json = json_loadb((const char *)text.p, text.n, 0, NULL)) == NULL)
        search_problem(s, path, "it is not valid JSON");
    arena_free(&a);
    return json;
}

struct found_table *search_table(struct search *s, struct bytes keyspace, struct bytes name)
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

err_t search_note_directory(struct search *s, struct found_table *t, struct bytes path,
                            struct fail *fail)
{
    struct bytes parent = path, name = path_take_last(&parent), table = live_table_name(name);
    if (bytes_is_null(table))
        return OK;
    const char *own = arena_cstr(s->arena, name);
    struct bytes key = arena_dup(s->arena, bytes_of(path.p, parent.n + 1 + table.n));
    const char *other = map_put(&s->directories, key, arena_cstr(s->arena, name));
    if (other && strcmp(other, own) != 0)
        return fail_set(fail, ERR_INVALID,
                        "%.*s has both %s and %s, so one belongs to a dropped table. Nothing is "
                        "imported: keep only the one whose id is in Cassandra's "
                        "system_schema.tables",
                        BYTES_FMT(parent), other, own);
    if (bytes_is_null(t->directory))
        t->directory = bytes_str(own);
    if (!bytes_equal(t->directory, name) && !t->has_several_ids) {
        search_risk(s,
                    "the files of %.*s.%.*s come from tables with different ids (%.*s, %s): from "
                    "several clusters, or from before and after a DROP",
                    BYTES_FMT(t->keyspace), BYTES_FMT(t->name), BYTES_FMT(t->directory), own);
        t->has_several_ids = true;
    }
    return OK;
}

void search_add_file(struct search *s, struct found_table *t, const char *path,
                     const struct sstable_ranges *ranges)
{
    struct stat st;
    if (stat(path, &st) != 0) {
        search_problem(s, path, "it is missing");
    } else if (search_is_new(s, &st)) {
        struct found_file f = {path, t, (uint64_t)st.st_size, st.st_mtime, ranges};
        buf_put(&s->files, &f, sizeof f);
        t->files_count++;
    }
}

void search_add_statements(struct search *s, const struct made *all, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (all[i].kind == MADE_UNKNOWN ||
            (search_wants(s, all[i].keyspace) && is_cql_name(all[i].keyspace)))
            buf_put(&s->statements, &all[i], sizeof all[i]);
}
