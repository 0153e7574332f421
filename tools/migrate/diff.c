/* Rows and plain columns; collections and user types are in diff_cells.c: see diff.h. */
#include "tools/migrate/diff_priv.h"

#include "cql/types/value.h"
#include "cql/wire/request.h"

#include <stdlib.h>

enum verdict diff_judge(const struct diff_rules *rules, const struct cell *from,
                        const struct cell *to, unsigned *found)
{
    if (!from && !to)
        return LEAVE;
    if (!to) {
        *found |= FOUND_MISSING;
        return WRITE;
    }
    if (!from) {
        *found |= FOUND_EXTRA;
        return rules->mirror_us != INT64_MIN && to->time_us <= rules->mirror_us ? REMOVE : LEAVE;
    }
    bool same = bytes_equal(from->value, to->value);
    if (same && from->timeless)
        return LEAVE;
    if (from->time_us > to->time_us) {
        *found |= FOUND_OLDER;
        return WRITE;
    }
    if (same)
        return LEAVE;
    *found |= from->time_us < to->time_us ? FOUND_NEWER : FOUND_OTHER;
    return from->time_us < to->time_us ? LEAVE : WRITE;
}

static int compare(const void *a, const void *b)
{
    const struct cell *x = a, *y = b;
    if (x->time_us != y->time_us)
        return x->time_us < y->time_us ? -1 : 1;
    if (x->remove != y->remove)
        return x->remove ? -1 : 1;
    if (x->ttl_s != y->ttl_s)
        return x->ttl_s < y->ttl_s ? -1 : 1;
    return (x->index > y->index) - (x->index < y->index);
}

void diff_sort(struct cells *c)
{
    if (c->count > 1)
        qsort(c->p, c->count, sizeof *c->p, compare);
}

uint32_t diff_group(const struct cells *c, uint32_t first)
{
    const struct cell *one = &c->p[first];
    uint32_t end = first + 1;
    while (end < c->count && c->p[end].time_us == one->time_us && c->p[end].ttl_s == one->ttl_s &&
           c->p[end].remove == one->remove)
        end++;
    return end;
}

struct bytes *diff_add(struct diff *d, enum statement s, uint16_t column, uint32_t values)
{
    if (d->count == d->room) {
        uint32_t room = d->room ? 2 * d->room : 8;
        struct change *more = arena_array(d->arena, struct change, room);
        if (d->count)
            memcpy(more, d->changes, d->count * sizeof *more);
        d->changes = more;
        d->room = room;
    }
    struct bytes *v = arena_array(d->arena, struct bytes, values);
    d->changes[d->count++] = (struct change){
        .statement = s, .column = column, .values_count = (uint16_t)values, .values = v};
    return v;
}

void diff_note(struct diff *d, const struct column *c, unsigned found)
{
    static const char *const words[] = {" is missing", " is older",
                                        " has a different value with the same timestamp",
                                        " is only at TO", " is newer"};
    d->found |= found;
    for (unsigned i = 0; d->text && i < sizeof words / sizeof *words; i++)
        if (found & 1u << i) {
            buf_put_str(d->text, d->text->n ? ", " : "");
            identifier_print(c->name, d->text);
            buf_put_str(d->text, words[i]);
        }
}

static uint32_t put_keys(const struct pair *p, bool partition_only, struct bytes *out)
{
    uint16_t n = partition_only ? p->t->partition_count : p->t->keys_count;
    const struct bytes *row = p->from ? p->from : p->to;
    for (uint16_t i = 0; i < n; i++)
        out[i] = row[i];
    return n;
}

const struct bytes *diff_value(const struct pair *p, enum side side, const struct column *c)
{
    const struct bytes *row = side == FROM ? p->from : p->to;
    return row && !bytes_is_null(row[c->at[side]]) ? &row[c->at[side]] : NULL;
}

/* False: the row has no such cell, or it is about to expire. */
static bool read_cell(const struct pair *p, enum side side, const struct column *c,
                      struct cell *out)
{
    const struct bytes *v = diff_value(p, side, c);
    if (!v)
        return false;
    if (c->timeless[side]) {
        *out = (struct cell){.value = v[0], .time_us = diff_assumed_us(p, side), .timeless = true};
        return true;
    }
    if (v[1].n != 8)
        return false;
    *out = (struct cell){.value = v[0], .time_us = value_i64(v[1])};
    if (v[2].n == 4) {
        out->ttl_s = value_i32(v[2]) - diff_age_s(p, side);
        return out->ttl_s > 0;
    }
    return true;
}

static void diff_counter(const struct pair *p, uint16_t i)
{
    const struct column *c = &p->t->columns[i];
    struct cell from, to;
    bool has_from = read_cell(p, FROM, c, &from), has_to = read_cell(p, TO, c, &to);
    unsigned found = 0;
    if (!has_from && has_to)
        found = FOUND_EXTRA; /* a deleted counter cannot be counted again: it stays */
    else if (has_from && !has_to)
        found = FOUND_MISSING;
    else if (has_from && !bytes_equal(from.value, to.value))
        found = from.time_us >= to.time_us || to.time_us <= p->rules->mirror_us ? FOUND_OLDER
                                                                                : FOUND_NEWER;
    if (found & (FOUND_MISSING | FOUND_OLDER)) {
        bool is_static = c->kind == COLUMN_STATIC;
        struct bytes *v = diff_add(p->out, STATEMENT_COUNT, i,
                                   1u + (is_static ? p->t->partition_count : p->t->keys_count));
        uint64_t more = load_be64(from.value.p) - (has_to ? load_be64(to.value.p) : 0);
        v[0] = value_of_i64(p->out->arena, (int64_t)more);
        put_keys(p, is_static, v + 1);
    }
    diff_note(p->out, c, found);
}

/* Plain columns of a kind that are to be written or removed. */
static void read_plain(const struct pair *p, enum column_kind kind, struct cells *out)
{
    uint16_t first, count;
    table_columns(p->t, kind, &first, &count);
    out->p = arena_array(p->out->arena, struct cell, count);
    for (uint16_t i = first; i < first + count; i++) {
        const struct column *c = &p->t->columns[i];
        struct cell from, to;
        unsigned found = 0;
        if (!column_is_plain(c))
            continue;
        bool has_from = read_cell(p, FROM, c, &from), has_to = read_cell(p, TO, c, &to);
        enum verdict v = diff_judge(p->rules, has_from ? &from : NULL, has_to ? &to : NULL, &found);
        if (v == REMOVE)
            from = (struct cell){.time_us = to.time_us, .remove = true};
        from.index = i;
        if (v != LEAVE)
            out->p[out->count++] = from;
        diff_note(p->out, c, found);
    }
}

/* The statement that writes a group of plain cells. */
static void write_group(const struct pair *p, enum column_kind kind, const struct cell *cells,
                        uint32_t count, bool insert)
{
    uint16_t first, columns;
    table_columns(p->t, kind, &first, &columns);
    uint32_t marks = 0;
    uint32_t *place = arena_array(p->out->arena, uint32_t, columns);
    for (uint16_t i = 0; i < columns; i++)
        if (column_is_plain(&p->t->columns[first + i]))
            place[i] = marks++;
    bool is_static = kind == COLUMN_STATIC;
    uint32_t keys = is_static ? p->t->partition_count : p->t->keys_count;
    struct bytes *v = diff_add(p->out,
                               is_static ? STATEMENT_UPDATE_STATIC
                               : insert  ? STATEMENT_INSERT
                                         : STATEMENT_UPDATE,
                               0, keys + marks + 2);
    struct bytes *values = v + (insert ? keys : 2), *time = insert ? values + marks : v;
    put_keys(p, is_static, insert ? v : values + marks);
    time[0] = value_of_i64(p->out->arena, cells->time_us);
    time[1] = value_of_i32(p->out->arena, cells->ttl_s);
    for (uint32_t i = 0; i < marks; i++)
        values[i] = bytes_unset();
    for (uint32_t i = 0; i < count; i++)
        values[place[cells[i].index - first]] = cells[i].remove ? BYTES_NULL : cells[i].value;
}

static void write_plain(const struct pair *p, enum column_kind kind, struct cells *cells,
                        bool insert)
{
    diff_sort(cells);
    for (uint32_t i = 0, end; i < cells->count; i = end) {
        end = diff_group(cells, i);
        write_group(p, kind, cells->p + i, end - i, insert && i == 0);
    }
}

static int64_t later(int64_t a_us, int64_t b_us)
{
    return a_us > b_us ? a_us : b_us;
}

/* The time of a row's newest cell; INT64_MIN: it has none. */
static int64_t newest(const struct pair *p, enum side side)
{
    const struct table *t = p->t;
    int64_t out = INT64_MIN;
    for (uint16_t i = t->keys_count + t->statics_count; i < t->count; i++) {
        const struct column *c = &t->columns[i];
        const struct bytes *v = diff_value(p, side, c);
        if (v && c->timeless[side]) {
            out = later(out, diff_assumed_us(p, side));
        } else if (v && c->multicell) {
            struct type list = {.id = TYPE_LIST};
            struct collection_iter it = collection_iter(&list, v[1]);
            for (struct bytes one; collection_next(&it, &one);)
                if (one.n == 8)
                    out = later(out, value_i64(one));
        } else if (v && v[1].n == 8) {
            out = later(out, value_i64(v[1]));
        }
    }
    return out;
}

/* Only TO has the row. */
static void diff_extra(const struct pair *p)
{
    int64_t mirror_us = p->rules->mirror_us, time_us = newest(p, TO);
    p->out->found |= FOUND_EXTRA;
    if (p->t->counters || mirror_us == INT64_MIN || time_us > mirror_us)
        return;
    struct bytes *v = diff_add(p->out, STATEMENT_DELETE, 0, 1u + p->t->keys_count);
    /* One that is only a key tells no time. */
    v[0] = value_of_i64(p->out->arena, time_us == INT64_MIN ? mirror_us : time_us);
    put_keys(p, false, v + 1);
}

static void diff_columns(const struct pair *p, enum column_kind kind, struct cell *oldest)
{
    uint16_t first, count;
    table_columns(p->t, kind, &first, &count);
    for (uint16_t i = first; i < first + count; i++)
        if (p->t->counters)
            diff_counter(p, i);
        else if (p->t->columns[i].multicell)
            diff_multicell(p, i, oldest);
}

void diff_statics(const struct table *t, const struct diff_rules *rules, const struct bytes *from,
                  const struct bytes *to, struct diff *out)
{
    struct pair p = {t, rules, from, to, out};
    struct cell oldest = {.time_us = INT64_MAX};
    diff_columns(&p, COLUMN_STATIC, &oldest);
    if (t->counters)
        return;
    struct cells cells = {0};
    read_plain(&p, COLUMN_STATIC, &cells);
    write_plain(&p, COLUMN_STATIC, &cells, false);
}

void diff_row(const struct table *t, const struct diff_rules *rules, const struct bytes *from,
              const struct bytes *to, struct diff *out)
{
    struct pair p = {t, rules, from, to, out};
    struct cell oldest = {.time_us = INT64_MAX};
    if (!from) {
        diff_extra(&p);
        return;
    }
    struct buf *text = out->text;
    if (!to) /* the row is missing: so are its columns */
        out->text = NULL;
    struct cells cells = {0};
    if (!t->counters)
        read_plain(&p, COLUMN_REGULAR, &cells);
    write_plain(&p, COLUMN_REGULAR, &cells, !to);
    diff_columns(&p, COLUMN_REGULAR, &oldest);
    out->text = text;
    if (to)
        return;
    /* All that it had has expired since it was read. A key that outlives it comes with a later
     * run: written now it would stay where it expires, too. */
    if (cells.count == 0 && oldest.time_us == INT64_MAX && newest(&p, FROM) != INT64_MIN)
        return;
    out->found |= FOUND_MISSING;
    if (cells.count > 0 || t->counters)
        return;
    /* The row itself, which no plain column brought: as old as its oldest element. */
    if (oldest.time_us < INT64_MAX) {
        write_group(&p, COLUMN_REGULAR, &oldest, 0, true);
        return;
    }
    struct bytes *v = diff_add(out, STATEMENT_INSERT_KEY, 0, 1u + t->keys_count);
    put_keys(&p, false, v);
    v[t->keys_count] = value_of_i64(out->arena, rules->timeless_us);
}
