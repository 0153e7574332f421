/* GetRecords: merges the partitions of a change log that overlap a stream shard (streams.h).
 *
 * It first *peeks* for any row behind the iterator, which is all that a poll of an idle stream
 * costs. If there is one, it seals the stream, and so learns up to which time that is complete
 * (server/execute/seal.h). It then reads one *window* of time within one generation of the log, one
 * partition after the other, and keeps the earliest records. When it has more than one response
 * takes, it ends the window earlier, so the remaining partitions cost little however long the
 * backlog is. Nothing is written to the log of a dropped table, so that needs no peek and no
 * seal. */
#include "server/dynamodb/streams.h"

#include "cql/base/md5.h"
#include "cql/base/order.h"
#include "cql/data/streams.h"
#include "cql/schema/cdc.h"
#include "cql/types/ops.h"
#include "server/execute/own_statements.h"

#include <stdlib.h>

enum { RECORDS_MAX = 1000, PAGE_ROWS = 2 * RECORDS_MAX + 2, PARTITIONS_PER_READ = 256 };
/* The iterator of an idle stream is moved on after so long, or it would fall behind the oldest
 * records. A seal reaches so far beyond a row that is ahead of the clock. */
enum { IDLE_US = 600 * 1000 * 1000, BEYOND_US = 1000 };
/* The rows that a peek finds may be those of a later stream, which never cease to come. */
enum { SEALS_MAX = 4 };

/* A row of the log. */
struct log_row {
    struct stream_position position;
    uint8_t tag; /* of its stream */
    enum cdc_operation operation;
    struct bytes pk, sk, item;
    size_t size;
};

struct record {
    struct stream_position position;
    struct bytes json;
};

struct reader {
    struct shard_iterator iterator;
    size_t limit;
    int64_t peeked_us; /* the latest time that the peek has found, or 0 */
    struct seal seal;
    uint32_t seals_count;
    bool is_closed; /* the stream has ended, and no record is left */
    /* The window is from iterator.next on, and before `end`. */
    struct stream_position end;
    struct buf partitions; /* their ids */
    size_t partitions_read;
    struct bytes paging_state;
    /* struct record each. Their texts are in arenas[0], and a trim moves them to the other one. */
    struct buf records;
    struct arena *arenas[2];
    /* struct log_row each: the preimages of the current write. They are in `scratch`. */
    struct buf preimages;
    struct arena *scratch;
};

static uint32_t shard_of_token(struct token t)
{
    return (uint32_t)(((uint64_t)t.value ^ 1ull << 63) >> STREAM_SHARD_SHIFT);
}

/* --- Records ---------------------------------------------------------------------------------- */

static void put_image(struct buf *out, const char *name, const struct log_row *row, size_t *size)
{
    if (row == NULL || row->item.n == 0)
        return;
    put_name(out, name);
    buf_put_bytes(out, row->item);
    *size += row->size;
}

static err_t put_change(struct reader *x, const struct log_row *row, const struct log_row *old,
                        struct bytes number, struct buf *out)
{
    const struct item_stream *s = x->iterator.stream.is;
    const struct item_key_schema *schema = item_table_key(x->iterator.stream.items);
    struct item_member members[2];
    for (size_t i = 0; i < schema->count; i++) {
        members[i].name = schema->attributes[i].name;
        if (!item_of_column_value(schema->attributes[i].type, i ? row->sk : row->pk, x->scratch,
                                  &members[i].value))
            return ERR_CORRUPT;
    }
    struct item_value key = item_of_members(members, schema->count);
    size_t size = item_size(&key);
    buf_put_str(out, "{\"Keys\":");
    item_put(out, &key);
    if (bytes_starts_with(s->view_type, bytes_str("NEW_")))
        put_image(out, "NewImage", row, &size);
    if (memmem(s->view_type.p, s->view_type.n, "OLD_", 4))
        put_image(out, "OldImage", old, &size);
    buf_printf(out,
               ",\"ApproximateCreationDateTime\":%lld,\"SequenceNumber\":\"%.*s\","
               "\"SizeBytes\":%zu,\"StreamViewType\":",
               (long long)(row->position.us / 1000000), BYTES_FMT(number), size);
    json_put_string(out, s->view_type);
    buf_u8(out, '}');
    return OK;
}

static err_t add_record(struct call *c, const struct log_row *row, const struct log_row *old)
{
    struct reader *x = c->state;
    struct buf out = buf_in(x->arenas[0]);
    struct bytes number = stream_position_text(row->position, x->scratch);
    uint8_t id[16];
    md5(number, id);
    buf_reserve(&out, row->item.n + (old ? old->item.n : 0) + row->pk.n + row->sk.n + 512);
    buf_put_str(&out, "{\"eventID\":\"");
    hex_print(bytes_of(id, sizeof id), &out);
    buf_printf(&out,
               "\",\"eventName\":\"%s\",\"eventVersion\":\"1.1\",\"eventSource\":\"aws:dynamodb\"",
               row->item.n == 0 ? "REMOVE"
               : old            ? "MODIFY"
                                : "INSERT");
    put_name(&out, "awsRegion");
    json_put_string(&out, c->region);
    if (row->operation < CDC_PREIMAGE)
        buf_put_str(&out, ",\"userIdentity\":{\"PrincipalId\":\"dynamodb.amazonaws.com\","
                          "\"Type\":\"Service\"}");
    put_name(&out, "dynamodb");
    TRY(put_change(x, row, old, number, &out));
    buf_u8(&out, '}');
    buf_put(&x->records, &(struct record){row->position, buf_bytes(&out)}, sizeof(struct record));
    return OK;
}

static int compare_records(const void *a, const void *b)
{
    return stream_position_compare(((const struct record *)a)->position,
                                   ((const struct record *)b)->position);
}

/* Returns how many records there are. A record may have been found in several generations. */
static size_t sort_records(struct reader *x)
{
    struct record *all = (void *)x->records.p;
    size_t count = x->records.n / sizeof *all, kept = 0;
    if (count > 1)
        qsort(all, count, sizeof *all, compare_records);
    for (size_t i = 0; i < count; i++)
        if (kept == 0 || compare_records(&all[kept - 1], &all[i]) != 0)
            all[kept++] = all[i];
    x->records.n = kept * sizeof *all;
    return kept;
}

/* Ends the window before the first record that the response has no room for. */
static void trim(struct reader *x)
{
    struct record *all = (void *)x->records.p;
    size_t count = sort_records(x), kept = 0, bytes = 0;
    for (; kept < count && kept < x->limit; kept++) {
        bytes += all[kept].json.n;
        if (kept > 0 && bytes > ITEM_PAGE_BYTES_MAX)
            break;
    }
    if (kept == count)
        return;
    x->end = all[kept].position;
    x->records.n = kept * sizeof *all;
    struct arena *old = x->arenas[0];
    x->arenas[0] = x->arenas[1];
    x->arenas[1] = old;
    for (size_t i = 0; i < kept; i++)
        all[i].json = arena_dup(x->arenas[0], all[i].json);
    arena_reset(old);
}

/* --- Rows of the log -------------------------------------------------------------------------- */

static int64_t us_of(struct bytes time)
{
    return (uuid_ticks(time) - uuid_ticks_of_us(0)) / 10;
}

static bool has_sort_key(const struct reader *x)
{
    return item_table_key(x->iterator.stream.items)->count > 1;
}

static err_t read_row(struct cur *rows, bool has_sk, struct log_row *out)
{
    struct bytes time = value_take(rows), number = value_take(rows), operation = value_take(rows);
    out->pk = value_take(rows);
    out->sk = has_sk ? value_take(rows) : BYTES_NULL;
    out->item = value_take(rows);
    struct bytes size = value_take(rows);
    if (time.n != 16 || number.n != 4 || operation.n != 1)
        return ERR_CORRUPT;
    out->position =
        (struct stream_position){us_of(time), load_be64(time.p + 8) << 2 >> 2, load_be32(number.p)};
    out->tag = (uint8_t)(uuid_ticks(time) - uuid_ticks_of_us(out->position.us));
    out->operation = (int8_t)operation.p[0];
    out->size = size.n == 4 ? load_be32(size.p) : 0;
    return OK;
}

/* The rows of one write begin with the preimages of all its items that existed. */
static err_t take_row(struct call *c, struct log_row row)
{
    struct reader *x = c->state;
    if (row.position.row == 0) {
        x->preimages.n = 0;
        arena_reset(x->scratch);
    }
    if (row.tag != x->iterator.stream.is->tag || row.operation == CDC_POSTIMAGE ||
        shard_of_token(token_of_key(row.pk)) != x->iterator.shard)
        return OK;
    if (row.operation == CDC_PREIMAGE) {
        row.sk = arena_dup(x->scratch, row.sk);
        row.item = arena_dup(x->scratch, row.item);
        buf_put(&x->preimages, &row, sizeof row);
        return OK;
    }
    if (stream_position_compare(row.position, x->iterator.next) < 0 ||
        stream_position_compare(row.position, x->end) >= 0)
        return OK;
    const struct log_row *old = NULL;
    for (size_t at = 0; at < x->preimages.n && old == NULL; at += sizeof row)
        if (bytes_equal(((const struct log_row *)(void *)(x->preimages.p + at))->sk, row.sk))
            old = (const void *)(x->preimages.p + at);
    return add_record(c, &row, old);
}

static void note_page(struct call *c, const struct request_result *answer)
{
    struct reader *x = c->state;
    x->paging_state = arena_dup(&c->arena, answer->paging_state);
    if (bytes_is_null(x->paging_state))
        x->partitions_read += PARTITIONS_PER_READ;
}

static err_t take_peek(struct call *c, const struct request *r, const struct request_result *answer)
{
    struct reader *x = c->state;
    struct cur rows = cur_of(answer->rows);
    if (answer->kind == ANSWER_ERROR)
        return call_fail_as(c, r);
    note_page(c, answer);
    for (uint32_t i = 0; i < answer->rows_count; i++) {
        struct bytes time = value_take(&rows);
        if (time.n != 16)
            return ERR_CORRUPT;
        x->peeked_us = us_of(time) > x->peeked_us ? us_of(time) : x->peeked_us;
    }
    return OK;
}

static err_t take_page(struct call *c, const struct request *r, const struct request_result *answer)
{
    struct reader *x = c->state;
    struct cur rows = cur_of(answer->rows);
    struct log_row row;
    if (answer->kind == ANSWER_ERROR)
        return call_fail_as(c, r);
    for (uint32_t i = 0; i < answer->rows_count; i++) {
        TRY(read_row(&rows, has_sort_key(x), &row));
        TRY(take_row(c, row));
    }
    trim(x);
    note_page(c, answer);
    return OK;
}

/* --- Windows ---------------------------------------------------------------------------------- */

/* `fill` is 0x80 for the least time UUID of a microsecond, and 0x7f for the greatest. */
static struct bytes time_bound(int64_t us, uint8_t fill, struct arena *a)
{
    uint8_t *uuid = arena_alloc(a, 16);
    uuid_of_ticks(uuid_ticks_of_us(us) + (fill == 0x7f ? ITEM_STREAM_TAGS - 1 : 0), 0, uuid);
    memset(uuid + 8, fill, 8);
    return bytes_of(uuid, 16);
}

static err_t respond(struct call *c)
{
    struct reader *x = c->state;
    buf_put_str(&c->out, "{\"Records\":[");
    for (size_t at = 0; at < x->records.n; at += sizeof(struct record)) {
        put_separator(&c->out);
        buf_put_bytes(&c->out, ((const struct record *)(void *)(x->records.p + at))->json);
    }
    buf_u8(&c->out, ']');
    if (!x->is_closed) {
        put_name(&c->out, "NextShardIterator");
        json_put_string(&c->out, shard_iterator_text(c, &x->iterator));
    }
    buf_u8(&c->out, '}');
    return OK;
}

static bool has_read_all(const struct reader *x)
{
    return x->partitions_read >= x->partitions.n / STREAM_ID_BYTES;
}

/* A peek wants only the time of the first row in each partition. */
static struct bytes select_text(const struct table *log, bool has_sk, bool peeks, struct arena *a)
{
    return arena_printf(
        a,
        "SELECT \"cdc$time\"%s%s FROM " DYNAMODB_KEYSPACE ".\"%.*s"
        "\" WHERE \"cdc$stream_id\" IN ? AND \"cdc$time\" >= ? AND \"cdc$time\" <= ?%s",
        peeks ? "" : ", \"cdc$batch_seq_no\", \"cdc$operation\", pk, ",
        peeks    ? ""
        : has_sk ? "sk, item, size"
                 : "item, size",
        BYTES_FMT(log->name), peeks ? " PER PARTITION LIMIT 1" : "");
}

/* Asks for the next rows of the window. */
static err_t select_page(struct call *c, bool peeks)
{
    struct reader *x = c->state;
    size_t count = x->partitions.n / STREAM_ID_BYTES;
    struct statement *statement;
    /* It gets another name if its table is dropped during the call. */
    const struct table *log = schema_table_by_id(c->host->schema, &x->iterator.stream.log->id);
    if (log == NULL)
        return call_fail(c, API_NOT_FOUND, "Requested resource not found");
    TRY(own_statement(c->host, select_text(log, has_sort_key(x), peeks, &c->arena), &statement,
                      &c->fail));
    struct request *r = call_request(c, 0);
    struct buf ids = buf_in(&r->arena);
    count = min_u64(count - x->partitions_read, PARTITIONS_PER_READ);
    collection_begin(&ids, (uint32_t)count);
    for (size_t i = x->partitions_read; i < x->partitions_read + count; i++)
        value_put(&ids, bytes_of(x->partitions.p + i * STREAM_ID_BYTES, STREAM_ID_BYTES));
    /* The window may end between the writes of one microsecond. */
    int64_t last_us = x->end.us - (x->end.rest == 0 && x->end.row == 0);
    struct query_params p = query_params_of(CL_QUORUM);
    p.values = (struct bytes[]){buf_bytes(&ids), time_bound(x->iterator.next.us, 0x80, &r->arena),
                                time_bound(last_us, 0x7f, &r->arena)};
    p.values_count = 3;
    p.page_size = PAGE_ROWS;
    p.paging_state = x->paging_state;
    r->page_bytes = ITEM_PAGE_BYTES_MAX;
    c->take = peeks ? take_peek : take_page;
    call_select(r, statement, &p);
    return OK;
}

static void add_partitions(struct reader *x, const struct stream_generation *g)
{
    uint32_t from = token_search(g->ends, g->ranges_count, stream_shard_first(x->iterator.shard)),
             to = token_search(g->ends, g->ranges_count, stream_shard_last(x->iterator.shard));
    /* The tokens behind the last range belong to the first one. */
    for (uint32_t i = from; i <= to && i - from < g->ranges_count; i++)
        for (uint32_t shard = 0; shard < g->shards; shard++)
            stream_id_of(g, i % g->ranges_count, shard,
                         buf_extend(&x->partitions, STREAM_ID_BYTES));
}

/* Makes the window reach up to that time, or to the end of its generation or stream. Returns false
 * if it is empty. */
static bool open_window(struct call *c, int64_t until_us, int64_t scattered_us)
{
    struct reader *x = c->state;
    const struct streams *all = c->host->coord.view->streams;
    struct stream_position *next = &x->iterator.next;
    x->partitions.n = x->partitions_read = 0;
    x->paging_state = BYTES_NULL;
    if (all == NULL)
        return false;
    if (next->us < all->generations[0].begins_ms * 1000)
        *next = (struct stream_position){.us = all->generations[0].begins_ms * 1000};
    const struct stream_generation *g = streams_at(all, next->us);
    int64_t limit_us = x->iterator.stream.is->limit_us;
    x->end = (struct stream_position){.us = until_us < limit_us ? until_us : limit_us};
    if (g + 1 < all->generations + all->count && g[1].begins_ms * 1000 < x->end.us)
        x->end.us = g[1].begins_ms * 1000;
    if (next->us >= x->end.us)
        return false;
    for (const struct stream_generation *h = next->us < scattered_us ? all->generations : g; h <= g;
         h++)
        add_partitions(x, h);
    return true;
}

/* --- Steps ------------------------------------------------------------------------------------ */

static err_t begin_peek(struct call *c);
static err_t read_window(struct call *c);

static err_t read_page(struct call *c)
{
    struct reader *x = c->state;
    if (!has_read_all(x)) {
        c->then = read_page;
        return select_page(c, false);
    }
    x->iterator.next = x->end;
    x->is_closed = x->end.us >= x->iterator.stream.is->limit_us;
    if (x->records.n || x->is_closed)
        return respond(c);
    return x->iterator.stream.table == NULL || x->end.us < x->iterator.stream.is->ends_us
               ? read_window(c)
               : begin_peek(c);
}

static err_t read_window(struct call *c)
{
    struct reader *x = c->state;
    int64_t until_us = x->seal.complete_us, delay_us = c->host->limits->stream_delay_us;
    if (delay_us && x->iterator.stream.table && until_us > c->began.us - delay_us)
        until_us = c->began.us - delay_us;
    return open_window(c, until_us, x->seal.scattered_us) ? read_page(c) : respond(c);
}

static err_t take_seal(struct call *c, const struct request *r, const struct request_result *answer)
{
    return stream_seal_take(c, r, answer, &((struct reader *)c->state)->seal);
}

/* The clock says only which time to ask for. */
static err_t seal(struct call *c)
{
    struct reader *x = c->state;
    int64_t now_us = c->host->now.wall.us, row_us = x->peeked_us + BEYOND_US;
    if (!stream_can_seal(c, &x->iterator.stream) || x->seals_count++ == SEALS_MAX)
        return respond(c);
    c->take = take_seal;
    c->then = read_window;
    stream_seal(c, &x->iterator, x->peeked_us >= now_us ? row_us : now_us);
    return OK;
}

static err_t peek(struct call *c)
{
    struct reader *x = c->state;
    int64_t now_us = c->host->now.wall.us, next_us = x->iterator.next.us,
            ends_us = x->iterator.stream.is->ends_us;
    if (x->peeked_us == 0 && !has_read_all(x)) {
        c->then = peek;
        return select_page(c, true);
    }
    /* The last writes of a stream may have times after its end, even in the next generation. The
     * peek must follow a seal that has met no write under way. */
    x->is_closed = x->peeked_us == 0 && seal_is_settled(x->seal) && next_us >= ends_us &&
                   x->end.us - ends_us >= NODES_APART_S * 1000000;
    bool is_idle = x->peeked_us == 0 && x->end.us > now_us && ends_us == INT64_MAX &&
                   next_us > now_us - IDLE_US;
    return x->is_closed || is_idle ? respond(c) : seal(c);
}

static err_t begin_peek(struct call *c)
{
    struct reader *x = c->state;
    struct stream_position next = x->iterator.next;
    x->peeked_us = 0;
    if (next.rest && next.us < c->host->now.wall.us) /* it is in the middle of a backlog */
        return seal(c);
    return open_window(c, ITEM_STREAM_US_MAX, 0) ? peek(c) : respond(c);
}

err_t serve_get_records(struct call *c)
{
    struct arena *a = &c->arena;
    struct reader *x = c->state = arena_new(a, struct reader);
    int64_t limit = json_get_integer(c->parameters, "Limit", RECORDS_MAX);
    if (limit > RECORDS_MAX)
        return call_invalid(
            c,
            "1 validation error detected: Value '%lld' at 'limit' failed to satisfy "
            "constraint: Member must have value less than or equal to %d",
            (long long)limit, RECORDS_MAX);
    TRY(shard_iterator_read(c, json_get_text(c->parameters, "ShardIterator"), &x->iterator));
    int64_t oldest_us = stream_oldest_us(c, &x->iterator.stream);
    if (x->iterator.next.us < oldest_us)
        x->iterator.next = (struct stream_position){.us = oldest_us};
    x->limit = (size_t)limit;
    x->partitions = x->records = x->preimages = buf_in(a);
    x->arenas[0] = arena_child(a);
    x->arenas[1] = arena_child(a);
    x->scratch = arena_child(a);
    x->is_closed = x->iterator.next.us >= x->iterator.stream.is->limit_us;
    if (x->is_closed)
        return respond(c);
    if (x->iterator.stream.table)
        return begin_peek(c);
    x->seal = (struct seal){ITEM_STREAM_US_MAX, ITEM_STREAM_US_MAX, ITEM_STREAM_US_MAX};
    return read_window(c);
}
