/* Rounds in virtual time: many histories without a violation, and one found soon whenever a rule is
 * left out. HISTORIES=N and SEED=N run others. */
/* Tiers: quick, and long with sanitizers. */
#include "tests/unit/paxos/round_world.h"

#include "cql/base/bytes.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

static uint64_t setting(const char *name, uint64_t otherwise)
{
    const char *text = getenv(name);
    return text ? strtoull(text, NULL, 10) : otherwise;
}

static void histories_hold(void **state)
{
    (void)state;
    uint64_t count = setting("HISTORIES", 10000), seed = setting("SEED", 1), applied = 0, reads = 0;
    for (uint64_t i = 0; i < count; i++) {
        struct history h = history_run(seed + i, PLANT_NONE);
        if (h.violation)
            fail_msg("seed %llu: %s", (unsigned long long)(seed + i), h.violation);
        applied += h.applied;
        reads += h.reads;
    }
    print_message("%llu histories, %llu updates applied, %llu reads\n", (unsigned long long)count,
                  (unsigned long long)applied, (unsigned long long)reads);
    assert_true(applied > count && reads > count);
}

static void plants_are_found(void **state)
{
    (void)state;
    /* Where each was found: rare ones would else take seconds. Other rules have other histories,
     * so the search goes on from there. */
    static const uint64_t seeds[PLANTS] = {
        [PLANT_EMPTY_IS_COMMITTED] = 119037, [PLANT_ONE_MAJORITY] = 9208,
        [PLANT_MOVED_UNSYNCED] = 6116,       [PLANT_NOT_CAUGHT_UP] = 2733,
        [PLANT_OLD_VIEWS] = 47409,           [PLANT_NO_ROOM] = 37213,
        [PLANT_NOT_REFUSED] = 65686,
    };
    for (int plant = PLANT_NONE + 1; plant < PLANTS; plant++) {
        struct history h = {0};
        uint64_t seed = seeds[plant], most = seed + setting("PLANTED", 100000);
        for (; seed < most && h.violation == NULL; seed++)
            h = history_run(seed, (enum plant)plant);
        print_message("%s: %s, seed %llu\n", plant_names[plant], h.violation ? h.violation : "-",
                      (unsigned long long)seed);
        assert_non_null(h.violation);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(histories_hold),
        cmocka_unit_test(plants_are_found),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
