/* See electorate.h. */
#include "server/paxos/electorate.h"

#include "cql/schema/rounds.h"
#include "server/coord/outcome.h"
#include "server/execute/seal.h"
#include "server/paxos/proposal_pointers.h"
#include "server/paxos/proposer_priv.h"

#include <stdlib.h>

enum {
    /* Voters that were not asked at first are asked when the others take four times as long as
     * usual, and so long at least. */
    PATIENCE_US_MIN = 10 * 1000,
    /* Longer, where the last ones may save it that votes are written. */
    PATIENCE_US_WITH_ALL = 50 * 1000,
    /* Whose promise is so old has most likely given up. Younger ones are left alone, as voters
     * refuse older ballots for all partitions at once. */
    OLD_US = 2 * 1000 * 1000,
    /* A claim holds for so many trips, and so much longer. */
    CLAIM_TRIPS = 3,
    CLAIM_US_MORE = 5 * 1000,
    /* An estimate of the round trip is stale if it exceeds so many measured trips, and so much
     * more. */
    STALE_TRIPS = 2,
    STALE_US_MORE = 10 * 1000,
    SHORT_GRACE_S = 24 * 3600,
    /* A proposer keeps so many answered questions, if their buffers have at most so many bytes. */
    SPARES_MAX = 32,
    SPARE_BYTES_MAX = 8 * 1024,
};

/* --- Who votes -------------------------------------------------------------------------------- */

void asker_renew_view(struct asker *a)
{
    if (a->view)
        view_unref(a->view);
    a->view = view_ref(a->proposer->shard->host.coord.view);
}

void asker_free(struct asker *a)
{
    if (a->view)
        view_unref(a->view);
    arena_free(&a->told);
}

uint32_t electorate_find(struct electorate *e, const struct keyspace *ks)
{
    const struct asker *a = e->asker;
    replicas_with_spares(&a->proposer->shard->host.coord, ks, e->token, &e->all);
    e->all.local_dc = a->local_dc;
    uint32_t voters = replicas_up(&e->all);
    return a->serial == CL_LOCAL_SERIAL ? electorate_local(e, voters) : voters;
}

uint32_t electorate_local(const struct electorate *e, uint32_t replicas)
{
    for (uint16_t i = 0; i < e->all.count; i++)
        replicas &= electorate_member(e, i)->is_local_dc ? UINT32_MAX : ~bit(i);
    return replicas;
}

bool electorate_is_majority(const struct electorate *e, uint32_t voters)
{
    return voters_are_quorum(e->asker->serial, &e->all, voters);
}

/* One for whom even the nearest are far away asks all, as it would take another long trip to ask
 * the others. */
uint32_t electorate_nearest(const struct electorate *e, uint32_t voters)
{
    const struct proposer *p = e->asker->proposer;
    struct contacts nearest;
    uint32_t first = 0;
    if (p->trip_us > PATIENCE_US_WITH_ALL ||
        read_contacts(e->asker->serial, &p->shard->host.coord, &e->all, NULL, ~voters, &nearest,
                      NULL) != OK)
        return 0;
    for (uint8_t i = 0; i < nearest.count; i++)
        first |= UINT32_C(1) << nearest.replicas[i];
    return electorate_is_majority(e, first) ? first : 0;
}

/* A replica that is away for longer than the table's grace period may get a decision by repair when
 * that is too old to be written (voter.h). Its rows must then be on a majority already. With a long
 * grace period, such an absence is no longer an ordinary outage, and the level alone counts.
 * The same goes for any table while its table of rounds is reserved. */
bool electorate_is_written(const struct electorate *e, uint32_t replicas)
{
    if (!level_reached(e->asker->commit, &e->all, replicas, true))
        return false;
    const struct table *t = schema_table_by_id(e->all.view->schema, &e->table_id);
    if (t == NULL || table_grace_us(t) >= (int64_t)SHORT_GRACE_S * 1000000)
        return true;
    if (t->options.transactional_mode != TRANSACTIONAL_OFF)
        return replicas && level_reached(CL_SERIAL, &e->all, replicas, false);
    return rounds_in_use(e->all.view->schema, t->keyspace) || electorate_is_majority(e, replicas);
}

bool electorate_lacks_room(const struct electorate *e, uint32_t voters)
{
    return e->write_back.full && !electorate_is_majority(e, voters & ~e->write_back.full);
}

err_t electorate_tell_full(const struct electorate *e, struct message_cas *c)
{
    return outcome_of_replicas(e->asker->serial, cas_only_reads(c) ? NULL : "CAS", &e->all,
                               e->write_back.full, ERR_DISK_FULL, &c->fail);
}

/* --- Ballots, claims, patience ---------------------------------------------------------------- */

struct ballot asker_ballot(struct asker *a, struct ballot above, uint32_t contentions)
{
    struct proposer *p = a->proposer;
    /* Every other time it follows any bound: if one replica has it alone the others do without. */
    p->last_us =
        ballot_next_us(p->shard->host.now.wall.us, p->last_us, above.us, contentions % 2 == 0);
    uint64_t self = view_own_number(a->view);
    return (struct ballot){p->last_us, self << 48 | prng_u64(&p->shard->host.random) >> 16};
}

/* Not where that is far ahead of the clock: voters would not do it. */
bool asker_can_refuse(struct asker *a, struct ballot promised)
{
    struct proposer *p = a->proposer;
    bool is_of_earlier_life = promised.proposer == UINT64_MAX;
    if (promised.us >
        p->shard->host.now.wall.us + (is_of_earlier_life ? PROMISE_AHEAD_US_MAX : -OLD_US))
        return false;
    p->refused = ballot_max(p->refused, (struct ballot){promised.us + 1, 0});
    if (p->last_us < p->refused.us)
        p->last_us = p->refused.us;
    return true;
}

struct mono_us asker_widens_at(const struct asker *a, enum round_patience patience)
{
    int64_t trip_us = patience == WAITS_FOR_DEPUTIES ? a->offer_us : a->proposer->trip_us;
    int64_t us = patience == WAITS_FOR_NEAR ? 0 : 4 * trip_us;
    bool is_patient = patience == WAITS_FOR_ALL || patience == WAITS_FOR_DEPUTIES;
    int64_t least_us = is_patient ? PATIENCE_US_WITH_ALL : PATIENCE_US_MIN;
    us = a->asked.us + (us < least_us ? least_us : us);
    /* The shards of a thread wake it together. */
    return (struct mono_us){(us / PATIENCE_US_MIN + 1) * PATIENCE_US_MIN};
}

struct claim asker_claim(const struct asker *a, bool lays)
{
    int64_t trip_us = a->trip_us > a->proposer->trip_us ? a->trip_us : a->proposer->trip_us;
    return (struct claim){.who = a->who,
                          .since_us = a->since_us,
                          .holds_us = lays ? (uint64_t)(CLAIM_TRIPS * trip_us + CLAIM_US_MORE) : 0};
}

/* --- Questions -------------------------------------------------------------------------------- */

/* Returns a question that is zeroed, except that its empty buffers may have memory. */
static struct question *question_new(struct proposer *p)
{
    struct question *q = p->spares;
    if (q == NULL)
        return xcalloc(1, sizeof *q);
    p->spares = q->next_spare;
    p->spares_count--;
    struct buf request = q->message.request, reply = q->message.reply;
    request.n = reply.n = 0;
    *q = (struct question){.message = {.request = request, .reply = reply}};
    return q;
}

static void question_free(struct question *q)
{
    buf_free(&q->message.request);
    buf_free(&q->message.reply);
    free(q);
}

static void question_end(struct proposer *p, struct question *q)
{
    if (p->spares_count == SPARES_MAX ||
        q->message.request.cap + q->message.reply.cap > SPARE_BYTES_MAX) {
        question_free(q);
        return;
    }
    q->next_spare = p->spares;
    p->spares = q;
    p->spares_count++;
}

void questions_free_spares(struct proposer *p)
{
    for (struct question *q; (q = p->spares) != NULL; p->spares_count--) {
        p->spares = q->next_spare;
        question_free(q);
    }
}

static void leave_hints(struct electorate *e)
{
    if (e->decided.n && e->unwritten)
        missed_write(&e->asker->proposer->missed, &e->table_id, e->token, buf_bytes(&e->decided));
}

void electorate_end(struct electorate *e)
{
    offers_end(e, false);
    leave_hints(e);
    buf_free(&e->decided);
    proposal_pointers_release(e);
    pinning_free(&e->pinning);
}

/* A decision is being written: what was decided before it, by somebody else, is done with. */
static void note_decision(struct electorate *e, struct bytes mutation)
{
    if (!bytes_equal(buf_bytes(&e->decided), mutation))
        leave_hints(e);
    e->decided.n = 0;
    e->decided_attempt = *e->asker->attempt;
    e->unwritten = replicas_all(&e->all);
    buf_put_bytes(&e->decided, mutation);
}

void electorate_begin_telling(struct electorate *e, uint32_t near)
{
    struct asker *a = e->asker;
    offers_end(e, false);
    e->receipts = buf_in(&a->told);
    e->looked = NULL;
    e->write_back = (struct write_back){.shard = a->proposer->shard,
                                        .sender = &a->sender,
                                        .view = a->view,
                                        .all = &e->all,
                                        .serial = a->serial,
                                        .table_id = e->table_id,
                                        .key = e->key,
                                        .arena = &a->told,
                                        .attempt = *a->attempt,
                                        .rows = e->rows,
                                        .near = near};
}

void messages_lose(struct shard *s, struct message_queue *messages)
{
    for (struct message *m; (m = message_pop(messages));) {
        m->to = s->id;
        m->node = MEMBER_NONE;
        message_reply(&s->out, m, ERR_LOST);
    }
}

struct message voter_message(const struct shard *s, const struct view *v, struct token token,
                             member_number to, struct sender *sender)
{
    bool is_self = view_self(v) && view_self(v)->number == to;
    return (struct message){
        .sender = sender,
        .from = s->id,
        .to = is_self ? topology_shard(s->host.topology, token) : ENDPOINT_TOKEN,
        .node = is_self ? 0 : to,
        .verb = VERB_PAXOS,
        .needs_reply = true,
        .deadline = {s->host.now.mono.us + s->host.limits->write_timeout_us},
        .epoch = v->epoch,
    };
}

struct question *electorate_question(struct electorate *e, uint32_t voter, enum round_ask what)
{
    struct asker *a = e->asker;
    const struct shard *s = a->proposer->shard;
    struct question *q = question_new(a->proposer);
    q->electorate = e;
    q->attempt = *a->attempt;
    q->voter = (uint8_t)voter;
    q->what = (uint8_t)what;
    q->member = electorate_member(e, voter)->number;
    q->asked = s->host.now.mono;
    q->message.head = voter_message(s, a->view, e->token, q->member, &a->sender);
    a->out++;
    return q;
}

static void make_questions(struct electorate *e, uint32_t voters, const struct ask *ask,
                           struct message_queue *questions)
{
    const struct question *last = NULL;
    for (uint32_t left = voters; left; left &= left - 1) {
        struct question *q = electorate_question(e, lowest_bit(left), ask->what);
        if (ask->wants_pin)
            q->pinned = ask->ballot;
        if (last)
            buf_put_bytes(&q->message.request, buf_bytes(&last->message.request));
        else
            ask_put(&q->message.request, ask);
        last = q;
        message_push(questions, &q->message.head);
    }
}

void electorate_ask(struct electorate *e, uint32_t voters, struct ask *ask)
{
    struct message_queue questions = {0};
    bool is_offer = ask->what == ROUND_OFFER;
    if (is_offer) {
        ask->what = ROUND_ACCEPT;
        /* Nobody has looked at the age of the base. A voter that restarts writes it once more, and
         * must not take it for recent. */
        e->write_back.old = ask->base.ballot;
    }
    ask->token = e->token;
    ask->table_id = e->table_id;
    ask->key = e->key;
    ask->is_recent = write_back_is_recent(&e->write_back, ask);
    if (ask->what == ROUND_COMMIT) {
        offers_end(e, true);
        note_decision(e, ask->proposal.mutation);
    }
    ask->wants_pin = pinning_see_ask(e, ask);
    if (ask->what == ROUND_PREPARE && voters == e->write_back.near)
        offers_keep_prepare(e, ask);
    if (is_offer)
        offers_make(e, ask, &questions);
    else
        make_questions(e, voters, ask, &questions);
    pinning_send(e, ask, &questions);
}

/* --- The estimate of the round trip ----------------------------------------------------------- */

int64_t question_age_us(const struct question *q)
{
    return q->electorate->asker->proposer->shard->host.now.mono.us - q->asked.us;
}

/* Measures from when this voter was asked. Including the wait for the voters that were asked before
 * it would make the estimate grow by itself. */
static void note_trip(const struct question *q)
{
    struct proposer *p = q->electorate->asker->proposer;
    p->trip_us += (question_age_us(q) - p->trip_us) / 8;
}

void question_note_late_answer(const struct question *q)
{
    const struct asker *a = q->electorate->asker;
    const struct proposer *p = a->proposer;
    const struct member *m = view_member(a->view, q->member);
    if (m && !m->is_local_dc && question_age_us(q) > p->trip_us)
        note_trip(q);
}

bool asker_lower_stale_trip(struct asker *a, int64_t took_us)
{
    int64_t us = STALE_TRIPS * took_us + STALE_US_MORE;
    if (a->proposer->trip_us > us)
        a->proposer->trip_us = us;
    if (a->trip_us <= us)
        return false;
    a->trip_us = us;
    return true;
}

/* --- Answers ---------------------------------------------------------------------------------- */

/* Gives the machine the answers that were held, as long as it is at that step. */
static void pass_on(struct electorate *e, uint32_t attempt)
{
    const struct round_reply *reply;
    uint32_t voter;
    while (asker_is_at(e->asker, attempt) && write_back_next(&e->write_back, &voter, &reply))
        e->asker->answer(e, voter, reply);
}

/* Copies a reply into the asker's arena, and decodes it. */
static err_t keep_reply(struct electorate *e, const struct question *q, struct round_reply *out)
{
    struct bytes reply = buf_bytes(&q->message.reply), rows = BYTES_NULL;
    bool is_looked = e->looked && q->what == ROUND_LOOK;
    if (is_looked && reply.n > ROWS_COMPARED_BYTES_MAX)
        TRY(ask_get_reply(reply, out, &rows));
    bool is_large = rows.n > ROWS_COMPARED_BYTES_MAX;
    reply.n -= is_large ? rows.n : 0;
    TRY(ask_get_reply(arena_dup(&e->asker->told, reply), out, &rows));
    e->rows[q->voter] = is_looked ? bytes_str("") : rows;
    if (is_looked)
        e->looked[q->voter] = is_large ? BYTES_NULL : rows;
    return OK;
}

/* *out and the voter's rows point into the asker's arena. */
static err_t read_answer(struct electorate *e, const struct question *q, struct round_reply *out)
{
    const struct execute_host *h = &e->asker->proposer->shard->host;
    TRY(q->message.head.err);
    TRY(keep_reply(e, q, out));
    pinning_see_reply(&e->pinning, out);
    if (out->receipts.n)
        buf_put_bytes(&e->receipts, out->receipts);
    out->accepted.time_s = cas_believe_time(h, out->accepted.time_s);
    out->committed.time_s = cas_believe_time(h, out->committed.time_s);
    if (h->coord.latency && (q->what == ROUND_LOOK || q->what == ROUND_PREPARE))
        latency_sample(h->coord.latency, q->member, question_age_us(q));
    return OK;
}

static void take_answer(struct electorate *e, const struct question *q)
{
    struct asker *a = e->asker;
    struct round_reply reply;
    int64_t trip_us = a->proposer->shard->host.now.mono.us - a->asked.us;
    err_t err = read_answer(e, q, &reply);
    bool is_yes = err == OK && !reply.refused, is_of_offer = e->offering.is_open;
    e->write_back.full |= (uint32_t)(err == ERR_DISK_FULL) << q->voter;
    if (is_yes && q->attempt == e->write_back.attempt) {
        a->out += write_back_take(&e->write_back, q->voter, &reply);
        pass_on(e, q->attempt);
    } else {
        a->answer(e, q->voter, err == OK ? &reply : NULL);
    }
    if (*a->attempt == q->attempt || err != OK)
        return;
    /* It has ended the step. A refusal may come from nearby, however far away a majority is: it
     * shows only how long a trip takes at least. */
    a->trip_us = trip_us > a->trip_us ? trip_us : a->trip_us;
    if (is_yes && !is_of_offer && !e->offering.is_open) /* else it has come from nearby */
        note_trip(q);
}

/* Gives the machine a deputy's report as the answers of its voters. */
static void take_report(struct electorate *e, const struct question *q)
{
    static const struct round_reply yes;
    struct asker *a = e->asker;
    struct round_reply refusal;
    uint32_t accepted = offers_take_report(e, q, &refusal);
    if (accepted || refusal.refused) {
        note_trip(q);
        a->trip_us = question_age_us(q) > a->trip_us ? question_age_us(q) : a->trip_us;
    }
    for (uint32_t left = q->offered; left && asker_is_at(a, q->attempt); left &= left - 1) {
        uint32_t voter = lowest_bit(left);
        a->answer(e, voter, accepted & bit(voter) ? &yes : refusal.refused ? &refusal : NULL);
    }
}

static bool take_written_back(struct asker *a, struct message *m)
{
    uint32_t attempt;
    struct electorate *e =
        container_of(write_back_whose(m, &attempt), struct electorate, write_back);
    bool is_current = asker_is_at(a, attempt);
    a->out += write_back_reply(is_current ? &e->write_back : NULL, m);
    pass_on(e, attempt);
    return is_current;
}

bool asker_take(struct asker *a, struct message *m)
{
    struct question *q = question_of(m);
    a->out--;
    if (q == NULL)
        return take_written_back(a, m);
    struct electorate *e = q->electorate;
    bool is_current = asker_is_at(a, q->attempt) && q->what != ROUND_FORGET;
    if (q->what == ROUND_COMMIT && q->attempt == e->decided_attempt && m->err == OK)
        e->unwritten &= ~(UINT32_C(1) << q->voter);
    if (q->what == ROUND_OFFER) {
        take_report(e, q);
    } else {
        pinning_see_return(e, q);
        if (is_current)
            take_answer(e, q);
    }
    question_end(a->proposer, q);
    return is_current;
}
