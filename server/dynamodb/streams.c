/* ListStreams, DescribeStream and GetShardIterator. See streams.h. */
#include "server/dynamodb/streams.h"

#include "cql/base/order.h"
#include "cql/schema/cdc.h"
#include "cql/types/calendar.h"
#include "cql/types/number.h"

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

/* Returns false if the table has never had a stream, or its log was dropped. */
static bool stream_of(const struct call *c, const struct table *t, struct table_stream *out)
{
    const struct json *definition = t->items->json;
    *out = (struct table_stream){
        .table = t,
        .label = json_get_text(definition, "LatestStreamLabel"),
        .view_type = json_get_text(json_get(definition, "StreamSpecification"), "StreamViewType"),
        .begins_us = t->items->stream_begins_us,
        .ends_us = item_table_time_us(definition, "StreamEndsMs", INT64_MAX)};
    return out->label.n && out->view_type.n && cdc_log_of(c->schema, t);
}

int64_t stream_oldest_us(const struct call *c, const struct table_stream *s)
{
    int64_t kept_us = c->host->now.wall.us - (int64_t)STREAM_RETENTION_S * 1000000;
    return s->begins_us > kept_us ? s->begins_us : kept_us;
}

static struct bytes stream_arn(struct call *c, const struct table_stream *s)
{
    return call_arn(c, s->table, "stream", s->label);
}

static err_t find_stream(struct call *c, struct bytes arn, struct table_stream *out)
{
    static const char mark[] = "/stream/";
    struct bytes path = arn_table_name(arn);
    const uint8_t *at = memmem(path.p, path.n, mark, strlen(mark));
    if (path.n == arn.n || at == NULL)
        return call_invalid(c, "Invalid StreamArn");
    struct bytes name = bytes_of(path.p, (size_t)(at - path.p));
    const struct table *t = call_table_in(c, c->schema, name);
    if (t && stream_of(c, t, out) &&
        bytes_equal(out->label, bytes_skip(path, name.n + strlen(mark))))
        return OK;
    return call_fail(c, API_NOT_FOUND, "Requested resource not found: Stream: %.*s not found",
                     BYTES_FMT(arn));
}

static struct bytes shard_id(struct call *c, const struct table_stream *s, uint32_t shard)
{
    return arena_printf(&c->arena, "shardId-%020lld-%08x", (long long)(s->begins_us / 1000), shard);
}

static void set_bytes(struct call *c, struct json *map, const char *name, struct bytes text)
{
    json_set(&c->arena, map, name, json_of_text(&c->arena, text));
}

static struct json *stream_summary(struct call *c, const struct table_stream *s)
{
    struct json *out = json_new(&c->arena, JSON_MAP);
    set_bytes(c, out, "StreamArn", stream_arn(c, s));
    set_bytes(c, out, "StreamLabel", s->label);
    set_bytes(c, out, "TableName", s->table->items->name);
    return out;
}

/* Streams come in the order of their tables' CQL names. */
err_t serve_list_streams(struct call *c)
{
    const struct keyspace *ks = schema_keyspace(c->schema, bytes_str(DYNAMODB_KEYSPACE));
    struct bytes after = arn_table_name(json_get_text(c->parameters, "ExclusiveStartStreamArn"));
    const uint8_t *slash = after.n ? memchr(after.p, '/', after.n) : NULL;
    uint64_t limit =
        min_u64((uint64_t)json_get_integer(c->parameters, "Limit", LIST_LIMIT), LIST_LIMIT);
    struct json *out = json_new(&c->arena, JSON_MAP), *list = json_new(&c->arena, JSON_LIST);
    const struct table *only = NULL, *t;
    struct table_stream s;
    if (json_get(c->parameters, "TableName"))
        TRY(call_find_named_table(c, &only));
    after =
        item_table_cql_name(bytes_of(after.p, slash ? (size_t)(slash - after.p) : 0), &c->arena);
    for (size_t i = 0; ks && (t = schema_next_table(c->schema, ks, &i));) {
        if (t->kind != TABLE_KIND_ITEMS || (only && t != only) ||
            bytes_compare(t->name, after) <= 0 || !stream_of(c, t, &s))
            continue;
        if (list->count == limit) {
            json_set(&c->arena, out, "LastEvaluatedStreamArn", json_get(list->last, "StreamArn"));
            break;
        }
        json_append(&c->arena, list, stream_summary(c, &s));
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
              stream_position_text((struct stream_position){.us = s->begins_us}, a));
    if (s->ends_us != INT64_MAX)
        set_bytes(c, range, "EndingSequenceNumber",
                  stream_position_text(
                      (struct stream_position){.us = s->ends_us + NODES_APART_S * 1000000}, a));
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
    int64_t created_ms = s.begins_us / 1000;
    (void)timestamp_parse(s.label, NULL, &created_ms);
    json_set(a, out, "Shards", shards);
    json_set(a, out, "KeySchema", json_get(s.table->items->json, "KeySchema"));
    json_set(a, out, "CreationRequestDateTime", json_of_integer(a, created_ms / 1000));
    set_bytes(c, out, "StreamViewType", s.view_type);
    set_bytes(c, out, "StreamStatus", bytes_str(s.ends_us == INT64_MAX ? "ENABLED" : "DISABLED"));
    return call_respond_with(c, "StreamDescription", out);
}

/* --- Seals ------------------------------------------------------------------------------------ */

bool stream_can_seal(const struct call *c, const struct table_stream *s)
{
    const struct table *t = schema_table_by_id(c->host->schema, &s->table->id);
    return view_seals(c->host->coord.view) &&
           (t == NULL || t->items->revision == s->table->items->revision);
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
    if (answer->kind == ANSWER_ERROR && r->fail.err == ERR_INVALID)
        return call_fail(c, API_NOT_FOUND, "Requested resource not found");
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

/* By a wrong clock, records would seem to have expired. */
static err_t check_clock(struct call *c)
{
    return !c->host->coord.view->changes.time_is_unsure
               ? OK
               : call_fail(c, API_UNAVAILABLE,
                           "This node reads no stream until a majority agrees with its clock");
}

static err_t check_kept(struct call *c, const struct shard_iterator *it)
{
    int64_t oldest_us = stream_oldest_us(c, &it->stream);
    if (it->next.us == 0 || it->next.us >= oldest_us || oldest_us == it->stream.begins_us)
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
    TRY(check_clock(c));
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
        it->next.us = bytes_equal_str(type, "LATEST") ? c->host->now.wall.us : 0;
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
    TRY(check_clock(c));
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
