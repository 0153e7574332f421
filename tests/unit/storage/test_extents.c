/* Large values that are stored apart from their rows: they are written once, read as they were
 * written, and go when their row does not have them any more. */
#include "tests/unit/storage/fixture.h"

#include "cql/base/hash.h"
#include "storage/jobs/emptying.h"

enum { BLOB_BYTES = 500 * 1000, ROWS = 4, FIRST_TABLE = 1 };

static uint8_t blobs[2][BLOB_BYTES];
static struct node n;
static const struct table *t;

static struct bytes blob(int which)
{
    return bytes_of(blobs[which], BLOB_BYTES);
}

static void put_cell(uint8_t row, const char *column, struct bytes path, int64_t ts,
                     struct bytes value)
{
    struct buf body = {0}, ops = {0};
    struct row_builder b;
    row_begin(&b, &body, ts, LIVENESS_NONE, DELETION_NONE);
    row_put_cell(&b, &(struct cell){.column_id = column_id(t, column),
                                    .flags = path.n ? CELL_HAS_PATH : 0,
                                    .timestamp = ts,
                                    .local_deletion_s = LOCAL_DELETION_NEVER,
                                    .path = path,
                                    .value = value});
    op_put_row(&ops, bytes_of(&row, 1), buf_bytes(&body));
    check_ok(node_write(&n, t, bytes_str("p"), &ops), NULL, "write");
    buf_free(&body);
    buf_free(&ops);
}

/* Rows 1 to ROWS have the first blob in v2. Half of it can be compressed. */
static void begin(struct form form)
{
    struct prng r;
    prng_init(&r, 1);
    for (size_t i = 0; i < 2 * BLOB_BYTES; i += 2)
        blobs[i / BLOB_BYTES][i % BLOB_BYTES] = (uint8_t)prng_u64(&r);
    form.leaves = OLD_NONE;
    node_init_as(&n, 64 << 20, form);
    t = node_table(&n, "t", "gc_grace_seconds", "0");
    for (uint8_t row = 1; row <= ROWS; row++)
        put_cell(row, "v2", BYTES_NULL, 1, blob(0));
    node_flush(&n);
}

/* Counts the cells of the table that have the value. */
static err_t count_cells(struct bytes value, size_t *count)
{
    struct buf out = {0};
    struct read_command cmd = read_command_of_table(t, wall_s(n.now.wall));
    err_t err = node_read(&n, &cmd, UINT32_MAX, &out);
    *count = 0;
    for (struct result_ops it = result_ops(buf_bytes(&out)); err == OK && result_next_row(&it);) {
        struct row row;
        struct cell cell;
        check_ok(row_decode(it.op.body, &row), NULL, "row");
        for (struct cell_iter cells = row_cells(&row); cell_next(&cells, &cell);)
            *count += bytes_equal(cell.value, value);
    }
    buf_free(&out);
    return err;
}

static void assert_cells(struct bytes value, size_t wanted)
{
    size_t count;
    check_ok(count_cells(value, &count), NULL, "read");
    assert_int_equal(count, wanted);
}

static uint64_t bytes_of_flush(void)
{
    uint64_t before = store_run_stats(n.store, NULL).flush_written_bytes;
    node_flush(&n);
    return store_run_stats(n.store, NULL).flush_written_bytes - before;
}

/* Looks at the file: so many extents are there, and the table's size includes them. */
static void assert_extents(size_t wanted)
{
    struct fail f = {.arena = &n.arena};
    struct kv_options o = {
        .directory = n.directory, .map_bytes = 1 << 30, .slots_max = LEVEL_SLOTS_MAX};
    struct store_table_stats stats;
    struct kv_env *env;
    struct kv_txn *txn;
    struct kv_cursor *c;
    struct bytes key, value;
    size_t count = 0, bytes = 0;
    store_table_stats(n.store, t, &stats);
    node_close(&n);
    check_ok(kv_open(&o, &env, &f), &f, "open");
    check_ok(kv_write_begin(env, &txn), NULL, "begin");
    check_ok(kv_cursor_new(txn, FIRST_TABLE, &c), NULL, "cursor");
    for (err_t err = kv_seek(c, bytes_of("", 1), &key, &value); err == OK;
         err = kv_next(c, &key, &value)) {
        bool is_extent = bytes_starts_with(key, bytes_of("\0\0\0\0\0\0\0\0\0\0\0x", 12));
        count += is_extent;
        bytes += is_extent || value_is_block(value) ? value.n : 0;
    }
    kv_cursor_free(c);
    kv_write_abort(txn);
    kv_close(env);
    node_open(&n);
    assert_int_equal(count, wanted);
    if (!store_has_holes(n.store, t))
        assert_int_equal(stats.block_bytes, bytes);
}

static void test_a_small_cell_leaves_the_blob_alone(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 5; seed++) {
        begin(form_of_seed(seed));
        for (int64_t ts = 100; ts < 1000000; ts *= 100) { /* the blob's cell gets a longer head */
            for (uint8_t row = 1; row <= ROWS; row++)
                put_cell(row, "v1", BYTES_NULL, ts, bytes_of(&ts, sizeof ts));
            assert_true(bytes_of_flush() < BLOB_BYTES / 10);
            assert_cells(bytes_of(&ts, sizeof ts), ROWS);
            assert_cells(blob(0), ROWS);
        }
        assert_extents(ROWS);
        assert_int_equal(node_check(&n, t).leaves_wrong, 0);
        node_free(&n);
    }
}

static void test_elements_have_extents_of_their_own(void **state)
{
    (void)state;
    begin(FORM_PLAIN);
    put_cell(1, "m", bytes_str("c"), 2, blob(1));
    node_flush(&n);
    put_cell(1, "m", bytes_str("a"), 3, blob(1));
    assert_in_range(bytes_of_flush(), BLOB_BYTES, BLOB_BYTES * 11 / 10);
    assert_extents(ROWS + 2);
    /* The CRC32C of a text and its own CRC32C is always the same, so these two have one id. */
    for (uint8_t path[5] = {'x'}; path[0] <= 'y'; path[0]++) {
        uint32_t sum = crc32c(0, path, 1);
        for (int i = 0; i < 4; i++)
            path[1 + i] = (uint8_t)(sum >> 8 * i);
        put_cell(1, "m", bytes_of(path, sizeof path), 4, blob(path[0] - 'x'));
    }
    node_flush(&n);
    assert_extents(ROWS + 3);
    assert_cells(blob(0), ROWS + 1);
    assert_cells(blob(1), 3);
    node_free(&n);
}

static void test_extents_go_with_their_cells(void **state)
{
    (void)state;
    struct buf ops = {0};
    begin(FORM_BLOCKS);
    put_cell(1, "v2", BYTES_NULL, 2, blob(1));
    put_cell(2, "v2", BYTES_NULL, 2, bytes_str("small"));
    op_put_range_tombstone(&ops, bytes_str("\3"), bytes_str("\4"), (struct deletion){2, 1});
    check_ok(node_write(&n, t, bytes_str("p"), &ops), NULL, "write");
    node_flush(&n);
    assert_extents(2);
    assert_cells(blob(0), 1);
    assert_cells(blob(1), 1);

    store_pack_anew(n.store, t);
    node_purge(&n);
    assert_extents(2);
    assert_cells(blob(1), 1);

    struct fail f = {.arena = &n.arena};
    struct token_map all = {0};
    struct emptying *e = emptying_new(n.store);
    token_map_set(&all, bytes_str("ks"), token_set_of(TOKEN_MIN, TOKEN_MAX));
    assert_true(emptying_begin(e, &all));
    for (bool done = false; !done;)
        check_ok(emptying_step(e, 1000, &done, &f), &f, "step");
    check_ok(emptying_end(e), NULL, "end");
    emptying_free(e);
    assert_extents(0);
    token_map_free(&all);
    buf_free(&ops);
    node_free(&n);
}

/* The extents are the first values of the table, and the block of all rows follows them. */
static void test_damage(void **state)
{
    (void)state;
    size_t count;
    for (enum spoiling how = FLIP_VALUE; how <= TAKE_AWAY; how += TAKE_AWAY) {
        begin(FORM_BLOCKS);
        assert_true(node_spoil(&n, FIRST_TABLE, 1, how));
        assert_int_equal(count_cells(blob(0), &count), ERR_CORRUPT);
        assert_int_equal(node_check(&n, t).damaged, 1);
        put_cell(2, "v1", BYTES_NULL, 2, bytes_str("does not hide it"));
        node_flush(&n);
        assert_int_equal(count_cells(blob(0), &count), ERR_CORRUPT);
        node_free(&n);
    }
    /* Nobody knows which rows a block with a damaged head had. */
    begin(FORM_PLAIN);
    assert_true(node_spoil(&n, FIRST_TABLE, ROWS * (VALUE_HEAD_BYTES + BLOB_BYTES), FLIP_BYTE));
    put_cell(3, "v2", BYTES_NULL, 2, blob(1));
    node_flush(&n);
    assert_extents(1);
    assert_int_equal(count_cells(blob(1), &count), ERR_CORRUPT);
    check_ok(store_close_holes(n.store, t), NULL, "close");
    assert_cells(blob(1), 1);
    node_free(&n);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_small_cell_leaves_the_blob_alone),
        cmocka_unit_test(test_elements_have_extents_of_their_own),
        cmocka_unit_test(test_extents_go_with_their_cells),
        cmocka_unit_test(test_damage),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
