/* Query and Scan. A page of the API is made of as many pages of a SELECT as it takes to evaluate
 * Limit items or 1 MB. The filter and the projection apply to the items that were counted. */
#include "server/dynamodb/items.h"

#include "cql/base/order.h"
#include "cql/item/search.h"
#include "server/dynamodb/keyspace.h"
#include "server/execute/own_statements.h"

enum {
    KEY_VALUES_MAX = 2 * ITEM_KEY_HALF_MAX + 2,
    /* Replicas read by rows, in chunks of 512 KiB, and what is left of a chunk was read in vain.
     * So the first page ends within one, and shows how many items the next one should have. */
    FIRST_PAGE_ROWS = 256,
    FIRST_PAGE_BYTES = 448 << 10,
    PAGE_ROWS_MAX = 20000,
    PAGE_BYTES_MIN = 16 << 10,
    PAGE_BYTES_MAX = 4 << 20,
    RESPONSE_BYTES_MAX = 16 << 20,
    /* A page ends early after this time, as many items of an index may be read in vain. */
    PAGE_US_MAX = 5 * 1000 * 1000,
};

struct search {
    const struct table *table;
    const struct item_index *index;    /* NULL: the table is read */
    const struct item_key_schema *key; /* of what is read */
    struct item_search asked;
    enum { SELECT_ALL, SELECT_PROJECTED, SELECT_SPECIFIC, SELECT_COUNT } select;
    bool is_consistent;
    int64_t limit;
    struct buf text; /* of the SELECT */
    struct bytes values[KEY_VALUES_MAX];
    uint16_t values_count;
    /* ExclusiveStartKey, in the order of the columns of the table or view. */
    struct bytes start[KEY_VALUES_MAX];
    bool has_start;

    struct bytes paging_state;
    uint64_t rows_wanted; /* of the next page */
    int64_t count, scanned_count;
    size_t scanned_bytes, text_bytes;
    bool is_full;
    struct bytes last_key; /* of the last item that was evaluated, as text */
    struct arena *scratch;
};

/* --- Parameters ------------------------------------------------------------------------------- */

static err_t read_select(struct call *c, struct search *s)
{
    static const char *const names[] = {"ALL_ATTRIBUTES", "ALL_PROJECTED_ATTRIBUTES",
                                        "SPECIFIC_ATTRIBUTES", "COUNT"};
    struct bytes given = json_get_text(c->parameters, "Select");
    bool has_index = json_get(c->parameters, "IndexName") != NULL;
    s->select = s->asked.projection ? SELECT_SPECIFIC : has_index ? SELECT_PROJECTED : SELECT_ALL;
    for (size_t i = 0; i <= SELECT_COUNT; i++)
        if (bytes_equal_str(given, names[i]))
            s->select = i;
    if (s->select == SELECT_SPECIFIC && s->asked.projection == NULL)
        return call_invalid(c, "Must specify the AttributesToGet or ProjectionExpression when "
                               "choosing to get SPECIFIC_ATTRIBUTES");
    if (s->select != SELECT_SPECIFIC && s->asked.projection)
        return call_invalid(c, "Cannot specify the %s when choosing to get %s",
                            json_get(c->parameters, "AttributesToGet") ? "AttributesToGet"
                                                                       : "ProjectionExpression",
                            s->select == SELECT_COUNT ? "only the Count" : names[s->select]);
    if (s->select == SELECT_PROJECTED && !has_index)
        return call_invalid(
            c, "ALL_PROJECTED_ATTRIBUTES can be used only when Querying using an IndexName");
    return OK;
}

static bool is_projected(const struct search *s, struct bytes name)
{
    bool found = item_key_place(s->key, name) >= 0 ||
                 item_key_place(item_table_key(s->table->items), name) >= 0;
    for (size_t i = 0; i < s->index->included_count; i++)
        found |= bytes_equal(s->index->included[i], name);
    return found;
}

/* Only a local index can return attributes that it does not project. */
static err_t check_global_index(struct call *c, const struct search *s)
{
    const struct bytes *names;
    struct buf missing = buf_in(&c->arena);
    if (s->is_consistent)
        return call_invalid(c, "Consistent reads are not supported on global secondary indexes");
    if (s->index->projection == ITEM_PROJECT_ALL)
        return OK;
    if (s->select == SELECT_ALL)
        return call_invalid(c,
                            ITEM_WERE_INVALID
                            "Select type ALL_ATTRIBUTES is not supported for global "
                            "secondary index %.*s because its projection type is "
                            "not ALL",
                            BYTES_FMT(s->key->index));
    size_t count =
        s->asked.projection ? item_projection_names(s->asked.projection, &c->arena, &names) : 0;
    for (size_t i = 0; i < count; i++)
        if (!is_projected(s, names[i]))
            buf_printf(&missing, "%s%.*s", missing.n ? ", " : "", BYTES_FMT(names[i]));
    if (missing.n)
        return call_invalid(c,
                            ITEM_WERE_INVALID "Global secondary index %.*s does not project [%.*s]",
                            BYTES_FMT(s->key->index), BYTES_FMT(buf_bytes(&missing)));
    return OK;
}

static err_t find_source(struct call *c, struct search *s)
{
    struct bytes name = json_get_text(c->parameters, "IndexName");
    TRY(call_find_table(c, json_get_text(c->parameters, "TableName"), &s->table));
    s->key = item_table_key(s->table->items);
    if (bytes_is_null(name))
        return OK;
    s->index = item_table_index(s->table->items, name);
    if (s->index == NULL)
        return call_invalid(c, "The table does not have the specified index: %.*s",
                            BYTES_FMT(name));
    s->key = s->index->key;
    return s->index->is_global ? check_global_index(c, s) : OK;
}

/* A view's key is that of its index, followed by the rest of the table's. */
static err_t take_start_key(struct call *c, struct search *s, const struct item_value *key)
{
    const struct item_key_schema *own = item_table_key(s->table->items);
    struct bytes values[2];
    size_t count = s->index ? s->key->count : 0;
    TRY(item_start_key_values(own, s->index ? s->key : NULL, key, &c->arena, values, s->start,
                              &c->fail));
    for (size_t i = 0; i < own->count; i++)
        if (s->index == NULL || item_key_place(s->key, own->attributes[i].name) < 0)
            s->start[count++] = values[i];
    return OK;
}

static err_t begin(struct call *c, enum item_search_kind kind)
{
    struct search *s = c->state = arena_new(&c->arena, struct search);
    const struct json *start = json_get(c->parameters, "ExclusiveStartKey");
    struct item_value key;
    s->is_consistent = json_get_truth(c->parameters, "ConsistentRead", false);
    s->limit = json_get_integer(c->parameters, "Limit", INT64_MAX);
    s->scratch = arena_child(&c->arena);
    s->has_start = start != NULL;
    if (start)
        TRY(item_read(start, &c->arena, &key, &c->fail));
    TRY(item_search_read(kind, c->parameters, &c->arena, &s->asked, &c->fail));
    TRY(call_count_error(c, read_select(c, s)));
    TRY(find_source(c, s));
    s->rows_wanted = FIRST_PAGE_ROWS;
    s->text = buf_in(&c->arena);
    buf_put_str(&s->text, "SELECT item, size FROM " DYNAMODB_KEYSPACE ".");
    buf_put_quoted(&s->text, '"', s->index ? s->index->view : s->table->name);
    return start ? take_start_key(c, s, &key) : OK;
}

/* --- Pages ------------------------------------------------------------------------------------ */

static void put_item(struct call *c, const struct item_value *item, struct bytes text)
{
    struct search *s = c->state;
    s->count++;
    if (s->select == SELECT_COUNT)
        return;
    put_separator(&c->out);
    if (item)
        item_put(&c->out, item);
    else
        buf_put_bytes(&c->out, text);
}

static err_t evaluate(struct call *c, struct stored_item stored)
{
    struct search *s = c->state;
    bool is_partial = s->index && s->index->projection != ITEM_PROJECT_ALL;
    struct item_value whole;
    s->scanned_count++;
    s->text_bytes += stored.text.n;
    if (!is_partial && s->asked.filter == NULL && s->asked.projection == NULL) {
        s->scanned_bytes += stored.size;
        put_item(c, NULL, stored.text);
        return OK;
    }
    arena_reset(s->scratch);
    TRY(item_load(stored.text, s->scratch, &whole));
    struct item_value part =
        is_partial ? item_index_project(s->table->items, s->index, &whole, s->scratch) : whole;
    const struct item_value *seen = is_partial && s->index->is_global ? &part : &whole;
    s->scanned_bytes += is_partial ? item_size(&part) : stored.size;
    if (s->asked.filter && !item_matches(s->asked.filter, seen, s->scratch))
        return OK;
    if (s->asked.projection)
        part = item_project(s->asked.projection, seen, s->scratch);
    bool is_whole = s->select == SELECT_ALL || (s->select == SELECT_PROJECTED && !is_partial);
    put_item(c, is_whole ? NULL : &part, stored.text);
    return OK;
}

static err_t keep_last_key(struct call *c, struct bytes text)
{
    struct search *s = c->state;
    struct item_value item;
    struct buf key = buf_in(&c->arena);
    arena_reset(s->scratch);
    TRY(item_load(text, s->scratch, &item));
    item = item_keep_keys(&item, item_table_key(s->table->items), s->index ? s->key : NULL, NULL, 0,
                          s->scratch);
    item_put(&key, &item);
    s->last_key = buf_bytes(&key);
    return OK;
}

/* A page without an item has ended among deleted ones. Behind a partition, any sort key will do,
 * because none of its items was returned. */
static err_t keep_passed_key(struct call *c)
{
    struct search *s = c->state;
    struct bytes values[2];
    struct buf key = buf_in(&c->arena);
    TRY(select_state_key(s->table, s->paging_state, &c->arena, values));
    buf_u8(&key, '{');
    for (size_t i = 0; i < s->key->count; i++) {
        enum item_type type = s->key->attributes[i].type;
        struct item_value v = {.type = (uint8_t)type, .bytes = bytes_str("0")};
        if (!bytes_is_null(values[i]) && !item_of_column_value(type, values[i], &c->arena, &v))
            return ERR_CORRUPT;
        put_member(&key, s->key->attributes[i].name);
        item_value_put(&key, &v);
    }
    buf_u8(&key, '}');
    s->last_key = buf_bytes(&key);
    s->is_full = true;
    return OK;
}

/* Expects the next items to be as large as those of the last page. */
static void guess_rows(struct search *s, uint32_t last_rows, size_t last_bytes)
{
    if (s->is_full || last_bytes == 0)
        return;
    uint64_t rows = (ITEM_PAGE_BYTES_MAX - s->scanned_bytes) * last_rows / last_bytes;
    s->rows_wanted = min_u64(rows + rows / 32 + 2, PAGE_ROWS_MAX);
}

static err_t take_page(struct call *c, const struct request *r, const struct request_result *answer)
{
    struct search *s = c->state;
    struct cur rows = cur_of(answer->rows);
    struct bytes last = BYTES_NULL;
    size_t bytes_before = s->scanned_bytes;
    if (answer->kind == ANSWER_ERROR)
        return call_fail_as(c, r);
    for (uint32_t i = 0; i < answer->rows_count && !s->is_full; i++) {
        struct stored_item item = stored_item_read(&rows);
        if (item.text.n == 0)
            continue;
        TRY(evaluate(c, item));
        last = item.text;
        s->is_full = s->scanned_count == s->limit || s->scanned_bytes >= ITEM_PAGE_BYTES_MAX ||
                     c->out.n >= RESPONSE_BYTES_MAX;
    }
    guess_rows(s, answer->rows_count, s->scanned_bytes - bytes_before);
    s->paging_state = arena_dup(&c->arena, answer->paging_state);
    bool has_more = !bytes_is_null(s->paging_state);
    if (has_more && answer->rows_count == 0 && s->index == NULL)
        return keep_passed_key(c);
    s->is_full |= has_more && last.n && c->host->now.wall.us - c->began.us > PAGE_US_MAX;
    return s->is_full ? keep_last_key(c, last) : OK;
}

static err_t respond(struct call *c)
{
    struct search *s = c->state;
    struct capacity capacity = capacity_begin(c);
    if (s->select != SELECT_COUNT)
        buf_u8(&c->out, ']');
    put_separator(&c->out);
    buf_printf(&c->out, "\"Count\":%lld,\"ScannedCount\":%lld", (long long)s->count,
               (long long)s->scanned_count);
    if (s->is_full) {
        put_name(&c->out, "LastEvaluatedKey");
        buf_put_bytes(&c->out, s->last_key);
    }
    capacity_read(&capacity, s->table, s->index, s->scanned_bytes,
                  s->is_consistent ? PRICE_PLAIN : PRICE_EVENTUAL);
    capacity_put(&capacity, false);
    buf_u8(&c->out, '}');
    return OK;
}

/* The text of an item differs from its size, by a factor that only the first page shows. */
static uint32_t wanted_page_bytes(const struct search *s)
{
    if (s->scanned_bytes == 0)
        return FIRST_PAGE_BYTES;
    uint64_t bytes = (ITEM_PAGE_BYTES_MAX - s->scanned_bytes) * s->text_bytes / s->scanned_bytes;
    return (uint32_t)min_u64(bytes + PAGE_BYTES_MIN, PAGE_BYTES_MAX);
}

/* Returns copies of the names that an index projects, or NULL if whole items are needed. */
static const struct attribute_names *attributes_needed(const struct search *s, struct arena *a)
{
    const struct item_key_schema *own = item_table_key(s->table->items);
    const struct item_index *x = s->index;
    if (x == NULL || x->projection == ITEM_PROJECT_ALL ||
        (!x->is_global && (s->select == SELECT_ALL || s->asked.filter || s->asked.projection)))
        return NULL;
    struct bytes *names =
        arena_array(a, struct bytes, own->count + s->key->count + x->included_count);
    struct attribute_names *all = arena_new(a, struct attribute_names);
    all->names = names;
    for (size_t i = 0; i < own->count; i++)
        names[all->count++] = arena_dup(a, own->attributes[i].name);
    for (size_t i = 0; i < s->key->count; i++)
        names[all->count++] = arena_dup(a, s->key->attributes[i].name);
    for (size_t i = 0; i < x->included_count; i++)
        names[all->count++] = arena_dup(a, x->included[i]);
    return all;
}

static err_t after_page(struct call *c);

static err_t read_page(struct call *c)
{
    struct search *s = c->state;
    struct query_params p = query_params_of(s->is_consistent ? CL_QUORUM : keyspace_read_level(c));
    struct statement *statement;
    if (schema_table_by_id(c->host->schema, &s->table->id) == NULL)
        return call_fail(c, API_NOT_FOUND, "Requested resource not found");
    TRY(own_statement(c->host, buf_bytes(&s->text), &statement, &c->fail));
    p.values = s->values;
    p.values_count = s->values_count;
    p.page_size = (int32_t)min_u64((uint64_t)(s->limit - s->scanned_count), s->rows_wanted);
    p.paging_state = bytes_is_null(s->paging_state) && s->has_start
                         ? select_state_after(statement->table, s->start, &c->arena)
                         : s->paging_state;
    struct request *r = call_request(c, 0);
    r->page_bytes = wanted_page_bytes(s);
    r->attributes = attributes_needed(s, &r->arena);
    r->page_may_be_empty = s->index == NULL;
    c->then = after_page;
    call_select(r, statement, &p);
    return OK;
}

static err_t after_page(struct call *c)
{
    struct search *s = c->state;
    return s->is_full || bytes_is_null(s->paging_state) ? respond(c) : read_page(c);
}

static err_t read_pages(struct call *c)
{
    struct search *s = c->state;
    buf_put_str(&c->out, s->select == SELECT_COUNT ? "{" : "{\"Items\":[");
    c->take = take_page;
    return read_page(c);
}

/* --- Query ------------------------------------------------------------------------------------ */

static const char *column_name(const struct search *s, size_t place)
{
    return items_key_column(s->table->items, s->key, place);
}

static void restrict_to(struct search *s, const char *column, const char *op, struct bytes value)
{
    buf_put_str(&s->text, s->values_count ? " AND " : " WHERE ");
    buf_put_str(&s->text, column);
    buf_put_str(&s->text, op);
    s->values[s->values_count++] = value;
}

static int compare_start(const struct search *s, size_t place, struct bytes value)
{
    return type_compare(type_native(item_column_type(s->key->attributes[place].type)),
                        s->start[place], value);
}

static err_t check_start_in_range(struct call *c, const struct search *s,
                                  const struct item_key_range *range)
{
    const struct item_bound *lower = &range->lower, *upper = &range->upper;
    size_t next = range->equal_count;
    bool has_partition = true, has_rest = true;
    for (size_t i = 0; i < next; i++)
        *(i < s->key->hash_count ? &has_partition : &has_rest) &=
            compare_start(s, i, range->equal[i]) == 0;
    has_rest &=
        lower->value.p == NULL || compare_start(s, next, lower->value) > -lower->is_inclusive;
    has_rest &=
        upper->value.p == NULL || compare_start(s, next, upper->value) < upper->is_inclusive;
    if (!has_rest)
        return call_invalid(c, "The provided starting key does not match the range key predicate");
    if (!has_partition)
        return call_invalid(c, "The provided starting key is outside query boundaries based on "
                               "provided conditions");
    return OK;
}

err_t serve_query(struct call *c)
{
    struct item_key_range range;
    TRY(begin(c, ITEM_QUERY));
    struct search *s = c->state;
    TRY(item_search_range(&s->asked, s->key, &c->arena, &range, &c->fail));
    if (s->has_start)
        TRY(check_start_in_range(c, s, &range));
    for (size_t i = 0; i < range.equal_count; i++)
        restrict_to(s, column_name(s, i), " = ?", range.equal[i]);
    if (range.lower.value.p)
        restrict_to(s, column_name(s, range.equal_count),
                    range.lower.is_inclusive ? " >= ?" : " > ?", range.lower.value);
    if (range.upper.value.p)
        restrict_to(s, column_name(s, range.equal_count),
                    range.upper.is_inclusive ? " <= ?" : " < ?", range.upper.value);
    if (!json_get_truth(c->parameters, "ScanIndexForward", true) &&
        s->key->count > s->key->hash_count)
        buf_printf(&s->text, " ORDER BY %s DESC", column_name(s, s->key->hash_count));
    return read_pages(c);
}

/* --- Scan ------------------------------------------------------------------------------------- */

static err_t check_segments(struct call *c, int64_t segment, int64_t total)
{
    if (segment >= 0 && total < 0)
        return call_invalid(c, "The TotalSegments parameter is required but was not present in the "
                               "request when Segment parameter is present");
    if (segment < 0 && total >= 0)
        return call_invalid(c, "The Segment parameter is required but was not present in the "
                               "request when parameter TotalSegments is present");
    if (total >= 0 && segment >= total)
        return call_invalid(c,
                            "The Segment parameter is zero-based and must be less than parameter "
                            "TotalSegments");
    return OK;
}

/* A segment is an equal slice of the ring. */
static err_t restrict_to_segment(struct call *c, struct search *s, int64_t segment, int64_t total)
{
    uint64_t width = UINT64_MAX / (uint64_t)total, from = 1ull << 63;
    int64_t first = (int64_t)(from + width * (uint64_t)segment),
            last = segment + 1 == total ? INT64_MAX : (int64_t)((uint64_t)first + width - 1);
    struct buf token = buf_in(&c->arena), key = buf_in(&c->arena);
    for (size_t i = 0; i < s->key->hash_count; i++)
        buf_printf(&token, "%s%s", i ? ", " : "token(", column_name(s, i));
    const char *column = arena_cstr(&c->arena, buf_bytes(&token));
    restrict_to(s, column, ") >= ?", value_of_i64(&c->arena, first));
    restrict_to(s, column, ") <= ?", value_of_i64(&c->arena, last));
    if (!s->has_start)
        return OK;
    pk_encode(&key, s->start, s->key->hash_count);
    int64_t start = token_of_key(buf_bytes(&key)).value;
    if (start < first || start > last)
        return call_invalid(c,
                            "The provided starting key is invalid: Invalid ExclusiveStartKey. "
                            "Please use ExclusiveStartKey with correct Segment. TotalSegments: "
                            "%lld Segment: %lld",
                            (long long)total, (long long)segment);
    return OK;
}

err_t serve_scan(struct call *c)
{
    int64_t segment = json_get_integer(c->parameters, "Segment", -1),
            total = json_get_integer(c->parameters, "TotalSegments", -1);
    TRY(check_segments(c, segment, total));
    TRY(begin(c, ITEM_SCAN));
    if (total > 1)
        TRY(restrict_to_segment(c, c->state, segment, total));
    return read_pages(c);
}
