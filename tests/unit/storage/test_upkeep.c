/* What walks do for blocks: a file of before is converted, `compression` takes effect, dictionaries
 * forget what was deleted, damage becomes a hole, and what expires brings a walk about. */
/* Tiers: rest, and long with sanitizers. */
#include "tests/unit/storage/fixture.h"

#include "storage/jobs/copy_job.h"
#include "storage/sample.h"

enum { ROWS = 4000 };

/* Texts of a few hundred words, of which a piece has too few twice. */
static void put_texts(struct node *n, const struct table *t, uint32_t count, uint64_t language)
{
    struct prng random;
    struct buf text = {0};
    prng_init(&random, language);
    for (uint32_t i = 0; i < count; i++) {
        uint8_t pk[4];
        store_be32(pk, i);
        for (text.n = 0; text.n < 300;)
            buf_printf(
                &text, "%llx ",
                (unsigned long long)((prng_below(&random, 300) + language) * 0x9E3779B97F4A7C15));
        put_simple(n, t, bytes_of(pk, 4), bytes_str("c"), (int64_t)language, buf_bytes(&text));
    }
    node_flush(n);
    buf_free(&text);
}

static err_t read_all(struct node *n, const struct table *t, size_t *count)
{
    struct read_command cmd = {.table = t,
                               .is_range = true,
                               .start = TOKEN_MIN,
                               .end = TOKEN_MAX,
                               .slices = &slice_all,
                               .slices_count = 1};
    struct buf out = {0};
    err_t err = node_read(n, &cmd, 50, &out);
    *count = err == OK ? count_rows(buf_bytes(&out)) : 0;
    buf_free(&out);
    return err;
}

static size_t rows_stored(struct node *n, const struct table *t)
{
    size_t count;
    check_ok(read_all(n, t, &count), NULL, "read");
    return count;
}

/* Takes steps of walks while the store wants them, at most so many. Returns how many. */
static int walk(struct node *n, int steps_max)
{
    struct fail f = {.arena = &n->arena};
    int steps = 0;
    for (bool done; steps < steps_max && store_wants_walk(n->store, n->now); steps++) {
        struct purge_job *j = store_purge_begin(n->store, n->now, 0);
        check_ok(purge_job_step(j, 1000, &done, &f), &f, "step");
        check_ok(store_purge_end(n->store, j), NULL, "end");
    }
    return steps;
}

static double ratio_of(struct node *n, const struct table *t)
{
    struct store_table_stats s;
    store_table_stats(n->store, t, &s);
    return (double)s.block_bytes / (double)s.entry_bytes;
}

static uint32_t format_of(struct node *n)
{
    struct kv_txn *txn;
    struct bytes format;
    check_ok(kv_write_begin(n->store->env, &txn), NULL, "begin");
    check_ok(level_meta_get(txn, bytes_str(LEVEL_KEY_FORMAT), &format), NULL, "format");
    uint32_t version = load_be32(format.p);
    kv_write_abort(txn);
    return version;
}

static void make_first_version(struct node *n)
{
    struct kv_txn *txn;
    struct bytes found, key = bytes_str(LEVEL_KEY_FORMAT);
    uint8_t format[16];
    store_make_old(n->store, OLD_VALUES);
    check_ok(kv_write_begin(n->store->env, &txn), NULL, "begin");
    check_ok(level_meta_get(txn, key, &found), NULL, "format");
    store_be32(memcpy(format, found.p, sizeof format), LEVEL_FORMAT_VALUES);
    check_ok(kv_write_end(txn, level_meta_put(txn, key, bytes_of(format, sizeof format))), NULL,
             "put");
    node_restart(n);
}

/* Only a job changes the file's version. The node is stopped after every few steps, and goes on
 * where it was. */
static void test_a_file_of_before_is_converted(void **state)
{
    (void)state;
    struct node n;
    node_init(&n, 64 << 20);
    const struct table *t = node_table(&n, "t", NULL, NULL);
    put_texts(&n, t, ROWS, 1);
    make_first_version(&n);
    check_ok(store_state_put(n.store, bytes_str("key"), bytes_str("value")), NULL, "state");
    node_restart(&n);
    assert_int_equal(rows_stored(&n, t), ROWS);
    assert_int_equal(format_of(&n), LEVEL_FORMAT_VALUES);
    uint64_t before = store_table_bytes(n.store, t);
    assert_true(store_bytes_to_pack(n.store, t) >= before);
    int starts = 0;
    for (; walk(&n, 3) == 3; starts++) {
        assert_true(starts < 20);
        node_restart(&n);
        assert_int_equal(format_of(&n), LEVEL_FORMAT_WRITTEN);
        assert_int_equal(rows_stored(&n, t), ROWS);
    }
    assert_true(starts > 1);
    assert_int_equal(store_bytes_to_pack(n.store, t), 0);
    assert_true(store_table_bytes(n.store, t) < before / 3);
    assert_int_equal(rows_stored(&n, t), ROWS);
    node_free(&n);
}

static const struct table *alter(struct node *n, const char *compressor)
{
    struct fail f = {.arena = &n->arena};
    struct option_pair class = {bytes_str("class"), bytes_str(compressor)};
    struct schema_property compression = {
        .name = bytes_str("compression"), .is_map = true, .map = {.items = &class, .count = 1}};
    struct schema_change change = {0};
    check_ok(schema_alter_table_options(n->schema, node_find(n, "t"),
                                        &(struct schema_properties){&compression, 1},
                                        (struct wall_us){0}, &change, &f),
             &f, "alter");
    node_use_schema(n, change.schema);
    assert_true(walk(n, 1000) > 0);
    return node_find(n, "t");
}

static void test_compression_takes_effect(void **state)
{
    (void)state;
    struct node n;
    node_init_as(&n, 64 << 20, FORM_PLAIN);
    const struct table *t = node_table(&n, "t", NULL, NULL);
    put_texts(&n, t, ROWS, 1);
    assert_int_equal(walk(&n, 1), 0);
    assert_true(ratio_of(&n, t) > 0.95);
    double lz4 = ratio_of(&n, alter(&n, "LZ4Compressor"));
    double zstd = ratio_of(&n, alter(&n, "ZstdCompressor"));
    assert_true(lz4 < 0.4 && zstd < lz4);
    t = alter(&n, "NoopCompressor");
    assert_true(ratio_of(&n, t) > 0.95);
    assert_int_equal(rows_stored(&n, t), ROWS);
    store_pack_anew(n.store, t);
    assert_true(store_bytes_to_pack(n.store, t) > 0 && walk(&n, 1000) > 2);
    assert_int_equal(store_bytes_to_pack(n.store, t), 0);
    node_free(&n);
}

/* With the words of the texts in a dictionary, a table takes 64 KiB at least. */
static void check_dictionary_goes(bool is_asked)
{
    struct node n;
    struct buf ops = {0};
    node_init(&n, 64 << 20);
    const struct table *t = node_table(&n, "t", "gc_grace_seconds", "100000");
    put_texts(&n, t, ROWS, 1);
    assert_true(walk(&n, 1000) > 0);
    op_put_partition_deletion(&ops, (struct deletion){9, wall_s(n.now.wall)});
    for (uint32_t i = 10; i < ROWS; i++) {
        uint8_t pk[4];
        store_be32(pk, i);
        check_ok(node_write(&n, t, bytes_of(pk, 4), &ops), NULL, "write");
    }
    node_flush(&n);
    n.now.wall.us += 150000ll * 1000000;
    node_purge(&n);
    node_purge(&n);
    assert_true(store_table_bytes(n.store, t) > 64 << 10);
    if (is_asked)
        store_renew(n.store, RENEW_DICTIONARIES);
    else
        n.now.wall.us += 60000ll * 1000000;
    node_purge(&n);
    assert_true(store_table_bytes(n.store, t) < 32 << 10);
    assert_int_equal(rows_stored(&n, t), 10);
    buf_free(&ops);
    node_free(&n);
}

static void test_dictionaries_forget_what_was_deleted(void **state)
{
    (void)state;
    check_dictionary_goes(true);
    check_dictionary_goes(false);
}

static void test_damage_that_a_read_meets_becomes_a_hole(void **state)
{
    (void)state;
    struct node n;
    size_t count;
    node_init(&n, 64 << 20);
    const struct table *t = node_table(&n, "t", NULL, NULL);
    put_texts(&n, t, 200, 1);
    assert_true(node_flip_byte(&n, 1, 20000));
    assert_int_equal(walk(&n, 1), 0);
    assert_int_equal(read_all(&n, t, &count), ERR_CORRUPT);
    assert_int_equal(walk(&n, 9), 1);
    assert_true(store_has_holes(n.store, t) && store_holes_are_new(n.store, n.now));
    assert_false(store_holes_are_new(n.store, n.now));
    struct store_holes holes = store_holes(n.store, t);
    assert_in_range(holes.lost, 1, 8);
    assert_true(holes.from.value < holes.to.value);

    /* It outlives the process, and a read of it brings no walk about any more. */
    node_close(&n);
    node_open(&n);
    assert_true(store_holes_are_new(n.store, n.now));
    assert_int_equal(read_all(&n, t, &count), ERR_CORRUPT);
    assert_int_equal(walk(&n, 1), 0);
    check_ok(store_close_holes(n.store, t), NULL, "close");
    assert_false(store_has_holes(n.store, NULL));
    assert_int_equal(rows_stored(&n, t), 200 - holes.lost);
    node_free(&n);
}

static void put_expiring(struct node *n, const struct table *t, uint32_t from, int32_t ttl)
{
    static const uint8_t value[10000];
    struct buf ops = {0}, body = {0};
    struct row_builder b;
    int64_t end_s = wall_s(n->now.wall) + ttl;
    row_begin(&b, &body, 1, (struct liveness){1, ttl, end_s, NULL}, DELETION_NONE);
    row_put_cell(&b, &(struct cell){.column_id = column_id(t, "v1"),
                                    .flags = CELL_EXPIRING,
                                    .ttl = ttl,
                                    .timestamp = 1,
                                    .local_deletion_s = end_s,
                                    .value = bytes_of(value, sizeof value)});
    op_put_row(&ops, bytes_str("c"), buf_bytes(&body));
    for (uint32_t i = from; i < from + 500; i++) {
        uint8_t pk[4];
        store_be32(pk, i);
        check_ok(node_write(n, t, bytes_of(pk, 4), &ops), NULL, "write");
    }
    node_flush(n);
    buf_free(&ops);
    buf_free(&body);
}

static void test_what_expires_brings_a_walk_about(void **state)
{
    (void)state;
    struct node n;
    node_init_as(&n, 64 << 20, FORM_PLAIN);
    const struct table *t = node_table(&n, "t", "gc_grace_seconds", "0");
    put_expiring(&n, t, 0, 1000);
    assert_int_equal(walk(&n, 1), 0);
    node_close(&n); /* the estimate outlives the process */
    node_open(&n);
    uint64_t live = store_table_bytes(n.store, t);
    for (uint32_t round = 1; round < 5; round++) {
        n.now.wall.us += 2000ll * 1000000;
        put_expiring(&n, t, 500 * round, 1000);
        assert_in_range(walk(&n, 1000), 1, 999);
        assert_true(store_table_bytes(n.store, t) < live + live / 4);
    }
    node_free(&n);
}

enum doomed { PARTITIONS, RANGES, ROWS_DELETED, CELLS, CELLS_EXPIRING, DOOMED_KINDS };

static void op_doomed(struct buf *ops, const struct table *t, enum doomed kind, int64_t now_s)
{
    struct deletion d = {1, now_s};
    struct buf body = {0};
    struct row_builder b;
    row_begin(&b, &body, 1, LIVENESS_NONE, kind == ROWS_DELETED ? d : DELETION_NONE);
    if (kind >= CELLS)
        row_put_cell(&b, &(struct cell){.column_id = column_id(t, "v1"),
                                        .flags = kind == CELLS ? CELL_TOMBSTONE : CELL_EXPIRING,
                                        .ttl = kind == CELLS ? 0 : 50,
                                        .timestamp = 1,
                                        .local_deletion_s = now_s + (kind == CELLS ? 0 : 50)});
    if (kind == PARTITIONS)
        op_put_partition_deletion(ops, d);
    else if (kind == RANGES)
        op_put_range_tombstone(ops, bytes_str("a"), bytes_str("b"), d);
    else
        op_put_row(ops, bytes_str("c"), buf_bytes(&body));
    buf_free(&body);
}

/* Flushes 5 MiB of them. The grace period of each kind begins now. */
static void put_doomed(struct node *n, const struct table *t, enum doomed kind)
{
    struct buf ops = {0};
    uint8_t pk[250] = {0};
    op_doomed(&ops, t, kind, wall_s(n->now.wall));
    store_be64(pk, (uint64_t)n->now.wall.us);
    for (uint32_t i = 0; i < 18000; i++) {
        store_be32(pk + 8, i);
        check_ok(node_write(n, t, bytes_of(pk, sizeof pk), &ops), NULL, "write");
    }
    node_flush(n);
    buf_free(&ops);
}

static void pass_seconds(struct node *n, int64_t seconds)
{
    n->now.wall.us += seconds * 1000000;
}

/* The walk begins in the very second in which they can be purged. Neither the round before nor a
 * periodic walk that comes too early changes that. */
static void test_tombstones_of_every_kind_bring_a_walk_about(void **state)
{
    (void)state;
    struct node n;
    node_init_as(&n, 64 << 20, FORM_PLAIN);
    const struct table *t = node_table(&n, "t", "gc_grace_seconds", "100");
    for (enum doomed kind = 0; kind < DOOMED_KINDS; kind++) {
        put_doomed(&n, t, kind);
        pass_seconds(&n, 100);
        assert_int_equal(walk(&n, 1), 0);
        node_purge(&n);
        assert_true(store_table_bytes(n.store, t) > 100 << 10);
        pass_seconds(&n, 1);
        assert_in_range(walk(&n, 1000), 1, 999);
        assert_int_equal(store_table_bytes(n.store, t), 0);
    }
    node_free(&n);
}

static void test_a_memtable_does_not_hold_the_purge_back(void **state)
{
    (void)state;
    struct node n;
    node_init_as(&n, 64 << 20, FORM_PLAIN);
    const struct table *t = node_table(&n, "t", "gc_grace_seconds", "100");
    put_doomed(&n, t, PARTITIONS);
    put_simple(&n, t, bytes_str("p"), bytes_str("c"), 2, bytes_str("v"));
    assert_int_equal(walk(&n, 1), 0);
    assert_false(store_flush_wanted(n.store, n.now));
    pass_seconds(&n, 101);
    assert_int_equal(walk(&n, 1), 0);
    assert_true(store_flush_wanted(n.store, n.now));
    node_flush(&n);
    assert_in_range(walk(&n, 1000), 1, 999);
    assert_true(store_table_bytes(n.store, t) < 32 << 10);
    assert_false(store_flush_wanted(n.store, n.now));
    node_free(&n);
}

static bool file_has(struct node *n, const char *text)
{
    char path[600];
    struct buf all = {0};
    snprintf(path, sizeof path, "%s/data.mdb", n->directory);
    FILE *f = fopen(path, "rb");
    assert_non_null(f);
    do
        buf_reserve(&all, 1 << 20);
    while (all.n += fread(all.p + all.n, 1, 1 << 20, f), !feof(f) && !ferror(f));
    fclose(f);
    bool has = memmem(all.p, all.n, text, strlen(text)) != NULL;
    buf_free(&all);
    return has;
}

static void rewrite_file(struct node *n)
{
    struct fail f = {.arena = &n->arena};
    struct copy_job *j = store_compact_begin(n->store, &f);
    for (bool done = false; !done;)
        check_ok(copy_job_step(j, 1 << 20, &done, &f), &f, "copy");
    check_ok(store_copy_end(n->store, j, true, NULL, &f), &f, "copy end");
}

/* Returns the most parts that the walk has reported for purging, and for packing anew. */
static void renew_blocks(struct node *n, const struct table *t, uint8_t parts[2])
{
    struct fail f = {.arena = &n->arena};
    store_renew(n->store, RENEW_BLOCKS);
    for (bool done = false; !done;) {
        struct purge_job *j = store_purge_begin(n->store, n->now, 3600);
        check_ok(purge_job_step(j, 100, &done, &f), &f, "step");
        check_ok(store_purge_end(n->store, j), NULL, "end");
        struct purge_progress p = store_purge_progress(n->store);
        assert_true(p.table == NULL || (p.table == t && !done));
        parts[p.activity] = p.parts > parts[p.activity] ? p.parts : parts[p.activity];
    }
}

/* A write that comes between the last flush and the walk must not keep the tombstones. */
static void check_no_key_is_left(struct form form)
{
    struct node n;
    struct buf ops = {0};
    char ck[32];
    uint8_t parts[2] = {0};
    node_init_as(&n, 64 << 20, form);
    const struct table *t = node_table(&n, "t", "gc_grace_seconds", "0");
    for (uint32_t i = 0; i < 3 * ROWS; i++) {
        uint32_t pk = i / 30;
        snprintf(ck, sizeof ck, i % 30 < 5 ? "%02u" : "ERASED%02u", i % 30);
        put_simple(&n, t, bytes_of(&pk, 4), bytes_str(ck), 1, bytes_str(ck));
    }
    node_flush(&n);
    op_put_range_tombstone(&ops, bytes_str("ERASED"), bytes_str("F"),
                           (struct deletion){2, wall_s(n.now.wall)});
    for (uint32_t pk = 0; pk < ROWS / 10; pk++)
        check_ok(node_write(&n, t, bytes_of(&pk, 4), &ops), NULL, "write");
    node_flush(&n);
    assert_true(file_has(&n, "ERASED"));
    pass_seconds(&n, 1);
    node_flush(&n);
    put_simple(&n, t, bytes_str("p"), bytes_str("c"), 3, bytes_str("v"));
    renew_blocks(&n, t, parts);
    rewrite_file(&n);
    assert_false(file_has(&n, "ERASED"));
    assert_int_equal(rows_stored(&n, t), ROWS / 2 + 1);
    assert_true(parts[0] > 200 && parts[1] > 0);
    buf_free(&ops);
    node_free(&n);
}

static void test_renewed_blocks_keep_no_purged_key(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 7; seed++)
        check_no_key_is_left(form_of_seed(seed));
}

static void test_small_tables_are_renewed_together(void **state)
{
    (void)state;
    struct node n;
    char name[16];
    node_init(&n, 64 << 20);
    for (int i = 0; i < 100; i++) {
        snprintf(name, sizeof name, "t%d", i);
        put_simple(&n, node_table(&n, name, NULL, NULL), bytes_str("p"), bytes_str("c"), 1,
                   bytes_str("v"));
    }
    node_flush(&n);
    store_renew(n.store, RENEW_BLOCKS);
    assert_true(node_purge(&n) < 50);
    assert_false(store_wants_walk(n.store, n.now));
    node_free(&n);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_file_of_before_is_converted),
        cmocka_unit_test(test_compression_takes_effect),
        cmocka_unit_test(test_dictionaries_forget_what_was_deleted),
        cmocka_unit_test(test_damage_that_a_read_meets_becomes_a_hole),
        cmocka_unit_test(test_what_expires_brings_a_walk_about),
        cmocka_unit_test(test_tombstones_of_every_kind_bring_a_walk_about),
        cmocka_unit_test(test_a_memtable_does_not_hold_the_purge_back),
        cmocka_unit_test(test_renewed_blocks_keep_no_purged_key),
        cmocka_unit_test(test_small_tables_are_renewed_together),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
