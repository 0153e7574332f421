/* The ways in which the profile `deletions` has tombstones purged: see deletion_causes.def. */
#include "cql/schema/rounds.h"
#include "tests/sim/deletions_priv.h"

/* Without floors, a keyspace with Paxos state keeps its tombstones for a fixed time. */
static void wait_at_least(struct hunt *h, int64_t seconds)
{
    int64_t paxos_s = h->has_paxos ? ROUNDS_AGAIN_S + ROUNDS_CLOCKS_S : 0;
    if (h->is_wild && !h->is_released && hunt_chance(h, 40))
        paxos_s = 0;
    operator_skip_time(h->sim, seconds + paxos_s + hunt_between(h, 3, 10));
}

static void collect_garbage(struct hunt *h)
{
    uint32_t replicas = hunt_replicas(h, 0);
    if (h->is_wild && hunt_chance(h, 20))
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
    int64_t left_s = grace_s + h->grace.seconds / 32 + (needs_repair ? h->grace.delay_s : 0) -
                     (sim_true_wall_us(h->sim) - h->deleted_us) / SECOND_US;
    wait_at_least(h, left_s > 0 ? left_s : 0);
    steps_take(h, 1);
    if (needs_repair || scope != REPAIR_OF_TABLES)
        step_repair(h, scope);
    steps_take(h, 1);
    collect_garbage(h);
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

static bool ask_forcecompact(struct hunt *h, struct sim_node *n, bool is_check)
{
    return operator_command(n, "forcecompact",
                            json_pack("{s:s,s:s,s:[I],s:b}", "keyspace", "ks", "table", "t",
                                      "tokens", (json_int_t)hunt_token(h, 0).value, "check",
                                      is_check));
}

/* These are the steps of nodetool. The command is refused while a node is down. */
static void purge_by_force(struct hunt *h, enum repair_scope scope)
{
    struct sim_node *n = hunt_draw_node(h, hunt_replicas(h, 0));
    if (!ask_forcecompact(h, n, true))
        return;
    json_t *plan = json_loads(operator_answer(), 0, NULL);
    wait_at_least(h, json_integer_value(json_object_get(plan, "wait_s")));
    json_decref(plan);
    step_repair(h, scope);
    steps_take(h, 1);
    ask_forcecompact(h, n, false);
    for (int i = 0; i < 10 && hunt_find_target(h, AS_TOMBSTONE); i++)
        operator_wait(h->sim, SECOND_US);
}

static void upgrade(struct hunt *h)
{
    uint32_t nodes = ALL_NODES;
    for (uint32_t i = 0; i < h->sim->options.nodes_count; i++)
        if (!h->sim->nodes[i].up)
            h->sim->nodes[i].features = FEATURES_KNOWN;
    for (struct sim_node *n; (n = hunt_take_node(h, &nodes));) {
        operator_upgrade(n);
        steps_take(h, h->is_wild);
    }
    operator_wait(h->sim, 3 * SECOND_US);
}

const struct purge_method purge_methods[DELETION_CAUSES] = {
#define X(name, ...) {__VA_ARGS__},
#include "tests/sim/deletion_causes.def"
#undef X
};
