/* One row of a file as a body of cql/data/row.h. The file has its columns by name, simple ones
 * first, and a body by id: the cells of each column are made as they come, and the columns put in
 * order at the end. */
#include "cql/sstable/piece_priv.h"

#include "cql/base/order.h"
#include "cql/data/bucket.h"
#include "cql/data/counter.h"
#include "cql/sstable/counters.h"
#include "cql/types/key_form.h"

#include <stdlib.h>

/* The flags of a cell in a file. */
enum {
    IS_DELETED = 0x01,
    EXPIRES = 0x02,
    IS_EMPTY = 0x04,
    HAS_ROWS_TIMESTAMP = 0x08,
    HAS_ROWS_TTL = 0x10,
};
/* Of fewer columns a row tells by a bit each which are missing. */
enum { BITMAP_COLUMNS = 64 };
/* A row's form that is longer than SHORT_FORM_BYTES stands only in its first cells (row.h). */
enum { SHORT_FORM_BYTES = 16, LONG_FORMS_BYTES = 128 << 10 };

/* The TTL of a row marker that is dead: in Cassandra's files, and in ScyllaDB's. */
#define DEAD_TTL        ((uint32_t)INT32_MAX)
#define DEAD_TTL_SCYLLA UINT32_MAX
/* The second, in the year 2106, by which Cassandra 5.0 replaces a time that has overflowed. */
#define OVERFLOWED_S ((int64_t)UINT32_MAX - 1)

/* The cells of one column in x->cells. */
struct span {
    uint32_t column_id, at, n;
};

struct row_reading {
    struct conversion *x;
    struct cur in;
    uint8_t flags;
    /* As the file has it. */
    struct liveness marker;
    struct deletion deletion;
    /* The base timestamp is the marker's, or else that of the first cell. */
    struct row_builder cells;
    bool is_in_order;
};

/* --- Times ------------------------------------------------------------------------------------ */

static int64_t read_timestamp(const struct conversion *x, struct cur *c)
{
    return (int64_t)(layout_vint(c) + (uint64_t)x->layout.least_timestamp);
}

/* Before version oa, a time is signed, and Cassandra before 3.0.16 and 3.11.2 let an expiry after
 * January 2038 overflow (CASSANDRA-14092). Such a time is negative, or else it comes from a writer
 * that counts beyond 32 bits, and is valid. */
static int64_t read_seconds(const struct conversion *x, struct cur *c)
{
    uint32_t delta = (uint32_t)layout_vint(c), least = x->layout.least_deletion_s;
    uint32_t seconds = delta + least;
    bool is_negative = seconds > INT32_MAX && (int64_t)(int32_t)delta + (int32_t)least < 0;
    return is_negative && !x->layout.has_unsigned_times ? OVERFLOWED_S : seconds;
}

static int32_t read_ttl(const struct conversion *x, struct cur *c)
{
    uint32_t ttl = (uint32_t)(layout_vint(c) + x->layout.least_ttl_s);
    c->bad |= ttl == 0 || ttl > INT32_MAX;
    return (int32_t)(ttl & INT32_MAX);
}

/* Reads the TTL of a row marker, and the time at which it expires. */
static void read_expiry(const struct conversion *x, struct cur *c, struct liveness *out)
{
    uint32_t ttl = (uint32_t)(layout_vint(c) + x->layout.least_ttl_s);
    bool is_dead = ttl == DEAD_TTL || ttl == DEAD_TTL_SCYLLA;
    c->bad |= ttl == 0 || (ttl > INT32_MAX && !is_dead);
    out->ttl = (int32_t)(ttl & INT32_MAX);
    out->local_deletion_s = read_seconds(x, c);
    if (is_dead && out->local_deletion_s > wall_s(x->to->now))
        out->local_deletion_s = wall_s(x->to->now);
}

struct deletion conversion_deletion(const struct conversion *x, struct deletion d)
{
    if (deletion_is_none(d))
        return DELETION_NONE;
    if (d.local_deletion_s < x->least_deletion_s)
        d.local_deletion_s = x->least_deletion_s;
    return d;
}

struct deletion conversion_read_deletion(const struct conversion *x, struct cur *c)
{
    struct deletion d = {.timestamp = read_timestamp(x, c)};
    d.local_deletion_s = read_seconds(x, c);
    return conversion_deletion(x, d);
}

/* True if what expires at that second has done so, and could be purged too soon. It deletes older
 * values, as a tombstone does. */
static bool is_long_expired(const struct conversion *x, int64_t seconds)
{
    return seconds < x->least_deletion_s && seconds <= wall_s(x->to->now);
}

/* Checks the TTL of an atom that is no tombstone, and renews it as a deletion is renewed. */
static err_t take_ttl(struct conversion *x, int64_t expiry_s, int32_t *ttl_s)
{
    const struct table *t = x->to->table;
    err_t err = table_check_loaded(t, *ttl_s, expiry_s, wall_s(x->to->now), x->fail);
    x->is_refused = err != OK;
    TRY(err);
    *ttl_s = bucket_renewed_ttl(expiry_s, *ttl_s, table_buckets(t), x->least_deletion_s);
    return OK;
}

/* --- Cells ------------------------------------------------------------------------------------ */

/* Reads a cell as the file has it, with the flags of row.h. */
static void read_cell(struct row_reading *r, const struct layout_column *from, struct cell *out)
{
    struct cur *c = &r->in;
    uint8_t flags = cur_u8(c);
    *out = (struct cell){.local_deletion_s = LOCAL_DELETION_NEVER};
    out->timestamp = flags & HAS_ROWS_TIMESTAMP ? r->marker.timestamp : read_timestamp(r->x, c);
    if (flags & HAS_ROWS_TTL) {
        out->ttl = r->marker.ttl;
        out->local_deletion_s = r->marker.local_deletion_s;
        c->bad |= out->ttl == 0;
    } else if (flags & (IS_DELETED | EXPIRES)) {
        out->local_deletion_s = read_seconds(r->x, c);
        out->ttl = flags & EXPIRES ? read_ttl(r->x, c) : 0;
    }
    if (from->is_complex)
        out->path = layout_value(c, -1);
    out->value = flags & IS_EMPTY ? bytes_str("") : layout_value(c, from->value_bytes);
    out->flags = flags & IS_DELETED ? CELL_TOMBSTONE : out->ttl ? CELL_EXPIRING : 0;
    c->bad |= flags >= HAS_ROWS_TTL << 1;
}

static err_t convert_counter(struct conversion *x, int64_t covered_us, struct cell *cell)
{
    if (cell->ttl)
        return ERR_CORRUPT;
    TRY(counters_convert(cell->value, covered_us, &x->counter, x->fail));
    cell->value = buf_bytes(&x->counter);
    cell->timestamp = TIMESTAMP_NONE;
    for (size_t i = 0; i < cell->value.n; i += COUNTER_ENTRY_BYTES) {
        int64_t clock = (int64_t)load_be64(cell->value.p + i + COUNTER_ID_BYTES);
        cell->timestamp = clock > cell->timestamp ? clock : cell->timestamp;
    }
    /* Whoever counts on, or deletes, needs a later clock. */
    return cell->timestamp < INT64_MAX / 2 ? OK : ERR_CORRUPT;
}

/* Encodes the path of an element, and puts its form into x->cell_form. *value_type is that of the
 * element's value. */
static err_t convert_path(struct conversion *x, const struct column *c, struct cell *cell,
                          const struct type **value_type)
{
    const struct type *t = c->type;
    cell->flags |= CELL_HAS_PATH;
    if (t->id == TYPE_UDT) {
        if (cell->path.n != 2 || load_be16(cell->path.p) >= t->params_count)
            return ERR_CORRUPT;
        *value_type = t->params[load_be16(cell->path.p)];
        return OK;
    }
    const struct type *key = t->id == TYPE_LIST ? type_native(TYPE_TIMEUUID) : t->params[0];
    *value_type = t->id == TYPE_SET ? type_native(TYPE_EMPTY) : t->params[t->params_count - 1];
    if (t->id != TYPE_LIST)
        TRY(conversion_check(x, c, key, cell->path));
    else if (cell->path.n != 16)
        return ERR_CORRUPT;
    if (!type_path_tells(key))
        key_form_put(key, cell->path, &x->cell_form);
    x->path.n = 0;
    type_key_encode(key, cell->path, false, &x->path);
    cell->path = buf_bytes(&x->path);
    return OK;
}

/* Gives a live cell the form of its path, if it has one, and those of its row. */
static void add_form(struct conversion *x, struct cell *cell)
{
    if (x->form.n && (x->form.n <= SHORT_FORM_BYTES || x->cells.n <= LONG_FORMS_BYTES)) {
        if ((cell->flags & CELL_HAS_PATH) && x->cell_form.n == 0)
            buf_u8(&x->cell_form, 0);
        buf_put_bytes(&x->cell_form, x->form);
    }
    cell->form = x->cell_form.n ? key_forms_trimmed(buf_bytes(&x->cell_form)) : BYTES_NULL;
    cell->flags |= cell->form.n ? CELL_FORM : 0;
}

static err_t put_cell(struct row_reading *r, const struct cell *cell)
{
    if (r->cells.base_timestamp == TIMESTAMP_NONE)
        r->cells.base_timestamp = cell->timestamp;
    row_put_cell(&r->cells, cell);
    return conversion_check_size(r->x, r->x->cells.n);
}

/* covered_us: the newest deletion over the cell within its row. */
static err_t convert_cell(struct row_reading *r, const struct column *c, int64_t covered_us,
                          struct cell *cell)
{
    struct conversion *x = r->x;
    const struct type *type = c->type;
    cell->column_id = c->id;
    x->cell_form.n = 0;
    if (cell->path.p)
        TRY(convert_path(x, c, cell, &type));
    if (c->type->id == TYPE_COUNTER)
        cell->flags |= CELL_COUNTER;
    if ((cell->flags & CELL_EXPIRING) && is_long_expired(x, cell->local_deletion_s))
        cell->flags ^= CELL_EXPIRING | CELL_TOMBSTONE;
    if (cell->flags & CELL_TOMBSTONE) {
        if (cell->local_deletion_s < x->least_deletion_s)
            cell->local_deletion_s = x->least_deletion_s;
        cell->value = BYTES_NULL;
        return put_cell(r, cell);
    }
    if (cell->flags & CELL_COUNTER)
        TRY(convert_counter(x, covered_us, cell));
    else
        TRY(conversion_check(x, c, type, cell->value));
    add_form(x, cell);
    if (cell->timestamp <= covered_us)
        return OK;
    TRY(take_ttl(x, cell->local_deletion_s, &cell->ttl));
    return put_cell(r, cell);
}

/* --- Columns ---------------------------------------------------------------------------------- */

static void end_span(struct row_reading *r, uint32_t column_id, size_t at)
{
    struct buf *spans = &r->x->spans;
    struct span s = {column_id, (uint32_t)at, (uint32_t)(r->x->cells.n - at)};
    if (s.n == 0)
        return;
    if (spans->n)
        r->is_in_order &=
            ((const struct span *)(void *)(spans->p + spans->n))[-1].column_id < column_id;
    buf_put(spans, &s, sizeof s);
}

static err_t convert_column(struct row_reading *r, const struct layout_column *from,
                            const struct match *m)
{
    size_t at = r->x->cells.n;
    struct deletion covering = r->deletion;
    if (from->is_complex && (r->flags & LAYOUT_HAS_COMPLEX_DELETIONS)) {
        struct deletion d = conversion_read_deletion(r->x, &r->in);
        if (m->column && d.timestamp > m->dropped_us && d.timestamp > covering.timestamp) {
            covering = d;
            TRY(put_cell(r, &(struct cell){.column_id = m->column->id,
                                           .flags = CELL_COMPLEX_DELETION,
                                           .timestamp = d.timestamp,
                                           .local_deletion_s = d.local_deletion_s}));
        }
    }
    for (uint64_t left = from->is_complex ? layout_vint(&r->in) : 1; left; left--) {
        struct cell cell;
        read_cell(r, from, &cell);
        if (!cur_ok(&r->in))
            return ERR_CORRUPT;
        if (r->x->on_cell)
            r->x->on_cell(r->x, from, &cell);
        if (m->column && cell.timestamp > m->dropped_us && cell.timestamp > covering.timestamp)
            TRY(convert_cell(r, m->column, covering.timestamp, &cell));
    }
    end_span(r, m->column ? m->column->id : 0, at);
    return cur_ok(&r->in) ? OK : ERR_CORRUPT;
}

/* Of many columns a row lists the numbers of those that it has, or of those that it lacks:
 * whichever are fewer. */
static err_t convert_listed(struct row_reading *r, const struct layout_columns *all,
                            const struct match *matches)
{
    uint64_t missing = layout_vint(&r->in), next = 0;
    if (missing > all->count)
        return ERR_CORRUPT;
    bool lists_present = all->count - missing < all->count / 2u;
    uint64_t listed = lists_present ? all->count - missing : missing;
    struct cur list = r->in;
    for (uint64_t i = 0; i < listed && cur_ok(&r->in); i++)
        layout_vint(&r->in);
    for (uint64_t i = 0; i < listed + !lists_present; i++) {
        uint64_t number = i < listed ? layout_vint(&list) : all->count;
        if (!cur_ok(&r->in) || number < next || (i < listed && number >= all->count))
            return ERR_CORRUPT;
        for (next = lists_present ? number : next; next < number + lists_present; next++)
            TRY(convert_column(r, &all->items[next], &matches[next]));
        next = number + 1;
    }
    return OK;
}

static err_t convert_columns(struct row_reading *r, const struct layout_columns *all,
                             const struct match *matches)
{
    bool has_all = r->flags & LAYOUT_HAS_ALL_COLUMNS;
    if (!has_all && all->count >= BITMAP_COLUMNS)
        return convert_listed(r, all, matches);
    uint64_t missing = has_all ? 0 : layout_vint(&r->in);
    for (uint16_t i = 0; i < all->count; i++, missing >>= 1)
        if (!(missing & 1))
            TRY(convert_column(r, &all->items[i], &matches[i]));
    return missing ? ERR_CORRUPT : OK;
}

/* --- The row ---------------------------------------------------------------------------------- */

static int compare_spans(const void *a, const void *b)
{
    const struct span *x = a, *y = b;
    return order_unsigned(x->column_id, y->column_id);
}

static struct liveness marker_of(struct row_reading *r)
{
    struct conversion *x = r->x;
    struct liveness m = r->marker;
    if (m.timestamp <= r->deletion.timestamp)
        return LIVENESS_NONE;
    /* There is no tombstone of a marker: it expires later, but not after now. */
    if (m.ttl && is_long_expired(x, m.local_deletion_s))
        m.local_deletion_s =
            x->least_deletion_s < wall_s(x->to->now) ? x->least_deletion_s : wall_s(x->to->now);
    if (x->form.n) {
        x->cell_form.n = 0;
        buf_lstr(&x->cell_form, x->form);
        m.form = x->cell_form.p;
    }
    return m;
}

static err_t put_body(struct row_reading *r)
{
    struct conversion *x = r->x;
    struct liveness marker = marker_of(r);
    struct span *spans = (void *)x->spans.p;
    size_t count = x->spans.n / sizeof *spans;
    int64_t base = r->cells.base_timestamp;
    if (marker.timestamp == TIMESTAMP_NONE && deletion_is_none(r->deletion) && count == 0)
        return OK;
    if (marker.timestamp != TIMESTAMP_NONE)
        TRY(take_ttl(x, marker.local_deletion_s, &marker.ttl));
    row_begin(&r->cells, &x->body, base == TIMESTAMP_NONE ? r->deletion.timestamp : base, marker,
              r->deletion);
    if (!r->is_in_order)
        qsort(spans, count, sizeof *spans, compare_spans);
    for (size_t i = 0; i < count; i++)
        buf_put(&x->body, x->cells.p + spans[i].at, spans[i].n);
    return OK;
}

err_t conversion_row(struct conversion *x, const struct layout_item *row)
{
    struct row_reading r = {.x = x,
                            .in = cur_of(row->body),
                            .flags = row->flags,
                            .marker = LIVENESS_NONE,
                            .deletion = DELETION_NONE,
                            .is_in_order = true};
    x->body.n = x->cells.n = x->spans.n = 0;
    if (r.flags & LAYOUT_HAS_TIMESTAMP)
        r.marker.timestamp = read_timestamp(x, &r.in);
    if (r.flags & LAYOUT_HAS_TTL)
        read_expiry(x, &r.in, &r.marker);
    if (r.flags & LAYOUT_HAS_DELETION)
        r.deletion = conversion_read_deletion(x, &r.in);
    r.cells = (struct row_builder){.out = &x->cells, .base_timestamp = r.marker.timestamp};
    TRY(row->kind == LAYOUT_ROW ? convert_columns(&r, &x->layout.regulars, x->regulars)
                                : convert_columns(&r, &x->layout.statics, x->statics));
    if (!cur_ok(&r.in) || !cur_at_end(&r.in))
        return ERR_CORRUPT;
    return put_body(&r);
}
