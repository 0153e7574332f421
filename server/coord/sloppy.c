/* Sloppy quorums. On a table with the option sloppy_quorum a QUORUM or LOCAL_QUORUM that too few
 * replicas are up for is reached with others' help:
 *
 *   a write   goes to the replicas that are up, of which one must take it; for each that is down a
 *             *stand-in* keeps it as a hint, and that counts as that replica's answer
 *   a read    asks all replicas that are up, and waits for all of them. Where enough are up those
 *             that may lack writes, as they came back just now, do not count
 *
 * So a read sees each write while one replica that took it is up. A stand-in is a live node of this
 * datacenter that is no replica itself: one disk never counts twice. Who is slow, not down, has
 * none. While ranges change their replicas all quorums are strict; while only votes change, writes
 * are. */
#include "cql/data/consistency.h"
#include "server/coord/read_priv.h"
#include "server/coord/write_priv.h"

static bool is_quorum_of_who_stays(uint16_t cl, const struct replicas *all)
{
    return (cl == CL_QUORUM || cl == CL_LOCAL_QUORUM) && all->before == all->after;
}

bool level_may_be_sloppy(uint16_t cl, const struct replicas *all)
{
    return is_quorum_of_who_stays(cl, all) && !replicas_are_changing(all);
}

/* --- Writes ----------------------------------------------------------------------------------- */

bool sloppy_applies(const struct spread *s, const struct part *p)
{
    return p->mutation->table->options.sloppy_quorum && s->o.may_be_sloppy &&
           level_may_be_sloppy(s->o.cl, &p->all);
}

static bool can_stand_in(const struct part *p, uint32_t node)
{
    const struct member *m = &p->all.view->members[node];
    return m->up && m->is_local_dc && !m->is_joining && !m->is_leaving &&
           !replicas_have(&p->all, node);
}

/* The next node from *node on, around, that can stand in; false: there is none before `end`. */
static bool next_stand_in(const struct part *p, uint64_t *node, uint64_t end)
{
    uint32_t count = p->all.view->members_count;
    while (*node < end && !can_stand_in(p, (uint32_t)(*node % count)))
        ++*node;
    return *node < end;
}

static uint16_t most_votes(uint16_t cl, const struct replicas *all, uint32_t set)
{
    uint16_t best = (uint16_t)__builtin_ctz(set);
    for (uint16_t i = best; i < all->count; i++)
        if ((set & bit(i)) && level_votes(cl, all, bit(i)) > level_votes(cl, all, bit(best)))
            best = i;
    return best;
}

/* Where the search begins follows from the token, so that it finds the same nodes each time and
 * their work is shared out. */
uint32_t sloppy_choose(const struct spread *s, const struct part *p, uint16_t *nodes)
{
    const struct replicas *all = &p->all;
    uint32_t up = replicas_up(all), voters = level_voters(s->o.cl, all), kept = 0;
    uint64_t node = (uint64_t)p->mutation->token.value % all->view->members_count;
    uint64_t end = node + all->view->members_count;
    if ((up & voters) == 0 || level_reached(s->o.cl, all, up, false))
        return 0;
    uint32_t left = 0;
    for (uint16_t i = 0; i < all->count; i++)
        if (spread_may_hint(s, p, &all->view->members[all->nodes[i]]))
            left |= bit(i) & voters & ~up;
    while (left && next_stand_in(p, &node, end)) {
        uint16_t i = most_votes(s->o.cl, all, left);
        nodes[i] = (uint16_t)(node++ % all->view->members_count);
        kept |= bit(i);
        left &= ~bit(i);
    }
    return kept;
}

uint32_t sloppy_keep(struct coord_write *w, struct part *p, uint32_t absent,
                     struct message_queue *out)
{
    struct spread *s = w->spread;
    uint16_t nodes[REPLICAS_MAX];
    uint32_t kept = sloppy_choose(s, p, nodes) & absent;
    for (uint16_t i = 0; i < p->all.count; i++) {
        if (!(kept & bit(i)))
            continue;
        struct spread_write *x = arena_new(s->o.arena, struct spread_write);
        x->part = p;
        x->role = ROLE_KEEP;
        x->member = p->all.view->members[p->all.nodes[i]].number;
        x->message = (struct message_write){.mutation = p->mutation->bytes,
                                            .token = p->mutation->token,
                                            .log = true,
                                            .kind = WRITE_KEEP,
                                            .keeps_for = x->member};
        spread_send(w, x, p->all.view->members[nodes[i]].number, out);
    }
    p->keeping |= kept;
    w->is_sloppy |= kept != 0;
    return kept;
}

/* --- Reads ------------------------------------------------------------------------------------ */

/* What was written sloppily before votes change is to be seen meanwhile, too. */
bool sloppy_reads(const struct unit *u)
{
    return u->r->o.may_be_sloppy && is_quorum_of_who_stays(u->r->o.cl, &u->all);
}

err_t sloppy_contacts(struct unit *u, struct contacts *out)
{
    struct replicated *r = u->r;
    const struct coord_env *e = r->o.env;
    uint32_t voters = level_voters(r->o.cl, &u->all), behind = 0;
    uint32_t up = replicas_up(&u->all) & voters;
    for (uint16_t i = 0; i < u->all.count; i++) {
        const struct member *m = &u->view->members[u->all.nodes[i]];
        if (member_is_behind(m, e->now.mono) || m->lacks_lost_hints)
            behind |= bit(i);
    }
    bool is_enough = level_reached(r->o.cl, &u->all, up & ~behind, false);
    u->uncounted = is_enough ? behind : 0;
    u->wanted = is_enough ? 0 : up;
    if (is_enough || up == 0)
        return read_contacts(r->o.cl, e, &u->all, &r->plan, u->uncounted, out, &r->fail);
    r->is_sloppy |= up != voters;
    read_ranking(r->o.cl, e, &u->all, &r->plan, up, out);
    return OK;
}
