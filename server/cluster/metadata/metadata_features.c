/* Brings features into force, and refuses what needs others: see features.h. */
#include "server/cluster/metadata/metadata_priv.h"

static const char too_old[] = "this cluster uses features that need a newer version of Helenus "
                              "than this node runs: upgrade the node";

void metadata_set_features(struct metadata *m, const struct uuid *host_id, uint32_t features,
                           bool holds)
{
    struct host *h = metadata_host_find(m, host_id);
    if (h == NULL)
        return;
    h->features = features;
    h->holds_features = holds;
}

/* --- Bringing features into force ------------------------------------------------------------- */

/* Returns ERR_INVALID unless all members know this program's features, also those that are down. */
static err_t check_versions(struct metadata *m, struct fail *fail)
{
    for (uint32_t i = 0; i < m->state->members_count; i++) {
        const struct metadata_member *member = &m->state->members[i];
        const struct host *h = metadata_host_get(m, &member->host_id);
        if (member->number == metadata_self(m) || h->features >= m->o.features)
            continue;
        char address[ADDRESS_TEXT_MAX];
        address_format(h->last_address, address);
        return h->up ? fail_set(fail, ERR_INVALID,
                                "this feature needs support on all nodes, and %s runs an older "
                                "version of Helenus: upgrade it first",
                                address)
                     : fail_set(fail, ERR_INVALID,
                                "this feature needs support on all nodes, and %s is down and may "
                                "run an older version of Helenus: start it with this version, or "
                                "remove it",
                                address_is_none(h->last_address) ? "a node" : address);
    }
    return OK;
}

static err_t check_members(struct metadata *m, struct fail *fail)
{
    TRY(check_versions(m, fail));
    for (uint32_t i = 0; i < m->state->members_count; i++) {
        const struct metadata_member *member = &m->state->members[i];
        if (member->number == metadata_self(m)
                ? m->o.holds_features
                : metadata_host_get(m, &member->host_id)->holds_features)
            return fail_set(fail, ERR_INVALID,
                            "this needs a format that the cluster has not used yet, and "
                            "hold_new_formats is set: nodetool releaseformats allows it, and ends "
                            "the possibility of a rollback");
    }
    return OK;
}

void metadata_features_tick(struct metadata *m)
{
    if (m->state == NULL || m->state->features >= m->o.features ||
        m->state->features < FEATURES_FLOOR || m->queue_count || !metadata_is_first_voter(m) ||
        check_members(m, NULL) != OK)
        return;
    struct proposal *p = metadata_proposal_new(m, METADATA_FEATURES);
    p->change.id = m->o.features;
    metadata_proposal_add(m, p);
}

err_t metadata_features_make(struct metadata *m, struct proposal *p, bool *done, struct fail *fail)
{
    *done = p->change.id <= m->state->features;
    if (!*done && p->change.id > FEATURES_FLOOR)
        TRY(p->is_asked ? check_versions(m, fail) : check_members(m, fail));
    metadata_entry_begin(&p->value, METADATA_FEATURES, metadata_self(m), prng_u64(&m->random));
    metadata_entry_features(&p->value, (uint32_t)p->change.id);
    return OK;
}

uint32_t metadata_barred_marks(uint32_t in_force)
{
    uint32_t barred = 0;
#define X(name, number, marks, ...) barred |= number > in_force ? (marks) : 0;
#include "server/cluster/features.def"
#undef X
    return barred;
}

err_t metadata_features_check(struct metadata *m, const struct schema *s, struct fail *fail)
{
    if (m->o.barred_marks == NULL || !(s->marks & m->o.barred_marks(m->state->features)))
        return OK;
    if (m->state->features >= m->o.features)
        return fail_set(fail, ERR_INVALID, "%s", too_old);
    TRY(check_members(m, fail));
    return fail_set(fail, ERR_INVALID,
                    "this needs a feature that takes effect as soon as a majority of the metadata "
                    "voters has agreed: try again in a second");
}

/* --- What this node can follow ---------------------------------------------------------------- */

err_t metadata_features_fit(const struct metadata *m, const struct metadata_state *next,
                            struct fail *fail)
{
    return next->features <= m->o.features ? OK : fail_set(fail, ERR_CONFIG, "%s", too_old);
}

void metadata_features_tell(struct metadata *m)
{
    if (m->told_too_old)
        return;
    m->told_too_old = true;
    metadata_event_text(metadata_event_add(m, METADATA_TOLD), "%s", too_old);
}

err_t metadata_features_keep(struct metadata *m, const struct metadata_state *next)
{
    uint32_t before = m->state ? m->state->features : 0;
    if (next->features <= before || m->o.keep_features == NULL)
        return OK;
    return m->o.keep_features(m->o.persist_ctx, next->features);
}
