/* Looks into the nodes for the profile `deletions`. The results steer a history and decide which
 * pair it has reached. They never decide what a read may return. */
#include "cql/schema/rounds.h"
#include "repair/local.h"
#include "server/paxos/cells.h"
#include "storage/cursor.h"
#include "tests/sim/deletions_priv.h"

struct token hunt_token(const struct hunt *h, uint32_t partition)
{
    uint8_t key[4];
    store_be32(key, h->first_key + partition);
    return token_of_key(bytes_of(key, sizeof key));
}

uint32_t hunt_replicas(struct hunt *h, uint32_t partition)
{
    const struct view *v = hunt_draw_node(h, ALL_NODES)->machines.shards[0].host.coord.view;
    struct replicas all;
    uint32_t nodes = 0;
    replicas_in(v, schema_keyspace(v->schema, bytes_str("ks")), hunt_token(h, partition), &all);
    for (uint16_t i = 0; i < all.count; i++)
        nodes |= 1u << sim_node_at(v->members[all.nodes[i]].internode);
    return nodes;
}

uint32_t hunt_nodes_down(const struct hunt *h)
{
    uint32_t nodes = 0;
    for (uint32_t i = 0; i < h->sim->options.nodes_count; i++)
        nodes |= (uint32_t)!h->sim->nodes[i].up << i;
    return nodes;
}

struct sim_node *hunt_draw_node(struct hunt *h, uint32_t nodes)
{
    struct sim_node *chosen = NULL;
    for (uint32_t i = 0, seen = 0; i < h->sim->options.nodes_count; i++)
        if ((nodes >> i & 1) && h->sim->nodes[i].up && hunt_between(h, 0, seen++) == 0)
            chosen = &h->sim->nodes[i];
    return chosen;
}

struct sim_node *hunt_take_node(struct hunt *h, uint32_t *nodes)
{
    struct sim_node *n = hunt_draw_node(h, *nodes);
    if (n)
        *nodes &= ~(1u << n->index);
    return n;
}

static const struct table *table_for(const struct schema *schema, enum target_form form)
{
    switch (form) {
    case AS_ROW:
    case AS_TOMBSTONE: return schema_table(schema, bytes_str("ks"), bytes_str("t"));
    case AS_HINT: return local_hints_table(schema);
    case AS_BATCH: return local_batches_table(schema);
    default: return rounds_of(schema, bytes_str("ks"));
    }
}

/* An overwrite with a TTL counts as one. */
static bool is_tombstone(const struct op *op)
{
    struct row row;
    if (op->kind != OP_ROW)
        return op->kind == OP_PARTITION_DELETION || op->kind == OP_RANGE_TOMBSTONE;
    ensure(row_decode(op->body, &row) == OK);
    return !deletion_is_none(row.deletion) || has_marker(op->body, bytes_str(OVERWRITTEN));
}

/* The deletion of the target is the only one in its partition. */
static bool is_target(const struct hunt *h, const struct table *t, const struct result_ops *at,
                      enum target_form form)
{
    struct bytes marker = bytes_str(h->rows[TARGET].value);
    if (form == AS_TOMBSTONE)
        return is_tombstone(&at->op) && load_be32(at->pk.p) == h->first_key;
    if (at->op.kind != OP_ROW || !has_marker(at->op.body, marker))
        return false;
    if (!table_is_rounds(t))
        return true;
    struct round_state state = {0};
    ensure(cells_get_state(t, at->op.body, &state) == OK);
    if (form == AS_DECISION)
        return has_marker(state.committed.mutation, marker);
    const struct proposal *open = round_state_open(&state);
    return open && has_marker(open->mutation, marker) &&
           proposal_is_intent(open) == (form == AS_INTENT);
}

static bool shard_has_target(const struct hunt *h, const struct shard *shard, enum target_form form)
{
    const struct table *t = table_for(shard->host.schema, form);
    if (t == NULL)
        return false;
    struct read_command all = read_command_of_table(t, wall_s(shard->host.now.wall));
    struct read_budget budget = {.rows_max = 1000, .bytes_max = 1 << 20, .scanned_max = UINT32_MAX};
    struct cursor c = {0};
    bool is_found = false;
    all.with_tombstones = form == AS_TOMBSTONE || form == AS_ROW; /* it may have expired */
    for (cursor_aim(&c, shard->store, all, budget, CURSOR_ALL); cursor_next_chunk(&c);)
        for (struct result_ops at = result_ops(buf_bytes(&c.chunk)); result_next_op(&at);)
            is_found |= is_target(h, t, &at, form);
    ensure(cursor_close(&c) == OK);
    return is_found;
}

uint32_t hunt_find_target(struct hunt *h, enum target_form form)
{
    uint32_t nodes = 0;
    for (uint32_t i = 0; i < h->sim->options.nodes_count; i++) {
        const struct sim_node *n = &h->sim->nodes[i];
        for (uint16_t k = 0; n->up && k < n->node.topology.shards; k++)
            nodes |= (uint32_t)shard_has_target(h, &n->machines.shards[k], form) << i;
    }
    return nodes;
}
