/* Chooses the replicas that a read unit asks: first for each chunk, and then in place of replicas
 * that are slow or have failed. It sends nothing. */
#include "server/coord/read_unit_priv.h"

/* --- Replicas that are overloaded ------------------------------------------------------------- */

bool unit_is_overloaded_at(const struct unit *u, uint16_t replica)
{
    return windows_any(u->r->o.env) && window_is_open(u->r->o.env, window_of(u, replica));
}

/* Replicas whose windows have no room are passed over where the level can do without them. Else a
 * request that has not begun is refused (false), and one that has asks them all the same. */
static bool avoid_crowded(struct unit *u)
{
    struct replicated *r = u->r;
    uint32_t up = replicas_up(&u->all) & ~u->avoided, crowded = 0;
    for (uint16_t i = 0; i < u->all.count; i++)
        if ((up & bit(i)) && !window_admits(r->o.env, window_of(u, i), u->command.table))
            crowded |= bit(i);
    if (level_check(r->o.cl, &u->all, up & ~crowded, false, NULL) == OK) {
        u->avoided |= crowded;
        return true;
    }
    if (!r->o.may_be_refused || r->out || level_check(r->o.cl, &u->all, up, false, NULL) != OK)
        return true;
    u->failed = crowded;
    for (uint16_t i = 0; i < u->all.count; i++)
        u->errs[i] = crowded & bit(i) ? ERR_BUSY : OK;
    r->o.env->metrics.refused_by_limit++;
    unit_fail(u);
    return false;
}

/* Extra work would keep an overload alive: none goes to a shard that marks, and it has a budget. A
 * replica that hangs is no overload, though, and all who wait for it may ask another one. */
bool unit_may_ask_more(const struct unit *u, uint16_t replica)
{
    struct coord_env *e = u->r->o.env;
    bool hangs = false;
    for (uint16_t i = 0; e->latency && i < u->all.count; i++)
        hangs |= (outstanding(u) & bit(i)) && !unit_is_overloaded_at(u, i) &&
                 latency_is_silent(e->latency, number_of(u, i), e->now.mono);
    bool may = hangs || (!unit_is_overloaded_at(u, replica) &&
                         (e->latency == NULL || latency_may_ask_more(e->latency, e->now.mono)));
    e->metrics.extra_denied += !may;
    return may;
}

/* --- Further replicas ------------------------------------------------------------------------- */

uint16_t unit_another_without(const struct unit *u, uint32_t without)
{
    const struct replicated *r = u->r;
    uint32_t have = u->acked | outstanding(u);
    bool any = level_has(u, have);
    without |= u->failed | u->uncounted;
    for (struct contacts c; read_contacts(r->o.cl, r->o.env, &u->all, without, &c, NULL) == OK;) {
        if (c.spare != UINT16_MAX)
            c.replicas[c.count++] = (uint8_t)c.spare;
        for (uint8_t i = 0; i < c.count; i++)
            if (!(u->asked & bit(c.replicas[i])) && is_of_use(u, c.replicas[i]) &&
                (any || level_lacks(r->o.cl, &u->all, have, c.replicas[i])))
                return c.replicas[i];
        if (c.spare == UINT16_MAX)
            break;
        without |= bit(c.spare); /* the next best becomes the spare */
    }
    return UINT16_MAX;
}

uint16_t unit_another(const struct unit *u)
{
    uint16_t next = unit_another_without(u, u->unmended);
    return next == UINT16_MAX && u->unmended ? unit_another_without(u, 0) : next;
}

bool unit_can_do_without(const struct unit *u, uint32_t replicas)
{
    struct contacts c;
    return read_contacts(u->r->o.cl, u->r->o.env, &u->all, replicas, &c, NULL) == OK;
}

/* --- The first replicas of a chunk ------------------------------------------------------------ */

/* If distant replicas form a quorum, they can decide updates faster than the near ones learn of
 * them, and the two groups never agree. A read that must leave its datacenter anyway therefore does
 * without as many near replicas as it can. */
static void prefer_distant_quorum(struct unit *u)
{
    struct contacts nearest;
    bool is_local = true;
    if (read_contacts(u->r->o.cl, u->r->o.env, &u->all, u->avoided, &nearest, NULL) != OK)
        return;
    for (uint8_t i = 0; i < nearest.count; i++)
        is_local &= u->view->members[u->all.nodes[nearest.replicas[i]]].is_local_dc;
    for (uint8_t i = 0; !is_local && i < nearest.count; i++)
        if (unit_can_do_without(u, u->avoided | bit(nearest.replicas[i])))
            u->avoided |= bit(nearest.replicas[i]);
}

bool unit_choose_replicas(struct unit *u, struct contacts *out)
{
    struct replicated *r = u->r;
    bool is_sloppy = u->command.table->options.sloppy_quorum && sloppy_reads(u);
    if (u->unmended && unit_can_do_without(u, u->avoided | u->unmended))
        u->avoided |= u->unmended;
    if (u->overtaken && unit_can_do_without(u, u->avoided | u->overtaken))
        u->avoided |= u->overtaken;
    if (__builtin_expect(u->is_outrun, 0))
        prefer_distant_quorum(u);
    if (windows_any(r->o.env) && !is_sloppy && !avoid_crowded(u))
        return false;
    err_t err = __builtin_expect(is_sloppy, 0)
                    ? sloppy_contacts(u, out)
                    : read_contacts(r->o.cl, r->o.env, &u->all, u->avoided, out, &r->fail);
    if (err != OK)
        replicated_stop(r, err);
    return err == OK;
}
