/* Lets keyspaces with an automatic replication (cql/schema/automatic_replication.h) follow the size
 * of their datacenter. The first voter proposes an ordinary ALTER KEYSPACE, which streams the data.
 *
 * The factor rises when no other change is queued and the datacenter's nodes are up, so that this
 * change holds up no other. It falls before a node leaves, and after a dead one is removed, because
 * a quorum of replicas that do not exist cannot be reached. */
#include "cql/schema/automatic_replication.h"
#include "server/control/control_priv.h"

enum { REVIEW_US = 250 * 1000, RETRY_US = 30 * 1000 * 1000 };

struct supply {
    uint32_t nodes_count; /* that own tokens, and are not being decommissioned */
    bool has_down;
};

static struct supply supply_of(const struct control *c, struct bytes dc)
{
    const struct metadata_state *s = metadata_current(c->metadata);
    struct supply out = {0};
    for (const struct metadata_member *m = s->members; m < s->members + s->members_count; m++) {
        const struct change *x = change_of_member(&s->changes, m->number);
        if (!bytes_equal(m->dc, dc) || !change_counts_before(&s->changes, m->number) ||
            (x && x->kind == CHANGE_LEAVE))
            continue;
        out.nodes_count++;
        out.has_down |= !control_is_self(c, &m->host_id) && !gossip_is_up(c->gossip, &m->host_id);
    }
    return out;
}

/* Returns the factor that the keyspace is to get now, or 0 if it is to stay as it is. */
static int32_t next_factor(const struct control *c, const struct keyspace *ks)
{
    const struct replication_dc *d = ks ? automatic_replication_of(ks) : NULL;
    if (d == NULL)
        return 0;
    struct supply supply = supply_of(c, d->dc);
    int32_t factor = automatic_replication_factor(supply.nodes_count);
    if (factor > d->factor)
        return supply.has_down || metadata_current(c->metadata)->changes.count ? 0 : factor;
    return supply.nodes_count && factor < d->factor ? factor : 0;
}

bool replicas_must_fall(const struct control *c, struct bytes dc)
{
    const struct keyspace *ks;
    for (size_t i = 0; (ks = schema_next_keyspace(metadata_current(c->metadata)->schema, &i));) {
        const struct replication_dc *d = automatic_replication_of(ks);
        uint32_t nodes_count = d && bytes_equal(d->dc, dc) ? supply_of(c, dc).nodes_count : 0;
        if (nodes_count && replication_factor_of_dc(&ks->replication, dc) > (int32_t)nodes_count)
            return true;
    }
    return false;
}

bool replicas_make_statement(struct control *c, const struct schema *base)
{
    struct message_change *m = &c->replicas.proposal->change;
    const struct keyspace *ks = schema_keyspace(base, m->places);
    int32_t factor = next_factor(c, ks);
    struct buf text = buf_in(m->arena);
    if (factor == 0)
        return false;
    buf_put_str(&text, "ALTER KEYSPACE ");
    buf_put_quoted(&text, '"', ks->name);
    automatic_replication_put(automatic_replication_of(ks)->dc, factor, &text);
    m->text = buf_bytes(&text);
    return true;
}

void replicas_tick(struct control *c)
{
    const struct metadata_state *s = metadata_current(c->metadata);
    const struct keyspace *ks;
    if (s == NULL || !(s->schema->marks & SCHEMA_HAS_NOTES) || c->replicas.proposal ||
        c->now.mono.us < c->replicas.review_due.us || c->view == NULL ||
        view_self(c->view) == NULL || !metadata_is_first_voter(c->metadata))
        return;
    c->replicas.review_due.us = c->now.mono.us + REVIEW_US;
    size_t i = 0;
    while ((ks = schema_next_keyspace(s->schema, &i)) && next_factor(c, ks) == 0)
        continue;
    if (ks == NULL)
        return;
    struct own_change *own = c->replicas.proposal = change_new_own();
    own->places = arena_dup(&own->arena, ks->name);
    change_begin_own(c, own, BYTES_NULL, false);
}

bool replicas_is_proposal(const struct control *c, const struct message_change *m)
{
    return c->replicas.proposal && m == &c->replicas.proposal->change;
}

void replicas_reply(struct control *c)
{
    const struct message_change *m = &c->replicas.proposal->change;
    if (m->changed)
        control_log(c, EVENT_REPLICATION, EVENT_INFO, "the number of nodes has changed: %.*s",
                    BYTES_FMT(m->text));
    /* Such a refusal, as for lack of disk space, does not end by itself. */
    if (m->head.err == ERR_INVALID || m->head.err == ERR_CONFIG) {
        control_log(c, EVENT_REPLICATION, EVENT_WARN,
                    "the automatic replication of keyspace %.*s cannot follow its nodes: %.*s",
                    BYTES_FMT(m->places), BYTES_FMT(m->fail.message));
        c->replicas.review_due.us = c->now.mono.us + RETRY_US;
    }
    change_free_own(c, &c->replicas.proposal);
}
