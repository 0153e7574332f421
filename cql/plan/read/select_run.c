/* An execution: chunks of read rows in, result rows out.
 *
 * For every partition: its static row, then its rows; each row that matches the filters is *taken*:
 * it becomes a result row, or goes into the group or the aggregates at hand. A partition that turns
 * out to have static content only gives one row when nothing restricts its rows. Groups keep a copy
 * of their first row, whose columns stand beside the aggregates in the result (as in Cassandra); a
 * group is closed when the first row of another one comes, so a page always ends between groups.
 *
 * position is that of the last row taken (or of the group's last), from which the next page goes
 * on. */
#include "cql/plan/context.h"
#include "cql/plan/mask.h"

#include "cql/types/value.h"

#include <stdlib.h>

void select_scratch_reset(struct select_run *r)
{
    if (r->scratch.chunk)
        arena_free(&r->scratch);
    r->scratch = (struct arena){.at = r->scratch_block,
                                .end = r->scratch_block + SELECT_SCRATCH_BYTES,
                                .chunk_bytes = ARENA_CHUNK_BYTES_DEFAULT};
}

static bool stopped(const struct select_run *r)
{
    return r->page_full || r->finished || r->skipping.wants_read;
}

static void copy_to(struct buf *to, struct bytes from)
{
    to->n = 0;
    buf_put_bytes(to, from);
}

/* --- Result rows ------------------------------------------------------------------------------ */

err_t select_put_columns(struct select_run *r)
{
    const struct select *q = r->select;
    if (q->plain && r->masks == NULL) {
        for (size_t i = 0; i < q->selectors_count; i++)
            TRY(row_view_put(&r->view, &q->table->columns[q->plain[i]], &r->scratch, r->rows));
        return OK;
    }
    for (size_t i = 0; i < q->selectors_count; i++) {
        struct bytes v;
        TRY(selector_eval(r, q->selectors[i], &v));
        value_put(r->rows, v);
    }
    return OK;
}

/* Remembers where the row just put stands and by what it is sorted. */
static err_t put_sort_row(struct select_run *r, size_t start)
{
    const struct select *q = r->select;
    if (r->sorted_count == r->sorted_cap) {
        size_t cap = r->sorted_cap ? 2 * r->sorted_cap : 64;
        struct sort_row *rows = arena_alloc(r->env->arena, cap * sizeof *rows);
        if (r->sorted_count)
            memcpy(rows, r->sorted, r->sorted_count * sizeof *rows);
        r->sorted = rows;
        r->sorted_cap = cap;
    }
    struct sort_row *row = &r->sorted[r->sorted_count++];
    *row = (struct sort_row){start, r->rows->n - start,
                             arena_alloc(r->env->arena, q->order_count * sizeof *row->keys)};
    for (size_t i = 0; i < q->order_count; i++) {
        TRY(row_view_value(&r->view, q->order[i].column, &r->scratch, &row->keys[i]));
        row->keys[i] = arena_dup(r->env->arena, row->keys[i]);
    }
    return OK;
}

/* A result row was put. Sorted ones count at the end. */
static void count_rows(struct select_run *r, uint32_t n)
{
    r->partition_emitted += n;
    if (r->partition_emitted >= r->per_partition)
        r->partition_skip = true;
    if (r->select->post_order)
        return;
    r->emitted += n;
    if (r->limit_left != UINT64_MAX && (r->limit_left -= n) == 0)
        r->finished = true;
    if (r->page_left != UINT64_MAX && (r->page_left -= n) == 0)
        r->page_full = true;
    if (r->rows->n >= r->page_end)
        r->page_full = true;
}

bool select_shorten_page(struct select_run *r)
{
    if (r->paged)
        r->page_end = 0;
    return r->paged;
}

/* Appends what the view (and the aggregates' results) give, and counts it against the limits. */
static err_t emit(struct select_run *r)
{
    size_t start = r->rows->n;
    TRY(select_put_columns(r));
    count_rows(r, 1);
    return r->select->post_order ? put_sort_row(r, start) : OK;
}

/* --- Groups ----------------------------------------------------------------------------------- */

static err_t open_group(struct select_run *r, struct bytes body)
{
    r->group_open = true;
    r->group_has_row = r->view.has_row;
    r->group_has_static = r->has_static;
    copy_to(&r->group_pk, r->pk);
    copy_to(&r->group_ck, r->view.ck);
    copy_to(&r->group_body, body);
    copy_to(&r->group_static, r->has_static ? buf_bytes(&r->static_copy) : bytes_str(""));
    return OK;
}

/* Shows the group's first row again. */
static err_t view_group(struct select_run *r)
{
    TRY(row_view_partition(&r->view, buf_bytes(&r->group_pk)));
    TRY(row_view_static(&r->view, buf_bytes(&r->group_static)));
    if (r->group_has_row)
        TRY(row_view_row(&r->view, buf_bytes(&r->group_ck), buf_bytes(&r->group_body),
                         &r->scratch));
    return OK;
}

static err_t close_group(struct select_run *r)
{
    if (!r->group_open)
        return OK;
    r->group_open = false;
    TRY(view_group(r));
    TRY(aggregates_finish(r));
    TRY(emit(r));
    aggregates_reset(r);
    return OK;
}

/* Shows the row at hand again, after a group was closed. */
static err_t view_again(struct select_run *r, bool has_row, struct bytes ck, struct bytes body)
{
    TRY(row_view_partition(&r->view, r->pk));
    if (r->has_static)
        TRY(row_view_static(&r->view, buf_bytes(&r->static_copy)));
    return has_row ? row_view_row(&r->view, ck, body, &r->scratch) : OK;
}

/* What tells groups of one partition apart: the clustering prefix, its last column through the
 * function where there is one. */
static err_t group_key(struct select_run *r, struct buf *out)
{
    const struct select *q = r->select;
    uint16_t prefix = q->group_selector ? q->group_ck - 1u : q->group_ck;
    struct cur c = cur_of(r->view.ck);
    out->n = 0;
    for (uint16_t i = 0; r->view.has_row && i < prefix && !cur_at_end(&c); i++)
        TRY(type_key_skip(table_ck(q->table, i)->type, table_ck(q->table, i)->desc, &c));
    buf_put(out, r->view.ck.p, (size_t)(c.p - r->view.ck.p));
    if (q->group_selector) {
        const struct mask *masks = r->masks;
        struct bytes v;
        r->masks = NULL;
        err_t err = selector_eval(r, q->group_selector, &v);
        r->masks = masks;
        if (err != OK &&
            mask_hides(table_ck(q->table, prefix), r->env)) /* it may quote the value */
            return fail_set(r->env->fail, ERR_INVALID,
                            "The function of GROUP BY failed on a value of masked column %.*s",
                            BYTES_FMT(table_ck(q->table, prefix)->name));
        TRY(err);
        value_put(out, v);
    }
    return OK;
}

static err_t take_into_group(struct select_run *r, struct bytes body)
{
    struct buf key = buf_in(&r->scratch);
    struct bytes ck = r->view.ck;
    bool has_row = r->view.has_row;
    TRY(group_key(r, &key));
    if (r->group_open && !bytes_equal(buf_bytes(&key), buf_bytes(&r->group_key))) {
        TRY(close_group(r));
        /* The row at hand begins a group that is not of this page, or not wanted */
        if (stopped(r) || r->partition_skip)
            return OK;
        TRY(view_again(r, has_row, ck, body));
    }
    if (!r->group_open) {
        copy_to(&r->group_key, buf_bytes(&key));
        TRY(open_group(r, body));
    }
    return aggregates_add(r);
}

/* --- Rows and partitions ---------------------------------------------------------------------- */

/* A row, or the static content of a partition without rows. */
static err_t take_body(struct select_run *r, struct bytes body)
{
    bool fits;
    TRY(filters_match(&r->filters, &r->view, &r->scratch, &fits));
    r->rows_rejected += !fits;
    if (!fits)
        return OK;
    if (r->view_of)
        return select_view_take(r->view_of, &r->view, body, &r->scratch);
    if (r->select->hiding_count)
        context_note_row(r);
    if (r->select->is_aggregate) {
        if (!r->group_open)
            TRY(open_group(r, body));
        TRY(aggregates_add(r));
    } else if (r->select->groups) {
        TRY(take_into_group(r, body));
    } else if (r->rank) {
        TRY(rank_take(r));
    } else {
        TRY(emit(r));
    }
    if (r->select->distinct)
        r->partition_skip = true;
    return OK;
}

static err_t leave_partition(struct select_run *r)
{
    if (__builtin_expect(r->skipping.limit != 0, 0))
        select_check_cut(r);
    if (!r->in_partition || r->skipping.wants_read)
        return OK;
    if (r->has_static && !r->partition_rows && r->select->static_rows && !r->partition_skip) {
        row_view_no_row(&r->view);
        TRY(take_body(r, bytes_str("")));
    }
    if (r->select->groups)
        TRY(close_group(r));
    r->position.partition_done = true;
    r->in_partition = false;
    return OK;
}

static err_t enter_partition(struct select_run *r, struct bytes pk)
{
    copy_to(&r->pk_copy, pk);
    r->pk = buf_bytes(&r->pk_copy);
    r->in_partition = true;
    r->has_static = r->partition_rows = r->partition_skip = false;
    r->partition_emitted = r->skipping.taken = 0;
    r->position = (struct read_position){.set = true, .pk = r->pk, .ck = bytes_str("")};
    return row_view_partition(&r->view, r->pk);
}

static err_t take_static(struct select_run *r, struct bytes body)
{
    copy_to(&r->static_copy, body);
    r->has_static = true;
    return row_view_static(&r->view, buf_bytes(&r->static_copy));
}

/* A row of a select of nothing but columns, without filters, groups or order: most of them. */
static err_t take_row_plainly(struct select_run *r, const struct op *op)
{
    const struct select *q = r->select;
    TRY(row_view_row(&r->view, op->ck, op->body, &r->scratch));
    for (size_t i = 0; i < q->selectors_count; i++) {
        const struct column *c = &q->table->columns[q->plain[i]];
        if (c->kind == COLUMN_CLUSTERING)
            value_put(r->rows, r->view.ck_values[c->position]);
        else if (c->kind == COLUMN_PARTITION_KEY)
            value_put(r->rows, r->view.pk_values[c->position]);
        else
            TRY(row_view_put(&r->view, c, &r->scratch, r->rows));
    }
    r->position.rows_begun = true;
    r->position.ck = op->ck;
    count_rows(r, 1);
    if (r->scratch.at != r->scratch_block)
        select_scratch_reset(r);
    return OK;
}

static err_t take_row(struct select_run *r, const struct op *op)
{
    r->partition_rows = true;
    if (r->plainly && !r->partition_skip)
        return take_row_plainly(r, op);
    if (__builtin_expect(r->guard != NULL, 0) && !r->guard->shows(r->guard, r->pk, op->ck))
        return OK;
    if (r->select->count_only) {
        r->rows_counted++;
        return OK;
    }
    r->skipping.taken++;
    r->skipping.idle += r->partition_skip;
    if (r->partition_skip)
        return OK;
    r->skipping.used++;
    err_t err = row_view_row(&r->view, op->ck, op->body, &r->scratch);
    if (err == OK)
        err = take_body(r, op->body);
    bool between_groups = r->select->groups && (stopped(r) || r->partition_skip);
    if (!between_groups) {
        r->position.rows_begun = true;
        r->position.ck = op->ck;
    }
    select_scratch_reset(r);
    return err;
}

/* Rows that the shard has made ready (select_project.c). It was asked for no more than are
 * wanted. */
static err_t take_projected(struct select_run *r, struct cur *ops)
{
    uint32_t count;
    struct bytes rows;
    TRY(result_take_projected(ops, &count, &rows, &r->position.ck));
    if (r->command.projection.put == NULL)
        return ERR_CORRUPT;
    r->partition_rows = r->position.rows_begun = true;
    if (r->select->is_aggregate)
        return select_aggregate_projected(r, rows, count);
    if (count > r->limit_left || count > r->page_left)
        return ERR_CORRUPT;
    buf_put_bytes(r->rows, rows);
    count_rows(r, count);
    return OK;
}

/* True if the next row of a view has the place of the last one, and the page must take it in
 * because the next one could not begin between them. */
static bool shares_place(struct select_run *r, const struct cur *ops)
{
    struct cur next = *ops;
    struct op op;
    if (__builtin_expect(r->statement->base == NULL, 1) || r->finished || !r->position.rows_begun ||
        op_next(&next, &op) != OK || op.kind != OP_ROW || !bytes_equal(op.ck, r->position.ck))
        return false;
    if (!r->select->groups) {
        r->next_form = arena_dup(r->env->arena, select_view_form(op.body));
        return false;
    }
    r->page_left += r->page_left == 0;
    return true;
}

/* One partition of a chunk. *ended: its ops were read to their end. */
static err_t consume_partition(struct select_run *r, struct bytes pk, struct cur *ops, bool *ended)
{
    struct op op;
    *ended = false;
    if (r->in_partition && !bytes_equal(r->pk, pk)) {
        TRY(leave_partition(r));
        if (stopped(r))
            return OK;
    }
    if (!r->in_partition)
        TRY(enter_partition(r, pk));
    while (!stopped(r) || shares_place(r, ops)) {
        if (ops->p != ops->end && *ops->p == OP_ROW) { /* nearly always: no call */
            ops->p++;
            op.ck = cur_lstr(ops);
            op.body = cur_lstr(ops);
            if (!cur_ok(ops))
                return ERR_CORRUPT;
            TRY(take_row(r, &op));
            continue;
        }
        if (result_is_projected(ops)) {
            TRY(take_projected(r, ops));
            continue;
        }
        TRY(op_next(ops, &op));
        if (op.kind == OP_END) {
            *ended = true;
            return OK;
        }
        if (op.kind == OP_STATIC_ROW)
            TRY(take_static(r, op.body));
        else if (op.kind == OP_ROW)
            TRY(take_row(r, &op));
    }
    return OK;
}

/* True if a search in a partition has found another one with its token. */
static bool is_of_another(struct select_run *r, struct bytes pk)
{
    const struct read_command *c = &r->command;
    if (c->is_range || !(c->find || (r->rank && c->keys_count == 1)))
        return false;
    struct read_place place = read_place_of(c, pk, r->key_at);
    if (!read_place_is_asked(c, &place))
        return true;
    r->key_at = place.key;
    return false;
}

static err_t consume(struct select_run *r, struct bytes result, bool more)
{
    struct result_iter it = result_iter(result);
    struct bytes pk;
    struct cur ops;
    bool ended = true;
    while (!stopped(r) && result_next(&it, &pk, &ops)) {
        if (__builtin_expect(is_of_another(r, pk), 0)) {
            TRY(result_skip(&it, &ops));
            continue;
        }
        TRY(consume_partition(r, pk, &ops, &ended));
        if (ended)
            result_leave(&it, &ops);
    }
    if (it.cur.bad)
        return ERR_CORRUPT;
    return !more && !stopped(r) ? leave_partition(r) : OK;
}

err_t select_consume_rows(struct select_run *r, struct bytes result, bool more, bool *want_more)
{
    err_t err = bytes_is_null(result) ? consume(r, bytes_str(""), more) : consume(r, result, more);
    select_scratch_reset(r);
    r->got_on = r->position.rows_begun && r->position.ck.p != r->position_ck.p;
    if (r->got_on) { /* the chunk will be gone */
        copy_to(&r->position_ck, r->position.ck);
        r->position.ck = buf_bytes(&r->position_ck);
    }
    if (__builtin_expect(r->skipping.is_allowed, 0) && more && !stopped(r))
        select_check_idle(r);
    *want_more = err == OK && more && !stopped(r);
    return err;
}

err_t select_consume(struct select_run *r, struct bytes result, bool more, bool *want_more)
{
    if (r->view_read)
        return select_view_consume(r, result, more, want_more);
    if (r->rank && r->rank->nearest)
        return nearest_consume(r, result, more, want_more);
    return select_consume_rows(r, result, more, want_more);
}

bool select_may_be_short(const struct select_run *r)
{
    return r->paged && !r->select->groups;
}

bool select_end_here(struct select_run *r)
{
    if (r->partition_skip && r->keys_after) /* the next partition follows */
        return true;
    bool can = r->partition_skip || (r->got_on && select_may_be_short(r));
    r->page_full |= can;
    return can;
}

/* --- The end ---------------------------------------------------------------------------------- */

static err_t finish_aggregate(struct select_run *r)
{
    if (r->group_open) {
        TRY(view_group(r));
    } else {
        r->view.pk = BYTES_NULL;
        r->view.static_seen++;
        row_view_no_row(&r->view);
    }
    TRY(aggregates_finish(r));
    TRY(select_put_columns(r));
    r->emitted = 1;
    return OK;
}

/* Nulls come first in the table's order, whatever that of the column is: as in Cassandra. */
static int compare_rows(const void *pa, const void *pb, void *run)
{
    const struct select *q = ((const struct select_run *)run)->select;
    const struct sort_row *a = pa, *b = pb;
    for (size_t i = 0; i < q->order_count; i++) {
        int c = (a->keys[i].p != NULL) - (b->keys[i].p != NULL);
        if (c)
            return q->reversed ? -c : c;
        if (a->keys[i].p)
            c = type_compare(q->order[i].column->type, a->keys[i], b->keys[i]);
        if (c)
            return q->order[i].descending ? -c : c;
    }
    return (a->start > b->start) - (a->start < b->start);
}

static void finish_sorted(struct select_run *r)
{
    if (r->sorted_count)
        qsort_r(r->sorted, r->sorted_count, sizeof *r->sorted, compare_rows, r);
    size_t count = r->sorted_count < r->limit_left ? r->sorted_count : (size_t)r->limit_left,
           total = 0;
    uint8_t *copy = arena_alloc(r->env->arena, r->rows->n - r->rows_start + 1);
    for (size_t i = 0; i < count; i++) {
        memcpy(copy + total, r->rows->p + r->sorted[i].start, r->sorted[i].len);
        total += r->sorted[i].len;
    }
    r->rows->n = r->rows_start;
    buf_put(r->rows, copy, total);
    r->emitted = (uint32_t)count;
}

static err_t finish(struct select_run *r)
{
    if (r->select->is_aggregate)
        return finish_aggregate(r);
    if (r->select->groups && !stopped(r))
        TRY(close_group(r));
    if (r->select->post_order)
        finish_sorted(r);
    if (r->rank)
        rank_finish(r);
    return OK;
}

/* A page that is full says that there is more, and an empty one may follow, as in Cassandra: so it
 * does not depend on what the replicas happened to read ahead. Only when the statement names its
 * partitions, and the last of them can have no further row, is nothing left to ask for: its one row
 * is given (there are no clustering columns, or no rows but static content), or as many as PER
 * PARTITION LIMIT or DISTINCT allow. */
static bool is_at_last_row(const struct select_run *r)
{
    const struct read_command *c = &r->command;
    bool one_row = r->select->table->ck_count == 0 || !r->position.rows_begun;
    return !c->is_range && (one_row || r->partition_skip) && c->keys_count && r->keys_after == 0 &&
           bytes_equal(r->position.pk, c->keys[c->keys_count - 1]);
}

err_t select_finish(struct select_run *r, uint32_t *count, struct bytes *paging_state)
{
    err_t err = r->view_read ? select_view_finish(r) : OK;
    if (err == OK)
        err = finish(r);
    bool more_pages = r->paged && r->page_full && !r->finished && !is_at_last_row(r);
    select_scratch_reset(r);
    if (r->hidden || r->siblings_cut)
        context_warn(r);
    *count = r->emitted;
    *paging_state = BYTES_NULL;
    if (err != OK || !more_pages)
        return err;
    struct page_state page = {
        .position = r->position,
        .limited = r->limit_left != UINT64_MAX,
        .remaining = r->limit_left,
        .partition_done = r->partition_emitted,
        .next_form = r->next_form,
    };
    page.position.partition_done |= r->partition_skip;
    *paging_state = page_state_encode(&page, r->env->arena);
    if (r->select->table->has_masked_keys)
        *paging_state = mask_seal(r->select->table, *paging_state, r->env->arena);
    return OK;
}
