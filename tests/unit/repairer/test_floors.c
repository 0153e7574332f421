// Repairs purge Paxos state, on three whole nodes. The votes are put there by hand, as a proposer
// that has died halfway would have left them.
/* Tiers: quick, and long with sanitizers. */
#include "cql/schema/rounds.h"
#include "server/paxos/ask.h"
#include "server/paxos/cells.h"
#include "tests/unit/repairer/repair_world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { A = 1, B = 2, C = 4, ALL = 7 };
#define NOT_UPGRADED (2 * 365 * 86400)
#define SECOND       INT64_C(1000000)

static struct repair_world r;
static const uint8_t key[] = {0, 0, 0, 1};

static const struct table *table(const char *name)
{
    return schema_table(r.views[0]->schema, bytes_str("k"), bytes_str(name));
}

static void change_schema(const char *statement)
{
    repair_world_query(&r, 0, "%s", statement);
    repair_world_views(&r, false);
}

static void move_clocks(int64_t seconds)
{
    for (int i = 0; i < REPAIR_NODES; i++)
        r.nodes[i].now.wall.us += seconds * SECOND;
}

// Control records by its clock since when purges wait for floors. Until then, the nodes purge as
// older versions did.
static void create_rounds(const char *comment, int64_t upgraded_in_s)
{
    struct world *w = &r.nodes[0];
    struct uuid host_id = w->node.host_id; // control migrates only if it finds itself in its view
    w->node.host_id = control_view(w->machines.control)->members[0].host_id;
    move_clocks(upgraded_in_s);
    repair_world_query(
        &r, 0, "CREATE TABLE k." ROUNDS_TABLE " (" ROUNDS_COLUMNS ") WITH comment = '%s'", comment);
    r.epoch += 10; // ahead of the views that the first node's control makes
    repair_world_advance(&r, SECOND);
    move_clocks(-upgraded_in_s);
    w->node.host_id = host_id;
    change_schema("CREATE TABLE k.one (a int PRIMARY KEY, v text)");
    assert_true(table(ROUNDS_TABLE)->purged.floored_s > 0);
}

static void create_keyspace_again(const char *comment, int64_t upgraded_in_s)
{
    change_schema("DROP KEYSPACE k");
    change_schema("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
                  "'replication_factor': 3}");
    create_rounds(comment, upgraded_in_s);
}

static int start(void **state)
{
    (void)state;
    repair_world_start(&r, 3);
    for (unsigned i = 0; i < REPAIR_NODES; i++) { // they all start repairs, and have had one seed
        prng_init(&r.nodes[i].shards[0].host.random, i);
        r.nodes[i].shards[0].host.coord.clock_seq_node += i;
    }
    change_schema("DROP TABLE k.t"); // the reserved table of rounds goes with the last one
    change_schema("DROP TABLE k.u");
    create_rounds("", NOT_UPGRADED);
    change_schema("CREATE TABLE k.t (a int, b int, v text, PRIMARY KEY (a, b))");
    change_schema("CREATE TABLE k.u (a int, b int, v text, PRIMARY KEY (a, b))");
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    repair_world_stop(&r);
    return 0;
}

// Returns the nodes whose own rows of the table contain the value that votes write.
static unsigned having_value(const char *name)
{
    unsigned nodes = 0;
    for (int i = 0; i < REPAIR_NODES; i++) {
        struct buf rows = repair_world_rows(&r, i, name);
        nodes |= (unsigned)(rows.n && memmem(rows.p, rows.n, "voted", 5)) << i;
        buf_free(&rows);
    }
    return nodes;
}

static void check_reply(struct sender *sender, struct message *m)
{
    (void)sender;
    assert_int_equal(m->err, OK);
}

static struct bytes mutation_at(int64_t us, struct arena *a)
{
    struct buf body = buf_in(a), mutation = buf_in(a);
    struct cell cell = cells_make(table("one"), "v", us, bytes_str("voted"));
    struct row_builder b;
    row_begin(&b, &body, us, LIVENESS_NONE, DELETION_NONE);
    row_put_cell(&b, &cell);
    mutation_begin(&mutation, table("one"), (struct wall_us){us}, bytes_of(key, sizeof key));
    op_put_row(&mutation, bytes_str(""), buf_bytes(&body));
    return buf_bytes(&mutation);
}

// Asks these nodes about an update with that ballot. Returns the last reply, without its bytes.
static struct round_reply ask(unsigned nodes, enum round_ask what, int64_t us, int64_t time_s)
{
    static struct sender sender = {.reply = check_reply};
    struct round_reply reply = {0};
    struct bytes rows;
    struct arena a;
    arena_init(&a, 0);
    struct ask q = {.what = (uint8_t)what,
                    .key = bytes_of(key, sizeof key),
                    .token = token_of_key(bytes_of(key, sizeof key)),
                    .table_id = table("one")->id,
                    .incarnation = table("one")->incarnation,
                    .is_for_read = what == ROUND_COMMIT, // so that an old one is not written
                    .ballot = {us, 7},
                    .proposal = {{us, 7}, {{us, 7}}, 1, mutation_at(us, &a), .time_s = time_s}};
    for (; nodes; nodes &= nodes - 1) {
        struct world *w = &r.nodes[__builtin_ctz(nodes)];
        uint16_t shard = topology_shard(&w->node.topology, q.token);
        struct message_bytes m = {.head = {.sender = &sender,
                                           .from = shard,
                                           .to = shard,
                                           .verb = VERB_PAXOS,
                                           .needs_reply = true,
                                           .deadline = MONO_NEVER,
                                           .epoch = r.epoch},
                                  .request = buf_in(&a),
                                  .reply = buf_in(&a)};
        ask_put(&m.request, &q);
        message_push(&w->queue, &m.head);
        repair_world_advance(&r, SECOND / 100);
        assert_int_equal(ask_get_reply(buf_bytes(&m.reply), &reply, &rows), OK);
    }
    arena_free(&a);
    return reply;
}

// Returns the ballot.
static int64_t leave_votes(unsigned accepting, unsigned committing)
{
    int64_t us = r.nodes[0].now.wall.us;
    ask(accepting, ROUND_ACCEPT, us, 0);
    ask(committing, ROUND_COMMIT, us, 0);
    return us;
}

static struct repair_end try_repair(const char *options)
{
    repair_world_advance(&r, 2 * SECOND);
    return repair_world_repair(&r, 0, options);
}

static void repair(const char *options)
{
    struct repair_end end = try_repair(options);
    if (end.err != OK || end.info.state != REPAIR_COMMAND_COMPLETED)
        fail_msg("%s", end.text);
}

static void a_decision_is_written_everywhere_before_it_goes(void **state)
{
    (void)state;
    int64_t us = leave_votes(A | B, A);
    repair("repairPaxos=false columnFamilies=t");
    assert_int_equal(having_value(ROUNDS_TABLE), A | B);
    repair("paxosOnly=true");
    assert_int_equal(having_value("one"), ALL);
    assert_int_equal(having_value(ROUNDS_TABLE), 0);
    assert_true(ask(C, ROUND_ACCEPT, us + 1, 0).refused);
    struct proposal floor = ask(C, ROUND_LOOK, 0, 0).committed;
    assert_true(proposal_may_forget(&floor, (struct ballot){us, 7}));
    assert_int_equal(try_repair("").info.progress.leaves_differed, 0);
}

// One replica may be a quorum of LOCAL_SERIAL.
static void an_open_proposal_is_finished_with_all_replicas(void **state)
{
    (void)state;
    leave_votes(C, 0);
    r.loses_asks[0] = r.loses_asks[1] = ~0u;
    assert_non_null(strstr(try_repair("paxosOnly=true").text, "could not finish"));
    assert_int_equal(having_value("one"), 0);
    r.loses_asks[0] = r.loses_asks[1] = 0;
    repair("columnFamilies=t");
    assert_int_equal(having_value("one"), ALL);
    repair("paxosOnly=true");
    assert_int_equal(having_value(ROUNDS_TABLE), 0);
}

static void young_state_stays(void **state)
{
    (void)state;
    r.nodes[0].node.paxos_grace_s = 60;
    leave_votes(ALL, ALL);
    r.nodes[0].now.wall.us += 3600 * SECOND; // the slowest clock counts
    repair("");
    assert_int_equal(having_value(ROUNDS_TABLE), ALL);
    repair_world_advance(&r, 60 * SECOND);
    repair("");
    assert_int_equal(having_value(ROUNDS_TABLE), 0);
}

static void updates_go_on_above_a_floor_from_wrong_clocks(void **state)
{
    (void)state;
    move_clocks(365 * 86400);
    repair("paxosOnly=true");
    move_clocks(-365 * 86400);
    client_query_send(&r.clients[0], "INSERT INTO k.one (a, v) VALUES (1, 'voted') IF NOT EXISTS");
    repair_world_advance(&r, SECOND);
    assert_int_equal(client_receive(&r.clients[0]).e.opcode, OPCODE_RESULT);
    assert_int_equal(having_value("one"), ALL);
}

static void the_recorded_second_never_goes_back(void **state)
{
    (void)state;
    int64_t us = r.nodes[0].now.wall.us, time_s = us / SECOND + 8;
    ask(ALL, ROUND_COMMIT, us, time_s);
    repair("paxosOnly=true");
    assert_true(ask(B, ROUND_LOOK, 0, 0).committed.time_s >= time_s);
}

static void wrong_clocks_lose_no_decision(void **state)
{
    (void)state;
    leave_votes(A | B, B);
    move_clocks(365 * 86400);
    repair("paxosOnly=true");
    assert_int_equal(having_value("one"), ALL);
    assert_int_equal(having_value(ROUNDS_TABLE), 0);
}

static void copied_rows_survive_a_crash_without_durable_writes(void **state)
{
    change_schema("ALTER KEYSPACE k WITH durable_writes = false");
    wrong_clocks_lose_no_decision(state);
    client_close(&r.clients[0]);
    r.nodes[0].node.host_id = (struct uuid){0}; // with which it was first started
    world_power_loss(&r.nodes[0], 1);
    client_open(&r.clients[0], &r.nodes[0], 0, 4);
    assert_int_equal(having_value("one"), ALL);
}

// Leaves a decision whose rows no replica has, as after a deletion and a purge.
static void leave_decision_without_rows(void)
{
    int64_t us = r.nodes[0].now.wall.us;
    move_clocks(365 * 86400);
    ask(ALL, ROUND_COMMIT, us, 0);
    move_clocks(-365 * 86400);
    assert_int_equal(having_value("one"), 0);
}

static void a_longer_grace_period_revives_no_decision(void **state)
{
    (void)state;
    leave_decision_without_rows();
    change_schema("ALTER TABLE k.one WITH gc_grace_seconds = 0");
    move_clocks(2 * ROUNDS_AGAIN_S);
    change_schema("ALTER TABLE k.one WITH gc_grace_seconds = 864000");
    repair("paxosOnly=true");
    assert_int_equal(having_value("one"), 0);
}

static unsigned having_value_after_late_repair(void)
{
    leave_decision_without_rows();
    move_clocks(2 * ROUNDS_AGAIN_S);
    repair("repairPaxos=false columnFamilies=one");
    repair("paxosOnly=true");
    return having_value("one");
}

// An earlier release has left no record of the grace period.
static void the_first_floor_trusts_a_later_repair(void **state)
{
    (void)state;
    assert_int_equal(having_value_after_late_repair(), 0);
}

// Nothing can have been purged, so the rows were lost with a disk.
static void a_new_keyspace_does_not(void **state)
{
    (void)state;
    create_keyspace_again(ROUNDS_COMMENT, NOT_UPGRADED);
    assert_int_equal(having_value_after_late_repair(), ALL);
}

static void nothing_is_purged_without_all_replicas(void **state)
{
    (void)state;
    leave_votes(ALL, ALL);
    repair("hosts=127.0.0.1,127.0.0.2");
    assert_non_null(
        strstr(try_repair("paxosOnly=true hosts=127.0.0.1,127.0.0.2").text, "needs all replicas"));
    assert_int_equal(having_value(ROUNDS_TABLE), ALL);
}

static void a_drop_waits_for_an_absent_replica(void **state)
{
    (void)state;
    for (int i = 0; i < REPAIR_NODES; i++)
        r.nodes[i].node.paxos_grace_s = 3600;
    leave_votes(ALL, ALL);
    r.down[2] = r.cut[2] = true;
    change_schema("DROP TABLE k.one");
    repair_world_advance(&r, 20 * SECOND);
    assert_int_equal(having_value(ROUNDS_TABLE), ALL);
    r.down[2] = r.cut[2] = false;
    repair_world_views(&r, false);
    repair_world_advance(&r, 60 * SECOND);
    assert_int_equal(having_value(ROUNDS_TABLE), 0);
}

// --- Floors and the purge of tombstones ----------------------------------------------------------

static void set_purging(const char *mode, int grace_s)
{
    repair_world_query(
        &r, 0,
        "ALTER TABLE k.one WITH gc_grace_seconds = %d AND tombstone_gc = {'mode': '%s', "
        "'propagation_delay_in_seconds': '1'}",
        grace_s, mode);
    repair_world_views(&r, false);
}

// Returns the nodes that have purged something of the table.
static unsigned purge(bool flushes)
{
    unsigned nodes = 0;
    for (int i = 0; i < REPAIR_NODES * WORLD_SHARDS; i++)
        r.nodes[i / WORLD_SHARDS].shards[i % WORLD_SHARDS].flush_now = flushes;
    repair_world_advance(&r, SECOND);
    for (int i = 0; i < REPAIR_NODES * WORLD_SHARDS; i++)
        r.nodes[i / WORLD_SHARDS].shards[i % WORLD_SHARDS].purge_due.us = 1;
    repair_world_advance(&r, 3 * SECOND);
    for (int i = 0; i < REPAIR_NODES * WORLD_SHARDS; i++) {
        struct store_table_stats s;
        store_table_stats(r.nodes[i / WORLD_SHARDS].shards[i % WORLD_SHARDS].store, table("one"),
                          &s);
        nodes |= (unsigned)(s.atoms_purged > 0) << i / WORLD_SHARDS;
    }
    return nodes;
}

// Leaves an open proposal, deletes its row, and repairs the table later. Returns the ballot.
static int64_t delete_behind_proposal(int64_t later_s)
{
    int64_t us = leave_votes(A, 0);
    repair_world_query(&r, 0, "DELETE FROM k.one WHERE a = 1");
    repair_world_advance(&r, SECOND / 10);
    move_clocks(later_s);
    repair("repairPaxos=false columnFamilies=one");
    return us;
}

static void a_purge_waits_for_the_floor_which_rises_by_itself(void **state)
{
    (void)state;
    static const char *const modes[] = {"repair", "timeout", "immediate"};
    for (size_t i = 0; i < sizeof modes / sizeof *modes; i++) {
        create_keyspace_again(ROUNDS_COMMENT_FLOORED, 0);
        set_purging(modes[i], 10);
        r.loses_asks[1] = r.loses_asks[2] = ~0u;
        int64_t us = delete_behind_proposal(3600);
        assert_int_equal(purge(true), 0);
        r.loses_asks[1] = r.loses_asks[2] = 0;
        repair_world_advance(&r, 60 * SECOND);
        assert_int_equal(purge(true), ALL);
        ask(ALL, ROUND_COMMIT, us, 0); // a message that was delayed
        assert_int_equal(having_value("one"), 0);
        assert_int_equal(ask(B, ROUND_LOOK, 0, 0).committed.mutation.n, 0);
    }
}

// The walk over the data file does not see the memtable to which the proposal is written.
static void a_late_decision_does_not_outlive_its_tombstone(void **state)
{
    (void)state;
    create_keyspace_again(ROUNDS_COMMENT_FLOORED, 0);
    set_purging("repair", 10);
    delete_behind_proposal(30);
    repair("paxosOnly=true");
    assert_int_equal(purge(false), ALL);
    assert_int_equal(having_value("one"), 0);
}

static void an_old_proposal_is_written_if_purges_have_waited(void **state)
{
    (void)state;
    create_keyspace_again(ROUNDS_COMMENT_FLOORED, 0);
    set_purging("immediate", 0);
    leave_votes(A | B, 0);
    move_clocks(86400);
    repair("paxosOnly=true");
    assert_int_equal(having_value("one"), ALL);
}

static void a_proposal_from_before_an_old_purge_is_not_written(void **state)
{
    (void)state;
    static const char *const finishers[] = {
        NULL, "SELECT * FROM k.one WHERE a = 1 USING CONSISTENCY SERIAL",
        "INSERT INTO k.one (a) VALUES (1) IF NOT EXISTS",
        "UPDATE k.one SET v = 'voted again' WHERE a = 1 IF EXISTS"};
    for (size_t i = 0; i < 4 * sizeof finishers / sizeof *finishers; i++) {
        create_keyspace_again(i & 1 ? ROUNDS_COMMENT : "", i & 2 ? NOT_UPGRADED : 2000);
        set_purging("repair", 300);
        delete_behind_proposal(1000);
        assert_int_equal(purge(true), ALL);
        move_clocks(2000);
        if (finishers[i / 4]) {
            client_query_send(&r.clients[0], finishers[i / 4]);
            repair_world_advance(&r, SECOND);
            assert_int_equal(client_receive(&r.clients[0]).e.opcode, OPCODE_RESULT);
        }
        repair("paxosOnly=true");
        assert_int_equal(having_value("one"), 0);
    }
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, start, tear_down)
    const struct CMUnitTest tests[] = {
        TEST(a_decision_is_written_everywhere_before_it_goes),
        TEST(an_open_proposal_is_finished_with_all_replicas),
        TEST(young_state_stays),
        TEST(updates_go_on_above_a_floor_from_wrong_clocks),
        TEST(the_recorded_second_never_goes_back),
        TEST(wrong_clocks_lose_no_decision),
        TEST(copied_rows_survive_a_crash_without_durable_writes),
        TEST(a_longer_grace_period_revives_no_decision),
        TEST(the_first_floor_trusts_a_later_repair),
        TEST(a_new_keyspace_does_not),
        TEST(nothing_is_purged_without_all_replicas),
        TEST(a_drop_waits_for_an_absent_replica),
        TEST(a_purge_waits_for_the_floor_which_rises_by_itself),
        TEST(a_late_decision_does_not_outlive_its_tombstone),
        TEST(an_old_proposal_is_written_if_purges_have_waited),
        TEST(a_proposal_from_before_an_old_purge_is_not_written),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
