/* Snapshots of tables with runs: the level and the runs are of one commit, whatever happens between
 * the steps, and an unchanged level is linked. */
/* Tiers: quick, and rest with sanitizers. */
#include "tests/unit/storage/moving_fixture.h"
#include "tests/unit/storage/runs_fixture.h"

#include "storage/jobs/copy_job.h"
#include "storage/jobs/restore.h"
#include "storage/jobs/saved_runs.h"

#include <fcntl.h>
#include <glob.h>
#include <sys/stat.h>
#include <sys/wait.h>

enum { STEP_BYTES = 8 << 10, PATH_BYTES = 700 };

struct snapshot {
    char directory[600];
    struct copy_job *job;
    struct copy_result result;
    /* What the table had when the commit was fixed. */
    struct buf expected;
};

/* Everything, tombstones too. */
static struct buf content(struct bench *b)
{
    struct read_command c = read_command_of_table(table_of(b), wall_s(b->node.now.wall));
    struct buf out = {0};
    c.want_static = c.with_tombstones = true;
    check_ok(node_read(&b->node, &c, UINT32_MAX, &out), NULL, "read");
    return out;
}

static void expect_present(struct bench *b, struct snapshot *s)
{
    buf_free(&s->expected);
    s->expected = content(b);
}

static void begin(struct bench *b, struct snapshot *s, const struct snapshot *earlier)
{
    struct fail f = {.arena = &b->node.arena};
    *s = (struct snapshot){0};
    make_directory(s->directory, sizeof s->directory);
    s->job =
        store_table_copy_begin(b->node.store, table_of(b),
                               (struct table_copy){.directory = s->directory,
                                                   .earlier = earlier ? earlier->directory : NULL},
                               &f);
    assert_non_null(s->job);
    expect_present(b, s);
}

/* Does what a shard does. s->job is NULL after the last step. */
static err_t step(struct bench *b, struct snapshot *s)
{
    struct fail f = {.arena = &b->node.arena};
    bool done, has_more = false;
    err_t err = copy_job_step(s->job, STEP_BYTES, &done, &f);
    if (err == OK && done)
        err = store_copy_settle(b->node.store, s->job, &has_more, &f);
    if (has_more)
        expect_present(b, s);
    if (err == OK && (!done || has_more))
        return OK;
    check_ok(store_copy_end(b->node.store, s->job, err == OK, &s->result, &f), &f, "end");
    s->job = NULL;
    return err;
}

static err_t finish(struct bench *b, struct snapshot *s)
{
    while (s->job)
        TRY(step(b, s));
    return OK;
}

static void take(struct bench *b, struct snapshot *s, const struct snapshot *earlier)
{
    begin(b, s, earlier);
    assert_int_equal(finish(b, s), OK);
}

static void snapshot_free(struct snapshot *s)
{
    buf_free(&s->expected);
    remove_directory(s->directory);
}

/* Empties the table first. */
static err_t restore(struct bench *b, const struct snapshot *s)
{
    struct node *n = &b->node;
    struct fail f = {.arena = &n->arena};
    struct schema *was = schema_ref(n->schema), *emptied;
    const struct table *from = table_of(b);
    struct restore *r = NULL;
    uint64_t seq;
    check_ok(schema_truncate_table(n->schema, &from->id, &emptied, &f), &f, "truncate");
    node_use_schema(n, emptied);
    node_flush(n);
    run_all_jobs(b);
    assert_int_equal(run_files(b), 0);
    err_t err = store_restore_begin(
        n->store,
        (struct restore_source){.directory = s->directory, .has_runs = s->result.has_runs}, was,
        from, table_of(b), &r, &f);
    for (bool done = false; err == OK && !done;)
        err = store_restore_step(r, n->now, &seq, &done, &f);
    store_restore_end(r);
    schema_unref(was);
    return err;
}

static void assert_restores(struct bench *b, struct snapshot *s)
{
    assert_int_equal(restore(b, s), OK);
    struct buf found = content(b);
    assert_int_equal(found.n, s->expected.n);
    assert_memory_equal(found.p, s->expected.p, found.n);
    buf_free(&found);
    snapshot_free(s);
}

/* Returns the path of the first file of the snapshot that matches. */
static const char *path_of(const struct snapshot *s, const char *pattern)
{
    static char path[PATH_BYTES];
    glob_t found;
    snprintf(path, sizeof path, "%s/%s", s->directory, pattern);
    assert_int_equal(glob(path, 0, NULL, &found), 0);
    snprintf(path, sizeof path, "%s", found.gl_pathv[0]);
    globfree(&found);
    return path;
}

static struct stat stat_of(const struct snapshot *s, const char *pattern)
{
    struct stat st;
    assert_int_equal(stat(path_of(s, pattern), &st), 0);
    return st;
}

static bool share_level(const struct snapshot *a, const struct snapshot *b)
{
    return stat_of(a, "data.mdb").st_ino == stat_of(b, "data.mdb").st_ino;
}

/* Changes a bit in each 512 bytes of the middle third of the file. */
static void spoil(const char *path)
{
    int fd = open(path, O_RDWR | O_CLOEXEC);
    off_t size = lseek(fd, 0, SEEK_END);
    for (off_t at = size / 3; at < 2 * size / 3; at += 512) {
        uint8_t byte;
        assert_int_equal(pread(fd, &byte, 1, at), 1);
        byte ^= 1;
        assert_int_equal(pwrite(fd, &byte, 1, at), 1);
    }
    close(fd);
}

static void delete_ranges(struct bench *b, size_t from, size_t to, int64_t ts)
{
    struct buf ops = {0};
    op_put_range_tombstone(&ops, bytes_str("b"), bytes_str("d"),
                           (struct deletion){ts, wall_s(b->node.now.wall)});
    for (size_t key = from; key < to; key++)
        check_ok(node_write(&b->node, table_of(b), bytes_str(b->keys[key]), &ops), NULL, "delete");
    buf_free(&ops);
}

/* Tombstones of the level cover rows of runs at the keys 0 to 40, and tombstones of runs cover rows
 * of the level at 40 to 80. The rows from 100 on are newer in a run. */
static struct bench *bench_with_runs(bool shares)
{
    struct run_policy p = RUNS_ALWAYS;
    p.fan_in = 4;
    struct bench *b = bench_new(p);
    delete_rows(b, 0, 20, 5);
    delete_ranges(b, 20, 40, 5);
    node_flush(&b->node);
    node_sweep(&b->node);
    put_run(b, 0, 40, 3);
    delete_rows(b, 40, 60, 5);
    delete_ranges(b, 60, 80, 5);
    node_flush(&b->node);
    put_run(b, 100, KEYS, 4);
    assert_int_equal(runs_of(b).count, 3);
    b->node.store->options.clones_tables = shares;
    return b;
}

/* False on a file system with reflinks, where the level is cloned and not linked. */
static bool copies_level(const struct snapshot *s)
{
    char path[PATH_BYTES];
    snprintf(path, sizeof path, "%s/fingerprint", s->directory);
    return access(path, F_OK) == 0;
}

/* --- One commit ------------------------------------------------------------------------------- */

static void test_tombstones_cover_rows_of_other_files(void **state)
{
    (void)state;
    for (int shares = 0; shares < 2; shares++) {
        struct bench *b = bench_with_runs(shares);
        struct snapshot s;
        take(b, &s, NULL);
        assert_true(s.result.has_runs && runs_of(b).count == 3);
        assert_int_equal(stat_of(&s, "*-*.run").st_nlink, 1 + shares);
        pass_s(b, 10 * GRACE_S); /* no tombstone may be cut off before the merge */
        assert_int_equal(restore(b, &s), OK);
        assert_rows(b, 0, 80, NO_ROW);
        assert_rows(b, 80, 100, 1);
        assert_rows(b, 100, KEYS, 4);
        snapshot_free(&s);
        bench_free(b);
    }
}

static void test_void_rows_stay_away(void **state)
{
    (void)state;
    struct bench *b = bench_with_runs(true);
    struct snapshot s;
    empty_range(&b->node, TOKEN_MIN, token_at(b, 150));
    take(b, &s, NULL);
    assert_true(s.result.has_runs);
    assert_restores(b, &s);
    assert_rows(b, 0, 151, NO_ROW);
    assert_rows(b, 151, KEYS, 4);
    bench_free(b);
}

enum event { SWEEP, SLOW_SWEEP, COMPACTION, EVENTS };
enum form_of_level { COPIED, UNSHARED, LINKED, FORMS };

static void let_happen(struct bench *b, enum event e)
{
    put_run(b, 90, 110, 7);
    if (e != COMPACTION)
        assert_true(store_sweep_ask(b->node.store, NULL, NULL));
    if (e != SLOW_SWEEP)
        run_all_jobs(b);
}

/* Returns false if the snapshot has fewer steps. */
static bool try_event(enum form_of_level form, enum event e, int before_step)
{
    struct bench *b = bench_with_runs(form != UNSHARED);
    struct snapshot first, s;
    int steps = 0;
    take(b, &first, NULL);
    begin(b, &s, form == LINKED ? &first : NULL);
    for (; s.job; steps++) {
        if (steps == before_step)
            let_happen(b, e);
        else if (steps > before_step)
            (void)node_run_job(&b->node);
        assert_int_equal(step(b, &s), OK);
    }
    assert_true(form != LINKED || !copies_level(&first) || share_level(&first, &s));
    snapshot_free(&first);
    assert_restores(b, &s);
    bench_free(b);
    return steps > before_step;
}

static void test_jobs_between_the_steps(void **state)
{
    (void)state;
    for (enum form_of_level form = 0; form < FORMS; form++)
        for (enum event e = 0; e < EVENTS; e++)
            for (int at = 0; try_event(form, e, at);)
                at += 1 + at / 4;
}

/* A child takes some steps, and is gone without closing anything. The start then removes the
 * unfinished snapshot, which must cost neither the table nor the earlier snapshot a row. */
static void test_a_crash_between_the_steps(void **state)
{
    (void)state;
    enum { FINISHED = 3 };
    struct bench *b = bench_with_runs(true);
    struct snapshot first, s;
    take(b, &first, NULL);
    for (int steps = 0, status = 0; WEXITSTATUS(status) != FINISHED; steps++) {
        struct fail f = {.arena = &b->node.arena};
        s = (struct snapshot){0};
        make_directory(s.directory, sizeof s.directory);
        node_sync(&b->node);
        node_close(&b->node);
        if (fork() == 0) {
            node_open(&b->node);
            b->node.store->options.clones_tables = true;
            s.job = store_table_copy_begin(b->node.store, table_of(b),
                                           (struct table_copy){s.directory, first.directory}, &f);
            for (int i = 0; i < steps && s.job; i++)
                if (step(b, &s) != OK)
                    abort();
            _exit(s.job ? 0 : FINISHED);
        }
        assert_true(wait(&status) > 0 && WIFEXITED(status));
        snapshot_free(&s);
        node_open(&b->node);
        assert_rows(b, 0, 80, NO_ROW);
        assert_rows(b, 100, KEYS, 4);
    }
    assert_restores(b, &first);
    bench_free(b);
}

/* --- Links ------------------------------------------------------------------------------------ */

static void test_only_an_unchanged_level_is_linked(void **state)
{
    (void)state;
    struct bench *b = bench_with_runs(true);
    struct snapshot s[4];
    take(b, &s[0], NULL);
    put_run(b, 200, 210, 8);
    restart(b);
    b->node.store->options.clones_tables = true;
    take(b, &s[1], &s[0]);
    assert_true(share_level(&s[0], &s[1]) == copies_level(&s[0]));
    node_sweep(&b->node);
    take(b, &s[2], &s[1]);
    assert_false(share_level(&s[1], &s[2]) || s[2].result.has_runs);
    put_run(b, 200, 210, 9); /* which changes no count of the level */
    node_sweep(&b->node);
    take(b, &s[3], &s[2]);
    assert_false(share_level(&s[2], &s[3]));
    assert_restores(b, &s[3]);
    for (size_t i = 0; i < 3; i++)
        snapshot_free(&s[i]);
    bench_free(b);
}

static void test_a_damaged_copy_is_not_linked(void **state)
{
    (void)state;
    for (int how = 0; how < 4; how++) {
        struct bench *b = bench_with_runs(true);
        struct snapshot first, s;
        take(b, &first, NULL);
        off_t size = stat_of(&first, "data.mdb").st_size;
        if (how == 0)
            spoil(path_of(&first, "data.mdb"));
        else if (how == 1)
            assert_int_equal(unlink(path_of(&first, "data.sum")), 0);
        else
            assert_int_equal(truncate(path_of(&first, "data.mdb"), how == 2 ? size / 2 : 0), 0);
        take(b, &s, &first);
        assert_false(share_level(&first, &s));
        snapshot_free(&first);
        assert_restores(b, &s);
        bench_free(b);
    }
}

/* --- Damage ----------------------------------------------------------------------------------- */

static void test_a_damaged_run_fails_a_snapshot(void **state)
{
    (void)state;
    struct bench *b = bench_with_runs(false);
    struct snapshot s;
    struct fail f = {.arena = &b->node.arena};
    begin(b, &s, NULL);
    spoil(run_path(b, "4-4.mdb"));
    bool done = false;
    while (!done)
        check_ok(copy_job_step(s.job, STEP_BYTES, &done, &f), &f, "step");
    check_ok(store_copy_settle(b->node.store, s.job, &done, &f), &f, "settle");
    assert_int_equal(finish(b, &s), ERR_CORRUPT);

    /* Once a read has met the damage, a snapshot is refused before it reads anything. */
    restart(b);
    b->node.store->options.clones_tables = true;
    assert_false(store_has_damaged_runs(b->node.store, table_of(b)));
    for (size_t key = 0; key < KEYS; key++)
        (void)row_at(b, key);
    assert_true(store_has_damaged_runs(b->node.store, table_of(b)));
    assert_null(store_table_copy_begin(b->node.store, table_of(b),
                                       (struct table_copy){s.directory, "/nowhere"}, &f));
    assert_int_equal(f.err, ERR_CORRUPT);
    snapshot_free(&s);
    bench_free(b);
}

static void test_damaged_files_fail_a_restore(void **state)
{
    (void)state;
    static const char *const files[] = {"list.run", "4-*.run"};
    for (int i = 0; i < 6; i++) {
        struct bench *b = bench_with_runs(false);
        struct snapshot s;
        take(b, &s, NULL);
        const char *path = path_of(&s, files[i % 2]);
        if (i / 2 == 0)
            spoil(path);
        else
            assert_int_equal(i / 2 == 1 ? unlink(path) : truncate(path, 20), 0);
        err_t err = restore(b, &s);
        assert_true(err == ERR_CORRUPT || err == ERR_IO);
        snapshot_free(&s);
        bench_free(b);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_tombstones_cover_rows_of_other_files),
                                       cmocka_unit_test(test_void_rows_stay_away),
                                       cmocka_unit_test(test_jobs_between_the_steps),
                                       cmocka_unit_test(test_a_crash_between_the_steps),
                                       cmocka_unit_test(test_only_an_unchanged_level_is_linked),
                                       cmocka_unit_test(test_a_damaged_copy_is_not_linked),
                                       cmocka_unit_test(test_a_damaged_run_fails_a_snapshot),
                                       cmocka_unit_test(test_damaged_files_fail_a_restore)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
