/* What the indexes of a table mean for a WHERE: which restrictions one of them answers, and whether
 * ALLOW FILTERING is needed all the same (Cassandra's StatementRestrictions and Index.Group). Rows
 * are checked against every restriction in any case: see select_filter.c. */
#include "cql/plan/restrict_priv.h"

#include "cql/schema/index.h"

/* No index finds what a collection lacks, or one entry of a frozen map. */
static bool has_part(const struct table *t, const struct index *x, const struct column *c,
                     enum ast_operator op)
{
    switch (op) {
    case AST_OP_EQ: return !c->type->frozen && index_supports(t, x, c, INDEX_OP_EQ);
    case AST_OP_CONTAINS: return index_supports(t, x, c, INDEX_OP_CONTAINS);
    case AST_OP_CONTAINS_KEY: return index_supports(t, x, c, INDEX_OP_CONTAINS_KEY);
    default: return false;
    }
}

static bool any_operator(const struct table *t, const struct index *x, const struct restriction *r,
                         const struct column *c)
{
    bool any = false;
    switch (r->kind) {
    case RESTRICTION_EQ: return index_supports(t, x, c, INDEX_OP_EQ);
    case RESTRICTION_IN: return index_supports(t, x, c, INDEX_OP_IN);
    case RESTRICTION_SLICE:
        return (r->start.set || r->end.set) && index_supports(t, x, c, INDEX_OP_RANGE);
    case RESTRICTION_LIKE: return index_supports(t, x, c, INDEX_OP_LIKE);
    case RESTRICTION_ANN: return index_supports(t, x, c, INDEX_OP_ANN);
    case RESTRICTION_CONTAINS:
        for (size_t i = 0; i < r->contains_count; i++)
            any |= has_part(t, x, c, r->contains[i].op);
        return any;
    }
    return false;
}

bool restriction_has_index(const struct table *t, const struct restriction *r)
{
    for (size_t i = 0; i < t->indexes_count; i++)
        for (uint16_t k = 0; k < r->columns_count; k++)
            if (any_operator(t, &t->indexes[i], r, r->columns[k]))
                return true;
    return false;
}

/* The indexes of SAI answer together, each other one alone. */
static bool is_in_group(const struct index *x, const struct index *group)
{
    return x == group || (x->engine == INDEX_SAI && group->engine == INDEX_SAI);
}

/* Cassandra's first indexes look up one of several CONTAINS, and filter by the others. */
static bool answers(const struct table *t, const struct index *group, const struct restriction *r,
                    const struct column *c)
{
    for (size_t i = 0; i < t->indexes_count; i++) {
        const struct index *x = &t->indexes[i];
        if (is_in_group(x, group) && r->excluded == NULL && any_operator(t, x, r, c) &&
            (r->kind != RESTRICTION_CONTAINS || r->contains_count == 1 || x->engine == INDEX_SAI))
            return true;
    }
    return false;
}

static bool answers_all(const struct table *t, const struct index *group,
                        struct restriction *const *restrictions, size_t count)
{
    for (size_t i = 0; i < count; i++)
        for (uint16_t k = 0; restrictions[i] && k < restrictions[i]->columns_count; k++)
            if (!answers(t, group, restrictions[i], restrictions[i]->columns[k]))
                return false;
    return true;
}

bool restrictions_need_filtering(const struct restrictions *r)
{
    const struct table *t = r->table;
    bool any = r->others_count || (r->asks_pk && r->pk_count) || (r->asks_ck && r->ck_count);
    if (!any)
        return r->ck_count > 0;
    for (size_t i = 0; i < t->indexes_count; i++) {
        const struct index *group = &t->indexes[i];
        if ((!r->asks_pk || answers_all(t, group, r->pk, t->pk_count)) &&
            (!r->asks_ck || answers_all(t, group, r->ck, t->ck_count)) &&
            answers_all(t, group, r->others, r->others_count))
            return false;
    }
    return true;
}

unsigned restrict_folds(const struct table *t, const struct column *c, enum index_operator op)
{
    unsigned folds = 0;
    for (size_t i = 0; i < t->indexes_count; i++) {
        if (!index_supports(t, &t->indexes[i], c, op))
            continue;
        if (t->indexes[i].engine == INDEX_LEGACY) /* is preferred */
            return 0;
        folds = t->indexes[i].folds;
    }
    return folds;
}

/* --- WITH included_indexes, excluded_indexes -------------------------------------------------- */

/* Sets a place in `marks` for each index of t that is named. */
static err_t mark_indexes(struct compile *c, const struct table *t,
                          const struct ast_index_names *names, bool *marks)
{
    for (size_t i = 0; i < names->items_count; i++) {
        const struct ast_qualified_name *n = &names->items[i];
        const struct index *x = table_index_named(t, n->name.text);
        if (ast_name_present(n->keyspace) && !bytes_equal(n->keyspace.text, t->keyspace))
            return fail_set(c->fail, ERR_INVALID,
                            "Index %.*s.%.*s is not in the same keyspace as the queried table.",
                            BYTES_FMT(n->keyspace.text), BYTES_FMT(n->name.text));
        if (x == NULL)
            return fail_set(c->fail, ERR_INVALID, "Table %.*s doesn't have an index named %.*s",
                            BYTES_FMT(t->name), BYTES_FMT(n->name.text));
        marks[x - t->indexes] = true;
    }
    return OK;
}

err_t restrict_choose_indexes(struct compile *c, const struct restrict_input *in,
                              struct restrictions *r)
{
    const struct table *t = in->table;
    r->table = t;
    if (in->included == NULL || in->included->items_count + in->excluded->items_count == 0)
        return OK;
    bool *included = arena_array(c->arena, bool, t->indexes_count + 1),
         *excluded = arena_array(c->arena, bool, t->indexes_count + 1);
    TRY(mark_indexes(c, t, in->included, included));
    TRY(mark_indexes(c, t, in->excluded, excluded));
    struct table *left = arena_new(c->arena, struct table);
    *left = *t;
    left->indexes = arena_array(c->arena, struct index, t->indexes_count + 1);
    left->indexes_count = 0;
    for (size_t i = 0; i < t->indexes_count; i++) {
        if (included[i] && excluded[i])
            return fail_set(c->fail, ERR_INVALID,
                            "Indexes cannot be both included and excluded: %.*s",
                            BYTES_FMT(t->indexes[i].name));
        if (excluded[i])
            continue;
        included[left->indexes_count] = included[i];
        left->indexes[left->indexes_count++] = t->indexes[i];
    }
    left->lists_count = left->indexes_count;
    r->table = left;
    r->included = in->included->items_count ? included : NULL;
    return OK;
}

static bool answers_any(const struct table *t, const struct index *x,
                        struct restriction *const *restrictions, size_t count)
{
    for (size_t i = 0; i < count; i++)
        for (uint16_t k = 0; restrictions[i] && k < restrictions[i]->columns_count; k++)
            if (any_operator(t, x, restrictions[i], restrictions[i]->columns[k]))
                return true;
    return false;
}

err_t restrict_check_included(const struct restrictions *r, struct fail *fail)
{
    const struct table *t = r->table;
    const struct index *group = NULL;
    for (size_t i = 0; r->included && i < t->indexes_count; i++) {
        const struct index *x = &t->indexes[i];
        if (!r->included[i])
            continue;
        bool is_used = answers_any(t, x, r->others, r->others_count) ||
                       (r->asks_pk && answers_any(t, x, r->pk, t->pk_count)) ||
                       (r->asks_ck && answers_any(t, x, r->ck, t->ck_count));
        if (!is_used || (group && !is_in_group(x, group)))
            return fail_set(
                fail, ERR_INVALID,
                "It's not possible to use all the specified included indexes with this query.");
        group = x;
    }
    return OK;
}

/* --- ORDER BY … ANN OF ------------------------------------------------------------------------ */

static bool is_indexed(const struct table *t, const struct column *c)
{
    for (size_t i = 0; i < t->indexes_count; i++)
        if (t->indexes[i].column_id == c->id)
            return true;
    return false;
}

static bool all_are_indexed(const struct table *t, struct restriction *const *restrictions,
                            size_t count)
{
    for (size_t i = 0; i < count; i++)
        for (uint16_t k = 0; restrictions[i] && k < restrictions[i]->columns_count; k++)
            if (!is_indexed(t, restrictions[i]->columns[k]))
                return false;
    return true;
}

static err_t check_ann(struct compile *c, const struct restrictions *r, const struct column *ann,
                       bool pk_filters, bool ck_filters)
{
    static const char all[] =
        "ANN ordering by vector requires all restricted column(s) to be indexed";
    const struct table *t = r->table;
    if (ann->type->id != TYPE_VECTOR || ann->type->params[0]->id != TYPE_FLOAT)
        return fail_set(c->fail, ERR_INVALID,
                        "ANN ordering is only supported on float vector indexes");
    if (!is_indexed(t, ann))
        return fail_set(c->fail, ERR_INVALID,
                        "ANN ordering by vector requires the column to be indexed");
    if (pk_filters || !all_are_indexed(t, r->others, r->others_count))
        return fail_set(c->fail, ERR_INVALID, all);
    if (!all_are_indexed(t, r->ck, t->ck_count) && (r->pk_count < t->pk_count || ck_filters))
        return fail_set(c->fail, ERR_INVALID, all);
    return OK;
}

err_t restrict_check_vectors(struct compile *c, const struct restrictions *r, bool pk_filters,
                             bool ck_filters)
{
    const struct column *vector = NULL;
    for (size_t i = 0; i < r->others_count; i++) {
        const struct column *column = r->others[i]->columns[0];
        if (r->others[i]->kind == RESTRICTION_ANN)
            return check_ann(c, r, column, pk_filters, ck_filters);
        if (column->type->id == TYPE_VECTOR && vector == NULL)
            vector = column;
    }
    if (vector && is_indexed(r->table, vector))
        return fail_set(c->fail, ERR_INVALID, "Vector indexes only support ANN queries");
    return OK;
}
