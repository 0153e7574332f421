// What statements about keyspaces are told of the datacenters.
#include "server/cluster/schema_env.h"
#include "tests/unit/cluster/six_members.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static void test_datacenters_of_a_view(void **state)
{
    (void)state;
    struct arena a;
    struct six six;
    struct buf warnings = {0};
    struct schema *schema = schema_initial();
    arena_init(&a, 0);
    six_init(&six);
    six.members[3].up = false; // counts nevertheless
    struct view *v = six_view(&six, schema, 5);
    struct schema_env env = {.now = {5}, .warnings = &warnings};
    schema_env_from_view(v, &a, &env);
    assert_int_equal(env.datacenters_count, 2);
    assert_true(bytes_equal_str(env.datacenters[0], "eu-west"));
    assert_true(bytes_equal_str(env.datacenters[1], "us-east"));
    assert_int_equal(env.datacenters_nodes[0], 2);
    assert_int_equal(env.datacenters_nodes[1], 3);
    assert_int_equal(env.nodes_count, 5);
    assert_true(bytes_equal_str(env.local_dc, "us-east"));
    assert_int_equal(env.now.us, 5);
    assert_ptr_equal(env.warnings, &warnings);
    view_unref(v);
    six.self.b[0] ^= 1; // has not joined
    v = six_view(&six, schema, 1);
    schema_env_from_view(v, &a, &env);
    assert_true(bytes_is_null(env.local_dc));
    assert_int_equal(env.datacenters_count, 1);
    view_unref(v);
    schema_unref(schema);
    arena_free(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_datacenters_of_a_view),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
