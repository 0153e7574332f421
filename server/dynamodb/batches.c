/* BatchGetItem and BatchWriteItem. Each item is a request of its own, and all run at once. Those
 * that fail with a transient error are returned as unprocessed, unless that is all of them. */
#include "server/dynamodb/items.h"

#include "cql/item/search.h"
#include "server/execute/own_statements.h"

/* An item of a batch. Those of one table follow each other. */
struct entry {
    const struct json *table;   /* the member of RequestItems */
    const struct json *request; /* the element of its list */
    bool is_processed, is_consistent;
    struct bytes item; /* that a read has found */
};

struct batch {
    struct item_step *steps;
    struct entry *entries;
    size_t count, processed_count, read_bytes;
    struct capacity capacity;
};

#define each_table(table, c)                                                                 \
    for (const struct json *table = json_get((c)->parameters, "RequestItems")->first; table; \
         table = table->next)

static err_t begin_batch(struct call *c, size_t count, size_t most, const char *operation)
{
    struct batch *b = c->state = arena_new(&c->arena, struct batch);
    if (count > most)
        return call_invalid(c, "Too many items requested for the %s call", operation);
    b->steps = arena_array(&c->arena, struct item_step, count);
    b->entries = arena_array(&c->arena, struct entry, count);
    b->capacity = capacity_begin(c);
    return OK;
}

static err_t bind_all(struct call *c)
{
    struct batch *b = c->state;
    for (size_t i = 0; i < b->count; i++) {
        TRY(item_step_bind(c, &b->steps[i], json_key(b->entries[i].table), &b->capacity));
        if (item_step_repeats(b->steps, i))
            return call_invalid(c, "Provided list of item keys contains duplicates");
    }
    return OK;
}

/* Returns the error of a request if it ends the call. A transient one stays in c->fail, in case no
 * request succeeds. */
static err_t take_failure(struct call *c, const struct request *r)
{
    err_t err = call_fail_as(c, r);
    return api_error_is_transient(c->error) ? OK : err;
}

/* Appends a member with the unprocessed requests of each table, in the form in which they came. */
static void put_unprocessed(struct call *c, const char *member, const char *list_name)
{
    struct batch *b = c->state;
    struct arena *a = &c->arena;
    put_name(&c->out, member);
    buf_u8(&c->out, '{');
    each_table(table, c)
    {
        struct json *list = json_new(a, JSON_LIST), *all = list;
        for (size_t i = 0; i < b->count; i++)
            if (b->entries[i].table == table && !b->entries[i].is_processed)
                json_append(a, list, b->entries[i].request);
        if (list->count == 0)
            continue;
        if (list_name) {
            all = json_copy_map(a, table);
            json_set(a, all, list_name, list);
        }
        put_member(&c->out, json_key(table));
        json_put_canonical(&c->out, all);
    }
    buf_u8(&c->out, '}');
}

/* --- BatchGetItem ----------------------------------------------------------------------------- */

/* The response ends early when memory is short, like a page. It always has one item. */
static bool has_room_for(struct call *c, size_t item_bytes)
{
    enum { ALWAYS_BYTES = 64 << 10 };
    const struct batch *b = c->state;
    size_t bytes = b->read_bytes + item_bytes;
    return b->processed_count == 0 || bytes <= ALWAYS_BYTES ||
           (bytes <= ITEM_REQUEST_BYTES_MAX && execute_has_room(c->host, item_bytes));
}

static err_t take_read(struct call *c, const struct request *r, const struct request_result *answer)
{
    struct batch *b = c->state;
    struct entry *e = &b->entries[r->tag];
    const struct item_step *s = &b->steps[r->tag];
    struct cur rows = cur_of(answer->rows);
    if (answer->kind == ANSWER_ERROR)
        return take_failure(c, r);
    struct stored_item item =
        answer->rows_count ? stored_item_read(&rows) : (struct stored_item){0};
    if (!has_room_for(c, item.text.n))
        return OK;
    struct buf text = buf_in(&c->arena);
    if (item.text.n)
        TRY(item_put_projected(&text, item.text, s->action.projection));
    e->item = buf_bytes(&text);
    e->is_processed = true;
    b->processed_count++;
    b->read_bytes += text.n;
    capacity_read(&b->capacity, s->table, NULL, item.size,
                  e->is_consistent ? PRICE_PLAIN : PRICE_EVENTUAL);
    return OK;
}

static err_t respond_to_reads(struct call *c)
{
    struct batch *b = c->state;
    if (b->processed_count == 0)
        return c->fail.err;
    buf_put_str(&c->out, "{\"Responses\":{");
    each_table(table, c)
    {
        put_member(&c->out, json_key(table));
        buf_u8(&c->out, '[');
        for (const struct entry *e = b->entries; e < b->entries + b->count; e++) {
            if (e->table != table || e->item.n == 0)
                continue;
            put_separator(&c->out);
            buf_put_bytes(&c->out, e->item);
        }
        buf_u8(&c->out, ']');
    }
    buf_u8(&c->out, '}');
    put_unprocessed(c, "UnprocessedKeys", "Keys");
    capacity_put(&b->capacity, true);
    buf_u8(&c->out, '}');
    return OK;
}

static err_t add_reads(struct call *c, const struct json *table)
{
    struct batch *b = c->state;
    struct item_search search;
    TRY(item_search_read(ITEM_BATCH_GET, table, &c->arena, &search, &c->fail));
    json_each(key, json_get(table, "Keys"))
    {
        struct item_action *action = &b->steps[b->count].action;
        *action = (struct item_action){.kind = ITEM_GET, .projection = search.projection};
        TRY(item_read(key, &c->arena, &action->item, &c->fail));
        b->entries[b->count++] = (struct entry){
            table, key, .is_consistent = json_get_truth(table, "ConsistentRead", false)};
    }
    return OK;
}

err_t serve_batch_get_item(struct call *c)
{
    size_t count = 0;
    each_table(table, c) count += json_count(json_get(table, "Keys"));
    TRY(begin_batch(c, count, ITEM_BATCH_READS_MAX, "BatchGetItem"));
    each_table(table, c) TRY(add_reads(c, table));
    TRY(bind_all(c));
    struct batch *b = c->state;
    c->take = take_read;
    c->then = respond_to_reads;
    for (size_t i = 0; i < b->count && c->err == OK; i++)
        TRY(item_read_start(c, (int32_t)i, b->steps[i].table, b->steps[i].action.key,
                            b->entries[i].is_consistent));
    return OK;
}

/* --- BatchWriteItem --------------------------------------------------------------------------- */

static err_t take_write(struct call *c, const struct request *r,
                        const struct request_result *answer)
{
    struct batch *b = c->state;
    struct item_result result;
    if (answer->kind == ANSWER_ERROR)
        return take_failure(c, r);
    TRY(item_results_read(c, r, answer, &result, 1));
    if (result.reason != ITEM_ACCEPTED)
        return call_invalid(c, "%.*s", BYTES_FMT(result.message));
    b->entries[r->tag].is_processed = true;
    b->processed_count++;
    capacity_write(&b->capacity, b->steps[r->tag].table, &result, PRICE_PLAIN);
    return OK;
}

static err_t respond_to_writes(struct call *c)
{
    struct batch *b = c->state;
    if (b->processed_count == 0)
        return c->fail.err;
    buf_u8(&c->out, '{');
    put_unprocessed(c, "UnprocessedItems", NULL);
    capacity_put(&b->capacity, true);
    collection_metrics_put(c, b->steps, b->count, true);
    buf_u8(&c->out, '}');
    return OK;
}

static err_t add_write(struct call *c, const struct json *table, const struct json *request)
{
    struct batch *b = c->state;
    const struct json *put = json_get(request, "PutRequest"),
                      *delete = json_get(request, "DeleteRequest");
    if ((put != NULL) == (delete != NULL))
        return call_invalid(c, "Supplied AttributeValue has more than one datatypes set, must "
                               "contain exactly one of the supported datatypes");
    const char *const names[] = {put ? "Item" : "Key", NULL};
    TRY(item_action_read(put ? ITEM_PUT : ITEM_DELETE,
                         json_pick(&c->arena, put ? put : delete, names), &c->arena,
                         &b->steps[b->count].action, &c->fail));
    b->entries[b->count++] = (struct entry){.table = table, .request = request};
    return OK;
}

/* Returns a write that the caller's role may not make, or else the first one. */
static size_t find_forbidden(struct call *c)
{
    const struct batch *b = c->state;
    for (size_t i = 0; i < b->count; i++) {
        struct statement *s;
        const struct item_step *step = &b->steps[i];
        if ((i == 0 || step->table != step[-1].table) &&
            (own_statement_of_action(c->host, step->table, step->action.kind, &s, &c->fail) != OK ||
             !execute_is_permitted(c->caller, s, &c->arena)))
            return i;
    }
    return 0;
}

err_t serve_batch_write_item(struct call *c)
{
    size_t count = 0;
    each_table(table, c) count += json_count(table);
    TRY(begin_batch(c, count, ITEM_BATCH_WRITES_MAX, "BatchWriteItem"));
    each_table(table, c) json_each(request, table) TRY(add_write(c, table, request));
    TRY(bind_all(c));
    struct batch *b = c->state;
    c->take = take_write;
    c->then = respond_to_writes;
    /* A forbidden write goes first, so that it ends the call before anything is written. */
    for (size_t first = find_forbidden(c), begun = 0; begun < b->count && c->err == OK; begun++) {
        size_t i = (first + begun) % b->count;
        execute_items(call_request(c, (int32_t)i), &b->steps[i], 1, &c->loan);
    }
    return OK;
}
