/* Whom a node of a large cluster talks to. A connection costs a handshake and memory at both ends,
 * so each node has a few neighbours: the living nodes that a hash of the two puts nearest to it.
 * They stay while others come and go, and mostly have it as a neighbour too. Some are of its own
 * datacenter, which so stays in touch when it is cut off. A node approaches new neighbours one at a
 * time, and the nearest of its contacts (gossip_contacts.c) stand in for them meanwhile. While
 * nodes come in a crowd it approaches none, because the nearest would be others in each round.
 *
 * What a node announces goes from neighbour to neighbour at once, as news: each passes it on once,
 * to a few. Who is left out has it with its next rounds. */
#include "server/cluster/gossip/gossip_priv.h"

enum {
    NEAR_LOCAL = 3, /* of GOSSIP_NEAR_MAX are of this datacenter, if it has so many */
    NEWS_FANOUT = 3,
    NEWS_GAP_US = 50 * 1000, /* what comes meanwhile goes together */
    /* A crowd is more new nodes, each within CROWD_US of the last; it is over when none comes. */
    CROWD_NODES = 8,
    CROWD_US = 1500 * 1000,
    APPROACH_US = 1000 * 1000, /* between two new neighbours */
};

/* The nearest nodes so far, the nearest first. */
struct nearest {
    struct node *nodes[GOSSIP_NEAR_MAX];
    uint64_t distances[GOSSIP_NEAR_MAX];
    size_t count;
};

static void consider(struct nearest *l, struct node *n, uint64_t distance)
{
    if (l->count == GOSSIP_NEAR_MAX && distance >= l->distances[GOSSIP_NEAR_MAX - 1])
        return;
    size_t i = l->count < GOSSIP_NEAR_MAX ? l->count++ : GOSSIP_NEAR_MAX - 1;
    for (; i > 0 && l->distances[i - 1] > distance; i--) {
        l->nodes[i] = l->nodes[i - 1];
        l->distances[i] = l->distances[i - 1];
    }
    l->nodes[i] = n;
    l->distances[i] = distance;
}

static size_t take(const struct nearest *l, size_t from, size_t count_max, struct node **out,
                   size_t count)
{
    for (size_t i = from; i < l->count && count < count_max; i++)
        out[count++] = l->nodes[i];
    return count;
}

void near_note_new(struct gossip *g)
{
    g->new_count = g->now.mono.us - g->new_at.us < CROWD_US ? g->new_count + 1 : 1;
    g->new_at = g->now.mono;
}

bool gossip_is_crowded(const struct gossip *g)
{
    return g->new_count > CROWD_NODES && g->now.mono.us - g->new_at.us < CROWD_US;
}

static size_t find_nearest(const struct gossip *g, bool of_contacts,
                           struct node *out[GOSSIP_NEAR_MAX])
{
    struct nearest local = {0}, far = {0};
    for (size_t i = 0; i < g->nodes_count; i++) {
        struct node *n = g->nodes[i];
        if (n != g->self && n->up && (n->is_contact || !of_contacts) && !node_is_doubtful(g, n) &&
            !address_is_none(n->address))
            consider(n->dc_mark == g->self->dc_mark ? &local : &far, n,
                     gossip_mix(n->place ^ g->self->place));
    }
    size_t locals = take(&local, 0, NEAR_LOCAL, out, 0);
    return take(&local, locals, GOSSIP_NEAR_MAX, out, take(&far, 0, GOSSIP_NEAR_MAX, out, locals));
}

size_t near_find(const struct gossip *g, struct node *out[GOSSIP_NEAR_MAX])
{
    return find_nearest(g, true, out);
}

struct node *near_approach(struct gossip *g)
{
    if (gossip_is_crowded(g) || g->now.mono.us < g->approach_at.us)
        return NULL;
    struct node *near[GOSSIP_NEAR_MAX], *chosen = NULL;
    size_t count = find_nearest(g, false, near);
    /* One that has not answered must not keep the others waiting. */
    for (size_t i = 0; i < count; i++)
        if (!near[i]->is_contact && (chosen == NULL || near[i]->asked_at.us < chosen->asked_at.us))
            chosen = near[i];
    if (chosen)
        g->approach_at.us = g->now.mono.us + APPROACH_US;
    return chosen;
}

void near_note_news(struct gossip *g, struct node *n, uint64_t since)
{
    if (!n->has_news || since < n->news_since)
        n->news_since = since;
    n->has_news = g->has_news = true;
}

void near_tell_news(struct gossip *g, bool to_all)
{
    struct node *near[GOSSIP_NEAR_MAX];
    size_t count = near_find(g, near);
    for (size_t i = 0; i < count && (to_all || i < NEWS_FANOUT); i++)
        say_news(g, near[g->news_turn++ % count]->address);
    for (size_t i = 0; i < g->nodes_count; i++)
        g->nodes[i]->has_news = false;
    g->has_news = g->has_farewell = false;
    g->news_at.us = g->now.mono.us + (gossip_is_crowded(g) ? g->options.interval_us : NEWS_GAP_US);
}
