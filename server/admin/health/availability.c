/* See availability.h. A ring has tens of thousands of ranges, but a level depends only on the
 * datacenters and the states of a range's replicas. Each such pattern is judged once. */
#include "server/admin/health/availability.h"

#include "server/coord/replicas.h"

/* The traits of a replica are these flags, with the index of its datacenter above them. */
enum { UP = 1, DEPENDABLE = 2, BEFORE = 4, AFTER = 8, DC_SHIFT = 4 };

static uint32_t traits_of(const struct view *v, uint32_t node, const member_number *stopping)
{
    const struct member *m = &v->members[node];
    bool is_dependable = m->up && m->lacks != LACKS_ROWS && !member_has(m, TROUBLE_STUCK) &&
                         !member_has(m, TROUBLE_FULL);
    for (; *stopping != MEMBER_NONE; stopping++)
        is_dependable &= *stopping != m->number;
    return (uint32_t)v->ring->nodes[node].dc_index << DC_SHIFT | (m->up ? UP : 0) |
           (is_dependable ? DEPENDABLE : 0);
}

/* The replicas of a range, sorted by their traits. */
struct pattern {
    uint32_t traits[REPLICAS_MAX];
    uint16_t replicas[REPLICAS_MAX];
};

static void find_pattern(const struct replicas *all, const uint32_t *traits, struct pattern *out)
{
    for (uint16_t i = 0; i < all->count; i++) {
        uint32_t own = traits[all->nodes[i]] | (all->before & bit(i) ? BEFORE : 0) |
                       (all->after & bit(i) ? AFTER : 0);
        uint16_t k = i;
        for (; k > 0 && out->traits[k - 1] > own; k--) {
            out->traits[k] = out->traits[k - 1];
            out->replicas[k] = out->replicas[k - 1];
        }
        out->traits[k] = own;
        out->replicas[k] = i;
    }
}

static void note_unmet(struct replicas all, uint32_t *unmet)
{
    const struct ring *ring = all.view->ring;
    uint32_t up = replicas_up(&all);
    for (uint32_t dc = 0; dc < ring->dcs_count; dc++) {
        all.local_dc = ring->dcs[dc].name;
        for (uint16_t cl = 0; cl < CL_COUNT; cl++)
            unmet[dc] |= (uint32_t)!level_reached(cl, &all, up, true) << cl;
    }
}

/* Returns a bit for each position in the pattern whose replica is needed. */
static uint32_t find_needed(struct replicas all, const struct pattern *p)
{
    uint32_t absent = 0, needed = 0;
    for (uint16_t k = 0; k < all.count; k++)
        absent |= p->traits[k] & DEPENDABLE ? 0 : bit(p->replicas[k]);
    for (uint16_t k = 0; k < all.count; k++) {
        all.local_dc = all.view->ring->dcs[p->traits[k] >> DC_SHIFT].name;
        if (!level_is_possible(CL_LOCAL_QUORUM, &all, absent | bit(p->replicas[k])))
            needed |= bit(k);
    }
    return needed;
}

struct availability availability_of(const struct view *v, const struct keyspace *ks,
                                    const member_number *stopping, struct arena *a)
{
    struct availability result = {.unmet = arena_array(a, uint32_t, v->ring->dcs_count),
                                  .is_needed = arena_array(a, bool, v->members_count)};
    uint32_t *traits = arena_array(a, uint32_t, v->members_count);
    struct map judged = {0};
    for (uint32_t i = 0; i < v->members_count; i++)
        traits[i] = traits_of(v, i, stopping);
    for (uint32_t i = 0; i < v->ring->tokens_count; i++) {
        struct replicas all;
        struct pattern p;
        replicas_in(v, ks, v->ring->tokens[i].token, &all);
        find_pattern(&all, traits, &p);
        struct bytes key = bytes_of(p.traits, all.count * sizeof *p.traits);
        uint32_t *needed = map_get(&judged, key);
        if (needed == NULL) {
            needed = arena_new(a, uint32_t);
            *needed = find_needed(all, &p);
            note_unmet(all, result.unmet);
            map_put(&judged, arena_dup(a, key), needed);
        }
        for (uint32_t rest = *needed; rest; rest &= rest - 1)
            result.is_needed[all.nodes[p.replicas[__builtin_ctz(rest)]]] = true;
    }
    map_free(&judged);
    return result;
}
