/* Two questions about a plan of changes. Both are answered by the placements that a view would
 * make.
 *
 * Does it fit? For a while the old and the new replicas of a range both count, and together they
 * may be PLACEMENT_SETS_MAX at most. Mostly the replication alone tells that they are fewer.
 *
 * Which ranges does a member miss if the plan goes on without it? */
#include "server/cluster/metadata/metadata_priv.h"

struct fit {
    const struct metadata_state *s;
    const struct changes *q;
    struct arena a;
    struct ring *before, *after, *both;
};

static size_t nodes_of(struct fit *f, bool before, bool after, struct ring_node *out)
{
    size_t n = 0;
    for (uint32_t i = 0; i < f->s->members_count; i++) {
        const struct metadata_member *m = &f->s->members[i];
        if ((before && change_counts_before(f->q, m->number)) ||
            (after && change_counts_after(f->q, m->number)))
            out[n++] = (struct ring_node){
                .host_id = m->host_id,
                .dc = m->dc,
                .rack = m->rack,
                .tokens = before ? m->tokens : change_tokens_after(f->q, m->number, m->tokens),
                .tokens_count = m->tokens_count};
    }
    return n;
}

static bool make_rings(struct fit *f)
{
    struct ring_node *nodes = arena_array(&f->a, struct ring_node, f->s->members_count);
    size_t count = nodes_of(f, true, false, nodes);
    if (owed_ring(&f->s->missed, NULL, nodes, count, &f->before, NULL) != OK ||
        ring_new(nodes, nodes_of(f, false, true, nodes), &f->after, NULL) != OK)
        return false;
    f->both = ring_join(nodes, nodes_of(f, true, true, nodes), f->before, f->after);
    return true;
}

static void end(struct fit *f)
{
    ring_unref(f->before);
    ring_unref(f->after);
    ring_unref(f->both);
    arena_free(&f->a);
}

/* The replicas before and after the plan, of all members. NULL: there is no room. */
static struct placement *place_both(struct fit *f, const struct keyspace *ks,
                                    const struct replication *is)
{
    if (f->both == NULL && !make_rings(f))
        return NULL;
    struct placement *before = owed_place(&f->s->missed, f->before, ks->name, &ks->replication),
                     *after = placement_new(f->after, is),
                     *both = placement_join(f->both, before, after);
    placement_unref(before);
    placement_unref(after);
    return both;
}

static bool is_placed(const struct keyspace *ks)
{
    return ks->replication.class != REPLICATION_LOCAL && !ks->is_virtual && !ks->is_access;
}

bool metadata_plan_fits(const struct metadata_state *s, const struct changes *q)
{
    const struct change *place = change_of_keyspaces(q);
    struct fit f = {.s = s, .q = q};
    const struct keyspace *ks;
    bool fits = true;
    arena_init(&f.a, 0);
    for (size_t i = 0; fits && (ks = schema_next_keyspace(s->schema, &i));) {
        const struct replication *was = &ks->replication, *is = place && place->is_planned
                                                                    ? keyspace_shown_replication(ks)
                                                                    : was;
        if (!is_placed(ks) ||
            replication_factor_total(was) + replication_factor_total(is) <= PLACEMENT_SETS_MAX)
            continue;
        struct placement *both = place_both(&f, ks, is);
        fits = both != NULL;
        placement_unref(both);
    }
    end(&f);
    return fits;
}

/* --- Who gets how much ------------------------------------------------------------------------ */

/* The part of the token space that range i of the ring covers. */
static double share_of_range(const struct ring *r, uint32_t i)
{
    uint64_t before = (uint64_t)r->tokens[i ? i - 1 : r->tokens_count - 1].token.value;
    return r->tokens_count == 1
               ? 1
               : (double)((uint64_t)r->tokens[i].token.value - before) / 18446744073709551616.0;
}

static uint32_t member_at(const struct metadata_state *s, const struct uuid *host_id)
{
    return (uint32_t)(metadata_state_member_by_id(s, host_id) - s->members);
}

void metadata_place_shares(const struct metadata_state *s, const struct keyspace *ks,
                           const struct replication *is, const struct change *move, double *had,
                           double *gains)
{
    struct changes q = s->changes; /* what waits or is under way is judged by itself */
    struct fit f = {.s = s, .q = &q};
    for (uint8_t i = 0; i < q.count; i++)
        q.items[i].is_planned = false;
    if (move && changes_add(&q, move, s->epoch + 1) == OK)
        q.items[q.count - 1].is_planned = true;
    arena_init(&f.a, 0);
    struct placement *both = place_both(&f, ks, is);
    for (uint32_t i = 0; both && i < both->ring->tokens_count; i++)
        for (uint16_t k = 0; k < both->counts[i]; k++) {
            uint16_t node = both->nodes[(size_t)i * both->width + k];
            bool was = both->sets[i].before >> k & 1;
            (was ? had : gains)[member_at(s, &both->ring->nodes[node].host_id)] +=
                share_of_range(both->ring, i);
        }
    placement_unref(both);
    end(&f);
}

/* --- What is missed --------------------------------------------------------------------------- */

/* Whether that node is a replica of range i only after the plan. */
static bool gains(const struct placement *p, uint32_t i, uint32_t node)
{
    for (uint16_t k = 0; k < p->counts[i]; k++)
        if (p->nodes[(size_t)i * p->width + k] == node)
            return !(p->sets[i].before >> k & 1);
    return false;
}

static void add_missed(const struct placement *p, const struct keyspace *ks, uint32_t node,
                       struct arena *a, struct buf *out)
{
    const struct ring *ring = p->ring;
    struct buf ranges = buf_in(a);
    for (uint32_t i = 0; i < ring->tokens_count; i++) {
        if (!gains(p, i, node))
            continue;
        struct owed_range r = {ring->tokens[i ? i - 1 : ring->tokens_count - 1].token,
                               ring->tokens[i].token};
        struct owed_range *last =
            ranges.n ? (struct owed_range *)(void *)(ranges.p + ranges.n - sizeof r) : NULL;
        if (last && last->to.value == r.after.value)
            last->to = r.to;
        else
            buf_put(&ranges, &r, sizeof r);
    }
    struct owed m = {.keyspace = arena_dup(a, ks->name),
                     .host_id = ring->nodes[node].host_id,
                     .ranges = (const struct owed_range *)(void *)ranges.p,
                     .count = (uint32_t)(ranges.n / sizeof(struct owed_range))};
    if (m.count)
        buf_put(out, &m, sizeof m);
}

static void add_passed(struct fit *f, const struct placement *both, const struct keyspace *ks,
                       struct arena *a, struct buf *out)
{
    for (uint8_t i = 0; i < f->q->passed.count; i++) {
        const struct metadata_member *m = metadata_state_member(f->s, f->q->passed.members[i]);
        for (uint32_t node = 0; m && node < both->ring->nodes_count; node++)
            if (uuid_equal(&both->ring->nodes[node].host_id, &m->host_id))
                add_missed(both, ks, node, a, out);
    }
}

struct owed_list metadata_plan_misses(const struct metadata_state *s, const struct changes *q,
                                      struct arena *a)
{
    const struct change *place_change = change_of_keyspaces(q);
    struct fit f = {.s = s, .q = q};
    struct buf out = buf_in(a);
    const struct keyspace *ks;
    arena_init(&f.a, 0);
    for (size_t i = 0, any; q->passed.count && (ks = schema_next_keyspace(s->schema, &i));) {
        any = 0;
        if (!is_placed(ks) || schema_next_table(s->schema, ks, &any) == NULL)
            continue;
        bool places = place_change && place_change->is_planned;
        struct placement *both =
            place_both(&f, ks, places ? keyspace_shown_replication(ks) : &ks->replication);
        if (both)
            add_passed(&f, both, ks, a, &out);
        placement_unref(both);
    }
    end(&f);
    return (struct owed_list){.items = (const struct owed *)(void *)out.p,
                              .count = (uint32_t)(out.n / sizeof(struct owed))};
}
