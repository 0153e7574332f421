/* What repair sees of a level: sums, entries, rows; that they do not depend on how they are asked
 * for; damage. */
/* Tiers: rest, and long with sanitizers. */
#include "tests/unit/storage/fixture.h"

#include "storage/level/level.h"
#include "storage/repair_view.h"

static struct tree_sum sum_of(struct node *n, const struct table *t, struct token after,
                              struct token to, int64_t horizon_s, uint64_t work_max)
{
    struct tree_position pos = {0};
    struct tree_sum sum = {0};
    struct token bounds[2] = {after, to};
    for (bool more = true; more;)
        check_ok(store_tree_sums(n->store, t, bounds, 1, horizon_s, 7, work_max, &pos, &sum, &more),
                 NULL, "sums");
    tree_position_free(&pos);
    return sum;
}

static struct tree_sum sum_all(struct node *n, const struct table *t, int64_t horizon_s)
{
    return sum_of(n, t, TOKEN_MIN, TOKEN_MAX, horizon_s, UINT64_MAX);
}

static void entries_of(struct node *n, const struct table *t, int64_t horizon_s, size_t bytes_max,
                       struct buf *out)
{
    struct tree_position pos = {0};
    for (bool more = true; more;)
        check_ok(store_tree_entries(n->store, t, TOKEN_MIN, TOKEN_MAX, horizon_s, ALL_ENTRIES, 7,
                                    bytes_max, &pos, out, &more),
                 NULL, "entries");
    tree_position_free(&pos);
}

static void assert_sums_equal(struct tree_sum a, struct tree_sum b)
{
    assert_int_equal(a.low, b.low);
    assert_int_equal(a.high, b.high);
}

static struct bytes key_of(struct node *n, int i)
{
    struct bytes b = arena_printf(&n->arena, "key%d", i);
    if (i % 7 == 3) { /* longer than LMDB takes */
        uint8_t *p = arena_alloc(&n->arena, 700);
        memset(p, 'k', 700);
        memcpy(p + 600, b.p, b.n);
        b = bytes_of(p, 700);
    }
    return b;
}

static void fill(struct node *n, const struct table *t)
{
    for (int i = 0; i < 60; i++) {
        struct buf ops = {0};
        struct bytes pk = key_of(n, i);
        for (int k = 0; k < i % 5; k++)
            op_simple_row(&ops, t, key_of(n, k), 100 + k, bytes_str("value"));
        if (i % 4 == 1)
            op_put_partition_deletion(&ops, (struct deletion){50, 1700000000 + i * 100});
        if (i % 4 == 2)
            op_put_range_tombstone(&ops, key_of(n, 1), key_of(n, 2),
                                   (struct deletion){60, 1700000000 + i * 100});
        check_ok(node_write(n, t, pk, &ops), NULL, "write");
        buf_free(&ops);
    }
    node_flush(n);
}

static void test_pieces(void **state)
{
    (void)state;
    struct node n;
    node_init(&n, 8 << 20);
    const struct table *t = node_table(&n, "t", NULL, NULL);
    fill(&n, t);
    struct tree_sum all = sum_all(&n, t, INT64_MIN);
    assert_false(tree_sum_is_zero(all));
    assert_sums_equal(all, sum_of(&n, t, TOKEN_MIN, TOKEN_MAX, INT64_MIN, 1));
    struct tree_sum halves = sum_of(&n, t, TOKEN_MIN, (struct token){12345}, INT64_MIN, 3);
    tree_sum_add(&halves, sum_of(&n, t, (struct token){12345}, TOKEN_MAX, INT64_MIN, 1000));
    assert_sums_equal(all, halves);
    assert_false(tree_sum_equal(all, sum_all(&n, t, 1700004000)));
    /* Several ranges a call. */
    struct token bounds[] = {TOKEN_MIN, {-4000000000000000000}, {5}, TOKEN_MAX};
    struct tree_sum sums[3] = {0};
    struct tree_position pos = {0};
    for (bool more = true; more;)
        check_ok(store_tree_sums(n.store, t, bounds, 3, INT64_MIN, 7, 10, &pos, sums, &more), NULL,
                 "sums");
    tree_position_free(&pos);
    tree_sum_add(&sums[0], sums[1]);
    tree_sum_add(&sums[0], sums[2]);
    assert_sums_equal(all, sums[0]);
    node_free(&n);
}

static size_t count_entries(struct bytes b, size_t *damaged)
{
    struct tree_entry_iter it = {.cur = cur_of(b)};
    struct tree_entry e;
    size_t count = 0;
    while (tree_entry_next(&it, &e)) {
        count++;
        *damaged += e.damaged;
    }
    assert_false(it.cur.bad);
    return count;
}

static void test_entries(void **state)
{
    (void)state;
    struct node n;
    node_init(&n, 8 << 20);
    const struct table *t = node_table(&n, "t", NULL, NULL);
    fill(&n, t);
    struct buf all = {0}, pieces = {0};
    size_t damaged = 0;
    entries_of(&n, t, INT64_MIN, SIZE_MAX, &all);
    entries_of(&n, t, INT64_MIN, 1, &pieces);
    assert_int_equal(count_entries(buf_bytes(&all), &damaged), 60 / 5 * 10 + 15 + 15);
    assert_int_equal(count_entries(buf_bytes(&pieces), &damaged), 60 / 5 * 10 + 15 + 15);
    struct tree_entry_iter a = {.cur = cur_of(buf_bytes(&all))},
                           b = {.cur = cur_of(buf_bytes(&pieces))};
    struct tree_entry x, y;
    while (tree_entry_next(&a, &x)) {
        assert_true(tree_entry_next(&b, &y));
        assert_int_equal(tree_entry_compare(&x, &y), 0);
        assert_int_equal(x.hash, y.hash);
    }
    /* Behind a horizon tombstones do not count. */
    pieces.n = 0;
    entries_of(&n, t, INT64_MAX, 1000, &pieces);
    assert_int_equal(count_entries(buf_bytes(&pieces), &damaged), 60 / 5 * 10);
    /* Any cut or flipped byte is told or gives other entries, and never reads beyond. */
    for (size_t i = 0; i < all.n; i += 3) {
        struct buf copy = {0};
        buf_put(&copy, all.p, all.n);
        copy.p[i] ^= 0x55;
        struct tree_entry_iter it = {.cur = cur_of(buf_bytes(&copy))};
        while (tree_entry_next(&it, &x))
            ;
        buf_free(&copy);
        struct bytes cut = bytes_of(all.p, i);
        it = (struct tree_entry_iter){.cur = cur_of(cut)};
        while (tree_entry_next(&it, &x))
            ;
    }
    assert_int_equal(damaged, 0);
    buf_free(&all);
    buf_free(&pieces);
    node_free(&n);
}

/* Another node that is given all rows of the first has the same sums. */
static void test_rows(void **state)
{
    (void)state;
    struct node n, m;
    node_init(&n, 8 << 20);
    node_init(&m, 8 << 20);
    const struct table *t = node_table(&n, "t", NULL, NULL), *u = node_table(&m, "t", NULL, NULL);
    fill(&n, t);
    struct buf all = {0}, ops = {0};
    int64_t horizon_s = 1700004000;
    entries_of(&n, t, horizon_s, SIZE_MAX, &all);
    struct tree_entry_iter it = {.cur = cur_of(buf_bytes(&all))};
    struct tree_entry e;
    while (tree_entry_next(&it, &e)) {
        size_t done;
        ops.n = 0;
        check_ok(store_tree_rows(n.store, t, &e, 1, horizon_s, 1, &ops, &done), NULL, "rows");
        assert_int_equal(done, 1);
        assert_true(ops.n > 1);
        check_ok(node_write(&m, u, e.pk, &ops), NULL, "write");
    }
    node_flush(&m);
    assert_sums_equal(sum_all(&n, t, horizon_s), sum_all(&m, u, horizon_s));
    assert_false(tree_sum_equal(sum_all(&n, t, INT64_MIN), sum_all(&m, u, INT64_MIN)));
    /* What is not there. */
    struct tree_entry none[2] = {{.token = token_of_key(bytes_str("none")),
                                  .pk = bytes_str("none"),
                                  .kind = LEVEL_ROW,
                                  .ck = bytes_str("a")},
                                 {.token = token_of_key(bytes_str("none")),
                                  .pk = bytes_str("none"),
                                  .kind = LEVEL_ROW,
                                  .ck = bytes_str("b")}};
    size_t done;
    ops.n = 0;
    check_ok(store_tree_rows(n.store, t, none, 2, horizon_s, SIZE_MAX, &ops, &done), NULL, "rows");
    assert_int_equal(done, 2);
    assert_int_equal(ops.n, 2);
    assert_int_equal(ops.p[0] | ops.p[1], OP_END);
    buf_free(&all);
    buf_free(&ops);
    node_free(&n);
    node_free(&m);
}

/* All of it, in pieces of any size, is the same in another store. */
static void test_mutations(void **state)
{
    (void)state;
    struct node n;
    node_init(&n, 8 << 20);
    const struct table *t = node_table(&n, "t", NULL, NULL);
    fill(&n, t);
    int64_t horizon_s = 1700004000;
    for (size_t bytes_max = 1; bytes_max < 100000; bytes_max *= 40) {
        struct node m;
        node_init(&m, 8 << 20);
        const struct table *u = node_table(&m, "t", NULL, NULL);
        struct tree_position pos = {0};
        struct buf out = {0}, all = {0};
        size_t rows = 0, entries = 0, damaged;
        for (bool more = true; more;) {
            out.n = 0;
            check_ok(store_tree_stream(n.store, t, TOKEN_MIN, TOKEN_MAX, horizon_s, n.now.wall,
                                       (struct stream_receiver){0}, bytes_max, &pos, &out, &rows,
                                       &more),
                     NULL, "mutations");
            for (struct cur c = cur_of(buf_bytes(&out)); !cur_at_end(&c);) {
                struct bytes one = cur_take(&c, cur_be32(&c));
                struct mutation x;
                struct buf ops = {0};
                check_ok(mutation_validate(one), NULL, "a valid mutation");
                check_ok(mutation_decode(one, &x), NULL, "its head");
                assert_true(x.ops.n > 0);
                buf_put_bytes(&ops, x.ops);
                check_ok(node_write(&m, u, x.pk, &ops), NULL, "write");
                buf_free(&ops);
            }
        }
        node_flush(&m);
        assert_sums_equal(sum_all(&n, t, horizon_s), sum_all(&m, u, horizon_s));
        entries_of(&n, t, horizon_s, SIZE_MAX, &all);
        entries = count_entries(buf_bytes(&all), &damaged);
        assert_int_equal(rows, entries);
        tree_position_free(&pos);
        buf_free(&out);
        buf_free(&all);
        node_free(&m);
    }
    node_free(&n);
}

/* --- Damage ----------------------------------------------------------------------------------- */

/* What a session does: rows that differ are written from the good node, then marks of damage are
 * taken off. */
static void repair(struct node *n, struct node *good, const struct table *t, const struct table *u)
{
    struct buf ours = {0}, theirs = {0}, ops = {0};
    entries_of(n, t, INT64_MIN, SIZE_MAX, &ours);
    entries_of(good, u, INT64_MIN, SIZE_MAX, &theirs);
    struct tree_entry_iter a = {.cur = cur_of(buf_bytes(&ours))},
                           b = {.cur = cur_of(buf_bytes(&theirs))};
    struct tree_entry x = {0}, y = {0}, damaged[64];
    size_t damaged_count = 0, done;
    bool has_x = tree_entry_next(&a, &x), has_y = tree_entry_next(&b, &y);
    while (has_x || has_y) {
        int c = !has_x ? 1 : !has_y ? -1 : tree_entry_compare(&x, &y);
        if (c <= 0 && x.damaged) {
            assert_true(damaged_count < 64);
            damaged[damaged_count++] = x;
        }
        if (c > 0 || (c == 0 && (x.damaged || x.hash != y.hash))) {
            ops.n = 0;
            check_ok(store_tree_rows(good->store, u, &y, 1, INT64_MIN, 1, &ops, &done), NULL,
                     "rows");
            check_ok(node_write(n, t, y.pk, &ops), NULL, "write");
        }
        if (c <= 0)
            has_x = tree_entry_next(&a, &x);
        if (c >= 0)
            has_y = tree_entry_next(&b, &y);
    }
    assert_false(a.cur.bad || b.cur.bad);
    node_sync(n);
    check_ok(store_heal(n->store, t, damaged, damaged_count), NULL, "heal");
    node_flush(n);
    buf_free(&ours);
    buf_free(&theirs);
    buf_free(&ops);
}

static void fill_small(struct node *n, const struct table *t)
{
    struct buf ops = {0};
    uint8_t long_key[900];
    memset(long_key, 'z', sizeof long_key);
    for (int i = 0; i < 3; i++)
        op_simple_row(&ops, t, key_of(n, i), 10, bytes_str("value"));
    for (size_t i = 0; i < 3; i++)
        op_simple_row(&ops, t, bytes_of(long_key, 700 + i), 10, bytes_str("long"));
    op_put_range_tombstone(&ops, key_of(n, 4), key_of(n, 5),
                           (struct deletion){5, wall_s(n->now.wall)});
    op_put_partition_deletion(&ops, (struct deletion){1, wall_s(n->now.wall)});
    check_ok(node_write(n, t, bytes_str("p"), &ops), NULL, "write");
    ops.n = 0;
    op_simple_row(&ops, t, key_of(n, 1), 10, bytes_str("value"));
    check_ok(node_write(n, t, bytes_of(long_key, 400), &ops), NULL, "write");
    check_ok(node_write(n, t, bytes_str("q"), &ops), NULL, "write");
    node_flush(n);
    buf_free(&ops);
}

/* More of the same keys, newer. */
static void write_more(struct node *n, const struct table *t)
{
    struct buf ops = {0};
    uint8_t long_key[900];
    memset(long_key, 'z', sizeof long_key);
    op_simple_row(&ops, t, key_of(n, 1), 20, bytes_str("newer"));
    op_simple_row(&ops, t, bytes_of(long_key, 701), 20, bytes_str("newer"));
    op_put_range_tombstone(&ops, key_of(n, 4), key_of(n, 6),
                           (struct deletion){20, wall_s(n->now.wall)});
    check_ok(node_write(n, t, bytes_str("p"), &ops), NULL, "write");
    check_ok(node_write(n, t, bytes_of(long_key, 400), &ops), NULL, "write");
    node_flush(n);
    buf_free(&ops);
}

/* Deletes all that write_more() wrote, without naming any row. Then a write arrives late, which
 * these deletions cover too. */
static void delete_more(struct node *n, const struct table *t)
{
    struct deletion d = {30, wall_s(n->now.wall)};
    struct buf ops = {0};
    uint8_t long_key[400];
    memset(long_key, 'z', sizeof long_key);
    op_put_range_tombstone(&ops, key_of(n, 0), bytes_str("\xff"), d);
    check_ok(node_write(n, t, bytes_str("p"), &ops), NULL, "write");
    ops.n = 0;
    op_put_partition_deletion(&ops, d);
    check_ok(node_write(n, t, bytes_of(long_key, sizeof long_key), &ops), NULL, "write");
    node_flush(n);
    ops.n = 0;
    op_simple_row(&ops, t, key_of(n, 7), 25, bytes_str("late"));
    check_ok(node_write(n, t, bytes_str("p"), &ops), NULL, "write");
    check_ok(node_write(n, t, bytes_of(long_key, sizeof long_key), &ops), NULL, "write");
    node_flush(n);
    buf_free(&ops);
}

#define FORM_SMALL_BLOCKS ((struct form){"NoopCompressor", 64, OLD_NONE})

/* What happens between the damage and its repair. MARKS: a release without blocks has met the
 * damage, so it makes no hole. */
enum { CHECKS = 1, WRITES = 2, DELETES = 4, MARKS = 8 };

static void run_damage(struct form form, unsigned steps)
{
    bool checks = steps & CHECKS, writes = steps & WRITES;
    for (size_t at = 0;; at++) {
        struct node n, m;
        bool has_blocks = form.leaves != OLD_VALUES, makes_hole = !(steps & MARKS);
        node_init_as(&n, 8 << 20, form);
        node_init(&m, 8 << 20);
        const struct table *t = node_table(&n, "t", NULL, NULL),
                           *u = node_table(&m, "t", NULL, NULL);
        fill_small(&n, t);
        fill_small(&m, u);
        bool flipped = has_blocks ? at < 60 && node_flip_byte(&n, 1, 23 * at)
                                  : node_spoil(&n, 1, at, makes_hole ? FLIP_VALUE : MARK_VALUE);
        /* Only who looks at the bytes finds it. */
        assert_sums_equal(sum_all(&n, t, INT64_MIN), sum_all(&m, u, INT64_MIN));
        if (writes) {
            write_more(&n, t);
            write_more(&m, u);
        }
        if (checks && flipped) {
            struct check_result r = node_check(&n, t);
            assert_true(r.damaged > 0);
            assert_true(makes_hole || r.leaves_wrong <= 1);
            /* All that a hole had may have been written again. */
            assert_true((makes_hole && writes) ||
                        !tree_sum_equal(sum_all(&n, t, INT64_MIN), sum_all(&m, u, INT64_MIN)));
            assert_int_equal(node_check(&n, t).leaves_wrong, 0);
        }
        if (steps & DELETES) {
            delete_more(&n, t);
            delete_more(&m, u);
        }
        for (int round = 0; round < 2 + makes_hole; round++)
            repair(&n, &m, t, u);
        if (store_has_holes(n.store, t)) {
            assert_true(store_holes(n.store, t).lost > 0 && node_check(&n, t).damaged > 0);
            check_ok(store_close_holes(n.store, t), NULL, "close");
        }
        struct check_result r = node_check(&n, t);
        if (r.damaged || r.leaves_wrong)
            fail_msg("value %zu: %d damaged, %d leaves wrong", at, (int)r.damaged,
                     (int)r.leaves_wrong);
        assert_sums_equal(sum_all(&n, t, INT64_MIN), sum_all(&m, u, INT64_MIN));
        struct read_command cmd = {.table = t,
                                   .now_s = wall_s(n.now.wall),
                                   .slices = &slice_all,
                                   .slices_count = 1,
                                   .is_range = true,
                                   .start = TOKEN_MIN,
                                   .end = TOKEN_MAX};
        struct buf a = {0}, b = {0};
        check_ok(node_read(&n, &cmd, 100, &a), NULL, "read");
        cmd.table = u;
        check_ok(node_read(&m, &cmd, 100, &b), NULL, "read");
        assert_int_equal(count_rows(buf_bytes(&a)), count_rows(buf_bytes(&b)));
        buf_free(&a);
        buf_free(&b);
        node_free(&n);
        node_free(&m);
        if (!flipped) {
            assert_true(at > 8);
            break;
        }
    }
}

/* Nothing that cannot be read is passed over. */
static void test_mutations_of_damage(void **state)
{
    (void)state;
    for (size_t at = 0; at < 24; at++) {
        struct node n;
        node_init_as(&n, 8 << 20, at < 12 ? FORM_VALUES : FORM_BLOCKS);
        const struct table *t = node_table(&n, "t", NULL, NULL);
        fill(&n, t);
        assert_true(at < 12 ? node_flip(&n, 1, at) : node_flip_byte(&n, 1, (at - 12) * 19));
        struct tree_position pos = {0};
        struct buf out = {0};
        size_t rows = 0;
        bool more;
        assert_int_equal(store_tree_stream(n.store, t, TOKEN_MIN, TOKEN_MAX, INT64_MIN, n.now.wall,
                                           (struct stream_receiver){.shards = 1}, SIZE_MAX, &pos,
                                           &out, &rows, &more),
                         ERR_CORRUPT);
        tree_position_free(&pos);
        buf_free(&out);
        node_free(&n);
    }
}

static void test_damage(void **state)
{
    (void)state;
    for (unsigned marks = 0; marks <= MARKS; marks += MARKS) {
        run_damage(FORM_VALUES, marks | CHECKS);
        run_damage(FORM_VALUES, marks | CHECKS | WRITES);
        run_damage(FORM_VALUES, marks | WRITES);
    }
    run_damage(FORM_SMALL_BLOCKS, CHECKS);
    run_damage(FORM_SMALL_BLOCKS, CHECKS | WRITES);
}

/* Damaged entries and holes collect writes, which must not come back if they are deleted. */
static void test_deletions_reach_what_damage_has_collected(void **state)
{
    (void)state;
    for (unsigned marks = 0; marks <= MARKS; marks += MARKS) {
        run_damage(FORM_VALUES, marks | WRITES | DELETES);
        run_damage(FORM_VALUES, marks | CHECKS | DELETES);
    }
    run_damage(FORM_SMALL_BLOCKS, WRITES | DELETES);
    run_damage(FORM_SMALL_BLOCKS, CHECKS | DELETES);
}

static void delete_range(struct node *n, const struct table *t, const char *lower,
                         const char *upper)
{
    struct buf ops = {0};
    op_put_range_tombstone(&ops, bytes_str(lower), bytes_str(upper),
                           (struct deletion){60, 1700000000});
    check_ok(node_write(n, t, bytes_str("pk"), &ops), NULL, "write");
    buf_free(&ops);
    node_flush(n);
}

/* Lists [c, d) and [e, f) with a flush of another range between them. Returns whether the rest of
 * the list has [e, f), or an entry that makes the session compare again. */
static bool lists_the_rest(const char *lower, const char *upper, bool *reports_change)
{
    enum { SALT = 7 };
    struct node n;
    struct tree_position pos = {0};
    struct buf out = {0};
    struct tree_entry e;
    bool more = true, has_rest = false;
    node_init(&n, 8 << 20);
    const struct table *t = node_table(&n, "t", NULL, NULL);
    delete_range(&n, t, "c", "d");
    delete_range(&n, t, "e", "f");
    *reports_change = false;
    for (int call = 0; more; call++) {
        if (call == 1)
            delete_range(&n, t, lower, upper);
        out.n = 0;
        check_ok(store_tree_entries(n.store, t, TOKEN_MIN, TOKEN_MAX, INT64_MIN, ALL_ENTRIES, SALT,
                                    1, &pos, &out, &more),
                 NULL, "entries");
        for (struct tree_entry_iter it = {.cur = cur_of(buf_bytes(&out))};
             tree_entry_next(&it, &e);) {
            has_rest |= bytes_equal_str(e.ck, "e");
            *reports_change |= e.hash == SALT;
        }
    }
    tree_position_free(&pos);
    buf_free(&out);
    node_free(&n);
    return has_rest;
}

static void test_a_list_reports_range_tombstones_that_merge_between_chunks(void **state)
{
    (void)state;
    bool reports_change;
    assert_true(lists_the_rest("x", "y", &reports_change));
    assert_false(reports_change);
    assert_false(lists_the_rest("d", "e", &reports_change));
    assert_true(reports_change);
    assert_false(lists_the_rest("a", "e", &reports_change));
    assert_true(reports_change);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_pieces),
        cmocka_unit_test(test_entries),
        cmocka_unit_test(test_a_list_reports_range_tombstones_that_merge_between_chunks),
        cmocka_unit_test(test_rows),
        cmocka_unit_test(test_mutations),
        cmocka_unit_test(test_mutations_of_damage),
        cmocka_unit_test(test_damage),
        cmocka_unit_test(test_deletions_reach_what_damage_has_collected)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
