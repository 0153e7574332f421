/* Finds the cells of its rows that a conditional update must read (cql/data/pick.h), so that its
 * cost does not grow with collections and blobs that it does not use. It needs the cells that its
 * conditions compare, and those that it overwrites, because its timestamp must be above theirs. */
#include "cql/plan/write/transaction_priv.h"

#include "cql/plan/term_priv.h"
#include "cql/plan/write/condition.h"
#include "cql/types/value.h"

struct picker {
    struct arena *arena;
    struct buf spans;
    bool *is_whole; /* by column index */
};

static void add_span(struct picker *p, struct cell_span span)
{
    buf_put(&p->spans, &span, sizeof span);
}

static void add_element(struct picker *p, const struct column *c, struct bytes key)
{
    struct buf path = buf_in(p->arena);
    if (bytes_is_null(key) || bytes_is_unset(key))
        return;
    type_key_encode(c->type->params[0], key, false, &path);
    add_span(p, span_of_elements(c->id, buf_bytes(&path), buf_bytes(&path)));
}

static bool has_keys(const struct column *c)
{
    return type_is_multicell(c->type) && (c->type->id == TYPE_MAP || c->type->id == TYPE_SET);
}

static bool has_call(const struct term *t)
{
    for (size_t i = 0; i < t->items_count; i++)
        if (t->items[i] && has_call(t->items[i]))
            return true;
    return t->kind == TERM_CALL;
}

/* False if the term may have another value later. An error is reported when the term is used. */
static bool eval_early(const struct term *t, const struct work *w, struct bytes *out)
{
    struct exec_env env = w->env;
    env.fail = &(struct fail){.arena = env.arena};
    return !has_call(t) && term_eval(t, &env, out) == OK;
}

/* Adds the element that a key names. Returns false if the whole column is needed instead. */
static bool add_key(struct picker *p, const struct work *w, const struct column *c,
                    const struct term *key)
{
    struct bytes value;
    if (key == NULL || !has_keys(c) || !eval_early(key, w, &value))
        return false;
    add_element(p, c, value);
    return true;
}

/* Does the same for the elements that an operation writes. */
static bool add_written(struct picker *p, const struct work *w, const struct modify_op *op)
{
    struct bytes value, key;
    if (op->kind == MODIFY_OP_SET_KEY || op->kind == MODIFY_OP_DELETE_KEY)
        return add_key(p, w, op->column, op->key);
    if ((op->kind != MODIFY_OP_ADD && op->kind != MODIFY_OP_REMOVE) || !has_keys(op->column) ||
        !eval_early(op->value, w, &value))
        return false;
    if (bytes_is_null(value) || bytes_is_unset(value))
        return true;
    struct collection_iter it = collection_iter(op->value->type, value);
    for (size_t i = 0; collection_next(&it, &key); i++)
        if (op->value->type->id != TYPE_MAP || i % 2 == 0)
            add_element(p, op->column, key);
    return true;
}

/* Returns false if the statement needs whole rows. */
static bool add_statement(struct picker *p, const struct work *w)
{
    const struct modify *m = w->modify;
    const struct conditions *c = m->conditions;
    if ((m->kind == MODIFY_DELETE && m->regular.count + m->statics.count == 0) ||
        (c && c->kind == IF_NOT_EXISTS))
        return false;
    for (const struct modify_op *op = m->regular.items;
         op && op < m->regular.items + m->regular.count; op++)
        p->is_whole[op->column->index] |= !add_written(p, w, op);
    for (size_t i = 0; c && i < c->regular_count; i++) {
        const struct condition *x = &c->items[i];
        p->is_whole[x->column->index] |= !add_key(p, w, x->column, x->element);
    }
    return true;
}

static bool has_large_columns(const struct table *t)
{
    for (uint16_t i = 0; i < t->columns_count; i++)
        if (!cas_always_reads(&t->columns[i]))
            return true;
    return false;
}

/* A change log needs the whole row for its order and its images. The form of a key is in the
 * newest cell, whichever that is. */
void cas_find_pick(struct cas_run *r)
{
    const struct table *t = cas_table(r);
    const struct modify_run *writes = &r->touched[0].writes;
    struct arena *a = r->env.arena;
    if (r->count > 1 || r->calls || t->options.changes.enabled || t->has_forms ||
        !has_large_columns(t))
        return;
    struct picker p = {a, buf_in(a), arena_array(a, bool, t->columns_count)};
    bool leaves_out = false;
    for (size_t i = 0; i < writes->works_count; i++)
        if (!add_statement(&p, &writes->works[i]))
            return;
    for (const struct column *c = t->columns; c < t->columns + t->columns_count; c++) {
        p.is_whole[c->index] |= cas_always_reads(c);
        leaves_out |= !p.is_whole[c->index];
        if (c->kind == COLUMN_REGULAR)
            add_span(&p, p.is_whole[c->index] ? span_of_column(c->id) : span_of_deletion(c->id));
    }
    if (!leaves_out)
        return;
    r->pick = row_pick_of((void *)p.spans.p, p.spans.n / sizeof(struct cell_span));
    r->is_picked_whole = p.is_whole;
}

const struct row_pick *cas_pick(const struct cas_run *r)
{
    return r->pick.count ? &r->pick : NULL;
}
