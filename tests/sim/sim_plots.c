/* Faults that are timed to meet a change of members: see faults.h. */
#include "server/cluster/metadata/change.h"
#include "tests/sim/faults.h"

enum { STAGE_CUT = 1, STAGE_LOST };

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
    return sim_draw_other(leaves);
}

static void lose_and_leave(struct sim *s, struct sim_node *n)
{
    struct sim_node *away = partner(s, n, 0);
    sim_node_kill(n, false);
    n->loses_file = !plant_is_sought(PLANT_DROPPED_EARLY);
    if (!away->up)
        return;
    sim_node_kill(away, false);
    sim_boot_in(away, sim_between(&s->faults, 8000000, 15000000));
}

bool sim_conspire(struct sim *s, struct sim_node *leaves)
{
    if (!sim_has(s, MIX(LOST_FILES)) || s->stage == STAGE_LOST || s->phase != SIM_RUN ||
        s->options.nodes_count < 3)
        return true;
    if (s->now_us < s->stage_at)
        return false;
    if (s->stage == 0 && sim_cluster_is_whole(s) && sim_may_lose(s)) {
        int64_t us = sim_between(&s->faults, 1000000, 3000000) + (s->options.plots ? 20000000 : 0);
        sim_cut_off(partner(s, leaves, 1), us);
        s->stage = STAGE_CUT;
        s->stage_at = s->now_us + us;
    } else if (s->stage == STAGE_CUT && leaves->up && sim_may_lose(s)) {
        lose_and_leave(s, leaves);
        s->stage = STAGE_LOST;
    }
    return false;
}

void sim_cut_from_partners(struct sim_node *n, int64_t us)
{
    const struct view *v = n->machines.shards[0].host.coord.view;
    const struct view_keyspace *k = view_keyspace(v, bytes_str("ks"));
    for (uint32_t p = 0; k && p < SIM_ROWS_PARTITIONS; p++) {
        struct sim_node *partners[SIM_NODES_FEW];
        uint16_t count, partners_count = 0;
        uint8_t key[4];
        bool is_replica = false;
        store_be32(key, p);
        const uint16_t *nodes =
            placement_replicas(k->placement, token_of_key(bytes_of(key, sizeof key)), &count);
        for (uint16_t i = 0; i < count; i++) {
            struct sim_node *replica = node_of(n->sim, &v->members[nodes[i]]);
            is_replica |= replica == n;
            if (replica && replica != n)
                partners[partners_count++] = replica;
        }
        if (is_replica) {
            sim_cut_from(n, partners, partners_count, us);
            return;
        }
    }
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
        if (!n->up || control_view(n->machines.control)->changes.step != CHANGE_COPY ||
            !sim_chance(&s->faults, 10))
            continue;
        int64_t grace_us = (o->gc_grace_s + o->propagation_delay_s) * 1000000ll;
        sim_node_kill(n, false);
        sim_boot_in(n, sim_between(&s->faults, 2 * grace_us, 4 * grace_us));
        return;
    }
    sim_in(s, 20000, strand, NULL, 0);
}

void sim_strands_start(struct sim *s)
{
    if (s->options.strands)
        strand(s, NULL, 0);
}
