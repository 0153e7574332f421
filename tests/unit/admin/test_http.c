/* One HTTP connection: requests in any pieces and in a row, who may ask, what is too large or too
 * slow. */
#include "tests/unit/admin/pretended.h"

#include "cql/base/sha256.h"
#include "server/admin/arguments.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

static struct pretended p;

struct peer {
    struct http_connection *http;
    uint32_t told; /* so often there was news */
    struct buf received;
};

static void on_news(void *ctx)
{
    ((struct peer *)ctx)->told++;
}

/* By which the peers reach the node. */
static struct address dialled = {.ip = {127, 0, 0, 1}, .ip_bytes = 4, .port = 7199};

static void open_peer(struct peer *x)
{
    *x = (struct peer){0};
    x->http = http_open(&p.server, dialled, p.now, on_news, x);
}

static void close_peer(struct peer *x)
{
    http_free(x->http);
    buf_free(&x->received);
}

/* What is there to be sent is, at most `most` bytes at a time. */
static void take(struct peer *x, size_t most)
{
    for (struct bytes out; (out = http_output(x->http)).n;) {
        size_t n = out.n < most ? out.n : most;
        buf_put(&x->received, out.p, n);
        http_sent(x->http, p.now, n);
        pretended_pump(&p);
    }
}

/* Sends text in pieces of that size and takes what comes. */
static void say(struct peer *x, const char *text, size_t n, size_t piece)
{
    for (size_t i = 0; i < n && !http_is_over(x->http); i += piece) {
        http_receive(x->http, p.now, bytes_of(text + i, n - i < piece ? n - i : piece));
        pretended_pump(&p);
        take(x, 100);
    }
}

static size_t count(const struct peer *x, const char *text)
{
    size_t found = 0, n = strlen(text);
    for (size_t i = 0; i + n <= x->received.n; i++)
        found += memcmp(x->received.p + i, text, n) == 0;
    return found;
}

#define HOST "Host: 127.0.0.1:7199\r\n"

/* The status of the answer to one request on a connection of its own. */
static int status_of(const char *request, bool *over)
{
    struct peer x;
    int status = 0;
    open_peer(&x);
    say(&x, request, strlen(request), SIZE_MAX / 2);
    buf_u8(&x.received, 0);
    (void)sscanf((const char *)x.received.p, "HTTP/1.1 %d", &status);
    if (over)
        *over = http_is_over(x.http);
    close_peer(&x);
    return status;
}

/* Clients ask for several megabytes each, and do not read them. */
static void test_unsent_answers_are_bounded(void **state)
{
    (void)state;
    static const char request[] = "GET /api/v1/getautorepairconfig HTTP/1.1\r\n" HOST "\r\n";
    enum { ANSWER_MIB = 2, PEERS = 3 };
    struct peer peers[PEERS];
    pretended_begin(&p);
    p.answers[ADMIN_AUTO_CONFIG] =
        (const char *)arena_printf(&p.arena, "{\"x\": \"%*s\"}", ANSWER_MIB << 20, "").p;
    size_t of_others = p.server.unsent_bytes = (size_t)(HTTP_UNSENT_MIB_MAX - 3) << 20;
    for (int i = 0; i < PEERS; i++) {
        open_peer(&peers[i]);
        http_receive(peers[i].http, p.now, bytes_str(request));
        pretended_pump(&p);
        assert_memory_equal(http_output(peers[i].http).p, i < 2 ? "HTTP/1.1 200" : "HTTP/1.1 503",
                            12);
    }
    assert_int_equal(status_of("GET /health HTTP/1.1\r\n" HOST "\r\n", NULL), 200);
    take(&peers[0], SIZE_MAX);
    assert_int_equal(status_of(request, NULL), 200);
    for (int i = 0; i < PEERS; i++)
        close_peer(&peers[i]);
    assert_int_equal(p.server.unsent_bytes, of_others);
    pretended_end(&p);
}

/* Returns a POST whose body has about so many JSON values. */
static const char *post_of(const char *authorization, int values)
{
    struct buf body = buf_in(&p.arena);
    for (int i = 0; i < values; i++)
        buf_put_str(&body, i ? ",0" : "{\"b\":\"\\\"\",\"a\":[0");
    return (const char *)arena_printf(
               &p.arena,
               "POST /api/v1/flush HTTP/1.1\r\n" HOST "Authorization: %s\r\n"
               "Content-Type: application/json\r\nContent-Length: %zu\r\n\r\n%.*s]}",
               authorization, body.n + 2, BYTES_FMT(buf_bytes(&body)))
        .p;
}

/* Each client hangs up while its request waits for the shards. */
static void test_waiting_requests_share_a_budget(void **state)
{
    (void)state;
    pretended_begin(&p);
    const char *large = post_of("Bearer " PRETENDED_TOKEN, ADMIN_JSON_VALUES_MAX - 10);
    const char *small = post_of("Bearer " PRETENDED_TOKEN, 100);
    assert_int_equal(status_of(post_of("Bearer " PRETENDED_TOKEN, ADMIN_JSON_VALUES_MAX), NULL),
                     413);
    p.holds = true;
    for (int i = 0; i < 5; i++)
        assert_int_equal(status_of(large, NULL), i < 3 ? 0 : 503);
    int admitted = 0;
    while (admitted < 5000 && status_of(small, NULL) == 0)
        admitted++;
    assert_in_range(admitted, 1000, 2000);
    p.holds = false;
    pretended_pump(&p);
    assert_int_equal(p.admin.requests_bytes, 0);
    assert_int_equal(status_of(large, NULL), 200);
    pretended_end(&p);
}

static void test_nothing_is_parsed_before_the_login(void **state)
{
    (void)state;
    struct peer x;
    pretended_begin(&p);
    p.node.access.authenticates = true;
    p.node.access.passwords_count = 1;
    open_peer(&x);
    http_receive(x.http, p.now, bytes_str(post_of("Basic YTpi", 1000)));
    assert_true(http_is_stranger(x.http));
    assert_null(container_of(p.admin.requests.next, struct admin_request, item)->args);
    admin_message(&p.admin, p.now, message_pop(&p.admin.out));
    assert_memory_equal(http_output(x.http).p, "HTTP/1.1 401", 12);
    assert_true(list_empty(&p.admin.requests));
    close_peer(&x);
    pretended_end(&p);
}

static void test_pieces_and_rows(void **state)
{
    (void)state;
    /* One that is answered at once, one that asks shards, one with a body, one in chunks. */
    static const char requests[] =
        "GET /api/v1/version HTTP/1.1\r\n" HOST "\r\n"
        "GET /api/v1/tpstats HTTP/1.1\r\n" HOST "\r\n"
        "POST /api/v1/settraceprobability HTTP/1.1\r\n" HOST
        "Authorization: Bearer " PRETENDED_TOKEN
        "\r\nContent-Length: 20\r\n\r\n{\"probability\": 0.5}"
        "POST /api/v1/flush HTTP/1.1\r\n" HOST "Authorization: Bearer " PRETENDED_TOKEN
        "\r\nTransfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n0\r\n\r\n"
        "GET /health HTTP/1.1\r\n" HOST "Connection: close\r\n\r\n";
    pretended_begin(&p);
    struct buf whole = {0};
    for (size_t piece = 1; piece < sizeof requests; piece += piece < 40 ? 1 : 37) {
        struct peer x;
        open_peer(&x);
        say(&x, requests, sizeof requests - 1, piece);
        assert_int_equal(count(&x, "HTTP/1.1 200 OK\r\n"), 5);
        assert_int_equal(count(&x, "Connection: keep-alive"), 4);
        assert_true(http_is_over(x.http));
        if (whole.n)
            assert_memory_equal(whole.p, x.received.p, whole.n);
        else
            buf_put_bytes(&whole, buf_bytes(&x.received));
        close_peer(&x);
    }
    buf_free(&whole);
    pretended_end(&p);
}

/* What comes while a request is under way waits, up to a bound. */
static void test_a_slow_answer(void **state)
{
    (void)state;
    struct peer x;
    static const char request[] = "GET /api/v1/tpstats HTTP/1.1\r\n" HOST "\r\n";
    pretended_begin(&p);
    p.holds = true;
    open_peer(&x);
    assert_true(http_is_idle(x.http));
    size_t sent = 0;
    for (; http_wants_input(x.http); sent++)
        http_receive(x.http, p.now, bytes_of(request, sizeof request - 1));
    assert_in_range(sent, 500, 5000);
    assert_int_equal(http_output(x.http).n, 0);
    assert_false(http_is_idle(x.http));
    assert_true(http_deadline(x.http).us == MONO_NEVER.us); /* the shards take their time */
    p.holds = false;
    pretended_pump(&p);
    assert_int_equal(x.told, 1);
    take(&x, 1000);
    assert_int_equal(count(&x, "HTTP/1.1 200 OK\r\n"), sent);
    assert_true(http_wants_input(x.http) && http_is_idle(x.http));
    /* Hanging up with an answer on its way. */
    p.holds = true;
    http_receive(x.http, p.now, bytes_of(request, sizeof request - 1));
    close_peer(&x);
    pretended_end(&p);
}

static void test_who_may_ask(void **state)
{
    (void)state;
    static const struct {
        const char *request;
        int status;
    } cases[] = {
        {"GET /health HTTP/1.1\r\nHost: localhost:7199\r\n\r\n", 200},
        {"GET /health HTTP/1.1\r\nHost: LOCALHOST\r\n\r\n", 200},
        {"GET /health HTTP/1.1\r\nHost: [::1]:7199\r\n\r\n", 200},
        {"GET /health HTTP/1.1\r\n\r\n", 400},
        {"GET /health HTTP/1.0\r\n\r\n", 200},
        {"GET /health HTTP/1.0\r\nOrigin: http://evil.example\r\n\r\n", 403},
        {"GET /health HTTP/1.0\r\nHost: evil.example\r\n\r\n", 403},
        {"GET /health HTTP/1.1\r\nHost: node.example\r\n\r\n", 200},
        {"GET /health HTTP/1.1\r\nHost: Node.Example:7199\r\n\r\n", 200},
        {"GET /health HTTP/1.1\r\nHost: node.example:8080\r\n\r\n", 403},
        {"GET /health HTTP/1.1\r\nHost: proxy.example:8080\r\n\r\n", 200},
        {"GET /health HTTP/1.1\r\nHost: proxy.example\r\n\r\n", 403},
        /* Typed by hand, or sent by a shell script. */
        {"GET /health HTTP/1.0\n\n", 200},
        {"GET /health?a=\xc3\xa9#%zz HTTP/1.1\nHost: localhost\n\n", 200},
        {"GET /health#a?b=%zz HTTP/1.1\nHost: localhost\n\n", 200},
        /* Absolute targets: their host counts, not that of the header. */
        {"GET http://127.0.0.1:7199/health HTTP/1.1\r\n" HOST "\r\n", 200},
        {"GET HTTP://[::1]:7199/api/v1/version?a=b HTTP/1.1\r\nHost: x\r\n\r\n", 200},
        {"GET http://127.0.0.1:7199 HTTP/1.1\r\n" HOST "\r\n", 200},
        {"GET http://127.0.0.1:7199?a=b HTTP/1.1\r\n" HOST "\r\n", 200},
        {"GET http://evil.example/health HTTP/1.1\r\n" HOST "\r\n", 403},
        {"GET http://127.0.0.1@evil.example/health HTTP/1.1\r\n" HOST "\r\n", 403},
        {"GET http://evil.example/health HTTP/1.0\r\n\r\n", 403},
        {"GET http://127.0.0.1:7199/health HTTP/1.1\r\n\r\n", 400},
        {"GET https://127.0.0.1:7199/health HTTP/1.1\r\n" HOST "\r\n", 400},
        /* Offers of other protocols, as curl --http2 and Java's HttpClient make them. */
        {"GET /health HTTP/1.1\r\n" HOST "Connection: Upgrade, HTTP2-Settings\r\nUpgrade: h2c\r\n"
         "HTTP2-Settings: AAMAAABkAAQCAAAAAAIAAAAA\r\n\r\n",
         200},
        {"GET /health HTTP/1.1\r\nHost: evil.example\r\n\r\n", 403},
        {"GET /health HTTP/1.1\r\nHost: 127.0.0.1:80\r\n\r\n", 403},
        {"GET /health HTTP/1.1\r\nHost: 127.0.0.1:+7199\r\n\r\n", 403},
        {"GET /health HTTP/1.1\r\nHost: [::1\r\n\r\n", 403},
        {"GET /health HTTP/1.1\r\n" HOST "Origin: http://127.0.0.1:7199\r\n\r\n", 200},
        {"GET /health HTTP/1.1\r\n" HOST "Origin: http://evil.example\r\n\r\n", 403},
        {"GET /health HTTP/1.1\r\n" HOST "Origin: null\r\n\r\n", 403},
        {"POST /api/v1/drain HTTP/1.1\r\n" HOST "Content-Length: 0\r\n\r\n", 401},
        {"POST /api/v1/drain HTTP/1.1\r\n" HOST "Authorization: Bearer \r\n\r\n", 401},
        {"POST /api/v1/drain HTTP/1.1\r\n" HOST "Authorization: Bearer c0ffe\r\n\r\n", 401},
        {"POST /api/v1/drain HTTP/1.1\r\n" HOST "Authorization: Bearer c0ffeee\r\n\r\n", 401},
        {"POST /api/v1/drain HTTP/1.1\r\n" HOST "Authorization: Basic c0ffee\r\n\r\n", 401},
        {"POST /api/v1/drain HTTP/1.1\r\nHost: evil.example\r\nAuthorization: Bearer "
         "c0ffee\r\n\r\n",
         403},
        {"PUT /api/v1/drain HTTP/1.1\r\n" HOST "Authorization: Bearer c0ffee\r\n\r\n", 405},
        {"GET /api/v1/drain HTTP/1.1\r\n" HOST "Authorization: Bearer c0ffee\r\n\r\n", 405},
    };
    pretended_begin(&p);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        int status = status_of(cases[i].request, NULL);
        if (status != cases[i].status)
            fail_msg("%d for %s", status, cases[i].request);
    }
    assert_false(p.admin.drained);
    dialled.ip[0] = 10;
    assert_int_equal(status_of("GET /health HTTP/1.0\r\n\r\n", NULL), 403);
    dialled.ip[0] = 127;
    assert_int_equal(status_of("POST /api/v1/drain HTTP/1.1\r\n" HOST
                               "Authorization: Bearer c0ffee\r\nContent-Length: 0\r\n\r\n",
                               NULL),
                     200);
    assert_true(p.admin.drained);
    pretended_end(&p);
}

/* Refused, and closed: nothing behind it is a request. */
static void test_hostile_requests(void **state)
{
    (void)state;
    static char large[HTTP_BODY_BYTES_MAX + 4096];
    static const struct {
        const char *before;
        size_t filling;
        const char *after;
        int status;
    } cases[] = {
        {"GET /", HTTP_HEAD_BYTES_MAX, " HTTP/1.1\r\n" HOST "\r\n", 431},
        {"GET / HTTP/1.1\r\n" HOST "X: ", HTTP_HEAD_BYTES_MAX, "\r\n\r\n", 431},
        {"GET / HTTP/1.1\r\n" HOST, HTTP_HEAD_BYTES_MAX, ": x\r\n\r\n", 431},
        {"GET / HTTP/1.1\r\nHost: ", 600, "\r\n\r\n", 431},
        {"POST /api/v1/flush HTTP/1.1\r\n" HOST
         "Authorization: Bearer c0ffee\r\nContent-Length: 262145\r\n\r\n",
         0, "", 413},
        {"POST /api/v1/flush HTTP/1.1\r\n" HOST
         "Authorization: Bearer c0ffee\r\nContent-Length: 99999999999999999999999\r\n\r\n",
         0, "", 400},
        {"POST /api/v1/flush HTTP/1.1\r\n" HOST
         "Authorization: Bearer c0ffee\r\nTransfer-Encoding: chunked\r\n\r\n40400\r\n",
         0x40400, "\r\n0\r\n\r\n", 413},
        {"\x16\x03\x01\x02", 0, "", 400},
        {"GET / HTTP/1.1\r\n" HOST HOST "\r\n", 0, "", 400},
        {"GET / HTTP/1.1\r\n" HOST "Content-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n", 0, "",
         400},
        {"GET / HTTP/1.1\r\n" HOST "Expect: miracles\r\n\r\n", 0, "", 417},
        {"CONNECT 127.0.0.1:7199 HTTP/1.1\r\n" HOST "\r\n", 0, "", 405},
    };
    pretended_begin(&p);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        size_t n = strlen(cases[i].before);
        bool over;
        memcpy(large, cases[i].before, n);
        memset(large + n, 'a', cases[i].filling);
        snprintf(large + n + cases[i].filling, sizeof large - n - cases[i].filling, "%s",
                 cases[i].after);
        int status = status_of(large, &over);
        if (status != cases[i].status || !over)
            fail_msg("case %zu: %d%s", i, status, over ? "" : ", and goes on");
    }
    assert_true(list_empty(&p.admin.requests));
    pretended_end(&p);
}

static void test_wrong_arguments_keep_the_connection(void **state)
{
    (void)state;
    static const char *const targets[] = {"version?a=%zz", "version?a=%00", "version?%ff=1",
                                          "version?a=%f"};
    char request[256];
    bool over;
    pretended_begin(&p);
    for (size_t i = 0; i < sizeof targets / sizeof *targets; i++) {
        snprintf(request, sizeof request, "GET /api/v1/%s HTTP/1.1\r\n" HOST "\r\n", targets[i]);
        assert_int_equal(status_of(request, &over), 400);
        assert_false(over);
    }
    assert_int_equal(status_of("POST /api/v1/flush HTTP/1.1\r\n" HOST
                               "Authorization: Bearer c0ffee\r\nContent-Length: 2\r\n\r\n[1",
                               &over),
                     400);
    pretended_end(&p);
}

/* --- Proofs of the token ---------------------------------------------------------------------- */

/* The nonce of an answer to GET tokenfile. */
static const char *nonce_of(const struct peer *x, char out[HTTP_NONCE_CHARS + 1])
{
    static const char name[] = "\"nonce\":\"";
    const uint8_t *at = memmem(x->received.p, x->received.n, name, sizeof name - 1);
    assert_non_null(at);
    memcpy(out, at + sizeof name - 1, HTTP_NONCE_CHARS);
    out[HTTP_NONCE_CHARS] = 0;
    return out;
}

/* The status of a POST with a proof over that message, on a connection that has asked before. */
static int prove(struct peer *x, const char *target, const char *body, const char *message)
{
    uint8_t digest[SHA256_BYTES];
    char request[1024];
    hmac_sha256(bytes_str(PRETENDED_TOKEN), bytes_str(message), digest);
    int n = snprintf(request, sizeof request,
                     "POST %s HTTP/1.1\r\n" HOST "Content-Length: %zu\r\n"
                     "Authorization: Helenus-Proof ",
                     target, strlen(body));
    for (size_t i = 0; i < sizeof digest; i++)
        n += snprintf(request + n, sizeof request - (size_t)n, "%02x", digest[i]);
    n += snprintf(request + n, sizeof request - (size_t)n, "\r\n\r\n%s", body);
    x->received.n = 0;
    say(x, request, (size_t)n, 1000);
    buf_u8(&x->received, 0);
    int status = 0;
    (void)sscanf((const char *)x->received.p, "HTTP/1.1 %d", &status);
    return status;
}

/* A proof is good for one request at one address. What a stranger gets who listens elsewhere, and
 * passes on what both sides say, is good for nothing. */
static void test_proofs(void **state)
{
    (void)state;
    static const char ask[] = "GET /api/v1/tokenfile HTTP/1.1\r\n" HOST "\r\n",
                      target[] = "/api/v1/settraceprobability?a=b",
                      body[] = "{\"probability\":0.5}";
    static const struct {
        const char *address, *target, *body;
        int status;
    } cases[] = {
        {"127.0.0.1:7199", target, body, 200},
        {"127.0.1.1:7199", target, body, 401},
        {"127.0.0.1:7200", target, body, 401},
        {"127.0.0.1:7199", "/api/v1/drain", body, 401},
        {"127.0.0.1:7199", target, "{\"probability\":1}", 401},
    };
    char nonce[HTTP_NONCE_CHARS + 1], message[512];
    struct peer x;
    pretended_begin(&p);
    open_peer(&x);
    assert_int_equal(prove(&x, target, body, ""), 401); /* nothing was asked before */
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        x.received.n = 0;
        say(&x, ask, sizeof ask - 1, 1000);
        snprintf(message, sizeof message, "%s\n%s\nPOST\n%s\n%s", nonce_of(&x, nonce),
                 cases[i].address, cases[i].target, cases[i].body);
        assert_int_equal(prove(&x, target, body, message), cases[i].status);
        /* Not a second time, and not on another connection. */
        assert_int_equal(prove(&x, target, body, message), 401);
    }
    x.received.n = 0;
    say(&x, ask, sizeof ask - 1, 1000);
    snprintf(message, sizeof message, "%s\n127.0.0.1:7199\nPOST\n%s\n%s", nonce_of(&x, nonce),
             target, body);
    struct peer other;
    open_peer(&other);
    say(&other, ask, sizeof ask - 1, 1000);
    assert_int_equal(prove(&other, target, body, message), 401);
    assert_int_equal(prove(&x, target, body, message), 200);
    close_peer(&other);
    close_peer(&x);
    pretended_end(&p);
}

static void advance(int64_t s)
{
    p.now.mono.us += s * 1000000;
    p.now.wall.us += s * 1000000;
}

static void test_time_limits(void **state)
{
    (void)state;
    struct peer x;
    pretended_begin(&p);
    /* Says nothing. */
    open_peer(&x);
    assert_in_range(http_deadline(x.http).us - p.now.mono.us, 1, 60000000);
    http_tick(x.http, p.now);
    assert_false(http_is_over(x.http));
    advance(60);
    http_tick(x.http, p.now);
    assert_true(http_is_over(x.http) && http_output(x.http).n == 0);
    close_peer(&x);
    /* A byte now and then does not buy time. */
    open_peer(&x);
    for (int i = 0; i < 20 && !http_is_over(x.http); i++) {
        http_receive(x.http, p.now, bytes_of(&"GET / HTTP/1.1\r\nHost: 127"[i], 1));
        advance(1);
        if (p.now.mono.us >= http_deadline(x.http).us)
            http_tick(x.http, p.now);
    }
    assert_true(http_is_over(x.http));
    take(&x, SIZE_MAX);
    assert_int_equal(count(&x, "HTTP/1.1 408 "), 1);
    close_peer(&x);
    /* Does not take its answer. */
    open_peer(&x);
    static const char request[] = "GET /metrics HTTP/1.1\r\n" HOST "\r\n";
    http_receive(x.http, p.now, bytes_of(request, sizeof request - 1));
    pretended_pump(&p);
    assert_true(http_output(x.http).n > 1000);
    http_sent(x.http, p.now, 1);
    advance(60);
    http_tick(x.http, p.now);
    assert_true(http_is_over(x.http) && http_output(x.http).n == 0);
    close_peer(&x);
    pretended_end(&p);
}

static void test_half_closed(void **state)
{
    (void)state;
    struct peer x;
    static const char request[] = "GET /api/v1/tpstats HTTP/1.1\r\n" HOST "\r\n";
    pretended_begin(&p);
    open_peer(&x);
    http_receive(x.http, p.now, bytes_of(request, sizeof request - 1));
    http_receive(x.http, p.now, BYTES_NULL); /* says no more, and waits for its answer */
    assert_false(http_is_over(x.http));
    pretended_pump(&p);
    take(&x, 50);
    assert_int_equal(count(&x, "HTTP/1.1 200 OK"), 1);
    assert_true(http_is_over(x.http));
    close_peer(&x);
    open_peer(&x);
    http_receive(x.http, p.now, bytes_of(request, 10));
    http_receive(x.http, p.now, BYTES_NULL);
    assert_true(http_is_over(x.http));
    close_peer(&x);
    pretended_end(&p);
}

static void test_head_and_expect(void **state)
{
    (void)state;
    struct peer x;
    static const char head[] = "HEAD /api/v1/version HTTP/1.1\r\n" HOST "\r\n",
                      post[] = "POST /api/v1/flush HTTP/1.1\r\n" HOST
                               "Authorization: Bearer c0ffee\r\nContent-Length: 2\r\n"
                               "Expect: 100-continue\r\n\r\n";
    pretended_begin(&p);
    open_peer(&x);
    say(&x, head, sizeof head - 1, 1000);
    assert_int_equal(count(&x, "Content-Length: 46\r\n"), 1);
    assert_int_equal(count(&x, "release_version"), 0);
    say(&x, post, sizeof post - 1, 1000);
    assert_int_equal(count(&x, "HTTP/1.1 100 Continue\r\n\r\n"), 1);
    assert_int_equal(count(&x, "HTTP/1.1 200 OK"), 1);
    say(&x, "{}", 2, 1);
    assert_int_equal(count(&x, "HTTP/1.1 200 OK"), 2);
    close_peer(&x);
    pretended_end(&p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_unsent_answers_are_bounded),
        cmocka_unit_test(test_waiting_requests_share_a_budget),
        cmocka_unit_test(test_nothing_is_parsed_before_the_login),
        cmocka_unit_test(test_pieces_and_rows),
        cmocka_unit_test(test_a_slow_answer),
        cmocka_unit_test(test_who_may_ask),
        cmocka_unit_test(test_proofs),
        cmocka_unit_test(test_hostile_requests),
        cmocka_unit_test(test_wrong_arguments_keep_the_connection),
        cmocka_unit_test(test_time_limits),
        cmocka_unit_test(test_half_closed),
        cmocka_unit_test(test_head_and_expect),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
