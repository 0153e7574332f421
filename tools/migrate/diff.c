/* The writes for rows and plain columns; collections and user types are in diff_cells.c:
 * see diff.h. */
#include "tools/migrate/diff_priv.h"

#include "cql/types/value.h"
#include "cql/wire/request.h"

#include <stdlib.h>

enum verdict diff_judge(struct cell *from, const struct cell *to, unsigned *found)
{
    if (!from && !to)
        return LEAVE;
    if (!to) {
        *found |= FOUND_MISSING;
        return WRITE;
    }
    if (!from) {
        *found |= FOUND_EXTRA;
        return REMOVE;
    }
    int order = bytes_compare(from->value, to->value);
    if (order == 0 && (from->timeless || from->time_us <= to->time_us)) {
        from->time_us = to->time_us;
        return LEAVE;
    }
    *found |= from->time_us > to->time_us   ? FOUND_OLDER
              : from->time_us < to->time_us ? FOUND_NEWER
                                            : FOUND_OTHER;
    /* Of two values with the same time, the greater one wins. */
    if (from->time_us < to->time_us || (from->time_us == to->time_us && order < 0))
        *found |= FOUND_BLOCKED;
    return WRITE;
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

struct cells diff_read(const struct pair *p, enum side side, const struct column *c)
{
    if (c->multicell)
        return diff_read_multicell(p, side, c);
    struct cell *one = arena_new(p->out->arena, struct cell);
    return (struct cells){one, read_cell(p, side, c, one)};
}

static uint64_t count_of(const struct cell *c)
{
    return c && c->value.n == 8 ? load_be64(c->value.p) : 0;
}

static unsigned diff_counter(const struct pair *p, uint16_t i, const struct cell *from,
                             const struct cell *to)
{
    bool is_static = p->t->columns[i].kind == COLUMN_STATIC;
    uint32_t keys = is_static ? p->t->partition_count : p->t->keys_count;
    if (!from == !to && count_of(from) == count_of(to))
        return 0;
    if (!from) {
        put_keys(p, is_static, diff_add(p->out, STATEMENT_CLEAR, i, keys));
        return FOUND_EXTRA;
    }
    struct bytes *v = diff_add(p->out, STATEMENT_COUNT, i, 1 + keys);
    v[0] = value_of_i64(p->out->arena, (int64_t)(count_of(from) - count_of(to)));
    put_keys(p, is_static, v + 1);
    return !to ? FOUND_MISSING : from->time_us >= to->time_us ? FOUND_OLDER : FOUND_NEWER;
}

unsigned diff_column(const struct pair *p, uint16_t i, struct cells from, struct cells to)
{
    struct cell *f = from.count ? from.p : NULL, *g = to.count ? to.p : NULL;
    unsigned found = 0;
    if (p->t->columns[i].multicell)
        return diff_multicell(p, i, from, to);
    if (p->t->counters)
        return diff_counter(p, i, f, g);
    enum verdict v = diff_judge(f, g, &found);
    if (v != LEAVE) {
        struct cell *out = &p->plain->p[p->plain->count++];
        *out = v == WRITE ? *from.p : (struct cell){.time_us = to.p->time_us, .remove = true};
        out->index = i;
    }
    return found;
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

void diff_write(const struct pair *p, enum column_kind kind, const struct cell *oldest)
{
    bool inserts = kind == COLUMN_REGULAR && !p->to && !p->t->counters;
    diff_sort(p->plain);
    for (uint32_t i = 0, end; i < p->plain->count; i = end) {
        end = diff_group(p->plain, i);
        write_group(p, kind, p->plain->p + i, end - i, inserts && i == 0);
    }
    if (!inserts || p->plain->count)
        return;
    /* The row itself, which no plain column brought: as old as its oldest element. */
    if (oldest) {
        write_group(p, kind, oldest, 0, true);
        return;
    }
    struct bytes *v = diff_add(p->out, STATEMENT_INSERT_KEY, 0, 1u + p->t->keys_count);
    v[put_keys(p, false, v)] = value_of_i64(p->out->arena, p->rules->timeless_us);
}

void diff_delete(const struct pair *p, int64_t newest_us)
{
    struct bytes *v = diff_add(p->out, STATEMENT_DELETE, 0, 1u + p->t->keys_count);
    /* One that is only a key tells no time. */
    v[0] = value_of_i64(p->out->arena, newest_us == INT64_MIN ? p->rules->mirror_us : newest_us);
    put_keys(p, false, v + 1);
}
