/* Connections and queries on a libev loop: see probe.h. Every PAUSE_S what is not ready is tried
 * again: a connection where there is none, else the question. */
#include "tools/cluster/probe.h"

#include "client/io/net.h"
#include "cql/data/consistency.h"

#include <ev.h>
#include <stdio.h>
#include <time.h>

static const double PAUSE_S = 0.005, PAUSE_MANY_S = 0.05, CONNECT_TIMEOUT_S = 2;
enum { TAG_LOCAL = 1, TAG_PEERS, TAG_ALL, TAG_GOSSIP };
/* Questions cost the nodes what their start needs: of those that wait for peers only the first are
 * asked. */
enum { ASKED_MAX = 16 };
enum { REPORT_US = 5 * 1000 * 1000 };

struct waiter;
struct asked {
    struct probe *probe;
    struct waiter *waiter;
    struct net_connection *c; /* NULL: none, or not ready */
    bool connecting;
    int outstanding; /* questions */
};
struct waiter {
    struct net *net;
    struct asked *asked;
    size_t count, turn; /* of the process that is looked at though its node may not be asked */
    /* The most that progress_of() has returned, and when it first did. */
    uint64_t progress;
    int64_t progress_us, timeout_us, reported_us;
    const _Atomic bool *cancelled;
    bool some_gone;
    ev_timer timer;
};

int64_t probe_clock_us(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000000 + t.tv_nsec / 1000;
}

static bool knows_peers(const struct probe *p)
{
    return p->answers && p->tokens && p->peers >= p->peers_wanted;
}

static void judge(struct asked *k)
{
    struct probe *p = k->probe;
    if (!p->ready && knows_peers(p) && (p->reaches_all || !p->peers_wanted) &&
        p->peers + 1 >= p->members_wanted) {
        p->ready = true;
        p->ready_us = probe_clock_us() - p->since_us;
    }
}

/* Entries of a set<text>. */
static uint32_t set_count(struct bytes set)
{
    struct cur c = cur_of(set);
    return bytes_is_null(set) ? 0 : cur_be32(&c);
}

static void take_gossip(struct probe *p, struct response *r)
{
    uint32_t count = 0;
    struct bytes status;
    while (r->metadata.columns_count == 1 && row_next(&r->rows, 1, &status))
        count += bytes_equal_str(status, "NORMAL");
    p->reaches_all = count > p->peers_wanted;
}

static void on_answer(void *context, struct connection *m, const struct connection_answer *answer)
{
    (void)m;
    struct asked *k = context;
    if (k->outstanding)
        k->outstanding--;
    if (answer->lost) {
        k->c = NULL; /* freed by the net once this has returned */
        return;
    }
    struct arena a;
    arena_init(&a, 0);
    struct response r;
    struct bytes v;
    if (response_decode(&answer->envelope, answer->body, &a, &r, NULL) == OK &&
        r.opcode == OPCODE_RESULT && r.kind == RESULT_ROWS) {
        if (answer->tag == TAG_ALL)
            k->probe->reaches_all = true;
        else if (answer->tag == TAG_GOSSIP)
            take_gossip(k->probe, &r);
        else if (answer->tag == TAG_PEERS)
            k->probe->peers = r.rows_count;
        else if (r.metadata.columns_count == 1 && r.rows_count == 1 && row_next(&r.rows, 1, &v))
            k->probe->tokens = set_count(v);
        k->probe->answers = true;
    }
    arena_free(&a);
    if (!k->outstanding)
        judge(k);
}

static void on_ready(void *context, struct net_connection *c, err_t err, const struct fail *fail)
{
    (void)fail;
    struct asked *k = context;
    k->connecting = false;
    k->c = err == OK ? c : NULL;
    /* A TLS port closes the connection. A node that accepts no login yet says Overloaded. */
    k->probe->is_closed |= err == ERR_UNAUTHORIZED || err == ERR_LOST || err == ERR_OVERLOADED;
}

static void put_question(struct asked *k, uint64_t tag, const char *text, enum consistency level)
{
    struct connection *m = net_machine(k->c);
    struct query_params p = query_params_of(level);
    struct buf *out = connection_begin(m, OPCODE_QUERY, 0, tag);
    if (!out)
        return;
    request_put_query(out, bytes_str(text), &p, connection_version(m));
    connection_end(m);
    k->outstanding++;
}

static void look(struct probe *p)
{
    struct process_sample s;
    process_look(&p->process, &s);
    p->gone = s.state == PROCESS_GONE;
    p->written = process_progress(&p->process);
}

static void go_on(struct waiter *w, struct asked *k)
{
    look(k->probe);
    if (k->probe->gone || k->connecting || k->outstanding)
        return;
    if (k->c && connection_state(net_machine(k->c)) == CONNECTION_READY) {
        if (k->probe->peers_wanted >= PROBE_FEW && knows_peers(k->probe)) {
            /* A scan would have each node dial all others. */
            put_question(k, TAG_GOSSIP, "SELECT status FROM system_views.gossip_info", CL_ONE);
        } else if (k->probe->peers_wanted && knows_peers(k->probe)) {
            /* A table that every cluster has, on two replicas, and that is empty in a new one: all
             * ranges of all nodes are asked for. */
            put_question(k, TAG_ALL, "SELECT session_id FROM system_traces.sessions LIMIT 1",
                         CL_ALL);
        } else {
            put_question(k, TAG_LOCAL, "SELECT tokens FROM system.local", CL_ONE);
            put_question(k, TAG_PEERS, "SELECT peer FROM system.peers_v2", CL_ONE);
        }
        net_flush(k->c);
        return;
    }
    k->c = NULL;
    k->connecting = true;
    bool by_owner = k->probe->is_closed && k->probe->owner;
    struct net_options options = {.host = by_owner ? k->probe->owner : k->probe->address,
                                  .port = k->probe->port,
                                  .connect_timeout_s = CONNECT_TIMEOUT_S,
                                  .connection = {.version = 5, .driver_name = "helenus-cluster"}};
    net_connect_start(w->net, &options, (struct connection_owner){k, on_answer}, on_ready, k);
}

/* Returns a number that grows as the nodes stream, answer, learn of each other and become ready. */
static uint64_t progress_of(const struct waiter *w)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < w->count; i++) {
        const struct probe *p = w->asked[i].probe;
        sum += (uint64_t)p->answers + p->peers + p->ready + p->written;
    }
    return sum;
}

/* Returns false if there has been no progress for too long. */
static bool note_progress(struct waiter *w, size_t ready)
{
    int64_t now_us = probe_clock_us();
    uint64_t progress = progress_of(w);
    if (progress > w->progress) {
        w->progress = progress;
        w->progress_us = now_us;
    }
    if (w->count > PROBE_FEW && w->asked->probe->peers_wanted &&
        now_us - w->reported_us >= REPORT_US) {
        w->reported_us = now_us;
        fprintf(stderr, "%u of %u nodes have joined, and %zu are ready\n",
                w->asked->probe->peers + 1, w->asked->probe->peers_wanted + 1, ready);
    }
    return now_us - w->progress_us <= w->timeout_us;
}

static void on_timer(struct ev_loop *loop, ev_timer *timer, int events)
{
    (void)events;
    struct waiter *w = timer->data;
    size_t ready = 0;
    if (w->count > ASKED_MAX)
        look(w->asked[w->turn++ % w->count].probe);
    for (size_t i = 0, asked = 0; i < w->count; i++) {
        struct asked *k = &w->asked[i];
        if (!k->probe->ready && !k->probe->gone && (!k->probe->peers_wanted || asked++ < ASKED_MAX))
            go_on(w, k);
        ready += k->probe->ready;
        w->some_gone = w->some_gone || k->probe->gone;
    }
    if (ready == w->count || w->some_gone || (w->cancelled && *w->cancelled) ||
        !note_progress(w, ready))
        ev_break(loop, EVBREAK_ALL);
}

bool probe_wait(struct probe *probes, size_t count, double timeout_s, const _Atomic bool *cancelled)
{
    struct waiter w = {.net = net_new(NULL),
                       .count = count,
                       .progress_us = probe_clock_us(),
                       .timeout_us = (int64_t)(timeout_s * 1e6),
                       .reported_us = probe_clock_us(),
                       .cancelled = cancelled};
    w.asked = xcalloc(count ? count : 1, sizeof *w.asked);
    for (size_t i = 0; i < count; i++)
        w.asked[i] = (struct asked){.probe = &probes[i], .waiter = &w};
    struct ev_loop *loop = net_loop(w.net);
    ev_timer_init(&w.timer, on_timer, 0,
                  count > ASKED_MAX || (count && probes->members_wanted) ? PAUSE_MANY_S : PAUSE_S);
    w.timer.data = &w;
    ev_timer_start(loop, &w.timer);
    ev_run(loop, 0);
    ev_timer_stop(loop, &w.timer);
    net_free(w.net);
    free(w.asked);
    bool all = true;
    for (size_t i = 0; i < count; i++)
        all = all && probes[i].ready;
    return all;
}
