/* Every command of the admin interface, answered from pretended shards: once, with what was asked
 * for, whatever becomes of the asker and of the shards. */
#include "tests/unit/admin/pretended.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* What only shows something waits for its shards so often: each time costs it a turn of their
 * threads. */
enum { ROUNDS_MAX = 4 };

static struct pretended p;

/* Something of everything that any command wants: what is missing here is refused, and tests
 * little. */
static json_t *all_args(void)
{
    json_t *args = json_pack("{s:s,s:s,s:s,s:s,s:s,s:i,s:i,s:s,s:s,s:s,s:i,s:i,s:b,s:s,s:s}",
                             "name", "system_auth", "keyspace", "system_auth", "table", "roles",
                             "key", "somebody", "type", "read", "ms", 5000, "kib", 1024,
                             "probability", "0.5", "datacenter", "dc9", "value", "1", "bytes", 1000,
                             "command", 1, "all", 1, "tag", "nosuch", "directory", "/nosuch");
    assert_non_null(args);
    return args;
}

struct reply {
    uint32_t times, status;
    char content_type[64];
    struct buf body;
};

static void on_reply(void *ctx, struct admin_request *r)
{
    struct reply *to = ctx;
    to->times++;
    to->status = r->status;
    snprintf(to->content_type, sizeof to->content_type, "%s", r->content_type);
    buf_put_bytes(&to->body, buf_bytes(&r->body));
    admin_request_free(r);
}

static struct admin_request *ask(const char *command, enum admin_method method, json_t *args,
                                 struct reply *to)
{
    struct admin_request *r = admin_request_new(&p.admin);
    r->method = method;
    r->args = args;
    r->done = on_reply;
    r->ctx = to;
    *to = (struct reply){0};
    p.rounds = p.questions = 0;
    admin_begin(r, p.now, bytes_str(command));
    return r;
}

static json_t *json_of_reply(const struct reply *x)
{
    json_error_t error;
    json_t *v = json_loadb((const char *)x->body.p, x->body.n, 0, &error);
    if (v == NULL)
        fail_msg("%s: %.*s", error.text, (int)x->body.n, (const char *)x->body.p);
    return v;
}

/* What a GET tells; 200 is expected. */
static json_t *get(const char *command, json_t *args)
{
    struct reply x;
    ask(command, ADMIN_METHOD_GET, args ? args : json_object(), &x);
    pretended_pump(&p);
    assert_int_equal(x.times, 1);
    json_t *v = json_of_reply(&x);
    if (x.status != 200)
        fail_msg("%s: %u: %.*s", command, x.status, (int)x.body.n, (const char *)x.body.p);
    buf_free(&x.body);
    return v;
}

static void test_every_command_is_answered_once(void **state)
{
    (void)state;
    for (size_t i = 0; i < admin_commands_count; i++) {
        struct reply x;
        pretended_begin(&p);
        ask(admin_commands[i].name, admin_commands[i].method, all_args(), &x);
        pretended_pump(&p);
        uint32_t rounds_max =
            admin_commands[i].method == ADMIN_METHOD_GET ? ROUNDS_MAX : UINT32_MAX;
        if (x.times != 1 || x.status >= 500 || p.rounds > rounds_max)
            fail_msg("%s: answered %u times in %u rounds: %u %.*s", admin_commands[i].name, x.times,
                     p.rounds, x.status, (int)x.body.n, (const char *)x.body.p);
        if (strcmp(x.content_type, "application/json") == 0)
            json_decref(json_of_reply(&x));
        buf_free(&x.body);
        pretended_end(&p);
    }
}

static struct buf logged;

static void inform(void *ctx, const char *text)
{
    (void)ctx;
    buf_printf(&logged, "%s\n", text);
}

static bool is_logged(const struct admin_command *c, const char *event)
{
    struct bytes line = arena_printf(&p.arena, ": %s %s: {", c->name, event);
    return logged.n && memmem(logged.p, logged.n, line.p, line.n);
}

static void test_every_change_is_logged_or_excused(void **state)
{
    (void)state;
    for (size_t i = 0; i < admin_commands_count; i++) {
        const struct admin_command *c = &admin_commands[i];
        struct reply x;
        assert_ptr_equal(admin_command_named(bytes_str(c->name)), c);
        assert_int_equal(c->relay.merge != NULL, c->relay.timeout_s > 0);
        pretended_begin(&p);
        p.driver.inform = inform;
        ask(c->name, c->method, all_args(), &x);
        pretended_pump(&p);
        bool is_due = c->method == ADMIN_METHOD_POST && !(c->not_logged && *c->not_logged);
        int ends = is_logged(c, "finished") + is_logged(c, "accepted") + is_logged(c, "failed");
        if (is_logged(c, "started") != is_due || ends != is_due)
            fail_msg("%s has logged: %.*s", c->name, BYTES_FMT(buf_bytes(&logged)));
        buf_free(&x.body);
        pretended_end(&p);
        buf_free(&logged);
    }
}

static void test_shards_that_fail(void **state)
{
    (void)state;
    for (size_t i = 0; i < admin_commands_count; i++) {
        struct reply x;
        pretended_begin(&p);
        p.err = ERR_OVERLOADED;
        ask(admin_commands[i].name, admin_commands[i].method, all_args(), &x);
        pretended_pump(&p);
        if (x.times != 1 || (p.questions && x.status != 503))
            fail_msg("%s: answered %u times: %u", admin_commands[i].name, x.times, x.status);
        if (p.questions) {
            json_t *v = json_of_reply(&x);
            assert_non_null(
                strstr(json_string_value(json_object_get(v, "error")), "does not want to"));
            json_decref(v);
        }
        buf_free(&x.body);
        p.err = OK;
        pretended_end(&p);
    }
}

/* Its memory is lent to the shards: it goes when the last of them has answered. */
static void test_askers_that_hang_up(void **state)
{
    (void)state;
    for (size_t i = 0; i < admin_commands_count; i++) {
        struct reply x;
        pretended_begin(&p);
        p.holds = true;
        struct admin_request *r =
            ask(admin_commands[i].name, admin_commands[i].method, all_args(), &x);
        if (x.times == 0)
            admin_request_free(r);
        assert_int_equal(x.times, p.admin.out.head == NULL && p.aside.head == NULL);
        p.holds = false;
        pretended_pump(&p);
        admin_tick(&p.admin, p.now); /* a backup is woken to stop */
        pretended_pump(&p);
        if (!list_empty(&p.admin.requests))
            fail_msg("%s is still running", admin_commands[i].name);
        buf_free(&x.body);
        pretended_end(&p);
    }
}

static void test_what_is_wrong_is_said(void **state)
{
    (void)state;
    static const struct {
        const char *command;
        enum admin_method method;
        const char *args;
        uint32_t status;
        const char *text;
    } cases[] = {
        {"nosuch", ADMIN_METHOD_GET, "{}", 404, "unknown command \"nosuch\""},
        {"version", ADMIN_METHOD_POST, "{}", 405, "version needs GET"},
        {"drain", ADMIN_METHOD_GET, "{}", 405, "drain needs POST"},
        {"tablestats", ADMIN_METHOD_GET, "{\"name\": \"nosuch\"}", 404, "Unknown keyspace: nosuch"},
        {"tablehistograms", ADMIN_METHOD_GET, "{\"keyspace\": \"system_traces\", \"table\": \"x\"}",
         404, "Unknown table: x in keyspace: system_traces"},
        {"gettimeout", ADMIN_METHOD_GET, "{\"type\": \"tea\"}", 400, "timeout_type"},
        {"settimeout", ADMIN_METHOD_POST, "{\"type\": \"read\", \"ms\": \"soon\"}", 400,
         "ms: a number"},
        {"settimeout", ADMIN_METHOD_POST, "{\"type\": \"read\", \"ms\": -1}", 400, "ms: a number"},
        {"settraceprobability", ADMIN_METHOD_POST, "{\"probability\": 1.5}", 400,
         "between 0 and 1"},
        {"setlogginglevel", ADMIN_METHOD_POST, "{\"component\": \"x\", \"level\": \"LOUD\"}", 400,
         "LOUD"},
        {"truncatehints", ADMIN_METHOD_POST, "{\"endpoints\": [\"127.0.0.9\"]}", 404, "127.0.0.9"},
        {"repair_status", ADMIN_METHOD_GET, "{\"command\": \"x\"}", 400, "command"},
        {"flush", ADMIN_METHOD_POST, "{\"keyspace\": \"nosuch\"}", 404, "Keyspace [nosuch]"},
    };
    pretended_begin(&p);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct reply x;
        ask(cases[i].command, cases[i].method, json_loads(cases[i].args, 0, NULL), &x);
        pretended_pump(&p);
        json_t *v = json_of_reply(&x);
        const char *text = json_string_value(json_object_get(v, "error"));
        if (x.status != cases[i].status || !text || !strstr(text, cases[i].text))
            fail_msg("%s: %u %s", cases[i].command, x.status, text ? text : "no error");
        json_decref(v);
        buf_free(&x.body);
    }
    pretended_end(&p);
}

static double number(const json_t *v, const char *list, size_t i, const char *name)
{
    return json_number_value(json_object_get(json_array_get(json_object_get(v, list), i), name));
}

static void test_figures_of_tables(void **state)
{
    (void)state;
    pretended_begin(&p);
    struct sample_partition partitions[] = {{100, 3}, {200, 5}};
    struct histogram latencies = {0};
    histogram_record(&latencies, 50, 10);
    struct table_metrics metrics = {.latencies[TABLE_READ] = &latencies};
    p.figures =
        (struct figure_sources){.store = {.recent_reads = 12, .recent_rows = 24, .rows_max = 7},
                                .metrics = &metrics,
                                .disk_bytes = 8192,
                                .sample = {.partitions = 100,
                                           .cells = 50,
                                           .tombstones_droppable = 5,
                                           .count = 2,
                                           .list = partitions}};
    p.answers[ADMIN_REPAIR_AGES] =
        "[{\"keyspace\": \"system_traces\", \"table\": \"sessions\", \"gc_grace_s\": 1000, "
        "\"bins\": [1699999500, 1699998000, null, false]}]";
    json_t *v = get("tablestats", json_pack("{s:s}", "name", "system_traces.sessions"));
    const json_t *keyspaces = json_object_get(v, "keyspaces");
    assert_int_equal(json_array_size(keyspaces), 1);
    const json_t *ks = json_array_get(keyspaces, 0);
    assert_true(number(ks, "tables", 0, "reads") == 40 &&
                number(ks, "tables", 0, "read_us") == 2000);
    assert_true(number(ks, "tables", 0, "space_bytes") == 32768);
    assert_true(number(ks, "tables", 0, "partitions") == 400);
    assert_true(number(ks, "tables", 0, "partition_bytes_min") == 100);
    assert_true(number(ks, "tables", 0, "partition_bytes_max") == 200);
    assert_true(number(ks, "tables", 0, "partition_bytes_mean") == 150);
    assert_true(number(ks, "tables", 0, "live_max") == 7 &&
                number(ks, "tables", 0, "live_mean") == 2);
    assert_true(number(ks, "tables", 0, "droppable_ratio") == 0.1);
    /* Of three parts held one was repaired in time. */
    double percent = number(ks, "tables", 0, "percent_repaired");
    assert_true(percent > 33 && percent < 34);
    json_decref(v);
    v = get("tablehistograms",
            json_pack("{s:s,s:s}", "keyspace", "system_traces", "table", "sessions"));
    const json_t *t = json_array_get(json_object_get(v, "tables"), 0);
    assert_int_equal(json_integer_value(json_object_get(json_object_get(t, "read"), "count")), 40);
    assert_int_equal(json_integer_value(json_object_get(json_object_get(t, "cells"), "max")), 5);
    assert_int_equal(
        json_integer_value(json_object_get(json_object_get(t, "partition_bytes"), "min")), 100);
    json_decref(v);
    pretended_end(&p);
}

static void test_the_sum_of_shards_has_every_figure_of_a_table(void **state)
{
    (void)state;
    enum { BY_SUM = 2, BY_MAX = 1 };
    struct table_metrics metrics;
    struct figure_sources sources, *x = &sources;
    for (size_t i = 0; i < sizeof sources; i++)
        ((uint8_t *)x)[i] = ((uint8_t *)&metrics)[i % sizeof metrics] = (uint8_t)(i % 251);
    x->metrics = &metrics;
    x->sample.count = 0;
    for (unsigned parts = 1; parts < FIGURES_LATENCY; parts <<= 1) {
        struct buf packed = {0};
        struct table_figures sum;
        table_figures_pack(x, parts, &packed);
        struct bytes table = buf_bytes(&packed), data = bytes_of(&table, sizeof table);
        struct message_admin shards[] = {{.data = data}, {.head.err = ERR_IO}, {.data = data}};
        table_figures_sum(&(struct gather){.messages = shards, .count = 3}, 0, NULL, &sum);
#define FIGURE(name, part, combine, value, ...)  \
    assert_int_equal(sum.numbers[FIGURE_##name], \
                     (parts & FIGURES_##part) ? (value) * BY_##combine : 0);
#include "server/coord/table_figures.def"
        for (size_t i = 0; parts == FIGURES_SPREADS && i < SPREAD_BUCKETS; i++) {
            assert_int_equal(sum.rows.counts[i], 2 * x->spreads.rows.counts[i]);
            assert_int_equal(sum.tombstones.counts[i], 2 * x->spreads.tombstones.counts[i]);
            assert_int_equal(sum.runs_searched.counts[i], 2 * x->spreads.runs_searched.counts[i]);
        }
        buf_free(&packed);
    }
}

static void test_figures_of_the_node(void **state)
{
    (void)state;
    pretended_begin(&p);
    histogram_record(&p.metrics.coord.latency[LATENCY_READ], 100, 99);
    histogram_record(&p.metrics.coord.latency[LATENCY_READ], 100000, 1);
    histogram_record(&p.metrics.coord.latency[LATENCY_BATCH], 1000, 5);
    p.metrics.requests = 107;
    p.metrics.writes_waiting = 3;
    p.metrics.coord.digest_mismatches = 4;
    p.thread.lane.sent = 10;
    p.thread.lane.dropped[VERB_READ] = 2;
    p.thread.lane.expired = 2;
    json_t *v = get("proxyhistograms", NULL);
    const json_t *read = json_object_get(v, "read");
    assert_in_range(json_integer_value(json_object_get(read, "p50")), 93, 107);
    assert_in_range(json_integer_value(json_object_get(read, "max")), 100000, 115000);
    assert_int_equal(json_integer_value(json_object_get(json_object_get(v, "write"), "count")), 5);
    json_decref(v);
    v = get("tpstats", NULL);
    assert_true(number(v, "pools", 0, "completed") == 107 && number(v, "pools", 2, "active") == 3);
    assert_true(number(v, "messages", 0, "dropped") == 4); /* of a loop and control */
    json_decref(v);
    v = get("netstats", NULL);
    assert_string_equal(json_string_value(json_object_get(v, "mode")), "NORMAL");
    assert_int_equal(
        json_integer_value(json_object_get(json_object_get(v, "read_repair"), "blocking")), 4);
    assert_true(number(v, "pools", 1, "completed") == 10 && number(v, "pools", 1, "dropped") == 2);
    json_decref(v);
    pretended_end(&p);
}

static json_int_t writes_by_jolokia(void)
{
    json_t *v = get("/jolokia", json_pack("{s:s}", "p",
                                          "read/org.apache.cassandra.metrics:type=ClientRequest,"
                                          "scope=Write,name=Latency/Count"));
    json_int_t count = json_integer_value(json_object_get(v, "value"));
    json_decref(v);
    return count;
}

static void test_an_overtaken_scrape_lowers_no_count(void **state)
{
    (void)state;
    struct reply scrape;
    struct message_queue late = {0};
    pretended_begin(&p);
    ask("/metrics", ADMIN_METHOD_GET, json_pack("{s:s}", "names", "jmx"), &scrape);
    for (struct message *m; (m = message_pop(&p.admin.out));) {
        struct message_admin *question = container_of(m, struct message_admin, head);
        pretended_answer(&p, question);
        struct thread_metrics *x = (struct thread_metrics *)(uintptr_t)question->data.p;
        if (x->shards)
            x->shards = arena_new(&question->arena, struct shard_metrics);
        message_reply(&late, m, OK);
    }
    p.now.mono.us += 1000;
    histogram_record(&p.metrics.coord.latency[LATENCY_WRITE], 100, 7);
    assert_int_equal(writes_by_jolokia(), 7);

    for (struct message *m; (m = message_pop(&late));)
        admin_message(&p.admin, p.now, m);
    pretended_pump(&p);
    assert_int_equal(scrape.status, 200);
    assert_int_equal(writes_by_jolokia(), 7);
    buf_free(&scrape.body);
    pretended_end(&p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_command_is_answered_once),
        cmocka_unit_test(test_every_change_is_logged_or_excused),
        cmocka_unit_test(test_shards_that_fail),
        cmocka_unit_test(test_askers_that_hang_up),
        cmocka_unit_test(test_what_is_wrong_is_said),
        cmocka_unit_test(test_figures_of_tables),
        cmocka_unit_test(test_the_sum_of_shards_has_every_figure_of_a_table),
        cmocka_unit_test(test_figures_of_the_node),
        cmocka_unit_test(test_an_overtaken_scrape_lowers_no_count),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
