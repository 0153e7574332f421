/* Views: see view.h. A view is made anew at each change, most often of somebody's liveness; what is
 * dear to make, the ring and the placements, is then shared with the view before. */
#include "server/cluster/view.h"

#include "cql/data/streams.h"
#include "cql/schema/outdated.h"
#include "cql/schema/rounds.h"

#include <stdio.h>
#include <stdlib.h>

/* A member of the input, by which they are sorted. */
struct place {
    member_number number;
    uint16_t at;
};

static int by_number(const void *a, const void *b)
{
    const struct place *x = a, *y = b;
    return (x->number > y->number) - (x->number < y->number);
}

static const struct place *sort_members(const struct view_input *in, struct arena *a)
{
    struct place *order = arena_array(a, struct place, in->members_count);
    bool ascends = true;
    for (size_t i = 0; i < in->members_count; i++) {
        order[i] = (struct place){in->members[i].number, (uint16_t)i};
        ascends &= i == 0 || order[i - 1].number < order[i].number;
    }
    if (!ascends)
        qsort(order, in->members_count, sizeof *order, by_number);
    return order;
}

static struct ring_node *nodes_of(const struct view_input *in, const struct token *const *tokens,
                                  const uint32_t *tokens_count, const struct place *order,
                                  struct arena *a)
{
    struct ring_node *nodes = arena_array(a, struct ring_node, in->members_count);
    for (size_t i = 0; i < in->members_count; i++) {
        const struct member *m = &in->members[order[i].at];
        nodes[i] = (struct ring_node){.host_id = m->host_id,
                                      .dc = m->dc,
                                      .rack = m->rack,
                                      .tokens = tokens[order[i].at],
                                      .tokens_count = tokens_count[order[i].at]};
    }
    return nodes;
}

/* Leaves out those without tokens. */
static size_t owners(const struct ring_node *nodes, size_t count, struct ring_node *out)
{
    size_t n = 0;
    for (size_t i = 0; i < count; i++)
        if (nodes[i].tokens_count)
            out[n++] = nodes[i];
    return n;
}

static err_t make_two_rings(struct view *v, const struct view_input *in, const struct place *order,
                            struct arena *a, struct fail *fail)
{
    const struct view *before = in->before;
    size_t count = in->members_count;
    struct ring_node *nodes = nodes_of(in, in->tokens, in->tokens_count, order, a);
    struct ring_node *next = nodes_of(in, in->next_tokens, in->next_tokens_count, order, a);
    struct ring_node *some = arena_array(a, struct ring_node, count);
    struct ring *was = before == NULL        ? NULL
                       : before->ring_before ? before->ring_before
                                             : before->ring;
    const struct owed_list none = {0};
    size_t n = owners(nodes, count, some);
    TRY(owed_ring(&v->missed, was, some, n, &v->ring_before, fail));
    n = owners(next, count, some);
    TRY(owed_ring(&none, before ? before->ring_after : NULL, some, n, &v->ring_after, fail));
    if (before && before->ring_before == v->ring_before && before->ring_after == v->ring_after)
        v->ring = ring_ref(before->ring);
    else
        v->ring = ring_join(nodes, count, v->ring_before, v->ring_after);
    return OK;
}

static err_t make_rings(struct view *v, const struct view_input *in, const struct place *order,
                        struct arena *a, struct fail *fail)
{
    const struct view *before = in->before;
    if (in->has_same_tokens) {
        v->ring = ring_ref(before->ring);
        v->ring_before = before->ring_before ? ring_ref(before->ring_before) : NULL;
        v->ring_after = before->ring_after ? ring_ref(before->ring_after) : NULL;
        return OK;
    }
    if (in->next_tokens)
        return make_two_rings(v, in, order, a, fail);
    struct ring *made = before == NULL       ? NULL
                        : before->ring_after ? before->ring_after
                                             : before->ring;
    return owed_ring(&v->missed, made, nodes_of(in, in->tokens, in->tokens_count, order, a),
                     in->members_count, &v->ring, fail);
}

static bool is_placed_alike(const struct view *v, const struct view_keyspace *a,
                            const struct view *w, const struct view_keyspace *b)
{
    return replication_is_same(a->replication, b->replication) &&
           replication_is_same(a->next_replication, b->next_replication) &&
           ((v->missed.count | w->missed.count) == 0 ||
            owed_is_same(&v->missed, a->name, &w->missed, b->name));
}

/* The changes under way go on without the same members. Both views have one ring. */
static bool pass_over_same(const struct view *v, const struct view *w)
{
    for (uint32_t i = 0; v->ring_after && i < v->members_count; i++)
        if (v->members[i].is_passed != w->members[i].is_passed)
            return false;
    return true;
}

/* Returns the placement of any keyspace in the view `in` that is placed like k in v, or NULL. */
static struct placement *find_alike(const struct view *in, const struct view *v,
                                    const struct view_keyspace *k)
{
    const struct keyspace *ks;
    for (size_t i = 0; (ks = schema_next_keyspace(in->schema, &i));) {
        const struct view_keyspace *o = view_keyspace(in, ks->name);
        if (o && o->placement && is_placed_alike(in, o, v, k))
            return o->placement;
    }
    return NULL;
}

/* Returns an existing placement for the same ring and replication, or NULL. Keyspaces that are
 * placed alike thus share one. */
static struct placement *find_placement(const struct view *v, const struct view *before,
                                        const struct view_keyspace *k)
{
    if (before == NULL || before->ring != v->ring || !pass_over_same(v, before))
        return find_alike(v, v, k);
    const struct view_keyspace *was = view_keyspace(before, k->name);
    if (was && is_placed_alike(before, was, v, k))
        return was->placement;
    struct placement *p = find_alike(before, v, k);
    return p ? p : find_alike(v, v, k);
}

/* Places a keyspace on one ring, of which nobody has missed anything. The view before may have done
 * so, also as one of its two sets. */
static struct placement *place(const struct view *before, struct ring *ring, struct bytes keyspace,
                               const struct replication *r)
{
    const struct view_keyspace *was =
        before && before->missed.count == 0 ? view_keyspace(before, keyspace) : NULL;
    struct placement *p = was ? was->placement : NULL;
    struct placement *old = p && p->sets ? p->before : p, *next = p ? p->after : NULL;
    if (old && old->ring == ring && replication_is_same(was->replication, r))
        return placement_ref(old);
    if (next && next->ring == ring && replication_is_same(was->next_replication, r))
        return placement_ref(next);
    return placement_new(ring, r);
}

/* NULL: a range has too many replicas. */
static struct placement *make_placement(const struct view *v, const struct view *last,
                                        const struct view_keyspace *k)
{
    struct ring *ring = v->ring_after ? v->ring_before : v->ring;
    struct placement *before = v->missed.count
                                   ? owed_place(&v->missed, ring, k->name, k->replication)
                                   : place(last, ring, k->name, k->replication);
    if (v->ring_after == NULL)
        return before;
    struct placement *after = place(last, v->ring_after, k->name, k->next_replication);
    struct placement *both = placement_join(v->ring, before, after);
    placement_unref(before);
    placement_unref(after);
    for (uint16_t i = 0; both && i < v->members_count; i++)
        if (v->members[i].is_passed)
            placement_pass_over(both, i);
    return both;
}

/* Replicas that are too many for a placement get no copies, so the writes that need them fail. */
static void place_spares(const struct view *v, const struct view *before, struct view_keyspace *k)
{
    const struct view_keyspace *was = before ? view_keyspace(before, k->name) : NULL;
    const struct view_keyspace asked = {
        .name = k->name, .replication = k->asked, .next_replication = k->asked};
    if (was && was->spares && was->placement == k->placement &&
        replication_is_same(was->asked, k->asked))
        k->spares = placement_ref(was->spares);
    else
        k->spares = make_placement(v, NULL, &asked) ?: placement_ref(k->placement);
}

static err_t place_keyspace(struct view *v, const struct view_input *in, const struct keyspace *ks,
                            struct fail *fail)
{
    const struct view *before = in->before;
    struct view_keyspace *k = arena_new(&v->arena, struct view_keyspace);
    *k = (struct view_keyspace){.name = ks->name,
                                .replication = &ks->replication,
                                .next_replication =
                                    in->places ? keyspace_shown_replication(ks) : &ks->replication,
                                .placed_epoch = v->epoch};
    map_put(&v->keyspaces, k->name, k);
    if (ks->replication.class != REPLICATION_LOCAL && !ks->is_virtual && !ks->is_access &&
        v->members_count) {
        struct placement *p = find_placement(v, before, k);
        k->placement = p ? placement_ref(p) : make_placement(v, before, k);
        if (k->placement == NULL)
            return fail_set(fail, ERR_INVALID, "Some ranges of keyspace %.*s have over %d replicas",
                            BYTES_FMT(ks->name), PLACEMENT_SETS_MAX);
    }
    if (k->placement && !in->places && ks->spares_epoch) {
        k->asked = &ks->asked;
        place_spares(v, before, k);
    }
    const struct view_keyspace *was = before ? view_keyspace(before, ks->name) : NULL;
    if (was && was->placement == k->placement && was->spares == k->spares)
        k->placed_epoch = was->placed_epoch;
    if (rounds_of(v->schema, ks->name))
        k->votes_epoch = was && was->votes_epoch ? was->votes_epoch : v->epoch;
    k->tables_epoch = was ? was->tables_epoch : v->epoch;
    return OK;
}

static void note_outdated_tables(struct view *v, const struct schema *before)
{
    struct schema_changes c = schema_changes(before, v->schema);
    const struct table *was, *is;
    while (schema_next_change(&c, &was, &is)) {
        struct view_keyspace *k = is ? map_get(&v->keyspaces, is->keyspace) : NULL;
        /* A table that is new to this node may have been altered in an epoch that it skips. */
        bool is_new = is && (was == NULL || table_is_lost(was, is));
        if (k && (is_new ? table_is_transactional(is) || is->options.changes.enabled ||
                               is->kind == TABLE_KIND_DIRECTORY
                         : table_is_outdated(was, is) || table_ends_ttl(was, is)))
            k->tables_epoch = v->epoch;
    }
}

/* Most members have the versions of the one before. */
static struct bytes copy_text(struct view *v, struct bytes text, struct bytes before)
{
    return text.n && bytes_equal(text, before) ? before : arena_dup(&v->arena, text);
}

/* Datacenters and racks are the ring's strings. */
static void copy_member(struct view *v, uint32_t i, const struct member *m, struct bytes local_dc)
{
    struct member *c = &v->members[i];
    *c = *m;
    c->dc = v->ring->nodes[i].dc;
    c->rack = v->ring->nodes[i].rack;
    c->release_version = copy_text(v, m->release_version, i ? c[-1].release_version : BYTES_NULL);
    c->version = copy_text(v, m->version, i ? c[-1].version : BYTES_NULL);
    c->is_local_dc = bytes_equal(m->dc, local_dc);
}

static void copy_members(struct view *v, const struct view_input *in, const struct place *order)
{
    struct bytes local_dc = in->local_dc;
    v->self = UINT32_MAX;
    for (uint32_t i = 0; i < in->members_count; i++)
        if (uuid_equal(&in->members[order[i].at].host_id, &in->self)) {
            v->self = i;
            local_dc = in->members[order[i].at].dc;
        }
    v->members_count = (uint32_t)in->members_count;
    v->members = arena_array(&v->arena, struct member, in->members_count);
    for (uint32_t i = 0; i < v->members_count; i++)
        copy_member(v, i, &in->members[order[i].at], local_dc);
    for (uint32_t i = 0; i < v->members_count; i++) {
        v->has_behind |=
            v->members[i].lacks_hints || v->members[i].missed_since_s || v->members[i].up_since.us;
        v->has_lagging |= member_lags(&v->members[i]);
        v->has_down |= !v->members[i].up;
        v->has_full_disks |= v->members[i].disk >= DISK_STUFFED;
    }
}

err_t view_new(const struct view_input *in, struct view **out, struct fail *fail)
{
    ensure(in->members_count <= MEMBERS_MAX);
    struct view *v = xcalloc(1, sizeof *v);
    v->refs = 1;
    v->epoch = in->epoch;
    v->cluster_id = in->cluster_id;
    v->features = in->features;
    v->changes = in->changes;
    arena_init(&v->arena, 1024);
    v->schema = schema_ref(in->schema);
    v->access = in->access ? access_ref(in->access) : NULL;
    v->streams = streams_ref(in->streams);
    v->missed = owed_copy(&in->missed, &v->arena, NULL, NULL);
    struct arena a;
    arena_init(&a, 1024);
    const struct place *order = sort_members(in, &a);
    err_t err = make_rings(v, in, order, &a, fail);
    if (err == OK)
        copy_members(v, in, order);
    arena_free(&a);
    const struct keyspace *ks;
    for (size_t i = 0; err == OK && (ks = schema_next_keyspace(v->schema, &i));)
        err = place_keyspace(v, in, ks, fail);
    if (err == OK && in->before && in->before->schema != v->schema)
        note_outdated_tables(v, in->before->schema);
    if (err == OK)
        *out = v;
    else
        view_unref(v);
    return err;
}

struct view *view_ref(struct view *v)
{
    __atomic_add_fetch(&v->refs, 1, __ATOMIC_RELAXED);
    return v;
}

void view_unref(struct view *v)
{
    if (__atomic_sub_fetch(&v->refs, 1, __ATOMIC_ACQ_REL))
        return;
    struct map_slot *slot;
    for (size_t i = 0; (slot = map_next(&v->keyspaces, &i));) {
        struct view_keyspace *k = slot->value;
        if (k->placement)
            placement_unref(k->placement);
        placement_unref(k->spares);
    }
    map_free(&v->keyspaces);
    ring_unref(v->ring);
    ring_unref(v->ring_before);
    ring_unref(v->ring_after);
    if (v->next)
        view_unref(v->next);
    schema_unref(v->schema);
    access_unref(v->access);
    streams_unref(v->streams);
    arena_free(&v->arena);
    free(v);
}

const struct member *view_member(const struct view *v, member_number number)
{
    /* Its place is lower than its number by as many as have gone. */
    uint32_t high = number < v->members_count ? number : v->members_count;
    uint32_t gone = high ? v->members[v->members_count - 1].number - v->members_count : 0;
    uint32_t low = number > gone + 1 ? number - gone - 1 : 0;
    while (low < high) {
        uint32_t mid = (low + high) / 2;
        if (v->members[mid].number < number)
            low = mid + 1;
        else
            high = mid;
    }
    if (low < v->members_count && v->members[low].number == number)
        return &v->members[low];
    return v->next ? view_member(v->next, number) : NULL;
}

member_number view_own_number(const struct view *v)
{
    const struct member *self = view_self(v);
    return self ? self->number : v->next ? view_own_number(v->next) : MEMBER_NONE;
}

const struct member *view_member_by_id(const struct view *v, const struct uuid *host_id)
{
    for (uint32_t i = 0; i < v->members_count; i++)
        if (uuid_equal(&v->members[i].host_id, host_id))
            return &v->members[i];
    return v->next ? view_member_by_id(v->next, host_id) : NULL;
}

static const struct view_keyspace *keyspace_of(const struct view *v, const struct uuid *table_id)
{
    const struct table *t = schema_table_by_id(v->schema, table_id);
    return t ? view_keyspace(v, t->ks->name) : NULL;
}

bool view_refuses(const struct view *v, uint64_t epoch, const struct uuid *table_id)
{
    if (epoch >= v->epoch)
        return false;
    const struct view_keyspace *k = keyspace_of(v, table_id);
    return k && k->placement && epoch < k->placed_epoch;
}

bool view_refuses_unvoted(const struct view *v, uint64_t epoch, const struct uuid *table_id)
{
    if (epoch >= v->epoch)
        return false;
    const struct view_keyspace *k = keyspace_of(v, table_id);
    return k && epoch < k->votes_epoch;
}

bool view_refuses_outdated(const struct view *v, uint64_t epoch, const struct uuid *table_id)
{
    if (epoch >= v->epoch)
        return false;
    const struct view_keyspace *k = keyspace_of(v, table_id);
    return k && epoch < k->tables_epoch;
}

bool view_refuses_without_pointers(const struct view *v, uint64_t epoch,
                                   const struct uuid *table_id)
{
    return view_refuses_outdated(v, epoch, table_id) &&
           schema_table_by_id(v->schema, table_id)->has_directories;
}

void address_format(struct address a, char *out)
{
    if (a.ip_bytes == 4) {
        snprintf(out, ADDRESS_TEXT_MAX, "%u.%u.%u.%u:%u", a.ip[0], a.ip[1], a.ip[2], a.ip[3],
                 a.port);
        return;
    }
    /* In full: no zeros left out. */
    int n = snprintf(out, ADDRESS_TEXT_MAX, "[");
    for (int i = 0; i < 16; i += 2)
        n += snprintf(out + n, (size_t)(ADDRESS_TEXT_MAX - n), i ? ":%x" : "%x",
                      load_be16(a.ip + i));
    snprintf(out + n, (size_t)(ADDRESS_TEXT_MAX - n), "]:%u", a.port);
}

bool view_is_only_replica(const void *view, const struct keyspace *ks)
{
    const struct view *v = view;
    const struct view_keyspace *k = ks->is_virtual ? NULL : view_keyspace(v, ks->name);
    const struct placement *p = k ? k->placement : NULL;
    for (uint32_t i = 0; p && i < p->ring->tokens_count; i++) {
        uint16_t count;
        const uint16_t *nodes = placement_replicas(p, p->ring->tokens[i].token, &count);
        /* Those that gain a range have nothing that is not from this node. */
        uint32_t before = p->sets ? placement_sets(p, p->ring->tokens[i].token).before : 0;
        if (p->sets ? __builtin_popcount(before) == 1 && nodes[__builtin_ctz(before)] == v->self
                    : count == 1 && nodes[0] == v->self)
            return true;
    }
    return false;
}
