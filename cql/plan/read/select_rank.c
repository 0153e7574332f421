/* ORDER BY … ANN OF: of all rows that are read the most similar ones, best first; of rows that are
 * as similar the first ones by token and key. A heap of at most LIMIT rows has the worst one on
 * top; what left it is squeezed out of the answer now and then, so memory is bounded by twice the
 * result. The shards hear how similar the worst one is, and return nothing that is less so. */
#include "cql/plan/read/select_priv.h"

#include "cql/base/order.h"
#include "cql/types/value.h"

#include <math.h>
#include <stdlib.h>

enum { RANK_LIMIT_MAX = 1000, SQUEEZE_BYTES = 256 << 10 };
/* So many rows that an index finds by a condition are compared one by one. Where there are more,
 * the rest is searched for by vectors, and filtered. */
enum { FOUND_BY_TERM_MAX = 10000 };
/* A condition is common if one in COMMON_SHARE rows of a sample meets it. The search then changes
 * to the vector index much sooner: after FOUND_PER_RESULT rows per row of the LIMIT, which give
 * it a threshold that excludes most others. These rows must come from several partitions, because
 * the sample may contain the only partition that matches. */
enum { COMMON_SHARE = 8, FOUND_PER_RESULT = 16, COMMON_PARTITIONS = 4 };

struct ranked {
    float similarity;
    struct token token;
    uint64_t number; /* of the row among all: those of one token come in order */
    size_t start, len;
};

struct rank {
    struct probe wanted;
    struct near *near; /* NULL: all rows are read */
    uint64_t seen;
    /* Whether the condition is common, and if so, the first partitions that met it. */
    bool is_common;
    struct token partitions[COMMON_PARTITIONS];
    uint32_t partitions_count;
    size_t live_bytes;
    uint32_t count, limit;
    struct ranked *heap;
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

/* Lets an index find the rows: by the vector, or first by the condition of select_find(). */
static void find_by_vector(struct select_run *r)
{
    const struct select *q = r->select;
    const struct table *t = q->table;
    struct read_command *c = &r->command;
    struct rank *k = r->rank;
    if (!select_may_search(r) || c->want_static || q->ann->kind != COLUMN_REGULAR ||
        k->wanted.dimension > NEAR_DIMENSION_MAX)
        return;
    for (size_t i = 0; i < t->indexes_count; i++) {
        const struct index *x = &t->indexes[i];
        if (!index_supports(t, x, q->ann, INDEX_OP_ANN))
            continue;
        k->near = arena_new(r->env->arena, struct near);
        k->near->probe = k->wanted;
        k->near->slot = x->slot;
        near_set_least(k->near, -INFINITY);
        for (size_t f = 0; f < r->finds_count; f++)
            r->finds[f].near = k->near;
        if (r->finds_count)
            return;
        struct find *find = arena_new(r->env->arena, struct find);
        *find = (struct find){.slot = x->slot, .near = k->near};
        near_set_first(k->near);
        c->find = find;
        return;
    }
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
    float *wanted = arena_array(a, float, dimension);
    vector_floats(v, wanted);
    k->wanted = probe_of(q->ann_similarity, wanted, dimension);
    if (q->ann_similarity == SIMILARITY_COSINE && k->wanted.squares == 0)
        return fail_set(r->env->fail, ERR_INVALID,
                        "Zero vectors cannot be indexed or queried with cosine similarity");
    k->limit = (uint32_t)r->limit_left;
    k->heap = arena_array(a, struct ranked, k->limit);
    r->rank = k;
    find_by_vector(r);
    return OK;
}

void rank_estimate_condition(struct select_run *r, select_count *count, void *ctx)
{
    struct rank *k = r->rank;
    const struct table *t = r->select->table;
    const struct find *condition = r->command.find;
    if (k->near == NULL || condition->part.n) /* an index cannot count the matches of a substring */
        return;
    struct find vectors = {.slot = k->near->slot, .near = k->near};
    uint32_t enough = count(ctx, t, &vectors, COMMON_SHARE * FOUND_BY_TERM_MAX) / COMMON_SHARE;
    k->is_common = enough > 0 && count(ctx, t, condition, enough) == enough;
}

/* The index can change only between chunks, so they are short while a change is expected. */
uint32_t rank_rows_wanted(const struct select_run *r, uint32_t most)
{
    const struct rank *k = r->rank;
    if (!k->is_common || near_is_first(k->near))
        return most;
    /* With further conditions, the rows of many chunks may be needed. */
    if (r->finds_count > 1)
        return most;
    return (uint32_t)min_u64((uint64_t)FOUND_PER_RESULT * k->limit + k->seen, most);
}

static void note_partition(struct rank *k, struct token token)
{
    for (uint32_t i = 0; i < k->partitions_count; i++)
        if (k->partitions[i].value == token.value)
            return;
    k->partitions[k->partitions_count++] = token;
}

/* Decides after a row that the condition's index has found which index is to find the rest. */
static void choose_index(struct rank *k, struct bytes pk)
{
    if (k->is_common && k->partitions_count < COMMON_PARTITIONS)
        note_partition(k, token_of_key(pk));
    if (k->seen >= FOUND_BY_TERM_MAX || (k->partitions_count == COMMON_PARTITIONS &&
                                         k->seen >= (uint64_t)FOUND_PER_RESULT * k->limit))
        near_set_first(k->near);
}

/* True if a comes before b. */
static bool is_better(const struct ranked *a, const struct ranked *b)
{
    if (a->similarity != b->similarity)
        return a->similarity > b->similarity;
    return a->token.value != b->token.value ? a->token.value < b->token.value
                                            : a->number < b->number;
}

static void sink(struct rank *k, uint32_t at)
{
    for (uint32_t child; (child = 2 * at + 1) < k->count; at = child) {
        if (child + 1 < k->count && is_better(&k->heap[child], &k->heap[child + 1]))
            child++;
        if (!is_better(&k->heap[at], &k->heap[child]))
            return;
        struct ranked moved = k->heap[at];
        k->heap[at] = k->heap[child];
        k->heap[child] = moved;
    }
}

static void rise(struct rank *k, uint32_t at)
{
    while (at > 0 && is_better(&k->heap[(at - 1) / 2], &k->heap[at])) {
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

err_t rank_take(struct select_run *r)
{
    struct rank *k = r->rank;
    struct bytes v;
    TRY(row_view_value(&r->view, r->select->ann, &r->scratch, &v));
    if (bytes_is_null(v) || v.n != (size_t)4 * k->wanted.dimension)
        return OK;
    struct ranked row = {similarity_to(&k->wanted, v), {0}, k->seen++, r->rows->n, 0};
    if (k->near && !near_is_first(k->near))
        choose_index(k, r->view.pk);
    if (isnan(row.similarity) || (k->count == k->limit && row.similarity < k->heap[0].similarity))
        return OK;
    row.token = token_of_key(r->view.pk);
    if (k->count == k->limit && !is_better(&row, &k->heap[0]))
        return OK;
    TRY(select_put_columns(r));
    row.len = r->rows->n - row.start;
    k->live_bytes += row.len;
    if (k->count == k->limit) {
        k->live_bytes -= k->heap[0].len;
        k->heap[0] = row;
        sink(k, 0);
    } else {
        k->heap[k->count++] = row;
        rise(k, k->count - 1);
    }
    if (k->near && k->count == k->limit)
        near_set_least(k->near, k->heap[0].similarity);
    if (r->rows->n - r->rows_start > 2 * k->live_bytes + SQUEEZE_BYTES)
        squeeze(r);
    return OK;
}

static int by_rank(const void *a, const void *b)
{
    return is_better(a, b) ? -1 : 1;
}

void rank_finish(struct select_run *r)
{
    struct rank *k = r->rank;
    size_t at = 0;
    if (k->count > 1)
        qsort(k->heap, k->count, sizeof *k->heap, by_rank);
    uint8_t *copy = arena_alloc(r->env->arena, k->live_bytes);
    for (uint32_t i = 0; i < k->count; i++) {
        memcpy(copy + at, r->rows->p + k->heap[i].start, k->heap[i].len);
        at += k->heap[i].len;
    }
    r->rows->n = r->rows_start;
    buf_put(r->rows, copy, at);
    r->emitted = k->count;
}
