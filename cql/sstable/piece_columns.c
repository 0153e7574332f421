/* The columns of a file matched with those of the table: keys by their places, as a file has no
 * names for them, and the others by name. */
#include "cql/sstable/piece_priv.h"

#include "cql/schema/compact.h"
#include "cql/wire/response.h"

#include <stdlib.h>

#define MARSHAL "org.apache.cassandra.db.marshal."

static bool has_fields(const struct type *t)
{
    return t->id == TYPE_TUPLE || t->id == TYPE_UDT;
}

/* True if values of the file's type `from` mean the same as values of `to`; with is_exact they must
 * have the same order and length too. User types may have got more fields since, and their names do
 * not matter. */
static bool fits(const struct type *to, const struct type *from, bool is_exact)
{
    if (from->id == TYPE_CUSTOM && type_contains(to, TYPE_CUSTOM))
        return true;
    if (to->params_count == 0)
        return to->id == from->id ||
               (!is_exact && from->id != TYPE_COUNTER && type_value_compatible(to, from));
    if (has_fields(to) ? !has_fields(from) || from->params_count > to->params_count
                       : to->id != from->id || to->dimension != from->dimension)
        return false;
    for (uint16_t i = 0; i < from->params_count; i++) {
        bool is_key = i == 0 && (to->id == TYPE_SET || to->id == TYPE_MAP);
        if (!fits(to->params[i], from->params[i], is_exact || is_key || to->id == TYPE_VECTOR))
            return false;
    }
    return true;
}

/* --- Keys ------------------------------------------------------------------------------------- */

/* A key of several columns is a CompositeType of their types. */
static bool partition_key_fits(const struct conversion *x)
{
    static const char composite[] = MARSHAL "CompositeType";
    const struct table *t = x->to->table;
    struct bytes class = x->layout.key_class;
    if (t->pk_count == 1)
        return fits(table_pk(t, 0)->type, response_type_of_class(class, x->arena), true);
    if (!bytes_starts_with(class, bytes_str(composite)))
        return false;
    class =
        arena_printf(x->arena, "TupleType%.*s", BYTES_FMT(bytes_skip(class, sizeof composite - 1)));
    const struct type *from = response_type_of_class(class, x->arena),
                      **parts = arena_array(x->arena, const struct type *, t->pk_count);
    for (uint16_t i = 0; i < t->pk_count; i++)
        parts[i] = table_pk(t, i)->type;
    return (from->id == TYPE_CUSTOM || from->params_count == t->pk_count) &&
           fits(type_tuple(x->arena, parts, t->pk_count), from, true);
}

static bool clustering_fits(const struct conversion *x)
{
    const struct table *t = x->to->table;
    const struct layout_columns *from = &x->layout.clustering;
    if (from->count != t->ck_count)
        return false;
    for (uint16_t i = 0; i < from->count; i++)
        if (from->items[i].desc != table_ck(t, i)->desc ||
            !fits(table_ck(t, i)->type, from->items[i].type, true))
            return false;
    return true;
}

/* --- Other columns ---------------------------------------------------------------------------- */

static int64_t later(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

/* The values of the map are the latest drops of the names, in the arena. */
static void note_drop(struct conversion *x, struct map *drops, struct bytes name, int64_t us)
{
    int64_t *known = map_get(drops, name);
    if (known == NULL) {
        known = arena_new(x->arena, int64_t);
        *known = us;
        map_put(drops, name, known);
    }
    *known = later(*known, us);
}

/* The hidden column of a dense table has no name if the table is from before Cassandra 3.0. */
static const struct column *find_column(const struct table *t, struct bytes name)
{
    const struct column *c = table_column(t, name);
    if (c || !table_is_dense(t))
        return c;
    c = table_dense_value(t);
    return c && (bytes_equal(c->name, name) || (name.n == 0 && column_is_hidden(t, c))) ? c : NULL;
}

static err_t leave_out(struct conversion *x, struct bytes name, bool may)
{
    const struct table *t = x->to->table;
    if (!may)
        return fail_set(
            x->fail, ERR_INVALID,
            "it has the column %.*s, which %.*s.%.*s does not have: add the column first",
            BYTES_FMT(name), BYTES_FMT(t->keyspace), BYTES_FMT(t->name));
    if (x->warning.n < 1000)
        buf_printf(&x->warning, "%s%.*s",
                   x->warning.n ? ", " : "skipped, because the table has no such column: ",
                   (int)(name.n < 100 ? name.n : 100), (const char *)name.p);
    return OK;
}

static err_t check_column(struct conversion *x, const struct layout_column *from,
                          const struct column *c, enum column_kind kind)
{
    if (c->kind != kind)
        return fail_set(x->fail, ERR_INVALID, "its column %.*s is %s, and that of the table is not",
                        BYTES_FMT(c->name), kind == COLUMN_STATIC ? "static" : "a regular one");
    if (from->is_complex != type_is_multicell(c->type) || !fits(c->type, from->type, false))
        return fail_set(x->fail, ERR_INVALID, "its column %.*s is %s, and that of the table %s",
                        BYTES_FMT(c->name), type_text(from->type, x->arena),
                        type_text(c->type, x->arena));
    return OK;
}

/* Columns of one kind keep their order in the header, into which their names point. Cassandra's
 * order of names that are not ASCII differs from that of their bytes. */
static int compare_columns(const void *a, const void *b)
{
    const struct layout_column *x = a, *y = b;
    return x->is_complex != y->is_complex ? x->is_complex - y->is_complex
                                          : (x->name.p > y->name.p) - (x->name.p < y->name.p);
}

/* Puts the columns into the order of a row's cells: simple columns first, then complex ones.
 * Cassandra's header has that order already, but ScyllaDB's is sorted by name alone. */
static void order_columns(struct conversion *x, struct layout_columns *from, bool may_omit_frozen)
{
    bool is_by_name = true, has_guessed = false;
    for (struct layout_column *f = from->items; f < from->items + from->count; f++) {
        is_by_name &= f == from->items || bytes_compare(f[-1].name, f->name) < 0;
        if (may_omit_frozen && layout_is_user_cells(f)) {
            const struct column *c = find_column(x->to->table, f->name);
            f->is_complex = c ? type_is_multicell(c->type) : !x->guesses_frozen;
            has_guessed |= c == NULL;
        }
    }
    x->has_guessed |= has_guessed;
    /* A guess, which may be wrong, must not reorder a header that Cassandra has ordered. */
    if (from->count > 1 && (is_by_name || !has_guessed))
        qsort(from->items, from->count, sizeof *from->items, compare_columns);
}

static err_t match_all(struct conversion *x, struct layout_columns *from, enum column_kind kind,
                       const struct map *drops, const struct piece_head *head, struct match **out)
{
    order_columns(x, from, head->may_omit_frozen);
    *out = arena_array(x->arena, struct match, from->count);
    for (uint16_t i = 0; i < from->count; i++) {
        const struct column *c = find_column(x->to->table, from->items[i].name);
        const int64_t *dropped_us = map_get(drops, from->items[i].name);
        if (c) {
            TRY(check_column(x, &from->items[i], c, kind));
            (*out)[i] =
                (struct match){c, later(c->dropped_us, dropped_us ? *dropped_us : INT64_MIN)};
        } else if (dropped_us == NULL) {
            TRY(leave_out(x, from->items[i].name, head->leaves_out));
        }
    }
    return OK;
}

static err_t match_with(struct conversion *x, const struct piece_head *head, struct map *drops)
{
    const struct table *t = x->to->table;
    struct cur c = cur_of(head->drops);
    for (size_t i = 0; i < t->dropped_count; i++)
        note_drop(x, drops, t->dropped[i].name, t->dropped[i].dropped_us);
    while (!cur_at_end(&c)) {
        struct bytes name = cur_lstr(&c);
        int64_t us = cur_zigzag(&c);
        if (!cur_ok(&c))
            return fail_set(x->fail, ERR_INVALID, "its list of dropped columns is damaged");
        note_drop(x, drops, name, us);
    }
    TRY(match_all(x, &x->layout.statics, x->statics_are_row ? COLUMN_REGULAR : COLUMN_STATIC, drops,
                  head, &x->statics));
    return x->statics_are_row
               ? OK
               : match_all(x, &x->layout.regulars, COLUMN_REGULAR, drops, head, &x->regulars);
}

err_t conversion_match(struct conversion *x, const struct piece_head *head)
{
    const struct table *t = x->to->table;
    const struct layout *l = &x->layout;
    x->statics_are_row =
        t->ck_count == 0 && l->clustering.count == 1 && (l->statics.count > 0 || t->is_compact);
    bool key_fits = partition_key_fits(x);
    if (!key_fits || !(x->statics_are_row || clustering_fits(x)))
        return fail_set(x->fail, ERR_INVALID, "it has %s than %.*s.%.*s",
                        key_fits ? "other clustering columns, or another order of them,"
                                 : "another partition key",
                        BYTES_FMT(t->keyspace), BYTES_FMT(t->name));
    struct map drops = {.seed = (uint64_t)x->to->now.us};
    err_t err = match_with(x, head, &drops);
    map_free(&drops);
    return err;
}
