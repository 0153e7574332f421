/* Repair between three whole nodes: they are made to differ, repaired, and compared, row by row. */
/* Tiers: rest, and long with sanitizers. */
#include "server/repairer/repairer_priv.h"
#include "storage/horizon.h"
#include "tests/unit/repairer/repair_world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { ROWS = 200 };

static struct mono_us deadline_of(struct repair_world *r, int node)
{
    const struct part *p = &repair_world_repairer(r, node)->part;
    return p->calls->deadline(p);
}

static void fill(struct repair_world *r, int from, int count, const char *what)
{
    for (int i = from; i < from + count; i++)
        repair_world_query(r, 0, "INSERT INTO k.t (a, b, v) VALUES (%d, %d, '%s%d')", i / 3, i % 3,
                           what, i);
}

/* Some rows at all, others at some nodes only; deletions of every kind at one. */
static void diverge(struct repair_world *r)
{
    fill(r, 0, ROWS, "all");
    repair_world_only(r, 1);
    fill(r, ROWS, 30, "first");
    fill(r, 0, 10, "newer");
    repair_world_query(r, 0, "DELETE FROM k.t WHERE a = 20");
    repair_world_query(r, 0, "DELETE FROM k.t WHERE a = 21 AND b = 1");
    repair_world_query(r, 0, "DELETE v FROM k.t WHERE a = 22 AND b = 1");
    repair_world_query(r, 0, "DELETE FROM k.t WHERE a = 23 AND b > 0");
    repair_world_query(r, 0, "INSERT INTO k.t (a, b, v) VALUES (500, 1, 'ttl') USING TTL 86400");
    repair_world_only(r, 2);
    repair_world_query(r, 1, "INSERT INTO k.t (a, b, v) VALUES (700, 1, 'second')");
    repair_world_query(r, 1, "UPDATE k.t SET v = 'later' WHERE a = 1 AND b = 1");
    repair_world_heal(r);
}

static void assert_completed(const struct repair_end *e)
{
    if (e->err != OK || e->info.state != REPAIR_COMMAND_COMPLETED)
        fail_msg("repair failed: %s", e->text);
}

static void test_levels(void **state)
{
    (void)state;
    struct repair_world r;
    repair_world_start(&r, 3);
    diverge(&r);
    assert_false(repair_world_is_level(&r, "t"));
    struct repair_end e = repair_world_repair(&r, 0, "");
    assert_completed(&e);
    assert_true(repair_world_is_level(&r, "t"));
    assert_true(e.info.progress.rows_differed > 0 && e.info.progress.rows_moved > 0);
    assert_true(e.info.progress.rows_differed < 80);
    assert_int_equal(e.info.sessions_count, 2); /* two tables, one set of replicas */
    assert_true(e.info.all_replicas);
    /* A second one has nothing to do, from any node. */
    for (int i = 0; i < REPAIR_NODES; i++) {
        uint64_t writes = r.rows_written[0] + r.rows_written[1] + r.rows_written[2];
        e = repair_world_repair(&r, i, i ? "incremental=true" : "");
        assert_completed(&e);
        assert_int_equal(e.info.progress.rows_differed, 0);
        assert_int_equal(e.info.progress.rows_moved, 0);
        assert_int_equal(r.rows_written[0] + r.rows_written[1] + r.rows_written[2], writes);
    }
    repair_world_stop(&r);
}

static uint64_t flushes(const struct repair_world *r)
{
    uint64_t n = 0;
    for (int i = 0; i < REPAIR_NODES; i++)
        for (int k = 0; k < WORLD_SHARDS; k++) {
            struct store_stats stats;
            store_stats(r->nodes[i].shards[k].store, &stats);
            n += stats.flushes;
        }
    return n;
}

/* Each session leaves a row in every shard: that alone is no reason to flush for the next one. */
static void test_what_is_flushed_stays(void **state)
{
    (void)state;
    struct repair_world r;
    repair_world_start(&r, 3);
    fill(&r, 0, 10, "x");
    assert_completed((struct repair_end[]){repair_world_repair(&r, 0, "incremental=true")});
    uint64_t before = flushes(&r);
    assert_true(before > 0);
    for (int i = 0; i < REPAIR_NODES; i++)
        assert_completed((struct repair_end[]){repair_world_repair(&r, i, "incremental=true")});
    assert_int_equal(flushes(&r), before);
    /* What came since is compared */
    repair_world_only(&r, 1);
    fill(&r, 0, 10, "y");
    repair_world_heal(&r);
    struct repair_end e = repair_world_repair(&r, 1, "incremental=true");
    assert_completed(&e);
    assert_int_equal(e.info.progress.rows_differed, 10);
    assert_true(repair_world_is_level(&r, "t") && flushes(&r) > before);
    repair_world_stop(&r);
}

/* --- Only what was asked for ------------------------------------------------------------------ */

static void test_a_range(void **state)
{
    (void)state;
    struct repair_world r;
    repair_world_start(&r, 3);
    diverge(&r);
    struct buf before = repair_world_rows(&r, 2, "t");
    struct repair_end half = repair_world_repair(&r, 2, "ranges=-9000000000000000000:0");
    assert_completed(&half);
    assert_true(half.info.progress.rows_moved > 0);
    assert_false(repair_world_is_level(&r, "t"));
    struct buf between = repair_world_rows(&r, 2, "t");
    assert_false(bytes_equal(buf_bytes(&before), buf_bytes(&between)));
    /* Again: nothing; the rest, over the end of the ring: the rest. */
    struct repair_end again = repair_world_repair(&r, 1, "ranges=-9000000000000000000:0");
    assert_completed(&again);
    assert_int_equal(again.info.progress.rows_differed, 0);
    struct repair_end rest = repair_world_repair(&r, 0, "ranges=0:-9000000000000000000");
    assert_completed(&rest);
    assert_true(rest.info.progress.rows_moved > 0);
    assert_true(repair_world_is_level(&r, "t"));
    buf_free(&before);
    buf_free(&between);
    repair_world_stop(&r);
}

static void test_tables_and_order(void **state)
{
    (void)state;
    static const char *const options[] = {"columnFamilies=u parallelism=sequential",
                                          "columnFamilies=t parallelism=dc_parallel jobThreads=2",
                                          "parallelism=sequential jobThreads=4"};
    struct repair_world r;
    repair_world_start(&r, 3);
    diverge(&r);
    repair_world_only(&r, 4);
    repair_world_query(&r, 2, "INSERT INTO k.u (a, b, v) VALUES (1, 1, 'third')");
    repair_world_heal(&r);
    for (size_t i = 0; i < sizeof options / sizeof *options; i++) {
        struct repair_end e = repair_world_repair(&r, 1, options[i]);
        assert_completed(&e);
        assert_int_equal(e.info.sessions_count, i == 2 ? 2 : 1);
        assert_true(repair_world_is_level(&r, "u"));
        assert_int_equal(repair_world_is_level(&r, "t"), i > 0);
    }
    repair_world_stop(&r);
}

/* Of two replicas each: several groups, each between its own; -pr on every node is the whole. */
static void test_groups(void **state)
{
    (void)state;
    struct repair_world r;
    repair_world_start(&r, 2);
    fill(&r, 0, ROWS, "all");
    repair_world_only(&r, 3);
    fill(&r, 0, ROWS / 2, "newer");
    repair_world_heal(&r);
    uint64_t moved = 0;
    for (int i = 0; i < REPAIR_NODES; i++) {
        struct repair_end e = repair_world_repair(&r, i, "primaryRange=true columnFamilies=t");
        assert_completed(&e);
        assert_true(e.info.sessions_count >= 1);
        moved += e.info.progress.rows_moved;
    }
    assert_true(moved > 0);
    for (int i = 0; i < REPAIR_NODES; i++) {
        struct repair_end e = repair_world_repair(&r, i, "columnFamilies=t");
        assert_completed(&e);
        assert_int_equal(e.info.sessions_count, 2); /* with each of the others */
        assert_int_equal(e.info.progress.rows_differed, 0);
    }
    /* -pr does not narrow a given range, so both of its replicas take it. */
    int takers = 0;
    for (int i = 0; i < REPAIR_NODES; i++) {
        struct repair_end e = repair_world_repair(
            &r, i, "primaryRange=true ranges=+100:+101 ignoreUnreplicatedKeyspaces=true");
        takers += e.info.sessions_count > 0;
    }
    assert_int_equal(takers, 2);
    repair_world_stop(&r);
}

static void test_preview(void **state)
{
    (void)state;
    struct repair_world r;
    repair_world_start(&r, 3);
    diverge(&r);
    struct repair_end e = repair_world_repair(&r, 0, "previewKind=ALL repairPaxos=false");
    assert_completed(&e);
    assert_true(e.info.progress.rows_differed > 0);
    assert_int_equal(e.info.progress.rows_moved, 0);
    assert_int_equal(r.rows_written[0] + r.rows_written[1] + r.rows_written[2], 0);
    assert_false(e.info.all_replicas);
    assert_false(repair_world_is_level(&r, "t"));
    repair_world_stop(&r);
}

/* --- The fact that it was repaired ------------------------------------------------------------ */

static int64_t frozen_of(struct repair_world *r, int node, int shard)
{
    struct shard *s = &r->nodes[node].shards[shard];
    const struct table *t = schema_table(r->views[node]->schema, bytes_str("k"), bytes_str("t"));
    int64_t frozen_s;
    horizon_of_range(s->horizons, t, TOKEN_MIN, TOKEN_MAX, wall_s(r->nodes[node].now.wall),
                     &frozen_s);
    return frozen_s;
}

static bool is_recorded(struct repair_world *r)
{
    int recorded = 0;
    if (schema_table(r->views[0]->schema, bytes_str("k"), bytes_str("t")) == NULL)
        return false;
    for (int i = 0; i < REPAIR_NODES; i++)
        for (int k = 0; k < WORLD_SHARDS; k++)
            recorded += frozen_of(r, i, k) != INT64_MIN;
    assert_true(recorded == 0 || recorded == REPAIR_NODES * WORLD_SHARDS);
    return recorded;
}

static void test_only_all_replicas_count(void **state)
{
    (void)state;
    struct repair_world r;
    repair_world_start(&r, 3);
    fill(&r, 0, 20, "all");
    struct repair_end e = repair_world_repair(&r, 0, "previewKind=ALL repairPaxos=false");
    assert_completed(&e);
    assert_false(is_recorded(&r));
    e = repair_world_repair(&r, 0, "hosts=127.0.0.1,127.0.0.3");
    assert_completed(&e);
    assert_false(e.info.all_replicas);
    assert_false(is_recorded(&r));
    r.down[1] = r.cut[1] = true;
    repair_world_views(&r, false);
    e = repair_world_repair(&r, 0, "");
    assert_int_equal(e.err, ERR_UNAVAILABLE);
    assert_string_equal(e.text, "Endpoint not alive: /127.0.0.2:7000");
    e = repair_world_repair(&r, 0, "forceRepair=true");
    assert_completed(&e);
    assert_false(is_recorded(&r));
    r.down[1] = r.cut[1] = false;
    repair_world_views(&r, false);
    int64_t began_s = wall_s(r.nodes[0].now.wall);
    e = repair_world_repair(&r, 2, "incremental=true");
    assert_completed(&e);
    assert_true(is_recorded(&r));
    assert_true(frozen_of(&r, 0, 0) >= began_s);
    repair_world_stop(&r);
}

/* --- What goes wrong meanwhile ---------------------------------------------------------------- */

static uint32_t begin(struct repair_world *r, int node, const char *options)
{
    char text[256];
    err_t err;
    uint32_t number = repair_world_begin(r, node, options, text, sizeof text, &err);
    if (err != OK || number == 0)
        fail_msg("it does not begin: %s", text);
    return number;
}

static void answer_muted(struct repair_world *r, int node)
{
    repair_world_answer_muted(r, node, ERR_LOST);
}

/* One that never answers, and dies: the session says who; the next one goes through when its leases
 * are over. */
static void test_a_participant_dies(void **state)
{
    (void)state;
    struct repair_world r;
    repair_world_start(&r, 3);
    diverge(&r);
    r.mute_repair[2] = true;
    uint32_t number = begin(&r, 0, "columnFamilies=t");
    repair_world_advance(&r, 2000000);
    struct repair_end e;
    assert_true(repair_world_info(&r, 0, number, &e));
    assert_int_equal(e.info.state, REPAIR_COMMAND_RUNNING);
    assert_true(r.muted_count > 0);
    r.cut[2] = r.down[2] = true;
    answer_muted(&r, 0);
    repair_world_views(&r, false);
    e = repair_world_wait(&r, 0, number, 60 * 1000000ll);
    assert_int_equal(e.info.state, REPAIR_COMMAND_FAILED);
    assert_true(e.text[0] != 0);
    r.cut[2] = r.down[2] = false;
    repair_world_views(&r, false);
    for (int tries = 0; tries < 20 && !repair_world_is_level(&r, "t"); tries++) {
        repair_world_repair(&r, 1, "columnFamilies=t");
        repair_world_advance(&r, 5000000);
    }
    assert_true(repair_world_is_level(&r, "t"));
    repair_world_stop(&r);
}

/* So many requests of repair to that member (0: to this node itself) wait to be sent. */
static int asked(const struct shard *s, member_number member)
{
    int count = 0;
    for (const struct message *m = s->out.head; m; m = m->next)
        count += m->verb == VERB_REPAIR && !m->is_reply && m->node == member;
    return count;
}

/* A session asks its own node as it asks others, once a turn: no answer comes within the loop that
 * asks. */
static void test_asks_itself_as_others(void **state)
{
    (void)state;
    struct repair_world r;
    repair_world_start(&r, 3);
    struct shard *s = &r.nodes[0].shards[0];
    struct arena a;
    arena_init(&a, 0);
    struct repair_options o;
    repair_options_init(&o, &a);
    struct repairer_command c = {.keyspace = bytes_str("k"), .options = &o};
    struct bytes skipped;
    struct uuid id;
    uint32_t number;
    shard_begin_turn(s, r.nodes[0].now);
    assert_int_equal(repairer_start(repairer_of(s), &c, &number, &id, &skipped, NULL), OK);
    arena_free(&a);
    assert_int_equal(asked(s, MEMBER_NONE), 0);
    shard_end_turn(s);
    assert_int_equal(asked(s, MEMBER_NONE), 1);
    for (int i = 1; i < REPAIR_NODES; i++)
        assert_int_equal(asked(s, r.views[0]->members[i].number), 1);
    struct repair_end e = repair_world_wait(&r, 0, number, 60 * 1000000ll);
    assert_int_equal(e.info.state, REPAIR_COMMAND_COMPLETED);
    repair_world_stop(&r);
}

/* The coordinator is gone for ever: what it held at the others is let go, at once when they see it
 * down. */
static void coordinator_dies(bool is_seen)
{
    struct repair_world r;
    struct repair_replica_session sessions[4];
    repair_world_start(&r, 3);
    diverge(&r);
    r.mute_repair[2] = true;
    begin(&r, 0, "columnFamilies=t");
    repair_world_advance(&r, 1000000);
    assert_int_equal(repairer_participations(repair_world_repairer(&r, 1), sessions, 4), 1);
    r.cut[0] = true;
    answer_muted(&r, 0);
    if (is_seen) {
        r.down[0] = true;
        repair_world_views(&r, false);
        repair_world_advance(&r, 100000);
    } else {
        repair_world_advance(&r, 70 * 1000000ll);
    }
    assert_int_equal(repairer_participations(repair_world_repairer(&r, 1), sessions, 4), 0);
    r.cut[0] = r.down[0] = false;
    repair_world_views(&r, false);
    struct repair_end e = repair_world_repair(&r, 1, "columnFamilies=t");
    assert_completed(&e);
    assert_true(repair_world_is_level(&r, "t"));
    repair_world_stop(&r);
}

static void test_a_coordinator_dies(void **state)
{
    (void)state;
    coordinator_dies(false);
    coordinator_dies(true);
}

/* After a cut the others may hold a node for down that asks them already: they know better then,
 * and keep its sessions whatever else they hear of the cluster. */
static void test_a_coordinator_seems_down(void **state)
{
    (void)state;
    struct repair_world r;
    repair_world_start(&r, 3);
    diverge(&r);
    r.down[0] = true;
    repair_world_views(&r, false);
    repair_world_advance(&r, 100000);
    r.mute_repair[2] = true;
    uint32_t number = begin(&r, 0, "");
    repair_world_advance(&r, 100000);
    repair_world_views(&r, false);
    repair_world_advance(&r, 100000);
    repair_world_answer_muted(&r, 0, ERR_TIMED_OUT); /* it is asked again */
    struct repair_end e = repair_world_wait(&r, 0, number, 60 * 1000000ll);
    assert_completed(&e);
    assert_true(repair_world_is_level(&r, "t"));
    repair_world_stop(&r);
}

/* It was killed in the midst of a repair, and is back before anybody missed it: what it held at
 * the others is not in its way. */
static void test_a_coordinator_starts_again(void **state)
{
    (void)state;
    struct repair_world r;
    repair_world_start(&r, 3);
    diverge(&r);
    r.mute_repair[2] = true;
    begin(&r, 0, "columnFamilies=t");
    repair_world_advance(&r, 1000000);
    r.cut[0] = true;
    answer_muted(&r, 0);
    repair_world_advance(&r, 1000000);
    r.cut[0] = false;
    uint32_t number = begin(&r, 0, "columnFamilies=t");
    repair_world_advance(&r, 10 * 1000000ll);
    struct repair_end e;
    assert_true(repair_world_info(&r, 0, number, &e));
    assert_int_equal(e.info.state, REPAIR_COMMAND_RUNNING); /* it is still the same process */
    assert_int_equal(repairer_cancel(repair_world_repairer(&r, 0), number), OK);
    r.nodes[0].shards[0].host.coord.clock_seq_node ^= 1 << 20;
    e = repair_world_repair(&r, 0, "columnFamilies=t");
    assert_completed(&e);
    assert_true(repair_world_is_level(&r, "t"));
    repair_world_stop(&r);
}

static bool says(struct repair_world *r, int node, uint32_t number, const char *text)
{
    struct repair_line l;
    bool forgotten;
    for (size_t n = 0; repairer_line(repair_world_repairer(r, node), number, n, &l, &forgotten);
         n++)
        if (bytes_starts_with(l.text, bytes_str(text)))
            return true;
    return false;
}

/* Two repairs of one range exclude each other; the one that came late is not in the way, and goes
 * on when it can. */
static void test_two_at_a_time(void **state)
{
    (void)state;
    struct repair_world r;
    repair_world_start(&r, 3);
    diverge(&r);
    r.mute_repair[2] = true;
    uint32_t first = begin(&r, 0, "columnFamilies=t");
    repair_world_advance(&r, 100000);
    memset(r.mute_repair, 0, sizeof r.mute_repair);
    uint32_t second = begin(&r, 1, "columnFamilies=t");
    repair_world_advance(&r, 20 * 1000000ll);
    assert_true(says(&r, 1, second, "Waits, as Endpoint /127.0.0."));
    struct repair_end other = repair_world_repair(&r, 1, "columnFamilies=u");
    assert_completed(&other);
    answer_muted(&r, 0);
    struct repair_end e = repair_world_wait(&r, 0, first, 60 * 1000000ll);
    if (e.info.state == REPAIR_COMMAND_FAILED) /* what was lost ended it */
        e = repair_world_repair(&r, 0, "columnFamilies=t");
    assert_completed(&e);
    e = repair_world_wait(&r, 1, second, 30 * 1000000ll);
    assert_completed(&e);
    assert_true(repair_world_is_level(&r, "t"));
    repair_world_stop(&r);
}

/* Two repairs that are refused at the same moment must not try again in step. Where messages take
 * time, they would refuse each other for ever. */
static void test_the_pauses_of_a_waiting_repair_vary(void **state)
{
    (void)state;
    struct repair_world r;
    repair_world_start(&r, 3);
    diverge(&r);
    r.mute_repair[2] = true;
    begin(&r, 0, "columnFamilies=t");
    repair_world_advance(&r, 100000);
    memset(r.mute_repair, 0, sizeof r.mute_repair);
    begin(&r, 1, "columnFamilies=t");
    int64_t due_us = 0, shortest_us = INT64_MAX, longest_us = 0;
    for (int64_t us = 0; us < 7 * 1000000ll; us += 10000) { /* the pause does not grow so soon */
        repair_world_advance(&r, 10000);
        int64_t next_us = commands_deadline(repair_world_repairer(&r, 1)).us;
        if (next_us == MONO_NEVER.us || next_us == due_us)
            continue;
        int64_t pause_us = next_us - r.nodes[1].now.mono.us;
        shortest_us = pause_us < shortest_us ? pause_us : shortest_us;
        longest_us = pause_us > longest_us ? pause_us : longest_us;
        due_us = next_us;
    }
    assert_true(longest_us - 100000 > shortest_us);
    answer_muted(&r, 0);
    repair_world_advance(&r, 120 * 1000000ll);
    repair_world_stop(&r);
}

static void check_that_it_ends(void (*change)(struct repair_world *r, uint32_t number),
                               enum repair_command_state state, const char *why)
{
    struct repair_world r;
    repair_world_start(&r, 3);
    diverge(&r);
    r.mute_repair[1] = true;
    uint32_t number = begin(&r, 0, "columnFamilies=t");
    repair_world_advance(&r, 100000);
    change(&r, number);
    answer_muted(&r, 0);
    struct repair_end e = repair_world_wait(&r, 0, number, 60 * 1000000ll);
    assert_int_equal(e.info.state, state);
    if (strstr(e.text, why) == NULL)
        fail_msg("\"%s\" does not say \"%s\"", e.text, why);
    assert_false(is_recorded(&r));
    repair_world_stop(&r);
}

static void move(struct repair_world *r, uint32_t number)
{
    (void)number;
    repair_world_views(r, true);
}

static void truncate_table(struct repair_world *r, uint32_t number)
{
    (void)number;
    repair_world_query(r, 0, "TRUNCATE k.t");
    repair_world_views(r, false);
}

static void drop_keyspace(struct repair_world *r, uint32_t number)
{
    (void)number;
    repair_world_query(r, 0, "DROP TABLE k.t");
    repair_world_views(r, false);
}

static void cancel(struct repair_world *r, uint32_t number)
{
    assert_int_equal(repairer_cancel(repair_world_repairer(r, 0), number), OK);
    assert_int_equal(repairer_cancel(repair_world_repairer(r, 0), number + 1), ERR_NOT_FOUND);
}

static void test_changes_end_it(void **state)
{
    (void)state;
    check_that_it_ends(move, REPAIR_COMMAND_CANCELLED, "its replicas changed");
    check_that_it_ends(truncate_table, REPAIR_COMMAND_FAILED, "truncated");
    check_that_it_ends(drop_keyspace, REPAIR_COMMAND_FAILED, "dropped");
    check_that_it_ends(cancel, REPAIR_COMMAND_CANCELLED, "cancelled");
}

static void truncate_later(struct repair_world *r, uint32_t number)
{
    (void)number;
    repair_world_query(r, 0, "TRUNCATE k.t");
    repair_world_answer_muted(r, 2, ERR_STALE); /* the others know already */
    repair_world_advance(r, 100000);
    repair_world_views(r, false);
}

/* A table that goes while it is copied for a node that joins leaves nothing to copy: the others are
 * copied all the same, or a cluster whose tables come and go would never get a node. */
static void test_joins_while_tables_go(void **state)
{
    (void)state;
    void (*const changes[])(struct repair_world *r,
                            uint32_t number) = {truncate_table, drop_keyspace, truncate_later};
    for (size_t i = 0; i < sizeof changes / sizeof *changes; i++) {
        struct repair_world r;
        repair_world_start(&r, 3);
        repair_world_only(&r, 3);
        fill(&r, 0, ROWS, "all");
        repair_world_query(&r, 0, "INSERT INTO k.u (a, b, v) VALUES (1, 1, 'one')");
        repair_world_heal(&r);
        r.joins = true;
        repair_world_views(&r, false);
        r.mute_repair[0] = r.mute_repair[1] = true;
        uint32_t number = repair_world_begin_copy(&r, 2, (struct wall_us){0});
        repair_world_advance(&r, 100000);
        changes[i](&r, number);
        repair_world_answer_muted(&r, 2, ERR_BUSY);
        struct repair_end e = repair_world_wait(&r, 2, number, 60 * 1000000ll);
        assert_completed(&e);
        assert_true(repair_world_is_level(&r, "u"));
        repair_world_stop(&r);
    }
}

/* A node stops with sessions of its own and of others under way: they end, nothing is left out, and
 * it drains. */
static void test_drain(void **state)
{
    (void)state;
    for (int node = 0; node < 2; node++) {
        struct repair_world r;
        repair_world_start(&r, 3);
        diverge(&r);
        r.mute_repair[2] = true;
        uint32_t number = begin(&r, 0, "columnFamilies=t");
        repair_world_advance(&r, 100000);
        repair_world_drain(&r, node);
        repair_world_advance(&r, 50000);
        if (node == 0)
            assert_false(repair_world_is_drained(&r, node)); /* something is out still */
        answer_muted(&r, 0);
        repair_world_advance(&r, 50000);
        assert_true(repair_world_is_drained(&r, node));
        struct repair_end e = repair_world_wait(&r, 0, number, 60 * 1000000ll);
        assert_true(e.info.state != REPAIR_COMMAND_COMPLETED);
        /* Nor does it turn in circles over what it takes part in, whose coordinator is gone. */
        r.down[0] = true;
        repair_world_views(&r, false);
        if (node == 1)
            assert_int_equal(deadline_of(&r, node).us, MONO_NEVER.us);
        repair_world_stop(&r);
    }
}

/* --- Damage ----------------------------------------------------------------------------------- */

/* Flips a bit of each copy of the text in the node's files; LMDB maps them, so it is seen at
 * once. */
static int flip(struct repair_world *r, int node, const char *text)
{
    int flipped = 0;
    size_t n = strlen(text);
    for (int shard = 0; shard < WORLD_SHARDS; shard++) {
        char path[128];
        snprintf(path, sizeof path, "%s/%d/data.mdb", r->nodes[node].directory, shard);
        FILE *f = fopen(path, "r+b");
        assert_non_null(f);
        fseek(f, 0, SEEK_END);
        size_t bytes = (size_t)ftell(f);
        uint8_t *all = malloc(bytes);
        rewind(f);
        assert_int_equal(fread(all, 1, bytes, f), bytes);
        for (size_t at = 0; at + n <= bytes; at++) {
            if (memcmp(all + at, text, n) != 0)
                continue;
            uint8_t wrong = all[at + n - 1] ^ 4;
            fseek(f, (long)(at + n - 1), SEEK_SET);
            assert_int_equal(fwrite(&wrong, 1, 1, f), 1);
            flipped++;
        }
        free(all);
        fclose(f);
    }
    return flipped;
}

static void test_damage_is_healed(void **state)
{
    (void)state;
    struct repair_world r;
    repair_world_start(&r, 3);
    repair_world_query(&r, 0, "ALTER TABLE k.t WITH compression = {'enabled': 'false'}");
    repair_world_views(&r, false);
    fill(&r, 0, ROWS, "value");
    struct repair_end e = repair_world_repair(&r, 0, ""); /* flushes */
    assert_completed(&e);
    struct buf good = repair_world_rows(&r, 0, "t");
    assert_true(flip(&r, 1, "value123") > 0);
    assert_true(flip(&r, 2, "value45") > 0);
    e = repair_world_repair(&r, 0, "columnFamilies=t");
    assert_completed(&e);
    assert_true(e.info.progress.rows_moved >= 2);
    repair_world_advance(&r, 120 * 1000 * 1000);
    for (int i = 0; i < REPAIR_NODES; i++) {
        struct buf rows = repair_world_rows(&r, i, "t");
        assert_true(bytes_equal(buf_bytes(&rows), buf_bytes(&good)));
        buf_free(&rows);
    }
    e = repair_world_repair(&r, 1, "columnFamilies=t");
    assert_completed(&e);
    assert_int_equal(e.info.progress.rows_differed, 0);
    buf_free(&good);
    repair_world_stop(&r);
}

/* --- What is told of it ----------------------------------------------------------------------- */

static uint32_t count(struct repair_world *r, const char *query)
{
    client_query_send(&r->clients[0], query);
    repair_world_advance(r, 10000);
    struct answer a = client_receive(&r->clients[0]);
    assert_true(a.arrived && a.e.opcode == OPCODE_RESULT);
    return answer_rows(&a);
}

static void test_history_and_lines(void **state)
{
    (void)state;
    struct repair_world r;
    repair_world_start(&r, 3);
    fill(&r, 0, 10, "x");
    struct repair_end e = repair_world_repair(&r, 0, "incremental=true");
    assert_completed(&e);
    repair_world_repair(&r, 0, "previewKind=ALL repairPaxos=false"); /* leaves no trace there */
    repair_world_advance(&r, 100000);
    assert_int_equal(count(&r, "SELECT status FROM system_distributed.repair_history WHERE "
                               "keyspace_name = 'k' AND columnfamily_name = 't'"),
                     1);
    assert_int_equal(count(&r, "SELECT status FROM system_distributed.repair_history WHERE status "
                               "= 'SUCCESS' ALLOW FILTERING"),
                     2);
    assert_int_equal(
        count(&r, "SELECT keyspace_name FROM system_distributed.parent_repair_history WHERE "
                  "columnfamily_names CONTAINS 'u' AND options['incremental'] = 'true' ALLOW "
                  "FILTERING"),
        1);
    static const struct {
        enum repair_line_kind kind;
        const char *text;
    } wanted[] = {
        {REPAIR_LINE_START, "Starting repair command #1 ("},
        {REPAIR_LINE_PROGRESS, "Repair session "},
        {REPAIR_LINE_SUCCESS, "Repair completed successfully"},
        {REPAIR_LINE_COMPLETE, "Repair command #1 finished in "},
    };
    struct repair_line l;
    bool forgotten;
    size_t n = 0;
    for (; repairer_line(repair_world_repairer(&r, 0), 1, n, &l, &forgotten); n++) {
        assert_true(n < sizeof wanted / sizeof *wanted);
        assert_int_equal(l.kind, wanted[n].kind);
        assert_true(bytes_starts_with(l.text, bytes_str(wanted[n].text)));
    }
    assert_int_equal(n, sizeof wanted / sizeof *wanted);
    repair_world_stop(&r);
}

/* --- Many shards, one list -------------------------------------------------------------------- */

static err_t ask(struct repair_world *r, struct repair_message *m, struct buf *reply)
{
    struct buf request = {0};
    repair_message_put(&request, m);
    reply->n = 0;
    err_t err = ERR_BUSY;
    for (int tries = 0; tries < 200 && err == ERR_BUSY; tries++) {
        reply->n = 0;
        err = repair_world_ask(r, 0, 1, buf_bytes(&request), reply);
        if (err == ERR_BUSY)
            repair_world_advance(r, 5000);
    }
    buf_free(&request);
    return err;
}

/* All entries that the node has, asked for in pieces of so many bytes. Returns how many; the flat
 * list in out. */
static size_t all_entries(struct repair_world *r, struct repair_message m, size_t bytes,
                          struct buf *out)
{
    static const struct repair_range ranges[] = {
        {TOKEN_MIN, {-5}}, {{-5}, {4000000000000000000}}, {{4000000000000000000}, TOKEN_MAX}};
    struct buf reply = {0}, position = {0};
    struct tree_entry last = {0};
    struct buf kept = {0}; /* of last */
    size_t n = 0, pieces = 0;
    bool more = true;
    m.kind = REPAIR_ENTRIES;
    m.ranges = ranges;
    m.ranges_count = sizeof ranges / sizeof *ranges;
    m.bytes_max = bytes;
    for (; more; pieces++) {
        struct bytes at, entries;
        m.position = buf_bytes(&position);
        assert_int_equal(ask(r, &m, &reply), OK);
        assert_int_equal(repair_entries_decode(buf_bytes(&reply), &more, &at, &entries), OK);
        struct tree_entry_iter it = {.cur = cur_of(entries)};
        struct tree_entry e;
        while (tree_entry_next(&it, &e)) {
            if (n)
                assert_true(tree_entry_compare(&last, &e) < 0);
            tree_entry_put(out, NULL, &e);
            kept.n = 0;
            buf_put_bytes(&kept, e.pk);
            buf_put_bytes(&kept, e.ck);
            last = e;
            last.pk = bytes_of(kept.p, e.pk.n);
            last.ck = bytes_of(kept.p + e.pk.n, e.ck.n);
            n++;
        }
        assert_false(it.cur.bad);
        position.n = 0;
        buf_put_bytes(&position, at);
        assert_true(pieces < 10000);
    }
    buf_free(&reply);
    buf_free(&position);
    buf_free(&kept);
    return n;
}

/* The partition key of something that the first two nodes have. */
static int shared_key(const struct repair_world *r)
{
    const struct placement *p = view_keyspace(r->views[0], bytes_str("k"))->placement;
    for (int a = 0;; a++) {
        uint8_t pk[4];
        uint16_t count;
        store_be32(pk, (uint32_t)a);
        const uint16_t *nodes = placement_replicas(p, token_of_key(bytes_of(pk, 4)), &count);
        if (count == REPAIR_NODES || (nodes[0] < 2 && nodes[1] < 2))
            return a;
    }
}

/* A row is as large as a write may be, and goes with the one before it, which makes more. */
static void test_large_rows(void **state)
{
    (void)state;
    enum { SMALL = 20 << 10, LARGE = (16 << 20) - 256 };
    char *value = malloc(LARGE + 1);
    assert_non_null(value);
    memset(value, 'x', LARGE);
    value[LARGE] = 0;
    for (int rf = 2; rf <= 3; rf++) {
        struct repair_world r;
        repair_world_start(&r, rf);
        struct request_limits *limits = &r.nodes[1].node.limits;
        limits->frame_bytes_max = limits->memory_bytes_max = 128 << 20;
        int a = shared_key(&r);
        repair_world_only(&r, 2);
        repair_world_query(&r, 1, "INSERT INTO k.t (a, b, v) VALUES (%d, 1, '%.*s')", a, SMALL,
                           value);
        repair_world_query(&r, 1, "INSERT INTO k.t (a, b, v) VALUES (%d, 2, '%s')", a, value);
        repair_world_heal(&r);
        struct repair_end e = repair_world_repair(&r, 0, "");
        assert_completed(&e);
        assert_int_equal(e.info.progress.rows_moved, 2 * (rf - 1));
        repair_world_stop(&r);
    }
    free(value);
}

static struct repair_message prepare(struct repair_world *r, const struct repair_range *range)
{
    const struct table *t = schema_table(r->views[1]->schema, bytes_str("k"), bytes_str("t"));
    return (struct repair_message){.kind = REPAIR_PREPARE,
                                   .session = {{1}},
                                   .parent = {{2}},
                                   .table_id = t->id,
                                   .incarnation = t->incarnation,
                                   .gc_grace_s = t->options.gc_grace_seconds,
                                   .ranges = range,
                                   .ranges_count = 1};
}

static struct tree_sum current_sum(struct repair_world *r, struct repair_message *m)
{
    struct buf reply = {0};
    struct tree_sum sum;
    assert_int_equal(ask(r, m, &reply), OK);
    assert_int_equal(repair_sums_decode(buf_bytes(&reply), &sum, 1), OK);
    buf_free(&reply);
    return sum;
}

/* They need no session, and pass one. Only the first request of a parent flushes. */
static void test_current_sums(void **state)
{
    (void)state;
    struct repair_world r;
    struct repair_range whole = {TOKEN_MIN, TOKEN_MAX};
    struct buf reply = {0};
    repair_world_start(&r, 3);
    struct repair_message m = prepare(&r, &whole);
    assert_int_equal(ask(&r, &m, &reply), OK);
    m.kind = REPAIR_CURRENT_SUMS;
    m.session.b[0]++;
    repair_world_query(&r, 1, "INSERT INTO k.t (a, b, v) VALUES (1, 1, 'a')");
    struct tree_sum first = current_sum(&r, &m);
    assert_false(tree_sum_is_zero(first));
    repair_world_query(&r, 1, "INSERT INTO k.t (a, b, v) VALUES (1, 2, 'b')");
    assert_true(tree_sum_equal(current_sum(&r, &m), first));
    m.parent.b[0]++;
    assert_false(tree_sum_equal(current_sum(&r, &m), first));

    m.incarnation++;
    assert_int_equal(ask(&r, &m, &reply), ERR_NOT_FOUND);
    m.incarnation--;
    r.asks_epoch = r.views[0]->epoch;
    repair_world_views(&r, true);
    assert_int_equal(ask(&r, &m, &reply), ERR_STALE_EPOCH);
    buf_free(&reply);
    repair_world_stop(&r);
}

/* The empty ranges use up the work of a turn, so that it ends with the damaged entry. That has only
 * a token, and it is the last one of the request. */
static void test_a_turn_ends_behind_the_last_token(void **state)
{
    (void)state;
    enum { RANGES = 200 };
    struct repair_world r;
    struct repair_range whole = {TOKEN_MIN, TOKEN_MAX}, ranges[RANGES];
    struct buf reply = {0};
    repair_world_start(&r, 3);
    repair_world_query(&r, 0, "DROP TABLE k.t");
    repair_world_views(&r, false);
    repair_world_query(&r, 0,
                       "CREATE TABLE k.t (a text, b int, v text, PRIMARY KEY (a, b)) "
                       "WITH compression = {'enabled': 'false'}");
    repair_world_views(&r, false);
    char key[601]; /* only the partition's header has all of a long key */
    snprintf(key, sizeof key, "%600s", "ABCD");
    for (int b = 0; b < ROWS; b++) /* more than the header's piece holds */
        repair_world_query(&r, 0, "INSERT INTO k.t (a, b, v) VALUES ('%s', %d, '%1000d')", key, b,
                           b);
    struct repair_end e = repair_world_repair(&r, 0, ""); /* flushes */
    assert_completed(&e);
    assert_true(flip(&r, 1, "ABCD") > 0);
    int64_t last = token_of_key(bytes_str(key)).value;
    for (int i = 0; i < RANGES; i++)
        ranges[RANGES - 1 - i] = (struct repair_range){{last - 2 * i - 1}, {last - 2 * i}};

    struct repair_message m = prepare(&r, &whole);
    assert_int_equal(ask(&r, &m, &reply), OK);
    m.kind = REPAIR_FLUSH;
    m.round = 1;
    assert_int_equal(ask(&r, &m, &reply), OK);
    m.kind = REPAIR_HOLD;
    assert_int_equal(ask(&r, &m, &reply), OK);
    m.kind = REPAIR_RECENT_ENTRIES;
    m.ranges = ranges;
    m.ranges_count = RANGES;
    m.recent.since_us = 1;
    m.bytes_max = 4096;
    bool more;
    struct bytes position, entries;
    assert_int_equal(ask(&r, &m, &reply), OK);
    assert_int_equal(repair_entries_decode(buf_bytes(&reply), &more, &position, &entries), OK);
    assert_false(more);
    buf_free(&reply);
    repair_world_stop(&r);
}

/* What is in the way stays there: the other says so in the end. */
static void test_waits_in_vain(void **state)
{
    (void)state;
    struct repair_world r;
    struct repair_range whole = {TOKEN_MIN, TOKEN_MAX};
    struct buf reply = {0};
    repair_world_start(&r, 3);
    struct repair_message m = prepare(&r, &whole);
    assert_int_equal(ask(&r, &m, &reply), OK);
    uint32_t number = begin(&r, 2, "");
    struct repair_end e;
    int lasted_s = 0;
    for (; repair_world_info(&r, 2, number, &e) && e.info.state == REPAIR_COMMAND_RUNNING;
         lasted_s += 30) {
        assert_true(lasted_s < 700);
        repair_world_advance(&r, 30 * 1000000ll);
        assert_int_equal(ask(&r, &m, &reply), OK);
    }
    assert_true(lasted_s >= 600);
    assert_int_equal(e.info.state, REPAIR_COMMAND_FAILED);
    assert_int_equal(e.info.sessions_failed, 1); /* the other table was free */
    assert_non_null(
        strstr(e.text, "127.0.0.2:7000 is already running another repair of some of these ranges"));
    buf_free(&reply);
    repair_world_stop(&r);
}

/* A session goes on by a placement of before. Who did not hear that it was refused, as one of the
 * two was paused, asks again: it must not be told to wait, or it holds its ranges for hours. */
static void test_refused_once_is_refused_again(void **state)
{
    (void)state;
    static const enum repair_kind before[] = {REPAIR_PREPARE, REPAIR_FLUSH, REPAIR_HOLD};
    static const enum repair_kind refused[] = {REPAIR_FLUSH, REPAIR_HOLD, REPAIR_CHECK};
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++) {
        struct repair_world r;
        struct repair_range whole = {TOKEN_MIN, TOKEN_MAX};
        struct buf reply = {0};
        repair_world_start(&r, 3);
        struct repair_message m = prepare(&r, &whole);
        m.round = 1;
        for (size_t k = 0; k <= i; k++) {
            m.kind = before[k];
            assert_int_equal(ask(&r, &m, &reply), OK);
        }
        r.asks_epoch = r.views[0]->epoch;
        repair_world_views(&r, true);
        m.kind = refused[i];
        for (int times = 0; times < 3; times++)
            assert_int_equal(ask(&r, &m, &reply), ERR_STALE_EPOCH);
        /* So it ends, and is in nobody's way. */
        m.kind = REPAIR_END;
        assert_int_equal(ask(&r, &m, &reply), OK);
        struct repair_end e = repair_world_repair(&r, 2, "");
        assert_completed(&e);
        buf_free(&reply);
        repair_world_stop(&r);
    }
}

static bool is_held(const struct repair_world *r, const struct shard *s)
{
    const struct table *t = schema_table(r->views[1]->schema, bytes_str("k"), bytes_str("t"));
    return horizon_for_purge(s->horizons, t, (struct token){0}, wall_s(s->host.now.wall),
                             wall_s(s->host.now.wall)) == INT64_MIN;
}

/* A shard that is behind for long, as when it empties a range that its node has again, purges again
 * after a session all the same. */
static void test_a_late_shard_lets_go(void **state)
{
    (void)state;
    struct repair_world r;
    struct repair_range whole = {TOKEN_MIN, TOKEN_MAX};
    struct buf reply = {0};
    repair_world_start(&r, 3);
    repair_world_query(&r, 0, "ALTER TABLE k.t WITH tombstone_gc = {'mode': 'immediate'}");
    repair_world_views(&r, false);
    struct shard *s = &r.nodes[1].shards[2];
    assert_false(is_held(&r, s));
    struct repair_message m = prepare(&r, &whole);
    assert_int_equal(ask(&r, &m, &reply), OK);
    assert_true(is_held(&r, s));
    struct view *now = s->host.coord.view, before = *now;
    before.epoch--;
    s->host.coord.view = &before;
    m.kind = REPAIR_END;
    assert_int_equal(ask(&r, &m, &reply), OK);
    repair_world_advance(&r, 30 * 1000000ll);
    assert_true(is_held(&r, s));
    s->host.coord.view = now;
    repair_world_views(&r, false);
    assert_false(is_held(&r, s));
    buf_free(&reply);
    repair_world_stop(&r);
}

static void test_shards_answer_as_one(void **state)
{
    (void)state;
    static const uint8_t scattered[] = {8, 18, 40};
    for (size_t i = 0; i < sizeof scattered; i++) {
        struct repair_world r;
        repair_world_start(&r, 3);
        repair_world_scatter(&r, scattered[i]);
        diverge(&r);
        struct repair_range whole = {TOKEN_MIN, TOKEN_MAX};
        struct repair_message m = prepare(&r, &whole);
        struct buf reply = {0}, lists[3] = {{0}};
        assert_int_equal(ask(&r, &m, &reply), OK);
        m.kind = REPAIR_FLUSH;
        m.round = 1;
        assert_int_equal(ask(&r, &m, &reply), OK);
        m.kind = REPAIR_HOLD;
        m.cutoff_s = INT64_MIN;
        assert_int_equal(ask(&r, &m, &reply), OK);
        static const size_t bytes[] = {1 << 20, 700, 1};
        size_t count = all_entries(&r, m, bytes[0], &lists[0]);
        assert_true(count >= ROWS);
        for (int k = 1; k < 3; k++) {
            assert_int_equal(all_entries(&r, m, bytes[k], &lists[k]), count);
            assert_true(bytes_equal(buf_bytes(&lists[0]), buf_bytes(&lists[k])));
        }
        m.kind = REPAIR_END;
        m.well = false;
        assert_int_equal(ask(&r, &m, &reply), OK);
        for (int k = 0; k < 3; k++)
            buf_free(&lists[k]);
        buf_free(&reply);
        struct repair_end e = repair_world_repair(&r, 1, "");
        assert_completed(&e);
        assert_true(repair_world_is_level(&r, "t"));
        repair_world_stop(&r);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_levels),
        cmocka_unit_test(test_what_is_flushed_stays),
        cmocka_unit_test(test_a_range),
        cmocka_unit_test(test_tables_and_order),
        cmocka_unit_test(test_asks_itself_as_others),
        cmocka_unit_test(test_groups),
        cmocka_unit_test(test_preview),
        cmocka_unit_test(test_only_all_replicas_count),
        cmocka_unit_test(test_a_participant_dies),
        cmocka_unit_test(test_a_coordinator_dies),
        cmocka_unit_test(test_a_coordinator_seems_down),
        cmocka_unit_test(test_a_coordinator_starts_again),
        cmocka_unit_test(test_two_at_a_time),
        cmocka_unit_test(test_the_pauses_of_a_waiting_repair_vary),
        cmocka_unit_test(test_current_sums),
        cmocka_unit_test(test_a_turn_ends_behind_the_last_token),
        cmocka_unit_test(test_waits_in_vain),
        cmocka_unit_test(test_refused_once_is_refused_again),
        cmocka_unit_test(test_a_late_shard_lets_go),
        cmocka_unit_test(test_changes_end_it),
        cmocka_unit_test(test_joins_while_tables_go),
        cmocka_unit_test(test_drain),
        cmocka_unit_test(test_damage_is_healed),
        cmocka_unit_test(test_history_and_lines),
        cmocka_unit_test(test_shards_answer_as_one),
        cmocka_unit_test(test_large_rows),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
