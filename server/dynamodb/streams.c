/* ListStreams, DescribeStream and GetShardIterator. See streams.h. */
#include "server/dynamodb/streams.h"

#include "cql/base/order.h"
#include "cql/schema/cdc.h"
#include "cql/types/number.h"

#include <stdlib.h>

enum { US_DIGITS = 16, REST_DIGITS = 19, ROW_DIGITS = 5, LIST_LIMIT = 100 };

/* --- Positions -------------------------------------------------------------------------------- */

int stream_position_compare(struct stream_position a, struct stream_position b)
{
    return a.us != b.us       ? (a.us > b.us) - (a.us < b.us)
           : a.rest != b.rest ? order_unsigned(a.rest, b.rest)
                              : order_unsigned(a.row, b.row);
}

struct bytes stream_position_text(struct stream_position p, struct arena *a)
{
    return arena_printf(a, "%0*lld%0*llu%0*u", US_DIGITS, (long long)p.us, REST_DIGITS,
                        (unsigned long long)p.rest, ROW_DIGITS, p.row);
}

static uint64_t take_digits(struct cur *c, size_t count)
{
    uint64_t value = 0;
    for (size_t i = 0; i < count; i++) {
        uint8_t digit = cur_u8(c) - '0';
        c->bad |= digit > 9;
        value = 10 * value + digit;
    }
    return value;
}

static bool take_position(struct cur *c, struct stream_position *out)
{
    out->us = (int64_t)take_digits(c, US_DIGITS);
    out->rest = take_digits(c, REST_DIGITS);
    out->row = (uint32_t)take_digits(c, ROW_DIGITS);
    return cur_ok(c) && cur_at_end(c);
}

/* --- Streams ---------------------------------------------------------------------------------- */

/* Appends a struct table_stream for each stream that is not gone, if t is a table of items with a
 * log, or a kept log. If `name` is not null, the table must have that name. */
static void add_streams(struct call *c, const struct table *t, struct bytes name, struct buf *list)
{
    int64_t now_us = view_sure_time(c->host->coord.view, c->host->now.wall).us;
    struct table_stream s = {.log = t, .items = t->dropped_items};
    if (t->kind == TABLE_KIND_ITEMS)
        s = (struct table_stream){.table = t, .log = cdc_log_of(c->schema, t), .items = t->items};
    if (s.log == NULL || s.items == NULL || (name.p && !bytes_equal(name, s.items->name)))
        return;
    for (size_t i = 0; i < s.items->streams.count; i++) {
        s.is = &s.items->streams.all[i];
        if (!item_stream_is_gone(s.is, now_us))
            buf_put(list, &s, sizeof s);
    }
}

/* Returns the streams of all tables, or of those that have or had this name. */
static struct table_stream *all_streams(struct call *c, struct bytes name, size_t *count_out)
{
    const struct keyspace *ks = schema_keyspace(c->schema, bytes_str(DYNAMODB_KEYSPACE));
    struct buf list = buf_in(&c->arena);
    const struct table *t;
    for (size_t i = 0; ks && (t = schema_next_table(c->schema, ks, &i));)
        add_streams(c, t, name, &list);
    *count_out = list.n / sizeof(struct table_stream);
    return (void *)list.p;
}

/* By a wrong clock, records would seem to have expired, and streams would begin or end amiss. */
err_t stream_check_clock(struct call *c)
{
    return !c->host->coord.view->changes.time_is_unsure
               ? OK
               : call_fail(c, API_UNAVAILABLE,
                           "This node reads, enables and disables no stream until a majority "
                           "agrees with its clock");
}

err_t stream_begin(struct call *c, const struct table *t, struct json *definition,
                   struct bytes view_type)
{
    struct bytes name = t ? t->items->name : json_get_text(definition, "TableName");
    int64_t now_ms = c->host->now.wall.us / 1000;
    size_t count;
    /* The label must be new and the greatest, although another clock has made the last one. */
    for (const struct table_stream *s = all_streams(c, name, &count); count--; s++) {
        int64_t created_ms = item_stream_created_ms(s->is);
        if (created_ms >= now_ms && created_ms < now_ms + NODES_APART_S * 1000)
            now_ms = created_ms + 1;
    }
    bool has_log = t && cdc_log_of(c->schema, t);
    if (item_stream_begin(definition, has_log ? t->items->streams : (struct item_streams){0},
                          view_type, now_ms, &c->arena))
        return OK;
    return call_fail(c, API_LIMIT_EXCEEDED,
                     "Subscriber limit exceeded: A table can have at most %d streams in 24 hours",
                     ITEM_STREAMS_MAX);
}

int64_t stream_oldest_us(const struct call *c, const struct table_stream *s)
{
    int64_t kept_us = c->host->now.wall.us - (int64_t)ITEM_STREAM_RETENTION_S * 1000000;
    return s->is->begins_us > kept_us ? s->is->begins_us : kept_us;
}

static struct bytes stream_arn(struct call *c, const struct table_stream *s)
{
    return call_arn(c, s->items, "stream", s->is->label);
}

struct stream_name {
    struct bytes table, label;
};

static err_t read_arn(struct call *c, struct bytes arn, struct stream_name *out)
{
    static const char mark[] = "/stream/";
    struct bytes path = arn_table_name(arn);
    const uint8_t *at = memmem(path.p, path.n, mark, strlen(mark));
    if (path.n == arn.n || at == NULL)
        return call_invalid(c, "Invalid StreamArn");
    out->table = bytes_of(path.p, (size_t)(at - path.p));
    out->label = bytes_skip(path, out->table.n + strlen(mark));
    return OK;
}

static bool find_label(const struct table_stream *all, size_t count, struct bytes label,
                       struct table_stream *out)
{
    for (size_t i = 0; i < count; i++)
        if (bytes_equal(all[i].is->label, label)) {
            *out = all[i];
            return true;
        }
    return false;
}

/* Only the stream of a dropped table takes a look at all tables. */
static err_t find_stream(struct call *c, struct bytes arn, struct table_stream *out)
{
    struct stream_name name = {0};
    struct buf own = buf_in(&c->arena);
    size_t count;
    TRY(read_arn(c, arn, &name));
    const struct table *t = call_table_in(c, c->schema, name.table);
    if (t)
        add_streams(c, t, name.table, &own);
    if (find_label((void *)own.p, own.n / sizeof *out, name.label, out))
        return OK;
    const struct table_stream *all = all_streams(c, name.table, &count);
    if (find_label(all, count, name.label, out))
        return OK;
    return call_fail(c, API_NOT_FOUND, "Requested resource not found: Stream: %.*s not found",
                     BYTES_FMT(arn));
}

static struct bytes shard_id(struct call *c, const struct table_stream *s, uint32_t shard)
{
    return arena_printf(&c->arena, "shardId-%020lld-%08x", (long long)(s->is->begins_us / 1000),
                        shard);
}

static void set_bytes(struct call *c, struct json *map, const char *name, struct bytes text)
{
    json_set(&c->arena, map, name, json_of_text(&c->arena, text));
}

static struct json *stream_summary(struct call *c, const struct table_stream *s)
{
    struct json *out = json_new(&c->arena, JSON_MAP);
    set_bytes(c, out, "StreamArn", stream_arn(c, s));
    set_bytes(c, out, "StreamLabel", s->is->label);
    set_bytes(c, out, "TableName", s->items->name);
    return out;
}

/* Streams come in the order of their tables' names, and the newest of a name first. */
static int compare_to_name(const struct table_stream *s, struct stream_name name)
{
    int order = bytes_compare(s->items->name, name.table);
    return order ? order : bytes_compare(name.label, s->is->label);
}

static int compare_streams(const void *a, const void *b)
{
    const struct table_stream *s = b;
    return compare_to_name(a, (struct stream_name){s->items->name, s->is->label});
}

err_t serve_list_streams(struct call *c)
{
    struct bytes only = json_get_text(c->parameters, "TableName"),
                 after_arn = json_get_text(c->parameters, "ExclusiveStartStreamArn");
    uint64_t limit =
        min_u64((uint64_t)json_get_integer(c->parameters, "Limit", LIST_LIMIT), LIST_LIMIT);
    struct json *out = json_new(&c->arena, JSON_MAP), *list = json_new(&c->arena, JSON_LIST);
    struct stream_name after = {0};
    const struct table *unused;
    size_t count;
    struct table_stream *all = all_streams(c, only.p ? arn_table_name(only) : only, &count);
    if (only.p && count == 0)
        TRY(call_find_named_table(c, &unused));
    if (after_arn.p)
        TRY(read_arn(c, after_arn, &after));
    if (count > 1)
        qsort(all, count, sizeof *all, compare_streams);
    for (size_t i = 0; i < count; i++) {
        if (after_arn.p && compare_to_name(&all[i], after) <= 0)
            continue;
        if (list->count == limit) {
            json_set(&c->arena, out, "LastEvaluatedStreamArn", json_get(list->last, "StreamArn"));
            break;
        }
        json_append(&c->arena, list, stream_summary(c, &all[i]));
    }
    json_set(&c->arena, out, "Streams", list);
    json_put_canonical(&c->out, out);
    return OK;
}

static const struct json *shard_description(struct call *c, const struct table_stream *s,
                                            struct bytes id)
{
    struct arena *a = &c->arena;
    struct json *shard = json_new(a, JSON_MAP), *range = json_new(a, JSON_MAP);
    set_bytes(c, range, "StartingSequenceNumber",
              stream_position_text((struct stream_position){.us = s->is->begins_us}, a));
    if (s->is->ends_us != INT64_MAX)
        set_bytes(c, range, "EndingSequenceNumber",
                  stream_position_text(
                      (struct stream_position){.us = s->is->ends_us + NODES_APART_S * 1000000}, a));
    set_bytes(c, shard, "ShardId", id);
    json_set(a, shard, "SequenceNumberRange", range);
    return shard;
}

err_t serve_describe_stream(struct call *c)
{
    struct arena *a = &c->arena;
    struct bytes after = json_get_text(c->parameters, "ExclusiveStartShardId");
    int64_t limit = json_get_integer(c->parameters, "Limit", STREAM_SHARDS);
    struct table_stream s;
    TRY(find_stream(c, json_get_text(c->parameters, "StreamArn"), &s));
    struct json *out = stream_summary(c, &s), *shards = json_new(a, JSON_LIST);
    /* The only filter asks for the children of a shard, and none has any. */
    uint32_t count = json_get(c->parameters, "ShardFilter") ? 0 : STREAM_SHARDS;
    for (uint32_t i = 0; i < count; i++) {
        struct bytes id = shard_id(c, &s, i);
        if (bytes_compare(id, after) <= 0)
            continue;
        if (shards->count == limit) {
            json_set(a, out, "LastEvaluatedShardId", json_get(shards->last, "ShardId"));
            break;
        }
        json_append(a, shards, shard_description(c, &s, id));
    }
    int64_t created_ms = item_stream_created_ms(s.is);
    json_set(a, out, "Shards", shards);
    json_set(a, out, "KeySchema", json_get(s.items->json, "KeySchema"));
    json_set(a, out, "CreationRequestDateTime", json_of_integer(a, created_ms / 1000));
    set_bytes(c, out, "StreamViewType", s.is->view_type);
    set_bytes(c, out, "StreamStatus",
              bytes_str(s.is->ends_us == INT64_MAX ? "ENABLED" : "DISABLED"));
    return call_respond_with(c, "StreamDescription", out);
}

/* --- Seals ------------------------------------------------------------------------------------ */

bool stream_can_seal(const struct call *c, const struct table_stream *s)
{
    const struct table *t = s->table ? schema_table_by_id(c->host->schema, &s->table->id) : NULL;
    return t && t->items->revision == s->items->revision;
}

void stream_seal(struct call *c, const struct shard_iterator *it, int64_t until_us)
{
    execute_seal(call_request(c, 0),
                 &(struct seal_request){stream_shard_first(it->shard), stream_shard_last(it->shard),
                                        it->stream.table->id, until_us});
}

err_t stream_seal_take(struct call *c, const struct request *r, const struct request_result *answer,
                       struct seal *out)
{
    *out = (struct seal){0};
    if (answer->kind == ANSWER_ERROR && r->fail.err == ERR_INVALID) /* the table was just dropped */
        return OK;
    return answer->kind == ANSWER_ERROR ? call_fail_as(c, r) : seal_get(answer->rows, out);
}

/* --- Iterators -------------------------------------------------------------------------------- */

struct bytes shard_iterator_text(struct call *c, const struct shard_iterator *it)
{
    struct bytes arn = stream_arn(c, &it->stream),
                 position = stream_position_text(it->next, &c->arena);
    return arena_printf(&c->arena, "%.*s|%02u|%.*s", BYTES_FMT(arn), it->shard,
                        BYTES_FMT(position));
}

static err_t check_kept(struct call *c, const struct shard_iterator *it)
{
    int64_t oldest_us = stream_oldest_us(c, &it->stream);
    if (it->next.us == 0 || it->next.us >= oldest_us || oldest_us == it->stream.is->begins_us)
        return OK;
    return call_fail(c, API_TRIMMED,
                     "The operation attempted to read past the oldest stream record in a shard");
}

err_t shard_iterator_read(struct call *c, struct bytes text, struct shard_iterator *out)
{
    size_t tail_bytes = strlen("|00|") + US_DIGITS + REST_DIGITS + ROW_DIGITS;
    struct bytes arn = bytes_of(text.p, text.n > tail_bytes ? text.n - tail_bytes : 0);
    struct cur tail = cur_of(bytes_skip(text, arn.n));
    tail.bad = cur_u8(&tail) != '|';
    out->shard = (uint32_t)take_digits(&tail, 2);
    if (cur_u8(&tail) != '|' || !take_position(&tail, &out->next) || out->shard >= STREAM_SHARDS)
        return call_invalid(c, "Invalid ShardIterator");
    TRY(find_stream(c, arn, &out->stream));
    TRY(stream_check_clock(c));
    return check_kept(c, out);
}

static err_t read_timestamp(struct call *c, const struct json *given, struct shard_iterator *it)
{
    double seconds;
    if (!java_parse_double(given->text, &seconds) ||
        seconds > (double)(wall_s(c->host->now.wall) + 1))
        return call_invalid(c, "Timestamp must not be in the future");
    it->next.us = seconds * 1e6 > (double)stream_oldest_us(c, &it->stream)
                      ? (int64_t)(seconds * 1e3) * 1000
                      : 0;
    return OK;
}

static err_t read_start(struct call *c, struct shard_iterator *it)
{
    struct bytes type = json_get_text(c->parameters, "ShardIteratorType"),
                 number = json_get_text(c->parameters, "SequenceNumber");
    const struct json *timestamp = json_get(c->parameters, "Timestamp");
    bool is_after = bytes_equal_str(type, "AFTER_SEQUENCE_NUMBER"),
         has_number = is_after || bytes_equal_str(type, "AT_SEQUENCE_NUMBER");
    if (bytes_equal_str(type, "AT_TIMESTAMP") != (timestamp != NULL))
        return call_invalid(
            c, "Must specify Timestamp if and only if ShardIteratorType is AT_TIMESTAMP");
    if (has_number == bytes_is_null(number))
        return call_invalid(c,
                            "Must either specify (1) AT_SEQUENCE_NUMBER or AFTER_SEQUENCE_NUMBER "
                            "and SequenceNumber or (2) TRIM_HORIZON or LATEST and no "
                            "SequenceNumber. Request specified %.*s and %s SequenceNumber.",
                            BYTES_FMT(type), has_number ? "no" : "also a");
    if (timestamp)
        return read_timestamp(c, timestamp, it);
    if (!has_number) {
        int64_t latest_us = it->stream.table ? c->host->now.wall.us : ITEM_STREAM_US_MAX;
        it->next.us = bytes_equal_str(type, "LATEST") ? latest_us : 0;
        return OK;
    }
    struct cur digits = cur_of(number);
    if (!take_position(&digits, &it->next) || it->next.row > INT16_MAX)
        return call_invalid(c, "Invalid SequenceNumber");
    it->next.row += is_after;
    return check_kept(c, it);
}

static err_t respond_with_iterator(struct call *c)
{
    return call_respond_with(c, "ShardIterator",
                             json_of_text(&c->arena, shard_iterator_text(c, c->state)));
}

static err_t take_latest(struct call *c, const struct request *r,
                         const struct request_result *answer)
{
    struct seal seal;
    TRY(stream_seal_take(c, r, answer, &seal));
    if (seal.sealed_us == 0)
        return call_fail(c, API_UNAVAILABLE, "The stream or its replicas have just changed");
    ((struct shard_iterator *)c->state)->next.us = seal.sealed_us;
    return OK;
}

err_t serve_get_shard_iterator(struct call *c)
{
    struct shard_iterator *it = c->state = arena_new(&c->arena, struct shard_iterator);
    struct bytes id = json_get_text(c->parameters, "ShardId");
    TRY(find_stream(c, json_get_text(c->parameters, "StreamArn"), &it->stream));
    while (it->shard < STREAM_SHARDS && !bytes_equal(id, shard_id(c, &it->stream, it->shard)))
        it->shard++;
    if (it->shard == STREAM_SHARDS)
        return call_fail(c, API_NOT_FOUND, "Requested resource not found: Shard does not exist");
    TRY(stream_check_clock(c));
    TRY(read_start(c, it));
    c->then = respond_with_iterator;
    /* A later write must get a later time, whatever the clock of its node says. */
    if (bytes_equal_str(json_get_text(c->parameters, "ShardIteratorType"), "LATEST") &&
        stream_can_seal(c, &it->stream)) {
        c->take = take_latest;
        stream_seal(c, it, it->next.us);
    }
    return OK;
}
