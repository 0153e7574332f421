/* Which nodes replicate a range: Cassandra's SimpleStrategy and NetworkTopologyStrategy
 * (calculateNaturalReplicas of 5.0), for every range of a ring at once. See ring.h.
 *
 * A strategy walks along the ring and takes nodes or passes them by. Whom it passes by on the walk
 * from one token it passes by from the token before too, as it has only seen more by then. So only
 * one walk goes along the ring. The replicas of each other range are the owner of its token and,
 * but for one at most, those of the next range. */
#include "server/cluster/ring/ring.h"

#include <stdlib.h>

/* What one datacenter still needs while a walk goes on. */
struct dc_need {
    int32_t left;         /* replicas */
    int32_t rack_repeats; /* of these, how many may come from a rack that has one already */
};

struct walk {
    const struct ring *ring;
    /* SimpleStrategy has one need for all nodes, and racks are nothing to it. */
    bool is_simple;
    struct dc_need *first_needs, *needs; /* per datacenter: as a walk begins, and now */
    /* The number of the walk that last took each node, and a node of each rack (dc_index ×
     * nodes_count + rack_index). */
    uint32_t number, *node_taken, *rack_taken;
};

static int32_t at_most(int32_t n, uint32_t max)
{
    return (uint32_t)n < max ? n : (int32_t)max;
}

static uint16_t replicas_max(const struct ring *ring, const struct replication *r)
{
    if (r->class == REPLICATION_SIMPLE)
        return (uint16_t)at_most(r->factor, ring->nodes_count);
    int32_t n = 0;
    for (uint32_t i = 0; i < ring->dcs_count; i++)
        n += at_most(replication_factor_of_dc(r, ring->dcs[i].name), ring->dcs[i].nodes_count);
    return (uint16_t)n;
}

static struct walk walk_new(const struct ring *ring, const struct replication *r, struct arena *a)
{
    struct walk w = {
        .ring = ring,
        .is_simple = r->class == REPLICATION_SIMPLE,
        .first_needs = arena_array(a, struct dc_need, ring->dcs_count),
        .needs = arena_array(a, struct dc_need, ring->dcs_count),
        .node_taken = arena_array(a, uint32_t, ring->nodes_count),
        .rack_taken = arena_array(a, uint32_t, (size_t)ring->dcs_count * ring->nodes_count),
    };
    for (uint32_t i = 0; i < ring->dcs_count; i++) {
        const struct ring_dc *dc = &ring->dcs[i];
        int32_t factor = replication_factor_of_dc(r, dc->name);
        w.first_needs[i] =
            w.is_simple ? (struct dc_need){r->factor, INT32_MAX}
                        : (struct dc_need){.left = at_most(factor, dc->nodes_count),
                                           .rack_repeats = factor - (int32_t)dc->racks_count};
    }
    return w;
}

static uint16_t need_of(const struct walk *w, uint16_t node)
{
    return w->is_simple ? 0 : w->ring->nodes[node].dc_index;
}

/* Does the strategy take this node of the walk? A rack is used twice only where there are fewer
 * racks than replicas. */
static bool walk_takes(struct walk *w, uint16_t node)
{
    const struct ring_node *n = &w->ring->nodes[node];
    struct dc_need *need = &w->needs[need_of(w, node)];
    if (need->left <= 0 || w->node_taken[node] == w->number)
        return false;
    uint32_t *rack = &w->rack_taken[(size_t)n->dc_index * w->ring->nodes_count + n->rack_index];
    if (*rack == w->number) {
        if (need->rack_repeats <= 0)
            return false;
        need->rack_repeats--;
    }
    *rack = w->node_taken[node] = w->number;
    need->left--;
    return true;
}

/* Places range i by a walk along the ring. */
static void place_alone(struct walk *w, struct placement *p, uint32_t i)
{
    const struct ring *ring = w->ring;
    uint16_t *out = p->nodes + (size_t)i * p->width;
    w->number++;
    memcpy(w->needs, w->first_needs, ring->dcs_count * sizeof *w->needs);
    for (uint32_t k = 0; k < ring->tokens_count && p->counts[i] < p->width; k++) {
        uint16_t node = ring->tokens[(i + k) % ring->tokens_count].node;
        if (walk_takes(w, node))
            out[p->counts[i]++] = node;
    }
}

/* Places range i by the replicas of the next, of which those of other datacenters all stay. */
static void place_before(struct walk *w, struct placement *p, uint32_t i)
{
    uint16_t *out = p->nodes + (size_t)i * p->width, *next = out + p->width, count = 0;
    uint16_t owner = w->ring->tokens[i].node, need = need_of(w, owner);
    w->number++;
    w->needs[need] = w->first_needs[need];
    if (walk_takes(w, owner))
        out[count++] = owner;
    for (uint16_t k = 0; k < p->counts[i + 1]; k++)
        if (need_of(w, next[k]) != need || walk_takes(w, next[k]))
            out[count++] = next[k];
    p->counts[i] = count;
}

static struct placement *placement_alloc(struct ring *ring, uint16_t width, bool two_sets)
{
    size_t ranges = ring->tokens_count, sets = two_sets ? ranges : 0;
    struct placement *p =
        xcalloc(1, sizeof *p + sets * sizeof *p->sets + ranges * sizeof(uint16_t) * (width + 1u));
    p->refs = 1;
    p->ring = ring_ref(ring);
    p->width = width;
    p->sets = two_sets ? (struct placement_sets *)(p + 1) : NULL;
    p->counts = (uint16_t *)(void *)((struct placement_sets *)(p + 1) + sets);
    p->nodes = p->counts + ranges;
    return p;
}

struct placement *placement_new(struct ring *ring, const struct replication *r)
{
    ensure(r->class != REPLICATION_LOCAL);
    uint16_t width = replicas_max(ring, r);
    struct placement *p = placement_alloc(ring, width, false);
    struct arena a;
    arena_init(&a, 0);
    struct walk w = walk_new(ring, r, &a);
    for (uint32_t i = ring->tokens_count; i-- > 0;)
        (i + 1 == ring->tokens_count ? place_alone : place_before)(&w, p, i);
    arena_free(&a);
    return p;
}

/* --- Two placements --------------------------------------------------------------------------- */

/* One of two placements, gone through along with the ring of both. */
struct side {
    const struct placement *from;
    const uint16_t *map; /* its nodes in that ring */
    uint32_t at;         /* its first token that is not behind */
};

/* Adds the replicas that a side has for range i, unless they are there, and makes *set of them.
 * places: of each node where it was put last. False if there are too many. */
static bool add_replicas(struct placement *p, uint32_t i, struct side *s, uint8_t *places,
                         uint32_t *set)
{
    const struct ring *ring = s->from->ring;
    while (s->at < ring->tokens_count &&
           ring->tokens[s->at].token.value < p->ring->tokens[i].token.value)
        s->at++;
    uint32_t range = s->at < ring->tokens_count ? s->at : 0, bits = 0;
    const uint16_t *replicas = s->from->nodes + (size_t)range * s->from->width;
    uint16_t *nodes = p->nodes + (size_t)i * p->width, count = p->counts[i];
    for (uint16_t k = 0, n = s->from->counts[range]; k < n; k++) {
        uint16_t node = s->map[replicas[k]];
        if (places[node] >= count || nodes[places[node]] != node) {
            if (count == PLACEMENT_SETS_MAX)
                return false;
            places[node] = (uint8_t)count;
            nodes[count++] = node;
        }
        bits |= UINT32_C(1) << places[node];
    }
    p->counts[i] = count;
    *set = bits;
    return true;
}

struct placement *placement_join(struct ring *ring, struct placement *before,
                                 struct placement *after)
{
    uint32_t most = (uint32_t)before->width + after->width;
    uint16_t width = (uint16_t)(most < PLACEMENT_SETS_MAX ? most : PLACEMENT_SETS_MAX);
    struct placement *p = placement_alloc(ring, width, true);
    p->before = placement_ref(before);
    p->after = placement_ref(after);
    struct arena a;
    arena_init(&a, 0);
    struct side was = {.from = before, .map = ring_map(before->ring, ring, &a)};
    struct side is = {.from = after, .map = ring_map(after->ring, ring, &a)};
    uint8_t *places = arena_array(&a, uint8_t, ring->nodes_count);
    bool fits = true;
    for (uint32_t i = 0; i < ring->tokens_count && fits; i++)
        fits = add_replicas(p, i, &was, places, &p->sets[i].before) &&
               add_replicas(p, i, &is, places, &p->sets[i].after);
    arena_free(&a);
    if (fits)
        return p;
    placement_unref(p);
    return NULL;
}

/* --- Replicas that are left out --------------------------------------------------------------- */

static uint32_t without_bit(uint32_t set, uint16_t i)
{
    uint32_t below = (UINT32_C(1) << i) - 1;
    return (set & below) | (set >> 1 & ~below);
}

void placement_leave_out(struct placement *p, uint32_t i, uint16_t node)
{
    uint16_t *nodes = p->nodes + (size_t)i * p->width, k = 0;
    while (k < p->counts[i] && nodes[k] != node)
        k++;
    if (k == p->counts[i])
        return;
    p->counts[i]--;
    memmove(nodes + k, nodes + k + 1, (size_t)(p->counts[i] - k) * sizeof *nodes);
    if (p->sets) {
        p->sets[i].before = without_bit(p->sets[i].before, k);
        p->sets[i].after = without_bit(p->sets[i].after, k);
    }
}

void placement_pass_over(struct placement *p, uint16_t node)
{
    for (uint32_t i = 0; i < p->ring->tokens_count; i++) {
        const uint16_t *nodes = p->nodes + (size_t)i * p->width;
        for (uint16_t k = 0; k < p->counts[i]; k++)
            if (nodes[k] == node && !(p->sets[i].before >> k & 1)) {
                placement_leave_out(p, i, node);
                break;
            }
    }
}

struct placement *placement_ref(struct placement *p)
{
    __atomic_add_fetch(&p->refs, 1, __ATOMIC_RELAXED);
    return p;
}

void placement_unref(struct placement *p)
{
    if (p && __atomic_sub_fetch(&p->refs, 1, __ATOMIC_ACQ_REL) == 0) {
        ring_unref(p->ring);
        placement_unref(p->before);
        placement_unref(p->after);
        free(p);
    }
}

bool placement_next_own(const struct placement *p, uint32_t node, struct own_piece *x)
{
    while (p->ring->tokens_count && x->next <= p->ring->tokens_count) {
        if (!ring_piece(p->ring, x->next++, &x->after, &x->to))
            continue;
        x->replicas = placement_replicas(p, x->to, &x->replicas_count);
        for (x->own_index = 0; x->own_index < x->replicas_count; x->own_index++)
            if (x->replicas[x->own_index] == node)
                return true;
    }
    return false;
}
