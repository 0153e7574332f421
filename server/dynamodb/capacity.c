/* See capacity.h. */
#include "server/dynamodb/capacity.h"

#include "server/execute/own_statements.h"

enum { READ_UNIT_BYTES = 4096, WRITE_UNIT_BYTES = 1024 };

/* In half units. */
struct table_capacity {
    struct table_capacity *next;
    const struct table *table;
    bool hides_items; /* the caller may not read them, so each counts as the smallest one */
    uint64_t own, indexes[ITEM_GLOBAL_INDEXES_MAX + ITEM_LOCAL_INDEXES_MAX];
};

struct capacity capacity_begin(struct call *c)
{
    struct bytes detail = json_get_text(c->parameters, "ReturnConsumedCapacity");
    return (struct capacity){.call = c,
                             .detail = bytes_equal_str(detail, "TOTAL")     ? CAPACITY_TOTAL
                                       : bytes_equal_str(detail, "INDEXES") ? CAPACITY_INDEXES
                                                                            : CAPACITY_NONE};
}

static bool may_read(struct call *c, const struct table *t)
{
    struct statement *s;
    if (!c->caller->guarded || c->host->access->only_counts)
        return true;
    return own_statement_of_action(c->host, t, ITEM_GET, &s, &(struct fail){.arena = &c->arena}) ==
               OK &&
           execute_is_permitted(c->caller, s, &c->arena);
}

static struct table_capacity *of_table(struct capacity *x, const struct table *t)
{
    struct table_capacity **link = &x->tables;
    while (*link && (*link)->table != t)
        link = &(*link)->next;
    if (*link == NULL) {
        *link = arena_new(&x->call->arena, struct table_capacity);
        (*link)->table = t;
        (*link)->hides_items = !may_read(x->call, t);
    }
    return *link;
}

static uint64_t units(size_t bytes, size_t unit_bytes)
{
    return bytes ? (bytes + unit_bytes - 1) / unit_bytes : 1;
}

void capacity_read(struct capacity *x, const struct table *t, const struct item_index *index,
                   size_t bytes, enum capacity_price price)
{
    if (x->detail == CAPACITY_NONE)
        return;
    struct table_capacity *used = of_table(x, t);
    *(index ? &used->indexes[index - t->items->indexes] : &used->own) +=
        price * units(used->hides_items ? 0 : bytes, READ_UNIT_BYTES);
}

/* --- Writes ----------------------------------------------------------------------------------- */

/* What an index has of an item. */
struct entry {
    bool exists;
    struct item_value key, projected;
};

static struct entry entry_of(const struct item_table *t, const struct item_index *x,
                             const struct item_value *item, struct arena *a)
{
    for (size_t i = 0; i < x->key->count; i++) {
        const struct item_value *v = item_get(item, x->key->attributes[i].name);
        if (v == NULL || v->type != x->key->attributes[i].type)
            return (struct entry){0};
    }
    return (struct entry){true, item_keep_keys(item, item_table_key(t), x->key, NULL, 0, a),
                          item_index_project(t, x, item, a)};
}

static uint64_t index_units(struct entry was, struct entry is)
{
    uint64_t removed = was.exists ? units(item_size(&was.projected), WRITE_UNIT_BYTES) : 0,
             added = is.exists ? units(item_size(&is.projected), WRITE_UNIT_BYTES) : 0;
    if (!was.exists || !is.exists || !item_value_equal(&was.key, &is.key))
        return removed + added;
    return item_value_equal(&was.projected, &is.projected) ? 0 : removed > added ? removed : added;
}

static struct item_value load_or_empty(struct bytes text, struct arena *a)
{
    struct item_value item;
    return text.n && item_load(text, a, &item) == OK ? item : item_of_members(NULL, 0);
}

void capacity_write(struct capacity *x, const struct table *t, const struct item_result *result,
                    enum capacity_price price)
{
    if (x->detail == CAPACITY_NONE)
        return;
    struct table_capacity *used = of_table(x, t);
    struct arena a;
    if (used->hides_items) {
        used->own += price;
        return;
    }
    used->own +=
        price * units(result->old_size > result->new_size ? result->old_size : result->new_size,
                      WRITE_UNIT_BYTES);
    arena_init(&a, 0);
    struct item_value was = load_or_empty(result->old_item, &a),
                      is = load_or_empty(result->new_item, &a);
    for (size_t i = 0; i < t->items->indexes_count; i++) {
        const struct item_index *index = &t->items->indexes[i];
        used->indexes[i] += PRICE_PLAIN * index_units(entry_of(t->items, index, &was, &a),
                                                      entry_of(t->items, index, &is, &a));
    }
    arena_free(&a);
}

/* --- The response ----------------------------------------------------------------------------- */

static void put_units(const struct capacity *x, uint64_t halves)
{
    const char *const names[] = {"CapacityUnits", x->member};
    for (size_t i = 0; i < 2 && names[i]; i++) {
        put_name(&x->call->out, names[i]);
        buf_printf(&x->call->out, "%llu.%c", (unsigned long long)halves / 2,
                   halves % 2 ? '5' : '0');
    }
}

static void put_part(const struct capacity *x, struct bytes name, uint64_t halves)
{
    put_member(&x->call->out, name);
    buf_u8(&x->call->out, '{');
    put_units(x, halves);
    buf_u8(&x->call->out, '}');
}

static void put_indexes(const struct capacity *x, const struct table_capacity *used, bool globals)
{
    const struct item_table *t = used->table->items;
    bool has_any = false;
    for (size_t i = 0; i < t->indexes_count; i++) {
        if (used->indexes[i] == 0 || t->indexes[i].is_global != globals)
            continue;
        if (!has_any) {
            put_name(&x->call->out, globals ? "GlobalSecondaryIndexes" : "LocalSecondaryIndexes");
            buf_u8(&x->call->out, '{');
        }
        has_any = true;
        put_part(x, t->indexes[i].key->index, used->indexes[i]);
    }
    if (has_any)
        buf_u8(&x->call->out, '}');
}

static void put_table(const struct capacity *x, const struct table_capacity *used)
{
    struct buf *out = &x->call->out;
    uint64_t total = used->own;
    for (size_t i = 0; i < used->table->items->indexes_count; i++)
        total += used->indexes[i];
    buf_put_str(out, "{\"TableName\":");
    json_put_string(out, used->table->items->name);
    put_units(x, total);
    if (x->detail == CAPACITY_INDEXES) {
        put_part(x, bytes_str("Table"), used->own);
        put_indexes(x, used, false);
        put_indexes(x, used, true);
    }
    buf_u8(out, '}');
}

void capacity_put(const struct capacity *x, bool as_list)
{
    struct buf *out = &x->call->out;
    if (x->tables == NULL)
        return;
    put_name(out, "ConsumedCapacity");
    if (!as_list) {
        put_table(x, x->tables);
        return;
    }
    buf_u8(out, '[');
    for (const struct table_capacity *used = x->tables; used; used = used->next) {
        put_separator(out);
        put_table(x, used);
    }
    buf_u8(out, ']');
}

/* --- Item collections ------------------------------------------------------------------------- */

static bool has_collections(const struct item_step *s)
{
    const struct item_table *t = s->table->items;
    return item_step_writes(s) && t->indexes_count && !t->indexes[0].is_global;
}

/* The estimate warns of DynamoDB's limit of 10 GB for a collection. There is no such limit here, so
 * it is always the lowest one. */
static const struct json *collection_metrics(const struct item_step *s, struct arena *a)
{
    struct item_key_schema hash = *item_table_key(s->table->items);
    struct buf text = buf_in(a);
    hash.count = 1;
    struct item_value key = item_keep_keys(&s->action.item, &hash, NULL, NULL, 0, a);
    buf_put_str(&text, "{\"ItemCollectionKey\":");
    item_put(&text, &key);
    buf_put_str(&text, ",\"SizeEstimateRangeGB\":[0.0,1.0]}");
    return json_of_raw(a, buf_bytes(&text));
}

static bool repeats_collection(const struct item_step *steps, size_t index)
{
    for (size_t i = 0; i < index; i++)
        if (steps[i].table == steps[index].table && has_collections(&steps[i]) &&
            bytes_equal(steps[i].action.key[0], steps[index].action.key[0]))
            return true;
    return false;
}

void collection_metrics_put(struct call *c, const struct item_step *steps, size_t count,
                            bool by_table)
{
    struct arena *a = &c->arena;
    if (!bytes_equal_str(json_get_text(c->parameters, "ReturnItemCollectionMetrics"), "SIZE"))
        return;
    struct json *tables = json_new(a, JSON_MAP);
    for (size_t i = 0; i < count; i++) {
        if (!has_collections(&steps[i]) || repeats_collection(steps, i))
            continue;
        const char *name = arena_cstr(a, steps[i].table->items->name);
        struct json *list = json_new(a, JSON_LIST);
        json_each(e, json_get(tables, name)) json_append(a, list, e);
        json_append(a, list, collection_metrics(&steps[i], a));
        json_set(a, tables, name, list);
    }
    if (tables->count == 0)
        return;
    put_name(&c->out, "ItemCollectionMetrics");
    json_put_canonical(&c->out, by_table ? tables : tables->first->first);
}
