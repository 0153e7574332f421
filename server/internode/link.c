/* Links: see link.h. Handshake, states, frames in; frames out are link_queue.c's. */
#include "server/internode/link.h"

#include "cql/base/backoff.h"
#include "cql/base/hash.h"
#include "server/internode/link_queue.h"

#include <lz4.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    HELLO_MAGIC = 0x48454C4E, /* "HELN" */
    HELLO_LZ4 = 1,
    HELLO_TLS = 2,
    HELLO_MISSES_MEMBER = 4,
    HELLO_SHARED = 8,
    ANSWER_HEAD = 8,
    BODY_MAX = 2048,
    TEXT_MAX = 512,
    KEEP_BYTES = 512 * 1024,
    PART_STEP = 1024 * 1024,
};

struct link {
    struct link_options o;
    void *owner;
    enum link_state state;
    bool accepted, full, compress_wanted, compress;
    bool expects, expects_lane, refuses_clear;
    bool misses_member, is_shared;
    enum link_refused refusal; /* of the last handshake of a dialled link */
    struct elsewhere elsewhere;
    uint16_t expected_lane;
    bool hello_pending; /* the answer, or the hello, is not all sent */
    bool corrupt;
    struct address peer;
    struct uuid expected_id, peer_id;
    member_number peer_number;
    struct mono_us due; /* of HELLO, DIAL: handshake out of time; of WAIT: back-off over */
    int64_t backoff_us;
    struct prng random;
    struct buf hello; /* what the handshake has to send */
    size_t hello_sent;
    uint64_t bytes_sent;
    struct link_queue queue;
    struct buf in;        /* the beginning of a frame or step */
    struct buf raw;       /* a frame out of LZ4 */
    struct buf whole;     /* a message that comes in parts */
    uint32_t whole_bytes; /* its length when it is complete; 0: none is coming */
    bool whole_ready;
    struct cur messages; /* of the frame that was received last */
    char why[TEXT_MAX + 1];
};

static struct link *make(const struct link_options *o)
{
    struct link *l = xcalloc(1, sizeof *l);
    l->o = *o;
    l->due = MONO_NEVER;
    prng_init(&l->random, o->seed);
    return l;
}

struct link *link_new(const struct link_options *o, struct address peer)
{
    struct link *l = make(o);
    l->peer = peer;
    l->is_shared = o->lane == LINK_LANE_CONTROL;
    return l;
}

struct link *link_accept(const struct link_options *o, struct now now, bool full)
{
    struct link *l = make(o);
    l->accepted = true;
    l->full = full;
    l->state = LINK_HELLO;
    l->due.us = now.mono.us + o->handshake_us;
    return l;
}

void link_refuse_clear(struct link *l)
{
    l->refuses_clear = true;
}

void link_expect_lane(struct link *l, uint16_t lane)
{
    l->expects_lane = true;
    l->expected_lane = lane;
}

void link_free(struct link *l)
{
    if (l == NULL)
        return;
    link_queue_free(&l->queue);
    buf_free(&l->hello);
    buf_free(&l->in);
    buf_free(&l->raw);
    buf_free(&l->whole);
    free(l);
}

void link_set_owner(struct link *l, void *owner)
{
    l->owner = owner;
}
void *link_owner(const struct link *l)
{
    return l->owner;
}
enum link_state link_state(const struct link *l)
{
    return l->state;
}
struct address link_peer(const struct link *l)
{
    return l->peer;
}
struct uuid link_peer_id(const struct link *l)
{
    return l->peer_id;
}
member_number link_peer_number(const struct link *l)
{
    return l->peer_number;
}
bool link_is_shared(const struct link *l)
{
    return l->is_shared;
}
void link_set_compress(struct link *l, bool compress)
{
    l->compress_wanted = compress;
}
void link_set_misses_member(struct link *l, bool misses)
{
    l->misses_member = misses;
}
void link_expect(struct link *l, struct uuid host_id)
{
    static const struct uuid none;
    l->expected_id = host_id;
    l->expects = !uuid_equal(&host_id, &none);
}
struct bytes link_why(const struct link *l)
{
    return bytes_str(l->why);
}
enum link_refused link_refusal(const struct link *l)
{
    return l->refusal;
}
struct elsewhere link_elsewhere(const struct link *l)
{
    return l->elsewhere;
}
bool link_is_corrupt(const struct link *l)
{
    return l->corrupt;
}

static err_t fail_with(struct link *l, err_t err, const char *why)
{
    snprintf(l->why, sizeof l->why, "%s", why);
    return err;
}

/* --- States ----------------------------------------------------------------------------------- */

static void shrink(struct buf *b)
{
    if (b->cap > KEEP_BYTES)
        buf_free(b);
    b->n = 0;
}

/* What belonged to the connection. */
static void forget_connection(struct link *l)
{
    link_queue_clear(&l->queue);
    shrink(&l->in);
    shrink(&l->raw);
    shrink(&l->whole);
    l->hello.n = l->hello_sent = 0;
    l->hello_pending = false;
    l->whole_bytes = 0;
    l->whole_ready = false;
    l->corrupt = false;
    l->messages = cur_of(bytes_of("", 0));
    l->peer_id = (struct uuid){0};
    l->peer_number = MEMBER_NONE;
}

static void put_head(struct link *l, uint8_t third)
{
    l->hello.n = l->hello_sent = 0;
    buf_be32(&l->hello, HELLO_MAGIC);
    buf_u8(&l->hello, LINK_VERSION);
    buf_u8(&l->hello, third);
}

/* Fills in the length of what follows the head, and appends the checksum. */
static void end_hello(struct link *l, size_t head)
{
    store_be16(l->hello.p + head - 2, (uint16_t)(l->hello.n - head));
    buf_be32(&l->hello, crc32c(0, l->hello.p, l->hello.n));
    l->hello_pending = true;
}

void link_dial(struct link *l, struct now now)
{
    if (l->state != LINK_IDLE)
        return;
    l->state = LINK_DIAL;
    l->refusal = LINK_WELCOME;
    l->elsewhere = (struct elsewhere){0};
    l->due.us = now.mono.us + l->o.handshake_us;
}

void link_begin_tls(struct link *l, struct now now)
{
    enum { TLS_TIMES = 15 };
    l->due.us = now.mono.us + TLS_TIMES * l->o.handshake_us;
}

void link_connected(struct link *l, struct now now)
{
    ensure(l->state == LINK_DIAL);
    const struct link_identity *self = l->o.self;
    l->state = LINK_HELLO;
    l->why[0] = 0;
    if (l->due.us < now.mono.us + l->o.handshake_us)
        l->due.us = now.mono.us + l->o.handshake_us;
    l->compress = l->compress_wanted;
    put_head(l, (l->compress ? HELLO_LZ4 : 0) | (l->misses_member ? HELLO_MISSES_MEMBER : 0) |
                    (l->is_shared ? HELLO_SHARED : 0));
    buf_be16(&l->hello, l->o.lane);
    buf_be16(&l->hello, 0);
    buf_lstr(&l->hello, self->cluster_name);
    buf_put(&l->hello, &self->cluster_id, sizeof self->cluster_id);
    buf_put(&l->hello, &self->host_id, sizeof self->host_id);
    buf_be32(&l->hello, self->generation);
    buf_be16(&l->hello, self->number);
    buf_u8(&l->hello, self->address.ip_bytes);
    buf_put(&l->hello, self->address.ip, self->address.ip_bytes);
    buf_be16(&l->hello, self->address.port);
    end_hello(l, LINK_HELLO_HEAD);
}

void link_broke(struct link *l, struct now now)
{
    bool was_open = l->state == LINK_OPEN;
    forget_connection(l);
    if (l->accepted) {
        l->state = LINK_CLOSED;
        l->due = MONO_NEVER;
        return;
    }
    struct backoff b = {.first_us = l->o.backoff_us_min, .max_us = l->o.backoff_us_max};
    l->backoff_us = backoff_next_us(b, was_open ? 0 : l->backoff_us);
    /* Between half of it and all of it, so that a restarted node is not dialled by all at once. */
    l->due.us = now.mono.us + l->backoff_us / 2 +
                (int64_t)prng_below(&l->random, (uint64_t)l->backoff_us / 2 + 1);
    l->state = LINK_WAIT;
}

void link_close(struct link *l, const char *why)
{
    l->state = LINK_CLOSED;
    l->due = MONO_NEVER;
    snprintf(l->why, sizeof l->why, "%s", why);
}

void link_end_wait(struct link *l)
{
    if (l->state != LINK_WAIT)
        return;
    l->state = LINK_IDLE;
    l->due = MONO_NEVER;
    l->backoff_us = 0;
}

void link_tick(struct link *l, struct now now)
{
    if (now.mono.us < l->due.us)
        return;
    l->due = MONO_NEVER;
    if (l->state == LINK_WAIT) {
        l->state = LINK_IDLE;
    } else if (l->state == LINK_HELLO || l->state == LINK_DIAL) {
        link_close(l, "the handshake timed out");
    }
}

struct mono_us link_deadline(const struct link *l)
{
    return l->due;
}

/* --- Handshake -------------------------------------------------------------------------------- */

bool link_hello_lane(struct bytes head, uint16_t *lane)
{
    if (head.n < LINK_HELLO_HEAD || load_be32(head.p) != HELLO_MAGIC)
        return false;
    *lane = load_be16(head.p + 6);
    return true;
}

bool link_hello_is_tls(struct bytes head)
{
    return head.n >= LINK_HELLO_HEAD && (head.p[5] & HELLO_TLS);
}

void link_put_tls_head(const struct link *l, struct buf *out)
{
    buf_be32(out, HELLO_MAGIC);
    buf_u8(out, LINK_VERSION);
    buf_u8(out, HELLO_TLS);
    buf_be16(out, l->o.lane);
    buf_be16(out, 0);
}

/* Gathers bytes into l->in until it has n. */
static bool gather(struct link *l, struct bytes *in, size_t n)
{
    if (l->in.n >= n)
        return true;
    size_t take = n - l->in.n < in->n ? n - l->in.n : in->n;
    buf_put(&l->in, in->p, take);
    *in = bytes_skip(*in, take);
    return l->in.n >= n;
}

/* A step of the handshake as a whole: its head, its body and its checksum. False: not all here
 * yet. */
static err_t receive_step(struct link *l, struct bytes *in, size_t head, bool *whole)
{
    *whole = false;
    if (!gather(l, in, head))
        return OK;
    if (load_be32(l->in.p) != HELLO_MAGIC)
        return fail_with(l, ERR_PROTOCOL, "the data received is not a handshake");
    size_t n = load_be16(l->in.p + head - 2);
    if (n > BODY_MAX)
        return fail_with(l, ERR_CORRUPT, "the handshake is too long");
    if (!gather(l, in, head + n + 4))
        return OK;
    if (crc32c(0, l->in.p, head + n) != load_be32(l->in.p + head + n))
        return fail_with(l, ERR_CORRUPT, "the handshake fails its checksum");
    *whole = true;
    return OK;
}

static err_t read_hello(struct link *l, struct link_identity *peer)
{
    struct cur c =
        cur_of(bytes_of(l->in.p + LINK_HELLO_HEAD, load_be16(l->in.p + LINK_HELLO_HEAD - 2)));
    *peer = (struct link_identity){.cluster_name = cur_lstr(&c)};
    struct bytes cluster = cur_take(&c, 16), host = cur_take(&c, 16);
    peer->generation = cur_be32(&c);
    peer->number = cur_be16(&c);
    peer->address.ip_bytes = cur_u8(&c);
    if (peer->address.ip_bytes != 4 && peer->address.ip_bytes != 16)
        return ERR_CORRUPT;
    struct bytes ip = cur_take(&c, peer->address.ip_bytes);
    peer->address.port = cur_be16(&c);
    if (!cur_ok(&c) || !cur_at_end(&c))
        return ERR_CORRUPT;
    memcpy(&peer->cluster_id, cluster.p, 16);
    memcpy(&peer->host_id, host.p, 16);
    memcpy(peer->address.ip, ip.p, ip.n);
    return OK;
}

static enum link_refused judge(const struct link *l, const struct link_identity *peer)
{
    static const struct uuid none;
    const struct link_identity *self = l->o.self;
    if (l->refuses_clear)
        return LINK_REFUSED_CLEAR;
    if (!bytes_equal(self->cluster_name, peer->cluster_name))
        return LINK_REFUSED_CLUSTER_NAME;
    if (!uuid_equal(&self->cluster_id, &none) && !uuid_equal(&peer->cluster_id, &none) &&
        !uuid_equal(&self->cluster_id, &peer->cluster_id))
        return LINK_REFUSED_CLUSTER_ID;
    if (uuid_equal(&self->host_id, &peer->host_id))
        return address_equal(self->address, peer->address) ? LINK_REFUSED_SELF : LINK_REFUSED_TWIN;
    return l->full ? LINK_REFUSED_FULL : LINK_WELCOME;
}

static void put_answer(struct link *l, enum link_refused status, const char *text)
{
    put_head(l, (uint8_t)status);
    buf_be16(&l->hello, 0);
    buf_put(&l->hello, &l->o.self->host_id, sizeof l->o.self->host_id);
    size_t n = strlen(text);
    buf_lstr(&l->hello, bytes_of(text, n < TEXT_MAX ? n : TEXT_MAX));
    end_hello(l, ANSWER_HEAD);
}

static void refuse(struct link *l, enum link_refused status, const struct link_identity *peer)
{
    char text[TEXT_MAX];
    const struct link_identity *self = l->o.self;
    switch (status) {
    case LINK_REFUSED_VERSION:
        snprintf(text, sizeof text, "this node speaks version %d of the internode protocol, not %d",
                 LINK_VERSION, l->in.p[4]);
        break;
    case LINK_REFUSED_CLUSTER_NAME:
        snprintf(text, sizeof text,
                 "this node belongs to the cluster \"%.*s\", not to the cluster \"%.*s\"",
                 self->cluster_name.n > 100 ? 100 : (int)self->cluster_name.n,
                 (const char *)self->cluster_name.p,
                 peer->cluster_name.n > 100 ? 100 : (int)peer->cluster_name.n,
                 (const char *)peer->cluster_name.p);
        break;
    case LINK_REFUSED_CLUSTER_ID:
        snprintf(text, sizeof text, "this node belongs to another cluster of the same name");
        break;
    case LINK_REFUSED_SELF: snprintf(text, sizeof text, "the node has connected to itself"); break;
    case LINK_REFUSED_TWIN:
        snprintf(text, sizeof text,
                 "this node has the same host id as the connecting node: one of the two data "
                 "directories is a copy");
        break;
    case LINK_REFUSED_CLEAR:
        snprintf(text, sizeof text,
                 "this node accepts only TLS connections: copy its internode.key to the data "
                 "directory of the connecting node");
        break;
    case LINK_REFUSED_FULL:
    case LINK_WELCOME: snprintf(text, sizeof text, "too many connections"); break;
    }
    put_answer(l, status, text);
    char why[TEXT_MAX];
    snprintf(why, sizeof why, "refused a peer: %.*s", TEXT_MAX - 32, text);
    link_close(l, why);
}

static err_t receive_hello(struct link *l, struct bytes *in)
{
    bool whole;
    TRY(receive_step(l, in, LINK_HELLO_HEAD, &whole));
    if (!whole)
        return OK;
    if (l->in.p[4] != LINK_VERSION) {
        refuse(l, LINK_REFUSED_VERSION, NULL);
        return OK;
    }
    struct link_identity peer;
    if (read_hello(l, &peer) != OK)
        return fail_with(l, ERR_CORRUPT, "a malformed handshake");
    if (l->expects_lane && load_be16(l->in.p + 6) != l->expected_lane)
        return fail_with(l, ERR_PROTOCOL,
                         "the handshake names a different lane than its unencrypted part did");
    enum link_refused status = judge(l, &peer);
    if (status == LINK_REFUSED_CLUSTER_ID)
        l->elsewhere = (struct elsewhere){.address = peer.address,
                                          .has_dialled = true,
                                          .misses_member = l->in.p[5] & HELLO_MISSES_MEMBER,
                                          .number = peer.number};
    if (status != LINK_WELCOME) {
        refuse(l, status, &peer);
        return OK;
    }
    l->compress = l->in.p[5] & HELLO_LZ4;
    l->is_shared = l->o.lane == LINK_LANE_CONTROL && l->in.p[5] & HELLO_SHARED;
    l->peer = peer.address;
    l->peer_id = peer.host_id;
    l->peer_number = peer.number;
    put_answer(l, LINK_WELCOME, "");
    l->state = LINK_OPEN;
    l->due = MONO_NEVER;
    l->in.n = 0;
    return OK;
}

static err_t receive_answer(struct link *l, struct bytes *in)
{
    bool whole;
    TRY(receive_step(l, in, ANSWER_HEAD, &whole));
    if (!whole)
        return OK;
    struct cur c = cur_of(bytes_of(l->in.p + ANSWER_HEAD, load_be16(l->in.p + ANSWER_HEAD - 2)));
    struct bytes host = cur_take(&c, 16), text = cur_lstr(&c);
    if (!cur_ok(&c) || !cur_at_end(&c))
        return fail_with(l, ERR_CORRUPT, "a malformed handshake");
    l->refusal = l->in.p[5];
    if (l->refusal == LINK_REFUSED_CLUSTER_ID)
        l->elsewhere.address = l->peer;
    if (l->in.p[5] != LINK_WELCOME) {
        snprintf(l->why, sizeof l->why, "refused: %.*s", text.n < 400 ? (int)text.n : 400,
                 (const char *)text.p);
        return ERR_PROTOCOL;
    }
    if (l->in.p[4] != LINK_VERSION)
        return fail_with(l, ERR_PROTOCOL, "the peer uses a different protocol version");
    memcpy(&l->peer_id, host.p, 16);
    if (l->expects && !uuid_equal(&l->peer_id, &l->expected_id))
        return fail_with(l, ERR_PROTOCOL, "another node answers at this address");
    l->state = LINK_OPEN;
    l->due = MONO_NEVER;
    l->backoff_us = 0;
    l->in.n = 0;
    return OK;
}

/* --- Frames in -------------------------------------------------------------------------------- */

static err_t take_part(struct link *l, uint8_t flags, struct bytes payload)
{
    uint32_t max = l->accepted ? LINK_REQUEST_MAX : LINK_MESSAGE_MAX;
    if (flags == FRAME_FIRST_PART) {
        if (l->whole_bytes || payload.n <= 4 || load_be32(payload.p) > max ||
            load_be32(payload.p) <= payload.n - 4)
            return ERR_CORRUPT;
        l->whole_bytes = load_be32(payload.p);
        l->whole.n = 0;
        payload = bytes_skip(payload, 4);
    } else if (payload.n == 0 || payload.n > l->whole_bytes - l->whole.n) {
        return ERR_CORRUPT; /* also when none is coming: both are 0 then */
    }
    /* Grown as it comes, not as it is promised. */
    buf_put_bytes(&l->whole, payload);
    if (l->whole.n == l->whole_bytes) {
        l->whole_bytes = 0;
        l->whole_ready = true;
    }
    return OK;
}

static err_t take_frame(struct link *l, uint8_t flags, struct bytes payload)
{
    switch (flags) {
    case 0: break;
    case FRAME_LZ4: {
        if (payload.n < 4 || load_be32(payload.p) > LINK_FRAME_MAX)
            return ERR_CORRUPT;
        uint32_t n = load_be32(payload.p);
        l->raw.n = 0;
        char *to = (char *)buf_extend(&l->raw, n);
        if (LZ4_decompress_safe((const char *)payload.p + 4, to, (int)payload.n - 4, (int)n) !=
            (int)n)
            return ERR_CORRUPT;
        payload = buf_bytes(&l->raw);
        break;
    }
    case FRAME_FIRST_PART:
    case FRAME_NEXT_PART: return take_part(l, flags, payload);
    default: return ERR_CORRUPT;
    }
    l->messages = cur_of(payload);
    return OK;
}

static err_t check_header(const uint8_t *h, size_t *payload_bytes)
{
    *payload_bytes = load_be32(h) & 0xFFFFFF;
    return crc32c(0, h, 4) == load_be32(h + 4) && *payload_bytes <= LINK_FRAME_MAX ? OK
                                                                                   : ERR_CORRUPT;
}

/* One frame from `in`, or what there is of one into l->in. */
static err_t receive_frame(struct link *l, struct bytes *in)
{
    size_t n;
    const uint8_t *frame = in->p;
    if (l->in.n == 0 && in->n >= FRAME_HEADER) {
        TRY(check_header(in->p, &n));
        if (in->n >= FRAME_HEADER + n) /* the rule: nothing is copied */
            *in = bytes_skip(*in, FRAME_HEADER + n);
        else
            frame = NULL;
    } else {
        frame = NULL;
    }
    if (frame == NULL) {
        if (!gather(l, in, FRAME_HEADER))
            return OK;
        TRY(check_header(l->in.p, &n));
        if (!gather(l, in, FRAME_HEADER + n))
            return OK;
        frame = l->in.p;
        l->in.n = 0; /* stays readable until the next bytes are gathered */
    }
    struct bytes payload = bytes_of(frame + FRAME_HEADER, n);
    if (crc32c(load_be32(frame + 4), payload.p, n) != load_be32(frame + 8))
        return ERR_CORRUPT;
    return take_frame(l, frame[0], payload);
}

/* Large buffers are not kept once what was in them has been read. */
static void release_last(struct link *l)
{
    l->messages = cur_of(bytes_of("", 0));
    if (l->in.n == 0)
        shrink(&l->in);
    shrink(&l->raw);
    if (l->whole_bytes == 0)
        shrink(&l->whole);
    l->whole_ready = false;
}

err_t link_receive(struct link *l, struct now now, struct bytes *in)
{
    (void)now;
    if (l->corrupt)
        return ERR_CORRUPT;
    if (l->state == LINK_HELLO)
        return l->accepted ? receive_hello(l, in) : receive_answer(l, in);
    if (l->state != LINK_OPEN) {
        *in = BYTES_NULL; /* about to be closed */
        return OK;
    }
    release_last(l);
    err_t err = receive_frame(l, in);
    return err == OK ? OK : fail_with(l, err, "a damaged frame");
}

bool link_next_message(struct link *l, struct bytes *out)
{
    if (l->whole_ready) {
        l->whole_ready = false;
        *out = buf_bytes(&l->whole);
        return true;
    }
    if (cur_at_end(&l->messages))
        return false;
    uint32_t n = cur_be32(&l->messages);
    *out = cur_take(&l->messages, n);
    if (cur_ok(&l->messages))
        return true;
    l->corrupt = true;
    fail_with(l, ERR_CORRUPT, "a malformed frame");
    return false;
}

/* --- Out -------------------------------------------------------------------------------------- */

struct buf *link_begin_message(struct link *l, struct mono_us deadline, size_t bytes_expected)
{
    if (l->state == LINK_WAIT || l->state == LINK_CLOSED ||
        link_queue_bytes(&l->queue) >= l->o.queue_bytes_max)
        return NULL;
    return link_queue_begin(&l->queue, deadline, bytes_expected);
}

bool link_end_message(struct link *l)
{
    return link_queue_end(&l->queue, l->accepted ? LINK_MESSAGE_MAX : LINK_REQUEST_MAX);
}

struct bytes link_output(struct link *l, struct now now)
{
    if (l->hello_pending)
        return bytes_skip(buf_bytes(&l->hello), l->hello_sent);
    if (l->state != LINK_OPEN)
        return bytes_of("", 0);
    return link_queue_output(&l->queue, now.mono, l->compress);
}

void link_sent(struct link *l, size_t n)
{
    l->bytes_sent += n;
    if (!l->hello_pending) {
        link_queue_sent(&l->queue, n);
        return;
    }
    l->hello_sent += n;
    ensure(l->hello_sent <= l->hello.n);
    if (l->hello_sent == l->hello.n)
        l->hello_pending = false;
}

size_t link_queued_bytes(const struct link *l)
{
    return link_queue_bytes(&l->queue);
}

size_t link_input_bytes(const struct link *l)
{
    return l->in.cap + l->raw.cap + l->whole.cap;
}

void link_trim(struct link *l)
{
    l->messages = cur_of(bytes_of("", 0));
    if (l->in.n == 0)
        buf_free(&l->in);
    buf_free(&l->raw);
    if (l->whole_bytes == 0 && !l->whole_ready)
        buf_free(&l->whole);
}

uint64_t link_bytes_sent(const struct link *l)
{
    return l->bytes_sent;
}
