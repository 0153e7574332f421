/* Moments and shapes of the key distributions. */
#include "tools/stress/distribution.h"

#include "cql/base/arena.h"

#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

enum { DRAWS = 400000 };

static struct distribution make(const char *text, uint64_t items, uint64_t seed)
{
    struct arena a;
    arena_init(&a, 0);
    struct fail fail = {.arena = &a};
    struct distribution d = {0};
    assert_int_equal(distribution_parse(bytes_str(text), &d, &fail), OK);
    distribution_init(&d, items, seed);
    arena_free(&a);
    return d;
}

static void moments(const struct distribution *d, double *mean, double *deviation)
{
    double sum = 0, squares = 0;
    for (uint64_t i = 0; i < DRAWS; i++) {
        uint64_t x = distribution_pick(d, i);
        assert_true(x < d->items);
        sum += (double)x;
        squares += (double)x * (double)x;
    }
    *mean = sum / DRAWS;
    *deviation = sqrt(squares / DRAWS - *mean * *mean);
}

static void test_uniform(void **state)
{
    (void)state;
    double mean, deviation;
    struct distribution d = make("uniform", 1000000, 3);
    moments(&d, &mean, &deviation);
    assert_true(fabs(mean - 500000) < 2500);
    assert_true(fabs(deviation - 1e6 / sqrt(12)) < 1500);
    /* Every item of a small range comes, equally often. */
    uint32_t counts[10] = {0};
    d = make("uniform", 10, 4);
    for (uint64_t i = 0; i < DRAWS; i++)
        counts[distribution_pick(&d, i)]++;
    for (int i = 0; i < 10; i++)
        assert_true(fabs(counts[i] - DRAWS / 10.0) < 6 * sqrt(DRAWS / 10.0));
}

static void test_gaussian(void **state)
{
    (void)state;
    double mean, deviation;
    struct distribution d = make("gaussian", 600000, 5);
    moments(&d, &mean, &deviation);
    assert_true(fabs(mean - 300000) < 1500);
    /* 100,000, a little less as what is beyond three deviations is drawn again. */
    assert_true(deviation > 97000 && deviation < 100000);
}

static void test_sequential(void **state)
{
    (void)state;
    struct distribution d = make("sequential", 7, 1);
    for (uint64_t i = 0; i < 100; i++)
        assert_int_equal(distribution_pick(&d, i), i % 7);
}

/* Rank r comes with probability r^-theta / sum. */
static void check_zipfian(const char *text, double theta, uint64_t items)
{
    struct distribution d = make(text, items, 6);
    uint32_t *counts = calloc(items, sizeof *counts);
    for (uint64_t i = 0; i < DRAWS; i++)
        counts[distribution_pick(&d, i)]++;
    double zeta = 0;
    for (uint64_t r = 1; r <= items; r++)
        zeta += pow((double)r, -theta);
    for (uint64_t r = 1; r <= items; r++) {
        double wanted = DRAWS * pow((double)r, -theta) / zeta;
        double off = counts[distribution_item_of_rank(&d, r)] - wanted;
        assert_true(fabs(off) < 6 * sqrt(wanted) + 3);
    }
    free(counts);
}

static void test_zipfian(void **state)
{
    (void)state;
    check_zipfian("zipfian", 0.99, 1000);
    check_zipfian("zipfian:1", 1, 1000);
    check_zipfian("zipfian:1.5", 1.5, 100);
    check_zipfian("zipfian:0.5", 0.5, 17);
    check_zipfian("zipfian:2", 2, 1);
}

/* Ranks are spread over the range, each item has one. */
static void test_zipfian_permutes(void **state)
{
    (void)state;
    for (uint64_t items = 1; items < 400; items++) {
        struct distribution d = make("zipfian", items, 1);
        bool seen[400] = {false};
        for (uint64_t r = 1; r <= items; r++) {
            uint64_t item = distribution_item_of_rank(&d, r);
            assert_true(item < items);
            assert_false(seen[item]);
            seen[item] = true;
        }
    }
}

static void test_seeds(void **state)
{
    (void)state;
    struct distribution a = make("uniform", 1u << 30, 1), b = make("uniform", 1u << 30, 1),
                        c = make("uniform", 1u << 30, 2);
    int same = 0;
    for (uint64_t i = 0; i < 1000; i++) {
        assert_int_equal(distribution_pick(&a, i), distribution_pick(&b, i));
        same += distribution_pick(&a, i) == distribution_pick(&c, i);
    }
    assert_true(same < 3);
}

static void test_parse(void **state)
{
    (void)state;
    struct distribution d = make("zipfian:1.25", 10, 0);
    assert_true(d.theta == 1.25);
    static const char *const wrong[] = {"",           "zipf",        "zipfian:",    "zipfian:x",
                                        "zipfian:0",  "zipfian:11",  "uniform:0.5", "zipfian:1x",
                                        "zipfian:-1", "zipfian:nan", "series:",     "series:-1",
                                        "series:1.5"};
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        assert_int_equal(distribution_parse(bytes_str(wrong[i]), &d, NULL), ERR_CONFIG);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_uniform),
        cmocka_unit_test(test_gaussian),
        cmocka_unit_test(test_sequential),
        cmocka_unit_test(test_zipfian),
        cmocka_unit_test(test_zipfian_permutes),
        cmocka_unit_test(test_seeds),
        cmocka_unit_test(test_parse),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
