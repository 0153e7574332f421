/* Updates of counters, as their coordinator sees them.
 *
 *   start: levels checked ──▶ each update to a leader of its partition (VERB_COUNTER) ──▶ decided
 *
 * The leader is this node, if it is a replica, or else the nearest one. It makes entries of the
 * deltas, writes them to all replicas and says how that ended (server/parts/counters.c). An update
 * that was applied once must not be sent again: another leader is tried only after an answer that
 * proves that nothing was done. When an answer is lost or late nobody knows, and the client is told
 * of a timeout. */
#include "cql/data/consistency.h"
#include "server/coord/outcome.h"
#include "server/coord/write_priv.h"

/* One update and who has led it. */
struct counter_part {
    struct message_bytes message;
    struct message await;
    const struct coord_mutation *mutation;
    struct uuid refused[REPLICAS_MAX]; /* hosts that will not lead it */
    uint16_t refused_count;
    member_number leader;
};

struct counting {
    struct coord_write_options o;
    struct counter_part *parts;
    size_t left; /* parts that are not done */
    bool decided;
    err_t err;
    struct fail fail; /* in o.arena */
};

/* --- Outcomes as bytes: nothing when all is well -------------------------------------------------
 *
 *   error u8, required varint, received varint, alive varint, message lstr,
 *   failures varint, (address 16 bytes, its length u8, reason u8) *       */

enum { OUTCOME_OTHER, OUTCOME_UNAVAILABLE, OUTCOME_TIMEOUT, OUTCOME_FAILURE };

static const err_t outcomes[] = {[OUTCOME_OTHER] = ERR_SERVER,
                                 [OUTCOME_UNAVAILABLE] = ERR_UNAVAILABLE,
                                 [OUTCOME_TIMEOUT] = ERR_WRITE_TIMEOUT,
                                 [OUTCOME_FAILURE] = ERR_WRITE_FAILURE};
enum { OUTCOMES = sizeof outcomes / sizeof *outcomes };

void counter_put_outcome(struct buf *out, const struct fail *f)
{
    uint8_t kind = OUTCOME_OTHER;
    for (uint8_t i = 0; i < OUTCOMES; i++)
        if (outcomes[i] == f->err)
            kind = i;
    buf_u8(out, kind);
    buf_varint(out, (uint64_t)f->required);
    buf_varint(out, (uint64_t)f->received);
    buf_varint(out, (uint64_t)f->alive);
    buf_lstr(out, f->message);
    uint32_t count = f->failures ? (uint32_t)f->failures_count : 0;
    buf_varint(out, count);
    for (uint32_t i = 0; i < count; i++) {
        buf_put(out, f->failures[i].address, sizeof f->failures[i].address);
        buf_u8(out, f->failures[i].address_bytes);
        buf_u8(out, f->failures[i].reason);
    }
}

static int32_t get_number(struct cur *c)
{
    uint64_t v = cur_varint(c);
    return v <= REPLICAS_MAX * 2 ? (int32_t)v : 0;
}

static void get_failures(struct cur *c, struct fail *f)
{
    uint64_t count = cur_varint(c);
    if (!cur_ok(c) || count > REPLICAS_MAX)
        return;
    struct fail_replica *list = arena_array(f->arena, struct fail_replica, count + 1);
    for (uint64_t i = 0; i < count; i++) {
        struct bytes address = cur_take(c, sizeof list[i].address);
        uint8_t bytes = cur_u8(c), reason = cur_u8(c);
        if (!cur_ok(c) || bytes > sizeof list[i].address)
            return;
        list[i] = (struct fail_replica){.address_bytes = bytes, .reason = reason};
        memcpy(list[i].address, address.p, sizeof list[i].address);
    }
    f->failures = list;
    f->failures_count = (int32_t)count;
}

static err_t get_outcome(struct bytes body, uint16_t cl, struct fail *f)
{
    struct cur c = cur_of(body);
    uint8_t kind = cur_u8(&c);
    f->required = get_number(&c);
    f->received = get_number(&c);
    f->alive = get_number(&c);
    struct bytes text = cur_lstr(&c);
    f->consistency = cl;
    f->write_type = "COUNTER";
    if (!cur_ok(&c) || kind >= OUTCOMES)
        return fail_set(f, ERR_SERVER, "The leader of a counter update sent a malformed response");
    get_failures(&c, f);
    return fail_set(f, outcomes[kind], "%.*s", BYTES_FMT(text));
}

/* --- Sending ---------------------------------------------------------------------------------- */

static uint32_t who_refused(const struct counter_part *p, const struct replicas *all)
{
    uint32_t set = 0;
    for (uint16_t i = 0; i < all->count; i++)
        for (uint16_t k = 0; k < p->refused_count; k++)
            if (uuid_equal(&all->view->members[all->nodes[i]].host_id, &p->refused[k]))
                set |= UINT32_C(1) << i;
    return set;
}

/* The leader checks this too, but its refusal would read as if no replica were up. */
static err_t check_spares(struct replicas all, struct token token, uint16_t cl, struct fail *fail)
{
    replicas_add_spares(&all, token, cl);
    return all.asked ? level_check(cl, &all, replicas_up(&all), true, fail) : OK;
}

/* This node if it is a replica, else the nearest one: of those that are settled, for nobody knows
 * what one did that is gone. */
static err_t choose_leader(const struct coord_write_options *o, const struct counter_part *p,
                           const struct member **out, struct fail *fail)
{
    struct replicas all;
    struct contacts nearest;
    replicas_of(o->env, p->mutation->table->ks, p->mutation->token, &all);
    uint32_t without = who_refused(p, &all);
    TRY(level_check(o->cl == CL_ANY ? CL_ONE : o->cl, &all, replicas_up(&all), true, fail));
    if (all.view->schema->marks & SCHEMA_HAS_SPARES)
        TRY(check_spares(all, p->mutation->token, o->cl, fail));
    for (uint16_t i = 0; i < all.count; i++)
        if (all.nodes[i] == all.view->self && !(without >> i & 1)) {
            *out = view_self(all.view);
            return OK;
        }
    uint16_t one = level_is_local(o->cl) ? CL_LOCAL_ONE : CL_ONE;
    read_ranking(one, o->env, &all, NULL, replicas_up(&all) & replicas_settled(&all) & ~without,
                 &nearest);
    if (nearest.count == 0)
        TRY(read_contacts(one, o->env, &all, NULL, without, &nearest, fail));
    *out = &all.view->members[all.nodes[nearest.replicas[0]]];
    return OK;
}

static void send_to(struct coord_write *w, struct counter_part *p, const struct member *leader,
                    struct message_queue *out)
{
    const struct coord_write_options *o = &w->counting->o;
    bool here = leader == NULL || leader == view_self(o->env->view);
    p->leader = here ? MEMBER_NONE : leader->number;
    p->message.head = (struct message){
        .sender = o->sender,
        .from = o->env->self,
        .to = here ? topology_shard(o->env->topology, p->mutation->token) : ENDPOINT_TOKEN,
        .verb = VERB_COUNTER,
        .needs_reply = true,
        .node = p->leader,
        .deadline = o->deadline,
        .epoch = o->env->view->epoch};
    w->pending++;
    message_push(out, &p->message.head);
}

static err_t send_part(struct coord_write *w, struct counter_part *p, struct message_queue *out,
                       struct fail *fail)
{
    const struct coord_write_options *o = &w->counting->o;
    const struct member *leader = NULL;
    if (!view_is_alone(o->env->view))
        TRY(choose_leader(o, p, &leader, fail));
    send_to(w, p, leader, out);
    return OK;
}

static void make_request(struct counter_part *p, const struct coord_write_options *o)
{
    struct buf b = buf_in(o->arena);
    buf_reserve(&b, p->mutation->bytes.n + 1);
    buf_u8(&b, (uint8_t)(o->cl == CL_ANY ? CL_ONE : o->cl));
    buf_put_bytes(&b, p->mutation->bytes);
    p->message.request = b;
}

/* Nothing is sent unless all of it may be. Finds who leads each. */
static err_t check(const struct counting *n, const struct member **leaders, struct fail *fail)
{
    const struct coord_write_options *o = &n->o;
    if (view_is_alone(o->env->view)) {
        for (size_t i = 0; i < o->count; i++)
            TRY(coord_check(o->cl, o->mutations[i].table->ks, o->env->topology, true, fail));
        return OK;
    }
    for (size_t i = 0; i < o->count; i++)
        TRY(choose_leader(o, &n->parts[i], &leaders[i], fail));
    return OK;
}

err_t counting_start(struct coord_write *w, const struct coord_write_options *o,
                     struct message_queue *out, struct fail *fail)
{
    struct counting *n = arena_new(o->arena, struct counting);
    n->o = *o;
    n->fail.arena = o->arena;
    n->left = o->count;
    n->parts = arena_array(o->arena, struct counter_part, o->count);
    for (size_t i = 0; i < o->count; i++)
        n->parts[i].mutation = &o->mutations[i];
    const struct member **leaders = arena_array(o->arena, const struct member *, o->count);
    TRY(check(n, leaders, fail));
    w->counting = n;
    for (size_t i = 0; i < o->count; i++) {
        make_request(&n->parts[i], o);
        send_to(w, &n->parts[i], leaders[i], out);
    }
    return OK;
}

/* --- Answers ---------------------------------------------------------------------------------- */

static void give_up(struct counting *n, err_t err)
{
    if (n->decided)
        return;
    n->decided = true;
    n->err = err;
}

/* Nobody knows whether it was counted. */
static err_t unknown(struct counting *n, const struct counter_part *p)
{
    const struct coord_env *e = n->o.env;
    err_t err = outcome_silence(n->o.cl, n->o.type, &n->fail);
    n->fail.required =
        level_block_for(n->o.cl, &p->mutation->table->ks->replication, e->topology->local_dc);
    return err;
}

/* Nobody applies it. But others of its batch may have been applied, and drivers send the whole
 * batch again where they are told that a node was unavailable or overloaded. */
static void give_up_part(struct counting *n, const struct counter_part *p, err_t err)
{
    bool is_final = n->o.count == 1 || err == ERR_INVALID || err == ERR_WRITE_FAILURE;
    give_up(n, is_final ? err : unknown(n, p));
}

/* This one was not applied, and will not be by whom it was sent to. */
static void try_another(struct coord_write *w, struct counter_part *p, err_t err,
                        struct message_queue *out)
{
    struct counting *n = w->counting;
    const struct view *v = n->o.env->view;
    const struct member *m = p->leader ? view_member(v, p->leader) : view_self(v);
    if (n->decided)
        return;
    if (m && p->refused_count < REPLICAS_MAX)
        p->refused[p->refused_count++] = m->host_id;
    struct fail why = {.arena = n->o.arena};
    if (!view_is_alone(v) && p->refused_count < REPLICAS_MAX && send_part(w, p, out, &why) == OK)
        return;
    if (err == ERR_UNAVAILABLE && why.err == err) {
        n->fail = why;
        give_up_part(n, p, err);
        return;
    }
    if (err == ERR_BOOTSTRAPPING) { /* the last one that was asked is up, but has not joined yet */
        int32_t needed = (int32_t)level_block_for(n->o.cl, &p->mutation->table->ks->replication,
                                                  n->o.env->topology->local_dc);
        give_up_part(n, p,
                     outcome_unavailable(n->o.cl, p->mutation->table->ks, BYTES_NULL, needed,
                                         needed - 1, &n->fail));
        return;
    }
    give_up_part(n, p,
                 outcome_of_shard(n->o.env, n->o.cl, n->o.type, p->mutation->table, err, &n->fail));
}

/* Its leader does not know this node's view, or knows a later one. */
static void send_again(struct coord_write *w, struct counter_part *p, struct message_queue *out)
{
    struct counting *n = w->counting;
    uint64_t epoch = p->message.head.epoch;
    if (n->decided)
        return;
    if (n->o.env->view->epoch > epoch) {
        err_t err = send_part(w, p, out, &n->fail);
        if (err != OK)
            give_up_part(n, p, err);
        return;
    }
    message_await(out, &p->await, n->o.sender, NULL, n->o.env->self, epoch + 1, n->o.deadline);
    w->pending++;
}

static void take_reply(struct coord_write *w, struct counter_part *p, err_t err,
                       struct message_queue *out)
{
    struct counting *n = w->counting;
    struct bytes outcome = buf_bytes(&p->message.reply);
    if (err == ERR_STALE_EPOCH) {
        send_again(w, p, out);
    } else if (err == ERR_TIMED_OUT || (err == ERR_LOST && !p->message.head.is_unsent)) {
        if (!n->decided)
            give_up(n, unknown(n, p));
    } else if (err != OK) {
        try_another(w, p, err, out);
    } else if (outcome.n) {
        if (!n->decided)
            give_up(n, get_outcome(outcome, n->o.cl, &n->fail));
    } else if (--n->left == 0) {
        n->decided = true;
    }
    buf_free(&p->message.reply);
}

static void view_came(struct coord_write *w, struct counter_part *p, err_t err,
                      struct message_queue *out)
{
    if (err == OK)
        send_again(w, p, out);
    else if (!w->counting->decided)
        give_up(w->counting, unknown(w->counting, p));
}

enum coord_progress counting_reply(struct coord_write *w, struct message *m,
                                   struct message_queue *out)
{
    struct counting *n = w->counting;
    bool was_decided = n->decided;
    w->pending--;
    if (m->verb == VERB_COUNTER)
        take_reply(w, container_of(m, struct counter_part, message.head), m->err, out);
    else
        view_came(w, container_of(m, struct counter_part, await), m->err, out);
    if (w->pending == 0)
        return COORD_ENDED;
    return n->decided && !was_decided ? COORD_DECIDED : COORD_WAIT;
}

bool counting_is_decided(const struct coord_write *w)
{
    return w->counting->decided;
}

void counting_timeout(struct coord_write *w)
{
    if (!w->counting->decided)
        give_up(w->counting, unknown(w->counting, &w->counting->parts[0]));
}

err_t counting_err(const struct coord_write *w, struct fail *fail)
{
    const struct counting *n = w->counting;
    if (n->err != OK && fail && n->fail.err == n->err)
        *fail = n->fail;
    return n->err;
}
