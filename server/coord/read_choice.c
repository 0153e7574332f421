/* Chooses the replicas that a read unit asks: first for each chunk, and then in place of replicas
 * that are slow or have failed. It sends nothing. */
#include "server/coord/read_unit_priv.h"

static enum doubt doubt_about(const struct unit *u, uint16_t replica)
{
    return replica_plan_doubt(&u->r->plan, number_of(u, replica));
}

static bool can_do_without(const struct unit *u, uint32_t replicas)
{
    return level_has(u, replicas_up(&u->all) & ~replicas);
}

static err_t choose(const struct unit *u, uint32_t without, struct contacts *out, struct fail *fail)
{
    return read_contacts(u->r->o.cl, u->r->o.env, &u->all, &u->r->plan, without, out, fail);
}

/* --- Replicas that are overloaded ------------------------------------------------------------- */

bool unit_is_overloaded_at(const struct unit *u, uint16_t replica)
{
    return windows_any(u->r->o.env) && window_is_open(u->r->o.env, window_of(u, replica));
}

/* Replicas whose windows have no room are passed over where the level can do without them. Else a
 * request that has not begun is refused (false), and one that has asks them all the same. */
static bool avoid_crowded(struct unit *u, uint32_t *without)
{
    struct replicated *r = u->r;
    uint32_t up = replicas_up(&u->all) & ~*without, crowded = 0;
    for (uint16_t i = 0; i < u->all.count; i++)
        if ((up & bit(i)) && !window_admits(r->o.env, window_of(u, i), u->command.table))
            crowded |= bit(i);
    if (level_check(r->o.cl, &u->all, up & ~crowded, false, NULL) == OK) {
        *without |= crowded;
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

/* A replica that cannot be repaired now is no substitute for a slow one: its response would end the
 * wait for the slow replica, and the read would then wait for the repair instead. */
uint16_t unit_another(const struct unit *u, uint32_t without)
{
    const struct replicated *r = u->r;
    bool is_needed = !level_has(u, u->acked | outstanding(u));
    uint32_t have = is_needed ? u->acked | outstanding(u) : u->acked;
    struct contacts ranked;
    if (!can_do_without(u, u->failed))
        return UINT16_MAX;
    read_ranking(r->o.cl, r->o.env, &u->all, &r->plan, unasked(u) & ~without, &ranked);
    for (uint8_t i = 0; i < ranked.count; i++) {
        uint16_t replica = ranked.replicas[i];
        /* If the level is reached, only digests have come, and any replica can send the data. */
        bool helps = level_has(u, have) || level_lacks(r->o.cl, &u->all, have, replica);
        if (helps && is_of_use(u, replica) &&
            (is_needed || doubt_about(u, replica) < DOUBT_REPAIR_OVERDUE))
            return replica;
    }
    return UINT16_MAX;
}

/* Returns the replicas that the newest view has as down. The view of u may be older. */
static uint32_t down_by_now(const struct unit *u)
{
    uint32_t down = 0;
    for (uint16_t i = 0; i < u->all.count; i++) {
        const struct member *m = view_member(u->r->o.env->view, number_of(u, i));
        down |= m && m->up ? 0 : bit(i);
    }
    return down;
}

/* True if the repair has taken twice as long as the member's last slow one. Waiting for that keeps
 * a read from alternating between replicas that are merely slow. */
static bool has_outlasted(const struct unit *u, const struct plan_call *repair,
                          member_number member)
{
    return u->r->o.env->now.mono.us - repair->sent.us >=
           2 * replica_plan_repair_us(&u->r->plan, member);
}

/* An overdue repair may still succeed, so its substitute must owe no response. */
static bool is_better_than(const struct unit *u, uint16_t replica, const struct plan_call *repair)
{
    if (!repair->is_overdue)
        return doubt_about(u, replica) < DOUBT_REPAIR_FAILED;
    return doubt_about(u, replica) < DOUBT_READ_OVERDUE &&
           has_outlasted(u, repair, repair->member) &&
           has_outlasted(u, repair, number_of(u, replica));
}

bool unit_should_abandon(const struct unit *u, const struct plan_call *repair)
{
    struct contacts next;
    uint32_t better = 0;
    if (choose(u, u->failed | u->uncounted | down_by_now(u), &next, NULL) != OK)
        return false;
    for (uint8_t i = 0; i < next.count; i++)
        better |= is_better_than(u, next.replicas[i], repair) ? bit(next.replicas[i]) : 0;
    return level_has(u, better);
}

/* --- The first replicas of a chunk ------------------------------------------------------------ */

/* Rules out the unresponsive replicas that the level does not need, so that the preferences that
 * follow cannot lead back to them. */
static void avoid_unresponsive(const struct unit *u, uint32_t *without)
{
    struct contacts ranked;
    read_ranking(u->r->o.cl, u->r->o.env, &u->all, &u->r->plan, replicas_up(&u->all), &ranked);
    for (uint8_t i = ranked.count;
         i-- > 0 && doubt_about(u, ranked.replicas[i]) >= DOUBT_READ_OVERDUE;)
        if (can_do_without(u, *without | bit(ranked.replicas[i])))
            *without |= bit(ranked.replicas[i]);
}

/* If distant replicas form a quorum, they can decide updates faster than the near ones learn of
 * them, and the two groups never agree. A read that must leave its datacenter anyway therefore does
 * without as many near replicas as it can. */
static void prefer_distant_quorum(const struct unit *u, uint32_t *without)
{
    struct contacts nearest;
    bool is_local = true;
    if (choose(u, *without, &nearest, NULL) != OK)
        return;
    for (uint8_t i = 0; i < nearest.count; i++)
        is_local &= u->view->members[u->all.nodes[nearest.replicas[i]]].is_local_dc;
    for (uint8_t i = 0; !is_local && i < nearest.count; i++)
        if (can_do_without(u, *without | bit(nearest.replicas[i])))
            *without |= bit(nearest.replicas[i]);
}

static bool stop_unless_ok(struct replicated *r, err_t err)
{
    if (err != OK)
        replicated_stop(r, err);
    return err == OK;
}

bool unit_choose_replicas(struct unit *u, uint32_t *without, struct contacts *out)
{
    struct replicated *r = u->r;
    if (__builtin_expect(u->command.table->options.sloppy_quorum, 0) && sloppy_reads(u))
        return stop_unless_ok(r, sloppy_contacts(u, out));
    if (!replica_plan_is_empty(&r->plan))
        avoid_unresponsive(u, without);
    if (__builtin_expect(u->is_outrun, 0))
        prefer_distant_quorum(u, without);
    if (windows_any(r->o.env) && !avoid_crowded(u, without))
        return false;
    return stop_unless_ok(r, choose(u, *without, out, &r->fail));
}
