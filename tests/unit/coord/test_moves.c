/* Which replicas a change of a range's replicas can do without, and for whom it waits. */
#include "server/coord/moves.h"

#include "tests/unit/coord/cluster.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

/* Who is waited for when these are up; -1: nobody. */
static int waits_for(struct cluster *c, uint32_t up)
{
    const struct member *m = NULL;
    cluster_set_up(c, up);
    if (moves_may_all_sync(c->env.view, &m))
        return -1;
    return m->number - c->members[0].number;
}

static void begin(struct cluster *c, const char *replication)
{
    static const struct token next[] = {{1000}, {2000}, {4000}, {3000}};
    cluster_init(c, "dc1/r1 dc1/r1 dc1/r1 dc1/r1", replication);
    c->next_tokens = next; /* 3 takes the place of 2 */
}

/* What only a replica had that has lost its file counts as absent. */
static void test_lacking(void **state)
{
    (void)state;
    struct cluster c;
    const char *action;
    begin(&c, "SimpleStrategy replication_factor 3");
    assert_int_equal(waits_for(&c, 017), -1);
    assert_int_equal(waits_for(&c, 016), -1);
    assert_int_equal(waits_for(&c, 007), 3);
    c.members[2].lacks = LACKS_ROWS;
    assert_int_equal(waits_for(&c, 017), -1);
    assert_int_equal(waits_for(&c, 016), 0);
    assert_int_equal(waits_for(&c, 015), 1);
    c.members[1].lacks = LACKS_ROWS;
    assert_int_equal(waits_for(&c, 017), 1);
    assert_non_null(strstr(moves_why(&c.env.view->members[1], &action), "is rebuilding"));
    /* What only one node had is of no matter where there were three. */
    c.members[1].lacks = LACKS_ONLY_COPIES;
    assert_int_equal(waits_for(&c, 017), -1);
    cluster_free(&c);
}

/* Who lacks rows gets them back when all others are there, and a dead one never is. */
static void test_lacking_beside_dead(void **state)
{
    (void)state;
    struct cluster c;
    const char *action;
    begin(&c, "SimpleStrategy replication_factor 3");
    c.members[0].is_dead = true;
    c.members[2].lacks = LACKS_ROWS;
    assert_int_equal(waits_for(&c, 016), 0);
    moves_why(&c.env.view->members[0], &action);
    assert_non_null(strstr(action, "removenode force"));
    c.members[0].is_lost = true;
    assert_int_equal(waits_for(&c, 016), -1);
    cluster_free(&c);
}

static void test_lost_only_copies(void **state)
{
    (void)state;
    struct cluster c;
    const char *action;
    begin(&c, "SimpleStrategy replication_factor 1");
    assert_int_equal(waits_for(&c, 017), -1);
    c.members[0].lacks = LACKS_ONLY_COPIES; /* it keeps its range */
    assert_int_equal(waits_for(&c, 017), -1);
    c.members[2].lacks = LACKS_ONLY_COPIES;
    assert_int_equal(waits_for(&c, 017), 2);
    moves_why(&c.env.view->members[2], &action);
    assert_non_null(strstr(action, "acceptloss"));
    cluster_free(&c);
}

static void test_the_last_replica_is_refilled_first(void **state)
{
    (void)state;
    struct cluster c;
    struct replicas all;
    struct replication one = {.class = REPLICATION_SIMPLE, .factor = 1};
    cluster_init(&c, "dc1/r1 dc1/r1 dc1/r1", "SimpleStrategy replication_factor 3");
    cluster_set_up(&c, 007);
    replicas_of(&c.env, c.table->ks, (struct token){500}, &all);
    all.next_replication = &one;
    for (all.after = 1; all.after < 7; all.after++)
        for (uint32_t lacking = 1; lacking < 7; lacking <<= 1)
            assert_int_equal(moves_may_sync(c.table->ks, &all, 007, lacking), all.after != lacking);
    cluster_free(&c);
}

/* Of two replicas one is dead: the other one will do. */
static void test_one_of_two_is_dead(void **state)
{
    (void)state;
    struct cluster c;
    begin(&c, "SimpleStrategy replication_factor 2");
    c.members[0].is_dead = true;
    assert_int_equal(waits_for(&c, 016), -1);
    assert_int_equal(waits_for(&c, 006), 3); /* it may have what the dead one had, and goes */
    cluster_free(&c);
}

/* A plan may go on without who gains ranges if the others are enough for a quorum. */
static void test_passed_over(void **state)
{
    (void)state;
    static const char *const replications[] = {"SimpleStrategy replication_factor 1",
                                               "SimpleStrategy replication_factor 2",
                                               "SimpleStrategy replication_factor 3"};
    static const struct token next[] = {{1000}, {2000}, {1500}, {4000}};
    for (int factor = 1; factor < 4; factor++) {
        struct cluster c;
        member_number absent = factor == 1 ? 4 : 1; /* it gains a range, and gives up none */
        begin(&c, replications[factor - 1]);
        c.next_tokens = next;
        cluster_set_up(&c, 017 & ~(1u << (absent - 1)));
        assert_int_equal(moves_may_pass_over(c.env.view, &absent, 1), factor == 3);
        cluster_free(&c);
    }
}

/* A replica that gives up a range may have the only copy of a write at ONE. */
static void test_removed_replica_is_waited_for(void **state)
{
    (void)state;
    static const member_number absent[] = {3};
    struct cluster c;
    begin(&c, "SimpleStrategy replication_factor 3");
    cluster_set_up(&c, 013);
    assert_false(moves_may_pass_over(c.env.view, absent, 1));
    struct keyspace *ks = schema_keyspace(c.schema, bytes_str("ks"));
    ks->asked = ks->replication;
    ks->asked.factor = 2;
    c.next_tokens = c.tokens;
    c.places = true;
    cluster_set_up(&c, 013);
    assert_false(moves_may_pass_over(c.env.view, absent, 1));
    cluster_free(&c);
}

/* Of five replicas two are dead, and nobody comes for them: a write that the dead and one other
 * have acknowledged is on one of three, and would be missed when that one is down as others come.
 * So these are made equal. The same if only three are asked for from now on. */
static void test_fewer_and_dead(void **state)
{
    (void)state;
    struct cluster c;
    struct replicas all;
    struct replication three = {.class = REPLICATION_SIMPLE, .factor = 3};
    cluster_init(&c, "dc1/r1 dc1/r1 dc1/r1 dc1/r1 dc1/r1", "SimpleStrategy replication_factor 5");
    c.members[3].is_dead = c.members[4].is_dead = true;
    cluster_set_up(&c, 007);
    replicas_of(&c.env, c.table->ks, (struct token){500}, &all);
    all.after = 007;
    assert_int_equal(moves_leader(&all), 0);
    assert_false(moves_may_sync(c.table->ks, &all, 003, 0));
    all.next_replication = &three;
    assert_int_equal(moves_leader(&all), 0);
    assert_true(moves_may_sync(c.table->ks, &all, 007, 0));
    assert_false(moves_may_sync(c.table->ks, &all, 006, 0));
    cluster_free(&c);
}

/* A write at QUORUM goes through two changes of the factor, with any staying nodes down in each.
 * Every quorum must then have it. */
static void test_two_changes_in_a_row(void **state)
{
    (void)state;
    enum { NODES = 5, SETS = 1 << NODES };
    struct cluster c;
    struct replicas all;
    cluster_init(&c, "dc1/r1 dc1/r1 dc1/r1 dc1/r1 dc1/r1", "SimpleStrategy replication_factor 5");
    replicas_of(&c.env, c.table->ks, (struct token){500}, &all);
    for (int n = 0; n < NODES * NODES * NODES * SETS * SETS * SETS; n++) {
        int factors[3] = {1 + n % NODES, 1 + n / NODES % NODES, 1 + n / NODES / NODES % NODES};
        uint32_t sets = (uint32_t)n / (NODES * NODES * NODES), has = sets % SETS;
        bool is_possible = has < 1u << factors[0] && __builtin_popcount(has) > factors[0] / 2;
        for (int i = 0; is_possible && i < 2; i++) {
            struct replication was = {.class = REPLICATION_SIMPLE, .factor = factors[i]},
                               is = {.class = REPLICATION_SIMPLE, .factor = factors[i + 1]};
            all.replication = &was;
            all.next_replication = &is;
            all.before = (1u << was.factor) - 1;
            all.after = (1u << is.factor) - 1;
            all.count = (uint16_t)(was.factor > is.factor ? was.factor : is.factor);
            uint32_t present = (sets /= SETS) % SETS;
            is_possible =
                present <= replicas_all(&all) && moves_may_sync(c.table->ks, &all, present, 0);
            has = (has & present ? has | present : has) & all.after;
        }
        if (is_possible && __builtin_popcount(has) <= factors[2] / 2)
            fail_msg("factors %d, %d, %d leave it on %o", factors[0], factors[1], factors[2], has);
    }
    cluster_free(&c);
}

/* Node 3 comes for node 0. */
static void test_down_or_full(void **state)
{
    (void)state;
    struct cluster c;
    struct replicas all;
    struct replication three = {.class = REPLICATION_SIMPLE, .factor = 3};
    cluster_init(&c, "dc1/r1 dc1/r1 dc1/r1 dc1/r1", "SimpleStrategy replication_factor 4");
    replicas_of(&c.env, c.table->ks, (struct token){500}, &all);
    all.replication = all.next_replication = &three;
    all.before = 007;
    all.after = 016;
    const struct keyspace *ks = c.table->ks;
    assert_true(moves_may_refuse(ks, &all, 017, 001) && moves_may_refuse(ks, &all, 017, 003));
    assert_false(moves_may_refuse(ks, &all, 017, 010));
    assert_false(moves_may_refuse(ks, &all, 017, 006));
    assert_false(moves_may_refuse(ks, &all, 013, 002));
    assert_false(moves_may_sync(ks, &all, 016, 0));
    const struct keyspace system = {.is_system = true}; /* it needs only the node that leads */
    assert_true(moves_may_sync(&system, &all, 010, 0) && moves_may_refuse(&system, &all, 017, 006));
    assert_false(moves_may_sync(&system, &all, 007, 0));
    c.env.view->members[all.nodes[0]].is_passed = true;
    assert_true(moves_may_sync(ks, &all, 016, 0));
    assert_false(moves_may_sync(ks, &all, 014, 0));
    assert_false(moves_may_sync(ks, &all, 016, 002));
    all.after = 006; /* nobody comes */
    assert_int_not_equal(moves_leader(&all), all.nodes[0]);
    cluster_free(&c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_down_or_full),
        cmocka_unit_test(test_lacking),
        cmocka_unit_test(test_two_changes_in_a_row),
        cmocka_unit_test(test_lacking_beside_dead),
        cmocka_unit_test(test_lost_only_copies),
        cmocka_unit_test(test_the_last_replica_is_refilled_first),
        cmocka_unit_test(test_one_of_two_is_dead),
        cmocka_unit_test(test_passed_over),
        cmocka_unit_test(test_fewer_and_dead),
        cmocka_unit_test(test_removed_replica_is_waited_for),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
