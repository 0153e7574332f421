/* What a seed decides: first its mix of features (mix.h), then a cluster in which these can happen,
 * the load, and how often each fault strikes. Small is drawn more often than large, as it is faster
 * and finds as much. */
#include "tests/sim/deletions.h"
#include "tests/sim/drops.h"
#include "tests/sim/rehearsal.h"
#include "tests/sim/sim.h"

enum {
    RANGES_MAX = 16, /* see make_smaller() */
    SHARDS_MAX = 3,
    CHANGING_MAX = 3, /* nodes that join, or go */
    /* The small profile. It gets one more node whenever so many clusters have not fitted the
     * mix. */
    SMALL_NODES = 3,
    SMALL_TRIES = 200,
    SMALL_TOKENS_MAX = 3,
    SECOND = 1000000,
};

uint32_t sim_large;

/* --- The cluster ------------------------------------------------------------------------------ */

static uint16_t draw_shards(struct prng *r)
{
    static const uint16_t common[] = {1, 1, 1, 2, 2, 2, 3, 3, 4, 5, 8, 16};
    return common[prng_below(r, sizeof common / sizeof *common)];
}

/* Each that goes leaves, is removed or is replaced, as far as the mix has these. */
static void draw_fates(struct sim_options *o, struct prng *r)
{
    static const mix_set fates[] = {MIX(LEAVES), MIX(REMOVALS), MIX(REPLACEMENTS)};
    uint64_t at = prng_below(r, 3);
    o->dying = o->replaced = 0;
    for (uint32_t i = o->going; i > 0; i--, at++) {
        while (!(o->mix & fates[at % 3]))
            at++;
        o->dying |= (uint32_t)(fates[at % 3] != MIX(LEAVES)) << i;
        o->replaced |= (uint32_t)(fates[at % 3] == MIX(REPLACEMENTS)) << i;
    }
}

/* Of each datacenter as many nodes are there throughout as it has replicas. In the small profile,
 * small_nodes are there throughout. */
static void draw_members(struct sim *s, uint32_t small_nodes, struct prng *r)
{
    struct sim_options *o = &s->options;
    uint32_t changing = sim_has(s, MIX(SMALL)) ? 1 : (uint32_t)sim_between(r, 1, CHANGING_MAX);
    o->late_nodes = sim_has(s, MIX(JOINS)) ? changing : 0;
    o->going = sim_has(s, MIX(LEAVES) | MIX(REMOVALS) | MIX(REPLACEMENTS)) ? changing : 0;
    o->dcs_count = sim_has(s, MIX(DATACENTERS)) ? (uint32_t)sim_between(r, 2, SIM_DCS_FEW) : 1;
    uint32_t least = o->dcs_count + o->late_nodes + o->going;
    o->nodes_count = sim_has(s, MIX(ONE_NODE)) ? 1
                     : sim_has(s, MIX(SMALL))
                         ? small_nodes + o->late_nodes + o->going
                         : (uint32_t)sim_between(r, least < 2 ? 2 : least, SIM_NODES_FEW);
    uint32_t staying = o->nodes_count - o->late_nodes - o->going;
    for (uint32_t d = 0; d < SIM_DCS_MAX; d++) {
        uint32_t nodes = staying / o->dcs_count + (d < staying % o->dcs_count);
        uint32_t most = nodes < 5 ? nodes : 5;
        o->factor[d] = d < o->dcs_count ? (uint32_t)sim_between(r, most < 3 ? 1 : 2, most) : 0;
    }
    for (uint32_t i = 0; i < o->nodes_count; i++)
        o->node_dc[i] = (uint8_t)(i % o->dcs_count);
    o->victim = (uint32_t)prng_below(r, staying);
    draw_fates(o, r);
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
        {CL_LOCAL_QUORUM, CL_EACH_QUORUM, false},
    };
    uint64_t i = prng_below(r, sizeof pairs / sizeof *pairs);
    o->write_level = pairs[i].write;
    o->read_level = pairs[i].read;
    o->clients_in_one_dc = pairs[i].local;
}

static uint32_t replicas_count(const struct sim_options *o)
{
    uint32_t replicas = 0;
    for (uint32_t d = 0; d < o->dcs_count; d++)
        replicas += o->factor[d];
    return replicas;
}

/* True if what is acknowledged is on two nodes at least. */
static bool outlives_a_node(const struct sim_options *o)
{
    uint32_t least = UINT32_MAX;
    for (uint32_t d = 0; d < o->dcs_count; d++)
        least = o->factor[d] < least ? o->factor[d] : least;
    switch (o->write_level) {
    case CL_QUORUM:
    case CL_ALL: return replicas_count(o) > 1;
    case CL_LOCAL_QUORUM:
    case CL_EACH_QUORUM: return least > 1;
    default: return false;
    }
}

static bool does_without_victim(const struct sim_options *o)
{
    uint32_t lacking[SIM_DCS_MAX] = {0};
    lacking[o->node_dc[o->victim]] = 1;
    return sim_level_is_met(o, o->write_level, 0, lacking) &&
           sim_level_is_met(o, o->read_level, 0, lacking);
}

/* True if all features of the mix can happen in the cluster. */
static bool fits(const struct sim *s)
{
    const struct sim_options *o = &s->options;
    uint32_t replicas = replicas_count(o);
    mix_set deaths = MIX(REMOVALS) | MIX(REPLACEMENTS), unfit = 0;
    if (!outlives_a_node(o))
        unfit |= deaths | MIX(DAMAGE) | MIX(LOST_FILES);
    if (o->nodes_count - o->going < 3)
        unfit |= deaths | MIX(LEFT_OUT) | MIX(STUCK) | MIX(CLOCK_LEAPS);
    /* The only replica would purge by its own clock, or lose what it alone has. */
    if (replicas < 2)
        unfit |= MIX(WRONG_CLOCK) | MIX(LOST_WRITES);
    /* Of two nodes, the one with the wrong clock would keep it, and stamp items with it. */
    if (o->nodes_count < 3 && sim_has(s, MIX(DYNAMODB)))
        unfit |= MIX(WRONG_CLOCK);
    if (replicas == o->nodes_count)
        unfit |= MIX(MOVES) | MIX(TOKEN_MOVES) | MIX(SLOPPY);
    else
        unfit |= MIX(SPACE);
    if (o->write_level != CL_QUORUM)
        unfit |= MIX(SLOPPY) | MIX(LOST_WRITES) | MIX(SPACE);
    if (o->nodes_count < 4 || o->dcs_count > 2)
        unfit |= MIX(SLOPPY);
    if (o->nodes_count == 2 || o->nodes_count > 3)
        unfit |= MIX(SPACE);
    if (!does_without_victim(o))
        unfit |= MIX(MINORITY);
    return !sim_has(s, unfit);
}

/* A repair costs a session for each range, with messages between all shards of its replicas: a few
 * large clusters would take most of the time of all runs, and do the same again and again. One in
 * 24 keeps its size. */
static void make_smaller(struct sim *s, struct prng *r)
{
    struct sim_options *o = &s->options;
    mix_set repairs = mix_of_kind(KIND_UPKEEP) | (mix_of_kind(KIND_MEMBERS) & ~MIX(MOVES)) |
                      MIX(DAMAGE) | MIX(LOST_FILES) | MIX(SLOPPY);
    if (!sim_has(s, MIX(SPACE)) && (!sim_has(s, repairs) || prng_below(r, 24) == 0))
        return;
    if (o->num_tokens > RANGES_MAX / o->nodes_count)
        o->num_tokens = 1 + o->num_tokens % (RANGES_MAX / o->nodes_count);
    uint16_t shards_max = sim_has(s, MIX(SPACE)) ? 2 : SHARDS_MAX;
    for (uint32_t i = 0; i < o->nodes_count; i++)
        if (o->node_shards[i] > shards_max)
            o->node_shards[i] = 1 + o->node_shards[i] % shards_max;
}

static void draw_cluster(struct sim *s, struct prng *r)
{
    struct sim_options *o = &s->options;
    for (uint32_t tries = 0; tries == 0 || !fits(s); tries++) {
        if (tries == 100000)
            sim_fail(s, "no cluster fits its mix");
        draw_members(s, SMALL_NODES + tries / SMALL_TRIES % (SIM_NODES_FEW - SMALL_NODES), r);
        draw_levels(o, r);
    }
    bool is_small = sim_has(s, MIX(SMALL));
    o->num_tokens = (uint32_t)sim_between(r, 1, is_small ? SMALL_TOKENS_MAX : 16);
    for (uint32_t i = 0; i < o->nodes_count; i++) {
        o->node_rack[i] = (uint8_t)prng_below(r, 3);
        o->node_shards[i] = is_small ? (uint16_t)sim_between(r, 1, 2) : draw_shards(r);
    }
    make_smaller(s, r);
    if (sim_has(s, MIX(TOKEN_MOVES)))
        o->num_tokens = 1;
    for (uint32_t i = 0; i < o->nodes_count; i++) {
        uint16_t loops = (uint16_t)sim_between(r, 1, SIM_LOOPS_MAX);
        o->node_loops[i] = loops < o->node_shards[i] ? loops : o->node_shards[i];
    }
}

/* In the place of the usual cluster. */
static void draw_large(struct sim *s, struct prng *r)
{
    static const uint32_t factors[SIM_DCS_MAX] = {3, 3, 2, 2, 2};
    struct sim_options *o = &s->options;
    o->nodes_count = sim_large;
    o->dcs_count = SIM_DCS_MAX;
    memcpy(o->factor, factors, sizeof factors);
    o->num_tokens = 2;
    o->late_nodes = sim_has(s, MIX(JOINS)) ? sim_large / 20 : 0;
    o->going = sim_has(s, MIX(LEAVES)) ? 2 : 0;
    draw_fates(o, r);
    o->write_level = o->read_level = CL_QUORUM;
    o->clients_count = 4;
    o->operations = 600;
    o->think_us = 150000;
    o->dc_latency_us = sim_between(r, 1000, 40000);
    o->every_us[MIX_PARTITIONS] *= 5;
    for (uint32_t i = 0; i < sim_large; i++) {
        o->node_dc[i] = (uint8_t)(i % SIM_DCS_MAX);
        o->node_rack[i] = (uint8_t)(i / SIM_DCS_MAX % 3);
        o->node_shards[i] = o->node_loops[i] = 1;
    }
}

/* Nodes die, stop for a while and are cut off, a datacenter at a time too; in odd seeds a twentieth
 * of them join meanwhile, in even ones two go. */
static mix_set mix_of_large(uint64_t seed)
{
    return MIX(DATACENTERS) | MIX(REGISTERS) | MIX(ROWS) | MIX(COLLECTIONS) | MIX(DDL) |
           MIX(SIBLINGS) | MIX(ONCE) | MIX(CAS) | MIX(KILLS) | MIX(PAUSES) | MIX(RESETS) |
           MIX(PARTITIONS) | (seed % 2 ? MIX(JOINS) : MIX(LEAVES) | MIX(REMOVALS));
}

/* --- Nodes, network and load ------------------------------------------------------------------ */

static void draw_nodes(struct sim *s, struct prng *r)
{
    static const enum sync_mode modes[] = {SYNC_GROUP, SYNC_GROUP, SYNC_GROUP, SYNC_BATCH,
                                           SYNC_PERIODIC};
    struct sim_options *o = &s->options;
    o->sync_mode = modes[prng_below(r, sizeof modes / sizeof *modes)];
    o->memtable_bytes_max = (size_t)1 << sim_between(r, sim_has(s, MIX(SPACE)) ? 16 : 13, 20);
    o->segment_bytes = (size_t)1 << (sim_has(s, MIX(SPACE))        ? sim_between(r, 16, 17)
                                     : sim_has(s, MIX(LARGE_ROWS)) ? sim_between(r, 16, 18)
                                                                   : sim_between(r, 14, 18));
    o->log_bytes_max = o->segment_bytes * (size_t)sim_between(r, 2, 8);
    o->sync_us_max = sim_between(r, 50, 5000);
    o->read_repair = sim_chance(r, 80);
    o->hints = sim_chance(r, 75) ||
               sim_has(s, MIX(SLOPPY) | MIX(ABSENCES) | MIX(WRONG_CLOCK) | MIX(SPACE));
    o->hints &= !sim_has(s, MIX(CATCH_UP));
    /* A repair of missed writes would hide the faults of hints and of read repair. */
    o->has_no_auto_repair = !sim_has(s, MIX(AUTO_REPAIR) | MIX(CATCH_UP));
    o->pass_over_us = sim_between(r, SECOND, 6 * SECOND);
    /* Where disks are fast and nothing stops, pulses would only take time. */
    o->pulses = sim_has(s, MIX(SLOW_DISKS) | MIX(STUCK));
    o->latency_us_min = sim_between(r, 20, 200);
    o->latency_us_max = o->latency_us_min + sim_between(r, 0, 2000);
    /* One way. Mostly as within a continent, in a quarter of the runs up to the other side of the
     * world. */
    o->dc_latency_us = sim_between(r, 1000, 40000);
    if (o->dc_latency_us > 30000)
        o->dc_latency_us += 11 * (o->dc_latency_us - 30000);
}

/* Tiny thresholds, so that nearly every flush of a table that has a level writes a run. */
static void draw_runs(struct sim *s, struct prng *r)
{
    struct sim_options *o = &s->options;
    if (!sim_has(s, MIX(SPACE)))
        o->memtable_bytes_max = (size_t)1 << sim_between(r, 13, 14);
    o->runs = (struct run_policy){.dense_permille = 1000u << sim_between(r, 0, 6),
                                  .dense_block_bytes = 1u << sim_between(r, 12, 20),
                                  .fan_in = (uint32_t)sim_between(r, 2, 4),
                                  .slice_rows = 1u << sim_between(r, 1, 7),
                                  .age_max_s = sim_between(r, 2, 40)};
    if (s->seed % 7 == 3) { /* only repairs make runs */
        o->runs.shard_bytes_min = SIZE_MAX;
        o->runs.small_age_max_s = o->runs.age_max_s;
    }
}

static void draw_clocks(struct sim *s, struct prng *r)
{
    struct sim_options *o = &s->options;
    if (sim_has(s, MIX(CLOCK_JUMPS)) || sim_chance(r, 40))
        o->skew_us_max = sim_between(r, 0, 2 * SECOND);
    if (sim_has(s, MIX(EDGES)))
        o->skew_us_max = sim_between(r, 0, 9 * SECOND / 2);
    if (sim_has(s, MIX(ABSENCES)))
        o->skew_us_max = 0;
    /* Hints must also outlast a clock that is wrong and is believed, as by older programs. The
     * rows of a log do not: they are purged as soon as they seem to have expired. */
    o->common_time = !sim_has(s, MIX(ORACLE) | MIX(AGES)) &&
                     !(sim_has(s, MIX(WRONG_CLOCK)) && !sim_has(s, MIX(LOGGED) | MIX(DYNAMODB)) &&
                       sim_chance(r, 50));
}

void sim_options_last(struct sim_options *o, int64_t us)
{
    int64_t think_us = us * o->clients_count / o->operations;
    o->think_us = think_us > o->think_us ? think_us : o->think_us;
}

static void draw_load(struct sim *s, struct prng *r)
{
    /* What takes time needs a run that lasts for so many seconds. */
    static const struct {
        mix_set features;
        int64_t least_s, most_s;
    } lengths[] = {
        {MIX(ALTERS) | MIX(DDL) | MIX(CLONES) | MIX(OVERLOAD) | MIX(DAMAGE), 3, 10},
        {MIX(UPGRADE) | MIX(OUTAGES) | MIX(TOKEN_MOVES), 12, 20},
        {MIX(DIRECTORIES) | MIX(EDGES) | MIX(CANCELS) | MIX(REPLICATION) | MIX(LOST_FILES), 5, 15},
        {MIX(SHORT_GRACE) | MIX(ABSENCES) | MIX(LOOKUPS), 15, 60},
        {MIX(WRONG_CLOCK) | MIX(CLOCK_LEAPS) | MIX(STUCK), 25, 25},
        {MIX(LEFT_OUT) | MIX(SLOPPY), 40, 60},
        {MIX(DYNAMODB), 2, 30},
    };
    struct sim_options *o = &s->options;
    o->clients_count = (uint32_t)sim_between(r, sim_has(s, MIX(ACCESS)) ? 3 : 1, SIM_CLIENTS_MAX);
    o->operations = (uint32_t)sim_between(r, 150, 800);
    o->think_us = sim_between(r, 100, 30000);
    o->prepared = sim_chance(r, 50);
    o->protocol_version = (uint8_t)sim_between(r, sim_has(s, MIX(SLOPPY)) ? 4 : 3, 5);
    o->weak_percent = sim_chance(r, 50) ? (uint32_t)sim_between(r, 1, 40) : 0;
    o->descending = sim_chance(r, 30);
    o->has_queue = sim_chance(r, 25);
    o->events_per_pointer_check = 256;
    if (sim_has(s, MIX(MOVES) | MIX(LOST_WRITES) | MIX(VECTORS)))
        o->operations += 400;
    /* Then there is time for a node to be known as down, or as well again. */
    if (sim_chance(r, sim_has(s, MIX(MINORITY)) ? 50 : 15))
        sim_options_last(o, sim_between(r, 15, 40) * SECOND);
    for (size_t i = 0; i < sizeof lengths / sizeof *lengths; i++)
        if (sim_has(s, lengths[i].features))
            sim_options_last(o, sim_between(r, lengths[i].least_s, lengths[i].most_s) * SECOND);
    if (sim_has(s, MIX(SPACE))) /* thousands of rows are to fill a disk */
        o->think_us = 1000ll * o->clients_count;
}

/* --- Faults ----------------------------------------------------------------------------------- */

static void draw_rates(struct sim *s, struct prng *r)
{
    /* The usual time between two, in milliseconds. */
    static const int64_t usual_ms[MIX_COUNT] = {
        [MIX_KILLS] = 2000,       [MIX_PAUSES] = 2000,      [MIX_CLOCK_JUMPS] = 2000,
        [MIX_SLOW_DISKS] = 3000,  [MIX_DISK_ERRORS] = 4000, [MIX_FULL_DISKS] = 4000,
        [MIX_RESETS] = 2000,      [MIX_PARTITIONS] = 3000,  [MIX_CLOGS] = 1000,
        [MIX_OVERLOAD] = 4000,    [MIX_CLONES] = 2000,      [MIX_UPGRADE] = 700,
        [MIX_ABSENCES] = 5000,    [MIX_WRONG_CLOCK] = 3000, [MIX_CLOCK_LEAPS] = 2500,
        [MIX_STUCK] = 5000,       [MIX_AGES] = 500,         [MIX_REPAIRS] = 3000,
        [MIX_MOVES] = 150,        [MIX_NODETOOL] = 500,     [MIX_OUTAGES] = 2000,
        [MIX_DIRECTORIES] = 3000, [MIX_FLOORS] = 500,       [MIX_FORCED_PURGES] = 700,
        [MIX_CIDRS] = 100,        [MIX_TOKEN_MOVES] = 2000, [MIX_REPAIR_CONSOLE] = 300,
    };
    struct sim_options *o = &s->options;
    /* In some long runs faults are so rare that all nodes are well between two. */
    bool is_long = o->think_us * o->operations > 15ll * SECOND * o->clients_count;
    int64_t rarer = is_long && sim_chance(r, 40) ? 8 : 1;
    for (int f = 0; f < MIX_COUNT; f++)
        if (sim_has(s, MIX_BIT(f)))
            o->every_us[f] = sim_between(r, usual_ms[f] * 1000 / 3, usual_ms[f] * 2000) *
                             (MIX_BIT(f) & mix_of_kind(KIND_FAULT) ? rarer : 1);
    /* Stale pointers are removed only from a directory that lasts. */
    if (sim_has(s, MIX(DIRECTORIES)) && sim_chance(r, 40))
        o->every_us[MIX_DIRECTORIES] *= 20;
    /* Tombstones must have time to be purged before a node regains their range. */
    if (sim_has(s, MIX(TOKEN_MOVES)) && sim_has(s, MIX(SHORT_GRACE)) && sim_chance(r, 70))
        o->every_us[MIX_TOKEN_MOVES] *= 5;
    /* It strikes once in most runs, and files are to hold something by then. */
    if (sim_has(s, MIX(DAMAGE)))
        o->every_us[MIX_DAMAGE] = o->think_us * o->operations / o->clients_count / 2;
}

static void draw_purges(struct sim *s, struct prng *r)
{
    struct sim_options *o = &s->options;
    if (sim_has(s, MIX(ABSENCES)))
        o->gc_grace_s = (int32_t)sim_between(r, 18, 24);
    if (!sim_has(s, MIX(SHORT_GRACE)))
        return;
    /* Nothing written may be on its way for longer than this. */
    o->gc_grace_s = (int32_t)sim_between(r, 12, 20);
    o->propagation_delay_s = (int32_t)(2 * o->skew_us_max / SECOND) + 2;
}

static void draw_mishaps(struct sim *s, struct prng *r)
{
    struct sim_options *o = &s->options;
    /* Cut off from all others, it could answer a client who is content with one. */
    o->returns = o->read_level != CL_ONE && sim_chance(r, 60);
    o->holds_hints = sim_has(s, MIX(SLOPPY)) && !sim_has(s, mix_of_kind(KIND_MEMBERS)) &&
                     !o->gc_grace_s && sim_chance(r, 20);
    o->old_features = sim_has(s, MIX(UPGRADE)) ? FEATURES_FLOOR : SIM_FEATURES;
    if (sim_has(s, MIX(AGES)))
        o->hints = false;
    if (sim_has(s, MIX(LOST_WRITES)))
        o->sync_mode = SYNC_PERIODIC;
}

static void draw_log(struct sim *s, struct prng *r)
{
    struct sim_options *o = &s->options;
    /* Small writes take about 5 ns a byte, so either limit may come first. */
    if (sim_chance(r, 50))
        o->replay_us_max = (int64_t)o->log_bytes_max * sim_between(r, 2, 8) / 1000;
    /* Few clients make small batches. */
    if (sim_chance(r, 85))
        o->compress_log_from_bytes = sim_chance(r, 80) ? 1 : LOG_BUNDLE_BATCH_BYTES_MIN;
}

static void draw_dynamodb(struct sim *s, struct prng *r)
{
    struct sim_options *o = &s->options;
    o->stream_delay_us = sim_chance(r, 90) ? 0 : sim_between(r, SECOND / 10, SECOND);
    o->expiry_interval_us = sim_between(r, SECOND / 10, 2 * SECOND);
}

void sim_options_draw(struct sim *s, const struct mix_wish *wish)
{
    struct sim_options *o = &s->options;
    struct prng r;
    prng_init(&r, s->seed ^ 0x0907);
    *o = (struct sim_options){.mix = sim_large ? mix_of_large(s->seed) : mix_draw(wish, &r)};
    o->oracle = sim_has(s, MIX(ORACLE));
    draw_nodes(s, &r);
    if (sim_has(s, MIX(RUNS)))
        draw_runs(s, &r);
    draw_clocks(s, &r);
    draw_load(s, &r);
    draw_rates(s, &r);
    if (sim_large)
        draw_large(s, &r);
    else
        draw_cluster(s, &r);
    draw_purges(s, &r);
    draw_mishaps(s, &r);
    draw_log(s, &r);
    o->always_speculates = sim_chance(&r, 15);
    o->paxos_grace_s = (int64_t)(s->seed % 3);
    if (sim_has(s, MIX(DYNAMODB)))
        draw_dynamodb(s, &r);
    plant_options(o);
    if (sim_has(s, MIX(PRESSURE)))
        pressure_options(s);
    if (sim_has(s, MIX(SHARES)))
        shares_options(s);
    if (sim_has(s, MIX(DELETIONS)))
        deletions_options(s);
    if (sim_has(s, MIX(REHEARSAL)))
        rehearsal_options(s);
    if (sim_has(s, MIX(DROPS)))
        drops_options(s);
}
