/* Changes to materialized views. Source of rules and texts: Apache Cassandra 5.0's behaviour. */
#include "cql/schema/change/change_priv.h"
#include "cql/schema/index.h"
#include "cql/schema/options/options_priv.h"
#include "cql/types/value.h"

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
static err_t check_own_options(const struct schema_properties *with, const struct table_options *o,
                               struct fail *fail)
{
    const struct schema_property *cdc = properties_find(with, "cdc");
    TRY(own_options_check_view(with, fail));
    if (cdc && cdc->is_map)
        return fail_set(fail, ERR_INVALID,
                        "Cannot enable CDC for a materialized view: follow its base table");
    if (gc_traits(o)->limits_ttl)
        return fail_set(fail, ERR_INVALID,
                        "Cannot set the tombstone_gc mode 'ttl' on a materialized view: it has the "
                        "TTL limit of its base table");
    return OK;
}

/* Takes the option `directory`, which tables do not have, out of the properties. *mode stays as it
 * is if the option is not given. */
static err_t take_directory_option(struct arena *a, const struct schema_properties **with,
                                   enum directory_mode *mode, struct fail *fail)
{
    const struct schema_properties *all = *with;
    struct bytes text;
    TRY(properties_text(all, "directory", &text, fail));
    if (text.p == NULL)
        return OK;
    struct schema_properties *rest = arena_new(a, struct schema_properties);
    struct schema_property *items = arena_array(a, struct schema_property, all->count);
    for (size_t i = 0; i < all->count; i++)
        if (!bytes_equal_str(all->items[i].name, "directory"))
            items[rest->count++] = all->items[i];
    rest->items = items;
    *with = rest;
    for (*mode = DIRECTORY_AUTO; *mode <= DIRECTORY_OFF; ++*mode)
        if (bytes_equal_nocase(text, bytes_str(directory_mode_name(*mode))))
            return OK;
    return fail_set(fail, ERR_CONFIG,
                    "Invalid value %.*s for option 'directory': only 'auto', 'on' and 'off' are "
                    "allowed",
                    BYTES_FMT(text));
}

/* Gives the base table the view's entries if it lacks them, and sets their mode unless that is
 * DIRECTORY_UNSET. */
static void set_entries(const struct schema *s, struct schema *next, const struct mview *v,
                        enum directory_mode mode, const struct schema_env *env)
{
    const struct table *was = schema_table(s, v->keyspace, v->base);
    struct table *base = schema_edit_table(next, was);
    table_add_view(next, base, v);
    struct index *x = (struct index *)table_view_entries(base, v->name);
    if (mode != DIRECTORY_UNSET) {
        x->directories.mode = mode;
        directories_encode(&next->arena, &x->directories, &x->options);
    }
    const char *obstacle = directory_obstacle(was, x);
    if (mode == DIRECTORY_ON && obstacle && env->warnings)
        value_put(env->warnings,
                  arena_printf(&next->arena, "%.*s.%.*s gets no directory, because %s",
                               BYTES_FMT(v->keyspace), BYTES_FMT(v->name), obstacle));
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
    enum directory_mode mode = DIRECTORY_AUTO;
    err_t err = take_directory_option(&next->arena, &with, &mode, fail);
    if (err == OK)
        err = table_options_apply(&next->arena, with, true, &v->options, fail);
    if (err == OK)
        err = table_options_check(with, &v->options, fail);
    if (err == OK)
        err = check_own_options(with, &v->options, fail);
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
    v->computed = def->computed;
    set_entries(s, next, v, mode, env);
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
    enum directory_mode mode = DIRECTORY_UNSET;
    err_t err = take_directory_option(&next->arena, &with, &mode, fail);
    if (err == OK)
        err = table_options_apply(&next->arena, with, true, &fresh, fail);
    if (err == OK)
        err = table_options_check(with, &fresh, fail);
    if (err == OK)
        err = check_own_options(with, &fresh, fail);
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
    set_entries(s, next, v, mode, env);
    change_done(s, next, SCHEMA_UPDATED, SCHEMA_TARGET_TABLE, was->keyspace, was->name, change);
    return OK;
}

void schema_drop_view(const struct schema *s, const struct mview *v, struct schema_change *change)
{
    struct schema *next = schema_clone(s);
    const struct table *base = schema_table(s, v->keyspace, v->base);
    const struct index *entries = table_view_entries(base, v->name);
    if (entries) {
        change_drop_directories(s, next, entries);
        table_remove_view(schema_edit_table(next, base), v->name);
    }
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
