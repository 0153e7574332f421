/* The ways in which the profile `deletions` has tombstones purged: see deletion_causes.def. */
#include "cql/schema/rounds.h"
#include "tests/sim/deletions_priv.h"

/* Waits until the deletion is that old. In a keyspace with Paxos state, it must also be older than
 * the next floor. */
static void wait_for_age(struct hunt *h, int64_t age_s)
{
    int64_t paxos_s = ROUNDS_CLOCKS_S + h->sim->options.paxos_grace_s;
    bool is_hasty = h->is_wild && hunt_chance(h, 60);
    if (h->has_paxos && age_s < paxos_s && !is_hasty)
        age_s = paxos_s;
    int64_t left_s = age_s + 3 - (sim_true_wall_us(h->sim) - h->deleted_us) / SECOND_US;
    if (left_s > 0)
        operator_skip_time(h->sim, left_s + hunt_between(h, 0, 7));
}

/* Unlike the commands, the background purge does not flush first. */
static void collect_garbage(struct hunt *h)
{
    uint32_t replicas = hunt_replicas(h, 0);
    if (hunt_chance(h, h->is_released ? 50 : 10) || (h->is_released && hunt_is_direct()))
        operator_wait(h->sim, h->sim->nodes[0].node.purge_period_us);
    for (struct sim_node *n; (n = hunt_take_node(h, &replicas));) {
        step_nodetool(h, n, h->is_wild && hunt_chance(h, 20) ? "compact" : "garbagecollect");
        steps_take(h, h->is_wild);
    }
}

/* Tombstones are purged in buckets of up to 1/64 of gc_grace_seconds, in every mode. */
static void purge_after_grace(struct hunt *h, enum repair_scope scope)
{
    bool needs_repair = strcmp(h->grace.mode, "repair") == 0;
    int64_t grace_s = strcmp(h->grace.mode, "immediate") == 0 ? 0 : h->grace.seconds;
    wait_for_age(h, grace_s + h->grace.seconds / 32 + (needs_repair ? h->grace.delay_s : 0));
    steps_take(h, 1);
    if (needs_repair || scope != REPAIR_OF_TABLES)
        step_repair(h, scope);
    steps_take(h, 1);
    collect_garbage(h);
}

static void overwrite_target(struct hunt *h)
{
    int64_t most_s = h->grace.default_ttl_s ? h->grace.default_ttl_s : 3 * h->grace.seconds;
    rows_overwrite(h, TARGET, hunt_between(h, 1, hunt_chance(h, 50) ? most_s : most_s / 8));
}

static void overwrite_or_delete_target(struct hunt *h)
{
    if (hunt_chance(h, 50))
        overwrite_target(h);
    else
        rows_delete(h, TARGET);
}

/* The overwrite is kept for the longer of its TTL and the grace period, and not for their sum. */
static void purge_after_expiry(struct hunt *h, enum repair_scope scope)
{
    int64_t ttl_s = (h->sets.overwritten_until_us[TARGET] - h->deleted_us) / SECOND_US;
    wait_for_age(h, ttl_s);
    if (hunt_chance(h, 50))
        collect_garbage(h);
    wait_for_age(h, (ttl_s > h->grace.seconds ? ttl_s : h->grace.seconds) + ttl_s / 32 +
                        NODES_APART_S + h->grace.delay_s);
    purge_after_grace(h, scope);
}

/* No repair is needed, and no source holds the purge back. A copy that cannot be inspected has
 * expired when it arrives, so it counts as seen. */
static void purge_after_limit(struct hunt *h, enum repair_scope scope)
{
    int64_t limit_s = h->grace.default_ttl_s;
    (void)scope;
    /* By the time of the purge the old copy is outlived too, and its node no longer shows it. */
    h->was_seen |= h->source->exists == NULL || h->source->exists(h);
    if (limit_s > h->grace.seconds) /* the deletion time of an overwrite may be after its write */
        limit_s += limit_s - h->grace.seconds;
    wait_for_age(h,
                 limit_s + limit_s / 32 + h->grace.seconds / 32 + NODES_APART_S + h->grace.delay_s);
    steps_take(h, 1);
    collect_garbage(h);
    if (hunt_find_target(h, AS_TOMBSTONE) & hunt_replicas(h, 0) && !h->is_wild &&
        !h->is_transactional && !h->is_released)
        hunt_fail(h, "the tombstone is kept although the TTL limit has passed");
}

static void purge_with_lowered_grace(struct hunt *h, enum repair_scope scope)
{
    struct grace lower = h->first_grace;
    if (hunt_chance(h, 20))
        lower.mode = "immediate";
    else
        lower.seconds = hunt_chance(h, 50) ? hunt_between(h, 0, 5) : hunt_between(h, 5, HOUR_S);
    step_set_grace(h, lower);
    purge_after_grace(h, scope);
}

static void raise_grace(struct hunt *h)
{
    step_set_grace(h, h->first_grace);
}

static json_t *forcecompact_arguments(struct hunt *h, bool is_check)
{
    return json_pack("{s:s,s:s,s:[I],s:b}", "keyspace", "ks", "table", "t", "tokens",
                     (json_int_t)hunt_token(h, 0).value, "check", is_check);
}

static bool reports_kept_tombstones(void)
{
    return strstr(operator_answer(), "\"count\"") != NULL;
}

static void await_other_replicas(struct hunt *h, const struct sim_node *first)
{
    uint32_t replicas = hunt_replicas(h, 0), others = replicas & ~(1u << first->index);
    bool is_complete = !reports_kept_tombstones();
    for (struct sim_node *n; (n = hunt_take_node(h, &others));)
        is_complete &=
            operator_command(n, "forcecompact_finish", forcecompact_arguments(h, false)) &&
            !reports_kept_tombstones();
    if (is_complete && (hunt_find_target(h, AS_TOMBSTONE) & replicas))
        hunt_fail(h, "forcecompact has succeeded, but a replica still has the tombstone");
}

/* These are the steps of nodetool. The command is refused while a node is down. The operator
 * interrupts it if the source holds it back. */
static void purge_by_force(struct hunt *h, enum repair_scope scope)
{
    struct sim_node *n = hunt_draw_node(h, hunt_replicas(h, 0));
    if (!operator_command(n, "forcecompact", forcecompact_arguments(h, true)))
        return;
    json_t *plan = json_loads(operator_answer(), 0, NULL);
    wait_for_age(h, json_integer_value(json_object_get(plan, "wait_s")));
    json_decref(plan);
    step_repair(h, scope);
    steps_take(h, 1);
    if (h->source->may_hold_purge && !h->is_released)
        operator_try_command(n, "forcecompact", forcecompact_arguments(h, false), 20 * SECOND_US);
    else if (operator_command(n, "forcecompact", forcecompact_arguments(h, false)))
        await_other_replicas(h, n);
}

const struct purge_method purge_methods[DELETION_CAUSES] = {
#define X(name, row, ...) {__VA_ARGS__},
#include "tests/sim/deletion_causes.def"
#undef X
};
