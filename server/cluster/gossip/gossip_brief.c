/* Briefs: what a large cluster exchanges in its rounds, as digests of all nodes would be too many.
 * Mostly nothing is new but heartbeats, and those of two nodes are a few apart. So a brief has two
 * bytes of each node, the end of its version and its age, in the order of the table. Nodes come in
 * buckets, each with a check of who they are and of all that the two bytes leave out. Where the
 * receiver comes to the same check it takes the heartbeats; of the other buckets digests are
 * exchanged, as in a small cluster. gossip_codec.h has the bytes. */
#include "server/cluster/gossip/gossip_priv.h"

enum { BUCKET_NODES = 16 /* on average, at most */ };

/* The nodes of one bucket: a piece of the table, in which forgotten ones do not count. */
struct bucket {
    struct node **first, **end;
    uint32_t count;
};

/* Returns bucket i of 2^bits, which begins where the one before ends. */
static struct bucket next_bucket(const struct gossip *g, struct node **first, uint8_t bits,
                                 uint32_t i)
{
    struct bucket b = {.first = first, .end = first};
    for (; b.end < g->nodes + g->nodes_count && (*b.end)->place >> 32 >> (32 - bits) == i; b.end++)
        b.count += !(*b.end)->forgotten;
    return b;
}

static uint64_t add_to_check(uint64_t check, const struct node *n, uint64_t version)
{
    check = gossip_mix(check + n->place + n->generation);
    return gossip_mix(gossip_mix(check + n->changed) + version);
}

static void put_bucket(const struct gossip *g, const struct bucket *b, struct buf *out)
{
    uint64_t check = 0;
    buf_varint(out, b->count);
    uint8_t *beat = buf_extend(out, 2 * (size_t)b->count);
    for (struct node **at = b->first; at < b->end; at++) {
        if ((*at)->forgotten)
            continue;
        uint64_t age = (node_age_us(g, *at) + GOSSIP_AGE_UNIT_US / 2) / GOSSIP_AGE_UNIT_US;
        *beat++ = (uint8_t)(*at)->version;
        *beat++ = age < UINT8_MAX ? (uint8_t)age : UINT8_MAX;
        check = add_to_check(check, *at, (*at)->version);
    }
    buf_be64(out, check);
}

void brief_say(struct gossip *g, struct address to, bool is_answer)
{
    uint8_t bits = 0;
    while (gossip_nodes_count(g) > (size_t)BUCKET_NODES << bits)
        bits++;
    struct buf *out = say_begin(g, to, GOSSIP_BRIEF);
    struct bucket b = {.end = g->nodes};
    gossip_put_brief(out, is_answer, bits);
    for (uint32_t i = 0; i < 1u << bits; i++) {
        b = next_bucket(g, b.end, bits, i);
        put_bucket(g, &b, out);
    }
}

/* Returns the version that ends in that byte and is nearest to the one that is known. */
static uint64_t version_of(const struct node *n, uint8_t end)
{
    return n->version + (uint64_t)(int64_t)(int8_t)(uint8_t)(end - n->version);
}

/* True if the sender knows the same nodes and values. Of this node it may know no more than
 * there is: it remembers another life then, which only its state can tell. */
static bool is_alike(const struct gossip *g, const struct bucket *b,
                     const struct gossip_bucket *theirs)
{
    const uint8_t *beat = theirs->beats;
    uint64_t check = 0;
    if (b->count != theirs->count)
        return false;
    for (struct node **at = b->first; at < b->end; at++) {
        if ((*at)->forgotten)
            continue;
        uint64_t version = version_of(*at, beat[0]);
        if (version > (*at == g->self ? g->self->version : GOSSIP_VERSION_MAX))
            return false;
        check = add_to_check(check, *at, version);
        beat += 2;
    }
    return check == theirs->check;
}

/* A version that is newer than the newest value is that of a heartbeat. */
static void take_beats(struct gossip *g, const struct bucket *b, const uint8_t *beat)
{
    for (struct node **at = b->first; at < b->end; at++) {
        struct node *n = *at;
        if (n->forgotten)
            continue;
        uint64_t version = version_of(n, beat[0]);
        if (version > n->version) {
            n->version = version;
            node_hear(g, n, version, beat[1] * GOSSIP_AGE_UNIT_US, false);
        }
        beat += 2;
    }
}

void brief_take(struct gossip *g, struct address from, const struct gossip_message *m)
{
    struct cur c = m->buckets;
    struct bucket b = {.end = g->nodes};
    struct buf digests = {0};
    size_t digests_count = 0;
    for (uint32_t i = 0; i < 1u << m->bucket_bits; i++) {
        struct gossip_bucket theirs = gossip_take_bucket(&c);
        b = next_bucket(g, b.end, m->bucket_bits, i);
        if (is_alike(g, &b, &theirs)) {
            take_beats(g, &b, theirs.beats);
            continue;
        }
        /* One of the two sends digests: who knows more nodes, else who began. */
        if (b.count + m->is_answer <= theirs.count)
            continue;
        for (struct node **at = b.first; at < b.end; at++)
            if (!(*at)->forgotten)
                node_put_digest(*at, &digests);
        digests_count += b.count;
    }
    if (!m->is_answer)
        brief_say(g, from, true);
    if (digests_count)
        say_digests(g, from, buf_bytes(&digests), digests_count);
    buf_free(&digests);
}
