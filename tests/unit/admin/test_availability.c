/* availability_of() against the coordinator's own check of every range, on random clusters. */
#include "server/admin/health/availability.h"

#include "cql/schema/change.h"
#include "server/coord/replicas.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <time.h>

#include <cmocka.h>

enum { NODES_MAX = 100, DCS = 2 };

static struct schema *make_schema(const struct bytes *dcs, struct prng *random)
{
    static const char *const factors[] = {"1", "2", "3", "3", "5"};
    struct option_pair pairs[1 + DCS] = {
        {bytes_str("class"), bytes_str("NetworkTopologyStrategy")}};
    for (int i = 0; i < DCS; i++)
        pairs[1 + i] = (struct option_pair){dcs[i], bytes_str(factors[prng_u64(random) % 5])};
    struct schema_env env = {
        .local_dc = dcs[0], .datacenters = dcs, .datacenters_count = DCS, .nodes_count = NODES_MAX};
    struct schema_property property = {
        .name = bytes_str("replication"), .is_map = true, .map = {pairs, 1 + DCS}};
    struct schema_properties with = {&property, 1};
    struct schema_change change = {0};
    struct schema *s = schema_initial();
    assert_int_equal(schema_create_keyspace(s, bytes_str("ks"), false, &with, &env, &change, NULL),
                     OK);
    schema_unref(s);
    return change.schema;
}

/* If ranges move, the last node joins and the one before it leaves. */
static struct view *make_view(struct prng *random, uint32_t nodes, uint32_t vnodes, bool moves,
                              struct arena *a)
{
    const struct bytes dcs[DCS] = {bytes_str("west"), bytes_str("east")};
    struct member *members = arena_array(a, struct member, nodes);
    const struct token *tokens[NODES_MAX];
    uint32_t before[NODES_MAX], after[NODES_MAX];
    for (uint32_t i = 0; i < nodes; i++) {
        struct token *own = arena_array(a, struct token, vnodes);
        for (uint32_t k = 0; k < vnodes; k++)
            own[k].value = (int64_t)prng_u64(random);
        tokens[i] = own;
        before[i] = moves && i == nodes - 1 ? 0 : vnodes;
        after[i] = i == nodes - 2 ? 0 : vnodes;
        members[i] = (struct member){.number = (member_number)(i + 1),
                                     .host_id = {{1, (uint8_t)i}},
                                     .dc = dcs[i % DCS],
                                     .rack = bytes_str("rack"),
                                     .up = prng_u64(random) % 8 != 0};
        members[i].lacks = prng_u64(random) % 20 ? LACKS_NOTHING : LACKS_ROWS;
    }
    struct view_input in = {.schema = make_schema(dcs, random),
                            .self = members[0].host_id,
                            .members = members,
                            .members_count = nodes,
                            .tokens = tokens,
                            .tokens_count = before,
                            .next_tokens = moves ? tokens : NULL,
                            .next_tokens_count = moves ? after : NULL};
    struct view *v;
    assert_int_equal(view_new(&in, &v, NULL), OK);
    schema_unref(in.schema);
    return v;
}

static void check_quorum(uint16_t cl, const struct replicas *all, struct quorum_ranges *q)
{
    uint32_t up = replicas_up(all);
    bool has_down = false, can_be_lost = false;
    for (uint16_t i = 0; i < all->count; i++) {
        const struct member *m = &all->view->members[all->nodes[i]];
        has_down |= !m->up && (cl == CL_QUORUM || bytes_equal(m->dc, all->local_dc));
        can_be_lost |= level_check(cl, all, up & ~bit(i), false, NULL) != OK;
    }
    bool is_lost = level_check(cl, all, up, false, NULL) != OK;
    q->lost += has_down && is_lost;
    q->at_risk += has_down && !is_lost && can_be_lost;
}

static void check_range(struct replicas all, member_number stopping, struct availability *expected)
{
    const struct view *v = all.view;
    uint32_t left = replicas_up(&all), running = replicas_all(&all);
    check_quorum(CL_QUORUM, &all, &expected->quorum);
    for (uint32_t d = 0; d < DCS; d++) {
        struct dc_availability *dc = &expected->dcs[d];
        all.local_dc = v->ring->dcs[d].name;
        check_quorum(CL_LOCAL_QUORUM, &all, &dc->local_quorum);
        for (uint16_t cl = CL_ONE; cl <= CL_LOCAL_ONE; cl++) {
            dc->unmet |= level_check(cl, &all, left, false, NULL) == OK ? 0 : bit(cl);
            dc->never_met |= level_check(cl, &all, running, false, NULL) == OK ? 0 : bit(cl);
        }
    }
    for (uint16_t i = 0; i < all.count; i++) {
        if (v->members[all.nodes[i]].number == stopping)
            running &= ~bit(i);
        if (v->members[all.nodes[i]].number == stopping || v->members[all.nodes[i]].lacks)
            left &= ~bit(i);
    }
    for (uint16_t i = 0; i < all.count; i++) {
        all.local_dc = v->members[all.nodes[i]].dc;
        expected->is_needed[all.nodes[i]] |=
            level_check(CL_LOCAL_QUORUM, &all, left & ~bit(i), true, NULL) != OK;
        expected->is_always_needed[all.nodes[i]] |=
            level_check(CL_LOCAL_QUORUM, &all, running & ~bit(i), true, NULL) != OK;
    }
}

/* Returns the CPU time of availability_of(). */
static clock_t check_cluster(uint32_t seed, uint32_t nodes, uint32_t vnodes)
{
    struct arena a;
    struct prng random;
    struct availability expected = {.dcs = (struct dc_availability[DCS]){0},
                                    .is_needed = (bool[NODES_MAX]){0},
                                    .is_always_needed = (bool[NODES_MAX]){0}};
    arena_init(&a, 0);
    prng_init(&random, seed);
    struct view *v = make_view(&random, nodes, vnodes, seed % 2, &a);
    const struct keyspace *ks = schema_keyspace(v->schema, bytes_str("ks"));
    member_number stopping[] = {(member_number)(seed % 3), MEMBER_NONE};
    clock_t began = clock();
    struct availability found = availability_of(v, ks, stopping, &a);
    clock_t spent = clock() - began;
    for (uint32_t i = 0; i < v->ring->tokens_count; i++) {
        struct replicas all;
        replicas_in(v, ks, v->ring->tokens[i].token, &all);
        check_range(all, *stopping, &expected);
    }
    for (uint32_t d = 0; d < DCS; d++) {
        found.dcs[d].unmet &= ~bit(CL_NODE_LOCAL);
        found.dcs[d].never_met &= ~bit(CL_NODE_LOCAL);
    }
    assert_memory_equal(found.dcs, expected.dcs, DCS * sizeof *found.dcs);
    assert_memory_equal(&found.quorum, &expected.quorum, sizeof found.quorum);
    assert_memory_equal(found.is_needed, expected.is_needed, nodes);
    assert_memory_equal(found.is_always_needed, expected.is_always_needed, nodes);
    view_unref(v);
    arena_free(&a);
    return spent;
}

static void test_random_clusters(void **state)
{
    (void)state;
    for (uint32_t seed = 0; seed < 300; seed++)
        check_cluster(seed, 4 + seed % 23, 1 + seed % 5);
}

static void test_a_large_cluster(void **state)
{
    (void)state;
    print_message("100 nodes with 256 tokens each: %.1f ms\n",
                  1000.0 * (double)check_cluster(1, NODES_MAX, 256) / CLOCKS_PER_SEC);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_random_clusters),
        cmocka_unit_test(test_a_large_cluster),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
