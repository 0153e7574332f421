/* The request parser: what it accepts and refuses, however the bytes are split. The results must be
 * the same with every version of llhttp. */
#include "server/http/reader.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { BODY_BYTES_MAX = 256 << 10 };

#define CHUNKED "POST / HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n"

static bool accept_head(void *ctx)
{
    (void)ctx;
    return true;
}

/* Feeds `in` in pieces of the given size. The summary must be `expected`: it has
 * "[target|host|body]" for each request, a dot if that closes the connection, and the status of a
 * refusal. */
static void check(struct bytes in, size_t piece, const char *expected)
{
    struct http_message m = {0};
    struct http_reader *r = http_reader_new(&m, BODY_BYTES_MAX, accept_head, NULL);
    struct buf got = {0};
    for (size_t at = 0; at < in.n && !m.refused; at += piece) {
        struct bytes b = bytes_of(in.p + at, in.n - at < piece ? in.n - at : piece);
        while (http_reader_feed(r, &b) == HTTP_READ_COMPLETE)
            buf_printf(&got, "[%.*s|%s|%.*s]%s", BYTES_FMT(buf_bytes(&m.url)),
                       m.seen[HEADER_HOST] ? http_value(&m, HEADER_HOST) : "-",
                       BYTES_FMT(buf_bytes(&m.body)), m.keep_alive ? "" : ".");
    }
    if (m.refused)
        buf_printf(&got, "%u", m.refused);
    if (!bytes_equal_str(buf_bytes(&got), expected))
        fail_msg("%.*s instead of %s, in pieces of %zu, for %.200s", BYTES_FMT(buf_bytes(&got)),
                 expected, piece, (const char *)in.p);
    buf_free(&got);
    http_reader_free(r);
}

static void test_requests(void **state)
{
    (void)state;
    static const struct {
        const char *in, *expected;
    } cases[] = {
        /* Bare LF line ends. A body keeps its own. */
        {"GET /ready HTTP/1.0\n\n", "[/ready|-|]."},
        {"GET /ready\n\n", "[/ready|-|]."},
        {"\nGET /a HTTP/1.1\nhOST: x\r\nA:\n\n\r\n\nGET /b HTTP/1.1\r\nHost:\n\r\n",
         "[/a|x|][/b||]"},
        {"POST / HTTP/1.1\nContent-Length: 6\n\n\n \xc3\xa9\n\rGET /b HTTP/1.1\n\n",
         "[/|-|\n \xc3\xa9\n\r][/b|-|]"},
        {CHUNKED "2\r\n\n\n\r\n0\r\nA: b\n\n", "[/|-|\n\n]"},
        {CHUNKED "2\n{}\n0\n\n", "400"},
        {"GET / HTTP/1.1\r\nHost: x\rA: b\r\n\r\n", "400"},
        /* White space around a value. */
        {"GET / HTTP/1.1\r\nHost: \t x y \t \r\n\r\n", "[/|x y|]"},
        /* UTF-8 without percent-encoding. */
        {"GET /\xc3\xa9?k=\xe2\x82\xac HTTP/1.1\r\nHost: \xc3\xa9\r\n\r\n",
         "[/\xc3\xa9?k=\xe2\x82\xac|\xc3\xa9|]"},
        {"GET \xc3\xa9 HTTP/1.1\r\n\r\n", "400"},
        {"GET /a HTTP/1.1\r\n\r\n\xff", "[/a|-|]400"},
        /* Versions, and offers of another protocol. */
        {"GET / HTTP/1.0\r\nConnection: Keep-Alive\r\n\r\n", "[/|-|]"},
        {"GET / HTTP/1.2\r\n\r\n", "[/|-|]"},
        {"GET /a HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: h2c\r\n\r\n"
         "POST /b HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: h2c\r\nContent-Length: 2\r\n\r\n{}"
         "GET /c HTTP/1.1\r\n\r\n",
         "[/a|-|][/b|-|{}][/c|-|]"},
        {"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", "400"},
        /* Chunk extensions and padded sizes. */
        {CHUNKED "2;a=b;c\r\n; \r\n1 ; a=\"\\\"\"\r\n;\r\n0  \r\n\r\n", "[/|-|; ;]"},
        {CHUNKED "2;a\n{}\r\n0\r\n\r\n", "400"},
        {CHUNKED "2\r;a\n{}\r\n0\r\n\r\n", "400"},
        {CHUNKED ";a\r\n\r\n", "400"},
        /* A trailer is not a header. */
        {CHUNKED "1;a=b\r\n{\r\n1;c=\"d e\"\r\n}\r\n0\r\nHost: x\r\n\r\n", "[/|-|{}]"},
        /* Ambiguous headers. */
        {"GET / HTTP/1.1\r\nA: b\r\n: c\r\n\r\n", "400"},
        {"POST / HTTP/1.1\r\nTransfer-Encoding:\r\n\r\n", "400"},
        {"GET / HTTP/1.1\r\nA: b\r\n c\r\n\r\n", "400"},
        {"GET / HTTP/1.1\r\nHost : x\r\n\r\n", "400"},
        {"GET / HTTP/1.1\r\nHost:\r\nHost: x\r\n\r\n", "400"},
        {"GET / HTTP/1.1\r\nContent-Type: a\r\nHost: x\r\ncontent-type: a \r\n\r\n", "[/|x|]"},
        {"GET / HTTP/1.1\r\nContent-Type: a\r\nContent-Type: ab\r\n\r\n", "400"},
        {"GET / HTTP/1.1\r\nContent-Type: a\r\nContent-Type:\r\nHost: x\r\n\r\n", "400"},
        {"POST / HTTP/1.1\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\n{}", "400"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        for (size_t piece = 1; piece <= strlen(cases[i].in); piece++)
            check(bytes_str(cases[i].in), piece, cases[i].expected);
}

/* No part of a request can go on for ever. */
static void test_limits(void **state)
{
    (void)state;
    static const struct {
        const char *start, *repeated, *expected;
    } cases[] = {
        {"GET / HTTP/1.1\r\n\r\n", "\r\n", "[/|-|]400"},
        {"", "\n", "400"},
        {"GET", " ", "400"},
        {"GET /", "\xc3\xa9", "431"},
        {"GET / HTTP/1.1\r\nA:", " ", "400"},
        {"GET / HTTP/1.1\r\n", "A:\n", "431"},
        {CHUNKED, "0", "400"},
        {CHUNKED "1;", "a", "400"},
        {CHUNKED "0\r\n", "A: b\r\n", "431"},
        {CHUNKED, "1\r\na\r\n", "413"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct buf in = {0};
        buf_put_str(&in, cases[i].start);
        for (size_t k = 0; k <= BODY_BYTES_MAX; k++)
            buf_put_str(&in, cases[i].repeated);
        check(buf_bytes(&in), 7, cases[i].expected);
        check(buf_bytes(&in), in.n, cases[i].expected);
        buf_free(&in);
    }
}

static void test_all_headers_are_kept(void **state)
{
    (void)state;
    const struct bytes in =
        bytes_str("POST / HTTP/1.1\r\nHOST: a \t\r\nEmpty:\r\nX-Y:  b  c\r\nx-y: d\r\n"
                  "Transfer-Encoding: chunked\r\n\r\n0\r\nTrailer: e\r\n\r\n");
    for (size_t piece = 1; piece <= in.n; piece++) {
        struct http_message m = {0};
        struct http_reader *r = http_reader_new(&m, BODY_BYTES_MAX, accept_head, NULL);
        struct buf got = {0};
        struct http_field f;
        for (size_t at = 0; at < in.n; at += piece)
            http_reader_feed(r, &(struct bytes){in.p + at, in.n - at < piece ? in.n - at : piece});
        http_override_header(&m, HEADER_HOST, bytes_str("other"));
        assert_string_equal(http_value(&m, HEADER_HOST), "other");
        for (size_t at = 0; http_next_field(&m, &at, &f);)
            buf_printf(&got, "%.*s=%.*s|", BYTES_FMT(f.name), BYTES_FMT(f.value));
        assert_true(bytes_equal_str(buf_bytes(&got),
                                    "host=a|empty=|x-y=b  c|x-y=d|transfer-encoding=chunked|"));
        buf_free(&got);
        http_reader_free(r);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_requests),
        cmocka_unit_test(test_limits),
        cmocka_unit_test(test_all_headers_are_kept),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
