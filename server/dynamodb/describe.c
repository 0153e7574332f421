/* The operations that only read the schema. As in CQL, they need no permission. */
#include "server/dynamodb/describe.h"

#include "cql/base/order.h"
#include "cql/schema/index.h"

#include <stdlib.h>

enum { LIST_TABLES_DEFAULT = 100 };
/* DynamoDB updates counts and sizes at this interval, so those of a new table are 0. */
enum { COUNT_AFTER_S = 6 * 3600 };

bool table_is_on_demand(const struct json *definition)
{
    return bytes_equal_str(json_get_text(definition, "BillingMode"), "PAY_PER_REQUEST");
}

static void set_text(struct arena *a, struct json *map, const char *name, const char *text)
{
    json_set(a, map, name, json_of_text(a, bytes_str(text)));
}

/* Terraform waits for its status. What was not given is the provisioned capacity, or what DynamoDB
 * gives a new table on demand. */
static struct json *warm_throughput(struct arena *a, const struct json *owner, const char *status)
{
    static const struct {
        const char *name, *provisioned;
        int64_t on_demand;
    } units[] = {{"ReadUnitsPerSecond", "ReadCapacityUnits", 12000},
                 {"WriteUnitsPerSecond", "WriteCapacityUnits", 4000}};
    const struct json *given = json_get(owner, "WarmThroughput");
    struct json *warm = json_new(a, JSON_MAP);
    for (size_t i = 0; i < sizeof units / sizeof *units; i++) {
        int64_t usual = json_get_integer(json_get(owner, "ProvisionedThroughput"),
                                         units[i].provisioned, units[i].on_demand);
        json_set(a, warm, units[i].name,
                 json_of_integer(a, json_get_integer(given, units[i].name, usual)));
    }
    set_text(a, warm, "Status", status);
    return warm;
}

static void set_capacity(struct arena *a, struct json *out, const struct json *owner,
                         const char *status)
{
    static const char *const names[] = {"ReadCapacityUnits", "WriteCapacityUnits",
                                        "NumberOfDecreasesToday"};
    const struct json *given = json_get(owner, "ProvisionedThroughput");
    struct json *throughput = json_copy_map(a, given);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        json_set(a, throughput, names[i], json_of_integer(a, json_get_integer(given, names[i], 0)));
    json_set(a, out, "ProvisionedThroughput", throughput);
    json_set(a, out, "OnDemandThroughput", json_get(owner, "OnDemandThroughput"));
    json_set(a, out, "WarmThroughput", warm_throughput(a, owner, status));
}

/* Sets ItemCount and the size of t or of one of its indexes. `stored` has their rows, or is NULL if
 * it is gone. */
static void set_estimates(struct call *c, struct json *out, const char *size_name,
                          const struct table *t, const struct table *stored)
{
    const struct execute_host *h = c->host;
    bool is_counted = stored && json_get_integer(t->items->json, "CreationDateTime", 0) <
                                    wall_s(h->now.wall) - COUNT_AFTER_S;
    uint64_t rows = is_counted ? execute_estimate_rows(h, stored) : 0,
             bytes = is_counted ? execute_estimate_bytes(h, stored) : 0;
    json_set(&c->arena, out, "ItemCount", json_of_integer(&c->arena, (int64_t)rows));
    json_set(&c->arena, out, size_name, json_of_integer(&c->arena, (int64_t)bytes));
}

static struct json *index_description(struct call *c, const struct table *t,
                                      const struct item_index *x, const char *status)
{
    static const char *const names[] = {"IndexName", "KeySchema", "Projection", NULL};
    struct arena *a = &c->arena;
    const struct execute_host *h = c->host;
    const struct table *current = schema_table_by_id(h->schema, &t->id);
    const struct index *entries = current ? table_view_entries(current, x->view) : NULL;
    struct json *out = json_pick(a, x->json, names);
    json_set(a, out, "IndexArn", json_of_text(a, call_arn(c, t->items, "index", x->key->index)));
    set_estimates(c, out, "IndexSizeBytes", t, entries ? entries->entries : NULL);
    /* This shard stands for the cluster. Queries are correct in any case, but slow where the index
     * is not built. */
    if (x->is_global && strcmp(status, "ACTIVE") == 0 && entries && h->is_built &&
        !h->is_built(h->count_ctx, current, entries)) {
        status = "CREATING";
        json_set(a, out, "Backfilling", json_of_truth(a, true));
    }
    if (x->is_global) {
        set_text(a, out, "IndexStatus", status);
        set_capacity(a, out, x->json, status);
    }
    return out;
}

static void set_indexes(struct call *c, struct json *out, const struct table *t, const char *status,
                        struct bytes changed)
{
    struct arena *a = &c->arena;
    struct json *locals = json_new(a, JSON_LIST), *globals = json_new(a, JSON_LIST);
    for (size_t i = 0; i < t->items->indexes_count; i++) {
        const struct item_index *x = &t->items->indexes[i];
        bool is_meant = bytes_is_null(changed) || bytes_equal(x->key->index, changed);
        json_append(a, x->is_global ? globals : locals,
                    index_description(c, t, x, is_meant ? status : "ACTIVE"));
    }
    json_set(a, out, "LocalSecondaryIndexes", locals->count ? locals : NULL);
    json_set(a, out, "GlobalSecondaryIndexes", globals->count ? globals : NULL);
}

static void set_summaries(struct arena *a, struct json *out, const struct json *definition)
{
    static const char *const billing[] = {"BillingMode", "LastUpdateToPayPerRequestDateTime", NULL},
                             *const class[] = {"TableClass", NULL};
    if (json_get(definition, "LastUpdateToPayPerRequestDateTime"))
        json_set(a, out, "BillingModeSummary", json_pick(a, definition, billing));
    if (json_get(definition, "TableClass"))
        json_set(a, out, "TableClassSummary", json_pick(a, definition, class));
}

struct json *table_description(struct call *c, const struct table *t, const char *status,
                               struct bytes index, const char *index_status)
{
    static const char *const names[] = {"AttributeDefinitions", "KeySchema", "CreationDateTime",
                                        "LatestStreamLabel", NULL};
    const struct json *definition = t->items->json;
    struct arena *a = &c->arena;
    struct json *out = json_pick(a, definition, names);
    struct bytes label = json_get_text(definition, "LatestStreamLabel");
    struct buf id = buf_in(a);
    uuid_print(t->id.b, &id);
    json_set(a, out, "TableName", json_of_text(a, t->items->name));
    json_set(a, out, "TableId", json_of_text(a, buf_bytes(&id)));
    json_set(a, out, "TableArn", json_of_text(a, call_arn(c, t->items, NULL, BYTES_NULL)));
    set_text(a, out, "TableStatus", status);
    set_estimates(c, out, "TableSizeBytes", t, schema_table_by_id(c->host->schema, &t->id));
    json_set(a, out, "DeletionProtectionEnabled", json_of_truth(a, t->items->is_protected));
    if (label.n)
        json_set(a, out, "LatestStreamArn",
                 json_of_text(a, call_arn(c, t->items, "stream", label)));
    if (items_have_stream(t))
        json_set(a, out, "StreamSpecification", json_get(definition, "StreamSpecification"));
    set_capacity(a, out, definition, status);
    set_summaries(a, out, definition);
    set_indexes(c, out, t, index_status, index);
    return out;
}

err_t serve_describe_table(struct call *c)
{
    const struct table *t;
    TRY(call_find_named_table(c, &t));
    const char *status = t->is_deleting ? "DELETING" : "ACTIVE";
    return call_respond_with(c, "Table", table_description(c, t, status, BYTES_NULL, status));
}

err_t serve_list_tables(struct call *c)
{
    const struct keyspace *ks = schema_keyspace(c->schema, bytes_str(DYNAMODB_KEYSPACE));
    struct bytes after = json_get_text(c->parameters, "ExclusiveStartTableName");
    size_t limit = (size_t)json_get_integer(c->parameters, "Limit", LIST_TABLES_DEFAULT), count = 0;
    struct bytes *names =
        arena_array(&c->arena, struct bytes, ks ? schema_tables_count(c->schema, ks) : 0);
    const struct table *t;
    for (size_t i = 0; ks && (t = schema_next_table(c->schema, ks, &i));)
        if (t->kind == TABLE_KIND_ITEMS && bytes_compare(t->items->name, after) > 0)
            names[count++] = t->items->name;
    qsort(names, count, sizeof *names, order_bytes);
    buf_put_str(&c->out, "{\"TableNames\":[");
    for (size_t i = 0; i < count && i < limit; i++) {
        put_separator(&c->out);
        json_put_string(&c->out, names[i]);
    }
    buf_u8(&c->out, ']');
    if (count > limit) {
        put_name(&c->out, "LastEvaluatedTableName");
        json_put_string(&c->out, names[limit - 1]);
    }
    buf_u8(&c->out, '}');
    return OK;
}

err_t serve_describe_time_to_live(struct call *c)
{
    struct json *out = json_new(&c->arena, JSON_MAP);
    const struct table *t;
    TRY(call_find_named_table(c, &t));
    set_text(&c->arena, out, "TimeToLiveStatus",
             t->items->ttl_attribute.n ? "ENABLED" : "DISABLED");
    json_set(&c->arena, out, "AttributeName", json_get(t->items->json, "TimeToLiveAttribute"));
    return call_respond_with(c, "TimeToLiveDescription", out);
}

err_t find_resource(struct call *c, const struct table **out)
{
    struct bytes arn = json_get_text(c->parameters, "ResourceArn"), name = arn_table_name(arn);
    if (name.n == arn.n || memchr(name.p, '/', name.n))
        return call_invalid(c, "Invalid TableArn: Invalid ResourceArn provided as input %.*s",
                            BYTES_FMT(arn));
    *out = call_table_in(c, c->schema, name);
    return *out ? OK
                : call_fail(c, API_NOT_FOUND,
                            "Requested resource not found: ResourceArn: %.*s not found",
                            BYTES_FMT(arn));
}

err_t serve_list_tags_of_resource(struct call *c)
{
    const struct table *t;
    TRY(find_resource(c, &t));
    if (json_get(c->parameters,
                 "NextToken")) /* one page has all tags, so none was ever given out */
        return call_invalid(c, "Invalid NextToken");
    const struct json *tags = json_get(t->items->json, "Tags");
    return call_respond_with(c, "Tags", tags ? tags : json_new(&c->arena, JSON_LIST));
}

/* The client is to keep the endpoint that it uses, which may be a load balancer. */
err_t serve_describe_endpoints(struct call *c)
{
    buf_put_str(&c->out, "{\"Endpoints\":[{\"CachePeriodInMinutes\":1440,\"Address\":");
    json_put_string(&c->out, c->endpoint);
    buf_put_str(&c->out, "}]}");
    return OK;
}

/* These are DynamoDB's default quotas. Nothing enforces them. */
err_t serve_describe_limits(struct call *c)
{
    buf_put_str(&c->out,
                "{\"AccountMaxReadCapacityUnits\":80000,\"AccountMaxWriteCapacityUnits\":80000,"
                "\"TableMaxReadCapacityUnits\":40000,\"TableMaxWriteCapacityUnits\":40000}");
    return OK;
}
