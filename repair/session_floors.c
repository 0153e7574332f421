/* The steps by which a session of a table of rounds passes Paxos floors on, and raises them. All
 * participants complete a step before any begins the next. server/paxos/README.md gives the
 * reasons.
 *
 *   FLOORS   each tells its floors, its fence and its clock
 *   FENCE    each stores those of all others, and a fence at the new floor
 *            … the votes are flushed, compared and repaired like any rows …
 *   SETTLE   each finishes and writes what is below the new floor
 *   CONFIRM  each still knows the session, so none has lost its disk meanwhile
 *   RAISE    each stores the new floor
 *   ERASE    each deletes the votes below it
 *
 * A session that cannot raise the floors takes only the first two steps. That is how floors reach a
 * new or rebuilt replica. */
#include "repair/session_priv.h"

err_t floors_reply(struct repair_session *s, struct part *p, struct bytes body)
{
    struct cur c = cur_of(body);
    p->clock_s = cur_zigzag(&c);
    return cur_ok(&c) ? floors_merge(&s->floors, cur_take(&c, cur_left(&c)), NULL) : ERR_CORRUPT;
}

/* Any floor would be safe. One behind all clocks disturbs no operation. Returns 0 for none. */
static int64_t choose_floor(const struct repair_session *s)
{
    int64_t slowest_s = INT64_MAX;
    for (size_t i = 0; i < s->parts_count; i++) {
        if (!s->o.raises_floors || s->parts[i].lacks)
            return 0;
        slowest_s = s->parts[i].clock_s < slowest_s ? s->parts[i].clock_s : slowest_s;
    }
    return slowest_s > s->o.floor_age_s ? slowest_s - s->o.floor_age_s : 0;
}

static void send_floors(struct repair_session *s, enum phase phase)
{
    s->floors_sent.n = 0;
    floors_put(&s->floors_sent, &s->floors);
    repair_session_begin_phase(s, phase);
}

void floors_begin_fence(struct repair_session *s)
{
    s->outcome.floor_s = choose_floor(s);
    if (s->outcome.floor_s > s->floors.fence_s)
        s->floors.fence_s = s->outcome.floor_s;
    send_floors(s, PHASE_FENCE);
}

void floors_settle_or_end(struct repair_session *s)
{
    s->floors_sent.n = 0; /* CONFIRM has nothing to store */
    repair_session_begin_phase(s, s->outcome.floor_s ? PHASE_SETTLE : PHASE_DAMAGE);
}

void floors_begin_raise(struct repair_session *s)
{
    s->floors.times.count = 0;
    for (const struct repair_range *x = s->o.ranges; x < s->o.ranges + s->o.ranges_count; x++)
        token_times_append(&s->floors.times,
                           (struct token_time){x->after, x->to, s->outcome.floor_s});
    send_floors(s, PHASE_RAISE);
}
