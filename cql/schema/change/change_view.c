/* Changes to materialized views. Source of rules and texts: Apache Cassandra 5.0's behaviour. */
#include "cql/schema/change/change_priv.h"
#include "cql/schema/index.h"
#include "cql/schema/options/options_priv.h"

#define UNDELIVERED                                                                            \
    ", since this value is used to TTL undelivered updates. Setting gc_grace_seconds too low " \
    "might cause undelivered updates to expire before being replayed."

static err_t view_id(const struct schema_properties *with, const struct schema_env *env,
                     struct uuid *out, struct fail *fail)
{
    struct bytes id;
    *out = env->new_table_id;
    TRY(properties_text(with, "id", &id, fail));
    return !id.p || uuid_parse(id, out->b) ? OK : fail_set(fail, ERR_CONFIG, "Invalid table id");
}

/* Our own options that only the base table can have. */
static err_t check_own_options(const struct schema_properties *with, struct fail *fail)
{
    static const char *const names[] = {"siblings", "lost_writes", "sloppy_quorum",
                                        "per_partition_rate_limit"};
    const struct schema_property *cdc = properties_find(with, "cdc");
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (properties_find(with, names[i]))
            return fail_set(fail, ERR_CONFIG,
                            "Option '%s' is one of tables: a materialized view has what its base "
                            "table holds",
                            names[i]);
    const struct schema_property *mode = properties_find(with, "transactional_mode");
    if (mode && !bytes_equal_nocase(mode->text, bytes_str("off")))
        return fail_set(
            fail, ERR_CONFIG,
            "Option 'transactional_mode' is one of tables: a materialized view has what "
            "its base table holds");
    if (cdc && cdc->is_map)
        return fail_set(fail, ERR_INVALID,
                        "Cannot enable CDC for a materialized view: follow its base table");
    return OK;
}

static void add_entries(const struct schema *s, struct schema *next, const struct mview *v,
                        const struct schema_env *env)
{
    const struct table *base = schema_table(s, v->keyspace, v->base);
    if (env->views_have_entries && table_view_entries(base, v->name) == NULL)
        table_add_view(next, schema_edit_table(next, base), v);
}

err_t schema_create_view(const struct schema *s, const struct mview *def,
                         const struct schema_properties *with, const struct schema_env *env,
                         struct schema_change *change, struct fail *fail)
{
    *change = (struct schema_change){0};
    TRY(schema_check_room(s, fail));
    struct schema *next = schema_clone(s);
    struct mview *v = mview_copy(&next->arena, def);
    v->options = table_options_default(&next->arena);
    err_t err = table_options_apply(&next->arena, with, true, &v->options, fail);
    if (err == OK)
        err = table_options_check(with, &v->options, fail);
    if (err == OK)
        err = check_own_options(with, fail);
    if (err == OK && v->options.default_time_to_live)
        err = fail_set(fail, ERR_INVALID,
                       "Cannot set default_time_to_live for a materialized view. Data in a "
                       "materialized view always expire at the same time than the corresponding "
                       "data in the parent table.");
    if (err == OK)
        err = view_id(with, env, &v->id, fail);
    if (err == OK)
        err = change_check_table_name(v->keyspace, v->name, fail);
    if (err != OK) {
        schema_unref(next);
        return err;
    }
    schema_add_view(next, v);
    add_entries(s, next, v, env);
    change_done(s, next, SCHEMA_CREATED, SCHEMA_TARGET_TABLE, def->keyspace, def->name, change);
    return OK;
}

err_t schema_alter_view(const struct schema *s, const struct mview *was,
                        const struct schema_properties *with, const struct schema_env *env,
                        struct schema_change *change, struct fail *fail)
{
    *change = (struct schema_change){0};
    struct schema *next = schema_clone(s);
    struct mview *v = mview_copy(&next->arena, was);
    struct table_options fresh = table_options_default(&next->arena);
    err_t err = table_options_apply(&next->arena, with, true, &fresh, fail);
    if (err == OK)
        err = table_options_check(with, &fresh, fail);
    if (err == OK)
        err = check_own_options(with, fail);
    if (err == OK)
        err = table_options_apply(&next->arena, with, false, &v->options, fail);
    if (err == OK && v->options.gc_grace_seconds == 0)
        err = fail_set(fail, ERR_INVALID,
                       "Cannot alter gc_grace_seconds of a materialized view to 0" UNDELIVERED);
    if (err == OK && v->options.default_time_to_live > 0)
        err = fail_set(fail, ERR_INVALID,
                       "Forbidden default_time_to_live detected for a materialized view. Data in a "
                       "materialized view always expire at the same time than the corresponding "
                       "data in the parent table. default_time_to_live must be set to zero, see "
                       "CASSANDRA-12868 for more information");
    if (err != OK) {
        schema_unref(next);
        return err;
    }
    schema_add_view(next, v);
    add_entries(s, next, v, env);
    change_done(s, next, SCHEMA_UPDATED, SCHEMA_TARGET_TABLE, was->keyspace, was->name, change);
    return OK;
}

void schema_drop_view(const struct schema *s, const struct mview *v, struct schema_change *change)
{
    struct schema *next = schema_clone(s);
    const struct table *base = schema_table(s, v->keyspace, v->base);
    if (table_view_entries(base, v->name))
        table_remove_view(schema_edit_table(next, base), v->name);
    schema_remove(next, v->keyspace, RECORD_VIEW, v->name);
    change_done(s, next, SCHEMA_DROPPED, SCHEMA_TARGET_TABLE, v->keyspace, v->name, change);
}

err_t schema_check_base_options(const struct schema *s, const struct table *base,
                                const struct schema_properties *with, struct fail *fail)
{
    struct arena a;
    if (schema_view_of(s, base) == NULL)
        return OK;
    arena_init(&a, 0);
    struct table_options o = table_options_copy(&a, &base->options);
    err_t err = table_options_apply(&a, with, false, &o, NULL);
    bool is_zero = err == OK && o.gc_grace_seconds == 0;
    arena_free(&a);
    if (!is_zero) /* other faults are found with the change */
        return OK;
    return fail_set(
        fail, ERR_INVALID,
        "Cannot alter gc_grace_seconds of the base table of a materialized view to 0" UNDELIVERED);
}
