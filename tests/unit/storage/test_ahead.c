/* Asking ahead changes no answer, and a read of one row does its work once. */
/* Tiers: quick, and rest with sanitizers. */
#include "tests/unit/storage/fixture.h"

#include "storage/ahead.h"
#include "tests/wrap.h"

enum { KEYS = 3200, AT_ONCE = 20, WIDE_ROWS = 400 };

static size_t seeks, pieces;

WRAPS(kv_seek);
err_t __wrap_kv_seek(struct kv_cursor *c, struct bytes key, struct bytes *key_out,
                     struct bytes *value_out)
{
    seeks++;
    return __real_kv_seek(c, key, key_out, value_out);
}

WRAPS(piece_check);
bool __wrap_piece_check(struct bytes stored, struct bytes bound, struct packed *out)
{
    pieces++;
    return __real_piece_check(stored, bound, out);
}

static struct bytes key_of(struct node *n, uint64_t number)
{
    return arena_printf(&n->arena, "key %u", (unsigned)number);
}

static struct bytes row_of(struct node *n, uint64_t number)
{
    return arena_printf(&n->arena, "%04u", (unsigned)number);
}

/* Every 64th partition goes on over several blocks; every 10th is not there. */
static uint64_t rows_of(uint64_t key)
{
    return key % 10 == 9 ? 0 : key % 64 ? 1 : WIDE_ROWS;
}

static struct bytes value_of(struct node *n, const struct table *t, uint64_t key, uint64_t row,
                             int64_t version)
{
    return arena_printf(&n->arena, "<%u of %u in %u, version %u>", (unsigned)row, (unsigned)key,
                        t->slot, (unsigned)version);
}

static void fill(struct node *n, const struct table *t, int64_t version)
{
    for (uint64_t key = 0; key < KEYS; key++)
        for (uint64_t row = 0; row < rows_of(key); row++)
            put_simple(n, t, key_of(n, key), row_of(n, row), version,
                       value_of(n, t, key, row, version));
}

/* Reads a partition from some row on. */
static void check_read(struct node *n, const struct table *t, uint64_t key, uint64_t row,
                       int64_t version)
{
    struct bytes pk = key_of(n, key), value = value_of(n, t, key, row, version);
    struct slice slice = {row_of(n, row), slice_all.upper};
    struct read_command c = {
        .table = t, .keys = &pk, .keys_count = 1, .slices = &slice, .slices_count = 1};
    struct buf out = {0};
    check_ok(node_read(n, &c, 1000, &out), NULL, "read");
    assert_int_equal(count_rows(buf_bytes(&out)), rows_of(key) - row);
    assert_true(rows_of(key) == 0 || memmem(out.p, out.n, value.p, value.n));
    buf_free(&out);
}

/* Returns for how many of the keys a block was found. The reads may begin at other rows. */
static size_t ask(struct node *n, const struct table *t, const uint64_t keys[AT_ONCE])
{
    struct store_ahead all[AT_ONCE];
    size_t count = 0, blocks = 0;
    for (size_t i = 0; i < AT_ONCE; i++)
        count +=
            store_ahead_read(n->store, t, key_of(n, keys[i]),
                             i % 3 ? row_of(n, i * WIDE_ROWS / AT_ONCE) : BYTES_NULL, &all[count]);
    store_ahead_run(all, count);
    for (size_t i = 0; i < count; i++)
        blocks += all[i].block.n != 0;
    return blocks;
}

static void check_reads(struct node *n, const struct table *const t[2], int64_t version)
{
    struct prng r;
    size_t blocks = 0;
    prng_init(&r, (uint64_t)version);
    for (int round = 0; round < 40; round++) {
        uint64_t keys[AT_ONCE];
        for (size_t i = 0; i < AT_ONCE; i++)
            keys[i] = i % 4 ? prng_below(&r, KEYS) : 64 * prng_below(&r, KEYS / 64);
        blocks += ask(n, t[round % 2], keys);
        for (size_t i = 0; i < AT_ONCE; i++)
            check_read(n, t[prng_below(&r, 2)], keys[i],
                       rows_of(keys[i]) ? prng_below(&r, rows_of(keys[i])) : 0, version);
    }
    assert_true(blocks > 30 * AT_ONCE);
}

static void check_form(struct form form)
{
    struct node n;
    uint64_t keys[AT_ONCE];
    node_init_as(&n, 256 << 20, form);
    node_table(&n, "a", NULL, NULL);
    node_table(&n, "b", NULL, NULL);
    const struct table *t[2] = {node_find(&n, "a"), node_find(&n, "b")};
    fill(&n, t[0], 1);
    fill(&n, t[1], 1);
    node_flush(&n);
    store_make_old(n.store, form.leaves);
    check_reads(&n, t, 1);
    fill(&n, t[0], 2);
    fill(&n, t[1], 2);
    check_reads(&n, t, 2);
    /* What was found in one snapshot is not taken for the next. */
    for (size_t i = 0; i < AT_ONCE; i++)
        keys[i] = i;
    assert_true(ask(&n, t[0], keys) > 0);
    node_flush(&n);
    for (size_t i = 0; i < AT_ONCE; i++)
        check_read(&n, t[0], i, 0, 2);
    node_free(&n);
}

static void test_reads(void **state)
{
    (void)state;
    check_form(FORM_PLAIN);
    check_form(FORM_VALUES);
}

/* Also the last row of a piece, and one far from the start of its partition. */
static void test_a_row_takes_one_seek_and_one_piece(void **state)
{
    (void)state;
    struct node n;
    struct store_ahead ahead;
    node_init_as(&n, 256 << 20, FORM_PLAIN);
    const struct table *t = node_table(&n, "t", NULL, NULL);
    fill(&n, t, 1);
    node_flush(&n);
    check_read(&n, t, 0, 0, 1); /* opens the snapshot */
    for (uint64_t row = 0; row < WIDE_ROWS; row++) {
        struct bytes pk = key_of(&n, row % 2 * 64);
        struct slice slice = slice_of_row(&n.arena, row_of(&n, row));
        struct read_command c = {
            .table = t, .keys = &pk, .keys_count = 1, .slices = &slice, .slices_count = 1};
        struct buf out = buf_in(&n.arena);
        seeks = pieces = 0;
        assert_true(store_ahead_read(n.store, t, pk, slice.lower, &ahead));
        store_ahead_run(&ahead, 1);
        check_ok(node_read(&n, &c, 1000, &out), NULL, "read");
        assert_int_equal(count_rows(buf_bytes(&out)), 1);
        assert_int_equal(seeks, 1);
        assert_true(pieces <= 1);
    }
    node_free(&n);
}

/* Of partitions that are there and that are not, while the tree grows; and of cut bytes. */
static void test_writes(void **state)
{
    (void)state;
    struct node n;
    struct store_ahead a;
    size_t asked = 0;
    node_init(&n, 256 << 20);
    const struct table *t = node_table(&n, "t", NULL, NULL);
    for (uint64_t key = 0; key < 2 * KEYS; key++) {
        struct buf m = buf_in(&n.arena);
        mutation_begin(&m, t, n.now.wall, key_of(&n, key % KEYS));
        if (store_ahead_write(n.store, buf_bytes(&m), &a)) {
            store_ahead_run(&a, 1);
            asked++;
        }
        put_simple(&n, t, key_of(&n, key % KEYS), row_of(&n, 0), 1, bytes_str("v"));
        assert_false(store_ahead_write(n.store, bytes_of(m.p, key % m.n), &a));
    }
    assert_in_range(asked, KEYS, 2 * KEYS - 100); /* not while the table is small */
    node_free(&n);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_reads),
                                       cmocka_unit_test(test_a_row_takes_one_seek_and_one_piece),
                                       cmocka_unit_test(test_writes)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
