/* Gives each keyspace that has tables its reserved table of rounds (cql/schema/rounds.h), so that
 * no request has to create it. It comes in the same entry of the metadata log as the first table,
 * and goes with the last one unless it is in use. Keyspaces from before release 0.2.4 get it by a
 * migration. */
#include "cql/plan/ddl/ddl.h"
#include "cql/schema/rounds.h"
#include "server/control/control_priv.h"

enum { ENTRY_TABLES_MAX = 64, AWAITED_US = 10 * 1000 * 1000 };

static bool lacks_rounds(const struct schema *s, const struct keyspace *ks)
{
    return ks && !ks->is_system && !ks->is_virtual && schema_next_table(s, ks, &(size_t){0}) &&
           schema_table(s, ks->name, bytes_str(ROUNDS_TABLE)) == NULL;
}

static err_t add_table(struct control *c, struct bytes keyspace, struct schema **schema,
                       struct fail *fail)
{
    struct schema_env env = {.now = c->now.wall, .new_table_id = change_new_table_id(c)};
    struct schema_change change = {0};
    struct buf text = buf_in(fail->arena);
    struct statement *s;
    rounds_put_creation(keyspace, &text);
    TRY(statement_compile(buf_bytes(&text), *schema, BYTES_NULL, NULL, &s, fail));
    err_t err = plan_ddl(s->ast, *schema, BYTES_NULL, &env, fail->arena, &change, fail);
    statement_unref(s);
    if (err == OK) {
        schema_unref(*schema);
        *schema = change.schema;
    }
    return err;
}

err_t rounds_follow_tables(struct control *c, struct bytes keyspace, struct schema **schema,
                           struct fail *fail)
{
    struct schema *released = schema_release_rounds(*schema, keyspace);
    if (released) {
        schema_unref(*schema);
        *schema = released;
    }
    return lacks_rounds(*schema, schema_keyspace(*schema, keyspace))
               ? add_table(c, keyspace, schema, fail)
               : OK;
}

static const struct keyspace *next_lacking(const struct schema *s, size_t *position)
{
    const struct keyspace *ks;
    while ((ks = schema_next_keyspace(s, position)) && !lacks_rounds(s, ks))
        continue;
    return ks;
}

bool rounds_are_awaited(const struct control *c)
{
    return c->now.mono.us < c->started.us + AWAITED_US &&
           next_lacking(metadata_current(c->metadata)->schema, &(size_t){0});
}

err_t rounds_reserve_missing(struct control *c, struct schema *base, struct schema **out,
                             struct fail *fail)
{
    const struct keyspace *ks;
    err_t err = OK;
    *out = NULL;
    for (size_t i = 0, n = 0; err == OK && n < ENTRY_TABLES_MAX && (ks = next_lacking(base, &i));
         n++) {
        struct schema *next = schema_ref(*out ? *out : base);
        if ((err = add_table(c, ks->name, &next, fail)) == OK)
            err = change_check_tables_count(c, next, fail);
        struct schema *unused = err == OK ? *out : next;
        *out = err == OK ? next : *out;
        if (unused)
            schema_unref(unused);
    }
    return *out ? OK : err; /* near the limit of tables, as many as fit */
}
