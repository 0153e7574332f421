/* Writes of one request over a cluster.
 *
 *   start: levels checked for all mutations ──▶ [pointers written] ──▶ [batchlog stored] ──▶
 *   every mutation to every replica ──▶ decided ──▶ [settled: batchlog emptied] ──▶ ended
 *
 * A replica of this node is a message to its shard; one of this datacenter a message to its node;
 * those of another datacenter get theirs through one of them, so that a mutation crosses the
 * distance once. A replica that is down, or does not apply its mutation, is left a hint. Hints, and
 * the batchlog, are rows of local tables: writing one is a message like any other.
 *
 * Everything is judged by one view, whose epoch the messages carry. A replica that refuses it knows
 * of others that count now: the write waits for a newer view, which finds the replicas anew, keeps
 * what members have answered, and asks the others. That may happen any number of times until the
 * deadline. It waits likewise where replicas that are silent may have gone with a change of the
 * range: the newer view may do without them. Replies come exactly once each, so w->pending says
 * when all is over. */
#include "server/coord/write_priv.h"

#include "cql/data/attached.h"
#include "cql/data/consistency.h"
#include "cql/schema/outdated.h"
#include "repair/hints.h"
#include "repair/local.h"
#include "server/coord/hint_limit.h"
#include "server/coord/hint_news.h"
#include "server/coord/outcome.h"

enum {
    OVERTAKEN_US = 5 * 1000 * 1000,
    /* A second forwarder is asked after twice what they took lately, within these bounds. */
    FORWARDER_US_MIN = 20 * 1000,
    FORWARDER_US_MAX = 700 * 1000,
};

static const struct member *member_of(const struct part *p, uint16_t replica)
{
    return &p->all.view->members[p->all.nodes[replica]];
}

/* Which replica of p that member is. UINT16_MAX: none, under the view that p has now. */
static uint16_t replica_of(const struct part *p, member_number member)
{
    for (uint16_t i = 0; i < p->all.count; i++)
        if (member_of(p, i)->number == member)
            return i;
    return UINT16_MAX;
}

/* --- Sending ---------------------------------------------------------------------------------- */

static void address_to(struct coord_write *w, struct spread_write *x, member_number member)
{
    struct spread *s = w->spread;
    const struct member *self = view_self(s->view);
    struct message_write *m = &x->message;
    x->write = w;
    m->head = (struct message){.sender = s->o.sender,
                               .from = s->o.env->self,
                               .verb = VERB_WRITE,
                               .needs_reply = true,
                               .epoch = s->view->epoch};
    if (self && member == self->number) {
        m->head.to = topology_shard(s->o.env->topology, m->token);
    } else {
        m->head.to = ENDPOINT_TOKEN;
        m->head.node = member;
        m->head.deadline = s->o.deadline;
    }
    w->pending++;
}

void spread_send(struct coord_write *w, struct spread_write *x, member_number member,
                 struct message_queue *out)
{
    address_to(w, x, member);
    message_push(out, &x->message.head);
}

/* --- Nodes that keep a write waiting ---------------------------------------------------------- */

void spread_note_trip(const struct spread *s, int64_t *most_us)
{
    int64_t us = s->o.env->now.mono.us - s->asked_at.us + 1;
    *most_us -= *most_us / 16;
    if (us > *most_us)
        *most_us = us;
}

void spread_note_overtaken(const struct spread *s, member_number member)
{
    s->o.env->overtaken = member;
    s->o.env->overtaken_until.us = s->o.env->now.mono.us + OVERTAKEN_US;
}

bool spread_avoids(const struct spread *s, const struct member *m)
{
    const struct coord_env *e = s->o.env;
    return member_lags(m) || (m->number == e->overtaken && e->now.mono.us < e->overtaken_until.us);
}

/* --- Hints ------------------------------------------------------------------------------------ */

/* Returns FATE_STORED if the settings allow a hint, and else the reason against it. */
static enum hint_fate hint_fate_of(const struct spread *s, const struct part *p,
                                   const struct member *m)
{
    const struct coord_limits *limits = s->o.env->limits;
    if (m == view_self(s->view))
        return FATE_NOT_WRITTEN;
    if (p->mutation->table->options.gc_grace_seconds <= 0)
        return FATE_NO_GRACE;
    if (s->o.replay)
        return FATE_STORED;
    if (limits == NULL || !limits->hinted_handoff_enabled)
        return FATE_DISABLED;
    for (size_t i = 0; i < limits->hints_disabled_dcs_count; i++)
        if (bytes_equal(limits->hints_disabled_dcs[i], m->dc))
            return FATE_DC_DISABLED;
    return m->up || m->down_since.us == 0 ||
                   s->o.env->now.mono.us - m->down_since.us <= limits->max_hint_window_us
               ? FATE_STORED
               : FATE_WINDOW_OVER;
}

bool spread_may_hint(const struct spread *s, const struct part *p, const struct member *m)
{
    return hint_fate_of(s, p, m) == FATE_STORED;
}

static void send_hint(struct spread_hint *x, struct message_queue *out)
{
    struct spread *s = x->spread.write->spread;
    struct coord_env *e = s->o.env;
    const struct coord_mutation *mutation = x->spread.part->mutation;
    uint8_t id[16];
    coord_hint_id(e, id);
    struct buf row = buf_in(s->o.arena);
    buf_reserve(&row, mutation->bytes.n + 160);
    hint_put(&row, local_hints_table(e->view->schema),
             &(struct hint){.target = x->target,
                            .id = id,
                            .mutation = mutation->bytes,
                            .created = e->now.wall,
                            .ttl_s = mutation->table->options.gc_grace_seconds},
             s->o.arena);
    /* On this very shard, whichever the target's token is: the shard that delivers it is the one
     * that wrote it. */
    x->spread.message = (struct message_write){.head = {.sender = s->o.sender,
                                                        .from = e->self,
                                                        .to = e->self,
                                                        .verb = VERB_WRITE,
                                                        .needs_reply = true},
                                               .mutation = buf_bytes(&row),
                                               .log = true,
                                               .kind = WRITE_LOCAL};
    message_push(out, &x->spread.message.head);
    e->hints_in_progress++;
}

static void note_missed(const struct spread *s, const struct part *p, uint16_t replica)
{
    struct mutation m;
    if (mutation_decode(p->mutation->bytes, &m) == OK)
        hint_lost_by_replicas(s->o.env, &p->all, bit(replica), &m);
}

static void lose_hint(const struct spread *s, const struct part *p, member_number member,
                      enum hint_fate fate)
{
    struct coord_env *e = s->o.env;
    if (member != view_own_number(s->view)) {
        e->metrics.hints_failed++;
        hint_count(e, member, fate);
    }
    uint16_t replica = replica_of(p, member);
    if (replica != UINT16_MAX)
        note_missed(s, p, replica);
}

/* When a datacenter is lost, all that it had not answered becomes hints at once. A shard stores
 * some at a time and keeps the others in line, as clients' writes are to go on meanwhile. Their ids
 * are drawn as they are stored: a shard's hints ascend. */
static void store_hint(struct coord_write *w, struct part *p, uint16_t replica,
                       struct message_queue *out)
{
    struct spread *s = w->spread;
    struct coord_env *e = s->o.env;
    const struct member *to = member_of(p, replica);
    if (!((p->all.before | p->all.after) & bit(replica))) /* a spare gets it by streaming */
        return;
    enum hint_fate fate =
        local_hints_table(e->view->schema) ? hint_fate_of(s, p, to) : FATE_DISABLED;
    if (fate == FATE_STORED && !s->o.replay && hint_limit_is_reached(e, to->number))
        fate = FATE_LIMIT_REACHED;
    if (fate != FATE_STORED)
        return lose_hint(s, p, to->number, fate);
    struct spread_hint *x = arena_new(s->o.arena, struct spread_hint);
    x->spread.write = w;
    x->target = to->host_id;
    x->spread.role = ROLE_HINT;
    x->spread.part = p;
    x->spread.member = to->number;
    w->pending++;
    p->hints_out++;
    if (e->hints_in_progress == 0 || e->hints_in_progress < e->limits->hints_in_progress_max) {
        send_hint(x, out);
        return;
    }
    if (e->hints_waiting_last)
        e->hints_waiting_last->next = x;
    else
        e->hints_waiting = x;
    e->hints_waiting_last = x;
}

/* One is stored: the next in line, which may be another write's. */
static void next_hint(struct coord_env *e, struct message_queue *out)
{
    struct spread_hint *x = e->hints_waiting;
    if (x == NULL)
        return;
    e->hints_waiting = x->next;
    if (x->next == NULL)
        e->hints_waiting_last = NULL;
    send_hint(x, out);
}

/* --- What is decided -------------------------------------------------------------------------- */

static void decide(struct spread *s, const struct part *short_of)
{
    if (s->decided)
        return;
    s->decided = true;
    s->short_of = short_of;
}

/* What stand-ins keep counts, but one replica must have the write itself. */
static bool is_reached(const struct spread *s, const struct part *p)
{
    if (__builtin_expect(s->preferred_cl, 0) &&
        !level_reached(s->preferred_cl, &p->all, p->acked, false) &&
        level_is_possible(s->preferred_cl, &p->all, p->failed))
        return false;
    return level_reached(s->o.cl, &p->all, p->acked | p->kept, p->hinted != 0) &&
           (p->kept == 0 || (p->acked & level_voters(s->o.cl, &p->all)));
}

static bool is_possible(const struct spread *s, const struct part *p)
{
    uint32_t kept = p->kept | p->keeping;
    if (kept && (level_voters(s->o.cl, &p->all) & ~p->failed) == 0)
        return false;
    return level_is_possible(s->o.cl, &p->all, p->failed & ~kept) ||
           (s->o.cl == CL_ANY && (p->hints_out || (p->acked | p->failed) != replicas_all(&p->all)));
}

static void await_view(struct coord_write *w, uint64_t epoch, struct message_queue *out)
{
    struct spread *s = w->spread;
    /* The newer view has come already, and is used as soon as its directories have the pointers. */
    if (pointers_are_under_way(s))
        return;
    struct spread_write *x = arena_new(s->o.arena, struct spread_write);
    x->role = ROLE_VIEW;
    x->write = w;
    message_await(out, &x->message.head, s->o.sender, NULL, s->o.env->self, epoch, s->o.deadline);
    w->pending++;
    s->awaits_view = true;
}

/* Without a deadline it might wait for ever. */
static bool newer_view_may_do(const struct spread *s, const struct part *p)
{
    return !s->is_last_view && s->o.deadline.us &&
           level_awaits_view(s->o.cl, &p->all, p->failed & ~(p->kept | p->keeping), p->errs);
}

static void follow(struct coord_write *w, struct part *p, struct message_queue *out);

/* After something became known of p. */
static void judge(struct coord_write *w, struct part *p, struct message_queue *out)
{
    struct spread *s = w->spread;
    if (s->decided || p->reached || s->o.replay)
        return;
    if (is_reached(s, p)) {
        p->reached = true;
        if (attached_any(p->mutation->bytes))
            follow(w, p, out);
        if (--s->parts_left == 0)
            decide(s, NULL);
    } else if (!is_possible(s, p)) {
        if (!newer_view_may_do(s, p))
            decide(s, p);
        else if (!s->awaits_view)
            await_view(w, s->view->epoch + 1, out);
    }
}

void spread_drop_preference(struct coord_write *w, struct message_queue *out)
{
    w->spread->preferred_cl = 0;
    for (size_t i = 0; i < w->spread->parts_count; i++)
        judge(w, &w->spread->parts[i], out);
}

/* --- The mutations ---------------------------------------------------------------------------- */

static struct spread_write *write_to(const struct spread *s, struct part *p, uint16_t replica)
{
    struct spread_write *x = arena_new(s->o.arena, struct spread_write);
    x->part = p;
    x->role = ROLE_REPLICA;
    x->member = member_of(p, replica)->number;
    x->message = (struct message_write){.mutation = p->mutation->bytes,
                                        .token = p->mutation->token,
                                        .log = p->mutation->table->ks->durable_writes,
                                        .kind = s->o.replay ? WRITE_BATCH : s->o.kind,
                                        .role = s->o.role};
    return x;
}

static void send_one(struct coord_write *w, struct part *p, uint16_t replica,
                     struct message_queue *out)
{
    struct spread_write *x = write_to(w->spread, p, replica);
    spread_send(w, x, x->member, out);
}

/* One of these replicas, by lot: one that does not lag, if there is any, and of those a settled
 * one, as what it was to pass on is lost with it. */
static uint16_t pick_forwarder(struct spread *s, const struct part *p, uint32_t replicas)
{
    uint32_t prompt = replicas;
    for (uint16_t i = 0; i < p->all.count; i++)
        if ((replicas >> i & 1) && spread_avoids(s, member_of(p, i)))
            prompt &= ~bit(i);
    if (prompt)
        replicas = prompt;
    uint32_t settled = replicas & replicas_settled(&p->all);
    if (settled)
        replicas = settled;
    uint32_t n = (uint32_t)__builtin_popcount(replicas);
    uint32_t nth = n > 1 && s->o.env->random ? (uint32_t)prng_below(s->o.env->random, n) : 0;
    uint16_t i = 0;
    for (;; i++)
        if ((replicas >> i & 1) && nth-- == 0)
            return i;
}

/* A write that needs no far replica does not wait for the forwarder: hints make up for it. */
static void watch_forwarder(struct coord_write *w)
{
    struct spread *s = w->spread;
    const struct coord_env *e = s->o.env;
    int64_t us = FORWARDER_US_MIN + 2 * e->forwarder_us;
    s->asked_at = e->now.mono;
    if (!level_is_local(s->o.cl))
        w->due.us =
            e->now.mono.us + (e->forwarder_us && us < FORWARDER_US_MAX ? us : FORWARDER_US_MAX);
}

/* Replicas of a remote datacenter: one message to one of them, which takes the others' along. */
static void send_remote_dc(struct coord_write *w, struct part *p, uint32_t replicas,
                           struct message_queue *out)
{
    struct spread *s = w->spread;
    uint16_t first = pick_forwarder(s, p, replicas);
    struct spread_write *x = write_to(s, p, first);
    uint32_t others = replicas & ~bit(first);
    if (others) {
        struct message_write **forward =
            arena_array(s->o.arena, struct message_write *, (size_t)__builtin_popcount(others));
        uint16_t count = 0;
        for (uint16_t i = 0; i < p->all.count; i++)
            if (others >> i & 1) {
                struct spread_write *other = write_to(s, p, i);
                address_to(w, other, other->member);
                forward[count++] = &other->message;
            }
        x->message.forward = forward;
        x->message.forward_count = count;
        p->passed |= others;
        watch_forwarder(w);
    }
    spread_send(w, x, x->member, out);
}

static uint32_t of_dc(const struct part *p, uint32_t replicas, struct bytes dc)
{
    uint32_t set = 0;
    for (uint16_t i = 0; i < p->all.count; i++)
        if ((replicas >> i & 1) && bytes_equal(member_of(p, i)->dc, dc))
            set |= bit(i);
    return set;
}

/* Sends the mutation to all replicas of which nothing is known. */
static void send_part(struct coord_write *w, struct part *p, struct message_queue *out)
{
    uint32_t left = replicas_all(&p->all) & ~(p->out | p->acked | p->failed);
    uint32_t down = left & ~replicas_up(&p->all);
    left &= ~down;
    p->failed |= down;
    p->out |= left;
    p->passed &= ~left;
    if (__builtin_expect(down && sloppy_applies(w->spread, p), 0))
        down &= ~sloppy_keep(w, p, down, out);
    for (uint16_t i = 0; i < p->all.count; i++)
        if (down >> i & 1)
            store_hint(w, p, i, out);
    while (left) {
        const struct member *first = member_of(p, (uint16_t)__builtin_ctz(left));
        uint32_t dc = of_dc(p, left, first->dc);
        left &= ~dc;
        if (!first->is_local_dc) {
            send_remote_dc(w, p, dc, out);
            continue;
        }
        for (uint16_t i = 0; i < p->all.count; i++)
            if (dc >> i & 1)
                send_one(w, p, i, out);
    }
}

static void send_parts(struct coord_write *w, struct message_queue *out)
{
    struct spread *s = w->spread;
    for (size_t i = 0; i < s->parts_count; i++)
        send_part(w, &s->parts[i], out);
    /* Of ANY there may be nobody to write to. */
    for (size_t i = 0; i < s->parts_count; i++)
        judge(w, &s->parts[i], out);
}

static void begin_part(const struct spread *s, struct part *p, const struct coord_mutation *m)
{
    p->mutation = m;
    replicas_in(s->view, m->table->ks, m->token, &p->all);
    p->all.local_dc = s->o.local_dc;
    if (__builtin_expect(s->view->schema->marks & SCHEMA_HAS_SPARES, 0) && !s->o.replay)
        replicas_add_spares(&p->all, m->token, s->o.cl);
    level_note(s->o.cl, &p->all);
}

/* A change has reached its level. Where the rows of its log have not done so with it, they become
 * parts that must: only now, so that they are never there without the change. */
static void follow(struct coord_write *w, struct part *p, struct message_queue *out)
{
    struct spread *s = w->spread;
    struct bytes change = p->mutation->bytes, bytes;
    struct mutation m;
    if (p->is_followed ||
        (!s->is_renewed && !replicas_lack_attached(&p->all, p->mutation->token, change)))
        return;
    p->is_followed = true;
    if (w->schema == NULL)
        coord_write_keep_schema(w, s->view->schema);
    for (struct cur c = cur_of(attached_list(change)); attached_next(&c, &bytes, &m);) {
        const struct table *log = schema_live_table(w->schema, &m.table_id, m.incarnation);
        if (log == NULL || table_is_local(log))
            continue;
        struct coord_mutation *rows = arena_new(s->o.arena, struct coord_mutation);
        struct part *added = &s->parts[s->parts_count++];
        *rows = (struct coord_mutation){log, m.token, bytes};
        begin_part(s, added, rows);
        s->parts_left++;
        send_part(w, added, out);
        judge(w, added, out);
    }
}

/* Replicas that have not answered a forwarded copy are sent another one by one of themselves. Even
 * a forwarder that has answered may hang before its copies are out. */
static void pass_again(struct coord_write *w, struct part *p, struct message_queue *out)
{
    for (uint32_t left = p->passed & p->out & ~p->twice; left;) {
        struct bytes name = member_of(p, (uint16_t)__builtin_ctz(left))->dc;
        uint32_t dc = of_dc(p, left, name), silent = of_dc(p, p->out & ~p->passed, name);
        left &= ~dc;
        if (silent)
            spread_note_overtaken(w->spread, member_of(p, (uint16_t)__builtin_ctz(silent))->number);
        p->twice |= dc;
        send_remote_dc(w, p, dc, out);
    }
}

static void follow_pointers(struct coord_write *w, err_t err, struct message_queue *out);

void coord_write_tick(struct coord_write *w, struct message_queue *out)
{
    struct spread *s = w->spread;
    if (!s->decided && s->has_begun && s->batch.count && !s->batch.stored)
        batchlog_ask_spare(w, out);
    for (size_t i = 0; !s->decided && i < s->parts_count; i++)
        if (!s->parts[i].reached)
            pass_again(w, &s->parts[i], out);
    w->due.us = 0;
    if (s->pointing)
        follow_pointers(w, pointers_tick(w, out), out);
}

/* --- Start ------------------------------------------------------------------------------------ */

/* So many parts a write may come to have: see follow(). */
static size_t parts_at_most(const struct coord_write_options *o)
{
    size_t count = o->count;
    for (size_t i = 0; i < o->count; i++) {
        struct bytes mutation = o->mutations[i].bytes;
        if (attached_any(mutation))
            for (struct cur c = cur_of(attached_list(mutation)); cur_lstr(&c).n;)
                count++;
    }
    return count;
}

static struct spread *spread_new(const struct coord_write_options *o)
{
    struct spread *s = arena_new(o->arena, struct spread);
    s->o = *o;
    s->view = o->env->view;
    if (__builtin_expect(o->pointers.are_all, 0))
        return s;
    s->parts = arena_array(o->arena, struct part, parts_at_most(o));
    s->parts_count = s->parts_left = o->count;
    for (size_t i = 0; i < o->count; i++)
        begin_part(s, &s->parts[i], &o->mutations[i]);
    return s;
}

static err_t check(struct spread *s, struct fail *fail)
{
    if (s->o.replay || s->o.is_applied_here)
        return OK;
    for (size_t i = 0; i < s->parts_count; i++) {
        const struct part *p = &s->parts[i];
        uint16_t nodes[REPLICAS_MAX];
        uint32_t up = replicas_up(&p->all);
        if (__builtin_expect(sloppy_applies(s, p), 0))
            up |= sloppy_choose(s, p, nodes);
        TRY(level_check(s->o.cl, &p->all, up, true, fail));
    }
    return s->o.count > 1 && strcmp(s->o.type, "BATCH") == 0 ? batchlog_choose(s, fail) : OK;
}

/* This node need not be sent anything. */
static void note_own(struct spread *s)
{
    const struct member *self = view_self(s->view);
    for (size_t i = 0; self && i < s->parts_count; i++) {
        uint16_t replica = replica_of(&s->parts[i], self->number);
        if (replica != UINT16_MAX)
            s->parts[i].acked |= bit(replica);
    }
}

static void begin(struct coord_write *w, struct message_queue *out)
{
    struct spread *s = w->spread;
    s->has_begun = true;
    if (s->batch.count)
        batchlog_store(w, out);
    else if (s->o.pointers.are_all)
        decide(s, NULL);
    else
        send_parts(w, out);
}

err_t spread_start(struct coord_write *w, const struct coord_write_options *o,
                   struct message_queue *out, struct fail *fail)
{
    struct spread *s = spread_new(o);
    TRY(check(s, fail));
    view_ref(s->view);
    w->spread = s;
    if (o->is_applied_here)
        note_own(s);
    if (__builtin_expect(s->view->schema->marks & SCHEMA_HAS_DIRECTORIES, 0))
        follow_pointers(w, pointers_write(w, out), out);
    else
        begin(w, out);
    if (s->has_begun || w->pending || o->replay || o->pointers.are_all)
        return OK;
    err_t err = pointers_err(s, fail); /* nothing was sent */
    coord_write_end(w);
    return err;
}

/* --- A newer view ----------------------------------------------------------------------------- */

/* Moves what is known of replicas to their places under the newer view. Of a replica that is none
 * any more nothing is kept, and its answer will be ignored. Stand-ins are chosen anew, as others
 * may be absent: none may stand in for two. */
static void move_sets(struct part *p, const struct part *was)
{
    uint32_t absent = was->kept | was->keeping;
    p->kept = p->keeping = p->passed = p->twice = 0;
    p->out = p->acked = p->failed = p->answered = p->refused = p->hinted = p->doubted = 0;
    memset(p->errs, 0, sizeof p->errs);
    for (uint16_t i = 0; i < was->all.count; i++) {
        uint16_t to = replica_of(p, member_of(was, i)->number);
        if (to == UINT16_MAX)
            continue;
        p->out |= (was->out >> i & 1) << to;
        p->acked |= (was->acked >> i & 1) << to;
        p->failed |= ((was->failed & ~absent) >> i & 1) << to;
        p->answered |= (was->answered >> i & 1) << to;
        p->refused |= (was->refused >> i & 1) << to;
        p->hinted |= (was->hinted >> i & 1) << to;
        p->passed |= (was->passed >> i & 1) << to;
        p->twice |= (was->twice >> i & 1) << to;
        p->doubted |= (was->doubted >> i & 1) << to;
        p->errs[to] = was->errs[i];
    }
}

/* A node that loses a range empties it, and may have it again by the newer view. What it has
 * acknowledged before is then gone. That can be so for a replica that the older view did not have,
 * and, if views were skipped, for one that was joining or leaving. */
static void doubt_answers(struct part *p, const struct part *was)
{
    uint64_t epoch = p->all.view->epoch;
    uint32_t passing = epoch > was->all.view->epoch + 1 ? was->all.before ^ was->all.after : 0;
    for (uint16_t i = 0; i < p->all.count; i++) {
        uint16_t from = replica_of(was, member_of(p, i)->number);
        if (from != UINT16_MAX && !(passing & bit(from)))
            continue;
        p->acked &= ~bit(i);
        p->doubted |= bit(i);
        p->doubted_epoch = epoch;
    }
}

/* A write that was planned with an outdated table would bypass the table's rounds or its log. So it
 * is sent to nobody any more, and leaves no hint: its client hears that it may be written. Only one
 * that was acknowledged already, and lacks nothing but rows of the log, goes on. */
static void give_up_if_outdated(struct coord_write *w, struct part *p)
{
    const struct spread *s = w->spread;
    const struct table *t = schema_outdating(s->view->schema, p->mutation->table);
    bool is_plain =
        !s->o.replay && s->o.kind != WRITE_IMPORT && !table_is_transactional(p->mutation->table);
    if (t == NULL || !is_plain || (!table_is_transactional(t) && s->decided && !s->short_of))
        return;
    w->is_outdated = true;
    uint32_t left = replicas_all(&p->all) & ~(p->out | p->acked | p->failed);
    p->failed |= left;
    p->answered |= left;
    p->refused |= left;
    for (uint16_t i = 0; i < p->all.count; i++)
        if (left >> i & 1)
            p->errs[i] = ERR_TIMED_OUT;
    if (left && w->err == OK)
        w->err = ERR_TIMED_OUT;
}

/* Asks those who have not taken it, by the view that judges now. */
static void send_again(struct coord_write *w, struct message_queue *out)
{
    for (size_t i = 0; i < w->spread->parts_count; i++)
        give_up_if_outdated(w, &w->spread->parts[i]);
    send_parts(w, out);
}

static void fail_replica(struct coord_write *w, struct part *p, uint16_t replica, err_t err,
                         struct message_queue *out);

/* No newer view will judge the write, so those who have refused this one are not asked again. */
static void keep_last_view(struct coord_write *w, struct message_queue *out)
{
    struct spread *s = w->spread;
    s->is_last_view = true;
    for (size_t i = 0; i < s->parts_count; i++) {
        struct part *p = &s->parts[i];
        for (uint16_t k = 0; k < p->all.count; k++)
            if (!((p->out | p->acked | p->failed) >> k & 1))
                fail_replica(w, p, k, ERR_TIMED_OUT, out);
        judge(w, p, out);
    }
}

/* True if the mutations may be sent under the newest view. Otherwise its directories lack pointers,
 * and follow_pointers() goes on when these are written. */
static bool may_use_newest_view(struct coord_write *w, struct message_queue *out)
{
    err_t err = pointers_write(w, out);
    if (err != OK && err != ERR_BUSY)
        keep_last_view(w, out);
    return err == OK;
}

/* The newest view judges from now on, and who has not been asked is. */
static void renew(struct coord_write *w, struct message_queue *out)
{
    if (!may_use_newest_view(w, out))
        return;
    struct spread *s = w->spread;
    struct view *old = s->view;
    s->view = view_ref(s->o.env->view);
    s->is_renewed = true;
    s->parts_left = 0;
    for (size_t i = 0; i < s->parts_count; i++) {
        struct part *p = &s->parts[i], was = *p;
        begin_part(s, p, p->mutation);
        move_sets(p, &was);
        doubt_answers(p, &was);
        p->reached = p->reached && s->decided;
        s->parts_left += !p->reached;
    }
    view_unref(old);
    send_again(w, out);
}

/* Takes a result of pointers_write(), pointers_reply() or pointers_tick(). */
static void follow_pointers(struct coord_write *w, err_t err, struct message_queue *out)
{
    struct spread *s = w->spread;
    if (err == ERR_BUSY)
        return;
    if (s->has_begun)
        (err == OK ? renew : keep_last_view)(w, out);
    else if (err == OK && !s->decided)
        begin(w, out);
    else
        decide(s, NULL);
}

/* A replica of p does not take what a view of that epoch judges. */
static void view_refused(struct coord_write *w, struct part *p, uint64_t epoch,
                         struct message_queue *out)
{
    struct spread *s = w->spread;
    if (epoch < s->view->epoch) {
        give_up_if_outdated(w, p);
        send_part(w, p, out);
        judge(w, p, out);
    } else if (s->o.env->view->epoch > s->view->epoch) {
        renew(w, out);
    } else if (!s->awaits_view) {
        await_view(w, s->view->epoch + 1, out);
    }
}

void spread_take_over(struct coord_write *w, const struct coord_write_options *o, uint64_t epoch,
                      struct message_queue *out)
{
    w->spread = spread_new(o);
    view_ref(w->spread->view);
    w->spread->has_begun = true;
    if (o->env->view->epoch <= epoch)
        await_view(w, epoch + 1, out);
    else if (may_use_newest_view(w, out))
        send_again(w, out);
}

/* --- Replies ---------------------------------------------------------------------------------- */

/* That a mutation is too old a replica says by its own clock, which may be wrong. */
static bool is_refused_for_good(const struct spread *s, const struct part *p, err_t err)
{
    const struct coord_env *e = s->o.env;
    if (err == ERR_STALE)
        return hint_is_useless(e->view->schema, p->mutation->bytes,
                               view_sure_time(e->view, e->now.wall));
    return err == ERR_INVALID || (err == ERR_NOT_FOUND && s->o.replay);
}

static void fail_replica(struct coord_write *w, struct part *p, uint16_t replica, err_t err,
                         struct message_queue *out)
{
    p->failed |= bit(replica);
    p->answered |= bit(replica);
    p->errs[replica] = err;
    if (w->err == OK)
        w->err = err;
    if (!is_refused_for_good(w->spread, p, err))
        return store_hint(w, p, replica, out);
    p->refused |= bit(replica);
    /* A client's invalid write is refused by all replicas, so a repair would find nothing. */
    if (w->spread->o.replay || err == ERR_STALE)
        note_missed(w->spread, p, replica);
}

/* True if a copy may have failed only because its forwarder has, and the level still lacks it: it
 * is then sent directly. A connection that was never made is told as a timeout, before its time. */
static bool is_lost_with_forwarder(const struct spread *s, const struct part *p, uint16_t replica,
                                   err_t err)
{
    return (p->passed & bit(replica)) && (err == ERR_LOST || err == ERR_TIMED_OUT) && !p->reached &&
           !s->decided && s->o.env->now.mono.us < s->o.deadline.us;
}

static void replica_reply(struct coord_write *w, struct spread_write *x, err_t err,
                          struct message_queue *out)
{
    struct part *p = x->part;
    uint16_t replica = replica_of(p, x->member);
    if (replica == UINT16_MAX)
        return;
    if (err == OK && (p->doubted & bit(replica)) && x->message.head.epoch < p->doubted_epoch)
        err = ERR_STALE_EPOCH; /* it is sent again */
    if (__builtin_expect(p->passed | p->twice, 0)) {
        if (err == OK && x->message.forward_count && !p->twice)
            spread_note_trip(w->spread, &w->spread->o.env->forwarder_us);
        /* Of two answers a yes counts, else the last. A refusal of the view does not wait for the
         * other one: the copy is sent again, so that two are out as before. */
        bool is_sent_again = err == ERR_STALE_EPOCH && (p->out & bit(replica));
        if ((p->twice & bit(replica)) && !is_sent_again &&
            (err != OK || (p->acked & bit(replica)))) {
            p->twice &= ~bit(replica);
            return;
        }
        if (is_lost_with_forwarder(w->spread, p, replica, err)) {
            p->passed &= ~bit(replica);
            send_one(w, p, replica, out);
            return;
        }
    }
    p->out &= ~bit(replica);
    if (err == ERR_STALE_EPOCH) {
        view_refused(w, p, x->message.head.epoch, out);
        return;
    }
    if (err == OK)
        p->acked |= bit(replica);
    else
        fail_replica(w, p, replica, err, out);
    judge(w, p, out);
}

/* True if there is a replica that is neither asked nor has answered for good. */
static bool somebody_refuses(const struct spread *s)
{
    for (size_t i = 0; i < s->parts_count; i++) {
        const struct part *p = &s->parts[i];
        if (replicas_all(&p->all) & ~(p->out | p->acked | p->failed))
            return true;
    }
    return false;
}

/* The newer view has come, or the time for it is over: then nobody else is asked. */
static void view_reply(struct coord_write *w, err_t err, struct message_queue *out)
{
    struct spread *s = w->spread;
    s->awaits_view = false;
    if (err == OK) {
        /* The write may have gone over to that view already, and been refused again. */
        if (s->o.env->view->epoch > s->view->epoch)
            renew(w, out);
        else if (somebody_refuses(s))
            await_view(w, s->view->epoch + 1, out);
        for (size_t i = 0; i < s->parts_count; i++)
            judge(w, &s->parts[i], out);
        return;
    }
    keep_last_view(w, out);
}

static void hint_reply(struct coord_write *w, struct spread_write *x, err_t err,
                       struct message_queue *out)
{
    struct part *p = x->part;
    struct coord_env *e = w->spread->o.env;
    uint16_t replica = replica_of(p, x->member);
    e->hints_in_progress--;
    next_hint(e, out);
    p->hints_out--;
    if (err != OK) {
        lose_hint(w->spread, p, x->member, FATE_NOT_WRITTEN);
    } else {
        hint_stored(e, x->member, p->mutation->bytes.n);
    }
    if (err == OK && replica != UINT16_MAX)
        p->hinted |= bit(replica);
    judge(w, p, out);
}

/* Who was to stand in for a replica has answered. If it does not, the hint is kept here and counts
 * for nothing. */
static void keep_reply(struct coord_write *w, struct spread_write *x, err_t err,
                       struct message_queue *out)
{
    struct part *p = x->part;
    uint16_t replica = replica_of(p, x->member);
    if (replica == UINT16_MAX)
        return;
    p->hinted |= err == OK ? bit(replica) : 0;
    if (x->message.head.epoch != w->spread->view->epoch) /* others were chosen since */
        return;
    p->keeping &= ~bit(replica);
    if (err == ERR_STALE_EPOCH) {
        p->failed &= ~bit(replica);
        view_refused(w, p, x->message.head.epoch, out);
        return;
    }
    if (err == OK)
        p->kept |= bit(replica);
    else
        store_hint(w, p, replica, out);
    judge(w, p, out);
}

static void batch_reply(struct coord_write *w, struct spread_write *x, err_t err,
                        struct message_queue *out)
{
    struct spread *s = w->spread;
    if (w->err == OK)
        w->err = err;
    err = batchlog_reply(w, (uint8_t)x->member, err, out);
    if (err != OK && err != ERR_BUSY) {
        decide(s, NULL);
    } else if (err == OK) {
        w->due.us = 0;
        s->batch.stored = true;
        s->o.env->batches_stored++;
        send_parts(w, out);
    }
}

static void own_reply(struct coord_write *w, struct spread_write *x, struct message_queue *out)
{
    err_t err = x->message.head.err;
    w->pending--;
    switch ((enum spread_role)x->role) {
    case ROLE_REPLICA: replica_reply(w, x, err, out); break;
    case ROLE_HINT: hint_reply(w, x, err, out); break;
    case ROLE_BATCH: batch_reply(w, x, err, out); break;
    case ROLE_UNBATCH: break; /* what is left of it will be replayed, to no effect */
    case ROLE_VIEW: view_reply(w, err, out); break;
    case ROLE_KEEP: keep_reply(w, x, err, out); break;
    }
}

enum coord_progress spread_reply(struct coord_write *w, struct message *m,
                                 struct message_queue *out)
{
    struct spread *s = w->spread;
    struct spread_write *x = container_of(m, struct spread_write, message.head);
    bool was_decided = s->decided;
    if (__builtin_expect(x->write == w, 1))
        own_reply(w, x, out);
    else
        follow_pointers(w, pointers_reply(w, x, out), out);
    if (s->batch.stored && !s->batch.removed && s->parts_left == 0 && coord_write_is_settled(w))
        batchlog_remove(w, out);
    if (w->pending == 0)
        return COORD_ENDED;
    return s->decided && !was_decided ? COORD_DECIDED : COORD_WAIT;
}
