/* What automatic repair has to repair, out of a view: see auto_repair.h. */
#include "server/repairer/auto_repair.h"

#include "cql/base/order.h"
#include "cql/schema/rounds.h"
#include "server/coord/replicas.h"
#include "server/repairer/repair_plan.h"
#include "storage/horizon.h"

#include <stdlib.h>

enum { UNIT_RANGES_MAX = 1024 };

/* Ranges of a keyspace with the same replicas. */
struct range_set {
    member_number replicas[REPLICAS_MAX]; /* ascending */
    size_t count;
    struct buf ranges;
};

struct planner {
    const struct view *v;
    struct arena *a;
    const char *ignored_dcs;
    int64_t since_s;
    bool is_scheduled;
    /* The sets that were found last, and of which placement: keyspaces mostly share theirs. */
    const struct placement *placement;
    struct buf sets;
    struct buf units, of_schedule;
    size_t tables;
};

/* False: this node is not one of them. */
static bool set_of(const struct view *v, const uint16_t *nodes, uint16_t count,
                   struct range_set *out)
{
    bool own = false;
    out->count = count < REPLICAS_MAX ? count : REPLICAS_MAX;
    for (size_t i = 0; i < out->count; i++)
        own |= nodes[i] == v->self;
    if (!own)
        return false;
    for (size_t i = 0; i < out->count; i++)
        out->replicas[i] = v->members[nodes[i]].number;
    qsort(out->replicas, out->count, sizeof *out->replicas, order_u16);
    return true;
}

static struct range_set *find_set(struct planner *p, struct buf *sets, const struct range_set *like)
{
    struct range_set *all = (struct range_set *)(void *)sets->p;
    size_t n = sets->n / sizeof *all;
    for (size_t i = 0; i < n; i++)
        if (all[i].count == like->count &&
            memcmp(all[i].replicas, like->replicas, like->count * sizeof *like->replicas) == 0)
            return &all[i];
    struct range_set fresh = *like;
    fresh.ranges = buf_in(p->a);
    buf_put(sets, &fresh, sizeof fresh);
    return (struct range_set *)(void *)(sets->p + sets->n - sizeof fresh);
}

static struct buf sets_of(struct planner *p, const struct placement *placement)
{
    const struct ring *ring = placement->ring;
    struct buf sets = buf_in(p->a);
    for (uint32_t i = 0; i <= ring->tokens_count; i++) {
        struct token after, to;
        struct range_set set;
        if (!ring_piece(ring, i, &after, &to))
            continue;
        size_t range = i % ring->tokens_count;
        if (set_of(p->v, placement->nodes + range * placement->width, placement->counts[range],
                   &set))
            repair_plan_add_range(&find_set(p, &sets, &set)->ranges, after, to);
    }
    return sets;
}

/* FNV-1a: the same on every node, whatever its release. */
static uint64_t mix(uint64_t h, const void *p, size_t n)
{
    const uint8_t *b = p;
    for (size_t i = 0; i < n; i++)
        h = (h ^ b[i]) * 0x100000001b3;
    return h;
}

static uint64_t mix_u64(uint64_t h, uint64_t x)
{
    uint8_t b[8];
    store_be64(b, x);
    return mix(h, b, sizeof b);
}

static uint64_t key_of(const struct auto_repair_unit *u)
{
    uint64_t h = mix(0xcbf29ce484222325, u->table_id.b, sizeof u->table_id.b);
    for (size_t i = 0; i < u->replicas_count; i++)
        h = mix_u64(h, u->replicas[i]);
    for (size_t i = 0; i < u->ranges_count; i++)
        h = mix_u64(mix_u64(h, (uint64_t)u->ranges[i].after.value),
                    (uint64_t)u->ranges[i].to.value);
    return h;
}

static bool is_ignored(const struct planner *p, member_number number)
{
    const struct member *m = view_member(p->v, number);
    for (const char *at = p->ignored_dcs; m && *at;) {
        at += strspn(at, " ,");
        size_t n = strcspn(at, " ,");
        if (n && bytes_equal(bytes_of(at, n), m->dc))
            return true;
        at += n;
    }
    return false;
}

/* Whose turn it is first goes around with the unit, so that every node has its part. */
static uint16_t rank_of(const struct planner *p, const struct auto_repair_unit *u)
{
    member_number self = view_self(p->v)->number;
    size_t count = 0, own = SIZE_MAX;
    for (size_t i = 0; i < u->replicas_count; i++) {
        if (is_ignored(p, u->replicas[i]))
            continue;
        if (u->replicas[i] == self)
            own = count;
        count++;
    }
    if (own == SIZE_MAX)
        return SCHEDULE_NO_DUTY;
    return (uint16_t)((own + count - (u->key >> 32) % count) % count);
}

int64_t auto_repair_created_s(const struct table *t)
{
    const struct uuid *id = &t->id;
    if (table_is_rounds(t) && rounds_began_reserved(t))
        return t->purged.floored_s;
    if ((id->b[6] & 0xf0) != 0x10)
        return 0;
    uint64_t ticks = (uint64_t)load_be32(id->b) | (uint64_t)load_be16(id->b + 4) << 32 |
                     (uint64_t)(load_be16(id->b + 6) & 0x0fff) << 48;
    return (int64_t)(ticks / 10000000) - 12219292800; /* from 1582-10-15 */
}

/* u and x say what is repaired, and how urgently. */
static void add_unit(struct planner *p, struct auto_repair_unit u, struct schedule_unit x)
{
    x.key = u.key = key_of(&u);
    x.table_id = u.table_id;
    x.replicas = u.replicas;
    x.replicas_count = u.replicas_count;
    x.rank = rank_of(p, &u);
    x.born_s = x.born_s > p->since_s ? x.born_s : p->since_s;
    x.repaired_s = INT64_MIN;
    buf_put(&p->units, &u, sizeof u);
    buf_put(&p->of_schedule, &x, sizeof x);
}

/* Adds units like u and x for each of the sets. */
static void add_units(struct planner *p, const struct buf *sets, struct auto_repair_unit u,
                      struct schedule_unit x)
{
    struct range_set *all = (struct range_set *)(void *)sets->p;
    u.keyspace = arena_dup(p->a, u.keyspace);
    u.table = arena_dup(p->a, u.table);
    for (size_t i = 0; i < sets->n / sizeof *all; i++) {
        if (all[i].count == 1 && (!u.is_rounds || !p->is_scheduled ||
                                  view_is_copying(p->v, schema_keyspace(p->v->schema, u.keyspace))))
            continue;
        size_t count = all[i].ranges.n / sizeof *u.ranges;
        u.replicas = all[i].replicas;
        u.replicas_count = all[i].count;
        for (size_t at = 0; at < count; at += UNIT_RANGES_MAX) {
            u.ranges = (struct repair_range *)(void *)all[i].ranges.p + at;
            u.ranges_count = count - at < UNIT_RANGES_MAX ? count - at : UNIT_RANGES_MAX;
            add_unit(p, u, x);
        }
    }
}

/* True if the keyspace is repaired as a whole; *out says when. Its grace is that of most tables
 * (Boyer and Moore's vote), and it is as old as the oldest. */
static bool is_whole(const struct schema *s, const struct keyspace *ks, struct schedule_unit *out)
{
    const struct table *t;
    size_t votes = 0, count = schema_tables_count(s, ks);
    count -= rounds_of(s, ks->name) != rounds_in_use(s, ks->name);
    *out = (struct schedule_unit){.born_s = INT64_MAX, .enabled = count > AUTO_REPAIR_TABLES_FEW};
    for (size_t i = 0; out->enabled && (t = schema_next_table(s, ks, &i));) {
        if (table_is_reserved(t))
            continue;
        if (votes == 0)
            out->gc_grace_s = t->options.gc_grace_seconds;
        votes = out->gc_grace_s == t->options.gc_grace_seconds ? votes + 1 : votes - 1;
        if (auto_repair_created_s(t) < out->born_s)
            out->born_s = auto_repair_created_s(t);
        out->enabled = t->options.auto_repair.enabled;
    }
    return out->enabled;
}

static bool is_more_urgent(const struct table *t, const struct schedule_unit *whole)
{
    return t->options.auto_repair.priority > 0 ||
           schedule_grace_s(t->options.gc_grace_seconds) < schedule_grace_s(whole->gc_grace_s);
}

/* A rebuild must also bring back the votes of a reserved table. */
static bool is_planned(const struct planner *p, const struct table *t)
{
    return table_traits(t)->is_repaired && !(p->is_scheduled && table_is_reserved(t));
}

static void add_keyspace(struct planner *p, const struct keyspace *ks)
{
    const struct view_keyspace *k = view_keyspace(p->v, ks->name);
    const struct table *t, *rounds = rounds_of(p->v->schema, ks->name);
    size_t any = 0;
    bool is_replicated = replication_factor_total(&ks->replication) > 1;
    if (ks->is_virtual || k == NULL || k->placement == NULL ||
        (!is_replicated && !(rounds && is_planned(p, rounds))) ||
        schema_next_table(p->v->schema, ks, &any) == NULL)
        return;
    if (p->placement != k->placement)
        p->sets = sets_of(p, k->placement);
    p->placement = k->placement;
    struct buf sets = p->sets;
    p->tables += is_replicated ? schema_tables_count(p->v->schema, ks) : 1;
    struct schedule_unit whole;
    bool has_whole = p->is_scheduled && is_replicated && is_whole(p->v->schema, ks, &whole);
    if (has_whole)
        add_units(p, &sets,
                  (struct auto_repair_unit){.is_whole = true,
                                            .table_id = horizon_keyspace_id(ks->name),
                                            .keyspace = ks->name,
                                            .table = bytes_str("*")},
                  whole);
    for (size_t n = 0; (t = schema_next_table(p->v->schema, ks, &n));)
        if (is_planned(p, t) && (is_replicated || table_is_rounds(t)) &&
            (!has_whole || is_more_urgent(t, &whole)))
            add_units(p, &sets,
                      (struct auto_repair_unit){.is_rounds = table_is_rounds(t),
                                                .table_id = t->id,
                                                .keyspace = t->keyspace,
                                                .table = t->name},
                      (struct schedule_unit){.gc_grace_s = t->options.gc_grace_seconds,
                                             .born_s = auto_repair_created_s(t),
                                             .priority = t->options.auto_repair.priority,
                                             .enabled = t->options.auto_repair.enabled});
}

void auto_repair_plan_make(const struct view *v, const char *ignored_dcs, int64_t since_s,
                           bool is_scheduled, struct arena *a, struct auto_repair_plan *out)
{
    struct planner p = {.v = v,
                        .a = a,
                        .ignored_dcs = ignored_dcs,
                        .since_s = since_s,
                        .is_scheduled = is_scheduled,
                        .units = buf_in(a),
                        .of_schedule = buf_in(a)};
    *out = (struct auto_repair_plan){0};
    if (view_self(v) == NULL)
        return;
    const struct keyspace *ks;
    for (size_t i = 0; (ks = schema_next_keyspace(v->schema, &i));)
        add_keyspace(&p, ks);
    out->units = (struct auto_repair_unit *)(void *)p.units.p;
    out->of_schedule = (struct schedule_unit *)(void *)p.of_schedule.p;
    out->tables = p.tables;
    out->count = p.units.n / sizeof *out->units;
}
