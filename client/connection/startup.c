/* The start-up of a connection: OPTIONS, STARTUP, authentication, REGISTER (native_protocol_v5.spec
 * sections 4.1 and 5).
 *
 * The answers to OPTIONS and STARTUP come as bare envelopes; from then on v5 is framed and v3, v4
 * bodies may be compressed. A server that does not know the version asked for answers with an error
 * in one that it does know; retry_version says what to try on a new connection. */
#include "client/connection/connection_priv.h"

void startup_begin_options(struct connection *c)
{
    startup_begin(c, OPCODE_OPTIONS);
    connection_end(c);
}

/* --- versions --------------------------------------------------------------------------------- */

static bool text_has(struct bytes text, const char *words)
{
    size_t n = strlen(words);
    for (size_t i = 0; i + n <= text.n; i++)
        if (bytes_equal_nocase(bytes_of(text.p + i, n), bytes_str(words)))
            return true;
    return false;
}

/* The highest version below c's that the text lists as "N/vN" without being a beta; 0 when it lists
 * none. */
static uint8_t version_listed(const struct connection *c, struct bytes text)
{
    uint8_t best = 0;
    for (size_t i = 1; i + 2 < text.n; i++) {
        if (text.p[i] != '/' || text.p[i + 1] != 'v' || text.p[i - 1] != text.p[i + 2])
            continue;
        bool beta = text.n > i + 7 && memcmp(text.p + i + 3, "-beta", 5) == 0;
        int version = text.p[i - 1] - '0';
        if (!beta && version >= PROTOCOL_VERSION_MIN && version < c->version && version > best)
            best = (uint8_t)version;
    }
    return best;
}

/* Old servers list nothing: their answer's own version counts, else the next lower one is tried. */
static uint8_t version_below(const struct connection *c, const struct envelope *e,
                             struct bytes text)
{
    uint8_t listed = version_listed(c, text);
    if (listed)
        return listed;
    uint8_t next = e->version < c->version ? e->version : c->version - 1;
    return next >= PROTOCOL_VERSION_MIN ? next : 0;
}

static err_t startup_error(struct connection *c, const struct envelope *e, const struct response *r)
{
    struct bytes text = r->error.message;
    if (r->error.err == ERR_PROTOCOL && c->step <= AWAIT_STARTUP &&
        (text_has(text, "unsupported protocol version") ||
         text_has(text, "USE_BETA flag is unset")))
        c->retry_version = version_below(c, e, text);
    c->refused = true;
    return connection_fail(c, r->error.err, "%.*s", BYTES_FMT(text));
}

/* --- STARTUP ---------------------------------------------------------------------------------- */

static const struct string_multi *supported(const struct connection *c, const char *key)
{
    for (uint16_t i = 0; i < c->supported_count; i++)
        if (bytes_equal_str(c->supported[i].key, key))
            return &c->supported[i];
    return NULL;
}

static bool offers(const struct connection *c, const char *key, const char *value)
{
    const struct string_multi *m = supported(c, key);
    for (uint16_t i = 0; m && i < m->count; i++)
        if (bytes_equal_nocase(m->values[i], bytes_str(value)))
            return true;
    return false;
}

static void put_option(struct string_map *m, const char *key, struct bytes value)
{
    m->items[m->count++] = (struct string_pair){bytes_str(key), value};
}

/* The lists outlive the message that brought them. */
static void keep_supported(struct connection *c, const struct response *r)
{
    c->supported = arena_array(&c->arena, struct string_multi, r->options_count);
    c->supported_count = r->options_count;
    for (uint16_t i = 0; i < r->options_count; i++) {
        const struct string_multi *from = &r->options[i];
        struct string_multi *to = &c->supported[i];
        to->key = arena_dup(&c->arena, from->key);
        to->count = from->count;
        to->values = arena_array(&c->arena, struct bytes, from->count);
        for (uint16_t k = 0; k < from->count; k++)
            to->values[k] = arena_dup(&c->arena, from->values[k]);
    }
}

static err_t check_cql_version(struct connection *c)
{
    const char *wanted = c->options.cql_version;
    if (wanted == NULL || offers(c, "CQL_VERSION", wanted))
        return OK;
    const struct string_multi *m = supported(c, "CQL_VERSION");
    struct buf list = buf_in(&c->arena);
    for (uint16_t i = 0; m && i < m->count; i++)
        buf_printf(&list, "%s'%.*s'", i ? ", " : "", BYTES_FMT(m->values[i]));
    return connection_fail(c, ERR_INVALID,
                           "cql_version '%s' is not supported by remote (w/ native protocol). "
                           "Supported versions: [%.*s]",
                           wanted, (int)list.n, (const char *)buf_bytes(&list).p);
}

static err_t on_supported(struct connection *c, const struct response *r)
{
    keep_supported(c, r);
    TRY(check_cql_version(c));
    struct string_pair pairs[6];
    struct string_map m = {.items = pairs};
    struct bytes first = connection_supported(c, "CQL_VERSION");
    put_option(&m, "CQL_VERSION",
               c->options.cql_version ? bytes_str(c->options.cql_version)
               : bytes_is_null(first) ? bytes_str("3.0.0")
                                      : first);
    enum compression wanted = c->options.compression;
    const char *name = wanted == COMPRESSION_LZ4 ? "lz4" : "snappy";
    if (wanted != COMPRESSION_NONE && offers(c, "COMPRESSION", name) &&
        (c->version < 5 || wanted == COMPRESSION_LZ4) &&
        compression_parse(bytes_str(name), &c->chosen))
        put_option(&m, "COMPRESSION", bytes_str(name));
    if (c->options.driver_name)
        put_option(&m, "DRIVER_NAME", bytes_str(c->options.driver_name));
    if (c->options.driver_version)
        put_option(&m, "DRIVER_VERSION", bytes_str(c->options.driver_version));
    if (c->options.throw_on_overload)
        put_option(&m, "THROW_ON_OVERLOAD", bytes_str("1"));
    request_put_string_map(startup_begin(c, OPCODE_STARTUP), &m);
    connection_end(c);
    c->step = AWAIT_STARTUP;
    return OK;
}

/* The answer to STARTUP was the last bare envelope. */
static void begin_framing(struct connection *c)
{
    c->framing = c->version >= 5;
    c->compression = c->chosen;
}

static err_t on_ready(struct connection *c)
{
    static const char *const kinds[] = {"TOPOLOGY_CHANGE", "STATUS_CHANGE", "SCHEMA_CHANGE"};
    if (c->step == AWAIT_REGISTER || !c->options.events) {
        c->step = STARTUP_DONE;
        c->state = CONNECTION_READY;
        return OK;
    }
    request_put_string_list(startup_begin(c, OPCODE_REGISTER), kinds, 3);
    connection_end(c);
    c->step = AWAIT_REGISTER;
    return OK;
}

/* --- authentication --------------------------------------------------------------------------- */

/* SASL PLAIN (RFC 4616) without an authorisation identity, whatever class the server names: it is
 * what every one of them takes. */
static err_t send_credentials(struct connection *c)
{
    if (bytes_is_null(c->options.username))
        return connection_fail(c, ERR_UNAUTHORIZED, "Remote end requires authentication");
    struct buf *out = startup_begin(c, OPCODE_AUTH_RESPONSE);
    buf_be32(out, (uint32_t)(2 + c->options.username.n + c->options.password.n));
    buf_u8(out, 0);
    buf_put_bytes(out, c->options.username);
    buf_u8(out, 0);
    buf_put_bytes(out, c->options.password);
    connection_end(c);
    c->authenticated = true;
    c->step = AWAIT_AUTH;
    return OK;
}

static err_t on_challenge(struct connection *c)
{
    if (c->challenges_count++)
        return connection_fail(c, ERR_BAD_CREDENTIALS,
                               "The server asks for more than a username and a password");
    return send_credentials(c);
}

/* --- the steps -------------------------------------------------------------------------------- */

static err_t startup_step(struct connection *c, const struct response *r)
{
    switch (c->step) {
    case AWAIT_SUPPORTED:
        if (r->opcode == OPCODE_SUPPORTED)
            return on_supported(c, r);
        break;
    case AWAIT_STARTUP:
        if (r->opcode != OPCODE_READY && r->opcode != OPCODE_AUTHENTICATE)
            break;
        begin_framing(c);
        return r->opcode == OPCODE_READY ? on_ready(c) : send_credentials(c);
    case AWAIT_AUTH:
        if (r->opcode == OPCODE_AUTH_SUCCESS)
            return on_ready(c);
        if (r->opcode == OPCODE_AUTH_CHALLENGE)
            return on_challenge(c);
        break;
    case AWAIT_REGISTER:
        if (r->opcode == OPCODE_READY)
            return on_ready(c);
        break;
    case STARTUP_DONE: break;
    }
    return connection_fail(c, ERR_PROTOCOL, "The server answered the start-up with %s",
                           opcode_name(r->opcode));
}

err_t startup_receive(struct connection *c, const struct envelope *e, struct bytes body)
{
    struct arena a;
    arena_init(&a, 0);
    struct response r;
    struct fail fail = {.arena = &a};
    err_t err = response_decode(e, body, &a, &r, &fail);
    if (err != OK)
        connection_fail(c, err, "%.*s", BYTES_FMT(fail.message));
    else if (r.opcode == OPCODE_ERROR)
        err = startup_error(c, e, &r);
    else
        err = startup_step(c, &r);
    arena_free(&a);
    return err;
}
