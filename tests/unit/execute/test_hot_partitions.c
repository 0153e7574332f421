/* The counts behind per_partition_rate_limit, with far more partitions than they have room for. */
#include "server/execute/hot_partitions.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void only_the_hot_ones_are_refused(void **state)
{
    (void)state;
    enum { HOT = 100, MOST = 50, COLD = 1000 * 1000 };
    struct hot_partitions p = {};
    struct prng random;
    uint64_t hot[HOT];
    prng_init(&random, 1);
    for (int64_t second = 65535; second < 65538; second++) {
        int admitted = 0, cold_refused = 0;
        for (int i = 0; i < HOT; i++)
            hot[i] = prng_u64(&random);
        for (int i = 0; i < COLD; i++) {
            admitted += hot_partitions_admit(&p, hot[i % HOT], second, MOST);
            cold_refused += !hot_partitions_admit(&p, prng_u64(&random), second, 2);
        }
        assert_in_range(admitted, HOT * MOST, HOT * (MOST + 1));
        assert_int_equal(cold_refused, 0);
    }
    assert_true(hot_partitions_admit(&p, hot[0], 65538, MOST));
    hot_partitions_free(&p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(only_the_hot_ones_are_refused)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
