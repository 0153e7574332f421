/* Making at TO what the schema.cql of snapshots and backups say: see schema.h. */
#include "tools/migrate/schema_priv.h"

#include "cql/lang/parse.h"
#include "tools/migrate/create.h"
#include "tools/migrate/found.h"
#include "tools/migrate/replicas.h"

/* A snapshot does not tell its keyspace's replication; Medusa's backup does. */
static void add_keyspace(struct schema *s, struct bytes name, struct bytes statement)
{
    for (uint32_t i = 0; i < s->keyspaces_count; i++)
        if (bytes_equal(s->keyspaces[i], name))
            return;
    s->replications[s->keyspaces_count] = create_replication(statement, s->arena);
    s->keyspaces[s->keyspaces_count++] = name;
}

static void find_keyspaces(struct schema *s, const struct found *f)
{
    size_t most = f->statements_count + f->tables_count;
    s->keyspaces = arena_array(s->arena, struct bytes, most);
    s->replications = arena_array(s->arena, const char *, most);
    for (size_t i = 0; i < f->statements_count; i++)
        if (f->statements[i].kind == MADE_KEYSPACE)
            add_keyspace(s, f->statements[i].keyspace, f->statements[i].statement);
    for (size_t i = 0; i < f->tables_count; i++)
        add_keyspace(s, f->tables[i]->keyspace, bytes_str(""));
}

static err_t make_all(struct schema *s, const struct found *f, struct fail *fail)
{
    const char *map = s->options->replication;
    for (int kind = MADE_KEYSPACE; kind <= MADE_UNKNOWN; kind++) {
        for (size_t i = 0; i < f->statements_count; i++) {
            const struct made *m = &f->statements[i];
            bool has_other_map = kind == MADE_KEYSPACE && map;
            if ((int)m->kind == kind && kind == MADE_UNKNOWN)
                schema_refuse(s, m->what, m->name, BYTES_NULL,
                              bytes_str("this statement in a schema.cql is not understood"));
            else if ((int)m->kind == kind)
                TRY(schema_create(s, m->what, m->keyspace, m->name,
                                  has_other_map
                                      ? create_with_replication(m->statement, map, s->arena)
                                      : m->statement,
                                  fail));
        }
        for (uint32_t i = 0; kind == MADE_KEYSPACE && map && i < s->keyspaces_count; i++)
            TRY(schema_create(s, "keyspace", s->keyspaces[i], BYTES_NULL,
                              arena_printf(s->arena,
                                           "CREATE KEYSPACE \"%.*s\" WITH replication = %s",
                                           BYTES_FMT(s->keyspaces[i]), map),
                              fail));
    }
    return OK;
}

/* SSTables have no names for their key columns, so keys in another order would be swapped. */
static void check_keys(struct schema *s, const struct ast_primary_key *key, const struct table *to,
                       struct found_table *t)
{
    for (size_t i = 0; t->is_at_to && i < key->partition_count + key->clustering_count; i++) {
        struct bytes name = i < key->partition_count
                                ? key->partition[i].text
                                : key->clustering[i - key->partition_count].text;
        const struct column *c = table_find_column(to, name);
        t->is_at_to = c == NULL || (size_t)(c - to->columns) == i;
        if (!t->is_at_to)
            schema_refuse_rows(s, t->keyspace, t->name,
                               arena_printf(s->arena,
                                            "its key column %.*s has another position at TO",
                                            BYTES_FMT(name)));
    }
}

/* Names the columns that TO's table lacks. Its key columns may have been renamed. */
static void check_columns(struct schema *s, const struct ast_create_table *from,
                          const struct table *to)
{
    const struct ast_primary_key *key = from->primary_keys;
    for (size_t i = 0; i < from->columns_count; i++) {
        struct bytes name = from->columns[i].name.text;
        bool is_there = table_find_column(to, name) != NULL;
        for (size_t k = 0; k < key->partition_count; k++)
            is_there |= bytes_equal(key->partition[k].text, name);
        for (size_t k = 0; k < key->clustering_count; k++)
            is_there |= bytes_equal(key->clustering[k].text, name);
        if (!is_there)
            schema_refuse(s, "table", to->keyspace, to->name,
                          arena_printf(s->arena, "TO has no column %.*s", BYTES_FMT(name)));
    }
}

/* Compares TO's table, which the user may have created, with the one in the schema.cql. This finds
 * the differences that TO does not find when it gets the rows. */
static err_t check_table(struct schema *s, const struct found *f, struct found_table *t,
                         struct fail *fail)
{
    for (size_t i = 0; i < f->statements_count; i++) {
        const struct made *m = &f->statements[i];
        struct table to = {.keyspace = t->keyspace, .name = t->name};
        struct ast_statement *from;
        if (m->kind != MADE_TABLE || !bytes_equal(m->keyspace, t->keyspace) ||
            !bytes_equal(m->name, t->name))
            continue;
        TRY(cql_parse(m->statement, s->arena, &from, fail));
        TRY(schema_read_columns(s, TO, &to, fail));
        if (from->create_table.primary_keys_count != 1)
            break;
        check_keys(s, from->create_table.primary_keys, &to, t);
        for (size_t k = 0; t->is_at_to && k < from->create_table.columns_count; k++)
            if (from->create_table.columns[k].mask)
                TRY(schema_check_masked(s, &to, from->create_table.columns[k].name.text,
                                        &t->is_at_to, fail));
        if (t->may_lack_columns || s->options->schema_only)
            check_columns(s, &from->create_table, &to);
        break;
    }
    return OK;
}

static err_t find_at_to(struct schema *s, const struct found *f, struct found_table *t,
                        struct fail *fail)
{
    static const char query[] = "SELECT id FROM system_schema.%ss WHERE keyspace_name = '%.*s' AND "
                                "%s_name = '%.*s'";
    struct response r;
    struct bytes id;
    TRY(schema_ask(s, TO, &r, fail, query, "table", BYTES_FMT(t->keyspace), "table",
                   BYTES_FMT(t->name)));
    t->is_at_to = server_row(&r, &id) && id.n == sizeof t->id;
    if (t->is_at_to) {
        memcpy(t->id, id.p, id.n);
        return check_table(s, f, t, fail);
    }
    TRY(schema_ask(s, TO, &r, fail, query, "view", BYTES_FMT(t->keyspace), "view",
                   BYTES_FMT(t->name)));
    t->is_view = r.rows_count > 0;
    for (size_t i = 0; i < f->statements_count; i++)
        t->is_view |= f->statements[i].kind == MADE_VIEW &&
                      bytes_equal(f->statements[i].keyspace, t->keyspace) &&
                      bytes_equal(f->statements[i].name, t->name);
    if (!t->is_view)
        schema_refuse_rows(s, t->keyspace, t->name, bytes_str("TO does not have it"));
    return OK;
}

/* A table that exists has the masks that the user has given it. */
static err_t check_unknown_masks(struct schema *s, const struct found *f, struct fail *fail)
{
    if (!f->lacks_masks || s->options->allow_unmasked_values)
        return OK;
    for (const struct made *m = f->statements; m && m < f->statements + f->statements_count; m++) {
        bool is_fine = m->kind != MADE_TABLE;
        if (!is_fine)
            TRY(schema_has_table(s, m->keyspace, m->name, &is_fine, fail));
        if (!is_fine)
            return fail_set(fail, ERR_INVALID,
                            "Medusa's schema does not record column masks, so %.*s.%.*s would have "
                            "none. Create the tables with their masks first, or give "
                            "--allow-unmasked-values if the source has none",
                            BYTES_FMT(m->keyspace), BYTES_FMT(m->name));
    }
    return OK;
}

err_t schema_make_found(struct schema *s, const struct found *f, struct fail *fail)
{
    find_keyspaces(s, f);
    TRY(replicas_check(s, fail));
    TRY(check_unknown_masks(s, f, fail));
    TRY(make_all(s, f, fail));
    for (size_t i = 0; i < f->tables_count; i++)
        TRY(find_at_to(s, f, f->tables[i], fail));
    return OK;
}
