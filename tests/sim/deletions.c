/* One history of the profile `deletions`. Random steps (deletion_steps.c) come between these:
 *
 * 1. The source writes the target, and keeps a copy of it.
 * 2. A client deletes the target, or overwrites it with a value that expires.
 * 3. The cause tries to purge the tombstone.
 * 4. The source lets its copy arrive, and the cause ends, in either order.
 * 5. Everything is repaired and read.
 *
 * A tombstone that step 3 has left must be purged once the copy has arrived. */
#include "tests/sim/deletions_priv.h"

#include <stdio.h>

enum { PURGE_TRIES = 4 };

static const struct old_source *const sources[DELETION_SOURCES] = {
#define X(name, ...) &source_##name,
#include "tests/sim/deletion_sources.def"
#undef X
};

static struct hunt hunt;
static enum outcome { NOT_REACHED, PURGED, HELD } outcome;

/* --- Setup ------------------------------------------------------------------------------------ */

/* With datacenters, each has one replica, so that Paxos makes offers. A spare node is in the first.
 * Batches would lack a batchlog there, and a range could not move while its replica is down. */
static void draw_cluster(struct hunt *h, struct sim_options *o)
{
    bool is_spread = h->has_paxos && sim_has(h->sim, MIX(DATACENTERS)) &&
                     h->source != &source_batch && h->source != &source_regained_range;
    o->dcs_count = is_spread ? FACTOR : 1;
    o->dc_latency_us /= 10;
    for (uint32_t d = 0; d < SIM_DCS_MAX; d++)
        o->factor[d] = d < o->dcs_count ? FACTOR / o->dcs_count : 0;
    o->nodes_count =
        FACTOR + (h->source->needs_spare_node || hunt_is_direct() || hunt_chance(h, 60));
    o->num_tokens = (uint32_t)hunt_between(h, 1, 2);
    for (uint32_t i = 0; i < o->nodes_count; i++) {
        o->node_dc[i] = (uint8_t)(i % o->dcs_count);
        o->node_rack[i] = 0;
        o->node_shards[i] = (uint16_t)hunt_between(h, 1, 2);
        o->node_loops[i] = 1;
    }
    o->clients_count = 0;
    o->hints = !h->is_wild || hunt_chance(h, 85);
    o->read_repair = true;
    o->skew_us_max /= 5; /* within the shortest propagation delay */
    o->segment_bytes = 1 << 18;
    o->log_bytes_max = 8 * o->segment_bytes;
    o->replay_us_max = 0;
    o->paxos_grace_s = hunt_chance(h, 70) ? MINUTE_S : hunt_between(h, 0, 2);
    o->has_no_auto_repair = !h->is_wild || hunt_chance(h, 70);
}

static struct grace draw_grace(struct hunt *h)
{
    static const int64_t seconds[] = {5 * MINUTE_S, HOUR_S, DAY_S, 10 * DAY_S};
    struct grace g = {.mode = h->cause->mode};
    if (g.mode == NULL)
        g.mode = hunt_chance(h, 75) ? "repair" : "timeout";
    g.seconds = seconds[hunt_between(h, h->cause->is_early ? 2 : 0, 3)];
    g.delay_s = hunt_chance(h, 60) ? hunt_between(h, 1, 5) : HOUR_S;
    if (strcmp(g.mode, "ttl") == 0)
        g.default_ttl_s = hunt_chance(h, 85) ? g.seconds / hunt_between(h, 4, 10) : 2 * g.seconds;
    return g;
}

void deletions_options(struct sim *s)
{
    struct hunt *h = &hunt;
    uint64_t pass;
    *h = (struct hunt){.sim = s, .pair = deletion_pair_of(s->seed, &pass)};
    h->source = sources[h->pair.source];
    h->cause = &purge_methods[h->pair.cause];
    h->is_wild = plant_is_sought(PLANT_HINT_NOT_NOTED) || (pass % 2 && !hunt_is_direct());
    h->has_paxos =
        h->source->needs_paxos || (hunt_chance(h, 30) && !plant_is_sought(PLANT_CUT_OFF_FIRST));
    h->is_transactional = h->source->needs_transactions || (h->has_paxos && hunt_chance(h, 25));
    h->grace = h->first_grace = draw_grace(h);
    h->first_key = (uint32_t)hunt_between(h, 0, 99) * 10;
    rows_add(h, 0);
    draw_cluster(h, &s->options);
    if (sim_has(s, MIX(RUNS)) &&
        (s->seed % 4 || plant_is_any() || coverage_seeks(SITUATION_TTL_LIMIT_SWEEPS)))
        runs_let_live(&s->options);
}

static void create_table(struct hunt *h)
{
    operator_await_agreement(h->sim);
    operator_await_changes(h->sim);
    step_say_replication(h, "CREATE KEYSPACE IF NOT EXISTS", FACTOR);
    hunt_change_schema(h,
                       "CREATE TABLE IF NOT EXISTS ks.t (p int, c int, v text, PRIMARY KEY (p, c)) "
                       "WITH " GRACE_FORMAT "%s",
                       GRACE_FMT(h->grace),
                       h->is_transactional ? " AND transactional_mode = 'mixed_reads'" : "");
    for (int64_t left = hunt_between(h, 1, 4); left > 0; left--) {
        step_write(h);
        steps_take(h, 1);
    }
    if (!h->source->needs_transactions)
        step_end_transactions(h);
}

/* --- The history ------------------------------------------------------------------------------ */

static bool is_purged(struct hunt *h)
{
    uint32_t nodes = hunt_find_target(h, AS_TOMBSTONE);
    return !(nodes & hunt_replicas(h, 0));
}

static bool has_old_data(struct hunt *h)
{
    return h->source->exists && h->source->exists(h);
}

static void try_purge(struct hunt *h)
{
    sim_trace(h->sim, "--- purge");
    h->cause->purge(h, h->is_wild && hunt_chance(h, 30) ? REPAIR_OF_BOTH : REPAIR_OF_TABLES);
    if (!is_purged(h) && !h->source->may_hold_purge)
        h->cause->purge(h, REPAIR_OF_BOTH);
}

/* Paxos floors must rise without the operator too. The nodes raise them every five minutes, and
 * retry a failed repair within ten. */
static void insist_on_purge(struct hunt *h)
{
    enum repair_scope scope =
        !hunt_is_direct() && hunt_chance(h, 70) ? REPAIR_OF_BOTH : REPAIR_OF_TABLES;
    for (int i = 0; !is_purged(h); i++) {
        if (i == PURGE_TRIES)
            hunt_fail(h, "the tombstone is never purged");
        sim_trace(h->sim, "--- purge again");
        if (i > 0) {
            operator_skip_time(h->sim, 11 * MINUTE_S);
            operator_wait(h->sim, 20 * SECOND_US);
        }
        h->cause->purge(h, scope);
    }
    steps_provoke(h);
}

static void finish_cause(struct hunt *h)
{
    if (h->cause->finish)
        h->cause->finish(h);
    steps_take(h, 2);
}

/* The table's options then no longer show that the tombstone could be purged. */
static void keep_tombstones_longer(struct hunt *h)
{
    if (h->grace.default_ttl_s && hunt_nodes_down(h)) /* leaving the mode ttl needs all nodes */
        return;
    if (hunt_chance(h, 50))
        operator_skip_time(h->sim, hunt_between(h, 1, 2 * h->grace.seconds));
    step_set_grace(
        h, (struct grace){hunt_chance(h, 50) ? "repair" : "disabled", 100 * DAY_S, HOUR_S, 0});
}

static void release(struct hunt *h)
{
    sim_trace(h->sim, "--- the old data arrives");
    h->source->release(h);
    h->is_released = true;
    steps_provoke(h);
    h->sim->stalls_repairs = false;
    steps_take(h, 2);
}

static enum outcome purge_and_release(struct hunt *h)
{
    try_purge(h);
    bool was_purged = is_purged(h), has_existed = has_old_data(h);
    sim_trace(h->sim, "--- the tombstone is %s", was_purged ? "purged" : "kept");
    if (was_purged && hunt_chance(h, 80)) {
        finish_cause(h);
        if (hunt_chance(h, 30))
            keep_tombstones_longer(h);
        release(h);
    } else {
        release(h);
        insist_on_purge(h);
        finish_cause(h);
    }
    if (!has_existed && !h->was_seen)
        return NOT_REACHED;
    return was_purged ? PURGED : h->source->may_hold_purge ? HELD : NOT_REACHED;
}

static void verify(struct hunt *h)
{
    sim_trace(h->sim, "--- verify");
    if (hunt_chance(h, 50))
        rows_verify(h);
    step_repair(h, REPAIR_OF_BOTH);
    rows_check_table(h, "ks.t", &h->sets);
    rows_verify(h);
}

void deletions_run(struct sim *s)
{
    struct hunt *h = &hunt;
    sim_trace(s, "--- %s and %s", deletion_source_name(h->pair.source),
              deletion_cause_name(h->pair.cause));
    s->phase = SIM_RUN;
    create_table(h);
    if (h->cause->prepare)
        h->cause->prepare(h);
    sim_trace(s, "--- the old data is written");
    /* An automatic Paxos repair would often settle the old data before the purge is tried. */
    s->stalls_repairs = h->source->needs_paxos && (!h->is_wild || hunt_chance(h, 50));
    h->source->create(h);
    steps_take(h, 2);
    if (h->cause->hide)
        h->cause->hide(h);
    else
        rows_delete(h, TARGET);
    h->deleted_us = sim_true_wall_us(s);
    if (h->source->after_deletion)
        h->source->after_deletion(h);
    steps_take(h, 2);
    outcome = purge_and_release(h);
    verify(h);
    if (sim_has(s, MIX(RUNS)))
        runs_take_history(h);
    sim_trace(s, "--- the pair is %s", outcome == NOT_REACHED ? "not reached" : "reached");
    coverage_happen(s->options.mix);
    s->phase = SIM_END;
    for (uint32_t i = 0; i < s->options.nodes_count; i++)
        sim_node_kill(&s->nodes[i], false);
    h->sim = NULL;
}

void deletions_count(struct deletion_counts *c)
{
    c->purged[hunt.pair.source][hunt.pair.cause] += outcome == PURGED;
    c->held[hunt.pair.source][hunt.pair.cause] += outcome == HELD;
    outcome = NOT_REACHED;
}

void deletions_note_replay(const struct store *store, struct bytes mutation)
{
    struct hunt *h = &hunt;
    if (h->sim && h->source == &source_commit_log && !h->is_released && store_is_rebuilding(store))
        h->was_seen |= has_marker(mutation, bytes_str(h->rows[TARGET].value));
}
