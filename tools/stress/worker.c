/* A loop that issues operations: see worker.h. Everything here but worker_new() … worker_free()
 * runs on the worker's thread. */
#include "tools/stress/worker.h"

#include "tools/stress/setup.h"

#include <errno.h>
#include <ev.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/timerfd.h>
#include <time.h>
#include <unistd.h>

enum {
    TICK_MS = 10,
    RETRY_MS = 200,
    WAKE_LEAST_NS = 20000, /* the timer of the open loop is not set more finely */
    NONE = UINT32_MAX,
};
#define TAG_PREPARE ((uint64_t)1 << 40) /* + the statement; tags of places are below */

enum link_state { LINK_DOWN, LINK_CONNECTING, LINK_PREPARING, LINK_READY, LINK_BROKEN };

/* A connection's place in the worker; the connection itself comes and goes. */
struct link {
    struct worker *worker;
    struct net_connection *net;
    enum link_state state;
    uint32_t host, in_flight;
    uint32_t preparing; /* answers awaited */
    int64_t retry_ns;   /* DOWN: when to try again */
    struct prepared prepared[STATEMENTS];
};

struct place {
    struct operation op;
    struct link *link;
    int64_t start_ns, sent_ns; /* start: when the operation was to start */
    uint32_t before, after;    /* in the list by send time; after also links free places */
    bool counts;
};

struct worker {
    struct run *run;
    const struct stress_options *o;
    uint32_t number;
    pthread_t thread;

    struct net *net;
    struct ev_loop *loop;
    ev_async async;
    ev_timer tick;
    ev_prepare prepare;
    ev_io due; /* on due_fd */
    int due_fd;
    uint64_t armed; /* the operation that due_fd is set for, + 1 */

    struct link *links; /* those of host h: links_per_host from h * links_per_host */
    uint32_t links_count, links_per_host, links_ready, turn;
    int64_t alive_ns; /* some link was ready then */

    struct place *places;
    struct buf *paging; /* a place's paging state; only of scans */
    uint32_t places_count, free, in_flight;
    uint32_t oldest, newest; /* by send time */

    struct schedule_lane lane;
    bool was_ready, going, exhausted;
    bool counting_rows; /* the answers' rows are looked at */
    int64_t now_ns;
    unsigned now_turn;
    const struct connection *now_connection;

    struct arena arena;
    struct buf scratch;
    struct tallies *counts;    /* being filled */
    struct tallies *published; /* under the run's lock */
    bool asked;
    bool said[TALLY_ERRORS]; /* this worker gave a message of that kind */
    int64_t last_ns;
    uint64_t late;
};

int64_t clock_ns(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000000000 + t.tv_nsec;
}

static void notify(struct run *run)
{
    uint64_t one = 1;
    if (write(run->wake_fd, &one, sizeof one) < 0) {
        /* Only when 2^64 - 2 wakes are pending: it is awake then. */
    }
}

/* --- Errors ----------------------------------------------------------------------------------- */

static void give_up(struct worker *w, const char *host, struct bytes message)
{
    struct run *run = w->run;
    pthread_mutex_lock(&run->lock);
    if (!run->failure[0])
        snprintf(run->failure, sizeof run->failure, "%s%s%.*s", host ? host : "", host ? ": " : "",
                 BYTES_FMT(message));
    pthread_mutex_unlock(&run->lock);
    schedule_stop(&run->schedule);
    notify(run);
}

static void count_error(struct worker *w, struct tally *t, uint32_t error, struct bytes message)
{
    struct run *run = w->run;
    t->errors[error]++;
    if (!w->said[error]) {
        w->said[error] = true;
        pthread_mutex_lock(&run->lock);
        if (!run->messages[error][0])
            snprintf(run->messages[error], MESSAGE_BYTES, "%.*s", BYTES_FMT(message));
        pthread_mutex_unlock(&run->lock);
    }
    if (error == ERR_OVERLOADED)
        return;
    uint64_t n = 1 + atomic_fetch_add_explicit(&run->errors, 1, memory_order_relaxed);
    if (w->o->max_errors && n >= w->o->max_errors)
        schedule_stop(&run->schedule);
}

/* --- Places ----------------------------------------------------------------------------------- */

static void list_append(struct worker *w, uint32_t i)
{
    struct place *p = &w->places[i];
    p->before = w->newest;
    p->after = NONE;
    if (w->newest != NONE)
        w->places[w->newest].after = i;
    else
        w->oldest = i;
    w->newest = i;
}

static void list_remove(struct worker *w, uint32_t i)
{
    struct place *p = &w->places[i];
    if (p->before != NONE)
        w->places[p->before].after = p->after;
    else
        w->oldest = p->after;
    if (p->after != NONE)
        w->places[p->after].before = p->before;
    else
        w->newest = p->before;
}

/* Takes i out of flight. */
static void leave(struct worker *w, uint32_t i)
{
    list_remove(w, i);
    w->places[i].link->in_flight--;
    w->places[i].after = w->free;
    w->free = i;
    w->in_flight--;
}

static struct tally *tally_of(struct worker *w, const struct place *p)
{
    return &w->counts->of[p->counts];
}

/* --- Issuing ---------------------------------------------------------------------------------- */

static bool has_room(const struct worker *w, const struct link *l)
{
    return l->state == LINK_READY && l->in_flight < w->o->in_flight;
}

static struct link *pick_among(struct worker *w, uint32_t first, uint32_t count)
{
    uint32_t at = w->turn++ % count;
    for (uint32_t i = 0; i < count; i++) {
        struct link *l = &w->links[first + at];
        if (has_room(w, l))
            return l;
        at = at + 1 == count ? 0 : at + 1;
    }
    return NULL;
}

/* The connection to send op on; last: the one that just became free. NULL: all are full or down. */
static struct link *pick(struct worker *w, const struct place *p, struct link *last)
{
    uint8_t key[8];
    if (w->run->ring->count && workload_key(&p->op, w->o, key)) {
        uint32_t host = ring_host(w->run->ring, token_of_key(bytes_of(key, 8)));
        if (host != RING_NO_HOST) {
            if (last && last->host == host && has_room(w, last))
                return last;
            struct link *l = pick_among(w, host * w->links_per_host, w->links_per_host);
            if (l)
                return l;
            tally_of(w, p)->strays++;
        }
    }
    if (last && has_room(w, last))
        return last;
    return pick_among(w, 0, w->links_count);
}

/* Writes the request of place i, which is in no list; false: the link cannot take it. */
static bool put(struct worker *w, uint32_t i, struct link *l)
{
    struct place *p = &w->places[i];
    struct buf *out = connection_begin(net_machine(l->net), OPCODE_EXECUTE, 0, i + 1);
    if (!out)
        return false;
    struct bytes state = BYTES_NULL;
    if (w->paging && w->paging[i].n)
        state = buf_bytes(&w->paging[i]);
    workload_put_execute(w->o, &l->prepared[p->op.statement], &p->op, state, out);
    connection_end(net_machine(l->net));
    net_flush(l->net);
    p->link = l;
    p->sent_ns = w->now_ns;
    list_append(w, i);
    l->in_flight++;
    w->in_flight++;
    return true;
}

static void lose_operation(struct worker *w, uint32_t i)
{
    count_error(w, tally_of(w, &w->places[i]), ERR_LOST,
                bytes_str("no connection accepts requests"));
    w->places[i].after = w->free;
    w->free = i;
}

/* Starts the operation at index on a free place; start_ns: when it was to start. */
static void start(struct worker *w, uint64_t index, bool counts, int64_t start_ns,
                  struct link *last)
{
    uint32_t i = w->free;
    struct place *p = &w->places[i];
    w->free = p->after;
    p->op = workload_operation(w->o, index);
    p->counts = counts;
    p->start_ns = start_ns;
    if (w->paging)
        w->paging[i].n = 0;
    struct link *l = pick(w, p, last);
    if (!l || !put(w, i, l))
        lose_operation(w, i);
}

static uint32_t room(const struct worker *w)
{
    uint64_t all = (uint64_t)w->links_ready * w->o->in_flight;
    return w->free != NONE && all > w->in_flight ? (uint32_t)(all - w->in_flight) : 0;
}

static void set_due(struct worker *w, int64_t at_ns)
{
    int64_t now_ns = clock_ns();
    if (at_ns < now_ns + WAKE_LEAST_NS)
        at_ns = now_ns + WAKE_LEAST_NS;
    struct itimerspec t = {
        .it_value = {.tv_sec = at_ns / 1000000000, .tv_nsec = at_ns % 1000000000}};
    timerfd_settime(w->due_fd, TFD_TIMER_ABSTIME, &t, NULL);
}

/* Starts all that there is room for. last: the link that just became free, or NULL. */
static void fill(struct worker *w, struct link *last)
{
    struct schedule *s = &w->run->schedule;
    uint64_t index;
    bool counts;
    if (!w->going || w->exhausted)
        return;
    if (s->rate > 0) {
        int64_t wait_until_ns = 0;
        while (room(w)) {
            if (!schedule_take_due(s, &w->lane, w->now_ns, &index, &counts, &wait_until_ns)) {
                w->exhausted = wait_until_ns == INT64_MAX;
                break;
            }
            start(w, index, counts, schedule_due_ns(s, index), NULL);
            wait_until_ns = 0;
        }
        w->exhausted = w->exhausted || schedule_over(s, w->now_ns);
        if (w->exhausted)
            w->late = schedule_late(s, &w->lane, w->now_ns);
        return;
    }
    while (room(w)) {
        if (!schedule_take(s, w->now_ns, &index, &counts)) {
            w->exhausted = true;
            return;
        }
        start(w, index, counts, w->now_ns, last);
    }
    w->exhausted = schedule_over(s, w->now_ns);
}

/* Before the loop sleeps: sets the open loop's timer to the next operation, if a place is free for
 * it; else an answer will see to it. */
static void on_prepare(struct ev_loop *loop, ev_prepare *prepare, int events)
{
    (void)loop;
    (void)events;
    struct worker *w = prepare->data;
    if (!w->going || w->exhausted || w->run->schedule.rate <= 0 || room(w) == 0 ||
        w->armed == w->lane.index + 1)
        return;
    w->armed = w->lane.index + 1;
    set_due(w, schedule_due_ns(&w->run->schedule, w->lane.index));
}

static void publish(struct worker *w)
{
    pthread_mutex_lock(&w->run->lock);
    for (int i = 0; i < 2; i++)
        tally_add(&w->published->of[i], &w->counts->of[i]);
    w->run->published++;
    w->asked = false;
    pthread_mutex_unlock(&w->run->lock);
    memset(w->counts, 0, sizeof *w->counts);
    notify(w->run);
}

static void end_when_done(struct worker *w)
{
    if (w->going && w->exhausted && w->in_flight == 0)
        ev_break(w->loop, EVBREAK_ALL);
}

static void on_due(struct ev_loop *loop, ev_io *io, int events)
{
    (void)loop;
    (void)events;
    struct worker *w = io->data;
    uint64_t expired;
    if (read(w->due_fd, &expired, sizeof expired) < 0) {
        /* It was set again meanwhile. */
    }
    w->armed = 0;
    w->now_ns = clock_ns();
    fill(w, NULL);
    end_when_done(w);
}

/* --- Answers ---------------------------------------------------------------------------------- */

/* The clock is read once a turn and connection, when its first answer of the turn is looked at. */
static void look_at_clock(struct worker *w, const struct connection *c)
{
    unsigned turn = ev_iteration(w->loop);
    if (turn == w->now_turn && c == w->now_connection)
        return;
    w->now_turn = turn;
    w->now_connection = c;
    w->now_ns = clock_ns();
}

static void answered_ready(struct worker *w)
{
    if (w->was_ready || w->links_ready < w->links_count)
        return;
    w->was_ready = true;
    pthread_mutex_lock(&w->run->lock);
    w->run->ready++;
    pthread_mutex_unlock(&w->run->lock);
    notify(w->run);
}

/* The link's connection is of no use: replaced from the tick. */
static void break_link(struct worker *w, struct link *l)
{
    if (l->state == LINK_READY)
        w->links_ready--;
    l->state = LINK_BROKEN;
}

static void prepare_failed(struct worker *w, struct link *l, struct bytes message)
{
    break_link(w, l);
    if (!w->was_ready)
        give_up(w, w->o->hosts[l->host].name, message);
    else
        count_error(w, &w->counts->of[1], TALLY_CONNECT, message);
}

static void answer_prepare(struct worker *w, struct link *l, const struct connection_answer *a)
{
    if (l->state != LINK_PREPARING)
        return;
    if (a->lost) {
        prepare_failed(w, l, bytes_str("the connection was lost"));
        return;
    }
    arena_reset(&w->arena);
    struct fail fail = {.arena = &w->arena};
    struct response r;
    enum statement s = (enum statement)(a->tag - TAG_PREPARE);
    err_t err = response_decode(&a->envelope, a->body, &w->arena, &r, &fail);
    if (err == OK && r.opcode == OPCODE_ERROR)
        err = fail_set(&fail, ERR_INVALID, "%.*s", BYTES_FMT(r.error.message));
    uint8_t version = connection_version(net_machine(l->net));
    if (err == OK)
        err = workload_prepared(w->o, s, version, &r, &l->prepared[s], &fail);
    if (err != OK) {
        prepare_failed(w, l, fail.message);
        return;
    }
    if (--l->preparing)
        return;
    l->state = LINK_READY;
    w->links_ready++;
    w->alive_ns = clock_ns();
    answered_ready(w);
    w->now_ns = w->alive_ns;
    fill(w, l);
}

/* An ERROR body. */
static void answer_error(struct worker *w, struct place *p, const struct connection_answer *a)
{
    arena_reset(&w->arena);
    struct fail fail = {.arena = &w->arena};
    struct response r;
    uint32_t error = ERR_PROTOCOL;
    struct bytes message = bytes_str("");
    if (response_decode(&a->envelope, a->body, &w->arena, &r, &fail) == OK) {
        error = tally_error_of_code(r.error_code);
        message = r.error.message;
    } else
        message = fail.message;
    struct tally *t = tally_of(w, p);
    if (error == ERR_OVERLOADED)
        histogram_record(&t->overloaded, (uint64_t)(w->now_ns - p->sent_ns));
    count_error(w, t, error, message);
}

static void record(struct worker *w, struct place *p)
{
    struct tally *t = tally_of(w, p);
    t->operations++;
    histogram_record(p->op.statement == STATEMENT_WRITE ? &t->writes : &t->reads,
                     (uint64_t)(w->now_ns - p->start_ns));
    if (w->run->schedule.rate > 0)
        histogram_record(&t->service, (uint64_t)(w->now_ns - p->sent_ns));
    if (p->counts)
        w->last_ns = w->now_ns;
}

/* Counts, and if asked checks, the rows of an answer. True when the next page is to be asked
 * for. */
static bool look_at_rows(struct worker *w, struct place *p, uint32_t i,
                         const struct connection_answer *a)
{
    struct fail fail = {.arena = &w->arena};
    struct rows_answer rows;
    struct tally *t = tally_of(w, p);
    arena_reset(&w->arena);
    if (workload_read_rows(&a->envelope, a->body, &w->arena, &rows, &fail) != OK) {
        count_error(w, t, ERR_PROTOCOL, fail.message);
        return false;
    }
    record(w, p);
    if (w->o->verify || p->op.statement == STATEMENT_COUNT)
        workload_check(w->o, &p->op, &rows, &w->scratch, &t->check);
    else
        t->check.rows += rows.count;
    if (!w->paging || bytes_is_null(rows.paging_state) ||
        schedule_over(&w->run->schedule, w->now_ns))
        return false;
    w->paging[i].n = 0;
    buf_put_bytes(&w->paging[i], rows.paging_state);
    return true;
}

static void answer_operation(struct worker *w, struct link *l, const struct connection_answer *a)
{
    uint32_t i = (uint32_t)(a->tag - 1);
    struct place *p = &w->places[i];
    bool again = false;
    if (a->lost) {
        break_link(w, l);
        count_error(w, tally_of(w, p), ERR_LOST,
                    bytes_str("the connection was lost before the answer came"));
    } else if (a->envelope.opcode == OPCODE_ERROR)
        answer_error(w, p, a);
    else if (a->envelope.opcode != OPCODE_RESULT)
        count_error(w, tally_of(w, p), ERR_PROTOCOL,
                    bytes_str("the answer is neither a result nor an error"));
    else if (w->counting_rows && p->op.statement != STATEMENT_WRITE)
        again = look_at_rows(w, p, i, a);
    else
        record(w, p);
    leave(w, i);
    if (again) {
        w->free = p->after;
        p->start_ns = w->now_ns;
        struct link *next = has_room(w, l) ? l : pick(w, p, l);
        if (!next || !put(w, i, next))
            lose_operation(w, i);
    }
}

static void on_answer(void *context, struct connection *c, const struct connection_answer *a)
{
    struct link *l = context;
    struct worker *w = l->worker;
    if (a->tag >= TAG_PREPARE) {
        answer_prepare(w, l, a);
        return;
    }
    if (a->tag == 0)
        return;
    look_at_clock(w, c);
    answer_operation(w, l, a);
    fill(w, l);
    end_when_done(w);
}

/* --- Connections ------------------------------------------------------------------------------ */

static void on_ready(void *context, struct net_connection *c, err_t err, const struct fail *fail)
{
    struct link *l = context;
    struct worker *w = l->worker;
    if (err != OK) {
        l->state = LINK_DOWN;
        l->net = NULL;
        l->retry_ns = clock_ns() + RETRY_MS * 1000000ll;
        if (!w->was_ready)
            give_up(w, w->o->hosts[l->host].name, fail->message);
        else
            count_error(w, &w->counts->of[1], TALLY_CONNECT, fail->message);
        return;
    }
    l->net = c;
    l->state = LINK_PREPARING;
    l->in_flight = 0;
    l->preparing = 0;
    for (int s = 0; s < STATEMENTS; s++) {
        if (!workload_uses(w->o, (enum statement)s))
            continue;
        struct connection *m = net_machine(c);
        struct buf *out = connection_begin(m, OPCODE_PREPARE, 0, TAG_PREPARE + (uint64_t)s);
        if (!out) {
            prepare_failed(w, l, bytes_str("the connection accepts no requests"));
            return;
        }
        w->scratch.n = 0;
        workload_put_statement(w->o, (enum statement)s, &w->scratch);
        request_put_prepare(out, buf_bytes(&w->scratch), BYTES_NULL, connection_version(m));
        connection_end(m);
        l->preparing++;
    }
    net_flush(c);
}

static void connect_link(struct worker *w, struct link *l)
{
    struct net_options options = setup_net_options(w->o, l->host);
    struct connection_owner owner = {l, on_answer};
    l->state = LINK_CONNECTING;
    net_connect_start(w->net, &options, owner, on_ready, l);
}

/* Requests that waited too long. The list is by send time, so the first that is young enough ends
 * the search. */
static void look_for_timeouts(struct worker *w)
{
    while (w->oldest != NONE && w->now_ns - w->places[w->oldest].sent_ns >= w->o->timeout) {
        uint32_t i = w->oldest;
        struct place *p = &w->places[i];
        (void)connection_abandon(net_machine(p->link->net), i + 1);
        count_error(w, tally_of(w, p), ERR_CLIENT_TIMEOUT,
                    bytes_str("no answer within the time-out"));
        leave(w, i);
    }
}

static void look_at_links(struct worker *w)
{
    for (uint32_t i = 0; i < w->links_count; i++) {
        struct link *l = &w->links[i];
        bool open = l->state == LINK_READY || l->state == LINK_PREPARING;
        if (open && connection_state(net_machine(l->net)) == CONNECTION_FAILED)
            break_link(w, l);
        if (l->state == LINK_BROKEN && l->in_flight == 0) {
            net_close(l->net);
            l->net = NULL;
            l->state = LINK_DOWN;
            l->retry_ns = w->now_ns + RETRY_MS * 1000000ll;
        }
        if (l->state == LINK_DOWN && w->was_ready && !w->exhausted && w->now_ns >= l->retry_ns)
            connect_link(w, l);
    }
    if (w->links_ready)
        w->alive_ns = w->now_ns;
    else if (w->going && !w->exhausted && w->now_ns - w->alive_ns > w->o->timeout)
        give_up(w, NULL, bytes_str("no connection for longer than the time-out of a request"));
}

static void on_tick(struct ev_loop *loop, ev_timer *timer, int events)
{
    (void)loop;
    (void)events;
    struct worker *w = timer->data;
    w->now_ns = clock_ns();
    look_for_timeouts(w);
    look_at_links(w);
    fill(w, NULL);
    if (!w->going && schedule_stopped(&w->run->schedule))
        ev_break(w->loop, EVBREAK_ALL);
    end_when_done(w);
}

static void on_async(struct ev_loop *loop, ev_async *async, int events)
{
    (void)loop;
    (void)events;
    struct worker *w = async->data;
    pthread_mutex_lock(&w->run->lock);
    bool asked = w->asked, go = w->run->schedule.start_ns != 0;
    pthread_mutex_unlock(&w->run->lock);
    if (asked)
        publish(w);
    if (go && !w->going) {
        w->going = true;
        w->now_ns = w->alive_ns = clock_ns();
        fill(w, NULL);
        end_when_done(w);
    }
}

/* --- The thread ------------------------------------------------------------------------------- */

static void *run_worker(void *context)
{
    struct worker *w = context;
    ev_io_start(w->loop, &w->due);
    ev_timer_start(w->loop, &w->tick);
    ev_prepare_start(w->loop, &w->prepare);
    for (uint32_t i = 0; i < w->links_count; i++)
        connect_link(w, &w->links[i]);
    ev_run(w->loop, 0);
    pthread_mutex_lock(&w->run->lock);
    w->run->done++;
    pthread_mutex_unlock(&w->run->lock);
    notify(w->run);
    return NULL;
}

static void *zalloc(size_t count, size_t size)
{
    void *p = xcalloc(count ? count : 1, size);
    return p;
}

void stress_refused(const char *what, int error)
{
    fprintf(stderr, "helenus-stress: the system gives %s: %s\n", what, strerror(error));
    exit(STATUS_SETUP);
}

struct worker *worker_new(struct run *run, uint32_t number)
{
    const struct stress_options *o = run->options;
    struct worker *w = zalloc(1, sizeof *w);
    *w = (struct worker){.run = run, .o = o, .number = number, .oldest = NONE, .newest = NONE};
    w->lane = (struct schedule_lane){.index = number, .step = o->threads};
    w->links_per_host =
        (uint32_t)(o->connections / o->threads + (number < o->connections % o->threads));
    w->links_count = w->links_per_host * o->hosts_count;
    w->links = zalloc(w->links_count, sizeof *w->links);
    for (uint32_t i = 0; i < w->links_count; i++)
        w->links[i] = (struct link){.worker = w, .host = i / w->links_per_host};
    w->places_count = w->links_count * (uint32_t)o->in_flight;
    w->places = zalloc(w->places_count, sizeof *w->places);
    for (uint32_t i = 0; i < w->places_count; i++)
        w->places[i].after = i + 1 == w->places_count ? NONE : i + 1;
    if (o->command == STRESS_SCAN)
        w->paging = zalloc(w->places_count, sizeof *w->paging);
    w->counting_rows = o->verify || o->command == STRESS_SLICE || o->command == STRESS_SCAN ||
                       o->command == STRESS_COUNT;
    w->counts = zalloc(1, sizeof *w->counts);
    w->published = zalloc(1, sizeof *w->published);
    arena_init(&w->arena, 0);
    w->net = net_new(NULL);
    w->loop = net_loop(w->net);
    ev_async_init(&w->async, on_async);
    w->async.data = w;
    ev_async_start(w->loop, &w->async);
    ev_timer_init(&w->tick, on_tick, TICK_MS / 1e3, TICK_MS / 1e3);
    w->tick.data = w;
    ev_prepare_init(&w->prepare, on_prepare);
    w->prepare.data = w;
    w->due_fd = timerfd_create(CLOCK_MONOTONIC, TFD_NONBLOCK | TFD_CLOEXEC);
    if (w->due_fd < 0)
        stress_refused("no timer", errno);
    ev_io_init(&w->due, on_due, w->due_fd, EV_READ);
    w->due.data = w;
    int rc = pthread_create(&w->thread, NULL, run_worker, w);
    if (rc != 0)
        stress_refused("no thread", rc);
    return w;
}

void worker_go(struct worker *w)
{
    ev_async_send(w->loop, &w->async);
}

void worker_ask(struct worker *w)
{
    pthread_mutex_lock(&w->run->lock);
    w->asked = true;
    pthread_mutex_unlock(&w->run->lock);
    ev_async_send(w->loop, &w->async);
}

void worker_take(struct worker *w, struct tallies *into)
{
    pthread_mutex_lock(&w->run->lock);
    for (int i = 0; i < 2; i++)
        tally_add(&into->of[i], &w->published->of[i]);
    memset(w->published, 0, sizeof *w->published);
    pthread_mutex_unlock(&w->run->lock);
}

void worker_join(struct worker *w)
{
    pthread_join(w->thread, NULL);
    publish(w);
}

int64_t worker_last_ns(const struct worker *w)
{
    return w->last_ns;
}

uint64_t worker_late(const struct worker *w)
{
    return w->late;
}

void worker_free(struct worker *w)
{
    ev_io_stop(w->loop, &w->due);
    ev_timer_stop(w->loop, &w->tick);
    ev_prepare_stop(w->loop, &w->prepare);
    ev_async_stop(w->loop, &w->async);
    net_free(w->net);
    close(w->due_fd);
    for (uint32_t i = 0; w->paging && i < w->places_count; i++)
        buf_free(&w->paging[i]);
    free(w->paging);
    free(w->places);
    free(w->links);
    arena_free(&w->arena);
    buf_free(&w->scratch);
    free(w->counts);
    free(w->published);
    free(w);
}
