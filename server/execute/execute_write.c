/* INSERT, UPDATE, DELETE and BATCH, from compiled statement to response: runs the reads that an
 * update needs (prior_reads.h), builds its mutations, and reports the coordinator's verdict. */
#include "cql/data/consistency.h"
#include "cql/plan/write/change_log.h"
#include "cql/schema/cdc.h"
#include "cql/schema/outdated.h"
#include "server/coord/outcome.h"
#include "server/execute/checks.h"
#include "server/execute/prior_reads.h"
#include "server/execute/query_log.h"
#include "server/execute/report.h"
#include "server/execute/slices.h"
#include "server/execute/trace.h"

/* The request lives as long as its write or one of its reads has messages out. */
static void count_refs(struct request *r)
{
    r->refs = r->write.pending + r->reads_out;
}

/* Follows the answer to the client, who does not wait for the remaining replies. */
static void finish_answered(struct request *r)
{
    if (r->refs)
        request_leave_caller(r);
    execute_finish(r);
}

/* The write may want to be looked at sooner than the next tick. */
static void note_due(struct request *r)
{
    if (__builtin_expect(r->write.due.us != 0, 0))
        execute_wake_at(r->host, r->write.due);
}

/* Makes mutations fit the tables of the newest schema. Rows of a log can be added to the same
 * mutation, so replicas that have it already are not changed twice. That is not enough for rounds,
 * nor for images, which need rows that were not read: then the client is told of a timeout. */
static err_t catch_up_with_tables(struct request *r, struct coord_write_options *o)
{
    struct coord_mutation *all = arena_array(&r->arena, struct coord_mutation, o->count);
    size_t room = MODIFY_BYTES_MAX;
    for (size_t i = 0; i < o->count; i++) {
        const struct coord_mutation *was = &o->mutations[i];
        const struct table *t = schema_table_by_id(r->host->schema, &was->table->id);
        struct built_mutation m = {.table = t, .token = was->token, .bytes = was->bytes};
        if (t == NULL)
            return outcome_table_is_gone(true, &r->fail);
        if (table_is_outdated(was->table, t) && (table_is_transactional(t) || cdc_has_images(t) ||
                                                 change_log_attach(&m, NULL, &room, &r->env) != OK))
            return outcome_silence(r->consistency, r->write_type, &r->fail);
        all[i] = (struct coord_mutation){t, m.token, m.bytes};
    }
    o->mutations = all;
    return OK;
}

static err_t start_write(struct request *r, const struct coord_write_options *o)
{
    TRY(coord_write_start(&r->write, o, r->host->out, &r->fail));
    count_refs(r);
    note_due(r);
    if (r->is_watched)
        request_sent(r);
    return OK;
}

/* Starts a write whose tables may have changed since its statement was compiled. */
static err_t start_late_write(struct request *r, struct coord_write_options o)
{
    TRY(catch_up_with_tables(r, &o));
    coord_write_end(&r->write);
    TRY(start_write(r, &o));
    coord_write_keep_schema(&r->write, r->host->schema);
    return OK;
}

/* Sends the reads that the statement still needs before it can be built, or builds and writes. */
static err_t modify_advance(struct request *r)
{
    struct execute_host *h = r->host;
    const struct read_command *reads;
    size_t reads_count = modify_reads(r->modify, &reads);
    if (reads_count && !prior_reads_are_answered(r)) {
        err_t err = prior_reads_send(r);
        count_refs(r);
        if (r->is_watched)
            request_sent(r);
        if (err != OK || !prior_reads_are_answered(r))
            return err;
    }
    struct built_mutation *built;
    size_t count;
    TRY(modify_build(r->modify, &built, &count));
    struct coord_mutation *mutations = arena_alloc(&r->arena, sizeof *mutations * count);
    bool may_be_sloppy = r->statement == NULL || !r->statement->is_strict, is_sloppy = false;
    for (size_t i = 0; i < count; i++) {
        const struct table *t = built[i].table;
        if (table_is_local(t))
            return checks_refuse_table(r, t);
        is_sloppy |= t->options.sloppy_quorum;
        mutations[i] =
            (struct coord_mutation){.table = t, .token = built[i].token, .bytes = built[i].bytes};
    }
    if (count == 0) {
        execute_respond_void(r);
        return OK;
    }
    if (r->measured == LATENCY_BATCH)
        histogram_record(&h->counters.batches[strcmp(r->write_type, "BATCH") != 0], (int64_t)count,
                         1);
    if (r->counts)
        execute_counter_measure(r, count);
    if (r->trace)
        trace_write(r, count);
    if (__builtin_expect(is_sloppy, 0) && may_be_sloppy)
        report_expect_sloppy(r);
    if (r->report && count == 1)
        report_key(r, mutations[0].table, mutations[0].token);
    struct coord_write_options o = {.env = &h->coord,
                                    .cl = r->consistency,
                                    .type = r->write_type,
                                    .mutations = mutations,
                                    .count = count,
                                    .deadline = r->deadline,
                                    .arena = &r->arena,
                                    .sender = &r->sender,
                                    .kind = r->env.request_id.p ? WRITE_BATCH : WRITE_CLIENT,
                                    .role = request_role(r),
                                    .may_be_sloppy = may_be_sloppy,
                                    .counts = r->counts};
    bool is_late = reads_count || (r->slices && slices_have_paused(r));
    return __builtin_expect(is_late, 0) ? start_late_write(r, o) : start_write(r, &o);
}

static void write_failure(struct request *r, err_t err)
{
    r->host->counters.timeouts += err == ERR_WRITE_TIMEOUT;
    r->host->counters.overloaded += err == ERR_OVERLOADED;
    request_fail(r, err);
}

/* Replicas have refused the write as outdated. Once all have answered it is sent again with what it
 * lacked. Returns false if the client is to be answered now. Some replica may have applied it, so
 * whatever stops it here is a timeout. */
static bool writes_again(struct request *r)
{
    if (r->answered)
        return false;
    if (r->write.pending)
        return true;
    if (start_late_write(r, *coord_write_outdated(&r->write)) == OK)
        return coord_write_progress(&r->write) == COORD_WAIT;
    write_failure(r, outcome_silence(r->consistency, r->write_type, &r->fail));
    return false;
}

/* The write is decided, or over. */
static void answer_write(struct request *r)
{
    if (__builtin_expect(r->write.is_outdated, 0) && writes_again(r))
        return;
    if (!r->answered) {
        err_t err = coord_write_err(&r->write, &r->fail);
        if (__builtin_expect(r->write.is_sloppy, 0) && err == OK)
            report_sloppy(r);
        if (err != OK)
            write_failure(r, err);
        else
            execute_respond_void(r);
    }
    finish_answered(r);
}

void execute_write_timeout(struct request *r)
{
    prior_reads_cancel(r);
    count_refs(r);
    coord_write_timeout(&r->write);
    err_t err = r->write.spread || r->write.counting ? coord_write_err(&r->write, &r->fail) : OK;
    if (err == OK)
        err = outcome_silence(r->consistency, r->write_type, &r->fail);
    request_fail(r, err);
}

/* Follows the error of a request whose write has not begun. Some of its reads may be running. */
static void end_unwritten(struct request *r)
{
    r->answered = true;
    prior_reads_cancel(r);
    count_refs(r);
    finish_answered(r);
}

static void modify_step(struct request *r)
{
    err_t err = modify_advance(r);
    if (err != OK) {
        request_fail(r, err);
        end_unwritten(r);
    } else if (r->write.spread && coord_write_progress(&r->write) != COORD_WAIT) {
        answer_write(r);
    } else {
        execute_finish(r);
    }
}

static inline __attribute__((always_inline)) void
begin_modify(struct request *r, const struct modify_part *parts, size_t count,
             enum modify_batch batch, uint16_t serial_consistency)
{
    if (__builtin_expect(cas_is_wanted(parts, count), 0)) {
        execute_cas(r, parts, count, batch, serial_consistency);
        return;
    }
    r->kind = REQUEST_WRITE;
    err_t err = modify_begin(parts, count, batch, &r->env, &r->modify);
    if (err == OK && __builtin_expect(checks_watch_writes(r), 0)) {
        checks_attach(r, parts, count);
        err = checks_write(r, r->modify, serial_consistency);
    }
    if (err != OK) {
        execute_fail(r, err);
        return;
    }
    /* A batch without conditions is not refused at a serial level: it needs as many replicas. */
    if (__builtin_expect(r->measured == LATENCY_BATCH, 0) && level_is_serial(r->consistency))
        r->consistency = r->consistency == CL_SERIAL ? CL_QUORUM : CL_LOCAL_QUORUM;
    r->told_id = r->env.request_id;
    modify_step(r);
}

struct first_step {
    struct modify_part *parts;
    size_t count;
    enum modify_batch batch;
    uint16_t serial_consistency;
};

static void take_first_step(struct request *r, void *arg)
{
    const struct first_step *x = arg;
    begin_modify(r, x->parts, x->count, x->batch, x->serial_consistency);
}

static void modify_execute(struct request *r, const struct modify_part *parts, size_t count,
                           enum modify_batch batch, uint16_t serial_consistency)
{
    if (__builtin_expect(!modify_calls_functions(parts, count), 1)) {
        begin_modify(r, parts, count, batch, serial_consistency);
        return;
    }
    struct first_step *x = arena_new(&r->arena, struct first_step);
    *x = (struct first_step){arena_array(&r->arena, struct modify_part, count), count, batch,
                             serial_consistency};
    memcpy(x->parts, parts, count * sizeof *parts);
    slices_begin(r, take_first_step, x);
}

static bool waits_for_reads(const struct request *r)
{
    return r->prior_reads && !r->answered && !prior_reads_are_answered(r);
}

/* Goes on after the reads that the write waits for have made progress, or one has failed. */
static void follow_reads(struct request *r, err_t err)
{
    count_refs(r);
    if (err == OK) {
        modify_step(r);
        return;
    }
    execute_read_failure(r, err);
    end_unwritten(r);
}

void execute_write_tick(struct request *r)
{
    if (waits_for_reads(r)) {
        follow_reads(r, prior_reads_tick(r));
        return;
    }
    if (r->write.due.us == 0)
        return;
    if (r->write.due.us <= r->host->now.mono.us)
        coord_write_tick(&r->write, r->host->out);
    count_refs(r);
    note_due(r);
}

static void take_read_reply(struct request *r, struct message *m)
{
    bool waits = waits_for_reads(r);
    err_t err = prior_reads_reply(r, m);
    if (waits) {
        follow_reads(r, err);
        return;
    }
    count_refs(r);
    execute_finish(r);
}

void execute_write_reply(struct request *r, struct message *m)
{
    if (coord_read_of(m)) {
        take_read_reply(r, m);
        return;
    }
    struct write_loss *loss = coord_write_loss(m);
    if (__builtin_expect(loss != NULL, 0))
        loss_take(r, loss);
    enum coord_progress progress = coord_write_reply(&r->write, m, r->host->out);
    if (__builtin_expect(r->host->limits->has_ideal_cl, 0))
        coord_write_note_ideal(&r->write, r->host->limits->ideal_cl, r->started, r->fail.err != OK);
    count_refs(r);
    if (r->is_watched)
        request_sent(r);
    if (progress != COORD_WAIT)
        answer_write(r);
    else
        note_due(r);
}

static err_t batch_parts(struct request *r, const struct request_batch *b,
                         struct modify_part *parts, struct bytes keyspace)
{
    size_t compiled_bytes = 0;
    for (uint16_t i = 0; i < b->count; i++) {
        const struct batch_item *item = &b->items[i];
        struct statement *s;
        if (item->prepared) {
            struct prepared *p;
            TRY(execute_find_prepared(r, item->text_or_id, BYTES_NULL, &p));
            s = statement_ref(p->statement);
        } else {
            r->text = item->text_or_id; /* The audit log needs the text that an error quotes. */
            TRY(request_compile(r, item->text_or_id, keyspace, &s));
            r->text = BYTES_NULL;
            compiled_bytes += statement_bytes(s);
        }
        request_keep_statement(r, s);
        if (compiled_bytes > r->host->limits->memory_bytes_max)
            return fail_set(&r->fail, ERR_INVALID,
                            "The statements of this batch need more than the %zu MiB that "
                            "native_transport_max_request_data_in_flight gives a shard. Prepare "
                            "them, or send smaller batches",
                            r->host->limits->memory_bytes_max >> 20);
        if (s->kind != STATEMENT_MODIFY)
            return fail_set(&r->fail, ERR_INVALID,
                            "Invalid statement in batch: only UPDATE, INSERT and DELETE statements "
                            "are allowed.");
        TRY(authorize(r, s, keyspace));
        if (__builtin_expect(s->has_masks, 0))
            r->env.masks |= authorize_masks(r, s);
        if (item->values_count != s->binds_count)
            return fail_set(&r->fail, ERR_INVALID,
                            "There were %u markers(?) in CQL but %u bound variables",
                            s->binds_count, item->values_count);
        parts[i] = (struct modify_part){
            .statement = s, .values = item->values, .values_count = item->values_count};
    }
    return OK;
}

void execute_batch(struct request *r, const struct request_batch *b)
{
    struct execute_host *h = r->host;
    struct modify_part *parts = arena_array(&r->arena, struct modify_part, b->count);
    struct bytes keyspace =
        bytes_is_null(b->params.keyspace) ? r->caller->keyspace : b->params.keyspace;
    if (r->trace)
        trace_batch(r, b);
    r->is_batch = true;
    r->consistency = b->params.consistency;
    r->measured = LATENCY_BATCH;
    r->deadline.us = r->started.us + h->limits->write_timeout_us;
    r->write_type = b->type == 0 ? "BATCH" : b->type == 1 ? "UNLOGGED_BATCH" : "COUNTER";
    execute_set_env(r, &b->params);
    err_t err = batch_parts(r, b, parts, keyspace);
    if (query_log_is_on(h) && err == OK)
        query_log_begin_batch(r, b);
    r->counts = err == OK && b->count && parts[0].statement->counts;
    if (r->counts) {
        r->deadline.us = r->started.us + h->limits->counter_timeout_us;
        err = execute_counter_begin(r, parts[0].statement);
    }
    enum modify_batch kind = MODIFY_BATCH_LOGGED + (enum modify_batch)b->type;
    r->env.request_id = r->request_id;
    if (err != OK)
        execute_fail(r, err);
    else
        modify_execute(r, parts, b->count, kind, b->params.serial_consistency);
}

void execute_modify(struct request *r, const struct query_params *p)
{
    const struct statement *s = r->statement;
    r->consistency = (uint16_t)statement_consistency(s, p->consistency);
    r->measured = s->kind == STATEMENT_BATCH ? LATENCY_BATCH : LATENCY_WRITE;
    r->write_type = s->kind != STATEMENT_BATCH      ? "SIMPLE"
                    : s->batch_type == BATCH_LOGGED ? "BATCH"
                                                    : "UNLOGGED_BATCH";
    r->counts = s->counts;
    err_t err = __builtin_expect(s->counts, 0) ? execute_counter_begin(r, s) : OK;
    if (err == OK)
        err = execute_set_deadline(r, s->counts ? r->host->limits->counter_timeout_us
                                                : r->host->limits->write_timeout_us);
    if (err != OK) {
        execute_fail(r, err);
        return;
    }
    struct modify_part part = {
        .statement = s, .values = r->env.values, .values_count = r->env.values_count};
    r->env.request_id = r->request_id;
    modify_execute(r, &part, 1, MODIFY_ALONE, p->serial_consistency);
}
