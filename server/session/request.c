/* Requests: the connection's own messages (OPTIONS, STARTUP, REGISTER), decoding of the others, and
 * a request's life. */
#include "server/session/audit.h"
#include "server/session/report.h"
#include "server/session/session_priv.h"
#include "server/session/trace.h"

#include <stdlib.h>

enum {
    FREE_REQUESTS_MAX = 160, /* of a shard; each keeps its arena's chunk: 1.5 MB */
    REQUEST_ARENA_BYTES = 8192,
    /* What one in flight takes besides its bytes: the arena's chunk, itself, and on the replica's
     * side a read's position and result. */
    REQUEST_BYTES_OVERHEAD = REQUEST_ARENA_BYTES + 2048,
    ROWS_BYTES_KEEP = 4096
};

static struct buf *begin(struct session *s, const struct envelope *e, uint8_t opcode, size_t *at)
{
    struct buf *out = session_envelopes(s);
    *at = envelope_begin(out, e->version, 0, e->stream, opcode, true);
    return out;
}

static void end(struct session *s, struct buf *out, size_t at)
{
    envelope_end(out, at);
    session_touch_output(s);
}

static void put_option(struct buf *out, uint16_t *count, const char *key, struct bytes value)
{
    wire_put_cstring(out, key);
    buf_be16(out, 1);
    wire_put_string(out, value);
    (*count)++;
}

static void handle_options(struct session *s, const struct envelope *e)
{
    size_t at;
    struct buf *out = begin(s, e, OPCODE_SUPPORTED, &at);
    const struct session_host *h = s->host;
    size_t count_at = out->n;
    uint16_t count = 2;
    buf_be16(out, 0);
    wire_put_cstring(out, "PROTOCOL_VERSIONS");
    buf_be16(out, 4);
    wire_put_cstring(out, "3/v3");
    wire_put_cstring(out, "4/v4");
    wire_put_cstring(out, "5/v5");
    wire_put_cstring(out, "6/v6-beta");
    wire_put_cstring(out, "COMPRESSION");
    buf_be16(out, 2);
    wire_put_cstring(out, "snappy");
    wire_put_cstring(out, "lz4");
    put_option(out, &count, "CQL_VERSION", bytes_str("3.4.7"));
    put_option(out, &count, "HELENUS_IMPORT", bytes_str("1"));
    /* Shard-aware drivers (scylla-driver and its kin) route by these; the values are what they
     * parse. */
    struct arena a;
    arena_init(&a, 256);
    put_option(out, &count, "SCYLLA_SHARD", arena_printf(&a, "%u", h->shard));
    put_option(out, &count, "SCYLLA_NR_SHARDS", arena_printf(&a, "%u", h->topology->shards));
    put_option(out, &count, "SCYLLA_SHARDING_ALGORITHM", bytes_str("biased-token-round-robin"));
    put_option(out, &count, "SCYLLA_SHARDING_IGNORE_MSB",
               arena_printf(&a, "%u", h->topology->ignore_msb));
    put_option(out, &count, "SCYLLA_PARTITIONER",
               bytes_str("org.apache.cassandra.dht.Murmur3Partitioner"));
    if (h->shard_aware_port)
        put_option(out, &count,
                   s->tls_protocol ? "SCYLLA_SHARD_AWARE_PORT_SSL" : "SCYLLA_SHARD_AWARE_PORT",
                   arena_printf(&a, "%u", h->shard_aware_port));
    arena_free(&a);
    store_be16(out->p + count_at, count);
    end(s, out, at);
}

static err_t startup(struct session *s, const struct envelope *e, struct bytes body,
                     struct arena *a, struct fail *fail)
{
    struct string_map options;
    TRY(request_decode_string_map(body, a, &options, fail));
    struct bytes version = string_map_get(&options, "CQL_VERSION");
    if (bytes_is_null(version))
        return fail_set(fail, ERR_PROTOCOL, "Missing value CQL_VERSION in STARTUP message");
    if (version.n == 0 || version.p[0] < '3' || version.p[0] > '9')
        return fail_set(fail, ERR_PROTOCOL,
                        "CQL version %.*s is not supported by the binary protocol (supported "
                        "version are >= 3.0.0)",
                        BYTES_FMT(version));
    struct bytes compression = string_map_get(&options, "COMPRESSION");
    enum compression c = COMPRESSION_NONE;
    if (compression.n && !compression_parse(compression, &c))
        return fail_set(fail, ERR_PROTOCOL, "Unknown compression algorithm: %.*s",
                        BYTES_FMT(compression));
    if (c == COMPRESSION_SNAPPY && e->version >= 5)
        return fail_set(fail, ERR_PROTOCOL, "Snappy compression is not supported in protocol V5");
    s->throws = bytes_equal_str(string_map_get(&options, "THROW_ON_OVERLOAD"), "1");
    s->compression = c;
    s->version = e->version;
    s->driver_name = arena_dup(&s->arena, string_map_get(&options, "DRIVER_NAME"));
    s->driver_version = arena_dup(&s->arena, string_map_get(&options, "DRIVER_VERSION"));
    return OK;
}

static void handle_startup(struct session *s, const struct envelope *e, struct bytes body)
{
    struct arena a;
    arena_init(&a, 0);
    struct fail fail = {.arena = &a};
    if (s->ready)
        fail_set(&fail, ERR_PROTOCOL,
                 "Unexpected message STARTUP, the connection is already initialized");
    if (s->ready || startup(s, e, body, &a, &fail) != OK) {
        session_error(s, e->version, e->stream, &fail);
    } else {
        if (!login_begin(s, e)) {
            size_t at;
            struct buf *out = begin(s, e, OPCODE_READY, &at);
            session_begin(s);
            end(s, out, at);
        }
        s->framing = e->version >= 5; /* from the next byte on, both ways */
    }
    arena_free(&a);
}

static err_t register_events(struct session *s, struct bytes body, struct arena *a,
                             struct fail *fail)
{
    struct bytes *names;
    uint16_t count;
    TRY(request_decode_string_list(body, a, &names, &count, fail));
    uint8_t events = 0;
    for (uint16_t i = 0; i < count; i++) {
        if (bytes_equal_nocase(names[i], bytes_str("TOPOLOGY_CHANGE")))
            events |= EVENT_TOPOLOGY;
        else if (bytes_equal_nocase(names[i], bytes_str("STATUS_CHANGE")))
            events |= EVENT_STATUS;
        else if (bytes_equal_nocase(names[i], bytes_str("SCHEMA_CHANGE")))
            events |= EVENT_SCHEMA;
        else
            return fail_set(fail, ERR_PROTOCOL, "Invalid value '%.*s' for Type",
                            BYTES_FMT(names[i]));
    }
    s->events |= events;
    return OK;
}

static void handle_register(struct session *s, const struct envelope *e, struct bytes body)
{
    struct arena a;
    arena_init(&a, 0);
    struct fail fail = {.arena = &a};
    if (register_events(s, body, &a, &fail) != OK) {
        session_error(s, e->version, e->stream, &fail);
    } else {
        size_t at;
        struct buf *out = begin(s, e, OPCODE_READY, &at);
        end(s, out, at);
    }
    arena_free(&a);
}

struct request *request_take(struct session_host *h, size_t bytes)
{
    struct request *r;
    if (list_empty(&h->free_requests)) {
        r = calloc(1, sizeof *r);
        ensure(r != NULL);
        arena_init(&r->arena, REQUEST_ARENA_BYTES);
    } else {
        r = container_of(h->free_requests.next, struct request, link);
        list_remove(&r->link);
        h->free_requests_count--;
        struct arena keep = r->arena;
        struct buf rows = r->rows;
        *r = (struct request){.arena = keep, .rows = rows};
    }
    r->sender.reply = execute_reply;
    r->host = h;
    r->measured = COORDINATED;
    r->started = h->now.mono;
    r->deadline = (struct mono_us){h->now.mono.us + h->limits->request_timeout_us};
    r->fail.arena = &r->arena;
    r->warnings = buf_in(&r->arena);
    r->bytes_charged = bytes + REQUEST_BYTES_OVERHEAD;
    h->requests_bytes += r->bytes_charged;
    h->requests_count++;
    list_push_back(&h->requests, &r->link);
    return r;
}

struct request *request_new(struct session *s, const struct envelope *e)
{
    struct request *r = request_take(s->host, e->length);
    r->session = s;
    r->version = e->version;
    r->opcode = e->opcode;
    r->stream = e->stream;
    r->large_bytes = s->reserved;
    s->reserved = 0;
    s->overlaps |= s->in_flight != 0;
    s->in_flight++;
    return r;
}

void request_keep_statement(struct request *r, struct statement *s)
{
    struct kept_statement *k = arena_new(&r->arena, struct kept_statement);
    k->statement = s;
    k->next = r->kept;
    r->kept = k;
}

struct kept_read {
    struct kept_read *next;
    struct coord_read *read;
};

void request_keep_read(struct request *r, struct coord_read *read)
{
    struct kept_read *k = arena_new(&r->arena, struct kept_read);
    k->read = read;
    k->next = r->older_reads;
    r->older_reads = k;
}

void request_free(struct request *r)
{
    buf_free(&r->rows);
    arena_free(&r->arena);
    free(r);
}

void request_sent(struct request *r)
{
    if (r->report) /* while the messages are whole */
        report_sent(r);
    if (r->trace)
        trace_sent(r);
}

/* Every pooled request keeps a small buffer for its rows; a few larger ones go from one to the
 * next. */
static void give_rows_back(struct request *r)
{
    struct session_host *h = r->host;
    r->rows.n = 0;
    if (r->rows.cap <= ROWS_BYTES_KEEP)
        return;
    if (r->rows.cap <= SESSION_SPARE_ROWS_BYTES_MAX && h->spare_rows_count < SESSION_SPARE_ROWS)
        h->spare_rows[h->spare_rows_count++] = r->rows;
    else
        buf_free(&r->rows);
    r->rows = (struct buf){0};
}

void request_leave_session(struct request *r)
{
    r->host->large_bytes -= r->large_bytes;
    r->large_bytes = 0;
    if (r->session == NULL)
        return;
    r->session->in_flight--;
    session_touch_output(r->session); /* it may be read from again */
    r->session = NULL;
}

void request_done(struct request *r)
{
    struct session_host *h = r->host;
    if (r->trace)
        trace_end(r);
    if (r->read)
        coord_read_end(r->read);
    for (struct kept_read *k = r->older_reads; k; k = k->next)
        coord_read_end(k->read);
    if (r->write.spread || r->write.schema)
        coord_write_end(&r->write);
    if (r->cas)
        execute_cas_end(r);
    if (r->statement)
        statement_unref(r->statement);
    for (struct kept_statement *k = r->kept; k; k = k->next)
        statement_unref(k->statement);
    give_rows_back(r);
    buf_free(&r->modify_result);
    list_remove(&r->link);
    h->requests_count--;
    h->requests_bytes -= r->bytes_charged;
    session_host_give_back(h);
    request_leave_session(r);
    if (h->free_requests_count >= FREE_REQUESTS_MAX) {
        request_free(r);
        return;
    }
    arena_reset(&r->arena);
    h->free_requests_count++;
    list_push_front(&h->free_requests, &r->link);
}

void request_orphan(struct session *s)
{
    list_for_each(it, &s->host->requests)
    {
        struct request *r = container_of(it, struct request, link);
        if (r->session == s)
            r->session = NULL;
    }
}

/* Where the request counts besides: of its table. Batches and made tables have none. */
static struct histogram *latency_of_table(struct request *r)
{
    static const enum table_latency kinds[COORDINATED] = {
        [LATENCY_READ] = TABLE_COORD_READ,     [LATENCY_RANGE] = TABLE_COORD_SCAN,
        [LATENCY_WRITE] = TABLE_COORD_WRITE,   [LATENCY_COUNTER] = TABLE_COORD_WRITE,
        [LATENCY_CAS_READ] = TABLE_COORD_READ, [LATENCY_CAS_WRITE] = TABLE_COORD_WRITE};
    const struct table *t = r->statement ? r->statement->table : NULL;
    return t && t->slot && r->measured != LATENCY_BATCH
               ? table_latency(&r->host->coord.tables, t->slot, kinds[r->measured])
               : NULL;
}

static void measure(struct request *r)
{
    struct session_host *h = r->host;
    metrics_count_request(&h->coord.metrics, r->measured, r->consistency);
    metrics_note(&h->coord.metrics, r->measured, r->started, 1, latency_of_table(r), h->now.mono);
    if (__builtin_expect(h->now.mono.us - r->started.us > h->limits->slow_us, 0) &&
        h->limits->slow_us)
        slow_note(r);
}

struct buf *request_begin_response(struct request *r, uint8_t opcode, size_t *at)
{
    if (r->answered || r->session == NULL || r->session->closing)
        return NULL;
    r->answered = true;
    if (r->measured != COORDINATED)
        measure(r);
    if (r->report)
        report_answer(r);
    if (__builtin_expect(r->host->audit != NULL, 0))
        audit_request(r, opcode);
    struct session *s = r->session;
    struct buf *out = session_envelopes(s);
    bool warn = r->warnings.n > 0 && r->version >= 4;
    bool payload = r->payload.n > 0 && r->version >= 4;
    uint8_t flags = (uint8_t)(warn * ENVELOPE_WARNING | payload * ENVELOPE_PAYLOAD);
    *at = envelope_begin(out, r->version, flags, r->stream, opcode, true);
    if (r->trace)
        trace_answer(r, out, *at);
    if (warn) {
        uint16_t count = 0;
        size_t count_at = out->n;
        buf_be16(out, 0);
        struct cur c = cur_of(buf_bytes(&r->warnings));
        while (!cur_at_end(&c) && count < UINT16_MAX) {
            wire_put_string(out, wire_bytes(&c));
            count++;
        }
        store_be16(out->p + count_at, count);
    }
    if (payload)
        buf_put_bytes(out, buf_bytes(&r->payload));
    return out;
}

/* v3 and v4 compress each envelope's body on its own; v5 compresses frames. Tiny bodies are not
 * worth it. */
void request_end_response(struct request *r, struct buf *out, size_t at)
{
    struct session *s = r->session;
    size_t body_at = at + ENVELOPE_HEADER_BYTES;
    if (s->compression != COMPRESSION_NONE && !s->framing && out->n - body_at > 64) {
        s->scratch.n = 0;
        compression_deflate(s->compression, bytes_of(out->p + body_at, out->n - body_at),
                            &s->scratch);
        if (s->scratch.n < out->n - body_at) {
            out->n = body_at;
            buf_put_bytes(out, buf_bytes(&s->scratch));
            out->p[at + 1] |= ENVELOPE_COMPRESSED;
        }
        if (s->scratch.cap > 256 * 1024)
            buf_free(&s->scratch);
    }
    session_answered(s, r->rows.n > out->n - at ? r->rows.n : out->n - at);
    envelope_end(out, at);
    session_touch_output(s);
}

/* Large rows are not copied where they go out as they are. */
void request_end_with_rows(struct request *r, struct buf *out, size_t at)
{
    struct session *s = r->session;
    if (r->rows.n <= SESSION_SPARE_ROWS_BYTES_MAX || s->framing ||
        s->compression != COMPRESSION_NONE) {
        buf_put_bytes(out, buf_bytes(&r->rows));
        request_end_response(r, out, at);
        return;
    }
    session_answered(s, r->rows.n);
    envelope_end_with(out, at, r->rows.n);
    output_take(&s->output, &r->rows);
    session_touch_output(s);
}

void request_fail(struct request *r, err_t err)
{
    ensure(err != OK);
    if (r->fail.err != err || bytes_is_null(r->fail.message))
        fail_set(&r->fail, err, "%s", err_name(err));
    size_t at;
    struct buf *out = request_begin_response(r, OPCODE_ERROR, &at);
    if (out == NULL)
        return;
    r->host->counters.errors++;
    r->host->counters.logins_refused += err == ERR_BAD_CREDENTIALS;
    if (r->measured != COORDINATED)
        metrics_count_failure(&r->host->coord.metrics, r->measured, r->consistency, err);
    response_put_error(out, &r->fail, r->version);
    request_end_response(r, out, at);
}

static void dispatch(struct request *r, struct bytes body)
{
    struct fail *fail = &r->fail;
    err_t err;
    switch (r->opcode) {
    case OPCODE_QUERY: {
        struct request_query q;
        err = request_decode_query(body, r->version, &r->arena, &q, fail);
        if (err == OK) {
            execute_query(r, &q);
            return;
        }
        break;
    }
    case OPCODE_PREPARE: {
        struct request_prepare p;
        err = request_decode_prepare(body, r->version, &p, fail);
        if (err == OK) {
            if (r->trace)
                trace_prepare(r, p.text);
            execute_prepare(r, p.text, p.keyspace);
            return;
        }
        break;
    }
    case OPCODE_EXECUTE: {
        struct request_execute x;
        err = request_decode_execute(body, r->version, &r->arena, &x, fail);
        if (err == OK) {
            if (r->trace)
                trace_execute(r, &x);
            execute_prepared(r, &x);
            return;
        }
        break;
    }
    case OPCODE_IMPORT:
        if (r->trace)
            trace_write_begin(r, "Import a piece of an SSTable", NULL, 0);
        execute_import(r, body);
        return;
    default: {
        struct request_batch b;
        err = request_decode_batch(body, r->version, &r->arena, &b, fail);
        if (err == OK) {
            if (r->trace)
                trace_batch(r, &b);
            execute_batch(r, &b);
            return;
        }
        break;
    }
    }
    request_fail(r, err);
    request_done(r);
}

static void refuse(struct session *s, const struct envelope *e, err_t err, struct bytes message)
{
    struct fail f = {.err = err, .message = message};
    session_error(s, e->version, e->stream, &f);
}

void request_handle(struct session *s, const struct envelope *e, struct bytes body)
{
    struct session_host *h = s->host;
    struct bytes payload = BYTES_NULL;
    if (e->flags & ENVELOPE_PAYLOAD && e->version >= 4) {
        struct cur c = cur_of(body);
        if (request_skip_payload(&c, NULL) != OK) {
            refuse(s, e, ERR_PROTOCOL, bytes_str("Malformed custom payload"));
            return;
        }
        payload = bytes_of(body.p, (size_t)(c.p - body.p));
        body = bytes_of(c.p, cur_left(&c));
    }
    if (s->authenticating) {
        login_handle(s, e, body);
        return;
    }
    switch (e->opcode) {
    case OPCODE_OPTIONS: handle_options(s, e); return;
    case OPCODE_STARTUP: handle_startup(s, e, body); return;
    case OPCODE_REGISTER:
        if (!s->ready)
            break;
        handle_register(s, e, body);
        return;
    case OPCODE_AUTH_RESPONSE:
        if (!s->ready)
            break;
        refuse(s, e, ERR_PROTOCOL,
               bytes_str("Unexpected message AUTH_RESPONSE: no authentication was asked for"));
        return;
    default:
        if (!s->ready)
            break;
        struct request *r = request_new(s, e);
        if ((e->flags & ENVELOPE_TRACING) | h->trace_share)
            trace_begin(r, e->flags & ENVELOPE_TRACING);
        if (payload.n)
            payload_read(r, payload);
        /* The request outlives the input buffer: everything it decodes points into its own copy. */
        dispatch(r, arena_dup(&r->arena, body.p ? body : bytes_str("")));
        return;
    }
    struct arena a;
    arena_init(&a, 256);
    refuse(s, e, ERR_PROTOCOL,
           arena_printf(&a, "Unexpected message %s, expecting STARTUP or OPTIONS",
                        opcode_name(e->opcode)));
    arena_free(&a);
}
