/* Moving bytes between sockets and machines, and waiting for answers: see net.h.
 *
 * A turn of the loop: poll → each readable socket is read once into the one large buffer and its
 * machine takes the bytes where they lie → owners send new requests → end_of_turn writes each
 * connection that has something, once → poll. Connecting is in net_connect.c. */
#include "client/io/net_priv.h"
#include "client/io/tls.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

/* How often a wait looks whether it was cancelled: a signal that comes just before the loop polls
 * does not end the poll. */
#define CANCEL_LOOK_S 0.1

/* --- the loop --------------------------------------------------------------------------------- */

static void on_end_of_turn(struct ev_loop *loop, ev_prepare *w, int events)
{
    (void)loop;
    (void)events;
    struct net *n = w->data;
    while (!list_empty(&n->dirty)) {
        struct net_connection *c = container_of(n->dirty.next, struct net_connection, link_dirty);
        list_remove(&c->link_dirty);
        net_write(c);
    }
}

struct net *net_new(struct ev_loop *loop)
{
    struct net *n = xcalloc(1, sizeof *n);
    n->own_loop = loop == NULL;
    n->loop = loop ? loop : ev_loop_new(EVFLAG_AUTO);
    n->read_buffer = xmalloc(READ_BYTES);
    ensure(n->loop != NULL);
    list_init(&n->connections);
    list_init(&n->dirty);
    list_init(&n->waits);
    list_init(&n->kept);
    ev_prepare_init(&n->end_of_turn, on_end_of_turn);
    n->end_of_turn.data = n;
    ev_prepare_start(n->loop, &n->end_of_turn);
    ev_unref(n->loop); /* it alone does not keep an owner's loop running */
    return n;
}

struct ev_loop *net_loop(struct net *n)
{
    return n->loop;
}

/* --- connections ------------------------------------------------------------------------------ */

struct connection *net_machine(struct net_connection *c)
{
    return c->machine;
}

const char *net_address(const struct net_connection *c)
{
    return c->name ? c->name : "";
}

void net_flush(struct net_connection *c)
{
    if (c->fd >= 0 && list_empty(&c->link_dirty))
        list_push_back(&c->net->dirty, &c->link_dirty);
}

void net_drop_socket(struct net_connection *c)
{
    ev_io_stop(c->net->loop, &c->in);
    ev_io_stop(c->net->loop, &c->out);
    list_remove(&c->link_dirty);
    tls_free(c->tls);
    c->tls = NULL;
    if (c->fd >= 0)
        close(c->fd);
    c->fd = -1;
    c->phase = NET_DOWN;
}

void net_free_connection(struct net_connection *c)
{
    net_drop_socket(c);
    net_connect_done(c);
    list_remove(&c->link);
    connection_free(c->machine);
    free(c->name);
    free(c->endpoint);
    free(c);
}

static void end_waits(struct net *n, const struct net_connection *c);
static void drop_kept(struct net *n, const struct net_connection *c);

void net_close(struct net_connection *c)
{
    if (c == NULL)
        return;
    end_waits(c->net, c);
    drop_kept(c->net, c);
    c->closing = true;
    c->ready = NULL;
    net_drop_socket(c);
    if (c->busy == 0)
        net_free_connection(c);
}

void net_free(struct net *n)
{
    if (n == NULL)
        return;
    while (!list_empty(&n->connections))
        net_close(container_of(n->connections.next, struct net_connection, link));
    ev_ref(n->loop);
    ev_prepare_stop(n->loop, &n->end_of_turn);
    if (n->own_loop)
        ev_loop_destroy(n->loop);
    free(n->read_buffer);
    free(n);
}

/* --- bytes ------------------------------------------------------------------------------------ */

/* The machine may call its owner, who may close the connection. */
static void enter(struct net_connection *c)
{
    c->busy++;
    c->net->delivering++;
}

/* False: c is gone. */
static bool leave(struct net_connection *c)
{
    c->net->delivering--;
    c->busy--;
    if (c->busy == 0 && c->closing) {
        net_free_connection(c);
        return false;
    }
    return true;
}

/* The transport failed: while connecting the next address is tried, later the owner gets its
 * requests back as lost. */
static void transport_failed(struct net_connection *c, err_t err, const char *why)
{
    if (c->phase != NET_READY) {
        net_connect_failed(c, err, why);
        return;
    }
    net_drop_socket(c);
    enter(c);
    connection_lose(c->machine, why);
    leave(c);
}

static void transport_closed(struct net_connection *c, int error)
{
    struct arena a;
    arena_init(&a, 0);
    struct bytes why =
        error ? arena_printf(&a, "Connection to %s was closed: %s", c->endpoint, strerror(error))
              : arena_printf(&a, "Connection to %s was closed", c->endpoint);
    transport_failed(c, ERR_LOST, (const char *)why.p);
    arena_free(&a);
}

/* False: nothing more can be done with c now, or it is gone. */
static bool tls_step(struct net_connection *c, enum tls_want want, const struct fail *fail)
{
    switch (want) {
    case TLS_DONE: return true;
    case TLS_WANT_READ: return false;
    case TLS_WANT_WRITE: ev_io_start(c->net->loop, &c->out); return false;
    case TLS_CLOSED: transport_closed(c, 0); return false;
    case TLS_FAILED: transport_failed(c, ERR_IO, (const char *)fail->message.p); return false;
    }
    return false;
}

/* Gives the machine n bytes of the read buffer. False: c is gone or failed. */
static bool deliver(struct net_connection *c, size_t n)
{
    enter(c);
    err_t err = connection_receive(c->machine, bytes_of(c->net->read_buffer, n));
    if (!leave(c))
        return false;
    if (c->phase == NET_STARTUP) {
        struct net_connection *same = c;
        bool opening = connection_state(c->machine) == CONNECTION_OPENING;
        net_flush(c);
        /* Which may free it */
        if (!opening)
            net_connect_progress(same);
        return false;
    }
    if (err != OK) {
        net_drop_socket(c);
        return false;
    }
    net_flush(c);
    return true;
}

static void read_tls(struct net_connection *c)
{
    struct arena a;
    arena_init(&a, 0);
    struct fail fail = {.arena = &a};
    for (bool more = true; more;) {
        size_t got;
        enum tls_want want = tls_read(c->tls, c->net->read_buffer, READ_BYTES, &got, &fail);
        /* Bytes first: an end may follow them in the same read. */
        if (got && !deliver(c, got))
            break;
        more = tls_step(c, want, &fail);
    }
    arena_free(&a);
}

void net_read(struct net_connection *c)
{
    if (c->tls) {
        read_tls(c);
        return;
    }
    ssize_t n = recv(c->fd, c->net->read_buffer, READ_BYTES, 0);
    if (n > 0)
        deliver(c, (size_t)n);
    else if (n == 0)
        transport_closed(c, 0);
    else if (errno != EAGAIN && errno != EINTR)
        transport_closed(c, errno);
}

static void write_tls(struct net_connection *c, struct bytes out)
{
    struct arena a;
    arena_init(&a, 0);
    struct fail fail = {.arena = &a};
    size_t put;
    enum tls_want want = tls_write(c->tls, out, &put, &fail);
    connection_sent(c->machine, put);
    if (tls_step(c, want, &fail))
        ev_io_stop(c->net->loop, &c->out);
    arena_free(&a);
}

void net_write(struct net_connection *c)
{
    if (c->fd < 0 || c->phase < NET_STARTUP)
        return;
    struct bytes out = connection_output(c->machine);
    if (out.n == 0) {
        ev_io_stop(c->net->loop, &c->out);
        return;
    }
    if (c->tls) {
        write_tls(c, out);
        return;
    }
    ssize_t n = send(c->fd, out.p, out.n, MSG_NOSIGNAL);
    if (n < 0 && errno != EAGAIN && errno != EINTR) {
        transport_closed(c, errno);
        return;
    }
    if (n > 0)
        connection_sent(c->machine, (size_t)n);
    if (n == (ssize_t)out.n)
        ev_io_stop(c->net->loop, &c->out);
    else
        ev_io_start(c->net->loop, &c->out);
}

/* --- waiting ---------------------------------------------------------------------------------- */

struct wait {
    struct list link;
    struct net_connection *c;
    uint64_t tag;
    struct arena *arena;
    struct response *out;
    struct fail *fail;
    err_t err;
    bool done;
};

/* An answer that came before its wait began. */
struct kept {
    struct list link;
    struct net_connection *c;
    uint64_t tag;
    struct envelope envelope;
    bool lost;
    size_t n;
    uint8_t body[];
};

static void keep(struct net_connection *c, const struct connection_answer *a)
{
    struct kept *k = xmalloc(sizeof *k + a->body.n);
    *k = (struct kept){.c = c, .tag = a->tag, .envelope = a->envelope, .lost = a->lost};
    k->n = a->body.n;
    if (k->n)
        memcpy(k->body, a->body.p, k->n);
    list_push_back(&c->net->kept, &k->link);
}

static void drop_kept(struct net *n, const struct net_connection *c)
{
    list_for_each_safe(it, next, &n->kept)
    {
        struct kept *k = container_of(it, struct kept, link);
        if (k->c != c)
            continue;
        list_remove(&k->link);
        free(k);
    }
}

static err_t set_lost(struct net_connection *c, struct fail *fail)
{
    return fail_set(fail, ERR_LOST, "%.*s", BYTES_FMT(connection_failure(c->machine)->message));
}

static void complete(struct wait *w, const struct connection_answer *a)
{
    w->done = true;
    w->err = a->lost ? set_lost(w->c, w->fail)
                     : response_decode(&a->envelope, arena_dup(w->arena, a->body), w->arena, w->out,
                                       w->fail);
}

void net_on_answer(void *context, struct connection *m, const struct connection_answer *a)
{
    struct net_connection *c = context;
    if (!(a->tag & TAG_NET)) {
        if (c->owner.answer && !c->closing)
            c->owner.answer(c->owner.context, m, a);
        return;
    }
    list_for_each(it, &c->net->waits)
    {
        struct wait *w = container_of(it, struct wait, link);
        if (w->c == c && w->tag == a->tag) {
            complete(w, a);
            return;
        }
    }
    keep(c, a);
}

static void end_waits(struct net *n, const struct net_connection *c)
{
    list_for_each(it, &n->waits)
    {
        struct wait *w = container_of(it, struct wait, link);
        if (w->c != c || w->done)
            continue;
        w->done = true;
        w->err = fail_set(w->fail, ERR_LOST, "The connection was closed");
    }
}

static bool take_kept(struct wait *w)
{
    list_for_each(it, &w->c->net->kept)
    {
        struct kept *k = container_of(it, struct kept, link);
        if (k->c != w->c || k->tag != w->tag)
            continue;
        struct connection_answer a = {.tag = k->tag,
                                      .envelope = k->envelope,
                                      .body = bytes_of(k->body, k->n),
                                      .lost = k->lost};
        complete(w, &a);
        list_remove(&k->link);
        free(k);
        return true;
    }
    return false;
}

static void on_wait_timer(struct ev_loop *loop, ev_timer *w, int events)
{
    (void)loop;
    (void)events;
    if (w->data)
        *(bool *)w->data = true;
}

static err_t give_up(struct wait *w, bool cancelled)
{
    connection_abandon(w->c->machine, w->tag);
    if (cancelled)
        return fail_set(w->fail, ERR_CANCELLED, "The request was cancelled");
    return fail_set(w->fail, ERR_CLIENT_TIMEOUT,
                    "errors={'%s': 'Client request timeout. See "
                    "Session.execute[_async](timeout)'}, last_host=%s",
                    w->c->endpoint, w->c->endpoint);
}

err_t net_wait(struct net_connection *c, uint64_t tag, double timeout_s,
               const _Atomic bool *cancelled, struct arena *a, struct response *out,
               struct fail *fail)
{
    struct net *n = c->net;
    ensure(n->delivering == 0 && tag & TAG_NET);
    struct wait w = {.c = c, .tag = tag, .arena = a, .out = out, .fail = fail};
    if (take_kept(&w))
        return w.err;
    if (connection_state(c->machine) == CONNECTION_FAILED)
        return set_lost(c, fail);
    bool timed_out = false;
    ev_timer timer, look;
    ev_now_update(n->loop);
    ev_timer_init(&timer, on_wait_timer, timeout_s, 0);
    timer.data = &timed_out;
    ev_timer_init(&look, on_wait_timer, CANCEL_LOOK_S, CANCEL_LOOK_S);
    look.data = NULL;
    if (timeout_s > 0)
        ev_timer_start(n->loop, &timer);
    if (cancelled)
        ev_timer_start(n->loop, &look);
    list_push_back(&n->waits, &w.link);
    net_flush(c);
    while (!w.done && !timed_out && !(cancelled && *cancelled))
        ev_run(n->loop, EVRUN_ONCE);
    list_remove(&w.link);
    ev_timer_stop(n->loop, &timer);
    ev_timer_stop(n->loop, &look);
    return w.done ? w.err : give_up(&w, cancelled && *cancelled);
}

uint64_t net_tag(struct net_connection *c)
{
    return TAG_NET | ++c->net->tags_count;
}

static struct buf *begin(struct net_connection *c, uint8_t opcode, uint8_t flags, uint64_t tag,
                         struct fail *fail, err_t *err)
{
    struct buf *out = connection_begin(c->machine, opcode, flags, tag);
    if (out == NULL)
        *err = connection_state(c->machine) == CONNECTION_FAILED
                   ? set_lost(c, fail)
                   : fail_set(fail, ERR_FULL, "Too many requests are in flight on a connection");
    return out;
}

err_t net_query(struct net_connection *c, struct bytes text, const struct query_params *p,
                unsigned asks, double timeout_s, const _Atomic bool *cancelled, struct arena *a,
                struct response *out, struct fail *fail)
{
    uint64_t tag = net_tag(c);
    err_t err = OK;
    bool report = (asks & NET_REPORT) && connection_version(c->machine) >= 4;
    uint8_t flags =
        (uint8_t)((asks & NET_TRACE ? ENVELOPE_TRACING : 0) | (report ? ENVELOPE_PAYLOAD : 0));
    struct buf *b = begin(c, OPCODE_QUERY, flags, tag, fail, &err);
    if (b == NULL)
        return err;
    if (report) {
        buf_be16(b, 1);
        wire_put_cstring(b, "report");
        wire_put_bytes(b, bytes_str(""));
    }
    request_put_query(b, text, p, connection_version(c->machine));
    connection_end(c->machine);
    return net_wait(c, tag, timeout_s, cancelled, a, out, fail);
}

err_t net_prepare(struct net_connection *c, struct bytes text, double timeout_s, struct arena *a,
                  struct response *out, struct fail *fail)
{
    uint64_t tag = net_tag(c);
    err_t err = OK;
    struct buf *b = begin(c, OPCODE_PREPARE, 0, tag, fail, &err);
    if (b == NULL)
        return err;
    request_put_prepare(b, text, BYTES_NULL, connection_version(c->machine));
    connection_end(c->machine);
    return net_wait(c, tag, timeout_s, NULL, a, out, fail);
}
