/* Two clusters with one name and one key. Their nodes refuse each other in the handshake, and both
 * sides note it for their health.
 *
 * Mostly one of them is an accident: a first seed has lost its disk, and has founded a cluster
 * before the members of its old one reached it. Such a node is *superseded*: it lets its clients go
 * and lets nobody join, but keeps running, so that its health can say why and no service manager
 * starts it again. Only a node that is dialled is superseded, and only in these cases:
 *
 *   this node's cluster            the cluster of the node that dials
 *   is one node, or has no tables  has tables, and a member at this node's address
 *   is one node without tables     has several members; older programs tell no more than that
 *
 * So a newcomer without tables never stops a cluster that has some, and nothing stops a cluster
 * that has both tables and several members.
 *
 * Two new nodes may also each found a cluster while the network between them is cut. One that finds
 * another cluster at one of its seeds exits, as long as it is one node without tables. The one with
 * the lower address first waits for GIVES_WAY_US whether the other goes. */
#include "server/control/control_priv.h"

enum {
    GIVES_WAY_US = 10 * 1000 * 1000,
    /* A node of another cluster is told of for so long after the last handshake with it. */
    REMEMBER_US = 60 * 1000 * 1000,
    FOUNDER = 1, /* the member number of a cluster's first node */
};

static bool is_recent(const struct control *c, const struct control_stranger *s)
{
    return !address_is_none(s->address) && c->now.mono.us - s->met.us < REMEMBER_US;
}

/* Takes the place of the same address, or else of the one that was met longest ago. */
static void note_stranger(struct control *c, struct address peer)
{
    struct control_stranger *all = c->elsewhere.strangers, *s = all;
    for (size_t i = 1; i < CONTROL_STRANGERS_MAX && !address_equal(s->address, peer); i++)
        if (address_equal(all[i].address, peer) || all[i].met.us < s->met.us)
            s = &all[i];
    *s = (struct control_stranger){peer, c->now.mono};
}

void elsewhere_forget(struct control *c, struct address peer)
{
    for (size_t i = 0; i < CONTROL_STRANGERS_MAX; i++)
        if (address_equal(c->elsewhere.strangers[i].address, peer))
            c->elsewhere.strangers[i] = (struct control_stranger){0};
}

void control_put_strangers(const struct control *c, struct buf *out)
{
    const char *comma = "";
    for (size_t i = 0; i < CONTROL_STRANGERS_MAX; i++) {
        char address[ADDRESS_TEXT_MAX];
        if (!is_recent(c, &c->elsewhere.strangers[i]))
            continue;
        address_format(c->elsewhere.strangers[i].address, address);
        buf_printf(out, "%s%s", comma, address);
        comma = ", ";
    }
}

bool control_is_superseded(const struct control *c)
{
    return !address_is_none(c->elsewhere.superseded_by);
}

struct address control_superseded_by(const struct control *c)
{
    return c->elsewhere.superseded_by;
}

static void maybe_supersede(struct control *c, const struct metadata_state *s,
                            const struct elsewhere *e)
{
    char peer[ADDRESS_TEXT_MAX], own[ADDRESS_TEXT_MAX];
    bool is_alone = s->members_count == 1, is_empty = !metadata_state_holds_data(s);
    if (e->misses_member ? !is_alone && !is_empty : !is_alone || !is_empty || e->number <= FOUNDER)
        return;
    c->elsewhere.superseded_by = e->address;
    address_format(e->address, peer);
    address_format(c->node->internode, own);
    control_log(c, EVENT_CLUSTER, EVENT_WARN,
                "this node stops serving: it is in a new cluster, while %s is a member of an "
                "existing cluster of the same name. If this node has lost its disk, stop it, empty "
                "its data directory (keep internode.key), and start it with "
                "replace_address_first_boot: %s",
                peer, own);
}

static void maybe_give_way(struct control *c, const struct metadata_state *s, struct address peer)
{
    char address[ADDRESS_TEXT_MAX];
    if (s->members_count != 1 || metadata_state_holds_data(s) || !found_is_seed(c, peer))
        return;
    if (c->elsewhere.seed_since.us == 0)
        c->elsewhere.seed_since = c->now.mono;
    if (address_compare(c->node->internode, peer) < 0 &&
        c->now.mono.us - c->elsewhere.seed_since.us < GIVES_WAY_US)
        return;
    address_format(peer, address);
    buf_printf(&c->failed,
               "the seed %s belongs to another cluster of the same name, and this node has founded "
               "its own cluster, which has no tables: start this node with an empty directory to "
               "join the seed's cluster",
               address);
}

void control_elsewhere(struct control *c, struct now now, const struct elsewhere *e)
{
    const struct metadata_state *s = metadata_current(c->metadata);
    c->now = now;
    if (c->failed.n || s == NULL)
        return;
    note_stranger(c, e->address);
    if (control_is_superseded(c))
        return;
    if (e->has_dialled)
        maybe_supersede(c, s, e);
    else
        maybe_give_way(c, s, e->address);
}
