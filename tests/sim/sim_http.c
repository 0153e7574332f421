/* See sim_http.h. */
#include "tests/sim/sim_http.h"

#include "cql/access/access.h"
#include "server/http/sigv4.h"

#include <stdlib.h>
#include <time.h>
#include <zlib.h>

enum { PIPELINED_PERCENT = 5, PIECES_PERCENT = 15, ABANDONED_PERCENT = 3, ATTEMPTS_MAX = 4 };

#define HOST "node"

static const char health_check[] = "GET / HTTP/1.1\r\nHost: " HOST "\r\n\r\n";

bool sim_op_is_http(const struct sim_op *op)
{
    return bytes_starts_with(bytes_str(op->text), bytes_str("DynamoDB"));
}

/* --- Answers ---------------------------------------------------------------------------------- */

static bool has_text(struct bytes text, const char *part)
{
    return text.n && memmem(text.p, text.n, part, strlen(part));
}

static bool has_reason(const struct json *body, const char *code)
{
    return json_find(json_get(body, "CancellationReasons"), "Code", bytes_str(code)) != NULL;
}

bool sim_http_is_rejected(const struct sim_answer *a)
{
    return has_text(json_get_text(a->json, "__type"), "#ConditionalCheckFailedException") ||
           has_reason(a->json, "ConditionalCheckFailed");
}

int64_t sim_value_number(const struct json *value)
{
    struct bytes digits = json_get_text(value, "N");
    int64_t number = 0;
    for (size_t i = 0; i < digits.n; i++)
        number = 10 * number + (digits.p[i] - '0');
    return number;
}

/* Only a status of 500 becomes CODE_CAS_UNKNOWN. */
static uint16_t code_of(long status, const struct json *body, struct bytes text)
{
    if (status == 500)
        return CODE_CAS_UNKNOWN;
    if (has_reason(body, "TransactionConflict") || (status == 503 && has_text(text, "timed out")))
        return CODE_WRITE_TIMEOUT;
    if (status == 503 && has_text(text, "Cannot achieve"))
        return CODE_UNAVAILABLE;
    return status == 503 || has_text(text, "#ThrottlingException") ? CODE_OVERLOADED : CODE_INVALID;
}

static void answer(struct sim_client *c, struct sim_answer a)
{
    struct response none = {0};
    a.response = &none;
    c->http.is_waiting = false;
    c->http.checks_before = c->http.checks_after;
    c->http.checks_after = 0;
    sim_client_take(c, &a);
}

static void take_response(struct sim_client *c, long status, struct bytes body)
{
    struct sim_answer a = {.error = ""};
    struct json_error error;
    if (c->http.checks_before) {
        if (!(status == 200 && has_text(body, "ok")) &&
            !(status == 503 && has_text(body, "not ready")))
            sim_fail(c->sim, "client %u: a health check gets %.*s", c->index, BYTES_FMT(body));
        c->http.checks_before--;
        return;
    }
    if (!c->http.is_waiting || !json_parse_strict(body, body.n, &c->arena, &a.json, &error))
        sim_fail(c->sim, "client %u: unexpected response %ld %.*s", c->index, status,
                 BYTES_FMT(body));
    a.failed = status != 200 && !sim_http_is_rejected(&a);
    if (a.failed) {
        a.code = code_of(status, a.json, body);
        a.error = arena_cstr(&c->arena, body);
    }
    answer(c, a);
}

static long number_after(struct sim_client *c, const char *head, const char *label)
{
    const char *at = strstr(head, label);
    if (at == NULL)
        sim_fail(c->sim, "client %u: a response lacks \"%s\": %s", c->index, label, head);
    return strtol(at + strlen(label), NULL, 10);
}

/* Returns false if no response is complete. */
static bool read_response(struct sim_client *c, long *status_out, struct bytes *body_out)
{
    struct buf *in = &c->http.in;
    const uint8_t *end = in->n ? memmem(in->p, in->n, "\r\n\r\n", 4) : NULL;
    if (end == NULL)
        return false;
    arena_reset(&c->arena);
    size_t head_bytes = (size_t)(end - in->p) + 4;
    const char *head = arena_cstr(&c->arena, bytes_of(in->p, head_bytes));
    size_t body_bytes = (size_t)number_after(c, head, "Content-Length: ");
    if (in->n < head_bytes + body_bytes)
        return false;
    struct bytes body = arena_dup(&c->arena, bytes_of(in->p + head_bytes, body_bytes));
    in->n -= head_bytes + body_bytes;
    memmove(in->p, in->p + head_bytes + body_bytes, in->n);
    if (number_after(c, head, "x-amz-crc32: ") != (long)crc32_z(0, body.p, body.n))
        sim_fail(c->sim, "client %u: a response has a wrong checksum", c->index);
    *status_out = number_after(c, head, "HTTP/1.1 ");
    *body_out = body;
    return true;
}

/* --- The connection --------------------------------------------------------------------------- */

static void on_bytes(struct sim *s, void *ctx, struct bytes in)
{
    struct sim_client *c = ctx;
    (void)s;
    buf_put_bytes(&c->http.in, in);
    long status;
    for (struct bytes body; read_response(c, &status, &body);)
        take_response(c, status, body);
}

static void on_closed(struct sim *s, void *ctx)
{
    struct sim_client *c = ctx;
    struct sim_http *h = &c->http;
    (void)s;
    h->conn = NULL;
    h->in.n = h->checks_before = h->checks_after = 0;
    if (h->is_waiting)
        answer(c, (struct sim_answer){.lost = true, .error = ""});
}

static void hang_up(struct sim_client *c)
{
    sim_close(c->http.conn, 0);
    on_closed(c->sim, c);
}

static void abandon(struct sim *s, void *ctx, uint64_t request)
{
    struct sim_client *c = ctx;
    (void)s;
    if (c->http.is_waiting && c->http.requests == request)
        hang_up(c);
}

/* --- Requests --------------------------------------------------------------------------------- */

#define SIGNED_HEADERS "host;x-amz-date;x-amz-target"

/* Returns the key that the set-up has created, if the client's node knows it. Without an
 * authenticator any key will do. */
static struct access_key key_of(const struct sim_client *c)
{
    const struct sim_node *n = &c->sim->nodes[c->node];
    const struct access_role *admin =
        access_role_named(n->machines.shards[0].host.coord.view->access, bytes_str("admin"));
    struct access_key made_up = {0};
    memset(made_up.id, 'A', sizeof made_up.id);
    return admin && admin->keys_count ? admin->keys[0] : made_up;
}

static void put_signature(struct sim_client *c, struct bytes target, struct bytes body,
                          struct arena *a, struct buf *out)
{
    struct access_key key = key_of(c);
    struct hmac_key derived;
    char now[sizeof "20270101T000000Z"], body_hash[SIGV4_DIGITS], signature[SIGV4_DIGITS] = {0};
    time_t now_s = sim_true_wall_us(c->sim) / 1000000;
    strftime(now, sizeof now, "%Y%m%dT%H%M%SZ", gmtime(&now_s));
    struct bytes scope = arena_printf(a, "%.8s/us-east-1/dynamodb/aws4_request", now);
    sigv4_derive_key(access_key_secret(&key), scope, &derived);
    sigv4_hash(body, body_hash);
    sigv4_sign(&(struct sigv4_request){.method = bytes_str("POST"),
                                       .path = bytes_str("/"),
                                       .query = bytes_str(""),
                                       .headers = arena_printf(
                                           a, "host:" HOST "\nx-amz-date:%s\nx-amz-target:%.*s\n",
                                           now, BYTES_FMT(target)),
                                       .names = bytes_str(SIGNED_HEADERS),
                                       .body_hash = bytes_of(body_hash, sizeof body_hash),
                                       .time = bytes_str(now),
                                       .scope = scope},
               &derived, signature);
    buf_printf(out,
               "X-Amz-Date: %s\r\nAuthorization: " SIGV4_ALGORITHM " Credential=%.*s/%.*s, "
               "SignedHeaders=" SIGNED_HEADERS ", Signature=%.*s\r\n",
               now, ACCESS_KEY_ID_BYTES, key.id, BYTES_FMT(scope), SIGV4_DIGITS, signature);
}

static void put_request(struct sim_client *c, struct buf *out)
{
    const char *text = c->op.text, *at = strchr(text, ' ');
    struct bytes target = bytes_of(text, (size_t)(at - text));
    struct arena a;
    arena_init(&a, 0);
    struct buf body = buf_in(&a);
    while (*++at)
        buf_u8(&body, *at == '\'' ? '"' : (uint8_t)*at);
    buf_printf(out, "POST / HTTP/1.1\r\nHost: " HOST "\r\nX-Amz-Target: %.*s\r\n",
               BYTES_FMT(target));
    put_signature(c, target, buf_bytes(&body), &a, out);
    if (c->op.is_invocation)
        buf_put_str(out, "amz-sdk-invocation-id: 1\r\n");
    buf_printf(out, "Content-Type: application/x-amz-json-1.0\r\nContent-Length: %zu\r\n\r\n",
               body.n);
    buf_put_bytes(out, buf_bytes(&body));
    arena_free(&a);
}

static bool put_health_check(struct sim *s, struct buf *out)
{
    bool does = sim_chance(&s->work, PIPELINED_PERCENT);
    buf_put_str(out, does ? health_check : "");
    return does;
}

bool sim_http_send(struct sim_client *c)
{
    struct sim *s = c->sim;
    struct sim_http *h = &c->http;
    struct buf out = {0};
    if (h->conn && h->conn->node[1] != (int)c->node)
        hang_up(c);
    if (h->conn == NULL)
        h->conn = sim_node_connect_http(&s->nodes[c->node],
                                        (struct sim_end){c, on_bytes, on_closed, NULL});
    if (h->conn == NULL)
        return false;
    h->checks_before += put_health_check(s, &out);
    put_request(c, &out);
    h->checks_after = put_health_check(s, &out);
    bool has_pieces = sim_chance(&s->work, PIECES_PERCENT);
    for (size_t at = 0, n; at < out.n; at += n) {
        n = has_pieces ? 1 + prng_below(&s->work, out.n - at) : out.n;
        sim_send(h->conn, 0, bytes_of(out.p + at, n));
    }
    buf_free(&out);
    h->is_waiting = true;
    h->requests++;
    if (s->phase == SIM_RUN && sim_chance(&s->work, ABANDONED_PERCENT))
        sim_in(s, sim_between(&s->work, 0, 8 * s->options.latency_us_max), abandon, c, h->requests);
    return true;
}

static void collect(struct sim *s, void *ctx, struct bytes in)
{
    (void)s;
    buf_put_bytes(&((struct sim_client *)ctx)->http.in, in);
}

static void fail_call(struct sim *s, void *ctx)
{
    sim_fail(s, "the connection is closed during %s", ((struct sim_client *)ctx)->op.text);
}

long sim_http_call(struct sim_node *n, const char *text, struct buf *body_out)
{
    struct sim_client c = {.sim = n->sim, .node = n->index};
    struct buf out = {0};
    struct bytes body;
    long status;
    arena_init(&c.arena, 0);
    sim_op_say(&c.op, "%s", text);
    sim_trace(c.sim, "operator: node %u: %s", n->index, text);
    struct sim_conn *conn =
        sim_node_connect_http(n, (struct sim_end){&c, collect, fail_call, NULL});
    ensure(conn != NULL);
    put_request(&c, &out);
    sim_send(conn, 0, buf_bytes(&out));
    while (!read_response(&c, &status, &body))
        sim_step(c.sim);
    sim_close(conn, 0);
    buf_put_bytes(body_out, body);
    buf_free(&out);
    buf_free(&c.http.in);
    arena_free(&c.arena);
    return status;
}

/* --- Attempts --------------------------------------------------------------------------------- */

void attempts_end_transaction(struct sim *s, struct attempts *x, struct sim_op *op)
{
    x->has_token = sim_chance(&s->work, 75);
    if (x->has_token)
        sim_op_say(op, "],'ClientRequestToken':'%llx'}", (unsigned long long)prng_u64(&s->work));
    else
        sim_op_say(op, "]}");
}

void attempts_invoke(struct sim *s, struct attempts *x, struct sim_op *op)
{
    /* Those from before the upgrade stay on the replicas that wrote them. */
    bool forgets = sim_has(s, MIX(UPGRADE)) &&
                   sim_has(s, mix_of_kind(KIND_MEMBERS) | MIX(DAMAGE) | MIX(LOST_FILES));
    op->is_invocation = x->has_token = !forgets && sim_chance(&s->work, 75);
}

bool attempts_note(struct sim *s, struct attempts *x, struct sim_op *op, const struct sim_answer *a)
{
    bool is_rejected = sim_http_is_rejected(a);
    if (x->count++ == 0)
        x->start_us = op->start_us;
    if (x->outcome == ATTEMPTS_DONE) {
        if (is_rejected)
            sim_fail(s, "a transaction has succeeded, and its retry is cancelled: %s", op->text);
    } else if (a->lost || a->code == CODE_CAS_UNKNOWN) {
        x->outcome = ATTEMPTS_UNKNOWN;
        x->was_unknown = true;
        x->end_us = s->now_us;
    } else if (!a->failed && !(is_rejected && x->was_unknown)) {
        coverage_reach_if(SITUATION_ITEM_TOKEN_RETRIED, x->was_unknown);
        x->outcome = is_rejected ? ATTEMPTS_REJECTED : ATTEMPTS_DONE;
        x->end_us = s->now_us;
    }
    bool retries = x->has_token && x->count < ATTEMPTS_MAX && !is_rejected &&
                   sim_chance(&s->work, x->outcome == ATTEMPTS_DONE ? 25 : 85);
    op->elsewhere = retries && sim_chance(&s->work, 70);
    /* The replicas may be others by then. */
    if (retries && sim_has(s, mix_of_kind(KIND_MEMBERS)) && sim_chance(&s->work, 30))
        op->not_before_us = s->now_us + sim_between(&s->work, 0, 3000000);
    return retries;
}
