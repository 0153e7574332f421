// Transactions in random schedules (joint_world.h). SCHEDULES=N says how many, SEED=N from which
// one on; TRACE=1 prints all messages. With PLANTS=N each plant is looked for in so many from the
// first one on, and the seed printed that joint_world.h is to name for it.
/* Tiers: quick, and long with sanitizers. */
#include "tests/unit/paxos/joint_world.h"

#include <inttypes.h>
#include <malloc.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static uint64_t number_of(const char *name, uint64_t otherwise)
{
    const char *text = getenv(name);
    return text ? strtoull(text, NULL, 10) : otherwise;
}

static void play_schedules(uint64_t first)
{
    struct joint_sums s = {0};
    uint64_t count = number_of("SCHEDULES", 2000);
    for (uint64_t seed = first; seed < first + count; seed++) {
        const char *broken = joint_world_play(seed, JOINT_PLANT_NONE, &s);
        if (broken)
            fail_msg("SEED=%" PRIu64 ": %s", seed, broken);
    }
    printf("%" PRIu64 " schedules: %" PRIu64 " operations done, %" PRIu64 " not done, %" PRIu64
           " unknown; %" PRIu64 " rounds of several; others committed %" PRIu64
           " times, and aborted %" PRIu64 " times; votes were erased %" PRIu64 " times\n",
           count, s.done, s.not_done, s.unknown, s.together, s.finished, s.aborted, s.erased);
    if (first >= OFFER_SEEDS)
        printf("%" PRIu64 " offers, %" PRIu64 " reports of acceptances, %" PRIu64
               " reads in one trip\n",
               s.offers, s.offers_accepted, s.looked_reads);
    // A world in which nothing gets done proves nothing.
    if (count >= 1000 && first >= OFFER_SEEDS)
        assert_true(s.offers > count && s.offers_accepted > count / 2 &&
                    s.looked_reads > count / 20);
    else if (count >= 1000)
        assert_true(s.done > 2 * count && s.together > count / 4 && s.finished > count / 4 &&
                    s.aborted > count / 4 && (first < FLOOR_SEEDS || s.erased > 2 * count));
}

static void no_schedule_breaks_a_promise(void **state)
{
    (void)state;
    uint64_t first = number_of("SEED", 1);
    play_schedules(first);
    if (first >= FLOOR_SEEDS)
        return;
    play_schedules(FLOOR_SEEDS + first);
    play_schedules(OFFER_SEEDS + first);
}

static void each_plant_is_found(void **state)
{
    (void)state;
    static const struct {
        enum joint_plant plant;
        const char *name;
        uint64_t seed;
    } plants[] = {
#define X(name, seed, text) {JOINT_PLANT_##name, #name, seed},
        JOINT_PLANTS
#undef X
    };
    uint64_t count = number_of("PLANTS", 0), missed = 0;
    struct joint_sums sums = {0};
    for (size_t i = 0; i < sizeof plants / sizeof *plants; i++) {
        if (plants[i].seed == 0)
            continue;
        uint64_t first = plants[i].seed / FLOOR_SEEDS * FLOOR_SEEDS + 1;
        uint64_t seed = count ? first : plants[i].seed, end = seed + (count ? count : 100000);
        const char *broken = NULL;
        while (seed < end && (broken = joint_world_play(seed, plants[i].plant, &sums)) == NULL)
            seed++;
        missed += broken == NULL;
        assert_null(joint_world_play(seed, JOINT_PLANT_NONE, &sums));
        if (seed != plants[i].seed || count)
            printf("%s, %" PRIu64 ": %s\n", plants[i].name, seed, broken ? broken : "NOT FOUND");
    }
    assert_int_equal(missed, 0);
}

int main(void)
{
    mallopt(M_TRIM_THRESHOLD, 64 << 20); // else half of the time goes into fresh pages
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(no_schedule_breaks_a_promise),
        cmocka_unit_test(each_plant_is_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
