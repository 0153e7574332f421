/* See connection.h. A request takes these steps:
 *
 *     head: admitted, and given its memory ─▶ body ─▶ signature ─▶ call (call.h) ─▶ response
 *
 * A request that finds no memory, or exceeds a rate, is throttled at once, as SDKs then retry with
 * a backoff. */
#include "server/dynamodb/connection.h"

#include "cql/base/ascii.h"
#include "cql/wire/notation.h"
#include "server/dynamodb/authenticate.h"
#include "server/dynamodb/call.h"
#include "server/dynamodb/metrics.h"
#include "server/execute/admission.h"
#include "server/execute/rates.h"
#include "server/http/connection.h"

#include <stdio.h>
#include <stdlib.h>
#include <zlib.h>

enum { LOOK_US = 250 * 1000 };
/* While the node lacks file descriptors, an idle connection gives way after so long. */
enum { CROWDED_IDLE_US = 1000 * 1000 };
/* A body is also held as a tree, as items and as mutations. */
enum { BODY_COPIES = 4 };
enum { AGENT_BYTES_MAX = 64 };

struct dynamodb_connection {
    struct caller caller;
    struct http_connection http;
    struct dynamodb_connections *all;
    struct list link, link_output;
    void *driver;
    struct call *call; /* NULL: none is under way */
    struct credentials credentials;
    size_t reserved_bytes;        /* for the request that is being read or served */
    size_t large_bytes;           /* of a response that http_respond_large() has taken */
    size_t counted_bytes;         /* its part of the host's callers_bytes */
    struct mono_us last_output;   /* or when it was opened */
    uint32_t crc;                 /* of the response that is being made */
    bool is_throttled;            /* the refusal of the head is for lack of memory */
    bool is_authenticated;        /* of the call */
    enum api_operation operation; /* of the request that is being served or refused */
    uint64_t requests;
    char agent[AGENT_BYTES_MAX];           /* the caller's driver_name and driver_version */
    const char *tls_protocol, *tls_cipher; /* NULL: without TLS */
};

static struct dynamodb_connection *of_http(const struct http_connection *http)
{
    return container_of((struct http_connection *)(uintptr_t)http, struct dynamodb_connection,
                        http);
}

static struct dynamodb_connection *of_caller(struct caller *c)
{
    return container_of(c, struct dynamodb_connection, caller);
}

static void count_bytes(struct dynamodb_connection *c)
{
    struct execute_host *h = c->caller.host;
    size_t call = c->call ? call_bytes(c->call) : 0;
    size_t now = (call > c->reserved_bytes ? call : c->reserved_bytes) + c->large_bytes;
    bool grows = now > c->counted_bytes;
    h->callers_bytes += now - c->counted_bytes;
    c->counted_bytes = now;
    if (grows)
        (void)execute_charge(h, 0); /* so that the other shards see it, even if there is no room */
    else
        execute_give_back(h);
}

void dynamodb_touch_output(struct dynamodb_connection *c)
{
    count_bytes(c);
    if (list_empty(&c->link_output))
        list_push_back(&c->all->output_pending, &c->link_output);
}

/* --- What operators see ----------------------------------------------------------------------- */

/* User-Agent begins with the SDK, as in "Boto3/1.42.0 md/Botocore#1.42.0". */
static void take_agent(struct dynamodb_connection *c)
{
    struct http_field f;
    for (size_t at = 0; http_next_field(&c->http.message, &at, &f);) {
        if (!bytes_equal_str(f.name, "user-agent"))
            continue;
        snprintf(c->agent, sizeof c->agent, "%.*s", BYTES_FMT(f.value));
        c->caller.driver_version = bytes_of(c->agent, strcspn(c->agent, " "));
        c->caller.driver_name = ascii_cut(&c->caller.driver_version, '/');
    }
}

/* Takes a head that is complete. Of one that is refused earlier, no header may be read. */
static void begin_request(struct dynamodb_connection *c)
{
    if (c->requests == 0)
        take_agent(c);
    c->operation = api_operation_of(http_header(&c->http.message, HEADER_AMZ_TARGET));
    c->is_authenticated = false;
    c->caller.access_key = BYTES_NULL;
    if (c->caller.host->audit)
        c->caller.api_operation = bytes_str(api_operation_name(c->operation));
}

static void count_response(struct dynamodb_connection *c, struct mono_us began, bool has_failed,
                           enum api_error e)
{
    struct execute_host *h = c->caller.host;
    struct operation_metrics *m = &c->all->metrics->operations[c->operation];
    metrics_note(&h->coord.metrics, LATENCY_API, began, 1, &m->latency, h->now.mono);
    c->operation = API_OPERATIONS;
    c->requests++;
    if (has_failed)
        m->errors[e]++;
}

static void describe(const struct caller *caller, struct client_info *info)
{
    const struct dynamodb_connection *c = container_of(caller, struct dynamodb_connection, caller);
    info->is_dynamodb = info->ready = true;
    info->requests = c->requests;
    info->tls_protocol = c->tls_protocol;
    info->tls_cipher = c->tls_cipher;
}

/* --- Responses -------------------------------------------------------------------------------- */

static void put_date(struct dynamodb_connections *all, struct buf *out)
{
    struct wall_us now = all->host->now.wall;
    if (all->date_s == wall_s(now)) {
        buf_put_str(out, all->date);
        return;
    }
    size_t from = out->n;
    put_date_header(out, now);
    snprintf(all->date, sizeof all->date, "%.*s", BYTES_FMT(bytes_skip(buf_bytes(out), from)));
    all->date_s = wall_s(now);
}

static void put_headers(const struct http_connection *http, uint32_t status, struct buf *out)
{
    static const uint8_t digits[] = "0123456789ABCDEF";
    struct dynamodb_connection *c = of_http(http);
    (void)status;
    put_date(c->all, out);
    buf_put_str(out, "x-amz-crc32: ");
    ascii_put_number(out, c->crc, 1);
    buf_put_str(out, "\r\nx-amzn-RequestId: ");
    uint64_t id = prng_u64(&c->caller.host->random);
    for (int shift = 60; shift >= 0; shift -= 4)
        buf_u8(out, digits[id >> shift & 15]);
    buf_put_str(out, "\r\n");
}

/* Takes over the body if it is large. */
static void respond(struct dynamodb_connection *c, uint32_t status, struct buf *body)
{
    static const char type[] = "application/x-amz-json-1.0";
    enum { COPIED_BYTES_MAX = 32 << 10 };
    c->crc = (uint32_t)crc32_z(0, body->p, body->n);
    c->reserved_bytes = 0;
    c->http.now = c->caller.host->now;
    if (body->n > COPIED_BYTES_MAX)
        http_respond_large(&c->http, status, type, body, &c->large_bytes);
    else
        http_respond(&c->http, status, type, buf_bytes(body));
}

/* Ends the call if it has its response. */
static void finish_call(struct dynamodb_connection *c)
{
    struct call *call = c->call;
    if (call->status == 0)
        return;
    c->call = NULL;
    count_response(c, call->began_mono, call->err != OK, call->error);
    if (c->caller.host->audit && c->is_authenticated) /* or else its login has a line */
        call_audit(call);
    respond(c, call->status, &call->out);
    request_loan_release(&call->loan);
}

static void refuse(struct http_connection *http, uint32_t status, const char *text)
{
    struct dynamodb_connection *c = of_http(http);
    if (c->call) { /* of has_known_key() */
        finish_call(c);
        return;
    }
    struct buf body = {0};
    enum api_error e = c->is_throttled ? API_THROTTLING
                       : status == 413 ? API_TOO_LARGE
                       : status == 408 ? API_REQUEST_TIMEOUT
                       : status == 403 ? API_ACCESS_DENIED
                       : status == 404 ? API_UNKNOWN_OPERATION
                                       : API_MALFORMED_HTTP;
    if (e == API_TOO_LARGE)
        text = "Request size exceeded 16777216 bytes";
    count_response(c, c->caller.host->now.mono, true, e);
    api_error_put(e, bytes_str(text), BYTES_NULL, &body);
    respond(c, status, &body);
    buf_free(&body);
    buf_free(&http->message.body);
}

/* --- Requests --------------------------------------------------------------------------------- */

/* If it returns false, the connection has a call with the response. */
static bool has_known_key(struct dynamodb_connection *c)
{
    struct call *call = call_new(&c->caller, &(struct buf){0});
    err_t err = authenticate_head(&c->http.message, call);
    if (err == OK)
        request_loan_release(&call->loan);
    else
        call_continue(c->call = call, err);
    return err == OK;
}

static bool check_head(struct http_connection *http)
{
    struct dynamodb_connection *c = of_http(http);
    struct execute_host *h = c->caller.host;
    const struct http_message *m = &http->message;
    if (m->method == METHOD_POST)
        begin_request(c);
    if (m->seen[HEADER_TRANSFER_ENCODING])
        return http_refuse_head(http, 411, "A request needs a Content-Length");
    if (m->method == METHOD_OTHER)
        return http_refuse_head(http, 404, "The method must be POST");
    if (m->method == METHOD_POST && !host_authenticates(h) &&
        !http_check_hosts(http, &c->all->hosts))
        return false;
    if (m->content_length == 0 || m->content_length > ITEM_REQUEST_BYTES_MAX)
        return true;
    if (m->content_length > UNCHECKED_BODY_BYTES_MAX && !has_known_key(c))
        return http_refuse_head(http, 400, "The request is not authenticated");
    size_t wanted = BODY_COPIES * m->content_length, most = h->limits->memory_bytes_max / 2;
    wanted = wanted < most ? wanted : most;
    c->is_throttled = !execute_has_room(h, wanted);
    if (c->is_throttled) {
        admission_note_refusal(h);
        return http_refuse_head(http, 400,
                                "Requests in flight exceed the node's memory limit "
                                "(native_transport_max_request_data_in_flight)");
    }
    c->reserved_bytes = wanted;
    return true;
}

static err_t check_rate(struct call *call)
{
    uint32_t most;
    if (!call->caller->paced || rates_wait_us(call->caller, &most) == 0)
        return OK;
    call->host->counters.overloaded++;
    return call_fail(call, API_THROTTLING, "Rate of requests exceeds the limit of %u a second",
                     most);
}

/* Returns 0 unless the text begins with a number that fits a u8 once `first` is added. */
static uint8_t leading_number(struct bytes text, unsigned first)
{
    unsigned n = 0;
    size_t i = 0;
    for (; i < text.n && n <= UINT8_MAX && text.p[i] >= '0' && text.p[i] <= '9'; i++)
        n = n * 10 + (text.p[i] - '0');
    return i && n + first <= UINT8_MAX ? (uint8_t)(n + first) : 0;
}

/* Current SDKs count attempts, as in "attempt=1; max=3". Older ones count retries: "0/0/500". */
static uint8_t attempt_of(const struct http_message *m)
{
    struct bytes request = http_header(m, HEADER_SDK_REQUEST), name = bytes_str("attempt=");
    for (; request.n; request = bytes_skip(request, 1))
        if (bytes_starts_with(request, name))
            return leading_number(bytes_skip(request, name.n), 0);
    struct bytes retry = http_header(m, HEADER_SDK_RETRY);
    return leading_number(retry.n ? retry : http_header(m, HEADER_PHP_RETRY), 1);
}

static void serve(struct http_connection *http)
{
    struct dynamodb_connection *c = of_http(http);
    struct http_message *m = &http->message;
    if (m->method != METHOD_POST) { /* the health check of a load balancer */
        bool is_ready = admission_is_ready(c->caller.host->limits->admission);
        struct bytes text = bytes_str(is_ready ? "ok\n" : "not ready\n");
        c->crc = (uint32_t)crc32_z(0, text.p, text.n);
        c->reserved_bytes = 0;
        buf_free(&m->body);
        http_respond(http, is_ready ? 200 : 503, "text/plain", text);
        return;
    }
    c->caller.host->counters.requests++;
    struct call *call = c->call = call_new(&c->caller, &m->body);
    call->endpoint = arena_dup(&call->arena, http_header(m, HEADER_HOST));
    call->invocation_id = http_header(m, HEADER_INVOCATION_ID);
    if (call->invocation_id.n == 0)
        call->invocation_id = http_header(m, HEADER_PHP_INVOCATION_ID);
    call->attempt = attempt_of(m);
    err_t err = authenticate(&c->credentials, m, call);
    if (err == OK) {
        c->is_authenticated = true;
        admission_know(&c->caller);
        err = check_rate(call);
    }
    if (err == OK)
        err = call_begin(call, c->operation, http_header(m, HEADER_AMZ_TARGET));
    call_continue(call, err);
    finish_call(c);
}

static void take_answer(struct caller *caller, struct request *r,
                        const struct request_result *result)
{
    struct dynamodb_connection *c = of_caller(caller);
    call_take(c->call, r, result);
    if (c->call->pending == 0)
        dynamodb_touch_output(c);
    else
        count_bytes(c); /* a batch keeps the items that it has read */
}

/* A call goes on here, and not within the executor, which may be walking through its requests. */
struct dynamodb_connection *dynamodb_next_output(struct dynamodb_connections *all)
{
    if (list_empty(&all->output_pending))
        return NULL;
    struct dynamodb_connection *c =
        container_of(all->output_pending.next, struct dynamodb_connection, link_output);
    if (c->call && !c->caller.closing) {
        call_continue(c->call, OK);
        finish_call(c);
        count_bytes(c);
    }
    list_remove(&c->link_output);
    return c;
}

/* --- The connection --------------------------------------------------------------------------- */

static void ignore_release(struct caller *c)
{
    (void)c;
}

static void ignore_response(void *ctx)
{
    (void)ctx;
}

static void end_caller(struct caller *c)
{
    c->closing = true;
    dynamodb_touch_output(of_caller(c));
}

/* Each request logs in, and has to arrive at the minimum rate. */
static bool is_logging_in(const struct caller *caller)
{
    const struct dynamodb_connection *c = container_of(caller, struct dynamodb_connection, caller);
    return c->http.message.begun && !http_is_over(&c->http);
}

static size_t transfer_bytes(const struct caller *caller)
{
    const struct dynamodb_connection *c = container_of(caller, struct dynamodb_connection, caller);
    return caller->closing || c->call ? 0 : c->counted_bytes;
}

void dynamodb_init(struct dynamodb_connections *all, struct execute_host *host,
                   struct http_hosts hosts)
{
    *all = (struct dynamodb_connections){.host = host, .hosts = hosts, .date_s = INT64_MIN};
    all->hosts.is_forwarded = true;
    list_init(&all->open);
    list_init(&all->output_pending);
}

void dynamodb_free(struct dynamodb_connections *all)
{
    free(all->metrics);
}

struct dynamodb_connection *dynamodb_open(struct dynamodb_connections *all, const char *address,
                                          uint16_t port, void *driver)
{
    static const struct caller_calls calls = {.answer = take_answer,
                                              .released = ignore_release,
                                              .end = end_caller,
                                              .is_logging_in = is_logging_in,
                                              .transfer_bytes = transfer_bytes,
                                              .describe = describe};
    static const struct http_protocol protocol = {.body_bytes_max = ITEM_REQUEST_BYTES_MAX,
                                                  .check_head = check_head,
                                                  .serve = serve,
                                                  .refuse = refuse,
                                                  .put_headers = put_headers};
    struct dynamodb_connection *c = xcalloc(1, sizeof *c);
    caller_open(&c->caller, all->host, &calls, address, port);
    c->caller.version = PROTOCOL_VERSION_MAX;
    c->caller.throws = true;
    http_begin(&c->http, &protocol, all->host->now, ignore_response, c);
    c->all = all;
    c->operation = API_OPERATIONS;
    c->driver = driver;
    c->last_output = all->host->now.mono;
    list_init(&c->link_output);
    list_push_back(&all->open, &c->link);
    all->open_count++;
    if (all->metrics == NULL)
        all->metrics = xcalloc(1, sizeof *all->metrics);
    admission_greet(&c->caller);
    return c;
}

void dynamodb_close(struct dynamodb_connection *c)
{
    list_remove(&c->link);
    c->all->open_count--;
    list_remove(&c->link_output);
    c->caller.host->callers_bytes -= c->counted_bytes;
    caller_close(&c->caller);
    if (c->call)
        request_loan_release(&c->call->loan);
    credentials_forget(&c->credentials);
    http_end(&c->http);
    free(c);
}

void dynamodb_tick(struct dynamodb_connections *all)
{
    struct now now = all->host->now;
    if (now.mono.us < all->look_due.us)
        return;
    all->look_due.us = now.mono.us + LOOK_US;
    bool is_crowded =
        admission_is_short(all->host->limits->admission, SHORT_OF_DESCRIPTORS, now.mono);
    list_for_each(it, &all->open)
    {
        struct dynamodb_connection *c = container_of(it, struct dynamodb_connection, link);
        if (is_crowded && http_is_idle(&c->http) && !http_is_over(&c->http) &&
            c->last_output.us + CROWDED_IDLE_US <= now.mono.us)
            end_caller(&c->caller);
        if (http_deadline(&c->http).us > now.mono.us)
            continue;
        http_tick(&c->http, now);
        c->caller.closing |= http_output(&c->http).n == 0;
        dynamodb_touch_output(c);
    }
}

void *dynamodb_driver(const struct dynamodb_connection *c)
{
    return c->driver;
}

void dynamodb_set_tls(struct dynamodb_connection *c, const char *protocol, const char *cipher)
{
    c->tls_protocol = protocol;
    c->tls_cipher = cipher;
    http_secured(&c->http);
}

void dynamodb_receive(struct dynamodb_connection *c, struct bytes in)
{
    c->caller.moved_bytes += in.n;
    if (!c->caller.closing)
        http_receive(&c->http, c->caller.host->now, in);
    if (http_output(&c->http).n)
        dynamodb_touch_output(c);
    else
        count_bytes(c);
}

struct bytes dynamodb_output(struct dynamodb_connection *c)
{
    return http_output(&c->http);
}

void dynamodb_sent(struct dynamodb_connection *c, size_t n)
{
    c->caller.moved_bytes += n;
    c->last_output = c->caller.host->now.mono;
    http_sent(&c->http, c->caller.host->now, n);
    count_bytes(c);
}

bool dynamodb_wants_input(const struct dynamodb_connection *c)
{
    return !c->caller.closing && http_wants_input(&c->http);
}

bool dynamodb_is_answered(const struct dynamodb_connection *c)
{
    return c->call == NULL;
}

bool dynamodb_is_closing(const struct dynamodb_connection *c)
{
    return http_is_over(&c->http);
}

bool dynamodb_is_over(const struct dynamodb_connection *c)
{
    return c->caller.closing;
}
