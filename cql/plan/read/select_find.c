/* Which conditions of a SELECT an index is to find the rows of. Whatever it finds is checked
 * against every condition (select_filter.c), so one index is enough, and the best is the one that
 * few rows are in. What is known here is how conditions look; who has rows counts
 * (select_pick_find()). */
#include "cql/plan/read/select_priv.h"
#include "cql/plan/restrict_priv.h"

#include "cql/data/terms.h"
#include "cql/types/words.h"

#include <stdlib.h>

/* An IN of more values is left to a scan. Of several finds each is counted up to this. */
enum { IN_MAX = 256, COUNT_MAX = 256 };

/* What the conditions on its column leave of an index. */
struct found {
    struct find find;
    unsigned worth; /* the more, the fewer rows may be expected; 0: the index is of no use */
    /* Of whole values. */
    struct slice range;
    unsigned bounds;
};

/* What is compared with = or CONTAINS, and so has one term. */
static bool has_term(const struct filter *f, enum index_operator *op)
{
    switch (f->op) {
    case FILTER_EQ:
    case FILTER_LIKE_MATCHES: *op = INDEX_OP_EQ; return true;
    case FILTER_ENTRY: *op = INDEX_OP_EQ; return !f->column->type->frozen;
    case FILTER_CONTAINS: *op = INDEX_OP_CONTAINS; return true;
    case FILTER_CONTAINS_KEY: *op = INDEX_OP_CONTAINS_KEY; return true;
    default: return false;
    }
}

/* Texts that are equal are so when both are folded, but not the other way round. */
static void by_term(const struct select_run *r, const struct index *x, const struct filter *f,
                    enum index_operator op, struct found *out)
{
    const struct table *t = r->select->table;
    if (!index_supports(t, x, f->column, op) || (f->folds && f->folds != x->folds))
        return;
    unsigned worth = f->op == FILTER_ENTRY ? 12 : 11;
    switch (index_type(t, x)->id) {
    case TYPE_BOOLEAN: worth = 2; break;
    case TYPE_TINYINT: worth = 7; break;
    default: break;
    }
    if (worth <= out->worth)
        return;
    out->worth = worth;
    out->find = (struct find){.slot = x->slot,
                              .term = term_of_condition(t, x, f->key, f->value, r->env->arena)};
}

/* True if the index has values of the column as they are, and in their order. */
static bool has_order(const struct table *t, const struct index *x)
{
    const struct type *type = index_type(t, x);
    return x->target == INDEX_VALUE && type->params_count == 0 && !type_is_multicell(type);
}

static int by_lower(const void *a, const void *b)
{
    return bytes_compare(((const struct slice *)a)->lower, ((const struct slice *)b)->lower);
}

static void by_values(const struct select_run *r, const struct index *x, const struct filter *f,
                      struct found *out)
{
    size_t count = 0, kept = 0;
    if (f->values_count > IN_MAX || out->worth >= 10)
        return;
    struct slice *ranges = arena_array(r->env->arena, struct slice, f->values_count);
    for (size_t i = 0; i < f->values_count; i++)
        if (!bytes_is_null(f->values[i]))
            ranges[count++] = terms_between(r->select->table, x, f->values[i], true, f->values[i],
                                            true, r->env->arena);
    if (count > 1)
        qsort(ranges, count, sizeof *ranges, by_lower);
    for (size_t i = 0; i < count; i++)
        if (kept == 0 || !bytes_equal(ranges[kept - 1].lower, ranges[i].lower))
            ranges[kept++] = ranges[i];
    if (kept == 0)
        return;
    out->worth = 10;
    out->find = (struct find){.slot = x->slot, .ranges = ranges, .ranges_count = kept};
}

static void narrow(struct found *out, struct slice s, unsigned bounds)
{
    if (out->bounds == 0)
        out->range = s;
    if (bytes_compare(s.lower, out->range.lower) > 0)
        out->range.lower = s.lower;
    if (bytes_compare(s.upper, out->range.upper) < 0)
        out->range.upper = s.upper;
    out->bounds += bounds;
}

static void by_order(const struct select_run *r, const struct index *x, const struct filter *f,
                     struct found *out)
{
    const struct table *t = r->select->table;
    struct arena *a = r->env->arena;
    struct bytes v = f->value, none = BYTES_NULL;
    bool same_texts = f->folds == x->folds;
    switch (f->op) {
    case FILTER_LT:
    case FILTER_LTE:
        if (same_texts)
            narrow(out, terms_between(t, x, none, true, v, f->op == FILTER_LTE, a), 1);
        break;
    case FILTER_GT:
    case FILTER_GTE:
        if (same_texts)
            narrow(out, terms_between(t, x, v, f->op == FILTER_GTE, none, true, a), 1);
        break;
    case FILTER_LIKE_PREFIX:
        if (same_texts)
            narrow(out, terms_of_prefix(t, x, v, a), 2);
        break;
    case FILTER_LIKE_SUFFIX:
    case FILTER_LIKE_CONTAINS:
        if (same_texts && memchr(v.p, 0, v.n) == NULL && memchr(v.p, 1, v.n) == NULL) {
            narrow(out, terms_between(t, x, none, true, none, true, a), 1);
            out->find.part = v; /* as it stands in a term: types/key.h */
        }
        break;
    case FILTER_IN: by_values(r, x, f, out); break;
    default: break;
    }
}

/* The longest word is likely the rarest. Ranges are not narrowed by each other, as a row may have
 * one word in each. */
static void by_word(const struct select_run *r, const struct index *x, const struct filter *f,
                    struct found *out)
{
    struct filter one = *f;
    one.value.n = 0;
    for (struct bytes rest = f->value, word; words_next(f->split, &rest, &word);)
        if (word.n > one.value.n)
            one.value = word;
    if (f->op == FILTER_LIKE_MATCHES)
        by_term(r, x, &one, INDEX_OP_LIKE_MATCHES, out);
    else if (out->bounds == 0 && out->worth == 0)
        by_order(r, x, &one, out);
}

static void consider(const struct select_run *r, const struct index *x, const struct filters *all,
                     struct found *out)
{
    const struct table *t = r->select->table;
    enum index_operator op;
    for (size_t i = 0; i < all->count; i++) {
        const struct filter *f = &all->items[i];
        if (f->column->id != x->column_id || f->split != x->split)
            continue;
        if (x->split)
            by_word(r, x, f, out);
        else if (has_term(f, &op))
            by_term(r, x, f, op, out);
        else if (has_order(t, x))
            by_order(r, x, f, out);
    }
}

/* The range, where nothing better was found. */
static void take_range(const struct select_run *r, const struct index *x, struct found *f)
{
    if (f->worth || f->bounds == 0)
        return;
    struct slice *range = arena_new(r->env->arena, struct slice);
    *range = f->range;
    if (bytes_compare(range->lower, range->upper) > 0)
        range->upper = range->lower; /* nothing can match */
    f->worth = f->find.part.n ? 1 : f->bounds > 1 ? 6 : 3;
    f->find.slot = x->slot;
    f->find.ranges = range;
    f->find.ranges_count = 1;
}

bool select_may_search(const struct select_run *r)
{
    const struct read_command *c = &r->command;
    if (r->nothing || c->is_range)
        return !r->nothing;
    return (r->filters.count || r->select->ann) && c->keys_count == 1 && !c->reversed &&
           !c->static_only && !c->partition_limit && c->table->ck_count;
}

err_t select_find(struct select_run *r)
{
    const struct table *t = r->select->where->table;
    const bool *included = r->select->where->included;
    struct filters sliced = {0};
    unsigned *worth = arena_array(r->env->arena, unsigned, t->indexes_count);
    if (r->command.is_range)
        TRY(filters_of_slices(r->select->where, r->env, &sliced));
    r->finds = arena_array(r->env->arena, struct find, t->indexes_count);
    for (size_t i = 0; i < t->indexes_count; i++) {
        const struct index *x = &t->indexes[i];
        struct found f = {0};
        if (included && !included[i])
            continue;
        /* A partition that has a static value has it in all of its rows. */
        if (!r->command.is_range && table_column_by_id(t, x->column_id)->kind == COLUMN_STATIC)
            continue;
        consider(r, x, &r->filters, &f);
        consider(r, x, &sliced, &f);
        take_range(r, x, &f);
        /* A range of terms is looked at whole, for whichever partition. */
        if (f.worth == 0 || (f.find.ranges_count && !r->command.is_range))
            continue;
        size_t at = r->finds_count++;
        for (; at > 0 && worth[at - 1] < f.worth; at--) {
            worth[at] = worth[at - 1];
            r->finds[at] = r->finds[at - 1];
        }
        worth[at] = f.worth;
        r->finds[at] = f.find;
    }
    if (r->finds_count)
        r->command.find = &r->finds[0];
    return OK;
}

void select_search_nothing(struct select_run *r)
{
    r->command.find = NULL;
}

void select_pick_find(struct select_run *r, select_count *count, void *ctx)
{
    uint32_t least = COUNT_MAX;
    for (size_t i = 0; r->finds_count > 1 && i < r->finds_count && least > 0; i++) {
        uint32_t n = count(ctx, r->select->table, &r->finds[i], least);
        if (n >= least)
            continue;
        least = n;
        r->command.find = &r->finds[i];
    }
}
