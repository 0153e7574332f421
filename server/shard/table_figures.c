/* See table_figures.h. A thousand tables on 64 shards have many figures, and most are zero. So a
 * shard packs them as varints, in a form that never leaves the process:
 *
 *   table   = array(numbers) 3*array(spread) { kind+1 latency } 0 { partition_bytes cells }
 *   latency = count sum_us per_second(the bits of a double) array(buckets)
 *   array   = { index+1 value } 0 */
#include "server/shard/table_figures.h"

#include "cql/base/order.h"
#include "server/shard/shard.h"

#include <stdlib.h>

/* --- A shard's answer ------------------------------------------------------------------------- */

static void pack_array(const uint64_t *values, size_t count, struct buf *out)
{
    for (size_t i = 0; i < count; i++)
        if (values[i]) {
            buf_varint(out, i + 1);
            buf_varint(out, values[i]);
        }
    buf_u8(out, 0);
}

static void pack_latency(const struct histogram *h, double per_second, struct buf *out)
{
    buf_varint(out, h->count);
    buf_varint(out, h->sum_us);
    buf_put(out, &per_second, sizeof per_second);
    /* The loop ends at the last used bucket, which saves reading most of the histogram. */
    for (uint64_t i = 0, seen = 0; seen < h->count && i < HISTOGRAM_BUCKETS; i++)
        if (h->buckets[i]) {
            buf_varint(out, i + 1);
            buf_varint(out, h->buckets[i]);
            seen += h->buckets[i];
        }
    buf_u8(out, 0);
}

void table_figures_pack(const struct figure_sources *x, unsigned parts, struct buf *out)
{
    const uint64_t numbers[TABLE_FIGURES] = {
#define FIGURE(name, part, combine, value, ...) (parts & FIGURES_##part) ? (value) : 0,
#include "server/coord/table_figures.def"
    };
    size_t buckets = parts & FIGURES_SPREADS ? SPREAD_BUCKETS : 0;
    pack_array(numbers, TABLE_FIGURES, out);
    pack_array(x->spreads.rows.counts, buckets, out);
    pack_array(x->spreads.tombstones.counts, buckets, out);
    pack_array(x->spreads.runs_searched.counts, buckets, out);
    for (unsigned k = 0; k < TABLE_LATENCIES; k++)
        if (parts & (unsigned)FIGURES_LATENCY << k && x->metrics->latencies[k]) {
            buf_varint(out, k + 1);
            pack_latency(x->metrics->latencies[k], x->per_second[k], out);
        }
    buf_u8(out, 0);
    for (uint32_t i = 0; parts & FIGURES_ANY_SAMPLE && i < x->sample.count; i++) {
        buf_varint(out, x->sample.list[i].bytes);
        buf_varint(out, x->sample.list[i].cells);
    }
}

static err_t take_sample(struct shard *s, const struct table *t, unsigned parts, struct arena *a,
                         struct table_sample *out)
{
    struct sample_options o = {.partitions_max = 8, .entries_max = 512};
    if (parts & FIGURES_WIDE_SAMPLE)
        o = (struct sample_options){.partitions_max = 16, .entries_max = 256};
    if (parts & FIGURES_LARGE_SAMPLE)
        o = (struct sample_options){.partitions_max = 64, .entries_max = 8192};
    o.now_s = wall_s(s->host.now.wall);
    o.owner = shard_owner(s);
    if (parts & FIGURES_ANY_SAMPLE)
        return store_sample(s->store, t, &o, a, out);
    *out = (struct table_sample){0};
    store_sample_memtables(s->store, t, &o, out);
    return OK;
}

/* Sets the fields of *x that depend on the table and that the parts need. */
static err_t take_sources(struct shard *s, const struct table *t, unsigned parts, struct arena *a,
                          struct figure_sources *x)
{
    static const struct table_metrics unused;
    const struct tables_metrics *all = &s->host.coord.tables;
    const struct table_metrics *metrics = table_metrics_find(all, t->slot);
    x->metrics = metrics ? metrics : &unused;
    if (parts & FIGURES_SPREADS)
        store_table_spreads(s->store, t, &x->spreads);
    if (parts & (FIGURES_COUNTS | FIGURES_RECENT))
        store_table_stats(s->store, t, &x->store);
    if (parts & FIGURES_COUNTS)
        x->disk_bytes = store_table_bytes(s->store, t);
    for (enum table_latency k = 0; parts & FIGURES_RATES && k < TABLE_LATENCIES; k++)
        x->per_second[k] = table_latency_rate(all, t->slot, k, s->host.now.mono);
    if (parts & (FIGURES_MEMTABLES | FIGURES_ANY_SAMPLE))
        return take_sample(s, t, parts, a, &x->sample);
    return OK;
}

void admin_table_figures(struct shard *s, struct message_admin *m)
{
    const struct uuid *ids = (const void *)m->data.p;
    size_t count = m->data.n / sizeof *ids;
    unsigned parts = (unsigned)m->number;
    struct bytes *all = arena_array(&m->arena, struct bytes, count);
    struct figure_sources x = {0};
    struct buf packed = {0};
    err_t err = OK;
    if (parts & FIGURES_FLUSHES) {
        struct store_stats store;
        store_stats(s->store, &store);
        x.flushes = store.flushes;
        x.flushes_active = file_job_is_writer(&s->flush);
    }
    for (size_t i = 0; err == OK && i < count; i++) {
        const struct table *t = schema_table_by_id(s->host.schema, &ids[i]);
        if (t == NULL || table_is_made(t))
            continue;
        err = take_sources(s, t, parts, &m->arena, &x);
        if (err == OK) {
            packed.n = 0;
            table_figures_pack(&x, parts, &packed);
            all[i] = arena_dup(&m->arena, buf_bytes(&packed));
        } else if (parts & FIGURES_IF_READABLE) {
            err = OK;
        }
    }
    buf_free(&packed);
    m->data = bytes_of(all, count * sizeof *all);
    message_reply(&s->out, &m->head, err);
}

/* --- Sums ------------------------------------------------------------------------------------- */

static void combine_number(uint64_t into[TABLE_FIGURES], size_t i, uint64_t value)
{
    static const enum {
        BY_SUM,
        BY_MAX
    } how[TABLE_FIGURES] = {
#define FIGURE(name, part, combine, ...) BY_##combine,
#include "server/coord/table_figures.def"
    };
    if (how[i] == BY_SUM)
        into[i] += value;
    else if (value > into[i])
        into[i] = value;
}

void table_numbers_add(uint64_t into[TABLE_FIGURES], const uint64_t from[TABLE_FIGURES])
{
    for (size_t i = 0; i < TABLE_FIGURES; i++)
        combine_number(into, i, from[i]);
}

void table_figures_add(struct table_figures *into, const struct table_figures *from)
{
    table_numbers_add(into->numbers, from->numbers);
    for (size_t i = 0; i < SPREAD_BUCKETS; i++) {
        into->rows.counts[i] += from->rows.counts[i];
        into->tombstones.counts[i] += from->tombstones.counts[i];
        into->runs_searched.counts[i] += from->runs_searched.counts[i];
    }
    for (size_t k = 0; k < TABLE_LATENCIES; k++) {
        histogram_add(&into->latencies[k], &from->latencies[k]);
        into->per_second[k] += from->per_second[k];
    }
}

static void add_array(struct cur *c, uint64_t *into)
{
    for (uint64_t i; (i = cur_varint(c));)
        into[i - 1] += cur_varint(c);
}

/* Adds everything that comes before the sampled sizes. */
static void add_packed(struct cur *c, struct table_figures *into)
{
    for (uint64_t i; (i = cur_varint(c));)
        combine_number(into->numbers, i - 1, cur_varint(c));
    add_array(c, into->rows.counts);
    add_array(c, into->tombstones.counts);
    add_array(c, into->runs_searched.counts);
    for (uint64_t k; (k = cur_varint(c));) {
        struct histogram *h = &into->latencies[k - 1];
        double per_second;
        h->count += cur_varint(c);
        h->sum_us += cur_varint(c);
        struct bytes bits = cur_take(c, sizeof per_second);
        ensure(bits.n == sizeof per_second);
        memcpy(&per_second, bits.p, bits.n);
        into->per_second[k - 1] += per_second;
        add_array(c, h->buckets);
    }
}

/* Returns a sorted copy of the values, and frees them. */
static struct sampled_sizes take_sorted(struct buf *values, struct arena *a)
{
    struct sampled_sizes x = {.count = values->n / sizeof(uint64_t)};
    if (x.count) {
        x.ascending = memcpy(arena_array(a, uint64_t, x.count), values->p, values->n);
        qsort(x.ascending, x.count, sizeof(uint64_t), order_u64);
    }
    buf_free(values);
    return x;
}

void table_figures_sum(const struct gather *answers, size_t table, struct arena *a,
                       struct table_figures *out)
{
    const struct message_admin *all = answers->messages;
    struct buf bytes = {0}, cells = {0};
    memset(out, 0, sizeof *out);
    for (const struct message_admin *m = all; m < all + answers->count; m++) {
        const struct bytes *packed = (const void *)m->data.p;
        if (m->head.err != OK)
            continue;
        ensure(table < m->data.n / sizeof *packed);
        if (packed[table].n == 0)
            continue;
        struct cur c = cur_of(packed[table]);
        add_packed(&c, out);
        while (!cur_at_end(&c)) {
            buf_put(&bytes, &(uint64_t){cur_varint(&c)}, sizeof(uint64_t));
            buf_put(&cells, &(uint64_t){cur_varint(&c)}, sizeof(uint64_t));
        }
    }
    out->partition_bytes = take_sorted(&bytes, a);
    out->partition_cells = take_sorted(&cells, a);
}

uint64_t sampled_quantile(const struct sampled_sizes *x, double q)
{
    return x->count ? x->ascending[(size_t)(q * (double)(x->count - 1))] : 0;
}
