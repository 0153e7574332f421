/* More planted bugs, of repair and of what it lets go: see plant.c. */
#include "cql/base/hash.h"
#include "cql/data/reconcile.h"
#include "repair/session.h"
#include "storage/horizon.h"
#include "storage/jobs/merge.h"
#include "storage/runs/merged.h"
#include "tests/sim/sim.h"
#include "tests/wrap.h"

/* --- Purged before a repair has taken it everywhere ------------------------------------------- */

WRAPS(horizon_for_purge);
int64_t __wrap_horizon_for_purge(const struct horizons *h, const struct table *t,
                                 struct token token, int64_t merged_s, int64_t now_s)
{
    if (plant_is(PLANT_EXPIRED_BY_CLOCK) && !t->is_system)
        return now_s - t->options.gc_grace_seconds;
    if (plant_is(PLANT_OUTLIVED_BY_OWN_TTL) && t->purged.ttl.proven_s)
        return now_s - t->options.tombstone_gc.propagation_delay_s;
    return plant_is(PLANT_PURGE_EARLY) ? merged_s
                                       : __real_horizon_for_purge(h, t, token, merged_s, now_s);
}

/* --- A purge leaves the hash tree as it was --------------------------------------------------- */

WRAPS(purge_partition);
err_t __wrap_purge_partition(struct level_writer *w, const struct merge_rules *rules,
                             const struct level_partition *p, struct merge_position *pos,
                             uint64_t work_max, uint64_t *work, bool *done)
{
    struct hash_tree_writer *tree = w->tree;
    if (plant_is(PLANT_PURGE_WITHOUT_TREE))
        w->tree = NULL;
    err_t err = __real_purge_partition(w, rules, p, pos, work_max, work, done);
    w->tree = tree;
    return err;
}

/* --- One range less than was asked for is repaired -------------------------------------------- */

WRAPS(repair_session_new);
struct repair_session *__wrap_repair_session_new(const struct repair_session_options *o)
{
    struct repair_session_options less = *o;
    if (plant_is(PLANT_RANGE_OFF_BY_ONE) && less.ranges_count > 1)
        less.ranges_count--;
    /* No bug: every other session gets hints that are too late, as if clients backdated writes. */
    uint32_t draw = crc32c(0, o->id.b, sizeof o->id.b);
    for (int i = 0; i < REPAIR_HINTS_MAX && draw % 2; i++)
        less.since_us[i] += less.since_us[i] ? INT64_C(1000000) << draw / 2 % 12 : 0;
    return __real_repair_session_new(&less);
}

/* --- A session ends after its first pass over recent writes ----------------------------------- */

bool recent_end_pass(struct repair_session *s);
WRAPS(recent_end_pass);
bool __wrap_recent_end_pass(struct repair_session *s)
{
    return !plant_is(PLANT_HINT_BELIEVED) && __real_recent_end_pass(s);
}

/* --- The first row of each copy in bulk is left out ------------------------------------------- */

/* The cut-off of the stream, entries or rows that are being read, or INT64_MIN. */
static int64_t cut_off_s = INT64_MIN;

/* Planted: old tombstones of runs are cut off before they are merged with the level. */
err_t __real_runs_show(struct store *s, const struct run_list *l, struct merged_view *v);
err_t __wrap_runs_show(struct store *s, const struct run_list *l, struct merged_view *v);
err_t __wrap_runs_show(struct store *s, const struct run_list *l, struct merged_view *v)
{
    size_t kept = 0;
    TRY(__real_runs_show(s, l, v));
    for (size_t i = 0; i < v->runs_count; i++)
        if (!plant_is(PLANT_CUT_OFF_FIRST) ||
            v->runs[i]->run->file->times.last_deletion_s >= cut_off_s)
            v->runs[kept++] = v->runs[i];
    v->runs_count = plant_is(PLANT_REPAIR_SKIPS_RUNS) ? 0 : kept;
    return OK;
}

WRAPS(store_tree_entries);
err_t __wrap_store_tree_entries(struct store *s, const struct table *t, struct token after,
                                struct token to, int64_t horizon_s, struct recency recent,
                                uint64_t salt, size_t bytes_max, struct tree_position *pos,
                                struct buf *out, bool *more)
{
    cut_off_s = horizon_s;
    err_t err = __real_store_tree_entries(s, t, after, to, horizon_s, recent, salt, bytes_max, pos,
                                          out, more);
    cut_off_s = INT64_MIN;
    return err;
}

WRAPS(store_tree_stream);
err_t __wrap_store_tree_stream(struct store *s, const struct table *t, struct token after,
                               struct token to, int64_t horizon_s, struct wall_us created,
                               struct stream_receiver receiver, size_t bytes_max,
                               struct tree_position *pos, struct buf *out, size_t *rows, bool *more)
{
    size_t start = out->n;
    cut_off_s = horizon_s;
    err_t err = __real_store_tree_stream(s, t, after, to, horizon_s, created, receiver, bytes_max,
                                         pos, out, rows, more);
    cut_off_s = INT64_MIN;
    if (plant_is(PLANT_COPIED_IN_PART) && err == OK && out->n > start) {
        size_t first = 4 + load_be32(out->p + start);
        memmove(out->p + start, out->p + start + first, out->n - start - first);
        out->n -= first;
    }
    return err;
}

/* --- Tombstones are not sent ------------------------------------------------------------------ */

static void drop_tombstones(struct buf *out, size_t start)
{
    struct buf kept = {0};
    struct cur c = cur_of(bytes_skip(buf_bytes(out), start));
    struct op op;
    for (const uint8_t *from = c.p; !cur_at_end(&c) && op_next(&c, &op) == OK; from = c.p)
        if (op.kind == OP_PARTITION_DELETION || op.kind == OP_RANGE_TOMBSTONE)
            op_put_end(&kept);
        else
            buf_put(&kept, from, (size_t)(c.p - from));
    out->n = start;
    buf_put_bytes(out, buf_bytes(&kept));
    buf_free(&kept);
}

WRAPS(store_tree_rows);
err_t __wrap_store_tree_rows(struct store *s, const struct table *t, const struct tree_entry *keys,
                             size_t count, int64_t horizon_s, size_t bytes_max, struct buf *out,
                             size_t *done)
{
    size_t start = out->n;
    cut_off_s = horizon_s;
    err_t err = __real_store_tree_rows(s, t, keys, count, horizon_s, bytes_max, out, done);
    cut_off_s = INT64_MIN;
    if (plant_is(PLANT_TOMBSTONE_NOT_SENT) && err == OK)
        drop_tombstones(out, start);
    return err;
}

/* --- What has expired by now is hashed as if it were not there -------------------------------- */

static int64_t now_s;

void plant_time(int64_t wall_s)
{
    now_s = wall_s;
}

static bool has_expired(struct bytes body)
{
    struct row r;
    struct cell c;
    if (row_decode(body, &r) != OK)
        return false;
    bool any = r.marker.ttl && r.marker.local_deletion_s <= now_s;
    for (struct cell_iter it = row_cells(&r); cell_next(&it, &c);)
        any |= (c.flags & CELL_EXPIRING) && c.local_deletion_s <= now_s;
    return any;
}

WRAPS(atom_sum_body);
err_t __wrap_atom_sum_body(struct bucket_sums *s, const struct atom_entry *e, struct bytes body,
                           bool subtract,
                           bool (*keep)(const void *ctx, uint32_t column_id, int64_t ts),
                           const void *ctx)
{
    if (plant_is(PLANT_TTL_HASHED_BY_TIME) && has_expired(body))
        return OK;
    return __real_atom_sum_body(s, e, body, subtract, keep, ctx);
}
