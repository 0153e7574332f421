/* Which nodes a write needs between ALTER KEYSPACE and the end of its streaming, for all pairs of
 * small replications, all levels and all sets of nodes. */
#include "tests/unit/coord/cluster.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#define NODES "dc1/r1 dc1/r1 dc1/r1 dc2/r1 dc2/r1 dc2/r1"
#define NTS   "NetworkTopologyStrategy "

static const struct {
    const char *text;
    int32_t extra_votes; /* of dc1 */
} replications[] = {
    {"SimpleStrategy replication_factor 1", 0},
    {NTS "dc1 1", 0},
    {NTS "dc1 2", 0},
    {NTS "dc1 3", 0},
    {NTS "dc2 1", 0},
    {NTS "dc1 1 dc2 1", 0},
    {NTS "dc1 1 dc2 1", 2},
    {NTS "dc1 1 dc2 3", 0},
    {NTS "dc1 3 dc2 1", 0},
    {NTS "dc1 3 dc2 3", 0},
};
enum { COUNT = sizeof replications / sizeof *replications };
static const uint16_t levels[] = {CL_ONE,         CL_LOCAL_ONE, CL_TWO,
                                  CL_QUORUM,      CL_ALL,       CL_LOCAL_QUORUM,
                                  CL_EACH_QUORUM, CL_SERIAL,    CL_LOCAL_SERIAL};
static const struct token token = {500};

static struct keyspace *keyspace_of(struct cluster *c)
{
    return schema_keyspace(c->schema, bytes_str("ks"));
}

static void begin(struct cluster *c, size_t i)
{
    static struct option_pair any;
    cluster_init(c, NODES, replications[i].text);
    if (replications[i].extra_votes) {
        keyspace_of(c)->replication.dcs[0].extra_votes = replications[i].extra_votes;
        keyspace_of(c)->replication.votes = (struct option_map){&any, 1};
    }
}

/* Returns the fewest replicas that satisfy the level when no change is pending; 0 if none do. */
static int fewest_copies(struct cluster *c, uint16_t cl)
{
    struct replicas all;
    int fewest = 0;
    replicas_of(&c->env, keyspace_of(c), token, &all);
    for (uint32_t set = 1; set <= replicas_all(&all); set++)
        if (level_reached(cl, &all, set, false) && (!fewest || __builtin_popcount(set) < fewest))
            fewest = __builtin_popcount(set);
    return fewest;
}

static void check_level(struct cluster *from, struct cluster *to, uint16_t cl)
{
    struct replicas old, all;
    replicas_of(&from->env, keyspace_of(from), token, &old);
    all = old;
    replicas_add_spares(&all, token, cl);
    level_note(cl, &all);
    bool needs_two = fewest_copies(to, cl) > 1;
    for (uint32_t set = 0; set <= replicas_all(&all); set++) {
        bool was_enough = level_reached(cl, &old, set, false);
        bool has_two = __builtin_popcount(set & level_voters(cl, &all)) > 1;
        assert_int_equal(level_reached(cl, &all, set, false),
                         was_enough && (has_two || !needs_two));
    }
    /* While all are up, no write fails that would succeed before and after the change. */
    if (fewest_copies(from, cl) && fewest_copies(to, cl))
        assert_int_equal(level_check(cl, &all, replicas_up(&all), !level_is_serial(cl), NULL), OK);
}

static void test_all_pairs(void **state)
{
    (void)state;
    for (size_t pair = 0; pair < COUNT * COUNT; pair++) {
        struct cluster from, to;
        begin(&from, pair / COUNT);
        begin(&to, pair % COUNT);
        keyspace_of(&from)->asked = keyspace_of(&to)->replication;
        keyspace_of(&from)->spares_epoch =
            replication_needs_spares(&keyspace_of(&from)->replication, &keyspace_of(&from)->asked);
        from.schema->marks |= SCHEMA_HAS_SPARES;
        cluster_set_up(&from, UINT32_MAX);
        for (size_t i = 0; i < sizeof levels / sizeof *levels; i++)
            if (fewest_copies(&to, levels[i]))
                check_level(&from, &to, levels[i]);
        cluster_free(&from);
        cluster_free(&to);
    }
}

static void test_a_node_that_is_alone_has_no_second_copy(void **state)
{
    (void)state;
    struct cluster from, to;
    begin(&from, 1);
    begin(&to, 3);
    struct keyspace *ks = keyspace_of(&from);
    ks->asked = keyspace_of(&to)->replication;
    ks->spares_epoch = 1;
    assert_int_equal(coord_check(CL_QUORUM, ks, &from.topology, true, NULL), ERR_UNAVAILABLE);
    assert_int_equal(coord_check(CL_QUORUM, ks, &from.topology, false, NULL), OK);
    assert_int_equal(coord_check(CL_ONE, ks, &from.topology, true, NULL), OK);
    cluster_free(&from);
    cluster_free(&to);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_all_pairs),
        cmocka_unit_test(test_a_node_that_is_alone_has_no_second_copy),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
