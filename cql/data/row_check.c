/* See row_check.h. */
#include "cql/data/row_check.h"

#include "cql/data/counter.h"
#include "cql/data/row_priv.h"

static bool counter_fits(const struct cell *c, bool is_update)
{
    return is_update ? c->value.n == COUNTER_DELTA_BYTES : counter_is_valid(c->value, c->timestamp);
}

err_t body_validate(struct bytes body, bool is_update)
{
    struct row r;
    TRY(row_decode(body, &r));
    if (r.marker.timestamp != TIMESTAMP_NONE && r.marker.timestamp <= r.deletion.timestamp)
        return ERR_CORRUPT;
    struct deletion column_deletion = r.deletion;
    struct cell_iter it = row_cells(&r);
    struct cell c, last = {0};
    for (bool first = true; cell_next(&it, &c); first = false, last = c) {
        if (!first && cell_order(&last, &c) >= 0)
            return ERR_CORRUPT;
        if (first || last.column_id != c.column_id)
            column_deletion = r.deletion;
        if (c.flags & CELL_COMPLEX_DELETION) {
            if (!deletion_supersedes(cell_deletion(&c), column_deletion))
                return ERR_CORRUPT;
            column_deletion = cell_deletion(&c);
        } else if (c.timestamp <= column_deletion.timestamp) {
            return ERR_CORRUPT;
        }
        if (is_update && !(c.flags & CELL_COUNTER))
            return ERR_CORRUPT;
        if ((c.flags & CELL_COUNTER) && !(c.flags & CELL_TOMBSTONE) && !counter_fits(&c, is_update))
            return ERR_CORRUPT;
    }
    return it.cur.bad ? ERR_CORRUPT : OK;
}
