/* What /health finds, each cause alone, with something to do about it; and metrics as Prometheus
 * reads them. */
#include "tests/unit/admin/pretended.h"
#include "tests/wrap.h"

#include "server/cluster/view.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

static struct pretended p;
/* The admin interface sees these instead of what control has. */
static struct view *shown;
static bool is_starting;

WRAPS(control_view);
struct view *__wrap_control_view(const struct control *c)
{
    return shown ? shown : __real_control_view(c);
}

WRAPS(control_is_ready);
bool __wrap_control_is_ready(const struct control *c)
{
    return !is_starting && __real_control_is_ready(c);
}

static void show(struct view *v)
{
    if (shown)
        view_unref(shown);
    shown = v;
}
static struct buf body;
static uint32_t status;

static void on_reply(void *ctx, struct admin_request *r)
{
    (void)ctx;
    body.n = 0;
    buf_put_bytes(&body, buf_bytes(&r->body));
    buf_u8(&body, 0);
    status = r->status;
    admin_request_free(r);
}

static const char *ask(const char *command, const char *flag)
{
    struct admin_request *r = admin_request_new(&p.admin);
    r->args = json_object();
    if (flag)
        json_object_set_new(r->args, flag, json_string(""));
    r->done = on_reply;
    admin_begin(r, p.now, bytes_str(command));
    pretended_pump(&p);
    return (const char *)body.p;
}

static const char *get(const char *command)
{
    return ask(command, NULL);
}

/* Exactly that one thing is wrong (NULL: nothing), so badly, and the text names `about`. */
static void check(const char *name, const char *severity, const char *about)
{
    json_t *v = json_loads(get("health"), 0, NULL);
    const json_t *items = json_object_get(v, "items"), *item = json_array_get(items, 0);
    assert_int_equal(json_array_size(items), name ? 1 : 0);
    assert_string_equal(json_string_value(json_object_get(v, "status")), name ? severity : "ok");
    assert_int_equal(
        status,
        control_is_ready(p.control) && !control_refuses(p.control, REFUSAL_CLOSED) ? 200 : 503);
    if (name) {
        assert_string_equal(json_string_value(json_object_get(item, "name")), name);
        assert_string_equal(json_string_value(json_object_get(item, "status")), severity);
        if (!strstr(json_string_value(json_object_get(item, "text")), about))
            fail_msg("%s", json_string_value(json_object_get(item, "text")));
        assert_true(strlen(json_string_value(json_object_get(item, "action"))) > 20);
    }
    json_decref(v);
}

/* Control sees a second node, 127.0.0.2. */
static void show_neighbour(bool up, int64_t down_s, bool same_schema)
{
    static const struct token theirs[] = {{0}};
    struct view *now = control_view(p.control), *v;
    struct member members[2] = {now->members[0],
                                {.number = 2,
                                 .host_id = {{9, 9}},
                                 .dc = now->members[0].dc,
                                 .rack = bytes_str("rack2"),
                                 .internode = {.ip = {127, 0, 0, 2}, .ip_bytes = 4, .port = 7000},
                                 .schema_version = now->schema->version,
                                 .up = up}};
    if (down_s)
        members[1].down_since.us = p.now.mono.us - down_s * 1000000;
    members[1].schema_version.b[0] ^= !same_schema;
    const struct token *tokens[] = {p.node.own_tokens, theirs};
    uint32_t counts[] = {p.node.own_tokens_count, 1};
    struct view_input in = {.epoch = now->epoch + 1,
                            .schema = now->schema,
                            .self = members[0].host_id,
                            .members = members,
                            .tokens = tokens,
                            .tokens_count = counts,
                            .members_count = 2};
    assert_int_equal(view_new(&in, &v, NULL), OK);
    show(v);
}

static void begin(void)
{
    pretended_begin(&p);
    show(NULL);
    p.now.mono.us += 86400ll * 1000000;
    p.process.disk_bytes = 1000ull << 30;
    p.process.disk_free_bytes = 500ull << 30;
    p.answers[ADMIN_PENDING_HINTS] = p.answers[ADMIN_REPAIR_AGES] = "[]";
}

static void test_each_cause(void **state)
{
    (void)state;
    begin();
    check(NULL, NULL, NULL);
    is_starting = true;
    control_serve(p.control, p.now, false);
    check("not_ready", "error", "not serving clients");
    is_starting = false;
    check("no_clients", "warn", "is not accepting client connections");
    control_serve(p.control, p.now, true);

    p.process.audit_failed = 3;
    p.process.audit_left = 2;
    check("audit_not_taken", "warn", "has failed: 3");
    p.process.audit_failed = 0;

    show_neighbour(false, 60, true);
    check("node_unreachable", "warn",
          "127.0.0.2:7000 (datacenter1, rack2) has not answered for 60 s");
    show_neighbour(false, 4 * 3600, true); /* longer than hints are kept */
    check("node_unreachable", "error", "4 h");
    ask("health", "strict");
    assert_int_equal(status, 503);
    show_neighbour(true, 0, false);
    check("schema_disagreement", "warn", "127.0.0.2");
    show_neighbour(true, 0, true);
    check(NULL, NULL, NULL);
    p.metrics.straggler = (struct straggler){.member = 2, .us = 210000, .others_us = 400};
    check("straggler", "warn",
          "127.0.0.2:7000 recently took 210 ms to answer a read, while other "
          "nodes took 0.4 ms");
    p.metrics.straggler = (struct straggler){0};

    p.metrics.store.disk_full = true;
    check("disk_full", "error", "writes are refused");
    p.metrics.store.room = (struct store_room){.lack = ROOM_DISK_FULL,
                                               .free_bytes = 60 << 20,
                                               .needed_bytes = 180 << 20,
                                               .kept_bytes = 1 << 30};
    check("disk_full", "error",
          "60.0 MiB are free, 180.0 MiB are needed; dropped and truncated tables hold 1024.0 MiB");
    p.metrics.store.room = (struct store_room){.lack = ROOM_LEVEL_FULL, .shard = 2};
    check("level_full", "error", "shard 2 has reached level_map_size");
    p.metrics.store.room = (struct store_room){0};
    p.metrics.store.disk_full = false;
    p.process.disk_free_bytes = 90ull << 30;
    check("disk_nearly_full", "warn", "9.0 %");
    p.process.disk_free_bytes = 20ull << 30;
    check("disk_nearly_full", "error", "2.0 %");
    p.process.disk_free_bytes = 500ull << 30;

    p.metrics.store.corrupt_values = 3;
    check("damaged_values", "warn", "3 stored values");
    p.metrics.store.corrupt_values = 0;
    p.metrics.store.damaged_files = 2;
    check("damaged_file", "error", "of 2 shards");
    p.metrics.store.damaged_files = 0;
    struct member *self = control_view(p.control)->members;
    self->missed_since_s = wall_s(p.now.wall) - 600;
    check("hints_lost", "warn", "may have missed writes of the last 10 min");
    self->missed_since_s = 0;

    p.tls_end_s = p.now.wall.us / 1000000 + 20 * 86400;
    check("certificate_ends", "warn", "expires in 20 days");
    p.tls_end_s -= 21 * 86400;
    check("certificate_ends", "error", "has expired");
    p.tls_end_s += 32 * 86400;
    check(NULL, NULL, NULL);
    pretended_end(&p);
}

/* A whole datacenter that is silent is mostly no matter of its nodes. */
static void test_a_lost_datacenter(void **state)
{
    (void)state;
    static const struct token theirs[] = {{1}, {2}};
    begin();
    struct view *now = control_view(p.control), *v;
    struct member members[3] = {now->members[0]};
    const struct token *tokens[] = {p.node.own_tokens, &theirs[0], &theirs[1]};
    uint32_t counts[] = {p.node.own_tokens_count, 1, 1};
    for (uint8_t i = 1; i < 3; i++)
        members[i] = (struct member){.number = (member_number)(i + 1),
                                     .host_id = {{9, i}},
                                     .dc = bytes_str("far"),
                                     .rack = bytes_str("r"),
                                     .down_since = {p.now.mono.us - 60000000},
                                     .schema_version = now->schema->version};
    struct view_input in = {.epoch = now->epoch + 1,
                            .schema = now->schema,
                            .self = members[0].host_id,
                            .members = members,
                            .tokens = tokens,
                            .tokens_count = counts,
                            .members_count = 3};
    assert_int_equal(view_new(&in, &v, NULL), OK);
    show(v);
    const char *text = get("health");
    assert_non_null(strstr(text, "a node (far, r) has not answered for 60 s"));
    assert_non_null(strstr(text, "No node of its datacenter answers"));
    assert_null(strstr(text, "Start the node"));
    pretended_end(&p);
}

static void test_hints_and_repair(void **state)
{
    (void)state;
    begin();
    p.answers[ADMIN_PENDING_HINTS] = "[{\"host_id\": \"0909\", \"count\": 100, \"more\": false, "
                                     "\"oldest_us\": 1699999990000000}]";
    check(NULL, NULL, NULL);
    p.answers[ADMIN_PENDING_HINTS] =
        "[{\"host_id\": \"0909\", \"count\": 20000, \"more\": false, \"oldest_us\": "
        "1699999990000000}]";
    check("hints_pending", "warn", "80000 hints are pending for 0909");

    p.answers[ADMIN_PENDING_HINTS] = "[]";
    p.answers[ADMIN_REPAIR_AGES] = "[{\"keyspace\": \"k\", \"table\": \"t\", \"gc_grace_s\": 1000, "
                                   "\"born_s\": 1600000000, \"oldest_s\": 1699999500}]";
    check(NULL, NULL, NULL);
    p.answers[ADMIN_REPAIR_AGES] = "[{\"keyspace\": \"k\", \"table\": \"t\", \"gc_grace_s\": 1000, "
                                   "\"born_s\": 1600000000, \"oldest_s\": 1699998500}]";
    check("repair_overdue", "error", "k.t has not been repaired for 25 min");
    p.answers[ADMIN_REPAIR_AGES] = "[{\"keyspace\": \"k\", \"table\": \"t\", \"gc_grace_s\": 1000, "
                                   "\"born_s\": 1600000000, \"oldest_s\": 1699999200}]";
    check("repair_late", "warn", "for 13 min; it will be overdue in 3 min");
    /* Never: since it was made. */
    p.answers[ADMIN_REPAIR_AGES] = "[{\"keyspace\": \"k\", \"table\": \"t\", \"gc_grace_s\": 1000, "
                                   "\"born_s\": 1699999900, \"oldest_s\": null}]";
    check(NULL, NULL, NULL);
    p.answers[ADMIN_REPAIR_AGES] = "[{\"keyspace\": \"k\", \"table\": \"t\", \"gc_grace_s\": 1000, "
                                   "\"born_s\": 1699990000, \"oldest_s\": null}]";
    check("repair_overdue", "error", "k.t");
    pretended_end(&p);
}

static void test_clocks(void **state)
{
    (void)state;
    begin();
    show_neighbour(true, 0, true);
    struct address peer = control_view(p.control)->members[1].internode;
    struct common_time *time = (struct common_time *)control_time(p.control);
    uint64_t now_us = (uint64_t)(p.now.mono.us + control_time(p.control)->system_us);
    common_time_hear(time, p.now.mono, peer, true, now_us - 2000000);
    check("clock_skew", "warn", "127.0.0.2:7000 is 2.0 s behind");
    common_time_hear(time, p.now.mono, peer, true, now_us - 100000);
    check(NULL, NULL, NULL);
    common_time_hear(time, p.now.mono, peer, true, now_us + 20000000);
    check("clock_skew", "error", "20.0 s ahead");
    pretended_end(&p);
}

/* The last five minutes, by what the hour's samples saw. */
static void test_ratios_of_recent_requests(void **state)
{
    (void)state;
    begin();
    struct coord_metrics *m = &p.metrics.coord;
    admin_tick(&p.admin, p.now);
    pretended_pump(&p);
    assert_non_null(strstr(get("/metrics"), "\nhelenus_quorum_success_ratio 1\n"));
    m->requests[LATENCY_WRITE][4] = 90; /* QUORUM */
    m->requests[LATENCY_READ][6] = 10;  /* LOCAL_QUORUM */
    m->requests[LATENCY_READ][1] = 1000;
    m->failures[LATENCY_WRITE][4][FAILED_TIMEOUT] = 20;
    m->failures[LATENCY_WRITE][4][FAILED_INVALID] = 30;
    m->failures[LATENCY_READ][1][FAILED_UNAVAILABLE] = 500;
    m->latency[LATENCY_READ].count = 200;
    m->digest_mismatches = 50;
    p.now.mono.us += 10000000;
    p.now.wall.us += 10000000;
    admin_tick(&p.admin, p.now);
    pretended_pump(&p);
    const char *text = get("/metrics");
    assert_non_null(strstr(text, "\nhelenus_quorum_success_ratio 0.8\n"));
    assert_non_null(strstr(text, "\nhelenus_read_repair_ratio 0.25\n"));
    check(NULL, NULL, NULL);
    m->lost_writes = 412;
    m->late_writes = 9;
    p.now.mono.us += 10000000;
    p.now.wall.us += 10000000;
    admin_tick(&p.admin, p.now);
    pretended_pump(&p);
    check("lost_writes", "warn",
          "412 writes in the last five minutes lost a conflict with a newer write");
    m->late_writes = 400;
    p.now.mono.us += 10000000;
    p.now.wall.us += 10000000;
    admin_tick(&p.admin, p.now);
    pretended_pump(&p);
    assert_non_null(strstr(get("health"), "client_clock"));
    p.now.mono.us += 600000000;
    p.now.wall.us += 600000000;
    assert_non_null(strstr(get("/metrics"), "\nhelenus_quorum_success_ratio 1\n"));
    pretended_end(&p);
}

static void sample(void)
{
    p.now.mono.us += 10000000;
    p.now.wall.us += 10000000;
    admin_tick(&p.admin, p.now);
    pretended_pump(&p);
}

/* Of clients, or of other nodes: both need the memory that it has. What its start took can go
 * whatever came meanwhile. */
static void test_a_node_rests_when_it_had_nothing_to_do(void **state)
{
    (void)state;
    begin();
    p.metrics.requests = 1;
    sample();
    assert_int_equal(p.rests, 1);
    p.metrics.requests += 5;
    sample();
    assert_int_equal(p.rests, 1);
    p.metrics.store.writes++;
    sample();
    assert_int_equal(p.rests, 1);
    p.metrics.store.rows_read++;
    sample();
    assert_int_equal(p.rests, 1);
    p.metrics.store.reads++; /* for hints, of which there are none */
    sample();
    assert_int_equal(p.rests, 2);
    pretended_end(&p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_cause),
        cmocka_unit_test(test_a_lost_datacenter),
        cmocka_unit_test(test_hints_and_repair),
        cmocka_unit_test(test_clocks),
        cmocka_unit_test(test_ratios_of_recent_requests),
        cmocka_unit_test(test_a_node_rests_when_it_had_nothing_to_do),
    };
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    buf_free(&body);
    return failed;
}
