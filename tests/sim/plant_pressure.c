/* More planted bugs, of overload and silence: see plant.c. */
#include "server/coord/latency.h"
#include "server/coord/window.h"
#include "server/internode/link_clock.h"
#include "tests/sim/sim.h"
#include "tests/wrap.h"

/* --- The time of a request counts from when it is taken out of the socket --------------------- */

WRAPS(link_clock_moment);
uint64_t __wrap_link_clock_moment(const struct link_clock *c, struct mono_us moment,
                                  struct mono_us now)
{
    return plant_is(PLANT_LIMIT_FROM_PARSING) ? 0 : __real_link_clock_moment(c, moment, now);
}

/* --- The gate serves whatever is not late ----------------------------------------------------- */

WRAPS(gate_judge);
enum gate_verdict __wrap_gate_judge(struct gate_line *l, const struct message *m,
                                    bool may_be_refused, struct mono_us now, int64_t limit_us)
{
    enum gate_verdict v = __real_gate_judge(l, m, may_be_refused, now, limit_us);
    return plant_is(PLANT_GATE_OPEN) && v != GATE_LATE ? GATE_SERVE : v;
}

/* --- A shard that is over refuses writes ------------------------------------------------------ */

WRAPS(shard_message);
void __wrap_shard_message(struct shard *s, struct message *m)
{
    if (m->verb == VERB_CHANGE && m->is_reply && sim_level_writer() && sim_level_writer()->ghost)
        coverage_reach_if(SITUATION_CHANGE_DRAINED,
                          container_of(m, struct message_change, head)->is_restore);
    if (s->overload.is_on && m->verb == VERB_WRITE && !m->is_reply &&
        plant_is(PLANT_GATE_REFUSES_WRITES))
        message_reply(&s->out, m, ERR_BUSY);
    else
        __real_shard_message(s, m);
}

/* --- The gate ignores shares, or what is long ------------------------------------------------- */

WRAPS(gate_put);
void __wrap_gate_put(struct gate *g, struct message *m, const struct gate_ask *ask,
                     struct mono_us now)
{
    struct gate_ask told = *ask;
    if (plant_is(PLANT_EQUAL_SHARES))
        told.shares = ROLE_SHARES_DEFAULT;
    if (plant_is(PLANT_ALL_LONG) && m->verb != VERB_WRITE)
        told.is_long = true;
    __real_gate_put(g, m, &told, now);
}

WRAPS(gate_takes_room);
bool __wrap_gate_takes_room(struct gate *g, const struct gate_pick *p, size_t bytes,
                            struct mono_us now)
{
    if (plant_is(PLANT_ROOM_FOR_ALL) || __real_gate_takes_room(g, p, bytes, now))
        return true;
    coverage_reach(SITUATION_WRITE_YIELDS_ROOM);
    return false;
}

/* --- All reads count alike in a window -------------------------------------------------------- */

WRAPS(window_answered);
void __wrap_window_answered(struct coord_env *e, struct window_key to, struct message_read *m)
{
    if (plant_is(PLANT_LIMIT_BY_COUNT) && m->load.work_us)
        m->load.work_us = 2500;
    __real_window_answered(e, to, m);
}

/* --- A replica is judged by the answers that it gives ----------------------------------------- */

WRAPS(latency_score_us);
double __wrap_latency_score_us(const struct latency *l, member_number node, struct mono_us now)
{
    return __real_latency_score_us(l, node,
                                   plant_is(PLANT_SILENCE_UNSEEN) ? (struct mono_us){0} : now);
}

WRAPS(latency_is_silent);
bool __wrap_latency_is_silent(struct latency *l, member_number node, struct mono_us now)
{
    return !plant_is(PLANT_SILENCE_UNSEEN) && __real_latency_is_silent(l, node, now);
}
