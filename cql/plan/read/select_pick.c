/* Which cells of a row a select looks at (cql/data/pick.h): those of the columns that it needs, and
 * of a set or map that it only takes elements or slices of, these. */
#include "cql/plan/read/view_read.h"

#include "cql/data/item_pick.h"
#include "cql/schema/items.h"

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

static bool may_be_large(const struct column *x)
{
    return type_is_multicell(x->type) || x->type->id == TYPE_BLOB;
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
        q->leaves_much |= is_left && may_be_large(x);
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

/* --- Of a view -------------------------------------------------------------------------------- */

/* The view's key is computed from attributes too. */
static struct row_pick pick_attributes(const struct select_run *r)
{
    const struct view_read *v = r->view_read;
    const struct table *t = r->select->table;
    size_t count = v->options.attributes->count;
    struct bytes *names = arena_array(r->env->arena, struct bytes, count + t->columns_count);
    memcpy(names, v->options.attributes->names, count * sizeof *names);
    for (const struct column *x = t->columns; x < t->columns + t->columns_count; x++) {
        struct computed_key k;
        if (view_computed_key(v->search.entries, x->id, &k))
            names[count++] = k.attribute.name;
    }
    return item_pick_of(v->base->select->table, names, count, r->env->arena);
}

/* True if the query, the view's key or the view's WHERE needs a column of the base table. */
static bool view_needs(const struct select_run *r, const struct column *x)
{
    const struct mview *view = r->view_read->view;
    const struct column *own = table_column_by_id(r->select->table, x->id);
    bool is_needed = own && (own->kind != COLUMN_REGULAR || r->select->needed[own->index]);
    for (size_t i = 0; i < view->relations_count; i++)
        is_needed |= view->relations[i].columns[0] == x->id;
    return is_needed;
}

/* Returns false unless it leaves out a column that may well be large. */
static bool pick_columns(const struct select_run *r, struct row_pick *out)
{
    const struct table *t = r->view_read->base->select->table;
    bool leaves_much = false;
    if (t->items || t->has_forms || r->select->table->has_forms)
        return false;
    struct cell_span *spans = arena_array(r->env->arena, struct cell_span, t->columns_count);
    size_t count = 0;
    for (const struct column *x = t->columns; x < t->columns + t->columns_count; x++) {
        if (x->kind == COLUMN_REGULAR && view_needs(r, x))
            spans[count++] = span_of_column(x->id);
        else if (x->kind == COLUMN_REGULAR)
            leaves_much |= may_be_large(x);
    }
    *out = row_pick_of(spans, count);
    return leaves_much;
}

void view_pick(struct select_run *r)
{
    struct view_read *v = r->view_read;
    struct row_pick *pick = arena_new(r->env->arena, struct row_pick);
    if (v->options.attributes && v->base->select->table->items)
        *pick = pick_attributes(r);
    else if (!pick_columns(r, pick))
        return;
    v->projection = (struct projection){.pick = pick, .leaves_much = true};
}
