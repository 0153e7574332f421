/* See connection.h. States of a connection:
 *
 *   reading ──complete──▶ busy ──answered──▶ writing ──all sent──▶ reading (what came meanwhile first)
 *      │                                        │
 *      └──wrong, late──▶ writing, then over     └──the peer or the request asked for it──▶ over */
#include "server/http/connection.h"

#include "cql/base/ascii.h"

enum {
    /* How far a request, and a response, may fall behind HTTP_BYTES_PER_S_MIN. A socket takes
     * output in large steps, so a response needs more. */
    REQUEST_US = 10 * 1000 * 1000,
    STALL_US = 30 * 1000 * 1000,
    IDLE_US = 60 * 1000 * 1000,
    WAITING_BYTES_MAX = 64 << 10, /* of requests behind the one under way */
};

/* Postpones the deadline by the time that n bytes take at the minimum rate. A fast start earns no
 * more than slack_us. */
static void earn_time(struct http_connection *c, size_t n, int64_t slack_us)
{
    int64_t earned_us = c->deadline.us + (int64_t)n * 1000000 / HTTP_BYTES_PER_S_MIN;
    int64_t latest_us = c->now.mono.us + slack_us;
    c->deadline.us = earned_us < latest_us ? earned_us : latest_us;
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
        {411, "Length Required"},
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

static void put_head(struct http_connection *c, uint32_t status, const char *content_type,
                     size_t body_bytes)
{
    bool keep = c->message.keep_alive && !c->message.refused && !c->input_ended;
    buf_put_str(&c->out, "HTTP/1.1 ");
    ascii_put_number(&c->out, status, 1);
    buf_u8(&c->out, ' ');
    buf_put_str(&c->out, reason_of(status));
    buf_put_str(&c->out, "\r\nContent-Type: ");
    buf_put_str(&c->out, content_type);
    buf_put_str(&c->out, "\r\nContent-Length: ");
    ascii_put_number(&c->out, body_bytes, 1);
    buf_put_str(&c->out, keep ? "\r\nConnection: keep-alive\r\n" : "\r\nConnection: close\r\n");
    c->protocol->put_headers(c, status, &c->out);
    buf_put_str(&c->out, "\r\n");
    if (!keep)
        c->over = true;
    c->deadline.us = c->now.mono.us + STALL_US;
}

static void end_response(struct http_connection *c)
{
    bool is_late = c->serving && !c->receiving;
    c->serving = false;
    if (is_late)
        c->answered(c->ctx);
}

void http_respond(struct http_connection *c, uint32_t status, const char *content_type,
                  struct bytes body)
{
    put_head(c, status, content_type, body.n);
    if (c->message.method != METHOD_HEAD)
        buf_put_bytes(&c->out, body);
    end_response(c);
}

void http_respond_large(struct http_connection *c, uint32_t status, const char *content_type,
                        struct buf *body, size_t *unsent_bytes)
{
    put_head(c, status, content_type, body->n);
    c->large = *body;
    *body = (struct buf){0};
    c->unsent_bytes = unsent_bytes;
    c->answer_bytes = c->large.n;
    *unsent_bytes += c->answer_bytes;
    end_response(c);
}

static void release_answer(struct http_connection *c)
{
    if (c->answer_bytes)
        *c->unsent_bytes -= c->answer_bytes;
    c->answer_bytes = 0;
}

/* --- Requests --------------------------------------------------------------------------------- */

const char *http_scheme(const struct http_connection *c)
{
    return c->secured ? "https://" : "http://";
}

bool http_refuse_head(struct http_connection *c, uint32_t status, const char *text)
{
    c->message.refused = status;
    c->message.refusal = text;
    return false;
}

/* "http://NODE/path" (RFC 9112, 3.2.2) becomes "/path": then the name in it counts, not Host's. */
static bool take_absolute_target(struct http_connection *c)
{
    struct bytes url = buf_bytes(&c->message.url);
    size_t from = strlen(http_scheme(c)), end = from;
    if (url.n < from || !bytes_equal_nocase(bytes_of(url.p, from), bytes_str(http_scheme(c))))
        return true;
    while (end < url.n && url.p[end] != '/' && url.p[end] != '?' && url.p[end] != '#')
        end++;
    if (end == from || end - from >= HTTP_VALUE_BYTES_MAX)
        return http_refuse_head(c, 400, "the request target has no host");
    c->message.seen[HEADER_HOST] = true;
    http_override_header(&c->message, HEADER_HOST, bytes_of(url.p + from, end - from));
    if (end == url.n || url.p[end] != '/')
        c->message.url.p[--end] = '/';
    c->message.url.n -= end;
    memmove(c->message.url.p, c->message.url.p + end, c->message.url.n);
    return true;
}

static bool check_head(void *ctx)
{
    struct http_connection *c = ctx;
    if (!c->message.seen[HEADER_HOST] && c->message.version_minor > 0) /* RFC 9112, 3.2 */
        return http_refuse_head(c, 400, "the request has no Host header");
    if (!take_absolute_target(c) || !c->protocol->check_head(c))
        return false;
    if (c->message.content_length > c->protocol->body_bytes_max)
        return http_refuse_head(c, 413, "the body is too long");
    if (c->message.seen[HEADER_EXPECT] && c->message.version_minor > 0) {
        if (!bytes_equal_nocase(http_header(&c->message, HEADER_EXPECT), bytes_str("100-continue")))
            return http_refuse_head(c, 417, "the only supported Expect header is 100-continue");
        buf_put_str(&c->out, "HTTP/1.1 100 Continue\r\n\r\n");
    }
    return true;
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
        else if (c->message.begun)
            earn_time(c, b.n, REQUEST_US);
        break;
    case HTTP_READ_COMPLETE:
        c->serving = true;
        c->deadline = MONO_NEVER; /* an answer may take its time */
        c->protocol->serve(c);
        break;
    case HTTP_READ_REFUSED: c->protocol->refuse(c, c->message.refused, c->message.refusal); break;
    }
    return b.n - rest.n;
}

static bool is_reading(const struct http_connection *c)
{
    return !c->over && !c->serving && c->out.n == 0;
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

void http_begin(struct http_connection *c, const struct http_protocol *protocol, struct now now,
                void (*answered)(void *ctx), void *ctx)
{
    *c = (struct http_connection){.now = now,
                                  .protocol = protocol,
                                  .answered = answered,
                                  .ctx = ctx,
                                  .deadline = {now.mono.us + REQUEST_US}};
    c->reader = http_reader_new(&c->message, protocol->body_bytes_max, check_head, c);
}

void http_secured(struct http_connection *c)
{
    c->secured = true;
}

void http_end(struct http_connection *c)
{
    release_answer(c);
    buf_free(&c->in);
    buf_free(&c->out);
    buf_free(&c->large);
    http_reader_free(c->reader);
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
    if (n && !c->serving)
        earn_time(c, n, STALL_US);
    if (c->out_sent < c->out.n)
        return;
    c->out.n = c->out_sent = 0;
    if (c->large.n) {
        buf_free(&c->out);
        c->out = c->large;
        c->large = (struct buf){0};
        return;
    }
    release_answer(c);
    if (c->out.cap > 64 << 10) { /* a page of metrics need not be kept */
        buf_free(&c->out);
        c->out = (struct buf){0};
    }
    if (c->over || c->serving)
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
    return !c->serving && c->out.n == 0 && !c->message.begun;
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
        c->protocol->refuse(c, 408, "the request arrives too slowly");
        return;
    }
    c->out.n = c->out_sent = 0;
    c->over = true;
}
