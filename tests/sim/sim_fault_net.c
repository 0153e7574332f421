/* Faults of the network, and nodes that gossip on while they do not serve: see faults.h. */
#include "tests/sim/faults.h"
#include "tests/sim/lost_messages.h"

struct sim_node *sim_draw_other(const struct sim_node *than)
{
    struct sim *s = than->sim;
    uint64_t i;
    do
        i = prng_below(&s->faults, s->options.nodes_count);
    while (i == than->index);
    return &s->nodes[i];
}

/* --- Connections ------------------------------------------------------------------------------ */

static bool may_be_struck(const struct sim *s, const struct sim_conn *c)
{
    int victim = (int)s->options.victim;
    return !c->broken && !c->closed[0] && !c->closed[1] &&
           (!sim_has(s, MIX(MINORITY)) || c->node[0] == victim || c->node[1] == victim);
}

/* Either end will do. A client's connection troubles no node. */
static void trouble_link(struct sim *s, const struct sim_conn *c, int64_t us)
{
    if (c->node[0] != SIM_CLIENT_NODE)
        sim_trouble(&s->nodes[sim_has(s, MIX(MINORITY)) ? (int)s->options.victim : c->node[0]], us);
}

/* A connection, any, of clients or between nodes. */
int64_t strike_reset(struct sim *s)
{
    struct sim_conn *chosen = NULL;
    uint64_t count = 0;
    for (struct sim_conn *c = s->conns; c; c = c->next)
        if (may_be_struck(s, c) && prng_below(&s->faults, ++count) == 0)
            chosen = c;
    if (chosen == NULL)
        return 0;
    sim_struck(s, MIX(RESETS));
    sim_trace(s, "connection %d - %d reset", chosen->node[0], chosen->node[1]);
    trouble_link(s, chosen, 0);
    sim_break(chosen);
    return 0;
}

/* Connections between nodes clog one after another and come free in another order. */
int64_t strike_clogs(struct sim *s)
{
    uint32_t percent = (uint32_t)sim_between(&s->faults, 5, 60);
    for (struct sim_conn *c = s->conns; c; c = c->next)
        for (int side = 0; side < 2; side++) {
            if (c->node[0] == SIM_CLIENT_NODE || !may_be_struck(s, c) ||
                !sim_chance(&s->faults, percent))
                continue;
            int64_t us =
                sim_between(&s->faults, 1000, sim_chance(&s->faults, 20) ? 5000000 : 300000);
            c->pipe[side].clogged_until = s->now_us + us;
            trouble_link(s, c, us);
        }
    sim_trace(s, "connections clog");
    sim_struck(s, MIX(CLOGS));
    return 0;
}

void sim_delay_messages(struct sim_node *n, enum sim_moment moment)
{
    /* Each delay is long enough for the event that is to overtake the messages. */
    static const struct {
        uint32_t percent;
        int64_t us_max;
    } delays[] = {
        [MOMENT_NEW_RING] = {40, 700000},
        [MOMENT_PAXOS] = {5, 80000},
        [MOMENT_WRITE] = {2, 1500000},
    };
    struct sim *s = n && !n->ghost ? n->sim : NULL;
    if (!s || !sim_has(s, MIX(LATE_MESSAGES)) || s->phase != SIM_RUN || s->clone ||
        !sim_chance(&s->faults, delays[moment].percent))
        return;
    int64_t us = sim_between(&s->faults, 1000, delays[moment].us_max);
    for (struct sim_conn *c = s->conns; c; c = c->next)
        if (c->node[0] == (int)n->index && may_be_struck(s, c) &&
            c->pipe[0].clogged_until < s->now_us && sim_chance(&s->faults, 60))
            c->pipe[0].clogged_until = s->now_us + us;
    sim_struck(s, MIX(LATE_MESSAGES));
    sim_trouble(n, us);
    sim_trace(s, "node %u: some of its messages are %lld ms late", n->index, (long long)us / 1000);
}

/* --- Cuts, one at a time ---------------------------------------------------------------------- */

static void mend(struct sim *s, void *ctx, uint64_t n)
{
    (void)ctx;
    if (n != s->partitions)
        return;
    memset(s->cut, 0, sizeof s->cut);
    sim_trace(s, "the network is whole");
}

static void begin_cut(struct sim *s, int64_t us)
{
    memset(s->cut, 0, sizeof s->cut);
    s->counts.faults++;
    sim_in(s, us, mend, NULL, ++s->partitions);
}

void sim_cut_off(struct sim_node *n, int64_t us)
{
    struct sim *s = n->sim;
    begin_cut(s, us);
    sim_trouble(n, us);
    for (uint32_t i = 0; i < s->options.nodes_count; i++)
        s->cut[i][n->index] = s->cut[n->index][i] = i != n->index;
    sim_trace(s, "cut: node %u is alone", n->index);
}

void sim_cut_from(struct sim_node *n, struct sim_node *const *others, uint32_t count, int64_t us)
{
    struct sim *s = n->sim;
    begin_cut(s, us);
    sim_trouble(n, us);
    for (uint32_t i = 0; i < count; i++) {
        uint32_t other = others[i]->index;
        s->cut[other][n->index] = s->cut[n->index][other] = true;
        sim_trace(s, "cut: node %u from node %u", n->index, other);
    }
}

static void end_loss(struct sim *s, void *ctx, uint64_t n)
{
    (void)ctx;
    (void)n;
    lost_messages_end();
    sim_trace(s, "no more requests are lost");
}

/* The next proposal is accepted, or committed, only by its own node. */
static int64_t cut_rounds(struct sim *s, enum loss_start start)
{
    int64_t us = sim_between(&s->faults, 2000000, 8000000);
    lost_messages_begin(
        (struct message_loss){.nodes = UINT32_MAX, .marker = bytes_str(""), .start = start});
    sim_in(s, us, end_loss, NULL, 0);
    sim_struck(s, MIX(PARTITIONS));
    sim_trouble_all(s, us);
    sim_trace(s, "writes are lost, and Paxos requests from the next proposal on");
    return us;
}

/* One node off, datacenters apart, or any two halves; both ways or one. */
int64_t strike_partition(struct sim *s)
{
    const struct sim_options *o = &s->options;
    if (plant_is_sought(PLANT_UNKNOWN_AS_REFUSED))
        return cut_rounds(s, LOSS_FROM_ACCEPT);
    if (plant_is_sought(PLANT_DROP_UNSETTLED) || plant_is_sought(PLANT_DECIDED_AS_WRITTEN))
        return cut_rounds(s, LOSS_FROM_COMMIT);
    struct sim_node *one = sim_draw_node(s);
    /* For so long that a join would go on without it, if it could. */
    if (sim_has(s, MIX(JOINS)) && sim_chance(&s->faults, o->plots ? 100 : 10)) {
        int64_t long_us = sim_between(&s->faults, 20000000, 30000000);
        coverage_happen(MIX(PARTITIONS));
        sim_cut_off(one, long_us);
        return long_us;
    }
    uint64_t kind = sim_has(s, MIX(MINORITY)) ? 0 : prng_below(&s->faults, 3);
    int64_t us = sim_between(&s->faults, 50000, 8000000);
    bool there = sim_chance(&s->faults, 80), back = !there || sim_chance(&s->faults, 60);
    bool side[SIM_NODES_MAX];
    uint32_t count = 0;
    coverage_happen(MIX(PARTITIONS) | (o->mix & MIX(MINORITY)));
    if (kind == 0 && o->nodes_count > 2 && sim_chance(&s->faults, 25)) {
        struct sim_node *other = sim_draw_other(one);
        sim_cut_from(one, &other, 1, us);
        return 0;
    }
    for (uint32_t i = 0; i < o->nodes_count; i++)
        count += side[i] = kind == 0   ? i == one->index
                           : kind == 1 ? o->node_dc[i] == o->node_dc[one->index]
                                       : sim_chance(&s->faults, 50);
    begin_cut(s, us);
    for (uint32_t i = 0; i < o->nodes_count; i++) {
        for (uint32_t k = 0; k < o->nodes_count; k++)
            s->cut[i][k] = (side[i] && !side[k] && there) || (!side[i] && side[k] && back);
        if (side[i] == (2 * count <= o->nodes_count))
            sim_trouble(&s->nodes[i], us);
        sim_trace(s, "cut: node %u is on side %d%s", i, side[i], there && back ? "" : ", one way");
    }
    return 0;
}

/* --- A node that gossips on ------------------------------------------------------------------- */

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
    uint32_t loops = n->machines.loops_count;
    uint32_t i =
        (uint32_t)prng_below(&s->faults, loops + 1 + job_threads_count(n->node.job_threads));
    struct sim_thread *t = &n->threads[i < loops ? i : i + 1];
    int64_t known_us = turn_jobs(&t->turn) ? 12000000 : 4000000;
    t->stuck_until = s->now_us + us;
    sim_trace(s, "node %u: thread %u is stuck for %lld ms", n->index, t->turn.thread,
              (long long)us / 1000);
    if (us > known_us)
        sim_in(s, known_us, look_at_stuck, n, 0);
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
        if (c->node[0] != SIM_CLIENT_NODE && c->node[1] == (int)n->index && may_be_struck(s, c))
            sim_break(c);
    sim_in(s, 3000000, look_at_unreached, n, 0);
    return us + 6000000;
}

/* One of the last node's threads stops, or it cannot be connected to. */
int64_t strike_stuck(struct sim *s)
{
    struct sim_node *n = &s->nodes[s->options.nodes_count - 1];
    int64_t us = sim_between(&s->faults, 100000, 14000000);
    sim_struck(s, MIX(STUCK));
    sim_trouble(n, us);
    if (sim_chance(&s->faults, 25))
        us = refuse_peers(s, n, us);
    else
        stop_thread(s, n, us);
    sim_in(s, us + 15000000, look_at_well, NULL, s->counts.faults);
    return us + 1000000;
}
