/* Faults of wall clocks: see faults.h. None of them is an excuse for a request to fail. */
#include "cql/schema/rounds.h"
#include "tests/sim/faults.h"

/* Within what nodes tolerate. */
int64_t strike_jump(struct sim *s)
{
    struct sim_node *n = sim_draw_node(s);
    n->skew_us = sim_between(&s->faults, -s->options.skew_us_max, s->options.skew_us_max);
    sim_struck(s, MIX(CLOCK_JUMPS));
    sim_trace(s, "node %u: wall clock off by %lld ms", n->index, (long long)n->skew_us / 1000);
    return 0;
}

/* --- By hours or years ------------------------------------------------------------------------ */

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

/* The clock of a node that runs, and coordinates, is wrong for some seconds. The next one steps
 * when all have heard that this one is right again. */
int64_t strike_leap(struct sim *s)
{
    struct sim_node *n = sim_draw_node(s);
    int64_t us = sim_between(&s->faults, 100000, 20000000);
    n->step_us = draw_step_us(s, n);
    sim_struck(s, MIX(CLOCK_LEAPS));
    sim_in(s, us, set_clock_right, n, n->life);
    return us + 6000000;
}

static bool is_busy(const struct sim_node *n)
{
    for (uint16_t i = 0; i < n->node.topology.shards; i++)
        if (!shard_parts_are_idle(&n->machines.shards[i]))
            return true;
    return false;
}

/* The last node, which no client talks to, starts with a clock that is wrong. Mostly it is put
 * right after some seconds; else before the next start. A node whose clock is ahead takes its own
 * hints and batches for too old. This one coordinates nothing, so it has none that others lack
 * while it is not in the middle of a replay. */
int64_t strike_wrong_clock(struct sim *s)
{
    struct sim_node *n = &s->nodes[s->options.nodes_count - 1];
    int64_t us = sim_between(&s->faults, 1000, 4000000);
    if (!n->up || is_busy(n))
        return us;
    sim_struck(s, MIX(WRONG_CLOCK));
    sim_node_kill(n, false);
    s->counts.kills--; /* of coordinators */
    n->step_us = sim_chance(&s->faults, 30) ? 0 : draw_step_us(s, n);
    if (sim_chance(&s->faults, 60))
        sim_in(s, us + sim_between(&s->faults, 100000, 8000000), set_clock_right, n, n->life + 1);
    /* Its TTL scan begins while the others are slow to answer. */
    if (sim_has(s, MIX(DYNAMODB)) && sim_chance(&s->faults, 60))
        sim_cut_off(n, us + sim_between(&s->faults, 1000, 3000000));
    sim_boot_in(n, us);
    return us;
}

/* --- All together ----------------------------------------------------------------------------- */

/* So far that earlier decisions are too old to be written again. That stands for a long time in
 * which nothing ran, so that whatever was under way is late. */
int64_t strike_ages(struct sim *s)
{
    s->aged_us += (int64_t)(ROUNDS_AGAIN_S + 100) * 1000000;
    sim_struck(s, MIX(AGES));
    sim_trouble_all(s, 0);
    sim_trace(s, "all wall clocks leap ahead");
    return 0;
}

static void lose_connections(struct sim *s, void *ctx, uint64_t life)
{
    struct sim_node *n = ctx;
    if (n->life != life || s->phase != SIM_RUN || s->clone)
        return;
    for (struct sim_conn *c = s->conns; c; c = c->next)
        if (c->node[0] != SIM_CLIENT_NODE &&
            (c->node[0] == (int)n->index || c->node[1] == (int)n->index))
            sim_break(c);
    sim_cut_off(n, sim_between(&s->faults, 1000, 300000));
    if (sim_has(s, MIX(AGES)))
        strike_ages(s);
}

void sim_commit_is_sent(struct sim_node *n)
{
    struct sim *s = n->sim;
    /* The last decision before a lull is the one that a floor replaces. */
    bool meets_floor = sim_lull_us(s) && sim_has(s, MIX(RESETS)) && !sim_has(s, MIX(MINORITY));
    if ((sim_has(s, MIX(AGES)) || meets_floor) && sim_chance(&s->faults, meets_floor ? 30 : 10))
        sim_in(s, 0, lose_connections, n, n->life);
}
