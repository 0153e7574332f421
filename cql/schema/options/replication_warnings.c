/* The warnings of CREATE and ALTER KEYSPACE about replication: unwise factors, options that have no
 * effect, and replicas that are removed. */
#include "cql/schema/options/replication_priv.h"

#include "cql/schema/options/options_priv.h"

#define DELETES "their copies, without a snapshot, once the other replicas have all rows"

static int64_t votes_of(const struct replication_dc *dc)
{
    return (int64_t)dc->factor * (1 + dc->extra_votes);
}

static void warn(const struct schema_env *env, struct bytes text)
{
    if (env->warnings)
        value_put(env->warnings, text);
}

void replication_warn(struct arena *a, const struct replication *r, struct bytes keyspace,
                      const struct schema_env *env)
{
    static const char format[] =
        "Your replication factor %d for keyspace %.*s is higher than the number of nodes %d";
    if (r->class == REPLICATION_SIMPLE && r->factor > env->nodes_count && env->nodes_count > 0)
        warn(env, arena_printf(a, format, r->factor, BYTES_FMT(keyspace), env->nodes_count));
    int64_t votes = 0;
    for (size_t i = 0; i < r->dcs_count; i++)
        votes += votes_of(&r->dcs[i]);
    for (size_t i = 0; r->votes.count && r->dcs_count > 1 && i < r->dcs_count; i++)
        if (votes_of(&r->dcs[i]) > votes / 2)
            warn(env,
                 arena_printf(a,
                              "Datacenter %.*s of keyspace %.*s is a quorum by itself: if it is "
                              "lost, so are the writes that only its nodes have acknowledged",
                              BYTES_FMT(r->dcs[i].dc), BYTES_FMT(keyspace)));
    if (r->class != REPLICATION_NETWORK_TOPOLOGY || !env->datacenters_nodes)
        return;
    for (size_t i = 0; i < r->dcs_count; i++)
        for (size_t j = 0; j < env->datacenters_count; j++) {
            int nodes = env->datacenters_nodes[j];
            if (!bytes_equal(env->datacenters[j], r->dcs[i].dc) || nodes == 0 ||
                r->dcs[i].factor <= nodes)
                continue;
            struct bytes text =
                arena_printf(a, format, r->dcs[i].factor, BYTES_FMT(keyspace), nodes);
            warn(env, arena_printf(a, "%.*s for datacenter %.*s", BYTES_FMT(text),
                                   BYTES_FMT(r->dcs[i].dc)));
        }
}

static void warn_of_ignored_factor(struct arena *a, const struct option_map *given,
                                   const struct replication *r, const struct schema_env *env)
{
    int32_t factor;
    bool is_used = false;
    if (!option_int(option_map_get_str(given, "replication_factor"), &factor))
        return;
    for (size_t i = 0; i < env->datacenters_count; i++) {
        struct bytes dc = env->datacenters[i];
        if (option_map_get(given, dc).p)
            continue;
        is_used = true;
        if (replication_factor_of_dc(r, dc) != factor)
            warn(env, arena_printf(a,
                                   "'replication_factor' does not change datacenter %.*s, "
                                   "which keeps the factor %d: name it to change its factor",
                                   BYTES_FMT(dc), replication_factor_of_dc(r, dc)));
    }
    if (!is_used)
        warn(env, bytes_str("'replication_factor' has no effect, because every datacenter "
                            "is named"));
}

void replication_warn_ignored(struct arena *a, const struct option_map *given,
                              const struct replication *previous, const struct replication *r,
                              const struct schema_env *env)
{
    warn_of_ignored_factor(a, given, r, env);
    for (size_t i = 0; i < given->count; i++) {
        struct bytes key = given->items[i].key;
        if (!replication_is_factor_or_class(key) && !replication_is_known_dc(env, key) &&
            !(previous && previous->dcs_count && replication_factor_of_dc(previous, key)))
            warn(env, arena_printf(a, "'%.*s' has no effect, because there is no such datacenter",
                                   BYTES_FMT(key)));
    }
}

/* Returns the most copies of a row that datacenter i of env can hold. */
static int copies_in_dc(const struct replication *r, const struct schema_env *env, size_t i)
{
    int factor = replication_factor_of_dc(r, env->datacenters[i]);
    return factor < env->datacenters_nodes[i] ? factor : env->datacenters_nodes[i];
}

static int copies(const struct replication *r, const struct schema_env *env)
{
    int sum = 0;
    for (size_t i = 0; i < env->datacenters_count; i++)
        sum += copies_in_dc(r, env, i);
    return r->class == REPLICATION_SIMPLE && r->factor < sum ? r->factor : sum;
}

static void warn_of_fewer(struct arena *a, struct bytes keyspace, struct bytes where, int before,
                          int after, const struct schema_env *env)
{
    if (after < before)
        warn(env, arena_printf(a,
                               "Keyspace %.*s goes from %d to %d replicas in %.*s: %s will "
                               "delete " DELETES,
                               BYTES_FMT(keyspace), before, after, BYTES_FMT(where),
                               after ? "the nodes that lose ranges" : "all nodes there"));
}

void replication_warn_removed(struct arena *a, const struct replication *before,
                              const struct replication *after, struct bytes keyspace,
                              const struct schema_env *env)
{
    if (env->datacenters_nodes == NULL)
        return;
    if (after->class == REPLICATION_SIMPLE)
        warn_of_fewer(a, keyspace, bytes_str("the cluster"), copies(before, env),
                      copies(after, env), env);
    for (size_t i = 0; after->class != REPLICATION_SIMPLE && i < env->datacenters_count; i++)
        warn_of_fewer(a, keyspace,
                      arena_printf(a, "datacenter %.*s", BYTES_FMT(env->datacenters[i])),
                      copies_in_dc(before, env, i), copies_in_dc(after, env, i), env);
    if (before->class != after->class && copies(after, env) < env->nodes_count)
        warn(env, arena_printf(a,
                               "The new strategy may move replicas of keyspace %.*s: nodes "
                               "that lose ranges will delete " DELETES,
                               BYTES_FMT(keyspace)));
}
