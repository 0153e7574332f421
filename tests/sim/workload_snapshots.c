/* An operator takes snapshots on one node after another, under load and faults. A command that
 * fails is repeated with the same tag, and must succeed on a healthy node.
 *
 * For each snapshot, the verification truncates the table and restores it on every node. The table
 * must then be what a scan could have returned while that snapshot was being taken. */
#include "tests/sim/saved_rows.h"
#include "tests/sim/tables.h"

#include <jansson.h>
#include <stdlib.h>

enum { SNAPSHOTS_MAX = 4, RETRY_US = 500000 };
enum { TRUNCATE = SAVED_KINDS, READ };

struct model {
    struct saved_rows rows;
    struct saved_span snapshots[SNAPSHOTS_MAX];
    uint32_t count; /* of the snapshots that all nodes have */
    /* The snapshot that is being taken or restored, and the node whose turn it is. */
    uint32_t current, node;
    bool is_taking;
    bool restores_next; /* when the operation of the verification has ended */
    bool is_local;      /* each node restores its own snapshot */
    struct sim_command command;
};

static struct model *model(struct sim *s)
{
    return s->models[MODEL_SNAPSHOTS];
}

static void begin(struct sim *s)
{
    saved_rows_init(&model(s)->rows, "snapped");
}

static bool setup(struct sim *s, uint32_t i, char *text, size_t text_bytes)
{
    return saved_rows_setup(s, &model(s)->rows, i, text, text_bytes);
}

/* A snapshot that is older than the grace period may bring deleted rows back. */
static const struct sim_table_kind tables[] = {
    {.name = "snapped",
     .columns = "k int, c int, v int",
     .key = "k, c",
     .value = "v",
     .may = TABLE_COMPRESSIONS | MIX(INDEXED) | MIX(VIEWED),
     .grace = GRACE_DEFAULT},
    {0},
};

static void post(struct sim *s, struct sim_command command, bool has_all_tables)
{
    struct model *m = model(s);
    m->command = command;
    m->command.node = &s->nodes[m->node];
    sim_trace(s, "operator: node %u: %s s%u", m->node, command.name, m->current);
    sim_admin_post(&m->command,
                   json_pack("{s:o,s:[s],s:b}", "tag", json_sprintf("s%u", m->current),
                             has_all_tables ? "keyspaces" : "tables",
                             has_all_tables ? "ks" : "ks.snapped", "local", m->is_local));
}

/* --- Taking ----------------------------------------------------------------------------------- */

static sim_action take;

static void cleared(struct sim_command *c, uint32_t status, const char *answer)
{
    sim_trace(c->node->sim, "operator: %u %s", status, answer);
    sim_in(c->node->sim, RETRY_US, take, NULL, 0);
}

static void clear(struct sim *s, void *ctx, uint64_t n)
{
    if (sim_admin_takes_commands(&s->nodes[model(s)->node]))
        post(s, (struct sim_command){.name = "clearsnapshot", .done = cleared}, true);
    else
        take(s, ctx, n);
}

/* A node that was killed may have completed the snapshot without answering. Where there is damage,
 * an earlier attempt may have left tables out, so its snapshot is cleared. */
static void taken(struct sim_command *c, uint32_t status, const char *answer)
{
    struct sim *s = c->node->sim;
    struct model *m = model(s);
    bool is_there = status == 200 || (status == 409 && strstr(answer, "already exists"));
    sim_trace(s, "operator: %u %s", status, answer);
    if (c->node->ghost)
        coverage_reach(SITUATION_KILL_DURING_SNAPSHOT);
    else if (!is_there && sim_is_calm_since(c->node, c->began_us))
        sim_fail(s, "node %u is healthy, but a snapshot fails: %s", m->node, answer);
    if (is_there && status != 200 && sim_has(s, MIX(DAMAGE) | MIX(LOST_FILES))) {
        sim_in(s, 0, clear, NULL, 0);
        return;
    }
    m->node += is_there;
    if (m->node < s->options.nodes_count) {
        sim_in(s, is_there ? 0 : RETRY_US, take, NULL, 0);
        return;
    }
    m->snapshots[m->count++].end_us = s->now_us;
    m->is_taking = false;
}

static void take(struct sim *s, void *ctx, uint64_t n)
{
    struct model *m = model(s);
    (void)ctx;
    (void)n;
    /* A snapshot fails if one of its tables is dropped or truncated meanwhile. */
    bool has_all_tables = m->current % 2 == 0 && !sim_has(s, MIX(DDL));
    if (sim_admin_takes_commands(&s->nodes[m->node]))
        post(s, (struct sim_command){.name = "snapshot", .done = taken}, has_all_tables);
    else
        sim_in(s, RETRY_US, take, NULL, 0);
}

static bool next(struct sim *s, struct sim_op *op)
{
    struct model *m = model(s);
    if (!m->is_taking && m->count < SNAPSHOTS_MAX && s->phase == SIM_RUN) {
        int64_t load_us = s->options.think_us * s->options.operations / s->options.clients_count;
        m->is_taking = true;
        m->current = m->count;
        m->node = 0;
        m->snapshots[m->current].start_us = s->now_us + sim_between(&s->work, 0, load_us / 3);
        sim_at(s, m->snapshots[m->current].start_us, take, NULL, 0);
    }
    return saved_rows_next(s, &m->rows, op);
}

bool sim_snapshots_are_busy(struct sim *s)
{
    return model(s) && model(s)->is_taking;
}

static void check_quiet(struct sim *s)
{
    if (model(s)->is_taking)
        sim_fail(s, "node %u: a snapshot does not end", model(s)->node);
}

/* --- Restoring -------------------------------------------------------------------------------- */

static void restore(struct sim *s, void *ctx, uint64_t n);

/* Wrong clocks can make the snapshots seem unrelated. The operator then follows the advice. */
static void restored(struct sim_command *c, uint32_t status, const char *answer)
{
    struct sim *s = c->node->sim;
    sim_trace(s, "operator: %u %s", status, answer);
    struct model *m = model(s);
    if (!m->is_local && status == 409 && strstr(answer, "an hour apart")) {
        m->is_local = true;
        sim_in(s, 0, restore, NULL, 0);
        return;
    }
    if (status != 200 || !strstr(answer, "\"shortfalls\":0"))
        sim_fail(s, "node %u cannot restore its snapshot: %s", c->node->index, answer);
    m->is_local = m->is_local && ++m->node < s->options.nodes_count;
    s->verification_waits = m->is_local;
    if (m->is_local)
        sim_in(s, 0, restore, NULL, 0);
}

static void restore(struct sim *s, void *ctx, uint64_t n)
{
    (void)ctx;
    (void)n;
    post(s, (struct sim_command){.name = "restoresnapshot", .done = restored}, false);
}

/* The steps for one snapshot are TRUNCATE, a read and the searches. Where there are vectors, the
 * empty table is searched too, so that the restore meets an index that is in use. */
static bool verify(struct sim *s, uint32_t i, struct sim_op *op)
{
    struct model *m = model(s);
    uint32_t read = sim_has(s, MIX(VECTORS)) ? 2 : 1, steps = read + 1 + saved_rows_searches(s);
    uint32_t step = i % steps;
    if (i >= steps * m->count)
        return false;
    m->current = i / steps;
    m->restores_next = step + 1 == read;
    if (step == 0 || step == read) {
        op->kind = step == 0 ? TRUNCATE : READ;
        op->a = m->current;
        sim_op_say(op, "%s ks.snapped", step == 0 ? "TRUNCATE" : "SELECT k, c FROM");
    } else {
        saved_rows_search(s, &m->rows, "snapped", step < read ? step : step - read - 1, op);
    }
    return true;
}

static bool done(struct sim *s, struct sim_op *op, const struct sim_answer *a)
{
    struct model *m = model(s);
    if (m->restores_next) {
        m->node = 0;
        s->verification_waits = true;
        sim_in(s, 0, restore, NULL, 0);
    }
    if (op->kind == TRUNCATE) {
        m->rows.restored_count = 0;
    } else if (op->kind == READ) {
        saved_rows_check(s, &m->rows, m->snapshots[m->current], op, a->response);
        coverage_reach(SITUATION_SNAPSHOT_CHECKED);
    } else {
        saved_rows_done(s, &m->rows, op, a);
    }
    return false;
}

const struct sim_workload workload_snapshots = {
    .feature = MIX(SNAPSHOTS),
    .tables = tables,
    .model = MODEL_SNAPSHOTS,
    .model_bytes = sizeof(struct model),
    .begin = begin,
    .setup = setup,
    .next = next,
    .done = done,
    .check_quiet = check_quiet,
    .verify = verify,
};
