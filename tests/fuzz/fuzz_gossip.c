// Bytes as what peers say to a gossip machine: first as one message, then as a script of messages,
// good states of a few nodes, times that pass, broken links and this node's own doings. A second
// machine talks to the first all the while. Nothing may be misled: what a machine sends decodes,
// who is up changes only by an event, what is known of a node is never of an older generation than
// before.
#include "server/cluster/gossip/gossip_codec.h"

#include <stdlib.h>

enum { MS = 1000, HOPS_MAX = 8, NODES = 16 };

struct world {
    struct gossip *machines[2];
    int64_t now_us;
    bool up[NODES];
    uint32_t generations[NODES];
};

static void require(bool x)
{
    if (!x)
        abort();
}

static struct uuid id(unsigned i)
{
    return (struct uuid){.b = {[15] = (uint8_t)(i % NODES)}};
}

static struct address address(unsigned i)
{
    return (struct address){.ip = {127, 0, 0, (uint8_t)i}, .ip_bytes = 4, .port = 7000};
}

static struct now now_of(const struct world *w)
{
    return (struct now){{w->now_us}, {w->now_us + 1000000000}};
}

static struct gossip *machine(unsigned i)
{
    struct address seed = address(0);
    struct gossip_options o = {
        .host_id = id(i),
        .generation = 10,
        .address = address(i),
        .seeds = &seed,
        .seeds_count = 1,
        .interval_us = 500 * MS,
        .phi_threshold = 8,
        .silent_us_max = 10000 * MS,
        .seed = i,
    };
    return gossip_new(&o, (struct now){0});
}

// Of a decoded message: written again from its parts, it is read as the same.
static void check_decode(struct bytes in)
{
    struct gossip_message m;
    if (gossip_message_decode(in, &m) != OK)
        return;
    for (uint16_t i = 0; i < m.digests_count; i++)
        gossip_take_digest(&m.digests);
    struct buf b = {0};
    for (uint16_t i = 0; i < m.states_count; i++) {
        struct gossip_state s = gossip_take_state(&m.states);
        gossip_put_state(&b, &s);
        for (uint8_t k = 0; k < s.values_count; k++) {
            struct gossip_entry e = gossip_take_entry(&s.values);
            require(e.key > 0 && e.key < GOSSIP_KEYS_MAX && e.value.n <= GOSSIP_VALUE_MAX);
            gossip_put_entry(&b, &e);
        }
    }
    require(cur_ok(&m.states) && b.n <= in.n);
    buf_free(&b);
}

static void check_events(struct world *w)
{
    struct gossip_event e;
    while (gossip_next_event(w->machines[0], &e)) {
        struct uuid known = id(e.host_id.b[15]);
        if (e.host_id.b[15] >= NODES || memcmp(&known, &e.host_id, sizeof known) != 0)
            continue;
        if (e.kind == GOSSIP_UP || e.kind == GOSSIP_DOWN) {
            require(w->up[e.host_id.b[15]] == (e.kind == GOSSIP_DOWN));
            w->up[e.host_id.b[15]] = e.kind == GOSSIP_UP;
        }
    }
    while (gossip_next_event(w->machines[1], &e))
        ;
}

static void check_nodes(struct world *w)
{
    const struct gossip *g = w->machines[0];
    for (size_t i = 0; i < gossip_nodes_count(g); i++) {
        struct gossip_node n = gossip_node_at(g, i, now_of(w));
        unsigned k = n.host_id.b[15] % NODES;
        struct uuid known = id(k);
        if (memcmp(&known, &n.host_id, sizeof known) != 0 || n.is_self)
            continue;
        require(n.up == w->up[k]);
        require(n.generation >= w->generations[k]);
        w->generations[k] = n.generation;
    }
}

// What a machine sends to the other comes there; the rest is only looked at.
static void settle(struct world *w)
{
    for (int hop = 0; hop < HOPS_MAX; hop++)
        for (unsigned i = 0; i < 2; i++) {
            struct gossip_send s;
            while (gossip_next_send(w->machines[i], &s)) {
                struct gossip_message m;
                require(gossip_message_decode(s.message, &m) == OK);
                if (address_equal(s.to, address(!i)))
                    require(gossip_receive(w->machines[!i], now_of(w), address(i), s.message) ==
                            OK);
            }
        }
    check_events(w);
    check_nodes(w);
}

// A message that is well formed, of small numbers.
static void say_state(struct world *w, struct cur *c)
{
    struct buf b = {0}, a = {0};
    unsigned from = cur_u8(c);
    struct gossip_sender s = {.host_id = id(from),
                              .generation = 1 + cur_u8(c) % 32u,
                              .heartbeat = cur_u8(c),
                              .address = address(from)};
    gossip_put_sender(&b, GOSSIP_STATES, &s);
    gossip_put_address(&a, address(cur_u8(c)));
    size_t place = gossip_begin_count(&b);
    struct gossip_state state = {.host_id = id(cur_u8(c)), .generation = 1 + cur_u8(c) % 32u};
    state.since = cur_u8(c) % 8;
    state.upto = state.since + 2;
    state.heartbeat = cur_u8(c);
    state.age_us = cur_u8(c) * 100ull * MS;
    state.values_count = 2;
    gossip_put_state(&b, &state);
    gossip_put_entry(&b, &(struct gossip_entry){GOSSIP_ADDRESS, state.since + 1, buf_bytes(&a)});
    gossip_put_entry(&b, &(struct gossip_entry){GOSSIP_STATUS, state.since + 2,
                                                bytes_str(cur_u8(c) % 4 ? "NORMAL" : "shutdown")});
    gossip_end_count(&b, place, 1);
    require(gossip_receive(w->machines[0], now_of(w), address(from), buf_bytes(&b)) == OK);
    buf_free(&a);
    buf_free(&b);
}

static void step(struct world *w, struct cur *c)
{
    struct gossip *g = w->machines[0];
    struct uuid node;
    switch (cur_u8(c) % 8) {
    case 0: {
        struct bytes message = cur_take(c, cur_u8(c));
        err_t err = message.p ? gossip_receive(g, now_of(w), address(3), message) : OK;
        require(err == OK || err == ERR_CORRUPT);
        break;
    }
    case 1: w->now_us += cur_u8(c) * 100ll * MS; break;
    case 2: gossip_announce(g, 2 + 1 + cur_u8(c) % 20, cur_take(c, cur_u8(c) % 8u)); break;
    case 3: {
        uint8_t where = cur_u8(c);
        node = id(where % 8);
        if (where & 0x80)
            gossip_reached(g, now_of(w), address(where / 8 % 8), &node);
        else
            gossip_unreached(g, now_of(w), address(where));
        break;
    }
    case 4:
        node = id(cur_u8(c));
        gossip_forget(g, &node);
        if (memcmp(&node, &(struct uuid){0}, sizeof node) != 0)
            w->up[node.b[15]] = false;
        break;
    case 5: gossip_enable(g, now_of(w), cur_u8(c) % 4); break;
    default: say_state(w, c); break;
    }
    for (unsigned i = 0; i < 2; i++)
        gossip_tick(w->machines[i], now_of(w));
    settle(w);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes input = bytes_of(data, size);
    struct world w = {.machines = {machine(0), machine(1)}};
    check_decode(input);
    err_t err = gossip_receive(w.machines[0], now_of(&w), address(3), input);
    require(err == OK || err == ERR_CORRUPT);
    settle(&w);
    struct cur c = cur_of(input);
    while (!cur_at_end(&c))
        step(&w, &c);
    gossip_free(w.machines[0]);
    gossip_free(w.machines[1]);
    return 0;
}
