/* Commands that run on other nodes, in a cluster of 100 whose replies the test makes up. */
#include "tests/unit/admin/pretended.h"
#include "tests/wrap.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { NODES = 100 };

static struct pretended p;
static struct member members[NODES];
static struct view cluster;
static json_t *answer;
static uint32_t status;

WRAPS(control_view);
struct view *__wrap_control_view(const struct control *c)
{
    return cluster.members ? &cluster : __real_control_view(c);
}

static int set_up(void **state)
{
    (void)state;
    pretended_begin(&p);
    cluster = *__real_control_view(p.control);
    for (uint8_t i = 0; i < NODES; i++) {
        members[i] = cluster.members[0];
        members[i].number = members[i].internode.ip[3] = members[i].host_id.b[0] = i + 1;
        members[i].up = true;
    }
    cluster.members = members;
    cluster.members_count = NODES;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    assert_true(list_empty(&p.admin.requests));
    cluster.members = NULL;
    json_decref(answer);
    answer = NULL;
    pretended_end(&p);
    return 0;
}

static void on_answer(void *ctx, struct admin_request *r)
{
    (void)ctx;
    json_decref(answer);
    answer = json_loadb((const char *)r->body.p, r->body.n, 0, NULL);
    status = r->status;
    admin_request_free(r);
}

static struct admin_request *run(enum admin_method method, const char *command, const char *on)
{
    struct admin_request *r = admin_request_new(&p.admin);
    r->method = method;
    r->args = json_pack("{s:s}", "run_on", on);
    r->done = on_answer;
    status = 0;
    admin_begin(r, p.now, bytes_str(command));
    return r;
}

/* Each node replies with its text, or else with the usual one. "" stands for a timeout. Returns how
 * many nodes were asked. */
static int reply(const char *usual, const char *const texts[NODES + 1])
{
    int count = 0;
    for (struct message *m; (m = message_pop(&p.admin.out)); count++) {
        const char *text = texts && texts[m->node] ? texts[m->node] : usual;
        struct message_queue back = {0};
        assert_true(
            container_of(p.admin.requests.next, struct admin_request, item)->asked.missing <= 16);
        buf_put_str(&container_of(m, struct message_bytes, head)->reply, text);
        message_reply(&back, m, *text ? OK : ERR_TIMED_OUT);
        admin_message(&p.admin, p.now, message_pop(&back));
    }
    return count;
}

static void assert_member(const char *name, const char *expected)
{
    json_t *v = json_loads(expected, 0, NULL);
    if (!json_equal(json_object_get(answer, name), v))
        fail_msg("%s", json_dumps(json_object_get(answer, name), 0));
    json_decref(v);
}

static void test_a_change_succeeds_only_on_all_nodes(void **state)
{
    (void)state;
    run(ADMIN_METHOD_POST, "autorepair", "all");
    assert_int_equal(reply("{\"units\": 2}", NULL), NODES);
    assert_int_equal(status, 200);
    assert_int_equal(number_at(answer, "units"), 2 * NODES);

    members[4].up = false;
    members[5].up = false;
    run(ADMIN_METHOD_POST, "autorepair", "all");
    const char *texts[NODES + 1] = {[7] = "{\"error\": \"no\"}", [8] = "", [9] = "{\"uni"};
    assert_int_equal(reply("{}", texts), NODES - 2);
    assert_int_equal(status, 503);
    assert_string_equal(text_at(answer, "error"),
                        "the command has succeeded on 95 of 100 nodes; 127.0.0.5: it is down; "
                        "127.0.0.6: it is down; 127.0.0.7: no; and 2 more");
}

static void test_a_change_outlasts_its_client_but_not_its_node(void **state)
{
    (void)state;
    admin_request_free(run(ADMIN_METHOD_POST, "autorepair", "all"));
    assert_int_equal(reply("{}", NULL), NODES);
    run(ADMIN_METHOD_POST, "autorepair", "all");
    admin_stop(&p.admin);
    assert_true(reply("{}", NULL) < NODES);
    assert_int_equal(status, 503);
}

static void test_choice_of_nodes_and_commands(void **state)
{
    (void)state;
    run(ADMIN_METHOD_POST, "repair_cancel", "07000000-0000-0000-0000-000000000000");
    assert_int_equal(p.admin.out.head->node, 7);
    assert_int_equal(reply("{}", NULL), 1);
    run(ADMIN_METHOD_POST, "repair_cancel", "nosuch");
    assert_int_equal(status, 400);
    run(ADMIN_METHOD_POST, "stopdaemon", "all");
    assert_int_equal(status, 400);
}

static void test_reports_are_merged(void **state)
{
    (void)state;
    const char *texts[NODES + 1] = {
        [2] =
            "{\"keyspaces\": {\"k\": {\"parts\": [[\"a\", 50, 100, true], [\"a\", 1, 100, false], "
            "[\"a\", 1, 100, false], null], \"next\": {\"at\": 5}, \"failed\": {\"at\": 5}, "
            "\"forced\": 1}}, \"tasks\": {\"t\": {\"fraction\": 0.5, \"shards\": 4}}}",
        [3] = "{\"keyspaces\": {\"k\": {\"parts\": [[\"b\", 6, 10, true], [\"b\", 6, 10, true], "
              "[\"b\", 8, 10, true], null], \"next\": {\"at\": 6}, \"failed\": {\"at\": 6}, "
              "\"forced\": 2}}, \"tasks\": {\"t\": {\"fraction\": 0.25, \"shards\": 4}}}",
        [4] = "{\"keyspaces\": {\"k\": {\"parts\": [1, {}, []]}}, \"tasks\": 1, \"nodes\": 1}",
        [5] = ""};
    run(ADMIN_METHOD_GET, "maintenance", "all");
    reply("{}", texts);
    assert_int_equal(status, 200);
    assert_member("keyspaces", "{\"k\": {\"parts\": [[\"b\", 6, 10, true], [\"a\", 1, 100, false], "
                               "[\"b\", 8, 10, true], null], \"next\": {\"at\": 5}, "
                               "\"failed\": {\"at\": 6}, \"forced\": 3}}");
    assert_member("tasks", "{\"t\": {\"fraction\": 0.25, \"shards\": 8}}");
    assert_member("missing",
                  "[{\"address\": \"127.0.0.5\", \"error\": \"it has not answered in time\"}]");
}

static void test_requests_that_no_node_sends(void **state)
{
    (void)state;
    static const char *const requests[] = {
        "",
        "[]",
        "{\"command\": \"stopdaemon\", \"args\": {}, \"user\": \"\"}",
        "{\"command\": \"autorepair\", \"args\": 1, \"user\": \"\"}",
        "{\"command\": \"autorepair\", \"args\": {}}",
        "{\"command\": \"autorepair\", \"args\": {\"run_on\": \"all\"}, \"user\": \"\"}"};
    for (size_t i = 0; i < sizeof requests / sizeof *requests; i++) {
        struct message_bytes m = {.head.verb = VERB_RELAY, .request = buf_in(&p.arena)};
        buf_put_str(&m.request, requests[i]);
        admin_message(&p.admin, p.now, &m.head);
        assert_ptr_equal(message_pop(&p.admin.out), &m.head);
        assert_int_equal(m.head.err, ERR_INVALID);
    }
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(test_a_change_succeeds_only_on_all_nodes),
        TEST(test_a_change_outlasts_its_client_but_not_its_node),
        TEST(test_choice_of_nodes_and_commands),
        TEST(test_reports_are_merged),
        TEST(test_requests_that_no_node_sends),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
