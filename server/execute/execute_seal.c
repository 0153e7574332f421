/* Seals a stream in a range of tokens (seal.h). It asks all live replicas of the range, and answers
 * as soon as each part of the range has a majority among those that have confirmed. */
#include "server/coord/outcome.h"
#include "server/coord/ring_walk.h"
#include "server/execute/execute_priv.h"
#include "server/execute/seal.h"

struct sealing {
    struct view *view; /* a reference */
    const struct keyspace *ks;
    struct seal_request request;
    /* The tokens up to here have their majority. */
    struct token confirmed;
    struct seal result;
    bool is_outdated; /* a replica has a newer view */
    struct asked {
        struct message_bytes message;
        bool has_confirmed;
    } **asked; /* by the index of the member; NULL for one that is not asked */
};

static uint32_t confirming(const struct sealing *x, const struct replicas *all)
{
    uint32_t set = 0;
    for (uint16_t i = 0; i < all->count; i++)
        if (x->asked[all->nodes[i]] && x->asked[all->nodes[i]]->has_confirmed)
            set |= bit(i);
    return set;
}

/* Returns true if the whole range has its majorities. */
static bool advance(struct sealing *x)
{
    struct replicas all;
    while (x->confirmed.value < x->request.last.value) {
        struct token end = ring_walk_step(x->view, x->ks, x->confirmed, x->request.last, &all);
        if (!level_reached(CL_SERIAL, &all, confirming(x, &all), false))
            return false;
        x->confirmed = end;
    }
    return true;
}

static void ask(struct request *r, uint16_t member)
{
    struct execute_host *h = r->host;
    struct sealing *x = r->sealing;
    bool is_self = member == x->view->self;
    struct asked *a = x->asked[member] = arena_new(&r->arena, struct asked);
    seal_put_request(&a->message.request, &x->request);
    a->message.head = (struct message){.sender = &r->sender,
                                       .part = a,
                                       .from = h->shard,
                                       .to = is_self ? h->shard : ENDPOINT_TOKEN,
                                       .node = is_self ? 0 : x->view->members[member].number,
                                       .verb = VERB_SEAL,
                                       .needs_reply = true,
                                       .deadline = r->deadline,
                                       .epoch = x->view->epoch};
    r->refs++;
    message_push(h->out, &a->message.head);
}

static err_t ask_replicas(struct request *r)
{
    struct sealing *x = r->sealing;
    struct replicas all;
    for (struct token at = x->confirmed; at.value < x->request.last.value;) {
        at = ring_walk_step(x->view, x->ks, at, x->request.last, &all);
        uint32_t up = replicas_up(&all);
        if (!level_reached(CL_SERIAL, &all, up, false))
            return outcome_unavailable(CL_SERIAL, all.ks, BYTES_NULL,
                                       level_block_for(CL_SERIAL, all.replication, BYTES_NULL),
                                       __builtin_popcount(up), &r->fail);
        for (uint16_t i = 0; i < all.count; i++)
            if (up & bit(i) && x->asked[all.nodes[i]] == NULL)
                ask(r, all.nodes[i]);
    }
    return OK;
}

void execute_seal(struct request *r, const struct seal_request *request)
{
    struct view *v = r->host->coord.view;
    const struct table *t = schema_table_by_id(v->schema, &request->table_id);
    r->kind = REQUEST_SEAL;
    r->deadline.us = r->started.us + r->host->limits->read_timeout_us;
    if (t == NULL) {
        execute_fail(r, outcome_table_is_gone(false, &r->fail));
        return;
    }
    r->sealing = arena_new(&r->arena, struct sealing);
    *r->sealing = (struct sealing){
        .view = view_ref(v),
        .ks = t->ks,
        .request = *request,
        /* No key has the least token. */
        .confirmed = {request->first.value - (request->first.value > TOKEN_MIN.value)},
        .result = SEAL_NONE,
        .asked = arena_array(&r->arena, struct asked *, v->members_count)};
    err_t err = ask_replicas(r);
    if (err != OK)
        execute_fail(r, err);
}

static void answer(struct request *r, struct seal result)
{
    struct buf rows = buf_in(&r->arena);
    seal_put(&rows, result);
    request_answer(r, &(struct request_result){.kind = ANSWER_ROWS, .rows = buf_bytes(&rows)});
    request_leave_caller(r);
}

void execute_seal_reply(struct request *r, struct message *m)
{
    struct sealing *x = r->sealing;
    struct asked *a = m->part;
    struct seal one;
    a->has_confirmed = m->err == OK && seal_get(buf_bytes(&a->message.reply), &one) == OK &&
                       one.sealed_us <= x->request.until_us;
    buf_free(&a->message.request);
    buf_free(&a->message.reply);
    r->refs--;
    if (a->has_confirmed)
        seal_merge(&x->result, one);
    x->is_outdated |= m->err == ERR_STALE_EPOCH;
    if (!r->answered && advance(x))
        answer(r, x->result);
    else if (r->refs == 0 && x->is_outdated)
        answer(r, (struct seal){0});
    else if (r->refs == 0)
        execute_seal_timeout(r);
    execute_finish(r);
}

void execute_seal_timeout(struct request *r)
{
    request_fail(r, fail_set(&r->fail, ERR_READ_TIMEOUT,
                             "Too few replicas have confirmed how far the stream is complete"));
    request_leave_caller(r);
}

void execute_seal_end(struct request *r)
{
    view_unref(r->sealing->view);
}
