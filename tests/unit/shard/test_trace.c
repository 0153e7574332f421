/* Tracing of requests: what answers carry, what is in system_traces, and what a trace may not
 * do. */
#include "cql/types/value.h"
#include "cql/wire/response.h"
#include "server/execute/trace.h"
#include "tests/unit/node/world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

struct fixture {
    struct world w;
    struct client c;
};

static void start(struct fixture *f)
{
    world_start(&f->w);
    client_open(&f->c, &f->w, 0, 4);
    client_query(&f->c, "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
                        "'replication_factor': 1}");
    client_query(&f->c, "CREATE TABLE k.t (a int, b int, c text, PRIMARY KEY (a, b))");
}

static void stop_nodes(struct fixture *f)
{
    client_close(&f->c);
    world_pump(&f->w);
    for (int i = 0; i < WORLD_SHARDS; i++)
        assert_int_equal(f->w.shards[i].host.requests_count, 0);
    world_stop(&f->w);
}

/* Sends with the tracing flag. */
static struct answer traced(struct fixture *f, const char *text)
{
    f->c.flags = ENVELOPE_TRACING;
    client_query_send(&f->c, text);
    f->c.flags = 0;
    return client_receive(&f->c);
}

/* The id that the answer begins with, as text. */
static const char *id_of(struct fixture *f, const struct answer *a)
{
    assert_true(a->arrived);
    assert_true(a->e.flags & ENVELOPE_TRACING);
    assert_true(a->body.n >= 16);
    assert_int_equal(a->body.p[6] >> 4, 1); /* a time UUID */
    struct buf b = buf_in(&f->w.arena);
    uuid_print(a->body.p, &b);
    return arena_cstr(&f->w.arena, buf_bytes(&b));
}

/* The rows of a select, values printed with | between them. */
static uint32_t rows_of(struct fixture *f, const char *query, char (*out)[256], uint32_t max)
{
    struct answer a = client_query(&f->c, query);
    struct cur c = cur_of(a.body);
    assert_int_equal(cur_be32(&c), RESULT_ROWS);
    uint32_t flags = cur_be32(&c), columns = cur_be32(&c);
    assert_int_equal(flags, METADATA_GLOBAL_SPEC);
    wire_string(&c);
    wire_string(&c);
    uint16_t types[16];
    assert_true(columns <= 16);
    for (uint32_t i = 0; i < columns; i++) {
        wire_string(&c);
        types[i] = cur_be16(&c);
    }
    uint32_t rows = cur_be32(&c);
    for (uint32_t i = 0; i < rows; i++) {
        char text[256] = "";
        size_t n = 0;
        for (uint32_t k = 0; k < columns; k++) {
            struct bytes v = wire_bytes(&c);
            int put;
            if (v.p == NULL)
                put = snprintf(text + n, sizeof text - n, "|null");
            else if (types[k] == 9)
                put = snprintf(text + n, sizeof text - n, "|%d", value_i32(v));
            else if (types[k] == 2)
                put = snprintf(text + n, sizeof text - n, "|%lld", (long long)value_i64(v));
            else
                put = snprintf(text + n, sizeof text - n, "|%.*s", BYTES_FMT(v));
            n += put < (int)(sizeof text - n) ? (size_t)put : sizeof text - n - 1;
        }
        if (i < max)
            memcpy(out[i], text, sizeof text);
    }
    assert_true(cur_at_end(&c));
    return rows;
}

static uint32_t events(struct fixture *f, const char *id, char (*out)[256], uint32_t max)
{
    char query[256];
    snprintf(query, sizeof query,
             "SELECT activity, thread FROM system_traces.events WHERE session_id = %s", id);
    return rows_of(f, query, out, max);
}

static void assert_events(struct fixture *f, const char *id, const char *const *expected,
                          uint32_t count)
{
    char rows[300][256];
    uint32_t n = events(f, id, rows, 300);
    for (uint32_t i = 0; i < n && i < count; i++)
        assert_string_equal(rows[i], expected[i]);
    assert_int_equal(n, count);
}

#define ASSERT_EVENTS(f, id, ...)                                              \
    do {                                                                       \
        const char *const expected_[] = {__VA_ARGS__};                         \
        assert_events(f, id, expected_, sizeof expected_ / sizeof *expected_); \
    } while (0)

static const char *shard_event(struct fixture *f, const char *activity, int32_t key)
{
    struct bytes pk = value_of_i32(&f->w.arena, key);
    return arena_cstr(&f->w.arena,
                      arena_printf(&f->w.arena, "|%s|Shard-%u", activity,
                                   topology_shard(&f->w.node.topology, token_of_key(pk))));
}

static void test_a_write_and_a_read(void **state)
{
    (void)state;
    struct fixture f;
    char rows[4][256], query[400];
    start(&f);
    struct answer a = traced(&f, "INSERT INTO k.t (a, b, c) VALUES (7, 1, 'x')");
    const char *id = id_of(&f, &a);
    assert_int_equal(a.body.n, 16 + 4);
    ASSERT_EVENTS(&f, id, "|Parsing INSERT INTO k.t (a, b, c) VALUES (7, 1, 'x')|Shard-0",
                  "|Preparing statement|Shard-0", "|Determining replicas for mutation|Shard-0",
                  shard_event(&f, "Appending to commitlog", 7),
                  shard_event(&f, "Adding to t memtable", 7),
                  shard_event(&f, "Waiting for the commit log to be synced", 7),
                  shard_event(&f, "Commit log is synced", 7));
    snprintf(query, sizeof query,
             "SELECT command, request, coordinator_port, duration, parameters['query'], "
             "parameters['consistency_level'], parameters['serial_consistency_level'], "
             "TTL(command), TTL(duration) FROM system_traces.sessions WHERE session_id = %s",
             id);
    assert_int_equal(rows_of(&f, query, rows, 4), 1);
    assert_string_equal(rows[0],
                        "|QUERY|Execute CQL3 query|7000|1|INSERT INTO k.t (a, b, c) VALUES (7, 1, "
                        "'x')|ONE|SERIAL|3600|3600");
    a = traced(&f, "SELECT c FROM k.t WHERE a = 7");
    ASSERT_EVENTS(&f, id_of(&f, &a), "|Parsing SELECT c FROM k.t WHERE a = 7|Shard-0",
                  "|Preparing statement|Shard-0", "|Access path: 1 partition by key|Shard-0",
                  shard_event(&f, "Executing single-partition query on t", 7),
                  shard_event(&f, "Merged data from memtables and level", 7),
                  shard_event(&f, "Read 1 live rows and 0 tombstone cells", 7));
    /* Nobody asked: nothing is told, nothing recorded. */
    a = client_query(&f.c, "SELECT c FROM k.t WHERE a = 7");
    assert_int_equal(a.e.flags, 0);
    assert_int_equal(rows_of(&f, "SELECT command FROM system_traces.sessions", rows, 4), 2);
    stop_nodes(&f);
}

static void test_changes_and_errors_too(void **state)
{
    (void)state;
    struct fixture f;
    start(&f);
    struct answer a = traced(&f, "CREATE TABLE k.u (a int PRIMARY KEY)");
    ASSERT_EVENTS(&f, id_of(&f, &a), "|Parsing CREATE TABLE k.u (a int PRIMARY KEY)|Shard-0",
                  "|Preparing statement|Shard-0", "|Applying the change to the schema|Control",
                  "|Schema is durable, sending it to 4 shards|Control",
                  "|Schema was taken over by 4 shards|Control");
    a = traced(&f, "SELEKT");
    assert_int_equal(a.e.opcode, OPCODE_ERROR);
    ASSERT_EVENTS(&f, id_of(&f, &a), "|Parsing SELEKT|Shard-0");
    a = traced(&f, "SELECT * FROM k.nosuch");
    assert_int_equal(a.e.opcode, OPCODE_ERROR);
    ASSERT_EVENTS(&f, id_of(&f, &a), "|Parsing SELECT * FROM k.nosuch|Shard-0",
                  "|Preparing statement|Shard-0");
    stop_nodes(&f);
}

static uint32_t count_of(char (*rows)[256], uint32_t n, const char *part)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < n; i++)
        count += strstr(rows[i], part) != NULL;
    return count;
}

static void test_a_scan_notes_every_shard(void **state)
{
    (void)state;
    struct fixture f;
    char rows[64][256];
    start(&f);
    for (int i = 0; i < 40; i++) {
        char text[128];
        snprintf(text, sizeof text, "INSERT INTO k.t (a, b) VALUES (%d, 0)", i);
        client_query(&f.c, text);
    }
    struct answer a = traced(&f, "SELECT * FROM k.t");
    uint32_t n = events(&f, id_of(&f, &a), rows, 64);
    assert_string_equal(rows[2], "|Access path: scan of the token range|Shard-0");
    assert_string_equal(rows[3], "|Computing ranges to query|Shard-0");
    assert_string_equal(rows[4],
                        "|Submitting range requests on 4 shards with a concurrency of 4|Shard-0");
    assert_int_equal(count_of(rows, n, "Executing seq scan on t"), 4);
    for (int i = 0; i < WORLD_SHARDS; i++) {
        char part[24];
        snprintf(part, sizeof part, "|Shard-%d", i);
        assert_true(count_of(rows, n, part) >= 3);
    }
    stop_nodes(&f);
}

/* However much a request does, its trace stays small and says what it left out. */
static void test_a_trace_is_bounded(void **state)
{
    (void)state;
    struct fixture f;
    char rows[300][256];
    struct buf b = {0};
    start(&f);
    f.w.node.limits.memory_bytes_max = 4 << 20;
    buf_put_str(&b, "BEGIN UNLOGGED BATCH ");
    for (int i = 0; i < 400; i++)
        buf_printf(&b, "DELETE FROM k.t WHERE a = %d; ", i);
    buf_printf(&b, "/* ");
    for (int i = 0; i < 20000; i++)
        buf_put_str(&b, "\xc3\xa9"); /* cut between characters */
    buf_put_str(&b, " */ APPLY BATCH");
    buf_u8(&b, 0);
    struct answer a = traced(&f, (const char *)b.p);
    assert_int_equal(a.e.opcode, OPCODE_RESULT);
    uint32_t n = events(&f, id_of(&f, &a), rows, 300);
    assert_true(n <= TRACE_MARKS_MAX);
    assert_in_range(count_of(rows, n, "Adding to t memtable"), TRACE_PARTS_MAX - 2,
                    TRACE_PARTS_MAX);
    assert_int_equal(count_of(rows, n, "further events"), 1);
    buf_free(&b);
    stop_nodes(&f);
}

/* The rows of a trace wait for the log; the answer does not. */
static void test_an_answer_does_not_wait_for_its_trace(void **state)
{
    (void)state;
    struct fixture f;
    start(&f);
    f.w.log_stuck = true;
    struct answer a = traced(&f, "SELECT * FROM k.t WHERE a = 1");
    assert_int_equal(a.e.opcode, OPCODE_RESULT);
    f.w.log_stuck = false;
    while (f.w.log_queue.head)
        message_push(&f.w.queue, message_pop(&f.w.log_queue));
    world_pump(&f.w);
    char rows[16][256];
    assert_int_equal(events(&f, id_of(&f, &a), rows, 16), 6);
    stop_nodes(&f);
}

/* Another replica's part, as its lane would bring it. */
static void neighbour(struct world *w, struct message *m)
{
    assert_int_equal(m->node, 2);
    if (m->trace) {
        m->trace->marks[0] = (struct trace_mark){.at = w->now.mono,
                                                 .step = STEP_RECEIVED,
                                                 .a = m->verb,
                                                 .b = 1,
                                                 .node = 2,
                                                 .endpoint = ENDPOINT_LANE + 1};
        m->trace->marks[1] = (struct trace_mark){
            .at = w->now.mono, .step = STEP_MEMTABLE, .node = 2, .endpoint = 3, .elapsed_us = 250};
        m->trace->count = 2;
    }
    message_reply(&w->queue, m, OK);
}

static void test_steps_of_another_node(void **state)
{
    (void)state;
    struct fixture f;
    char rows[32][256], query[300];
    start(&f);
    client_query(&f.c, "ALTER KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
                       "'replication_factor': 2}");
    f.w.remote = neighbour;
    world_show_neighbour(&f.w, true);
    struct answer a = traced(&f, "INSERT INTO k.t (a, b, c) VALUES (7, 1, 'x')");
    snprintf(query, sizeof query,
             "SELECT source_port, source_elapsed, thread, activity FROM system_traces.events "
             "WHERE session_id = %s",
             id_of(&f, &a));
    world_show_neighbour(&f.w, false); /* what was told of a trace is here too */
    f.w.remote = NULL;
    uint32_t n = rows_of(&f, query, rows, 32), found = 0;
    for (uint32_t i = 0; i < n; i++) {
        found +=
            strstr(rows[i], "|Shard-0|Sending MUTATION_REQ message to /127.0.0.2:7000") != NULL;
        found +=
            strcmp(rows[i],
                   "|7000|0|Internode-1|MUTATION_REQ message received from /127.0.0.1:7000") == 0;
        found += strcmp(rows[i], "|7000|250|Shard-3|Adding to t memtable") == 0;
        found += strstr(rows[i], "|Shard-0|Processing response from /127.0.0.2:7000") != NULL;
    }
    assert_int_equal(found, 4);
    snprintf(query, sizeof query, "%s AND source = '127.0.0.2' ALLOW FILTERING",
             arena_cstr(&f.w.arena, bytes_str(query)));
    assert_int_equal(rows_of(&f, query, rows, 32), 2);
    stop_nodes(&f);
}

static void test_a_client_that_goes_away(void **state)
{
    (void)state;
    struct fixture f;
    char rows[4][256];
    start(&f);
    struct client other;
    client_open(&other, &f.w, 1, 4);
    other.flags = ENVELOPE_TRACING;
    client_query_send(&other, "SELECT * FROM k.t");
    client_close(&other);
    world_pump(&f.w);
    assert_int_equal(rows_of(&f, "SELECT duration, command FROM system_traces.sessions", rows, 4),
                     1);
    assert_string_equal(rows[0], "|1|QUERY");
    stop_nodes(&f);
}

static void test_a_share_of_requests_unasked(void **state)
{
    (void)state;
    struct fixture f;
    char rows[4][256];
    start(&f);
    execute_host_trace(&f.w.shards[0].host, 1);
    for (int i = 0; i < 3; i++) {
        struct answer a = client_query(&f.c, "SELECT * FROM k.t WHERE a = 1");
        assert_int_equal(a.e.flags, 0);
    }
    execute_host_trace(&f.w.shards[0].host, 0.5);
    assert_true(f.w.shards[0].host.trace_share == UINT64_MAX / 2 + 1);
    execute_host_trace(&f.w.shards[0].host, 0);
    assert_int_equal(rows_of(&f, "SELECT command FROM system_traces.sessions", rows, 4), 3);
    stop_nodes(&f);
}

static void test_no_room_for_a_trace(void **state)
{
    (void)state;
    struct fixture f;
    char rows[4][256];
    start(&f);
    struct execute_host *h = &f.w.shards[0].host;
    /* a request, no trace */
    size_t fill = h->limits->memory_bytes_max - h->requests_bytes - h->callers_bytes - 12288;
    h->requests_bytes += fill;
    struct answer a = traced(&f, "SELECT * FROM k.t WHERE a = 1");
    assert_int_equal(a.e.opcode, OPCODE_RESULT);
    assert_int_equal(a.e.flags, 0);
    h->requests_bytes -= fill;
    assert_int_equal(rows_of(&f, "SELECT command FROM system_traces.sessions", rows, 4), 0);
    stop_nodes(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_write_and_a_read),
        cmocka_unit_test(test_changes_and_errors_too),
        cmocka_unit_test(test_a_scan_notes_every_shard),
        cmocka_unit_test(test_a_trace_is_bounded),
        cmocka_unit_test(test_an_answer_does_not_wait_for_its_trace),
        cmocka_unit_test(test_steps_of_another_node),
        cmocka_unit_test(test_a_client_that_goes_away),
        cmocka_unit_test(test_a_share_of_requests_unasked),
        cmocka_unit_test(test_no_room_for_a_trace),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
