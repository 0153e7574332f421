/* Which nodes hold a token, and in which order a read asks them. See replicas.h; sources:
 * Cassandra's ReplicaLayout, ReplicaPlans.forRead and
 * DynamicEndpointSnitch.sortByProximityWithBadness. */
#include "server/coord/replicas.h"

#include "cql/data/attached.h"
#include "cql/data/consistency.h"
#include "server/coord/latency.h"

static void add_self(struct replicas *out)
{
    if (view_self(out->view))
        out->nodes[out->count++] = (uint16_t)out->view->self;
    out->before = out->after = replicas_all(out);
}

void replicas_in(const struct view *v, const struct keyspace *ks, struct token token,
                 struct replicas *out)
{
    out->view = v;
    out->ks = ks;
    out->replication = out->next_replication = &ks->replication;
    out->before = out->after = 0;
    out->asked = NULL;
    out->local_dc = BYTES_NULL;
    out->count = 0;
    out->noted.needed = 0;
    if (ks->replication.class == REPLICATION_LOCAL || ks->is_virtual || ks->is_access) {
        add_self(out);
        return;
    }
    const struct view_keyspace *k = view_keyspace(v, ks->name);
    /* Not in this view (yet, or any more): nobody holds it */
    if (k == NULL || k->placement == NULL)
        return;
    uint16_t count;
    const uint16_t *nodes = placement_replicas(k->placement, token, &count);
    if (count > REPLICAS_MAX)
        count = REPLICAS_MAX;
    memcpy(out->nodes, nodes, count * sizeof *nodes);
    out->count = count;
    out->replication = k->replication;
    out->next_replication = k->next_replication;
    out->before = out->after = replicas_all(out);
    if (__builtin_expect(k->placement->sets != NULL, 0)) {
        struct placement_sets sets = placement_sets(k->placement, token);
        out->before = sets.before;
        out->after = sets.after;
    }
}

void replicas_add_spares(struct replicas *all, struct token token, uint16_t cl)
{
    const struct view_keyspace *k = all->view->schema->marks & SCHEMA_HAS_SPARES
                                        ? view_keyspace(all->view, all->ks->name)
                                        : NULL;
    if (k == NULL || k->asked == NULL || !level_needs_several(cl, k->asked, replicas_local_dc(all)))
        return;
    uint16_t count;
    const uint16_t *nodes = placement_replicas(k->spares, token, &count);
    all->asked = k->asked;
    for (uint16_t i = 0; i < count && all->count < REPLICAS_MAX; i++)
        if (!replicas_have(all, nodes[i]))
            all->nodes[all->count++] = nodes[i];
}

/* True if `all`, the replicas of a token, have another one of the keyspace in the same shards. */
static bool have_together(const struct replicas *all, const struct keyspace *ks, struct token token,
                          struct token other)
{
    struct replicas others;
    replicas_in(all->view, ks, other, &others);
    if (all->asked)
        replicas_add_spares(&others, other, CL_ALL);
    bool same =
        others.count == all->count && others.before == all->before && others.after == all->after;
    for (uint16_t i = 0; same && i < all->count; i++) {
        const struct member *m = &all->view->members[all->nodes[i]];
        same = others.nodes[i] == all->nodes[i] &&
               (m->shards == 0 || token_shard(token, m->shards, m->ignore_msb) ==
                                      token_shard(other, m->shards, m->ignore_msb));
    }
    return same;
}

bool replicas_lack_attached(const struct replicas *all, struct token token, struct bytes mutation)
{
    struct bytes bytes;
    struct mutation m;
    for (struct cur c = cur_of(attached_list(mutation)); attached_next(&c, &bytes, &m);) {
        const struct table *t = schema_table_by_id(all->view->schema, &m.table_id);
        if (t && !table_is_local(t) && !have_together(all, t->ks, token, m.token))
            return true;
    }
    return false;
}

bool replicas_have(const struct replicas *all, uint32_t node)
{
    for (uint16_t i = 0; i < all->count; i++)
        if (all->nodes[i] == node)
            return true;
    return false;
}

bool replicas_refuse(const struct replicas *all, uint64_t epoch, const struct uuid *table_id)
{
    return view_refuses(all->view, epoch, table_id) || !replicas_have(all, all->view->self);
}

uint32_t replicas_up(const struct replicas *all)
{
    uint32_t set = 0;
    for (uint16_t i = 0; i < all->count; i++)
        set |= (uint32_t)all->view->members[all->nodes[i]].up << i;
    return set;
}

uint32_t replicas_settled(const struct replicas *all)
{
    uint32_t set = 0;
    for (uint16_t i = 0; i < all->count; i++) {
        const struct member *m = &all->view->members[all->nodes[i]];
        set |= (uint32_t)(!m->is_joining && !m->is_leaving) << i;
    }
    return set;
}

/* --- The order of a read's replicas ----------------------------------------------------------- */

/* Nearest first: this node, its rack, its datacenter, the others. */
static int distance(const struct view *v, uint16_t node)
{
    const struct member *m = &v->members[node], *self = view_self(v);
    if (node == v->self)
        return 0;
    if (!m->is_local_dc)
        return 3;
    return self && bytes_equal(m->rack, self->rack) ? 1 : 2;
}

struct candidate {
    uint8_t replica;
    int distance;
    double score;
};

/* Stable, for equals keep the ring's order. At most REPLICAS_MAX of them. */
static void sort_candidates(struct candidate *c, uint16_t count, bool by_score)
{
    for (uint16_t i = 1; i < count; i++) {
        struct candidate x = c[i];
        uint16_t k = i;
        while (k > 0 && (by_score ? c[k - 1].score > x.score : c[k - 1].distance > x.distance)) {
            c[k] = c[k - 1];
            k--;
        }
        c[k] = x;
    }
}

/* Replicas of this datacenter go by how fast they answer, when going by distance would ask one that
 * is so much slower. */
static void prefer_fast(const struct coord_env *e, const struct replicas *all, struct candidate *c,
                        uint16_t count)
{
    struct candidate fast[REPLICAS_MAX];
    for (uint16_t i = 0; i < count; i++) {
        member_number number = all->view->members[all->nodes[c[i].replica]].number;
        c[i].score = latency_score_us(e->latency, number, e->now.mono);
        fast[i] = c[i];
    }
    sort_candidates(fast, count, true);
    double threshold = e->limits ? e->limits->dynamic_badness_threshold : 1.0;
    for (uint16_t i = 0; i < count; i++)
        if (c[i].score > fast[i].score * (1.0 + threshold)) {
            memcpy(c, fast, count * sizeof *c);
            return;
        }
}

/* Returns what gossip and the dynamic snitch have against a member. */
static enum doubt doubt_of(const struct coord_env *e, const struct view *v, const struct member *m)
{
    if (member_has(m, TROUBLE_STUCK))
        return DOUBT_STUCK;
    if (v->has_behind && member_is_behind(m, e->now.mono))
        return m->missed_since_s ? DOUBT_MISSED : DOUBT_BEHIND;
    if (coord_goes_by_latency(e) && latency_is_silent(e->latency, m->number, e->now.mono))
        return DOUBT_SILENT;
    /* This node is not slow for itself: the request is here already. */
    return member_has(m, TROUBLE_SLOW) && m != view_self(v) ? DOUBT_SLOW : DOUBT_NONE;
}

/* The order is the same otherwise. */
static void put_doubted_last(const struct coord_env *e, const struct replicas *all,
                             const struct replica_plan *plan, struct candidate *c, uint16_t count)
{
    bool any = false;
    for (uint16_t i = 0; i < count; i++) {
        const struct member *m = &all->view->members[all->nodes[c[i].replica]];
        enum doubt general = doubt_of(e, all->view, m);
        enum doubt own =
            replica_plan_is_empty(plan) ? DOUBT_NONE : replica_plan_doubt(plan, m->number);
        c[i].score = own > general ? own : general;
        any |= c[i].score > DOUBT_NONE;
    }
    if (__builtin_expect(any, 0))
        sort_candidates(c, count, true);
}

/* A replica of both sets counts twice, and so comes first, unless it may not answer. The scores are
 * the doubts. */
static void put_staying_first(const struct replicas *all, struct candidate *c, uint16_t count)
{
    for (uint16_t i = 0; i < count; i++)
        c[i].score = c[i].score >= DOUBT_SILENT || !(all->before & all->after & bit(c[i].replica));
    sort_candidates(c, count, true);
}

void read_ranking(uint16_t cl, const struct coord_env *e, const struct replicas *all,
                  const struct replica_plan *plan, uint32_t replicas, struct contacts *out)
{
    const struct view *v = all->view;
    struct candidate c[REPLICAS_MAX];
    bool local_only = level_is_local(cl);
    uint16_t count = 0, near = 0;
    for (uint16_t i = 0; i < all->count; i++) {
        const struct member *m = &v->members[all->nodes[i]];
        if (!(replicas >> i & 1) || (local_only && !m->is_local_dc))
            continue;
        near += m->is_local_dc;
        c[count++] =
            (struct candidate){.replica = (uint8_t)i, .distance = distance(v, all->nodes[i])};
    }
    sort_candidates(c, count, false);
    if (coord_goes_by_latency(e) && near > 1)
        prefer_fast(e, all, c, near);
    put_doubted_last(e, all, plan, c, count);
    if (all->before != all->after)
        put_staying_first(all, c, count);
    out->count = (uint8_t)count;
    for (uint8_t i = 0; i < count; i++)
        out->replicas[i] = c[i].replica;
}

/* Far replicas with many votes may have made near ones with few needless: each costs an answer. The
 * fewest votes go first, and of equals the farthest. */
static void drop_needless(uint16_t cl, const struct replicas *all, struct contacts *c)
{
    uint32_t asked = 0;
    for (uint8_t i = 0; i < c->count; i++)
        asked |= UINT32_C(1) << c->replicas[i];
    for (;;) {
        int32_t least = INT32_MAX;
        uint8_t which = 0;
        for (uint8_t i = 0; i < c->count; i++) {
            uint32_t one = UINT32_C(1) << c->replicas[i];
            int32_t votes = level_votes(cl, all, one);
            if (votes > least || !level_reached(cl, all, asked & ~one, false))
                continue;
            least = votes;
            which = i;
        }
        if (least == INT32_MAX)
            return;
        asked &= ~(UINT32_C(1) << c->replicas[which]);
        c->count--;
        memmove(c->replicas + which, c->replicas + which + 1, c->count - which);
    }
}

err_t read_contacts(uint16_t cl, const struct coord_env *e, const struct replicas *all,
                    const struct replica_plan *plan, uint32_t without, struct contacts *out,
                    struct fail *fail)
{
    uint32_t up = replicas_up(all) & ~without, asked = 0;
    struct contacts ranked;
    out->count = 0;
    TRY(level_check(cl, all, up, false, fail));
    read_ranking(cl, e, all, plan, up, &ranked);
    for (uint8_t i = 0; i < ranked.count; i++)
        if (level_lacks(cl, all, asked, ranked.replicas[i])) {
            asked |= bit(ranked.replicas[i]);
            out->replicas[out->count++] = ranked.replicas[i];
        }
    if (__builtin_expect(cl == CL_QUORUM && all->replication->votes.count, 0))
        drop_needless(cl, all, out);
    return OK;
}
