/* BEGIN TRANSACTION compiled against the schema. Its SELECTs become statements of their own, which
 * live and die with it; its writes are those of a batch. The texts are those of Cassandra 6. */
#include "cql/plan/write/transaction_priv.h"

#include "cql/plan/statement_priv.h"
#include "cql/plan/term_priv.h"
#include "cql/plan/write/condition.h"
#include "cql/types/value.h"

enum { LETS_MAX = 1024 };

/* --- Refusals --------------------------------------------------------------------------------- */

/* Says why, and which part of the transaction it is: "…; UPDATE statement at [1:19]". */
static err_t refuse_at(const struct ast_statement *all, const struct ast_statement *part,
                       const char *why, const char *what, struct bytes name, struct fail *fail)
{
    struct ast_position at = ast_position(all, part->source.p);
    return fail_set(fail, ERR_INVALID, "%s; %s%s%.*s at [%u:%u]", why, what, name.n ? " " : "",
                    BYTES_FMT(name), at.line, at.column + 1);
}

static err_t refuse(const struct compile *c, const struct ast_statement *part, const char *why)
{
    return refuse_at(c->transaction->statement->ast, part, why, ast_statement_text(part->kind),
                     bytes_str("statement"), c->fail);
}

err_t transaction_refuse_rows(const struct statement *s, uint16_t let, bool with_name,
                              struct fail *fail)
{
    const struct ast_let *ast = &s->ast->transaction.lets[let];
    return refuse_at(s->ast, ast->select,
                     "SELECT must specify either all primary key elements or all partition key "
                     "elements and LIMIT 1. In both cases partition key elements must be always "
                     "specified with equality operators",
                     "LET assignment", with_name ? ast->name.text : bytes_str(""), fail);
}

static err_t check_part(const struct compile *c, const struct ast_statement *part,
                        const struct table *t, const struct ast_using *using)
{
    if (!table_is_transactional(t))
        return refuse(c, part,
                      "Accord transactions are disabled on table (See transactional_mode in table "
                      "options)");
    if (using->timestamp)
        return refuse(c, part, "Updates within transactions may not specify custom timestamps");
    if (using->ttl)
        return refuse(c, part, "Updates within transactions may not specify custom ttls");
    if (using->items_count)
        return refuse(c, part, "Statements within transactions may not have a USING of their own");
    return OK;
}

/* --- SELECTs ---------------------------------------------------------------------------------- */

static err_t compile_select(struct compile *c, const struct ast_statement *ast, struct statement *s)
{
    struct statement *part = arena_new(c->arena, struct statement);
    struct bytes session_keyspace = c->keyspace;
    *part = (struct statement){.schema = s->schema, .ast = ast};
    err_t err = select_compile(c, ast, part);
    c->keyspace = session_keyspace;
    statement_unref(part->base); /* of a view, which is refused here */
    TRY(err);
    TRY(check_part(c, ast, part->table, &ast->select.using));
    const struct select *q = part->select;
    if (q->aggregates_count)
        return refuse(c, ast, "No aggregation functions allowed within a transaction");
    if (q->order_count)
        return refuse(c, ast, "No ORDER BY clause allowed within a transaction");
    if (q->groups)
        return refuse(c, ast, "No GROUP BY clause allowed within a transaction");
    if (q->where->pk_has_in && q->limit)
        return refuse(c, ast,
                      "Partition key is present in IN clause and there is a LIMIT... this is "
                      "currently not supported");
    /* A null bound would select arbitrary rows for the writes to depend on. */
    for (uint16_t i = 0; i < part->table->ck_count; i++)
        if (q->where->ck[i])
            q->where->ck[i]->start.refuses_null = q->where->ck[i]->end.refuses_null = true;
    s->selects[s->selects_count++] = part;
    s->has_masks |= part->has_masks;
    return OK;
}

/* Returns the number of the LET of that name among those compiled so far, or -1. */
static int find_let(const struct transaction *t, struct bytes name)
{
    for (uint16_t i = 0; i < t->lets_count; i++)
        if (bytes_equal(t->statement->ast->transaction.lets[i].name.text, name))
            return i;
    return -1;
}

static struct bytes column_key(struct compile *c, uint16_t let, struct bytes name)
{
    struct buf key = buf_in(c->arena);
    buf_reserve(&key, name.n + 2);
    buf_be16(&key, let);
    buf_put_bytes(&key, name);
    return buf_bytes(&key);
}

/* Of two columns of one name the first is meant. */
static err_t note_columns(struct compile *c, const struct statement *let)
{
    struct transaction *t = c->transaction;
    t->columns_count += let->result_count;
    if (t->columns_count > UINT16_MAX)
        return fail_set(c->fail, ERR_INVALID,
                        "The LETs of a transaction may select at most %d columns", UINT16_MAX);
    for (size_t i = let->result_count; i-- > 0;)
        map_put(&t->columns, column_key(c, t->lets_count, let->result[i].name), &let->result[i]);
    return OK;
}

static err_t compile_let(struct compile *c, const struct ast_let *ast, struct statement *s)
{
    struct transaction *t = c->transaction;
    if (find_let(t, ast->name.text) >= 0)
        return fail_set(c->fail, ERR_INVALID,
                        "The name '%.*s' has already been used by a LET assignment.",
                        BYTES_FMT(ast->name.text));
    TRY(compile_select(c, ast->select, s));
    const struct select *q = s->selects[t->lets_count]->select;
    if (q->where->is_key_range)
        return refuse_at(s->ast, ast->select,
                         "Range queries are not allowed for reads within a transaction",
                         "LET assignment", ast->name.text, c->fail);
    /* What depends on values is checked when they are known. */
    if (q->limit == NULL && !restrict_names_rows(q->where))
        return transaction_refuse_rows(s, t->lets_count, true, c->fail);
    TRY(note_columns(c, s->selects[t->lets_count]));
    t->lets_count++;
    return OK;
}

static err_t compile_answer(struct compile *c, const struct ast_statement *ast, struct statement *s)
{
    TRY(compile_select(c, ast, s));
    const struct statement *part = s->selects[s->selects_count - 1];
    if (part->select->where->is_key_range)
        return refuse_at(s->ast, ast,
                         "SELECT must specify either all partition key elements. Partition key "
                         "elements must be always specified with equality operators",
                         "returning select", bytes_str(""), c->fail);
    s->result = part->result;
    s->result_count = part->result_count;
    s->result_wildcard = part->result_wildcard;
    return OK;
}

/* --- References ------------------------------------------------------------------------------- */

static err_t refer_to_column(struct compile *c, struct bytes name, struct reference *x,
                             struct receiver *r)
{
    const struct statement *s = c->transaction->statement;
    const struct column_spec *spec = map_get(&c->transaction->columns, column_key(c, x->let, name));
    if (spec == NULL)
        return fail_set(c->fail, ERR_INVALID, "Column '%.*s' does not exist in tuple '%.*s'.",
                        BYTES_FMT(name), BYTES_FMT(s->ast->transaction.lets[x->let].name.text));
    x->column = (uint16_t)(spec - s->selects[x->let]->result);
    *r = (struct receiver){spec->keyspace, spec->table, spec->name, spec->type, NULL};
    return OK;
}

static err_t refer_to_field(struct compile *c, struct bytes name, struct reference_step *step,
                            struct receiver *r)
{
    for (uint16_t i = 0; r->type->id == TYPE_UDT && i < r->type->params_count; i++) {
        if (!bytes_equal(r->type->field_names[i], name))
            continue;
        step->field = i;
        *r = receiver_part(c, r, r->type->params[i], "%.*s.%.*s", BYTES_FMT(r->name),
                           BYTES_FMT(name));
        return OK;
    }
    return fail_set(c->fail, ERR_INVALID, "Unknown field %.*s for column %.*s", BYTES_FMT(name),
                    BYTES_FMT(r->name));
}

static err_t refer_to_element(struct compile *c, const struct ast_term *ast,
                              struct reference_step *step, struct receiver *r)
{
    if (!type_is_collection(r->type))
        return fail_set(c->fail, ERR_INVALID,
                        "Invalid element access syntax for non-collection column %.*s",
                        BYTES_FMT(r->name));
    struct receiver key = r->type->id == TYPE_LIST ? receiver_index(c, r) : receiver_key(c, r);
    *r = receiver_value(c, r);
    return term_compile(c, ast, &key, &step->key);
}

/* Takes the reference from the inside out. *r becomes what would receive a value like its own. */
static err_t refer(struct compile *c, const struct ast_term *ast, struct reference *x,
                   struct receiver *r)
{
    if (ast->kind == AST_TERM_COLUMN) {
        int let = find_let(c->transaction, ast->column.text);
        x->let = (uint16_t)let;
        return let >= 0
                   ? OK
                   : fail_set(c->fail, ERR_INVALID, "Cannot resolve reference to tuple '%.*s'.",
                              BYTES_FMT(ast->column.text));
    }
    bool is_field = ast->kind == AST_TERM_FIELD;
    if (!is_field && (ast->kind != AST_TERM_ELEMENT || ast->access.of->kind == AST_TERM_COLUMN))
        return fail_set(c->fail, ERR_INVALID,
                        "Without FROM a SELECT can only name references, such as x.a; not %.*s",
                        BYTES_FMT(ast->source));
    TRY(refer(c, ast->access.of, x, r));
    if (x->column == REFERENCE_ROW)
        return refer_to_column(c, ast->access.field.text, x, r);
    struct reference_step *step = &x->steps[x->steps_count++];
    step->of = r->type;
    return is_field ? refer_to_field(c, ast->access.field.text, step, r)
                    : refer_to_element(c, ast->access.from, step, r);
}

static err_t compile_reference(struct compile *c, const struct ast_term *ast,
                               struct reference **out, struct receiver *r)
{
    struct reference *x = *out = arena_new(c->arena, struct reference);
    *r = (struct receiver){0};
    x->column = REFERENCE_ROW;
    x->steps = arena_array(c->arena, struct reference_step, ast->depth);
    TRY(refer(c, ast, x, r));
    x->type = r->type;
    return OK;
}

/* Notes that more than the answer depends on it. */
static void note_decides(struct compile *c, const struct reference *x)
{
    const struct select *q = c->transaction->statement->selects[x->let]->select;
    if (q->masks == NULL || x->column == REFERENCE_ROW)
        return;
    const struct selector *s = q->selectors[x->column];
    c->transaction->unmasks[x->let] |= s->kind != SELECTOR_COLUMN || s->column->mask;
}

err_t transaction_compile_value(struct compile *c, const struct ast_term *ast,
                                const struct receiver *r, struct term **out)
{
    struct transaction *t = c->transaction;
    struct reference *x;
    struct receiver own;
    if (r->column &&
        (r->column->kind == COLUMN_PARTITION_KEY || r->column->kind == COLUMN_CLUSTERING))
        return fail_set(c->fail, ERR_INVALID,
                        "Value reference %.*s cannot be used to insert PRIMARY KEY column %.*s",
                        BYTES_FMT(ast->source), BYTES_FMT(r->name));
    TRY(compile_reference(c, ast, &x, &own));
    if (!type_equal_ignoring_frozen(r->type, x->type) &&
        type_test(c->arena, r->type, x->type) == ASSIGN_NO)
        return fail_set(c->fail, ERR_INVALID,
                        "Invalid reference type %s (%.*s) for \"%.*s\" of type %s",
                        type_text(x->type, c->arena), BYTES_FMT(own.name), BYTES_FMT(r->name),
                        type_text(r->type, c->arena));
    if (c->binds_count + t->values_count >= UINT16_MAX)
        return fail_set(c->fail, ERR_INVALID,
                        "A transaction may have at most %d markers and references in its writes",
                        UINT16_MAX);
    note_decides(c, x);
    t->values = array_with_room(t->values, t->values_count, &t->values_cap, sizeof x, c->arena);
    t->values[t->values_count] = x;
    *out = arena_new(c->arena, struct term);
    **out = (struct term){.kind = TERM_MARKER,
                          .has_marker = true,
                          .type = r->type,
                          .name = r->name,
                          .index = (uint16_t)(c->binds_count + t->values_count++)};
    return OK;
}

/* As Cassandra names it: keys and fields by their bytes. */
static struct bytes shown_name(struct compile *c, const struct reference *x)
{
    const struct statement *s = c->transaction->statement;
    struct buf name = buf_in(c->arena);
    buf_printf(&name, "%.*s.%.*s", BYTES_FMT(s->ast->transaction.lets[x->let].name.text),
               BYTES_FMT(s->selects[x->let]->result[x->column].name));
    for (size_t i = 0; i < x->steps_count; i++) {
        const struct term *key = x->steps[i].key;
        if (key == NULL) {
            buf_printf(&name, ".0x%04x", x->steps[i].field);
        } else if (term_is_constant(key) && !bytes_is_null(term_constant(key))) {
            buf_put_str(&name, "[0x");
            type_to_text(type_native(TYPE_BLOB), term_constant(key), &name);
            buf_u8(&name, ']');
        } else {
            buf_put_str(&name, "[?]");
        }
    }
    return buf_bytes(&name);
}

static err_t compile_shown(struct compile *c, const struct ast_transaction *ast,
                           struct statement *s)
{
    struct transaction *t = c->transaction;
    if (ast->selectors_count > UINT16_MAX)
        return fail_set(c->fail, ERR_INVALID, "Too many columns are selected");
    s->result_count = (uint16_t)ast->selectors_count;
    s->result = arena_array(c->arena, struct column_spec, s->result_count);
    t->shown = arena_array(c->arena, struct reference *, s->result_count);
    for (uint16_t i = 0; i < s->result_count; i++) {
        struct ast_name alias = ast->selectors[i].alias;
        struct receiver r;
        TRY(compile_reference(c, ast->selectors[i].term, &t->shown[i], &r));
        if (t->shown[i]->column == REFERENCE_ROW)
            return fail_set(c->fail, ERR_INVALID, "SELECT references must specify a column.");
        struct bytes name = ast_name_present(alias) ? alias.text : shown_name(c, t->shown[i]);
        if (name.n > UINT16_MAX)
            return fail_set(c->fail, ERR_INVALID,
                            "The name of a selected column may have at most %d bytes", UINT16_MAX);
        s->result[i] = (struct column_spec){r.keyspace, r.table, name, r.type};
    }
    return OK;
}

static enum ast_operator mirrored(enum ast_operator op)
{
    switch (op) {
    case AST_OP_LT: return AST_OP_GT;
    case AST_OP_LTE: return AST_OP_GTE;
    case AST_OP_GT: return AST_OP_LT;
    case AST_OP_GTE: return AST_OP_LTE;
    default: return op;
    }
}

static err_t compile_test(struct compile *c, const struct ast_test *ast, struct test *out)
{
    struct receiver r;
    struct bytes session_keyspace = c->keyspace;
    TRY(compile_reference(c, ast->reference, &out->reference, &r));
    note_decides(c, out->reference);
    out->op = ast->is_value_first ? mirrored(ast->op) : ast->op;
    if (ast->value == NULL)
        return OK;
    TRY(condition_check_order(c, r.type, ast->op));
    c->table = c->transaction->statement->selects[out->reference->let]->table;
    c->keyspace = c->table->keyspace;
    TRY(term_compile(c, ast->value, &r, &out->value));
    c->keyspace = session_keyspace;
    return OK;
}

/* --- Writes, and the whole -------------------------------------------------------------------- */

/* Marks the references that are added or subtracted. */
static void find_operands(struct compile *c, const struct modify_ops *ops)
{
    for (size_t i = 0; i < ops->count; i++) {
        const struct modify_op *op = &ops->items[i];
        if (modify_op_computes(op) && term_is_marker(op->value) &&
            op->value->index >= c->binds_count)
            c->transaction->values[op->value->index - c->binds_count]->is_operand = true;
    }
}

static err_t compile_write(struct compile *c, const struct ast_statement *ast, struct statement *s)
{
    struct modify *m;
    TRY(modify_compile_one(c, ast, &m));
    if (m->conditions)
        return refuse(c, ast, "Updates within transactions may not specify their own conditions");
    TRY(check_part(c, ast, m->table, modify_using_of(ast)));
    find_operands(c, &m->regular);
    find_operands(c, &m->statics);
    s->modifies[s->modifies_count++] = m;
    s->has_masks |= modify_meets_masks(m);
    return OK;
}

/* Drivers choose a node by the key of the first write, or else of the first read. */
static void find_table(struct compile *c, struct statement *s)
{
    const struct ast_transaction *ast = &s->ast->transaction;
    struct bytes first = (s->modifies_count ? ast->writes[0] : s->selects[0]->ast)->source;
    s->table = s->modifies_count ? s->modifies[0]->table : s->selects[0]->table;
    for (size_t i = 0; i < statement_tables_count(s); i++)
        if (statement_table(s, i) != s->table)
            s->table = NULL;
    for (uint16_t i = 0; i < c->binds_count; i++) {
        const uint8_t *at = s->ast->markers[i]->source.p;
        if (at < first.p || at >= first.p + first.n)
            c->bind_columns[i] = NULL;
    }
}

static err_t check_size(struct compile *c, const struct ast_transaction *ast)
{
    if (ast->select == NULL && ast->selectors_count == 0 && ast->writes_count == 0)
        return fail_set(c->fail, ERR_INVALID, "Transaction contains no reads or writes");
    if (ast->lets_count > LETS_MAX)
        return fail_set(c->fail, ERR_INVALID, "A transaction may have at most %d LETs", LETS_MAX);
    if (ast->writes_count > UINT16_MAX)
        return fail_set(c->fail, ERR_INVALID, "A transaction may have at most %d writes",
                        UINT16_MAX);
    return OK;
}

static err_t compile_parts(struct compile *c, const struct ast_transaction *ast,
                           struct statement *s)
{
    struct transaction *t = c->transaction;
    for (size_t i = 0; i < ast->lets_count; i++)
        TRY(compile_let(c, &ast->lets[i], s));
    if (ast->select)
        TRY(compile_answer(c, ast->select, s));
    else if (ast->selectors_count)
        TRY(compile_shown(c, ast, s));
    for (size_t i = 0; i < ast->tests_count; i++)
        TRY(compile_test(c, &ast->tests[i], &t->tests[t->tests_count++]));
    for (size_t i = 0; i < ast->writes_count; i++)
        TRY(compile_write(c, ast->writes[i], s));
    return OK;
}

err_t transaction_compile(struct compile *c, const struct ast_statement *statement,
                          struct statement *s)
{
    const struct ast_transaction *ast = &statement->transaction;
    TRY(check_size(c, ast));
    struct transaction *t = c->transaction = arena_new(c->arena, struct transaction);
    t->statement = s;
    t->unmasks = arena_array(c->arena, bool, ast->lets_count + 1);
    t->tests = arena_array(c->arena, struct test, ast->tests_count + 1);
    s->kind = STATEMENT_TRANSACTION;
    s->transaction = t;
    s->needs_rounds = true;
    s->selects = arena_array(c->arena, const struct statement *, ast->lets_count + 1);
    s->modifies = arena_array(c->arena, struct modify *, ast->writes_count + 1);
    err_t err = compile_parts(c, ast, s);
    map_free(&t->columns);
    TRY(err);
    find_table(c, s);
    return OK;
}
