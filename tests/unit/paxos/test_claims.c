/* Claims of partitions whose hashes collide. test_transactions.c has the order among claims. */
#include "server/paxos/claims.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static const struct mono_us now = {1000};
static const struct claim older = {.who = 1, .since_us = 100, .holds_us = 5000},
                          younger = {.who = 2, .since_us = 200, .holds_us = 5000};

/* All of these have the same low bits. */
static uint64_t partition(uint64_t i)
{
    return 7 + (i << 32);
}

static void a_younger_claim_does_not_push_out_an_older_one(void **state)
{
    (void)state;
    struct claims c = {0};
    assert_true(claims_admit(&c, partition(0), &older, now));
    for (uint64_t i = 1; i < 100; i++)
        assert_true(claims_admit(&c, partition(i), &younger, now));
    assert_false(claims_admit(&c, partition(0), &younger, now));
    claims_free(&c);
}

static void an_older_claim_finds_room_for_several_partitions(void **state)
{
    (void)state;
    struct claims c = {0};
    for (uint64_t i = 4; i < 100; i++)
        assert_true(claims_admit(&c, partition(i), &younger, now));
    for (uint64_t i = 0; i < 4; i++)
        assert_true(claims_admit(&c, partition(i), &older, now));
    for (uint64_t i = 0; i < 4; i++)
        assert_false(claims_admit(&c, partition(i), &younger, now));
    claims_free(&c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_younger_claim_does_not_push_out_an_older_one),
        cmocka_unit_test(an_older_claim_finds_room_for_several_partitions),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
