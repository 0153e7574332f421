/* See repair_plan.h. Which ranges: Cassandra's StorageService.getLocalReplicas(),
 * getPrimaryRanges(), getPrimaryRangesWithinDC(); which neighbours:
 * ActiveRepairService.getNeighbors(). */
#include "server/repairer/repair_plan.h"

#include "storage/level/leaves.h"

#include "cql/base/order.h"

#include <stdlib.h>

struct planner {
    const struct view *v;
    const struct placement *placement;
    const struct repair_options *o;
    struct arena *a;
    struct repair_plan *plan;
    struct fail *fail;
};

static PURE const struct member *self_of(const struct planner *p)
{
    return view_self(p->v);
}

/* --- Ranges ----------------------------------------------------------------------------------- */

static bool is_local_dc_only(const struct planner *p)
{
    return p->o->dcs.count == 1 && bytes_equal(p->o->dcs.items[0], self_of(p)->dc);
}

static bool replicates(const struct view *v, const uint16_t *nodes, uint16_t count)
{
    for (uint16_t i = 0; i < count; i++)
        if (nodes[i] == v->self)
            return true;
    return false;
}

/* Is this node the first of the replicas (of its datacenter, with -local). */
static bool is_primary(const struct planner *p, const uint16_t *nodes, uint16_t count)
{
    bool local = is_local_dc_only(p);
    for (uint16_t i = 0; i < count; i++)
        if (!local || p->v->members[nodes[i]].is_local_dc)
            return nodes[i] == p->v->self;
    return false;
}

void repair_plan_add_range(struct buf *out, struct token after, struct token to)
{
    struct repair_range r = {after, to};
    struct repair_range *last =
        out->n ? (struct repair_range *)(void *)(out->p + out->n - sizeof r) : NULL;
    if (last && last->to.value == after.value)
        last->to = to;
    else
        buf_put(out, &r, sizeof r);
}

/* Appends each range of the ring that is ours, ascending; the one over the end comes as two, the
 * second part first. A ring that has the least token has no such part. */
static void local_ranges(struct planner *p, struct buf *out, size_t *shown)
{
    const struct ring *ring = p->placement->ring;
    uint32_t n = ring->tokens_count;
    /* As in Cassandra, -pr has no effect on ranges that are given. */
    bool only_primary = p->o->primary_range && p->o->ranges_count == 0;
    *shown = 0;
    for (uint32_t i = 0; i <= n; i++) {
        struct token after, to;
        if (!ring_piece(ring, i, &after, &to))
            continue;
        uint16_t count;
        const uint16_t *nodes = placement_replicas(p->placement, to, &count);
        if (only_primary ? !is_primary(p, nodes, count) : !replicates(p->v, nodes, count))
            continue;
        *shown += i < n || ring->tokens[0].token.value == INT64_MIN;
        repair_plan_add_range(out, after, to);
    }
}

/* --- Neighbours ------------------------------------------------------------------------------- */

static bool names_have(const struct repair_names *names, struct bytes name)
{
    for (size_t i = 0; i < names->count; i++)
        if (bytes_equal(names->items[i], name))
            return true;
    return false;
}

/* A host as -hosts has it: address, or address and port. */
static bool is_host(const struct member *m, struct bytes host)
{
    char text[ADDRESS_TEXT_MAX];
    address_format(m->internode, text);
    struct bytes whole = bytes_str(text), ip = whole;
    while (ip.n && ip.p[ip.n - 1] != ':')
        ip.n--;
    ip.n -= ip.n > 0;
    if (ip.n > 2 && ip.p[0] == '[')
        ip = bytes_of(ip.p + 1, ip.n - 2);
    return bytes_equal(host, whole) || bytes_equal(host, ip);
}

static bool hosts_have(const struct repair_names *hosts, const struct member *m)
{
    for (size_t i = 0; i < hosts->count; i++)
        if (is_host(m, hosts->items[i]))
            return true;
    return false;
}

static struct bytes members_text(const struct planner *p, const uint16_t *nodes, uint16_t count)
{
    struct buf b = buf_in(p->a);
    bool first = true;
    for (uint16_t i = 0; i < count; i++) {
        if (nodes[i] == p->v->self)
            continue;
        char text[ADDRESS_TEXT_MAX];
        address_format(p->v->members[nodes[i]].internode, text);
        buf_printf(&b, "%s%s", first ? "" : ", ", text);
        first = false;
    }
    return buf_bytes(&b);
}

static struct bytes names_text(const struct planner *p, const struct repair_names *names)
{
    struct buf b = buf_in(p->a);
    for (size_t i = 0; i < names->count; i++)
        buf_printf(&b, "%s%.*s", i ? ", " : "", BYTES_FMT(names->items[i]));
    return buf_bytes(&b);
}

static err_t not_alive(const struct planner *p, const struct member *m)
{
    char text[ADDRESS_TEXT_MAX];
    struct buf b = buf_in(p->a);
    address_format(m->internode, text);
    repair_put_not_alive(&b, bytes_str(text));
    return fail_set(p->fail, ERR_UNAVAILABLE, "%.*s", BYTES_FMT(buf_bytes(&b)));
}

/* Who takes part in repairing what these nodes replicate. */
static err_t participants(const struct planner *p, const uint16_t *nodes, uint16_t count,
                          struct repair_group *out)
{
    const struct repair_options *o = p->o;
    out->participants[0] = self_of(p)->number;
    out->participants_count = 1;
    out->all_replicas = true;
    for (uint16_t i = 0; i < count; i++) {
        const struct member *m = &p->v->members[nodes[i]];
        if (nodes[i] == p->v->self)
            continue;
        bool wanted = (o->dcs.count == 0 || names_have(&o->dcs, m->dc)) &&
                      (o->hosts.count == 0 || hosts_have(&o->hosts, m));
        if (wanted && !m->up && !o->force)
            return not_alive(p, m);
        if (!wanted || !m->up)
            out->all_replicas = false;
        else if (out->participants_count < REPLICAS_MAX)
            out->participants[out->participants_count++] = m->number;
    }
    qsort(out->participants + 1, out->participants_count - 1, sizeof *out->participants, order_u16);
    if (o->hosts.count == 0 || out->participants_count > 1)
        return OK;
    struct buf b = buf_in(p->a);
    char self[ADDRESS_TEXT_MAX];
    address_format(self_of(p)->internode, self);
    repair_put_no_neighbours(&b, bytes_str(self), members_text(p, nodes, count),
                             names_text(p, &o->hosts));
    return fail_set(p->fail, ERR_INVALID, "%.*s", BYTES_FMT(buf_bytes(&b)));
}

/* --- Groups ----------------------------------------------------------------------------------- */

struct group_build {
    struct repair_group group;
    struct buf ranges;
};

static bool same_group(const struct repair_group *a, const struct repair_group *b)
{
    return a->participants_count == b->participants_count && a->all_replicas == b->all_replicas &&
           memcmp(a->participants, b->participants,
                  a->participants_count * sizeof *a->participants) == 0;
}

static err_t nothing(const struct planner *p, struct token after, struct token to)
{
    struct buf b = buf_in(p->a);
    struct repair_range r = {after, to};
    repair_put_nothing(&b, &r, 1, p->plan->ks->name);
    return fail_set(p->fail, ERR_INVALID, "%.*s", BYTES_FMT(buf_bytes(&b)));
}

/* A session has so many ranges at most. */
static bool is_full(const struct group_build *b)
{
    return b->ranges.n / sizeof(struct repair_range) >= REPAIR_RANGES_MAX;
}

void repair_plan_add_to_group(struct buf *builds, struct arena *a, const struct repair_group *g,
                              struct token after, struct token to)
{
    struct group_build *all = (struct group_build *)(void *)builds->p;
    size_t n = builds->n / sizeof *all, i = 0;
    while (i < n && (!same_group(&all[i].group, g) || is_full(&all[i])))
        i++;
    if (i == n) {
        struct group_build b = {.group = *g, .ranges = buf_in(a)};
        buf_put(builds, &b, sizeof b);
        all = (struct group_build *)(void *)builds->p;
    }
    repair_plan_add_range(&all[i].ranges, after, to);
}

void repair_plan_take_groups(const struct buf *builds, struct arena *a, struct repair_plan *out)
{
    const struct group_build *all = (const struct group_build *)(void *)builds->p;
    out->groups_count = builds->n / sizeof *all;
    out->groups = arena_array(a, struct repair_group, out->groups_count);
    for (size_t i = 0; i < out->groups_count; i++) {
        out->groups[i] = all[i].group;
        out->groups[i].ranges = (struct repair_range *)(void *)all[i].ranges.p;
        out->groups[i].ranges_count = all[i].ranges.n / sizeof(struct repair_range);
    }
}

/* A range within one range of the ring. */
static err_t add_to_groups(const struct planner *p, struct buf *builds, struct token after,
                           struct token to)
{
    uint16_t count;
    const uint16_t *nodes = placement_replicas(p->placement, to, &count);
    struct repair_group g = {0};
    TRY(participants(p, nodes, count, &g));
    if (p->o->paxos_only && !g.all_replicas)
        return fail_set(p->fail, ERR_INVALID,
                        "A Paxos repair needs all replicas, but some are down or were left out");
    /* Even the only replica has Paxos state to purge. */
    if (g.participants_count == 1 && !p->o->paxos_only) {
        /* With -force all the others may be down: then there is nothing to be done about this
         * range. */
        if (p->o->ignore_unreplicated_keyspaces || p->o->force)
            return OK;
        return nothing(p, after, to);
    }
    repair_plan_add_to_group(builds, p->a, &g, after, to);
    return OK;
}

/* Cuts a range where the ring has tokens. */
static err_t add_cut(const struct planner *p, struct buf *builds, struct repair_range r)
{
    const struct ring *ring = p->placement->ring;
    struct token after = r.after;
    while (after.value < r.to.value) {
        uint32_t i = ring_find(ring, (struct token){after.value + 1});
        struct token end = ring->tokens[i].token;
        /* Behind the last token the search goes around. */
        if (end.value <= after.value || end.value > r.to.value)
            end = r.to;
        TRY(add_to_groups(p, builds, after, end));
        after = end;
    }
    return OK;
}

static int by_start(const void *a, const void *b)
{
    int64_t x = ((const struct repair_range *)a)->after.value,
            y = ((const struct repair_range *)b)->after.value;
    return (x > y) - (x < y);
}

/* Sorts ranges: those asked for come in any order, and may overlap. */
static err_t make_groups(struct planner *p, struct repair_range *ranges, size_t count)
{
    struct buf builds = buf_in(p->a);
    if (count)
        qsort(ranges, count, sizeof *ranges, by_start);
    for (size_t i = 0; i < count; i++) {
        if (i && ranges[i].after.value < ranges[i - 1].to.value)
            ranges[i].after = ranges[i - 1].to;
        if (ranges[i].to.value < ranges[i].after.value)
            ranges[i].to = ranges[i].after;
        TRY(add_cut(p, &builds, ranges[i]));
    }
    repair_plan_take_groups(&builds, p->a, p->plan);
    return OK;
}

/* --- Pieces ----------------------------------------------------------------------------------- */

/* Each piece leaves a record, of which a table has REPAIR_FACTS_MAX. */
enum { PIECES_MAX = 1024 };

/* Returns the part of the ring of which this node is a replica, from 0 to 1. */
static double own_share(const struct view *v, struct bytes keyspace)
{
    const struct view_keyspace *k = view_keyspace(v, keyspace);
    if (k == NULL || k->placement == NULL)
        return 0;
    uint64_t tokens = 0;
    for (struct own_piece x = {0}; placement_next_own(k->placement, v->self, &x);)
        tokens += (uint64_t)x.to.value - (uint64_t)x.after.value;
    return (double)tokens / (double)UINT64_MAX;
}

uint8_t repair_plan_grid_bits(const struct view *v, struct bytes keyspace, double part,
                              const struct repair_range *ranges, size_t count)
{
    double share = own_share(v, keyspace) * (part > 2.0 / PIECES_MAX ? part : 2.0 / PIECES_MAX);
    uint8_t bits = 0;
    if (share <= 0 || repair_ranges_share(ranges, count) <= share)
        return 0;
    for (double cell = 1; cell > share && bits < TREE_LEAF_BITS; cell /= 2)
        bits++;
    return bits;
}

struct repair_piece repair_plan_piece(const struct repair_group *g, struct token after,
                                      uint8_t grid_bits)
{
    const uint64_t sign = (uint64_t)1 << 63, mask = UINT64_MAX >> grid_bits;
    const struct repair_range *x = g->ranges, *last = &g->ranges[g->ranges_count - 1];
    while (x->to.value <= after.value)
        ensure(x++ < last);
    int64_t from = x->after.value > after.value ? x->after.value : after.value;
    struct repair_piece p = {.end = {(int64_t)((((uint64_t)(from + 1) ^ sign) | mask) ^ sign)},
                             .grid_bits = grid_bits};
    for (; x <= last && x->after.value < p.end.value; x++)
        repair_plan_add_range(&p.ranges, x->after.value > from ? x->after : (struct token){from},
                              x->to.value < p.end.value ? x->to : p.end);
    if (p.end.value >= last->to.value)
        p.end = TOKEN_MAX;
    p.is_part = after.value != INT64_MIN || p.end.value != INT64_MAX;
    return p;
}

/* --- The whole -------------------------------------------------------------------------------- */

/* Datacenters that are not there, or leave this node out: Cassandra's
 * StorageService.createRepairTask(). */
static err_t check_dcs(const struct planner *p)
{
    const struct repair_names *dcs = &p->o->dcs;
    if (dcs->count == 0)
        return OK;
    if (!names_have(dcs, self_of(p)->dc))
        return fail_set(p->fail, ERR_INVALID,
                        "the local data center must be part of the repair; requested [%s] but DC "
                        "is %.*s",
                        arena_cstr(p->a, names_text(p, dcs)), BYTES_FMT(self_of(p)->dc));
    struct buf missing = buf_in(p->a);
    for (size_t i = 0; i < dcs->count; i++)
        if (ring_dc(p->v->ring, dcs->items[i]) == NULL)
            buf_printf(&missing, "%s%.*s", missing.n ? ", " : "", BYTES_FMT(dcs->items[i]));
    if (missing.n)
        return fail_set(p->fail, ERR_INVALID, "data center(s) [%.*s] not found",
                        BYTES_FMT(buf_bytes(&missing)));
    return OK;
}

static err_t check_hosts(const struct planner *p)
{
    const struct repair_names *hosts = &p->o->hosts;
    if (hosts->count && !hosts_have(hosts, self_of(p)))
        return fail_set(p->fail, ERR_INVALID, "The current host must be part of the repair");
    return OK;
}

static err_t check_built(const struct planner *p)
{
    if (p->o->pull)
        return fail_set(
            p->fail, ERR_INVALID,
            "Pull repair is not implemented yet: rows are transferred in both directions");
    if (p->o->trace)
        return fail_set(p->fail, ERR_INVALID, "Tracing of repairs is not implemented yet");
    return OK;
}

/* Without other replicas, a repair can only purge Paxos state. */
static err_t plan_unreplicated(struct planner *p)
{
    struct repair_options paxos = *p->o;
    struct repair_plan plan;
    struct fail ignored = {.arena = p->a};
    paxos.paxos_only = true;
    if (repair_plan_make(p->v, p->plan->ks->name, &paxos, &plan, &ignored) == OK &&
        plan.groups_count) {
        *p->plan = plan;
        return OK;
    }
    struct buf b = buf_in(p->a);
    repair_put_unreplicated(&b, p->plan->ks->name);
    p->plan->skipped = buf_bytes(&b);
    return OK;
}

/* Explains a plan without groups, for which ranges_count ranges of this node were considered. */
static const char *why_nothing(const struct planner *p, size_t ranges_count)
{
    const struct repair_options *o = p->o;
    bool is_selective = o->dcs.count || o->hosts.count;
    if (!placement_next_own(p->placement, p->v->self, &(struct own_piece){0}))
        return "this node stores no replica of that keyspace";
    if (ranges_count == 0)
        return o->ranges_count ? "this node is not a replica of the range"
                               : "this node is not the primary replica of any range";
    if (o->force)
        return is_selective ? "no other selected replica of this node's ranges is up"
                            : "no other replica of this node's ranges is up";
    return is_selective ? "the options select no other replica of this node's ranges"
                        : "this node's ranges have no other replica";
}

err_t repair_plan_make(const struct view *v, struct bytes keyspace, const struct repair_options *o,
                       struct repair_plan *out, struct fail *fail)
{
    *out = (struct repair_plan){0};
    struct planner p = {.v = v, .o = o, .a = o->arena, .plan = out, .fail = fail};
    if (view_self(v) == NULL)
        return fail_set(fail, ERR_BOOTSTRAPPING, "This node has not joined its cluster yet");
    out->ks = schema_keyspace(v->schema, keyspace);
    if (out->ks == NULL)
        return fail_set(fail, ERR_NOT_FOUND, "Keyspace [%.*s] does not exist.",
                        BYTES_FMT(keyspace));
    TRY(repair_options_check(o, self_of(&p)->dc, fail));
    TRY(check_built(&p));
    TRY(check_dcs(&p));
    TRY(check_hosts(&p));
    TRY(repair_options_tables(o, v->schema, out->ks, &out->tables, &out->tables_count, fail));
    const struct view_keyspace *k = view_keyspace(v, keyspace);
    bool is_placed = !out->ks->is_virtual && out->ks->replication.class != REPLICATION_LOCAL && k &&
                     k->placement;
    if (o->paxos_only && (!is_placed || out->tables_count == 0)) {
        out->skipped =
            arena_printf(p.a, "Keyspace %.*s has no Paxos state to repair", BYTES_FMT(keyspace));
        return OK;
    }
    if (o->paxos_only && view_is_copying(v, out->ks))
        return fail_set(
            fail, ERR_INVALID,
            "Paxos state cannot be purged while nodes join or leave, or a replication changes");
    if (!o->paxos_only && (!is_placed || replication_factor_total(&out->ks->replication) < 2))
        return plan_unreplicated(&p);
    if (out->tables_count == 0) {
        out->skipped =
            arena_printf(p.a, "Empty keyspace, skipping repair: %.*s", BYTES_FMT(keyspace));
        return OK;
    }
    p.placement = k->placement;
    struct buf mine = buf_in(p.a);
    local_ranges(&p, &mine, &out->ranges_shown);
    struct repair_range *ranges;
    size_t count;
    TRY(repair_options_ranges(o, out->ks, (const struct repair_range *)(void *)mine.p,
                              mine.n / sizeof *ranges, &ranges, &count, fail));
    if (o->ranges_count)
        out->ranges_shown = repair_ranges_shown(ranges, count);
    TRY(make_groups(&p, ranges, count));
    if (out->groups_count == 0)
        out->skipped = arena_printf(p.a, "Nothing to repair in %.*s: %s", BYTES_FMT(keyspace),
                                    why_nothing(&p, count));
    return OK;
}
