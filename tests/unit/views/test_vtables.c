// What system.local, system.peers and system.peers_v2 tell drivers of a cluster of six nodes.
#include "cql/wire/response.h"
#include "tests/unit/cluster/six_members.h"
#include "tests/unit/node/world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

static struct world w;
static struct client client;
static struct six six;
static struct response table; // the last answer
static struct arena arena;

static int setup(void **state)
{
    (void)state;
    arena_init(&arena, 0);
    world_start(&w);
    client_open(&client, &w, 0, 4);
    six_init(&six);
    six.self = six.members[0].host_id = w.node.host_id;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    client_close(&client);
    world_stop(&w);
    arena_free(&arena);
    return 0;
}

// As a shard takes over a view from control.
static void show(size_t members)
{
    struct shard *s = &w.shards[0];
    struct view *v = six_view(&six, s->host.schema, members);
    assert_non_null(v);
    execute_view_changed(&s->host, v);
    shard_each_part(p, s, read_made) p->calls->view_changed(p);
    view_unref(v);
}

static void ask(const char *text)
{
    struct answer a = client_query(&client, text);
    struct fail fail = {.arena = &arena};
    struct bytes body = arena_dup(&arena, a.body);
    assert_int_equal(response_decode(&a.e, body, &arena, &table, &fail), OK);
}

static struct bytes cell(const struct bytes *row, const char *column)
{
    for (uint32_t i = 0; i < table.metadata.columns_count; i++)
        if (bytes_equal_str(table.metadata.columns[i].name, column))
            return row[i];
    fail_msg("no column %s", column);
    return BYTES_NULL;
}

// The row whose column `key` has these bytes; NULL: there is none.
static const struct bytes *find(const char *key, struct bytes value)
{
    struct cur rows = table.rows;
    for (uint32_t i = 0; i < table.rows_count; i++) {
        struct bytes *row = arena_array(&arena, struct bytes, table.metadata.columns_count);
        assert_true(row_next(&rows, table.metadata.columns_count, row));
        if (bytes_equal(cell(row, key), value))
            return row;
    }
    return NULL;
}

static struct bytes ip(int dc, int n)
{
    struct address a = six_address(dc, n, 0);
    return arena_dup(&arena, bytes_of(a.ip, 4));
}

static void has(const struct bytes *row, const char *column, struct bytes wanted)
{
    struct bytes got = cell(row, column);
    if (bytes_is_null(got) != bytes_is_null(wanted) || !bytes_equal(got, wanted))
        fail_msg("%s", column);
}

static void has_port(const struct bytes *row, const char *column, int32_t port)
{
    struct bytes v = cell(row, column);
    assert_int_equal(v.n, 4);
    assert_int_equal(load_be32(v.p), port);
}

static void test_alone(void **state)
{
    (void)state;
    ask("SELECT * FROM system.peers");
    assert_int_equal(table.rows_count, 0);
    ask("SELECT * FROM system.local");
    const struct bytes *row = find("key", bytes_str("local"));
    has(row, "data_center", bytes_str("datacenter1"));
    has(row, "tokens", bytes_of("\0\0\0\2\0\0\0\5-1000\0\0\0\0041000", 21));
}

static void test_local(void **state)
{
    (void)state;
    show(SIX);
    ask("SELECT * FROM system.local");
    assert_int_equal(table.rows_count, 1);
    const struct bytes *row = find("key", bytes_str("local"));
    has(row, "bootstrapped", bytes_str("COMPLETED"));
    has(row, "data_center", bytes_str("us-east"));
    has(row, "rack", bytes_str("r1"));
    has(row, "host_id", bytes_of(w.node.host_id.b, 16));
    has(row, "tokens", bytes_of("\0\0\0\2\0\0\0\5-6000\0\0\0\0010", 18));
    has(row, "schema_version", bytes_of(six.members[0].schema_version.b, 16));
    six.self.b[0] ^= 1; // it is none of them
    show(SIX);
    ask("SELECT bootstrapped, data_center FROM system.local");
    row = find("bootstrapped", bytes_str("NEEDS_BOOTSTRAP"));
    assert_non_null(row);
    has(row, "data_center", bytes_str("datacenter1"));
}

static void test_peers(void **state)
{
    (void)state;
    six.members[3].up = false; // drivers want the dead ones too
    six.members[4].native = six_address(9, 9, 9999);
    show(SIX);
    ask("SELECT * FROM system.peers");
    assert_int_equal(table.rows_count, 5);
    assert_null(find("peer", ip(1, 1)));
    const struct bytes *row = find("peer", ip(2, 1));
    assert_non_null(row);
    has(row, "data_center", bytes_str("eu-west"));
    has(row, "rack", bytes_str("r1"));
    has(row, "host_id", bytes_of(six.members[3].host_id.b, 16));
    has(row, "rpc_address", ip(2, 1));
    has(row, "preferred_ip", BYTES_NULL);
    has(row, "release_version", bytes_str("5.0.0"));
    has(row, "schema_version", bytes_of(six.members[3].schema_version.b, 16));
    has(row, "tokens", bytes_of("\0\0\0\2\0\0\0\5-3000\0\0\0\0043000", 21));
    assert_int_equal(table.metadata.columns_count, 9);
    has(find("peer", ip(2, 2)), "rpc_address", ip(9, 9));
}

static void test_peers_v2(void **state)
{
    (void)state;
    six.members[4].native = six_address(9, 9, 9999);
    // Two nodes of one address: only here are they told apart.
    six.members[5].internode = six_address(2, 2, 7001);
    show(SIX);
    ask("SELECT * FROM system.peers_v2");
    assert_int_equal(table.rows_count, 5);
    assert_int_equal(table.metadata.columns_count, 12);
    const struct bytes *row = find("native_address", ip(9, 9));
    assert_non_null(row);
    has(row, "peer", ip(2, 2));
    has_port(row, "peer_port", 7000);
    has_port(row, "native_port", 9999);
    has(row, "data_center", bytes_str("eu-west"));
    has(row, "rack", bytes_str("r2"));
    has(row, "host_id", bytes_of(six.members[4].host_id.b, 16));
    has(row, "preferred_ip", BYTES_NULL);
    has(row, "preferred_port", BYTES_NULL);
    ask("SELECT rack FROM system.peers_v2 WHERE peer = '127.0.2.2' AND peer_port = 7001");
    assert_non_null(find("rack", bytes_str("r3")));
}

static void test_members_not_heard_of_are_left_out(void **state)
{
    (void)state;
    static const struct uuid none;
    six.members[1].native = (struct address){0};
    six.members[2].internode = (struct address){0};
    six.members[3].schema_version = none;
    six.members[4].release_version = BYTES_NULL;
    six.members[5].internode =
        (struct address){.ip = {0xfe, 0x80, [15] = 1}, .ip_bytes = 16, .port = 7000};
    show(SIX);
    static const char *const tables[] = {"SELECT * FROM system.peers",
                                         "SELECT * FROM system.peers_v2"};
    for (int i = 0; i < 2; i++) {
        ask(tables[i]);
        assert_int_equal(table.rows_count, 2);
        has(find("peer", ip(2, 2)), "release_version", w.node.release_version);
        assert_non_null(find("peer", bytes_of(six.members[5].internode.ip, 16)));
    }
}

// What was made is made anew when the members change.
static void test_members_change(void **state)
{
    (void)state;
    show(SIX);
    ask("SELECT * FROM system.peers");
    assert_int_equal(table.rows_count, 5);
    show(3);
    ask("SELECT * FROM system.peers");
    assert_int_equal(table.rows_count, 2);
    show(1);
    ask("SELECT * FROM system.peers");
    assert_int_equal(table.rows_count, 0);
}

static uint32_t built_indexes(void)
{
    ask("SELECT * FROM system.\"IndexInfo\" WHERE table_name = 'k'");
    return table.rows_count;
}

// One shard has the only row, which is in its memtable at first and in its data file later.
static void test_an_index_is_listed_once_all_shards_have_built_it(void **state)
{
    (void)state;
    static const char *const creates[] = {"CREATE INDEX i ON k.t (c) USING 'sai'",
                                          "CREATE INDEX i ON k.t (c)",
                                          "CREATE INDEX i ON k.t (v) USING 'sai'"};
    ask("CREATE KEYSPACE k WITH replication = "
        "{'class': 'SimpleStrategy', 'replication_factor': 1}");
    ask("CREATE TABLE k.t (a int PRIMARY KEY, b int, c int, v vector<float, 2>)");
    ask("CREATE INDEX early ON k.t (b)");
    assert_int_equal(built_indexes(), 1);
    ask("INSERT INTO k.t (a, b, c, v) VALUES (1, 2, 3, [4, 5])");
    for (size_t i = 0; i < sizeof creates / sizeof *creates; i++) {
        w.jobs_stuck = true;
        ask(creates[i]);
        assert_int_equal(built_indexes(), 1);
        assert_non_null(find("index_name", bytes_str("early")));
        w.jobs_stuck = false;
        for (int second = 0; second < 10; second++)
            world_advance(&w, 1000000);
        assert_int_equal(built_indexes(), 2);
        ask("DROP INDEX k.i");
    }
}

int main(void)
{
#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
    const struct CMUnitTest tests[] = {
        T(test_alone),
        T(test_local),
        T(test_peers),
        T(test_peers_v2),
        T(test_members_not_heard_of_are_left_out),
        T(test_members_change),
        T(test_an_index_is_listed_once_all_shards_have_built_it),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
