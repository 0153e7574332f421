/* What must hold of the nodes themselves, whatever clients see. */
#include "repair/local.h"
#include "storage/cursor.h"
#include "tests/sim/sim.h"

enum { INBOX_MAX = 20000, LOG_TIMES = 4, LANE_BYTES_MAX = 32 << 20 };
/* All that a cut network has held back is logged at once, before a flush can follow. */
enum { LOG_BURST_US = 200 * 1000 };

static void check_lanes(struct sim *s, const struct sim_node *n)
{
    for (uint32_t k = 0; k < n->threads_count; k++) {
        struct lane_stats st = {0};
        if (n->threads[k].turn.lane)
            lane_stats(n->threads[k].turn.lane, &st);
        if (st.queued_bytes > LANE_BYTES_MAX || st.pending > INBOX_MAX || st.serving > INBOX_MAX)
            sim_fail(s, "node %u: a lane holds %zu bytes, waits for %zu and serves %zu requests",
                     n->index, st.queued_bytes, st.pending, st.serving);
    }
}

void check_bounds(struct sim *s)
{
    for (uint32_t i = 0; i < s->options.nodes_count; i++) {
        struct sim_node *n = &s->nodes[i];
        if (!n->up)
            continue;
        for (uint32_t k = 0; k < n->threads_count; k++)
            if (n->threads[k].inbox_count > INBOX_MAX)
                sim_fail(s, "node %u: %zu messages wait for a thread", i,
                         n->threads[k].inbox_count);
        /* Each start begins a segment, and a slow disk takes its time to make them needless. */
        size_t log_max =
            LOG_TIMES * s->options.log_bytes_max + 2 * n->kills * s->options.segment_bytes;
        if (sim_has(s, MIX(STUCK))) /* while jobs stand still only the memtables set a bound */
            log_max += LOG_TIMES * s->options.memtable_bytes_max;
        if (commitlog_bytes(n->machines.log) <= log_max)
            n->log_long_us = 0;
        else if (n->log_long_us == 0)
            n->log_long_us = s->now_us;
        else if (s->now_us - n->log_long_us > LOG_BURST_US)
            sim_fail(s, "node %u: the log takes %zu bytes", i, commitlog_bytes(n->machines.log));
        check_lanes(s, n);
        size_t memtables = 0, shards = n->node.topology.shards;
        for (uint16_t k = 0; k < shards; k++) {
            const struct execute_host *h = &n->machines.shards[k].host;
            if (h->requests_bytes + h->callers_bytes > 4 * n->node.limits.memory_bytes_max)
                sim_fail(s, "node %u, shard %u: requests take %zu bytes", i, k,
                         h->requests_bytes + h->callers_bytes);
            struct store_stats st;
            store_stats(n->machines.shards[k].store, &st);
            memtables += st.memtable_bytes + st.frozen_bytes;
        }
        /* Above the bound: the pieces in which memtables take memory, and replayed logs. */
        if (memtables > shards * (4 * s->options.memtable_bytes_max + (1 << 20)))
            sim_fail(s, "node %u: memtables take %zu bytes", i, memtables);
    }
}

void check_schema_agreement(struct sim *s)
{
    const struct schema *first = s->nodes[0].machines.shards[0].host.schema;
    for (uint32_t i = 0; i < s->options.nodes_count; i++)
        for (uint16_t k = 0; k < s->nodes[i].node.topology.shards; k++) {
            const struct schema *other = s->nodes[i].machines.shards[k].host.schema;
            if (memcmp(&first->version, &other->version, sizeof first->version) != 0)
                sim_fail(s, "node %u, shard %u has another schema than node 0, shard 0", i, k);
        }
}

void check_members(struct sim *s)
{
    for (uint32_t i = 0; i < s->options.nodes_count && !s->options.oracle; i++) {
        const struct metadata_state *m =
            metadata_current(control_metadata(s->nodes[i].machines.control));
        if (m == NULL || m->members_count != s->options.nodes_count || m->changes.count)
            sim_fail(s, "node %u: %u members, %u changes of membership wait, step %u", i,
                     m ? m->members_count : 0, m ? m->changes.count : 0u,
                     m ? (unsigned)m->changes.step : 0u);
    }
}

void check_stuck(struct sim *s, const struct sim_node *n)
{
    for (uint32_t i = 0; i < s->options.nodes_count; i++) {
        const struct view *v = s->nodes[i].machines.shards[0].host.coord.view;
        const struct member *m = view_member_by_id(v, &n->node.host_id);
        if (i != n->index && !(m->up && member_has(m, TROUBLE_STUCK)))
            sim_fail(s, "node %u has node %u, which is stuck, as %s", i, n->index,
                     m->up ? "not stuck" : "down");
    }
}

void check_unreached(struct sim *s, const struct sim_node *n)
{
    for (uint32_t i = 0; i < s->options.nodes_count; i++) {
        const struct view *v = s->nodes[i].machines.shards[0].host.coord.view;
        if (i != n->index && view_member_by_id(v, &n->node.host_id)->up)
            sim_fail(s, "node %u has node %u as up, and cannot connect to it", i, n->index);
    }
}

void check_well(struct sim *s)
{
    for (uint32_t i = 0; i < s->options.nodes_count; i++)
        if (s->nodes[i].machines.shards[0].host.coord.view->has_lagging)
            sim_fail(s, "node %u has a node as slow or stuck, long after the cause", i);
}

bool sim_cluster_is_whole(const struct sim *s)
{
    uint32_t count = s->options.nodes_count - (s->phase == SIM_SETUP ? s->options.late_nodes : 0);
    for (uint32_t i = 0; i < count; i++) {
        const struct sim_node *n = &s->nodes[i];
        if (!n->up || (!s->options.oracle && !control_is_ready(n->machines.control)))
            return false;
        for (uint16_t k = 0; k < n->node.topology.shards; k++) {
            const struct view *v = n->machines.shards[k].host.coord.view;
            if (v->members_count != count)
                return false;
            for (uint32_t m = 0; m < v->members_count; m++)
                if (!v->members[m].up)
                    return false;
        }
    }
    return true;
}

static bool is_empty(const struct shard *shard, const struct table *t)
{
    struct read_budget budget = {.rows_max = 1, .bytes_max = 1 << 20, .scanned_max = UINT32_MAX};
    struct cursor c = {0};
    cursor_aim(&c, shard->store, read_command_of_table(t, wall_s(shard->host.now.wall)), budget,
               CURSOR_ALL);
    bool has_row = cursor_next(&c);
    return cursor_close(&c) == OK && !has_row;
}

static bool has_hints_or_batches(const struct shard *shard)
{
    const struct schema *schema = shard->host.schema;
    return !is_empty(shard, local_hints_table(schema)) ||
           !is_empty(shard, local_batches_table(schema));
}

bool sim_has_hints_or_batches(const struct sim *s)
{
    for (uint32_t i = 0; i < s->options.nodes_count; i++) {
        const struct sim_node *n = &s->nodes[i];
        for (uint16_t k = 0; n->up && !n->ghost && k < n->node.topology.shards; k++)
            if (has_hints_or_batches(&n->machines.shards[k]))
                return true;
    }
    return false;
}

static bool shard_has_settled(struct sim_node *n, const struct shard *shard)
{
    return shard->host.requests_count == 0 && shard_parts_are_idle(shard) &&
           !has_hints_or_batches(shard) && !sim_transaction_leftover(n, shard);
}

bool sim_cluster_has_settled(struct sim *s)
{
    if (!sim_cluster_is_whole(s) || sim_is_changing(s) || s->move_step)
        return false;
    for (uint32_t i = 0; i < s->options.nodes_count; i++) {
        struct sim_node *n = &s->nodes[i];
        if (!sim_is_calm_since(n, s->now_us))
            return false;
        for (uint16_t k = 0; k < n->node.topology.shards; k++)
            if (!shard_has_settled(n, &n->machines.shards[k]))
                return false;
    }
    return true;
}
