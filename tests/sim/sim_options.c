/* What a seed decides: the cluster, the load, the faults. Small is drawn more often than large, as
 * it is faster and finds as much. */
#include "tests/sim/sim.h"

enum { RANGES_MAX = 16, SHARDS_MAX = 3 }; /* see make_smaller() */

bool sim_changes;
uint32_t sim_large;

static uint16_t draw_shards(struct prng *r)
{
    static const uint16_t common[] = {1, 1, 2, 2, 3, 4, 5, 8, 16};
    return common[prng_below(r, sizeof common / sizeof *common)];
}

static void draw_topology(struct sim_options *o, struct prng *r)
{
    /* A third of all runs are of one node: they are fast, and storage has its own histories. */
    bool cluster = !sim_chance(r, 33) || sim_changes;
    memset(o->factor, 0, sizeof o->factor); /* some mixes draw again */
    o->oracle = cluster && sim_chance(r, 30) && !sim_changes;
    o->dcs_count = cluster ? (uint32_t)sim_between(r, 1, SIM_DCS_FEW) : 1;
    o->nodes_count =
        cluster ? (uint32_t)sim_between(r, o->dcs_count < 2 ? 2 : o->dcs_count, SIM_NODES_FEW) : 1;
    if (sim_changes && o->nodes_count < o->dcs_count + 2)
        o->nodes_count = o->dcs_count + 2;
    for (uint32_t d = 0; d < o->dcs_count; d++) {
        uint32_t nodes = o->nodes_count / o->dcs_count + (d < o->nodes_count % o->dcs_count);
        uint32_t most = nodes < 5 ? nodes : 5;
        o->factor[d] = (uint32_t)sim_between(r, most < 3 ? 1 : 2, most);
    }
    o->num_tokens = (uint32_t)sim_between(r, 1, 16);
    for (uint32_t i = 0; i < o->nodes_count; i++) {
        o->node_dc[i] = (uint8_t)(i % o->dcs_count);
        o->node_rack[i] = (uint8_t)prng_below(r, 3);
        o->node_shards[i] = draw_shards(r);
        o->node_loops[i] = (uint16_t)sim_between(r, 1, SIM_LOOPS_MAX);
        if (o->node_loops[i] > o->node_shards[i])
            o->node_loops[i] = o->node_shards[i];
    }
}

/* True if there is a node that does not replicate everything. */
static bool can_move(const struct sim_options *o)
{
    uint32_t replicas = 0;
    for (uint32_t d = 0; d < o->dcs_count; d++)
        replicas += o->factor[d];
    return replicas < o->nodes_count;
}

/* Pairs that overlap in at least one replica. */
static void draw_levels(struct sim_options *o, struct prng *r)
{
    static const struct {
        uint16_t write, read;
        bool local;
    } pairs[] = {
        {CL_QUORUM, CL_QUORUM, false},
        {CL_QUORUM, CL_QUORUM, false},
        {CL_QUORUM, CL_QUORUM, false},
        {CL_ALL, CL_ONE, false},
        {CL_ONE, CL_ALL, false},
        {CL_LOCAL_QUORUM, CL_LOCAL_QUORUM, true},
        {CL_LOCAL_QUORUM, CL_LOCAL_QUORUM, true},
        {CL_EACH_QUORUM, CL_LOCAL_QUORUM, false},
    };
    uint64_t i = prng_below(r, sizeof pairs / sizeof *pairs);
    o->write_level = pairs[i].write;
    o->read_level = pairs[i].read;
    o->clients_in_one_dc = pairs[i].local;
}

static int64_t mean_of(struct prng *r, uint32_t percent, int64_t us)
{
    return sim_chance(r, percent) ? sim_between(r, us / 3, us * 2) : 0;
}

static void draw_faults(struct sim_options *o, struct prng *r)
{
    /* Without any, nothing may fail at all */
    if (sim_chance(r, 15))
        return;
    o->kill_us = mean_of(r, 70, 2000000);
    o->pause_us = mean_of(r, 40, 2000000);
    o->jump_us = mean_of(r, 30, 2000000);
    o->slow_disk_us = mean_of(r, 40, 3000000);
    o->disk_error_us = mean_of(r, 20, 4000000);
    o->disk_full_us = mean_of(r, 20, 4000000);
    o->reset_us = mean_of(r, 40, 2000000);
    if (o->nodes_count > 1) {
        o->partition_us = mean_of(r, 60, 3000000);
        o->clog_us = mean_of(r, 50, 1000000);
    }
}

/* Drawn last: what was drawn before does not depend on it. */
static void draw_repairs(struct sim_options *o, struct prng *r)
{
    if (o->nodes_count > 1 && sim_chance(r, 50)) {
        o->repair_us = mean_of(r, 70, 3000000);
        o->repairs_at_end = true;
    }
    if (!o->repairs_at_end || !sim_chance(r, 40))
        return;
    /* Nothing written may be on its way for longer than this. */
    o->gc_grace_s = (int32_t)sim_between(r, 12, 20);
    o->propagation_delay_s = (int32_t)(2 * o->skew_us_max / 1000000) + 2;
    /* A run that is long enough for repairs and purges in it. */
    o->think_us = sim_between(r, 50000, 300000);
    o->clients_count = (uint32_t)sim_between(r, 1, 4);
    o->operations = (uint32_t)sim_between(r, 200, 500);
    if (o->repair_us == 0)
        o->repair_us = 5000000;
}

/* See by_time. What the node misses meanwhile is kept for it as hints, so after a short absence it
 * has everything. */
static void draw_absences(struct sim_options *o, struct prng *r)
{
    if (o->nodes_count < 2 || o->gc_grace_s || !sim_chance(r, 15) || sim_changes)
        return;
    o->by_time = o->hints = true;
    o->kill_us = o->pause_us = o->jump_us = o->slow_disk_us = o->disk_error_us = o->disk_full_us =
        o->reset_us = o->partition_us = o->clog_us = o->skew_us_max = 0;
    o->away_us = sim_between(r, 1000000, 10000000);
    o->gc_grace_s = (int32_t)sim_between(r, 18, 24);
    o->think_us = sim_between(r, 50000, 300000);
    o->clients_count = (uint32_t)sim_between(r, 1, 4);
    o->operations = (uint32_t)sim_between(r, 200, 500);
}

/* Drawn last, as the others. */
static void draw_auto_repair(struct sim_options *o, struct prng *r)
{
    o->auto_repair = o->nodes_count > 1 && !o->by_time && !o->oracle && sim_chance(r, 25);
}

/* Drawn last, too. Replicas are as many as there are nodes at first. */
static void draw_joins(struct sim_options *o, struct prng *r)
{
    uint32_t most = o->nodes_count - o->dcs_count;
    if (most == 0 || o->oracle || o->by_time || !sim_chance(r, 35))
        return;
    o->late_nodes = (uint32_t)sim_between(r, 1, most < 3 ? most : 3);
    for (uint32_t d = 0; d < o->dcs_count; d++) {
        uint32_t nodes = 0;
        for (uint32_t i = 0; i < o->nodes_count - o->late_nodes; i++)
            nodes += o->node_dc[i] == d;
        if (o->factor[d] > nodes)
            o->factor[d] = nodes;
    }
}

/* True if what is acknowledged is on two nodes at least. */
static bool outlives_a_node(const struct sim_options *o)
{
    uint32_t total = 0, least = UINT32_MAX;
    for (uint32_t d = 0; d < o->dcs_count; d++) {
        total += o->factor[d];
        least = o->factor[d] < least ? o->factor[d] : least;
    }
    switch (o->write_level) {
    case CL_QUORUM:
    case CL_ALL: return total > 1;
    case CL_LOCAL_QUORUM:
    case CL_EACH_QUORUM: return least > 1;
    default: return false;
    }
}

/* Drawn last, too. Of each datacenter as many nodes stay as it has replicas. */
static void draw_goings(struct sim_options *o, struct prng *r)
{
    uint32_t most = o->nodes_count - o->dcs_count;
    if (most == 0 || o->oracle || o->by_time || o->late_nodes || o->forgets ||
        (!sim_chance(r, 50) && !sim_changes))
        return;
    o->going = (uint32_t)sim_between(r, 1, most < 3 ? most : 3);
    for (uint32_t d = 0; d < o->dcs_count; d++) {
        uint32_t nodes = 0;
        for (uint32_t i = 0; i < o->nodes_count - o->going; i++)
            nodes += o->node_dc[i] == d;
        if (o->factor[d] > nodes)
            o->factor[d] = nodes;
    }
    if (o->nodes_count - o->going > 2 && outlives_a_node(o) && sim_chance(r, 60))
        o->dying = (uint32_t)prng_below(r, 16);
}

/* Drawn last, too: what operators do beside, and what else befalls nodes. */
static void draw_changes(struct sim_options *o, struct prng *r)
{
    if (o->nodes_count < 2 || o->oracle || o->by_time || o->forgets ||
        (sim_chance(r, 50) && !sim_changes))
        return;
    if (sim_changes) { /* they take some time */
        o->think_us = sim_between(r, 20000, 200000);
        o->operations = (uint32_t)sim_between(r, 200, 500);
    }
    o->replaced = (uint32_t)prng_below(r, 16);
    /* Cut off from all others it could answer a client who is content with one. */
    o->returns = o->read_level != CL_ONE && sim_chance(r, 60);
    o->cancels = sim_chance(r, 40);
    o->alters = sim_chance(r, 60);
    o->wrecks = o->kill_us && outlives_a_node(o) && sim_chance(r, 50);
}

/* By numbers of its own: the other options of a seed stay as they are. */
static void draw_left_out(struct sim *s)
{
    struct sim_options *o = &s->options;
    struct prng r;
    prng_init(&r, s->seed ^ 0x1ef7);
    if (sim_sloppy || plant_is_any())
        return;
    o->pass_over_us = sim_between(&r, 1000000, 6000000);
    o->leaves_out = o->going && o->nodes_count - o->going > 2 && sim_chance(&r, 40);
    if (o->leaves_out)
        o->think_us = 40000000ll * o->clients_count / o->operations;
}

static void spare_other_faults(struct sim_options *o)
{
    o->kill_us = o->pause_us = o->slow_disk_us = o->disk_error_us = o->disk_full_us = o->reset_us =
        o->partition_us = o->clog_us = 0;
    o->late_nodes = o->going = o->dying = 0;
    o->alters = o->cancels = o->wrecks = o->leaves_out = false;
    o->think_us = 25000000ll * o->clients_count / o->operations;
}

/* By numbers of its own, too. See steps_clock: that node neither coordinates nor leads, as what it
 * stamped would be of its time, and it is never the only replica, which purges by its clock. */
static void draw_clocks(struct sim *s)
{
    struct sim_options *o = &s->options;
    struct prng r;
    prng_init(&r, s->seed ^ 0xc10c);
    bool is_wanted =
        plant_is_any() ? plant_is_sought(PLANT_STALE_DELETES_HINT) : sim_chance(&r, 20);
    if (!is_wanted || sim_changes || sim_sloppy || sim_access || sim_has_cas(s) ||
        sim_transactions || o->counts || o->oracle || o->gc_grace_s ||
        o->factor[0] + o->factor[1] + o->factor[2] < 2)
        return;
    o->steps_clock = o->hints = true;
    spare_other_faults(o);
    o->away_us = sim_between(&r, 1000000, 6000000);
}

/* Likewise. Where disks are fast and nothing stops, pulses would only take time. */
static void draw_pulses(struct sim *s)
{
    struct sim_options *o = &s->options;
    struct prng r;
    prng_init(&r, s->seed ^ 0x9015e);
    bool sticks = plant_is_any() ? plant_is_sought(PLANT_STUCK_IS_DOWN) : sim_chance(&r, 10);
    o->pulses = o->slow_disk_us && !plant_is_any();
    if (!sticks || sim_changes || sim_sloppy || sim_access || o->oracle || o->gc_grace_s ||
        o->steps_clock || o->forgets || o->nodes_count < 3)
        return;
    spare_other_faults(o);
    o->pulses = true;
    o->stick_us = sim_between(&r, 1000000, 10000000);
}

/* Likewise. Hints must also outlast a clock that is wrong and is believed, as by older programs. */
static void draw_leaps(struct sim *s)
{
    struct sim_options *o = &s->options;
    struct prng r;
    prng_init(&r, s->seed ^ 0x1ea9);
    bool leaps = plant_is_any() ? plant_is_sought(PLANT_STEP_BELIEVED) : sim_chance(&r, 10);
    o->common_time = !o->oracle && !(o->steps_clock && (plant_is_any() || sim_chance(&r, 50)));
    if (!leaps || sim_changes || sim_sloppy || sim_access || o->oracle || o->by_time ||
        o->steps_clock || o->stick_us || o->forgets || o->nodes_count < 3)
        return;
    spare_other_faults(o);
    o->leap_us = sim_between(&r, 1000000, 5000000);
}

/* Likewise. */
static void draw_orphans(struct sim *s)
{
    struct prng r;
    prng_init(&r, s->seed ^ 0x02fa);
    s->options.orphans = s->options.dying && !sim_sloppy && !plant_is_any() && sim_chance(&r, 50);
}

/* Likewise, with --transactions. Half of the runs have workload_edges.c beside the others, and
 * clocks up to 9 s apart. In an eighth all clocks leap ahead again and again: see ages_us. */
static void draw_edges(struct sim *s)
{
    struct sim_options *o = &s->options;
    struct prng r;
    prng_init(&r, s->seed ^ 0xed6e);
    uint64_t kind = plant_is_sought(PLANT_OLD_DECISION_SKIPPED) ? 4
                    : plant_is_of_edges()                       ? 0
                    : plant_is_any()                            ? 7
                                                                : prng_below(&r, 8);
    if (!sim_transactions || o->by_time || o->leap_us)
        return;
    if (kind < 4) {
        o->edges_percent = plant_is_any() ? 100 : (uint32_t)sim_between(&r, 30, 100);
        o->skew_us_max = sim_between(&r, 0, 4500000);
        o->think_us = sim_between(&r, 5, 15) * 1000000 * o->clients_count / o->operations;
    } else if (kind == 4 && o->gc_grace_s == 0 && !o->late_nodes && !o->going && !o->alters &&
               !o->wrecks) {
        o->ages_us = sim_between(&r, 100000, 1000000);
        o->common_time = o->hints = o->auto_repair = false;
        o->repair_us = 0;
    }
}

/* Repairs would compare replicas that are not those any more when they end. */
static void draw_moves(struct sim_options *o, struct prng *r)
{
    if (!o->oracle || o->by_time || o->gc_grace_s || !can_move(o) || sim_chance(r, 20))
        return;
    o->repairs_at_end = false;
    o->repair_us = 0;
    o->move_us = sim_between(r, 10000, 300000);
    o->operations = (uint32_t)sim_between(r, 400, 1000);
}

void sim_options_forget(struct sim_options *o)
{
    uint32_t replicas = 0;
    for (uint32_t d = 0; d < o->dcs_count; d++)
        replicas += o->factor[d];
    if (replicas < 2 || o->oracle || o->by_time || o->gc_grace_s)
        return;
    o->forgets = true;
    o->sync_mode = SYNC_PERIODIC;
    /* Each write is on several replicas, and synced there long before the next one loses power. */
    o->write_level = o->read_level = CL_QUORUM;
    o->clients_in_one_dc = o->auto_repair = false;
    o->late_nodes = o->going = o->dying = 0;
    o->pause_us = o->jump_us = o->slow_disk_us = o->disk_error_us = o->disk_full_us = 0;
    o->kill_us = 1500000;
    o->operations = 1000;
}

/* A cluster in which there are nodes beside the replicas of a key: one datacenter, or two that have
 * votes. In half of the runs nothing goes wrong but that nodes die. */
static void draw_sloppy(struct sim_options *o, struct prng *r)
{
    uint32_t dcs = sim_chance(r, 60) ? 1 : 2;
    dcs = plant_is_sought(PLANT_OLD_VOTES_DROPPED) ? 2
          : plant_is_sought(PLANT_BEHIND_IGNORED)  ? 1
                                                   : dcs;
    do
        draw_topology(o, r);
    while (o->oracle || o->dcs_count != dcs || o->nodes_count < 4 || !can_move(o) ||
           (plant_is_sought(PLANT_BEHIND_IGNORED) && o->factor[0] != 3));
    o->write_level = o->read_level = CL_QUORUM;
    o->clients_in_one_dc = false;
    if (sim_chance(r, 50))
        return;
    o->kill_us = sim_between(r, 1000000, 8000000);
    o->pause_us = o->jump_us = o->slow_disk_us = o->disk_error_us = o->disk_full_us = o->reset_us =
        o->partition_us = o->clog_us = 0;
}

/* Drawn after all others. The run takes a minute, in which nodes die for long enough that others
 * stand in for them. */
static void end_sloppy(struct sim_options *o, struct prng *r)
{
    o->hints = true;
    o->protocol_version = o->protocol_version < 4 ? 4 : o->protocol_version;
    o->counts = o->forgets = o->by_time = false;
    o->away_us = 0;
    o->operations = o->operations < 400 ? 400 : o->operations;
    o->think_us = 60000000ll * o->clients_count / o->operations;
    if (o->partition_us + o->clog_us + o->pause_us + o->reset_us == 0) {
        o->late_nodes = o->going = o->dying = 0;
        o->holds_hints = sim_chance(r, 30);
    }
}

/* Drawn after all others. Nodes may join, but none goes: who votes is then easily told. */
static void end_access(struct sim_options *o, struct prng *r)
{
    o->oracle = o->counts = o->forgets = o->by_time = o->alters = o->wrecks = o->returns = false;
    o->repairs_at_end = o->auto_repair = o->monotonic = false;
    o->repair_us = o->move_us = o->away_us = o->gc_grace_s = 0;
    o->going = o->dying = 0;
    o->clients_count = (uint32_t)sim_between(r, 3, SIM_CLIENTS_MAX);
    o->think_us = sim_between(r, 5000, 100000);
    if (o->kill_us && o->nodes_count > 1)
        o->partition_us = sim_between(r, 1000000, 4000000);
}

/* A repair costs a session for each range, with messages between all shards of its replicas: a few
 * large clusters took most of the time of all runs, and did the same again and again. One in 24
 * keeps its size. */
static void make_smaller(struct sim *s)
{
    struct sim_options *o = &s->options;
    bool repairs = o->repairs_at_end || o->repair_us || o->auto_repair || o->going || sim_changes;
    if (!repairs || s->seed % 24 == 5)
        return;
    uint32_t tokens_max = o->nodes_count < RANGES_MAX ? RANGES_MAX / o->nodes_count : 1;
    if (o->num_tokens > tokens_max)
        o->num_tokens = 1 + o->num_tokens % tokens_max;
    for (uint32_t i = 0; i < o->nodes_count; i++) {
        if (o->node_shards[i] > SHARDS_MAX)
            o->node_shards[i] = 1 + o->node_shards[i] % SHARDS_MAX;
        if (o->node_loops[i] > o->node_shards[i])
            o->node_loops[i] = o->node_shards[i];
    }
}

/* In the place of all others: one node or three, each a replica of everything. */
static void draw_space(struct sim_options *o, struct prng *r)
{
    uint32_t nodes = sim_chance(r, 60) ? 1 : 3;
    *o = (struct sim_options){.nodes_count = nodes,
                              .dcs_count = 1,
                              .factor = {nodes},
                              .num_tokens = 2,
                              .sync_mode = SYNC_GROUP,
                              .clients_count = 4,
                              .operations = 1000,
                              .think_us = 10000,
                              .prepared = o->prepared,
                              .protocol_version = o->protocol_version,
                              .write_level = CL_QUORUM,
                              .read_level = CL_QUORUM,
                              .hints = true,
                              .read_repair = true,
                              .latency_us_min = o->latency_us_min,
                              .latency_us_max = o->latency_us_max,
                              .sync_us_max = o->sync_us_max};
    o->memtable_bytes_max = (size_t)1 << sim_between(r, 16, 21);
    o->segment_bytes = (size_t)1 << sim_between(r, 16, 17);
    o->log_bytes_max = o->segment_bytes * (size_t)sim_between(r, 2, 8);
    for (uint32_t i = 0; i < nodes; i++)
        o->node_shards[i] = o->node_loops[i] = (uint16_t)sim_between(r, 1, 2);
}

/* In the place of all others. Nodes die, stop for a while and are cut off, a datacenter at a time
 * too; in odd seeds a twentieth of them join meanwhile, in even ones two go. */
static void draw_large(struct sim *s, struct prng *r)
{
    struct sim_options *o = &s->options;
    bool joins = s->seed % 2;
    *o = (struct sim_options){.nodes_count = sim_large,
                              .dcs_count = SIM_DCS_MAX,
                              .factor = {3, 3, 2, 2, 2},
                              .num_tokens = 2,
                              .late_nodes = joins ? sim_large / 20 : 0,
                              .going = joins ? 0 : 2,
                              .dying = (uint32_t)prng_below(r, 4),
                              .sync_mode = SYNC_GROUP,
                              .memtable_bytes_max = o->memtable_bytes_max,
                              .segment_bytes = o->segment_bytes,
                              .log_bytes_max = o->log_bytes_max,
                              .clients_count = 4,
                              .operations = 600,
                              .think_us = 150000,
                              .prepared = o->prepared,
                              .protocol_version = o->protocol_version,
                              .write_level = CL_QUORUM,
                              .read_level = CL_QUORUM,
                              .hints = true,
                              .read_repair = true,
                              .monotonic = true,
                              .common_time = true,
                              .latency_us_min = o->latency_us_min,
                              .latency_us_max = o->latency_us_max,
                              .dc_latency_us = sim_between(r, 1000, 40000),
                              .sync_us_max = o->sync_us_max,
                              .kill_us = sim_between(r, 1000000, 4000000),
                              .pause_us = sim_between(r, 2000000, 6000000),
                              .reset_us = sim_between(r, 500000, 2000000),
                              .partition_us = sim_between(r, 10000000, 20000000)};
    for (uint32_t i = 0; i < sim_large; i++) {
        o->node_dc[i] = (uint8_t)(i % SIM_DCS_MAX);
        o->node_rack[i] = (uint8_t)(i / SIM_DCS_MAX % 3);
        o->node_shards[i] = o->node_loops[i] = 1;
    }
}

void sim_options_draw(struct sim *s)
{
    struct sim_options *o = &s->options;
    struct prng r;
    prng_init(&r, s->seed ^ 0x0907);
    *o = (struct sim_options){0};
    do /* streams are of the metadata log */
        draw_topology(o, &r);
    while (sim_logs && o->oracle);
    draw_levels(o, &r);
    draw_faults(o, &r);
    if (sim_sloppy)
        draw_sloppy(o, &r);
    static const enum sync_mode modes[] = {SYNC_GROUP, SYNC_GROUP, SYNC_GROUP, SYNC_BATCH,
                                           SYNC_PERIODIC};
    o->sync_mode = modes[prng_below(&r, sizeof modes / sizeof *modes)];
    o->memtable_bytes_max = (size_t)1 << sim_between(&r, 13, 20);
    o->segment_bytes = (size_t)1 << sim_between(&r, 14, 18);
    o->log_bytes_max = o->segment_bytes * (size_t)sim_between(&r, 2, 8);
    o->clients_count = (uint32_t)sim_between(&r, 1, SIM_CLIENTS_MAX);
    o->operations = (uint32_t)sim_between(&r, 100, 800);
    o->think_us = sim_between(&r, 100, 30000);
    o->prepared = sim_chance(&r, 50);
    o->protocol_version = (uint8_t)sim_between(&r, 3, 5);
    o->weak_percent = sim_chance(&r, 50) ? (uint32_t)sim_between(&r, 1, 40) : 0;
    o->read_repair = sim_chance(&r, 80);
    o->descending = sim_chance(&r, 30);
    o->skew_us_max = sim_chance(&r, 50) ? sim_between(&r, 0, 2000000) : 0;
    o->hints = !sim_chance(&r, 25);
    o->latency_us_min = sim_between(&r, 20, 200);
    o->latency_us_max = o->latency_us_min + sim_between(&r, 0, 2000);
    /* One way. Mostly as within a continent, in a quarter of the runs up to the other side of the
     * world. */
    o->dc_latency_us = sim_between(&r, 1000, 40000);
    if (o->dc_latency_us > 30000)
        o->dc_latency_us += 11 * (o->dc_latency_us - 30000);
    o->sync_us_max = sim_between(&r, 50, 5000);
    /* Reads overlap each other too, and mend what they find different. */
    o->monotonic = o->read_repair && (o->read_level == CL_QUORUM || o->read_level == CL_ALL ||
                                      (o->read_level == CL_LOCAL_QUORUM && o->clients_in_one_dc));
    draw_repairs(o, &r);
    draw_absences(o, &r);
    draw_auto_repair(o, &r);
    draw_joins(o, &r);
    draw_moves(o, &r);
    o->counts = s->seed % 5 == 2 && !sim_changes && !sim_transactions;
    if (o->counts && sim_chance(&r, 15))
        sim_options_forget(o);
    draw_goings(o, &r);
    if (!sim_sloppy && (sim_changes || !plant_is_any())) /* bugs are found by the seeds noted */
        draw_changes(o, &r);
    if (sim_sloppy)
        end_sloppy(o, &r);
    if (sim_access)
        end_access(o, &r);
    draw_left_out(s);
    draw_clocks(s);
    draw_pulses(s);
    draw_leaps(s);
    draw_orphans(s);
    draw_edges(s);
    if (sim_logs) { /* a clock that is far off has its writes refused */
        o->steps_clock = o->counts = o->forgets = false;
        o->jump_us = o->leap_us = 0;
    }
    make_smaller(s);
    plant_options(o);
    if (sim_pressure)
        pressure_options(s);
    if (sim_space)
        draw_space(o, &r);
    if (sim_large)
        draw_large(s, &r);
    s->has_faults = o->kill_us || o->away_us || o->pause_us || o->jump_us || o->slow_disk_us ||
                    o->disk_error_us || o->disk_full_us || o->reset_us || o->partition_us ||
                    o->clog_us || o->stick_us || o->dying || o->leaves_out || o->ages_us ||
                    sim_space;
}
