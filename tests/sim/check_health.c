/* Checks that health agrees with what clients get, in both directions:
 *
 * - A node must report requests that keep failing as Unavailable, and replicas that it knows to be
 *   behind. The check asks for the item itself, because a node that is down would make the status a
 *   warning in any case.
 * - At the end of a run, every node must become healthy within a bounded time.
 *
 * The check calls health_judge() directly and sends no messages. Its snapshot has the counters of
 * the shards, but not the pending hints, the ages of repairs or the size of the disk. */
#include "server/admin/health/health.h"
#include "server/shard/shard.h"
#include "tests/sim/sim.h"

enum {
    SECOND = 1000000,
    /* The manual promises a report if three requests fail within 30 s. */
    FAILURES_WITHIN_US = 29 * SECOND,
    /* Failed requests are reported for 30 s, and the repair of missed writes may have to wait for
     * its next round. */
    HEALTHY_WITHIN_US = 120 * SECOND,
};

static bool has_health(const struct sim_node *n)
{
    return !n->sim->options.oracle && n->up && !n->ghost;
}

/* Returns the answer of /health, and fills in the status of each item. */
static json_t *health_of(struct sim_node *n, enum health items[HEALTH_ITEMS])
{
    struct now now = sim_node_now(n);
    struct snapshot snapshot = {0};
    struct admin admin;
    for (uint16_t i = 0; i < n->node.topology.shards; i++) {
        struct shard *shard = &n->machines.shards[i];
        struct shard_metrics metrics;
        struct now last_turn = shard->host.now;
        shard->host.now = now;
        shard_metrics_take(shard, &metrics);
        shard->host.now = last_turn;
        shard_metrics_add(&snapshot.shards, &metrics);
    }
    admin_init(&admin, &(struct admin_options){.control = n->machines.control}, now);
    json_t *answer = health_judge(&admin, &snapshot, NULL, items);
    admin_free(&admin);
    return answer;
}

static bool reports(struct sim_node *n, enum health_item item)
{
    enum health items[HEALTH_ITEMS] = {HEALTH_OK};
    if (control_has_left(n->machines.control)) /* it must say that, and nothing of the cluster */
        item = ITEM_no_clients;
    json_t *answer = health_of(n, items);
    bool is_ok = strcmp(json_string_value(json_object_get(answer, "status")), "ok") == 0;
    json_decref(answer);
    return !is_ok && items[item] != HEALTH_OK;
}

/* --- Problems are reported -------------------------------------------------------------------- */

void check_health_of_answer(struct sim *s, const struct sim_op *op, const struct sim_answer *a)
{
    struct sim_node *n = &s->nodes[op->node];
    if (!a->failed || a->code != CODE_UNAVAILABLE || op->is_change || !has_health(n))
        return;
    /* Each request has failed between its start and now. */
    int64_t first_us = op->start_us;
    for (int i = 0; i < 2; i++)
        first_us = n->unavailable_us[i] < first_us ? n->unavailable_us[i] : first_us;
    n->unavailable_us[0] = n->unavailable_us[1];
    n->unavailable_us[1] = op->start_us;
    if (first_us <= n->booted_us || s->now_us - first_us > FAILURES_WITHIN_US ||
        s->now_us < n->failures_check_us)
        return;
    n->failures_check_us = s->now_us + SECOND;
    coverage_reach(SITUATION_HEALTH_UNAVAILABLE);
    if (!reports(n, ITEM_requests_unavailable))
        sim_fail(s, "requests keep failing as Unavailable on node %u, and its health omits that",
                 n->index);
}

static bool knows_of_missed_writes(const struct sim_node *n)
{
    const struct view *v = control_view(n->machines.control);
    for (uint32_t i = 0; v->has_behind && i < v->members_count; i++)
        if (v->members[i].missed_since_s)
            return true;
    return false;
}

void check_health_of_replicas(struct sim *s)
{
    for (struct sim_node *n = s->nodes; n < s->nodes + s->options.nodes_count; n++) {
        if (!has_health(n) || s->now_us < n->behind_check_us || !knows_of_missed_writes(n))
            continue;
        n->behind_check_us = s->now_us + 5 * SECOND;
        coverage_reach(SITUATION_HEALTH_BEHIND);
        if (!reports(n, ITEM_hints_lost))
            sim_fail(s, "node %u knows that a replica is behind, and its health omits that",
                     n->index);
    }
}

/* --- Health recovers -------------------------------------------------------------------------- */

static uint32_t replicas_count(const struct sim_options *o)
{
    uint32_t count = 0;
    for (uint32_t d = 0; d < o->dcs_count; d++)
        count += o->factor[d];
    return count;
}

/* True if the item is right to stay although all faults have ended. */
static bool may_stay(const struct sim *s, enum health_item item)
{
    const struct sim_options *o = &s->options;
    bool has_skew = 2 * o->skew_us_max + o->dc_latency_us > 400000;
    bool has_leapt = s->aged_us || sim_has(s, MIX(WRONG_CLOCK));
    switch (item) {
    /* Only a repair ends it. */
    case ITEM_hints_lost: return o->has_no_auto_repair;
    /* Healing leaves the skew, and a clock that has jumped is trusted only if others agree. */
    case ITEM_clock_wrong: return has_skew;
    /* Without common_time, control is not told that its clock has leapt. */
    case ITEM_clock_skew: return has_skew || (has_leapt && !o->common_time);
    /* The run has chosen that replication. */
    case ITEM_single_replica: return replicas_count(o) == 1;
    /* These stay until the next start. */
    case ITEM_stale_start: return sim_was_warned(s);
    case ITEM_damaged_values: return sim_has(s, MIX(DAMAGE));
    /* It describes the last five minutes, which would take too long to wait for. */
    case ITEM_straggler:
    /* Simulated nodes have neither an internode key nor a version. */
    case ITEM_nodes_without_tls:
    case ITEM_mixed_versions: return true;
    default: return false;
    }
}

/* Returns the first item of a node that is a problem and may not stay, or NULL. The caller owns the
 * reference. */
static json_t *problem_of(struct sim_node *n)
{
    static const char *const names[HEALTH_ITEMS] = {
#define X(name, summary) #name,
#include "server/admin/health/health.def"
#undef X
    };
    enum health items[HEALTH_ITEMS] = {HEALTH_OK};
    json_t *answer = health_of(n, items), *item, *found = NULL;
    size_t k;
    json_array_foreach(json_object_get(answer, "items"), k, item)
    {
        for (enum health_item i = 0; found == NULL && i < HEALTH_ITEMS; i++)
            if (items[i] != HEALTH_OK && !may_stay(n->sim, i) &&
                strcmp(json_string_value(json_object_get(item, "name")), names[i]) == 0)
                found = json_incref(item);
    }
    json_decref(answer);
    return found;
}

void check_health_recovers(struct sim *s)
{
    int64_t deadline_us = s->now_us + HEALTHY_WITHIN_US;
    for (struct sim_node *n = s->nodes; n < s->nodes + s->options.nodes_count; n++) {
        json_t *problem;
        while (has_health(n) && (problem = problem_of(n))) {
            if (s->now_us > deadline_us)
                sim_fail(s, "all has healed, and the health of node %u still reports %s: %s",
                         n->index, json_string_value(json_object_get(problem, "name")),
                         json_string_value(json_object_get(problem, "text")));
            json_decref(problem);
            for (int64_t until_us = s->now_us + SECOND; s->now_us < until_us;)
                sim_step(s);
        }
    }
}
