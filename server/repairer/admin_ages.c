/* When what was last repaired with all replicas, for the admin interface: out of this node's own
 * records. */
#include "cql/schema/rounds.h"
#include "server/paxos/settler.h"
#include "server/repairer/auto_repair.h"
#include "server/shard/shard.h"
#include "storage/horizon.h"

#include <stdlib.h>

enum { AGE_BINS = 32, AGE_RANGES_MAX = 64 };

/* One table: when which part of the ring was last repaired with all replicas, as far as this node
 * holds it. */
struct ages {
    const struct table *table;
    const struct shard *shard;
    int64_t now_s;
    int64_t floor_s; /* the lowest, of a table of rounds */
    bool held[AGE_BINS];
    int64_t bins[AGE_BINS]; /* the earliest; INT64_MIN: never */
    struct token after, to; /* the range being merged */
    int64_t frozen_s;
    bool open;
    json_t *ranges;
};

static uint32_t bin_of(struct token t)
{
    return (uint32_t)(((uint64_t)t.value + (1ull << 63)) / (UINT64_MAX / AGE_BINS + 1));
}

static json_t *json_of_time(int64_t frozen_s)
{
    return frozen_s == INT64_MIN ? json_null() : json_integer(frozen_s);
}

static void end_range(struct ages *a)
{
    if (a->open && json_array_size(a->ranges) < AGE_RANGES_MAX)
        json_array_append_new(a->ranges,
                              json_pack("[I,I,o]", (json_int_t)a->after.value,
                                        (json_int_t)a->to.value, json_of_time(a->frozen_s)));
    a->open = false;
}

static void add_range(struct ages *a, struct token after, struct token to)
{
    int64_t frozen_s = horizon_repaired_s(a->shard->horizons, a->table, after, to);
    if (table_is_rounds(a->table)) {
        int64_t floor_s = settler_floor_s(a->shard, a->table, after, to);
        a->floor_s = floor_s < a->floor_s ? floor_s : a->floor_s;
    }
    for (uint32_t i = bin_of(after); i <= bin_of(to); i++) {
        if (!a->held[i] || frozen_s < a->bins[i])
            a->bins[i] = frozen_s;
        a->held[i] = true;
    }
    if (a->open && a->to.value == after.value && a->frozen_s == frozen_s) {
        a->to = to;
        return;
    }
    end_range(a);
    a->after = after;
    a->to = to;
    a->frozen_s = frozen_s;
    a->open = true;
}

/* The ranges that this node replicates. Most tables share them with the one before. */
struct own_ranges {
    const struct placement *placement;
    struct own_range {
        struct token after, to;
        bool is_shared;
    } *items;
    size_t count;
};

static void find_ranges(struct own_ranges *own, const struct view *v, const struct placement *p)
{
    own->placement = p;
    own->items = xrealloc(own->items, (p->ring->tokens_count + 1) * sizeof *own->items);
    own->count = 0;
    for (struct own_piece x = {0}; placement_next_own(p, v->self, &x);)
        own->items[own->count++] = (struct own_range){x.after, x.to, x.replicas_count > 1};
}

static void put_ages(const struct shard *s, const struct own_ranges *own, const struct table *t,
                     json_int_t born_s, json_t *out)
{
    struct ages a = {.table = t,
                     .shard = s,
                     .floor_s = INT64_MAX,
                     .now_s = wall_s(s->host.now.wall),
                     .ranges = json_array()};
    json_t *bins = json_array();
    for (size_t i = 0; i < own->count; i++)
        if (own->items[i].is_shared || table_is_rounds(t))
            add_range(&a, own->items[i].after, own->items[i].to);
    end_range(&a);
    int64_t oldest_s = INT64_MAX;
    for (uint32_t i = 0; i < AGE_BINS; i++) {
        json_array_append_new(bins, a.held[i] ? json_of_time(a.bins[i]) : json_false());
        if (a.held[i] && a.bins[i] < oldest_s)
            oldest_s = a.bins[i];
    }
    if (oldest_s == INT64_MAX) { /* it holds none of it, or alone */
        json_decref(bins);
        json_decref(a.ranges);
        return;
    }
    json_array_append_new(out, json_pack("{s:s%,s:s%,s:i,s:b,s:I,s:o,s:o,s:o}", "keyspace",
                                         (const char *)t->keyspace.p, t->keyspace.n, "table",
                                         (const char *)t->name.p, t->name.n, "gc_grace_s",
                                         (int)t->options.gc_grace_seconds, "by_time",
                                         (int)table_purges_by_time(t), "born_s", born_s, "oldest_s",
                                         json_of_time(oldest_s), "bins", bins, "ranges", a.ranges));
    if (t->purged.ttl.proven_s)
        json_object_set_new(json_array_get(out, json_array_size(out) - 1), "ttl_limit_s",
                            json_integer(t->purged.ttl.proven_s));
    if (table_is_rounds(t))
        json_object_set_new(json_array_get(out, json_array_size(out) - 1), "floor_s",
                            json_of_time(a.floor_s));
}

/* data: the ids of tables →
 * [{"keyspace", "table", "gc_grace_s", "by_time": true if tombstones go by time and not by repairs,
 *   "born_s": since when it is there to be repaired, "oldest_s": wall seconds of the earliest last
 *   repair (null: some of it was never repaired), "bins": the same for each 32nd of the ring
 *   (false: not of this node), "ranges": the first 64 as [after, to, seconds or null],
 *   "ttl_limit_s": only if one is in force,
 *   "floor_s": only of a table of rounds, its lowest Paxos floor or null}]
 *
 * Without grace there is nothing that a repair must come in time for. Users' tables whose
 * gc_grace_seconds is 0 are therefore listed only with the argument "graceless": true. */
void auto_repair_ages(const struct auto_repair *a, struct shard *s, struct message_admin *m)
{
    const struct view *v = s->host.coord.view;
    const struct uuid *ids = (const void *)m->data.p;
    struct own_ranges own = {0};
    bool wants_graceless = json_is_true(json_object_get(m->args, "graceless"));
    m->result = json_array();
    for (size_t i = 0; i < m->data.n / sizeof *ids; i++) {
        const struct table *t = schema_table_by_id(s->host.schema, &ids[i]);
        const struct view_keyspace *placed = t ? view_keyspace(v, t->keyspace) : NULL;
        /* Request tokens are never deleted, and expire on each replica by themselves. */
        if (placed == NULL || placed->placement == NULL || t->kind == TABLE_KIND_TOKENS ||
            table_is_reserved(t))
            continue;
        if (t->options.gc_grace_seconds <= 0 && (t->is_system || !wants_graceless))
            continue;
        if (own.placement != placed->placement)
            find_ranges(&own, v, placed->placement);
        put_ages(s, &own, t, auto_repair_born_s(a, t), m->result);
    }
    free(own.items);
    message_reply(&s->out, &m->head, m->result ? OK : ERR_SERVER);
}
