/* See read_row.h. */
#include "storage/read_row.h"

enum {
    /* Of a row with fewer bytes in each source all cells are merged. */
    WIDE_BYTES = 256,
    /* So many first cells are looked at for one that lives. */
    FIRST_CELLS = 8,
    KEPT_BYTES_MAX = 4 << 20,
};

void read_scratch_free(struct read_scratch *s)
{
    struct buf *const all[] = {&s->merged, &s->other, &s->cleaned, &s->ops, &s->ranges, &s->path};
    for (size_t i = 0; i < sizeof all / sizeof *all; i++)
        buf_free(all[i]);
    for (size_t i = 0; i < SOURCES_MAX; i++)
        body_scratch_free(&s->of_sources[i]);
}

void read_scratch_trim(struct read_scratch *s)
{
    size_t bytes = s->merged.cap + s->other.cap + s->cleaned.cap;
    for (size_t i = 0; i < SOURCES_MAX; i++)
        bytes += body_scratch_bytes(&s->of_sources[i]);
    if (bytes > KEPT_BYTES_MAX)
        read_scratch_free(s);
}

/* row_filter.keep of a reader: a row does not live by cells of a column that the table lacks
 * now. */
static bool shows_cell(const void *table, uint32_t column_id, int64_t timestamp)
{
    const struct column *c = table_column_by_id(table, column_id);
    return c && timestamp > c->dropped_us;
}

err_t read_row_merge(struct row_reader *r, const struct bytes *bodies, size_t count,
                     struct deletion covering, struct bytes *out)
{
    const struct read_command *cmd = r->cmd;
    struct read_scratch *s = r->scratch;
    struct bytes body = bodies[0];
    bool empty = body.n == 0, has_dropped = cmd->table->dropped_count > 0;
    r->dead = r->lapsed = 0;
    *out = BYTES_NULL;
    if (count > 1 || !deletion_is_none(covering)) {
        s->merged.n = 0;
        TRY(row_merge(body, count > 1 ? bodies[1] : BYTES_NULL, covering, &s->merged, &empty));
        body = buf_bytes(&s->merged);
    }
    for (size_t i = 2; i < count; i++) {
        struct buf *to = i % 2 ? &s->merged : &s->other;
        to->n = 0;
        TRY(row_merge(bodies[i], body, covering, to, &empty));
        body = buf_bytes(to);
    }
    if (!empty && (has_dropped || !cmd->with_tombstones) && !read_row_passes(cmd, &body)) {
        struct row_filter f = {.now_s = cmd->now_s,
                               .horizon_s = INT64_MIN,
                               .buckets = table_buckets(cmd->table),
                               .live_only = !cmd->with_tombstones,
                               .dropped = &r->dead,
                               .lapsed = &r->lapsed,
                               .lapsed_s = read_lapsed_s(cmd),
                               .keep = has_dropped ? shows_cell : NULL,
                               .ctx = cmd->table};
        s->cleaned.n = 0;
        TRY(row_clean(body, &f, &s->cleaned, &empty));
        body = buf_bytes(&s->cleaned);
    }
    if (!empty)
        *out = body;
    return OK;
}

/* A row, and what covers it. */
struct row_place {
    struct source *const *having;
    size_t count;
    struct deletion covering;
};

static err_t read_picked(struct row_reader *r, const struct row_place *at,
                         const struct row_pick *pick, struct bytes *out)
{
    struct bytes bodies[SOURCES_MAX];
    bodies[0] = BYTES_NULL;
    for (size_t i = 0; i < at->count; i++)
        TRY(source_body(at->having[i], pick, &bodies[i]));
    return read_row_merge(r, bodies, at->count, at->covering, out);
}

/* Reads one cell by which the row lives, if there is such among the first ones. Each source has its
 * own first cells, so what seems to live among them is asked for again, of all. */
static err_t read_any_cell(struct row_reader *r, const struct row_place *at, struct bytes *out)
{
    struct cell_span spans[2] = {{span_of_column(0).from, span_of_column(UINT32_MAX).to}};
    struct row row;
    struct cell cell;
    TRY(read_picked(r, at, &(struct row_pick){spans, 1, FIRST_CELLS}, out));
    if (bytes_is_null(*out))
        return OK;
    TRY(row_decode(*out, &row));
    struct cell_iter cells = row_cells(&row);
    if (!cell_next(&cells, &cell))
        return ERR_CORRUPT;
    struct buf *path = &r->scratch->path;
    path->n = 0;
    buf_put_bytes(path, cell.path);
    spans[0] = span_of_deletion(cell.column_id);
    spans[1] = cell.flags & CELL_HAS_PATH
                   ? span_of_elements(cell.column_id, buf_bytes(path), buf_bytes(path))
                   : span_of_column(cell.column_id);
    return read_picked(r, at, &(struct row_pick){spans, 2, 0}, out);
}

/* Whatever the row's size is, and wherever its cells lie: see shares_pick. */
static err_t read_to_compare(struct row_reader *r, const struct row_place *at, struct bytes *out)
{
    bool lives = false;
    TRY(read_picked(r, at, r->cmd->projection.pick, out));
    if (!bytes_is_null(*out))
        TRY(row_is_live(*out, r->cmd->now_s, &lives));
    return lives ? OK : read_picked(r, at, NULL, out);
}

err_t read_row(struct row_reader *r, struct source *const *having, size_t count,
               struct deletion covering, struct bytes *out)
{
    const struct row_place at = {having, count, covering};
    const struct row_pick *pick = r->cmd->with_tombstones ? NULL : r->cmd->projection.pick;
    bool is_wide = false;
    for (size_t i = 0; i < count; i++) {
        r->met_large |= source_row_is_large(having[i]);
        is_wide |= source_row_is_large(having[i]) || having[i]->row.body.n >= WIDE_BYTES;
    }
    if (r->cmd->shares_pick && r->cmd->with_tombstones)
        return read_to_compare(r, &at, out);
    if (!is_wide || pick == NULL || (count == 1 && source_is_cheaper_whole(having[0], pick)))
        return read_picked(r, &at, NULL, out);
    TRY(read_picked(r, &at, pick, out));
    uint64_t dead = r->dead, lapsed = r->lapsed;
    if (bytes_is_null(*out))
        TRY(read_any_cell(r, &at, out));
    r->dead = dead;
    r->lapsed = lapsed;
    return bytes_is_null(*out) ? read_picked(r, &at, NULL, out) : OK;
}
