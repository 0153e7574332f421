/* Bugs that would seldom show are looked for where they can. plants.def says which features their
 * runs have; here the cluster and the numbers are set. */
#include "tests/sim/sim.h"

/* One datacenter with three replicas, whose nodes have one shard. */
static void make_small(struct sim_options *o, uint32_t nodes)
{
    o->nodes_count = nodes;
    o->dcs_count = 1;
    o->factor[0] = 3;
    o->num_tokens = 4;
    for (uint32_t i = 0; i < nodes; i++) {
        o->node_dc[i] = o->node_rack[i] = 0;
        o->node_shards[i] = o->node_loops[i] = 1;
    }
    o->write_level = o->read_level = CL_QUORUM;
    o->clients_in_one_dc = false;
}

/* Three replicas, which are often cut off from each other, and nothing but requests mends them. */
static void drift_apart(struct sim_options *o)
{
    make_small(o, 3);
    o->hints = false;
    o->read_repair = true;
    o->weak_percent = 40;
    o->every_us[MIX_PARTITIONS] = o->every_us[MIX_PAUSES] = o->every_us[MIX_RESETS] = 1000000;
}

/* One write in two is on one replica only, until it is read: one that leaves perhaps. */
static void leave_with_few_copies(struct sim_options *o)
{
    o->hints = o->clients_in_one_dc = false;
    o->write_level = CL_ONE;
    o->read_level = CL_ALL;
    o->every_us[MIX_PARTITIONS] = 500000;
}

/* Nodes join, and miss writes meanwhile that nothing but hints brings them. */
static void miss_writes(struct sim_options *o)
{
    o->hints = true;
    o->read_repair = false;
    o->every_us[MIX_PARTITIONS] = o->every_us[MIX_RESETS] = 2000000;
    o->operations = 1500;
    o->think_us = 3000;
}

/* Nodes die, often and for long; nothing but hints brings them what they missed, and those are held
 * back. */
static void come_back_behind(struct sim_options *o)
{
    make_small(o, o->nodes_count);
    o->read_repair = false;
    o->weak_percent = 0;
    o->every_us[MIX_KILLS] = 5000000;
    o->holds_hints = true;
}

/* Datacenters are cut off from each other, and nothing brings them level but the sync of new
 * votes. */
static void vote_apart(struct sim_options *o)
{
    o->hints = o->read_repair = false;
    o->every_us[MIX_PARTITIONS] = 2000000;
    o->weak_percent = 0;
}

/* Reads mend nothing, and nothing goes wrong by chance: what a planted bug does stays to be
 * seen. */
static void keep_quiet(struct sim_options *o, uint32_t nodes, uint32_t operations, int64_t think_us)
{
    make_small(o, nodes);
    o->skew_us_max = o->weak_percent = 0;
    o->every_us[MIX_KILLS] = 0;
    o->hints = true;
    o->read_repair = false;
    o->clients_count = 2;
    o->operations = operations;
    o->think_us = think_us;
    o->late_nodes = o->late_nodes > 0;
    o->going = o->going > 0;
    o->dying = o->dying ? 1 << o->going : 0;
}

/* One node leaves, and sim_conspire() sees to it that a write is on it and on another one only,
 * which is away. With a token each there are some that gain nothing, for which nobody waits. */
static void leave_with_the_newest(struct sim_options *o)
{
    keep_quiet(o, 6, 5000, 50000);
    o->num_tokens = 1;
    o->hints = false;
    o->plots = true;
    o->clients_count = SIM_CLIENTS_MAX;
}

/* One node leaves while another is away, which then lacks nothing but what it was to get. */
static void leave_one_out(struct sim_options *o)
{
    keep_quiet(o, 6, 800, 100000);
    o->pass_over_us = 2000000;
    o->write_level = CL_ALL;
    o->read_level = CL_ONE;
}

/* Deletions are forgotten within seconds, while replicas change: they do so several times, or a
 * node joins that is away meanwhile. */
static void forget_soon(struct sim_options *o)
{
    keep_quiet(o, 4, 700, 200000);
    o->gc_grace_s = 5;
    o->propagation_delay_s = 2;
    o->every_us[MIX_REPAIRS] = 2000000;
    o->strands = o->late_nodes;
    o->late_us = 15000000;
}

/* Writes are still on their way to a replica when their table is emptied. */
static void empty_tables(struct sim_options *o)
{
    keep_quiet(o, 3, 600, 50000);
    o->every_us[MIX_CLOGS] = 200000;
}

/* A node dies with a batch of which it is one of two replicas, the other being out of reach. */
static void orphan_batches(struct sim_options *o)
{
    keep_quiet(o, 5, 1000, 100000);
    o->factor[0] = 2;
    o->clients_count = SIM_CLIENTS_MAX;
}

/* Many clients on the same rows, in a small cluster whose messages are held up. */
static void contend(struct sim_options *o)
{
    make_small(o, 4);
    o->clients_count = SIM_CLIENTS_MAX;
    o->operations = 800;
    o->think_us = o->think_us % 30000 / 4;
    o->protocol_version = 5;
    o->hints = false;
    o->latency_us_min = 50;
    o->latency_us_max = 3000;
    o->every_us[MIX_KILLS] /= 4;
    o->every_us[MIX_CLOGS] /= 8;
    o->every_us[MIX_RESETS] = 50000;
}

/* The datacenters are so far apart that contention would excuse a timeout, but there is little. */
static void work_alone_and_far(struct sim_options *o)
{
    o->dc_latency_us = 40000;
    o->clients_count = 1;
    o->think_us = 300000;
}

static void fill_the_log(struct sim_options *o)
{
    o->segment_bytes = 1 << 14;
    o->log_bytes_max = 2 * o->segment_bytes;
    o->operations = 3000;
}

/* Each replica is believed. */
static void read_at_one(struct sim_options *o)
{
    o->write_level = CL_ALL;
    o->read_level = CL_ONE;
    o->clients_in_one_dc = false;
    o->clients_count = SIM_CLIENTS_MAX;
    o->operations = 2000;
    o->think_us = 20000;
    o->every_us[MIX_DAMAGE] = 3000000;
    o->memtable_bytes_max = 1 << 13;
    o->segment_bytes = 1 << 14;
    o->log_bytes_max = 2 * o->segment_bytes;
}

/* Nothing goes wrong but that nodes hear late of an ALTER: see workload_edges.c. */
static void hear_late(struct sim_options *o)
{
    make_small(o, 3);
    o->every_us[MIX_PAUSES] = 0;
    o->weak_percent = 0;
    sim_options_last(o, 60000000);
}

static void move_often(struct sim_options *o)
{
    o->every_us[MIX_MOVES] = 50000;
    o->operations = 1000;
}

static void mend_by_hints(struct sim_options *o)
{
    o->hints = true;
}

static void mend_by_reads(struct sim_options *o)
{
    o->hints = false;
    o->read_repair = true;
}

void plant_options(struct sim_options *o)
{
    static void (*const changes[PLANT_COUNT])(struct sim_options * o) = {
        [PLANT_LOG_NOT_TRIMMED] = fill_the_log,
        [PLANT_DAMAGE_NOT_REBUILT] = read_at_one,
        [PLANT_HINT_DROPPED] = mend_by_hints,
        [PLANT_NO_ANSWER_NO_HINT] = mend_by_hints,
        [PLANT_DIGEST_WITHOUT_TOMBSTONES] = mend_by_reads,
        [PLANT_EMPTIED_AT_LEVEL] = orphan_batches,
        [PLANT_NO_FENCE] = move_often,
        [PLANT_LANE_EPOCH] = move_often,
        [PLANT_OLD_SET_ONLY] = move_often,
        [PLANT_LEAVING_UNSYNCED] = leave_with_few_copies,
        [PLANT_HINTS_TO_OLD] = miss_writes,
        [PLANT_LACKING_PRESENT] = leave_with_the_newest,
        [PLANT_DROPPED_EARLY] = leave_with_the_newest,
        [PLANT_HORIZON_MOVES] = forget_soon,
        [PLANT_NOT_EMPTIED] = forget_soon,
        [PLANT_INCARNATION_UNCHECKED] = empty_tables,
        [PLANT_BEHIND_IGNORED] = come_back_behind,
        [PLANT_OLD_VOTES_DROPPED] = vote_apart,
        [PLANT_INTENT_OVERTAKEN] = contend,
        [PLANT_INTENT_CARRIED] = contend,
        [PLANT_READS_UNLOCKED] = contend,
        [PLANT_WRITTEN_AT_ONCE] = contend,
        [PLANT_NO_WITNESS] = contend,
        [PLANT_AGAIN_AT_ONCE] = contend,
        [PLANT_LOOKS_ONCE] = contend,
        [PLANT_LEFTOVERS_STAY] = contend,
        [PLANT_FOURTH_PARTITION_UNHEARD] = work_alone_and_far,
        [PLANT_OLD_DECISION_SKIPPED] = drift_apart,
        [PLANT_NOT_WRITTEN_BACK] = drift_apart,
        [PLANT_OUTDATED_TAKEN] = hear_late,
        [PLANT_MENDED_WITHOUT_LOG] = drift_apart,
        [PLANT_MISSED_COUNTS] = leave_one_out,
    };
    for (int bug = 0; bug < PLANT_COUNT; bug++)
        if (plant_is_sought(bug) && changes[bug])
            changes[bug](o);
}
