/* Lets keyspaces with an automatic replication (cql/schema/automatic_replication.h) follow the size
 * of their datacenter. The first voter proposes an ordinary ALTER KEYSPACE, which streams the data.
 *
 * The factor rises when no other change is queued and the datacenter's nodes are up, so that this
 * change holds up no other. It falls before a node leaves, and after a dead one is removed, because
 * a quorum of replicas that do not exist cannot be reached.
 *
 * These keyspaces and the system keyspaces are also taken out of a datacenter that has lost its
 * last node, or whose last nodes leave. If they have no other, they go to the largest one. */
#include "cql/schema/automatic_replication.h"
#include "server/control/control_priv.h"

enum { REVIEW_US = 250 * 1000, RETRY_US = 30 * 1000 * 1000 };

struct supply {
    uint32_t nodes_count; /* that own tokens, and are not being decommissioned */
    uint32_t down_count;  /* of those */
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
        out.down_count += !control_is_up(c, &m->host_id);
    }
    return out;
}

/* False if the datacenter has no node, or will have none after its decommissions. Dead nodes count
 * until they are removed, because their keyspaces wait for the operator to give up their rows. */
static bool stays(const void *control, struct bytes dc)
{
    const struct metadata_state *s = metadata_current(((const struct control *)control)->metadata);
    bool has_any = false, has_leaving = false;
    for (const struct metadata_member *m = s->members; m < s->members + s->members_count; m++) {
        if (!bytes_equal(m->dc, dc))
            continue;
        if (change_keeps_member(&s->changes, m->number))
            return true;
        has_any = true;
        has_leaving |= change_of_member(&s->changes, m->number)->kind == CHANGE_LEAVE;
    }
    return has_any && !has_leaving;
}

/* Returns the datacenter that stays and has most nodes up. Its factor is 0 if there is none. */
static struct replication_dc largest_datacenter(const struct control *c)
{
    const struct metadata_state *s = metadata_current(c->metadata);
    struct replication_dc best = {0};
    uint32_t most = 0;
    for (const struct metadata_member *m = s->members; m < s->members + s->members_count; m++) {
        if (!change_keeps_member(&s->changes, m->number) || bytes_equal(m->dc, best.dc))
            continue;
        struct supply supply = supply_of(c, m->dc);
        if (supply.nodes_count - supply.down_count <= most)
            continue;
        most = supply.nodes_count - supply.down_count;
        best = (struct replication_dc){.dc = m->dc, .factor = automatic_replication_factor(most)};
    }
    return best;
}

/* Each of these appends the WITH clause that the keyspace is to get now, or returns false. */
static bool put_automatic(const struct control *c, const struct replication_dc *d, struct buf *out)
{
    struct supply supply = supply_of(c, d->dc);
    struct replication_dc next = {.dc = d->dc,
                                  .factor = automatic_replication_factor(supply.nodes_count)};
    if (!stays(c, d->dc))
        next = largest_datacenter(c);
    else if (next.factor > d->factor
                 ? supply.down_count || metadata_current(c->metadata)->changes.count
                 : supply.nodes_count == 0 || next.factor == d->factor)
        return false;
    if (next.factor)
        automatic_replication_put(next.dc, next.factor, out);
    return next.factor;
}

static bool put_system(const struct control *c, const struct replication *r, struct buf *out)
{
    size_t start = out->n, i = 0;
    while (i < r->dcs_count && stays(c, r->dcs[i].dc))
        i++;
    if (i == r->dcs_count)
        return false;
    if (replication_put_kept(r, stays, c, out))
        return true;
    struct replication_dc next = largest_datacenter(c);
    out->n = start;
    return replication_put_kept(&(struct replication){.dcs = &next, .dcs_count = 1}, stays, c, out);
}

static bool put_next(const struct control *c, const struct keyspace *ks, struct buf *out)
{
    const struct replication_dc *d = automatic_replication_of(ks);
    return d ? put_automatic(c, d, out)
             : ks->is_system && put_system(c, keyspace_shown_replication(ks), out);
}

bool replicas_must_fall(const struct control *c, struct bytes dc)
{
    const struct keyspace *ks;
    for (size_t i = 0; (ks = schema_next_keyspace(metadata_current(c->metadata)->schema, &i));) {
        const struct replication *r = &ks->replication;
        if (!keyspace_follows_members(ks) || r->class != REPLICATION_NETWORK_TOPOLOGY)
            continue;
        int32_t factor = replication_factor_of_dc(r, dc);
        if (!stays(c, dc) ? factor == replication_factor_total(r)
                          : !ks->is_system && supply_of(c, dc).nodes_count &&
                                factor > (int32_t)supply_of(c, dc).nodes_count)
            return true;
    }
    return false;
}

bool replicas_make_statement(struct control *c, const struct schema *base)
{
    struct message_change *m = &c->replicas.proposal->change;
    const struct keyspace *ks = schema_keyspace(base, m->places);
    struct buf text = buf_in(m->arena);
    buf_put_str(&text, "ALTER KEYSPACE ");
    buf_put_quoted(&text, '"', m->places);
    if (ks == NULL || !put_next(c, ks, &text))
        return false;
    m->text = buf_bytes(&text);
    return true;
}

void replicas_tick(struct control *c)
{
    const struct metadata_state *s = metadata_current(c->metadata);
    const struct keyspace *ks;
    if (!control_begin_review(c, &c->replicas, REVIEW_US))
        return;
    struct buf unused = {0};
    for (size_t i = 0; (ks = schema_next_keyspace(s->schema, &i)) && !put_next(c, ks, &unused);)
        continue;
    buf_free(&unused);
    if (ks == NULL)
        return;
    struct own_change *own = c->replicas.proposal = change_new_own();
    own->places = arena_dup(&own->arena, ks->name);
    change_begin_own(c, own, BYTES_NULL, false);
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
                    "the replication of keyspace %.*s cannot follow its nodes: %.*s",
                    BYTES_FMT(m->places), BYTES_FMT(m->fail.message));
        c->replicas.due.us = c->now.mono.us + RETRY_US;
    }
    change_free_own(c, &c->replicas.proposal);
}
