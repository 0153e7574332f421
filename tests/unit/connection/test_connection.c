/* The connection machine against a scripted server: what it is given, byte by byte, and what it
 * says. No socket. */
#include "client/connection/connection.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { ANSWERS_MAX = 70000 };

/* A server that answers the start-up, and what the owner saw. */
struct world {
    struct connection *c;
    struct arena a;
    uint8_t version;
    enum compression compression;
    bool framing;
    struct buf in;   /* from the client, not yet read, without frames */
    struct buf out;  /* envelopes to send */
    struct buf wire; /* the same as they travel */
    /* what came to the owner */
    uint64_t tags[ANSWERS_MAX];
    bool lost[ANSWERS_MAX];
    struct buf bodies;
    size_t answers_count;
    uint64_t send_on_answer; /* tag to send when an answer comes */
};

static void on_answer(void *context, struct connection *c, const struct connection_answer *a)
{
    struct world *w = context;
    assert_true(w->answers_count < ANSWERS_MAX);
    w->tags[w->answers_count] = a->tag;
    w->lost[w->answers_count++] = a->lost;
    buf_put_bytes(&w->bodies, a->body);
    if (w->send_on_answer == 0)
        return;
    struct buf *out = connection_begin(c, OPCODE_QUERY, 0, w->send_on_answer);
    assert_int_equal(out == NULL, a->lost);
    w->send_on_answer = 0;
    if (out == NULL)
        return;
    buf_put_str(out, "again");
    connection_end(c);
}

static struct world *world_new(struct connection_options options)
{
    struct world *w = calloc(1, sizeof *w);
    arena_init(&w->a, 0);
    w->version = options.version ? options.version : PROTOCOL_VERSION_MAX;
    w->c = connection_new(&options, (struct connection_owner){.context = w, .answer = on_answer});
    return w;
}

static void world_free(struct world *w)
{
    connection_free(w->c);
    arena_free(&w->a);
    buf_free(&w->in);
    buf_free(&w->out);
    buf_free(&w->wire);
    buf_free(&w->bodies);
    free(w);
}

/* Takes the client's output, out of its frames, n bytes at a time as a socket might. */
static void pump_client(struct world *w)
{
    struct buf raw = {0}, scratch = {0};
    for (struct bytes o; (o = connection_output(w->c)).n;) {
        size_t n = o.n > 7 ? o.n / 2 : o.n;
        buf_put(&raw, o.p, n);
        connection_sent(w->c, n);
    }
    struct bytes left = buf_bytes(&raw);
    if (!w->framing) {
        buf_put_bytes(&w->in, left);
        left.n = 0;
    }
    while (left.n) {
        struct fail fail = {.arena = &w->a};
        size_t used;
        struct bytes payload;
        bool self_contained;
        assert_int_equal(frame_decode(left, w->compression == COMPRESSION_LZ4, &scratch, &used,
                                      &payload, &self_contained, &fail),
                         OK);
        assert_true(used > 0);
        buf_put_bytes(&w->in, payload);
        left = bytes_skip(left, used);
    }
    buf_free(&raw);
    buf_free(&scratch);
}

/* The next envelope of the client; its body inflated, in the arena. */
static struct envelope next_request(struct world *w, struct bytes *body)
{
    pump_client(w);
    assert_true(w->in.n >= ENVELOPE_HEADER_BYTES);
    struct envelope e = envelope_decode(w->in.p);
    size_t whole = ENVELOPE_HEADER_BYTES + e.length;
    assert_true(w->in.n >= whole);
    assert_false(e.response);
    assert_int_equal(e.version, w->version);
    struct bytes raw = bytes_of(w->in.p + ENVELOPE_HEADER_BYTES, e.length);
    if (e.flags & ENVELOPE_COMPRESSED) {
        struct buf out = buf_in(&w->a);
        assert_int_equal(compression_inflate(w->compression, raw, 1 << 24, &out), OK);
        *body = buf_bytes(&out);
    } else {
        *body = arena_dup(&w->a, raw);
    }
    memmove(w->in.p, w->in.p + whole, w->in.n - whole);
    w->in.n -= whole;
    return e;
}

static struct envelope expect_request(struct world *w, uint8_t opcode, struct bytes *body)
{
    struct bytes ignored;
    struct envelope e = next_request(w, body ? body : &ignored);
    assert_int_equal(e.opcode, opcode);
    return e;
}

/* --- the server's side ------------------------------------------------------------------------ */

static void put_answer(struct world *w, uint8_t opcode, int16_t stream, struct bytes body)
{
    bool compress = !w->framing && w->compression != COMPRESSION_NONE;
    size_t at = envelope_begin(&w->out, w->version, compress ? ENVELOPE_COMPRESSED : 0, stream,
                               opcode, true);
    if (compress)
        compression_deflate(w->compression, body, &w->out);
    else
        buf_put_bytes(&w->out, body);
    envelope_end(&w->out, at);
}

/* w->out as it travels, in w->wire. */
static struct bytes to_wire(struct world *w)
{
    w->wire.n = 0;
    if (w->framing)
        frame_encode_envelopes(buf_bytes(&w->out), w->compression == COMPRESSION_LZ4, &w->wire);
    else
        buf_put_bytes(&w->wire, buf_bytes(&w->out));
    w->out.n = 0;
    return buf_bytes(&w->wire);
}

/* Gives the client what is in w->out, in pieces of step bytes. */
static err_t give(struct world *w, size_t step)
{
    struct bytes b = to_wire(w);
    while (b.n) {
        size_t n = b.n < step ? b.n : step;
        uint8_t *exact = malloc(n); /* so that ASan sees a read past its end or after the call */
        memcpy(exact, b.p, n);
        err_t err = connection_receive(w->c, bytes_of(exact, n));
        memset(exact, 0xEE, n);
        free(exact);
        TRY(err);
        b = bytes_skip(b, n);
    }
    return OK;
}

static void put_supported(struct world *w)
{
    static const char *const versions[] = {"3.4.6", "3.4.7"}, *const packs[] = {"snappy", "lz4"};
    struct buf b = {0};
    buf_be16(&b, 2);
    wire_put_cstring(&b, "CQL_VERSION");
    request_put_string_list(&b, versions, 2);
    wire_put_cstring(&b, "COMPRESSION");
    request_put_string_list(&b, packs, 2);
    put_answer(w, OPCODE_SUPPORTED, 0, buf_bytes(&b));
    buf_free(&b);
}

static void put_error_in(struct world *w, uint8_t version, int16_t stream, err_t err,
                         const char *text)
{
    struct fail f = {.err = err, .message = bytes_str(text)};
    size_t at = envelope_begin(&w->out, version, 0, stream, OPCODE_ERROR, true);
    response_put_error(&w->out, &f, version);
    envelope_end(&w->out, at);
}

/* The start-up up to and with the answer to STARTUP: READY or AUTHENTICATE. */
static void start(struct world *w, uint8_t answer, size_t step)
{
    struct bytes body;
    expect_request(w, OPCODE_OPTIONS, NULL);
    put_supported(w);
    assert_int_equal(give(w, step), OK);
    expect_request(w, OPCODE_STARTUP, &body);
    struct string_map m;
    struct fail fail = {.arena = &w->a};
    assert_int_equal(request_decode_string_map(body, &w->a, &m, &fail), OK);
    assert_true(bytes_equal_str(string_map_get(&m, "CQL_VERSION"), "3.4.6"));
    enum compression chosen = COMPRESSION_NONE;
    struct bytes name = string_map_get(&m, "COMPRESSION");
    assert_true(bytes_is_null(name) || compression_parse(name, &chosen));
    put_answer(w, answer, 0, answer == OPCODE_AUTHENTICATE ? bytes_of("\0\1X", 3) : bytes_str(""));
    assert_int_equal(give(w, step), OK);
    w->framing = w->version >= 5;
    w->compression = chosen;
}

static void send_query(struct world *w, uint64_t tag, const char *text)
{
    struct buf *out = connection_begin(w->c, OPCODE_QUERY, 0, tag);
    assert_non_null(out);
    buf_put_str(out, text);
    connection_end(w->c);
}

static struct world *ready_world(uint8_t version, enum compression compression)
{
    struct world *w =
        world_new((struct connection_options){.version = version, .compression = compression});
    start(w, OPCODE_READY, SIZE_MAX);
    assert_int_equal(connection_state(w->c), CONNECTION_READY);
    return w;
}

static void assert_failed(struct world *w, err_t err, const char *text)
{
    assert_int_equal(connection_state(w->c), CONNECTION_FAILED);
    const struct fail *f = connection_failure(w->c);
    assert_int_equal(f->err, err);
    if (f->message.n != strlen(text) || memcmp(f->message.p, text, f->message.n) != 0)
        fail_msg("it failed with \"%.*s\", not \"%s\"", BYTES_FMT(f->message), text);
    assert_null(connection_begin(w->c, OPCODE_QUERY, 0, 1));
}

/* --- start-up --------------------------------------------------------------------------------- */

static void test_every_version_and_compression_cut_at_every_byte(void **state)
{
    (void)state;
    for (uint8_t version = 3; version <= 5; version++)
        for (enum compression z = COMPRESSION_NONE; z <= COMPRESSION_SNAPPY; z++)
            for (size_t step = 1; step < 40; step++) {
                struct world *w =
                    world_new((struct connection_options){.version = version, .compression = z});
                start(w, OPCODE_READY, step);
                assert_int_equal(connection_state(w->c), CONNECTION_READY);
                assert_int_equal(w->compression,
                                 version == 5 && z == COMPRESSION_SNAPPY ? COMPRESSION_NONE : z);
                assert_true(bytes_equal_str(connection_supported(w->c, "COMPRESSION"), "snappy"));
                struct bytes body;
                const char *long_text = "a text that repeats itself, a text that repeats itself, a "
                                        "text that repeats itself, again and again and again";
                send_query(w, 7, "short");
                send_query(w, 8, long_text);
                struct envelope e = expect_request(w, OPCODE_QUERY, &body);
                assert_true(bytes_equal_str(body, "short"));
                struct envelope e2 = expect_request(w, OPCODE_QUERY, &body);
                assert_true(bytes_equal_str(body, long_text));
                assert_int_equal((e2.flags & ENVELOPE_COMPRESSED) != 0,
                                 version < 5 && z != COMPRESSION_NONE);
                put_answer(w, OPCODE_RESULT, e2.stream, bytes_str("second"));
                put_answer(w, OPCODE_RESULT, e.stream, bytes_str("first"));
                assert_int_equal(give(w, step), OK);
                assert_int_equal(w->answers_count, 2);
                assert_int_equal(w->tags[0], 8);
                assert_int_equal(w->tags[1], 7);
                assert_true(bytes_equal_str(buf_bytes(&w->bodies), "secondfirst"));
                assert_int_equal(connection_outstanding(w->c), 0);
                world_free(w);
            }
}

static void test_credentials(void **state)
{
    (void)state;
    for (uint8_t version = 3; version <= 5; version++) {
        struct world *w = world_new((struct connection_options){
            .version = version, .username = bytes_str("me"), .password = bytes_str("pass")});
        struct bytes body;
        start(w, OPCODE_AUTHENTICATE, 3);
        assert_int_equal(connection_state(w->c), CONNECTION_OPENING);
        expect_request(w, OPCODE_AUTH_RESPONSE, &body);
        assert_int_equal(body.n, 4 + 8);
        assert_memory_equal(body.p, "\0\0\0\x08\0me\0pass", body.n);
        put_answer(w, OPCODE_AUTH_CHALLENGE, 0, bytes_of("\0\0\0\0", 4));
        assert_int_equal(give(w, 3), OK);
        expect_request(w, OPCODE_AUTH_RESPONSE, NULL);
        put_answer(w, OPCODE_AUTH_SUCCESS, 0, bytes_of("\xff\xff\xff\xff", 4));
        assert_int_equal(give(w, 3), OK);
        assert_int_equal(connection_state(w->c), CONNECTION_READY);
        assert_true(connection_authenticated(w->c));
        world_free(w);
    }
}

static void test_credentials_that_are_wrong_or_missing(void **state)
{
    (void)state;
    struct world *w = world_new(
        (struct connection_options){.username = bytes_str("me"), .password = bytes_str("x")});
    start(w, OPCODE_AUTHENTICATE, SIZE_MAX);
    expect_request(w, OPCODE_AUTH_RESPONSE, NULL);
    put_error_in(w, 5, 0, ERR_BAD_CREDENTIALS, "wrong");
    assert_int_equal(give(w, SIZE_MAX), ERR_BAD_CREDENTIALS);
    assert_failed(w, ERR_BAD_CREDENTIALS, "wrong");
    assert_true(connection_refused(w->c));
    assert_int_equal(connection_retry_version(w->c), 0);
    world_free(w);

    w = world_new((struct connection_options){0});
    expect_request(w, OPCODE_OPTIONS, NULL);
    put_supported(w);
    assert_int_equal(give(w, SIZE_MAX), OK);
    put_answer(w, OPCODE_AUTHENTICATE, 0, bytes_of("\0\1X", 3));
    assert_int_equal(give(w, SIZE_MAX), ERR_UNAUTHORIZED);
    assert_failed(w, ERR_UNAUTHORIZED, "Remote end requires authentication");
    assert_false(connection_refused(w->c));
    world_free(w);
}

static void test_events_are_registered_for_and_come_with_tag_0(void **state)
{
    (void)state;
    struct world *w = world_new((struct connection_options){.events = true});
    struct bytes body, *list;
    uint16_t count;
    struct fail fail = {.arena = &w->a};
    start(w, OPCODE_READY, SIZE_MAX);
    assert_int_equal(connection_state(w->c), CONNECTION_OPENING);
    expect_request(w, OPCODE_REGISTER, &body);
    assert_int_equal(request_decode_string_list(body, &w->a, &list, &count, &fail), OK);
    assert_int_equal(count, 3);
    put_answer(w, OPCODE_READY, 0, bytes_str(""));
    put_answer(w, OPCODE_EVENT, -1, bytes_str("event"));
    assert_int_equal(give(w, 5), OK);
    assert_int_equal(connection_state(w->c), CONNECTION_READY);
    assert_int_equal(w->answers_count, 1);
    assert_int_equal(w->tags[0], 0);
    assert_true(bytes_equal_str(buf_bytes(&w->bodies), "event"));
    world_free(w);
}

static void test_stepping_down_to_what_the_server_knows(void **state)
{
    (void)state;
    static const struct {
        uint8_t asked, answered, retry;
        const char *text;
    } cases[] = {
        {5, 4, 4,
         "Invalid or unsupported protocol version (5); the lowest supported version is 3 and the "
         "greatest is 4"},
        {5, 5, 4,
         "Invalid or unsupported protocol version (5); supported versions are (3/v3, 4/v4, "
         "5/v5-beta)"},
        {5, 5, 3, "Invalid or unsupported protocol version (5); supported versions are (3/v3)"},
        {5, 5, 3,
         "Invalid or unsupported protocol version (5); supported versions are (3/v3, 4/v4-beta)"},
        {5, 3, 3, "Invalid or unsupported protocol version: 5"},
        {5, 5, 4, "Beta version of the protocol used (5/v5-beta), but USE_BETA flag is unset"},
        {3, 3, 0, "Invalid or unsupported protocol version (3); supported versions are (6/v6)"},
        {5, 5, 0, "Something else"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct world *w = world_new((struct connection_options){.version = cases[i].asked});
        expect_request(w, OPCODE_OPTIONS, NULL);
        put_error_in(w, cases[i].answered, 0, ERR_PROTOCOL, cases[i].text);
        assert_int_equal(give(w, 4), ERR_PROTOCOL);
        assert_failed(w, ERR_PROTOCOL, cases[i].text);
        assert_int_equal(connection_retry_version(w->c), cases[i].retry);
        world_free(w);
    }
}

static void test_a_server_of_protocol_2_is_too_old(void **state)
{
    (void)state;
    struct world *w = world_new((struct connection_options){0});
    static const uint8_t answer[] = {0x82, 0, 0, OPCODE_ERROR, 0, 0, 0, 6, 0, 0, 0, 10, 0, 0};
    assert_int_equal(connection_receive(w->c, bytes_of(answer, sizeof answer)), ERR_PROTOCOL);
    assert_failed(w, ERR_PROTOCOL, "The server speaks protocol version 2 only, which is too old");
    world_free(w);
}

static void test_a_cql_version_that_the_server_lacks(void **state)
{
    (void)state;
    struct world *w = world_new((struct connection_options){.cql_version = "9.9.9"});
    expect_request(w, OPCODE_OPTIONS, NULL);
    put_supported(w);
    assert_int_equal(give(w, SIZE_MAX), ERR_INVALID);
    assert_failed(w, ERR_INVALID,
                  "cql_version '9.9.9' is not supported by remote (w/ native protocol). Supported "
                  "versions: ['3.4.6', '3.4.7']");
    world_free(w);
}

/* --- requests --------------------------------------------------------------------------------- */

static void test_all_streams_are_used_and_used_again(void **state)
{
    (void)state;
    struct world *w = ready_world(4, COMPRESSION_NONE);
    for (int round = 0; round < 2; round++) {
        bool seen[32768] = {0};
        for (uint64_t tag = 1; tag <= 32768; tag++)
            send_query(w, tag, "q");
        assert_null(connection_begin(w->c, OPCODE_QUERY, 0, 99999));
        assert_int_equal(connection_outstanding(w->c), 32768);
        w->in.n = 0;
        pump_client(w);
        for (size_t at = 0; at < w->in.n; at += ENVELOPE_HEADER_BYTES + 1) {
            struct envelope e = envelope_decode(w->in.p + at);
            assert_true(e.stream >= 0 && !seen[e.stream]);
            seen[e.stream] = true;
            put_answer(w, OPCODE_RESULT, e.stream, bytes_str("r"));
        }
        w->answers_count = 0;
        assert_int_equal(give(w, 1000), OK);
        assert_int_equal(w->answers_count, 32768);
        for (uint64_t tag = 1; tag <= 32768; tag++)
            assert_int_equal(w->tags[tag - 1], tag);
    }
    world_free(w);
}

static void test_few_streams_are_used_for_few_in_flight(void **state)
{
    (void)state;
    struct world *w = ready_world(5, COMPRESSION_LZ4);
    for (uint64_t tag = 1; tag < 1000; tag++) {
        send_query(w, tag, "q");
        struct envelope e = expect_request(w, OPCODE_QUERY, NULL);
        assert_int_equal(e.stream, 0);
        put_answer(w, OPCODE_RESULT, e.stream, bytes_str("r"));
        assert_int_equal(give(w, SIZE_MAX), OK);
        assert_int_equal(w->tags[tag - 1], tag);
    }
    world_free(w);
}

static void test_an_abandoned_stream_stays_taken_until_its_answer(void **state)
{
    (void)state;
    struct world *w = ready_world(5, COMPRESSION_NONE);
    send_query(w, 1, "slow");
    struct envelope slow = expect_request(w, OPCODE_QUERY, NULL);
    assert_true(connection_abandon(w->c, 1));
    assert_false(connection_abandon(w->c, 1));
    assert_false(connection_abandon(w->c, 2));
    send_query(w, 2, "next");
    struct envelope next = expect_request(w, OPCODE_QUERY, NULL);
    assert_int_not_equal(next.stream, slow.stream);
    put_answer(w, OPCODE_RESULT, slow.stream, bytes_str("late"));
    put_answer(w, OPCODE_RESULT, next.stream, bytes_str("in time"));
    assert_int_equal(give(w, SIZE_MAX), OK);
    assert_int_equal(w->answers_count, 1);
    assert_int_equal(w->tags[0], 2);
    assert_int_equal(connection_outstanding(w->c), 0);
    world_free(w);
}

static void test_a_lost_connection_answers_each_request_once(void **state)
{
    (void)state;
    struct world *w = ready_world(5, COMPRESSION_NONE);
    for (uint64_t tag = 1; tag <= 5; tag++)
        send_query(w, tag, "q");
    struct envelope first = expect_request(w, OPCODE_QUERY, NULL);
    put_answer(w, OPCODE_RESULT, first.stream, bytes_str("r"));
    assert_int_equal(give(w, SIZE_MAX), OK);
    assert_true(connection_abandon(w->c, 2));
    w->send_on_answer = 77; /* refused: the connection has failed */
    connection_lose(w->c, "the cable is cut");
    connection_lose(w->c, "again");
    assert_int_equal(w->answers_count, 4);
    for (size_t i = 1; i < 4; i++) {
        assert_true(w->lost[i]);
        assert_int_equal(w->tags[i], i + 2);
    }
    assert_failed(w, ERR_LOST, "the cable is cut");
    assert_int_equal(connection_receive(w->c, bytes_str("more")), ERR_LOST);
    world_free(w);
}

static void test_an_owner_may_send_from_within_an_answer(void **state)
{
    (void)state;
    for (uint8_t version = 4; version <= 5; version++) {
        struct world *w = ready_world(version, COMPRESSION_LZ4);
        struct bytes body;
        send_query(w, 1, "q");
        struct envelope e = expect_request(w, OPCODE_QUERY, NULL);
        w->send_on_answer = 2;
        put_answer(w, OPCODE_RESULT, e.stream, bytes_str("r"));
        assert_int_equal(give(w, SIZE_MAX), OK);
        expect_request(w, OPCODE_QUERY, &body);
        assert_true(bytes_equal_str(body, "again"));
        world_free(w);
    }
}

/* Bodies around the size of a frame and far above, both ways, in pieces of many sizes. */
static void test_large_bodies(void **state)
{
    (void)state;
    static const size_t sizes[] = {FRAME_PAYLOAD_MAX - 10, FRAME_PAYLOAD_MAX - 9,
                                   FRAME_PAYLOAD_MAX - 8,  FRAME_PAYLOAD_MAX,
                                   3 * FRAME_PAYLOAD_MAX,  3000000};
    for (uint8_t version = 4; version <= 5; version++)
        for (enum compression z = COMPRESSION_NONE; z <= COMPRESSION_LZ4; z++)
            for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
                struct world *w = ready_world(version, z);
                struct bytes body;
                char *text = malloc(sizes[i] + 1);
                for (size_t k = 0; k < sizes[i]; k++)
                    text[k] = (char)('a' + (k * 2654435761u >> 13) % 23);
                text[sizes[i]] = '\0';
                send_query(w, 1, text);
                struct envelope e = expect_request(w, OPCODE_QUERY, &body);
                assert_true(bytes_equal_str(body, text));
                put_answer(w, OPCODE_RESULT, e.stream, body);
                assert_int_equal(give(w, 4096 * (i + 1) + 1), OK);
                assert_int_equal(w->answers_count, 1);
                assert_true(bytes_equal(buf_bytes(&w->bodies), body));
                /* and it goes on */
                send_query(w, 2, "q");
                e = expect_request(w, OPCODE_QUERY, NULL);
                put_answer(w, OPCODE_RESULT, e.stream, bytes_str("r"));
                assert_int_equal(give(w, 1), OK);
                assert_int_equal(w->answers_count, 2);
                free(text);
                world_free(w);
            }
}

/* --- hostile servers -------------------------------------------------------------------------- */

static void test_answers_to_nothing(void **state)
{
    (void)state;
    struct world *w = ready_world(4, COMPRESSION_NONE);
    send_query(w, 1, "q");
    put_answer(w, OPCODE_RESULT, 12345, bytes_str("r"));
    assert_int_equal(give(w, SIZE_MAX), ERR_PROTOCOL);
    assert_failed(w, ERR_PROTOCOL,
                  "The server answered on stream 12345, which has no pending request");
    assert_int_equal(w->answers_count, 1);
    assert_true(w->lost[0]);
    world_free(w);
    /* An error that the server could not attribute says what it is about. */
    w = ready_world(4, COMPRESSION_NONE);
    put_error_in(w, 4, 0, ERR_PROTOCOL, "too large");
    assert_int_equal(give(w, SIZE_MAX), ERR_PROTOCOL);
    assert_failed(w, ERR_PROTOCOL, "too large");
    world_free(w);
}

static void test_an_answer_twice(void **state)
{
    (void)state;
    struct world *w = ready_world(5, COMPRESSION_NONE);
    send_query(w, 1, "q");
    put_answer(w, OPCODE_RESULT, 0, bytes_str("r"));
    put_answer(w, OPCODE_RESULT, 0, bytes_str("r"));
    assert_int_equal(give(w, SIZE_MAX), ERR_PROTOCOL);
    assert_int_equal(w->answers_count, 1);
    world_free(w);
}

static void test_lengths_that_cannot_be(void **state)
{
    (void)state;
    struct world *w = ready_world(4, COMPRESSION_NONE);
    struct envelope e = {
        .version = 4, .response = true, .opcode = OPCODE_RESULT, .length = 0xFFFFFFFF};
    uint8_t header[ENVELOPE_HEADER_BYTES];
    envelope_encode(header, &e);
    assert_int_equal(connection_receive(w->c, bytes_of(header, 9)), ERR_PROTOCOL);
    world_free(w);
    /* In a frame: an envelope longer than the frame that claims to hold it. */
    w = ready_world(5, COMPRESSION_NONE);
    e.version = 5;
    e.length = 100;
    envelope_encode(header, &e);
    w->wire.n = 0;
    frame_encode(bytes_of(header, 9), false, true, &w->wire);
    assert_int_equal(connection_receive(w->c, buf_bytes(&w->wire)), ERR_PROTOCOL);
    assert_failed(w, ERR_PROTOCOL, "A frame of the server does not hold whole messages");
    world_free(w);
    /* Slices that run over the end of their envelope, and a whole frame in their midst. */
    for (int whole = 0; whole < 2; whole++) {
        w = ready_world(5, COMPRESSION_NONE);
        uint8_t slice[200] = {0};
        memcpy(slice, header, 9);
        w->wire.n = 0;
        frame_encode(bytes_of(slice, 50), false, false, &w->wire);
        frame_encode(bytes_of(slice, sizeof slice), false, whole, &w->wire);
        assert_int_equal(connection_receive(w->c, buf_bytes(&w->wire)), ERR_PROTOCOL);
        assert_failed(w, ERR_PROTOCOL, "The server's frames overlap");
        world_free(w);
    }
}

static void test_bodies_that_do_not_inflate(void **state)
{
    (void)state;
    struct world *w = ready_world(4, COMPRESSION_LZ4);
    send_query(w, 1, "q");
    size_t at = envelope_begin(&w->out, 4, ENVELOPE_COMPRESSED, 0, OPCODE_RESULT, true);
    buf_put_str(&w->out, "\x0f\xff\xff\xff rubbish");
    envelope_end(&w->out, at);
    assert_int_equal(give(w, SIZE_MAX), ERR_PROTOCOL);
    assert_int_equal(w->answers_count, 1);
    world_free(w);
    /* compressed although nothing was agreed */
    w = ready_world(4, COMPRESSION_NONE);
    send_query(w, 1, "q");
    at = envelope_begin(&w->out, 4, ENVELOPE_COMPRESSED, 0, OPCODE_RESULT, true);
    compression_deflate(COMPRESSION_LZ4, bytes_str("body"), &w->out);
    envelope_end(&w->out, at);
    assert_int_equal(give(w, SIZE_MAX), ERR_PROTOCOL);
    world_free(w);
}

/* Every byte of a session flipped: the machine ends in some state without reading wrong memory, and
 * each request is answered at most once. */
static void test_flipped_bytes(void **state)
{
    (void)state;
    for (uint8_t version = 4; version <= 5; version++)
        for (size_t flip = 0; flip < 60; flip++)
            for (int bit = 0; bit < 8; bit++) {
                struct world *w = ready_world(version, COMPRESSION_LZ4);
                send_query(w, 1, "q");
                send_query(w, 2, "q");
                put_answer(w, OPCODE_RESULT, 0, bytes_str("the answer, the answer"));
                put_answer(w, OPCODE_RESULT, 1, bytes_str("the answer"));
                struct bytes b = to_wire(w);
                if (flip < b.n) {
                    w->wire.p[flip] ^= (uint8_t)(1 << bit);
                    err_t err = connection_receive(w->c, b);
                    assert_true(err == OK || connection_state(w->c) == CONNECTION_FAILED);
                    assert_true(version == 4 || w->answers_count == 0 || w->lost[0]);
                }
                connection_lose(w->c, "end");
                assert_true(w->answers_count <= 3); /* at most one event of them */
                world_free(w);
            }
}

/* A frame's header that is damaged is found before its body is waited for. */
static void test_a_damaged_header_is_found_at_once(void **state)
{
    (void)state;
    struct world *w = ready_world(5, COMPRESSION_NONE);
    static const uint8_t header[6] = {0xff, 0xff, 0x01, 1, 2, 3};
    assert_int_equal(connection_receive(w->c, bytes_of(header, 4)), OK);
    assert_int_equal(connection_receive(w->c, bytes_of(header + 4, 2)), ERR_PROTOCOL);
    world_free(w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_version_and_compression_cut_at_every_byte),
        cmocka_unit_test(test_credentials),
        cmocka_unit_test(test_credentials_that_are_wrong_or_missing),
        cmocka_unit_test(test_events_are_registered_for_and_come_with_tag_0),
        cmocka_unit_test(test_stepping_down_to_what_the_server_knows),
        cmocka_unit_test(test_a_server_of_protocol_2_is_too_old),
        cmocka_unit_test(test_a_cql_version_that_the_server_lacks),
        cmocka_unit_test(test_all_streams_are_used_and_used_again),
        cmocka_unit_test(test_few_streams_are_used_for_few_in_flight),
        cmocka_unit_test(test_an_abandoned_stream_stays_taken_until_its_answer),
        cmocka_unit_test(test_a_lost_connection_answers_each_request_once),
        cmocka_unit_test(test_an_owner_may_send_from_within_an_answer),
        cmocka_unit_test(test_large_bodies),
        cmocka_unit_test(test_answers_to_nothing),
        cmocka_unit_test(test_an_answer_twice),
        cmocka_unit_test(test_lengths_that_cannot_be),
        cmocka_unit_test(test_bodies_that_do_not_inflate),
        cmocka_unit_test(test_flipped_bytes),
        cmocka_unit_test(test_a_damaged_header_is_found_at_once),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
