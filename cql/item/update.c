/* Evaluates updates in two passes. The first computes the new value of every target from the old
 * item. The second merges those values into a copy of the maps and lists on their paths, and shares
 * everything else with the old item.
 *
 * Each new value is charged against the size limit before it is built, so that a short expression
 * cannot make much more than one item's worth of work. */
#include "cql/item/expression_priv.h"

#define TOO_LARGE "Item size to update has exceeded the maximum allowed size"

struct updater {
    const struct item_update *update;
    const struct item_value *old;
    const struct item_value **written; /* for each target */
    size_t charged_bytes;              /* never more than the size of the new item */
    struct arena *arena;
    struct fail *fail;
};

static err_t refuse_type(const struct updater *u)
{
    return fail_set(u->fail, ERR_INVALID, "%s",
                    u->update->is_legacy
                        ? "Type mismatch for attribute to update"
                        : "An operand in the update expression has an incorrect data type");
}

static err_t charge(struct updater *u, size_t bytes)
{
    u->charged_bytes += bytes;
    return u->charged_bytes <= ITEM_BYTES_MAX ? OK : fail_set(u->fail, ERR_INVALID, TOO_LARGE);
}

/* --- Operands --------------------------------------------------------------------------------- */

/* Returns the operand that a chain of if_not_exists() stands for in the old item. */
static const struct item_node *choose(const struct updater *u, const struct item_node *n)
{
    while (n->kind == NODE_IF_NOT_EXISTS)
        n = item_path_find(n->first->path, u->old) ? n->first : n->last;
    return n;
}

/* Gives the value of a path or a placeholder. */
static err_t fetch(const struct updater *u, const struct item_node *n,
                   const struct item_value **out)
{
    *out = n->kind == NODE_PATH ? item_path_find(n->path, u->old) : n->value;
    if (*out == NULL)
        return fail_set(u->fail, ERR_INVALID,
                        "The provided expression refers to an attribute that does not exist in the "
                        "item");
    return OK;
}

static err_t append_list(struct updater *u, const struct item_value *list, struct buf *elements)
{
    if (list->type != ITEM_L)
        return refuse_type(u);
    TRY(charge(u, item_value_size(list) - ITEM_CONTAINER_BYTES));
    buf_put(elements, list->elements, list->count * sizeof *list->elements);
    return OK;
}

/* Nested calls of list_append() fill one array, without lists for the inner calls. */
static err_t append_operand(struct updater *u, const struct item_node *n, struct buf *elements)
{
    n = choose(u, n);
    if (n->kind == NODE_LIST_APPEND) {
        TRY(append_operand(u, n->first, elements));
        return append_operand(u, n->last, elements);
    }
    const struct item_value *list;
    TRY(fetch(u, n, &list));
    return append_list(u, list, elements);
}

static struct item_value list_of(const struct buf *elements)
{
    return (struct item_value){.type = ITEM_L,
                               .count = (uint32_t)(elements->n / sizeof(struct item_value)),
                               .elements = (const struct item_value *)elements->p};
}

static err_t fetch_number(const struct updater *u, const struct item_node *n, struct bytes *out)
{
    const struct item_value *v;
    n = choose(u, n);
    if (n->kind == NODE_LIST_APPEND)
        return refuse_type(u);
    TRY(fetch(u, n, &v));
    *out = v->bytes;
    return v->type == ITEM_N ? OK : refuse_type(u);
}

/* --- Actions ---------------------------------------------------------------------------------- */

static err_t compute_set(struct updater *u, const struct item_node *n, struct item_value *out)
{
    n = choose(u, n);
    if (n->kind == NODE_LIST_APPEND) {
        struct buf elements = buf_in(u->arena);
        TRY(append_operand(u, n, &elements));
        *out = list_of(&elements);
        return OK;
    }
    if (n->kind == NODE_PLUS || n->kind == NODE_MINUS) {
        struct bytes left = {0}, right = {0};
        TRY(fetch_number(u, n->first, &left));
        TRY(fetch_number(u, n->last, &right));
        *out = (struct item_value){.type = ITEM_N};
        return item_number_compute(n->kind == NODE_PLUS ? NUMBER_ADD : NUMBER_SUBTRACT, left, right,
                                   u->arena, &out->bytes, u->fail);
    }
    const struct item_value *v;
    TRY(fetch(u, n, &v));
    *out = *v;
    return charge(u, item_value_size(v));
}

static struct item_value set_union(const struct item_value *x, const struct item_value *y,
                                   struct arena *a)
{
    struct item_value *elements = arena_alloc(a, ((size_t)x->count + y->count) * sizeof *elements);
    uint32_t count = 0;
    for (size_t i = 0, j = 0; i < x->count || j < y->count;) {
        int order = i == x->count   ? 1
                    : j == y->count ? -1
                                    : item_scalar_compare(&x->elements[i], &y->elements[j]);
        elements[count++] = order <= 0 ? x->elements[i] : y->elements[j];
        i += order <= 0;
        j += order >= 0;
    }
    return (struct item_value){.type = x->type, .count = count, .elements = elements};
}

static struct item_value set_difference(const struct item_value *x, const struct item_value *y,
                                        struct arena *a)
{
    struct item_value *elements = arena_alloc(a, x->count * sizeof *elements);
    uint32_t count = 0;
    for (size_t i = 0; i < x->count; i++)
        if (!bsearch(&x->elements[i], y->elements, y->count, sizeof *elements, item_order_scalars))
            elements[count++] = x->elements[i];
    return (struct item_value){.type = x->type, .count = count, .elements = elements};
}

/* `old` is NULL or has the type of v. Only AttributeUpdates can add to a list. */
static err_t compute_add(struct updater *u, const struct item_value *old,
                         const struct item_value *v, struct item_value *out)
{
    *out = *v;
    if (old && v->type == ITEM_N)
        return item_number_compute(NUMBER_ADD, old->bytes, v->bytes, u->arena, &out->bytes,
                                   u->fail);
    if (old && v->type == ITEM_L) {
        struct buf elements = buf_in(u->arena);
        TRY(append_list(u, old, &elements));
        TRY(append_list(u, v, &elements));
        *out = list_of(&elements);
        return OK;
    }
    TRY(charge(u, item_value_size(v)));
    if (old)
        *out = set_union(old, v, u->arena);
    return OK;
}

/* Gives the value that a target has afterwards, or NULL if it has none. */
static err_t compute(struct updater *u, const struct item_target *t, const struct item_value **out)
{
    const struct item_node *action = t->action;
    *out = NULL;
    if (action->kind == NODE_REMOVE)
        return OK;
    struct item_value *result = arena_new(u->arena, struct item_value);
    if (action->kind == NODE_SET) {
        TRY(compute_set(u, action->last, result));
    } else {
        const struct item_value *old = item_path_find(t->path, u->old), *v = action->last->value;
        if (old && old->type != v->type)
            return refuse_type(u);
        if (action->kind == NODE_ADD)
            TRY(compute_add(u, old, v, result));
        else if (old == NULL || (*result = set_difference(old, v, u->arena)).count == 0)
            return OK;
    }
    if (t->path.count - 1 + item_value_depth(result) > ITEM_DEPTH_MAX)
        return fail_set(u->fail, ERR_INVALID, ITEM_TOO_DEEP);
    *out = result;
    return OK;
}

/* --- Merging ---------------------------------------------------------------------------------- */

/* The targets [from, to), which share their first `depth` steps. */
struct run {
    size_t from, to, depth;
};

static err_t merge(const struct updater *u, struct run run, const struct item_value *old,
                   const struct item_value **out);

/* Takes the targets that share the next step from the front of a run. */
static struct run take_child(const struct updater *u, struct run *run,
                             struct item_path_step *step_out)
{
    struct item_targets targets = u->update->targets;
    struct run child = {run->from, item_targets_run_end(targets, run->from, run->to, run->depth),
                        run->depth + 1};
    *step_out = targets.at[run->from].path.steps[run->depth];
    run->from = child.to;
    return child;
}

static err_t merge_map(const struct updater *u, struct run run, const struct item_value *old,
                       struct item_value *out)
{
    struct item_member *members =
        arena_alloc(u->arena, (old->count + run.to - run.from) * sizeof *members);
    *out = (struct item_value){.type = ITEM_M, .members = members};
    size_t i = 0;
    while (run.from < run.to) {
        struct item_path_step step;
        struct run child = take_child(u, &run, &step);
        while (i < old->count && bytes_compare(old->members[i].name, step.name) < 0)
            members[out->count++] = old->members[i++];
        bool exists = i < old->count && bytes_equal(old->members[i].name, step.name);
        const struct item_value *v;
        TRY(merge(u, child, exists ? &old->members[i++].value : NULL, &v));
        if (v)
            members[out->count++] = (struct item_member){step.name, *v};
    }
    while (i < old->count)
        members[out->count++] = old->members[i++];
    return OK;
}

/* Indexes are those of the old list. Values for indexes past its end are appended in order. */
static err_t merge_list(const struct updater *u, struct run run, const struct item_value *old,
                        struct item_value *out)
{
    struct item_value *elements =
        arena_alloc(u->arena, (old->count + run.to - run.from) * sizeof *elements);
    *out = (struct item_value){.type = ITEM_L, .elements = elements};
    size_t i = 0;
    while (run.from < run.to) {
        struct item_path_step step;
        struct run child = take_child(u, &run, &step);
        while (i < old->count && i < step.index)
            elements[out->count++] = old->elements[i++];
        const struct item_value *v;
        TRY(merge(u, child, i < old->count ? &old->elements[i++] : NULL, &v));
        if (v)
            elements[out->count++] = *v;
    }
    while (i < old->count)
        elements[out->count++] = old->elements[i++];
    return OK;
}

/* Gives the new value at the steps that the run shares. Both values are NULL if there is none. */
static err_t merge(const struct updater *u, struct run run, const struct item_value *old,
                   const struct item_value **out)
{
    struct item_path first = u->update->targets.at[run.from].path;
    *out = u->written[run.from];
    if (first.count == run.depth)
        return OK;
    bool is_list = bytes_is_null(first.steps[run.depth].name);
    if (old == NULL || old->type != (is_list ? ITEM_L : ITEM_M))
        return fail_set(
            u->fail, ERR_INVALID,
            "The document path provided in the update expression is invalid for update");
    struct item_value *merged = arena_new(u->arena, struct item_value);
    *out = merged;
    return is_list ? merge_list(u, run, old, merged) : merge_map(u, run, old, merged);
}

/* --- Keys ------------------------------------------------------------------------------------- */

/* Checks a value that is written to a target against each index that has the target in its key. */
static err_t check_indexed(struct item_keys keys, const struct item_target *t,
                           const struct item_value *v, bool is_computed, struct fail *fail)
{
    for (size_t k = 1; v && t->path.count == 1 && k < keys.count; k++) {
        const struct item_key_schema *index = &keys.schemas[k];
        for (size_t i = 0; i < index->count; i++) {
            if (!bytes_equal(index->attributes[i].name, t->path.steps[0].name))
                continue;
            if (is_computed && v->type != index->attributes[i].type)
                return fail_set(fail, ERR_INVALID,
                                "The update expression attempted to update the secondary index key "
                                "to unsupported type");
            TRY(item_key_check_indexed(index, i, v, true, fail));
        }
    }
    return OK;
}

err_t item_update_check(const struct item_update *update, struct item_keys keys, struct fail *fail)
{
    struct item_targets targets = update->targets;
    for (size_t k = 0; k < keys.schemas->count; k++) {
        struct bytes name = keys.schemas->attributes[k].name;
        for (size_t i = 0; i < targets.count; i++)
            if (bytes_equal(targets.at[i].path.steps[0].name, name))
                return fail_set(fail, ERR_INVALID,
                                ITEM_WERE_INVALID
                                "Cannot update attribute %.*s. This attribute is part of the key",
                                BYTES_FMT(name));
    }
    for (size_t i = 0; i < targets.count; i++) {
        const struct item_target *t = &targets.at[i];
        TRY(check_indexed(keys, t, t->action->last->value, false, fail));
        TRY(item_path_check_keys(t->path, keys, fail));
    }
    return OK;
}

/* An operand, ADD and DELETE can fail by the stored value, and a nested path by its parent's. */
bool item_update_reads(const struct item_update *update)
{
    for (size_t i = 0; i < update->targets.count; i++) {
        const struct item_target *t = &update->targets.at[i];
        bool is_given = t->action->kind == NODE_SET && t->action->last->kind == NODE_VALUE;
        if (t->path.count > 1 || !(is_given || t->action->kind == NODE_REMOVE))
            return true;
    }
    return false;
}

err_t item_update_apply(const struct item_update *update, struct item_keys keys,
                        const struct item_value *old, struct arena *a, struct item_updated *out,
                        struct fail *fail)
{
    struct item_targets targets = update->targets;
    out->written = arena_array(a, const struct item_value *, targets.count);
    struct updater u = {update, old, out->written, .arena = a, .fail = fail};
    for (size_t i = 0; i < targets.count; i++) {
        TRY(compute(&u, &targets.at[i], &u.written[i]));
        TRY(check_indexed(keys, &targets.at[i], u.written[i], true, fail));
    }
    TRY(merge_map(&u, (struct run){.to = targets.count}, old, &out->item));
    for (size_t i = 0; i < targets.count; i++)
        if (targets.at[i].action->kind == NODE_REMOVE) /* a list's next element has moved up */
            out->written[i] = item_path_find(targets.at[i].path, &out->item);
    out->size = item_size(&out->item);
    return out->size <= ITEM_BYTES_MAX ? OK : fail_set(fail, ERR_INVALID, TOO_LARGE);
}
