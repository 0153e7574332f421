/* Connections: bytes to envelopes and back, connection state, output. See session.h.
 *
 *   (new) ──OPTIONS──▶ (new) ──STARTUP──▶ (ready; v5: frames from here on) ──QUERY, …──▶ (ready)
 *     any ──protocol error──▶ (closing: output is sent, input is dropped) */
#include "server/coord/window.h"
#include "server/session/denylist.h"
#include "server/session/rates.h"
#include "server/session/session_priv.h"

#include <stdio.h>
#include <stdlib.h>

enum { WINDOW_FIRST = 2 };
/* Of a body before STARTUP is answered, of answers that wait until then, and of a body with a
 * password: whoever has not said who he is gets no memory. A wrong password is kept for half a
 * minute. */
enum { STRANGER_BYTES_MAX = 64 * 1024, PASSWORD_BYTES_MAX = 8 * 1024 };

void session_host_init(struct session_host *h, uint16_t shard, const struct topology *t,
                       const struct session_limits *limits, struct view *view, uint64_t seed,
                       struct message_queue *out)
{
    h->shard = shard;
    h->topology = t;
    h->limits = limits;
    h->schema = view->schema;
    h->logs = (struct change_logs){view->schema, view->streams};
    h->out = out;
    h->spares_due = h->look_due = MONO_NEVER;
    prng_init(&h->random, seed);
    h->coord.self = shard;
    h->coord.topology = t;
    h->coord.view = view_ref(view);
    h->coord.random = &h->random;
    h->coord.latency = latency_new(seed);
    h->prepared.seed = prng_u64(&h->random);
    h->timeuuid.clock_seq_node = (prng_u64(&h->random) & 0x3fffffffffffffff) | 0x8000010000000000;
    h->coord.clock_seq_node = (prng_u64(&h->random) & 0x3fffffffffffffff) | 0x8000010000000000;
    list_init(&h->sessions);
    list_init(&h->starved);
    list_init(&h->paced);
    list_init(&h->strangers);
    list_init(&h->output_pending);
    list_init(&h->requests);
    list_init(&h->free_requests);
    list_init(&h->prepared_lru);
}

void session_host_free(struct session_host *h)
{
    ensure(list_empty(&h->sessions) && h->requests_count == 0);
    list_for_each_safe(it, tmp, &h->free_requests)
    {
        request_free(container_of(it, struct request, link));
    }
    list_for_each_safe(it, tmp, &h->prepared_lru)
        prepared_free(h, container_of(it, struct prepared, lru));
    map_free(&h->prepared);
    buf_free(&h->audited);
    coord_spares_free(&h->spares);
    while (h->spare_rows_count)
        buf_free(&h->spare_rows[--h->spare_rows_count]);
    loss_log_free(h);
    slow_log_free(h);
    denylist_unref(h->denylist);
    latency_free(h->coord.latency);
    windows_free(&h->coord);
    tables_metrics_free(&h->coord.tables);
    view_unref(h->coord.view);
}

struct session *session_open(struct session_host *h, const char *address, uint16_t port)
{
    struct session *s = calloc(1, sizeof *s);
    ensure(s != NULL);
    s->host = h;
    s->id = ++h->next_session_id;
    snprintf(s->address, sizeof s->address, "%s", address);
    s->port = port;
    s->last_input = h->now.mono;
    s->window = WINDOW_FIRST;
    s->output_max = h->limits->output_bytes_max;
    if (s->output_max > STRANGER_BYTES_MAX)
        s->output_max = STRANGER_BYTES_MAX;
    arena_init(&s->arena, 256);
    list_init(&s->link_output);
    list_init(&s->link_starved);
    list_init(&s->link_paced);
    list_push_back(&h->sessions, &s->link);
    h->sessions_count++;
    list_init(&s->link_stranger);
    s->guarded = h->access && h->access->guardrails && h->access->guardrails->any;
    rates_follow(s);
    if (h->access && h->access->authenticates)
        login_opened(s);
    return s;
}

static void session_free(struct session *s)
{
    buf_free(&s->in);
    buf_free(&s->envelopes);
    buf_free(&s->scratch);
    output_free(&s->output);
    arena_free(&s->arena);
    free((void *)s->keyspace.p);
    free(s);
}

void session_close(struct session *s)
{
    struct session_host *h = s->host;
    list_remove(&s->link);
    list_remove(&s->link_output);
    list_remove(&s->link_paced);
    session_sated(s);
    session_unreserve(s);
    rates_leave(s);
    login_known(s);
    h->sessions_count--;
    h->sessions_bytes -= s->bytes_counted;
    heard_free(s);
    session_host_give_back(h);
    request_orphan(s);
    session_free(s);
}

void session_set_driver(struct session *s, void *driver)
{
    s->driver = driver;
}

void *session_driver(const struct session *s)
{
    return s->driver;
}

void session_set_tls(struct session *s, const char *protocol, const char *cipher)
{
    s->tls_protocol = protocol;
    s->tls_cipher = cipher;
}

void session_set_owner(struct session *s)
{
    s->role = ROLE_OWNER;
    s->role_name = bytes_str("owner");
    s->guarded = false;
    rates_follow(s);
    login_known(s);
}

bool session_is_answered(const struct session *s)
{
    return s->in_flight == 0;
}

bool session_is_closing(const struct session *s)
{
    return s->closing;
}

bool session_is_over(const struct session *s)
{
    return s->over;
}

void session_begin(struct session *s)
{
    s->ready = true;
    s->output_max = s->host->limits->output_bytes_max;
}

void session_end(struct session *s)
{
    s->closing = s->over = true;
    session_touch_output(s);
}

/* Behind what may not begin yet a little more is read: there may be a heartbeat. */
bool session_wants_input(const struct session *s)
{
    return !s->closing && output_bytes(&s->output) < s->output_max &&
           !(s->held && s->in.n + s->envelopes.n >= SESSION_INPUT_KEEP);
}

/* Whole requests that may not begin yet do not count, as they wait for this very memory: they are
 * hardly more than what one read brought. */
static void count_bytes(struct session *s)
{
    size_t input = s->in.n + s->envelopes.n;
    if (__builtin_expect(input != 0 || s->reserved != 0, 0)) {
        input = s->held ? 0 : input;
        input = input > s->reserved ? input : s->reserved;
    }
    size_t now = output_bytes(&s->output) + input;
    s->host->sessions_bytes += now - s->bytes_counted;
    s->bytes_counted = now;
    session_host_give_back(s->host);
}

void session_touch_output(struct session *s)
{
    count_bytes(s);
    if (list_empty(&s->link_output))
        list_push_back(&s->host->output_pending, &s->link_output);
}

struct session *session_next_output(struct session_host *h)
{
    if (list_empty(&h->output_pending))
        return session_next_starved(h);
    struct session *s = container_of(h->output_pending.next, struct session, link_output);
    list_remove(&s->link_output);
    return s;
}

struct buf *session_envelopes(struct session *s)
{
    return s->framing ? &s->output.unframed : &s->output.last;
}

struct bytes session_output(struct session *s)
{
    return output_next(&s->output, s->compression == COMPRESSION_LZ4);
}

void session_sent(struct session *s, size_t n)
{
    s->drained += output_sent(&s->output, n);
    count_bytes(s);
}

/* A response of the server outside any request. v5 framing may not have begun yet: see
 * session_envelopes(). */
void session_error(struct session *s, uint8_t version, int16_t stream, const struct fail *f)
{
    struct buf *out = session_envelopes(s);
    size_t at = envelope_begin(out, version, 0, stream, OPCODE_ERROR, true);
    response_put_error(out, f, version);
    envelope_end(out, at);
    s->host->counters.errors++;
    session_touch_output(s);
}

/* Protocol v1 and v2 had a header of 8 bytes with a stream of one: such a client must be able to
 * read the refusal. */
static void error_old_header(struct session *s, uint8_t version, int16_t stream,
                             const struct fail *f)
{
    struct buf *out = &s->output.last;
    buf_u8(out, version | ENVELOPE_RESPONSE);
    buf_u8(out, 0);
    buf_u8(out, (uint8_t)stream);
    buf_u8(out, OPCODE_ERROR);
    size_t at = out->n;
    buf_be32(out, 0);
    response_put_error(out, f, version);
    store_be32(out->p + at, (uint32_t)(out->n - at - 4));
    session_touch_output(s);
}

static void close_with(struct session *s, uint8_t version, int16_t stream, err_t err,
                       const char *fmt, ...) __attribute__((format(printf, 5, 6)));
static void close_with(struct session *s, uint8_t version, int16_t stream, err_t err,
                       const char *fmt, ...)
{
    char text[256];
    va_list args;
    va_start(args, fmt);
    int n = vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    struct fail f = {.err = err,
                     .message = bytes_of(text, n < (int)sizeof text ? (size_t)n : sizeof text - 1)};
    if (version == 1 || version == 2)
        error_old_header(s, version, stream, &f);
    else
        session_error(s, version, stream, &f);
    s->closing = true;
}

static bool is_known(uint8_t version)
{
    return version >= PROTOCOL_VERSION_MIN && version <= PROTOCOL_VERSION_BETA;
}

static uint32_t body_bytes_max(const struct session *s, const struct envelope *e)
{
    return s->ready                            ? s->host->limits->frame_bytes_max
           : e->opcode == OPCODE_AUTH_RESPONSE ? PASSWORD_BYTES_MAX
                                               : STRANGER_BYTES_MAX;
}

/* Checks what must hold before a body is waited for. False: the session is closing. */
static bool check_header(struct session *s, const struct envelope *e)
{
    uint8_t known = is_known(e->version) ? e->version : 0;
    uint8_t answer = known                                ? known
                     : e->version == 1 || e->version == 2 ? e->version
                                                          : PROTOCOL_VERSION_MAX;
    if (!known) {
        /* The words decide: the Python driver steps down only on "unsupported protocol version".
         * Headers before v3 have a stream of one byte. */
        int16_t stream = e->version < PROTOCOL_VERSION_MIN ? e->stream >> 8 : e->stream;
        close_with(s, answer, stream, ERR_PROTOCOL,
                   "Invalid or unsupported protocol version (%u); supported versions are (3/v3, "
                   "4/v4, 5/v5, 6/v6-beta)",
                   e->version);
        return false;
    }
    if (e->version == PROTOCOL_VERSION_BETA && !(e->flags & ENVELOPE_BETA)) {
        close_with(s, answer, e->stream, ERR_PROTOCOL,
                   "Beta version of the protocol used (6/v6-beta), but USE_BETA flag is unset");
        return false;
    }
    if (e->response) {
        const char *name = opcode_name(e->opcode);
        close_with(s, answer, 0, ERR_PROTOCOL,
                   "Wrong protocol direction (expected REQUEST, got RESPONSE) for opcode %u (%s)",
                   e->opcode, name ? name : "unknown");
        return false;
    }
    if (s->version && e->version != s->version) {
        close_with(s, s->version, e->stream, ERR_PROTOCOL,
                   "Invalid message version. Got %u/v%u but previous messages on this connection "
                   "had version %u/v%u",
                   e->version, e->version, s->version, s->version);
        return false;
    }
    if (e->length > INT32_MAX || (!s->ready && e->length > body_bytes_max(s, e))) {
        close_with(s, answer, e->stream, ERR_PROTOCOL,
                   "Request is too big: length %u exceeds maximum allowed length %u", e->length,
                   body_bytes_max(s, e));
        return false;
    }
    if (!opcode_name(e->opcode)) {
        close_with(s, answer, 0, ERR_PROTOCOL, "Unknown opcode %u", e->opcode);
        return false;
    }
    if (!opcode_is_request(e->opcode)) {
        close_with(s, answer, 0, ERR_PROTOCOL,
                   "Wrong protocol direction (expected REQUEST, got RESPONSE) for opcode %u (%s)",
                   e->opcode, opcode_name(e->opcode));
        return false;
    }
    return true;
}

static void handle(struct session *s, const struct envelope *e, struct bytes body)
{
    s->requests++;
    s->host->counters.requests++;
    if (!(e->flags & ENVELOPE_COMPRESSED) || s->framing) {
        request_handle(s, e, body);
        return;
    }
    struct buf plain = {0};
    err_t err = s->compression == COMPRESSION_NONE
                    ? ERR_PROTOCOL
                    : compression_inflate(s->compression, body, body_bytes_max(s, e), &plain);
    if (err != OK)
        close_with(s, e->version, e->stream, ERR_PROTOCOL,
                   s->compression == COMPRESSION_NONE
                       ? "Received a compressed message but no compression was negotiated"
                       : "Cannot decompress the message");
    else
        request_handle(s, e, buf_bytes(&plain));
    buf_free(&plain);
}

/* It is answered without having been looked at. */
static void refuse(struct session *s, const struct envelope *e)
{
    uint32_t max = s->host->limits->frame_bytes_max;
    struct arena a;
    arena_init(&a, 256);
    struct fail f = {.arena = &a};
    err_t err;
    s->requests++;
    s->host->counters.requests++;
    if (e->length > max) {
        err = fail_set(&f, ERR_INVALID,
                       "Request is too big: length %u exceeds maximum allowed length %u. "
                       "See native_transport_max_frame_size.",
                       e->length, max);
    } else if (s->rate_met) {
        s->host->counters.overloaded++;
        err =
            fail_set(&f, ERR_OVERLOADED,
                     "Request breached global limit of %u requests/second. Server is currently in "
                     "an overloaded state and cannot accept more requests.",
                     s->rate_met);
    } else {
        s->host->counters.overloaded++;
        err = fail_set(&f, ERR_OVERLOADED,
                       "Requests in flight take all the memory that they may "
                       "(native_transport_max_request_data_in_flight); retry later");
    }
    (void)err;
    session_error(s, e->version, e->stream, &f);
    arena_free(&a);
}

void session_refuse_input(struct session *s)
{
    s->host->counters.overloaded++;
    close_with(s, s->version ? s->version : PROTOCOL_VERSION_MAX, 0, ERR_OVERLOADED,
               "Too many bytes of unfinished requests on this shard");
}

/* Most requests are small and come whole, when there is room for much more. */
static inline bool may_begin_at_once(const struct session *s, const struct envelope *e, bool whole)
{
    const struct session_host *h = s->host;
    const struct session_limits *l = h->limits;
    size_t memory = h->requests_bytes + h->sessions_bytes + e->length;
    return whole && e->length <= SESSION_INPUT_KEEP && s->in_flight < s->window &&
           s->in_flight < l->requests_max && output_bytes(&s->output) < s->output_max &&
           memory <= h->leased_bytes && memory <= l->memory_bytes_max && list_empty(&h->starved) &&
           s->starved_since.us == 0 && !s->paced;
}

static inline enum admission admit(struct session *s, const struct envelope *e, bool whole)
{
    if (__builtin_expect(may_begin_at_once(s, e, whole), 1))
        return ADMISSION_YES;
    return e->length > s->host->limits->frame_bytes_max ? ADMISSION_NO : session_admit(s, e, whole);
}

/* Handles whole envelopes at the front of in; returns how many bytes. Stops where framing begins
 * (after STARTUP of v5). */
static size_t take_envelopes(struct session *s, struct bytes in)
{
    size_t at = s->discard < in.n ? s->discard : in.n;
    bool framing = s->framing;
    s->discard -= at;
    s->held = s->crowded = false;
    while (!s->closing && s->framing == framing && in.n - at >= 1) {
        struct envelope e;
        if (in.n - at < ENVELOPE_HEADER_BYTES) {
            /* A version that is not ours may have a shorter header: answer on what there is. */
            uint8_t version = in.p[at] & 0x7f;
            if (is_known(version))
                break;
            e = (struct envelope){.version = version};
            if (in.n - at >= 4)
                e.stream = (int16_t)load_be16(in.p + at + 2);
            check_header(s, &e);
            break;
        }
        e = envelope_decode(in.p + at);
        if (!check_header(s, &e))
            break;
        bool whole = in.n - at - ENVELOPE_HEADER_BYTES >= e.length;
        enum admission a = admit(s, &e, whole);
        if (a == ADMISSION_NO) {
            refuse(s, &e);
            if (!whole) { /* the rest of it is read over as it comes */
                s->discard = ENVELOPE_HEADER_BYTES + (size_t)e.length - (in.n - at);
                return in.n;
            }
        } else if (a == ADMISSION_LATER || !whole) {
            break;
        } else {
            handle(s, &e, bytes_of(in.p + at + ENVELOPE_HEADER_BYTES, e.length));
        }
        if (__builtin_expect(s->reserved != 0, 0))
            session_unreserve(s);
        at += ENVELOPE_HEADER_BYTES + e.length;
    }
    return s->closing ? in.n : at;
}

static void take_joined(struct session *s)
{
    size_t n = take_envelopes(s, buf_bytes(&s->envelopes));
    if (n)
        memmove(s->envelopes.p, s->envelopes.p + n, s->envelopes.n - n);
    s->envelopes.n -= n;
    s->looked_ahead -= s->looked_ahead < n ? s->looked_ahead : n;
    if (s->envelopes.n == 0 && s->envelopes.cap > SESSION_INPUT_KEEP)
        buf_free(&s->envelopes);
}

static size_t take_frames(struct session *s, struct bytes in)
{
    size_t at = 0;
    /* What an earlier frame left behind, when the session did not want input. */
    if (s->envelopes.n)
        take_joined(s);
    while (session_wants_input(s)) {
        size_t used;
        struct bytes payload;
        bool self_contained;
        struct arena a;
        arena_init(&a, 0);
        struct fail f = {.arena = &a};
        err_t err = frame_decode(bytes_skip(in, at), s->compression == COMPRESSION_LZ4, &s->scratch,
                                 &used, &payload, &self_contained, &f);
        if (err != OK)
            close_with(s, s->version, 0, err, "%.*s", BYTES_FMT(f.message));
        arena_free(&a);
        if (err != OK || used == 0)
            break;
        at += used;
        size_t n = 0;
        if (self_contained && s->envelopes.n == 0) {
            n = take_envelopes(s, payload);
            if (n != payload.n && !s->held && !s->closing)
                close_with(s, s->version, 0, ERR_PROTOCOL,
                           "A self-contained frame must hold whole messages");
            if (n == payload.n)
                continue;
        }
        /* A large envelope in several frames: its length is checked as soon as the header is there,
         * so this buffer is bounded. */
        buf_put_bytes(&s->envelopes, bytes_skip(payload, n));
        take_joined(s);
    }
    return s->closing ? in.n : at;
}

static size_t take_input(struct session *s, struct bytes in)
{
    size_t at = 0, n;
    do {
        struct bytes rest = bytes_skip(in, at);
        n = s->framing ? take_frames(s, rest) : take_envelopes(s, rest);
        at += n;
    } while (n > 0 && at < in.n && session_wants_input(s));
    return at;
}

/* OPTIONS are how drivers find out whether the node is there: they are answered however long what
 * came before them has to wait. */
static void answer_heartbeats(struct session *s, struct buf *kept)
{
    size_t from = s->looked_ahead, to = from;
    while (!s->closing && output_bytes(&s->output) < s->output_max &&
           kept->n - from >= ENVELOPE_HEADER_BYTES) {
        struct envelope e = envelope_decode(kept->p + from);
        size_t n = ENVELOPE_HEADER_BYTES + (size_t)e.length;
        /* Seen to when its turn comes */
        if (e.version != s->version || e.response || kept->n - from < n)
            break;
        if (e.opcode == OPCODE_OPTIONS) {
            s->requests++;
            s->host->counters.requests++;
            request_handle(s, &e, bytes_str(""));
        } else {
            if (to != from)
                memmove(kept->p + to, kept->p + from, n);
            to += n;
        }
        from += n;
    }
    if (to != from)
        memmove(kept->p + to, kept->p + from, kept->n - from);
    kept->n -= from - to;
    s->looked_ahead = to;
}

/* Looks at the input that is kept: what was not taken, or not yet. */
static void check_kept(struct session *s)
{
    struct session_host *h = s->host;
    if (s->held && !s->logging_in)
        answer_heartbeats(s, s->framing ? &s->envelopes : &s->in);
    else if (s->in.n + s->envelopes.n == 0)
        session_sated(s);
    count_bytes(s);
    /* Frames that are not whole yet have no memory of their own. */
    if (!s->closing && !s->held && s->reserved == 0 &&
        s->in.n + s->envelopes.n > SESSION_INPUT_KEEP &&
        h->sessions_bytes > h->limits->memory_bytes_max)
        session_refuse_input(s);
}

void session_receive(struct session *s, struct bytes in)
{
    if (s->closing)
        return;
    s->last_input = s->host->now.mono;
    if (s->in.n == 0) {
        size_t n = take_input(s, in);
        if (n < in.n && !s->closing)
            buf_put_bytes(&s->in, bytes_skip(in, n));
        check_kept(s);
        return;
    }
    buf_put_bytes(&s->in, in);
    session_resume(s);
}

void session_resume(struct session *s)
{
    if (s->closing || (s->in.n == 0 && s->envelopes.n == 0))
        return;
    size_t n = take_input(s, buf_bytes(&s->in));
    if (n)
        memmove(s->in.p, s->in.p + n, s->in.n - n);
    s->in.n -= n;
    if (!s->framing)
        s->looked_ahead -= s->looked_ahead < n ? s->looked_ahead : n;
    if (s->in.n == 0)
        buf_free(&s->in);
    check_kept(s);
}

void session_set_keyspace(struct session *s, struct bytes keyspace)
{
    if (bytes_equal(s->keyspace, keyspace) && !bytes_is_null(s->keyspace))
        return;
    free((void *)s->keyspace.p);
    uint8_t *p = malloc(keyspace.n + 1);
    ensure(p != NULL);
    memcpy(p, keyspace.p, keyspace.n);
    s->keyspace = bytes_of(p, keyspace.n);
}

void session_list(struct session_host *h, void (*row)(void *ctx, const struct session_info *i),
                  void *ctx)
{
    list_for_each(it, &h->sessions)
    {
        struct session *s = container_of(it, struct session, link);
        row(ctx, &(struct session_info){.address = s->address,
                                        .port = s->port,
                                        .driver_name = s->driver_name,
                                        .driver_version = s->driver_version,
                                        .keyspace = s->keyspace,
                                        .role = s->role_name,
                                        .protocol_version = s->version,
                                        .requests = s->requests,
                                        .ready = s->ready,
                                        .tls_protocol = s->tls_protocol,
                                        .tls_cipher = s->tls_cipher});
    }
}
