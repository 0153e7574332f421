/* Prepared statements whose tables and types change, on all shards of a node: nobody executes one
 * with the result columns or the bind variables that it had before. */
#include "cql/wire/response.h"
#include "tests/unit/node/world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

enum { UNPREPARED = 0x2500, INVALID = 0x2200, SKIP_METADATA = 2 };

static struct world w;
static struct client c[WORLD_SHARDS + 1]; /* one on each shard, and a second one on shard 0 */

static void define(const char *text)
{
    client_query(&c[0], text);
}

static uint8_t metadata_flag;

static int setup(void **state)
{
    metadata_flag = SKIP_METADATA;
    (void)state;
    world_start(&w);
    for (uint16_t i = 0; i <= WORLD_SHARDS; i++)
        client_open(&c[i], &w, i % WORLD_SHARDS, 4);
    define("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
           "'replication_factor': 1}");
    define("CREATE TYPE k.inner (x int)");
    define("CREATE TYPE k.outer (i frozen<inner>)");
    define("CREATE TABLE k.t (a int PRIMARY KEY, b text, o frozen<list<frozen<outer>>>)");
    define("CREATE TABLE k.other (a int PRIMARY KEY)");
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    for (int i = 0; i <= WORLD_SHARDS; i++)
        client_close(&c[i]);
    world_stop(&w);
    return 0;
}

struct id {
    uint8_t b[16];
};

static void prepare_send(struct client *by, const char *text)
{
    struct buf b = {0};
    wire_put_long_string(&b, bytes_str(text));
    client_send(by, OPCODE_PREPARE, buf_bytes(&b));
    buf_free(&b);
}

static struct id prepared(struct client *by)
{
    struct answer a = client_receive(by);
    assert_true(a.arrived);
    assert_int_equal(a.e.opcode, OPCODE_RESULT);
    struct id id;
    struct cur body = cur_of(a.body);
    for (uint16_t n = a.e.flags & ENVELOPE_WARNING ? cur_be16(&body) : 0; n; n--)
        wire_string(&body);
    memcpy(id.b, cur_take(&body, 6 + sizeof id.b).p + 6, sizeof id.b);
    return id;
}

static struct id prepare(struct client *by, const char *text)
{
    prepare_send(by, text);
    return prepared(by);
}

static void execute_send(struct client *by, struct id id, bool key)
{
    struct buf b = {0};
    wire_put_short_bytes(&b, bytes_of(id.b, sizeof id.b));
    buf_be16(&b, 1);
    buf_u8(&b, metadata_flag | key);
    if (key) {
        buf_be16(&b, 1);
        wire_put_bytes(&b, bytes_of("\0\0\0\1", 4));
    }
    client_send(by, OPCODE_EXECUTE, buf_bytes(&b));
    buf_free(&b);
}

/* The error's code, or how many columns the rows have; 0 without rows. */
static uint32_t executed(struct client *by)
{
    struct answer a = client_receive(by);
    assert_true(a.arrived);
    uint32_t first = load_be32(a.body.p);
    return a.e.opcode == OPCODE_ERROR || first != RESULT_ROWS ? first * (a.e.opcode == OPCODE_ERROR)
                                                              : load_be32(a.body.p + 8);
}

static uint32_t execute(struct client *by, struct id id, bool key)
{
    execute_send(by, id, key);
    return executed(by);
}

/* --- Which changes concern which statements --------------------------------------------------- */

static const struct {
    const char *text;
    bool key;
    uint32_t columns;
} statements[] = {
    {"SELECT * FROM k.t", false, 3},
    {"SELECT o FROM k.t WHERE a = ?", true, 1},
    {"INSERT INTO k.t (a) VALUES (?)", true, 0},
    {"UPDATE k.t SET o = ? WHERE a = 1", true, 0},
    {"BEGIN BATCH INSERT INTO k.other (a) VALUES (?); DELETE FROM k.t WHERE a = 1; APPLY BATCH",
     true, 0},
    {"SELECT * FROM k.other", false, 1},
};
enum { STATEMENTS = sizeof statements / sizeof *statements };

static const struct {
    const char *changes[2];
    const char *stale; /* a letter for each statement: x when it must be prepared again */
} changes[] = {
    {{"ALTER TABLE k.t WITH comment = 'x'"}, "------"},
    {{"CREATE TABLE k.more (a int PRIMARY KEY)"}, "------"},
    {{"ALTER TABLE k.t ADD c int"}, "x-----"},
    {{"ALTER TABLE k.t DROP b"}, "x-----"},
    {{"ALTER TYPE k.inner ADD y int"}, "xx-x--"},
    {{"ALTER TYPE k.inner RENAME x TO z"}, "xx-x--"},
    {{"DROP TABLE k.t"}, "xxxxx-"},
    {{"DROP TABLE k.t",
      "CREATE TABLE k.t (a int PRIMARY KEY, b text, o frozen<list<frozen<outer>>>)"},
     "xxxxx-"},
    {{"DROP TABLE k.t", "CREATE TABLE k.t (a int PRIMARY KEY, b int, o text)"}, "xxxxx-"},
    {{"DROP KEYSPACE k"}, "xxxxxx"},
};

static void test_changes(void **state)
{
    for (size_t k = 0; k < sizeof changes / sizeof *changes; k++) {
        struct id ids[STATEMENTS];
        for (int i = 0; i < STATEMENTS; i++)
            ids[i] = prepare(&c[1], statements[i].text);
        for (int i = 0; i < 2 && changes[k].changes[i]; i++)
            define(changes[k].changes[i]);
        for (int i = 0; i < STATEMENTS; i++) {
            bool stale = changes[k].stale[i] == 'x';
            for (int shard = 0; shard < WORLD_SHARDS; shard++) {
                uint32_t got = execute(&c[shard], ids[i], statements[i].key);
                /* The value for o is no list of outers, which nobody looks at before he knows that
                 * the statement is current. */
                uint32_t wanted = stale ? UNPREPARED : i == 3 ? INVALID : statements[i].columns;
                if (got != wanted)
                    fail_msg("%s; %s on shard %d: %x", changes[k].changes[0], statements[i].text,
                             shard, got);
            }
        }
        teardown(state);
        setup(state);
    }
}

/* --- Who knows what --------------------------------------------------------------------------- */

static const char all[] = "SELECT * FROM k.t";

/* Another client's PREPARE does not tell this one what changed. */
static void test_each_client_hears_of_it(void **state)
{
    (void)state;
    struct client *one = &c[0], *two = &c[WORLD_SHARDS];
    struct id id = prepare(one, all);
    assert_int_equal(execute(one, id, false), 3);
    assert_int_equal(execute(two, id, false), 3);
    define("ALTER TABLE k.t ADD c int");
    assert_int_equal(execute(one, id, false), UNPREPARED);
    prepare(one, all);
    assert_int_equal(execute(one, id, false), 4);
    assert_int_equal(execute(two, id, false), UNPREPARED);
    /* It may prepare where it likes, as it sends one request at a time. */
    assert_int_equal(execute(two, id, false), 4);
    /* Connections that never used it are believed. */
    assert_int_equal(execute(&c[1], id, false), 4);
}

/* What was sent before the answer to PREPARE could be read was made with the old shape. */
static void test_requests_on_their_way(void **state)
{
    (void)state;
    struct id id = prepare(&c[0], all);
    assert_int_equal(execute(&c[0], id, false), 3);
    define("ALTER TABLE k.t ADD c int");
    assert_int_equal(execute(&c[0], id, false), UNPREPARED);
    prepare_send(&c[0], all);
    execute_send(&c[0], id, false);
    world_pump(&w);
    execute_send(&c[0], id, false);
    assert_int_equal(executed(&c[0]), UNPREPARED);
    prepared(&c[0]);
    assert_int_equal(executed(&c[0]), UNPREPARED);
    /* A client with several requests at once may have written this before it read that: it is asked
     * once more. */
    assert_int_equal(execute(&c[0], id, false), UNPREPARED);
    prepare(&c[0], all);
    assert_int_equal(execute(&c[0], id, false), 4);
}

/* Such a client prepares again only once. */
static void test_columns_are_taken_from_the_answer(void **state)
{
    (void)state;
    static const char by_key[] = "SELECT * FROM k.t WHERE a = ?";
    struct client *one = &c[0], *two = &c[WORLD_SHARDS];
    struct id id = prepare(one, by_key);
    metadata_flag = 0;
    execute_send(one, id, true);
    execute_send(one, id, true);
    assert_int_equal(executed(one) + executed(one) + execute(two, id, true), 9);
    define("ALTER TABLE k.t ADD c int");
    assert_int_equal(execute(one, id, true), UNPREPARED);
    prepare(one, by_key);
    assert_int_equal(execute(one, id, true), 4);
    assert_int_equal(execute(two, id, true), 4);
    /* A bind variable of another type is a reason to refuse, also after a later change. */
    define("DROP TABLE k.t");
    define("CREATE TABLE k.t (a float PRIMARY KEY)");
    prepare(one, by_key);
    define("ALTER TABLE k.t ADD c int");
    prepare(one, by_key);
    assert_int_equal(execute(two, id, true), UNPREPARED);
}

static void reopen_as(struct client *by, const char *driver)
{
    struct buf b = {0};
    client_close(by);
    *by = (struct client){.w = &w, .version = 4};
    shard_begin_turn(&w.shards[0], w.now);
    by->session = session_open(&w.shards[0].sessions, "127.0.0.1", 1234);
    buf_be16(&b, 2);
    wire_put_cstring(&b, "CQL_VERSION");
    wire_put_cstring(&b, "3.0.0");
    wire_put_cstring(&b, "DRIVER_NAME");
    wire_put_cstring(&b, driver);
    client_send(by, OPCODE_STARTUP, buf_bytes(&b));
    buf_free(&b);
    assert_int_equal(client_receive(by).e.opcode, OPCODE_READY);
}

/* Only a driver that would ignore the metadata of the rows is asked to prepare twice. */
static void test_one_prepare_is_enough_for_drivers_that_read_metadata(void **state)
{
    (void)state;
    struct client *rust = &c[0], *go = &c[WORLD_SHARDS];
    reopen_as(rust, "ScyllaDB Rust Driver");
    reopen_as(go, "github.com/gocql/gocql");
    struct id id = prepare(rust, all);
    for (struct client *each = rust; each <= go; each += WORLD_SHARDS) {
        execute_send(each, id, false);
        execute_send(each, id, false);
        assert_int_equal(executed(each) + executed(each), 6);
    }
    define("ALTER TABLE k.t ADD c int");
    for (struct client *each = rust; each <= go; each += WORLD_SHARDS) {
        assert_int_equal(execute(each, id, false), UNPREPARED);
        prepare(each, all);
        assert_int_equal(execute(each, id, false), each == rust ? 4 : UNPREPARED);
    }
}

static bool has_metadata(struct client *by, struct id id)
{
    execute_send(by, id, false);
    struct answer a = client_receive(by);
    assert_int_equal(a.e.opcode, OPCODE_RESULT);
    return !(load_be32(a.body.p + 4) & METADATA_NO_METADATA);
}

/* Drivers that keep the columns that they were told first do read those that come with the rows. */
static void test_columns_come_with_rows_after_a_change(void **state)
{
    (void)state;
    struct id id = prepare(&c[0], all), same = prepare(&c[0], "SELECT a FROM k.t");
    assert_false(has_metadata(&c[0], id));
    define("ALTER TABLE k.t ADD c int");
    prepare(&c[0], all);
    assert_true(has_metadata(&c[0], id));
    assert_false(has_metadata(&c[0], same));
}

static void test_in_a_batch(void **state)
{
    (void)state;
    struct id id = prepare(&c[0], "INSERT INTO k.t (a) VALUES (?)");
    struct buf b = {0};
    buf_u8(&b, 1);
    buf_be16(&b, 1);
    buf_u8(&b, 1);
    wire_put_short_bytes(&b, bytes_of(id.b, sizeof id.b));
    buf_be16(&b, 1);
    wire_put_bytes(&b, bytes_of("\0\0\0\1", 4));
    buf_be16(&b, 1);
    buf_u8(&b, 0);
    client_send(&c[2], OPCODE_BATCH, buf_bytes(&b));
    assert_int_equal(executed(&c[2]), 0);
    define("DROP TABLE k.t");
    define("CREATE TABLE k.t (a text PRIMARY KEY)");
    client_send(&c[2], OPCODE_BATCH, buf_bytes(&b));
    struct answer a = client_receive(&c[2]);
    assert_int_equal(load_be32(a.body.p), UNPREPARED);
    assert_memory_equal(a.body.p + a.body.n - 16, id.b, 16);
    buf_free(&b);
}

/* --- PREPARE and a schema change at once ------------------------------------------------------ */

/* Takes what shard 0 was about to send. */
static struct message_queue hold(void)
{
    struct message_queue q = w.shards[0].out;
    w.shards[0].out = (struct message_queue){0};
    return q;
}

static void release(struct message_queue *q)
{
    for (struct message *m; (m = message_pop(q));)
        message_push(&w.queue, m);
}

/* The other shards hear of the statement when they have the next schema already. */
static void test_change_overtakes_prepare(void **state)
{
    (void)state;
    prepare_send(&c[0], all);
    struct message_queue late = hold();
    client_query(&c[1], "ALTER TABLE k.t ADD c int");
    /* Shard 2 has it newer from somebody else: that stays. */
    prepare(&c[2], all);
    release(&late);
    struct answer a = client_receive(&c[0]);
    assert_int_equal(a.e.opcode, OPCODE_RESULT);
    struct id id;
    memcpy(id.b, a.body.p + 6, sizeof id.b);
    /* Kind, id, bind variables: flags, count, count of key parts; result: flags, count. */
    assert_int_equal(load_be32(a.body.p + 4 + 18 + 12 + 4), 4);
    for (int i = 0; i < WORLD_SHARDS; i++)
        assert_int_equal(execute(&c[i], id, false), 4);
}

static void test_drop_overtakes_prepare(void **state)
{
    (void)state;
    prepare_send(&c[0], all);
    struct message_queue late = hold();
    client_query(&c[1], "DROP TABLE k.t");
    release(&late);
    struct answer a = client_receive(&c[0]);
    assert_int_equal(a.e.opcode, OPCODE_ERROR);
    assert_int_equal(load_be32(a.body.p), INVALID);
}

/* --- Ids -------------------------------------------------------------------------------------- */

/* MD5 of the text; of the keyspace and the text. */
static const struct id all_id = {{0xe9, 0x2d, 0x7b, 0x64, 0xd0, 0x92, 0x64, 0x9b, 0xad, 0x77, 0xae,
                                  0x07, 0xcf, 0x99, 0xcd, 0x89}},
                       all_id_in_k = {{0xea, 0x89, 0x75, 0x35, 0xd1, 0xda, 0x65, 0x02, 0xd8, 0xce,
                                       0x97, 0x90, 0x5a, 0x2e, 0x3c, 0xe4}},
                       unqualified_id_in_k = {{0xc0, 0x71, 0x91, 0x9b, 0xd0, 0x3f, 0x54, 0xa3, 0xc4,
                                               0xfa, 0x88, 0x4a, 0x33, 0xf9, 0xfc, 0x75}};

static void test_ids(void **state)
{
    (void)state;
    static const char unqualified[] = "SELECT a FROM t", batch[] = "BEGIN BATCH DELETE FROM k.t "
                                                                   "WHERE a = 1; APPLY BATCH";
    struct id without = prepare(&c[0], all), batch_without = prepare(&c[0], batch);
    client_query(&c[1], "USE k");
    client_query(&c[2], "USE system");
    struct id with = prepare(&c[1], all), batch_with = prepare(&c[1], batch);
    assert_memory_equal(&with, &without, sizeof with);
    assert_memory_equal(&batch_with, &batch_without, sizeof with);
    assert_memory_equal(&with, &all_id, sizeof with);
    struct id named = prepare(&c[1], unqualified);
    assert_memory_equal(&named, &unqualified_id_in_k, sizeof named);
    assert_int_equal(execute(&c[2], with, false), 3);
}

/* A driver that has a qualified statement's id of an older version is given that one again: it
 * would refuse another. */
static void test_ids_of_older_versions(void **state)
{
    (void)state;
    client_query(&c[1], "USE k");
    struct id older = all_id_in_k, id;
    assert_int_equal(execute(&c[1], older, false), UNPREPARED);
    id = prepare(&c[1], all);
    assert_memory_equal(&id, &older, sizeof id);
    assert_int_equal(execute(&c[1], older, false), 3);
    define("ALTER TABLE k.t ADD c int");
    assert_int_equal(execute(&c[1], older, false), UNPREPARED);
    id = prepare(&c[1], all);
    assert_memory_equal(&id, &older, sizeof id);
    assert_int_equal(execute(&c[1], older, false), 4);
    /* Others get today's. */
    client_query(&c[2], "USE k");
    id = prepare(&c[2], all);
    assert_memory_equal(&id, &all_id, sizeof id);
}

int main(void)
{
#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
    const struct CMUnitTest tests[] = {
        T(test_changes),
        T(test_each_client_hears_of_it),
        T(test_requests_on_their_way),
        T(test_columns_are_taken_from_the_answer),
        T(test_one_prepare_is_enough_for_drivers_that_read_metadata),
        T(test_columns_come_with_rows_after_a_change),
        T(test_in_a_batch),
        T(test_change_overtakes_prepare),
        T(test_drop_overtakes_prepare),
        T(test_ids),
        T(test_ids_of_older_versions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
