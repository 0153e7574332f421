/* See merged.h. */
#include "storage/runs/merged.h"

#include "storage/level/level_filter.h"
#include "storage/store_priv.h"

#include <stdlib.h>

void merged_partition_free(struct merged_partition *p)
{
    struct buf *all[] = {&p->pk,    p->bodies, p->bodies + 1, &p->lower,
                         &p->upper, &p->bound, &p->payload};
    for (size_t i = 0; i < sizeof all / sizeof *all; i++)
        buf_free(all[i]);
    free(p->parts);
    *p = (struct merged_partition){0};
}

static void set(struct buf *to, struct bytes b)
{
    to->n = 0;
    buf_put_bytes(to, b);
}

/* Unlike buf_bytes(), it never returns a null string. */
static struct bytes bound_of(const struct buf *b)
{
    return b->n ? buf_bytes(b) : slice_all.lower;
}

/* --- Parts ------------------------------------------------------------------------------------ */

void merged_begin(struct merged_partition *p, const struct merged_view *v, struct token token,
                  struct bytes pk)
{
    if (p->parts == NULL)
        p->parts = xmalloc((1 + RUNS_MAX) * sizeof *p->parts);
    p->view = v;
    p->token = token;
    p->count = 0;
    p->has_run_tombstones = false;
    set(&p->pk, pk);
}

/* Returns the first range tombstone that begins in [lower, upper), or the last one. */
static err_t find_range(struct merged_partition *p, const struct merged_part *x, struct bytes lower,
                        struct bytes upper, bool is_last, struct range_tombstone *out)
{
    struct level_iter it = {0};
    struct level_entry e;
    p->work++;
    level_iter_begin(&it, x->view, MAP_RANGES, &x->prefix, LEVEL_RANGE, lower, upper, is_last,
                     NULL);
    err_t err = level_iter_next(&it, &e);
    level_iter_end(&it);
    return err == OK ? level_range_decode(e.ck, e.payload, out) : err;
}

err_t merged_add(struct merged_partition *p, size_t source)
{
    struct merged_part *x = &p->parts[p->count];
    struct level_header h = {.deletion = DELETION_NONE};
    struct range_tombstone r;
    bool found;
    x->source = source;
    x->view = merged_source(p->view, source);
    TRY(level_prefix_find(x->view, p->token, buf_bytes(&p->pk), &x->prefix, &found));
    if (!found)
        return OK;
    err_t err = x->view->table->deletions ? level_header_get(x->view, &x->prefix, &h) : OK;
    if (err != OK && err != ERR_NOT_FOUND)
        return err;
    err = x->view->table->ranges ? find_range(p, x, slice_all.lower, slice_all.upper, false, &r)
                                 : ERR_NOT_FOUND;
    if (err != OK && err != ERR_NOT_FOUND)
        return err;
    x->deletion = h.deletion;
    x->has_ranges = err == OK;
    p->has_run_tombstones |= source && (x->has_ranges || !deletion_is_none(x->deletion));
    p->count++;
    return OK;
}

err_t merged_find(struct merged_partition *p, size_t end)
{
    const struct merged_view *v = p->view;
    uint8_t key[sizeof(struct token)];
    token_store(p->token, key);
    if (!v->level->uses_filter ||
        level_filter_may_have(v->level, bytes_of(key, sizeof key), p->token))
        TRY(merged_add(p, 0));
    for (size_t source = 1; source < end; source++) {
        bool may_have;
        TRY(run_reader_may_have(v->runs[source - 1], p->token, &may_have));
        if (may_have)
            TRY(merged_add(p, source));
    }
    return OK;
}

/* --- Rows ------------------------------------------------------------------------------------- */

struct deletion merged_deletion(const struct merged_partition *p, size_t count)
{
    struct deletion d = DELETION_NONE;
    for (size_t i = 0; i < count; i++)
        d = deletion_max(d, p->parts[i].deletion);
    return d;
}

err_t merged_covering(struct merged_partition *p, size_t count, enum level_kind kind,
                      struct bytes ck, struct deletion *out)
{
    *out = merged_deletion(p, count);
    for (const struct merged_part *x = p->parts; kind == LEVEL_ROW && x < p->parts + count; x++) {
        struct deletion d = DELETION_NONE;
        if (x->has_ranges)
            TRY(level_range_at(x->view, &x->prefix, ck, &d));
        *out = deletion_max(*out, d);
    }
    return OK;
}

/* Returns the empty buffer that p->body is not in. */
static struct buf *spare_body(struct merged_partition *p)
{
    struct buf *spare = &p->bodies[p->body.p == p->bodies[0].p];
    spare->n = 0;
    return spare;
}

err_t merged_add_body(struct merged_partition *p, size_t source, struct bytes body,
                      struct deletion covering)
{
    const struct table *t = p->view->table;
    bool is_empty, cleans = source && body.n && t->dropped_count;
    if (p->body.n == 0) {
        p->body = body;
        body = BYTES_NULL;
    }
    if (p->body.n && (body.n || !deletion_is_none(covering))) {
        struct buf *out = spare_body(p);
        TRY(row_merge(p->body, body, covering, out, &is_empty));
        p->body = buf_bytes(out);
    }
    if (p->body.n && cleans) {
        struct buf *out = spare_body(p);
        struct row_filter f = {.horizon_s = INT64_MIN, .keep = store_keep_cell, .ctx = t};
        TRY(row_clean(p->body, &f, out, &is_empty));
        p->body = buf_bytes(out);
    }
    return OK;
}

err_t merged_get_body(struct merged_partition *p, size_t count, enum level_kind kind,
                      struct bytes ck, struct deletion covering)
{
    p->body = BYTES_NULL;
    for (const struct merged_part *x = p->parts; x < p->parts + count; x++) {
        struct bytes body;
        err_t err = level_get(x->view, &x->prefix, kind, ck, &body);
        p->work++;
        if (err != ERR_NOT_FOUND)
            TRY(err == OK ? merged_add_body(p, x->source, body, covering) : err);
    }
    return OK;
}

/* --- Range tombstones ------------------------------------------------------------------------- */

/* Returns the deletion at p->upper, and moves that to the next bound of any range tombstone.
 * ERR_NOT_FOUND: there is none. */
static err_t take_stretch(struct merged_partition *p, size_t first, size_t end,
                          struct deletion *out)
{
    bool has_bound = false;
    set(&p->bound, buf_bytes(&p->upper));
    buf_u8(&p->bound, 0);
    struct bytes behind = buf_bytes(&p->bound), at = bytes_of(behind.p, behind.n - 1);
    *out = DELETION_NONE;
    for (const struct merged_part *x = p->parts + first; x < p->parts + end; x++) {
        struct range_tombstone r;
        if (!x->has_ranges || bytes_compare(at, slice_all.upper) >= 0)
            continue;
        err_t err = find_range(p, x, slice_all.lower, behind, true, &r);
        bool covers = err == OK && bytes_compare(at, r.upper) < 0;
        if (covers)
            *out = deletion_max(*out, r.deletion);
        else if (err == OK || err == ERR_NOT_FOUND)
            err = find_range(p, x, behind, slice_all.upper, false, &r);
        if (err == ERR_NOT_FOUND)
            continue;
        TRY(err);
        struct bytes next = covers ? r.upper : r.lower;
        if (bytes_compare(next, at) <= 0) /* the keys are out of order */
            return ERR_CORRUPT;
        if (!has_bound || bytes_compare(next, buf_bytes(&p->upper)) < 0)
            set(&p->upper, next);
        has_bound = true;
    }
    return has_bound ? OK : ERR_NOT_FOUND;
}

err_t merged_next_range(struct merged_partition *p, size_t first, size_t end, struct bytes from,
                        uint64_t work_max, struct range_tombstone *out)
{
    struct deletion d = DELETION_NONE, next;
    set(&p->bound, from);
    set(&p->upper, buf_bytes(&p->bound));
    while (deletion_is_none(d)) {
        set(&p->lower, buf_bytes(&p->upper));
        TRY(take_stretch(p, first, end, &d));
    }
    err_t err;
    while ((err = take_stretch(p, first, end, &next)) == OK && deletion_equal(next, d))
        if (p->work > work_max)
            return ERR_FULL;
    if (err != OK && err != ERR_NOT_FOUND)
        return err;
    set(&p->upper, bytes_of(p->bound.p, p->bound.n - 1)); /* where the last stretch began */
    *out = (struct range_tombstone){bound_of(&p->lower), buf_bytes(&p->upper), d};
    return OK;
}

struct bytes merged_range_payload(struct merged_partition *p, const struct range_tombstone *r)
{
    p->payload.n = 0;
    if (merged_range_counts(r, merged_deletion(p, p->count)))
        level_range_encode(r, &p->payload);
    return buf_bytes(&p->payload);
}

/* --- Any entry -------------------------------------------------------------------------------- */

err_t merged_get(struct merged_partition *p, enum level_kind kind, struct bytes ck,
                 struct bytes *payload)
{
    struct deletion d = merged_deletion(p, p->count);
    struct range_tombstone r;
    if (p->count == 1 && p->parts->source == 0)
        return level_get(p->parts->view, &p->parts->prefix, kind, ck, payload);
    if (kind == LEVEL_HEADER) {
        p->payload.n = 0;
        if (!deletion_is_none(d))
            level_header_encode(&(struct level_header){d, BYTES_NULL}, &p->payload);
        *payload = buf_bytes(&p->payload);
    } else if (kind == LEVEL_RANGE) {
        TRY(merged_next_range(p, 0, p->count, ck, UINT64_MAX, &r));
        *payload = bytes_equal(r.lower, ck) ? merged_range_payload(p, &r) : BYTES_NULL;
    } else {
        TRY(merged_covering(p, p->count, kind, ck, &d));
        TRY(merged_get_body(p, p->count, kind, ck, d));
        *payload = p->body;
    }
    return payload->n ? OK : ERR_NOT_FOUND;
}
