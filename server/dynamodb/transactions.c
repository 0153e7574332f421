/* TransactWriteItems and TransactGetItems.
 *
 * A ClientRequestToken becomes one more step: a Put into the table of tokens, on condition that the
 * token is not there. It commits with the transaction. If that condition fails, nothing is written,
 * and the stored hash tells whether the earlier request was the same. */
#include "server/dynamodb/items.h"

#include "cql/base/base64.h"
#include "cql/base/hash.h"
#include "cql/base/sha256.h"

/* Each partition has Paxos state, so the tokens share a fixed number of them. */
enum { TOKEN_PARTITIONS = 65536 };

struct transaction {
    struct item_step *steps; /* the token's comes behind the others */
    struct item_result *results;
    size_t count;
    struct bytes hash; /* of the request; null without a token */
    struct capacity capacity;
};

/* --- Cancellation ----------------------------------------------------------------------------- */

/* If `code` is not NULL, it is the reason of all steps. */
static err_t cancel(struct call *c, const char *code)
{
    static const char *const codes[] = {[ITEM_ACCEPTED] = "None",
                                        [ITEM_CONDITION_FAILED] = "ConditionalCheckFailed",
                                        [ITEM_REFUSED] = "ValidationError"};
    struct transaction *x = c->state;
    struct buf reasons = buf_in(&c->arena), names = buf_in(&c->arena);
    buf_put_str(&reasons, ",\"CancellationReasons\":[");
    for (const struct item_result *r = x->results; r < x->results + x->count; r++) {
        const char *own = code ? code : codes[r->reason];
        buf_printf(&names, "%s%s", names.n ? ", " : "", own);
        put_separator(&reasons);
        buf_printf(&reasons, "{\"Code\":\"%s\"", own);
        if (code || r->reason != ITEM_ACCEPTED) {
            put_name(&reasons, "Message");
            json_put_string(&reasons, code ? bytes_str("Transaction is ongoing for the item")
                                      : r->reason == ITEM_REFUSED
                                          ? r->message
                                          : bytes_str(CONDITION_FAILED_TEXT));
        }
        if (r->reason == ITEM_CONDITION_FAILED && r->returned.n) {
            put_name(&reasons, "Item");
            buf_put_bytes(&reasons, r->returned);
        }
        buf_u8(&reasons, '}');
    }
    buf_u8(&reasons, ']');
    c->error_members = buf_bytes(&reasons);
    return call_fail(c, API_TRANSACTION_CANCELED,
                     "Transaction cancelled, please refer cancellation reasons for specific "
                     "reasons [%s]",
                     arena_cstr(&c->arena, buf_bytes(&names)));
}

/* A transaction that gave way to others until its time was over has done nothing. */
static err_t read_results(struct call *c, const struct request *r,
                          const struct request_result *answer)
{
    struct transaction *x = c->state;
    bool is_late = r->fail.err == ERR_WRITE_TIMEOUT || r->fail.err == ERR_READ_TIMEOUT;
    if (answer->kind == ANSWER_ERROR && is_late && api_error_of(r) == API_UNAVAILABLE &&
        r->fail.failures_count)
        return cancel(c, "TransactionConflict");
    return item_results_read(c, r, answer, x->results, x->count + !bytes_is_null(x->hash));
}

static bool is_accepted(const struct transaction *x)
{
    for (size_t i = 0; i < x->count; i++)
        if (x->results[i].reason != ITEM_ACCEPTED)
            return false;
    return true;
}

/* --- Steps ------------------------------------------------------------------------------------ */

static err_t read_step(struct call *c, const struct json *element, bool writes,
                       struct item_step *step)
{
    static const char *const kinds[ITEM_ACTION_KINDS] = {[ITEM_PUT] = "Put",
                                                         [ITEM_UPDATE] = "Update",
                                                         [ITEM_DELETE] = "Delete",
                                                         [ITEM_CHECK] = "ConditionCheck",
                                                         [ITEM_GET] = "Get"};
    static const char *const names[] = {"TableName",
                                        "Item",
                                        "Key",
                                        "ConditionExpression",
                                        "UpdateExpression",
                                        "ProjectionExpression",
                                        "ExpressionAttributeNames",
                                        "ExpressionAttributeValues",
                                        "ReturnValuesOnConditionCheckFailure",
                                        NULL};
    enum item_action_kind kind = ITEM_GET;
    size_t found = !writes;
    for (enum item_action_kind k = 0; writes && k < ITEM_GET; k++) {
        if (json_get(element, kinds[k])) {
            kind = k;
            found++;
        }
    }
    if (found != 1)
        return call_invalid(c,
                            "TransactItems can only contain one of Check, Put, Update or Delete");
    return item_action_read(kind, json_pick(&c->arena, json_get(element, kinds[kind]), names),
                            &c->arena, &step->action, &c->fail);
}

/* DynamoDB cancels a transaction whose key does not fit the table, but refuses an empty key. */
static err_t bind_step(struct call *c, size_t index)
{
    struct transaction *x = c->state;
    struct item_step *step = &x->steps[index];
    err_t err =
        item_step_bind(c, step, json_get_text(step->action.parameters, "TableName"), &x->capacity);
    struct bytes why = c->fail.message;
    if (err == ERR_INVALID && !memmem(why.p, why.n, ITEM_KEY_IS_EMPTY, strlen(ITEM_KEY_IS_EMPTY))) {
        x->results[index] = (struct item_result){.reason = ITEM_REFUSED, .message = why};
        step->table = NULL;
        return OK;
    }
    if (err == OK && item_step_repeats(x->steps, index))
        return call_invalid(c,
                            "Transaction request cannot include multiple operations on one item");
    return err;
}

static err_t begin(struct call *c, bool writes)
{
    const struct json *elements = json_get(c->parameters, "TransactItems");
    struct transaction *x = c->state = arena_new(&c->arena, struct transaction);
    size_t bytes = 0;
    x->steps = arena_array(&c->arena, struct item_step, json_count(elements) + 1);
    x->results = arena_array(&c->arena, struct item_result, json_count(elements) + 1);
    x->capacity = capacity_begin(c);
    x->capacity.member = writes ? "WriteCapacityUnits" : "ReadCapacityUnits";
    json_each(e, elements)
    {
        TRY(read_step(c, e, writes, &x->steps[x->count]));
        bytes += item_size(&x->steps[x->count++].action.item);
    }
    if (bytes > ITEM_TRANSACTION_BYTES_MAX)
        return call_invalid(c, "Transaction request cannot be larger than 4 MB");
    for (size_t i = 0; i < x->count; i++)
        TRY(bind_step(c, i));
    return is_accepted(x) ? OK : cancel(c, NULL);
}

/* --- Tokens ----------------------------------------------------------------------------------- */

static struct bytes hash_request(struct call *c)
{
    struct buf text = {0};
    uint8_t digest[SHA256_BYTES];
    char *digits = arena_alloc(&c->arena, base64_digits_for(sizeof digest));
    json_put_canonical(&text, c->parameters);
    sha256(buf_bytes(&text), digest);
    buf_free(&text);
    base64_encode(BASE64_STANDARD, bytes_of(digest, sizeof digest), digits);
    return bytes_of(digits, base64_digits_for(sizeof digest));
}

/* Tokens of different roles are different. */
static err_t add_token(struct call *c, struct bytes token)
{
    struct transaction *x = c->state;
    struct item_step *step = &x->steps[x->count];
    struct buf text = buf_in(&c->arena), key = buf_in(&c->arena);
    const struct json *parameters;
    struct json_error error;
    step->table =
        schema_table(c->schema, bytes_str(DYNAMODB_KEYSPACE), bytes_str(ITEMS_TOKENS_TABLE));
    x->hash = hash_request(c);
    buf_printf(&key, "%u/", c->caller->role);
    buf_put_bytes(&key, token);
    buf_printf(&text,
               "{\"ConditionExpression\":\"attribute_not_exists(digest)\","
               "\"ReturnValuesOnConditionCheckFailure\":\"ALL_OLD\","
               "\"Item\":{\"bucket\":{\"N\":\"%u\"},\"digest\":{\"S\":\"%.*s\"},\"token\":{\"S\":",
               crc32c(0, token.p, token.n) % TOKEN_PARTITIONS, BYTES_FMT(x->hash));
    json_put_string(&text, buf_bytes(&key));
    buf_put_str(&text, "}}}");
    if (step->table == NULL || step->table->kind != TABLE_KIND_TOKENS ||
        !json_parse_strict(buf_bytes(&text), text.n, &c->arena, &parameters, &error))
        return ERR_CORRUPT;
    TRY(item_action_read(ITEM_PUT, parameters, &c->arena, &step->action, &c->fail));
    return item_action_bind(&step->action, step->table->items->keys, &c->arena, &c->fail);
}

static err_t check_repetition(struct call *c, struct bytes stored)
{
    struct transaction *x = c->state;
    struct item_value hash;
    if (item_load_scalar(stored, bytes_str("digest"), ITEM_S, &c->arena, &hash) &&
        bytes_equal(hash.bytes, x->hash))
        return OK;
    return call_fail(c, API_TOKEN_MISMATCH,
                     "The request uses the same client token as a previous, but non-identical "
                     "request.");
}

/* --- The operations --------------------------------------------------------------------------- */

static err_t take_writes(struct call *c, const struct request *r,
                         const struct request_result *answer)
{
    struct transaction *x = c->state;
    TRY(read_results(c, r, answer));
    const struct item_result *token = &x->results[x->count];
    bool is_repeated = token->reason != ITEM_ACCEPTED;
    if (is_repeated) {
        TRY(check_repetition(c, token->returned));
        x->capacity.member = "ReadCapacityUnits";
    } else if (!is_accepted(x)) {
        return cancel(c, NULL);
    }
    for (size_t i = 0; i < x->count; i++) {
        if (is_repeated)
            capacity_read(&x->capacity, x->steps[i].table, NULL, x->results[i].old_size,
                          PRICE_TRANSACTION);
        else
            capacity_write(&x->capacity, x->steps[i].table, &x->results[i], PRICE_TRANSACTION);
    }
    buf_u8(&c->out, '{');
    capacity_put(&x->capacity, true);
    collection_metrics_put(c, x->steps, x->count, true);
    buf_u8(&c->out, '}');
    return OK;
}

err_t serve_transact_write_items(struct call *c)
{
    struct bytes token = json_get_text(c->parameters, "ClientRequestToken");
    TRY(begin(c, true));
    struct transaction *x = c->state;
    if (token.n)
        TRY(add_token(c, token));
    c->take = take_writes;
    execute_items(call_request(c, 0), x->steps, x->count + (token.n > 0), &c->loan);
    return OK;
}

static err_t take_reads(struct call *c, const struct request *r,
                        const struct request_result *answer)
{
    struct transaction *x = c->state;
    TRY(read_results(c, r, answer));
    buf_put_str(&c->out, "{\"Responses\":[");
    for (size_t i = 0; i < x->count; i++) {
        const struct item_result *result = &x->results[i];
        put_separator(&c->out);
        buf_u8(&c->out, '{');
        if (result->returned.n) {
            put_name(&c->out, "Item");
            buf_put_bytes(&c->out, result->returned);
        }
        buf_u8(&c->out, '}');
        capacity_read(&x->capacity, x->steps[i].table, NULL, result->old_size, PRICE_TRANSACTION);
    }
    buf_u8(&c->out, ']');
    capacity_put(&x->capacity, true);
    buf_u8(&c->out, '}');
    return OK;
}

err_t serve_transact_get_items(struct call *c)
{
    TRY(begin(c, false));
    struct transaction *x = c->state;
    c->take = take_reads;
    execute_items(call_request(c, 0), x->steps, x->count, &c->loan);
    return OK;
}
