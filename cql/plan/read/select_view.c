/* SELECT from a materialized view: its rows are made of the base table's as they are read.
 *
 *   select_view_begin()    a SELECT of the base table with the view's WHERE, of which those rows are
 *                          read that the view's entries name (view_search.c)
 *   select_view_consume()  each of its rows that the query of the view may want becomes one of the
 *                          view, kept in the view's order
 *   select_view_next()     those go through the query of the view, as if they had been read; and
 *                          what is to be read next
 *
 * So a view equals the query over its base at any moment and level, and there is nothing that can
 * drift. Where there are no entries, or a scan costs less than what is still to be read row by row,
 * all is read that the view's WHERE leaves of the base table.
 *
 * Rows are held until the first ones of the view's order are known, and no more of them than a page
 * takes: the others are read again behind these. */
#include "cql/plan/read/view_read.h"

#include "cql/plan/statement_priv.h"

#include "cql/base/order.h"
#include "cql/data/mutation.h"
#include "cql/schema/compact.h"
#include "cql/schema/items.h"
#include "cql/types/key_form.h"

#include <stdlib.h>

/* --- Compiling -------------------------------------------------------------------------------- */

err_t select_view_compile(struct compile *c, struct statement *s)
{
    const struct mview *v = schema_view(c->schema, s->table->keyspace, s->table->name);
    const struct table *base = schema_table(c->schema, v->keyspace, v->base);
    struct buf text = buf_in(c->arena), where = buf_in(c->arena);
    mview_put_where(v, base, true, &where);
    buf_put_str(&text, "SELECT * FROM ");
    identifier_print(base->keyspace, &text);
    buf_u8(&text, '.');
    identifier_print(base->name, &text);
    if (where.n)
        buf_printf(&text, " WHERE %.*s ALLOW FILTERING", BYTES_FMT(buf_bytes(&where)));
    return statement_compile_of_view(buf_bytes(&text), c->schema, c->zones, &s->base, c->fail);
}

/* --- Order ------------------------------------------------------------------------------------ */

static struct bytes pk_of(const struct view_read *v, const struct held *h)
{
    return bytes_of(v->rows.p + h->at, h->pk_bytes);
}

static struct bytes ck_of(const struct view_read *v, const struct held *h)
{
    return bytes_of(v->rows.p + h->at + h->pk_bytes, h->ck_bytes);
}

static struct bytes body_of(const struct view_read *v, const struct held *h)
{
    return bytes_of(v->rows.p + h->at + h->pk_bytes + h->ck_bytes, h->body_bytes);
}

struct bytes select_view_form(struct bytes body)
{
    struct row row;
    return row_decode(body, &row) == OK ? liveness_form(row.marker) : BYTES_NULL;
}

struct order {
    const struct view_read *view;
    const struct read_command *command;
};

static int compare(const void *pa, const void *pb, void *ctx)
{
    const struct order *o = ctx;
    const struct held *a = pa, *b = pb;
    struct read_place x = {pk_of(o->view, a), a->token, a->key};
    struct read_place y = {pk_of(o->view, b), b->token, b->key};
    int c = read_place_compare(o->command, &x, &y);
    if (c)
        return c;
    c = bytes_compare(ck_of(o->view, a), ck_of(o->view, b));
    return o->command->reversed ? -c : c;
}

static int compare_with_forms(const void *a, const void *b, void *ctx)
{
    const struct view_read *v = ((const struct order *)ctx)->view;
    int c = compare(a, b, ctx);
    return c ? c : bytes_compare(select_view_form(body_of(v, a)), select_view_form(body_of(v, b)));
}

static size_t bytes_of_held(const struct held *h)
{
    return (size_t)h->pk_bytes + h->ck_bytes + h->body_bytes;
}

/* How many rows are given together: in the view's order, up to what is of use at a time. Rows that
 * share a place, as of the keys 1.5 and 1.50, stay together, as the next read begins behind
 * both. */
static size_t count_wanted(const struct view_read *v, const struct order *o)
{
    size_t n = 0, bytes = 0;
    for (; n < v->count; n++) {
        bytes += bytes_of_held(&v->held[n]);
        bool is_enough = n >= v->most || (n > 0 && bytes > v->most_bytes);
        if (is_enough && compare(&v->held[n - 1], &v->held[n], (void *)o) != 0)
            break;
    }
    return n;
}

/* Leaves out the rows behind those that complete their partition. */
static void trim_partitions(struct view_read *v, const struct order *o)
{
    size_t kept = 0;
    uint64_t rows = 0;
    for (size_t i = 0; i < v->count; i++) {
        const struct held *h = &v->held[i], *last = kept ? &v->held[kept - 1] : NULL;
        rows = last && bytes_equal(pk_of(v, last), pk_of(v, h)) ? rows + 1 : 1;
        if (rows <= v->partition_most || compare(last, h, (void *)o) == 0)
            v->held[kept++] = *h;
    }
    v->count = kept;
}

/* Sorts what is held and leaves out what is not of use now. */
static void shrink(struct select_run *r, struct view_read *v)
{
    struct order o = {v, &r->command};
    if (v->count > 1)
        qsort_r(v->held, v->count, sizeof *v->held, compare_with_forms, &o);
    size_t all = v->count;
    if (v->partition_most != UINT64_MAX)
        trim_partitions(v, &o);
    size_t count = count_wanted(v, &o);
    if (v->bound || count < v->count)
        v->bound = count; /* they were sorted: the last one is another */
    if (count == all)
        return;
    v->count = count;
    v->other.n = 0;
    for (size_t i = 0; i < v->count; i++) {
        struct held *h = &v->held[i];
        size_t at = v->other.n;
        buf_put(&v->other, v->rows.p + h->at, bytes_of_held(h));
        h->at = at;
    }
    struct buf rows = v->rows;
    v->rows = v->other;
    v->other = rows;
}

/* --- A row ------------------------------------------------------------------------------------ */

static int compare_keys(const void *a, const void *b)
{
    return bytes_compare(((const struct wanted_key *)a)->pk, ((const struct wanted_key *)b)->pk);
}

/* Which partition of the query's it is; false when none. */
static bool find_partition(const struct select_run *r, struct bytes pk, struct held *h)
{
    const struct read_command *c = &r->command;
    if (!c->is_range) {
        struct wanted_key key = {.pk = pk};
        const struct wanted_key *found =
            bsearch(&key, r->view_read->keys, c->keys_count, sizeof key, compare_keys);
        h->key = found ? found->index : 0;
        return found != NULL;
    }
    h->token = token_of_key(pk);
    return read_command_range_has(c, h->token);
}

/* A cell's own form says how the base's row was written. */
static void drop_row_form(struct cell *cell)
{
    struct cur c = cur_of(cell_form(cell));
    if (cell->flags & CELL_HAS_PATH)
        key_form_skip(&c);
    cell->form = cell->flags & CELL_HAS_PATH
                     ? key_forms_trimmed(bytes_of(cell->form.p, (size_t)(c.p - cell->form.p)))
                     : BYTES_NULL;
    if (cell->form.n == 0)
        cell->flags &= (uint8_t)~CELL_FORM;
}

/* The cells that the query asks for, and a marker, as the row lives by the base's. forms: how its
 * key in the view is written (an lstr), or NULL. */
static err_t put_body(const struct select_run *r, struct bytes body, const uint8_t *forms,
                      struct buf *out)
{
    const struct select *q = r->select;
    struct row row;
    struct cell cell;
    struct row_builder b;
    TRY(row_decode(body, &row));
    struct liveness marker = row.marker;
    if (marker.timestamp == TIMESTAMP_NONE)
        marker = (struct liveness){row.base_timestamp, 0, LOCAL_DELETION_NEVER, NULL};
    if (forms) /* newer than all cells: it alone says so */
        marker = (struct liveness){INT64_MAX, 0, LOCAL_DELETION_NEVER, forms};
    else
        marker.form = NULL;
    row_begin(&b, out, row.base_timestamp, marker, DELETION_NONE);
    struct cell_iter it = row_cells(&row);
    while (cell_next(&it, &cell)) {
        const struct column *c = table_column_by_id(q->table, cell.column_id);
        if (!c || c->kind != COLUMN_REGULAR || !q->needed[c->index])
            continue;
        if (cell.flags & CELL_FORM)
            drop_row_form(&cell);
        row_put_cell(&b, &cell);
    }
    return it.cur.bad ? ERR_CORRUPT : OK;
}

/* Gives the value that a row of the base table has in a column of the view's key. */
static err_t key_value(const struct select_run *r, const struct row_view *row, uint32_t id,
                       struct arena *a, struct bytes *out)
{
    const struct index *entries = r->view_read->search.entries;
    struct computed_key k;
    bool is_computed = view_computed_key(entries, id, &k);
    const struct column *c =
        table_column_by_id(row->select->table, is_computed ? entries->column_id : id);
    if (c == NULL)
        return ERR_CORRUPT;
    TRY(row_view_value(row, c, a, out));
    if (is_computed && !bytes_is_null(*out))
        *out = computed_key_value(&k, *out, a);
    return OK;
}

/* The key that the base's row has in the view, and the forms of its columns if it can have any;
 * *whole is false when something of the key is null, or it would be too long. */
static err_t make_key(const struct select_run *r, const struct row_view *row, struct arena *a,
                      struct buf *pk, struct buf *ck, struct buf *forms, bool *whole)
{
    const struct table *t = r->select->table;
    struct bytes *components = arena_alloc(a, t->pk_count * sizeof *components);
    size_t pk_bytes = 0;
    *whole = false;
    for (uint16_t i = 0; i < t->pk_count + t->ck_count; i++) {
        const struct column *own = &t->columns[i];
        struct bytes v;
        TRY(key_value(r, row, own->id, a, &v));
        if (bytes_is_null(v))
            return OK;
        if (t->has_forms && (i >= t->pk_count || own->is_by_value))
            key_form_put(own->type, v, forms);
        else if (t->has_forms)
            buf_u8(forms, 0); /* as the key has it */
        if (own->is_by_value)
            v = key_canonical(own->type, v, a);
        if (i >= t->pk_count) {
            type_key_encode(own->type, v, own->desc, ck);
            continue;
        }
        components[i] = v;
        pk_bytes += v.n + (t->pk_count > 1 ? 3 : 0);
    }
    if (pk_bytes > MUTATION_PK_MAX) /* no key is so long, as no partition of a table has one */
        return OK;
    pk_encode(pk, components, t->pk_count);
    *whole = true;
    return OK;
}

/* Applies the query's filters, and the view's IS NOT NULL of columns that are not in its key. */
static err_t passes_filters(const struct view_read *v, const struct row_view *row, struct arena *a,
                            bool *out)
{
    TRY(filters_match(&v->filters, row, a, out));
    for (size_t i = 0; i < v->view->relations_count && *out; i++) {
        const struct mview_relation *r = &v->view->relations[i];
        const struct column *c = table_column_by_id(row->select->table, r->columns[0]);
        struct bytes value;
        if (!r->is_not_null || c == NULL)
            continue;
        TRY(row_view_value(row, c, a, &value));
        *out = !bytes_is_null(value);
    }
    return OK;
}

static void hold(struct select_run *r, struct view_read *v, struct held *h, struct bytes pk,
                 struct bytes ck, size_t body_at)
{
    h->pk_bytes = (uint32_t)pk.n;
    h->ck_bytes = (uint32_t)ck.n;
    h->body_bytes = (uint32_t)(v->rows.n - body_at);
    struct order o = {v, &r->command};
    if (v->bound && compare(h, &v->held[v->bound - 1], &o) > 0) {
        v->rows.n = h->at;
        return;
    }
    if (v->count == v->cap) {
        size_t cap = v->cap ? 2 * v->cap : 16;
        struct held *held = arena_alloc(r->env->arena, cap * sizeof *held);
        if (v->count)
            memcpy(held, v->held, v->count * sizeof *held);
        v->held = held;
        v->cap = cap;
    }
    v->held[v->count++] = *h;
    if (v->count / 2 >= v->most || v->rows.n / 2 > v->most_bytes)
        shrink(r, v);
}

err_t select_view_take(struct select_run *r, const struct row_view *row, struct bytes body,
                       struct arena *a)
{
    struct view_read *v = r->view_read;
    struct buf pk = buf_in(a), ck = buf_in(a), forms = buf_in(a), form = buf_in(a);
    struct held h = {.at = v->rows.n};
    bool is_wanted, fits, has_pointer = view_search_has_pointers(&v->search);
    if (!row->has_row)
        return OK;
    TRY(passes_filters(v, row, a, &is_wanted));
    if (!is_wanted && !has_pointer)
        return OK;
    TRY(make_key(r, row, a, &pk, &ck, &forms, &fits));
    struct bytes key = buf_bytes(&pk), clustering = ck.n ? buf_bytes(&ck) : bytes_str("");
    struct bytes trimmed = key_forms_trimmed(buf_bytes(&forms));
    if (fits && has_pointer)
        view_search_confirm(r, key, clustering, a);
    if (!fits || !is_wanted || !find_partition(r, key, &h) ||
        !read_command_slices_have(&r->command, clustering) ||
        !view_search_has(r, h.key, key, clustering, trimmed, a))
        return OK;
    buf_put_bytes(&v->rows, key);
    buf_put_bytes(&v->rows, clustering);
    size_t body_at = v->rows.n;
    if (trimmed.n)
        buf_lstr(&form, trimmed);
    TRY(put_body(r, body, trimmed.n ? form.p : NULL, &v->rows));
    hold(r, v, &h, key, clustering, body_at);
    return OK;
}

/* --- The run ---------------------------------------------------------------------------------- */

/* True if a selector uses a column outside an aggregate, and so shows the first row. */
static bool shows_first_row(const struct selector *s)
{
    if (s == NULL || s->kind == SELECTOR_AGGREGATE)
        return false;
    for (size_t i = 0; i < s->args_count; i++)
        if (shows_first_row(s->args[i]))
            return true;
    return s->column != NULL;
}

/* True if the order of the rows is all the same. */
static bool has_no_order(const struct select *q)
{
    for (size_t i = 0; i < q->selectors_count; i++)
        if (!q->selectors[i]->has_aggregate || shows_first_row(q->selectors[i]))
            return false;
    return q->is_aggregate && !q->distinct; /* which needs the rows of a partition together */
}

/* Holds nothing any more. */
static void let_go(struct select_run *r)
{
    struct view_read *v = r->view_read;
    v->count = v->bound = v->rows.n = 0;
    view_limits_set(r);
}

static void sort_keys(struct select_run *r)
{
    struct view_read *v = r->view_read;
    size_t count = r->command.keys_count;
    for (size_t i = 0; i < count; i++)
        v->keys[i] = (struct wanted_key){r->command.keys[i], i};
    if (count > 1)
        qsort(v->keys, count, sizeof *v->keys, compare_keys);
}

/* The query's filters as they are for a row of the base table: it is not held in vain. */
static void take_filters(struct select_run *r)
{
    struct filters *f = &r->view_read->filters;
    const struct table *base = r->view_read->base->select->table;
    f->items = arena_array(r->env->arena, struct filter, r->filters.count);
    for (size_t i = 0; i < r->filters.count; i++) {
        struct filter *own = &f->items[f->count];
        *own = r->filters.items[i];
        own->column = table_column_by_id(base, own->column->id);
        f->count += own->column != NULL; /* a computed column is filtered later */
    }
}

static err_t begin_base(struct select_run *r)
{
    struct view_read *v = r->view_read;
    struct select_options whole = {0};
    TRY(select_begin(r->statement->base, &v->env, &whole, &v->no_rows, &v->base));
    v->base->view_of = r;
    v->base->plainly = false;
    v->base->command.projection = (struct projection){0};
    return OK;
}

/* Gives r some of the rows that are held, in the view's order. more: others may come behind
 * them. */
static err_t give(struct select_run *r, size_t from, size_t to, bool more, bool *want_more)
{
    struct view_read *v = r->view_read;
    struct buf *chunk = &v->other;
    chunk->n = 0;
    r->view_read = NULL; /* select_consume() takes rows of the view again */
    for (size_t i = from; i < to; i++) {
        const struct held *h = &v->held[i];
        bool first = i == from || !bytes_equal(pk_of(v, h), pk_of(v, h - 1));
        if (first && i > from)
            op_put_end(chunk);
        if (first)
            result_begin_partition(chunk, pk_of(v, h));
        op_put_row(chunk, ck_of(v, h), body_of(v, h));
    }
    if (to > from)
        op_put_end(chunk);
    err_t err = select_consume(r, chunk->n ? buf_bytes(chunk) : BYTES_NULL, more, want_more);
    r->view_read = v;
    return err;
}

/* Gives r the rest of them, and holds nothing any more. */
static err_t give_rest(struct select_run *r, size_t from, bool more, bool *want_more)
{
    err_t err = give(r, from, r->view_read->count, more, want_more);
    let_go(r);
    return err;
}

static int compare_to_cut(const struct view_read *v, size_t i, const struct view_cut *cut)
{
    const struct held *h = &v->held[i];
    int c = partition_compare(h->token, pk_of(v, h), cut->token, cut->pk);
    return c ? c : bytes_compare(ck_of(v, h), cut->ck);
}

/* Gives the rows up to each place at which entries were left out, as long as they complete its
 * partition. *is_short: some did not, so that the search continues there. */
static err_t give_up_to_cuts(struct select_run *r, size_t *given, bool *is_short, bool *more)
{
    struct view_read *v = r->view_read;
    struct view_cut cut = {.next = v->search.first};
    while (*more && !*is_short && view_search_next_cut(&v->search, &cut)) {
        size_t from = *given;
        if (v->bound && compare_to_cut(v, v->count - 1, &cut) < 0)
            break; /* its rows are read again */
        while (*given < v->count && compare_to_cut(v, *given, &cut) <= 0)
            ++*given;
        TRY(give(r, from, *given, true, more));
        *is_short = !view_partition_is_complete(r) || !bytes_equal(r->pk, cut.pk);
    }
    if (*is_short)
        view_search_enter(r, &cut);
    return OK;
}

/* Gives the rows in hand and goes behind them. *more is cleared unless there may be others, and
 * they are wanted. */
static err_t pass(struct select_run *r, bool *more)
{
    struct view_read *v = r->view_read;
    struct view_search *s = &v->search;
    size_t given = 0;
    bool is_short = false;
    shrink(r, v);
    if (s->reading == VIEW_ROWS)
        TRY(give_up_to_cuts(r, &given, &is_short, more));
    if (is_short || !*more) {
        let_go(r);
        return OK;
    }
    bool is_last = v->bound == 0 && s->reading == VIEW_ALL;
    if (v->bound) {
        const struct held *last = &v->held[v->count - 1];
        view_search_go_to(r, last->key, pk_of(v, last), ck_of(v, last));
    }
    if (s->reading == VIEW_ROWS)
        view_search_pass(r);
    TRY(give_rest(r, given, !is_last, more));
    *more &= !is_last;
    if (*more && view_partition_is_complete(r))
        view_search_skip(r, r->pk);
    return OK;
}

/* Says what is read next; NULL: nothing. is_over: no read before is under way. */
static err_t go_on(struct select_run *r, bool is_over, const struct read_command **command)
{
    struct view_read *v = r->view_read;
    struct view_search *s = &v->search;
    bool any = false;
    *command = &s->command;
    while (!any) {
        if (s->key >= (r->command.is_range ? 1 : r->command.keys_count)) { /* behind the last one */
            *command = NULL;
            return OK;
        }
        if (s->reading == VIEW_ALL || view_scan_is_cheaper(r)) {
            *command = view_search_scan(r);
            return OK;
        }
        if (s->next == s->count) {
            TRY(view_search_begin(r, &any));
            if (!any)
                *command = NULL;
            return OK;
        }
        TRY(view_search_rows(r, is_over, &any));
        bool more = true;
        if (!any)
            TRY(pass(r, &more));
        if (!more) {
            *command = NULL;
            return OK;
        }
    }
    return OK;
}

err_t select_view_begin(struct select_run *r, const struct select_view_options *o,
                        const struct read_command **command, const struct read_position **position)
{
    const struct table *t = r->select->table;
    struct view_read *v = arena_new(r->env->arena, struct view_read);
    v->view = schema_view(r->statement->schema, t->keyspace, t->name);
    v->options = *o;
    v->env = *r->env;
    v->env.values = NULL;
    v->env.values_count = 0;
    v->no_rows = v->rows = v->other = buf_in(r->env->arena);
    v->keys = arena_array(r->env->arena, struct wanted_key, r->command.keys_count);
    r->view_read = v;
    sort_keys(r);
    TRY(begin_base(r));
    take_filters(r);
    view_search_init(r);
    view_limits_init(r);
    view_pick(r);
    let_go(r);
    *position = &v->search.start;
    return go_on(r, true, command);
}

size_t select_view_bytes(const struct select_run *r)
{
    const struct view_read *v = r->view_read;
    return v ? v->rows.cap + v->other.cap + v->cap * sizeof *v->held : 0;
}

bool select_view_any_order(const struct select_run *r)
{
    return r->view_read->search.reading != VIEW_ENTRIES; /* they are put in order here */
}

err_t select_view_consume(struct select_run *r, struct bytes result, bool more, bool *want_more)
{
    struct view_read *v = r->view_read;
    bool goes_on;
    if (v->search.reading == VIEW_ENTRIES) {
        TRY(view_search_take(r, result, more));
        *want_more = more && view_search_complete_count(&v->search) == 0;
        return OK;
    }
    TRY(select_consume(v->base, result, more, want_more));
    return v->count && has_no_order(r->select) ? give_rest(r, 0, true, &goes_on) : OK;
}

err_t select_view_next(struct select_run *r, err_t err, bool is_over,
                       const struct read_command **command, const struct read_position **position)
{
    struct view_read *v = r->view_read;
    bool more = true;
    *command = NULL;
    if (v == NULL)
        return err;
    *position = &v->search.start;
    if (v->search.reading != VIEW_ENTRIES) {
        TRY(err);
        TRY(pass(r, &more));
    } else {
        TRY(view_search_end(r, err));
    }
    if (more)
        TRY(go_on(r, is_over, command));
    return OK;
}

err_t select_view_finish(struct select_run *r)
{
    bool want_more;
    err_t err = give_rest(r, 0, false, &want_more);
    r->view_read = NULL;
    return err;
}
