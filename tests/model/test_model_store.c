/* The store against a naive model that keeps every mutation and works out each answer from scratch.
 *
 * Random writes of every kind, flushes that stop anywhere, reopens, crashes that lose what was not
 * synced, purges, and in half of the seeds compactions and sweeps of runs; then reads of every
 * shape in chunks of random size. Keys are short, long, longer than LMDB takes, and with equal
 * tokens. Partitions with thousands of range tombstones have a model of their own, and the steps of
 * jobs over them are counted. */
/* Tiers: rest, and long with sanitizers. */
#include "tests/model/random_rows.h"

#include "cql/data/reconcile.h"
#include "storage/horizon.h"
#include "tests/model/column_reads.h"

#include <time.h>

enum { OPS = 260 };

/* --- The model -------------------------------------------------------------------------------- */

struct entry {
    const char *table;
    struct bytes pk;
    struct buf ops;
    bool synced;
};

struct model {
    struct entry *items;
    size_t count;
};

static void model_add(struct model *m, const char *table, struct bytes pk, const struct buf *ops)
{
    if ((m->count & (m->count - 1)) == 0)
        m->items = realloc(m->items, (2 * m->count + 1) * sizeof *m->items);
    m->items[m->count] = (struct entry){.table = table, .pk = pk};
    buf_put_bytes(&m->items[m->count++].ops, buf_bytes(ops));
}

static void model_free(struct model *m)
{
    for (size_t i = 0; i < m->count; i++)
        buf_free(&m->items[i].ops);
    free(m->items);
    *m = (struct model){0};
}

struct view {
    struct deletion deletion;
    struct liveness marker;
    struct cell cells[64];
    size_t count;
};

static void view_body(struct view *v, struct bytes body)
{
    struct row r;
    assert_int_equal(row_decode(body, &r), OK);
    v->deletion = deletion_max(v->deletion, r.deletion);
    v->marker = liveness_reconcile(v->marker, r.marker);
    struct cell_iter it = row_cells(&r);
    struct cell c;
    while (cell_next(&it, &c)) {
        size_t i = 0;
        bool complex = c.flags & CELL_COMPLEX_DELETION;
        while (i < v->count &&
               !(v->cells[i].column_id == c.column_id && bytes_equal(v->cells[i].path, c.path) &&
                 complex == !!(v->cells[i].flags & CELL_COMPLEX_DELETION)))
            i++;
        if (i == v->count) {
            assert_true(v->count < 64);
            v->cells[v->count++] = c;
        } else if (complex ? c.timestamp > v->cells[i].timestamp
                           : cell_reconcile(&c, &v->cells[i]) > 0) {
            v->cells[i] = c;
        }
    }
    assert_false(it.cur.bad);
}

static int cell_order(const void *a, const void *b)
{
    const struct cell *x = a, *y = b;
    if (x->column_id != y->column_id)
        return x->column_id < y->column_id ? -1 : 1;
    return bytes_compare(x->path, y->path);
}

/* Prints what is live; false when nothing is. */
static bool view_print(struct view *v, int64_t now_s, struct buf *out)
{
    bool live = false;
    size_t start = out->n;
    if (v->marker.timestamp > v->deletion.timestamp &&
        (v->marker.ttl == 0 || v->marker.local_deletion_s > now_s)) {
        buf_printf(out, " marker %lld/%d %.*s", (long long)v->marker.timestamp, v->marker.ttl,
                   BYTES_FMT(liveness_form(v->marker)));
        live = true;
    }
    qsort(v->cells, v->count, sizeof *v->cells, cell_order);
    for (size_t i = 0; i < v->count; i++) {
        const struct cell *c = &v->cells[i];
        int64_t floor = v->deletion.timestamp;
        for (size_t k = 0; k < v->count; k++)
            if (v->cells[k].flags & CELL_COMPLEX_DELETION &&
                v->cells[k].column_id == c->column_id && v->cells[k].timestamp > floor)
                floor = v->cells[k].timestamp;
        if (c->timestamp <= floor || !cell_is_live(c, now_s))
            continue;
        buf_printf(out, " %u[%.*s]=%.*s@%lld/%d %.*s", c->column_id, BYTES_FMT(c->path),
                   BYTES_FMT(c->value), (long long)c->timestamp, c->ttl, BYTES_FMT(cell_form(c)));
        live = true;
    }
    if (!live)
        out->n = start;
    return live;
}

/* The live row of the model: all mutations of the partition applied. static_row: the static one. */
static bool model_row(const struct model *m, const char *table, struct bytes pk, struct bytes ck,
                      bool static_row, int64_t now_s, struct buf *out)
{
    struct view v = {.deletion = DELETION_NONE, .marker = LIVENESS_NONE};
    for (size_t i = 0; i < m->count; i++) {
        if (strcmp(m->items[i].table, table) != 0 || !bytes_equal(m->items[i].pk, pk))
            continue;
        struct cur c = cur_of(buf_bytes(&m->items[i].ops));
        struct op op;
        for (;;) {
            assert_int_equal(op_next(&c, &op), OK);
            if (op.kind == OP_END)
                break;
            if (op.kind == OP_PARTITION_DELETION)
                v.deletion = deletion_max(v.deletion, op.deletion);
            if (!static_row && op.kind == OP_RANGE_TOMBSTONE && bytes_compare(op.lower, ck) <= 0 &&
                bytes_compare(ck, op.upper) < 0)
                v.deletion = deletion_max(v.deletion, op.deletion);
            if (static_row ? op.kind == OP_STATIC_ROW : op.kind == OP_ROW && bytes_equal(op.ck, ck))
                view_body(&v, op.body);
        }
    }
    return view_print(&v, now_s, out);
}

/* --- The answers ------------------------------------------------------------------------------ */

static size_t key_index(const struct bytes *keys, size_t count, struct bytes key)
{
    for (size_t i = 0; i < count; i++)
        if (bytes_equal(keys[i], key))
            return i;
    fail_msg("a key that was never written");
    return 0;
}

static void model_partition(const struct model *m, const char *table,
                            const struct read_command *cmd, size_t pk, struct buf *out)
{
    struct buf line = {0};
    bool begun = false, stop = false;
    if ((cmd->want_static || cmd->static_only) &&
        model_row(m, table, pks[pk], BYTES_NULL, true, cmd->now_s, &line)) {
        buf_printf(out, "P%zu\n S%.*s\n", pk, (int)line.n, line.p);
        begun = true;
        stop = cmd->static_only;
    }
    uint32_t rows = 0;
    for (size_t i = 0; i < CKS && !stop; i++) {
        size_t k = cmd->reversed ? CKS - 1 - i : i;
        bool in = false;
        for (size_t s = 0; s < cmd->slices_count; s++)
            in |= bytes_compare(cmd->slices[s].lower, cks[k]) <= 0 &&
                  bytes_compare(cks[k], cmd->slices[s].upper) < 0;
        line.n = 0;
        if (!in || !model_row(m, table, pks[pk], cks[k], false, cmd->now_s, &line))
            continue;
        if (!begun)
            buf_printf(out, "P%zu\n", pk);
        begun = true;
        buf_printf(out, " %zu%.*s\n", k, (int)line.n, line.p);
        rows++;
        stop = cmd->static_only || (cmd->partition_limit && rows == cmd->partition_limit);
    }
    buf_free(&line);
}

static int partition_order(const void *a, const void *b)
{
    struct bytes x = pks[*(const size_t *)a], y = pks[*(const size_t *)b];
    return partition_compare(token_of_key(x), x, token_of_key(y), y);
}

static void model_answer(const struct model *m, const char *table, const struct read_command *cmd,
                         struct buf *out)
{
    if (!cmd->is_range) {
        for (size_t i = 0; i < cmd->keys_count; i++)
            model_partition(m, table, cmd, key_index(pks, PKS, cmd->keys[i]), out);
        return;
    }
    size_t at[PKS];
    for (size_t i = 0; i < PKS; i++)
        at[i] = i;
    qsort(at, PKS, sizeof *at, partition_order);
    for (size_t i = 0; i < PKS; i++) {
        int64_t token = token_of_key(pks[at[i]]).value;
        if ((cmd->start_inclusive ? token >= cmd->start.value : token > cmd->start.value) &&
            (cmd->end_exclusive ? token < cmd->end.value : token <= cmd->end.value))
            model_partition(m, table, cmd, at[i], out);
    }
}

static void print_body(struct bytes body, int64_t now_s, struct buf *out)
{
    struct view v = {.deletion = DELETION_NONE, .marker = LIVENESS_NONE};
    view_body(&v, body);
    assert_true(view_print(&v, now_s, out));
}

/* A live answer as text, chunks of one partition joined. */
static void print_answer(struct bytes result, int64_t now_s, struct buf *out)
{
    struct result_iter it = result_iter(result);
    struct bytes pk;
    struct cur ops;
    size_t last = SIZE_MAX;
    while (result_next(&it, &pk, &ops)) {
        size_t at = key_index(pks, PKS, pk);
        if (at != last)
            buf_printf(out, "P%zu\n", at);
        last = at;
        struct op op;
        for (;;) {
            assert_int_equal(op_next(&ops, &op), OK);
            if (op.kind == OP_END)
                break;
            assert_true(op.kind == OP_STATIC_ROW || op.kind == OP_ROW);
            if (op.kind == OP_STATIC_ROW)
                buf_put_str(out, " S");
            else
                buf_printf(out, " %zu", key_index(cks, CKS, op.ck));
            print_body(op.body, now_s, out);
            buf_put_str(out, "\n");
        }
        result_leave(&it, &ops);
    }
    assert_true(cur_ok(&it.cur) && cur_at_end(&it.cur));
}

/* --- Random commands ------------------------------------------------------------------------ */

static void random_slices(struct prng *r, struct slice *out, size_t *count)
{
    struct bytes bounds[6];
    size_t n = 2 * (1 + prng_below(r, 3));
    if (prng_below(r, 3) == 0) {
        out[0] = slice_all;
        *count = 1;
        return;
    }
    for (size_t i = 0; i < n; i++)
        bounds[i] = random_bound(r, i & 1);
    qsort(bounds, n, sizeof *bounds, key_order);
    for (size_t i = 0; i < n / 2; i++)
        out[i] = (struct slice){bounds[2 * i], bounds[2 * i + 1]};
    *count = n / 2;
}

/* --- The run ---------------------------------------------------------------------------------- */

struct world {
    struct node node;
    struct model model;
    struct prng random;
    struct horizons *horizons;
    struct flush_job *job;   /* under way */
    struct run_job *run_job; /* likewise */
    uint64_t checks;
};

/* Deleted rows keep no trace in "purged" beyond now: there timestamps only grow, as a late old
 * write would show the difference. */
static const char *const names[] = {"kept", "purged"};

static bool has_runs(const struct world *w)
{
    return w->node.runs.fan_in > 0;
}

static void flush_some(struct world *w, bool to_end);
static void crash(struct world *w);

/* Replaces ops with rows of one shape for the short keys, which are then worth columns. */
static void series_ops(struct prng *r, const struct table *t, int64_t ts, int64_t now_s,
                       struct buf *ops)
{
    int32_t ttl = prng_below(r, 2) ? 1 + (int32_t)prng_below(r, 50) : 0;
    int64_t expiry_s = ttl ? now_s + ttl : LOCAL_DELETION_NEVER;
    struct buf body = {0};
    ops->n = 0;
    for (size_t i = 0; i < CKS; i++, body.n = 0) {
        struct row_builder b;
        char value[] = {'v', (char)('0' + prng_below(r, 10))};
        if (cks[i].n > 4)
            continue;
        row_begin(&b, &body, ts, (struct liveness){ts, ttl, expiry_s, NULL}, DELETION_NONE);
        row_put_cell(&b, &(struct cell){column_id(t, "v1"), ttl ? CELL_EXPIRING : 0, ttl, ts,
                                        expiry_s, .value = bytes_of(value, sizeof value)});
        op_put_row(ops, cks[i], buf_bytes(&body));
    }
    buf_free(&body);
}

static void write_one(struct world *w)
{
    bool is_copied = prng_below(&w->random, 5) == 0;
    struct buf ops = {0};
    const char *name = names[prng_below(&w->random, 2)];
    const struct table *t = node_find(&w->node, name);
    int64_t now_s = wall_s(w->node.now.wall);
    int64_t ts = strcmp(name, "purged") == 0 ? w->node.now.wall.us
                                             : 1000 + (int64_t)prng_below(&w->random, 40);
    /* A write that is late by less than gc_grace_seconds may wait in a run for longer. */
    if (has_runs(w) && strcmp(name, "purged") == 0)
        ts -= (int64_t)prng_below(&w->random, 8000000);
    struct bytes pk =
        pks[prng_below(&w->random, 3) ? prng_below(&w->random, 4) : prng_below(&w->random, PKS)];
    (prng_below(&w->random, 10) ? random_ops : series_ops)(&w->random, t, ts, now_s, &ops);
    if (ops.n) {
        err_t err = node_put(&w->node, t, pk, &ops, is_copied);
        if (err != ERR_OVERLOADED) {
            check_ok(err, NULL, "write");
            model_add(&w->model, name, pk, &ops);
        }
    }
    if (is_copied && prng_below(&w->random, 4) == 0) {
        crash(w);
    } else if (is_copied) {
        flush_some(w, true); /* one that had begun */
        flush_some(w, true);
    }
    buf_free(&ops);
    w->node.now.wall.us += 500000 + (int64_t)prng_below(&w->random, 2000000);
}

/* One step of a compaction or a sweep. */
static void run_job_some(struct world *w)
{
    struct fail f = {.arena = &w->node.arena};
    bool waits, done;
    if (!w->run_job)
        w->run_job = store_run_job_begin(w->node.store, w->node.now, !w->job, &waits);
    if (!w->run_job)
        return;
    check_ok(run_job_step(w->run_job, 0, &done, &f), &f, "run job");
    if (!done)
        return;
    store_run_job_end(w->node.store, w->run_job, OK, w->node.now);
    w->run_job = NULL;
}

static void wait_for_level(struct world *w)
{
    while (w->run_job && run_job_writes_level(w->run_job))
        run_job_some(w);
}

static void ask_for_sweep(struct world *w)
{
    struct prng *r = &w->random;
    struct token a = token_of_key(pks[prng_below(r, PKS)]),
                 b = token_of_key(pks[prng_below(r, PKS)]);
    struct token_set tokens = token_set_of(a.value < b.value ? a : TOKEN_MIN, b);
    (void)store_sweep_ask(w->node.store, node_find(&w->node, names[prng_below(r, 2)]),
                          prng_below(r, 4) ? &tokens : NULL);
    token_set_free(&tokens);
}

static void work_on_runs(struct world *w)
{
    uint64_t what = prng_below(&w->random, 100);
    if (what < 4) {
        ask_for_sweep(w);
    } else if (what < 5) {
        store_runs_stop(w->node.store);
    } else if (what < 25) {
        flush_some(w, true);
    } else if (what < 35 && !w->job) {
        wait_for_level(w);
        node_purge(&w->node);
    } else {
        for (uint64_t steps = prng_below(&w->random, 4); steps > 0; steps--)
            run_job_some(w);
    }
}

static void flush_some(struct world *w, bool to_end)
{
    struct fail f = {.arena = &w->node.arena};
    bool done = false;
    wait_for_level(w);
    node_sync(&w->node);
    for (size_t i = 0; i < w->model.count; i++)
        w->model.items[i].synced = true;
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

/* Of all seeds. */
static uint64_t compactions, sweeps;

static void count_run_work(struct world *w)
{
    struct run_stats x = store_run_stats(w->node.store, NULL);
    compactions += x.compactions;
    sweeps += x.sweeps;
}

/* What was not synced is lost. */
static void crash(struct world *w)
{
    if (w->job)
        store_flush_end(w->node.store, w->job, ERR_IO);
    if (w->run_job)
        store_run_job_end(w->node.store, w->run_job, ERR_IO, w->node.now);
    w->job = NULL;
    w->run_job = NULL;
    count_run_work(w);
    node_close(&w->node);
    while (w->model.count && !w->model.items[w->model.count - 1].synced)
        buf_free(&w->model.items[--w->model.count].ops);
    node_open(&w->node);
}

/* Where bodies are left out there are as many rows. */
static void check_count(struct world *w, const struct read_command *cmd, size_t expected)
{
    struct buf result = {0};
    check_ok(node_read(&w->node, cmd, 1 + (uint32_t)prng_below(&w->random, 20), &result), NULL,
             "count");
    if (count_rows(buf_bytes(&result)) != expected)
        fail_msg("seed %s: %zu rows without bodies, %zu with", getenv("FAILING_SEED"),
                 count_rows(buf_bytes(&result)), expected);
    buf_free(&result);
}

/* The tombstones before each partition ascend to at most those of the whole read. They are then
 * cleared, because the marks that are made from an answer lack them. */
static void check_mark_counts(struct buf *marks, uint64_t tombstones)
{
    struct read_mark *all = (void *)marks->p;
    for (size_t i = marks->n / sizeof *all; i-- > 0;) {
        assert_in_range(all[i].tombstones, 0, tombstones);
        tombstones = all[i].tombstones;
        all[i].tombstones = 0;
    }
}

static void check_read(struct world *w)
{
    struct prng *r = &w->random;
    const char *name = names[prng_below(r, 2)];
    struct slice slices[3];
    struct bytes keys[PKS];
    /* A store needs both to skip dead pieces. */
    store_set_horizons(w->node.store, w->horizons);
    store_tell_time(w->node.store, w->node.now);
    struct read_command cmd = {
        .table = node_find(&w->node, name), .now_s = wall_s(w->node.now.wall), .slices = slices};
    random_slices(r, slices, &cmd.slices_count);
    cmd.reversed = prng_below(r, 2);
    cmd.want_static = prng_below(r, 2);
    cmd.static_only = prng_below(r, 6) == 0;
    cmd.partition_limit = prng_below(r, 3) == 0 ? 1 + (uint32_t)prng_below(r, 5) : 0;
    cmd.is_range = prng_below(r, 2);
    if (cmd.is_range) {
        cmd.start = TOKEN_MIN;
        cmd.end = TOKEN_MAX;
        if (prng_below(r, 2))
            cmd.start = token_of_key(pks[prng_below(r, PKS)]);
        if (prng_below(r, 2))
            cmd.end = token_of_key(pks[prng_below(r, PKS)]);
        cmd.start_inclusive = prng_below(r, 2);
        cmd.end_exclusive = cmd.end.value != INT64_MAX && prng_below(r, 2);
    } else {
        size_t from = prng_below(r, PKS);
        cmd.keys = keys;
        cmd.keys_count = 1 + prng_below(r, 4);
        for (size_t i = 0; i < cmd.keys_count; i++)
            keys[i] = pks[(from + i * 5) % PKS];
    }
    struct buf result = {0}, expected = {0}, got = {0};
    struct arena a;
    arena_init(&a, 0);
    struct read_position pos = {0};
    struct buf marks = {0}, found = {0};
    for (bool more = true; more;) {
        size_t start = result.n;
        struct read_budget budget = {.rows_max = 1 + (uint32_t)prng_below(r, 8),
                                     .bytes_max = SIZE_MAX,
                                     .scanned_max = UINT32_MAX};
        if (prng_below(r, 4) == 0)
            budget.scanned_max = 1 + (uint32_t)prng_below(r, 6);
        if (prng_below(r, 4) == 0)
            budget.bytes_max = prng_below(r, 300);
        if (prng_below(r, 3) == 0)
            budget = (struct read_budget){
                .rows_max = UINT32_MAX, .bytes_max = SIZE_MAX, .scanned_max = UINT32_MAX};
        uint64_t seq;
        marks.n = found.n = 0;
        budget.marks = &marks;
        uint64_t tombstones_before = store_tombstones_read(w->node.store);
        check_ok(store_read(w->node.store, &cmd, &pos, &budget, &a, &result, &more, &seq), NULL,
                 "read");
        struct bytes chunk = bytes_of(result.p + start, result.n - start);
        check_ok(chunk.n ? result_mark(chunk, &found) : OK, NULL, "marks");
        check_mark_counts(&marks, store_tombstones_read(w->node.store) - tombstones_before);
        if (!bytes_equal(buf_bytes(&found), buf_bytes(&marks)))
            fail_msg("seed %s: the marks are not those of the partitions", getenv("FAILING_SEED"));
    }
    cmd.bodies_unneeded = true;
    if (!cmd.want_static)
        check_count(w, &cmd, count_rows(buf_bytes(&result)));
    model_answer(&w->model, name, &cmd, &expected);
    print_answer(buf_bytes(&result), cmd.now_s, &got);
    if (!bytes_equal(buf_bytes(&expected), buf_bytes(&got)))
        fail_msg("seed %s table %s range %d reversed %d static %d/%d limit %u slices "
                 "%zu\nexpected:\n%.3000s\ngot:\n%.3000s",
                 getenv("FAILING_SEED"), name, cmd.is_range, cmd.reversed, cmd.want_static,
                 cmd.static_only, cmd.partition_limit, cmd.slices_count,
                 expected.n ? (char *)expected.p : "", got.n ? (char *)got.p : "");
    w->checks += got.n > 0;
    buf_free(&result);
    buf_free(&expected);
    buf_free(&got);
    buf_free(&marks);
    buf_free(&found);
    arena_free(&a);
}

/* An answer with tombstones, put over what a replica that missed mutations holds, gives what the
 * full history gives. */
static void check_tombstones(struct world *w)
{
    struct prng *r = &w->random;
    struct slice slices[3];
    struct read_command cmd = {.table = node_find(&w->node, "kept"),
                               .now_s = wall_s(w->node.now.wall),
                               .slices = slices,
                               .want_static = true,
                               .with_tombstones = true,
                               .reversed = prng_below(r, 2),
                               .is_range = true,
                               .start = TOKEN_MIN,
                               .end = TOKEN_MAX};
    random_slices(r, slices, &cmd.slices_count);
    struct buf result = {0}, expected = {0}, got = {0};
    struct arena a;
    arena_init(&a, 0);
    struct read_position pos = {0};
    for (bool more = true; more;) {
        struct read_budget budget = {.rows_max = 1 + (uint32_t)prng_below(r, 20),
                                     .bytes_max = SIZE_MAX,
                                     .scanned_max = UINT32_MAX};
        uint64_t seq;
        check_ok(store_read(w->node.store, &cmd, &pos, &budget, &a, &result, &more, &seq), NULL,
                 "read");
    }
    struct model stale = {0};
    for (size_t i = 0; i < w->model.count; i++)
        if (prng_below(r, 2))
            model_add(&stale, w->model.items[i].table, w->model.items[i].pk,
                      &w->model.items[i].ops);
    struct result_iter it = result_iter(buf_bytes(&result));
    struct bytes pk;
    struct cur ops;
    while (result_next(&it, &pk, &ops)) {
        struct buf copy = {0};
        const uint8_t *start = ops.p;
        struct op op;
        do {
            assert_int_equal(op_next(&ops, &op), OK);
        } while (op.kind != OP_END);
        buf_put(&copy, start, (size_t)(ops.p - start) - 1);
        model_add(&stale, "kept", pks[key_index(pks, PKS, pk)], &copy);
        buf_free(&copy);
        result_leave(&it, &ops);
    }
    cmd.with_tombstones = false;
    model_answer(&w->model, "kept", &cmd, &expected);
    model_answer(&stale, "kept", &cmd, &got);
    if (!bytes_equal(buf_bytes(&expected), buf_bytes(&got)))
        fail_msg(
            "seed %s with tombstones, reversed %d slices %zu\nexpected:\n%.3000s\ngot:\n%.3000s",
            getenv("FAILING_SEED"), cmd.reversed, cmd.slices_count,
            expected.n ? (char *)expected.p : "", got.n ? (char *)got.p : "");
    model_free(&stale);
    buf_free(&result);
    buf_free(&expected);
    buf_free(&got);
    arena_free(&a);
}

static struct run_policy draw_policy(struct prng *r)
{
    return (struct run_policy){.sweeps_max = 1,
                               .dense_permille = 250u << prng_below(r, 8),
                               .dense_block_bytes = UINT32_MAX,
                               .fan_in = 2 + (uint32_t)prng_below(r, 3),
                               .slice_rows = 1u << prng_below(r, 7),
                               .age_max_s = 20 << prng_below(r, 5)};
}

static void run(uint64_t seed)
{
    struct world w = {.horizons = horizons_new()};
    prng_init(&w.random, seed);
    node_init_as(&w.node, seed % 3 == 0 ? 64 << 10 : 8 << 20, form_of_seed(seed));
    node_table(&w.node, "kept", NULL, NULL);
    node_table(&w.node, "purged", "gc_grace_seconds", "20");
    if (seed % 4 >= 2)
        node_allow_runs(&w.node, draw_policy(&w.random));
    for (int i = 0; i < OPS; i++) {
        if (has_runs(&w))
            work_on_runs(&w);
        uint64_t what = prng_below(&w.random, 100);
        if (what < 55)
            write_one(&w);
        else if (what < 63)
            flush_some(&w, what & 1);
        else if (what < 66)
            crash(&w);
        else if (what < 67 && !w.job && !w.run_job)
            node_purge(&w.node);
        else if (what < 92)
            check_read(&w);
        else
            check_tombstones(&w);
    }
    flush_some(&w, true);
    flush_some(&w, true);
    for (int i = 0; i < 20; i++)
        check_read(&w);
    while (w.run_job)
        run_job_some(&w);
    node_sweep(&w.node);
    assert_int_equal(store_run_stats(w.node.store, NULL).count, 0);
    for (int i = 0; has_runs(&w) && i < 20; i++)
        check_read(&w);
    count_run_work(&w);
    assert_true(w.checks > 10);
    model_free(&w.model);
    node_free(&w.node);
    horizons_free(w.horizons);
}

static void test_random(void **state)
{
    (void)state;
    const char *one = getenv("SEED");
    uint64_t seeds = getenv("SEEDS") ? strtoull(getenv("SEEDS"), NULL, 10) : 44;
    make_keys();
    if (one) {
        setenv("FAILING_SEED", one, 1);
        run(strtoull(one, NULL, 10));
    } else {
        for (uint64_t seed = 1; seed <= seeds; seed++) {
            char text[32];
            snprintf(text, sizeof text, "%llu", (unsigned long long)seed);
            setenv("FAILING_SEED", text, 1); /* fail_msg() does not return: the message names it */
            run(seed);
        }
        assert_true(seeds < 30 || (compactions > 30 && sweeps > 30));
        assert_true(seeds < 30 || column_reads > 1000);
    }
    arena_free(&keys_arena);
}

/* --- Thousands of range tombstones in a partition --------------------------------------------- */

/* STEP_WORK: what a step without a budget may look at. */
enum { POINTS = 8192, STEP_WORK = 64 };

/* The model is the newest timestamp of a row, and of a deletion, at each clustering key; 0:
 * none. */
struct line {
    struct node node;
    const struct table *table;
    int64_t rows[POINTS], deletions[POINTS];
};

static struct bytes point(uint8_t room[4], uint32_t at)
{
    store_be32(room, at);
    return bytes_of(room, 4);
}

/* The table has a stored row in another partition: flushes into an empty one look for none. */
static struct line *line_new_as(struct form form)
{
    struct line *l = calloc(1, sizeof *l);
    assert_non_null(l);
    node_init_as(&l->node, 256 << 20, form);
    l->table = node_table(&l->node, "t", "gc_grace_seconds", "20");
    put_simple(&l->node, l->table, bytes_str("other"), bytes_str("c"), 1, bytes_str("v"));
    node_flush(&l->node);
    return l;
}

static struct line *line_new(void)
{
    return line_new_as(FORM_BLOCKS);
}

static void line_free(struct line *l)
{
    node_free(&l->node);
    free(l);
}

static void line_put(struct line *l, uint32_t at, int64_t ts)
{
    uint8_t ck[4];
    put_simple(&l->node, l->table, bytes_str("p"), point(ck, at), ts, bytes_str("v"));
    if (ts > l->rows[at])
        l->rows[at] = ts;
}

static void line_delete(struct line *l, uint32_t from, uint32_t to, int64_t ts)
{
    uint8_t lower[4], upper[4];
    struct buf ops = {0};
    op_put_range_tombstone(&ops, point(lower, from), point(upper, to),
                           (struct deletion){ts, wall_s(l->node.now.wall)});
    check_ok(node_write(&l->node, l->table, bytes_str("p"), &ops), NULL, "write");
    buf_free(&ops);
    for (uint32_t at = from; at < to && at < POINTS; at++)
        if (ts > l->deletions[at])
            l->deletions[at] = ts;
}

static void line_read(struct line *l, uint32_t from, uint32_t to, bool reversed,
                      bool with_tombstones, struct buf *out)
{
    uint8_t lower[4], upper[4];
    struct slice slice = {point(lower, from), point(upper, to)};
    struct bytes pk = bytes_str("p");
    struct read_command cmd = {.table = l->table,
                               .now_s = wall_s(l->node.now.wall),
                               .keys = &pk,
                               .keys_count = 1,
                               .slices = &slice,
                               .slices_count = 1,
                               .reversed = reversed,
                               .with_tombstones = with_tombstones};
    out->n = 0;
    check_ok(node_read(&l->node, &cmd, 700, out), NULL, "read");
}

/* Reads of [from, to), both ways, with and without tombstones, say each thing once. */
static void line_check(struct line *l, uint32_t from, uint32_t to)
{
    struct buf out = {0};
    for (int way = 0; way < 4; way++) {
        bool with_tombstones = way & 2;
        struct line *got = calloc(1, sizeof *got);
        struct bytes pk;
        struct cur ops;
        struct op op;
        struct row row;
        line_read(l, from, to, way & 1, with_tombstones, &out);
        for (struct result_iter it = result_iter(buf_bytes(&out)); result_next(&it, &pk, &ops);) {
            while (op_next(&ops, &op) == OK && op.kind != OP_END) {
                if (op.kind == OP_ROW) {
                    assert_int_equal(row_decode(op.body, &row), OK);
                    assert_int_equal(got->rows[load_be32(op.ck.p)], 0);
                    got->rows[load_be32(op.ck.p)] = row.marker.timestamp;
                    continue;
                }
                /* A longer bound is just behind its point. */
                for (uint32_t at = load_be32(op.lower.p) + (op.lower.n > 4);
                     at < load_be32(op.upper.p) + (op.upper.n > 4); at++) {
                    assert_int_equal(got->deletions[at], 0);
                    got->deletions[at] = op.deletion.timestamp;
                }
            }
            result_leave(&it, &ops);
        }
        for (uint32_t at = 0; at < POINTS; at++) {
            bool in = at >= from && at < to;
            assert_int_equal(got->rows[at], in && l->rows[at] > l->deletions[at] ? l->rows[at] : 0);
            assert_int_equal(got->deletions[at], in && with_tombstones ? l->deletions[at] : 0);
        }
        free(got);
    }
    buf_free(&out);
}

/* Flushes in the smallest steps, and returns their number. */
static size_t line_flush(struct line *l)
{
    struct fail f = {.arena = &l->node.arena};
    size_t steps = 0;
    node_sync(&l->node);
    struct flush_job *j = store_flush_begin(l->node.store, l->node.now);
    for (bool done = false; !done; steps++)
        check_ok(flush_job_step(j, 0, &done, &f), &f, "flush");
    store_flush_end(l->node.store, j, OK);
    return steps;
}

/* Steps are neither too many nor too few for so many rows and range tombstones. */
static void assert_steps(size_t steps, size_t entries)
{
    assert_in_range(steps, entries / STEP_WORK / 2, 4 * entries / STEP_WORK + 2);
}

static void test_many_ranges(void **state)
{
    (void)state;
    struct line *l = line_new();
    struct prng r;
    prng_init(&r, 1);
    for (int round = 0; round < 6; round++) {
        bool wide = round % 3 == 2;
        for (int i = 0; i < (wide ? 10 : 2500); i++) {
            uint32_t from = (uint32_t)prng_below(&r, POINTS);
            line_delete(l, from, from + 1 + (uint32_t)prng_below(&r, wide ? POINTS / 2 : 3),
                        1 + (int64_t)prng_below(&r, wide ? 500 : 1000));
        }
        for (int i = 0; i < 1500; i++)
            line_put(l, (uint32_t)prng_below(&r, POINTS), 1 + (int64_t)prng_below(&r, 1000));
        uint32_t from = (uint32_t)prng_below(&r, POINTS);
        line_check(l, from, from + 1 + (uint32_t)prng_below(&r, POINTS - from));
        line_check(l, 0, POINTS);
        line_flush(l);
        line_check(l, 0, POINTS);
    }
    line_free(l);
}

/* Groups that are deleted and written anew: first where nothing is stored, then over stored ones;
 * at last the purge drops the tombstones. */
static void test_steps_of_replaced_groups(void **state)
{
    (void)state;
    struct line *l = line_new();
    for (uint32_t again = 0; again < 2; again++) {
        for (uint32_t at = 0; at < POINTS; at += 4) {
            line_delete(l, at, at + 3, 10 + 10 * again);
            line_put(l, at + again, 11 + 10 * again);
        }
        assert_steps(line_flush(l), (2 + again) * POINTS / 4);
        line_check(l, 0, POINTS);
    }
    l->node.now.wall.us += 1000 * 1000000ll;
    assert_steps(node_purge(&l->node), 2 * POINTS / 4);
    memset(l->deletions, 0, sizeof l->deletions);
    for (uint32_t at = 0; at < POINTS; at += 4)
        l->rows[at] = 0;
    line_check(l, 0, POINTS);
    line_free(l);
}

/* As hints that were delivered: no row is left to store. */
static void test_steps_of_covered_rows(void **state)
{
    (void)state;
    struct line *l = line_new();
    for (uint32_t at = 0; at < POINTS; at++)
        line_put(l, at, 1);
    for (uint32_t at = 0; at < POINTS; at += 16)
        line_delete(l, at, at + 16, 2 + at);
    assert_steps(line_flush(l), POINTS + POINTS / 16);
    line_check(l, 0, POINTS);
    line_free(l);
}

/* Stored rows that no tombstone covers cost one look for each tombstone, however many they are. */
static void test_steps_between_stored_rows(void **state)
{
    (void)state;
    struct line *l = line_new();
    for (uint32_t at = 0; at < POINTS; at += 2)
        line_put(l, at, 1);
    line_flush(l);
    for (uint32_t at = 1; at < POINTS; at += 2)
        line_delete(l, at, at + 1, 2);
    assert_steps(line_flush(l), POINTS);
    line_delete(l, 0, 3, 3);
    line_delete(l, POINTS - 4, POINTS, 3);
    assert_int_equal(line_flush(l), 1);
    line_check(l, 0, POINTS);
    line_free(l);
}

/* More damaged rows than a step looks at lie between the new rows and the next good one. */
static void test_steps_over_damaged_rows(void **state)
{
    (void)state;
    enum { NEW = 1000, DAMAGED = STEP_WORK + 6 };
    struct line *l = line_new_as(FORM_VALUES);
    bool is_first = token_of_key(bytes_str("p")).value < token_of_key(bytes_str("other")).value;
    for (uint32_t at = NEW; at < NEW + DAMAGED + 10; at++)
        line_put(l, at, 1);
    line_flush(l);
    for (size_t i = 0; i < DAMAGED; i++)
        assert_true(node_spoil(&l->node, 1, i + !is_first, MARK_VALUE));
    for (uint32_t at = 0; at < NEW; at++)
        line_put(l, at, 3);
    line_delete(l, 0, POINTS, 2);
    assert_steps(line_flush(l), NEW + DAMAGED);
    line_check(l, 0, NEW);
    line_check(l, NEW + DAMAGED, POINTS);
    line_free(l);
}

/* The processor's time for reads of one row in the middle of so many range tombstones in memory. */
static clock_t time_of_point_reads(uint32_t ranges)
{
    struct line *l = line_new();
    struct buf out = {0};
    for (uint32_t i = 0; i < ranges; i++)
        line_delete(l, 2 * i, 2 * i + 1, 1);
    clock_t begin = clock();
    for (int i = 0; i < 10000; i++)
        line_read(l, ranges, ranges + 1, i & 1, true, &out);
    clock_t took = clock() - begin;
    buf_free(&out);
    line_free(l);
    return took;
}

/* A search takes about as long in both, a walk hundreds of times as long. */
static void test_point_reads_search(void **state)
{
    (void)state;
    assert_true(time_of_point_reads(40000) < 30 * time_of_point_reads(10) + CLOCKS_PER_SEC / 5);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_random),
        cmocka_unit_test(test_many_ranges),
        cmocka_unit_test(test_steps_of_replaced_groups),
        cmocka_unit_test(test_steps_of_covered_rows),
        cmocka_unit_test(test_steps_between_stored_rows),
        cmocka_unit_test(test_steps_over_damaged_rows),
        cmocka_unit_test(test_point_reads_search),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
