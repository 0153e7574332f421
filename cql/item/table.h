/* The definition of a table of items. It is the JSON of a CreateTable request, as later requests
 * have changed it, with these additions: Revision, CreationDateTime,
 * LastUpdateToPayPerRequestDateTime, TimeToLiveAttribute, RecoveryPeriodInDays and the members of
 * its streams (stream.h). The table option `dynamodb` stores it, and the table's views follow from
 * it (cql/schema/items.h). Stored definitions must stay readable, so no check here may become
 * stricter. */
#ifndef CQL_ITEM_TABLE_H
#define CQL_ITEM_TABLE_H

#include "cql/item/key.h"
#include "cql/item/keyspace.h"
#include "cql/item/stream.h"

#define ITEMS_OPTION "dynamodb"

enum item_projection_type { ITEM_PROJECT_ALL, ITEM_PROJECT_KEYS_ONLY, ITEM_PROJECT_INCLUDE };

struct item_index {
    const struct json *json;
    const struct item_key_schema *key;
    bool is_global;
    enum item_projection_type projection;
    const struct bytes *included; /* NonKeyAttributes */
    size_t included_count;
    struct bytes view; /* the name of its materialized view */
};

struct item_table {
    const struct json *json;
    /* TableName, or the CQL name if the table was restored or copied under another name. */
    struct bytes name;
    struct item_keys keys;
    const struct item_index *indexes;
    size_t indexes_count;
    /* Each change raises it by one, so that a change of an outdated definition is refused. */
    int64_t revision;
    struct bytes stream_view_type; /* null: no stream is enabled */
    int64_t stream_begins_us;      /* no write to the latest stream has an earlier time */
    uint8_t stream_tag;            /* of the latest stream */
    struct item_streams streams;
    struct bytes ttl_attribute; /* null: TTL is disabled */
    bool is_protected;          /* against deletion */
};

/* Reads a definition, which may be any JSON and must outlive the result. Returns ERR_INVALID with
 * DynamoDB's messages. */
err_t item_table_read(const struct json *j, struct bytes cql_name, struct arena *a,
                      struct item_table *out, struct fail *fail) MUST_USE;
/* The same from its text. */
err_t item_table_parse(struct bytes text, struct bytes cql_name, struct arena *a,
                       struct item_table *out, struct fail *fail) MUST_USE;

/* Appends what follows the table's name in its CREATE TABLE, or else in the ALTER TABLE that gives
 * it this definition. The option cdc, for a stream, is left to the caller. */
void item_table_put_cql(const struct item_table *t, bool creates, struct buf *out);

/* Returns the CQL name of a table. A name that CQL cannot hold, or that could be that of another
 * kind of table, is shortened and given a hash. */
struct bytes item_table_cql_name(struct bytes name, struct arena *a);
/* Returns NULL if there is no such index. */
const struct item_index *item_table_index(const struct item_table *t, struct bytes name);
/* Returns the AttributeNames of a list, separated by commas, for messages. */
const char *item_attribute_names(const struct json *list, struct arena *a);
/* Returns the attribute's place in a key, or -1. */
int item_key_place(const struct item_key_schema *key, struct bytes name);
/* Returns the attributes of an item that an index projects. */
struct item_value item_index_project(const struct item_table *t, const struct item_index *x,
                                     const struct item_value *item, struct arena *a);

static inline const struct item_key_schema *item_table_key(const struct item_table *t)
{
    return &t->keys.schemas[0];
}
/* Returns the longest value that an attribute of a key may have. */
static inline size_t item_key_bytes_max(const struct item_key_schema *key, size_t place)
{
    return place < key->hash_count ? ITEM_HASH_KEY_BYTES_MAX : ITEM_RANGE_KEY_BYTES_MAX;
}

#endif
