/* See entries.h. */
#include "storage/index/entries.h"

enum { VERSION_BYTES_MAX = 64 };

#define PARTITION_KEY bytes_str("")

struct version {
    enum entry_kind kind;
    int64_t stamp;
};

/* A deletion's local time, which means nothing for an entry, tells the two dead kinds apart. */
static struct bytes version_encode(struct version v, uint8_t space[VERSION_BYTES_MAX])
{
    struct buf body = {.p = space, .cap = VERSION_BYTES_MAX};
    struct row_builder b;
    if (v.kind == ENTRY_LIVE)
        row_begin(&b, &body, v.stamp, (struct liveness){v.stamp, 0, LOCAL_DELETION_NEVER, NULL},
                  DELETION_NONE);
    else
        row_begin(&b, &body, v.stamp, LIVENESS_NONE,
                  (struct deletion){v.stamp, v.kind == ENTRY_DEAD_IN_MEMORY});
    return buf_bytes(&body);
}

static err_t version_decode(struct bytes body, struct version *out)
{
    struct row row;
    TRY(row_decode(body, &row));
    if (row.marker.timestamp > row.deletion.timestamp)
        *out = (struct version){ENTRY_LIVE, row.marker.timestamp};
    else
        *out = (struct version){row.deletion.local_deletion_s ? ENTRY_DEAD_IN_MEMORY : ENTRY_DEAD,
                                row.deletion.timestamp};
    return OK;
}

/* --- In memory -------------------------------------------------------------------------------- */

void entries_put(struct buf *ops, struct bytes entry, enum entry_kind kind, int64_t stamp)
{
    uint8_t space[VERSION_BYTES_MAX];
    op_put_row(ops, entry, version_encode((struct version){kind, stamp}, space));
}

size_t entries_put_row(struct buf *ops, const struct index *x, struct token token, struct bytes pk,
                       const struct op *row, int64_t stamp, struct arena *scratch)
{
    bool is_static = row->kind == OP_STATIC_ROW;
    struct bytes ck = is_static ? bytes_str("") : row->ck;
    struct buf entry = buf_in(scratch);
    struct terms terms;
    if (terms_of_row(x->entries->base, x, pk, is_static, ck, row->body, scratch, &terms) != OK)
        terms.count = 0;
    for (size_t i = 0; i < terms.count; i++) {
        entry.n = 0;
        entry_put(&entry, x, terms.items[i], token, pk, ck);
        entries_put(ops, buf_bytes(&entry), ENTRY_LIVE, stamp);
    }
    arena_reset(scratch);
    return terms.count;
}

void entries_apply(struct memtable *m, const struct table *entries, struct bytes ops)
{
    struct mutation w = {.table_id = entries->id,
                         .incarnation = entries->incarnation,
                         .token = TOKEN_MIN,
                         .pk = PARTITION_KEY,
                         .ops = ops};
    ensure(ops.n == 0 || memtable_apply(m, entries, &w, 0) == OK);
}

/* --- On disk ---------------------------------------------------------------------------------- */

static void set_behind(struct buf *position, struct bytes entry)
{
    position->n = 0;
    buf_put_bytes(position, entry);
    buf_u8(position, 0);
}

/* A damaged entry stays as it is. A search that meets it has the index rebuilt. */
static err_t merge_entry(struct level_writer *w, const struct level_prefix *prefix, bool is_run,
                         const struct memtable_row *row)
{
    uint8_t space[VERSION_BYTES_MAX];
    struct version added, stored;
    struct bytes payload;
    TRY(version_decode(row->body, &added));
    if (added.kind == ENTRY_DEAD_IN_MEMORY)
        return OK;
    err_t err = is_run ? ERR_NOT_FOUND : level_get(&w->view, prefix, LEVEL_ROW, row->ck, &payload);
    if (err == OK)
        err = version_decode(payload, &stored);
    bool is_new = err == ERR_NOT_FOUND;
    if (err != OK && !is_new)
        return err == ERR_CORRUPT ? OK : err;
    if (added.kind == ENTRY_DEAD && !is_run)
        return is_new || stored.stamp > added.stamp ? OK : level_del(w, prefix, LEVEL_ROW, row->ck);
    if (!is_new && stored.stamp >= added.stamp)
        return OK;
    return level_put(w, prefix, LEVEL_ROW, row->ck, version_encode(added, space), is_new, false);
}

err_t entries_merge(struct level_writer *w, const struct merge_watch *watch,
                    const struct memtable_partition *p, struct merge_position *pos,
                    uint64_t work_max, uint64_t *work, bool *done)
{
    struct level_prefix prefix;
    struct memtable_rows rows;
    struct memtable_row row;
    TRY(level_prefix_find(&w->view, TOKEN_MIN, PARTITION_KEY, &prefix, NULL));
    memtable_rows_begin(p, pos->phase == MERGE_BEGIN ? slice_all.lower : buf_bytes(&pos->ck),
                        slice_all.upper, false, &rows);
    pos->extent = (struct partition_extent){0};
    while (!(*done = !memtable_rows_next(&rows, &row))) {
        TRY(merge_entry(w, &prefix, watch->adds_entry != NULL, &row));
        if (watch->adds_entry)
            watch->adds_entry(watch->ctx, row.ck);
        pos->entries++;
        *work += 1 + row.ck.n / WORK_BYTES;
        if (!merge_has_room(w, *work, work_max)) {
            pos->phase = MERGE_ROWS;
            set_behind(&pos->ck, row.ck);
            break;
        }
    }
    return OK;
}

/* Advances *from behind the next entry whose stamp is lower, or as far as the work allows.
 * ERR_NOT_FOUND: the index ends before such an entry. */
static err_t pass_current(struct level_writer *w, const struct level_prefix *prefix, int64_t stamp,
                          struct buf *from, uint64_t work_max, uint64_t *work, bool *found)
{
    struct level_iter it = {0};
    struct level_entry e;
    struct version v;
    err_t err;
    level_iter_begin(&it, &w->view, MAP_ROWS, prefix, LEVEL_ROW,
                     from->n ? buf_bytes(from) : slice_all.lower, slice_all.upper, false, NULL);
    while ((err = level_iter_next(&it, &e)) == OK && (err = version_decode(e.payload, &v)) == OK) {
        *work += 1 + e.ck.n / WORK_BYTES;
        *found = v.stamp < stamp;
        if (*found || *work >= work_max) {
            set_behind(from, e.ck);
            break;
        }
    }
    level_iter_end(&it);
    return err;
}

err_t entries_purge(struct level_writer *w, int64_t stamp, struct buf *from, uint64_t work_max,
                    uint64_t *work, bool *done)
{
    struct level_prefix prefix;
    TRY(level_prefix_find(&w->view, TOKEN_MIN, PARTITION_KEY, &prefix, NULL));
    kv_cursor_walks(w->view.map.kv);
    do {
        bool found = false;
        err_t err = pass_current(w, &prefix, stamp, from, work_max, work, &found);
        if ((*done = err == ERR_NOT_FOUND))
            return OK;
        TRY(err);
        if (found)
            TRY(level_del(w, &prefix, LEVEL_ROW, bytes_of(from->p, from->n - 1)));
    } while (merge_has_room(w, *work, work_max));
    return OK;
}

/* --- Bloom filters ---------------------------------------------------------------------------- */

struct token entries_filter_key(const struct index *x, struct bytes entry)
{
    return token_of_key(bytes_of(entry.p, term_bytes(x->entries->base, x, entry)));
}

struct bytes entries_term_of_read(const struct read_command *cmd)
{
    if (cmd->slices_count == 0)
        return BYTES_NULL;
    struct bytes term = cmd->slices[0].lower;
    term.n = term_bytes(cmd->table->base, index_of_entries(cmd->table), term);
    return bytes_starts_with(cmd->slices[cmd->slices_count - 1].upper, term) ? term : BYTES_NULL;
}
