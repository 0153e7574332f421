/* Patches: whoever applies them has the same schema to the byte, and nothing else is let
 * through. */
#include "cql/base/prng.h"
#include "cql/schema/change.h"
#include "cql/schema/patch.h"
#include "cql/schema/schema_priv.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

static struct arena arena;
static struct bytes dc = {(const uint8_t *)"datacenter1", 11};
static struct schema_env env = {.datacenters = &dc, .datacenters_count = 1, .nodes_count = 1};

static struct schema_properties with_factor(const char *factor)
{
    struct option_map m = {0};
    option_map_put_str(&arena, &m, "class", "SimpleStrategy");
    option_map_put_str(&arena, &m, "replication_factor", factor);
    struct schema_property *p = arena_new(&arena, struct schema_property);
    *p = (struct schema_property){.name = bytes_str("replication"), .is_map = true, .map = m};
    return (struct schema_properties){p, 1};
}

static struct bytes ks_name(struct prng *r)
{
    return arena_printf(&arena, "k%d", (int)prng_below(r, 6));
}

static err_t create_table(const struct schema *s, struct bytes ks, struct bytes name,
                          struct prng *r, struct schema_change *change, struct fail *fail)
{
    struct schema_column_def columns[] = {
        {bytes_str("k"), type_native(TYPE_INT), false},
        {bytes_str("v"), type_list(&arena, type_native(TYPE_TEXT), false), false},
    };
    struct bytes pk = bytes_str("k");
    struct schema_table_def def = {.keyspace = ks,
                                   .name = name,
                                   .columns = columns,
                                   .columns_count = 2,
                                   .pk = &pk,
                                   .pk_count = 1};
    for (size_t i = 0; i < 16; i++)
        env.new_table_id.b[i] = (uint8_t)prng_u64(r);
    return schema_create_table(s, &def, &env, change, fail);
}

static struct table *any_table(const struct schema *s, struct bytes ks, struct prng *r)
{
    struct keyspace *k = schema_keyspace(s, ks);
    size_t count = k ? schema_tables_count(s, k) : 0, n = count ? prng_below(r, count) + 1 : 0;
    struct table *t = NULL;
    for (size_t i = 0; n--;)
        t = schema_next_table(s, k, &i);
    return t;
}

static err_t alter_table(const struct schema *s, const struct table *t, struct prng *r,
                         struct schema_change *change, struct fail *fail)
{
    struct schema_column_def column = {arena_printf(&arena, "c%d", (int)prng_below(r, 9)),
                                       type_native(TYPE_BLOB), false};
    return prng_below(r, 2) ? schema_add_columns(s, t, &column, 1, true, change, fail)
                            : schema_drop_columns(s, t, &column.name, 1, true, 5, change, fail);
}

/* The replication is altered at once, or first asked for. */
static err_t alter_keyspace(const struct schema *s, struct bytes ks,
                            const struct schema_properties *with, struct prng *r,
                            struct schema_change *change, struct fail *fail)
{
    TRY(schema_alter_keyspace(s, ks, false, with, &env, change, fail));
    if (change->schema == NULL || prng_below(r, 2))
        return OK;
    struct schema *at_once = change->schema;
    change->schema = schema_ask_replication(s, at_once, ks, prng_below(r, 3));
    schema_unref(at_once);
    return OK;
}

/* One change of any kind; NULL when it did not work out. */
static struct schema *changed(const struct schema *s, struct prng *r)
{
    struct fail fail = {.arena = &arena};
    struct schema_change change = {0};
    struct schema_properties with = with_factor(prng_below(r, 2) ? "1" : "3");
    struct bytes ks = ks_name(r), name = arena_printf(&arena, "t%d", (int)prng_below(r, 20));
    struct table *t = any_table(s, ks, r);
    err_t err = OK;
    switch (prng_below(r, 9)) {
    case 0: err = schema_create_keyspace(s, ks, false, &with, &env, &change, &fail); break;
    case 1:
        if (prng_below(r, 4) == 0)
            err = schema_drop_keyspace(s, ks, false, &change, &fail);
        break;
    case 2:
        if (prng_below(r, 2))
            ks = bytes_str("system_auth");
        if (s->marks & SCHEMA_HAS_ASKED && prng_below(r, 2))
            change.schema = schema_take_replication(s);
        else
            err = alter_keyspace(s, ks, &with, r, &change, &fail);
        break;
    case 3:
        if (t)
            err = schema_drop_table(s, t, &change, &fail);
        break;
    case 4:
        if (prng_below(r, 3) == 0) /* those that are built in, too */
            t = any_table(s, bytes_str("system_distributed"), r);
        if (t)
            err = schema_truncate_table(s, &t->id, &change.schema, &fail);
        break;
    case 5:
        if (t)
            err = alter_table(s, t, r, &change, &fail);
        break;
    default:
        if (schema_keyspace(s, ks) && !schema_table(s, ks, name))
            err = create_table(s, ks, name, r, &change, &fail);
    }
    return err == OK ? change.schema : NULL;
}

static void check_same(const struct schema *a, const struct schema *b)
{
    struct buf x = {0}, y = {0};
    schema_encode(a, &x);
    schema_encode(b, &y);
    assert_true(bytes_equal(buf_bytes(&x), buf_bytes(&y)));
    assert_memory_equal(&a->version, &b->version, sizeof a->version);
    buf_free(&x);
    buf_free(&y);
}

static void test_a_follower_has_the_same_bytes(void **state)
{
    (void)state;
    struct prng r;
    prng_init(&r, 1);
    struct schema *leader = schema_initial(), *follower = schema_ref(leader);
    int changes = 0;
    for (int i = 0; i < 600; i++) {
        struct schema *next = changed(leader, &r), *followed;
        if (next == NULL)
            continue;
        changes++;
        struct buf patch = {0};
        schema_patch_encode(leader, next, &patch);
        struct fail fail = {.arena = &arena};
        err_t err = schema_patch_apply(follower, buf_bytes(&patch), &followed, &fail);
        if (err != OK)
            print_error("%.*s\n", BYTES_FMT(fail.message));
        assert_int_equal(err, OK);
        check_same(next, followed);
        /* Twice it does not apply. */
        struct schema *twice;
        assert_int_equal(schema_patch_apply(followed, buf_bytes(&patch), &twice, &fail),
                         ERR_CORRUPT);
        buf_free(&patch);
        schema_unref(leader);
        schema_unref(follower);
        leader = next;
        follower = followed;
    }
    assert_true(changes > 150);
    schema_unref(leader);
    schema_unref(follower);
}

/* A schema of many tables, and one more. */
static void test_a_small_change_is_small(void **state)
{
    (void)state;
    struct prng r;
    prng_init(&r, 2);
    struct fail fail = {.arena = &arena};
    struct schema_change change = {0};
    struct schema *s = schema_initial(), *last = NULL;
    struct schema_properties with = with_factor("1");
    struct bytes ks = bytes_str("ks");
    assert_int_equal(schema_create_keyspace(s, ks, false, &with, &env, &change, &fail), OK);
    schema_unref(s);
    s = change.schema;
    for (int i = 0; i < 60; i++) {
        struct bytes name = arena_printf(&arena, "t%d", i * 7 % 60);
        assert_int_equal(create_table(s, ks, name, &r, &change, &fail), OK);
        if (last)
            schema_unref(last);
        last = s;
        s = change.schema;
    }
    struct buf whole = {0}, patch = {0};
    schema_encode(s, &whole);
    schema_patch_encode(last, s, &patch);
    assert_true(patch.n < whole.n / 30);
    assert_true(patch.n < 1000);
    buf_free(&whole);
    buf_free(&patch);
    schema_unref(s);
    schema_unref(last);
}

/* How much of a schema is not shared with the one before. */
struct cost {
    size_t chunks, records, pages;
};

static struct cost cost_of(const struct schema *before, const struct schema *s)
{
    struct cost c = {0};
    for (size_t i = 0; i < s->items.chunks_count; i++) {
        const struct shared_chunk *chunk = s->items.chunks[i];
        bool is_new = true;
        for (size_t k = 0; k < before->items.chunks_count; k++)
            is_new &= before->items.chunks[k] != chunk;
        c.chunks += is_new;
    }
    struct shared_range a = shared_list_all(&before->items), b = shared_list_all(&s->items);
    struct schema_record *was, *is;
    while (shared_next_change(&a, &b, &was, &is))
        c.records += is != NULL;
    for (uint32_t i = 0; i < s->by_id.pages_count; i++)
        c.pages += before->by_id.pages_count != s->by_id.pages_count ||
                   before->by_id.pages[i] != s->by_id.pages[i];
    return c;
}

/* One table among thousands costs its proposer, and who follows, no more than one among few. */
static void test_a_change_costs_what_it_changes(void **state)
{
    (void)state;
    struct prng r;
    prng_init(&r, 4);
    struct fail fail = {.arena = &arena};
    struct schema_change change = {0};
    struct schema *s = schema_initial(), *next, *follower;
    struct schema_properties with = with_factor("1");
    struct bytes ks = bytes_str("ks");
    assert_int_equal(schema_create_keyspace(s, ks, false, &with, &env, &change, &fail), OK);
    schema_unref(s);
    s = change.schema;
    size_t grown = 0;
    for (int i = 0; i < 4000; i++) {
        struct bytes name = arena_printf(&arena, "t%d", i * 1117 % 4000);
        assert_int_equal(create_table(s, ks, name, &r, &change, &fail), OK);
        next = change.schema;
        struct buf patch = {0};
        schema_patch_encode(s, next, &patch);
        assert_true(patch.n < 1000);
        assert_int_equal(schema_patch_apply(s, buf_bytes(&patch), &follower, &fail), OK);
        buf_free(&patch);
        const struct schema *both[] = {next, follower};
        for (int k = 0; k < 2 && i % 40 == 0; k++) {
            struct cost c = cost_of(s, both[k]);
            assert_in_range(c.chunks, 1, 2);
            assert_int_equal(c.records, 1);
            /* Now and then there are twice as many pages. */
            grown += c.pages > 1;
        }
        schema_unref(follower);
        schema_unref(s);
        s = next;
    }
    assert_true(grown < 8);
    /* An array of pointers to chunks is all that is copied whole. */
    assert_true(s->items.chunks_count < 4200 / 25);
    schema_unref(s);
}

/* Damaged or cut bytes are refused, or make a sound schema. */
static void test_damaged(void **state)
{
    (void)state;
    struct prng r;
    prng_init(&r, 3);
    struct schema *s = schema_initial(), *next;
    for (int i = 0; i < 60; i++)
        if ((next = changed(s, &r))) {
            schema_unref(s);
            s = next;
        }
    while ((next = changed(s, &r)) == NULL)
        ;
    struct buf patch = {0};
    schema_patch_encode(s, next, &patch);
    size_t refused = 0;
    for (int round = 0; round < 1500; round++) {
        size_t n = round % 3 ? patch.n : prng_below(&r, patch.n);
        uint8_t *exact = malloc(n ? n : 1);
        memcpy(exact, patch.p, n);
        if (n && round % 3)
            exact[prng_below(&r, n)] =
                round % 2 ? (uint8_t)prng_u64(&r) : (uint8_t)prng_below(&r, 4);
        struct fail fail = {.arena = &arena};
        struct schema *copy;
        err_t err = schema_patch_apply(s, bytes_of(exact, n), &copy, &fail);
        if (err == OK) {
            schema_unref(copy);
        } else {
            assert_int_equal(err, ERR_CORRUPT);
            refused++;
        }
        free(exact);
    }
    assert_true(refused > 800);
    buf_free(&patch);
    schema_unref(s);
    schema_unref(next);
}

static int setup(void **state)
{
    (void)state;
    arena_init(&arena, 0);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    arena_free(&arena);
    return 0;
}

/* A shard's file has room for so many: the next ones are refused, not their writes. */
static void test_too_many_tables(void **state)
{
    struct fail fail = {.arena = &arena};
    struct schema_change change = {0};
    struct schema_properties with = with_factor("1");
    struct schema *s = schema_initial();
    struct bytes ks = bytes_str("many");
    struct prng r;
    (void)state;
    prng_init(&r, 1);
    assert_int_equal(schema_create_keyspace(s, ks, false, &with, &env, &change, &fail), OK);
    schema_unref(s);
    s = change.schema;
    size_t count = 0;
    err_t err;
    while ((err = create_table(s, ks, arena_printf(&arena, "t%zu", count), &r, &change, &fail)) ==
           OK) {
        schema_unref(s);
        s = change.schema;
        count++;
    }
    assert_int_equal(err, ERR_INVALID);
    assert_int_equal(count, SCHEMA_LISTS_MAX);
    schema_unref(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_a_follower_has_the_same_bytes, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_small_change_is_small, setup, teardown),
        cmocka_unit_test_setup_teardown(test_a_change_costs_what_it_changes, setup, teardown),
        cmocka_unit_test_setup_teardown(test_damaged, setup, teardown),
        cmocka_unit_test_setup_teardown(test_too_many_tables, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
