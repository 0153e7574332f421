/* Shards share the node's memory for requests: never more than there is, and all of it comes
 * back. */
#include "server/execute/execute_priv.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>

#include <cmocka.h>

enum { MIB = 1 << 20, SHARDS = 4 };

static void test_node_is_the_bound(void **state)
{
    (void)state;
    _Atomic int64_t left = 8 * MIB;
    struct request_limits limits = {.memory_bytes_max = 64 * MIB, .memory_left = &left};
    struct execute_host h[SHARDS] = {
        {.limits = &limits}, {.limits = &limits}, {.limits = &limits}, {.limits = &limits}};
    size_t taken = 0;
    /* Requests of 10 KB on all shards until each refuses. */
    for (int refused = 0; refused < SHARDS;) {
        refused = 0;
        for (int i = 0; i < SHARDS; i++) {
            if (!execute_has_room(&h[i], 10000)) {
                refused++;
                continue;
            }
            h[i].requests_bytes += 10000;
            taken += 10000;
        }
        assert_true(atomic_load(&left) >= 0);
    }
    assert_true(taken <= 8 * MIB);
    assert_true(taken > 6 * MIB);
    /* One shard's go: another may have them. */
    h[0].requests_bytes = 0;
    execute_give_back(&h[0]);
    assert_true(execute_has_room(&h[1], MIB));
    for (int i = 1; i < SHARDS; i++) {
        h[i].requests_bytes = 0;
        execute_give_back(&h[i]);
    }
    size_t kept = 0;
    for (int i = 0; i < SHARDS; i++)
        kept += h[i].leased_bytes;
    assert_int_equal((int64_t)kept + atomic_load(&left), 8 * MIB);
    assert_true(kept <= SHARDS * MIB / 2);
}

static void test_share_is_a_bound_too(void **state)
{
    (void)state;
    _Atomic int64_t left = 64 * MIB;
    struct request_limits limits = {.memory_bytes_max = 2 * MIB, .memory_left = &left};
    struct execute_host h = {.limits = &limits};
    assert_true(execute_has_room(&h, 2 * MIB));
    assert_false(execute_has_room(&h, 2 * MIB + 1));
    limits.memory_left = NULL;
    assert_true(execute_has_room(&h, 2 * MIB));
    assert_false(execute_has_room(&h, 2 * MIB + 1));
}

static void test_what_is_taken_without_room_counts(void **state)
{
    (void)state;
    _Atomic int64_t left = 8 * MIB;
    struct request_limits limits = {.memory_bytes_max = 64 * MIB, .memory_left = &left};
    struct execute_host one = {.limits = &limits}, other = {.limits = &limits};
    assert_false(execute_charge(&one, 9 * MIB));
    assert_false(execute_has_room(&other, 1));
    one.requests_bytes = 0;
    execute_give_back(&one);
    assert_true(execute_charge(&other, 7 * MIB));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_node_is_the_bound),
        cmocka_unit_test(test_share_is_a_bound_too),
        cmocka_unit_test(test_what_is_taken_without_room_counts),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
