/* What goes wrong: each kind of fault comes again and again in the safety phase, at drawn times, to
 * a drawn node, and passes by itself or is healed at the end. */
#include "cql/schema/rounds.h"
#include "server/cluster/change.h"
#include "tests/sim/sim.h"

static void again(struct sim *s, int64_t mean_us, sim_action *run, void *ctx)
{
    if (mean_us)
        sim_in(s, sim_between(&s->faults, mean_us / 4, mean_us * 2), run, ctx, 0);
}

static struct sim_node *draw_node(struct sim *s)
{
    return &s->nodes[prng_below(&s->faults, s->options.nodes_count)];
}

static void boot(struct sim *s, void *ctx, uint64_t life)
{
    struct sim_node *n = ctx;
    if (!n->up && !n->dead && n->life == life && !sim_is_forgotten(s, n))
        sim_node_boot(n);
}

static void boot_later(struct sim *s, struct sim_node *n)
{
    /* Longer than deletions are remembered. */
    if (s->options.gc_grace_s && sim_chance(&s->faults, 15)) {
        int64_t grace_us = s->options.gc_grace_s * 1000000ll;
        sim_in(s, sim_between(&s->faults, grace_us, 3 * grace_us), boot, n, n->life);
        return;
    }
    /* Others are to stand in for it, and reads to miss it when it is back. */
    if (sim_sloppy && sim_chance(&s->faults, 50)) {
        sim_in(s, sim_between(&s->faults, 5000000, 25000000), boot, n, n->life);
        return;
    }
    int64_t us = sim_chance(&s->faults, 20) ? sim_between(&s->faults, 1000000, 5000000)
                                            : sim_between(&s->faults, 10000, 500000);
    sim_in(s, us, boot, n, n->life);
}

/* A node that stopped itself (a broken disk) is started again like one that was killed. */
static void watch(struct sim *s, void *ctx, uint64_t n)
{
    (void)ctx;
    (void)n;
    for (uint32_t i = 0; i < s->options.nodes_count; i++) {
        struct sim_node *node = &s->nodes[i];
        if (!node->up && node->kill_at != node->life) {
            node->kill_at = node->life;
            boot_later(s, node);
        }
    }
    if (s->phase == SIM_RUN)
        sim_in(s, 50000, watch, NULL, 0);
}

/* True if the other nodes have synced since one of them lost its power. */
static bool may_forget(const struct sim *s)
{
    for (uint32_t i = 0; i < s->options.nodes_count; i++)
        if (s->nodes[i].kills && s->now_us - s->nodes[i].killed_us < 1000000)
            return false;
    return s->options.forgets;
}

/* Each write of before is on two other nodes, or is to be. */
static bool may_lose_file(struct sim *s)
{
    for (uint32_t i = 0; i < s->options.nodes_count; i++)
        if (s->nodes[i].dead || s->nodes[i].replaces || s->nodes[i].loses_file)
            return false;
    return s->options.wrecks && !sim_is_wrecked(s) && sim_chance(&s->faults, 40);
}

static void kill_one(struct sim *s, void *ctx, uint64_t n)
{
    (void)ctx;
    (void)n;
    if (s->phase != SIM_RUN)
        return;
    struct sim_node *node = draw_node(s);
    if (node->up) {
        /* Periodic sync promises what outlives the process, not the machine. */
        bool power =
            (s->options.sync_mode != SYNC_PERIODIC || may_forget(s)) && sim_chance(&s->faults, 70);
        s->counts.faults++;
        sim_node_kill(node, power);
        node->loses_file = may_lose_file(s);
    }
    again(s, s->options.kill_us, kill_one, NULL);
}

/* Away for less than a third of the time that deletions are remembered, or for all of it. */
static void send_away(struct sim *s, void *ctx, uint64_t n)
{
    (void)ctx;
    (void)n;
    if (s->phase != SIM_RUN)
        return;
    struct sim_node *node = &s->nodes[s->options.nodes_count - 1];
    int64_t grace_us = s->options.gc_grace_s * 1000000ll;
    int64_t us = sim_chance(&s->faults, 60) ? sim_between(&s->faults, 1000, grace_us / 3)
                                            : sim_between(&s->faults, grace_us, 3 * grace_us);
    if (node->up) {
        bool power = s->options.sync_mode != SYNC_PERIODIC && sim_chance(&s->faults, 50);
        s->counts.faults++;
        sim_node_kill(node, power);
        node->kill_at = node->life; /* watch() is to leave it */
        sim_in(s, us, boot, node, node->life);
    }
    sim_in(s, us + sim_between(&s->faults, s->options.away_us / 4, 2 * s->options.away_us),
           send_away, NULL, 0);
}

static bool is_busy(const struct sim_node *n)
{
    for (uint16_t i = 0; i < n->node.topology.shards; i++)
        if (!shard_parts_are_idle(&n->machines.shards[i]))
            return true;
    return false;
}

static void set_clock_right(struct sim *s, void *ctx, uint64_t life)
{
    struct sim_node *n = ctx;
    if (n->life != life || n->step_us == 0)
        return;
    n->step_us = 0;
    sim_trace(s, "node %u: its clock is right again", n->index);
}

static int64_t draw_step_us(struct sim *s, const struct sim_node *n)
{
    int64_t hours = sim_chance(&s->faults, 50) ? sim_between(&s->faults, 2, 12)
                                               : sim_between(&s->faults, 1, 30) * 366 * 24;
    hours = sim_chance(&s->faults, 75) ? hours : -hours;
    sim_trace(s, "node %u: wall clock off by %lld h", n->index, (long long)hours);
    return hours * 3600 * 1000000;
}

/* The clock with which a node that is down will start. Mostly it is put right after some seconds;
 * else before the next start. */
static void step_clock(struct sim *s, struct sim_node *n, int64_t down_us)
{
    n->step_us = 0;
    if (sim_chance(&s->faults, 30))
        return;
    n->step_us = draw_step_us(s, n);
    if (sim_chance(&s->faults, 60))
        sim_in(s, down_us + sim_between(&s->faults, 100000, 8000000), set_clock_right, n,
               n->life + 1);
}

/* The clock of a node that runs, and coordinates, is wrong for some seconds. The next one steps
 * when all have heard that this one is right again. */
static void leap_one(struct sim *s, void *ctx, uint64_t ignored)
{
    (void)ctx;
    (void)ignored;
    if (s->phase != SIM_RUN)
        return;
    struct sim_node *n = draw_node(s);
    int64_t us = sim_between(&s->faults, 100000, 20000000);
    n->step_us = draw_step_us(s, n);
    s->counts.faults++;
    sim_in(s, us, set_clock_right, n, n->life);
    sim_in(s, us + 6000000 + sim_between(&s->faults, 0, s->options.leap_us), leap_one, NULL, 0);
}

/* A node whose clock is ahead takes its own hints and batches for too old. This one coordinates
 * nothing, so it has none that others lack while it is not in the middle of a replay. */
static void restart_with_clock(struct sim *s, void *ctx, uint64_t ignored)
{
    (void)ctx;
    (void)ignored;
    if (s->phase != SIM_RUN)
        return;
    struct sim_node *n = &s->nodes[s->options.nodes_count - 1];
    int64_t us = sim_between(&s->faults, 1000, 4000000);
    if (n->up && !is_busy(n)) {
        s->counts.faults++;
        sim_node_kill(n, false);
        s->counts.kills--;    /* of coordinators */
        n->kill_at = n->life; /* watch() is to leave it */
        step_clock(s, n, us);
        sim_in(s, us, boot, n, n->life);
    }
    sim_in(s, us + sim_between(&s->faults, s->options.away_us / 4, 2 * s->options.away_us),
           restart_with_clock, NULL, 0);
}

static void pause_one(struct sim *s, void *ctx, uint64_t n)
{
    (void)ctx;
    (void)n;
    if (s->phase != SIM_RUN)
        return;
    struct sim_node *node = draw_node(s);
    if (node->up && node->paused_until <= s->now_us) {
        s->counts.faults++;
        sim_node_pause(node, s->now_us + sim_between(&s->faults, 1000, 3000000));
    }
    again(s, s->options.pause_us, pause_one, NULL);
}

static void look_at_stuck(struct sim *s, void *ctx, uint64_t n)
{
    (void)n;
    if (s->phase == SIM_RUN)
        check_stuck(s, ctx);
}

static void look_at_well(struct sim *s, void *ctx, uint64_t faults)
{
    (void)ctx;
    if (faults == s->counts.faults)
        check_well(s);
}

/* A loop, the log or the jobs wait for a disk, while control gossips on. */
static void stop_thread(struct sim *s, struct sim_node *n, int64_t us)
{
    uint32_t loops = n->machines.loops_count, i = (uint32_t)prng_below(&s->faults, loops + 2);
    struct sim_thread *t = &n->threads[i < loops ? i : i + 1];
    int64_t known_us = t->turn.kind == TURN_JOBS ? 12000000 : 4000000;
    t->stuck_until = s->now_us + us;
    sim_trace(s, "node %u: thread %u is stuck for %lld ms", n->index, t->turn.thread,
              (long long)us / 1000);
    if (us > known_us)
        sim_in(s, known_us, look_at_stuck, n, 0);
}

void sim_stop_control(struct sim *s, int64_t us)
{
    struct sim_node *n = draw_node(s);
    if (!n->up)
        return;
    s->counts.faults++;
    n->threads[n->machines.loops_count].stuck_until = s->now_us + us;
    sim_trace(s, "node %u: control is stuck for %lld ms", n->index, (long long)us / 1000);
}

static void look_at_unreached(struct sim *s, void *ctx, uint64_t ignored)
{
    struct sim_node *n = ctx;
    (void)ignored;
    if (s->now_us >= n->refuses_until)
        return;
    check_unreached(s, n);
    sim_in(s, 100000, look_at_unreached, n, 0);
}

/* A firewall lets connections out, and none in. Returns when all have found out that it is over. */
static int64_t refuse_peers(struct sim *s, struct sim_node *n, int64_t us)
{
    n->refuses_until = s->now_us + us;
    sim_trace(s, "node %u: refuses connections for %lld ms", n->index, (long long)us / 1000);
    for (struct sim_conn *c = s->conns; c; c = c->next)
        if (c->node[0] != SIM_CLIENT_NODE && c->node[1] == (int)n->index && !c->broken &&
            !c->closed[0] && !c->closed[1])
            sim_break(c);
    sim_in(s, 3000000, look_at_unreached, n, 0);
    return us + 6000000;
}

static void stick_one(struct sim *s, void *ctx, uint64_t ignored)
{
    (void)ctx;
    (void)ignored;
    if (s->phase != SIM_RUN)
        return;
    struct sim_node *n = &s->nodes[s->options.nodes_count - 1];
    int64_t us = sim_between(&s->faults, 100000, 14000000);
    s->counts.faults++;
    if (sim_chance(&s->faults, 25))
        us = refuse_peers(s, n, us);
    else
        stop_thread(s, n, us);
    sim_in(s, us + 15000000, look_at_well, NULL, s->counts.faults);
    sim_in(s, us + sim_between(&s->faults, 1000000, 2 * s->options.stick_us), stick_one, NULL, 0);
}

static void jump_one(struct sim *s, void *ctx, uint64_t n)
{
    (void)ctx;
    (void)n;
    if (s->phase != SIM_RUN)
        return;
    struct sim_node *node = draw_node(s);
    int64_t max = s->options.skew_us_max;
    node->skew_us = sim_between(&s->faults, -max, max);
    s->counts.faults++;
    sim_trace(s, "node %u: wall clock off by %lld ms", node->index,
              (long long)node->skew_us / 1000);
    again(s, s->options.jump_us, jump_one, NULL);
}

static void age_all(struct sim *s, void *ctx, uint64_t n)
{
    (void)ctx;
    (void)n;
    if (s->phase != SIM_RUN)
        return;
    s->aged_us += (int64_t)(ROUNDS_AGAIN_S + 100) * 1000000;
    sim_trace(s, "all wall clocks leap ahead");
    again(s, s->options.ages_us, age_all, NULL);
}

static void slow_one(struct sim *s, void *ctx, uint64_t n)
{
    (void)ctx;
    (void)n;
    if (s->phase != SIM_RUN)
        return;
    struct sim_node *node = draw_node(s);
    node->slow_disk_until = s->now_us + sim_between(&s->faults, 100000, 4000000);
    s->counts.faults++;
    sim_trace(s, "node %u: its disk is slow", node->index);
    again(s, s->options.slow_disk_us, slow_one, NULL);
}

static void break_disk(struct sim *s, void *ctx, uint64_t n)
{
    (void)ctx;
    (void)n;
    if (s->phase != SIM_RUN)
        return;
    struct sim_node *node = draw_node(s);
    if (node->up) {
        s->counts.faults++;
        sim_trace(s, "node %u: a disk operation will fail", node->index);
        node->level_fails = sim_chance(&s->faults, 50);
        if (!node->level_fails)
            disk_sim_fail_at(node->disk,
                             disk_sim_operations(node->disk) + prng_below(&s->faults, 20), ERR_IO,
                             false);
    }
    again(s, s->options.disk_error_us, break_disk, NULL);
}

static void empty_disk(struct sim *s, void *ctx, uint64_t life)
{
    struct sim_node *n = ctx;
    (void)s;
    if (n->life == life)
        disk_sim_set_capacity(n->disk, UINT64_MAX);
}

static void fill_disk(struct sim *s, void *ctx, uint64_t n)
{
    (void)ctx;
    (void)n;
    if (s->phase != SIM_RUN)
        return;
    struct sim_node *node = draw_node(s);
    if (node->up) {
        s->counts.faults++;
        sim_trace(s, "node %u: its disk is full", node->index);
        disk_sim_set_capacity(node->disk, prng_below(&s->faults, 2) * s->options.segment_bytes);
        int64_t us = sim_between(&s->faults, 100000, 2000000);
        if (sim_chance(&s->faults, 70)) /* log and level are on one */
            node->level_full_until = s->now_us + us;
        sim_in(s, us, empty_disk, node, node->life);
    }
    again(s, s->options.disk_full_us, fill_disk, NULL);
}

/* A connection, any, of clients or between nodes. */
static void reset_one(struct sim *s, void *ctx, uint64_t n)
{
    (void)ctx;
    (void)n;
    if (s->phase != SIM_RUN)
        return;
    uint32_t open = 0;
    for (struct sim_conn *c = s->conns; c; c = c->next)
        open += !c->broken && !c->closed[0] && !c->closed[1];
    uint64_t chosen = open ? prng_below(&s->faults, open) : 0;
    for (struct sim_conn *c = s->conns; c && open; c = c->next) {
        if (c->broken || c->closed[0] || c->closed[1] || chosen-- > 0)
            continue;
        s->counts.faults++;
        sim_trace(s, "connection %d - %d reset", c->node[0], c->node[1]);
        sim_break(c);
        break;
    }
    again(s, s->options.reset_us, reset_one, NULL);
}

/* Cuts: one node off, datacenters apart, or any two halves; both ways or one. One at a time. */
static void mend(struct sim *s, void *ctx, uint64_t n)
{
    (void)ctx;
    if (n != s->partitions)
        return;
    memset(s->cut, 0, sizeof s->cut);
    sim_trace(s, "the network is whole");
}

static void partition(struct sim *s, void *ctx, uint64_t ignored)
{
    (void)ctx;
    (void)ignored;
    if (s->phase != SIM_RUN)
        return;
    const struct sim_options *o = &s->options;
    uint64_t kind = prng_below(&s->faults, 3), one = prng_below(&s->faults, o->nodes_count);
    bool there = sim_chance(&s->faults, 80), back = !there || sim_chance(&s->faults, 60);
    bool side[SIM_NODES_MAX];
    for (uint32_t i = 0; i < o->nodes_count; i++)
        side[i] = kind == 0   ? i == one
                  : kind == 1 ? o->node_dc[i] == o->node_dc[one]
                              : sim_chance(&s->faults, 50);
    memset(s->cut, 0, sizeof s->cut);
    for (uint32_t i = 0; i < o->nodes_count; i++)
        for (uint32_t k = 0; k < o->nodes_count; k++)
            s->cut[i][k] = (side[i] && !side[k] && there) || (!side[i] && side[k] && back);
    s->counts.faults++;
    for (uint32_t i = 0; i < o->nodes_count; i++)
        sim_trace(s, "cut: node %u is on side %d%s", i, side[i], there && back ? "" : ", one way");
    sim_in(s, sim_between(&s->faults, 50000, 8000000), mend, NULL, ++s->partitions);
    again(s, o->partition_us, partition, NULL);
}

/* Connections between nodes clog one after another and come free in another order. */
static void clog_links(struct sim *s, void *ctx, uint64_t ignored)
{
    (void)ctx;
    (void)ignored;
    if (s->phase != SIM_RUN)
        return;
    uint32_t percent = (uint32_t)sim_between(&s->faults, 5, 60);
    for (struct sim_conn *c = s->conns; c; c = c->next)
        for (int side = 0; side < 2; side++)
            if (c->node[0] != SIM_CLIENT_NODE && !c->broken && !c->closed[0] && !c->closed[1] &&
                sim_chance(&s->faults, percent))
                c->pipe[side].clogged_until =
                    s->now_us +
                    sim_between(&s->faults, 1000, sim_chance(&s->faults, 20) ? 5000000 : 300000);
    s->counts.faults++;
    again(s, s->options.clog_us, clog_links, NULL);
}

enum { STAGE_CUT = 1, STAGE_LOST };

static struct sim_node *another(struct sim *s, uint32_t than, uint32_t or_than)
{
    uint32_t i;
    do
        i = (uint32_t)prng_below(&s->faults, s->options.nodes_count);
    while (i == than || i == or_than);
    return &s->nodes[i];
}

static struct sim_node *node_of(struct sim *s, const struct member *m)
{
    for (uint32_t i = 0; i < s->options.nodes_count; i++)
        if (memcmp(&s->nodes[i].node.host_id, &m->host_id, sizeof m->host_id) == 0)
            return &s->nodes[i];
    return NULL;
}

/* The first (0) and second (1) replica of a range of which the third leaves: the first gains
 * nothing, so nobody waits for it, and who gets the range copies it from the second. Any other
 * node, unless the options ask for these. */
static struct sim_node *partner(struct sim *s, const struct sim_node *leaves, uint16_t which)
{
    const struct view *v = leaves->machines.shards[0].host.coord.view;
    const struct view_keyspace *k = view_keyspace(v, bytes_str("ks"));
    struct token after, to;
    for (uint32_t i = 0; s->options.plots && k && i <= k->placement->ring->tokens_count; i++) {
        uint16_t count;
        if (!ring_piece(k->placement->ring, i, &after, &to))
            continue;
        const uint16_t *nodes = placement_replicas(k->placement, to, &count);
        if (count == 3 && node_of(s, &v->members[nodes[2]]) == leaves)
            return node_of(s, &v->members[nodes[which]]);
    }
    return another(s, leaves->index, leaves->index);
}

static void cut_off(struct sim *s, const struct sim_node *n, int64_t us)
{
    memset(s->cut, 0, sizeof s->cut);
    for (uint32_t i = 0; i < s->options.nodes_count; i++)
        s->cut[i][n->index] = s->cut[n->index][i] = i != n->index;
    sim_trace(s, "cut: node %u is alone", n->index);
    s->counts.faults++;
    sim_in(s, us, mend, NULL, ++s->partitions);
}

static void lose_connections(struct sim *s, void *ctx, uint64_t life)
{
    const struct sim_node *n = ctx;
    if (n->life != life || s->phase != SIM_RUN)
        return;
    for (struct sim_conn *c = s->conns; c; c = c->next)
        if (c->node[0] != SIM_CLIENT_NODE &&
            (c->node[0] == (int)n->index || c->node[1] == (int)n->index))
            sim_break(c);
    cut_off(s, n, sim_between(&s->faults, 1000, 300000));
    s->aged_us += (int64_t)(ROUNDS_AGAIN_S + 100) * 1000000;
}

void sim_commit_is_sent(struct sim_node *n)
{
    struct sim *s = n->sim;
    if (s->options.ages_us && sim_chance(&s->faults, 10))
        sim_in(s, 0, lose_connections, n, n->life);
}

void sim_cut_from_some(struct sim *s, const struct sim_node *n, uint32_t count, int64_t us)
{
    memset(s->cut, 0, sizeof s->cut);
    for (uint32_t i = 0; i < count; i++) {
        uint32_t other = another(s, n->index, n->index)->index;
        s->cut[other][n->index] = s->cut[n->index][other] = true;
        sim_trace(s, "cut: node %u from node %u", n->index, other);
    }
    s->counts.faults++;
    sim_in(s, us, mend, NULL, ++s->partitions);
}

static void lose_and_leave(struct sim *s, struct sim_node *n)
{
    struct sim_node *away = partner(s, n, 0);
    sim_node_kill(n, false);
    n->loses_file = !plant_is_sought(PLANT_DROPPED_EARLY);
    if (!away->up)
        return;
    sim_node_kill(away, false);
    away->kill_at = away->life; /* watch() is to leave it */
    sim_in(s, sim_between(&s->faults, 8000000, 15000000), boot, away, away->life);
}

bool sim_conspire(struct sim *s, struct sim_node *leaves)
{
    if (!s->options.wrecks || s->stage == STAGE_LOST || s->phase != SIM_RUN ||
        s->options.nodes_count < 3)
        return true;
    if (s->now_us < s->stage_at)
        return false;
    if (s->stage == 0 && sim_cluster_is_whole(s) && !sim_is_wrecked(s)) {
        int64_t us = sim_between(&s->faults, 1000000, 3000000) + (s->options.plots ? 20000000 : 0);
        cut_off(s, partner(s, leaves, 1), us);
        s->stage = STAGE_CUT;
        s->stage_at = s->now_us + us;
    } else if (s->stage == STAGE_CUT && leaves->up && !sim_is_wrecked(s)) {
        lose_and_leave(s, leaves);
        s->stage = STAGE_LOST;
    }
    return false;
}

/* Who joins dies when it has copied something, and is away until what was deleted is forgotten. */
static void strand(struct sim *s, void *ctx, uint64_t ignored)
{
    const struct sim_options *o = &s->options;
    (void)ctx;
    (void)ignored;
    if (s->phase != SIM_RUN)
        return;
    for (uint32_t i = o->nodes_count - o->late_nodes; i < o->nodes_count; i++) {
        struct sim_node *n = &s->nodes[i];
        if (!n->up || n->machines.control.view->changes.step != CHANGE_COPY ||
            !sim_chance(&s->faults, 10))
            continue;
        int64_t grace_us = (o->gc_grace_s + o->propagation_delay_s) * 1000000ll;
        sim_node_kill(n, false);
        n->kill_at = n->life; /* watch() is to leave it */
        sim_in(s, sim_between(&s->faults, 2 * grace_us, 4 * grace_us), boot, n, n->life);
        return;
    }
    sim_in(s, 20000, strand, NULL, 0);
}

void sim_faults_start(struct sim *s)
{
    const struct sim_options *o = &s->options;
    again(s, o->kill_us, kill_one, NULL);
    again(s, o->away_us, o->steps_clock ? restart_with_clock : send_away, NULL);
    again(s, o->pause_us, pause_one, NULL);
    again(s, o->leap_us, leap_one, NULL);
    again(s, o->stick_us, stick_one, NULL);
    again(s, o->jump_us, jump_one, NULL);
    again(s, o->ages_us, age_all, NULL);
    again(s, o->slow_disk_us, slow_one, NULL);
    again(s, o->disk_error_us, break_disk, NULL);
    again(s, o->disk_full_us, fill_disk, NULL);
    again(s, o->reset_us, reset_one, NULL);
    again(s, o->partition_us, partition, NULL);
    again(s, o->clog_us, clog_links, NULL);
    sim_in(s, 50000, watch, NULL, 0);
    if (o->strands)
        strand(s, NULL, 0);
}

void sim_faults_heal(struct sim *s)
{
    s->options.holds_hints = false;
    memset(s->cut, 0, sizeof s->cut);
    for (struct sim_conn *c = s->conns; c; c = c->next)
        c->pipe[0].clogged_until = c->pipe[1].clogged_until = 0;
    for (uint32_t i = 0; i < s->options.nodes_count; i++) {
        struct sim_node *n = &s->nodes[i];
        disk_sim_fail_at(n->disk, UINT64_MAX, OK, false);
        disk_sim_set_capacity(n->disk, UINT64_MAX);
        n->slow_disk_until = n->level_full_until = n->step_us = 0;
        n->level_fails = false;
        if (n->paused_until > s->now_us)
            n->paused_until = s->now_us;
        if (!n->up && !n->dead && !sim_is_forgotten(s, n)) {
            sim_node_boot(n);
        } else if (n->up) {
            sim_hold_hints(n, false);
            for (uint32_t k = 0; k < n->threads_count; k++)
                sim_thread_wake(&n->threads[k], s->now_us + 1);
        }
    }
}
