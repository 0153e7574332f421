/* One link from end to end: handshakes, refusals, frames under every cut and every flipped bit,
 * expiry, bounds, back-off. */
#include "server/internode/link.h"

#include "cql/base/hash.h"
#include "server/internode/link_queue.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

static const struct now start = {{1000000}, {0}};
static const struct mono_us far = {INT64_MAX};

static struct link_identity identity(const char *name, uint8_t cluster, uint8_t host)
{
    return (struct link_identity){
        .cluster_name = bytes_str(name),
        .cluster_id = {{cluster}},
        .host_id = {{host}},
        .generation = 5,
        .number = host,
        .address = {.ip = {127, 0, 0, host}, .ip_bytes = 4, .port = 7000}};
}

static struct link_options options(const struct link_identity *self)
{
    return (struct link_options){.self = self,
                                 .lane = 3,
                                 .queue_bytes_max = 1 << 20,
                                 .handshake_us = 2000000,
                                 .backoff_us_min = 50000,
                                 .backoff_us_max = 2000000,
                                 .seed = 1};
}

struct pair {
    struct link_identity a_self, b_self;
    struct link *a, *b; /* a dialled b */
};

static void pair_init(struct pair *p, bool compress)
{
    p->a_self = identity("c", 1, 1);
    p->b_self = identity("c", 1, 2);
    struct link_options oa = options(&p->a_self), ob = options(&p->b_self);
    p->a = link_new(&oa, p->b_self.address);
    p->b = link_accept(&ob, start, false);
    link_set_compress(p->a, compress);
    link_dial(p->a, start);
    assert_int_equal(link_state(p->a), LINK_DIAL);
    link_connected(p->a, start);
}

static void pair_free(struct pair *p)
{
    link_free(p->a);
    link_free(p->b);
}

/* What l has to send, all of it, as a copy. */
static struct buf take_output(struct link *l, struct now now)
{
    struct buf all = {0};
    for (struct bytes out; (out = link_output(l, now)).n;) {
        buf_put_bytes(&all, out);
        link_sent(l, out.n);
    }
    return all;
}

/* Feeds bytes to l, messages go to out, each with its length before it. */
static err_t feed(struct link *l, struct bytes in, struct buf *out)
{
    while (in.n) {
        TRY(link_receive(l, start, &in));
        struct bytes m;
        while (link_next_message(l, &m)) {
            buf_be32(out, (uint32_t)m.n);
            buf_put_bytes(out, m);
        }
        if (link_is_corrupt(l))
            return ERR_CORRUPT;
    }
    return OK;
}

/* Both ways, in pieces of at most `piece` bytes. */
static err_t shake(struct pair *p, size_t piece)
{
    struct buf none = {0};
    err_t err = OK;
    for (int round = 0; round < 2 && err == OK; round++) {
        struct buf out = take_output(round ? p->b : p->a, start);
        for (size_t at = 0; at < out.n && err == OK; at += piece) {
            size_t n = out.n - at < piece ? out.n - at : piece;
            uint8_t *copy = malloc(n);
            memcpy(copy, out.p + at, n);
            err = feed(round ? p->a : p->b, bytes_of(copy, n), &none);
            free(copy);
        }
        buf_free(&out);
    }
    assert_int_equal(none.n, 0);
    return err;
}

static void open_pair(struct pair *p, bool compress)
{
    pair_init(p, compress);
    assert_int_equal(shake(p, 1000), OK);
    assert_int_equal(link_state(p->a), LINK_OPEN);
    assert_int_equal(link_state(p->b), LINK_OPEN);
}

static bool say(struct link *l, struct mono_us deadline, struct bytes text)
{
    struct buf *b = link_begin_message(l, deadline, text.n);
    if (b == NULL)
        return false;
    buf_put_bytes(b, text);
    return link_end_message(l);
}

/* --- Handshake -------------------------------------------------------------------------------- */

static void test_welcome(void **state)
{
    (void)state;
    for (size_t piece = 1; piece < 100; piece++) {
        struct pair p;
        pair_init(&p, false);
        assert_int_equal(shake(&p, piece), OK);
        assert_int_equal(link_state(p.a), LINK_OPEN);
        assert_int_equal(link_state(p.b), LINK_OPEN);
        assert_int_equal(link_peer_id(p.a).b[0], 2);
        assert_int_equal(link_peer_id(p.b).b[0], 1);
        assert_int_equal(link_peer_number(p.b), 1);
        assert_true(address_equal(link_peer(p.b), p.a_self.address));
        assert_int_equal(link_deadline(p.a).us, MONO_NEVER.us);
        assert_int_equal(link_deadline(p.b).us, MONO_NEVER.us);
        pair_free(&p);
    }
}

/* The hello of an older program's control lacks the flag, as that of a loop does. */
static void test_shared(void **state)
{
    (void)state;
    for (int offers = 0; offers < 2; offers++) {
        struct pair p = {.a_self = identity("c", 1, 1), .b_self = identity("c", 1, 2)};
        struct link_options oa = options(&p.a_self), ob = options(&p.b_self);
        ob.lane = LINK_LANE_CONTROL;
        oa.lane = offers ? LINK_LANE_CONTROL : 0;
        p.a = link_new(&oa, p.b_self.address);
        p.b = link_accept(&ob, start, false);
        link_dial(p.a, start);
        link_connected(p.a, start);
        struct bytes hello = link_output(p.a, start);
        assert_int_equal(link_receive(p.b, start, &hello), OK);
        assert_int_equal(link_state(p.b), LINK_OPEN);
        assert_int_equal(link_is_shared(p.a), offers);
        assert_int_equal(link_is_shared(p.b), offers);
        pair_free(&p);
    }
}

static void test_hello_names_the_lane(void **state)
{
    (void)state;
    struct pair p;
    pair_init(&p, false);
    struct buf hello = take_output(p.a, start);
    uint16_t lane = 0;
    assert_true(link_hello_lane(bytes_of(hello.p, LINK_HELLO_HEAD), &lane));
    assert_int_equal(lane, 3);
    assert_false(link_hello_lane(bytes_of(hello.p, LINK_HELLO_HEAD - 1), &lane));
    hello.p[0] ^= 1;
    assert_false(link_hello_lane(bytes_of(hello.p, LINK_HELLO_HEAD), &lane));
    buf_free(&hello);
    pair_free(&p);
}

static bool contains(struct bytes text, const char *what)
{
    return memmem(text.p, text.n, what, strlen(what)) != NULL;
}

static void refused(struct link_identity a, struct link_identity b, bool full, const char *why)
{
    struct pair p = {.a_self = a, .b_self = b};
    struct link_options oa = options(&p.a_self), ob = options(&p.b_self);
    p.a = link_new(&oa, p.b_self.address);
    p.b = link_accept(&ob, start, full);
    link_dial(p.a, start);
    link_connected(p.a, start);
    assert_int_equal(shake(&p, 7), why ? ERR_PROTOCOL : OK);
    assert_int_equal(link_state(p.b), why ? LINK_CLOSED : LINK_OPEN);
    if (why) {
        struct bytes given = link_why(p.a);
        if (!contains(given, why))
            fail_msg("%.*s", BYTES_FMT(given));
        assert_true(contains(link_why(p.b), why));
        assert_false(say(p.b, far, bytes_str("x")));
    }
    pair_free(&p);
}

static void test_refusals(void **state)
{
    (void)state;
    refused(identity("c", 1, 1), identity("c", 1, 2), false, NULL);
    refused(identity("c", 0, 1), identity("c", 1, 2), false, NULL); /* has not joined yet */
    refused(identity("c", 1, 1), identity("c", 0, 2), false, NULL);
    refused(identity("c", 1, 1), identity("d", 1, 2), false,
            "to the cluster \"d\", not to the cluster \"c\"");
    refused(identity("c", 1, 1), identity("c", 2, 2), false, "another cluster of the same name");
    refused(identity("c", 1, 1), identity("c", 1, 1), false, "connected to itself");
    struct link_identity copy = identity("c", 1, 1);
    copy.address.port++;
    refused(copy, identity("c", 1, 1), false, "data directories is a copy");
    refused(identity("c", 1, 1), identity("c", 1, 2), true, "too many connections");
}

/* A hello of another version is understood as far as that. */
static void test_refuses_version(void **state)
{
    (void)state;
    static const uint8_t other[] = {0x48, 0x45, 0x4C, 0x4E, 9, 0, 0, 0, 0, 0};
    struct buf hello = {0}, none = {0};
    buf_put(&hello, other, sizeof other);
    buf_be32(&hello, crc32c(0, hello.p, hello.n));
    struct link_identity self = identity("c", 1, 2);
    struct link_options o = options(&self);
    struct link *l = link_accept(&o, start, false);
    assert_int_equal(feed(l, buf_bytes(&hello), &none), OK);
    assert_int_equal(link_state(l), LINK_CLOSED);
    struct buf answer = take_output(l, start);
    assert_true(contains(buf_bytes(&answer), "speaks version 1 of the internode protocol, not 9"));
    assert_int_equal(answer.p[5], LINK_REFUSED_VERSION);
    buf_free(&answer);
    buf_free(&hello);
    link_free(l);
}

static void test_expects_a_node(void **state)
{
    (void)state;
    for (uint8_t expected = 2; expected < 4; expected++) {
        struct pair p;
        pair_init(&p, false);
        link_expect(p.a, (struct uuid){{expected}});
        assert_int_equal(shake(&p, 1000), expected == 2 ? OK : ERR_PROTOCOL);
        pair_free(&p);
    }
}

/* Any bit of a handshake: never welcome, unless it was as good as it was. */
static void test_handshake_flips(void **state)
{
    (void)state;
    for (int side = 0; side < 2; side++)
        for (size_t bit = 0;; bit++) {
            struct pair p;
            struct buf none = {0};
            pair_init(&p, false);
            struct buf hello = take_output(p.a, start);
            struct link *to = p.b;
            if (side) {
                assert_int_equal(feed(p.b, buf_bytes(&hello), &none), OK);
                buf_free(&hello);
                hello = take_output(p.b, start);
                to = p.a;
            }
            bool end = bit / 8 == hello.n;
            if (!end) {
                hello.p[bit / 8] ^= (uint8_t)(1 << bit % 8);
                err_t err = feed(to, buf_bytes(&hello), &none);
                assert_true(err != OK || link_state(to) == LINK_HELLO);
            }
            buf_free(&hello);
            pair_free(&p);
            if (end)
                break;
        }
}

static void test_handshake_in_time(void **state)
{
    (void)state;
    struct pair p;
    pair_init(&p, false);
    struct now late = {{link_deadline(p.b).us}, {0}};
    assert_int_equal(late.mono.us, start.mono.us + 2000000);
    link_tick(p.b, (struct now){{late.mono.us - 1}, {0}});
    assert_int_equal(link_state(p.b), LINK_HELLO);
    link_tick(p.b, late);
    link_tick(p.a, late);
    assert_int_equal(link_state(p.b), LINK_CLOSED);
    assert_int_equal(link_state(p.a), LINK_CLOSED);
    pair_free(&p);
}

/* --- Frames ----------------------------------------------------------------------------------- */

/* Messages of these sizes, in one go; their bytes follow from size and place. */
static void fill(struct buf *b, size_t n, size_t i, bool dense)
{
    b->n = 0;
    for (size_t k = 0; k < n; k++)
        buf_u8(b, (uint8_t)(dense ? (k * 2654435761u) >> 11 : k / 64 + i));
}

static void passes(const size_t *sizes, size_t count, bool compress, size_t piece, bool dense)
{
    struct pair p;
    struct buf text = {0}, got = {0};
    open_pair(&p, compress);
    for (size_t i = 0; i < count; i++) {
        fill(&text, sizes[i], i, dense);
        assert_true(say(p.a, far, buf_bytes(&text)));
    }
    struct buf wire = take_output(p.a, start);
    for (size_t at = 0; at < wire.n; at += piece) {
        size_t n = wire.n - at < piece ? wire.n - at : piece;
        uint8_t *copy = malloc(n);
        memcpy(copy, wire.p + at, n);
        assert_int_equal(feed(p.b, bytes_of(copy, n), &got), OK);
        free(copy);
    }
    struct cur c = cur_of(buf_bytes(&got));
    for (size_t i = 0; i < count; i++) {
        fill(&text, sizes[i], i, dense);
        assert_int_equal(cur_be32(&c), sizes[i]);
        assert_true(bytes_equal(cur_take(&c, sizes[i]), buf_bytes(&text)));
    }
    assert_true(cur_at_end(&c));
    assert_int_equal(link_queued_bytes(p.a), 0);
    if (compress && !dense && got.n > 1000 &&
        got.n <= LINK_FRAME_MAX) /* parts are sent as they are */
        assert_true(wire.n < got.n / 4);
    if (!compress && count > 100 && got.n < 60000)
        assert_true(wire.n == got.n + FRAME_HEADER); /* all in one frame */
    buf_free(&wire);
    buf_free(&text);
    buf_free(&got);
    pair_free(&p);
}

static void test_frames(void **state)
{
    (void)state;
    static const size_t small[] = {0, 1, 5, 300, 0, 2000, 17};
    static const size_t large[] = {
        10, 70000, LINK_FRAME_MAX - 4, 3, LINK_FRAME_MAX - 3, 1, 3 * LINK_FRAME_MAX + 17, 9};
    size_t many[500];
    for (size_t i = 0; i < 500; i++)
        many[i] = i % 100;
    for (int compress = 0; compress < 2; compress++) {
        for (size_t piece = 1; piece < 40; piece++)
            passes(small, 7, compress, piece, false);
        passes(many, 500, compress, 1 << 20, false);
        passes(many, 500, compress, 13, false);
        passes(many, 500, compress, 1000, true);
    }
    static const size_t lone[] = {1000000};
    passes(lone, 1, true, 4096, false);
    passes(lone, 1, true, 4096, true);
    /* The queue takes one message more when it is not full: so one at a time here. */
    for (size_t i = 0; i < sizeof large / sizeof *large; i++) {
        passes(&large[i], 1, false, 250000, false);
        passes(&large[i], 1, true, 250001, i % 2);
    }
}

/* A guess that was too low still makes frames of a legal size. */
static void test_wrong_guess(void **state)
{
    (void)state;
    struct pair p;
    struct buf got = {0};
    open_pair(&p, false);
    assert_true(say(p.a, far, bytes_str("first")));
    struct buf *b = link_begin_message(p.a, far, 10);
    memset(buf_extend(b, LINK_FRAME_MAX), 7, LINK_FRAME_MAX);
    assert_true(link_end_message(p.a));
    struct buf wire = take_output(p.a, start);
    assert_int_equal(feed(p.b, buf_bytes(&wire), &got), OK);
    assert_int_equal(got.n, 4 + 5 + 4 + LINK_FRAME_MAX);
    assert_int_equal(load_be32(got.p + 9), LINK_FRAME_MAX);
    buf_free(&wire);
    buf_free(&got);
    pair_free(&p);
}

/* Every bit of frames, plain and in LZ4 and in parts: an error at the latest when the frame is
 * whole, and never a message that was not sent. */
static void test_frame_flips(void **state)
{
    (void)state;
    for (int compress = 0; compress < 2; compress++)
        for (size_t bit = 0;; bit++) {
            struct pair p;
            struct buf got = {0}, text = {0};
            open_pair(&p, compress);
            fill(&text, 300, 1, false);
            assert_true(say(p.a, far, bytes_str("one")));
            assert_true(say(p.a, far, buf_bytes(&text)));
            struct buf wire = take_output(p.a, start);
            bool end = bit / 8 == wire.n;
            if (!end) {
                wire.p[bit / 8] ^= (uint8_t)(1 << bit % 8);
                assert_int_equal(feed(p.b, buf_bytes(&wire), &got), ERR_CORRUPT);
                assert_int_equal(got.n, 0);
            }
            buf_free(&wire);
            buf_free(&text);
            buf_free(&got);
            pair_free(&p);
            if (end)
                break;
        }
}

static void put_frame(struct buf *wire, uint8_t flags, struct bytes payload)
{
    size_t at = wire->n;
    buf_extend(wire, FRAME_HEADER);
    buf_put_bytes(wire, payload);
    frame_put_header(wire->p + at, flags, bytes_of(wire->p + at + FRAME_HEADER, payload.n));
}

static void malformed(const char *payload, size_t n, uint8_t flags)
{
    struct pair p;
    struct buf wire = {0}, got = {0};
    open_pair(&p, false);
    put_frame(&wire, flags, bytes_of(payload, n));
    assert_int_equal(feed(p.b, buf_bytes(&wire), &got), ERR_CORRUPT);
    assert_int_equal(got.n, 0);
    buf_free(&wire);
    buf_free(&got);
    pair_free(&p);
}

/* Frames with a right checksum and wrong contents. */
static void test_malformed_frames(void **state)
{
    (void)state;
    malformed("\0\0\0\5abcd", 8, 0);
    malformed("\0\0\0", 3, 0);
    malformed("\xff\xff\xff\xff", 4, 0);
    malformed("\0\0\0\5abcd", 8, FRAME_LZ4);
    malformed("\0", 1, FRAME_LZ4);
    malformed("\x7f\xff\xff\xff\0", 5, FRAME_LZ4);
    malformed("abcd", 4, FRAME_NEXT_PART);          /* of nothing */
    malformed("\0\0\0\4abcd", 8, FRAME_FIRST_PART); /* it is the whole */
    malformed("\xff\0\0\0abcd", 8, FRAME_FIRST_PART);
    malformed("\x05\0\0\0abcd", 8, FRAME_FIRST_PART); /* longer than a question may be */
    malformed("\0\0\0\1a", 5, 8);
    malformed("\0\0\0\1a", 5, FRAME_LZ4 | FRAME_FIRST_PART);
    /* Between the parts nothing else begins. */
    struct pair p;
    struct buf wire = {0}, got = {0};
    open_pair(&p, false);
    put_frame(&wire, FRAME_FIRST_PART,
              bytes_of("\0\0\0\x14"
                       "abcd",
                       8));
    put_frame(&wire, FRAME_FIRST_PART,
              bytes_of("\0\0\0\x14"
                       "abcd",
                       8));
    assert_int_equal(feed(p.b, buf_bytes(&wire), &got), ERR_CORRUPT);
    buf_free(&wire);
    buf_free(&got);
    pair_free(&p);
}

static void test_expired_in_the_queue(void **state)
{
    (void)state;
    struct pair p;
    struct buf got = {0};
    open_pair(&p, false);
    struct now later = {{start.mono.us + 1000}, {0}};
    struct mono_us soon = {start.mono.us + 500}, after = {start.mono.us + 1500};
    say(p.a, soon, bytes_str("gone"));
    say(p.a, after, bytes_str("stays"));
    say(p.a, soon, bytes_str("gone too"));
    say(p.a, after, bytes_str("and I"));
    struct buf wire = take_output(p.a, later);
    assert_int_equal(feed(p.b, buf_bytes(&wire), &got), OK);
    assert_int_equal(got.n, 4 + 5 + 4 + 5);
    assert_memory_equal(got.p + 4, "stays", 5);
    assert_memory_equal(got.p + 13, "and I", 5);
    buf_free(&wire);
    got.n = 0;
    /* All of a frame, all of a message in parts, and what stands behind them. */
    struct buf text = {0};
    fill(&text, 100000, 0, false);
    say(p.a, soon, buf_bytes(&text));
    fill(&text, 2 * LINK_FRAME_MAX, 0, false);
    say(p.a, soon, buf_bytes(&text));
    wire = take_output(p.a, later);
    assert_int_equal(wire.n, 0);
    assert_int_equal(link_queued_bytes(p.a), 0);
    say(p.a, soon, buf_bytes(&text));
    buf_free(&text);
    /* (the queue is full now: it takes no more until the socket does) */
    assert_false(say(p.a, after, bytes_str("last")));
    wire = take_output(p.a, later);
    assert_int_equal(wire.n, 0);
    assert_true(say(p.a, after, bytes_str("last")));
    wire = take_output(p.a, later);
    assert_int_equal(feed(p.b, buf_bytes(&wire), &got), OK);
    assert_int_equal(got.n, 8);
    buf_free(&wire);
    buf_free(&got);
    pair_free(&p);
}

/* A reader that takes little: what is queued is bounded, in order, and its memory is given back. */
static void test_slow_reader(void **state)
{
    (void)state;
    struct pair p;
    struct buf got = {0}, text = {0};
    open_pair(&p, false);
    struct prng r;
    prng_init(&r, 3);
    uint32_t sent = 0, seen = 0, refusals = 0;
    buf_extend(&text, 3000);
    memset(text.p, 1, text.n);
    for (int step = 0; step < 20000 || link_queued_bytes(p.a); step++) {
        store_be32(text.p, sent);
        if (step < 20000 && say(p.a, far, bytes_of(text.p, 4 + prng_below(&r, 2996))))
            sent++;
        else if (step < 20000)
            refusals++;
        struct bytes out = link_output(p.a, start);
        size_t n = out.n < 1200 ? out.n : 1200;
        if (n) {
            assert_int_equal(feed(p.b, bytes_of(out.p, n), &got), OK);
            link_sent(p.a, n);
        }
        assert_true(link_queued_bytes(p.a) <= (1 << 20) + 3100);
        for (struct cur c = cur_of(buf_bytes(&got)); !cur_at_end(&c);) {
            uint32_t m = cur_be32(&c);
            assert_int_equal(load_be32(cur_take(&c, m).p), seen);
            seen++;
        }
        got.n = 0;
    }
    assert_int_equal(seen, sent);
    assert_true(refusals > 1000);
    buf_free(&got);
    buf_free(&text);
    pair_free(&p);
}

/* What is too long is taken back as if it had not been begun. */
static void test_too_long(void **state)
{
    (void)state;
    struct pair p;
    struct buf got = {0};
    open_pair(&p, false);
    for (int before = 0; before < 2; before++) {
        if (before)
            assert_true(say(p.a, far, bytes_str("before")));
        struct buf *b = link_begin_message(p.a, far, 10);
        memset(buf_extend(b, LINK_REQUEST_MAX + 1), 7, LINK_REQUEST_MAX + 1);
        assert_false(link_end_message(p.a));
        assert_true(say(p.a, far, bytes_str("after")));
    }
    struct buf wire = take_output(p.a, start);
    assert_int_equal(feed(p.b, buf_bytes(&wire), &got), OK);
    assert_int_equal(got.n, 9 + 10 + 9);
    assert_memory_equal(got.p + 13, "before", 6);
    buf_free(&wire);
    buf_free(&got);
    pair_free(&p);
}

/* --- Breaking --------------------------------------------------------------------------------- */

static void test_backoff(void **state)
{
    (void)state;
    struct link_identity self = identity("c", 1, 1);
    struct link_options o = options(&self);
    struct link *l = link_new(&o, self.address);
    struct now now = start;
    int64_t expected = 50000;
    int jittered = 0;
    for (int i = 0; i < 10; i++) {
        assert_int_equal(link_state(l), LINK_IDLE);
        assert_true(say(l, far, bytes_str("x")));
        link_dial(l, now);
        link_broke(l, now);
        assert_int_equal(link_queued_bytes(l), 0);
        assert_int_equal(link_state(l), LINK_WAIT);
        assert_false(say(l, far, bytes_str("x")));
        int64_t wait = link_deadline(l).us - now.mono.us;
        assert_true(wait >= expected / 2 && wait <= expected);
        jittered += wait != expected && wait != expected / 2;
        now.mono.us += wait - 1;
        link_tick(l, now);
        assert_int_equal(link_state(l), LINK_WAIT);
        now.mono.us++;
        link_tick(l, now);
        expected = expected * 2 < 2000000 ? expected * 2 : 2000000;
    }
    assert_true(jittered > 5);
    link_dial(l, now);
    link_broke(l, now);
    link_end_wait(l);
    assert_int_equal(link_state(l), LINK_IDLE);
    assert_int_equal(link_deadline(l).us, MONO_NEVER.us);
    link_free(l);
}

/* What a connection left half done is not there in the next. */
static void test_broken_in_the_middle(void **state)
{
    (void)state;
    struct pair p;
    struct buf got = {0};
    open_pair(&p, false);
    say(p.a, far, bytes_str("lost"));
    struct bytes out = link_output(p.a, start);
    link_sent(p.a, out.n / 2);
    link_broke(p.a, start);
    link_broke(p.b, start);
    assert_int_equal(link_state(p.b), LINK_CLOSED);
    link_free(p.b);
    link_end_wait(p.a);
    struct link_options ob = options(&p.b_self);
    p.b = link_accept(&ob, start, false);
    say(p.a, far, bytes_str("new"));
    link_dial(p.a, start);
    link_connected(p.a, start);
    assert_int_equal(shake(&p, 11), OK);
    struct buf wire = take_output(p.a, start);
    assert_int_equal(feed(p.b, buf_bytes(&wire), &got), OK);
    assert_int_equal(got.n, 7);
    assert_memory_equal(got.p + 4, "new", 3);
    buf_free(&wire);
    buf_free(&got);
    pair_free(&p);
}

/* Peers that gave up on a busy node would add more handshakes to its load. */
static void test_tls_has_more_time(void **state)
{
    (void)state;
    struct link_identity self = identity("c", 1, 1);
    struct link_options o = options(&self);
    struct link *ends[] = {link_new(&o, identity("c", 1, 2).address),
                           link_accept(&o, start, false)};
    link_dial(ends[0], start);
    for (int i = 0; i < 2; i++) {
        struct now now = start;
        link_begin_tls(ends[i], now);
        if (i == 0)
            link_connected(ends[i], now);
        now.mono.us += 14 * o.handshake_us;
        link_tick(ends[i], now);
        assert_int_equal(link_state(ends[i]), LINK_HELLO);
        now.mono.us += o.handshake_us;
        link_tick(ends[i], now);
        assert_int_equal(link_state(ends[i]), LINK_CLOSED);
        link_free(ends[i]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_welcome),
        cmocka_unit_test(test_hello_names_the_lane),
        cmocka_unit_test(test_shared),
        cmocka_unit_test(test_refusals),
        cmocka_unit_test(test_refuses_version),
        cmocka_unit_test(test_expects_a_node),
        cmocka_unit_test(test_handshake_flips),
        cmocka_unit_test(test_handshake_in_time),
        cmocka_unit_test(test_frames),
        cmocka_unit_test(test_wrong_guess),
        cmocka_unit_test(test_frame_flips),
        cmocka_unit_test(test_malformed_frames),
        cmocka_unit_test(test_expired_in_the_queue),
        cmocka_unit_test(test_too_long),
        cmocka_unit_test(test_slow_reader),
        cmocka_unit_test(test_backoff),
        cmocka_unit_test(test_broken_in_the_middle),
        cmocka_unit_test(test_tls_has_more_time),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
