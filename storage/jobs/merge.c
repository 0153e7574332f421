/* See merge.h. */
#include "storage/jobs/merge.h"

#include "cql/base/give_way.h"
#include "cql/data/bucket.h"
#include "cql/schema/expiry.h"
#include "storage/level/hash_tree.h"
#include "storage/level/skip.h"
#include "storage/store_priv.h"

#include <stdlib.h>

enum { RANGES_AT_ONCE = 1024 };
/* As in Cassandra, each end of a range tombstone counts as one tombstone. */
enum { RANGE_ENDS = 2 };
/* About what the timestamp and the deletion time of a stored tombstone take. */
enum { DELETION_BYTES = 14 };

static const uint8_t top[1] = {0xFF};
#define TOP    bytes_of(top, 1)
#define BOTTOM bytes_of("", 0)

/* Covers all that there can be, and can be forgotten at any horizon. */
static const struct deletion of_all = {INT64_MAX, 0};

bool merge_has_room(const struct level_writer *w, uint64_t work, uint64_t work_max)
{
    give_way(1);
    return work + w->put_bytes / WORK_BYTES < work_max &&
           kv_write_pages(w->view.map.txn) < TXN_PAGES_MAX;
}

void merge_position_copy(struct merge_position *to, const struct merge_position *from)
{
    struct buf ck = to->ck;
    ck.n = 0;
    buf_put_bytes(&ck, buf_bytes(&from->ck));
    *to = *from;
    to->ck = ck;
}

static void position_set_ck(struct merge_position *pos, struct bytes ck)
{
    pos->has_ck = true;
    pos->ck.n = 0;
    buf_put_bytes(&pos->ck, ck);
}

/* What the merge of one partition needs at hand; made anew by each call. */
struct merge {
    struct level_writer *w;
    const struct merge_rules *rules;
    const struct memtable_partition *mem; /* NULL when purging */
    struct token token;
    struct level_prefix prefix;
    struct level_header header; /* as stored */
    bool has_header, header_damaged;
    struct deletion deletion; /* of the partition: stored or new, whichever is stronger */
    bool walk_all;            /* the new one is: every stored row must be looked at */
    bool is_copied;           /* rows that came from another replica are merged in */
    struct buf merged, cleaned;
    struct body_scratch layers;
    uint64_t work, *corrupt;
    bool has_runs_from;
    int64_t runs_from_us;
    struct partition_extent *extent; /* NULL: it is not counted */
    int64_t *covers_from_us;         /* of the position; NULL where rows are copied */
};

/* What is damaged cannot be taken out of the leaf's sums. */
static void met_damage(struct merge *m)
{
    ++*m->corrupt;
    hash_tree_distrust(m->w->tree);
}

static void measure_dead(struct merge *m, struct row_census c)
{
    m->extent->tombstones += c.dead;
    m->extent->lapsed += c.lapsed;
    if (c.gone_s > m->extent->gone_s)
        m->extent->gone_s = c.gone_s;
}

static void measure_body(struct merge *m, struct bytes ck, struct bytes body, bool is_plain)
{
    const struct merge_rules *r = m->rules;
    struct row_census census;
    if (m->extent == NULL)
        return;
    m->extent->bytes += ck.n + body.n;
    if (is_plain || row_is_plain(body, r->now_s))
        return;
    if (row_take_census(body, r->now_s, table_lapsed_s(r->table, r->now_s), r->buckets, &census) !=
        OK)
        met_damage(m);
    measure_dead(m, census);
}

static void measure_deletion(struct merge *m, struct deletion d, uint32_t ends)
{
    const struct merge_rules *r = m->rules;
    if (m->extent == NULL || deletion_is_none(d))
        return;
    bool is_lapsed = d.local_deletion_s < table_lapsed_s(r->table, r->now_s);
    measure_dead(m, (struct row_census){.dead = ends,
                                        .lapsed = is_lapsed ? ends : 0,
                                        .gone_s = bucket_end_s(d.local_deletion_s, 0, r->buckets)});
}

static bool covers(struct deletion d, struct deletion other)
{
    return !deletion_is_none(d) && other.timestamp <= d.timestamp;
}

/* Returns the timestamp from which on tombstones may cover something in a run. Outlived atoms cover
 * only what has expired. */
static int64_t runs_from_us(struct merge *m)
{
    const struct merge_rules *r = m->rules;
    if (r->runs == NULL || r->drops_all || r->horizon_s <= table_outlived_s(r->table, r->now_s))
        return INT64_MAX;
    if (!m->has_runs_from)
        m->runs_from_us = runs_least_us(r->runs, m->token);
    m->has_runs_from = true;
    return m->runs_from_us;
}

/* Returns the timestamp from which on tombstones stay though the horizon has passed them; or NULL.
 *
 * A transaction writes above all timestamps that its majority shows. If that had purged a tombstone
 * from the future, the copy on another replica would cover what the transaction writes. So in
 * transactional tables the timestamp must be behind the horizon, too. */
static const int64_t *kept_from(struct merge *m, int64_t covers_from_us, int64_t *us)
{
    const struct merge_rules *r = m->rules;
    int64_t horizon_us, runs_us = runs_from_us(m);
    *us = covers_from_us < runs_us ? covers_from_us : runs_us;
    if (table_is_transactional(r->table) &&
        !__builtin_mul_overflow(r->horizon_s, 1000000, &horizon_us) && horizon_us < *us)
        *us = horizon_us;
    return *us == INT64_MAX ? NULL : us;
}

static bool is_purged(struct merge *m, struct deletion d)
{
    const struct merge_rules *r = m->rules;
    int64_t us;
    return !deletion_is_none(d) &&
           bucket_is_purgeable(d.local_deletion_s, 0, r->buckets, r->horizon_s) &&
           (kept_from(m, *m->covers_from_us, &us) == NULL || d.timestamp < us);
}

/* Returns the oldest timestamp of what lives in a body; INT64_MAX if nothing does. */
static int64_t oldest_live(struct bytes body, int64_t now_s)
{
    struct row row;
    struct cell c;
    if (body.n == 0 || row_decode(body, &row) != OK)
        return INT64_MAX;
    bool has_marker = row.marker.timestamp != TIMESTAMP_NONE && row.marker.local_deletion_s > now_s;
    int64_t oldest = has_marker ? row.marker.timestamp : INT64_MAX;
    for (struct cell_iter it = row_cells(&row); cell_next(&it, &c);)
        if (cell_is_live(&c, now_s) && c.timestamp < oldest)
            oldest = c.timestamp;
    return oldest;
}

/* Notes if a stored partition or range tombstone covers something of the memtable. */
static void note_covered(struct merge *m, struct deletion stored, struct bytes added)
{
    if (m->mem && !deletion_is_none(stored) && stored.timestamp < *m->covers_from_us &&
        oldest_live(added, m->rules->now_s) <= stored.timestamp)
        *m->covers_from_us = stored.timestamp;
}

static err_t merge_init(struct merge *m, struct token token, struct bytes pk)
{
    struct level_table *t = m->w->table;
    m->deletion = DELETION_NONE;
    m->header.deletion = DELETION_NONE;
    bool found;
    err_t err = level_prefix_find(&m->w->view, token, pk, &m->prefix, &found);
    if (err == ERR_CORRUPT) {
        /* The header of a long key: taken for ours, and kept damaged. */
        m->header_damaged = m->has_header = true;
        met_damage(m);
        err = OK;
    } else if (err == OK && (m->prefix.is_long || t->deletions > 0)) {
        err = level_header_get(&m->w->view, &m->prefix, &m->header);
        if (err == OK)
            m->has_header = true;
        if (err == ERR_CORRUPT) {
            m->header_damaged = m->has_header = true;
            met_damage(m);
        }
        if (err == ERR_NOT_FOUND || err == ERR_CORRUPT)
            err = OK;
    }
    TRY(err);
    if (m->header_damaged)
        m->header = (struct level_header){.deletion = DELETION_NONE, .pk = pk};
    m->deletion = m->header.deletion;
    if (m->mem && !deletion_is_none(m->mem->deletion)) {
        m->walk_all = m->mem->deletion.timestamp > m->header.deletion.timestamp;
        m->deletion = deletion_max(m->mem->deletion, m->header.deletion);
    }
    if (m->rules->drops_all)
        m->deletion = of_all;
    return OK;
}

static void merge_free(struct merge *m)
{
    buf_free(&m->merged);
    buf_free(&m->cleaned);
    body_scratch_free(&m->layers);
}

static struct row_filter filter_of(const struct merge_rules *r)
{
    return (struct row_filter){.now_s = r->now_s,
                               .horizon_s = r->horizon_s,
                               .buckets = r->buckets,
                               .dropped = r->purged,
                               .keep = r->table->dropped_count ? store_keep_cell : NULL,
                               .ctx = r->table};
}

static int64_t least_lag_s(const struct table *t)
{
    int64_t grace_s = table_grace_us(t) / 1000000, outlived_s = table_outlived_after_s(t);
    return grace_s < outlived_s ? grace_s : outlived_s;
}

void merge_note_mortal(const struct merge_rules *r, int64_t gone_s, uint64_t bytes)
{
    int64_t due_s,
        lag_s = r->horizon_s == INT64_MIN ? least_lag_s(r->table) : r->now_s - r->horizon_s;
    if (r->mortal && !__builtin_add_overflow(gone_s, lag_s, &due_s))
        mortal_add(r->mortal, due_s, bytes);
}

static void note_mortal(const struct merge *m, int64_t gone_s, size_t bytes)
{
    merge_note_mortal(m->rules, gone_s, m->prefix.n + 1u + bytes);
}

/* Of a partition or a range. */
static void note_mortal_deletion(const struct merge *m, struct deletion d, size_t key_bytes)
{
    note_mortal(m, bucket_end_s(d.local_deletion_s, 0, m->rules->buckets),
                key_bytes + DELETION_BYTES);
}

bool merge_row_is_mortal(struct bytes body, struct bucket_rule buckets, int64_t *gone_s)
{
    struct row row;
    struct row_census at_last;
    if (row_decode(body, &row) != OK)
        return false;
    if (row.marker.ttl) { /* its cells mostly expire with it */
        *gone_s = bucket_end_s(row.marker.local_deletion_s, row.marker.ttl, buckets);
        return true;
    }
    if (row_is_plain(body, LOCAL_DELETION_NEVER) ||
        row_take_census(body, LOCAL_DELETION_NEVER, 0, buckets, &at_last) != OK)
        return false;
    *gone_s = at_last.gone_s;
    return at_last.dead > 0;
}

static void note_mortal_row(const struct merge *m, struct bytes ck, struct bytes body)
{
    int64_t gone_s;
    if (m->rules->mortal && merge_row_is_mortal(body, m->rules->buckets, &gone_s))
        note_mortal(m, gone_s, ck.n + body.n);
}

/* Writes what is left of a stored and a new body under a covering deletion. The stored one (NULL
 * when is_new) may point into the transaction. */
static err_t put_body(struct merge *m, enum level_kind kind, struct bytes ck, struct bytes stored,
                      struct bytes added, bool is_new, bool damaged, struct deletion covering)
{
    bool empty = false;
    struct bytes body;
    if (is_new && !damaged && deletion_is_none(covering) && m->rules->table->dropped_count == 0 &&
        row_is_plain(added, LOCAL_DELETION_NEVER)) { /* the usual one: it is stored as it is */
        hash_tree_body(m->w->tree, kind, ck, added, false);
        measure_body(m, ck, added, true);
        return level_put(m->w, &m->prefix, kind, ck, added, true, false);
    }
    uint64_t purged = *m->rules->purged;
    m->merged.n = m->cleaned.n = 0;
    TRY(row_merge(stored, added, covering, &m->merged, &empty));
    if (!empty) {
        struct row_filter f = filter_of(m->rules);
        bool may_cover = m->mem && stored.n && !row_is_plain(stored, f.now_s);
        int64_t us;
        if (m->rules->runs == NULL || !row_is_plain(buf_bytes(&m->merged), f.now_s))
            f.kept_from_us = kept_from(m, may_cover ? oldest_live(added, f.now_s) : INT64_MAX, &us);
        TRY(row_clean(buf_bytes(&m->merged), &f, &m->cleaned, &empty));
    }
    /* stored points into the transaction: it is hashed before anything is put. */
    body = buf_bytes(&m->cleaned);
    if (!empty)
        measure_body(m, ck, body, false);
    if (!damaged && (empty || is_new || !bytes_equal(body, stored))) {
        if (!is_new)
            hash_tree_body(m->w->tree, kind, ck, stored, true);
        if (!empty)
            hash_tree_body(m->w->tree, kind, ck, body, false);
    }
    if (damaged)
        return level_put(m->w, &m->prefix, kind, ck, empty ? BOTTOM : buf_bytes(&m->cleaned), false,
                         true);
    if (empty)
        return is_new ? OK : level_del(m->w, &m->prefix, kind, ck);
    if (!is_new && bytes_equal(body, stored))
        return OK;
    note_mortal_row(m, ck, body);
    m->w->table->blocks.has_deleted |= *m->rules->purged != purged;
    return level_put(m->w, &m->prefix, kind, ck, body, is_new, false);
}

/* The stored body of kind at ck. */
static err_t stored_body(struct merge *m, enum level_kind kind, struct bytes ck, struct bytes *body,
                         bool *is_new, bool *damaged)
{
    *body = BYTES_NULL;
    *is_new = *damaged = false;
    err_t err = level_get(&m->w->view, &m->prefix, kind, ck, body);
    if (err == ERR_NOT_FOUND) {
        *is_new = true;
        return OK;
    }
    if (err != ERR_CORRUPT)
        return err;
    met_damage(m);
    *body = BYTES_NULL;
    if (level_ck_is_long(&m->prefix, ck)) {
        /* A damaged chunk stays as it is; the new row goes beside it. */
        *is_new = true;
        return OK;
    }
    *damaged = true;
    err = level_get_damaged(&m->w->view, &m->prefix, kind, ck, body);
    return err == ERR_NOT_FOUND ? OK : err;
}

static err_t merge_static(struct merge *m)
{
    struct memtable_row row = {0};
    if (m->mem && memtable_static_row(m->mem, &row))
        TRY(memtable_row_whole(&row, &m->layers));
    struct bytes added = row.body;
    if (added.n == 0 && (m->w->table->statics == 0 || (m->mem && !m->walk_all)))
        return OK;
    struct bytes stored = BYTES_NULL;
    bool is_new = true, damaged = false;
    if (m->w->table->statics > 0)
        TRY(stored_body(m, LEVEL_STATIC, BYTES_NULL, &stored, &is_new, &damaged));
    if (is_new && added.n == 0)
        return OK;
    m->work++;
    note_covered(m, m->header.deletion, added);
    return put_body(m, LEVEL_STATIC, BYTES_NULL, stored, added, is_new, damaged, m->deletion);
}

/* --- Rows ----------------------------------------------------------------------------------- */

static struct deletion mem_range_at(const struct merge *m, struct bytes ck)
{
    return m->mem && m->mem->ranges->count ? range_list_at(m->mem->ranges, ck) : DELETION_NONE;
}

/* The memtable's range tombstones that end behind the position. */
static struct range_walk new_ranges(const struct merge *m, const struct merge_position *pos)
{
    return range_walk_between(m->mem->ranges, pos->has_ck ? buf_bytes(&pos->ck) : BOTTOM,
                              BYTES_NULL, false);
}

static err_t covering_of(struct merge *m, struct bytes ck, struct bytes added, struct deletion *out)
{
    struct deletion stored;
    if (!m->mem && !m->is_copied) {
        /* The level is canonical: what it stores is not covered by what it stores. */
        *out = m->rules->drops_all ? of_all : DELETION_NONE;
        return OK;
    }
    err_t err = level_range_at(&m->w->view, &m->prefix, ck, &stored);
    if (err == ERR_CORRUPT) {
        /* Whoever reads there is told, and the tombstone comes again when it is healed. */
        met_damage(m);
        stored = DELETION_NONE;
        err = OK;
    }
    TRY(err);
    note_covered(m, deletion_max(m->header.deletion, stored), added);
    *out = deletion_max(deletion_max(m->deletion, mem_range_at(m, ck)), stored);
    return OK;
}

/* The stored row that a walk over the partition has come to. */
struct walked {
    /* False once there is no further one. */
    bool goes_on;
    /* True if ck is of a row that is still to be done. */
    bool has_row;
    /* True if the row is to be cleaned. Else it is only passed. */
    bool is_wanted;
    /* True if body is what is stored. That of a damaged row is still to be looked up. */
    bool has_body;
    struct buf ck, body;
};

/* True if every stored row is to be looked at, not only those under new range tombstones. */
static bool walks_all(const struct merge *m)
{
    return !m->mem || m->walk_all;
}

/* A damaged row holds the writes that have arrived since the damage, and keeps them when it is
 * healed. Deletions must therefore reach it like any other row. */
static bool is_wanted(const struct merge *m, struct bytes ck, bool is_damaged)
{
    if (m->mem == NULL)
        return !is_damaged || m->rules->drops_all;
    return m->walk_all || !deletion_is_none(mem_range_at(m, ck));
}

/* If nothing can be purged in the piece of the row that was found, it replaces that row by the last
 * key that can be skipped. */
static err_t skip_kept(struct merge *m, const struct level_iter *it, struct walked *w)
{
    struct skip kept = {
        .kind = SKIP_KEPT, .buckets = m->rules->buckets, .horizon_s = m->rules->horizon_s};
    uint8_t space[KV_KEY_MAX];
    struct bytes next;
    TRY(skip_rows(it, TOP, &kept, space, &next));
    if (bytes_is_null(next) || bytes_compare(next, buf_bytes(&w->ck)) <= 0)
        return OK;
    m->work += kept.pieces;
    w->is_wanted = w->has_body = false;
    w->goes_on = w->has_row = !bytes_equal(next, TOP);
    w->ck.n = 0;
    buf_put(&w->ck, next.p, next.n - 1); /* next is that key and a zero */
    return OK;
}

/* Goes to the first stored row from lower on that is behind the position. The position moves to it
 * even if it is not wanted.
 * ERR_CORRUPT: a damaged chunk keeps the search from finding its place. */
static err_t seek_walked(struct merge *m, const struct merge_position *pos, struct bytes lower,
                         struct walked *w)
{
    struct bytes after = pos->has_ck ? buf_bytes(&pos->ck) : BOTTOM;
    struct level_iter it = {0};
    struct level_entry e;
    err_t err;
    level_iter_begin(&it, &m->w->view, MAP_ROWS, &m->prefix, LEVEL_ROW,
                     bytes_compare(lower, after) > 0 ? lower : after, TOP, false, NULL);
    do {
        e.ck = BYTES_NULL; /* as it stays at the end, and for a damaged chunk */
        err = level_iter_next(&it, &e);
        m->work++;
        w->goes_on = !bytes_is_null(e.ck) && !(pos->has_ck && bytes_equal(e.ck, after));
        if (err == ERR_CORRUPT && (w->goes_on || bytes_is_null(e.ck)))
            met_damage(m);
    } while (!w->goes_on && (err == OK || (err == ERR_CORRUPT && !it.done)));
    if (w->goes_on) {
        w->has_row = true;
        w->is_wanted = is_wanted(m, e.ck, err != OK);
        w->has_body = w->is_wanted && err == OK;
        w->ck.n = w->body.n = 0;
        buf_put_bytes(&w->ck, e.ck);
        if (w->has_body)
            buf_put_bytes(&w->body, e.payload);
        err = m->rules->skips && w->has_body ? skip_kept(m, &it, w) : OK;
    }
    level_iter_end(&it);
    return err == ERR_NOT_FOUND ? OK : err;
}

/* Goes to the next stored row that a new tombstone may cover, by one search in the list and one in
 * the level: the former passes over rows between range tombstones, the latter over range tombstones
 * between rows. */
static err_t next_walked(struct merge *m, const struct merge_position *pos, struct walked *w)
{
    err_t err = ERR_CORRUPT;
    w->goes_on = false;
    if (walks_all(m)) {
        err = seek_walked(m, pos, BOTTOM, w);
    } else {
        struct range_walk ranges = new_ranges(m, pos);
        for (const struct range_tombstone *r; err == ERR_CORRUPT && (r = range_walk_next(&ranges));)
            err = seek_walked(m, pos, r->lower, w);
    }
    return err == ERR_CORRUPT ? OK : err;
}

/* Writes what becomes of one row. stored: null if it is still to be looked up. */
static err_t merge_row(struct merge *m, struct bytes ck, struct bytes stored, struct bytes added)
{
    bool is_new = bytes_is_null(stored) && m->w->table->rows == 0, damaged = false;
    struct deletion covering;
    TRY(covering_of(m, ck, added, &covering));
    if (bytes_is_null(stored) && !is_new)
        TRY(stored_body(m, LEVEL_ROW, ck, &stored, &is_new, &damaged));
    return put_body(m, LEVEL_ROW, ck, stored, added, is_new, damaged, covering);
}

static err_t merge_rows(struct merge *m, struct merge_position *pos, uint64_t work_max, bool *done)
{
    struct memtable_rows rows;
    struct memtable_row row = {0};
    struct walked w = {.goes_on =
                           (walks_all(m) || m->mem->ranges->count > 0) && m->w->table->rows > 0};
    bool has_row = false;
    err_t err = OK;
    if (m->mem) {
        memtable_rows_begin(m->mem, pos->has_ck ? buf_bytes(&pos->ck) : BOTTOM, TOP, false, &rows);
        has_row = memtable_rows_next(&rows, &row);
        if (has_row && pos->has_ck && bytes_equal(row.ck, buf_bytes(&pos->ck)))
            has_row = memtable_rows_next(&rows, &row);
    }
    /* The bounds above point into pos->ck, which changes: they are only looked at by the calls
     * before this line, as the upper bound, which memtable_rows_next() compares with, is TOP. */
    while (merge_has_room(m->w, m->work, work_max)) {
        if (w.goes_on && !w.has_row)
            err = next_walked(m, pos, &w);
        if (err != OK || (!w.has_row && !has_row))
            break;
        int order = !has_row ? 1 : !w.has_row ? -1 : bytes_compare(row.ck, buf_bytes(&w.ck));
        struct bytes ck = order <= 0 ? row.ck : buf_bytes(&w.ck);
        if (order <= 0)
            err = memtable_row_whole(&row, &m->layers);
        if (err == OK && (order <= 0 || w.is_wanted))
            err = merge_row(m, ck, order >= 0 && w.has_body ? buf_bytes(&w.body) : BYTES_NULL,
                            order <= 0 ? row.body : BYTES_NULL);
        if (err != OK)
            break;
        m->work++;
        position_set_ck(pos, ck);
        if (order >= 0)
            w.has_row = false;
        if (order <= 0) {
            has_row = memtable_rows_next(&rows, &row);
            pos->entries++;
        }
    }
    *done = !has_row && !w.goes_on;
    buf_free(&w.ck);
    buf_free(&w.body);
    return err;
}

/* --- Range tombstones ----------------------------------------------------------------------- */

/* Deletes stored range tombstones from pos on that the partition's deletion covers or that are
 * purged. */
static err_t clean_ranges(struct merge *m, struct merge_position *pos, uint64_t work_max,
                          bool *done)
{
    *done = !walks_all(m) || m->w->table->ranges == 0;
    while (!*done && merge_has_room(m->w, m->work, work_max)) {
        struct level_iter it = {0};
        struct level_entry e;
        struct range_tombstone r;
        level_iter_begin(&it, &m->w->view, MAP_ROWS, &m->prefix, LEVEL_RANGE,
                         pos->has_ck ? buf_bytes(&pos->ck) : BOTTOM, TOP, false, NULL);
        err_t err = level_iter_next(&it, &e);
        if (err == OK && pos->has_ck && bytes_equal(e.ck, buf_bytes(&pos->ck)))
            err = level_iter_next(&it, &e);
        if (err == OK)
            err = level_range_decode(e.ck, e.payload, &r);
        m->work++;
        if (err == OK) {
            position_set_ck(pos, e.ck);
            bool purged = is_purged(m, r.deletion);
            *m->rules->purged += purged ? RANGE_ENDS : 0;
            if (covers(m->deletion, r.deletion) || purged) {
                hash_tree_deletion(m->w->tree, LEVEL_RANGE, r.lower, r.deletion, r.upper, true);
                err = level_del(m->w, &m->prefix, LEVEL_RANGE, buf_bytes(&pos->ck));
            } else {
                measure_deletion(m, r.deletion, RANGE_ENDS);
            }
        } else if (err == ERR_NOT_FOUND) {
            *done = true;
            err = OK;
        } else if (err == ERR_CORRUPT) {
            /* Stays as it is, and everything read through it says so. */
            met_damage(m);
            *done = true;
            err = OK;
        }
        level_iter_end(&it);
        TRY(err);
    }
    return OK;
}

/* Stored runs taken out of the level to be merged. */
struct taken {
    struct arena arena;
    struct range_list runs;
    struct bytes *lowers; /* their keys */
    size_t count, cap;
    bool damaged; /* there are some that cannot be read */
    /* The keys of those, as far as they are known: ascending, each behind its length. No run may
     * reach across one, because a lookup only sees the last run that begins before its key. */
    struct buf cuts;
};

static void take_range(struct merge *m, struct taken *t, const struct range_tombstone *r)
{
    hash_tree_deletion(m->w->tree, LEVEL_RANGE, r->lower, r->deletion, r->upper, true);
    if (t->count == t->cap) {
        t->cap = t->cap ? t->cap * 2 : 16;
        t->lowers = xrealloc(t->lowers, t->cap * sizeof *t->lowers);
    }
    t->lowers[t->count++] = arena_dup(&t->arena, r->lower);
    range_list_add(&t->runs, &t->arena, *r);
}

/* key: null if it is not known. */
static void note_damaged_range(struct merge *m, struct taken *t, struct bytes key)
{
    t->damaged = true;
    hash_tree_distrust(m->w->tree);
    if (!bytes_is_null(key) && !level_ck_is_long(&m->prefix, key))
        buf_lstr(&t->cuts, key);
}

/* Takes the tombstones that the damaged entries up to `end` have collected. The marks stay. */
static err_t take_collected(struct merge *m, struct taken *t, struct bytes end)
{
    for (struct cur c = cur_of(buf_bytes(&t->cuts)); !cur_at_end(&c);) {
        struct bytes key = cur_lstr(&c), payload;
        struct range_tombstone r;
        if (bytes_compare(key, end) > 0)
            break;
        err_t err = level_get_damaged(&m->w->view, &m->prefix, LEVEL_RANGE, key, &payload);
        if (err != OK && err != ERR_NOT_FOUND)
            return err;
        if (err != OK || level_range_decode(key, payload, &r) != OK)
            continue;
        range_list_add(&t->runs, &t->arena, r);
        TRY(level_put(m->w, &m->prefix, LEVEL_RANGE, key, BOTTOM, false, true));
    }
    return OK;
}

/* Collects stored runs that touch [lower, *end], at most RANGES_AT_ONCE; *end is lowered to where
 * the first one left out begins. */
static err_t take_ranges(struct merge *m, struct taken *t, struct bytes lower, struct bytes *end)
{
    struct level_iter it = {0};
    struct level_entry e;
    struct range_tombstone r;
    if (m->w->table->ranges == 0)
        return OK;
    /* The one before may reach to lower or over it. */
    level_iter_begin(&it, &m->w->view, MAP_ROWS, &m->prefix, LEVEL_RANGE, BOTTOM, lower, true,
                     NULL);
    e.ck = BYTES_NULL;
    err_t err = level_iter_next(&it, &e);
    if (err == OK)
        err = level_range_decode(e.ck, e.payload, &r);
    if (err == OK && bytes_compare(r.upper, lower) >= 0)
        take_range(m, t, &r);
    if (err == ERR_CORRUPT)
        note_damaged_range(m, t, e.ck);
    if (err != OK && err != ERR_NOT_FOUND && err != ERR_CORRUPT)
        goto out;
    level_iter_begin(&it, &m->w->view, MAP_ROWS, &m->prefix, LEVEL_RANGE, lower, TOP, false, NULL);
    for (;;) {
        e.ck = BYTES_NULL;
        err = level_iter_next(&it, &e);
        if (err == OK)
            err = level_range_decode(e.ck, e.payload, &r);
        if (err == ERR_CORRUPT && !it.done) {
            note_damaged_range(m, t, e.ck);
            continue;
        }
        if (err != OK || bytes_compare(r.lower, *end) > 0)
            break;
        if (t->count >= RANGES_AT_ONCE && bytes_compare(r.lower, *end) < 0) {
            *end = arena_dup(&t->arena, r.lower);
            break;
        }
        m->work++;
        take_range(m, t, &r);
    }
out:
    level_iter_end(&it);
    if (err == ERR_CORRUPT)
        note_damaged_range(m, t, BYTES_NULL);
    if (err != OK && err != ERR_NOT_FOUND && err != ERR_CORRUPT)
        return err;
    return take_collected(m, t, *end);
}

static err_t put_range(struct merge *m, const struct range_tombstone *r, bool look)
{
    struct bytes payload;
    bool damaged =
        look && level_get(&m->w->view, &m->prefix, LEVEL_RANGE, r->lower, &payload) == ERR_CORRUPT;
    if (damaged)
        met_damage(m);
    else
        hash_tree_deletion(m->w->tree, LEVEL_RANGE, r->lower, r->deletion, r->upper, false);
    note_mortal_deletion(m, r->deletion, r->lower.n + r->upper.n);
    return level_range_put(m->w, &m->prefix, r, damaged);
}

/* Puts a run, in several parts if damaged entries lie within it. */
static err_t put_run(struct merge *m, const struct taken *t, struct range_tombstone run)
{
    for (struct cur c = cur_of(buf_bytes(&t->cuts)); !cur_at_end(&c);) {
        struct bytes cut = cur_lstr(&c);
        if (bytes_compare(cut, run.lower) <= 0 || bytes_compare(cut, run.upper) >= 0)
            continue;
        TRY(put_range(m, &(struct range_tombstone){run.lower, cut, run.deletion}, true));
        run.lower = cut;
    }
    return put_range(m, &run, t->damaged);
}

/* Merges one new range tombstone, from pos->ck on, with the stored runs around it: all of it, or as
 * far as pos->ck says then. */
static err_t merge_range(struct merge *m, const struct range_tombstone *r,
                         struct merge_position *pos)
{
    struct taken t = {0};
    arena_init(&t.arena, 0);
    struct bytes lower = r->lower, end = r->upper;
    if (pos->has_ck && bytes_compare(buf_bytes(&pos->ck), lower) > 0)
        lower = arena_dup(&t.arena, buf_bytes(&pos->ck));
    err_t err = take_ranges(m, &t, lower, &end);
    if (err == OK && !covers(m->deletion, r->deletion))
        range_list_add(&t.runs, &t.arena, (struct range_tombstone){lower, end, r->deletion});
    for (size_t i = 0; i < t.count && err == OK; i++)
        err = level_del(m->w, &m->prefix, LEVEL_RANGE, t.lowers[i]);
    struct range_walk runs = range_walk_all(&t.runs);
    for (const struct range_tombstone *run; err == OK && (run = range_walk_next(&runs));) {
        if (covers(m->deletion, run->deletion))
            continue;
        if (is_purged(m, run->deletion))
            *m->rules->purged += RANGE_ENDS;
        else
            err = put_run(m, &t, *run);
    }
    measure_deletion(m, r->deletion, RANGE_ENDS);
    m->work++;
    pos->entries += bytes_equal(end, r->upper);
    position_set_ck(pos, end);
    free(t.lowers);
    buf_free(&t.cuts);
    arena_free(&t.arena);
    return err;
}

static err_t merge_ranges(struct merge *m, struct merge_position *pos, uint64_t work_max,
                          bool *done)
{
    *done = !m->mem || m->mem->ranges->count == 0;
    while (!*done) {
        struct range_walk w = new_ranges(m, pos);
        const struct range_tombstone *r = range_walk_next(&w);
        *done = r == NULL;
        if (*done || !merge_has_room(m->w, m->work, work_max))
            break;
        TRY(merge_range(m, r, pos));
    }
    return OK;
}

/* --- The partition -------------------------------------------------------------------------- */

static err_t merge_header(struct merge *m, struct bytes pk)
{
    struct level_header h = {.deletion = m->deletion, .pk = m->prefix.is_long ? pk : BYTES_NULL};
    if (is_purged(m, h.deletion)) {
        ++*m->rules->purged;
        h.deletion = DELETION_NONE;
    }
    if (m->header_damaged)
        return level_header_put(m->w, &m->prefix, &h, &m->header, true);
    bool empty = deletion_is_none(h.deletion);
    measure_deletion(m, h.deletion, 1);
    if (empty && m->prefix.is_long)
        TRY(level_partition_is_empty(&m->w->view, &m->prefix, &empty));
    if (empty && !m->has_header)
        return OK;
    if (m->has_header && !empty && deletion_equal(h.deletion, m->header.deletion))
        return OK;
    hash_tree_deletion(m->w->tree, LEVEL_HEADER, BYTES_NULL, m->header.deletion, BYTES_NULL, true);
    hash_tree_deletion(m->w->tree, LEVEL_HEADER, BYTES_NULL, h.deletion, BYTES_NULL, false);
    if (empty)
        return level_header_del(m->w, &m->prefix, &m->header);
    if (!deletion_is_none(h.deletion))
        note_mortal_deletion(m, h.deletion, h.pk.n);
    return level_header_put(m->w, &m->prefix, &h, m->has_header ? &m->header : NULL, false);
}

static err_t enter(struct merge *m, struct token token, struct bytes pk)
{
    m->token = token;
    TRY(hash_tree_partition(m->w->tree, token, pk));
    return merge_init(m, token, pk);
}

/* A long key is found by its header, so that comes first. */
static err_t put_long_key(struct merge *m, struct bytes pk)
{
    if (!m->prefix.is_long || m->has_header)
        return OK;
    struct level_header h = {.deletion = DELETION_NONE, .pk = pk};
    TRY(level_header_put(m->w, &m->prefix, &h, NULL, false));
    m->header = h;
    m->has_header = true;
    return OK;
}

static err_t merge_run(struct merge *m, struct token token, struct bytes pk,
                       struct merge_position *pos, uint64_t work_max, bool *done)
{
    bool phase_done = false;
    *done = false;
    TRY(enter(m, token, pk));
    if (m->rules->measures)
        m->extent = &pos->extent;
    m->covers_from_us = &pos->covers_from_us;
    if (pos->phase == MERGE_BEGIN) {
        pos->covers_from_us = INT64_MAX;
        pos->extent = (struct partition_extent){.bytes = pk.n};
        TRY(put_long_key(m, pk));
        pos->phase = MERGE_ROWS;
        pos->has_ck = false;
    }
    if (pos->phase == MERGE_ROWS) {
        TRY(merge_rows(m, pos, work_max, &phase_done));
        if (!phase_done)
            return OK;
        pos->phase = MERGE_STORED_RANGES;
        pos->has_ck = false;
    }
    if (pos->phase == MERGE_STORED_RANGES) {
        TRY(clean_ranges(m, pos, work_max, &phase_done));
        if (!phase_done)
            return OK;
        pos->phase = MERGE_NEW_RANGES;
        pos->has_ck = false;
    }
    if (pos->phase == MERGE_NEW_RANGES) {
        TRY(merge_ranges(m, pos, work_max, &phase_done));
        if (!phase_done)
            return OK;
        pos->phase = MERGE_END;
    }
    TRY(merge_static(m));
    /* The header's pk may have pointed into what this transaction has changed since. */
    if (m->prefix.is_long)
        m->header.pk = pk;
    TRY(merge_header(m, pk));
    pos->entries++;
    *done = true;
    return OK;
}

err_t merge_partition(struct level_writer *w, const struct merge_rules *rules,
                      const struct memtable_partition *p, struct merge_position *pos,
                      uint64_t work_max, uint64_t *work, uint64_t *corrupt_count, bool *done)
{
    struct merge m = {.w = w, .rules = rules, .mem = p, .work = *work, .corrupt = corrupt_count};
    err_t err = merge_run(&m, p->token, p->pk, pos, work_max, done);
    *work = m.work + 1;
    merge_free(&m);
    return err;
}

static err_t merge_copied_row(struct merge *m, const struct op *op)
{
    enum level_kind kind = op->kind == OP_ROW ? LEVEL_ROW : LEVEL_STATIC;
    struct bytes ck = op->kind == OP_ROW ? op->ck : BYTES_NULL, stored;
    struct deletion covering = m->deletion;
    bool is_new, damaged;
    m->work++;
    if (kind == LEVEL_ROW)
        TRY(covering_of(m, ck, op->body, &covering));
    TRY(stored_body(m, kind, ck, &stored, &is_new, &damaged));
    return put_body(m, kind, ck, stored, op->body, is_new, damaged, covering);
}

err_t merge_copied(struct level_writer *w, const struct merge_rules *rules,
                   const struct mutation *x, uint64_t *work, uint64_t *corrupt_count)
{
    struct merge m = {
        .w = w, .rules = rules, .is_copied = true, .work = *work, .corrupt = corrupt_count};
    struct op op = {.kind = OP_END};
    err_t err = enter(&m, x->token, x->pk);
    if (err == OK)
        err = put_long_key(&m, x->pk);
    for (struct cur c = cur_of(x->ops); err == OK && !cur_at_end(&c);) {
        err = op_next(&c, &op);
        if (err == OK && (op.kind == OP_ROW || op.kind == OP_STATIC_ROW))
            err = merge_copied_row(&m, &op);
    }
    *work = m.work + 1;
    merge_free(&m);
    return err;
}

err_t purge_find_any(const struct level_view *v, struct token token, struct bytes pk,
                     struct level_partition *out)
{
    out->prefix.is_long = false;
    err_t err = bytes_is_null(pk) ? level_partition_seek(v, token, out)
                                  : level_partition_after(v, token, pk, out);
    if (err != ERR_CORRUPT || !out->prefix.is_long)
        return err;
    out->token = token_load(out->prefix.b);
    out->pk = BYTES_NULL;
    return out->token.value < token.value ? err : OK; /* the keys may be out of order */
}

err_t purge_find_partition(const struct level_view *v, struct token token, struct bytes pk,
                           struct level_partition *out)
{
    TRY(purge_find_any(v, token, pk, out));
    while (bytes_is_null(out->pk)) {
        if (out->token.value == INT64_MAX)
            return ERR_NOT_FOUND;
        TRY(purge_find_any(v, (struct token){out->token.value + 1}, BYTES_NULL, out));
    }
    return OK;
}

err_t purge_nameless(struct level_writer *w, struct token token, uint64_t work_max, uint64_t *work)
{
    uint8_t first[8];
    struct bytes found;
    bool has_deleted = false;
    token_store(token, first);
    TRY(hash_tree_partition(w->tree, token, bytes_str("")));
    hash_tree_distrust(w->tree);
    do {
        ++*work;
        err_t err = entry_map_seek(&w->view.map, MAP_ROWS, bytes_of(first, sizeof first), &found);
        if (err != OK && err != ERR_NOT_FOUND)
            return err;
        if (err != OK || found.n < sizeof first || token_load(found.p).value != token.value)
            return has_deleted ? OK : ERR_CORRUPT;
        uint8_t key[KV_KEY_MAX];
        memcpy(key, found.p, found.n);
        TRY(entry_map_del(&w->view.map, bytes_of(key, found.n)));
        has_deleted = true;
        w->puts++;
    } while (merge_has_room(w, *work, work_max));
    return OK;
}

err_t purge_partition(struct level_writer *w, const struct merge_rules *rules,
                      const struct level_partition *p, struct merge_position *pos,
                      uint64_t work_max, uint64_t *work, bool *done)
{
    uint64_t corrupt = 0;
    struct merge m = {.w = w, .rules = rules, .mem = NULL, .work = *work, .corrupt = &corrupt};
    err_t err = merge_run(&m, p->token, p->pk, pos, work_max, done);
    *work = m.work + 1;
    merge_free(&m);
    return err;
}
