/* One row taken apart. Cells are found in one pass over the body and remembered by column index;
 * values stay where they are until they are copied into the answer. A cell_ref counts only when its
 * `seen` is that of the row (or partition) at hand, so nothing has to be cleared between rows. */
#include "cql/plan/read/select_priv.h"

#include "cql/data/counter.h"
#include "cql/data/plain.h"
#include "cql/types/key_form.h"
#include "cql/types/value.h"

void row_view_init(struct row_view *v, const struct select *s, int64_t now_s, struct arena *a)
{
    size_t columns = s->table->columns_count,
           keys = (size_t)s->table->pk_count + s->table->ck_count;
    *v = (struct row_view){.select = s, .now_s = now_s, .static_seen = 1, .row_seen = 1};
    v->cells = arena_alloc(a, columns * sizeof *v->cells + (keys + 1) * sizeof(struct bytes));
    for (size_t i = 0; i < columns; i++)
        v->cells[i].seen = 0;
    v->pk_values = (struct bytes *)(v->cells + columns);
    v->ck_values = v->pk_values + s->table->pk_count;
}

static err_t take_cells(struct row_view *v, struct bytes body, bool is_static, uint32_t seen)
{
    const struct table *t = v->select->table;
    struct row row;
    struct cell cell;
    TRY(row_decode(body, &row));
    struct cell_iter it = row_cells(&row), before = it;
    while (cell_next(&it, &cell)) {
        struct cell_iter at = before;
        before = it;
        const struct column *c = table_column_by_id(t, cell.column_id);
        if (c == NULL || !v->select->needed[c->index] || (c->kind == COLUMN_STATIC) != is_static)
            continue; /* dropped, or nobody asked */
        if (!cell_is_live(&cell, v->now_s))
            continue;
        struct cell_ref *ref = &v->cells[c->index];
        if (ref->seen != seen) {
            ref->seen = seen;
            ref->count = 0;
            ref->cells = at;
        } else if (c->keeps_siblings && cell.timestamp < ref->timestamp) {
            ref->count++; /* the newest value is the column's */
            continue;
        }
        ref->count++;
        ref->value = cell.value;
        ref->timestamp = cell.timestamp;
        ref->ttl = cell.flags & CELL_EXPIRING ? cell.ttl : 0;
        ref->local_deletion_s = cell.local_deletion_s;
    }
    return it.cur.bad ? ERR_CORRUPT : OK;
}

/* For selects that ask for nothing but values. False: the row is not plain, has forms, or has other
 * than a single value for a column that is needed. */
static bool take_plain_cells(struct row_view *v, struct bytes body)
{
    const struct select *q = v->select;
    struct plain_walk w = plain_begin(body, v->now_s, NULL);
    for (struct plain_cell cell; plain_next(&w, &cell);) {
        const struct column *c = table_column_by_id(q->table, cell.column_id);
        bool is_needed = c && q->needed[c->index] && c->kind != COLUMN_STATIC;
        if ((cell.flags & CELL_FORM) || (is_needed && (cell.flags || type_is_multicell(c->type))))
            return false;
        if (!is_needed)
            continue;
        struct cell_ref *ref = &v->cells[c->index];
        ref->seen = v->row_seen;
        ref->count = 1;
        ref->value = cell.value;
    }
    return cur_ok(&w.cur) && !w.has_form;
}

err_t row_view_partition(struct row_view *v, struct bytes pk)
{
    v->pk = pk;
    v->static_seen++;
    row_view_no_row(v);
    if (!v->select->needs_pk)
        return OK;
    if (__builtin_expect(v->select->table->kind == TABLE_KIND_CHANGE_LOG, 0))
        pk = stream_id_of_key(pk, v->stream_id);
    return pk_decode(pk, v->select->table->pk_count, v->pk_values) ? OK : ERR_CORRUPT;
}

err_t row_view_static(struct row_view *v, struct bytes body)
{
    v->static_seen++;
    return v->select->needs_static && body.n ? take_cells(v, body, true, v->static_seen) : OK;
}

/* --- As it was written ------------------------------------------------------------------------ */

/* The forms of the clustering columns, as what is alive and the newest in the row has them; of two
 * as new the larger. */
static err_t newest_forms(const struct row_view *v, struct bytes body, struct bytes *out)
{
    struct row row;
    struct cell cell;
    TRY(row_decode(body, &row));
    int64_t newest = TIMESTAMP_NONE;
    *out = BYTES_NULL;
    if (row.marker.ttl == 0 || row.marker.local_deletion_s > v->now_s) {
        newest = row.marker.timestamp;
        *out = liveness_form(row.marker);
    }
    struct cell_iter it = row_cells(&row);
    while (cell_next(&it, &cell)) {
        if (cell.timestamp < newest || !cell_is_live(&cell, v->now_s) ||
            table_column_by_id(v->select->table, cell.column_id) == NULL)
            continue;
        struct bytes form = cell_form(&cell);
        if (form.n && cell.flags & CELL_HAS_PATH) {
            struct cur c = cur_of(form);
            key_form_skip(&c);
            form = bytes_of(c.p, cur_left(&c));
        }
        if (cell.timestamp > newest || bytes_compare(form, *out) > 0)
            *out = form;
        newest = cell.timestamp;
    }
    return it.cur.bad ? ERR_CORRUPT : OK;
}

/* Puts the values as they were written in the place of those that the keys gave. In rows of views
 * the columns of the partition key come first (select_view.c). */
static err_t take_forms(struct row_view *v, struct bytes body, struct arena *scratch)
{
    const struct select *q = v->select;
    const struct table *t = q->table;
    struct bytes forms;
    TRY(newest_forms(v, body, &forms));
    struct cur c = cur_of(forms);
    if (t->kind == TABLE_KIND_VIEW && q->needs_pk && !pk_decode(v->pk, t->pk_count, v->pk_values))
        return ERR_CORRUPT;
    for (uint16_t i = 0; t->kind == TABLE_KIND_VIEW && i < t->pk_count; i++)
        if (q->needs_pk)
            TRY(key_form_take(table_pk(t, i)->type, &c, scratch, &v->pk_values[i]));
        else
            key_form_skip(&c);
    for (uint16_t i = 0; i < q->needed_ck && !cur_at_end(&c); i++)
        TRY(key_form_take(table_ck(t, i)->type, &c, scratch, &v->ck_values[i]));
    return OK;
}

err_t row_view_row(struct row_view *v, struct bytes ck, struct bytes body, struct arena *scratch)
{
    const struct table *t = v->select->table;
    v->row_seen++;
    v->has_row = true;
    v->ck = ck;
    struct cur c = cur_of(ck);
    for (uint16_t i = 0; i < v->select->needed_ck; i++)
        TRY(clustering_next(table_ck(t, i), &c, scratch, &v->ck_values[i]));
    if (!v->select->needs_regular)
        return OK;
    if (!v->select->needs_times && take_plain_cells(v, body))
        return OK;
    v->row_seen++; /* what was found before it turned out otherwise does not count */
    TRY(take_cells(v, body, false, v->row_seen));
    return t->has_forms && body.n ? take_forms(v, body, scratch) : OK;
}

void row_view_no_row(struct row_view *v)
{
    v->row_seen++;
    v->has_row = false;
    v->ck = bytes_str("");
}

const struct cell_ref *row_view_cell(const struct row_view *v, const struct column *c)
{
    const struct cell_ref *ref = &v->cells[c->index];
    return ref->seen == (c->kind == COLUMN_STATIC ? v->static_seen : v->row_seen) ? ref : NULL;
}

/* --- Multi-cell values ------------------------------------------------------------------------ */

/* What the cell's path stands for in the collection, as it was written. Not of lists. */
static err_t path_value(const struct type *t, const struct cell *cell, struct arena *a,
                        struct bytes *out)
{
    struct cur c = cur_of(cell->path), forms;
    TRY(type_key_decode(t->params[0], false, &c, a, out));
    if (__builtin_expect(!(cell->flags & CELL_FORM), 1))
        return OK;
    forms = cur_of(cell->form);
    return key_form_take(t->params[0], &forms, a, out);
}

static bool next_live(struct cell_iter *it, const struct row_view *v, struct cell *cell)
{
    while (cell_next(it, cell))
        if (cell_is_live(cell, v->now_s))
            return true;
    return false;
}

static err_t put_udt(const struct row_view *v, const struct type *t, const struct cell_ref *ref,
                     struct buf *out)
{
    struct cell_iter it = ref->cells;
    struct cell cell;
    uint32_t left = ref->count;
    bool have = left && next_live(&it, v, &cell);
    for (uint16_t i = 0; i < t->params_count; i++) {
        struct bytes value = BYTES_NULL;
        if (have && cell.path.n == 2 && load_be16(cell.path.p) == i) {
            value = cell.value;
            have = --left && next_live(&it, v, &cell);
        }
        value_put(out, value);
    }
    return it.cur.bad ? ERR_CORRUPT : OK;
}

/* The serialised collection or user type, without a length in front. */
static err_t put_multicell(const struct row_view *v, const struct type *t,
                           const struct cell_ref *ref, struct arena *scratch, struct buf *out)
{
    if (t->id == TYPE_UDT)
        return put_udt(v, t, ref, out);
    struct cell_iter it = ref->cells;
    struct cell cell;
    collection_begin(out, ref->count);
    for (uint32_t i = 0; i < ref->count; i++) {
        struct bytes element = BYTES_NULL;
        if (!next_live(&it, v, &cell))
            return ERR_CORRUPT;
        if (t->id != TYPE_LIST) {
            TRY(path_value(t, &cell, scratch, &element));
            value_put(out, element);
        }
        if (t->id != TYPE_SET)
            value_put(out, cell.value);
    }
    return OK;
}

err_t row_view_value(const struct row_view *v, const struct column *c, struct arena *scratch,
                     struct bytes *out)
{
    *out = BYTES_NULL;
    if (c->kind == COLUMN_PARTITION_KEY) {
        *out = v->pk.p ? v->pk_values[c->position] : BYTES_NULL;
        return OK;
    }
    if (c->kind == COLUMN_CLUSTERING) {
        *out = v->has_row ? v->ck_values[c->position] : BYTES_NULL;
        return OK;
    }
    const struct cell_ref *ref = row_view_cell(v, c);
    if (ref == NULL)
        return OK;
    if (type_is_multicell(c->type)) {
        struct buf value = buf_in(scratch);
        TRY(put_multicell(v, c->type, ref, scratch, &value));
        *out = buf_bytes(&value);
    } else if (c->type->id == TYPE_COUNTER) {
        int64_t total;
        TRY(counter_total(ref->value, &total));
        *out = value_of_i64(scratch, total);
    } else {
        *out = ref->value;
    }
    return OK;
}

err_t row_view_put(const struct row_view *v, const struct column *c, struct arena *scratch,
                   struct buf *out)
{
    struct bytes value;
    const struct cell_ref *ref =
        c->kind == COLUMN_STATIC || c->kind == COLUMN_REGULAR ? row_view_cell(v, c) : NULL;
    bool multicell = ref && type_is_multicell(c->type);
    if (ref && !multicell && c->type->id != TYPE_COUNTER) { /* the usual case */
        value_put(out, ref->value);
        return OK;
    }
    if (multicell) { /* straight into the answer, its length patched in */
        size_t at = out->n;
        buf_be32(out, 0);
        TRY(put_multicell(v, c->type, ref, scratch, out));
        store_be32(out->p + at, (uint32_t)(out->n - at - 4));
        return OK;
    }
    TRY(row_view_value(v, c, scratch, &value));
    value_put(out, value);
    return OK;
}
