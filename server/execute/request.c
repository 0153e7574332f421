/* A request's life, from the shard's pool to its answer and back: see request.h. */
#include "cql/base/order.h"
#include "server/execute/audit.h"
#include "server/execute/query_log.h"
#include "server/execute/report.h"
#include "server/execute/slices.h"
#include "server/execute/trace.h"

#include <stdlib.h>

enum {
    FREE_REQUESTS_MAX = 160, /* of a shard; each keeps its arena's chunk: 1.5 MB */
    REQUEST_ARENA_BYTES = 8192,
    /* What one in flight takes besides its bytes: the arena's chunk, itself, and on the replica's
     * side a read's position and result. */
    REQUEST_BYTES_OVERHEAD = REQUEST_ARENA_BYTES + 2048,
    ROWS_BYTES_KEEP = 4096
};

struct request *request_take(struct execute_host *h, size_t bytes)
{
    struct request *r;
    if (list_empty(&h->free_requests)) {
        r = xcalloc(1, sizeof *r);
        arena_init(&r->arena, REQUEST_ARENA_BYTES);
    } else {
        r = container_of(h->free_requests.next, struct request, link);
        list_remove(&r->link);
        h->free_requests_count--;
        struct arena keep = r->arena;
        struct buf rows = r->rows;
        *r = (struct request){.arena = keep, .rows = rows};
    }
    r->sender.reply = execute_reply;
    r->host = h;
    r->measured = COORDINATED;
    r->started = h->now.mono;
    r->deadline = (struct mono_us){h->now.mono.us + h->limits->request_timeout_us};
    r->fail.arena = &r->arena;
    r->warnings = buf_in(&r->arena);
    r->bytes_charged = bytes + REQUEST_BYTES_OVERHEAD;
    h->requests_bytes += r->bytes_charged;
    h->requests_count++;
    list_push_back(&h->requests, &r->link);
    return r;
}

struct request *request_new(struct caller *c, size_t bytes)
{
    struct request *r = request_take(c->host, bytes);
    r->caller = c;
    c->overlaps |= c->in_flight != 0;
    c->in_flight++;
    return r;
}

bool request_charge(struct request *r, size_t bytes)
{
    r->bytes_charged += bytes;
    return execute_charge(r->host, bytes);
}

err_t request_compile(struct request *r, struct bytes text, struct bytes keyspace,
                      struct statement **out)
{
    TRY(statement_compile(text, r->host->schema, keyspace, r->host->zones, out, &r->fail));
    (void)request_charge(r, statement_bytes(*out));
    return OK;
}

void request_keep_statement(struct request *r, struct statement *s)
{
    struct kept_statement *k = arena_new(&r->arena, struct kept_statement);
    k->statement = s;
    k->next = r->kept;
    r->kept = k;
}

struct kept_read {
    struct kept_read *next;
    struct coord_read *read;
};

void request_keep_read(struct request *r, struct coord_read *read)
{
    struct kept_read *k = arena_new(&r->arena, struct kept_read);
    k->read = read;
    k->next = r->older_reads;
    r->older_reads = k;
}

void request_set_read_aside(struct request *r, enum coord_progress progress)
{
    r->earlier_plan = coord_read_plan(r->read);
    r->chunks_charged = 0;
    if (progress == COORD_ENDED)
        coord_read_end(r->read);
    else
        request_keep_read(r, r->read);
}

struct read_met request_met(const struct request *r)
{
    struct read_met met = r->met ? *r->met : (struct read_met){0};
    if (r->read == NULL)
        return met;
    if (coord_read_tombstones(r->read) >= met.tombstones) {
        met.tombstones = coord_read_tombstones(r->read);
        met.token = coord_read_tombstones_token(r->read);
    }
    met.bytes = max_u64(met.bytes, coord_read_rows_bytes(r->read));
    met.is_sloppy |= coord_read_is_sloppy(r->read);
    return met;
}

void request_free(struct request *r)
{
    buf_free(&r->rows);
    arena_free(&r->arena);
    free(r);
}

void request_sent(struct request *r)
{
    if (r->report) /* while the messages are whole */
        report_sent(r);
    if (r->trace)
        trace_sent(r);
}

enum coord_progress request_read_reply(struct request *r, struct coord_read *read,
                                       struct message *m)
{
    if (r->trace == NULL)
        return coord_read_reply(read, m, r->host->out);
    uint32_t before = coord_read_mismatches(read);
    enum coord_progress progress = coord_read_reply(read, m, r->host->out);
    if (coord_read_mismatches(read) > before)
        trace_step(r, STEP_DIGEST_MISMATCH, 0, 0);
    return progress;
}

/* Every pooled request keeps a small buffer for its rows; a few larger ones go from one to the
 * next. */
static void give_rows_back(struct request *r)
{
    struct execute_host *h = r->host;
    r->rows.n = 0;
    if (r->rows.cap <= ROWS_BYTES_KEEP)
        return;
    if (r->rows.cap <= SPARE_ROWS_BYTES_MAX && h->spare_rows_count < SPARE_ROWS)
        h->spare_rows[h->spare_rows_count++] = r->rows;
    else
        buf_free(&r->rows);
    r->rows = (struct buf){0};
}

void request_leave_caller(struct request *r)
{
    r->host->large_bytes -= r->large_bytes;
    r->large_bytes = 0;
    if (r->caller == NULL)
        return;
    r->caller->in_flight--;
    r->caller->calls->released(r->caller);
    r->caller = NULL;
}

void request_done(struct request *r)
{
    struct execute_host *h = r->host;
    if (__builtin_expect(r->slices != NULL, 0) && !slices_end(r))
        return;
    if (r->trace)
        trace_end(r);
    if (r->read)
        coord_read_end(r->read);
    for (struct kept_read *k = r->older_reads; k; k = k->next)
        coord_read_end(k->read);
    if (r->write.spread || r->write.schema)
        coord_write_end(&r->write);
    if (r->cas)
        execute_cas_end(r);
    if (r->sealing)
        execute_seal_end(r);
    if (r->statement)
        statement_unref(r->statement);
    for (struct kept_statement *k = r->kept; k; k = k->next)
        statement_unref(k->statement);
    give_rows_back(r);
    list_remove(&r->link);
    h->requests_count--;
    h->requests_bytes -= r->bytes_charged;
    execute_give_back(h);
    request_leave_caller(r);
    if (h->free_requests_count >= FREE_REQUESTS_MAX) {
        request_free(r);
        return;
    }
    arena_reset(&r->arena);
    h->free_requests_count++;
    list_push_front(&h->free_requests, &r->link);
}

/* Where the request counts besides: of its table. Batches and made tables have none. */
static struct histogram *latency_of_table(struct request *r)
{
    static const enum table_latency kinds[COORDINATED] = {
        [LATENCY_READ] = TABLE_COORD_READ,     [LATENCY_RANGE] = TABLE_COORD_SCAN,
        [LATENCY_WRITE] = TABLE_COORD_WRITE,   [LATENCY_COUNTER] = TABLE_COORD_WRITE,
        [LATENCY_CAS_READ] = TABLE_COORD_READ, [LATENCY_CAS_WRITE] = TABLE_COORD_WRITE};
    const struct table *t = r->statement ? r->statement->table : NULL;
    return t && t->slot && r->measured != LATENCY_BATCH
               ? table_latency(&r->host->coord.tables, t->slot, kinds[r->measured])
               : NULL;
}

static void measure(struct request *r)
{
    struct execute_host *h = r->host;
    metrics_count_request(&h->coord.metrics, r->measured, r->consistency);
    metrics_note(&h->coord.metrics, r->measured, r->started, 1, latency_of_table(r), h->now.mono);
    if (__builtin_expect(h->now.mono.us - r->started.us > h->limits->slow_us, 0) &&
        h->limits->slow_us)
        slow_note(r);
}

bool request_answer(struct request *r, const struct request_result *result)
{
    if (r->answered || r->caller == NULL || r->caller->closing)
        return false;
    r->answered = true;
    if (r->measured != COORDINATED)
        measure(r);
    if (r->report)
        report_answer(r);
    if (__builtin_expect(r->host->audit != NULL, 0) && r->kind != REQUEST_SEAL)
        audit_request(r, result->kind == ANSWER_ERROR);
    if (__builtin_expect(r->logged != NULL, 0) && result->kind != ANSWER_ERROR)
        query_log_succeeded(r);
    if (r->trace)
        trace_answer(r);
    r->caller->calls->answer(r->caller, r, result);
    return true;
}

static void note_unavailable(struct request *r)
{
    struct execute_host *h = r->host;
    const struct statement *s = r->is_batch && r->kept ? r->kept->statement : r->statement;
    struct bytes keyspace = r->fail.keyspace;
    if (keyspace.n == 0 && s && s->table)
        keyspace = s->table->keyspace;
    unavailable_note(&h->coord.metrics.unavailable, keyspace, &r->fail, h->coord.view->has_down,
                     h->now.mono);
}

void request_fail(struct request *r, err_t err)
{
    ensure(err != OK);
    if (r->fail.err != err || bytes_is_null(r->fail.message))
        fail_set(&r->fail, err, "%s", err_name(err));
    if (!request_answer(r, &(struct request_result){.kind = ANSWER_ERROR}))
        return;
    r->host->counters.errors++;
    r->host->counters.logins_refused += err == ERR_BAD_CREDENTIALS;
    if (r->measured != COORDINATED)
        metrics_count_failure(&r->host->coord.metrics, r->measured, r->consistency, err);
    if (err == ERR_UNAVAILABLE && (r->measured != COORDINATED || r->sealing))
        note_unavailable(r);
}
