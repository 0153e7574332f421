/* Who is flushed when shards share the memory of their memtables, and when writes are let in. */
#include "storage/memory/memtable_pool.h"
#include "tests/unit/storage/fixture.h"

enum { MAX = 800 };

/* One that is written alone, faster than it is flushed. */
static void test_one_member(void **state)
{
    (void)state;
    struct memtable_pool *p = memtable_pool_new(MAX, 8);
    memtable_pool_set(p, 0, 99);
    assert_false(memtable_pool_wants(p, 0));
    memtable_pool_set(p, 0, 100);
    assert_true(memtable_pool_wants(p, 0));
    memtable_pool_freeze(p, 0);
    memtable_pool_flush(p, 0);
    assert_true(memtable_pool_is_busy(p));

    /* As much again may come in at once, more as the flush goes on. */
    memtable_pool_set(p, 0, 99);
    assert_false(memtable_pool_is_full(p, 0));
    memtable_pool_set(p, 0, 100);
    assert_true(memtable_pool_is_full(p, 0));
    assert_false(memtable_pool_is_full(p, 1));
    memtable_pool_written(p, 0, 60, 100);
    assert_false(memtable_pool_is_full(p, 0));
    memtable_pool_set(p, 0, 160);
    assert_true(memtable_pool_is_full(p, 0));
    assert_false(memtable_pool_wants(p, 0)); /* it is being flushed */

    /* A flush that failed is begun again, with all of it. */
    memtable_pool_flushed(p, 0, false);
    memtable_pool_flush(p, 0);
    memtable_pool_written(p, 0, 30, 100);
    assert_true(memtable_pool_is_full(p, 0));
    memtable_pool_written(p, 0, 100, 100);
    assert_false(memtable_pool_is_full(p, 0));
    memtable_pool_flushed(p, 0, true);
    assert_false(memtable_pool_is_full(p, 0));
    assert_true(memtable_pool_wants(p, 0));
    memtable_pool_free(p);
}

static void test_the_largest_goes_first(void **state)
{
    (void)state;
    struct memtable_pool *p = memtable_pool_new(MAX, 8);
    size_t bytes[] = {50, 99, 80, 70, 60, 50, 50, 91};
    for (uint32_t i = 0; i < 8; i++)
        memtable_pool_set(p, i, bytes[i]);
    for (uint32_t i = 0; i < 8; i++)
        assert_false(memtable_pool_wants(p, i));
    memtable_pool_set(p, 7, 92); /* with what a flush of the second would hold: 13 of 16 parts */
    for (uint32_t i = 0; i < 8; i++)
        assert_int_equal(memtable_pool_wants(p, i), i == 1);
    memtable_pool_freeze(p, 1);
    memtable_pool_flush(p, 1);
    memtable_pool_set(p, 2, 190);
    assert_false(memtable_pool_wants(p, 2)); /* one after the other */
    memtable_pool_flushed(p, 1, true);
    assert_true(memtable_pool_wants(p, 2));
    memtable_pool_free(p);
}

/* nodetool flush, a snapshot, a repair: there is room for writes all the same, and more with each
 * shard that is done. */
static void test_all_at_once(void **state)
{
    (void)state;
    struct memtable_pool *p = memtable_pool_new(MAX, 8);
    for (uint32_t i = 0; i < 8; i++)
        memtable_pool_set(p, i, 72);
    for (uint32_t i = 0; i < 8; i++) {
        memtable_pool_freeze(p, i);
        memtable_pool_flush(p, i);
    }
    for (uint32_t i = 0; i < 8; i++) {
        assert_false(memtable_pool_is_full(p, i));
        memtable_pool_set(p, i, 72); /* as much as the flush of one frees */
        memtable_pool_written(p, i, 100, 100);
        memtable_pool_flushed(p, i, true);
    }
    memtable_pool_free(p);
}

/* The commit log asks for a flush while the pool's own is in progress. */
static void test_a_second_flush_stops_no_writes(void **state)
{
    (void)state;
    struct memtable_pool *p = memtable_pool_new(MAX, 16);
    for (uint32_t i = 0; i < 15; i++)
        memtable_pool_set(p, i, 50);
    for (uint32_t i = 0; i < 2; i++) {
        memtable_pool_freeze(p, i);
        memtable_pool_flush(p, i);
    }
    for (size_t written = 1; written <= 50; written++) {
        assert_true(memtable_pool_is_full(p, 15));
        memtable_pool_written(p, 0, 2 * written - 1, 100);
        assert_false(memtable_pool_is_full(p, 15));
        memtable_pool_set(p, 15, written);
    }
    assert_true(memtable_pool_is_full(p, 15));
    memtable_pool_free(p);
}

enum { MEMBERS = 64, LARGE = 1 << 24, FLUSHED_PER_TICK = 16 * MEMBERS, TICKS = 6000 };

struct course {
    /* Of the second half of the ticks. */
    size_t written, refused;
    uint32_t flushes_most;
};

/* Offers all members equal writes, at `load` times the rate at which one thread flushes. */
static struct course write_evenly(uint32_t threads, size_t load)
{
    struct memtable_pool *p = memtable_pool_new(LARGE, MEMBERS);
    size_t active[MEMBERS] = {0}, frozen[MEMBERS] = {0}, done[MEMBERS] = {0}, used = 0;
    size_t offer = load * FLUSHED_PER_TICK / MEMBERS;
    uint32_t flushes = 0;
    struct course c = {0};
    memtable_pool_set_threads(p, threads);
    for (uint32_t step = 0; step < TICKS * MEMBERS; step++) {
        uint32_t i = step % MEMBERS;
        if (step == TICKS * MEMBERS / 2)
            c = (struct course){0};
        size_t bytes = memtable_pool_is_full(p, i) ? 0 : offer;
        memtable_pool_set(p, i, active[i] += bytes);
        c.written += bytes;
        c.refused += offer - bytes;
        used += bytes;
        if (done[i] < frozen[i]) {
            memtable_pool_written(p, i, done[i] += FLUSHED_PER_TICK, frozen[i]);
        } else if (frozen[i]) {
            memtable_pool_flushed(p, i, true);
            used -= frozen[i];
            frozen[i] = done[i] = 0;
            flushes--;
        } else if (memtable_pool_wants(p, i)) {
            memtable_pool_freeze(p, i);
            memtable_pool_flush(p, i);
            frozen[i] = active[i];
            active[i] = 0;
            flushes++;
        }
        c.flushes_most = flushes > c.flushes_most ? flushes : c.flushes_most;
        assert_true(used <= LARGE + offer && flushes <= threads);
    }
    memtable_pool_free(p);
    return c;
}

static void test_flushes_overlap_as_much_as_the_writes_require(void **state)
{
    (void)state;
    for (size_t load = 3; load <= 24; load *= 2) {
        struct course c = write_evenly(32, load);
        assert_int_equal(c.refused, 0);
        assert_in_range(c.flushes_most, load, 2 * load);
    }
}

static void test_too_many_writes_keep_all_threads_busy(void **state)
{
    (void)state;
    for (uint32_t threads = 2; threads <= 32; threads *= 4) {
        size_t capacity = (size_t)threads * FLUSHED_PER_TICK * TICKS / 2;
        assert_in_range(write_evenly(threads, 64).written, capacity / 10 * 9, capacity / 10 * 11);
    }
}

/* However long writes come faster than they are flushed, some of them are let in all along, not
 * only when a flush ends. */
static void test_writes_flow_during_a_flush(void **state)
{
    (void)state;
    struct node n;
    node_init(&n, 1 << 20);
    const struct table *t = node_table(&n, "t", NULL, NULL);
    struct buf ops = {0}, value = {0};
    struct fail fail = {0};
    memset(buf_extend(&value, 1000), 'x', 1000);
    uint32_t at = 0;
    for (int flush = 0; flush < 3; flush++) {
        struct flush_job *j = NULL;
        uint32_t steps = 0, steps_without = 0, most_without = 0;
        for (bool done = false; !done;) {
            uint32_t written = 0;
            for (err_t err = OK; err == OK && (j || !store_flush_wanted(n.store, n.now));
                 written++) {
                uint8_t pk[4], ck[4] = {0};
                store_be32(pk, at++ * 2654435761u);
                ops.n = 0;
                op_simple_row(&ops, t, bytes_of(ck, 4), 1, buf_bytes(&value));
                err = node_write(&n, t, bytes_of(pk, 4), &ops);
                assert_true(err == OK || err == ERR_OVERLOADED);
            }
            if (j == NULL) {
                j = store_flush_begin(n.store, n.now);
                assert_non_null(j);
                node_sync(&n);
                continue;
            }
            steps++;
            steps_without = written > 1 ? 0 : steps_without + 1;
            if (steps_without > most_without)
                most_without = steps_without;
            check_ok(flush_job_step(j, 0, &done, &fail), &fail, "step");
        }
        store_flush_end(n.store, j, OK);
        assert_true(steps > 30);
        assert_true(most_without <= steps / 3);
    }
    buf_free(&ops);
    buf_free(&value);
    node_free(&n);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_one_member),
        cmocka_unit_test(test_the_largest_goes_first),
        cmocka_unit_test(test_all_at_once),
        cmocka_unit_test(test_a_second_flush_stops_no_writes),
        cmocka_unit_test(test_flushes_overlap_as_much_as_the_writes_require),
        cmocka_unit_test(test_too_many_writes_keep_all_threads_busy),
        cmocka_unit_test(test_writes_flow_during_a_flush),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
