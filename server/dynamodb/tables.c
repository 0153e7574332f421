/* The operations that change tables. Each edits a copy of the table's definition, and takes only
 * the members that it knows from the request. A change is complete when it is answered, although
 * the response has the transient status that DynamoDB reports. */
#include "server/dynamodb/changes.h"
#include "server/dynamodb/describe.h"
#include "server/dynamodb/streams.h"

static const int64_t capacity_units_max = 1000000000000;
static const char *const units_names[] = {"ReadCapacityUnits", "WriteCapacityUnits", NULL};

/* --- Parts of a definition -------------------------------------------------------------------- */

static const struct json *pick(struct call *c, const struct json *from, const char *const *names)
{
    return from ? json_pick(&c->arena, from, names) : NULL;
}

/* Returns a list of maps with two members each. */
static struct json *pick_pairs(struct call *c, const struct json *list, const char *first,
                               const char *second)
{
    struct json *out = json_new(&c->arena, JSON_LIST);
    json_each(e, list)
        json_append(&c->arena, out, pick(c, e, (const char *[]){first, second, NULL}));
    return out;
}

/* Returns the maps of a list, except those whose member `name` is this string. */
static struct json *list_without(struct call *c, const struct json *list, const char *name,
                                 struct bytes text)
{
    struct json *out = json_new(&c->arena, JSON_LIST);
    json_each(e, list) if (!bytes_equal(json_get_text(e, name), text))
        json_append(&c->arena, out, e);
    return out;
}

static const struct json *now_in_seconds(struct call *c)
{
    long long ms = c->host->now.wall.us / 1000;
    return json_of_raw(&c->arena, arena_printf(&c->arena, "%lld.%03lld", ms / 1000, ms % 1000));
}

/* Takes the capacity settings of a table or a global index that the request gives. */
static void take_capacity(struct call *c, struct json *to, const struct json *from)
{
    static const struct {
        const char *name, *members[3];
    } settings[] = {{"ProvisionedThroughput", {"ReadCapacityUnits", "WriteCapacityUnits"}},
                    {"OnDemandThroughput", {"MaxReadRequestUnits", "MaxWriteRequestUnits"}},
                    {"WarmThroughput", {"ReadUnitsPerSecond", "WriteUnitsPerSecond"}}};
    for (size_t i = 0; i < sizeof settings / sizeof *settings; i++) {
        const struct json *given = json_get(from, settings[i].name);
        struct json *merged = json_copy_map(&c->arena, json_get(to, settings[i].name));
        for (const char *const *m = settings[i].members; given && *m; m++)
            if (json_get(given, *m))
                json_set(&c->arena, merged, *m,
                         json_of_integer(&c->arena, json_get_integer(given, *m, 0)));
        if (given)
            json_set(&c->arena, to, settings[i].name, merged);
    }
}

static struct json *index_of(struct call *c, const struct json *given, bool is_global)
{
    static const char *const projection[] = {"ProjectionType", "NonKeyAttributes", NULL};
    struct json *x = json_pick(&c->arena, given, (const char *[]){"IndexName", NULL});
    json_set(&c->arena, x, "KeySchema",
             pick_pairs(c, json_get(given, "KeySchema"), "AttributeName", "KeyType"));
    json_set(&c->arena, x, "Projection", pick(c, json_get(given, "Projection"), projection));
    if (is_global)
        take_capacity(c, x, given);
    return x;
}

static err_t take_stream(struct call *c, struct table_change *x)
{
    const struct json *given = json_get(c->parameters, "StreamSpecification");
    struct bytes name = json_get_text(x->definition, "TableName");
    bool enables = json_get_truth(given, "StreamEnabled", false),
         is_enabled = x->table && items_have_stream(x->table);
    if (given == NULL)
        return OK;
    if (enables != (json_get(given, "StreamViewType") != NULL))
        return call_invalid(c, enables ? ITEM_WERE_INVALID "StreamViewType must be specified when "
                                                           "StreamEnabled is true"
                                       : ITEM_WERE_INVALID "Table is being created with a stream "
                                                           "disabled, UpdateViewType should not be "
                                                           "specified");
    if (x->table && enables == is_enabled)
        return call_invalid(c, "Table %s: TableName: %.*s",
                            enables ? "already has an enabled stream" : "has no stream to disable",
                            BYTES_FMT(name));
    if (!enables && !is_enabled)
        return OK;
    TRY(stream_check_clock(c));
    if (enables)
        return stream_begin(c, x->table, x->definition, json_get_text(given, "StreamViewType"));
    item_stream_end(x->definition, c->host->now.wall.us / 1000, &c->arena);
    return OK;
}

static err_t take_tags(struct call *c, struct table_change *x)
{
    const struct json *given = json_get(c->parameters, "Tags"),
                      *tags = json_get(x->definition, "Tags");
    for (const struct json *e = json_count(given) ? given->first : NULL;
         e && json_count(tags) <= ITEM_TAGS_MAX; e = e->next) {
        struct bytes key = json_get_text(e, "Key");
        if (key.n >= 4 && bytes_equal_nocase(bytes_of(key.p, 4), bytes_str("aws:")))
            return call_invalid(c, ITEM_WERE_INVALID "Tag keys cannot begin with aws:");
        if (json_find(given, "Key", key) != e)
            return call_invalid(
                c, "Duplicate Tag Keys provided as input: Duplicate Tag Key found %.*s",
                BYTES_FMT(key));
        struct json *next = list_without(c, tags, "Key", key);
        json_append(&c->arena, next, pick(c, e, (const char *[]){"Key", "Value", NULL}));
        tags = next;
    }
    if (json_count(tags) > ITEM_TAGS_MAX)
        return call_invalid(c,
                            "Number of Tags exceed the current limit for the provided ResourceArn");
    json_set(&c->arena, x->definition, "Tags", tags);
    return OK;
}

static err_t refuse_unsupported(struct call *c)
{
    static const char *const names[] = {"ResourcePolicy",
                                        "ReplicaUpdates",
                                        "MultiRegionConsistency",
                                        "GlobalTableSourceArn",
                                        "GlobalTableWitnessUpdates",
                                        "GlobalTableSettingsReplicationMode",
                                        "DisassociationProtectionEnabled",
                                        "VectorIndexes",
                                        "VectorIndexUpdates"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (json_get(c->parameters, names[i]))
            return call_invalid(c, "Helenus does not support the parameter %s", names[i]);
    const struct json *sse = json_get(c->parameters, "SSESpecification");
    if (json_get_truth(sse, "Enabled", false) || json_get(sse, "SSEType") ||
        json_get(sse, "KMSMasterKeyId"))
        return call_invalid(c, "Helenus does not support SSESpecification: encrypt the file system "
                               "of the data directory instead");
    return OK;
}

/* Takes what CreateTable and UpdateTable have in common. */
static err_t take_settings(struct call *c, struct table_change *x)
{
    static const char *const names[] = {"BillingMode", "TableClass", "DeletionProtectionEnabled"};
    TRY(refuse_unsupported(c));
    if (table_is_on_demand(c->parameters) && !table_is_on_demand(x->definition)) {
        json_set(&c->arena, x->definition, "LastUpdateToPayPerRequestDateTime", now_in_seconds(c));
        json_set(&c->arena, x->definition, "ProvisionedThroughput", NULL);
    }
    for (size_t i = 0; i < sizeof names / sizeof *names; i++)
        if (json_get(c->parameters, names[i]))
            json_set(&c->arena, x->definition, names[i], json_get(c->parameters, names[i]));
    take_capacity(c, x->definition, c->parameters);
    return take_stream(c, x);
}

/* --- Checks ----------------------------------------------------------------------------------- */

static err_t check_table_capacity(struct call *c, const struct table_change *x)
{
    const struct json *units = json_get(x->definition, "ProvisionedThroughput");
    if (table_is_on_demand(x->definition))
        return units == NULL
                   ? OK
                   : call_invalid(c, ITEM_WERE_INVALID "Neither ReadCapacityUnits nor "
                                                       "WriteCapacityUnits can be specified "
                                                       "when BillingMode is PAY_PER_REQUEST");
    if (units == NULL)
        return call_invalid(c, x->table
                                   ? ITEM_WERE_INVALID "ProvisionedThroughput must be specified "
                                                       "when BillingMode is PROVISIONED"
                                   : ITEM_WERE_INVALID "ReadCapacityUnits and WriteCapacityUnits "
                                                       "must both be specified when BillingMode "
                                                       "is PROVISIONED");
    for (const char *const *name = units_names; *name; name++)
        if (json_get_integer(units, *name, 0) > capacity_units_max)
            return call_invalid(c, "Given value %lld for %s is out of bounds",
                                (long long)json_get_integer(units, *name, 0), *name);
    return OK;
}

static err_t check_index_capacity(struct call *c, const struct json *definition)
{
    bool is_on_demand = table_is_on_demand(definition);
    json_each(x, json_get(definition, "GlobalSecondaryIndexes"))
    {
        struct bytes name = json_get_text(x, "IndexName");
        if (is_on_demand == (json_get(x, "ProvisionedThroughput") == NULL))
            continue;
        return call_invalid(
            c, ITEM_WERE_INVALID "ProvisionedThroughput %s be specified for index: %.*s%s",
            is_on_demand ? "should not" : "must", BYTES_FMT(name),
            is_on_demand ? " when BillingMode is PAY_PER_REQUEST" : "");
    }
    return OK;
}

static bool is_key_attribute(const struct item_table *t, struct bytes name)
{
    for (size_t i = 0; i < t->keys.count; i++)
        if (item_key_place(&t->keys.schemas[i], name) >= 0)
            return true;
    return false;
}

/* Returns the attribute definitions that a key uses, each once. */
static struct json *used_definitions(struct call *c, const struct table_change *x)
{
    struct json *used = json_new(&c->arena, JSON_LIST);
    json_each(e, json_get(x->definition, "AttributeDefinitions"))
    {
        struct bytes name = json_get_text(e, "AttributeName");
        if (is_key_attribute(&x->read, name) && json_find(used, "AttributeName", name) == NULL)
            json_append(&c->arena, used, e);
    }
    return used;
}

static err_t check_definitions(struct call *c, const struct table_change *x)
{
    const struct json *all = json_get(x->definition, "AttributeDefinitions"),
                      *used = used_definitions(c, x);
    if (json_count(used) == json_count(all))
        return OK;
    if (x->read.indexes_count == 0)
        return call_invalid(c,
                            ITEM_WERE_INVALID "Number of attributes in KeySchema does not exactly "
                                              "match number of attributes defined in "
                                              "AttributeDefinitions");
    return call_invalid(c,
                        ITEM_WERE_INVALID "Some AttributeDefinitions are not used. "
                                          "AttributeDefinitions: [%s], keys used: [%s]",
                        item_attribute_names(all, &c->arena),
                        item_attribute_names(used, &c->arena));
}

/* --- CreateTable and DeleteTable -------------------------------------------------------------- */

/* The node has applied the change before it is answered, but another one may have followed. */
static err_t respond_with_table(struct call *c)
{
    const struct table_change *x = c->state;
    const struct table *t = call_table_in(c, c->host->schema, x->read.name);
    if (t == NULL)
        return call_fail(c, API_NOT_FOUND, "Requested resource not found: Table: %.*s not found",
                         BYTES_FMT(x->read.name));
    return call_respond_with(c, "TableDescription",
                             table_description(c, t, x->status, x->index, x->index_status));
}

static err_t take_indexes(struct call *c, struct table_change *x, const char *name, bool are_global)
{
    const struct json *given = json_get(c->parameters, name);
    struct json *list = json_new(&c->arena, JSON_LIST);
    if (given && json_count(given) == 0)
        return call_invalid(c, ITEM_WERE_INVALID "List of %s is empty", name);
    json_each(e, given) json_append(&c->arena, list, index_of(c, e, are_global));
    json_set(&c->arena, x->definition, name, given ? list : NULL);
    return OK;
}

err_t serve_create_table(struct call *c)
{
    struct arena *a = &c->arena;
    struct table_change *x = table_change_begin(c, NULL, respond_with_table);
    struct bytes name = arn_table_name(json_get_text(c->parameters, "TableName"));
    x->status = x->index_status = "CREATING";
    json_set(a, x->definition, "TableName", json_of_text(a, name));
    json_set(a, x->definition, "CreationDateTime", now_in_seconds(c));
    json_set(a, x->definition, "KeySchema",
             pick_pairs(c, json_get(c->parameters, "KeySchema"), "AttributeName", "KeyType"));
    json_set(a, x->definition, "AttributeDefinitions",
             pick_pairs(c, json_get(c->parameters, "AttributeDefinitions"), "AttributeName",
                        "AttributeType"));
    TRY(take_settings(c, x));
    TRY(check_table_capacity(c, x));
    TRY(take_indexes(c, x, "LocalSecondaryIndexes", false));
    TRY(take_indexes(c, x, "GlobalSecondaryIndexes", true));
    TRY(table_change_read(c));
    TRY(check_definitions(c, x));
    TRY(check_index_capacity(c, x->definition));
    TRY(take_tags(c, x));
    return table_change_apply(c);
}

static err_t respond_with_deleted(struct call *c)
{
    const struct table_change *x = c->state;
    return call_respond_with(c, "TableDescription",
                             table_description(c, x->table, "DELETING", BYTES_NULL, "DELETING"));
}

err_t serve_delete_table(struct call *c)
{
    const struct table *t;
    TRY(call_find_named_table(c, &t));
    table_change_begin(c, t, respond_with_deleted);
    return table_change_drop(c);
}

/* --- UpdateTable ------------------------------------------------------------------------------ */

static err_t check_units_change(struct call *c, const struct json *owner,
                                const struct json *request)
{
    const struct json *was = json_get(owner, "ProvisionedThroughput"),
                      *is = json_get(request, "ProvisionedThroughput");
    long long reads = json_get_integer(was, units_names[0], 0),
              writes = json_get_integer(was, units_names[1], 0);
    if (is == NULL || reads != json_get_integer(is, units_names[0], -1) ||
        writes != json_get_integer(is, units_names[1], -1))
        return OK;
    return call_invalid(
        c,
        "The provisioned throughput for the table will not change. The requested "
        "value equals the current value. Current ReadCapacityUnits provisioned for "
        "the table: %lld. Requested ReadCapacityUnits: %lld. Current "
        "WriteCapacityUnits provisioned for the table: %lld. Requested "
        "WriteCapacityUnits: %lld. Refer to the Amazon DynamoDB Developer Guide for "
        "current limits and how to request higher limits.",
        reads, reads, writes, writes);
}

/* A new index needs the definitions of its attributes in the request. */
static err_t take_definitions(struct call *c, struct table_change *x, const struct json *index)
{
    const struct json *given = json_get(c->parameters, "AttributeDefinitions"),
                      *stored = json_get(x->definition, "AttributeDefinitions");
    struct json *all = pick_pairs(c, stored, "AttributeName", "AttributeType");
    json_each(e, json_get(index, "KeySchema"))
    {
        struct bytes name = json_get_text(e, "AttributeName");
        const struct json *was = json_find(stored, "AttributeName", name),
                          *is = json_find(given, "AttributeName", name);
        if (is == NULL)
            return call_invalid(c,
                                ITEM_WERE_INVALID "Some index key attributes are not defined in "
                                                  "AttributeDefinitions. Keys: [%s], "
                                                  "AttributeDefinitions: [%s]",
                                item_attribute_names(json_get(index, "KeySchema"), &c->arena),
                                item_attribute_names(given, &c->arena));
        if (was &&
            !bytes_equal(json_get_text(was, "AttributeType"), json_get_text(is, "AttributeType")))
            return call_invalid(
                c, ITEM_WERE_INVALID "Attribute %.*s is already defined with another type",
                BYTES_FMT(name));
        json_append(&c->arena, all,
                    pick(c, is, (const char *[]){"AttributeName", "AttributeType", NULL}));
    }
    json_set(&c->arena, x->definition, "AttributeDefinitions", all);
    return OK;
}

/* Replaces an index in its place. If `with` is NULL, it is removed. */
static void replace_index(struct call *c, struct table_change *x, const struct json *index,
                          const struct json *with)
{
    struct json *list = json_new(&c->arena, JSON_LIST);
    json_each(e, json_get(x->definition, "GlobalSecondaryIndexes")) if (e != index || with)
        json_append(&c->arena, list, e == index ? with : e);
    if (index == NULL)
        json_append(&c->arena, list, with);
    json_set(&c->arena, x->definition, "GlobalSecondaryIndexes", list->count ? list : NULL);
}

static err_t update_index(struct call *c, struct table_change *x, const struct json *update)
{
    const struct json *create = json_get(update, "Create"), *change = json_get(update, "Update"),
                      *delete = json_get(update, "Delete");
    if (!!create + !!change + !!delete != 1)
        return call_invalid(c,
                            ITEM_WERE_INVALID "One of GlobalSecondaryIndexUpdate.Update, "
                                              "GlobalSecondaryIndexUpdate.Create, "
                                              "GlobalSecondaryIndexUpdate.Delete must not be null");
    struct bytes name = json_get_text(create ? create : change ? change : delete, "IndexName");
    const struct json *index =
        json_find(json_get(x->definition, "GlobalSecondaryIndexes"), "IndexName", name);
    if (change == NULL && x->index.n)
        return call_fail(c, API_LIMIT_EXCEEDED,
                         "Subscriber limit exceeded: Only 1 online index can be created or deleted "
                         "simultaneously per table");
    if (create && item_table_index(x->table->items, name))
        return call_invalid(c,
                            ITEM_WERE_INVALID "Attempting to create an index which already exists");
    if (create == NULL && index == NULL)
        return call_fail(c, API_NOT_FOUND,
                         "Requested resource not found: Index %.*s for table %.*s", BYTES_FMT(name),
                         BYTES_FMT(x->table->items->name));
    struct json *next = create ? index_of(c, create, true) : json_copy_map(&c->arena, index);
    if (change)
        take_capacity(c, next, change);
    else
        x->index = name;
    replace_index(c, x, index, delete ? NULL : next);
    return create ? take_definitions(c, x, create) : OK;
}

/* The indexes lose their provisioned throughput together with their table. */
static void drop_index_units(struct call *c, struct table_change *x)
{
    struct json *list = json_new(&c->arena, JSON_LIST);
    json_each(e, json_get(x->definition, "GlobalSecondaryIndexes"))
    {
        struct json *index = json_copy_map(&c->arena, e);
        json_set(&c->arena, index, "ProvisionedThroughput", NULL);
        json_append(&c->arena, list, index);
    }
    json_set(&c->arena, x->definition, "GlobalSecondaryIndexes", list->count ? list : NULL);
}

static bool has_any(const struct json *parameters, const char *const *names)
{
    while (*names && json_get(parameters, *names) == NULL)
        names++;
    return *names != NULL;
}

err_t serve_update_table(struct call *c)
{
    static const char *const slow[] = {"ProvisionedThroughput", "BillingMode",    "TableClass",
                                       "StreamSpecification",   "WarmThroughput", NULL},
                             *const quick[] = {"DeletionProtectionEnabled", "OnDemandThroughput",
                                               "SSESpecification", NULL};
    const struct json *updates = json_get(c->parameters, "GlobalSecondaryIndexUpdates");
    bool is_slow = json_count(updates) || has_any(c->parameters, slow);
    const struct table *t;
    TRY(refuse_unsupported(c));
    if (!is_slow && !has_any(c->parameters, quick))
        return call_invalid(c, "At least one of ProvisionedThroughput, BillingMode, "
                               "UpdateStreamEnabled, GlobalSecondaryIndexUpdates or "
                               "SSESpecification or ReplicaUpdates is required");
    if (json_count(updates) > ITEM_GLOBAL_INDEXES_MAX + 1)
        return call_fail(
            c, API_LIMIT_EXCEEDED,
            "Subscriber limit exceeded: A table has at most %d global secondary indexes",
            ITEM_GLOBAL_INDEXES_MAX);
    TRY(call_find_named_table(c, &t));
    struct table_change *x = table_change_begin(c, t, respond_with_table);
    x->status = is_slow ? "UPDATING" : "ACTIVE";
    x->index = bytes_str("");
    x->index_status = "CREATING";
    if (json_count(updates) == 0)
        TRY(check_units_change(c, x->definition, c->parameters));
    if (table_is_on_demand(c->parameters))
        drop_index_units(c, x);
    TRY(take_settings(c, x));
    TRY(check_table_capacity(c, x));
    json_each(update, updates) TRY(update_index(c, x, update));
    TRY(table_change_read(c));
    json_set(&c->arena, x->definition, "AttributeDefinitions", used_definitions(c, x));
    TRY(check_index_capacity(c, x->definition));
    return table_change_apply(c);
}

/* --- TTL and tags ----------------------------------------------------------------------------- */

static err_t respond_with_ttl(struct call *c)
{
    static const char name[] = "TimeToLiveSpecification";
    return call_respond_with(
        c, name,
        pick(c, json_get(c->parameters, name), (const char *[]){"AttributeName", "Enabled", NULL}));
}

err_t serve_update_time_to_live(struct call *c)
{
    const struct json *given = json_get(c->parameters, "TimeToLiveSpecification"),
                      *name = json_get(given, "AttributeName");
    bool enables = json_get_truth(given, "Enabled", false);
    const struct table *t;
    TRY(call_find_named_table(c, &t));
    struct bytes current = t->items->ttl_attribute;
    if (current.n && !bytes_equal(current, json_text(name)))
        return call_invalid(c,
                            "TimeToLive is active on a different AttributeName: current "
                            "AttributeName is %.*s",
                            BYTES_FMT(current));
    if (enables == (current.n > 0))
        return call_invalid(c, "TimeToLive is already %s", enables ? "enabled" : "disabled");
    struct table_change *x = table_change_begin(c, t, respond_with_ttl);
    json_set(&c->arena, x->definition, "TimeToLiveAttribute", enables ? name : NULL);
    TRY(table_change_read(c));
    return table_change_apply(c);
}

err_t serve_tag_resource(struct call *c)
{
    const struct table *t;
    TRY(find_resource(c, &t));
    TRY(take_tags(c, table_change_begin(c, t, NULL)));
    TRY(table_change_read(c));
    return table_change_apply(c);
}

static bool has_text(const struct json *list, struct bytes text)
{
    json_each(e, list) if (bytes_equal(json_text(e), text)) return true;
    return false;
}

err_t serve_untag_resource(struct call *c)
{
    struct json *kept = json_new(&c->arena, JSON_LIST);
    const struct table *t;
    TRY(find_resource(c, &t));
    json_each(tag,
              json_get(t->items->json, "Tags")) if (!has_text(json_get(c->parameters, "TagKeys"),
                                                              json_get_text(tag, "Key")))
        json_append(&c->arena, kept, tag);
    json_set(&c->arena, table_change_begin(c, t, NULL)->definition, "Tags", kept);
    TRY(table_change_read(c));
    return table_change_apply(c);
}
