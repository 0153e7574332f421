/* See offers.h. */
#include "server/paxos/offers.h"

#include "cql/data/expiry.h"
#include "server/paxos/offer_wire.h"
#include "server/paxos/proposer_priv.h"

/* A deputy that has been silent for so many times as long as usual gets no more offers. */
enum { SILENT_TRIPS = 4, SILENT_US_MIN = 50 * 1000 };

static struct known_peer *peer_of(const struct electorate *e, uint32_t voter)
{
    return peers_find(e->asker->proposer->peers, electorate_member(e, voter)->number);
}

static struct mono_us now_of(const struct electorate *e)
{
    return e->asker->proposer->shard->host.now.mono;
}

/* --- Deputies --------------------------------------------------------------------------------- */

/* Returns the live voters that are in the datacenter of that one. */
static uint32_t datacenter_of(const struct electorate *e, uint32_t voter)
{
    uint32_t same = 0;
    for (uint32_t left = e->offering.voters; left; left &= left - 1) {
        const struct member *m = electorate_member(e, lowest_bit(left));
        if (bytes_equal(m->dc, electorate_member(e, voter)->dc))
            same |= bit(lowest_bit(left));
    }
    return same;
}

/* Returns how many of the voters of one datacenter complete a majority, or 0 if all do not. They
 * have equal weights, so any of them will do. */
static uint8_t count_needed(const struct electorate *e, uint32_t near, uint32_t voters)
{
    for (uint8_t count = 1; voters; voters &= voters - 1, count++) {
        near |= bit(lowest_bit(voters));
        if (electorate_is_majority(e, near))
            return count;
    }
    return 0;
}

static bool is_responsive(const struct electorate *e, uint32_t voter)
{
    const struct member *m = electorate_member(e, voter);
    const struct known_peer *k = peer_of(e, voter);
    return !member_has(m, TROUBLE_STUCK) && !peers_avoids(e->asker->proposer->peers, m->number) &&
           (k->silent_since.us == 0 ||
            now_of(e).us - k->silent_since.us < SILENT_TRIPS * k->offer_us + SILENT_US_MIN);
}

/* Returns one deputy for each datacenter that can complete a majority with the near voters.
 * *unknown_out gets the voters that could be deputies if their clocks were known. */
static uint32_t find_deputies(const struct electorate *e, uint32_t near, uint32_t *unknown_out)
{
    uint32_t deputies = 0;
    *unknown_out = 0;
    for (uint32_t left = e->offering.voters; left; left &= left - 1) {
        uint32_t voter = lowest_bit(left);
        uint32_t voters = electorate_member(e, voter)->is_local_dc ? 0 : datacenter_of(e, voter);
        if (!(voters & bit(voter)) || (voters & deputies) || !count_needed(e, near, voters) ||
            !is_responsive(e, voter))
            continue;
        if (peer_clock_is_known(&peer_of(e, voter)->clock, now_of(e)))
            deputies |= bit(voter);
        else
            *unknown_out |= bit(voter);
    }
    return deputies;
}

static struct question *question_for(struct electorate *e, uint32_t deputy, const struct offer *o)
{
    struct known_peer *k = peer_of(e, deputy);
    struct question *q = electorate_question(e, deputy, ROUND_OFFER);
    q->message.head.verb = VERB_OFFER;
    offer_put(&q->message.request, o, &k->clock, e->asker->offer_limit, now_of(e));
    if (k->silent_since.us == 0)
        k->silent_since = now_of(e);
    return q;
}

uint32_t offers_near_voters(struct electorate *e, uint32_t voters)
{
    uint32_t near = electorate_local(e, voters), unknown;
    if (near == 0 || near == voters || e->asker->serial != CL_SERIAL || !e->asker->may_write ||
        replicas_are_changing(&e->all) || electorate_is_majority(e, near))
        return 0;
    e->offering.voters = voters;
    uint32_t deputies = find_deputies(e, near, &unknown);
    for (; unknown; unknown &= unknown - 1) {
        if (peer_of(e, lowest_bit(unknown))->silent_since.us)
            continue;
        struct question *q =
            question_for(e, lowest_bit(unknown), &(struct offer){.token = e->token});
        message_push(&e->asker->proposer->shard->out, &q->message.head);
    }
    return deputies ? near : 0;
}

/* --- The offer -------------------------------------------------------------------------------- */

void offers_keep_prepare(struct electorate *e, const struct ask *prepare)
{
    struct buf bytes = buf_in(&e->asker->told);
    ask_put(&bytes, prepare);
    e->offering.prepare = buf_bytes(&bytes);
}

/* A read of other voters could see the value expired, and the offer be accepted afterwards. A read
 * whose clock is ahead records what it has seen with a decision, which fails the offer. */
static bool expires_soon(const struct electorate *e, struct bytes rows)
{
    int64_t now_s = wall_s(e->asker->proposer->shard->host.now.wall);
    return result_first_expiry(rows, now_s) <= now_s + 1 + OFFER_US_MAX / 1000000;
}

uint32_t offers_far_voters(struct electorate *e, uint32_t near)
{
    struct offering *o = &e->offering;
    const struct proposal *base = &e->write_back.replies[lowest_bit(near)]->committed;
    struct bytes rows = e->rows[lowest_bit(near)];
    uint32_t far = 0, unknown;
    if (rows.n > ROWS_COMPARED_BYTES_MAX || expires_soon(e, rows) || pinning_may_hold(e, base))
        return 0;
    o->basis = (struct offer_basis){base->ballot, rows, pinning_expect_far_pins(e)};
    for (uint32_t left = near; left; left &= left - 1)
        if (!offer_basis_holds(&o->basis, e->write_back.replies[lowest_bit(left)],
                               e->rows[lowest_bit(left)]))
            return 0;
    o->near = near;
    o->deputies = find_deputies(e, near, &unknown);
    for (uint32_t left = o->deputies; left; left &= left - 1)
        far |= datacenter_of(e, lowest_bit(left));
    return far;
}

void offers_make(struct electorate *e, const struct ask *accept, struct message_queue *questions)
{
    struct asker *a = e->asker;
    struct offering *o = &e->offering;
    struct buf bytes = buf_in(&a->told);
    ask_put(&bytes, accept);
    for (uint32_t left = o->deputies; left; left &= left - 1) {
        uint32_t deputy = lowest_bit(left), voters = datacenter_of(e, deputy);
        struct offer offer = {.token = e->token,
                              .needed = count_needed(e, o->near, voters),
                              .basis = o->basis,
                              .prepare = o->prepare,
                              .accept = buf_bytes(&bytes)};
        for (uint32_t each = voters; each; each &= each - 1)
            offer.voters[offer.count++] = electorate_member(e, lowest_bit(each))->number;
        struct question *q = question_for(e, deputy, &offer);
        q->offered = voters;
        q->pinned = e->pinning.proposed;
        if (a->offer_us < peer_of(e, deputy)->offer_us)
            a->offer_us = peer_of(e, deputy)->offer_us;
        message_push(questions, &q->message.head);
    }
    o->is_open = true;
    a->proposer->shard->host.coord.metrics.paxos_offers++;
}

/* The voters are read from the request, because the electorate may have others by now. */
static void note_pins(struct electorate *e, const struct question *q)
{
    struct offer offer;
    struct mono_us limit;
    if (ballot_is_none(q->pinned))
        return;
    err_t err = offer_get(buf_bytes(&q->message.request), e->asker->proposer->shard->host.now,
                          &offer, &limit);
    ensure(err == OK);
    for (uint8_t i = 0; i < offer.count; i++)
        pinning_see_promise(e, offer.voters[i], q->pinned);
}

uint32_t offers_take_report(struct electorate *e, const struct question *q,
                            struct round_reply *refusal_out)
{
    struct peers *peers = e->asker->proposer->peers;
    struct known_peer *k = peers_find(peers, q->member);
    const struct message *m = &q->message.head;
    struct offer_report report;
    uint32_t accepted = 0;
    *refusal_out = (struct round_reply){0};
    k->silent_since.us = 0;
    note_pins(e, q);
    if ((m->err == ERR_LOST || m->err == ERR_TIMED_OUT) && m->node != MEMBER_NONE)
        peers_avoid(peers, q->member);
    if (m->err != OK || offer_get_report(buf_bytes(&q->message.reply), &report) != OK)
        return 0;
    *refusal_out = report.refusal;
    for (uint32_t left = q->offered; left; left &= left - 1, report.accepted >>= 1)
        accepted |= report.accepted & 1 ? bit(lowest_bit(left)) : 0;
    if (accepted || q->offered == 0)
        k->offer_us = peers_longest_us(k->offer_us, question_age_us(q));
    peers_take_clock(peers, q->member, q->message.reply.p);
    return accepted;
}

void offers_end(struct electorate *e, bool is_decided)
{
    e->asker->proposer->shard->host.coord.metrics.paxos_offers_failed +=
        e->offering.is_open && !is_decided;
    e->offering.is_open = false;
}
