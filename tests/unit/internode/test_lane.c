/* Lanes joined by pipes: every message comes back exactly once, at its deadline at the latest,
 * whatever happens to the bytes; and what each verb carries. */
#include "tests/unit/internode/world.h"

#include "cql/lang/parse.h"
#include "cql/plan/ddl/ddl.h"

enum { ALL = 0xF, SECOND = 1000000 };

/* --- One of each ------------------------------------------------------------------------------ */

static void test_verbs(void **state)
{
    (void)state;
    struct world w;
    struct ask write[4], read[4], digest, scan, metadata, repair;
    world_init(&w, 1, 2, NULL);
    world_set_views(&w, 5, 3, ALL);
    for (uint32_t i = 0; i < 4; i++) {
        ask_write(&w, &write[i], 1, 10 + i, 100 * i, SECOND);
        world_send(&w, 0, &write[i]);
        ask_read(&w, &read[i], 1, VERB_READ, 20 + i, false, SECOND);
        world_send(&w, 0, &read[i]);
    }
    ask_read(&w, &digest, 1, VERB_READ, 33, true, SECOND);
    world_send(&w, 0, &digest);
    ask_read(&w, &scan, 1, VERB_SCAN, 34, false, SECOND);
    world_send(&w, 0, &scan);
    ask_metadata(&w, &metadata, 1, "who are you", SECOND);
    world_send(&w, 0, &metadata);
    ask_repair(&w, &repair, 1, "sums", SECOND);
    world_send(&w, 0, &repair);
    world_gossip(&w, 0, 1, "gossip of node 0");
    world_run(&w, 5000);
    for (int i = 0; i < 4; i++) {
        assert_int_equal(write[i].back, 1);
        assert_int_equal(write[i].head.err, OK);
        assert_int_equal(write[i].head.node, 2);
        assert_int_equal(read[i].back, 1);
        assert_int_equal(read[i].head.err, OK);
        ask_free(&write[i]);
        ask_free(&read[i]);
    }
    assert_int_equal(digest.back + scan.back + metadata.back, 3);
    assert_int_equal(digest.head.err, OK);
    assert_int_equal(digest.read.result.n, 0);
    assert_int_equal(scan.head.err, OK);
    assert_true(bytes_equal_str(buf_bytes(&metadata.bytes.reply), "answer to who are you"));
    assert_int_equal(repair.back, 1);
    assert_true(bytes_equal_str(buf_bytes(&repair.bytes.reply), "answer to sums of 1 at 5"));
    assert_int_equal(w.nodes[1].applied, 4);
    assert_int_equal(w.nodes[1].gossip, 1);
    assert_true(address_equal(w.nodes[1].gossip_from, world_address(0)));
    assert_int_equal(w.nodes[1].behind + w.nodes[0].behind, 0);
    ask_free(&digest);
    ask_free(&scan);
    ask_free(&metadata);
    ask_free(&repair);
    world_end(&w);
}

/* --- Overload --------------------------------------------------------------------------------- */

static void test_marks_and_moments(void **state)
{
    (void)state;
    struct world w;
    struct ask a;
    world_init(&w, 1, 2, NULL);
    w.is_over = true;
    world_set_views(&w, 5, 3, ALL);
    for (int may_be_refused = 0; may_be_refused < 2; may_be_refused++) {
        ask_read(&w, &a, 1, VERB_READ, 20, false, SECOND);
        a.read.may_be_refused = may_be_refused;
        world_send(&w, 0, &a);
        world_run(&w, 5000);
        assert_int_equal(a.head.err, may_be_refused ? ERR_BUSY : OK);
        assert_true(a.read.load.is_marked);
        assert_int_equal(a.read.load.work_us, 7000);
        assert_int_equal(a.read.load.shards, SHARDS);
        ask_free(&a);
    }
    /* A write lies in the socket for longer than it has. */
    for (int waits_us = 8000; waits_us <= 12000; waits_us += 4000) {
        struct lane_stats stats;
        ask_write(&w, &a, 1, 10, 100, 10000);
        world_send(&w, 0, &a);
        w.faults.pass = 1;
        world_run(&w, waits_us);
        w.faults.pass = 0;
        world_run(&w, 5000);
        lane_stats(w.nodes[1].lane, &stats);
        assert_int_equal(w.nodes[1].applied, 1);
        assert_int_equal(stats.late, waits_us > 10000);
        ask_free(&a);
    }
    world_end(&w);
}

/* --- Anything may happen ---------------------------------------------------------------------- */

enum { ASKS = 300 };

static void send_any(struct world *w, struct ask *a, uint32_t value)
{
    int from = (int)prng_below(&w->random, (uint64_t)w->nodes_count);
    int to = (int)(from + 1 + (int)prng_below(&w->random, (uint64_t)w->nodes_count - 1)) %
             w->nodes_count;
    int64_t timeout = (int64_t)(1000 + prng_below(&w->random, 200000));
    switch (prng_below(&w->random, 11)) {
    case 10: ask_repair(w, a, to, "step", timeout); break;
    case 0: ask_metadata(w, a, to, "question", timeout); break;
    case 1: ask_read(w, a, to, VERB_SCAN, value, false, timeout); break;
    case 2: ask_read(w, a, to, VERB_READ, value, true, timeout); break;
    case 3:
    case 4: ask_read(w, a, to, VERB_READ, value, false, timeout); break;
    case 5: world_gossip(w, from, to, "gossip"); __attribute__((fallthrough));
    default: ask_write(w, a, to, value, prng_below(&w->random, 10) ? value % 500 : 30000, timeout);
    }
    if (value % 3 == 0)
        a->head.trace = &a->trace;
    world_send(w, from, a);
}

static struct world_faults any_faults(struct world *w)
{
    struct world_faults f = {0};
    uint64_t draw = prng_u64(&w->random);
    if (draw & 1)
        f.break_pipe = 1 + (uint32_t)prng_below(&w->random, 60);
    if (draw & 2)
        f.refuse = 3000;
    if (draw & 4)
        f.flip = 1 + (uint32_t)prng_below(&w->random, 100);
    if (draw & 8)
        f.answer = 100 + (uint32_t)prng_below(&w->random, 5000);
    if (draw & 16)
        f.pass = 100 + (uint32_t)prng_below(&w->random, 9000);
    if (draw & 32)
        f.chunk_max = 1 + prng_below(&w->random, 400);
    if (draw & 64)
        f.pipe_bytes_max = 100 + prng_below(&w->random, 5000);
    if (draw & 128)
        f.answer_fails = 1000;
    if (draw & 256)
        f.silent_dial = 9900;
    return f;
}

/* Pairs of a write and what it has the receiver forward. */
static void send_forwarded(struct world *w, struct ask *a, struct ask *others,
                           struct message_write **list, uint32_t value)
{
    uint16_t count = (uint16_t)(w->nodes_count - 2);
    ask_write(w, a, 1, value, 50, 50000);
    for (int i = 0; i < count; i++) {
        ask_write(w, &others[i], 2 + i, value, 50, 50000);
        list[i] = &others[i].write;
    }
    for (int i = 0; value % 3 == 0 && i < count; i++)
        others[i].head.trace = &others[i].trace;
    if (value % 3 == 0)
        a->head.trace = &a->trace;
    a->write.forward = list;
    a->write.forward_count = count;
    world_send(w, 0, a);
}

static void chaos(uint64_t seed)
{
    struct world w;
    struct ask *asks = calloc(ASKS, sizeof *asks);
    struct message_write *lists[ASKS][2];
    struct lane_options o = {.compress = seed % 3 == 0 ? LANE_COMPRESS_ALL : LANE_COMPRESS_DC,
                             .queue_bytes_max = seed % 4 == 0 ? 3000 : 0,
                             .inbound_bytes_max = seed % 5 == 0 ? 4000 : 0,
                             .is_control = seed % 7 == 0};
    world_init(&w, seed, 2 + (int)(seed % 3), &o);
    world_set_views(&w, 5, ALL, ALL);
    w.faults = any_faults(&w);
    size_t sent = 0;
    uint64_t epoch = 5;
    while (sent < ASKS) {
        if (sent + 3 < ASKS && w.nodes_count > 2 && prng_below(&w.random, 20) == 0) {
            send_forwarded(&w, &asks[sent], &asks[sent + 1], lists[sent], (uint32_t)sent);
            sent += (size_t)w.nodes_count - 1;
        } else {
            send_any(&w, &asks[sent], (uint32_t)sent);
            sent++;
        }
        if (prng_below(&w.random, 100) == 0) /* one node knows it sooner than the others */
            world_set_view(&w, (int)prng_below(&w.random, (uint64_t)w.nodes_count), ++epoch, ALL,
                           prng_below(&w.random, 2) ? ALL : (uint32_t)prng_u64(&w.random));
        if (prng_below(&w.random, 3) == 0)
            world_run(&w, (int64_t)prng_below(&w.random, 3000));
    }
    world_run(&w, 210000);
    size_t ok = 0;
    for (size_t i = 0; i < ASKS; i++) {
        if (asks[i].back != 1)
            fail_msg("seed %llu: message %zu (verb %u) came back %d times",
                     (unsigned long long)seed, i, asks[i].head.verb, asks[i].back);
        /* Steps are 100 µs apart. */
        assert_true(asks[i].back_us <= asks[i].head.deadline.us + 200);
        ok += asks[i].head.err == OK;
    }
    /* A pipe that passes a byte now and then does not even get through a handshake. */
    if (!w.faults.break_pipe && !w.faults.flip && !w.faults.silent_dial && !w.faults.refuse &&
        !w.faults.pass && ok == 0)
        fail_msg("seed %llu: nothing was answered", (unsigned long long)seed);
    world_end(&w);
    for (size_t i = 0; i < ASKS; i++)
        ask_free(&asks[i]);
    free(asks);
}

static void test_chaos(void **state)
{
    (void)state;
    const char *seeds = getenv("SEEDS");
    uint64_t n = seeds ? strtoull(seeds, NULL, 10) : 150;
    for (uint64_t seed = 1; seed <= n; seed++)
        chaos(seed);
}

/* --- Broken, refused, full -------------------------------------------------------------------- */

static void test_broken_link(void **state)
{
    (void)state;
    struct world w;
    struct ask a[10], late;
    world_init(&w, 2, 2, NULL);
    world_set_views(&w, 5, 3, ALL);
    w.faults.answer = 1; /* hardly ever */
    for (uint32_t i = 0; i < 10; i++) {
        ask_write(&w, &a[i], 1, i, 10, SECOND);
        world_send(&w, 0, &a[i]);
    }
    world_run(&w, 2000);
    world_break_all(&w);
    ask_write(&w, &late, 1, 99, 10, SECOND);
    world_send(&w, 0, &late); /* the link waits: no queue behind a dead peer */
    world_run(&w, 200);
    for (int i = 0; i < 10; i++) {
        assert_int_equal(a[i].back, 1);
        assert_int_equal(a[i].head.err, ERR_LOST);
        ask_free(&a[i]);
    }
    assert_int_equal(late.back, 1);
    assert_int_equal(late.head.err, ERR_LOST);
    ask_free(&late);
    /* After the back-off it is dialled again, and the answers of the shards that come now are
     * nobody's. */
    world_run(&w, 60000);
    w.faults.answer = 0;
    ask_write(&w, &late, 1, 98, 10, SECOND);
    world_send(&w, 0, &late);
    world_run(&w, 3000);
    assert_int_equal(late.head.err, OK);
    ask_free(&late);
    world_end(&w);
}

static void test_refused(void **state)
{
    (void)state;
    struct world w;
    struct ask a;
    struct lane_options o = {.is_control = true};
    world_init(&w, 3, 2, &o);
    world_set_views(&w, 5, 3, ALL);
    world_gossip(&w, 0, 1, "gossip");
    world_run(&w, 1000);
    assert_int_equal(w.nodes[1].gossip, 1);
    assert_int_equal(w.nodes[0].dialled.outcome, DIAL_OPENED);
    /* Its process dies: the link breaks, and nobody gossips just now. It is told within a tenth of
     * a second nevertheless. */
    w.nodes[1].dead = true;
    world_break_all(&w);
    world_run(&w, 100000);
    assert_int_equal(w.nodes[0].refused_count, 1);
    assert_true(address_equal(w.nodes[0].dialled.address, world_address(1)));
    ask_metadata(&w, &a, 1, "anybody", SECOND);
    world_send(&w, 0, &a);
    world_run(&w, 2500000);
    assert_int_equal(a.back, 1);
    assert_int_equal(a.head.err, ERR_LOST);
    ask_free(&a);
    w.nodes[1].dead = false;
    world_end(&w);
}

static size_t links_of(const struct world *w, int node)
{
    struct lane_stats stats;
    lane_stats(w->nodes[node].lane, &stats);
    return stats.links;
}

/* Node 0 has connected to node 1 and gossiped. */
static void begin_shared(struct world *w)
{
    world_init(w, 3, 3, &(struct lane_options){.is_control = true});
    world_set_views(w, 5, 7, ALL);
    world_gossip(w, 0, 1, "gossip");
    world_run(w, 1000);
}

/* Node 1 asks at the address of node 0, and would take a connection of that node. */
static void ask_back(struct world *w, const struct uuid *shares_with)
{
    struct ask a;
    ask_metadata(w, &a, 0, "question", SECOND);
    a.head.node = NODE_BY_ADDRESS;
    a.bytes.to_address = world_address(0);
    a.bytes.shares_with = *shares_with;
    world_send(w, 1, &a);
    world_run(w, 1000);
    assert_int_equal(a.back, 1);
    assert_int_equal(a.head.err, OK);
    ask_free(&a);
}

static void test_shared_link(void **state)
{
    (void)state;
    struct world w;
    begin_shared(&w);
    struct message_bytes *m = calloc(1, sizeof *m);
    *m = (struct message_bytes){.head = {.verb = VERB_GOSSIP, .node = NODE_BY_ADDRESS},
                                .to_address = world_address(0),
                                .shares_with = w.nodes[0].self.host_id};
    buf_put_str(&m->request, "gossip");
    lane_send(w.nodes[1].lane, w.now, &m->head, &w.nodes[1].in);
    ask_back(&w, &w.nodes[0].self.host_id);
    assert_int_equal(w.nodes[0].gossip, 1);
    assert_true(address_equal(w.nodes[0].gossip_from, world_address(1)));
    assert_int_equal(links_of(&w, 1), 1);
    assert_int_equal(w.nodes[1].dialled.outcome, DIAL_NONE); /* it proves no way there */
    /* The end of the only link with a node makes the lane find out whether the node is gone. */
    w.nodes[0].dead = true;
    world_break_all(&w);
    world_run(&w, 1000);
    assert_int_equal(w.nodes[1].refused_count, 1);
    w.nodes[0].dead = false;
    world_end(&w);
}

static void test_link_is_not_shared(void **state)
{
    (void)state;
    enum { UNASKED, OTHER_HOST, WAS_DOWN, RETIRED, CASES };
    for (int why = 0; why < CASES; why++) {
        struct world w;
        begin_shared(&w);
        struct uuid id =
            why == UNASKED ? (struct uuid){0} : w.nodes[why == OTHER_HOST ? 2 : 0].self.host_id;
        if (why == WAS_DOWN)
            world_set_view(&w, 1, 5, 7, ALL & ~1u);
        if (why == RETIRED)
            lane_retire(w.nodes[1].lane,
                        container_of(w.pipes.next, struct world_pipe, item)->ends[1]);
        ask_back(&w, &id);
        assert_int_equal(w.nodes[1].dialled.outcome, DIAL_OPENED);
        world_end(&w);
    }
}

/* A link that has waited for its turn has the whole time to connect. */
static void test_opening_is_bounded(void **state)
{
    (void)state;
    enum { PEERS = 2 * LANE_OPENING_MAX + 1 };
    struct world w;
    world_init(&w, 3, 1, &(struct lane_options){.is_control = true});
    struct lane *l = w.nodes[0].lane;
    for (int i = 0; i < PEERS; i++)
        world_gossip(&w, 0, 1 + i, "gossip");
    for (int done = 0; done < PEERS;) {
        int count = 0;
        for (struct link *link; (link = lane_next_dial(l, w.now)); count++)
            assert_true(address_equal(link_peer(link), world_address(1 + done + count)));
        assert_int_equal(count, done + 1 == PEERS ? 1 : LANE_OPENING_MAX);
        w.now.mono.us += 2 * SECOND - 1;
        lane_tick(l, w.now, &w.nodes[0].in);
        assert_null(lane_next_output(l));
        w.now.mono.us++;
        lane_tick(l, w.now, &w.nodes[0].in);
        for (struct link *link; (link = lane_next_output(l));)
            lane_broke(l, w.now, link, false, &w.nodes[0].in);
        for (struct lane_dialled d; lane_next_dialled(l, &d); count--, done++)
            assert_int_equal(d.outcome, DIAL_FAILED);
        assert_int_equal(count, 0);
        assert_int_equal(lane_deadline(l).us <= w.now.mono.us, done < PEERS);
    }
    world_end(&w);
}

/* A member that gossip calls up again is dialled at once; one that dials us, too. */
static void test_wait_ends(void **state)
{
    (void)state;
    for (int way = 0; way < 2; way++) {
        struct world w;
        struct ask a, b;
        world_init(&w, 4, 2, NULL);
        world_set_views(&w, 5, 3, 1);
        w.faults.refuse = 10000;
        for (int i = 0; i < 6; i++) { /* so that it waits long */
            ask_write(&w, &a, 1, 1, 10, SECOND);
            world_send(&w, 0, &a);
            world_run(&w, i < 5 ? 2100000 : 1000);
            assert_int_equal(a.head.err, ERR_LOST);
            ask_free(&a);
        }
        w.faults.refuse = 0;
        if (way == 0) {
            world_set_views(&w, 6, 3, ALL);
        } else {
            ask_write(&w, &b, 0, 2, 10, SECOND);
            world_send(&w, 1, &b);
            world_run(&w, 1000);
            assert_int_equal(b.head.err, OK);
            ask_free(&b);
        }
        ask_write(&w, &a, 1, 1, 10, SECOND);
        world_send(&w, 0, &a);
        world_run(&w, 1000);
        assert_int_equal(a.head.err, OK);
        ask_free(&a);
        world_end(&w);
    }
}

static void test_unknown_member(void **state)
{
    (void)state;
    struct world w;
    struct ask a;
    world_init(&w, 5, 2, NULL);
    for (int i = 0; i < 2; i++) {
        ask_write(&w, &a, 3, 1, 10, SECOND); /* also without any view */
        world_send(&w, 0, &a);
        world_run(&w, 200);
        assert_int_equal(a.head.err, ERR_LOST);
        ask_free(&a);
        world_set_views(&w, 5, 3, ALL);
    }
    ask_write(&w, &a, 3, 1, 10, SECOND);
    a.head.epoch = 4; /* by which it was a member */
    world_send(&w, 0, &a);
    world_run(&w, 200);
    assert_int_equal(a.head.err, ERR_STALE_EPOCH);
    ask_free(&a);
    ask_metadata(&w, &a, 0, "am I there", SECOND); /* itself */
    world_send(&w, 0, &a);
    world_run(&w, 200);
    assert_int_equal(a.head.err, ERR_LOST);
    ask_free(&a);
    ask_write(&w, &a, 1, 1, 10, 500); /* hardly any time left */
    world_send(&w, 0, &a);
    world_run(&w, 200);
    assert_int_equal(a.head.err, ERR_TIMED_OUT);
    ask_free(&a);
    world_end(&w);
}

/* A peer that does not read: its queue is bounded, the messages come back; and when it reads again,
 * what is out of time is not sent. */
static void test_overloaded(void **state)
{
    (void)state;
    enum { MANY = 2000 };
    struct world w;
    struct ask *a = calloc(MANY, sizeof *a);
    struct lane_options o = {.queue_bytes_max = 100000};
    world_init(&w, 6, 2, &o);
    world_set_views(&w, 5, 3, ALL);
    w.faults.pipe_bytes_max = 1000;
    w.faults.pass = 1;
    uint64_t overloaded = 0;
    for (uint32_t i = 0; i < MANY; i++) {
        ask_write(&w, &a[i], 1, i, 200, 100000);
        world_send(&w, 0, &a[i]);
        world_step(&w);
        struct lane_stats s;
        lane_stats(w.nodes[0].lane, &s);
        assert_true(s.queued_bytes < 100000 + 1000);
    }
    for (uint32_t i = 0; i < MANY; i++)
        overloaded += a[i].back && a[i].head.err == ERR_OVERLOADED;
    assert_true(overloaded > MANY / 2 && overloaded < MANY);
    world_run(&w, 110000);
    uint64_t applied = w.nodes[1].applied;
    w.faults = (struct world_faults){0};
    world_run(&w, 10000);
    assert_true(w.nodes[1].applied < applied + 30); /* the pipe's and the closed frames' at most */
    for (uint32_t i = 0; i < MANY; i++) {
        assert_int_equal(a[i].back, 1);
        ask_free(&a[i]);
    }
    free(a);
    world_end(&w);
}

/* A peer that asks more than it may: the rest stays in its link until some was answered. */
static void test_flood(void **state)
{
    (void)state;
    enum { MANY = 3000 };
    struct world w;
    struct ask *a = calloc(MANY, sizeof *a);
    struct lane_options o = {.inbound_bytes_max = 50000, .queue_bytes_max = 4 << 20};
    world_init(&w, 7, 2, &o);
    world_set_views(&w, 5, 3, ALL);
    w.faults.answer = 1;
    w.faults.chunk_max = 4000;
    for (uint32_t i = 0; i < MANY; i++) {
        ask_write(&w, &a[i], 1, i, 200, 5 * SECOND);
        world_send(&w, 0, &a[i]);
    }
    size_t serving_max = 0;
    for (int i = 0; i < 3000; i++) {
        world_run(&w, 100);
        struct lane_stats s;
        lane_stats(w.nodes[1].lane, &s);
        if (s.serving > serving_max)
            serving_max = s.serving;
    }
    assert_true(serving_max > 20 && serving_max < 400); /* what it may, and a frame more */
    w.faults.answer = 0;
    w.faults.chunk_max = 0;
    world_run(&w, SECOND);
    assert_int_equal(w.nodes[1].applied, MANY);
    for (uint32_t i = 0; i < MANY; i++) {
        assert_int_equal(a[i].back, 1);
        assert_int_equal(a[i].head.err, OK);
        ask_free(&a[i]);
    }
    free(a);
    world_end(&w);
}

static size_t received_bytes(const struct world *w, int node)
{
    struct lane_stats s;
    lane_stats(w->nodes[node].lane, &s);
    return s.received_bytes;
}

/* Peers that each ask no more than one may, but together more than the lane keeps: the rest is
 * refused. */
static void test_peers_flood_together(void **state)
{
    (void)state;
    enum { MANY = 200, RECEIVED_MAX = 40000 };
    struct world w;
    struct ask a[MANY];
    struct lane_options o = {.inbound_bytes_max = 30000, .received_bytes_max = RECEIVED_MAX};
    world_init(&w, 16, 4, &o);
    world_set_views(&w, 5, 15, ALL);
    w.faults.answer = 1;
    size_t most = 0;
    for (uint32_t i = 0; i < MANY; i++) {
        ask_write(&w, &a[i], 0, i, 100, 5 * SECOND);
        world_send(&w, 1 + (int)i % 3, &a[i]);
        world_run(&w, 200);
        if (received_bytes(&w, 0) > most)
            most = received_bytes(&w, 0);
    }
    assert_in_range(most, RECEIVED_MAX / 2, RECEIVED_MAX + 3 * 1024);
    w.faults.answer = 0;
    world_run(&w, SECOND);
    int overloaded = 0;
    for (uint32_t i = 0; i < MANY; i++) {
        assert_int_equal(a[i].back, 1);
        assert_true(a[i].head.err == OK || a[i].head.err == ERR_OVERLOADED);
        overloaded += a[i].head.err == ERR_OVERLOADED;
        ask_free(&a[i]);
    }
    assert_in_range(overloaded, 1, MANY - 50);
    struct ask last;
    ask_write(&w, &last, 0, 1, 100, SECOND);
    world_send(&w, 3, &last);
    world_run(&w, 2000);
    assert_int_equal(last.head.err, OK);
    ask_free(&last);
    world_end(&w);
}

/* Parts of messages that do not come to an end: the link that brings too much is closed, the others
 * go on. */
static void test_unfinished_messages_together(void **state)
{
    (void)state;
    enum { RECEIVED_MAX = 400000 };
    struct world w;
    struct ask large[3], small;
    struct lane_options o = {.queue_bytes_max = 4 << 20, .received_bytes_max = RECEIVED_MAX};
    world_init(&w, 17, 4, &o);
    world_set_views(&w, 5, 15, ALL);
    for (int i = 0; i < 3; i++) { /* open links */
        ask_write(&w, &small, 0, 1, 10, SECOND);
        world_send(&w, 1 + i, &small);
        world_run(&w, 5000);
        assert_int_equal(small.head.err, OK);
        ask_free(&small);
    }
    w.faults.chunk_max = 2000;
    for (uint32_t i = 0; i < 3; i++) {
        ask_write(&w, &large[i], 0, i, 300000, SECOND);
        world_send(&w, 1 + (int)i, &large[i]);
    }
    size_t most = 0;
    int lost = 0, ok = 0;
    for (int i = 0; i < 2000; i++) {
        world_step(&w);
        if (received_bytes(&w, 0) > most)
            most = received_bytes(&w, 0);
    }
    assert_in_range(most, 1, RECEIVED_MAX + 1024);
    w.faults.chunk_max = 0;
    world_run(&w, 2 * SECOND);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(large[i].back, 1);
        lost += large[i].head.err == ERR_LOST;
        ok += large[i].head.err == OK;
        ask_free(&large[i]);
    }
    assert_true(lost >= 1 && ok >= 1 && lost + ok == 3);
    for (int i = 0; i < 3; i++) {
        ask_write(&w, &small, 0, 1, 10, SECOND);
        world_send(&w, 1 + i, &small);
        world_run(&w, 5000);
        assert_int_equal(small.head.err, OK);
        ask_free(&small);
    }
    world_end(&w);
}

/* Nodes 0 and 1 stand for two lanes of one node. The reserve has room for one large request. */
static void test_lanes_share_a_reserve(void **state)
{
    (void)state;
    enum { SHARE = 20000, LARGE = 300000 };
    struct world w;
    struct ask first, second, small;
    struct quota_reserve input = {.bytes_max = 4 * LARGE}, serving = {.bytes_max = LARGE};
    struct lane_options o = {
        .received_bytes_max = SHARE, .input_reserve = &input, .serving_reserve = &serving};
    world_init(&w, 18, 4, &o);
    world_set_views(&w, 5, 15, ALL);
    w.faults.answer = 1;
    w.faults.chunk_max = 20000;
    ask_write(&w, &first, 0, 1, LARGE, 5 * SECOND);
    world_send(&w, 2, &first);
    world_run(&w, SECOND / 10);
    ask_write(&w, &second, 1, 2, LARGE, 5 * SECOND);
    world_send(&w, 2, &second);
    ask_write(&w, &small, 1, 3, 100, 5 * SECOND);
    world_send(&w, 2, &small);
    world_run(&w, SECOND / 10);
    w.faults.answer = 0;
    world_run(&w, SECOND);
    assert_int_equal(first.back + second.back + small.back, 3);
    assert_int_equal(first.head.err, OK);
    assert_int_equal(second.head.err, ERR_OVERLOADED);
    assert_int_equal(small.head.err, OK);
    assert_int_equal(input.bytes + serving.bytes, 0);
    ask_free(&first);
    ask_free(&second);
    ask_free(&small);
    world_end(&w);
}

/* --- Forwarding ------------------------------------------------------------------------------- */

static void test_forward(void **state)
{
    (void)state;
    struct world w;
    struct ask a, others[2];
    struct message_write *list[2];
    world_init(&w, 8, 4, NULL);
    world_set_views(&w, 5, ALL, ALL);
    send_forwarded(&w, &a, others, list, 77);
    world_run(&w, 5000);
    assert_int_equal(a.head.err + others[0].head.err + others[1].head.err, OK);
    assert_int_equal(a.back + others[0].back + others[1].back, 3);
    for (int i = 1; i < 4; i++)
        assert_int_equal(w.nodes[i].applied, 1);
    assert_int_equal(others[1].head.node, 4);
    ask_free(&a);
    ask_free(&others[0]);
    ask_free(&others[1]);
    /* One of them is dead: only its own answer says so. */
    w.nodes[3].dead = true;
    world_break_all(&w);
    world_run(&w, 100000);
    send_forwarded(&w, &a, others, list, 78);
    world_run(&w, 60000);
    assert_int_equal(a.back + others[0].back + others[1].back, 3);
    assert_int_equal(a.head.err, OK);
    assert_int_equal(others[0].head.err, OK);
    assert_int_equal(others[1].head.err, ERR_LOST);
    ask_free(&a);
    ask_free(&others[0]);
    ask_free(&others[1]);
    /* The one that forwards is: all are lost. */
    w.nodes[1].dead = true;
    world_break_all(&w);
    world_run(&w, 100000);
    send_forwarded(&w, &a, others, list, 79);
    world_run(&w, 60000);
    assert_int_equal(a.back + others[0].back + others[1].back, 3);
    assert_int_equal(a.head.err, ERR_LOST);
    assert_int_equal(others[0].head.err, ERR_LOST);
    assert_int_equal(others[1].head.err, ERR_LOST);
    ask_free(&a);
    ask_free(&others[0]);
    ask_free(&others[1]);
    w.nodes[1].dead = w.nodes[3].dead = false;
    world_end(&w);
}

/* --- Traced requests -------------------------------------------------------------------------- */

static void check_notes(const struct world *w, const struct ask *a, member_number node,
                        member_number asker)
{
    const struct message_trace *t = &a->trace;
    assert_int_equal(t->count, 3);
    const uint8_t steps[] = {STEP_RECEIVED, STEP_MEMTABLE, STEP_ENQUEUED};
    for (int i = 0; i < 3; i++) {
        assert_int_equal(t->marks[i].step, steps[i]);
        assert_int_equal(t->marks[i].node, node);
        assert_true(t->marks[i].at.us <= w->now.mono.us);
        if (i > 0) {
            assert_true(t->marks[i].at.us >= t->marks[i - 1].at.us);
            assert_true(t->marks[i].elapsed_us >= 40);
        }
    }
    assert_int_equal(t->marks[0].a, a->head.verb);
    assert_int_equal(t->marks[0].b, asker);
    assert_int_equal(t->marks[0].elapsed_us, 0);
    assert_int_equal(t->marks[0].endpoint, ENDPOINT_LANE);
    assert_true(t->marks[1].endpoint < SHARDS);
    assert_int_equal(t->marks[1].a, 7);
    assert_true(t->marks[1].b == UINT64_MAX);
}

/* Notes of the node that answers come back, errors or not, and those of one that it was forwarded
 * to. */
static void test_traced(void **state)
{
    (void)state;
    struct world w;
    struct ask a, r, plain, others[2];
    struct message_write *list[2];
    world_init(&w, 18, 4, NULL);
    world_set_views(&w, 5, ALL, ALL);
    ask_read(&w, &r, 2, VERB_SCAN, 4, false, SECOND);
    ask_write(&w, &plain, 2, 5, 50, SECOND);
    r.head.trace = &r.trace;
    world_send(&w, 0, &r);
    world_send(&w, 0, &plain);
    world_run(&w, 5000);
    assert_int_equal(r.head.err + plain.head.err, OK);
    check_notes(&w, &r, 3, 1);
    assert_int_equal(plain.trace.count, 0);
    ask_free(&r);
    ask_free(&plain);

    w.faults.answer_fails = 10000;
    ask_write(&w, &a, 2, 5, 50, SECOND);
    a.head.trace = &a.trace;
    world_send(&w, 0, &a);
    world_run(&w, 5000);
    assert_int_equal(a.head.err, ERR_OVERLOADED);
    check_notes(&w, &a, 3, 1);
    ask_free(&a);
    w.faults.answer_fails = 0;

    ask_write(&w, &a, 1, 6, 50, SECOND);
    a.head.trace = &a.trace;
    for (int i = 0; i < 2; i++) {
        ask_write(&w, &others[i], 2 + i, 6, 50, SECOND);
        others[i].head.trace = &others[i].trace;
        list[i] = &others[i].write;
    }
    a.write.forward = list;
    a.write.forward_count = 2;
    world_send(&w, 0, &a);
    world_run(&w, 9000);
    check_notes(&w, &a, 2, 1);
    check_notes(&w, &others[0], 3, 2);
    check_notes(&w, &others[1], 4, 2);
    ask_free(&a);
    ask_free(&others[0]);
    ask_free(&others[1]);

    /* What is refused before anybody saw it has no notes. */
    world_set_view(&w, 1, 6, 7, ALL);
    ask_write(&w, &a, 1, 6, 50, SECOND);
    a.head.trace = &a.trace;
    world_send(&w, 0, &a);
    world_run(&w, 5000);
    assert_int_equal(a.head.err, ERR_STALE_EPOCH);
    assert_int_equal(a.trace.count, 0);
    ask_free(&a);
    world_end(&w);
}

/* --- Epochs ----------------------------------------------------------------------------------- */

static void test_held(void **state)
{
    (void)state;
    struct world w;
    struct ask a[3], metadata, repair;
    struct lane_options o = {.held_max = 2};
    world_init(&w, 9, 2, &o);
    world_set_views(&w, 5, 3, ALL);
    world_set_view(&w, 0, 6, 3, ALL);
    for (uint32_t i = 0; i < 3; i++) {
        ask_write(&w, &a[i], 1, i, 10, i == 1 ? 20000 : SECOND);
        world_send(&w, 0, &a[i]);
    }
    ask_metadata(&w, &metadata, 1, "what comes after 5", SECOND);
    world_send(&w, 0, &metadata);
    world_run(&w, 10000);
    assert_int_equal(w.nodes[1].applied, 0);
    assert_int_equal(w.nodes[1].behind, 1); /* told once */
    assert_int_equal(w.nodes[1].behind_epoch, 6);
    assert_int_equal(a[0].back + a[1].back, 0);
    assert_int_equal(a[2].head.err, ERR_OVERLOADED); /* no more are held */
    assert_int_equal(metadata.head.err, OK);         /* how it catches up */
    world_run(&w, 20000);
    assert_int_equal(a[1].head.err, ERR_TIMED_OUT);
    ask_repair(&w, &repair, 1, "prepare", SECOND);
    world_send(&w, 0, &repair);
    world_run(&w, 1000);
    assert_int_equal(repair.back, 0); /* a session is one of a placement */
    world_set_view(&w, 1, 6, 3, ALL);
    world_run(&w, 1000);
    assert_true(bytes_equal_str(buf_bytes(&repair.bytes.reply), "answer to prepare of 1 at 6"));
    assert_int_equal(a[0].back, 1);
    assert_int_equal(a[0].head.err, OK);
    assert_int_equal(w.nodes[1].applied, 1); /* what was out of time was not */
    for (int i = 0; i < 3; i++)
        ask_free(&a[i]);
    ask_free(&metadata);
    ask_free(&repair);
    world_end(&w);
}

/* Held requests fill what a peer may ask; when they are out of time its link is read again, though
 * nothing was answered. */
static void test_held_out_of_time(void **state)
{
    (void)state;
    enum { MANY = 40 };
    struct world w;
    struct ask a[MANY], last;
    struct lane_options o = {.inbound_bytes_max = 5000};
    world_init(&w, 15, 2, &o);
    world_set_views(&w, 5, 3, ALL);
    world_set_view(&w, 0, 6, 3, ALL);
    for (uint32_t i = 0; i < MANY; i++) {
        ask_write(&w, &a[i], 1, i, 10, 20000);
        world_send(&w, 0, &a[i]);
        world_run(&w, 100);
    }
    struct lane_stats s;
    lane_stats(w.nodes[1].lane, &s);
    assert_true(s.serving > 3 && s.serving < MANY / 2);
    ask_write(&w, &last, 1, 99, 10, SECOND);
    world_send(&w, 0, &last);
    world_run(&w, 60000);
    world_set_view(&w, 1, 6, 3, ALL);
    world_run(&w, 5000);
    assert_int_equal(last.back, 1);
    assert_int_equal(last.head.err, OK);
    for (int i = 0; i < MANY; i++) {
        assert_int_equal(a[i].back, 1);
        ask_free(&a[i]);
    }
    ask_free(&last);
    world_end(&w);
}

static void test_stale_epoch(void **state)
{
    (void)state;
    struct world w;
    struct ask a, r;
    world_init(&w, 10, 3, NULL);
    world_set_views(&w, 5, 3, ALL);
    world_set_view(&w, 1, 6, 7, ALL); /* a third node: system_traces lies elsewhere now */
    ask_write(&w, &a, 1, 1, 10, SECOND);
    ask_read(&w, &r, 1, VERB_READ, 2, false, SECOND);
    world_send(&w, 0, &a);
    world_send(&w, 0, &r);
    world_run(&w, 3000);
    assert_int_equal(a.head.err, ERR_STALE_EPOCH);
    assert_int_equal(r.head.err, ERR_STALE_EPOCH);
    assert_int_equal(w.nodes[0].behind_epoch, 6); /* learnt from the answer */
    ask_free(&a);
    ask_free(&r);
    world_set_view(&w, 0, 6, 7, ALL);
    world_set_view(&w, 1, 7, 7, 1); /* a later epoch that moved nothing */
    ask_write(&w, &a, 1, 1, 10, SECOND);
    world_send(&w, 0, &a);
    world_run(&w, 3000);
    assert_int_equal(a.head.err, OK);
    ask_free(&a);
    world_end(&w);
}

/* The first peer that is ahead may hang before it has given the entries. */
static void test_each_peer_that_is_ahead_is_told(void **state)
{
    (void)state;
    struct world w;
    world_init(&w, 10, 3, NULL);
    world_set_views(&w, 5, 7, ALL);
    world_set_view(&w, 1, 6, 7, ALL);
    world_set_view(&w, 2, 6, 7, ALL);
    for (uint32_t i = 0; i < 4; i++) {
        struct ask a;
        ask_write(&w, &a, 1 + i % 2, i, 10, SECOND);
        world_send(&w, 0, &a);
        world_run(&w, 3000);
        assert_int_equal(a.back, 1);
        assert_int_equal(w.nodes[0].behind, i ? 2 : 1);
        ask_free(&a);
    }
    world_end(&w);
}

/* Who is no member of the cluster, is declared dead or is too old gets no data and changes none. */
static void test_stranger(void **state)
{
    (void)state;
    struct world w;
    struct ask a, r, m;
    world_init(&w, 11, 2, NULL);
    world_set_views(&w, 5, 3, ALL);
    for (int i = 0; i < 4; i++) {
        w.too_old = i == 1;
        world_set_view(&w, 1, 5, i == 3 ? 2 : 3, ALL); /* at last of itself alone */
        ask_write(&w, &a, 1, 1, 10, SECOND);
        ask_read(&w, &r, 1, VERB_SCAN, 2, false, SECOND);
        ask_metadata(&w, &m, 1, "let me in", SECOND);
        world_send(&w, 0, &a);
        world_send(&w, 0, &r);
        world_send(&w, 0, &m);
        world_run(&w, 3000);
        assert_int_equal(a.head.err, i % 2 ? ERR_STALE_EPOCH : OK);
        assert_int_equal(r.head.err, i % 2 ? ERR_STALE_EPOCH : OK);
        assert_int_equal(m.head.err, OK);
        ask_free(&a);
        ask_free(&r);
        ask_free(&m);
    }
    world_end(&w);
}

/* A read goes on with the schema that it was decoded by, though the node has a newer one and nobody
 * else the old one. */
static void test_schema_changes_under_a_read(void **state)
{
    (void)state;
    struct world w;
    struct ask r;
    world_init(&w, 14, 2, NULL);
    world_set_views(&w, 5, 3, ALL);
    w.faults.answer = 1;
    ask_read(&w, &r, 1, VERB_READ, 2, false, SECOND);
    world_send(&w, 0, &r);
    world_run(&w, 2000);
    assert_non_null(w.nodes[1].serving.head);
    schema_unref(w.schema);
    w.schema = schema_initial();
    world_set_views(&w, 6, 3, ALL);
    w.faults.answer = 0;
    world_run(&w, 2000);
    assert_int_equal(r.back, 1);
    assert_int_equal(r.head.err, OK);
    ask_free(&r);
    world_end(&w);
}

/* --- Who is where ----------------------------------------------------------------------------- */

/* A node that went down: what was asked there comes back at once, not when the network notices. */
static void test_node_down(void **state)
{
    (void)state;
    struct world w;
    struct ask a;
    world_init(&w, 11, 2, NULL);
    world_set_views(&w, 5, 3, ALL);
    w.faults.answer = 1;
    ask_write(&w, &a, 1, 1, 10, 10 * SECOND);
    world_send(&w, 0, &a);
    world_run(&w, 1000);
    assert_int_equal(a.back, 0);
    world_set_view(&w, 0, 5, 3, 1);
    world_run(&w, 500);
    assert_int_equal(a.back, 1);
    assert_int_equal(a.head.err, ERR_LOST);
    ask_free(&a);
    world_end(&w);
}

static void test_compresses_to_other_datacenters(void **state)
{
    (void)state;
    uint64_t bytes[2];
    for (int far = 0; far < 2; far++) {
        struct world w;
        struct ask a;
        world_init(&w, 12, 3, NULL);
        world_set_views(&w, 5, 7, ALL);
        ask_write(&w, &a, 1 + far, 1, 50000, SECOND);
        world_send(&w, 0, &a);
        world_run(&w, 3000);
        assert_int_equal(a.head.err, OK);
        bytes[far] = w.bytes_passed;
        ask_free(&a);
        world_end(&w);
    }
    assert_true(bytes[0] > 40000);
    assert_true(bytes[1] < bytes[0] / 4);
}

/* A message of several frames, there and through a forward. */
static void test_long_message(void **state)
{
    (void)state;
    struct world w;
    struct ask a;
    world_init(&w, 13, 2, NULL);
    world_set_views(&w, 5, 3, ALL);
    ask_write(&w, &a, 1, 1, 10 << 20, 10 * SECOND);
    assert_true(a.mutation.n > 2 * LINK_FRAME_MAX);
    world_send(&w, 0, &a);
    world_run(&w, 3000);
    assert_int_equal(a.head.err, OK);
    ask_free(&a);
    world_end(&w);
}

/* What a repair writes goes in pieces, each when the one before has arrived. */
static void test_pieces(void **state)
{
    (void)state;
    struct world w;
    struct ask a, client;
    struct lane_options o = {.piece_bytes_max = 5000};
    world_init(&w, 14, 2, &o);
    world_set_views(&w, 5, 3, ALL);
    ask_write(&w, &a, 1, WRITE_REPAIR, 50 << 10, SECOND);
    ask_write(&w, &client, 1, 4 + WRITE_CLIENT, 50 << 10, SECOND);
    world_send(&w, 0, &a);
    world_run(&w, 10000);
    world_send(&w, 0, &client);
    world_run(&w, 10000);
    assert_int_equal(a.back + client.back, 2);
    assert_int_equal(a.head.err, OK);
    assert_int_equal(client.head.err, OK);
    assert_int_equal(w.nodes[1].applied, 2);
    assert_in_range(w.nodes[1].pieces_count, 9, 12);
    /* Each has the time of the whole. */
    ask_free(&a);
    ask_write(&w, &a, 1, 8 + WRITE_REPAIR, 50 << 10, 10000);
    int64_t begun_us = w.now.mono.us;
    w.faults.answer = 500;
    world_send(&w, 0, &a);
    world_run(&w, 100000);
    w.faults.answer = 0;
    assert_int_equal(a.back, 1);
    assert_int_equal(a.head.err, OK);
    assert_true(a.back_us - begun_us > 10000);
    /* One is refused: nobody hears that all was written. */
    w.faults.answer_fails = 5000;
    ask_free(&a);
    ask_write(&w, &a, 1, 4 + WRITE_REPAIR, 50 << 10, SECOND);
    world_send(&w, 0, &a);
    world_run(&w, 10000);
    assert_int_equal(a.head.err, ERR_OVERLOADED);
    buf_free(&w.nodes[1].pieces);
    ask_free(&a);
    ask_free(&client);
    world_end(&w);
}

static void test_loops_connect_when_there_is_a_table(void **state)
{
    (void)state;
    static const char *const statements[] = {"CREATE KEYSPACE ks WITH replication = {'class': "
                                             "'SimpleStrategy', 'replication_factor': 1}",
                                             "CREATE TABLE ks.t (k int PRIMARY KEY)"};
    struct world w;
    struct arena a = {0};
    struct fail fail = {.arena = &a};
    struct schema_env env = {.new_table_id = {{1}}, .nodes_count = 2};
    world_init(&w, 19, 2, NULL);
    for (size_t i = 0; i < 2; i++) {
        struct ast_statement *ast;
        struct schema_change made = {0};
        struct lane_stats stats;
        assert_int_equal(cql_parse(bytes_str(statements[i]), &a, &ast, &fail), OK);
        assert_int_equal(plan_ddl(ast, w.schema, bytes_str("ks"), &env, &a, &made, &fail), OK);
        schema_unref(w.schema);
        w.schema = made.schema;
        world_set_views(&w, 5 + i, 3, ALL);
        world_run(&w, SECOND / 10);
        lane_stats(w.nodes[0].lane, &stats);
        assert_int_equal(stats.links, i == 0 ? 0 : 2);
    }
    arena_free(&a);
    world_end(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_verbs),
        cmocka_unit_test(test_broken_link),
        cmocka_unit_test(test_refused),
        cmocka_unit_test(test_shared_link),
        cmocka_unit_test(test_link_is_not_shared),
        cmocka_unit_test(test_opening_is_bounded),
        cmocka_unit_test(test_wait_ends),
        cmocka_unit_test(test_unknown_member),
        cmocka_unit_test(test_overloaded),
        cmocka_unit_test(test_flood),
        cmocka_unit_test(test_peers_flood_together),
        cmocka_unit_test(test_unfinished_messages_together),
        cmocka_unit_test(test_lanes_share_a_reserve),
        cmocka_unit_test(test_loops_connect_when_there_is_a_table),
        cmocka_unit_test(test_forward),
        cmocka_unit_test(test_traced),
        cmocka_unit_test(test_held),
        cmocka_unit_test(test_held_out_of_time),
        cmocka_unit_test(test_stale_epoch),
        cmocka_unit_test(test_each_peer_that_is_ahead_is_told),
        cmocka_unit_test(test_stranger),
        cmocka_unit_test(test_schema_changes_under_a_read),
        cmocka_unit_test(test_node_down),
        cmocka_unit_test(test_compresses_to_other_datacenters),
        cmocka_unit_test(test_long_message),
        cmocka_unit_test(test_pieces),
        cmocka_unit_test(test_marks_and_moments),
        cmocka_unit_test(test_chaos),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
