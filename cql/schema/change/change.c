/* What all changes share, and those to keyspaces. Source of rules and texts: Apache Cassandra 5.0's
 * behaviour. */
#include "cql/schema/change/change_priv.h"
#include "cql/schema/options/options_priv.h"
#include "cql/schema/options/replication_priv.h"

#define KEYSPACE_NAME_BYTES_MAX 48

static bool is_replicated_system(struct bytes keyspace)
{
    return bytes_equal_str(keyspace, "system_auth") ||
           bytes_equal_str(keyspace, "system_distributed") ||
           bytes_equal_str(keyspace, "system_traces");
}

err_t change_check_modifiable(struct bytes keyspace, const char *permission, struct bytes resource,
                              struct fail *fail)
{
    if (is_replicated_system(keyspace))
        return fail_set(fail, ERR_UNAUTHORIZED, "Cannot %s %.*s", permission, BYTES_FMT(resource));
    if (schema_is_builtin_keyspace(keyspace))
        return fail_set(fail, ERR_UNAUTHORIZED, "%.*s keyspace is not user-modifiable.",
                        BYTES_FMT(keyspace));
    return OK;
}

struct bytes change_resource_all_tables(struct bytes keyspace, struct fail *fail)
{
    if (!fail)
        return BYTES_NULL;
    return arena_printf(fail->arena, "<all tables in %.*s>", BYTES_FMT(keyspace));
}

bool change_is_word(struct bytes name)
{
    for (size_t i = 0; i < name.n; i++) {
        uint8_t c = name.p[i];
        if (!((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
              c == '_'))
            return false;
    }
    return name.n > 0;
}

void change_done(const struct schema *s, struct schema *next, enum schema_event_kind kind,
                 enum schema_target target, struct bytes keyspace, struct bytes name,
                 struct schema_change *change)
{
    schema_finish(next);
    *change = (struct schema_change){next, {kind, target, keyspace, name, NULL, 0}};
    if (uuid_equal(&next->version, &s->version)) {
        schema_unref(next);
        change->schema = NULL;
    }
}

/* --- Keyspaces -------------------------------------------------------------------------------- */

static err_t check_keyspace_name(struct bytes name, struct fail *fail)
{
    if (!change_is_word(name))
        return fail_set(fail, ERR_INVALID,
                        "Keyspace name must not be empty and must contain alphanumeric or "
                        "underscore characters only (got \"%.*s\")",
                        BYTES_FMT(name));
    if (name.n > KEYSPACE_NAME_BYTES_MAX)
        return fail_set(fail, ERR_INVALID,
                        "Keyspace name must not be more than %d characters long (got %zu "
                        "characters for \"%.*s\")",
                        KEYSPACE_NAME_BYTES_MAX, name.n, BYTES_FMT(name));
    return OK;
}

/* *replication and *votes are NULL when they are not given. */
static err_t check_properties(const struct schema_properties *with,
                              const struct option_map **replication,
                              const struct option_map **votes, struct fail *fail)
{
    for (size_t i = 0; i < with->count; i++) {
        struct bytes name = with->items[i].name;
        if (!bytes_equal_str(name, "replication") && !bytes_equal_str(name, "durable_writes") &&
            !bytes_equal_str(name, "quorum"))
            return fail_set(fail, ERR_SYNTAX, "Unknown property '%.*s'", BYTES_FMT(name));
    }
    TRY(properties_map(with, "quorum", votes, fail));
    TRY(properties_map(with, "replication", replication, fail));
    if (*replication && (*replication)->count && !option_map_get_str(*replication, "class").p)
        return fail_set(fail, ERR_CONFIG, "Missing replication strategy class");
    return OK;
}

static err_t already_exists(struct bytes keyspace, struct fail *fail)
{
    err_t err = fail_set(fail, ERR_ALREADY_EXISTS, "Cannot add existing keyspace \"%.*s\"",
                         BYTES_FMT(keyspace));
    if (fail) {
        fail->keyspace = keyspace;
        fail->name = bytes_str("");
    }
    return err;
}

err_t schema_create_keyspace(const struct schema *s, struct bytes name, bool if_not_exists,
                             const struct schema_properties *with, const struct schema_env *env,
                             struct schema_change *change, struct fail *fail)
{
    const struct option_map *given, *votes;
    *change = (struct schema_change){0};
    if (schema_is_builtin_keyspace(name) && !is_replicated_system(name))
        return fail_set(fail, ERR_INVALID, "System keyspace '%.*s' is not user-modifiable",
                        BYTES_FMT(name));
    TRY(check_keyspace_name(name, fail));
    TRY(check_properties(with, &given, &votes, fail));
    if (!given)
        return fail_set(fail, ERR_INVALID, "Missing mandatory option 'replication'");
    if (schema_keyspace(s, name))
        return if_not_exists ? OK : already_exists(name, fail);
    struct schema *next = schema_clone(s);
    struct keyspace *ks = arena_new(&next->arena, struct keyspace);
    ks->name = arena_dup(&next->arena, name);
    ks->durable_writes = true;
    err_t err = properties_bool(with, "durable_writes", &ks->durable_writes, fail);
    if (err == OK)
        err = replication_make(&next->arena, given, NULL, name, env, &ks->replication, fail);
    if (err == OK && votes)
        err = replication_set_votes(&next->arena, votes, &ks->replication, fail);
    if (err != OK) {
        schema_unref(next);
        return err;
    }
    replication_warn(&next->arena, &ks->replication, name, env);
    schema_add_keyspace(next, ks);
    change_done(s, next, SCHEMA_CREATED, SCHEMA_TARGET_KEYSPACE, name, BYTES_NULL, change);
    return OK;
}

static void warn_of_more_replicas(const struct keyspace *before, const struct keyspace *after,
                                  const struct schema_env *env)
{
    static const char text[] = "When increasing replication factor you need to run a full (-full) "
                               "repair to distribute the "
                               "data.";
    if (env->warnings && replication_factor_total(keyspace_shown_replication(after)) >
                             replication_factor_total(keyspace_shown_replication(before)))
        value_put(env->warnings, bytes_str(text));
}

static void set_replication(struct keyspace *ks, struct replication r)
{
    ks->replication = r;
    ks->asked = (struct replication){0};
    ks->spares_epoch = 0;
}

err_t schema_alter_keyspace(const struct schema *s, struct bytes name, bool if_exists,
                            const struct schema_properties *with, const struct schema_env *env,
                            struct schema_change *change, struct fail *fail)
{
    const struct option_map *given, *votes;
    *change = (struct schema_change){0};
    if (!is_replicated_system(name))
        TRY(change_check_modifiable(name, "ALTER", BYTES_NULL, fail));
    TRY(check_keyspace_name(name, fail));
    TRY(check_properties(with, &given, &votes, fail));
    const struct keyspace *before = schema_keyspace(s, name);
    if (!before)
        return if_exists
                   ? OK
                   : fail_set(fail, ERR_INVALID, "Keyspace '%.*s' doesn't exist", BYTES_FMT(name));
    struct schema *next = schema_clone(s);
    struct keyspace *ks = schema_edit_keyspace(next, name);
    err_t err = properties_bool(with, "durable_writes", &ks->durable_writes, fail);
    const struct replication *shown = keyspace_shown_replication(ks);
    if (err == OK && given && given->count) {
        struct replication asked;
        err = replication_make(&next->arena, given, keyspace_shown_replication(before), name, env,
                               &asked, fail);
        if (err == OK)
            replication_keep_votes(&next->arena, shown, &asked);
        set_replication(ks, asked);
    } else if (err == OK && votes && ks->asked.options.count) {
        set_replication(ks, ks->asked);
    }
    if (err == OK && votes)
        err = replication_set_votes(&next->arena, votes, &ks->replication, fail);
    if (err != OK) {
        schema_unref(next);
        return err;
    }
    if (!ks->is_system)
        replication_warn(&next->arena, keyspace_shown_replication(ks), name, env);
    size_t first = 0;
    if (!ks->is_system && schema_next_table(s, before, &first))
        replication_warn_removed(&next->arena, &before->replication, &ks->replication, name, env);
    if (!env->streams_to_new_replicas)
        warn_of_more_replicas(before, ks, env);
    change_done(s, next, SCHEMA_UPDATED, SCHEMA_TARGET_KEYSPACE, name, BYTES_NULL, change);
    return OK;
}

struct schema *schema_ask_replication(const struct schema *before, const struct schema *after,
                                      struct bytes name, uint64_t epoch)
{
    const struct keyspace *was = schema_keyspace(before, name);
    struct schema *next = schema_clone(after);
    struct keyspace *ks = schema_edit_keyspace(next, name);
    ks->asked = ks->replication;
    ks->replication = was->replication;
    if (!ks->is_system && replication_needs_spares(&ks->replication, &ks->asked))
        ks->spares_epoch = was->spares_epoch ?: epoch;
    schema_finish(next);
    return next;
}

struct schema *schema_take_replication(const struct schema *s)
{
    struct schema *next = schema_clone(s);
    const struct keyspace *ks;
    for (size_t i = 0; (ks = schema_next_keyspace(s, &i));) {
        if (ks->asked.options.count == 0)
            continue;
        struct keyspace *copy = schema_edit_keyspace(next, ks->name);
        set_replication(copy, copy->asked);
    }
    schema_finish(next);
    return next;
}

err_t schema_drop_keyspace(const struct schema *s, struct bytes name, bool if_exists,
                           struct schema_change *change, struct fail *fail)
{
    *change = (struct schema_change){0};
    struct bytes resource =
        fail ? arena_printf(fail->arena, "<keyspace %.*s>", BYTES_FMT(name)) : BYTES_NULL;
    TRY(change_check_modifiable(name, "DROP", resource, fail));
    TRY(check_keyspace_name(name, fail));
    const struct keyspace *ks = schema_keyspace(s, name);
    const struct table *t;
    if (ks == NULL)
        return if_exists
                   ? OK
                   : fail_set(fail, ERR_INVALID, "Keyspace '%.*s' doesn't exist", BYTES_FMT(name));
    for (size_t i = 0; (t = schema_next_table(s, ks, &i));)
        TRY(change_check_unprotected(t, fail));
    struct schema *next = schema_clone(s);
    schema_remove_keyspace(next, name);
    change_done(s, next, SCHEMA_DROPPED, SCHEMA_TARGET_KEYSPACE, name, BYTES_NULL, change);
    return OK;
}
