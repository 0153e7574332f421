/* Which cells of a row a select looks at (cql/data/pick.h): those of the columns that it needs, and
 * of a set or map that it only takes elements or slices of, these. */
#include "cql/plan/read/select_priv.h"

/* What the selectors do with the columns. */
struct uses {
    /* By column index: all of it is looked at. */
    bool *whole;
    /* Of const struct selector *: elements and slices of columns. */
    struct buf parts;
    bool of_times;
};

static bool is_part(const struct selector *s)
{
    const struct selector *of = s->args_count ? s->args[0] : NULL;
    return (s->kind == SELECTOR_ELEMENT || s->kind == SELECTOR_SLICE) &&
           of->kind == SELECTOR_COLUMN && of->column->kind == COLUMN_REGULAR &&
           type_is_multicell(of->type) && !of->column->keeps_siblings;
}

static void find_uses(const struct selector *s, struct uses *u)
{
    u->of_times |= s->kind == SELECTOR_WRITETIME || s->kind == SELECTOR_MAXWRITETIME ||
                   s->kind == SELECTOR_TTL;
    if (s->kind == SELECTOR_COLUMN)
        u->whole[s->column->index] = true;
    else if (is_part(s))
        buf_put(&u->parts, &s, sizeof s);
    else
        for (size_t i = 0; i < s->args_count; i++)
            if (s->args[i])
                find_uses(s->args[i], u);
}

void select_pick_compile(struct compile *c, struct select *q)
{
    const struct table *t = q->table;
    struct uses u = {arena_array(c->arena, bool, t->columns_count), buf_in(c->arena), false};
    for (size_t i = 0; i < q->selectors_count; i++)
        find_uses(q->selectors[i], &u);
    q->needs_times = u.of_times;
    /* How the keys were written is said by the newest cell, whichever that is. */
    if (q->wildcard || t->has_forms || t->kind == TABLE_KIND_VIEW)
        return;
    for (size_t i = 0; i < q->where->others_count; i++)
        u.whole[q->where->others[i]->columns[0]->index] = true;
    q->parts = (const void *)u.parts.p;
    q->parts_count = u.parts.n / sizeof *q->parts;
    bool *in_parts = arena_array(c->arena, bool, t->columns_count), leaves_out = false;
    for (size_t i = 0; i < q->parts_count; i++)
        in_parts[q->parts[i]->args[0]->column->index] = true;
    struct cell_span *spans = arena_array(c->arena, struct cell_span, t->columns_count);
    size_t count = 0;
    for (const struct column *x = t->columns; x < t->columns + t->columns_count; x++) {
        if (x->kind != COLUMN_REGULAR)
            continue;
        bool is_whole = u.whole[x->index] || !in_parts[x->index] || q->masks;
        bool is_left = !q->needed[x->index] || !is_whole;
        leaves_out |= is_left;
        q->leaves_much |= is_left && (type_is_multicell(x->type) || x->type->id == TYPE_BLOB);
        if (q->needed[x->index])
            spans[count++] = is_whole ? span_of_column(x->id) : span_of_deletion(x->id);
    }
    if (leaves_out)
        q->pick = row_pick_of(spans, count);
}

/* Returns the path of the key in a slot; null if there is none. */
static struct bytes path_of(const struct select_run *r, const struct column *x, uint16_t slot)
{
    struct buf path = buf_in(r->env->arena);
    if (slot == SLOT_NONE || bytes_is_unset(r->slots[slot]))
        return BYTES_NULL;
    type_key_encode(x->type->params[0], r->slots[slot], false, &path);
    return buf_bytes(&path);
}

void select_pick(struct select_run *r)
{
    const struct select *q = r->select;
    if (q->pick.spans == NULL || r->command.find)
        return;
    r->command.projection.leaves_much = q->leaves_much;
    r->command.projection.pick = &q->pick;
    if (q->parts_count == 0)
        return;
    struct row_pick *pick = arena_new(r->env->arena, struct row_pick);
    struct cell_span *spans =
        arena_array(r->env->arena, struct cell_span, q->pick.count + q->parts_count);
    memcpy(spans, q->pick.spans, q->pick.count * sizeof *spans);
    *pick = (struct row_pick){.spans = spans, .count = q->pick.count};
    for (size_t i = 0; i < q->parts_count; i++) {
        const struct selector *s = q->parts[i];
        const struct column *x = s->args[0]->column;
        struct bytes from = path_of(r, x, s->slot);
        spans[pick->count++] = span_of_elements(
            x->id, from, s->kind == SELECTOR_ELEMENT ? from : path_of(r, x, s->slot2));
    }
    *pick = row_pick_of(spans, pick->count);
    r->command.projection.pick = pick;
}
