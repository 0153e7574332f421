/* The estimate of what can be purged: it loses no byte, is never early, and is not much late. */
#include "storage/jobs/mortal.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void test_few_times_are_exact(void **state)
{
    (void)state;
    struct mortal m = {0}, more = {0};
    mortal_add(&m, 30, 1);
    mortal_add(&m, 10, 2);
    mortal_add(&more, 20, 4);
    mortal_add(&more, 10, 8);
    mortal_add_all(&m, &more);
    assert_int_equal(mortal_due_bytes(&m, 9), 0);
    assert_int_equal(mortal_due_bytes(&m, 10), 10);
    assert_int_equal(mortal_due_bytes(&m, 29), 14);
    mortal_remove_due(&m, 20);
    assert_int_equal(mortal_due_bytes(&m, 29), 0);
    assert_int_equal(mortal_due_bytes(&m, 30), 1);
}

/* A sweep may purge bytes that an early pass has taken out of the estimate. */
static void test_later_bytes_are_never_removed(void **state)
{
    (void)state;
    struct mortal m = {0};
    for (int64_t due_s = 10; due_s <= 30; due_s += 10)
        mortal_add(&m, due_s, 100);
    mortal_remove(&m, 150, 20);
    assert_int_equal(mortal_due_bytes(&m, 20), 50);
    mortal_remove(&m, 150, 20);
    assert_int_equal(mortal_due_bytes(&m, 20), 0);
    assert_int_equal(mortal_due_bytes(&m, 30), 100);
}

/* One byte for each second, in order and scattered, beside one that is due in the far future. */
static void test_many_times_are_never_early(void **state)
{
    (void)state;
    enum { SECONDS = 10007 };
    for (int64_t stride = 1; stride < SECONDS; stride += 3331) {
        struct mortal m = {0};
        mortal_add(&m, INT64_MAX, 1);
        for (int64_t i = 0; i < SECONDS; i++)
            mortal_add(&m, i * stride % SECONDS + 1, 1);
        for (int64_t now_s = SECONDS / 3; now_s < SECONDS; now_s++)
            assert_in_range(mortal_due_bytes(&m, now_s), now_s - SECONDS / 3, now_s);
        assert_int_equal(mortal_due_bytes(&m, SECONDS), SECONDS);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_few_times_are_exact),
        cmocka_unit_test(test_later_bytes_are_never_removed),
        cmocka_unit_test(test_many_times_are_never_early),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
