/* Columns with a cell for each element or field: see diff.h. */
#include "tools/migrate/diff_priv.h"

#include "cql/types/value.h"
#include "cql/wire/request.h"

/* Appends of one list that a batch takes; what is left of it is written with the time of the last
 * one. */
enum { APPENDS_MAX = 10000 };

static bool next_time(struct collection_iter *times, struct collection_iter *ttls, int32_t age_s,
                      struct cell *out)
{
    struct bytes time, ttl;
    if (!collection_next(times, &time) || time.n != 8)
        return false;
    out->time_us = value_i64(time);
    out->ttl_s = 0;
    if (!collection_next(ttls, &ttl) || ttl.n != 4)
        return true;
    out->ttl_s = value_i32(ttl) - age_s;
    return out->ttl_s > 0;
}

struct cells diff_read_multicell(const struct pair *p, enum side side, const struct column *c)
{
    struct cells out = {0};
    const struct bytes *v = diff_value(p, side, c);
    if (!v)
        return out;
    struct type list = {.id = TYPE_LIST};
    struct collection_iter values = collection_iter(c->type, v[0]), times = {0}, ttls = {0};
    if (column_has_time(c, side)) {
        times = collection_iter(&list, v[1]);
        ttls = collection_iter(&list, v[2]);
    }
    bool fields = c->type->id == TYPE_UDT;
    uint32_t n = fields ? c->type->params_count : collection_count(c->type, v[0]);
    out.p = arena_array(p->out->arena, struct cell, n);
    for (uint32_t i = 0; i < n; i++) {
        struct cell *one = &out.p[out.count];
        *one = (struct cell){.index = fields ? (uint16_t)i : 0,
                             .value = bytes_str(""),
                             .time_us = diff_assumed_us(p, side),
                             .timeless = c->timeless[side]};
        if (fields)
            one->value = tuple_field(v[0], i);
        else if (!collection_next(&values, c->type->id == TYPE_LIST ? &one->value : &one->key) ||
                 (c->type->id == TYPE_MAP && !collection_next(&values, &one->value)))
            break;
        bool there = one->timeless || next_time(&times, &ttls, diff_age_s(p, side), one);
        out.count += there && !bytes_is_null(one->value);
    }
    return out;
}

static uint32_t put_keys(const struct pair *p, const struct column *c, struct bytes *out)
{
    uint32_t n = c->kind == COLUMN_STATIC ? p->t->partition_count : p->t->keys_count;
    const struct bytes *row = p->from ? p->from : p->to;
    for (uint32_t i = 0; out && i < n; i++)
        out[i] = row[i];
    return n;
}

/* A collection of the cells: of a map, their keys only when they are to be removed. */
static struct bytes put_elements(const struct type *t, const struct cell *cells, uint32_t count,
                                 struct arena *a)
{
    struct buf b = buf_in(a);
    collection_begin(&b, count);
    for (uint32_t i = 0; i < count; i++) {
        if (t->id != TYPE_LIST)
            value_put(&b, cells[i].key);
        if (t->id == TYPE_LIST || (t->id == TYPE_MAP && !cells[i].remove))
            value_put(&b, cells[i].value);
    }
    return buf_bytes(&b);
}

/* One statement for cells of one time and TTL. */
static void write_cells(const struct pair *p, uint16_t column, const struct cell *cells,
                        uint32_t count)
{
    const struct column *c = &p->t->columns[column];
    struct arena *a = p->out->arena;
    bool fields = c->type->id == TYPE_UDT, remove = cells->remove && !fields;
    uint32_t before = remove ? 1 : 2, values = fields ? c->type->params_count : 1;
    struct bytes *v = diff_add(p->out, remove ? STATEMENT_REMOVE : STATEMENT_ADD, column,
                               before + values + put_keys(p, c, NULL));
    v[0] = value_of_i64(a, cells->time_us);
    if (!remove)
        v[1] = value_of_i32(a, cells->ttl_s);
    if (!fields)
        v[before] = put_elements(c->type, cells, count, a);
    for (uint32_t i = 0; fields && i < values; i++)
        v[before + i] = bytes_unset();
    for (uint32_t i = 0; fields && i < count; i++)
        v[before + cells[i].index] = cells[i].remove ? BYTES_NULL : cells[i].value;
    put_keys(p, c, v + before + values);
}

static int compare_cells(const struct type *t, const struct cell *a, const struct cell *b)
{
    if (t->id == TYPE_UDT)
        return (a->index > b->index) - (a->index < b->index);
    return type_compare(t->params[0], a->key, b->key);
}

/* Sets, maps and user types: both sides have their cells in order. */
static unsigned diff_named(const struct pair *p, uint16_t column, struct cells from,
                           struct cells to)
{
    const struct type *t = p->t->columns[column].type;
    struct cells todo = {.p = arena_array(p->out->arena, struct cell, from.count + to.count)};
    unsigned found = 0;
    for (uint32_t i = 0, j = 0; i < from.count || j < to.count;) {
        int c = i == from.count ? 1 : j == to.count ? -1 : compare_cells(t, &from.p[i], &to.p[j]);
        struct cell *f = c <= 0 ? &from.p[i++] : NULL, *g = c >= 0 ? &to.p[j++] : NULL;
        enum verdict v = diff_judge(f, g, &found);
        if (v == LEAVE)
            continue;
        todo.p[todo.count] = v == WRITE ? *f : *g;
        if (v == REMOVE)
            todo.p[todo.count].ttl_s = 0;
        todo.p[todo.count++].remove = v == REMOVE;
    }
    diff_sort(&todo);
    for (uint32_t i = 0, end; i < todo.count; i = end) {
        end = diff_group(&todo, i);
        write_cells(p, column, todo.p + i, end - i);
    }
    return found;
}

int64_t diff_newest_us(const struct cells *c)
{
    int64_t out = INT64_MIN;
    for (uint32_t i = 0; i < c->count; i++)
        out = c->p[i].time_us > out ? c->p[i].time_us : out;
    return out;
}

bool diff_cells_equal(const struct cells *a, const struct cells *b)
{
    if (a->count != b->count)
        return false;
    for (uint32_t i = 0; i < a->count; i++)
        if (a->p[i].index != b->p[i].index || !bytes_equal(a->p[i].key, b->p[i].key) ||
            !bytes_equal(a->p[i].value, b->p[i].value))
            return false;
    return true;
}

static void append(const struct pair *p, uint16_t column, struct cells *from, int64_t after_us)
{
    uint32_t appends = 0;
    bool joined = after_us != INT64_MIN;
    for (uint32_t i = 0; i < from->count; i++)
        if (from->p[i].time_us <= after_us)
            from->p[i].time_us = after_us + 1;
    for (uint32_t i = 0, end; i < from->count; i = end) {
        end = ++appends == APPENDS_MAX ? from->count : diff_group(from, i);
        write_cells(p, column, from->p + i, end - i);
        p->out->changes[p->out->count - 1].joined = joined;
        joined = true;
        for (uint32_t k = i; k < end; k++)
            from->p[k].time_us = from->p[i].time_us;
    }
}

static unsigned diff_list(const struct pair *p, uint16_t column, struct cells from, struct cells to)
{
    const struct column *c = &p->t->columns[column];
    int64_t last_us = diff_newest_us(&to);
    /* A list that FROM has written again may have a new TTL. */
    if (diff_cells_equal(&from, &to) && (c->timeless[FROM] || diff_newest_us(&from) <= last_us)) {
        for (uint32_t i = 0; i < from.count; i++)
            from.p[i].time_us = to.p[i].time_us;
        return 0;
    }
    if (to.count == 0) {
        append(p, column, &from, INT64_MIN);
        return FOUND_MISSING;
    }
    unsigned found = from.count == 0                    ? FOUND_EXTRA
                     : diff_newest_us(&from) >= last_us ? FOUND_OLDER
                                                        : FOUND_NEWER;
    struct bytes *v = diff_add(p->out, STATEMENT_CLEAR, column, 1 + put_keys(p, c, NULL));
    v[0] = value_of_i64(p->out->arena, last_us);
    put_keys(p, c, v + 1);
    append(p, column, &from, last_us);
    return found;
}

unsigned diff_multicell(const struct pair *p, uint16_t i, struct cells from, struct cells to)
{
    return (p->t->columns[i].type->id == TYPE_LIST ? diff_list : diff_named)(p, i, from, to);
}
