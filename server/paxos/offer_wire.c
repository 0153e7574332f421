/* See offer_wire.h. */
#include "server/paxos/offer_wire.h"

void offer_put(struct buf *out, const struct offer *o, const struct peer_clock *clock,
               struct mono_us limit, struct mono_us now)
{
    buf_be64(out, (uint64_t)o->token.value);
    peer_clock_put_limit(out, clock, limit, now);
    if (o->count == 0)
        return;
    buf_u8(out, o->count);
    for (uint8_t i = 0; i < o->count; i++)
        buf_be16(out, o->voters[i]);
    buf_u8(out, o->needed);
    ballot_encode(out, o->basis.decision);
    buf_be64(out, (uint64_t)o->basis.earliest_us);
    buf_lstr(out, o->prepare);
    buf_lstr(out, o->accept);
    buf_put_bytes(out, o->basis.rows);
}

/* The voters check the rest of a question. */
static bool is_question(struct bytes b, enum round_ask what, struct token token)
{
    struct cur c = cur_of(b);
    struct ask_head h;
    return ask_get_head(&c, &h) && h.what == what && h.token.value == token.value;
}

static err_t get_voters(struct cur *c, struct offer *out)
{
    out->count = cur_u8(c);
    if (out->count > ROUND_VOTERS_MAX)
        return ERR_CORRUPT;
    for (uint8_t i = 0; i < out->count; i++) {
        out->voters[i] = cur_be16(c);
        for (uint8_t k = 0; k < i; k++)
            c->bad |= out->voters[k] == out->voters[i];
    }
    out->needed = cur_u8(c);
    return cur_ok(c) && out->needed > 0 && out->needed <= out->count ? OK : ERR_CORRUPT;
}

err_t offer_get(struct bytes b, struct now now, struct offer *out, struct mono_us *limit_out)
{
    struct cur c = cur_of(b);
    *out = (struct offer){.token.value = (int64_t)cur_be64(&c)};
    struct bytes limit = cur_take(&c, PEER_CLOCK_BYTES);
    if (!cur_ok(&c))
        return ERR_CORRUPT;
    *limit_out = peer_clock_limit(limit.p, now);
    if (cur_at_end(&c))
        return OK;
    TRY(get_voters(&c, out));
    out->basis.decision = ballot_decode(&c);
    out->basis.earliest_us = (int64_t)cur_be64(&c);
    out->prepare = cur_lstr(&c);
    out->accept = cur_lstr(&c);
    out->basis.rows = cur_take(&c, cur_left(&c));
    return cur_ok(&c) && is_question(out->prepare, ROUND_PREPARE, out->token) &&
                   is_question(out->accept, ROUND_ACCEPT, out->token)
               ? OK
               : ERR_CORRUPT;
}

void offer_put_report(struct buf *out, const struct deputy *d, struct now now)
{
    peer_clock_put(out, now);
    buf_be32(out, d->accepted);
    ballot_encode(out, d->refusal);
    buf_u8(out, d->is_claimed);
}

err_t offer_get_report(struct bytes b, struct offer_report *out)
{
    struct cur c = cur_of(b);
    (void)cur_take(&c, PEER_CLOCK_BYTES);
    *out = (struct offer_report){.accepted = cur_be32(&c)};
    out->refusal.bound = ballot_decode(&c);
    out->refusal.is_claimed = cur_u8(&c) != 0;
    out->refusal.refused = out->refusal.is_claimed || !ballot_is_none(out->refusal.bound);
    return cur_ok(&c) && cur_at_end(&c) && out->refusal.bound.us >= 0 ? OK : ERR_CORRUPT;
}
