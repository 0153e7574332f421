/* Connecting: every address of the name in turn, and at each the socket, TLS and the machine's
 * start-up, again with a lower protocol version when the server says that it knows none as high.
 * What went wrong at each address is collected in the words of the Python driver, because that is
 * what users of cqlsh and their scripts know. */
#include "client/io/net_priv.h"
#include "client/io/tls.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

/* --- texts ------------------------------------------------------------------------------------ */

/* text as Python's repr() writes it. */
static void put_repr(struct buf *out, struct bytes text)
{
    bool single = text.n && memchr(text.p, '\'', text.n),
         twice = text.n && memchr(text.p, '"', text.n);
    char quote = single && !twice ? '"' : '\'';
    buf_u8(out, (uint8_t)quote);
    for (size_t i = 0; i < text.n; i++) {
        uint8_t ch = text.p[i];
        if (ch == '\\' || ch == quote)
            buf_printf(out, "\\%c", ch);
        else if (ch == '\n')
            buf_put_str(out, "\\n");
        else if (ch == '\r' || ch == '\t')
            buf_put_str(out, ch == '\r' ? "\\r" : "\\t");
        else if (ch < 0x20 || ch == 0x7f)
            buf_printf(out, "\\x%02x", ch);
        else
            buf_u8(out, ch);
    }
    buf_u8(out, (uint8_t)quote);
}

/* "Name('text')". */
static void put_exception(struct buf *out, const char *name, struct bytes text)
{
    buf_printf(out, "%s(", name);
    put_repr(out, text);
    buf_u8(out, ')');
}

/* What Python calls an OSError of this number. */
static const char *os_error_name(int error)
{
    switch (error) {
    case ECONNREFUSED: return "ConnectionRefusedError";
    case ECONNRESET: return "ConnectionResetError";
    case ECONNABORTED: return "ConnectionAbortedError";
    case EPIPE: return "BrokenPipeError";
    case ETIMEDOUT: return "TimeoutError";
    case EACCES:
    case EPERM: return "PermissionError";
    default: return "OSError";
    }
}

/* "ConnectionRefusedError(111, "Tried connecting to [('127.0.0.1', 9042)]. Last error: Connection
 * refused")"; error 0: none, as of a time-out, whose last words are why. */
static void put_socket_error(const struct net_connection *c, int error, const char *name,
                             const char *why, struct buf *out)
{
    struct buf text = {0};
    buf_printf(&text, "Tried connecting to [('%s', %u%s)]. Last error: %s", c->name,
               c->options.port, c->at->ai_family == AF_INET6 ? ", 0, 0" : "", why);
    if (error)
        buf_printf(out, "%s(%d, ", name, error);
    else
        buf_printf(out, "%s(None, ", name);
    put_repr(out, buf_bytes(&text));
    buf_u8(out, ')');
    buf_free(&text);
}

static const char *server_error_name(err_t err)
{
    switch (err) {
    case ERR_PROTOCOL: return "Protocol error";
    case ERR_BAD_CREDENTIALS: return "Bad credentials";
    case ERR_OVERLOADED: return "Coordinator node overloaded";
    case ERR_BOOTSTRAPPING: return "Coordinator node is bootstrapping";
    case ERR_UNAUTHORIZED: return "Unauthorized";
    case ERR_INVALID: return "Invalid query";
    case ERR_CONFIG: return "Query invalid because of configuration issue";
    default: return "Server error";
    }
}

/* What the machine failed with, as an exception of the driver. */
static void put_machine_error(const struct net_connection *c, struct buf *out)
{
    const struct fail *f = connection_failure(c->machine);
    if (!connection_refused(c->machine)) {
        put_exception(out,
                      f->err == ERR_LOST ? "ConnectionShutdown"
                      : f->err == ERR_UNAUTHORIZED || f->err == ERR_BAD_CREDENTIALS
                          ? "AuthenticationFailed"
                          : "ProtocolError",
                      f->message);
        return;
    }
    struct buf text = {0};
    bool authenticating = connection_authenticated(c->machine);
    buf_printf(&text, "Failed to %s %s: Error from server: code=%04x [%s] message=\"%.*s\"",
               authenticating ? "authenticate to" : "initialize new connection to", c->endpoint,
               err_protocol_code(f->err), server_error_name(f->err), BYTES_FMT(f->message));
    put_exception(out, authenticating ? "AuthenticationFailed" : "ConnectionException",
                  buf_bytes(&text));
    buf_free(&text);
}

/* --- the end of it ---------------------------------------------------------------------------- */

void net_connect_done(struct net_connection *c)
{
    if (c->local_directory > 0)
        close(c->local_directory);
    c->local_directory = 0;
    ev_timer_stop(c->net->loop, &c->timer);
    if (c->addresses)
        freeaddrinfo(c->addresses);
    c->addresses = c->at = NULL;
    buf_free(&c->errors);
    if (c->options.connection.password.n)
        explicit_bzero((void *)c->options.connection.password.p, c->options.connection.password.n);
    c->options = (struct net_options){0};
    arena_free(&c->arena);
}

static void ready(struct net_connection *c, err_t err, const struct fail *fail)
{
    net_ready_fn *call = c->ready;
    c->ready = NULL;
    if (err == OK)
        net_connect_done(c);
    c->busy++; /* the call may close it */
    if (call)
        call(c->ready_context, c, err, fail);
    c->busy--;
    if (err != OK || c->closing)
        net_free_connection(c);
}

static void fail_all(struct net_connection *c)
{
    struct fail fail = {.arena = &c->arena};
    err_t err =
        fail_set(&fail, c->err, "Connection error: ('Unable to connect to any servers', {%.*s})",
                 (int)c->errors.n, (const char *)buf_bytes(&c->errors).p);
    ready(c, err, &fail);
}

/* --- one address ------------------------------------------------------------------------------ */

static void try_address(struct net_connection *c);

static void on_readable(struct ev_loop *loop, ev_io *w, int events)
{
    (void)loop;
    (void)events;
    struct net_connection *c = w->data;
    if (c->phase >= NET_STARTUP)
        net_read(c);
    else
        net_connect_progress(c);
}

static void on_writable(struct ev_loop *loop, ev_io *w, int events)
{
    (void)loop;
    (void)events;
    struct net_connection *c = w->data;
    if (c->phase >= NET_STARTUP)
        net_write(c);
    else
        net_connect_progress(c);
}

static void begin_error(struct net_connection *c)
{
    if (c->errors.n)
        buf_put_str(&c->errors, ", ");
    put_repr(&c->errors, bytes_str(c->endpoint));
    buf_put_str(&c->errors, ": ");
}

/* The next address, or the end. */
static void next_address(struct net_connection *c, err_t err, bool last)
{
    c->err = err;
    net_drop_socket(c);
    c->at = last ? NULL : c->at->ai_next;
    if (c->at == NULL) {
        fail_all(c);
        return;
    }
    c->version = c->options.connection.version;
    try_address(c);
}

static void socket_failed(struct net_connection *c, int error)
{
    begin_error(c);
    put_socket_error(c, error, os_error_name(error), strerror(error), &c->errors);
    next_address(c, ERR_IO, false);
}

static void machine_failed(struct net_connection *c)
{
    const struct fail *f = connection_failure(c->machine);
    uint8_t retry = connection_retry_version(c->machine);
    if (retry && c->options.connection.version == 0) {
        net_drop_socket(c);
        c->version = retry;
        try_address(c);
        return;
    }
    begin_error(c);
    if (retry) {
        struct buf text = {0};
        buf_printf(&text,
                   "ProtocolError returned from server while using explicitly set client "
                   "protocol_version %u",
                   c->options.connection.version);
        put_exception(&c->errors, "DriverException", buf_bytes(&text));
        buf_free(&text);
    } else {
        put_machine_error(c, &c->errors);
    }
    /* Other addresses would refuse the same credentials, and count another failed log-in. */
    next_address(c, f->err, f->err == ERR_BAD_CREDENTIALS || f->err == ERR_UNAUTHORIZED);
}

void net_connect_failed(struct net_connection *c, err_t err, const char *error_text)
{
    if (c->phase == NET_STARTUP && err == ERR_LOST) {
        net_drop_socket(c);
        connection_lose(c->machine, error_text);
        machine_failed(c);
        return;
    }
    begin_error(c);
    put_socket_error(c, 1, "SSLError", error_text, &c->errors);
    next_address(c, err, false);
}

static void on_timer(struct ev_loop *loop, ev_timer *w, int events)
{
    (void)loop;
    (void)events;
    struct net_connection *c = w->data;
    begin_error(c);
    if (c->phase == NET_STARTUP) {
        struct buf text = {0};
        buf_printf(&text, "errors=Timed out creating connection (%g seconds), last_host=None",
                   c->options.connect_timeout_s);
        put_exception(&c->errors, "OperationTimedOut", buf_bytes(&text));
        buf_free(&text);
    } else {
        put_socket_error(c, 0, "OSError", "timed out", &c->errors);
    }
    next_address(c, ERR_CLIENT_TIMEOUT, false);
}

static void name_address(struct net_connection *c)
{
    if (c->at->ai_family == AF_UNIX) {
        free(c->name);
        free(c->endpoint);
        c->name = xstrdup(c->options.host);
        c->endpoint = xstrdup(c->options.host);
        return;
    }
    char text[INET6_ADDRSTRLEN] = "";
    const void *address =
        c->at->ai_family == AF_INET6
            ? (const void *)&((const struct sockaddr_in6 *)(const void *)c->at->ai_addr)->sin6_addr
            : (const void *)&((const struct sockaddr_in *)(const void *)c->at->ai_addr)->sin_addr;
    inet_ntop(c->at->ai_family, address, text, sizeof text);
    free(c->name);
    free(c->endpoint);
    c->name = strdup(text);
    ensure(c->name && asprintf(&c->endpoint, "%s:%u", text, c->options.port) > 0);
}

static void begin_startup(struct net_connection *c)
{
    c->phase = NET_STARTUP;
    struct connection_options options = c->options.connection;
    options.version = c->version;
    connection_free(c->machine);
    c->machine =
        connection_new(&options, (struct connection_owner){.context = c, .answer = net_on_answer});
    net_flush(c);
}

static void begin_tls(struct net_connection *c)
{
    struct fail fail = {.arena = &c->arena};
    c->tls = tls_new(&c->options, c->fd, &fail);
    if (c->tls == NULL) {
        net_connect_failed(c, ERR_IO, (const char *)fail.message.p);
        return;
    }
    c->phase = NET_TLS;
    net_connect_progress(c);
}

static void finish_socket(struct net_connection *c)
{
    int error = 0;
    socklen_t n = sizeof error;
    getsockopt(c->fd, SOL_SOCKET, SO_ERROR, &error, &n);
    if (error) {
        socket_failed(c, error);
        return;
    }
    ev_io_stop(c->net->loop, &c->out);
    ev_io_start(c->net->loop, &c->in);
    if (c->options.tls)
        begin_tls(c);
    else
        begin_startup(c);
}

static void finish_tls(struct net_connection *c)
{
    struct fail fail = {.arena = &c->arena};
    enum tls_want want = tls_handshake(c->tls, &fail);
    ev_io_stop(c->net->loop, &c->out);
    switch (want) {
    case TLS_DONE: begin_startup(c); break;
    case TLS_WANT_READ: break;
    case TLS_WANT_WRITE: ev_io_start(c->net->loop, &c->out); break;
    case TLS_CLOSED:
        net_connect_failed(c, ERR_IO, "TLS handshake: the server closed the connection");
        break;
    case TLS_FAILED: net_connect_failed(c, ERR_IO, (const char *)fail.message.p); break;
    }
}

void net_connect_progress(struct net_connection *c)
{
    switch (c->phase) {
    case NET_SOCKET: finish_socket(c); break;
    case NET_TLS: finish_tls(c); break;
    case NET_STARTUP:
        if (connection_state(c->machine) == CONNECTION_FAILED) {
            machine_failed(c);
            return;
        }
        c->phase = NET_READY;
        ready(c, OK, NULL);
        break;
    case NET_READY:
    case NET_DOWN: break;
    }
}

static int open_socket(struct net_connection *c)
{
    int one = 1;
    c->fd = socket(c->at->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (c->fd < 0)
        return errno;
    setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
    setsockopt(c->fd, SOL_SOCKET, SO_KEEPALIVE, &one, sizeof one);
    if (connect(c->fd, c->at->ai_addr, c->at->ai_addrlen) < 0 && errno != EINPROGRESS)
        return errno;
    return 0;
}

/* From the top at c->at, in c->version. */
static void try_address(struct net_connection *c)
{
    name_address(c);
    int error = open_socket(c);
    if (error) {
        socket_failed(c, error);
        return;
    }
    c->phase = NET_SOCKET;
    ev_io_init(&c->in, on_readable, c->fd, EV_READ);
    ev_io_init(&c->out, on_writable, c->fd, EV_WRITE);
    c->in.data = c->out.data = c;
    ev_io_start(c->net->loop, &c->out);
    ev_timer_stop(c->net->loop, &c->timer);
    if (c->options.connect_timeout_s <= 0)
        return;
    ev_now_update(c->net->loop);
    ev_timer_init(&c->timer, on_timer, c->options.connect_timeout_s / c->addresses_count, 0);
    c->timer.data = c;
    ev_timer_start(c->net->loop, &c->timer);
}

/* --- the beginning ---------------------------------------------------------------------------- */

static void look_up_failed(struct net_connection *c, int code)
{
    struct buf text = {0};
    buf_printf(&text, "%s:%u", c->options.host, c->options.port);
    put_repr(&c->errors, buf_bytes(&text));
    if (code == EAI_SYSTEM)
        buf_printf(&c->errors, ": OSError(%d, ", errno);
    else
        buf_printf(&c->errors, ": gaierror(%d, ", code);
    put_repr(&c->errors, bytes_str(code == EAI_SYSTEM ? strerror(errno) : gai_strerror(code)));
    buf_u8(&c->errors, ')');
    buf_free(&text);
    c->err = ERR_IO;
    fail_all(c);
}

/* An address has room for 107 bytes. Of a longer path the directory is opened. */
static void put_path(struct net_connection *c, const char *path)
{
    struct sockaddr_un *at = &c->local_at;
    const char *slash = strrchr(path, '/');
    *at = (struct sockaddr_un){.sun_family = AF_UNIX};
    snprintf(at->sun_path, sizeof at->sun_path, "%s", path);
    if (strlen(path) < sizeof at->sun_path || slash == NULL || c->local_directory)
        return;
    const char *directory = arena_cstr(&c->arena, bytes_of(path, (size_t)(slash - path)));
    int fd = open(directory, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (fd <= 0)
        return;
    c->local_directory = fd;
    snprintf(at->sun_path, sizeof at->sun_path, "/proc/self/fd/%d%s", fd, slash);
}

/* DIR/cql.sock: for who owns the node. */
static void use_path(struct net_connection *c)
{
    put_path(c, c->options.host);
    c->local = (struct addrinfo){.ai_family = AF_UNIX,
                                 .ai_addr = (struct sockaddr *)&c->local_at,
                                 .ai_addrlen = sizeof c->local_at};
    c->addresses_count = 1;
    c->at = &c->local;
    c->version = c->options.connection.version;
    try_address(c);
}

/* The first turn of a connection: so ready() is never called from within net_connect_start(). */
static void on_begin(struct ev_loop *loop, ev_timer *w, int events)
{
    (void)loop;
    (void)events;
    struct net_connection *c = w->data;
    if (strchr(c->options.host, '/')) {
        use_path(c);
        return;
    }
    char port[8];
    snprintf(port, sizeof port, "%u", c->options.port);
    struct addrinfo hints = {.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};
    int code = getaddrinfo(c->options.host, port, &hints, &c->addresses);
    if (code) {
        look_up_failed(c, code);
        return;
    }
    for (struct addrinfo *i = c->addresses; i; i = i->ai_next)
        c->addresses_count++;
    c->at = c->addresses;
    c->version = c->options.connection.version;
    try_address(c);
}

static const char *dup_string(struct arena *a, const char *s)
{
    return s ? arena_cstr(a, bytes_str(s)) : NULL;
}

static void copy_options(struct net_connection *c, const struct net_options *from)
{
    struct arena *a = &c->arena;
    struct net_options *o = &c->options;
    *o = *from;
    o->host = dup_string(a, from->host);
    o->tls_ca_file = dup_string(a, from->tls_ca_file);
    o->tls_cert_file = dup_string(a, from->tls_cert_file);
    o->tls_key_file = dup_string(a, from->tls_key_file);
    o->tls_hostname = dup_string(a, from->tls_hostname);
    o->connection.username = arena_dup(a, from->connection.username);
    o->connection.password = arena_dup(a, from->connection.password);
    o->connection.driver_name = dup_string(a, from->connection.driver_name);
    o->connection.driver_version = dup_string(a, from->connection.driver_version);
    o->connection.cql_version = dup_string(a, from->connection.cql_version);
}

void net_connect_start(struct net *n, const struct net_options *options,
                       struct connection_owner owner, net_ready_fn *ready_fn, void *context)
{
    struct net_connection *c = xcalloc(1, sizeof *c);
    c->net = n;
    c->owner = owner;
    c->fd = -1;
    c->phase = NET_DOWN;
    c->ready = ready_fn;
    c->ready_context = context;
    arena_init(&c->arena, 0);
    copy_options(c, options);
    list_push_back(&n->connections, &c->link);
    list_init(&c->link_dirty);
    ev_io_init(&c->in, on_readable, -1, EV_READ);
    ev_io_init(&c->out, on_writable, -1, EV_WRITE);
    ev_timer_init(&c->timer, on_begin, 0, 0);
    c->timer.data = c;
    ev_timer_start(n->loop, &c->timer);
}

struct connecting {
    struct net_connection *c;
    struct fail *fail;
    err_t err;
    bool done;
};

static void on_connected(void *context, struct net_connection *c, err_t err,
                         const struct fail *fail)
{
    struct connecting *w = context;
    w->done = true;
    w->c = err == OK ? c : NULL;
    w->err = err == OK ? OK : fail_set(w->fail, err, "%.*s", BYTES_FMT(fail->message));
}

err_t net_connect(struct net *n, const struct net_options *options, struct connection_owner owner,
                  struct net_connection **out, struct fail *fail)
{
    ensure(n->delivering == 0);
    struct connecting w = {.fail = fail};
    *out = NULL;
    net_connect_start(n, options, owner, on_connected, &w);
    while (!w.done)
        ev_run(n->loop, EVRUN_ONCE);
    *out = w.c;
    return w.err;
}
