/* Whether the snapshots of several nodes together have all token ranges of a table. */
#include "server/backup/commands/snapshot_coverage.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

/* Adds the part of a node that has ks.t, with so many replicas. */
static void add(json_t *parts, const char *tag, uint32_t replicas_count, int64_t after, int64_t to)
{
    struct snapshot_manifest m = {.tag = tag,
                                  .is_kept = strcmp(tag, "s") != 0,
                                  .tables = {&(struct snapshot_table){.name = "ks.t"}, 1}};
    struct snapshot_ranges ranges = {
        .keyspace = "ks",
        .tokens = {.spans = &(struct token_span){{after}, {to}}, .count = 1},
        .replicas_count = replicas_count};
    json_array_append_new(parts, snapshot_coverage_part(&m, &ranges));
}

static void test_one_node_for_each_range(void **state)
{
    (void)state;
    json_t *parts = json_array();
    assert_int_equal(snapshot_coverage_of(parts, "ks.t"), COVERAGE_HAS_GAPS);
    add(parts, "s", 1, INT64_MIN, 0);
    add(parts, "s", 1, 1, INT64_MAX);
    assert_int_equal(snapshot_coverage_of(parts, "ks.t"), COVERAGE_HAS_GAPS);
    add(parts, "s", 1, 0, 1);
    assert_int_equal(snapshot_coverage_of(parts, "ks.t"), COVERAGE_WHOLE);
    assert_int_equal(snapshot_coverage_of(parts, "ks.u"), COVERAGE_HAS_GAPS);
    json_decref(parts);
}

static void test_automatic_snapshots_must_meet_each_quorum(void **state)
{
    (void)state;
    json_t *parts = json_array();
    add(parts, "dropped-1-ks", 3, INT64_MIN, INT64_MAX);
    add(parts, "dropped-2-ks", 3, INT64_MIN, 5);
    assert_int_equal(snapshot_coverage_of(parts, "ks.t"), COVERAGE_MAY_BE_STALE);
    add(parts, "dropped-3-ks", 3, 5, INT64_MAX);
    assert_int_equal(snapshot_coverage_of(parts, "ks.t"), COVERAGE_WHOLE);
    assert_int_equal(snapshot_coverage_of(parts, "ks.empty"), COVERAGE_WHOLE);
    assert_int_equal(snapshot_coverage_of(parts, "other.t"), COVERAGE_HAS_GAPS);
    json_decref(parts);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_one_node_for_each_range),
        cmocka_unit_test(test_automatic_snapshots_must_meet_each_quorum),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
