/* See sample.h. Tokens are hashes, so partitions at evenly spaced ones are as good as drawn by lot,
 * and how close some lie tells how many there are. */
#include "storage/sample.h"

#include "storage/level/entry_scan.h"
#include "storage/store_priv.h"

enum { PARTITIONS_WALKED = 64 };

static const uint8_t top[1] = {0xFF}; /* behind all clustering keys */

struct sampling {
    const struct table *table;
    const struct store *store;
    const struct sample_options *options;
    struct table_sample *out;
    uint64_t entries; /* looked at */
};

static void count_deletion(struct sampling *x, int64_t deletion_s, int64_t horizon_s)
{
    x->out->tombstones_droppable += deletion_s <= horizon_s;
}

/* Cells of a body; a row marker or deletion is none, as in Cassandra. horizon_s: INT64_MIN when
 * nobody asks. */
static uint64_t count_cells(struct sampling *x, struct bytes body, int64_t horizon_s)
{
    struct row row;
    struct cell cell;
    uint64_t cells = 0;
    if (row_decode(body, &row) != OK)
        return 0;
    if (row.deletion.timestamp != TIMESTAMP_NONE)
        count_deletion(x, row.deletion.local_deletion_s, horizon_s);
    for (struct cell_iter it = row_cells(&row); cell_next(&it, &cell); cells++)
        if (!cell_is_live(&cell, x->options->now_s))
            count_deletion(
                x, bucket_deletion_s(cell.local_deletion_s, cell.ttl, table_buckets(x->table)),
                horizon_s);
    return cells;
}

static void add_entry(struct sampling *x, const struct scan_entry *e, struct sample_partition *p)
{
    int64_t horizon_s = x->store->horizons
                            ? horizon_for_purge(x->store->horizons, x->table, e->token,
                                                x->options->now_s, x->options->now_s)
                            : INT64_MIN;
    x->entries++;
    p->bytes += e->ck.n + e->payload.n;
    if (e->state != SCAN_GOOD)
        return;
    if (e->kind == LEVEL_ROW || e->kind == LEVEL_STATIC) {
        uint64_t cells = count_cells(x, e->payload, horizon_s);
        p->cells += cells;
        x->out->cells += cells;
    }
}

/* The partitions of (after, to], as many and as far as that: the last one may lack what comes
 * behind entries_max; *cut then. */
static err_t sample_partitions(struct sampling *x, const struct level_view *v, struct token after,
                               uint64_t entries_max, uint32_t partitions_max, bool *cut)
{
    struct entry_scan scan = {0};
    struct scan_entry e;
    struct table_sample *out = x->out;
    uint32_t last = out->count + partitions_max;
    uint64_t stop = x->entries + entries_max;
    err_t err;
    *cut = false;
    entry_scan_begin(&scan, v, after, TOKEN_MAX);
    while ((err = entry_scan_next(&scan, &e)) == OK) {
        if (e.new_partition && out->count == last)
            break;
        if (e.new_partition)
            out->list[out->count++] = (struct sample_partition){.bytes = sizeof e.token + e.pk.n};
        if ((*cut = x->entries == stop))
            break;
        if (out->count)
            add_entry(x, &e, &out->list[out->count - 1]);
    }
    entry_scan_end(&scan);
    return err == ERR_NOT_FOUND ? OK : err;
}

/* n partitions lie in (after, last]: so many then in (after, to]. */
static uint64_t extrapolate(uint64_t n, const struct token_owner *o, struct token after,
                            struct token last, struct token to)
{
    double walked = token_owned(o, after, last);
    return walked > 0 ? (uint64_t)((double)n * token_owned(o, after, to) / walked) : n;
}

/* In (after, to]. Exact when there are few; else by how close the first ones lie. */
static err_t count_partitions(const struct level_view *v, const struct token_owner *o,
                              struct token after, struct token to, uint64_t *out)
{
    struct level_partition p = {.token = after};
    uint64_t n = 0;
    err_t err = OK;
    *out = 0;
    while (err == OK && n < PARTITIONS_WALKED && p.token.value < to.value) {
        err = level_partition_seek(v, (struct token){p.token.value + 1}, &p);
        if (err == OK && p.token.value > to.value)
            break;
        n += err == OK;
    }
    if (err != OK && err != ERR_NOT_FOUND)
        return err;
    *out = n < PARTITIONS_WALKED ? n : extrapolate(n, o, after, p.token, to);
    return OK;
}

static uint64_t count_in_memory(const struct memtable *m, const struct table *t,
                                const struct token_owner *o, struct token after, struct token to)
{
    struct memtable_table x;
    struct memtable_cursor c;
    struct memtable_partition p = {.token = after};
    uint64_t n = 0;
    if (m == NULL || after.value >= to.value || !memtable_table_find(m, t->slot, &x) ||
        x.incarnation != t->incarnation)
        return 0;
    memtable_seek(m, t->slot, (struct token){after.value + 1}, &c);
    while (n < PARTITIONS_WALKED && memtable_next(&c, &p) && p.token.value <= to.value)
        n++;
    return n < PARTITIONS_WALKED ? n : extrapolate(n, o, after, p.token, to);
}

err_t store_count_partitions(struct store *s, const struct table *t,
                             const struct token_owner *owner, struct token after, struct token to,
                             uint64_t *out)
{
    struct level_view view;
    bool has_level;
    *out = 0;
    TRY(store_level_view(s, t, &view, &has_level));
    view.map.passes_holes = true;
    err_t err = has_level ? count_partitions(&view, owner, after, to, out) : OK;
    if (s->has_writer || err != OK)
        store_reader_reset(s);
    *out += count_in_memory(s->active, t, owner, after, to) +
            count_in_memory(s->frozen, t, owner, after, to);
    return err;
}

static err_t sample_level(struct sampling *x, const struct level_view *v)
{
    const struct sample_options *o = x->options;
    struct table_sample *out = x->out;
    const struct level_table *t = v->table;
    uint64_t entries = t->rows + t->statics + t->deletions + t->ranges, partitions = t->rows;
    bool cut;
    out->disk_bytes = kv_slot_bytes(v->map.txn, t->kv_slot);
    if (x->table->ck_count)
        TRY(count_partitions(v, &o->owner, TOKEN_MIN, TOKEN_MAX, &partitions));
    out->partitions = partitions;
    if (partitions <= o->partitions_max && entries <= o->entries_max)
        return sample_partitions(x, v, TOKEN_MIN, o->entries_max, o->partitions_max, &cut);
    for (uint32_t i = 0; i < o->partitions_max && x->entries < o->entries_max; i++) {
        int64_t at = (int64_t)((uint64_t)INT64_MIN + UINT64_MAX / o->partitions_max * i);
        uint32_t before = out->count;
        TRY(sample_partitions(x, v, (struct token){at}, o->entries_max / 4, 1, &cut));
        if (!cut || out->count == before)
            continue;
        /* Too large to be read: as large as they are on average, if that is more. */
        struct sample_partition *p = &out->list[before];
        uint64_t bytes = out->disk_bytes / (partitions + 1),
                 cells = entries * out->cells / x->entries / (partitions + 1);
        p->bytes = bytes > p->bytes ? bytes : p->bytes;
        p->cells = cells > p->cells ? cells : p->cells;
    }
    return OK;
}

static void sample_row(struct sampling *x, struct memtable_row *row, uint64_t *bytes,
                       uint64_t *cells)
{
    struct body_scratch scratch = {0};
    if (memtable_row_whole(row, &scratch) == OK) {
        *bytes += row->ck.n + row->body.n;
        *cells += count_cells(x, row->body, INT64_MIN);
    }
    body_scratch_free(&scratch);
}

/* The first partitions tell of all. */
static void sample_memtable(struct sampling *x, const struct memtable *m)
{
    struct memtable_table t;
    struct memtable_cursor c;
    struct memtable_partition p;
    uint64_t partitions = 0, rows = 0, cells = 0, bytes = 0;
    if (m == NULL || !memtable_table_find(m, x->table->slot, &t) ||
        t.incarnation != x->table->incarnation)
        return;
    memtable_seek(m, x->table->slot, TOKEN_MIN, &c);
    while (partitions < x->options->partitions_max && rows < x->options->entries_max &&
           memtable_next(&c, &p)) {
        struct memtable_rows it;
        struct memtable_row row;
        partitions++;
        bytes += p.pk.n;
        if (memtable_static_row(&p, &row))
            sample_row(x, &row, &bytes, &cells);
        memtable_rows_begin(&p, bytes_of("", 0), bytes_of(top, 1), false, &it);
        for (; rows < x->options->entries_max && memtable_rows_next(&it, &row); rows++)
            sample_row(x, &row, &bytes, &cells);
    }
    if (partitions == 0)
        return;
    x->out->partitions += t.partitions_count;
    x->out->memtable_cells += cells * t.partitions_count / partitions;
    x->out->memtable_bytes += bytes * t.partitions_count / partitions;
}

uint64_t store_table_bytes(struct store *s, const struct table *t)
{
    struct level_view view;
    bool has_level;
    if (store_level_view(s, t, &view, &has_level) != OK || !has_level)
        return 0;
    uint64_t bytes = kv_slot_bytes(view.map.txn, view.table->kv_slot);
    if (s->has_writer)
        store_reader_reset(s);
    return bytes + store_run_stats(s, t).bytes;
}

/* The level's partitions stand for those of the runs too. These are taken as new, unless the
 * table has wide partitions, to which runs mostly add. */
static void add_runs(const struct store *s, const struct table *t, struct table_sample *out)
{
    const struct run_list *l = catalogue_runs(&s->tables, t);
    uint64_t rows = l ? catalogue_record(&s->tables, t)->rows : 0;
    bool is_wide = rows > 2 * out->partitions;
    for (size_t i = 0; l && i < l->count; i++) {
        const struct run *r = &l->runs[i];
        out->disk_bytes += r->identity.bytes;
        out->partitions += is_wide ? 0 : run_live_part(r, r->partitions);
    }
}

void store_sample_memtables(const struct store *s, const struct table *t,
                            const struct sample_options *o, struct table_sample *out)
{
    struct sampling x = {.table = t, .store = s, .options = o, .out = out};
    sample_memtable(&x, s->active);
    sample_memtable(&x, s->frozen);
}

err_t store_sample(struct store *s, const struct table *t, const struct sample_options *o,
                   struct arena *a, struct table_sample *out)
{
    struct sampling x = {.table = t, .store = s, .options = o, .out = out};
    struct level_view view;
    bool has_level;
    *out =
        (struct table_sample){.list = arena_array(a, struct sample_partition, o->partitions_max)};
    TRY(store_level_view(s, t, &view, &has_level));
    view.map.passes_holes = true;
    err_t err = has_level ? sample_level(&x, &view) : OK;
    if (s->has_writer || err != OK)
        store_reader_reset(s);
    TRY(err);
    add_runs(s, t, out);
    store_sample_memtables(s, t, o, out);
    return OK;
}
