// Conditional updates of one node's clients, whose other replica says yes to all.
#include "cql/data/read_wire.h"
#include "cql/schema/change.h"
#include "cql/schema/rounds.h"
#include "server/cluster/features.h"
#include "server/paxos/ask.h"
#include "tests/unit/node/world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

struct neighbour {
    bool has_rows; /* none, but it says so; else it answers no reads */
    bool is_slow;
    struct message *kept; /* what it was asked while it is slow */
    bool reads_slowly;
    struct message *kept_read;
    err_t refused;   /* how this node answered it last */
    size_t rows_max; /* it can read no more at once; 0: it has no such limit */
    bool is_full;    /* it promises, but cannot accept */
    bool commits_slowly;
    struct message *kept_commit;
};

static bool can_read(struct world *w, const struct neighbour *n, const struct ask *a)
{
    struct read_command c;
    if (n->rows_max == 0 || a->what != ROUND_PREPARE)
        return true;
    assert_int_equal(
        read_command_decode(a->command, control_view(w->machines.control)->schema, &w->arena, &c),
        OK);
    return c.slices_count <= n->rows_max;
}

static void vote(struct world *w, struct message *m)
{
    struct message_bytes *b = container_of(m, struct message_bytes, head);
    struct ask a;
    assert_int_equal(ask_get(buf_bytes(&b->request), &a), OK);
    if (!can_read(w, w->remote_ctx, &a)) {
        message_reply(&w->queue, m, ERR_READ_FAILURE);
        return;
    }
    if (a.what == ROUND_ACCEPT && ((const struct neighbour *)w->remote_ctx)->is_full) {
        message_reply(&w->queue, m, ERR_OVERLOADED);
        return;
    }
    struct neighbour *n = w->remote_ctx;
    if (a.what == ROUND_COMMIT && n->commits_slowly) {
        n->kept_commit = m;
        return;
    }
    struct round_reply r = {.bound = a.what == ROUND_PREPARE ? a.ballot : a.proposal.ballot};
    ask_put_reply(&b->reply, &r, bytes_str(""));
    message_reply(&w->queue, m, OK);
}

static void read_nothing(struct world *w, struct message *m)
{
    struct message_read *r = container_of(m, struct message_read, head);
    if (r->digest_wanted)
        assert_int_equal(coord_read_digest(r), OK);
    message_reply(&w->queue, m, OK);
}

static void remote(struct world *w, struct message *m)
{
    struct neighbour *n = w->remote_ctx;
    if (m->verb == VERB_READ && n->reads_slowly) {
        assert_null(n->kept_read);
        n->kept_read = m;
    } else if (m->verb == VERB_READ && n->has_rows) {
        read_nothing(w, m);
    } else if (m->verb != VERB_PAXOS) {
        message_reply(&w->queue, m, ERR_OVERLOADED);
    } else if (n->is_slow) {
        assert_null(n->kept);
        n->kept = m;
    } else {
        vote(w, m);
    }
}

static struct schema *truncated(const struct schema *s)
{
    const struct table *t = schema_table(s, bytes_str("k"), bytes_str("t"));
    struct schema *out;
    assert_int_equal(schema_truncate_table(s, &t->id, &out, NULL), OK);
    return out;
}

static uint8_t last_byte(struct client *c)
{
    struct answer a = client_receive(c);
    assert_true(a.arrived && a.e.opcode == OPCODE_RESULT);
    return a.body.p[a.body.n - 1];
}

/* Creates the keyspace k, a table by the given statement, and the keyspace's rounds table. */
static void create_schema(struct client *c, int replication_factor, const char *create_table)
{
    char text[128];
    snprintf(text, sizeof text,
             "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
             "'replication_factor': %d}",
             replication_factor);
    client_query(c, text);
    client_query(c, create_table);
    client_query(c, "CREATE TABLE k." ROUNDS_TABLE " (" ROUNDS_COLUMNS ")");
}

/* A shard that has not heard of a TRUNCATE yet sends an update of the table as it was. It must not
 * take along what others wrote to the new one in the same round. */
static void a_truncated_table_takes_nothing_along(void **state)
{
    (void)state;
    static const uint8_t key[] = {0, 0, 0, 1};
    struct world w;
    struct neighbour n = {0};
    struct client first, second, behind, last;
    world_start(&w);
    w.remote = remote;
    w.remote_ctx = &n;
    uint16_t owner = topology_shard(&w.node.topology, token_of_key(bytes_of(key, 4)));
    client_open(&first, &w, owner, 4);
    client_open(&second, &w, owner, 4);
    client_open(&last, &w, owner, 4);
    client_open(&behind, &w, (uint16_t)((owner + 1) % WORLD_SHARDS), 4);
    create_schema(&first, 2, "CREATE TABLE k.t (a int PRIMARY KEY, v int, w int)");
    struct view *before = control_view(w.machines.control);
    struct schema *after = truncated(before->schema);
    struct view *v = world_neighbour(&w, true, after, before->epoch + 2);
    world_show_neighbour(&w, true);
    world_show_to(&w, owner, v);

    n.is_slow = true;
    client_query_send(&first, "INSERT INTO k.t (a, v) VALUES (1, 0) IF NOT EXISTS");
    world_pump(&w);
    assert_non_null(n.kept);
    client_query_send(&second, "UPDATE k.t SET v = 1 WHERE a = 1 IF v = 0");
    world_pump(&w);
    client_query_send(&behind, "UPDATE k.t SET w = 2 WHERE a = 1 IF v = 1");
    world_pump(&w);
    client_query_send(&last, "UPDATE k.t SET v = 3 WHERE a = 1 IF v = 9");
    world_pump(&w);
    n.is_slow = false;
    vote(&w, n.kept);
    assert_int_equal(last_byte(&first), 1);
    assert_int_equal(last_byte(&second), 1);
    assert_int_equal(last_byte(&last), 1);           // v, which is not 9
    struct answer refused = client_receive(&behind); // at once: it holds nobody up
    assert_true(refused.arrived && refused.e.opcode == OPCODE_ERROR);
    client_query_send(&second, "SELECT v FROM k.t WHERE a = 1");
    assert_int_equal(last_byte(&second), 1);

    client_close(&first);
    client_close(&second);
    client_close(&behind);
    client_close(&last);
    world_show(&w, v);
    schema_unref(after);
    world_stop(&w);
}

/* The answer shows the first row, which is read after the votes: by as many as have voted. */
static void a_failed_condition_is_told_where_replicas_lack(void **state)
{
    (void)state;
    struct world w;
    struct neighbour n = {.has_rows = true};
    struct client c;
    world_start(&w);
    w.remote = remote;
    w.remote_ctx = &n;
    client_open(&c, &w, 1, 4);
    create_schema(&c, 5, "CREATE TABLE k.t (a int, b int, s int static, PRIMARY KEY (a, b))");
    world_show_neighbour(&w, true);
    client_query_send(&c, "UPDATE k.t SET s = 1 WHERE a = 1 IF s = 7");
    assert_int_equal(last_byte(&c), 0);
    client_close(&c);
    world_stop(&w);
}

/* An update has few attempts: they are not used up before the voter's flush has made room. */
static void a_voter_whose_memory_is_full_is_waited_for(void **state)
{
    (void)state;
    struct world w;
    struct neighbour n = {.is_full = true};
    struct client c;
    world_start(&w);
    w.remote = remote;
    w.remote_ctx = &n;
    client_open(&c, &w, 1, 4);
    create_schema(&c, 2, "CREATE TABLE k.t (a int PRIMARY KEY, v int)");
    world_show_neighbour(&w, true);
    client_query_send(&c, "INSERT INTO k.t (a, v) VALUES (1, 0) IF NOT EXISTS");
    for (int ms = 0; ms < 1200; ms++) {
        n.is_full = ms < 1000;
        world_advance(&w, 1000);
    }
    struct answer a = client_receive(&c);
    assert_true(a.arrived && a.e.opcode == OPCODE_RESULT);
    client_close(&c);
    world_stop(&w);
}

/* Rows that voters can read a few at a time: fewer operations go together, and all end. One whose
 * rows are too large alone is told so. */
static void rows_that_are_too_large_together(void **state)
{
    (void)state;
    enum { CLIENTS = 9 };
    static const uint8_t key[] = {0, 0, 0, 1};
    struct world w;
    struct neighbour n = {0};
    struct client c[CLIENTS];
    char text[160];
    world_start(&w);
    w.remote = remote;
    w.remote_ctx = &n;
    uint16_t owner = topology_shard(&w.node.topology, token_of_key(bytes_of(key, 4)));
    for (int i = 0; i < CLIENTS; i++)
        client_open(&c[i], &w, owner, 4);
    create_schema(&c[0], 2, "CREATE TABLE k.t (a int, b int, v int, PRIMARY KEY (a, b))");
    world_show_neighbour(&w, true);
    n.is_slow = true;
    n.rows_max = 2;
    for (int i = 0; i < CLIENTS; i++) {
        snprintf(text, sizeof text, "INSERT INTO k.t (a, b, v) VALUES (1, %d, 0) IF NOT EXISTS", i);
        client_query_send(&c[i], text);
        world_pump(&w);
    }
    n.is_slow = false;
    vote(&w, n.kept);
    for (int i = 0; i < 20; i++)
        world_advance(&w, 5000);
    for (int i = 0; i < CLIENTS; i++)
        assert_int_equal(last_byte(&c[i]), 1);

    n.rows_max = 1;
    client_query_send(&c[0], "BEGIN BATCH UPDATE k.t SET v = 1 WHERE a = 1 AND b = 1 IF v = 0; "
                             "UPDATE k.t SET v = 1 WHERE a = 1 AND b = 2 IF v = 0; APPLY BATCH");
    struct answer refused = client_receive(&c[0]);
    assert_true(refused.arrived && refused.e.opcode == OPCODE_ERROR);
    assert_int_equal(load_be32(refused.body.p), 0x2200);
    for (int i = 0; i < CLIENTS; i++)
        client_close(&c[i]);
    world_stop(&w);
}

static void take_answer(struct world *w, struct message *m)
{
    struct neighbour *n = w->remote_ctx;
    n->refused = m->err;
}

/* Has the neighbour ask this node what it was asked itself, under the view of that epoch. */
static err_t ask_back(struct world *w, const struct message *read, uint64_t epoch)
{
    const struct message_read *asked = container_of(read, struct message_read, head);
    struct neighbour *n = w->remote_ctx;
    struct message_read r = {.head = {.from = ENDPOINT_LANE,
                                      .to = topology_shard(&w->node.topology, asked->token),
                                      .verb = VERB_READ,
                                      .needs_reply = true,
                                      .epoch = epoch},
                             .command = asked->command,
                             .token = asked->token,
                             .budget = asked->budget};
    w->answered = take_answer;
    n->refused = ERR_PROTOCOL;
    message_push(&w->queue, &r.head);
    world_pump(w);
    arena_free(&r.arena);
    buf_free(&r.result);
    buf_free(&r.marks);
    return n->refused;
}

/* A SERIAL read begins, and only then the keyspace gets its votes. Who has them refuses whoever
 * does not know of them, and the read finds out what was decided before it answers. */
static void a_read_from_before_the_votes(void **state)
{
    (void)state;
    struct world w;
    struct neighbour n = {.has_rows = true, .reads_slowly = true};
    struct client c, other;
    world_start(&w);
    w.remote = remote;
    w.remote_ctx = &n;
    client_open(&c, &w, 1, 4);
    client_open(&other, &w, 2, 4);
    client_query(&c, "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
                     "'replication_factor': 2}");
    client_query(&c, "CREATE TABLE k.t (a int PRIMARY KEY, v int)");
    world_show_neighbour(&w, true);
    struct view *before = view_ref(w.shards[0].host.coord.view);
    client_query_send(&c, "SELECT v FROM k.t WHERE a = 1 USING CONSISTENCY SERIAL");
    assert_false(client_receive(&c).arrived);
    assert_non_null(n.kept_read);
    assert_int_equal(ask_back(&w, n.kept_read, before->epoch), OK);

    client_query(&other, "CREATE TABLE k." ROUNDS_TABLE " (" ROUNDS_COLUMNS ")");
    w.before = before; /* the replicas are the same */
    world_show_neighbour(&w, true);
    assert_int_equal(ask_back(&w, n.kept_read, before->epoch), ERR_STALE_EPOCH);
    assert_int_equal(ask_back(&w, n.kept_read, w.shards[0].host.coord.view->epoch), OK);
    n.reads_slowly = false;
    n.is_slow = true;
    read_nothing(&w, n.kept_read);
    assert_false(client_receive(&c).arrived);
    assert_non_null(n.kept);
    n.is_slow = false;
    vote(&w, n.kept);
    struct answer a = client_receive(&c);
    assert_true(a.arrived && a.e.opcode == OPCODE_RESULT);
    assert_int_equal(answer_rows(&a), 0);
    client_close(&c);
    client_close(&other);
    view_unref(before);
    world_stop(&w);
}

/* Two more nodes: 2, which is nearer than 3, and comes just before it in the ring. */
static void show_two_neighbours(struct world *w, bool second_leaves)
{
    static const struct token second[] = {{INT64_MAX / 2}}, third[] = {{INT64_MAX / 2 + 1}};
    const struct view *now = control_view(w->machines.control);
    struct member members[3] = {now->members[0], now->members[0], now->members[0]};
    for (uint8_t i = 1; i < 3; i++) {
        members[i].number = i + 1u;
        members[i].host_id = (struct uuid){{9, i}};
        members[i].internode.ip[3] = i + 1u;
        members[i].features = FEATURES_KNOWN;
        members[i].up = true;
    }
    members[1].is_leaving = second_leaves;
    members[2].rack = bytes_str("rack2");
    const struct token *tokens[] = {w->node.own_tokens, second, third};
    uint32_t counts[] = {w->node.own_tokens_count, 1, 1};
    struct view_input in = {.epoch = now->epoch + 1,
                            .schema = now->schema,
                            .self = members[0].host_id,
                            .members = members,
                            .tokens = tokens,
                            .tokens_count = counts,
                            .members_count = 3};
    struct view *v;
    assert_int_equal(view_new(&in, &v, NULL), OK);
    world_show(w, v);
}

static struct message_queue unheard;

static void only_the_farther_one_answers(struct world *w, struct message *m)
{
    if (m->node == 2)
        message_push(&unheard, m);
    else
        remote(w, m);
}

/* The nearest replica hangs, and nobody knows yet that it is down. Each operation waits for it a
 * little before it asks another one; that makes nobody wait longer the next time. */
static void a_replica_that_hangs_costs_little(void **state)
{
    (void)state;
    enum { OPERATIONS = 200, STEP_US = 10 * 1000, STEPS_MAX = 3 };
    struct world w;
    struct neighbour n = {0};
    struct client c;
    char text[80];
    world_start(&w);
    w.remote = only_the_farther_one_answers;
    w.remote_ctx = &n;
    client_open(&c, &w, 1, 4);
    create_schema(&c, 3, "CREATE TABLE k.t (a int PRIMARY KEY, v int)");
    show_two_neighbours(&w, false);
    for (int i = 0; i < OPERATIONS; i++) {
        snprintf(text, sizeof text, "INSERT INTO k.t (a) VALUES (%d) IF NOT EXISTS", i);
        client_query_send(&c, text);
        struct answer a = client_receive(&c);
        for (int steps = 0; !a.arrived; steps++) {
            assert_true(steps < STEPS_MAX);
            world_advance(&w, STEP_US);
            a = client_receive(&c);
        }
        assert_int_equal(a.e.opcode, OPCODE_RESULT);
    }
    assert_non_null(unheard.head);
    w.remote = remote;
    for (struct message *m; (m = message_pop(&unheard));)
        message_reply(&w.queue, m, ERR_TIMED_OUT);
    world_pump(&w);
    client_close(&c);
    world_stop(&w);
}

static uint32_t refusals, leaders;

/* Somebody else is in the way once. Then another node is to lead, which has no time for it. */
static void refuse_once(struct world *w, struct message *m)
{
    struct message_bytes *b = container_of(m, struct message_bytes, head);
    struct ask a;
    if (m->verb == VERB_JUDGE)
        leaders |= 1u << m->node;
    if (m->verb != VERB_PAXOS || refusals == 0) {
        remote(w, m);
        return;
    }
    refusals--;
    assert_int_equal(ask_get(buf_bytes(&b->request), &a), OK);
    ask_put_reply(&b->reply, &(struct round_reply){.refused = true, .bound = a.ballot},
                  bytes_str(""));
    message_reply(&w->queue, m, OK);
}

/* Node 2 is the first replica of a quarter of all keys. Returns who was asked to lead. */
static uint32_t ask_to_lead(bool second_leaves)
{
    enum { OPERATIONS = 200, STEP_US = 10 * 1000, STEPS_MAX = 100 };
    struct world w;
    struct neighbour n = {0};
    struct client c;
    char text[80];
    leaders = 0;
    world_start(&w);
    w.remote = refuse_once;
    w.remote_ctx = &n;
    client_open(&c, &w, 1, 4);
    create_schema(&c, 3, "CREATE TABLE k.t (a int PRIMARY KEY, v int)");
    show_two_neighbours(&w, second_leaves);
    for (int i = 0; i < OPERATIONS; i++) {
        refusals = 2;
        snprintf(text, sizeof text, "INSERT INTO k.t (a) VALUES (%d) IF NOT EXISTS", i);
        client_query_send(&c, text);
        struct answer a = client_receive(&c);
        for (int steps = 0; !a.arrived; steps++) {
            assert_true(steps < STEPS_MAX);
            world_advance(&w, STEP_US);
            a = client_receive(&c);
        }
        assert_int_equal(a.e.opcode, OPCODE_RESULT);
    }
    client_close(&c);
    world_stop(&w);
    return leaders;
}

/* It would be gone with the operation, whose client would hear that nobody knows what became of
 * it. */
static void who_leaves_leads_nothing(void **state)
{
    (void)state;
    assert_int_equal(ask_to_lead(false), 1u << 2);
    assert_int_equal(ask_to_lead(true), 1u << 3);
}

/* Returns true if a write at ONE is answered while only this node has written it. */
static bool is_answered_early(const char *options)
{
    char text[200];
    struct world w;
    struct neighbour n = {.commits_slowly = true};
    struct client c;
    world_start(&w);
    w.remote = remote;
    w.remote_ctx = &n;
    client_open(&c, &w, 1, 4);
    snprintf(text, sizeof text, "CREATE TABLE k.t (a int PRIMARY KEY) WITH %s", options);
    create_schema(&c, 2, text);
    world_show_neighbour(&w, true);
    client_query_send(&c, "INSERT INTO k.t (a) VALUES (1) IF NOT EXISTS");
    bool is_early = client_receive(&c).arrived;
    assert_non_null(n.kept_commit);
    n.commits_slowly = false;
    vote(&w, n.kept_commit);
    world_pump(&w);
    assert_true(is_early || last_byte(&c) == 1);
    client_close(&c);
    world_stop(&w);
    return is_early;
}

static void a_short_grace_period_has_a_majority_write(void **state)
{
    (void)state;
    assert_false(is_answered_early("transactional_mode = 'mixed_reads' AND gc_grace_seconds = 60"));
    assert_true(is_answered_early("transactional_mode = 'mixed_reads'"));
    assert_true(is_answered_early("gc_grace_seconds = 60"));
}

/* The neighbour refuses a proposal, and then shows it among the operations that a later decision
 * builds on. It has missed the update itself. */
static struct superseding {
    struct proposal later;
    err_t write_err;
    int writes;
} superseding;

static void answer_superseding(struct world *w, struct message *m)
{
    struct message_bytes *b = container_of(m, struct message_bytes, head);
    struct proposal *later = &superseding.later;
    struct ask a;
    if (m->verb == VERB_WRITE) {
        superseding.writes++;
        message_reply(&w->queue, m, superseding.write_err);
        return;
    }
    assert_int_equal(m->verb, VERB_PAXOS);
    assert_int_equal(ask_get(buf_bytes(&b->request), &a), OK);
    if (a.what == ROUND_ACCEPT) {
        *later = proposal_behind(&a.proposal);
        later->ballot = (struct ballot){a.proposal.ballot.us + 1, 2};
    }
    struct round_reply r = {.refused = a.what == ROUND_ACCEPT,
                            .bound = ballot_max(a.ballot, later->ballot),
                            .committed = *later};
    ask_put_reply(&b->reply, &r, bytes_str(""));
    message_reply(&w->queue, m, OK);
}

static uint8_t opcode_of_superseded_update(err_t write_err)
{
    struct world w;
    struct client c;
    superseding = (struct superseding){.write_err = write_err};
    world_start(&w);
    w.remote = answer_superseding;
    client_open(&c, &w, 1, 4);
    create_schema(&c, 2, "CREATE TABLE k.t (a int PRIMARY KEY)");
    world_show_neighbour(&w, true);
    client_query_send(&c, "INSERT INTO k.t (a) VALUES (1) IF NOT EXISTS USING CONSISTENCY ALL");
    for (int i = 0; i < 20; i++)
        world_advance(&w, 5000);
    struct answer a = client_receive(&c);
    assert_true(a.arrived);
    assert_int_equal(superseding.writes, 1);
    client_close(&c);
    world_stop(&w);
    return a.e.opcode;
}

static void a_superseded_update_is_written_at_its_level(void **state)
{
    (void)state;
    assert_int_equal(opcode_of_superseded_update(OK), OPCODE_RESULT);
    assert_int_equal(opcode_of_superseded_update(ERR_OVERLOADED), OPCODE_ERROR);
}

/* Replies of a remote voter that are still on their way. */
static struct message_queue in_flight;

/* Sends a statement and lets trips of that length pass until it has succeeded and no reply is on
 * its way. Returns the number of trips. */
static int trips_of(struct world *w, struct client *c, const char *statement, int64_t trip_us)
{
    struct answer a = {0};
    int trips = 0;
    client_query_send(c, statement);
    for (; !a.arrived || in_flight.head; trips++) {
        struct message_queue due = {0};
        for (struct message *m; (m = message_pop(&in_flight));)
            message_push(&due, m);
        world_advance(w, trip_us);
        for (struct message *m; (m = message_pop(&due));)
            message_reply(&w->queue, m, OK);
        world_pump(w);
        if (!a.arrived)
            a = client_receive(c);
    }
    assert_int_equal(a.e.opcode, OPCODE_RESULT);
    return trips;
}

/* Starts a node with the transactional table k.t, whose other replica answers by that function. */
static void start_with_voter(struct world *w, struct client *c, struct neighbour *n,
                             void (*answer)(struct world *, struct message *))
{
    *n = (struct neighbour){.has_rows = true};
    world_start(w);
    w->remote = answer;
    w->remote_ctx = n;
    client_open(c, w, 1, 4);
    create_schema(c, 2,
                  "CREATE TABLE k.t (a int PRIMARY KEY, v int) WITH transactional_mode = 'full'");
    world_advance(w, 1000 * 1000); /* the view of a later migration would have no neighbour */
    world_show_neighbour(w, true);
}

/* A voter one trip away, which other proposers reach sooner than this node does. Their operations
 * are younger, so only a claim of this node keeps them from outbidding it. */
enum { TRIP_US = 80 * 1000 };
static struct contested {
    struct claims claims;
    struct ballot promised;
    bool is_reserved; /* for an older operation, until it has refused one claim */
} contested;

static void answer_contested(struct world *w, struct message *m)
{
    struct message_bytes *b = container_of(m, struct message_bytes, head);
    struct contested *v = &contested;
    struct claim rival = {.who = 2, .since_us = INT64_MAX};
    struct ask a;
    if (m->verb != VERB_PAXOS) {
        remote(w, m);
        return;
    }
    assert_int_equal(ask_get(buf_bytes(&b->request), &a), OK);
    if (a.what != ROUND_PREPARE)
        claims_release(&v->claims, 0, &a.claim);
    bool is_after_promise = a.what == ROUND_ACCEPT || a.what == ROUND_COMMIT;
    if (!is_after_promise && claims_admit(&v->claims, 0, &rival, w->now.mono))
        v->promised = (struct ballot){w->now.wall.us + 1000, 2};
    struct round_reply r = {.promised = v->promised};
    if (a.what == ROUND_PREPARE) {
        r.is_claimed = !claims_admit(&v->claims, 0, &a.claim, w->now.mono) || v->is_reserved;
        r.refused = r.is_claimed || ballot_compare(a.ballot, v->promised) <= 0;
        v->promised = r.refused ? v->promised : a.ballot;
        v->is_reserved &= a.claim.holds_us == 0;
    }
    r.bound = v->promised;
    ask_put_reply(&b->reply, &r, bytes_str(""));
    message_push(&in_flight, m);
}

/* Returns how many trips a SERIAL read takes at that voter. */
static int trips_of_contested_read(bool is_reserved)
{
    struct world w;
    struct neighbour n;
    struct client c;
    contested = (struct contested){.is_reserved = is_reserved};
    start_with_voter(&w, &c, &n, answer_contested);
    int trips = trips_of(&w, &c, "SELECT a FROM k.t WHERE a = 1 USING CONSISTENCY SERIAL", TRIP_US);
    client_close(&c);
    world_stop(&w);
    claims_free(&contested.claims);
    return trips;
}

static void a_refused_read_uses_its_claim(void **state)
{
    (void)state;
    assert_in_range(trips_of_contested_read(false), 1, 20);
    assert_in_range(trips_of_contested_read(true), 1, 20);
}

static int claims_left; /* so many more PREPAREs find an older claim */

static void answer_claimed(struct world *w, struct message *m)
{
    struct message_bytes *b = container_of(m, struct message_bytes, head);
    struct ask a;
    if (m->verb != VERB_PAXOS) {
        remote(w, m);
        return;
    }
    assert_int_equal(ask_get(buf_bytes(&b->request), &a), OK);
    struct round_reply r = {0};
    r.refused = r.is_claimed = a.what == ROUND_PREPARE && claims_left > 0;
    claims_left -= r.refused;
    ask_put_reply(&b->reply, &r, bytes_str(""));
    message_push(&in_flight, m);
}

/* Younger transactions wait while a refused one pauses, so its pauses must fit today's trips. */
static void an_earlier_stall_does_not_lengthen_pauses(void **state)
{
    (void)state;
    enum { STALL_US = 400 * 1000, QUICK_US = 10 * 1000, ATTEMPTS = 5 };
    const char *transaction = "BEGIN TRANSACTION UPDATE k.t SET v = 1 WHERE a = 1; "
                              "UPDATE k.t SET v = 1 WHERE a = 2; COMMIT TRANSACTION";
    struct world w;
    struct neighbour n;
    struct client c;
    start_with_voter(&w, &c, &n, answer_claimed);
    for (int i = 0; i < 10; i++)
        trips_of(&w, &c, transaction, STALL_US);
    claims_left = 2 * ATTEMPTS;
    assert_in_range(trips_of(&w, &c, transaction, QUICK_US), ATTEMPTS, 5 * ATTEMPTS + 4);
    assert_int_equal(claims_left, 0);
    client_close(&c);
    world_stop(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_voter_whose_memory_is_full_is_waited_for),
        cmocka_unit_test(rows_that_are_too_large_together),
        cmocka_unit_test(a_failed_condition_is_told_where_replicas_lack),
        cmocka_unit_test(a_truncated_table_takes_nothing_along),
        cmocka_unit_test(a_read_from_before_the_votes),
        cmocka_unit_test(a_replica_that_hangs_costs_little),
        cmocka_unit_test(a_superseded_update_is_written_at_its_level),
        cmocka_unit_test(who_leaves_leads_nothing),
        cmocka_unit_test(a_refused_read_uses_its_claim),
        cmocka_unit_test(an_earlier_stall_does_not_lengthen_pauses),
        cmocka_unit_test(a_short_grace_period_has_a_majority_write),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
