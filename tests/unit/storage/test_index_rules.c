/* An index and a view against scans, while flushes, sweeps, compactions and builds take single
 * steps between writes, searches and crashes. Few values and many rows make entries go stale and
 * come back all the time. Each rule of storage/index/README.md has a planted bug that this must
 * find. */
/* Tiers: rest, and long with sanitizers. */
#include "tests/unit/storage/index_fixture.h"

#include "storage/index/index_priv.h"
#include "storage/level/level_filter.h"
#include "tests/wrap.h"

enum { KEYS = 200, VALUES = 3, OPS = 400, PLANT_SEEDS = 200 };

static enum plant {
    NO_PLANT,
    ENTRIES_NOT_FLUSHED,
    ROWS_BEFORE_ENTRIES,
    DEAD_BEFORE_ROWS,
    VALIDATION_SKIPS_RUNS,
    STAMP_STARTS_AGAIN,
    SCAN_SKIPS_MEMTABLES,
    SCAN_SKIPS_RUNS,
    POSITION_BEFORE_ENTRIES,
    PURGE_BEFORE_FLUSH,
    PURGE_SKIPS_RUNS,
    FILTER_OF_WHOLE_ENTRY,
    FILTER_LACKS_NEW_KEYS,
    PLANTS
} plant;

/* --- Planted bugs ----------------------------------------------------------------------------- */

WRAPS(entries_merge);
err_t __wrap_entries_merge(struct level_writer *w, const struct merge_watch *watch,
                           const struct memtable_partition *p, struct merge_position *pos,
                           uint64_t work_max, uint64_t *work, bool *done)
{
    err_t err = __real_entries_merge(w, watch, p, pos, work_max, work, done);
    *done |= plant == ENTRIES_NOT_FLUSHED;
    return err;
}

WRAPS(run_flush_list);
err_t __wrap_run_flush_list(struct run_flush *f, bool of_indexes, struct kv_txn *txn,
                            struct catalogue *tables)
{
    return __real_run_flush_list(f, of_indexes != (plant == ROWS_BEFORE_ENTRIES), txn, tables);
}

WRAPS(entries_put);
void __wrap_entries_put(struct buf *ops, struct bytes entry, enum entry_kind kind, int64_t stamp)
{
    bool is_bent = plant == DEAD_BEFORE_ROWS && kind == ENTRY_DEAD_IN_MEMORY;
    __real_entries_put(ops, entry, is_bent ? ENTRY_DEAD : kind, stamp);
}

WRAPS(store_runs_for_read);
err_t __wrap_store_runs_for_read(struct store *s, const struct run_list *l,
                                 const struct read_command *cmd, const struct read_position *pos,
                                 bool leaves_cold, const struct run_reader *readers[RUNS_MAX],
                                 size_t *count)
{
    err_t err = __real_store_runs_for_read(s, l, cmd, pos, leaves_cold, readers, count);
    *count = plant == VALIDATION_SKIPS_RUNS && cmd->with_tombstones ? 0 : *count;
    return err;
}

WRAPS(store_indexes_load);
err_t __wrap_store_indexes_load(struct store *s)
{
    err_t err = __real_store_indexes_load(s);
    s->indexes->stamp = plant == STAMP_STARTS_AGAIN ? 0 : s->indexes->stamp;
    return err;
}

WRAPS(store_holds);
void __wrap_store_holds(const struct store *s, const struct table *t, bool *memory, bool *level)
{
    __real_store_holds(s, t, memory, level);
    *memory &= !(plant == SCAN_SKIPS_MEMTABLES && *level);
}

WRAPS(index_scan_some);
err_t __wrap_index_scan_some(struct index_scan *x, const struct level_view *level,
                             const struct run_list *runs, uint64_t work_max, uint64_t *work,
                             bool *done)
{
    return __real_index_scan_some(x, level, plant == SCAN_SKIPS_RUNS ? NULL : runs, work_max, work,
                                  done);
}

WRAPS(index_flush_begin);
err_t __wrap_index_flush_begin(const struct index_flush *f, struct kv_txn *txn,
                               struct catalogue *tables)
{
    TRY(__real_index_flush_begin(f, txn, tables));
    return plant == POSITION_BEFORE_ENTRIES ? index_flush_end(f, txn, tables) : OK;
}

WRAPS(index_build_advance);
void __wrap_index_build_advance(struct store *s, struct index_status *x)
{
    __real_index_build_advance(s, x);
    if (plant == PURGE_BEFORE_FLUSH && x->build.phase == BUILD_FLUSH_ENTRIES)
        __real_index_build_advance(s, x);
    if (plant == PURGE_SKIPS_RUNS)
        x->build.sweep = 0;
}

WRAPS(entries_filter_key);
struct token __wrap_entries_filter_key(const struct index *x, struct bytes entry)
{
    return plant == FILTER_OF_WHOLE_ENTRY ? token_of_key(entry)
                                          : __real_entries_filter_key(x, entry);
}

WRAPS(level_filter_finish);
err_t __wrap_level_filter_finish(struct level_writer *w)
{
    return plant == FILTER_LACKS_NEW_KEYS ? OK : __real_level_filter_finish(w);
}

/* --- The history ------------------------------------------------------------------------------ */

struct world {
    struct node node;
    struct prng random;
    bool has_log;
    int64_t timestamp;
    struct flush_job *flush;
    struct purge_job *walk;
    const char *fault;
};

static uint32_t below(struct world *w, uint32_t n)
{
    return (uint32_t)prng_below(&w->random, n);
}

/* Some writes lose against earlier ones. */
static void write_some(struct world *w)
{
    const struct table *t = node_find(&w->node, "t");
    struct buf m = {0};
    uint64_t seq;
    for (uint32_t n = 1 + below(w, 60); n > 0; n--) {
        uint8_t key = (uint8_t)below(w, KEYS), value = (uint8_t)below(w, VALUES);
        int64_t timestamp = ++w->timestamp - (below(w, 8) ? 0 : 2 * KEYS);
        m.n = 0;
        mutation_begin(&m, t, w->node.now.wall, bytes_of(&key, 1));
        if (below(w, 10))
            op_simple_row(&m, t, ONE_CK, timestamp, bytes_of(&value, 1));
        else
            op_put_partition_deletion(&m, (struct deletion){timestamp, wall_s(w->node.now.wall)});
        check_ok(store_write(w->node.store, buf_bytes(&m), w->has_log, &seq), NULL, "write");
    }
    buf_free(&m);
}

static void step_flush(struct world *w)
{
    struct fail f = {.arena = &w->node.arena};
    bool done = false;
    node_sync(&w->node);
    if (w->flush == NULL && (w->flush = store_flush_begin(w->node.store, w->node.now)) == NULL)
        return;
    for (uint32_t n = 1 + below(w, 4); n > 0 && !done; n--)
        check_ok(flush_job_step(w->flush, 0, &done, &f), &f, "flush");
    if (done) {
        store_flush_end(w->node.store, w->flush, OK);
        w->flush = NULL;
    }
}

/* Ends the jobs that have the turn. A flush counts as failed. */
static void end_jobs(struct world *w)
{
    if (w->flush)
        store_flush_end(w->node.store, w->flush, ERR_IO);
    if (w->walk)
        check_ok(store_purge_end(w->node.store, w->walk), NULL, "end of a turn");
    w->flush = NULL;
    w->walk = NULL;
}

/* The last turn may stay open while other things happen. */
static void step_walk(struct world *w)
{
    struct fail f = {.arena = &w->node.arena};
    bool done;
    for (uint32_t n = 1 + below(w, 6); n > 0 && w->flush == NULL; n--) {
        end_jobs(w);
        w->walk = store_purge_begin(w->node.store, w->node.now, INT32_MAX);
        check_ok(purge_job_step(w->walk, 0, &done, &f), &f, "walk");
    }
    if (w->walk && below(w, 4))
        end_jobs(w);
}

/* Returns the number of rows. */
static size_t check_value(struct world *w, uint8_t value)
{
    const struct table *t = node_find(&w->node, "t");
    struct read_command cmd = read_command_of_table(t, 0);
    struct buf rows = {0};
    bool found[2][KEYS] = {0}, is_ready[2];
    size_t count = 0;
    for (size_t i = 0; i < t->lists_count; i++) {
        struct buf keys = {0};
        is_ready[i] = node_search(&w->node, &t->indexes[i], bytes_of(&value, 1), &keys) == OK;
        for (size_t k = 0; k < keys.n; k++)
            found[i][keys.p[k]] = true;
        buf_free(&keys);
    }
    check_ok(node_read(&w->node, &cmd, KEYS, &rows), NULL, "scan");
    for (struct result_ops it = result_ops(buf_bytes(&rows)); result_next_row(&it); count++)
        for (size_t i = 0; i < t->lists_count; i++)
            if (it.op.body.p[it.op.body.n - 1] == value && is_ready[i] && !found[i][it.pk.p[0]])
                w->fault = "a search has missed a row";
    buf_free(&rows);
    return count;
}

static void change_indexes(struct world *w)
{
    const struct table *t = node_find(&w->node, "t");
    uint32_t what = below(w, 8);
    if (t->indexes_count == 0)
        node_index(&w->node, "by_v", "v1", INDEX_VALUE);
    else if (t->lists_count == 1)
        node_view(&w->node);
    else if (what == 0)
        node_drop_index(&w->node, "by_v");
    else if (what == 1)
        store_rebuild_index(w->node.store, t->indexes[below(w, 2)].slot);
    else
        store_refresh_indexes(w->node.store, t, what == 2 ? RENEW_DICTIONARIES : RENEW_NOTHING);
}

static void take_step(struct world *w)
{
    uint32_t what = below(w, 100);
    if (what < 18) {
        write_some(w);
    } else if (what < 48) {
        step_flush(w);
    } else if (what < 66) {
        step_walk(w);
    } else if (what < 76) {
        for (uint32_t n = below(w, 40); n > 0 && node_run_job(&w->node);)
            n--;
    } else if (what < 80) {
        change_indexes(w);
    } else if (what < 81) {
        end_jobs(w);
    } else if (what < 85) {
        end_jobs(w);
        node_close(&w->node);
        node_open(&w->node);
    } else {
        (void)check_value(w, (uint8_t)below(w, VALUES));
    }
}

/* After what `nodetool compact` does, each row has one entry, and there are no others. */
static void check_exact(struct world *w)
{
    const struct table *t = node_find(&w->node, "t");
    uint64_t counts[2];
    end_jobs(w);
    node_flush(&w->node);
    node_compact_indexes(&w->node);
    assert_false(store_builds_indexes(w->node.store));
    for (size_t i = 0; i < t->lists_count; i++)
        counts[i] = catalogue_rows(&w->node.store->tables, t->indexes[i].entries);
    for (uint8_t value = 0; value < VALUES; value++)
        for (size_t rows = check_value(w, value), i = 0; i < t->lists_count; i++)
            if (counts[i] != rows)
                w->fault = "the entries are not those of the rows";
}

/* Returns what went wrong, or NULL. */
static const char *run(uint64_t seed)
{
    struct world w = {.has_log = seed % 2};
    struct run_policy policy = RUNS_ALWAYS;
    prng_init(&w.random, seed);
    node_init_as(&w.node, 64 << 20, form_of_seed(seed / 2));
    node_table(&w.node, "t", NULL, NULL);
    policy.fan_in = 4 + below(&w, 8);
    policy.dense_permille = 300u << below(&w, 5);
    if (below(&w, 4))
        node_allow_runs(&w.node, policy);
    for (int i = 0; i < OPS && w.fault == NULL; i++) {
        w.node.store->runs.throttle.is_on = false; /* no time passes that would give it credit */
        take_step(&w);
    }
    if (w.fault == NULL)
        check_exact(&w);
    end_jobs(&w);
    node_free(&w.node);
    return w.fault;
}

static void test_searches_find_all_rows(void **state)
{
    (void)state;
    const char *one = getenv("SEED"), *many = getenv("SEEDS"), *fault;
    uint64_t first = one ? strtoull(one, NULL, 10) : 1;
    uint64_t count = many ? strtoull(many, NULL, 10) : one ? 1 : 16;
    for (uint64_t seed = first; seed < first + count; seed++)
        if ((fault = run(seed)))
            fail_msg("seed %llu: %s", (unsigned long long)seed, fault);
}

static void test_planted_bugs_are_found(void **state)
{
    (void)state;
    for (plant = NO_PLANT + 1; plant < PLANTS; plant++) {
        int seed = 1;
        while (run((uint64_t)seed) == NULL)
            if (++seed > PLANT_SEEDS)
                fail_msg("plant %d was not found", plant);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_searches_find_all_rows),
                                       cmocka_unit_test(test_planted_bugs_are_found)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
