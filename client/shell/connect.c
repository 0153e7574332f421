/* The connection of the shell: made at the start, anew when it was lost, and by LOGIN. */
#include "client/shell/shell_priv.h"

#include "cql/data/consistency.h"

#include <ev.h>

static void on_answer(void *context, struct connection *c, const struct connection_answer *a)
{
    struct shell *s = context;
    (void)c;
    if (a->lost || a->envelope.opcode != OPCODE_EVENT)
        return;
    struct arena arena;
    arena_init(&arena, 0);
    struct response r;
    struct fail fail = {.arena = &arena};
    if (response_decode(&a->envelope, a->body, &arena, &r, &fail) == OK &&
        bytes_equal_str(r.event_type, "SCHEMA_CHANGE"))
        names_forget(&s->names);
    arena_free(&arena);
}

struct bytes connect_host(const struct shell *s, struct arena *a)
{
    const char *address = s->connection != NULL ? net_address(s->connection) : s->net_options.host;
    struct bytes dc = buf_bytes(&s->datacenter);
    return arena_printf(a, "%s:%u%s%.*s", address, s->net_options.port, dc.n > 0 ? " " : "",
                        BYTES_FMT(dc));
}

/* USE, with the name as it is. */
static err_t use_keyspace(struct shell *s, struct net_connection *c, struct bytes keyspace,
                          struct fail *fail)
{
    struct buf text = buf_in(&s->arena);
    buf_put_str(&text, "USE ");
    buf_put_quoted(&text, '"', keyspace);
    struct query_params p = query_params_of(CL_ONE);
    struct response r;
    TRY(net_query(c, buf_bytes(&text), &p, false, s->settings->request_timeout_s, NULL, &s->arena,
                  &r, fail));
    if (r.opcode == OPCODE_ERROR)
        return fail_set(fail, ERR_INVALID,
                        "(\"Unable to connect to any servers using keyspace '%.*s'\", ['%s'])",
                        BYTES_FMT(keyspace), net_address(c));
    return OK;
}

/* The shell says itself what failed. */
static err_t without_prefix(err_t err, struct fail *fail)
{
    static const char prefix[] = "Connection error: ";
    if (err != OK && bytes_starts_with(fail->message, bytes_str(prefix)))
        fail->message = bytes_skip(fail->message, sizeof(prefix) - 1);
    return err;
}

static err_t open_connection(struct shell *s, struct bytes username, struct bytes password,
                             struct net_connection **out, struct fail *fail)
{
    struct net_options o = s->net_options;
    o.connection.username = username.n > 0 ? username : BYTES_NULL;
    o.connection.password = username.n > 0 ? password : BYTES_NULL;
    TRY(without_prefix(net_connect(s->net, &o, (struct connection_owner){s, on_answer}, out, fail),
                       fail));
    if (s->session.has_keyspace) {
        err_t err = use_keyspace(s, *out, buf_bytes(&s->session.keyspace), fail);
        if (err != OK) {
            net_close(*out);
            *out = NULL;
            return err;
        }
    }
    return OK;
}

static void copy_column(const struct response *r, const struct bytes *values, const char *name,
                        struct buf *out)
{
    struct bytes v = query_value(r, values, name);
    if (v.p != NULL)
        buf_set(out, v);
}

err_t connect_read_versions(struct shell *s, struct fail *fail)
{
    static const char text[] = "SELECT release_version, cql_version, cluster_name, data_center "
                               "FROM system.local WHERE key = 'local'";
    struct query_params p = query_params_of(CL_ONE);
    struct response r;
    TRY(net_query(s->connection, bytes_str(text), &p, false, s->settings->request_timeout_s, NULL,
                  &s->arena, &r, fail));
    if (r.opcode == OPCODE_ERROR) {
        struct buf message = buf_in(&s->arena);
        format_error(&r, &message);
        return fail_set(fail, ERR_SERVER, "%.*s", BYTES_FMT(buf_bytes(&message)));
    }
    struct bytes values[4];
    if (r.kind != RESULT_ROWS || r.metadata.columns_count != 4 || !row_next(&r.rows, 4, values))
        return fail_set(fail, ERR_PROTOCOL, "system.local has no row");
    copy_column(&r, values, "release_version", &s->release);
    copy_column(&r, values, "cql_version", &s->cql);
    copy_column(&r, values, "cluster_name", &s->cluster);
    copy_column(&r, values, "data_center", &s->datacenter);
    return OK;
}

err_t connect_start(struct shell *s, struct fail *fail)
{
    const struct settings *settings = s->settings;
    s->net_options = (struct net_options){
        .host = settings->host,
        .port = settings->port,
        .connect_timeout_s = settings->connect_timeout_s,
        .tls = settings->ssl,
        .tls_ca_file = settings->tls_ca_file,
        .tls_cert_file = settings->tls_cert_file,
        .tls_key_file = settings->tls_key_file,
        .tls_verify = settings->tls_verify,
        .connection = {.version = (uint8_t)settings->protocol_version,
                       .driver_name = "Helenus cqlsh",
                       .driver_version = HELENUS_VERSION,
                       .cql_version = settings->cql_version,
                       .events = true},
    };
    if (settings->keyspace != NULL)
        shell_set_keyspace(s, bytes_str(settings->keyspace));
    TRY(open_connection(s, buf_bytes(&s->username), buf_bytes(&s->password), &s->connection, fail));
    return connect_read_versions(s, fail);
}

void connect_drop(struct shell *s)
{
    if (s->connection != NULL)
        net_close(s->connection);
    s->connection = NULL;
}

bool connect_ensure(struct shell *s)
{
    /* What happened since the last statement: events, the end of the connection. */
    ev_run(net_loop(s->net), EVRUN_NOWAIT);
    if (s->connection != NULL && connection_state(net_machine(s->connection)) == CONNECTION_READY)
        return true;
    connect_drop(s);
    names_forget(&s->names);
    struct fail fail = {.arena = &s->arena};
    err_t err =
        open_connection(s, buf_bytes(&s->username), buf_bytes(&s->password), &s->connection, &fail);
    if (err != OK)
        shell_error(s, "NoHostAvailable: %.*s", BYTES_FMT(fail.message));
    return err == OK;
}

void connect_login(struct shell *s, struct bytes username, struct bytes password)
{
    struct fail fail = {.arena = &s->arena};
    struct net_connection *c = NULL;
    if (open_connection(s, username, password, &c, &fail) != OK) {
        shell_error(s, "%.*s", BYTES_FMT(fail.message));
        return;
    }
    connect_drop(s);
    s->connection = c;
    buf_set(&s->username, username);
    buf_set(&s->password, password);
    names_forget(&s->names);
}

bool connect_ask_password(struct shell *s, struct buf *out)
{
    (void)s;
    return terminal_password("Password: ", out);
}
