/* Siblings and their contexts: see context.h. */
#include "cql/plan/context.h"

#include "cql/data/token.h"
#include "cql/plan/mask.h"
#include "cql/types/value.h"

#include <stdlib.h>

enum { VERSION = 1, PATH_BYTES_MAX = 32 };

static uint64_t row_hash(struct arena *a, const struct table *t, struct bytes pk, struct bytes ck)
{
    struct buf b = buf_in(a);
    buf_put(&b, t->id.b, sizeof t->id.b);
    buf_lstr(&b, pk);
    buf_put_bytes(&b, ck);
    return (uint64_t)token_of_key(buf_bytes(&b)).value;
}

/* --- The select clause ------------------------------------------------------------------------ */

/* Stands in the functions of context_find_function(). Selectors of their own take their place, as
 * they need the row's cells and not its values. */
static err_t call_never(const struct func *f, struct func_env *env, const struct bytes *args,
                        struct bytes *out)
{
    (void)f, (void)env, (void)args, (void)out;
    return ERR_SERVER;
}

bool context_is_function(const struct func *f)
{
    return f->call == call_never;
}

static err_t check_argument(struct compile *c, const struct ast_term *call,
                            const struct ast_term *arg, const struct type **type)
{
    struct bytes name = call->call.function.name.text;
    if (arg->kind != AST_TERM_COLUMN)
        return fail_set(c->fail, ERR_INVALID, "%.*s() requires a column with siblings, not %s",
                        BYTES_FMT(name), arena_cstr(c->arena, compile_text(c, arg)));
    const struct column *column = table_column(c->table, arg->column.text);
    if (column == NULL)
        return table_fail_undefined(c->table, arg->column.text, c->fail);
    if (!column->keeps_siblings)
        return fail_set(c->fail, ERR_INVALID,
                        "%.*s() requires a column with siblings, and %.*s has none: see the "
                        "option 'siblings' of table %.*s.%.*s",
                        BYTES_FMT(name), BYTES_FMT(column->name), BYTES_FMT(c->table->keyspace),
                        BYTES_FMT(c->table->name));
    *type = column->type;
    return OK;
}

err_t context_find_function(struct compile *c, const struct ast_term *t, const struct func **out)
{
    *out = NULL;
    if (!c->selecting || c->table == NULL || t->kind != AST_TERM_CALL)
        return OK;
    const struct ast_qualified_name *name = &t->call.function;
    bool siblings = bytes_equal_str(name->name.text, "siblings");
    if ((!siblings && !bytes_equal_str(name->name.text, "context")) ||
        (ast_name_present(name->keyspace) && !bytes_equal_str(name->keyspace.text, "system")))
        return OK;
    size_t count = t->call.args.items_count;
    if (count == 0 || (siblings && count > 1))
        return fail_set(c->fail, ERR_INVALID, "%.*s() takes %s", BYTES_FMT(name->name.text),
                        siblings ? "one column" : "the columns whose siblings are selected");
    const struct type **args = arena_array(c->arena, const struct type *, count);
    for (size_t i = 0; i < count; i++)
        TRY(check_argument(c, t, t->call.args.items[i], &args[i]));
    struct func *f = arena_new(c->arena, struct func);
    f->name = name->name.text;
    f->args = args;
    f->args_count = (uint16_t)count;
    f->result = siblings ? type_list(c->arena, args[0], false) : type_native(TYPE_BLOB);
    f->call = call_never;
    f->data = siblings;
    *out = f;
    return OK;
}

err_t context_compile_selector(struct selection *s, const struct ast_term *ast,
                               const struct func *f, struct selector **out)
{
    struct arena *a = s->c->arena;
    struct selector *call = arena_new(a, struct selector);
    struct buf name = buf_in(a);
    *call = (struct selector){.kind = f->data ? SELECTOR_SIBLINGS : SELECTOR_CONTEXT,
                              .type = f->result,
                              .args = arena_array(a, struct selector *, f->args_count),
                              .args_count = f->args_count,
                              .slot = SLOT_NONE,
                              .slot2 = SLOT_NONE};
    buf_printf(&name, "%.*s(", BYTES_FMT(f->name));
    for (uint16_t i = 0; i < f->args_count; i++) {
        TRY(selector_compile(s, ast->call.args.items[i], NULL, &call->args[i]));
        buf_printf(&name, "%s%.*s", i ? ", " : "", BYTES_FMT(call->args[i]->name));
    }
    buf_u8(&name, ')');
    call->name = buf_bytes(&name);
    *out = call;
    return OK;
}

/* What is selected of a column. */
enum { SELECTS_VALUE = 1, SELECTS_SIBLINGS = 2, SELECTS_CONTEXT = 4 };

static void mark_columns(const struct selector *s, uint8_t *marks)
{
    if (s == NULL)
        return;
    if (s->kind == SELECTOR_COLUMN)
        marks[s->column->index] |= SELECTS_VALUE;
    uint8_t mark = s->kind == SELECTOR_SIBLINGS  ? SELECTS_SIBLINGS
                   : s->kind == SELECTOR_CONTEXT ? SELECTS_CONTEXT
                                                 : 0;
    for (size_t i = 0; i < s->args_count; i++)
        if (mark)
            marks[s->args[i]->column->index] |= mark;
        else
            mark_columns(s->args[i], marks);
}

err_t context_check_selection(struct compile *c, struct select *q)
{
    const struct table *t = q->table;
    if (!t->has_siblings)
        return OK;
    uint8_t *marks = arena_array(c->arena, uint8_t, t->columns_count);
    for (size_t i = 0; i < q->selectors_count; i++)
        mark_columns(q->selectors[i], marks);
    q->hiding = arena_array(c->arena, const struct column *, t->columns_count);
    for (uint16_t i = 0; i < t->columns_count; i++) {
        const struct column *column = &t->columns[i];
        if ((marks[i] & SELECTS_CONTEXT) && !(marks[i] & SELECTS_SIBLINGS))
            return fail_set(c->fail, ERR_INVALID,
                            "context(%.*s) is of no use without siblings(%.*s) beside it: a write "
                            "replaces all that its context names",
                            BYTES_FMT(column->name), BYTES_FMT(column->name));
        if (column->keeps_siblings && marks[i] == SELECTS_VALUE)
            q->hiding[q->hiding_count++] = column;
    }
    return OK;
}

/* --- A row ------------------------------------------------------------------------------------ */

struct sibling {
    int64_t timestamp;
    struct bytes path, value;
};

static int compare_siblings(const void *pa, const void *pb)
{
    const struct sibling *a = pa, *b = pb;
    int order = (a->timestamp > b->timestamp) - (a->timestamp < b->timestamp);
    return order ? order : bytes_compare(a->path, b->path);
}

/* The live values of a column, the newest last. */
static err_t gather(struct select_run *r, const struct column *c, struct sibling **out,
                    size_t *count)
{
    const struct cell_ref *ref = row_view_cell(&r->view, c);
    *count = 0;
    if (ref == NULL)
        return OK;
    struct sibling *all = arena_alloc(&r->scratch, ref->count * sizeof *all);
    struct cell_iter it = ref->cells;
    for (struct cell cell; *count < ref->count;) {
        if (!cell_next(&it, &cell))
            return ERR_CORRUPT;
        if (cell_is_live(&cell, r->view.now_s))
            all[(*count)++] = (struct sibling){cell.timestamp, cell.path, cell.value};
    }
    qsort(all, *count, sizeof *all, compare_siblings);
    *out = all;
    if (*count > CONTEXT_VALUES_MAX) {
        *out += *count - CONTEXT_VALUES_MAX;
        *count = CONTEXT_VALUES_MAX;
        r->siblings_cut = true;
    }
    return OK;
}

static err_t eval_siblings(struct select_run *r, const struct column *c, struct buf *out)
{
    struct sibling *items;
    size_t count;
    TRY(gather(r, c, &items, &count));
    collection_begin(out, (uint32_t)count);
    for (size_t i = 0; i < count; i++) {
        struct bytes value = items[i].value;
        if (r->masks)
            TRY(mask_apply(&r->masks[c->index], &r->func_env, &value));
        value_put(out, value);
    }
    return OK;
}

static err_t eval_context(struct select_run *r, const struct selector *s, struct buf *out)
{
    buf_u8(out, VERSION);
    buf_be64(out, row_hash(&r->scratch, r->select->table, r->view.pk, r->view.ck));
    for (size_t k = 0; k < s->args_count; k++) {
        struct sibling *items;
        size_t count;
        TRY(gather(r, s->args[k]->column, &items, &count));
        buf_varint(out, s->args[k]->column->id);
        buf_varint(out, count);
        for (size_t i = 0; i < count; i++) {
            buf_lstr(out, items[i].path);
            buf_zigzag(out, items[i].timestamp);
        }
    }
    return OK;
}

err_t context_eval_selector(struct select_run *r, const struct selector *s, struct bytes *out)
{
    struct buf value = buf_in(&r->scratch);
    *out = BYTES_NULL;
    if (s->kind == SELECTOR_CONTEXT && !r->view.has_row)
        return OK;
    TRY(s->kind == SELECTOR_CONTEXT ? eval_context(r, s, &value)
                                    : eval_siblings(r, s->args[0]->column, &value));
    *out = buf_bytes(&value);
    return OK;
}

void context_note_row(struct select_run *r)
{
    const struct select *q = r->select;
    for (size_t i = 0; i < q->hiding_count; i++) {
        const struct cell_ref *ref = row_view_cell(&r->view, q->hiding[i]);
        if (ref == NULL || ref->count < 2)
            continue;
        if (r->hidden == NULL)
            r->hidden = arena_array(r->env->arena, uint64_t, q->hiding_count);
        r->hidden[i]++;
    }
}

void context_warn(struct select_run *r)
{
    struct exec_env *env = r->env;
    if (env->warnings == NULL)
        return;
    for (size_t i = 0; r->hidden && i < r->select->hiding_count; i++)
        if (r->hidden[i])
            value_put(env->warnings, arena_printf(env->arena, "%llu %s concurrent values of %.*s",
                                                  (unsigned long long)r->hidden[i],
                                                  r->hidden[i] == 1 ? "row has" : "rows have",
                                                  BYTES_FMT(r->select->hiding[i]->name)));
    if (r->siblings_cut)
        value_put(env->warnings,
                  arena_printf(env->arena,
                               "Of more than %d concurrent values in a row only the newest %d are "
                               "given",
                               CONTEXT_VALUES_MAX, CONTEXT_VALUES_MAX));
}

/* --- USING CONTEXT ---------------------------------------------------------------------------- */

err_t context_compile_using(struct compile *c, const struct ast_using *using, struct modify *m)
{
    if (using->context == NULL)
        return OK;
    struct receiver r = receiver_named(m->table, "[context]", TYPE_BLOB);
    return term_compile(c, using->context, &r, &m->context);
}

err_t context_compile_ops(struct compile *c, struct modify *m)
{
    bool any = false;
    for (size_t i = 0; m->table->has_siblings && i < m->regular.count; i++) {
        struct modify_op *op = &m->regular.items[i];
        if (!op->column->keeps_siblings)
            continue;
        if (m->context == NULL)
            return fail_set(c->fail, ERR_INVALID,
                            "Column %.*s keeps siblings: say what is replaced, USING CONTEXT ?",
                            BYTES_FMT(op->column->name));
        op->kind = MODIFY_OP_SIBLING;
        any = true;
    }
    if (m->context && !any)
        return fail_set(c->fail, ERR_INVALID,
                        "USING CONTEXT says what is replaced of columns that keep siblings, and "
                        "none is written here");
    return OK;
}

/* Moves c behind the cells that are named of one column. */
static bool skip_cells(struct cur *c, uint64_t count)
{
    for (uint64_t i = 0; i < count && cur_ok(c); i++) {
        struct bytes path = cur_lstr(c);
        if (cur_zigzag(c) == TIMESTAMP_NONE || path.n > PATH_BYTES_MAX)
            return false;
    }
    return cur_ok(c);
}

err_t context_eval(const struct modify *m, struct exec_env *env, struct context *out)
{
    struct bytes v;
    *out = (struct context){0};
    TRY(term_eval(m->context, env, &v));
    if (bytes_is_unset(v))
        return fail_set(env->fail, ERR_INVALID, "Invalid unset value of context");
    if (bytes_is_null(v))
        return OK;
    struct cur c = cur_of(v);
    bool good = cur_u8(&c) == VERSION;
    out->any = true;
    out->row = cur_be64(&c);
    out->columns = bytes_of(c.p, cur_left(&c));
    while (good && cur_ok(&c) && !cur_at_end(&c)) {
        cur_varint(&c);
        uint64_t count = cur_varint(&c);
        good = count <= CONTEXT_VALUES_MAX && skip_cells(&c, count);
    }
    return good && cur_ok(&c) ? OK
                              : fail_set(env->fail, ERR_INVALID,
                                         "Invalid context: it must be what context() gave");
}

err_t context_check_row(const struct context *x, const struct table *t, struct bytes pk,
                        struct bytes ck, struct exec_env *env)
{
    if (!x->any || x->row == row_hash(env->arena, t, pk, ck))
        return OK;
    return fail_set(env->fail, ERR_INVALID, "The context is of another row");
}

/* Puts a tombstone on each value that the context names of the column. A context that does not know
 * the column would leave all of them, which nobody can have meant. */
static err_t bury_named(struct modify_cells *l, const struct column *column)
{
    struct cur c = cur_of(l->context->columns);
    bool found = !l->context->any;
    while (!cur_at_end(&c)) {
        bool is_it = cur_varint(&c) == column->id;
        uint64_t count = cur_varint(&c);
        found |= is_it;
        for (uint64_t i = 0; i < count; i++) {
            struct bytes path = cur_lstr(&c);
            int64_t timestamp = cur_zigzag(&c);
            if (is_it)
                modify_cells_push(
                    l, &(struct cell){
                           .column_id = column->id,
                           .flags = (uint8_t)(CELL_TOMBSTONE | (path.n ? CELL_HAS_PATH : 0)),
                           .timestamp = timestamp,
                           .local_deletion_s = l->env->now_s,
                           .path = path.n ? path : BYTES_NULL,
                       });
        }
    }
    return found ? OK
                 : fail_set(l->env->fail, ERR_INVALID,
                            "The context does not cover column %.*s: read it with context(%.*s)",
                            BYTES_FMT(column->name), BYTES_FMT(column->name));
}

err_t context_put_cells(struct modify_cells *l, const struct modify_op *op)
{
    struct bytes value = BYTES_NULL;
    if (op->value)
        TRY(term_eval(op->value, l->env, &value));
    if (bytes_is_unset(value))
        return OK;
    TRY(bury_named(l, op->column));
    if (!bytes_is_null(value))
        modify_cells_push_named(l, op->column, value);
    return OK;
}
