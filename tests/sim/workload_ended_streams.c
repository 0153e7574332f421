/* The stream of `passing` is disabled and replaced, and that table is deleted and created again,
 * while items are written and all its streams are read. Each item is written once. It must be in
 * no two streams, and in the one that was enabled from before its write until after the answer,
 * or until the table was deleted. */
#include "cql/data/token.h"
#include "cql/schema/items.h"
#include "server/cluster/features.h"
#include "tests/sim/sim_http.h"

#include <stdio.h>
#include <stdlib.h>

enum { WRITES_MAX = 400, SWITCHES_MAX = 12, PARTITIONS = 4, NAME_BYTES = 256, POLL_US = 20000 };
enum { WRITES_PER_CHANGE = 3, CLOSING_POLLS_MAX = 120, CLOSING_POLL_US = 500000 };
enum { PUT, CHANGE, LIST, DESCRIBE, SEEK, POLL };

struct label {
    char text[32];
};

struct model {
    struct write {
        struct label due, found; /* the stream that must have it, and the one that has it */
        bool is_acknowledged;
    } writes[WRITES_MAX];
    struct reader {
        struct label label;
        char arn[NAME_BYTES], shard_id[NAME_BYTES], iterator[NAME_BYTES];
        bool is_busy, is_closed;
    } readers[SWITCHES_MAX + 1];
    int64_t writes_count, readers_count, changes_count, next_change_at;
    int partitions[PARTITIONS]; /* all are in the first shard */
    /* The newest state that any node has had. */
    uint64_t epoch;
    bool exists, is_deleting;
    struct label latest, enabled;
    struct label deleted;   /* the stream that was enabled when the table's deletion began */
    struct label announced; /* the stream that the last successful change has answered with */
};

static struct model *model(struct sim *s)
{
    return s->models[MODEL_ENDED_STREAMS];
}

static struct label label_of(struct bytes text)
{
    struct label l = {{0}};
    if (text.n)
        snprintf(l.text, sizeof l.text, "%.*s", BYTES_FMT(text));
    return l;
}

static bool is_same(struct label a, struct label b)
{
    return *a.text && strcmp(a.text, b.text) == 0;
}

static void begin(struct sim *s)
{
    struct model *m = model(s);
    char key[16];
    for (int p = 0, count = 0; count < PARTITIONS; p++) {
        snprintf(key, sizeof key, "%d", p);
        if (token_of_key(bytes_str(key)).value >> 60 == -8)
            m->partitions[count++] = p;
    }
}

void see_ended_streams(struct sim *s, const struct view *v)
{
    struct model *m = model(s);
    if (v->epoch <= m->epoch)
        return;
    const struct table *t = schema_table(v->schema, bytes_str("dynamodb"), bytes_str("passing"));
    m->epoch = v->epoch;
    m->exists = t != NULL;
    m->latest = label_of(t ? item_streams_latest(t->items->streams)->label : BYTES_NULL);
    m->is_deleting = t && t->is_deleting;
    if (t && !(t->is_deleting && items_have_stream(t)))
        m->deleted = label_of(BYTES_NULL);
    else if (*m->enabled.text)
        m->deleted = m->enabled;
    m->enabled = t && items_have_stream(t) && !t->is_deleting ? m->latest : label_of(BYTES_NULL);
}

bool ended_streams_in_doubt(const struct sim *s, const struct sim_op *op)
{
    const struct model *m = s->models[MODEL_ENDED_STREAMS];
    return op->kind == PUT && !is_same(m->writes[op->a].due, m->enabled);
}

/* --- Requests --------------------------------------------------------------------------------- */

#define ENABLED "'StreamSpecification':{'StreamEnabled':true,'StreamViewType':'KEYS_ONLY'}}"
#define UPDATE  ITEMS_API("UpdateTable") "{'TableName':'passing',"

static void ask_change(struct sim *s, struct sim_op *op)
{
    struct model *m = model(s);
    m->changes_count++;
    m->next_change_at = m->writes_count + WRITES_PER_CHANGE;
    op->kind = CHANGE;
    op->is_change = true;
    if (!m->exists)
        sim_op_say(op,
                   ITEMS_API("CreateTable") "{'TableName':'passing',"
                                            "'BillingMode':'PAY_PER_REQUEST','KeySchema':["
                                            "{'AttributeName':'p','KeyType':'HASH'},"
                                            "{'AttributeName':'n','KeyType':'RANGE'}],"
                                            "'AttributeDefinitions':["
                                            "{'AttributeName':'p','AttributeType':'S'},"
                                            "{'AttributeName':'n','AttributeType':'N'}]," ENABLED);
    else if (sim_chance(&s->work, plant_is_sought(PLANT_DROP_UNSETTLED) ? 100 : 25))
        sim_op_say(op, ITEMS_API("DeleteTable") "{'TableName':'passing'}");
    else if (*m->enabled.text)
        sim_op_say(op, UPDATE "'StreamSpecification':{'StreamEnabled':false}}");
    else
        sim_op_say(op, UPDATE ENABLED);
}

static void ask_put(struct sim *s, struct sim_op *op)
{
    struct model *m = model(s);
    int p = m->partitions[prng_below(&s->work, PARTITIONS)];
    op->kind = PUT;
    op->a = m->writes_count++;
    op->is_write = op->may_contend = op->may_be_refused = true;
    if (is_same(m->enabled, m->announced))
        m->writes[op->a].due = m->enabled;
    sim_op_partition(op, p);
    sim_op_say(
        op, ITEMS_API("PutItem") "{'TableName':'passing','Item':{'p':{'S':'%d'},'n':{'N':'%d'}}}",
        p, (int)op->a);
}

static void ask_list(struct sim_op *op)
{
    op->kind = LIST;
    sim_op_say(op, STREAMS_API("ListStreams") "{}");
}

/* Asks for what the reader op->a needs next. A node may not know its stream yet. */
static void ask_read(struct sim *s, struct sim_op *op)
{
    const struct reader *r = &model(s)->readers[op->a];
    op->text[0] = 0;
    op->may_be_refused = !op->is_final;
    op->kind = !*r->shard_id ? DESCRIBE : !*r->iterator ? SEEK : POLL;
    if (op->kind == DESCRIBE)
        sim_op_say(op, STREAMS_API("DescribeStream") "{'StreamArn':'%s','Limit':1}", r->arn);
    else if (op->kind == SEEK)
        sim_op_say(op,
                   STREAMS_API("GetShardIterator") "{'StreamArn':'%s','ShardId':'%s',"
                                                   "'ShardIteratorType':'TRIM_HORIZON'}",
                   r->arn, r->shard_id);
    else
        sim_op_say(op, STREAMS_API("GetRecords") "{'ShardIterator':'%s','Limit':%d}", r->iterator,
                   (int)sim_between(&s->work, 1, 20));
}

static bool next(struct sim *s, struct sim_op *op)
{
    struct model *m = model(s);
    uint64_t dice = prng_below(&s->work, plant_is_sought(PLANT_DROP_UNSETTLED) ? 65 : 100);
    bool is_due = !m->is_deleting && (!*m->enabled.text || m->writes_count >= m->next_change_at);
    op->level = CL_QUORUM;
    if (dice < 25 && is_due && sim_may_change_often(s) && m->changes_count < SWITCHES_MAX) {
        ask_change(s, op);
    } else if (dice < 65 && m->exists && m->writes_count < WRITES_MAX) {
        ask_put(s, op);
    } else if (dice < 75 || m->readers_count == 0) {
        ask_list(op);
    } else {
        op->a = (int64_t)prng_below(&s->work, (uint64_t)m->readers_count);
        if (m->readers[op->a].is_busy || m->readers[op->a].is_closed)
            return false;
        m->readers[op->a].is_busy = true;
        ask_read(s, op);
    }
    return true;
}

static void check_writes(struct sim *s)
{
    const struct model *m = model(s);
    for (const struct write *w = m->writes; w < m->writes + m->writes_count; w++)
        if (w->is_acknowledged && *w->due.text && !is_same(w->due, w->found))
            sim_fail(s, "ended streams: item %d is missing in the stream %s", (int)(w - m->writes),
                     w->due.text);
    s->counts.reads_checked++;
}

/* Lists the streams, and then lets one reader after the other catch up. */
static bool verify(struct sim *s, uint32_t i, struct sim_op *op)
{
    const struct model *m = model(s);
    op->level = CL_QUORUM;
    op->a = (int64_t)i - 1;
    if (op->a == m->readers_count) {
        check_writes(s);
        return false;
    }
    if (i == 0)
        op->not_before_us = s->now_us + s->options.stream_delay_us + 2 * s->options.skew_us_max;
    if (i == 0 || m->readers[op->a].is_closed)
        ask_list(op);
    else
        ask_read(s, op);
    return true;
}

/* --- Answers ---------------------------------------------------------------------------------- */

static void keep_text(char *out, const struct json *map, const char *name)
{
    struct bytes text = json_get_text(map, name);
    if (text.n)
        snprintf(out, NAME_BYTES, "%.*s", BYTES_FMT(text));
}

static void take_stream(struct sim *s, const struct json *stream)
{
    struct model *m = model(s);
    struct label label = label_of(json_get_text(stream, "StreamLabel"));
    if (!bytes_equal_str(json_get_text(stream, "TableName"), "passing"))
        return;
    for (int64_t i = 0; i < m->readers_count; i++)
        if (is_same(m->readers[i].label, label))
            return;
    ensure(m->readers_count <= SWITCHES_MAX);
    m->readers[m->readers_count].label = label;
    keep_text(m->readers[m->readers_count++].arn, stream, "StreamArn");
}

static void take_record(struct sim *s, const struct reader *r, const struct json *record)
{
    struct model *m = model(s);
    int64_t n = sim_value_number(json_get(json_get(json_get(record, "dynamodb"), "Keys"), "n"));
    struct write *w = &m->writes[n % WRITES_MAX];
    if (*w->found.text)
        sim_fail(s, "ended streams: item %d is in the stream %s, and again in %s", (int)n,
                 w->found.text, r->label.text);
    w->found = r->label;
    coverage_reach_if(SITUATION_ITEM_STREAM_REPLACED, m->exists && !is_same(r->label, m->latest));
    coverage_reach_if(SITUATION_ITEM_STREAM_KEPT, !m->exists);
}

/* Returns true if the reader goes on. At the end, all but the enabled stream must close. */
static bool take_read(struct sim *s, struct sim_op *op, const struct json *body)
{
    struct reader *r = &model(s)->readers[op->a];
    const struct json *records = json_get(body, "Records");
    json_each(e, json_get(json_get(body, "StreamDescription"), "Shards"))
        keep_text(r->shard_id, e, "ShardId");
    keep_text(r->iterator, body, "ShardIterator");
    if (op->kind != POLL)
        return true;
    json_each(e, records) take_record(s, r, e);
    keep_text(r->iterator, body, "NextShardIterator");
    r->is_closed = json_get(body, "NextShardIterator") == NULL;
    op->not_before_us = s->now_us + (json_count(records) ? POLL_US : CLOSING_POLL_US);
    if (r->is_closed || json_count(records))
        return !r->is_closed;
    if (!op->is_final || is_same(r->label, model(s)->enabled))
        return false;
    if (++op->b > CLOSING_POLLS_MAX)
        sim_fail(s, "ended streams: the stream %s does not close", r->label.text);
    return true;
}

static bool done(struct sim *s, struct sim_op *op, const struct sim_answer *a)
{
    struct model *m = model(s);
    bool is_ok = sim_answer_is_ok(a);
    if (op->kind != CHANGE && a->code == CODE_INVALID &&
        !strstr(a->error, "#ResourceNotFoundException"))
        sim_fail(s, "ended streams: %s is refused: %s", op->text, a->error);
    if (op->kind == PUT)
        m->writes[op->a].is_acknowledged =
            is_ok && (!ended_streams_in_doubt(s, op) || is_same(m->writes[op->a].due, m->deleted));
    if (op->kind == CHANGE && is_ok && strstr(op->text, "true"))
        m->announced =
            label_of(json_get_text(json_get(a->json, "TableDescription"), "LatestStreamLabel"));
    if (op->kind == LIST && is_ok)
        json_each(e, json_get(a->json, "Streams")) take_stream(s, e);
    if (op->kind < DESCRIBE)
        return false;
    bool goes_on = m->readers[op->a].is_busy = is_ok && take_read(s, op, a->json);
    if (goes_on)
        ask_read(s, op);
    op->elsewhere = goes_on && sim_chance(&s->work, 20);
    return goes_on;
}

const struct sim_workload workload_ended_streams = {
    .feature = MIX(DYNAMODB),
    .model = MODEL_ENDED_STREAMS,
    .model_bytes = sizeof(struct model),
    .begin = begin,
    .next = next,
    .done = done,
    .verify = verify,
};
