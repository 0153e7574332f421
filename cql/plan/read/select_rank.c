/* ORDER BY … ANN OF: keeps the most similar of the rows that are read, and returns them best first.
 * Equally similar rows are in the order of their keys. A heap of at most LIMIT rows has the worst
 * one on top. Rows that have left it are squeezed out of the answer now and then, so memory is
 * bounded by twice the result. select_nearest.c decides which rows are read. */
#include "cql/plan/read/select_priv.h"

#include "cql/base/order.h"
#include "cql/types/value.h"

#include <math.h>
#include <stdlib.h>

enum { RANK_LIMIT_MAX = 1000, SQUEEZE_BYTES = 256 << 10 };

/* Its keys are in the run's rows, and its result row follows them. len includes all three. */
struct ranked {
    float similarity;
    uint32_t pk_bytes, ck_bytes;
    struct token token;
    size_t start, len;
};

static err_t check_limits(struct select_run *r)
{
    struct fail *fail = r->env->fail;
    if (r->select->is_aggregate || r->select->groups)
        return fail_set(fail, ERR_INVALID, "Top-K queries can not be run with aggregation");
    if (r->limit_left == UINT64_MAX)
        return fail_set(fail, ERR_INVALID,
                        "Top-K queries must have a limit specified and the limit must be less than "
                        "the query page size");
    if (r->per_partition != UINT64_MAX)
        return fail_set(fail, ERR_INVALID, "Top-K queries do not support per-partition limits");
    if (r->limit_left > RANK_LIMIT_MAX)
        return fail_set(fail, ERR_INVALID,
                        "Use of ANN OF in an ORDER BY clause requires a LIMIT that is not greater "
                        "than %d. LIMIT was %llu",
                        RANK_LIMIT_MAX, (unsigned long long)r->limit_left);
    return OK;
}

/* There are no pages. */
static void ignore_page(struct select_run *r, int32_t page_size)
{
    int limit = (int)r->limit_left;
    r->paged = false;
    r->page_left = UINT64_MAX;
    r->page_end = SIZE_MAX;
    if (page_size > 0 && page_size < limit && r->env->warnings)
        value_put(r->env->warnings,
                  arena_printf(r->env->arena,
                               "Top-K queries do not support paging and the page size is set to "
                               "%d, which is less than LIMIT %d. The page size has been set to %d "
                               "to match the LIMIT.",
                               page_size, limit, limit));
}

err_t rank_begin(struct select_run *r, int32_t page_size)
{
    const struct select *q = r->select;
    struct arena *a = r->env->arena;
    struct bytes v;
    TRY(check_limits(r));
    ignore_page(r, page_size);
    TRY(term_eval(q->ann_of, r->env, &v));
    if (bytes_is_null(v) || bytes_is_unset(v))
        return fail_set(r->env->fail, ERR_INVALID, "Unsupported %s value for column %.*s",
                        bytes_is_null(v) ? "null" : "unset", BYTES_FMT(q->ann->name));
    struct rank *k = arena_new(a, struct rank);
    uint32_t dimension = q->ann->type->dimension;
    if (v.n != (size_t)4 * dimension)
        return fail_set(r->env->fail, ERR_INVALID, "Invalid value for column %.*s",
                        BYTES_FMT(q->ann->name));
    TRY(vector_check_rankable(v, q->ann_similarity, r->env->fail));
    float *wanted = arena_array(a, float, dimension);
    vector_floats(v, wanted);
    k->near.probe = probe_of(q->ann_similarity, wanted, dimension);
    k->limit = (uint32_t)r->limit_left;
    k->heap = arena_array(a, struct ranked, k->limit);
    r->rank = k;
    near_set_least(&k->near, -INFINITY);
    return OK;
}

static struct bytes pk_of(const struct select_run *r, const struct ranked *x)
{
    return bytes_of(r->rows->p + x->start, x->pk_bytes);
}

static struct bytes ck_of(const struct select_run *r, const struct ranked *x)
{
    return bytes_of(r->rows->p + x->start + x->pk_bytes, x->ck_bytes);
}

static int by_key(const struct select_run *r, const struct ranked *a, const struct ranked *b)
{
    int order = partition_compare(a->token, pk_of(r, a), b->token, pk_of(r, b));
    return order ? order : bytes_compare(ck_of(r, a), ck_of(r, b));
}

/* True if a comes before b. */
static bool is_better(const struct select_run *r, const struct ranked *a, const struct ranked *b)
{
    return a->similarity != b->similarity ? a->similarity > b->similarity : by_key(r, a, b) < 0;
}

static void sink(const struct select_run *r, uint32_t at)
{
    struct rank *k = r->rank;
    for (uint32_t child; (child = 2 * at + 1) < k->count; at = child) {
        if (child + 1 < k->count && is_better(r, &k->heap[child], &k->heap[child + 1]))
            child++;
        if (!is_better(r, &k->heap[at], &k->heap[child]))
            return;
        struct ranked moved = k->heap[at];
        k->heap[at] = k->heap[child];
        k->heap[child] = moved;
    }
}

static void rise(const struct select_run *r, uint32_t at)
{
    struct rank *k = r->rank;
    while (at > 0 && is_better(r, &k->heap[(at - 1) / 2], &k->heap[at])) {
        struct ranked moved = k->heap[at];
        k->heap[at] = k->heap[(at - 1) / 2];
        k->heap[(at - 1) / 2] = moved;
        at = (at - 1) / 2;
    }
}

static int by_start(const void *a, const void *b)
{
    const struct ranked *x = *(struct ranked *const *)a, *y = *(struct ranked *const *)b;
    return (x->start > y->start) - (x->start < y->start);
}

/* Moves the rows that are left together. */
static void squeeze(struct select_run *r)
{
    struct rank *k = r->rank;
    struct ranked **order = xmalloc(k->count * sizeof(struct ranked *));
    for (uint32_t i = 0; i < k->count; i++)
        order[i] = &k->heap[i];
    qsort(order, k->count, sizeof *order, by_start);
    size_t at = r->rows_start;
    for (uint32_t i = 0; i < k->count; i++) {
        memmove(r->rows->p + at, r->rows->p + order[i]->start, order[i]->len);
        order[i]->start = at;
        at += order[i]->len;
    }
    r->rows->n = at;
    free(order);
}

/* A row may be read twice, and may have changed in between. Its first version stays. */
static bool is_ranked(const struct select_run *r, const struct ranked *row)
{
    const struct rank *k = r->rank;
    for (uint32_t i = 0; i < k->count; i++)
        if (k->heap[i].token.value == row->token.value && by_key(r, &k->heap[i], row) == 0)
            return true;
    return false;
}

err_t rank_take(struct select_run *r)
{
    struct rank *k = r->rank;
    struct bytes v, pk = r->view.pk, ck = r->view.has_row ? r->view.ck : BYTES_NULL;
    TRY(row_view_value(&r->view, r->select->ann, &r->scratch, &v));
    if (bytes_is_null(v) || v.n != (size_t)4 * k->near.probe.dimension)
        return OK;
    float similarity = similarity_to(&k->near.probe, v);
    k->matches++;
    if (!(similarity >= near_least(&k->near)) || !vector_is_rankable(v, k->near.probe.similarity))
        return OK;
    struct ranked row = {similarity,       (uint32_t)pk.n, (uint32_t)ck.n,
                         token_of_key(pk), r->rows->n,     0};
    buf_put_bytes(r->rows, pk);
    buf_put_bytes(r->rows, ck);
    if ((k->count == k->limit && !is_better(r, &row, &k->heap[0])) || is_ranked(r, &row)) {
        r->rows->n = row.start;
        return OK;
    }
    TRY(select_put_columns(r));
    row.len = r->rows->n - row.start;
    k->live_bytes += row.len;
    if (k->count == k->limit) {
        k->live_bytes -= k->heap[0].len;
        k->heap[0] = row;
        sink(r, 0);
    } else {
        k->heap[k->count++] = row;
        rise(r, k->count - 1);
    }
    if (k->count == k->limit)
        near_set_least(&k->near, k->heap[0].similarity);
    if (r->rows->n - r->rows_start > 2 * k->live_bytes + SQUEEZE_BYTES)
        squeeze(r);
    return OK;
}

static int by_rank(const void *a, const void *b, void *run)
{
    return is_better(run, a, b) ? -1 : 1;
}

void rank_finish(struct select_run *r)
{
    struct rank *k = r->rank;
    size_t at = 0;
    if (k->count > 1)
        qsort_r(k->heap, k->count, sizeof *k->heap, by_rank, r);
    uint8_t *copy = arena_alloc(r->env->arena, k->live_bytes);
    for (uint32_t i = 0; i < k->count; i++) {
        size_t keys = (size_t)k->heap[i].pk_bytes + k->heap[i].ck_bytes;
        memcpy(copy + at, r->rows->p + k->heap[i].start + keys, k->heap[i].len - keys);
        at += k->heap[i].len - keys;
    }
    r->rows->n = r->rows_start;
    buf_put(r->rows, copy, at);
    r->emitted = k->count;
}
