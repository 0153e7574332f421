/* See changes.h. */
#include "server/dynamodb/changes.h"

#include "server/dynamodb/keyspace.h"

struct table_change *table_change_begin(struct call *c, const struct table *t,
                                        err_t (*respond)(struct call *c))
{
    struct table_change *x = c->state = arena_new(&c->arena, struct table_change);
    x->table = t;
    x->definition = json_copy_map(&c->arena, t ? t->items->json : NULL);
    x->respond = respond;
    json_set(&c->arena, x->definition, "Revision",
             json_of_integer(&c->arena, t ? (int64_t)((uint64_t)t->items->revision + 1) : 1));
    return x;
}

static struct bytes cql_name(struct call *c)
{
    const struct table_change *x = c->state;
    return x->table ? x->table->name
                    : item_table_cql_name(json_get_text(x->definition, "TableName"), &c->arena);
}

err_t table_change_read(struct call *c)
{
    struct table_change *x = c->state;
    return item_table_read(x->definition, cql_name(c), &c->arena, &x->read, &c->fail);
}

static err_t take_outcome(struct call *c, const struct request *r,
                          const struct request_result *answer)
{
    const struct table_change *x = c->state;
    if (answer->kind != ANSWER_ERROR)
        return OK;
    const struct table *t = x->table ? schema_table_by_id(c->host->schema, &x->table->id) : NULL;
    if (t && t->is_deleting && x->drops && r->fail.err == ERR_OVERLOADED)
        return OK; /* the response says DELETING */
    if (t && t->is_deleting && !x->drops)
        return call_fail(c, API_IN_USE,
                         "Attempt to change a resource which is still in use: Table is being "
                         "deleted: %.*s",
                         BYTES_FMT(t->items->name));
    if (x->table && t == NULL)
        return call_fail(c, API_NOT_FOUND, "Requested resource not found: Table: %.*s not found",
                         BYTES_FMT(x->table->items->name));
    if (r->fail.err != ERR_ALREADY_EXISTS)
        return call_fail_as(c, r);
    if (x->table == NULL)
        return call_fail(c, API_IN_USE, "Table already exists: %.*s", BYTES_FMT(x->read.name));
    return call_fail(c, API_IN_USE,
                     "Attempt to change a resource which is still in use: Table is being updated: "
                     "%.*s",
                     BYTES_FMT(x->read.name));
}

static err_t take_drop(struct call *c, const struct request *r, const struct request_result *answer)
{
    if (answer->kind == ANSWER_ERROR && r->fail.err == ERR_INVALID && r->fail.name.n)
        return call_invalid(c, "Resource cannot be deleted as it is currently protected against "
                               "deletion. Disable deletion protection first.");
    return take_outcome(c, r, answer);
}

static err_t run_statement(struct call *c, const struct buf *text, err_t (*then)(struct call *c))
{
    const struct table_change *x = c->state;
    struct request *r = call_request(c, 0);
    r->basis = x->table ? items_basis_of(x->table, &r->arena) : NULL;
    c->take = x->drops ? take_drop : take_outcome;
    c->then = then;
    execute_query(r, &(struct request_query){arena_dup(&r->arena, buf_bytes(text)),
                                             query_params_of(CL_QUORUM)});
    return OK;
}

static struct buf begin_statement(struct call *c, const char *verb)
{
    struct buf text = buf_in(&c->arena);
    buf_printf(&text, "%s TABLE " DYNAMODB_KEYSPACE ".", verb);
    buf_put_quoted(&text, '"', cql_name(c));
    return text;
}

static err_t write_definition(struct call *c)
{
    const struct table_change *x = c->state;
    struct buf text = begin_statement(c, x->table ? "ALTER" : "CREATE");
    bool had_stream = x->table && items_have_stream(x->table);
    item_table_put_cql(&x->read, x->table == NULL, &text);
    if (had_stream != (x->read.stream_view_type.n > 0))
        buf_printf(&text, " AND cdc = {'enabled': %s, 'preimage': 'full', 'ttl': %d}",
                   had_stream ? "false" : "true", ITEM_STREAM_RETENTION_S);
    return run_statement(c, &text, x->respond);
}

err_t table_change_apply(struct call *c)
{
    return keyspace_ensure(c, write_definition);
}

err_t table_change_drop(struct call *c)
{
    struct table_change *x = c->state;
    struct buf text = begin_statement(c, "DROP");
    x->drops = true;
    return run_statement(c, &text, x->respond);
}
