/* See restore_items.h. */
#include "server/backup/commands/restore_items.h"

#include "cql/schema/items.h"
#include "cql/types/json_tree.h"

#define TTL_COMMAND                                                                    \
    "aws dynamodb update-time-to-live --table-name %.*s --time-to-live-specification " \
    "'Enabled=%s,AttributeName=%.*s'"

err_t restore_items_check_target(const struct table *t, struct fail *fail)
{
    if (t->items == NULL || t->items->ttl_attribute.n == 0)
        return OK;
    return fail_set(fail, ERR_INVALID,
                    "%.*s.%.*s has a TTL, which would delete the restored items that have expired. "
                    "Restore a backup under another name with --into, or disable the TTL "
                    "first: " TTL_COMMAND,
                    BYTES_FMT(t->keyspace), BYTES_FMT(t->name), BYTES_FMT(t->items->name), "false",
                    BYTES_FMT(t->items->ttl_attribute));
}

static struct bytes plain_definition(const struct json *saved, struct bytes own_name,
                                     struct arena *a)
{
    struct json *kept = json_copy_map(a, saved);
    struct buf text = buf_in(a);
    for (const char *const *name = item_stream_members; *name; name++)
        json_set(a, kept, *name, NULL);
    json_set(a, kept, "TimeToLiveAttribute", NULL);
    if (own_name.n)
        json_set(a, kept, "TableName", json_of_text(a, own_name));
    json_put_canonical(&text, kept);
    return buf_bytes(&text);
}

static void replace_definition(struct option_map *extensions, struct bytes text, struct arena *a)
{
    struct option_pair *pairs = arena_array(a, struct option_pair, extensions->count);
    for (size_t i = 0; i < extensions->count; i++) {
        pairs[i] = extensions->items[i];
        if (bytes_equal_str(pairs[i].key, ITEMS_OPTION))
            pairs[i].value = text;
    }
    extensions->items = pairs;
}

struct restore_items_warnings restore_items_prepare_copy(const struct table *saved,
                                                         struct table *copy, struct bytes own_name,
                                                         struct arena *a)
{
    const struct item_table *was = saved->items;
    struct restore_items_warnings out = {0};
    if (was == NULL)
        return out;
    struct bytes name = own_name.n                             ? own_name
                        : bytes_equal(saved->name, copy->name) ? was->name
                                                               : copy->name;
    replace_definition(&copy->options.extensions, plain_definition(was->json, own_name, a), a);
    if (items_have_stream(saved))
        copy->options.changes = (struct cdc_option){0};
    if (!items_are_served(copy)) { /* the commands below would change another table */
        out.texts[out.count++] =
            arena_printf(a,
                         "Only CQL can read %.*s.%.*s: DynamoDB's API serves the tables of the "
                         "keyspace " DYNAMODB_KEYSPACE " whose names have at least 3 characters",
                         BYTES_FMT(copy->keyspace), BYTES_FMT(copy->name));
        return out;
    }
    if (was->ttl_attribute.n)
        out.texts[out.count++] =
            arena_printf(a,
                         "%.*s.%.*s is created without its TTL, so that no restored item is "
                         "deleted. To enable it after the restore: " TTL_COMMAND,
                         BYTES_FMT(copy->keyspace), BYTES_FMT(copy->name), BYTES_FMT(name), "true",
                         BYTES_FMT(was->ttl_attribute));
    if (!items_have_stream(saved))
        return out;
    out.texts[out.count++] =
        arena_printf(a,
                     "%.*s.%.*s is created without its stream. To enable one: aws dynamodb "
                     "update-table --table-name %.*s --stream-specification "
                     "StreamEnabled=true,StreamViewType=%.*s",
                     BYTES_FMT(copy->keyspace), BYTES_FMT(copy->name), BYTES_FMT(name),
                     BYTES_FMT(was->stream_view_type));
    return out;
}
