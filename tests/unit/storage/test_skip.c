/* What reads and early passes save by skipping pieces, and where they must not skip.
 * tests/model/test_model_skip.c checks their results under random histories. */
/* Tiers: quick, and rest with sanitizers. */
#include "tests/unit/storage/fixture.h"

#include "storage/blocks/times.h"
#include "storage/horizon.h"

enum { SHORT_TTL_S = 100, LONG_TTL_S = 100000, ROWS = 3000 };

struct world {
    struct node node;
    struct horizons *horizons;
    const struct table *table;
};

static void start(struct world *w, const char *option, const char *value)
{
    node_init(&w->node, 256 << 20);
    w->table = node_table(&w->node, "t", option, value);
    w->horizons = horizons_new();
    store_set_horizons(w->node.store, w->horizons);
}

static void end(struct world *w)
{
    node_free(&w->node);
    horizons_free(w->horizons);
}

static void pass_seconds(struct world *w, int64_t seconds)
{
    w->node.now.wall.us += seconds * 1000000;
    store_tell_time(w->node.store, w->node.now);
}

/* Writes the rows [from, to) of a series. */
static void write_rows(struct world *w, uint32_t series, uint32_t from, uint32_t to, int32_t ttl_s,
                       size_t value_bytes)
{
    static const uint8_t value[3000];
    int64_t ts = w->node.now.wall.us, expiry_s = wall_s(w->node.now.wall) + ttl_s;
    struct buf body = {0}, ops = {0};
    struct row_builder b;
    row_begin(&b, &body, ts, (struct liveness){ts, ttl_s, expiry_s, NULL}, DELETION_NONE);
    row_put_cell(&b, &(struct cell){column_id(w->table, "v1"), CELL_EXPIRING, ttl_s, ts, expiry_s,
                                    .value = bytes_of(value, value_bytes)});
    for (uint8_t ck[4]; from < to; from++) {
        store_be32(ck, from);
        op_put_row(&ops, bytes_of(ck, sizeof ck), buf_bytes(&body));
    }
    check_ok(node_write(&w->node, w->table, bytes_of(&series, sizeof series), &ops), NULL, "write");
    buf_free(&body);
    buf_free(&ops);
}

/* Stores a series whose first and last rows live, and lets the others expire. */
static void store_dead_rows(struct world *w, size_t value_bytes)
{
    write_rows(w, 0, 1, ROWS, SHORT_TTL_S, value_bytes);
    node_flush(&w->node);
    write_rows(w, 0, 0, 1, 100 * LONG_TTL_S, value_bytes);
    write_rows(w, 0, ROWS, ROWS + 1, 100 * LONG_TTL_S, value_bytes);
    node_flush(&w->node);
    pass_seconds(w, 10 * LONG_TTL_S);
}

/* Reads all rows, and returns how many entries that has looked at. */
static uint64_t entries_of_read(struct world *w, bool reversed, size_t live_rows)
{
    struct read_command cmd = read_command_of_table(w->table, wall_s(w->node.now.wall));
    struct buf out = {0};
    uint64_t before = store_entries_read(w->node.store);
    cmd.reversed = reversed;
    check_ok(node_read(&w->node, &cmd, UINT32_MAX, &out), NULL, "read");
    assert_int_equal(count_rows(buf_bytes(&out)), live_rows);
    buf_free(&out);
    return store_entries_read(w->node.store) - before;
}

static void test_reads_skip_dead_pieces(void **state)
{
    (void)state;
    for (size_t value_bytes = 30; value_bytes <= 3000; value_bytes *= 100) {
        struct world w;
        start(&w, NULL, NULL);
        store_dead_rows(&w, value_bytes);
        /* A skipped piece counts as one entry, and a dead row as two. */
        uint64_t most = value_bytes == 30 ? ROWS / 8 : ROWS + ROWS / 8;
        assert_in_range(entries_of_read(&w, false, 2), 1, most);
        assert_in_range(entries_of_read(&w, true, 2), 1, most);
        end(&w);
    }
}

static void test_reads_of_transactional_tables_skip_nothing(void **state)
{
    (void)state;
    struct world w;
    start(&w, NULL, NULL);
    store_dead_rows(&w, 30);
    struct table transactional = *w.table;
    transactional.options.transactional_mode = TRANSACTIONAL_FULL;
    w.table = &transactional;
    assert_true(entries_of_read(&w, false, 2) >= ROWS);
    end(&w);
}

/* The next flush removes such a write, so a read must not show it before. */
static void test_a_dead_row_still_hides_an_older_write(void **state)
{
    (void)state;
    struct world w;
    uint32_t series = 0;
    uint8_t ck[4];
    start(&w, NULL, NULL);
    store_dead_rows(&w, 30);
    struct buf body = {0}, ops = {0};
    struct row_builder b;
    row_begin(&b, &body, 1, (struct liveness){1, 0, LOCAL_DELETION_NEVER, NULL}, DELETION_NONE);
    store_be32(ck, ROWS / 2);
    op_put_row(&ops, bytes_of(ck, sizeof ck), buf_bytes(&body));
    put_simple(&w.node, w.table, bytes_str("other"), bytes_str("c"), 1, bytes_str("v"));
    node_flush(&w.node);
    check_ok(node_write(&w.node, w.table, bytes_of(&series, sizeof series), &ops), NULL, "write");
    assert_in_range(entries_of_read(&w, false, 3), 1, ROWS / 4);
    assert_in_range(entries_of_read(&w, true, 3), 1, ROWS / 4);
    buf_free(&body);
    buf_free(&ops);
    end(&w);
}

static void test_reads_do_not_skip_a_damaged_head(void **state)
{
    (void)state;
    struct world w;
    struct buf out = {0};
    start(&w, NULL, NULL);
    store_dead_rows(&w, 300);
    assert_true(node_spoil(&w.node, 1, 2, FLIP_VALUE)); /* at byte 14 of the third block */
    store_set_horizons(w.node.store, w.horizons);
    pass_seconds(&w, 1);
    struct read_command cmd = read_command_of_table(w.table, wall_s(w.node.now.wall));
    for (int way = 0; way < 2; way++, cmd.reversed = true)
        assert_int_equal(node_read(&w.node, &cmd, UINT32_MAX, &out), ERR_CORRUPT);
    buf_free(&out);
    end(&w);
}

/* Runs one step of the purge, and returns true if the walk has ended. */
static bool step(struct world *w)
{
    struct fail f = {.arena = &w->node.arena};
    struct purge_job *j = store_purge_begin(w->node.store, w->node.now, 0);
    bool done;
    check_ok(purge_job_step(j, 4000, &done, &f), &f, "step");
    check_ok(store_purge_end(w->node.store, j), NULL, "end");
    return done;
}

static void test_an_early_pass_interrupts_the_walk(void **state)
{
    (void)state;
    enum { SERIES = 10, LENGTH = 10000, TENTH = LENGTH / 10, VALUE_BYTES = 400 };
    struct world w;
    start(&w, "gc_grace_seconds", "0");
    for (uint32_t series = 0; series < SERIES; series++) {
        write_rows(&w, series, 0, TENTH, SHORT_TTL_S, VALUE_BYTES);
        write_rows(&w, series, TENTH, 2 * TENTH, 10 * SHORT_TTL_S, VALUE_BYTES);
        write_rows(&w, series, 2 * TENTH, LENGTH, LONG_TTL_S, VALUE_BYTES);
    }
    node_flush(&w.node);
    node_purge(&w.node); /* it may train a dictionary */
    size_t walk_steps = node_purge(&w.node), early_steps = 0;
    assert_false(step(&w));
    struct walk_numbers numbers = store_walk_numbers(w.node.store);

    pass_seconds(&w, 2 * SHORT_TTL_S);
    assert_false(store_wants_walk(w.node.store, w.node.now));
    pass_seconds(&w, 10 * SHORT_TTL_S);
    for (; store_wants_walk(w.node.store, w.node.now); early_steps++)
        assert_false(step(&w));
    assert_int_equal(store_walk_size(w.node.store).entries, SERIES * (LENGTH - 2 * TENTH));
    assert_in_range(early_steps, 1, SERIES * LENGTH / 1000);
    assert_true(early_steps < walk_steps);
    assert_int_equal(node_check(&w.node, w.table).leaves_wrong, 0);

    while (!step(&w))
        ;
    assert_int_equal(store_walk_numbers(w.node.store).last_completed, numbers.last_begun);
    end(&w);
}

/* Gives the world a new table with that mode of tombstone_gc, and the default grace period. */
static void use_table_in_mode(struct world *w, const char *mode)
{
    struct fail f = {.arena = &w->node.arena};
    struct schema_env env = {.nodes_count = 1, .new_table_id = {{0xCD}}};
    const struct type *blob = type_native(TYPE_BLOB);
    struct bytes pk = bytes_str("p"), ck = bytes_str("c");
    struct schema_column_def columns[] = {
        {pk, blob, false}, {ck, blob, false}, {bytes_str("v1"), blob, false}};
    struct option_pair gc = {bytes_str("mode"), bytes_str(mode)};
    struct schema_property properties[] = {
        {.name = bytes_str("tombstone_gc"), .is_map = true, .map = {.items = &gc, .count = 1}},
        {.name = bytes_str("default_time_to_live"), .text = bytes_str("100000")}};
    struct schema_table_def def = {.keyspace = bytes_str("ks"),
                                   .name = bytes_str("series"),
                                   .columns = columns,
                                   .columns_count = 3,
                                   .pk = &pk,
                                   .pk_count = 1,
                                   .ck = &ck,
                                   .ck_count = 1,
                                   .with = {properties, 2}};
    struct schema_change change = {0};
    check_ok(schema_create_table(w->node.schema, &def, &env, &change, &f), &f, "table");
    node_use_schema(&w->node, change.schema);
    w->table = node_find(&w->node, "series");
}

/* Neither mode waits for the grace period. */
static void test_swept_rows_start_an_early_pass(void **state)
{
    (void)state;
    for (int is_ttl = 0; is_ttl < 2; is_ttl++) {
        struct world w;
        start(&w, NULL, NULL);
        use_table_in_mode(&w, is_ttl ? "ttl" : "immediate");
        node_allow_runs(&w.node, RUNS_ALWAYS);
        write_rows(&w, 0, 0, 1, LONG_TTL_S, 3000);
        node_flush(&w.node);
        write_rows(&w, 0, 1, ROWS, LONG_TTL_S, 3000);
        node_flush(&w.node);
        assert_int_equal(store_run_stats(w.node.store, w.table).count, 1);
        node_sweep(&w.node);
        pass_seconds(&w, LONG_TTL_S - 1);
        node_purge(&w.node);
        assert_false(store_wants_walk(w.node.store, w.node.now));

        pass_seconds(&w, LONG_TTL_S / 10);
        if (is_ttl) /* in this mode a run does not hold the purge back */
            write_rows(&w, 0, ROWS, ROWS + 1, LONG_TTL_S, 3000);
        node_flush(&w.node);
        while (store_wants_walk(w.node.store, w.node.now))
            step(&w);
        assert_int_equal(store_walk_size(w.node.store).entries, 0);
        end(&w);
    }
}

/* Without a sweep, the run would stay for weeks. */
static void test_expiry_starts_a_sweep(void **state)
{
    (void)state;
    for (int i = 0; i < 4; i++) {
        bool is_ttl = i & 1, passes_first = i & 2;
        struct world w;
        start(&w, NULL, NULL);
        use_table_in_mode(&w, is_ttl ? "ttl" : "immediate");
        write_rows(&w, 0, 0, ROWS, LONG_TTL_S, 3000);
        node_flush(&w.node);
        node_allow_runs(&w.node, RUNS_ALWAYS);
        node_purge(&w.node);
        pass_seconds(&w, LONG_TTL_S / 2);
        write_rows(&w, 0, ROWS, ROWS + 1, LONG_TTL_S, 3000);
        node_flush(&w.node);
        assert_false(node_run_job(&w.node));
        assert_int_equal(store_run_stats(w.node.store, w.table).count, 1);

        pass_seconds(&w, LONG_TTL_S * 3 / 4);
        assert_true(store_wants_walk(w.node.store, w.node.now));
        while (passes_first && store_wants_walk(w.node.store, w.node.now))
            step(&w);
        while (node_run_job(&w.node))
            ;
        assert_int_equal(store_run_stats(w.node.store, w.table).count, 0);
        while (store_wants_walk(w.node.store, w.node.now))
            step(&w);
        assert_int_equal(store_walk_size(w.node.store).entries, 1);

        write_rows(&w, 0, ROWS + 1, ROWS + 2, LONG_TTL_S, 3000);
        node_flush(&w.node);
        assert_false(node_run_job(&w.node));
        end(&w);
    }
}

/* Makes the first block say that its atoms are undying, with a checksum that is right. */
static void forge_head(struct node *n)
{
    struct fail f = {.arena = &n->arena};
    struct kv_options o = {
        .directory = n->directory, .map_bytes = 1 << 30, .slots_max = LEVEL_SLOTS_MAX};
    struct kv_env *env;
    struct kv_txn *txn;
    struct kv_cursor *c;
    struct bytes key, value;
    struct block b;
    struct buf forged = buf_in(&n->arena);
    uint8_t space[KV_KEY_MAX];
    node_close(n);
    check_ok(kv_open(&o, &env, &f), &f, "open");
    check_ok(kv_write_begin(env, &txn), NULL, "begin");
    check_ok(kv_cursor_new(txn, 1, &c), NULL, "cursor");
    check_ok(kv_seek(c, MAP_FIRST_KEY, &key, &value), NULL, "seek");
    assert_true(block_parse(key, value, &b));
    for (size_t i = 0; i < b.count; i++) {
        b.pieces[i].own = arena_dup(&n->arena, block_bound(&b, i, space));
        b.pieces[i].times = TIMES_UNDYING;
    }
    block_put(b.pieces, b.count, &forged);
    kv_cursor_free(c);
    check_ok(kv_put(txn, 1, b.pieces[b.count - 1].own, buf_bytes(&forged)), NULL, "put");
    check_ok(kv_write_commit(txn), NULL, "commit");
    kv_close(env);
    node_open(n);
}

static void test_a_check_corrects_wrong_heads(void **state)
{
    (void)state;
    for (size_t value_bytes = 30; value_bytes <= 3000; value_bytes *= 100) {
        struct world w;
        start(&w, NULL, NULL);
        write_rows(&w, 0, 0, 100, LONG_TTL_S, value_bytes);
        node_flush(&w.node);
        assert_int_equal(node_check(&w.node, w.table).heads_wrong, 0);
        forge_head(&w.node);
        struct check_result found = node_check(&w.node, w.table);
        assert_true(found.heads_wrong > 0 && found.entries == 100 && found.damaged == 0);
        assert_int_equal(node_check(&w.node, w.table).heads_wrong, 0);
        entries_of_read(&w, false, 100);
        end(&w);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_reads_skip_dead_pieces),
        cmocka_unit_test(test_reads_of_transactional_tables_skip_nothing),
        cmocka_unit_test(test_a_dead_row_still_hides_an_older_write),
        cmocka_unit_test(test_reads_do_not_skip_a_damaged_head),
        cmocka_unit_test(test_an_early_pass_interrupts_the_walk),
        cmocka_unit_test(test_swept_rows_start_an_early_pass),
        cmocka_unit_test(test_expiry_starts_a_sweep),
        cmocka_unit_test(test_a_check_corrects_wrong_heads),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
