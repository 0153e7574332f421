/* The step by which a node enters a cluster that lacks some features up to FEATURES_FLOOR, which
 * all other code assumes (server/cluster/features.h).
 *
 * Until they are in force, control runs only gossip and the metadata log, and publishes no view. It
 * proposes them regardless of holds, because the previous release knows them all. If a node of an
 * even older release is running, this node stops instead, and its directory stays as it was.
 *
 * Such a node may also be hung or cut off, and come back. This version refuses its requests, but
 * the previous release does not, and stream readers would pass over the writes that it leads. So a
 * rolling upgrade waits until every member is known to have the features. */
#include "server/control/control_priv.h"
#include "server/coord/moves.h"

enum {
    /* A member whose program is not known is taken to be down after so long. */
    UNHEARD_US = 3 * 1000 * 1000,
    RETRY_US = 500 * 1000,
    TELL_US = 60 * 1000 * 1000,
};

uint32_t control_features_of(const struct control *c, const struct uuid *host_id)
{
    struct bytes value = gossip_value(c->gossip, host_id, GOSSIP_FEATURES);
    return value.n == 2 ? load_be16(value.p) : FEATURE_NONE;
}

bool control_is_too_old(const struct control *c, const struct uuid *host_id)
{
    const struct metadata_state *s = metadata_current(c->metadata);
    uint32_t needed = s && s->features > FEATURES_FLOOR ? s->features : FEATURES_FLOOR;
    /* The first release announces no features. All others do so before their status. */
    return control_features_of(c, host_id) < needed &&
           gossip_value(c->gossip, host_id, GOSSIP_STATUS).n > 0;
}

bool control_is_up(const struct control *c, const struct uuid *host_id)
{
    return control_is_self(c, host_id) ||
           (gossip_is_up(c->gossip, host_id) && !control_is_too_old(c, host_id));
}

bool control_awaits_floor(const struct control *c)
{
    const struct metadata_state *s = metadata_current(c->metadata);
    return s && s->features < FEATURES_FLOOR;
}

bool control_is_confined(const struct control *c)
{
    return c->floor.has_no_shards || control_awaits_floor(c);
}

/* Returns true if a node of an older release is running. This node then stops, unless the other one
 * lags: the cluster may have left it behind, which the missing entries will show. */
static bool meets_old_node(struct control *c, const struct metadata_state *s)
{
    for (size_t i = 0; i < gossip_nodes_count(c->gossip); i++) {
        struct gossip_node n = gossip_node_at(c->gossip, i, c->now);
        if (n.is_self || !n.up || !control_is_too_old(c, &n.host_id) ||
            (s && metadata_state_member_by_id(s, &n.host_id) == NULL))
            continue;
        char address[ADDRESS_TEXT_MAX];
        address_format(gossip_address(c->gossip, &n.host_id), address);
        if (control_peer_epoch(c, &n.host_id) >= c->heard_epoch)
            buf_printf(&c->failed,
                       "%s runs Helenus %s, which cannot be in one cluster with this version. "
                       "Either upgrade all nodes to release %s first, or stop all nodes and then "
                       "start them with this version. The previous version can still open this "
                       "node's data",
                       address, features_release(control_features_of(c, &n.host_id)),
                       features_release(FEATURES_FLOOR));
        return true;
    }
    return false;
}

/* Returns a member that is not known to have the features of the floor, or NULL. */
static const struct metadata_member *find_unknown(const struct control *c,
                                                  const struct metadata_state *s)
{
    for (uint32_t i = 0; i < s->members_count; i++)
        if (control_features_of(c, &s->members[i].host_id) < FEATURES_FLOOR)
            return &s->members[i];
    return NULL;
}

static bool is_rolling_upgrade(const struct control *c, const struct metadata_state *s)
{
    for (uint32_t i = 0; i < s->members_count; i++) {
        const struct uuid *id = &s->members[i].host_id;
        if (control_is_up(c, id) &&
            !bytes_equal(control_version_of(c, id), c->node->product_version))
            return true;
    }
    return false;
}

static bool may_tell(struct control *c)
{
    if (c->now.mono.us < c->floor.tell_due.us)
        return false;
    c->floor.tell_due.us = c->now.mono.us + TELL_US;
    return true;
}

static bool awaits_member(struct control *c, const struct metadata_state *s)
{
    const struct metadata_member *unknown = find_unknown(c, s);
    if (unknown == NULL || c->now.mono.us < c->started.us + UNHEARD_US)
        return unknown != NULL;
    if (!is_rolling_upgrade(c, s))
        return false;
    if (!may_tell(c))
        return true;
    struct member last = {.host_id = unknown->host_id,
                          .internode = gossip_address(c->gossip, &unknown->host_id)};
    peers_note(c, &last);
    char address[ADDRESS_TEXT_MAX];
    moves_name(&last, address);
    control_log(c, EVENT_CLUSTER, EVENT_WARN,
                "this node waits to finish its upgrade, because %s is down and may still run a "
                "release before %s. Start that node with %s, or remove it",
                address, features_release(FEATURES_FLOOR), features_release(FEATURES_FLOOR));
    return true;
}

static void propose(struct control *c, const struct metadata_state *s)
{
    if (c->asked.count < c->floor.asked_count || c->now.mono.us < c->floor.due.us ||
        metadata_self(c->metadata) == MEMBER_NONE || !identity_is_settled(c) || awaits_member(c, s))
        return;
    if (c->asked.err != OK && may_tell(c))
        control_log(c, EVENT_CLUSTER, EVENT_WARN,
                    "this node waits to finish its upgrade (%.*s). Start more nodes, or run "
                    "nodetool metadata recover if they are lost",
                    BYTES_FMT(buf_bytes(&c->asked.text)));
    c->floor.due.us = c->now.mono.us + RETRY_US;
    c->floor.asked_count = c->asked.count + 1;
    metadata_propose_asked(c->metadata, c->now, METADATA_FEATURES,
                           &(struct change){.id = FEATURES_FLOOR});
}

void floor_settle(struct control *c)
{
    const struct metadata_state *s = metadata_current(c->metadata);
    if (c->failed.n || (s && !control_awaits_floor(c)))
        return;
    c->floor.was_below |= s != NULL;
    if (!meets_old_node(c, s) && s && c->floor.may_propose)
        propose(c, s);
}

void floor_note_reached(struct control *c)
{
    if (!c->floor.was_below || control_awaits_floor(c))
        return;
    c->floor.was_below = false;
    control_log(c, EVENT_CLUSTER, EVENT_INFO,
                "the cluster now uses all formats of release %s: a rollback to an earlier release "
                "is no longer possible",
                features_release(FEATURES_FLOOR));
}
