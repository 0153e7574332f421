// Gossip's bytes: what is written is read again, nothing malformed is taken, and whatever comes
// memory stays bounded.
#include "server/cluster/gossip/gossip_codec.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

enum { MS = 1000, SECOND = 1000 * MS };

static struct uuid id(uint32_t i)
{
    struct uuid u = {.b = {0x5a}};
    store_be32(u.b + 12, i);
    return u;
}

static struct address address(uint32_t i)
{
    return (struct address){
        .ip = {10, (uint8_t)(i >> 16), (uint8_t)(i >> 8), (uint8_t)i}, .ip_bytes = 4, .port = 7000};
}

static struct now at(int64_t us)
{
    return (struct now){{us}, {1700000000ll * SECOND + us}};
}

static struct gossip *machine(uint32_t i, const struct address *seed)
{
    struct gossip_options o = {
        .host_id = id(i),
        .generation = 1000,
        .address = address(i),
        .seeds = seed,
        .seeds_count = seed != NULL,
        .interval_us = 500 * MS,
        .phi_threshold = 8,
        .silent_us_max = 10 * SECOND,
        .seed = i,
    };
    return gossip_new(&o, at(0));
}

static struct gossip_sender sender(uint32_t i)
{
    return (struct gossip_sender){
        .host_id = id(i), .generation = 1000, .heartbeat = 7, .address = address(i)};
}

static void put_values(struct buf *b, uint32_t i, size_t value_bytes)
{
    struct buf a = {0};
    uint8_t *zeros = calloc(1, value_bytes + 1);
    gossip_put_address(&a, address(i));
    gossip_put_entry(b, &(struct gossip_entry){GOSSIP_ADDRESS, 1, buf_bytes(&a)});
    gossip_put_entry(b, &(struct gossip_entry){GOSSIP_DC, 2, bytes_of(zeros, value_bytes)});
    gossip_put_entry(b, &(struct gossip_entry){GOSSIP_RACK, 3, bytes_of(zeros, value_bytes)});
    buf_free(&a);
    free(zeros);
}

// States of the nodes first … first + count - 1, as said by node `from`.
static struct buf states(uint32_t from, uint32_t first, uint32_t count, size_t value_bytes)
{
    struct buf b = {0};
    struct gossip_sender s = sender(from);
    gossip_put_sender(&b, GOSSIP_STATES, &s);
    size_t place = gossip_begin_count(&b);
    for (uint32_t i = first; i < first + count; i++) {
        struct gossip_state state = {
            .host_id = id(i), .generation = 1000, .upto = 3, .heartbeat = 3, .values_count = 3};
        gossip_put_state(&b, &state);
        put_values(&b, i, value_bytes);
    }
    gossip_end_count(&b, place, count);
    return b;
}

static void drop_all(struct gossip *g)
{
    struct gossip_send s;
    struct gossip_event e;
    while (gossip_next_send(g, &s))
        ;
    while (gossip_next_event(g, &e))
        ;
}

/* --- The codec -------------------------------------------------------------------------------- */

static void test_written_is_read(void **state)
{
    (void)state;
    struct buf b = {0};
    struct gossip_sender s = {.host_id = id(9),
                              .generation = UINT32_MAX,
                              .heartbeat = 1ull << 62,
                              .address = {.ip = {1, 2, [15] = 3}, .ip_bytes = 16, .port = 65535}};
    gossip_put_sender(&b, GOSSIP_ACK, &s);
    size_t place = gossip_begin_count(&b);
    gossip_put_digest(&b, &(struct gossip_digest){id(1), 5, 1ull << 40});
    gossip_end_count(&b, place, 1);
    place = gossip_begin_count(&b);
    struct gossip_state put = {.host_id = id(2),
                               .generation = 6,
                               .since = 0,
                               .upto = 300,
                               .heartbeat = 299,
                               .age_us = 12345,
                               .values_count = 3};
    gossip_put_state(&b, &put);
    put_values(&b, 2, 3);
    gossip_end_count(&b, place, 1);
    struct gossip_message m;
    assert_int_equal(gossip_message_decode(buf_bytes(&b), &m), OK);
    assert_int_equal(m.kind, GOSSIP_ACK);
    assert_memory_equal(&m.sender.host_id, &s.host_id, 16);
    assert_int_equal(m.sender.generation, UINT32_MAX);
    assert_true(m.sender.heartbeat == 1ull << 62);
    assert_true(address_equal(m.sender.address, s.address));
    assert_int_equal(m.digests_count, 1);
    struct gossip_digest d = gossip_take_digest(&m.digests);
    struct uuid first = id(1);
    assert_memory_equal(&d.host_id, &first, 16);
    assert_int_equal(d.generation, 5);
    assert_true(d.version == 1ull << 40);
    struct gossip_state got = gossip_take_state(&m.states);
    assert_int_equal(got.upto, 300);
    assert_int_equal(got.heartbeat, 299);
    assert_int_equal(got.age_us, 12345);
    struct gossip_entry e = gossip_take_entry(&got.values);
    assert_int_equal(e.key, GOSSIP_ADDRESS);
    e = gossip_take_entry(&got.values);
    assert_int_equal(e.version, 2);
    assert_int_equal(e.value.n, 3);
    buf_free(&b);
}

static void check_refused(struct bytes message)
{
    struct gossip_message m;
    assert_int_equal(gossip_message_decode(message, &m), ERR_CORRUPT);
    struct gossip *g = machine(1, NULL);
    assert_int_equal(gossip_receive(g, at(0), address(2), message), ERR_CORRUPT);
    struct gossip_send s;
    struct gossip_event e;
    assert_false(gossip_next_send(g, &s));
    assert_false(gossip_next_event(g, &e));
    assert_int_equal(gossip_nodes_count(g), 1);
    gossip_free(g);
}

static void test_cut_or_lengthened(void **state)
{
    (void)state;
    struct buf b = states(2, 2, 3, 10);
    for (size_t n = 0; n < b.n; n++) {
        uint8_t *copy = malloc(n + 1);
        memcpy(copy, b.p, n);
        check_refused(bytes_of(copy, n));
        free(copy);
    }
    buf_u8(&b, 0);
    check_refused(buf_bytes(&b));
    buf_free(&b);
}

// A message of one state whose head and only value are these.
static void check_state(struct gossip_state s, struct gossip_entry e, err_t expected)
{
    struct buf b = {0};
    struct gossip_sender from = sender(2);
    gossip_put_sender(&b, GOSSIP_STATES, &from);
    size_t place = gossip_begin_count(&b);
    gossip_put_state(&b, &s);
    for (uint8_t i = 0; i < s.values_count; i++)
        gossip_put_entry(&b, &e);
    gossip_end_count(&b, place, 1);
    struct gossip_message m;
    assert_int_equal(gossip_message_decode(buf_bytes(&b), &m), expected);
    if (expected != OK)
        check_refused(buf_bytes(&b));
    buf_free(&b);
}

static void test_wrong_states(void **state)
{
    (void)state;
    static const uint8_t bad_address[] = {5, 1, 2, 3, 4, 5, 0, 1};
    uint8_t *large = calloc(1, GOSSIP_VALUE_MAX + 1);
    struct gossip_state s = {
        .host_id = id(2), .generation = 1, .since = 5, .upto = 9, .values_count = 1};
    struct gossip_entry e = {GOSSIP_DC, 7, bytes_str("dc")};
    check_state(s, e, OK);
#define WITH(base, field, value, expected) \
    do {                                   \
        struct gossip_state was = s;       \
        struct gossip_entry entry_was = e; \
        base.field = value;                \
        check_state(s, e, expected);       \
        s = was;                           \
        e = entry_was;                     \
    } while (0)
    WITH(s, generation, 0, ERR_CORRUPT);
    WITH(s, since, 10, ERR_CORRUPT);
    WITH(s, since, 7, ERR_CORRUPT);
    WITH(s, upto, 6, ERR_CORRUPT);
    WITH(s, upto, UINT64_MAX, ERR_CORRUPT);
    WITH(s, heartbeat, UINT64_MAX, ERR_CORRUPT);
    WITH(s, age_us, UINT64_MAX, ERR_CORRUPT);
    WITH(s, age_us, GOSSIP_AGE_US_MAX, OK);
    WITH(s, values_count, 2, ERR_CORRUPT); // the same version twice
    WITH(e, key, 0, ERR_CORRUPT);
    WITH(e, key, 31, OK);
    WITH(e, key, 32, ERR_CORRUPT);
    WITH(e, key, 255, ERR_CORRUPT);
    WITH(e, value, bytes_of(large, GOSSIP_VALUE_MAX), OK);
    WITH(e, value, bytes_of(large, GOSSIP_VALUE_MAX + 1), ERR_CORRUPT);
    e.key = GOSSIP_ADDRESS;
    WITH(e, value, bytes_of(bad_address, sizeof bad_address), ERR_CORRUPT);
    WITH(e, value, bytes_str(""), ERR_CORRUPT);
#undef WITH
    free(large);
}

// What begins after more than is known is not taken, but asked for from where the gap begins.
static void check_gap(struct gossip *g, uint64_t since, uint64_t asked)
{
    struct buf b = {0};
    struct gossip_sender from = sender(3);
    gossip_put_sender(&b, GOSSIP_STATES, &from);
    size_t place = gossip_begin_count(&b);
    struct gossip_state s = {.host_id = id(2),
                             .generation = 1000,
                             .since = since,
                             .upto = since + 1,
                             .heartbeat = 3,
                             .values_count = 1};
    gossip_put_state(&b, &s);
    gossip_put_entry(&b, &(struct gossip_entry){GOSSIP_SCHEMA, since + 1, bytes_str("new")});
    gossip_end_count(&b, place, 1);
    assert_int_equal(gossip_receive(g, at(0), address(3), buf_bytes(&b)), OK);
    assert_null(gossip_value(g, &s.host_id, GOSSIP_SCHEMA).p);
    struct gossip_send out;
    struct gossip_message m;
    assert_true(gossip_next_send(g, &out));
    assert_int_equal(gossip_message_decode(out.message, &m), OK);
    assert_int_equal(m.kind, GOSSIP_ACK);
    assert_int_equal(m.digests_count, 1);
    struct gossip_digest d = gossip_take_digest(&m.digests);
    assert_memory_equal(&d.host_id, &s.host_id, sizeof d.host_id);
    assert_int_equal(d.generation, asked ? 1000 : 0);
    assert_int_equal(d.version, asked);
    drop_all(g);
    buf_free(&b);
}

static void test_gap(void **state)
{
    (void)state;
    struct gossip *g = machine(1, NULL);
    check_gap(g, 5, 0);
    assert_int_equal(gossip_nodes_count(g), 1);
    struct buf b = states(2, 2, 1, 4);
    assert_int_equal(gossip_receive(g, at(0), address(2), buf_bytes(&b)), OK);
    drop_all(g);
    check_gap(g, 4, 3);
    buf_free(&b);
    gossip_free(g);
}

static void test_damaged(void **state)
{
    (void)state;
    struct prng random;
    prng_init(&random, 1);
    struct gossip *g = machine(1, NULL);
    struct buf b = states(2, 2, 4, 10);
    for (int i = 0; i < 20000; i++) {
        uint8_t *copy = malloc(b.n);
        memcpy(copy, b.p, b.n);
        for (uint64_t flips = 1 + prng_below(&random, 4); flips > 0; flips--)
            copy[prng_below(&random, b.n)] ^= (uint8_t)(1u << prng_below(&random, 8));
        err_t err = gossip_receive(g, at(i * MS), address(2), bytes_of(copy, b.n));
        assert_true(err == OK || err == ERR_CORRUPT);
        drop_all(g);
        free(copy);
    }
    buf_free(&b);
    gossip_free(g);
}

// What a peer says that this node once was: node 1, at its own address, with that generation.
static void say_that_it_was(struct gossip *g, uint32_t generation)
{
    struct buf b = {0};
    struct gossip_sender from = sender(2);
    gossip_put_sender(&b, GOSSIP_STATES, &from);
    size_t place = gossip_begin_count(&b);
    struct gossip_state s = {
        .host_id = id(1), .generation = generation, .upto = 3, .heartbeat = 3, .values_count = 3};
    gossip_put_state(&b, &s);
    put_values(&b, 1, 4);
    gossip_end_count(&b, place, 1);
    assert_int_equal(gossip_receive(g, at(0), address(2), buf_bytes(&b)), OK);
    drop_all(g);
    buf_free(&b);
}

// A generation that was lost is gone above, but nobody leads a node to the last one that there is.
static void test_generations_without_end(void **state)
{
    (void)state;
    struct gossip *g = machine(1, NULL);
    const uint32_t year = 365 * 86400, now_s = 1700000000;
    say_that_it_was(g, now_s);
    assert_int_equal(gossip_generation(g), now_s + 1);
    for (int i = 0; i < 200; i++) {
        uint64_t next = (uint64_t)gossip_generation(g) + year;
        say_that_it_was(g, next < UINT32_MAX ? (uint32_t)next : UINT32_MAX - 1);
        say_that_it_was(g, gossip_generation(g) + 10);
    }
    assert_in_range(gossip_generation(g), now_s + 1, now_s + year + 1);
    gossip_free(g);
}

// Of a generation that is years ahead only the node itself is believed.
static void test_hearsay_of_another_age(void **state)
{
    (void)state;
    struct gossip *g = machine(1, NULL);
    struct gossip_state s = {.host_id = id(3),
                             .generation = 1700000000 + 2 * 365 * 86400,
                             .upto = 3,
                             .heartbeat = 3,
                             .values_count = 3};
    for (uint32_t by = 2; by <= 3; by++) {
        struct buf b = {0};
        struct gossip_sender from = sender(by);
        from.generation = by == 3 ? s.generation : from.generation;
        gossip_put_sender(&b, GOSSIP_STATES, &from);
        size_t place = gossip_begin_count(&b);
        gossip_put_state(&b, &s);
        put_values(&b, 3, 4);
        gossip_end_count(&b, place, 1);
        assert_int_equal(gossip_receive(g, at(0), address(by), buf_bytes(&b)), OK);
        assert_int_equal(gossip_is_up(g, &s.host_id), by == 3);
        buf_free(&b);
    }
    gossip_free(g);
}

/* --- Bounds ----------------------------------------------------------------------------------- */

static void test_more_nodes_than_there_can_be(void **state)
{
    (void)state;
    struct gossip *g = machine(1, NULL);
    struct buf b = states(4, 4, 1, 4);
    assert_int_equal(gossip_receive(g, at(0), address(4), buf_bytes(&b)), OK);
    buf_free(&b);
    for (uint32_t first = 1000; first < 9000; first += 1000) {
        b = states(2, first, 1000, 4);
        assert_int_equal(gossip_receive(g, at(first), address(2), buf_bytes(&b)), OK);
        assert_in_range(gossip_nodes_count(g), 1000, MEMBERS_MAX);
        drop_all(g);
        buf_free(&b);
    }
    assert_int_equal(gossip_nodes_count(g), MEMBERS_MAX);
    // One that speaks for itself still finds room, and those who do are not the next to give way.
    b = states(3, 3, 1, 4);
    assert_int_equal(gossip_receive(g, at(SECOND), address(3), buf_bytes(&b)), OK);
    buf_free(&b);
    b = states(2, 20000, 3999, 4);
    assert_int_equal(gossip_receive(g, at(SECOND), address(2), buf_bytes(&b)), OK);
    buf_free(&b);
    struct uuid real = id(3), first_real = id(4);
    assert_true(gossip_is_up(g, &real));
    assert_true(gossip_is_up(g, &first_real));
    assert_int_equal(gossip_nodes_count(g), MEMBERS_MAX);
    // A round of such a cluster stays small.
    drop_all(g);
    gossip_tick(g, at(2 * SECOND));
    struct gossip_send s;
    size_t bytes = 0;
    while (gossip_next_send(g, &s))
        bytes += s.message.n;
    assert_in_range(bytes, 1, 128 * 1024);
    gossip_free(g);
}

static void test_values_too_large_together(void **state)
{
    (void)state;
    struct gossip *g = machine(1, NULL);
    for (uint32_t first = 1000; first < 4000; first += 500) {
        struct buf b = states(2, first, 500, GOSSIP_VALUE_MAX);
        assert_int_equal(gossip_receive(g, at(first), address(2), buf_bytes(&b)), OK);
        drop_all(g);
        buf_free(&b);
    }
    struct now now = at(10 * SECOND);
    size_t bytes = 0;
    for (size_t i = 0; i < gossip_nodes_count(g); i++) {
        struct uuid node = gossip_node_at(g, i, now).host_id;
        bytes += gossip_value(g, &node, GOSSIP_DC).n + gossip_value(g, &node, GOSSIP_RACK).n;
    }
    assert_in_range(bytes, GOSSIP_BYTES_MAX - 3 * GOSSIP_VALUE_MAX, GOSSIP_BYTES_MAX);
    // An answer does not say it all at once.
    struct buf b = {0};
    struct gossip_sender from = sender(2);
    gossip_put_sender(&b, GOSSIP_SYN, &from);
    gossip_put_flags(&b, true);
    gossip_end_count(&b, gossip_begin_count(&b), 0);
    assert_int_equal(gossip_receive(g, now, address(2), buf_bytes(&b)), OK);
    struct gossip_send s;
    assert_true(gossip_next_send(g, &s));
    assert_in_range(s.message.n, 1, 300 * 1024);
    buf_free(&b);
    gossip_free(g);
}

static size_t exchange(struct gossip *from, struct gossip *to, uint32_t from_number, struct now now)
{
    struct gossip_send s;
    struct gossip_event e;
    size_t largest = 0;
    while (gossip_next_send(from, &s)) {
        uint32_t place = s.to.ip[3];
        if (place != 1 && place != 2)
            continue;
        largest = s.message.n > largest ? s.message.n : largest;
        assert_int_equal(gossip_receive(to, now, address(from_number), s.message), OK);
    }
    while (gossip_next_event(from, &e))
        ;
    return largest;
}

// What is known of thousands of nodes goes over in parts, none of them large.
static void test_thousands_of_nodes(void **state)
{
    (void)state;
    struct address first = address(1);
    struct gossip *a = machine(1, NULL), *b = machine(2, &first);
    for (uint32_t i = 0; i < 3; i++) {
        struct buf m = states(100, (i + 1) << 8, 1000, 200);
        // 1000 nodes from there, whose addresses do not end in 1 or 2.
        assert_int_equal(gossip_receive(a, at(0), address(100), buf_bytes(&m)), OK);
        buf_free(&m);
    }
    size_t known = gossip_nodes_count(a);
    assert_true(known > 1500);
    drop_all(a);
    int rounds = 0;
    for (; gossip_nodes_count(b) < known + 1 && rounds < 40; rounds++) {
        struct now now = at(rounds * 500ll * MS);
        gossip_tick(a, now);
        gossip_tick(b, now);
        for (int hop = 0; hop < 4; hop++) {
            assert_in_range(exchange(a, b, 1, now), 0, 300 * 1024);
            assert_in_range(exchange(b, a, 2, now), 0, 300 * 1024);
        }
    }
    // Until their own word is overdue, 16 rounds long, those nodes are asked as if they lived.
    assert_in_range(rounds, 1, 30);
    gossip_free(a);
    gossip_free(b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_written_is_read),
        cmocka_unit_test(test_cut_or_lengthened),
        cmocka_unit_test(test_wrong_states),
        cmocka_unit_test(test_gap),
        cmocka_unit_test(test_damaged),
        cmocka_unit_test(test_generations_without_end),
        cmocka_unit_test(test_hearsay_of_another_age),
        cmocka_unit_test(test_more_nodes_than_there_can_be),
        cmocka_unit_test(test_values_too_large_together),
        cmocka_unit_test(test_thousands_of_nodes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
