/* Clients: each a connection of client/connection to one node, with one operation under way at a
 * time. What they ask comes from the phase of the run: the set-up's statements, the workloads'
 * operations, or the verification's reads. */
#include "tests/sim/sim_http.h"
#include "tests/sim/tables.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

enum { VERIFY_TRIES_MAX = 60, SETUP_TRIES_MAX = 60, SHARE_MAX = 8, CALM_THINK_US = 20000 };

/* --- Workloads -------------------------------------------------------------------------------- */

const struct sim_workload *const sim_workloads[] = {&workload_schema,
                                                    &workload_registers,
                                                    &workload_rows,
                                                    &workload_collections,
                                                    &workload_ddl,
                                                    &workload_siblings,
                                                    &workload_once,
                                                    &workload_counters,
                                                    &workload_cas,
                                                    &workload_indexes,
                                                    &workload_lookups,
                                                    &workload_sloppy,
                                                    &workload_access,
                                                    &workload_transactions,
                                                    &workload_edges,
                                                    &workload_logs,
                                                    &workload_functions,
                                                    &workload_backups,
                                                    &workload_snapshots,
                                                    &workload_vectors,
                                                    &workload_items,
                                                    &workload_item_lists,
                                                    &workload_item_streams,
                                                    &workload_item_tables,
                                                    &workload_item_restores,
                                                    &workload_ended_streams,
                                                    &workload_queue,
                                                    &workload_queries,
                                                    &workload_alters,
                                                    &workload_space,
                                                    &workload_pressure,
                                                    &workload_shares,
                                                    &workload_flood,
                                                    &workload_contents,
                                                    NULL};

void sim_workloads_draw(struct sim *s)
{
    for (const struct sim_workload *const *w = sim_workloads; *w; w++) {
        if ((*w)->feature && !sim_has(s, (*w)->feature))
            continue;
        uint32_t share = (uint32_t)sim_between(&s->work, 1, SHARE_MAX);
        ensure(s->workloads_count < SIM_WORKLOADS_MAX);
        /* It has thousands of rows to write, while the others have room for no more. */
        if (*w == &workload_space)
            share = 30 * SHARE_MAX;
        /* Its index needs a few hundred rows. */
        if (*w == &workload_vectors)
            share += SHARE_MAX;
        /* The others of its feature have little to find without its writes. */
        if (*w == &workload_items)
            share += SHARE_MAX / 2;
        /* These planted bugs show only in its tables. */
        if (*w == &workload_item_tables && (plant_is_sought(PLANT_PROTECTION_UNCONFIRMED) ||
                                            plant_is_sought(PLANT_EXPIRY_BY_WRONG_CLOCK)))
            share = 30 * SHARE_MAX;
        if (*w == &workload_ended_streams && plant_is_sought(PLANT_DROP_UNSETTLED))
            share = 30 * SHARE_MAX;
        if (*w == &workload_item_lists &&
            (plant_is_sought(PLANT_RECEIPT_STAYS) || plant_is_sought(PLANT_DECIDED_AS_WRITTEN)))
            share = 30 * SHARE_MAX;
        s->shares[s->workloads_count] = (*w)->next ? share : 0;
        s->workloads[s->workloads_count++] = *w;
    }
}

const struct sim_workload *sim_workload_at(const struct sim *s, uint32_t i)
{
    return i < s->workloads_count ? s->workloads[i] : NULL;
}

static const struct sim_workload *draw_workload(struct sim *s)
{
    uint32_t sum = 0, i = 0;
    for (uint32_t k = 0; k < s->workloads_count; k++)
        sum += s->shares[k];
    for (uint64_t at = prng_below(&s->work, sum); at >= s->shares[i]; i++)
        at -= s->shares[i];
    return s->workloads[i];
}

/* --- Operations ------------------------------------------------------------------------------- */

void sim_op_bytes(struct sim_op *op, struct bytes v)
{
    ensure(op->values_count < SIM_VALUES_MAX && op->value_used + v.n <= sizeof op->value_bytes);
    memcpy(op->value_bytes + op->value_used, v.p, v.n);
    op->values[op->values_count++] = bytes_of(op->value_bytes + op->value_used, v.n);
    op->value_used += v.n;
}

void sim_op_int(struct sim_op *op, int32_t v)
{
    uint8_t b[4];
    store_be32(b, (uint32_t)v);
    sim_op_bytes(op, bytes_of(b, 4));
}

void sim_op_bigint(struct sim_op *op, int64_t v)
{
    uint8_t b[8];
    store_be64(b, (uint64_t)v);
    sim_op_bytes(op, bytes_of(b, 8));
}

void sim_op_text(struct sim_op *op, const char *v)
{
    sim_op_bytes(op, bytes_str(v));
}

void sim_op_say(struct sim_op *op, const char *format, ...)
{
    size_t n = strlen(op->text);
    va_list args;
    va_start(args, format);
    int more = vsnprintf(op->text + n, sizeof op->text - n, format, args);
    va_end(args);
    ensure(n + (size_t)more < sizeof op->text);
}

bool sim_op_has_page(struct sim_op *op, const struct sim_answer *a)
{
    op->paging.n = 0;
    buf_put_bytes(&op->paging, a->response->metadata.paging_state);
    return op->paging.n > 0;
}

int64_t sim_timestamp_us(struct sim *s)
{
    int64_t now_us = sim_true_wall_us(s);
    return s->timestamp_us = now_us > s->timestamp_us ? now_us : s->timestamp_us + 1;
}

void sim_op_partition(struct sim_op *op, int64_t number)
{
    op->partitions |= UINT64_C(1) << number % SIM_PARTITIONS;
}

void sim_op_levels(struct sim *s, struct sim_op *op, bool write)
{
    const struct sim_options *o = &s->options;
    op->is_write = write;
    op->strong = !sim_chance(&s->work, o->weak_percent) && !op->is_weak_batch;
    if (op->strong) {
        op->level = write ? o->write_level : o->read_level;
        return;
    }
    static const uint16_t weak[] = {CL_ONE, CL_LOCAL_ONE, CL_ANY};
    op->level = weak[prng_below(&s->work, write ? 3 : 2)];
}

bool sim_answer_is_refused(const struct sim_answer *a)
{
    return !a->lost && a->code == CODE_UNAVAILABLE; /* decided before anything is sent */
}

bool sim_answer_warns(const struct sim *s, const struct sim_op *op, const struct sim_answer *a)
{
    return a->response->warnings_count || (s->options.protocol_version < 4 && !sim_is_calm(s, op));
}

/* --- What comes next -------------------------------------------------------------------------- */

static void op_reset(struct sim_op *op)
{
    buf_free(&op->paging);
    *op = (struct sim_op){.page_size = -1, .level = CL_ONE};
}

static bool next_setup(struct sim *s, struct sim_op *op)
{
    if (!sim_cluster_is_whole(s))
        return false;
    uint32_t tries = op->tries;
    op_reset(op);
    op->tries = tries;
    for (;; s->script_workload++, s->script_at = 0) {
        const struct sim_workload *w = sim_workload_at(s, s->script_workload);
        if (w == NULL)
            return false;
        if (w->setup && w->setup(s, s->script_at, op->text, sizeof op->text))
            return true;
    }
}

static bool next_verify(struct sim *s, struct sim_op *op)
{
    for (;; s->script_workload++, s->script_at = 0) {
        const struct sim_workload *w = sim_workload_at(s, s->script_workload);
        if (w == NULL)
            return false;
        op_reset(op);
        op->level = CL_ALL;
        op->strong = op->is_final = true;
        op->workload = w;
        if (w->verify && w->verify(s, s->script_at, op))
            return true;
    }
}

static bool next_run(struct sim_client *c)
{
    struct sim *s = c->sim;
    struct sim_op *op = &c->op;
    if (s->operations_left == 0)
        return false;
    s->operations_left--;
    s->last_operation_us = s->now_us;
    op_reset(op);
    op->workload = access_has_client(c) ? &workload_access : draw_workload(s);
    if (sim_has(s, MIX(ORPHANS)) && s->doomed && !access_has_client(c)) {
        op->is_weak_batch = s->doomed->index == c->node;
        op->elsewhere = !op->is_weak_batch;
        if (op->is_weak_batch)
            op->workload = &workload_rows;
    }
    return op->workload->next(s, op);
}

static bool next_op(struct sim_client *c)
{
    struct sim *s = c->sim;
    switch (s->phase) {
    case SIM_SETUP: return c->index == 0 && next_setup(s, &c->op);
    case SIM_RUN:
    case SIM_HEAL: return next_run(c);
    case SIM_VERIFY: return c->index == 0 && !s->verification_waits && next_verify(s, &c->op);
    default: return false;
    }
}

/* --- Sending ---------------------------------------------------------------------------------- */

static void client_step(struct sim *s, void *ctx, uint64_t life);

static void step_in(struct sim_client *c, int64_t us)
{
    sim_in(c->sim, us, client_step, c, c->life);
}

static void flush(struct sim_client *c)
{
    for (struct bytes out; (out = connection_output(c->cql)).n;) {
        sim_send(c->conn, 0, out);
        connection_sent(c->cql, out.n);
    }
}

struct statement_id {
    struct bytes text, id, metadata_id;
};

static void note_start(struct sim_client *c)
{
    struct sim_op *op = &c->op;
    op->start_us = c->sim->now_us;
    if (op->paging.n == 0 && op->tries == 0)
        op->first_start_us = op->start_us;
    op->node = c->node;
    op->mismatches = sim_mismatches(&c->sim->nodes[c->node]);
    op->tables_epoch = sim_tables_epoch(&c->sim->nodes[c->node]);
    c->busy = true;
}

static void send_statement(struct sim_client *c)
{
    struct sim_op *op = &c->op;
    uint8_t version = connection_version(c->cql);
    struct query_params p = query_params_of(op->level);
    p.values = op->values;
    p.values_count = op->values_count;
    p.page_size = op->page_size;
    p.paging_state = op->paging.n ? buf_bytes(&op->paging) : BYTES_NULL;
    const struct statement_id *id = NULL;
    bool prepares = c->sim->options.prepared && op->values_count;
    if (prepares)
        id = map_get(&c->prepared, bytes_str(op->text));
    c->preparing = prepares && id == NULL;
    uint8_t opcode = c->preparing ? OPCODE_PREPARE : id ? OPCODE_EXECUTE : OPCODE_QUERY;
    bool reports = sim_has(c->sim, MIX(SLOPPY)) && version >= 4 && !c->preparing;
    struct buf *body = connection_begin(c->cql, opcode, reports ? ENVELOPE_PAYLOAD : 0, ++c->tag);
    ensure(body != NULL);
    if (reports) {
        buf_be16(body, 1);
        wire_put_cstring(body, "report");
        wire_put_bytes(body, bytes_str(""));
    }
    if (c->preparing)
        request_put_prepare(body, bytes_str(op->text), BYTES_NULL, version);
    else if (id)
        request_put_execute(body, id->id, id->metadata_id, &p, version);
    else
        request_put_query(body, bytes_str(op->text), &p, version);
    connection_end(c->cql);
    note_start(c);
    if (!c->in_cql)
        flush(c);
}

static void send_op(struct sim_client *c)
{
    if (c->op.not_before_us > c->sim->now_us)
        step_in(c, c->op.not_before_us - c->sim->now_us);
    else if (!sim_op_is_http(&c->op))
        send_statement(c);
    else if (sim_http_send(c))
        note_start(c);
    else
        step_in(c, 20000);
}

/* --- Answers ---------------------------------------------------------------------------------- */

static void setup_done(struct sim_client *c, const struct sim_answer *a)
{
    struct sim *s = c->sim;
    sim_trace(s, "%s -> %04x %s", c->op.text, a->code, a->error);
    if (sim_answer_is_ok(a)) {
        s->script_at++;
        c->op.tries = 0;
    } else if (++c->op.tries > SETUP_TRIES_MAX) {
        sim_fail(s, "the set-up fails: %s: %04x %s", c->op.text, a->code, a->error);
    }
    step_in(c, sim_answer_is_ok(a) ? 1000 : 500000);
}

static void note_coverage(const struct sim *s, const struct sim_op *op)
{
    struct sim_table *t;
    coverage_happen(op->workload->feature | (s->options.mix & mix_of_kind(KIND_SHAPE)));
    for (uint32_t i = 0; !op->is_change && (t = sim_table_of(s, op, &i));)
        coverage_meet_on_table(op->workload->feature | (t->has & ~t->unsure));
}

static void trace_answer(const struct sim_client *c, const struct sim_answer *a)
{
    const struct sim_op *op = &c->op;
    struct buf ints = {0};
    for (uint16_t i = 0; i < op->values_count; i++)
        if (op->values[i].n == 4)
            buf_printf(&ints, " ?=%d", (int)load_be32(op->values[i].p));
    sim_trace(c->sim, "client %u, node %u, since %.6f: %s%.*s %s %lld %lld -> %s %04x %s", c->index,
              op->node, (double)op->start_us / 1e6, op->text, BYTES_FMT(buf_bytes(&ints)),
              consistency_name(op->level), (long long)op->a, (long long)op->b,
              a->lost     ? "lost"
              : a->failed ? "error"
                          : "ok",
              a->code, a->failed ? a->error : "");
    if (a->json && !a->failed) {
        ints.n = 0;
        json_put_canonical(&ints, a->json);
        sim_trace(c->sim, "    %.*s", BYTES_FMT(buf_bytes(&ints)));
    }
    buf_free(&ints);
}

static void op_done(struct sim_client *c, const struct sim_answer *a)
{
    struct sim *s = c->sim;
    struct sim_op *op = &c->op;
    if (s->phase == SIM_SETUP && op->workload == NULL) {
        setup_done(c, a);
        return;
    }
    if (s->trace)
        trace_answer(c, a);
    check_liveness(s, op, a);
    check_health_of_answer(s, op, a);
    if (s->phase == SIM_RUN && sim_answer_is_ok(a))
        note_coverage(s, op);
    if (op->is_final && !sim_answer_is_ok(a)) {
        if (++op->tries > VERIFY_TRIES_MAX)
            sim_fail(s, "after all was healed %s still fails: %04x %s", op->text, a->code,
                     a->error);
        c->busy = false;
        step_in(c, 300000);
        return;
    }
    op->tries = 0;
    if (sim_answer_is_ok(a))
        s->counts.ok++;
    else if (sim_answer_is_refused(a))
        s->counts.refused++;
    else
        s->counts.unknown++;
    bool goes_on = op->workload->done(s, op, a);
    if (!goes_on && op->is_final)
        s->script_at++;
    if (!goes_on)
        s->counts.operations++;
    if (goes_on)
        s->counts.pages++;
    c->op.kind = goes_on ? op->kind : -1;
    int64_t think_us = s->phase == SIM_RUN ? s->options.think_us : CALM_THINK_US;
    step_in(c,
            goes_on || op->is_final ? 0 : sim_lull_us(s) + sim_between(&s->work, 0, 2 * think_us));
}

void sim_client_take(struct sim_client *c, const struct sim_answer *a)
{
    c->busy = false;
    op_done(c, a);
}

static void take_prepared(struct sim_client *c, const struct response *r)
{
    struct statement_id *id = arena_new(&c->ids, struct statement_id);
    id->text = arena_dup(&c->ids, bytes_str(c->op.text));
    id->id = arena_dup(&c->ids, r->prepared_id);
    id->metadata_id = arena_dup(&c->ids, r->result_metadata_id);
    map_put(&c->prepared, id->text, id);
}

/* Without a majority of the metadata voters, a statement that changes nothing in its node's state
 * succeeds with this warning. That state may be old, so the answer promises only what Unavailable
 * promises: nothing was done. The models judge it as such, and all other answers in full. */
static bool is_unconfirmed(const struct response *r)
{
    for (uint16_t i = 0; r->opcode == OPCODE_RESULT && i < r->warnings_count; i++)
        if (bytes_starts_with(r->warnings[i], bytes_str("No majority of the metadata voters")))
            return true;
    return false;
}

static void on_answer(void *ctx, struct connection *cql, const struct connection_answer *answer)
{
    struct sim_client *c = ctx;
    struct sim *s = c->sim;
    (void)cql;
    /* an event */
    if (answer->tag != c->tag || !c->busy)
        return;
    arena_reset(&c->arena);
    struct response r = {0};
    struct sim_answer a = {.lost = answer->lost, .error = "", .response = &r};
    if (!answer->lost) {
        struct fail fail = {.arena = &c->arena};
        if (response_decode(&answer->envelope, answer->body, &c->arena, &r, &fail) != OK)
            sim_fail(s, "an answer does not decode: %.*s", BYTES_FMT(fail.message));
        if (r.opcode == OPCODE_ERROR) {
            a.failed = true;
            a.code = r.error_code;
            a.error = arena_cstr(&c->arena, r.error.message);
        } else if (is_unconfirmed(&r)) {
            a.failed = true;
            a.code = CODE_UNAVAILABLE;
            a.error = "no majority of the metadata voters has confirmed the answer";
        }
        if (r.opcode == OPCODE_RESULT && c->preparing) {
            take_prepared(c, &r);
            send_statement(c);
            return;
        }
        if (a.code == CODE_UNPREPARED) {
            map_del(&c->prepared, bytes_str(c->op.text));
            send_statement(c);
            return;
        }
    }
    sim_client_take(c, &a);
}

/* --- Connections ------------------------------------------------------------------------------ */

static void hang_up(struct sim_client *c)
{
    connection_free(c->cql);
    c->cql = NULL;
    c->conn = NULL;
    c->life++;
    map_free(&c->prepared);
    c->prepared = (struct map){0};
    arena_reset(&c->ids);
}

static void on_bytes(struct sim *s, void *ctx, struct bytes in)
{
    struct sim_client *c = ctx;
    bool was_ready = connection_state(c->cql) == CONNECTION_READY;
    c->in_cql = true;
    err_t err = connection_receive(c->cql, in);
    c->in_cql = false;
    if (err != OK && sim_has(s, MIX(ACCESS)) && access_refused(c)) {
        sim_close(c->conn, 0);
        hang_up(c);
        step_in(c, 100000);
        return;
    }
    if (err != OK)
        sim_fail(s, "client %u: its connection failed: %.*s", c->index,
                 BYTES_FMT(connection_failure(c->cql)->message));
    flush(c);
    if (!was_ready && connection_state(c->cql) == CONNECTION_READY) {
        if (sim_has(s, MIX(ACCESS)))
            access_logged_in(c);
        step_in(c, 0);
    }
}

static void on_closed(struct sim *s, void *ctx)
{
    struct sim_client *c = ctx;
    (void)s;
    connection_lose(c->cql, "the node is gone");
    hang_up(c);
    step_in(c, sim_between(&s->work, 1000, 100000));
}

static void open_connection(struct sim_client *c)
{
    struct sim *s = c->sim;
    const struct sim_options *o = &s->options;
    uint32_t count = o->nodes_count - sim_has(s, MIX(ABSENCES) | MIX(WRONG_CLOCK));
    /* The nodes of the first datacenter are every so many. */
    uint32_t step = o->clients_in_one_dc ? o->dcs_count : 1;
    uint32_t node = step * (uint32_t)prng_below(&s->work, (count + step - 1) / step);
    c->conn = sim_node_connect(&s->nodes[node], (struct sim_end){c, on_bytes, on_closed, NULL});
    if (c->conn == NULL) {
        step_in(c, sim_between(&s->work, 1000, 200000));
        return;
    }
    c->node = node;
    struct connection_options co = {.version = o->protocol_version};
    if (sim_has(s, MIX(ACCESS)))
        access_log_in(c, &co);
    else if (sim_has(s, MIX(SHARES)))
        access_log_in_as_admin(&co);
    c->cql = connection_new(&co, (struct connection_owner){c, on_answer});
    flush(c);
}

static void client_step(struct sim *s, void *ctx, uint64_t life)
{
    struct sim_client *c = ctx;
    if (life != c->life || c->busy || s->phase == SIM_END)
        return;
    if (c->conn == NULL) {
        open_connection(c);
        return;
    }
    if (connection_state(c->cql) != CONNECTION_READY)
        return;
    if (c->op.elsewhere ||
        (s->phase == SIM_RUN && c->op.kind < 0 && sim_chance(&s->work, 2))) { /* to another node */
        c->op.elsewhere = false;
        sim_close(c->conn, 0);
        hang_up(c);
        step_in(c, 1000);
        return;
    }
    bool again = c->op.workload && (c->op.kind >= 0 || c->op.tries); /* a page, a new try */
    if (again || next_op(c)) {
        send_op(c);
        return;
    }
    c->op.kind = -1;
    step_in(c, 20000);
}

bool sim_clients_are_idle(const struct sim *s)
{
    for (uint32_t i = 0; i < s->options.clients_count; i++)
        if (s->clients[i].busy || (s->clients[i].op.workload && s->clients[i].op.kind >= 0))
            return false;
    return true;
}

void sim_clients_start(struct sim *s)
{
    for (uint32_t i = 0; i < s->options.clients_count; i++) {
        struct sim_client *c = &s->clients[i];
        *c = (struct sim_client){.sim = s, .index = i, .op = {.kind = -1}};
        arena_init(&c->arena, 0);
        arena_init(&c->ids, 0);
        step_in(c, sim_between(&s->work, 0, 5000));
    }
}

void sim_clients_free(struct sim *s)
{
    for (uint32_t i = 0; i < s->options.clients_count; i++) {
        struct sim_client *c = &s->clients[i];
        if (c->cql)
            connection_free(c->cql);
        buf_free(&c->http.in);
        map_free(&c->prepared);
        arena_free(&c->arena);
        arena_free(&c->ids);
        buf_free(&c->op.paging);
    }
}
