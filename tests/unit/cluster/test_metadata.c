/* The metadata log in a world of its own (metadata_world.h): nodes join, change the schema at one
 * time, are cut off and killed. */
/* Tiers: rest, and long with sanitizers. */
#include "tests/unit/cluster/metadata_world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static void assert_sound(const struct cluster *w, uint64_t seed)
{
    if (w->violations)
        fail_msg("seed %llu: %s", (unsigned long long)seed, w->violation);
}

/* --- One history of everything ---------------------------------------------------------------- */

/* An operator with little patience: any member, any time, mostly with force. */
static void recover_somewhere(struct cluster *w)
{
    struct machine *x = &w->machines[prng_below(&w->random, (uint64_t)w->count)];
    if (x->m)
        machine_recover(x, prng_below(&w->random, 4) != 0);
}

static void disturb(struct cluster *w)
{
    struct machine *x = &w->machines[prng_below(&w->random, (uint64_t)w->count)];
    bool side[MACHINES_MAX];
    char name[32];
    switch (prng_below(&w->random, 10)) {
    case 0:
        if (x->m && x->writes_until_kill == 0) {
            x->writes_until_kill = 1 + (int)prng_below(&w->random, 12);
            x->back_at = w->now.mono.us + (int64_t)prng_below(&w->random, 8 * SECOND);
        }
        break;
    case 1:
        if (x->m) {
            x->back_at = w->now.mono.us + (int64_t)prng_below(&w->random, 8 * SECOND);
            machine_kill(x);
        }
        break;
    case 2:
        for (int i = 0; i < w->count; i++)
            side[i] = prng_below(&w->random, 2);
        cluster_cut(w, side);
        break;
    case 3:
        w->cut[x->index][prng_below(&w->random, (uint64_t)w->count)] = true; /* one way */
        break;
    case 4: cluster_heal(w); break;
    default:
        if (x->m == NULL)
            break;
        /* The same name now and then: who is first? */
        snprintf(name, sizeof name, "k%d",
                 (int)prng_below(&w->random, 2) ? (int)w->wishes_count
                                                : (int)prng_below(&w->random, 6));
        machine_wish(x, name);
    }
}

/* Somebody is killed and back at once, which is when forgotten votes do harm. */
static void restart_somebody(struct cluster *w)
{
    struct machine *x = &w->machines[prng_below(&w->random, (uint64_t)w->count)];
    if (x->m == NULL)
        return;
    x->back_at = w->now.mono.us + (int64_t)prng_below(&w->random, SECOND / 10);
    machine_kill(x);
}

static void calm_down(struct cluster *w)
{
    cluster_heal(w);
    w->loss = w->duplicate = 0;
    for (int i = 0; i < w->count; i++) {
        struct machine *x = &w->machines[i];
        x->writes_until_kill = 0;
        if (x->m == NULL)
            machine_start(x);
    }
}

/* Once all is well again everybody can change the schema. */
static void check_progress(struct cluster *w)
{
    for (int i = 0; i < w->count; i++) {
        char name[32];
        snprintf(name, sizeof name, "last%d", i);
        if (w->machines[i].m)
            machine_wish(&w->machines[i], name);
    }
    cluster_run(w, 20 * SECOND, cluster_has_no_open_wish);
    for (size_t i = 0; i < w->wishes_count; i++)
        if (strncmp(w->wishes[i].name, "last", 4) == 0 && w->wishes[i].outcome != WISH_OK)
            cluster_violate(w, "no progress after heal: %s", w->wishes[i].text);
}

static int64_t longest_wish(const struct cluster *w)
{
    int64_t most = 0;
    for (size_t i = 0; i < w->wishes_count; i++)
        if (w->wishes[i].ended - w->wishes[i].begun > most)
            most = w->wishes[i].ended - w->wishes[i].begun;
    return most;
}

static void run_history(struct cluster *w, uint64_t seed, enum plant plant, bool recovers)
{
    cluster_init(w, seed, 1 + (int)(seed % 7));
    w->plant = plant;
    w->loss = (int)prng_below(&w->random, 3) * 80;
    w->duplicate = (int)prng_below(&w->random, 3) * 80;
    w->delay_us = 200 << prng_below(&w->random, 10);
    for (int i = 0; i < w->count; i++)
        machine_start(&w->machines[i]);
    machine_found(&w->machines[0]);
    for (int i = 1; i < w->count; i++)
        machine_join(&w->machines[i]);
    /* Else joining is disturbed too: not where a recovery could lose a member. */
    if (prng_below(&w->random, 3) || recovers)
        cluster_run(w, 60 * SECOND, cluster_is_settled);
    for (int i = 0; i < 60 && w->violations == 0; i++) {
        if (recovers && prng_below(&w->random, 8) == 0)
            recover_somewhere(w);
        disturb(w);
        if (plant != PLANT_NOTHING && prng_below(&w->random, 2))
            restart_somebody(w);
        cluster_run(w, (int64_t)prng_below(&w->random, SECOND), NULL);
    }
    calm_down(w);
    if (!cluster_run(w, 120 * SECOND, cluster_is_settled) && w->violations == 0)
        cluster_violate(w, "not settled after heal");
    check_progress(w);
    if (!cluster_run(w, 60 * SECOND, cluster_is_settled) && w->violations == 0)
        cluster_violate(w, "not settled at the end");
    cluster_check_wishes(w);
    if (longest_wish(w) > 10 * SECOND + SECOND / 10)
        cluster_violate(w, "a proposal took too long");
}

/* METADATA_SEED=n: that history alone; METADATA_SEEDS=n: so many instead of the usual number. */
static uint64_t number_of(const char *name, uint64_t otherwise)
{
    const char *text = getenv(name);
    return text ? strtoull(text, NULL, 10) : otherwise;
}

#ifdef HELENUS_SANITIZED
enum { HISTORIES = 25 };
#else
enum { HISTORIES = 200 };
#endif

static void test_histories(void **state)
{
    (void)state;
    bool one = getenv("METADATA_SEED") != NULL;
    uint64_t first = number_of("METADATA_SEED", 0);
    uint64_t count = one ? 1 : number_of("METADATA_SEEDS", HISTORIES);
    uint64_t epochs = 0, kills = 0, outcomes[WISH_BROKEN + 1] = {0};
    for (uint64_t seed = first; seed < first + count; seed++) {
        struct cluster *w = malloc(sizeof *w);
        run_history(w, seed, PLANT_NOTHING, false);
        assert_sound(w, seed);
        epochs += w->epoch_max;
        kills += w->kills;
        for (size_t i = 0; i < w->wishes_count; i++)
            outcomes[w->wishes[i].outcome]++;
        cluster_free(w);
        free(w);
    }
    print_message("%d histories: %d entries, %d kills; %d made, %d existed, %d not made, "
                  "%d unknown\n",
                  (int)count, (int)epochs, (int)kills, (int)outcomes[WISH_OK],
                  (int)outcomes[WISH_EXISTS], (int)outcomes[WISH_NOT_MADE],
                  (int)outcomes[WISH_UNKNOWN]);
}

/* The same with recoveries, most of them needless, on all sides of all cuts: changes are lost, but
 * no epoch has two states, nobody goes back, all end at one. */
static void test_recoveries(void **state)
{
    (void)state;
    bool one = getenv("METADATA_SEED") != NULL;
    uint64_t first = number_of("METADATA_SEED", 0);
    uint64_t count = one ? 1 : number_of("METADATA_SEEDS", HISTORIES / 2), generations = 0,
             begun = 0;
    for (uint64_t seed = first; seed < first + count; seed++) {
        struct cluster *w = malloc(sizeof *w);
        run_history(w, seed, PLANT_NOTHING, true);
        assert_sound(w, seed);
        generations += epoch_generation(w->epoch_max);
        for (int i = 0; i < w->count; i++)
            begun += w->machines[i].recoveries && w->machines[i].recovery_err == OK;
        cluster_free(w);
        free(w);
    }
    print_message("%d histories with recoveries: %d generations survived\n", (int)count,
                  (int)generations);
    assert_true(begun && generations);
}

/* A checker is worth what it finds: each bug is found, and it is said by what. */
static void test_planted_bugs(void **state)
{
    (void)state;
    static const char *const names[] = {"nothing", "a vote forgotten by a restart",
                                        "an accepted value ignored", "an entry out of order",
                                        "a vote that was not written"};
#ifdef HELENUS_SANITIZED
    return; /* it takes some hundred histories, and is found in the plain build */
#endif
    if (getenv("METADATA_SEED"))
        return;
    for (enum plant plant = PLANT_FORGET_PROMISE; plant <= PLANT_ACCEPT_UNWRITTEN; plant++) {
        uint64_t seed = 0;
        bool found = false;
        for (; seed < 500 && !found; seed++) {
            struct cluster *w = malloc(sizeof *w);
            run_history(w, seed, plant, false);
            found = w->violations;
            if (found)
                print_message("%s: found by seed %d: %s\n", names[plant], (int)seed, w->violation);
            cluster_free(w);
            free(w);
        }
        assert_true(found);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_histories),
        cmocka_unit_test(test_recoveries),
        cmocka_unit_test(test_planted_bugs),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
