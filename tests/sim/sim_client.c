/* Clients: each a connection of client/connection to one node, with one operation under way at a
 * time. What they ask comes from the phase of the run: the set-up's statements, the workloads'
 * operations, or the verification's reads. */
#include "tests/sim/sim.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    VERIFY_TRIES_MAX = 60,
    SETUP_TRIES_MAX = 60,
    CODE_UNPREPARED = 0x2500,
    CAS_TIMEOUT_US = 1800 * 1000 /* cas_contention_timeout */
};

static const struct sim_workload *const workloads[] = {
    &workload_registers, &workload_rows, &workload_collections, &workload_ddl,
    &workload_siblings,  &workload_once, &workload_counters,    &workload_cas};

bool sim_searches, sim_sloppy, sim_access, sim_pressure, sim_space, sim_transactions, sim_logs;

const struct sim_workload *sim_workload_at(uint32_t i)
{
    enum { COUNT = sizeof workloads / sizeof *workloads };
    if (sim_access)
        return i == 0 ? &workload_access : NULL;
    if (sim_logs)
        return i == 0 ? &workload_logs : NULL;
    if (sim_pressure)
        return i == 0 ? &workload_pressure : NULL;
    if (sim_transactions && i >= COUNT)
        return i == COUNT ? &workload_transactions : i == COUNT + 1 ? &workload_edges : NULL;
    return i < COUNT                    ? workloads[i]
           : i == COUNT && sim_space    ? &workload_space
           : i == COUNT && sim_searches ? &workload_indexes
           : i == COUNT && sim_sloppy   ? &workload_sloppy
                                        : NULL;
}

/* --- Operations ------------------------------------------------------------------------------- */

static void op_value(struct sim_op *op, const void *p, size_t n)
{
    ensure(op->values_count < SIM_VALUES_MAX && op->value_used + n <= sizeof op->value_bytes);
    memcpy(op->value_bytes + op->value_used, p, n);
    op->values[op->values_count++] = bytes_of(op->value_bytes + op->value_used, n);
    op->value_used += n;
}

void sim_op_int(struct sim_op *op, int32_t v)
{
    uint8_t b[4];
    store_be32(b, (uint32_t)v);
    op_value(op, b, 4);
}

void sim_op_bigint(struct sim_op *op, int64_t v)
{
    uint8_t b[8];
    store_be64(b, (uint64_t)v);
    op_value(op, b, 8);
}

void sim_op_text(struct sim_op *op, const char *v)
{
    op_value(op, v, strlen(v));
}

void sim_op_levels(struct sim *s, struct sim_op *op, bool write)
{
    const struct sim_options *o = &s->options;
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
    return !a->lost && a->code == 0x1000; /* Unavailable: decided before anything is sent */
}

bool sim_answer_warns(const struct sim *s, const struct sim_answer *a)
{
    return a->response->warnings_count || (s->options.protocol_version < 4 && s->has_faults);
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
        const struct sim_workload *w = sim_workload_at(s->script_workload);
        if (w == NULL)
            return false;
        if (w->setup(s, s->script_at, op->text, sizeof op->text))
            return true;
    }
}

static bool next_verify(struct sim *s, struct sim_op *op)
{
    for (;; s->script_workload++, s->script_at = 0) {
        const struct sim_workload *w = sim_workload_at(s->script_workload);
        if (w == NULL)
            return false;
        op_reset(op);
        op->level = CL_ALL;
        op->strong = op->is_final = true;
        op->workload = w;
        if (w->verify(s, s->script_at, op))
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
    op_reset(op);
    static const uint8_t shares[] = {0, 0, 0, 1, 1, 1, 1, 2, 2, 3, 4, 5};
    if (s->options.forgets || (s->options.counts && sim_chance(&s->work, 40)))
        op->workload = &workload_counters;
    else if (sim_has_cas(s) && sim_chance(&s->work, 30))
        op->workload = &workload_cas;
    else
        op->workload = workloads[shares[prng_below(&s->work, sizeof shares)]];
    /* the schema is given */
    if (op->workload == &workload_ddl && s->options.oracle)
        return false;
    if (plant_is_sought(PLANT_INCARNATION_UNCHECKED)) /* only who empties tables finds it */
        op->workload = &workload_ddl;
    if (s->options.orphans && s->doomed) {
        op->is_weak_batch = s->doomed->index == c->node;
        op->elsewhere = !op->is_weak_batch;
        if (op->is_weak_batch)
            op->workload = &workload_rows;
    }
    if (sim_space)
        op->workload = sim_chance(&s->work, 90) ? &workload_space : &workload_rows;
    if (sim_searches)
        op->workload = &workload_indexes;
    if (sim_sloppy)
        op->workload = sim_chance(&s->work, 50) ? &workload_sloppy : &workload_registers;
    if (sim_transactions)
        op->workload = s->options.edges_percent && sim_chance(&s->work, s->options.edges_percent)
                           ? &workload_edges
                           : &workload_transactions;
    if (sim_access)
        op->workload = &workload_access;
    if (sim_logs)
        op->workload = &workload_logs;
    if (sim_pressure)
        op->workload = &workload_pressure;
    return op->workload->next(s, op);
}

static bool next_op(struct sim_client *c)
{
    struct sim *s = c->sim;
    switch (s->phase) {
    case SIM_SETUP: return c->index == 0 && next_setup(s, &c->op);
    case SIM_RUN: return next_run(c);
    case SIM_VERIFY: return c->index == 0 && next_verify(s, &c->op);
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

static void send_op(struct sim_client *c)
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
    bool reports = sim_sloppy && version >= 4 && !c->preparing;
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
    op->start_us = c->sim->now_us;
    if (op->paging.n == 0 && op->tries == 0)
        op->first_start_us = op->start_us;
    op->node = c->node;
    c->busy = true;
    if (!c->in_cql)
        flush(c);
}

/* --- Answers ---------------------------------------------------------------------------------- */

static void setup_done(struct sim_client *c, const struct sim_answer *a)
{
    struct sim *s = c->sim;
    if (sim_answer_is_ok(a)) {
        s->script_at++;
        c->op.tries = 0;
    } else if (++c->op.tries > SETUP_TRIES_MAX) {
        sim_fail(s, "the set-up fails: %s: %04x %s", c->op.text, a->code, a->error);
    }
    step_in(c, sim_answer_is_ok(a) ? 1000 : 500000);
}

/* True if distance alone explains that time was up: who updates a partition that others want may
 * need a dozen trips to its replicas and back, and three more when these change meanwhile. With
 * sim_move.c they do so every third trip: far away that can use up the time of a read, too. */
static bool is_far(const struct sim_client *c, const struct sim_answer *a)
{
    const struct sim_options *o = &c->sim->options;
    bool change = o->late_nodes || o->going || c->sim->counts.gone || c->sim->counts.placed;
    int64_t trips = change ? 30 : 24;
    bool is_distant = o->dcs_count > 1 && trips * o->dc_latency_us > CAS_TIMEOUT_US;
    /* Transactions that want the same partitions through different queues take turns. */
    if (c->op.workload == &workload_transactions || c->op.workload == &workload_edges)
        return (a->code == 0x1100 || a->code == 0x1200 || a->code == 0x1700) &&
               (o->move_us || (o->dcs_count > 1 && 3 * trips * o->dc_latency_us > CAS_TIMEOUT_US));
    if (c->op.workload != &workload_cas && !c->op.may_contend)
        return false;
    if (a->code == 0x1200)
        return o->move_us && is_distant;
    return (a->code == 0x1100 || a->code == 0x1700) && (o->move_us || is_distant);
}

/* An error that only a fault explains, or none. */
static void check_code(struct sim_client *c, const struct sim_answer *a)
{
    static const uint16_t expected[] = {0x1000, 0x1001, 0x1003, 0x1100,
                                        0x1200, 0x1300, 0x1500, 0x1700};
    struct sim *s = c->sim;
    if (a->lost || !a->failed || c->op.workload == &workload_ddl || c->op.is_change)
        return;
    for (size_t i = 0; s->has_faults && i < sizeof expected / sizeof *expected; i++)
        if (a->code == expected[i])
            return;
    /* A statement is prepared on all shards of its node. */
    bool is_stuck = s->options.stick_us && c->op.node + 1 == s->options.nodes_count;
    if (is_far(c, a) || (is_stuck && strcmp(a->error, "Operation timed out") == 0))
        return;
    sim_fail(s, "an error that nothing explains: %04x %s for: %s", a->code, a->error, c->op.text);
}

static void op_done(struct sim_client *c, const struct sim_answer *a)
{
    struct sim *s = c->sim;
    struct sim_op *op = &c->op;
    if (s->phase == SIM_SETUP && op->workload == NULL) {
        setup_done(c, a);
        return;
    }
    sim_trace(s, "client %u, node %u, since %.6f: %s %s %lld %lld -> %s %04x %s", c->index,
              op->node, (double)op->start_us / 1e6, op->text, consistency_name(op->level),
              (long long)op->a, (long long)op->b,
              a->lost     ? "lost"
              : a->failed ? "error"
                          : "ok",
              a->code, a->failed ? a->error : "");
    check_code(c, a);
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
    step_in(c, goes_on || op->is_final ? 0 : sim_between(&s->work, 0, 2 * s->options.think_us));
}

static void take_prepared(struct sim_client *c, const struct response *r)
{
    struct statement_id *id = arena_new(&c->ids, struct statement_id);
    id->text = arena_dup(&c->ids, bytes_str(c->op.text));
    id->id = arena_dup(&c->ids, r->prepared_id);
    id->metadata_id = arena_dup(&c->ids, r->result_metadata_id);
    map_put(&c->prepared, id->text, id);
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
        }
        if (r.opcode == OPCODE_RESULT && c->preparing) {
            take_prepared(c, &r);
            send_op(c);
            return;
        }
        if (a.code == CODE_UNPREPARED) {
            map_del(&c->prepared, bytes_str(c->op.text));
            send_op(c);
            return;
        }
    }
    c->busy = false;
    op_done(c, &a);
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
    if (err != OK && sim_access && access_refused(c)) {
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
        if (sim_access)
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
    uint32_t node;
    do
        node = (uint32_t)prng_below(&s->work, o->nodes_count);
    while ((o->clients_in_one_dc && o->node_dc[node] != 0) ||
           (o->away_us && node == o->nodes_count - 1));
    c->conn = sim_node_connect(&s->nodes[node], (struct sim_end){c, on_bytes, on_closed, NULL});
    if (c->conn == NULL) {
        step_in(c, sim_between(&s->work, 1000, 200000));
        return;
    }
    c->node = node;
    struct connection_options co = {.version = o->protocol_version};
    if (sim_access)
        access_log_in(c, &co);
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
        map_free(&c->prepared);
        arena_free(&c->arena);
        arena_free(&c->ids);
        buf_free(&c->op.paging);
    }
}
