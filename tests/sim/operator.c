/* See operator.h. */
#include "tests/sim/operator.h"

#include "tests/sim/line.h"

#include <stdio.h>

enum { POLL_US = 50000, PATIENCE_US = 300000000 };

/* --- Time ------------------------------------------------------------------------------------- */

static void ring(struct sim *s, void *has_rung, uint64_t n)
{
    (void)s;
    (void)n;
    *(bool *)has_rung = true;
}

void operator_wait(struct sim *s, int64_t us)
{
    bool has_rung = false;
    sim_in(s, us, ring, &has_rung, 0);
    while (!has_rung)
        sim_step(s);
}

static bool knows_who_is_up(const struct sim *s, const struct view *v)
{
    for (uint32_t i = 0; i < v->members_count; i++)
        if (v->members[i].up != s->nodes[sim_node_at(v->members[i].internode)].up)
            return false;
    uint32_t members_count = 0;
    for (uint32_t i = 0; i < s->options.nodes_count; i++)
        members_count += !s->nodes[i].is_gone;
    return v->members_count == members_count;
}

static bool nodes_disagree(const struct sim *s)
{
    const struct view *first = NULL;
    for (uint32_t i = 0; i < s->options.nodes_count; i++) {
        const struct sim_node *n = &s->nodes[i];
        for (uint16_t k = 0; n->up && k < n->node.topology.shards; k++) {
            const struct view *v = n->machines.shards[k].host.coord.view;
            first = first ? first : v;
            if (!control_is_ready(n->machines.control) || !knows_who_is_up(s, v) ||
                v->epoch != first->epoch || v->changes.time_is_unsure)
                return true;
        }
    }
    return false;
}

static void wait_while(struct sim *s, bool (*holds)(const struct sim *s), const char *problem)
{
    for (int64_t since_us = s->now_us; holds(s); operator_wait(s, POLL_US))
        if (s->now_us - since_us > PATIENCE_US)
            sim_fail(s, "%s", problem);
}

void operator_await_agreement(struct sim *s)
{
    wait_while(s, nodes_disagree, "the nodes never agree on their metadata, or on who is up");
}

void operator_await_changes(struct sim *s)
{
    wait_while(s, sim_is_changing, "a change of replicas or a rebuild never ends");
    operator_await_agreement(s);
}

void operator_jump_time(struct sim *s, int64_t seconds)
{
    sim_trace(s, "operator: %lld s pass", (long long)seconds);
    s->aged_us += seconds * SECOND_US;
    for (uint32_t i = 0; i < s->options.nodes_count; i++) {
        struct sim_node *n = &s->nodes[i];
        n->mono_offset_us += seconds * SECOND_US;
        for (uint32_t k = 0; n->up && k < n->threads_count; k++)
            sim_thread_wake_soon(&n->threads[k]);
    }
    operator_wait(s, SECOND_US);
}

void operator_skip_time(struct sim *s, int64_t seconds)
{
    operator_jump_time(s, seconds);
    operator_await_agreement(s);
}

/* --- Nodes ------------------------------------------------------------------------------------ */

void operator_stop(struct sim_node *n)
{
    if (n->up)
        sim_node_kill(n, false);
    operator_await_agreement(n->sim);
}

void operator_start(struct sim_node *n)
{
    if (n->up)
        return;
    n->is_overlooked = true;
    sim_node_boot(n);
    operator_await_agreement(n->sim);
}

/* --- Statements ------------------------------------------------------------------------------- */

static struct {
    const char *text;
    bool has_ended, is_ok;
    uint64_t values;
} statement;

static const char *role;

void operator_use_role(const char *name)
{
    role = name;
}

static void statement_done(struct sim *s, uint64_t tag, const struct response *r)
{
    struct response rest = *r;
    (void)tag;
    statement.has_ended = true;
    statement.is_ok = r->opcode != OPCODE_ERROR;
    if (!statement.is_ok)
        sim_trace(s, "operator: error %04x %.*s", r->error_code, BYTES_FMT(r->error.message));
    for (uint32_t i = 0; strncmp(statement.text, "SELECT", 6) == 0 && i < r->rows_count; i++) {
        struct bytes v;
        if (!row_next(&rest.rows, 1, &v) || v.n != 4 || load_be32(v.p) >= 64)
            sim_fail(s, "%s returns a value that nobody has written", statement.text);
        statement.values |= UINT64_C(1) << load_be32(v.p);
    }
}

bool operator_execute(struct sim_node *n, uint16_t level, const char *text, uint64_t *values_out)
{
    struct sim *s = n->sim;
    struct sim_line line;
    struct connection_options o = {.version = 4};
    if (role)
        o.username = o.password = bytes_str(role);
    else if (n->node.access.authenticates)
        access_log_in_as_admin(&o);
    sim_line_open(&line, n, &o, statement_done);
    while (connection_state(line.cql) != CONNECTION_READY)
        sim_step(s);
    sim_trace(s, "operator: node %u at %s: %s", n->index, consistency_name(level), text);
    memset(&statement, 0, sizeof statement);
    statement.text = text;
    line.level = level;
    sim_line_ask(&line, text, 1);
    while (!statement.has_ended)
        sim_step(s);
    sim_close(line.conn, 0);
    sim_line_free(&line);
    s->counts.operations++;
    s->counts.ok += statement.is_ok;
    s->counts.unknown += !statement.is_ok;
    if (values_out)
        *values_out = statement.values;
    return statement.is_ok;
}

/* --- Commands --------------------------------------------------------------------------------- */

static struct {
    uint32_t status;
    char text[4096];
} last_answer;

static void command_done(struct sim_command *c, uint32_t status, const char *answer)
{
    sim_trace(c->node->sim, "operator: node %u: %s: %u %s", c->node->index, c->name, status,
              answer);
    last_answer.status = status;
    snprintf(last_answer.text, sizeof last_answer.text, "%s", answer);
}

bool operator_try_command(struct sim_node *n, const char *name, json_t *args, int64_t us)
{
    struct sim_command c = {.node = n, .name = name, .done = command_done};
    for (sim_admin_post(&c, args); c.request; sim_step(n->sim))
        if (n->sim->now_us - c.began_us > us) {
            sim_admin_interrupt(&c);
            return false;
        }
    return true;
}

bool operator_command(struct sim_node *n, const char *name, json_t *args)
{
    if (!operator_try_command(n, name, args, PATIENCE_US))
        sim_fail(n->sim, "node %u: %s does not end", n->index, name);
    return last_answer.status == 200;
}

const char *operator_answer(void)
{
    return last_answer.text;
}

bool operator_repair(struct sim_node *n, struct token token, enum repair_scope scope)
{
    static const char *const names[] = {"the tables", "Paxos state", "the tables and Paxos state"};
    struct arena a;
    struct repair_options o;
    arena_init(&a, 0);
    repair_options_init(&o, &a);
    o.incremental = sim_chance(&n->sim->work, 70);
    struct repair_range range = {{token.value - 1}, token};
    o.ranges = &range;
    o.ranges_count = sim_chance(&n->sim->work, 60);
    o.repair_paxos = scope != REPAIR_OF_TABLES;
    o.paxos_only = scope == REPAIR_OF_PAXOS;
    sim_trace(n->sim, "operator: node %u repairs %s %s", n->index, names[scope],
              o.ranges_count ? "for one token" : "in its ranges");
    bool is_complete = sim_repair_run(n, &o);
    arena_free(&a);
    return is_complete;
}
