/* The IFs of INSERT, UPDATE and DELETE, partition by partition. The order of the checks, and what
 * an answer shows, are those of Cassandra's CQL3CasRequest: which columns are looked at depends on
 * what the statements write, and a row in which none of these is live does not exist. */
#include "cql/plan/write/transaction_priv.h"

#include "cql/base/map.h"
#include "cql/data/reconcile.h"
#include "cql/plan/mask.h"
#include "cql/plan/term_priv.h"
#include "cql/plan/write/condition.h"
#include "cql/schema/compact.h"
#include "cql/types/value.h"

#include <stdlib.h>

/* The conditions on one row, or on the static row. */
struct conditional_row {
    struct bytes ck; /* null: the static row */
    enum conditions_kind kind;
    struct bound_condition *items; /* of IF_COLUMNS */
    size_t count, cap;
};

/* The conditions on one partition. */
struct conditional {
    struct exec_env *env;
    const struct table *table;
    struct touched *partition;
    struct conditional_row *statics; /* NULL: none */
    struct conditional_row **rows;   /* by clustering key */
    size_t rows_count;
    struct select view; /* which columns are looked at */
    /* Of the answer when it does not apply; the same in all partitions of the table. */
    const struct column **columns;
    size_t columns_count;
    const struct mask *masks; /* of the table's columns where they are in force; else NULL */
};

const struct modify_run *transaction_writes(const struct cas_run *r)
{
    return r->modify;
}

/* --- Conditions by row ------------------------------------------------------------------------ */

static err_t mixed(struct exec_env *env, const struct conditional_row *have,
                   enum conditions_kind kind)
{
    if (kind != IF_COLUMNS && have->kind != IF_COLUMNS)
        return fail_set(env->fail, ERR_INVALID,
                        "Cannot mix IF EXISTS and IF NOT EXISTS conditions for the same row");
    return fail_set(env->fail, ERR_INVALID,
                    "Cannot mix IF conditions and IF %sEXISTS for the same row",
                    kind == IF_EXISTS ? "" : "NOT ");
}

/* The conditions so far on the row, to which some of that kind come. */
static err_t find_row(struct conditional *r, struct map *by_ck, struct bytes ck,
                      enum conditions_kind kind, struct conditional_row **out)
{
    bool is_static = bytes_is_null(ck);
    struct conditional_row *row = is_static ? r->statics : map_get(by_ck, ck);
    *out = row;
    if (row)
        return row->kind == kind ? OK : mixed(r->env, row, kind);
    *out = row = arena_new(r->env->arena, struct conditional_row);
    row->ck = ck;
    row->kind = kind;
    if (is_static) {
        r->statics = row;
        return OK;
    }
    map_put(by_ck, ck, row);
    r->rows[r->rows_count++] = row;
    return OK;
}

static err_t add_condition(struct conditional *r, struct map *by_ck, struct work *w,
                           struct bytes ck, const struct condition *c)
{
    struct conditional_row *row;
    TRY(find_row(r, by_ck, c->column->kind == COLUMN_STATIC ? BYTES_NULL : ck, IF_COLUMNS, &row));
    if (row->count == row->cap) {
        size_t cap = row->cap ? row->cap * 2 : 2;
        struct bound_condition *items = arena_array(r->env->arena, struct bound_condition, cap);
        if (row->count)
            memcpy(items, row->items, row->count * sizeof *items);
        row->items = items;
        row->cap = cap;
    }
    return condition_bind(c, &w->env, &row->items[row->count++]);
}

static err_t add_conditions(struct conditional *r, struct map *by_ck, struct work *w)
{
    const struct conditions *all = w->modify->conditions;
    struct bytes ck = w->cks_count ? w->cks[0] : BYTES_NULL;
    struct conditional_row *row;
    if (all == NULL)
        return OK;
    r->masks = r->env->masks ? w->modify->masks : NULL;
    if (all->kind != IF_COLUMNS)
        return find_row(r, by_ck, ck, all->kind, &row);
    for (size_t i = 0; i < all->count; i++)
        TRY(add_condition(r, by_ck, w, ck, &all->items[i]));
    return OK;
}

static err_t check_in(const struct cas_run *run, const struct work *w, bool may_span)
{
    const struct modify *m = w->modify;
    const char *what = m->kind == MODIFY_DELETE ? "deletions" : "updates";
    struct fail *fail = run->env.fail;
    if (m->where->pk_has_in && run->is_batch)
        return fail_set(fail, ERR_INVALID,
                        "Batch with conditions cannot span multiple partitions (you cannot use IN "
                        "on the partition key)");
    if (m->where->pk_has_in)
        return fail_set(fail, ERR_INVALID,
                        "IN on the partition key is not supported with conditional %s", what);
    if (!may_span && !bytes_equal(run->modify->works[0].keys[0], w->keys[0]))
        return fail_set(fail, ERR_INVALID, "Batch with conditions cannot span multiple partitions");
    if (m->where->ck_has_in)
        return fail_set(fail, ERR_INVALID,
                        "IN on the clustering key columns is not supported with conditional %s",
                        what);
    return OK;
}

err_t conditions_check_keys(const struct cas_run *run)
{
    /* Several tables were refused before, unless all are transactional. */
    bool may_span = table_is_transactional(run->modify->works[0].modify->table);
    for (size_t i = 0; i < run->modify->works_count; i++)
        TRY(check_in(run, &run->modify->works[i], may_span));
    return OK;
}

static int compare_rows(const void *a, const void *b)
{
    const struct conditional_row *x = *(struct conditional_row *const *)a,
                                 *y = *(struct conditional_row *const *)b;
    return bytes_compare(x->ck, y->ck);
}

static err_t find_conditions(struct conditional *r, struct map *by_ck)
{
    size_t count = r->partition->writes.works_count;
    r->rows = arena_array(r->env->arena, struct conditional_row *, count + 1);
    for (size_t i = 0; i < count; i++) {
        TRY(add_conditions(r, by_ck, &r->partition->writes.works[i]));
    }
    qsort(r->rows, r->rows_count, sizeof *r->rows, compare_rows);
    return OK;
}

/* --- Which columns are looked at, and shown --------------------------------------------------- */

static void look_at_ops(struct conditional *r, const struct modify_ops *ops)
{
    for (size_t i = 0; ops->needs_read && i < ops->count; i++)
        r->view.needed[ops->items[i].column->index] = true;
}

static void look_at_all(struct conditional *r, enum column_kind kind)
{
    for (uint16_t i = 0; i < r->table->columns_count; i++)
        if (r->table->columns[i].kind == kind)
            r->view.needed[i] = true;
}

static void find_view(struct conditional *r)
{
    const struct table *t = r->table;
    r->view.table = t;
    r->view.needed = arena_array(r->env->arena, bool, t->columns_count);
    r->view.needed_ck = t->ck_count;
    r->view.needs_pk = r->view.needs_static = r->view.needs_regular = true;
    for (size_t i = 0; i < r->partition->writes.works_count; i++) {
        const struct modify *m = r->partition->writes.works[i].modify;
        const struct conditions *c = m->conditions;
        if (t->ck_count == 0 || m->where->ck_count)
            look_at_all(r, COLUMN_REGULAR);
        if (c == NULL)
            continue;
        if (m->statics.count)
            look_at_all(r, COLUMN_STATIC);
        look_at_ops(r, &m->regular);
        for (size_t k = 0; k < c->count; k++)
            r->view.needed[c->items[k].column->index] = true;
    }
}

static void show(struct conditional *r, bool *shown, const struct column *c)
{
    if (!shown[c->index])
        r->columns[r->columns_count++] = c;
    shown[c->index] = true;
}

/* Returns the IF of statement i, if that is about the table. */
static const struct conditions *conditions_of(const struct cas_run *run, size_t i,
                                              const struct table *t)
{
    const struct modify *m = run->modify->works[i].modify;
    return m->table == t ? m->conditions : NULL;
}

/* All columns where it is asked whether a row exists, else those of the conditions. */
static void find_columns(const struct cas_run *run, struct conditional *r)
{
    const struct table *t = r->table;
    bool *shown = arena_array(r->env->arena, bool, t->columns_count), all = false;
    r->columns = arena_array(r->env->arena, const struct column *, t->columns_count);
    for (size_t i = 0; i < run->modify->works_count; i++) {
        const struct conditions *c = conditions_of(run, i, t);
        all |= c && c->kind != IF_COLUMNS;
    }
    for (uint16_t i = 0; all && i < t->columns_count; i++)
        if (!column_is_hidden(t, &t->columns[i]))
            show(r, shown, &t->columns[i]);
    for (uint16_t i = 0; run->is_batch && i < t->pk_count + t->ck_count; i++)
        show(r, shown, &t->columns[i]);
    for (size_t i = 0; !all && i < run->modify->works_count; i++) {
        const struct conditions *c = conditions_of(run, i, t);
        for (size_t k = 0; c && k < c->count; k++)
            show(r, shown, c->items[k].column);
    }
    for (size_t i = 0; run->count > 1 && i < r->columns_count; i++) /* other partitions' too */
        r->view.needed[r->columns[i]->index] = true;
}

static err_t begin_partition(struct cas_run *run, struct touched *p)
{
    struct conditional *r = p->conditional = arena_new(run->env.arena, struct conditional);
    struct map by_ck = {0};
    *r = (struct conditional){.env = &run->env, .table = p->partition->table, .partition = p};
    err_t err = find_conditions(r, &by_ck);
    map_free(&by_ck);
    TRY(err);
    find_view(r);
    find_columns(run, r);
    return OK;
}

err_t conditions_begin(struct cas_run *run)
{
    for (size_t i = 0; i < run->count; i++) {
        const struct modify_run *writes = &run->touched[i].writes;
        size_t k = 0;
        while (k < writes->works_count && writes->works[k].modify->conditions == NULL)
            k++;
        if (k < writes->works_count)
            TRY(begin_partition(run, &run->touched[i]));
    }
    return OK;
}

/* --- Judging ---------------------------------------------------------------------------------- */

/* Is there a live marker, or something live in one of these columns. */
static err_t body_lives_by(const struct conditional *r, struct bytes body, const bool *columns,
                           bool *out)
{
    struct row row;
    struct cell cell;
    int64_t now_s = r->env->now_s;
    *out = false;
    if (bytes_is_null(body))
        return OK;
    TRY(row_decode(body, &row));
    *out = row.marker.timestamp != TIMESTAMP_NONE &&
           (row.marker.ttl == 0 || row.marker.local_deletion_s > now_s);
    struct cell_iter it = row_cells(&row);
    while (!*out && cell_next(&it, &cell)) {
        const struct column *c = table_column_by_id(r->table, cell.column_id);
        *out = c && columns[c->index] && cell_is_live(&cell, now_s);
    }
    return it.cur.bad ? ERR_CORRUPT : OK;
}

static err_t body_exists(const struct conditional *r, struct bytes body, bool *out)
{
    return body_lives_by(r, body, r->view.needed, out);
}

/* Shows a row in v, or none when it does not exist. */
static err_t view_body(const struct conditional *r, struct row_view *v, struct bytes ck,
                       struct bytes body, struct arena *a, bool *exists)
{
    TRY(body_exists(r, body, exists));
    if (*exists)
        return row_view_row(v, ck, body, a);
    row_view_no_row(v);
    return OK;
}

static err_t judge_row(const struct conditional_row *row, bool exists, const struct row_view *v,
                       struct arena *a, bool *holds)
{
    if (row->kind != IF_COLUMNS) {
        *holds = exists == (row->kind == IF_EXISTS);
        return OK;
    }
    *holds = true;
    for (size_t i = 0; i < row->count && *holds; i++)
        TRY(condition_judge(&row->items[i], v, a, holds));
    return OK;
}

static err_t judge_all(struct conditional *r, struct row_view *v, struct arena *a, bool *holds)
{
    bool exists;
    *holds = true;
    if (r->statics) {
        TRY(body_exists(r, r->partition->existing.static_body, &exists));
        TRY(judge_row(r->statics, exists, v, a, holds));
    }
    for (size_t i = 0; i < r->rows_count && *holds; i++) {
        struct bytes ck = r->rows[i]->ck;
        TRY(view_body(r, v, ck, modify_existing_row(&r->partition->existing, ck), a, &exists));
        TRY(judge_row(r->rows[i], exists, v, a, holds));
    }
    return OK;
}

static err_t begin_view(const struct conditional *r, struct row_view *v, struct arena *a)
{
    row_view_init(v, &r->view, r->env->now_s, a);
    TRY(row_view_partition(v, r->partition->partition->key));
    struct bytes body = r->partition->existing.static_body;
    return bytes_is_null(body) ? OK : row_view_static(v, body);
}

/* --- Answers ---------------------------------------------------------------------------------- */

static void put_applied(struct buf *rows, bool applied)
{
    uint8_t value = applied;
    value_put(rows, bytes_of(&value, 1));
}

static void answer_alone(const struct conditional *r, struct arena *a, struct cas_verdict *v)
{
    v->columns = arena_array(a, struct column_spec, r->columns_count + 1);
    v->columns[0] = (struct column_spec){r->table->keyspace, r->table->name, bytes_str("[applied]"),
                                         type_native(TYPE_BOOLEAN)};
    v->columns_count = 1;
    v->rows = buf_in(a);
    v->rows_count = 1;
    put_applied(&v->rows, v->applied);
}

static err_t put_column(const struct conditional *r, const struct row_view *view,
                        const struct column *c, struct arena *a, struct buf *out)
{
    if (r->masks == NULL)
        return row_view_put(view, c, a, out);
    int64_t ticks = 0;
    struct func_env env = func_env_of(r->env, a, &ticks);
    struct bytes value;
    TRY(row_view_value(view, c, a, &value));
    TRY(mask_apply(&r->masks[c->index], &env, &value));
    value_put(out, value);
    return OK;
}

/* Adds the row that the view shows; the first one makes room for itself and the columns. */
static err_t answer_row(const struct conditional *r, const struct row_view *view, struct arena *a,
                        struct cas_verdict *v)
{
    if (v->columns_count == 1) {
        for (size_t i = 0; i < r->columns_count; i++)
            v->columns[v->columns_count++] = (struct column_spec){
                r->table->keyspace, r->table->name, r->columns[i]->name, r->columns[i]->type};
        v->rows.n = v->rows_count = 0;
    }
    put_applied(&v->rows, false);
    for (size_t i = 0; i < r->columns_count; i++)
        TRY(put_column(r, view, r->columns[i], a, &v->rows));
    v->rows_count++;
    return OK;
}

/* The rows that had conditions. Of a partition that has none of them, its static content. */
static err_t answer_rows(const struct conditional *r, struct row_view *view, struct arena *a,
                         struct cas_verdict *v)
{
    bool exists, any = false;
    for (size_t i = 0; i < r->rows_count; i++) {
        struct bytes ck = r->rows[i]->ck;
        TRY(view_body(r, view, ck, modify_existing_row(&r->partition->existing, ck), a, &exists));
        if (exists)
            TRY(answer_row(r, view, a, v));
        any |= exists;
    }
    if (any)
        return OK;
    TRY(body_exists(r, r->partition->existing.static_body, &exists));
    row_view_no_row(view);
    v->wants_first = r->rows_count == 0;
    return exists ? answer_row(r, view, a, v) : OK;
}

static const struct conditional *first_conditional(const struct cas_run *run)
{
    const struct touched *p = run->touched;
    while (p->conditional == NULL)
        p++;
    return p->conditional;
}

err_t cas_show_first(struct cas_run *run, const struct cas_moment *m, struct bytes rows,
                     struct cas_verdict *v, bool *found)
{
    const struct conditional *r = first_conditional(run);
    struct result_iter it = result_iter(rows);
    struct row_view view;
    struct bytes pk;
    struct cur ops;
    struct op op = {.kind = OP_ROW};
    *found = false;
    if (!result_next(&it, &pk, &ops))
        return it.cur.bad ? ERR_CORRUPT : OK;
    TRY(begin_view(r, &view, m->arena));
    while (!*found && op.kind != OP_END) {
        TRY(op_next(&ops, &op));
        if (op.kind == OP_ROW)
            TRY(view_body(r, &view, op.ck, op.body, m->arena, found));
    }
    if (!*found)
        return OK;
    v->wants_first = false;
    v->columns_count = 1; /* in place of the static content alone */
    return answer_row(r, &view, m->arena, v);
}

/* The rows of all partitions that had conditions, if these are of one table. */
static err_t answer_all(struct cas_run *run, struct arena *a, struct cas_verdict *v)
{
    const struct table *t = first_conditional(run)->table;
    for (size_t i = 0; i < run->count; i++)
        if (run->touched[i].conditional && run->partitions[i].table != t)
            return OK;
    for (size_t i = 0; i < run->count; i++) {
        const struct conditional *r = run->touched[i].conditional;
        struct row_view view;
        if (r == NULL)
            continue;
        TRY(begin_view(r, &view, a));
        TRY(answer_rows(r, &view, a, v));
    }
    v->wants_first &= run->count == 1;
    return OK;
}

err_t conditions_judge(struct cas_run *run, struct arena *a, struct cas_verdict *v)
{
    for (size_t i = 0; i < run->count && v->applied; i++) {
        struct conditional *r = run->touched[i].conditional;
        struct row_view view;
        if (r == NULL)
            continue;
        TRY(begin_view(r, &view, a));
        TRY(judge_all(r, &view, a, &v->applied));
    }
    answer_alone(first_conditional(run), a, v);
    return v->applied ? OK : answer_all(run, a, v);
}

/* Finds whether picked cells leave it open if a row exists. A replica gives the whole row unless a
 * picked cell is alive, but that may have expired since. After a merge, only a live cell that all
 * replicas have picked proves anything. */
static err_t is_existence_open(const struct cas_run *run, const struct conditional *r,
                               struct bytes ck, bool is_merged, bool *out)
{
    struct bytes body = modify_existing_row(&r->partition->existing, ck);
    bool lives;
    TRY(body_lives_by(r, body, is_merged ? run->is_picked_whole : r->view.needed, &lives));
    *out = !lives && is_merged;
    return lives || is_merged || bytes_is_null(body) ? OK : row_is_live(body, 0, out);
}

err_t conditions_check_pick(const struct cas_run *run, bool is_merged, struct cas_verdict *v)
{
    const struct conditional *r = first_conditional(run);
    for (size_t i = 0; v->columns_count > 1 && i < r->columns_count; i++)
        v->wants_whole |= !run->is_picked_whole[r->columns[i]->index];
    for (size_t i = 0; i < r->rows_count && !v->wants_whole; i++)
        if (!v->applied || r->rows[i]->kind != IF_COLUMNS)
            TRY(is_existence_open(run, r, r->rows[i]->ck, is_merged, &v->wants_whole));
    return OK;
}
