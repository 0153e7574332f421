// Updates that another node judges: whatever is on its way for how long, none is judged once its
// client may have given it up, and none is given up while it may still be judged.
#include "cql/schema/rounds.h"
#include "server/execute/cas_wire.h"
#include "server/paxos/ask.h"
#include "server/paxos/peer_clock.h"
#include "tests/unit/node/world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

enum { S = 1000 * 1000, CAS_WRITE_UNKNOWN_IN_V4 = 0x1100 };

/* What this node has asked its neighbour, or has answered to it. */
static struct message *asked, *answer;
static struct message *vote; /* that it was asked for */

static void remote(struct world *w, struct message *m)
{
    if (m->verb == VERB_READ) { /* there are no rows */
        message_reply(&w->queue, m, OK);
        return;
    }
    if (m->verb == VERB_PAXOS) {
        assert_null(vote);
        vote = m;
        return;
    }
    assert_int_equal(m->verb, VERB_JUDGE);
    assert_null(asked);
    asked = m;
}

static void answered(struct world *w, struct message *m)
{
    (void)w;
    answer = m;
}

/* The neighbour has a quarter of the ring; or there is none. */
static void show(struct world *w, uint32_t members_count)
{
    static const struct token theirs[] = {{INT64_MAX / 2}};
    const struct view *now = control_view(w->machines.control);
    struct member members[2] = {now->members[0],
                                {.number = 2,
                                 .host_id = {{9, 9}},
                                 .dc = now->members[0].dc,
                                 .rack = bytes_str("rack2"),
                                 .internode = {.ip = {127, 0, 0, 2}, .ip_bytes = 4, .port = 7000},
                                 .up = true}};
    const struct token *tokens[] = {w->node.own_tokens, theirs};
    uint32_t counts[] = {w->node.own_tokens_count, 1};
    struct view_input in = {.epoch = now->epoch + 3 - members_count,
                            .schema = now->schema,
                            .self = members[0].host_id,
                            .members = members,
                            .tokens = tokens,
                            .tokens_count = counts,
                            .members_count = members_count};
    struct view *v;
    assert_int_equal(view_new(&in, &v, NULL), OK);
    world_show(w, v);
}

static void begin(struct world *w, struct client *c)
{
    asked = answer = vote = NULL;
    world_start(w);
    w->remote = remote;
    w->answered = answered;
    client_open(c, w, 1, 4);
    client_query(c, "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
                    "'replication_factor': 1}");
    client_query(c, "CREATE TABLE k.t (a int PRIMARY KEY, b int)");
    show(w, 2);
}

static void end(struct world *w, struct client *c)
{
    world_advance(w, 10 * S);
    client_close(c);
    world_pump(w);
    world_stop(w);
}

static struct buf *reply_of(struct message *m)
{
    return &container_of(m, struct message_bytes, head)->reply;
}

/* Asks for an update of a row that the neighbour alone has. */
static void update(struct world *w, struct client *c)
{
    char text[80];
    for (int i = 0; asked == NULL; i++) {
        assert_in_range(i, 0, 100);
        snprintf(text, sizeof text, "UPDATE k.t SET b = 1 WHERE a = %d IF b = null", i);
        client_query_send(c, text);
        bool is_over = client_receive(c).arrived;
        assert_true(is_over == (asked == NULL));
    }
    /* It does not know the neighbour's clock: which answers with that, and is asked again. */
    struct message *first = asked;
    asked = NULL;
    peer_clock_put(reply_of(first), w->now);
    message_reply(&w->queue, first, OK);
    world_pump(w);
    assert_non_null(asked);
}

/* Gives this node a request, and returns how much it answers. */
static size_t judge(struct world *w, struct bytes request)
{
    struct message_bytes m = {.head = {.from = ENDPOINT_LANE,
                                       .to = ENDPOINT_TOKEN,
                                       .verb = VERB_JUDGE,
                                       .needs_reply = true,
                                       .deadline = {w->now.mono.us + 2 * S}}};
    m.head.to = topology_shard(&w->node.topology, (struct token){(int64_t)load_be64(request.p)});
    buf_put_bytes(&m.request, request);
    answer = NULL;
    message_push(&w->queue, &m.head);
    world_pump(w);
    assert_ptr_equal(answer, &m.head);
    assert_int_equal(m.head.err, OK);
    size_t n = m.reply.n;
    buf_free(&m.request);
    buf_free(&m.reply);
    return n;
}

static uint32_t updated(struct client *c)
{
    struct answer a = client_query(c, "SELECT a FROM k.t WHERE b = 1 ALLOW FILTERING");
    return answer_rows(&a);
}

/* The neighbour's part is played by the same node, once it has the whole ring. */
static void check_what_comes(int64_t late_us, bool is_judged)
{
    struct world w;
    struct client c, other;
    begin(&w, &c);
    update(&w, &c);
    struct buf request = {0};
    buf_put_bytes(&request, buf_bytes(&container_of(asked, struct message_bytes, head)->request));
    show(&w, 1);
    client_open(&other, &w, 2, 4);
    uint32_t before = updated(&other);
    world_advance(&w, late_us);
    size_t n = judge(&w, buf_bytes(&request));
    assert_int_equal(n > PEER_CLOCK_BYTES, is_judged);
    assert_int_equal(updated(&other), before + is_judged);
    message_reply(&w.queue, asked, ERR_TIMED_OUT);
    buf_free(&request);
    client_close(&other);
    end(&w, &c);
}

static void what_was_held_up_is_not_judged(void **state)
{
    (void)state;
    check_what_comes(1 * S, true);
    check_what_comes(30 * S, false);
}

static void check_unknown_after(err_t err, bool drains)
{
    struct world w;
    struct client c;
    begin(&w, &c);
    update(&w, &c);
    int64_t left_us = asked->deadline.us - w.now.mono.us;
    message_reply(&w.queue, asked, err);
    world_pump(&w);
    for (uint16_t i = 0; drains && i < WORLD_SHARDS; i++)
        shard_drain_parts(&w.shards[i]);
    world_advance(&w, left_us - 1000);
    assert_false(client_receive(&c).arrived);
    world_advance(&w, 2000);
    struct answer a = client_receive(&c);
    assert_true(a.arrived);
    assert_int_equal(a.e.opcode, OPCODE_ERROR);
    assert_int_equal(load_be32(a.body.p), CAS_WRITE_UNKNOWN_IN_V4);
    end(&w, &c);
}

static void nobody_gives_up_what_may_be_judged(void **state)
{
    (void)state;
    check_unknown_after(ERR_LOST, false);
    check_unknown_after(ERR_LOST, true);
    check_unknown_after(ERR_INVALID, false); /* the lane's word for an answer that was too long */
}

/* Sends a SERIAL read to the neighbour, who is slow: it is led here, too. */
static void race(struct world *w, struct client *c)
{
    char text[80];
    begin(w, c);
    show(w, 1);
    client_query(c, "CREATE TABLE k." ROUNDS_TABLE " (" ROUNDS_COLUMNS ")");
    show(w, 2);
    for (int i = 0; asked == NULL; i++) {
        assert_in_range(i, 0, 100);
        snprintf(text, sizeof text, "SELECT b FROM k.t WHERE a = %d USING CONSISTENCY SERIAL", i);
        client_query_send(c, text);
        assert_true(client_receive(c).arrived == (asked == NULL));
    }
    world_advance(w, S);
    assert_non_null(vote);
    assert_false(client_receive(c).arrived);
}

static void leader_answers(struct world *w)
{
    peer_clock_put(reply_of(asked), w->now);
    assert_true(cas_put_outcome(reply_of(asked), &(struct message_cas){.version = 4}, OK));
    message_reply(&w->queue, asked, OK);
    world_pump(w);
}

static void voter_answers(struct world *w)
{
    ask_put_reply(reply_of(vote), &(struct round_reply){0}, bytes_str(""));
    message_reply(&w->queue, vote, OK);
    world_pump(w);
}

static void leader_is_lost(struct world *w)
{
    message_reply(&w->queue, asked, ERR_LOST);
    world_pump(w);
}

static void the_first_answer_to_a_read_counts(void **state)
{
    (void)state;
    static const struct {
        void (*first)(struct world *), (*second)(struct world *);
        bool first_answers;
    } cases[] = {{leader_answers, voter_answers, true},
                 {voter_answers, leader_answers, true},
                 {leader_is_lost, voter_answers, false}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct world w;
        struct client c;
        race(&w, &c);
        cases[i].first(&w);
        struct answer first = client_receive(&c);
        cases[i].second(&w);
        struct answer second = client_receive(&c);
        assert_int_equal(first.arrived, cases[i].first_answers);
        assert_int_equal(second.arrived, !cases[i].first_answers);
        assert_int_equal((first.arrived ? first : second).e.opcode, OPCODE_RESULT);
        end(&w, &c);
    }
}

/* The shard that leads it has no table of rounds, but the session has one when it is told so. */
static void an_update_from_before_the_table_of_rounds_is_sent_again(void **state)
{
    (void)state;
    struct world w;
    struct client c, other;
    begin(&w, &c);
    update(&w, &c);
    uint16_t leader = asked->from;
    assert_int_not_equal(leader, 1); /* the session's shard */
    struct view *old = view_ref((struct view *)w.shards[leader].host.coord.view);
    show(&w, 1);
    client_open(&other, &w, 0, 4);
    client_query(&other, "CREATE TABLE k." ROUNDS_TABLE " (" ROUNDS_COLUMNS ")");
    client_close(&other);
    show(&w, 2);
    world_show_to(&w, leader, old);
    view_unref(old);
    message_reply(&w.queue, asked, ERR_OVERLOADED); /* so this node leads it */
    assert_false(client_receive(&c).arrived);
    show(&w, 2);
    world_pump(&w);
    assert_non_null(vote);
    message_reply(&w.queue, vote, ERR_LOST);
    vote = NULL;
    world_advance(&w, 10 * S);
    end(&w, &c);
}

static void an_update_that_needs_votes_is_refused_without_their_table(void **state)
{
    (void)state;
    struct world w;
    struct client c;
    begin(&w, &c);
    update(&w, &c);
    message_reply(&w.queue, asked, ERR_OVERLOADED); /* so this node leads it */
    struct answer a = client_receive(&c);
    assert_true(a.arrived);
    assert_int_equal(load_be32(a.body.p), err_protocol_code(ERR_OVERLOADED));
    assert_int_equal(client_query_error(&c,
                                        "INSERT INTO system_traces.sessions (session_id) VALUES "
                                        "(now()) IF NOT EXISTS",
                                        NULL, 0),
                     err_protocol_code(ERR_INVALID));
    assert_null(vote);
    end(&w, &c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_was_held_up_is_not_judged),
        cmocka_unit_test(nobody_gives_up_what_may_be_judged),
        cmocka_unit_test(the_first_answer_to_a_read_counts),
        cmocka_unit_test(an_update_from_before_the_table_of_rounds_is_sent_again),
        cmocka_unit_test(an_update_that_needs_votes_is_refused_without_their_table),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
