/* The messages of a connection: its own (OPTIONS, STARTUP, REGISTER) are answered here, the others
 * are decoded and handed to server/execute. */
#include "server/session/session_priv.h"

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
    const struct execute_host *h = s->caller.host;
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
    put_option(out, &count, "HELENUS_IMPORT_CHECK", bytes_str("1"));
    put_option(out, &count, "HELENUS_IMPORT_REFUSALS", bytes_str("1"));
    put_option(out, &count, "HELENUS_IMPORT_ITEM", bytes_str("1"));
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
    if (s->all->shard_aware_port)
        put_option(out, &count,
                   s->tls_protocol ? "SCYLLA_SHARD_AWARE_PORT_SSL" : "SCYLLA_SHARD_AWARE_PORT",
                   arena_printf(&a, "%u", s->all->shard_aware_port));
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
    s->caller.throws = bytes_equal_str(string_map_get(&options, "THROW_ON_OVERLOAD"), "1");
    s->compression = c;
    s->caller.version = e->version;
    s->caller.driver_name = arena_dup(&s->arena, string_map_get(&options, "DRIVER_NAME"));
    s->caller.driver_version = arena_dup(&s->arena, string_map_get(&options, "DRIVER_VERSION"));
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
    if (s->ready || login_check_startup(s, &fail) != OK || startup(s, e, body, &a, &fail) != OK) {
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

/* A large message, or one whose answer will be large, is given more memory than its own. */
static __attribute__((noinline)) struct request *large_request(struct session *s, size_t length)
{
    size_t bytes = s->reserved ? session_memory_of(s->caller.host, length)
                               : length + session_expected_bytes(s);
    struct request *r = request_new(&s->caller, bytes);
    r->bytes_ahead = bytes - length;
    r->large_bytes = s->reserved;
    s->reserved = 0;
    return r;
}

inline struct request *session_request(struct session *s, const struct envelope *e)
{
    struct request *r = __builtin_expect(s->reserved || session_expected_bytes(s), 0)
                            ? large_request(s, e->length)
                            : request_new(&s->caller, e->length);
    r->tag = e->stream;
    return r;
}

/* IMPORT is a request of Helenus's own, which SUPPORTED announces as HELENUS_IMPORT:
 *
 *   body = [consistency], keyspace [string], table [string], the piece to the end
 *
 * If SUPPORTED has HELENUS_IMPORT_CHECK, the consistency may be IMPORT_CHECK. The piece is then
 * replaced by the oldest timestamp of the files, as a [long]: see execute_import_check().
 * If it has HELENUS_IMPORT_REFUSALS, the piece may list refusals (cql/sstable/piece.h).
 * If it has HELENUS_IMPORT_ITEM, the consistency may be IMPORT_ITEM: see execute_import_item(). */
static err_t start_import(struct request *r, struct bytes body)
{
    struct cur c = cur_of(body);
    uint16_t consistency = cur_be16(&c);
    struct bytes keyspace = wire_string(&c), table = wire_string(&c);
    int64_t oldest_us = consistency == IMPORT_CHECK ? (int64_t)cur_be64(&c) : 0;
    if (!cur_ok(&c))
        return fail_set(&r->fail, ERR_PROTOCOL, "Malformed IMPORT message");
    if (consistency == IMPORT_CHECK)
        execute_import_check(r, keyspace, table, (struct wall_us){oldest_us});
    else if (consistency == IMPORT_ITEM)
        execute_import_item(r, keyspace, table, bytes_of(c.p, cur_left(&c)));
    else
        execute_import(r, consistency, keyspace, table, bytes_of(c.p, cur_left(&c)));
    return OK;
}

/* Returns an error if the body is malformed. Otherwise r is the executor's from now on. */
static err_t start(struct request *r, const struct envelope *e, struct bytes body)
{
    switch (e->opcode) {
    case OPCODE_QUERY: {
        struct request_query q;
        TRY(request_decode_query(body, e->version, &r->arena, &q, &r->fail));
        r->knows_columns = (q.params.flags & QUERY_SKIP_METADATA) != 0;
        execute_query(r, &q);
        return OK;
    }
    case OPCODE_PREPARE: {
        struct request_prepare p;
        TRY(request_decode_prepare(body, e->version, &p, &r->fail));
        execute_prepare(r, &p);
        return OK;
    }
    case OPCODE_EXECUTE: {
        struct request_execute x;
        TRY(request_decode_execute(body, e->version, &r->arena, &x, &r->fail));
        r->knows_columns = (x.params.flags & QUERY_SKIP_METADATA) != 0;
        execute_prepared(r, &x);
        return OK;
    }
    case OPCODE_IMPORT: return start_import(r, body);
    default: {
        struct request_batch b;
        TRY(request_decode_batch(body, e->version, &r->arena, &b, &r->fail));
        execute_batch(r, &b);
        return OK;
    }
    }
}

static void refuse(struct session *s, const struct envelope *e, err_t err, struct bytes message)
{
    struct fail f = {.err = err, .message = message};
    session_error(s, e->version, e->stream, &f);
}

void session_dispatch(struct session *s, const struct envelope *e, struct bytes body)
{
    struct execute_host *h = s->caller.host;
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
        struct request *r = session_request(s, e);
        if ((e->flags & ENVELOPE_TRACING) | h->trace_share)
            trace_begin(r, e->flags & ENVELOPE_TRACING);
        if (payload.n)
            payload_read(r, payload);
        /* The request outlives the input buffer: everything it decodes points into its own copy. */
        err_t err = start(r, e, arena_dup(&r->arena, body.p ? body : bytes_str("")));
        if (err != OK)
            execute_fail(r, err);
        return;
    }
    struct arena a;
    arena_init(&a, 256);
    refuse(s, e, ERR_PROTOCOL,
           arena_printf(&a, "Unexpected message %s, expecting STARTUP or OPTIONS",
                        opcode_name(e->opcode)));
    arena_free(&a);
}
