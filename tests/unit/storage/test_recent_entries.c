/* Lists of recent entries. A store whose pieces record their newest stamp must give what
 * one without such heads gives, and must do less work for it. */
/* Tiers: quick, and rest with sanitizers. */
#include "tests/unit/storage/fixture.h"

#define OLD_US  INT64_C(1600000000000000)
#define HOUR_US INT64_C(3600000000)

struct twins {
    struct node nodes[2];
    const struct table *tables[2];
    struct prng random;
};

static void start(struct twins *w, uint64_t seed, size_t piece_bytes)
{
    prng_init(&w->random, seed);
    for (int i = 0; i < 2; i++) {
        struct form form = FORM_BLOCKS;
        form.piece_bytes = piece_bytes;
        node_init_as(&w->nodes[i], 64 << 20, form);
        w->tables[i] = node_table(&w->nodes[i], "t", NULL, NULL);
    }
}

static void flush(struct twins *w)
{
    node_flush(&w->nodes[0]);
    node_flush(&w->nodes[1]);
    store_make_old(w->nodes[1].store, OLD_WITHOUT_TIMES);
}

static void end(struct twins *w)
{
    node_free(&w->nodes[0]);
    node_free(&w->nodes[1]);
}

static struct bytes key_of(uint32_t number, bool is_long, uint8_t space[700])
{
    size_t n = is_long ? 700 : 4;
    memset(space, 'k', n);
    store_be32(space + n - 4, number);
    return bytes_of(space, n);
}

static void write_ops(struct twins *w, struct bytes pk, struct buf *ops)
{
    for (int i = 0; i < 2; i++)
        check_ok(node_write(&w->nodes[i], w->tables[i], pk, ops), NULL, "write");
    buf_free(ops);
}

static void write_random(struct twins *w, int64_t timestamp)
{
    static const uint8_t value[6000];
    uint8_t pk[700], ck[700], upper[700];
    uint32_t partition = (uint32_t)prng_below(&w->random, prng_below(&w->random, 2) ? 6 : 400);
    uint32_t row = (uint32_t)prng_below(&w->random, 500), kind = prng_below(&w->random, 200);
    struct deletion deletion = {timestamp, 1700000000};
    struct buf ops = {0};
    if (kind == 0 && partition >= 6)
        op_put_partition_deletion(&ops, deletion);
    else if (kind < 4)
        op_put_range_tombstone(&ops, key_of(row, false, ck), key_of(row + 3, false, upper),
                               deletion);
    else
        op_simple_row(&ops, w->tables[0], key_of(row, kind == 4, ck), timestamp,
                      bytes_of(value, kind == 5 ? sizeof value : 20));
    write_ops(w, key_of(partition, partition % 50 == 5, pk), &ops);
}

struct found {
    uint64_t count, sum, hashes, calls;
};

static struct found find(struct twins *w, int i, const struct token range[2], struct recency recent,
                         size_t step)
{
    struct found f = {0};
    struct tree_position pos = {0};
    struct store *s = w->nodes[i].store;
    for (bool more = true; more; f.calls++) {
        struct buf chunk = {0};
        struct tree_entry e;
        check_ok(store_tree_entries(s, w->tables[i], range[0], range[1], INT64_MIN, recent, 7, step,
                                    &pos, &chunk, &more),
                 NULL, "entries");
        struct tree_entry_iter it = {.cur = cur_of(buf_bytes(&chunk))};
        for (; tree_entry_next(&it, &e); f.count++) {
            f.sum += e.hash;
            f.hashes = 31 * f.hashes + e.hash;
        }
        assert_false(it.cur.bad);
        buf_free(&chunk);
    }
    tree_position_free(&pos);
    return f;
}

static const struct token all[2] = {TOKEN_MIN, TOKEN_MAX};

static struct tree_sum sum_of_all(struct twins *w)
{
    struct tree_sum sum = {0};
    struct tree_position pos = {0};
    check_ok(store_tree_sums(w->nodes[0].store, w->tables[0], all, 1, INT64_MIN, 7, UINT64_MAX,
                             &pos, &sum, &(bool){0}),
             NULL, "sums");
    tree_position_free(&pos);
    return sum;
}

static void test_skips_change_no_result(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 6; seed++) {
        struct twins w;
        start(&w, seed, seed % 2 ? 64 : 0);
        for (int hour = 0; hour < 5; hour++, flush(&w))
            for (int n = hour ? 200 >> hour : 2000; n > 0; n--)
                write_random(&w, OLD_US + (hour - (n % 10 == 0)) * HOUR_US + n);
        assert_int_equal(node_check(&w.nodes[0], w.tables[0]).heads_wrong, 0);
        assert_int_equal(find(&w, 0, all, (struct recency){.since_us = 1}, 100).sum,
                         sum_of_all(&w).low);
        for (int i = 0; i < 40; i++) {
            int64_t after = (int64_t)(prng_u64(&w.random) | UINT64_C(1) << 63);
            struct token part[2] = {{after}, {after + (INT64_MAX >> i % 4)}};
            struct recency recent = {.since_us = OLD_US + i % 5 * HOUR_US + i / 5};
            size_t step = 1 + prng_below(&w.random, 300);
            struct found a = find(&w, 0, i % 3 ? part : all, recent, step);
            struct found b = find(&w, 1, i % 3 ? part : all, recent, 1000);
            assert_true(a.count == b.count && a.hashes == b.hashes);
            assert_true(i % 3 || a.count > 0);
        }
        end(&w);
    }
}

enum { SERIES = 3, ROWS = 30000 };

/* Row n of each series is written at hour n, or in the opposite order. */
static void write_series(struct twins *w, bool descends)
{
    for (uint32_t series = 0; series < SERIES; series++) {
        uint8_t key[700];
        struct buf ops = {0};
        for (uint32_t row = 0; row < ROWS; row++)
            op_simple_row(&ops, w->tables[0], key_of(row, false, key),
                          OLD_US + (descends ? ROWS - 1 - row : row) * HOUR_US, bytes_str("value"));
        write_ops(w, key_of(series, false, key), &ops);
    }
    flush(w);
}

/* Returns how many entries and pieces a search looks at. */
static uint64_t work_of_search(struct twins *w, struct recency recent)
{
    struct tree_position pos = {0};
    struct buf out = {0};
    uint64_t work = 0;
    for (bool more = true; more; work += more ? RECENT_SCANNED_MAX : pos.work)
        check_ok(store_tree_entries(w->nodes[0].store, w->tables[0], TOKEN_MIN, TOKEN_MAX,
                                    INT64_MIN, recent, 7, SIZE_MAX, &pos, &out, &more),
                 NULL, "entries");
    tree_position_free(&pos);
    buf_free(&out);
    return work;
}

static void test_old_pieces_of_a_series_are_not_unpacked(void **state)
{
    (void)state;
    struct twins w;
    struct recency recent = {.since_us = OLD_US + (ROWS - 100) * HOUR_US};
    start(&w, 0, 0);
    write_series(&w, false);
    assert_int_equal(find(&w, 0, all, recent, 300).count, SERIES * 100);
    assert_in_range(work_of_search(&w, recent), 1, SERIES * ROWS / 20);
    end(&w);
}

static void test_leaps_find_the_recent_ends_of_series(void **state)
{
    (void)state;
    for (int descends = 0; descends < 2; descends++) {
        struct twins w;
        start(&w, 0, 256);
        write_series(&w, descends);
        for (int64_t rows = 0; rows <= ROWS; rows = 3 * rows + 1) {
            struct recency recent = {OLD_US + (ROWS - rows) * HOUR_US, .leaps = true};
            struct found f = find(&w, 0, all, recent, 1 + (size_t)rows);
            assert_int_equal(f.count, SERIES * rows);
            assert_int_equal(f.hashes, find(&w, 1, all, recent, 1000).hashes);
            if (rows < 50)
                assert_in_range(work_of_search(&w, recent), 1, SERIES * 250);
        }
        struct recency exact = {.since_us = OLD_US + (ROWS - 1) * HOUR_US};
        assert_true(work_of_search(&w, exact) > SERIES * 1000);
        end(&w);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_skips_change_no_result),
        cmocka_unit_test(test_old_pieces_of_a_series_are_not_unpacked),
        cmocka_unit_test(test_leaps_find_the_recent_ends_of_series),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
