/* Limits the connections that gossip opens in a large cluster.
 *
 * A contact is a node that has spoken to this one since it was last down, so there is a connection
 * with it. A message to any other node costs both a TLS handshake, which takes as much CPU time as
 * hundreds of messages. When CPU time is short, heartbeats are late, and every node wants to ask
 * the nodes that seem silent or down. Without a limit these handshakes delay the heartbeats
 * further, and the cluster stays down after the shortage is over.
 *
 * So gossip waits for only a few new contacts at once, and takes the time that one needs as the
 * measure of the load: it then addresses only its contacts for a multiple of that time. A node that
 * cannot be reached costs no handshake, and causes no pause. */
#include "server/cluster/gossip/gossip_priv.h"

enum {
    AWAITED_MAX = 3,
    /* After this time, a node that hangs no longer keeps others from being asked. */
    AWAITED_US = 8 * 1000 * 1000,
    PAUSE_FACTOR = 4,
    PAUSE_US_MAX = 10 * 1000 * 1000,
};

static bool is_awaited(const struct gossip *g, const struct node *n)
{
    return n->asked_at.us && g->now.mono.us - n->asked_at.us < AWAITED_US;
}

static size_t count_awaited(const struct gossip *g)
{
    size_t count = 0;
    for (size_t i = 0; i < g->nodes_count; i++)
        count += is_awaited(g, g->nodes[i]);
    return count;
}

bool contact_may_ask(struct gossip *g, struct node *n)
{
    if (n->is_contact || !gossip_is_large(g) || is_awaited(g, n))
        return true;
    if (g->now.mono.us < g->contacts_only_until.us || count_awaited(g) >= AWAITED_MAX)
        return false;
    n->asked_at = g->now.mono;
    return true;
}

void contact_made(struct gossip *g, struct node *n)
{
    n->is_contact = n->up;
    if (n->asked_at.us == 0)
        return;
    int64_t now_us = g->now.mono.us, pause_us = g->contacts_only_until.us - now_us;
    pause_us = (pause_us > 0 ? pause_us : 0) + PAUSE_FACTOR * (now_us - n->asked_at.us);
    g->contacts_only_until.us = now_us + (pause_us < PAUSE_US_MAX ? pause_us : PAUSE_US_MAX);
    n->asked_at.us = 0;
}
