/* See http.h. States of a connection:
 *
 *   reading ──complete──▶ busy ──answered──▶ writing ──all sent──▶ reading (what came meanwhile first)
 *      │                                        │
 *      └──wrong, late──▶ writing, then over     └──the peer or the request asked for it──▶ over */
#include "server/admin/http.h"

#include "cql/base/ascii.h"
#include "cql/base/sha256.h"
#include "server/admin/login.h"

#include <http_parser.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    REQUEST_US = 10 * 1000 * 1000, /* from its first byte until it is complete */
    IDLE_US = 60 * 1000 * 1000,
    STALL_US = 30 * 1000 * 1000,
    WAITING_BYTES_MAX = 64 << 10, /* of requests behind the one under way */
    NAME_BYTES_MAX = 32,
    VALUE_BYTES_MAX = 512,
    ARGS_MAX = 256,
};

enum header {
    HEADER_OTHER,
    HEADER_HOST,
    HEADER_ORIGIN,
    HEADER_AUTHORIZATION,
    HEADER_EXPECT,
    HEADER_CONTENT_TYPE,
    HEADERS
};

struct http_connection {
    struct http_server *server;
    struct address dialled; /* of this node, as the client knows it */
    struct address client;  /* ip_bytes 0: on this machine */
    bool secured;
    void (*answered)(void *ctx);
    void *ctx;
    http_parser parser;
    struct now now;
    struct mono_us deadline;
    struct buf in; /* came while a request was under way */
    struct buf out;
    size_t out_sent;
    struct admin_request *request; /* under way */
    bool receiving;                /* within http_receive(), or http_tick() */
    bool over, input_ended;
    /* Of the request that is being read. */
    bool begun, complete;
    uint32_t refused; /* status of what is wrong with it; 0: nothing */
    const char *refusal;
    size_t head_bytes;
    struct buf url, body;
    char name[NAME_BYTES_MAX];
    size_t name_bytes;
    bool name_ended;
    char values[HEADERS][VALUE_BYTES_MAX]; /* NUL-terminated */
    size_t value_bytes[HEADERS];
    bool seen[HEADERS];
    bool keep_alive, is_head;
    /* What the next proof on this connection begins with; each request has another one */
    char nonce[HTTP_NONCE_CHARS + 1];
};

static const char *const header_names[HEADERS] = {
    [HEADER_HOST] = "host",
    [HEADER_ORIGIN] = "origin",
    [HEADER_AUTHORIZATION] = "authorization",
    [HEADER_EXPECT] = "expect",
    [HEADER_CONTENT_TYPE] = "content-type",
};

static bool is_loopback(struct address a)
{
    static const uint8_t v6[16] = {[15] = 1};
    return a.ip_bytes == 4 ? a.ip[0] == 127 : a.ip_bytes == 16 && !memcmp(a.ip, v6, sizeof v6);
}

static bool is_elsewhere(const struct http_connection *c)
{
    return c->client.ip_bytes && !is_loopback(c->client) &&
           (c->client.ip_bytes != c->dialled.ip_bytes ||
            memcmp(c->client.ip, c->dialled.ip, c->client.ip_bytes) != 0);
}

/* --- Answers ---------------------------------------------------------------------------------- */

static const char *reason_of(uint32_t status)
{
    static const struct {
        uint32_t status;
        const char *reason;
    } reasons[] = {
        {200, "OK"},
        {400, "Bad Request"},
        {401, "Unauthorized"},
        {403, "Forbidden"},
        {404, "Not Found"},
        {405, "Method Not Allowed"},
        {408, "Request Timeout"},
        {409, "Conflict"},
        {413, "Content Too Large"},
        {417, "Expectation Failed"},
        {431, "Request Header Fields Too Large"},
        {500, "Internal Server Error"},
        {501, "Not Implemented"},
        {503, "Service Unavailable"},
        {504, "Gateway Timeout"},
    };
    for (size_t i = 0; i < sizeof reasons / sizeof *reasons; i++)
        if (reasons[i].status == status)
            return reasons[i].reason;
    return "Unknown";
}

/* Browsers ask for name and password then. */
static const char *challenge(const struct http_connection *c, uint32_t status)
{
    if (status != 401)
        return "";
    return c->server->admin->node->access.authenticates && (c->secured || !is_elsewhere(c))
               ? "WWW-Authenticate: Basic realm=\"Helenus\", charset=\"UTF-8\"\r\n"
               : "WWW-Authenticate: Bearer\r\n";
}

/* The policy lets the page load nothing but its own script and style, and nobody frame it. */
static void put_response(struct http_connection *c, uint32_t status, const char *content_type,
                         struct bytes body)
{
    bool keep = c->keep_alive && !c->refused && !c->input_ended;
    buf_printf(&c->out,
               "HTTP/1.1 %u %s\r\n"
               "Content-Type: %s\r\n"
               "Content-Length: %zu\r\n"
               "Connection: %s\r\n"
               "Cache-Control: no-store\r\n"
               "X-Content-Type-Options: nosniff\r\n"
               "Content-Security-Policy: default-src 'none'; script-src 'self'; style-src 'self'; "
               "img-src 'self' data:; connect-src 'self'; frame-ancestors 'none'; base-uri 'none'; "
               "form-action 'none'\r\n"
               "%s\r\n",
               status, reason_of(status), content_type, body.n, keep ? "keep-alive" : "close",
               challenge(c, status));
    if (!c->is_head)
        buf_put_bytes(&c->out, body);
    if (!keep)
        c->over = true;
    c->deadline.us = c->now.mono.us + STALL_US;
}

static void put_refusal(struct http_connection *c, uint32_t status, const char *text)
{
    char body[256];
    size_t n = (size_t)snprintf(body, sizeof body, "{\"error\":\"%s\"}\n", text);
    put_response(c, status, "application/json", bytes_of(body, n));
}

/* --- What a request may not be ---------------------------------------------------------------- */

/* "NAME", or "NAME:PORT" with the listener's port; 80 is what no port means. A name of the
 * configuration may have a port of its own, which then is the one that is forwarded to here. */
static bool is_own_host(const struct http_server *s, const char *host)
{
    const char *bracket = *host == '[' ? strchr(host, ']') : NULL;
    const char *colon = strchr(bracket ? bracket : host, ':');
    size_t n = colon ? (size_t)(colon - host) : strlen(host);
    bool own_port = colon == NULL;
    if (colon && colon[1] >= '0' && colon[1] <= '9') {
        char *end;
        own_port = strtol(colon + 1, &end, 10) == s->port && *end == 0;
    }
    for (const char *const *own = s->hosts; *own; own++)
        if (bytes_equal_nocase(bytes_str(host), bytes_str(*own)) ||
            (own_port && bytes_equal_nocase(bytes_of(host, n), bytes_str(*own))))
            return true;
    if (!s->any_address || !own_port)
        return false;
    return bracket ? bracket == host + n - 1 : n && strspn(host, "0123456789.") >= n;
}

/* Whether the request is meant for this node. HTTP/1.0 knows no Host; no browser speaks it, so no
 * web page comes that way. */
static bool names_this_node(const struct http_connection *c)
{
    /* No browser takes a foreign page's name for that of the certificate. */
    if (c->secured)
        return true;
    if (c->seen[HEADER_HOST])
        return is_own_host(c->server, c->values[HEADER_HOST]);
    return c->parser.http_major == 1 && c->parser.http_minor == 0 && is_loopback(c->dialled);
}

static const char *scheme_of(const struct http_connection *c)
{
    return c->secured ? "https://" : "http://";
}

static bool is_own_origin(const struct http_connection *c)
{
    const char *origin = c->values[HEADER_ORIGIN], *scheme = scheme_of(c);
    size_t n = strlen(scheme);
    return c->seen[HEADER_HOST] && !strncmp(origin, scheme, n) &&
           bytes_equal_nocase(bytes_str(origin + n), bytes_str(c->values[HEADER_HOST]));
}

/* Takes the same time whatever is right in it. */
static bool is_secret(const char *given, const char *secret)
{
    char a[HTTP_TOKEN_MAX] = {0}, b[HTTP_TOKEN_MAX] = {0};
    size_t n = strlen(given), m = strlen(secret);
    memcpy(a, given, n < sizeof a ? n : sizeof a);
    memcpy(b, secret, m < sizeof b ? m : sizeof b);
    unsigned difference = n != m || m == 0;
    for (size_t i = 0; i < sizeof a; i++)
        difference |= (unsigned char)(a[i] ^ b[i]);
    return difference == 0;
}

/* What follows the name of a scheme in Authorization, whose case means nothing; NULL: it is another
 * one. */
static const char *credentials(const struct http_connection *c, const char *name)
{
    const char *given = c->values[HEADER_AUTHORIZATION];
    size_t n = strlen(name);
    if (!c->seen[HEADER_AUTHORIZATION] || strlen(given) <= n || given[n] != ' ' ||
        !bytes_equal_nocase(bytes_of(given, n), bytes_str(name)))
        return NULL;
    return given + n + 1;
}

static void put_hex(char *out, const uint8_t digest[SHA256_BYTES])
{
    for (size_t i = 0; i < SHA256_BYTES; i++)
        snprintf(out + 2 * i, 3, "%02x", digest[i]);
}

/* Nobody without the token can tell the next one. */
static void draw_nonce(struct http_connection *c)
{
    uint8_t digest[SHA256_BYTES];
    char text[32];
    snprintf(text, sizeof text, "nonce %llu", (unsigned long long)++c->server->nonces);
    hmac_sha256(bytes_str(c->server->token), bytes_str(text), digest);
    put_hex(c->nonce, digest);
}

/* Whether the client has proved that it knows the token, for this very request: see http.h. */
static bool is_proven(struct http_connection *c, const char *proof)
{
    uint8_t digest[SHA256_BYTES];
    char expected[2 * SHA256_BYTES + 1], dialled[ADDRESS_TEXT_MAX];
    struct buf b = {0};
    address_format(c->dialled, dialled);
    buf_printf(&b, "%s\n%s\nPOST\n", c->nonce, dialled);
    buf_put_bytes(&b, buf_bytes(&c->url));
    buf_u8(&b, '\n');
    buf_put_bytes(&b, buf_bytes(&c->body));
    hmac_sha256(bytes_str(c->server->token), buf_bytes(&b), digest);
    buf_free(&b);
    put_hex(expected, digest);
    bool fits = *c->nonce && is_secret(proof, expected);
    *c->nonce = 0; /* one try each */
    return fits;
}

static bool refuse(struct http_connection *c, uint32_t status, const char *text)
{
    c->refused = status;
    c->refusal = text;
    return false;
}

/* "http://NODE/path" (RFC 9112, 3.2.2) becomes "/path": then the name in it counts, not Host's. */
static bool take_absolute_target(struct http_connection *c)
{
    struct bytes url = buf_bytes(&c->url);
    size_t from = strlen(scheme_of(c)), end = from;
    if (url.n < from || !bytes_equal_nocase(bytes_of(url.p, from), bytes_str(scheme_of(c))))
        return true;
    while (end < url.n && url.p[end] != '/' && url.p[end] != '?' && url.p[end] != '#')
        end++;
    if (end == from || end - from >= VALUE_BYTES_MAX)
        return refuse(c, 400, "the request target has no host");
    c->seen[HEADER_HOST] |= c->parser.http_minor == 0; /* HTTP/1.1 wants Host as well */
    memcpy(c->values[HEADER_HOST], url.p + from, end - from);
    c->values[HEADER_HOST][end - from] = 0;
    if (end == url.n || url.p[end] != '/')
        c->url.p[--end] = '/';
    c->url.n -= end;
    memmove(c->url.p, c->url.p + end, c->url.n);
    return true;
}

static bool has_token(const struct http_connection *c)
{
    const char *token = credentials(c, "Bearer");
    return token && is_secret(token, c->server->token);
}

/* A name and a password, which are looked at when the request is there. */
static bool may_log_in(struct http_connection *c)
{
    return c->secured || !is_elsewhere(c) ||
           refuse(c, 403,
                  "a password from another machine is accepted only over TLS: use https://");
}

static bool check_reader(struct http_connection *c)
{
    if (!c->server->asks_readers || !is_elsewhere(c) || has_token(c))
        return true;
    if (credentials(c, "Basic"))
        return may_log_in(c);
    return refuse(
        c, 401,
        "requests from another machine must log in with a role that has SELECT on ALL MBEANS");
}

/* Whether a change may be made, as far as the headers tell: a proof is looked at when the body is
 * there. */
static bool check_authorization(struct http_connection *c)
{
    if (!c->seen[HEADER_AUTHORIZATION])
        return refuse(c, 401,
                      "a change needs the token from the file admin.token in the data directory");
    if (credentials(c, HTTP_PROOF_SCHEME) || has_token(c))
        return true;
    if (credentials(c, "Basic") && c->server->admin->node->access.authenticates) {
        static const char json[] = "application/json";
        if (strncmp(c->values[HEADER_CONTENT_TYPE], json, sizeof json - 1) != 0 ||
            !c->seen[HEADER_CONTENT_TYPE])
            return refuse(
                c, 403,
                "a change with a username and password needs Content-Type: application/json");
        return may_log_in(c);
    }
    return refuse(c, 401, "the token does not match the file admin.token in the data directory");
}

static bool is_probe(const struct http_connection *c)
{
    struct bytes url = buf_bytes(&c->url);
    return (c->parser.method == HTTP_GET || c->parser.method == HTTP_HEAD) &&
           (bytes_equal_str(url, "/live") || bytes_equal_str(url, "/ready"));
}

/* Once the headers are there. */
static bool check_head(struct http_connection *c)
{
    unsigned method = c->parser.method;
    if (!take_absolute_target(c))
        return false;
    if (is_probe(c))
        return true;
    if (c->server->has_only_probes)
        return refuse(c, 404, "this port serves only /live and /ready");
    if (!names_this_node(c))
        return refuse(c, 403,
                      "the Host header does not name this node; the option admin_hosts can add "
                      "names");
    if (c->seen[HEADER_ORIGIN] && !is_own_origin(c))
        return refuse(c, 403, "cross-origin requests are refused");
    if (method != HTTP_GET && method != HTTP_HEAD && method != HTTP_POST)
        return refuse(c, 405, "GET, HEAD or POST is expected");
    if (method == HTTP_POST ? !check_authorization(c) : !check_reader(c))
        return false;
    if (c->parser.flags & F_CONTENTLENGTH && c->parser.content_length > HTTP_BODY_BYTES_MAX)
        return refuse(c, 413, "the body is too long");
    if (c->seen[HEADER_EXPECT] && c->parser.http_minor > 0) {
        if (!bytes_equal_nocase(bytes_str(c->values[HEADER_EXPECT]), bytes_str("100-continue")))
            return refuse(c, 417, "the only supported Expect header is 100-continue");
        buf_put_str(&c->out, "HTTP/1.1 100 Continue\r\n\r\n");
    }
    return true;
}

/* --- http-parser's callbacks: anything but 0 ends the parse ----------------------------------- */

static int count_head(struct http_connection *c, size_t n)
{
    c->head_bytes += n;
    if (c->head_bytes <= HTTP_HEAD_BYTES_MAX)
        return 0;
    refuse(c, 431, "the request line and headers are too long");
    return 1;
}

static int on_begin(http_parser *p)
{
    struct http_connection *c = p->data;
    c->begun = true;
    c->complete = false;
    c->head_bytes = c->url.n = c->body.n = c->name_bytes = 0;
    c->name_ended = false;
    memset(c->seen, 0, sizeof c->seen);
    memset(c->value_bytes, 0, sizeof c->value_bytes);
    c->deadline.us = c->now.mono.us + REQUEST_US;
    return 0;
}

static int on_url(http_parser *p, const char *at, size_t n)
{
    struct http_connection *c = p->data;
    if (count_head(c, n))
        return 1;
    buf_put(&c->url, at, n);
    return 0;
}

static int on_field(http_parser *p, const char *at, size_t n)
{
    struct http_connection *c = p->data;
    if (c->name_ended)
        c->name_bytes = 0;
    c->name_ended = false;
    for (size_t i = 0; i < n; i++, c->name_bytes++)
        if (c->name_bytes < NAME_BYTES_MAX)
            c->name[c->name_bytes] = (char)(at[i] >= 'A' && at[i] <= 'Z' ? at[i] | 0x20 : at[i]);
    return count_head(c, n);
}

static enum header header_of(const struct http_connection *c)
{
    if (c->name_bytes <= NAME_BYTES_MAX)
        for (int i = HEADER_OTHER + 1; i < HEADERS; i++)
            if (bytes_equal_str(bytes_of(c->name, c->name_bytes), header_names[i]))
                return (enum header)i;
    return HEADER_OTHER;
}

static int on_value(http_parser *p, const char *at, size_t n)
{
    struct http_connection *c = p->data;
    enum header h = header_of(c);
    if (h != HEADER_OTHER) {
        if (!c->name_ended && c->seen[h]) {
            refuse(c, 400, "a header is given twice");
            return 1;
        }
        c->seen[h] = true;
        if (c->value_bytes[h] + n >= VALUE_BYTES_MAX) {
            refuse(c, 431, "a header is too long");
            return 1;
        }
        memcpy(c->values[h] + c->value_bytes[h], at, n);
        c->value_bytes[h] += n;
        c->values[h][c->value_bytes[h]] = 0;
    }
    c->name_ended = true;
    return count_head(c, n);
}

static int on_head(http_parser *p)
{
    struct http_connection *c = p->data;
    c->is_head = p->method == HTTP_HEAD;
    /* Whoever offers to go on in HTTP/2 or another protocol is answered in this one (RFC 9110,
     * 7.8): the parser must not take what follows for the other. */
    p->upgrade = 0;
    return check_head(c) ? 0 : -1;
}

static int on_body(http_parser *p, const char *at, size_t n)
{
    struct http_connection *c = p->data;
    if (c->body.n + n > HTTP_BODY_BYTES_MAX) {
        refuse(c, 413, "the body is too long");
        return 1;
    }
    buf_put(&c->body, at, n);
    return 0;
}

static int on_complete(http_parser *p)
{
    struct http_connection *c = p->data;
    c->complete = true;
    c->keep_alive = http_should_keep_alive(p) != 0;
    http_parser_pause(p, 1); /* what follows is the next request's */
    return 0;
}

/* --- Arguments -------------------------------------------------------------------------------- */

/* A name or value of a query, decoded; NULL: not a text. */
static json_t *decode(struct bytes b, struct buf *scratch)
{
    scratch->n = 0;
    for (size_t i = 0; i < b.n; i++) {
        uint8_t x = b.p[i];
        if (x == '%') {
            if (i + 2 >= b.n || hex_digit(b.p[i + 1]) < 0 || hex_digit(b.p[i + 2]) < 0)
                return NULL;
            x = (uint8_t)(hex_digit(b.p[i + 1]) << 4 | hex_digit(b.p[i + 2]));
            i += 2;
        } else if (x == '+') {
            x = ' ';
        }
        if (x == 0)
            return NULL;
        buf_u8(scratch, x);
    }
    struct bytes text = buf_bytes(scratch);
    return json_stringn((const char *)text.p, text.n);
}

static bool put_arg(json_t *args, struct bytes pair, struct buf *scratch)
{
    const uint8_t *equals = pair.n ? memchr(pair.p, '=', pair.n) : NULL;
    size_t n = equals ? (size_t)(equals - pair.p) : pair.n;
    json_t *name = decode(bytes_of(pair.p, n), scratch);
    json_t *value = name ? decode(equals ? bytes_skip(pair, n + 1) : bytes_str(""), scratch) : NULL;
    const char *key = json_string_value(name);
    json_t *there = key ? json_object_get(args, key) : NULL;
    bool ok = value != NULL;
    if (ok && there == NULL)
        json_object_set(args, key, value);
    else if (ok && json_is_array(there))
        json_array_append(there, value);
    else if (ok)
        json_object_set_new(args, key, json_pack("[O,O]", there, value));
    json_decref(name);
    json_decref(value);
    return ok;
}

static bool put_query(json_t *args, struct bytes query)
{
    struct buf scratch = {0};
    bool ok = true;
    for (size_t count = 0; ok && query.n; count++) {
        const uint8_t *end = memchr(query.p, '&', query.n);
        size_t n = end ? (size_t)(end - query.p) : query.n;
        if (n)
            ok = count < ARGS_MAX && put_arg(args, bytes_of(query.p, n), &scratch);
        query = bytes_skip(query, end ? n + 1 : n);
    }
    buf_free(&scratch);
    return ok;
}

/* Of a POST with a body: it is a JSON object, and wins over the query. */
static bool put_body(json_t *args, struct bytes body)
{
    if (body.n == 0)
        return true;
    json_t *object = json_loadb((const char *)body.p, body.n, JSON_REJECT_DUPLICATES, NULL);
    bool ok = json_is_object(object) && json_object_update(args, object) == 0;
    json_decref(object);
    return ok;
}

/* --- Requests --------------------------------------------------------------------------------- */

static void on_answer(void *ctx, struct admin_request *r)
{
    struct http_connection *c = ctx;
    put_response(c, r->status, r->content_type, buf_bytes(&r->body));
    c->request = NULL;
    admin_request_free(r);
    if (!c->receiving)
        c->answered(c->ctx);
}

/* The page and what lies at the root are commands too, so that one table knows all. */
static struct bytes command_of(struct bytes path)
{
    static const char prefix[] = "/api/v1/";
    if (bytes_starts_with(path, bytes_str(prefix)))
        return bytes_skip(path, sizeof prefix - 1);
    if (bytes_equal_str(path, "/health")) /* beside /metrics, where it is looked for */
        return bytes_skip(path, 1);
    return path;
}

/* Whether the request is somebody's, who is yet to be known. */
static const char *login_of(const struct http_connection *c)
{
    const char *given = credentials(c, "Basic");
    bool counts = c->parser.method == HTTP_POST || (c->server->asks_readers && is_elsewhere(c));
    return counts ? given : NULL;
}

/* A node that answers is alive. It is ready if it takes clients and has found its cluster. */
static void answer_probe(struct http_connection *c)
{
    const struct control *control = c->server->admin->control;
    struct control_peers_count peers = control_count_peers(control);
    bool is_good = bytes_equal_str(buf_bytes(&c->url), "/live") ||
                   (control_takes_clients(control) && (peers.up > 0 || peers.down == 0));
    put_response(c, is_good ? 200 : 503, "text/plain", bytes_str(is_good ? "ok\n" : "not ready\n"));
}

static void begin_request(struct http_connection *c)
{
    struct http_parser_url u;
    if (is_probe(c))
        return answer_probe(c);
    const char *proof = credentials(c, HTTP_PROOF_SCHEME);
    if (c->parser.method == HTTP_POST && proof && !is_proven(c, proof))
        return put_refusal(c, 401,
                           "the proof of the admin token is invalid: the token is different, or "
                           "the connection was forwarded; nodetool -pwf sends the token itself");
    struct bytes url = buf_bytes(&c->url), path = BYTES_NULL, query = BYTES_NULL;
    http_parser_url_init(&u);
    if (url.n == 0 || *url.p != '/' ||
        http_parser_parse_url((const char *)url.p, url.n, 0, &u) != 0)
        return put_refusal(c, 400, "a path is expected");
    if (u.field_set & 1 << UF_PATH)
        path = bytes_of(url.p + u.field_data[UF_PATH].off, u.field_data[UF_PATH].len);
    if (u.field_set & 1 << UF_QUERY)
        query = bytes_of(url.p + u.field_data[UF_QUERY].off, u.field_data[UF_QUERY].len);
    json_t *args = json_object();
    bool post = c->parser.method == HTTP_POST;
    if (!put_query(args, query) || (post && !put_body(args, buf_bytes(&c->body)))) {
        json_decref(args);
        return put_refusal(c, 400, "the query string or the body is malformed");
    }
    draw_nonce(c);
    struct admin_request *r = admin_request_new(c->server->admin);
    r->method = post ? ADMIN_METHOD_POST : ADMIN_METHOD_GET;
    r->args = args;
    r->nonce = arena_cstr(&r->arena, bytes_str(c->nonce));
    r->done = on_answer;
    r->ctx = c;
    c->request = r;
    c->deadline = MONO_NEVER; /* a question may take its time */
    const char *login = login_of(c);
    struct bytes role, password;
    if (login == NULL)
        admin_begin(r, c->now, command_of(path));
    else if (admin_login_decode(bytes_str(login), &r->arena, &role, &password))
        admin_login_begin(r, c->now, command_of(path), role, password, c->client);
    else
        admin_refuse(r, 401, "a username and a password are expected");
}

static const http_parser_settings settings = {
    .on_message_begin = on_begin,
    .on_url = on_url,
    .on_header_field = on_field,
    .on_header_value = on_value,
    .on_headers_complete = on_head,
    .on_body = on_body,
    .on_message_complete = on_complete,
};

/* Parses until a request is complete or b ends. Returns the bytes used. */
static size_t parse(struct http_connection *c, struct bytes b)
{
    size_t used = http_parser_execute(&c->parser, &settings, (const char *)b.p, b.n);
    if (c->complete) {
        http_parser_pause(&c->parser, 0);
        c->begun = c->complete = false;
        begin_request(c);
        return used;
    }
    if (HTTP_PARSER_ERRNO(&c->parser) == HPE_OK)
        return used;
    if (!c->refused)
        refuse(c, 400, "this is not HTTP");
    put_refusal(c, c->refused, c->refusal);
    return b.n;
}

static bool is_reading(const struct http_connection *c)
{
    return !c->over && c->request == NULL && c->out.n == 0;
}

/* What came while a request was under way, as far as it goes now. */
static void go_on(struct http_connection *c)
{
    size_t used = 0;
    while (used < c->in.n && is_reading(c))
        used += parse(c, bytes_skip(buf_bytes(&c->in), used));
    if (used)
        memmove(c->in.p, c->in.p + used, c->in.n - used);
    c->in.n -= used;
    if (c->over || (is_reading(c) && c->input_ended))
        c->in.n = 0;
}

static void end_input(struct http_connection *c)
{
    c->input_ended = true;
    if (is_reading(c))
        c->over = true; /* half a request is none */
}

void http_receive(struct http_connection *c, struct now now, struct bytes b)
{
    c->now = now;
    if (c->over)
        return;
    c->receiving = true;
    if (b.n == 0) {
        end_input(c);
    } else if (is_reading(c) && c->in.n == 0) {
        size_t used = 0;
        while (used < b.n && is_reading(c))
            used += parse(c, bytes_skip(b, used));
        buf_put_bytes(&c->in, c->over ? BYTES_NULL : bytes_skip(b, used));
    } else {
        buf_put_bytes(&c->in, b);
    }
    c->receiving = false;
}

struct http_connection *http_open(struct http_server *s, struct address dialled, struct now now,
                                  void (*answered)(void *ctx), void *ctx)
{
    struct http_connection *c = xcalloc(1, sizeof *c);
    c->server = s;
    c->dialled = dialled;
    c->answered = answered;
    c->ctx = ctx;
    c->now = now;
    c->deadline.us = now.mono.us + REQUEST_US;
    http_parser_init(&c->parser, HTTP_REQUEST);
    c->parser.data = c;
    return c;
}

void http_from(struct http_connection *c, struct address client)
{
    c->client = client;
}

void http_secured(struct http_connection *c)
{
    c->secured = true;
}

void http_free(struct http_connection *c)
{
    if (c->request)
        admin_request_free(c->request);
    buf_free(&c->in);
    buf_free(&c->out);
    buf_free(&c->url);
    buf_free(&c->body);
    free(c);
}

struct bytes http_output(const struct http_connection *c)
{
    return bytes_skip(buf_bytes(&c->out), c->out_sent);
}

void http_sent(struct http_connection *c, struct now now, size_t n)
{
    c->now = now;
    c->out_sent += n;
    ensure(c->out_sent <= c->out.n);
    if (n && c->request == NULL)
        c->deadline.us = now.mono.us + STALL_US;
    if (c->out_sent < c->out.n)
        return;
    c->out.n = c->out_sent = 0;
    if (c->out.cap > 64 << 10) { /* a page of metrics need not be kept */
        buf_free(&c->out);
        c->out = (struct buf){0};
    }
    if (c->over || c->request)
        return;
    c->deadline.us = now.mono.us + (c->begun ? REQUEST_US : IDLE_US);
    c->receiving = true;
    go_on(c);
    if (c->input_ended)
        end_input(c);
    c->receiving = false;
}

bool http_wants_input(const struct http_connection *c)
{
    return !c->over && !c->input_ended && c->in.n < WAITING_BYTES_MAX;
}

bool http_is_over(const struct http_connection *c)
{
    return c->over;
}

bool http_is_idle(const struct http_connection *c)
{
    return c->request == NULL && c->out.n == 0 && !c->begun;
}

bool http_is_stranger(const struct http_connection *c)
{
    return c->out.n == 0 && (c->request == NULL || c->request->logs_in);
}

struct mono_us http_deadline(const struct http_connection *c)
{
    return c->deadline;
}

void http_tick(struct http_connection *c, struct now now)
{
    c->now = now;
    if (now.mono.us < c->deadline.us)
        return;
    if (c->begun && is_reading(c)) {
        c->keep_alive = false;
        put_refusal(c, 408, "the request did not arrive in time");
        return;
    }
    c->out.n = c->out_sent = 0;
    c->over = true;
}
