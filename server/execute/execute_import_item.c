/* IMPORT of an item: a record of a DynamoDB export (cql/item/export.h) is written to a table of
 * items. helenus-migrate sends it.
 *
 *   rest     = options u8 (enum import_option), and unless it only asks for the table:
 *              identity, limit be64, the record as JSON to the end
 *   identity = table id 16 bytes, incarnation be64
 *
 * The record is one transaction, like a PutItem, with the same permissions, guardrails and stream
 * records. Its answer is void. INVALID refuses that record alone, and CONFIG the whole import.
 *
 * The limit is a time of this node's monotonic clock, in microseconds, after which the write is not
 * begun. Otherwise a record that was held up could bring back an item that a later export has
 * deleted.
 *
 * A question is answered with a row of the table's identity, its definition and the time of that
 * clock, or with none if there is no such table. It fails if no record could be written. */
#include "cql/item/export.h"
#include "cql/schema/items.h"
#include "cql/types/number.h"
#include "cql/types/value.h"
#include "server/execute/execute_priv.h"
#include "server/execute/own_statements.h"

enum { IDENTITY_BYTES = sizeof(struct uuid) + 8 };

struct import {
    struct request *request;
    const struct table *table; /* NULL: there is none */
    bool overwrites, allows_expiry;
    struct mono_us limit;
};

static struct bytes identity_of(const struct table *t, struct arena *a)
{
    struct buf identity = buf_in(a);
    buf_put(&identity, t->id.b, sizeof t->id.b);
    buf_be64(&identity, t->incarnation);
    return buf_bytes(&identity);
}

static err_t check_table(const struct import *x)
{
    const struct table *t = x->table;
    struct fail *fail = &x->request->fail;
    if (t->kind != TABLE_KIND_ITEMS || !items_are_served(t))
        return fail_set(fail, ERR_CONFIG, "%.*s.%.*s is not a table of DynamoDB's API",
                        BYTES_FMT(t->keyspace), BYTES_FMT(t->name));
    if (t->is_deleting)
        return fail_set(fail, ERR_CONFIG, "table %.*s is being deleted", BYTES_FMT(t->items->name));
    if (t->items->ttl_attribute.n && !x->allows_expiry)
        return fail_set(fail, ERR_CONFIG,
                        "table %.*s has a TTL, which would delete the imported items that have "
                        "expired: disable it until the import has ended, or give --allow-expiry",
                        BYTES_FMT(t->items->name));
    return OK;
}

static err_t check_permission(const struct import *x, enum item_action_kind kind)
{
    struct request *r = x->request;
    struct statement *s;
    TRY(own_statement_of_action(r->host, x->table, kind, &s, &r->fail));
    return r->caller->guarded ? authorize(r, s, BYTES_NULL) : OK;
}

static err_t describe(const struct import *x)
{
    struct request *r = x->request;
    const struct table *t = x->table;
    struct buf row = buf_in(&r->arena), definition = buf_in(&r->arena), clock = buf_in(&r->arena);
    if (t) {
        TRY(check_table(x));
        TRY(check_permission(x, ITEM_PUT));
        TRY(check_permission(x, ITEM_GET));
        value_put(&row, identity_of(t, &r->arena));
        json_put_canonical(&definition, t->items->json);
        value_put(&row, buf_bytes(&definition));
        buf_be64(&clock, (uint64_t)r->host->now.mono.us);
        value_put(&row, buf_bytes(&clock));
    }
    execute_import_respond(r, (const char *[]){"identity", "definition", "clock"}, 3,
                           buf_bytes(&row), t != NULL);
    execute_finish(r);
    return OK;
}

static bool may_have_expired(const struct import *x, struct bytes item)
{
    struct bytes attribute = x->table->items->ttl_attribute;
    struct item_value ttl;
    double seconds;
    return attribute.n && item.n &&
           item_load_scalar(item, attribute, ITEM_N, &x->request->arena, &ttl) &&
           java_parse_double(ttl.bytes, &seconds) &&
           seconds <= (double)wall_s(x->request->host->now.wall) + NODES_APART_S;
}

static err_t write_record(const struct import *x, struct bytes identity, struct bytes text)
{
    struct request *r = x->request;
    const struct json *record;
    struct json_error error;
    if (x->table == NULL || !bytes_equal(identity, identity_of(x->table, &r->arena)))
        return fail_set(&r->fail, ERR_CONFIG,
                        "the table was deleted or truncated during the import");
    TRY(check_table(x));
    if (x->limit.us <= r->host->now.mono.us)
        return fail_set(&r->fail, ERR_OVERLOADED,
                        "a record took longer than --request-timeout to reach the node");
    if (!json_parse_strict(text, ITEM_REQUEST_VALUES_MAX, &r->arena, &record, &error))
        return fail_set(&r->fail, ERR_INVALID, "The record is not JSON: %.*s",
                        BYTES_FMT(error.message));
    struct item_step *step = arena_new(&r->arena, struct item_step);
    step->table = x->table;
    TRY(item_record_read(record, item_table_key(x->table->items),
                         x->overwrites ? ITEM_OVERWRITES : 0, &r->arena, &step->action, &r->fail));
    if (may_have_expired(x, step->action.old_image))
        step->action.import |= ITEM_MAY_BE_MISSING;
    execute_import_charge(r);
    execute_items_until(r, step, 1, NULL, x->limit);
    return OK;
}

void execute_import_item(struct request *r, struct bytes keyspace, struct bytes table,
                         struct bytes rest)
{
    struct cur c = cur_of(rest);
    uint8_t options = cur_u8(&c);
    bool only_asks = cur_at_end(&c);
    struct bytes identity = cur_take(&c, only_asks ? 0 : IDENTITY_BYTES);
    struct import x = {.request = r,
                       .table = schema_table(r->host->schema, keyspace, table),
                       .overwrites = options & IMPORT_OVERWRITES,
                       .allows_expiry = options & IMPORT_ALLOWS_EXPIRY,
                       .limit = {only_asks ? 0 : (int64_t)cur_be64(&c)}};
    struct buf text = buf_in(&r->arena);
    buf_put_str(&text, "IMPORT ");
    buf_put_bytes(&text, keyspace);
    buf_u8(&text, '.');
    buf_put_bytes(&text, table);
    r->text = buf_bytes(&text);
    r->kind = REQUEST_IMPORT;
    err_t err = !cur_ok(&c) || options >= IMPORT_ALLOWS_EXPIRY << 1
                    ? fail_set(&r->fail, ERR_PROTOCOL, "Malformed IMPORT message")
                : only_asks ? describe(&x)
                            : write_record(&x, identity, bytes_of(c.p, cur_left(&c)));
    if (err != OK)
        execute_fail(r, err);
}

bool execute_import_item_respond(struct request *r)
{
    const struct item_step *step;
    struct cur rows = cur_of(buf_bytes(&r->cas->verdict.rows));
    struct item_result result;
    if (items_steps(r->cas->run, &step) != 1 || !step->action.import)
        return false;
    if (!item_result_read(&rows, &result))
        request_fail(r, ERR_SERVER);
    else if (result.reason == ITEM_ACCEPTED)
        execute_respond_void(r);
    else
        request_fail(r, fail_set(&r->fail, ERR_INVALID, "%s",
                                 result.old_size
                                     ? "The table has a different item with this key"
                                     : "The table lacks the item that the record changes"));
    return true;
}
