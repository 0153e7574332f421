/* Compacting and snapshots: the same content, less of file, whatever happens in between. */
#include "tests/unit/storage/fixture.h"

#include "storage/jobs/copy_job.h"

#include <sys/stat.h>

static void put_many(struct node *n, const struct table *t, int count, int64_t ts)
{
    static const char value[600];
    for (int i = 0; i < count; i++) {
        char key[16];
        snprintf(key, sizeof key, "key%06d", i);
        put_simple(n, t, bytes_str(key), bytes_of("", 0), ts, bytes_of(value, sizeof value));
    }
    node_flush(n);
}

static size_t rows_of(struct node *n, const struct table *t)
{
    struct read_command cmd = {.table = t,
                               .now_s = wall_s(n->now.wall),
                               .slices = &slice_all,
                               .slices_count = 1,
                               .is_range = true,
                               .start = TOKEN_MIN,
                               .end = TOKEN_MAX};
    struct buf out = {0};
    check_ok(node_read(n, &cmd, 1000, &out), NULL, "read");
    size_t count = count_rows(buf_bytes(&out));
    buf_free(&out);
    return count;
}

static size_t file_bytes(const struct node *n, const char *name)
{
    char path[1024];
    struct stat st;
    snprintf(path, sizeof path, "%s/%s", n->directory, name);
    return stat(path, &st) == 0 ? (size_t)st.st_size : 0;
}

static void delete_all(struct node *n, const struct table *t, int count, int64_t ts)
{
    for (int i = 0; i < count; i++) {
        struct buf ops = {0};
        char key[16];
        snprintf(key, sizeof key, "key%06d", i);
        op_put_partition_deletion(&ops, (struct deletion){ts, wall_s(n->now.wall)});
        check_ok(node_write(n, t, bytes_str(key), &ops), NULL, "write");
        buf_free(&ops);
    }
    node_flush(n);
}

static void state_put(struct node *n, const char *value)
{
    check_ok(store_state_put(n->store, bytes_str("k"), bytes_str(value)), NULL, "state");
}

static void assert_state(struct node *n, const char *value)
{
    struct bytes got;
    check_ok(store_state_get(n->store, bytes_str("k"), &n->arena, &got), NULL, "state");
    assert_true(bytes_equal(got, bytes_str(value)));
}

static void test_compact(void **state)
{
    (void)state;
    struct node n;
    struct fail f;
    node_init_as(&n, 64 << 20, FORM_PLAIN);
    node_plain_table(&n, "t");
    const struct table *u = node_table(&n, "u", NULL, NULL), *t = node_find(&n, "t");
    put_many(&n, t, 20000, 1);
    delete_all(&n, t, 18000, 2);
    put_simple(&n, u, bytes_str("p"), bytes_str("c"), 1, bytes_str("v"));
    node_flush(&n);
    state_put(&n, "before");
    assert_int_equal(rows_of(&n, t), 2000);
    size_t before = file_bytes(&n, "data.mdb");
    f = (struct fail){.arena = &n.arena};
    struct copy_job *j = store_compact_begin(n.store, &f);
    assert_non_null(j);
    assert_null(store_compact_begin(n.store, &f));
    assert_int_equal(f.err, ERR_BUSY);
    int steps = 0;
    for (bool done = false; !done; steps++) {
        f = (struct fail){.arena = &n.arena};
        check_ok(copy_job_step(j, 100000, &done, &f), &f, "step");
        assert_int_equal(rows_of(&n, t), 2000);
        put_simple(&n, u, bytes_str("p"), bytes_str("d"), 1, bytes_str("v"));
        node_flush(&n);
    }
    assert_true(steps > 5);
    state_put(&n, "meanwhile");
    struct copy_result result;
    check_ok(store_copy_end(n.store, j, true, &result, &f), &f, "end");
    assert_true(result.bytes_after < before / 3);
    assert_true(file_bytes(&n, "data.mdb") < before / 3);
    assert_int_equal(file_bytes(&n, "compact/data.mdb"), 0);
    assert_int_equal(file_bytes(&n, "compact"), 0);
    assert_state(&n, "meanwhile");
    assert_int_equal(rows_of(&n, t), 2000);
    assert_int_equal(rows_of(&n, u), 2);
    /* It goes on as any other. */
    put_many(&n, t, 5000, 3);
    assert_int_equal(rows_of(&n, t), 7000);
    node_close(&n);
    node_open(&n);
    assert_state(&n, "meanwhile");
    assert_int_equal(rows_of(&n, t), 7000);
    node_free(&n);
}

/* It borrows from the reserve, if its data is small enough. */
static void test_compact_on_a_full_disk(void **state)
{
    (void)state;
    enum { STEP = 64 << 10, RESERVE = 2 << 20 };
    struct node n;
    struct disk_sim *disk = disk_sim_new();
    node_init_as(&n, 64 << 20, FORM_PLAIN);
    const struct table *t = node_plain_table(&n, "t");
    struct room *room = node_add_room(&n, disk, STEP, RESERVE);
    for (int rows = 100; rows <= 1000; rows *= 10) {
        bool fits = rows == 100, done;
        struct fail f = {.arena = &n.arena};
        disk_sim_set_capacity(disk, 100 * RESERVE);
        store_look_at_room(n.store, n.now.mono);
        for (int64_t ts = 1; ts < 4; ts++) /* overwrites leave free pages */
            put_many(&n, t, rows, ts);
        disk_sim_set_capacity(disk, RESERVE + STEP);
        store_look_at_room(n.store, n.now.mono);
        assert_int_equal(store_has_room_to_compact(n.store), fits);
        struct copy_job *j = store_compact_begin(n.store, &f);
        assert_int_equal(reserve_lacks(n.reserve) > store_room(n.store).used_bytes, fits);
        assert_int_equal(copy_job_step(j, RESERVE, &done, &f), fits ? OK : ERR_DISK_FULL);
        check_ok(store_copy_end(n.store, j, fits, NULL, &f), &f, "end");
        assert_int_equal(reserve_lacks(n.reserve), 0);
        struct store_room after = store_room(n.store);
        assert_true(after.used_bytes + after.unused_bytes <= file_bytes(&n, "data.mdb"));
        assert_int_equal(rows_of(&n, t), rows);
    }
    node_free(&n);
    room_close(room);
    disk_sim_free(disk);
}

/* What a killed process leaves: a part of the copy, which is removed, and the file. */
static void test_compact_given_up(void **state)
{
    (void)state;
    struct node n;
    struct fail f;
    node_init_as(&n, 64 << 20, FORM_PLAIN);
    const struct table *t = node_plain_table(&n, "t");
    put_many(&n, t, 2000, 1);
    bool done;
    f = (struct fail){.arena = &n.arena};
    struct copy_job *j = store_compact_begin(n.store, &f);
    assert_non_null(j);
    check_ok(copy_job_step(j, 100000, &done, &f), &f, "step");
    assert_false(done);
    assert_true(file_bytes(&n, "compact/data.mdb") > 0);
    check_ok(store_copy_end(n.store, j, true, NULL, &f), &f, "end");
    assert_int_equal(file_bytes(&n, "compact"), 0);
    assert_int_equal(rows_of(&n, t), 2000);
    node_close(&n);
    char path[1024];
    snprintf(path, sizeof path, "%s/compact", n.directory);
    assert_int_equal(mkdir(path, 0700), 0);
    snprintf(path, sizeof path, "%s/compact/data.mdb", n.directory);
    FILE *rest = fopen(path, "w");
    fputs("half", rest);
    fclose(rest);
    node_open(&n);
    assert_int_equal(file_bytes(&n, "compact"), 0);
    assert_int_equal(rows_of(&n, t), 2000);
    node_free(&n);
}

/* Of several tables one, read again by a store of its own. */
/* Ends the copy of a table, whose level is copied, as a shard does. */
static err_t end_table_copy(struct node *n, struct copy_job *j, struct copy_result *out)
{
    struct fail f = {.arena = &n->arena};
    bool has_more;
    err_t err = store_copy_settle(n->store, j, &has_more, &f);
    for (bool done = err != OK || !has_more; !done;)
        check_ok(copy_job_step(j, 100000, &done, &f), &f, "step");
    check_ok(store_copy_end(n->store, j, err == OK, out, &f), &f, "end");
    return err;
}

static void test_table_copy(void **state)
{
    (void)state;
    struct node n, m;
    struct fail f;
    char to[600];
    size_t bytes, total;
    node_init_as(&n, 64 << 20, FORM_PLAIN);
    node_plain_table(&n, "t");
    node_plain_table(&n, "other");
    const struct table *none = node_plain_table(&n, "none"), *t = node_find(&n, "t"),
                       *other = node_find(&n, "other");
    put_many(&n, t, 2000, 1);
    put_many(&n, other, 5000, 1);
    state_put(&n, "secret");
    make_directory(to, sizeof to);
    f = (struct fail){.arena = &n.arena};
    assert_null(store_table_copy_begin(n.store, none, (struct table_copy){.directory = to}, &f));
    assert_int_equal(f.err, ERR_NOT_FOUND);
    f = (struct fail){.arena = &n.arena};
    struct copy_job *j =
        store_table_copy_begin(n.store, t, (struct table_copy){.directory = to}, &f);
    assert_non_null(j);
    int steps = 0;
    for (bool done = false; !done; steps++) {
        check_ok(copy_job_step(j, 100000, &done, &f), &f, "step");
        copy_job_progress(j, &bytes, &total);
        assert_true(bytes > 0 && bytes <= total);
    }
    assert_true(steps > 5);
    struct copy_result result;
    assert_int_equal(end_table_copy(&n, j, &result), OK);
    assert_true(result.bytes_after > 2000 * 600 && result.bytes_after < 2000 * 1200);
    assert_null(store_table_copy_begin(n.store, t, (struct table_copy){.directory = to}, &f));
    assert_int_equal(f.err, ERR_ALREADY_EXISTS);
    assert_int_equal(rows_of(&n, t), 2000);
    m = (struct node){.memtable_bytes_max = 64 << 20, .now = n.now};
    arena_init(&m.arena, 0);
    snprintf(m.directory, sizeof m.directory, "%.500s", to);
    m.schema = schema_ref(n.schema);
    node_open(&m);
    assert_int_equal(rows_of(&m, t), 2000);
    assert_int_equal(rows_of(&m, other), 0);
    struct bytes got;
    assert_int_equal(store_state_get(m.store, bytes_str("k"), &m.arena, &got), ERR_NOT_FOUND);
    node_free(&m);
    node_free(&n);
}

/* The copy is of its end: it has the rows and counts of then, or is not made at all. */
static void test_table_changes_meanwhile(void **state)
{
    (void)state;
    for (int truncates = 0; truncates < 2; truncates++) {
        struct node n, m;
        struct fail f = {.arena = &n.arena};
        struct store_table_stats stats;
        struct schema *truncated;
        node_init(&n, 64 << 20);
        const struct table *t = node_plain_table(&n, "t");
        put_many(&n, t, 500, 1);
        m = (struct node){.memtable_bytes_max = 64 << 20, .now = n.now};
        make_directory(m.directory, sizeof m.directory);
        struct copy_job *j =
            store_table_copy_begin(n.store, t, (struct table_copy){.directory = m.directory}, &f);
        for (bool done = false; !done;)
            check_ok(copy_job_step(j, 100000, &done, &f), &f, "step");
        if (truncates) {
            check_ok(schema_truncate_table(n.schema, &t->id, &truncated, &f), &f, "truncate");
            node_use_schema(&n, truncated);
            t = node_find(&n, "t");
        }
        put_many(&n, t, 700, 2);
        assert_int_equal(end_table_copy(&n, j, NULL), truncates ? ERR_BUSY : OK);
        if (truncates) {
            assert_int_equal(file_bytes(&m, "."), 0);
        } else {
            arena_init(&m.arena, 0);
            m.schema = schema_ref(n.schema);
            node_open(&m);
            store_table_stats(m.store, t, &stats);
            assert_true(rows_of(&m, t) == 700 && stats.level_rows == 700);
            node_free(&m);
        }
        node_free(&n);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_compact), cmocka_unit_test(test_compact_on_a_full_disk),
        cmocka_unit_test(test_compact_given_up), cmocka_unit_test(test_table_copy),
        cmocka_unit_test(test_table_changes_meanwhile)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
