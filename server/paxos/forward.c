/* See forward.h. Who leads an operation may die with it. Then nobody knows whether it was applied,
 * and its client is told so once nobody can begin it any more. A read is led here, too, as soon as
 * its leader is slow, and the first answer counts.
 *
 * A leader that could be replaced, and that has not answered just now, is probed first: it gets the
 * update without a limit, and so cannot run it. If it does not answer, the update is led here.
 *
 *   request = operation (cas_wire.h), limit (peer_clock.h)
 *   reply   = clock, outcome
 *
 * Without an outcome nothing was done, as the limit was over or unknown. */
#include "server/paxos/forward.h"

#include "cql/base/list.h"
#include "cql/plan/write/transaction.h"
#include "server/execute/cas_wire.h"

#include <stdlib.h>

enum {
    /* Who takes longer is not asked for a while: than this, or than twice what it took lately, or
     * than TRIPS, as replicas may be on other continents. While it is at work another leader would
     * only be in its way. */
    SLOW_US = 600 * 1000,
    SLOW_US_MAX = 1500 * 1000,
    TRIPS = 6,
    /* A leader is not probed for so long after an answer. */
    ALIVE_US = 50 * 1000,
};

struct forwards {
    struct shard *shard;
    void (*take)(void *ctx, struct message_cas *c);
    void *ctx;
    struct list sent;
    uint32_t serving;
    struct mono_us due;
    struct peers *peers;
    struct list held; /* struct held_answer */
    int64_t trip_us;  /* the last one that is known */
};

/* One that another node judges. */
struct sent {
    struct list link;
    struct sender sender;
    struct forwards *forwards;
    struct message_bytes message;
    struct message_cas *cas; /* NULL: it does not wait any more */
    struct served *twin;     /* NULL, or a copy of that read, which waits in its place */
    member_number member;
    bool is_joint; /* of several partitions */
    bool is_probe;
    struct mono_us began, slow_at;
};

/* The failure of an update that another node may still begin. */
struct held_answer {
    struct list link;
    struct message_cas *cas;
    err_t err;
    struct mono_us until;
};

/* Another node's; or the twin of a read of this one. */
struct served {
    struct sender sender;
    struct forwards *forwards;
    struct message *asked; /* NULL: the leader of a twin's read was first */
    struct sent *rival;    /* of a twin, while that leader has not answered */
    struct message_cas cas;
};

struct forwards *forwards_new(struct shard *s, struct peers *peers,
                              void (*take)(void *ctx, struct message_cas *c), void *ctx)
{
    struct forwards *f = xcalloc(1, sizeof *f);
    f->shard = s;
    f->peers = peers;
    f->take = take;
    f->ctx = ctx;
    f->due = MONO_NEVER;
    list_init(&f->sent);
    list_init(&f->held);
    return f;
}

bool forwards_are_idle(const struct forwards *f)
{
    return list_empty(&f->sent) && list_empty(&f->held) && f->serving == 0;
}

void forwards_free(struct forwards *f)
{
    ensure(forwards_are_idle(f));
    free(f);
}

/* --- To others -------------------------------------------------------------------------------- */

bool forwards_can(const struct forwards *f, const struct message_cas *c, const struct member *m)
{
    return !c->stays && c->env && m->up && !peers_avoids(f->peers, m->number);
}

static void lead_here(struct forwards *f, struct message_cas *c)
{
    c->stays = true;
    f->take(f->ctx, c);
}

static int64_t slow_us(struct forwards *f, member_number member)
{
    int64_t us = 2 * peers_find(f->peers, member)->took_us, trips_us = TRIPS * f->trip_us;
    us = us < trips_us ? trips_us : us;
    return us < SLOW_US ? SLOW_US : us < SLOW_US_MAX ? us : SLOW_US_MAX;
}

void forwards_note_trip(struct forwards *f, int64_t took_us)
{
    f->trip_us = took_us;
}

/* It has judged an operation: it was not as slow as it seemed. */
static void has_answered(struct forwards *f, const struct sent *x)
{
    struct known_peer *k = peers_find(f->peers, x->member);
    k->answered = f->shard->host.now.mono;
    k->took_us = peers_longest_us(k->took_us, k->answered.us - x->began.us);
    peers_readmit(f->peers, x->member);
}

/* Returns the outcome that an answer brings, or null if nothing was done. */
static struct bytes open_reply(struct sent *x)
{
    struct bytes reply = buf_bytes(&x->message.reply);
    if (reply.n < PEER_CLOCK_BYTES)
        return bytes_str("");
    peers_take_clock(x->forwards->peers, x->member, reply.p);
    return reply.n == PEER_CLOCK_BYTES ? BYTES_NULL : bytes_skip(reply, PEER_CLOCK_BYTES);
}

void forwards_answer_unknown(struct forwards *f, struct message_cas *c, err_t err,
                             struct mono_us not_before)
{
    c->stage = CAS_UNKNOWN;
    if (not_before.us <= f->shard->host.now.mono.us) {
        message_reply(&f->shard->out, &c->head, err);
        return;
    }
    struct held_answer *x = xmalloc(sizeof *x);
    *x = (struct held_answer){.cas = c, .err = err, .until = not_before};
    list_push_back(&f->held, &x->link);
    f->due = not_before.us < f->due.us ? not_before : f->due;
}

/* The leader has said its word. Unless that is the answer, the twin's is waited for. */
static void end_race(struct sent *x, struct bytes outcome)
{
    struct served *twin = x->twin;
    struct message_cas *c = container_of(twin->asked, struct message_cas, head);
    twin->rival = NULL;
    if (bytes_is_null(outcome) || cas_take_outcome(outcome, c) != OK)
        return;
    twin->asked = NULL;
    message_reply(&x->forwards->shard->out, &c->head, OK);
}

static void take_outcome(struct sent *x, struct message *m)
{
    struct forwards *f = x->forwards;
    struct message_cas *c = x->cas;
    bool is_lost = m->err == ERR_LOST || m->err == ERR_TIMED_OUT;
    /* ERR_INVALID also takes the place of an answer that is too long for a message. */
    bool is_unknown = (is_lost || m->err == ERR_INVALID) && !m->is_unsent && !x->is_probe;
    if (is_lost)
        peers_avoid(f->peers, x->member);
    struct bytes outcome = m->err == OK ? open_reply(x) : BYTES_NULL;
    if (m->err == OK)
        peers_find(f->peers, x->member)->alive_until.us = f->shard->host.now.mono.us + ALIVE_US;
    if (m->err == OK && !x->is_probe)
        has_answered(f, x);
    if (x->twin)
        end_race(x, outcome);
    if (c == NULL)
        return;
    if (m->err != OK && (!is_unknown || cas_only_reads(c))) {
        lead_here(f, c);
    } else if (is_unknown) {
        forwards_answer_unknown(f, c, ERR_TIMED_OUT, c->head.deadline);
    } else if (bytes_is_null(outcome)) { /* once more, now that its clock is known */
        f->take(f->ctx, c);
    } else {
        err_t err = cas_take_outcome(outcome, c);
        if (err == ERR_CORRUPT)
            forwards_answer_unknown(f, c, ERR_TIMED_OUT, f->shard->host.now.mono);
        else
            message_reply(&f->shard->out, &c->head, err);
    }
}

static void take_reply(struct sender *sender, struct message *m)
{
    struct sent *x = container_of(sender, struct sent, sender);
    list_remove(&x->link);
    take_outcome(x, m);
    buf_free(&x->message.request);
    buf_free(&x->message.reply);
    free(x);
}

static void answer_held(struct forwards *f)
{
    list_for_each_safe(it, tmp, &f->held)
    {
        struct held_answer *x = container_of(it, struct held_answer, link);
        if (x->until.us > f->shard->host.now.mono.us) {
            f->due = x->until.us < f->due.us ? x->until : f->due;
            continue;
        }
        list_remove(&x->link);
        message_reply(&f->shard->out, &x->cas->head, x->err);
        free(x);
    }
}

void forwards_send(struct forwards *f, struct message_cas *c, const struct member *m, bool is_sole)
{
    struct shard *s = f->shard;
    struct sent *x = xcalloc(1, sizeof *x);
    x->sender.reply = take_reply;
    x->forwards = f;
    x->cas = c;
    x->member = m->number;
    x->is_probe =
        c->run && !is_sole && peers_find(f->peers, m->number)->alive_until.us < s->host.now.mono.us;
    x->is_joint = cas_is_joint(c);
    x->began = s->host.now.mono;
    x->slow_at.us = x->began.us + slow_us(f, m->number);
    cas_put(&x->message.request, c, s->host.topology->local_dc);
    const struct peer_clock unknown = {0};
    peer_clock_put_limit(&x->message.request,
                         x->is_probe ? &unknown : &peers_find(f->peers, m->number)->clock,
                         c->head.deadline, s->host.now.mono);
    x->message.head = (struct message){.sender = &x->sender,
                                       .from = s->id,
                                       .to = ENDPOINT_TOKEN,
                                       .node = m->number,
                                       .verb = VERB_JUDGE,
                                       .needs_reply = true,
                                       .deadline = c->head.deadline,
                                       .epoch = s->host.coord.view->epoch};
    list_push_back(&f->sent, &x->link);
    if (x->slow_at.us < f->due.us)
        f->due = x->slow_at;
    message_push(&s->out, &x->message.head);
}

/* --- Here, for others or beside them ---------------------------------------------------------- */

static struct served *served_new(struct forwards *f, struct message *asked,
                                 void (*reply)(struct sender *, struct message *))
{
    struct served *x = xcalloc(1, sizeof *x);
    x->sender.reply = reply;
    x->forwards = f;
    x->asked = asked;
    f->serving++;
    return x;
}

static void served_free(struct served *x)
{
    x->forwards->serving--;
    cas_forget(&x->cas);
    free(x);
}

static void lead_served(struct served *x, struct mono_us limit)
{
    struct shard *s = x->forwards->shard;
    x->cas.head = (struct message){.sender = &x->sender,
                                   .from = s->id,
                                   .to = s->id,
                                   .verb = VERB_CAS,
                                   .needs_reply = true,
                                   .deadline = limit,
                                   .epoch = s->host.coord.view->epoch};
    lead_here(x->forwards, &x->cas);
}

static void answer_twin(struct sender *sender, struct message *m)
{
    struct served *x = container_of(sender, struct served, sender);
    if (x->rival)
        x->rival->twin = NULL;
    if (x->asked) {
        struct message_cas *c = container_of(x->asked, struct message_cas, head);
        c->decided = x->cas.decided;
        c->stage = x->cas.stage;
        if (m->err != OK && x->cas.fail.err == m->err)
            (void)fail_set(&c->fail, m->err, "%.*s", BYTES_FMT(x->cas.fail.message));
        message_reply(&x->forwards->shard->out, x->asked, m->err);
    }
    served_free(x);
}

/* Leads a read here whose leader is slow. Rounds cannot be taken back, and the read may be answered
 * before they end: so they are those of a copy. */
static void begin_race(struct sent *rival)
{
    struct forwards *f = rival->forwards;
    struct message_cas *c = rival->cas;
    struct served *x = served_new(f, &c->head, answer_twin);
    rival->cas = NULL;
    struct buf copy = buf_in(&c->memory);
    cas_put(&copy, c, f->shard->host.topology->local_dc);
    if (cas_take(&f->shard->host, buf_bytes(&copy), &x->cas) != OK) {
        served_free(x);
        lead_here(f, c);
        return;
    }
    x->cas.dc = BYTES_NULL; /* it is this node's own, and may go together with such */
    x->rival = rival;
    rival->twin = x;
    lead_served(x, c->head.deadline);
}

void forwards_tick(struct forwards *f)
{
    int64_t now_us = f->shard->host.now.mono.us;
    if (now_us < f->due.us)
        return;
    f->due = MONO_NEVER;
    answer_held(f);
    list_for_each(it, &f->sent)
    {
        struct sent *x = container_of(it, struct sent, link);
        struct message_cas *c = x->cas;
        /* A transaction waits there for its turn: whoever answers others meanwhile is at work. */
        int64_t at_work_until_us = peers_find(f->peers, x->member)->answered.us + SLOW_US_MAX;
        if (x->is_joint && !x->is_probe && x->slow_at.us < at_work_until_us)
            x->slow_at.us = at_work_until_us;
        if (x->slow_at.us > now_us) { /* those behind it may be with a member that is closer */
            f->due = x->slow_at.us < f->due.us ? x->slow_at : f->due;
            continue;
        }
        peers_avoid(f->peers, x->member);
        if (c && c->run == NULL)
            begin_race(x);
        if (c && x->is_probe) {
            x->cas = NULL;
            lead_here(f, c);
        }
    }
}

struct mono_us forwards_deadline(const struct forwards *f)
{
    return f->due;
}

static void end_served(struct served *x, err_t err)
{
    struct message_bytes *b = container_of(x->asked, struct message_bytes, head);
    b->reply.n = 0;
    peer_clock_put(&b->reply, x->forwards->shard->host.now);
    if (x->cas.schema && cas_put_outcome(&b->reply, &x->cas, err))
        err = OK;
    message_reply(&x->forwards->shard->out, x->asked, err);
    served_free(x);
}

static void answer_served(struct sender *sender, struct message *m)
{
    end_served(container_of(sender, struct served, sender), m->err);
}

/* Returns the time limit of an operation by this node's clock, which nothing on the way has moved;
 * 0: there is none. A read harms nobody however late it is. */
static struct mono_us limit_of(const struct served *x, struct bytes request)
{
    struct mono_us by_message = x->asked->deadline;
    if (x->cas.run == NULL)
        return by_message;
    struct mono_us limit =
        peer_clock_limit(request.p + request.n - PEER_CLOCK_BYTES, x->forwards->shard->host.now);
    return limit.us < by_message.us ? limit : by_message;
}

void forwards_serve(struct forwards *f, struct message *m)
{
    struct message_bytes *b = container_of(m, struct message_bytes, head);
    struct bytes request = buf_bytes(&b->request);
    struct served *x = served_new(f, m, answer_served);
    err_t err = ERR_CORRUPT;
    if (request.n >= PEER_CLOCK_BYTES)
        err = cas_take(&f->shard->host, bytes_of(request.p, request.n - PEER_CLOCK_BYTES), &x->cas);
    /* The sender then leads it, and stamps it with its own time. */
    if (err == OK && f->shard->host.coord.view->changes.time_is_unsure)
        err = ERR_OVERLOADED;
    struct mono_us limit = err == OK ? limit_of(x, request) : (struct mono_us){0};
    if (err != OK || limit.us <= f->shard->host.now.mono.us) {
        b->reply.n = 0;
        peer_clock_put(&b->reply, f->shard->host.now);
        message_reply(&f->shard->out, m, err);
        served_free(x);
        return;
    }
    lead_served(x, limit);
}
