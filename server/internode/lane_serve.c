/* What peers ask: their requests become messages to this node's endpoints, and the replies frames.
 * See lane.h.
 *
 * A request's bytes are copied once, out of the link's input into a pooled struct inbound, and
 * decoded where they lie: the mutation that a shard is lent, the keys and slices of a command. A
 * request that is held for its epoch is only bytes, so that it is decoded by the schema that it was
 * made with. */
#include "server/internode/lane_priv.h"
#include "server/internode/trace_wire.h"

#include <stdlib.h>

enum {
    INBOUND_COST = 512, /* charged for a request beside its bytes */
    SPARES_MAX = 4096,
    SPARES_BYTES_MAX = 4 * 1024 * 1024,
    HOLD_US_MAX = 5 * 1000 * 1000,
    TIMEOUT_MS_MAX = 3600 * 1000,
};

/* --- The pool --------------------------------------------------------------------------------- */

static size_t kept_bytes(const struct inbound *in)
{
    return in->body.cap + in->result.cap + in->marks.cap;
}

static struct inbound *inbound_get(struct lane *l, struct peer *p, size_t bytes)
{
    struct inbound *in;
    if (list_empty(&l->spares)) {
        in = xcalloc(1, sizeof *in);
        arena_init(&in->arena, 1024);
        arena_init(&in->position_arena, 1024);
        list_init(&in->held);
    } else {
        in = container_of(l->spares.next, struct inbound, item);
        list_remove(&in->item);
        l->spares_count--;
        l->spares_bytes -= kept_bytes(in);
    }
    in->peer = p;
    in->out = 0;
    in->charged = bytes + INBOUND_COST;
    in->view = NULL;
    list_push_back(&p->serving, &in->item);
    p->serving_bytes += in->charged;
    quota_set(&l->serving, l->serving.bytes + in->charged);
    l->serving_count++;
    return in;
}

static void inbound_destroy(struct inbound *in)
{
    buf_free(&in->body);
    buf_free(&in->result);
    buf_free(&in->marks);
    arena_free(&in->arena);
    arena_free(&in->position_arena);
    free(in);
}

static void unhold(struct lane *l, struct inbound *in)
{
    if (list_empty(&in->held))
        return;
    list_remove(&in->held);
    l->held_count--;
}

static void inbound_release(struct lane *l, struct inbound *in)
{
    struct peer *p = in->peer;
    list_remove(&in->item);
    unhold(l, in);
    l->serving_count--;
    quota_set(&l->serving, l->serving.bytes - in->charged);
    if (p) {
        bool wanted = serve_wants_input(l, p);
        p->serving_bytes -= in->charged;
        if (!wanted && serve_wants_input(l, p))
            lane_touch_output(l, p);
    }
    if (in->view)
        view_unref(in->view);
    in->view = NULL;
    in->peer = NULL;
    arena_reset(&in->arena);
    arena_reset(&in->position_arena);
    in->body.n = in->result.n = in->marks.n = 0;
    if (l->spares_count >= SPARES_MAX || l->spares_bytes + kept_bytes(in) > SPARES_BYTES_MAX) {
        inbound_destroy(in);
        return;
    }
    list_push_front(&l->spares, &in->item);
    l->spares_count++;
    l->spares_bytes += kept_bytes(in);
}

bool serve_wants_input(const struct lane *l, const struct peer *p)
{
    return !p->accepted || (p->serving_bytes <= l->o.inbound_bytes_max &&
                            link_queued_bytes(p->link) <= l->o.queue_bytes_max);
}

void serve_orphan(struct lane *l, struct peer *p)
{
    list_for_each_safe(it, tmp, &p->serving)
    {
        struct inbound *in = container_of(it, struct inbound, item);
        in->peer = NULL;
        list_remove(it);
        list_push_back(&l->orphans, it);
        /* it was held */
        if (in->out == 0)
            inbound_release(l, in);
    }
    p->serving_bytes = 0;
}

void serve_free_all(struct lane *l)
{
    list_for_each_safe(it, tmp, &l->orphans)
        inbound_destroy(container_of(it, struct inbound, item));
    list_for_each_safe(it, tmp, &l->spares) inbound_destroy(container_of(it, struct inbound, item));
    coord_spares_free(&l->read_spares);
}

/* --- Answers ---------------------------------------------------------------------------------- */

static void put_reply_body(struct buf *out, const struct served *s)
{
    switch (wire_verbs[s->head.verb].body) {
    case BODY_WRITE:
        if (s->write.loss)
            wire_put_loss(out, s->write.loss);
        return;
    case BODY_READ: wire_put_read_reply(out, &s->read); return;
    case BODY_BYTES: buf_put_bytes(out, buf_bytes(&s->bytes.reply)); return;
    default: return;
    }
}

static void put_marks(struct buf *out, struct now now, const struct served *s, bool was_lent)
{
    static const struct read_load none;
    bool is_read = was_lent && wire_verbs[s->head.verb].body == BODY_READ;
    buf_be64(out, (uint64_t)now.mono.us);
    wire_put_load(out, is_read ? &s->read.load : &none);
}

/* verb, err and body of s; to whom its inbound says. */
static void put_reply(struct lane *l, struct now now, struct served *s, err_t err)
{
    struct inbound *in = s->in;
    struct peer *p = in->peer;
    l->stats.stale += err == ERR_STALE_EPOCH;
    if (p == NULL || link_state(p->link) != LINK_OPEN)
        return;
    s->head.verb = in->verb;
    size_t bytes = err == OK ? wire_reply_bytes(&s->head) : 64;
    struct buf *out = lane_begin_message(l, p, in->deadline, bytes);
    if (out == NULL) {
        l->stats.overloaded++; /* it does not read its answers: it will run out of time */
        return;
    }
    struct message_trace *trace = s->head.trace && s->head.trace->count ? s->head.trace : NULL;
    if (err == ERR_BUSY && !in->limited && wire_verbs[in->verb].body == BODY_READ)
        err = ERR_TIMED_OUT;
    buf_u8(out, trace ? WIRE_TRACED_REPLY : in->limited ? WIRE_MARKED_REPLY : WIRE_REPLY);
    buf_u8(out, wire_verbs[in->verb].number);
    buf_varint(out, lane_epoch(l));
    buf_be64(out, s->id);
    buf_u8(out, wire_err(err));
    if (trace)
        trace_wire_put(out, trace, now.mono, l->o.endpoint, s->head.from,
                       link_peer_number(p->link));
    else if (in->limited)
        put_marks(out, now, s, in->out > 0);
    if (err == OK)
        put_reply_body(out, s);
    /* Longer than any message may be */
    if (!link_end_message(p->link))
        put_reply(l, now, s, ERR_INVALID);
    lane_touch_output(l, p);
}

/* Takes back what the endpoint gave, for the next one. */
static void keep_memory(struct inbound *in)
{
    switch (wire_verbs[in->verb].body) {
    case BODY_READ:
        in->result = in->own.read.result;
        in->marks = in->own.read.marks;
        in->position_arena = in->own.read.arena;
        break;
    case BODY_BYTES: in->result = in->own.bytes.reply; break;
    }
}

void lane_message(struct lane *l, struct now now, struct message *m, struct message_queue *out)
{
    (void)out;
    struct served *s = container_of(m, struct served, head);
    struct inbound *in = s->in;
    ensure(m->is_reply && in->out > 0);
    put_reply(l, now, s, m->err);
    if (in->verb == VERB_WRITE && s->write.loss) {
        free(s->write.loss);
        s->write.loss = NULL;
    }
    if (s == &in->own)
        keep_memory(in);
    else if (in->verb == VERB_READ)
        read_give_back(&l->read_spares, &s->read);
    if (--in->out == 0)
        inbound_release(l, in);
}

/* --- Requests --------------------------------------------------------------------------------- */

/* What is refused here does not trouble a shard, which checks again in the turn in which it serves
 * the request. */
static bool is_stale(const struct lane *l, uint64_t epoch, const struct uuid *table_id)
{
    return l->view && view_refuses(l->view, epoch, table_id);
}

static void lend(struct lane *l, struct served *s, uint16_t to, struct message_queue *out)
{
    struct inbound *in = s->in;
    s->head.from = l->o.endpoint;
    s->head.to = to;
    s->head.verb = in->verb;
    s->head.needs_reply = true;
    s->head.deadline = in->deadline;
    s->head.epoch = in->epoch;
    if (in->traced)
        s->head.trace =
            trace_wire_begin(&in->arena, in->verb, in->came, link_peer_number(in->peer->link));
    in->out++;
    message_push(out, &s->head);
}

static void forward(struct lane *l, struct now now, struct inbound *in, const struct wire_write *w,
                    struct message_queue *out)
{
    struct served *all = arena_array(&in->arena, struct served, w->forward_count);
    for (uint16_t i = 0; i < w->forward_count; i++) {
        struct served *s = &all[i];
        s->in = in;
        s->id = wire_forward_id(w, i);
        s->write = (struct message_write){
            .head = {.from = l->o.endpoint,
                     .to = ENDPOINT_TOKEN,
                     .verb = VERB_WRITE,
                     .needs_reply = true,
                     .node = wire_forward_member(w, i),
                     .deadline = in->deadline,
                     .epoch = in->epoch,
                     .trace = in->traced ? arena_new(&in->arena, struct message_trace) : NULL},
            .mutation = w->mutation,
            .log = w->log,
            .kind = w->kind,
            .role = in->role,
        };
        in->out++;
        lane_send(l, now, &s->write.head, out);
    }
}

static err_t serve_write(struct lane *l, struct now now, struct inbound *in,
                         struct message_queue *out)
{
    struct wire_write w;
    struct mutation m;
    TRY(wire_get_write(buf_bytes(&in->body), &w));
    TRY(mutation_validate(w.mutation));
    TRY(mutation_decode(w.mutation, &m));
    /* Those that it is forwarded to answer for themselves. */
    if (w.forward_count == 0 && is_stale(l, in->epoch, &m.table_id))
        return ERR_STALE_EPOCH;
    in->own.write = (struct message_write){.mutation = w.mutation,
                                           .token = m.token,
                                           .log = w.log,
                                           .kind = w.kind,
                                           .keeps_for = w.keeps_for,
                                           .role = in->role};
    lend(l, &in->own, topology_shard(l->o.topology, m.token), out);
    forward(l, now, in, &w, out);
    return OK;
}

static err_t decode_batch(const struct lane *l, struct inbound *in)
{
    struct cur c = cur_of(buf_bytes(&in->body));
    struct bytes first = cur_take(&c, cur_be32(&c));
    if (!cur_ok(&c))
        return ERR_CORRUPT;
    TRY(wire_get_read(first, false, l->view->schema, &in->arena, &in->own.read));
    for (uint32_t i = 0; i < in->further_count; i++)
        TRY(wire_get_further_read(&c, in->own.read.command, &in->arena, &in->further[i].read));
    return cur_at_end(&c) ? OK : ERR_CORRUPT;
}

static void lend_further(struct lane *l, struct served *s, struct message_queue *out)
{
    struct message_read *r = &s->read;
    read_borrow(&l->read_spares, r);
    r->result.n = 0;
    r->may_be_refused = s->in->may_be_refused;
    r->role = s->in->role;
    lend(l, s, topology_shard(l->o.topology, r->token), out);
}

static err_t serve_read(struct lane *l, struct inbound *in, struct message_queue *out)
{
    if (l->view == NULL)
        return ERR_BOOTSTRAPPING;
    struct message_read *r = &in->own.read;
    *r = (struct message_read){.result = in->result, .marks = in->marks};
    bool scan = in->verb == VERB_SCAN;
    TRY(in->further_count
            ? decode_batch(l, in)
            : wire_get_read(buf_bytes(&in->body), scan, l->view->schema, &in->arena, r));
    const struct uuid *id = &r->command->table->id;
    if (is_stale(l, in->epoch, id) || view_refuses_unvoted(l->view, in->epoch, id))
        return ERR_STALE_EPOCH;
    /* Only a limited request says it. Of others it is guessed. */
    r->may_be_refused =
        in->limited ? in->may_be_refused : !r->position.set && !r->command->table->ks->is_system;
    r->role = in->role;
    r->arena = in->position_arena;
    in->view = view_ref(l->view);
    lend(l, &in->own, scan ? l->o.scan_shard : topology_shard(l->o.topology, r->token), out);
    for (uint32_t i = 0; i < in->further_count; i++)
        lend_further(l, &in->further[i], out);
    return OK;
}

static err_t lend_bytes(struct lane *l, struct inbound *in, uint16_t to, member_number from,
                        struct message_queue *out)
{
    in->own.bytes = (struct message_bytes){.request = in->body,
                                           .reply = in->result,
                                           .from_address = link_peer(in->peer->link),
                                           .from_member = from};
    lend(l, &in->own, to, out);
    return OK;
}

static err_t serve_counter(struct lane *l, struct inbound *in, struct message_queue *out)
{
    struct mutation m;
    struct bytes update = bytes_skip(buf_bytes(&in->body), in->body.n ? 1 : 0);
    TRY(mutation_validate_update(update));
    TRY(mutation_decode(update, &m));
    if (is_stale(l, in->epoch, &m.table_id))
        return ERR_STALE_EPOCH;
    return lend_bytes(l, in, topology_shard(l->o.topology, m.token), MEMBER_NONE, out);
}

/* The repairer of a node is on its shard 0, whichever thread the link is of. Who asks must be a
 * member: sessions are known by theirs. */
static err_t serve_repair(struct lane *l, struct inbound *in, struct message_queue *out)
{
    if (l->view == NULL || view_self(l->view) == NULL)
        return ERR_BOOTSTRAPPING;
    struct uuid id = link_peer_id(in->peer->link);
    const struct member *from = view_member_by_id(l->view, &id);
    return from ? lend_bytes(l, in, 0, from->number, out) : ERR_INVALID;
}

/* The shard that owns the token looks at all else. */
static err_t serve_by_token(struct lane *l, struct inbound *in, struct message_queue *out)
{
    struct cur c = cur_of(buf_bytes(&in->body));
    struct token token = {(int64_t)cur_be64(&c)};
    if (l->view == NULL)
        return ERR_BOOTSTRAPPING;
    if (!cur_ok(&c))
        return ERR_CORRUPT;
    return lend_bytes(l, in, topology_shard(l->o.topology, token), MEMBER_NONE, out);
}

/* Answers a request for which nothing was lent, including every read of a batch. */
static void fail_request(struct lane *l, struct now now, struct inbound *in, err_t err)
{
    put_reply(l, now, &in->own, err);
    for (uint32_t i = 0; i < in->further_count; i++)
        put_reply(l, now, &in->further[i], err);
    inbound_release(l, in);
}

/* An inbound whose epoch has come. */
static void serve(struct lane *l, struct now now, struct inbound *in, struct message_queue *out)
{
    err_t err;
    /* A node that was removed learns so from what it asks next of the metadata log. */
    if (__builtin_expect(in->peer->is_stranger, 0) && in->verb != VERB_METADATA) {
        fail_request(l, now, in, ERR_STALE_EPOCH);
        return;
    }
    switch (wire_verbs[in->verb].to) {
    case TO_MUTATION: err = serve_write(l, now, in, out); break;
    case TO_READER: err = serve_read(l, in, out); break;
    case TO_REPAIRER: err = serve_repair(l, in, out); break;
    case TO_TOKEN: err = serve_by_token(l, in, out); break;
    case TO_COUNTER: err = serve_counter(l, in, out); break;
    default: err = lend_bytes(l, in, ENDPOINT_CONTROL, MEMBER_NONE, out); break;
    }
    if (err != OK)
        fail_request(l, now, in, err);
}

static bool refuse(struct lane *l, struct now now, struct inbound *in, err_t err)
{
    l->stats.overloaded += err == ERR_OVERLOADED;
    l->stats.late += err == ERR_TIMED_OUT;
    fail_request(l, now, in, err);
    return true;
}

/* Returns the ids of a batch's further reads, be64 each. Marks c as bad if they are malformed. */
static struct bytes take_further_ids(struct cur *c, uint8_t verb)
{
    uint8_t count = cur_u8(c);
    c->bad |= verb != VERB_READ || count == 0 || count >= WIRE_BATCH_READS_MAX;
    return cur_take(c, count * sizeof(uint64_t));
}

static void add_further(struct inbound *in, struct bytes ids)
{
    in->further = arena_array(&in->arena, struct served, in->further_count);
    for (uint32_t i = 0; i < in->further_count; i++) {
        in->further[i].in = in;
        in->further[i].id = load_be64(ids.p + i * sizeof(uint64_t));
    }
}

bool serve_request(struct lane *l, struct now now, struct peer *p, uint8_t verb, uint64_t epoch,
                   enum wire_kind kind, struct cur *c, struct message_queue *out)
{
    bool limited = kind == WIRE_LIMITED_REQUEST || kind == WIRE_BATCH_REQUEST;
    uint64_t id = cur_be64(c), timeout_ms = cur_varint(c), end_us = limited ? cur_be64(c) : 0;
    uint8_t flags = limited ? cur_u8(c) : 0;
    uint64_t role = flags & WIRE_HAS_ROLE ? cur_varint(c) : ROLE_NOBODY;
    struct bytes ids = kind == WIRE_BATCH_REQUEST ? take_further_ids(c, verb) : BYTES_NULL;
    if (!cur_ok(c) || flags > (WIRE_MAY_BE_REFUSED | WIRE_HAS_ROLE) || role > UINT32_MAX ||
        wire_verbs[verb].body == BODY_ONE_WAY)
        return false;
    if (timeout_ms > TIMEOUT_MS_MAX)
        timeout_ms = TIMEOUT_MS_MAX;
    struct bytes body = cur_take(c, cur_left(c));
    size_t further = ids.n / sizeof(uint64_t), bytes = body.n + further * INBOUND_COST;
    bool fits = quota_allows(&l->serving, bytes + INBOUND_COST);
    struct inbound *in = inbound_get(l, p, fits ? bytes : 0);
    in->further_count = (uint32_t)further;
    if (further)
        add_further(in, ids);
    in->verb = verb;
    in->epoch = epoch;
    in->came = now.mono;
    in->traced = kind == WIRE_TRACED_REQUEST;
    in->limited = limited;
    in->may_be_refused = flags & WIRE_MAY_BE_REFUSED;
    in->role = (uint32_t)role;
    in->deadline.us = now.mono.us + (int64_t)timeout_ms * 1000;
    in->own.head = (struct message){0};
    in->own.in = in;
    in->own.id = id;
    if (!fits)
        return refuse(l, now, in, ERR_OVERLOADED);
    /* It is answered, as the asker may be wrong about this clock, and learns of it so. */
    if (end_us && end_us <= (uint64_t)now.mono.us)
        return refuse(l, now, in, ERR_TIMED_OUT);
    if (end_us && end_us < (uint64_t)in->deadline.us)
        in->deadline.us = (int64_t)end_us;
    buf_put_bytes(&in->body, body);
    if (epoch <= lane_epoch(l) || verb == VERB_METADATA) {
        serve(l, now, in, out);
        return true;
    }
    lane_tell_behind(l, now, p, epoch, out);
    if (l->held_count >= l->o.held_max)
        return refuse(l, now, in, ERR_OVERLOADED);
    if (in->deadline.us > now.mono.us + HOLD_US_MAX)
        in->deadline.us = now.mono.us + HOLD_US_MAX;
    if (in->deadline.us < l->held_due.us)
        l->held_due = in->deadline;
    list_push_back(&l->held, &in->held);
    l->held_count++;
    l->stats.held++;
    return true;
}

void serve_held(struct lane *l, struct now now, struct message_queue *out)
{
    list_for_each_safe(it, tmp, &l->held)
    {
        struct inbound *in = container_of(it, struct inbound, held);
        if (in->epoch > lane_epoch(l))
            continue;
        unhold(l, in);
        serve(l, now, in, out);
    }
}

void serve_tick(struct lane *l, struct now now)
{
    if (now.mono.us < l->held_due.us)
        return;
    l->held_due = MONO_NEVER;
    list_for_each_safe(it, tmp, &l->held)
    {
        struct inbound *in = container_of(it, struct inbound, held);
        /* The asker has given it up by now */
        if (in->deadline.us <= now.mono.us)
            inbound_release(l, in);
        else if (in->deadline.us < l->held_due.us)
            l->held_due = in->deadline;
    }
}

bool serve_one_way(struct lane *l, struct peer *p, uint8_t verb, struct cur *c,
                   struct message_queue *out)
{
    (void)l;
    if (wire_verbs[verb].body != BODY_ONE_WAY)
        return false;
    struct message_bytes *m = xcalloc(1, sizeof *m);
    m->head = (struct message){.to = ENDPOINT_CONTROL, .verb = verb};
    m->from_address = link_peer(p->link);
    buf_put_bytes(&m->request, cur_take(c, cur_left(c)));
    message_push(out, &m->head);
    return true;
}
