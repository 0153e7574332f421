/* See stretch.h. */
#include "cql/data/stretch.h"

#include "cql/data/reconcile.h"

#include <stdlib.h>

enum { ENTRY_ROW, ENTRY_BOUND };

/* --- Lists ------------------------------------------------------------------------------------ */

void stretch_put(struct buf *list, const struct stretch *s)
{
    buf_lstr(list, s->span.lower);
    buf_lstr(list, s->span.upper);
    buf_be64(list, s->sum.high);
    buf_be64(list, s->sum.low);
}

bool stretch_next(struct cur *list, struct stretch *out)
{
    if (cur_at_end(list))
        return false;
    out->span.lower = cur_lstr(list);
    out->span.upper = cur_lstr(list);
    out->sum.high = cur_be64(list);
    out->sum.low = cur_be64(list);
    return cur_ok(list);
}

err_t stretches_validate(struct bytes list)
{
    struct cur c = cur_of(list);
    struct bytes last = bytes_str("");
    for (struct stretch s; stretch_next(&c, &s); last = s.span.upper)
        if (bytes_compare(s.span.lower, last) < 0 || bytes_compare(s.span.lower, s.span.upper) >= 0)
            return ERR_CORRUPT;
    return cur_ok(&c) ? OK : ERR_CORRUPT;
}

bool stretches_have_atoms(struct bytes list)
{
    struct cur c = cur_of(list);
    for (struct stretch s; stretch_next(&c, &s);)
        if (!tree_sum_is_zero(s.sum))
            return true;
    return false;
}

bool stretch_is_beyond(const struct read_command *cmd, struct slice span,
                       const struct read_position *end)
{
    if (end->partition_done || !end->rows_begun)
        return !end->partition_done;
    return cmd->reversed ? bytes_compare(span.upper, end->ck) <= 0
                         : bytes_compare(span.lower, end->ck) > 0;
}

/* Replicas mostly differ in their newest deletions, which are at the end. Halving then finds any
 * other place in a logarithmic number of chunks. */
uint64_t stretch_rows_at_level(uint64_t rows, uint8_t level)
{
    static const uint64_t sent[] = {0, 1, 4096, 16384};
    enum { STEPS = sizeof sent / sizeof *sent };
    if (level >= STRETCH_LAST)
        return 0;
    uint64_t least = sent[level <= STEPS ? level - 1 : STEPS - 1];
    uint64_t left = rows > least ? rows - least : 0;
    return level <= STEPS ? left : left >> (level - STEPS);
}

/* --- Sums ------------------------------------------------------------------------------------- */

struct splitter {
    const struct read_command *cmd;
    const struct slice *spans, *spans_end;
    struct atom_partition partition;
    struct stretch_tally *tally;
    struct buf *rest;
};

/* Returns the first span that ends behind the key. */
static const struct slice *span_from(const struct splitter *x, struct bytes key)
{
    const struct slice *low = x->spans, *high = x->spans_end;
    while (low < high) {
        const struct slice *middle = low + (high - low) / 2;
        if (bytes_compare(middle->upper, key) <= 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static err_t split_row(struct splitter *x, const struct op *op)
{
    const struct slice *span = span_from(x, op->ck);
    if (span == x->spans_end || bytes_compare(op->ck, span->lower) < 0) {
        if (x->rest)
            op_put_row(x->rest, op->ck, op->body);
        return OK;
    }
    bool is_live;
    TRY(row_is_live(op->body, x->cmd->now_s, &is_live));
    x->tally->live_rows += is_live;
    struct atom_entry entry = atom_entry_of(&x->partition, ENTRY_ROW, op->ck);
    return atom_sum_body(&x->tally->sums, &entry, op->body, false, NULL, NULL);
}

static void sum_bound(struct splitter *x, struct bytes bound, struct deletion d, bool is_upper)
{
    struct atom_entry entry = atom_entry_of(&x->partition, ENTRY_BOUND, bound);
    atom_sum_deletion(&x->tally->sums, &entry, d, BYTES_NULL, is_upper);
}

static void split_range(struct splitter *x, const struct op *op)
{
    struct bytes at = op->lower;
    for (const struct slice *span = span_from(x, at);
         span < x->spans_end && bytes_compare(span->lower, op->upper) < 0; span++) {
        if (bytes_compare(at, span->lower) < 0) {
            if (x->rest)
                op_put_range_tombstone(x->rest, at, span->lower, op->deletion);
            at = span->lower;
        }
        sum_bound(x, at, op->deletion, false);
        at = bytes_compare(span->upper, op->upper) < 0 ? span->upper : op->upper;
        sum_bound(x, at, op->deletion, true);
    }
    if (x->rest && bytes_compare(at, op->upper) < 0)
        op_put_range_tombstone(x->rest, at, op->upper, op->deletion);
}

static err_t split_ops(struct splitter *x, struct cur *ops)
{
    for (struct op op;;) {
        const uint8_t *at = ops->p;
        TRY(cur_at_end(ops) ? ERR_CORRUPT : op_next(ops, &op));
        if (op.kind == OP_END)
            return OK;
        if (op.kind == OP_ROW)
            TRY(split_row(x, &op));
        else if (op.kind == OP_RANGE_TOMBSTONE)
            split_range(x, &op);
        else if (x->rest)
            buf_put(x->rest, at, (size_t)(ops->p - at));
    }
}

err_t stretch_split(const struct read_command *cmd, struct bytes result, const struct slice *spans,
                    size_t count, struct stretch_tally *tally, struct buf *rest)
{
    struct result_iter it = result_iter(result);
    struct bytes pk;
    struct cur ops;
    tally->sums.rule = table_buckets(cmd->table);
    if (!result_next(&it, &pk, &ops))
        return it.cur.bad ? ERR_CORRUPT : OK;
    if (!bytes_equal(pk, cmd->keys[0]))
        return ERR_CORRUPT;
    struct splitter x = {cmd,   spans, spans + count, atom_partition_of(&cmd->table->id, pk),
                         tally, rest};
    size_t start = rest ? rest->n : 0;
    if (rest)
        result_begin_partition(rest, pk);
    size_t content = rest ? rest->n : 0;
    TRY(split_ops(&x, &ops));
    if (rest && rest->n == content)
        rest->n = start;
    else if (rest)
        op_put_end(rest);
    return cur_at_end(&ops) ? OK : ERR_CORRUPT;
}

/* Returns what counts of the tally, which it frees. */
static struct tree_sum total_of(const struct read_command *cmd, struct stretch_tally *tally,
                                int64_t horizon_s)
{
    struct tree_sum sum;
    bucket_sums_total(&tally->sums, table_cap_horizon(cmd->table, horizon_s, cmd->now_s), &sum);
    bucket_sums_free(&tally->sums);
    return sum;
}

err_t stretch_digest(const struct read_command *cmd, struct bytes result, struct bytes list,
                     const struct read_position *end, int64_t horizon_s, uint8_t out[DIGEST_BYTES])
{
    struct stretch_tally tally = {0};
    struct buf rest = {0};
    err_t err = stretch_split(cmd, result, &slice_all, 1, &tally, &rest);
    if (err == OK)
        err = read_digest(cmd, buf_bytes(&rest), end, horizon_s, out);
    buf_free(&rest);
    struct tree_sum sum = total_of(cmd, &tally, horizon_s);
    TRY(err);
    tree_sum_add(&sum, (struct tree_sum){.high = load_be64(out), .low = load_be64(out + 8)});
    struct cur c = cur_of(list);
    for (struct stretch s; stretch_next(&c, &s);)
        tree_sum_add(&sum, s.sum);
    store_be64(out, sum.high);
    store_be64(out + 8, sum.low);
    return cur_ok(&c) ? OK : ERR_CORRUPT;
}

/* --- Several answers -------------------------------------------------------------------------- */

struct comparison {
    const struct read_command *cmd;
    /* NULL, or where the answer ends that ends first. */
    const struct read_position *end;
};

static bool next_counted(const struct comparison *x, struct cur *list, struct stretch *out)
{
    while (stretch_next(list, out))
        if (x->end == NULL || !stretch_is_beyond(x->cmd, out->span, x->end))
            return true;
    return false;
}

static int order_spans(const void *a, const void *b)
{
    return bytes_compare(((const struct slice *)a)->lower, ((const struct slice *)b)->lower);
}

/* Fills `all` with the spans that the lists cover together, and returns their number. */
static size_t unite(const struct comparison *x, const struct bytes *lists, size_t count,
                    struct buf *all)
{
    for (size_t i = 0; i < count; i++) {
        struct cur c = cur_of(lists[i]);
        for (struct stretch s; next_counted(x, &c, &s);)
            buf_put(all, &s.span, sizeof s.span);
    }
    struct slice *spans = (struct slice *)(void *)all->p;
    size_t found = all->n / sizeof *spans, last = 0;
    if (found == 0)
        return 0;
    qsort(spans, found, sizeof *spans, order_spans);
    for (size_t i = 1; i < found; i++) {
        if (bytes_compare(spans[i].lower, spans[last].upper) > 0)
            spans[++last] = spans[i];
        else if (bytes_compare(spans[i].upper, spans[last].upper) > 0)
            spans[last].upper = spans[i].upper;
    }
    return last + 1;
}

err_t stretches_compare(const struct read_command *cmd, const struct replica_answer *answers,
                        const struct bytes *lists, size_t count, int64_t horizon_s,
                        struct buf *rests, bool *agree_out)
{
    struct comparison x = {cmd, NULL};
    for (const struct replica_answer *a = answers; a < answers + count; a++)
        if (a->more && (x.end == NULL || read_position_compare(cmd, &a->end, x.end) < 0))
            x.end = &a->end;
    struct buf all = {0};
    size_t spans_count = unite(&x, lists, count, &all);
    const struct slice *spans = spans_count ? (const struct slice *)(void *)all.p : &slice_all;
    struct tree_sum first = {0};
    err_t err = OK;
    *agree_out = true;
    for (size_t i = 0; i < count && *agree_out; i++) {
        struct stretch_tally tally = {0};
        err = stretch_split(cmd, answers[i].result, spans, spans_count, &tally, &rests[i]);
        struct tree_sum sum = total_of(cmd, &tally, horizon_s);
        struct cur c = cur_of(lists[i]);
        for (struct stretch s; next_counted(&x, &c, &s);)
            tree_sum_add(&sum, s.sum);
        first = i == 0 ? sum : first;
        *agree_out = err == OK && tally.live_rows == 0 && tree_sum_equal(sum, first);
    }
    buf_free(&all);
    return err;
}
