/* See names.h. Each list is one query or two (virtual tables have a schema of their own),
 * remembered until names_forget(). */
#include "client/shell/names.h"

#include "client/shell/files.h"
#include "client/shell/hidden.h"
#include "client/shell/shell_priv.h"

#include <dirent.h>
#include <sys/stat.h>

enum { LIST_NAMES_MAX = 20000 };

void names_free(struct names *n)
{
    arena_free(&n->arena);
    n->lists = NULL;
}

void names_forget(struct names *n)
{
    arena_reset(&n->arena);
    n->lists = NULL;
    n->generation++;
}

struct gather {
    struct shell *s;
    struct names_list *list;
    uint64_t generation; /* of the list */
};

static void add(struct gather *g, struct name name)
{
    struct names_list *l = g->list;
    struct arena *a = &g->s->names.arena;
    if (g->generation != g->s->names.generation || l->count == LIST_NAMES_MAX ||
        name.name.p == NULL)
        return;
    if (l->count == l->cap) {
        size_t cap = l->cap == 0 ? 32 : l->cap * 2;
        struct name *items = arena_array(a, struct name, cap);
        if (l->count > 0)
            memcpy(items, l->items, l->count * sizeof(*items));
        l->items = items;
        l->cap = cap;
    }
    l->items[l->count++] = (struct name){arena_dup(a, name.name), arena_dup(a, name.kind),
                                         arena_dup(a, name.type), name.position};
}

static void add_row(void *context, const struct response *r, const struct bytes *values)
{
    struct bytes position = query_value(r, values, "position");
    add(context,
        (struct name){values[0], query_value(r, values, "kind"), query_value(r, values, "type"),
                      position.n == 4 ? (int32_t)load_be32(position.p) : -1});
}

/* field_names, a list<text>. */
static void add_fields(void *context, const struct response *r, const struct bytes *values)
{
    (void)r;
    struct cur c = cur_of(values[0]);
    uint32_t count = cur_left(&c) > 0 ? cur_be32(&c) : 0;
    for (uint32_t i = 0; i < count && !cur_at_end(&c); i++)
        add(context, (struct name){.name = wire_bytes(&c)});
}

/* options, a map<text, text>: the column is its target. */
static void add_target(void *context, const struct response *r, const struct bytes *values)
{
    (void)r;
    struct cur c = cur_of(values[0]);
    uint32_t count = cur_left(&c) > 0 ? cur_be32(&c) : 0;
    for (uint32_t i = 0; i < count && !cur_at_end(&c); i++) {
        struct bytes key = wire_bytes(&c), value = wire_bytes(&c);
        if (bytes_equal_str(key, "target"))
            add(context, (struct name){.name = value});
    }
}

/* Where names are; what is not here is not known. */
static const struct names_source {
    const char *columns, *table;
    /* The same of virtual keyspaces, or NULL; asked when the first has nothing, or always of no
     * keyspace */
    const char *virtual_table;
    bool of_keyspace;
    const char *of_table; /* the column that holds the table's name, or NULL */
    query_row_fn *row;
} sources[] = {
    [COMPLETE_KEYSPACES] = {"keyspace_name", "system_schema.keyspaces",
                            "system_virtual_schema.keyspaces", false, NULL, add_row},
    [COMPLETE_TABLES] = {"table_name", "system_schema.tables", "system_virtual_schema.tables", true,
                         NULL, add_row},
    [COMPLETE_VIEWS] = {"view_name", "system_schema.views", NULL, true, NULL, add_row},
    [COMPLETE_TYPES] = {"type_name", "system_schema.types", NULL, true, NULL, add_row},
    [COMPLETE_FUNCTIONS] = {"function_name", "system_schema.functions", NULL, true, NULL, add_row},
    [COMPLETE_AGGREGATES] = {"aggregate_name", "system_schema.aggregates", NULL, true, NULL,
                             add_row},
    [COMPLETE_INDEXES] = {"index_name", "system_schema.indexes", NULL, true, NULL, add_row},
    [COMPLETE_COLUMNS] = {"column_name, kind, position, type", "system_schema.columns",
                          "system_virtual_schema.columns", true, "table_name", add_row},
    [COMPLETE_ROLES] = {"role", "system_auth.roles", NULL, false, NULL, add_row},
    [COMPLETE_INDEXED_COLUMNS] = {"options", "system_schema.indexes", NULL, true, "table_name",
                                  add_target},
    [COMPLETE_FIELDS] = {"field_names", "system_schema.types", NULL, true, "type_name", add_fields},
    [COMPLETE_DATACENTERS] = {"data_center", "system.local", "system.peers", false, NULL, add_row},
};

static void run_query(struct shell *s, struct names_list *l, const char *table)
{
    const struct names_source *from = &sources[l->what];
    struct arena *a = &s->arena;
    struct buf text = buf_in(a);
    buf_printf(&text, "SELECT %s FROM %s", from->columns, table);
    if (from->of_keyspace)
        buf_printf(&text, " WHERE keyspace_name = %s", arena_cstr(a, query_quote(a, l->keyspace)));
    if (from->of_table != NULL)
        buf_printf(&text, " AND %s = %s", from->of_table, arena_cstr(a, query_quote(a, l->table)));
    struct gather g = {s, l, s->names.generation};
    query_rows(s, buf_bytes(&text), false, from->row, &g);
}

/* --- COMPACT STORAGE: system_schema.columns has columns that statements cannot name ----------- */

static void take_flags(void *context, const struct response *r, const struct bytes *values)
{
    (void)r;
    *(enum hidden *)context = hidden_of_flags(values[0]);
}

/* Do the columns look like those of a table that hides some: only then the table is asked for. */
static bool may_hide(const struct names_list *l)
{
    size_t clustering = 0, regular = 0, empty = 0;
    for (size_t i = 0; i < l->count; i++) {
        clustering += bytes_equal_str(l->items[i].kind, "clustering");
        regular += bytes_equal_str(l->items[i].kind, "regular");
        empty += bytes_equal_str(l->items[i].type, "empty");
    }
    return empty > 0 || (clustering == 1 && regular == 1);
}

static void leave_hidden_out(struct shell *s, struct names_list *l)
{
    struct arena *a = &s->arena;
    uint64_t before = s->names.generation;
    enum hidden hidden = HIDDEN_NONE;
    size_t kept = 0;
    if (!may_hide(l))
        return;
    query_rows(s,
               arena_printf(a,
                            "SELECT flags FROM system_schema.tables WHERE keyspace_name = %s AND "
                            "table_name = %s",
                            arena_cstr(a, query_quote(a, l->keyspace)),
                            arena_cstr(a, query_quote(a, l->table))),
               false, take_flags, &hidden);
    if (before != s->names.generation || hidden == HIDDEN_NONE)
        return;
    for (size_t i = 0; i < l->count; i++) {
        struct name n = l->items[i];
        if (hidden_has(hidden, n.kind, n.type))
            continue;
        if (hidden == HIDDEN_STATIC && bytes_equal_str(n.kind, "static"))
            n.kind = bytes_str("regular");
        l->items[kept++] = n;
    }
    l->count = kept;
}

/* Those that are a view of COMPLETE_COLUMNS. */
static bool is_of_columns(enum complete_names what)
{
    return what == COMPLETE_PARTITION_KEY || what == COMPLETE_CLUSTERING ||
           what == COMPLETE_COLUMN_TYPES;
}

static const struct names_list *find_names(struct shell *s, enum complete_names what,
                                           struct bytes keyspace, struct bytes table)
{
    struct names *n = &s->names;
    if (is_of_columns(what))
        what = COMPLETE_COLUMNS;
    if ((size_t)what >= sizeof(sources) / sizeof(sources[0]) || sources[what].columns == NULL)
        return NULL;
    const struct names_source *from = &sources[what];
    if (!from->of_keyspace)
        keyspace = BYTES_NULL;
    if (from->of_table == NULL)
        table = BYTES_NULL;
    if ((from->of_keyspace && keyspace.p == NULL) || (from->of_table != NULL && table.p == NULL))
        return NULL;
    for (struct names_list *l = n->lists; l != NULL; l = l->next)
        if (l->what == what && bytes_equal(l->keyspace, keyspace) && bytes_equal(l->table, table))
            return l;
    struct names_list *l = arena_new(&n->arena, struct names_list);
    *l = (struct names_list){.what = what,
                             .keyspace = arena_dup(&n->arena, keyspace),
                             .table = arena_dup(&n->arena, table)};
    uint64_t before = n->generation;
    run_query(s, l, from->table);
    if (before == n->generation && from->virtual_table != NULL &&
        (!from->of_keyspace || l->count == 0))
        run_query(s, l, from->virtual_table);
    else if (before == n->generation && what == COMPLETE_COLUMNS)
        leave_hidden_out(s, l);
    /* The schema changed meanwhile: what came is in memory that was given back. */
    if (before != n->generation)
        return NULL;
    l->next = n->lists;
    n->lists = l;
    return l;
}

/* The columns of a key in its order. */
static void key_columns(const struct names_list *l, const char *kind, struct edit_candidates *out)
{
    for (int32_t position = 0; (size_t)position < l->count; position++)
        for (size_t i = 0; i < l->count; i++)
            if (l->items[i].position == position && bytes_equal_str(l->items[i].kind, kind))
                edit_candidate(out, l->items[i].name);
}

/* Entries of the directory of `path` that start with its last part, as cqlsh completes them. */
static void files(struct shell *s, struct bytes path, struct edit_candidates *out)
{
    size_t slash = path.n;
    while (slash > 0 && path.p[slash - 1] != '/')
        slash--;
    struct bytes head = bytes_of(path.p, slash), tail = bytes_skip(path, slash);
    const char *directory = slash > 0 ? path_expand(head, &s->arena) : ".";
    DIR *d = opendir(directory);
    if (d == NULL)
        return;
    for (struct dirent *e; (e = readdir(d)) != NULL;) {
        struct bytes name = bytes_str(e->d_name);
        if (!bytes_starts_with(name, tail) || (e->d_name[0] == '.' && tail.n == 0))
            continue;
        struct stat st;
        const char *full = (const char *)arena_printf(&s->arena, "%s/%s", directory, e->d_name).p;
        bool is_directory = stat(full, &st) == 0 && S_ISDIR(st.st_mode);
        edit_candidate(out, arena_printf(&s->arena, "%.*s%s%s", BYTES_FMT(head), e->d_name,
                                         is_directory ? "/" : ""));
    }
    closedir(d);
}

void names_candidates(void *context, enum complete_names what, struct bytes keyspace,
                      struct bytes table, struct edit_candidates *out)
{
    struct shell *s = context;
    if (what == COMPLETE_FILES) {
        files(s, table, out);
        return;
    }
    if (keyspace.p == NULL)
        keyspace = shell_keyspace(s);
    const struct names_list *l = find_names(s, what, keyspace, table);
    if (l == NULL)
        return;
    if (what == COMPLETE_PARTITION_KEY)
        key_columns(l, "partition_key", out);
    else if (what == COMPLETE_CLUSTERING)
        key_columns(l, "clustering", out);
    else
        for (size_t i = 0; i < l->count; i++)
            edit_candidate(out,
                           what == COMPLETE_COLUMN_TYPES ? l->items[i].type : l->items[i].name);
}

enum format_kind names_column_kind(const void *context, const struct result_column *c)
{
    struct shell *s = *(struct shell *const *)context;
    const struct names_list *l = find_names(s, COMPLETE_COLUMNS, c->keyspace, c->table);
    for (size_t i = 0; l != NULL && i < l->count; i++) {
        struct bytes kind = l->items[i].kind;
        if (!bytes_equal(l->items[i].name, c->name))
            continue;
        return bytes_equal_str(kind, "partition_key") ? FORMAT_PARTITION_KEY
               : bytes_equal_str(kind, "clustering")  ? FORMAT_CLUSTERING
               : bytes_equal_str(kind, "static")      ? FORMAT_STATIC
                                                      : FORMAT_REGULAR;
    }
    return FORMAT_REGULAR;
}
