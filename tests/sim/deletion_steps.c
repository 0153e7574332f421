/* The steps from which the histories of the profile `deletions` are composed. */
#include "tests/sim/deletions_priv.h"
#include "tests/sim/faults.h"

/* Random writes leave so many row numbers for the source. */
enum { ROWS_RESERVED = 12, REPAIR_TRIES = 3 };

void step_nodetool(struct hunt *h, struct sim_node *n, const char *name)
{
    if (!operator_command(n, name, json_pack("{s:s}", "keyspace", "ks")))
        hunt_fail(h, "%s fails on node %u: %s", name, n->index, operator_answer());
}

/* A repair may collide with an automatic one. */
void step_repair(struct hunt *h, enum repair_scope scope)
{
    for (int i = 0; i < REPAIR_TRIES; i++) {
        if (operator_repair(hunt_draw_node(h, hunt_replicas(h, 0)), hunt_token(h, 0), scope))
            return;
        operator_wait(h->sim, SECOND_US);
    }
}

void step_set_grace(struct hunt *h, struct grace grace)
{
    struct sim_node *absent = NULL;
    /* A TTL limit can be raised only while all nodes are up. */
    if (h->is_wild && !hunt_nodes_down(h) && !h->grace.default_ttl_s && hunt_chance(h, 40))
        operator_stop(absent = hunt_draw_node(h, ALL_NODES));
    h->grace = grace;
    if (grace_follows_clock(grace))
        h->sets.may_return |= h->missed_deletions;
    hunt_change_schema(h, "ALTER TABLE ks.t WITH " GRACE_FORMAT, GRACE_FMT(grace));
    if (absent)
        operator_start(absent);
}

void step_say_replication(struct hunt *h, const char *verb, uint32_t factor)
{
    uint32_t elsewhere = h->sim->options.dcs_count - 1;
    hunt_change_schema(h,
                       "%s ks WITH replication = {'class': 'NetworkTopologyStrategy', 'dc1': %u%s}",
                       verb, factor - elsewhere, elsewhere ? ", 'dc2': 1, 'dc3': 1" : "");
}

void step_set_replication(struct hunt *h, uint32_t factor)
{
    step_say_replication(h, "ALTER KEYSPACE", factor);
}

void step_end_transactions(struct hunt *h)
{
    if (h->is_transactional)
        hunt_change_schema(h, "ALTER TABLE ks.t WITH transactional_mode = 'off'");
    h->is_transactional = false;
}

void step_hold_hints(struct hunt *h, bool holds)
{
    uint32_t nodes = ALL_NODES;
    sim_trace(h->sim, "operator: hints are %s", holds ? "paused" : "resumed");
    h->sim->options.holds_hints = holds;
    for (struct sim_node *n; (n = hunt_take_node(h, &nodes));)
        sim_hold_hints(n, holds);
}

static void run_paxos(struct hunt *h)
{
    if (h->rows_count + ROWS_RESERVED > ROWS_MAX || hunt_chance(h, 40))
        rows_read(h, 0, CL_SERIAL);
    else
        rows_write(h,
                   (struct row_write){.row = rows_add(h, 0), .form = FORM_LWT, .level = CL_QUORUM});
}

/* A replica has neither rows nor floors until its streaming begins. */
static void resume_streaming(struct hunt *h)
{
    if (h->has_paxos) {
        operator_wait(h->sim, SECOND_US);
        run_paxos(h);
    }
    h->sim->stalls_repairs = false;
    operator_await_changes(h->sim);
}

/* A decision that only this node has written would be lost, so reads copy it first. */
void step_stop_for_loss(struct hunt *h, struct sim_node *n)
{
    for (uint32_t i = 0; h->has_single_copies && n->up && i < PARTITIONS; i++)
        rows_read(h, i, CL_ALL);
    operator_stop(n);
}

void step_lose_files(struct hunt *h, struct sim_node *n)
{
    step_stop_for_loss(h, n);
    sim_remove_data_files(n);
    h->sim->stalls_repairs = h->has_paxos;
    operator_start(n);
    resume_streaming(h);
}

/* --- Random steps ----------------------------------------------------------------------------- */

static bool may_disturb(const struct hunt *h)
{
    return h->is_wild || h->is_released || !(h->sets.written & ROW(TARGET));
}

static uint32_t draw_partition(struct hunt *h)
{
    return may_disturb(h) && hunt_chance(h, 60) ? 0 : (uint32_t)hunt_between(h, 1, PARTITIONS - 1);
}

void step_write(struct hunt *h)
{
    if (h->rows_count + ROWS_RESERVED > ROWS_MAX)
        return;
    struct row_write w = {.row = rows_add(h, draw_partition(h)), .level = CL_QUORUM};
    w.form = h->is_transactional                  ? FORM_TRANSACTION
             : h->has_paxos && hunt_chance(h, 60) ? FORM_LWT
             : hunt_chance(h, 30)                 ? FORM_BATCH
                                                  : FORM_PLAIN;
    if (!lost_messages_are_on() && hunt_chance(h, 35)) {
        w.loss.nodes = (uint32_t)hunt_between(h, 1, (1 << h->sim->options.nodes_count) - 1);
        w.loss.start = hunt_chance(h, 50) ? LOSS_FROM_ACCEPT : LOSS_FROM_COMMIT;
    }
    rows_write(h, w);
    if (w.loss.nodes)
        lost_messages_end();
}

static void delete_other_row(struct hunt *h)
{
    uint32_t row = (uint32_t)hunt_between(h, 0, h->rows_count - 1);
    if (h->rows[row].partition != 0)
        rows_delete(h, row);
}

static void read_partition(struct hunt *h)
{
    uint32_t partition = draw_partition(h);
    rows_read(h, partition, h->has_paxos && hunt_chance(h, 60) ? CL_SERIAL : CL_ALL);
}

static void maintain(struct hunt *h)
{
    static const char *const names[] = {"flush", "flush", "garbagecollect", "compact", "cleanup"};
    const char *name = names[may_disturb(h) ? hunt_between(h, 0, 4) : 0];
    step_nodetool(h, hunt_draw_node(h, ALL_NODES), name);
}

static void repair(struct hunt *h)
{
    uint32_t partition = draw_partition(h);
    enum repair_scope scope =
        may_disturb(h) ? (enum repair_scope)hunt_between(h, 0, REPAIR_OF_BOTH) : REPAIR_OF_TABLES;
    operator_repair(hunt_draw_node(h, hunt_replicas(h, partition)), hunt_token(h, partition),
                    scope);
}

static void restart(struct hunt *h)
{
    struct sim_node *n = hunt_draw_node(h, ALL_NODES);
    if (hunt_nodes_down(h) || (n == h->holder && !may_disturb(h)))
        return;
    sim_node_kill(n, h->sim->options.sync_mode != SYNC_PERIODIC && hunt_chance(h, 50));
    operator_start(n);
}

static void lose_files(struct hunt *h)
{
    if (h->is_wild && h->is_released && !hunt_nodes_down(h))
        step_lose_files(h, hunt_draw_node(h, ALL_NODES));
}

static void rest(struct hunt *h)
{
    if (may_disturb(h) && hunt_chance(h, 50))
        operator_skip_time(h->sim, MINUTE_S << hunt_between(h, 0, 11));
    else
        operator_wait(h->sim, hunt_between(h, 0, 3 * SECOND_US));
}

void steps_take(struct hunt *h, uint32_t most)
{
    static void (*const steps[])(struct hunt *h) = {
        step_write, step_write, delete_other_row, read_partition, read_partition, maintain,
        maintain,   repair,     repair,           restart,        lose_files,     rest};
    for (int64_t left = hunt_is_direct() ? 0 : hunt_between(h, 0, most); left > 0; left--)
        steps[prng_below(&h->sim->work, sizeof steps / sizeof *steps)](h);
}

static void add_replica(struct hunt *h)
{
    h->sim->stalls_repairs = true;
    step_set_replication(h, FACTOR + 1);
    resume_streaming(h);
}

/* A voter forgets at a restart which decisions it has written. */
void steps_provoke(struct hunt *h)
{
    uint32_t replicas = hunt_replicas(h, 0);
    if (!h->has_paxos || (hunt_chance(h, 20) && !hunt_is_direct()))
        return;
    if (!hunt_find_target(h, AS_TOMBSTONE) && hunt_chance(h, 50)) {
        if (hunt_draw_node(h, ~replicas) && hunt_chance(h, 70))
            add_replica(h);
        else
            step_lose_files(h, hunt_draw_node(h, replicas));
        return;
    }
    for (struct sim_node *n; hunt_chance(h, 70) && (n = hunt_take_node(h, &replicas));) {
        operator_stop(n);
        operator_start(n);
    }
    run_paxos(h);
}
