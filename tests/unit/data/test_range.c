// Range tombstones against an array with one deletion for each position; and that runs stay
// maximal.
#include "cql/base/prng.h"
#include "cql/data/reconcile.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { POSITIONS = 6000 };

// Bounds of two or three bytes, ascending with the position: positions between keys as well as at
// them.
static struct bytes bound(int position, uint8_t *room)
{
    store_be16(room, (uint16_t)(position / 2));
    room[2] = 7;
    return bytes_of(room, position % 2 ? 3 : 2);
}

static bool equal(struct deletion a, struct deletion b)
{
    return a.timestamp == b.timestamp && a.local_deletion_s == b.local_deletion_s;
}

struct model {
    struct prng random;
    int positions;
    struct deletion naive[POSITIONS];
    struct range_list list;
};

// A walk between two bounds gives what a look at all runs does.
static void check_walks(struct model *m, const struct range_tombstone *const *all, size_t count)
{
    uint8_t a[3], b[3];
    int from = (int)prng_below(&m->random, (uint64_t)m->positions);
    int to = from + 1 + (int)prng_below(&m->random, (uint64_t)(m->positions - from));
    struct bytes lower = bound(from, a), upper = bound(to, b);
    for (int reversed = 0; reversed < 2; reversed++) {
        struct range_walk w = range_walk_between(&m->list, lower, upper, reversed);
        for (size_t i = 0; i < count; i++) {
            const struct range_tombstone *t = all[reversed ? count - 1 - i : i];
            if (bytes_compare(t->upper, lower) > 0 && bytes_compare(t->lower, upper) < 0)
                assert_ptr_equal(range_walk_next(&w), t);
        }
        assert_null(range_walk_next(&w));
    }
}

static void check(struct model *m)
{
    static const struct range_tombstone *all[POSITIONS];
    uint8_t room[3];
    size_t count = 0;
    for (int i = 0; i < m->positions; i++)
        assert_true(equal(range_list_at(&m->list, bound(i, room)), m->naive[i]));
    struct range_walk w = range_walk_all(&m->list);
    for (const struct range_tombstone *t; (t = range_walk_next(&w)); all[count++] = t) {
        assert_true(bytes_compare(t->lower, t->upper) < 0);
        if (count == 0)
            continue;
        int c = bytes_compare(all[count - 1]->upper, t->lower);
        assert_true(c < 0 || (c == 0 && !equal(all[count - 1]->deletion, t->deletion)));
    }
    assert_int_equal(count, m->list.count);
    for (int i = 0; i < 4; i++)
        check_walks(m, all, count);
}

static void add(struct model *m, struct arena *arena, int wide)
{
    uint8_t a[3], b[3];
    int from = (int)prng_below(&m->random, (uint64_t)m->positions);
    int to = from + (int)prng_below(&m->random, (uint64_t)wide); // empty ones too
    if (to >= m->positions)
        to = m->positions - 1;
    struct deletion d = {(int64_t)prng_below(&m->random, 5) - 2,
                         (int64_t)prng_below(&m->random, 3)};
    range_list_add(&m->list, arena, (struct range_tombstone){bound(from, a), bound(to, b), d});
    memset(a, 0, sizeof a); // the list has copies
    memset(b, 0, sizeof b);
    for (int i = from; i < to; i++)
        m->naive[i] = deletion_max(m->naive[i], d);
}

static void cover(struct model *m)
{
    struct deletion over = {(int64_t)prng_below(&m->random, 6) - 2, 1};
    range_list_cover(&m->list, over);
    for (int i = 0; i < m->positions; i++)
        if (!deletion_supersedes(m->naive[i], over))
            m->naive[i] = DELETION_NONE;
}

// Every tenth list is of many blocks, over which a wide range is laid now and then.
static void lists_are_the_pointwise_maximum(void **state)
{
    (void)state;
    static struct model m;
    prng_init(&m.random, 4);
    for (int round = 0; round < 300; round++) {
        bool large = round % 10 == 0;
        struct arena arena;
        arena_init(&arena, 0);
        m.positions = large ? POSITIONS : 200;
        m.list = (struct range_list){0};
        for (int i = 0; i < m.positions; i++)
            m.naive[i] = DELETION_NONE;
        int wide = large ? 4 : 1 + (int)prng_below(&m.random, 200);
        for (int half = 0; half < 2; half++) {
            int count = large ? 3000 : 1 + (int)prng_below(&m.random, 120);
            for (int n = 1; n <= count; n++) {
                add(&m, &arena, n % 500 ? wide : POSITIONS / 2);
                if (n % (large ? 500 : 16) == 0 || n == count)
                    check(&m);
            }
            cover(&m);
            check(&m);
        }
        arena_free(&arena);
    }
}

// Work is counted as the runs that are elsewhere in memory after an addition.
static void an_addition_moves_one_block(void **state)
{
    (void)state;
    enum { RUNS = POSITIONS / 2 };
    static const struct range_tombstone *was[RUNS];
    struct arena arena;
    struct range_list l = {0};
    arena_init(&arena, 0);
    for (int first = RUNS - 1; first >= 0; first--) {
        uint8_t a[3], b[3];
        int moved = 0;
        range_list_add(
            &l, &arena,
            (struct range_tombstone){bound(2 * first, a), bound(2 * first + 1, b), {1, 1}});
        struct range_walk w = range_walk_all(&l);
        for (int i = first; i < RUNS; i++) {
            const struct range_tombstone *t = range_walk_next(&w);
            moved += t != was[i];
            was[i] = t;
        }
        assert_in_range(moved, 1, 257);
    }
    assert_true(arena_bytes(&arena) < RUNS * 160);
    arena_free(&arena);
}

static void whole_partition_and_repeats(void **state)
{
    (void)state;
    struct arena arena;
    arena_init(&arena, 0);
    struct range_list l = {0};
    struct deletion d = {5, 5};
    struct range_tombstone all = {bytes_of("", 0), bytes_of("\xff", 1), d};
    assert_true(deletion_is_none(range_list_at(&l, bytes_str("x"))));
    range_list_add(&l, &arena, all);
    size_t bytes = arena_bytes(&arena);
    range_list_add(&l, &arena, all);
    range_list_add(&l, &arena, (struct range_tombstone){bytes_str("a"), bytes_str("b"), {4, 9}});
    assert_int_equal(arena_bytes(&arena), bytes);
    assert_int_equal(l.count, 1);
    assert_true(equal(range_list_at(&l, bytes_of("", 0)), d));
    assert_true(equal(range_list_at(&l, bytes_str("\xfe\xff")), d));
    range_list_add(&l, &arena,
                   (struct range_tombstone){bytes_str("a"), bytes_str("b"), DELETION_NONE});
    assert_int_equal(l.count, 1);
    arena_free(&arena);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(lists_are_the_pointwise_maximum),
        cmocka_unit_test(an_addition_moves_one_block),
        cmocka_unit_test(whole_partition_and_repeats),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
