/* Damaged and missing runs. A read gives the right row or fails, and a sweep loses only what cannot
 * be read, and leaves a hole there. */
#include "tests/unit/storage/runs_fixture.h"

#include "storage/jobs/scrub.h"
#include "storage/room.h"

#include <fcntl.h>
#include <sys/stat.h>

enum { PAGE_BYTES = 4096 };

static off_t size_of(const char *path)
{
    struct stat st;
    assert_int_equal(stat(path, &st), 0);
    return st.st_size;
}

static void flip(const char *path, off_t at, size_t bytes)
{
    int fd = open(path, O_RDWR);
    uint8_t byte;
    for (off_t end = at + (off_t)bytes; at < end && pread(fd, &byte, 1, at) == 1; at++) {
        byte ^= 0x55;
        assert_int_equal(pwrite(fd, &byte, 1, at), 1);
    }
    close(fd);
}

/* Returns how many keys cannot be read. All others have timestamp 2. */
static size_t count_unreadable(struct bench *b)
{
    size_t count = 0;
    for (size_t key = 0; key < KEYS; key++) {
        int64_t ts = row_at(b, key);
        if (ts != 2 && ts != UNREADABLE)
            fail_msg("key %zu has %lld", key, (long long)ts);
        count += ts == UNREADABLE;
    }
    return count;
}

/* Returns how many keys the sweep has lost. */
static size_t sweep_damaged(struct bench *b)
{
    (void)count_unreadable(b);
    node_sweep(&b->node);
    restart(b);
    size_t lost = count_unreadable(b);
    assert_int_equal(run_files(b), 0);
    assert_true(lost == 0 || store_has_holes(b->node.store, table_of(b)));
    return lost;
}

static void test_each_part_of_a_file(void **state)
{
    (void)state;
    size_t partly_lost = 0, harmless = 0, cases = 0;
    struct prng r;
    prng_init(&r, 1);
    for (off_t at = 0, size = 1; at < size; cases++) {
        struct bench *b = bench_new(RUNS_ALWAYS);
        put_run(b, 0, KEYS, 2);
        node_close(&b->node);
        const char *path = run_path(b, "1-1.mdb");
        size = size_of(path);
        flip(path, at, cases % 2 ? 1 : 512);
        node_open(&b->node);
        size_t lost = sweep_damaged(b);
        partly_lost += lost > 0 && lost < KEYS / 4;
        harmless += lost == 0;
        bench_free(b);
        /* The checksums, the filter and the footer are behind the last whole page. */
        at += 1 + (off_t)prng_below(&r, at < size / PAGE_BYTES * PAGE_BYTES ? PAGE_BYTES / 2 : 60);
    }
    assert_true(partly_lost > cases / 3 && harmless > 0);
}

static void test_missing_short_and_foreign_files(void **state)
{
    (void)state;
    for (int how = 0; how < 3; how++) {
        struct bench *b = bench_new(RUNS_ALWAYS);
        char path[1024];
        put_run(b, 0, KEYS, 1);
        put_run(b, 0, KEYS, 2);
        node_close(&b->node);
        snprintf(path, sizeof path, "%s", run_path(b, "2-2.mdb"));
        assert_int_equal(how == 1 ? truncate(path, size_of(path) / 2) : unlink(path), 0);
        assert_true(how != 2 || link(run_path(b, "1-1.mdb"), path) == 0);
        node_open(&b->node);
        assert_int_equal(count_unreadable(b), KEYS);
        run_all_jobs(b); /* nobody has to ask for the sweep */
        assert_int_equal(runs_of(b).count, 0);
        assert_int_equal(sweep_damaged(b), KEYS);

        put_run(b, 0, KEYS, 2); /* as repair does */
        check_ok(store_close_holes(b->node.store, table_of(b)), NULL, "close");
        assert_int_equal(count_unreadable(b), 0);
        bench_free(b);
    }
}

/* A compaction that left the damaged rows out would let the level's older ones show. */
static void test_a_compaction_meets_damage(void **state)
{
    (void)state;
    struct run_policy p = RUNS_ALWAYS;
    p.fan_in = 2;
    struct bench *b = bench_new(p);
    struct fail f = {.arena = &b->node.arena};
    size_t failures = 0;
    bool waits;
    put_run(b, 0, KEYS, 2);
    put_run(b, 0, KEYS, 1);
    node_close(&b->node);
    flip(run_path(b, "1-1.mdb"), size_of(run_path(b, "1-1.mdb")) / 2, PAGE_BYTES);
    node_open(&b->node);
    for (struct run_job *j; (j = store_run_job_begin(b->node.store, b->node.now, true, &waits));) {
        err_t err = OK;
        for (bool done = false; err == OK && !done;)
            err = run_job_step(j, 0, &done, &f);
        failures += err != OK;
        assert_true(failures <= 1);
        store_run_job_end(b->node.store, j, err, b->node.now);
    }
    assert_int_equal(runs_of(b).count + runs_of(b).compactions, 0);
    assert_in_range(count_unreadable(b), 1, KEYS / 4);
    bench_free(b);
}

/* A repair sweeps single leaves, of which one damaged piece may span thousands. */
static void test_a_narrow_sweep_passes_a_whole_piece(void **state)
{
    (void)state;
    struct bench *b = bench_new(RUNS_ALWAYS);
    size_t first = 0;
    put_run(b, 0, KEYS, 2);
    node_close(&b->node);
    flip(run_path(b, "1-1.mdb"), size_of(run_path(b, "1-1.mdb")) / 2, PAGE_BYTES);
    node_open(&b->node);
    size_t count = count_unreadable(b);
    while (row_at(b, first) != UNREADABLE)
        first++;
    restart(b);
    struct token_set one = token_set_of(token_before(token_at(b, first)), token_at(b, first));
    assert_true(count > 1 && store_sweep_ask(b->node.store, table_of(b), &one));
    while (!store_has_holes(b->node.store, table_of(b)))
        assert_true(node_run_job(&b->node));
    assert_true(store_holes(b->node.store, table_of(b)).to.value >= token_at(b, first + 1).value);
    token_set_free(&one);
    bench_free(b);
}

/* --- A file loses a tombstone ----------------------------------------------------------------- */

static bool says(const void *answer, const struct keyspace *ks)
{
    (void)ks;
    return *(const bool *)answer;
}

static void add_replicated_keyspace(struct bench *b, struct schema *s, const char *name)
{
    struct fail f = {.arena = &b->node.arena};
    struct bytes dc = bytes_str("dc1");
    struct schema_env env = {.datacenters = &dc, .datacenters_count = 1, .nodes_count = 3};
    struct option_pair pairs[] = {{bytes_str("class"), bytes_str("SimpleStrategy")},
                                  {bytes_str("replication_factor"), bytes_str("3")}};
    struct schema_property property = {
        .name = bytes_str("replication"), .is_map = true, .map = {.items = pairs, .count = 2}};
    struct schema_change change = {0};
    struct schema_properties with = {&property, 1};
    check_ok(schema_create_keyspace(s, bytes_str(name), false, &with, &env, &change, &f), &f, name);
    node_use_schema(&b->node, change.schema);
}

static void replicate(struct bench *b)
{
    struct schema *s = schema_initial();
    add_replicated_keyspace(b, s, "ks");
    schema_unref(s);
    node_table(&b->node, "t", "gc_grace_seconds", "100");
}

/* Closes the holes as a repair does that brings nothing, or as an operator does. */
static void close_holes(struct bench *b, bool unhides)
{
    for (bool more = unhides; more;)
        check_ok(store_unhide_some(b->node.store, table_of(b), &more), NULL, "unhide");
    check_ok(store_close_holes(b->node.store, table_of(b)), NULL, "close");
}

static err_t list_entries(struct bench *b, size_t *count)
{
    struct tree_position pos = {0};
    struct buf out = {0};
    struct tree_entry e;
    err_t err = store_tree_entries(b->node.store, table_of(b), TOKEN_MIN, TOKEN_MAX, INT64_MIN,
                                   ALL_ENTRIES, 7, SIZE_MAX / 2, &pos, &out, &(bool){0});
    struct tree_entry_iter it = {.cur = cur_of(buf_bytes(&out))};
    for (*count = 0; tree_entry_next(&it, &e);)
        ++*count;
    tree_position_free(&pos);
    buf_free(&out);
    return err;
}

/* Runs one job of the smallest size. False if there is none. */
static bool run_small_job(struct bench *b)
{
    struct fail f = {.arena = &b->node.arena};
    struct run_job *j = store_run_job_begin(b->node.store, b->node.now, true, &(bool){0});
    for (bool done = j == NULL; !done;)
        check_ok(run_job_step(j, 0, &done, &f), &f, "job");
    if (j)
        store_run_job_end(b->node.store, j, OK, b->node.now);
    return j != NULL;
}

/* The level and the first run have rows that the second run deletes, and the third has newer ones.
 * The second run is lost. */
static struct bench *lose_run(struct token *nameless)
{
    struct bench *b = bench_new(RUNS_ALWAYS);
    replicate(b);
    put_run(b, 0, KEYS, 1);
    for (uint8_t i = 0; i < 200; i++) /* more than one step removes */
        put_simple(&b->node, table_of(b), bytes_str(b->keys[9]), bytes_of((uint8_t[]){'x', i}, 2),
                   1, bytes_str("v"));
    *nameless = add_nameless_partition(b);
    put_run(b, 0, 100, 2);
    delete_rows(b, 0, 200, 3);
    node_flush(&b->node);
    put_run(b, 250, KEYS, 4);
    node_close(&b->node);
    assert_int_equal(unlink(run_path(b, "3-3.mdb")), 0);
    node_open(&b->node);
    return b;
}

/* After any number of jobs, the node takes a write and restarts. Repair never sees an old row, the
 * write stays, and the operator can get all old rows back. */
static void test_lost_tombstones(void **state)
{
    (void)state;
    for (size_t jobs = 1, is_last = false, unhides = false; !is_last; jobs += unhides ^= 1) {
        struct token nameless;
        struct bench *b = lose_run(&nameless);
        size_t listed;
        for (size_t i = 0; i < jobs; i++) {
            is_last = !run_small_job(b);
            assert_true(list_entries(b, &listed) == ERR_CORRUPT || listed == 0);
        }
        put_run(b, 20, 30, 5);
        restart(b);
        assert_rows(b, 0, KEYS, UNREADABLE);
        run_all_jobs(b);
        assert_int_equal(list_entries(b, &listed), OK);
        assert_int_equal(listed, 10);
        close_holes(b, unhides);
        assert_false(has_token(b, nameless));
        assert_rows(b, 0, 20, unhides ? 2 : NO_ROW);
        assert_rows(b, 20, 30, 5);
        assert_rows(b, 100, 250, unhides ? 1 : NO_ROW);
        assert_rows(b, 250, KEYS, unhides ? 4 : NO_ROW);
        node_sweep(&b->node);
        run_all_jobs(b);
        assert_int_equal(run_files(b), 0);
        bench_free(b);
    }
}

/* The operator may decide before the rows have left the level. */
static void test_unhiding_at_any_step(void **state)
{
    (void)state;
    for (size_t jobs = 1, is_last = false; !is_last; jobs++) {
        struct bench *b = lose_run(&(struct token){0});
        for (size_t i = 0; i < jobs; i++)
            is_last = !run_small_job(b);
        close_holes(b, true);
        run_all_jobs(b);
        assert_rows(b, 0, 100, 2);
        assert_rows(b, 100, 250, 1);
        assert_rows(b, 250, KEYS, 4);
        bench_free(b);
    }
}

static void test_tombstones_outlast_hidden_rows(void **state)
{
    (void)state;
    struct bench *b = lose_run(&(struct token){0});
    run_all_jobs(b);
    delete_rows(b, 250, KEYS, 5);
    node_flush(&b->node);
    node_sweep(&b->node);
    struct horizons *repaired = horizons_new();
    pass_s(b, 100 * 3600);
    horizons_repaired(repaired, &table_of(b)->id, TOKEN_MIN, TOKEN_MAX, wall_s(b->node.now.wall));
    store_set_horizons(b->node.store, repaired);
    node_flush(&b->node);
    node_purge(&b->node);
    close_holes(b, true);
    assert_rows(b, 250, KEYS, NO_ROW);
    bench_free(b);
    horizons_free(repaired);
}

/* The damage is found only after a write was flushed. That stays unless a repair has seen it. */
static void test_rows_that_arrived_after_the_last_repair(void **state)
{
    (void)state;
    for (int is_repaired = 0; is_repaired < 2; is_repaired++) {
        struct bench *b = bench_new(RUNS_ALWAYS);
        replicate(b);
        put_run(b, 0, KEYS, 1);
        put_run(b, 0, KEYS, 2);
        restart(b);
        put_run(b, 0, KEYS, 3);
        if (is_repaired)
            assert_true(store_sums_ask(b->node.store, table_of(b), NULL, NULL, false));
        run_all_jobs(b);
        flip(run_path(b, "1-1.mdb"), size_of(run_path(b, "1-1.mdb")) / 2, PAGE_BYTES);
        pass_s(b, 60);
        node_sweep(&b->node);
        close_holes(b, false);
        size_t gone = 0;
        for (size_t key = 0; key < KEYS; key++) {
            assert_true(row_at(b, key) == 3 || row_at(b, key) == NO_ROW);
            gone += row_at(b, key) == NO_ROW;
        }
        assert_in_range(gone, is_repaired, is_repaired ? KEYS / 4 : 0);
        bench_free(b);
    }
}

/* A run is damaged below one that no repair has seen, which the mode repair spares. */
static struct bench *spare_a_run(void)
{
    struct bench *b = bench_new(RUNS_ALWAYS);
    replicate(b);
    put_run(b, 0, KEYS, 1);
    put_run(b, 0, KEYS, 2);
    restart(b);
    put_run(b, 0, KEYS, 3);
    flip(run_path(b, "1-1.mdb"), size_of(run_path(b, "1-1.mdb")) / 2, PAGE_BYTES);
    pass_s(b, 60);
    node_sweep(&b->node);
    run_all_jobs(b);
    return b;
}

static void lower_grace(struct bench *b)
{
    struct schema_property grace = {.name = bytes_str("gc_grace_seconds"), .text = bytes_str("90")};
    struct schema_change change = {0};
    check_ok(schema_alter_table_options(b->node.schema, table_of(b),
                                        &(struct schema_properties){&grace, 1}, b->node.now.wall,
                                        &change, NULL),
             NULL, "alter");
    node_use_schema(&b->node, change.schema);
}

/* The node may have been cut off when the table was altered. */
static void test_the_rules_get_stricter_after_the_damage(void **state)
{
    (void)state;
    for (int is_altered = 0; is_altered < 2; is_altered++) {
        struct bench *b = spare_a_run();
        restart(b);
        if (is_altered)
            lower_grace(b);
        for (uint64_t epoch = 1; epoch < 3; epoch++) { /* it hides only once */
            check_ok(store_judge_holes_again(b->node.store, epoch, says, &(bool){false}), NULL,
                     "hide");
            run_all_jobs(b);
            (void)store_holes_are_new(b->node.store, b->node.now);
            if (epoch == 1)
                put_run(b, 0, KEYS / 2, 4);
        }
        close_holes(b, false);
        assert_rows(b, 0, KEYS / 2, 4);
        size_t gone = 0;
        for (size_t key = KEYS / 2; key < KEYS; key++)
            gone += row_at(b, key) == NO_ROW;
        assert_int_equal(gone > 0, is_altered);
        bench_free(b);
    }
}

static err_t write_late(struct bench *b, size_t key, enum data_source source)
{
    struct write_options how = {WRITE_CLASS_REPEATED, true, source, b->node.now.wall};
    struct buf m = {0};
    mutation_begin(&m, table_of(b), b->node.now.wall, bytes_str(b->keys[key]));
    op_put_partition_deletion(&m, (struct deletion){2, 1});
    err_t err = store_write_as(b->node.store, buf_bytes(&m), how, &(uint64_t){0}, NULL);
    buf_free(&m);
    return err;
}

/* Where purges do not wait for the refill, hints and batches do. */
static void test_late_writes_wait_for_the_refill(void **state)
{
    (void)state;
    struct bench *b = lose_run(&(struct token){0});
    run_all_jobs(b);
    assert_int_equal(write_late(b, 5, SOURCE_HINT), OK);
    lower_grace(b);
    pass_s(b, 60);
    assert_int_equal(write_late(b, 5, SOURCE_HINT), ERR_STALE);
    assert_int_equal(write_late(b, 5, SOURCE_BATCH), ERR_STALE);
    assert_int_equal(write_late(b, 5, SOURCE_NEW), OK);
    assert_int_equal(write_late(b, 5, SOURCE_REPLICA), OK);
    close_holes(b, false);
    assert_int_equal(write_late(b, 5, SOURCE_HINT), OK);
    bench_free(b);
}

/* A crash between the note and the hiding loses neither. */
static void test_lost_writes_hide_replayed_rows(void **state)
{
    (void)state;
    for (int unhides = 0; unhides < 2; unhides++) {
        struct bench *b = bench_new(RUNS_ALWAYS);
        replicate(b);
        put_run(b, 0, 100, 1);
        put_rows(b, 100, 200, 1);
        check_ok(store_begin_rebuild(b->node.store, 1), NULL, "rebuild");
        check_ok(store_note_lost_writes(b->node.store, b->node.schema, LOST_OF_RUN, says,
                                        &(bool){false}),
                 NULL, "note");
        restart(b);
        assert_true(store_must_hide(b->node.store));
        node_flush(&b->node);
        check_ok(store_hide_after_lost_writes(b->node.store), NULL, "hide");
        assert_false(store_must_hide(b->node.store));
        assert_int_equal(store_close_holes(b->node.store, table_of(b)), ERR_BUSY);
        put_run(b, 200, KEYS, 2);
        run_all_jobs(b);
        close_holes(b, unhides);
        check_ok(store_rebuilt(b->node.store, NULL, 0), NULL, "rebuilt");
        assert_rows(b, 0, 200, unhides ? 1 : NO_ROW);
        assert_rows(b, 200, KEYS, 2);
        bench_free(b);
    }
}

/* The other replicas may purge a restored tombstone without a repair. */
static void test_the_log_loses_a_restore(void **state)
{
    (void)state;
    for (int is_flushed = 0; is_flushed < 2; is_flushed++) {
        struct bench *b = bench_new(RUNS_ALWAYS);
        struct write_options how = {WRITE_CLASS_REPEATED, true, SOURCE_SNAPSHOT, b->node.now.wall};
        struct buf m = {0};
        replicate(b);
        mutation_begin(&m, table_of(b), b->node.now.wall, bytes_str(b->keys[0]));
        op_put_partition_deletion(&m, (struct deletion){2, 1});
        for (int i = 0; i < 2; i++) { /* each memtable is noted */
            put_run(b, 0, KEYS, 1);
            check_ok(store_write_as(b->node.store, buf_bytes(&m), how, &(uint64_t){0}, NULL), NULL,
                     "restore");
        }
        if (is_flushed)
            node_flush(&b->node);
        node_close(&b->node);
        node_open_store(&b->node);
        check_ok(store_begin_rebuild(b->node.store, 1), NULL, "rebuild");
        check_ok(store_note_lost_writes(b->node.store, b->node.schema, LOST_OF_LOG, says,
                                        &(bool){false}),
                 NULL, "note");
        assert_int_equal(store_must_hide(b->node.store), !is_flushed);
        buf_free(&m);
        bench_free(b);
    }
}

/* Release 0.2.4 leaves the same hole as a node that takes itself for the only replica. */
static void test_a_run_was_lost_without_hiding(void **state)
{
    (void)state;
    struct bench *b = lose_run(&(struct token){0});
    size_t listed;
    store_runs_tell_others(b->node.store, 1, says, &(bool){true});
    run_all_jobs(b);
    restart(b);
    for (int is_alone = 1; is_alone >= 0; is_alone--) {
        check_ok(store_judge_holes_again(b->node.store, 2 - is_alone, says, &(bool){is_alone}),
                 NULL, "hide");
        run_all_jobs(b);
        assert_int_equal(list_entries(b, &listed), OK);
        assert_int_equal(listed > 0, is_alone);
    }
    put_run(b, 20, 30, 5);
    check_ok(store_judge_holes_again(b->node.store, 3, says, &(bool){false}), NULL, "hide");
    close_holes(b, false);
    assert_rows(b, 0, 20, NO_ROW);
    assert_rows(b, 20, 30, 5);
    bench_free(b);
}

/* Flushes go on meanwhile. */
static void test_hiding_waits_for_room(void **state)
{
    (void)state;
    enum { RUN_BYTES = KEYS * VALUE_BYTES };
    struct disk_sim *disk = disk_sim_new();
    struct bench *b = lose_run(&(struct token){0});
    disk_sim_set_capacity(disk, 100 * RUN_BYTES);
    struct room *room = node_add_room(&b->node, disk, 8 << 10, 0);
    put_rows(b, 20, 30, 5);
    disk_sim_set_capacity(disk, RUN_BYTES);
    run_all_jobs(b);
    node_flush(&b->node);
    assert_true(store_hiding_lacks_bytes(b->node.store, table_of(b)) > 0);
    disk_sim_set_capacity(disk, 100 * RUN_BYTES);
    run_all_jobs(b);
    assert_int_equal(store_hiding_lacks_bytes(b->node.store, table_of(b)), 0);
    close_holes(b, false);
    assert_rows(b, 0, 20, NO_ROW);
    assert_rows(b, 20, 30, 5);
    bench_free(b);
    room_close(room);
    disk_sim_free(disk);
}

enum { DELETED = 100 };

/* The level has the tombstones of the first keys, and a run has rows that they cover. A piece of
 * the level's first block is damaged. */
static struct bench *lose_tombstones(bool is_alone)
{
    struct bench *b = bench_new(RUNS_ALWAYS);
    replicate(b);
    put_run(b, 0, KEYS, 1);
    delete_rows(b, 0, DELETED, 3);
    node_flush(&b->node);
    node_sweep(&b->node);
    put_run(b, 0, KEYS, 2);
    assert_int_equal(runs_of(b).count, 1);
    assert_rows(b, 0, DELETED, NO_ROW);
    assert_true(node_flip_byte(
        &b->node, catalogue_record(&b->node.store->tables, table_of(b))->kv_slot, 400));
    pass_s(b, 1);
    store_runs_tell_others(b->node.store, wall_s(b->node.now.wall), says, &is_alone);
    return b;
}

/* Closes the holes as a repair does that brings nothing. Returns how many deleted rows are back. */
static size_t count_returned(struct bench *b)
{
    size_t count = 0;
    assert_true(store_has_holes(b->node.store, table_of(b)));
    close_holes(b, false);
    for (size_t key = 0; key < DELETED; key++) {
        assert_true(row_at(b, key) != UNREADABLE);
        count += row_at(b, key) != NO_ROW;
    }
    assert_rows(b, KEYS / 2, KEYS, 2);
    return count;
}

enum finder { BY_WALK, BY_CHECK, BY_SWEEP, FINDERS };

static void find_damage(struct bench *b, enum finder finder)
{
    if (finder == BY_WALK)
        node_purge(&b->node);
    if (finder == BY_CHECK)
        node_check(&b->node, table_of(b));
    if (finder != BY_SWEEP)
        restart(b);
    node_sweep(&b->node);
    node_purge(&b->node); /* a sweep may leave the piece itself to the next writer */
}

static void test_the_level_loses_purged_tombstones(void **state)
{
    (void)state;
    for (enum finder finder = 0; finder < FINDERS; finder++) {
        struct bench *b = lose_tombstones(false);
        find_damage(b, finder);
        assert_int_equal(count_returned(b), 0);
        bench_free(b);
    }
}

/* The late writes are in the memtable when a sweep finds a lost run, when a walk finds a damaged
 * piece, or when their own flush does. The node may crash before it has flushed them. */
static void test_late_writes_in_memory(void **state)
{
    (void)state;
    enum { IN_RUN, BY_A_WALK, BY_THE_FLUSH, WAYS };
    for (int i = 0; i < 2 * WAYS; i++) {
        int way = i / 2, crashes = i % 2;
        struct bench *b = bench_new(RUNS_ALWAYS);
        replicate(b);
        ((struct table *)(uintptr_t)table_of(b))->options.tombstone_gc.mode = TOMBSTONE_GC_TIMEOUT;
        put_run(b, 0, KEYS, 1);
        delete_rows(b, 0, DELETED, 3);
        node_flush(&b->node);
        if (way != IN_RUN)
            node_sweep(&b->node);
        if (way == BY_THE_FLUSH)
            b->node.runs.fan_in = 0;
        put_rows(b, 0, DELETED, 2);
        node_sync(&b->node);
        if (way == IN_RUN)
            assert_int_equal(unlink(run_path(b, "1-1.mdb")), 0);
        else
            assert_true(node_flip_byte(
                &b->node, catalogue_record(&b->node.store->tables, table_of(b))->kv_slot, 400));
        restart(b);
        if (way == BY_A_WALK)
            node_check(&b->node, table_of(b));
        run_all_jobs(b);
        if (crashes)
            restart(b);
        assert_int_equal(store_holes_are_new(b->node.store, b->node.now), way != BY_THE_FLUSH);
        assert_true(way == BY_THE_FLUSH || store_flush_wanted(b->node.store, b->node.now));
        node_flush(&b->node);
        (void)store_holes_are_new(b->node.store, b->node.now);
        put_run(b, 0, 1, 5);
        run_all_jobs(b);
        assert_true(store_has_holes(b->node.store, table_of(b)));
        close_holes(b, false);
        assert_rows(b, 0, 1, 5);
        assert_rows(b, 1, DELETED, NO_ROW);
        bench_free(b);
    }
}

static void test_an_only_replica_hides_nothing(void **state)
{
    (void)state;
    struct bench *b = lose_tombstones(true);
    find_damage(b, BY_SWEEP);
    assert_true(count_returned(b) > 0);
    bench_free(b);
}

static bool is_other(const void *ctx, const struct keyspace *ks)
{
    (void)ctx;
    return bytes_equal(ks->name, bytes_str("other"));
}

static void test_an_only_replica_of_another_keyspace(void **state)
{
    (void)state;
    struct bench *b = lose_tombstones(false);
    add_replicated_keyspace(b, b->node.schema, "other");
    b->node.schema->next_slot = table_of(b)->slot + (1 << 16); /* as after many drops */
    const struct table *other = node_table_in(&b->node, "other", "t", NULL, NULL);
    assert_int_equal(other->slot, table_of(b)->slot + (1 << 16));
    for (int64_t ts = 1; ts <= 2; ts++) { /* the first flush goes into the level */
        put_simple(&b->node, other, bytes_str("p"), bytes_str("c"), ts, bytes_str("v"));
        node_flush(&b->node);
    }
    assert_int_equal(store_run_stats(b->node.store, other).count, 1);
    pass_s(b, 1);
    store_runs_tell_others(b->node.store, wall_s(b->node.now.wall), is_other, NULL);
    find_damage(b, BY_SWEEP);
    assert_int_equal(count_returned(b), 0);
    bench_free(b);
}

/* It would offer the rows of the run to the other replicas. */
static void test_repair_waits_until_the_hole_is_made(void **state)
{
    (void)state;
    struct bench *b = lose_tombstones(false);
    assert_int_equal(list_entries(b, &(size_t){0}), ERR_CORRUPT);
    node_purge(&b->node);
    assert_int_equal(list_entries(b, &(size_t){0}), OK);
    bench_free(b);
}

/* --- Others ----------------------------------------------------------------------------------- */

/* Nothing reads the runs but the scrub at the end of the walk. */
static void test_the_scrub_finds_damaged_runs(void **state)
{
    (void)state;
    static const char *const names[] = {NULL, "1-1.mdb", "2-2.mdb"};
    for (size_t i = 0; i < 3; i++) {
        struct bench *b = bench_new(RUNS_ALWAYS);
        put_run(b, 0, KEYS, 2);
        put_run(b, 0, KEYS, 2);
        node_close(&b->node);
        if (names[i])
            flip(run_path(b, names[i]), size_of(run_path(b, names[i])) / 2, PAGE_BYTES);
        node_open(&b->node);
        run_all_jobs(b);
        assert_int_equal(runs_of(b).count, 2);
        node_purge(&b->node);
        run_all_jobs(b);
        assert_int_equal(runs_of(b).count, names[i] ? 0 : 2);
        assert_int_equal(store_has_holes(b->node.store, table_of(b)), names[i] != NULL);
        assert_in_range(count_unreadable(b), names[i] != NULL, KEYS / 4);
        bench_free(b);
    }
}

/* Each step reads one block, so the scrub goes on in the middle of a run. */
static void test_the_scrub_of_runs_in_small_steps(void **state)
{
    (void)state;
    struct bench *b = bench_new(RUNS_ALWAYS);
    struct scrub scrub = {0};
    size_t steps = 0, found = 0;
    put_run(b, 0, KEYS, 2);
    put_run(b, 0, KEYS, 2);
    node_close(&b->node);
    flip(run_path(b, "2-2.mdb"), size_of(run_path(b, "2-2.mdb")) / 2, PAGE_BYTES);
    node_open(&b->node);
    struct store *s = b->node.store;
    for (; scrub.part <= SCRUB_RUNS; steps++) {
        assert_int_equal(scrub_step(&scrub, s->env, s->schema, &s->tables, 1), OK);
        assert_true(steps < KEYS && (scrub.damaged_run == NULL || scrub.damaged_run->first == 2));
        found += scrub.damaged_run != NULL;
        scrub.damaged_run = NULL;
    }
    assert_int_equal(found, 1);
    assert_true(steps > KEYS * VALUE_BYTES / PAGE_BYTES);
    bench_free(b);
}

/* The runs may have rows that the level had deleted. */
static void test_runs_are_set_aside_with_the_level(void **state)
{
    (void)state;
    struct bench *b = bench_new(RUNS_ALWAYS);
    struct fail f = {.arena = &b->node.arena};
    char path[1024];
    put_run(b, 0, KEYS, 2);
    node_close(&b->node);
    check_ok(kv_set_aside(b->node.directory, wall_s(b->node.now.wall), &f), &f, "set aside");
    assert_int_equal(run_files(b), 0);
    snprintf(path, sizeof path, "%s/runs.damaged-1/1-1.mdb", b->node.directory);
    assert_int_equal(access(path, F_OK), 0);
    bench_free(b);
}

/* A directory cannot be made where a file is. */
static void test_a_run_that_cannot_be_written(void **state)
{
    (void)state;
    struct bench *b = bench_new(RUNS_ALWAYS);
    char path[1024];
    snprintf(path, sizeof path, "%s/" KV_RUNS_DIRECTORY, b->node.directory);
    close(open(path, O_CREAT | O_WRONLY, 0600));
    put_run(b, 0, KEYS, 2);
    assert_int_equal(runs_of(b).count, 0);
    assert_rows(b, 0, KEYS, 2);
    bench_free(b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_each_part_of_a_file),
        cmocka_unit_test(test_missing_short_and_foreign_files),
        cmocka_unit_test(test_a_compaction_meets_damage),
        cmocka_unit_test(test_a_narrow_sweep_passes_a_whole_piece),
        cmocka_unit_test(test_lost_tombstones),
        cmocka_unit_test(test_unhiding_at_any_step),
        cmocka_unit_test(test_tombstones_outlast_hidden_rows),
        cmocka_unit_test(test_rows_that_arrived_after_the_last_repair),
        cmocka_unit_test(test_lost_writes_hide_replayed_rows),
        cmocka_unit_test(test_the_log_loses_a_restore),
        cmocka_unit_test(test_a_run_was_lost_without_hiding),
        cmocka_unit_test(test_the_rules_get_stricter_after_the_damage),
        cmocka_unit_test(test_late_writes_wait_for_the_refill),
        cmocka_unit_test(test_hiding_waits_for_room),
        cmocka_unit_test(test_the_level_loses_purged_tombstones),
        cmocka_unit_test(test_late_writes_in_memory),
        cmocka_unit_test(test_an_only_replica_hides_nothing),
        cmocka_unit_test(test_an_only_replica_of_another_keyspace),
        cmocka_unit_test(test_repair_waits_until_the_hole_is_made),
        cmocka_unit_test(test_the_scrub_finds_damaged_runs),
        cmocka_unit_test(test_the_scrub_of_runs_in_small_steps),
        cmocka_unit_test(test_runs_are_set_aside_with_the_level),
        cmocka_unit_test(test_a_run_that_cannot_be_written),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
