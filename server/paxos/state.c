/* A replica's votes: see state.h. */
#include "server/paxos/state.h"

int64_t ballot_next_us(int64_t now_us, int64_t last_us, int64_t bound_us, bool follows_any)
{
    int64_t us = now_us, most = now_us + BALLOT_AHEAD_US_MAX;
    if (last_us >= us && last_us < most)
        us = last_us + 1;
    if (bound_us >= us && bound_us < INT64_MAX && (follows_any || bound_us < most))
        us = bound_us + 1;
    return us;
}

struct ballot round_state_bound(const struct round_state *s)
{
    return ballot_max(ballot_max(s->promised, s->refused),
                      ballot_max(s->accepted.ballot, s->committed.ballot));
}

const struct proposal *round_state_open(const struct round_state *s)
{
    return ballot_compare(s->accepted.ballot, s->committed.ballot) > 0 ? &s->accepted : NULL;
}

void round_state_limit(struct round_state *s, struct round_limits limits)
{
    struct ballot floor = {limits.floor_us, PROPOSER_NOBODY};
    if (limits.fence_us)
        s->refused = ballot_max(s->refused, (struct ballot){limits.fence_us, PROPOSER_NOBODY});
    if (limits.limits_purges && decision_is_below_floor(&s->committed, limits.floor_us))
        s->committed.mutation = BYTES_NULL;
    if (limits.floor_us == 0 || s->committed.ballot.us > limits.floor_us)
        return;
    struct proposal *p = &s->committed;
    p->ballot = p->chosen[0] = floor;
    p->chosen_count = 1;
    p->mutation = p->parts = BYTES_NULL;
    p->time_s = limits.floor_us / 1000000;
}

const struct proposal *round_state_unsettled(const struct round_state *s, int64_t floor_us)
{
    return s->committed.ballot.us <= floor_us ? round_state_open(s) : NULL;
}

bool round_state_promise(struct round_state *s, struct ballot b)
{
    if (ballot_compare(b, round_state_bound(s)) <= 0)
        return false;
    s->promised = b;
    ensure(ballot_compare(round_state_bound(s), b) == 0);
    return true;
}

bool round_state_accept(struct round_state *s, const struct proposal *p,
                        const struct proposal *base)
{
    struct ballot bound = round_state_bound(s);
    if (ballot_compare(p->ballot, bound) < 0 || ballot_compare(p->ballot, s->committed.ballot) == 0)
        return false;
    if (ballot_compare(base->ballot, s->committed.ballot) > 0)
        s->committed = *base;
    s->accepted = *p;
    /* A replica never goes back on a vote. */
    ensure(ballot_compare(round_state_bound(s), bound) >= 0);
    return true;
}

bool round_state_commit(struct round_state *s, const struct proposal *p)
{
    if (ballot_compare(p->ballot, s->committed.ballot) <= 0)
        return false;
    s->committed = *p;
    return true;
}

/* --- Chosen operations ------------------------------------------------------------------------ */

bool proposal_has(const struct proposal *p, struct ballot b)
{
    for (uint32_t i = 0; i < p->chosen_count; i++)
        if (ballot_compare(p->chosen[i], b) == 0)
            return true;
    return false;
}

bool proposal_may_forget(const struct proposal *p, struct ballot b)
{
    bool begins_at_floor = p->chosen_count && p->chosen[0].proposer == PROPOSER_NOBODY;
    return (p->chosen_count == CHOSEN_MAX || begins_at_floor) &&
           ballot_compare(b, p->chosen[0]) < 0;
}

bool decision_is_below_floor(const struct proposal *p, int64_t floor_us)
{
    return proposal_origin_us(p) <= floor_us;
}

bool proposal_is_newer_than(const struct proposal *open, const struct proposal *base,
                            int64_t since_us)
{
    for (uint32_t i = open->chosen_count; i--;) {
        if (proposal_has(base, open->chosen[i]))
            return true;
        if (open->chosen[i].us <= since_us)
            return false;
    }
    return open->chosen_count < CHOSEN_MAX; /* otherwise it may have forgotten older ones */
}

void proposal_add(struct proposal *p, struct ballot b)
{
    ensure(p->chosen_count <= CHOSEN_MAX && !ballot_is_none(b));
    if (p->chosen_count == CHOSEN_MAX) {
        memmove(p->chosen, p->chosen + 1, (CHOSEN_MAX - 1) * sizeof *p->chosen);
        p->chosen_count--;
    }
    p->chosen[p->chosen_count++] = b;
}

struct proposal proposal_behind(const struct proposal *p)
{
    struct proposal next = *p;
    next.ballot = (struct ballot){0};
    next.mutation = next.parts = BYTES_NULL;
    return next;
}

bool proposal_is_unfinished(const struct proposal *open, const struct proposal *base)
{
    if (open->mutation.n == 0 && !proposal_is_intent(open))
        return false;
    return open->chosen_count == 0 || !proposal_has(base, proposal_last(open));
}

/* --- Bytes ------------------------------------------------------------------------------------ */

void ballot_encode(struct buf *out, struct ballot b)
{
    uint8_t *p = buf_extend(out, BALLOT_BYTES);
    store_be64(p, (uint64_t)b.us);
    store_be64(p + 8, b.proposer);
}

struct ballot ballot_decode(struct cur *c)
{
    const uint8_t *p = cur_take(c, BALLOT_BYTES).p;
    return p ? (struct ballot){(int64_t)load_be64(p), load_be64(p + 8)} : (struct ballot){0};
}

enum { HAS_TIME = 0x40, IS_INTENT = 0x80 };

size_t proposal_bytes(const struct proposal *p)
{
    return BALLOT_BYTES * (1 + (size_t)p->chosen_count) + 1 + (p->time_s ? 8 : 0) +
           (proposal_is_intent(p) ? 4 + p->parts.n : 0) + p->mutation.n;
}

void proposal_encode(struct buf *out, const struct proposal *p)
{
    /* What proposal_decode() would refuse is neither stored nor sent. */
    ensure(p->chosen_count <= CHOSEN_MAX && (p->chosen_count || !proposal_is_intent(p)));
    ensure(p->ballot.us >= 0 && p->time_s >= 0);
    buf_reserve(out, proposal_bytes(p));
    ballot_encode(out, p->ballot);
    buf_u8(out, (uint8_t)(p->chosen_count | (p->time_s ? HAS_TIME : 0) |
                          (proposal_is_intent(p) ? IS_INTENT : 0)));
    for (uint32_t i = 0; i < p->chosen_count; i++)
        ballot_encode(out, p->chosen[i]);
    if (p->time_s)
        buf_be64(out, (uint64_t)p->time_s);
    if (proposal_is_intent(p)) {
        buf_be32(out, (uint32_t)p->parts.n);
        buf_put_bytes(out, p->parts);
    }
    buf_put_bytes(out, p->mutation);
}

err_t proposal_decode(struct bytes b, struct proposal *out)
{
    struct cur c = cur_of(b);
    out->ballot = ballot_decode(&c);
    uint8_t count = cur_u8(&c);
    out->chosen_count = count & (HAS_TIME - 1);
    if (!cur_ok(&c) || out->ballot.us < 0 || out->chosen_count > CHOSEN_MAX)
        return ERR_CORRUPT;
    for (uint32_t i = 0; i < out->chosen_count; i++)
        out->chosen[i] = ballot_decode(&c);
    out->time_s = count & HAS_TIME ? (int64_t)cur_be64(&c) : 0;
    if ((count & HAS_TIME) && out->time_s <= 0)
        return ERR_CORRUPT;
    out->parts = count & IS_INTENT ? cur_take(&c, cur_be32(&c)) : BYTES_NULL;
    if ((count & IS_INTENT) && (out->parts.n == 0 || out->chosen_count == 0))
        return ERR_CORRUPT;
    out->mutation = cur_take(&c, cur_left(&c));
    return cur_ok(&c) ? OK : ERR_CORRUPT;
}
