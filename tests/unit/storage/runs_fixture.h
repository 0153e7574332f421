/* A table of KEYS partitions with one row each, in a store whose flushes write runs. */
#ifndef TESTS_UNIT_STORAGE_RUNS_FIXTURE_H
#define TESTS_UNIT_STORAGE_RUNS_FIXTURE_H

#include "tests/unit/storage/fixture.h"

#include "storage/jobs/emptying.h"
#include "storage/jobs/table_merge.h"
#include "storage/kv/kv.h"
#include "storage/store_priv.h"

enum { KEYS = 300, GRACE_S = 100, VALUE_BYTES = 200 };

struct bench {
    struct node node;
    /* Keys in the order of their tokens. */
    char keys[KEYS][8];
};

UNUSED static const struct table *table_of(struct bench *b)
{
    return node_find(&b->node, "t");
}

UNUSED static struct token token_at(const struct bench *b, size_t key)
{
    return token_of_key(bytes_str(b->keys[key]));
}

UNUSED static void pass_s(struct bench *b, int64_t seconds)
{
    b->node.now.wall.us += seconds * 1000000;
    b->node.now.mono.us += seconds * 1000000;
    store_tell_time(b->node.store, b->node.now);
}

/* The values cannot be compressed, so that a run has many pages. */
UNUSED static void put_rows(struct bench *b, size_t from, size_t to, int64_t ts)
{
    struct prng r;
    uint64_t value[VALUE_BYTES / 8];
    prng_init(&r, (uint64_t)ts);
    for (size_t key = from; key < to; key++) {
        for (size_t i = 0; i < sizeof value / sizeof *value; i++)
            value[i] = prng_u64(&r);
        put_simple(&b->node, table_of(b), bytes_str(b->keys[key]), bytes_str("c"), ts,
                   bytes_of(value, sizeof value));
    }
}

/* Deletes partitions, as of that second. */
UNUSED static void delete_rows_at(struct bench *b, size_t from, size_t to, int64_t ts, int64_t at_s)
{
    struct buf ops = {0};
    op_put_partition_deletion(&ops, (struct deletion){ts, at_s});
    for (size_t key = from; key < to; key++)
        check_ok(node_write(&b->node, table_of(b), bytes_str(b->keys[key]), &ops), NULL, "delete");
    buf_free(&ops);
}

UNUSED static void delete_rows(struct bench *b, size_t from, size_t to, int64_t ts)
{
    delete_rows_at(b, from, to, ts, wall_s(b->node.now.wall));
}

UNUSED static void put_run(struct bench *b, size_t from, size_t to, int64_t ts)
{
    put_rows(b, from, to, ts);
    node_flush(&b->node);
}

enum { NO_ROW = 0, UNREADABLE = -1 };
/* Returns the timestamp of the key's row, or one of these. */
UNUSED static int64_t row_at(struct bench *b, size_t key)
{
    struct bytes pk = bytes_str(b->keys[key]);
    struct slice slice = {bytes_str("c"), bytes_str("d")};
    struct read_command cmd = {.table = table_of(b),
                               .now_s = wall_s(b->node.now.wall),
                               .keys = &pk,
                               .keys_count = 1,
                               .slices = &slice,
                               .slices_count = 1};
    struct buf out = {0};
    struct row row = {.marker.timestamp = NO_ROW};
    err_t err = node_read(&b->node, &cmd, 10, &out);
    struct result_ops it = result_ops(buf_bytes(&out));
    if (err == OK && result_next_row(&it))
        assert_int_equal(row_decode(it.op.body, &row), OK);
    assert_true(err == OK || err == ERR_CORRUPT);
    buf_free(&out);
    return err == OK ? row.marker.timestamp : UNREADABLE;
}

#define assert_rows(b, from, to, ts)                \
    for (size_t key_ = (from); key_ < (to); key_++) \
        if (row_at(b, key_) != (ts))                \
    fail_msg("key %zu has %lld, not %lld", key_, (long long)row_at(b, key_), (long long)(ts))

UNUSED static struct run_stats runs_of(struct bench *b)
{
    return store_run_stats(b->node.store, NULL);
}

UNUSED static const char *run_path(const struct bench *b, const char *name)
{
    static char path[1024];
    snprintf(path, sizeof path, "%s/" KV_RUNS_DIRECTORY "/%s", b->node.directory, name);
    return path;
}

UNUSED static size_t run_files(const struct bench *b)
{
    size_t count = 0;
    DIR *d = opendir(run_path(b, ""));
    for (struct dirent *e; d && (e = readdir(d));)
        count += strstr(e->d_name, ".mdb") != NULL;
    if (d)
        closedir(d);
    return count;
}

UNUSED static void restart(struct bench *b)
{
    node_sync(&b->node);
    node_close(&b->node);
    node_open(&b->node);
}

UNUSED static void run_all_jobs(struct bench *b)
{
    while (node_run_job(&b->node))
        ;
}

static int by_token(const void *a, const void *b)
{
    int64_t x = token_of_key(bytes_str(a)).value, y = token_of_key(bytes_str(b)).value;
    return (x > y) - (x < y);
}

/* All rows are in the level, with timestamp 1. */
UNUSED static struct bench *bench_new_as(struct run_policy policy, struct form form)
{
    struct bench *b = calloc(1, sizeof *b);
    assert_non_null(b);
    for (size_t i = 0; i < KEYS; i++)
        snprintf(b->keys[i], sizeof b->keys[i], "k%zu", i);
    qsort(b->keys, KEYS, sizeof *b->keys, by_token);
    node_init_as(&b->node, 64 << 20, form);
    node_table(&b->node, "t", "gc_grace_seconds", "100");
    node_allow_runs(&b->node, policy);
    put_run(b, 0, KEYS, 1);
    assert_int_equal(runs_of(b).count, 0);
    return b;
}

UNUSED static struct bench *bench_new(struct run_policy policy)
{
    return bench_new_as(policy, FORM_BLOCKS);
}

/* Only the header has all of a long key, so a hole there leaves rows without a name. */
UNUSED static struct token add_nameless_partition(struct bench *b)
{
    struct store *s = b->node.store;
    struct table_merge m = {.rules.table = table_of(b)};
    struct level_prefix prefix;
    struct kv_txn *txn;
    uint8_t key[1000] = {1};
    struct bytes pk = bytes_of(key, sizeof key);
    for (uint8_t i = 0; i < 200; i++) /* more than one step removes */
        put_simple(&b->node, table_of(b), pk, bytes_of(&i, 1), 1, bytes_str("v"));
    node_flush(&b->node);
    node_sweep(&b->node);
    store_reader_reset(s);
    assert_int_equal(store_write_begin(s, &txn), OK);
    assert_int_equal(table_merge_begin(&m, s, txn, catalogue_record(&s->tables, table_of(b))), OK);
    assert_int_equal(level_prefix_find(&m.w.view, token_of_key(pk), pk, &prefix, &(bool){0}), OK);
    assert_int_equal(level_header_del(&m.w, &prefix,
                                      &(struct level_header){.deletion = DELETION_NONE, .pk = pk}),
                     OK);
    assert_int_equal(table_merge_end(&m, txn, OK), OK);
    assert_int_equal(kv_write_commit(txn), OK);
    return token_of_key(pk);
}

UNUSED static bool has_token(struct bench *b, struct token t)
{
    struct token_map tokens = {0};
    token_map_set(&tokens, bytes_str("ks"), token_set_of((struct token){t.value - 1}, t));
    bool in_memory, has = store_has_tokens(b->node.store, &tokens, &in_memory);
    assert_false(in_memory);
    token_map_free(&tokens);
    return has;
}

UNUSED static void empty_range(struct bench *b, struct token after, struct token to)
{
    struct fail f = {.arena = &b->node.arena};
    struct token_map tokens = {0};
    token_map_set(&tokens, bytes_str("ks"), token_set_of(after, to));
    struct emptying *e = emptying_new(b->node.store);
    for (bool done = false; !done;) {
        assert_true(emptying_begin(e, &tokens));
        check_ok(emptying_step(e, 0, &done, &f), &f, "emptying");
        check_ok(emptying_end(e), NULL, "end");
    }
    emptying_free(e);
    assert_false(store_has_tokens(b->node.store, &tokens, &(bool){0}));
    token_map_free(&tokens);
}

UNUSED static void bench_free(struct bench *b)
{
    node_free(&b->node);
    free(b);
}

#endif
