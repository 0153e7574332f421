/* What is judged in rounds, from compiled statement to response: transactions, statements with an
 * IF, and plain writes of transactional tables. Levels, and what the statements name, are checked
 * here. All else happens in the shard of this node that owns the first partition's token
 * (server/paxos), which gets the checks of what is read and built with the message (checks.h). */
#include "cql/data/consistency.h"
#include "cql/schema/items.h"
#include "cql/schema/rounds.h"
#include "server/coord/outcome.h"
#include "server/execute/checks.h"
#include "server/execute/denylist.h"
#include "server/execute/execute_priv.h"
#include "server/execute/own_statements.h"

enum { CAS_ARENA_BYTES = 4096 };
/* While the voters find large rows in a table, only one of so many SERIAL reads asks them for
 * any. */
enum { ROWLESS_LOOKS = 32 };
/* DynamoDB's API has no error for a write that is decided, but not yet on a quorum. Such a write is
 * answered as done, once the replicas have had the time to finish it by themselves
 * (server/paxos/leftovers.h). Its shard may learn that it is decided only at the deadline. */
enum { OUTCOME_WAIT_US = 500 * 1000 };

/* --- Levels ----------------------------------------------------------------------------------- */

static err_t check_kinds(const struct message_cas *c, const struct keyspace *ks, struct fail *fail)
{
    if (!level_is_serial(c->serial))
        return fail_set(fail, ERR_INVALID,
                        "Invalid consistency for conditional update. Must be one of SERIAL or "
                        "LOCAL_SERIAL");
    if (level_is_serial(c->commit))
        return fail_set(fail, ERR_INVALID,
                        "%s is not supported as conditional update commit consistency. Use ANY if "
                        "you mean \"make sure it is accepted but I don't care how many replicas "
                        "commit it for non-SERIAL reads\"",
                        consistency_name(c->commit));
    if (c->commit == CL_EACH_QUORUM && ks->replication.class != REPLICATION_NETWORK_TOPOLOGY)
        return fail_set(fail, ERR_INVALID,
                        "consistency level EACH_QUORUM not compatible with replication strategy "
                        "(org.apache.cassandra.locator.SimpleStrategy)");
    return OK;
}

/* Those that are up must be a majority of those that vote, and satisfy the level of the write. */
static err_t check_replicas(const struct message_cas *c, const struct replicas *all,
                            struct fail *fail)
{
    uint32_t voters = 0, up = replicas_up(all);
    for (uint16_t i = 0; i < all->count; i++)
        if (c->serial == CL_SERIAL || all->view->members[all->nodes[i]].is_local_dc)
            voters |= UINT32_C(1) << i;
    int32_t needed = __builtin_popcount(voters) / 2 + 1, alive = __builtin_popcount(voters & up);
    /* While the range moves a majority of each set will do, though it is none of both together. */
    if (alive < needed && !(replicas_are_changing(all) && level_reached(c->serial, all, up, false)))
        return outcome_unavailable(c->serial, all->ks, BYTES_NULL, needed, alive, fail);
    return level_check(c->commit, all, up, true, fail);
}

/* Transactional tables have one order in all datacenters, and in `full` a majority has all that was
 * acknowledged. Only an IF on other tables takes the levels as they come. */
static void choose_levels(const struct request *r, struct message_cas *c)
{
    const struct transaction_partition *p;
    size_t count = transaction_partitions(c->run, &p);
    enum transactional_mode mode = TRANSACTIONAL_OFF;
    for (size_t i = 0; i < count; i++)
        if (p[i].table->options.transactional_mode > mode)
            mode = p[i].table->options.transactional_mode;
    if (mode == TRANSACTIONAL_OFF)
        return;
    if (level_is_serial(c->serial) || r->cas_kind != CAS_OF_IF)
        c->serial = CL_SERIAL;
    if (mode == TRANSACTIONAL_FULL || level_is_serial(c->commit))
        c->commit = CL_QUORUM;
    if (!transaction_may_write(c->run))
        c->commit = CL_ANY;
}

static err_t check_partition(struct request *r, const struct transaction_partition *p)
{
    const struct table *t = p->table;
    struct replicas all;
    if (table_is_local(t))
        return checks_refuse_table(r, t);
    if (t->is_deleting && transaction_may_write(r->cas->run))
        return items_refuse_deleting(t, &r->fail);
    TRY(check_kinds(r->cas, t->ks, &r->fail));
    replicas_with_spares(&r->host->coord, t->ks, p->token, &all);
    return check_replicas(r->cas, &all, &r->fail);
}

/* --- The request ------------------------------------------------------------------------------ */

static void send(struct request *r)
{
    struct execute_host *h = r->host;
    struct message_cas *c = r->cas;
    c->head = (struct message){.sender = &r->sender,
                               .from = h->shard,
                               .to = topology_shard(h->topology, c->token),
                               .verb = VERB_CAS,
                               .needs_reply = true,
                               .deadline = r->deadline,
                               .epoch = h->coord.view->epoch};
    r->refs = 1 + r->reads_out;
    message_push(h->out, &c->head);
}

/* Returns the first table of the operation whose keyspace has no table for votes, or NULL. */
static const struct table *without_rounds(const struct request *r)
{
    const struct transaction_partition *p;
    size_t count = transaction_partitions(r->cas->run, &p);
    for (size_t i = 0; i < count; i++)
        if (rounds_of(r->host->schema, p[i].table->keyspace) == NULL)
            return p[i].table;
    return NULL;
}

/* A system keyspace never has that table. One of an earlier release gets it from the first voter
 * (server/control/control_rounds.c). */
static err_t tell_no_rounds(struct request *r, const struct table *t)
{
    if (t->ks->is_system)
        return fail_set(&r->fail, ERR_INVALID,
                        "Conditional updates are not supported in the system keyspace %.*s",
                        BYTES_FMT(t->keyspace));
    return fail_set(&r->fail, ERR_OVERLOADED,
                    "Nothing was done, because the upgrade has not created the keyspace's Paxos "
                    "table yet; retry later");
}

static struct message_cas *new_message(struct request *r, uint16_t serial)
{
    struct message_cas *c = r->cas = arena_new(&r->arena, struct message_cas);
    arena_init(&c->memory, CAS_ARENA_BYTES);
    arena_init(&c->answer, CAS_ARENA_BYTES);
    c->fail.arena = &c->memory;
    c->serial = serial == 0xFFFF ? CL_SERIAL : serial;
    c->commit = r->consistency;
    c->env = view_is_alone(r->host->coord.view) ? NULL : &r->env;
    return c;
}

/* Makes the checks of a SELECT for each that the statement has, and those of a write. */
static err_t check_statements(struct request *r, const struct statement *s, uint16_t serial)
{
    const struct cas_run *run = r->cas->run;
    for (uint16_t i = 0; i < s->selects_count; i++)
        if (transaction_read(run, i))
            TRY(checks_read(r, s->selects[i], transaction_read(run, i), 0));
    return transaction_may_write(run) ? checks_write(r, transaction_writes(run), serial) : OK;
}

static void take_warnings(struct request *r)
{
    buf_put_bytes(&r->warnings, buf_bytes(&r->cas->verdict.warnings));
}

static bool has_transactional_table(const struct modify_part *parts)
{
    return table_is_transactional(statement_table(parts[0].statement, 0));
}

/* An error of a pause is described by the request already. */
static err_t take_failure(struct request *r, err_t err)
{
    if (r->cas->fail.err == err)
        r->fail = r->cas->fail;
    return err;
}

/* Makes the message, and returns the environment in which its run begins. */
static struct exec_env new_update(struct request *r, uint16_t serial)
{
    struct message_cas *c = new_message(r, serial);
    struct exec_env env = r->env;
    env.arena = &c->memory;
    env.fail = &c->fail;
    c->verdict.warnings = buf_in(&c->memory);
    env.warnings = &c->verdict.warnings;
    return env;
}

static err_t check_partitions(struct request *r)
{
    const struct transaction_partition *p;
    size_t count = transaction_partitions(r->cas->run, &p);
    choose_levels(r, r->cas);
    for (size_t i = 0; i < count; i++)
        TRY(check_partition(r, &p[i]));
    return OK;
}

static err_t begin(struct request *r, const struct modify_part *parts, size_t count,
                   enum modify_batch batch, uint16_t serial)
{
    struct execute_host *h = r->host;
    if (r->cas_kind == CAS_OF_TRANSACTION && h->limits->refuses_transactions)
        return fail_set(&r->fail, ERR_INVALID,
                        "Accord transactions are disabled. (See accord.enabled in cassandra.yaml)");
    if (r->cas_kind != CAS_OF_IF || has_transactional_table(parts)) /* not the driver's */
        r->env.timestamp_us = timestamps_next(&h->timestamps, h->now);
    checks_attach(r, parts, count);
    struct exec_env env = new_update(r, serial);
    struct message_cas *c = r->cas;
    err_t err = cas_begin(parts, count, batch, &env, bytes_str(""), &c->run);
    take_warnings(r);
    if (err != OK)
        return take_failure(r, err);
    TRY(check_statements(r, parts[0].statement, serial));
    c->parts =
        memcpy(arena_array(&c->memory, struct modify_part, count), parts, count * sizeof *parts);
    c->parts_count = count;
    c->batch = batch;
    return check_partitions(r);
}

bool execute_needs_barrier(const struct request *r, const struct read_command *c)
{
    const struct execute_host *h = r->host;
    return !c->is_range && rounds_of(h->schema, c->table->keyspace);
}

static void new_look(struct request *r, const struct read_command *c)
{
    struct message_cas *m = new_message(r, r->consistency);
    m->commit = CL_ANY;
    m->table = c->table;
    m->key = c->keys[0];
    m->token = token_of_key(m->key);
}

static uint8_t *rowless_looks(struct request *r)
{
    return &table_metrics_of(&r->host->coord.tables, r->cas->table->slot)->rowless_looks;
}

/* Has the voters answer a read of one row with their first look. */
static void ask_for_rows(struct request *r, const struct read_command *c)
{
    if (r->cas->env == NULL || r->env.is_now_given || c->table->ks->is_system ||
        select_position(r->run)->set || !select_shape(r->statement).is_one_row)
        return;
    uint8_t *left = rowless_looks(r);
    if (*left > 1) {
        --*left;
        return;
    }
    *left = *left ? ROWLESS_LOOKS : 0;
    struct buf command = buf_in(&r->cas->memory);
    coord_put_look_command(c, &command);
    r->cas->command = buf_bytes(&command);
}

err_t execute_barrier(struct request *r, const struct read_command *c)
{
    struct replicas all;
    new_look(r, c);
    ask_for_rows(r, c);
    replicas_with_spares(&r->host->coord, c->table->ks, r->cas->token, &all);
    TRY(check_replicas(r->cas, &all, &r->fail));
    send(r);
    return OK;
}

/* Returns the last second, up to that of the request, at which something has expired that the read
 * has found alive; 0 if there is none. */
static int64_t last_expiry(const struct request *r)
{
    int64_t last_s = 0;
    for (int64_t s; (s = coord_read_expiry(r->read, last_s)) <= r->env.now_s;)
        last_s = s;
    return last_s;
}

bool execute_look_again(struct request *r)
{
    const struct read_command *c = select_command(r->run);
    int64_t wanted_s = last_expiry(r);
    if (r->cas == NULL && !execute_needs_barrier(r, c) && wanted_s == 0)
        return false;
    if (r->cas == NULL)
        new_look(r, c);
    r->is_looking = true;
    /* Another node would report neither the recorded time nor the last decision. Without read
     * repair the replicas stay different, so only that decision lets the read end. */
    r->cas->stays = coord_read_expiry(r->read, 0) != INT64_MAX || !table_has_read_repair(c->table);
    r->cas->wanted_s = wanted_s;
    r->cas->decided = (struct coord_decision){0};
    r->cas->command = r->cas->rows = BYTES_NULL;
    arena_reset(&r->cas->answer);
    send(r);
    return true;
}

struct coord_whole execute_whole(struct request *r, const struct read_command *c, size_t page_bytes)
{
    r->is_whole = !c->is_range && r->statement->base == NULL;
    if (!r->is_whole)
        return (struct coord_whole){0};
    uint32_t rows = select_rows_in_all(r->run);
    bool may_be_short = select_may_be_short(r->run);
    int64_t recorded_s = r->cas ? r->cas->decided.time_s : 0, now_s = r->env.now_s;
    bool keeps_time = !r->env.is_now_given && !c->table->ks->is_system;
    if (r->cas && (r->cas->has_large_rows || r->cas->rows.p))
        *rowless_looks(r) = r->cas->has_large_rows ? ROWLESS_LOOKS : 0;
    return (struct coord_whole){
        .rows_max = rows,
        .bytes_max = may_be_short && rows != UINT32_MAX ? page_bytes : COORD_WHOLE_BYTES_MAX,
        .may_be_short = may_be_short,
        .can_ask = true,
        .is_unvoted = r->cas == NULL,
        .decided = r->cas ? r->cas->decided : COORD_NOTHING_DECIDED,
        .agreed_s = keeps_time ? cas_agreed_time(now_s, recorded_s) : 0,
        .near_s = keeps_time ? now_s + NODES_APART_S : 0,
        .looked = r->cas ? r->cas->rows : BYTES_NULL};
}

static void respond(struct request *r)
{
    const struct cas_verdict *v = &r->cas->verdict;
    take_warnings(r);
    if (r->cas_kind == CAS_OF_ITEMS && execute_import_item_respond(r))
        return;
    if (r->cas_kind == CAS_OF_PLAIN ||
        (r->cas_kind == CAS_OF_TRANSACTION && r->statement->result_count == 0)) {
        execute_respond_void(r);
        return;
    }
    struct request_result result = {
        .kind = ANSWER_ROWS, .rows_count = v->rows_count, .rows = buf_bytes(&v->rows)};
    if (r->cas_kind == CAS_OF_TRANSACTION) {
        result.columns = r->statement->result;
        result.columns_count = r->statement->result_count;
        result.has_own_columns = true;
    } else {
        /* The columns of an IF come with every answer: they depend on it, so nobody was told. */
        result.columns = v->columns;
        result.columns_count = v->columns_count;
        result.encoded_columns = r->cas->specs;
    }
    request_answer(r, &result);
}

/* Runs the functions that took too long within the round: see cql/plan/write/round_calls.h. */
static err_t rehearse(struct request *r)
{
    struct message_cas *c = r->cas;
    struct cas_moment m = cas_moment_of(r->host, 0, &c->answer);
    c->fail = (struct fail){.arena = &c->memory};
    arena_reset(&c->answer);
    err_t err = transaction_rehearse(c->run, &m, r->env.slices);
    arena_reset(&c->answer);
    c->verdict = (struct cas_verdict){0};
    return err;
}

/* An empty IN has left nothing to ask anybody. */
static void judge_nothing(struct request *r)
{
    struct execute_host *h = r->host;
    struct message_cas *c = r->cas;
    struct cas_moment m = cas_moment_of(h, 0, &c->answer);
    err_t err = transaction_judge(c->run, &m, NULL, NULL, &c->verdict);
    if (err == ERR_LONG_CALLS && (err = rehearse(r)) == OK)
        err = transaction_judge(c->run, &m, NULL, NULL, &c->verdict);
    if (err == OK)
        respond(r);
    else
        request_fail(r, checks_tell(r, take_failure(r, err)));
    execute_finish(r);
}

static enum cas_kind kind_of(const struct modify_part *parts, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (parts[i].statement->is_conditional)
            return CAS_OF_IF;
    return parts[0].statement->kind == STATEMENT_TRANSACTION ? CAS_OF_TRANSACTION : CAS_OF_PLAIN;
}

/* Sends a run that has begun with that result. */
static void start(struct request *r, err_t err)
{
    const struct transaction_partition *p;
    if (err != OK) {
        execute_fail(r, err);
    } else if (transaction_partitions(r->cas->run, &p) == 0) {
        judge_nothing(r);
    } else {
        r->cas->table = p->table;
        r->cas->key = p->key;
        r->cas->token = p->token;
        send(r);
    }
}

void execute_cas(struct request *r, const struct modify_part *parts, size_t count,
                 enum modify_batch batch, uint16_t serial)
{
    r->kind = REQUEST_CAS;
    r->cas_kind = (uint8_t)kind_of(parts, count);
    if (r->cas_kind != CAS_OF_PLAIN)
        r->measured = r->statement && r->statement->modifies_count == 0 ? LATENCY_CAS_READ
                                                                        : LATENCY_CAS_WRITE;
    start(r, begin(r, parts, count, batch, serial));
}

/* --- Actions on items ------------------------------------------------------------------------- */

/* The table of tokens is part of every transaction, and needs no permission. */
static err_t take_step(struct request *r, struct item_step *step)
{
    struct statement *s;
    TRY(own_statement_of_action(r->host, step->table, step->action.kind, &s, &r->fail));
    step->statement = s;
    request_keep_statement(r, statement_ref(s));
    if (r->statement == NULL)
        r->statement = statement_ref(s);
    if (!r->caller->guarded || !table_traits(step->table)->is_visible)
        return OK;
    TRY(authorize(r, s, BYTES_NULL));
    if (!item_step_writes(step))
        return OK;
    if (r->env.guard == NULL)
        checks_attach(r, &(struct modify_part){.statement = s}, 1);
    if (!item_action_reads(&step->action))
        return OK;
    TRY(own_statement_of_action(r->host, step->table, ITEM_GET, &s, &r->fail));
    return authorize(r, s, BYTES_NULL);
}

static err_t begin_items(struct request *r, struct item_step *steps, size_t count,
                         struct request_loan *loan)
{
    for (size_t i = 0; i < count; i++)
        TRY(take_step(r, &steps[i]));
    struct exec_env env = new_update(r, CL_SERIAL);
    struct message_cas *c = r->cas;
    c->loan = loan;
    if (loan)
        loan->holders++;
    c->has_receipt = count == 1 && r->request_id.n == sizeof c->receipt.b;
    if (c->has_receipt)
        memcpy(c->receipt.b, r->request_id.p, sizeof c->receipt.b);
    if (c->has_receipt && r->attempt <= CAS_ATTEMPT_MAX &&
        r->host->coord.view->features >= FEATURE_SPARES)
        c->attempt = r->attempt;
    err_t err = items_begin(steps, count, &env, &c->run);
    if (err != OK)
        return take_failure(r, err);
    r->measured = transaction_may_write(c->run) ? LATENCY_CAS_WRITE : LATENCY_CAS_READ;
    for (size_t i = 0; r->host->denylist && i < count; i++)
        if (!item_step_writes(&steps[i]))
            TRY(denylist_read(r, &(struct read_command){.table = steps[i].table,
                                                        .keys = steps[i].action.key,
                                                        .keys_count = 1}));
    if (transaction_may_write(c->run))
        TRY(checks_write(r, transaction_writes(c->run), CL_SERIAL));
    return check_partitions(r);
}

void execute_items_until(struct request *r, struct item_step *steps, size_t count,
                         struct request_loan *loan, struct mono_us limit)
{
    struct query_params p = query_params_of(CL_QUORUM);
    r->kind = REQUEST_CAS;
    r->cas_kind = CAS_OF_ITEMS;
    r->is_batch = count > 1;
    r->consistency = p.consistency;
    r->deadline.us = r->started.us + r->host->limits->write_timeout_us;
    if (limit.us < r->deadline.us)
        r->deadline = limit;
    execute_set_env(r, &p);
    start(r, begin_items(r, steps, count, loan));
}

void execute_items(struct request *r, struct item_step *steps, size_t count,
                   struct request_loan *loan)
{
    execute_items_until(r, steps, count, loan, (struct mono_us){INT64_MAX});
}

/* --- Outcomes --------------------------------------------------------------------------------- */

/* Returns the type by which drivers decide whether they try a late write again. */
static const char *late_type(const struct request *r, enum cas_stage stage)
{
    bool is_logged = r->cas_kind == CAS_OF_PLAIN && strcmp(r->write_type, "BATCH") == 0;
    if (stage == CAS_COMMIT_LATE)
        return r->cas_kind == CAS_OF_PLAIN ? r->write_type : "SIMPLE";
    return is_logged && stage == CAS_NOTHING_DONE ? "BATCH_LOG" : "CAS";
}

/* What a client is told whose operation has no known end, or a late one. */
static err_t tell_late(struct request *r, enum cas_stage stage, uint16_t contentions)
{
    const struct message_cas *c = r->cas;
    bool writes = transaction_may_write(c->run);
    r->host->counters.timeouts++;
    r->fail.consistency = writes && stage == CAS_COMMIT_LATE ? c->commit : c->serial;
    r->fail.required = level_block_for(r->fail.consistency, &cas_table(c->run)->ks->replication,
                                       r->host->topology->local_dc);
    r->fail.failures_count = contentions;
    r->fail.received = 0;
    r->fail.write_type = late_type(r, stage);
    if (writes && stage == CAS_UNKNOWN)
        return fail_set(
            &r->fail, ERR_CAS_WRITE_UNKNOWN,
            "CAS operation result is unknown - proposal accepted by 0 but not a quorum.");
    return fail_set(&r->fail, writes ? ERR_WRITE_TIMEOUT : ERR_READ_TIMEOUT,
                    "Operation timed out - received only 0 responses.");
}

static err_t tell_failure(struct request *r, err_t err)
{
    const struct message_cas *c = r->cas;
    bool is_told = c->fail.err == err && !bytes_is_null(c->fail.message);
    if (is_told)
        r->fail = c->fail;
    if (err == ERR_TIMED_OUT)
        return tell_late(r, c->stage, c->contentions);
    return is_told ? checks_tell(r, err)
                   : outcome_of_shard(&r->host->coord, r->consistency, "CAS", NULL, err, &r->fail);
}

void execute_cas_reply(struct request *r, struct message *m)
{
    r->refs--;
    bool is_stale = m->err == ERR_STALE_EPOCH && !r->answered && r->cas->stage == CAS_NOTHING_DONE;
    if (is_stale && without_rounds(r)) {
        execute_fail(r, tell_no_rounds(r, without_rounds(r)));
        return;
    }
    /* The table of rounds has been created since the operation was sent. */
    if (is_stale && m->epoch < r->host->coord.view->epoch) {
        send(r);
        return;
    }
    if (m->err == ERR_LONG_CALLS && !r->answered) {
        err_t err = rehearse(r);
        if (err == OK)
            send(r);
        else
            execute_fail(r, checks_tell(r, take_failure(r, err)));
        return;
    }
    if (m->err == OK) {
        respond(r);
    } else if (!r->answered) {
        request_fail(r, tell_failure(r, m->err));
    }
    execute_finish(r);
}

bool execute_cas_waits(struct request *r)
{
    if (r->cas_kind != CAS_OF_ITEMS || r->refs == 0 || r->deadline.us != r->cas->head.deadline.us)
        return false;
    r->deadline.us = r->host->now.mono.us + OUTCOME_WAIT_US;
    return true;
}

void execute_cas_timeout(struct request *r)
{
    request_fail(r, tell_late(r, CAS_UNKNOWN, 0));
}

void execute_cas_end(struct request *r)
{
    arena_free(&r->cas->memory);
    arena_free(&r->cas->answer);
    if (r->cas->loan)
        request_loan_release(r->cas->loan);
    r->cas = NULL;
}
