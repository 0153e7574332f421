/* A secondary index query that asks several replicas.
 *
 * A row that one replica found may be out of date, while the newer version on another replica does
 * not match and was not found there. A chunk therefore takes two rounds. First, each replica lists
 * the rows that it finds. Together these are all rows that can match, because one of the replicas
 * has the newest value of each cell. These rows are then read normally: with tombstones, merging
 * and read repair. A row that was deleted, or now has another value, is dropped when the whole
 * WHERE clause is checked. */
#include "server/coord/read_priv.h"

#include "cql/base/order.h"
#include "cql/schema/index.h"

#include <stdlib.h>

/* Each partition is looked at for each of the rows, whosever they are: beyond so many looks whole
 * partitions are read. */
enum { LOOKS_MAX = 16384 };

struct found {
    struct arena arena;
    /* What the unit reads, while its command is of the rows that were found. */
    struct read_command range;
    /* Behind the partitions that were found. */
    bool more;
    struct read_position end;
};

void unit_fit_find(struct unit *u)
{
    u->find = *u->command.find;
    u->find.or_fail = !u->lone;
    u->command.find = &u->find;
}

void unit_search_key(struct unit *u)
{
    u->command = read_command_in_key(&u->command);
    u->command.find = u->r->o.command->find;
    u->keyed = false;
}

void unit_find_refused(struct unit *u)
{
    u->command.find = NULL;
    const struct read_command *c = u->r->o.command;
    if (!c->is_range && bytes_equal(u->position.pk, c->keys[0])) {
        u->command = *c;
        u->command.find = NULL;
        u->keyed = u->is_refused = true;
    }
}

static int by_place(const void *a, const void *b)
{
    const struct bytes *x = a, *y = b;
    return partition_compare(token_of_key(*x), *x, token_of_key(*y), *y);
}

/* Sorts and drops what is there twice. */
static size_t sort(struct bytes *items, size_t count, int (*compare)(const void *, const void *))
{
    size_t kept = 0;
    if (count > 1)
        qsort(items, count, sizeof *items, compare);
    for (size_t i = 0; i < count; i++)
        if (kept == 0 || !bytes_equal(items[kept - 1], items[i]))
            items[kept++] = items[i];
    return kept;
}

struct places {
    struct bytes *items;
    size_t count, cap;
};

static void add(struct places *p, struct arena *a, struct bytes item)
{
    if (p->count == p->cap) {
        size_t cap = p->cap ? 2 * p->cap : 64;
        struct bytes *items = arena_array(a, struct bytes, cap);
        if (p->count)
            memcpy(items, p->items, p->count * sizeof *items);
        p->items = items;
        p->cap = cap;
    }
    p->items[p->count++] = arena_dup(a, item);
}

static int compare_ends(const struct read_position *a, const struct read_position *b)
{
    int c = by_place(&a->pk, &b->pk);
    if (c || a->partition_done || b->partition_done)
        return c ? c : a->partition_done - b->partition_done;
    return a->rows_begun && b->rows_begun ? bytes_compare(a->ck, b->ck)
                                          : a->rows_begun - b->rows_begun;
}

/* The least place at which an answer ended early; NULL: none did. */
static const struct read_position *least_end(const struct replica_answer *answers, size_t count)
{
    const struct read_position *least = NULL;
    for (size_t i = 0; i < count; i++)
        if (answers[i].more && (least == NULL || compare_ends(&answers[i].end, least) < 0))
            least = &answers[i].end;
    return least;
}

/* The partitions of an answer up to `end`, and the clustering keys of their rows. */
static err_t collect(const struct replica_answer *answer, const struct read_position *end,
                     struct arena *a, struct places *keys, struct places *rows)
{
    struct result_ops it = result_ops(answer->result);
    while (result_next_op(&it) && !(end && by_place(&it.pk, &end->pk) > 0)) {
        if (it.op.kind == OP_ROW)
            add(rows, a, it.op.ck);
        else if (it.op.kind == OP_END)
            add(keys, a, it.pk);
    }
    return it.err;
}

/* True if the rows that were found do not say which ones are to be read. With a limit a replica
 * names the first ones of a partition, and those may be deleted elsewhere. */
static bool finds_partitions(const struct read_command *c)
{
    const struct table *t = c->table;
    if (c->partition_limit)
        return true;
    for (size_t i = 0; i < t->indexes_count; i++)
        if (t->indexes[i].slot == c->find->slot)
            return table_column_by_id(t, t->indexes[i].column_id)->kind == COLUMN_STATIC;
    return true;
}

/* The rows alone, where that can be. */
static void narrow(struct read_command *c, struct arena *a, const struct places *rows,
                   size_t keys_count)
{
    if (rows->count == 0 || rows->items[0].n == 0 || rows->count * keys_count > LOOKS_MAX)
        return;
    struct slice *slices = arena_array(a, struct slice, rows->count);
    for (size_t i = 0; i < rows->count; i++) {
        struct buf behind = buf_in(a);
        buf_put_bytes(&behind, rows->items[i]);
        buf_u8(&behind, 0);
        slices[i] = (struct slice){rows->items[i], buf_bytes(&behind)};
    }
    c->slices = slices;
    c->slices_count = rows->count;
}

static void set_end(struct found *f, struct bytes pk)
{
    f->end = (struct read_position){.set = true, .pk = pk, .partition_done = true};
}

/* The answers end within the partition in which they begin: its rows are read up to there. */
static void end_within(struct found *f, const struct read_position *end, struct places *keys,
                       struct places *rows)
{
    f->end = (struct read_position){.set = true,
                                    .rows_begun = true,
                                    .pk = arena_dup(&f->arena, end->pk),
                                    .ck = arena_dup(&f->arena, end->ck)};
    while (rows->count && bytes_compare(rows->items[rows->count - 1], end->ck) > 0)
        rows->count--;
    if (rows->count)
        add(keys, &f->arena, end->pk);
}

err_t unit_found(struct unit *u, const struct replica_answer *answers, size_t count)
{
    struct found *f = u->found;
    if (f == NULL) {
        f = u->found = xcalloc(1, sizeof *f);
        arena_init(&f->arena, 0);
    }
    if (u->out == 0)
        arena_reset(&f->arena);
    const struct read_position *end = least_end(answers, count);
    struct places keys = {0}, rows = {0};
    for (size_t i = 0; i < count; i++)
        TRY(collect(&answers[i], end, &f->arena, &keys, &rows));
    keys.count = sort(keys.items, keys.count, by_place);
    rows.count = sort(rows.items, rows.count, order_bytes);
    f->range = u->command;
    f->more = end != NULL;
    bool whole = finds_partitions(&u->command);
    if (end && end->partition_done) {
        set_end(f, arena_dup(&f->arena, end->pk));
    } else if (end) {
        /* Of the last partition there may be more: it is for the next chunk, or read whole. */
        if (keys.count && bytes_equal(keys.items[keys.count - 1], end->pk))
            keys.count--;
        if (keys.count == 0 && !whole && end->rows_begun) {
            end_within(f, end, &keys, &rows);
        } else {
            if (keys.count == 0) {
                add(&keys, &f->arena, end->pk);
                whole = true;
            }
            set_end(f, keys.items[keys.count - 1]);
        }
    }
    /* The chunk's position must be one of the keys. */
    if (u->position.set && keys.count)
        add(&keys, &f->arena, u->position.pk);
    keys.count = sort(keys.items, keys.count, by_place);
    u->command.find = NULL;
    u->command.is_range = false;
    u->command.keys = keys.items;
    u->command.keys_count = keys.count;
    if (!whole)
        narrow(&u->command, &f->arena, &rows, keys.count);
    return OK;
}

bool unit_found_end(struct unit *u, const struct read_position **end)
{
    u->command = u->found->range;
    *end = &u->found->end;
    return u->found->more;
}

void unit_found_free(struct unit *u)
{
    if (u->found == NULL)
        return;
    arena_free(&u->found->arena);
    free(u->found);
    u->found = NULL;
}
