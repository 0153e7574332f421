/* A connection serves a protocol other than the admin interface: one that echoes the body. */
#include "server/http/connection.h"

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
    check("POST / HTTP/1.1\nContent-Length: 4\n\nabcd", "keep-alive\r\nX: 200\r\n\r\nabcd");
    check("POST / HTTP/1.1\nContent-Length: 5\n\n", "close\r\nX: 413\r\n\r\nthe body is too long");
    check("GET / HTTP/1.1\n\n", "close\r\nX: 405\r\n\r\nPOST");
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_echo)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
