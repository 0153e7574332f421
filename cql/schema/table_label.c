/* See table_label.h. */
#include "cql/schema/table_label.h"

#include "cql/base/ascii.h"
#include "cql/schema/items.h"

enum { OWN_NAME_BYTES_MIN = 3, OWN_NAME_BYTES_MAX = 255 };
#define WORD "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_"

struct bytes table_label(const struct table *t, struct arena *a)
{
    const struct table_traits *traits = table_traits(t);
    if (traits->is_visible)
        return t->name;
    if (!traits->is_derived)
        return bytes_str(traits->name);
    /* A derived table has the name of its view or index, to which a hyphen may attach a suffix. */
    const uint8_t *hyphen = memchr(t->name.p, '-', t->name.n);
    struct bytes owner = hyphen ? bytes_of(t->name.p, (size_t)(hyphen - t->name.p)) : t->name;
    return arena_printf(a, "%s of %.*s", traits->name, BYTES_FMT(owner));
}

static bool may_be_own_name(const struct schema *s, struct bytes keyspace, struct bytes name)
{
    struct bytes log = bytes_str("_cdc_log");
    return bytes_equal_str(keyspace, DYNAMODB_KEYSPACE) && !schema_table(s, keyspace, name) &&
           !schema_view(s, keyspace, name) &&
           !(name.n >= log.n && bytes_equal(bytes_skip(name, name.n - log.n), log));
}

static bool is_of_api(struct bytes name)
{
    return name.n >= OWN_NAME_BYTES_MIN && name.n <= OWN_NAME_BYTES_MAX &&
           ascii_trim(name, WORD "-.").n == 0;
}

/* True of a name that DynamoDB's API allows, and CQL does not. */
static bool is_only_of_api(struct bytes name)
{
    return is_of_api(name) && ascii_trim(name, WORD).n;
}

struct bytes table_cql_name(const struct schema *s, struct bytes keyspace, struct bytes name,
                            struct arena *a)
{
    if (!may_be_own_name(s, keyspace, name))
        return name;
    struct bytes hashed = item_table_cql_name(name, a);
    const struct table *t = schema_table(s, keyspace, hashed);
    if (t)
        return t->kind == TABLE_KIND_ITEMS && bytes_equal(t->items->name, name) ? hashed : name;
    return is_only_of_api(name) && !schema_view(s, keyspace, hashed) ? hashed : name;
}

struct bytes table_new_cql_name(const struct schema *s, struct bytes keyspace, struct bytes name,
                                struct arena *a)
{
    const struct table *t = schema_table(s, keyspace, name);
    if (!bytes_equal_str(keyspace, DYNAMODB_KEYSPACE) || !is_of_api(name) ||
        (t && table_traits(t)->is_visible) || schema_view(s, keyspace, name))
        return name;
    struct bytes hashed = item_table_cql_name(name, a);
    if ((t = schema_table(s, keyspace, hashed)))
        return t->kind == TABLE_KIND_ITEMS && bytes_equal(t->items->name, name) ? hashed : name;
    return schema_view(s, keyspace, hashed) ? name : hashed;
}

struct bytes table_shown_name(const struct schema *s, struct bytes keyspace, struct bytes cql_name)
{
    const struct table *t = schema_table(s, keyspace, cql_name);
    return t && t->kind == TABLE_KIND_ITEMS && may_be_own_name(s, keyspace, t->items->name)
               ? t->items->name
               : cql_name;
}
