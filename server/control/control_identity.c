/* Whether this process is the member that its data directory names, or runs on a copy of that
 * member's directory.
 *
 * The directory remembers the address at which the node last served. A member that starts at
 * another address first dials the former one, and neither gossips, votes nor serves until it knows
 * who is there. If a node with its own host id answers, this one is a copy and stops. Otherwise it
 * has moved. That needs no peer, so it also stops the copies of a whole cluster, which would
 * otherwise accept each other. Where the former address cannot be reached the peers decide
 * (server/cluster/gossip/gossip_rival.c).
 *
 * A copy remembers that it is one. A service manager starts it again and again, and it would take
 * over as soon as the original is restarted.
 *
 * The option clone_as makes copies a cluster of their own. */
#include "server/control/control_priv.h"

#define ADDRESS_KEY "control/address"
#define COPY_KEY    "control/copy"

static const char copy_advice[] =
    "To start a separate cluster from copies, set clone_as. To move a node, stop it before its "
    "directory is copied";

static err_t put(struct control *c, const char *key, struct bytes value)
{
    return c->options.persist(c->options.ctx, bytes_str(key), value);
}

static err_t get(struct control *c, const char *key, struct arena *a, struct bytes *out,
                 struct fail *fail)
{
    err_t err = c->options.load(c->options.ctx, bytes_str(key), a, out);
    return err == OK
               ? OK
               : fail_set(fail, err, "cannot read the node's state (%s): %s", key, err_name(err));
}

/* --- Clones ----------------------------------------------------------------------------------- */

/* The new name is written last: a start that is interrupted before does all of it again. */
static err_t become_clone(struct control *c)
{
    const struct bytes none = bytes_str("");
    TRY(put(c, ADDRESS_KEY, none));
    TRY(put(c, COPY_KEY, none));
    TRY(peers_erase(c));
    TRY(put(c, CONTROL_CLONE_KEY, c->node->cluster_name));
    return metadata_current(c->metadata) ? metadata_rename(c->metadata) : OK;
}

static err_t maybe_clone(struct control *c, struct arena *a, struct fail *fail)
{
    const struct metadata_state *s = metadata_current(c->metadata);
    struct bytes name = c->node->cluster_name, cloned_as;
    if (s && bytes_equal(s->cluster_name, name)) {
        TRY(get(c, CONTROL_CLONE_KEY, a, &cloned_as, fail));
        if (cloned_as.n && bytes_equal(cloned_as, name))
            return OK;
        return fail_set(fail, ERR_CONFIG,
                        "clone_as is \"%.*s\", but the cluster of this data directory has that "
                        "name already: choose another name for the clone",
                        BYTES_FMT(name));
    }
    if (s)
        control_log(c, EVENT_CLUSTER, EVENT_WARN,
                    "this copy of a node of the cluster \"%.*s\" now belongs to the new cluster "
                    "\"%.*s\" (clone_as)",
                    BYTES_FMT(s->cluster_name), BYTES_FMT(name));
    err_t err = become_clone(c);
    return err == OK ? OK : fail_set(fail, err, "cannot write the node's state: %s", err_name(err));
}

/* --- Start ------------------------------------------------------------------------------------ */

static bool has_moved(const struct control *c)
{
    return !address_is_none(c->identity.stored) &&
           !address_equal(c->identity.stored, c->node->internode);
}

static err_t load_identity(struct control *c, struct arena *a, struct fail *fail)
{
    struct bytes address, copy;
    char text[ADDRESS_TEXT_MAX];
    if (c->options.clones)
        TRY(maybe_clone(c, a, fail));
    TRY(get(c, ADDRESS_KEY, a, &address, fail));
    TRY(get(c, COPY_KEY, a, &copy, fail));
    if (address.n == 0 || gossip_get_address(address, &c->identity.stored) != OK)
        c->identity.stored = (struct address){0};
    if (!has_moved(c))
        return OK;
    address_format(c->identity.stored, text);
    if (copy.n)
        return fail_set(fail, ERR_CONFIG,
                        "this data directory is a copy of that of the node at %s, which was "
                        "running when the copy was first started. %s",
                        text, copy_advice);
    const struct metadata_state *s = metadata_current(c->metadata);
    c->identity.is_checking = s && s->members_count > 1;
    return OK;
}

err_t identity_load(struct control *c, struct fail *fail)
{
    struct arena a;
    arena_init(&a, 0);
    err_t err = load_identity(c, &a, fail);
    arena_free(&a);
    return err;
}

/* An empty message makes the lane dial, and means nothing to a node that receives it. */
void identity_tick(struct control *c)
{
    if (c->identity.is_checking)
        message_push(&c->out, &control_gossip_message(c, c->identity.stored)->head);
}

void identity_dialled(struct control *c, struct address peer)
{
    char text[ADDRESS_TEXT_MAX];
    if (!c->identity.is_checking || c->failed.n || !address_equal(peer, c->identity.stored))
        return;
    c->identity.is_checking = false;
    c->started = c->now.mono; /* it talks to others from now on */
    address_format(peer, text);
    control_log(c, EVENT_CLUSTER, EVENT_INFO, "this node has a new address; it is no longer at %s",
                text);
}

bool identity_is_settled(struct control *c)
{
    struct address rival = gossip_rival(c->gossip, c->now);
    char text[ADDRESS_TEXT_MAX];
    if (!address_is_none(rival) && !c->identity.told_rival) {
        c->identity.told_rival = true;
        address_format(rival, text);
        control_log(c, EVENT_CLUSTER, EVENT_WARN,
                    "other nodes know this node's host id at %s: waiting until they mark that "
                    "process as down",
                    text);
    }
    return !c->identity.is_checking && address_is_none(rival) && c->failed.n == 0;
}

void identity_keep(struct control *c)
{
    struct buf b = {0};
    if (address_equal(c->identity.stored, c->node->internode))
        return;
    gossip_put_address(&b, c->node->internode);
    if (put(c, ADDRESS_KEY, buf_bytes(&b)) == OK) /* else the next start tries again */
        c->identity.stored = c->node->internode;
    buf_free(&b);
}

/* --- Conflicts -------------------------------------------------------------------------------- */

static void give_way(struct control *c, struct address rival)
{
    char text[ADDRESS_TEXT_MAX];
    if (c->failed.n)
        return;
    address_format(rival, text);
    buf_printf(&c->failed,
               "another process uses this node's host id, at %s: one of the two data directories "
               "is a copy. %s",
               text, copy_advice);
    if (control_is_ready(c) || !has_moved(c))
        return;
    err_t err = put(c, COPY_KEY, bytes_str("1"));
    (void)err; /* the next start finds it out again */
}

void identity_conflict(struct control *c, const struct gossip_event *e)
{
    char refused[ADDRESS_TEXT_MAX], kept[ADDRESS_TEXT_MAX];
    if (control_is_self(c, &e->host_id)) {
        give_way(c, e->address);
        return;
    }
    address_format(e->address, refused);
    address_format(gossip_address(c->gossip, &e->host_id), kept);
    control_log(c, EVENT_CLUSTER, EVENT_WARN,
                "the process at %s uses the host id of the node at %s, and is ignored: is its data "
                "directory a copy?",
                refused, kept);
}

/* A node at its own address, or one that serves, is not the newcomer. */
void control_twin(struct control *c, struct now now, struct address peer)
{
    c->now = now;
    if (!control_is_ready(c) && !address_equal(c->identity.stored, c->node->internode))
        give_way(c, peer);
}
