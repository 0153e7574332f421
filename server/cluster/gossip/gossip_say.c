/* What gossip says: see gossip_priv.h and gossip_codec.h for the messages. */
#include "server/cluster/gossip/gossip_priv.h"

#include <stdlib.h>

struct buf *say_begin(struct gossip *g, struct address to, enum gossip_kind kind)
{
    if (g->out_count == g->out_capacity) {
        g->out_capacity = g->out_capacity ? g->out_capacity * 2 : 16;
        g->out = xrealloc(g->out, g->out_capacity * sizeof *g->out);
    }
    struct outgoing *o = &g->out[g->out_count++];
    *o = (struct outgoing){.to = to};
    struct gossip_sender sender = {
        .host_id = g->self->host_id,
        .generation = g->self->generation,
        .heartbeat = g->self->heartbeat,
        .address = g->self->address,
    };
    gossip_put_sender(&o->message, kind, &sender);
    return &o->message;
}

/* --- SYN -------------------------------------------------------------------------------------- */

/* This node's own first, then the others from a place that is drawn anew, so that no node is always
 * the one cut off at the end. */
static size_t put_digests(struct gossip *g, struct buf *b)
{
    size_t count = 1, start = prng_below(&g->random, g->nodes_count);
    node_put_digest(g->self, b);
    for (size_t i = 0; i < g->nodes_count && count < GOSSIP_DIGESTS_SENT_MAX; i++) {
        const struct node *n = g->nodes[(start + i) % g->nodes_count];
        if (n == g->self || n->forgotten)
            continue;
        node_put_digest(n, b);
        count++;
    }
    return count;
}

void say_syn(struct gossip *g, struct address to)
{
    struct buf *b = say_begin(g, to, GOSSIP_SYN);
    gossip_put_flags(b, g->nodes_count - g->forgotten_count <= GOSSIP_DIGESTS_SENT_MAX);
    size_t at = gossip_begin_count(b);
    gossip_end_count(b, at, put_digests(g, b));
}

void say_digests(struct gossip *g, struct address to, struct bytes digests, size_t digests_count)
{
    struct buf *b = say_begin(g, to, GOSSIP_SYN);
    gossip_put_flags(b, false);
    size_t at = gossip_begin_count(b);
    buf_put_bytes(b, digests);
    gossip_end_count(b, at, digests_count);
}

void say_probe(struct gossip *g, struct node *n)
{
    n->probe_due = false;
    if (address_is_none(n->address) ||
        (n->was_probed && g->now.mono.us - n->probed.us < g->options.interval_us / 2))
        return;
    n->was_probed = true;
    n->probed = g->now.mono;
    struct buf *b = say_begin(g, n->address, GOSSIP_SYN);
    gossip_put_flags(b, false);
    size_t at = gossip_begin_count(b);
    node_put_digest(g->self, b);
    node_put_digest(n, b);
    gossip_end_count(b, at, 2);
}

/* --- States ----------------------------------------------------------------------------------- */

/* The keys changed after since, by version. */
static size_t changed_keys(const struct node *n, uint64_t since, uint8_t keys[GOSSIP_KEYS_MAX])
{
    size_t count = 0;
    for (uint8_t key = 1; key < GOSSIP_KEYS_MAX; key++) {
        uint64_t version = n->values[key].version;
        if (version <= since)
            continue;
        size_t i = count++;
        for (; i > 0 && n->values[keys[i - 1]].version > version; i--)
            keys[i] = keys[i - 1];
        keys[i] = key;
    }
    return count;
}

/* Whole, or up to where the message is full: then the rest is asked for with the next exchange. */
static void put_state(const struct gossip *g, struct buf *b, const struct node *n, uint64_t since)
{
    uint8_t keys[GOSSIP_KEYS_MAX];
    size_t count = changed_keys(n, since, keys), sent = 0;
    for (size_t bytes = b->n; sent < count && bytes < GOSSIP_STATES_BYTES_MAX; sent++)
        bytes += n->values[keys[sent]].n;
    struct gossip_state s = {
        .host_id = n->host_id,
        .generation = n->generation,
        .since = since,
        .upto = sent == count ? n->version : n->values[keys[sent - 1]].version,
        .heartbeat = n->heartbeat,
        .age_us = node_age_us(g, n),
        .values_count = (uint8_t)sent,
    };
    gossip_put_state(b, &s);
    for (size_t i = 0; i < sent; i++) {
        const struct value *v = &n->values[keys[i]];
        gossip_put_entry(b, &(struct gossip_entry){keys[i], v->version, bytes_of(v->p, v->n)});
    }
}

/* What is known of n beyond d; false when nothing is. */
static bool put_newer(const struct gossip *g, struct buf *b, const struct node *n,
                      const struct gossip_digest *d)
{
    if (b->n >= GOSSIP_STATES_BYTES_MAX)
        return false;
    if (n->generation > d->generation)
        put_state(g, b, n, 0);
    else if (n->generation == d->generation && n->version > d->version)
        put_state(g, b, n, d->version);
    else
        return false;
    return true;
}

/* All that no digest was about; begun somewhere, as it may not all fit. */
static size_t put_unmarked(struct gossip *g, struct buf *b)
{
    size_t count = 0, start = prng_below(&g->random, g->nodes_count);
    for (size_t i = 0; i < g->nodes_count && b->n < GOSSIP_STATES_BYTES_MAX; i++) {
        const struct node *n = g->nodes[(start + i) % g->nodes_count];
        if (n->mark == g->mark || n->forgotten)
            continue;
        put_state(g, b, n, 0);
        count++;
    }
    return count;
}

static bool is_newer(const struct gossip_digest *d, const struct node *n)
{
    return n == NULL || d->generation > n->generation ||
           (d->generation == n->generation && d->version > n->version);
}

/* Of a newer digest: from where on to ask. False: it is not wanted. */
static bool want(struct gossip *g, const struct gossip_sender *by, struct gossip_digest *d)
{
    const struct node *n = map_get(&g->by_id, bytes_of(d->host_id.b, sizeof d->host_id.b));
    if (d->generation == 0 || !node_can_be(g, by, &d->host_id, d->generation) || !is_newer(d, n) ||
        (n && n->forgotten && d->generation == n->generation))
        return false;
    /* Of itself a node asks for all: where it is said to live is what it needs. */
    bool goes_on = n && n != g->self && n->generation == d->generation;
    d->version = goes_on ? n->version : 0;
    d->generation = goes_on ? n->generation : 0;
    return true;
}

void say_ack(struct gossip *g, struct address to, const struct gossip_message *syn)
{
    struct buf *b = say_begin(g, to, GOSSIP_ACK);
    struct cur c = syn->digests;
    size_t at = gossip_begin_count(b), count = 0;
    for (uint16_t i = 0; i < syn->digests_count; i++) {
        struct gossip_digest d = gossip_take_digest(&c);
        if (!want(g, &syn->sender, &d))
            continue;
        gossip_put_digest(b, &d);
        count++;
    }
    gossip_end_count(b, at, count);
    at = gossip_begin_count(b);
    count = 0;
    g->mark++;
    c = syn->digests;
    for (uint16_t i = 0; i < syn->digests_count; i++) {
        struct gossip_digest d = gossip_take_digest(&c);
        struct node *n = node_find(g, &d.host_id);
        if (n == NULL || n->mark == g->mark)
            continue;
        n->mark = g->mark;
        count += put_newer(g, b, n, &d);
    }
    if (syn->is_complete)
        count += put_unmarked(g, b);
    gossip_end_count(b, at, count);
}

void say_states(struct gossip *g, struct address to, const struct gossip_message *ack)
{
    struct buf *b = say_begin(g, to, GOSSIP_STATES);
    struct cur c = ack->digests;
    size_t at = gossip_begin_count(b), count = 0;
    g->mark++;
    for (uint16_t i = 0; i < ack->digests_count; i++) {
        struct gossip_digest d = gossip_take_digest(&c);
        struct node *n = node_find(g, &d.host_id);
        if (n == NULL || n->mark == g->mark)
            continue;
        n->mark = g->mark;
        count += put_newer(g, b, n, &d);
    }
    gossip_end_count(b, at, count);
}

void say_state(struct gossip *g, struct address to, struct node *n)
{
    struct buf *b = say_begin(g, to, GOSSIP_STATES);
    size_t at = gossip_begin_count(b);
    put_state(g, b, n, 0);
    gossip_end_count(b, at, 1);
}

void say_news(struct gossip *g, struct address to)
{
    struct buf *b = say_begin(g, to, GOSSIP_STATES);
    size_t at = gossip_begin_count(b), count = 0, start = prng_below(&g->random, g->nodes_count);
    if (g->self->has_news) {
        put_state(g, b, g->self, g->self->news_since);
        count++;
    }
    for (size_t i = 0; i < g->nodes_count && b->n < GOSSIP_NEWS_BYTES_MAX; i++) {
        const struct node *n = g->nodes[(start + i) % g->nodes_count];
        if (!n->has_news || n == g->self)
            continue;
        put_state(g, b, n, n->news_since);
        count++;
    }
    gossip_end_count(b, at, count);
}

void say_request(struct gossip *g, struct address to, struct bytes digests, size_t digests_count)
{
    struct buf *b = say_begin(g, to, GOSSIP_ACK);
    size_t at = gossip_begin_count(b);
    buf_put_bytes(b, digests);
    gossip_end_count(b, at, digests_count);
    gossip_begin_count(b);
}
