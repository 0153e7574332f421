/* See http.h. States of a connection:
 *
 *   reading ──complete──▶ busy ──answered──▶ writing ──all sent──▶ reading (what came meanwhile first)
 *      │                                        │
 *      └──wrong, late──▶ writing, then over     └──the peer or the request asked for it──▶ over */
#include "server/admin/http.h"

#include "cql/base/ascii.h"
#include "cql/base/sha256.h"
#include "server/admin/http_reader.h"
#include "server/admin/login.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    REQUEST_US = 10 * 1000 * 1000, /* from its first byte until it is complete */
    IDLE_US = 60 * 1000 * 1000,
    STALL_US = 30 * 1000 * 1000,
    WAITING_BYTES_MAX = 64 << 10, /* of requests behind the one under way */
    ARGS_MAX = 256,
};

#define JOLOKIA "/jolokia"

struct http_connection {
    struct http_server *server;
    struct address dialled; /* of this node, as the client knows it */
    struct address client;  /* ip_bytes 0: on this machine */
    bool secured;
    void (*answered)(void *ctx);
    void *ctx;
    struct http_reader *reader;
    struct http_message message; /* the request that is being read or answered */
    struct now now;
    struct mono_us deadline;
    struct buf in; /* came while a request was under way */
    struct buf out;
    size_t out_sent;
    struct buf large;    /* a body that follows `out`, and that would take too long to copy there */
    size_t answer_bytes; /* its part of the server's unsent_bytes */
    struct admin_request *request; /* under way */
    bool receiving;                /* within http_receive(), or http_tick() */
    bool over, input_ended;
    /* What the next proof on this connection begins with; each request has another one */
    char nonce[HTTP_NONCE_CHARS + 1];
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
static void put_head(struct http_connection *c, uint32_t status, const char *content_type,
                     size_t body_bytes)
{
    bool keep = c->message.keep_alive && !c->message.refused && !c->input_ended;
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
               status, reason_of(status), content_type, body_bytes, keep ? "keep-alive" : "close",
               challenge(c, status));
    if (!keep)
        c->over = true;
    c->deadline.us = c->now.mono.us + STALL_US;
}

static void put_response(struct http_connection *c, uint32_t status, const char *content_type,
                         struct bytes body)
{
    put_head(c, status, content_type, body.n);
    if (c->message.method != METHOD_HEAD)
        buf_put_bytes(&c->out, body);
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
    if (c->message.seen[HEADER_HOST])
        return is_own_host(c->server, c->message.values[HEADER_HOST]);
    return c->message.version_major == 1 && c->message.version_minor == 0 &&
           is_loopback(c->dialled);
}

static const char *scheme_of(const struct http_connection *c)
{
    return c->secured ? "https://" : "http://";
}

static bool is_own_origin(const struct http_connection *c)
{
    const char *origin = c->message.values[HEADER_ORIGIN], *scheme = scheme_of(c);
    size_t n = strlen(scheme);
    return c->message.seen[HEADER_HOST] && !strncmp(origin, scheme, n) &&
           bytes_equal_nocase(bytes_str(origin + n), bytes_str(c->message.values[HEADER_HOST]));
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
    const char *given = c->message.values[HEADER_AUTHORIZATION];
    size_t n = strlen(name);
    if (!c->message.seen[HEADER_AUTHORIZATION] || strlen(given) <= n || given[n] != ' ' ||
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
    buf_put_bytes(&b, buf_bytes(&c->message.url));
    buf_u8(&b, '\n');
    buf_put_bytes(&b, buf_bytes(&c->message.body));
    hmac_sha256(bytes_str(c->server->token), buf_bytes(&b), digest);
    buf_free(&b);
    put_hex(expected, digest);
    bool fits = *c->nonce && is_secret(proof, expected);
    *c->nonce = 0; /* one try each */
    return fits;
}

static bool refuse(struct http_connection *c, uint32_t status, const char *text)
{
    c->message.refused = status;
    c->message.refusal = text;
    return false;
}

/* "http://NODE/path" (RFC 9112, 3.2.2) becomes "/path": then the name in it counts, not Host's. */
static bool take_absolute_target(struct http_connection *c)
{
    struct bytes url = buf_bytes(&c->message.url);
    size_t from = strlen(scheme_of(c)), end = from;
    if (url.n < from || !bytes_equal_nocase(bytes_of(url.p, from), bytes_str(scheme_of(c))))
        return true;
    while (end < url.n && url.p[end] != '/' && url.p[end] != '?' && url.p[end] != '#')
        end++;
    if (end == from || end - from >= HTTP_VALUE_BYTES_MAX)
        return refuse(c, 400, "the request target has no host");
    c->message.seen[HEADER_HOST] |= c->message.version_minor == 0; /* HTTP/1.1 wants Host as well */
    memcpy(c->message.values[HEADER_HOST], url.p + from, end - from);
    c->message.values[HEADER_HOST][end - from] = 0;
    if (end == url.n || url.p[end] != '/')
        c->message.url.p[--end] = '/';
    c->message.url.n -= end;
    memmove(c->message.url.p, c->message.url.p + end, c->message.url.n);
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
    if (!c->message.seen[HEADER_AUTHORIZATION])
        return refuse(c, 401,
                      "a change needs the token from the file admin.token in the data directory");
    if (credentials(c, HTTP_PROOF_SCHEME) || has_token(c))
        return true;
    if (credentials(c, "Basic") && c->server->admin->node->access.authenticates) {
        static const char json[] = "application/json";
        if (strncmp(c->message.values[HEADER_CONTENT_TYPE], json, sizeof json - 1) != 0 ||
            !c->message.seen[HEADER_CONTENT_TYPE])
            return refuse(
                c, 403,
                "a change with a username and password needs Content-Type: application/json");
        return may_log_in(c);
    }
    return refuse(c, 401, "the token does not match the file admin.token in the data directory");
}

static bool is_probe(const struct http_connection *c)
{
    struct bytes url = buf_bytes(&c->message.url);
    return (c->message.method == METHOD_GET || c->message.method == METHOD_HEAD) &&
           (bytes_equal_str(url, "/live") || bytes_equal_str(url, "/ready"));
}

static bool is_jolokia(const struct http_connection *c)
{
    struct bytes url = buf_bytes(&c->message.url), root = bytes_str(JOLOKIA);
    return bytes_starts_with(url, root) &&
           (url.n == root.n || url.p[root.n] == '/' || url.p[root.n] == '?');
}

static bool is_change(const struct http_connection *c)
{
    return c->message.method == METHOD_POST && !is_jolokia(c);
}

/* Once the headers are there. */
static bool check_head(void *ctx)
{
    struct http_connection *c = ctx;
    enum http_method method = c->message.method;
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
    if (c->message.seen[HEADER_ORIGIN] && !is_own_origin(c))
        return refuse(c, 403, "cross-origin requests are refused");
    if (method != METHOD_GET && method != METHOD_HEAD && method != METHOD_POST)
        return refuse(c, 405, "GET, HEAD or POST is expected");
    if (is_change(c) ? !check_authorization(c) : !check_reader(c))
        return false;
    if (c->message.content_length > HTTP_BODY_BYTES_MAX)
        return refuse(c, 413, "the body is too long");
    if (c->message.seen[HEADER_EXPECT] && c->message.version_minor > 0) {
        if (!bytes_equal_nocase(bytes_str(c->message.values[HEADER_EXPECT]),
                                bytes_str("100-continue")))
            return refuse(c, 417, "the only supported Expect header is 100-continue");
        buf_put_str(&c->out, "HTTP/1.1 100 Continue\r\n\r\n");
    }
    return true;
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

/* Adds the arguments of route_jolokia(), and cuts the path down to that route's name. */
static bool put_jolokia(json_t *args, const struct http_message *m, struct bytes *path)
{
    struct bytes body = buf_bytes(&m->body), rest = bytes_skip(*path, strlen(JOLOKIA));
    path->n -= rest.n;
    if (m->method == METHOD_POST)
        return json_object_set_new(args, "body",
                                   json_loadb((const char *)body.p, body.n, 0, NULL)) == 0;
    struct buf scratch = {0};
    bool ok = rest.n <= 1 || json_object_set_new(args, "p", decode(rest, &scratch)) == 0;
    buf_free(&scratch);
    return ok;
}

/* --- Requests --------------------------------------------------------------------------------- */

static void hold_answer(struct http_connection *c, size_t bytes)
{
    c->server->unsent_bytes = c->server->unsent_bytes - c->answer_bytes + bytes;
    c->answer_bytes = bytes;
}

static void on_answer(void *ctx, struct admin_request *r)
{
    struct http_connection *c = ctx;
    if (r->body.n <= HTTP_LARGE_ANSWER_BYTES || c->message.method == METHOD_HEAD) {
        put_response(c, r->status, r->content_type, buf_bytes(&r->body));
    } else if (r->method == ADMIN_METHOD_GET &&
               c->server->unsent_bytes > (size_t)HTTP_UNSENT_MIB_MAX << 20) {
        char text[96];
        snprintf(text, sizeof text, "other clients have yet to read more than %d MiB of answers",
                 HTTP_UNSENT_MIB_MAX);
        put_refusal(c, 503, text);
    } else {
        put_head(c, r->status, r->content_type, r->body.n);
        c->large = r->body;
        r->body = (struct buf){0};
        hold_answer(c, c->large.n);
    }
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
    bool counts = is_change(c) || (c->server->asks_readers && is_elsewhere(c));
    return counts ? given : NULL;
}

/* A node that answers is alive. It is ready if it takes clients and has found its cluster. */
static void answer_probe(struct http_connection *c)
{
    const struct control *control = c->server->admin->control;
    struct control_peers_count peers = control_count_peers(control);
    bool is_good = bytes_equal_str(buf_bytes(&c->message.url), "/live") ||
                   (control_takes_clients(control) && (peers.up > 0 || peers.down == 0));
    put_response(c, is_good ? 200 : 503, "text/plain", bytes_str(is_good ? "ok\n" : "not ready\n"));
}

/* Splits "/path?query#fragment". Returns false if the target does not begin with a path. */
static bool split_target(struct bytes url, struct bytes *path_out, struct bytes *query_out)
{
    if (url.n == 0 || *url.p != '/')
        return false;
    const uint8_t *fragment = memchr(url.p, '#', url.n);
    if (fragment)
        url.n = (size_t)(fragment - url.p);
    const uint8_t *mark = memchr(url.p, '?', url.n);
    *path_out = mark ? bytes_of(url.p, (size_t)(mark - url.p)) : url;
    *query_out = mark ? bytes_skip(url, path_out->n + 1) : BYTES_NULL;
    return true;
}

static void begin_request(struct http_connection *c)
{
    if (is_probe(c))
        return answer_probe(c);
    const char *proof = credentials(c, HTTP_PROOF_SCHEME);
    if (c->message.method == METHOD_POST && proof && !is_proven(c, proof))
        return put_refusal(c, 401,
                           "the proof of the admin token is invalid: the token is different, or "
                           "the connection was forwarded; nodetool -pwf sends the token itself");
    struct bytes path, query;
    if (!split_target(buf_bytes(&c->message.url), &path, &query))
        return put_refusal(c, 400, "a path is expected");
    json_t *args = json_object();
    bool post = is_change(c);
    if (!put_query(args, query) || (post && !put_body(args, buf_bytes(&c->message.body))) ||
        (is_jolokia(c) && !put_jolokia(args, &c->message, &path))) {
        json_decref(args);
        return put_refusal(c, 400, "the query string or the body is malformed");
    }
    draw_nonce(c);
    struct admin_request *r = admin_request_new(c->server->admin);
    r->method = post ? ADMIN_METHOD_POST : ADMIN_METHOD_GET;
    r->args = args;
    r->caller = (struct admin_caller){.is_client = true, .address = c->client};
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

/* Parses until a request is complete or b ends. Returns the bytes used. */
static size_t parse(struct http_connection *c, struct bytes b)
{
    struct bytes rest = b;
    bool had_begun = c->message.begun;
    switch (http_reader_feed(c->reader, &rest)) {
    case HTTP_READ_INCOMPLETE:
        if (c->message.begun && !had_begun)
            c->deadline.us = c->now.mono.us + REQUEST_US;
        break;
    case HTTP_READ_COMPLETE: begin_request(c); break;
    case HTTP_READ_REFUSED: put_refusal(c, c->message.refused, c->message.refusal); break;
    }
    return b.n - rest.n;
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
    c->reader = http_reader_new(&c->message, check_head, c);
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
    hold_answer(c, 0);
    buf_free(&c->in);
    buf_free(&c->out);
    buf_free(&c->large);
    http_reader_free(c->reader);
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
    if (c->large.n) {
        buf_free(&c->out);
        c->out = c->large;
        c->large = (struct buf){0};
        return;
    }
    hold_answer(c, 0);
    if (c->out.cap > 64 << 10) { /* a page of metrics need not be kept */
        buf_free(&c->out);
        c->out = (struct buf){0};
    }
    if (c->over || c->request)
        return;
    c->deadline.us = now.mono.us + (c->message.begun ? REQUEST_US : IDLE_US);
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
    return c->request == NULL && c->out.n == 0 && !c->message.begun;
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
    if (c->message.begun && is_reading(c)) {
        c->message.keep_alive = false;
        put_refusal(c, 408, "the request did not arrive in time");
        return;
    }
    c->out.n = c->out_sent = 0;
    c->over = true;
}
