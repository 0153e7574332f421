/* CREATE, ALTER and DROP TABLE: what the syntax tree says, with its types resolved, for
 * cql/schema/change.h. */
#include "cql/plan/ddl/ddl_priv.h"
#include "cql/plan/mask.h"
#include "cql/plan/type_resolve.h"
#include "cql/plan/write/constraint.h"
#include "cql/plan/write/pattern.h"
#include "cql/schema/items.h"
#include "cql/schema/notes.h"

#include <errno.h>
#include <stdlib.h>

/* Columns of a key, and those that a statement names, are compared with each other one by one:
 * Cassandra has no limit, but no table has that many. */
#define KEY_COLUMNS_MAX   1024
#define NAMED_COLUMNS_MAX 32000

static err_t check_key_count(struct ddl *d, size_t count)
{
    if (count <= KEY_COLUMNS_MAX)
        return OK;
    return fail_set(d->fail, ERR_INVALID, "A PRIMARY KEY may have at most %d columns",
                    KEY_COLUMNS_MAX);
}

static err_t check_named_count(struct ddl *d, size_t count)
{
    if (count <= NAMED_COLUMNS_MAX)
        return OK;
    return fail_set(d->fail, ERR_INVALID, "A statement may name at most %d columns",
                    NAMED_COLUMNS_MAX);
}

/* The name as written, for messages. */
static struct bytes written_name(struct ddl *d, const struct ast_qualified_name *n)
{
    if (!ast_name_present(n->keyspace))
        return n->name.text;
    return arena_printf(d->arena, "%.*s.%.*s", BYTES_FMT(n->keyspace.text),
                        BYTES_FMT(n->name.text));
}

/* What MASKED WITH says of a column; m may be NULL. */
static err_t mask_of(struct ddl *d, const struct ast_mask *m, struct bytes keyspace,
                     struct bytes table, struct bytes column, const struct type *type,
                     const struct column_mask **out)
{
    *out = NULL;
    if (m == NULL)
        return OK;
    if (!d->env->masks_enabled)
        return fail_set(d->fail, ERR_INVALID,
                        "Cannot mask columns because dynamic data masking is not enabled. You can "
                        "enable it with the dynamic_data_masking_enabled property on "
                        "cassandra.yaml");
    struct compile c = {.arena = d->arena,
                        .schema = (struct schema *)d->schema,
                        .keyspace = keyspace,
                        .fail = d->fail};
    err_t err = mask_declare(&c, m, table, column, type, out);
    map_free(&c.calls);
    return err;
}

/* Runs before the patterns are compiled. Patterns that are already in the schema have no limit. */
static err_t check_patterns_cost(struct ddl *d, const struct ast_checks *checks)
{
    struct bytes function = bytes_str(constraint_name(CONSTRAINT_REGEXP));
    for (size_t i = 0; i < checks->items_count; i++) {
        const struct ast_check *check = &checks->items[i];
        if (check->compares && bytes_equal_nocase(check->name.text, function))
            d->patterns_cost += pattern_cost(check->value.text);
    }
    if (d->patterns_cost <= PATTERNS_COST_MAX || d->env->takes_any_pattern)
        return OK;
    return fail_set(d->fail, ERR_INVALID,
                    "The regular expressions of this statement have too many wide case-insensitive "
                    "ranges. Remove (?i), or use properties such as \\p{L} instead of ranges");
}

static err_t constraints_of(struct ddl *d, struct bytes keyspace, struct bytes table,
                            const struct column *column, bool not_null,
                            const struct ast_checks *checks, struct bytes *out)
{
    struct compile c = {.arena = d->arena,
                        .schema = (struct schema *)d->schema,
                        .keyspace = keyspace,
                        .fail = d->fail};
    TRY(check_patterns_cost(d, checks));
    return constraints_declare(&c, table, column, not_null, checks, out);
}

static err_t column_def(struct ddl *d, const struct ast_column_def *c, struct bytes keyspace,
                        struct bytes table, struct schema_column_def *out,
                        struct schema_masked *masked)
{
    *out = (struct schema_column_def){.name = c->name.text, .is_static = c->is_static};
    masked->column = c->name.text;
    TRY(plan_resolve_type(c->type, d->schema, keyspace, d->arena, &out->type, d->fail));
    return mask_of(d, c->mask, keyspace, table, c->name.text, out->type, &masked->mask);
}

/* Gives columns that the change at hand has made their masks: for its event that is part of it. */
static void put_masks(struct ddl *d, struct bytes keyspace, struct bytes name,
                      const struct schema_masked *columns, size_t count)
{
    struct schema_change made = *d->change;
    bool any = false;
    for (size_t i = 0; i < count; i++)
        any |= columns[i].mask != NULL;
    if (!any || made.schema == NULL)
        return;
    schema_mask_columns(made.schema, schema_table(made.schema, keyspace, name), columns, count,
                        d->env, d->change);
    if (d->change->schema == NULL) { /* columns that were there already */
        *d->change = made;
        return;
    }
    d->change->event = made.event;
    schema_unref(made.schema);
}

/* The same for constraints. before: the table that an ALTER adds the columns to, else NULL. */
static err_t put_constraints(struct ddl *d, const struct table *before,
                             const struct ast_column_def *columns, size_t count)
{
    const struct schema_change *made = d->change;
    if (made->schema == NULL)
        return OK;
    const struct table *t = schema_table(made->schema, made->event.keyspace, made->event.name);
    struct note *notes = arena_array(d->arena, struct note, count);
    size_t found = 0;
    for (size_t i = 0; i < count; i++) {
        const struct column *c = table_column(t, columns[i].name.text);
        if (c == NULL || (before && table_column(before, c->name))) /* IF NOT EXISTS */
            continue;
        notes[found] = (struct note){.kind = NOTE_CONSTRAINTS, .part = c->id};
        err_t err = constraints_of(d, t->keyspace, t->name, c, columns[i].not_null,
                                   &columns[i].checks, &notes[found].text);
        if (err != OK)
            return ddl_give_up(d, err);
        found += notes[found].text.n > 0;
    }
    struct schema_change step = {0};
    if (found)
        schema_note_table(made->schema, t, notes, found, &step);
    ddl_take_step(d, &step);
    return OK;
}

/* --- CREATE TABLE ----------------------------------------------------------------------------- */

static err_t check_declarations(struct ddl *d, const struct ast_create_table *ct)
{
    struct map seen = {0};
    err_t err = OK;
    for (size_t i = 0; i < ct->columns_count && err == OK; i++)
        if (map_put(&seen, ct->columns[i].name.text, &ct->columns[i]))
            err =
                fail_set(d->fail, ERR_INVALID, "Duplicate column '%.*s' declaration for table '%s'",
                         BYTES_FMT(ct->columns[i].name.text),
                         arena_cstr(d->arena, written_name(d, &ct->name)));
    map_free(&seen);
    TRY(err);
    if (ct->primary_keys_count == 0)
        return fail_set(d->fail, ERR_INVALID,
                        "No PRIMARY KEY specifed for table '%s' (exactly one required)",
                        arena_cstr(d->arena, written_name(d, &ct->name)));
    if (ct->primary_keys_count > 1)
        return fail_set(d->fail, ERR_INVALID,
                        "Multiple PRIMARY KEY specified for table '%s' (exactly one required)",
                        arena_cstr(d->arena, written_name(d, &ct->name)));
    TRY(check_key_count(d, ct->with.clustering_order_count));
    for (size_t i = 0; i < ct->with.clustering_order_count; i++)
        for (size_t j = 0; j < i; j++)
            if (bytes_equal(ct->with.clustering_order[i].column.text,
                            ct->with.clustering_order[j].column.text))
                return fail_set(
                    d->fail, ERR_INVALID,
                    "Duplicate column '%.*s' in CLUSTERING ORDER BY clause for table '%s'",
                    BYTES_FMT(ct->with.clustering_order[i].column.text),
                    arena_cstr(d->arena, written_name(d, &ct->name)));
    return OK;
}

static struct bytes *names_of(struct ddl *d, const struct ast_name *names, size_t count)
{
    struct bytes *out = arena_array(d->arena, struct bytes, count);
    for (size_t i = 0; i < count; i++)
        out[i] = names[i].text;
    return out;
}

static err_t table_def(struct ddl *d, const struct ast_create_table *ct, struct bytes keyspace,
                       struct schema_table_def *def, struct schema_masked *masked)
{
    const struct ast_primary_key *key = &ct->primary_keys[0];
    struct schema_column_def *columns =
        arena_array(d->arena, struct schema_column_def, ct->columns_count);
    TRY(check_key_count(d, key->partition_count + key->clustering_count));
    for (size_t i = 0; i < ct->columns_count; i++)
        TRY(column_def(d, &ct->columns[i], keyspace, ct->name.name.text, &columns[i], &masked[i]));
    struct schema_clustering_order *order =
        arena_array(d->arena, struct schema_clustering_order, ct->with.clustering_order_count);
    for (size_t i = 0; i < ct->with.clustering_order_count; i++)
        order[i] = (struct schema_clustering_order){ct->with.clustering_order[i].column.text,
                                                    ct->with.clustering_order[i].descending};
    def->keyspace = keyspace;
    def->name = ct->name.name.text;
    def->columns = columns;
    def->columns_count = ct->columns_count;
    def->pk = names_of(d, key->partition, key->partition_count);
    def->pk_count = key->partition_count;
    def->ck = names_of(d, key->clustering, key->clustering_count);
    def->ck_count = key->clustering_count;
    def->order = order;
    def->order_count = ct->with.clustering_order_count;
    def->compact_storage = ct->with.compact_storage;
    return OK;
}

err_t ddl_create_table(struct ddl *d, const struct ast_create_table *ct)
{
    struct schema_table_def def = {0};
    struct bytes keyspace;
    bool exists;
    TRY(plan_keyspace_of(&ct->name, d->keyspace, &keyspace, d->fail));
    TRY(check_declarations(d, ct));
    TRY(ddl_properties(d, &ct->with, &def.with));
    TRY(schema_table_create_begin(d->schema, keyspace, ct->name.name.text, ct->if_not_exists,
                                  &def.with, &exists, d->fail));
    if (exists)
        return OK;
    struct schema_masked *masked = arena_array(d->arena, struct schema_masked, ct->columns_count);
    TRY(table_def(d, ct, keyspace, &def, masked));
    TRY(schema_create_table(d->schema, &def, d->env, d->change, d->fail));
    put_masks(d, keyspace, def.name, masked, ct->columns_count);
    return put_constraints(d, NULL, ct->columns, ct->columns_count);
}

/* --- ALTER TABLE ------------------------------------------------------------------------------ */

static err_t add_columns(struct ddl *d, const struct ast_alter_table *at, const struct table *t)
{
    struct schema_column_def *columns =
        arena_array(d->arena, struct schema_column_def, at->columns_count);
    struct schema_masked *masked = arena_array(d->arena, struct schema_masked, at->columns_count);
    for (size_t i = 0; i < at->columns_count; i++)
        TRY(column_def(d, &at->columns[i], t->keyspace, t->name, &columns[i], &masked[i]));
    TRY(schema_add_columns(d->schema, t, columns, at->columns_count, at->if_column, d->change,
                           d->fail));
    for (size_t i = 0; i < at->columns_count; i++) /* IF NOT EXISTS leaves what is there */
        if (table_column(t, masked[i].column))
            masked[i].mask = table_column(t, masked[i].column)->mask;
    put_masks(d, t->keyspace, t->name, masked, at->columns_count);
    return put_constraints(d, t, at->columns, at->columns_count);
}

static err_t mask_column(struct ddl *d, const struct ast_alter_table *at, const struct table *t)
{
    struct bytes name = at->names[0].text;
    const struct column *c = table_column(t, name);
    struct schema_masked masked = {.column = name};
    if (c == NULL && at->if_column)
        return OK;
    if (c == NULL)
        return fail_set(d->fail, ERR_INVALID,
                        "Column with name '%.*s' doesn't exist on table '%.*s'", BYTES_FMT(name),
                        BYTES_FMT(t->name));
    TRY(mask_of(d, at->mask, t->keyspace, t->name, name, c->type, &masked.mask));
    schema_mask_columns(d->schema, t, &masked, 1, d->env, d->change);
    return OK;
}

static err_t constrain_column(struct ddl *d, const struct ast_alter_table *at,
                              const struct table *t)
{
    const struct column *c = table_column(t, at->names[0].text);
    if (c == NULL)
        return at->if_column ? OK
                             : fail_set(d->fail, ERR_INVALID, "Column '%.*s' doesn't exist",
                                        BYTES_FMT(at->names[0].text));
    struct note note = {.kind = NOTE_CONSTRAINTS, .part = c->id};
    TRY(constraints_of(d, t->keyspace, t->name, c, false, &at->checks, &note.text));
    schema_note_table(d->schema, t, &note, 1, d->change);
    return OK;
}

static err_t drop_timestamp(struct ddl *d, const struct ast_term *term, int64_t *out)
{
    *out = d->env->now.us;
    if (!term)
        return OK;
    struct bytes text = term->literal.text;
    errno = 0;
    *out = strtoll(arena_cstr(d->arena, text), NULL, 10);
    if (errno)
        return fail_set(d->fail, ERR_SYNTAX, "Invalid timestamp value: %.*s", BYTES_FMT(text));
    return OK;
}

static err_t drop_columns(struct ddl *d, const struct ast_alter_table *at, const struct table *t)
{
    int64_t dropped_us;
    TRY(drop_timestamp(d, at->timestamp, &dropped_us));
    return schema_drop_columns(d->schema, t, names_of(d, at->names, at->names_count),
                               at->names_count, at->if_column, dropped_us, d->change, d->fail);
}

static err_t rename_columns(struct ddl *d, const struct ast_alter_table *at, const struct table *t)
{
    struct schema_rename *renames = arena_array(d->arena, struct schema_rename, at->renames_count);
    for (size_t i = 0; i < at->renames_count; i++)
        renames[i] = (struct schema_rename){at->renames[i].from.text, at->renames[i].to.text};
    return schema_rename_columns(d->schema, t, renames, at->renames_count, d->change, d->fail);
}

err_t ddl_alter_table(struct ddl *d, const struct ast_alter_table *at)
{
    struct bytes keyspace;
    struct schema_properties with;
    const struct table *t;
    TRY(plan_keyspace_of(&at->name, d->keyspace, &keyspace, d->fail));
    TRY(schema_table_to_change(d->schema, keyspace, at->name.name.text, at->if_exists, "ALTER", &t,
                               d->fail));
    if (!t)
        return OK;
    TRY(check_named_count(d, at->columns_count));
    TRY(check_named_count(d, at->names_count));
    TRY(check_named_count(d, at->renames_count));
    switch (at->kind) {
    case AST_ALTER_TABLE_ADD: return add_columns(d, at, t);
    case AST_ALTER_TABLE_DROP: return drop_columns(d, at, t);
    case AST_ALTER_TABLE_RENAME: return rename_columns(d, at, t);
    case AST_ALTER_TABLE_TYPE:
        return fail_set(d->fail, ERR_INVALID, "Altering column types is no longer supported");
    case AST_ALTER_TABLE_MASK:
    case AST_ALTER_TABLE_DROP_MASK: return mask_column(d, at, t);
    case AST_ALTER_TABLE_CHECK: return constrain_column(d, at, t);
    case AST_ALTER_TABLE_DROP_COMPACT:
        return schema_drop_compact_storage(d->schema, t, d->change, d->fail);
    case AST_ALTER_TABLE_WITH:
        TRY(ddl_properties(d, &at->with, &with));
        return schema_alter_table_options(d->schema, t, &with, d->env->now, d->change, d->fail);
    }
    ensure(!"a kind of ALTER TABLE");
    return ERR_SERVER;
}

err_t ddl_drop_table(struct ddl *d, const struct ast_drop *drop)
{
    struct bytes keyspace;
    const struct table *t;
    TRY(plan_keyspace_of(&drop->name, d->keyspace, &keyspace, d->fail));
    TRY(schema_table_to_change(d->schema, keyspace, drop->name.name.text, drop->if_exists, "DROP",
                               &t, d->fail));
    if (t && t->items)
        return items_drop_table(d->schema, t, d->env, d->change, d->fail);
    return t ? schema_drop_table(d->schema, t, d->change, d->fail) : OK;
}
