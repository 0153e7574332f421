/* Connections between nodes: see internode.h, and internode_keys.h for whom they are with. */
#include "server/run/internode.h"

#include "cql/base/list.h"
#include "server/execute/newcomers.h"
#include "server/os/log.h"
#include "server/run/internode_keys.h"
#include "server/run/private_routes.h"
#include "server/run/socket_address.h"
#include "server/run/stream.h"

#include <errno.h>
#include <ev.h>
#include <linux/tcp.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

enum { READ_BYTES = 256 * 1024, READS_MAX = 8, USER_TIMEOUT_MS = 30000, LOG_AGAIN_US = 10000000 };
/* In one turn: a handshake takes as long as a hundred messages. */
enum { HANDSHAKES_MAX = 4 };

struct internode {
    struct internode_options o;
    struct lane *lane;
    struct list connections;
    struct newcomers newcomers; /* of these: peers that dialled, and whose handshake goes on */
    ev_timer timer;
    struct mono_us timer_at;
    uint8_t *read_buffer;
    struct mono_us log_again; /* when a failure is worth a line again */
    uint64_t log_held_back;
    bool stopping;
    /* What was in force when links were looked at last. */
    const void *keys_seen;
    bool was_closed;
    bool has_retired; /* some connection may be waiting for its last answer */
    uint32_t handshakes, handshakes_turn;
};

/* On its way to a connection that the lane may use. */
enum progress {
    PROGRESS_CONNECTING,
    PROGRESS_AGREEING, /* on keys: the side that dials by TLS */
    PROGRESS_DONE,
};

struct connection {
    struct list item;
    struct internode *n;
    struct link *link;
    struct stream *stream; /* NULL: without TLS */
    int fd;
    enum progress progress;
    bool tries_tls, is_retired;
    struct newcomer newcomer;
    ev_io in, out;
};

/* Gives on what the lane said. */
static void deliver(struct internode *n, struct message_queue *q)
{
    if (q->head)
        n->o.deliver(n->o.ctx, q);
}

static struct now now_of(const struct internode *n)
{
    return *n->o.now;
}

/* A timer that fires too early does no harm: it is set anew only when it would fire too late. */
static void arm_timer(struct internode *n)
{
    struct mono_us due = lane_deadline(n->lane);
    if (due.us >= n->timer_at.us)
        return;
    n->timer_at = due;
    int64_t left = due.us - now_of(n).mono.us;
    ev_timer_stop(n->o.ev, &n->timer);
    ev_timer_set(&n->timer, left > 0 ? (double)left / 1e6 : 0.0, 0.0);
    ev_timer_start(n->o.ev, &n->timer);
}

static void on_timer(struct ev_loop *ev, ev_timer *w, int events)
{
    (void)ev;
    (void)events;
    struct internode *n = w->data;
    struct message_queue q = {0};
    n->timer_at = MONO_NEVER;
    lane_tick(n->lane, now_of(n), &q);
    deliver(n, &q);
    arm_timer(n);
}

struct internode *internode_new(const struct internode_options *o)
{
    struct internode *n = xcalloc(1, sizeof *n);
    n->o = *o;
    n->lane = lane_new(&o->lane);
    n->timer_at = MONO_NEVER;
    n->read_buffer = xmalloc(READ_BYTES);
    list_init(&n->connections);
    newcomers_init(&n->newcomers, o->newcomers_max);
    ev_timer_init(&n->timer, on_timer, 0, 0);
    /* A thread that was kept from running looks at its sockets before it gives up on them. */
    ev_set_priority(&n->timer, -1);
    n->timer.data = n;
    return n;
}

void internode_free(struct internode *n)
{
    if (n == NULL)
        return;
    ensure(list_empty(&n->connections));
    ev_timer_stop(n->o.ev, &n->timer);
    lane_free(n->lane);
    free(n->read_buffer);
    free(n);
}

/* --- Connections ------------------------------------------------------------------------------ */

int64_t internode_round_trip_us(const struct internode *n, const struct uuid *host_id)
{
    list_for_each(it, &n->connections)
    {
        const struct connection *c = container_of(it, struct connection, item);
        struct tcp_info info = {0};
        socklen_t size = sizeof info;
        struct uuid peer = link_peer_id(c->link);
        if (uuid_equal(&peer, host_id) &&
            getsockopt(c->fd, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 && info.tcpi_min_rtt != 0 &&
            info.tcpi_min_rtt != UINT32_MAX)
            return info.tcpi_min_rtt;
    }
    return -1;
}

/* Peers that are down are dialled again and again: a line now and then says so. */
static void log_failure(struct internode *n, const struct link *link, struct bytes why)
{
    if (why.n == 0 || n->stopping)
        return;
    struct mono_us now = now_of(n).mono;
    if (now.us < n->log_again.us) {
        n->log_held_back++;
        return;
    }
    char peer[ADDRESS_TEXT_MAX] = "a peer";
    if (!address_is_none(link_peer(link)))
        address_format(link_peer(link), peer);
    log_warn("internode", "the connection with %s failed: %.*s%s", peer, BYTES_FMT(why),
             n->log_held_back ? " (and others before it)" : "");
    n->log_held_back = 0;
    n->log_again.us = now.us + LOG_AGAIN_US;
}

static void connection_close(struct connection *c, bool refused)
{
    struct internode *n = c->n;
    struct message_queue q = {0};
    ev_io_stop(n->o.ev, &c->in);
    ev_io_stop(n->o.ev, &c->out);
    stream_free(c->stream);
    close(c->fd);
    list_remove(&c->item);
    newcomers_remove(&n->newcomers, &c->newcomer);
    log_failure(n, c->link, link_why(c->link));
    lane_broke(n->lane, now_of(n), c->link, refused, &q);
    free(c);
    deliver(n, &q);
}

/* As send(2). */
static ssize_t put(struct connection *c, struct bytes b)
{
    if (c->stream)
        return stream_send(c->stream, b);
    return send(c->fd, b.p, b.n, MSG_NOSIGNAL | MSG_DONTWAIT);
}

/* Closes a connection that has broken. A wrong key makes the TLS handshake fail with an error on
 * both sides, whereas a peer that stops only closes its socket. */
static void close_failed(struct connection *c)
{
    if (c->stream && !stream_is_agreed(c->stream) && link_state(c->link) != LINK_CLOSED) {
        const char *why = stream_why(c->stream);
        char text[200] = "the peer closed it before the handshake was complete";
        if (why)
            snprintf(text, sizeof text,
                     "TLS failed: %s (do both nodes have the same internode.key?)", why);
        link_close(c->link, text);
    }
    connection_close(c, false);
}

static void watch(struct connection *c, ev_io *w, bool on)
{
    if (on)
        ev_io_start(c->n->o.ev, w);
    else
        ev_io_stop(c->n->o.ev, w);
}

/* Until the lane may use it: sends what TLS has to say. */
static void go_on_agreeing(struct connection *c)
{
    if (link_state(c->link) == LINK_CLOSED) {
        connection_close(c, false);
        return;
    }
    if (c->progress != PROGRESS_AGREEING)
        return;
    (void)stream_send(c->stream, BYTES_NULL); /* a failure shows when it is read */
    watch(c, &c->out, stream_waits(c->stream));
    watch(c, &c->in, true);
}

/* Writes what there is, and decides whether to go on reading. The connection may be gone
 * afterwards. */
static void connection_write(struct connection *c)
{
    struct internode *n = c->n;
    if (c->progress != PROGRESS_DONE) {
        go_on_agreeing(c);
        return;
    }
    struct bytes out = link_output(c->link, now_of(n));
    while (out.n || (c->stream && stream_waits(c->stream))) {
        ssize_t sent = put(c, out);
        if (sent < 0 && errno == EINTR)
            continue;
        if (sent < 0 && errno == EAGAIN)
            break;
        if (sent < 0) {
            close_failed(c);
            return;
        }
        if (sent)
            link_sent(c->link, (size_t)sent);
        if (c->stream == NULL && (size_t)sent < out.n)
            break;
        out = link_output(c->link, now_of(n));
    }
    bool waits = out.n || (c->stream && stream_waits(c->stream));
    watch(c, &c->out, waits);
    if (!waits && link_state(c->link) == LINK_CLOSED) {
        connection_close(c, false);
        return;
    }
    watch(c, &c->in, lane_wants_input(n->lane, c->link));
}

static void connected(struct connection *c)
{
    c->progress = PROGRESS_DONE;
    lane_connected(c->n->lane, now_of(c->n), c->link);
    connection_write(c);
}

static bool redial_in_clear(struct connection *c);

static ssize_t take_tls(struct connection *c)
{
    struct internode *n = c->n;
    bool is_new = !stream_is_agreed(c->stream);
    if (is_new && n->handshakes_turn != ev_iteration(n->o.ev)) {
        n->handshakes_turn = ev_iteration(n->o.ev);
        n->handshakes = 0;
    }
    if (is_new && n->handshakes++ >= HANDSHAKES_MAX) {
        errno = EAGAIN; /* the socket stays readable: it comes up again in the next turn */
        return -1;
    }
    ssize_t got = stream_receive(c->stream, n->read_buffer, READ_BYTES);
    int error = errno;
    if (stream_waits(c->stream))
        watch(c, &c->out, true);
    errno = error;
    return got;
}

static ssize_t receive_from_node(struct connection *c)
{
    return c->stream ? take_tls(c) : recv(c->fd, c->n->read_buffer, READ_BYTES, MSG_DONTWAIT);
}

static void on_readable(struct ev_loop *ev, ev_io *w, int events)
{
    (void)events;
    struct connection *c = w->data;
    struct internode *n = c->n;
    struct message_queue q = {0};
    bool sound = true;
    for (int i = 0; i < READS_MAX && sound; i++) {
        ssize_t got = receive_from_node(c);
        if (got < 0 && errno == EINTR)
            continue;
        if (got < 0 && errno == EAGAIN)
            break;
        sound = got > 0 && lane_receive(n->lane, now_of(n), c->link,
                                        bytes_of(n->read_buffer, (size_t)got), &q);
        if (sound && !lane_wants_input(n->lane, c->link)) {
            ev_io_stop(ev, &c->in);
            break;
        }
        if (got < READ_BYTES)
            break;
    }
    if (link_state(c->link) == LINK_OPEN)
        newcomers_remove(&n->newcomers, &c->newcomer);
    deliver(n, &q);
    if (sound && c->progress == PROGRESS_AGREEING && stream_is_agreed(c->stream))
        connected(c);
    else if (!sound && !redial_in_clear(c))
        close_failed(c);
    arm_timer(n);
}

/* The socket is connected: by TLS there is more to be done before the lane may use it. */
static void reached(struct connection *c)
{
    struct internode *n = c->n;
    if (!c->tries_tls) {
        connected(c);
        return;
    }
    struct buf head = {0};
    link_begin_tls(c->link, now_of(n));
    link_put_tls_head(c->link, &head);
    c->stream = stream_with_node(internode_keys_context(n->o.keys), c->fd, link_peer(c->link), true,
                                 buf_bytes(&head));
    buf_free(&head);
    c->progress = PROGRESS_AGREEING;
    go_on_agreeing(c);
}

static void on_writable(struct ev_loop *ev, ev_io *w, int events)
{
    (void)ev;
    (void)events;
    struct connection *c = w->data;
    if (c->progress != PROGRESS_CONNECTING) {
        connection_write(c);
        return;
    }
    int err = 0;
    socklen_t size = sizeof err;
    if (getsockopt(c->fd, SOL_SOCKET, SO_ERROR, &err, &size) != 0)
        err = errno;
    ev_io_stop(ev, w);
    if (err)
        connection_close(c, err == ECONNREFUSED || err == ECONNRESET);
    else
        reached(c);
}

static void take_socket(struct connection *c, int fd)
{
    int one = 1, idle_s = 60, timeout_ms = USER_TIMEOUT_MS;
    c->fd = fd;
    ev_io_init(&c->in, on_readable, fd, EV_READ);
    ev_io_init(&c->out, on_writable, fd, EV_WRITE);
    c->in.data = c->out.data = c;
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
    setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &one, sizeof one);
    setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &idle_s, sizeof idle_s);
    setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &timeout_ms, sizeof timeout_ms);
}

static struct connection *connection_new(struct internode *n, struct link *link, int fd)
{
    struct connection *c = xcalloc(1, sizeof *c);
    c->n = n;
    c->link = link;
    take_socket(c, fd);
    list_push_back(&n->connections, &c->item);
    lane_set_driver(link, c);
    return c;
}

static enum internode_trust trust_of(const struct internode *n)
{
    return n->o.keys ? internode_keys_trust(n->o.keys) : INTERNODE_OPEN;
}

static struct address peer_of(int fd)
{
    struct sockaddr_storage a = {0};
    socklen_t size = sizeof a;
    if (getpeername(fd, (struct sockaddr *)&a, &size) != 0)
        return (struct address){0};
    return address_of_socket(&a);
}

/* What a peer says in clear is in the socket still. */
void internode_adopt(struct internode *n, int fd)
{
    uint8_t head[LINK_HELLO_HEAD];
    uint16_t lane = 0;
    ssize_t got = recv(fd, head, sizeof head, MSG_PEEK | MSG_DONTWAIT);
    struct bytes said = bytes_of(head, got > 0 ? (size_t)got : 0);
    bool is_tls = link_hello_is_tls(said);
    bool knows_tls = n->o.keys && internode_keys_context(n->o.keys);
    struct link *link = is_tls && !knows_tls ? NULL : lane_accept(n->lane, now_of(n));
    if (link == NULL) {
        close(fd);
        return;
    }
    struct connection *c = connection_new(n, link, fd);
    c->progress = PROGRESS_DONE;
    if (link_hello_lane(said, &lane))
        link_expect_lane(link, lane);
    if (is_tls) {
        link_begin_tls(link, now_of(n));
        (void)!recv(fd, head, sizeof head, MSG_DONTWAIT);
        c->stream =
            stream_with_node(internode_keys_context(n->o.keys), fd, peer_of(fd), false, BYTES_NULL);
    } else if (trust_of(n) == INTERNODE_CLOSED) {
        link_refuse_clear(link);
    }
    ev_io_start(n->o.ev, &c->in);
    arm_timer(n);
    struct address from = peer_of(fd);
    struct newcomer *other = newcomers_add(&n->newcomers, &c->newcomer, address_client(&from));
    if (other)
        connection_close(container_of(other, struct connection, newcomer), false);
}

static bool is_wildcard(struct address a)
{
    static const uint8_t zeros[16];
    return memcmp(a.ip, zeros, sizeof zeros) == 0;
}

/* So that a peer sees the address that it knows: where a machine has several. */
static void bind_to(int fd, struct address from, struct address to)
{
    if (address_is_none(from) || is_wildcard(from) || from.ip_bytes != to.ip_bytes)
        return;
    struct sockaddr_storage a;
    from.port = 0;
    socklen_t size = socket_address(from, &a);
    int one = 1;
    setsockopt(fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, &one, sizeof one);
    if (bind(fd, (struct sockaddr *)&a, size) != 0)
        log_debug("internode", "cannot connect from the listen address: %s", strerror(errno));
}

static struct address address_to_dial(const struct internode *n, const struct link *link)
{
    return private_routes_find(n->o.routes, link_peer(link));
}

static int new_socket(const struct internode *n, struct address to)
{
    struct sockaddr_storage a;
    int fd = socket_address(to, &a)
                 ? socket(a.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0)
                 : -1;
    if (fd >= 0)
        bind_to(fd, n->o.bind, to);
    return fd;
}

static void begin_connect(struct connection *c, struct address to)
{
    struct sockaddr_storage a;
    socklen_t size = socket_address(to, &a);
    if (connect(c->fd, (struct sockaddr *)&a, size) == 0) {
        reached(c);
    } else if (errno == EINPROGRESS) {
        c->progress = PROGRESS_CONNECTING;
        watch(c, &c->out, true);
    } else {
        connection_close(c, errno == ECONNREFUSED);
    }
}

static void dial(struct internode *n, struct link *link)
{
    bool tries_tls = trust_of(n) != INTERNODE_OPEN;
    struct address to = address_to_dial(n, link);
    int fd = tries_tls && internode_keys_context(n->o.keys) == NULL ? -1 : new_socket(n, to);
    if (fd < 0) {
        struct message_queue q = {0};
        lane_broke(n->lane, now_of(n), link, false, &q);
        deliver(n, &q);
        return;
    }
    struct connection *c = connection_new(n, link, fd);
    c->tries_tls = tries_tls;
    begin_connect(c, to);
}

/* The peer has no key, or is of a version without TLS: it has closed the connection. While such
 * nodes are taken they are dialled as they want it. */
static bool redial_in_clear(struct connection *c)
{
    if (c->progress != PROGRESS_AGREEING || trust_of(c->n) != INTERNODE_EITHER ||
        link_state(c->link) == LINK_CLOSED)
        return false;
    struct address to = address_to_dial(c->n, c->link);
    int fd = new_socket(c->n, to);
    if (fd < 0)
        return false;
    watch(c, &c->in, false);
    watch(c, &c->out, false);
    stream_free(c->stream);
    close(c->fd);
    c->stream = NULL;
    c->tries_tls = false;
    take_socket(c, fd);
    begin_connect(c, to);
    return true;
}

/* Whether c could not be made any more. */
static bool is_outdated(const struct connection *c)
{
    if (c->stream == NULL)
        return c->n->was_closed && !c->tries_tls;
    return stream_is_agreed(c->stream) &&
           !internode_keys_know(c->n->o.keys, stream_peer(c->stream));
}

static void retire(struct connection *c)
{
    struct internode *n = c->n;
    c->is_retired = n->has_retired = true;
    lane_retire(n->lane, c->link);
    if (!lane_wants_input(n->lane, c->link))
        watch(c, &c->in, false);
}

static void close_retired(struct internode *n)
{
    n->has_retired = false;
    list_for_each_safe(it, tmp, &n->connections)
    {
        struct connection *c = container_of(it, struct connection, item);
        if (lane_is_done_with(c->link) && !(c->stream && stream_waits(c->stream)))
            connection_close(c, false);
        else
            n->has_retired |= c->is_retired;
    }
}

/* After the key was changed, and once nobody is taken without TLS: whoever showed a certificate
 * that is good no more is not listened to any longer, nor who came in clear. This node's own
 * connections are all made anew after a change, so that no peer will have to refuse them. */
static void look_at_peers(struct internode *n)
{
    const void *keys = n->o.keys ? internode_keys_context(n->o.keys) : NULL;
    bool closed = trust_of(n) == INTERNODE_CLOSED;
    if (keys == n->keys_seen && closed == n->was_closed)
        return;
    bool has_changed = n->keys_seen && keys != n->keys_seen;
    n->keys_seen = keys;
    n->was_closed = closed;
    list_for_each_safe(it, tmp, &n->connections)
    {
        struct connection *c = container_of(it, struct connection, item);
        if (is_outdated(c) || (has_changed && c->tries_tls))
            retire(c);
    }
}

/* --- What the thread calls -------------------------------------------------------------------- */

struct lane *internode_lane(const struct internode *n)
{
    return n->lane;
}

void internode_end_turn(struct internode *n)
{
    struct link *link;
    look_at_peers(n);
    while ((link = lane_next_dial(n->lane, now_of(n))))
        dial(n, link);
    while ((link = lane_next_output(n->lane)))
        if (lane_driver(link))
            connection_write(lane_driver(link));
    if (__builtin_expect(n->has_retired, 0))
        close_retired(n);
    arm_timer(n);
}

void internode_stop(struct internode *n)
{
    struct message_queue q = {0};
    n->stopping = true;
    lane_shut(n->lane, now_of(n), &q);
    deliver(n, &q);
    list_for_each_safe(it, tmp, &n->connections)
        connection_close(container_of(it, struct connection, item), false);
}
