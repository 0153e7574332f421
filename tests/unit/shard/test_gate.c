/* The order in which the gate gives out reads and writes. The simulator's --shares measures whole
 * requests. */
#include "cql/access/access.h"
#include "server/shard/overload.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { MS = 1000, SHARDS = 4, READS = 64, SLICE_US = 1000, SHORT_US = 10 };

static const struct table wide = {.ck_count = 1};
static const struct read_command of_key = {.table = &wide, .keys_count = 1},
                                 of_range = {.table = &wide, .is_range = true};
static struct gate g;
static struct message_read reads[READS];
static struct mono_us now;

static int begin(void **state)
{
    (void)state;
    now.us = 1000 * MS;
    gate_init(&g, 1, SHARDS, 0);
    for (int i = 0; i < READS; i++)
        reads[i] = (struct message_read){.head.verb = VERB_READ,
                                         .command = &of_key,
                                         .budget = {.rows_max = 4096, .scanned_max = 8192}};
    return 0;
}

static int end(void **state)
{
    (void)state;
    for (struct gate_pick p; gate_next(&g, now, true, &p);)
        ;
    gate_free(&g);
    return 0;
}

/* A role's id is its shares. */
static void put(int i, uint32_t role, bool is_long, bool is_fresh)
{
    reads[i].head.came = now;
    gate_put(&g, &reads[i].head,
             &(struct gate_ask){role, role, is_long, is_fresh, 5000 * MS, 32 << 20}, now);
}

/* Returns the number of the read that was next. */
static int serve(struct gate_pick *p)
{
    assert_true(gate_next(&g, now, true, p));
    int64_t us = p->line->is_of_long ? SLICE_US : SHORT_US;
    now.us += us;
    p->outcome = GATE_SERVED;
    gate_worked(&g, p, us, now);
    return (int)(container_of(p->message, struct message_read, head) - reads);
}

static void a_busy_loop_queues_reads(void **state)
{
    (void)state;
    struct message m = {.came = now};
    gate_met_long(&g, 1000, now);
    gate_met_long(&g, 2000, (struct mono_us){++now.us});
    assert_false(gate_holds(&g, &m, now));
    gate_met_long(&g, 1000, now);
    assert_true(gate_holds(&g, &m, now));
    m.came.us = now.us += 100 * MS;
    assert_false(gate_holds(&g, &m, now));
    gate_turn_ended(&g, now, (struct mono_us){now.us + 60 * MS});
    m.came.us = now.us += 1000 * MS;
    assert_true(gate_holds(&g, &m, now));
}

static void short_reads_go_first_but_not_for_ever(void **state)
{
    (void)state;
    struct gate_pick p;
    int counts[2] = {0};
    put(0, 1000, true, false);
    assert_false(gate_next(&g, now, false, &p));
    put(1, 1000, false, true);
    assert_int_equal(serve(&p), 1);
    put(1, 1000, false, true);
    while (counts[0] < 10) {
        int i = serve(&p);
        counts[i]++;
        put(i, 1000, i == 0, i == 1);
    }
    assert_in_range(counts[1] * SHORT_US, 9 * 8 * SLICE_US, 10 * 8 * SLICE_US);
}

static void a_role_saves_nothing_up(void **state)
{
    (void)state;
    struct gate_pick p;
    int counts[2] = {0};
    put(0, 1000, true, false);
    for (int n = 0; n < 100; n++)
        put(serve(&p), 1000, true, false);
    put(1, 250, true, false);
    for (int n = 0; n < 100; n++) {
        int i = serve(&p);
        counts[i]++;
        put(i, i ? 250 : 1000, true, false);
    }
    assert_in_range(counts[1], 19, 21);
}

static void a_hot_shard_does_not_delay_the_others(void **state)
{
    (void)state;
    struct gate_pick p;
    reads[READS - 1].head.to = 1;
    for (int i = 0; i < READS; i++)
        put(i, 1000, false, true);
    assert_int_equal(serve(&p), 0);
    assert_int_equal(serve(&p), READS - 1);
}

static void few_long_requests_run_at_once(void **state)
{
    (void)state;
    struct gate_pick p;
    for (int i = 0; i < READS; i++)
        put(i, 1000, true, true);
    for (int n = 0; n < 200; n++) {
        int i = serve(&p);
        assert_in_range(i, 0, GATE_LONG_REQUESTS - 1);
        put(i, 1000, true, false);
    }
    serve(&p); /* its request ends */
    assert_int_equal(serve(&p), GATE_LONG_REQUESTS);
}

static void fewer_run_if_their_chunks_are_large(void **state)
{
    (void)state;
    struct gate_pick p;
    for (int i = 0; i < READS; i++)
        put(i, 1000, true, true);
    for (int n = 0; n < 200; n++) {
        assert_true(gate_next(&g, now, true, &p));
        int i = (int)(container_of(p.message, struct message_read, head) - reads);
        assert_in_range(i, 0, 1);
        p.outcome = GATE_SERVED;
        p.chunk_bytes = 5 << 20;
        gate_worked(&g, &p, SLICE_US, now);
        put(i, 1000, true, false);
    }
}

/* Eight requests of 0.9 s each would take 7 s together, and the timeout is 5 s. */
static void fewer_run_if_they_take_long(void **state)
{
    (void)state;
    struct gate_pick p;
    int slices[READS] = {0}, ended = 0, running = 0;
    for (int i = 0; i < READS; i++)
        put(i, 1000, true, true);
    while (ended < READS) {
        int i = serve(&p);
        running += p.is_fresh;
        assert_true(ended < 32 || running <= 4);
        if (++slices[i] < 900) {
            put(i, 1000, true, false);
        } else {
            ended++;
            running--;
        }
    }
}

static void replies_of_other_nodes_keep_their_order(void **state)
{
    (void)state;
    struct gate_pick p;
    for (int i = 0; i < 4; i++) {
        reads[i].head.is_reply = true;
        reads[i].head.node = i == 3 ? MEMBER_NONE : 2;
        put(i, 1000, true, false);
    }
    for (int i = 0; i < 4; i++)
        assert_int_equal(serve(&p), (i + 3) % 4);
}

static void a_scan_is_admitted_whole(void **state)
{
    (void)state;
    struct gate_pick p;
    int fresh = 0, parts[2];
    for (int i = 0; i < 2 * SHARDS; i++) {
        reads[i].command = &of_range;
        reads[i].head.part = &parts[i % 2];
        put(i, 1000, true, true);
    }
    while (g.count) {
        serve(&p);
        fresh += p.is_fresh;
    }
    assert_int_equal(fresh, 2);
}

static void trials_stop_while_all_reads_are_long(void **state)
{
    (void)state;
    struct gate_pick p;
    for (int n = 0; n < 20; n++) {
        put(0, 1000, false, true);
        assert_true(gate_next(&g, now, true, &p));
        assert_int_equal(p.trial_entries, n < 16 ? GATE_SHORT_ENTRIES : 0);
        p.outcome = p.trial_entries ? GATE_WAS_LONG : GATE_SERVED;
        gate_worked(&g, &p, p.trial_entries ? SHORT_US : SLICE_US, now);
    }
    put(0, 1000, false, true);
    serve(&p);
    put(0, 1000, false, true);
    serve(&p);
    assert_int_equal(p.trial_entries, GATE_SHORT_ENTRIES);
}

static void put_write(int i, uint32_t role)
{
    reads[i].head.verb = VERB_WRITE;
    put(i, role, false, false);
}

static void a_role_yields_while_one_with_more_shares_is_active(void **state)
{
    (void)state;
    struct gate_pick p;
    put_write(0, 100);
    serve(&p);
    assert_false(p.yields);
    put(1, 1000, false, true);
    serve(&p);
    assert_false(p.yields);
    put_write(0, 100);
    serve(&p);
    assert_true(p.yields);
    now.us += 20 * MS;
    put_write(0, 100);
    serve(&p);
    assert_false(p.yields);
}

static void held_writes_keep_their_order_and_delay_nothing_else(void **state)
{
    (void)state;
    struct gate_pick p;
    put_write(0, 100);
    put_write(1, 100);
    assert_true(gate_next(&g, now, true, &p));
    gate_hold_writes(&g, &p);
    put_write(2, 100);
    assert_int_equal(g.count, 0);
    put(3, 100, false, true);
    reads[4].head.to = 1;
    put_write(4, 100);
    assert_int_equal(serve(&p), 3);
    assert_int_equal(serve(&p), 4);
    gate_tick(&g, MONO_NEVER);
    gate_resume_writes(&g, 1);
    assert_false(gate_next(&g, now, true, &p));
    gate_resume_writes(&g, 0);
    for (int i = 0; i < 3; i++)
        assert_int_equal(serve(&p), i);
    assert_int_equal(g.count, 0);
}

/* Returns how many writes of 1000 bytes find room, of so many. */
static int write_while_room_is_short(uint32_t role, int count)
{
    int taken = 0;
    for (struct gate_pick p; count--;) {
        put_write(0, role);
        serve(&p);
        taken += gate_takes_room(&g, &p, 1000, now);
    }
    return taken;
}

static void scarce_room_is_divided_by_shares(void **state)
{
    (void)state;
    assert_int_equal(write_while_room_is_short(1000, 100), 100);
    assert_int_equal(write_while_room_is_short(100, 100), 10);
    assert_int_equal(write_while_room_is_short(500, 100), 50);
    assert_int_equal(write_while_room_is_short(1000, 50000), 50000);
    assert_in_range(write_while_room_is_short(100, 5000), 1000, 1100); /* it saves up a MiB */
    now.us += 1000 * MS;
    assert_int_equal(write_while_room_is_short(100, 100), 100);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

static void a_full_chunk_of_small_rows_is_a_long_reply(void **state)
{
    (void)state;
    static struct shard s = {.gate = &g};
    struct message_read r = {.head.verb = VERB_READ, .budget.rows_max = 4096, .result.n = 20000};
    assert_false(overload_is_long_reply(&s, &r.head));
    r.more = true;
    assert_true(overload_is_long_reply(&s, &r.head));
    r.budget.rows_max = 10;
    assert_false(overload_is_long_reply(&s, &r.head));
}

static void a_vector_search_is_long_without_a_trial(void **state)
{
    (void)state;
    static const struct request_limits limits = {.read_timeout_us = 5000 * MS};
    static struct shard s = {.gate = &g, .host.limits = &limits};
    static struct near near;
    const struct find find = {.near = &near};
    const struct read_command search = {.table = &wide, .is_range = true, .find = &find};
    struct gate_pick p;
    reads[0].command = &search;
    overload_put(&s, &reads[0]);
    serve(&p);
    assert_true(p.line->is_of_long);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_busy_loop_queues_reads),
        TEST(short_reads_go_first_but_not_for_ever),
        TEST(a_role_saves_nothing_up),
        TEST(a_hot_shard_does_not_delay_the_others),
        TEST(few_long_requests_run_at_once),
        TEST(fewer_run_if_their_chunks_are_large),
        TEST(fewer_run_if_they_take_long),
        TEST(replies_of_other_nodes_keep_their_order),
        TEST(a_scan_is_admitted_whole),
        TEST(trials_stop_while_all_reads_are_long),
        TEST(a_role_yields_while_one_with_more_shares_is_active),
        TEST(held_writes_keep_their_order_and_delay_nothing_else),
        TEST(scarce_room_is_divided_by_shares),
        TEST(a_vector_search_is_long_without_a_trial),
        TEST(a_full_chunk_of_small_rows_is_a_long_reply),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
