/* A plan is begun, and a recovered log goes on, only with changes for whose replicas each range has
 * room. */
#include "cql/schema/change.h"
#include "server/cluster/metadata/metadata_priv.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { NODES = 40 };

static struct arena arena;

/* dc1 and dc2 by turns. */
static struct metadata_state *make_state(void)
{
    static struct token tokens[NODES];
    struct metadata_state *s = metadata_state_new(NULL);
    s->members = arena_array(&s->arena, struct metadata_member, NODES);
    s->members_count = NODES;
    for (uint32_t i = 0; i < NODES; i++) {
        tokens[i].value = (int64_t)i * 1000;
        s->members[i] = (struct metadata_member){.number = (member_number)(i + 1),
                                                 .host_id = {{(uint8_t)(i + 1)}},
                                                 .dc = bytes_str(i % 2 ? "dc2" : "dc1"),
                                                 .rack = bytes_str("r"),
                                                 .tokens = &tokens[i],
                                                 .tokens_count = 1};
    }
    s->schema = schema_initial();
    return s;
}

/* "SimpleStrategy", "replication_factor", "17" */
static void place(struct metadata_state *s, const char *class, const char *name, const char *factor)
{
    struct option_pair pairs[] = {{bytes_str("class"), bytes_str(class)},
                                  {bytes_str(name), bytes_str(factor)}};
    struct schema_property p = {
        .name = bytes_str("replication"), .is_map = true, .map = {pairs, 2}};
    struct schema_properties with = {&p, 1};
    struct bytes dcs[] = {bytes_str("dc1"), bytes_str("dc2")}, ks = bytes_str("ks");
    struct schema_env env = {.datacenters = dcs, .datacenters_count = 2, .nodes_count = NODES};
    struct schema_change c = {0};
    struct fail fail = {.arena = &arena};
    bool is_new = schema_keyspace(s->schema, ks) == NULL;
    assert_int_equal(is_new ? schema_create_keyspace(s->schema, ks, false, &with, &env, &c, &fail)
                            : schema_alter_keyspace(s->schema, ks, false, &with, &env, &c, &fail),
                     OK);
    struct schema *next =
        is_new ? schema_ref(c.schema) : schema_ask_replication(s->schema, c.schema, ks, 0);
    schema_unref(c.schema);
    schema_unref(s->schema);
    s->schema = next;
}

static void add(struct metadata_state *s, enum change_kind kind, member_number member)
{
    assert_int_equal(
        changes_add(&s->changes, &(struct change){.kind = kind, .member = member}, ++s->epoch), OK);
    s->changes.items[s->changes.count - 1].is_planned = true;
}

static void test_fits(void **state)
{
    (void)state;
    struct metadata_state *s = make_state();
    place(s, "SimpleStrategy", "replication_factor", "31");
    assert_true(metadata_plan_fits(s, &s->changes));
    add(s, CHANGE_LEAVE, 5);
    assert_true(metadata_plan_fits(s, &s->changes));
    add(s, CHANGE_LEAVE, 6);
    assert_false(metadata_plan_fits(s, &s->changes));
    changes_postpone(&s->changes, 1);
    assert_true(metadata_plan_fits(s, &s->changes));
    metadata_state_unref(s);
}

static void test_new_replication(void **state)
{
    (void)state;
    struct metadata_state *s = make_state();
    place(s, "NetworkTopologyStrategy", "dc1", "17");
    place(s, "NetworkTopologyStrategy", "dc2", "17");
    assert_true(metadata_plan_fits(s, &s->changes)); /* it waits */
    add(s, CHANGE_PLACE, MEMBER_NONE);
    assert_false(metadata_plan_fits(s, &s->changes));
    changes_postpone(&s->changes, 1);
    assert_int_equal(s->changes.step, CHANGE_WAITING);
    metadata_state_unref(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_fits),
        cmocka_unit_test(test_new_replication),
    };
    arena_init(&arena, 0);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_free(&arena);
    return failed;
}
