/* The table of requests that have failed as Unavailable. */
#include "server/coord/unavailable.h"

#include "cql/data/consistency.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

static struct mono_us at(int64_t s)
{
    return (struct mono_us){s * 1000000};
}

static void fails(struct unavailable_table *t, const char *keyspace, uint16_t cl, int32_t alive,
                  int64_t s)
{
    struct fail why = {.consistency = cl, .required = 3, .alive = alive};
    unavailable_note(t, bytes_str(keyspace), &why, false, at(s));
}

static void test_a_series_ends_after_a_pause(void **state)
{
    (void)state;
    struct unavailable_table t = {0};
    fails(&t, "k", CL_ALL, 2, 100);
    fails(&t, "k", CL_ALL, 2, 129);
    fails(&t, "k", CL_QUORUM, 1, 140);
    unavailable_expire(&t, at(158));
    assert_int_equal(unavailable_count(&t), 3);
    fails(&t, "k", CL_ALL, 2, 159);
    assert_int_equal(unavailable_count(&t), 2);
    unavailable_expire(&t, at(189));
    assert_int_equal(unavailable_count(&t), 0);
}

static void test_more_keyspaces_than_slots(void **state)
{
    (void)state;
    struct unavailable_table t = {0};
    for (int i = 0; i < 300; i++) {
        char name[16];
        snprintf(name, sizeof name, "k%d", i % 100);
        fails(&t, name, CL_ALL, 2, 100);
    }
    fails(&t, "", CL_ALL, 2, 100);
    assert_int_equal(unavailable_count(&t), 301);
    for (int i = 0; i < UNAVAILABLE_SERIES_MAX; i++)
        assert_int_equal(t.series[i].count, 3);
    fails(&t, "late", CL_ALL, 2, 130);
    assert_string_equal(t.series[0].keyspace, "late");
    assert_int_equal(unavailable_count(&t), 1);
}

static void test_the_sum_describes_the_last_failure(void **state)
{
    (void)state;
    struct unavailable_table newer = {0}, older = {0}, sum = {0};
    fails(&newer, "k", CL_ALL, 1, 101);
    fails(&older, "other", CL_ALL, 0, 100);
    fails(&older, "k", CL_ALL, 2, 100);
    fails(&older, "", CL_ALL, 2, 100);
    unavailable_add(&sum, &newer);
    unavailable_add(&sum, &older);
    assert_int_equal(sum.series[0].count, 2);
    assert_int_equal(sum.series[0].alive, 1);
    assert_string_equal(sum.series[1].keyspace, "other");
    assert_int_equal(unavailable_count(&sum), 4);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_series_ends_after_a_pause),
        cmocka_unit_test(test_more_keyspaces_than_slots),
        cmocka_unit_test(test_the_sum_describes_the_last_failure),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
