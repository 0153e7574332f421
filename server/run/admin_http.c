/* See admin_http.h. At most CONNECTIONS_MAX connections: above, the one that has been idle longest
 * gives way, then a stranger's, and when all are at work the newcomer is closed.
 *
 * A connection that is over is closed for writing first, and what still comes is read over until
 * the client has closed it too, for a second at most: else the kernel would answer that with a
 * reset, which may reach the client before our last answer does. */
#include "server/run/admin_http.h"

#include "cql/base/list.h"
#include "server/admin/http.h"
#include "server/config/config_address.h"
#include "server/execute/newcomers.h"
#include "server/os/log.h"
#include "server/os/whole_file.h"
#include "server/run/host_names.h"
#include "server/run/listener.h"
#include "server/run/start_step.h"
#include "server/run/stream.h"

#include <errno.h>
#include <ev.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <unistd.h>

enum {
    CONNECTIONS_MAX = 64,
    ACCEPT_MAX = 16,
    TOKEN_BYTES = 32,
};
static const double linger_s = 1;

/* On admin_address; on loopback, if that is another address; and on probe_port. */
enum { PORT_ADMIN, PORT_LOOPBACK, PORT_PROBES, PORTS };

struct admin_port {
    struct listener listener; /* its fd is -1 if the port is not used */
    struct admin_http *h;
};

struct admin_http {
    struct http_server server, probes;
    struct admin_port ports[PORTS];
    struct ev_loop *ev;
    char token[2 * TOKEN_BYTES + 1];
    /* Its file, and the timer that runs while the disk has no room for that. */
    const char *token_path;
    ev_timer token_timer;
    bool token_waits;
    const struct now *now;
    void (*flush)(void *ctx);
    void *ctx;
    struct list connections; /* the one that did something last is the last */
    uint32_t connections_count;
    /* The certificates are those for clients of CQL, but nobody needs one of his own here. NULL:
     * there is no TLS. */
    struct tls_options tls_options;
    struct tls_files *tls;
    uint8_t *buffer; /* STREAM_READ_BYTES_MIN, from the first client on */
};

struct admin_connection {
    struct list item;
    struct admin_http *h;
    int fd;
    struct address from;
    struct newcomer newcomer; /* valid only within one_stranger() */
    struct stream *stream;    /* NULL: it has no TLS */
    ev_io io;
    ev_timer timer;
    struct http_connection *http;
    bool input_ended;
    bool lingers; /* it is over, and only waits for the client to close it */
};

/* --- The token -------------------------------------------------------------------------------- */

static err_t write_token(struct admin_http *h, struct fail *fail)
{
    struct whole_file f = {.path = h->token_path, .mode = 0600, .is_fleeting = true};
    err_t err = whole_file_write(&f, arena_printf(fail->arena, "%s\n", h->token), fail);
    h->token_waits = err != OK;
    return err;
}

static void write_token_again(struct ev_loop *ev, ev_timer *w, int events)
{
    struct arena a;
    (void)events;
    arena_init(&a, 0);
    if (write_token(container_of(w, struct admin_http, token_timer), &(struct fail){.arena = &a}) ==
        OK)
        ev_timer_stop(ev, w);
    arena_free(&a);
}

/* A new one at each start: whoever could read the last one's file cannot use it for ever. */
static err_t draw_token(struct admin_http *h, const char *directory, struct arena *a,
                        struct fail *fail)
{
    uint8_t random[TOKEN_BYTES];
    if (getrandom(random, sizeof random, 0) != sizeof random)
        return fail_set(fail, ERR_IO, "cannot get random bytes from the operating system");
    for (size_t i = 0; i < TOKEN_BYTES; i++)
        snprintf(h->token + 2 * i, 3, "%02x", random[i]);
    h->token_path = arena_cstr(a, arena_printf(a, "%s/admin.token", directory));
    err_t err = write_token(h, fail);
    if (err != ERR_DISK_FULL)
        return err;
    unlink(h->token_path); /* it is of no use, and has a block */
    if (write_token(h, fail) != OK)
        log_warn(
            "admin",
            "%.*s; commands that need the admin token are refused until there is free disk space",
            BYTES_FMT(fail->message));
    return OK;
}

/* --- Connections ------------------------------------------------------------------------------ */

static void connection_end(struct admin_connection *c)
{
    ev_io_stop(c->h->ev, &c->io);
    ev_timer_stop(c->h->ev, &c->timer);
    list_remove(&c->item);
    c->h->connections_count--;
    stream_free(c->stream);
    http_free(c->http);
    close(c->fd);
    free(c);
}

static void watch(struct admin_connection *c)
{
    int events = (http_output(c->http).n || (c->stream && stream_waits(c->stream)) ? EV_WRITE : 0) |
                 (http_wants_input(c->http) ? EV_READ : 0);
    if ((c->io.events & (EV_READ | EV_WRITE)) != events) {
        ev_io_stop(c->h->ev, &c->io);
        ev_io_set(&c->io, c->fd, events);
    }
    if (events)
        ev_io_start(c->h->ev, &c->io);
    ev_timer_stop(c->h->ev, &c->timer);
    struct mono_us deadline = http_deadline(c->http);
    if (deadline.us == MONO_NEVER.us)
        return;
    int64_t left = deadline.us - c->h->now->mono.us;
    ev_timer_set(&c->timer, left > 0 ? (double)left / 1e6 : 0.0, 0.0);
    ev_timer_start(c->h->ev, &c->timer);
}

static void linger(struct admin_connection *c)
{
    if (c->lingers)
        return;
    c->lingers = true;
    stream_free(c->stream);
    c->stream = NULL;
    shutdown(c->fd, SHUT_WR);
    ev_io_stop(c->h->ev, &c->io);
    ev_io_set(&c->io, c->fd, EV_READ);
    ev_io_start(c->h->ev, &c->io);
    ev_timer_stop(c->h->ev, &c->timer);
    ev_timer_set(&c->timer, linger_s, 0.0);
    ev_timer_start(c->h->ev, &c->timer);
}

/* The client speaks TLS, or not: the first byte tells. */
static void decide(struct admin_connection *c)
{
    if (c->stream && stream_is_plain(c->stream)) {
        stream_free(c->stream);
        c->stream = NULL;
    }
}

static ssize_t receive(struct admin_connection *c)
{
    struct admin_http *h = c->h;
    decide(c);
    if (c->stream == NULL)
        return recv(c->fd, h->buffer, STREAM_READ_BYTES_MIN, MSG_DONTWAIT);
    ssize_t n = stream_receive(c->stream, h->buffer, STREAM_READ_BYTES_MIN);
    if (stream_is_agreed(c->stream))
        http_secured(c->http);
    return n;
}

static ssize_t give(struct admin_connection *c, struct bytes b)
{
    return c->stream ? stream_send(c->stream, b) : send(c->fd, b.p, b.n, MSG_NOSIGNAL);
}

/* Sends what there is. The connection may be gone afterwards. */
static void connection_go_on(struct admin_connection *c)
{
    for (struct bytes b; (b = http_output(c->http)).n || (c->stream && stream_waits(c->stream));) {
        ssize_t n = give(c, b);
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0 && errno != EAGAIN) {
            connection_end(c);
            return;
        }
        if (n < 0)
            break;
        if (b.n)
            http_sent(c->http, *c->h->now, (size_t)n);
    }
    if (!http_is_over(c->http) || http_output(c->http).n || (c->stream && stream_waits(c->stream)))
        watch(c);
    else if (c->input_ended)
        connection_end(c);
    else
        linger(c);
}

static void on_answered(void *ctx)
{
    connection_go_on(ctx);
}

static void on_connection(struct ev_loop *ev, ev_io *w, int events)
{
    (void)ev;
    struct admin_connection *c = w->data;
    struct admin_http *h = c->h;
    if (!c->lingers) {
        list_remove(&c->item);
        list_push_back(&h->connections, &c->item);
    }
    if (events & EV_READ && (c->lingers || http_wants_input(c->http))) {
        ssize_t n = receive(c);
        c->input_ended |= n == 0;
        if ((n < 0 && errno != EAGAIN && errno != EINTR) || (c->lingers && n == 0)) {
            connection_end(c);
            return;
        }
        if (c->lingers)
            return;
        if (n >= 0)
            http_receive(c->http, *h->now, bytes_of(h->buffer, (size_t)n));
    }
    connection_go_on(c);
    h->flush(h->ctx);
}

static void on_late(struct ev_loop *ev, ev_timer *w, int events)
{
    (void)ev;
    (void)events;
    struct admin_connection *c = w->data;
    struct admin_http *h = c->h;
    if (c->lingers) {
        connection_end(c);
        return;
    }
    bool is_late = http_deadline(c->http).us <= h->now->mono.us;
    http_tick(c->http, *h->now);
    /* What TLS holds back is of an answer that was given up: nobody waits for the client. */
    if (is_late && c->stream && http_is_over(c->http) && http_output(c->http).n == 0)
        connection_end(c);
    else
        connection_go_on(c);
    h->flush(h->ctx);
}

/* Returns the stranger who gives way, so that nobody keeps others out by requests that he does not
 * end, or by wrong passwords, which are answered late. NULL: there are no strangers. A connection
 * is one anew with each request, so they are gathered only when it matters. */
static struct admin_connection *one_stranger(struct admin_http *h)
{
    struct newcomers strangers;
    struct newcomer *chosen = NULL;
    newcomers_init(&strangers, 0);
    list_for_each(it, &h->connections)
    {
        struct admin_connection *c = container_of(it, struct admin_connection, item);
        if (http_is_stranger(c->http))
            chosen = newcomers_add(&strangers, &c->newcomer, address_client(&c->from));
    }
    return chosen ? container_of(chosen, struct admin_connection, newcomer) : NULL;
}

static bool make_room(struct admin_http *h)
{
    if (h->connections_count < CONNECTIONS_MAX)
        return true;
    list_for_each_safe(it, tmp, &h->connections)
    {
        struct admin_connection *c = container_of(it, struct admin_connection, item);
        if (!c->lingers && !http_is_idle(c->http))
            continue;
        connection_end(c);
        return true;
    }
    struct admin_connection *stranger = one_stranger(h);
    if (stranger)
        connection_end(stranger);
    return stranger != NULL;
}

static void accept_client(struct listener *l, int fd, const struct sockaddr_storage *from)
{
    struct admin_port *port = container_of(l, struct admin_port, listener);
    struct admin_http *h = port->h;
    if (!make_room(h)) {
        close(fd);
        return;
    }
    if (h->buffer == NULL)
        h->buffer = xmalloc(STREAM_READ_BYTES_MIN);
    struct admin_connection *c = xcalloc(1, sizeof *c);
    struct sockaddr_storage dialled = {0};
    socklen_t size = sizeof dialled;
    if (getsockname(fd, (struct sockaddr *)&dialled, &size) != 0)
        dialled.ss_family = AF_UNSPEC; /* then no proof fits */
    c->h = h;
    c->fd = fd;
    c->from = address_of_socket(from);
    c->http = http_open(port == &h->ports[PORT_PROBES] ? &h->probes : &h->server,
                        address_of_socket(&dialled), *h->now, on_answered, c);
    http_from(c->http, c->from);
    if (h->tls)
        c->stream = stream_open(h->tls, fd, c->from);
    ev_io_init(&c->io, on_connection, fd, EV_READ);
    ev_timer_init(&c->timer, on_late, 0, 0);
    c->io.data = c->timer.data = c;
    list_push_back(&h->connections, &c->item);
    h->connections_count++;
    watch(c);
}

/* --- Listening -------------------------------------------------------------------------------- */

/* False: errno says why. */
static bool open_port(struct admin_port *p, const char *address, uint16_t number)
{
    if (listener_bind(&p->listener, address_of_text(address, number)) &&
        listen(p->listener.fd, 64) == 0)
        return true;
    int error = errno;
    listener_close(&p->listener);
    errno = error;
    return false;
}

/* Another node of this machine may have the port on loopback. */
static err_t listen_for_admin(struct admin_http *h, const struct config *c, struct fail *fail)
{
    if (!open_port(&h->ports[PORT_ADMIN], c->admin_address, c->admin_port))
        return fail_set(fail, ERR_IO,
                        "cannot listen on %s:%u (for nodetool and metrics): %s; --admin-port sets "
                        "another port, and 0 disables it",
                        c->admin_address, c->admin_port, strerror(errno));
    if (!address_is_loopback(c->admin_address) && !address_is_wildcard(c->admin_address) &&
        !open_port(&h->ports[PORT_LOOPBACK], "127.0.0.1", c->admin_port))
        log_warn("admin", "cannot listen on 127.0.0.1:%u: %s; nodetool needs -h %s", c->admin_port,
                 strerror(errno), c->admin_address);
    return OK;
}

/* The container image always asks for this port, and containers may share the network of their
 * host. So a node also starts without it. */
static void listen_for_probes(struct admin_http *h, const struct config *c)
{
    const char *all = strchr(c->listen_address, ':') ? "::" : "0.0.0.0";
    if (!open_port(&h->ports[PORT_PROBES], all, c->probe_port))
        log_error(
            "admin",
            "cannot listen on port %u (for probes): %s; --probe-port sets another port, and 0 "
            "disables it",
            c->probe_port, strerror(errno));
}

/* As for clients: who has a keystore that nobody asked for goes on without it. */
static err_t open_tls(struct admin_http *h, const struct config *c, struct fail *fail)
{
    h->tls_options = c->tls;
    h->tls_options.optional = true;
    h->tls_options.require_client_auth = false;
    err_t err = c->tls.enabled ? tls_files_open(&h->tls_options, &h->tls, fail) : OK;
    return c->tls.implied ? OK : err;
}

static void flush_nothing(void *ctx)
{
    (void)ctx;
}

static struct admin_http *http_new(void)
{
    struct admin_http *h = xcalloc(1, sizeof *h);
    for (size_t i = 0; i < PORTS; i++)
        h->ports[i] = (struct admin_port){{.component = "admin",
                                           .accepts_max = ACCEPT_MAX,
                                           .take = accept_client,
                                           .rank = LISTENER_ADMIN,
                                           .fd = -1},
                                          h};
    h->flush = flush_nothing;
    h->probes = (struct http_server){.has_only_probes = true, .put_start_step = start_step_put};
    list_init(&h->connections);
    return h;
}

err_t admin_http_new(const struct config *c, struct admin_http **out, struct fail *fail)
{
    *out = NULL;
    if (c->admin_port == 0 && c->probe_port == 0)
        return OK;
    struct admin_http *h = http_new();
    err_t err = open_tls(h, c, fail);
    if (err != OK) {
        admin_http_free(h);
        return err;
    }
    if (c->probe_port)
        listen_for_probes(h, c);
    *out = h;
    return OK;
}

struct admin_http *admin_http_borrow_probes(const struct admin_http *from)
{
    struct admin_http *h = http_new();
    listener_use(&h->ports[PORT_PROBES].listener, from->ports[PORT_PROBES].listener.fd);
    h->tls = from->tls;
    return h;
}

void admin_http_return_probes(struct admin_http *h)
{
    h->ports[PORT_PROBES].listener.fd = -1;
    h->tls = NULL;
    admin_http_free(h);
}

err_t admin_http_open(struct admin_http *h, const struct config *c, struct admin *admin,
                      void (*flush)(void *ctx), void *ctx, struct arena *arena, struct fail *fail)
{
    h->flush = flush;
    h->ctx = ctx;
    h->probes.admin = h->server.admin = admin;
    h->probes.put_start_step = NULL;
    h->server.token = h->token;
    h->server.hosts = host_names_of(c, c->admin_address, c->admin_port, arena);
    h->server.asks_readers = c->access.authenticates && !c->allow_open_access;
    if (c->admin_port == 0)
        return OK;
    TRY(listen_for_admin(h, c, fail));
    return draw_token(h, c->directory, arena, fail);
}

void admin_http_start(struct admin_http *h, struct ev_loop *ev, const struct now *now)
{
    h->ev = ev;
    h->now = now;
    for (size_t i = 0; i < PORTS; i++)
        if (h->ports[i].listener.fd >= 0)
            listener_start(&h->ports[i].listener, ev);
    list_for_each(it, &h->connections) watch(container_of(it, struct admin_connection, item));
    ev_timer_init(&h->token_timer, write_token_again, 1, 1);
    if (h->token_waits)
        ev_timer_start(ev, &h->token_timer);
    if (h->tls && h->server.admin) /* only the last loop watches the files */
        tls_files_watch(h->tls, ev);
}

void admin_http_leave_loop(struct admin_http *h)
{
    list_for_each_safe(it, tmp, &h->connections)
    {
        struct admin_connection *c = container_of(it, struct admin_connection, item);
        ev_io_stop(h->ev, &c->io);
        ev_timer_stop(h->ev, &c->timer);
        if (c->lingers)
            connection_end(c);
    }
    listener_stop(&h->ports[PORT_PROBES].listener);
}

err_t admin_http_reload_tls(struct admin_http *h, struct fail *fail)
{
    return h && h->tls ? tls_files_reload(h->tls, fail) : OK;
}

void admin_http_stop(struct admin_http *h)
{
    if (h == NULL)
        return;
    list_for_each_safe(it, tmp, &h->connections)
        connection_end(container_of(it, struct admin_connection, item));
    if (ev_is_active(&h->token_timer))
        ev_timer_stop(h->ev, &h->token_timer);
    for (size_t i = 0; i < PORTS; i++)
        listener_close(&h->ports[i].listener);
}

void admin_http_free(struct admin_http *h)
{
    if (h == NULL)
        return;
    admin_http_stop(h);
    tls_files_free(h->tls);
    free(h->buffer);
    free(h);
}
