// Updates of counters as their coordinator sees them: who leads, and who is asked after whom. What
// may have been counted is never sent again.
#include "cql/base/list.h"
#include "cql/data/consistency.h"
#include "tests/unit/coord/cluster.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

static struct sender asker;

struct run {
    struct cluster c;
    struct coord_write w;
    struct coord_mutation mutation;
    struct message_queue out;
    struct fail fail;
};

// The three replicas are nodes 1, 2 and 3 for key 1, and 2, 3 and 4 for key 2; node 1 coordinates.
// joining: a bit for each node that joins.
static void begin_while(struct run *r, uint32_t key, uint16_t cl, uint32_t joining)
{
    *r = (struct run){0};
    cluster_init(&r->c, "dc1/r1 dc1/r1 dc1/r1 dc1/r1", "SimpleStrategy replication_factor 3");
    for (uint32_t i = 0; i < r->c.members_count; i++)
        r->c.members[i].is_joining = joining >> (i + 1) & 1;
    cluster_set_up(&r->c, UINT32_MAX);
    r->fail.arena = &r->c.arena;
    r->mutation = cluster_mutation(&r->c, key);
    struct coord_write_options o = {.env = &r->c.env,
                                    .cl = cl,
                                    .type = "COUNTER",
                                    .mutations = &r->mutation,
                                    .count = 1,
                                    .deadline = {9000000},
                                    .arena = &r->c.arena,
                                    .sender = &asker,
                                    .counts = true};
    assert_int_equal(coord_write_start(&r->w, &o, &r->out, &r->fail), OK);
}

static void end(struct run *r)
{
    assert_int_equal(r->w.pending, 0);
    assert_null(r->out.head);
    coord_write_end(&r->w);
    cluster_free(&r->c);
}

static void begin(struct run *r, uint32_t key, uint16_t cl)
{
    begin_while(r, key, cl, 0);
}

// The one message that is out; *node: whom it is for, 0: this one.
static struct message *take(struct run *r, uint32_t *node)
{
    struct message *m = message_pop(&r->out);
    assert_non_null(m);
    assert_null(r->out.head);
    assert_int_equal(m->verb, VERB_COUNTER);
    struct bytes body = buf_bytes(&container_of(m, struct message_bytes, head)->request);
    assert_true(bytes_equal(bytes_skip(body, 1), r->mutation.bytes));
    *node = m->node;
    return m;
}

static enum coord_progress answer(struct run *r, struct message *m, err_t err)
{
    m->is_reply = true;
    m->err = err;
    return coord_write_reply(&r->w, m, &r->out);
}

static void a_replica_leads_itself(void **state)
{
    (void)state;
    struct run r;
    uint32_t node;
    begin(&r, 1, CL_QUORUM);
    struct message *m = take(&r, &node);
    assert_int_equal(node, 0);
    assert_int_equal(answer(&r, m, OK), COORD_ENDED);
    assert_int_equal(coord_write_err(&r.w, &r.fail), OK);
    end(&r);
}

// The leader has applied the update, and its answer is lost: whoever else was asked would count it
// once more.
static void what_is_lost_is_not_sent_again(void **state)
{
    (void)state;
    static const err_t errs[] = {ERR_LOST, ERR_TIMED_OUT};
    for (int i = 0; i < 2; i++) {
        struct run r;
        uint32_t node;
        begin(&r, 2, CL_QUORUM);
        struct message *m = take(&r, &node);
        assert_int_not_equal(node, 0);
        assert_int_equal(answer(&r, m, errs[i]), COORD_ENDED);
        assert_int_equal(coord_write_err(&r.w, &r.fail), ERR_WRITE_TIMEOUT);
        assert_string_equal(r.fail.write_type, "COUNTER");
        assert_int_equal(r.fail.required, 2);
        assert_int_equal(r.fail.received, 0);
        end(&r);
    }
}

static void who_did_nothing_is_passed_over(void **state)
{
    (void)state;
    struct run r;
    uint32_t node, asked = 0;
    begin(&r, 2, CL_QUORUM);
    for (int i = 0; i < 3; i++) {
        struct message *m = take(&r, &node);
        assert_false(asked >> node & 1);
        asked |= 1u << node;
        assert_int_equal(answer(&r, m, ERR_BOOTSTRAPPING), i == 2 ? COORD_ENDED : COORD_WAIT);
    }
    assert_int_equal(asked, 1u << 2 | 1u << 3 | 1u << 4);
    assert_int_not_equal(coord_write_err(&r.w, &r.fail), OK);
    end(&r);
}

// A join may be given up at any moment, and nobody knows then what that node has counted.
static void who_joins_leads_only_if_nobody_else_does(void **state)
{
    (void)state;
    for (uint32_t joining = 0; joining < 8; joining++) {
        struct run r;
        uint32_t node;
        begin_while(&r, 2, CL_QUORUM, joining << 2);
        struct message *m = take(&r, &node);
        assert_true(node >= 2 && node <= 4);
        assert_int_equal(joining << 2 >> node & 1, joining == 7);
        assert_int_equal(answer(&r, m, OK), COORD_ENDED);
        end(&r);
    }
}

// Drivers send a batch again that was unavailable, though it was counted in part.
static void half_a_batch_is_a_timeout(void **state)
{
    (void)state;
    struct run r = {0};
    cluster_init(&r.c, "dc1/r1 dc1/r1 dc1/r1 dc1/r1", "SimpleStrategy replication_factor 3");
    r.fail.arena = &r.c.arena;
    struct coord_mutation both[] = {cluster_mutation(&r.c, 1), cluster_mutation(&r.c, 2)};
    struct coord_write_options o = {.env = &r.c.env,
                                    .cl = CL_QUORUM,
                                    .type = "COUNTER",
                                    .mutations = both,
                                    .count = 2,
                                    .deadline = {9000000},
                                    .arena = &r.c.arena,
                                    .sender = &asker,
                                    .counts = true};
    assert_int_equal(coord_write_start(&r.w, &o, &r.out, &r.fail), OK);
    assert_int_equal(answer(&r, message_pop(&r.out), OK), COORD_WAIT);
    struct message *m = message_pop(&r.out);
    cluster_set_up(&r.c, 1); // the others are down since
    assert_int_equal(answer(&r, m, ERR_UNAVAILABLE), COORD_ENDED);
    assert_int_equal(coord_write_err(&r.w, &r.fail), ERR_WRITE_TIMEOUT);
    end(&r);
}

static void a_newer_view_is_awaited(void **state)
{
    (void)state;
    struct run r;
    uint32_t node;
    begin(&r, 2, CL_QUORUM);
    struct message *m = take(&r, &node);
    assert_int_equal(answer(&r, m, ERR_STALE_EPOCH), COORD_WAIT);
    struct message *await = message_pop(&r.out);
    assert_int_equal(await->verb, VERB_AWAIT);
    assert_int_equal(await->epoch, r.c.env.view->epoch + 1);
    cluster_set_up(&r.c, UINT32_MAX);
    assert_int_equal(answer(&r, await, OK), COORD_WAIT);
    m = take(&r, &node);
    assert_int_equal(m->epoch, r.c.env.view->epoch);
    assert_int_equal(answer(&r, m, OK), COORD_ENDED);
    assert_int_equal(coord_write_err(&r.w, &r.fail), OK);
    end(&r);
}

// What comes back then is no write, whatever stands behind it.
static void a_newer_view_is_awaited_after_refusals(void **state)
{
    (void)state;
    struct run r;
    uint32_t node;
    begin(&r, 2, CL_QUORUM);
    for (int i = 0; i < 2; i++)
        assert_int_equal(answer(&r, take(&r, &node), ERR_BOOTSTRAPPING), COORD_WAIT);
    assert_int_equal(answer(&r, take(&r, &node), ERR_STALE_EPOCH), COORD_WAIT);
    struct message *await = message_pop(&r.out);
    assert_int_equal(await->verb, VERB_AWAIT);
    assert_null(coord_write_loss(await));
    cluster_set_up(&r.c, UINT32_MAX);
    assert_int_equal(answer(&r, await, OK), COORD_WAIT);
    assert_int_equal(answer(&r, take(&r, &node), OK), COORD_ENDED);
    end(&r);
}

// What the leader says of its failure reaches the client whole.
static void failures_are_told(void **state)
{
    (void)state;
    struct run r;
    uint32_t node;
    begin(&r, 2, CL_QUORUM);
    struct message *m = take(&r, &node);
    struct fail_replica failure = {.address = {127, 0, 0, 3}, .address_bytes = 4, .reason = 1};
    struct fail fail = {.arena = &r.c.arena,
                        .required = 2,
                        .received = 1,
                        .failures = &failure,
                        .failures_count = 1};
    fail_set(&fail, ERR_WRITE_FAILURE, "one has failed");
    counter_put_outcome(&container_of(m, struct message_bytes, head)->reply, &fail);
    assert_int_equal(answer(&r, m, OK), COORD_ENDED);
    assert_int_equal(coord_write_err(&r.w, &r.fail), ERR_WRITE_FAILURE);
    assert_true(bytes_equal_str(r.fail.message, "one has failed"));
    assert_int_equal(r.fail.consistency, CL_QUORUM);
    assert_int_equal(r.fail.required, 2);
    assert_int_equal(r.fail.received, 1);
    assert_int_equal(r.fail.failures_count, 1);
    assert_memory_equal(r.fail.failures[0].address, failure.address, 4);
    end(&r);
}

static void any_bytes_are_an_outcome(void **state)
{
    (void)state;
    struct prng random;
    prng_init(&random, 3);
    for (int i = 0; i < 300; i++) {
        struct run r;
        uint32_t node;
        begin(&r, 2, CL_ONE);
        struct message *m = take(&r, &node);
        struct buf *reply = &container_of(m, struct message_bytes, head)->reply;
        for (uint64_t n = 1 + prng_below(&random, 60); n; n--)
            buf_u8(reply, (uint8_t)prng_below(&random, prng_below(&random, 2) ? 4 : 256));
        assert_int_equal(answer(&r, m, OK), COORD_ENDED);
        assert_int_not_equal(coord_write_err(&r.w, &r.fail), OK);
        end(&r);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_replica_leads_itself),
        cmocka_unit_test(what_is_lost_is_not_sent_again),
        cmocka_unit_test(who_did_nothing_is_passed_over),
        cmocka_unit_test(who_joins_leads_only_if_nobody_else_does),
        cmocka_unit_test(half_a_batch_is_a_timeout),
        cmocka_unit_test(a_newer_view_is_awaited),
        cmocka_unit_test(a_newer_view_is_awaited_after_refusals),
        cmocka_unit_test(failures_are_told),
        cmocka_unit_test(any_bytes_are_an_outcome),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
