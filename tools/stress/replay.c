/* See replay.h. One thread reads the records in order, waits until each may be sent, and sends it
 * on any connection that has room. A request waits for those that had been answered before it
 * began, so requests overlap only if they overlapped when they were recorded. */
#include "tools/stress/replay.h"

#include "cql/base/hash.h"
#include "cql/base/list.h"
#include "cql/base/map.h"
#include "cql/base/utf8.h"
#include "tools/stress/logs.h"
#include "tools/stress/report.h"
#include "tools/stress/run.h"
#include "tools/stress/setup.h"
#include "tools/stress/worker.h"

#include <ev.h>
#include <signal.h>
#include <stdio.h>
#include <time.h>

enum {
    PREPARED_MAX = 10000,
    ATTEMPTS_MAX = 3,
    PAGINGS = 1 << 16,
    WAIT_NS_MAX = 50 * 1000 * 1000,
};

struct statement_ids {
    struct bytes id, metadata_id;
};

struct host {
    struct map prepared; /* by keyspace and text */
    struct arena arena;
};

/* A paging state is valid only in the cluster that made it, so a later page continues from the last
 * response to the same statement with the same values. */
struct paging {
    uint64_t hash;
    uint32_t in_flight;
    struct bytes state; /* malloc'ed; null: there is no further page */
};

/* Room for one request on a connection. */
struct slot {
    struct list link;  /* of the idle or the busy ones */
    struct list retry; /* of those whose statements the host has forgotten */
    struct host *host;
    struct net_connection *connection;
    struct arena arena;
    struct query_record record;
    uint64_t hash; /* of a read */
    int64_t sent_ns, order_us;
    uint32_t attempts;
};

struct replay {
    const struct stress_options *o;
    struct arena arena;
    struct fail fail;
    struct logs logs;
    struct net *net;
    ev_timer timer;
    struct host *hosts;
    struct slot *slots;
    size_t slots_count;
    struct list idle, busy, retries; /* the busy ones are in the order of the log */
    struct paging pagings[PAGINGS];
    int64_t first_us, latest_us; /* of the records so far */

    FILE *say;
    int64_t start_ns, interval_ns;
    uint64_t errors;
    struct tally interval, total;
    struct buf intervals;
    struct report report;
};

static volatile sig_atomic_t is_interrupted;

static void interrupt(int number)
{
    is_interrupted = true;
    signal(number, SIG_DFL);
}

static void give_up(struct replay *p, struct bytes why)
{
    if (p->report.failure == NULL)
        p->report.failure = arena_cstr(&p->arena, why);
}

static bool goes_on(const struct replay *p)
{
    return !is_interrupted && p->report.failure == NULL &&
           (p->o->duration == 0 || clock_ns() - p->start_ns < p->o->duration);
}

static struct slot *first_of(const struct list *slots)
{
    return list_empty(slots) ? NULL : container_of(slots->next, struct slot, link);
}

static uint64_t tag_of(const struct replay *p, const struct slot *s)
{
    return (uint64_t)(s - p->slots) + 1;
}

static bool is_read(const struct slot *s)
{
    return s->record.kind == QUERY_RECORD_READ || s->record.kind == QUERY_RECORD_NEXT_PAGE;
}

static struct paging *paging_of(struct replay *p, const struct slot *s)
{
    return &p->pagings[s->hash % PAGINGS];
}

/* --- Responses -------------------------------------------------------------------------------- */

static void release(struct replay *p, struct slot *s, struct bytes paging_state)
{
    struct paging *g = paging_of(p, s);
    g->in_flight -= is_read(s);
    if (is_read(s) && (g->hash == s->hash || paging_state.n)) {
        free((void *)g->state.p);
        g->hash = s->hash;
        g->state = bytes_malloc(paging_state);
    }
    list_remove(&s->link);
    list_push_back(&p->idle, &s->link);
}

static void fail_request(struct replay *p, struct slot *s, err_t err, struct bytes message)
{
    p->interval.errors[err]++;
    if (p->report.messages[err] == NULL) {
        struct buf text = buf_in(&p->arena);
        utf8_put_line(&text, message);
        buf_printf(&text, " (the record of the time %lld)%c", (long long)s->record.answered_us, 0);
        p->report.messages[err] = (const char *)text.p;
    }
    if (err == ERR_LOST)
        give_up(p, bytes_str("a connection was lost"));
    if (err != ERR_OVERLOADED && ++p->errors == p->o->max_errors)
        give_up(p, bytes_str("--max-errors was reached"));
    release(p, s, BYTES_NULL);
}

static void take_answer(void *context, struct connection *c, const struct connection_answer *a)
{
    struct replay *p = context;
    if (a->tag == 0)
        return;
    struct slot *s = &p->slots[a->tag - 1];
    struct fail fail = {.arena = &s->arena};
    struct response r;
    if (a->lost) {
        fail_request(p, s, ERR_LOST, connection_failure(c)->message);
    } else if (response_decode(&a->envelope, a->body, &s->arena, &r, &fail) != OK) {
        fail_request(p, s, ERR_PROTOCOL, fail.message);
    } else if (r.opcode != OPCODE_ERROR) {
        p->interval.operations++;
        p->interval.check.rows += r.rows_count;
        histogram_record(is_read(s) ? &p->interval.reads : &p->interval.writes,
                         (uint64_t)(clock_ns() - s->sent_ns));
        release(p, s, r.metadata.paging_state);
    } else if (r.error.err == ERR_UNPREPARED && ++s->attempts < ATTEMPTS_MAX) {
        list_push_back(&p->retries, &s->retry);
    } else {
        fail_request(p, s, r.error.err, r.error.message);
    }
}

/* --- Requests --------------------------------------------------------------------------------- */

static void forget_prepared(struct host *h)
{
    map_free(&h->prepared);
    h->prepared = (struct map){0};
    arena_reset(&h->arena);
}

static err_t begin(struct slot *s, uint8_t opcode, uint64_t tag, struct buf **out,
                   struct fail *fail)
{
    *out = connection_begin(net_machine(s->connection), opcode, 0, tag);
    return *out ? OK : fail_set(fail, ERR_LOST, "the connection takes no more requests");
}

static void end(struct slot *s)
{
    connection_end(net_machine(s->connection));
    net_flush(s->connection);
}

static err_t prepare(struct replay *p, struct slot *s, const struct recorded_statement *x,
                     struct statement_ids **out, struct fail *fail)
{
    struct arena *a = &s->host->arena;
    struct buf key = buf_in(&s->arena), *body;
    struct response r;
    request_put_prepare(&key, x->text, x->keyspace, STRESS_REPLAY_VERSION);
    if ((*out = map_get(&s->host->prepared, buf_bytes(&key))))
        return OK;
    uint64_t tag = net_tag(s->connection);
    TRY(begin(s, OPCODE_PREPARE, tag, &body, fail));
    buf_put_bytes(body, buf_bytes(&key));
    end(s);
    TRY(net_wait(s->connection, tag, (double)p->o->timeout / 1e9, NULL, &s->arena, &r, fail));
    if (r.opcode == OPCODE_ERROR)
        return fail_set(fail, r.error.err, "%.*s", BYTES_FMT(r.error.message));
    *out = arena_new(a, struct statement_ids);
    **out = (struct statement_ids){arena_dup(a, r.prepared_id), arena_dup(a, r.result_metadata_id)};
    map_put(&s->host->prepared, arena_dup(a, buf_bytes(&key)), *out);
    return OK;
}

static err_t put_request(struct replay *p, struct slot *s, struct fail *fail)
{
    const struct query_record *r = &s->record;
    struct request_batch b = {(uint8_t)r->kind, r->count,
                              arena_array(&s->arena, struct batch_item, r->count), r->params};
    struct statement_ids *prepared = NULL;
    struct buf *body;
    for (uint16_t i = 0; i < r->count; i++) {
        const struct recorded_statement *x = &r->statements[i];
        if (x->is_prepared)
            TRY(prepare(p, s, x, &prepared, fail));
        else if (x->keyspace.n)
            b.params.keyspace = x->keyspace;
        b.items[i] = (struct batch_item){x->is_prepared, x->is_prepared ? prepared->id : x->text,
                                         x->values_count, x->values};
    }
    if (query_record_is_batch(r)) {
        TRY(begin(s, OPCODE_BATCH, tag_of(p, s), &body, fail));
        request_put_batch(body, &b, STRESS_REPLAY_VERSION);
        return OK;
    }
    b.params.values = r->statements->values;
    b.params.values_count = r->statements->values_count;
    TRY(begin(s, prepared ? OPCODE_EXECUTE : OPCODE_QUERY, tag_of(p, s), &body, fail));
    if (prepared)
        request_put_execute(body, prepared->id, prepared->metadata_id, &b.params,
                            STRESS_REPLAY_VERSION);
    else
        request_put_query(body, r->statements->text, &b.params, STRESS_REPLAY_VERSION);
    return OK;
}

static void send_request(struct replay *p, struct slot *s)
{
    struct fail fail = {.arena = &s->arena};
    if (s->attempts || s->host->prepared.count > PREPARED_MAX)
        forget_prepared(s->host);
    err_t err = put_request(p, s, &fail);
    s->sent_ns = clock_ns();
    if (err == OK)
        end(s);
    else
        fail_request(p, s, err, fail.message);
}

/* --- Waiting ---------------------------------------------------------------------------------- */

static void close_interval(struct replay *p)
{
    int64_t now_ns = clock_ns();
    struct report_interval i =
        report_interval_of(&p->interval, (double)(now_ns - p->start_ns) / 1e9,
                           (double)(now_ns - p->interval_ns) / 1e9, true);
    struct buf line = {0};
    tally_add(&p->total, &p->interval);
    memset(&p->interval, 0, sizeof p->interval);
    p->interval_ns = now_ns;
    if (p->o->interval == 0)
        return;
    report_put_interval(&i, p->intervals.n == 0, &line);
    buf_put(&p->intervals, &i, sizeof i);
    line.n--; /* the line feed */
    if (p->logs.bytes && p->logs.bytes_read <= p->logs.bytes)
        buf_printf(&line, " %3d %%", (int)(100 * p->logs.bytes_read / p->logs.bytes));
    fprintf(p->say, "%.*s\n", BYTES_FMT(buf_bytes(&line)));
    fflush(p->say);
    buf_free(&line);
}

static void wake(struct ev_loop *loop, ev_timer *timer, int events)
{
    (void)loop, (void)timer, (void)events;
}

/* Runs the loop until something happens, or for that long. */
static void turn(struct replay *p, int64_t wait_ns)
{
    struct ev_loop *loop = net_loop(p->net);
    ev_now_update(loop);
    ev_timer_init(&p->timer, wake, (double)(wait_ns < WAIT_NS_MAX ? wait_ns : WAIT_NS_MAX) / 1e9,
                  0);
    ev_timer_start(loop, &p->timer);
    ev_run(loop, EVRUN_ONCE);
    ev_timer_stop(loop, &p->timer);
    while (!list_empty(&p->retries)) {
        struct slot *s = container_of(p->retries.next, struct slot, retry);
        list_remove(&s->retry);
        send_request(p, s);
    }
    for (struct slot *s; (s = first_of(&p->busy)) && clock_ns() - s->sent_ns > p->o->timeout;) {
        connection_abandon(net_machine(s->connection), tag_of(p, s));
        fail_request(p, s, ERR_CLIENT_TIMEOUT, bytes_str("no response within --timeout"));
    }
    if (p->o->interval && clock_ns() - p->interval_ns >= p->o->interval)
        close_interval(p);
}

static void drain(struct replay *p)
{
    while (!list_empty(&p->busy))
        turn(p, WAIT_NS_MAX);
}

/* Returns how long to wait before looking again, or 0 if the request may be sent. */
static int64_t delay_ns(struct replay *p, const struct slot *s)
{
    const struct query_record *r = &s->record;
    const struct slot *oldest = first_of(&p->busy);
    int64_t began_us = r->answered_us - r->duration_us;
    if (oldest &&
        (r->kind == QUERY_RECORD_DDL || (!p->o->unordered && oldest->order_us < began_us)))
        return WAIT_NS_MAX;
    if (r->kind == QUERY_RECORD_NEXT_PAGE && paging_of(p, s)->in_flight)
        return WAIT_NS_MAX;
    if (p->o->pace == 0)
        return 0;
    double ns = (double)(began_us - p->first_us) * 1e5 / (double)p->o->pace -
                (double)(clock_ns() - p->start_ns);
    return ns < 0 ? 0 : ns > WAIT_NS_MAX ? WAIT_NS_MAX : (int64_t)ns;
}

/* --- The run ---------------------------------------------------------------------------------- */

static uint64_t hash_of(const struct recorded_statement *x)
{
    uint64_t hash = hash_bytes(x->text, x->keyspace.n ? hash_bytes(x->keyspace, 0) : 0);
    for (uint16_t i = 0; i < x->values_count; i++)
        hash = bytes_is_unset(x->values[i]) || x->values[i].n == 0 ? hash + 1
                                                                   : hash_bytes(x->values[i], hash);
    return hash;
}

/* Plays the record of an idle slot. Returns false if it is not sent. */
static bool play(struct replay *p, struct slot *s)
{
    struct query_record *r = &s->record;
    if (r->kind == QUERY_RECORD_DDL && !p->o->replay_ddl_statements) {
        p->report.skipped_ddl++;
        return false;
    }
    if (p->latest_us == 0)
        p->first_us = r->answered_us - r->duration_us;
    s->order_us = p->latest_us = r->answered_us > p->latest_us ? r->answered_us : p->latest_us;
    s->hash = is_read(s) ? hash_of(r->statements) : 0;
    s->attempts = 0;
    for (int64_t ns; goes_on(p) && (ns = delay_ns(p, s));)
        turn(p, ns);
    if (!goes_on(p))
        return false;
    struct paging *g = paging_of(p, s);
    if (r->kind == QUERY_RECORD_NEXT_PAGE) {
        if (g->hash != s->hash || g->state.n == 0) {
            p->report.skipped_pages++;
            return false;
        }
        r->params.paging_state = arena_dup(&s->arena, g->state);
    }
    g->in_flight += is_read(s);
    list_remove(&s->link);
    list_push_back(&p->busy, &s->link);
    send_request(p, s);
    if (r->kind == QUERY_RECORD_DDL) {
        drain(p);
        if (setup_await_agreement(p->o, &p->fail) != OK)
            give_up(p, p->fail.message);
    }
    return true;
}

static void play_all(struct replay *p)
{
    p->start_ns = p->interval_ns = clock_ns();
    for (uint64_t sent = 0; goes_on(p) && (p->o->operations == 0 || sent < p->o->operations);) {
        while (list_empty(&p->idle))
            turn(p, WAIT_NS_MAX);
        struct slot *s = first_of(&p->idle);
        arena_reset(&s->arena);
        err_t err = logs_next(&p->logs, &s->arena, &s->record);
        if (err == ERR_NOT_FOUND)
            break;
        if (err == OK)
            sent += play(p, s);
        else
            give_up(p, p->fail.message);
    }
    drain(p);
    close_interval(p);
}

static err_t connect_all(struct replay *p)
{
    const struct stress_options *o = p->o;
    size_t connections = o->hosts_count * o->connections;
    p->slots = arena_array(&p->arena, struct slot, connections * o->in_flight);
    for (size_t i = 0; i < connections * o->in_flight; i++) {
        struct slot *s = &p->slots[p->slots_count++];
        struct net_options options = setup_net_options(o, (uint32_t)(i % o->hosts_count));
        arena_init(&s->arena, 0);
        list_push_back(&p->idle, &s->link);
        s->host = &p->hosts[i % o->hosts_count];
        s->connection = p->slots[i % connections].connection;
        if (s->connection == NULL)
            TRY(net_connect(p->net, &options, (struct connection_owner){p, take_answer},
                            &s->connection, &p->fail));
    }
    return OK;
}

static int finish(struct replay *p)
{
    struct report *r = &p->report;
    r->options = p->o;
    r->tally = &p->total;
    r->elapsed_s = (double)(clock_ns() - p->start_ns) / 1e9;
    r->client_cpu_s = (double)clock() / CLOCKS_PER_SEC;
    r->interrupted = is_interrupted;
    r->damaged_lines = p->logs.damaged;
    r->intervals = (const void *)p->intervals.p;
    r->intervals_count = p->intervals.n / sizeof *r->intervals;
    return stress_print_report(r);
}

static void replay_free(struct replay *p)
{
    net_free(p->net);
    logs_close(&p->logs);
    for (size_t i = 0; i < p->slots_count; i++)
        arena_free(&p->slots[i].arena);
    for (uint32_t i = 0; i < p->o->hosts_count; i++) {
        map_free(&p->hosts[i].prepared);
        arena_free(&p->hosts[i].arena);
    }
    for (size_t i = 0; i < PAGINGS; i++)
        free((void *)p->pagings[i].state.p);
    buf_free(&p->intervals);
    arena_free(&p->arena);
    free(p);
}

int stress_replay(const struct stress_options *o)
{
    struct replay *p = xcalloc(1, sizeof *p);
    int status = STATUS_SETUP;
    p->o = o;
    p->say = stress_text_stream(o);
    arena_init(&p->arena, 0);
    p->fail.arena = &p->arena;
    p->net = net_new(NULL);
    list_init(&p->idle);
    list_init(&p->busy);
    list_init(&p->retries);
    p->hosts = arena_array(&p->arena, struct host, o->hosts_count);
    for (uint32_t i = 0; i < o->hosts_count; i++)
        arena_init(&p->hosts[i].arena, 0);
    if (logs_open(o->logs, o->logs_count, &p->logs, &p->fail) == OK && connect_all(p) == OK) {
        signal(SIGINT, interrupt);
        signal(SIGTERM, interrupt);
        play_all(p);
        status = finish(p);
    } else {
        fprintf(stderr, "helenus-stress: %.*s\n", BYTES_FMT(p->fail.message));
    }
    replay_free(p);
    return status;
}
