/* The pure decisions about view directories: their steps, and the stamps and expiry of pointers. */
#include "cql/data/pointers.h"
#include "cql/plan/ddl/ddl.h"
#include "cql/plan/statement.h"
#include "server/parts/directory_steps.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { NOW_S = 1700000000, SECOND = 1000000 };
static const struct wall_us now = {(int64_t)NOW_S * SECOND};

static struct schema_env next_env(void)
{
    static uint32_t ids;
    struct schema_env env = {.now = now, .views_enabled = true};
    store_be32(env.new_table_id.b, ++ids);
    return env;
}

static int make_schema(void **state)
{
    static const char *const texts[] = {
        "CREATE KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', 'replication_factor': "
        "1}",
        "CREATE TABLE ks.t (k int PRIMARY KEY, v int)",
        "CREATE MATERIALIZED VIEW ks.w AS SELECT * FROM ks.t WHERE v IS NOT NULL AND k IS NOT NULL "
        "PRIMARY KEY (v, k)"};
    struct schema *s = schema_initial();
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        struct arena a;
        struct fail why = {.arena = &a};
        struct schema_env env = next_env();
        struct schema_change change;
        struct statement *st;
        arena_init(&a, 0);
        assert_int_equal(statement_compile(bytes_str(texts[i]), s, BYTES_NULL, NULL, &st, &why),
                         OK);
        assert_int_equal(plan_ddl(st->ast, s, BYTES_NULL, &env, &a, &change, &why), OK);
        statement_unref(st);
        schema_unref(s);
        arena_free(&a);
        s = change.schema;
    }
    *state = s;
    return 0;
}

static int free_schema(void **state)
{
    schema_unref(*state);
    return 0;
}

static const struct table *base_of(const struct schema *s)
{
    return schema_table(s, bytes_str("ks"), bytes_str("t"));
}

static const struct view_directory *in_role(const struct schema *s, enum directory_role role)
{
    return directories_find(&base_of(s)->indexes->directories, role);
}

/* Returns NULL if the step changes nothing. */
static struct schema *step(const struct schema *s, enum directory_action action)
{
    const struct view_directory *d =
        in_role(s, action == DIRECTORY_DROP ? DIRECTORY_RETIRED : DIRECTORY_BUILDING);
    struct directory_step x = {action, base_of(s)->id, base_of(s)->indexes->slot, d ? d->slot : 0,
                               1};
    struct schema_env env = next_env();
    struct schema *next;
    assert_int_equal(schema_step_directory(s, &x, &env, &next, NULL), OK);
    return next;
}

/* Takes the steps that a healthy leader chooses. They must end with one directory, or none. */
static void settle(const struct schema *s, bool is_wanted, int steps_left)
{
    const struct view_directories *d = &base_of(s)->indexes->directories;
    struct directory_facts f = {.is_building = in_role(s, DIRECTORY_BUILDING),
                                .is_built = in_role(s, DIRECTORY_BUILDING),
                                .is_read = in_role(s, DIRECTORY_READ),
                                .is_retired = in_role(s, DIRECTORY_RETIRED),
                                .is_wanted = is_wanted,
                                .is_held = d->holders.n,
                                .may_release = d->holders.n,
                                .is_leader = true,
                                .are_all_up = true};
    enum directory_action action;
    if (!directory_next_action(&f, &action)) {
        assert_true(d->count == is_wanted && f.is_read == is_wanted && !f.is_held);
        return;
    }
    struct schema *next = step(s, action);
    assert_true(next && steps_left > 0);
    settle(next, is_wanted, steps_left - 1);
    schema_unref(next);
}

static void try_all_steps(const struct schema *s, bool *seen)
{
    const struct view_directories *d = &base_of(s)->indexes->directories;
    const struct view_directory *read = in_role(s, DIRECTORY_READ),
                                *building = in_role(s, DIRECTORY_BUILDING);
    assert_int_equal(schema_tables_count(s, base_of(s)->ks), 1 + d->count);
    assert_true(d->holders.n == 0 || (read == NULL && building == NULL));
    bool *was_seen = &seen[d->count << 3 | !read << 2 | !building << 1 | !d->holders.n];
    if (*was_seen)
        return;
    *was_seen = true;
    settle(s, true, 6);
    settle(s, false, 6);
    for (enum directory_action action = 0; action <= DIRECTORY_RELEASE; action++) {
        struct schema *next = step(s, action);
        if (next == NULL)
            continue;
        /* What was read is still written, and what is read was written before. */
        assert_true(read == NULL || directory_table(next, read));
        assert_true(in_role(next, DIRECTORY_READ) == NULL ||
                    directory_table(s, in_role(next, DIRECTORY_READ)));
        try_all_steps(next, seen);
        schema_unref(next);
    }
}

/* Steps can be decided late, so any step can meet any state. */
static void test_every_step_in_every_state(void **state)
{
    bool seen[32] = {0};
    int states = 0;
    try_all_steps(*state, seen);
    for (size_t i = 0; i < sizeof seen; i++)
        states += seen[i];
    assert_int_equal(states, 13);
}

static void test_damaged_state_is_refused(void **state)
{
    struct schema *s = step(*state, DIRECTORY_BEGIN);
    struct option_pair pair = base_of(s)->indexes->options.items[1];
    struct option_map options = {&pair, 1};
    struct view_directories d;
    assert_true(directories_decode(&options, &d) && d.count == 1);
    while (pair.value.n--)
        assert_false(directories_decode(&options, &d));
    schema_unref(s);
}

/* --- Pointers --------------------------------------------------------------------------------- */

static struct op row_with(const struct table *t, const char *value, int64_t timestamp, int32_t ttl,
                          struct arena *a)
{
    struct buf body = buf_in(a);
    struct row_builder b;
    row_begin(&b, &body, timestamp, LIVENESS_NONE, DELETION_NONE);
    row_put_cell(&b, &(struct cell){.column_id = t->indexes->column_id,
                                    .flags = !value ? CELL_TOMBSTONE
                                             : ttl  ? CELL_EXPIRING
                                                    : 0,
                                    .ttl = ttl,
                                    .timestamp = timestamp,
                                    .local_deletion_s = (int64_t)NOW_S + ttl,
                                    .value = bytes_str(value ? value : "")});
    return (struct op){.kind = OP_ROW, .ck = bytes_str(""), .body = buf_bytes(&body)};
}

static struct pointer pointer_to(const struct table *t, struct op row, struct arena *a)
{
    struct pointer p;
    assert_int_equal(pointer_of_row(t, t->indexes, bytes_str("kkkk"), &row, now, a, &p), OK);
    return p;
}

static void test_stamp_and_expiry(void **state)
{
    const struct table *t = base_of(*state);
    struct arena a;
    arena_init(&a, 0);
    struct pointer lasting = pointer_to(t, row_with(t, "aaaa", 5, 0, &a), &a);
    assert_int_equal(lasting.marker.timestamp, now.us);
    assert_int_equal(pointer_to(t, row_with(t, "aaaa", now.us + 9, 0, &a), &a).marker.timestamp,
                     now.us + 9);
    assert_int_equal(pointer_to(t, row_with(t, NULL, 5, 0, &a), &a).pk.n, 0);
    assert_false(pointer_is_settled(&lasting, (struct wall_us){now.us + NODES_APART_S * SECOND}));
    assert_true(
        pointer_is_settled(&lasting, (struct wall_us){now.us + NODES_APART_S * SECOND + 1}));
    for (int32_t ttl = 1; ttl < 630720000; ttl += ttl / 2 + 1) {
        struct pointer p = pointer_to(t, row_with(t, "aaaa", 5, ttl, &a), &a);
        int64_t longer_s = p.marker.local_deletion_s - NOW_S - ttl;
        assert_true(longer_s >= 0 && longer_s <= ttl / 8 && !bytes_equal(p.ck, lasting.ck));
    }
    arena_free(&a);
}

static void test_only_a_newer_write_supersedes(void **state)
{
    static const char *const values[] = {"aaaa", "bbbb", NULL};
    const struct table *t = base_of(*state);
    struct arena a;
    bool is;
    arena_init(&a, 0);
    struct pointer p = pointer_to(t, row_with(t, "aaaa", 5, 0, &a), &a);
    assert_int_equal(
        pointer_is_superseded(t, t->indexes, &p, bytes_str(""), bytes_str(""), &a, &is), OK);
    assert_false(is);
    for (int v = 0; v < 3; v++)
        for (int later_us = -1; later_us <= 1; later_us++) {
            struct op row = row_with(t, values[v], now.us + later_us, 0, &a);
            struct buf result = buf_in(&a);
            result_put_lone_row(&result, bytes_str("kkkk"), row.ck, row.body);
            assert_int_equal(
                pointer_is_superseded(t, t->indexes, &p, row.ck, buf_bytes(&result), &a, &is), OK);
            assert_int_equal(is, v > 0 && later_us > 0);
        }
    arena_free(&a);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_step_in_every_state),
        cmocka_unit_test(test_damaged_state_is_refused),
        cmocka_unit_test(test_stamp_and_expiry),
        cmocka_unit_test(test_only_a_newer_write_supersedes),
    };
    return cmocka_run_group_tests(tests, make_schema, free_schema);
}
