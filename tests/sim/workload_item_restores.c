/* An operator who backs up a table of DynamoDB's API that has a TTL and a stream, and restores it.
 *
 * The items of `source` are written once, and most expire within seconds. Each backup is restored
 * under a new name. At the end that copy must have every item that was alive throughout its backup,
 * and none that was written later. A restore into `source`, whose TTL would delete the items again,
 * or into `other`, whose key attribute has another name, must never succeed. */
#include "tests/sim/sim_http.h"

#include <stdio.h>
#include <stdlib.h>

enum { ITEMS_MAX = 100, COPIES_MAX = 2, COMMANDS_MAX = 12, SECOND = 1000000 };
enum { PUT, SCAN };
enum stage { TO_BACK_UP, TO_MISPLACE, TO_RESTORE };

struct model {
    struct saved_item {
        int64_t asked_us, written_us, expires_s;
        bool is_found;
    } items[ITEMS_MAX];
    int64_t items_count;
    /* The copy behind those that are restored is under way. */
    struct copy {
        int64_t start_us, end_us, end_wall_us;
        uint32_t tag;
    } copies[COPIES_MAX + 1];
    uint32_t copies_count, commands_count;
    enum stage stage;
    bool has_begun, is_busy;
    struct sim_command command;
};

static struct model *model(struct sim *s)
{
    return s->models[MODEL_ITEM_RESTORES];
}

/* The other operators count on being the only ones who back up and restore. */
static bool is_active(const struct sim *s)
{
    return !sim_has(s, MIX(BACKUPS) | MIX(SNAPSHOTS));
}

#define CREATE(table, key)                                        \
    ITEMS_API("CreateTable")                                      \
    "{'TableName':'" table "','BillingMode':'PAY_PER_REQUEST',"   \
    "'KeySchema':[{'AttributeName':'" key "','KeyType':'HASH'}]," \
    "'AttributeDefinitions':[{'AttributeName':'" key "','AttributeType':'N'}]"

static bool setup(struct sim *s, uint32_t i, char *text, size_t text_bytes)
{
    static const char *const requests[] = {
        CREATE("other", "q") "}",
        CREATE("source", "p") ",'StreamSpecification':{'StreamEnabled':true,"
                              "'StreamViewType':'KEYS_ONLY'}}",
        ITEMS_API("UpdateTimeToLive") "{'TableName':'source','TimeToLiveSpecification':"
                                      "{'Enabled':true,'AttributeName':'t'}}"};
    if (i >= 3 || !is_active(s))
        return false;
    snprintf(text, text_bytes, "%s", requests[i]);
    return true;
}

/* --- The operator ----------------------------------------------------------------------------- */

static sim_action operate;

static void command_done(struct sim_command *c, uint32_t status, const char *answer)
{
    struct sim *s = c->node->sim;
    struct model *m = model(s);
    struct copy *copy = &m->copies[m->copies_count];
    sim_trace(s, "restores: %u %s", status, answer);
    if (s->phase == SIM_END)
        return;
    if (m->stage == TO_MISPLACE && status == 200)
        sim_fail(s, "restores: a restore into a table with a TTL or another key succeeds");
    if (m->stage == TO_MISPLACE) {
        m->stage = TO_RESTORE;
    } else if (m->stage == TO_BACK_UP && status == 200) {
        copy->end_us = s->now_us;
        copy->end_wall_us = sim_true_wall_us(s);
        m->stage = TO_MISPLACE;
    } else if (status == 200) {
        m->copies_count++;
        m->stage = TO_BACK_UP;
    }
    sim_in(s, sim_between(&s->work, 1000, 2 * SECOND), operate, NULL, 0);
}

/* A restore writes at ALL, so that any later read sees its items. */
static void post_command(struct sim *s, struct sim_node *node)
{
    struct model *m = model(s);
    struct copy *copy = &m->copies[m->copies_count];
    char into[48] = "", args[512];
    if (m->stage == TO_BACK_UP)
        *copy = (struct copy){.start_us = s->now_us, .tag = m->commands_count};
    else if (m->stage == TO_RESTORE)
        snprintf(into, sizeof into, ",\"into\":\"dynamodb.copy%u\"", copy->tag);
    else if (sim_chance(&s->work, 50))
        snprintf(into, sizeof into, ",\"into\":\"dynamodb.other\"");
    snprintf(args, sizeof args,
             "{\"keyspaces\":[\"dynamodb%s\"],\"directory\":\"%s\",\"consistency\":\"ALL\","
             "\"tag\":\"b%u\"%s}",
             m->stage == TO_BACK_UP ? "" : ".source", SIM_BACKUPS, copy->tag, into);
    m->command = (struct sim_command){.node = node,
                                      .name = m->stage == TO_BACK_UP ? "backup" : "restorebackup",
                                      .done = command_done};
    sim_trace(s, "restores: node %u: %s b%u%s", node->index, m->command.name, copy->tag, into);
    sim_admin_post_text(&m->command, args);
}

static void operate(struct sim *s, void *ctx, uint64_t n)
{
    struct model *m = model(s);
    (void)ctx;
    (void)n;
    m->is_busy = m->copies_count < COPIES_MAX && m->commands_count++ < COMMANDS_MAX;
    if (!m->is_busy)
        return;
    struct sim_node *node = &s->nodes[prng_below(&s->work, s->options.nodes_count)];
    if (sim_admin_takes_commands(node))
        post_command(s, node);
    else
        sim_in(s, SECOND, operate, NULL, 0);
}

bool sim_item_restores_are_busy(struct sim *s)
{
    return model(s) && model(s)->is_busy;
}

/* --- Clients ---------------------------------------------------------------------------------- */

static bool next(struct sim *s, struct sim_op *op)
{
    struct model *m = model(s);
    if (!is_active(s) || m->items_count == ITEMS_MAX)
        return false;
    if (!m->has_begun)
        sim_in(s, sim_between(&s->work, SECOND / 2, 4 * SECOND), operate, NULL, 0);
    m->is_busy |= !m->has_begun;
    m->has_begun = true;
    struct saved_item *x = &m->items[op->a = m->items_count++];
    *x = (struct saved_item){.asked_us = s->now_us,
                             .written_us = SIM_NEVER,
                             .expires_s =
                                 sim_true_wall_us(s) / SECOND + sim_between(&s->work, 2, 15)};
    op->kind = PUT;
    op->level = CL_QUORUM;
    op->is_write = op->may_contend = true;
    sim_op_partition(op, op->a);
    sim_op_say(op,
               ITEMS_API("PutItem") "{'TableName':'source','Item':{'p':{'N':'%lld'},"
                                    "'t':{'N':'%lld'}}}",
               (long long)op->a, (long long)x->expires_s);
    return true;
}

#define SCAN_COPY ITEMS_API("Scan") "{'TableName':'copy%u','ConsistentRead':true"

static bool verify(struct sim *s, uint32_t i, struct sim_op *op)
{
    if (i >= model(s)->copies_count)
        return false;
    op->kind = SCAN;
    op->a = i;
    op->level = CL_QUORUM;
    sim_op_say(op, SCAN_COPY "}", model(s)->copies[i].tag);
    return true;
}

static void check_copy(struct sim *s, const struct copy *copy)
{
    struct model *m = model(s);
    for (struct saved_item *x = m->items; x < m->items + m->items_count; x++) {
        bool was_alive = x->written_us < copy->start_us &&
                         x->expires_s * SECOND > copy->end_wall_us + s->options.skew_us_max;
        if (was_alive && !x->is_found)
            sim_fail(s, "restores: copy%u lacks item %d", copy->tag, (int)(x - m->items));
        if (x->is_found && x->asked_us > copy->end_us)
            sim_fail(s, "restores: copy%u has the later item %d", copy->tag, (int)(x - m->items));
        if (was_alive && x->expires_s * SECOND < sim_true_wall_us(s))
            coverage_reach(SITUATION_EXPIRED_ITEM_RESTORED);
        x->is_found = false;
    }
    s->counts.reads_checked++;
}

static bool take_page(struct sim *s, struct sim_op *op, const struct json *body)
{
    struct model *m = model(s);
    const struct json *last = json_get(body, "LastEvaluatedKey");
    json_each(item, json_get(body, "Items"))
    {
        m->items[sim_value_number(json_get(item, "p")) % ITEMS_MAX].is_found = true;
    }
    if (last == NULL) {
        check_copy(s, &m->copies[op->a]);
        return false;
    }
    op->text[0] = 0;
    sim_op_say(op, SCAN_COPY ",'ExclusiveStartKey':{'p':{'N':'%lld'}}}", m->copies[op->a].tag,
               (long long)sim_value_number(json_get(last, "p")));
    return true;
}

static bool done(struct sim *s, struct sim_op *op, const struct sim_answer *a)
{
    if (op->kind == PUT && sim_answer_is_ok(a))
        model(s)->items[op->a].written_us = s->now_us;
    return op->kind == SCAN && take_page(s, op, a->json);
}

const struct sim_workload workload_item_restores = {
    .feature = MIX(DYNAMODB),
    .model = MODEL_ITEM_RESTORES,
    .model_bytes = sizeof(struct model),
    .setup = setup,
    .next = next,
    .done = done,
    .verify = verify,
};
