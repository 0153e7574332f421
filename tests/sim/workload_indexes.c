/* Rows whose indexed value changes, and searches for each value, in an index or a materialized
 * view: of all that have it none may be missing, and none may come that had it before. An item is a
 * value that a row had once. */
#include "tests/sim/items.h"
#include "tests/sim/tables.h"

#include <stdio.h>
#include <stdlib.h>

enum { VALUES = 8, ROWS = ITEMS_MAX / 3, PARTITIONS = 37, MODEL = MODEL_INDEXES };
enum { WRITE, REMOVE, SEARCH };

struct model {
    struct items items; /* p: the value, c: the row */
    struct item all[ITEMS_MAX];
    /* The values that each row had, as bits: none comes back. */
    uint8_t had[ROWS];
    int32_t rows;
};

static struct model *model(struct sim *s)
{
    return s->models[MODEL];
}

static void begin(struct sim *s)
{
    struct model *m = calloc(1, sizeof *m);
    ensure(m != NULL);
    m->items.all = m->all;
    s->models[MODEL] = m;
}

static void end(struct sim *s)
{
    free(model(s));
}

static const struct sim_table_kind tables[] = {
    {.name = "indexed",
     .columns = "k int, c int, v int",
     .key = "k, c",
     .value = "v",
     .may = TABLE_ALTERABLE,
     .prefers = MIX(INDEXED) | MIX(VIEWED)},
    {0},
};

/* The items of the row that the operation takes away. */
static void each_before(struct sim *s, const struct sim_op *op, const struct sim_answer *a)
{
    struct model *m = model(s);
    for (int v = 0; v < VALUES; v++) {
        if (!(op->b & 1 << v))
            continue;
        struct item *i = items_find(&m->items, v, (int32_t)op->a);
        if (a)
            items_removed(s, i, op, a);
        else
            items_remove_begins(s, i);
    }
}

static void next_write(struct sim *s, struct sim_op *op)
{
    struct model *m = model(s);
    bool is_new = m->rows == 0 || (m->rows < ROWS && sim_chance(&s->work, 40));
    int32_t c = is_new ? m->rows++ : (int32_t)prng_below(&s->work, (uint64_t)m->rows);
    int32_t v = (int32_t)prng_below(&s->work, VALUES);
    op->kind = REMOVE;
    op->a = c;
    op->b = m->had[c];
    op->has_timestamp = true;
    sim_op_partition(op, c % PARTITIONS);
    each_before(s, op, NULL);
    long long at = sim_timestamp_us(s);
    if (m->had[c] & 1 << v || m->items.count == ITEMS_MAX) {
        snprintf(op->text, sizeof op->text,
                 "DELETE FROM ks.indexed USING TIMESTAMP %lld WHERE k = %d AND c = %d", at,
                 c % PARTITIONS, c);
        return;
    }
    op->kind = WRITE;
    op->ctx = items_add(s, &m->items, v, c, op->strong, op->level);
    m->had[c] |= (uint8_t)(1 << v);
    snprintf(op->text, sizeof op->text,
             "UPDATE ks.indexed USING TIMESTAMP %lld SET v = %d WHERE k = %d AND c = %d", at, v,
             c % PARTITIONS, c);
}

static void search(struct sim *s, struct sim_op *op, int32_t v)
{
    struct items_read *r = calloc(1, sizeof *r);
    ensure(r != NULL);
    *r = (struct items_read){.p = v, .to = INT32_MAX};
    op->kind = SEARCH;
    op->ctx = r;
    /* What an ALTER has dropped is not searched, but it may be dropped meanwhile. */
    const struct sim_table *t = sim_table_named(s, "indexed");
    mix_set way = t->has & ~t->unsure & (sim_chance(&s->work, 50) ? MIX(INDEXED) : MIX(VIEWED));
    op->b = way == MIX(VIEWED);
    op->may_be_refused = way != 0;
    sim_op_say(op, "SELECT v, c FROM ks.indexed%s WHERE v = ?%s", op->b ? "_view" : "",
               way ? "" : " ALLOW FILTERING");
    if (way & t->altered)
        coverage_reach(SITUATION_SEARCH_AFTER_ALTER);
    sim_op_int(op, v);
    if (sim_chance(&s->work, 60))
        op->page_size = (int32_t)sim_between(&s->work, 1, 30);
}

static bool next(struct sim *s, struct sim_op *op)
{
    bool writes = sim_chance(&s->work, 60);
    sim_op_levels(s, op, writes);
    if (writes)
        next_write(s, op);
    else
        search(s, op, (int32_t)prng_below(&s->work, VALUES));
    return true;
}

static bool verify(struct sim *s, uint32_t i, struct sim_op *op)
{
    if (i < VALUES)
        search(s, op, (int32_t)i);
    return i < VALUES;
}

/* True: the next page is to come. */
static bool page_done(struct sim *s, struct sim_op *op, const struct sim_answer *a)
{
    struct items_read *r = op->ctx;
    struct bytes v[2];
    if (a->code >= CODE_SYNTAX && !sim_table_is_in_doubt(s, sim_table_named(s, "indexed"),
                                                         op->b ? MIX(VIEWED) : MIX(INDEXED), op))
        sim_fail(s, "%s: %s", op->text, a->error);
    if (!sim_answer_is_ok(a))
        return false;
    while (row_next(&a->response->rows, 2, v)) {
        if (v[0].n != 4 || v[1].n != 4)
            sim_fail(s, "%s returned half a row", op->text);
        r->rows = 0; /* in the order of tokens */
        items_see(s, &model(s)->items, r, op, (int32_t)load_be32(v[0].p),
                  (int32_t)load_be32(v[1].p));
    }
    if (sim_op_has_page(op, a))
        return true;
    items_check_missing(s, &model(s)->items, r, op);
    return false;
}

static bool done(struct sim *s, struct sim_op *op, const struct sim_answer *a)
{
    if (op->kind == SEARCH) {
        bool goes_on = page_done(s, op, a);
        if (!goes_on)
            free(op->ctx);
        return goes_on;
    }
    if (op->kind == WRITE)
        items_added(s, op->ctx, a);
    each_before(s, op, a);
    return false;
}

const struct sim_workload workload_indexes = {
    .feature = MIX(INDEXES),
    .tables = tables,
    .begin = begin,
    .next = next,
    .done = done,
    .verify = verify,
    .end = end,
};
