/* Reads whose pages are not in memory. The test decides what mincore() says. */
#include "server/node/boot.h"
#include "server/paxos/operations.h"
#include "tests/unit/node/world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/mman.h>

#include <cmocka.h>

enum { ROWS = 600, VALUE = 300, POLL_US = 30 * 1000, READ_TIMEOUT = 0x1200 };

static struct world w;
static struct client c, other;
/* So many more questions are answered with "in memory". */
static int64_t answers_in_memory;
static uint32_t remote_reads, questions;
/* The page of the last question, and one that is never in memory. */
static const void *last_page, *late_page;

int mincore(void *address, size_t bytes, unsigned char *in_memory)
{
    (void)bytes;
    questions++;
    last_page = address;
    *in_memory = answers_in_memory > 0 && address != late_page;
    answers_in_memory -= *in_memory;
    return 0;
}

void world_add_parts(struct shard *s)
{
    operations_new(s);
}

static void remote(struct world *world, struct message *m)
{
    remote_reads += m->verb == VERB_READ;
    message_reply(&world->queue, m, OK);
}

static void flush_and_evict(void)
{
    for (int i = 0; i < WORLD_SHARDS; i++) {
        struct store *s = w.shards[i].store;
        assert_int_equal(boot_flush(s, w.now, &(struct fail){.arena = &w.arena}), OK);
    }
    answers_in_memory = 0;
}

static int begin(void **state)
{
    (void)state;
    char text[VALUE + 100];
    struct prng random;
    prng_init(&random, 1);
    answers_in_memory = INT64_MAX;
    remote_reads = 0;
    late_page = NULL;
    world_start(&w);
    w.remote = remote;
    client_open(&c, &w, 0, 4);
    client_open(&other, &w, 1, 4);
    client_query(&c, "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
                     "'replication_factor': 1}");
    client_query(&c, "CREATE TABLE k.t (a int, b int, v text, PRIMARY KEY (a, b))");
    for (int i = 0; i < ROWS; i++) {
        int n =
            snprintf(text, sizeof text, "INSERT INTO k.t (a, b, v) VALUES (%d, %d, '", i % 3, i);
        for (int k = 0; k < VALUE; k++)
            text[n++] = (char)('a' + prng_below(&random, 26));
        memcpy(text + n, "')", 3);
        client_query(&c, text);
    }
    flush_and_evict();
    return 0;
}

static int end(void **state)
{
    (void)state;
    client_close(&c);
    client_close(&other);
    world_stop(&w);
    return 0;
}

static uint32_t parked(void)
{
    uint32_t count = 0;
    for (int i = 0; i < WORLD_SHARDS; i++)
        count += w.shards[i].cold.count;
    return count;
}

static void send_cold(const char *query)
{
    client_query_send(&c, query);
    assert_false(client_receive(&c).arrived);
    assert_true(parked() > 0);
}

static struct answer let_pages_arrive(void)
{
    answers_in_memory = INT64_MAX;
    world_advance(&w, POLL_US);
    struct answer a = client_receive(&c);
    assert_true(a.arrived);
    return a;
}

static void assert_rows(struct answer a, uint32_t rows)
{
    assert_int_equal(a.e.opcode, OPCODE_RESULT);
    assert_int_equal(answer_rows(&a), rows);
}

static void others_are_served_meanwhile(void **state)
{
    (void)state;
    answers_in_memory = INT64_MAX;
    assert_rows(client_query(&other, "SELECT v FROM k.t WHERE a = 0 AND b = 0"), 1);
    answers_in_memory = 0;
    send_cold("SELECT v FROM k.t WHERE a = 0 AND b = 300");
    assert_rows(client_query(&other, "SELECT v FROM k.t WHERE a = 0 AND b = 0"), 1);
    client_query(&other, "INSERT INTO k.t (a, b) VALUES (0, -1)");
    assert_rows(let_pages_arrive(), 1);
}

/* What was read before the cold page is neither lost nor returned twice. */
static void a_read_that_is_parked_midway_returns_each_row_once(void **state)
{
    (void)state;
    answers_in_memory = 6;
    send_cold("SELECT v FROM k.t WHERE a = 1");
    assert_rows(let_pages_arrive(), ROWS / 3);
}

static void a_scan_that_is_parked_midway_returns_each_row_once(void **state)
{
    (void)state;
    answers_in_memory = 25;
    send_cold("SELECT v FROM k.t");
    assert_rows(let_pages_arrive(), ROWS);
}

/* As after an I/O error. That is no reason for later reads to block. */
static void a_read_blocks_if_its_page_never_arrives(void **state)
{
    (void)state;
    send_cold("SELECT v FROM k.t WHERE a = 0 AND b = 0");
    for (int i = 0; i < COLD_TRIES_MAX; i++) {
        assert_int_equal(parked(), 1);
        world_advance(&w, COLD_PATIENCE_US);
    }
    assert_rows(client_receive(&c), 1);
    send_cold("SELECT v FROM k.t WHERE a = 0 AND b = 300");
    assert_rows(let_pages_arrive(), 1);
}

/* Parks a read of another table, whose page does not arrive. */
static void park_late_read(void)
{
    answers_in_memory = INT64_MAX;
    client_query(&other, "CREATE TABLE k.late (a int PRIMARY KEY)");
    client_query(&other, "INSERT INTO k.late (a) VALUES (0)");
    flush_and_evict();
    client_query_send(&other, "SELECT a FROM k.late WHERE a = 0");
    assert_false(client_receive(&other).arrived);
    late_page = last_page;
}

static void a_late_page_holds_up_no_other_read(void **state)
{
    (void)state;
    park_late_read();
    world_advance(&w, POLL_US);
    send_cold("SELECT v FROM k.t WHERE a = 0 AND b = 300");
    answers_in_memory = INT64_MAX;
    world_advance(&w, 500);
    assert_rows(client_receive(&c), 1);
    assert_int_equal(parked(), 1);
    late_page = NULL;
    world_advance(&w, POLL_US);
    assert_rows(client_receive(&other), 1);
}

static void a_slow_disk_is_polled_once_for_all_reads(void **state)
{
    (void)state;
    send_cold("SELECT v FROM k.t WHERE a = 0 AND b = 0");
    assert_rows(let_pages_arrive(), 1);
    answers_in_memory = 0;
    for (int i = 0; i < 4; i++)
        send_cold("SELECT v FROM k.t WHERE a = 0 AND b = 300");
    questions = 0;
    world_advance(&w, POLL_US);
    assert_int_equal(questions, 1);
    assert_rows(let_pages_arrive(), 1);
}

/* As on a file system that ignores requests for pages. */
static void no_read_waits_if_parking_is_off(void **state)
{
    (void)state;
    for (int i = 0; i < WORLD_SHARDS; i++)
        w.shards[i].cold.is_off = true;
    assert_rows(client_query(&c, "SELECT v FROM k.t WHERE a = 0 AND b = 0"), 1);
}

/* The gate is served after the shards have ended their turn. No further turn follows here, as on a
 * quiet node. */
static void a_read_that_is_parked_at_the_gate_has_a_timer(void **state)
{
    (void)state;
    struct turn *loop = &w.turns[0];
    world_advance(&w, POLL_US);
    w.shards[0].gate->wary_until = MONO_NEVER; /* every read goes through the gate */
    client_query_send(&c, "SELECT v FROM k.t WHERE a = 0");
    turn_begin(loop, w.now);
    for (int i = 0; i < WORLD_SHARDS; i++)
        turn_awake(loop, &w.shards[i]);
    assert_true(turn_work(loop));
    assert_true(turn_end(loop));
    assert_int_equal(parked(), 1);
    assert_in_range(turn_deadline(loop).us - w.now.mono.us, 1, 1000);
    assert_rows(let_pages_arrive(), ROWS / 3);
}

static void disk_reads_are_bounded(void **state)
{
    (void)state;
    enum { READS = 100 };
    for (int i = 0; i < READS; i++)
        send_cold("SELECT v FROM k.t WHERE a = 0 AND b = 0");
    assert_int_equal(parked(), COLD_FETCHES / WORLD_SHARDS);
    assert_rows(let_pages_arrive(), 1);
    for (int i = 1; i < READS; i++)
        assert_rows(client_receive(&c), 1);
}

static void check_burst(int reads)
{
    struct turn *loop = &w.turns[0];
    for (int i = 0; i < reads; i++)
        send_cold("SELECT v FROM k.t WHERE a = 0 AND b = 0");
    answers_in_memory = INT64_MAX;
    w.now.mono.us += POLL_US;
    for (int turns = 1; turns <= COLD_TURNS / 2; turns++) {
        turn_begin(loop, w.now);
        turn_tick(loop);
        assert_true(turn_work(loop));
        assert_false(turn_end(loop));
        assert_true(turn_has_cold_reads_left(loop));
        assert_in_range(reads - (int)parked(), 1, 1 + turns * reads / COLD_TURNS);
    }
    world_pump(&w);
    assert_false(turn_has_cold_reads_left(loop));
    for (int i = 0; i < reads; i++)
        assert_rows(client_receive(&c), 1);
}

/* Other requests get in between, and the later turns follow without any wait. */
static void a_burst_is_spread_over_turns(void **state)
{
    (void)state;
    check_burst(2 * COLD_TURNS);
}

/* It may be one shard's part of a large one. */
static void a_small_burst_is_spread_too(void **state)
{
    (void)state;
    check_burst(COLD_TURNS / 2);
}

/* A tick costs system calls, and polls come up to 10,000 times a second. */
static void a_poll_wakes_no_other_shard(void **state)
{
    (void)state;
    struct turn *loop = &w.turns[0];
    world_advance(&w, POLL_US);
    send_cold("SELECT v FROM k.t WHERE a = 0 AND b = 0");
    struct mono_us tick_due = loop->due;
    w.now.mono = turn_deadline(loop);
    assert_true(w.now.mono.us < tick_due.us);
    turn_begin(loop, w.now);
    turn_tick(loop);
    assert_int_equal(loop->awake_count, 1);
    assert_int_equal(loop->due.us, tick_due.us);
    answers_in_memory = INT64_MAX;
    world_pump(&w);
    assert_rows(client_receive(&c), 1);
}

static void a_read_is_dropped_after_its_deadline(void **state)
{
    (void)state;
    send_cold("SELECT v FROM k.t WHERE a = 0");
    world_advance(&w, 60 * 1000 * 1000);
    assert_int_equal(parked(), 0);
    assert_int_equal(load_be32(client_receive(&c).body.p), READ_TIMEOUT);
}

static void a_table_is_truncated_meanwhile(void **state)
{
    (void)state;
    send_cold("SELECT v FROM k.t WHERE a = 0");
    client_query(&other, "TRUNCATE k.t");
    assert_rows(let_pages_arrive(), 0);
}

static void a_range_moves_meanwhile(void **state)
{
    (void)state;
    world_show_owner(&w, true, 100);
    send_cold("SELECT v FROM k.t WHERE a = 0");
    world_show_owner(&w, false, 101);
    assert_rows(let_pages_arrive(), 0);
    assert_int_equal(remote_reads, 1);
}

static void a_draining_shard_serves_its_parked_reads(void **state)
{
    (void)state;
    send_cold("SELECT v FROM k.t WHERE a = 0");
    for (int i = 0; i < WORLD_SHARDS; i++)
        cold_reads_drain(&w.shards[i]);
    world_advance(&w, 1);
    assert_rows(client_receive(&c), ROWS / 3);
    assert_rows(client_query(&c, "SELECT v FROM k.t WHERE a = 1"), ROWS / 3);
}

static void a_counter_update_that_is_parked_counts_once(void **state)
{
    (void)state;
    client_query(&c, "CREATE TABLE k.n (a int PRIMARY KEY, n counter)");
    client_query(&c, "UPDATE k.n SET n = n + 1 WHERE a = 0");
    flush_and_evict();
    send_cold("UPDATE k.n SET n = n + 10 WHERE a = 0");
    client_query_send(&other, "UPDATE k.n SET n = n + 100 WHERE a = 0");
    assert_int_equal(let_pages_arrive().e.opcode, OPCODE_RESULT);
    assert_int_equal(client_receive(&other).e.opcode, OPCODE_RESULT);
    assert_rows(client_query(&c, "SELECT a FROM k.n WHERE a = 0 AND n = 111 ALLOW FILTERING"), 1);
}

static void a_parked_condition_sees_what_was_written_meanwhile(void **state)
{
    (void)state;
    send_cold("UPDATE k.t SET v = 'second' WHERE a = 0 AND b = 300 IF v = 'first'");
    world_advance(&w, POLL_US); /* so that the next write is newer than the row */
    client_query(&other, "UPDATE k.t SET v = 'first' WHERE a = 0 AND b = 300");
    assert_rows(let_pages_arrive(), 1);
    assert_rows(client_query(&c, "SELECT b FROM k.t WHERE a = 0 AND v = 'second' ALLOW FILTERING"),
                1);
}

/* Each row is on another page. The search never blocks, although it misses more often than a read
 * may be parked. */
static void an_index_search_is_parked_for_each_row(void **state)
{
    (void)state;
    enum { FOUND = 5 * COLD_TRIES_MAX * WORLD_SHARDS };
    char text[5000];
    answers_in_memory = INT64_MAX;
    client_query(&c, "CREATE TABLE k.i (a int PRIMARY KEY, n int, v text) WITH compression = "
                     "{'enabled': false}");
    client_query(&c, "CREATE INDEX ON k.i (n)");
    for (int i = 0; i < FOUND; i++) {
        snprintf(text, sizeof text, "INSERT INTO k.i (a, n, v) VALUES (%d, 1, '%03900d')", i, i);
        client_query(&c, text);
    }
    flush_and_evict();
    send_cold("SELECT a FROM k.i WHERE n = 1");
    struct answer a = {0};
    for (int i = 0; i < 4 * FOUND && !a.arrived; i++) {
        answers_in_memory = 1;
        world_advance(&w, 200);
        a = client_receive(&c);
    }
    assert_rows(a, FOUND);
    uint64_t parks = 0;
    for (int i = 0; i < WORLD_SHARDS; i++)
        parks += w.shards[i].host.coord.metrics.parked_reads;
    assert_true(parks >= FOUND / 2);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(others_are_served_meanwhile),
        TEST(a_read_that_is_parked_midway_returns_each_row_once),
        TEST(a_scan_that_is_parked_midway_returns_each_row_once),
        TEST(a_read_blocks_if_its_page_never_arrives),
        TEST(a_late_page_holds_up_no_other_read),
        TEST(a_slow_disk_is_polled_once_for_all_reads),
        TEST(no_read_waits_if_parking_is_off),
        TEST(a_read_that_is_parked_at_the_gate_has_a_timer),
        TEST(disk_reads_are_bounded),
        TEST(a_burst_is_spread_over_turns),
        TEST(a_small_burst_is_spread_too),
        TEST(a_poll_wakes_no_other_shard),
        TEST(a_read_is_dropped_after_its_deadline),
        TEST(a_table_is_truncated_meanwhile),
        TEST(a_range_moves_meanwhile),
        TEST(a_draining_shard_serves_its_parked_reads),
        TEST(a_counter_update_that_is_parked_counts_once),
        TEST(a_parked_condition_sees_what_was_written_meanwhile),
        TEST(an_index_search_is_parked_for_each_row),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
