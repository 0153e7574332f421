// Large clusters of gossip machines, in five datacenters and virtual time: what a node sends and to
// how many, and that this is enough to know who lives. GOSSIP_NODES=1000 has them at that size.
/* Tiers: quick, and long with sanitizers. */
#include "server/cluster/gossip/gossip.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

enum { MS = 1000, SECOND = 1000 * MS, STEP_US = 10 * MS, DCS = 5 };

struct letter {
    int from, to;
    struct buf message;
};

struct machine {
    struct gossip *g;
    uint64_t sent_bytes;
    bool *has_dialled;
    int64_t *opens_us; // when the handshake with each other node ends; 0: none has begun
};

// What is sent arrives with the next step, or when the handshake of the two nodes has ended.
struct crowd {
    int count, cut_dc; // -1: none is cut off
    struct machine *machines;
    struct now now;
    struct buf letters;
    int64_t handshake_us;
    int handshakes;
    bool loses_all;
    uint32_t generation;
    int downs, downs_within; // of all; of nodes on the same side of the cut
};

static struct uuid id_of(int i)
{
    return (struct uuid){.b = {0x5a, [14] = (uint8_t)(i >> 8), (uint8_t)i}};
}

static struct address address_of(int i)
{
    return (struct address){{10, 0, (uint8_t)(i >> 8), (uint8_t)i}, 4, 0, 7000};
}

static bool are_cut(const struct crowd *c, int a, int b)
{
    return (a % DCS == c->cut_dc) != (b % DCS == c->cut_dc);
}

static void announce_number(struct crowd *c, int i, enum gossip_key key, uint64_t number)
{
    uint8_t value[8];
    store_be64(value, number);
    gossip_announce(c->machines[i].g, key, bytes_of(value, sizeof value));
}

static void start(struct crowd *c, int i)
{
    const struct address seeds[] = {address_of(0), address_of(1)};
    uint8_t dc = (uint8_t)('a' + i % DCS);
    struct gossip_options o = {.host_id = id_of(i),
                               .generation = ++c->generation,
                               .address = address_of(i),
                               .seeds = seeds,
                               .seeds_count = 2,
                               .interval_us = 500 * MS,
                               .phi_threshold = 8,
                               .silent_us_max = 10 * SECOND,
                               .seed = c->generation};
    struct gossip *g = c->machines[i].g = gossip_new(&o, c->now);
    gossip_announce(g, GOSSIP_DC, bytes_of(&dc, 1));
}

static void drain(struct crowd *c, int i)
{
    struct machine *m = &c->machines[i];
    struct gossip_event e;
    for (struct gossip_send s; gossip_next_send(m->g, &s);) {
        struct letter l = {.from = i, .to = load_be16(s.to.ip + 2)};
        buf_put_bytes(&l.message, s.message);
        buf_put(&c->letters, &l, sizeof l);
        m->sent_bytes += s.message.n;
        m->has_dialled[l.to] = true;
        if (m->opens_us[l.to] == 0) {
            m->opens_us[l.to] = c->machines[l.to].opens_us[i] = c->now.mono.us + c->handshake_us;
            c->handshakes++;
        }
    }
    while (gossip_next_event(m->g, &e)) {
        c->downs += e.kind == GOSSIP_DOWN;
        c->downs_within += e.kind == GOSSIP_DOWN && !are_cut(c, i, load_be16(e.host_id.b + 14));
    }
}

static void deliver(struct crowd *c, struct letter *l)
{
    struct gossip *g = c->machines[l->to].g;
    if (c->now.mono.us < c->machines[l->from].opens_us[l->to]) {
        buf_put(&c->letters, l, sizeof *l);
        return;
    }
    if (g && !are_cut(c, l->from, l->to) && !c->loses_all)
        assert_int_equal(gossip_receive(g, c->now, address_of(l->from), buf_bytes(&l->message)),
                         OK);
    buf_free(&l->message);
}

static void run(struct crowd *c, int64_t us)
{
    for (; us > 0; us -= STEP_US) {
        struct buf letters = c->letters;
        c->letters = (struct buf){0};
        c->now.mono.us += STEP_US;
        c->now.wall.us += STEP_US;
        for (size_t at = 0; at < letters.n; at += sizeof(struct letter))
            deliver(c, (struct letter *)(void *)(letters.p + at));
        buf_free(&letters);
        for (int i = 0; i < c->count; i++) {
            struct gossip *g = c->machines[i].g;
            if (g && gossip_deadline(g).us <= c->now.mono.us)
                gossip_tick(g, c->now);
            if (g)
                drain(c, i);
        }
    }
}

// How many of the others that run have that node as up.
static int ups_of(const struct crowd *c, int of)
{
    struct uuid id = id_of(of);
    int count = 0;
    for (int i = 0; i < c->count; i++)
        count += i != of && c->machines[i].g && gossip_is_up(c->machines[i].g, &id);
    return count;
}

static bool all_up(const struct crowd *c)
{
    for (int i = 0; i < c->count; i++)
        if (ups_of(c, i) != c->count - 1)
            return false;
    return true;
}

static bool all_know(const struct crowd *c, int of, enum gossip_key key, uint64_t number)
{
    struct uuid id = id_of(of);
    for (int i = 0; i < c->count; i++) {
        struct bytes v = gossip_value(c->machines[i].g, &id, key);
        if (v.n != 8 || load_be64(v.p) != number)
            return false;
    }
    return true;
}

#define WITHIN(c, limit_us, condition)                                     \
    do {                                                                   \
        int64_t us_ = 0;                                                   \
        for (; !(condition) && us_ < (limit_us); us_ += 100 * MS)          \
            run(c, 100 * MS);                                              \
        assert_true(condition);                                            \
        printf("%s after %lld ms\n", #condition, (long long)(us_ / 1000)); \
    } while (0)

static void begin(struct crowd *c, int count)
{
    *c = (struct crowd){.count = count,
                        .cut_dc = -1,
                        .now = {{SECOND}, {1700000000ll * SECOND}},
                        .machines = calloc((size_t)count, sizeof *c->machines)};
    for (int i = 0; i < count; i++) {
        c->machines[i].has_dialled = calloc((size_t)count, sizeof(bool));
        c->machines[i].opens_us = calloc((size_t)count, sizeof(int64_t));
    }
    for (int i = 0; i < count; i++) {
        start(c, i);
        run(c, STEP_US);
    }
    WITHIN(c, 8 * SECOND, all_up(c));
    run(c, 3 * SECOND);
}

static void end(struct crowd *c)
{
    for (int i = 0; i < c->count; i++) {
        gossip_free(c->machines[i].g);
        free(c->machines[i].has_dialled);
        free(c->machines[i].opens_us);
    }
    for (size_t at = 0; at < c->letters.n; at += sizeof(struct letter))
        buf_free(&((struct letter *)(void *)(c->letters.p + at))->message);
    buf_free(&c->letters);
    free(c->machines);
}

static int size(int usual)
{
    const char *text = getenv("GOSSIP_NODES");
    return text ? (int)strtol(text, NULL, 10) : usual;
}

// Each node has new vitals every ten seconds, as real ones may.
static void check_cost(int count, int seconds)
{
    struct crowd c;
    uint64_t bytes = 0, dialled = 0;
    begin(&c, count);
    for (int i = 0; i < count; i++) {
        uint8_t vitals[170] = {0};
        gossip_announce(c.machines[i].g, GOSSIP_VITALS, bytes_of(vitals, sizeof vitals));
    }
    run(&c, 6 * SECOND);
    for (int i = 0; i < count; i++)
        bytes -= c.machines[i].sent_bytes;
    for (int s = 0; s < seconds; s++, run(&c, SECOND))
        for (int i = s % 10; i < count; i += 10) {
            uint8_t vitals[170] = {(uint8_t)(1 + s)};
            gossip_announce(c.machines[i].g, GOSSIP_VITALS, bytes_of(vitals, sizeof vitals));
        }
    for (int i = 0; i < count; i++) {
        bytes += c.machines[i].sent_bytes;
        for (int k = 0; k < count; k++)
            dialled += c.machines[i].has_dialled[k];
    }
    bytes /= (uint64_t)(count * seconds);
    dialled /= (uint64_t)count;
    printf("%d nodes: each sends %llu bytes a second, and has ever dialled %llu\n", count,
           (unsigned long long)bytes, (unsigned long long)dialled);
    assert_in_range(bytes, 1, 8000 + 12 * count); // digests alone would be 46 a node
    assert_in_range(dialled, 1, 20);
    assert_int_equal(c.downs, 0);
    end(&c);
}

static void test_cost(void **state)
{
    (void)state;
    check_cost(40, 20);
    check_cost(size(120), 20);
}

static void test_lives(void **state)
{
    (void)state;
    struct crowd c;
    begin(&c, size(80));
    announce_number(&c, 7, GOSSIP_EPOCH, 1);
    WITHIN(&c, 2 * SECOND, all_know(&c, 7, GOSSIP_EPOCH, 1));
    // More versions than the end of one tells apart, and a value that has to wait.
    for (uint64_t i = 0; i < 1000; i++)
        announce_number(&c, 7, GOSSIP_LOAD, i);
    for (uint64_t i = 0; i < 256; i++)
        announce_number(&c, 7, GOSSIP_EPOCH, 2 + i);
    gossip_free(c.machines[9].g);
    c.machines[9].g = NULL;
    WITHIN(&c, 10 * SECOND, ups_of(&c, 9) == 0);
    assert_int_equal(c.downs, c.count - 1);
    start(&c, 9);
    WITHIN(&c, 3 * SECOND, all_up(&c));
    gossip_shut_down(c.machines[11].g, c.now);
    WITHIN(&c, 2 * SECOND, ups_of(&c, 11) == 0);
    assert_int_equal(c.downs, 2 * (c.count - 1));
    gossip_free(c.machines[11].g);
    start(&c, 11);
    WITHIN(&c, 3 * SECOND, all_up(&c));
    if (c.count < 200)
        WITHIN(&c, c.count * 250ll * MS + 5 * SECOND, all_know(&c, 7, GOSSIP_LOAD, 999));
    end(&c);
}

static void test_datacenter_cut_off(void **state)
{
    (void)state;
    struct crowd c;
    begin(&c, size(80));
    c.cut_dc = 2; // it has no seed
    run(&c, 11 * SECOND);
    assert_int_equal(c.downs, 2 * (c.count / DCS) * (c.count - c.count / DCS));
    run(&c, 5 * SECOND);
    assert_int_equal(c.downs_within, 0);
    c.cut_dc = -1;
    WITHIN(&c, 8 * SECOND, all_up(&c));
    end(&c);
}

// Heartbeats are so late that all nodes doubt and convict each other, and handshakes are slow.
static void test_starved(void **state)
{
    (void)state;
    struct crowd c;
    begin(&c, size(80));
    run(&c, 5 * SECOND);
    c.handshakes = 0;
    c.handshake_us = 3 * SECOND;
    c.loses_all = true;
    run(&c, 11 * SECOND);
    assert_int_equal(c.downs, c.count * (c.count - 1));
    c.loses_all = false;
    WITHIN(&c, 10 * SECOND, all_up(&c));
    printf("%d handshakes a node\n", c.handshakes / c.count);
    assert_in_range(c.handshakes, 1, 6 * c.count);
    end(&c);
}

// While nobody answers, a node that has started again asks its former peers a few at a time.
static void test_former_peers(void **state)
{
    (void)state;
    struct address last[99];
    for (int i = 0; i < 99; i++)
        last[i] = address_of(1 + i);
    struct now now = {{SECOND}, {1700000000ll * SECOND}};
    struct gossip *g = gossip_new(&(struct gossip_options){.host_id = id_of(0),
                                                           .generation = 1,
                                                           .address = address_of(0),
                                                           .last = last,
                                                           .last_count = 99,
                                                           .interval_us = 500 * MS,
                                                           .phi_threshold = 8,
                                                           .silent_us_max = 10 * SECOND},
                                  now);
    int sent = 0;
    for (; now.mono.us < 3 * SECOND; now.mono.us += STEP_US) {
        gossip_tick(g, now);
        for (struct gossip_send s; gossip_next_send(g, &s);)
            sent++;
    }
    assert_int_equal(sent, 4 * 2 * 2); // rounds, peers, messages
    gossip_free(g);
}

static bool shares(const struct crowd *c, int i, int with)
{
    const struct uuid *id = gossip_shares_with(c->machines[i].g, address_of(with)),
                      wanted = id_of(with);
    assert_true(id == NULL || uuid_equal(id, &wanted));
    return id != NULL;
}

// A node uses the connections of others, but only one of its own shows that they can be reached.
static void test_who_must_be_dialled(void **state)
{
    (void)state;
    struct crowd c;
    begin(&c, MEMBERS_FEW);
    assert_false(shares(&c, 5, 3));
    end(&c);

    begin(&c, 30);
    struct uuid id = id_of(29);
    assert_false(shares(&c, 0, 29)); // the seed has learned of it from itself
    gossip_reached(c.machines[0].g, c.now, address_of(29), &id);
    assert_true(shares(&c, 0, 29));

    assert_true(shares(&c, 20, 29));
    gossip_doubt(c.machines[20].g, c.now, address_of(29));
    run(&c, SECOND);
    assert_false(shares(&c, 20, 29));
    gossip_unreached(c.machines[20].g, c.now, address_of(29));
    run(&c, 5 * SECOND); // its messages still arrive
    assert_false(gossip_is_up(c.machines[20].g, &id));
    assert_false(shares(&c, 20, 29));
    gossip_reached(c.machines[20].g, c.now, address_of(29), &id);
    WITHIN(&c, SECOND, shares(&c, 20, 29));
    end(&c);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_cost),
        cmocka_unit_test(test_lives),
        cmocka_unit_test(test_datacenter_cut_off),
        cmocka_unit_test(test_starved),
        cmocka_unit_test(test_former_peers),
        cmocka_unit_test(test_who_must_be_dialled),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
