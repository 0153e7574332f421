/* Tables that come, change and go, by one client at a time: each statement's outcome is known from
 * those before. A table of which an outcome is not known (the connection broke, a timeout) is left
 * alone from then on: the change may still be made. */
#include "cql/schema/automatic_replication.h"
#include "tests/sim/tables.h"

#include <stdio.h>
#include <stdlib.h>

enum { MODEL = MODEL_DDL, NAMES = 4 };
enum { CREATE, CREATE_AGAIN, ALTER, DROP, TRUNCATE, INSERT, READ, PLACE };

struct table_model {
    int number; /* of its name: a name whose fate is not known is not used again */
    bool exists;
    int columns;
    int32_t rows; /* 0 … rows - 1 are there, acknowledged at a strong level */
    bool rows_known;
};
struct model {
    int64_t next_place_us; /* the replication is not altered before */
    struct table_model tables[NAMES];
    int next_number;
    bool busy;
    int64_t changed_us;
};

static struct model *model(struct sim *s)
{
    return s->models[MODEL];
}

static void begin(struct sim *s)
{
    struct model *m = model(s);
    for (int i = 0; i < NAMES; i++)
        m->tables[i].number = m->next_number++;
}

static const struct sim_table_kind tables[] = {
    {.name = "t",
     .columns = "k int, a int",
     .key = "k",
     .may = TABLE_OPTIONS,
     .grace = GRACE_DEFAULT,
     .is_pattern = true},
    {0},
};

static void insert_into(struct sim *s, struct sim_op *op, struct table_model *t)
{
    op->kind = INSERT;
    op->is_write = true;
    op->level = s->options.write_level;
    op->strong = true;
    snprintf(op->text, sizeof op->text, "INSERT INTO ks.t%d (k, a) VALUES (%d, %d)", t->number,
             t->rows, t->rows);
}

static void read_of(struct sim *s, struct sim_op *op, struct table_model *t)
{
    op->kind = READ;
    op->level = op->is_final ? CL_ALL : s->options.read_level;
    op->strong = true;
    snprintf(op->text, sizeof op->text, "SELECT k, a FROM ks.t%d", t->number);
}

static void create(struct sim *s, struct sim_op *op, const struct table_model *t)
{
    struct buf text = {0};
    char name[16];
    snprintf(name, sizeof name, "t%d", t->number);
    sim_table_put_create(s, sim_table_named(s, "t"), name, &text);
    sim_op_say(op, "%.*s", BYTES_FMT(buf_bytes(&text)));
    buf_free(&text);
}

static void change(struct sim *s, struct sim_op *op, struct table_model *t)
{
    uint64_t draw = prng_below(&s->work, 10);
    if (plant_is_sought(PLANT_INCARNATION_UNCHECKED))
        draw = 6;
    op->is_change = true;
    if (!t->exists || draw < 2) {
        op->kind = t->exists ? CREATE_AGAIN : CREATE;
        create(s, op, t);
    } else if (draw < 6) {
        op->kind = ALTER;
        snprintf(op->text, sizeof op->text, "ALTER TABLE ks.t%d ADD c%d text", t->number,
                 t->columns);
    } else if (draw < 8) {
        op->kind = TRUNCATE;
        snprintf(op->text, sizeof op->text, "TRUNCATE ks.t%d", t->number);
    } else {
        op->kind = DROP;
        snprintf(op->text, sizeof op->text, "DROP TABLE ks.t%d", t->number);
    }
}

/* As many replicas as there are nodes that stay, at most; and what outlives a node goes on to. */
static void place(struct sim *s, struct sim_op *op)
{
    const struct sim_options *o = &s->options;
    const char *keyspace = sim_draw_keyspace(s);
    int64_t factor = 0;
    int n = snprintf(op->text, sizeof op->text,
                     "ALTER KEYSPACE %s WITH replication = {'class': 'NetworkTopologyStrategy'",
                     keyspace);
    for (uint32_t d = 0; d < o->dcs_count; d++) {
        int64_t nodes = 0;
        for (uint32_t i = 0; i < o->nodes_count - o->late_nodes - o->going; i++)
            nodes += o->node_dc[i] == d;
        int64_t most = nodes < 5 ? nodes : 5, least = o->factor[d] < 2 ? 1 : 2;
        /* Changes that are far apart go between the extremes, so that lost ranges come back. */
        if (o->every_us[MIX_REPLICATION])
            least = most = s->counts.placed % 2 ? most : least;
        factor = sim_between(&s->work, least, most);
        n += snprintf(op->text + n, sizeof op->text - (size_t)n, ", 'dc%u': %u", d + 1,
                      (unsigned)factor);
    }
    /* The keyspace then grows by itself, under the load and its faults. */
    bool is_automatic = strcmp(keyspace, "dynamodb") == 0 && o->dcs_count == 1 &&
                        factor <= AUTOMATIC_REPLICAS_MAX && s->seed % 2;
    snprintf(op->text + n, sizeof op->text - (size_t)n, "}%s",
             is_automatic ? " AND " AUTOMATIC_REPLICATION_OPTION " = true" : "");
    op->kind = PLACE;
    op->is_change = s->replication_is_altered = true;
}

static bool next(struct sim *s, struct sim_op *op)
{
    struct model *m = model(s);
    if (m->busy)
        return false;
    if (sim_has(s, MIX(REPLICATION)) && s->phase == SIM_RUN && s->now_us >= m->next_place_us &&
        sim_chance(&s->work, 20)) {
        m->next_place_us = s->now_us + s->options.every_us[MIX_REPLICATION];
        place(s, op);
        m->busy = true;
        return true;
    }
    int i = (int)prng_below(&s->work, NAMES);
    struct table_model *t = &m->tables[i];
    op->a = i;
    op->may_be_refused = true;
    /* Data only once all nodes have had time to hear of the table. */
    bool settled =
        t->exists && s->now_us > m->changed_us + (s->options.nodes_count > 1 ? 1000000 : 0);
    /* Only who empties tables with rows finds it. */
    if (plant_is_sought(PLANT_INCARNATION_UNCHECKED) && t->exists && !settled)
        return false;
    uint64_t draw = prng_below(&s->work, 10);
    if (settled && draw < 4)
        insert_into(s, op, t);
    else if (settled && draw < 7)
        read_of(s, op, t);
    else
        change(s, op, t);
    m->busy = true;
    return true;
}

static bool verify(struct sim *s, uint32_t i, struct sim_op *op)
{
    struct model *m = model(s);
    uint32_t at = 0;
    for (int k = 0; k < NAMES; k++) {
        if (!m->tables[k].exists || at++ != i)
            continue;
        op->a = k;
        read_of(s, op, &m->tables[k]);
        return true;
    }
    return false;
}

/* --- Answers ---------------------------------------------------------------------------------- */

static void forget(struct model *m, struct table_model *t)
{
    *t = (struct table_model){.number = m->next_number++};
}

static void check_rows(struct sim *s, struct sim_op *op, struct table_model *t,
                       const struct sim_answer *a)
{
    struct bytes v[2];
    int32_t rows = 0;
    while (row_next(&a->response->rows, 2, v))
        rows++;
    s->counts.reads_checked++;
    if (t->rows_known ? rows != t->rows : rows < t->rows)
        sim_fail(s, "%s at %s returned %d rows, where there are %d", op->text,
                 consistency_name(op->level), rows, t->rows);
}

static void changed(struct table_model *t, int kind)
{
    switch (kind) {
    case CREATE:
        *t = (struct table_model){.number = t->number, .exists = true, .rows_known = true};
        break;
    case ALTER: t->columns++; break;
    case TRUNCATE: t->rows = 0; break;
    case DROP: *t = (struct table_model){.number = t->number}; break;
    default:;
    }
}

/* A node that leaves, which is always the last one, closes its clients' connections: what they have
 * just sent may cross with that. */
static bool may_fail(const struct sim *s, const struct sim_op *op, const struct sim_answer *a)
{
    bool leaves = s->options.going || s->counts.gone;
    return !sim_is_calm(s, op) || (a->lost && (sim_has(s, MIX(RESETS)) ||
                                               (leaves && op->node + 1 >= s->options.nodes_count)));
}

static bool done(struct sim *s, struct sim_op *op, const struct sim_answer *a)
{
    struct model *m = model(s);
    struct table_model *t = &m->tables[op->a];
    m->busy = false;
    if (op->kind == PLACE) {
        s->counts.placed += sim_answer_is_ok(a);
        coverage_happen(sim_answer_is_ok(a) ? MIX(REPLICATION) : 0);
        /* A raise from one replica waits for the end of an upgrade. */
        if (a->code == CODE_INVALID && s->options.old_features && strstr(a->error, " feature"))
            return false;
        if (a->code == CODE_INVALID || a->code == CODE_CONFIG ||
            (!sim_answer_is_ok(a) && !may_fail(s, op, a)))
            sim_fail(s, "%s: %s", op->text, a->error);
        return false;
    }
    /* A node that was cut off, or just started, may not have heard of the newest change yet. */
    bool may_lag = s->options.nodes_count > 1 && !sim_is_calm(s, op);
    bool unheard = may_lag && (a->code == CODE_INVALID || a->code == CODE_CONFIG);
    if (unheard && op->kind != CREATE)
        return false;
    if (op->kind == READ || op->kind == INSERT) {
        if (a->code == CODE_INVALID || a->code == CODE_CONFIG)
            sim_fail(s, "%s: %s", op->text, a->error);
        if (op->kind == READ && sim_answer_is_ok(a))
            check_rows(s, op, t, a);
        else if (op->kind == INSERT && sim_answer_is_ok(a))
            t->rows++;
        /* It may come back after a TRUNCATE, or not */
        else if (op->kind == INSERT && !sim_answer_is_refused(a))
            forget(m, t);
        return false;
    }
    m->changed_us = s->now_us;
    if (op->kind == CREATE_AGAIN) {
        if (sim_answer_is_ok(a) || (a->code == CODE_INVALID || a->code == CODE_CONFIG))
            sim_fail(s, "%s, which exists: %04x %s", op->text, a->code, a->error);
        return false;
    }
    if (a->code == CODE_EXISTS && may_lag) {
        forget(m, t);
        return false;
    }
    if (a->code == CODE_EXISTS || a->code == CODE_INVALID || a->code == CODE_CONFIG)
        sim_fail(s, "%s: %s", op->text, a->error);
    if (!sim_answer_is_ok(a) && !may_fail(s, op, a))
        sim_fail(s, "%s fails without a fault: %s", op->text, a->error);
    /* A DROP warns if a quorum of replicas may still take writes to the table. */
    if (sim_answer_is_ok(a) && !(op->kind == DROP && sim_answer_warns(s, op, a)))
        changed(t, op->kind);
    else
        forget(m, t);
    return false;
}

const struct sim_workload workload_ddl = {
    .feature = MIX(DDL),
    .tables = tables,
    .model = MODEL,
    .model_bytes = sizeof(struct model),
    .begin = begin,
    .next = next,
    .done = done,
    .verify = verify,
};
