/* The gate for what only newer programs can read: see features.h. */
#include "server/cluster/metadata/metadata_priv.h"

#include "cql/schema/expiry.h"

static const char too_old[] = "this cluster uses features that need a newer version of Helenus "
                              "than this node runs: upgrade the node";

/* --- What a change needs ---------------------------------------------------------------------- */

uint32_t metadata_schema_features(const struct schema *before, const struct schema *s)
{
    uint32_t marks = s->marks & ~(before ? before->marks : 0);
    static const struct {
        uint32_t mark, feature;
    } needs[] = {
#define OPTION(name, value, words, views, mark, feature, ...) {mark, FEATURE_##feature},
#include "cql/schema/options/table_options.def"
        {SCHEMA_HAS_STATICS_IN_ROWS, FEATURE_DROPPED_COMPACT},
        {SCHEMA_HAS_ASKED, FEATURE_MOVES},
        {SCHEMA_HAS_FUNCTIONS, FEATURE_FUNCTIONS},
        {SCHEMA_HAS_VIEWS, FEATURE_VIEWS},
        {SCHEMA_HAS_ROUNDS, FEATURE_ROUNDS},
        {SCHEMA_HAS_COUNTERS, FEATURE_COUNTERS},
        {SCHEMA_HAS_INDEXES, FEATURE_INDEXES},
        {SCHEMA_HAS_VOTES, FEATURE_VOTES},
        {SCHEMA_HAS_VIEW_ENTRIES, FEATURE_SEARCHES},
        {SCHEMA_HAS_MASKS, FEATURE_MASKS},
        {SCHEMA_HAS_TRUNCATED, FEATURE_TRUNCATED},
        {SCHEMA_HAS_NOTES | SCHEMA_HAS_CLASSES, FEATURE_CQL6},
        {SCHEMA_HAS_CLASS_ORDER, FEATURE_CLASS_ORDER},
        {SCHEMA_HAS_USER_MASKS, FEATURE_USER_MASKS},
        {SCHEMA_HAS_DIRECTORIES, FEATURE_DIRECTORIES},
        {SCHEMA_HAS_FORCED_PURGES, FEATURE_FORCED_PURGES},
        {SCHEMA_HAS_TTL_LIMITS, FEATURE_EXPIRY},
        {SCHEMA_HAS_DELETING | SCHEMA_HAS_KEPT_LOGS | SCHEMA_HAS_TAGGED_STREAMS, FEATURE_CONFIRMED},
        {SCHEMA_HAS_RESERVED, FEATURE_CONFIRMED},
    };
    /* A feature includes all that have lower numbers. */
    uint32_t needed = FEATURE_NONE;
    for (size_t i = 0; i < sizeof needs / sizeof *needs; i++)
        if (marks & needs[i].mark && needs[i].feature > needed)
            needed = needs[i].feature;
    return needed;
}

bool metadata_holds_features(struct metadata *m)
{
    if (m->state->features >= m->o.features)
        return false;
    for (uint32_t i = 0; i < m->state->members_count; i++) {
        const struct metadata_member *member = &m->state->members[i];
        if (member->number == metadata_self(m)
                ? m->o.holds_features
                : metadata_host_get(m, &member->host_id)->holds_features)
            return true;
    }
    return false;
}

/* A feature that nobody has asked for waits for members that are down, too. */
static bool metadata_all_know(struct metadata *m, uint32_t feature)
{
    for (uint32_t i = 0; i < m->state->members_count; i++) {
        const struct metadata_member *member = &m->state->members[i];
        if (member->number != metadata_self(m) &&
            metadata_host_get(m, &member->host_id)->features < feature)
            return false;
    }
    return feature <= m->o.features;
}

bool metadata_may_use_unasked(struct metadata *m, uint32_t feature)
{
    return feature <= m->state->features ||
           (metadata_all_know(m, feature) && metadata_can_use(m, feature));
}

uint32_t metadata_features_for(struct metadata *m, const struct schema *s)
{
    /* A schema can do without these, and begins them as soon as all can use them. */
    static const struct {
        uint32_t mark, feature;
    } wants[] = {{SCHEMA_HAS_FORMS, FEATURE_KEY_FORMS}, {SCHEMA_HAS_ROUNDS, FEATURE_REFUSALS}};
    uint32_t needed = metadata_schema_features(NULL, s);
    for (size_t i = 0; i < sizeof wants / sizeof *wants; i++)
        if (s->marks & wants[i].mark && needed < wants[i].feature &&
            metadata_can_use(m, wants[i].feature))
            needed = wants[i].feature;
    /* Any user's table may need these, without a change of the schema that says so. */
    static const uint32_t of_any[] = {
        FEATURE_BLOCKS,      FEATURE_ROUND_TIME,   FEATURE_LOG_BUNDLES,    FEATURE_RUNS,
        FEATURE_EXTENTS,     FEATURE_DUMPS,        FEATURE_INDEX_RUNS,     FEATURE_FILTERS,
        FEATURE_DIRECTORIES, FEATURE_FLOORS,       FEATURE_FLOORED_PURGES, FEATURE_EXPIRY,
        FEATURE_COLUMNS,     FEATURE_VECTOR_LISTS, FEATURE_CLEARED_VOTES,  FEATURE_CONFIRMED};
    for (size_t i = 0; i < sizeof of_any / sizeof *of_any; i++)
        if (s->next_slot > SCHEMA_SLOT_USER_FIRST && needed < of_any[i] &&
            metadata_all_know(m, of_any[i]) && metadata_can_use(m, of_any[i]))
            needed = of_any[i];
    return needed;
}

void metadata_set_features(struct metadata *m, const struct uuid *host_id, uint32_t features)
{
    struct host *h = metadata_host_find(m, host_id);
    if (h)
        h->features = features;
}

void metadata_set_holds(struct metadata *m, const struct uuid *host_id, bool holds)
{
    struct host *h = metadata_host_find(m, host_id);
    if (h)
        h->holds_features = holds;
}

/* Who is down is passed over: it might never come back. */
static err_t check_versions(struct metadata *m, uint32_t needed, struct fail *fail)
{
    if (needed > m->o.features)
        return fail_set(fail, ERR_INVALID, "%s", too_old);
    for (uint32_t i = 0; i < m->state->members_count; i++) {
        const struct metadata_member *member = &m->state->members[i];
        const struct host *h = metadata_host_get(m, &member->host_id);
        if (member->number == metadata_self(m) || !h->up || h->features >= needed)
            continue;
        char address[ADDRESS_TEXT_MAX];
        address_format(h->address, address);
        return fail_set(fail, ERR_INVALID,
                        "this feature needs support on all nodes, and %s runs an older version of "
                        "Helenus: upgrade it first",
                        address);
    }
    return OK;
}

static err_t check_members(struct metadata *m, uint32_t needed, struct fail *fail)
{
    TRY(check_versions(m, needed, fail));
    return !metadata_holds_features(m)
               ? OK
               : fail_set(
                     fail, ERR_INVALID,
                     "this needs a format that the cluster has not used yet, and "
                     "hold_new_formats is set: nodetool releaseformats allows it, and ends the "
                     "possibility of a rollback");
}

static void open_gate(struct metadata *m, struct proposal *p, uint32_t needed)
{
    p->value.n = 0;
    p->opens_gate = true;
    metadata_entry_begin(&p->value, METADATA_FEATURES, metadata_self(m), prng_u64(&m->random));
    metadata_entry_features(&p->value, needed);
}

bool metadata_can_use(struct metadata *m, uint32_t features)
{
    return features <= m->state->features || check_members(m, features, NULL) == OK;
}

err_t metadata_features_first(struct metadata *m, struct proposal *p, uint32_t needed,
                              struct fail *fail)
{
    if (needed <= m->state->features)
        return OK;
    TRY(check_members(m, needed, fail));
    open_gate(m, p, needed);
    return OK;
}

err_t metadata_features_release(struct metadata *m, struct proposal *p, struct fail *fail)
{
    if (m->o.features <= m->state->features)
        return OK;
    TRY(check_versions(m, m->o.features, fail));
    if (!metadata_all_know(m, m->o.features))
        return fail_set(fail, ERR_INVALID,
                        "a node that is down may run an older version of Helenus: start it with "
                        "this version, or remove it");
    open_gate(m, p, m->o.features);
    return OK;
}

static err_t floor_purges(void *tag, struct schema *base, struct now now, struct schema **out)
{
    (void)tag;
    *out = schema_floor_purges(base, now.wall);
    return OK;
}

static err_t give_credit(void *tag, struct schema *base, struct now now, struct schema **out)
{
    (void)tag, (void)now;
    *out = schema_give_credit(base);
    return OK;
}

static void propose_credit(struct metadata *m)
{
    struct proposal *p = metadata_proposal_new(m, METADATA_SCHEMA);
    p->schema.change = give_credit;
    metadata_proposal_add(m, p);
}

static void propose_floors(struct metadata *m)
{
    bool is_in_force = m->state->features >= FEATURE_FLOORED_PURGES;
    if (!metadata_may_use_unasked(m, FEATURE_FLOORED_PURGES))
        return;
    struct proposal *p =
        metadata_proposal_new(m, is_in_force ? METADATA_SCHEMA : METADATA_FEATURES);
    p->schema.change = floor_purges;
    p->change.id = FEATURE_FLOORED_PURGES;
    metadata_proposal_add(m, p);
}

void metadata_features_tick(struct metadata *m)
{
    uint32_t marks = m->state ? m->state->schema->marks : 0;
    if (!(marks & (SCHEMA_HAS_UNFLOORED | SCHEMA_LACKS_CREDIT)) || m->queue_count ||
        !metadata_is_first_voter(m))
        return;
    if (marks & SCHEMA_HAS_UNFLOORED)
        propose_floors(m);
    else if (m->state->features >= FEATURE_EXPIRY)
        propose_credit(m);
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
