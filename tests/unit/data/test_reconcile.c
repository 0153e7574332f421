// The rules of reconcile that the model test does not reach: the order of ties spelled out,
// counters, rows that are not canonical, dropped columns, malformed input, and what the output
// buffer holds after.
#include "cql/base/prng.h"
#include "cql/data/conflict.h"
#include "cql/data/plain.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static struct cell live(int64_t timestamp, const char *value)
{
    return (struct cell){.column_id = 1,
                         .timestamp = timestamp,
                         .local_deletion_s = LOCAL_DELETION_NEVER,
                         .value = bytes_str(value)};
}

static struct cell tombstone(int64_t timestamp, int64_t ldt)
{
    return (struct cell){
        .column_id = 1, .flags = CELL_TOMBSTONE, .timestamp = timestamp, .local_deletion_s = ldt};
}

static struct cell expiring(int64_t timestamp, int32_t ttl, int64_t ldt, const char *value)
{
    struct cell c = live(timestamp, value);
    c.flags = CELL_EXPIRING;
    c.ttl = ttl;
    c.local_deletion_s = ldt;
    return c;
}

static void assert_wins(struct cell winner, struct cell loser)
{
    assert_true(cell_reconcile(&winner, &loser) > 0);
    assert_true(cell_reconcile(&loser, &winner) < 0);
    assert_int_equal(cell_reconcile(&winner, &winner), 0);
}

static void cells_tie_as_in_cassandra(void **state)
{
    (void)state;
    assert_wins(live(2, "a"), tombstone(1, 100));
    assert_wins(tombstone(1, 5), live(1, "z"));
    assert_wins(tombstone(1, 5), expiring(1, 10, 100, "z"));
    assert_wins(expiring(1, 10, 5, "a"), live(1, "z"));
    assert_wins(tombstone(1, 6), tombstone(1, 5));
    assert_wins(expiring(1, 10, 101, "a"), expiring(1, 10, 100, "z"));
    assert_wins(expiring(1, 9, 100, "a"), expiring(1, 10, 100, "z")); // it was written later
    assert_wins(expiring(1, 10, 100, "z"), expiring(1, 10, 100, "a"));
    assert_wins(live(1, "b"), live(1, "a"));
    assert_wins(live(1, "ab"), live(1, "a"));
    assert_wins(live(1, "\x80"), live(1, "\x7f")); // unsigned
}

static void markers_tie_as_in_cassandra(void **state)
{
    (void)state;
    struct liveness plain = {1, 0, LOCAL_DELETION_NEVER, NULL}, ten = {1, 10, 100, NULL},
                    nine = {1, 9, 100, NULL};
    struct liveness later = {1, 10, 101, NULL}, newer = {2, 0, LOCAL_DELETION_NEVER, NULL};
    struct liveness order[] = {LIVENESS_NONE, plain, ten, nine, later, newer};
    for (int i = 0; i < 6; i++)
        for (int j = 0; j < 6; j++) {
            struct liveness won = liveness_reconcile(order[i], order[j]);
            struct liveness best = order[i > j ? i : j];
            assert_int_equal(won.timestamp, best.timestamp);
            assert_int_equal(won.ttl, best.ttl);
            assert_int_equal(won.local_deletion_s, best.local_deletion_s);
        }
}

static struct buf row_of(struct deletion deletion, const struct cell *cells, size_t count)
{
    struct buf out = {0};
    struct row_builder b;
    row_begin(&b, &out, 3, LIVENESS_NONE, deletion);
    for (size_t i = 0; i < count; i++)
        row_put_cell(&b, &cells[i]);
    return out;
}

static struct buf merged(const struct buf *a, const struct buf *b, struct deletion covering,
                         bool *empty)
{
    struct buf out = {0};
    buf_put_str(&out, "before");
    struct bytes other = b ? buf_bytes(b) : BYTES_NULL;
    assert_int_equal(row_merge(buf_bytes(a), other, covering, &out, empty), OK);
    assert_memory_equal(out.p, "before", 6);
    if (*empty)
        assert_int_equal(out.n, 6);
    memmove(out.p, out.p + 6, out.n - 6);
    out.n -= 6;
    return out;
}

static void covering_alone_is_applied(void **state)
{
    (void)state;
    struct cell c = live(5, "v");
    struct buf row = row_of(DELETION_NONE, &c, 1), out;
    bool empty;
    out = merged(&row, NULL, (struct deletion){4, 1}, &empty);
    assert_false(empty);
    assert_true(bytes_equal(buf_bytes(&out), buf_bytes(&row)));
    buf_free(&out);
    out = merged(&row, NULL, (struct deletion){5, 1}, &empty);
    assert_true(empty);
    buf_free(&out);
    buf_free(&row);

    row = row_of(DELETION_NONE, NULL, 0); // nothing in it
    out = merged(&row, NULL, DELETION_NONE, &empty);
    assert_true(empty);
    buf_free(&out);
    buf_free(&row);
}

static void put_shard(struct buf *b, char id, int64_t clock, int64_t count)
{
    uint8_t bytes[16] = {(uint8_t)id};
    buf_put(b, bytes, 16);
    buf_be64(b, (uint64_t)clock);
    buf_be64(b, (uint64_t)count);
}

static struct cell counter(int64_t timestamp, const struct buf *value)
{
    return (struct cell){.column_id = 1,
                         .flags = CELL_COUNTER,
                         .timestamp = timestamp,
                         .local_deletion_s = LOCAL_DELETION_NEVER,
                         .value = buf_bytes(value)};
}

static void assert_counter(const struct cell *a, const struct cell *b, struct deletion covering,
                           int64_t timestamp, struct bytes value)
{
    struct buf ra = row_of(DELETION_NONE, a, 1), rb = row_of(DELETION_NONE, b, 1);
    for (int turn = 0; turn < 2; turn++) {
        bool empty;
        struct buf out = merged(turn ? &rb : &ra, turn ? &ra : &rb, covering, &empty);
        struct row row;
        struct cell c;
        assert_false(empty);
        assert_int_equal(row_decode(buf_bytes(&out), &row), OK);
        struct cell_iter it = row_cells(&row);
        assert_true(cell_next(&it, &c));
        assert_int_equal(c.timestamp, timestamp);
        assert_true(bytes_equal(c.value, value));
        assert_false(cell_next(&it, &c));
        assert_false(it.cur.bad);
        buf_free(&out);
    }
    buf_free(&ra);
    buf_free(&rb);
}

static void counters_merge_entry_by_entry(void **state)
{
    (void)state;
    struct buf x = {0}, y = {0}, both = {0};
    put_shard(&x, 1, 5, -100);
    put_shard(&x, 2, 1, 7);
    put_shard(&x, 4, 3, 3);
    put_shard(&y, 2, 2, 6);
    put_shard(&y, 3, 1, 1);
    put_shard(&y, 4, 3, 4);
    put_shard(&both, 1, 5, -100);
    put_shard(&both, 2, 2, 6);
    put_shard(&both, 3, 1, 1);
    put_shard(&both, 4, 3, 4);
    struct cell a = counter(5, &x), b = counter(3, &y);
    assert_counter(&a, &b, DELETION_NONE, 5, buf_bytes(&both));
    struct cell dead = tombstone(1, 9);
    dead.flags |= CELL_COUNTER;
    assert_counter(&a, &dead, DELETION_NONE, 1, BYTES_NULL); // however old the tombstone is
    // A deletion covers entries one by one, wherever they are.
    both.n = 0;
    put_shard(&both, 1, 5, -100);
    put_shard(&both, 4, 3, 4);
    assert_counter(&a, &b, (struct deletion){2, 1}, 5, buf_bytes(&both));
    both.n = 32;
    assert_counter(&a, &b, (struct deletion){3, 1}, 5, buf_bytes(&both));
    put_shard(&both, 4, 3, 3);
    assert_counter(&a, &dead, (struct deletion){2, 1}, 5, buf_bytes(&both)); // and the tombstone

    struct cell cut = counter(10, &x);
    cut.value.n--;
    struct buf ra = row_of(DELETION_NONE, &cut, 1), rb = row_of(DELETION_NONE, &b, 1), out = {0};
    bool empty;
    assert_int_equal(row_merge(buf_bytes(&ra), buf_bytes(&rb), DELETION_NONE, &out, &empty),
                     ERR_CORRUPT);
    assert_int_equal(out.n, 0);
    buf_free(&ra);
    buf_free(&rb);
    buf_free(&out);
    buf_free(&x);
    buf_free(&y);
    buf_free(&both);
}

// A row that no merge made may hold what its own tombstones cover: no reader may see it.
static void own_tombstones_count_when_cleaning(void **state)
{
    (void)state;
    struct cell path = live(5, "old"), complex = {.column_id = 1,
                                                  .flags = CELL_COMPLEX_DELETION,
                                                  .timestamp = 6,
                                                  .local_deletion_s = 1};
    path.flags = CELL_HAS_PATH;
    path.path = bytes_str("p");
    struct cell cells[] = {complex, path, live(6, "other")};
    cells[2].column_id = 2;
    struct row_filter f = {.now_s = 10, .horizon_s = INT64_MIN, .live_only = true};
    for (int deleted = 0; deleted < 2; deleted++) {
        struct deletion d = deleted ? (struct deletion){6, 1} : DELETION_NONE;
        struct buf row = row_of(d, cells, 3), out = {0};
        bool empty, is_live;
        assert_int_equal(row_clean(buf_bytes(&row), &f, &out, &empty), OK);
        assert_int_equal(row_is_live(buf_bytes(&row), 10, &is_live), OK);
        assert_int_equal(empty, deleted);
        assert_int_equal(is_live, !deleted);
        if (!deleted) {
            struct row r;
            struct cell c;
            assert_int_equal(row_decode(buf_bytes(&out), &r), OK);
            struct cell_iter it = row_cells(&r);
            assert_true(cell_next(&it, &c));
            assert_int_equal(c.column_id, 2);
            assert_false(cell_next(&it, &c));
        }
        buf_free(&row);
        row = row_of(d, cells, 2);
        assert_int_equal(row_is_live(buf_bytes(&row), 10, &is_live), OK);
        assert_false(is_live);
        buf_free(&row);
        buf_free(&out);
    }
}

static bool keep_newer(const void *ctx, uint32_t column_id, int64_t timestamp)
{
    const int64_t *dropped_us = ctx;
    return column_id != 1 || timestamp > *dropped_us;
}

static void dropped_columns_go(void **state)
{
    (void)state;
    int64_t dropped_us = 5;
    struct cell cells[] = {live(5, "gone"), live(5, "stays")};
    cells[1].column_id = 2;
    struct row_filter f = {
        .now_s = 1, .horizon_s = INT64_MIN, .keep = keep_newer, .ctx = &dropped_us};
    struct buf row = row_of(DELETION_NONE, cells, 2), out = {0};
    struct row r;
    struct cell c;
    bool empty;
    assert_int_equal(row_clean(buf_bytes(&row), &f, &out, &empty), OK);
    assert_int_equal(row_decode(buf_bytes(&out), &r), OK);
    struct cell_iter it = row_cells(&r);
    assert_true(cell_next(&it, &c));
    assert_int_equal(c.column_id, 2);
    assert_false(cell_next(&it, &c));
    dropped_us = 4;
    out.n = 0;
    assert_int_equal(row_clean(buf_bytes(&row), &f, &out, &empty), OK);
    assert_true(bytes_equal(buf_bytes(&row), buf_bytes(&out)));
    buf_free(&row);
    buf_free(&out);
}

// An error leaves the output as it was, wherever the input is cut.
static void malformed_rows_leave_nothing(void **state)
{
    (void)state;
    struct cell cells[] = {live(5, "value"), live(6, "other")};
    cells[1].column_id = 9;
    struct buf a = row_of((struct deletion){1, 1}, cells, 2), b = row_of(DELETION_NONE, cells, 1);
    struct row_filter f = {.now_s = 1, .horizon_s = INT64_MIN};
    int refused = 0;
    for (size_t n = 1; n < a.n; n++) {
        uint8_t *cut = malloc(n);
        memcpy(cut, a.p, n);
        struct buf out = {0};
        bool empty;
        if (row_merge(bytes_of(cut, n), buf_bytes(&b), DELETION_NONE, &out, &empty) != OK) {
            assert_int_equal(out.n, 0);
            assert_int_equal(row_clean(bytes_of(cut, n), &f, &out, &empty), ERR_CORRUPT);
            assert_int_equal(out.n, 0);
            refused++;
        }
        free(cut);
        buf_free(&out);
    }
    assert_true(refused >= (int)a.n - 4); // but for the cuts between cells
    buf_free(&a);
    buf_free(&b);
}

// What is plain is what row_clean() would leave byte for byte, now and at any time; and nothing
// that it would change is.
static void plain_rows_are_what_cleaning_leaves(void **state)
{
    (void)state;
    struct prng r;
    prng_init(&r, 5);
    int plain = 0, others = 0;
    for (int round = 0; round < 4000; round++) {
        struct cell cells[3];
        size_t count = prng_below(&r, 4);
        for (size_t i = 0; i < count; i++) {
            unsigned kind = (unsigned)prng_below(&r, 8);
            cells[i] = kind == 0   ? tombstone(5, 7)
                       : kind == 1 ? expiring(5, 10, (int64_t)prng_below(&r, 20), "v")
                                   : live((int64_t)prng_below(&r, 9), "value");
            if (kind == 2) {
                cells[i].flags = CELL_HAS_PATH;
                cells[i].path = bytes_str("path");
            }
            if (kind == 3)
                cells[i].flags = CELL_COUNTER;
            if (kind >= 6) {
                cells[i].flags |= CELL_FORM;
                cells[i].form = bytes_str("f");
            }
            if (prng_below(&r, 40) == 0)
                cells[i].timestamp = TIMESTAMP_NONE;
            cells[i].column_id = (uint32_t)i * 300 + 1;
        }
        struct buf row =
            row_of(prng_below(&r, 8) ? DELETION_NONE : (struct deletion){3, 3}, cells, count);
        if (prng_below(&r, 4) == 0)
            row.n -= prng_below(&r, row.n);
        if (prng_below(&r, 4) == 0)
            row.p[prng_below(&r, row.n)] ^= (uint8_t)(1u << prng_below(&r, 8));
        uint8_t *exact = malloc(row.n);
        memcpy(exact, row.p, row.n);
        struct bytes body = bytes_of(exact, row.n);
        struct row_filter f = {
            .now_s = (int64_t)prng_below(&r, 20), .horizon_s = INT64_MIN, .live_only = true};
        struct buf out = {0};
        bool empty;
        err_t err = row_clean(body, &f, &out, &empty);
        if (row_is_plain(body, f.now_s)) {
            plain++;
            assert_int_equal(err, OK);
            assert_false(empty);
            assert_true(bytes_equal(body, buf_bytes(&out)));
        } else {
            others++;
            bool is_far = false; // a time that is not looked into
            for (size_t i = 0; i < count; i++)
                is_far |= cells[i].timestamp == TIMESTAMP_NONE;
            assert_true(err != OK || empty || is_far || !bytes_equal(body, buf_bytes(&out)));
        }
        free(exact);
        buf_free(&out);
        buf_free(&row);
    }
    assert_true(plain > 1000 && others > 1000);
}

// Whatever byte of a row is changed: if it still has the shape, the walk gives the same.
static void rows_of_a_shape_are_walked_alike(void **state)
{
    (void)state;
    const int64_t now_s = 1800000000, time = now_s * 1000000;
    int fitting = 0, others = 0;
    for (int64_t left_s = 1; left_s < 1 << 24; left_s *= 5) {
        struct cell cells[] = {expiring(time + 300, 1 << 25, now_s + left_s, "value"),
                               live(time, "other")};
        struct buf row = {0};
        struct row_builder b;
        struct plain_shape shape;
        cells[1].column_id = cells[0].column_id + 1;
        row_begin(&b, &row, time, (struct liveness){time, 1 << 25, now_s + left_s, NULL},
                  DELETION_NONE);
        row_put_cell(&b, &cells[0]);
        row_put_cell(&b, &cells[1]);
        assert_false(plain_shape_learn(&shape, buf_bytes(&row), now_s + left_s));
        assert_true(plain_shape_learn(&shape, buf_bytes(&row), now_s));
        for (size_t change = 0; change < row.n * 256; change++) {
            row.p[change / 256] ^= (uint8_t)change;
            shape.seen_n = 0;
            bool fits = plain_shape_fits(&shape, buf_bytes(&row), now_s);
            struct plain_walk w = plain_begin(buf_bytes(&row), now_s, NULL);
            for (size_t i = 0; fits && i < shape.count; i++) {
                struct plain_cell walked, known = plain_shape_cell(&shape, i, buf_bytes(&row));
                assert_true(plain_next(&w, &walked) && walked.column_id == known.column_id &&
                            walked.value.p == known.value.p && walked.value.n == known.value.n);
            }
            assert_true(!fits || (cur_ok(&w.cur) && cur_at_end(&w.cur)));
            ++*(fits ? &fitting : &others);
            row.p[change / 256] ^= (uint8_t)change;
        }
        buf_free(&row);
    }
    assert_true(fitting > 30000 && others > 30000);
}

// A row of few columns and times, so that many pairs of them are of one shape.
static void random_row(struct prng *r, struct buf *out)
{
    int64_t base = (int64_t)prng_below(r, 3);
    struct liveness marker = LIVENESS_NONE;
    if (prng_below(r, 4))
        marker.timestamp = base - (prng_below(r, 8) == 0);
    if (marker.timestamp != TIMESTAMP_NONE && prng_below(r, 8) == 0)
        marker = (struct liveness){base, 5, 50, NULL};
    struct deletion deletion = DELETION_NONE;
    if (prng_below(r, 8) == 0)
        deletion = (struct deletion){base - 1, 7};
    struct row_builder b;
    out->n = 0;
    row_begin(&b, out, base, marker, deletion);
    for (uint32_t id = 1; id <= 3; id++) {
        struct cell c = prng_below(r, 8)   ? live(base, prng_below(r, 2) ? "x" : "yz")
                        : prng_below(r, 2) ? tombstone(base, 9)
                                           : expiring(base, 5, 60, "e");
        c.column_id = id == 3 ? 300 : id;
        c.timestamp += prng_below(r, 12) == 0;
        if (prng_below(r, 4))
            row_put_cell(&b, &c);
    }
}

static void replacing_is_what_merging_makes(void **state)
{
    (void)state;
    struct prng r;
    prng_init(&r, 11);
    struct buf met = {0}, added = {0}, merged = {0};
    int replaced = 0;
    for (int i = 0; i < 200000; i++) {
        random_row(&r, &met);
        random_row(&r, &added);
        if (prng_below(&r, 50) == 0)
            added.n = prng_below(&r, added.n);
        bool empty = true;
        merged.n = 0;
        err_t err = row_merge(buf_bytes(&met), buf_bytes(&added), DELETION_NONE, &merged, &empty);
        bool alike = err == OK && !empty && bytes_equal(buf_bytes(&merged), buf_bytes(&added));
        if (row_replaces(buf_bytes(&met), buf_bytes(&added))) {
            assert_true(alike);
            replaced++;
        }
    }
    assert_true(replaced > 1000);
    struct cell older = live(1, "a"), newer = live(2, "longer");
    met.n = added.n = 0;
    struct row_builder b;
    row_begin(&b, &met, 1, (struct liveness){1, 0, LOCAL_DELETION_NEVER, NULL}, DELETION_NONE);
    row_put_cell(&b, &older);
    row_begin(&b, &added, 2, (struct liveness){2, 0, LOCAL_DELETION_NEVER, NULL}, DELETION_NONE);
    row_put_cell(&b, &newer);
    assert_true(row_replaces(buf_bytes(&met), buf_bytes(&added)));
    assert_false(row_replaces(buf_bytes(&added), buf_bytes(&met)));
    buf_free(&met);
    buf_free(&added);
    buf_free(&merged);
}

static void what_has_won_is_bounded(void **state)
{
    (void)state;
    enum { CELLS = 200 };
    struct cell met[CELLS], added[CELLS];
    for (uint32_t i = 0; i < CELLS; i++) {
        met[i] = live(9, "a value of some bytes that has won");
        added[i] = live(5, "one that has lost");
        met[i].column_id = added[i].column_id = i + 1;
    }
    struct buf a = row_of(DELETION_NONE, met, CELLS), b = row_of(DELETION_NONE, added, CELLS);
    struct buf won = {0};
    struct row_loss loss;
    assert_false(row_conflicts(buf_bytes(&a), buf_bytes(&a), &loss, &won));
    assert_int_equal(won.n, 0);
    assert_true(row_conflicts(buf_bytes(&a), buf_bytes(&b), &loss, &won));
    assert_in_range(won.n, LOSS_VALUE_BYTES_MAX, 3 * LOSS_VALUE_BYTES_MAX);
    buf_free(&a);
    buf_free(&b);
    buf_free(&won);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(cells_tie_as_in_cassandra),
        cmocka_unit_test(markers_tie_as_in_cassandra),
        cmocka_unit_test(covering_alone_is_applied),
        cmocka_unit_test(counters_merge_entry_by_entry),
        cmocka_unit_test(own_tombstones_count_when_cleaning),
        cmocka_unit_test(dropped_columns_go),
        cmocka_unit_test(malformed_rows_leave_nothing),
        cmocka_unit_test(plain_rows_are_what_cleaning_leaves),
        cmocka_unit_test(rows_of_a_shape_are_walked_alike),
        cmocka_unit_test(replacing_is_what_merging_makes),
        cmocka_unit_test(what_has_won_is_bounded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
