/* See server.h. The settings are those of cqlsh, read by its own code. */
#include "tools/migrate/server.h"

#include "client/shell/settings.h"
#include "client/shell/terminal.h"
#include "cql/data/consistency.h"

/* Schema changes may take longer than requests do. */
#define QUERY_TIMEOUT_S 60.0

/* "host", "host:port", "[v6]:port" or an IPv6 address. */
static err_t parse_host(struct bytes text, struct net_options *out, struct arena *a,
                        struct fail *fail)
{
    const uint8_t *colon = memrchr(text.p, ':', text.n);
    struct bytes name = text;
    long port = out->port;
    bool in_brackets = text.n > 0 && text.p[0] == '[';
    if (colon && (in_brackets ? colon[-1] == ']' : memchr(text.p, ':', text.n) == colon)) {
        name.n = (size_t)(colon - text.p);
        if (!parse_int(arena_cstr(a, bytes_skip(text, name.n + 1)), 1, 65535, &port))
            name.n = 0;
    }
    if (in_brackets)
        name =
            name.n > 2 && name.p[name.n - 1] == ']' ? bytes_of(name.p + 1, name.n - 2) : BYTES_NULL;
    if (name.n == 0)
        return fail_set(fail, ERR_CONFIG, "\"%.*s\" is not of the form HOST[:PORT]",
                        BYTES_FMT(text));
    out->host = arena_cstr(a, name);
    out->port = (uint16_t)port;
    return OK;
}

static err_t load_login(struct settings *s, const char *label, struct arena *a, struct fail *fail)
{
    if (!s->username || (s->password && *s->password))
        return OK;
    struct buf password = {0};
    if (!terminal_password((const char *)arena_printf(a, "Password for %s: ", label).p, &password))
        return fail_set(fail, ERR_CONFIG, "no password for %s", label);
    s->password = arena_cstr(a, buf_bytes(&password));
    buf_free(&password);
    return OK;
}

static struct net_options net_options_of(const struct settings *s)
{
    bool login = s->username != NULL;
    return (struct net_options){
        .port = s->port,
        .connect_timeout_s = s->connect_timeout_s,
        .tls = s->ssl,
        .tls_ca_file = s->tls_ca_file,
        .tls_cert_file = s->tls_cert_file,
        .tls_key_file = s->tls_key_file,
        .tls_verify = s->tls_verify,
        .connection = {.version = (uint8_t)s->protocol_version,
                       .username = login ? bytes_str(s->username) : BYTES_NULL,
                       .password = login ? bytes_str(s->password) : BYTES_NULL,
                       .driver_name = MIGRATE_DRIVER_NAME,
                       .driver_version = HELENUS_VERSION}};
}

err_t server_load(const struct migrate_options *o, enum side side, struct arena *a,
                  struct server *out, struct fail *fail)
{
    *out = (struct server){.label = side == FROM ? "FROM" : "TO"};
    struct arguments arguments = o->login[side];
    struct bytes rest = bytes_str(o->hosts[side]);
    uint32_t commas = 0;
    for (size_t i = 0; i < rest.n; i++)
        commas += rest.p[i] == ',';
    out->hosts = arena_array(a, struct net_options, commas + 1);
    out->hosts[0].port = 9042;
    /* cqlshrc has certificates by host: those of the first one count. */
    TRY(parse_host(bytes_of(rest.p, strcspn(o->hosts[side], ",")), &out->hosts[0], a, fail));
    arguments.host = out->hosts[0].host;
    arguments.port = "9042";

    struct settings *settings = arena_new(a, struct settings);
    int status;
    if (settings_load(&arguments, a, settings, &status) != OK)
        return fail_set(fail, ERR_CONFIG, "the settings for %s cannot be used", out->label);
    TRY(load_login(settings, out->label, a, fail));
    out->timeout_s = settings->request_timeout_s;
    enum consistency level = CL_LOCAL_QUORUM;
    if (o->consistency && !consistency_parse(bytes_str(o->consistency), &level))
        return fail_set(fail, ERR_CONFIG, "--consistency: \"%s\" is not a consistency level",
                        o->consistency);
    out->consistency = (uint16_t)level;
    for (bool more = true; more;) {
        size_t n = strcspn((const char *)rest.p, ",");
        more = n < rest.n;
        struct net_options *host = &out->hosts[out->hosts_count++];
        *host = net_options_of(settings);
        TRY(parse_host(bytes_of(rest.p, n), host, a, fail));
        rest = bytes_skip(rest, more ? n + 1 : n);
    }
    return OK;
}

err_t server_connect(const struct server *s, struct net *n, uint32_t turn,
                     struct connection_owner owner, struct net_connection **out, struct fail *fail)
{
    const struct net_options *host = &s->hosts[turn % s->hosts_count];
    struct fail why = {.arena = fail->arena};
    err_t err = net_connect(n, host, owner, out, &why);
    if (err != OK)
        return fail_set(fail, err, "%s: %.*s", s->label, BYTES_FMT(why.message));
    /* Values that are left alone cannot be sent before version 4. */
    if (connection_version(net_machine(*out)) < 4) {
        net_close(*out);
        *out = NULL;
        return fail_set(fail, ERR_CONFIG, "%s does not support version 4 of the protocol",
                        s->label);
    }
    return OK;
}

static err_t take_error(const struct server *s, err_t err, const struct response *answer,
                        struct bytes why, struct fail *fail)
{
    if (err == OK && answer->opcode == OPCODE_ERROR) {
        err = answer->error.err;
        why = answer->error.message;
    }
    return err == OK ? OK : fail_set(fail, err, "%s: %.*s", s->label, BYTES_FMT(why));
}

err_t server_query_at(const struct server *s, struct net_connection *c, uint16_t consistency,
                      struct bytes text, struct arena *a, struct response *out, struct fail *fail)
{
    struct query_params p = query_params_of(consistency);
    struct fail why = {.arena = a};
    err_t err = net_query(c, text, &p, 0, QUERY_TIMEOUT_S, NULL, a, out, &why);
    return take_error(s, err, out, why.message, fail);
}

err_t server_query(const struct server *s, struct net_connection *c, struct bytes text,
                   struct arena *a, struct response *out, struct fail *fail)
{
    return server_query_at(s, c, CL_LOCAL_ONE, text, a, out, fail);
}

err_t server_import(const struct server *s, struct net_connection *c, struct bytes body,
                    struct arena *a, struct response *out, struct fail *fail)
{
    uint64_t tag = net_tag(c);
    struct fail why = {.arena = a};
    struct buf *request = connection_begin(net_machine(c), OPCODE_IMPORT, 0, tag);
    if (request == NULL)
        return fail_set(fail, ERR_LOST, "%s: the connection was lost", s->label);
    buf_put_bytes(request, body);
    connection_end(net_machine(c));
    net_flush(c);
    err_t err = net_wait(c, tag, s->timeout_s, NULL, a, out, &why);
    return take_error(s, err, out, why.message, fail);
}

bool server_row(struct response *r, struct bytes *values)
{
    if (r->kind != RESULT_ROWS || r->rows_count == 0)
        return false;
    r->rows_count--;
    return row_next(&r->rows, r->metadata.columns_count, values);
}
