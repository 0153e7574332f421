/* From a statement's text or id to the file that executes its kind; replies and time limits. A
 * request waits for the messages that it has sent, and execute_reply() continues it. */
#include "server/coord/outcome.h"
#include "server/execute/checks.h"
#include "server/execute/query_log.h"
#include "server/execute/report.h"
#include "server/execute/slices.h"
#include "server/execute/trace.h"

void execute_finish(struct request *r)
{
    if (r->refs == 0)
        request_done(r);
}

void execute_fail(struct request *r, err_t err)
{
    request_fail(r, err);
    execute_finish(r);
}

void execute_respond_void(struct request *r)
{
    static const struct request_result nothing = {.kind = ANSWER_VOID};
    request_answer(r, &nothing);
}

void execute_respond_rows(struct request *r, const struct describe_result *d, uint32_t first,
                          uint32_t count, struct bytes paging_state)
{
    struct buf rows = {0};
    for (size_t i = 0; i < (size_t)count * d->columns_count; i++)
        value_put(&rows, d->values[(size_t)first * d->columns_count + i]);
    request_answer(r, &(struct request_result){.kind = ANSWER_ROWS,
                                               .columns = d->columns,
                                               .columns_count = d->columns_count,
                                               .paging_state = paging_state,
                                               .rows_count = count,
                                               .rows = buf_bytes(&rows),
                                               .buffer = &rows});
    buf_free(&rows);
}

/* --- Values and environment ------------------------------------------------------------------- */

/* Values by name are put in the order of the statement's markers; Cassandra takes the last of equal
 * names too. */
static err_t bind_values(struct request *r, const struct query_params *p, bool prepared)
{
    const struct statement *s = r->statement;
    const struct bytes *values = p->values;
    uint16_t count = p->values_count;
    if (p->names) {
        struct bytes *ordered = arena_alloc(&r->arena, sizeof *ordered * s->binds_count);
        count = 0;
        for (uint16_t i = 0; i < s->binds_count; i++) {
            for (uint16_t k = 0; k < p->values_count; k++) {
                if (!bytes_equal(p->names[k], s->binds[i].name))
                    continue;
                ordered[count++] = p->values[k];
                break;
            }
        }
        values = ordered;
    }
    if (count != s->binds_count) {
        if (prepared)
            return fail_set(&r->fail, ERR_INVALID,
                            "there were %u markers(?) in CQL but %u bound variables",
                            s->binds_count, count);
        return fail_set(&r->fail, ERR_INVALID, "Invalid amount of bind variables");
    }
    r->env.values = values;
    r->env.values_count = count;
    if (query_log_is_on(r->host))
        query_log_begin(r, p, prepared);
    return OK;
}

void execute_set_env(struct request *r, const struct query_params *p)
{
    struct execute_host *h = r->host;
    r->env = (struct exec_env){
        .now = h->now,
        .now_s = p->has_now ? p->now_s : wall_s(h->now.wall),
        .is_now_given = p->has_now,
        .timestamp_us =
            p->has_timestamp ? p->timestamp_us : timestamps_next(&h->timestamps, h->now),
        .has_timestamps_of_nodes = !p->has_timestamp,
        .random = &h->random,
        .timeuuid = &h->timeuuid,
        .arena = &r->arena,
        .protocol_version = r->caller->version,
        .batch_limits = &h->limits->batches,
        .logs = &h->logs,
        .function_limits = &h->limits->functions,
        .warnings = &r->warnings,
        .fail = &r->fail,
    };
}

err_t execute_set_deadline(struct request *r, int64_t default_us)
{
    int64_t us = 0;
    TRY(statement_timeout_us(r->statement, &r->env, &us));
    r->deadline.us = r->started.us + (us > 0 ? us : default_us);
    return OK;
}

/* --- Dispatch --------------------------------------------------------------------------------- */

static void use_execute(struct request *r)
{
    struct bytes name = r->statement->use_keyspace;
    if (schema_keyspace(r->host->schema, name) == NULL) {
        execute_fail(
            r, fail_set(&r->fail, ERR_INVALID, "Keyspace '%.*s' does not exist", BYTES_FMT(name)));
        return;
    }
    caller_set_keyspace(r->caller, name);
    request_answer(r, &(struct request_result){.kind = ANSWER_KEYSPACE});
    execute_finish(r);
}

static void execute(struct request *r, const struct query_params *p, struct bytes text,
                    struct bytes keyspace)
{
    err_t err = authorize(r, r->statement, keyspace);
    if (__builtin_expect(err != OK, 0)) {
        execute_fail(r, err);
        return;
    }
    if (__builtin_expect(r->statement->has_masks, 0))
        r->env.masks = authorize_masks(r, r->statement);
    switch (r->statement->kind) {
    case STATEMENT_SELECT: execute_select(r, p); return;
    case STATEMENT_MODIFY:
    case STATEMENT_BATCH:
    case STATEMENT_TRANSACTION: execute_modify(r, p); return;
    case STATEMENT_USE: use_execute(r); return;
    case STATEMENT_TRUNCATE:
    case STATEMENT_DDL: execute_change(r, guardrails_rewrite(r, text), keyspace); return;
    case STATEMENT_ACCESS: access_execute(r, text, keyspace); return;
    case STATEMENT_ACCESS_LIST: access_list(r, keyspace); return;
    case STATEMENT_DESCRIBE: describe_execute(r, p, keyspace); return;
    }
}

/* A negative one means that there are no pages. */
static err_t check_page_size(struct request *r, const struct query_params *p)
{
    return p->page_size ? OK : fail_set(&r->fail, ERR_PROTOCOL, "The page size cannot be 0");
}

void execute_query(struct request *r, const struct request_query *q)
{
    r->host->counters.regular_executed++;
    r->text = q->text;
    struct bytes keyspace =
        bytes_is_null(q->params.keyspace) ? r->caller->keyspace : q->params.keyspace;
    err_t err = check_page_size(r, &q->params);
    if (err == OK)
        err = request_compile(r, q->text, keyspace, &r->statement);
    if (r->trace)
        trace_query(r, q, err);
    if (err == OK) {
        execute_set_env(r, &q->params);
        err = bind_values(r, &q->params, false);
    }
    if (err != OK)
        execute_fail(r, err);
    else
        execute(r, &q->params, q->text, keyspace);
}

void execute_prepared(struct request *r, const struct request_execute *x)
{
    struct prepared *p = NULL;
    struct bytes known = x->result_metadata_id;
    if (r->trace)
        trace_execute(r, x);
    r->host->counters.prepared_executed++;
    err_t err = execute_find_prepared(r, x->id, known, &p);
    if (err == OK)
        err = check_page_size(r, &x->params);
    if (err == OK) {
        r->statement = statement_ref(p->statement);
        /* Some drivers that name no shape never replace the columns that they were told first, but
         * all read those that come with the rows. */
        if (bytes_is_null(known))
            r->knows_columns &= p->suspects_last == 0;
        else if (!bytes_equal(known, bytes_of(p->metadata_id, 16)) && r->statement->result_count)
            r->new_shape = arena_dup(&r->arena, bytes_of(p->metadata_id, 16)).p;
        execute_set_env(r, &x->params);
        err = bind_values(r, &x->params, true);
    }
    if (err != OK)
        execute_fail(r, err);
    else
        execute(r, &x->params, p->text, p->keyspace);
}

void execute_own(struct request *r, struct statement *s, const struct query_params *p)
{
    r->statement = statement_ref(s);
    execute_set_env(r, p);
    r->env.values = p->values;
    r->env.values_count = p->values_count;
    execute(r, p, s->ast->text, BYTES_NULL);
}

void execute_reply(struct sender *request, struct message *m)
{
    struct request *r = container_of(request, struct request, sender);
    if (__builtin_expect(r->slices != NULL, 0))
        slices_reply(r, m);
    else
        execute_take_reply(r, m);
}

void execute_take_reply(struct request *r, struct message *m)
{
    if (m->trace)
        trace_take(r, m);
    if (r->report)
        report_take(r, m);
    switch (r->kind) {
    case REQUEST_SELECT: execute_select_reply(r, m); return;
    case REQUEST_VIEW: execute_view_reply(r, m); return;
    case REQUEST_WRITE: execute_write_reply(r, m); return;
    case REQUEST_CAS: execute_cas_reply(r, m); return;
    case REQUEST_PREPARE:
        if (--r->refs == 0)
            prepare_respond(r);
        return;
    case REQUEST_CHANGE:
        if (m->verb == VERB_PASSWORD)
            access_hashed(r, m);
        else
            execute_change_reply(r, m);
        return;
    case REQUEST_IMPORT: execute_import_reply(r, m); return;
    case REQUEST_SEAL: execute_seal_reply(r, m); return;
    case REQUEST_LOGIN: login_reply(r, m); return;
    case REQUEST_TRACE: trace_reply(r, m); return;
    }
}

/* --- Time ------------------------------------------------------------------------------------- */

/* Such a request looks at its deadline itself, and is not to be touched. */
static bool is_in_step(const struct request *r)
{
    return r->slices && slices_is_in_step(r);
}

static void time_out(struct request *r)
{
    struct execute_host *h = r->host;
    if (r->kind == REQUEST_CAS && execute_cas_waits(r))
        return;
    h->counters.timeouts++;
    if (r->is_paused) {
        request_fail(r, r->fail.err);
        request_leave_caller(r);
    } else if (r->kind <= REQUEST_VIEW) {
        request_fail(r, r->read ? coord_read_timeout(r->read, &r->fail)
                                : outcome_silence(r->consistency, NULL, &r->fail));
        request_leave_caller(r);
    } else if (r->kind == REQUEST_WRITE) {
        execute_write_timeout(r);
    } else if (r->kind == REQUEST_CAS) {
        execute_cas_timeout(r);
    } else if (r->kind == REQUEST_SEAL) {
        execute_seal_timeout(r);
    } else {
        request_fail(r, fail_set(&r->fail, ERR_SERVER, "Operation timed out"));
    }
    r->answered = true;
    /* A read that waited for its turn has nothing out: nobody else would end it. */
    if (r->kind == REQUEST_SELECT && r->read)
        r->refs = execute_select_refs(r, coord_read_progress(r->read));
    if (r->kind == REQUEST_VIEW && coord_read_progress(r->read) == COORD_ENDED)
        r->refs = --r->reads_out;
    execute_finish(r);
}

/* Requests that would ask one more node by now. */
static void tick_spares(struct execute_host *h)
{
    if (h->spares_due.us > h->now.mono.us)
        return;
    h->spares_due = MONO_NEVER;
    list_for_each_safe(it, tmp, &h->requests)
    {
        struct request *r = container_of(it, struct request, link);
        if (is_in_step(r))
            continue;
        if (r->kind == REQUEST_WRITE && !r->answered) {
            execute_write_tick(r);
            continue;
        }
        if (r->read == NULL || r->answered)
            continue;
        if (r->is_paused) {
            execute_wake_at(h, r->deadline);
            continue;
        }
        enum coord_progress progress = coord_read_tick(r->read, h->out);
        if (r->kind == REQUEST_SELECT)
            execute_select_progress(r, progress);
        else
            execute_view_read(r, r->read, progress);
    }
}

void execute_tick(struct execute_host *h)
{
    const struct member *self = view_self(h->coord.view);
    if (self && self->takes_clients) /* before, the node may still be finding out the time */
        timestamps_see(&h->timestamps, h->now);
    list_for_each_safe(it, tmp, &h->requests)
    {
        struct request *r = container_of(it, struct request, link);
        if (!r->answered && r->deadline.us <= h->now.mono.us && !is_in_step(r))
            time_out(r);
    }
    tick_spares(h);
}
