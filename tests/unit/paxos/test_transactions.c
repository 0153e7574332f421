// Transactions on one node of four shards: what a dead leader has left, as clients and the node
// itself find it; tables that go; limits. The test plays that leader.
#include "cql/schema/rounds.h"
#include "server/paxos/ask.h"
#include "server/paxos/intent.h"
#include "server/paxos/proposer.h"
#include "tests/unit/node/world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#define SUM                                                                                        \
    "BEGIN TRANSACTION LET p = (SELECT v FROM k.t WHERE a = 1); LET q = (SELECT v FROM j.t WHERE " \
    "a = 2); "

enum { P, Q, STEP_US = 10 * 1000, SECOND_US = 1000 * 1000 };
static const uint8_t keys[2][4] = {{0, 0, 0, 1}, {0, 0, 0, 2}};

static struct world w;
static struct client c;
static struct message_bytes question;
static bool is_answered;
// The transaction that sets v to 7 in k.t (p) and in j.t (q).
static struct intent_part names[2];
static struct proposal intents[2];

static void answered(struct world *world, struct message *m)
{
    (void)world, (void)m;
    is_answered = true;
}

static void send_ask(struct ask a, int part)
{
    a.key = names[part].key;
    a.token = token_of_key(a.key);
    a.table_id = names[part].table_id;
    a.is_joint = true;
    a.rounds_id = names[part].rounds_id;
    a.rows_bytes_max = 1;
    question.request.n = 0;
    question.head = (struct message){.from = ENDPOINT_LANE,
                                     .to = topology_shard(&w.node.topology, a.token),
                                     .verb = VERB_PAXOS,
                                     .needs_reply = true,
                                     .deadline = MONO_NEVER,
                                     .epoch = control_view(w.machines.control)->epoch};
    ask_put(&question.request, &a);
    is_answered = false;
    message_push(&w.queue, &question.head);
    world_pump(&w);
}

static struct round_reply ask(struct ask a, int part)
{
    struct round_reply r;
    struct bytes rows;
    send_ask(a, part);
    assert_true(is_answered);
    assert_int_equal(question.head.err, OK);
    assert_int_equal(ask_get_reply(buf_bytes(&question.reply), &r, &rows), OK);
    return r;
}

static void tell(enum round_ask what, int part)
{
    struct ballot id = intents[part].ballot;
    struct ask a = {.what = (uint8_t)what, .ballot = id, .proposal = intents[part]};
    if (what == ROUND_FORGET)
        a.about = id;
    assert_false(ask(a, part).refused);
}

// Its ballot is too low for a promise: it disturbs nobody.
static struct round_reply peek(int part)
{
    return ask((struct ask){.what = ROUND_PREPARE, .ballot = {1, 1}, .about = intents[part].ballot},
               part);
}

static struct bytes seven_in(const struct table *t, struct bytes key)
{
    struct buf body = buf_in(&w.arena), m = buf_in(&w.arena);
    struct row_builder b;
    row_begin(&b, &body, w.now.wall.us, LIVENESS_NONE, DELETION_NONE);
    row_put_cell(&b, &(struct cell){.column_id = table_column(t, bytes_str("v"))->id,
                                    .timestamp = w.now.wall.us,
                                    .local_deletion_s = LOCAL_DELETION_NEVER,
                                    .value = bytes_of("\0\0\0\7", 4)});
    mutation_begin(&m, t, w.now.wall, key);
    op_put_row(&m, bytes_str(""), buf_bytes(&body));
    return buf_bytes(&m);
}

static void make_keyspace(const char *name)
{
    char text[256];
    snprintf(text, sizeof text,
             "CREATE KEYSPACE %s WITH replication = {'class': 'SimpleStrategy', "
             "'replication_factor': 1}",
             name);
    client_query(&c, text);
    snprintf(text, sizeof text, "CREATE TABLE %s." ROUNDS_TABLE " (" ROUNDS_COLUMNS ")", name);
    client_query(&c, text);
    snprintf(text, sizeof text,
             "CREATE TABLE %s.t (a int PRIMARY KEY, v int) WITH transactional_mode = 'mixed_reads'",
             name);
    client_query(&c, text);
}

// Both rows have 1, and both partitions have promised the transaction's ballot.
static int begin(void **state)
{
    (void)state;
    world_start(&w);
    w.answered = answered;
    client_open(&c, &w, 1, 4);
    make_keyspace("k");
    make_keyspace("j");
    client_query(&c, "INSERT INTO k.t (a, v) VALUES (1, 1)");
    client_query(&c, "INSERT INTO j.t (a, v) VALUES (2, 1)");
    world_advance(&w, STEP_US);
    const struct view *v = control_view(w.machines.control);
    struct buf parts = buf_in(&w.arena);
    intent_begin_parts(&parts, v->epoch, 2);
    for (int i = P; i <= Q; i++) {
        const struct table *t =
            schema_table(v->schema, bytes_str(i == P ? "k" : "j"), bytes_str("t"));
        names[i] = (struct intent_part){rounds_of(v->schema, t->keyspace)->id, t->id,
                                        bytes_of(keys[i], 4)};
        intent_put_part(&parts, &names[i]);
        intents[i] =
            (struct proposal){.ballot = {w.now.wall.us, 7}, .mutation = seven_in(t, names[i].key)};
        proposal_add(&intents[i], intents[i].ballot);
    }
    intents[P].parts = intents[Q].parts = buf_bytes(&parts);
    tell(ROUND_PREPARE, P);
    tell(ROUND_PREPARE, Q);
    return 0;
}

static int end(void **state)
{
    (void)state;
    client_close(&c);
    buf_free(&question.request);
    buf_free(&question.reply);
    world_stop(&w);
    return 0;
}

static void lose_power(uint64_t seed)
{
    for (int i = P; i <= Q; i++) { // they are in the world's arena
        static uint8_t kept[2][2][256];
        intents[i].mutation.p = memmove(kept[i][0], intents[i].mutation.p, intents[i].mutation.n);
        intents[i].parts.p = memmove(kept[i][1], intents[i].parts.p, intents[i].parts.n);
    }
    client_close(&c);
    world_power_loss(&w, seed);
    w.answered = answered;
    client_open(&c, &w, 1, 4);
}

static void pass(int64_t us)
{
    for (; us > 0; us -= 10 * STEP_US)
        world_advance(&w, 10 * STEP_US);
}

static struct answer wait_for_answer(struct client *asker)
{
    struct answer a = client_receive(asker);
    for (int i = 0; !a.arrived && i < 100; i++) {
        world_advance(&w, STEP_US);
        a = client_receive(asker);
    }
    assert_true(a.arrived);
    return a;
}

// Returns the last byte of the answer, which comes long before any leftovers are due.
static uint8_t last_of(const char *text)
{
    client_query_send(&c, text);
    struct answer a = wait_for_answer(&c);
    assert_int_equal(a.e.opcode, OPCODE_RESULT);
    return a.body.p[a.body.n - 1];
}

static void assert_rows(int p, int q)
{
    assert_int_equal(last_of("SELECT v FROM k.t WHERE a = 1"), p);
    assert_int_equal(last_of("SELECT v FROM j.t WHERE a = 2"), q);
}

static void assert_nothing_is_left(int part)
{
    struct round_reply r = peek(part);
    assert_true(ballot_is_none(r.accepted.ballot));
    assert_false(r.is_witnessed);
}

// --- Who meets an intent -------------------------------------------------------------------------

static void the_only_replica_judges_on_what_an_intent_brings(void **state)
{
    (void)state;
    tell(ROUND_ACCEPT, P);
    tell(ROUND_ACCEPT, Q);
    assert_rows(1, 1);
    assert_int_equal(last_of("UPDATE k.t SET v = 2 WHERE a = 1 IF v = 1"), 7);
    assert_rows(7, 7);
    assert_nothing_is_left(P);
    assert_nothing_is_left(Q);
}

static void a_missing_intent_aborts_for_good(void **state)
{
    (void)state;
    tell(ROUND_ACCEPT, P);
    assert_int_equal(last_of(SUM "SELECT p.v; COMMIT TRANSACTION"), 1);
    assert_true(ask((struct ask){.what = ROUND_ACCEPT, .proposal = intents[Q]}, Q).refused);
    pass(10 * SECOND_US);
    assert_rows(1, 1);
}

static void a_read_ends_what_was_only_promised(void **state)
{
    (void)state;
    assert_int_equal(last_of(SUM "SELECT q.v; COMMIT TRANSACTION"), 1);
    assert_true(ask((struct ask){.what = ROUND_ACCEPT, .proposal = intents[P]}, P).refused);
}

static void an_update_that_is_judged_alone_ends_promises(void **state)
{
    (void)state;
    assert_int_equal(last_of("UPDATE k.t SET v = 2 WHERE a = 1 IF v = 1"), 1);
    assert_true(ask((struct ask){.what = ROUND_ACCEPT, .proposal = intents[P]}, P).refused);
}

static void a_witness_outlasts_many_decisions(void **state)
{
    (void)state;
    tell(ROUND_ACCEPT, P);
    tell(ROUND_ACCEPT, Q);
    tell(ROUND_COMMIT, P);
    for (int i = 0; i <= CHOSEN_MAX; i++)
        client_query(&c, "BEGIN BATCH UPDATE k.t SET v = 3 WHERE a = 1; UPDATE k.t SET v = 3 WHERE "
                         "a = 3; APPLY BATCH");
    struct round_reply r = peek(P);
    assert_true(r.is_witnessed && !proposal_has(&r.committed, intents[P].ballot));
    assert_int_equal(last_of(SUM "SELECT q.v; COMMIT TRANSACTION"), 7);
    assert_rows(3, 7);
}

// --- What nobody meets ---------------------------------------------------------------------------

static void half_of_one_is_made_whole(void **state)
{
    (void)state;
    tell(ROUND_ACCEPT, P);
    tell(ROUND_ACCEPT, Q);
    tell(ROUND_COMMIT, Q);
    pass(SECOND_US);
    assert_rows(1, 7);
    pass(3 * SECOND_US);
    assert_rows(7, 7);
    assert_nothing_is_left(P);
    assert_nothing_is_left(Q);
}

static void who_has_missed_the_commit_is_not_forgotten(void **state)
{
    (void)state;
    pass(3 * SECOND_US); // the walk for its tables is over
    tell(ROUND_ACCEPT, P);
    tell(ROUND_FORGET, P);
    pass(4 * SECOND_US);
    assert_nothing_is_left(P);
}

static void what_is_left_is_found_after_a_start(void **state)
{
    (void)state;
    tell(ROUND_ACCEPT, P);
    tell(ROUND_ACCEPT, Q);
    lose_power(1);
    assert_rows(1, 1);
    pass(10 * SECOND_US);
    assert_rows(7, 7);
}

static void drain_shards(void)
{
    for (struct shard *s = w.shards; s < w.shards + w.node.topology.shards; s++) {
        shard_drain_jobs(s);
        shard_drain_parts(s);
    }
}

// The flush of a drain is the last one, so a later write would be only in the log. The shards are
// drained after each step of the first search for leftovers, whose end is recorded in a row.
static void a_drained_shard_writes_nothing(void **state)
{
    for (int steps = 0; steps < 40; steps++) {
        uint64_t written = 0;
        end(state);
        begin(state);
        for (int i = 0; i < steps; i++)
            world_advance(&w, 10 * STEP_US);
        drain_shards();
        for (struct shard *s = w.shards; s < w.shards + w.node.topology.shards; s++)
            written += store_last_seq(s->store);
        pass(SECOND_US);
        for (struct shard *s = w.shards; s < w.shards + w.node.topology.shards; s++)
            written -= store_last_seq(s->store);
        assert_int_equal(written, 0);
    }
}

static void a_drained_shard_finishes_no_transaction(void **state)
{
    (void)state;
    tell(ROUND_ACCEPT, P);
    tell(ROUND_ACCEPT, Q);
    drain_shards();
    struct proposer *p = proposer_new(&w.shards[0], NULL, NULL);
    proposer_finish(p, &intents[P]);
    assert_true(proposer_is_idle(p));
    proposer_free(p);
}

static void witnesses_of_a_dead_leader_go(void **state)
{
    (void)state;
    tell(ROUND_COMMIT, P);
    tell(ROUND_COMMIT, Q);
    lose_power(1);
    assert_true(peek(P).is_witnessed && peek(Q).is_witnessed);
    pass(10 * SECOND_US);
    assert_nothing_is_left(P);
    assert_nothing_is_left(Q);
}

static void a_late_commit_brings_no_witness_back(void **state)
{
    (void)state;
    tell(ROUND_COMMIT, P);
    tell(ROUND_COMMIT, Q);
    tell(ROUND_FORGET, P);
    assert_int_equal(last_of("UPDATE k.t SET v = 8 WHERE a = 1 IF v = 7"), 1);
    tell(ROUND_COMMIT, P);
    assert_false(peek(P).is_witnessed);
    assert_rows(8, 7);
}

// The tombstone is in the data file, and due for a purge, when the witness comes again.
static void a_purge_uncovers_no_witness(void **state)
{
    (void)state;
    struct shard *s = &w.shards[topology_shard(&w.node.topology, token_of_key(names[P].key))];
    struct fail fail = {.arena = &w.arena};
    tell(ROUND_COMMIT, P);
    tell(ROUND_COMMIT, Q);
    tell(ROUND_FORGET, P);
    tell(ROUND_FORGET, Q);
    assert_int_equal(last_of("UPDATE k.t SET v = 8 WHERE a = 1 IF v = 7"), 1);
    assert_int_equal(boot_flush(s->store, w.now, &fail), OK);
    w.now.wall.us += INT64_C(24) * 3600 * SECOND_US;
    assert_int_equal(last_of("UPDATE k.t SET v = 8 WHERE a = 1 IF v = 8"), 1);
    assert_int_equal(boot_flush(s->store, w.now, &fail), OK);
    tell(ROUND_COMMIT, P);
    pass(10 * SECOND_US); // the leftovers have looked
    assert_false(peek(P).is_witnessed);
    s->purge_due = w.now.mono;
    pass(10 * SECOND_US);
    assert_false(peek(P).is_witnessed);
}

static void an_old_transaction_that_is_not_forgotten_gets_its_witness(void **state)
{
    (void)state;
    w.now.wall.us += INT64_C(24) * 3600 * SECOND_US;
    tell(ROUND_COMMIT, P);
    assert_true(peek(P).is_witnessed);
}

// The witness comes with the decision on which the next proposal builds.
static void a_witness_is_synced_before_it_counts(void **state)
{
    (void)state;
    struct proposal next = proposal_behind(&intents[P]);
    next.ballot = (struct ballot){w.now.wall.us + 1, 7};
    tell(ROUND_ACCEPT, P);
    assert_false(
        ask((struct ask){.what = ROUND_ACCEPT, .proposal = next, .base = intents[P]}, P).refused);
    assert_false(ask((struct ask){.what = ROUND_COMMIT, .proposal = next}, P).refused);
    lose_power(2);
    assert_true(peek(P).is_witnessed);
    assert_rows(7, 1);
}

// --- Tables that go ------------------------------------------------------------------------------

static void meet_it_after(const char *change, bool has_both, int p)
{
    tell(ROUND_ACCEPT, P);
    if (has_both)
        tell(ROUND_ACCEPT, Q);
    client_query(&c, change);
    assert_int_equal(last_of("UPDATE k.t SET v = 2 WHERE a = 1 IF v = 99"), p);
}

static void a_truncated_table_gets_nothing(void **state)
{
    (void)state;
    meet_it_after("TRUNCATE j.t", true, 7);
    struct answer a = client_query(&c, "SELECT v FROM j.t WHERE a = 2");
    assert_int_equal(answer_rows(&a), 0);
}

static void a_dropped_table_still_votes(void **state)
{
    (void)state;
    meet_it_after("DROP TABLE j.t", false, 1);
    assert_nothing_is_left(Q);
}

// Its successor of the same name has never heard of the transaction.
static void a_dropped_keyspace_has_accepted(void **state)
{
    (void)state;
    tell(ROUND_ACCEPT, Q);
    client_query(&c, "DROP KEYSPACE j");
    make_keyspace("j");
    meet_it_after("TRUNCATE j.t", false, 7);
}

// --- Claims --------------------------------------------------------------------------------------

static struct round_reply claim(uint64_t who, int64_t waited_us, int64_t above_us)
{
    return ask((struct ask){.what = ROUND_PREPARE,
                            .ballot = {w.now.wall.us + above_us, who},
                            .claim = {who, -waited_us, 5 * STEP_US, false}},
               P);
}

static void older_ones_go_first(void **state)
{
    (void)state;
    assert_false(claim(1, 500, 1).refused);
    assert_true(claim(2, 400, 2).is_claimed);
    assert_true(claim(2, 500, 2).is_claimed); // of two that are as old one is first
    assert_false(claim(1, 300, 3).refused);
    assert_true(claim(3, 600, 4).is_claimed); // the other one may be proposing
    assert_true(claim(1, 500, 4).is_claimed);
    struct round_reply r = claim(3, 600, -9); // its ballot is too low, but the next one is not
    assert_true(r.refused && !r.is_claimed);
    ask((struct ask){.what = ROUND_FORGET, .claim = {.who = 3}}, P);
    assert_false(claim(2, 400, 5).refused);
    world_advance(&w, 5 * STEP_US);
    assert_false(claim(1, 0, 6).refused);
}

// --- Time ----------------------------------------------------------------------------------------

// The first promise after a while waits for the log; the client gives up meanwhile.
static void nothing_is_proposed_late(void **state)
{
    (void)state;
    pass(10 * SECOND_US);
    w.log_stuck = true;
    client_query_send(&c, "BEGIN TRANSACTION UPDATE k.t SET v = 5 WHERE a = 1; UPDATE j.t SET v = "
                          "5 WHERE a = 2; COMMIT TRANSACTION");
    assert_false(client_receive(&c).arrived);
    w.now.mono.us +=
        10 * SECOND_US; // it sleeps, and then hears the promises before it looks at the time
    w.now.wall.us += 10 * SECOND_US;
    w.log_stuck = false;
    for (struct message *m; (m = message_pop(&w.log_queue));)
        message_push(&w.queue, m);
    world_pump(&w);
    struct answer a = wait_for_answer(&c);
    assert_int_equal(a.e.opcode, OPCODE_ERROR);
    pass(10 * SECOND_US);
    assert_rows(1, 1);
}

// --- Limits --------------------------------------------------------------------------------------

static void assert_refused(struct buf *text, const char *message)
{
    buf_u8(text, 0);
    client_query_send(&c, (const char *)text->p);
    struct answer a = wait_for_answer(&c);
    assert_int_equal(a.e.opcode, OPCODE_ERROR);
    assert_non_null(memmem(a.body.p, a.body.n, message, strlen(message)));
    text->n = 0;
}

static void put_letters(struct buf *text, char letter, size_t count)
{
    buf_reserve(text, count);
    memset(text->p + text->n, letter, count);
    text->n += count;
}

static void limits_are_named(void **state)
{
    (void)state;
    struct buf text = {0};
    client_query(&c, "CREATE TABLE k.w (a text, b int, v text, PRIMARY KEY (a, b)) WITH "
                     "transactional_mode = 'full'");
    buf_put_str(&text, "BEGIN TRANSACTION");
    for (char key = 'a'; key < 'f'; key++) {
        buf_put_str(&text, " INSERT INTO k.w (a, b) VALUES ('");
        put_letters(&text, key, 60000);
        buf_put_str(&text, "', 0);");
    }
    buf_put_str(&text, " COMMIT TRANSACTION");
    assert_refused(&text, "keys of a transaction may have at most 262144 bytes");

    // More than the share of one partition among many is read; not more than may be written.
    buf_put_str(&text, "INSERT INTO k.w (a, b, v) VALUES ('large', 0, '");
    put_letters(&text, 'x', 700 * 1024);
    buf_put(&text, "')", 3);
    client_query(&c, (const char *)text.p);
    client_query(&c, "INSERT INTO k.w (a, b, v) VALUES ('large', 1, 'y')");
    text.n = 0;
    buf_put_str(&text, "BEGIN TRANSACTION LET x = (SELECT v FROM k.w WHERE a = 'large' AND b = 0); "
                       "LET y = (SELECT v FROM k.w WHERE a = 'large' AND b = 1);");
    for (int i = 0; i < 120; i++)
        buf_printf(&text, " UPDATE k.w SET v = %s WHERE a = '%d' AND b = %d;",
                   i < 13 ? "x.v" : "y.v", i < 13 ? 0 : i, i);
    buf_put_str(&text, " COMMIT TRANSACTION");
    assert_refused(&text, "may write at most 8384512 bytes in a partition");
    buf_free(&text);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)
    const struct CMUnitTest tests[] = {
        TEST(the_only_replica_judges_on_what_an_intent_brings),
        TEST(a_missing_intent_aborts_for_good),
        TEST(a_read_ends_what_was_only_promised),
        TEST(an_update_that_is_judged_alone_ends_promises),
        TEST(a_witness_outlasts_many_decisions),
        TEST(half_of_one_is_made_whole),
        TEST(who_has_missed_the_commit_is_not_forgotten),
        TEST(what_is_left_is_found_after_a_start),
        TEST(a_drained_shard_writes_nothing),
        TEST(a_drained_shard_finishes_no_transaction),
        TEST(witnesses_of_a_dead_leader_go),
        TEST(a_late_commit_brings_no_witness_back),
        TEST(a_purge_uncovers_no_witness),
        TEST(an_old_transaction_that_is_not_forgotten_gets_its_witness),
        TEST(a_witness_is_synced_before_it_counts),
        TEST(a_truncated_table_gets_nothing),
        TEST(a_dropped_table_still_votes),
        TEST(a_dropped_keyspace_has_accepted),
        TEST(older_ones_go_first),
        TEST(nothing_is_proposed_late),
        TEST(limits_are_named),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
