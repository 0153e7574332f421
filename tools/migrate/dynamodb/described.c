/* See described.h. */
#include "tools/migrate/dynamodb/described.h"

#include "cql/types/json_tree.h"

enum { VALUES_MAX = 1 << 16 };

/* Returns NULL for an empty list. */
static const struct json *pick_each(struct arena *a, const struct json *list,
                                    const char *const *names)
{
    struct json *out = json_new(a, JSON_LIST);
    json_each(e, list) json_append(a, out, json_pick(a, e, names));
    return out->count ? out : NULL;
}

static const struct json *definition_of(const struct json *table, struct bytes name, int64_t now_ms,
                                        struct arena *a)
{
    static const char *const index[] = {"IndexName", "KeySchema", "Projection", NULL};
    static const char *const kinds[] = {"GlobalSecondaryIndexes", "LocalSecondaryIndexes"};
    const struct json *now = json_of_raw(
        a, arena_printf(a, "%lld.%03lld", (long long)now_ms / 1000, (long long)now_ms % 1000));
    struct json *j =
        json_pick(a, table, (const char *[]){"KeySchema", "AttributeDefinitions", NULL});
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++)
        json_set(a, j, kinds[i], pick_each(a, json_get(table, kinds[i]), index));
    json_set(a, j, "TableName", json_of_text(a, name));
    json_set(a, j, "Revision", json_of_integer(a, 1));
    json_set(a, j, "BillingMode", json_of_text(a, bytes_str("PAY_PER_REQUEST")));
    json_set(a, j, "CreationDateTime", now);
    json_set(a, j, "LastUpdateToPayPerRequestDateTime", now);
    return j;
}

err_t described_read(struct bytes text, struct bytes name, int64_t now_ms, struct arena *a,
                     struct described *out, struct fail *fail)
{
    const struct json *j;
    struct json_error error;
    if (text.n && memchr(text.p, 0, text.n))
        return fail_set(fail, ERR_INVALID,
                        "it is binary, or UTF-16 without a byte order mark: save it as UTF-8");
    if (!json_parse_strict(text, VALUES_MAX, a, &j, &error))
        return fail_set(fail, ERR_INVALID,
                        "it is not JSON in UTF-8, as describe-table --output json writes it: %.*s",
                        BYTES_FMT(error.message));
    /* With --query Table, the output lacks the outer object. */
    const struct json *table = json_get(j, "Table") ? json_get(j, "Table") : j;
    *out = (struct described){
        .name = json_get_text(table, "TableName"),
        .id = json_get_text(table, "TableId"),
        .has_stream =
            json_get_truth(json_get(table, "StreamSpecification"), "StreamEnabled", false),
        .is_protected = json_get_truth(table, "DeletionProtectionEnabled", false)};
    if (out->name.n == 0)
        return fail_set(fail, ERR_INVALID, "it has no TableName");
    if (json_count(json_get(table, "VectorIndexes")))
        return fail_set(fail, ERR_INVALID,
                        "Helenus does not support VectorIndexes: remove them from the file");
    name = name.p ? name : out->name;
    return item_table_read(definition_of(table, name, now_ms, a), item_table_cql_name(name, a), a,
                           &out->table, fail);
}
