/* See deputies.h. Questions carry the proposer's epoch and go to the voters that it has named, so
 * the deputy's own view has no part in the outcome. */
#include "server/paxos/deputies.h"

#include "server/paxos/electorate.h"
#include "server/paxos/offer_wire.h"

#include <stdlib.h>

/* One offer. It lives until all its questions are back, which may be after its report. */
struct errand {
    struct sender sender;
    struct deputies *deputies;
    struct message *asked; /* NULL: it has been answered */
    struct buf request;    /* that `offer` points into */
    struct offer offer;
    struct deputy deputy;
    uint64_t epoch;
    struct mono_us deadline;
    uint32_t out, accepting;
    struct message_bytes questions[]; /* by voter: its PREPARE, and then its ACCEPT */
};

static void report(struct shard *s, struct message *m, const struct deputy *d)
{
    struct buf *reply = &container_of(m, struct message_bytes, head)->reply;
    reply->n = 0;
    offer_put_report(reply, d, s->host.now);
    message_reply(&s->out, m, OK);
}

static void ask(struct errand *x, uint32_t voters, struct bytes question)
{
    struct shard *s = x->deputies->shard;
    for (; voters; voters &= voters - 1, x->out++) {
        int voter = __builtin_ctz(voters);
        struct message_bytes *q = &x->questions[voter];
        q->request.n = q->reply.n = 0;
        buf_put_bytes(&q->request, question);
        q->head = voter_message(s, s->host.coord.view, x->offer.token, x->offer.voters[voter],
                                &x->sender);
        q->head.epoch = x->epoch;
        q->head.deadline = x->deadline;
        message_push(&s->out, &q->head);
    }
}

static void errand_free(struct errand *x)
{
    for (uint8_t i = 0; i < x->offer.count; i++) {
        buf_free(&x->questions[i].request);
        buf_free(&x->questions[i].reply);
    }
    buf_free(&x->request);
    x->deputies->count--;
    free(x);
}

static void take_reply(struct sender *sender, struct message *m)
{
    struct errand *x = container_of(sender, struct errand, sender);
    struct shard *s = x->deputies->shard;
    struct message_bytes *q = container_of(m, struct message_bytes, head);
    uint32_t voter = (uint32_t)(q - x->questions);
    struct round_reply reply;
    struct bytes rows = BYTES_NULL;
    bool is_told = m->err == OK && ask_get_reply(buf_bytes(&q->reply), &reply, &rows) == OK;
    x->out--;
    if (x->accepting & bit(voter)) {
        deputy_take_acceptance(&x->deputy, voter, is_told ? &reply : NULL);
    } else {
        uint32_t voters = deputy_take_promise(&x->deputy, voter, is_told ? &reply : NULL, rows,
                                              execute_read_clock(&s->host).mono);
        x->accepting |= voters;
        ask(x, voters, x->offer.accept);
    }
    if (x->asked && deputy_can_report(&x->deputy)) {
        report(s, x->asked, &x->deputy);
        x->asked = NULL;
    }
    if (x->out > 0)
        return;
    ensure(x->asked == NULL);
    errand_free(x);
}

/* Takes over the request, which the offer points into. */
static void begin(struct deputies *d, struct message *m, struct buf request,
                  const struct offer *offer, struct mono_us limit)
{
    struct errand *x = xcalloc(1, sizeof *x + offer->count * sizeof *x->questions);
    x->sender.reply = take_reply;
    x->deputies = d;
    x->asked = m;
    x->epoch = m->epoch;
    x->deadline = m->deadline;
    x->request = request;
    x->offer = *offer;
    x->deputy.limit = limit;
    x->deputy.basis = offer->basis;
    x->deputy.voters = UINT32_MAX >> (ROUND_VOTERS_MAX - offer->count);
    x->deputy.needed = offer->needed;
    d->count++;
    ask(x, x->deputy.voters, offer->prepare);
}

void deputies_serve(struct deputies *d, struct message *m)
{
    struct shard *s = d->shard;
    struct buf request = {0};
    struct offer offer;
    struct mono_us limit;
    buf_put_bytes(&request, buf_bytes(&container_of(m, struct message_bytes, head)->request));
    err_t err = offer_get(buf_bytes(&request), s->host.now, &offer, &limit);
    for (uint8_t i = 0; err == OK && i < offer.count; i++)
        err = view_member(s->host.coord.view, offer.voters[i]) ? OK : ERR_STALE_EPOCH;
    if (err == OK && offer.count > 0 && limit.us > s->host.now.mono.us) {
        begin(d, m, request, &offer, limit);
        return;
    }
    buf_free(&request);
    if (err == OK)
        report(s, m, &(struct deputy){0});
    else
        message_reply(&s->out, m, err);
}
