/* Drives the turns of a node's threads (server/node/turn.h), as server/run does with real ones:
 * gives them time, what clients and other nodes sent, and what is in their inboxes. Which thread
 * comes next, and how much of its inbox a turn takes, is drawn. A thread of a node that was killed
 * is stepped once more, by sim_boot.c, to hand back what it had borrowed. */
#include "tests/sim/faults.h"

#include "storage/log/log_record.h"
#include "tests/wrap.h"

#include <stdlib.h>

enum { TURN_MESSAGES_MAX = 64 };

/* --- When a thread runs ----------------------------------------------------------------------- */

static struct sim_thread *running;

void sim_thread_works(uint64_t entries)
{
    if (running == NULL)
        return;
    int64_t us = (int64_t)entries * running->node->sim->options.entry_us;
    running->worked_us += us;
    running->node->worked_us += us;
}

static void run_thread(struct sim *s, void *ctx, uint64_t n)
{
    struct sim_thread *t = ctx;
    struct sim_node *node = t->node;
    /* Of an earlier life, or the thread was woken earlier and set a turn anew */
    if ((uint32_t)n != node->life || !node->up || t->turn_us != s->now_us)
        return;
    t->turn_us = SIM_NEVER;
    if (node->paused_until > s->now_us) {
        sim_thread_wake(t, node->paused_until);
        return;
    }
    if (t->stuck_until > s->now_us) {
        sim_thread_wake(t, t->stuck_until);
        return;
    }
    if (t->busy_until > s->now_us) {
        sim_thread_wake(t, t->busy_until);
        return;
    }
    sim_hash_u64(s, (uint64_t)node->index << 8 | (uint64_t)(t - node->threads));
    sim_level_turn(node);
    running = t;
    t->worked_us = 0;
    sim_thread_turn(t);
    t->busy_until = s->now_us + t->worked_us;
    running = NULL;
    sim_level_turn(NULL);
}

void sim_thread_wake(struct sim_thread *t, int64_t at_us)
{
    struct sim *s = t->node->sim;
    if (at_us < s->now_us)
        at_us = s->now_us;
    if (t->node->ghost || at_us >= t->turn_us || at_us == SIM_NEVER)
        return;
    t->turn_us = at_us;
    sim_at(s, at_us, run_thread, t, t->node->life);
}

void sim_thread_wake_soon(struct sim_thread *t)
{
    struct sim *s = t->node->sim;
    /* It looks into its inbox when it comes back */
    if (t->syncing)
        return;
    int64_t us = sim_between(&s->schedule, 1, 30);
    if (sim_chance(&s->schedule, 2)) /* the processor was elsewhere */
        us = sim_between(&s->schedule, 100, 4000);
    sim_thread_wake(t, s->now_us + us);
}

/* --- Carrying messages ------------------------------------------------------------------------ */

struct sim_thread *sim_thread_of(struct sim_node *n, uint16_t endpoint)
{
    return &n->threads[turn_thread_of(&n->machines, endpoint)];
}

void sim_thread_carry(struct sim_thread *t)
{
    uint32_t i;
    for (struct message_queue *q; (q = turn_next_mail(&t->turn, &i));) {
        struct sim_thread *to = &t->node->threads[i];
        for (struct message *m; (m = message_pop(q)); to->inbox_count++)
            message_push(&to->inbox, m);
        sim_thread_wake_soon(to);
    }
}

void sim_node_route(struct sim_thread *from, struct message_queue *q)
{
    from->turn.now = sim_node_now(from->node);
    turn_route(&from->turn, q);
    sim_thread_carry(from);
}

static void take_inbox(struct sim_thread *t)
{
    struct sim *s = t->node->sim;
    uint64_t most = UINT64_MAX;
    if (!t->node->ghost && sim_chance(&s->schedule, 25))
        most = 1 + prng_below(&s->schedule, TURN_MESSAGES_MAX);
    for (uint64_t i = 0; i < most && t->inbox.head; i++, t->inbox_count--) {
        struct message *m = message_pop(&t->inbox);
        struct message_queue told = {0};
        if ((m->verb == VERB_BEHIND || m->verb == VERB_LACKS || m->verb == VERB_EVENT) &&
            s->options.oracle) {
            /* News come by themselves */
            message_free(m);
        } else if (m->verb == VERB_KEEPS && !m->is_reply && s->options.oracle) {
            /* No control passes it on */
            message_reply(&told, m, OK);
            sim_node_route(t, &told);
        } else {
            message_push(turn_local(&t->turn), m);
        }
    }
}

/* --- Clients ---------------------------------------------------------------------------------- */

/* Calls a function that both kinds of connections have. */
#define CLIENT(x, function, ...)                                    \
    ((x)->session ? session_##function((x)->session, ##__VA_ARGS__) \
                  : dynamodb_##function((x)->dynamodb, ##__VA_ARGS__))

void sim_session_end(struct sim_session *x)
{
    CLIENT(x, close);
    x->session = NULL;
    x->dynamodb = NULL;
    buf_free(&x->in);
}

void sim_session_close(struct sim_session *x)
{
    if (!sim_session_is_open(x))
        return;
    sim_session_end(x);
    if (x->conn)
        sim_close(x->conn, 1);
}

static void read_clients(struct sim_thread *t)
{
    for (struct sim_session *x = t->node->sessions; x; x = x->next) {
        if (sim_thread_of(t->node, x->shard) != t || !sim_session_is_open(x) || x->in.n == 0 ||
            !CLIENT(x, wants_input))
            continue;
        turn_awake(&t->turn, &t->node->machines.shards[x->shard]);
        CLIENT(x, receive, buf_bytes(&x->in));
        x->in.n = 0;
        if (!CLIENT(x, wants_input))
            CLIENT(x, touch_output);
    }
}

static void write_client(struct sim_thread *t, struct sim_session *x)
{
    struct sim *s = t->node->sim;
    struct bytes out = CLIENT(x, output);
    while (out.n) {
        size_t n = out.n;
        if (sim_chance(&s->schedule, 5)) /* a socket that takes a part */
            n = (size_t)sim_between(&s->schedule, 1, (int64_t)n);
        sim_send(x->conn, 1, bytes_of(out.p, n));
        CLIENT(x, sent, n);
        out = CLIENT(x, output);
    }
    if (CLIENT(x, is_closing) || (x->dynamodb && dynamodb_is_over(x->dynamodb))) {
        sim_session_close(x);
        return;
    }
    if (x->session)
        session_resume(x->session);
}

static struct sim_session *next_output(struct shard *shard)
{
    struct session *s = session_next_output(&shard->sessions);
    struct dynamodb_connection *d = s ? NULL : dynamodb_next_output(&shard->dynamodb);
    return s ? session_driver(s) : d ? dynamodb_driver(d) : NULL;
}

static void write_clients(struct sim_thread *t)
{
    for (uint32_t i = 0; i < t->turn.awake_count; i++)
        for (struct sim_session *x; (x = next_output(t->turn.awake[i]));)
            write_client(t, x);
}

/* --- A turn ----------------------------------------------------------------------------------- */

static int64_t disk_us(struct sim_node *n)
{
    struct sim *s = n->sim;
    if (n->slow_disk_until > s->now_us)
        return sim_between(&s->schedule, 50000, 900000);
    return sim_between(&s->schedule, 30, s->options.sync_us_max);
}

static void note_bundles(const struct log_writer *w)
{
    for (struct message *m = w->appended.head; m; m = m->next) {
        struct bytes batch = buf_bytes(&container_of(m, struct message_log, head)->batch);
        if (batch.n && log_batch_next(&batch).kind == LOG_BUNDLE)
            coverage_reach(SITUATION_LOG_BUNDLE_WRITTEN);
    }
}

WRAPS(log_bundle_decompress);
size_t __wrap_log_bundle_decompress(struct bytes content, uint8_t *out)
{
    coverage_reach(SITUATION_LOG_BUNDLE_REPLAYED);
    return __real_log_bundle_decompress(content, out);
}

/* The log's turn has two steps: what came is appended; then, when the disk is done, synced and
 * answered. A kill in between finds it unsynced. True after the first step. */
static bool waits_for_sync(struct sim_thread *t)
{
    struct sim_node *n = t->node;
    struct log_writer *w = &n->machines.log_writer;
    if (!t->syncing) {
        turn_deliver(&t->turn);
        log_writer_append(w);
        note_bundles(w);
        if (n->node.sync_mode != SYNC_PERIODIC && w->dirty && w->syncs_begun != w->syncs_ended)
            coverage_reach(SITUATION_LOG_SYNC_OVERLAPS);
        t->syncing = w->failed == OK && w->appended.head;
        if (t->syncing)
            sim_thread_wake(t, n->sim->now_us + disk_us(n));
        return t->syncing;
    }
    t->syncing = false;
    return false;
}

static void failed(struct sim_thread *t)
{
    struct sim_node *n = t->node;
    const struct machines *m = &n->machines;
    if (t->turn.kind == TURN_CONTROL && n->is_clone) {
        sim_clone_has_turned(n, true);
        return;
    }
    if (t->turn.kind == TURN_CONTROL && sim_member_failed(n))
        return;
    if (t->turn.kind == TURN_CONTROL)
        sim_fail(n->sim, "node %u cannot be a member: %.*s", n->index,
                 BYTES_FMT(control_failure(m->control)));
    const struct jobs *j = turn_jobs(&t->turn);
    sim_trace(n->sim, "node %u: its disk failed: %.*s", n->index,
              BYTES_FMT(j ? j->fail.message : m->log_writer.fail.message));
    sim_node_kill(n, false);
}

/* With the oracle there is no control: only its lane has something to do. */
static bool work(struct sim_thread *t)
{
    if (t->turn.kind != TURN_CONTROL || !t->node->sim->options.oracle)
        return turn_work(&t->turn);
    turn_deliver(&t->turn);
    return true;
}

static void trace_event(void *node, const struct event *e)
{
    struct sim_node *n = node;
    sim_trace(n->sim, "node %u says: %s", n->index, e->text);
}

/* Clients are let in at once when the node is ready, and its peers are told. */
static void see_to_control(struct sim_thread *t)
{
    struct control *c = t->node->machines.control;
    node_events_drain(control_node_events(c), trace_event, t->node);
    if (t->node->sim->options.common_time && !t->node->ghost) {
        control_see_clocks(c, sim_system_now(t->node));
        t->node->time_offset_us = control_time(c)->offset_us;
    }
    if (sim_has(t->node->sim, MIX(CLOCK_LEAPS)) && !t->node->ghost)
        check_time(t->node->sim, t->node);
    if (sim_has(t->node->sim, MIX(DYNAMODB)) && !t->node->ghost) {
        check_item_tables(t->node->sim, control_view(c));
        see_ended_streams(t->node->sim, control_view(c));
    }
    if (t->node->is_clone && !t->node->ghost)
        sim_clone_has_turned(t->node, false);
    if (control_view(c)->features > t->node->sim->options.old_features &&
        t->node->sim->phase == SIM_RUN)
        coverage_reach(SITUATION_FEATURE_IN_FORCE);
    /* What it alone has of the ranges that it gives up is lost, but never by ALTER KEYSPACE. */
    if (control_passes_members_over(c)) {
        const struct change *alter =
            change_of_keyspaces(&metadata_current(control_metadata(c))->changes);
        if (alter == NULL || !alter->is_planned)
            sim_note_loss(t->node->sim, NULL, false);
    }
    if (control_begin_running(c)) {
        control_serve(c, t->turn.now, true);
        turn_route(&t->turn, control_out(c));
    }
    sim_admin_turn(t->node);
    sim_see_to_clients(t); /* one that starts while it leaves may have to let them go at once */
}

/* As server/run does: the next start sets the file aside. */
static bool stops_for_damage(struct sim_thread *t)
{
    struct sim_node *n = t->node;
    for (uint32_t i = 0; i < t->turn.awake_count && !n->ghost; i++) {
        if (!shard_cannot_go_on(t->turn.awake[i]))
            continue;
        if (!n->is_damaged)
            sim_fail(n->sim, "node %u finds a file damaged that nobody has damaged", n->index);
        sim_trace(n->sim, "node %u: a file is damaged", n->index);
        coverage_reach(SITUATION_STOP_FOR_DAMAGE);
        return true;
    }
    return false;
}

static void set_next_turn(struct sim_thread *t, bool done)
{
    struct sim_node *n = t->node;
    int64_t soon = n->sim->now_us + 1, at = SIM_NEVER;
    if (turn_deadline(&t->turn).us != MONO_NEVER.us)
        at = turn_deadline(&t->turn).us - n->mono_offset_us;
    if (!done)
        at = turn_jobs(&t->turn) ? n->sim->now_us + disk_us(n) : soon;
    if (t->inbox.head || at < soon)
        at = soon;
    sim_thread_wake(t, at);
}

void sim_thread_turn(struct sim_thread *t)
{
    struct sim_node *n = t->node;
    struct now now = sim_node_now(n);
    turn_begin(&t->turn, now);
    if (turn_deadline(&t->turn).us <= now.mono.us || n->ghost)
        turn_tick(&t->turn);
    sim_lane_begin_turn(t);
    if (!t->syncing)
        take_inbox(t);
    if (t->turn.kind == TURN_LOOP)
        read_clients(t);
    if (t->turn.kind == TURN_LOG && waits_for_sync(t))
        return;
    if (!work(t) && !n->ghost) {
        failed(t);
        return;
    }
    if (t->turn.kind == TURN_CONTROL && n->machines.control)
        see_to_control(t);
    write_clients(t);
    if (t->turn.kind == TURN_LOOP)
        sim_let_go(t);
    sim_lane_end_turn(t);
    bool stops = t->turn.kind == TURN_LOOP && stops_for_damage(t);
    bool done = turn_end(&t->turn);
    if (done && !n->ghost)
        check_deadlines(t);
    sim_thread_carry(t);
    set_next_turn(t, done);
    if (stops)
        sim_node_kill(n, false);
}

/* --- Connections of clients ------------------------------------------------------------------- */

static void client_bytes(struct sim *s, void *ctx, struct bytes in)
{
    struct sim_session *x = ctx;
    (void)s;
    if (!sim_session_is_open(x))
        return;
    buf_put_bytes(&x->in, in);
    sim_thread_wake_soon(sim_thread_of(x->node, x->shard));
}

static void client_gone(struct sim *s, void *ctx)
{
    (void)s;
    sim_session_close(ctx);
}

static struct sim_conn *accept_client(struct sim_node *n, struct sim_end client, bool is_http)
{
    if (!n->up || n->paused_until > n->sim->now_us ||
        (!n->sim->options.oracle && !control_is_ready(n->machines.control)) || n->lets_go)
        return NULL;
    struct sim *s = n->sim;
    struct sim_session *x = calloc(1, sizeof *x);
    ensure(x != NULL);
    x->next = n->sessions;
    n->sessions = x;
    x->node = n;
    x->shard = (uint16_t)prng_below(&s->schedule, n->node.topology.shards);
    struct shard *shard = &n->machines.shards[x->shard];
    turn_awake(&sim_thread_of(n, x->shard)->turn, shard); /* a session needs ticks */
    shard_begin_turn(shard, sim_node_now(n));
    uint16_t port = (uint16_t)(1024 + s->order % 50000);
    if (is_http) {
        x->dynamodb = dynamodb_open(&shard->dynamodb, "127.0.0.1", port, x);
    } else {
        x->session = session_open(&shard->sessions, "127.0.0.1", port);
        session_set_driver(x->session, x);
    }
    x->conn = sim_connect(s, SIM_CLIENT_NODE, (int)n->index, client,
                          (struct sim_end){x, client_bytes, client_gone, NULL});
    return x->conn;
}

struct sim_conn *sim_node_connect(struct sim_node *n, struct sim_end client)
{
    return accept_client(n, client, false);
}

struct sim_conn *sim_node_connect_http(struct sim_node *n, struct sim_end client)
{
    return accept_client(n, client, true);
}
