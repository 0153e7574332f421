/* Sessions of this node and its part in those of others: see repairer.h. */
#include "server/repairer/repairer_priv.h"

#include "cql/schema/rounds.h"
#include "server/repairer/auto_repair.h"
#include "storage/horizon.h"

#include <stdlib.h>

enum {
    LEASE_US = 60 * 1000 * 1000,
    REQUEST_US = 10 * 1000 * 1000,
    WAIT_US = 1000 * 1000,
    PARTICIPATIONS_MAX = 256,
};

static int64_t horizon_of(void *ctx, const struct table *t, struct token after, struct token to,
                          int64_t *frozen_s)
{
    const struct shard *s = ctx;
    return horizon_of_range(s->horizons, t, after, to, wall_s(s->host.now.wall), frozen_s);
}

static const struct part_calls repairer_calls;

struct repairer *repairer_new(struct shard *s)
{
    struct repairer *r = xcalloc(1, sizeof *r);
    r->part.calls = &repairer_calls;
    r->shard = s;
    list_init(&r->gathers);
    list_init(&r->sessions);
    list_init(&r->commands);
    r->replica = repair_replica_new(
        &(struct repair_replica_options){.lease_us = LEASE_US, .sessions_max = PARTICIPATIONS_MAX});
    repair_replica_set_horizons(r->replica, horizon_of, s);
    r->history = history_new(r);
    repairer_pace_init(r);
    shard_add_part(s, &r->part);
    return r;
}

static struct repairer *of_part(const struct part *p)
{
    return container_of(p, struct repairer, part);
}

struct repairer *repairer_of(const struct shard *s)
{
    const struct part *p = shard_part(s, &repairer_calls);
    return p ? of_part(p) : NULL;
}

static bool is_idle(const struct part *p)
{
    const struct repairer *r = of_part(p);
    return list_empty(&r->gathers) && list_empty(&r->sessions) && r->waiting.head == NULL &&
           r->resting.head == NULL && history_is_idle(r->history);
}

static void free_part(struct part *p)
{
    struct repairer *r = of_part(p);
    ensure(is_idle(p));
    commands_free(r);
    history_free(r->history);
    repair_replica_free(r->replica);
    free(r);
}

static struct now now_of(const struct repairer *r)
{
    return repairer_env(r)->now;
}

/* --- What sessions ask of this node ----------------------------------------------------------- */

void repairer_answer(struct repairer *r, struct message_bytes *to, err_t err, struct buf *reply)
{
    if (to) {
        buf_free(&to->reply);
        to->reply = *reply;
        *reply = (struct buf){0};
        message_reply(&r->shard->out, &to->head, err);
    }
    buf_free(reply);
}

/* Sessions whose lease is over, or that were ended. */
static void let_go(struct repairer *r)
{
    struct repair_ask ask;
    while (repair_replica_expired(r->replica, now_of(r), &ask))
        gather_start(r, &ask, NULL);
}

static void serve(struct repairer *r, struct message_bytes *m)
{
    struct repair_ask ask = {0};
    struct buf reply = {0};
    err_t err = OK;
    if (r->shard->is_drained) {
        repairer_answer(r, m, ERR_LOST, &reply);
        return;
    }
    enum repair_step step =
        repair_replica_request(r->replica, now_of(r), m->from_member, repairer_env(r)->view->schema,
                               buf_bytes(&m->request), &ask, &err, &reply);
    /* What it begins with and what it ends with: a fact is one of a placement too. */
    bool decides = step == REPLICA_START ||
                   (step == REPLICA_ASK &&
                    (ask.kind == ASK_HOLD || ask.kind == ASK_FLOORS || ask.kind == ASK_REPAIRED));
    const struct view *v = repairer_env(r)->view;
    /* While members change no fact of before counts any more. */
    if (decides &&
        (view_refuses(v, m->head.epoch, &ask.table_id) || m->head.epoch < v->changes.since_epoch)) {
        step = REPLICA_REPLY;
        err = ERR_STALE_EPOCH;
        repair_replica_finished(r->replica, &ask.session, ask.kind, err);
    }
    if (step == REPLICA_ASK && repairer_pace_keeps(r, &ask, m))
        return;
    if (step == REPLICA_ASK)
        gather_start(r, &ask, m);
    else if (step == REPLICA_START)
        gather_start(r, &ask, NULL);
    let_go(r);
    if (m->head.seq == 0)
        m->head.seq = (uint64_t)now_of(r).mono.us + WAIT_US;
    if (step != REPLICA_ASK && err == ERR_BUSY && now_of(r).mono.us < (int64_t)m->head.seq)
        message_push(&r->waiting, &m->head);
    else if (step != REPLICA_ASK)
        repairer_answer(r, m, err, &reply);
    buf_free(&reply);
}

void repairer_serve_waiting(struct repairer *r)
{
    struct message_queue all = r->waiting;
    r->waiting = (struct message_queue){0};
    for (struct message *m; (m = message_pop(&all));)
        serve(r, container_of(m, struct message_bytes, head));
}

static void serve_rested(struct repairer *r)
{
    for (struct message *m; (m = repairer_pace_next(r));)
        serve(r, container_of(m, struct message_bytes, head));
}

static struct mono_us waiting_due(const struct repairer *r)
{
    struct mono_us due = MONO_NEVER;
    for (const struct message *m = r->waiting.head; m; m = m->next)
        if ((int64_t)m->seq < due.us)
            due.us = (int64_t)m->seq;
    return due;
}

static bool message(struct part *p, struct message *m)
{
    struct repairer *r = of_part(p);
    if (m->verb != VERB_REPAIR || auto_repair_serves(m))
        return false;
    if (shard_keeps_early(r->shard, m))
        return true;
    serve(r, container_of(m, struct message_bytes, head));
    return true;
}

/* --- What our sessions ask -------------------------------------------------------------------- */

/* This node itself is sent the same messages as others; but no lane fills in who asks. */
static void send_out(struct send *x)
{
    struct repairer *r = x->run->repairer;
    const struct repair_request *q = &x->request;
    bool is_self = view_own_number(repairer_env(r)->view) == q->participant;
    struct message head = {.sender = &x->sender,
                           .from = r->shard->id,
                           .to = r->shard->id,
                           .verb = q->is_write ? VERB_WRITE : VERB_REPAIR,
                           .needs_reply = true,
                           .deadline = q->deadline,
                           .epoch = command_view(x->run->command)->epoch,
                           .node = is_self ? MEMBER_NONE : q->participant};
    x->run->out++;
    if (!q->is_write) {
        x->bytes = (struct message_bytes){
            .head = head,
            .from_member = q->participant,
            .request = {.p = (uint8_t *)(uintptr_t)q->body.p, .n = q->body.n, .cap = q->body.n}};
        message_push(&r->shard->out, &x->bytes.head);
        return;
    }
    struct mutation m;
    const struct table *t = NULL;
    if (mutation_decode(q->body, &m) == OK)
        t = schema_table_by_id(repairer_env(r)->view->schema, &m.table_id);
    head.to = is_self ? topology_shard(&r->shard->node->topology, q->token) : ENDPOINT_TOKEN;
    x->write =
        (struct message_write){.head = head,
                               .mutation = q->body,
                               .token = q->token,
                               .log = t == NULL || copy_is_logged(repairer_env(r)->view->schema, t),
                               .kind = WRITE_REPAIR};
    message_push(&r->shard->out, &x->write.head);
}

/* --- One participant at a time: -seq; one of each datacenter: -dcpar -------------------------- */

static struct bytes dc_of(const struct repair_run *x, member_number number)
{
    const struct member *m = view_member(command_view(x->command), number);
    return m ? m->dc : BYTES_NULL;
}

static const struct repair_group *group_of(const struct repair_run *x)
{
    return &command_plan(x->command)->groups[x->group];
}

/* True if a participant that excludes that one has something to do. Only what is asked of whole
 * participants counts: rows are written as they come. */
static bool must_wait(const struct repair_run *x, const struct repair_request *q)
{
    enum repair_parallelism p = command_options(x->command)->parallelism;
    const struct repair_group *g = group_of(x);
    if (q->is_write || p == REPAIR_PARALLEL)
        return false;
    for (size_t i = 0; i < g->participants_count; i++)
        if (x->asking[i] && g->participants[i] != q->participant &&
            (p == REPAIR_SEQUENTIAL ||
             bytes_equal(dc_of(x, g->participants[i]), dc_of(x, q->participant))))
            return true;
    return false;
}

static uint32_t *asking(struct repair_run *x, member_number participant)
{
    const struct repair_group *g = group_of(x);
    size_t i = 0;
    while (g->participants[i] != participant)
        ensure(++i < g->participants_count);
    return &x->asking[i];
}

/* Sends what need not wait any more, in the order in which it was asked for. */
static void dispatch(struct repair_run *x)
{
    list_for_each_safe(it, tmp, &x->held)
    {
        struct send *h = container_of(it, struct send, held);
        if (must_wait(x, &h->request))
            continue;
        list_remove(&h->held);
        if (!h->request.is_write)
            ++*asking(x, h->request.participant);
        send_out(h);
    }
}

/* --- A session -------------------------------------------------------------------------------- */

/* By what this shard has of the table. A node that holds only a part of the ring has more. */
static uint32_t leaf_entries(const struct shard *s, const struct table *t)
{
    struct store_table_stats x;
    store_table_stats(s->store, t, &x);
    uint64_t n = x.level_rows * s->node->topology.shards / TREE_LEAVES;
    return n < UINT32_MAX ? (uint32_t)n : UINT32_MAX;
}

/* This shard's part of the table stands for all shards. */
uint8_t repairer_grid_bits(const struct repairer *r, const struct uuid *table_id,
                           const struct repair_range *ranges, size_t count)
{
    const struct shard *s = r->shard;
    const struct view *v = repairer_env(r)->view;
    const struct table *t = schema_table_by_id(v->schema, table_id);
    struct store_table_stats x = {0};
    if (t)
        store_table_stats(s->store, t, &x);
    uint64_t bytes = (x.entry_bytes + x.runs.bytes) * s->node->topology.shards;
    uint64_t bytes_max = s->node->repair_session_bytes;
    if (bytes_max == 0 || bytes <= bytes_max)
        return 0;
    return repair_plan_grid_bits(v, t->keyspace, (double)bytes_max / (double)bytes, ranges, count);
}

/* Of the sessions of a whole keyspace only the last is recorded, for all. The pieces of a large
 * table are recorded, too, so that they need not be repeated after a failure. */
static void record_whole(const struct command *c, bool is_part, struct repair_session_options *o)
{
    bool is_last;
    if (!command_is_whole(c, &is_last, &o->whole_frozen_s))
        return;
    o->all_replicas &= is_last || is_part;
    o->is_whole = is_last && o->all_replicas;
}

struct repair_run *repair_run_start(struct repairer *r, struct command *c, size_t group,
                                    size_t table, size_t others, const struct repair_piece *piece)
{
    const struct repair_plan *plan = command_plan(c);
    const struct repair_options *o = command_options(c);
    const struct repair_group *g = &plan->groups[group];
    struct repair_run *x = xcalloc(1, sizeof *x);
    x->repairer = r;
    x->command = c;
    x->group = group;
    x->table = table;
    x->others = others;
    x->end = piece->end;
    x->grid_bits = piece->grid_bits;
    coord_timeuuid(repairer_env(r), x->id.b);
    list_init(&x->held);
    struct repair_session_options so = {
        .id = x->id,
        .parent = command_id(c),
        .schema = command_view(c)->schema,
        .table = plan->tables[table],
        .others = plan->tables + table + 1,
        .others_count = others,
        .ranges = (const struct repair_range *)(void *)piece->ranges.p,
        .ranges_count = piece->ranges.n / sizeof(struct repair_range),
        .grid_bits = piece->grid_bits,
        .asks_grid = r->shard->node->repair_session_bytes != 0,
        .participants = g->participants,
        .participants_count = g->participants_count,
        .all_replicas = g->all_replicas,
        .preview = o->preview != REPAIR_PREVIEW_NONE,
        .full = !o->incremental,
        .incremental = o->incremental,
        .spares_full = command_move(c) == MOVE_SYNC,
        .hands_over = command_move(c) == MOVE_SYNC,
        .receiver = {r->shard->node->topology.shards, r->shard->node->topology.ignore_msb},
        .has_few_rows = command_has_few_rows(c),
        .leaf_entries = leaf_entries(r->shard, plan->tables[table]),
        .memory_max = command_session_memory(c, group),
        .is_gentle = command_is_gentle(c, group),
        .request_us = REQUEST_US,
    };
    so.raises_floors = o->repair_paxos && g->all_replicas && command_move(c) == MOVE_NONE &&
                       !view_is_copying(command_view(c), plan->ks);
    for (size_t i = 0; i < g->participants_count; i++) {
        const struct member *m = view_member(command_view(c), g->participants[i]);
        so.without_damage |=
            (uint64_t)(!m || !member_knows(command_view(c), m, FEATURE_HIDDEN_ROWS)) << i;
    }
    so.floor_age_s = command_floor_age_s(c);
    record_whole(c, piece->is_part, &so);
    if (!so.full)
        repairer_choose_hints(r, command_equal_until(c), &so);
    x->machine = repair_session_new(&so);
    x->due = true;
    list_push_back(&r->sessions, &x->item);
    r->sessions_count++;
    r->stats.sessions++;
    return x;
}

static void session_end(struct repair_run *x)
{
    struct repairer *r = x->repairer;
    struct repair_outcome outcome;
    repair_session_outcome(x->machine, &outcome);
    list_remove(&x->item);
    r->sessions_count--;
    command_session_over(x->command, x, &outcome);
    repair_session_free(x->machine);
    free(x);
}

static void drop_held(struct repair_run *x)
{
    list_for_each_safe(it, tmp, &x->held)
    {
        struct send *h = container_of(it, struct send, held);
        uint32_t slot = h->request.slot;
        list_remove(it);
        free(h);
        repair_session_reply(x->machine, now_of(x->repairer), slot, ERR_CANCELLED, BYTES_NULL);
    }
}

static void take_answer(struct sender *sender, struct message *m)
{
    struct send *x = container_of(sender, struct send, sender);
    struct repair_run *run = x->run;
    struct buf reply = {0};
    if (m->verb == VERB_REPAIR) {
        reply = x->bytes.reply;
        --*asking(run, x->request.participant);
    }
    run->out--;
    run->due = true;
    repair_session_reply(run->machine, now_of(run->repairer), x->request.slot, m->err,
                         buf_bytes(&reply));
    buf_free(&reply);
    free(x);
}

static void ask_next(struct repair_run *x)
{
    struct repair_request q;
    repair_session_set_rate(x->machine, command_session_rate(x->command));
    while (repair_session_next(x->machine, now_of(x->repairer), &q)) {
        struct send *h = xcalloc(1, sizeof *h);
        h->sender.reply = take_answer;
        h->run = x;
        h->request = q;
        list_push_back(&x->held, &h->held);
    }
    dispatch(x);
    x->due = repair_session_deadline(x->machine).us == 0; /* it has more to do */
}

/* Asks for what the session wants next, or ends it, which frees x. A node that stops asks nothing
 * more: what is out comes back, leases elsewhere end by themselves. */
static void go_on(struct repair_run *x)
{
    bool drained = x->repairer->shard->is_drained;
    x->due = false;
    if (drained)
        drop_held(x);
    else
        ask_next(x);
    if (x->out == 0 && list_empty(&x->held) && (drained || repair_session_is_over(x->machine)))
        session_end(x);
}

void repair_run_cancel(struct repair_run *x, const char *why)
{
    x->why = why;
    x->due = true;
    repair_session_cancel(x->machine);
}

/* --- Turns ------------------------------------------------------------------------------------ */

/* Sessions go on once a turn, with all that was answered in it. One that ends may begin others. */
static void end_turn(struct part *p)
{
    serve_rested(of_part(p));
    list_for_each_safe(it, tmp, &of_part(p)->sessions)
    {
        struct repair_run *x = container_of(it, struct repair_run, item);
        if (x->due)
            go_on(x);
    }
}

static void tick(struct part *p)
{
    struct repairer *r = of_part(p);
    if (r->shard->is_drained)
        return;
    list_for_each(it, &r->sessions)
    {
        struct repair_run *x = container_of(it, struct repair_run, item);
        x->due |= repair_session_deadline(x->machine).us <= now_of(r).mono.us;
    }
    commands_tick(r);
    commands_trim(r);
    if (waiting_due(r).us <= now_of(r).mono.us)
        repairer_serve_waiting(r);
    let_go(r);
}

static struct mono_us deadline(const struct part *p)
{
    const struct repairer *r = of_part(p);
    if (r->shard->is_drained) /* it lets nothing go: its leases end with it */
        return MONO_NEVER;
    struct mono_us d = repair_replica_deadline(r->replica), w = waiting_due(r);
    struct mono_us rested = repairer_pace_deadline(r), again = commands_deadline(r);
    if (w.us < d.us)
        d = w;
    if (again.us < d.us)
        d = again;
    if (rested.us < d.us)
        d = rested;
    list_for_each(it, &r->sessions)
    {
        const struct repair_run *x = container_of(it, const struct repair_run, item);
        struct mono_us s = x->due ? (struct mono_us){0} : repair_session_deadline(x->machine);
        if (s.us < d.us)
            d = s;
    }
    return d;
}

/* Nobody waits any more for what it asked for before it went down. */
static void coordinator_lost(struct repairer *r, const struct member *m)
{
    struct message_queue all = r->waiting;
    r->waiting = (struct message_queue){0};
    repair_replica_lost(r->replica, m->number, m->down_since);
    for (struct message *x; (x = message_pop(&all));) {
        struct message_bytes *b = container_of(x, struct message_bytes, head);
        if (b->from_member == m->number && (int64_t)x->seq - WAIT_US < m->down_since.us)
            repairer_answer(r, b, ERR_LOST, &(struct buf){0});
        else
            message_push(&r->waiting, x);
    }
}

/* A node whose join is suspended or cancelled cannot end its sessions, as no view has it. */
static void end_sessions_of_strangers(struct repairer *r, const struct view *v)
{
    struct repair_replica_session all[PARTICIPATIONS_MAX];
    for (size_t i = repair_replica_list(r->replica, all, PARTICIPATIONS_MAX); i-- > 0;)
        if (view_member(v, all[i].coordinator) == NULL)
            repair_replica_lost(r->replica, all[i].coordinator, MONO_NEVER);
}

static void view_changed(struct part *p)
{
    struct repairer *r = of_part(p);
    const struct view *v = repairer_env(r)->view;
    end_sessions_of_strangers(r, v);
    if (v->next) /* it has all members, and those that join */
        v = v->next;
    for (uint32_t i = 0; i < v->members_count; i++)
        if (!v->members[i].up)
            coordinator_lost(r, &v->members[i]);
    repairer_pace_view_changed(r);
    repairer_serve_waiting(r); /* perhaps for this schema */
    commands_view_changed(r);
}

/* All commands are cancelled. */
static void drain(struct part *p)
{
    struct repairer *r = of_part(p);
    repairer_serve_waiting(r);
    serve_rested(r);
    commands_drain(r);
    /* Also those that were cancelled before, and wait for the time of another attempt. */
    list_for_each(it, &r->sessions) container_of(it, struct repair_run, item)->due = true;
}

static void metrics(const struct part *p, struct shard_metrics *out)
{
    const struct repairer *r = of_part(p);
    out->repair = r->stats;
    out->repair.commands_active = r->active_count;
    out->repair.sessions_active = r->sessions_count;
}

static bool admin(struct part *p, struct message_admin *m)
{
    return repairer_admin(of_part(p), m);
}

static const struct part_calls repairer_calls = {.message = message,
                                                 .admin = admin,
                                                 .view_changed = view_changed,
                                                 .tick = tick,
                                                 .deadline = deadline,
                                                 .end_turn = end_turn,
                                                 .drain = drain,
                                                 .is_idle = is_idle,
                                                 .metrics = metrics,
                                                 .free = free_part};

size_t repairer_participations(const struct repairer *r, struct repair_replica_session *out,
                               size_t max)
{
    return repair_replica_list(r->replica, out, max);
}

bool repairer_is_busy(const struct repairer *r, const struct uuid *table_id,
                      const struct repair_range *ranges, size_t count)
{
    return repair_replica_is_busy(r->replica, table_id, ranges, count);
}
