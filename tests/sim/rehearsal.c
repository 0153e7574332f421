/* One history of the profile `rehearsal`. It has two datacenters, passwords, and system keyspaces
 * with replicas in both. Each datacenter is lost in turn and comes back, and then one is lost for
 * good and removed. In each outage the other datacenter uses everything in rehearsal.def, and
 * DynamoDB's API, for the first time. No request may fail, and no write may be lost. */
#include "tests/sim/rehearsal.h"

#include "cql/schema/rounds.h"
#include "cql/types/value.h"
#include "tests/sim/operator.h"

#include <stdarg.h>
#include <stdio.h>

enum { OUTAGES = 3, PATIENCE_S = 200, NOTICED_US = 15 * SECOND_US };

static const struct use {
    const char *name;
    enum { LOCAL, MAJORITY } scope;
    const char *schema, *writes, *read;
} uses[] = {
#define X(name, scope, schema, writes, read) {#name, scope, schema, writes, read},
#include "tests/sim/rehearsal.def"
#undef X
};
#define USES_END (uses + sizeof uses / sizeof *uses)

struct outage {
    struct sim *sim;
    uint32_t number, lost_dc;
    char role[16];
};

void rehearsal_options(struct sim *s)
{
    struct sim_options *o = &s->options;
    o->dcs_count = 2;
    o->factor[0] = (uint32_t)sim_between(&s->work, 2, 3);
    o->factor[1] = (uint32_t)sim_between(&s->work, 2, 3);
    o->nodes_count = o->factor[0] + o->factor[1];
    o->num_tokens = (uint32_t)sim_between(&s->work, 1, 2);
    for (uint32_t i = 0; i < o->nodes_count; i++) {
        o->node_dc[i] = i >= o->factor[0];
        o->node_rack[i] = 0;
        o->node_shards[i] = (uint16_t)sim_between(&s->work, 1, 2);
        o->node_loops[i] = 1;
    }
    o->clients_count = 0;
    o->hints = o->read_repair = true;
    o->dc_latency_us = sim_between(&s->work, 1000, 20000);
    o->memtable_bytes_max = 1 << 18;
    o->segment_bytes = 1 << 18;
    o->log_bytes_max = 8 * o->segment_bytes;
    o->expiry_interval_us = SECOND_US;
}

/* --- Statements ------------------------------------------------------------------------------- */

static struct sim_node *any_node(struct sim *s, uint32_t dc)
{
    const uint32_t *nodes = s->options.factor;
    return &s->nodes[(dc ? nodes[0] : 0) + prng_below(&s->work, nodes[dc])];
}

static struct sim_node *survivor(const struct outage *x)
{
    return any_node(x->sim, !x->lost_dc);
}

static __attribute__((format(printf, 2, 3))) void change(struct sim_node *n, const char *format,
                                                         ...)
{
    char text[SIM_TEXT_MAX];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (!operator_execute(n, CL_QUORUM, text, NULL))
        sim_fail(n->sim, "%s fails", text);
}

/* Runs the statements of a row in its keyspace. Returns what operator_execute() gives of the
 * last. */
static uint64_t execute(const struct outage *x, const struct use *u, struct sim_node *n,
                        uint16_t level, const char *texts)
{
    uint64_t values = 0;
    struct buf text = {0};
    for (const char *at = texts;; at++) {
        if (*at == '$') {
            buf_printf(&text, "%s%u", u->name, x->number);
        } else if (*at == '@') {
            struct uuid id;
            uuid_of_ticks(uuid_ticks_of_us(sim_true_wall_us(x->sim)), UINT64_C(1) << 63, id.b);
            uuid_print(id.b, &text);
        } else if (*at && strncmp(at, "; ", 2) != 0) {
            buf_u8(&text, (uint8_t)*at);
        } else {
            buf_u8(&text, 0);
            if (!operator_execute(n, level, (const char *)text.p, &values))
                sim_fail(x->sim, "%s fails at %s", text.p, consistency_name(level));
            text.n = 0;
            if (*at++ == 0)
                break;
        }
    }
    buf_free(&text);
    return values;
}

static void check_read(const struct outage *x, const struct use *u, struct sim_node *n,
                       uint16_t level)
{
    if (execute(x, u, n, level, u->read) != 1 << 1)
        sim_fail(x->sim, "node %u lacks the write to %s%u at %s", n->index, u->name, x->number,
                 consistency_name(level));
}

static void create_keyspace(const struct outage *x, const char *name, bool has_majority)
{
    const uint32_t *nodes = x->sim->options.factor;
    change(survivor(x),
           "CREATE KEYSPACE %s WITH replication = {'class': 'NetworkTopologyStrategy', "
           "'dc%u': %u, 'dc%u': %u}",
           name, 1 + !x->lost_dc, nodes[!x->lost_dc], 1 + x->lost_dc,
           has_majority ? 1 : nodes[x->lost_dc]);
}

/* --- DynamoDB's API --------------------------------------------------------------------------- */

#define ITEMS   "DynamoDB_20120810."
#define STREAMS "DynamoDBStreams_20120810."

/* The caller owns the answer. */
static __attribute__((format(printf, 2, 3))) json_t *call(struct sim_node *n, const char *format,
                                                          ...)
{
    char text[SIM_TEXT_MAX];
    struct buf body = {0};
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (sim_http_call(n, text, &body) != 200)
        sim_fail(n->sim, "%s fails: %.*s", text, BYTES_FMT(buf_bytes(&body)));
    json_t *answer = json_loadb((const char *)body.p, body.n, 0, NULL);
    buf_free(&body);
    return answer;
}

static const char *text_of(const json_t *object, const char *key)
{
    return json_string_value(json_object_get(object, key));
}

static size_t take_count(json_t *answer, const char *key)
{
    size_t count = json_array_size(json_object_get(answer, key));
    json_decref(answer);
    return count;
}

static void create_items(const struct outage *x)
{
    change(survivor(x), "DROP KEYSPACE IF EXISTS dynamodb");
    create_keyspace(x, "dynamodb", true);
    json_decref(call(survivor(x),
                     ITEMS "CreateTable {'TableName':'items','BillingMode':'PAY_PER_REQUEST',"
                           "'KeySchema':[{'AttributeName':'p','KeyType':'HASH'}],"
                           "'AttributeDefinitions':[{'AttributeName':'p','AttributeType':'N'},"
                           "{'AttributeName':'g','AttributeType':'N'}],"
                           "'GlobalSecondaryIndexes':[{'IndexName':'by_g',"
                           "'KeySchema':[{'AttributeName':'g','KeyType':'HASH'}],"
                           "'Projection':{'ProjectionType':'ALL'}}],"
                           "'StreamSpecification':{'StreamEnabled':true,"
                           "'StreamViewType':'NEW_IMAGE'}}"));
    json_decref(call(survivor(x), ITEMS "UpdateTimeToLive {'TableName':'items',"
                                        "'TimeToLiveSpecification':{'Enabled':true,"
                                        "'AttributeName':'t'}}"));
}

static size_t count_records(struct sim_node *n)
{
    json_t *table = call(n, ITEMS "DescribeTable {'TableName':'items'}"), *shard;
    const char *arn = text_of(json_object_get(table, "Table"), "LatestStreamArn");
    json_t *stream = call(n, STREAMS "DescribeStream {'StreamArn':'%s'}", arn);
    size_t i, count = 0;
    json_array_foreach(json_object_get(json_object_get(stream, "StreamDescription"), "Shards"), i,
                       shard)
    {
        json_t *start = call(n,
                             STREAMS "GetShardIterator {'StreamArn':'%s','ShardId':'%s',"
                                     "'ShardIteratorType':'TRIM_HORIZON'}",
                             arn, text_of(shard, "ShardId"));
        count += take_count(
            call(n, STREAMS "GetRecords {'ShardIterator':'%s'}", text_of(start, "ShardIterator")),
            "Records");
        json_decref(start);
    }
    json_decref(stream);
    json_decref(table);
    return count;
}

static size_t count_items(struct sim_node *n)
{
    return take_count(call(n, ITEMS "Scan {'TableName':'items','ConsistentRead':true}"), "Items");
}

/* Writes three items, of which one has expired. */
static void use_items(const struct outage *x)
{
    json_decref(call(survivor(x),
                     ITEMS "TransactWriteItems {'ClientRequestToken':'first','TransactItems':["
                           "{'Put':{'TableName':'items','Item':{'p':{'N':'1'},'g':{'N':'1'}}}},"
                           "{'Put':{'TableName':'items','Item':{'p':{'N':'2'}}}}]}"));
    json_decref(call(survivor(x),
                     ITEMS "PutItem {'TableName':'items','Item':{'p':{'N':'3'},'t':{'N':'%lld'}}}",
                     (long long)(sim_true_wall_us(x->sim) / SECOND_US - 60)));
    operator_wait(x->sim, NOTICED_US);
    if (take_count(call(survivor(x), ITEMS "Query {'TableName':'items','IndexName':'by_g',"
                                           "'KeyConditionExpression':'g = :g',"
                                           "'ExpressionAttributeValues':{':g':{'N':'1'}}}"),
                   "Items") != 1)
        sim_fail(x->sim, "an index lacks an item");
    if (count_records(survivor(x)) < 3)
        sim_fail(x->sim, "a stream lacks a record");
}

/* --- The history ------------------------------------------------------------------------------ */

static void prepare(struct outage *x)
{
    snprintf(x->role, sizeof x->role, "app%u", x->number);
    change(survivor(x), "CREATE ROLE %s WITH LOGIN = true AND PASSWORD = '%s'", x->role, x->role);
    change(survivor(x), "GRANT ALL ON ALL KEYSPACES TO %s", x->role);
    create_items(x);
    for (const struct use *u = uses; u < USES_END; u++) {
        char name[32];
        snprintf(name, sizeof name, "%s%u", u->name, x->number);
        create_keyspace(x, name, u->scope == MAJORITY);
        execute(x, u, survivor(x), CL_QUORUM, u->schema);
    }
    operator_await_changes(x->sim);
}

static void lose(const struct outage *x)
{
    struct sim *s = x->sim;
    sim_trace(s, "--- dc%u is lost", 1 + x->lost_dc);
    for (uint32_t i = 0; i < s->options.nodes_count; i++)
        if (s->options.node_dc[i] == x->lost_dc)
            sim_node_kill(&s->nodes[i], false);
    operator_await_agreement(s);
}

static void use_all(const struct outage *x)
{
    operator_use_role(x->role);
    for (const struct use *u = uses; u < USES_END; u++) {
        execute(x, u, survivor(x), CL_LOCAL_QUORUM, u->writes);
        check_read(x, u, survivor(x), CL_LOCAL_QUORUM);
    }
    check_read(x, uses, survivor(x), CL_LOCAL_SERIAL);
    operator_use_role(NULL);
    use_items(x);
}

static void bring_back(const struct outage *x)
{
    struct sim *s = x->sim;
    sim_trace(s, "--- dc%u is back", 1 + x->lost_dc);
    for (uint32_t i = 0; i < s->options.nodes_count; i++)
        if (!s->nodes[i].up)
            sim_node_boot(&s->nodes[i]);
    operator_await_changes(s);
    for (int i = 0; sim_has_hints_or_batches(s); i++) {
        if (i == PATIENCE_S)
            sim_fail(s, "hints or logged batches are never delivered");
        operator_wait(s, SECOND_US);
    }
}

/* Does what nodetool removedatacenter does. */
static void remove_datacenter(const struct outage *x)
{
    struct sim *s = x->sim;
    struct sim_node *n = survivor(x);
    sim_trace(s, "--- dc%u is removed", 1 + x->lost_dc);
    for (int i = 0; i == 0 || strstr(operator_answer(), "\"done\"") == NULL; i++) {
        if (i && strstr(operator_answer(), "\"recover\""))
            operator_command(n, "metadata_recover", json_object());
        operator_wait(s, SECOND_US / 2);
        if (i == 2 * PATIENCE_S ||
            !operator_command(n, "removedatacenter",
                              json_pack("{s:o}", "dc", json_sprintf("dc%u", 1 + x->lost_dc))))
            sim_fail(s, "the datacenter is not removed: %s", operator_answer());
    }
    for (uint32_t i = 0; i < s->options.nodes_count; i++)
        s->nodes[i].is_gone = s->nodes[i].dead = !s->nodes[i].up;
    operator_await_changes(s);
}

/* With a majority of the voters, the keyspaces record their first votes, and items expire. */
static void check_aftermath(const struct outage *x, uint32_t dc, uint16_t level)
{
    struct sim *s = x->sim;
    char name[32];
    operator_wait(s, NOTICED_US);
    snprintf(name, sizeof name, "lease%u", x->number);
    if (!rounds_in_use(control_view(survivor(x)->machines.control)->schema, bytes_str(name)))
        sim_fail(s, "the purges of %s never wait for its Paxos floors", name);
    for (const struct use *u = uses; u < USES_END; u++)
        check_read(x, u, any_node(s, dc), level);
    if (count_items(any_node(s, dc)) != 2)
        sim_fail(s, "an item is lost, or does not expire");
}

void rehearsal_run(struct sim *s)
{
    static const char *const system[] = {"system_auth", "system_distributed", "system_traces"};
    uint32_t first = (uint32_t)prng_below(&s->work, 2);
    s->phase = SIM_RUN;
    operator_await_agreement(s);
    operator_await_changes(s);
    change(&s->nodes[0], "CREATE ACCESS KEY FOR admin");
    for (size_t i = 0; i < sizeof system / sizeof *system; i++)
        change(&s->nodes[0],
               "ALTER KEYSPACE %s WITH replication = {'class': 'NetworkTopologyStrategy', "
               "'dc1': 2, 'dc2': 2}",
               system[i]);
    for (uint32_t number = 0; number < OUTAGES; number++) {
        struct outage x = {s, number, (first + number) % 2, ""};
        prepare(&x);
        lose(&x);
        use_all(&x);
        if (number + 1 < OUTAGES) {
            bring_back(&x);
            check_aftermath(&x, x.lost_dc, CL_LOCAL_QUORUM);
        } else {
            remove_datacenter(&x);
            check_aftermath(&x, !x.lost_dc, CL_ALL);
        }
    }
    coverage_happen(s->options.mix);
    s->phase = SIM_END;
    for (uint32_t i = 0; i < s->options.nodes_count; i++)
        if (s->nodes[i].up)
            sim_node_kill(&s->nodes[i], false);
}
