/* A connection serves a protocol other than the admin interface: one that echoes the body. */
#include "server/http/hosts.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static bool check_head(struct http_connection *c)
{
    return c->message.method == METHOD_POST || http_refuse_head(c, 405, "POST");
}

static void serve(struct http_connection *c)
{
    http_respond(c, 200, "text/plain", buf_bytes(&c->message.body));
}

static void refuse(struct http_connection *c, uint32_t status, const char *text)
{
    http_respond(c, status, "text/plain", bytes_str(text));
}

static void put_headers(const struct http_connection *c, uint32_t status, struct buf *out)
{
    (void)c;
    buf_printf(out, "X: %u\r\n", status);
}

static void check(const char *request, const char *end)
{
    static const struct http_protocol echo = {4, check_head, serve, refuse, put_headers};
    struct http_connection c;
    http_begin(&c, &echo, (struct now){0}, NULL, NULL);
    http_receive(&c, c.now, bytes_str(request));
    struct bytes out = http_output(&c);
    assert_true(out.n > strlen(end));
    assert_memory_equal(out.p + out.n - strlen(end), end, strlen(end));
    http_end(&c);
}

static void test_echo(void **state)
{
    (void)state;
    check("POST / HTTP/1.1\nHost: h\nContent-Length: 4\n\nabcd",
          "keep-alive\r\nX: 200\r\n\r\nabcd");
    check("POST / HTTP/1.1\nHost: h\nContent-Length: 5\n\n",
          "close\r\nX: 413\r\n\r\nthe body is too long");
    check("GET / HTTP/1.1\nHost: h\n\n", "close\r\nX: 405\r\n\r\nPOST");
    check("POST / HTTP/1.1\n\n", "X: 400\r\n\r\nthe request has no Host header");
    check("POST / HTTP/1.0\n\n", "X: 200\r\n\r\n");
}

enum { LARGE_BYTES = 4 << 20 };

/* Moves a large request, or its echo, at that rate after a first burst. Returns the second in which
 * the connection was given up, or 0. */
static int given_up_at(bool is_response, size_t burst, size_t bytes_per_s)
{
    static const struct http_protocol echo = {LARGE_BYTES, check_head, serve, refuse, put_headers};
    static const uint8_t body[LARGE_BYTES];
    struct http_connection c;
    struct now now = {0};
    int s = 0;
    http_begin(&c, &echo, now, NULL, NULL);
    http_receive(&c, now, bytes_str("POST / HTTP/1.1\nHost: h\nContent-Length: 4194304\n\n"));
    if (is_response)
        http_receive(&c, now, bytes_of(body, LARGE_BYTES));
    for (size_t left = LARGE_BYTES, n = burst; left && !http_is_over(&c); n = bytes_per_s, s++) {
        n = n < left ? n : left;
        left -= n;
        if (is_response)
            http_sent(&c, now, n);
        else
            http_receive(&c, now, bytes_of(body, n));
        now.mono.us += 1000000;
        http_tick(&c, now);
    }
    s = http_is_over(&c) ? s : 0;
    http_end(&c);
    return s;
}

static void test_minimum_rate(void **state)
{
    (void)state;
    assert_int_equal(given_up_at(false, 1, HTTP_BYTES_PER_S_MIN), 0);
    assert_int_equal(given_up_at(true, 1, HTTP_BYTES_PER_S_MIN), 0);
    assert_in_range(given_up_at(false, 1, HTTP_BYTES_PER_S_MIN / 2), 18, 21);
    assert_in_range(given_up_at(true, 1, HTTP_BYTES_PER_S_MIN / 2), 58, 61);
    /* A fast start earns nothing. */
    assert_in_range(given_up_at(false, LARGE_BYTES / 2, 1), 10, 11);
    assert_in_range(given_up_at(true, LARGE_BYTES / 2, 1), 30, 31);
}

static bool check_forwarded(struct http_connection *c)
{
    static const char *const names[] = {"localhost", "lb.example", NULL};
    return http_check_hosts(c, &(struct http_hosts){names, 8000, .is_forwarded = true});
}

static void test_hosts_of_a_forwarded_port(void **state)
{
    (void)state;
    static const struct http_protocol echo = {4, check_forwarded, serve, refuse, put_headers};
    static const struct {
        const char *headers;
        bool passes;
    } cases[] = {
        {"localhost:32768", true},
        {"10.0.0.7:80", true},
        {"[fd00::7]:80", true},
        {"helenus:8000", true},
        {"host.docker.internal:8000", true},
        {"db.default.svc", true},
        {"db.default.svc.cluster.local.:8000", true},
        {"LB.example:443", true},
        {"localhost:8000\nOrigin: http://localhost:8000", true},
        {"\nAccept: */*", false},
        {"page.example:8000", false},
        {"page.example.", false},
        {"local.example", false},
        {"page.notlocal", false},
        {"127.0.0.1.example", false},
        {"page:8000\nOrigin: http://page:8000", false},
        {"localhost:8000\nOrigin: http://page.example", false},
        {"localhost:8000\nOrigin: null", false},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct http_connection c;
        http_begin(&c, &echo, (struct now){0}, NULL, NULL);
        http_receive(&c, c.now, bytes_str("POST / HTTP/1.1\nHost: "));
        http_receive(&c, c.now, bytes_str(cases[i].headers));
        http_receive(&c, c.now, bytes_str("\n\n"));
        struct bytes out = http_output(&c);
        if (!bytes_starts_with(out, bytes_str(cases[i].passes ? "HTTP/1.1 200" : "HTTP/1.1 403")))
            fail_msg("%s: %.*s", cases[i].headers, BYTES_FMT(out));
        http_end(&c);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_echo),
                                       cmocka_unit_test(test_minimum_rate),
                                       cmocka_unit_test(test_hosts_of_a_forwarded_port)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
