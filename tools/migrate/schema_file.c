/* See schema_file.h. */
#include "tools/migrate/schema_file.h"

#include "client/shell/split.h"
#include "cql/lang/parse.h"

/* A tree takes up to a hundred times the bytes of its statement. */
enum { STATEMENT_BYTES_MAX = 1 << 20 };

static const uint8_t *find(struct bytes text, const char *words)
{
    return text.n ? memmem(text.p, text.n, words, strlen(words)) : NULL;
}

static struct bytes from(struct bytes text, const uint8_t *at)
{
    return bytes_skip(text, (size_t)(at - text.p));
}

/* Appends the text without the comment marks and the warning around tables of the "legacy API". */
static void uncover(struct bytes text, struct buf *out)
{
    const char *start = find(text, "/*\r\n") ? "/*\r\nWarning: Table " : "/*\nWarning: Table ";
    for (const uint8_t *open; (open = find(text, start));) {
        const uint8_t *close = find(from(text, open), "\n*/");
        if (close == NULL)
            break;
        struct bytes comment = bytes_of(open, (size_t)(close - open));
        const uint8_t *create = find(comment, "\nCREATE TABLE ");
        buf_put(out, text.p, (size_t)(open - text.p));
        if (create) {
            buf_put_bytes(out, from(comment, create));
            buf_put_str(out, ";\n");
        }
        text = from(text, close + strlen("\n*/"));
    }
    buf_put_bytes(out, text);
    buf_put_str(out, "\n;\n");
}

/* --- Tables ----------------------------------------------------------------------------------- */

static void tidy_table(struct ast_create_table *t)
{
    size_t kept = 0;
    for (size_t i = 0; i < t->with.items_count; i++)
        if (!bytes_equal_str(t->with.items[i].name.text, "id"))
            t->with.items[kept++] = t->with.items[i];
    t->with.items_count = kept;
    /* Cassandra names the order of the clustering column that it hides in a compact table. */
    if (t->primary_keys_count == 1 && t->primary_keys[0].clustering_count == 0)
        t->with.clustering_order_count = 0;
}

static void drop_column(struct ast_create_table *t, struct bytes name)
{
    size_t kept = 0;
    for (size_t i = 0; i < t->columns_count; i++)
        if (!bytes_equal(t->columns[i].name.text, name))
            t->columns[kept++] = t->columns[i];
    t->columns_count = kept;
}

/* A snapshot's table lists dropped columns too; then it drops them, and adds those that were added
 * again, for which there is room therefore. False if it is another ALTER. */
static bool alter_table(struct ast_create_table *t, size_t room, const struct ast_alter_table *by)
{
    if (!bytes_equal(t->name.name.text, by->name.name.text))
        return false;
    if (by->kind == AST_ALTER_TABLE_ADD && by->columns_count == 1 && t->columns_count < room) {
        t->columns[t->columns_count++] = by->columns[0];
        return true;
    }
    for (size_t i = 0; by->kind == AST_ALTER_TABLE_DROP && i < by->names_count; i++)
        drop_column(t, by->names[i].text);
    return by->kind == AST_ALTER_TABLE_DROP;
}

/* --- Statements ------------------------------------------------------------------------------- */

static struct made made_of(const struct ast_statement *s)
{
#define MADE(kind, what, of)                                      \
    (struct made)                                                 \
    {                                                             \
        kind, what, (of).keyspace.text, (of).name.text, s->source \
    }
    switch (s->kind) {
    case AST_CREATE_KEYSPACE:
        return (struct made){MADE_KEYSPACE, "keyspace", s->keyspace.name.text, BYTES_NULL,
                             s->source};
    case AST_CREATE_TYPE: return MADE(MADE_OTHER, "type", s->create_type.name);
    case AST_CREATE_FUNCTION: return MADE(MADE_OTHER, "function", s->create_function.name);
    case AST_CREATE_AGGREGATE: return MADE(MADE_OTHER, "aggregate", s->create_aggregate.name);
    case AST_CREATE_TABLE: return MADE(MADE_TABLE, "table", s->create_table.name);
    case AST_CREATE_INDEX: return MADE(MADE_INDEX, "index on", s->create_index.table);
    case AST_CREATE_VIEW: return MADE(MADE_VIEW, "materialized view", s->create_view.name);
    default: return (struct made){.kind = MADE_UNKNOWN};
    }
#undef MADE
}

struct reading {
    struct arena *arena, trees;
    struct buf all; /* struct made */
    /* The last table, which ALTERs may follow: which of all it is, and how many columns it had. */
    struct ast_statement *table;
    size_t table_at, room;
};

static void end_table(struct reading *r)
{
    if (r->table) {
        struct buf text = buf_in(r->arena);
        tidy_table(&r->table->create_table);
        ast_print(&text, r->table);
        ((struct made *)(void *)r->all.p)[r->table_at].statement = buf_bytes(&text);
    }
    r->table = NULL;
}

static void take_statement(struct reading *r, struct bytes text)
{
    struct ast_statement *s = NULL;
    struct fail fail = {.arena = &r->trees};
    struct made m = {.kind = MADE_UNKNOWN};
    if (text.n <= STATEMENT_BYTES_MAX && cql_parse(text, &r->trees, &s, &fail) == OK) {
        if (s->kind == AST_ALTER_TABLE && r->table &&
            alter_table(&r->table->create_table, r->room, &s->alter_table))
            return;
        m = made_of(s);
    }
    end_table(r);
    if (m.kind == MADE_UNKNOWN || m.keyspace.n == 0) {
        const uint8_t *end = memchr(text.p, '\n', text.n);
        size_t n = end ? (size_t)(end - text.p) : text.n;
        m = (struct made){MADE_UNKNOWN, "statement", .name = bytes_of(text.p, n < 80 ? n : 80)};
    }
    m.keyspace = arena_dup(r->arena, m.keyspace);
    m.name = arena_dup(r->arena, m.name);
    m.statement = arena_dup(r->arena, m.statement);
    if (m.kind == MADE_TABLE) {
        r->table = s;
        r->table_at = r->all.n / sizeof m;
        r->room = s->create_table.columns_count;
    } else {
        arena_reset(&r->trees);
    }
    buf_put(&r->all, &m, sizeof m);
}

size_t schema_file_read(struct bytes text, struct arena *a, struct made **out)
{
    struct reading r = {.arena = a, .all = buf_in(a)};
    struct splitter split = {0};
    struct buf plain = {0};
    arena_init(&r.trees, 0);
    uncover(text, &plain);
    bool is_whole = splitter_feed(&split, buf_bytes(&plain)) == SPLIT_COMPLETE;
    for (size_t i = 0; i < split.statements_count; i++)
        if (split.statements[i].end - split.statements[i].first > 1)
            take_statement(&r, splitter_statement(&split, &split.statements[i], false));
    if (!is_whole && split.tokens_count)
        take_statement(&r, bytes_str("(the end of the file)"));
    end_table(&r);
    splitter_free(&split);
    buf_free(&plain);
    arena_free(&r.trees);
    *out = (void *)r.all.p;
    return r.all.n / sizeof **out;
}
