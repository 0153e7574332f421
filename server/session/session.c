/* Connections: bytes to envelopes and back, connection state, output. See session.h.
 *
 *   (new) ──OPTIONS──▶ (new) ──STARTUP──▶ (ready; v5: frames from here on) ──QUERY, …──▶ (ready)
 *     any ──protocol error──▶ (closing: output is sent, input is dropped) */
#include "server/session/session_priv.h"

#include <stdio.h>
#include <stdlib.h>

enum { WINDOW_FIRST = 2 };
/* Of a body before STARTUP is answered, of answers that wait until then, and of a body with a
 * password: whoever has not said who he is gets no memory. A wrong password is kept for half a
 * minute. */
enum { STRANGER_BYTES_MAX = 64 * 1024, PASSWORD_BYTES_MAX = 8 * 1024 };

void sessions_init(struct sessions *all, struct execute_host *host)
{
    *all = (struct sessions){.host = host, .burst_max = UINT32_MAX, .look_due = MONO_NEVER};
    list_init(&all->open);
    list_init(&all->starved);
    list_init(&all->paced);
    list_init(&all->paused);
    list_init(&all->output_pending);
}

/* It may be read from again. */
static void request_released(struct caller *c)
{
    session_touch_output(container_of(c, struct session, caller));
}

static void end_caller(struct caller *c)
{
    session_end(container_of(c, struct session, caller));
}

static bool is_logging_in(const struct caller *c)
{
    return container_of(c, struct session, caller)->logging_in;
}

/* Input that waits for its turn is not counted, so the client is not blamed for it. */
static size_t transfer_bytes(const struct caller *c)
{
    const struct session *s = container_of(c, struct session, caller);
    return s->over ? 0 : s->held ? output_bytes(&s->output) : s->bytes_counted;
}

static void describe(const struct caller *c, struct client_info *info)
{
    const struct session *s = container_of(c, struct session, caller);
    info->protocol_version = c->version;
    info->requests = s->requests;
    info->ready = s->ready;
    info->tls_protocol = s->tls_protocol;
    info->tls_cipher = s->tls_cipher;
}

static const struct caller_calls session_calls = {.answer = session_answer,
                                                  .released = request_released,
                                                  .checked = login_checked,
                                                  .end = end_caller,
                                                  .is_logging_in = is_logging_in,
                                                  .transfer_bytes = transfer_bytes,
                                                  .describe = describe};

struct session *session_of_request(const struct request *r)
{
    return r->caller && r->caller->calls == &session_calls
               ? container_of(r->caller, struct session, caller)
               : NULL;
}

struct session *session_open(struct sessions *all, const char *address, uint16_t port)
{
    struct execute_host *h = all->host;
    struct session *s = xcalloc(1, sizeof *s);
    caller_open(&s->caller, h, &session_calls, address, port);
    s->all = all;
    s->last_input = h->now.mono;
    s->window = WINDOW_FIRST;
    s->output_max = h->limits->output_bytes_max;
    if (s->output_max > STRANGER_BYTES_MAX)
        s->output_max = STRANGER_BYTES_MAX;
    arena_init(&s->arena, 256);
    list_init(&s->link_output);
    list_init(&s->link_starved);
    list_init(&s->link_paced);
    list_init(&s->link_paused);
    list_push_back(&all->open, &s->link);
    admission_greet(&s->caller);
    return s;
}

void session_close(struct session *s)
{
    list_remove(&s->link);
    list_remove(&s->link_output);
    list_remove(&s->link_paced);
    list_remove(&s->link_paused);
    session_sated(s);
    session_unreserve(s);
    s->caller.host->callers_bytes -= s->bytes_counted;
    caller_close(&s->caller);
    buf_free(&s->in);
    buf_free(&s->envelopes);
    buf_free(&s->scratch);
    output_free(&s->output);
    arena_free(&s->arena);
    free(s);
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
    caller_set_owner(&s->caller);
}

bool session_is_answered(const struct session *s)
{
    return s->caller.in_flight == 0;
}

bool session_is_closing(const struct session *s)
{
    return s->caller.closing;
}

bool session_is_over(const struct session *s)
{
    return s->over;
}

void session_begin(struct session *s)
{
    s->ready = true;
    admission_know(&s->caller);
    s->output_max = s->caller.host->limits->output_bytes_max;
}

void session_end(struct session *s)
{
    s->caller.closing = s->over = true;
    session_touch_output(s);
}

/* Behind what may not begin yet a little more is read: there may be a heartbeat. */
bool session_wants_input(const struct session *s)
{
    return !s->caller.closing && output_bytes(&s->output) < s->output_max &&
           !(s->held && s->in.n + s->envelopes.n >= SESSION_INPUT_KEEP);
}

/* Whole requests that may not begin yet do not count, as they wait for this very memory: they are
 * hardly more than what one read brought. */
static void count_bytes(struct session *s)
{
    size_t input = s->in.n + s->envelopes.n;
    if (__builtin_expect(input != 0 || s->reserved != 0, 0)) {
        size_t given = session_memory_of(s->caller.host, s->reserved);
        input = s->held ? 0 : input;
        input = input > given ? input : given;
    }
    size_t now = output_bytes(&s->output) + input;
    s->caller.host->callers_bytes += now - s->bytes_counted;
    s->bytes_counted = now;
    execute_give_back(s->caller.host);
}

void session_touch_output(struct session *s)
{
    count_bytes(s);
    if (list_empty(&s->link_output))
        list_push_back(&s->all->output_pending, &s->link_output);
}

struct session *session_next_output(struct sessions *all)
{
    if (list_empty(&all->output_pending))
        return list_empty(&all->starved) ? NULL : session_next_starved(all);
    struct session *s = container_of(all->output_pending.next, struct session, link_output);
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
    s->caller.moved_bytes += n;
    s->caller.drained += output_sent(&s->output, n);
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
    s->caller.host->counters.errors++;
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
    s->caller.closing = true;
}

static bool is_known(uint8_t version)
{
    return version >= PROTOCOL_VERSION_MIN && version <= PROTOCOL_VERSION_BETA;
}

static uint32_t body_bytes_max(const struct session *s, const struct envelope *e)
{
    return s->ready                            ? s->caller.host->limits->frame_bytes_max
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
    if (s->caller.version && e->version != s->caller.version) {
        close_with(s, s->caller.version, e->stream, ERR_PROTOCOL,
                   "Invalid message version. Got %u/v%u but previous messages on this connection "
                   "had version %u/v%u",
                   e->version, e->version, s->caller.version, s->caller.version);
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
    s->caller.host->counters.requests++;
    if (!(e->flags & ENVELOPE_COMPRESSED) || s->framing) {
        session_dispatch(s, e, body);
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
        session_dispatch(s, e, buf_bytes(&plain));
    buf_free(&plain);
}

/* It is answered without having been looked at. */
static void refuse(struct session *s, const struct envelope *e)
{
    uint32_t max = s->caller.host->limits->frame_bytes_max;
    struct arena a;
    arena_init(&a, 256);
    struct fail f = {.arena = &a};
    err_t err;
    s->requests++;
    s->caller.host->counters.requests++;
    if (e->length > max) {
        err = fail_set(&f, ERR_INVALID,
                       "Request is too big: length %u exceeds maximum allowed length %u. "
                       "See native_transport_max_frame_size.",
                       e->length, max);
    } else if (s->rate_met) {
        s->caller.host->counters.overloaded++;
        err =
            fail_set(&f, ERR_OVERLOADED,
                     "Request breached global limit of %u requests/second. Server is currently in "
                     "an overloaded state and cannot accept more requests.",
                     s->rate_met);
    } else {
        admission_note_refusal(s->caller.host);
        err = fail_set(&f, ERR_OVERLOADED,
                       "Requests in flight have reached their memory limit "
                       "(native_transport_max_request_data_in_flight); retry later");
    }
    (void)err;
    session_error(s, e->version, e->stream, &f);
    arena_free(&a);
}

static void refuse_input(struct session *s)
{
    admission_note_refusal(s->caller.host);
    close_with(s, s->caller.version ? s->caller.version : PROTOCOL_VERSION_MAX, 0, ERR_OVERLOADED,
               "Too many bytes of unfinished requests on this shard");
}

/* Most requests are small, have small answers and come whole, when there is room for much more. */
static inline bool may_begin_at_once(const struct session *s, const struct envelope *e, bool whole)
{
    const struct execute_host *h = s->caller.host;
    const struct request_limits *l = h->limits;
    size_t memory = h->requests_bytes + h->callers_bytes + e->length;
    return whole && e->length <= SESSION_INPUT_KEEP && s->answer_bytes <= SESSION_INPUT_KEEP &&
           s->caller.in_flight < s->window && s->caller.in_flight < l->requests_max &&
           output_bytes(&s->output) < s->output_max && memory <= h->leased_bytes &&
           memory <= l->memory_bytes_max && list_empty(&s->all->starved) &&
           s->starved_since.us == 0 && !s->caller.paced;
}

static inline enum admission admit(struct session *s, const struct envelope *e, bool whole)
{
    if (__builtin_expect(s->burst == s->all->burst_max, 0) && whole) {
        if (list_empty(&s->link_paused))
            list_push_back(&s->all->paused, &s->link_paused);
        s->held = true;
        return ADMISSION_LATER;
    }
    if (__builtin_expect(may_begin_at_once(s, e, whole), 1))
        return ADMISSION_YES;
    return e->length > s->caller.host->limits->frame_bytes_max ? ADMISSION_NO
                                                               : session_admit(s, e, whole);
}

/* Handles whole envelopes at the front of in; returns how many bytes. Stops where framing begins
 * (after STARTUP of v5). */
static size_t take_envelopes(struct session *s, struct bytes in)
{
    size_t at = s->discard < in.n ? s->discard : in.n;
    bool framing = s->framing;
    s->discard -= at;
    s->held = s->crowded = false;
    while (!s->caller.closing && s->framing == framing && in.n - at >= 1) {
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
            s->burst++;
            handle(s, &e, bytes_of(in.p + at + ENVELOPE_HEADER_BYTES, e.length));
        }
        if (__builtin_expect(s->reserved != 0, 0))
            session_unreserve(s);
        at += ENVELOPE_HEADER_BYTES + e.length;
    }
    return s->caller.closing ? in.n : at;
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
    /* What an earlier frame left behind, when the session did not want input. The session may still
     * be held for a heartbeat that has been answered since. */
    if (s->envelopes.n || s->held)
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
            close_with(s, s->caller.version, 0, err, "%.*s", BYTES_FMT(f.message));
        arena_free(&a);
        if (err != OK || used == 0)
            break;
        at += used;
        size_t n = 0;
        if (self_contained && s->envelopes.n == 0) {
            n = take_envelopes(s, payload);
            if (n != payload.n && !s->held && !s->caller.closing)
                close_with(s, s->caller.version, 0, ERR_PROTOCOL,
                           "A self-contained frame must hold whole messages");
            if (n == payload.n)
                continue;
        }
        /* A large envelope in several frames: its length is checked as soon as the header is there,
         * so this buffer is bounded. */
        buf_put_bytes(&s->envelopes, bytes_skip(payload, n));
        take_joined(s);
    }
    return s->caller.closing ? in.n : at;
}

static size_t take_input(struct session *s, struct bytes in)
{
    size_t at = 0, n;
    if (list_empty(&s->link_paused))
        s->burst = 0;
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
    while (!s->caller.closing && output_bytes(&s->output) < s->output_max &&
           kept->n - from >= ENVELOPE_HEADER_BYTES) {
        struct envelope e = envelope_decode(kept->p + from);
        size_t n = ENVELOPE_HEADER_BYTES + (size_t)e.length;
        /* Seen to when its turn comes */
        if (e.version != s->caller.version || e.response || kept->n - from < n)
            break;
        if (e.opcode == OPCODE_OPTIONS) {
            s->requests++;
            s->caller.host->counters.requests++;
            session_dispatch(s, &e, bytes_str(""));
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
    struct execute_host *h = s->caller.host;
    if (s->held && !s->logging_in)
        answer_heartbeats(s, s->framing ? &s->envelopes : &s->in);
    else if (s->in.n + s->envelopes.n == 0)
        session_sated(s);
    count_bytes(s);
    /* Frames that are not whole yet have no memory of their own. */
    if (!s->caller.closing && !s->held && s->reserved == 0 &&
        s->in.n + s->envelopes.n > SESSION_INPUT_KEEP &&
        h->callers_bytes > h->limits->memory_bytes_max)
        refuse_input(s);
}

void session_receive(struct session *s, struct bytes in)
{
    if (s->caller.closing)
        return;
    s->last_input = s->caller.host->now.mono;
    s->caller.moved_bytes += in.n;
    if (s->in.n == 0) {
        size_t n = take_input(s, in);
        if (n < in.n && !s->caller.closing)
            buf_put_bytes(&s->in, bytes_skip(in, n));
        check_kept(s);
        return;
    }
    buf_put_bytes(&s->in, in);
    session_resume(s);
}

void session_resume(struct session *s)
{
    if (s->caller.closing || (s->in.n == 0 && s->envelopes.n == 0))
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

void sessions_continue(struct sessions *all)
{
    const struct list *last = all->paused.prev;
    for (bool more = sessions_have_paused(all); more;) {
        struct session *s = container_of(all->paused.next, struct session, link_paused);
        more = &s->link_paused != last;
        list_remove(&s->link_paused);
        session_resume(s);
    }
}

void sessions_tick(struct sessions *all)
{
    struct execute_host *h = all->host;
    session_look(all);
    if (!list_empty(&all->starved))
        admission_note_waiting(h);
    if (h->limits->idle_timeout_us <= 0)
        return;
    list_for_each(it, &all->open)
    {
        struct session *s = container_of(it, struct session, link);
        if (s->caller.in_flight || s->caller.closing ||
            s->last_input.us + h->limits->idle_timeout_us > h->now.mono.us)
            continue;
        s->caller.closing = true; /* once the client has read what it was answered */
        session_touch_output(s);
    }
}
