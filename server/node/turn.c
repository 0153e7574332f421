/* See turn.h. */
#include "server/node/turn.h"

#include "server/dynamodb/metrics.h"
#include "server/shard/admin_call.h"
#include "server/shard/admin_metrics.h"
#include "server/shard/ahead.h"
#include "server/shard/overload.h"

#include <stdlib.h>

enum { TURN_US_MAX = 2000, SLICES_US = 500, YIELDING_US = 30, MESSAGES_PER_CLOCK = 64 };
/* The memory of so many requests stays in the processor's cache until they are answered. */
enum { BURST_REQUESTS_MAX = 32 };

void turn_init(struct turn *t, struct machines *m, uint32_t thread, struct now now,
               struct mono_us (*clock)(const struct turn *t),
               void (*take)(struct turn *t, struct message *m))
{
    uint32_t loops = m->loops_count, shards = m->node->topology.shards;
    enum turn_kind kind = thread < loops                     ? TURN_LOOP
                          : thread < turn_first_jobs(m)      ? TURN_CONTROL + thread - loops
                          : thread < turn_first_passwords(m) ? TURN_JOBS
                                                             : TURN_PASSWORDS;
    *t = (struct turn){.machines = m,
                       .kind = kind,
                       .thread = thread,
                       .now = now,
                       .due = MONO_NEVER,
                       .poll_due = MONO_NEVER,
                       .clock = clock,
                       .take = take};
    list_init(&t->log_line);
    list_init(&t->log_out);
    t->queues = xcalloc(turn_threads_count(m), sizeof *t->queues);
    t->receivers = xcalloc(turn_threads_count(m), sizeof *t->receivers);
    t->awake = xcalloc(shards, sizeof *t->awake);
    if (kind == TURN_LOOP)
        t->log_compressor = xcalloc(1, sizeof *t->log_compressor);
    for (uint32_t i = thread; t->kind == TURN_LOOP && i < shards; i += loops) {
        m->shards[i].sessions.burst_max = BURST_REQUESTS_MAX;
        turn_awake(t, &m->shards[i]);
    }
}

void turn_free(struct turn *t)
{
    free(t->queues);
    free(t->receivers);
    free(t->awake);
    free(t->log_compressor);
}

struct lane_options turn_lane_options(const struct turn *t, struct lane_options o)
{
    const struct machines *m = t->machines;
    bool is_control = t->kind == TURN_CONTROL;
    o.endpoint = (uint16_t)(ENDPOINT_LANE + t->thread);
    o.is_control = is_control;
    o.topology = &m->node->topology;
    o.self = &m->identity;
    o.scan_shard = (uint16_t)(is_control ? 0 : t->thread);
    o.seed = m->random(m->ctx);
    return o;
}

void turn_begin(struct turn *t, struct now now)
{
    t->now = now;
    for (uint32_t i = 0; i < t->awake_count; i++) /* left over from a turn whose time ran out */
        shard_begin_turn(t->awake[i], now);
}

void turn_awake(struct turn *t, struct shard *s)
{
    if (s->awake)
        return;
    s->awake = true;
    shard_begin_turn(s, t->now);
    t->awake[t->awake_count++] = s;
}

void turn_tick(struct turn *t)
{
    const struct machines *m = t->machines;
    bool only_polls = t->poll_due.us != MONO_NEVER.us && t->now.mono.us < t->due.us;
    t->poll_due = MONO_NEVER;
    if (!only_polls)
        t->due = MONO_NEVER;
    if (t->kind != TURN_LOOP)
        return;
    for (uint32_t i = t->thread; i < m->node->topology.shards; i += m->loops_count) {
        struct shard *s = &m->shards[i];
        if (!only_polls || s->cold.total)
            turn_awake(t, s);
        if (!only_polls)
            shard_tick(s);
    }
}

/* --- Messages --------------------------------------------------------------------------------- */

static void send_to_node(struct turn *t, struct message *m, struct message_queue *rest)
{
    struct message_queue back = {0};
    if (t->lane == NULL) {
        t->take(t, m);
        return;
    }
    if (__builtin_expect(m->is_batchable, 0))
        lane_send_batch(t->lane, t->now, m, rest, &back);
    else
        lane_send(t->lane, t->now, m, &back);
    if (back.head)
        turn_route(t, &back);
}

static void send_to_thread(struct turn *t, struct message *m)
{
    uint32_t thread = turn_thread_of(t->machines, m->to);
    struct message_queue *q = &t->queues[thread];
    if (q->tail == NULL && thread != t->thread)
        t->receivers[t->receivers_count++] = thread;
    message_push(q, m);
}

void turn_route(struct turn *t, struct message_queue *q)
{
    for (struct message *m; (m = message_pop(q));) {
        m->came = t->now.mono;
        if (__builtin_expect(m->node != MEMBER_NONE, 0) && !m->is_reply)
            send_to_node(t, m, q);
        else
            send_to_thread(t, m);
    }
}

/* Added up here, as what one shard counts takes 32 KiB. */
static const struct shard_metrics *sum_shards(struct turn *t, struct arena *a)
{
    const struct machines *m = t->machines;
    struct shard_metrics one, *sum = arena_new(a, struct shard_metrics);
    for (uint32_t i = t->thread; i < m->node->topology.shards; i += m->loops_count) {
        turn_awake(t, &m->shards[i]);
        shard_metrics_take(&m->shards[i], &one);
        shard_metrics_add(sum, &one);
        api_metrics_add(&sum->api, m->shards[i].dynamodb.metrics, a);
    }
    return sum;
}

/* What this thread counts, for metrics (ADMIN_METRICS): asked of its lane, or of the log's and
 * jobs' endpoints. */
static void answer_admin(struct turn *t, struct message *m, struct message_queue *out)
{
    struct message_admin *a = container_of(m, struct message_admin, head);
    struct thread_metrics *x = arena_new(&a->arena, struct thread_metrics);
    *x = (struct thread_metrics){.mailbox_total = t->received, .mailbox_most = t->received_most};
    if (t->lane)
        lane_stats(t->lane, &x->lane);
    if (t->kind == TURN_LOOP)
        x->shards = sum_shards(t, &a->arena);
    if (t->kind == TURN_LOG)
        x->log_bytes = commitlog_bytes(t->machines->log);
    a->data = bytes_of(x, sizeof *x);
    message_reply(out, m, OK);
}

static void answer_pulse(struct turn *t, struct message *m, struct message_queue *out)
{
    const struct machines *all = t->machines;
    struct message_pulse *p = container_of(m, struct message_pulse, head);
    uint32_t shards = t->kind == TURN_LOOP ? all->node->topology.shards : 0;
    for (uint32_t i = t->thread; i < shards; i += all->loops_count)
        shard_tell_troubles(&all->shards[i], &p->troubles);
    p->answered = t->clock(t);
    message_reply(out, m, OK);
}

static void deliver_to_lane(struct turn *t, struct message *m)
{
    struct message_queue out = {0};
    if (t->lane == NULL) {
        t->take(t, m);
        return;
    }
    switch (m->verb) {
    case VERB_ADMIN: answer_admin(t, m, &out); break;
    case VERB_PULSE: answer_pulse(t, m, &out); break;
    case VERB_VIEW:
        lane_set_view(t->lane, t->now, container_of(m, struct message_view, head)->view, &out);
        message_reply(&out, m, OK);
        break;
    default: lane_message(t->lane, t->now, m, &out);
    }
    turn_route(t, &out);
}

static void deliver_to_control(struct turn *t, struct message *m)
{
    struct control *c = t->machines->control;
    if (m->is_reply && m->sender) { /* somebody else on this thread has asked */
        message_returned(m);
        return;
    }
    if (m->verb != VERB_BACKUP && m->verb != VERB_RELAY)
        control_message(c, t->now, m);
    else if (t->machines->admin)
        t->machines->admin->reply(t->machines->admin, m);
    else
        message_reply(control_out(c), m, ERR_BOOTSTRAPPING);
    turn_route(t, control_out(c));
}

static void deliver_to_service(struct turn *t, struct message *m)
{
    struct message_queue out = {0};
    if (m->to < ENDPOINT_JOBS) {
        deliver_to_lane(t, m);
    } else if (m->to == ENDPOINT_CONTROL) {
        deliver_to_control(t, m);
    } else if (m->verb == VERB_ADMIN &&
               container_of(m, struct message_admin, head)->call == ADMIN_METRICS) {
        answer_admin(t, m, &out);
        turn_route(t, &out);
    } else if (m->verb == VERB_PULSE) {
        answer_pulse(t, m, &out);
        turn_route(t, &out);
    } else if (m->to == ENDPOINT_LOG) {
        log_writer_message(&t->machines->log_writer, m);
    } else if (m->to >= ENDPOINT_PASSWORDS) {
        passwords_message(&t->machines->passwords[m->to - ENDPOINT_PASSWORDS], t->now, m);
    } else {
        jobs_message(turn_jobs(t), m);
    }
}

static void deliver(struct turn *t, struct message *m)
{
    if (__builtin_expect(m->verb >= VERB_CONNECTION && m->verb <= VERB_STOP, 0)) {
        t->take(t, m);
    } else if (m->to < ENDPOINT_LANE) {
        struct shard *s = &t->machines->shards[m->to];
        turn_awake(t, s);
        shard_message(s, m);
        turn_route(t, &s->out);
    } else {
        deliver_to_service(t, m);
    }
}

void turn_deliver(struct turn *t)
{
    int64_t until = t->now.mono.us + TURN_US_MAX;
    unsigned n = 0;
    struct message_queue *local = turn_local(t);
    for (uint32_t seen = 0; local->head; seen--) {
        if (seen == 0)
            seen = local->head->next ? shards_ask_ahead(t->machines->shards, local->head) : 1;
        deliver(t, message_pop(local));
        if (++n % MESSAGES_PER_CLOCK == 0 && t->clock(t).us > until)
            return;
    }
}

/* --- The work of each kind -------------------------------------------------------------------- */

/* Answers made in this turn leave now: one reading of the clock for all. */
static void settle_latencies(struct turn *t)
{
    struct mono_us now = MONO_NEVER;
    for (uint32_t i = 0; i < t->awake_count; i++) {
        struct coord_metrics *m = &t->awake[i]->host.coord.metrics;
        if (m->notes_count == 0)
            continue;
        if (now.us == MONO_NEVER.us)
            now = t->clock(t);
        metrics_settle(m, now);
        gate_turn_ended(t->awake[i]->gate, t->now.mono, now);
    }
}

static bool is_longer(const struct list *a, const struct list *b)
{
    const struct list *x = a->next, *y = b->next;
    while (x != a && y != b) {
        x = x->next;
        y = y->next;
    }
    return x != a;
}

/* Batches of all shards go to the log together, and the next ones once they are as many, or those
 * are back. Would each shard go on by itself, the log had a sync for every few of them, one after
 * the other, and clients and peers a message for every few answers. */
static void send_logs(struct turn *t)
{
    if (is_longer(&t->log_out, &t->log_line))
        return;
    while (!list_empty(&t->log_line)) {
        struct shard *s = container_of(t->log_line.next, struct shard, log_item);
        list_remove(&s->log_item);
        list_push_back(&t->log_out, &s->log_item);
        shard_send_log(s, t->log_compressor);
        turn_route(t, &s->out);
    }
}

/* Serves what waits at the gate, for the time of a turn. While other messages wait too, these get
 * as much time. A turn ends after about one slice of a long request. The next one has no slice, so
 * that the short requests which have come meanwhile are answered first. It ends much sooner for a
 * role that yields to another: the short requests of both would otherwise all be served in each
 * turn, whatever their shares. */
static void serve_gate(struct turn *t, struct gate *g)
{
    struct mono_us began = t->clock(t), now = began;
    if (turn_local(t)->head && now.us < t->gate_due.us)
        return;
    bool takes_long = !t->had_slices;
    int64_t slices_us = 0, yielding_us = 0;
    for (struct gate_pick p; now.us - began.us < TURN_US_MAX && slices_us < SLICES_US &&
                             yielding_us < YIELDING_US && gate_next(g, now, takes_long, &p);) {
        struct shard *s = &t->machines->shards[p.message->to];
        struct mono_us before = now;
        turn_awake(t, s);
        if (!overload_serve(s, &p, now))
            continue;
        now = t->clock(t);
        overload_worked(s, &p, now.us - before.us, now);
        turn_route(t, &s->out);
        t->again |= p.is_write; /* which takes it to the log */
        yielding_us += p.yields ? now.us - before.us : 0;
        if (!p.line->is_of_long || p.outcome == GATE_DROPPED)
            continue;
        /* Its next slice must be at the gate before another role's is chosen. */
        slices_us += now.us - before.us;
        t->again |= turn_local(t)->head != NULL;
        turn_deliver(t);
        now = t->clock(t);
    }
    t->had_slices = slices_us >= SLICES_US;
    t->gate_due.us = now.us + (now.us - began.us);
}

/* Delivers what sessions have sent, and lets those go on that have paused for it. */
static void deliver_requests(struct turn *t)
{
    for (bool is_first = true;; is_first = false) {
        bool has_paused = false;
        for (uint32_t i = 0; i < t->awake_count; i++) {
            turn_route(t, &t->awake[i]->out);
            has_paused |= sessions_have_paused(&t->awake[i]->sessions);
        }
        turn_deliver(t);
        if (!has_paused || (!is_first && t->clock(t).us > t->now.mono.us + TURN_US_MAX))
            return;
        for (uint32_t i = 0; i < t->awake_count; i++)
            sessions_continue(&t->awake[i]->sessions);
    }
}

static void work_loop(struct turn *t)
{
    struct gate *gate = &t->machines->gates[t->thread];
    /* What sessions sent is delivered before the shards end their turn: a write that came in this
     * turn goes to the log in this turn, not when the loop is next woken. */
    deliver_requests(t);
    for (uint32_t i = 0; i < t->awake_count; i++) {
        struct shard *s = t->awake[i];
        shard_end_turn(s);
        if (shard_wants_log(s) && list_empty(&s->log_item))
            list_push_back(&t->log_line, &s->log_item);
        turn_route(t, &s->out);
    }
    send_logs(t);
    if (__builtin_expect(gate->count, 0))
        serve_gate(t, gate);
    /* What the ends of turns brought about may again be for the log: then another turn, at once. */
    t->again |= turn_local(t)->head != NULL;
    turn_deliver(t);
    settle_latencies(t);
}

static bool work_control(struct turn *t)
{
    struct control *c = t->machines->control;
    struct elsewhere elsewhere;
    turn_deliver(t);
    for (struct lane_dialled d; t->lane && lane_next_dialled(t->lane, &d);) {
        if (d.outcome == DIAL_TWIN)
            control_twin(c, t->now, d.address);
        if (d.outcome == DIAL_OPENED)
            control_reached(c, t->now, d.address, &d.host_id);
        else
            control_unreached(c, t->now, d.address, d.outcome == DIAL_REFUSED);
    }
    if (t->lane && lane_next_elsewhere(t->lane, &elsewhere))
        control_elsewhere(c, t->now, &elsewhere);
    if (control_deadline(c).us <= t->now.mono.us)
        control_tick(c, t->now);
    turn_route(t, control_out(c));
    turn_deliver(t);
    t->machines->admission.is_ready = control_is_serving(c);
    return control_failure(c).n == 0;
}

static void go_on_at(struct turn *t, struct mono_us next)
{
    t->again = next.us <= t->now.mono.us;
    if (!t->again)
        turn_wake_at(t, next);
}

static bool work_log(struct turn *t)
{
    struct log_writer *w = &t->machines->log_writer;
    turn_deliver(t);
    log_writer_end_turn(w, t->now);
    if (w->failed != OK)
        return false;
    turn_route(t, &w->out);
    go_on_at(t, log_writer_deadline(w));
    return true;
}

static bool work_jobs(struct turn *t)
{
    struct jobs *j = turn_jobs(t);
    turn_deliver(t);
    jobs_step(j, t->now);
    if (j->failed != OK)
        return false;
    turn_route(t, &j->out);
    go_on_at(t, jobs_deadline(j));
    return true;
}

static void work_passwords(struct turn *t)
{
    uint32_t first = turn_first_passwords(t->machines);
    struct passwords *p = &t->machines->passwords[t->thread - first];
    turn_deliver(t);
    passwords_step(p, t->now);
    turn_route(t, &p->out);
    go_on_at(t, passwords_deadline(p));
}

bool turn_work(struct turn *t)
{
    t->again = false;
    switch (t->kind) {
    case TURN_LOOP: work_loop(t); return true;
    case TURN_CONTROL: return work_control(t);
    case TURN_LOG: return work_log(t);
    case TURN_JOBS: return work_jobs(t);
    case TURN_PASSWORDS: work_passwords(t); return true;
    }
    return false;
}

static bool has_cold_reads_left(const struct shard *s)
{
    return s->cold.total && cold_reads_need_turn(s);
}

static bool has_work_left(const struct shard *s)
{
    return s->out.head || s->gate->count || sessions_have_paused(&s->sessions) ||
           has_cold_reads_left(s);
}

bool turn_has_cold_reads_left(const struct turn *t)
{
    for (uint32_t i = 0; i < t->awake_count; i++)
        if (has_cold_reads_left(t->awake[i]))
            return true;
    return false;
}

/* Returns false if control needs another turn at once: a connection attempt can fail while the
 * driver ends the lane's turn. */
static bool end_control(struct turn *t)
{
    const struct control *c = t->machines->control;
    if (c == NULL) /* a test runs the thread without control */
        return true;
    turn_wake_at(t, control_deadline(c));
    return t->lane == NULL || !lane_has_news(t->lane);
}

/* The deadlines of shards and of control are read here and not in turn_work(), because the gate,
 * the last messages and the driver can all give them new work until now. */
bool turn_end(struct turn *t)
{
    bool done = !t->again && turn_local(t)->head == NULL;
    if (t->kind == TURN_CONTROL && !end_control(t))
        done = false;
    for (uint32_t i = 0; i < t->awake_count; i++) {
        const struct shard *s = t->awake[i];
        turn_wake_at(t, shard_deadline(s));
        if (s->cold.count && !cold_reads_need_turn(s) && s->cold.due.us < t->poll_due.us)
            t->poll_due = s->cold.due;
        /* Connections that may be read from again went on with what they had left. */
        done = done && !has_work_left(s);
    }
    for (uint32_t i = 0; done && i < t->awake_count; i++)
        t->awake[i]->awake = false;
    if (done)
        t->awake_count = 0;
    return done;
}
