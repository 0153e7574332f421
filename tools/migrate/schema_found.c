/* Making at TO what the schema.cql of snapshots and backups say: see schema.h. */
#include "tools/migrate/schema_priv.h"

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
        return OK;
    }
    TRY(schema_ask(s, TO, &r, fail, query, "view", BYTES_FMT(t->keyspace), "view",
                   BYTES_FMT(t->name)));
    t->is_view = r.rows_count > 0;
    for (size_t i = 0; i < f->statements_count; i++)
        t->is_view |= f->statements[i].kind == MADE_VIEW &&
                      bytes_equal(f->statements[i].keyspace, t->keyspace) &&
                      bytes_equal(f->statements[i].name, t->name);
    if (!t->is_view)
        schema_refuse(s, "table", t->keyspace, t->name, bytes_str("TO does not have it"));
    return OK;
}

err_t schema_make_found(struct schema *s, const struct found *f, struct fail *fail)
{
    find_keyspaces(s, f);
    TRY(replicas_check(s, fail));
    TRY(make_all(s, f, fail));
    for (size_t i = 0; i < f->tables_count; i++)
        TRY(find_at_to(s, f, f->tables[i], fail));
    return OK;
}
