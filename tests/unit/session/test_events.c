// What registered clients are told of a new view: which of them, of what, and in which bytes, from
// protocol v3 to v5. And whose ranges DESCRIBE CLUSTER says are whose, and how idle clients go.
#include "server/session/session_priv.h"
#include "tests/unit/cluster/six_members.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

static struct topology topology = {.shards = 1, .ignore_msb = 8};
static struct request_limits limits = {.frame_bytes_max = 1 << 20,
                                       .output_bytes_max = 1 << 20,
                                       .requests_max = 64,
                                       .memory_bytes_max = 1 << 20,
                                       .prepared_bytes_max = 128 * 1024,
                                       .request_timeout_us = 1000000};
static struct describe_env describe;
static struct execute_host host;
static struct sessions sessions;
static struct message_queue out;
static struct six six;
static struct arena arena;

static int setup(void **state)
{
    (void)state;
    arena_init(&arena, 0);
    six_init(&six);
    struct schema *schema = schema_initial();
    struct view *v = six_view(&six, schema, SIX);
    assert_non_null(v);
    describe = (struct describe_env){.cluster_name = bytes_str("c"),
                                     .partitioner = bytes_str("Murmur3Partitioner"),
                                     .snitch = bytes_str("GossipingPropertyFileSnitch")};
    out = (struct message_queue){0};
    memset(&host, 0, sizeof host);
    execute_host_init(&host, 0, &topology, &limits, v, 1, &out);
    sessions_init(&sessions, &host);
    host.describe = &describe;
    view_unref(v);
    schema_unref(schema);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    list_for_each_safe(it, tmp, &sessions.open) // of a test that has failed
        session_close(container_of(it, struct session, link));
    execute_host_free(&host);
    arena_free(&arena);
    return 0;
}

static void say(struct session *s, uint8_t version, uint8_t opcode, struct bytes body)
{
    struct buf b = {0}, framed = {0};
    size_t at = envelope_begin(&b, version, 0, 1, opcode, false);
    buf_put_bytes(&b, body);
    envelope_end(&b, at);
    if (s->framing)
        frame_encode_envelopes(buf_bytes(&b), false, &framed);
    session_receive(s, buf_bytes(s->framing ? &framed : &b));
    buf_free(&b);
    buf_free(&framed);
}

static struct session *connect(uint8_t version)
{
    struct session *s = session_open(&sessions, "127.0.0.1", 1);
    struct buf b = buf_in(&arena);
    buf_be16(&b, 1);
    wire_put_cstring(&b, "CQL_VERSION");
    wire_put_cstring(&b, "3.0.0");
    say(s, version, OPCODE_STARTUP, buf_bytes(&b));
    session_sent(s, session_output(s).n);
    return s;
}

static void listen_to(struct session *s, uint8_t version, const char *a, const char *b)
{
    struct buf list = buf_in(&arena);
    buf_be16(&list, b ? 2 : 1);
    wire_put_cstring(&list, a);
    if (b)
        wire_put_cstring(&list, b);
    say(s, version, OPCODE_REGISTER, buf_bytes(&list));
    session_sent(s, session_output(s).n);
}

// What was sent, without v5's frames.
static struct bytes heard(struct session *s)
{
    struct bytes all = session_output(s);
    struct buf envelopes = buf_in(&arena), scratch = {0};
    if (!s->framing)
        buf_put_bytes(&envelopes, all);
    for (size_t at = 0, used; s->framing && at < all.n; at += used) {
        struct bytes payload;
        bool whole;
        struct fail f = {.arena = &arena};
        assert_int_equal(
            frame_decode(bytes_skip(all, at), false, &scratch, &used, &payload, &whole, &f), OK);
        assert_true(used > 0);
        buf_put_bytes(&envelopes, payload);
    }
    buf_free(&scratch);
    session_sent(s, all.n);
    return buf_bytes(&envelopes);
}

static void hears(struct session *s, uint8_t version, const char *type, const char *change,
                  struct address a)
{
    struct buf wanted = buf_in(&arena);
    // Header by hand: response of that version, no flags, stream -1, EVENT.
    const uint8_t header[] = {version | 0x80, 0, 0xff, 0xff, 0x0c};
    buf_put(&wanted, header, sizeof header);
    size_t n = 2 + strlen(type) + 2 + strlen(change) + 1 + a.ip_bytes + 4;
    buf_be32(&wanted, (uint32_t)n);
    wire_put_cstring(&wanted, type);
    wire_put_cstring(&wanted, change);
    buf_u8(&wanted, a.ip_bytes);
    buf_put(&wanted, a.ip, a.ip_bytes);
    buf_be32(&wanted, a.port);
    struct bytes got = heard(s);
    assert_int_equal(got.n, wanted.n);
    assert_memory_equal(got.p, wanted.p, wanted.n);
}

static void tell(const struct view_event *events, uint32_t count)
{
    sessions_tell(&sessions, events, count);
}

static void test_status_and_topology(void **state)
{
    (void)state;
    static const struct {
        enum view_event_kind kind;
        const char *type, *change;
    } kinds[] = {
        {VIEW_UP, "STATUS_CHANGE", "UP"},
        {VIEW_DOWN, "STATUS_CHANGE", "DOWN"},
        {VIEW_NEW_NODE, "TOPOLOGY_CHANGE", "NEW_NODE"},
        {VIEW_REMOVED_NODE, "TOPOLOGY_CHANGE", "REMOVED_NODE"},
        {VIEW_MOVED_NODE, "TOPOLOGY_CHANGE", "MOVED_NODE"},
    };
    const struct address addresses[] = {
        six_address(2, 3, 9042),
        {.ip = {0x20, 0x01, 0x0d, 0xb8, [15] = 1}, .ip_bytes = 16, .port = 65535},
    };
    for (uint8_t version = 3; version <= 5; version++) {
        struct session *s = connect(version);
        listen_to(s, version, "STATUS_CHANGE", "TOPOLOGY_CHANGE");
        for (size_t i = 0; i < 5; i++)
            for (size_t k = 0; k < 2; k++) {
                tell(&(struct view_event){.kind = kinds[i].kind, .native = addresses[k]}, 1);
                hears(s, version, kinds[i].type, kinds[i].change, addresses[k]);
            }
        session_close(s);
    }
}

static void test_only_those_who_registered(void **state)
{
    (void)state;
    struct session *status = connect(4), *topology_only = connect(4), *schema_only = connect(5),
                   *nothing = connect(4);
    listen_to(status, 4, "STATUS_CHANGE", NULL);
    listen_to(topology_only, 4, "TOPOLOGY_CHANGE", NULL);
    listen_to(schema_only, 5, "SCHEMA_CHANGE", NULL);
    struct address a = six_address(1, 2, 9042);
    const struct view_event events[] = {
        {.kind = VIEW_NEW_NODE, .native = a},
        {.kind = VIEW_UP,
         .native = {.port = 9042}}, // where it listens is not known: nobody is told
        {.kind = VIEW_SCHEMA,
         .schema = {.kind = SCHEMA_CREATED,
                    .target = SCHEMA_TARGET_KEYSPACE,
                    .keyspace = bytes_str("ks"),
                    .name = BYTES_NULL}},
    };
    tell(events, 3);
    assert_int_equal(session_output(status).n, 0);
    hears(topology_only, 4, "TOPOLOGY_CHANGE", "NEW_NODE", a);
    struct bytes schema = heard(schema_only);
    assert_int_equal(schema.p[4], OPCODE_EVENT);
    static const char body[] = "\0\x0dSCHEMA_CHANGE\0\7CREATED\0\x08KEYSPACE\0\2ks";
    assert_int_equal(schema.n, 9 + sizeof body - 1);
    assert_memory_equal(schema.p + 9, body, sizeof body - 1);
    assert_int_equal(session_output(nothing).n, 0);
    session_close(status);
    session_close(topology_only);
    session_close(schema_only);
    session_close(nothing);
}

// A new view takes the place of the old, with its schema; the reference taken is given back.
static void test_view_is_exchanged(void **state)
{
    (void)state;
    struct schema *schema = schema_initial();
    struct view *v = six_view(&six, schema, 3);
    assert_int_equal(host.coord.view->members_count, SIX);
    execute_view_changed(&host, v);
    assert_ptr_equal(host.coord.view, v);
    assert_ptr_equal(host.schema, schema);
    view_unref(v);
    schema_unref(schema);
}

/* --- DESCRIBE CLUSTER ------------------------------------------------------------------------- */

static struct bytes ask(struct session *s, const char *text)
{
    struct buf b = buf_in(&arena);
    wire_put_long_string(&b, bytes_str(text));
    buf_be16(&b, 1);
    buf_u8(&b, 0);
    say(s, 4, OPCODE_QUERY, buf_bytes(&b));
    return heard(s);
}

static void add_keyspace(void)
{
    const struct bytes dcs[] = {bytes_str("eu-west"), bytes_str("us-east")};
    struct buf warnings = buf_in(&arena);
    const struct schema_env env = {
        .datacenters = dcs, .datacenters_count = 2, .warnings = &warnings};
    struct option_pair pairs[] = {
        {bytes_str("class"), bytes_str("NetworkTopologyStrategy")},
        {bytes_str("eu-west"), bytes_str("1")},
        {bytes_str("us-east"), bytes_str("2")},
    };
    const struct option_map map = {.items = pairs, .count = 3};
    const struct schema_property replication = {
        .name = bytes_str("replication"), .is_map = true, .map = map};
    const struct schema_properties with = {&replication, 1};
    struct schema_change change = {0};
    struct fail fail = {.arena = &arena};
    assert_int_equal(
        schema_create_keyspace(host.schema, bytes_str("ks"), false, &with, &env, &change, &fail),
        OK);
    six.members[4].internode = (struct address){0}; // never heard of
    struct view *v = six_view(&six, change.schema, SIX);
    execute_view_changed(&host, v);
    view_unref(v);
    schema_unref(change.schema);
}

static bool has(struct bytes in, const char *bytes, size_t n)
{
    return memmem(in.p, in.n, bytes, n) != NULL;
}

static void test_describe_cluster(void **state)
{
    (void)state;
    add_keyspace();
    struct session *s = connect(4);
    struct bytes plain = ask(s, "DESCRIBE CLUSTER");
    assert_true(has(plain, "GossipingPropertyFileSnitch", 27));
    assert_false(has(plain, "range_ownership", 15));
    ask(s, "USE ks");
    struct bytes owned = ask(s, "DESCRIBE CLUSTER");
    assert_true(has(owned, "range_ownership", 15));
    // map<text, list<text>>: 12 ranges, by text of their ends; -1000 is the first. It is the last
    // node's, us-east has the nodes after it.
    static const char range[] = "\0\0\0\5-1000\0\0\0\x3d\0\0\0\3"
                                "\0\0\0\x0f/127.0.2.3:7000\0\0\0\x0f/127.0.1.1:7000"
                                "\0\0\0\x0f/127.0.1.2:7000";
    assert_true(has(owned, range, sizeof range - 1));
    // The node at whose token this one ends has no known address: two are told.
    static const char unknown[] = "\0\0\0\4"
                                  "4000\0\0\0\x2a\0\0\0\2"
                                  "\0\0\0\x0f/127.0.1.1:7000\0\0\0\x0f/127.0.1.2:7000";
    assert_true(has(owned, unknown, sizeof unknown - 1));
    session_close(s);
}

// Who asks for nothing for long has to go, once he has read what he was answered.
static void test_idle(void **state)
{
    (void)state;
    struct session *s = connect(4);
    limits.idle_timeout_us = 1000000;
    host.now.mono.us += 2000000;
    sessions_tick(&sessions);
    limits.idle_timeout_us = 0;
    assert_true(session_is_closing(s) && !session_is_over(s));
    session_close(s);
}

int main(void)
{
#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
    const struct CMUnitTest tests[] = {
        T(test_status_and_topology),
        T(test_only_those_who_registered),
        T(test_view_is_exchanged),
        T(test_describe_cluster),
        T(test_idle),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
