/* A whole node deletes expired items, and drops a table of items that has a stream. */
#include "cql/item/table.h"
#include "cql/plan/write/items.h"
#include "cql/types/json_tree.h"
#include "server/execute/request.h"
#include "server/paxos/operations.h"
#include "tests/unit/node/world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define DEFINITION(more)                                                           \
    "dynamodb = '{\"KeySchema\":[{\"AttributeName\":\"p\",\"KeyType\":\"HASH\"}]," \
    "\"AttributeDefinitions\":[{\"AttributeName\":\"p\",\"AttributeType\":\"S\"}]," more "}'"
#define CREATE                                                          \
    "CREATE TABLE k.t (pk text PRIMARY KEY, item text, size int) WITH " \
    "transactional_mode = 'mixed_reads' AND "
#define WITH_TTL DEFINITION("\"TimeToLiveAttribute\":\"t\"")
#define WITH_STREAM                                                          \
    "cdc = {'enabled': true, 'preimage': 'full'} AND " DEFINITION(           \
        "\"LatestStreamLabel\":\"1970-01-01T00:00:00.000\",\"StreamTag\":0," \
        "\"StreamSpecification\":{\"StreamEnabled\":true,\"StreamViewType\":\"KEYS_ONLY\"}")

enum { SECOND = 1000 * 1000, TTL_S = 5 };

static struct world w;
static struct client c;
static struct caller writer;
static int writes_done;

void world_add_parts(struct shard *s)
{
    operations_new(s);
}

static void take_answer(struct caller *caller, struct request *r, const struct request_result *a)
{
    (void)caller, (void)r;
    assert_int_equal(a->kind, ANSWER_ROWS);
    writes_done++;
}

static int start(void **state)
{
    static const struct caller_calls calls = {
        .answer = take_answer, .released = caller_ignore, .end = caller_ignore};
    (void)state;
    world_start(&w);
    w.node.limits.expiry_interval_us = SECOND;
    client_open(&c, &w, 1, 4);
    client_query(&c, "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
                     "'replication_factor': 1}");
    writes_done = 0;
    writer = (struct caller){0};
    caller_open(&writer, &w.shards[0].host, &calls, "127.0.0.1", 0);
    caller_set_server(&writer, "test");
    return 0;
}

static void release_log(void)
{
    w.log_stuck = false;
    while (w.log_queue.head)
        message_push(&w.queue, message_pop(&w.log_queue));
    world_pump(&w);
}

static int tear_down(void **state)
{
    (void)state;
    release_log();
    caller_close(&writer);
    client_close(&c);
    world_stop(&w);
    return 0;
}

static void advance(int64_t us)
{
    for (; us > 0; us -= SECOND / 10)
        world_advance(&w, SECOND / 10);
}

static struct schema *schema(void)
{
    return control_view(w.machines.control)->schema;
}

static const struct table *table(void)
{
    return schema_table(schema(), bytes_str("k"), bytes_str("t"));
}

/* Begins to put an item that expires in TTL_S seconds. */
static void put_item(void)
{
    shard_begin_turn(&w.shards[0], w.now);
    struct request *r = request_new(&writer, 0);
    struct arena *a = &r->arena;
    struct bytes text = arena_printf(a, "{\"Item\":{\"p\":{\"S\":\"a\"},\"t\":{\"N\":\"%lld\"}}}",
                                     (long long)wall_s(w.now.wall) + TTL_S);
    const struct json *parameters;
    struct fail fail = {.arena = a};
    struct item_step *step = arena_new(a, struct item_step);
    *step = (struct item_step){.table = table()};
    assert_true(json_parse_strict(text, text.n, a, &parameters, &(struct json_error){0}));
    assert_int_equal(item_action_read(ITEM_PUT, parameters, a, &step->action, &fail), OK);
    assert_int_equal(item_action_bind(&step->action, table()->items->keys, a, &fail), OK);
    execute_items(r, step, 1, NULL);
    world_pump(&w);
}

static uint32_t items(void)
{
    struct answer a = client_query(&c, "SELECT pk FROM k.t");
    return answer_rows(&a);
}

/* Gives the shards a view that control does not have. */
static void show(struct schema *s, bool is_time_unsure)
{
    const struct view *now = w.shards[0].host.coord.view;
    struct view_input in = {.epoch = now->epoch + 1,
                            .schema = s,
                            .self = now->members[0].host_id,
                            .members = now->members,
                            .tokens = &w.node.own_tokens,
                            .tokens_count = &w.node.own_tokens_count,
                            .members_count = 1,
                            .streams = now->streams};
    struct view *v;
    assert_int_equal(view_new(&in, &v, NULL), OK);
    v->changes.time_is_unsure = is_time_unsure;
    world_show(&w, v);
}

static void test_no_item_expires_by_an_unsure_time(void **state)
{
    (void)state;
    client_query(&c, CREATE WITH_TTL);
    put_item();
    advance(SECOND);
    show(schema(), true);
    advance(2 * TTL_S * SECOND);
    assert_int_equal(items(), 1);
    show(schema(), false);
    advance(TTL_S * SECOND);
    assert_int_equal(items(), 0);
}

/* The shards still have the TTL, like those of a node that wakes from a hang. */
static void test_no_item_expires_by_an_outdated_schema(void **state)
{
    (void)state;
    client_query(&c, CREATE WITH_TTL);
    put_item();
    advance(SECOND);
    struct schema *outdated = schema_ref(schema());
    client_query(&c, "ALTER TABLE k.t WITH " DEFINITION("\"Revision\":1"));
    show(outdated, false);
    schema_unref(outdated);
    advance(2 * TTL_S * SECOND);
    assert_int_equal(items(), 1);
}

/* If the table went first, the write could be acknowledged without a record in the stream. */
static void test_a_drop_waits_for_the_writes_under_way(void **state)
{
    (void)state;
    client_query(&c, CREATE WITH_STREAM);
    put_item();
    advance(SECOND);
    w.log_stuck = true;
    put_item();
    client_query_send(&c, "DROP TABLE k.t");
    advance(SECOND / 2);
    assert_int_equal(writes_done, 1);
    assert_non_null(table());
    assert_true(table()->is_deleting);
    release_log();
    advance(3 * SECOND);
    assert_int_equal(writes_done, 2);
    assert_int_equal(client_receive(&c).e.opcode, OPCODE_RESULT);
    assert_null(table());
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, start, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_no_item_expires_by_an_unsure_time),
        TEST(test_no_item_expires_by_an_outdated_schema),
        TEST(test_a_drop_waits_for_the_writes_under_way),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
