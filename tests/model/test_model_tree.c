/* Hash trees under random histories. Of one store: what is stored of the tree is what its entries
 * give, after every step, whatever a flush, purge, crash, TRUNCATE or change of gc_grace_seconds
 * did. Of two stores that get the same mutations in other orders, flushed, purged and killed at
 * other times: the sums are equal at a horizon that neither has purged beyond. */
/* Tiers: rest, and long with sanitizers. */
#include "tests/model/random_rows.h"

#include "storage/repair_view.h"
#include "tests/unit/schema/old_schema.h"

enum { OPS = 200, WINDOWS = 60 };

static const char *names[] = {"kept", "purged"};

/* Sums of ranges between bounds, ascending. */
static struct tree_sum sum_of(struct node *n, const struct table *t, const struct token *bounds,
                              size_t count, int64_t horizon_s, uint64_t work_max)
{
    struct tree_position pos = {0};
    struct tree_sum sums[4 * PKS] = {0}, all = {0};
    assert_true(count < 4 * PKS);
    for (bool more = true; more;)
        check_ok(
            store_tree_sums(n->store, t, bounds, count, horizon_s, 1, work_max, &pos, sums, &more),
            NULL, "sums");
    tree_position_free(&pos);
    for (size_t i = 0; i < count; i++)
        tree_sum_add(&all, sums[i]);
    return all;
}

static int token_order(const void *a, const void *b)
{
    const struct token *x = a, *y = b;
    return (x->value > y->value) - (x->value < y->value);
}

/* All tokens, cut such that no leaf that can hold something is taken whole: its sums are those of
 * its entries. */
static size_t cut_bounds(struct token out[4 * PKS])
{
    size_t n = 0, kept = 1;
    out[n++] = TOKEN_MIN;
    for (size_t i = 0; i < PKS; i++) {
        struct token t = token_of_key(pks[i]);
        out[n++] = (struct token){t.value - 1};
        out[n++] = t;
        out[n++] = tree_leaf_last(tree_leaf(t));
    }
    out[n++] = TOKEN_MAX;
    qsort(out, n, sizeof *out, token_order);
    for (size_t i = 1; i < n; i++)
        if (out[i].value != out[kept - 1].value)
            out[kept++] = out[i];
    return kept - 1;
}

static void compare(struct node *n, struct node *m, const char *name, int64_t horizon_s,
                    const char *what)
{
    struct token cut[4 * PKS], whole[2] = {TOKEN_MIN, TOKEN_MAX};
    size_t count = cut_bounds(cut);
    struct tree_sum a = sum_of(n, node_find(n, name), whole, 1, horizon_s, 1000);
    struct tree_sum b = m == n ? sum_of(m, node_find(m, name), cut, count, horizon_s, 7)
                               : sum_of(m, node_find(m, name), whole, 1, horizon_s, 1000);
    if (!tree_sum_equal(a, b))
        fail_msg("seed %s: %s of table %s at %lld: %llx%llx, %llx%llx", getenv("FAILING_SEED"),
                 what, name, (long long)horizon_s, (unsigned long long)a.high,
                 (unsigned long long)a.low, (unsigned long long)b.high, (unsigned long long)b.low);
}

struct world {
    struct node node;
    struct prng random;
    struct flush_job *job; /* under way */
    uint64_t trees;        /* looked at that were there */
};

static void flush_some(struct world *w, bool to_end)
{
    struct fail f = {.arena = &w->node.arena};
    bool done = false;
    node_sync(&w->node);
    if (!w->job && prng_below(&w->random, 2) && !to_end)
        w->job = store_flush_copied(w->node.store, w->node.now);
    if (!w->job)
        w->job = store_flush_begin(w->node.store, w->node.now);
    while (w->job && !done) {
        check_ok(flush_job_step(w->job, 0, &done, &f), &f, "flush");
        if (done) {
            store_flush_end(w->node.store, w->job, OK);
            w->job = NULL;
        }
        if (!to_end && prng_below(&w->random, 2))
            break;
    }
}

static void crash(struct world *w)
{
    if (w->job)
        store_flush_end(w->node.store, w->job, ERR_IO);
    w->job = NULL;
    node_close(&w->node);
    node_open(&w->node);
}

static void write_one(struct world *w)
{
    struct buf ops = {0};
    const char *name = names[prng_below(&w->random, 2)];
    int64_t ts = strcmp(name, "purged") == 0 ? w->node.now.wall.us
                                             : 1000 + (int64_t)prng_below(&w->random, 40);
    struct bytes pk =
        pks[prng_below(&w->random, 3) ? prng_below(&w->random, 4) : prng_below(&w->random, PKS)];
    random_ops(&w->random, node_find(&w->node, name), ts, wall_s(w->node.now.wall), &ops);
    if (ops.n) {
        err_t err =
            node_put(&w->node, node_find(&w->node, name), pk, &ops, prng_below(&w->random, 4) == 0);
        if (err != ERR_OVERLOADED)
            check_ok(err, NULL, "write");
    }
    buf_free(&ops);
    w->node.now.wall.us += 500000 + (int64_t)prng_below(&w->random, 2000000);
}

static void change_schema(struct world *w)
{
    struct fail f = {.arena = &w->node.arena};
    const struct table *t = node_find(&w->node, names[prng_below(&w->random, 2)]);
    if (prng_below(&w->random, 3) == 0) {
        struct schema *truncated;
        check_ok(schema_truncate_table(w->node.schema, &t->id, &truncated, &f), &f, "truncate");
        node_use_schema(&w->node, truncated);
        return;
    }
    struct schema *upgraded = prng_below(&w->random, 3) ? NULL : schema_give_credit(w->node.schema);
    if (upgraded) {
        node_use_schema(&w->node, upgraded);
        return;
    }
    static const char *seconds[] = {"20", "150", "300", "864000"};
    struct schema_property property = {.name = bytes_str("gc_grace_seconds"),
                                       .text = bytes_str(seconds[prng_below(&w->random, 4)])};
    struct schema_properties with = {&property, 1};
    struct schema_change change = {0};
    check_ok(schema_alter_table_options(w->node.schema, t, &with, (struct wall_us){0}, &change, &f),
             &f, "alter");
    if (change.schema)     /* else nothing changes */
        if (change.schema) /* else nothing changes */
            node_use_schema(&w->node, change.schema);
}

/* A check in small steps. */
static void check_table(struct world *w)
{
    struct fail f = {.arena = &w->node.arena};
    const struct table *t = node_find(&w->node, names[prng_below(&w->random, 2)]);
    if (prng_below(&w->random, 2) && !store_tree_wanted(w->node.store, &t))
        return;
    struct check_job *j = store_check_begin(w->node.store, t, TOKEN_MIN, TOKEN_MAX, w->node.now);
    assert_non_null(j);
    for (bool done = false; !done;)
        check_ok(check_job_step(j, 0, &done, &f), &f, "check");
    struct check_result result;
    check_ok(store_check_end(w->node.store, j, &result), NULL, "check end");
    if (result.leaves_wrong || result.damaged)
        fail_msg("seed %s: %llu leaves were wrong, %llu entries damaged", getenv("FAILING_SEED"),
                 (unsigned long long)result.leaves_wrong, (unsigned long long)result.damaged);
}

static void check_trees(struct world *w)
{
    const struct table *wanted;
    int64_t now_s = wall_s(w->node.now.wall);
    w->trees += !store_tree_wanted(w->node.store, &wanted);
    for (size_t i = 0; i < 2; i++) {
        compare(&w->node, &w->node, names[i], INT64_MIN, "tree and entries");
        compare(&w->node, &w->node, names[i], now_s - (int64_t)prng_below(&w->random, 60),
                "tree and entries");
    }
}

static void run_one(uint64_t seed)
{
    struct world w = {0};
    prng_init(&w.random, seed);
    node_init_as(&w.node, seed % 3 == 0 ? 64 << 10 : 8 << 20, form_of_seed(seed));
    node_table(&w.node, "kept", NULL, NULL);
    node_table(&w.node, "purged", "gc_grace_seconds", "20");
    node_use_schema(&w.node, old_schema_without_credit(w.node.schema));
    for (int i = 0; i < OPS; i++) {
        uint64_t what = prng_below(&w.random, 100);
        if (what < 70)
            write_one(&w);
        else if (what < 84)
            flush_some(&w, what & 1);
        else if (what < 88)
            crash(&w);
        else if (what < 93 && !w.job)
            node_purge(&w.node);
        else if (what < 96 && !w.job)
            check_table(&w);
        else if (what < 98)
            change_schema(&w);
        check_trees(&w);
    }
    flush_some(&w, true);
    flush_some(&w, true);
    node_purge(&w.node);
    const struct table *wanted;
    assert_false(store_tree_wanted(w.node.store, &wanted));
    check_trees(&w);
    assert_true(w.trees > OPS / 4);
    node_free(&w.node);
}

/* --- Two stores ------------------------------------------------------------------------------- */

struct sent {
    struct bytes pk;
    struct buf ops;
};

static void shuffle(struct prng *r, size_t *order, size_t n)
{
    for (size_t i = 0; i < n; i++)
        order[i] = i;
    for (size_t i = n; i > 1; i--) {
        size_t k = prng_below(r, i), swapped = order[k];
        order[k] = order[i - 1];
        order[i - 1] = swapped;
    }
}

static void deliver(struct world *w, const char *name, const struct sent *all, const size_t *order,
                    size_t n)
{
    for (size_t i = 0; i < n; i++) {
        const struct sent *s = &all[order[i]];
        if (prng_below(&w->random, 6) == 0) {
            check_ok(node_copy(&w->node, node_find(&w->node, name), s->pk, &s->ops), NULL, "copy");
            flush_some(w, true); /* one that had begun */
            flush_some(w, true);
            continue;
        }
        for (uint64_t times = 1 + (prng_below(&w->random, 8) == 0); times > 0; times--)
            check_ok(node_write(&w->node, node_find(&w->node, name), s->pk, &s->ops), NULL,
                     "write");
        if (prng_below(&w->random, 10) == 0)
            flush_some(w, prng_below(&w->random, 2));
    }
    node_sync(&w->node);
    uint64_t what = prng_below(&w->random, 6);
    if (what == 0)
        crash(w);
    else if (what < 3)
        flush_some(w, what == 1);
    else if (what == 3 && !w->job)
        node_purge(&w->node);
}

/* Windows of mutations, each delivered to both in another order. Of table "purged" timestamps
 * follow the clock, as deletions made before and purged must not be met by what is older; of
 * "kept", which nothing is purged of, they are any. */
static void run_two(uint64_t seed)
{
    struct world w[2] = {0};
    struct prng r;
    enum { SENT = 12 };
    prng_init(&r, seed);
    for (int i = 0; i < 2; i++) {
        prng_init(&w[i].random, seed * 2 + (uint64_t)i + 1000);
        node_init_as(&w[i].node, 32 << 20, form_of_seed(2 * seed + (uint64_t)i));
        node_table(&w[i].node, "kept", NULL, NULL);
        node_table(&w[i].node, "purged", "gc_grace_seconds", "20");
    }
    for (int window = 0; window < WINDOWS; window++) {
        const char *name = names[prng_below(&r, 2)];
        struct sent sent[SENT] = {0};
        size_t order[SENT], n = 1 + prng_below(&r, SENT);
        for (size_t i = 0; i < n; i++) {
            int64_t ts = strcmp(name, "purged") == 0 ? w[0].node.now.wall.us + 10 * (int64_t)i
                                                     : 1000 + (int64_t)prng_below(&r, 40);
            sent[i].pk = pks[prng_below(&r, 3) ? prng_below(&r, 4) : prng_below(&r, PKS)];
            random_ops(&r, node_find(&w[0].node, name), ts, wall_s(w[0].node.now.wall),
                       &sent[i].ops);
        }
        for (int i = 0; i < 2; i++) {
            shuffle(&w[i].random, order, n);
            deliver(&w[i], name, sent, order, n);
        }
        for (size_t i = 0; i < n; i++)
            buf_free(&sent[i].ops);
        int64_t pause_us = 500000 + (int64_t)prng_below(&r, 12000000);
        for (int i = 0; i < 2; i++)
            w[i].node.now.wall.us += pause_us;
        if (prng_below(&r, 8) != 0 && window < WINDOWS - 1)
            continue;
        for (int i = 0; i < 2; i++) {
            flush_some(&w[i], true);
            flush_some(&w[i], true);
        }
        compare(&w[0].node, &w[1].node, "kept", INT64_MIN, "two stores");
        compare(&w[0].node, &w[1].node, "purged", wall_s(w[0].node.now.wall) - 20, "two stores");
    }
    node_free(&w[0].node);
    node_free(&w[1].node);
}

static void run_seeds(void (*run)(uint64_t seed), uint64_t count)
{
    const char *one = getenv("SEED");
    uint64_t first = one ? strtoull(one, NULL, 10) : 1;
    uint64_t last = one ? first : getenv("SEEDS") ? strtoull(getenv("SEEDS"), NULL, 10) : count;
    make_keys();
    for (uint64_t seed = first; seed <= last; seed++) {
        char text[32];
        snprintf(text, sizeof text, "%llu", (unsigned long long)seed);
        setenv("FAILING_SEED", text, 1); /* fail_msg() does not return: the message names it */
        run(seed);
    }
    arena_free(&keys_arena);
}

static void test_one_store(void **state)
{
    (void)state;
    run_seeds(run_one, 20);
}

static void test_two_stores(void **state)
{
    (void)state;
    run_seeds(run_two, 20);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_one_store),
                                       cmocka_unit_test(test_two_stores)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
