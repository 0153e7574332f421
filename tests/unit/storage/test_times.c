/* The stored times of pieces: their bounds hold for every table option, and they are small. */
#include "storage/blocks/times.h"

#include "cql/base/prng.h"
#include "cql/data/bucket.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { NOW_S = 1800000000, DAY_S = 24 * 3600, ATOMS_MAX = 4 };

static struct piece_times stored_and_taken(const struct piece_times *t, size_t *bytes)
{
    struct buf b = {0};
    times_put(t, &b);
    struct piece_times taken = times_take(buf_bytes(&b));
    *bytes = b.n;
    buf_free(&b);
    return taken;
}

/* Returns a number of any magnitude below 2^bits, which is often 0. */
static int32_t draw(struct prng *r, uint64_t bits)
{
    return (int32_t)prng_below(r, UINT64_C(1) << prng_below(r, bits + 1));
}

static void test_bounds_hold_under_any_rule(void **state)
{
    (void)state;
    struct prng r;
    prng_init(&r, 1);
    for (int round = 0; round < 100000; round++) {
        struct piece_times t = {0};
        struct bucket_rule rule = {draw(&r, 31), (uint8_t)prng_below(&r, BUCKET_SHIFT_MAX + 1)};
        int64_t ends[ATOMS_MAX];
        size_t count = 1 + prng_below(&r, ATOMS_MAX), bytes;
        for (size_t i = 0; i < count; i++) {
            int32_t ttl_s = draw(&r, 31);
            int64_t expiry_s = (int64_t)NOW_S + draw(&r, 24) + ttl_s;
            times_add_mortal(&t, expiry_s, ttl_s);
            ends[i] = bucket_end_s(expiry_s, ttl_s, rule);
        }
        struct piece_times taken = stored_and_taken(&t, &bytes);
        struct second_range bounds = times_bucket_ends(&taken, &rule);
        assert_true(!taken.is_unknown && times_include(&taken, &t));
        for (size_t i = 0; i < count; i++)
            assert_in_range(ends[i], bounds.least_s, bounds.greatest_s);
    }
}

static void test_a_series_has_few_bytes_and_close_bounds(void **state)
{
    (void)state;
    struct bucket_rule rule = {10 * DAY_S, BUCKET_SHIFT_MAX};
    struct piece_times t = {0};
    size_t bytes;
    for (int64_t written_s = NOW_S; written_s < NOW_S + 1000; written_s += 10)
        times_add_mortal(&t, written_s + 7 * DAY_S, 7 * DAY_S);
    struct piece_times taken = stored_and_taken(&t, &bytes);
    struct second_range ends = times_bucket_ends(&taken, &rule);
    assert_int_equal(bytes, 7);
    assert_in_range(ends.least_s, NOW_S, ends.greatest_s);
    assert_true(ends.greatest_s < NOW_S + DAY_S / 4);

    t.has_undying = true;
    taken = stored_and_taken(&t, &bytes);
    assert_true(times_bucket_ends(&taken, &rule).least_s == ends.least_s);
    assert_true(times_bucket_ends(&taken, &rule).greatest_s == INT64_MAX);
}

static void test_odd_times_are_unknown(void **state)
{
    (void)state;
    const int64_t atoms[][2] = {{-1, 0}, {5, 6}, {NOW_S, -1}, {INT64_MAX, 0}, {INT64_MAX - 1, 1}};
    for (size_t i = 0; i < sizeof atoms / sizeof *atoms; i++) {
        struct piece_times t = {.has_undying = true};
        size_t bytes;
        times_add_mortal(&t, atoms[i][0], (int32_t)atoms[i][1]);
        assert_true(stored_and_taken(&t, &bytes).is_unknown && bytes == 0);
    }
    const struct bytes malformed[] = {bytes_of("\0", 1), bytes_of("\2\1\1\1", 4),
                                      bytes_of("\2\1\5\1\1", 5), bytes_of("\x7E\xFF\x7F\0\0\0", 6)};
    for (size_t i = 0; i < sizeof malformed / sizeof *malformed; i++)
        assert_true(times_take(malformed[i]).is_unknown);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_bounds_hold_under_any_rule),
        cmocka_unit_test(test_a_series_has_few_bytes_and_close_bounds),
        cmocka_unit_test(test_odd_times_are_unknown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
