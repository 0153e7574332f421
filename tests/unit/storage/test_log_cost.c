/* The estimate of the time to replay the commit log, and the flushes that it asks for. */
#include "storage/log/log_cost.h"

#include "cql/data/mutation.h"
#include "storage/log/commitlog.h"
#include "storage/log/disk.h"
#include "storage/log/log_record.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { SHARDS = 4, SEGMENT = 16 << 10, MS = 1000 };

static struct fixture {
    struct arena arena;
    struct fail fail;
    struct disk_sim *disk;
    struct commitlog *log;
    uint64_t seq[SHARDS], flushed[SHARDS];
} f;

static err_t ignore(void *ctx, uint32_t shard, uint64_t seq, struct bytes mutation)
{
    (void)ctx;
    (void)shard;
    (void)seq;
    (void)mutation;
    return OK;
}

static void reopen(int64_t replay_us_max)
{
    struct commitlog_options o = {.directory = "log",
                                  .segment_bytes = SEGMENT,
                                  .total_bytes_max = SIZE_MAX,
                                  .replay_us_max = replay_us_max,
                                  .replay_threads = 2,
                                  .shards = SHARDS};
    commitlog_close(f.log);
    assert_int_equal(commitlog_open(disk_sim_disk(f.disk), &o, &f.log, &f.fail), OK);
    assert_int_equal(commitlog_replay(f.log, ignore, NULL, NULL, &f.fail), OK);
    assert_int_equal(commitlog_begin(f.log, f.flushed, &f.fail), OK);
}

static int setup(void **state)
{
    (void)state;
    f = (struct fixture){.disk = disk_sim_new()};
    arena_init(&f.arena, 0);
    f.fail.arena = &f.arena;
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    commitlog_close(f.log);
    disk_sim_free(f.disk);
    arena_free(&f.arena);
    return 0;
}

static struct bytes rows(int count, size_t body_bytes)
{
    struct buf m = buf_in(&f.arena);
    mutation_begin(&m, &(struct table){0}, (struct wall_us){1}, bytes_str("key"));
    for (int i = 0; i < count; i++) {
        buf_u8(&m, OP_ROW);
        buf_lstr(&m, bytes_of(&i, sizeof i));
        buf_lstr(&m, bytes_of(arena_zalloc(&f.arena, body_bytes, 1), body_bytes));
    }
    return buf_bytes(&m);
}

/* With apply_us 0 the batch has its estimated cost. */
static void append(uint32_t shard, struct bytes mutation, uint64_t apply_us)
{
    struct buf batch = buf_in(&f.arena);
    size_t appended;
    log_record_put(&batch, shard, ++f.seq[shard], mutation);
    struct commitlog_batch b = {shard, buf_bytes(&batch), f.seq[shard], {0, 1000 * apply_us}};
    if (apply_us == 0)
        b.cost = log_cost_of_batch(NULL, b.bytes);
    assert_int_equal(commitlog_append_all(f.log, &b, 1, &appended, &f.fail), OK);
    assert_int_equal(commitlog_sync(f.log, &f.fail), OK);
}

static void flush(uint32_t shard)
{
    f.flushed[shard] = f.seq[shard];
    assert_int_equal(commitlog_trim(f.log, f.flushed, &f.fail), OK);
}

static void rotate(void)
{
    uint64_t number;
    assert_int_equal(commitlog_rotate(f.log, &number, &f.fail), OK);
}

static uint64_t apply_ns(struct bytes mutation)
{
    struct log_cost c = {0};
    log_cost_add(&c, NULL, mutation);
    return c.apply_ns;
}

static void test_rows_cost_more_than_bytes(void **state)
{
    (void)state;
    assert_true(apply_ns(rows(100, 13)) > 5 * apply_ns(rows(1, 2000)));
    assert_true(apply_ns(rows(1, 2000)) > 2 * apply_ns(rows(1, 13)));
    struct bytes whole = rows(100, 13);
    for (size_t n = 0; n < whole.n; n++)
        assert_true(apply_ns(bytes_of(whole.p, n)) <= apply_ns(whole));
}

/* Shards 0 and 2 share a thread, and so do 1 and 3. */
static void test_a_segment_takes_as_long_as_its_busiest_thread(void **state)
{
    (void)state;
    reopen(0);
    append(0, rows(1, 10), 10 * MS);
    append(1, rows(1, 10), 7 * MS);
    assert_int_equal(commitlog_replay_us(f.log), 10 * MS);
    append(3, rows(1, 10), 5 * MS);
    assert_int_equal(commitlog_replay_us(f.log), 12 * MS);
    rotate();
    append(2, rows(1, 10), 20 * MS);
    assert_int_equal(commitlog_replay_us(f.log), 32 * MS);
    assert_int_equal(commitlog_pressure(f.log, f.flushed), -1); /* there is no limit */
    flush(1);
    assert_int_equal(commitlog_replay_us(f.log), 30 * MS);
}

static void test_flushes_are_asked_for_until_the_time_fits(void **state)
{
    (void)state;
    reopen(25 * MS);
    append(0, rows(1, 10), 1 * MS);
    append(3, rows(1, 10), 1 * MS);
    append(2, rows(1, 10), 19 * MS);
    rotate();
    append(1, rows(1, 10), 5 * MS);
    assert_int_equal(commitlog_pressure(f.log, f.flushed), -1);
    append(1, rows(1, 10), 5 * MS);
    assert_int_equal(commitlog_pressure(f.log, f.flushed), 0);
    flush(0);
    assert_int_equal(commitlog_pressure(f.log, f.flushed), 2);
    flush(2);
    assert_int_equal(commitlog_pressure(f.log, f.flushed), -1);
    assert_int_equal(commitlog_segments(f.log), 2);
}

/* As with writes that compress very well: the first segment would never be full. */
static void test_a_segment_ends_at_half_of_the_time(void **state)
{
    (void)state;
    reopen(25 * MS);
    for (size_t i = 0; i < 6; i++) {
        assert_int_equal(commitlog_pressure(f.log, f.flushed), -1);
        append(0, rows(1, 10), 5 * MS);
        assert_int_equal(commitlog_segments(f.log), 1 + i / 3);
    }
    assert_int_equal(commitlog_pressure(f.log, f.flushed), 0);
    commitlog_set_cramped(f.log, true);
    append(0, rows(1, 10), 5 * MS);
    assert_int_equal(commitlog_segments(f.log), 2);
}

/* An idle shard keeps segments whose other records are flushed. They still have to be read. */
static void test_flushed_records_count_too(void **state)
{
    (void)state;
    reopen(1 * MS);
    append(3, rows(1, 10), 0);
    while (commitlog_pressure(f.log, f.flushed) < 0) {
        assert_true(commitlog_bytes(f.log) < 1 << 20);
        append(0, rows(1, SEGMENT / 4), 0);
        flush(0);
    }
    assert_int_equal(commitlog_pressure(f.log, f.flushed), 3);
}

/* Or a node that crashes often would never reach the limit. */
static void test_the_estimate_survives_a_restart(void **state)
{
    (void)state;
    reopen(0);
    for (uint32_t i = 0; i < 100; i++)
        append(i % 3, rows(1 + (int)i, 10), 0);
    flush(0);
    int64_t before = commitlog_replay_us(f.log);
    assert_true(before > 500 && commitlog_segments(f.log) > 3);
    reopen(before - 1);
    assert_int_equal(commitlog_replay_us(f.log), before);
    assert_int_equal(commitlog_pressure(f.log, f.flushed), 1);
}

int main(void)
{
#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
    const struct CMUnitTest tests[] = {
        T(test_rows_cost_more_than_bytes),
        T(test_a_segment_takes_as_long_as_its_busiest_thread),
        T(test_flushes_are_asked_for_until_the_time_fits),
        T(test_a_segment_ends_at_half_of_the_time),
        T(test_flushed_records_count_too),
        T(test_the_estimate_survives_a_restart),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
