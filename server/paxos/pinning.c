/* See pinning.h. */
#include "server/paxos/pinning.h"

#include "cql/data/attached.h"
#include "cql/schema/items.h"
#include "server/paxos/proposal_pointers.h"
#include "server/paxos/proposer_priv.h"

#include <stdlib.h>

/* --- Releases --------------------------------------------------------------------------------- */

/* One SETTLE or WITHDRAW. It does not refer to its electorate, which need not wait for it. */
struct release {
    struct sender sender;
    struct message_bytes message;
    struct missed *missed; /* counts it, so that a stopping node waits for it */
};

static void free_release(struct sender *sender, struct message *m)
{
    struct release *r = container_of(sender, struct release, sender);
    (void)m;
    r->missed->writes--;
    buf_free(&r->message.request);
    buf_free(&r->message.reply);
    free(r);
}

static struct message *release_new(struct electorate *e, member_number member, enum round_ask what,
                                   struct ballot ballot)
{
    struct proposer *p = e->asker->proposer;
    struct release *r = xcalloc(1, sizeof *r);
    r->sender.reply = free_release;
    r->missed = &p->missed;
    r->missed->writes++;
    ask_put(&r->message.request, &(struct ask){.what = (uint8_t)what,
                                               .token = e->token,
                                               .table_id = e->table_id,
                                               .key = e->key,
                                               .ballot = ballot});
    r->message.head = voter_message(p->shard, e->asker->view, e->token, member, &r->sender);
    return &r->message.head;
}

static void release(struct electorate *e, member_number member, enum round_ask what,
                    struct ballot ballot)
{
    message_push(&e->asker->proposer->shard->out, release_new(e, member, what, ballot));
}

void pinning_withdraw(struct electorate *e)
{
    struct pinning *p = &e->pinning;
    if (ballot_is_none(p->unused))
        return;
    for (uint32_t i = 0; i < p->holders_count; i++)
        if (ballot_compare(p->holders[i].ballot, p->unused) == 0)
            release(e, p->holders[i].member, ROUND_WITHDRAW, p->unused);
    p->unused = (struct ballot){0};
}

/* --- Records that do not travel with their decision ------------------------------------------- */

/* Messages that wait until the records of a decision are written at QUORUM. */
struct held {
    struct missed_waiter waiter;
    struct shard *shard;
    struct message_queue messages;
    /* If they are ACCEPTs: their electorate, which waits for them, and the proposed mutation. */
    struct electorate *electorate;
    struct buf mutation;
};

static void records_written(struct missed_waiter *waiter, err_t err)
{
    struct held *h = container_of(waiter, struct held, waiter);
    struct ask accept = {.what = ROUND_ACCEPT, .proposal.mutation = buf_bytes(&h->mutation)};
    if (err != OK)
        messages_lose(h->shard, &h->messages);
    else if (h->electorate)
        proposal_pointers_send(h->electorate, &accept, &h->messages);
    for (struct message *m; (m = message_pop(&h->messages));)
        message_push(&h->shard->out, m);
    buf_free(&h->mutation);
    free(h);
}

static struct held *held_new(struct electorate *e)
{
    struct held *h = xcalloc(1, sizeof *h);
    h->waiter.written = records_written;
    h->shard = e->asker->proposer->shard;
    return h;
}

/* The majority that accepts writes the base, but with weighted votes it need not be a quorum. */
bool pinning_may_hold(const struct electorate *e, const struct proposal *base)
{
    const struct replicas *all = &e->all;
    return attached_any(base->mutation) &&
           (all->replication->votes.count ||
            replicas_lack_attached(all, e->token, base->mutation)) &&
           items_have_stream_in(all->view->schema, &e->table_id);
}

void pinning_send(struct electorate *e, const struct ask *ask, struct message_queue *questions)
{
    if (ask->what != ROUND_ACCEPT || questions->head == NULL || !pinning_may_hold(e, &ask->base) ||
        (e->pinning.holders_count && !e->pinning.has_older)) {
        proposal_pointers_send(e, ask, questions);
        return;
    }
    struct held *h = held_new(e);
    h->electorate = e;
    h->messages = *questions;
    buf_put_bytes(&h->mutation, ask->proposal.mutation);
    missed_write_records(&e->asker->proposer->missed, ask->base.mutation, &h->waiter);
}

/* --- Following the rounds --------------------------------------------------------------------- */

bool pinning_see_ask(struct electorate *e, const struct ask *ask)
{
    struct pinning *p = &e->pinning;
    const struct asker *a = e->asker;
    if (ask->what == ROUND_ACCEPT && ballot_compare(ask->proposal.ballot, p->unused) == 0) {
        p->proposed = p->unused;
        p->unused = (struct ballot){0};
    } else if (ask->what == ROUND_COMMIT) {
        p->committing = ask->proposal.ballot;
        p->committing_epoch = a->view->epoch;
    }
    if (ask->what != ROUND_PREPARE ||
        !(a->closes || (a->may_write && items_have_stream_in(a->view->schema, &e->table_id))))
        return false;
    if (ballot_compare(ask->ballot, p->unused) != 0)
        pinning_withdraw(e);
    p->unused = ask->ballot;
    return true;
}

static void note_holder(struct electorate *e, member_number member, struct ballot ballot)
{
    struct pinning *p = &e->pinning;
    uint32_t i = 0;
    while (i < p->holders_count && p->holders[i].member != member)
        i++;
    if (i == p->holders_count) {
        p->holders = xrealloc(p->holders, ++p->holders_count * sizeof *p->holders);
        p->holders[i] = (struct pin_holder){.member = member};
    }
    p->holders[i].ballot = ballot_max(p->holders[i].ballot, ballot);
}

/* A release is sent only to a voter that has answered, or it might overtake the PREPARE. */
void pinning_see_promise(struct electorate *e, member_number member, struct ballot pinned)
{
    const struct pinning *p = &e->pinning;
    if (ballot_compare(pinned, p->settled) <= 0)
        release(e, member, ROUND_SETTLE, p->settled);
    else if (ballot_compare(pinned, p->proposed) > 0 && ballot_compare(pinned, p->unused) != 0)
        release(e, member, ROUND_WITHDRAW, pinned);
    else
        note_holder(e, member, pinned);
}

/* A voter's pin has the time of the ballot, unless it has been sealed beyond that. */
int64_t pinning_expect_far_pins(struct electorate *e)
{
    struct pinning *p = &e->pinning;
    int64_t now_us = e->asker->proposer->shard->host.now.wall.us;
    int64_t us = p->unused.us < now_us ? p->unused.us : now_us;
    if (us > p->earliest_us)
        p->earliest_us = us;
    return p->earliest_us;
}

static void see_commit(struct electorate *e)
{
    struct pinning *p = &e->pinning;
    struct ballot decision = p->committing;
    if (p->holders_count == 0 || ballot_is_none(decision) ||
        p->committing_epoch != e->all.view->epoch ||
        !level_reached(CL_QUORUM, &e->all, replicas_all(&e->all) & ~e->unwritten, false))
        return;
    p->committing = (struct ballot){0};
    struct bytes mutation = buf_bytes(&e->decided);
    bool are_apart = attached_any(mutation) && replicas_lack_attached(&e->all, e->token, mutation);
    struct held *h = are_apart ? held_new(e) : NULL;
    for (uint32_t i = 0; i < p->holders_count; i++)
        message_push(h ? &h->messages : &e->asker->proposer->shard->out,
                     release_new(e, p->holders[i].member, ROUND_SETTLE, decision));
    if (h)
        missed_write_records(&e->asker->proposer->missed, mutation, &h->waiter);
    else
        p->settled = ballot_max(p->settled, decision);
}

void pinning_see_return(struct electorate *e, const struct question *q)
{
    if (!ballot_is_none(q->pinned))
        pinning_see_promise(e, q->member, q->pinned);
    else if (q->what == ROUND_COMMIT)
        see_commit(e);
}

void pinning_see_reply(struct pinning *p, const struct round_reply *reply)
{
    if (reply->earliest_us > p->earliest_us)
        p->earliest_us = reply->earliest_us;
    p->has_older |= reply->has_older_pins;
}

void pinning_free(struct pinning *p)
{
    free(p->holders);
}
