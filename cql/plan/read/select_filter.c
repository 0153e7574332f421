/* What rows are checked for beyond the ranges that were read: ALLOW FILTERING, and conditions that
 * indexes answer (Cassandra's RowFilter). */
#include "cql/plan/read/select_priv.h"
#include "cql/plan/restrict_priv.h"

#include "cql/types/fold.h"
#include "cql/types/value.h"
#include "cql/types/words.h"

/* Each is looked for in the whole text. */
enum { LIKE_WORDS_MAX = 64 };

/* --- Making ----------------------------------------------------------------------------------- */

static err_t check_bound(struct exec_env *env, struct bytes v, const struct column *c,
                         const char *what)
{
    if (!bytes_is_null(v) && !bytes_is_unset(v))
        return OK;
    return fail_set(env->fail, ERR_INVALID, "Unsupported %s %s for column %.*s",
                    bytes_is_null(v) ? "null" : "unset", what, BYTES_FMT(c->name));
}

static struct filter *add(struct filters *f, const struct column *c, enum filter_op op)
{
    struct filter *one = &f->items[f->count++];
    *one = (struct filter){.column = c, .op = op};
    return one;
}

/* Both sides are compared as the index of such conditions has them. */
static void fold(struct filter *f, const struct restrictions *r, struct exec_env *env,
                 enum index_operator op)
{
    f->folds = (uint8_t)restrict_folds(r->table, f->column, op);
    f->key = text_fold(f->key, f->folds, env->arena);
    f->value = text_fold(f->value, f->folds, env->arena);
}

/* 'a%', '%a', '%a%' or 'a'. */
static enum filter_op like_of(struct bytes pattern, struct bytes *text)
{
    bool open_end = pattern.n > 0 && pattern.p[pattern.n - 1] == '%',
         open_start = pattern.n > 0 && pattern.p[0] == '%';
    size_t cut = (size_t)open_end + open_start;
    *text = pattern.n <= cut ? bytes_str("") : bytes_of(pattern.p + open_start, pattern.n - cut);
    return open_end && open_start ? FILTER_LIKE_CONTAINS
           : open_end             ? FILTER_LIKE_PREFIX
           : open_start           ? FILTER_LIKE_SUFFIX
                                  : FILTER_LIKE_MATCHES;
}

static err_t add_like(struct filters *f, const struct restrictions *all,
                      const struct restriction *r, struct exec_env *env)
{
    static const struct {
        enum index_operator op;
        const char *text;
    } likes[] = {
        [FILTER_LIKE_PREFIX] = {INDEX_OP_LIKE_PREFIX, "LIKE '<term>%'"},
        [FILTER_LIKE_SUFFIX] = {INDEX_OP_LIKE_SUFFIX, "LIKE '%<term>'"},
        [FILTER_LIKE_CONTAINS] = {INDEX_OP_LIKE_CONTAINS, "LIKE '%<term>%'"},
        [FILTER_LIKE_MATCHES] = {INDEX_OP_LIKE_MATCHES, "LIKE '<term>'"},
    };
    const struct column *c = r->columns[0];
    struct filter *one = add(f, c, FILTER_LIKE_MATCHES);
    struct bytes pattern;
    uint16_t count;
    TRY(restrict_tuple_eval(&r->values[0], env, &pattern, &count));
    TRY(check_bound(env, pattern, c, "value"));
    one->op = like_of(pattern, &one->value);
    if (one->value.n == 0)
        return fail_set(env->fail, ERR_INVALID, "LIKE value can't be empty.");
    bool supported = all->allow_filtering;
    for (size_t i = 0; i < all->table->indexes_count; i++)
        if (index_supports(all->table, &all->table->indexes[i], c, likes[one->op].op)) {
            supported = true;
            one->split = all->table->indexes[i].split;
        }
    if (!supported)
        return fail_set(env->fail, ERR_INVALID,
                        "%.*s %s %.*s is only supported on properly indexed columns",
                        BYTES_FMT(c->name), likes[one->op].text, BYTES_FMT(one->value));
    fold(one, all, env, likes[one->op].op);
    struct bytes rest = one->value, word;
    for (unsigned n = 0; one->split && words_next(one->split, &rest, &word); n++)
        if (n == LIKE_WORDS_MAX)
            return fail_set(env->fail, ERR_INVALID, "LIKE value can't have more than %d words.",
                            LIKE_WORDS_MAX);
    return OK;
}

static err_t add_eq(struct filters *f, const struct restrictions *all, const struct restriction *r,
                    struct exec_env *env)
{
    struct bytes *values = arena_alloc(env->arena, r->columns_count * sizeof *values);
    uint16_t count;
    TRY(restrict_tuple_eval(&r->values[0], env, values, &count));
    for (uint16_t i = 0; i < r->columns_count; i++) {
        struct filter *one = add(f, r->columns[i], FILTER_EQ);
        one->value = i < count ? values[i] : BYTES_NULL;
        TRY(check_bound(env, one->value, r->columns[i], "value"));
        fold(one, all, env, INDEX_OP_EQ);
    }
    return OK;
}

static err_t add_bound(struct filters *f, const struct restriction *r,
                       const struct restrict_bound *b, bool is_start, struct exec_env *env)
{
    if (!b->set)
        return OK;
    uint16_t count;
    enum filter_op op = is_start ? (b->inclusive ? FILTER_GTE : FILTER_GT)
                                 : (b->inclusive ? FILTER_LTE : FILTER_LT);
    struct filter *one = add(f, r->columns[0], op);
    TRY(restrict_tuple_eval(&b->value, env, &one->value, &count));
    return check_bound(env, one->value, r->columns[0], "value");
}

static err_t add_contains(struct filters *f, const struct restrictions *all,
                          const struct restriction *r, struct exec_env *env)
{
    static const enum filter_op ops[] = {
        [AST_OP_EQ] = FILTER_ENTRY,
        [AST_OP_NEQ] = FILTER_OTHER_ENTRY,
        [AST_OP_CONTAINS] = FILTER_CONTAINS,
        [AST_OP_CONTAINS_KEY] = FILTER_CONTAINS_KEY,
        [AST_OP_NOT_CONTAINS] = FILTER_NOT_CONTAINS,
        [AST_OP_NOT_CONTAINS_KEY] = FILTER_NOT_CONTAINS_KEY,
    };
    for (size_t i = 0; i < r->contains_count; i++) {
        const struct restrict_contains *c = &r->contains[i];
        bool entry = c->key && c->value;
        struct filter *one = add(f, r->columns[0], ops[c->op]);
        if (c->key) {
            TRY(term_eval(c->key, env, &one->key));
            TRY(check_bound(env, one->key, r->columns[0], entry ? "map key" : "value"));
        }
        if (c->value) {
            TRY(term_eval(c->value, env, &one->value));
            TRY(check_bound(env, one->value, r->columns[0], entry ? "map value" : "value"));
        }
        if (!entry)
            fold(one, all, env, c->key ? INDEX_OP_CONTAINS_KEY : INDEX_OP_CONTAINS);
    }
    return OK;
}

static err_t add_restriction(struct filters *f, const struct restrictions *all,
                             const struct restriction *r, struct exec_env *env)
{
    struct filter *one;
    switch (r->kind) {
    case RESTRICTION_EQ: return add_eq(f, all, r, env);
    case RESTRICTION_IN:
        if (r->columns_count > 1)
            return fail_set(env->fail, ERR_INVALID, "Multicolumn IN filters are not supported");
        one = add(f, r->columns[0], FILTER_IN);
        return restriction_values(r, env, true, &one->values,
                                  &one->values_count); /* a null matches nothing */
    case RESTRICTION_SLICE:
        if (r->tuple)
            return fail_set(env->fail, ERR_INVALID,
                            "Multi-column slice restrictions cannot be used for filtering.");
        for (const struct restriction *x = r->excluded; x; x = x->excluded) {
            one = add(f, r->columns[0], FILTER_NOT_IN);
            TRY(restriction_values(x, env, false, &one->values, &one->values_count));
        }
        TRY(add_bound(f, r, &r->start, true, env));
        return add_bound(f, r, &r->end, false, env);
    case RESTRICTION_CONTAINS: return add_contains(f, all, r, env);
    case RESTRICTION_LIKE: return add_like(f, all, r, env);
    case RESTRICTION_ANN: return OK;
    }
    return OK;
}

static size_t filters_of(const struct restriction *r)
{
    size_t of_slice = 2;
    for (const struct restriction *x = r->excluded; x; x = x->excluded)
        of_slice++;
    return r->kind == RESTRICTION_CONTAINS ? r->contains_count
           : r->kind == RESTRICTION_SLICE  ? of_slice
                                           : r->columns_count;
}

err_t filters_make(const struct restrictions *r, struct exec_env *env, struct filters *out)
{
    const struct table *t = r->table;
    size_t most = 0;
    *out = (struct filters){0};
    if (!r->filters)
        return OK;
    for (uint16_t i = 0; i < t->pk_count; i++)
        most += r->pk[i] ? filters_of(r->pk[i]) : 0;
    for (uint16_t i = 0; i < t->ck_count; i++)
        most += r->ck[i] ? filters_of(r->ck[i]) : 0;
    for (size_t i = 0; i < r->others_count; i++)
        most += filters_of(r->others[i]);
    out->items = arena_array(env->arena, struct filter, most);
    for (uint16_t i = 0; r->filters_pk && i < t->pk_count; i++)
        if (r->pk[i])
            TRY(add_restriction(out, r, r->pk[i], env));
    uint16_t position = 0;
    for (uint16_t i = 0; i < t->ck_count; i++) {
        const struct restriction *one = r->ck[i];
        if (one == NULL || one->columns[0]->position != i)
            continue;
        if (restriction_filters(one, position))
            TRY(add_restriction(out, r, one, env));
        else if (one->kind != RESTRICTION_SLICE)
            position = i + one->columns_count;
    }
    for (size_t i = 0; i < r->others_count; i++)
        TRY(add_restriction(out, r, r->others[i], env));
    return OK;
}

err_t filters_of_slices(const struct restrictions *r, struct exec_env *env, struct filters *out)
{
    const struct table *t = r->table;
    size_t most = 0;
    uint16_t position = 0;
    for (uint16_t i = 0; i < t->ck_count; i++)
        most += r->ck[i] ? filters_of(r->ck[i]) : 0;
    *out = (struct filters){arena_array(env->arena, struct filter, most), 0};
    for (uint16_t i = 0; i < t->ck_count; i++) {
        const struct restriction *one = r->ck[i];
        if (one == NULL || one->columns[0]->position != i || restriction_filters(one, position))
            continue;
        if (one->kind != RESTRICTION_SLICE)
            position = i + one->columns_count;
        if (one->columns_count == 1 && !one->tuple)
            TRY(add_restriction(out, r, one, env));
    }
    return OK;
}

/* --- Matching --------------------------------------------------------------------------------- */

static bool collection_has(const struct type *t, struct bytes collection, const struct filter *f,
                           struct arena *scratch)
{
    struct collection_iter it = collection_iter(t, collection);
    struct bytes key, value;
    while (collection_next(&it, &key)) {
        value = key;
        if (t->id == TYPE_MAP && !collection_next(&it, &value))
            return false;
        if (f->folds && f->key.p == NULL)
            value = text_fold(value, f->folds, scratch);
        else if (f->folds)
            key = text_fold(key, f->folds, scratch);
        bool key_fits = f->key.p == NULL || (key.p && type_compare(t->params[0], key, f->key) == 0);
        const struct type *value_type = t->params[t->id == TYPE_MAP ? 1 : 0];
        bool value_fits =
            f->value.p == NULL || (value.p && (type_compare(value_type, value, f->value) == 0) !=
                                                  (f->op == FILTER_OTHER_ENTRY));
        if (key_fits && value_fits)
            return true;
    }
    return false;
}

static bool text_matches(const struct filter *f, struct bytes v, struct bytes x)
{
    switch (f->op) {
    case FILTER_LIKE_PREFIX: return bytes_starts_with(v, x);
    case FILTER_LIKE_SUFFIX: return v.n >= x.n && bytes_equal(bytes_skip(v, v.n - x.n), x);
    case FILTER_LIKE_CONTAINS: return memmem(v.p, v.n, x.p, x.n) != NULL;
    default: return bytes_equal(v, x);
    }
}

static bool words_match(const struct filter *f, struct bytes v)
{
    bool found = false;
    for (struct bytes wanted = f->value, x; words_next(f->split, &wanted, &x);) {
        found = false;
        for (struct bytes rest = v, word; !found && words_next(f->split, &rest, &word);)
            found = text_matches(f, word, x);
        if (!found)
            break;
    }
    return found;
}

bool filter_matches(const struct filter *f, struct bytes v, struct arena *scratch)
{
    const struct type *t = f->column->type;
    if (f->folds && !type_is_collection(t))
        v = text_fold(v, f->folds, scratch);
    switch (f->op) {
    case FILTER_EQ: return type_compare(t, v, f->value) == 0;
    case FILTER_LT: return type_compare(t, v, f->value) < 0;
    case FILTER_LTE: return type_compare(t, v, f->value) <= 0;
    case FILTER_GT: return type_compare(t, v, f->value) > 0;
    case FILTER_GTE: return type_compare(t, v, f->value) >= 0;
    case FILTER_IN:
    case FILTER_NOT_IN:
        for (size_t i = 0; i < f->values_count; i++)
            if (!bytes_is_null(f->values[i]) && type_compare(t, v, f->values[i]) == 0)
                return f->op == FILTER_IN;
        return f->op == FILTER_NOT_IN;
    case FILTER_NOT_CONTAINS:
    case FILTER_NOT_CONTAINS_KEY: return !collection_has(t, v, f, scratch);
    case FILTER_OTHER_ENTRY:
    case FILTER_CONTAINS:
    case FILTER_CONTAINS_KEY:
    case FILTER_ENTRY: return collection_has(t, v, f, scratch);
    case FILTER_LIKE_PREFIX:
    case FILTER_LIKE_SUFFIX:
    case FILTER_LIKE_CONTAINS:
    case FILTER_LIKE_MATCHES: return f->split ? words_match(f, v) : text_matches(f, v, f->value);
    }
    return false;
}

bool filters_reject_all(const struct filters *f)
{
    for (size_t i = 0; i < f->count; i++) {
        const struct filter *x = &f->items[i];
        size_t nulls = 0;
        while (nulls < x->values_count && bytes_is_null(x->values[nulls]))
            nulls++;
        if (x->op == FILTER_IN && nulls == x->values_count)
            return true;
    }
    return false;
}

err_t filters_match(const struct filters *f, const struct row_view *v, struct arena *scratch,
                    bool *out)
{
    *out = false;
    for (size_t i = 0; i < f->count; i++) {
        struct bytes value;
        TRY(row_view_value(v, f->items[i].column, scratch, &value));
        if (bytes_is_null(value) || !filter_matches(&f->items[i], value, scratch))
            return OK;
    }
    *out = true;
    return OK;
}
