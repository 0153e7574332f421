/* Automatic repair in whole nodes: the same units on every node, settings by name, and rows brought
 * level without anyone asking. (When and in which order: tests/unit/repair/test_schedule.c.) */
/* Tiers: rest, and long with sanitizers. */
#include "server/repairer/auto_repair.h"

#include "repair/record.h"
#include "server/repairer/repairer_priv.h"
#include "server/shard/shard.h"
#include "storage/horizon.h"
#include "tests/unit/repairer/repair_world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

static const int64_t second_us = 1000000;

/* --- Units ------------------------------------------------------------------------------------ */

static const struct schedule_unit *find_unit(const struct auto_repair_plan *p, uint64_t key,
                                             const struct auto_repair_unit **unit)
{
    for (size_t i = 0; i < p->count; i++)
        if (p->units[i].key == key) {
            *unit = &p->units[i];
            return &p->of_schedule[i];
        }
    return NULL;
}

/* Every node comes to the same units, and each unit is the duty of each of its replicas in turn. */
static void test_units(void **state)
{
    (void)state;
    struct repair_world r;
    struct arena a;
    struct auto_repair_plan plans[REPAIR_NODES];
    arena_init(&a, 0);
    repair_world_start(&r, 2);
    repair_world_query(&r, 0, "ALTER TABLE k.u WITH auto_repair = {'enabled': 'false'}");
    repair_world_views(&r, false);
    for (int i = 0; i < REPAIR_NODES; i++)
        auto_repair_plan_make(r.nodes[i].shards[0].host.coord.view, "", 1000, true, &a, &plans[i]);
    size_t first[REPAIR_NODES] = {0}, tables = 0;
    for (int i = 0; i < REPAIR_NODES; i++)
        for (size_t k = 0; k < plans[i].count; k++) {
            const struct auto_repair_unit *u = &plans[i].units[k], *same = NULL;
            assert_true(u->ranges_count > 0 && u->replicas_count >= 2);
            tables += bytes_equal_str(u->keyspace, "k");
            assert_int_equal(plans[i].of_schedule[k].enabled, !(bytes_equal_str(u->keyspace, "k") &&
                                                                bytes_equal_str(u->table, "u")));
            unsigned ranks = 0;
            for (size_t m = 0; m < u->replicas_count; m++) {
                int n = u->replicas[m] - 1;
                const struct schedule_unit *x = find_unit(&plans[n], u->key, &same);
                assert_non_null(x);
                assert_int_equal(same->ranges_count, u->ranges_count);
                assert_memory_equal(same->ranges, u->ranges, u->ranges_count * sizeof *u->ranges);
                ranks |= 1u << x->rank;
                first[n] += x->rank == 0 && n == i;
            }
            assert_int_equal(ranks, (1u << u->replicas_count) - 1);
        }
    assert_true(tables >= 2 * 2 * 3); /* two tables, two copies, each pair of nodes */
    for (int i = 0; i < REPAIR_NODES; i++)
        assert_true(first[i] > 0);
    /* Nodes of a datacenter that is left out begin nothing. */
    struct bytes dc = view_self(r.nodes[0].shards[0].host.coord.view)->dc;
    char names[64];
    snprintf(names, sizeof names, "other, %.*s", BYTES_FMT(dc));
    auto_repair_plan_make(r.nodes[0].shards[0].host.coord.view, names, 1000, true, &a, &plans[0]);
    for (size_t k = 0; k < plans[0].count; k++)
        assert_int_equal(plans[0].of_schedule[k].rank, SCHEDULE_NO_DUTY);
    arena_free(&a);
    repair_world_stop(&r);
}

/* --- Settings --------------------------------------------------------------------------------- */

static err_t set(struct auto_repair_settings *s, const char *name, const char *value)
{
    return auto_repair_setting_set(s, bytes_str(name), bytes_str(value), NULL, NULL);
}

static void test_settings(void **state)
{
    (void)state;
    struct auto_repair_settings s, again;
    auto_repair_settings_init(&s);
    assert_int_equal(s.enabled, 1);
    assert_int_equal(set(&s, "start_scheduler", "False"), OK);
    assert_int_equal(set(&s, "min_repair_interval", "36h"), OK);
    assert_int_equal(set(&s, "repair_throughput", "8MiB"), OK);
    assert_int_equal(set(&s, "repair_latency_factor", "1.5"), OK);
    assert_int_equal(set(&s, "ignore_dcs", "dc1,dc2"), OK);
    assert_int_equal(set(&s, "repair_windows", "22:00-02:00"), OK);
    assert_int_equal(s.min_interval_s, 36 * 3600);
    assert_int_equal(s.latency_factor_tenths, 15);
    static const char *const wrong[][2] = {
        {"enabled", "1"},
        {"min_repair_interval", "1w"},
        {"min_repair_interval", "h"},
        {"repair_check_interval", "0s"},
        {"number_of_repair_threads", "65"},
        {"number_of_repair_threads", "-1"},
        {"repair_latency_factor", "1.55"},
        {"repair_throughput", "99999999999GiB"},
        {"repair_windows", "25:00-26:00"},
        {"ignore_dcs", "a\nenabled=false"},
        {"sstable_upper_threshold", "1"},
        {"token_range_splitter.bytes_per_assignment", "1GiB"},
        {"", "1"},
    };
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        assert_int_equal(set(&s, wrong[i][0], wrong[i][1]), ERR_INVALID);
    /* What is shown can be set. */
    auto_repair_settings_init(&again);
    const char *name, *help;
    struct buf value = {0};
    size_t i = 0;
    for (; auto_repair_setting_show(&s, i, &name, &help, &value); i++) {
        buf_u8(&value, 0);
        assert_int_equal(set(&again, name, (const char *)value.p), OK);
        value.n = 0;
    }
    assert_true(i > 10);
    assert_memory_equal(&s, &again, sizeof s);
    buf_free(&value);
}

/* --- In a cluster ----------------------------------------------------------------------------- */

static struct auto_repair *at(struct repair_world *r, int node)
{
    return auto_repair_of(&r->nodes[node].shards[0]);
}

static void change(struct repair_world *r, const char *name, const char *value)
{
    for (int i = 0; i < REPAIR_NODES; i++)
        assert_int_equal(auto_repair_change(at(r, i), bytes_str(name), bytes_str(value), NULL), OK);
}

struct found {
    struct bytes table;
    size_t count;
    int64_t repaired_s;
    uint64_t sessions;
};

static void look(void *ctx, const struct auto_repair_unit *u, const struct schedule_shown *x)
{
    struct found *f = ctx;
    if (!bytes_equal_str(u->keyspace, "k") || !bytes_equal(u->table, f->table))
        return;
    if (f->count++ == 0 || x->repaired_s < f->repaired_s)
        f->repaired_s = x->repaired_s;
    f->sessions += x->sessions;
}

static struct found found(struct repair_world *r, int node, const char *table)
{
    struct found f = {.table = bytes_str(table)};
    auto_repair_list(at(r, node), look, &f);
    return f;
}

static uint64_t sessions(struct repair_world *r, const char *table)
{
    uint64_t all = 0;
    for (int i = 0; i < REPAIR_NODES; i++)
        all += found(r, i, table).sessions;
    return all;
}

static void diverge(struct repair_world *r, int from)
{
    repair_world_only(r, 1);
    for (int i = from; i < from + 20; i++)
        repair_world_query(r, 0, "INSERT INTO k.t (a, b, v) VALUES (%d, 0, 'only here')", i);
    repair_world_heal(r);
    assert_false(repair_world_is_level(r, "t"));
}

static bool becomes_level(struct repair_world *r, int seconds)
{
    for (int i = 0; i < seconds; i++) {
        if (repair_world_is_level(r, "t"))
            return true;
        repair_world_advance(r, second_us);
    }
    return false;
}

/* What their rows say is looked at in tests/e2e/test_auto_repair.py. */
static void read_tables(struct repair_world *r)
{
    static const char *const tables[] = {"auto_repair", "repairs", "repair_participates",
                                         "repair_sessions", "repair_jobs"};
    for (int i = 0; i < REPAIR_NODES; i++)
        for (size_t k = 0; k < sizeof tables / sizeof *tables; k++)
            repair_world_query(r, i, "SELECT * FROM system_views.%s", tables[k]);
}

static void test_unasked(void **state)
{
    (void)state;
    struct repair_world r;
    repair_world_start(&r, 3);
    repair_world_query(&r, 0, "ALTER TABLE k.t WITH gc_grace_seconds = 40");
    repair_world_query(&r, 0,
                       "ALTER TABLE k.u WITH gc_grace_seconds = 40 AND auto_repair = {'enabled': "
                       "'false'}");
    repair_world_views(&r, false);
    change(&r, "initial_scheduler_delay", "0s");
    change(&r, "repair_check_interval", "1s");
    change(&r, "repair_task_min_duration", "0s");
    diverge(&r, 0);
    assert_true(becomes_level(&r, 120));
    repair_world_advance(&r, 2 * second_us);
    for (int i = 0; i < REPAIR_NODES; i++) {
        assert_true(found(&r, i, "t").repaired_s > 0); /* on record at every replica */
        assert_int_equal(found(&r, i, "u").repaired_s, INT64_MIN);
    }
    assert_int_equal(sessions(&r, "u"), 0);
    read_tables(&r);
    diverge(&r, 100);
    assert_true(becomes_level(&r, 30));
    /* Paused on all: nothing; forced on one after that: now. */
    for (int i = 0; i < REPAIR_NODES; i++)
        assert_int_equal(auto_repair_pause(at(&r, i), true), OK);
    repair_world_advance(&r, 2 * second_us);
    diverge(&r, 200);
    assert_false(becomes_level(&r, 40));
    assert_int_equal(auto_repair_pause(at(&r, 1), false), OK);
    size_t count;
    assert_int_equal(auto_repair_force(at(&r, 1), bytes_str("k"), bytes_str("none"),
                                       SCHEDULE_FORCE_ALL, &count, NULL),
                     ERR_NOT_FOUND);
    assert_int_equal(auto_repair_force(at(&r, 1), bytes_str("k"), bytes_str("t"),
                                       SCHEDULE_FORCE_ALL, &count, NULL),
                     OK);
    assert_int_equal(count, 1);
    assert_true(becomes_level(&r, 15));
    repair_world_stop(&r);
}

/* A replica is down: nothing is begun that could not count; when it is back, at once. */
static void test_down(void **state)
{
    (void)state;
    struct repair_world r;
    repair_world_start(&r, 3);
    repair_world_query(&r, 0, "ALTER TABLE k.t WITH gc_grace_seconds = 20");
    change(&r, "initial_scheduler_delay", "0s");
    change(&r, "repair_check_interval", "1s");
    r.down[2] = r.cut[2] = true;
    repair_world_views(&r, false);
    repair_world_advance(&r, 80 * second_us);
    assert_int_equal(sessions(&r, "t"), 0);
    struct schedule_stats x;
    assert_true(auto_repair_stats(at(&r, 0), &x));
    assert_true(x.replica_down > 0 && x.overdue > 0);
    r.down[2] = r.cut[2] = false;
    repair_world_views(&r, false);
    repair_world_advance(&r, 25 * second_us);
    assert_true(sessions(&r, "t") > 0);
    assert_true(found(&r, 0, "t").repaired_s > 0);
    repair_world_stop(&r);
}

/* --- Many tables ------------------------------------------------------------------------------ */

/* The earliest freeze that a node's last shard has on record for all of a table. */
static int64_t frozen_at(struct repair_world *r, int node, const char *table)
{
    const struct shard *s = &r->nodes[node].shards[WORLD_SHARDS - 1];
    int64_t frozen_s;
    horizon_of_range(s->horizons, schema_table(s->host.schema, bytes_str("k"), bytes_str(table)),
                     TOKEN_MIN, TOKEN_MAX, 0, &frozen_s);
    return frozen_s;
}

static size_t facts_at(struct repair_world *r, int node)
{
    size_t i = 0;
    while (repair_records_next(r->nodes[node].shards[0].records, NULL, &i))
        ;
    return i;
}

static void start_with_many_tables(struct repair_world *r)
{
    repair_world_start(r, 3);
    for (int i = 0; i < AUTO_REPAIR_TABLES_FEW; i++)
        repair_world_query(r, 0, "CREATE TABLE k.m%d (a int PRIMARY KEY)", i);
    repair_world_views(r, false);
    repair_world_advance(r, second_us);
}

static void force_keyspace(struct repair_world *r, size_t units)
{
    size_t count;
    assert_int_equal(auto_repair_force(at(r, 0), bytes_str("k"), bytes_str(""), SCHEDULE_FORCE_ALL,
                                       &count, NULL),
                     OK);
    assert_int_equal(count, units);
    repair_world_advance(r, 25 * second_us); /* a permit takes its time */
}

/* They are one unit, and leave one fact, which counts for each. */
static void test_many_tables(void **state)
{
    (void)state;
    struct repair_world r;
    start_with_many_tables(&r);
    diverge(&r, 0);
    force_keyspace(&r, 1);
    assert_true(repair_world_is_level(&r, "t"));
    repair_world_query(&r, 0, "DROP TABLE k.m1");
    repair_world_query(&r, 0, "ALTER TABLE k.m2 WITH gc_grace_seconds = 3600");
    repair_world_views(&r, false);
    repair_world_advance(&r, second_us);
    for (int i = 0; i < REPAIR_NODES; i++) {
        assert_int_equal(facts_at(&r, i), 1);
        assert_true(found(&r, i, "*").repaired_s > 0);
        assert_int_equal(frozen_at(&r, i, "m0"), found(&r, i, "*").repaired_s);
        assert_int_equal(found(&r, i, "m2").count, 1); /* it is more urgent than the others */
        assert_int_equal(found(&r, i, "t").count, 0);
    }
    read_tables(&r);
    /* A table that is not to be repaired would be in the fact. */
    repair_world_query(&r, 0, "ALTER TABLE k.u WITH auto_repair = {'enabled': 'false'}");
    repair_world_views(&r, false);
    repair_world_advance(&r, second_us);
    assert_int_equal(found(&r, 0, "*").count, 0);
    assert_int_equal(found(&r, 0, "t").count, 1);
    repair_world_stop(&r);
}

/* nodetool repair records each table, and not the keyspace as a whole. */
static void test_many_tables_repaired_by_hand(void **state)
{
    (void)state;
    struct repair_world r;
    start_with_many_tables(&r);
    force_keyspace(&r, 1);
    int64_t before_s = found(&r, 0, "*").repaired_s;
    assert_true(before_s > 0);
    repair_world_repair(&r, 1, "columnFamilies=t");
    auto_repair_refresh(at(&r, 0));
    assert_int_equal(found(&r, 0, "*").repaired_s, before_s);
    repair_world_repair(&r, 1, "");
    auto_repair_refresh(at(&r, 0));
    assert_true(found(&r, 0, "*").repaired_s > before_s);
    repair_world_stop(&r);
}

static uint64_t sessions_begun(struct repair_world *r)
{
    uint64_t all = 0;
    for (int i = 0; i < REPAIR_NODES; i++)
        all += repair_world_repairer(r, i)->stats.sessions;
    return all;
}

static void assert_repaired_in(struct repair_world *r, uint64_t wanted)
{
    uint64_t before = sessions_begun(r);
    int64_t began_s = wall_s(r->nodes[0].shards[0].host.now.wall);
    force_keyspace(r, 1);
    assert_int_equal(sessions_begun(r) - before, wanted);
    for (int i = 0; i < REPAIR_NODES; i++)
        assert_true(frozen_at(r, i, "m7") >= began_s);
}

/* One session serves all that agree, and the last table has its own, which is recorded. */
static void test_many_tables_in_one_session(void **state)
{
    (void)state;
    struct repair_world r;
    start_with_many_tables(&r);
    for (int i = 0; i < AUTO_REPAIR_TABLES_FEW; i++)
        repair_world_query(&r, 0, "INSERT INTO k.m%d (a) VALUES (%d)", i, i);
    assert_repaired_in(&r, 2);
    /* Each of the replicas differs once, and only in memory. */
    diverge(&r, 0);
    repair_world_only(&r, 2);
    repair_world_query(&r, 1, "DELETE FROM k.m7 WHERE a = 7");
    repair_world_only(&r, 4);
    repair_world_query(&r, 2, "INSERT INTO k.m8 (a) VALUES (9)");
    repair_world_heal(&r);
    assert_repaired_in(&r, 2 + 3);
    assert_true(repair_world_is_level(&r, "t"));
    assert_true(repair_world_is_level(&r, "m7") && repair_world_is_level(&r, "m8"));
    assert_repaired_in(&r, 2);
    /* More tables than a request names. */
    for (int i = 0; i < REPAIR_TABLES_MAX; i++)
        repair_world_query(&r, 0, "CREATE TABLE k.n%d (a int PRIMARY KEY)", i);
    repair_world_views(&r, false);
    repair_world_advance(&r, second_us);
    assert_repaired_in(&r, 3);
    repair_world_stop(&r);
}

/* While one table cannot be repaired nothing is recorded. */
static void test_one_of_many_is_held(void **state)
{
    (void)state;
    struct repair_world r;
    struct buf request = {0}, reply = {0};
    start_with_many_tables(&r);
    repair_world_only(&r, 2); /* a table that differs needs a session of its own */
    repair_world_query(&r, 1, "INSERT INTO k.m3 (a) VALUES (3)");
    repair_world_heal(&r);
    const struct table *t =
        schema_table(r.nodes[0].shards[0].host.schema, bytes_str("k"), bytes_str("m3"));
    repair_message_put(
        &request, &(struct repair_message){.kind = REPAIR_PREPARE,
                                           .session = {{1}},
                                           .table_id = t->id,
                                           .incarnation = t->incarnation,
                                           .gc_grace_s = t->options.gc_grace_seconds,
                                           .ranges = &(struct repair_range){TOKEN_MIN, TOKEN_MAX},
                                           .ranges_count = 1});
    assert_int_equal(repair_world_ask(&r, 1, 2, buf_bytes(&request), &reply), OK);
    int64_t began_s = wall_s(r.nodes[0].shards[0].host.now.wall);
    force_keyspace(&r, 1);
    assert_int_equal(facts_at(&r, 0), 0);
    repair_world_advance(&r, 90 * second_us); /* the other session's lease ends */
    assert_in_range(frozen_at(&r, 2, "m3"), began_s, began_s + 25);
    buf_free(&request);
    buf_free(&reply);
    repair_world_stop(&r);
}

/* --- Sparing the clients ---------------------------------------------------------------------- */

/* A second in which clients of every node were served that fast, by shards other than the
 * scheduler's. */
static void serve(struct repair_world *r, int64_t latency_us)
{
    for (int i = 0; i < REPAIR_NODES; i++)
        histogram_record(&r->nodes[i]
                              .shards[1 + i]
                              .host.coord.metrics.latency[i % 2 ? LATENCY_READ : LATENCY_WRITE],
                         latency_us, 1000);
    repair_world_advance(r, second_us);
}

/* The rate of whoever repairs; -1: nobody does. */
static int64_t rate(struct repair_world *r)
{
    struct schedule_stats x;
    for (int i = 0; i < REPAIR_NODES; i++)
        if (auto_repair_stats(at(r, i), &x) && x.running)
            return x.rate;
    return -1;
}

/* Seconds until the replicas are level, with clients served that fast meanwhile. */
static int seconds_to_level(struct repair_world *r, int64_t latency_us, int most, int64_t *slowest)
{
    *slowest = INT64_MAX;
    for (int i = 0; i < most; i++) {
        if (repair_world_is_level(r, "t"))
            return i;
        serve(r, latency_us);
        if (rate(r) >= 0 && rate(r) < *slowest)
            *slowest = rate(r);
    }
    return most;
}

static void diverge_by(struct repair_world *r, int from, int rows, const char *value)
{
    repair_world_only(r, 1);
    for (int i = from; i < from + rows; i++)
        repair_world_query(r, 0, "INSERT INTO k.t (a, b, v) VALUES (%d, 0, '%s')", i, value);
    repair_world_heal(r);
}

/* A session that is under way moves rows slower while clients wait longer than in quiet times, and
 * as fast as before once they do not. */
static void test_clients_are_spared(void **state)
{
    (void)state;
    struct repair_world r;
    char value[801];
    int64_t slowest;
    size_t count;
    memset(value, 'x', sizeof value - 1);
    value[sizeof value - 1] = 0;
    repair_world_start(&r, 3);
    change(&r, "initial_scheduler_delay", "0s");
    change(&r, "repair_check_interval", "1s");
    change(&r, "repair_throughput", "512KiB");
    for (int i = 0; i < 20; i++)
        serve(&r, 1000);
    /* 2.4 MB, as two replicas lack each row. */
    diverge_by(&r, 0, 1500, value);
    assert_int_equal(auto_repair_force(at(&r, 0), bytes_str("k"), bytes_str("t"),
                                       SCHEDULE_FORCE_ALL, &count, NULL),
                     OK);
    int quiet = seconds_to_level(&r, 1000, 100, &slowest);
    assert_in_range(quiet, 2, 15);
    assert_int_equal(slowest, 512 * 1024);
    for (int i = 0; i < 10; i++)
        serve(&r, 1000);
    diverge_by(&r, 2000, 1500, value);
    assert_int_equal(auto_repair_force(at(&r, 0), bytes_str("k"), bytes_str("t"),
                                       SCHEDULE_FORCE_ALL, &count, NULL),
                     OK);
    int slow = seconds_to_level(&r, 50000, 3 * quiet, &slowest);
    printf("2.4 MB: %d s; %d s and on while clients wait\n", quiet, slow);
    assert_int_equal(slow, 3 * quiet);
    assert_int_equal(slowest, 64 * 1024);
    read_tables(&r);
    /* They do not any more. */
    assert_true(seconds_to_level(&r, 1000, 25, &slowest) < 25);
    repair_world_stop(&r);
}

/* As by nodetool setstreamthroughput. */
static void test_new_rate_holds_at_once(void **state)
{
    (void)state;
    struct repair_world r;
    struct repair_end e;
    char value[801] = {0}, text[200];
    err_t err;
    memset(value, 'x', sizeof value - 1);
    repair_world_start(&r, 3);
    diverge_by(&r, 0, 1500, value);
    r.nodes[0].shards[0].stream_bytes_per_s = 64 * 1024;
    uint32_t number = repair_world_begin(&r, 0, "", text, sizeof text, &err);
    repair_world_advance(&r, 5 * second_us);
    assert_true(repair_world_info(&r, 0, number, &e));
    assert_int_equal(e.info.state, REPAIR_COMMAND_RUNNING);
    r.nodes[0].shards[0].stream_bytes_per_s = 0;
    repair_world_advance(&r, 10 * second_us); /* of the 37 s that it would have taken */
    assert_true(repair_world_info(&r, 0, number, &e));
    assert_int_equal(e.info.state, REPAIR_COMMAND_COMPLETED);
    repair_world_stop(&r);
}

static uint64_t sessions_of(struct repair_world *r)
{
    return repair_world_repairer(r, 0)->stats.sessions;
}

/* All nodes have 1.2 MB of k.t, and the first one as much again. A session takes 128 KiB. */
static void start_with_large_table(struct repair_world *r)
{
    char value[801] = {0};
    memset(value, 'x', sizeof value - 1);
    repair_world_start(r, 3);
    diverge_by(r, 0, 1500, value);
    assert_int_equal(repair_world_repair(r, 0, "").info.state, REPAIR_COMMAND_COMPLETED);
    repair_world_advance(r, 10 * second_us);
    diverge_by(r, 2000, 1500, value);
    r->nodes[0].node.repair_session_bytes = 128 * 1024;
    r->nodes[0].shards[0].stream_bytes_per_s = 64 * 1024;
}

static int64_t least_freeze(struct repair_world *r, int node)
{
    const struct shard *s = &r->nodes[node].shards[1];
    int64_t frozen_s;
    (void)horizon_of_range(s->horizons,
                           schema_table(s->host.schema, bytes_str("k"), bytes_str("t")), TOKEN_MIN,
                           TOKEN_MAX, wall_s(s->host.now.wall), &frozen_s);
    return frozen_s;
}

static void test_each_piece_has_its_own_time_limit(void **state)
{
    (void)state;
    struct repair_world r;
    size_t count;
    start_with_large_table(&r);
    uint64_t sessions = sessions_of(&r);
    int64_t began_s = wall_s(r.nodes[0].now.wall);
    change(&r, "initial_scheduler_delay", "0s");
    change(&r, "repair_session_timeout", "6s");
    assert_int_equal(auto_repair_force(at(&r, 0), bytes_str("k"), bytes_str("t"),
                                       SCHEDULE_FORCE_ALL, &count, NULL),
                     OK);
    repair_world_advance(&r, 12 * second_us);
    assert_false(repair_world_is_level(&r, "t"));
    repair_world_advance(&r, 33 * second_us);
    assert_true(repair_world_is_level(&r, "t"));
    assert_in_range(sessions_of(&r) - sessions, 10, 40);
    assert_int_equal(repair_world_repairer(&r, 0)->stats.sessions_failed, 0);
    for (int node = 0; node < REPAIR_NODES; node++)
        assert_true(least_freeze(&r, node) >= began_s);
    repair_world_stop(&r);
}

static void test_an_interrupted_repair_resumes(void **state)
{
    (void)state;
    struct repair_world r;
    struct arena a;
    struct repair_options o;
    struct bytes table = bytes_str("t"), skipped;
    struct uuid id;
    uint32_t number;
    uint64_t sessions[2];
    start_with_large_table(&r);
    arena_init(&a, 0);
    repair_options_init(&o, &a);
    o.incremental = true;
    o.tables = (struct repair_names){.items = &table, .count = 1};
    struct repairer_command c = {
        .keyspace = bytes_str("k"), .options = &o, .fresh_s = wall_s(r.nodes[0].now.wall) - 1};
    struct repairer *repairer = repair_world_repairer(&r, 0);
    for (int attempt = 0; attempt < 2; attempt++) {
        uint64_t before = sessions_of(&r);
        assert_int_equal(repairer_start(repairer, &c, &number, &id, &skipped, NULL), OK);
        repair_world_advance(&r, 25 * second_us);
        sessions[attempt] = sessions_of(&r) - before;
        assert_int_equal(repairer_cancel(repairer, number) == OK, attempt == 0);
        repair_world_advance(&r, second_us);
        assert_int_equal(least_freeze(&r, 1) > c.fresh_s, attempt == 1);
    }
    assert_true(repair_world_is_level(&r, "t"));
    assert_true(sessions[0] > 3);
    /* A sixteenth, whose flush doubles the table; 30 halves of that; the cancelled one again. */
    assert_int_equal(sessions[0] + sessions[1], 1 + 30 + 1);
    arena_free(&a);
    repair_world_stop(&r);
}

/* What an operator changed holds after a restart. */
static void test_kept(void **state)
{
    (void)state;
    struct world w;
    world_start(&w);
    world_pump(&w);
    struct auto_repair *a = auto_repair_of(&w.shards[0]);
    assert_int_equal(auto_repair_change(a, bytes_str("ignore_dcs"), bytes_str("b,c"), NULL), OK);
    assert_int_equal(auto_repair_change(a, bytes_str("enabled"), bytes_str("true"), NULL), OK);
    assert_int_equal(auto_repair_change(a, bytes_str("start_scheduler"), bytes_str("false"), NULL),
                     OK);
    assert_int_equal(auto_repair_change(a, bytes_str("enabled"), bytes_str("maybe"), NULL),
                     ERR_INVALID);
    assert_int_equal(auto_repair_pause(a, true), OK);
    world_power_loss(&w, 1);
    a = auto_repair_of(&w.shards[0]);
    struct schedule_stats x;
    auto_repair_stats(a, &x);
    assert_string_equal(auto_repair_settings(a)->ignore_dcs, "b,c");
    assert_int_equal(auto_repair_settings(a)->enabled, 0);
    assert_true(x.paused);
    world_stop(&w);
}

static size_t force_on_all(struct repair_world *r, enum schedule_forcing which)
{
    size_t sum = 0, count;
    for (int i = 0; i < REPAIR_NODES; i++, sum += count)
        assert_int_equal(
            auto_repair_force(at(r, i), bytes_str("k"), bytes_str("t"), which, &count, NULL), OK);
    return sum;
}

/* The session is throttled, so that it is still running when it is cancelled. */
static void test_force_on_all_nodes_and_cancel(void **state)
{
    (void)state;
    struct repair_world r;
    char value[801] = "";
    memset(value, 'x', sizeof value - 1);
    repair_world_start(&r, 3);
    change(&r, "repair_throughput", "64KiB");
    diverge_by(&r, 0, 1500, value);
    assert_int_equal(force_on_all(&r, SCHEDULE_FORCE_PRIMARY), 1);
    assert_false(becomes_level(&r, 3));
    assert_int_equal(sessions(&r, "t"), 1);
    assert_int_equal(force_on_all(&r, SCHEDULE_FORCE_NONE), 1);
    assert_false(becomes_level(&r, 90));
    assert_int_equal(force_on_all(&r, SCHEDULE_FORCE_NONE), 0);
    assert_int_equal(force_on_all(&r, SCHEDULE_FORCE_PRIMARY), 1);
    assert_true(becomes_level(&r, 90));
    assert_int_equal(sessions(&r, "t"), 2);
    repair_world_stop(&r);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_units),
        cmocka_unit_test(test_settings),
        cmocka_unit_test(test_unasked),
        cmocka_unit_test(test_force_on_all_nodes_and_cancel),
        cmocka_unit_test(test_down),
        cmocka_unit_test(test_many_tables),
        cmocka_unit_test(test_many_tables_repaired_by_hand),
        cmocka_unit_test(test_many_tables_in_one_session),
        cmocka_unit_test(test_one_of_many_is_held),
        cmocka_unit_test(test_clients_are_spared),
        cmocka_unit_test(test_new_rate_holds_at_once),
        cmocka_unit_test(test_each_piece_has_its_own_time_limit),
        cmocka_unit_test(test_an_interrupted_repair_resumes),
        cmocka_unit_test(test_kept),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
