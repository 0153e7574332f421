/* Bugs that would seldom show are looked for where they can. plants.def says which features their
 * runs have; here the cluster and the numbers are set. So are they for --until. */
#include "tests/sim/deletions.h"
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

/* So many clients spread so many operations over about that time. */
static void set_load(struct sim_options *o, uint32_t clients, uint32_t operations, int64_t seconds)
{
    o->clients_count = clients;
    o->operations = operations;
    o->think_us = seconds * 1000000 * clients / operations;
}

/* Any replica that lacks an acknowledged write makes some read wrong. */
static void trust_each_replica(struct sim_options *o)
{
    o->write_level = CL_ALL;
    o->read_level = CL_ONE;
    o->clients_in_one_dc = o->read_repair = false;
    o->weak_percent = 0;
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

/* Many writes are on one replica only, which may be the node that leaves. */
static void leave_with_few_copies(struct sim_options *o)
{
    make_small(o, 4);
    set_load(o, 4, 400, 15);
    o->hints = o->read_repair = false;
    o->write_level = CL_ONE;
    o->read_level = CL_ALL;
    o->every_us[MIX_OUTAGES] = 500000;
    o->late_us = 10000000;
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

/* Nodes die together, and for long; nothing but hints brings them what they missed, and those are
 * held back. */
static void come_back_behind(struct sim_options *o)
{
    make_small(o, o->nodes_count);
    o->read_repair = false;
    o->weak_percent = 0;
    set_load(o, 4, 1000, 60);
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
    keep_quiet(o, 3, 15000, 10000);
    o->every_us[MIX_CLOGS] = 400000;
}

/* A node dies with a batch of which it is one of two replicas, the other being out of reach. */
static void orphan_batches(struct sim_options *o)
{
    keep_quiet(o, 4, 300, 300000);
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

/* Three datacenters with one replica each, so that first attempts are offers. */
static void offer_far(struct sim_options *o)
{
    make_small(o, 3);
    set_load(o, 6, 800, 30);
    o->dcs_count = 3;
    o->dc_latency_us = 30000;
    for (uint8_t i = 0; i < 3; i++) {
        o->node_dc[i] = i;
        o->factor[i] = 1;
    }
}

/* The datacenters are so far apart that contention would excuse a timeout, but there is little. */
static void work_alone_and_far(struct sim_options *o)
{
    o->dc_latency_us = 40000;
    o->clients_count = 1;
    o->think_us = 300000;
}

static void flush_seldom(struct sim_options *o)
{
    o->memtable_bytes_max = 1 << 24;
}

static void fill_the_log(struct sim_options *o)
{
    o->segment_bytes = 1 << 14;
    o->log_bytes_max = 2 * o->segment_bytes;
    o->operations = 3000;
}

/* Each replica is believed, and one loses a data file whose rows have left the commit log. */
static void read_at_one(struct sim_options *o)
{
    make_small(o, 3);
    trust_each_replica(o);
    set_load(o, 8, 800, 10);
    o->plots = true;
    o->every_us[MIX_DAMAGE] = 5000000;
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
    set_load(o, 8, 600, 60);
}

/* Most ranges get another replica with each move. */
static void move_often(struct sim_options *o)
{
    make_small(o, 4);
    o->factor[0] = 1;
    set_load(o, 8, 1000, 4);
    trust_each_replica(o);
    o->dc_latency_us = 0;
    o->every_us[MIX_MOVES] = 50000;
}

static void mend_by_reads(struct sim_options *o)
{
    o->hints = false;
    o->read_repair = true;
}

/* A node often loses power while writes wait for a slow sync, and between flushes. */
static void crash_while_writing(struct sim_options *o)
{
    set_load(o, 8, 1000, 2);
    o->sync_mode = SYNC_GROUP;
    o->sync_us_max = 5000;
    o->segment_bytes = 1 << 14;
    o->log_bytes_max = 4 * o->segment_bytes;
    o->every_us[MIX_KILLS] = 300000;
}

/* Replicas miss writes while they are down, and only the final repair brings them. */
static void miss_writes_for_good(struct sim_options *o)
{
    make_small(o, 3);
    set_load(o, 4, 300, 8);
    o->hints = o->read_repair = false;
    o->every_us[MIX_KILLS] = 1000000;
    o->every_us[MIX_REPAIRS] = 0;
}

/* Connections often break with requests in flight, and only reads repair the replicas. */
static void reset_often(struct sim_options *o)
{
    make_small(o, 4);
    set_load(o, 8, 1000, 3);
    mend_by_reads(o);
    o->latency_us_max = 3000;
    o->every_us[MIX_RESETS] = 10000;
}

/* A read that needs a round trip for every few tombstones runs out of time. */
static void read_tombstones_far(struct sim_options *o)
{
    o->has_queue = true;
    o->dc_latency_us = 100000;
    o->write_level = CL_ONE;
    o->read_level = CL_ALL;
    o->clients_in_one_dc = false;
}

/* Flushes are frequent, and background jobs are slow enough to overlap them. */
static void flush_during_jobs(struct sim_options *o)
{
    set_load(o, 8, 800, 1);
    o->memtable_bytes_max = 1 << 13;
    o->sync_us_max = 5000;
    o->runs.slice_rows = 2;
    if (o->mix & MIX(NODETOOL))
        o->every_us[MIX_NODETOOL] = 20000;
}

/* A node joins under load, and becomes the only replica of its ranges. */
static void join_single_replicas(struct sim_options *o)
{
    make_small(o, 2);
    o->factor[0] = 1;
    set_load(o, 4, 500, 8);
}

/* The replication goes from one replica to three and back. */
static void raise_from_one(struct sim_options *o)
{
    make_small(o, 3);
    o->factor[0] = 1;
    o->every_us[MIX_REPLICATION] = 3000000;
    set_load(o, 8, 800, 16);
}

/* Nodes are cut off for long during a join, and go on with writes of which nobody keeps hints. */
static void join_while_cut_off(struct sim_options *o)
{
    make_small(o, 4);
    o->late_nodes = 1;
    o->late_us = 15000000;
    o->hints = o->read_repair = false;
    o->pass_over_us = 1000000;
    o->plots = true;
    o->write_level = CL_ONE;
    o->read_level = CL_ALL;
    o->every_us[MIX_PARTITIONS] = 5000000;
    set_load(o, 8, 500, 40);
}

/* Clients write throughout a join, in which changes and their log rows have different replicas. */
static void join_under_load(struct sim_options *o)
{
    make_small(o, 4);
    o->factor[0] = 2;
    set_load(o, 8, 800, 10);
    trust_each_replica(o);
}

/* Between two changes of the replication there is time for deletions to be forgotten. */
static void lose_and_regain_ranges(struct sim_options *o)
{
    forget_soon(o);
    o->num_tokens = 1;
    o->every_us[MIX_REPLICATION] = 14000000;
    o->every_us[MIX_REPAIRS] = 1000000;
}

/* Transactions have different leaders and voters, so that one can pass between the steps of
 * another. */
static void overtake_transactions(struct sim_options *o)
{
    make_small(o, 6);
    set_load(o, 4, 500, 4);
    o->protocol_version = 5;
}

/* Nodes are out of reach until requests have timed out. */
static void fail_for_long(struct sim_options *o)
{
    make_small(o, 3);
    set_load(o, 8, 600, 60);
    o->always_speculates = false;
    o->every_us[MIX_PARTITIONS] *= 2;
}

/* Sweeps are frequent, and take so many slow steps that new runs are written meanwhile. */
static void flush_during_sweeps(struct sim_options *o)
{
    flush_during_jobs(o);
    set_load(o, 8, 600, 12);
    o->node_shards[0] = o->node_loops[0] = 1;
    o->runs.dense_permille = 64000;
    o->runs.dense_block_bytes = 1 << 20;
    o->runs.age_max_s = 1;
    o->sync_us_max = 30000; /* with 50 ms, writes time out in some seeds */
}

/* Writes reach only some of their replicas during a join. */
static void join_with_lost_writes(struct sim_options *o)
{
    join_single_replicas(o);
    set_load(o, 8, 1000, 10);
    o->hints = false;
    o->latency_us_max = 3000;
    o->every_us[MIX_RESETS] = 20000;
}

/* Leaders lose messages and are held up, so that other nodes finish their transactions. */
static void leave_to_finishers(struct sim_options *o)
{
    overtake_transactions(o);
    set_load(o, 8, 1000, 10);
    o->factor[0] = 2;
    o->latency_us_max = o->latency_us_min + 200;
    o->every_us[MIX_RESETS] = 10000;
}

/* The clocks of the leaders are as far apart as nodes tolerate. */
static void skew_clocks(struct sim_options *o)
{
    make_small(o, SIM_NODES_FEW);
    set_load(o, 8, 100, 20);
    o->skew_us_max = 4500000;
}

/* Nodes lose power with unsynced updates of counters that are still in use when they return. */
static void lose_counts(struct sim_options *o)
{
    make_small(o, 3);
    set_load(o, 8, 3000, 15);
    o->every_us[MIX_KILLS] = 1000000;
}

/* The load lasts for long enough that deletions are purged during an absence. */
static void stay_away(struct sim_options *o)
{
    make_small(o, 3);
    set_load(o, 2, 500, 85);
}

/* Replicas miss writes, which only hints bring them. */
static void mend_by_hints(struct sim_options *o)
{
    reset_often(o);
    set_load(o, 8, 300, 1);
    o->hints = true;
    o->read_repair = false;
}

/* Connections break while other nodes work on steps of a backup. */
static void reset_during_backups(struct sim_options *o)
{
    make_small(o, 3);
    set_load(o, 4, 400, 30);
    o->every_us[MIX_RESETS] = 30000;
}

static void clone_often(struct sim_options *o)
{
    make_small(o, 3);
    set_load(o, 2, 100, 20);
    o->every_us[MIX_CLONES] = 500000;
}

/* Rows are flushed, and expire before the run ends. */
static void expire_under_load(struct sim_options *o)
{
    set_load(o, 2, 300, 40);
    o->memtable_bytes_max = 1 << 13;
}

/* Many decisions are made, so that some are cut short: see sim_commit_is_sent(). */
static void age_decisions(struct sim_options *o)
{
    drift_apart(o);
    set_load(o, 8, 800, 10);
}

/* A scan gets the replies for later ranges while it works on the rows of earlier ones. */
static void scan_many_ranges(struct sim_options *o)
{
    make_small(o, 5);
    o->factor[0] = 1;
    o->num_tokens = 16;
    o->latency_us_min = 20;
    o->latency_us_max = 30;
    set_load(o, 8, 600, 20);
}

/* Pointers become stale, and old enough to be removed. */
static void keep_directories(struct sim_options *o)
{
    set_load(o, 4, 800, 85);
    o->every_us[MIX_DIRECTORIES] = 0;
}

static void rebuild_often(struct sim_options *o)
{
    make_small(o, 4);
    set_load(o, 6, 1000, 15);
    o->weak_percent = 40;
    o->every_us[MIX_DIRECTORIES] = 700000;
}

/* The stores are checked while single messages are on their way. */
static void watch_pointers(struct sim_options *o)
{
    rebuild_often(o);
    set_load(o, 6, 150, 6);
    o->events_per_pointer_check = 8;
}

/* Replicas miss writes, and nothing but directories' own reads repairs them. */
static void stay_apart(struct sim_options *o)
{
    o->hints = o->read_repair = false;
    set_load(o, 8, 400, 80);
    o->every_us[MIX_PARTITIONS] = 6000000;
}

/* Failed writes reach their only replica as hints, when the load has ended. */
static void deliver_late(struct sim_options *o)
{
    make_small(o, 3);
    o->factor[0] = 1;
    o->hints = o->holds_hints = true;
    set_load(o, 8, 250, 80);
    o->every_us[MIX_PARTITIONS] = 4000000;
}

/* Commits are lost just before a lull, and no other fault makes repairs fail. */
static void lose_commits(struct sim_options *o)
{
    drift_apart(o);
    set_load(o, 2, 200, 1);
    o->every_us[MIX_PARTITIONS] = o->every_us[MIX_PAUSES] = o->every_us[MIX_RESETS] = 0;
    o->skew_us_max = 0;
}

static void rebuild_apart(struct sim_options *o)
{
    rebuild_often(o);
    stay_apart(o);
}

static void rebuild_before_hints(struct sim_options *o)
{
    rebuild_often(o);
    deliver_late(o);
}

static void remove_apart(struct sim_options *o)
{
    make_small(o, 3);
    keep_directories(o);
    stay_apart(o);
}

static void remove_before_hints(struct sim_options *o)
{
    keep_directories(o);
    deliver_late(o);
}

static void remove_with_skew(struct sim_options *o)
{
    keep_directories(o);
    o->skew_us_max = 4000000;
}

/* Clients are left to delete and create a table while one waits for a node that hangs. */
static void change_tables_at_once(struct sim_options *o)
{
    make_small(o, 3);
    set_load(o, SIM_CLIENTS_MAX, 600, 1);
}

static void expire_promptly(struct sim_options *o)
{
    make_small(o, 3);
    set_load(o, 4, 400, 10);
    o->skew_us_max = 0;
    o->expiry_interval_us = 100000;
}

/* Proposals stay with one replica, and later rounds finish some of them: see strike_partition(). */
static void leave_proposals_open(struct sim_options *o)
{
    make_small(o, 3);
    set_load(o, 8, 200, 2);
    o->every_us[MIX_PARTITIONS] = 200000;
}

/* The commits of writes are lost when their table is deleted: see strike_partition(). */
static void delete_under_load(struct sim_options *o)
{
    make_small(o, 5);
    set_load(o, 1, 300, 3);
    o->hints = false;
    o->every_us[MIX_PARTITIONS] = 100000;
}

/* Runs are compacted between frequent repairs, and never swept. */
static void repair_between_compactions(struct sim_options *o)
{
    make_small(o, 3);
    set_load(o, 8, 800, 4);
    runs_let_live(o);
    o->runs.shard_bytes_min = 0;
    o->runs.fan_in = 2;
    o->memtable_bytes_max = 1 << 13;
    o->every_us[MIX_REPAIRS] = 200000;
}

/* A node with a tiny memtable joins under load, when partitions have many old rows. */
static void stream_large_partitions(struct sim_options *o)
{
    join_single_replicas(o);
    set_load(o, 4, 1200, 60);
    o->late_us = 45000000;
    o->memtable_bytes_max = 1 << 13;
}

/* Directories are often replaced while hints wait for an absent node. */
static void outdate_hints(struct sim_options *o)
{
    make_small(o, 3);
    set_load(o, 4, 300, 30);
    o->every_us[MIX_ABSENCES] = o->every_us[MIX_DIRECTORIES] = 1000000;
}

static void kill_during_changes(struct sim_options *o)
{
    set_load(o, 2, 100, 10);
    o->every_us[MIX_KILLS] = 500000;
    o->every_us[MIX_CIDRS] = 20000;
}

/* Many slow Paxos rounds are under way during the whole of a move. */
static void move_far(struct sim_options *o)
{
    set_load(o, SIM_CLIENTS_MAX, 200, 5);
    o->dc_latency_us = 30000;
    o->every_us[MIX_TOKEN_MOVES] = 300000;
}

void plant_options(struct sim_options *o)
{
    static void (*const changes[PLANT_COUNT])(struct sim_options *o) = {
        [PLANT_SNAPSHOT_UNFLUSHED] = flush_seldom,
        [PLANT_LOG_NOT_TRIMMED] = fill_the_log,
        [PLANT_DAMAGE_NOT_REBUILT] = read_at_one,
        [PLANT_PATCH_WITHOUT_HOLE] = read_at_one,
        [PLANT_HINT_DROPPED] = mend_by_hints,
        [PLANT_NO_ANSWER_NO_HINT] = mend_by_hints,
        [PLANT_DIGEST_WITHOUT_TOMBSTONES] = reset_often,
        [PLANT_EMPTIED_AT_LEVEL] = orphan_batches,
        [PLANT_NO_FENCE] = move_often,
        [PLANT_LANE_EPOCH] = move_often,
        [PLANT_OLD_SET_ONLY] = move_often,
        [PLANT_LEAVING_UNSYNCED] = leave_with_few_copies,
        [PLANT_HINTS_TO_OLD] = miss_writes,
        [PLANT_LACKING_PRESENT] = leave_with_the_newest,
        [PLANT_DROPPED_EARLY] = leave_with_the_newest,
        [PLANT_HORIZON_MOVES] = forget_soon,
        [PLANT_NOT_EMPTIED] = lose_and_regain_ranges,
        [PLANT_INCARNATION_UNCHECKED] = empty_tables,
        [PLANT_BEHIND_IGNORED] = come_back_behind,
        [PLANT_OLD_VOTES_DROPPED] = vote_apart,
        [PLANT_FAR_ROWS_IGNORED] = offer_far,
        [PLANT_FAR_SEAL_IGNORED] = offer_far,
        [PLANT_INTENT_OVERTAKEN] = contend,
        [PLANT_INTENT_CARRIED] = overtake_transactions,
        [PLANT_READS_UNLOCKED] = leave_to_finishers,
        [PLANT_WRITTEN_AT_ONCE] = contend,
        [PLANT_NO_WITNESS] = contend,
        [PLANT_AGAIN_AT_ONCE] = contend,
        [PLANT_LOOKS_ONCE] = overtake_transactions,
        [PLANT_LEFTOVERS_STAY] = contend,
        [PLANT_PROPOSAL_LEFT_OPEN] = reset_often,
        [PLANT_FOURTH_PARTITION_UNHEARD] = work_alone_and_far,
        [PLANT_OLD_DECISION_SKIPPED] = age_decisions,
        [PLANT_NOT_WRITTEN_BACK] = drift_apart,
        [PLANT_OUTDATED_TAKEN] = hear_late,
        [PLANT_MENDED_WITHOUT_LOG] = reset_often,
        [PLANT_MISSED_COUNTS] = leave_one_out,
        [PLANT_LOG_NOT_SYNCED] = crash_while_writing,
        [PLANT_ACK_BEFORE_SYNC] = crash_while_writing,
        [PLANT_LOG_TRIMMED_EARLY] = crash_while_writing,
        [PLANT_REPLAY_DROPS] = crash_while_writing,
        [PLANT_RANGE_OFF_BY_ONE] = miss_writes_for_good,
        [PLANT_TOMBSTONE_NOT_SENT] = miss_writes_for_good,
        [PLANT_TIE_REVERSED] = reset_often,
        [PLANT_REPAIR_NEWER] = reset_often,
        [PLANT_ACK_ONE_SHORT] = reset_often,
        [PLANT_COUNTER_SENT_AGAIN] = reset_often,
        [PLANT_STRETCH_HIDES_TOMBSTONE] = reset_often,
        [PLANT_DEAD_ROWS_COUNT] = read_tombstones_far,
        [PLANT_BATCH_NOT_REPLAYED] = orphan_batches,
        [PLANT_COPY_FALLS_BEHIND] = flush_during_jobs,
        [PLANT_SWEEP_VOIDS_NEWER] = flush_during_sweeps,
        [PLANT_COPIED_IN_PART] = join_single_replicas,
        [PLANT_GIVER_SKIPPED] = join_while_cut_off,
        [PLANT_NO_SPARES] = raise_from_one,
        [PLANT_RECEIPT_STAYS] = join_single_replicas,
        [PLANT_DECIDED_AS_WRITTEN] = leave_proposals_open,
        [PLANT_JOIN_UNSYNCED] = join_single_replicas,
        [PLANT_LOG_ROWS_STRANDED] = join_with_lost_writes,
        [PLANT_LOG_NOT_AWAITED] = join_under_load,
        [PLANT_STALE_CALL_REPLAYED] = contend,
        [PLANT_NO_MAJORITY] = fail_for_long,
        [PLANT_NO_SPECULATION] = fail_for_long,
        [PLANT_NODES_TIME_REFUSED] = skew_clocks,
        [PLANT_COUNTER_ID_KEPT] = lose_counts,
        [PLANT_BACK_LATE_UNTOLD] = stay_away,
        [PLANT_GIVES_UP_ALL] = join_under_load,
        [PLANT_REPAIR_DROPPED] = reset_often,
        [PLANT_FIRST_ANSWER] = reset_often,
        [PLANT_FOUND_BY_FIRST] = reset_often,
        [PLANT_LOST_STEP_SKIPPED] = reset_during_backups,
        [PLANT_TWIN_IGNORED] = clone_often,
        [PLANT_TTL_HASHED_BY_TIME] = expire_under_load,
        [PLANT_PAUSE_LOSES_ROWS] = scan_many_ranges,
        [PLANT_PURGED_UNWRITTEN] = lose_commits,
        [PLANT_POINTER_TRUSTED] = keep_directories,
        [PLANT_POINTER_NOT_AWAITED] = watch_pointers,
        [PLANT_POINTER_AT_ONE] = watch_pointers,
        [PLANT_DIRECTORY_UNFENCED] = rebuild_often,
        [PLANT_SCAN_AT_QUORUM] = rebuild_apart,
        [PLANT_SCAN_UNREPAIRED] = rebuild_apart,
        [PLANT_HINT_UNPOINTED] = rebuild_before_hints,
        [PLANT_DROPPED_WHILE_READ] = watch_pointers,
        [PLANT_STAMP_OF_CLOCK] = remove_before_hints,
        [PLANT_REMOVED_FOR_OLDER] = remove_before_hints,
        [PLANT_REMOVED_BY_QUORUM] = remove_apart,
        [PLANT_REMOVED_AT_NOW] = remove_with_skew,
        [PLANT_UNKNOWN_AS_REFUSED] = leave_proposals_open,
        [PLANT_ITEM_READ_AT_ONE] = reset_often,
        [PLANT_DROP_UNSETTLED] = delete_under_load,
        [PLANT_HINT_BELIEVED] = miss_writes_for_good,
        [PLANT_STALE_CORRECTION] = repair_between_compactions,
        [PLANT_PROTECTION_UNCONFIRMED] = change_tables_at_once,
        [PLANT_DEFINITION_INHERITED] = change_tables_at_once,
        [PLANT_EXPIRY_BY_OLD_SCHEMA] = expire_promptly,
        [PLANT_EXPIRY_BY_WRONG_CLOCK] = expire_promptly,
    };
    for (int bug = 0; bug < PLANT_COUNT; bug++)
        if (plant_is_sought(bug) && changes[bug])
            changes[bug](o);
    static void (*const aims[SITUATION_COUNT])(struct sim_options *o) = {
        [SITUATION_PIECE_OVERFLOWS] = stream_large_partitions,
        [SITUATION_MIXED_COPY_FILLS] = stream_large_partitions,
        [SITUATION_SPARE_COUNTS] = raise_from_one,
        [SITUATION_BATCH_URGENT] = outdate_hints,
        [SITUATION_ROUNDS_OUTDATED] = move_far,
        [SITUATION_CHANGE_DRAINED] = kill_during_changes,
        [SITUATION_VOTE_REPAIRED] = miss_writes_for_good,
    };
    for (int what = 0; what < SITUATION_COUNT; what++)
        if (coverage_seeks(what) && aims[what])
            aims[what](o);
}
