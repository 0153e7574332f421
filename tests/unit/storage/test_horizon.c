/* Horizons: which mode gives which, intervals against an array of single tokens, holds, ranges, and
 * what a store purges by them. */
/* Tiers: rest, and long with sanitizers. */
#include "storage/horizon.h"

#include "cql/base/prng.h"
#include "cql/schema/rounds.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

enum { GRACE_S = 100, DELAY_S = 10 };

static struct keyspace replicated = {
    .replication = {.class = REPLICATION_SIMPLE, .factor = 3},
};
static struct keyspace single = {
    .replication = {.class = REPLICATION_SIMPLE, .factor = 1},
};
static struct keyspace local = {
    .replication = {.class = REPLICATION_LOCAL},
};

static struct table table_of(struct keyspace *ks, enum tombstone_gc_mode mode)
{
    return (struct table){
        .id = {{7}},
        .ks = ks,
        .options = {.gc_grace_seconds = GRACE_S, .tombstone_gc = {mode, DELAY_S, 0}}};
}

static const struct token some = {5};

static int64_t for_purge(const struct horizons *h, const struct table *t, struct token token,
                         int64_t now_s)
{
    return horizon_for_purge(h, t, token, now_s, now_s);
}

/* What is outlived waits for no repair, run, Paxos floor or change of the ring. */
static void test_outlived(void **state)
{
    (void)state;
    enum { LIMIT_S = 30, NOW_S = 100000, OUTLIVED_S = NOW_S - LIMIT_S - DELAY_S };
    struct horizons *h = horizons_new();
    struct table t = table_of(&replicated, TOMBSTONE_GC_TTL), rounds = {.purged.floored_s = 1};
    struct uuid session = {{1}};
    t.keyspace = bytes_str("ks");
    assert_true(horizon_at(h, &t, some, NOW_S) == INT64_MIN); /* the limit is not proven */
    t.purged.ttl.proven_s = LIMIT_S;
    horizons_set_votes(h, t.keyspace, &rounds);
    horizons_stand(h, 50000);
    assert_int_equal(horizon_at(h, &t, some, NOW_S), OUTLIVED_S);
    assert_int_equal(horizon_of_range(h, &t, TOKEN_MIN, TOKEN_MAX, NOW_S, NULL), OUTLIVED_S);
    assert_int_equal(horizon_for_purge(h, &t, some, INT64_MIN, NOW_S), OUTLIVED_S);
    struct kept_cause why = horizon_why_kept(h, &t, some, OUTLIVED_S + 1, false, NOW_S);
    assert_true(why.reason == KEPT_TTL && why.until_s == NOW_S + 1);

    horizons_hold(h, &session, &t.id, TOKEN_MIN, TOKEN_MAX, 70000);
    assert_int_equal(for_purge(h, &t, some, NOW_S), 70000);
    horizons_release(h, &session);
    horizons_doubt_clock(h, true);
    assert_true(for_purge(h, &t, some, NOW_S) == INT64_MIN);
    horizons_free(h);

    /* With a limit above the grace period, a repair lets tombstones go sooner. */
    h = horizons_new();
    t.purged.ttl.proven_s = 10 * GRACE_S;
    horizons_repaired(h, &t.id, TOKEN_MIN, TOKEN_MAX, NOW_S);
    assert_int_equal(horizon_at(h, &t, some, NOW_S), NOW_S - GRACE_S - DELAY_S);
    horizons_free(h);
}

static void test_modes(void **state)
{
    (void)state;
    struct horizons *h = horizons_new();
    const int64_t now_s = 100000;
    struct table t = table_of(&replicated, TOMBSTONE_GC_REPAIR);
    assert_true(horizon_at(h, &t, some, now_s) == INT64_MIN); /* never repaired: nothing goes */
    horizons_repaired(h, &t.id, TOKEN_MIN, TOKEN_MAX, 50000);
    assert_true(horizon_at(h, &t, some, now_s) == 50000 - GRACE_S - DELAY_S);
    assert_true(horizon_at(h, &t, TOKEN_MAX, now_s) == 50000 - GRACE_S - DELAY_S);
    t.options.gc_grace_seconds = 5; /* ALTER works at once */
    assert_true(horizon_at(h, &t, some, now_s) == 50000 - 5 - DELAY_S);
    struct table other = t;
    other.id.b[0] = 8;
    assert_true(horizon_at(h, &other, some, now_s) == INT64_MIN);

    t = table_of(&replicated, TOMBSTONE_GC_TIMEOUT);
    assert_true(horizon_at(h, &t, some, now_s) == now_s - GRACE_S);
    t = table_of(&replicated, TOMBSTONE_GC_IMMEDIATE);
    assert_true(horizon_at(h, &t, some, now_s) == now_s);
    t = table_of(&replicated, TOMBSTONE_GC_DISABLED);
    assert_true(horizon_at(h, &t, some, now_s) == INT64_MIN);

    t = table_of(&single, TOMBSTONE_GC_REPAIR);
    assert_true(horizon_at(h, &t, some, now_s) == now_s - GRACE_S);
    t = table_of(&local, TOMBSTONE_GC_REPAIR);
    assert_true(horizon_at(h, &t, some, now_s) == now_s - GRACE_S);
    struct schema *s = schema_initial();
    const struct table *events = schema_table(s, bytes_str("system_traces"), bytes_str("events"));
    assert_true(horizon_at(h, events, some, now_s) == now_s);
    schema_unref(s);
    t = table_of(&single, TOMBSTONE_GC_DISABLED);
    assert_true(horizon_at(h, &t, some, now_s) == INT64_MIN);
    t = table_of(&single, TOMBSTONE_GC_IMMEDIATE);
    assert_true(horizon_at(h, &t, some, now_s) == now_s);
    horizons_free(h);
}

/* No mode, and neither reads nor repairs nor purges, see a horizon that is newer than what is
 * written again. */
static void test_votes(void **state)
{
    (void)state;
    const int64_t now_s = 100000, limit_s = now_s - ROUNDS_AGAIN_S - ROUNDS_CLOCKS_S;
    static const enum tombstone_gc_mode modes[] = {TOMBSTONE_GC_TIMEOUT, TOMBSTONE_GC_IMMEDIATE,
                                                   TOMBSTONE_GC_REPAIR};
    struct horizons *h = horizons_new();
    for (size_t i = 0; i < sizeof modes / sizeof *modes; i++) {
        struct table t = table_of(&replicated, modes[i]);
        t.keyspace = bytes_str("votes");
        horizons_repaired(h, &t.id, TOKEN_MIN, TOKEN_MAX, now_s);
        assert_true(horizon_at(h, &t, some, now_s) > limit_s);
        horizons_set_votes(h, t.keyspace, &(struct table){0});
        struct horizons *copy = horizons_copy(h);
        assert_true(horizon_at(copy, &t, some, now_s) == limit_s);
        assert_true(for_purge(copy, &t, some, now_s) == limit_s);
        assert_true(horizon_of_range(copy, &t, TOKEN_MIN, TOKEN_MAX, now_s, NULL) == limit_s);
        horizons_free(copy);
        horizons_set_votes(h, t.keyspace, NULL);
        assert_true(horizon_at(h, &t, some, now_s) > limit_s);
    }
    horizons_free(h);
}

static void test_floors(void **state)
{
    (void)state;
    const int64_t now_s = 100000, margin_s = ROUNDS_LATE_S + DELAY_S;
    struct table rounds = {.id = {{9}}, .purged.floored_s = 50000};
    struct table t = table_of(&replicated, TOMBSTONE_GC_IMMEDIATE);
    struct token_time floors[] = {{{0}, {4}, 49999}, {{4}, {5}, 70000}, {{5}, {6}, 2 * now_s}};
    struct horizons *first = horizons_new();
    t.keyspace = bytes_str("votes");
    horizons_set_votes(first, t.keyspace, &rounds);
    horizons_raise_floors(first, &rounds, &(struct token_times){floors, 3, 3});
    struct horizons *h = horizons_copy(first);
    /* Without a floor of this version, purges stay where they were at the upgrade. */
    const int64_t old_s = 50000 - ROUNDS_AGAIN_S - ROUNDS_CLOCKS_S;
    assert_int_equal(for_purge(h, &t, (struct token){4}, now_s), old_s);
    assert_int_equal(horizon_of_range(h, &t, some, TOKEN_MAX, now_s, NULL), old_s);
    assert_int_equal(for_purge(h, &t, some, now_s), 70000 - margin_s);
    assert_int_equal(horizon_forced(h, &t, some, now_s, now_s), 70000 - margin_s);
    assert_int_equal(for_purge(h, &t, (struct token){6}, now_s), now_s - ROUNDS_LATE_S - margin_s);
    struct kept_cause why = horizon_why_kept(h, &t, some, 80000, true, now_s);
    assert_true(why.reason == KEPT_FLOOR && why.until_s == 80000 + margin_s);
    assert_true(horizon_waits_for_floor(h, &t, (struct token){4}, some, now_s));
    t.options.tombstone_gc.mode = TOMBSTONE_GC_REPAIR;
    horizons_repaired(h, &t.id, TOKEN_MIN, TOKEN_MAX, 70000);
    assert_false(horizon_waits_for_floor(h, &t, (struct token){4}, some, now_s));
    horizons_repaired(h, &t.id, (struct token){4}, some, 90000); /* only a part of the range */
    assert_true(horizon_waits_for_floor(h, &t, (struct token){4}, (struct token){6}, now_s));
    t.options.tombstone_gc.mode = TOMBSTONE_GC_IMMEDIATE;
    t.kind = TABLE_KIND_CHANGE_LOG;
    assert_int_equal(for_purge(h, &t, some, now_s), now_s);
    horizons_free(first);
    horizons_free(h);
}

static void test_holds(void **state)
{
    (void)state;
    struct horizons *h = horizons_new();
    struct table t = table_of(&replicated, TOMBSTONE_GC_TIMEOUT);
    struct uuid one = {{1}}, two = {{2}}, table2 = {{9}};
    horizons_hold(h, &one, &t.id, (struct token){0}, (struct token){10}, 300);
    horizons_hold(h, &two, &t.id, (struct token){8}, (struct token){20}, 200);
    horizons_hold(h, &two, &table2, TOKEN_MIN, TOKEN_MAX, 0);
    int64_t free_s = 1000 - GRACE_S;
    struct {
        int64_t token, horizon_s;
    } cases[] = {{0, free_s}, {1, 300}, {8, 300}, {9, 200}, {20, 200}, {21, free_s}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct token at = {cases[i].token};
        assert_true(for_purge(h, &t, at, 1000) == cases[i].horizon_s);
        assert_true(horizon_at(h, &t, at, 1000) == free_s);
    }
    /* A cut-off above the horizon lets nothing go that the horizon does not. */
    assert_true(for_purge(h, &t, (struct token){9}, 210) == 110);
    struct horizons *copy = horizons_copy(h);
    horizons_release(h, &two);
    assert_true(for_purge(h, &t, (struct token){9}, 1000) == 300);
    assert_true(for_purge(copy, &t, (struct token){9}, 1000) == 200);
    horizons_release(h, &one);
    assert_true(for_purge(h, &t, (struct token){9}, 1000) == free_s);
    horizons_free(copy);
    horizons_free(h);
}

/* Random facts and ranges over few tokens, against what each token was told. */
static void test_intervals(void **state)
{
    (void)state;
    enum { TOKENS = 24, ROUNDS = 300, FACTS = 30 };
    struct prng r;
    prng_init(&r, 3);
    struct table t = table_of(&replicated, TOMBSTONE_GC_REPAIR);
    for (int round = 0; round < ROUNDS; round++) {
        struct horizons *h = horizons_new();
        int64_t frozen[TOKENS + 1]; /* of token i; 0 is before all */
        for (int i = 0; i <= TOKENS; i++)
            frozen[i] = INT64_MIN;
        for (int k = 0; k < FACTS; k++) {
            int64_t after = (int64_t)prng_below(&r, TOKENS), to = after + 1;
            to += (int64_t)prng_below(&r, (uint64_t)(TOKENS - after));
            int64_t s = 1000 + (int64_t)prng_below(&r, 6) * 1000;
            horizons_repaired(h, &t.id, (struct token){after}, (struct token){to}, s);
            for (int64_t i = after + 1; i <= to; i++)
                frozen[i] = s > frozen[i] ? s : frozen[i];
            struct horizons *copy = horizons_copy(h);
            for (int64_t i = 0; i <= TOKENS; i++) {
                int64_t want =
                    i == 0 || frozen[i] == INT64_MIN ? INT64_MIN : frozen[i] - GRACE_S - DELAY_S;
                assert_true(horizon_at(copy, &t, (struct token){i}, 0) == want);
            }
            horizons_free(copy);
            after = (int64_t)prng_below(&r, TOKENS);
            to = after + 1 + (int64_t)prng_below(&r, (uint64_t)(TOKENS - after));
            int64_t least = INT64_MAX, said;
            for (int64_t i = after + 1; i <= to; i++)
                least = frozen[i] < least ? frozen[i] : least;
            int64_t horizon =
                horizon_of_range(h, &t, (struct token){after}, (struct token){to}, 0, &said);
            assert_true(said == least);
            assert_true(horizon == (least == INT64_MIN ? INT64_MIN : least - GRACE_S - DELAY_S));
        }
        horizons_free(h);
    }
}

/* However many facts come, what is kept is bounded, and never says more than they did. */
static void test_bounded(void **state)
{
    (void)state;
    struct horizons *h = horizons_new();
    struct table t = table_of(&replicated, TOMBSTONE_GC_REPAIR);
    for (int64_t i = 0; i < 17000; i++)
        horizons_repaired(h, &t.id, (struct token){i}, (struct token){i + 1}, 1000 + i % 2);
    for (int64_t i = 1; i <= 17000; i++) {
        int64_t horizon = horizon_at(h, &t, (struct token){i}, 0) + GRACE_S + DELAY_S;
        assert_true(horizon == 1000 || horizon == 1000 + (i - 1) % 2);
    }
    horizons_free(h);
}

static void test_forget(void **state)
{
    (void)state;
    struct horizons *h = horizons_new();
    struct schema *s = schema_initial();
    struct table *t = schema_table(s, bytes_str("system_auth"), bytes_str("roles"));
    struct table replica = *t;
    replica.ks = &replicated;
    replica.options.tombstone_gc.mode = TOMBSTONE_GC_REPAIR;
    struct uuid gone = {{0xAB}};
    struct table dropped = replica;
    dropped.id = gone;
    horizons_repaired(h, &t->id, TOKEN_MIN, TOKEN_MAX, 50000000);
    horizons_repaired(h, &gone, TOKEN_MIN, TOKEN_MAX, 50000000);
    horizons_forget(h, s);
    assert_true(horizon_at(h, &replica, some, 0) > 0);
    assert_true(horizon_at(h, &dropped, some, 0) == INT64_MIN);
    t->incarnation++; /* truncated: what was repaired is not what is there now */
    horizons_forget(h, s);
    assert_true(horizon_at(h, &replica, some, 0) == INT64_MIN);
    schema_unref(s);
    horizons_free(h);
}

/* Spares keep their copies without a plan, and get no deletion that needs only one replica. */
static void test_spares(void **state)
{
    (void)state;
    struct horizons *h = horizons_new();
    struct keyspace raised = replicated;
    raised.spares_epoch = 9;
    const enum tombstone_gc_mode modes[] = {TOMBSTONE_GC_REPAIR, TOMBSTONE_GC_TIMEOUT,
                                            TOMBSTONE_GC_IMMEDIATE, TOMBSTONE_GC_TTL};
    for (size_t i = 0; i < sizeof modes / sizeof *modes; i++) {
        struct table t = table_of(&raised, modes[i]), other = table_of(&replicated, modes[i]);
        horizons_repaired(h, &t.id, TOKEN_MIN, TOKEN_MAX, 70000);
        assert_true(for_purge(h, &other, some, 80000) > 0);
        assert_true(for_purge(h, &t, some, 80000) == INT64_MIN);
        assert_true(horizon_of_range(h, &t, TOKEN_MIN, TOKEN_MAX, 80000, NULL) == INT64_MIN);
        assert_true(horizon_forced(h, &t, some, 70000, 80000) == INT64_MIN);
        assert_int_equal(horizon_why_kept(h, &t, some, 1, true, 80000).reason, KEPT_STANDING);
    }
    horizons_free(h);
}

/* While members change nothing moves; then all that was repaired meanwhile counts. */
static void test_standing(void **state)
{
    (void)state;
    struct horizons *h = horizons_new();
    struct table by_repair = table_of(&replicated, TOMBSTONE_GC_REPAIR),
                 by_time = table_of(&replicated, TOMBSTONE_GC_TIMEOUT),
                 own = table_of(&local, TOMBSTONE_GC_TIMEOUT);
    int64_t frozen_s;
    horizons_repaired(h, &by_repair.id, TOKEN_MIN, TOKEN_MAX, 50000);
    horizons_stand(h, 60000);
    horizons_repaired(h, &by_repair.id, TOKEN_MIN, TOKEN_MAX, 70000);
    struct horizons *copy = horizons_copy(h);
    struct horizons *both[] = {h, copy};
    for (int i = 0; i < 2; i++) {
        assert_true(for_purge(both[i], &by_repair, some, 80000) == 50000 - GRACE_S - DELAY_S);
        assert_true(horizon_of_range(both[i], &by_repair, TOKEN_MIN, TOKEN_MAX, 80000, &frozen_s) ==
                    50000 - GRACE_S - DELAY_S);
        assert_true(frozen_s == 70000);
        assert_true(for_purge(both[i], &by_time, some, 80000) == 60000 - GRACE_S);
        assert_true(for_purge(both[i], &own, some, 80000) == 80000 - GRACE_S);
    }
    horizons_stand(h, INT64_MAX);
    assert_true(for_purge(h, &by_repair, some, 80000) == 70000 - GRACE_S - DELAY_S);
    assert_true(for_purge(h, &by_time, some, 80000) == 80000 - GRACE_S);
    horizons_free(h);
    horizons_free(copy);
}

#define assert_kept(t, gone_s, is_lapsed, why, until)                                 \
    do {                                                                              \
        struct kept_cause c = horizon_why_kept(h, t, some, gone_s, is_lapsed, 10000); \
        assert_int_equal(c.reason, why);                                              \
        assert_int_equal(c.until_s, until);                                           \
    } while (0)

static void test_reasons(void **state)
{
    (void)state;
    struct horizons *h = horizons_new();
    struct table t = table_of(&replicated, TOMBSTONE_GC_REPAIR);
    struct table timed = table_of(&replicated, TOMBSTONE_GC_TIMEOUT);
    t.keyspace = bytes_str("k");
    assert_kept(&timed, 9950, false, KEPT_GRACE, 9950 + GRACE_S);
    assert_kept(&timed, INT64_MAX, false, KEPT_GRACE, INT64_MAX);
    assert_kept(&t, 9950, false, KEPT_GRACE_REPAIR, 9950 + GRACE_S + DELAY_S);
    horizons_repaired(h, &t.id, TOKEN_MIN, TOKEN_MAX, 9500 + GRACE_S + DELAY_S - 1);
    assert_kept(&t, 9500, true, KEPT_REPAIR, 9500 + GRACE_S + DELAY_S);
    horizons_repaired(h, &t.id, TOKEN_MIN, TOKEN_MAX, 9500 + GRACE_S + DELAY_S);
    assert_kept(&t, 9500, true, KEPT_RECENT, 0);
    horizons_hold(h, &t.id, &t.id, TOKEN_MIN, TOKEN_MAX, 0);
    assert_kept(&t, 9500, true, KEPT_HELD, 0);
    horizons_set_votes(h, t.keyspace, &(struct table){0});
    assert_kept(&t, 9500, true, KEPT_VOTES, 9500 + ROUNDS_AGAIN_S + ROUNDS_CLOCKS_S);
    horizons_stand(h, 9000);
    assert_kept(&t, 9500, true, KEPT_STANDING, 0);
    horizons_free(h);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_votes),     cmocka_unit_test(test_floors),
        cmocka_unit_test(test_modes),     cmocka_unit_test(test_holds),
        cmocka_unit_test(test_intervals), cmocka_unit_test(test_bounded),
        cmocka_unit_test(test_forget),    cmocka_unit_test(test_standing),
        cmocka_unit_test(test_spares),    cmocka_unit_test(test_reasons),
        cmocka_unit_test(test_outlived),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
