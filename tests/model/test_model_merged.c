/* What repair sees of a level with runs (storage/runs/merged.h) is what a sweep would leave.
 *
 * One store has runs, which are compacted, swept and summed in parts, with restarts between the
 * transactions. None of that may change its sums, entries, rows or streams. With even seeds they
 * must also equal those of a twin that has no runs. Odd seeds purge or drop a column instead. The
 * linker wraps some functions to plant bugs. */
/* Tiers: quick, and long with sanitizers. */
#include "tests/model/random_rows.h"
#include "tests/unit/storage/moving_fixture.h"

#include "storage/horizon.h"
#include "storage/runs/corrections.h"
#include "storage/runs/run_delta.h"
#include "tests/wrap.h"

enum { SEEDS = 8, ROUNDS = 24, GRACE_S = 20, KEYS = PKS + 18, SALT = 77 };

static enum plant {
    NO_PLANT,
    /* A correction outlives a change of the level. */
    KEEPS_CORRECTIONS,
    /* A correction is computed against the level alone. */
    IGNORES_OLDER_RUNS,
    PURGE_IGNORES_RUNS,
    PLANTS,
} plant;
static uint64_t scans;
static bool purges;

WRAPS(horizon_for_purge);
int64_t __wrap_horizon_for_purge(const struct horizons *h, const struct table *t,
                                 struct token token, int64_t merged_s, int64_t now_s)
{
    return purges ? __real_horizon_for_purge(h, t, token, merged_s, now_s) : INT64_MIN;
}

WRAPS(leaf_walk_next);
err_t __wrap_leaf_walk_next(struct leaf_walk *w)
{
    TRY(__real_leaf_walk_next(w));
    if (plant == KEEPS_CORRECTIONS && w->is_outdated) {
        w->corrections = bytes_skip(w->record, 8);
        w->is_outdated = false;
    }
    return OK;
}

WRAPS(merged_scan_begin);
void __wrap_merged_scan_begin(struct merged_scan *s, const struct merged_view *v,
                              const struct scan_entry *behind, struct token to,
                              struct recency recent)
{
    scans++;
    __real_merged_scan_begin(s, v, behind, to, recent);
}

WRAPS(run_delta_some);
err_t __wrap_run_delta_some(struct run_delta *d, const struct merged_view *v, size_t source,
                            struct token to, uint64_t work_max, uint64_t *work)
{
    struct merged_view alone = {v->table, v->level, {v->runs[source - 1]}, .runs_count = 1};
    return plant == IGNORES_OLDER_RUNS ? __real_run_delta_some(d, &alone, 1, to, work_max, work)
                                       : __real_run_delta_some(d, v, source, to, work_max, work);
}

WRAPS(runs_least_us);
int64_t __wrap_runs_least_us(const struct run_list *l, struct token token)
{
    return plant == PURGE_IGNORES_RUNS ? INT64_MAX : __real_runs_least_us(l, token);
}

struct world {
    struct node node, twin;
    struct prng random;
    bool has_twin;
    int64_t ts;
    /* NULL, or the first check that has failed. */
    const char *failure;
};

/* The keys of random_rows.h, and groups of three that share a leaf. */
static struct bytes keys[KEYS];
/* These are summed over all seeds. */
static uint64_t summed_runs, compactions;

static uint32_t below(struct world *w, uint32_t n)
{
    return (uint32_t)prng_below(&w->random, n);
}

static void expect(struct world *w, bool holds, const char *what)
{
    if (!holds && w->failure == NULL)
        w->failure = what;
}

static const struct table *table_of(const struct node *n)
{
    return node_find(n, "t");
}

/* Sums have the cells of a dropped column until some merge removes them, unlike entries. */
static bool has_dropped(const struct world *w)
{
    return table_of(&w->node)->dropped_count > 0;
}

static int make_all_keys(void **state)
{
    (void)state;
    make_keys();
    memcpy(keys, pks, sizeof pks);
    for (size_t i = 0; i < PKS; i++)
        keys[i].n = keys[i].n < 1000 ? keys[i].n : 1000;
    for (uint32_t count = PKS, i = 0; count < KEYS; i++) {
        struct bytes key = bytes_of(&i, sizeof i);
        if ((count - PKS) % 3 == 0 ||
            tree_leaf(token_of_key(key)) == tree_leaf(token_of_key(keys[count - 1])))
            keys[count++] = arena_dup(&keys_arena, key);
    }
    return 0;
}

/* --- What repair sees ------------------------------------------------------------------------- */

/* Bounds are at keys, just before them, or at the ends of their leaves. */
static struct token_span random_span(struct world *w)
{
    struct token t[2];
    for (size_t i = 0; i < 2; i++) {
        t[i] = token_of_key(keys[below(w, KEYS)]);
        t[i] = below(w, 2)   ? tree_leaf_last(tree_leaf(t[i]))
               : below(w, 2) ? token_before(t[i])
                             : t[i];
    }
    return t[0].value == t[1].value  ? (struct token_span){TOKEN_MIN, t[0]}
           : t[0].value < t[1].value ? (struct token_span){t[0], t[1]}
                                     : (struct token_span){t[1], t[0]};
}

struct question {
    struct token bounds[4];
    int64_t horizon_s;
};
struct picture {
    struct tree_sum sums[3];
    struct buf entries, rows;
};

static struct question random_question(struct world *w)
{
    struct token_span x = random_span(w);
    int64_t now_s = wall_s(w->node.now.wall);
    x.after.value += x.after.value == INT64_MIN;
    return (struct question){{TOKEN_MIN, x.after, x.to, TOKEN_MAX},
                             purges        ? now_s - GRACE_S + below(w, 30)
                             : below(w, 2) ? now_s - 60 + below(w, 90)
                                           : INT64_MIN};
}

static void take_sums(struct world *w, struct node *n, const struct token *bounds, size_t count,
                      int64_t horizon_s, struct tree_sum *sums)
{
    struct tree_position pos = {0};
    for (bool more = true; more;)
        check_ok(store_tree_sums(n->store, table_of(n), bounds, count, horizon_s, SALT,
                                 below(w, 2) ? 1 + below(w, 50) : 1 << 20, &pos, sums, &more),
                 NULL, "sums");
    tree_position_free(&pos);
}

/* Lists the entries in chunks. Returns the sum of their hashes, and fills *p unless it is NULL. */
static uint64_t take_entries(struct world *w, struct node *n, int64_t horizon_s,
                             struct recency recent, struct picture *p)
{
    struct tree_position pos = {0};
    struct buf chunk = {0};
    uint64_t total = 0;
    for (bool more = true; more; chunk.n = 0) {
        check_ok(store_tree_entries(n->store, table_of(n), TOKEN_MIN, TOKEN_MAX, horizon_s, recent,
                                    SALT, below(w, 4) ? 1 + below(w, 200) : 1 << 20, &pos, &chunk,
                                    &more),
                 NULL, "entries");
        struct tree_entry_iter it = {.cur = cur_of(buf_bytes(&chunk))};
        for (struct tree_entry e; tree_entry_next(&it, &e);) {
            total += e.hash;
            if (p == NULL)
                continue;
            tree_entry_put(&p->entries, NULL, &e);
            check_ok(
                store_tree_rows(n->store, table_of(n), &e, 1, horizon_s, 1, &p->rows, &(size_t){0}),
                NULL, "rows");
        }
    }
    buf_free(&chunk);
    tree_position_free(&pos);
    return total;
}

static struct picture picture_of(struct world *w, struct node *n, const struct question *q)
{
    struct picture p = {0};
    take_sums(w, n, q->bounds, 3, q->horizon_s, p.sums);
    take_entries(w, n, q->horizon_s, ALL_ENTRIES, &p);
    expect(w,
           has_dropped(w) || take_entries(w, n, q->horizon_s, (struct recency){.since_us = 1},
                                          NULL) == p.sums[0].low + p.sums[1].low + p.sums[2].low,
           "the sums are not those of the entries");
    return p;
}

/* Frees both pictures. */
static void expect_same(struct world *w, struct picture a, struct picture b, const char *what)
{
    expect(w,
           memcmp(a.sums, b.sums, sizeof a.sums) == 0 &&
               bytes_equal(buf_bytes(&a.entries), buf_bytes(&b.entries)) &&
               (has_dropped(w) || bytes_equal(buf_bytes(&a.rows), buf_bytes(&b.rows))),
           what);
    struct buf *all[] = {&a.entries, &a.rows, &b.entries, &b.rows};
    for (size_t i = 0; i < 4; i++)
        buf_free(all[i]);
}

/* --- Steps that must change nothing ----------------------------------------------------------- */

static void reopen(struct world *w)
{
    node_restart(&w->node);
    store_runs_pause(w->node.store, NULL, has_dropped(w));
}

/* Runs jobs in the smallest steps. Returns false after a restart between two of them. */
static bool run_jobs(struct world *w)
{
    struct node *n = &w->node;
    struct fail f = {.arena = &n->arena};
    uint32_t steps = below(w, 3) ? UINT32_MAX : below(w, 40);
    for (struct run_job *j; (j = store_run_job_begin(n->store, n->now, true, &(bool){0}));) {
        bool done = false;
        for (; !done && steps; steps--)
            check_ok(run_job_step(j, below(w, 4) ? 0 : 1000, &done, &f), &f, "run job");
        struct run_result r = store_run_job_end(n->store, j, done ? OK : ERR_IO, n->now);
        compactions += r.table && !r.is_sweep;
        if (!done) {
            reopen(w);
            return false;
        }
    }
    return true;
}

static void sweep_some(struct world *w)
{
    struct token_span x = random_span(w);
    struct token_set tokens = token_set_of(x.after, x.to);
    (void)store_sweep_ask(w->node.store, table_of(&w->node), below(w, 8) ? &tokens : NULL);
    token_set_free(&tokens);
    run_jobs(w);
}

static void sum_some(struct world *w)
{
    struct node *n = &w->node;
    struct token_span x = random_span(w);
    struct token_set tokens = token_set_of(x.after, x.to);
    bool is_whole = below(w, 2);
    (void)store_sums_ask(n->store, table_of(n), is_whole ? NULL : &tokens, NULL, below(w, 8) == 0);
    token_set_free(&tokens);
    if (!run_jobs(w) || !is_whole)
        return;
    scans = 0;
    take_sums(w, n, (struct token[]){TOKEN_MIN, TOKEN_MAX}, 1, INT64_MIN, &(struct tree_sum){0});
    expect(w, scans == 0, "a summed leaf was scanned");
    summed_runs += store_run_stats(n->store, NULL).count;
}

static void step_in_place(struct world *w)
{
    struct question q = random_question(w);
    struct picture before = picture_of(w, &w->node, &q);
    uint32_t what = below(w, 8);
    if (what == 0)
        sweep_some(w);
    else if (what == 1)
        expect(w, node_check(&w->node, table_of(&w->node)).leaves_wrong == 0, "a leaf is wrong");
    else if (what <= 3 && purges)
        node_purge(&w->node);
    else
        sum_some(w);
    struct picture after = picture_of(w, &w->node, &q);
    if (what == 0 && has_dropped(w))
        memcpy(after.sums, before.sums, sizeof after.sums);
    expect_same(w, before, after, "a job has changed what repair sees");
}

static void stream(struct world *w)
{
    struct question q = random_question(w);
    struct node to;
    struct buf items = {0};
    node_init_as(&to, 64 << 20, w->node.form);
    to.form.leaves = OLD_NONE;
    node_use_schema(&to, schema_ref(w->node.schema));
    for (size_t i = 0; i < 3; i++)
        items_of(&w->node, q.bounds[i], q.bounds[i + 1], q.horizon_s,
                 (struct stream_receiver){.shards = below(w, 4) > 0}, &items);
    take_items(&to, buf_bytes(&items));
    flush_copied(&to, SIZE_MAX);
    node_flush(&to);
    expect_same(w, picture_of(w, &to, &q), picture_of(w, &w->node, &q), "a stream differs");
    buf_free(&items);
    node_free(&to);
}

/* --- Changes ---------------------------------------------------------------------------------- */

/* Some writes are late, as hints are. */
static void write_some(struct world *w)
{
    struct buf ops = {0};
    for (uint32_t count = 1 + below(w, below(w, 4) ? 12 : 80); count; count--) {
        struct bytes pk = keys[below(w, below(w, 3) ? KEYS : 3)];
        w->ts += below(w, 3);
        random_ops(&w->random, table_of(&w->node), w->ts - below(w, below(w, 3) ? 5 : 300),
                   wall_s(w->node.now.wall), &ops);
        check_ok(node_write(&w->node, table_of(&w->node), pk, &ops), NULL, "write");
        if (w->has_twin)
            check_ok(node_write(&w->twin, table_of(&w->twin), pk, &ops), NULL, "write");
    }
    buf_free(&ops);
    node_flush(&w->node);
    node_flush(&w->twin);
}

static void renew_column(struct world *w)
{
    struct node *n = &w->node;
    struct fail f = {.arena = &n->arena};
    struct schema_column_def v2 = {bytes_str("v2"), type_native(TYPE_BLOB), false};
    struct schema_change drop = {0}, add = {0};
    check_ok(schema_drop_columns(n->schema, table_of(n), &v2.name, 1, false, w->ts, &drop, &f), &f,
             "drop");
    node_use_schema(n, drop.schema);
    check_ok(schema_add_columns(n->schema, table_of(n), &v2, 1, false, &add, &f), &f, "add");
    node_use_schema(n, add.schema);
    store_runs_pause(n->store, NULL, true);
}

static void change(struct world *w)
{
    struct token_span x = random_span(w);
    int64_t pass_us = below(w, 8) * 1000000ll;
    w->twin.now = w->node.now =
        (struct now){{w->node.now.mono.us + pass_us}, {w->node.now.wall.us + pass_us}};
    store_tell_time(w->node.store, w->node.now);
    if (below(w, 12) == 0) {
        empty_range(&w->node, x.after, x.to);
        empty_range(&w->twin, x.after, x.to);
    }
    /* The next flush goes into the level, past the runs. */
    w->node.runs.shard_bytes_min = below(w, 6) ? 0 : SIZE_MAX;
    write_some(w);
    w->node.runs.shard_bytes_min = 0;
}

static const char *run(uint64_t seed)
{
    struct world w = {.has_twin = seed % 2 == 0, .ts = 1000};
    struct form form = form_of_seed(seed / 2);
    struct run_policy policy = RUNS_ALWAYS;
    form.leaves = OLD_NONE;
    policy.fan_in = seed / 2 % 2 ? 2 : 5;
    purges = seed % 4 == 1;
    prng_init(&w.random, seed);
    for (struct node *n = &w.node; n <= &w.twin; n++) {
        node_init_as(n, 64 << 20, form);
        node_table(n, "t", "gc_grace_seconds", "20");
    }
    node_allow_runs(&w.node, policy);
    reopen(&w);
    for (int round = 0; round < ROUNDS && w.failure == NULL; round++) {
        change(&w);
        if (seed % 4 == 3 && round == ROUNDS / 2)
            renew_column(&w);
        for (uint32_t count = below(&w, 3); count; count--)
            step_in_place(&w);
        struct question q = random_question(&w);
        if (w.has_twin)
            expect_same(&w, picture_of(&w, &w.node, &q), picture_of(&w, &w.twin, &q),
                        "the twin differs");
        if (round % 6 == 5 && !has_dropped(&w))
            stream(&w);
    }
    node_free(&w.node);
    node_free(&w.twin);
    return w.failure;
}

static void test_runs_change_nothing_for_repair(void **state)
{
    (void)state;
    uint64_t first = getenv("SEED") ? strtoull(getenv("SEED"), NULL, 10) : 1;
    uint64_t count = getenv("SEEDS") ? strtoull(getenv("SEEDS"), NULL, 10) : SEEDS;
    for (uint64_t seed = first; seed < first + count; seed++) {
        const char *failure = run(seed);
        if (failure)
            fail_msg("seed %llu: %s", (unsigned long long)seed, failure);
    }
    assert_true(summed_runs > 10 * count && compactions > count);
}

static void test_planted_bugs_are_found(void **state)
{
    (void)state;
    for (plant = NO_PLANT + 1; plant < PLANTS; plant++) {
        const char *failure = NULL;
        for (uint64_t seed = 1; seed <= SEEDS && failure == NULL; seed++)
            failure = run(seed);
        if (failure == NULL)
            fail_msg("plant %d was not found", plant);
    }
    plant = NO_PLANT;
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_runs_change_nothing_for_repair),
                                       cmocka_unit_test(test_planted_bugs_are_found)};
    int failed = cmocka_run_group_tests(tests, make_all_keys, NULL);
    arena_free(&keys_arena);
    return failed;
}
