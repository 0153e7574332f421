/* How this node takes others: see enum internode_trust. A cluster founded before nodes had keys
 * goes on without TLS until every member says that it has the key, or until somebody has made a
 * role: from then on whoever could be a node could be anybody. */
#include "server/control/control_priv.h"

/* The trust, and the mark of the key. Of several that were started as the first of their own seeds,
 * each has drawn a key: one with another key than ours lacks ours, or all would shut each other
 * out. */
enum { VALUE_BYTES = 5 };

static enum internode_trust trust_of(const struct control *c, const struct uuid *host_id)
{
    struct bytes v = gossip_value(c->gossip, host_id, GOSSIP_INTERNODE);
    if (v.n != VALUE_BYTES || v.p[0] > INTERNODE_CLOSED)
        return INTERNODE_OPEN;
    bool lacks = v.p[0] == INTERNODE_EITHER && c->options.key_mark &&
                 load_be32(v.p + 1) != c->options.key_mark;
    return lacks ? INTERNODE_OPEN : v.p[0];
}

void trust_announce(struct control *c)
{
    uint8_t value[VALUE_BYTES] = {(uint8_t)c->trust};
    store_be32(value + 1, c->options.key_mark);
    gossip_announce(c->gossip, GOSSIP_INTERNODE, bytes_of(value, sizeof value));
}

const struct metadata_member *control_least_trusted(const struct control *c, bool only_up,
                                                    enum internode_trust least)
{
    const struct metadata_state *s = metadata_current(c->metadata);
    for (uint32_t i = 0; s && i < s->members_count; i++) {
        const struct uuid *id = &s->members[i].host_id;
        enum internode_trust trust = control_is_self(c, id) ? c->trust : trust_of(c, id);
        if (trust < least && (!only_up || control_is_up(c, id)))
            return &s->members[i];
    }
    return NULL;
}

void trust_settle(struct control *c)
{
    static const char closed[] = "1";
    const struct metadata_state *s = metadata_current(c->metadata);
    if (c->trust != INTERNODE_EITHER || s == NULL)
        return;
    bool all =
        c->options.trust_settles && control_least_trusted(c, false, INTERNODE_EITHER) == NULL;
    if (!all && s->access == NULL)
        return;
    /* Not written: the next start learns it again from the others. */
    err_t err = c->options.persist(c->options.ctx, bytes_str(CONTROL_TRUST_KEY), bytes_str(closed));
    (void)err;
    c->trust = INTERNODE_CLOSED;
    trust_announce(c);
}
