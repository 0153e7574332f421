/* A table's copy taken back: into the same table when it was emptied, and into another one whose
 * columns have other ids. */
#include "tests/unit/storage/fixture.h"

#include "storage/jobs/copy_job.h"
#include "storage/jobs/restore.h"
#include "storage/jobs/restore_map.h"

enum { PARTITIONS = 300, ROWS = 20 };

/* As node_table(), but v1 and m were added later. */
static void table_again(struct node *n, const char *name, bool with_v2)
{
    struct fail f = {.arena = &n->arena};
    const struct type *blob = type_native(TYPE_BLOB);
    struct schema_env env = {.nodes_count = 1, .new_table_id = {{0xAB, ++n->next_table}}};
    struct schema_column_def columns[] = {
        {bytes_str("p"), blob, false},
        {bytes_str("c"), blob, false},
        {bytes_str("s"), blob, true},
        {bytes_str("v2"), blob, false},
        {bytes_str("v1"), blob, false},
        {bytes_str("m"), type_map(&n->arena, blob, blob, false), false},
    };
    struct bytes pk = bytes_str("p"), ck = bytes_str("c");
    struct schema_table_def def = {.keyspace = bytes_str("ks"),
                                   .name = bytes_str(name),
                                   .columns = columns,
                                   .columns_count = with_v2 ? 4 : 3,
                                   .pk = &pk,
                                   .pk_count = 1,
                                   .ck = &ck,
                                   .ck_count = 1};
    struct schema_change change = {0};
    check_ok(schema_create_table(n->schema, &def, &env, &change, &f), &f, "table");
    node_use_schema(n, change.schema);
    check_ok(schema_add_columns(n->schema, node_find(n, name), columns + 4, 2, false, &change, &f),
             &f, "columns");
    node_use_schema(n, change.schema);
}

static void put_cell(struct row_builder *b, uint32_t id, uint8_t flags, int64_t ts,
                     const char *path, const char *value)
{
    struct cell c = {.column_id = id,
                     .flags = flags,
                     .timestamp = ts,
                     .local_deletion_s = flags & (CELL_TOMBSTONE | CELL_COMPLEX_DELETION)
                                             ? 1700000000
                                             : LOCAL_DELETION_NEVER,
                     .path = path ? bytes_str(path) : BYTES_NULL,
                     .value = value ? bytes_str(value) : BYTES_NULL};
    row_put_cell(b, &c);
}

/* Cells of every kind, tombstones of every kind. Of a table of node_table(). */
static void fill(struct node *n, const struct table *t)
{
    struct buf ops = {0}, body = {0};
    struct row_builder b;
    for (int i = 0; i < PARTITIONS; i++) {
        char pk[16], ck[16];
        snprintf(pk, sizeof pk, "p%d", i);
        ops.n = body.n = 0;
        if (i % 3 == 0)
            op_put_partition_deletion(&ops, (struct deletion){5, 1700000000});
        row_begin(&b, &body, 10, LIVENESS_NONE, DELETION_NONE);
        put_cell(&b, column_id(t, "s"), 0, 10, NULL, pk);
        op_put_static_row(&ops, buf_bytes(&body));
        op_put_range_tombstone(&ops, bytes_str("x"), bytes_str("y"),
                               (struct deletion){20, 1700000000});
        for (int k = 0; k < ROWS; k++) {
            snprintf(ck, sizeof ck, "c%02d", k);
            body.n = 0;
            row_begin(&b, &body, 10, (struct liveness){10, 0, LOCAL_DELETION_NEVER, NULL},
                      k % 5 ? DELETION_NONE : (struct deletion){7, 1700000000});
            put_cell(&b, column_id(t, "v1"), 0, 10, NULL, "one");
            put_cell(&b, column_id(t, "v2"), k % 2 ? 0 : CELL_TOMBSTONE, 12, NULL,
                     k % 2 ? "two" : NULL);
            put_cell(&b, column_id(t, "m"), CELL_COMPLEX_DELETION, 9, NULL, NULL);
            put_cell(&b, column_id(t, "m"), CELL_HAS_PATH, 10, "a", "1");
            put_cell(&b, column_id(t, "m"), CELL_HAS_PATH, 10, "b", "2");
            op_put_row(&ops, bytes_str(ck), buf_bytes(&body));
        }
        check_ok(node_write(n, t, bytes_str(pk), &ops), NULL, "write");
        if (i % 50 == 0)
            node_flush(n);
    }
    node_flush(n);
    buf_free(&ops);
    buf_free(&body);
}

/* Everything, tombstones too. */
static struct buf content(struct node *n, const struct table *t)
{
    struct read_command c = {.table = t,
                             .now_s = wall_s(n->now.wall),
                             .slices = &slice_all,
                             .slices_count = 1,
                             .is_range = true,
                             .want_static = true,
                             .with_tombstones = true,
                             .start = TOKEN_MIN,
                             .end = TOKEN_MAX};
    struct buf out = {0};
    check_ok(node_read(n, &c, UINT32_MAX, &out), NULL, "read");
    return out;
}

static void copy_table(struct node *n, const char *name, const char *to)
{
    struct fail f = {.arena = &n->arena};
    struct copy_job *j = store_table_copy_begin(n->store, node_find(n, name),
                                                (struct table_copy){.directory = to}, &f);
    assert_non_null(j);
    for (bool has_more = true; has_more;) {
        for (bool done = false; !done;)
            check_ok(copy_job_step(j, 1 << 20, &done, &f), &f, "step");
        check_ok(store_copy_settle(n->store, j, &has_more, &f), &f, "settle");
    }
    check_ok(store_copy_end(n->store, j, true, NULL, &f), &f, "end");
}

static struct restore_source copy_in(const char *directory)
{
    return (struct restore_source){.directory = directory, .is_dump = false};
}

static void restore_rows(struct node *n, struct restore_source from, struct schema *was,
                         const char *was_name, const char *name, uint64_t rows)
{
    struct fail f = {.arena = &n->arena};
    struct restore *r;
    uint64_t seq = 0;
    check_ok(store_restore_begin(n->store, from, was,
                                 schema_table(was, bytes_str("ks"), bytes_str(was_name)),
                                 node_find(n, name), &r, &f),
             &f, "begin");
    int full = 0;
    for (bool done = false; !done;) {
        err_t err = store_restore_step(r, n->now, &seq, &done, NULL);
        if (err == ERR_OVERLOADED && ++full) {
            node_flush(n);
            continue;
        }
        check_ok(err, NULL, "step");
    }
    assert_true(full > 0 || rows < PARTITIONS * ROWS);
    assert_int_equal(store_restore_rows(r), rows);
    assert_true(seq > 0);
    store_restore_end(r);
    node_flush(n);
}

static void restore(struct node *n, struct restore_source from, struct schema *was,
                    const char *was_name, const char *name)
{
    restore_rows(n, from, was, was_name, name, PARTITIONS * ROWS);
}

static void truncate_unflushed(struct node *n, const char *name)
{
    struct fail f = {.arena = &n->arena};
    struct schema *emptied;
    check_ok(schema_truncate_table(n->schema, &node_find(n, name)->id, &emptied, &f), &f,
             "truncate");
    node_use_schema(n, emptied);
}

static void truncate_table(struct node *n, const char *name)
{
    truncate_unflushed(n, name);
    node_flush(n);
    struct buf nothing = content(n, node_find(n, name));
    assert_int_equal(nothing.n, 0);
}

static void assert_same(struct buf *a, struct buf *b)
{
    assert_true(a->n > 0 && a->n == b->n);
    assert_memory_equal(a->p, b->p, a->n);
    buf_free(b);
}

static void test_restore(void **state)
{
    (void)state;
    struct node n;
    char first[600], second[600];
    node_init(&n, 64 << 10);
    node_table(&n, "t", NULL, NULL);
    table_again(&n, "again", true);
    table_again(&n, "less", false);
    fill(&n, node_find(&n, "t"));
    struct buf before = content(&n, node_find(&n, "t")), after;
    make_directory(first, sizeof first);
    make_directory(second, sizeof second);
    copy_table(&n, "t", first);
    struct schema *was = schema_ref(n.schema);

    truncate_table(&n, "t");
    restore(&n, copy_in(first), was, "t", "t");
    after = content(&n, node_find(&n, "t"));
    assert_same(&before, &after);

    /* By way of another table, whose columns have other ids. */
    assert_int_not_equal(column_id(node_find(&n, "t"), "v1"),
                         column_id(node_find(&n, "again"), "v1"));
    restore(&n, copy_in(first), was, "t", "again");
    copy_table(&n, "again", second);
    truncate_table(&n, "t");
    restore(&n, copy_in(second), was, "again", "t");
    after = content(&n, node_find(&n, "t"));
    assert_same(&before, &after);

    /* A column that is not there any more is left out. */
    restore(&n, copy_in(first), was, "t", "less");
    after = content(&n, node_find(&n, "less"));
    assert_int_equal(count_rows(buf_bytes(&after)), PARTITIONS * ROWS);
    buf_free(&after);
    buf_free(&before);
    schema_unref(was);
    node_free(&n);
    remove_directory(first);
    remove_directory(second);
}

/* A dump is of the moment at which its job began. */
static void test_dump(void **state)
{
    (void)state;
    struct node n;
    char to[600];
    node_init(&n, 64 << 10);
    const struct table *t = node_table(&n, "t", NULL, NULL);
    fill(&n, t);
    struct buf before = content(&n, t), after;
    struct schema *was = schema_ref(n.schema);
    struct fail f = {.arena = &n.arena};
    make_directory(to, sizeof to);
    struct dump_item items[] = {{0}, {.slot = t->slot, .directory = to}};
    struct copy_job *j = store_dump_begin(n.store, items, 2, &f);
    assert_non_null(j);
    put_simple(&n, t, bytes_str("late"), bytes_str("c"), 1, bytes_str("v"));
    node_flush(&n);
    for (bool done = false; !done;)
        check_ok(copy_job_step(j, 1, &done, &f), &f, "step");
    check_ok(store_copy_end(n.store, j, true, NULL, &f), &f, "end");
    assert_true(items[0].bytes == 0 && items[1].bytes > 0);

    truncate_table(&n, "t");
    restore(&n, (struct restore_source){.directory = to, .is_dump = true}, was, "t", "t");
    after = content(&n, node_find(&n, "t"));
    assert_same(&before, &after);
    buf_free(&before);
    schema_unref(was);
    node_free(&n);
    remove_directory(to);
}

/* Neither a dump nor a copy of them could be restored. */
static void test_damaged_rows_fail_a_snapshot(void **state)
{
    (void)state;
    struct node n;
    char to[600];
    node_init(&n, 64 << 10);
    const struct table *t = node_table(&n, "t", NULL, NULL);
    fill(&n, t);
    assert_true(node_flip(&n, 1, 0));
    make_directory(to, sizeof to);
    for (int dumps = 1; dumps >= 0; dumps--) {
        struct fail f = {.arena = &n.arena};
        struct dump_item item = {.slot = t->slot, .directory = to};
        struct copy_job *j =
            dumps ? store_dump_begin(n.store, &item, 1, &f)
                  : store_table_copy_begin(n.store, t, (struct table_copy){.directory = to}, &f);
        assert_int_equal(copy_job_step(j, 1 << 20, &(bool){false}, &f), ERR_CORRUPT);
        assert_int_equal(store_copy_end(n.store, j, false, NULL, &f), OK);
    }
    node_free(&n);
}

/* Tables that the schema loses and the level keeps: read as a copy is, whatever happens meanwhile,
 * until they are let go. */
static void test_kept(void **state)
{
    (void)state;
    struct node n;
    struct fail f;
    struct restore *r;
    node_init(&n, 64 << 10);
    const struct table *t = node_table(&n, "t", NULL, NULL);
    fill(&n, t);
    struct buf before = content(&n, t), after;
    struct kept_table kept = {t->id, t->incarnation};
    struct schema *was = schema_ref(n.schema);
    store_keep(n.store, &kept, 1);
    truncate_table(&n, "t");
    put_simple(&n, node_find(&n, "t"), bytes_str("new"), bytes_str("c"), 1, bytes_str("v"));
    node_flush(&n);
    node_close(&n);
    node_open(&n);
    store_keep(n.store, &kept, 1);
    node_flush(&n);
    after = content(&n, node_find(&n, "t"));
    assert_int_equal(count_rows(buf_bytes(&after)), 1);
    buf_free(&after);
    truncate_table(&n, "t");
    restore(&n, copy_in(NULL), was, "t", "t");
    after = content(&n, node_find(&n, "t"));
    assert_same(&before, &after);

    /* A dropped table; and its file is compacted. */
    struct schema_change change = {0};
    f = (struct fail){.arena = &n.arena};
    struct kept_table both[] = {kept, {kept.id, node_find(&n, "t")->incarnation}};
    schema_unref(was);
    was = schema_ref(n.schema);
    store_keep(n.store, both, 2);
    check_ok(schema_drop_table(n.schema, node_find(&n, "t"), &change, &f), &f, "drop");
    node_use_schema(&n, change.schema);
    node_flush(&n);
    struct copy_job *j = store_compact_begin(n.store, &f);
    assert_non_null(j);
    for (bool done = false; !done;)
        check_ok(copy_job_step(j, 1 << 20, &done, &f), &f, "step");
    check_ok(store_copy_end(n.store, j, true, NULL, &f), &f, "end");
    node_table(&n, "u", NULL, NULL);
    restore(&n, copy_in(NULL), was, "t", "u");
    after = content(&n, node_find(&n, "u"));
    assert_same(&before, &after);

    /* It is released in the middle of a restore. */
    const struct table *dropped = schema_table(was, bytes_str("ks"), bytes_str("t"));
    struct bytes rows;
    bool done;
    check_ok(store_restore_begin(n.store, copy_in(NULL), was, dropped, node_find(&n, "u"), &r, &f),
             &f, "begin");
    check_ok(store_restore_take(r, n.now, &rows, &done, &f), &f, "take");
    store_keep(n.store, &kept, 1); /* the first one stays */
    assert_int_equal(store_restore_take(r, n.now, &rows, &done, &f), ERR_NOT_FOUND);
    node_flush(&n);
    assert_int_equal(store_restore_take(r, n.now, &rows, &done, &f), ERR_NOT_FOUND);
    store_restore_end(r);
    assert_int_equal(
        store_restore_begin(n.store, copy_in(NULL), was, dropped, node_find(&n, "u"), &r, &f),
        ERR_NOT_FOUND);
    store_keep(n.store, NULL, 0);
    assert_true(store_flush_wanted(n.store, n.now));
    node_flush(&n);
    assert_false(store_flush_wanted(n.store, n.now));
    schema_unref(was);
    buf_free(&before);
    node_free(&n);
}

static void set_pending(struct node *n, struct schema *const *schemas, size_t count)
{
    struct pending_table tables[2];
    for (size_t i = 0; i < count; i++)
        tables[i] = (struct pending_table){
            schemas[i], schema_table(schemas[i], bytes_str("ks"), bytes_str("t"))};
    store_set_pending(n->store, tables, count);
}

static bool is_in_memory(struct node *n, const struct schema *was)
{
    const struct table *t = schema_table(was, bytes_str("ks"), bytes_str("t"));
    bool in_memory;
    uint64_t bytes;
    assert_true(store_pending_holds(n->store, (struct kept_table){t->id, t->incarnation},
                                    &in_memory, &bytes));
    assert_true(in_memory || bytes);
    return in_memory;
}

/* Three incarnations have rows in one memtable. The first also has some in the level. */
static void test_pending(void **state)
{
    (void)state;
    struct node n;
    struct schema *was[2];
    struct buf before[2];
    node_init(&n, 64 << 10);
    fill(&n, node_table(&n, "t", NULL, NULL));
    for (size_t i = 0; i < 2; i++) {
        put_simple(&n, node_find(&n, "t"), bytes_of("12", i + 1), bytes_str("c"), 1,
                   bytes_str("v"));
        before[i] = content(&n, node_find(&n, "t"));
        was[i] = schema_ref(n.schema);
        set_pending(&n, was, i + 1);
        truncate_unflushed(&n, "t");
    }
    put_simple(&n, node_find(&n, "t"), bytes_str("new"), bytes_str("c"), 1, bytes_str("v"));
    assert_true(is_in_memory(&n, was[0]) && is_in_memory(&n, was[1]));
    node_flush(&n);
    assert_false(is_in_memory(&n, was[0]) || is_in_memory(&n, was[1]));
    struct buf live = content(&n, node_find(&n, "t"));
    assert_int_equal(count_rows(buf_bytes(&live)), 1);
    buf_free(&live);
    for (size_t i = 0; i < 2; i++) {
        truncate_table(&n, "t");
        restore_rows(&n, copy_in(NULL), was[i], "t", "t", i ? 1 : PARTITIONS * ROWS + 1);
        struct buf after = content(&n, node_find(&n, "t"));
        assert_same(&before[i], &after);
        buf_free(&before[i]);
    }

    node_flush(&n);
    set_pending(&n, was, 0);
    assert_true(store_flush_wanted(n.store, n.now));
    node_flush(&n);
    struct restore *r;
    const struct table *first = schema_table(was[0], bytes_str("ks"), bytes_str("t"));
    assert_int_equal(store_restore_begin(n.store, copy_in(NULL), was[0], first, node_find(&n, "t"),
                                         &r, &(struct fail){.arena = &n.arena}),
                     ERR_NOT_FOUND);
    schema_unref(was[0]);
    schema_unref(was[1]);
    node_free(&n);
}

static void test_other_key(void **state)
{
    (void)state;
    struct node n;
    char to[600];
    node_init(&n, 1 << 20);
    node_table(&n, "t", NULL, NULL);
    node_plain_table(&n, "plain");
    put_simple(&n, node_find(&n, "t"), bytes_str("p"), bytes_str("c"), 1, bytes_str("v"));
    node_flush(&n);
    make_directory(to, sizeof to);
    copy_table(&n, "t", to);
    struct fail f = {.arena = &n.arena};
    struct restore *r;
    assert_int_equal(store_restore_begin(n.store, copy_in(to), n.schema, node_find(&n, "t"),
                                         node_find(&n, "plain"), &r, &f),
                     ERR_INVALID);
    assert_true(bytes_equal_str(f.message,
                                "ks.plain has a different primary key than the snapshot's table"));
    node_free(&n);
    remove_directory(to);
}

/* Where older nodes could not read how keys were written, that is left out. */
static void test_forms_are_dropped(void **state)
{
    (void)state;
    struct node n;
    struct restore_map map;
    struct row_builder b;
    struct buf partition = {0}, body = {0}, out = {0};
    uint64_t rows = 0;
    node_init(&n, 1 << 20);
    node_table(&n, "t", NULL, NULL);
    const struct table *t = node_find(&n, "t");
    row_begin(&b, &body, 10,
              (struct liveness){10, 0, LOCAL_DELETION_NEVER, (const uint8_t *)"\1\3"},
              DELETION_NONE);
    row_put_cell(&b, &(struct cell){.column_id = column_id(t, "v1"),
                                    .flags = CELL_FORM,
                                    .timestamp = 10,
                                    .value = bytes_str("one"),
                                    .form = bytes_str("\3")});
    op_put_row(&partition, bytes_str("c"), buf_bytes(&body));
    op_put_end(&partition);
    struct fail f = {.arena = &n.arena};
    check_ok(restore_map_init(&map, t, t, &f), &f, "map");
    struct cur ops = cur_of(buf_bytes(&partition));
    struct mutation m;
    struct op op;
    struct row row;
    struct cell cell;
    check_ok(restore_map_put(&map, t, n.now.wall, bytes_str("p"), &ops, &out, &rows, NULL), NULL,
             "put");
    assert_int_equal(mutation_validate(buf_bytes(&out)), OK);
    assert_int_equal(mutation_decode(buf_bytes(&out), &m), OK);
    ops = cur_of(m.ops);
    assert_int_equal(op_next(&ops, &op), OK);
    assert_int_equal(row_decode(op.body, &row), OK);
    struct cell_iter it = row_cells(&row);
    assert_true(cell_next(&it, &cell));
    assert_int_equal(liveness_form(row.marker).n, 1);
    assert_int_equal(cell_form(&cell).n, 1);
    assert_true(bytes_equal_str(cell.value, "one"));
    restore_map_free(&map);
    buf_free(&partition);
    buf_free(&body);
    buf_free(&out);
    node_free(&n);
}

/* A value that expires during a restore may hide rows that are still to come. */
static void test_expiring_atoms_are_renewed(void **state)
{
    (void)state;
    enum { TTL_S = 5000, LEFT_S = 10 };
    struct node n;
    struct restore_map map;
    struct row_builder b;
    struct buf partition = {0}, body = {0}, out = {0};
    uint64_t rows = 0;
    node_init(&n, 1 << 20);
    node_table(&n, "t", NULL, NULL);
    const struct table *t = node_find(&n, "t");
    int64_t now_s = wall_s(n.now.wall), expiry_s = now_s + LEFT_S;
    row_begin(&b, &body, 10, (struct liveness){10, TTL_S, expiry_s, NULL}, DELETION_NONE);
    row_put_cell(&b, &(struct cell){.column_id = column_id(t, "v1"),
                                    .flags = CELL_EXPIRING,
                                    .timestamp = 10,
                                    .ttl = TTL_S,
                                    .local_deletion_s = expiry_s,
                                    .value = bytes_str("one")});
    op_put_row(&partition, bytes_str("c"), buf_bytes(&body));
    op_put_end(&partition);
    check_ok(restore_map_init(&map, t, t, NULL), NULL, "map");
    map.least_deletion_s = now_s;
    struct cur ops = cur_of(buf_bytes(&partition));
    check_ok(restore_map_put(&map, t, n.now.wall, bytes_str("p"), &ops, &out, &rows, NULL), NULL,
             "put");

    struct mutation m;
    struct op op;
    struct row_census census;
    assert_int_equal(mutation_decode(buf_bytes(&out), &m), OK);
    ops = cur_of(m.ops);
    assert_int_equal(op_next(&ops, &op), OK);
    assert_true(row_is_plain(op.body, expiry_s - 1));
    assert_int_equal(row_take_census(op.body, expiry_s, now_s, table_buckets(t), &census), OK);
    assert_true(census.dead == 2 && census.lapsed == 0);
    restore_map_free(&map);
    buf_free(&partition);
    buf_free(&body);
    buf_free(&out);
    node_free(&n);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_expiring_atoms_are_renewed),
                                       cmocka_unit_test(test_restore),
                                       cmocka_unit_test(test_kept),
                                       cmocka_unit_test(test_pending),
                                       cmocka_unit_test(test_dump),
                                       cmocka_unit_test(test_damaged_rows_fail_a_snapshot),
                                       cmocka_unit_test(test_other_key),
                                       cmocka_unit_test(test_forms_are_dropped)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
