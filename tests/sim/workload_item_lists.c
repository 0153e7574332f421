/* Appends to lists through DynamoDB's API: one order must explain all answers, and keep real time
 * (lists.h). Two lists are items of a table without a sort key, and two share a partition of
 * another. A transaction cannot return what it reads, so some have conditions on the lengths. */
#include "tests/sim/lists.h"
#include "tests/sim/sim_http.h"

#include <stdio.h>
#include <stdlib.h>

enum { GET, LOOK, SEARCH, GET_MANY, APPEND, APPEND_MANY };

/* A node may go on with a request for so long after the connection is lost. */
#define LEADS_US (INT64_C(5) * 1000 * 1000)

struct model {
    struct lists lists;
    struct request_of_lists {
        struct attempts attempts;
        bool was_lost;
        int32_t lengths[LISTS]; /* that its conditions require */
    } requests[LISTS_OPS_MAX + 1];
};

static struct model *model(struct sim *s)
{
    return s->models[MODEL_ITEM_LISTS];
}

static bool setup(struct sim *s, uint32_t i, char *text, size_t text_bytes)
{
    (void)s;
    snprintf(
        text, text_bytes,
        ITEMS_API(
            "CreateTable") "{'TableName':'lists-%u','BillingMode':'PAY_PER_REQUEST',"
                           "'KeySchema':[{'AttributeName':'p','KeyType':'HASH'}%s],"
                           "'AttributeDefinitions':[{'AttributeName':'p','AttributeType':'N'}%s]}",
        i, i ? ",{'AttributeName':'s','KeyType':'RANGE'}" : "",
        i ? ",{'AttributeName':'s','AttributeType':'S'}" : "");
    return i < 2;
}

/* --- Requests --------------------------------------------------------------------------------- */

static void say_key(struct sim_op *op, int list)
{
    if (list < 2)
        sim_op_say(op, "'TableName':'lists-0','Key':{'p':{'N':'%d'}}", list);
    else
        sim_op_say(op, "'TableName':'lists-1','Key':{'p':{'N':'2'},'s':{'S':'%d'}}", list);
    sim_op_partition(op, list < 2 ? list : 2);
}

/* A length of -1 means no condition. */
static void say_action(struct sim_op *op, int list, bool appends, int32_t length)
{
    say_key(op, list);
    if (appends)
        sim_op_say(op, ",'UpdateExpression':'SET l = list_append(if_not_exists(l, :none), :own)'");
    if (length >= 0)
        sim_op_say(op, ",'ConditionExpression':'%ssize(l) = :n'",
                   length ? "" : "attribute_not_exists(l) OR ");
    sim_op_say(op, ",'ExpressionAttributeValues':{");
    if (appends)
        sim_op_say(op, "':none':{'L':[]},':own':{'L':[{'N':'%lld'}]}", (long long)op->b);
    if (length >= 0)
        sim_op_say(op, "%s':n':{'N':'%d'}", appends ? "," : "", length);
    sim_op_say(op, "}");
}

static void ask_get_many(struct sim *s, struct sim_op *op, uint32_t reads)
{
    op->kind = GET_MANY;
    op->b = lists_begin(&model(s)->lists, reads, 0);
    sim_op_say(op, ITEMS_API("TransactGetItems") "{'TransactItems':[");
    for (int i = 0; i < LISTS; i++) {
        if (!(reads >> i & 1))
            continue;
        sim_op_say(op, "%s{'Get':{", reads & ((1u << i) - 1) ? "," : "");
        say_key(op, i);
        sim_op_say(op, "}}");
    }
    sim_op_say(op, "]}");
}

static void ask_append_many(struct sim *s, struct sim_op *op, uint32_t reads, uint32_t writes)
{
    struct model *m = model(s);
    op->kind = APPEND_MANY;
    op->b = lists_begin(&m->lists, reads, writes);
    struct request_of_lists *r = &m->requests[op->b];
    sim_op_say(op, ITEMS_API("TransactWriteItems") "{'TransactItems':[");
    for (int i = 0; i < LISTS; i++) {
        if (!((reads | writes) >> i & 1))
            continue;
        r->lengths[i] = reads >> i & 1 ? m->lists.lengths[i] : -1;
        sim_op_say(op, "%s{'%s':{", (reads | writes) & ((1u << i) - 1) ? "," : "",
                   writes >> i & 1 ? "Update" : "ConditionCheck");
        say_action(op, i, writes >> i & 1, r->lengths[i]);
        sim_op_say(op, "}}");
    }
    attempts_end_transaction(s, &r->attempts, op);
}

/* A consistent Query or Scan, which need not see a write that is still under way. */
static void ask_search(struct sim_op *op, int list)
{
    op->kind = SEARCH;
    op->a = list;
    op->b = 0;
    if (list >= 2)
        sim_op_say(op,
                   ITEMS_API("Query") "{'TableName':'lists-1','ConsistentRead':true,"
                                      "'KeyConditionExpression':'p = :p AND s = :s',"
                                      "'ExpressionAttributeValues':{':p':{'N':'2'},"
                                      "':s':{'S':'%d'}}}",
                   list);
    else
        sim_op_say(op,
                   "%s{'TableName':'lists-0','ConsistentRead':true,'%sExpression':'p = :p',"
                   "'ExpressionAttributeValues':{':p':{'N':'%d'}}}",
                   list ? ITEMS_API("Scan") : ITEMS_API("Query"), list ? "Filter" : "KeyCondition",
                   list);
}

static bool next(struct sim *s, struct sim_op *op)
{
    struct lists *l = &model(s)->lists;
    uint32_t some = (uint32_t)sim_between(&s->work, 1, (1 << LISTS) - 1);
    int list = (int)prng_below(&s->work, LISTS), dice = (int)prng_below(&s->work, 100);
    if (l->count >= LISTS_OPS_MAX - 1)
        return false;
    op->level = CL_QUORUM;
    op->may_contend = true;
    op->is_write = dice < 60;
    if (dice < 35) {
        ask_append_many(s, op, dice < 15 ? 1u << list : 0, some);
    } else if (dice < 60) {
        op->kind = APPEND;
        op->b = lists_begin(l, 1u << list, 1u << list);
        sim_op_say(op, ITEMS_API("UpdateItem") "{'ReturnValues':'ALL_OLD',");
        say_action(op, list, true, -1);
        sim_op_say(op, "}");
        attempts_invoke(s, &model(s)->requests[op->b].attempts, op);
    } else if (dice < 75) {
        ask_get_many(s, op, some);
    } else if (dice < 85) {
        ask_search(op, list);
    } else {
        op->kind = dice < 95 ? GET : LOOK;
        op->level = op->kind == GET ? CL_SERIAL : CL_LOCAL_QUORUM;
        op->b = op->kind == GET ? lists_begin(l, 1u << list, 0) : 0;
        sim_op_say(op, ITEMS_API("GetItem") "{'ConsistentRead':%s,",
                   op->kind == GET ? "true" : "false");
        say_key(op, list);
        sim_op_say(op, "}");
    }
    return true;
}

static bool verify(struct sim *s, uint32_t i, struct sim_op *op)
{
    op->may_contend = true;
    if (i == 0)
        ask_get_many(s, op, (1 << LISTS) - 1);
    return i == 0;
}

/* --- Answers ---------------------------------------------------------------------------------- */

/* These two return a list as lists.h takes it: a CQL value of the type list<int>. */
static struct bytes list_of_numbers(const int32_t *numbers, int32_t count, struct arena *a)
{
    struct buf out = buf_in(a);
    buf_be32(&out, (uint32_t)count);
    for (int32_t i = 0; i < count; i++) {
        buf_be32(&out, 4);
        buf_be32(&out, (uint32_t)numbers[i]);
    }
    return buf_bytes(&out);
}

static struct bytes list_of_item(const struct json *item, struct arena *a)
{
    const struct json *list = json_get(json_get(item, "l"), "L");
    int32_t *numbers = arena_array(a, int32_t, json_count(list) + 1), count = 0;
    json_each(e, list) numbers[count++] = (int32_t)sim_value_number(e);
    return list_of_numbers(numbers, count, a);
}

static void take_lists(struct sim *s, struct sim_op *op, const struct json *body, struct arena *a)
{
    struct model *m = model(s);
    const struct request_of_lists *r = &m->requests[op->b];
    struct bytes values[LISTS] = {0};
    size_t count = 0;
    if (op->kind == GET_MANY)
        json_each(e, json_get(body, "Responses")) values[count++] =
            list_of_item(json_get(e, "Item"), a);
    else if (op->kind == SEARCH)
        json_each(e, json_get(body, "Items")) values[0] = list_of_item(e, a);
    else if (op->kind != APPEND_MANY)
        values[0] = list_of_item(json_get(body, op->kind == APPEND ? "Attributes" : "Item"), a);
    for (int i = 0; op->kind == APPEND_MANY && i < LISTS; i++)
        if (m->lists.ops[op->b].reads >> i & 1)
            values[count++] = list_of_numbers(m->lists.known[i], r->lengths[i], a);
    if (op->kind == SEARCH)
        lists_check_acknowledged(s, &m->lists, (int)op->a, values[0], op->start_us);
    if (op->b == 0)
        lists_glimpse(s, &m->lists, values[0]);
    else
        lists_answer(s, &m->lists, &(struct sim_op){.b = op->b, .start_us = r->attempts.start_us},
                     values);
    s->counts.reads_checked++;
}

static bool done(struct sim *s, struct sim_op *op, const struct sim_answer *a)
{
    struct model *m = model(s);
    struct request_of_lists *r = &m->requests[op->b];
    struct attempts *x = &r->attempts;
    if (op->b == 0) /* plain reads and searches share this number */
        *x = (struct attempts){0};
    bool was_done = x->outcome == ATTEMPTS_DONE, retries = attempts_note(s, x, op, a);
    struct arena arena;
    arena_init(&arena, 0);
    r->was_lost |= a->lost;
    if (x->outcome == ATTEMPTS_DONE && !was_done)
        take_lists(s, op, a->json, &arena);
    else if (!was_done && op->b)
        lists_fail(&m->lists, &(struct sim_op){.b = op->b, .start_us = x->start_us},
                   x->outcome != ATTEMPTS_UNKNOWN, s->now_us + (r->was_lost ? LEADS_US : 0));
    arena_free(&arena);
    if (op->is_final)
        lists_judge(s, &m->lists);
    return retries;
}

const struct sim_workload workload_item_lists = {
    .feature = MIX(DYNAMODB),
    .model = MODEL_ITEM_LISTS,
    .model_bytes = sizeof(struct model),
    .setup = setup,
    .next = next,
    .done = done,
    .verify = verify,
};
