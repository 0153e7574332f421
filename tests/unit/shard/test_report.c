/* Reports of sloppy writes. Node 2 is a replica that is down, node 3 is the other replica, and this
 * node is the stand-in. */
#include "cql/data/consistency.h"
#include "tests/unit/node/world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define KEPT_ONCE                                            \
    "\"kept\": [\"127.0.0.2\"], \"stand_ins\": [{\"node\": " \
    "\"127.0.0.1\", \"for\": \"127.0.0.2\"}], "

static struct world w;
static struct client c;
static err_t replica_says;
static uint32_t kept_remotely;

static void remote(struct world *world, struct message *m)
{
    assert_int_equal(m->verb, VERB_WRITE);
    bool keeps = container_of(m, struct message_write, head)->kind == WRITE_KEEP;
    kept_remotely += keeps;
    message_reply(&world->queue, m, keeps ? OK : replica_says);
}

/* With `has_fourth` this node is leaving, and a fourth node is the stand-in. */
static void show(bool has_fourth)
{
    static const struct token ring[] = {
        {INT64_MAX - 1}, {INT64_MAX - 2}, {INT64_MAX - 3}, {INT64_MAX}};
    const struct view *first = control_view(w.machines.control);
    struct member members[4];
    for (uint8_t i = 0; i < 4; i++) {
        members[i] = first->members[0];
        members[i].number = i + 1u;
        members[i].host_id = i ? (struct uuid){{9, i}} : members[i].host_id;
        members[i].native = members[i].internode =
            (struct address){.ip = {127, 0, 0, i + 1u}, .ip_bytes = 4, .port = 7000};
        members[i].up = i != 1;
    }
    members[0].is_leaving = has_fourth;
    struct view_input in = {.epoch = w.shards[0].host.coord.view->epoch + 1,
                            .schema = first->schema,
                            .streams = first->streams,
                            .self = members[0].host_id,
                            .members = members,
                            .tokens = (const struct token *[]){ring, ring + 1, ring + 2, ring + 3},
                            .tokens_count = (const uint32_t[]){1, 1, 1, 1},
                            .members_count = has_fourth ? 4 : 3};
    struct view *v;
    assert_int_equal(view_new(&in, &v, NULL), OK);
    world_show(&w, v);
}

static int begin(void **state)
{
    (void)state;
    world_start(&w);
    w.node.coord_limits = (struct coord_limits){.hinted_handoff_enabled = true,
                                                .max_hint_window_us = INT64_MAX,
                                                .hints_in_progress_max = 8};
    w.remote = remote;
    replica_says = OK;
    kept_remotely = 0;
    client_open(&c, &w, 0, 4);
    client_query(&c, "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
                     "'replication_factor': 2}");
    client_query(&c, "CREATE TABLE k.t (a int PRIMARY KEY) WITH sloppy_quorum = true");
    show(false);
    return 0;
}

static int end(void **state)
{
    (void)state;
    client_close(&c);
    world_stop(&w);
    return 0;
}

static uint32_t occurrences(struct bytes body, const char *text)
{
    uint32_t count = 0;
    for (size_t i = 0; i < body.n; i++)
        count += bytes_starts_with(bytes_skip(body, i), bytes_str(text));
    return count;
}

static void assert_told(const char *report)
{
    struct answer a = client_receive(&c);
    assert_true(a.arrived);
    assert_int_equal(a.e.opcode, OPCODE_RESULT);
    assert_int_equal(occurrences(a.body, report), 1);
    assert_int_equal(occurrences(a.body, "keeps this write for"), 1);
}

static void write_across_a_new_view(bool has_fourth)
{
    replica_says = ERR_STALE_EPOCH;
    client_query_send(&c, "INSERT INTO k.t (a) VALUES (1) USING CONSISTENCY QUORUM");
    assert_false(client_receive(&c).arrived);
    replica_says = OK;
    show(has_fourth);
}

static void a_stand_in_that_was_asked_under_two_views_is_named_once(void **state)
{
    (void)state;
    write_across_a_new_view(false);
    assert_told(KEPT_ONCE);
}

static void a_stand_in_that_was_replaced_is_not_named(void **state)
{
    (void)state;
    write_across_a_new_view(true);
    assert_told("\"kept\": [\"127.0.0.2\"], \"stand_ins\": [{\"node\": \"127.0.0.4\", \"for\": "
                "\"127.0.0.2\"}], ");
    assert_int_equal(kept_remotely, 1);
}

static void a_stand_in_of_a_batch_is_named_once(void **state)
{
    (void)state;
    client_query_send(&c, "BEGIN UNLOGGED BATCH USING CONSISTENCY QUORUM INSERT INTO k.t (a) "
                          "VALUES (1); INSERT INTO k.t (a) VALUES (2); APPLY BATCH");
    assert_told(KEPT_ONCE);
}

/* Under a new view the change log rows are written separately, possibly to other replicas. */
static void answers_for_the_change_log_are_not_listed(void **state)
{
    (void)state;
    struct buf body = {0};
    client_query(&c, "ALTER TABLE k.t WITH cdc = {'enabled': true}");
    world_advance(&w, 1000 * 1000);
    show(false);
    buf_be16(&body, 1);
    wire_put_cstring(&body, "report");
    buf_be32(&body, 0);
    wire_put_long_string(&body, bytes_str("INSERT INTO k.t (a) VALUES (1)"));
    buf_be16(&body, CL_ONE);
    buf_u8(&body, 0);
    replica_says = ERR_STALE_EPOCH;
    c.flags = ENVELOPE_PAYLOAD;
    client_send(&c, OPCODE_QUERY, buf_bytes(&body));
    assert_false(client_receive(&c).arrived);
    replica_says = OK;
    show(false);
    struct answer a = client_receive(&c);
    assert_true(a.arrived);
    assert_int_equal(a.e.opcode, OPCODE_RESULT);
    assert_int_equal(occurrences(a.body, "\"gave\": \"ack\""), 1);
    assert_int_equal(occurrences(a.body, "\"count\""), 0);
    buf_free(&body);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_stand_in_that_was_asked_under_two_views_is_named_once),
        TEST(a_stand_in_that_was_replaced_is_not_named),
        TEST(a_stand_in_of_a_batch_is_named_once),
        TEST(answers_for_the_change_log_are_not_listed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
