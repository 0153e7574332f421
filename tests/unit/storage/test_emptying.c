/* Sets of tokens against an array of single ones; ranges emptied: nothing of them is left, nothing
 * else is touched, and the hash tree is that of what stays. */
#include "tests/unit/storage/fixture.h"

#include "storage/jobs/copy_job.h"
#include "storage/jobs/emptying.h"
#include "storage/repair_view.h"

enum { KEYS = 200 };

static void test_sets(void **state)
{
    (void)state;
    enum { TOKENS = 20, ROUNDS = 500 };
    struct prng r;
    prng_init(&r, 5);
    for (int round = 0; round < ROUNDS; round++) {
        bool has[2][TOKENS + 1] = {{0}};
        struct token_set sets[2] = {{0}};
        for (int s = 0; s < 2; s++)
            for (int64_t i = 1; i <= TOKENS; i++)
                if ((has[s][i] = prng_below(&r, 2)))
                    token_set_add(&sets[s], (struct token){i - 1}, (struct token){i});
        for (int op = TOKENS_OF_EITHER; op <= TOKENS_OF_FIRST_ALONE; op++) {
            struct token_set made = token_set_combine((enum token_set_op)op, &sets[0], &sets[1]);
            for (int64_t i = 1; i <= TOKENS; i++) {
                bool a = has[0][i], b = has[1][i];
                bool want = op == TOKENS_OF_EITHER ? a || b
                            : op == TOKENS_OF_BOTH ? a && b
                                                   : a && !b;
                assert_int_equal(token_set_has(&made, (struct token){i}), want);
            }
            assert_false(token_set_has(&made, TOKEN_MAX));
            token_set_free(&made);
        }
        token_set_free(&sets[0]);
        token_set_free(&sets[1]);
    }
}

static void test_bytes(void **state)
{
    (void)state;
    struct token_map m = {0}, read;
    struct token_set s = {0};
    token_set_add(&s, TOKEN_MIN, (struct token){-5});
    token_set_add(&s, (struct token){7}, TOKEN_MAX);
    token_map_set(&m, bytes_str("one"), s);
    token_map_set(&m, bytes_str("none"), (struct token_set){0});
    struct buf b = {0};
    token_map_put(&b, &m);
    struct cur c = cur_of(buf_bytes(&b));
    token_map_read(&c, &read);
    assert_true(cur_ok(&c) && cur_at_end(&c));
    assert_int_equal(read.count, 1);
    const struct token_set *one = token_map_find(&read, bytes_str("one"));
    assert_true(token_set_has(one, (struct token){-5}) && token_set_has(one, TOKEN_MAX));
    assert_false(token_set_has(one, (struct token){-4}) || token_set_has(one, (struct token){7}));
    assert_null(token_map_find(&read, bytes_str("none")));
    token_map_free(&read);
    for (size_t n = 0; n < b.n; n++) {
        c = cur_of(bytes_of(b.p, n));
        token_map_read(&c, &read);
        assert_true(c.bad && read.count == 0);
    }
    buf_free(&b);
    token_map_free(&m);
}

static struct tree_sum sum_of(struct node *n, const struct table *t, struct token after,
                              struct token to)
{
    struct tree_position pos = {0};
    struct tree_sum sum = {0};
    struct token bounds[2] = {after, to};
    for (bool more = true; more;)
        check_ok(
            store_tree_sums(n->store, t, bounds, 1, INT64_MIN, 7, UINT64_MAX, &pos, &sum, &more),
            NULL, "sums");
    tree_position_free(&pos);
    return sum;
}

/* Every seventh key is longer than LMDB takes. */
static struct bytes key_of(struct node *n, int i)
{
    uint8_t *p = arena_alloc(&n->arena, 700);
    memset(p, 'k', 700);
    store_be32(p, (uint32_t)i);
    return bytes_of(p, i % 7 == 3 ? 700 : 4);
}

static void write_key(struct node *n, const struct table *t, int i)
{
    struct buf ops = {0};
    if (i % 4 == 1)
        op_put_partition_deletion(&ops, (struct deletion){50, 1700000000});
    for (int k = 0; k < i % 5; k++)
        op_simple_row(&ops, t, key_of(n, k), 100 + k, bytes_str("value"));
    if (i % 4 == 2)
        op_put_range_tombstone(&ops, bytes_str("x"), bytes_str("y"),
                               (struct deletion){60, 1700000000});
    check_ok(node_write(n, t, key_of(n, i), &ops), NULL, "write");
    buf_free(&ops);
}

static uint64_t empty(struct node *n, const struct token_map *tokens)
{
    struct emptying *e = emptying_new(n->store);
    struct fail f = {.arena = &n->arena};
    for (bool done = false; !done;) {
        assert_true(emptying_begin(e, tokens));
        assert_null(store_flush_begin(n->store, n->now)); /* it has its turn */
        check_ok(emptying_step(e, 1, &done, &f), &f, "step");
        check_ok(emptying_end(e), NULL, "end");
    }
    uint64_t partitions = emptying_partitions(e);
    emptying_free(e);
    return partitions;
}

static void test_emptying(void **state)
{
    (void)state;
    const struct token middle = {0};
    struct node n;
    node_init(&n, 8 << 20);
    const struct table *t = node_table(&n, "t", NULL, NULL),
                       *other = node_table(&n, "o", NULL, NULL);
    for (int i = 0; i < KEYS; i++) {
        write_key(&n, t, i);
        write_key(&n, other, i);
    }
    struct token_map tokens = {0}, elsewhere = {0};
    struct token_set upper = {0}, all = {0};
    token_set_add(&upper, middle, TOKEN_MAX);
    token_set_add(&all, TOKEN_MIN, TOKEN_MAX);
    token_map_set(&tokens, bytes_str("ks"), upper);
    token_map_set(&elsewhere, bytes_str("other"), all);
    bool in_memory;
    assert_true(store_has_tokens(n.store, &tokens, &in_memory) && in_memory);
    assert_false(store_has_tokens(n.store, &elsewhere, &in_memory));
    node_flush(&n);
    assert_true(store_has_tokens(n.store, &tokens, &in_memory) && !in_memory);
    struct tree_sum lower = sum_of(&n, t, TOKEN_MIN, middle);
    assert_false(tree_sum_is_zero(lower));
    assert_int_equal(empty(&n, &elsewhere), 0);
    assert_true(empty(&n, &tokens) > KEYS / 2);
    assert_false(store_has_tokens(n.store, &tokens, &in_memory));
    assert_true(tree_sum_is_zero(sum_of(&n, t, middle, TOKEN_MAX)));
    assert_true(tree_sum_is_zero(sum_of(&n, other, middle, TOKEN_MAX)));
    assert_true(tree_sum_equal(sum_of(&n, t, TOKEN_MIN, middle), lower));
    assert_int_equal(empty(&n, &tokens), 0);
    /* What is written again is there, though it is as old. */
    for (int i = 0; i < KEYS; i++)
        write_key(&n, t, i);
    node_flush(&n);
    assert_true(store_has_tokens(n.store, &tokens, &in_memory));
    assert_true(tree_sum_equal(sum_of(&n, t, TOKEN_MIN, middle), lower));
    token_map_free(&tokens);
    token_map_free(&elsewhere);
    node_free(&n);
}

/* Short keys with all kinds of entries, and a partition that takes several transactions. The range
 * ends inside two leaves, of which one loses a partition and the other keeps one. */
static void test_whole_leaves_are_cut_out(void **state)
{
    (void)state;
    enum { ROWS = 60000 };
    struct node n;
    struct store_table_stats stats;
    struct fail f = {.arena = &n.arena};
    node_init(&n, 64 << 20);
    const struct table *t = node_table(&n, "t", NULL, NULL);
    struct token large = token_of_key(bytes_str("large")), after = TOKEN_MIN, to = TOKEN_MAX;
    for (int i = 0; i < KEYS; i++) {
        struct token token = token_of_key(key_of(&n, i));
        if (i % 7 == 3 || i % 5 == 0)
            continue;
        write_key(&n, t, i);
        if (after.value == INT64_MIN && token.value < large.value)
            after = token;
        if (to.value == INT64_MAX && token.value > large.value)
            to = token;
    }
    for (uint32_t i = 0; i < ROWS; i++) {
        uint8_t ck[4];
        store_be32(ck, i);
        put_simple(&n, t, bytes_str("large"), bytes_of(ck, sizeof ck), 1, bytes_str("value"));
    }
    node_flush(&n);
    struct tree_sum below = sum_of(&n, t, TOKEN_MIN, after), above = sum_of(&n, t, to, TOKEN_MAX);
    struct token_map tokens = {0};
    token_map_set(&tokens, bytes_str("ks"), token_set_of(after, to));

    /* A walk that is given up leaves sums that match no other replica's. */
    struct tree_sum whole = sum_of(&n, t, after, to);
    struct emptying *e = emptying_new(n.store);
    size_t steps = 0;
    for (bool done = false; !done && steps < 10; steps++) {
        assert_true(emptying_begin(e, &tokens));
        check_ok(emptying_step(e, 1, &done, &f), &f, "step");
        check_ok(emptying_end(e), NULL, "end");
    }
    emptying_free(e);
    store_table_stats(n.store, t, &stats);
    assert_in_range(stats.level_rows, ROWS / 10, ROWS - 10 * 64 * 4); /* 64 a step, row by row */
    assert_false(tree_sum_equal(sum_of(&n, t, after, to), whole));

    assert_true(empty(&n, &tokens) > 1);
    bool in_memory;
    assert_false(store_has_tokens(n.store, &tokens, &in_memory));
    assert_true(tree_sum_is_zero(sum_of(&n, t, after, to)));
    assert_true(tree_sum_equal(sum_of(&n, t, TOKEN_MIN, after), below));
    assert_true(tree_sum_equal(sum_of(&n, t, to, TOKEN_MAX), above));
    assert_int_equal(node_check(&n, t).leaves_wrong, 0);
    token_map_set(&tokens, bytes_str("ks"), token_set_of(TOKEN_MIN, TOKEN_MAX));
    empty(&n, &tokens);
    store_table_stats(n.store, t, &stats);
    assert_int_equal(
        stats.level_rows | stats.level_partition_deletions | stats.level_range_tombstones, 0);
    token_map_free(&tokens);
    node_free(&n);
}

/* A flush does not wait until all of a large table is gone, nor does the rest want another one. */
static void test_large_table_goes_in_pieces(void **state)
{
    (void)state;
    enum { ROWS = 84 };
    static uint8_t value[1 << 20];
    struct node n;
    struct fail f = {.arena = &n.arena};
    struct schema *truncated;
    struct store_table_stats stats;
    struct prng r;
    int pieces;
    prng_init(&r, 1);
    for (size_t i = 0; i < sizeof value; i += 8)
        store_be64(value + i, prng_u64(&r));
    node_init(&n, 256 << 20);
    const struct table *t = node_table(&n, "t", NULL, NULL);
    for (uint8_t i = 0; i < ROWS; i++)
        put_simple(&n, t, bytes_of(&i, 1), bytes_str("c"), 1, bytes_of(value, sizeof value));
    node_flush(&n);
    check_ok(schema_truncate_table(n.schema, &t->id, &truncated, &f), &f, "truncate");
    node_use_schema(&n, truncated);
    put_simple(&n, node_find(&n, "t"), bytes_str("p"), bytes_str("c"), 1, bytes_str("v"));
    node_flush(&n);
    assert_true(store_is_releasing(n.store) && !store_flush_wanted(n.store, n.now));
    node_close(&n);
    node_open(&n);
    node_flush(&n);
    for (pieces = 0; store_is_releasing(n.store); pieces++) {
        assert_null(store_flush_copied(n.store, n.now));
        store_release_more(n.store);
        struct flush_job *j = store_flush_copied(n.store, n.now);
        for (bool done = false; !done;)
            check_ok(flush_job_step(j, 1000, &done, &f), &f, "a piece");
        store_flush_end(n.store, j, OK);
    }
    assert_true(pieces >= 2 && !store_flush_wanted(n.store, n.now));
    store_table_stats(n.store, node_find(&n, "t"), &stats);
    assert_int_equal(stats.level_rows, 1);
    struct copy_result result;
    struct copy_job *j = store_compact_begin(n.store, &f);
    for (bool done = false; !done;)
        check_ok(copy_job_step(j, 1 << 20, &done, &f), &f, "step");
    check_ok(store_copy_end(n.store, j, true, &result, &f), &f, "end");
    assert_true(result.bytes_after < 1 << 20);
    assert_true(!store_shed_step(n.store) && store_shed_step(n.store));
    node_free(&n);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_large_table_goes_in_pieces),
        cmocka_unit_test(test_sets),
        cmocka_unit_test(test_bytes),
        cmocka_unit_test(test_emptying),
        cmocka_unit_test(test_whole_leaves_are_cut_out),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
