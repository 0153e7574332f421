/* One run from its seed to its end. */
#include "tests/sim/deletions.h"
#include "tests/sim/drops.h"
#include "tests/sim/faults.h"
#include "tests/sim/rehearsal.h"
#include "tests/sim/sim_vectors.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum {
    EVENTS_PER_CHECK = 512,
    RUN_US_MAX = 90000000, /* where nearly everything times out the rest tells nothing new */
    CALM_OPERATIONS = 40,
    /* The full quiet period of one node and of a cluster: see quiet_is_over(). */
    QUIET_US = 25000000,
    QUIET_CLUSTER_US = 40000000,
    FULL_QUIET_EVERY = 10,
    /* A slow load can use up the quiet period. Its last operation still needs this long, as work
     * goes on after the client is answered: a transaction deletes its witnesses, for example. */
    LAST_OPERATION_US = 5000000,
    /* Nodes that join are members so long after all is well; who asked to, and was given a new
     * directory meanwhile, is given up after ten minutes. */
    JOINED_US_MAX = 700000000,
    /* After a node has gone the hints for it wait for 30 s, and become a batch that is due in 4 s
     * and looked for every 10 s. */
    GONE_US = 50000000,
    /* A shard does not vote until it is rebuilt, so transactions may be unfinished until then. An
     * attempt to finish one takes up to 5 s, and the next begins within 8 s. */
    REBUILT_US = 15000000,
    LIMIT_US = 2000000000
};

void sim_hash_bytes(struct sim *s, struct bytes b)
{
    uint64_t x = b.n;
    size_t i = 0;
    for (; i + 8 <= b.n; i += 8)
        x = (x ^ load_le64(b.p + i)) * 0x9e3779b97f4a7c15;
    for (; i < b.n; i++)
        x = (x ^ b.p[i]) * 0x100000001b3;
    sim_hash_u64(s, x);
}

void sim_trace(struct sim *s, const char *fmt, ...)
{
    if (!s->trace)
        return;
    va_list args;
    printf("%10.6f  ", (double)s->now_us / 1e6);
    va_start(args, fmt);
    vprintf(fmt, args);
    va_end(args);
    putchar('\n');
}

bool sim_traces_messages;

void sim_trace_message(const struct message *m)
{
    static const char *const verbs[] = {
#define X(name, ...) #name,
#include "server/message/verbs.def"
#undef X
    };
    struct sim_node *n = sim_level_writer();
    if (!sim_traces_messages || n == NULL || n->ghost || m->verb == VERB_GOSSIP)
        return;
    if (m->is_reply) {
        sim_trace(n->sim, "node %u answers %s: %s", n->index, verbs[m->verb], err_name(m->err));
        return;
    }
    const struct view *v = n->machines.shards[0].host.coord.view;
    int to = -1;
    for (uint32_t i = 0; i < v->members_count; i++)
        to = v->members[i].number == m->node ? sim_node_at(v->members[i].internode) : to;
    sim_trace(n->sim, "node %u sends %s to node %d", n->index, verbs[m->verb], to);
}

static void describe_options(const struct sim *s)
{
    const struct sim_options *o = &s->options;
    struct buf mix = {0};
    mix_print(o->mix, " ", &mix);
    printf("    mix:%.*s\n    %u nodes, replicas", BYTES_FMT(buf_bytes(&mix)), o->nodes_count);
    for (uint32_t d = 0; d < o->dcs_count; d++)
        printf(" %u", o->factor[d]);
    printf(", writes at %s, reads at %s, %s hints, %s read repair, skew %lld ms, %lld ms between "
           "datacenters%s\n",
           consistency_name(o->write_level), consistency_name(o->read_level),
           o->hints ? "with" : "no", o->read_repair ? "with" : "no",
           (long long)o->skew_us_max / 1000, (long long)o->dc_latency_us / 1000,
           o->always_speculates ? ", speculative retry ALWAYS" : "");
    buf_free(&mix);
}

/* What each node thinks, for whoever looks for the cause. */
static void describe_nodes(const struct sim *s)
{
    for (uint32_t i = 0; i < s->options.nodes_count && s->options.nodes_count > 1; i++) {
        const struct sim_node *n = &s->nodes[i];
        if (!n->up || n->ghost) {
            printf("    node %u: down\n", i);
            continue;
        }
        const struct view *v = n->machines.shards[0].host.coord.view;
        printf("    node %u, dc %u, %u shards, killed %u times: epoch %llu", i,
               s->options.node_dc[i] + 1u, n->node.topology.shards, n->kills,
               (unsigned long long)v->epoch);
        if (!s->options.oracle)
            printf(", served %llu, %s",
                   (unsigned long long)control_served_epoch(n->machines.control),
                   control_is_ready(n->machines.control) ? "ready" : "not ready");
        if (!s->options.oracle && v->changes.step)
            printf(", in step %llu", (unsigned long long)v->changes.step_epoch);
        printf(", %u members, down:", v->members_count);
        for (uint32_t k = 0; k < v->members_count; k++)
            if (!v->members[k].up)
                printf(" %d", sim_node_at(v->members[k].internode));
        printf("; lanes wait for:");
        for (uint32_t k = 0; k < n->threads_count; k++)
            if (n->threads[k].turn.lane) {
                struct lane_stats st;
                lane_stats(n->threads[k].turn.lane, &st);
                printf(" %zu", st.pending);
            }
        printf("\n");
    }
}

void sim_fail(struct sim *s, const char *fmt, ...)
{
    va_list args;
    printf("seed %llu failed at %.6f s: ", (unsigned long long)s->seed, (double)s->now_us / 1e6);
    va_start(args, fmt);
    vprintf(fmt, args);
    va_end(args);
    putchar('\n');
    describe_options(s);
    describe_nodes(s);
    fflush(stdout);
    sim_files_end();
    _exit(1);
}

static void verify(struct sim *s, void *ctx, uint64_t n)
{
    (void)ctx;
    (void)n;
    sim_trace(s, "--- verify");
    for (uint32_t i = 0; sim_workload_at(s, i); i++)
        if (s->workloads[i]->check_quiet)
            s->workloads[i]->check_quiet(s);
    s->phase = SIM_VERIFY;
    s->script_workload = s->script_at = 0;
}

/* The quiet period ends early once the cluster has settled. Some runs keep all of it, because their
 * checks look at what timers do later: tombstones are purged, ranges that have moved are deleted,
 * or nodes change their opinion of each other. One seed in ten keeps it for all other timers. */
static bool quiet_is_over(struct sim *s, bool has_changed)
{
    if (s->now_us - s->healed_us >= (s->nodes_made > 1 ? QUIET_CLUSTER_US : QUIET_US))
        return true;
    bool is_full = has_changed || s->options.gc_grace_s ||
                   sim_has(s, mix_of_kind(KIND_SCENE) | MIX(DAMAGE)) ||
                   s->seed % FULL_QUIET_EVERY == 0;
    return !is_full && sim_cluster_has_settled(s);
}

/* With `catch-up`, the quiet period lasts while any node knows of a replica that is behind. */
static bool is_catching_up(struct sim *s)
{
    for (uint32_t i = 0; sim_has(s, MIX(CATCH_UP)) && i < s->options.nodes_count; i++) {
        const struct sim_node *n = &s->nodes[i];
        const struct view *v = n->up && !n->ghost ? control_view(n->machines.control) : NULL;
        for (uint32_t k = 0; v && k < v->members_count; k++)
            if (control_missed_since_s(n->machines.control, &v->members[k])) {
                coverage_happen(MIX(CATCH_UP));
                return true;
            }
    }
    return false;
}

/* The final repairs require that nothing is written between them. The replay of a batch, which a
 * hint may become, writes pointers with new stamps into the directories. */
static bool may_write_pointers(struct sim *s)
{
    return sim_has(s, MIX(REPAIRS)) && sim_has(s, MIX(DIRECTORIES)) && sim_has_hints_or_batches(s);
}

static void begin_verify(struct sim *s, void *ctx, uint64_t n)
{
    (void)ctx;
    (void)n;
    bool changed = s->options.late_nodes || s->options.going || s->counts.gone ||
                   s->counts.placed || s->counts.wrecks || s->replication_is_altered ||
                   sim_has(s, MIX(TOKEN_MOVES));
    bool settles = s->options.going || s->now_us - s->gone_us < GONE_US ||
                   s->now_us - s->lacked_us < REBUILT_US;
    const struct sim_command *command = sim_nodetool_running(s);
    bool is_busy = is_catching_up(s) || command || s->operations_left || !sim_clients_are_idle(s) ||
                   sim_backups_are_busy(s) || sim_snapshots_are_busy(s) ||
                   sim_item_restores_are_busy(s) || !sim_directories_are_ready(s) ||
                   may_write_pointers(s) || s->now_us - s->last_operation_us < LAST_OPERATION_US;
    if ((is_busy || !quiet_is_over(s, changed) ||
         (changed && (!sim_cluster_is_whole(s) || sim_is_changing(s) || settles))) &&
        s->now_us - s->healed_us < JOINED_US_MAX) {
        sim_in(s, 1000000, begin_verify, NULL, 0);
        return;
    }
    if (command)
        sim_fail(s, "node %u: %s does not end", command->node->index, command->name);
    if (!sim_directories_are_ready(s))
        sim_fail(s, "the directory of a view is never completed");
    if (may_write_pointers(s))
        sim_fail(s, "hints or logged batches are never delivered");
    if (is_catching_up(s))
        sim_fail(s, "a replica that has missed writes is never repaired");
    check_members(s);
    check_schema_agreement(s);
    check_automatic_replication(s);
    /* Where no coordinator died with writes under way, and each could store its hints, they have
     * brought everything everywhere. So has the repair of missed writes. */
    if ((s->options.hints || sim_has(s, MIX(CATCH_UP))) && s->counts.kills == 0 &&
        !sim_has(s, MIX(FULL_DISKS) | MIX(SPACE)) && s->options.gc_grace_s == 0)
        check_convergence(s, BY_HINTS);
    if (sim_has(s, MIX(REPAIRS)))
        sim_repair_all(s, verify);
    else
        verify(s, NULL, 0);
}

static void start_late_node(struct sim *s, void *ctx, uint64_t life)
{
    struct sim_node *n = ctx;
    if (!n->up && n->life == life)
        sim_node_boot(n);
    coverage_happen(s->phase == SIM_RUN ? MIX(JOINS) : 0);
}

/* When all has been well for a while, each request must succeed. */
static void resume_load(struct sim *s, void *ctx, uint64_t n)
{
    (void)ctx;
    (void)n;
    s->operations_left = CALM_OPERATIONS;
    sim_in(s, LAST_OPERATION_US, begin_verify, NULL, 0);
}

static void start_late_nodes(struct sim *s)
{
    const struct sim_options *o = &s->options;
    for (uint32_t i = o->nodes_count - o->late_nodes; i < o->nodes_count; i++)
        sim_in(s, o->late_us + sim_between(&s->schedule, 0, 3000000), start_late_node, &s->nodes[i],
               s->nodes[i].life);
}

/* The phases follow each other when the one before has nothing left to do. */
static void look_at_phase(struct sim *s)
{
    switch (s->phase) {
    case SIM_SETUP:
        if (sim_workload_at(s, s->script_workload) || !sim_clients_are_idle(s))
            return;
        sim_trace(s, "--- run");
        s->phase = SIM_RUN;
        s->run_began_us = s->now_us;
        sim_faults_start(s);
        start_late_nodes(s);
        sim_members_start(s);
        sim_repairs_start(s);
        return;
    case SIM_RUN:
        /* A disk takes long to fill beside other workloads. Measurements end by themselves. */
        if (s->now_us - s->run_began_us >
            (sim_has(s, MIX(SPACE) | MIX(PRESSURE) | MIX(SHARES)) ? 5 : 1) * (int64_t)RUN_US_MAX)
            s->operations_left = 0;
        if (s->operations_left || !sim_clients_are_idle(s) || s->clone)
            return;
        sim_trace(s, "--- heal");
        s->phase = SIM_HEAL;
        s->healed_us = s->now_us;
        sim_faults_heal(s);
        sim_in(s, SIM_CALM_US + 1000000, resume_load, NULL, 0);
        return;
    case SIM_VERIFY:
        if (sim_workload_at(s, s->script_workload) || !sim_clients_are_idle(s))
            return;
        s->phase = SIM_END;
        return;
    default: return;
    }
}

/* Faults that end by being healed would keep operations waiting for ever: what takes too long is
 * healed early. */
static void check_progress(struct sim *s)
{
    if (s->now_us > LIMIT_US || s->events_count > s->events_max)
        sim_fail(s, "it does not end: phase %d, %llu events", s->phase,
                 (unsigned long long)s->events_count);
}

void sim_step(struct sim *s)
{
    struct sim_event e;
    if (!sim_next_event(s, &e))
        sim_fail(s, "nothing is left to happen");
    ensure(e.at_us >= s->now_us);
    s->now_us = e.at_us;
    s->events_count++;
    plant_time(1700000000 + e.at_us / 1000000);
    sim_hash_u64(s, (uint64_t)e.at_us);
    e.run(s, e.ctx, e.n);
    if (s->events_count % (EVENTS_PER_CHECK * (1 + sim_large / 8)) == 0) {
        check_bounds(s);
        check_progress(s);
        check_health_of_replicas(s);
    }
    if (sim_has(s, MIX(LOOKUPS)) && s->events_count % s->options.events_per_pointer_check == 0)
        check_directories(s);
}

static void run_workloads(struct sim *s)
{
    sim_clients_start(s);
    while (s->phase != SIM_END) {
        sim_step(s);
        look_at_phase(s);
    }
    check_bounds(s);
    /* All was read at ALL, and what differed was mended */
    if (s->options.read_repair)
        check_convergence(s, BY_READS);
    check_health_recovers(s);
    check_vectors_settle(s);
    if (sim_has(s, MIX(DOWNTIME)))
        sim_sleep_through(s);
}

uint64_t sim_run(uint64_t seed, const struct mix_wish *wish, bool trace, struct sim *s)
{
    memset(s, 0, sizeof *s); /* it is too large for a literal on the stack */
    s->seed = seed;
    s->trace = trace;
    s->now_us = 1000000;
    s->events_max = 20000000;
    prng_init(&s->schedule, seed ^ 0x5c4ed);
    prng_init(&s->network, seed ^ 0x2e7);
    prng_init(&s->faults, seed ^ 0xfa017);
    prng_init(&s->work, seed ^ 0x3023);
    sim_files_begin();
    sim_options_draw(s, wish);
    sim_workloads_draw(s);
    sim_level_begin(s);
    coverage_begin();
    check_invariants_begin();
    if (s->trace)
        describe_options(s);
    s->events_max *= 1 + sim_large / 32;
    s->operations_left = s->options.operations;
    s->nodes_made = s->options.nodes_count;
    for (uint32_t i = 0; sim_workload_at(s, i); i++) {
        const struct sim_workload *w = s->workloads[i];
        if (w->model_bytes)
            s->models[w->model] = xcalloc(1, w->model_bytes);
        if (w->begin)
            w->begin(s);
    }
    for (uint32_t i = 0; i < s->options.nodes_count; i++)
        sim_node_init(s, i);
    /* A hold would also refuse the first change of membership. */
    s->holds_formats =
        sim_has(s, MIX(UPGRADE)) && !sim_has(s, mix_of_kind(KIND_MEMBERS)) && s->seed % 3 == 0;
    s->seeds[0] = s->nodes[0].node.internode;
    s->seeds[1] = s->nodes[s->options.nodes_count - 1].node.internode;
    if (s->options.oracle) {
        memset(&s->cluster_id, 7, sizeof s->cluster_id);
        s->schema = sim_oracle_schema(s);
        s->script_workload = UINT32_MAX / 2; /* set up already */
    }
    for (uint32_t i = 0; i < s->options.nodes_count - s->options.late_nodes; i++)
        sim_node_boot(&s->nodes[i]);
    if (sim_has(s, MIX(DELETIONS)))
        deletions_run(s);
    else if (sim_has(s, MIX(REHEARSAL)))
        rehearsal_run(s);
    else if (sim_has(s, MIX(DROPS)))
        drops_run(s);
    else
        run_workloads(s);
    uint64_t hash = s->hash;
    for (uint32_t i = 0; i < s->nodes_made; i++)
        sim_node_free(&s->nodes[i]);
    sim_clients_free(s);
    sim_links_free(s);
    sim_net_free(s);
    sim_repairs_free(s);
    for (uint32_t i = 0; sim_workload_at(s, i); i++)
        if (s->workloads[i]->end)
            s->workloads[i]->end(s);
    for (uint32_t i = 0; i < MODELS_COUNT; i++)
        free(s->models[i]);
    if (s->schema)
        schema_unref(s->schema);
    free(s->heap);
    sim_files_end();
    return hash;
}
