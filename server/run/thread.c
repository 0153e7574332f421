/* Threads and turns: see thread.h. */
#include "server/run/thread.h"

#include "cql/base/give_way.h"
#include "server/objects/s3/http_client.h"
#include "server/os/log.h"
#include "server/os/monotonic.h"
#include "server/os/yield.h"
#include "server/run/admin_http.h"
#include "server/run/alive.h"
#include "server/run/at_rest.h"
#include "server/run/internode.h"
#include "server/run/internode_keys.h"
#include "server/run/notify.h"
#include "server/run/request_log.h"
#include "server/run/rolled_back.h"
#include "server/run/seed_watch.h"
#include "server/run/shard_fault.h"

#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

enum { FIRST_READINGS = 16, READINGS = 3 };
/* See yield_briefly(). */
enum { LOOP_YIELD_PERCENT = 1, JOB_YIELD_PERCENT = 50 };

/* The node's time less the monotonic clock, as control decides it; 0 before the first reading. */
static _Atomic int64_t time_offset_us;

/* Both clocks of the system at one moment: the reading that was interrupted least. */
static struct now system_clocks(int readings)
{
    struct now best = {{0}, {0}};
    int64_t least_us = INT64_MAX;
    for (int64_t before = monotonic_us(); readings > 0; readings--) {
        int64_t wall = clock_us(CLOCK_REALTIME), after = monotonic_us();
        if (after - before < least_us) {
            least_us = after - before;
            best = (struct now){{before + least_us / 2}, {wall}};
        }
        before = after;
    }
    return best;
}

struct now thread_clocks(void)
{
    int64_t offset_us = atomic_load_explicit(&time_offset_us, memory_order_relaxed);
    if (__builtin_expect(offset_us == 0, 0)) {
        struct now system = system_clocks(FIRST_READINGS);
        time_offset_us = offset_us = system.wall.us - system.mono.us;
    }
    int64_t us = monotonic_us();
    return (struct now){{us}, {us + offset_us}};
}

static struct mono_us read_clock(const struct turn *t)
{
    (void)t;
    return (struct mono_us){monotonic_us()};
}

void thread_wake(struct thread *t)
{
    ev_async_send(t->ev, &t->wake);
}

/* --- Messages --------------------------------------------------------------------------------- */

static void take_mailbox(struct thread *t)
{
    uint32_t taken = mailbox_take(&t->mailbox, turn_local(&t->turn));
    t->turn.received += taken;
    if (taken > t->turn.received_most)
        t->turn.received_most = taken;
}

static void fill_mailboxes(struct thread *t)
{
    uint32_t i;
    for (struct message_queue *q; (q = turn_next_mail(&t->turn, &i));) {
        struct thread *to = &t->server->threads[i];
        if (mailbox_push(&to->mailbox, q))
            thread_wake(to);
    }
}

static void stop_loop(struct thread *t, struct message *m)
{
    if (t->turn.thread == 0)
        listeners_stop(t->server);
    t->closing = true;
    connections_let_go(t);
    message_push(&t->stops, m);
}

static void stop_control(struct thread *t)
{
    struct control *c = t->server->machines.control;
    admin_http_stop(t->server->admin_http);
    seed_watch_stop(t->server->seed_watch);
    admin_keep_archiving(&t->server->admin);
    admin_stop(&t->server->admin);
    control_shut_down(c, t->turn.now);
    turn_route(&t->turn, control_out(c));
}

static void stop(struct thread *t, struct message *m)
{
    if (m->to < ENDPOINT_LANE) {
        stop_loop(t, m);
        return;
    }
    if (m->to == ENDPOINT_CONTROL && t->server->admin.is_stopping) {
        admin_close_archive(&t->server->admin, t->turn.now);
    } else if (m->to == ENDPOINT_CONTROL) {
        stop_control(t);
    } else {
        internode_stop(t->internode);
        t->lane_stopped = true;
    }
    message_free(m);
}

static void take_socket(struct thread *t, struct message *m)
{
    if (m->to < ENDPOINT_LANE) {
        turn_awake(&t->turn, &t->server->machines.shards[m->to]);
        connections_accept_fd(t, m);
        return;
    }
    internode_adopt(t->internode, container_of(m, struct message_socket, head)->fd);
    message_free(m);
}

/* Loop 0 listens and answers; then control tells the cluster that clients are served here. */
static void open_node(struct thread *t, struct message *m)
{
    struct control *c = t->server->machines.control;
    struct message_queue out = {0};
    if (!m->is_reply) {
        at_rest_give_back(); /* joining has taken more than serving will */
        server_open(t->server);
        message_reply(&out, m, OK);
        turn_route(&t->turn, &out);
        return;
    }
    message_free(m);
    if (!t->server->admin.clients_off)
        control_serve(c, t->turn.now, true);
    turn_route(&t->turn, control_out(c));
}

/* Control tells the cluster that clients are taken again when they can connect, not before. */
static void serve(struct thread *t, struct message *m)
{
    struct control *c = t->server->machines.control;
    struct message_queue out = {0};
    const struct message_serve *x = container_of(m, struct message_serve, head);
    if (!m->is_reply)
        connections_serve(t, x->on, x->force);
    if (m->needs_reply && !m->is_reply) {
        message_reply(&out, m, t->server->open ? OK : ERR_BUSY);
        turn_route(&t->turn, &out);
        return;
    }
    if (m->is_reply && m->err == OK && !t->server->admin.clients_off) {
        control_serve(c, t->turn.now, true);
        turn_route(&t->turn, control_out(c));
    }
    message_free(m);
}

/* What concerns sockets and the process, not the node's machines. */
static void take_own_message(struct turn *turn, struct message *m)
{
    struct thread *t = container_of(turn, struct thread, turn);
    switch (m->verb) {
    case VERB_CONNECTION: take_socket(t, m); return;
    case VERB_OPEN: open_node(t, m); return;
    case VERB_SERVE: serve(t, m); return;
    case VERB_STOP: stop(t, m); return;
    default: ensure(!"a verb that nobody serves");
    }
}

/* --- Turns ------------------------------------------------------------------------------------ */

/* A shard that is to stop says so once its requests have ended. */
static void end_stops(struct thread *t)
{
    struct message_queue all = t->stops;
    t->stops = (struct message_queue){0};
    for (struct message *m; (m = message_pop(&all));) {
        if (t->server->machines.shards[m->to].host.requests_count) {
            message_push(&t->stops, m);
            continue;
        }
        message_free(m);
        __atomic_add_fetch(&t->server->drained, 1, __ATOMIC_RELEASE);
    }
}

/* For the end of the process: nothing is lent out any more by this thread's lane, or to it. */
static void note_lane(struct thread *t)
{
    struct lane_stats stats;
    if (!t->lane_stopped)
        return;
    lane_stats(t->turn.lane, &stats);
    if (stats.pending == 0 && stats.serving == 0)
        __atomic_store_n(&t->lane_idle, true, __ATOMIC_RELEASE);
}

static void log_said(struct shard *s)
{
    for (struct bytes b = buf_bytes(&s->said); b.n;) {
        const char *line = (const char *)b.p;
        if (*line == 'E')
            log_error("shard", "%s", line + 1);
        else
            log_info("shard", "%s", line + 1);
        b = bytes_skip(b, strlen(line) + 1);
    }
    buf_free(&s->said);
}

/* Its errors would go on until the node is started again: then the file is set aside, and the shard
 * rebuilt. */
static void stop_if_damaged(struct shard *s)
{
    if (!shard_cannot_go_on(s))
        return;
    log_error("shard", "shard %u: its data file is damaged", s->id);
    server_exit(EXIT_SHARD_DAMAGED, "shard",
                "the node is stopping: at its next start it sets the file aside and rebuilds its "
                "data from other replicas");
}

static void end_turn_loop(struct thread *t)
{
    bool is_audited = true;
    for (uint32_t i = 0; i < t->turn.awake_count; i++) {
        struct shard *s = t->turn.awake[i];
        if (__builtin_expect(s->said.n, 0))
            log_said(s);
        if (__builtin_expect(s->host.audited.n, 0))
            is_audited &= request_log_write_audit(&s->host);
        if (__builtin_expect(s->host.queries.n | s->host.queries_lost, 0))
            request_log_write_queries(&s->host);
    }
    if (!is_audited)
        connections_drop_answered(t);
    connections_write(t);
    internode_end_turn(t->internode);
    end_stops(t);
    connections_see_off(t);
    note_lane(t);
}

/* This node is a member now and has caught up: loop 0 lets the clients in, and answers then. */
static void maybe_open(struct thread *t)
{
    struct control *c = t->server->machines.control;
    if (!control_begin_running(c))
        return;
    struct message *m = xcalloc(1, sizeof *m);
    *m =
        (struct message){.from = ENDPOINT_CONTROL, .to = 0, .verb = VERB_OPEN, .needs_reply = true};
    struct message_queue q = {0};
    message_push(&q, m);
    turn_route(&t->turn, &q);
}

/* A node that takes no clients yet is not to be killed for that. */
static void tell_start(struct thread *t)
{
    enum { PERIOD_US = 5 * 1000 * 1000 };
    struct server *s = t->server;
    const struct control *c = s->machines.control;
    const struct member *self =
        control_is_ready(c) ? NULL : view_member(control_view(c), view_own_number(control_view(c)));
    if (control_is_ready(c) || s->start_told.us == MONO_NEVER.us)
        return;
    if (self && self->is_joining) {
        s->start_told = MONO_NEVER;
        notify_joining();
    } else if (t->turn.now.mono.us >= s->start_told.us + PERIOD_US) {
        if (s->start_told.us)
            notify_status("waiting for the cluster: see the server log");
        s->start_told = t->turn.now.mono;
    }
}

/* What fails is told once a start that it concerns, by what was written last. */
static void note_alive(struct thread *t)
{
    struct server *s = t->server;
    if (t->turn.now.mono.us < s->alive_due.us)
        return;
    s->alive_due.us = t->turn.now.mono.us + ALIVE_PERIOD_US;
    if (!alive_write(s->config->directory, wall_s(t->turn.now.wall)))
        log_warn("control", "cannot write %s/alive", s->config->directory);
}

static void write_event(void *ctx, const struct event *e)
{
    (void)ctx;
    log_line(e->level == EVENT_WARN ? LOG_LEVEL_WARN : LOG_LEVEL_INFO, name_of_event_kind(e->kind),
             "%s", e->text);
}

static void set_time(struct control *c)
{
    control_see_clocks(c, system_clocks(READINGS));
    if (time_offset_us != control_time(c)->offset_us)
        time_offset_us = control_time(c)->offset_us;
}

static void see_to_node(struct thread *t)
{
    struct admin *a = &t->server->admin;
    maybe_open(t);
    admin_see_to_clients(a, t->turn.now);
    admin_see_to_backup(a, t->turn.now);
    admin_see_to_quorums(a);
    note_alive(t);
    if (admin_deadline(a).us <= t->turn.now.mono.us)
        admin_tick(a, t->turn.now);
}

static void end_turn_control(struct thread *t)
{
    struct admin *a = &t->server->admin;
    for (uint32_t i = 0; i < t->server->machines.loops_count; i++)
        connections_give_up(&t->server->threads[i],
                            pulses_give_up(control_pulses(t->server->machines.control), i));
    if (internode_keys_trust(t->server->keys) != control_trust(t->server->machines.control))
        internode_keys_set_trust(t->server->keys, control_trust(t->server->machines.control));
    set_time(t->server->machines.control);
    tell_start(t);
    if (!t->server->awaits_floor)
        see_to_node(t);
    else if (!control_awaits_floor(t->server->machines.control))
        ev_break(t->ev, EVBREAK_ALL);
    node_events_drain(control_node_events(t->server->machines.control), write_event, NULL);
    if (a->is_stopping && !admin_is_archiving(a)) {
        http_give_up();
        __atomic_store_n(&t->server->is_archived, true, __ATOMIC_RELEASE);
    }
    turn_route(&t->turn, &a->out);
    if (!t->server->awaits_floor)
        turn_wake_at(&t->turn, admin_deadline(a));
    internode_end_turn(t->internode);
    note_lane(t);
}

static void end_turn_jobs(struct thread *t)
{
    const struct jobs *j = turn_jobs(&t->turn);
    bool flushes = turn_job_thread(&t->turn) < t->server->node.job_threads.flush;
    if (j->fail.err != OK)
        log_error(flushes ? "flush" : "compaction", "%.*s", BYTES_FMT(j->fail.message));
}

_Noreturn static void control_failed(struct server *s)
{
    const struct control *c = s->machines.control;
    log_error("cluster", "%.*s", BYTES_FMT(control_failure(c)));
    if (control_rolled_back_mark(c) &&
        rolled_back_note(s->config->directory, control_rolled_back_mark(c)))
        server_die("cluster", "the node is stopping; before its next start, set rolled_back_start "
                              "to rebuild or allow");
    server_exit(control_has_left(c) ? EXIT_DECOMMISSIONED : EXIT_CANNOT_GO_ON, "cluster",
                "this node cannot be a member of the cluster and is stopping");
}

/* A machine cannot go on. */
_Noreturn static void failed(struct thread *t)
{
    struct server *s = t->server;
    switch (t->turn.kind) {
    case TURN_LOOP: break;
    case TURN_CONTROL: control_failed(s);
    case TURN_LOG:
        /* Nothing may be acknowledged after a failed sync, by this node, ever: see log_writer.c. */
        log_error("commitlog", "%.*s", BYTES_FMT(s->machines.log_writer.fail.message));
        server_exit(EXIT_LOG_FAILED, "commitlog",
                    "the commit log failed: the node is stopping because it can no longer make "
                    "writes durable");
    case TURN_PASSWORDS: break;
    case TURN_JOBS: end_turn_jobs(t); break;
    }
    /* After a failed write or sync LMDB itself answers nothing but errors; nothing acknowledged is
     * lost, the log holds it. */
    const struct jobs *j = turn_jobs(&t->turn);
    server_exit(j && j->fail.err == ERR_CORRUPT ? EXIT_SHARD_DAMAGED : EXIT_CANNOT_GO_ON, "flush",
                "writing a data file failed: the node is stopping");
}

static void tick(struct thread *t)
{
    t->timer_at = MONO_NEVER;
    turn_tick(&t->turn);
    for (uint32_t i = 0; i < t->turn.awake_count; i++)
        stop_if_damaged(t->turn.awake[i]);
}

static void on_short_timer(struct ev_loop *ev, ev_io *w, int events)
{
    (void)ev;
    (void)events;
    uint64_t count;
    if (read(w->fd, &count, sizeof count) > 0)
        tick(w->data);
}

/* libev rounds its waits up to a millisecond, which is ten reads of a fast disk. A timerfd serves
 * for shorter ones. Returns false if there is none. */
static bool arm_short_timer(struct thread *t, int64_t us)
{
    if (!ev_is_active(&t->short_timer)) {
        int fd = timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK | TFD_CLOEXEC);
        if (fd < 0)
            return false;
        ev_io_init(&t->short_timer, on_short_timer, fd, EV_READ);
        t->short_timer.data = t;
        ev_io_start(t->ev, &t->short_timer);
    }
    struct itimerspec when = {.it_value.tv_nsec = us * 1000};
    return timerfd_settime(t->short_timer.fd, 0, &when, NULL) == 0;
}

/* A timer that fires too early does no harm, so it is set anew only when it would fire too late:
 * not in every turn. */
static void arm_timer(struct thread *t)
{
    struct mono_us due = turn_deadline(&t->turn);
    if (due.us >= t->timer_at.us)
        return;
    t->timer_at = due;
    ev_timer_stop(t->ev, &t->timer);
    int64_t left = due.us - t->turn.now.mono.us;
    if (t->turn.kind == TURN_LOOP && left > 0 && left < 1000 && arm_short_timer(t, left))
        return;
    ev_timer_set(&t->timer, left > 0 ? (double)left / 1e6 : 0.0, 0.0);
    ev_timer_start(t->ev, &t->timer);
}

static void on_prepare(struct ev_loop *ev, ev_prepare *w, int events)
{
    (void)events;
    struct thread *t = w->data;
    take_mailbox(t);
    if (!turn_work(&t->turn))
        failed(t);
    switch (t->turn.kind) {
    case TURN_LOOP: end_turn_loop(t); break;
    case TURN_CONTROL: end_turn_control(t); break;
    case TURN_LOG: break;
    case TURN_JOBS: end_turn_jobs(t); break;
    case TURN_PASSWORDS: break;
    }
    bool done = turn_end(&t->turn);
    arm_timer(t);
    fill_mailboxes(t);
    if (!done && turn_has_cold_reads_left(&t->turn))
        yield_briefly(&t->no_yield_until_us, LOOP_YIELD_PERCENT);
    /* Work left: poll without waiting. */
    if (!done)
        ev_idle_start(ev, &t->idle);
    else
        ev_idle_stop(ev, &t->idle);
    if (__atomic_load_n(&t->stopping, __ATOMIC_ACQUIRE) && done) {
        if (t->turn.kind == TURN_LOOP)
            connections_close_all(t);
        ev_break(ev, EVBREAK_ALL);
    }
}

static void on_check(struct ev_loop *ev, ev_check *w, int events)
{
    (void)ev;
    (void)events;
    struct thread *t = w->data;
    turn_begin(&t->turn, thread_clocks());
}

static void on_timer(struct ev_loop *ev, ev_timer *w, int events)
{
    (void)ev;
    (void)events;
    tick(w->data);
}

static void on_wake(struct ev_loop *ev, ev_async *w, int events)
{
    (void)ev;
    (void)w;
    (void)events;
}

static void on_idle(struct ev_loop *ev, ev_idle *w, int events)
{
    (void)ev;
    (void)w;
    (void)events;
}

void thread_init_turn(struct thread *t)
{
    turn_init(&t->turn, &t->server->machines, (uint32_t)(t - t->server->threads), thread_clocks(),
              read_clock, take_own_message);
}

void thread_init(struct thread *t, struct server *s)
{
    t->server = s;
    t->timer_at = MONO_NEVER;
    t->ev = ev_loop_new(EVFLAG_NOENV | EVBACKEND_EPOLL);
    if (t->ev == NULL)
        server_die("start", "cannot create an event loop: too many open files?");
    list_init(&t->connections);
    list_init(&t->leaving);
    list_init(&t->sockets);
    pthread_mutex_init(&t->sockets_lock, NULL);
    ev_async_init(&t->wake, on_wake);
    ev_prepare_init(&t->prepare, on_prepare);
    ev_check_init(&t->check, on_check);
    ev_timer_init(&t->timer, on_timer, 0, 0);
    ev_idle_init(&t->idle, on_idle);
    t->wake.data = t->prepare.data = t->check.data = t->timer.data = t->idle.data = t;
    ev_async_start(t->ev, &t->wake);
    ev_prepare_start(t->ev, &t->prepare);
    ev_check_start(t->ev, &t->check);
    /* The clock is read before anything else in a turn. */
    ev_set_priority(&t->check, EV_MAXPRI);
}

/* For top -H, perf and debuggers. */
static void name_thread(const struct thread *t)
{
    static const char *const names[] = {
        [TURN_CONTROL] = "control", [TURN_LOG] = "commitlog", [TURN_PASSWORDS] = "passwords"};
    char name[THREAD_NAME_BYTES];
    if (t->turn.kind == TURN_LOOP)
        snprintf(name, sizeof name, "loop-%u", t->turn.thread);
    else if (t->turn.kind == TURN_JOBS)
        job_thread_name(t->server->node.job_threads, turn_job_thread(&t->turn), name);
    else
        snprintf(name, sizeof name, "%s", names[t->turn.kind]);
    pthread_setname_np(pthread_self(), name);
}

/* A job for which writes would wait keeps its fair share of the core. */
static void yield_in_job(void *ctx)
{
    struct thread *t = ctx;
    if (!turn_jobs(&t->turn)->is_hurried)
        yield_briefly(&t->no_yield_until_us, JOB_YIELD_PERCENT);
}

static void *thread_main(void *arg)
{
    struct thread *t = arg;
    name_thread(t);
    /* Signals are the main thread's. */
    sigset_t all;
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, NULL);
    shard_fault_watch_thread(turn_jobs(&t->turn) ? SHARD_FAULT_LOOP_MS : 0);
    if (turn_jobs(&t->turn))
        give_way_of_thread = (struct give_way){.yield = yield_in_job, .ctx = t};
    ev_run(t->ev, 0);
    return NULL;
}

void thread_start(struct thread *t)
{
    int rc = pthread_create(&t->id, NULL, thread_main, t);
    if (rc != 0) {
        char why[128];
        snprintf(why, sizeof why, "cannot create a thread: %s", strerror(rc));
        server_die("start", why);
    }
    t->started = true;
}

void thread_join(struct thread *t)
{
    if (!t->started)
        return;
    pthread_join(t->id, NULL);
    t->started = false;
}

void thread_free(struct thread *t)
{
    ensure(mailbox_is_empty(&t->mailbox));
    turn_free(&t->turn);
    free(t->read_buffer);
    pthread_mutex_destroy(&t->sockets_lock);
    if (ev_is_active(&t->short_timer))
        close(t->short_timer.fd);
    ev_loop_destroy(t->ev);
}
