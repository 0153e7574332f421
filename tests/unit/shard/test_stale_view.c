/* Reads of a coordinator whose view of the cluster is too old, says the other replica: they wait
 * for a newer one, with nothing on its way. It comes, or their time is over; either way they
 * end. */
#include "tests/unit/node/world.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

enum { SECOND = 1000 * 1000, READ_TIMEOUT = 0x1200, WRITE_TIMEOUT = 0x1100 };

struct neighbour {
    err_t answer; /* to reads */
    uint32_t reads, writes;
    bool refuses_writes; /* as of an older view */
};

static void remote(struct world *w, struct message *m)
{
    struct neighbour *n = w->remote_ctx;
    assert_int_equal(m->node, 2);
    if (m->verb == VERB_WRITE) {
        n->writes++;
        message_reply(&w->queue, m, n->refuses_writes ? ERR_STALE_EPOCH : OK);
        return;
    }
    assert_int_equal(m->verb, VERB_READ);
    n->reads++;
    struct message_read *r = container_of(m, struct message_read, head);
    if (n->answer == OK && r->digest_wanted)
        assert_int_equal(coord_read_digest(r), OK); /* of nothing, as the table is empty */
    message_reply(&w->queue, m, n->answer);
}

static void begin(struct world *w, struct client *c, struct neighbour *n)
{
    world_start(w);
    *n = (struct neighbour){.answer = ERR_STALE_EPOCH};
    w->remote = remote;
    w->remote_ctx = n;
    client_open(c, w, 1, 4);
    client_query(c, "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', "
                    "'replication_factor': 2}");
    client_query(c, "CREATE TABLE k.t (a int PRIMARY KEY, l list<int>)");
    world_show_neighbour(w, true);
}

static void end(struct world *w, struct client *c)
{
    client_close(c);
    world_pump(w);
    for (int i = 0; i < WORLD_SHARDS; i++)
        assert_int_equal(w->shards[i].host.requests_count, 0);
    world_stop(w);
}

/* The error that comes when there was time enough, and not before. */
static uint32_t error_after(struct world *w, struct client *c, int64_t us)
{
    assert_false(client_receive(c).arrived);
    world_advance(w, us - SECOND);
    assert_false(client_receive(c).arrived);
    world_advance(w, 2 * SECOND);
    struct answer a = client_receive(c);
    assert_true(a.arrived);
    assert_int_equal(a.e.opcode, OPCODE_ERROR);
    return load_be32(a.body.p);
}

static uint32_t requests(const struct world *w)
{
    uint32_t n = 0;
    for (int i = 0; i < WORLD_SHARDS; i++)
        n += w->shards[i].host.requests_count;
    return n;
}

static void test_a_read_ends_when_its_time_is_over(void **state)
{
    (void)state;
    struct world w;
    struct client c;
    struct neighbour n;
    begin(&w, &c, &n);
    client_query_send(&c, "SELECT a FROM k.t WHERE a = 1 USING CONSISTENCY ALL");
    assert_int_equal(error_after(&w, &c, w.node.limits.read_timeout_us), READ_TIMEOUT);
    assert_int_equal(n.reads, 1);
    assert_int_equal(requests(&w), 0);
    end(&w, &c);
}

static void test_a_read_goes_on_under_a_newer_view(void **state)
{
    (void)state;
    struct world w;
    struct client c;
    struct neighbour n;
    begin(&w, &c, &n);
    client_query_send(&c, "SELECT a FROM k.t WHERE a = 1 USING CONSISTENCY ALL");
    assert_false(client_receive(&c).arrived);
    n.answer = OK;
    world_advance(&w, SECOND);
    assert_int_equal(n.reads, 1); /* nothing is newer yet */
    struct client other;
    client_open(&other, &w, 2, 4);
    client_query(&other, "CREATE TABLE k.other (a int PRIMARY KEY)");
    client_close(&other);
    world_show_neighbour(&w, true);
    world_advance(&w, SECOND);
    struct answer a = client_receive(&c);
    assert_true(a.arrived);
    assert_int_equal(answer_rows(&a), 0);
    assert_int_equal(n.reads, 2);
    assert_int_equal(requests(&w), 0);
    end(&w, &c);
}

/* The element's place must be read before it can be written. */
static void test_an_update_that_reads_ends_when_its_time_is_over(void **state)
{
    (void)state;
    struct world w;
    struct client c;
    struct neighbour n;
    begin(&w, &c, &n);
    client_query_send(&c, "UPDATE k.t USING CONSISTENCY ALL SET l[0] = 1 WHERE a = 1");
    assert_int_equal(error_after(&w, &c, w.node.limits.write_timeout_us), WRITE_TIMEOUT);
    assert_int_equal(n.reads, 1);
    assert_int_equal(n.writes, 0);
    assert_int_equal(requests(&w), 0);
    end(&w, &c);
}

static void alter(struct world *w, const char *text)
{
    struct client other;
    client_open(&other, w, 2, 4);
    client_query(&other, text);
    client_close(&other);
}

static void test_a_plain_write_is_given_up_when_its_table_gets_a_mode(void **state)
{
    (void)state;
    struct world w;
    struct client c;
    struct neighbour n;
    begin(&w, &c, &n);
    n.refuses_writes = true;
    client_query_send(&c, "INSERT INTO k.t (a) VALUES (1) USING CONSISTENCY ALL");
    assert_false(client_receive(&c).arrived);
    n.refuses_writes = false;
    alter(&w, "ALTER TABLE k.t WITH transactional_mode = 'mixed_reads'");
    world_show_neighbour(&w, true);
    world_advance(&w, w.node.limits.write_timeout_us + SECOND);
    struct answer a = client_receive(&c);
    assert_int_equal(a.e.opcode, OPCODE_ERROR);
    assert_int_equal(load_be32(a.body.p), WRITE_TIMEOUT);
    assert_int_equal(n.writes, 1);
    end(&w, &c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_plain_write_is_given_up_when_its_table_gets_a_mode),
        cmocka_unit_test(test_a_read_ends_when_its_time_is_over),
        cmocka_unit_test(test_a_read_goes_on_under_a_newer_view),
        cmocka_unit_test(test_an_update_that_reads_ends_when_its_time_is_over),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
