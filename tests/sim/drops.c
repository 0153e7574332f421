/* One history of the profile `drops`, on three nodes.
 *
 * In each round, clients fill a table and lose it one to three times, by TRUNCATE or DROP, while
 * one node is in trouble. When that is over, each automatic snapshot is restored on all nodes, and
 * must give exactly the rows that the table had. At the end the replication is lowered, and the
 * nodes take snapshots just as they give up their ranges. */
#include "tests/sim/drops.h"

#include "server/backup/files/snapshots.h"
#include "server/cluster/metadata/metadata_losses.h"
#include "tests/sim/operator.h"

#include <stdarg.h>
#include <stdio.h>

enum { NODES = 3, ROUNDS = 5, LOSSES_MAX = 3, KEYS = 64, PATIENCE_S = 120 };
/* More entries than a node can fetch, so that it gets the whole state. */
enum { MANY_ENTRIES = 260 };

enum drop_trouble {
    WELL,
    DOWN,
    LONG_DOWN,
    DRAINED,
    KILLED, /* at some moment of the statement */
    FLUSH_HANGS,
    COMMITS_FAIL,
    DIRECTORY_FAILS,
    DROP_TROUBLES
};

struct history {
    struct sim *sim;
    struct sim_node *client, *victim;
    enum drop_trouble trouble;
    uint32_t factor;
    uint64_t rows; /* the keys that the table has, as bits */
    struct lost_table {
        struct uuid id;
        uint64_t incarnation, rows;
    } lost[LOSSES_MAX];
    uint32_t lost_count;
};

void drops_options(struct sim *s)
{
    struct sim_options *o = &s->options;
    o->dcs_count = 1;
    o->nodes_count = o->factor[0] = NODES;
    o->num_tokens = (uint32_t)sim_between(&s->work, 1, 3);
    for (uint32_t i = 0; i < NODES; i++) {
        o->node_dc[i] = o->node_rack[i] = 0;
        o->node_shards[i] = (uint16_t)sim_between(&s->work, 1, 2);
        o->node_loops[i] = 1;
    }
    o->clients_count = 0;
    o->hints = false; /* no hint must stand in for a snapshot */
    o->sync_mode = SYNC_GROUP;
    o->skew_us_max = 0; /* the model has no timestamps */
    if (sim_chance(&s->work, 33))
        o->old_features = FEATURES_FLOOR;
    o->memtable_bytes_max = o->segment_bytes = 1 << 18;
    o->log_bytes_max = 8 * o->segment_bytes;
}

/* --- The table -------------------------------------------------------------------------------- */

static __attribute__((format(printf, 2, 3))) void execute(struct history *h, const char *format,
                                                          ...)
{
    char text[SIM_TEXT_MAX];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (!operator_execute(h->client, CL_ALL, text, NULL))
        sim_fail(h->sim, "%s fails", text);
}

static void command(struct sim_node *n, const char *name, json_t *args)
{
    if (!operator_command(n, name, args))
        sim_fail(n->sim, "node %u: %s fails: %s", n->index, name, operator_answer());
}

static const struct table *table_of(const struct history *h)
{
    return schema_table(control_view(h->client->machines.control)->schema, bytes_str("ks"),
                        bytes_str("t"));
}

static void create(struct history *h)
{
    execute(h,
            "CREATE KEYSPACE IF NOT EXISTS ks WITH replication = {'class': 'SimpleStrategy', "
            "'replication_factor': %u}",
            h->factor);
    execute(h, "CREATE TABLE IF NOT EXISTS ks.t (k int PRIMARY KEY, v int)");
}

static void write_some(struct history *h)
{
    for (int64_t left = sim_between(&h->sim->work, 4, 16); left > 0; left--) {
        uint32_t k = (uint32_t)prng_below(&h->sim->work, KEYS);
        execute(h,
                h->rows >> k & 1 ? "DELETE FROM ks.t WHERE k = %u"
                                 : "INSERT INTO ks.t (k, v) VALUES (%u, 1)",
                k);
        h->rows ^= UINT64_C(1) << k;
    }
}

/* The rows end up in levels, runs and memtables, and so do the deletions that cover them. */
static void fill(struct history *h)
{
    for (int64_t left = sim_between(&h->sim->work, 0, 2); left > 0; left--) {
        write_some(h);
        for (uint32_t i = 0; i < NODES; i++)
            if (sim_chance(&h->sim->work, 70))
                command(&h->sim->nodes[i], "flush", json_object());
    }
    write_some(h);
}

static uint64_t read_rows(struct history *h)
{
    uint64_t rows;
    if (!operator_execute(h->client, CL_ALL, "SELECT k FROM ks.t", &rows))
        sim_fail(h->sim, "the table cannot be read");
    return rows;
}

/* --- Troubles --------------------------------------------------------------------------------- */

static void stall_jobs(struct sim_node *n, int64_t until_us)
{
    for (uint32_t i = 0; n->up && i < n->threads_count; i++)
        if (n->threads[i].turn.kind == TURN_JOBS) {
            n->threads[i].stuck_until = until_us;
            sim_thread_wake_soon(&n->threads[i]);
        }
}

static void kill_victim(struct sim *s, void *victim, uint64_t life)
{
    struct sim_node *n = victim;
    if (n->up && n->life == life)
        sim_node_kill(n, sim_chance(&s->faults, 50));
}

static void begin_trouble(struct history *h)
{
    struct sim *s = h->sim;
    struct sim_node *n = h->victim;
    switch (h->trouble) {
    case DOWN:
    case LONG_DOWN: operator_stop(n); break;
    case DRAINED: command(n, "drain", json_object()); break;
    case KILLED:
        sim_in(s, sim_between(&s->faults, 0, 1 << sim_between(&s->faults, 11, 16)), kill_victim, n,
               n->life);
        break;
    case FLUSH_HANGS: stall_jobs(n, s->now_us + 20 * SECOND_US); break;
    case COMMITS_FAIL: n->level_full_until = SIM_NEVER; break;
    case DIRECTORY_FAILS: n->fails_snapshots = true; break;
    default: break;
    }
}

static bool has_pending(const struct sim_node *n)
{
    return metadata_loss_at(control_metadata(n->machines.control), 0) != NULL;
}

static void expect_overdue(struct sim_command *c, uint32_t status, const char *answer)
{
    (void)status;
    if (!strstr(answer, "snapshot_overdue"))
        sim_fail(c->node->sim, "node %u cannot write a snapshot, and its health omits that: %s",
                 c->node->index, answer);
}

static void check_health(struct sim_node *n)
{
    struct sim_command c = {
        .node = n, .name = "health", .only_reads = true, .done = expect_overdue};
    for (sim_admin_post(&c, json_object()); c.request;)
        sim_step(n->sim);
}

static void end_trouble(struct history *h)
{
    struct sim *s = h->sim;
    struct sim_node *n = h->victim;
    for (int i = 0; h->trouble == LONG_DOWN && i < MANY_ENTRIES; i++)
        execute(h, "ALTER TABLE ks.t WITH comment = '%d'", i);
    operator_wait(s, SECOND_US / 10);
    if (h->trouble == DIRECTORY_FAILS && has_pending(n))
        check_health(n);
    if (h->trouble == DRAINED || sim_chance(&s->faults, 50))
        kill_victim(s, n, n->life);
    if (!n->up && sim_chance(&s->faults, 50)) { /* and once more, while it catches up */
        sim_node_boot(n);
        operator_wait(s, sim_between(&s->faults, 0, 1 << sim_between(&s->faults, 11, 20)));
        kill_victim(s, n, n->life);
    }
    n->level_full_until = 0;
    n->fails_snapshots = false;
    for (uint32_t i = 0; !n->up && i < n->threads_count; i++)
        n->threads[i].stuck_until = 0;
    operator_wait(s, h->trouble == COMMITS_FAIL ? 2 * SECOND_US : 0); /* for the next flush */
    if (!n->up)
        operator_stop(n); /* the others then close their old connections */
    operator_start(n);
    operator_await_agreement(s);
    for (uint32_t i = 0, waited_s = 0; i < NODES; i++)
        for (; has_pending(&s->nodes[i]); operator_wait(s, SECOND_US))
            if (++waited_s == PATIENCE_S)
                sim_fail(s, "node %u never writes its automatic snapshot", i);
}

/* --- Automatic snapshots ---------------------------------------------------------------------- */

/* A statement that fails may have been applied all the same. */
static void lose(struct history *h, const char *statement)
{
    const struct table *t = table_of(h);
    struct lost_table lost = {t->id, t->incarnation, h->rows};
    operator_execute(h->client, CL_ALL, statement, NULL);
    execute(h, "CREATE KEYSPACE k%llu WITH replication = {'class': 'SimpleStrategy'}",
            (unsigned long long)h->sim->events_count); /* it decides what was left open */
    t = table_of(h);
    if (t && uuid_equal(&t->id, &lost.id) && t->incarnation == lost.incarnation)
        return;
    h->lost[h->lost_count++] = lost;
    h->rows = 0;
    create(h);
}

static void restore(struct sim_node *n, const char *tag)
{
    command(n, "restoresnapshot", json_pack("{s:s,s:b}", "tag", tag, "local", true));
    if (!strstr(operator_answer(), "\"shortfalls\":0"))
        sim_fail(n->sim, "node %u restores only a part of %s: %s", n->index, tag,
                 operator_answer());
}

static void check_lost(struct history *h, const struct lost_table *lost)
{
    struct arena a = {0};
    execute(h, "TRUNCATE ks.t");
    for (struct sim_node *n = h->sim->nodes; n < h->sim->nodes + NODES; n++) {
        struct snapshot_list all = snapshots_list(n->directory, &a);
        snapshot_list_for_each (m, &all)
            snapshot_tables_for_each (t, &m->tables)
                if (uuid_equal(&t->id, &lost->id) && t->incarnation == lost->incarnation)
                    restore(n, m->tag);
    }
    arena_free(&a);
    h->rows = read_rows(h);
    if (h->rows != lost->rows)
        sim_fail(h->sim, "the automatic snapshots have the rows %llx, and the table had %llx",
                 (unsigned long long)h->rows, (unsigned long long)lost->rows);
    coverage_reach(SITUATION_AUTO_SNAPSHOT_CHECKED);
}

static void run_round(struct history *h)
{
    static const char *const statements[] = {"DROP TABLE ks.t", "DROP KEYSPACE ks", "TRUNCATE ks.t",
                                             "TRUNCATE ks.t"};
    struct sim *s = h->sim;
    uint32_t client = (uint32_t)prng_below(&s->work, NODES);
    h->client = &s->nodes[client];
    h->victim = &s->nodes[(client + 1 + prng_below(&s->work, NODES - 1)) % NODES];
    h->trouble = (enum drop_trouble)prng_below(&s->faults, DROP_TROUBLES);
    h->lost_count = 0;
    sim_trace(s, "--- node %u gets trouble %d", h->victim->index, h->trouble);
    bool takes_writes =
        h->trouble == WELL || h->trouble == FLUSH_HANGS || h->trouble == DIRECTORY_FAILS;
    bool may_truncate = takes_writes || h->trouble == KILLED;
    fill(h);
    begin_trouble(h);
    for (int64_t left = takes_writes ? sim_between(&s->work, 1, LOSSES_MAX) : 1; left > 0; left--) {
        lose(h, statements[prng_below(&s->work, may_truncate ? 4 : 2)]);
        if (takes_writes)
            write_some(h);
    }
    end_trouble(h);
    if (read_rows(h) != h->rows)
        sim_fail(s, "the table has other rows than were written since it was emptied");
    for (uint32_t i = 0; i < h->lost_count; i++)
        check_lost(h, &h->lost[i]);
    for (uint32_t i = 0; i < NODES; i++)
        command(&s->nodes[i], "clearsnapshot", json_pack("{s:b}", "all", 1));
}

/* --- Snapshots while ranges are given up ------------------------------------------------------ */

static void note_answer(struct sim_command *c, uint32_t status, const char *answer)
{
    sim_trace(c->node->sim, "operator: node %u: %u %s", c->node->index, status, answer);
    if (status == 409)
        coverage_reach(SITUATION_SNAPSHOT_LOSES_RANGES);
    else if (status != 200)
        sim_fail(c->node->sim, "node %u: a snapshot fails: %s", c->node->index, answer);
}

static bool has_changed(const struct sim_node *n)
{
    const struct keyspace *ks =
        schema_keyspace(control_view(n->machines.control)->schema, bytes_str("ks"));
    return replication_factor_total(&ks->replication) == 1;
}

/* Returns the rows of the table that lie in the ranges which the snapshot has recorded. */
static uint64_t rows_in_ranges(const struct history *h, const struct snapshot_manifest *m)
{
    uint64_t rows = 0;
    for (uint32_t k = 0; k < KEYS; k++) {
        uint8_t key[4];
        store_be32(key, k);
        if (token_set_has(&m->ranges[0].tokens, token_of_key(bytes_of(key, sizeof key))))
            rows |= UINT64_C(1) << k;
    }
    return rows & h->rows;
}

static void check_ranges(struct history *h, struct sim_node *n)
{
    struct arena a = {0};
    struct snapshot_list all = snapshots_list(n->directory, &a);
    snapshot_list_for_each (m, &all) {
        if (m->is_kept)
            continue;
        execute(h, "TRUNCATE ks.t");
        restore(n, m->tag);
        uint64_t rows = read_rows(h);
        if (rows != rows_in_ranges(h, m))
            sim_fail(h->sim, "the snapshot of node %u has the rows %llx, and its ranges had %llx",
                     n->index, (unsigned long long)rows, (unsigned long long)rows_in_ranges(h, m));
    }
    arena_free(&a);
}

/* The nodes begin when the first of them has heard that the change is over. */
static void lower_replication(struct history *h)
{
    struct sim *s = h->sim;
    struct sim_command commands[NODES];
    h->factor = NODES;
    h->rows = 0;
    execute(h, "DROP KEYSPACE ks");
    create(h);
    fill(h);
    execute(h, "ALTER KEYSPACE ks WITH replication = {'class': 'SimpleStrategy', "
               "'replication_factor': 1}");
    while (!has_changed(&s->nodes[0]) && !has_changed(&s->nodes[1]) && !has_changed(&s->nodes[2]))
        sim_step(s);
    for (uint32_t i = 0; i < NODES; i++) {
        stall_jobs(&s->nodes[i], s->now_us + sim_between(&s->faults, 0, SECOND_US / 10));
        commands[i] =
            (struct sim_command){.node = &s->nodes[i], .name = "snapshot", .done = note_answer};
        sim_admin_post(&commands[i], json_pack("{s:s,s:[s]}", "tag", "s", "keyspaces", "ks"));
    }
    while (commands[0].request || commands[1].request || commands[2].request)
        sim_step(s);
    operator_await_changes(s);
    for (uint32_t i = 0; i < NODES; i++)
        command(&s->nodes[i], "snapshot", json_pack("{s:s,s:[s]}", "tag", "t", "keyspaces", "ks"));
    for (uint32_t i = 0; i < NODES; i++)
        check_ranges(h, &s->nodes[i]);
}

void drops_run(struct sim *s)
{
    struct history h = {.sim = s, .client = s->nodes, .factor = sim_chance(&s->work, 75) ? 1 : 2};
    s->holds_formats = s->options.old_features == FEATURES_FLOOR;
    s->phase = SIM_RUN;
    operator_await_agreement(s);
    operator_await_changes(s);
    create(&h);
    for (int i = 0; i < ROUNDS; i++)
        run_round(&h);
    lower_replication(&h);
    coverage_happen(s->options.mix);
    s->phase = SIM_END;
    for (uint32_t i = 0; i < NODES; i++)
        sim_node_kill(&s->nodes[i], false);
}
