/* See move_plan.h. */
#include "server/repairer/streaming/move_plan.h"

#include "server/coord/moves.h"

struct mover_plan {
    const struct view *v; /* in which both sets of replicas are */
    const struct keyspace *ks;
    enum move_kind kind;
    struct arena *a;
    struct buf builds;
    struct fail *fail;
};

static err_t waits(const struct mover_plan *p, const struct replicas *all, uint32_t absent)
{
    const struct member *m = &p->v->members[all->nodes[__builtin_ctz(absent)]];
    char text[ADDRESS_TEXT_MAX];
    const char *ignored;
    address_format(m->internode, text);
    return fail_set(p->fail, ERR_UNAVAILABLE, "%s is needed, %s", text, moves_why(m, &ignored));
}

/* A replica that has the range, of this datacenter if there is one. Nodes that gain the same range
 * take different ones where they can, as a table's range can have one repair at a time. */
static err_t copy_from(const struct mover_plan *p, const struct replicas *all,
                       struct repair_group *g)
{
    uint32_t sources = all->before & replicas_up(all), near = 0;
    int before = 0; /* nodes that gain it, too */
    for (uint16_t i = 0; i < all->count; i++) {
        near |= (uint32_t)p->v->members[all->nodes[i]].is_local_dc << i;
        before += (moves_gaining(all) >> i & 1) && all->nodes[i] < p->v->self;
    }
    uint32_t missed = all->before & ~moves_lost(p->ks, all), whole;
    if (sources == 0)
        return missed ? waits(p, all, missed) : OK;
    whole = sources & ~moves_lacking(p->ks, all);
    if (whole)
        sources = whole;
    if (sources & near)
        sources &= near;
    for (int skip = before % __builtin_popcount(sources); skip > 0; skip--)
        sources &= sources - 1;
    uint16_t node = all->nodes[__builtin_ctz(sources)];
    g->participants[g->participants_count++] = p->v->members[node].number;
    return OK;
}

/* All that are there, in the order of their numbers behind this node. */
static err_t sync_with(const struct mover_plan *p, struct replicas *all, struct token to,
                       struct repair_group *g)
{
    uint32_t present = replicas_up(all);
    uint32_t lacking = moves_lacking(p->ks, all), absent = replicas_all(all) & ~present;
    if (!moves_may_sync(p->ks, all, present, lacking))
        return waits(p, all, absent ? absent : lacking);
    /* Spares have the only other copy of the newest writes of a dead replica. */
    if (moves_dead(all) & all->before) {
        replicas_add_spares(all, to, CL_ALL);
        present = replicas_up(all);
    }
    for (uint32_t node = 0; node < p->v->members_count; node++)
        for (uint16_t i = 0; i < all->count; i++)
            if (all->nodes[i] == node && node != p->v->self && (present >> i & 1))
                g->participants[g->participants_count++] = p->v->members[node].number;
    return OK;
}

static bool gains(const struct mover_plan *p, const struct replicas *all)
{
    for (uint16_t i = 0; i < all->count; i++)
        if (all->nodes[i] == p->v->self)
            return moves_gaining(all) >> i & 1;
    return false;
}

static err_t add_range(struct mover_plan *p, struct replicas *all, struct token after,
                       struct token to)
{
    if (p->kind == MOVE_COPY ? !gains(p, all) : moves_leader(all) != p->v->self)
        return OK;
    struct repair_group g = {.participants = {p->v->members[p->v->self].number},
                             .participants_count = 1};
    TRY(p->kind == MOVE_COPY ? copy_from(p, all, &g) : sync_with(p, all, to, &g));
    if (g.participants_count > 1) /* else nobody has anything of it */
        repair_plan_add_to_group(&p->builds, p->a, &g, after, to);
    return OK;
}

static bool has(const struct repair_group *g, struct token after, struct token to)
{
    for (size_t i = 0; i < g->ranges_count; i++)
        if (g->ranges[i].after.value <= after.value && to.value <= g->ranges[i].to.value)
            return true;
    return false;
}

bool move_plan_counts(const struct view *v, const struct keyspace *ks, const struct repair_group *g,
                      uint64_t lacking, uint64_t full)
{
    struct moves m;
    struct token after, to;
    struct replicas all;
    for (moves_begin(&m, moves_view(v), ks);
         (lacking | full) && moves_next(&m, &all, &after, &to);) {
        uint32_t present = 0, lacks = 0, refused = 0;
        for (uint16_t i = 0; i < all.count; i++)
            for (size_t k = 0; k < g->participants_count; k++)
                if (all.view->members[all.nodes[i]].number == g->participants[k]) {
                    present |= UINT32_C(1) << i;
                    lacks |= (uint32_t)(lacking >> k & 1) << i;
                    refused |= (uint32_t)(full >> k & 1) << i;
                }
        if (has(g, after, to) && !(moves_may_sync(ks, &all, present, lacks & all.before) &&
                                   moves_may_refuse(ks, &all, present, refused)))
            return false;
    }
    return true;
}

err_t move_plan_make(const struct view *v, struct bytes keyspace, enum move_kind kind,
                     struct arena *a, struct repair_plan *out, struct fail *fail)
{
    struct mover_plan p = {
        .v = moves_view(v), .kind = kind, .a = a, .builds = buf_in(a), .fail = fail};
    *out = (struct repair_plan){.ks = schema_keyspace(v->schema, keyspace)};
    p.ks = out->ks;
    if (p.v == NULL || p.v->self >= p.v->members_count || out->ks == NULL)
        return OK;
    struct moves m;
    struct token after, to;
    struct replicas all;
    for (moves_begin(&m, p.v, out->ks); moves_next(&m, &all, &after, &to);)
        TRY(add_range(&p, &all, after, to));
    struct buf tables = buf_in(a);
    const struct table *t;
    for (size_t i = 0; (t = schema_next_table(v->schema, out->ks, &i));)
        if (table_traits(t)->is_repaired)
            buf_put(&tables, &t, sizeof t);
    out->tables = (const struct table **)(void *)tables.p;
    out->tables_count = tables.n / sizeof t;
    if (out->tables_count)
        repair_plan_take_groups(&p.builds, a, out);
    for (size_t i = 0; i < out->groups_count; i++)
        out->ranges_shown += out->groups[i].ranges_count;
    return OK;
}
