/* The credit of expiring atoms, and every short history of a table's TTL limit. */
#include "cql/data/bucket.h"
#include "cql/lang/parse.h"
#include "cql/plan/ddl/ddl.h"
#include "tests/unit/schema/old_schema.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>

#include <cmocka.h>

enum { NOW_S = 1800000000, DELAY_S = 3600, GRACE_S = 864000 };

static const struct table *table_in(const struct schema *s)
{
    return schema_table(s, bytes_str("k"), bytes_str("t"));
}

/* Returns NULL if the statement changes nothing. */
static struct schema *execute(const struct schema *s, const char *text, int64_t now_s)
{
    struct arena a;
    struct ast_statement *st;
    struct schema_change change;
    struct schema_env env = {.now = {now_s * 1000000}, .new_table_id = {{1}}, .nodes_count = 1};
    arena_init(&a, 0);
    struct fail fail = {.arena = &a};
    assert_int_equal(cql_parse(bytes_str(text), &a, &st, &fail), OK);
    assert_int_equal(plan_ddl(st, s, BYTES_NULL, &env, &a, &change, &fail), OK);
    arena_free(&a);
    return change.schema;
}

static struct schema *with_limit(const struct schema *s, const char *start, int32_t limit_s,
                                 int64_t now_s)
{
    char text[200];
    snprintf(text, sizeof text,
             "%s WITH default_time_to_live = %d AND tombstone_gc = {'mode': '%s'}", start, limit_s,
             limit_s ? "ttl" : "repair");
    return execute(s, text, now_s);
}

static struct schema *create(int32_t limit_s)
{
    struct schema *first = schema_initial();
    struct schema *keyspace = execute(
        first,
        "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
        NOW_S);
    struct schema *s = with_limit(keyspace, "CREATE TABLE k.t (p int PRIMARY KEY)", limit_s, NOW_S);
    schema_unref(first);
    schema_unref(keyspace);
    return s;
}

/* --- The credit ------------------------------------------------------------------------------- */

static void an_atom_is_kept_for_the_longer_of_ttl_and_grace(void **state)
{
    (void)state;
    struct schema *made = create(0), *without = old_schema_without_credit(made);
    struct schema *with = schema_give_credit(without);
    schema_unref(made);
    const struct table *t = table_in(with);
    assert_null(schema_give_credit(with));
    for (int32_t ttl_s = 1; ttl_s < 100 * GRACE_S; ttl_s += ttl_s / 3 + 1) {
        int64_t expiry_s = NOW_S + ttl_s, longer_s = ttl_s > GRACE_S ? ttl_s : GRACE_S;
        int64_t gone_s = bucket_end_s(expiry_s, ttl_s, table_buckets(t)) + GRACE_S;
        assert_in_range(gone_s, NOW_S + longer_s + 1, NOW_S + longer_s + longer_s / 32);
        assert_true(gone_s > expiry_s + NODES_APART_S);
        assert_true(bucket_end_s(expiry_s, ttl_s, table_buckets(table_in(without))) > expiry_s);
        /* No horizon of another node hides the atom while it lives. */
        assert_false(bucket_is_purgeable(expiry_s, ttl_s, table_buckets(t),
                                         table_cap_horizon(t, INT64_MAX, expiry_s - 1)));
    }
    schema_unref(without);
    schema_unref(with);
}

static void buckets_follow_the_time_for_which_the_mode_keeps_tombstones(void **state)
{
    (void)state;
    struct schema *limited = create(3600), *plain = create(0);
    struct schema *immediate =
        execute(plain, "ALTER TABLE k.t WITH tombstone_gc = {'mode': 'immediate'}", NOW_S);
    const struct {
        struct schema *schema;
        int width_s;
    } cases[] = {{plain, 4096}, {limited, 32}, {immediate, 16}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct schema *old = old_schema_without_credit(cases[i].schema);
        assert_int_equal(1 << table_buckets(table_in(old)).shift, 4096);
        assert_int_equal(1 << table_buckets(table_in(cases[i].schema)).shift, cases[i].width_s);
        schema_unref(old);
        schema_unref(cases[i].schema);
    }
}

static void a_renewed_atom_keeps_its_expiry(void **state)
{
    (void)state;
    for (struct bucket_rule rule = {0}; rule.credit_s < 12; rule.credit_s++)
        for (int32_t ttl_s = 1; ttl_s < 16; ttl_s++)
            for (int64_t least_s = 80; least_s < 104; least_s++) {
                int32_t renewed_s = bucket_renewed_ttl(100, ttl_s, rule, least_s);
                assert_in_range(renewed_s, 1, ttl_s);
                assert_true(bucket_deletion_s(100, renewed_s, rule) >=
                            (least_s < 99 ? least_s : 99));
                if (bucket_deletion_s(100, ttl_s, rule) >= least_s)
                    assert_int_equal(renewed_s, ttl_s);
            }
}

/* --- The limit -------------------------------------------------------------------------------- */

static const int32_t limits[] = {0, 100000, 200000, 300000};
enum {
    LIMITS = 4,
    STEP_CONFIRM = LIMITS,
    STEP_LOOK,
    STEP_HOUR,
    STEP_DAYS,
    STEP_TRUNCATE,
    STEPS,
    DEPTH = 4
};

/* Each member may have any schema since the last one that all are known to have. */
struct world {
    struct schema *schema;
    int64_t now_s;
    bool may_write[LIMITS], may_purge_by[LIMITS];
    /* The latest expiry of the data that has each limit as its TTL. */
    int64_t expiry_s[LIMITS];
};

/* Clients write all that any member accepts. Data without a TTL lives until a look says
 * otherwise. */
static void write_and_check(struct world *w)
{
    const struct table *t = table_in(w->schema);
    const struct ttl_record *r = &t->purged.ttl;
    assert_false(ttl_is_longer(r->accepted_s, ttl_limit_of(&t->options)));
    assert_false(ttl_is_longer(ttl_limit_of(&t->options), r->proven_s));
    for (int i = 0; i < LIMITS; i++) {
        w->may_write[i] |= table_takes_ttl(t, limits[i]);
        w->may_purge_by[i] |= r->proven_s == limits[i];
        if (w->may_write[i])
            w->expiry_s[i] = limits[i] ? w->now_s + limits[i] : INT64_MAX;
    }
    for (int i = 0; i < LIMITS; i++)
        for (int k = 0; k < LIMITS; k++)
            if (w->may_purge_by[k] && ttl_is_longer(limits[i], limits[k]))
                assert_true(w->expiry_s[i] <= w->now_s - DELAY_S);
}

static struct schema *take_step(struct world *w, int step)
{
    struct ttl_bound bound = {table_in(w->schema)->slot, 0};
    struct ttl_facts facts = {step == STEP_CONFIRM, &bound, step == STEP_LOOK};
    if (step < LIMITS)
        return with_limit(w->schema, "ALTER TABLE k.t", limits[step], w->now_s);
    if (step == STEP_TRUNCATE) { /* only members that have it can write to the table afterwards */
        struct schema *next;
        assert_int_equal(schema_truncate_table(w->schema, &table_in(w->schema)->id, &next, NULL),
                         OK);
        memset(w->may_write, 0, sizeof w->may_write);
        memset(w->expiry_s, 0, sizeof w->expiry_s);
        return next;
    }
    if (step == STEP_CONFIRM)
        for (int i = 0; i < LIMITS; i++)
            w->may_write[i] = w->may_purge_by[i] = false;
    if (step == STEP_LOOK && table_ttl_stage(table_in(w->schema)) == TTL_AWAITS_BOUND) {
        w->expiry_s[0] = 0;
        for (int i = 0; i < LIMITS; i++)
            bound.expiry_s = w->expiry_s[i] > bound.expiry_s ? w->expiry_s[i] : bound.expiry_s;
    }
    w->now_s += step == STEP_HOUR ? DELAY_S : step == STEP_DAYS ? 200000 : 0;
    return schema_advance_ttl_limits(w->schema, &facts, (struct wall_us){w->now_s * 1000000});
}

static void step_to(struct world *w, int step)
{
    struct schema *next = take_step(w, step);
    if (next) {
        schema_unref(w->schema);
        w->schema = next;
    }
    write_and_check(w);
}

static void explore(struct world w, int depth)
{
    static const int ending[] = {STEP_CONFIRM, STEP_LOOK, STEP_DAYS, STEP_DAYS};
    for (int step = 0; step < STEPS && depth; step++) {
        struct world next = w;
        schema_ref(next.schema);
        step_to(&next, step);
        explore(next, depth - 1);
    }
    for (size_t i = 0; i < sizeof ending / sizeof *ending; i++)
        step_to(&w, ending[i]);
    assert_false(w.schema->marks & SCHEMA_HAS_TTL_STEPS);
    schema_unref(w.schema);
}

static void no_member_purges_by_a_limit_that_live_data_exceeds(void **state)
{
    (void)state;
    for (int i = 0; i < LIMITS; i += 2) {
        struct world w = {.schema = create(limits[i]), .now_s = NOW_S};
        write_and_check(&w);
        explore(w, DEPTH);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(an_atom_is_kept_for_the_longer_of_ttl_and_grace),
        cmocka_unit_test(buckets_follow_the_time_for_which_the_mode_keeps_tombstones),
        cmocka_unit_test(a_renewed_atom_keeps_its_expiry),
        cmocka_unit_test(no_member_purges_by_a_limit_that_live_data_exceeds),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
