/* The time that is left of a join. */
#include "server/admin/join_time.h"

#include <math.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static int64_t sample(struct join_time *t, int64_t at_s, double stored_kib, double expected_kib)
{
    return join_time_left_s(t, (struct mono_us){at_s * 1000000}, stored_kib, expected_kib);
}

static void test_the_mean_rate_gives_the_time(void **state)
{
    (void)state;
    struct join_time t = {0};
    assert_int_equal(sample(&t, 0, 0, -1), -1);
    /* What a restarted node had before does not count for its rate. */
    assert_int_equal(sample(&t, 500, 400, NAN), -1);
    assert_int_equal(sample(&t, 510, 400, 1000), -1);
    assert_int_equal(sample(&t, 520, 500, 1000), 100);
    assert_int_equal(sample(&t, 600, 600, 1000), 200);
    assert_int_equal(sample(&t, 610, 700, NAN), -1);
    assert_int_equal(sample(&t, 700, 1001, 1000), -1);
    assert_int_equal(sample(&t, 710, 500, -1), -1);
    assert_int_equal(sample(&t, 720, 500, 1000), -1);
    assert_int_equal(sample(&t, 730, 750, 1000), 10);
}

static void test_texts(void **state)
{
    (void)state;
    static const struct {
        int64_t left_s;
        const char *text;
    } cases[] = {{-1, "the time left is not known"},
                 {INT64_MAX, "the time left is not known"},
                 {119, "less than 2 minutes left, and then a comparison with the other replicas"},
                 {5400, "about 90 minutes left"},
                 {17000, "about 5 hours left"},
                 {260000, "about 3 days left"}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct buf got = {0}, expected = {0};
        join_time_print(0.375, cases[i].left_s, &got);
        buf_printf(&expected, "has about 37%% of its data; %s", cases[i].text);
        assert_true(bytes_equal(buf_bytes(&got), buf_bytes(&expected)));
        buf_free(&got);
        buf_free(&expected);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_mean_rate_gives_the_time),
        cmocka_unit_test(test_texts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
