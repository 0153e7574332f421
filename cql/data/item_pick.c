/* See item_pick.h. The path of an attribute is its name as the item's text has it, in quotes. */
#include "cql/data/item_pick.h"

#include "cql/schema/items.h"

struct row_pick item_pick_of(const struct table *t, const struct bytes *names, size_t count,
                             struct arena *a)
{
    struct cell_span *spans = arena_array(a, struct cell_span, count + 2);
    uint32_t id = items_text_column(t)->id;
    for (size_t i = 0; i < count; i++) {
        struct buf quoted = buf_in(a);
        json_put_string(&quoted, names[i]);
        spans[i] = span_of_elements(id, buf_bytes(&quoted), buf_bytes(&quoted));
    }
    /* A span of the whole column would absorb the others. */
    spans[count] = span_of_deletion(id);
    spans[count].to.rank = RANK_VALUE;
    spans[count + 1] = span_of_column(items_size_column(t)->id);
    return row_pick_of(spans, count + 2);
}

/* True if the pick names the attribute, or any attribute if quoted is null. */
static bool names(const void *pick, struct bytes quoted)
{
    const struct row_pick *p = pick;
    for (const struct cell_span *s = p->spans; s < p->spans + p->count; s++)
        if (s->from.rank == RANK_ELEMENT &&
            (bytes_is_null(quoted) || bytes_equal(s->from.path, quoted)))
            return true;
    return false;
}

struct cutter {
    const struct row_pick *pick;
    uint32_t column_id;
    struct buf text, body, result;
};

static err_t put_row(struct cutter *x, const struct op *op)
{
    struct row row;
    struct row_builder b;
    TRY(row_decode(op->body, &row));
    x->body.n = 0;
    row_begin(&b, &x->body, row.base_timestamp, row.marker, row.deletion);
    struct cell_iter it = row_cells(&row);
    for (struct cell cell; cell_next(&it, &cell);) {
        x->text.n = 0;
        if (cell.column_id == x->column_id && cell.value.n >= ITEM_PICK_BYTES_MIN &&
            item_text_keep(cell.value, names, x->pick, &x->text))
            cell.value = buf_bytes(&x->text);
        row_put_cell(&b, &cell);
    }
    op_put_row(&x->result, op->ck, buf_bytes(&x->body));
    return it.cur.bad ? ERR_CORRUPT : OK;
}

/* All but the rows is copied as it is. */
static err_t cut(struct cutter *x, struct bytes result)
{
    struct result_iter it = result_iter(result);
    struct bytes pk;
    struct cur ops;
    while (result_next(&it, &pk, &ops)) {
        result_begin_partition(&x->result, pk);
        for (struct op op = {.kind = OP_ROW}; op.kind != OP_END;) {
            const uint8_t *from = ops.p;
            TRY(op_next(&ops, &op));
            if (op.kind == OP_ROW && op.body.n >= ITEM_PICK_BYTES_MIN)
                TRY(put_row(x, &op));
            else
                buf_put(&x->result, from, (size_t)(ops.p - from));
        }
        result_leave(&it, &ops);
    }
    return it.cur.bad ? ERR_CORRUPT : OK;
}

err_t item_pick_apply(const struct read_command *c, struct buf *result)
{
    struct cutter x = {.pick = c->projection.pick, .column_id = items_text_column(c->table)->id};
    if (!names(x.pick, BYTES_NULL))
        return OK;
    err_t err = cut(&x, buf_bytes(result));
    buf_free(&x.text);
    buf_free(&x.body);
    buf_free(result); /* a reader that holds many answers must not hold their former sizes */
    *result = x.result;
    return err;
}
