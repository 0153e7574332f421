/* What of a row a reader sees, and what a purge leaves. See reconcile.h. */
#include "cql/data/reconcile.h"

#include "cql/data/plain.h"
#include "cql/data/row_priv.h"

static inline bool marker_is_live(struct liveness m, int64_t now_s)
{
    return m.timestamp != TIMESTAMP_NONE && (m.ttl == 0 || m.local_deletion_s > now_s);
}

static bool is_purged(const struct row_filter *f, int64_t timestamp, int64_t local_deletion_s,
                      int32_t ttl_s)
{
    return bucket_is_purgeable(local_deletion_s, ttl_s, f->buckets, f->horizon_s) &&
           (f->kept_from_us == NULL || timestamp < *f->kept_from_us);
}

static bool cell_stays(const struct cell *c, const struct row_filter *f)
{
    if (f->keep && !f->keep(f->ctx, c->column_id, c->timestamp))
        return false;
    if (cell_is_live(c, f->now_s))
        return true;
    return !f->live_only && !is_purged(f, c->timestamp, c->local_deletion_s, c->ttl);
}

static void count_dropped(const struct row_filter *f, int64_t deletion_s)
{
    uint64_t *count = f->lapsed && deletion_s < f->lapsed_s ? f->lapsed : f->dropped;
    if (count)
        ++*count;
}

/* Returns the latest deletion time of the marker and the tombstone of a dead row, or INT64_MIN. */
static int64_t header_deletion_s(const struct row *r, struct bucket_rule buckets)
{
    int64_t deleted_s = deletion_is_none(r->deletion) ? INT64_MIN : r->deletion.local_deletion_s;
    int64_t expired_s = bucket_deletion_s(r->marker.local_deletion_s, r->marker.ttl, buckets);
    return r->marker.ttl && expired_s > deleted_s ? expired_s : deleted_s;
}

err_t row_clean(struct bytes body, const struct row_filter *f, struct buf *out, bool *out_empty)
{
    struct row r;
    *out_empty = true;
    TRY(row_decode(body, &r));
    struct deletion deletion = r.deletion;
    if (f->live_only || is_purged(f, deletion.timestamp, deletion.local_deletion_s, 0)) {
        if (!deletion_is_none(deletion) && !f->live_only)
            count_dropped(f, deletion.local_deletion_s);
        deletion = DELETION_NONE;
    }
    struct liveness marker = r.marker;
    if (!marker_is_live(marker, f->now_s) &&
        (f->live_only || is_purged(f, marker.timestamp, marker.local_deletion_s, marker.ttl))) {
        if (marker.timestamp != TIMESTAMP_NONE && !f->live_only)
            count_dropped(f, bucket_deletion_s(marker.local_deletion_s, marker.ttl, f->buckets));
        marker = LIVENESS_NONE;
    }

    /* What goes still covers what it covers: a builder's row need not be a merged one. */
    if (marker.timestamp <= r.deletion.timestamp)
        marker = LIVENESS_NONE;
    uint64_t counted = f->dropped ? *f->dropped : 0;
    struct row_copy copy;
    row_copy_begin(&copy, out, r.base_timestamp, marker, deletion, r.deletion);
    struct cell_iter it = row_cells(&r);
    struct cell cell;
    for (const uint8_t *start = it.cur.p; cell_next(&it, &cell); start = it.cur.p)
        if (row_copy_admits(&copy, &cell)) {
            if (cell_stays(&cell, f))
                row_copy_put(&copy, &cell, start, &it);
            else if (!cell_is_live(&cell, f->now_s) &&
                     !(f->live_only && (cell.flags & CELL_COMPLEX_DELETION)))
                count_dropped(f, bucket_deletion_s(cell.local_deletion_s, cell.ttl, f->buckets));
        }
    *out_empty = row_copy_end(&copy);
    if (*out_empty && f->live_only && f->dropped && *f->dropped == counted &&
        header_deletion_s(&r, f->buckets) != INT64_MIN)
        count_dropped(f, header_deletion_s(&r, f->buckets));
    bool bad = copy.bad || it.cur.bad;
    if (bad)
        out->n = copy.builder.start;
    return bad ? ERR_CORRUPT : OK;
}

bool row_is_plain(struct bytes body, int64_t now_s)
{
    struct plain_walk w = plain_begin(body, now_s, NULL);
    bool lives = w.has_marker;
    for (struct plain_cell cell; plain_next(&w, &cell); lives = true)
        if (cell.flags & CELL_COMPLEX_DELETION)
            return false;
    return lives && cur_ok(&w.cur);
}

err_t row_is_live(struct bytes body, int64_t now_s, bool *out)
{
    struct row r;
    *out = false;
    TRY(row_decode(body, &r));
    if (marker_is_live(r.marker, now_s) && r.marker.timestamp > r.deletion.timestamp) {
        *out = true;
        return OK;
    }
    struct deletion column_deletion = r.deletion;
    uint32_t column_id = 0;
    struct cell_iter it = row_cells(&r);
    struct cell c;
    while (cell_next(&it, &c)) {
        if (c.column_id != column_id)
            column_deletion = r.deletion;
        column_id = c.column_id;
        if (c.flags & CELL_COMPLEX_DELETION)
            column_deletion = deletion_max(column_deletion, cell_deletion(&c));
        else if (cell_is_live(&c, now_s) && c.timestamp > column_deletion.timestamp) {
            *out = true;
            return OK;
        }
    }
    return it.cur.bad ? ERR_CORRUPT : OK;
}

static void count_dead(struct row_census *c, int64_t local_deletion_s, int32_t ttl_s,
                       int64_t lapsed_s, struct bucket_rule buckets)
{
    int64_t gone_s = local_deletion_s == LOCAL_DELETION_NEVER
                         ? INT64_MAX
                         : bucket_end_s(local_deletion_s, ttl_s, buckets);
    c->dead++;
    c->lapsed += bucket_deletion_s(local_deletion_s, ttl_s, buckets) < lapsed_s;
    if (gone_s > c->gone_s)
        c->gone_s = gone_s;
}

err_t row_take_census(struct bytes body, int64_t now_s, int64_t lapsed_s,
                      struct bucket_rule buckets, struct row_census *out)
{
    struct row r;
    *out = (struct row_census){.gone_s = INT64_MIN};
    TRY(row_decode(body, &r));
    if (!deletion_is_none(r.deletion))
        count_dead(out, r.deletion.local_deletion_s, 0, lapsed_s, buckets);
    if (marker_is_live(r.marker, now_s))
        out->is_live = r.marker.timestamp > r.deletion.timestamp;
    else if (r.marker.timestamp != TIMESTAMP_NONE)
        count_dead(out, r.marker.local_deletion_s, r.marker.ttl, lapsed_s, buckets);
    bool has_live_cell = false;
    struct cell_iter it = row_cells(&r);
    for (struct cell c; cell_next(&it, &c);) {
        if (cell_is_live(&c, now_s)) {
            has_live_cell = true;
            continue;
        }
        count_dead(out, c.local_deletion_s, c.ttl, lapsed_s, buckets);
        out->counted += !(c.flags & CELL_COMPLEX_DELETION) &&
                        bucket_deletion_s(c.local_deletion_s, c.ttl, buckets) >= lapsed_s;
    }
    if (it.cur.bad)
        return ERR_CORRUPT;
    /* Only a tombstone beside it can cover a cell that lives. */
    if (has_live_cell && !out->is_live && out->dead > 0)
        TRY(row_is_live(body, now_s, &out->is_live));
    else
        out->is_live |= has_live_cell;
    if (!out->is_live && out->counted == 0 && header_deletion_s(&r, buckets) != INT64_MIN)
        out->counted = header_deletion_s(&r, buckets) >= lapsed_s;
    return OK;
}
