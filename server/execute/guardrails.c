/* See guardrails.h: the texts, and what follows from statements alone. */
#include "server/execute/guardrails.h"

#include "cql/base/order.h"
#include "server/execute/execute_priv.h"

#include <stdlib.h>
#include <string.h>

static const struct {
    const char *name, *what, *reason;
} flags[GUARD_FLAGS] = {
#define FLAG(id, option, name, what, reason) [GUARD_##id] = {name, what, reason},
#include "server/execute/guardrails.def"
};
static const struct {
    const char *name, *warning, *failure, *reason;
    bool is_least;
} bounds[GUARD_BOUNDS] = {
#define MOST(id, option, name, warning, failure, reason) \
    [GUARD_##id] = {name, warning, failure, reason, false},
#define LEAST(id, option, name, warning, failure, reason) \
    [GUARD_##id] = {name, warning, failure, reason, true},
#include "server/execute/guardrails.def"
};
static const struct {
    const char *name, *what;
} values[GUARD_VALUES] = {
#define VALUES(id, option, what) [GUARD_##id] = {#option, what},
#include "server/execute/guardrails.def"
};

bool guardrails_hold(const struct request *r)
{
    const struct caller *x = r->caller;
    return r->host->access && r->host->access->guardrails && x->role != ROLE_OWNER &&
           (x->role == ROLE_NOBODY || !access_is_superuser(r->host->coord.view->access, x->role));
}

/* --- Texts ------------------------------------------------------------------------------------ */

static void put_blank(struct buf *out, const char *name, const struct guardrail_blanks *b)
{
    if (strncmp(name, "what", 4) == 0)
        buf_put_bytes(out, b->what);
    else if (strncmp(name, "kind", 4) == 0)
        buf_put_str(out, b->warns ? "warning" : "failure");
    else if (*name == 'v' && b->is_masked)
        buf_put_str(out, "****");
    else
        buf_printf(out, "%lld", (long long)(*name == 'v' ? b->value : b->threshold));
}

static struct bytes text_of(struct arena *a, const char *name, const char *text, const char *reason,
                            const struct guardrail_blanks *b)
{
    struct buf out = buf_in(a);
    buf_printf(&out, "Guardrail %s violated: ", name);
    for (const char *p = text; *p; p++) {
        if (*p != '{') {
            buf_u8(&out, (uint8_t)*p);
            continue;
        }
        put_blank(&out, p + 1, b);
        p = strchr(p, '}');
    }
    if (reason)
        buf_printf(&out, "%s%s", out.p[out.n - 1] == '.' ? " " : ". ", reason);
    return buf_bytes(&out);
}

static err_t refuse(struct request *r, struct bytes text)
{
    return fail_set(&r->fail, ERR_INVALID, "%.*s", BYTES_FMT(text));
}

err_t guardrails_flag(struct request *r, enum guardrail_flag flag, struct bytes what)
{
    if (!r->host->access->guardrails->refused[flag])
        return OK;
    struct guardrail_blanks b = {.what = what};
    const char *text =
        arena_cstr(&r->arena, arena_printf(&r->arena, "%s is not allowed", flags[flag].what));
    return refuse(r, text_of(&r->arena, flags[flag].name, text, flags[flag].reason, &b));
}

struct bytes guardrails_text(enum guardrail_bound bound, const struct guardrail_blanks *b,
                             struct arena *a)
{
    return text_of(a, bounds[bound].name, b->warns ? bounds[bound].warning : bounds[bound].failure,
                   bounds[bound].reason, b);
}

struct bytes guardrails_excess(const struct guardrails *g, enum guardrail_bound bound,
                               struct bytes what, int64_t value, struct wall_us now,
                               struct arena *a, bool *fails)
{
    bool is_time = bound == GUARD_MAXIMUM_TIMESTAMP || bound == GUARD_MINIMUM_TIMESTAMP;
    for (int warns = 0; warns < 2; warns++) {
        int64_t threshold = warns ? g->bounds[bound].warn : g->bounds[bound].fail;
        if (threshold <= 0)
            continue;
        if (is_time)
            threshold = now.us + (bounds[bound].is_least ? -threshold : threshold);
        if (bounds[bound].is_least ? value >= threshold : value <= threshold)
            continue;
        *fails = !warns;
        return guardrails_text(bound,
                               &(struct guardrail_blanks){what, value, threshold, warns, false}, a);
    }
    return BYTES_NULL;
}

err_t guardrails_bound(struct request *r, enum guardrail_bound bound, struct bytes what,
                       int64_t value)
{
    bool fails;
    struct bytes text = guardrails_excess(r->host->access->guardrails, bound, what, value,
                                          r->host->now.wall, &r->arena, &fails);
    if (bytes_is_null(text))
        return OK;
    if (fails)
        return refuse(r, text);
    value_put(&r->warnings, text);
    return OK;
}

static bool has(const struct guardrail_list *l, struct bytes name)
{
    for (size_t i = 0; i < l->count; i++)
        if (bytes_equal_nocase(l->items[i], name))
            return true;
    return false;
}

static void put_list(struct buf *out, const struct bytes *names, size_t count,
                     const struct guardrail_list *among)
{
    const char *separator = "[";
    for (size_t i = 0; i < count; i++) {
        if (among && !has(among, names[i]))
            continue;
        buf_printf(out, "%s%.*s", separator, BYTES_FMT(names[i]));
        separator = ", ";
    }
    buf_put_str(out, *separator == '[' ? "[]" : "]");
}

/* Null if none of the values is in the list. */
static struct bytes values_text(struct request *r, enum guardrail_values kind,
                                const struct bytes *names, size_t count,
                                const struct guardrail_list *l, const char *before,
                                const char *between, const char *list)
{
    struct buf text = buf_in(&r->arena);
    bool any = false;
    for (size_t i = 0; i < count; i++)
        any |= has(l, names[i]);
    if (!any)
        return BYTES_NULL;
    buf_printf(&text, "Guardrail %s violated: %s", values[kind].name, before);
    put_list(&text, names, count, l);
    buf_printf(&text, " %s %s (%s values are: ", between, values[kind].what, list);
    put_list(&text, l->items, l->count, NULL);
    buf_u8(&text, ')');
    return buf_bytes(&text);
}

err_t guardrails_values(struct request *r, enum guardrail_values kind, const struct bytes *names,
                        size_t count)
{
    const struct guardrail_lists *g = &r->host->access->guardrails->values[kind];
    struct bytes text = values_text(r, kind, names, count, &g->disallowed, "Provided values ",
                                    "are not allowed for", "disallowed");
    if (!bytes_is_null(text))
        return refuse(r, text);
    struct bytes warnings[] = {values_text(r, kind, names, count, &g->ignored,
                                           "Ignoring provided values ",
                                           "as they are not supported for", "ignored"),
                               values_text(r, kind, names, count, &g->warned, "Provided values ",
                                           "are not recommended for", "warned")};
    for (int i = 0; i < 2; i++)
        if (!bytes_is_null(warnings[i]))
            value_put(&r->warnings, warnings[i]);
    return OK;
}

/* --- Properties ------------------------------------------------------------------------------- */

static const struct ast_property *property(const struct ast_properties *p, const char *name)
{
    for (size_t i = 0; i < p->items_count; i++)
        if (bytes_equal_str(p->items[i].name.text, name))
            return &p->items[i];
    return NULL;
}

static struct bytes entry(const struct ast_property *p, const char *key)
{
    for (size_t i = 0; p && i < p->entries_count; i++)
        if (bytes_equal_str(p->entries[i].key.text, key))
            return p->entries[i].value.text;
    return BYTES_NULL;
}

static bool ends_with(struct bytes name, const char *end)
{
    size_t n = strlen(end);
    return name.n >= n && memcmp(name.p + name.n - n, end, n) == 0;
}

static err_t check_properties(struct request *r, const struct ast_properties *p)
{
    struct bytes *names = arena_array(&r->arena, struct bytes, p->items_count);
    for (size_t i = 0; i < p->items_count; i++)
        names[i] = p->items[i].name.text;
    if (p->items_count)
        qsort(names, p->items_count, sizeof *names, order_bytes);
    return guardrails_values(r, GUARD_TABLE_PROPERTIES, names, p->items_count);
}

static struct bytes strategy_of(const struct table *t)
{
    const struct option_map *m = &t->options.compaction;
    for (size_t i = 0; i < m->count; i++)
        if (bytes_equal_str(m->items[i].key, "class"))
            return m->items[i].value;
    return BYTES_NULL;
}

/* t: the table that is altered, or NULL. */
static err_t check_table_options(struct request *r, const struct ast_properties *p,
                                 const struct table *t)
{
    const struct guardrails *g = r->host->access->guardrails;
    const struct ast_property *compression = property(p, "compression"),
                              *ttl = property(p, "default_time_to_live"),
                              *compaction = property(p, "compaction");
    TRY(check_properties(r, p));
    if (bytes_equal_str(entry(compression, "enabled"), "false"))
        TRY(guardrails_flag(r, GUARD_UNCOMPRESSED_TABLES, BYTES_NULL));
    struct bytes class = compaction ? entry(compaction, "class") : t ? strategy_of(t) : BYTES_NULL;
    bool keeps_for_ever = ttl ? bytes_equal_str(ttl->value.text, "0")
                              : t == NULL || t->options.default_time_to_live == 0;
    if (!ends_with(class, "TimeWindowCompactionStrategy") || !keeps_for_ever)
        return OK;
    TRY(guardrails_flag(r, GUARD_ZERO_TTL_ON_TWCS, BYTES_NULL));
    struct guardrail_blanks none = {0};
    if (g->warns_of_zero_ttl)
        value_put(&r->warnings,
                  text_of(&r->arena, "zero_ttl_on_twcs",
                          "0 default_time_to_live on a table with TimeWindowCompactionStrategy "
                          "compaction strategy is not recommended",
                          flags[GUARD_ZERO_TTL_ON_TWCS].reason, &none));
    return OK;
}

static const struct ast_properties *properties_of(const struct ast_statement *s)
{
    switch (s->kind) {
    case AST_CREATE_TABLE: return &s->create_table.with;
    case AST_ALTER_TABLE: return &s->alter_table.with;
    case AST_CREATE_VIEW: return &s->create_view.with;
    case AST_ALTER_VIEW: return &s->alter_view.with;
    default: return NULL;
    }
}

struct bytes guardrails_rewrite(struct request *r, struct bytes text)
{
    const struct ast_properties *p = properties_of(r->statement->ast);
    const struct guardrail_list *ignored =
        guardrails_hold(r) ? &r->host->access->guardrails->values[GUARD_TABLE_PROPERTIES].ignored
                           : NULL;
    struct ast_statement copy = *r->statement->ast;
    struct ast_properties *left = (struct ast_properties *)properties_of(&copy);
    if (p == NULL || ignored == NULL || ignored->count == 0)
        return text;
    left->items = arena_array(&r->arena, struct ast_property, p->items_count);
    left->items_count = 0;
    for (size_t i = 0; i < p->items_count; i++)
        if (!has(ignored, p->items[i].name.text))
            left->items[left->items_count++] = p->items[i];
    if (left->items_count == p->items_count)
        return text;
    struct buf out = buf_in(&r->arena);
    ast_print(&out, &copy);
    return buf_bytes(&out);
}

/* --- Statements ------------------------------------------------------------------------------- */

static bool is_users(const struct keyspace *ks)
{
    return !ks->is_system && !ks->is_virtual;
}

static size_t keyspaces_count(const struct schema *s)
{
    size_t count = 0;
    const struct keyspace *ks;
    for (size_t i = 0; (ks = schema_next_keyspace(s, &i));)
        count += is_users(ks);
    return count;
}

static size_t tables_count(const struct schema *s)
{
    size_t count = 0;
    const struct table *t;
    for (size_t i = 0; (t = schema_next_table(s, NULL, &i));)
        count += table_traits(t)->is_counted;
    return count;
}

static err_t check_factor(struct request *r, const struct ast_keyspace *k, int64_t factor)
{
    TRY(guardrails_bound(r, GUARD_MINIMUM_REPLICATION_FACTOR, k->name.text, factor));
    return guardrails_bound(r, GUARD_MAXIMUM_REPLICATION_FACTOR, k->name.text, factor);
}

/* A factor for each datacenter, or one for all: "3", or "3/1". */
static err_t check_replication(struct request *r, const struct ast_keyspace *k)
{
    const struct ast_property *p = property(&k->with, "replication");
    for (size_t i = 0; p && i < p->entries_count; i++) {
        struct bytes key = p->entries[i].key.text, text = p->entries[i].value.text;
        int64_t factor = 0;
        if (bytes_equal_str(key, "class")) {
            if (ends_with(text, "SimpleStrategy"))
                TRY(guardrails_flag(r, GUARD_SIMPLESTRATEGY, BYTES_NULL));
            continue;
        }
        for (size_t n = 0; n < text.n && text.p[n] >= '0' && text.p[n] <= '9' && n < 9; n++)
            factor = 10 * factor + text.p[n] - '0';
        if (factor || bytes_equal_str(key, "replication_factor")) /* 0 removes a datacenter */
            TRY(check_factor(r, k, factor));
    }
    bool takes_default =
        p && p->entries_count == 1 && !schema_keyspace(r->host->schema, k->name.text);
    return takes_default ? check_factor(r, k, r->host->limits->default_rf) : OK;
}

static bool has_key(const struct ast_property *p, struct bytes key)
{
    for (size_t i = 0; i < p->entries_count; i++)
        if (bytes_equal(p->entries[i].key.text, key))
            return true;
    return false;
}

/* A replication with only a class, or with 'replication_factor', omits no datacenter. */
static err_t check_omitted_datacenters(struct request *r, const struct ast_keyspace *k)
{
    const struct ast_property *p = property(&k->with, "replication");
    const struct keyspace *ks = schema_keyspace(r->host->schema, k->name.text);
    const struct ring *ring = r->host->coord.view->ring;
    if (ks == NULL || p == NULL || p->entries_count < 2 ||
        has_key(p, bytes_str("replication_factor")))
        return OK;
    const struct replication *before = keyspace_shown_replication(ks);
    for (uint32_t i = 0; i < ring->dcs_count; i++)
        if (replication_factor_of_dc(before, ring->dcs[i].name) && !has_key(p, ring->dcs[i].name))
            return guardrails_flag(r, GUARD_OMITTED_DATACENTERS, ring->dcs[i].name);
    return OK;
}

static err_t check_type(struct request *r, const char *kind, struct bytes name,
                        const struct ast_type *t)
{
    if (t->kind == AST_TYPE_VECTOR) {
        struct bytes what = arena_printf(&r->arena, "%s %.*s", kind, BYTES_FMT(name));
        TRY(guardrails_flag(r, GUARD_VECTOR_TYPE, what));
        TRY(guardrails_bound(r, GUARD_VECTOR_DIMENSIONS, what, t->dimension));
    }
    for (size_t i = 0; i < t->args_count; i++)
        TRY(check_type(r, kind, name, t->args[i]));
    return OK;
}

static err_t check_timestamp(struct request *r, const struct ast_using *u)
{
    return u->timestamp ? guardrails_flag(r, GUARD_USER_TIMESTAMPS, BYTES_NULL) : OK;
}

static err_t check_select(struct request *r, const struct statement *s)
{
    const struct ast_select *a = &s->ast->select;
    if (a->group_by.items_count)
        TRY(guardrails_flag(r, GUARD_GROUP_BY, BYTES_NULL));
    return a->allow_filtering && is_users(s->table->ks)
               ? guardrails_flag(r, GUARD_ALLOW_FILTERING, BYTES_NULL)
               : OK;
}

static err_t check_create_table(struct request *r, const struct ast_create_table *a)
{
    if (a->with.compact_storage)
        TRY(guardrails_flag(r, GUARD_COMPACT_TABLES, BYTES_NULL));
    TRY(check_table_options(r, &a->with, NULL));
    TRY(guardrails_bound(r, GUARD_COLUMNS_PER_TABLE, a->name.name.text, (int64_t)a->columns_count));
    for (size_t i = 0; i < a->columns_count; i++)
        TRY(check_type(r, "Column", a->columns[i].name.text, a->columns[i].type));
    return guardrails_bound(r, GUARD_TABLES, a->name.name.text,
                            (int64_t)tables_count(r->host->schema) + 1);
}

static const struct table *table_of(const struct request *r, const struct ast_qualified_name *n,
                                    struct bytes keyspace)
{
    struct bytes ks = ast_name_present(n->keyspace) ? n->keyspace.text : keyspace;
    return bytes_is_null(ks) ? NULL : schema_table(r->host->schema, ks, n->name.text);
}

static err_t check_alter_table(struct request *r, const struct ast_alter_table *a,
                               struct bytes keyspace)
{
    const struct table *t = table_of(r, &a->name, keyspace);
    if (a->kind == AST_ALTER_TABLE_DROP_COMPACT &&
        r->host->access->guardrails->refuses_drop_compact)
        return fail_set(&r->fail, ERR_INVALID,
                        "DROP COMPACT STORAGE is disabled. Enable in cassandra.yaml to use.");
    if (a->kind == AST_ALTER_TABLE_WITH)
        return check_table_options(r, &a->with, t);
    if (a->kind != AST_ALTER_TABLE_ADD && a->kind != AST_ALTER_TABLE_DROP &&
        a->kind != AST_ALTER_TABLE_RENAME)
        return OK;
    TRY(guardrails_flag(r, GUARD_ALTER_TABLE, BYTES_NULL));
    for (size_t i = 0; i < a->columns_count; i++)
        TRY(check_type(r, "Column", a->columns[i].name.text, a->columns[i].type));
    return t && a->kind == AST_ALTER_TABLE_ADD
               ? guardrails_bound(r, GUARD_COLUMNS_PER_TABLE, a->name.name.text,
                                  (int64_t)(t->columns_count + a->columns_count))
               : OK;
}

static err_t check_create_type(struct request *r, const struct ast_create_type *a)
{
    for (size_t i = 0; i < a->fields_count; i++)
        TRY(check_type(r, "Field", a->fields[i].name.text, a->fields[i].type));
    return guardrails_bound(r, GUARD_FIELDS_PER_UDT, a->name.name.text, (int64_t)a->fields_count);
}

static err_t check_create_index(struct request *r, const struct ast_create_index *a,
                                struct bytes keyspace)
{
    const struct table *t = table_of(r, &a->table, keyspace);
    TRY(guardrails_flag(r, GUARD_SECONDARY_INDEXES, BYTES_NULL));
    return t ? guardrails_bound(r, GUARD_SECONDARY_INDEXES_PER_TABLE,
                                ast_name_present(a->name) ? a->name.text : t->name,
                                (int64_t)t->indexes_count + 1)
             : OK;
}

static err_t check_create_view(struct request *r, const struct ast_create_view *a,
                               struct bytes keyspace)
{
    const struct table *t = table_of(r, &a->base, keyspace);
    const struct mview *v;
    int64_t count = 1;
    TRY(check_properties(r, &a->with));
    for (size_t i = 0; t && (v = schema_next_view(r->host->schema, t->ks, &i));)
        count += uuid_equal(&v->base_id, &t->id);
    return t ? guardrails_bound(r, GUARD_MATERIALIZED_VIEWS_PER_TABLE, a->name.name.text, count)
             : OK;
}

static err_t check_data(struct request *r, const struct ast_statement *a)
{
    switch (a->kind) {
    case AST_INSERT: return check_timestamp(r, &a->insert.using);
    case AST_UPDATE: return check_timestamp(r, &a->update.using);
    case AST_DELETE: return check_timestamp(r, &a->delete.using);
    default: return OK;
    }
}

err_t guardrails_check(struct request *r, const struct statement *s, struct bytes keyspace)
{
    const struct ast_statement *a = s->ast;
    switch (a->kind) {
    case AST_SELECT: return check_select(r, s);
    case AST_TRANSACTION:
        for (uint16_t i = 0; i < s->selects_count; i++)
            TRY(check_select(r, s->selects[i]));
        return OK;
    case AST_BATCH:
        for (size_t i = 0; i < a->batch.items_count; i++)
            TRY(check_data(r, a->batch.items[i]));
        return check_timestamp(r, &a->batch.using);
    case AST_USE:
        return r->host->access->guardrails->refuses_use
                   ? fail_set(&r->fail, ERR_INVALID,
                              "USE statements prohibited. (see use_statements_enabled in "
                              "cassandra.yaml)")
                   : OK;
    case AST_TRUNCATE:
    case AST_DROP_TABLE: return guardrails_flag(r, GUARD_DROP_TRUNCATE_TABLE, BYTES_NULL);
    case AST_DROP_KEYSPACE: return guardrails_flag(r, GUARD_DROP_KEYSPACE, BYTES_NULL);
    case AST_CREATE_KEYSPACE:
        TRY(guardrails_bound(r, GUARD_KEYSPACES, a->keyspace.name.text,
                             (int64_t)keyspaces_count(r->host->schema) + 1));
        return check_replication(r, &a->keyspace);
    case AST_ALTER_KEYSPACE:
        TRY(check_omitted_datacenters(r, &a->keyspace));
        return check_replication(r, &a->keyspace);
    case AST_CREATE_TABLE: return check_create_table(r, &a->create_table);
    case AST_ALTER_TABLE: return check_alter_table(r, &a->alter_table, keyspace);
    case AST_CREATE_TYPE: return check_create_type(r, &a->create_type);
    case AST_ALTER_TYPE:
        return a->alter_type.kind == AST_ALTER_TYPE_ADD
                   ? check_type(r, "Field", a->alter_type.field.name.text, a->alter_type.field.type)
                   : OK;
    case AST_CREATE_INDEX: return check_create_index(r, &a->create_index, keyspace);
    case AST_CREATE_VIEW: return check_create_view(r, &a->create_view, keyspace);
    case AST_ALTER_VIEW: return check_properties(r, &a->alter_view.with);
    default: return check_data(r, a);
    }
}
