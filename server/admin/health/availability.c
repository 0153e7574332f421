/* See availability.h. A ring has tens of thousands of ranges, but a level depends only on the
 * datacenters and the states of a range's replicas. Each such pattern is judged once. The walk runs
 * in every /metrics scrape, so it reads the placement directly and identifies a pattern by a 64-bit
 * hash, without sorting the replicas. */
#include "server/admin/health/availability.h"

#include "server/coord/replicas.h"

/* The traits of a replica are these flags, with the index of its datacenter above them. */
enum { UP = 1, DEPENDABLE = 2, BEFORE = 4, AFTER = 8, STOPPING = 16, DC_SHIFT = 5 };

static uint32_t traits_of(const struct view *v, uint32_t node, const member_number *stopping)
{
    const struct member *m = &v->members[node];
    bool is_dependable = m->up && m->lacks != LACKS_ROWS && !member_has(m, TROUBLE_STUCK) &&
                         !member_has(m, TROUBLE_FULL);
    bool is_stopping = false;
    for (; *stopping != MEMBER_NONE; stopping++)
        is_stopping |= *stopping == m->number;
    return (uint32_t)v->ring->nodes[node].dc_index << DC_SHIFT | (m->up ? UP : 0) |
           (is_dependable ? DEPENDABLE : 0) | (is_stopping ? STOPPING : 0);
}

/* Returns the traits of replica i of a range whose replicas are in these sets. */
static uint32_t in_sets(uint32_t traits, struct placement_sets sets, uint16_t i)
{
    return traits | (sets.before & bit(i) ? BEFORE : 0) | (sets.after & bit(i) ? AFTER : 0);
}

/* The ranges whose replicas have the same traits, in any order. */
struct pattern {
    struct pattern *next;
    uint64_t key; /* the sum of the hashes of the traits */
    uint32_t ranges;
    /* One of the ranges, and the traits of its replicas. */
    struct replicas example;
    uint32_t traits[REPLICAS_MAX];
    /* A bit for each replica of the example. */
    uint32_t needed, always_needed;
};

static void count_quorum(uint16_t cl, const struct replicas *all, uint32_t ranges,
                         struct quorum_ranges *out)
{
    uint32_t up = replicas_up(all);
    bool is_at_risk = false;
    if ((level_voters(cl, all) & ~up) == 0)
        return;
    for (uint16_t i = 0; i < all->count; i++)
        is_at_risk |= !level_reached(cl, all, up & ~bit(i), false);
    if (!level_reached(cl, all, up, false))
        out->lost += ranges;
    else if (is_at_risk)
        out->at_risk += ranges;
}

static void judge_levels(struct replicas all, uint32_t ranges, struct availability *result)
{
    const struct ring *ring = all.view->ring;
    uint32_t up = replicas_up(&all);
    count_quorum(CL_QUORUM, &all, ranges, &result->quorum);
    for (uint32_t d = 0; d < ring->dcs_count; d++) {
        struct dc_availability *dc = &result->dcs[d];
        all.local_dc = ring->dcs[d].name;
        count_quorum(CL_LOCAL_QUORUM, &all, ranges, &dc->local_quorum);
        for (uint16_t cl = 0; cl < CL_COUNT; cl++) {
            if ((dc->never_met & bit(cl)) || level_reached(cl, &all, up, true))
                continue;
            dc->unmet |= bit(cl);
            dc->never_met |= level_is_possible(cl, &all, 0) ? 0 : bit(cl);
        }
    }
}

/* Returns a bit for each replica of the example that is needed. Replicas that are to be stopped do
 * not count, and neither do those that lack a trait of `required`. */
static uint32_t find_needed(const struct pattern *p, uint32_t required)
{
    struct replicas all = p->example;
    uint32_t absent = 0, needed = 0;
    for (uint16_t k = 0; k < all.count; k++)
        absent |= (p->traits[k] & (required | STOPPING)) == required ? 0 : bit(k);
    for (uint16_t k = 0; k < all.count; k++) {
        all.local_dc = all.view->ring->dcs[p->traits[k] >> DC_SHIFT].name;
        if (!level_is_possible(CL_LOCAL_QUORUM, &all, absent | bit(k)))
            needed |= bit(k);
    }
    return needed;
}

/* Marks the nodes of a range that have the traits of these replicas of the example. */
static void mark(const struct pattern *p, uint32_t replicas, const uint16_t *nodes,
                 const uint32_t *traits, bool *members)
{
    for (; replicas; replicas &= replicas - 1)
        for (uint16_t k = 0; k < p->example.count; k++)
            members[nodes[k]] |= traits[k] == p->traits[__builtin_ctz(replicas)];
}

struct availability availability_of(const struct view *v, const struct keyspace *ks,
                                    const member_number *stopping, struct arena *a)
{
    struct availability result = {.dcs = arena_array(a, struct dc_availability, v->ring->dcs_count),
                                  .is_needed = arena_array(a, bool, v->members_count),
                                  .is_always_needed = arena_array(a, bool, v->members_count)};
    const struct placement *placed = view_keyspace(v, ks->name)->placement;
    uint32_t *of_node = arena_array(a, uint32_t, v->members_count);
    uint64_t *hashes = arena_array(a, uint64_t, v->ring->dcs_count << DC_SHIFT);
    struct prng random;
    struct map known = {0};
    struct pattern *patterns = NULL, *p = NULL;
    for (uint32_t i = 0; i < v->members_count; i++)
        of_node[i] = traits_of(v, i, stopping);
    /* Random values keep the sums of different patterns apart, which a simple hash does not. */
    prng_init(&random, 1);
    for (uint32_t i = 0; i < v->ring->dcs_count << DC_SHIFT; i++)
        hashes[i] = prng_u64(&random);
    for (uint32_t i = 0; i < placed->ring->tokens_count; i++) {
        const uint16_t *nodes = placed->nodes + (size_t)i * placed->width;
        uint16_t count = placed->counts[i] < REPLICAS_MAX ? placed->counts[i] : REPLICAS_MAX;
        struct placement_sets sets =
            placed->sets ? placed->sets[i] : (struct placement_sets){UINT32_MAX, UINT32_MAX};
        uint32_t traits[REPLICAS_MAX];
        uint64_t key = 0;
        for (uint16_t k = 0; k < count; k++) {
            traits[k] = in_sets(of_node[nodes[k]], sets, k);
            key += hashes[traits[k]];
        }
        if (p == NULL || p->key != key)
            p = map_get(&known, bytes_of(&key, sizeof key));
        if (p == NULL) {
            p = arena_new(a, struct pattern);
            *p = (struct pattern){.next = patterns, .key = key};
            replicas_in(v, ks, placed->ring->tokens[i].token, &p->example);
            memcpy(p->traits, traits, count * sizeof *traits);
            p->needed = find_needed(p, DEPENDABLE);
            p->always_needed = find_needed(p, 0);
            map_put(&known, bytes_of(&p->key, sizeof p->key), p);
            patterns = p;
        }
        p->ranges++;
        mark(p, p->needed, nodes, traits, result.is_needed);
        mark(p, p->always_needed, nodes, traits, result.is_always_needed);
    }
    for (p = patterns; p; p = p->next)
        judge_levels(p->example, p->ranges, &result);
    map_free(&known);
    return result;
}

void availability_put_replication(struct buf *out, const struct view *v,
                                  const struct replication *r, struct bytes dc)
{
    const struct ring_dc *found = ring_dc(v->ring, dc);
    bool is_simple = r->class == REPLICATION_SIMPLE;
    int32_t factor = replication_factor_of_dc(r, dc);
    uint32_t nodes = is_simple ? v->members_count : found ? found->nodes_count : 0;
    if (is_simple)
        buf_printf(out, "has SimpleStrategy with replication factor %d", factor);
    else
        buf_printf(out, "has replication factor %d in %.*s", factor, BYTES_FMT(dc));
    if ((int32_t)nodes < factor)
        buf_printf(out, "%s has only %u node%s", is_simple ? ", but the cluster" : ", which", nodes,
                   nodes == 1 ? "" : "s");
    else if (is_simple && v->ring->dcs_count > 1)
        buf_printf(out, ", which ignores datacenters and puts too few replicas into %.*s",
                   BYTES_FMT(dc));
}
