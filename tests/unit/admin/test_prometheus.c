// How the values of samples are written.
#include "server/admin/metrics/prometheus.h"

#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void check(void (*put)(struct buf *, double), double value, const char *expected)
{
    struct buf out = {0};
    put(&out, value);
    buf_u8(&out, 0);
    assert_string_equal((const char *)out.p, expected);
    buf_free(&out);
}

static void values_are_written_in_decimal(void **state)
{
    (void)state;
    static const struct {
        double value;
        const char *exact, *rounded;
    } cases[] = {
        {0, " 0\n", " 0\n"},
        {10, " 10\n", " 10\n"},
        {-7, " -7\n", " -7\n"},
        {999999999999999, " 999999999999999\n", " 999999999999999\n"},
        {1e20, " 1e+20\n", " 1e+20\n"},
        {(double)NAN, " NaN\n", " NaN\n"},
        {10.5, " 10.5\n", " 10.5\n"},
        {-0.25, " -0.25\n", " -0.25\n"},
        {2.0 / 3, " 0.666666666666667\n", " 0.666666667\n"},
        {3e-6, " 3e-06\n", " 0.000003\n"},
        {1e-12, " 1e-12\n", " 1e-12\n"},
        {0.9999999999, " 0.9999999999\n", " 0.9999999999\n"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        check(prometheus_put_value, cases[i].value, cases[i].exact);
        check(prometheus_put_rounded, cases[i].value, cases[i].rounded);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(values_are_written_in_decimal)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
