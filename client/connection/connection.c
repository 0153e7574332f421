/* Streams, framing and the way of a request and of its answer: see connection.h; negotiation is in
 * startup.c.
 *
 * A request takes a stream id, is written where it will be sent from, and costs no allocation once
 * the buffers have grown. What comes in is read where it lies: only what a read cut in two is
 * copied, and just as much of it as completes the frame or envelope. */
#include "client/connection/connection_priv.h"

#include <stdio.h>
#include <stdlib.h>

static const char *dup_string(struct arena *a, const char *s)
{
    return s ? arena_cstr(a, bytes_str(s)) : NULL;
}

struct connection *connection_new(const struct connection_options *options,
                                  struct connection_owner owner)
{
    struct connection *c = xcalloc(1, sizeof *c);
    arena_init(&c->arena, 0);
    c->options = *options;
    c->options.username = arena_dup(&c->arena, options->username);
    c->options.password = arena_dup(&c->arena, options->password);
    c->options.driver_name = dup_string(&c->arena, options->driver_name);
    c->options.driver_version = dup_string(&c->arena, options->driver_version);
    c->options.cql_version = dup_string(&c->arena, options->cql_version);
    c->owner = owner;
    c->version = options->version ? options->version : PROTOCOL_VERSION_MAX;
    ensure(c->version >= PROTOCOL_VERSION_MIN && c->version <= PROTOCOL_VERSION_MAX);
    startup_begin_options(c);
    return c;
}

void connection_free(struct connection *c)
{
    if (c == NULL)
        return;
    ensure(!c->receiving);
    if (c->options.password.n)
        explicit_bzero((void *)c->options.password.p, c->options.password.n);
    arena_free(&c->arena);
    free(c->tags);
    free(c->free_ids);
    buf_free(&c->out);
    buf_free(&c->pending);
    buf_free(&c->packed);
    buf_free(&c->partial);
    buf_free(&c->large);
    buf_free(&c->scratch);
    free(c);
}

enum connection_state connection_state(const struct connection *c)
{
    return c->state;
}

const struct fail *connection_failure(const struct connection *c)
{
    return &c->failure;
}

bool connection_refused(const struct connection *c)
{
    return c->refused;
}

uint8_t connection_retry_version(const struct connection *c)
{
    return c->retry_version;
}

uint8_t connection_version(const struct connection *c)
{
    return c->version;
}

struct bytes connection_supported(const struct connection *c, const char *key)
{
    for (uint16_t i = 0; i < c->supported_count; i++)
        if (bytes_equal_str(c->supported[i].key, key) && c->supported[i].count)
            return c->supported[i].values[0];
    return BYTES_NULL;
}

bool connection_authenticated(const struct connection *c)
{
    return c->authenticated;
}

uint32_t connection_outstanding(const struct connection *c)
{
    return c->outstanding;
}

/* --- failing ---------------------------------------------------------------------------------- */

static void answer_lost(struct connection *c)
{
    for (uint32_t id = 0; id < c->high; id++) {
        uint64_t tag = c->tags[id];
        c->tags[id] = 0;
        if (tag == 0 || tag == TAG_ABANDONED)
            continue;
        struct connection_answer lost = {.tag = tag, .lost = true};
        c->owner.answer(c->owner.context, c, &lost);
    }
    c->outstanding = 0;
}

err_t connection_fail(struct connection *c, err_t err, const char *fmt, ...)
{
    if (c->state == CONNECTION_FAILED)
        return c->failure.err;
    va_list args, again;
    va_start(args, fmt);
    va_copy(again, args);
    int n = vsnprintf(NULL, 0, fmt, args);
    va_end(args);
    ensure(n >= 0);
    char *text = arena_alloc(&c->arena, (size_t)n + 1);
    vsnprintf(text, (size_t)n + 1, fmt, again);
    va_end(again);
    c->state = CONNECTION_FAILED;
    c->failure.arena = &c->arena;
    c->failure.err = err;
    c->failure.message = bytes_of(text, (size_t)n);
    answer_lost(c);
    return err;
}

void connection_lose(struct connection *c, const char *why)
{
    connection_fail(c, ERR_LOST, "%s", why);
}

/* --- requests --------------------------------------------------------------------------------- */

static void grow_streams(struct connection *c)
{
    c->tags_cap = c->tags_cap ? c->tags_cap * 2 : 64;
    c->tags = xrealloc(c->tags, sizeof *c->tags * c->tags_cap);
    c->free_ids = xrealloc(c->free_ids, sizeof *c->free_ids * c->tags_cap);
}

static struct buf *begin_envelope(struct connection *c, uint8_t opcode, uint8_t flags,
                                  int16_t stream)
{
    ensure(!c->begun);
    struct buf *out = c->framing ? &c->pending : &c->out;
    c->begun = true;
    c->begun_at = envelope_begin(out, c->version, flags, stream, opcode, false);
    return out;
}

struct buf *startup_begin(struct connection *c, uint8_t opcode)
{
    return begin_envelope(c, opcode, 0, 0);
}

struct buf *connection_begin(struct connection *c, uint8_t opcode, uint8_t flags, uint64_t tag)
{
    ensure(tag != 0 && tag != TAG_ABANDONED);
    if (c->state != CONNECTION_READY)
        return NULL;
    uint32_t id;
    if (c->free_count) {
        id = c->free_ids[--c->free_count];
    } else {
        if (c->high == STREAMS_MAX)
            return NULL;
        if (c->high == c->tags_cap)
            grow_streams(c);
        id = c->high++;
    }
    c->tags[id] = tag;
    c->outstanding++;
    return begin_envelope(c, opcode, flags, (int16_t)id);
}

/* Compresses the body that was written last, where that makes it smaller (the flag is each
 * envelope's own). */
static void compress_body(struct connection *c)
{
    size_t at = c->begun_at + ENVELOPE_HEADER_BYTES;
    struct bytes body = bytes_of(c->out.p + at, c->out.n - at);
    c->packed.n = 0;
    compression_deflate(c->compression, body, &c->packed);
    if (c->packed.n >= body.n)
        return;
    memcpy(c->out.p + at, c->packed.p, c->packed.n);
    c->out.n = at + c->packed.n;
    c->out.p[c->begun_at + 1] |= ENVELOPE_COMPRESSED;
    if (c->packed.cap > KEEP_BYTES)
        buf_free(&c->packed);
}

void connection_end(struct connection *c)
{
    ensure(c->begun);
    c->begun = false;
    if (c->framing) {
        envelope_end(&c->pending, c->begun_at);
        return;
    }
    if (c->compression != COMPRESSION_NONE)
        compress_body(c);
    envelope_end(&c->out, c->begun_at);
}

bool connection_abandon(struct connection *c, uint64_t tag)
{
    for (uint32_t id = 0; id < c->high; id++)
        if (c->tags[id] == tag && tag != 0 && tag != TAG_ABANDONED) {
            c->tags[id] = TAG_ABANDONED;
            return true;
        }
    return false;
}

struct bytes connection_output(struct connection *c)
{
    ensure(!c->begun);
    if (c->pending.n) {
        frame_encode_envelopes(buf_bytes(&c->pending), c->compression == COMPRESSION_LZ4, &c->out);
        if (c->pending.cap > KEEP_BYTES)
            buf_free(&c->pending);
        c->pending.n = 0;
    }
    return bytes_of(c->out.p + c->out_sent, c->out.n - c->out_sent);
}

void connection_sent(struct connection *c, size_t n)
{
    ensure(n <= c->out.n - c->out_sent);
    c->out_sent += n;
    if (c->out_sent == c->out.n) {
        if (c->out.cap > KEEP_BYTES)
            buf_free(&c->out);
        c->out.n = c->out_sent = 0;
    } else if (c->out_sent >= KEEP_BYTES && c->out_sent * 2 >= c->out.n) {
        memmove(c->out.p, c->out.p + c->out_sent, c->out.n - c->out_sent);
        c->out.n -= c->out_sent;
        c->out_sent = 0;
    }
}

/* --- answers ---------------------------------------------------------------------------------- */

/* What must hold before a body is waited for. While opening, an error may come in a lower version:
 * see startup.c. */
static err_t check_header(struct connection *c, const struct envelope *e)
{
    if (!e->response)
        return connection_fail(c, ERR_PROTOCOL, "The server sent a request instead of a response");
    if (e->version != c->version && (c->state == CONNECTION_READY || e->opcode != OPCODE_ERROR))
        return connection_fail(c, ERR_PROTOCOL,
                               "The server answered in protocol version %u, not %u", e->version,
                               c->version);
    if (e->version < PROTOCOL_VERSION_MIN)
        return connection_fail(c, ERR_PROTOCOL,
                               "The server speaks protocol version %u only, which is too old",
                               e->version);
    if (e->length > BODY_BYTES_MAX)
        return connection_fail(c, ERR_PROTOCOL,
                               "The server announced a message of %u bytes, more than %u",
                               e->length, (unsigned)BODY_BYTES_MAX);
    return OK;
}

/* An answer on a stream that carries no request: an error that the server could not attribute, or
 * nonsense. */
static err_t unexpected_answer(struct connection *c, const struct envelope *e, struct bytes body)
{
    if (e->opcode == OPCODE_ERROR) {
        struct response r;
        struct fail fail = {.arena = &c->arena};
        c->refused = response_decode(e, body, &c->arena, &r, &fail) == OK;
        if (c->refused)
            return connection_fail(c, r.error.err, "%.*s", BYTES_FMT(r.error.message));
    }
    return connection_fail(c, ERR_PROTOCOL,
                           "The server answered on stream %d, which has no pending request",
                           e->stream);
}

static err_t deliver(struct connection *c, const struct envelope *e, struct bytes body)
{
    struct connection_answer a = {.envelope = *e, .body = body};
    if (e->opcode == OPCODE_EVENT) {
        c->owner.answer(c->owner.context, c, &a);
        return c->state == CONNECTION_FAILED ? c->failure.err : OK;
    }
    if (c->state == CONNECTION_OPENING)
        return startup_receive(c, e, body);
    if (e->stream < 0 || (uint32_t)e->stream >= c->high || c->tags[e->stream] == 0)
        return unexpected_answer(c, e, body);
    a.tag = c->tags[e->stream];
    c->tags[e->stream] = 0;
    c->free_ids[c->free_count++] = (uint16_t)e->stream;
    c->outstanding--;
    if (a.tag != TAG_ABANDONED)
        c->owner.answer(c->owner.context, c, &a);
    return c->state == CONNECTION_FAILED ? c->failure.err : OK;
}

/* p: a whole envelope, its header checked. */
static err_t take_envelope(struct connection *c, const struct envelope *e, const uint8_t *p)
{
    struct bytes body = bytes_of(p + ENVELOPE_HEADER_BYTES, e->length);
    if (c->framing || !(e->flags & ENVELOPE_COMPRESSED) || e->length == 0)
        return deliver(c, e, body);
    c->scratch.n = 0;
    if (c->chosen == COMPRESSION_NONE ||
        compression_inflate(c->chosen, body, BODY_BYTES_MAX, &c->scratch) != OK)
        return connection_fail(c, ERR_PROTOCOL,
                               "The server sent a body that cannot be decompressed");
    err_t err = deliver(c, e, buf_bytes(&c->scratch));
    if (c->scratch.cap > KEEP_BYTES)
        buf_free(&c->scratch);
    return err;
}

/* A slice of an envelope that is larger than a frame. */
static err_t take_slice(struct connection *c, struct bytes payload)
{
    buf_put_bytes(&c->large, payload);
    if (c->large.n < ENVELOPE_HEADER_BYTES)
        return OK;
    struct envelope e = envelope_decode(c->large.p);
    TRY(check_header(c, &e));
    size_t whole = ENVELOPE_HEADER_BYTES + (size_t)e.length;
    if (c->large.n < whole)
        return OK;
    if (c->large.n > whole)
        return connection_fail(c, ERR_PROTOCOL, "The server's frames overlap");
    err_t err = take_envelope(c, &e, c->large.p);
    if (c->large.cap > KEEP_BYTES)
        buf_free(&c->large);
    c->large.n = 0;
    return err;
}

static err_t take_payload(struct connection *c, struct bytes payload, bool self_contained)
{
    if (!self_contained)
        return take_slice(c, payload);
    if (c->large.n)
        return connection_fail(c, ERR_PROTOCOL, "The server's frames overlap");
    while (payload.n) {
        struct envelope e = {0};
        if (payload.n >= ENVELOPE_HEADER_BYTES) {
            e = envelope_decode(payload.p);
            TRY(check_header(c, &e));
        }
        size_t whole = ENVELOPE_HEADER_BYTES + (size_t)e.length;
        if (payload.n < whole)
            return connection_fail(c, ERR_PROTOCOL,
                                   "A frame of the server does not hold whole messages");
        TRY(take_envelope(c, &e, payload.p));
        payload = bytes_skip(payload, whole);
    }
    return OK;
}

/* Takes one frame or envelope off the front of in; *used is 0 when it is not all there. */
static err_t take_unit(struct connection *c, struct bytes in, size_t *used)
{
    *used = 0;
    if (c->framing) {
        struct arena scratch;
        arena_init(&scratch, 0);
        struct fail fail = {.arena = &scratch};
        struct bytes payload;
        bool self_contained;
        err_t err = frame_decode(in, c->compression == COMPRESSION_LZ4, &c->scratch, used, &payload,
                                 &self_contained, &fail);
        if (err != OK)
            connection_fail(c, err, "%.*s", BYTES_FMT(fail.message));
        arena_free(&scratch);
        return err != OK || *used == 0 ? err : take_payload(c, payload, self_contained);
    }
    if (in.n < ENVELOPE_HEADER_BYTES)
        return OK;
    struct envelope e = envelope_decode(in.p);
    TRY(check_header(c, &e));
    if (in.n - ENVELOPE_HEADER_BYTES < e.length)
        return OK;
    *used = ENVELOPE_HEADER_BYTES + (size_t)e.length;
    return take_envelope(c, &e, in.p);
}

/* How many bytes the frame or envelope that in begins with has, as far as its header is there to
 * tell. */
static size_t unit_bytes(const struct connection *c, struct bytes in)
{
    if (c->framing)
        return frame_bytes(in, c->compression == COMPRESSION_LZ4);
    if (in.n < ENVELOPE_HEADER_BYTES)
        return ENVELOPE_HEADER_BYTES;
    return ENVELOPE_HEADER_BYTES + (size_t)load_be32(in.p + 5);
}

/* Completes what an earlier read cut, with just the bytes that it lacks. */
static err_t complete_partial(struct connection *c, struct bytes *in)
{
    while (c->partial.n && in->n) {
        size_t lacks = unit_bytes(c, buf_bytes(&c->partial)) - c->partial.n;
        size_t n = lacks < in->n ? lacks : in->n;
        buf_put(&c->partial, in->p, n);
        *in = bytes_skip(*in, n);
        size_t used;
        TRY(take_unit(c, buf_bytes(&c->partial), &used));
        if (used == 0)
            continue;
        ensure(used == c->partial.n);
        if (c->partial.cap > KEEP_BYTES)
            buf_free(&c->partial);
        c->partial.n = 0;
    }
    return OK;
}

static err_t receive(struct connection *c, struct bytes in)
{
    TRY(complete_partial(c, &in));
    while (in.n) {
        size_t used;
        TRY(take_unit(c, in, &used));
        if (used == 0)
            break;
        in = bytes_skip(in, used);
    }
    buf_put_bytes(&c->partial, in);
    return OK;
}

err_t connection_receive(struct connection *c, struct bytes in)
{
    ensure(!c->receiving);
    if (c->state == CONNECTION_FAILED)
        return c->failure.err;
    c->receiving = true;
    err_t err = receive(c, in);
    c->receiving = false;
    return err;
}
