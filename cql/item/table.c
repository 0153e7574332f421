/* See table.h. The checks come in the order in which DynamoDB makes them. */
#include "cql/item/table.h"

#include "cql/base/md5.h"
#include "cql/item/refusal.h"
#include "cql/types/json_tree.h"

enum { PLAIN_NAME_BYTES_MAX = 160, STEM_BYTES_MAX = 64, DEFINITION_VALUES_MAX = 1 << 16 };

struct reader {
    const struct json *definitions;
    struct item_table *table;
    struct item_key_schema *keys;
    struct item_index *indexes;
    struct arena *arena;
    struct fail *fail;
};

/* --- Names ------------------------------------------------------------------------------------ */

static bool is_word_character(uint8_t c)
{
    return c == '_' || (c >= '0' && c <= '9') || ((c | 0x20) >= 'a' && (c | 0x20) <= 'z');
}

static void put_stem(struct buf *out, struct bytes name)
{
    for (size_t i = 0; i < name.n && i < STEM_BYTES_MAX; i++)
        buf_u8(out, is_word_character(name.p[i]) ? name.p[i] : '_');
    buf_u8(out, '_');
}

static void put_hash(struct buf *out, struct bytes text)
{
    uint8_t digest[16];
    md5(text, digest);
    for (size_t i = 0; i < 16; i++)
        buf_u8(out, (uint8_t)"0123456789abcdef"[digest[i / 2] >> (i % 2 ? 0 : 4) & 15]);
}

struct bytes item_table_cql_name(struct bytes name, struct arena *a)
{
    struct bytes log = bytes_str("_cdc_log");
    bool is_plain = name.n <= PLAIN_NAME_BYTES_MAX &&
                    !bytes_starts_with(name, bytes_str("helenus_")) &&
                    !(name.n >= log.n && bytes_equal(bytes_skip(name, name.n - log.n), log));
    for (size_t i = 0; is_plain && i < name.n; i++)
        is_plain = is_word_character(name.p[i]);
    if (is_plain)
        return name;
    struct buf out = buf_in(a);
    put_stem(&out, name);
    put_hash(&out, name);
    return buf_bytes(&out);
}

/* The hash covers the key, so an index that gets another key gets another view. */
static struct bytes view_name(struct bytes cql_name, const struct item_key_schema *key,
                              struct arena *a)
{
    struct buf out = buf_in(a), all = buf_in(a);
    buf_lstr(&all, cql_name);
    buf_lstr(&all, key->index);
    buf_u8(&all, key->hash_count);
    for (uint8_t i = 0; i < key->count; i++) {
        buf_lstr(&all, key->attributes[i].name);
        buf_u8(&all, (uint8_t)key->attributes[i].type);
    }
    put_stem(&out, cql_name);
    put_stem(&out, key->index);
    put_hash(&out, buf_bytes(&all));
    return buf_bytes(&out);
}

/* --- Keys ------------------------------------------------------------------------------------- */

int item_key_place(const struct item_key_schema *key, struct bytes name)
{
    for (int i = 0; i < key->count; i++)
        if (bytes_equal(key->attributes[i].name, name))
            return i;
    return -1;
}

const char *item_attribute_names(const struct json *list, struct arena *a)
{
    struct buf out = buf_in(a);
    json_each(e, list)
    {
        buf_put_str(&out, out.n ? ", " : "");
        buf_put_bytes(&out, json_get_text(e, "AttributeName"));
    }
    return arena_cstr(a, buf_bytes(&out));
}

static err_t read_attributes(struct reader *r, const struct json *list, struct item_key_schema *key)
{
    json_each(e, list)
    {
        struct bytes name = json_get_text(e, "AttributeName");
        const struct json *found = json_find(r->definitions, "AttributeName", name);
        enum item_type type = item_type_named(json_get_text(found, "AttributeType"));
        if (found == NULL || type > ITEM_B || name.n == 0)
            return fail_set(r->fail, ERR_INVALID,
                            ITEM_WERE_INVALID
                            "Some index key attributes are not defined in "
                            "AttributeDefinitions. Keys: [%s], AttributeDefinitions: [%s]",
                            item_attribute_names(list, r->arena),
                            item_attribute_names(r->definitions, r->arena));
        key->attributes[key->count++] = (struct item_key_attribute){name, type};
    }
    for (int i = 0; i < key->count; i++)
        if (item_key_place(key, key->attributes[i].name) != i)
            return fail_set(r->fail, ERR_INVALID,
                            "Both the Hash Key and the Range Key element in the KeySchema have the "
                            "same name");
    return OK;
}

static bool has_key_type(const struct json *element, const char *type)
{
    return bytes_equal_str(json_get_text(element, "KeyType"), type);
}

/* half_max: how many attributes the partition key and the sort key may each have. */
static err_t read_key(struct reader *r, const struct json *list, size_t half_max,
                      struct item_key_schema *key)
{
    if (json_count(list) == 0 || json_count(list) > 2 * half_max)
        return fail_set(r->fail, ERR_INVALID,
                        "Invalid KeySchema: It must have between 1 and %zu elements", 2 * half_max);
    TRY(read_attributes(r, list, key));
    const struct json *e = list->first;
    for (; e && has_key_type(e, "HASH") && key->hash_count < half_max; e = e->next)
        key->hash_count++;
    if (key->hash_count == 0)
        return fail_set(r->fail, ERR_INVALID,
                        "Invalid KeySchema: The first KeySchemaElement is not a HASH key type");
    while (e && has_key_type(e, "RANGE"))
        e = e->next;
    if (e == NULL && (size_t)(key->count - key->hash_count) <= half_max)
        return OK;
    if (half_max == 1)
        return fail_set(r->fail, ERR_INVALID,
                        "Invalid KeySchema: The second KeySchemaElement is not a RANGE key type");
    return fail_set(
        r->fail, ERR_INVALID,
        "Invalid KeySchema: Up to %zu HASH elements must be followed by up to %zu RANGE "
        "elements",
        half_max, half_max);
}

/* --- Indexes ---------------------------------------------------------------------------------- */

static err_t read_projection(struct reader *r, const struct json *j, struct item_index *x)
{
    static const char *const types[] = {"ALL", "KEYS_ONLY", "INCLUDE"};
    struct bytes type = json_get_text(j, "ProjectionType");
    const struct json *names = json_get(j, "NonKeyAttributes");
    while (x->projection <= ITEM_PROJECT_INCLUDE && !bytes_equal_str(type, types[x->projection]))
        x->projection++;
    if (x->projection > ITEM_PROJECT_INCLUDE)
        return fail_set(r->fail, ERR_INVALID, ITEM_WERE_INVALID "Unknown ProjectionType: null");
    if ((names != NULL) != (x->projection == ITEM_PROJECT_INCLUDE))
        return fail_set(r->fail, ERR_INVALID,
                        ITEM_WERE_INVALID
                        "ProjectionType is %s, but NonKeyAttributes is %sspecified",
                        types[x->projection], names ? "" : "not ");
    struct bytes *included = arena_array(r->arena, struct bytes, json_count(names));
    json_each(e, names) included[x->included_count++] = json_text(e);
    x->included = included;
    return OK;
}

static err_t check_local_key(struct reader *r, const struct item_key_schema *key)
{
    struct bytes own = key->attributes[0].name, tables = r->keys[0].attributes[0].name;
    if (key->count != 2)
        return fail_set(r->fail, ERR_INVALID,
                        ITEM_WERE_INVALID
                        "Index KeySchema does not have a range key for index: %.*s",
                        BYTES_FMT(key->index));
    if (!bytes_equal(own, tables))
        return fail_set(r->fail, ERR_INVALID,
                        ITEM_WERE_INVALID
                        "Index KeySchema does not have the same leading hash key as table "
                        "KeySchema for index: %.*s. index hash key: %.*s, table hash key: "
                        "%.*s",
                        BYTES_FMT(key->index), BYTES_FMT(own), BYTES_FMT(tables));
    return OK;
}

static err_t read_index(struct reader *r, const struct json *j, bool is_global,
                        struct bytes cql_name)
{
    struct item_table *t = r->table;
    struct item_key_schema *key = &r->keys[t->keys.count];
    struct item_index *x = &r->indexes[t->indexes_count];
    *x = (struct item_index){.json = j, .key = key, .is_global = is_global};
    key->index = json_get_text(j, "IndexName");
    if (key->index.n == 0)
        return fail_set(r->fail, ERR_INVALID, ITEM_WERE_INVALID "An index has no IndexName");
    TRY(read_key(r, json_get(j, "KeySchema"), is_global ? ITEM_KEY_HALF_MAX : 1, key));
    if (!is_global)
        TRY(check_local_key(r, key));
    TRY(read_projection(r, json_get(j, "Projection"), x));
    if (item_table_index(t, key->index))
        return fail_set(r->fail, ERR_INVALID, ITEM_WERE_INVALID "Duplicate index name: %.*s",
                        BYTES_FMT(key->index));
    x->view = view_name(cql_name, key, r->arena);
    t->keys.count++;
    t->indexes_count++;
    return OK;
}

static err_t check_counts(const struct json *locals, const struct json *globals, struct fail *fail)
{
    if (json_count(locals) > ITEM_LOCAL_INDEXES_MAX)
        return fail_set(fail, ERR_INVALID,
                        ITEM_WERE_INVALID
                        "Number of LocalSecondaryIndexes exceeds per-table limit of %d",
                        ITEM_LOCAL_INDEXES_MAX);
    if (json_count(globals) > ITEM_GLOBAL_INDEXES_MAX)
        return fail_set(fail, ERR_INVALID,
                        ITEM_WERE_INVALID
                        "GlobalSecondaryIndex count exceeds the per-table limit of %d",
                        ITEM_GLOBAL_INDEXES_MAX);
    return OK;
}

static err_t read_indexes(struct reader *r, const struct json *locals, const struct json *globals,
                          struct bytes cql_name)
{
    size_t included = 0;
    if (json_count(locals) && r->keys[0].count != 2)
        return fail_set(r->fail, ERR_INVALID,
                        ITEM_WERE_INVALID
                        "Table KeySchema does not have a range key, which is required when "
                        "specifying a LocalSecondaryIndex");
    json_each(j, locals) TRY(read_index(r, j, false, cql_name));
    json_each(j, globals) TRY(read_index(r, j, true, cql_name));
    for (size_t i = 0; i < r->table->indexes_count; i++)
        included += r->indexes[i].included_count;
    if (included > ITEM_PROJECTED_ATTRIBUTES_MAX)
        return fail_set(r->fail, ERR_INVALID,
                        ITEM_WERE_INVALID
                        "Number of projected attributes in all indexes exceeds limit of "
                        "%d, number of projected attributes: %zu",
                        ITEM_PROJECTED_ATTRIBUTES_MAX, included);
    return OK;
}

const struct item_index *item_table_index(const struct item_table *t, struct bytes name)
{
    for (size_t i = 0; i < t->indexes_count; i++)
        if (bytes_equal(t->indexes[i].key->index, name))
            return &t->indexes[i];
    return NULL;
}

struct item_value item_index_project(const struct item_table *t, const struct item_index *x,
                                     const struct item_value *item, struct arena *a)
{
    return x->projection == ITEM_PROJECT_ALL
               ? *item
               : item_keep_keys(item, item_table_key(t), x->key, x->included, x->included_count, a);
}

/* --- The table -------------------------------------------------------------------------------- */

err_t item_table_read(const struct json *j, struct bytes cql_name, struct arena *a,
                      struct item_table *out, struct fail *fail)
{
    const struct json *locals = json_get(j, "LocalSecondaryIndexes"),
                      *globals = json_get(j, "GlobalSecondaryIndexes"),
                      *stream = json_get(j, "StreamSpecification"), *key = json_get(j, "KeySchema");
    TRY(check_counts(locals, globals, fail));
    size_t count = json_count(locals) + json_count(globals);
    struct reader r = {.definitions = json_get(j, "AttributeDefinitions"),
                       .table = out,
                       .keys = arena_array(a, struct item_key_schema, 1 + count),
                       .indexes = arena_array(a, struct item_index, count),
                       .arena = a,
                       .fail = fail};
    *out =
        (struct item_table){.json = j,
                            .name = json_get_text(j, "TableName"),
                            .keys = {r.keys, 1},
                            .indexes = r.indexes,
                            .revision = json_get_integer(j, "Revision", 0),
                            .streams = item_streams_read(j, a),
                            .ttl_attribute = json_get_text(j, "TimeToLiveAttribute"),
                            .is_protected = json_get_truth(j, "DeletionProtectionEnabled", false)};
    if (!bytes_equal(item_table_cql_name(out->name, a), cql_name))
        out->name = cql_name;
    if (out->streams.count) {
        out->stream_begins_us = item_streams_latest(out->streams)->begins_us;
        out->stream_tag = item_streams_latest(out->streams)->tag;
    }
    if (json_get_truth(stream, "StreamEnabled", false))
        out->stream_view_type = json_get_text(stream, "StreamViewType");
    if (json_count(key) > json_count(r.definitions))
        return fail_set(fail, ERR_INVALID,
                        "Invalid KeySchema: Some index key attribute have no definition");
    TRY(read_key(&r, key, 1, &r.keys[0]));
    return read_indexes(&r, locals, globals, cql_name);
}

err_t item_table_parse(struct bytes text, struct bytes cql_name, struct arena *a,
                       struct item_table *out, struct fail *fail)
{
    const struct json *j;
    struct json_error error;
    if (!json_parse_strict(text, DEFINITION_VALUES_MAX, a, &j, &error))
        return fail_set(fail, ERR_INVALID, "The definition of the table is not valid JSON: %.*s",
                        BYTES_FMT(error.message));
    return item_table_read(j, cql_name, a, out, fail);
}

void item_table_put_cql(const struct item_table *t, bool creates, struct buf *out)
{
    const struct item_key_schema *key = item_table_key(t);
    struct buf json = {0};
    if (creates) {
        for (size_t i = 0; i < key->count; i++) {
            buf_put_str(out, i ? ", sk " : " (pk ");
            type_print(type_native(item_column_type(key->attributes[i].type)), out);
        }
        buf_printf(out, ", item text, size int, PRIMARY KEY (pk%s))", key->count > 1 ? ", sk" : "");
    }
    json_put_canonical(&json, t->json);
    buf_put_str(out, " WITH " ITEMS_OPTION " = ");
    buf_put_quoted(out, '\'', buf_bytes(&json));
    if (creates)
        buf_put_str(out, " AND transactional_mode = 'mixed_reads'");
    buf_free(&json);
}
