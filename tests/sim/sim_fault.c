/* When faults strike, and those of processes and disks: see faults.h. */
#include "tests/sim/faults.h"

#include "tests/sim/operator.h"

void sim_struck(struct sim *s, mix_set fault)
{
    s->counts.faults++;
    coverage_happen(fault | (s->options.mix & MIX(MINORITY)));
}

struct sim_node *sim_draw_node(struct sim *s)
{
    return &s->nodes[sim_has(s, MIX(MINORITY)) ? s->options.victim
                                               : prng_below(&s->faults, s->options.nodes_count)];
}

/* --- Processes -------------------------------------------------------------------------------- */

static void boot(struct sim *s, void *ctx, uint64_t life)
{
    struct sim_node *n = ctx;
    if (!n->up && !n->dead && n->life == life && !sim_is_forgotten(s, n))
        sim_node_boot(n);
}

void sim_boot_in(struct sim_node *n, int64_t us)
{
    n->kill_at = n->life; /* watch() is to leave it */
    sim_in(n->sim, us, boot, n, n->life);
}

static int64_t draw_downtime_us(struct sim *s)
{
    int64_t grace_us = s->options.gc_grace_s * 1000000ll;
    /* Longer than deletions are remembered. */
    if (grace_us && sim_chance(&s->faults, 15))
        return sim_between(&s->faults, grace_us, 3 * grace_us);
    /* Others are to know that it is down, and to stand in for it. */
    if (sim_has(s, MIX(SLOPPY) | MIX(MINORITY)) && sim_chance(&s->faults, 50))
        return sim_between(&s->faults, 5000000, 25000000);
    return sim_chance(&s->faults, 20) ? sim_between(&s->faults, 1000000, 5000000)
                                      : sim_between(&s->faults, 10000, 500000);
}

/* A node that has stopped itself is started again like one that was killed: also after all is
 * healed, as it may find a damaged file only then. */
static void watch(struct sim *s, void *ctx, uint64_t n)
{
    (void)ctx;
    (void)n;
    for (uint32_t i = 0; i < s->options.nodes_count; i++) {
        struct sim_node *node = &s->nodes[i];
        if (!node->up && node->kills && node->kill_at != node->life)
            sim_boot_in(node, s->phase == SIM_RUN ? draw_downtime_us(s) : 0);
    }
    sim_in(s, s->phase == SIM_RUN ? 50000 : 500000, watch, NULL, 0);
}

/* True if the other nodes have synced since one of them lost its power. */
static bool may_lose_writes(const struct sim *s)
{
    for (uint32_t i = 0; i < s->options.nodes_count; i++)
        if (s->nodes[i].kills && s->now_us - s->nodes[i].killed_us < 1000000)
            return false;
    return sim_has(s, MIX(LOST_WRITES));
}

bool sim_may_lose(const struct sim *s)
{
    for (uint32_t i = 0; i < s->options.nodes_count; i++)
        if (s->nodes[i].dead || s->nodes[i].replaces)
            return false;
    return !sim_is_wrecked(s);
}

static int64_t strike_kill(struct sim *s)
{
    struct sim_node *n = sim_draw_node(s);
    if (!n->up)
        return 0;
    /* Periodic sync promises what outlives the process, not the machine. */
    bool power =
        (s->options.sync_mode != SYNC_PERIODIC || may_lose_writes(s)) && sim_chance(&s->faults, 70);
    sim_struck(s, MIX(KILLS) | (power ? s->options.mix & MIX(LOST_WRITES) : 0));
    sim_node_kill(n, power);
    n->loses_file = sim_has(s, MIX(LOST_FILES)) && sim_may_lose(s) && sim_chance(&s->faults, 40);
    return 0;
}

/* Two nodes go down together and return together, as with a rack. Writes meanwhile reach few
 * replicas, and afterwards a quorum can consist of replicas that have all missed them. */
static int64_t strike_outage(struct sim *s)
{
    struct sim_node *first = sim_draw_node(s);
    if (s->options.nodes_count < 2)
        return 0;
    struct sim_node *both[] = {first, sim_draw_other(first)};
    int64_t us = sim_between(&s->faults, 2000000, 15000000);
    if (!both[0]->up || !both[1]->up)
        return 0;
    sim_struck(s, MIX(OUTAGES));
    for (int i = 0; i < 2; i++) {
        sim_node_kill(both[i], false);
        sim_boot_in(both[i], us);
    }
    return us + 3000000;
}

/* The last node, which no client talks to, is away for less than a third of the time that deletions
 * are remembered, or for all of it. */
static int64_t strike_absence(struct sim *s)
{
    struct sim_node *n = &s->nodes[s->options.nodes_count - 1];
    int64_t grace_us = s->options.gc_grace_s * 1000000ll;
    int64_t us = sim_chance(&s->faults, 60) ? sim_between(&s->faults, 1000, grace_us / 3)
                                            : sim_between(&s->faults, grace_us, 3 * grace_us);
    if (coverage_seeks(SITUATION_BATCH_URGENT))
        us = grace_us - 7000000;
    if (n->up) {
        sim_struck(s, MIX(ABSENCES));
        sim_node_kill(n, s->options.sync_mode != SYNC_PERIODIC && sim_chance(&s->faults, 50));
        sim_boot_in(n, us);
    }
    return us;
}

static void pause_a_node(struct sim *s, int64_t least_us, int64_t most_us)
{
    struct sim_node *n = sim_draw_node(s);
    if (n->up && n->paused_until <= s->now_us) {
        sim_struck(s, MIX(PAUSES));
        sim_node_pause(n, s->now_us + sim_between(&s->faults, least_us, most_us));
    }
}

static int64_t strike_pause(struct sim *s)
{
    pause_a_node(s, 1000, 3000000);
    return 0;
}

void sim_hang(struct sim *s)
{
    if (sim_chance(&s->faults, 50))
        pause_a_node(s, 1000000, 6000000);
    else
        sim_stop_control(s, sim_between(&s->faults, 1000000, 6000000));
}

void sim_sleep_through(struct sim *s)
{
    bool was_up[SIM_NODES_MAX];
    int64_t hours = sim_chance(&s->faults, 50) ? sim_between(&s->faults, 3, 24)
                                               : 24 * sim_between(&s->faults, 2, 40);
    sim_struck(s, MIX(DOWNTIME));
    for (uint32_t i = 0; i < s->options.nodes_count; i++)
        if ((was_up[i] = s->nodes[i].up))
            sim_node_kill(&s->nodes[i], false);
    sim_trace(s, "all nodes are down for %lld h", (long long)hours);
    s->aged_us += hours * 3600 * 1000000;
    for (uint32_t i = 0; i < s->options.nodes_count; i++)
        if (was_up[i])
            sim_node_boot(&s->nodes[i]);
    operator_await_agreement(s);
}

void sim_stop_control(struct sim *s, int64_t us)
{
    struct sim_node *n = sim_draw_node(s);
    if (!n->up || s->phase != SIM_RUN || s->clone)
        return;
    sim_struck(s, MIX(PAUSES));
    sim_trouble(n, us);
    n->threads[n->machines.loops_count].stuck_until = s->now_us + us;
    sim_trace(s, "node %u: control is stuck for %lld ms", n->index, (long long)us / 1000);
}

/* --- Disks ------------------------------------------------------------------------------------ */

static int64_t strike_slow_disk(struct sim *s)
{
    struct sim_node *n = sim_draw_node(s);
    int64_t us = sim_between(&s->faults, 100000, 4000000);
    n->slow_disk_until = s->now_us + us;
    sim_struck(s, MIX(SLOW_DISKS));
    sim_trouble(n, us + 1000000); /* its last sync */
    sim_trace(s, "node %u: its disk is slow", n->index);
    return 0;
}

/* The node stops when that comes about, and is in trouble from then on. */
static int64_t strike_disk_error(struct sim *s)
{
    struct sim_node *n = sim_draw_node(s);
    if (!n->up)
        return 0;
    sim_struck(s, MIX(DISK_ERRORS));
    sim_trace(s, "node %u: a disk operation will fail", n->index);
    n->level_fails = sim_chance(&s->faults, 50);
    if (!n->level_fails)
        disk_sim_fail_at(n->disk, disk_sim_operations(n->disk) + prng_below(&s->faults, 20), ERR_IO,
                         false);
    return 0;
}

static void empty_disk(struct sim *s, void *ctx, uint64_t life)
{
    struct sim_node *n = ctx;
    (void)s;
    if (n->life == life)
        disk_sim_set_capacity(n->disk, UINT64_MAX);
}

static int64_t strike_full_disk(struct sim *s)
{
    struct sim_node *n = sim_draw_node(s);
    int64_t us = sim_between(&s->faults, 100000, 2000000);
    if (!n->up)
        return 0;
    sim_struck(s, MIX(FULL_DISKS));
    sim_trouble(n, us);
    sim_trace(s, "node %u: its disk is full", n->index);
    disk_sim_set_capacity(n->disk, prng_below(&s->faults, 2) * s->options.segment_bytes);
    if (sim_chance(&s->faults, 70)) /* log and level are on one */
        n->level_full_until = s->now_us + us;
    sim_in(s, us, empty_disk, n, n->life);
    return 0;
}

/* --- When ------------------------------------------------------------------------------------- */

static sim_strike *const strikes[MIX_COUNT] = {
    [MIX_NODETOOL] = strike_nodetool,
    [MIX_DIRECTORIES] = strike_rebuild,
    [MIX_KILLS] = strike_kill,
    [MIX_PAUSES] = strike_pause,
    [MIX_CLOCK_JUMPS] = strike_jump,
    [MIX_SLOW_DISKS] = strike_slow_disk,
    [MIX_DISK_ERRORS] = strike_disk_error,
    [MIX_FULL_DISKS] = strike_full_disk,
    [MIX_RESETS] = strike_reset,
    [MIX_PARTITIONS] = strike_partition,
    [MIX_CLOGS] = strike_clogs,
    [MIX_OUTAGES] = strike_outage,
    [MIX_OVERLOAD] = strike_overload,
    [MIX_DAMAGE] = strike_damage,
    [MIX_CLONES] = strike_clone,
    [MIX_UPGRADE] = strike_upgrade,
    [MIX_ABSENCES] = strike_absence,
    [MIX_WRONG_CLOCK] = strike_wrong_clock,
    [MIX_CLOCK_LEAPS] = strike_leap,
    [MIX_STUCK] = strike_stuck,
    [MIX_AGES] = strike_ages,
    [MIX_CIDRS] = strike_cidr_group,
    [MIX_REPAIR_CONSOLE] = strike_repair_console,
    [MIX_FORCED_PURGES] = strike_forced_purge,
    [MIX_TOKEN_MOVES] = strike_token_move,
};

static void strike(struct sim *s, void *ctx, uint64_t fault);

static void strike_later(struct sim *s, uint64_t fault, int64_t after_us)
{
    int64_t mean_us = s->options.every_us[fault];
    sim_in(s, after_us + sim_between(&s->faults, mean_us / 4, mean_us * 2), strike, NULL, fault);
}

static void strike(struct sim *s, void *ctx, uint64_t fault)
{
    (void)ctx;
    if (s->phase == SIM_RUN)
        strike_later(s, fault, s->clone ? 0 : strikes[fault](s));
}

void sim_faults_start(struct sim *s)
{
    for (uint64_t f = 0; f < MIX_COUNT; f++)
        if (strikes[f] && s->options.every_us[f])
            strike_later(s, f, 0);
    sim_in(s, 50000, watch, NULL, 0);
    sim_strands_start(s);
}

void sim_faults_heal(struct sim *s)
{
    s->options.holds_hints = false;
    memset(s->cut, 0, sizeof s->cut);
    for (struct sim_conn *c = s->conns; c; c = c->next)
        c->pipe[0].clogged_until = c->pipe[1].clogged_until = 0;
    sim_end_hold(s);
    for (uint32_t i = 0; i < s->options.nodes_count; i++) {
        struct sim_node *n = &s->nodes[i];
        disk_sim_fail_at(n->disk, UINT64_MAX, OK, false);
        if (!n->disk_bytes)
            disk_sim_set_capacity(n->disk, UINT64_MAX);
        n->slow_disk_until = n->level_full_until = n->step_us = 0;
        n->level_fails = false;
        if (n->paused_until > s->now_us)
            n->paused_until = s->now_us;
        if (n->up && sim_is_outdated(n))
            sim_node_kill(n, false);
        if (!n->up && !n->dead && !sim_is_forgotten(s, n)) {
            sim_node_boot(n);
        } else if (n->up) {
            sim_hold_hints(n, false);
            for (uint32_t k = 0; k < n->threads_count; k++)
                sim_thread_wake(&n->threads[k], s->now_us + 1);
        }
    }
}
