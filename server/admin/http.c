/* See http.h. */
#include "server/admin/http.h"

#include "cql/base/sha256.h"
#include "server/admin/arguments.h"
#include "server/admin/authorize.h"
#include "server/admin/login.h"

#include <stdio.h>
#include <stdlib.h>

struct client {
    struct http_connection http;
    struct http_server *server;
    struct address dialled;        /* of this node, as the client knows it */
    struct address client;         /* ip_bytes 0: on this machine */
    struct admin_request *request; /* under way */
    /* What the next proof on this connection begins with; each request has another one */
    char nonce[HTTP_NONCE_CHARS + 1];
};

static struct client *client_of(const struct http_connection *http)
{
    return container_of(http, struct client, http);
}

static bool is_elsewhere(const struct client *c)
{
    return c->client.ip_bytes && !address_is_localhost(c->client) &&
           (c->client.ip_bytes != c->dialled.ip_bytes ||
            memcmp(c->client.ip, c->dialled.ip, c->client.ip_bytes) != 0);
}

static bool takes_password(const struct client *c)
{
    return c->server->admin->node->access.authenticates && (c->http.secured || !is_elsewhere(c));
}

/* --- Answers ---------------------------------------------------------------------------------- */

/* Browsers ask for name and password then. */
static const char *challenge(const struct client *c, uint32_t status)
{
    if (status != 401)
        return "";
    return takes_password(c) ? "WWW-Authenticate: Basic realm=\"Helenus\", charset=\"UTF-8\"\r\n"
                             : "WWW-Authenticate: Bearer\r\n";
}

/* The policy lets the page load nothing but its own script and style, and nobody frame it. */
static void put_headers(const struct http_connection *http, uint32_t status, struct buf *out)
{
    buf_put_str(
        out, "Cache-Control: no-store\r\n"
             "X-Content-Type-Options: nosniff\r\n"
             "Content-Security-Policy: default-src 'none'; script-src 'self'; style-src 'self'; "
             "img-src 'self' data:; connect-src 'self'; frame-ancestors 'none'; base-uri 'none'; "
             "form-action 'none'\r\n");
    buf_put_str(out, challenge(client_of(http), status));
}

static void put_refusal(struct http_connection *c, uint32_t status, const char *text)
{
    char body[256];
    size_t n = (size_t)snprintf(body, sizeof body, "{\"error\":\"%s\"}\n", text);
    http_respond(c, status, "application/json", bytes_of(body, n));
}

/* --- What a request may not be ---------------------------------------------------------------- */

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
static const char *credentials(const struct client *c, const char *name)
{
    const char *given = http_value(&c->http.message, HEADER_AUTHORIZATION);
    size_t n = strlen(name);
    if (!c->http.message.seen[HEADER_AUTHORIZATION] || strlen(given) <= n || given[n] != ' ' ||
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
static void draw_nonce(struct client *c)
{
    uint8_t digest[SHA256_BYTES];
    char text[32];
    snprintf(text, sizeof text, "nonce %llu", (unsigned long long)++c->server->nonces);
    hmac_sha256(bytes_str(c->server->token), bytes_str(text), digest);
    put_hex(c->nonce, digest);
}

/* Whether the client has proved that it knows the token, for this very request: see http.h. */
static bool is_proven(struct client *c, const char *proof)
{
    uint8_t digest[SHA256_BYTES];
    char expected[2 * SHA256_BYTES + 1], dialled[ADDRESS_TEXT_MAX];
    struct buf b = {0};
    address_format(c->dialled, dialled);
    buf_printf(&b, "%s\n%s\n%s\n", c->nonce, dialled,
               c->http.message.method == METHOD_POST ? "POST" : "GET");
    buf_put_bytes(&b, buf_bytes(&c->http.message.url));
    buf_u8(&b, '\n');
    buf_put_bytes(&b, buf_bytes(&c->http.message.body));
    hmac_sha256(bytes_str(c->server->token), buf_bytes(&b), digest);
    buf_free(&b);
    put_hex(expected, digest);
    bool fits = *c->nonce && is_secret(proof, expected);
    *c->nonce = 0; /* one try each */
    return fits;
}

static bool has_token(const struct client *c)
{
    const char *token = credentials(c, "Bearer");
    return token && is_secret(token, c->server->token);
}

/* A name and a password, which are looked at when the request is there. */
static bool may_log_in(struct client *c)
{
    return c->http.secured || !is_elsewhere(c) ||
           http_refuse_head(
               &c->http, 403,
               "a password from another machine is accepted only over TLS: use https://");
}

static bool check_reader(struct client *c)
{
    if (!c->server->asks_readers || !is_elsewhere(c) || has_token(c))
        return true;
    if (credentials(c, "Basic"))
        return may_log_in(c);
    return http_refuse_head(
        &c->http, 401,
        "requests from another machine must log in with a role that has SELECT on ALL MBEANS");
}

/* Whether a change may be made, as far as the headers tell: a proof is looked at when the body is
 * there. */
static bool check_authorization(struct client *c)
{
    if (!c->http.message.seen[HEADER_AUTHORIZATION])
        return http_refuse_head(
            &c->http, 401,
            "a change needs the token from the file admin.token in the data directory");
    if (credentials(c, HTTP_PROOF_SCHEME) || has_token(c))
        return true;
    if (credentials(c, "Basic") && c->server->admin->node->access.authenticates) {
        static const char json[] = "application/json";
        if (strncmp(http_value(&c->http.message, HEADER_CONTENT_TYPE), json, sizeof json - 1) !=
                0 ||
            !c->http.message.seen[HEADER_CONTENT_TYPE])
            return http_refuse_head(
                &c->http, 403,
                "a change with a username and password needs Content-Type: application/json");
        return may_log_in(c);
    }
    return http_refuse_head(&c->http, 401,
                            "the token does not match the file admin.token in the data directory");
}

static bool is_probe(const struct client *c)
{
    struct bytes url = buf_bytes(&c->http.message.url);
    return (c->http.message.method == METHOD_GET || c->http.message.method == METHOD_HEAD) &&
           (bytes_equal_str(url, "/live") || bytes_equal_str(url, "/ready"));
}

static bool is_change(const struct client *c)
{
    return c->http.message.method == METHOD_POST &&
           !bytes_equal_str(arguments_command(&c->http.message), ADMIN_JOLOKIA);
}

/* Once the headers are there. */
static bool check_head(struct http_connection *http)
{
    struct client *c = client_of(http);
    enum http_method method = c->http.message.method;
    if (is_probe(c))
        return true;
    if (c->server->has_only_probes)
        return http_refuse_head(&c->http, 404, "this port serves only /live and /ready");
    if (!http->message.seen[HEADER_HOST] && !http->secured && !address_is_localhost(c->dialled))
        return http_refuse_head(http, 403, "a request without Host is served only on loopback");
    if (!http_check_hosts(http, &c->server->hosts))
        return false;
    if (method != METHOD_GET && method != METHOD_HEAD && method != METHOD_POST)
        return http_refuse_head(&c->http, 405, "GET, HEAD or POST is expected");
    return is_change(c) ? check_authorization(c) : check_reader(c);
}

/* --- Requests --------------------------------------------------------------------------------- */

/* The connection may be gone after the response. */
static void on_answer(void *ctx, struct admin_request *r)
{
    struct client *c = ctx;
    c->request = NULL;
    if (r->body.n <= HTTP_LARGE_ANSWER_BYTES || c->http.message.method == METHOD_HEAD) {
        http_respond(&c->http, r->status, r->content_type, buf_bytes(&r->body));
    } else if (r->method == ADMIN_METHOD_GET &&
               c->server->unsent_bytes > (size_t)HTTP_UNSENT_MIB_MAX << 20) {
        char text[96];
        snprintf(text, sizeof text, "other clients have yet to read more than %d MiB of answers",
                 HTTP_UNSENT_MIB_MAX);
        put_refusal(&c->http, 503, text);
    } else {
        http_respond_large(&c->http, r->status, r->content_type, &r->body,
                           &c->server->unsent_bytes);
    }
    admin_request_free(r);
}

/* A node that answers is alive. */
static void answer_probe(struct client *c)
{
    const struct http_server *s = c->server;
    bool is_good = bytes_equal_str(buf_bytes(&c->http.message.url), "/live") ||
                   (s->admin && control_is_serving(s->admin->control));
    struct buf text = {0};
    buf_put_str(&text, is_good ? "ok" : "not ready");
    if (!is_good && s->put_start_step) {
        buf_put_str(&text, ": ");
        s->put_start_step(&text);
    }
    buf_put_str(&text, "\n");
    http_respond(&c->http, is_good ? 200 : 503, "text/plain", buf_bytes(&text));
    buf_free(&text);
}

static bool needs_login(const struct client *c)
{
    return is_change(c) || (c->server->asks_readers && is_elsewhere(c));
}

static void run_command(struct admin_request *r)
{
    const struct client *c = r->ctx;
    if (arguments_parse(r, &c->http.message))
        admin_begin(r, r->admin->now, arguments_command(&c->http.message));
}

static void logged_in(struct admin_request *r)
{
    struct fail fail = {.arena = &r->arena};
    err_t err = admin_login_end(r, &fail);
    if (err == OK)
        run_command(r);
    else
        admin_refuse(r, err == ERR_OVERLOADED ? 503 : 401, "%.*s", BYTES_FMT(fail.message));
}

static bool gains_by_login(const struct client *c)
{
    const struct admin_command *command = admin_command_named(arguments_command(&c->http.message));
    return command && command->shows_keys && takes_password(c);
}

static void tried_login(struct admin_request *r)
{
    struct fail fail = {.arena = &r->arena};
    if (admin_login_end(r, &fail) != OK || admin_authorize(r, &fail) != OK) {
        r->caller = (struct admin_caller){.is_client = true, .address = r->caller.address};
        buf_printf(&r->note, "Partition keys are shown as tokens: %.*s.", BYTES_FMT(fail.message));
    }
    run_command(r);
}

static void begin_request(struct http_connection *http)
{
    struct client *c = client_of(http);
    if (is_probe(c))
        return answer_probe(c);
    const char *proof = credentials(c, HTTP_PROOF_SCHEME);
    bool knows_token = proof ? is_proven(c, proof) : has_token(c);
    if (http->message.method == METHOD_POST && proof && !knows_token)
        return put_refusal(http, 401,
                           "the proof of the admin token is invalid: the token is different, or "
                           "the connection was forwarded; nodetool -pwf sends the token itself");
    if (!bytes_starts_with(buf_bytes(&http->message.url), bytes_str("/")))
        return put_refusal(http, 400, "a path is expected");
    draw_nonce(c);
    struct admin_request *r = c->request = admin_request_new(c->server->admin);
    r->admin->now = http->now;
    r->method = is_change(c) ? ADMIN_METHOD_POST : ADMIN_METHOD_GET;
    r->caller =
        (struct admin_caller){.is_client = true, .has_token = knows_token, .address = c->client};
    r->nonce = arena_cstr(&r->arena, bytes_str(c->nonce));
    r->done = on_answer;
    r->ctx = c;
    const char *login = credentials(c, "Basic");
    if (!arguments_admit(r, login != NULL))
        return;
    if (login && needs_login(c)) {
        if (!admin_login_begin(r, bytes_str(login), logged_in))
            admin_refuse(r, 401, "a username and a password are expected");
    } else if (!login || !gains_by_login(c) ||
               !admin_login_begin(r, bytes_str(login), tried_login)) {
        run_command(r);
    }
}

struct http_connection *http_open(struct http_server *s, struct address dialled, struct now now,
                                  void (*answered)(void *ctx), void *ctx)
{
    static const struct http_protocol protocol = {.body_bytes_max = HTTP_BODY_BYTES_MAX,
                                                  .check_head = check_head,
                                                  .serve = begin_request,
                                                  .refuse = put_refusal,
                                                  .put_headers = put_headers};
    struct client *c = xmalloc(sizeof *c);
    *c = (struct client){.server = s, .dialled = dialled};
    http_begin(&c->http, &protocol, now, answered, ctx);
    return &c->http;
}

void http_from(struct http_connection *c, struct address client)
{
    client_of(c)->client = client;
}

void http_free(struct http_connection *c)
{
    if (client_of(c)->request)
        admin_request_free(client_of(c)->request);
    http_end(c);
    free(client_of(c));
}

bool http_is_stranger(const struct http_connection *c)
{
    const struct admin_request *r = client_of(c)->request;
    return http_output(c).n == 0 && (r == NULL || r->login);
}
