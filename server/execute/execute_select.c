/* Runs a compiled SELECT: its checks, its read, paging, and the memory of its result. */
#include "cql/plan/read/select_serial.h"
#include "server/coord/outcome.h"
#include "server/execute/checks.h"
#include "server/execute/report.h"
#include "server/execute/slices.h"
#include "server/execute/trace.h"

enum {
    /* a page that is so large ends, however many rows it is to have */
    PAGE_BYTES_MAX = 4 * 1024 * 1024,
    RESULT_BYTES_ALWAYS = 64 * 1024, /* of a result, whatever memory others take */
    /* A refusal is told one to five such steps after the request came. */
    PAUSE_STEP_US = 20 * 1000,
    PAUSE_STEPS = 4,
};

/* False if checks_selected() has nothing to say. */
static bool may_have_read_much(const struct request *r)
{
    const struct coord_limits *l = r->host->coord.limits;
    if (r->caller && guardrails_any(r))
        return true;
    return r->read && l &&
           (l->read_bytes_warn > 0 || r->met ||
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
    request_answer(r, &(struct request_result){.kind = ANSWER_ROWS,
                                               .columns = r->statement->result,
                                               .columns_count = r->statement->result_count,
                                               .has_own_columns = true,
                                               .paging_state = paging_state,
                                               .rows_count = count,
                                               .rows = buf_bytes(&r->rows),
                                               .buffer = &r->rows});
}

static err_t refuse_large_result(struct request *r)
{
    r->host->counters.overloaded++;
    return fail_set(&r->fail, ERR_OVERLOADED,
                    "Results that are not sent yet exceed the memory limit for requests "
                    "(native_transport_max_request_data_in_flight); retry later");
}

/* Memory is scarce: a page ends early, a small result does not matter. Only what is large and not
 * paged has to fail. So has any large result while the memory is far overdrawn. That happens if
 * many connections ask for large rows before the size of their answers is known. */
static err_t spare_memory(struct request *r, bool wants_more)
{
    const struct request_limits *l = r->host->limits;
    if (r->rows.n > RESULT_BYTES_ALWAYS && execute_is_far_overdrawn(r->host, r->bytes_charged))
        return refuse_large_result(r);
    if (!wants_more || select_shorten_page(r->run) || r->rows.n <= RESULT_BYTES_ALWAYS)
        return OK;
    if (r->rows.n > l->memory_bytes_max / 2)
        return fail_set(&r->fail, ERR_INVALID, "The result is larger than %zu MiB: use paging",
                        l->memory_bytes_max / 2 >> 20);
    r->host->counters.overloaded++;
    return fail_set(
        &r->fail, ERR_OVERLOADED,
        "Too many large results without paging are in progress; use paging or retry later");
}

/* Counts memory that r has taken for rows or chunks. Returns false if there was no room for it. */
static bool charge(struct request *r, size_t bytes)
{
    if (__builtin_expect(r->bytes_ahead != 0, 0)) {
        size_t given = bytes < r->bytes_ahead ? bytes : r->bytes_ahead;
        r->bytes_ahead -= given;
        bytes -= given;
        if (bytes == 0)
            return true;
    }
    return request_charge(r, bytes);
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
                            "A SERIAL read can read at most %zu MiB of a partition: use paging, or "
                            "another consistency level",
                            COORD_WHOLE_BYTES_MAX >> 20);
        *want_more = false;
    }
    return charge(r, grown) ? OK : spare_memory(r, *want_more);
}

static uint32_t sink_rows_wanted(void *ctx)
{
    return select_rows_wanted(((struct request *)ctx)->run);
}

static uint32_t sink_keys_wanted(void *ctx)
{
    return select_keys_wanted(((struct request *)ctx)->run);
}

static bool sink_ends_at(void *ctx, const struct read_position *passed)
{
    struct request *r = ctx;
    return select_end_among_dead(r->run, passed, r->page_may_be_empty);
}

/* The read gets a copy of the command, because it may still be out when the run moves on. */
static void read_serial(struct request *r)
{
    struct read_command *c = arena_new(&r->arena, struct read_command);
    *c = *select_command(r->run);
    execute_select_read(r, c, select_position(r->run));
}

/* Begins the SERIAL read of the current partition. */
static err_t begin_serial(struct request *r)
{
    const struct read_command *c = select_command(r->run);
    if (execute_needs_barrier(r, c))
        return execute_barrier(r, c);
    read_serial(r);
    return OK;
}

static err_t select_start(struct request *r, const struct query_params *p)
{
    struct execute_host *h = r->host;
    const struct statement *s = r->statement;
    r->consistency = (uint16_t)statement_consistency(s, p->consistency);
    TRY(execute_set_deadline(r, h->limits->read_timeout_us));
    TRY(coord_read_check(&h->coord, r->consistency, s->table, &r->fail));
    struct select_options o = {.page_size = p->page_size,
                               .paging_state = p->paging_state,
                               .page_bytes = r->page_bytes ? r->page_bytes : PAGE_BYTES_MAX};
    if (__builtin_expect(s->table->kind == TABLE_KIND_VIRTUAL, 0))
        o.guard = authorize_rows(r, s);
    TRY(select_begin(s, &r->env, &o, &r->rows, &r->run));
    const struct read_command *c = select_command(r->run);
    const struct read_position *position = select_position(r->run);
    if (c == NULL)
        return OK;
    if (__builtin_expect(guardrails_any(r) || h->denylist || s->table->options.rate_limit.reads, 0))
        TRY(checks_read(r, s, c, p->page_size));
    if (c->keys_count > 1 && level_is_serial(r->consistency))
        TRY(select_serial_begin(r->run));
    if (s->base) {
        TRY(execute_set_deadline(r, h->limits->range_timeout_us));
        TRY(execute_view_plan(r, &c, &position));
    }
    if (c == NULL)
        return OK;
    if (c->is_range) {
        r->measured = LATENCY_RANGE;
        if (c->find && h->count_found && s->base == NULL)
            select_pick_find(r->run, h->count_found, h->count_ctx);
        TRY(execute_set_deadline(r, h->limits->range_timeout_us));
    }
    bool is_serial = __builtin_expect(level_is_serial(r->consistency), 0);
    if (is_serial && !c->is_range && s->base == NULL)
        select_search_nothing(r->run);
    if (!is_serial && s->base == NULL)
        select_allow_reads(r->run);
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
    if (is_serial && !c->is_range) {
        r->measured = LATENCY_CAS_READ;
        if (table_is_transactional(c->table))
            r->consistency = CL_SERIAL;
        return begin_serial(r);
    }
    if (__builtin_expect(select_is_nearest(r->run), 0))
        execute_nearest(r);
    else
        execute_select_read(r, c, position);
    return OK;
}

void execute_select_read(struct request *r, const struct read_command *c,
                         const struct read_position *position)
{
    struct execute_host *h = r->host;
    struct coord_read_options read = {.env = &h->coord,
                                      .cl = r->consistency,
                                      .command = c,
                                      .position = position,
                                      .local_only = table_is_made(c->table),
                                      .may_be_sloppy = !r->statement->is_strict,
                                      .may_be_refused = r->kind == REQUEST_SELECT,
                                      .role = request_role(r),
                                      .sink = {.ctx = r,
                                               .consume = sink_consume,
                                               .rows_wanted = sink_rows_wanted,
                                               .keys_wanted = sink_keys_wanted,
                                               .any_order = select_any_order(r->run)},
                                      .deadline = r->deadline,
                                      .arena = &r->arena,
                                      .sender = &r->sender,
                                      .spares = &h->spares,
                                      .sources = report_sources(r),
                                      .earlier_plan = r->earlier_plan};
    if (c->is_range) {
        read.is_unpaged = r->kind == REQUEST_SELECT && c->find == NULL && select_reads_all(r->run);
        read.has_short_timeout = r->deadline.us - r->started.us < h->limits->range_timeout_us;
    }
    if (__builtin_expect(level_is_serial(r->consistency), 0)) {
        read.whole = execute_whole(r, c, PAGE_BYTES_MAX);
    } else if ((c->is_range || c->table->ck_count) && select_may_be_short(r->run)) {
        /* A page that has used half of its time does not risk a timeout for further rows. */
        read.sink.ends_at = sink_ends_at;
        read.sink.ends_after.us = r->started.us + (r->deadline.us - r->started.us) / 2;
    }
    r->read = coord_read_start(&read, h->out);
}

/* A client that is refused at once asks again at once, and all together. So it is told after a
 * pause (true), whose end it shares with others: each end costs a look at all requests. */
static bool pauses(struct request *r)
{
    struct execute_host *h = r->host;
    int64_t steps = 2 + (int64_t)prng_below(&h->random, PAUSE_STEPS);
    struct mono_us end = {(r->started.us / PAUSE_STEP_US + steps) * PAUSE_STEP_US};
    if (r->caller == NULL || end.us <= h->now.mono.us)
        return false;
    r->is_paused = true;
    if (end.us < r->deadline.us)
        r->deadline = end;
    execute_wake_at(h, r->deadline);
    return true;
}

/* Sets a read aside that another one follows, so that nothing waits for its slow replicas. */
static void retire_read(struct request *r)
{
    struct read_met met = request_met(r);
    r->met = r->met ? r->met : arena_new(&r->arena, struct read_met);
    *r->met = met;
    enum coord_progress progress = coord_read_progress(r->read);
    request_set_read_aside(r, progress);
    r->reads_out += progress != COORD_ENDED;
    r->read = NULL;
    r->refs = r->reads_out + r->is_looking;
}

static void read_next_partition(struct request *r)
{
    if (r->cas)
        execute_cas_end(r);
    err_t err = begin_serial(r);
    if (err != OK) {
        request_fail(r, err);
        r->answered = true;
        request_leave_caller(r);
        execute_finish(r);
    } else if (r->read) {
        execute_select_progress(r, coord_read_progress(r->read));
    }
}

/* Takes a late reply to the read of an earlier partition. */
static void earlier_read_reply(struct request *r, struct message *m)
{
    if (request_read_reply(r, coord_read_of(m), m) != COORD_ENDED)
        return;
    r->reads_out--;
    r->refs--;
    if (r->answered)
        execute_finish(r);
}

/* The read is decided; something of it may still be out. */
static void select_answer(struct request *r)
{
    if (!r->answered) {
        if (r->is_paused)
            return;
        err_t err = coord_read_err(r->read, &r->fail);
        if (__builtin_expect(r->is_whole, 0) && err == OK && select_serial_next(r->run)) {
            retire_read(r);
            if (!r->is_looking)
                read_next_partition(r);
            return;
        }
        const struct read_command *c;
        const struct read_position *position;
        if (err == OK && select_next_read(r->run, &c, &position)) {
            retire_read(r);
            execute_select_read(r, c, position);
            execute_select_progress(r, coord_read_progress(r->read));
            return;
        }
        if (__builtin_expect(err != OK, 0) && coord_read_is_refused(r->read)) {
            if (r->caller && r->caller->throws) {
                r->host->counters.overloaded++;
                r->fail.err = err = ERR_OVERLOADED;
            } else if (pauses(r)) {
                return;
            }
        }
        if (__builtin_expect(r->statement->table->options.sloppy_quorum, 0) && err == OK &&
            request_met(r).is_sloppy)
            report_sloppy(r);
        if (err != OK)
            execute_read_failure(r, err);
        else
            execute_select_respond(r);
        r->answered = true;
    }
    if (r->refs)
        request_leave_caller(r);
    execute_finish(r);
}

void execute_read_due(struct request *r, const struct coord_read *read)
{
    if (view_is_alone(r->host->coord.view))
        return;
    execute_wake_at(r->host, coord_read_deadline(read));
}

/* The read wants to know what was decided. Nothing is while the keyspace still has no votes. */
static void look_at_decided(struct request *r, enum coord_progress *progress)
{
    if (execute_look_again(r))
        return;
    *progress = coord_read_told(r->read, &COORD_NOTHING_DECIDED, r->host->out);
    execute_charge_chunks(r);
    r->refs = execute_select_refs(r, *progress);
}

void execute_select_progress(struct request *r, enum coord_progress progress)
{
    r->refs = execute_select_refs(r, progress);
    if (__builtin_expect(r->is_whole, 0) && !r->is_looking && !r->answered &&
        coord_read_asks(r->read))
        look_at_decided(r, &progress);
    execute_read_due(r, r->read);
    if (r->is_watched)
        request_sent(r);
    if (progress != COORD_WAIT)
        select_answer(r);
}

static void begin_select(struct request *r, const struct query_params *p)
{
    r->kind = REQUEST_SELECT;
    r->measured = LATENCY_READ;
    err_t err = select_start(r, p);
    if (err != OK) {
        execute_fail(r, err);
    } else if (__builtin_expect(r->kind == REQUEST_VIEW, 0)) {
        execute_view_read(r, r->read, coord_read_progress(r->read));
    } else if (r->read) {
        execute_select_progress(r, coord_read_progress(r->read));
    } else if (r->cas == NULL) {
        execute_select_respond(r);
        execute_finish(r);
    }
}

static void take_first_step(struct request *r, void *params)
{
    begin_select(r, params);
}

void execute_select(struct request *r, const struct query_params *p)
{
    if (__builtin_expect(r->statement->functions == NULL, 1)) {
        begin_select(r, p);
        return;
    }
    struct query_params *kept = arena_new(&r->arena, struct query_params);
    *kept = *p;
    slices_begin(r, take_first_step, kept);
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
    if (__builtin_expect((ptrdiff_t)grown > RESULT_BYTES_ALWAYS, 0)) {
        (void)charge(r, grown);
        return;
    }
    r->bytes_charged += grown; /* it may have shrunk */
    r->host->requests_bytes += grown;
}

/* What was decided last is known now, or unknown. */
static void look_reply(struct request *r, err_t err)
{
    r->is_looking = false;
    if (r->answered) {
        r->refs = execute_select_refs(r, coord_read_progress(r->read));
        execute_finish(r);
        return;
    }
    enum coord_progress progress =
        coord_read_told(r->read, err == OK ? &r->cas->decided : NULL, r->host->out);
    execute_charge_chunks(r);
    execute_select_progress(r, progress);
}

/* All that was decided before a SERIAL read is where the read finds it. */
static void barrier_reply(struct request *r, struct message *m)
{
    r->refs = r->reads_out;
    if (r->is_looking && r->read == NULL) { /* the read has finished without this reply */
        r->is_looking = false;
        if (r->answered)
            execute_finish(r);
        else
            read_next_partition(r);
        return;
    }
    /* Full disks do not go away while a client waits. */
    bool is_told = m->err == ERR_READ_FAILURE && r->cas->fail.err == m->err && !r->answered;
    if (is_told)
        r->fail = r->cas->fail;
    if (r->is_looking && is_told) {
        coord_read_cancel(r->read);
        request_fail(r, m->err);
        r->answered = true;
        request_leave_caller(r);
    }
    if (r->is_looking) {
        look_reply(r, m->err);
        return;
    }
    if (m->err != OK || r->answered) {
        if (!r->answered)
            execute_read_failure(r, m->err);
        r->answered = true;
        execute_finish(r);
        return;
    }
    read_serial(r);
    execute_select_progress(r, coord_read_progress(r->read));
}

/* In a cluster, a large chunk is held until other replicas have answered. It must not wait for
 * spare_memory(), because the chunks of all running requests would pile up meanwhile. */
static __attribute__((noinline)) void drop_if_overdrawn(struct request *r, struct message *m)
{
    struct buf *chunk = &container_of(m, struct message_read, head)->result;
    if (!execute_is_far_overdrawn(r->host, r->bytes_charged + chunk->n))
        return;
    coord_read_cancel(r->read);
    r->dropped_bytes = chunk->n;
    buf_free(chunk);
    if (r->answered)
        return;
    request_fail(r, refuse_large_result(r));
    r->answered = true;
    request_leave_caller(r);
}

void execute_select_reply(struct request *r, struct message *m)
{
    if (__builtin_expect(m->verb == VERB_CAS, 0)) {
        barrier_reply(r, m);
        return;
    }
    if (__builtin_expect(r->reads_out > 0, 0) && coord_read_of(m) != r->read) {
        earlier_read_reply(r, m);
        return;
    }
    const struct message_read *read = message_as_read(m);
    if (read && __builtin_expect(read->result.n > RESULT_BYTES_ALWAYS, 0))
        drop_if_overdrawn(r, m);
    enum coord_progress progress = request_read_reply(r, r->read, m);
    execute_charge_chunks(r);
    execute_select_progress(r, progress);
}
