/* From what gossip and the metadata log know to the next view, and to what clients are told of the
 * difference. */
#include "cql/schema/describe/diff.h"
#include "server/control/control_priv.h"

#include <stdlib.h>

static struct address known_address(const struct control *c, const struct uuid *id,
                                    enum gossip_key key)
{
    struct address a = {0};
    struct bytes v = gossip_value(c->gossip, id, key);
    if (v.n && gossip_get_address(v, &a) != OK)
        a = (struct address){0};
    return a;
}

void control_note_heard(struct control *c, const struct uuid *host_id)
{
    if (c->heard_count > CONTROL_HEARD_MAX ||
        (c->heard_count && uuid_equal(&c->heard[c->heard_count - 1], host_id)))
        return;
    if (c->heard_count < CONTROL_HEARD_MAX)
        c->heard[c->heard_count] = *host_id;
    c->heard_count++;
}

/* Returns another member as the present view has it, if neither gossip, the log nor the time that
 * has passed can have made anything else of it; else NULL. Mostly that is so of all but one. */
static const struct member *unchanged_member(const struct control *c,
                                             const struct metadata_state *s,
                                             const struct metadata_member *m)
{
    if (c->view == NULL || c->view->epoch != s->epoch || c->heard_count > CONTROL_HEARD_MAX ||
        control_is_self(c, &m->host_id))
        return NULL;
    for (uint32_t i = 0; i < c->heard_count; i++)
        if (uuid_equal(&c->heard[i], &m->host_id))
            return NULL;
    const struct member *was = view_member(c->view, m->number);
    return was && was->up_since.us == 0 && was->up == was->takes_clients ? was : NULL;
}

void control_view_by(struct control *c, struct mono_us at)
{
    if (c->view_due.us == 0 || at.us < c->view_due.us)
        c->view_due = at;
}

static bool is_steady(struct control *c, const struct uuid *id)
{
    struct mono_us at = gossip_steady_at(c->gossip, id);
    if (at.us <= c->now.mono.us)
        return true;
    control_view_by(c, at);
    return false;
}

/* A member that has not been up yet since this node started notes its own restart. */
static struct mono_us unwell_at(const struct control *c, const struct member *m)
{
    const struct member *before = c->view ? view_member(c->view, m->number) : NULL;
    if (before == NULL)
        return m->up_since;
    bool is_unwell =
        m->troubles || before->troubles || (before->up ? !m->up : before->unwell_at.us);
    return is_unwell ? c->now.mono : before->unwell_at;
}

static struct member make_member(struct control *c, const struct metadata_state *s,
                                 const struct metadata_member *m)
{
    const struct uuid *shown = &s->schema->version;
    const struct change *x = change_of_member(&s->changes, m->number);
    bool is_dead = x && change_dead(x) == m->number;
    struct member out = {.number = m->number,
                         .host_id = m->host_id,
                         .dc = m->dc,
                         .rack = m->rack,
                         .is_joining = x && change_has_new(x) && x->member == m->number,
                         .is_leaving = x && x->kind == CHANGE_LEAVE,
                         .is_dead = is_dead,
                         .is_lost = is_dead && x->loss_accepted};
    keeps_note(c, &out);
    out.version = control_version_of(c, &m->host_id);
    if (control_is_self(c, &m->host_id)) {
        out.internode = c->node->internode;
        out.native = c->node->native;
        out.release_version = c->node->release_version;
        out.schema_version = *shown;
        out.up = out.told = true;
        out.takes_clients = !control_refuses(c, REFUSAL_CLOSED);
        out.disk = c->disk;
        out.shards = c->node->topology.shards;
        out.ignore_msb = c->node->topology.ignore_msb;
        out.troubles = c->troubles.set;
        if (c->is_back && c->now.mono.us - c->started.us < MEMBER_BACK_US)
            out.up_since = c->started;
        out.unwell_at = unwell_at(c, &out);
        return out;
    }
    out.internode = known_address(c, &m->host_id, GOSSIP_ADDRESS);
    out.native = known_address(c, &m->host_id, GOSSIP_NATIVE_ADDRESS);
    out.preferred = control_route_to(c, &m->host_id);
    out.release_version = gossip_value(c->gossip, &m->host_id, GOSSIP_RELEASE_VERSION);
    struct bytes version = gossip_value(c->gossip, &m->host_id, GOSSIP_SCHEMA);
    if (version.n == sizeof out.schema_version)
        memcpy(&out.schema_version, version.p, version.n);
    out.features = control_features_of(c, &m->host_id);
    out.is_too_old = gossip_is_up(c->gossip, &m->host_id) && control_is_too_old(c, &m->host_id);
    struct bytes shards = gossip_value(c->gossip, &m->host_id, GOSSIP_SHARDS);
    if (shards.n >= 3 && shards.p[2] < 64) {
        out.shards = load_be16(shards.p);
        out.ignore_msb = shards.p[2];
    }
    out.up = !out.is_dead && !address_is_none(out.internode) && control_is_up(c, &m->host_id);
    peers_note(c, &out);
    const struct member *before = c->view ? view_member(c->view, m->number) : NULL;
    if (out.up && before && !before->up)
        out.up_since = c->now.mono;
    else if (out.up && before && c->now.mono.us - before->up_since.us < MEMBER_BACK_US)
        out.up_since = before->up_since;
    if (!out.up)
        out.down_since = before && !before->up ? before->down_since : c->now.mono;
    struct bytes disk = gossip_value(c->gossip, &m->host_id, GOSSIP_DISK);
    out.disk = disk.n == 1 && *disk.p <= DISK_FULL ? (enum disk_usage) * disk.p : DISK_UNKNOWN;
    struct troubles troubles;
    control_troubles_of(c, &m->host_id, &troubles);
    out.troubles = out.up ? troubles.set : 0;
    out.unwell_at = unwell_at(c, &out);
    struct bytes open = gossip_value(c->gossip, &m->host_id, GOSSIP_RPC_READY);
    out.takes_clients = out.up && bytes_equal_str(open, "1") && is_steady(c, &m->host_id);
    out.told =
        out.takes_clients || (before && before->told && address_equal(before->native, out.native));
    return out;
}

/* --- Events ----------------------------------------------------------------------------------- */

static void add_event(struct control *c, const struct view_event *e)
{
    if (c->events_count == c->events_cap) {
        c->events_cap = c->events_cap ? 2 * c->events_cap : 16;
        c->events = xrealloc(c->events, c->events_cap * sizeof *c->events);
    }
    c->events[c->events_count++] = *e;
}

static void add_schema_event(void *ctx, const struct schema_event *e)
{
    add_event(ctx, &(struct view_event){.kind = VIEW_SCHEMA, .schema = *e});
}

static void add_node_event(struct control *c, enum view_event_kind kind, struct address native)
{
    if (!address_is_none(native))
        add_event(c, &(struct view_event){.kind = kind, .native = native});
}

/* A node closes its client port in the last step of its decommission. DOWN is held back until
 * REMOVED_NODE has been sent, so that drivers do not take the removal for an outage. */
static bool is_shown_up(const struct view *v, const struct member *m)
{
    return m->takes_clients || (m->up && m->is_leaving && v->changes.step == CHANGE_BOTH);
}

static int64_t first_token(const struct view *v, const struct member *m)
{
    return v->ring->nodes[m - v->members].tokens[0].value;
}

/* Clients are told of a node, or of its new address, when they can connect to it. UP and DOWN say
 * whether it takes clients, not whether it is alive. Of this node its clients only hear that it has
 * moved, or is about to let them go. */
static void member_events(struct control *c, const struct view *was, const struct view *is,
                          const struct member *m)
{
    const struct member *before = was ? view_member(was, m->number) : NULL;
    if (before && !before->is_joining && first_token(was, before) != first_token(is, m))
        add_node_event(c, VIEW_MOVED_NODE, m->native);
    if (control_is_self(c, &m->host_id)) {
        if (before && before->takes_clients && !m->takes_clients)
            add_node_event(c, VIEW_DOWN, m->native);
        return;
    }
    bool known = before && before->told;
    if (known && !address_equal(before->native, m->native)) {
        add_node_event(c, VIEW_REMOVED_NODE, before->native);
        known = false;
    }
    if (m->takes_clients && !known)
        add_node_event(c, VIEW_NEW_NODE, m->native);
    if (m->takes_clients && !(known && before->takes_clients))
        add_node_event(c, VIEW_UP, m->native);
    else if (known && is_shown_up(was, before) && !is_shown_up(is, m))
        add_node_event(c, VIEW_DOWN, m->native);
}

static void make_events(struct control *c, const struct view *was, const struct view *is)
{
    c->events_count = 0;
    /* First those who are gone: another may be at the same address now. */
    for (uint32_t i = 0; was && i < was->members_count; i++) {
        const struct member *m = &was->members[i];
        if (!m->told || view_member(is, m->number))
            continue;
        add_node_event(c, VIEW_REMOVED_NODE, m->native);
        if (m->is_leaving && is_shown_up(was, m) && !control_is_self(c, &m->host_id))
            add_node_event(c, VIEW_DOWN, m->native);
    }
    for (uint32_t i = 0; i < is->members_count; i++)
        member_events(c, was, is, &is->members[i]);
    if (was && was->schema != is->schema)
        schema_diff(was->schema, is->schema, add_schema_event, c);
}

/* --- The view --------------------------------------------------------------------------------- */

/* The members that a view has: those that own tokens, and with `both` those that will after the
 * plan, too. */
struct listed {
    struct member *members;
    const struct token **tokens, **next;
    uint32_t *tokens_count, *next_count;
    size_t count;
};

static struct listed list_members(struct control *c, const struct metadata_state *s,
                                  const struct changes *q, bool both, struct arena *a)
{
    struct listed l = {.members = arena_array(a, struct member, s->members_count),
                       .tokens = arena_array(a, const struct token *, s->members_count),
                       .next = arena_array(a, const struct token *, s->members_count),
                       .tokens_count = arena_array(a, uint32_t, s->members_count),
                       .next_count = arena_array(a, uint32_t, s->members_count)};
    for (uint32_t i = 0; i < s->members_count; i++) {
        const struct metadata_member *m = &s->members[i];
        bool before = change_counts_before(q, m->number);
        bool after = change_counts_after(q, m->number);
        if (!before && !(both && after))
            continue;
        const struct member *same = unchanged_member(c, s, m);
        l.members[l.count] = same ? *same : make_member(c, s, m);
        l.members[l.count].is_passed = change_passes_over(&q->passed, m->number);
        l.tokens[l.count] = m->tokens;
        l.next[l.count] = change_tokens_after(q, m->number, m->tokens);
        l.tokens_count[l.count] = before ? m->tokens_count : 0;
        l.next_count[l.count++] = after ? m->tokens_count : 0;
    }
    keeps_mark(c, l.members, l.count);
    return l;
}

/* By that queue. both: old and new replicas count. NULL: a range would have too many of them. */
static struct view *view_of(struct control *c, const struct metadata_state *s,
                            const struct changes *q, bool both, const struct view *before,
                            struct arena *a)
{
    struct listed l = list_members(c, s, q, both, a);
    struct view_input in = {.self = c->node->host_id,
                            .local_dc = c->node->topology.local_dc,
                            .before = before,
                            .epoch = s->epoch,
                            .schema = s->schema,
                            .access = s->access,
                            .streams = s->streams,
                            .cluster_id = s->cluster_id,
                            .features = s->features,
                            .members = l.members,
                            .tokens = l.tokens,
                            .tokens_count = l.tokens_count,
                            .members_count = l.count,
                            .missed = s->missed,
                            .changes = {.step = (uint8_t)q->step,
                                        .step_epoch = q->step_epoch,
                                        .since_epoch = q->since_epoch,
                                        .since_s = q->since_s,
                                        .time_is_unsure = control_time_is_unsure(c),
                                        .roles_are_unsure = control_roles_are_unsure(c)}};
    in.has_same_tokens = q == &s->changes && before && before->epoch == s->epoch &&
                         both == (before->ring_after != NULL);
    if (both) {
        in.next_tokens = l.next;
        in.next_tokens_count = l.next_count;
        const struct change *place = change_of_keyspaces(q);
        in.places = place && place->is_planned;
    }
    struct view *v;
    return view_new(&in, &v, NULL) == OK ? v : NULL;
}

static struct view *new_view(struct control *c, const struct metadata_state *s, struct arena *a)
{
    struct view *v;
    if (s == NULL) {
        /* Many views come before there is a cluster: of all peers that are found. */
        bool same = c->view && c->view->epoch == 0;
        struct schema *none = same ? schema_ref(c->view->schema) : schema_initial();
        struct view_input in = {.self = c->node->host_id, .before = c->view, .schema = none};
        err_t err = view_new(&in, &v, NULL);
        ensure(err == OK);
        schema_unref(none);
        return v;
    }
    v = view_of(c, s, &s->changes, s->changes.step == CHANGE_BOTH, c->view, a);
    /* A plan without room is never begun, but who wrote the log may have been another program: the
     * replicas before it count until there is a better one. */
    if (v == NULL)
        v = view_of(c, s, &s->changes, false, c->view, a);
    ensure(v != NULL); /* the log admits no ring that is not one */
    if (s->changes.step == CHANGE_COPY)
        v->next = view_of(c, s, &s->changes, true, c->view && c->view->next ? c->view->next : v, a);
    return v;
}

struct view *control_view_with(struct control *c, const struct changes *q)
{
    struct arena a;
    arena_init(&a, 4096);
    struct view *v = view_of(c, metadata_current(c->metadata), q, true,
                             c->view->next ? c->view->next : c->view, &a);
    arena_free(&a);
    return v;
}

/* A stream is to lie in one shard on each of its replicas: so a range has as many as is a multiple
 * of all members' shards, where that is not too many. */
static struct metadata_streams streams_for(const struct control *c, const struct view *v)
{
    enum { COMMON_SHARDS_MAX = 256 };
    struct metadata_streams rules = {c->node->topology.shards, c->node->topology.ignore_msb,
                                     c->options.generation_delay_us};
    for (uint32_t i = 0; i < v->members_count; i++) {
        const struct member *m = &v->members[i];
        uint32_t common = rules.shards;
        if (m->shards == 0 || m->ignore_msb != rules.ignore_msb)
            continue;
        while (common % m->shards && common <= COMMON_SHARDS_MAX)
            common += rules.shards;
        if (common <= COMMON_SHARDS_MAX)
            rules.shards = common;
    }
    return rules;
}

struct view *control_view_of(struct control *c, const struct metadata_state *s)
{
    struct arena a;
    arena_init(&a, 4096);
    struct view *v = new_view(c, s, &a);
    arena_free(&a);
    return v;
}

void control_make_view(struct control *c, const struct metadata_state *s)
{
    struct view *v = control_view_of(c, s);
    make_events(c, c->view, v);
    missed_note_view(c, c->view, v);
    moves_note_passed(c);
    events_note_view(c, c->view, v);
    metadata_set_streams(c->metadata, streams_for(c, v->next ? v->next : v));
    if (c->told)
        view_unref(c->told);
    c->told = c->view;
    c->view = v;
    c->view_is_old = false;
    c->heard_count = 0;
    peers_forget(c);
    peers_save(c);
}

struct bytes control_version_of(const struct control *c, const struct uuid *host_id)
{
    if (control_is_self(c, host_id))
        return c->node->product_version;
    return gossip_value(c->gossip, host_id, GOSSIP_VERSION);
}

struct control_peers_count control_count_peers(const struct control *c)
{
    struct control_peers_count n = {0};
    for (uint32_t i = 0; i < c->view->members_count; i++) {
        n.up += i != c->view->self && c->view->members[i].up;
        n.down += !c->view->members[i].up;
    }
    return n;
}
