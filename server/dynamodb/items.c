/* GetItem, PutItem, UpdateItem and DeleteItem. */
#include "server/dynamodb/items.h"

#include "cql/base/md5.h"
#include "cql/item/search.h"
#include "server/dynamodb/keyspace.h"
#include "server/execute/own_statements.h"

struct single {
    struct item_step step;
    struct capacity capacity;
    bool is_consistent;
};

/* --- Shared ----------------------------------------------------------------------------------- */

struct stored_item stored_item_read(struct cur *rows)
{
    struct bytes text = value_take(rows), size = value_take(rows);
    return (struct stored_item){text, size.n == 4 ? load_be32(size.p) : 0};
}

err_t item_read_start(struct call *c, int32_t tag, const struct table *t, const struct bytes *key,
                      bool is_consistent)
{
    struct statement *s;
    struct query_params p = query_params_of(is_consistent ? CL_SERIAL : keyspace_read_level(c));
    TRY(own_statement_of_action(c->host, t, ITEM_GET, &s, &c->fail));
    p.values = key;
    p.values_count = s->binds_count;
    call_select(call_request(c, tag), s, &p);
    return OK;
}

err_t item_put_projected(struct buf *out, struct bytes text,
                         const struct item_projection *projection)
{
    struct item_value item;
    struct arena a;
    if (projection == NULL) {
        buf_put_bytes(out, text);
        return OK;
    }
    arena_init(&a, 0);
    err_t err = item_load(text, &a, &item);
    if (err == OK) {
        item = item_project(projection, &item, &a);
        item_put(out, &item);
    }
    arena_free(&a);
    return err;
}

err_t item_step_bind(struct call *c, struct item_step *step, struct bytes table_name,
                     const struct capacity *capacity)
{
    TRY(call_find_table(c, table_name, &step->table));
    step->wants_images = item_step_writes(step) && capacity_needs_images(capacity, step->table);
    return item_action_bind(&step->action, step->table->items->keys, &c->arena, &c->fail);
}

bool item_step_repeats(const struct item_step *steps, size_t index)
{
    const struct item_step *own = &steps[index];
    for (const struct item_step *s = steps; s < own; s++)
        if (s->table == own->table && bytes_equal(s->action.key[0], own->action.key[0]) &&
            bytes_equal(s->action.key[1], own->action.key[1]))
            return true;
    return false;
}

err_t item_results_read(struct call *c, const struct request *r,
                        const struct request_result *answer, struct item_result *results_out,
                        size_t count)
{
    if (answer->kind == ANSWER_ERROR)
        return call_fail_as(c, r);
    struct cur rows = cur_of(answer->rows);
    for (size_t i = 0; i < count; i++)
        if (!item_result_read(&rows, &results_out[i]))
            return ERR_CORRUPT;
    return OK;
}

static err_t begin_single(struct call *c, enum item_action_kind kind)
{
    struct single *x = c->state = arena_new(&c->arena, struct single);
    x->capacity = capacity_begin(c);
    err_t err = item_action_read(kind, c->parameters, &c->arena, &x->step.action, &c->fail);
    TRY(kind == ITEM_GET ? err : call_count_error(c, err));
    return item_step_bind(c, &x->step, json_get_text(c->parameters, "TableName"), &x->capacity);
}

/* --- GetItem ---------------------------------------------------------------------------------- */

static err_t take_item(struct call *c, const struct request *r, const struct request_result *answer)
{
    struct single *x = c->state;
    struct cur rows = cur_of(answer->rows);
    if (answer->kind == ANSWER_ERROR)
        return call_fail_as(c, r);
    struct stored_item item =
        answer->rows_count ? stored_item_read(&rows) : (struct stored_item){0};
    buf_reserve(&c->out, item.text.n + 16);
    buf_u8(&c->out, '{');
    if (item.text.n) {
        buf_put_str(&c->out, "\"Item\":");
        TRY(item_put_projected(&c->out, item.text, x->step.action.projection));
    }
    capacity_read(&x->capacity, x->step.table, NULL, item.size,
                  x->is_consistent ? PRICE_PLAIN : PRICE_EVENTUAL);
    capacity_put(&x->capacity, false);
    buf_u8(&c->out, '}');
    return OK;
}

err_t serve_get_item(struct call *c)
{
    TRY(begin_single(c, ITEM_GET));
    struct single *x = c->state;
    x->is_consistent = json_get_truth(c->parameters, "ConsistentRead", false);
    c->take = take_item;
    return item_read_start(c, 0, x->step.table, x->step.action.key, x->is_consistent);
}

/* --- Writes ----------------------------------------------------------------------------------- */

static err_t take_write(struct call *c, const struct request *r,
                        const struct request_result *answer)
{
    struct single *x = c->state;
    struct item_result result;
    TRY(item_results_read(c, r, answer, &result, 1));
    if (result.reason == ITEM_REFUSED)
        return call_invalid(c, "%.*s", BYTES_FMT(result.message));
    if (result.reason == ITEM_CONDITION_FAILED) {
        if (result.returned.n)
            c->error_members =
                arena_printf(&c->arena, ",\"Item\":%.*s", BYTES_FMT(result.returned));
        return call_fail(c, API_CONDITION_FAILED, CONDITION_FAILED_TEXT);
    }
    buf_u8(&c->out, '{');
    if (result.returned.n) {
        put_name(&c->out, "Attributes");
        buf_put_bytes(&c->out, result.returned);
    }
    capacity_write(&x->capacity, x->step.table, &result, PRICE_PLAIN);
    capacity_put(&x->capacity, false);
    collection_metrics_put(c, &x->step, 1, false);
    buf_u8(&c->out, '}');
    return OK;
}

/* Returns the id under which the call's attempts share a receipt. Another role, another table or
 * another request cannot get that receipt by naming the same invocation. */
static struct bytes receipt_id(struct call *c, const struct table *t)
{
    struct buf text = buf_in(&c->arena);
    uint8_t *id = arena_alloc(&c->arena, sizeof(struct uuid));
    buf_reserve(&text, c->body.n + c->invocation_id.n + 32);
    buf_be32(&text, c->caller->role);
    buf_put(&text, t->id.b, sizeof t->id.b);
    buf_lstr(&text, c->invocation_id);
    buf_put_bytes(&text, buf_bytes(&c->body));
    md5(buf_bytes(&text), id);
    return bytes_of(id, sizeof(struct uuid));
}

static err_t write_item(struct call *c, enum item_action_kind kind)
{
    TRY(begin_single(c, kind));
    struct single *x = c->state;
    c->take = take_write;
    struct request *r = call_request(c, 0);
    /* A repeated put or deletion never counts twice, so it is not worth a receipt. */
    if (kind == ITEM_UPDATE && c->invocation_id.n && !item_action_is_idempotent(&x->step.action)) {
        r->request_id = receipt_id(c, x->step.table);
        r->attempt = c->attempt;
    }
    execute_items(r, &x->step, 1, &c->loan);
    return OK;
}

err_t serve_put_item(struct call *c)
{
    return write_item(c, ITEM_PUT);
}

err_t serve_update_item(struct call *c)
{
    return write_item(c, ITEM_UPDATE);
}

err_t serve_delete_item(struct call *c)
{
    return write_item(c, ITEM_DELETE);
}
