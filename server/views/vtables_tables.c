/* What this node knows of its tables, as rows: system.size_estimates and table_estimates, by which
 * Spark, Presto and Beam split their work, and the tables of system_views that have a row for each
 * table. Each shard tells of what it has; the rows are the sums. */
#include "cql/base/map.h"
#include "server/shard/admin_call.h"
#include "server/shard/shard.h"
#include "server/shard/table_figures.h"
#include "server/views/vtables_make.h"
#include "storage/sample.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

/* What a table of system_views shows: an enum table_latency, or one of these. */
enum { WHAT_ROWS = TABLE_LATENCIES, WHAT_TOMBSTONES, WHAT_DISK, WHAT_PARTITION, WHAT_RUN };

/* --- A shard's answers ------------------------------------------------------------------------ */

static struct bytes argument(const struct message_admin *m, const char *name)
{
    const json_t *v = json_object_get(m->args, name);
    return json_is_string(v) ? bytes_of(json_string_value(v), json_string_length(v)) : BYTES_NULL;
}

/* The next table that is wanted; at the end NULL. */
static const struct table *next_wanted(const struct schema *s, struct bytes keyspace,
                                       struct bytes name, size_t *i)
{
    const struct keyspace *ks = keyspace.p ? schema_keyspace(s, keyspace) : NULL;
    if (keyspace.p && (ks == NULL || (name.p && *i)))
        return NULL;
    if (name.p) {
        *i = 1;
        return schema_table(s, keyspace, name);
    }
    return schema_next_table(s, ks, i);
}

/* --- Rows of system_views --------------------------------------------------------------------- */

static void lend_ids(const struct schema *s, struct bytes keyspace, struct bytes name,
                     struct buf *out)
{
    const struct table *t;
    for (size_t i = 0; (t = next_wanted(s, keyspace, name, &i));)
        if (!table_is_made(t) && !t->is_hidden)
            buf_put(out, &t->id, sizeof t->id);
}

/* The middle of what counts in the bucket. */
static double value_of(int what, uint32_t bucket)
{
    if (what >= TABLE_LATENCIES)
        return (double)store_spread_value(bucket);
    double end = (double)histogram_bucket_end_us(bucket),
           begin = bucket ? (double)histogram_bucket_end_us(bucket - 1) : 0;
    return (begin + end) / 2 / 1000; /* ms */
}

/* Three digits behind the point, as Cassandra shows these. */
static void set_rounded(struct made_row *r, const char *column, double value)
{
    set(r, column, value_of_double(r->a, round(value * 1000) / 1000));
}

static void set_distribution(struct made_row *r, int what, const struct table_figures *f)
{
    static const struct {
        const char *name, *name_ms;
        double q;
    } columns[] = {{"p50th", "p50th_ms", 0.5}, {"p99th", "p99th_ms", 0.99}, {"max", "max_ms", 1}};
    bool is_latency = what < TABLE_LATENCIES;
    uint32_t buckets = is_latency ? HISTOGRAM_BUCKETS : SPREAD_BUCKETS;
    const uint64_t *counts = is_latency          ? f->latencies[what].buckets
                             : what == WHAT_ROWS ? f->rows.counts
                                                 : f->tombstones.counts;
    uint64_t count = 0;
    for (uint32_t i = 0; i < buckets; i++)
        count += counts[i];
    set(r, "count", value_of_i64(r->a, (int64_t)count));
    for (size_t i = 0; i < sizeof columns / sizeof *columns; i++)
        set_rounded(r, is_latency ? columns[i].name_ms : columns[i].name,
                    count ? value_of(what, bucket_of_quantile(counts, buckets, columns[i].q)) : 0);
    set_rounded(r, "per_second", is_latency ? f->per_second[what] : 0);
}

/* The size is rounded up. */
static void set_mebibytes(struct made_row *r, uint64_t bytes)
{
    set(r, "mebibytes", value_of_i64(r->a, (int64_t)((bytes + (1 << 20) - 1) >> 20)));
}

static void make_numbers(struct maker *mk, const struct table *t, const struct view *v,
                         const struct asked_table *x, const struct asked_answers *a)
{
    const struct uuid *ids = (const void *)a->lent.p;
    for (size_t i = 0; i < a->lent.n / sizeof *ids; i++) {
        const struct table *of = schema_table_by_id(v->schema, &ids[i]);
        if (of == NULL)
            continue;
        struct table_figures f;
        table_figures_sum(a->replies, i, &mk->arena, &f);
        struct made_row r = row_new(t, &mk->arena);
        set(&r, "keyspace_name", of->keyspace);
        set(&r, "table_name", of->name);
        switch (x->what) {
        case WHAT_DISK: set_mebibytes(&r, f.numbers[FIGURE_disk_bytes]); break;
        case WHAT_RUN: set_mebibytes(&r, f.numbers[FIGURE_runs_bytes_max]); break;
        case WHAT_PARTITION: set_mebibytes(&r, sampled_quantile(&f.partition_bytes, 1)); break;
        default: set_distribution(&r, x->what, &f);
        }
        vtables_put_row(mk, t, r.values);
    }
}

/* --- Estimates -------------------------------------------------------------------------------- */

/* after < token <= to. What lies behind the last token of the ring and what lies before the first
 * are two. */
struct range {
    struct token after, to;
};
struct ranges {
    struct range *list;
    size_t count;
    bool ends; /* the last one is what lies behind the last token */
};

static void add_range(struct buf *b, struct token after, struct token to)
{
    struct range r = {after, to};
    if (after.value < to.value)
        buf_put(b, &r, sizeof r);
}

/* Goes around the ring's tokens that count: those whose range is this node's are added. */
struct walk {
    struct buf out;
    struct token last;
    bool any;
};

static void walk_to(struct walk *w, struct token to, bool is_own)
{
    if (!w->any) {
        w->any = true;
        if (is_own) /* the other part comes at the end */
            add_range(&w->out, TOKEN_MIN, to);
    } else if (is_own) {
        add_range(&w->out, w->last, to);
    }
    w->last = to;
}

static struct ranges walk_end(struct walk *w, bool first_is_own)
{
    size_t n = w->out.n;
    if (first_is_own)
        add_range(&w->out, w->last, TOKEN_MAX);
    return (struct ranges){(struct range *)(void *)w->out.p, w->out.n / sizeof(struct range),
                           w->out.n > n};
}

/* The ranges whose first replica is this node. */
static struct ranges primary_ranges(const struct view *v, const struct placement *p,
                                    struct arena *a)
{
    struct walk w = {.out = buf_in(a)};
    bool first = false;
    for (uint32_t i = 0; i < p->ring->tokens_count; i++) {
        uint16_t count;
        const uint16_t *nodes = placement_replicas(p, p->ring->tokens[i].token, &count);
        bool is_own = count && nodes[0] == v->self;
        first |= i == 0 && is_own;
        walk_to(&w, p->ring->tokens[i].token, is_own);
    }
    return walk_end(&w, first);
}

/* This node's ranges in a ring of its datacenter alone. */
static struct ranges local_ranges(const struct view *v, const struct ring *ring, struct arena *a)
{
    struct walk w = {.out = buf_in(a)};
    bool first = false;
    for (uint32_t i = 0; i < ring->tokens_count; i++) {
        const struct ring_token *t = &ring->tokens[i];
        if (!v->members[t->node].is_local_dc)
            continue;
        first |= !w.any && t->node == v->self;
        walk_to(&w, t->token, t->node == v->self);
    }
    return walk_end(&w, first);
}

/* The ranges of the keyspace that was asked about last, as tables come keyspace by keyspace: the
 * primary ones, and those in the datacenter. */
struct placed {
    const struct keyspace *ks;
    bool any; /* false: it is not replicated, or this node is no member */
    bool same;
    struct ranges ranges[2];
};

static const struct placed *place(struct placed *p, const struct view *v, const struct keyspace *ks,
                                  struct arena *a)
{
    if (p->ks == ks)
        return p;
    const struct view_keyspace *k = view_keyspace(v, ks->name);
    *p = (struct placed){.ks = ks, .any = view_self(v) && k && k->placement};
    if (!p->any)
        return p;
    p->ranges[0] = primary_ranges(v, k->placement, a);
    p->ranges[1] = local_ranges(v, v->ring, a);
    size_t count = p->ranges[0].count;
    p->same = count == p->ranges[1].count &&
              (count == 0 ||
               memcmp(p->ranges[0].list, p->ranges[1].list, count * sizeof(struct range)) == 0);
    return p;
}

/* estimate = id(16) bytes partitions: of some, counts { partitions }: of the primary ranges, then
 * of the local ones unless they are the same */
static void put_estimate(struct shard *s, const struct table *t, const struct placed *p,
                         struct arena *a, struct buf *out)
{
    const struct token_owner owner = shard_owner(s);
    struct sample_options o = {.partitions_max = 4, .entries_max = 64, .owner = owner};
    struct table_sample sample = {0};
    uint64_t bytes = 0, n;
    bool memory, level;
    store_holds(s->store, t, &memory, &level);
    if ((!memory && !level) || store_sample(s->store, t, &o, a, &sample) != OK)
        return;
    for (uint32_t i = 0; i < sample.count; i++)
        bytes += sample.list[i].bytes;
    buf_put(out, t->id.b, sizeof t->id.b);
    /* Without any in the level those in memory tell. */
    buf_varint(out, sample.count ? bytes : sample.memtable_bytes);
    buf_varint(out, sample.count ? sample.count : sample.partitions);
    for (size_t k = 0; k < (p->same ? 1u : 2u); k++)
        for (size_t i = 0; i < p->ranges[k].count; i++) {
            const struct range *r = &p->ranges[k].list[i];
            err_t err = store_count_partitions(s->store, t, &owner, r->after, r->to, &n);
            buf_varint(out, err == OK ? n : 0);
        }
}

/* args: {"keyspace", "table": null or the only one} → data: the view's epoch(be64), as the ranges
 * are its, then as put_estimate() says */
void admin_estimates(struct shard *s, struct message_admin *m)
{
    const struct view *v = s->host.coord.view;
    struct buf out = buf_in(&m->arena);
    struct arena a, sample;
    struct placed placed = {0};
    const struct table *t;
    arena_init(&a, 0);
    arena_init(&sample, 0);
    buf_be64(&out, v->epoch);
    for (size_t i = 0;
         (t = next_wanted(v->schema, argument(m, "keyspace"), argument(m, "table"), &i));) {
        if (place(&placed, v, t->ks, &a)->any)
            put_estimate(s, t, &placed, &sample, &out);
        arena_reset(&sample);
    }
    arena_free(&sample);
    arena_free(&a);
    m->data = buf_bytes(&out);
    message_reply(&s->out, &m->head, OK);
}

struct estimate {
    struct uuid id;
    uint64_t bytes, partitions;
    uint64_t *counts[2];
};

static void put_estimate_rows(struct maker *mk, const struct table *t, const struct table *of,
                              const struct ranges *r, const uint64_t *counts, const char *type,
                              uint64_t mean)
{
    for (size_t i = 0; i < r->count; i++) {
        struct made_row row = row_new(t, &mk->arena);
        /* The ring's end is written as its beginning. */
        struct token to = r->ends && i + 1 == r->count ? TOKEN_MIN : r->list[i].to;
        set(&row, "keyspace_name", of->keyspace);
        set(&row, "table_name", of->name);
        set_str(&row, "range_type", type);
        set(&row, "range_start", arena_printf(row.a, "%lld", (long long)r->list[i].after.value));
        set(&row, "range_end", arena_printf(row.a, "%lld", (long long)to.value));
        set(&row, "partitions_count", value_of_i64(row.a, counts ? (int64_t)counts[i] : 0));
        set(&row, "mean_partition_size", value_of_i64(row.a, (int64_t)mean));
        vtables_put_row(mk, t, row.values);
    }
}

/* Adds what a shard says of a table. False: it was of other ranges. */
static bool add_estimate(struct map *sums, struct placed *placed, const struct view *v,
                         struct arena *a, struct cur *c)
{
    struct uuid id;
    struct bytes b = cur_take(c, sizeof id.b);
    uint64_t bytes = cur_varint(c), partitions = cur_varint(c);
    if (!cur_ok(c))
        return false;
    memcpy(id.b, b.p, b.n);
    const struct table *t = schema_table_by_id(v->schema, &id);
    if (t == NULL || !place(placed, v, t->ks, a)->any)
        return false;
    struct estimate *e = map_get(sums, b);
    if (e == NULL) {
        e = arena_new(a, struct estimate);
        e->id = id;
        e->counts[0] = arena_array(a, uint64_t, placed->ranges[0].count);
        e->counts[1] =
            placed->same ? e->counts[0] : arena_array(a, uint64_t, placed->ranges[1].count);
        map_put(sums, bytes_of(e->id.b, sizeof e->id.b), e);
    }
    e->bytes += bytes;
    e->partitions += partitions;
    for (size_t k = 0; k < (placed->same ? 1u : 2u); k++)
        for (size_t i = 0; i < placed->ranges[k].count; i++)
            e->counts[k][i] += cur_varint(c);
    return cur_ok(c);
}

static void make_estimates(struct maker *mk, const struct table *t, const struct view *v,
                           const struct asked_table *x, const struct asked_answers *a)
{
    struct map sums = {0};
    struct arena arena;
    struct placed placed = {0};
    const struct table *of;
    arena_init(&arena, 64 * 1024);
    (void)x;
    for (size_t i = 0; i < a->data_count; i++) {
        struct cur c = cur_of(buf_bytes(&a->data[i]));
        bool good = cur_be64(&c) == v->epoch;
        while (good && !cur_at_end(&c))
            good = add_estimate(&sums, &placed, v, &arena, &c);
    }
    for (size_t i = 0; (of = next_wanted(v->schema, a->keyspace, a->name, &i));) {
        if (!place(&placed, v, of->ks, &arena)->any)
            continue;
        const struct estimate *e = map_get(&sums, bytes_of(of->id.b, sizeof of->id.b));
        uint64_t mean = e && e->partitions ? e->bytes / e->partitions : 0;
        put_estimate_rows(mk, t, of, &placed.ranges[0], e ? e->counts[0] : NULL, "primary", mean);
        if (table_column(t, bytes_str("range_type")))
            put_estimate_rows(mk, t, of, &placed.ranges[1], e ? e->counts[1] : NULL,
                              "local_primary", mean);
    }
    map_free(&sums);
    arena_free(&arena);
}

/* --- system."IndexInfo" ----------------------------------------------------------------------- */

/* A name may be used again by another index, but a slot is not. */
static const char *key_of_index(const struct index *x, char key[16])
{
    snprintf(key, 16, "%u", x->slot);
    return key;
}

/* → {slot: true}, for each index that is built in this shard */
void admin_built_indexes(struct shard *s, struct message_admin *m)
{
    const struct table *t;
    char key[16];
    m->result = json_object();
    for (size_t i = 0; (t = schema_next_table(s->host.schema, NULL, &i));)
        for (size_t k = 0; k < t->indexes_count; k++)
            if (store_index_is_built(s->store, t, t->indexes[k].slot))
                json_object_set_new(m->result, key_of_index(&t->indexes[k], key), json_true());
    message_reply(&s->out, &m->head, OK);
}

static bool is_built_in_all(const struct index *x, const json_t *answers)
{
    char key[16];
    for (size_t i = 0; i < json_array_size(answers); i++)
        if (json_object_get(json_array_get(answers, i), key_of_index(x, key)) == NULL)
            return false;
    return true;
}

/* What Cassandra calls table_name is the keyspace. */
static void make_index_info(struct maker *mk, const struct table *t, const struct view *v,
                            const json_t *answers)
{
    const struct table *base;
    for (size_t i = 0; (base = schema_next_table(v->schema, NULL, &i));)
        for (size_t k = 0; k < base->indexes_count; k++) {
            if (!is_built_in_all(&base->indexes[k], answers))
                continue;
            struct made_row r = row_new(t, &mk->arena);
            set(&r, "table_name", base->keyspace);
            set(&r, "index_name", base->indexes[k].name);
            set(&r, "value", bytes_str(""));
            vtables_put_row(mk, t, r.values);
        }
}

#define NUMBERS(table, shown, parts) \
    {.name = table,                  \
     .call = ADMIN_TABLE_FIGURES,    \
     .all = true,                    \
     .of_tables = true,              \
     .what = shown,                  \
     .number = parts,                \
     .lend = lend_ids,               \
     .make_of = make_numbers}
#define LATENCY(table, kind) NUMBERS(table, kind, FIGURES_RATES | FIGURES_LATENCY << (kind))
#define ESTIMATES(table)      \
    {.name = table,           \
     .keyspace = "system",    \
     .call = ADMIN_ESTIMATES, \
     .all = true,             \
     .of_tables = true,       \
     .make_of = make_estimates}

static const struct asked_table tables[] = {
    {"IndexInfo", ADMIN_BUILT_INDEXES, .all = true, .keyspace = "system", .make = make_index_info},
    ESTIMATES("size_estimates"),
    ESTIMATES("table_estimates"),
    LATENCY("local_read_latency", TABLE_READ),
    LATENCY("local_scan_latency", TABLE_SCAN),
    LATENCY("local_write_latency", TABLE_WRITE),
    LATENCY("coordinator_read_latency", TABLE_COORD_READ),
    LATENCY("coordinator_scan_latency", TABLE_COORD_SCAN),
    LATENCY("coordinator_write_latency", TABLE_COORD_WRITE),
    NUMBERS("rows_per_read", WHAT_ROWS, FIGURES_SPREADS),
    NUMBERS("tombstones_per_read", WHAT_TOMBSTONES, FIGURES_SPREADS),
    NUMBERS("disk_usage", WHAT_DISK, FIGURES_COUNTS),
    NUMBERS("max_partition_size", WHAT_PARTITION, FIGURES_WIDE_SAMPLE | FIGURES_IF_READABLE),
    NUMBERS("max_sstable_size", WHAT_RUN, FIGURES_COUNTS),
};

void vtables_add_tables(struct shard *s)
{
    vtables_add(s, tables, sizeof tables / sizeof *tables);
}
