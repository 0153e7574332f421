/* See expiry.h. */
#include "cql/data/expiry.h"

#include "cql/data/reconcile.h"

static int64_t earlier(int64_t first_s, int64_t expiry_s, int64_t after_s)
{
    return expiry_s > after_s && expiry_s < first_s ? expiry_s : first_s;
}

static int64_t first_of_row(struct bytes body, int64_t after_s, int64_t first_s)
{
    struct row row;
    struct cell c;
    if (row_is_plain(body, LOCAL_DELETION_NEVER) || row_decode(body, &row) != OK)
        return first_s;
    if (row.marker.ttl)
        first_s = earlier(first_s, row.marker.local_deletion_s, after_s);
    for (struct cell_iter it = row_cells(&row); cell_next(&it, &c);)
        if (c.flags & CELL_EXPIRING)
            first_s = earlier(first_s, c.local_deletion_s, after_s);
    return first_s;
}

int64_t result_first_expiry(struct bytes result, int64_t after_s)
{
    int64_t first_s = INT64_MAX;
    for (struct result_ops it = result_ops(result); result_next_op(&it);)
        if (it.op.kind == OP_ROW || it.op.kind == OP_STATIC_ROW)
            first_s = first_of_row(it.op.body, after_s, first_s);
    return first_s;
}
