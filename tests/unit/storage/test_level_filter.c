/* The Bloom filter of the level. The model tests use it too, wherever they have runs. */
/* Tiers: quick, and rest with sanitizers. */
#include "tests/unit/storage/index_fixture.h"

#include "storage/level/level_filter.h"
#include "storage/store_priv.h"

enum { KEYS = 5000, ABSENT = 1 << 24 };

static const struct table *table_of(struct node *n)
{
    return node_find(n, "t");
}

static struct level_table *record_of(struct node *n)
{
    return catalogue_record(&n->store->tables, table_of(n));
}

/* Each row's value is its key, so the terms of an index grow with the numbers. */
static void flush_rows(struct node *n, uint32_t from, uint32_t to)
{
    uint8_t key[4];
    for (uint32_t i = from; i < to; i++) {
        store_be32(key, i);
        put_simple(n, table_of(n), bytes_of(key, 4), ONE_CK, 1, bytes_of(key, 4));
    }
    node_flush(n);
}

/* All flushes go into the level. */
static void begin(struct node *n, bool has_index)
{
    node_init_as(n, 64 << 20, FORM_PLAIN);
    node_table(n, "t", NULL, NULL);
    if (has_index)
        node_index(n, "by_v", "v1", INDEX_VALUE);
    node_allow_runs(n, (struct run_policy){.fan_in = 2, .shard_bytes_min = SIZE_MAX});
    flush_rows(n, 0, KEYS);
    node_purge(n);
}

/* Returns how many of these keys pass the filter of the table or its index. */
static uint32_t passing(struct node *n, bool of_index, uint32_t from, uint32_t to)
{
    const struct table *t = table_of(n);
    struct level_view view;
    uint32_t count = 0;
    bool has_level;
    assert_int_equal(
        store_level_view(n->store, of_index ? t->indexes[0].entries : t, &view, &has_level), OK);
    assert_true(view.uses_filter);
    for (uint32_t i = from; i < to; i++) {
        uint8_t number[4], token[8];
        store_be32(number, i);
        struct bytes key = bytes_of(number, 4);
        if (of_index)
            key = term_of_condition(t, t->indexes, BYTES_NULL, key, &n->arena);
        token_store(token_of_key(key), token);
        count +=
            level_filter_may_have(&view, of_index ? key : bytes_of(token, 8), token_of_key(key));
    }
    return count;
}

static void assert_filters(struct node *n, uint32_t keys, uint32_t false_per_mille)
{
    for (size_t of_index = 0; of_index <= table_of(n)->lists_count; of_index++) {
        assert_int_equal(passing(n, of_index, 0, keys), keys);
        assert_in_range(passing(n, of_index, ABSENT, ABSENT + 1000), 0, false_per_mille);
    }
}

static void test_it_is_built_again_when_the_keys_have_doubled(void **state)
{
    (void)state;
    struct node n;
    begin(&n, false);
    assert_filters(&n, KEYS, 10);
    flush_rows(&n, 0, 2 * KEYS);
    assert_false(store_wants_walk(n.store, n.now));
    assert_filters(&n, 2 * KEYS, 50);
    flush_rows(&n, 2 * KEYS, 3 * KEYS);
    assert_true(store_wants_walk(n.store, n.now));
    node_purge(&n);
    assert_filters(&n, 3 * KEYS, 10);
    node_free(&n);
}

/* Returns how many steps the upkeep took. */
static uint32_t keep_up(struct node *n)
{
    uint32_t steps = 0;
    for (bool done; store_wants_walk(n->store, n->now); steps++) {
        struct purge_job *j = store_purge_begin(n->store, n->now, 0);
        assert_int_equal(purge_job_step(j, 0, &done, &(struct fail){0}), OK);
        assert_int_equal(store_purge_end(n->store, j), OK);
    }
    return steps;
}

static uint32_t steps_of_whole_build(struct node *n)
{
    record_of(n)->filter = (struct level_filter){.state = FILTER_OUTDATED};
    store_upkeep_look(n->store);
    return keep_up(n);
}

/* As on a node that joins. The parts do not arrive in the order of their tokens. */
static void test_it_follows_a_stream_and_reads_each_part_once(void **state)
{
    (void)state;
    enum { ALL = 24 * KEYS, PARTS = 16 };
    struct node n;
    uint32_t steps = 0;
    node_init_as(&n, 256 << 20, FORM_PLAIN);
    node_table(&n, "t", NULL, NULL);
    node_allow_runs(&n, (struct run_policy){.fan_in = 2, .shard_bytes_min = SIZE_MAX});
    for (uint32_t part = 0; part < PARTS; part++) {
        for (uint32_t i = 0; i < ALL; i++) {
            uint8_t key[4];
            store_be32(key, i);
            if ((uint64_t)token_of_key(bytes_of(key, 4)).value >> 60 == part * 3 % PARTS)
                put_simple(&n, table_of(&n), bytes_of(key, 4), ONE_CK, 1, bytes_of(key, 4));
        }
        node_flush(&n);
        steps += keep_up(&n);
        assert_in_range(passing(&n, false, ABSENT, ABSENT + 1000), 0, 50);
    }
    assert_filters(&n, ALL, 50);
    assert_in_range(steps, PARTS, 2 * PARTS + 3 * steps_of_whole_build(&n) / 2);
    assert_filters(&n, ALL, 10);
    node_free(&n);
}

static void test_a_build_passes_over_large_partitions(void **state)
{
    (void)state;
    enum { PARTITIONS = 4 };
    struct node n;
    begin(&n, false);
    uint32_t steps = steps_of_whole_build(&n);
    for (uint32_t i = 0; i < PARTITIONS * 4 * KEYS; i++) {
        uint8_t key[4], ck[4];
        store_be32(key, KEYS + i % PARTITIONS);
        store_be32(ck, i);
        put_simple(&n, table_of(&n), bytes_of(key, 4), bytes_of(ck, 4), 1, bytes_of(key, 4));
    }
    node_flush(&n);
    assert_in_range(steps_of_whole_build(&n), steps, steps + 1);
    assert_filters(&n, KEYS + PARTITIONS, 10);
    node_free(&n);
}

/* All new terms fall into the last piece. */
static void test_growing_terms(void **state)
{
    (void)state;
    struct node n;
    begin(&n, true);
    for (uint32_t keys = KEYS; keys < 3 * KEYS; keys += KEYS / 2)
        flush_rows(&n, keys, keys + KEYS / 2);
    node_purge(&n);
    assert_filters(&n, 3 * KEYS, 10);
    node_free(&n);
}

static void test_writes_and_restarts_during_a_build(void **state)
{
    (void)state;
    struct node n;
    struct fail f = {0};
    uint32_t keys = 3 * KEYS, steps = 0;
    bool done;
    begin(&n, true);
    flush_rows(&n, KEYS, keys);
    for (; store_wants_walk(n.store, n.now); steps++) {
        struct purge_job *j = store_purge_begin(n.store, n.now, 0);
        assert_int_equal(purge_job_step(j, 0, &done, &f), OK);
        assert_int_equal(store_purge_end(n.store, j), OK);
        node_close(&n);
        node_open(&n);
        flush_rows(&n, keys, keys + 100);
        assert_filters(&n, keys += 100, 1000);
    }
    assert_in_range(steps, 4, 20);
    assert_filters(&n, keys, 50);
    node_free(&n);
}

/* The pieces are the first values of the table. The second flip repairs the first. */
static void test_a_damaged_piece_hides_no_key(void **state)
{
    (void)state;
    struct node n;
    begin(&n, false);
    for (size_t at = 0; at < 90; at += 3) {
        assert_true(node_flip_byte(&n, record_of(&n)->kv_slot, at));
        assert_filters(&n, KEYS, 1000);
        assert_true(node_flip_byte(&n, record_of(&n)->kv_slot, at));
    }
    assert_true(node_flip_byte(&n, record_of(&n)->kv_slot, 100));
    flush_rows(&n, KEYS, KEYS + 500);
    assert_filters(&n, KEYS + 500, 600);
    node_free(&n);
}

static void test_a_build_does_not_exclude_lost_rows(void **state)
{
    (void)state;
    struct node n;
    begin(&n, false);
    assert_true(node_flip(&n, record_of(&n)->kv_slot, 20));
    node_compact_indexes(&n);
    assert_true(store_has_holes(n.store, table_of(&n)));
    assert_filters(&n, KEYS, 1000);
    node_free(&n);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_it_is_built_again_when_the_keys_have_doubled),
        cmocka_unit_test(test_it_follows_a_stream_and_reads_each_part_once),
        cmocka_unit_test(test_a_build_passes_over_large_partitions),
        cmocka_unit_test(test_growing_terms),
        cmocka_unit_test(test_writes_and_restarts_during_a_build),
        cmocka_unit_test(test_a_damaged_piece_hides_no_key),
        cmocka_unit_test(test_a_build_does_not_exclude_lost_rows),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
