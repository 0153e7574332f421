/* Clients' sockets: listening, accepting, reading into sessions, writing what they have to say. A
 * connection of DynamoDB's API takes the place of a session on its own port. */
#include "server/config/config_address.h"
#include "server/execute/admission.h"
#include "server/os/log.h"
#include "server/run/listener.h"
#include "server/run/owner_socket.h"
#include "server/run/stream.h"
#include "server/run/thread.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <unistd.h>

enum { LISTEN_BACKLOG = 4096 };
enum { READ_BYTES = 256 * 1024, ACCEPT_MAX = 64, READS_MAX = 8, PEERS_SWEEP_MIN = 1024 };
/* In one turn: one costs as much as a hundred reads, for which others would wait. */
enum { HANDSHAKES_MAX = 4 };
/* Of clients that are let go: how long one is waited for that takes nothing of its answers, and how
 * often they are looked at. */
enum { PATIENCE_US = 5 * 1000 * 1000, LOOK_US = 5 * 1000 };

/* How many connections one client has. Made, counted up and freed by the accepting thread; the
 * others only count down, and that is the last they do with it. */
struct peer {
    uint32_t connections; /* atomic */
    struct address address;
};

struct client_port {
    struct listener listener;
    struct server *server;
    bool shard_aware; /* the client's source port chooses the shard */
    bool is_dynamodb;
    /* Of the first port, for all: address_client() → struct peer; empty without a bound */
    struct map peers;
    size_t peers_sweep_at;
};

/* VERB_CONNECTION with what only this file knows. */
struct accepted {
    struct message_connection m;
    struct peer *peer;     /* or NULL */
    struct stream *stream; /* NULL: without TLS */
    bool is_owner, is_dynamodb;
};

struct connection {
    struct list link, socket; /* in thread.connections or thread.leaving; in thread.sockets */
    struct thread *thread;
    struct session *session; /* either this or the next is NULL */
    struct dynamodb_connection *dynamodb;
    struct stream *stream; /* NULL: without TLS */
    struct peer *peer;     /* or NULL */
    uint16_t shard;
    bool is_owner;
    bool leaves;  /* it gets the answers that are due to it, and is closed then: see let_go() */
    bool has_all; /* nothing more is sent to it */
    int fd;
    size_t untaken; /* bytes that its client had not taken at taken_at, when it last took some */
    struct mono_us taken_at;
    ev_io in, out;
};

/* Calls the function of that name of the connection's protocol. Unlike a table of callbacks, this
 * lets the compiler inline those of sessions. */
#define CLIENT(c, function, ...)                                    \
    ((c)->session ? session_##function((c)->session, ##__VA_ARGS__) \
                  : dynamodb_##function((c)->dynamodb, ##__VA_ARGS__))

static void listeners_pause(struct server *s);

static struct shard *shard_of(const struct connection *c)
{
    return &c->thread->server->machines.shards[c->shard];
}

static void connection_close(struct connection *c)
{
    struct server *s = c->thread->server;
    ev_io_stop(c->thread->ev, &c->in);
    ev_io_stop(c->thread->ev, &c->out);
    CLIENT(c, close);
    stream_free(c->stream);
    pthread_mutex_lock(&c->thread->sockets_lock);
    list_remove(&c->socket);
    pthread_mutex_unlock(&c->thread->sockets_lock);
    close(c->fd);
    if (c->is_owner)
        owner_socket_reserve(s->owner_socket);
    list_remove(&c->link);
    __atomic_sub_fetch(&s->shard_connections[c->shard], 1, __ATOMIC_RELAXED);
    __atomic_sub_fetch(&s->connections, 1, __ATOMIC_RELAXED);
    if (c->peer)
        __atomic_sub_fetch(&c->peer->connections, 1, __ATOMIC_RELEASE);
    free(c);
}

/* As send(2). */
static ssize_t put(struct connection *c, struct bytes b)
{
    if (__builtin_expect(c->stream != NULL, 0))
        return stream_send(c->stream, b);
    return send(c->fd, b.p, b.n, MSG_NOSIGNAL | MSG_DONTWAIT);
}

static ssize_t take_tls(struct connection *c)
{
    struct thread *t = c->thread;
    bool is_new = !stream_is_agreed(c->stream);
    if (is_new && t->handshakes_turn != ev_iteration(t->ev)) {
        t->handshakes_turn = ev_iteration(t->ev);
        t->handshakes = 0;
    }
    if (is_new && t->handshakes++ >= HANDSHAKES_MAX) {
        errno = EAGAIN; /* the socket stays readable: it comes up again in the next turn */
        return -1;
    }
    ssize_t n = stream_receive(c->stream, t->read_buffer, READ_BYTES);
    int error = errno;
    if (is_new && stream_is_agreed(c->stream))
        CLIENT(c, set_tls, stream_protocol(c->stream), stream_cipher(c->stream));
    if (stream_waits(c->stream))
        ev_io_start(t->ev, &c->out);
    errno = error;
    return n;
}

/* As recv(2), into the thread's buffer. */
static ssize_t receive_from_client(struct connection *c)
{
    if (__builtin_expect(c->stream != NULL, 0)) {
        if (!stream_is_plain(c->stream))
            return take_tls(c);
        stream_free(c->stream);
        c->stream = NULL;
    }
    return recv(c->fd, c->thread->read_buffer, READ_BYTES, MSG_DONTWAIT);
}

/* --- Letting clients go ----------------------------------------------------------------------- */

/* Whoever has asked gets his answer whole, and then the end of the stream. The socket stays open
 * until the client's machine has everything: to close one that still gets input throws away what
 * was sent by it. */
static void let_go(struct connection *c)
{
    if (c->leaves)
        return;
    struct thread *t = c->thread;
    c->leaves = true;
    c->taken_at = t->turn.now.mono;
    ev_io_stop(t->ev, &c->in);
    list_remove(&c->link);
    list_push_back(&t->leaving, &c->link);
    t->leaving_due = t->turn.now.mono;
}

static size_t count_untaken(struct connection *c)
{
    int queued = 0;
    size_t unsent = c->has_all ? 0 : CLIENT(c, output).n;
    if (ioctl(c->fd, SIOCOUTQ, &queued) != 0)
        queued = 0;
    if (c->has_all && queued > 0)
        queued--; /* the end of the stream: a client that is gone never takes it */
    return unsent + (c->stream && stream_waits(c->stream)) + (size_t)queued;
}

static void say_the_end(struct connection *c)
{
    stream_free(c->stream);
    c->stream = NULL;
    c->has_all = true;
    ev_io_stop(c->thread->ev, &c->out);
    (void)shutdown(c->fd, SHUT_WR);
}

/* True if it may be closed: its client has everything, or has taken nothing for too long. */
static bool has_left(struct connection *c)
{
    struct mono_us now = c->thread->turn.now.mono;
    bool is_answered = CLIENT(c, is_answered);
    if (is_answered && !c->has_all && CLIENT(c, output).n == 0 &&
        !(c->stream && stream_waits(c->stream)))
        say_the_end(c);
    size_t untaken = count_untaken(c);
    if (!is_answered || untaken < c->untaken)
        c->taken_at = now;
    c->untaken = untaken;
    return is_answered && (untaken == 0 || c->taken_at.us + PATIENCE_US <= now.us);
}

static void discard_input(struct connection *c)
{
    for (int i = 0; i < READS_MAX; i++)
        if (recv(c->fd, c->thread->read_buffer, READ_BYTES, MSG_DONTWAIT) <= 0)
            return;
}

void connections_see_off(struct thread *t)
{
    struct mono_us now = t->turn.now.mono;
    if (list_empty(&t->leaving))
        return;
    if (t->leaving_due.us <= now.us) {
        t->leaving_due.us = now.us + LOOK_US;
        list_for_each_safe(it, tmp, &t->leaving)
        {
            struct connection *c = container_of(it, struct connection, link);
            if (!has_left(c))
                continue;
            discard_input(c);
            connection_close(c);
        }
    }
    if (!list_empty(&t->leaving))
        turn_wake_at(&t->turn, t->leaving_due);
}

void connections_let_go(struct thread *t)
{
    list_for_each_safe(it, tmp, &t->connections) let_go(container_of(it, struct connection, link));
}

/* --- Reading, writing ------------------------------------------------------------------------- */

/* Writes what there is, and decides whether to go on reading. The connection may be gone
 * afterwards. */
static void connection_write(struct connection *c)
{
    struct bytes out = c->has_all ? BYTES_NULL : CLIENT(c, output);
    while (out.n || (c->stream && stream_waits(c->stream))) {
        ssize_t n = put(c, out);
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0) {
            if (errno != EAGAIN) {
                connection_close(c);
                return;
            }
            break;
        }
        CLIENT(c, sent, (size_t)n);
        out = CLIENT(c, output);
    }
    bool waits = out.n || (c->stream && stream_waits(c->stream));
    if (waits)
        ev_io_start(c->thread->ev, &c->out);
    else
        ev_io_stop(c->thread->ev, &c->out);
    if (CLIENT(c, is_over)) {
        connection_close(c);
        return;
    }
    if (CLIENT(c, is_closing))
        let_go(c);
    if (!c->leaves && c->session)
        session_resume(
            c->session); /* what it answers is seen to in this very loop: see connections_write() */
    if (!c->leaves && CLIENT(c, wants_input))
        ev_io_start(c->thread->ev, &c->in);
    else
        ev_io_stop(c->thread->ev, &c->in);
}

/* Returns the next connection of a shard that has something to be seen to, or NULL. */
static struct connection *next_output(struct shard *shard)
{
    struct session *s = session_next_output(&shard->sessions);
    struct dynamodb_connection *d = s ? NULL : dynamodb_next_output(&shard->dynamodb);
    return s ? session_driver(s) : d ? dynamodb_driver(d) : NULL;
}

void connections_write(struct thread *t)
{
    for (uint32_t i = 0; i < t->turn.awake_count; i++) {
        struct coord_metrics *m = &t->turn.awake[i]->host.coord.metrics;
        for (struct connection *c; (c = next_output(t->turn.awake[i]));)
            connection_write(c);
        /* Calls of DynamoDB's API end in next_output(), after the turn has settled its notes. */
        if (m->notes_count)
            metrics_settle(m, t->turn.clock(&t->turn));
    }
}

void connections_drop_answered(struct thread *t)
{
    for (uint32_t i = 0; i < t->turn.awake_count; i++)
        for (struct connection *c; (c = next_output(t->turn.awake[i]));) {
            if (c->is_owner)
                connection_write(c);
            else
                connection_close(c);
        }
}

static void on_writable(struct ev_loop *ev, ev_io *w, int events)
{
    (void)ev;
    (void)events;
    struct connection *c = w->data;
    turn_awake(&c->thread->turn, shard_of(c));
    CLIENT(c, touch_output); /* not yet: see end_turn_loop() */
}

static void on_readable(struct ev_loop *ev, ev_io *w, int events)
{
    (void)events;
    struct connection *c = w->data;
    struct thread *t = c->thread;
    struct shard *s = shard_of(c);
    turn_awake(&t->turn, s);
    for (int i = 0; i < READS_MAX; i++) {
        ssize_t n = receive_from_client(c);
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0 && errno == EAGAIN)
            return;
        if (n <= 0) {
            connection_close(c);
            return;
        }
        /* The clock is read after the bytes: a client that had an answer from another shard and
         * writes again now must get a later timestamp, however long this turn has been going on. */
        t->turn.now = thread_clocks();
        shard_begin_turn(s, t->turn.now);
        CLIENT(c, receive, bytes_of(t->read_buffer, (size_t)n));
        if (!CLIENT(c, wants_input)) {
            ev_io_stop(ev, &c->in);
            CLIENT(c, touch_output);
            return;
        }
        if (n < READ_BYTES)
            return;
    }
}

/* It was accepted before this loop heard that clients are to go. */
static void refuse(struct server *s, struct message_connection *x)
{
    struct peer *peer = container_of(x, struct accepted, m)->peer;
    stream_free(container_of(x, struct accepted, m)->stream);
    close(x->fd);
    __atomic_sub_fetch(&s->shard_connections[x->head.to], 1, __ATOMIC_RELAXED);
    __atomic_sub_fetch(&s->connections, 1, __ATOMIC_RELAXED);
    if (peer)
        __atomic_sub_fetch(&peer->connections, 1, __ATOMIC_RELEASE);
}

void connections_accept_fd(struct thread *t, struct message *m)
{
    struct message_connection *x = container_of(m, struct message_connection, head);
    if (t->clients_off || t->closing) {
        refuse(t->server, x);
        message_free(m);
        return;
    }
    struct connection *c = xcalloc(1, sizeof *c);
    c->thread = t;
    c->fd = x->fd;
    c->peer = container_of(x, struct accepted, m)->peer;
    c->stream = container_of(x, struct accepted, m)->stream;
    c->shard = m->to;
    if (container_of(x, struct accepted, m)->is_dynamodb) {
        c->dynamodb = dynamodb_open(&shard_of(c)->dynamodb, x->address, x->port, c);
    } else {
        c->session = session_open(&shard_of(c)->sessions, x->address, x->port);
        session_set_driver(c->session, c);
    }
    c->is_owner = container_of(x, struct accepted, m)->is_owner;
    if (c->is_owner)
        session_set_owner(c->session);
    ev_io_init(&c->in, on_readable, c->fd, EV_READ);
    ev_io_init(&c->out, on_writable, c->fd, EV_WRITE);
    c->in.data = c->out.data = c;
    list_push_back(&t->connections, &c->link);
    pthread_mutex_lock(&t->sockets_lock);
    list_push_back(&t->sockets, &c->socket);
    pthread_mutex_unlock(&t->sockets_lock);
    if (t->read_buffer == NULL)
        t->read_buffer = xmalloc(READ_BYTES);
    ev_io_start(t->ev, &c->in);
    message_free(m);
}

void connections_close_all(struct thread *t)
{
    connections_let_go(t);
    list_for_each_safe(it, tmp, &t->leaving)
        connection_close(container_of(it, struct connection, link));
}

/* The sockets stay the loop's, which closes them if it ever goes on. */
void connections_give_up(struct thread *t, bool is_stuck)
{
    if (is_stuck == __atomic_load_n(&t->is_given_up, __ATOMIC_RELAXED) ||
        pthread_mutex_trylock(&t->sockets_lock) != 0)
        return;
    __atomic_store_n(&t->is_given_up, is_stuck, __ATOMIC_RELAXED);
    if (is_stuck) {
        log_warn("transport", "loop-%u is stuck: its clients lose their connections",
                 t->turn.thread);
        list_for_each(it, &t->sockets)
        {
            (void)shutdown(container_of(it, struct connection, socket)->fd, SHUT_RDWR);
        }
    }
    pthread_mutex_unlock(&t->sockets_lock);
}

void connections_serve(struct thread *t, bool on, bool force)
{
    if (t->clients_off == !on || t->closing)
        return;
    t->clients_off = !on;
    if (t->turn.thread == 0 && t->server->open) {
        if (on)
            listeners_start(t->server);
        else
            listeners_pause(t->server);
    }
    if (on)
        return;
    if (force)
        connections_close_all(t);
    else
        connections_let_go(t);
}

/* --- Accepting -------------------------------------------------------------------------------- */

/* Port 9042: the shard with the fewest connections. The shard-aware port: source port mod shards,
 * as shard-aware drivers choose it. */
static uint16_t choose_shard(struct server *s, bool shard_aware, uint16_t source_port)
{
    uint16_t shards = s->node.topology.shards;
    if (shard_aware)
        return source_port % shards;
    uint16_t best = 0;
    for (uint16_t i = 1; i < shards; i++)
        if (__atomic_load_n(&s->shard_connections[i], __ATOMIC_RELAXED) <
            __atomic_load_n(&s->shard_connections[best], __ATOMIC_RELAXED))
            best = i;
    return best;
}

/* Frees those without a connection, when there are twice as many as were left the last time. */
static void sweep_peers(struct client_port *l)
{
    if (l->peers.count < l->peers_sweep_at)
        return;
    struct map_slot *slot;
    for (size_t i = 0; (slot = map_next(&l->peers, &i));) {
        struct peer *p = slot->value;
        /* Pairs with the release by the loop that closed the last one, which is done with p. */
        if (__atomic_load_n(&p->connections, __ATOMIC_ACQUIRE))
            continue;
        map_del(&l->peers, slot->key);
        free(p);
    }
    l->peers_sweep_at = l->peers.count < PEERS_SWEEP_MIN / 2 ? PEERS_SWEEP_MIN : 2 * l->peers.count;
}

static struct peer *find_peer(struct client_port *l, const struct sockaddr_storage *from)
{
    struct address address = address_of_socket(from);
    struct peer *p = map_get(&l->peers, address_client(&address));
    if (p)
        return p;
    sweep_peers(l);
    p = xcalloc(1, sizeof *p);
    p->address = address;
    map_put(&l->peers, address_client(&p->address), p);
    return p;
}

/* Whether another connection is within native_transport_max_concurrent_connections and ..._per_ip;
 * then it is counted. */
static bool admit(struct server *s, const struct sockaddr_storage *from, struct peer **peer)
{
    uint32_t max = s->config->connections_max, max_per_ip = s->config->connections_per_ip_max;
    *peer = NULL;
    if (max && __atomic_load_n(&s->connections, __ATOMIC_RELAXED) >= max) {
        admission_note(s->node.limits.admission, SHORT_OF_CONNECTIONS, thread_clocks().mono);
        return false;
    }
    if (max_per_ip) {
        struct peer *p = find_peer(&s->listeners[0], from);
        if (__atomic_load_n(&p->connections, __ATOMIC_RELAXED) >= max_per_ip)
            return false;
        __atomic_add_fetch(&p->connections, 1, __ATOMIC_RELAXED);
        *peer = p;
    }
    __atomic_add_fetch(&s->connections, 1, __ATOMIC_RELAXED);
    return true;
}

/* Gives the socket to its shard's loop. */
static void send_accepted(struct server *s, struct message_connection *m, uint16_t shard)
{
    __atomic_add_fetch(&s->shard_connections[shard], 1, __ATOMIC_RELAXED);
    m->head = (struct message){.to = shard, .verb = VERB_CONNECTION};
    struct message_queue q = {0};
    message_push(&q, &m->head);
    struct thread *t = server_thread_of(s, shard);
    mailbox_push(&t->mailbox, &q);
    thread_wake(t);
}

void connections_take_owner(struct server *s, int fd)
{
    struct accepted *accepted = xcalloc(1, sizeof *accepted);
    accepted->is_owner = true;
    accepted->m.fd = fd;
    snprintf(accepted->m.address, sizeof accepted->m.address, "127.0.0.1");
    __atomic_add_fetch(&s->connections, 1, __ATOMIC_RELAXED);
    send_accepted(s, &accepted->m, choose_shard(s, false, 0));
}

static void note_refusal(struct listener *listener)
{
    struct server *s = container_of(listener, struct client_port, listener)->server;
    admission_note(s->node.limits.admission, SHORT_OF_DESCRIPTORS, thread_clocks().mono);
}

static void hand_over(struct listener *listener, int fd, const struct sockaddr_storage *from)
{
    struct client_port *l = container_of(listener, struct client_port, listener);
    struct server *s = l->server;
    struct peer *peer;
    uint16_t shard = choose_shard(s, l->shard_aware, address_of_socket(from).port);
    if (__atomic_load_n(&server_thread_of(s, shard)->is_given_up, __ATOMIC_RELAXED) ||
        !admit(s, from, &peer)) {
        close(fd);
        return;
    }
    struct accepted *accepted = xcalloc(1, sizeof *accepted);
    accepted->peer = peer;
    accepted->is_dynamodb = l->is_dynamodb;
    if (s->tls)
        accepted->stream = stream_open(s->tls, fd, address_of_socket(from));
    struct message_connection *m = &accepted->m;
    m->fd = fd;
    if (from->ss_family == AF_INET6) {
        const struct sockaddr_in6 *a = (const void *)from;
        inet_ntop(AF_INET6, &a->sin6_addr, m->address, sizeof m->address);
        m->port = ntohs(a->sin6_port);
    } else {
        const struct sockaddr_in *a = (const void *)from;
        inet_ntop(AF_INET, &a->sin_addr, m->address, sizeof m->address);
        m->port = ntohs(a->sin_port);
    }
    int one = 1;
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
    setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &one, sizeof one);
    send_accepted(s, m, shard);
}

static err_t listen_on(struct server *s, struct client_port *l, const char *address, uint16_t port,
                       struct fail *fail)
{
    struct address at = address_of_text(address, port);
    if (address_is_none(at))
        return fail_set(fail, ERR_CONFIG, "rpc_address: \"%s\" is not an IPv4 or IPv6 address",
                        address);
    l->server = s;
    l->listener = (struct listener){.component = "transport",
                                    .accepts_max = ACCEPT_MAX,
                                    .take = hand_over,
                                    .rank = LISTENER_CLIENTS,
                                    .refused = note_refusal};
    if (listener_bind(&l->listener, at))
        return OK;
    err_t err =
        l->listener.fd < 0
            ? fail_set(fail, ERR_IO, "cannot create a socket: %s", strerror(errno))
            : fail_set(fail, ERR_IO, "cannot listen on %s:%u: %s", address, port, strerror(errno));
    listener_close(&l->listener);
    return err;
}

err_t listeners_open(struct server *s, struct fail *fail)
{
    const struct config *c = s->config;
    s->listeners = xcalloc(3, sizeof *s->listeners);
    s->listeners[0].peers_sweep_at = PEERS_SWEEP_MIN;
    uint64_t *seed = &s->listeners[0].peers.seed; /* addresses come from outside */
    if (getrandom(seed, sizeof *seed, 0) != sizeof *seed)
        return fail_set(fail, ERR_IO, "cannot get random bytes from the operating system");
    const uint16_t ports[] = {c->native_transport_port, c->native_shard_aware_transport_port,
                              c->dynamodb_port};
    for (size_t i = 0; i < sizeof ports / sizeof *ports; i++) {
        struct client_port *l = &s->listeners[s->listeners_count];
        if (i > 0 && ports[i] == 0)
            continue;
        TRY(listen_on(s, l, c->rpc_address, ports[i], fail));
        l->shard_aware = i == 1;
        l->is_dynamodb = i == 2;
        s->listeners_count++;
    }
    return OK;
}

void listeners_start(struct server *s)
{
    for (size_t i = 0; i < s->listeners_count; i++) {
        /* Another process may have bound it too, while neither listened. */
        if (listen(s->listeners[i].listener.fd, LISTEN_BACKLOG) != 0)
            server_die("start", "cannot listen for clients: another process has taken the port");
        listener_start(&s->listeners[i].listener, s->threads[0].ev);
    }
}

/* Connections are refused, though the port stays ours: a socket that was shut down can listen
 * again. */
static void listeners_pause(struct server *s)
{
    listeners_stop(s);
    for (size_t i = 0; i < s->listeners_count; i++)
        if (shutdown(s->listeners[i].listener.fd, SHUT_RD) != 0)
            log_warn("transport", "cannot stop listening: %s", strerror(errno));
}

void listeners_stop(struct server *s)
{
    for (size_t i = 0; i < s->listeners_count; i++)
        listener_stop(&s->listeners[i].listener);
}

void listeners_close(struct server *s)
{
    for (size_t i = 0; i < s->listeners_count; i++)
        listener_close(&s->listeners[i].listener);
    struct map_slot *slot;
    for (size_t i = 0; (slot = map_next(&s->listeners[0].peers, &i));)
        free(slot->value);
    map_free(&s->listeners[0].peers);
    free(s->listeners);
    s->listeners = NULL;
    s->listeners_count = 0;
}
