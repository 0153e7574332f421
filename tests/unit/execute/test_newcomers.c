// Who has to go when too many connections say nothing.
#include "server/execute/newcomers.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { MAX = 10 };

static struct bytes from(uint8_t last)
{
    static uint8_t ip[4] = {127};
    ip[3] = last;
    return bytes_of(ip, sizeof ip);
}

static void test_a_crowd_of_one_address(void **state)
{
    (void)state;
    struct newcomers n;
    struct newcomer node = {0}, crowd[100] = {0}, late = {0};
    newcomers_init(&n, MAX);
    assert_null(newcomers_add(&n, &node, from(2)));
    for (size_t i = 0; i < 100; i++) {
        struct newcomer *other = newcomers_add(&n, &crowd[i], from(3));
        assert_ptr_equal(other, i < MAX - 1 ? NULL : &crowd[i - (MAX - 1)]);
        if (other)
            newcomers_remove(&n, other);
    }
    assert_ptr_equal(newcomers_add(&n, &late, from(4)), &crowd[100 - (MAX - 1)]);
    newcomers_remove(&n, &node);
    newcomers_remove(&n, &node); // twice does no harm
    assert_int_equal(n.count, MAX);
}

static void test_all_from_elsewhere(void **state)
{
    (void)state;
    struct newcomers n;
    struct newcomer one[MAX + 1] = {0};
    newcomers_init(&n, MAX);
    for (uint8_t i = 0; i < MAX; i++)
        assert_null(newcomers_add(&n, &one[i], from(i)));
    assert_ptr_equal(newcomers_add(&n, &one[MAX], from(MAX)), &one[0]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_crowd_of_one_address),
        cmocka_unit_test(test_all_from_elsewhere),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
