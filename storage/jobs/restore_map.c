/* See restore_map.h. */
#include "storage/jobs/restore_map.h"

#include "cql/data/bucket.h"
#include "cql/schema/compact.h"
#include "cql/schema/items.h"
#include "cql/schema/rounds.h"

#include <stdlib.h>

/* --- Columns ---------------------------------------------------------------------------------- */

/* Also one that statements cannot name. */
static const struct column *find_column(const struct table *t, struct bytes name)
{
    for (uint16_t i = 0; i < t->columns_count; i++)
        if (bytes_equal(t->columns[i].name, name))
            return &t->columns[i];
    return NULL;
}

/* The table has dropped COMPACT STORAGE since: what was in its rows is static now
 * (cql/schema/compact.h). */
static bool is_static_now(const struct table *was, const struct table *t)
{
    return table_is_static_compact(was) && !t->is_compact && t->ck_count > 0;
}

/* True if the values are stored alike. A user type may be in another keyspace now. */
static bool takes_values(const struct type *is, const struct type *was)
{
    if (!type_contains(was, TYPE_UDT))
        return type_equal(is, was);
    if (is->id != was->id || is->frozen != was->frozen || is->dimension != was->dimension ||
        is->params_count != was->params_count ||
        (is->id == TYPE_UDT && !bytes_equal(is->name, was->name)))
        return false;
    for (uint16_t i = 0; i < was->params_count; i++)
        if (!takes_values(is->params[i], was->params[i]) ||
            (is->id == TYPE_UDT && !bytes_equal(is->field_names[i], was->field_names[i])))
            return false;
    return true;
}

static err_t map_column(struct restore_map *m, const struct column *was, const struct table *t,
                        struct fail *fail)
{
    const struct column *is = find_column(t, was->name);
    enum column_kind kind =
        was->kind == COLUMN_REGULAR && m->rows_to_static ? COLUMN_STATIC : was->kind;
    bool is_key = was->kind == COLUMN_PARTITION_KEY || was->kind == COLUMN_CLUSTERING;
    if (is_key && (!is || is->kind != was->kind || is->position != was->position ||
                   is->desc != was->desc || !takes_values(is->type, was->type)))
        return fail_set(fail, ERR_INVALID,
                        "%.*s.%.*s has a different primary key than the snapshot's table",
                        BYTES_FMT(t->keyspace), BYTES_FMT(t->name));
    if (!is) {
        m->same_columns = false;
        return OK;
    }
    if (is->kind != kind || !takes_values(is->type, was->type))
        return fail_set(fail, ERR_INVALID,
                        "column %.*s of %.*s.%.*s has a different type than in the snapshot",
                        BYTES_FMT(was->name), BYTES_FMT(t->keyspace), BYTES_FMT(t->name));
    m->columns[was->id] = is->id;
    m->dropped_us[was->id] = was->dropped_us;
    m->same_columns &= is->id == was->id;
    return OK;
}

static bool has_same_attributes(const struct item_key_schema *a, const struct item_key_schema *b)
{
    bool is_same = a->count == b->count;
    for (size_t i = 0; is_same && i < a->count; i++)
        is_same = bytes_equal(a->attributes[i].name, b->attributes[i].name) &&
                  a->attributes[i].type == b->attributes[i].type;
    return is_same;
}

/* All tables of items have the same column names, and an item repeats its key under the names of
 * the attributes. Indexes may differ: an item that does not fit an index is not in it. */
static err_t check_items(const struct table *was, const struct table *t, struct fail *fail)
{
    if ((was->items == NULL) != (t->items == NULL))
        return fail_set(fail, ERR_INVALID,
                        "%.*s.%.*s is %sa table of DynamoDB's API, but the saved table is%s",
                        BYTES_FMT(t->keyspace), BYTES_FMT(t->name), t->items ? "" : "not ",
                        t->items ? " not" : "");
    if (t->items && !has_same_attributes(item_table_key(was->items), item_table_key(t->items)))
        return fail_set(fail, ERR_INVALID,
                        "%.*s.%.*s has different key attributes than the saved table: their "
                        "names, types and order must be the same",
                        BYTES_FMT(t->keyspace), BYTES_FMT(t->name));
    return OK;
}

err_t restore_map_init(struct restore_map *m, const struct table *was, const struct table *t,
                       struct fail *fail)
{
    *m = (struct restore_map){.columns_count = was->next_column_id};
    m->columns = xcalloc(was->next_column_id + 1, sizeof *m->columns);
    m->dropped_us = xcalloc(was->next_column_id + 1, sizeof *m->dropped_us);
    /* Cells of a column that had been dropped may still be stored. */
    m->same_columns = was->dropped_count == 0;
    m->rows_to_static = is_static_now(was, t);
    TRY(check_items(was, t, fail));
    if (was->pk_count != t->pk_count || (was->ck_count != t->ck_count && !m->rows_to_static) ||
        was->is_counter != t->is_counter)
        return fail_set(fail, ERR_INVALID,
                        "%.*s.%.*s has a different primary key than the snapshot's table",
                        BYTES_FMT(t->keyspace), BYTES_FMT(t->name));
    for (uint16_t i = 0; i < was->columns_count; i++)
        TRY(map_column(m, &was->columns[i], t, fail));
    return OK;
}

/* By column, in the order that they had. */
static int compare_cells(const void *a, const void *b)
{
    const struct cell *x = a, *y = b;
    if (x->column_id != y->column_id)
        return x->column_id < y->column_id ? -1 : 1;
    bool x_first = x->flags & CELL_COMPLEX_DELETION, y_first = y->flags & CELL_COMPLEX_DELETION;
    return x_first != y_first ? (x_first ? -1 : 1) : bytes_compare(x->path, y->path);
}

static struct deletion renew_deletion(const struct restore_map *m, struct deletion d)
{
    if (!deletion_is_none(d) && d.local_deletion_s < m->least_deletion_s)
        d.local_deletion_s = m->least_deletion_s;
    return d;
}

static void renew_cell(const struct restore_map *m, const struct table *t, int64_t now_s,
                       struct cell *c)
{
    if (cell_is_live(c, now_s) || c->local_deletion_s >= m->least_deletion_s) {
        c->ttl =
            bucket_renewed_ttl(c->local_deletion_s, c->ttl, table_buckets(t), m->least_deletion_s);
        return;
    }
    c->local_deletion_s = m->least_deletion_s;
    if (c->flags & CELL_EXPIRING) {
        c->flags = (c->flags & CELL_HAS_PATH) | CELL_TOMBSTONE;
        c->value = BYTES_NULL;
    }
}

/* The body with the ids of now, in m->body. */
static err_t translate(struct restore_map *m, const struct table *t, int64_t now_s,
                       struct bytes body, struct fail *fail)
{
    struct row row;
    struct cell c;
    size_t count = 0;
    TRY(row_decode(body, &row));
    struct cell_iter it = row_cells(&row);
    while (cell_next(&it, &c)) {
        uint32_t id = c.column_id < m->columns_count ? m->columns[c.column_id] : 0;
        if (id == 0 || c.timestamp <= m->dropped_us[c.column_id])
            continue;
        if (count == m->cells_cap) {
            m->cells_cap = count ? 2 * count : 16;
            m->cells = xrealloc(m->cells, m->cells_cap * sizeof *m->cells);
        }
        c.column_id = id;
        if (cell_is_live(&c, now_s))
            TRY(table_check_loaded(t, c.ttl, c.local_deletion_s, now_s, fail));
        renew_cell(m, t, now_s, &c);
        m->cells[count++] = c;
    }
    if (it.cur.bad)
        return ERR_CORRUPT;
    if (count && !m->same_columns)
        qsort(m->cells, count, sizeof *m->cells, compare_cells);
    struct row_builder b;
    m->body.n = 0;
    if (row.marker.timestamp != TIMESTAMP_NONE)
        TRY(table_check_loaded(t, row.marker.ttl, row.marker.local_deletion_s, now_s, fail));
    /* A marker has no tombstone. It expires as late as it can without being live on any node. */
    if (m->least_deletion_s && row.marker.ttl &&
        row.marker.local_deletion_s < now_s - ROUNDS_CLOCKS_S)
        row.marker.local_deletion_s = now_s - ROUNDS_CLOCKS_S;
    row.marker.ttl = bucket_renewed_ttl(row.marker.local_deletion_s, row.marker.ttl,
                                        table_buckets(t), m->least_deletion_s);
    row_begin(&b, &m->body, row.base_timestamp, row.marker, renew_deletion(m, row.deletion));
    for (size_t i = 0; i < count; i++)
        row_put_cell(&b, &m->cells[i]);
    return OK;
}

/* --- Rows ------------------------------------------------------------------------------------- */

static err_t put_op(struct restore_map *m, const struct table *t, int64_t now_s,
                    const struct op *op, struct buf *out, struct fail *fail)
{
    struct bytes body = op->body;
    bool is_row = op->kind == OP_ROW || op->kind == OP_STATIC_ROW;
    if (is_row && (!m->same_columns || m->least_deletion_s || !table_takes_ttl(t, 0))) {
        TRY(translate(m, t, now_s, body, fail));
        body = buf_bytes(&m->body);
    }
    switch (op->kind) {
    case OP_PARTITION_DELETION:
        op_put_partition_deletion(out, renew_deletion(m, op->deletion));
        break;
    case OP_RANGE_TOMBSTONE:
        op_put_range_tombstone(out, op->lower, op->upper, renew_deletion(m, op->deletion));
        break;
    case OP_STATIC_ROW: op_put_static_row(out, body); break;
    case OP_ROW:
        if (m->rows_to_static)
            op_put_static_row(out, body);
        else
            op_put_row(out, op->ck, body);
        break;
    case OP_END: break;
    }
    return OK;
}

void restore_map_free(struct restore_map *m)
{
    buf_free(&m->body);
    free(m->columns);
    free(m->dropped_us);
    free(m->cells);
    *m = (struct restore_map){0};
}

err_t restore_map_put(struct restore_map *m, const struct table *t, struct wall_us now,
                      struct bytes pk, struct cur *ops, struct buf *out, uint64_t *rows,
                      struct fail *fail)
{
    struct op op;
    mutation_begin(out, t, now, pk);
    do {
        TRY(op_next(ops, &op));
        TRY(put_op(m, t, wall_s(now), &op, out, fail));
        *rows += op.kind == OP_ROW;
    } while (op.kind != OP_END);
    return OK;
}
