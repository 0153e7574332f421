/* More planted bugs, of reads and their repair: see plant.c. */
#include "cql/data/digest.h"
#include "cql/data/reconcile.h"
#include "cql/data/resolve.h"
#include "cql/data/result_diff.h"
#include "storage/store.h"
#include "tests/sim/sim.h"
#include "tests/wrap.h"

/* --- Digests do not count tombstones ---------------------------------------------------------- */

static void put_live(const struct op *op, struct buf *out)
{
    struct row_filter f = {.horizon_s = INT64_MIN, .live_only = true};
    struct buf body = {0};
    bool empty;
    if (row_clean(op->body, &f, &body, &empty) == OK && !empty) {
        if (op->kind == OP_ROW)
            op_put_row(out, op->ck, buf_bytes(&body));
        else
            op_put_static_row(out, buf_bytes(&body));
    }
    buf_free(&body);
}

static void without_tombstones(struct bytes result, struct buf *out)
{
    struct result_iter it = result_iter(result);
    struct bytes pk;
    struct cur ops;
    while (result_next(&it, &pk, &ops)) {
        struct op op;
        size_t start = out->n;
        result_begin_partition(out, pk);
        size_t first = out->n;
        while (op_next(&ops, &op) == OK && op.kind != OP_END)
            if (op.kind == OP_ROW || op.kind == OP_STATIC_ROW)
                put_live(&op, out);
        result_leave(&it, &ops);
        if (out->n == first)
            out->n = start;
        else
            op_put_end(out);
    }
}

WRAPS(result_digest);
err_t __wrap_result_digest(struct bytes result, const struct read_position *end, int64_t horizon_s,
                           struct bucket_rule buckets, uint8_t out[DIGEST_BYTES])
{
    if (!plant_is(PLANT_DIGEST_WITHOUT_TOMBSTONES))
        return __real_result_digest(result, end, horizon_s, buckets, out);
    struct buf b = {0};
    without_tombstones(result, &b);
    err_t err = __real_result_digest(buf_bytes(&b), end, horizon_s, buckets, out);
    buf_free(&b);
    return err;
}

err_t sim_true_digest(struct bytes result, int64_t horizon_s, struct bucket_rule buckets,
                      uint8_t *out)
{
    return __real_result_digest(result, NULL, horizon_s, buckets, out);
}

/* --- Read repair writes with a new timestamp -------------------------------------------------- */

/* The same cells, a second newer. */
static void put_newer(const struct op *op, struct buf *out)
{
    struct row r;
    struct cell c;
    struct buf body = {0};
    struct row_builder b;
    if (row_decode(op->body, &r) != OK)
        return;
    if (r.marker.timestamp != TIMESTAMP_NONE)
        r.marker.timestamp += 1000;
    row_begin(&b, &body, r.base_timestamp, r.marker, r.deletion);
    for (struct cell_iter it = row_cells(&r); cell_next(&it, &c);) {
        c.timestamp += 1000;
        row_put_cell(&b, &c);
    }
    op_put_row(out, op->ck, buf_bytes(&body));
    buf_free(&body);
}

static void newer(const struct table *t, struct bytes repair, struct buf *out)
{
    struct mutation m;
    struct op op;
    if (mutation_decode(repair, &m) != OK)
        return;
    mutation_begin(out, t, m.created, m.pk);
    struct cur c = cur_of(m.ops);
    while (!cur_at_end(&c) && op_next(&c, &op) == OK && op.kind != OP_END) {
        if (op.kind == OP_ROW)
            put_newer(&op, out);
        else if (op.kind == OP_PARTITION_DELETION)
            op_put_partition_deletion(out, op.deletion);
        else if (op.kind == OP_RANGE_TOMBSTONE)
            op_put_range_tombstone(out, op.lower, op.upper, op.deletion);
    }
}

WRAPS(result_diff_behind);
err_t __wrap_result_diff_behind(const struct read_command *cmd, struct wall_us created,
                                struct bytes merged, struct bytes own, int64_t horizon_s,
                                struct buf *out)
{
    if (plant_is(PLANT_REPAIR_DROPPED))
        return OK;
    if (!plant_is(PLANT_REPAIR_NEWER))
        return __real_result_diff_behind(cmd, created, merged, own, horizon_s, out);
    struct buf b = {0};
    err_t err = __real_result_diff_behind(cmd, created, merged, own, horizon_s, &b);
    if (err == OK && b.n)
        newer(cmd->table, buf_bytes(&b), out);
    buf_free(&b);
    return err;
}

/* --- Of several answers only the first is looked at ------------------------------------------- */

WRAPS(result_resolve);
err_t __wrap_result_resolve(const struct read_command *cmd, const struct read_position *start,
                            const struct replica_answer *answers, size_t count,
                            struct resolution *out)
{
    return __real_result_resolve(cmd, start, answers, plant_is(PLANT_FIRST_ANSWER) ? 1 : count,
                                 out);
}

/* --- Deleted rows count among those that are wanted ------------------------------------------- */

WRAPS(store_read);
err_t __wrap_store_read(struct store *s, const struct read_command *cmd, struct read_position *pos,
                        const struct read_budget *budget, struct arena *a, struct buf *out,
                        bool *more, uint64_t *seq_used)
{
    struct read_budget b = *budget;
    if (plant_is(PLANT_DEAD_ROWS_COUNT) && cmd->with_tombstones && b.rows_max < b.scanned_max)
        b.scanned_max = b.rows_max + 1; /* the partition is one */
    if (plant_is(PLANT_COLD_PAGE_ENDS_READ) && !cmd->table->ks->is_system) {
        err_t err = __real_store_read(s, cmd, pos, &b, a, out, more, seq_used);
        return err == ERR_WOULD_BLOCK ? OK : err;
    }
    if (plant_is(PLANT_INTERSECTED_ALONE) && cmd->find && !cmd->table->base &&
        find_lists(cmd->find)) {
        size_t begin = out->n;
        b.marks = NULL;
        err_t err = __real_store_read(s, cmd, pos, &b, a, out, more, seq_used);
        plant_drop_denied(out, begin);
        return err;
    }
    struct sim_node *n = sim_level_writer();
    if (n == NULL || n->sim->options.entry_us == 0 || cmd->table->ks->is_system)
        return __real_store_read(s, cmd, pos, &b, a, out, more, seq_used);
    struct store_stats before, after;
    store_stats(s, &before);
    err_t err = __real_store_read(s, cmd, pos, &b, a, out, more, seq_used);
    store_stats(s, &after);
    sim_thread_works(1 + after.rows_read - before.rows_read);
    return err;
}

/* --- A trial that fails is taken for the whole answer ----------------------------------------- */

WRAPS(store_read_whole);
err_t __wrap_store_read_whole(struct store *s, const struct read_command *cmd,
                              struct read_position *pos, const struct read_budget *budget,
                              struct arena *a, struct buf *out, bool *more, uint64_t *seq_used)
{
    struct store_stats before, after;
    store_stats(s, &before);
    err_t err = __real_store_read_whole(s, cmd, pos, budget, a, out, more, seq_used);
    store_stats(s, &after);
    if (cmd->table->ks->is_system)
        return err;
    sim_thread_works(err == ERR_FULL ? budget->scanned_max
                                     : 1 + after.rows_read - before.rows_read);
    if (err != ERR_FULL || !plant_is(PLANT_TRIAL_ENDS_READ))
        return err;
    *more = false;
    return OK;
}

/* --- A read waits for a replica that is silent ------------------------------------------------ */

WRAPS(retry_policy_delay_us);
int64_t __wrap_retry_policy_delay_us(const struct retry_policy *p, int64_t percentile_us,
                                     int64_t unknown_us)
{
    return plant_is(PLANT_NO_SPECULATION)
               ? INT64_MAX
               : __real_retry_policy_delay_us(p, percentile_us, unknown_us);
}
