/* See pointers.h. */
#include "cql/data/pointers.h"

enum { KIND_NAMES_ROW = 0x40, KIND_VAGUE = 0x41, SUFFIX_BYTES = 5 };

static void extend(struct liveness *life, int64_t timestamp, int32_t ttl, int64_t expiry_s)
{
    if (life->timestamp == TIMESTAMP_NONE || expiry_s > life->local_deletion_s) {
        life->ttl = ttl;
        life->local_deletion_s = expiry_s;
    }
    if (timestamp > life->timestamp)
        life->timestamp = timestamp;
}

/* Finds the latest timestamp and expiry of what keeps the row in the view: the cell of that column,
 * or, without a column, the marker and all cells. */
static err_t find_life(struct bytes body, uint32_t column_id, struct liveness *out)
{
    struct row row;
    struct cell c;
    TRY(row_decode(body, &row));
    *out = column_id ? LIVENESS_NONE : row.marker;
    out->form = NULL;
    struct cell_iter it = row_cells(&row);
    while (cell_next(&it, &c))
        if (cell_is_live(&c, INT64_MIN) && (column_id == 0 || c.column_id == column_id))
            extend(out, c.timestamp, c.ttl,
                   c.flags & CELL_EXPIRING ? c.local_deletion_s : LOCAL_DELETION_NEVER);
    return it.cur.bad ? ERR_CORRUPT : OK;
}

/* Rounds up by at most an eighth of the TTL, so that a row that is refreshed often has few
 * pointers. Returns 0 if the pointer is not to expire. */
static uint32_t rounded_expiry_s(struct liveness life)
{
    int64_t step_s = 1;
    if (life.local_deletion_s <= 0 || life.local_deletion_s > UINT32_MAX || life.ttl <= 0)
        return 0;
    while (2 * step_s <= life.ttl / 8)
        step_s *= 2;
    int64_t s = (life.local_deletion_s + step_s - 1) / step_s * step_s;
    return s > UINT32_MAX ? 0 : (uint32_t)s;
}

err_t pointer_of_row(const struct table *base, const struct index *view, struct bytes pk,
                     const struct op *row, struct wall_us now, struct arena *a, struct pointer *out)
{
    struct view_entry e;
    struct liveness life;
    out->pk = BYTES_NULL;
    TRY(find_life(row->body, view->column_id, &life));
    if (life.timestamp == TIMESTAMP_NONE)
        return OK;
    TRY(view_entry_of_row(base, view, pk, row->ck, row->body, a, &e));
    if (bytes_is_null(e.whole))
        return OK;
    bool is_cut = e.ck.n > POINTER_POSITION_MAX;
    uint32_t expiry_s = rounded_expiry_s(life);
    struct buf ck = buf_in(a);
    buf_put(&ck, e.ck.p, is_cut ? POINTER_POSITION_MAX : e.ck.n);
    buf_u8(&ck, e.names_row && !is_cut ? KIND_NAMES_ROW : KIND_VAGUE);
    buf_be32(&ck, expiry_s);
    /* A query cannot name an empty partition key, so such a row needs no pointer. */
    *out = (struct pointer){e.pk, buf_bytes(&ck), LIVENESS_NONE};
    out->marker.timestamp = life.timestamp > now.us ? life.timestamp : now.us;
    if (expiry_s) {
        out->marker.ttl = life.ttl;
        out->marker.local_deletion_s = expiry_s;
    }
    return OK;
}

static void put_row(struct buf *out, const struct pointer *p, struct liveness marker,
                    struct deletion deletion, struct arena *a)
{
    struct buf body = buf_in(a);
    struct row_builder b;
    row_begin(&b, &body, p->marker.timestamp, marker, deletion);
    op_put_row(out, p->ck, buf_bytes(&body));
}

void pointer_put(struct buf *out, const struct pointer *p, struct arena *a)
{
    put_row(out, p, p->marker, DELETION_NONE, a);
}

void pointer_put_removal(struct buf *out, const struct pointer *p, struct wall_us now,
                         struct arena *a)
{
    put_row(out, p, LIVENESS_NONE, (struct deletion){p->marker.timestamp, wall_s(now)}, a);
}

err_t pointer_position(struct bytes ck, struct bytes *out)
{
    if (ck.n <= SUFFIX_BYTES)
        return ERR_CORRUPT;
    *out = bytes_of(ck.p, ck.n - SUFFIX_BYTES);
    return ck.p[out->n] == KIND_NAMES_ROW ? OK : ERR_UNINDEXED;
}

bool pointer_may_be_missing(const struct view_directory *d, struct wall_us created)
{
    return d->role == DIRECTORY_BUILDING || wall_s(created) - NODES_APART_S <= d->ready_s;
}

bool pointers_may_be_missing(const struct table *base, struct wall_us created)
{
    for (size_t i = base->indexes_count; i < base->lists_count; i++) {
        const struct view_directories *d = &base->indexes[i].directories;
        for (uint8_t k = 0; k < d->count; k++)
            if (pointer_may_be_missing(&d->items[k], created))
                return true;
    }
    return false;
}

bool pointer_is_settled(const struct pointer *p, struct wall_us now)
{
    return p->marker.timestamp < now.us - (int64_t)NODES_APART_S * 1000000;
}

/* Gives the newest timestamp of the row's deletion and of its cell in that column. */
static err_t newest_in_row(struct bytes body, uint32_t column_id, int64_t *out)
{
    struct row row;
    struct cell c;
    TRY(row_decode(body, &row));
    *out = row.deletion.timestamp;
    struct cell_iter it = row_cells(&row);
    while (cell_next(&it, &c))
        if (c.column_id == column_id && c.timestamp > *out)
            *out = c.timestamp;
    return it.cur.bad ? ERR_CORRUPT : OK;
}

err_t pointer_is_superseded(const struct table *base, const struct index *view,
                            const struct pointer *p, struct bytes base_ck, struct bytes result,
                            struct arena *a, bool *out)
{
    struct result_ops it = result_ops(result);
    struct view_entry e = {0};
    struct bytes position;
    bool has_newer = false;
    TRY(pointer_position(p->ck, &position));
    while (result_next_op(&it)) {
        const struct op *op = &it.op;
        int64_t timestamp = TIMESTAMP_NONE;
        if (op->kind == OP_PARTITION_DELETION ||
            (op->kind == OP_RANGE_TOMBSTONE && bytes_compare(op->lower, base_ck) <= 0 &&
             bytes_compare(base_ck, op->upper) < 0)) {
            timestamp = op->deletion.timestamp;
        } else if (op->kind == OP_ROW && bytes_equal(op->ck, base_ck)) {
            TRY(newest_in_row(op->body, view->column_id, &timestamp));
            TRY(view_entry_of_row(base, view, it.pk, op->ck, op->body, a, &e));
        }
        has_newer |= timestamp > p->marker.timestamp;
    }
    bool is_there =
        !bytes_is_null(e.whole) && bytes_equal(e.pk, p->pk) && bytes_equal(e.ck, position);
    *out = has_newer && !is_there;
    return it.err;
}
