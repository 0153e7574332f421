/* What automatic repair has to repair, out of a view: see auto_repair.h. */
#include "server/repairer/auto_repair.h"

#include "server/coord/replicas.h"
#include "server/repairer/repair_plan.h"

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
    struct buf units, of_schedule;
};

static int by_number(const void *a, const void *b)
{
    member_number x = *(const member_number *)a, y = *(const member_number *)b;
    return (x > y) - (x < y);
}

/* False: this node is not one of them, or the only one. */
static bool set_of(const struct view *v, const uint16_t *nodes, uint16_t count,
                   struct range_set *out)
{
    bool own = false;
    out->count = 0;
    for (uint16_t i = 0; i < count && out->count < REPLICAS_MAX; i++) {
        own |= nodes[i] == v->self;
        out->replicas[out->count++] = v->members[nodes[i]].number;
    }
    qsort(out->replicas, out->count, sizeof *out->replicas, by_number);
    return own && out->count > 1;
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
        uint16_t count;
        if (!ring_piece(ring, i, &after, &to))
            continue;
        const uint16_t *nodes = placement_replicas(placement, to, &count);
        if (set_of(p->v, nodes, count, &set))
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

/* Of a time UUID; 0: it is none. */
static int64_t created_s(const struct uuid *id)
{
    if ((id->b[6] & 0xf0) != 0x10)
        return 0;
    uint64_t ticks = (uint64_t)load_be32(id->b) | (uint64_t)load_be16(id->b + 4) << 32 |
                     (uint64_t)(load_be16(id->b + 6) & 0x0fff) << 48;
    return (int64_t)(ticks / 10000000) - 12219292800; /* from 1582-10-15 */
}

static void add_unit(struct planner *p, const struct table *t, const struct range_set *set,
                     struct repair_range *ranges, size_t count)
{
    struct auto_repair_unit u = {.table_id = t->id,
                                 .keyspace = arena_dup(p->a, t->keyspace),
                                 .table = arena_dup(p->a, t->name),
                                 .ranges = ranges,
                                 .ranges_count = count,
                                 .replicas_count = set->count};
    u.replicas = arena_array(p->a, member_number, set->count);
    memcpy(u.replicas, set->replicas, set->count * sizeof *u.replicas);
    u.key = key_of(&u);
    int64_t created = created_s(&t->id);
    struct schedule_unit x = {.key = u.key,
                              .table_id = t->id,
                              .replicas = u.replicas,
                              .replicas_count = u.replicas_count,
                              .rank = rank_of(p, &u),
                              .gc_grace_s = t->options.gc_grace_seconds,
                              .born_s = created > p->since_s ? created : p->since_s,
                              .repaired_s = INT64_MIN,
                              .priority = t->options.auto_repair.priority,
                              .enabled = t->options.auto_repair.enabled};
    buf_put(&p->units, &u, sizeof u);
    buf_put(&p->of_schedule, &x, sizeof x);
}

static void add_keyspace(struct planner *p, const struct keyspace *ks)
{
    const struct view_keyspace *k = view_keyspace(p->v, ks->name);
    const struct table *t;
    size_t any = 0;
    if (ks->is_virtual || k == NULL || k->placement == NULL ||
        replication_factor_total(&ks->replication) < 2 ||
        schema_next_table(p->v->schema, ks, &any) == NULL)
        return;
    struct buf sets = sets_of(p, k->placement);
    const struct range_set *all = (const struct range_set *)(void *)sets.p;
    for (size_t n = 0; (t = schema_next_table(p->v->schema, ks, &n));)
        for (size_t i = 0; !t->is_virtual && i < sets.n / sizeof *all; i++) {
            struct repair_range *ranges = (struct repair_range *)(void *)all[i].ranges.p;
            size_t count = all[i].ranges.n / sizeof *ranges;
            for (size_t at = 0; at < count; at += UNIT_RANGES_MAX)
                add_unit(p, t, &all[i], ranges + at,
                         count - at < UNIT_RANGES_MAX ? count - at : UNIT_RANGES_MAX);
        }
}

void auto_repair_plan_make(const struct view *v, const char *ignored_dcs, int64_t since_s,
                           struct arena *a, struct auto_repair_plan *out)
{
    struct planner p = {.v = v,
                        .a = a,
                        .ignored_dcs = ignored_dcs,
                        .since_s = since_s,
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
    out->count = p.units.n / sizeof *out->units;
}
