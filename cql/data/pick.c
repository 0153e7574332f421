/* See pick.h. Cells are copied as bytes: their timestamps are relative to the header's, which goes
 * with them. */
#include "cql/data/pick.h"

#include <stdlib.h>

enum {
    COUNT_BYTES = 4,
    /* Of what an outline says of a section. */
    ENTRY_BYTES = 13,
    COLUMN_AT = 4,
    RANK_AT = 8,
    PATH_END_AT = 9,
    /* A section does not begin where its key would need a longer path. */
    PATH_BYTES_MAX = 256,
    /* A section is searched cell by cell, so one of small cells ends early. */
    SECTION_CELLS_MAX = 192,
};

int cell_key_compare(const struct cell_key *a, const struct cell_key *b)
{
    if (a->column_id != b->column_id)
        return a->column_id < b->column_id ? -1 : 1;
    return a->rank != b->rank ? a->rank - b->rank : bytes_compare(a->path, b->path);
}

/* Passes a cell, and returns its key. False at the end, or if it is malformed: then c is bad. */
static inline bool take_key(struct cur *c, struct cell_key *out)
{
    if (cur_at_end(c))
        return false;
    if (cell_is_short(c)) {
        *out = (struct cell_key){c->p[0], RANK_VALUE, BYTES_NULL};
        c->p += CELL_SHORT_HEAD + c->p[3];
        return true;
    }
    struct cell_iter it = {*c, 0};
    struct cell cell;
    bool is_there = cell_next(&it, &cell);
    *c = it.cur;
    *out = (struct cell_key){cell.column_id,
                             cell.flags & CELL_COMPLEX_DELETION ? RANK_DELETION
                             : cell.flags & CELL_HAS_PATH       ? RANK_ELEMENT
                                                                : RANK_VALUE,
                             cell.path};
    return is_there;
}

static int compare_spans(const void *a, const void *b)
{
    return cell_key_compare(&((const struct cell_span *)a)->from,
                            &((const struct cell_span *)b)->from);
}

struct row_pick row_pick_of(struct cell_span *all, size_t count)
{
    size_t kept = 0;
    if (count > 1)
        qsort(all, count, sizeof *all, compare_spans);
    for (size_t i = 0; i < count; i++)
        if (kept == 0 || cell_key_compare(&all[i].to, &all[kept - 1].to) > 0)
            all[kept++] = all[i];
    return (struct row_pick){.spans = all, .count = kept};
}

err_t row_pick_like(struct bytes body, struct buf *spans, struct row_pick *out)
{
    struct row row;
    uint64_t column = UINT64_MAX;
    TRY(row_decode(body, &row));
    struct cur c = cur_of(row.cells);
    spans->n = 0;
    for (struct cell_key key; take_key(&c, &key); column = key.column_id) {
        struct cell_span deletion = span_of_deletion(key.column_id), own = {key, key};
        if (key.column_id != column)
            buf_put(spans, &deletion, sizeof deletion);
        buf_put(spans, &own, sizeof own);
    }
    *out = (struct row_pick){.spans = (const void *)spans->p,
                             .count = spans->n / sizeof(struct cell_span)};
    return cur_ok(&c) ? OK : ERR_CORRUPT;
}

/* --- Outlines --------------------------------------------------------------------------------- */

/* Returns a short key that is above `before`, and not above `key`. */
static struct cell_key key_between(const struct cell_key *before, struct cell_key key)
{
    size_t n = 0;
    if (before->column_id == key.column_id && before->rank == key.rank) {
        while (n < before->path.n && before->path.p[n] == key.path.p[n])
            n++;
        n++;
    }
    key.path.n = n;
    return key;
}

/* Begins a section. Its end is told when the next one begins. */
static void put_entry(struct buf *out, struct buf *paths, const struct cell_key *key)
{
    buf_put_bytes(paths, key->path);
    buf_be32(out, 0);
    buf_be32(out, key->column_id);
    buf_u8(out, key->rank);
    buf_be32(out, (uint32_t)paths->n);
}

static void end_entry(struct buf *out, size_t end)
{
    store_be32(out->p + out->n - ENTRY_BYTES, (uint32_t)end);
}

bool row_outline(struct bytes body, size_t section_bytes, struct buf *out)
{
    struct row row;
    if (body.n > UINT32_MAX || row_decode(body, &row) != OK)
        return false;
    struct buf paths = {0};
    struct cur c = cur_of(row.cells);
    struct cell_key before = {0}, key;
    size_t start = out->n;
    buf_be32(out, 0);
    put_entry(out, &paths, &before);
    /* Where the section in hand begins; NULL: it is the header's. */
    const uint8_t *begin = NULL;
    size_t cells = 0;
    for (const uint8_t *at = c.p; take_key(&c, &key); at = c.p, before = key) {
        c.bad = begin && cell_key_compare(&before, &key) >= 0;
        if (c.bad)
            break;
        if (begin && (size_t)(c.p - begin) <= section_bytes && ++cells < SECTION_CELLS_MAX)
            continue;
        struct cell_key between = key;
        between.path.n = 0;
        if (begin)
            between = key_between(&before, key);
        if (between.path.n > PATH_BYTES_MAX)
            continue;
        end_entry(out, (size_t)(at - body.p));
        put_entry(out, &paths, &between);
        begin = at;
        cells = 0;
    }
    end_entry(out, body.n);
    store_be32(out->p + start, (uint32_t)((out->n - start) / ENTRY_BYTES));
    buf_put_bytes(out, buf_bytes(&paths));
    buf_free(&paths);
    if (!cur_ok(&c))
        out->n = start;
    return cur_ok(&c);
}

static const uint8_t *entry_at(struct bytes outline, size_t index)
{
    return outline.p + COUNT_BYTES + index * ENTRY_BYTES;
}

size_t outline_end(struct bytes outline, size_t index)
{
    return load_be32(entry_at(outline, index));
}

size_t outline_count(struct bytes outline, size_t n)
{
    size_t count = outline.n < COUNT_BYTES ? 0 : load_be32(outline.p);
    bool fits = count > 0 && count <= (outline.n - COUNT_BYTES) / ENTRY_BYTES;
    return fits && outline_end(outline, count - 1) == n ? count : 0;
}

/* Of a section other than the first. A path that is not within the outline is taken as empty. */
static struct cell_key key_of(struct bytes outline, size_t index)
{
    const uint8_t *e = entry_at(outline, index);
    struct bytes paths = bytes_skip(outline, COUNT_BYTES + load_be32(outline.p) * ENTRY_BYTES);
    size_t begin = load_be32(e - ENTRY_BYTES + PATH_END_AT), end = load_be32(e + PATH_END_AT);
    return (struct cell_key){load_be32(e + COLUMN_AT), e[RANK_AT],
                             begin < end && end <= paths.n ? bytes_of(paths.p + begin, end - begin)
                                                           : BYTES_NULL};
}

/* Returns the section that has the key, if any has. */
static size_t section_of(struct bytes outline, const struct cell_key *key)
{
    size_t low = 1, high = load_be32(outline.p);
    while (low < high) {
        size_t middle = (low + high) / 2;
        struct cell_key there = key_of(outline, middle);
        if (cell_key_compare(&there, key) <= 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low - 1;
}

size_t outline_bytes_of(struct bytes outline, const struct row_pick *p)
{
    size_t bytes = 0;
    for (const struct cell_span *s = p->spans; s < p->spans + p->count; s++) {
        size_t first = section_of(outline, &s->from);
        size_t end = outline_end(outline, section_of(outline, &s->to));
        size_t begin = first ? outline_end(outline, first - 1) : 0;
        bytes += end > begin ? end - begin : 0;
    }
    return bytes;
}

/* --- Picking ---------------------------------------------------------------------------------- */

/* What is still wanted. */
struct picking {
    const struct cell_span *span, *end;
    size_t cells_left;
};

static struct picking picking_of(const struct row_pick *p)
{
    return (struct picking){p->spans, p->count ? p->spans + p->count : p->spans,
                            p->cells_max ? p->cells_max : SIZE_MAX};
}

static bool wants_more(const struct picking *x)
{
    return x->span != x->end && x->cells_left > 0;
}

/* Forgets the spans that end before a key. False if none is left. */
static bool pass_spans(struct picking *x, const struct cell_key *key)
{
    while (x->span != x->end && cell_key_compare(&x->span->to, key) < 0)
        x->span++;
    return x->span != x->end;
}

/* behind: NULL, or a key above all of these cells. The rest is skipped when no span begins below
 * it. */
static err_t pick_cells(struct picking *x, struct bytes cells, const struct cell_key *behind,
                        struct buf *out)
{
    struct cur c = cur_of(cells);
    struct cell_key key;
    for (const uint8_t *at = c.p; wants_more(x) && take_key(&c, &key); at = c.p) {
        const struct cell_span *span = x->span;
        if (key.column_id < span->from.column_id || cell_key_compare(&key, &span->from) < 0)
            continue;
        if (!pass_spans(x, &key))
            break;
        if (x->span != span && cell_key_compare(&key, &x->span->from) < 0) {
            if (behind && cell_key_compare(&x->span->from, behind) >= 0)
                break;
            continue;
        }
        buf_put(out, at, (size_t)(c.p - at));
        x->cells_left--;
    }
    return cur_ok(&c) ? OK : ERR_CORRUPT;
}

err_t row_pick(struct bytes body, const struct row_pick *p, struct buf *out)
{
    struct picking x = picking_of(p);
    struct row row;
    TRY(row_decode(body, &row));
    buf_put(out, body.p, body.n - row.cells.n);
    return pick_cells(&x, row.cells, NULL, out);
}

static err_t get_section(const struct sections *s, size_t index, struct bytes *out)
{
    size_t begin = index ? outline_end(s->outline, index - 1) : 0;
    size_t end = outline_end(s->outline, index);
    if (begin > end || end > outline_end(s->outline, load_be32(s->outline.p) - 1))
        return ERR_CORRUPT;
    return s->get(s->ctx, index, begin, end, out);
}

/* True if all that a section other than the first can have is in a span. */
static bool is_within(struct bytes outline, size_t index, const struct cell_span *span)
{
    if (index + 1 == load_be32(outline.p))
        return false;
    struct cell_key own = key_of(outline, index), next = key_of(outline, index + 1);
    return cell_key_compare(&span->from, &own) <= 0 && cell_key_compare(&next, &span->to) <= 0;
}

err_t row_pick_sections(const struct sections *s, const struct row_pick *p, struct buf *out)
{
    struct picking x = picking_of(p);
    struct bytes section;
    TRY(get_section(s, 0, &section));
    buf_put_bytes(out, section);
    for (size_t next = 1, count = load_be32(s->outline.p); next < count && wants_more(&x);) {
        struct cell_key first = key_of(s->outline, next);
        if (!pass_spans(&x, &first))
            break;
        size_t index =
            cell_key_compare(&x.span->from, &first) > 0 ? section_of(s->outline, &x.span->from) : 0;
        next = index > next ? index : next;
        TRY(get_section(s, next++, &section));
        struct cell_key behind = next < count ? key_of(s->outline, next) : first;
        if (p->cells_max == 0 && is_within(s->outline, next - 1, x.span))
            buf_put_bytes(out, section);
        else
            TRY(pick_cells(&x, section, next < count ? &behind : NULL, out));
    }
    return OK;
}
