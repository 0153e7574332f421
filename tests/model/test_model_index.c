/* Searches in indexes against scans: whatever was written, flushed, purged or lost in a crash, and
 * whenever the index was made, a search gives every row of a scan that has the term. After a
 * major compaction it gives no other. */
/* Tiers: rest, and long with sanitizers. */
#include "tests/model/random_rows.h"

#include "tests/unit/storage/index_fixture.h"

#include <time.h>

enum { OPS = 300 };

struct world {
    struct node node;
    struct prng random;
    struct flush_job *job;
    uint64_t found;
};

/* By the column, or part of it, that each has. */
static const struct {
    const char *name, *column;
    enum index_target target;
} indexes[] = {
    {"by_s", "s", INDEX_VALUE},       {"by_v", "v1", INDEX_VALUE},     {"by_keys", "m", INDEX_KEYS},
    {"by_values", "m", INDEX_VALUES}, {"by_both", "m", INDEX_ENTRIES},
};
enum { INDEXES = sizeof indexes / sizeof *indexes };

static void make_index(struct world *w, size_t i)
{
    if (!table_index_named(node_find(&w->node, "t"), bytes_str(indexes[i].name)))
        node_index(&w->node, indexes[i].name, indexes[i].column, indexes[i].target);
}

static void drop_index(struct world *w, size_t i)
{
    if (table_index_named(node_find(&w->node, "t"), bytes_str(indexes[i].name)))
        node_drop_index(&w->node, indexes[i].name);
}

static void write_one(struct world *w)
{
    struct buf ops = {0};
    const struct table *t = node_find(&w->node, "t");
    int64_t now_s = wall_s(w->node.now.wall);
    struct bytes pk = pks[prng_below(&w->random, prng_below(&w->random, 3) ? 4 : PKS)];
    random_ops(&w->random, t, w->node.now.wall.us, now_s, &ops);
    if (ops.n) {
        err_t err = node_write(&w->node, t, pk, &ops);
        if (err != ERR_OVERLOADED)
            check_ok(err, NULL, "write");
    }
    buf_free(&ops);
    w->node.now.wall.us += 500000 + (int64_t)prng_below(&w->random, 2000000);
}

static void flush_some(struct world *w, bool to_end)
{
    struct fail f = {.arena = &w->node.arena};
    bool done = false;
    node_sync(&w->node);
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

/* A step or a few of a purge, which also builds indexes. */
static void purge_some(struct world *w, bool to_end)
{
    struct fail f = {.arena = &w->node.arena};
    bool done = false;
    if (to_end) {
        node_purge(&w->node);
        return;
    }
    do {
        struct purge_job *j = store_purge_begin(w->node.store, w->node.now, 0);
        if (j == NULL)
            return;
        check_ok(purge_job_step(j, 100, &done, &f), &f, "purge");
        check_ok(store_purge_end(w->node.store, j), NULL, "purge end");
        if (prng_below(&w->random, 8) == 0)
            store_purge_rewind(w->node.store);
    } while (!done && prng_below(&w->random, 4));
}

/* --- What is found ---------------------------------------------------------------------------- */

struct found_row {
    struct bytes pk, ck, body;
    bool is_static;
};
struct rows {
    struct found_row *items;
    size_t count;
};

static struct rows read_rows(struct world *w, const struct read_command *cmd, struct arena *a)
{
    struct buf result = buf_in(a);
    struct rows out = {0};
    check_ok(node_read(&w->node, cmd, 1 + (uint32_t)prng_below(&w->random, 20), &result), NULL,
             "read");
    struct buf items = buf_in(a);
    struct result_iter it = result_iter(buf_bytes(&result));
    struct bytes pk;
    struct cur ops;
    while (result_next(&it, &pk, &ops)) {
        struct op op;
        while (op_next(&ops, &op) == OK && op.kind != OP_END) {
            struct found_row row = {pk, op.kind == OP_ROW ? op.ck : bytes_str(""), op.body,
                                    op.kind == OP_STATIC_ROW};
            buf_put(&items, &row, sizeof row);
            out.count++;
        }
        result_leave(&it, &ops);
    }
    out.items = (struct found_row *)(void *)items.p;
    assert_true(cur_at_end(&it.cur) && cur_ok(&it.cur));
    return out;
}

static struct terms terms_of(const struct table *t, const struct index *x,
                             const struct found_row *r, struct arena *a)
{
    struct terms terms;
    assert_int_equal(terms_of_row(t, x, r->pk, r->is_static, r->ck, r->body, a, &terms), OK);
    return terms;
}

static bool is_wanted(const struct table *t, const struct index *x, const struct found_row *r,
                      const struct find *f, struct arena *a)
{
    struct terms terms = terms_of(t, x, r, a);
    bool found = f->ranges_count == 0 && terms_have(&terms, f->term);
    for (size_t i = 0; i < f->ranges_count; i++)
        for (size_t k = 0; k < terms.count; k++)
            found |= bytes_compare(f->ranges[i].lower, terms.items[k]) <= 0 &&
                     bytes_compare(terms.items[k], f->ranges[i].upper) < 0 &&
                     memmem(terms.items[k].p, terms.items[k].n, f->part.p, f->part.n);
    return found;
}

static struct bytes random_term(struct world *w, const struct table *t, const struct index *x,
                                const struct rows *all, struct arena *a)
{
    struct terms terms = {0};
    if (all->count)
        terms = terms_of(t, x, &all->items[prng_below(&w->random, all->count)], a);
    return terms.count ? terms.items[prng_below(&w->random, terms.count)] : bytes_str("none");
}

/* One term, or, of whole values, up to three ranges. */
static struct find random_find(struct world *w, const struct table *t, const struct index *x,
                               const struct rows *all, struct arena *a)
{
    struct find f = {.slot = x->slot, .term = random_term(w, t, x, all, a)};
    struct slice *ranges = arena_array(a, struct slice, 3);
    struct bytes end = bytes_str("");
    if (x->target != INDEX_VALUE || prng_below(&w->random, 2))
        return f;
    for (int i = 0; i < 3; i++) {
        struct slice s = {random_term(w, t, x, all, a),
                          terms_alike(random_term(w, t, x, all, a), a).upper};
        if (bytes_compare(s.lower, end) < 0 || bytes_compare(s.upper, s.lower) < 0)
            continue;
        end = s.upper;
        ranges[f.ranges_count++] = s;
    }
    if (f.ranges_count) {
        f.term = bytes_str("");
        f.ranges = ranges;
        f.part = prng_below(&w->random, 3) ? bytes_str("") : bytes_str("1");
    }
    return f;
}

/* exact: the search is to give no row that lacks the term. */
static void check_search(struct world *w, const struct index *x, bool exact)
{
    struct arena a;
    arena_init(&a, 0);
    const struct table *t = node_find(&w->node, "t");
    const struct column *column = table_column_by_id(t, x->column_id);
    struct slice part = {random_bound(&w->random, false), random_bound(&w->random, true)};
    struct read_command cmd = {.table = t,
                               /* What has expired is there until a purge. */
                               .now_s = exact ? 0 : wall_s(w->node.now.wall),
                               .slices = &slice_all,
                               .slices_count = 1,
                               .is_range = true,
                               .start = TOKEN_MIN,
                               .end = TOKEN_MAX,
                               .start_inclusive = prng_below(&w->random, 2),
                               .want_static = true};
    if (prng_below(&w->random, 3) == 0)
        cmd.start = token_of_key(pks[prng_below(&w->random, PKS)]);
    if (prng_below(&w->random, 3) == 0)
        cmd.end = token_of_key(pks[prng_below(&w->random, PKS)]);
    if (prng_below(&w->random, 3) == 0 && bytes_compare(part.lower, part.upper) < 0)
        cmd.slices = &part;
    struct rows all = read_rows(w, &cmd, &a);
    struct find find = random_find(w, t, x, &all, &a);
    cmd.find = &find;
    struct rows some = read_rows(w, &cmd, &a);
    size_t at = 0;
    for (size_t i = 0; i < all.count; i++) {
        const struct found_row *r = &all.items[i], *f = &some.items[at];
        bool same = at < some.count && bytes_equal(r->pk, f->pk) && bytes_equal(r->ck, f->ck) &&
                    r->is_static == f->is_static && bytes_equal(r->body, f->body);
        bool wanted = is_wanted(t, x, r, &find, &a);
        if (wanted && !same)
            fail_msg("seed %s: the search in %.*s missed row %zu of %zu, after %zu of %zu",
                     getenv("FAILING_SEED"), BYTES_FMT(x->name), i, all.count, at, some.count);
        if (exact && same && !wanted && !r->is_static && column->kind != COLUMN_STATIC)
            fail_msg("seed %s: the search in %.*s gave a row without the term",
                     getenv("FAILING_SEED"), BYTES_FMT(x->name));
        at += same;
        w->found += wanted;
    }
    if (at != some.count)
        fail_msg("seed %s: the search in %.*s gave what no scan gives, or in another order: %zu of "
                 "%zu",
                 getenv("FAILING_SEED"), BYTES_FMT(x->name), at, some.count);
    arena_free(&a);
}

/* Returns the conditions that row i meets, by its own cells or by its partition's static row. */
static unsigned conditions_met(const struct table *t, const struct rows *all, size_t i,
                               const struct find *search, struct arena *a)
{
    size_t first = i;
    unsigned met = 0;
    while (first && bytes_equal(all->items[first - 1].pk, all->items[i].pk))
        first--;
    for (uint8_t k = 0; k < search->conditions_count; k++) {
        const struct find *f = &search->conditions[k];
        const struct index *x = t->indexes;
        while (x->slot != f->slot)
            x++;
        if (is_wanted(t, x, &all->items[i], f, a) ||
            (all->items[first].is_static && is_wanted(t, x, &all->items[first], f, a)))
            met |= 1u << k;
    }
    return met;
}

/* A search alone gives each row that meets all conditions. A list has each that meets the leading
 * one, and denies none for a condition that it meets. */
static void check_conditions(struct world *w)
{
    struct arena a;
    arena_init(&a, 0);
    const struct table *t = node_find(&w->node, "t");
    struct read_command cmd = read_command_of_table(t, wall_s(w->node.now.wall));
    cmd.want_static = true;
    struct rows all = read_rows(w, &cmd, &a);
    struct find conditions[3];
    struct find search = {.conditions = conditions,
                          .conditions_count = (uint8_t)(2 + prng_below(&w->random, 2))};
    for (uint8_t i = 0; i < search.conditions_count; i++)
        conditions[i] =
            random_find(w, t, &t->indexes[prng_below(&w->random, t->indexes_count)], &all, &a);
    search.usable = (uint8_t)((1u << search.conditions_count) - 1);
    search.or_fail =
        store_index_is_built(w->node.store, t, conditions[0].slot) && prng_below(&w->random, 2);
    search = find_led_by(&search, 0);
    cmd.find = &search;
    cmd.bodies_unneeded = search.or_fail && prng_below(&w->random, 2);
    struct rows some = read_rows(w, &cmd, &a);
    unsigned needed = search.or_fail ? 1 : search.usable;
    for (size_t i = 0; i < all.count; i++) {
        const struct found_row *r = &all.items[i], *f = some.items;
        unsigned met = conditions_met(t, &all, i, &search, &a);
        if (r->is_static || (met & needed) != needed)
            continue;
        while (f < some.items + some.count &&
               (f->is_static || !bytes_equal(f->pk, r->pk) || !bytes_equal(f->ck, r->ck)))
            f++;
        if (f == some.items + some.count)
            fail_msg("seed %s: a search by several conditions missed a row",
                     getenv("FAILING_SEED"));
        if (search.or_fail ? f->body.n && f->body.p[0] & met : !bytes_equal(f->body, r->body))
            fail_msg("seed %s: a search by several conditions denied or changed a row",
                     getenv("FAILING_SEED"));
    }
    arena_free(&a);
}

static void check_searches(struct world *w, bool exact)
{
    const struct table *t = node_find(&w->node, "t");
    for (size_t i = 0; i < t->indexes_count; i++)
        check_search(w, &t->indexes[i], exact);
}

static void run(uint64_t seed)
{
    struct world w = {0};
    prng_init(&w.random, seed);
    node_init_as(&w.node, seed % 3 == 0 ? 64 << 10 : 8 << 20, form_of_seed(seed));
    node_table(&w.node, "t", "gc_grace_seconds", "20");
    if (prng_below(&w.random, 2)) {
        struct run_policy policy = RUNS_ALWAYS;
        policy.fan_in = 4;
        node_allow_runs(&w.node, policy);
    }
    for (int i = 0; i < OPS; i++) {
        uint64_t what = prng_below(&w.random, 100);
        if (what < 60)
            write_one(&w);
        else if (what < 68)
            flush_some(&w, what & 1);
        else if (what < 70)
            crash(&w);
        else if (what < 74 && !w.job)
            purge_some(&w, what & 1);
        else if (what < 78)
            make_index(&w, prng_below(&w.random, INDEXES));
        else if (what < 79)
            drop_index(&w, prng_below(&w.random, INDEXES));
        else if (what < 83)
            while (prng_below(&w.random, 20) && node_run_job(&w.node))
                ;
        else if (what < 88 && node_find(&w.node, "t")->indexes_count)
            check_conditions(&w);
        else
            check_searches(&w, false);
    }
    for (size_t i = 0; i < INDEXES; i++)
        make_index(&w, i);
    flush_some(&w, true);
    node_compact_indexes(&w.node);
    assert_false(store_builds_indexes(w.node.store));
    for (int i = 0; i < 10; i++) {
        check_searches(&w, true);
        check_conditions(&w);
    }
    assert_true(w.found > 10);
    node_free(&w.node);
}

static void test_random(void **state)
{
    (void)state;
    const char *one = getenv("SEED");
    uint64_t seeds = getenv("SEEDS") ? strtoull(getenv("SEEDS"), NULL, 10) : 30;
    make_keys();
    for (uint64_t seed = one ? strtoull(one, NULL, 10) : 1; seed <= seeds || one; seed++) {
        char text[32];
        snprintf(text, sizeof text, "%llu", (unsigned long long)seed);
        setenv("FAILING_SEED", text, 1); /* fail_msg() does not return: the message names it */
        run(seed);
        if (one)
            break;
    }
    arena_free(&keys_arena);
}

/* Each entry repeats the partition key: many rows under a long one must not fill the memory. */
static void test_many_rows_of_a_long_key(void **state)
{
    (void)state;
    enum { ROWS = 5000, KEY_BYTES = 60000 };
    struct world w = {0};
    struct buf ops = {0}, key = {0}, result = {0}, term = {0};
    struct store_stats stats;
    node_init(&w.node, 512 << 20);
    node_table(&w.node, "t", NULL, NULL);
    make_index(&w, 1);
    const struct table *t = node_find(&w.node, "t");
    memset(buf_extend(&key, KEY_BYTES), 'k', KEY_BYTES);
    for (uint32_t i = 0; i < ROWS; i++) {
        uint8_t ck[4];
        store_be32(ck, i);
        op_simple_row(&ops, t, bytes_of(ck, 4), 1, bytes_str("x"));
    }
    check_ok(node_write(&w.node, t, buf_bytes(&key), &ops), NULL, "write");
    store_stats(w.node.store, &stats);
    assert_true(stats.memtable_bytes < 16 << 20);
    type_key_encode(type_native(TYPE_BLOB), bytes_str("x"), false, &term);
    struct find find = {.slot = t->indexes[0].slot, .term = buf_bytes(&term)};
    struct read_command cmd = {.table = t,
                               .find = &find,
                               .slices = &slice_all,
                               .slices_count = 1,
                               .is_range = true,
                               .start = TOKEN_MIN,
                               .end = TOKEN_MAX,
                               .start_inclusive = true};
    check_ok(node_read(&w.node, &cmd, 100, &result), NULL, "read");
    assert_int_equal(count_rows(buf_bytes(&result)), ROWS);
    buf_free(&ops);
    buf_free(&key);
    buf_free(&result);
    buf_free(&term);
    node_free(&w.node);
}

static uint64_t rows_read(struct world *w)
{
    struct store_stats stats;
    store_stats(w->node.store, &stats);
    return stats.rows_read;
}

/* Who asks again and again for what is left to be done does not look at all that was done. */
static void test_polls(void **state)
{
    enum { JOBS = 2000 };
    struct world w = {0};
    struct buf ops = {0}, result = {0}, term = {0};
    (void)state;
    node_init(&w.node, 64 << 20);
    node_table(&w.node, "t", NULL, NULL);
    make_index(&w, 1);
    const struct table *t = node_find(&w.node, "t");
    for (int64_t at = 1; at <= 2; at++)
        for (uint32_t i = 0; i < JOBS; i++) {
            uint8_t key[4];
            store_be32(key, i);
            ops.n = 0;
            op_simple_row(&ops, t, bytes_str("c"), at,
                          bytes_str(at == 1 || i == 7 ? "todo" : "done"));
            check_ok(node_write(&w.node, t, bytes_of(key, 4), &ops), NULL, "write");
        }
    type_key_encode(type_native(TYPE_BLOB), bytes_str("todo"), false, &term);
    struct find find = {.slot = t->indexes[0].slot, .term = buf_bytes(&term)};
    struct read_command cmd = {.table = t,
                               .find = &find,
                               .slices = &slice_all,
                               .slices_count = 1,
                               .is_range = true,
                               .start = TOKEN_MIN,
                               .end = TOKEN_MAX,
                               .start_inclusive = true};
    for (int i = 0; i < 3; i++) {
        uint64_t before = rows_read(&w);
        result.n = 0;
        check_ok(node_read(&w.node, &cmd, 100, &result), NULL, "read");
        if (i)
            assert_true(rows_read(&w) - before < 10);
    }
    /* What is to be done again is found. */
    ops.n = 0;
    op_simple_row(&ops, t, bytes_str("c"), 3, bytes_str("todo"));
    check_ok(node_write(&w.node, t, bytes_of("\0\0\0\x9", 4), &ops), NULL, "write");
    result.n = 0;
    check_ok(node_read(&w.node, &cmd, 100, &result), NULL, "read");
    assert_int_equal(count_rows(buf_bytes(&result)), 2);
    buf_free(&ops);
    buf_free(&result);
    buf_free(&term);
    node_free(&w.node);
}

/* Rows that were deleted are no reason to read a partition row by row. */
static void test_search_behind_deleted_rows(void **state)
{
    enum { DELETED = 20000, FOUND = 100 };
    struct world w = {0};
    struct buf ops = {0}, body = {0}, result = {0}, term = {0};
    struct bytes pk = bytes_str("p");
    (void)state;
    node_init(&w.node, 64 << 20);
    node_table(&w.node, "t", NULL, NULL);
    make_index(&w, 1);
    const struct table *t = node_find(&w.node, "t");
    for (uint32_t i = 0; i <= DELETED + FOUND; i++) {
        uint8_t ck[4];
        struct row_builder b;
        store_be32(ck, i);
        if (i == 0 || i > DELETED) {
            op_simple_row(&ops, t, bytes_of(ck, 4), 1, bytes_str("x"));
            continue;
        }
        body.n = 0;
        row_begin(&b, &body, 1, LIVENESS_NONE, (struct deletion){1, wall_s(w.node.now.wall)});
        op_put_row(&ops, bytes_of(ck, 4), buf_bytes(&body));
    }
    check_ok(node_write(&w.node, t, pk, &ops), NULL, "write");
    type_key_encode(type_native(TYPE_BLOB), bytes_str("x"), false, &term);
    struct find find = {.slot = t->indexes[0].slot, .term = buf_bytes(&term), .or_fail = true};
    struct read_command key = {
        .table = t, .keys = &pk, .keys_count = 1, .slices = &slice_all, .slices_count = 1};
    struct read_command cmd = read_command_in_key(&key);
    struct read_position pos = {0};
    uint64_t seq;
    bool more = true;
    cmd.find = &find;
    for (uint32_t rows = 1; more; rows = 2 * FOUND) { /* the second time from within */
        struct read_budget budget = {
            .rows_max = rows, .bytes_max = SIZE_MAX, .scanned_max = UINT32_MAX};
        assert_int_equal(
            store_read(w.node.store, &cmd, &pos, &budget, &w.node.arena, &result, &more, &seq), OK);
    }
    assert_int_equal(count_rows(buf_bytes(&result)), 1 + FOUND);
    buf_free(&ops);
    buf_free(&body);
    buf_free(&result);
    buf_free(&term);
    node_free(&w.node);
}

/* Whoever meets a damaged entry reads all rows, and the index is made anew. */
static void test_damaged_entries(void **state)
{
    enum { DAMAGED = 20, SLOT = 1 };
    struct world w = {0};
    (void)state;
    make_keys();
    prng_init(&w.random, 5);
    node_init(&w.node, 8 << 20);
    node_table(&w.node, "t", NULL, NULL);
    make_index(&w, 1);
    for (int i = 0; i < 100; i++)
        write_one(&w);
    node_compact_indexes(&w.node);
    check_searches(&w, true);
    for (size_t i = 0; i < DAMAGED; i++)
        node_flip(&w.node, SLOT, i);
    assert_false(store_builds_indexes(w.node.store));
    for (int i = 0; i < 50 && !store_builds_indexes(w.node.store); i++)
        check_searches(&w, false);
    assert_true(store_builds_indexes(w.node.store));
    check_searches(&w, false);
    purge_some(&w, true);
    assert_false(store_builds_indexes(w.node.store));
    for (int i = 0; i < 50; i++)
        check_searches(&w, true);
    assert_false(store_builds_indexes(w.node.store));
    node_free(&w.node);
    arena_free(&keys_arena);
}

static uint32_t count_entries(struct world *w)
{
    const struct table *t = node_find(&w->node, "t");
    struct find all = {.slot = t->indexes[0].slot, .ranges = &slice_all, .ranges_count = 1};
    return store_count_found(w->node.store, t, &all, 10000);
}

/* Nobody can meet an entry that is gone, but every so many walks refresh the index. */
static void test_lost_entries(void **state)
{
    enum { SLOT = 1, WALKS = 64 };
    struct world w = {0};
    (void)state;
    make_keys();
    prng_init(&w.random, 6);
    node_init_as(&w.node, 8 << 20, FORM_VALUES);
    node_table(&w.node, "t", NULL, NULL);
    make_index(&w, 1);
    for (int i = 0; i < 100; i++)
        write_one(&w);
    node_compact_indexes(&w.node);
    uint32_t count = count_entries(&w);
    assert_in_range(count, 10, 100);
    assert_true(node_spoil(&w.node, SLOT, 3, TAKE_AWAY));
    assert_int_equal(count_entries(&w), count - 1);
    for (int i = 0; i < WALKS; i++)
        purge_some(&w, true);
    assert_int_equal(count_entries(&w), count);
    assert_false(store_builds_indexes(w.node.store));
    for (int i = 0; i < 50; i++)
        check_searches(&w, true);
    node_free(&w.node);
    arena_free(&keys_arena);
}

/* Another node may ask for anything: one list by the number of another, or rows by a list that does
 * not find them. */
static void test_lists_taken_for_others(void **state)
{
    struct world w = {0};
    struct buf ops = {0}, ck = {0}, result = {0};
    (void)state;
    node_init(&w.node, 8 << 20);
    node_table(&w.node, "t", NULL, NULL);
    make_index(&w, 1);
    node_view(&w.node);
    const struct table *t = node_find(&w.node, "t");
    const struct index *index = &t->indexes[0], *view = &t->indexes[1];
    assert_int_equal(view->engine, INDEX_VIEW);
    type_key_encode(type_native(TYPE_BLOB), bytes_str("c"), false, &ck);
    op_simple_row(&ops, t, buf_bytes(&ck), 1, bytes_str("x"));
    check_ok(node_write(&w.node, t, bytes_str("p"), &ops), NULL, "write");
    struct bytes key = bytes_str("");
    const struct {
        const struct table *table;
        uint32_t slot;
        err_t err;
    } cases[] = {{view->entries, view->slot, OK},
                 {view->entries, index->slot, ERR_UNINDEXED},
                 {index->entries, view->slot, ERR_UNINDEXED},
                 {index->entries, index->slot, ERR_UNINDEXED},
                 {t, view->slot, ERR_UNINDEXED}};
    for (size_t i = 0; i < 2 * sizeof cases / sizeof *cases; i++) {
        struct find find = {.slot = cases[i / 2].slot, .term = bytes_str("x"), .or_fail = true};
        struct read_command cmd = {.table = cases[i / 2].table,
                                   .find = &find,
                                   .keys = &key,
                                   .keys_count = 1,
                                   .slices = &slice_all,
                                   .slices_count = 1,
                                   .is_range = cases[i / 2].table == t,
                                   .start = TOKEN_MIN,
                                   .end = TOKEN_MAX};
        struct read_budget budget = {
            .rows_max = 100, .bytes_max = SIZE_MAX, .scanned_max = UINT32_MAX};
        struct read_position pos = {0};
        uint64_t seq;
        bool more;
        find.ranges = &slice_all;
        find.ranges_count = i % 2;
        result.n = 0;
        assert_int_equal(
            store_read(w.node.store, &cmd, &pos, &budget, &w.node.arena, &result, &more, &seq),
            cases[i / 2].err);
        assert_int_equal(count_rows(buf_bytes(&result)), cases[i / 2].err == OK);
    }
    buf_free(&ops);
    buf_free(&ck);
    buf_free(&result);
    node_free(&w.node);
}

/* (p blob, q blob, c blob, s blob static, PRIMARY KEY ((p, q), c)) with an index on q */
static const struct table *make_wide_table(struct world *w)
{
    struct fail f = {.arena = &w->node.arena};
    struct schema_env env = {.nodes_count = 1};
    const struct type *blob = type_native(TYPE_BLOB);
    struct schema_column_def columns[] = {{bytes_str("p"), blob, false},
                                          {bytes_str("q"), blob, false},
                                          {bytes_str("c"), blob, false},
                                          {bytes_str("s"), blob, true}};
    struct bytes keys[] = {bytes_str("p"), bytes_str("q"), bytes_str("c")};
    struct schema_table_def def = {.keyspace = bytes_str("ks"),
                                   .name = bytes_str("wide"),
                                   .columns = columns,
                                   .columns_count = 4,
                                   .pk = keys,
                                   .pk_count = 2,
                                   .ck = keys + 2,
                                   .ck_count = 1};
    struct schema_index_target target = {bytes_str("q"), INDEX_VALUE};
    struct schema_index_def index = {.keyspace = bytes_str("ks"),
                                     .table = bytes_str("wide"),
                                     .name = bytes_str("by_q"),
                                     .targets = &target,
                                     .targets_count = 1};
    struct schema_change change = {0};
    env.new_table_id = (struct uuid){{0xAB, ++w->node.next_table}};
    check_ok(schema_create_table(w->node.schema, &def, &env, &change, &f), &f, "table");
    node_use_schema(&w->node, change.schema);
    check_ok(schema_create_index(w->node.schema, &index, &env, &change, &f), &f, "index");
    node_use_schema(&w->node, change.schema);
    return node_find(&w->node, "wide");
}

/* The entries of many terms lie in no order of rows: they are not to be looked at again for each
 * partition. */
static void test_many_partitions_of_many_terms(void **state)
{
    enum { PARTITIONS = 1000, ROWS = 10, MS_MAX = 500 };
    struct world w = {0};
    struct buf ops = {0}, pk = {0}, row = {0}, result = {0};
    (void)state;
    node_init(&w.node, 64 << 20);
    const struct table *t = make_wide_table(&w);
    uint8_t key[4];
    for (uint32_t i = 0; i < PARTITIONS; i++) {
        struct row_builder b;
        struct cell cell = {
            .column_id = column_id(t, "s"), .timestamp = 1, .value = bytes_str("x")};
        store_be32(key, i);
        struct bytes parts[] = {bytes_of(key, 4), bytes_of(key + 3, 1)};
        pk.n = ops.n = row.n = 0;
        pk_encode(&pk, parts, 2);
        row_begin(&b, &row, 1, LIVENESS_NONE, DELETION_NONE);
        row_put_cell(&b, &cell);
        op_put_static_row(&ops, buf_bytes(&row));
        for (uint8_t c = 0; c < ROWS; c++) {
            row.n = 0;
            row_begin(&b, &row, 1, (struct liveness){1, 0, LOCAL_DELETION_NEVER, NULL},
                      DELETION_NONE);
            op_put_row(&ops, bytes_of(&c, 1), buf_bytes(&row));
        }
        check_ok(node_write(&w.node, t, buf_bytes(&pk), &ops), NULL, "write");
    }
    struct slice all =
        terms_between(t, &t->indexes[0], BYTES_NULL, true, BYTES_NULL, true, &w.node.arena);
    struct find find = {
        .slot = t->indexes[0].slot, .term = bytes_str(""), .ranges = &all, .ranges_count = 1};
    struct read_command cmd = {.table = t,
                               .find = &find,
                               .slices = &slice_all,
                               .slices_count = 1,
                               .is_range = true,
                               .start = TOKEN_MIN,
                               .end = TOKEN_MAX,
                               .start_inclusive = true};
    clock_t start = clock();
    check_ok(node_read(&w.node, &cmd, 4096, &result), NULL, "read");
    assert_int_equal(count_rows(buf_bytes(&result)), PARTITIONS * ROWS);
    assert_true((clock() - start) / (CLOCKS_PER_SEC / 1000) < MS_MAX);
    buf_free(&ops);
    buf_free(&pk);
    buf_free(&row);
    buf_free(&result);
    node_free(&w.node);
}

/* CPU time of a read of all rows, in chunks of a short page. */
static clock_t time_of_read(struct world *w, const struct find *find, size_t rows)
{
    struct buf result = {0};
    struct read_command cmd = {.table = node_find(&w->node, "t"),
                               .find = find,
                               .slices = &slice_all,
                               .slices_count = 1,
                               .is_range = true,
                               .start = TOKEN_MIN,
                               .end = TOKEN_MAX,
                               .start_inclusive = true};
    clock_t start = clock();
    check_ok(node_read(&w->node, &cmd, 128, &result), NULL, "read");
    start = clock() - start;
    assert_int_equal(count_rows(buf_bytes(&result)), rows);
    buf_free(&result);
    return start;
}

/* Where most rows match, a range costs about what a scan does. */
static void test_range_of_most_rows(void **state)
{
    enum { ROWS = 50000, SLOWER_MAX = 10 };
    struct world w = {0};
    struct buf ops = {0};
    (void)state;
    node_init(&w.node, 512 << 20);
    node_table(&w.node, "t", NULL, NULL);
    make_index(&w, 1);
    const struct table *t = node_find(&w.node, "t");
    for (uint32_t i = 0; i < ROWS; i++) {
        uint8_t key[4];
        store_be32(key, i);
        ops.n = 0;
        op_simple_row(&ops, t, bytes_str("c"), 1, bytes_of(key, 4));
        check_ok(node_write(&w.node, t, bytes_of(key, 4), &ops), NULL, "write");
    }
    struct slice all =
        terms_between(t, &t->indexes[0], BYTES_NULL, true, BYTES_NULL, true, &w.node.arena);
    struct find find = {
        .slot = t->indexes[0].slot, .term = bytes_str(""), .ranges = &all, .ranges_count = 1};
    clock_t scan = time_of_read(&w, NULL, ROWS), search = time_of_read(&w, &find, ROWS);
    if (search > SLOWER_MAX * scan)
        fail_msg("a search took %ld us, and a scan %ld", (long)search, (long)scan);
    buf_free(&ops);
    node_free(&w.node);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_many_partitions_of_many_terms),
                                       cmocka_unit_test(test_lists_taken_for_others),
                                       cmocka_unit_test(test_random),
                                       cmocka_unit_test(test_damaged_entries),
                                       cmocka_unit_test(test_lost_entries),
                                       cmocka_unit_test(test_polls),
                                       cmocka_unit_test(test_search_behind_deleted_rows),
                                       cmocka_unit_test(test_range_of_most_rows),
                                       cmocka_unit_test(test_many_rows_of_a_long_key)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
