// What a shard has promised, as proposers see it: also after its power was lost.
#include "cql/schema/rounds.h"
#include "cql/types/value.h"
#include "server/execute/seal.h"
#include "server/paxos/ask.h"
#include "server/paxos/cells.h"
#include "server/paxos/seals.h"
#include "storage/kv/kv.h"
#include "tests/unit/node/world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

static const uint8_t key[] = {0, 0, 0, 1};
static uint8_t other_key[4]; // of another partition of the same shard
static const int64_t second_us = 1000 * 1000;
static struct message_bytes question;
static struct message *reply;

static void answered(struct world *w, struct message *m)
{
    (void)w;
    reply = m;
}

// Sends the question in m. Its table and token are filled in here.
static bool is_answered_in(struct world *w, struct message_bytes *m, struct ask a)
{
    const struct view *v = control_view(w->machines.control);
    const struct table *t = schema_table(v->schema, bytes_str("k"), bytes_str("t"));
    a.token = token_of_key(a.key);
    a.table_id = t->id;
    a.incarnation = t->incarnation;
    a.proposal.ballot = a.ballot;
    buf_free(&m->request);
    buf_free(&m->reply);
    m->head = (struct message){.from = ENDPOINT_LANE,
                               .to = topology_shard(&w->node.topology, a.token),
                               .verb = VERB_PAXOS,
                               .needs_reply = true,
                               .deadline = MONO_NEVER,
                               .epoch = v->epoch};
    ask_put(&m->request, &a);
    reply = NULL;
    message_push(&w->queue, &m->head);
    world_pump(w);
    return reply != NULL;
}

static bool is_answered(struct world *w, enum round_ask what, struct bytes k, struct ballot ballot)
{
    return is_answered_in(w, &question,
                          (struct ask){.what = (uint8_t)what, .key = k, .ballot = ballot});
}

static struct round_reply reply_in(const struct message_bytes *m)
{
    struct round_reply r = {0};
    struct bytes rows;
    assert_int_equal(ask_get_reply(buf_bytes(&m->reply), &r, &rows), OK);
    return r;
}

static err_t send(struct world *w, enum round_ask what, struct bytes k, struct ballot ballot)
{
    assert_true(is_answered(w, what, k, ballot));
    assert_ptr_equal(reply, &question.head);
    return reply->err;
}

static struct round_reply ask(struct world *w, enum round_ask what, struct bytes k,
                              struct ballot ballot)
{
    assert_int_equal(send(w, what, k, ballot), OK);
    return reply_in(&question);
}

static void begin(struct world *w)
{
    struct client c;
    world_start(w);
    w->answered = answered;
    client_open(&c, w, 1, 4);
    client_query(&c, "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
                     "'replication_factor': 1}");
    client_query(&c, "CREATE TABLE k." ROUNDS_TABLE " (" ROUNDS_COLUMNS ")");
    client_query(&c, "CREATE TABLE k.t (a int PRIMARY KEY, v int)");
    client_close(&c);
    uint16_t shard = topology_shard(&w->node.topology, token_of_key(bytes_of(key, 4)));
    do
        other_key[3]++;
    while (other_key[3] == 1 ||
           topology_shard(&w->node.topology, token_of_key(bytes_of(other_key, 4))) != shard);
}

static void end(struct world *w)
{
    buf_free(&question.request);
    buf_free(&question.reply);
    question = (struct message_bytes){0};
    world_stop(w);
}

static void lose_power(struct world *w, uint64_t seed)
{
    world_power_loss(w, seed);
    w->answered = answered;
}

static struct ballot in(const struct world *w, int64_t us)
{
    return (struct ballot){w->now.wall.us + us, 7};
}

// They are in memory: none is written by itself. Yet no older ballot passes them afterwards, and
// who reads hears that something may be open.
static void promises_outlast_power(void **state)
{
    (void)state;
    struct world w;
    begin(&w);
    struct ballot older = in(&w, 500), promised = in(&w, 1000);
    struct bytes k = bytes_of(key, 4), other = bytes_of(other_key, 4);
    assert_false(ask(&w, ROUND_PREPARE, k, promised).refused);
    assert_true(ask(&w, ROUND_PREPARE, k, older).refused);
    assert_true(ask(&w, ROUND_ACCEPT, k, older).refused);
    assert_false(ask(&w, ROUND_PREPARE, other, older).refused); // that is another partition
    for (uint64_t seed = 0; seed < 3; seed++) {
        lose_power(&w, seed);
        assert_true(ask(&w, ROUND_ACCEPT, k, promised).refused);
        assert_true(ask(&w, ROUND_PREPARE, k, promised).refused);
        assert_true(ballot_compare(ask(&w, ROUND_LOOK, k, promised).promised, promised) >= 0);
    }
    // Who follows the bound gets on.
    struct ballot next = {ask(&w, ROUND_PREPARE, k, promised).bound.us + 1, 7};
    assert_true(next.us < promised.us + 10 * second_us);
    assert_false(ask(&w, ROUND_PREPARE, k, next).refused);
    assert_false(ask(&w, ROUND_ACCEPT, k, next).refused);
    ask(&w, ROUND_COMMIT, k, next);
    struct round_reply r = ask(&w, ROUND_LOOK, k, next);
    assert_int_equal(ballot_compare(r.committed.ballot, next), 0);
    assert_true(ballot_compare(r.promised, next) <= 0); // nothing is open
    end(&w);
}

// The first promise waits until a ceiling is durable; those below it wait for nothing.
static void promises_wait_for_a_ceiling(void **state)
{
    (void)state;
    struct world w;
    struct bytes k = bytes_of(key, 4), other = bytes_of(other_key, 4);
    begin(&w);
    w.log_stuck = true;
    assert_false(is_answered(&w, ROUND_PREPARE, k, in(&w, 1000)));
    lose_power(&w, 1);
    assert_false(ask(&w, ROUND_PREPARE, k, in(&w, 500)).refused); // nobody has heard of that one
    w.log_stuck = true;
    assert_false(ask(&w, ROUND_PREPARE, k, in(&w, 1000)).refused);
    assert_false(ask(&w, ROUND_PREPARE, other, in(&w, 1000)).refused);
    assert_false(is_answered(&w, ROUND_ACCEPT, k, in(&w, 1000)));
    lose_power(&w, 1);
    end(&w);
}

// A read has all older ballots refused, of any partition. It relies on that: so it hears of it when
// that is durable.
static void refusals_outlast_power(void **state)
{
    (void)state;
    struct world w;
    struct bytes k = bytes_of(key, 4), other = bytes_of(other_key, 4);
    begin(&w);
    struct ballot older = in(&w, 500), refused = in(&w, 1000), ahead = in(&w, 1800 * second_us);
    assert_false(ask(&w, ROUND_PREPARE, other, older).refused);
    struct round_reply r = ask(&w, ROUND_LOOK, k, refused);
    assert_true(ballot_compare(r.bound, refused) >= 0);
    assert_true(ballot_is_none(r.promised)); // nothing is open
    assert_true(ask(&w, ROUND_ACCEPT, other, older).refused);
    assert_true(ask(&w, ROUND_PREPARE, k, older).refused);
    // No ballot would pass one that is of a wrong clock.
    assert_true(ballot_compare(ask(&w, ROUND_LOOK, k, ahead).bound, ahead) < 0);
    for (uint64_t seed = 0; seed < 3; seed++) {
        lose_power(&w, seed);
        assert_true(ask(&w, ROUND_ACCEPT, other, older).refused);
        assert_true(ask(&w, ROUND_PREPARE, k, refused).refused);
    }
    w.log_stuck = true;
    assert_false(is_answered(&w, ROUND_LOOK, k, in(&w, 9 * second_us)));
    lose_power(&w, 1);
    end(&w);
}

// Repair brings a cell of another replica, and no questions with it. This frees the value.
static void repair_cell(struct world *w, struct bytes k, const char *column, int64_t us,
                        struct buf value)
{
    const struct schema *s = control_view(w->machines.control)->schema;
    const struct table *t = rounds_of(s, bytes_str("k"));
    const struct table *of = schema_table(s, bytes_str("k"), bytes_str("t"));
    const struct column *table_id = table_ck(t, 0);
    struct buf ck = {0}, body = {0}, mutation = {0};
    struct row_builder b;
    uint64_t seq;
    type_key_encode(table_id->type, bytes_of(of->id.b, sizeof of->id.b), table_id->desc, &ck);
    row_begin(&b, &body, us, LIVENESS_NONE, DELETION_NONE);
    row_put_cell(&b, &(struct cell){.column_id = table_column(t, bytes_str(column))->id,
                                    .timestamp = us,
                                    .local_deletion_s = LOCAL_DELETION_NEVER,
                                    .value = buf_bytes(&value)});
    mutation_begin(&mutation, t, w->now.wall, k);
    op_put_row(&mutation, buf_bytes(&ck), buf_bytes(&body));
    struct store *store = w->shards[topology_shard(&w->node.topology, token_of_key(k))].store;
    assert_int_equal(store_write(store, buf_bytes(&mutation), true, &seq), OK);
    buf_free(&value);
    buf_free(&ck);
    buf_free(&body);
    buf_free(&mutation);
}

static void repair(struct world *w, struct bytes k, struct ballot decided)
{
    struct buf value = {0};
    proposal_encode(&value, &(struct proposal){.ballot = decided});
    repair_cell(w, k, "committed", decided.us, value);
}

// Every order of a vote and a decision, with ballots that differ only in their proposer.
static void a_decision_clears_only_votes_up_to_its_ballot(void **state)
{
    (void)state;
    struct world w;
    struct bytes k = bytes_of(key, 4);
    begin(&w);
    for (int i = 0; i < 6; i++) {
        struct ballot decided = in(&w, second_us),
                      vote = {decided.us, decided.proposer - 1 + i % 3};
        if (i >= 3)
            ask(&w, ROUND_COMMIT, k, decided);
        bool is_refused = ask(&w, ROUND_ACCEPT, k, vote).refused;
        assert_int_equal(is_refused, i == 3 || i == 4);
        ask(&w, ROUND_COMMIT, k, decided);
        lose_power(&w, (uint64_t)i);
        struct round_reply r = ask(&w, ROUND_LOOK, k, (struct ballot){0});
        assert_int_equal(ballot_compare(r.committed.ballot, decided), 0);
        assert_int_equal(ballot_compare(r.accepted.ballot, i % 3 == 2 ? vote : (struct ballot){0}),
                         0);
        world_advance(&w, 20 * second_us);
    }
    end(&w);
}

// A voter whose vote is cleared without the decision cannot tell what it has accepted.
static void a_cleared_vote_needs_its_decision(void **state)
{
    (void)state;
    struct world w;
    struct arena a = {0};
    struct buf value = {0};
    struct bytes k = bytes_of(key, 4);
    begin(&w);
    struct ballot vote = in(&w, 1000);
    assert_false(ask(&w, ROUND_ACCEPT, k, vote).refused);
    buf_put_bytes(&value, cells_cleared(vote, &a));
    repair_cell(&w, k, "accepted", vote.us, value);
    assert_int_equal(send(&w, ROUND_PREPARE, k, in(&w, 2000)), ERR_CORRUPT);
    repair(&w, k, vote);
    assert_false(ask(&w, ROUND_PREPARE, k, in(&w, 2000)).refused);
    arena_free(&a);
    end(&w);
}

// Who is told a bound relies on it. An ACCEPT looks only at what is recalled.
static void a_bound_that_repair_brought(void **state)
{
    (void)state;
    struct world w;
    struct bytes k = bytes_of(key, 4);
    begin(&w);
    struct ballot promised = in(&w, 500), decided = in(&w, 1000);
    assert_false(ask(&w, ROUND_PREPARE, k, promised).refused);
    repair(&w, k, decided);
    struct round_reply r = ask(&w, ROUND_LOOK, k, (struct ballot){0});
    assert_int_equal(ballot_compare(r.bound, decided), 0);
    assert_true(ask(&w, ROUND_ACCEPT, k, in(&w, 700)).refused);
    end(&w);
}

// One that is ahead of the clock is written down: it would hold up all other partitions after the
// next start.
static void promises_ahead_of_the_clock(void **state)
{
    (void)state;
    struct world w;
    begin(&w);
    struct ballot ahead = in(&w, 1800 * second_us), usual = in(&w, 1000);
    assert_false(ask(&w, ROUND_PREPARE, bytes_of(key, 4), ahead).refused);
    lose_power(&w, 1);
    assert_true(ask(&w, ROUND_PREPARE, bytes_of(key, 4), ahead).refused);
    assert_false(ask(&w, ROUND_PREPARE, bytes_of(other_key, 4), usual).refused);
    end(&w);
}

// A shard that comes back without its file knows neither promises nor ceiling.
static void promises_outlast_the_file(void **state)
{
    (void)state;
    struct world w;
    char directory[96];
    struct fail fail = {0};
    struct bytes k = bytes_of(key, 4);
    begin(&w);
    uint16_t shard = topology_shard(&w.node.topology, token_of_key(k));
    assert_int_not_equal(shard, 0); // that one knows the schema
    assert_false(ask(&w, ROUND_PREPARE, k, in(&w, 1000)).refused);
    world_advance(&w, 30 * second_us);
    struct ballot promised = in(&w, 2 * second_us), later = in(&w, 20 * second_us);
    snprintf(directory, sizeof directory, "%s/%u", w.directory, shard);
    assert_int_equal(kv_set_aside(directory, wall_s(w.now.wall), &fail), OK);
    lose_power(&w, 1);
    assert_int_not_equal(send(&w, ROUND_PREPARE, k, later), OK); // it has no vote yet
    assert_int_not_equal(send(&w, ROUND_ACCEPT, k, later), OK);
    assert_int_equal(store_rebuilt(w.shards[shard].store, NULL, 0), OK);
    for (uint64_t seed = 2; seed < 4; seed++) {
        assert_true(ask(&w, ROUND_ACCEPT, k, promised).refused);
        lose_power(&w, seed);
    }
    assert_false(ask(&w, ROUND_PREPARE, k, later).refused);
    end(&w);
}

// A damaged ceiling gives no vote until it has been given up for a floor above it.
static void promises_outlast_a_damaged_ceiling(void **state)
{
    (void)state;
    struct world w;
    uint8_t ceiling[16];
    struct bytes k = bytes_of(key, 4);
    begin(&w);
    struct ballot promised = in(&w, 9 * second_us), later = in(&w, 30 * second_us);
    assert_false(ask(&w, ROUND_PREPARE, k, promised).refused);
    uuid_of_ticks((promised.us + 4 * second_us) * 10 + INT64_C(122192928000000000), 0, ceiling);
    world_damage(&w, topology_shard(&w.node.topology, token_of_key(k)), bytes_of(ceiling, 8));
    assert_int_equal(send(&w, ROUND_PREPARE, k, later), ERR_CORRUPT);
    for (int i = 0; i < 20; i++)
        world_advance(&w, second_us / 10);
    for (uint64_t seed = 2; seed < 4; seed++) {
        assert_true(ask(&w, ROUND_ACCEPT, k, promised).refused);
        lose_power(&w, seed);
    }
    assert_false(ask(&w, ROUND_PREPARE, k, later).refused);
    end(&w);
}

// The clock was wrong, by years, when it promised something. After its start it has no vote until
// nobody can want that promise any more; then it has one for good.
static void promises_by_a_wrong_clock(void **state)
{
    (void)state;
    struct world w;
    struct bytes k = bytes_of(key, 4);
    const int64_t years_us = 100000000 * second_us;
    begin(&w);
    w.now.wall.us += years_us;
    assert_false(ask(&w, ROUND_PREPARE, k, in(&w, 0)).refused);
    w.now.wall.us -= years_us;
    lose_power(&w, 1);
    assert_true(ask(&w, ROUND_PREPARE, k, in(&w, 0)).refused);
    world_advance(&w, 599 * second_us);
    assert_true(ask(&w, ROUND_PREPARE, k, in(&w, 0)).refused);
    world_advance(&w, 2 * second_us);
    struct ballot promised = in(&w, 1);
    assert_false(ask(&w, ROUND_PREPARE, k, promised).refused);
    lose_power(&w, 2);
    assert_true(ask(&w, ROUND_ACCEPT, k, promised).refused);
    assert_false(ask(&w, ROUND_PREPARE, k, in(&w, 10 * second_us)).refused);
    end(&w);
}

// The clock is still wrong when the node starts again, and is put right only then: that ends, too.
static void promises_by_a_clock_put_right(void **state)
{
    (void)state;
    struct world w;
    struct bytes k = bytes_of(key, 4), other = bytes_of(other_key, 4);
    const int64_t years_us = 100000000 * second_us;
    begin(&w);
    w.now.wall.us += years_us;
    assert_false(ask(&w, ROUND_PREPARE, k, in(&w, 0)).refused);
    lose_power(&w, 1);
    assert_true(ask(&w, ROUND_PREPARE, k, in(&w, 0)).refused);
    w.now.wall.us -= years_us;
    assert_true(ask(&w, ROUND_PREPARE, other, in(&w, 0)).refused);
    world_advance(&w, 601 * second_us);
    assert_false(ask(&w, ROUND_PREPARE, other, in(&w, 0)).refused);
    end(&w);
}

// What could not be written down for want of room on the disk does not stand for an older promise,
// which is still in memory only: others do not push that out.
static void promises_outlast_a_full_disk(void **state)
{
    (void)state;
    enum { OTHERS = 3000 };
    struct world w;
    struct client c;
    char text[80];
    struct bytes k = bytes_of(key, 4), closed = bytes_of(other_key, 4);
    begin(&w);
    client_open(&c, &w, 1, 4);
    struct store *s = w.shards[topology_shard(&w.node.topology, token_of_key(k))].store;
    struct ballot older = in(&w, 500), promised = in(&w, 1000), ahead = in(&w, 1800 * second_us);
    assert_false(ask(&w, ROUND_PREPARE, k, promised).refused);
    assert_false(ask(&w, ROUND_PREPARE, closed, promised).refused);
    store_set_log_disk_full(s, true);
    assert_int_equal(send(&w, ROUND_PREPARE, k, ahead), ERR_DISK_FULL);
    // A client's own update ends what was promised, as there is one replica. That writes nothing.
    snprintf(text, sizeof text, "UPDATE k.t SET v = 1 WHERE a = %u IF v = 2", load_be32(other_key));
    assert_int_equal(client_query_error(&c, text, NULL, 0), 0);
    store_set_log_disk_full(s, false);
    for (uint32_t i = 0; i < OTHERS * WORLD_SHARDS; i++) {
        uint8_t other[4];
        store_be32(other, 1000 + i);
        assert_false(ask(&w, ROUND_PREPARE, bytes_of(other, 4), in(&w, 2000 + i)).refused);
    }
    assert_true(ask(&w, ROUND_ACCEPT, closed, older).refused);
    assert_true(ask(&w, ROUND_ACCEPT, k, older).refused);
    client_close(&c);
    end(&w);
}

// Stops flushes, and writes until the shard of that key takes no more.
static void fill_memtables(struct world *w, struct bytes k)
{
    const struct table *t =
        schema_table(control_view(w->machines.control)->schema, bytes_str("k"), bytes_str("t"));
    struct store *s = w->shards[topology_shard(&w->node.topology, token_of_key(k))].store;
    struct buf b = {0};
    err_t err = OK;
    w->jobs_stuck = true;
    for (uint32_t i = 1000; err == OK; i++) {
        uint8_t other[4];
        uint64_t seq;
        store_be32(other, i);
        b.n = 0;
        mutation_begin(&b, t, w->now.wall, bytes_of(other, 4));
        op_put_partition_deletion(&b, (struct deletion){w->now.wall.us, wall_s(w->now.wall)});
        err = store_write(s, buf_bytes(&b), true, &seq);
    }
    assert_int_equal(err, ERR_OVERLOADED);
    buf_free(&b);
}

// An older transaction is promised, and its ACCEPT, in `waiting`, waits for a flush. Returns the
// PREPARE of a younger one, which writes nothing and so could overtake that ACCEPT.
static struct ask begin_waiting_accept(struct world *w, struct message_bytes *waiting)
{
    begin(w);
    struct ask older = {.what = ROUND_PREPARE,
                        .key = bytes_of(key, 4),
                        .ballot = in(w, 500),
                        .claim = {.who = 1, .since_us = 100, .holds_us = CLAIM_US_MAX}};
    struct ask younger = older;
    younger.ballot = in(w, 1000);
    younger.claim.who = 2;
    younger.claim.since_us = 200;
    assert_true(is_answered_in(w, &question, older));
    fill_memtables(w, older.key);
    older.what = ROUND_ACCEPT;
    older.claim.holds_us = 0;
    assert_false(is_answered_in(w, waiting, older));
    assert_true(is_answered_in(w, &question, younger));
    assert_true(reply_in(&question).is_claimed);
    return younger;
}

static void end_with_claim_released(struct world *w, struct message_bytes *waiting,
                                    struct ask younger)
{
    assert_true(is_answered_in(w, &question, younger));
    assert_false(reply_in(&question).refused);
    buf_free(&waiting->request);
    buf_free(&waiting->reply);
    w->jobs_stuck = false;
    end(w);
}

static void a_waiting_accept_keeps_its_claim(void **state)
{
    (void)state;
    struct world w;
    struct message_bytes waiting = {0};
    struct ask younger = begin_waiting_accept(&w, &waiting);
    w.jobs_stuck = false;
    world_advance(&w, second_us / 10);
    assert_ptr_equal(reply, &waiting.head);
    assert_false(reply_in(&waiting).refused);
    end_with_claim_released(&w, &waiting, younger);
}

static void an_accept_that_stops_waiting_releases_its_claim(void **state)
{
    (void)state;
    struct world w;
    struct message_bytes waiting = {0};
    struct ask younger = begin_waiting_accept(&w, &waiting);
    waiting.head.deadline = w.now.mono;
    world_advance(&w, second_us / 10);
    assert_ptr_equal(reply, &waiting.head);
    assert_int_not_equal(waiting.head.err, OK);
    end_with_claim_released(&w, &waiting, younger);
}

static uint64_t votes_read(struct world *w)
{
    const struct table *t = rounds_of(control_view(w->machines.control)->schema, bytes_str("k"));
    struct store_table_stats stats;
    store_table_stats(
        w->shards[topology_shard(&w->node.topology, token_of_key(bytes_of(key, 4)))].store, t,
        &stats);
    return stats.reads;
}

static void decided_votes_are_not_read_unasked(void **state)
{
    (void)state;
    struct world w;
    begin(&w);
    for (int i = 0; i < 10; i++)
        world_advance(&w, second_us);
    assert_true(votes_read(&w) > 0); // once, for what an earlier release may have left
    ask(&w, ROUND_COMMIT, bytes_of(key, 4), in(&w, 0));
    lose_power(&w, 1);
    for (int i = 0; i < 20; i++)
        world_advance(&w, 600 * second_us);
    assert_int_equal(votes_read(&w), 0);
    end(&w);
}

// --- Pins and seals

static err_t send_seal(struct world *w, struct bytes request)
{
    buf_free(&question.request);
    buf_free(&question.reply);
    buf_put_bytes(&question.request, request);
    question.head = (struct message){.from = ENDPOINT_LANE,
                                     .verb = VERB_SEAL,
                                     .needs_reply = true,
                                     .deadline = MONO_NEVER,
                                     .epoch = control_view(w->machines.control)->epoch};
    reply = NULL;
    message_push(&w->queue, &question.head);
    world_pump(w);
    assert_non_null(reply);
    return reply->err;
}

static struct buf seal_request_of(struct world *w, struct token last, int64_t until_us)
{
    const struct schema *s = control_view(w->machines.control)->schema;
    struct buf request = {0};
    seal_put_request(&request, &(struct seal_request){
                                   TOKEN_MIN, last,
                                   schema_table(s, bytes_str("k"), bytes_str("t"))->id, until_us});
    return request;
}

static struct seal seal_up_to(struct world *w, struct token last, int64_t until_us)
{
    struct buf request = seal_request_of(w, last, until_us);
    struct seal s;
    assert_int_equal(send_seal(w, buf_bytes(&request)), OK);
    assert_int_equal(seal_get(buf_bytes(&question.reply), &s), OK);
    buf_free(&request);
    return s;
}

static int64_t complete_us(struct world *w)
{
    return seal_up_to(w, TOKEN_MAX, w->now.wall.us).complete_us;
}

static struct round_reply pin(struct world *w, struct ballot b)
{
    assert_true(is_answered_in(
        w, &question,
        (struct ask){.what = ROUND_PREPARE, .key = {key, 4}, .ballot = b, .wants_pin = true}));
    assert_false(reply_in(&question).refused);
    return reply_in(&question);
}

static void begin_sealed(struct world *w)
{
    begin(w);
    for (int i = 0; i < 60 && complete_us(w) < w->now.wall.us; i++)
        world_advance(w, second_us / 10);
    assert_int_equal(complete_us(w), w->now.wall.us);
}

// There are more pins than room for them, and each is released in both ways.
static void pins_hold_readers_until_they_are_released(void **state)
{
    (void)state;
    enum { COUNT = 7 };
    struct world w;
    struct bytes k = bytes_of(key, 4);
    struct ballot all[COUNT];
    begin_sealed(&w);
    for (int settles = 0; settles < 2; settles++) {
        for (int i = 0; i < COUNT; i++) {
            world_advance(&w, 1000);
            struct round_reply r = pin(&w, all[i] = in(&w, 0));
            assert_int_equal(r.earliest_us, all[i].us);
            assert_int_equal(r.has_older_pins, i > 0);
        }
        world_advance(&w, 1000);
        struct token before = {token_of_key(k).value - 1};
        assert_int_equal(seal_up_to(&w, before, w.now.wall.us).complete_us, w.now.wall.us);
        for (int i = 0; i < COUNT; i++) {
            assert_in_range(complete_us(&w), all[0].us, all[i].us);
            ask(&w, settles ? ROUND_SETTLE : ROUND_WITHDRAW, k, all[i]);
        }
        // Merged pins can only be settled.
        assert_int_equal(complete_us(&w), settles ? w.now.wall.us : all[0].us);
        ask(&w, ROUND_SETTLE, k, all[COUNT - 1]);
        assert_int_equal(complete_us(&w), w.now.wall.us);
    }
    end(&w);
}

// The voter has then overtaken the promise with a decision, so nothing can be proposed under it.
static void a_pin_is_closed_also_after_a_loss_of_power(void **state)
{
    (void)state;
    struct bytes k = bytes_of(key, 4);
    for (uint64_t seed = 0; seed < 4; seed++) {
        struct world w;
        begin_sealed(&w);
        struct ballot b = in(&w, 0);
        pin(&w, b);
        if (seed)
            lose_power(&w, seed);
        for (int i = 0; complete_us(&w) <= b.us; i++) {
            assert_in_range(i, 0, 60);
            world_advance(&w, second_us / 10);
        }
        assert_true(ballot_compare(ask(&w, ROUND_LOOK, k, b).committed.ballot, b) > 0);
        end(&w);
    }
}

// Its write may have been answered, so a stream must not end without it.
static void an_overdue_pin_counts_although_it_is_dated_after_the_seal(void **state)
{
    (void)state;
    struct world w;
    bool was_held = false;
    begin_sealed(&w);
    int64_t ahead_us = seal_up_to(&w, TOKEN_MAX, w.now.wall.us + 9 * second_us).sealed_us;
    assert_int_equal(pin(&w, in(&w, 0)).earliest_us, ahead_us);
    assert_int_equal(complete_us(&w), w.now.wall.us);
    for (int i = 0; i < 400; i++) {
        world_advance(&w, second_us / 100);
        was_held |= complete_us(&w) < w.now.wall.us;
    }
    assert_true(was_held);
    assert_int_equal(complete_us(&w), w.now.wall.us);
    end(&w);
}

// As when 80 clients send a BatchWriteItem with the longest keys at once.
static void many_writes_at_once_do_not_stop_readers(void **state)
{
    (void)state;
    enum { COUNT = 2000 };
    uint8_t long_key[2048] = {0};
    struct ask a = {.key = {long_key, sizeof long_key}};
    struct world w;
    begin_sealed(&w);
    a.ballot = in(&w, 0);
    for (int withdraws = 0; withdraws < 2; withdraws++) {
        a.what = withdraws ? ROUND_WITHDRAW : ROUND_PREPARE;
        a.wants_pin = !withdraws;
        for (uint32_t i = 0, count = 0; count < COUNT; i++) {
            store_be32(long_key, i);
            if (topology_shard(&w.node.topology, token_of_key(a.key)) != 0)
                continue;
            assert_true(is_answered_in(&w, &question, a));
            assert_int_equal(reply->err, OK);
            count++;
        }
        world_advance(&w, 1000);
        assert_int_equal(complete_us(&w), withdraws ? w.now.wall.us : a.ballot.us);
    }
    end(&w);
}

static void a_seal_dates_later_writes_and_outlasts_power(void **state)
{
    (void)state;
    struct world w;
    begin_sealed(&w);
    int64_t sealed_us = seal_up_to(&w, TOKEN_MAX, w.now.wall.us + 3600 * second_us).sealed_us;
    assert_int_equal(sealed_us, w.now.wall.us + PROMISE_AHEAD_US_MAX);
    assert_int_equal(pin(&w, in(&w, -second_us)).earliest_us, sealed_us);
    lose_power(&w, 1);
    assert_true(pin(&w, in(&w, 60 * second_us)).earliest_us >= sealed_us);
    end(&w);
}

// The seal in between is lower than what the first process has promised and sealed.
static void a_lower_seal_does_not_lower_the_ceiling(void **state)
{
    (void)state;
    struct world w;
    begin_sealed(&w);
    struct ballot promised = in(&w, 9 * second_us);
    struct bytes other = bytes_of(other_key, 4);
    assert_false(ask(&w, ROUND_PREPARE, other, promised).refused);
    int64_t sealed_us = seal_up_to(&w, TOKEN_MAX, promised.us).sealed_us;
    lose_power(&w, 1);
    seal_up_to(&w, TOKEN_MAX, w.now.wall.us);
    pin(&w, in(&w, 60 * second_us)); // syncs the log
    lose_power(&w, 2);
    assert_true(ask(&w, ROUND_PREPARE, other, (struct ballot){promised.us - 1, 7}).refused);
    assert_true(pin(&w, in(&w, 61 * second_us)).earliest_us >= sealed_us);
    end(&w);
}

static void the_seal_of_a_move_outlasts_power(void **state)
{
    (void)state;
    struct world w;
    struct ceiling ceiling = {0};
    begin(&w);
    struct shard *s = &w.shards[topology_shard(&w.node.topology, token_of_key(bytes_of(key, 4)))];
    struct seals seals = {.shard = s, .ceiling = &ceiling};
    ceiling_begin(&ceiling, s);
    seals_see_view(&seals, true);
    pin(&w, in(&w, 60 * second_us)); // syncs the log
    lose_power(&w, 1);
    assert_true(pin(&w, in(&w, 61 * second_us)).earliest_us >= seals.sealed_us);
    end(&w);
}

static void malformed_seals_are_refused(void **state)
{
    (void)state;
    struct world w;
    begin_sealed(&w);
    struct buf request = seal_request_of(&w, TOKEN_MAX, w.now.wall.us);
    for (size_t i = 0; i < request.n; i++) {
        assert_int_equal(send_seal(&w, bytes_of(request.p, i)), ERR_CORRUPT);
        request.p[i] ^= 0xff;
        err_t err = send_seal(&w, buf_bytes(&request));
        assert_true(err == OK || err == ERR_CORRUPT);
        request.p[i] ^= 0xff;
    }
    buf_free(&request);
    end(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(promises_outlast_power),
        cmocka_unit_test(promises_wait_for_a_ceiling),
        cmocka_unit_test(refusals_outlast_power),
        cmocka_unit_test(a_decision_clears_only_votes_up_to_its_ballot),
        cmocka_unit_test(a_cleared_vote_needs_its_decision),
        cmocka_unit_test(a_bound_that_repair_brought),
        cmocka_unit_test(promises_ahead_of_the_clock),
        cmocka_unit_test(promises_outlast_the_file),
        cmocka_unit_test(promises_outlast_a_damaged_ceiling),
        cmocka_unit_test(promises_by_a_wrong_clock),
        cmocka_unit_test(promises_by_a_clock_put_right),
        cmocka_unit_test(promises_outlast_a_full_disk),
        cmocka_unit_test(decided_votes_are_not_read_unasked),
        cmocka_unit_test(a_waiting_accept_keeps_its_claim),
        cmocka_unit_test(an_accept_that_stops_waiting_releases_its_claim),
        cmocka_unit_test(pins_hold_readers_until_they_are_released),
        cmocka_unit_test(a_pin_is_closed_also_after_a_loss_of_power),
        cmocka_unit_test(an_overdue_pin_counts_although_it_is_dated_after_the_seal),
        cmocka_unit_test(many_writes_at_once_do_not_stop_readers),
        cmocka_unit_test(a_seal_dates_later_writes_and_outlasts_power),
        cmocka_unit_test(a_lower_seal_does_not_lower_the_ceiling),
        cmocka_unit_test(the_seal_of_a_move_outlasts_power),
        cmocka_unit_test(malformed_seals_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
