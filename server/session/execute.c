/* One request from compiled statement to response: the steps between plan and coordinator. A
 * request waits in one of these places, and execute_reply() continues it there: reads that an
 * update needs first, its writes, the reads of a select, the other shards' taking over of a
 * prepared statement, control's schema change. */
#include "server/cluster/features.h"
#include "server/coord/outcome.h"
#include "server/session/checks.h"
#include "server/session/report.h"
#include "server/session/trace.h"

enum {
    /* a page that is so large ends, however many rows it is to have */
    PAGE_BYTES_MAX = 4 * 1024 * 1024,
    RESULT_BYTES_ALWAYS = 64 * 1024, /* of a result, whatever memory others take */
    /* A refusal is told one to five such steps after the request came. */
    PAUSE_STEP_US = 20 * 1000,
    PAUSE_STEPS = 4,
};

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
    size_t at;
    struct buf *out = request_begin_response(r, OPCODE_RESULT, &at);
    if (out) {
        buf_be32(out, RESULT_VOID);
        request_end_response(r, out, at);
    }
}

/* --- Values and environment ------------------------------------------------------------------- */

/* The wire's "unset" becomes plan's. Values are in the request's arena, so they may be changed in
 * place. */
const struct bytes *execute_values(struct request *r, const struct bytes *values, uint16_t count)
{
    for (uint16_t i = 0; i < count; i++) {
        if (values[i].p != wire_unset)
            continue;
        struct bytes *copy = arena_alloc(&r->arena, sizeof *copy * count);
        for (uint16_t k = 0; k < count; k++)
            copy[k] = values[k].p == wire_unset ? bytes_unset() : values[k];
        return copy;
    }
    return values;
}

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
    r->env.values = execute_values(r, values, count);
    r->env.values_count = count;
    return OK;
}

void execute_set_env(struct request *r, const struct query_params *p)
{
    struct session_host *h = r->host;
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
        .protocol_version = r->version,
        .batch_limits = &h->limits->batches,
        .logs = &h->logs,
        .function_limits = &h->limits->functions,
        .warnings = &r->warnings,
        .key_forms = h->coord.view->features >= FEATURE_KEY_FORMS,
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

/* --- SELECT ----------------------------------------------------------------------------------- */

/* False if checks_selected() has nothing to say. */
static bool may_have_read_much(const struct request *r)
{
    const struct coord_limits *l = r->host->coord.limits;
    if (r->session && guardrails_any(r))
        return true;
    return r->read && l &&
           (l->read_bytes_warn > 0 ||
            coord_read_tombstones(r->read) > (uint64_t)l->tombstones_warn);
}

void execute_select_respond(struct request *r)
{
    uint32_t count = 0;
    struct bytes paging_state = BYTES_NULL;
    err_t err = select_finish(r->run, &count, &paging_state);
    if (err == OK && r->rows.n > r->host->limits->frame_bytes_max && r->rows.n > 256u * 1024 * 1024)
        err = fail_set(&r->fail, ERR_INVALID, "The result is larger than 256 MiB: use paging");
    if (err == OK && __builtin_expect(may_have_read_much(r), 0))
        err = checks_selected(r, count);
    if (err != OK) {
        request_fail(r, err);
        return;
    }
    size_t at;
    struct buf *out = request_begin_response(r, OPCODE_RESULT, &at);
    if (out == NULL)
        return;
    buf_be32(out, RESULT_ROWS);
    execute_put_metadata(r, paging_state, out);
    buf_be32(out, count);
    request_end_with_rows(r, out, at);
}

/* Memory is scarce: a page ends early, a small result does not matter. Only what is large and not
 * paged has to fail. */
static err_t spare_memory(struct request *r)
{
    const struct session_limits *l = r->host->limits;
    if (select_shorten_page(r->run) || r->rows.n <= RESULT_BYTES_ALWAYS)
        return OK;
    if (r->rows.n > l->memory_bytes_max / 2)
        return fail_set(&r->fail, ERR_INVALID, "The result is larger than %zu MiB: use paging",
                        l->memory_bytes_max / 2 >> 20);
    r->host->counters.overloaded++;
    return fail_set(&r->fail, ERR_OVERLOADED,
                    "Too many large results without paging are under way; use paging or retry "
                    "later");
}

static err_t sink_consume(void *ctx, struct bytes result, bool more, bool *want_more)
{
    struct request *r = ctx;
    if (r->rows.n > 256u * 1024 * 1024)
        return fail_set(&r->fail, ERR_INVALID, "The result is larger than 256 MiB: use paging");
    bool of_view = r->statement->base != NULL;
    size_t held = of_view ? select_view_bytes(r->run) : 0, before = r->rows.n;
    if (before == 0 && result.n > r->rows.cap && r->host->spare_rows_count) {
        buf_free(&r->rows);
        r->rows = r->host->spare_rows[--r->host->spare_rows_count];
    }
    TRY(select_consume(r->run, result, more, want_more));
    size_t grown = r->rows.n - before;
    if (of_view)
        grown += select_view_bytes(r->run) - held;
    if (__builtin_expect(r->is_whole && *want_more, 0)) {
        if (!select_end_here(r->run))
            return fail_set(&r->fail, ERR_INVALID,
                            "A SERIAL read looks at %zu MiB of a partition at most: use paging, or "
                            "another consistency level",
                            COORD_WHOLE_BYTES_MAX >> 20);
        *want_more = false;
    }
    bool has_room = session_host_has_room(r->host, grown);
    r->bytes_charged += grown;
    r->host->requests_bytes += grown;
    return has_room ? OK : spare_memory(r);
}

static uint32_t sink_rows_wanted(void *ctx)
{
    return select_rows_wanted(((struct request *)ctx)->run);
}

static err_t select_start(struct request *r, const struct query_params *p)
{
    struct session_host *h = r->host;
    const struct statement *s = r->statement;
    r->consistency = (uint16_t)statement_consistency(s, p->consistency);
    TRY(execute_set_deadline(r, h->limits->read_timeout_us));
    TRY(coord_read_check(&h->coord, r->consistency, s->table, &r->fail));
    struct select_options o = {
        .page_size = p->page_size, .paging_state = p->paging_state, .page_bytes = PAGE_BYTES_MAX};
    if (__builtin_expect(s->table->is_virtual, 0))
        o.guard = authorize_rows(r, s);
    TRY(select_begin(s, &r->env, &o, &r->rows, &r->run));
    const struct read_command *c = select_command(r->run);
    const struct read_position *position = select_position(r->run);
    if (c == NULL)
        return OK;
    if (__builtin_expect(guardrails_any(r) || h->denylist, 0))
        TRY(checks_read(r, s, c, p->page_size));
    if (s->base) {
        TRY(execute_set_deadline(r, h->limits->range_timeout_us));
        uint64_t rows = h->count_rows ? h->count_rows(h->count_ctx, s->base->table) : 0;
        TRY(select_view_begin(r->run, rows * h->topology->shards, &c, &position));
    }
    if (c == NULL)
        return OK;
    if (c->keys_count > 1 && level_is_serial(r->consistency))
        return fail_set(&r->fail, ERR_INVALID,
                        "SERIAL/LOCAL_SERIAL consistency may only be requested for one partition "
                        "at a time");
    if (c->is_range) {
        r->measured = LATENCY_RANGE;
        if (c->find && h->count_found && s->base == NULL)
            select_pick_find(r->run, h->count_found, h->count_ctx);
        TRY(execute_set_deadline(r, h->limits->range_timeout_us));
    }
    if (r->trace)
        trace_read(r);
    if (__builtin_expect(s->table->options.sloppy_quorum, 0) && !s->is_strict)
        report_expect_sloppy(r);
    if (r->report && !c->is_range && c->keys_count == 1)
        report_key(r, s->table, token_of_key(c->keys[0]));
    if (s->base) {
        execute_view(r, c, position);
        return OK;
    }
    if (__builtin_expect(level_is_serial(r->consistency) && !c->is_range, 0)) {
        r->measured = LATENCY_CAS_READ;
        if (table_is_transactional(c->table))
            r->consistency = CL_SERIAL;
        select_search_nothing(r->run);
        if (execute_needs_barrier(r, c))
            return execute_barrier(r, c);
    }
    execute_select_read(r, c, position);
    return OK;
}

void execute_select_read(struct request *r, const struct read_command *c,
                         const struct read_position *position)
{
    struct session_host *h = r->host;
    struct coord_read_options read = {.env = &h->coord,
                                      .cl = r->consistency,
                                      .command = c,
                                      .position = position,
                                      .local_only = table_is_made(c->table),
                                      .may_be_sloppy = !r->statement->is_strict,
                                      .may_be_refused = r->kind == REQUEST_SELECT,
                                      .sink = {.ctx = r,
                                               .consume = sink_consume,
                                               .rows_wanted = sink_rows_wanted,
                                               .any_order = select_any_order(r->run)},
                                      .deadline = r->deadline,
                                      .arena = &r->arena,
                                      .sender = &r->sender,
                                      .spares = &h->spares,
                                      .sources = report_sources(r)};
    if (__builtin_expect(level_is_serial(r->consistency), 0))
        read.whole = execute_whole(r, c, PAGE_BYTES_MAX);
    r->read = coord_read_start(&read, h->out);
}

static void wake_at(struct session_host *h, struct mono_us due)
{
    if (due.us < h->spares_due.us)
        h->spares_due = due;
}

/* A client that is refused at once asks again at once, and all together. So it is told after a
 * pause (true), whose end it shares with others: each end costs a look at all requests. */
static bool pauses(struct request *r)
{
    struct session_host *h = r->host;
    int64_t steps = 2 + (int64_t)prng_below(&h->random, PAUSE_STEPS);
    struct mono_us end = {(r->started.us / PAUSE_STEP_US + steps) * PAUSE_STEP_US};
    if (r->session == NULL || end.us <= h->now.mono.us)
        return false;
    r->is_paused = true;
    if (end.us < r->deadline.us)
        r->deadline = end;
    wake_at(h, r->deadline);
    return true;
}

/* The read is decided; something of it may still be out. */
static void select_answer(struct request *r)
{
    if (!r->answered) {
        if (r->is_paused)
            return;
        err_t err = coord_read_err(r->read, &r->fail);
        if (__builtin_expect(err != OK, 0) && coord_read_is_refused(r->read)) {
            if (r->session && r->session->throws) {
                r->host->counters.overloaded++;
                r->fail.err = err = ERR_OVERLOADED;
            } else if (pauses(r)) {
                return;
            }
        }
        if (__builtin_expect(r->statement->table->options.sloppy_quorum, 0) && err == OK &&
            coord_read_is_sloppy(r->read))
            report_sloppy(r);
        if (err != OK)
            execute_read_failure(r, err);
        else
            execute_select_respond(r);
        r->answered = true;
    }
    if (r->refs)
        request_leave_session(r);
    execute_finish(r);
}

/* r's read may want to be looked at sooner than the next tick. */
void execute_read_due(struct request *r)
{
    if (view_is_alone(r->host->coord.view))
        return;
    wake_at(r->host, coord_read_deadline(r->read));
}

static bool is_out(const struct request *r, enum coord_progress progress)
{
    return progress != COORD_ENDED || r->is_looking;
}

/* The read wants to know what was decided. Nothing is while the keyspace still has no votes. */
static void look_at_decided(struct request *r, enum coord_progress *progress)
{
    if (execute_look_again(r))
        return;
    *progress = coord_read_told(r->read, &COORD_NOTHING_DECIDED, r->host->out);
    execute_charge_chunks(r);
    r->refs = is_out(r, *progress);
}

static void select_progress(struct request *r, enum coord_progress progress)
{
    r->refs = is_out(r, progress);
    if (__builtin_expect(r->is_whole, 0) && !r->is_looking && !r->answered &&
        coord_read_asks(r->read))
        look_at_decided(r, &progress);
    execute_read_due(r);
    if (r->is_watched)
        request_sent(r);
    if (progress != COORD_WAIT)
        select_answer(r);
}

static void select_execute(struct request *r, const struct query_params *p)
{
    r->kind = REQUEST_SELECT;
    r->measured = LATENCY_READ;
    err_t err = select_start(r, p);
    if (err != OK) {
        execute_fail(r, err);
    } else if (__builtin_expect(r->kind == REQUEST_VIEW, 0)) {
        execute_view_read(r, r->read, coord_read_progress(r->read));
    } else if (r->read) {
        select_progress(r, coord_read_progress(r->read));
    } else if (r->cas == NULL) {
        execute_select_respond(r);
        execute_finish(r);
    }
}

void execute_read_failure(struct request *r, err_t err)
{
    const struct table *t = r->statement ? r->statement->table : NULL;
    err = outcome_of_shard(&r->host->coord, r->consistency, NULL, t, err, &r->fail);
    r->host->counters.timeouts += err == ERR_READ_TIMEOUT;
    checks_tell_of_bytes(r);
    request_fail(r, err);
}

/* What a read holds of the shards' answers is memory of its request, like the result. */
void execute_charge_chunks(struct request *r)
{
    size_t now = coord_read_bytes(r->read), grown = now - r->chunks_charged;
    r->chunks_charged = now;
    r->bytes_charged += grown;
    r->host->requests_bytes += grown;
}

/* What was decided last is known now, or unknown. */
static void look_reply(struct request *r, err_t err)
{
    r->is_looking = false;
    if (r->answered) {
        r->refs = coord_read_progress(r->read) != COORD_ENDED;
        execute_finish(r);
        return;
    }
    enum coord_progress progress =
        coord_read_told(r->read, err == OK ? &r->cas->decided : NULL, r->host->out);
    execute_charge_chunks(r);
    select_progress(r, progress);
}

/* All that was decided before a SERIAL read is where the read finds it. */
static void barrier_reply(struct request *r, struct message *m)
{
    r->refs = 0;
    /* Full disks do not go away while a client waits. */
    bool is_told = m->err == ERR_READ_FAILURE && r->cas->fail.err == m->err && !r->answered;
    if (is_told)
        r->fail = r->cas->fail;
    if (r->is_looking && is_told) {
        coord_read_cancel(r->read);
        request_fail(r, m->err);
        r->answered = true;
        request_leave_session(r);
    }
    if (r->is_looking) {
        /* Once the table of rounds is made, the rows are read again, and then it can look. */
        look_reply(r, m->verb == VERB_CHANGE ? ERR_STALE_EPOCH : m->err);
        return;
    }
    if (m->err != OK || r->answered) {
        if (!r->answered)
            execute_read_failure(r, m->err);
        execute_finish(r);
        return;
    }
    execute_select_read(r, select_command(r->run), select_position(r->run));
    select_progress(r, coord_read_progress(r->read));
}

static void select_reply(struct request *r, struct message *m)
{
    if (__builtin_expect(m->verb == VERB_CAS || m->verb == VERB_CHANGE, 0)) {
        barrier_reply(r, m);
        return;
    }
    enum coord_progress progress = coord_read_reply(r->read, m, r->host->out);
    execute_charge_chunks(r);
    select_progress(r, progress);
}

/* --- Schema changes, USE, DESCRIBE ------------------------------------------------------------ */

void execute_change(struct request *r, struct bytes text, struct bytes keyspace)
{
    r->kind = REQUEST_CHANGE;
    r->deadline.us = r->started.us + r->host->limits->truncate_timeout_us;
    struct message_change *c = arena_new(&r->arena, struct message_change);
    c->head = (struct message){.sender = &r->sender,
                               .from = r->host->shard,
                               .to = ENDPOINT_CONTROL,
                               .verb = VERB_CHANGE,
                               .needs_reply = true};
    c->text = arena_dup(&r->arena, text);
    c->keyspace = arena_dup(&r->arena, keyspace);
    c->arena = &r->arena;
    c->truncate = r->statement->kind == STATEMENT_TRUNCATE;
    c->author = r->session->role;
    c->about_roles = r->statement->kind == STATEMENT_ACCESS;
    const struct ast_statement *ast = r->statement->ast;
    if (r->statement->kind == STATEMENT_DDL && ast->kind == AST_ALTER_KEYSPACE)
        c->places = arena_dup(&r->arena, ast->keyspace.name.text);
    c->checks_permissions = r->session->guarded && r->host->access->authorizes &&
                            (c->about_roles || !r->host->access->only_counts);
    c->fail.arena = &r->arena;
    c->warnings = buf_in(&r->arena);
    r->change = c;
    r->refs = 1;
    message_push(r->host->out, &c->head);
    if (r->is_watched)
        request_sent(r);
}

static void change_reply(struct request *r, struct message *m)
{
    struct message_change *c = r->change;
    r->refs--;
    buf_put_bytes(&r->warnings, buf_bytes(&c->warnings));
    if (m->err != OK) {
        r->fail = c->fail;
        r->fail.arena = &r->arena;
        request_fail(r, m->err);
    } else if (c->changed && c->about_roles) {
        access_respond_changed(r);
    } else if (!c->changed || r->statement->kind != STATEMENT_DDL) {
        execute_respond_void(r);
    } else {
        size_t at;
        struct buf *out = request_begin_response(r, OPCODE_RESULT, &at);
        if (out) {
            buf_be32(out, RESULT_SCHEMA_CHANGE);
            session_put_schema_change(out, &c->event);
            request_end_response(r, out, at);
        }
    }
    execute_finish(r);
}

static void use_execute(struct request *r)
{
    struct bytes name = r->statement->use_keyspace;
    if (schema_keyspace(r->host->schema, name) == NULL) {
        execute_fail(
            r, fail_set(&r->fail, ERR_INVALID, "Keyspace '%.*s' does not exist", BYTES_FMT(name)));
        return;
    }
    session_set_keyspace(r->session, name);
    size_t at;
    struct buf *out = request_begin_response(r, OPCODE_RESULT, &at);
    if (out) {
        buf_be32(out, RESULT_SET_KEYSPACE);
        wire_put_string(out, name);
        request_end_response(r, out, at);
    }
    execute_finish(r);
}

/* --- Dispatch --------------------------------------------------------------------------------- */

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
    case STATEMENT_SELECT: select_execute(r, p); return;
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
        bytes_is_null(q->params.keyspace) ? r->session->keyspace : q->params.keyspace;
    err_t err = check_page_size(r, &q->params);
    if (err == OK)
        err = statement_compile(q->text, r->host->schema, keyspace, r->host->zones, &r->statement,
                                &r->fail);
    if (r->trace)
        trace_query(r, q, err);
    if (err == OK) {
        execute_set_env(r, &q->params);
        r->skip_metadata = (q->params.flags & QUERY_SKIP_METADATA) != 0;
        err = bind_values(r, &q->params, false);
    }
    if (err != OK)
        execute_fail(r, err);
    else
        execute(r, &q->params, q->text, keyspace);
}

/* The key of an unknown id for heard.c, apart from the numbers of shapes. */
static uint64_t refused_id(const uint8_t *id)
{
    return load_be64(id) | 1ull << 63;
}

static err_t unprepared(struct request *r, struct bytes id, const struct prepared *p)
{
    if (p)
        heard_refused(r->session, p->shape);
    if (id.n == sizeof p->id)
        heard_refused(r->session, refused_id(id.p));
    struct buf hex = buf_in(&r->arena);
    for (size_t i = 0; i < id.n; i++)
        buf_printf(&hex, "%02x", id.p[i]);
    r->fail.id = id;
    return fail_set(&r->fail, ERR_UNPREPARED,
                    "Prepared query with ID %.*s not found (either the query was not prepared on "
                    "this host (maybe the host has "
                    "been restarted?) or you have prepared too many queries and it has been "
                    "evicted from the internal cache)",
                    (int)hex.n, hex.p ? (const char *)hex.p : "");
}

/* Whether r was made with the shape that p has now. It seems that r's session used p when it had
 * another one. */
static bool knows_shape(const struct request *r, const struct prepared *p, struct bytes metadata_id)
{
    return r->session->id > p->suspects_last ||
           bytes_equal(metadata_id, bytes_of(p->metadata_id, sizeof p->metadata_id)) ||
           heard_knows(r->session, p->shape);
}

err_t execute_look_closer(struct request *r, struct prepared *p, struct bytes id,
                          struct bytes metadata_id)
{
    if (p == NULL || !prepared_refresh(r->host, p) ||
        ((p->suspects & prepared_user(r->session)) && !knows_shape(r, p, metadata_id)))
        return unprepared(r, id, p);
    return OK;
}

void execute_prepared(struct request *r, const struct request_execute *x)
{
    struct prepared *p = NULL;
    struct bytes known = r->version >= 5 ? x->result_metadata_id : BYTES_NULL;
    r->host->counters.prepared_executed++;
    err_t err = execute_find_prepared(r, x->id, known, &p);
    if (err == OK)
        err = check_page_size(r, &x->params);
    if (err == OK) {
        r->statement = statement_ref(p->statement);
        /* Before v5 some drivers never replace the columns that they were told first, but all read
         * those that come with the rows. */
        r->skip_metadata = (x->params.flags & QUERY_SKIP_METADATA) != 0 &&
                           (r->version >= 5 || p->suspects_last == 0);
        if (r->version >= 5 && !bytes_equal(known, bytes_of(p->metadata_id, 16))) {
            uint8_t *id = arena_alloc(&r->arena, 16);
            memcpy(id, p->metadata_id, 16);
            r->metadata_id = id;
            r->metadata_changed = r->statement->result_count > 0;
        }
        execute_set_env(r, &x->params);
        err = bind_values(r, &x->params, true);
    }
    if (err != OK)
        execute_fail(r, err);
    else
        execute(r, &x->params, p->text, p->keyspace);
}

/* --- PREPARE: on every shard of the node before the client hears of it ------------------------ */

/* A qualified statement means the same in every keyspace, and so has one id. Older versions gave it
 * another one in each: whoever was just refused that gets it again, since drivers want the id that
 * they have. */
static void choose_id(const struct session *s, struct bytes keyspace, struct prepared_form *f)
{
    prepared_id(f->keyspace, f->text, f->id);
    if (!f->statement->is_qualified || bytes_is_null(keyspace) ||
        heard_was_refused(s, refused_id(f->id)))
        return;
    uint8_t older[sizeof f->id];
    prepared_id(keyspace, f->text, older);
    if (heard_was_refused(s, refused_id(older)))
        memcpy(f->id, older, sizeof older);
}

/* Once for a connection, at a statement that the node does not know yet. */
static void warn_of_use(struct request *r, const struct prepared_form *f)
{
    struct session *s = r->session;
    const struct table *t = f->statement->table;
    if (s->warned_of_use || bytes_is_null(f->keyspace) || !bytes_equal(f->keyspace, s->keyspace) ||
        prepared_find(r->host, bytes_of(f->id, sizeof f->id)))
        return;
    s->warned_of_use = true;
    struct buf text = buf_in(&r->arena);
    buf_printf(&text,
               "`USE <keyspace>` with prepared statements is considered to be an anti-pattern due "
               "to ambiguity in non-qualified table names. Please consider removing instances of "
               "`Session#setKeyspace(<keyspace>)`, `Session#execute(\"USE <keyspace>\")` and "
               "`cluster.newSession(<keyspace>)` from your code, and always use fully qualified "
               "table names (e.g. <keyspace>.<table>). Keyspace used: %.*s, statement keyspace: "
               "%.*s, statement id: ",
               BYTES_FMT(s->keyspace), BYTES_FMT(t ? t->keyspace : f->keyspace));
    for (size_t i = 0; i < sizeof f->id; i++)
        buf_printf(&text, "%02x", f->id[i]);
    value_put(&r->warnings, buf_bytes(&text));
}

/* Compiles r's statement and hands it to all shards; their answers lead to prepare_respond(). */
static void prepare(struct request *r)
{
    struct session_host *h = r->host;
    struct preparation *p = r->prepare;
    struct prepared_form *f = &p->form;
    err_t err =
        statement_compile(f->text, h->schema, p->keyspace, h->zones, &r->statement, &r->fail);
    if (err != OK) {
        execute_fail(r, err);
        return;
    }
    f->statement = r->statement;
    if (r->statement->is_qualified) /* other nodes, too, find it by its text alone */
        r->statement->keyspace = BYTES_NULL;
    f->keyspace = r->statement->is_qualified ? BYTES_NULL : p->keyspace;
    choose_id(r->session, p->keyspace, f);
    prepared_metadata_id(r->statement, f->metadata_id);
    warn_of_use(r, f);
    prepared_put(h, f);
    struct message_prepared *all =
        arena_array(&r->arena, struct message_prepared, h->topology->shards);
    for (uint16_t i = 0; i < h->topology->shards; i++) {
        if (i == h->shard)
            continue;
        all[i].head = (struct message){.sender = &r->sender,
                                       .from = h->shard,
                                       .to = i,
                                       .verb = VERB_PREPARED,
                                       .needs_reply = true};
        all[i].form = *f;
        message_push(h->out, &all[i].head);
        r->refs++;
    }
    if (r->trace)
        trace_step(r, STEP_SHARE_PREPARED, r->refs, 0);
    if (r->refs == 0)
        prepare_respond(r);
}

void execute_prepare(struct request *r, struct bytes text, struct bytes keyspace)
{
    r->kind = REQUEST_PREPARE;
    r->prepare = arena_new(&r->arena, struct preparation);
    r->prepare->form.text = text;
    r->prepare->drained = r->session->drained;
    r->prepare->keyspace =
        arena_dup(&r->arena, bytes_is_null(keyspace) ? r->session->keyspace : keyspace);
    prepare(r);
}

/* s is being told that shape. */
static void note_told(struct session *s, const struct preparation *made)
{
    const struct prepared_form *f = &made->form;
    struct prepared *p = prepared_find(s->host, bytes_of(f->id, sizeof f->id));
    if (p == NULL || p->statement == NULL ||
        memcmp(p->metadata_id, f->metadata_id, sizeof p->metadata_id) != 0)
        return;
    p->users |= prepared_user(s);
    if (p->suspects & prepared_user(s))
        heard_prepared(s, p->shape, made->drained);
}

void prepare_respond(struct request *r)
{
    struct session_host *h = r->host;
    const struct prepared_form *f = &r->prepare->form;
    if (r->session && !r->answered && r->statement->schema != h->schema) {
        /* The schema changed meanwhile: the client is not told what was. */
        statement_unref(r->statement);
        r->statement = NULL;
        prepare(r);
        return;
    }
    size_t at;
    struct buf *out = request_begin_response(r, OPCODE_RESULT, &at);
    if (out) {
        result_put_prepared(out, f, r->version);
        request_end_response(r, out, at);
        note_told(r->session, r->prepare);
    }
    execute_finish(r);
}

void execute_reply(struct sender *request, struct message *m)
{
    struct request *r = container_of(request, struct request, sender);
    if (m->trace)
        trace_take(r, m);
    if (r->report)
        report_take(r, m);
    switch (r->kind) {
    case REQUEST_SELECT: select_reply(r, m); return;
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
            change_reply(r, m);
        return;
    case REQUEST_IMPORT: execute_import_reply(r, m); return;
    case REQUEST_LOGIN: login_reply(r, m); return;
    case REQUEST_TRACE: trace_reply(r, m); return;
    }
}

/* --- Time ------------------------------------------------------------------------------------- */

static void time_out(struct request *r)
{
    struct session_host *h = r->host;
    h->counters.timeouts++;
    if (r->is_paused) {
        request_fail(r, r->fail.err);
        request_leave_session(r);
    } else if (r->kind <= REQUEST_VIEW) {
        request_fail(r, r->read ? coord_read_timeout(r->read, &r->fail)
                                : outcome_silence(r->consistency, NULL, &r->fail));
        request_leave_session(r);
    } else if (r->kind == REQUEST_WRITE) {
        execute_write_timeout(r);
    } else if (r->kind == REQUEST_CAS) {
        execute_cas_timeout(r);
    } else {
        request_fail(r, fail_set(&r->fail, ERR_SERVER, "Operation timed out"));
    }
    r->answered = true;
    /* A read that waited for its turn has nothing out: nobody else would end it. */
    if (r->kind == REQUEST_SELECT && r->read)
        r->refs = is_out(r, coord_read_progress(r->read));
    if (r->kind == REQUEST_VIEW && coord_read_progress(r->read) == COORD_ENDED)
        r->refs = --r->reads_out;
    execute_finish(r);
}

/* Requests that would ask one more node by now. */
static void tick_spares(struct session_host *h)
{
    if (h->spares_due.us > h->now.mono.us)
        return;
    h->spares_due = MONO_NEVER;
    list_for_each_safe(it, tmp, &h->requests)
    {
        struct request *r = container_of(it, struct request, link);
        if (r->kind == REQUEST_WRITE && r->write.due.us && !r->answered)
            execute_write_tick(r);
        if (r->read == NULL || r->answered)
            continue;
        if (r->is_paused) {
            wake_at(h, r->deadline);
            continue;
        }
        enum coord_progress progress = coord_read_tick(r->read, h->out);
        if (r->kind == REQUEST_SELECT)
            select_progress(r, progress);
        else if (r->kind == REQUEST_VIEW)
            execute_view_read(r, r->read, progress);
        else
            execute_write_read(r, r->read, progress);
    }
}

void session_tick(struct session_host *h)
{
    const struct member *self = view_self(h->coord.view);
    if (self && self->takes_clients) /* before, the node may still be finding out the time */
        timestamps_see(&h->timestamps, h->now);
    list_for_each_safe(it, tmp, &h->requests)
    {
        struct request *r = container_of(it, struct request, link);
        if (!r->answered && r->deadline.us <= h->now.mono.us)
            time_out(r);
    }
    tick_spares(h);
    session_look(h);
    session_end_stalled(h);
    login_tick(h);
    if (h->limits->idle_timeout_us <= 0)
        return;
    list_for_each(it, &h->sessions)
    {
        struct session *s = container_of(it, struct session, link);
        if (s->in_flight || s->closing ||
            s->last_input.us + h->limits->idle_timeout_us > h->now.mono.us)
            continue;
        s->closing = true; /* once the client has read what it was answered */
        session_touch_output(s);
    }
}
