/* What a store promises besides right answers: limits, full disks, damage that is told, tables
 * emptied, state kept, memory bounded. */
/* Tiers: rest, and rest with sanitizers. */
#include "tests/unit/storage/fixture.h"

#include "storage/level/level.h"
#include "storage/reserve.h"
#include "tests/wrap.h"

static struct read_command whole(const struct table *t, const struct node *n)
{
    return (struct read_command){.table = t,
                                 .now_s = wall_s(n->now.wall),
                                 .is_range = true,
                                 .start = TOKEN_MIN,
                                 .end = TOKEN_MAX,
                                 .slices = &slice_all,
                                 .slices_count = 1};
}

static size_t rows_of(struct node *n, const struct table *t)
{
    struct buf out = {0};
    struct read_command cmd = whole(t, n);
    check_ok(node_read(n, &cmd, UINT32_MAX, &out), NULL, "read");
    size_t count = count_rows(buf_bytes(&out));
    buf_free(&out);
    return count;
}

static struct bytes number(uint32_t i)
{
    static uint8_t b[4][4];
    static int at;
    at = (at + 1) % 4;
    store_be32(b[at], i);
    return bytes_of(b[at], 4);
}

static void put_numbers(struct node *n, const struct table *t, struct bytes pk, uint32_t from,
                        uint32_t to, int64_t ts)
{
    for (uint32_t i = from; i < to; i++)
        put_simple(n, t, pk, number(i), ts, bytes_str("value"));
}

static void test_reopen(void **state)
{
    (void)state;
    struct node n;
    node_init(&n, 8 << 20);
    const struct table *t = node_table(&n, "t", NULL, NULL);
    put_numbers(&n, t, bytes_str("p"), 0, 100, 1);
    node_flush(&n);
    assert_int_equal(store_flushed_seq(n.store), 100);
    put_numbers(&n, t, bytes_str("p"), 100, 150, 1);
    node_sync(&n);
    put_numbers(&n, t, bytes_str("p"), 150, 200, 1); /* never synced */
    assert_int_equal(rows_of(&n, t), 200);
    node_close(&n);
    node_open(&n);
    assert_int_equal(store_flushed_seq(n.store), 100);
    assert_int_equal(store_synced_seq(n.store), 150);
    assert_int_equal(rows_of(&n, t), 150);
    /* A hole in what the log gives back is an error. */
    struct logged *last = &n.log[n.log_count - 1];
    assert_int_equal(store_replay(n.store, last->seq + 2, buf_bytes(&last->mutation)), ERR_CORRUPT);
    node_free(&n);
}

static void test_limits(void **state)
{
    (void)state;
    struct node n;
    node_init(&n, 64 << 10);
    const struct table *t = node_table(&n, "t", NULL, NULL);
    struct buf ops = {0}, value = {0};
    memset(buf_extend(&value, 1000), 'x', 1000);
    err_t err = OK;
    uint32_t i = 0;
    while (err == OK && i < 10000) {
        ops.n = 0;
        op_simple_row(&ops, t, number(i++), 1, buf_bytes(&value));
        err = node_write(&n, t, bytes_str("p"), &ops);
    }
    assert_int_equal(err, ERR_OVERLOADED);
    struct store_stats stats;
    store_stats(n.store, &stats);
    assert_true(stats.memtable_bytes < 3 * (64 << 10));
    assert_true(store_flush_wanted(n.store, n.now));
    node_flush(&n);
    assert_false(store_flush_wanted(n.store, n.now));
    assert_int_equal(node_write(&n, t, bytes_str("p"), &ops), OK);
    assert_int_equal(rows_of(&n, t), i);

    /* Too big for the log. */
    struct buf b = {0};
    uint64_t seq;
    mutation_begin(&b, t, n.now.wall, bytes_str("p"));
    memset(buf_extend(&b, (16 << 20) + 1), 0, 16 << 20);
    assert_int_equal(store_write(n.store, buf_bytes(&b), true, &seq), ERR_INVALID);

    /* The log's disk is full. */
    store_set_log_disk_full(n.store, true);
    assert_int_equal(node_write(&n, t, bytes_str("p"), &ops), ERR_DISK_FULL);
    assert_int_equal(rows_of(&n, t), i);
    store_set_log_disk_full(n.store, false);
    assert_int_equal(node_write(&n, t, bytes_str("p"), &ops), OK);

    /* Unlogged writes are read, take no number, and reach the level by a flush. */
    b.n = 0;
    ops.n = 0;
    op_simple_row(&ops, t, bytes_str("unlogged"), 1, bytes_str("x"));
    mutation_begin(&b, t, n.now.wall, bytes_str("p"));
    buf_put_bytes(&b, buf_bytes(&ops));
    assert_int_equal(store_write(n.store, buf_bytes(&b), false, &seq), OK);
    assert_int_equal(seq, 0);
    assert_int_equal(rows_of(&n, t), i + 1);
    node_flush(&n);
    node_close(&n);
    node_open(&n);
    assert_int_equal(rows_of(&n, t), i + 1);
    buf_free(&b);
    buf_free(&ops);
    buf_free(&value);
    node_free(&n);
}

/* The reserved map is used up: to who writes it is a full disk. */
static void test_map_full(void **state)
{
    (void)state;
    struct node n;
    struct fail f;
    node_init_as(&n, 64 << 20, FORM_PLAIN);
    f = (struct fail){.arena = &n.arena};
    node_close(&n);
    n.map_bytes = 256 << 10;
    node_open(&n);
    const struct table *t = node_table(&n, "t", NULL, NULL);
    put_numbers(&n, t, bytes_str("p"), 0, 20000, 1);
    node_sync(&n);
    struct flush_job *j = store_flush_begin(n.store, n.now);
    err_t err = OK;
    for (bool done = false; !done && err == OK;)
        err = flush_job_step(j, 20000, &done, &f);
    assert_int_equal(err, ERR_DISK_FULL);
    assert_int_equal(rows_of(&n, t), 20000);
    store_flush_end(n.store, j, err);
    assert_true(store_flush_wanted(n.store, n.now));
    assert_int_equal(rows_of(&n, t), 20000);
    node_free(&n);
}

/* Returns how one flush has ended. */
static err_t try_flush(struct node *n)
{
    struct fail f = {.arena = &n->arena};
    err_t err = OK;
    node_sync(n);
    struct flush_job *j = store_flush_begin(n->store, n->now);
    for (bool done = false; !done && err == OK;)
        err = flush_job_step(j, 0, &done, &f);
    store_flush_end(n->store, j, err);
    return err;
}

/* The file outgrows the first map and its reserve. Its pages keep their checksums. */
static void test_map_grows(void **state)
{
    (void)state;
    enum { ROWS = 400, VALUE_BYTES = 100 << 10 };
    static const uint8_t value[VALUE_BYTES];
    struct node n;
    node_init_as(&n, 64 << 20, FORM_PLAIN);
    node_close(&n);
    n.map_bytes = 1 << 20;
    n.map_times = 2;
    node_open(&n);
    const struct table *t = node_table(&n, "t", NULL, NULL);
    for (uint32_t i = 0; i < ROWS; i++) {
        uint8_t ck[4];
        store_be32(ck, i);
        put_simple(&n, t, bytes_str("p"), bytes_of(ck, sizeof ck), 1,
                   bytes_of(value, sizeof value));
        if (i % 4 == 3)
            assert_int_equal(try_flush(&n), OK);
        if (i % 20 == 3)
            assert_int_equal(rows_of(&n, t), i + 1);
    }
    node_close(&n);
    node_open(&n);
    put_simple(&n, t, bytes_str("p"), bytes_str("last"), 1, bytes_of(value, sizeof value));
    assert_int_equal(try_flush(&n), OK);
    assert_int_equal(rows_of(&n, t), ROWS + 1);
    node_free(&n);
}

/* Two tables take turns, of which one fits. LMDB lets no transaction use what the one before has
 * freed: the rows go into the reserve, which must not be used up by that. */
static void test_truncate_ends_full_map(void **state)
{
    (void)state;
    static const uint8_t value[600 << 10];
    static const char *const names[] = {"a", "b"};
    struct node n;
    struct fail f = {.arena = &n.arena};
    node_init_as(&n, 64 << 20, FORM_PLAIN);
    node_close(&n);
    n.map_bytes = 1 << 20;
    node_open(&n);
    node_table(&n, "a", NULL, NULL);
    put_simple(&n, node_table(&n, "b", NULL, NULL), number(0), number(0), 1,
               bytes_of(value, sizeof value));
    node_flush(&n);
    for (uint32_t round = 0; round < 40; round++) {
        const char *next = names[round % 2], *stored = names[!(round % 2)];
        struct store_stats stats;
        struct schema *truncated;
        put_simple(&n, node_find(&n, next), number(0), number(0), 1, bytes_of(value, sizeof value));
        assert_int_equal(try_flush(&n), ERR_DISK_FULL);
        assert_int_equal(try_flush(&n), ERR_DISK_FULL);
        check_ok(schema_truncate_table(n.schema, &node_find(&n, stored)->id, &truncated, &f), &f,
                 "truncate");
        node_use_schema(&n, truncated);
        assert_int_equal(try_flush(&n), OK);
        assert_int_equal(rows_of(&n, node_find(&n, stored)), 0);
        assert_int_equal(rows_of(&n, node_find(&n, next)), 1);
        store_stats(n.store, &stats);
        assert_true(!stats.disk_full && stats.level_bytes < 4 * n.map_bytes);
    }
    node_free(&n);
}

/* A transaction that changes more pages than this finds the disk full. */
static uint64_t commit_pages_max = UINT64_MAX;

WRAPS(kv_write_commit);
err_t __wrap_kv_write_commit(struct kv_txn *t)
{
    if (kv_write_pages(t) <= commit_pages_max)
        return __real_kv_write_commit(t);
    kv_write_abort(t);
    return ERR_DISK_FULL;
}

/* The reserve lends less per transaction than a full step needs. The commit log keeps the rows of
 * the truncated table until this flush succeeds. */
static void test_flush_with_reserve_takes_smaller_steps(void **state)
{
    (void)state;
    enum { ROWS = 2000 };
    static const uint8_t value[250];
    struct node n;
    struct fail f = {.arena = &n.arena};
    struct schema *truncated;
    struct disk_sim *disk = disk_sim_new();
    node_init_as(&n, 64 << 20, FORM_PLAIN);
    node_close(&n);
    n.reserve = reserve_open(&(struct reserve_options){
        .disk = disk_sim_disk(disk), .directory = "reserve", .name = "levels"});
    node_open(&n);
    node_table(&n, "big", NULL, NULL);
    const struct table *t = node_table(&n, "t", NULL, NULL);
    for (uint32_t i = 0; i < ROWS; i++)
        put_simple(&n, t, bytes_str("p"), number(i), 1, bytes_of(value, sizeof value));
    put_numbers(&n, node_find(&n, "big"), bytes_str("p"), 0, 10, 1);
    check_ok(schema_truncate_table(n.schema, &node_find(&n, "big")->id, &truncated, &f), &f,
             "truncate");
    node_use_schema(&n, truncated);
    node_sync(&n);
    struct flush_job *j = store_flush_begin(n.store, n.now);
    err_t err = OK;
    commit_pages_max = 32;
    for (bool done = false; !done && err == OK;)
        err = flush_job_step(j, 32000, &done, &f);
    commit_pages_max = UINT64_MAX;
    store_flush_end(n.store, j, err);
    assert_int_equal(err, OK);
    assert_int_equal(store_flushed_seq(n.store), ROWS + 10);
    assert_int_equal(rows_of(&n, node_find(&n, "t")), ROWS);
    node_free(&n);
    reserve_close(n.reserve);
    disk_sim_free(disk);
}

static void test_truncate_and_drop(void **state)
{
    (void)state;
    struct node n;
    struct fail f;
    node_init(&n, 8 << 20);
    f = (struct fail){.arena = &n.arena};
    node_table(&n, "a", NULL, NULL);
    node_table(&n, "b", NULL, NULL);
    const struct table *a = node_find(&n, "a"), *b = node_find(&n, "b");
    put_numbers(&n, a, bytes_str("p"), 0, 50, 1);
    put_numbers(&n, b, bytes_str("p"), 0, 60, 1);
    node_flush(&n);
    put_numbers(&n, a, bytes_str("p"), 100, 120, 1);
    struct schema *truncated;
    check_ok(schema_truncate_table(n.schema, &a->id, &truncated, &f), &f, "truncate");
    struct schema *old = schema_ref(n.schema);
    node_use_schema(&n, truncated);
    const struct table *fresh = node_find(&n, "a");
    assert_int_equal(rows_of(&n, fresh), 0);
    /* A write of the old incarnation, as a late hint would be. */
    struct buf ops = {0};
    op_simple_row(&ops, a, number(7), 9, bytes_str("late"));
    assert_int_equal(node_write(&n, a, bytes_str("p"), &ops), ERR_NOT_FOUND);
    buf_free(&ops);
    put_numbers(&n, fresh, bytes_str("p"), 0, 3, 1);
    assert_int_equal(rows_of(&n, fresh), 3);
    assert_true(store_flush_wanted(n.store, n.now));
    node_flush(&n);
    assert_false(store_flush_wanted(n.store, n.now));
    assert_int_equal(rows_of(&n, fresh), 3);
    schema_unref(old);
    node_close(&n);
    node_open(&n);
    assert_int_equal(rows_of(&n, node_find(&n, "a")), 3);
    assert_int_equal(rows_of(&n, node_find(&n, "b")), 60);

    /* Dropped while a flush of it is under way; its slot is used again. */
    b = node_find(&n, "b");
    put_numbers(&n, b, bytes_str("q"), 0, 500, 1);
    node_sync(&n);
    struct flush_job *j = store_flush_begin(n.store, n.now);
    bool done = false;
    check_ok(flush_job_step(j, 0, &done, &f), &f, "flush");
    assert_false(done);
    struct schema_change change = {0};
    check_ok(schema_drop_table(n.schema, b, &change, &f), &f, "drop");
    node_use_schema(&n, change.schema);
    while (!done)
        check_ok(flush_job_step(j, 1000000, &done, &f), &f, "flush");
    store_flush_end(n.store, j, OK);
    assert_true(store_flush_wanted(n.store, n.now));
    node_flush(&n);
    node_table(&n, "c", NULL, NULL);
    put_numbers(&n, node_find(&n, "c"), bytes_str("p"), 0, 5, 1);
    node_flush(&n);
    assert_int_equal(rows_of(&n, node_find(&n, "c")), 5);
    assert_int_equal(rows_of(&n, node_find(&n, "a")), 3);
    node_free(&n);
}

/* The metadata log was recovered without the change that truncated the table: it must take writes
 * as before. */
static void test_truncate_is_lost(void **state)
{
    (void)state;
    struct node n;
    struct fail f;
    node_init(&n, 8 << 20);
    f = (struct fail){.arena = &n.arena};
    const struct table *t = node_table(&n, "t", NULL, NULL);
    struct schema *was = schema_ref(n.schema), *truncated;
    check_ok(schema_truncate_table(n.schema, &t->id, &truncated, &f), &f, "truncate");
    node_use_schema(&n, truncated);
    put_numbers(&n, node_find(&n, "t"), bytes_str("p"), 0, 50, 1);
    node_flush(&n);
    node_use_schema(&n, was);
    put_numbers(&n, node_find(&n, "t"), bytes_str("p"), 0, 7, 1);
    assert_int_equal(rows_of(&n, node_find(&n, "t")), 7);
    node_flush(&n);
    assert_int_equal(rows_of(&n, node_find(&n, "t")), 7);
    assert_false(store_flush_wanted(n.store, n.now));
    node_free(&n);
}

/* A row of partition p that has one cell and no marker. */
static void put_cell(struct node *n, const struct table *t, struct bytes ck, uint32_t column,
                     int64_t timestamp)
{
    struct buf ops = {0}, body = {0};
    struct row_builder b;
    row_begin(&b, &body, timestamp, LIVENESS_NONE, DELETION_NONE);
    row_put_cell(&b, &(struct cell){.column_id = column,
                                    .timestamp = timestamp,
                                    .local_deletion_s = LOCAL_DELETION_NEVER,
                                    .value = bytes_str("one")});
    op_put_row(&ops, ck, buf_bytes(&body));
    check_ok(node_write(n, t, bytes_str("p"), &ops), NULL, "write");
    buf_free(&ops);
    buf_free(&body);
}

/* As in Cassandra: what is newer than the drop shows again, whether it was flushed meanwhile or
 * not. */
static void test_column_added_again(void **state)
{
    (void)state;
    struct node n;
    node_init(&n, 8 << 20);
    struct fail f = {.arena = &n.arena};
    const struct table *t = node_table(&n, "t", "gc_grace_seconds", "100");
    uint32_t id = column_id(t, "v1");
    for (int64_t us = 1; us <= 40; us++)
        put_cell(&n, t, number((uint32_t)us), id, us);
    node_flush(&n);
    struct bytes name = bytes_str("v1");
    struct schema_change change = {0};
    check_ok(schema_drop_columns(n.schema, t, &name, 1, false, 25, &change, &f), &f, "drop column");
    node_use_schema(&n, change.schema);
    t = node_find(&n, "t");
    node_purge(&n);
    put_cell(&n, t, number(50), id, 50); /* by a coordinator that has not heard of the drop */
    struct schema_column_def again = {.name = name, .type = type_native(TYPE_BLOB)};
    check_ok(schema_add_columns(n.schema, t, &again, 1, false, &change, &f), &f, "add column");
    node_use_schema(&n, change.schema);
    t = node_find(&n, "t");
    assert_int_equal(column_id(t, "v1"), id);
    assert_int_equal(rows_of(&n, t), 16);
    put_cell(&n, t, number(60), id, 25); /* no newer than the drop */
    assert_int_equal(rows_of(&n, t), 16);
    node_flush(&n);
    assert_int_equal(rows_of(&n, t), 16);
    node_free(&n);
}

static void test_dropped_column_and_purge(void **state)
{
    (void)state;
    struct node n;
    struct fail f;
    node_init(&n, 8 << 20);
    f = (struct fail){.arena = &n.arena};
    const struct table *t = node_table(&n, "t", "gc_grace_seconds", "100");
    struct buf ops = {0}, body = {0}, out = {0};
    for (uint32_t i = 0; i < 300; i++)
        put_cell(&n, t, number(i), column_id(t, "v1"), 10);
    /* One row stays: it has a marker. Another partition is only tombstones. */
    put_simple(&n, t, bytes_str("p"), number(7), 11, bytes_str("marked"));
    ops.n = 0;
    op_put_partition_deletion(&ops, (struct deletion){5, wall_s(n.now.wall)});
    op_put_range_tombstone(&ops, number(1), number(5), (struct deletion){6, wall_s(n.now.wall)});
    check_ok(node_write(&n, t, bytes_str("dead"), &ops), NULL, "write");
    node_flush(&n);
    assert_int_equal(rows_of(&n, t), 300);

    struct bytes name = bytes_str("v1");
    struct schema_change change = {0};
    check_ok(schema_drop_columns(n.schema, t, &name, 1, false, 20, &change, &f), &f, "drop column");
    node_use_schema(&n, change.schema);
    t = node_find(&n, "t");
    assert_int_equal(rows_of(&n, t), 1); /* at once, by the reader's filter */
    struct read_command cmd = whole(t, &n);
    cmd.with_tombstones = true;
    check_ok(node_read(&n, &cmd, 10, &out), NULL, "read");
    size_t before = out.n;
    node_purge(&n);
    assert_int_equal(rows_of(&n, t), 1);
    out.n = 0;
    check_ok(node_read(&n, &cmd, 10, &out), NULL, "read");
    assert_int_equal(out.n, before); /* the tombstones' time has not come */
    n.now.wall.us += 101 * 1000000ll;
    node_purge(&n);
    out.n = 0;
    check_ok(node_read(&n, &cmd, 10, &out), NULL, "read");
    assert_true(out.n < before);
    assert_int_equal(count_rows(buf_bytes(&out)), 1);
    node_close(&n);
    struct kv_options o = {
        .directory = n.directory, .map_bytes = 1 << 30, .slots_max = LEVEL_SLOTS_MAX};
    struct kv_env *env;
    check_ok(kv_open(&o, &env, &f), &f, "open");
    struct kv_txn *txn;
    struct kv_cursor *c;
    struct bytes key, value;
    check_ok(kv_reader_new(env, &txn), NULL, "reader");
    check_ok(kv_reader_renew(txn), NULL, "reader");
    check_ok(kv_cursor_new(txn, 1, &c), NULL, "cursor");
    size_t entries = 0;
    for (err_t err = kv_seek(c, bytes_of("", 1), &key, &value); err == OK;
         err = kv_next(c, &key, &value))
        entries++;
    assert_int_equal(entries, 1); /* nothing else is stored any more */
    kv_cursor_free(c);
    kv_reader_free(txn);
    kv_close(env);
    node_open(&n);
    assert_int_equal(rows_of(&n, t), 1);
    buf_free(&ops);
    buf_free(&body);
    buf_free(&out);
    node_free(&n);
}

static uint64_t tombstones_met(struct node *n, const struct table *t, bool with_tombstones)
{
    struct read_command cmd = whole(t, n);
    struct buf out = {0};
    uint64_t before = store_tombstones_read(n->store);
    cmd.with_tombstones = with_tombstones;
    check_ok(node_read(n, &cmd, 1000, &out), NULL, "read");
    buf_free(&out);
    return store_tombstones_read(n->store) - before;
}

/* What has won is told of tables that log it, and of no other after them. */
static void test_what_has_won(void **state)
{
    (void)state;
    struct node n;
    struct buf ops = {0}, b = {0};
    static const char *const tables[] = {"logged", "plain"};
    node_init(&n, 8 << 20);
    node_table(&n, "logged", "lost_writes", "log");
    node_table(&n, "plain", NULL, NULL);
    for (int i = 0; i < 4; i++) {
        const struct table *t = node_find(&n, tables[i / 2]);
        struct row_loss loss = {.reason = LOSS_NONE};
        uint64_t seq;
        b.n = ops.n = 0;
        op_simple_row(&ops, t, number(1), i % 2 ? 10 : 20, bytes_str(i % 2 ? "old" : "new"));
        mutation_begin(&b, t, n.now.wall, bytes_str("p"));
        buf_put_bytes(&b, buf_bytes(&ops));
        check_ok(store_write_as(n.store, buf_bytes(&b),
                                (struct write_options){WRITE_CLASS_NEW, true, .source = SOURCE_NEW},
                                &seq, &loss),
                 NULL, "write");
        assert_int_equal(loss.reason != LOSS_NONE, i % 2);
        assert_int_equal(store_won(n.store).n > 0, i == 1 || i == 2);
    }
    buf_free(&ops);
    buf_free(&b);
    node_free(&n);
}

/* What is counted of a table: tombstones met and purged, and writes of clients that lost to what
 * they met. */
static void test_table_stats(void **state)
{
    (void)state;
    struct node n;
    node_init(&n, 8 << 20);
    node_table(&n, "t", "gc_grace_seconds", "100");
    const struct table *other = node_table(&n, "other", NULL, NULL), *t = node_find(&n, "t");
    struct buf ops = {0}, b = {0}, body = {0};
    struct store_table_stats stats;
    struct {
        int64_t ts;
        const char *value;
        uint64_t conflicts;
    } writes[] = {{10, "a", 0}, {20, "b", 0}, {15, "c", 1}, {15, "b", 1}, {20, "b", 1},
                  {30, "d", 1}, {29, "e", 2}, {30, "f", 2}, {30, "e", 3}};
    for (size_t i = 0; i < sizeof writes / sizeof *writes; i++) {
        uint64_t seq;
        b.n = ops.n = 0;
        op_simple_row(&ops, t, number(1), writes[i].ts, bytes_str(writes[i].value));
        mutation_begin(&b, t, n.now.wall, bytes_str("p"));
        buf_put_bytes(&b, buf_bytes(&ops));
        struct row_loss loss = {.reason = LOSS_NONE};
        uint64_t before = i ? writes[i - 1].conflicts : 0;
        check_ok(store_write_as(n.store, buf_bytes(&b),
                                (struct write_options){WRITE_CLASS_NEW, true, .source = SOURCE_NEW},
                                &seq, &loss),
                 NULL, "write");
        assert_int_equal(loss.reason != LOSS_NONE, writes[i].conflicts != before);
        store_table_stats(n.store, t, &stats);
        assert_int_equal(stats.conflicts, writes[i].conflicts);
        assert_int_equal(stats.rows_written, i + 1);
    }
    /* What comes as a hint or repair is no conflict of clients. */
    put_simple(&n, t, bytes_str("p"), number(1), 3, bytes_str("old"));
    store_table_stats(n.store, t, &stats);
    assert_int_equal(stats.conflicts, 3);
    assert_int_equal(stats.writes, 10);

    /* A dead cell, a dead row, a range of dead rows of which none is there. */
    struct row_builder rb;
    ops.n = 0;
    row_begin(&rb, &body, 40, LIVENESS_NONE, DELETION_NONE);
    row_put_cell(&rb, &(struct cell){.column_id = column_id(t, "v2"),
                                     .flags = CELL_TOMBSTONE,
                                     .timestamp = 40,
                                     .local_deletion_s = wall_s(n.now.wall)});
    op_put_row(&ops, number(1), buf_bytes(&body));
    body.n = 0;
    row_begin(&rb, &body, 40, LIVENESS_NONE, (struct deletion){40, wall_s(n.now.wall)});
    op_put_row(&ops, number(2), buf_bytes(&body));
    check_ok(node_write(&n, t, bytes_str("p"), &ops), NULL, "write");
    assert_int_equal(tombstones_met(&n, t, false), 2);
    assert_int_equal(tombstones_met(&n, t, true), 2);
    ops.n = 0;
    op_put_range_tombstone(&ops, number(5), number(9), (struct deletion){40, wall_s(n.now.wall)});
    check_ok(node_write(&n, t, bytes_str("p"), &ops), NULL, "write");
    assert_int_equal(tombstones_met(&n, t, true), 4);
    node_flush(&n);
    assert_int_equal(tombstones_met(&n, t, true), 4);
    store_table_stats(n.store, t, &stats);
    assert_int_equal(stats.reads, 4);
    assert_int_equal(stats.tombstones_read, 12);
    assert_int_equal(stats.tombstones_max, 4);
    assert_int_equal(stats.atoms_purged, 0);
    assert_int_equal(stats.level_rows, 2);
    assert_int_equal(stats.level_range_tombstones, 1);
    n.now.wall.us += 102 * 1000000ll;
    node_purge(&n);
    store_table_stats(n.store, t, &stats);
    assert_int_equal(stats.atoms_purged, 4);
    assert_int_equal(stats.level_rows, 1);
    assert_int_equal(tombstones_met(&n, t, true), 0);
    /* What is recent goes with the second period that begins. */
    store_begin_period(n.store);
    assert_int_equal(tombstones_met(&n, t, true), 0);
    store_table_stats(n.store, t, &stats);
    assert_int_equal(stats.recent_reads, 6);
    assert_int_equal(stats.recent_tombstones, 12);
    assert_int_equal(stats.tombstones_max, 4);
    store_begin_period(n.store);
    store_table_stats(n.store, t, &stats);
    assert_int_equal(stats.recent_reads, 1);
    assert_int_equal(stats.recent_tombstones + stats.tombstones_max, 0);
    assert_int_equal(stats.reads, 6);
    store_table_stats(n.store, other, &stats);
    assert_int_equal(stats.reads + stats.writes, 0);
    buf_free(&ops);
    buf_free(&b);
    buf_free(&body);
    node_free(&n);
}

/* Flips a bit in one value of a table without blocks. False: it has not so many. */
static bool check_damage(size_t at)
{
    struct node n;
    node_init_as(&n, 8 << 20, FORM_VALUES);
    const struct table *t = node_table(&n, "t", NULL, NULL);
    struct buf ops = {0}, out = {0};
    uint8_t long_ck[900];
    memset(long_ck, 'z', sizeof long_ck);
    uint8_t long_pk[400];
    memset(long_pk, 'p', sizeof long_pk);
    put_numbers(&n, t, bytes_str("p"), 0, 20, 1);
    put_simple(&n, t, bytes_str("p"), bytes_of(long_ck, sizeof long_ck), 1, bytes_str("long"));
    put_simple(&n, t, bytes_of(long_pk, sizeof long_pk), number(1), 1, bytes_str("long"));
    op_put_partition_deletion(&ops, (struct deletion){-1, wall_s(n.now.wall)});
    op_put_range_tombstone(&ops, number(5), number(6), (struct deletion){0, wall_s(n.now.wall)});
    struct buf body = {0};
    struct row_builder b;
    row_begin(&b, &body, 1, LIVENESS_NONE, DELETION_NONE);
    row_put_cell(&b, &(struct cell){.column_id = column_id(t, "s"),
                                    .timestamp = 1,
                                    .local_deletion_s = LOCAL_DELETION_NEVER,
                                    .value = bytes_str("static")});
    op_put_static_row(&ops, buf_bytes(&body));
    check_ok(node_write(&n, t, bytes_str("p"), &ops), NULL, "write");
    node_flush(&n);
    node_restart(&n);
    struct read_command cmd = whole(t, &n);
    cmd.with_tombstones = cmd.want_static = true;
    check_ok(node_read(&n, &cmd, UINT32_MAX, &out), NULL, "read");
    assert_int_equal(count_rows(buf_bytes(&out)), 22);

    bool is_flipped = node_flip(&n, 1, at);
    if (is_flipped) {
        struct store_stats stats;
        out.n = 0;
        assert_int_equal(node_read(&n, &cmd, 3, &out), ERR_CORRUPT);
        store_stats(n.store, &stats);
        assert_true(stats.corrupt_values > 0);
        /* A write into it and a flush do not heal it by themselves, and do not fail. */
        put_numbers(&n, t, bytes_str("p"), 0, 20, 2);
        put_simple(&n, t, bytes_str("p"), bytes_of(long_ck, sizeof long_ck), 2, bytes_str("new"));
        put_simple(&n, t, bytes_of(long_pk, sizeof long_pk), number(1), 2, bytes_str("new"));
        check_ok(node_write(&n, t, bytes_str("p"), &ops), NULL, "write");
        node_flush(&n);
        out.n = 0;
        assert_int_equal(node_read(&n, &cmd, UINT32_MAX, &out), ERR_CORRUPT);
    }
    buf_free(&ops);
    buf_free(&out);
    buf_free(&body);
    node_free(&n);
    return is_flipped;
}

/* Each stored value is damaged in turn, behind the store's back: each is told, none is a wrong or a
 * missing row. */
static void test_damage(void **state)
{
    (void)state;
    size_t told = 0;
    while (check_damage(told))
        told++;
    assert_true(told >= 26); /* 20 + 1 rows, a chunk, two headers, a range, a static row */
}

static void test_refused_directories(void **state)
{
    (void)state;
    struct node n;
    struct store *second;
    struct fail f;
    node_init(&n, 8 << 20);
    assert_int_equal(store_state_put(n.store, bytes_str("k"), bytes_str("v")), OK);
    f = (struct fail){.arena = &n.arena};
    struct store_options o = {
        .shard = 0, .directory = n.directory, .map_bytes = 1 << 30, .memtable_bytes_max = 1 << 20};
    assert_int_equal(store_open(&o, &second, &f), ERR_IO); /* opened twice */
    assert_non_null(f.message.p);
    node_close(&n);
    o.shard = 1;
    assert_int_equal(store_open(&o, &second, &f), ERR_CONFIG); /* another shard's */
    o.shard = 0;

    char path[600];
    snprintf(path, sizeof path, "%s/data.mdb", n.directory);
    FILE *file = fopen(path, "r+b");
    uint8_t page[8192], nonsense[8192];
    assert_int_equal(fread(page, 1, sizeof page, file), sizeof page);
    memset(nonsense, 0x5A, sizeof nonsense);
    rewind(file);
    fwrite(nonsense, 1, sizeof nonsense, file);
    fflush(file);
    assert_int_equal(store_open(&o, &second, &f), ERR_CORRUPT);
    rewind(file);
    fwrite(page, 1, sizeof page, file);
    fclose(file);
    assert_int_equal(store_open(&o, &second, &f), OK);
    store_close(second);
    assert_int_equal(truncate(path, 5000), 0);
    assert_int_equal(store_open(&o, &second, &f), ERR_CORRUPT);
    file = fopen(path, "wb");
    fwrite("not a database", 1, 14, file);
    fclose(file);
    assert_int_equal(store_open(&o, &second, &f), ERR_CORRUPT);
    unlink(path);
    node_open(&n);
    node_free(&n);
}

static void test_state(void **state)
{
    (void)state;
    struct node n;
    struct arena a;
    struct bytes v;
    node_init(&n, 8 << 20);
    arena_init(&a, 0);
    assert_int_equal(store_state_get(n.store, bytes_str("host_id"), &a, &v), ERR_NOT_FOUND);
    assert_int_equal(store_state_put(n.store, bytes_str("host_id"), bytes_str("one")), OK);
    assert_int_equal(store_state_put(n.store, bytes_str("host_id"), bytes_str("two")), OK);
    assert_int_equal(store_state_put(n.store, bytes_str(""), bytes_str("")), OK);
    node_close(&n);
    node_open(&n);
    assert_int_equal(store_state_get(n.store, bytes_str("host_id"), &a, &v), OK);
    assert_true(bytes_equal_str(v, "two"));
    assert_int_equal(store_state_get(n.store, bytes_str(""), &a, &v), OK);
    assert_int_equal(v.n, 0);
    arena_free(&a);
    node_free(&n);
}

static void test_flush_period(void **state)
{
    (void)state;
    struct node n;
    node_init(&n, 8 << 20);
    const struct table *quiet = node_table(&n, "quiet", NULL, NULL);
    node_table(&n, "t", "memtable_flush_period_in_ms", "60000");
    quiet = node_find(&n, "quiet");
    put_numbers(&n, quiet, bytes_str("p"), 0, 1, 1);
    assert_false(store_flush_wanted(n.store, n.now));
    n.now.mono.us += 70ll * 1000000;
    assert_false(store_flush_wanted(n.store, n.now));
    put_numbers(&n, node_find(&n, "t"), bytes_str("p"), 0, 1, 1);
    assert_false(store_flush_wanted(n.store, n.now));
    n.now.mono.us += 59ll * 1000000;
    assert_false(store_flush_wanted(n.store, n.now));
    n.now.mono.us += 1000000;
    assert_true(store_flush_wanted(n.store, n.now));
    node_flush(&n);
    put_numbers(&n, quiet, bytes_str("p"), 0, 1, 2);
    assert_false(store_flush_wanted(n.store, n.now));
    n.now.mono.us += 60ll * 1000000;
    assert_false(store_flush_wanted(n.store, n.now));
    node_free(&n);
}

/* Chunks: many rows with long clustering keys, put in every order, so that chunks split everywhere
 * and gaps run out. */
static void test_long_keys(void **state)
{
    (void)state;
    enum { COUNT = 3000, BYTES = 1000 };
    for (int pattern = 0; pattern < 4; pattern++) {
        struct node n;
        node_init(&n, 64 << 20);
        const struct table *t = node_table(&n, "t", NULL, NULL);
        uint8_t ck[BYTES];
        memset(ck, 'k', sizeof ck);
        struct prng r;
        prng_init(&r, (uint64_t)pattern);
        for (uint32_t i = 0; i < COUNT; i++) {
            /* Ascending, descending, from both ends inwards, scattered. */
            uint32_t at = pattern == 0   ? i
                          : pattern == 1 ? COUNT - 1 - i
                          : pattern == 2 ? (i % 2 ? COUNT - 1 - i / 2 : i / 2)
                                         : (uint32_t)(i * 1009ull % COUNT);
            store_be32(ck + BYTES - 4, at);
            put_simple(&n, t, bytes_str("p"), bytes_of(ck, BYTES), 1, number(at));
            if (i % 40 == 39)
                node_flush(&n);
        }
        node_flush(&n);
        for (int reversed = 0; reversed < 2; reversed++) {
            struct buf out = {0};
            struct read_command cmd = whole(t, &n);
            cmd.reversed = reversed;
            check_ok(node_read(&n, &cmd, 777, &out), NULL, "read");
            struct result_iter it = result_iter(buf_bytes(&out));
            struct bytes pk;
            struct cur ops;
            uint32_t next = 0;
            while (result_next(&it, &pk, &ops)) {
                struct op op;
                for (;;) {
                    check_ok(op_next(&ops, &op), NULL, "op");
                    if (op.kind == OP_END)
                        break;
                    assert_int_equal(load_be32(op.ck.p + BYTES - 4),
                                     reversed ? COUNT - 1 - next : next);
                    next++;
                }
                result_leave(&it, &ops);
            }
            assert_int_equal(next, COUNT);
            buf_free(&out);
        }
        /* One at a time, and what is between two of them. */
        for (uint32_t i = 0; i < 50; i++) {
            uint8_t upper[BYTES + 1], key[BYTES];
            uint32_t at = (uint32_t)prng_below(&r, COUNT);
            memcpy(key, ck, BYTES);
            store_be32(key + BYTES - 4, at);
            memcpy(upper, key, BYTES);
            upper[BYTES] = 0xFF;
            struct slice slice = {bytes_of(key, BYTES), bytes_of(upper, sizeof upper)};
            struct bytes p = bytes_str("p");
            struct read_command cmd = {
                .table = t, .keys = &p, .keys_count = 1, .slices = &slice, .slices_count = 1};
            struct buf out = {0};
            check_ok(node_read(&n, &cmd, 10, &out), NULL, "read");
            assert_int_equal(count_rows(buf_bytes(&out)), 1);
            out.n = 0;
            slice.lower = slice.upper;
            store_be32(upper + BYTES - 4, at);
            uint8_t after[BYTES + 2];
            memcpy(after, upper, BYTES + 1);
            after[BYTES + 1] = 1;
            slice.upper = bytes_of(after, sizeof after);
            check_ok(node_read(&n, &cmd, 10, &out), NULL, "read");
            assert_int_equal(count_rows(buf_bytes(&out)), 0);
            buf_free(&out);
        }
        /* Deleting half by a range tombstone. */
        struct buf ops = {0};
        uint8_t lower[BYTES];
        memcpy(lower, ck, BYTES);
        store_be32(lower + BYTES - 4, COUNT / 2);
        op_put_range_tombstone(&ops, bytes_of(lower, BYTES), bytes_of(fixture_top, 1),
                               (struct deletion){5, wall_s(n.now.wall)});
        check_ok(node_write(&n, t, bytes_str("p"), &ops), NULL, "write");
        assert_int_equal(rows_of(&n, t), COUNT / 2);
        node_flush(&n);
        assert_int_equal(rows_of(&n, t), COUNT / 2);
        buf_free(&ops);
        node_free(&n);
    }
}

/* The longest keys there are. */
static void test_longest_keys(void **state)
{
    (void)state;
    struct node n;
    node_init(&n, 64 << 20);
    const struct table *t = node_table(&n, "t", NULL, NULL);
    uint8_t *pk = malloc(65535), *ck = malloc(MUTATION_CK_MAX);
    memset(pk, 0, 65535);
    memset(ck, 1, MUTATION_CK_MAX);
    for (int flushed = 0; flushed < 2; flushed++) {
        for (uint8_t i = 0; i < 5; i++) {
            pk[65534] = i;
            for (uint8_t k = 0; k < 5; k++) {
                ck[MUTATION_CK_MAX - 1] = k;
                put_simple(&n, t, bytes_of(pk, 65535), bytes_of(ck, MUTATION_CK_MAX), 1 + flushed,
                           number(k));
                put_simple(&n, t, bytes_of(pk, 65535), bytes_of(ck, 65535), 1 + flushed, number(k));
            }
        }
        assert_int_equal(rows_of(&n, t), 30);
        node_flush(&n);
        assert_int_equal(rows_of(&n, t), 30);
    }
    struct bytes key = bytes_of(pk, 65535);
    struct read_command cmd = {
        .table = t, .keys = &key, .keys_count = 1, .slices = &slice_all, .slices_count = 1};
    struct buf out = {0};
    check_ok(node_read(&n, &cmd, 1, &out), NULL, "read");
    assert_int_equal(count_rows(buf_bytes(&out)), 6);
    pk[0] = 1; /* not there */
    out.n = 0;
    check_ok(node_read(&n, &cmd, 1, &out), NULL, "read");
    assert_int_equal(out.n, 0);
    buf_free(&out);
    free(pk);
    free(ck);
    node_free(&n);
}

static size_t resident_bytes(void)
{
    size_t total, resident;
    FILE *f = fopen("/proc/self/statm", "r");
    assert_int_equal(fscanf(f, "%zu %zu", &total, &resident), 2);
    /* Pages of the mapped data file are the kernel's to take back: only anonymous memory counts. */
    size_t shared = 0;
    rewind(f);
    assert_int_equal(fscanf(f, "%zu %zu %zu", &total, &resident, &shared), 3);
    fclose(f);
    return (resident - shared) * 4096;
}

/* A partition of a million rows is read in chunks in the memory of a chunk. */
static void test_big_partition(void **state)
{
    (void)state;
#ifdef HELENUS_SANITIZED
    enum { ROWS = 100000 };
#else
    enum { ROWS = 1000000 };
#endif
    struct node n;
    node_init(&n, 16 << 20);
    const struct table *t = node_table(&n, "t", NULL, NULL);
    for (uint32_t i = 0; i < ROWS; i++) {
        put_simple(&n, t, bytes_str("p"), number(i), 1,
                   bytes_str("a value of some bytes, as rows have"));
        if (store_flush_wanted(n.store, n.now)) {
            node_flush(&n);
            for (size_t k = 0; k < n.log_count; k++)
                buf_free(&n.log[k].mutation);
            n.log_count = 0;
        }
        if (i % 1000 == 0) {
            uint64_t last;
            struct buf batch = store_log_take(n.store, &last);
            buf_free(&batch);
            store_log_synced(n.store, last);
        }
    }
    for (int reversed = 0; reversed < 2; reversed++) {
        struct read_command cmd = whole(t, &n);
        cmd.reversed = reversed;
        struct read_position pos = {0};
        struct read_budget budget = {
            .rows_max = 5000, .bytes_max = 1 << 20, .scanned_max = UINT32_MAX};
        struct buf out = {0}, position = {0};
        struct arena a;
        arena_init(&a, 0);
        size_t count = 0, before = resident_bytes(), most = 0;
        for (bool more = true; more;) {
            uint64_t seq;
            out.n = 0;
            check_ok(store_read(n.store, &cmd, &pos, &budget, &a, &out, &more, &seq), NULL, "read");
            count += count_rows(buf_bytes(&out));
            position.n = 0;
            buf_put_bytes(&position, pos.pk);
            buf_put_bytes(&position, pos.ck);
            size_t pk_bytes = pos.pk.n, ck_bytes = pos.ck.n;
            arena_reset(&a);
            pos.pk = bytes_of(position.p, pk_bytes);
            pos.ck = bytes_of(position.p + pk_bytes, ck_bytes);
            size_t now = resident_bytes();
            most = now > most ? now : most;
        }
        assert_int_equal(count, ROWS);
        assert_true(most < before + (8 << 20));
        buf_free(&out);
        buf_free(&position);
        arena_free(&a);
    }
    /* All of it goes by one tombstone. */
    struct buf ops = {0};
    op_put_partition_deletion(&ops, (struct deletion){5, wall_s(n.now.wall)});
    check_ok(node_write(&n, t, bytes_str("p"), &ops), NULL, "write");
    assert_int_equal(rows_of(&n, t), 0);
    node_flush(&n);
    assert_int_equal(rows_of(&n, t), 0);
    buf_free(&ops);
    node_free(&n);
}

/* --- Tables without clustering columns: one row a partition has a way of its own in reads ----- */

enum { PLAIN_KEYS = 200 };

struct plain {
    struct node n;
    const struct table *t;
    struct prng random;
    uint8_t keys[PLAIN_KEYS][300];
    int64_t expected[PLAIN_KEYS]; /* the value; -1: none */
    int64_t ts;
};

static struct bytes plain_key(const struct plain *p, size_t i)
{
    return bytes_of(p->keys[i], i % 9 == 0 ? 300 : 4 + i % 3); /* long ones are stored otherwise */
}

static void plain_write(struct plain *p)
{
    size_t i = prng_below(&p->random, PLAIN_KEYS);
    struct buf ops = {0}, body = {0};
    struct row_builder b;
    uint8_t value[8];
    int64_t now = wall_s(p->n.now.wall), ts = ++p->ts;
    store_be64(value, (uint64_t)ts);
    struct cell c = {.column_id = column_id(p->t, "v1"),
                     .timestamp = ts,
                     .local_deletion_s = LOCAL_DELETION_NEVER,
                     .value = bytes_of(value, 8)};
    unsigned kind = (unsigned)prng_below(&p->random, 8);
    p->expected[i] = kind < 2 ? -1 : ts;
    if (kind == 0) {
        op_put_partition_deletion(&ops, (struct deletion){ts, now});
    } else {
        if (kind == 1) { /* expired */
            c.flags = CELL_EXPIRING;
            c.ttl = 5;
            c.local_deletion_s = now - 1;
        }
        struct liveness marker =
            kind > 4 ? (struct liveness){ts, 0, LOCAL_DELETION_NEVER, NULL} : LIVENESS_NONE;
        row_begin(&b, &body, ts, marker,
                  kind == 1 ? (struct deletion){ts - 1, now} : DELETION_NONE);
        row_put_cell(&b, &c);
        op_put_row(&ops, bytes_str(""), buf_bytes(&body));
    }
    check_ok(node_write(&p->n, p->t, plain_key(p, i), &ops), NULL, "write");
    buf_free(&ops);
    buf_free(&body);
}

/* Takes an answer apart: which keys, their values (0 where bodies are left out), partitions in the
 * order of the ring. */
static size_t plain_seen(const struct plain *p, struct bytes result, bool ordered, int64_t *seen)
{
    struct result_iter it = result_iter(result);
    struct bytes pk, last_pk = BYTES_NULL;
    struct cur ops;
    size_t count = 0;
    for (size_t i = 0; i < PLAIN_KEYS; i++)
        seen[i] = -1;
    for (; result_next(&it, &pk, &ops); count++) {
        size_t i = 0;
        while (i < PLAIN_KEYS && !bytes_equal(plain_key(p, i), pk))
            i++;
        assert_true(i < PLAIN_KEYS && seen[i] == -1);
        if (ordered && last_pk.p)
            assert_true(partition_compare(token_of_key(last_pk), last_pk, token_of_key(pk), pk) <
                        0);
        last_pk = pk;
        struct op op;
        assert_int_equal(op_next(&ops, &op), OK);
        assert_int_equal(op.kind, OP_ROW);
        assert_int_equal(op.ck.n, 0);
        seen[i] = 0;
        if (op.body.n) {
            struct row row;
            struct cell c;
            assert_int_equal(row_decode(op.body, &row), OK);
            struct cell_iter cells = row_cells(&row);
            assert_true(cell_next(&cells, &c) && c.value.n == 8);
            seen[i] = (int64_t)load_be64(c.value.p);
        }
        assert_int_equal(op_next(&ops, &op), OK);
        assert_int_equal(op.kind, OP_END);
        result_leave(&it, &ops);
    }
    assert_false(it.cur.bad);
    return count;
}

static void plain_check(struct plain *p)
{
    struct buf out = {0};
    int64_t seen[PLAIN_KEYS];
    size_t live = 0;
    for (size_t i = 0; i < PLAIN_KEYS; i++)
        live += p->expected[i] != -1;
    struct read_command cmd = whole(p->t, &p->n);
    uint32_t chunk = 1 + (uint32_t)prng_below(&p->random, 2 * PLAIN_KEYS);
    check_ok(node_read(&p->n, &cmd, chunk, &out), NULL, "scan");
    assert_int_equal(plain_seen(p, buf_bytes(&out), true, seen), live);
    assert_memory_equal(seen, p->expected, sizeof seen);
    cmd.bodies_unneeded = true;
    out.n = 0;
    check_ok(node_read(&p->n, &cmd, chunk, &out), NULL, "count");
    assert_int_equal(plain_seen(p, buf_bytes(&out), true, seen), live);
    for (size_t i = 0; i < PLAIN_KEYS; i++)
        assert_int_equal(seen[i] == -1, p->expected[i] == -1);
    struct bytes keys[PLAIN_KEYS];
    for (size_t i = 0; i < PLAIN_KEYS; i++)
        keys[i] = plain_key(p, i);
    struct read_command by_key = {.table = p->t,
                                  .now_s = cmd.now_s,
                                  .keys = keys,
                                  .keys_count = PLAIN_KEYS,
                                  .slices = &slice_all,
                                  .slices_count = 1};
    out.n = 0;
    check_ok(node_read(&p->n, &by_key, chunk, &out), NULL, "keys");
    assert_int_equal(plain_seen(p, buf_bytes(&out), false, seen), live);
    assert_memory_equal(seen, p->expected, sizeof seen);
    buf_free(&out);
}

/* In a memtable, in the level, and in both. */
static void test_one_row_partitions(void **state)
{
    (void)state;
    struct plain p = {0};
    node_init(&p.n, 8 << 20);
    prng_init(&p.random, 11);
    p.t = node_plain_table(&p.n, "plain");
    for (uint32_t i = 0; i < PLAIN_KEYS; i++) {
        store_be32(p.keys[i], i * 2654435761u);
        p.expected[i] = -1;
    }
    for (int round = 0; round < 60; round++) {
        for (uint64_t n = prng_below(&p.random, 120); n; n--)
            plain_write(&p);
        plain_check(&p);
        if (round % 3 == 0) {
            node_flush(&p.n);
            plain_check(&p);
        }
    }
    node_free(&p.n);
}

static void put_numbered(struct node *n, const struct table *t, int step, int64_t ts)
{
    static const char value[150];
    for (uint32_t i = 0; i < 30000; i += (uint32_t)step) {
        uint8_t key[4];
        store_be32(key, i);
        put_simple(n, t, bytes_of(key, 4), bytes_of("", 0), ts, bytes_of(value, sizeof value));
    }
    node_sync(n);
}

/* However much time a step has, it changes a bounded number of pages: LMDB keeps their memory. */
static void check_pages_of_a_step(struct form form)
{
    struct node n;
    struct fail f;
    node_init_as(&n, 64 << 20, form);
    const struct table *t = node_plain_table(&n, "t");
    for (int64_t ts = 1; ts <= 2; ts++) {
        /* At first everything; then a row of each page: there are some 1,500. */
        store_make_old(n.store, form.leaves);
        put_numbered(&n, t, ts == 1 ? 1 : 10, ts);
        struct flush_job *j = store_flush_begin(n.store, n.now);
        int steps = 0;
        f = (struct fail){.arena = &n.arena};
        for (bool done = false; !done; steps++)
            check_ok(flush_job_step(j, 60 * 1000000, &done, &f), &f, "flush");
        store_flush_end(n.store, j, OK);
        assert_in_range(steps, 2, 4);
    }
    node_free(&n);
}

static void test_pages_of_a_step(void **state)
{
    (void)state;
    check_pages_of_a_step(FORM_VALUES);
    check_pages_of_a_step(FORM_PLAIN);
}

/* A tombstone in the level covers what is in the memtable only: a walk must not take it away before
 * both were merged. */
static void test_purge_waits_for_memtable(void **state)
{
    (void)state;
    struct node n;
    node_init(&n, 8 << 20);
    const struct table *t = node_table(&n, "t", "gc_grace_seconds", "20");
    struct buf ops = {0};
    int64_t ts = n.now.wall.us;
    op_put_range_tombstone(&ops, bytes_str("a"), bytes_str("z"),
                           (struct deletion){ts + 10, wall_s(n.now.wall)});
    check_ok(node_write(&n, t, bytes_str("p"), &ops), NULL, "write");
    node_flush(&n);
    put_simple(&n, t, bytes_str("p"), bytes_str("c"), ts, bytes_str("late"));
    n.now.wall.us += 100 * 1000000ll;
    /* Nor is it merged by a flush that fails. */
    node_sync(&n);
    node_purge(&n);
    assert_true(store_flush_wanted(n.store, n.now));
    store_flush_end(n.store, store_flush_begin(n.store, n.now), ERR_DISK_FULL);
    for (int i = 0; i < 3; i++) {
        struct read_command cmd = {.table = t,
                                   .now_s = wall_s(n.now.wall),
                                   .slices = &slice_all,
                                   .slices_count = 1,
                                   .is_range = true,
                                   .start = TOKEN_MIN,
                                   .end = TOKEN_MAX};
        struct buf out = {0};
        node_purge(&n);
        if (i == 0)
            assert_true(store_flush_wanted(n.store, n.now));
        node_flush(&n);
        check_ok(node_read(&n, &cmd, 100, &out), NULL, "read");
        assert_int_equal(count_rows(buf_bytes(&out)), 0);
        buf_free(&out);
    }
    buf_free(&ops);
    node_free(&n);
}

static size_t live_rows(struct node *n, const struct table *t)
{
    struct read_command cmd = read_command_of_table(t, wall_s(n->now.wall));
    struct buf out = {0};
    check_ok(node_read(n, &cmd, 1000, &out), NULL, "read");
    size_t count = count_rows(buf_bytes(&out));
    buf_free(&out);
    return count;
}

enum { OF_PARTITION, OF_RANGE, OF_ROW, OF_CELL, EXPIRED_CELL, TOMBSTONE_KINDS };

/* Stores a tombstone over the row "c" of the partition "p". */
static void store_tombstone(struct node *n, const struct table *t, int kind, int64_t timestamp)
{
    struct deletion d = {timestamp, wall_s(n->now.wall) + 1};
    struct buf ops = {0}, body = {0};
    struct row_builder b;
    row_begin(&b, &body, timestamp, LIVENESS_NONE, kind == OF_ROW ? d : DELETION_NONE);
    if (kind >= OF_CELL)
        row_put_cell(&b, &(struct cell){.column_id = t->columns[t->columns_count - 1].id,
                                        .flags = kind == OF_CELL ? CELL_TOMBSTONE : CELL_EXPIRING,
                                        .ttl = kind == EXPIRED_CELL,
                                        .timestamp = timestamp,
                                        .local_deletion_s = d.local_deletion_s});
    if (kind == OF_PARTITION)
        op_put_partition_deletion(&ops, d);
    else if (kind == OF_RANGE)
        op_put_range_tombstone(&ops, bytes_str("a"), bytes_str("z"), d);
    else
        op_put_row(&ops, bytes_str("c"), buf_bytes(&body));
    check_ok(node_write(n, t, bytes_str("p"), &ops), NULL, "write");
    node_flush(n);
    buf_free(&ops);
    buf_free(&body);
}

static void put_lone_cell(struct node *n, const struct table *t, int64_t timestamp)
{
    struct buf ops = {0}, body = {0};
    struct row_builder b;
    row_begin(&b, &body, timestamp, LIVENESS_NONE, DELETION_NONE);
    row_put_cell(&b, &(struct cell){.column_id = t->columns[t->columns_count - 1].id,
                                    .timestamp = timestamp,
                                    .local_deletion_s = LOCAL_DELETION_NEVER,
                                    .value = bytes_str("late")});
    op_put_row(&ops, bytes_str("c"), buf_bytes(&body));
    /* A flush looks at the stored range tombstones that a new one touches. */
    op_put_range_tombstone(&ops, bytes_str("x"), bytes_str("y"),
                           (struct deletion){timestamp, wall_s(n->now.wall)});
    check_ok(node_write(n, t, bytes_str("p"), &ops), NULL, "write");
    buf_free(&ops);
    buf_free(&body);
}

/* Until a flush has ended, readers merge its memtable with what it has made of the level. */
static void test_flush_keeps_tombstones_over_its_memtable(void **state)
{
    (void)state;
    for (int kind = 0; kind < TOMBSTONE_KINDS; kind++) {
        struct node n;
        node_init(&n, 8 << 20);
        const struct table *t = node_table(&n, "t", "gc_grace_seconds", "20");
        store_tombstone(&n, t, kind, n.now.wall.us + 10);
        put_lone_cell(&n, t, n.now.wall.us);
        n.now.wall.us += 100 * 1000000ll;
        node_sync(&n);
        struct flush_job *j = store_flush_begin(n.store, n.now);
        for (bool done = false; !done;) {
            check_ok(flush_job_step(j, 1, &done, NULL), NULL, "step");
            assert_int_equal(live_rows(&n, t), 0);
        }
        store_flush_end(n.store, j, OK);
        node_purge(&n);
        assert_int_equal(live_rows(&n, t), 0);
        put_lone_cell(&n, t, 1); /* nothing covers it: the walk has purged the tombstone */
        assert_int_equal(live_rows(&n, t), 1);
        node_free(&n);
    }
}

static void test_transactional_tables_keep_tombstones_from_the_future(void **state)
{
    (void)state;
    for (int kind = 0; kind < TOMBSTONE_KINDS; kind++) {
        struct node n;
        node_init(&n, 8 << 20);
        const struct table *t = node_table(&n, "t", "transactional_mode", "full");
        int64_t month_us = 30 * 86400 * 1000000ll;
        store_tombstone(&n, t, kind, n.now.wall.us + 2 * month_us);
        for (size_t purged = 0; purged < 2; purged++) {
            n.now.wall.us += (1 + (int64_t)purged) * month_us;
            put_lone_cell(&n, t, 1);
            node_flush(&n);
            node_purge(&n);
            put_lone_cell(&n, t, 2);
            assert_int_equal(live_rows(&n, t), purged);
        }
        node_free(&n);
    }
}

/* Partitions of one plain row take a fast path. A scan that is cut at one of them reports the count
 * in its mark, which is compared with tombstone_failure_threshold. */
static void test_marks_count_the_tombstones_before_plain_rows(void **state)
{
    (void)state;
    enum { KEYS = 20 };
    struct node n;
    node_init(&n, 8 << 20);
    const struct table *t = node_plain_table(&n, "t");
    struct buf ops = {0}, body = {0}, marks = {0}, out = {0};
    struct row_builder b;
    row_begin(&b, &body, 1, LIVENESS_NONE, (struct deletion){1, wall_s(n.now.wall)});
    op_put_row(&ops, bytes_str(""), buf_bytes(&body));
    for (uint8_t k = 0; k < KEYS; k++) {
        if (k % 2)
            check_ok(node_write(&n, t, bytes_of(&k, 1), &ops), NULL, "write");
        else
            put_simple(&n, t, bytes_of(&k, 1), bytes_str(""), 1, bytes_str("v"));
    }
    struct read_command cmd = read_command_of_table(t, wall_s(n.now.wall));
    struct read_budget budget = {
        .rows_max = KEYS, .bytes_max = SIZE_MAX, .scanned_max = UINT32_MAX, .marks = &marks};
    uint64_t seq;
    bool more;
    check_ok(
        store_read(n.store, &cmd, &(struct read_position){0}, &budget, &n.arena, &out, &more, &seq),
        NULL, "read");
    const struct read_mark *all = (void *)marks.p;
    assert_int_equal(marks.n / sizeof *all, KEYS / 2);
    for (size_t i = 0; i < KEYS / 2; i++) {
        uint32_t before = 0;
        for (uint8_t k = 1; k < KEYS; k += 2)
            before += token_of_key(bytes_of(&k, 1)).value < all[i].token.value;
        assert_int_equal(all[i].tombstones, before);
    }
    buf_free(&ops);
    buf_free(&body);
    buf_free(&marks);
    buf_free(&out);
    node_free(&n);
}

/* Otherwise each retry of the first write would use up the room that a flush has just made. */
static void test_a_continued_write_does_not_wait_for_room(void **state)
{
    (void)state;
    enum { STEP = 8 << 10 };
    static const char value[16 * STEP];
    struct node n;
    struct buf ops = {0};
    struct disk_sim *disk = disk_sim_new();
    disk_sim_set_capacity(disk, 4 * STEP);
    node_init_as(&n, 64 << 20, FORM_PLAIN);
    const struct table *t = node_plain_table(&n, "t");
    struct room *room = node_add_room(&n, disk, STEP, 0);
    put_simple(&n, t, bytes_str("first"), bytes_str(""), 1, bytes_of(value, sizeof value));
    store_look_at_room(n.store, n.now.mono);
    op_simple_row(&ops, t, bytes_str(""), 1, bytes_str("v"));
    assert_int_equal(node_write(&n, t, bytes_str("second"), &ops), ERR_OVERLOADED);
    struct buf m = {0};
    uint64_t seq;
    mutation_begin(&m, t, n.now.wall, bytes_str("second"));
    buf_put_bytes(&m, buf_bytes(&ops));
    assert_int_equal(
        store_write_as(n.store, buf_bytes(&m),
                       (struct write_options){WRITE_CLASS_CONTINUED, true, .source = SOURCE_NEW},
                       &seq, NULL),
        OK);
    buf_free(&m);
    buf_free(&ops);
    node_free(&n);
    room_close(room);
    disk_sim_free(disk);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_continued_write_does_not_wait_for_room),
        cmocka_unit_test(test_marks_count_the_tombstones_before_plain_rows),
        cmocka_unit_test(test_reopen),
        cmocka_unit_test(test_limits),
        cmocka_unit_test(test_map_full),
        cmocka_unit_test(test_map_grows),
        cmocka_unit_test(test_truncate_ends_full_map),
        cmocka_unit_test(test_flush_with_reserve_takes_smaller_steps),
        cmocka_unit_test(test_truncate_and_drop),
        cmocka_unit_test(test_truncate_is_lost),
        cmocka_unit_test(test_purge_waits_for_memtable),
        cmocka_unit_test(test_flush_keeps_tombstones_over_its_memtable),
        cmocka_unit_test(test_transactional_tables_keep_tombstones_from_the_future),
        cmocka_unit_test(test_pages_of_a_step),
        cmocka_unit_test(test_column_added_again),
        cmocka_unit_test(test_dropped_column_and_purge),
        cmocka_unit_test(test_damage),
        cmocka_unit_test(test_refused_directories),
        cmocka_unit_test(test_state),
        cmocka_unit_test(test_flush_period),
        cmocka_unit_test(test_long_keys),
        cmocka_unit_test(test_longest_keys),
        cmocka_unit_test(test_big_partition),
        cmocka_unit_test(test_one_row_partitions),
        cmocka_unit_test(test_what_has_won),
        cmocka_unit_test(test_table_stats),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
