// Offers on one real node, whose neighbours in two other datacenters are played by the test: what
// it offers as a proposer, and what it does with offers as a deputy.
#include "server/paxos/offer_wire.h"
#include "server/paxos/offers.h"
#include "tests/unit/node/world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

enum { S = 1000 * 1000, FAR_MAX = 4, CAS_WRITE_UNKNOWN_IN_V4 = 0x1100 };

static struct world w;
static struct client c;
/* Offers, which wait for the test; and how many questions have gone to distant voters. */
static struct message_queue offers;
static uint32_t prepares;
static bool voters_are_silent;
static struct buf far_rows;
static struct message *answer;

static struct message_bytes *bytes_of_message(struct message *m)
{
    return container_of(m, struct message_bytes, head);
}

static struct offer offer_of(struct message *m)
{
    struct offer o;
    struct mono_us limit;
    assert_int_equal(offer_get(buf_bytes(&bytes_of_message(m)->request), w.now, &o, &limit), OK);
    return o;
}

static void report(struct message *m, uint32_t accepted)
{
    offer_put_report(&bytes_of_message(m)->reply, &(struct deputy){.accepted = accepted}, w.now);
    message_reply(&w.queue, m, OK);
}

/* The distant voters have far_rows, and say yes to all. */
static void remote(struct world *world, struct message *m)
{
    struct ask a;
    if (m->verb == VERB_OFFER && offer_of(m).count) {
        message_push(&offers, m);
    } else if (m->verb == VERB_OFFER) {
        report(m, 0);
    } else if (m->verb != VERB_PAXOS || voters_are_silent) {
        message_reply(&world->queue, m, ERR_TIMED_OUT);
    } else if (ask_get(buf_bytes(&bytes_of_message(m)->request), &a) != OK) {
        message_reply(&world->queue, m, ERR_CORRUPT);
    } else {
        prepares += a.what == ROUND_PREPARE;
        ask_put_reply(&bytes_of_message(m)->reply, &(struct round_reply){0},
                      a.command.n ? buf_bytes(&far_rows) : BYTES_NULL);
        message_reply(&world->queue, m, OK);
    }
}

static void answered(struct world *world, struct message *m)
{
    (void)world;
    answer = m;
}

/* Members 2, 4 are in the datacenter b, and 3, 5 in c. */
static void show(uint32_t far_count)
{
    const struct view *now = control_view(w.machines.control);
    struct member members[1 + FAR_MAX] = {now->members[0]};
    struct token theirs[1 + FAR_MAX];
    const struct token *tokens[1 + FAR_MAX] = {w.node.own_tokens};
    uint32_t counts[1 + FAR_MAX] = {w.node.own_tokens_count};
    for (uint8_t i = 1; i <= far_count; i++) {
        members[i] = (struct member){.number = i + 1u,
                                     .host_id = {{9, i}},
                                     .dc = bytes_str(i % 2 ? "b" : "c"),
                                     .rack = bytes_str("rack"),
                                     .internode = members[0].internode,
                                     .up = true};
        members[i].internode.ip[3] = i + 1u;
        theirs[i].value = i;
        tokens[i] = &theirs[i];
        counts[i] = 1;
    }
    struct view_input in = {.epoch = now->epoch + 1,
                            .schema = now->schema,
                            .self = members[0].host_id,
                            .members = members,
                            .tokens = tokens,
                            .tokens_count = counts,
                            .members_count = 1 + far_count};
    struct view *v;
    assert_int_equal(view_new(&in, &v, NULL), OK);
    world_show(&w, v);
}

/* All members are replicas. The first update only learns the clocks of the deputies. */
static void begin(uint32_t far_count)
{
    world_start(&w);
    w.remote = remote;
    w.answered = answered;
    voters_are_silent = false;
    client_open(&c, &w, 1, 4);
    char text[128];
    snprintf(text, sizeof text,
             "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
             "'replication_factor': %u}",
             1 + far_count);
    client_query(&c, text);
    client_query(&c, "CREATE TABLE k.t (a int, b int, v int, t text, PRIMARY KEY (a, b))");
    show(far_count);
    client_query(&c, "INSERT INTO k.t (a, b) VALUES (1, 0) IF NOT EXISTS");
    assert_null(offers.head);
    show(far_count); /* the first votes have made control publish its own view */
    prepares = 0;
}

static void lose_offers(void)
{
    for (struct message *m; (m = message_pop(&offers));)
        message_reply(&w.queue, m, ERR_LOST);
    world_pump(&w);
}

static void end(void)
{
    lose_offers();
    world_advance(&w, 10 * S);
    client_close(&c);
    world_stop(&w);
}

/* Returns true if the update is offered. */
static bool send(const char *text)
{
    client_query_send(&c, text);
    world_pump(&w);
    return offers.head != NULL;
}

#define INSERT "INSERT INTO k.t (a, b) VALUES (1, 1) IF NOT EXISTS"

/* --- The proposer ----------------------------------------------------------------------------- */

static void each_deputy_completes_a_majority(void **state)
{
    (void)state;
    for (uint8_t each = 1; each <= 2; each++) {
        begin(2u * each);
        assert_true(send(INSERT));
        struct message *first = message_pop(&offers);
        struct offer o = offer_of(first);
        assert_int_equal(o.count, each);
        assert_int_equal(o.needed, each);
        assert_int_equal(offer_of(offers.head).voters[0] % 2, !(o.voters[0] % 2));
        assert_false(client_receive(&c).arrived);
        report(first, 3);
        assert_int_equal(client_receive(&c).e.opcode, OPCODE_RESULT);
        assert_int_equal(prepares, 0);
        end();
    }
}

/* A voter that restarts between its promise and the ACCEPT writes the base again. */
static void the_base_of_an_offer_is_not_called_recent(void **state)
{
    (void)state;
    struct ask accept;
    begin(2);
    assert_true(send(INSERT));
    assert_int_equal(ask_get(offer_of(offers.head).accept, &accept), OK);
    assert_true(accept.base.mutation.n > 0);
    assert_false(accept.is_recent);
    end();
}

static void a_failed_offer_is_followed_by_a_round(void **state)
{
    (void)state;
    begin(2);
    assert_true(send(INSERT));
    report(message_pop(&offers), 0);
    report(message_pop(&offers), 0);
    assert_int_equal(client_receive(&c).e.opcode, OPCODE_RESULT);
    assert_int_equal(prepares, 2);
    end();
}

static void silent_deputies_delay_one_update_only(void **state)
{
    (void)state;
    begin(2);
    assert_true(send(INSERT));
    world_advance(&w, S / 10);
    assert_true(client_receive(&c).arrived);
    client_query(&c, "INSERT INTO k.t (a, b) VALUES (1, 2) IF NOT EXISTS");
    end();
}

static void what_would_be_unsafe_is_not_offered(void **state)
{
    (void)state;
    begin(2);
    assert_false(send("UPDATE k.t SET v = 1 WHERE a = 1 AND b = 1 IF v = 1")); /* it fails */
    assert_true(client_receive(&c).arrived);
    client_query(&c, "INSERT INTO k.t (a, b, v) VALUES (1, 5, 1) USING TTL 2");
    assert_false(send("UPDATE k.t SET v = 2 WHERE a = 1 AND b = 5 IF v = 1")); /* it expires */
    end();
}

static void accept_offers(void)
{
    for (struct message *m; (m = message_pop(&offers)); world_pump(&w))
        report(m, 1);
}

/* Two updates fail on the near rows, which are outdated. On those of a majority the first one fills
 * the round, so the second is not evaluated again in it. */
static void a_verdict_on_near_rows_reaches_no_client(void **state)
{
    (void)state;
    struct buf rows = {0}, large = {0};
    begin(2);
    client_query(&c, "INSERT INTO k.t (a, b) VALUES (1, 9) USING TIMESTAMP 1");
    assert_true(send("UPDATE k.t SET v = 1 WHERE a = 1 AND b = 9 IF EXISTS"));
    buf_put_bytes(&rows, offer_of(offers.head).basis.rows);
    end();

    begin(2);
    assert_true(send(INSERT)); /* the others wait for it, and then go together */
    buf_printf(&large, "UPDATE k.t SET t = '%*s' WHERE a = 1 AND b = 9 IF EXISTS%c", 70000, "", 0);
    send((const char *)large.p);
    send("UPDATE k.t SET v = 2 WHERE a = 1 AND b = 9 IF EXISTS");
    far_rows = rows;
    accept_offers();
    for (int i = 0; i < 3; i++) {
        struct answer a = client_receive(&c);
        assert_true(a.arrived && a.e.opcode == OPCODE_RESULT);
        assert_int_equal(a.body.p[a.body.n - 1], true);
    }
    buf_free(&far_rows);
    buf_free(&large);
    end();
}

static void a_node_that_drains_waits_for_the_limit(void **state)
{
    (void)state;
    begin(2);
    assert_true(send(INSERT));
    voters_are_silent = true;
    lose_offers();
    for (uint16_t i = 0; i < WORLD_SHARDS; i++)
        shard_drain_parts(&w.shards[i]);
    world_advance(&w, OFFER_US_MAX - 1000);
    assert_false(client_receive(&c).arrived);
    world_advance(&w, 2000);
    struct answer a = client_receive(&c);
    assert_true(a.arrived);
    assert_int_equal(load_be32(a.body.p), CAS_WRITE_UNKNOWN_IN_V4);
    end();
}

/* --- The deputy ------------------------------------------------------------------------------- */

/* Gives this node a request. Returns the voters that have accepted, or -1 for an error. */
static int64_t serve(struct bytes request, struct token token)
{
    struct offer_report r;
    struct message_bytes m = {.head = {.from = ENDPOINT_LANE,
                                       .to = topology_shard(&w.node.topology, token),
                                       .verb = VERB_OFFER,
                                       .needs_reply = true,
                                       .deadline = {w.now.mono.us + 2 * S},
                                       .epoch = w.shards[0].host.coord.view->epoch}};
    buf_put_bytes(&m.request, request);
    answer = NULL;
    message_push(&w.queue, &m.head);
    world_pump(&w);
    assert_ptr_equal(answer, &m.head);
    bool is_told = m.head.err == OK && offer_get_report(buf_bytes(&m.reply), &r) == OK;
    buf_free(&m.request);
    buf_free(&m.reply);
    return is_told ? (int64_t)r.accepted : -1;
}

static void any_bytes_get_an_answer(void **state)
{
    (void)state;
    struct buf request = {0};
    begin(2);
    assert_true(send(INSERT));
    buf_put_bytes(&request, buf_bytes(&bytes_of_message(offers.head)->request));
    struct token token = offer_of(offers.head).token;
    assert_true(serve(buf_bytes(&request), token) >= 0);
    for (size_t i = 0; i < request.n; i++) {
        serve(bytes_of(request.p, i), token);
        for (uint8_t flip = 1; flip; flip <<= 1) {
            request.p[i] ^= flip;
            serve(buf_bytes(&request), token);
            request.p[i] ^= flip;
        }
    }
    buf_free(&request);
    end();
}

static const struct mono_us limit = {100}, in_time = {99};

static struct deputy two_of_three(void)
{
    return (struct deputy){
        .basis = {{7, 1}, bytes_str("rows"), 50}, .voters = 7, .needed = 2, .limit = limit};
}

static void it_counts_only_voters_that_agree(void **state)
{
    (void)state;
    const struct round_reply agrees = {.committed.ballot = {7, 1}, .earliest_us = 50};
    struct round_reply others[] = {agrees, agrees, agrees, agrees, agrees, agrees};
    others[0].refused = true;
    others[1].accepted.ballot = (struct ballot){8, 1};
    others[2].committed.ballot = (struct ballot){7, PROPOSER_NOBODY};
    others[3].earliest_us = 51;
    others[4].receipts = bytes_str("r");
    for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
        struct deputy d = two_of_three();
        struct bytes rows = d.basis.rows;
        assert_int_equal(deputy_take_promise(&d, 0, &agrees, rows, in_time), 0);
        assert_int_equal(
            deputy_take_promise(&d, 1, &others[i], i == 5 ? bytes_str("row") : rows, in_time), 0);
        assert_int_equal(deputy_take_promise(&d, 2, &agrees, rows, in_time), 5);
        deputy_take_acceptance(&d, 0, &agrees);
        assert_false(deputy_can_report(&d));
        deputy_take_acceptance(&d, 2, &agrees);
        assert_true(deputy_can_report(&d));
        assert_int_equal(d.accepted, 5);
    }
}

static void the_limit_holds_for_the_last_promise(void **state)
{
    (void)state;
    const struct round_reply agrees = {.committed.ballot = {7, 1}};
    struct deputy d = two_of_three();
    assert_int_equal(deputy_take_promise(&d, 0, &agrees, d.basis.rows, in_time), 0);
    assert_int_equal(deputy_take_promise(&d, 1, &agrees, d.basis.rows, limit), 0);
    assert_true(deputy_can_report(&d));
    assert_int_equal(deputy_take_promise(&d, 2, &agrees, d.basis.rows, limit), 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_deputy_completes_a_majority),
        cmocka_unit_test(the_base_of_an_offer_is_not_called_recent),
        cmocka_unit_test(a_failed_offer_is_followed_by_a_round),
        cmocka_unit_test(silent_deputies_delay_one_update_only),
        cmocka_unit_test(what_would_be_unsafe_is_not_offered),
        cmocka_unit_test(a_verdict_on_near_rows_reaches_no_client),
        cmocka_unit_test(a_node_that_drains_waits_for_the_limit),
        cmocka_unit_test(any_bytes_get_an_answer),
        cmocka_unit_test(it_counts_only_voters_that_agree),
        cmocka_unit_test(the_limit_holds_for_the_last_promise),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
