/* What tables hold, how they are used, where they lie. */
#include "cql/base/order.h"
#include "cql/schema/rounds.h"
#include "server/admin/admin_priv.h"
#include "server/admin/authorize.h"
#include "server/admin/metrics/snapshot.h"
#include "server/admin/route_tools.h"
#include "server/parts/top_partitions.h"
#include "server/shard/admin_metrics.h"

#include <stdlib.h>

static bool is_named(const struct table *t, const char *const *names, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        const char *dot = strchr(names[i], '.');
        struct bytes ks = dot ? bytes_of(names[i], (size_t)(dot - names[i])) : bytes_str(names[i]);
        if (bytes_equal(t->keyspace, ks) && (!dot || bytes_equal_str(t->name, dot + 1)))
            return true;
    }
    return false;
}

/* Refuses names that mean nothing: false then. */
static bool check_names(struct admin_request *r, const char *const *names, size_t count)
{
    const struct schema *s = control_view(r->admin->control)->schema;
    for (size_t i = 0; i < count; i++) {
        const char *dot = strchr(names[i], '.');
        struct bytes ks = dot ? bytes_of(names[i], (size_t)(dot - names[i])) : bytes_str(names[i]);
        if (schema_keyspace(s, ks) == NULL) {
            admin_refuse(r, 404, "Unknown keyspace: %.*s", BYTES_FMT(ks));
            return false;
        }
        if (dot && schema_table(s, ks, bytes_str(dot + 1)) == NULL) {
            admin_refuse(r, 404, "Unknown table: %s in keyspace: %.*s", dot + 1, BYTES_FMT(ks));
            return false;
        }
    }
    return true;
}

/* "keyspace.table" of the stored tables that ?name=…&not= asks for, by keyspace; NULL after a
 * refusal. */
static json_t *tables_asked(struct admin_request *r)
{
    const struct schema *s = control_view(r->admin->control)->schema;
    const char *const *names;
    size_t count = admin_list(r, "name", &names);
    bool others = admin_flag(r, "not");
    if (!check_names(r, names, count))
        return NULL;
    json_t *list = json_array();
    const struct table *t;
    for (size_t i = 0; (t = schema_next_table(s, NULL, &i));)
        if (!table_is_made(t) && (count == 0 || is_named(t, names, count) != others))
            json_array_append_new(
                list, json_sprintf("%.*s.%.*s", BYTES_FMT(t->keyspace), BYTES_FMT(t->name)));
    return list;
}

const struct table_figures *table_figures_of(const struct admin_request *r, uint32_t shard,
                                             size_t table)
{
    struct bytes data = r->answers[shard].data;
    ensure((table + 1) * sizeof(struct table_figures) <= data.n);
    return (const struct table_figures *)(const void *)data.p + table;
}

/* All shards' together, and the sizes of the partitions that they looked at. */
struct totals {
    struct table_figures sum;
    uint64_t partitions_bytes, partition_bytes_min, partition_bytes_max;
};

static void add_sizes(struct totals *to, const struct table_sample *x)
{
    for (uint32_t i = 0; i < x->count; i++) {
        uint64_t n = x->list[i].bytes;
        to->partitions_bytes += n;
        if (n > to->partition_bytes_max)
            to->partition_bytes_max = n;
        if (n < to->partition_bytes_min || to->partition_bytes_min == 0)
            to->partition_bytes_min = n;
    }
}

static void add_figures(struct totals *to, const struct table_figures *x)
{
    struct table_figures *sum = &to->sum;
    table_stats_add(&sum->store, &x->store);
    add_sizes(to, &x->sample);
    sum->reads += x->reads;
    sum->read_us += x->read_us;
    sum->writes += x->writes;
    sum->write_us += x->write_us;
    sum->speculative_retries += x->speculative_retries;
    sum->flushes += x->flushes;
    sum->flushes_active += x->flushes_active;
    sum->sample.disk_bytes += x->sample.disk_bytes;
    sum->sample.partitions += x->sample.partitions;
    sum->sample.memtable_cells += x->sample.memtable_cells;
    sum->sample.memtable_bytes += x->sample.memtable_bytes;
    sum->sample.cells += x->sample.cells;
    sum->sample.tombstones_droppable += x->sample.tombstones_droppable;
    sum->sample.count += x->sample.count;
}

static double ratio(uint64_t part, uint64_t whole)
{
    return whole ? (double)part / (double)whole : 0;
}

/* --- tablestats ------------------------------------------------------------------------------- */

/* The ages are in the order of the schema: by keyspace, and then by table. */
static const json_t *find_ages(const json_t *ages, struct bytes ks, struct bytes table)
{
    for (size_t low = 0, high = json_array_size(ages); low < high;) {
        size_t middle = (low + high) / 2;
        const json_t *t = json_array_get(ages, middle);
        int order = bytes_compare(bytes_str(text_at(t, "keyspace")), ks);
        if (order == 0)
            order = bytes_compare(bytes_str(text_at(t, "table")), table);
        if (order == 0)
            return t;
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return NULL;
}

double repaired_share(const json_t *ages, struct bytes ks, struct bytes table, int64_t now_s)
{
    const json_t *t = find_ages(ages, ks, table), *bins = json_object_get(t, "bins"), *bin;
    json_int_t grace_s = number_at(t, "gc_grace_s");
    int held = 0, good = 0;
    size_t i;
    json_array_foreach(bins, i, bin)
    {
        held += !json_is_false(bin);
        good += json_is_integer(bin) && now_s - json_integer_value(bin) <= grace_s;
    }
    return held ? (double)good / held : 1;
}

static void put_number(json_t *o, const char *name, uint64_t value)
{
    json_object_set_new(o, name, json_integer((json_int_t)value));
}

static json_t *table_json(const struct admin_request *r, size_t table, const struct table *t,
                          double repaired, uint64_t snapshots)
{
    struct totals x = {0};
    const struct table_figures *f = &x.sum;
    for (uint32_t k = 0; k < r->answers_count; k++)
        add_figures(&x, table_figures_of(r, k, table));
    uint64_t space = f->sample.disk_bytes, good = (uint64_t)((double)space * repaired);
    json_t *o = json_pack("{s:o}", "name", json_of(t->name));
    put_number(o, "reads", f->reads);
    put_number(o, "read_us", f->read_us);
    put_number(o, "writes", f->writes);
    put_number(o, "write_us", f->write_us);
    put_number(o, "speculative_retries", f->speculative_retries);
    put_number(o, "space_bytes", space);
    put_number(o, "snapshot_bytes", snapshots);
    put_number(o, "partitions", f->sample.partitions);
    put_number(o, "memtable_cells", f->sample.memtable_cells);
    put_number(o, "memtable_bytes", f->sample.memtable_bytes);
    put_number(o, "partition_bytes_min", x.partition_bytes_min);
    put_number(o, "partition_bytes_max", x.partition_bytes_max);
    put_number(o, "partition_bytes_mean", (uint64_t)ratio(x.partitions_bytes, f->sample.count));
    put_number(o, "live_max", f->store.rows_max);
    put_number(o, "tombstones_max", f->store.tombstones_max);
    put_number(o, "level_rows", f->store.level_rows);
    put_number(o, "packed_bytes", f->store.block_bytes);
    put_number(o, "unpacked_bytes", f->store.entry_bytes);
    put_number(o, "runs", f->store.runs.count);
    put_number(o, "runs_bytes_max", f->store.runs.bytes_max);
    put_number(o, "runs_filter_bytes", f->store.runs.filter_bytes);
    put_number(o, "pending_compactions", f->store.runs.pending);
    put_number(o, "purged", f->store.atoms_purged);
    put_number(o, "conflicts", f->store.conflicts);
    put_number(o, "flushes", f->flushes);
    put_number(o, "pending_flushes", f->flushes_active);
    put_number(o, "bytes_repaired", good);
    put_number(o, "bytes_unrepaired", space - good);
    const struct {
        const char *name;
        double value;
    } reals[] = {
        {"percent_repaired", 100 * repaired},
        {"live_mean", ratio(f->store.recent_rows, f->store.recent_reads)},
        {"tombstones_mean", ratio(f->store.recent_tombstones, f->store.recent_reads)},
        {"droppable_ratio", ratio(f->sample.tombstones_droppable, f->sample.cells)},
    };
    for (size_t i = 0; i < sizeof reals / sizeof *reals; i++)
        json_object_set_new(o, reals[i].name, json_real(reals[i].value));
    return o;
}

/* Table i of those that were asked for; NULL: it was dropped meanwhile. */
static const struct table *table_asked(const struct admin_request *r, const json_t *names, size_t i)
{
    return admin_find_table(control_view(r->admin->control)->schema,
                            json_string_value(json_array_get(names, i)));
}

/* The shards are also asked about the table of rounds of each keyspace, behind those to be
 * shown. */
static void ask_about_rounds(const struct admin_request *r, json_t *names)
{
    const struct table *last = NULL;
    for (size_t i = 0, shown = json_array_size(names); i < shown; i++) {
        const struct table *t = table_asked(r, names, i);
        const struct table *rounds =
            t ? rounds_of(control_view(r->admin->control)->schema, t->keyspace) : NULL;
        if (rounds && rounds != last)
            json_array_append_new(names,
                                  json_sprintf("%.*s." ROUNDS_TABLE, BYTES_FMT(t->keyspace)));
        last = rounds;
    }
}

/* Adds the figures of that table of rounds to its keyspace. */
static void put_paxos(struct admin_request *r, size_t table, json_t *keyspace)
{
    uint64_t bytes = 0;
    size_t i;
    json_t *ages;
    for (uint32_t k = 0; k < r->answers_count; k++)
        bytes += table_figures_of(r, k, table)->sample.disk_bytes;
    put_number(keyspace, "paxos_state_bytes", bytes);
    json_array_foreach(json_object_get(kept(r), "ages"), i, ages)
    {
        const json_t *floor = json_object_get(ages, "floor_s");
        if (json_is_integer(floor) &&
            json_equal(json_object_get(ages, "keyspace"), json_object_get(keyspace, "name")))
            json_object_set_new(
                keyspace, "paxos_floor_age_seconds",
                json_integer(wall_s(r->admin->now.wall) - json_integer_value(floor)));
    }
}

static void tablestats_answer(struct admin_request *r)
{
    const json_t *names = json_object_get(kept(r), "names"),
                 *ages = json_object_get(kept(r), "ages");
    json_t *keyspaces = json_array(), *tables = NULL;
    struct bytes last = BYTES_NULL;
    if (admin_refuse_failed(r)) {
        json_decref(keyspaces);
        return;
    }
    struct map snapshots = snapshot_sizes(r);
    size_t shown = (size_t)json_integer_value(json_object_get(kept(r), "shown"));
    for (size_t i = 0; i < shown; i++) {
        const struct table *t = table_asked(r, names, i);
        const char *name = json_string_value(json_array_get(names, i));
        if (t == NULL)
            continue;
        if (!bytes_equal(t->keyspace, last)) {
            tables = json_array();
            json_t *keyspace =
                json_pack("{s:o,s:o}", "name", json_of(t->keyspace), "tables", tables);
            for (size_t k = shown; k < json_array_size(names); k++)
                if (strncmp(json_string_value(json_array_get(names, k)), name, t->keyspace.n + 1) ==
                    0)
                    put_paxos(r, k, keyspace);
            json_array_append_new(keyspaces, keyspace);
            last = t->keyspace;
        }
        const uint64_t *snapshot_bytes = map_get(&snapshots, bytes_str(name));
        json_t *table = table_json(
            r, i, t, repaired_share(ages, t->keyspace, t->name, wall_s(r->admin->now.wall)),
            snapshot_bytes ? *snapshot_bytes : 0);
        json_object_update(table, json_object_get(json_object_get(kept(r), "top"), name));
        json_array_append_new(tables, table);
    }
    map_free(&snapshots);
    admin_answer(r, json_pack("{s:o}", "keyspaces", keyspaces));
}

/* Merges a shard's list into one that has the largest values first. */
static void merge_top(json_t *into, const json_t *from, int64_t count_max)
{
    size_t i;
    json_t *entry;
    json_array_foreach(from, i, entry)
    {
        size_t at = json_array_size(into);
        while (at && number_at(json_array_get(into, at - 1), "value") < number_at(entry, "value"))
            at--;
        json_array_insert(into, at, entry);
        json_array_remove(into, (size_t)count_max);
    }
}

static void tablestats_listed(struct admin_request *r)
{
    json_t *top = json_member(kept(r), "top", json_object), *lists;
    const char *name;
    if (admin_refuse_failed(r))
        return;
    for (uint32_t i = 0; i < r->answers_count; i++)
        json_object_foreach(r->answers[i].result, name, lists)
        {
            for (int k = 0; k < TOP_KINDS; k++)
                merge_top(
                    json_member(json_member(top, name, json_object), top_names[k], json_array),
                    json_object_get(lists, top_names[k]),
                    r->admin->node->top_partitions.count_max[k]);
        }
    admin_ask_shards(r, ADMIN_TABLE_STATS,
                     json_pack("{s:O}", "tables", json_object_get(kept(r), "names")),
                     tablestats_answer);
}

static void tablestats_aged(struct admin_request *r)
{
    const struct snapshot *s = r->state;
    json_object_set(kept(r), "ages", s->ages);
    admin_ask_shards(r, ADMIN_TOP_PARTITIONS, json_pack("{s:I}", "reader", admin_reader(r)),
                     tablestats_listed);
}

/* ?name=keyspace or keyspace.table, …; not=: all but these: {"keyspaces": [{"name", "tables":
 * [{"name", "reads", "read_us": of all of them, "writes", "write_us",
 * "speculative_retries", "space_bytes": of the files, "partitions", "memtable_cells",
 * "memtable_bytes": estimates, "partition_bytes_min", "_max", "_mean": of those looked at,
 * "live_mean", "live_max": rows of an answer, "tombstones_mean", "tombstones_max": of the last five
 * minutes, "level_rows", "packed_bytes": of its blocks, "unpacked_bytes": of the rows in them,
 * "purged", "conflicts", "flushes", "pending_flushes": of the node, "percent_repaired",
 * "bytes_repaired", "bytes_unrepaired": with all replicas within gc_grace, "droppable_ratio":
 * tombstones that may be purged to cells, the lists of top_partitions.h with the largest first}],
 * "paxos_state_bytes": if it has Paxos state, "paxos_floor_age_seconds": if all of its ranges have
 * a floor}]} */
void route_tablestats(struct admin_request *r)
{
    json_t *names = tables_asked(r);
    if (names == NULL)
        return;
    keep(r, json_pack("{s:o,s:I}", "names", names, "shown", (json_int_t)json_array_size(names)));
    ask_about_rounds(r, names);
    snapshot_take_ages(r, tablestats_aged);
}

/* --- tablehistograms -------------------------------------------------------------------------- */

static const struct {
    const char *name;
    double q;
} quantiles[] = {{"p50", 0.5},  {"p75", 0.75}, {"p95", 0.95}, {"p98", 0.98},
                 {"p99", 0.99}, {"min", 0},    {"max", 1}};
enum { QUANTILES = sizeof quantiles / sizeof *quantiles };

static json_t *json_of_values(uint64_t *values, size_t n)
{
    json_t *o = json_object();
    qsort(values, n, sizeof *values, order_u64);
    for (size_t p = 0; p < QUANTILES; p++)
        put_number(o, quantiles[p].name,
                   n ? values[(size_t)(quantiles[p].q * (double)(n - 1))] : 0);
    return o;
}

static json_t *json_of_spread(const struct store_spread *x)
{
    json_t *o = json_object();
    for (size_t p = 0; p < QUANTILES; p++)
        put_number(o, quantiles[p].name, store_spread_quantile(x, quantiles[p].q));
    return o;
}

static json_t *histograms_json(struct admin_request *r, size_t table, const struct table *t)
{
    struct histogram *read = arena_new(&r->arena, struct histogram),
                     *write = arena_new(&r->arena, struct histogram);
    struct store_table_stats sum = {0};
    size_t count = 0, n = 0;
    for (uint32_t k = 0; k < r->answers_count; k++)
        count += table_figures_of(r, k, table)->sample.count;
    uint64_t *bytes = arena_array(&r->arena, uint64_t, count + 1),
             *cells = arena_array(&r->arena, uint64_t, count + 1);
    for (uint32_t k = 0; k < r->answers_count; k++) {
        const struct table_figures *x = table_figures_of(r, k, table);
        table_stats_add(&sum, &x->store);
        histogram_add_trimmed(read, x->latencies[TABLE_READ]);
        histogram_add_trimmed(write, x->latencies[TABLE_WRITE]);
        for (uint32_t i = 0; i < x->sample.count; i++, n++) {
            bytes[n] = x->sample.list[i].bytes;
            cells[n] = x->sample.list[i].cells;
        }
    }
    return json_pack("{s:o,s:o,s:o,s:o,s:o,s:o,s:o}", "keyspace", json_of(t->keyspace), "table",
                     json_of(t->name), "read", json_of_histogram(read), "write",
                     json_of_histogram(write), "partition_bytes", json_of_values(bytes, n), "cells",
                     json_of_values(cells, n), "sstables", json_of_spread(&sum.runs_searched));
}

static void tablehistograms_answer(struct admin_request *r)
{
    json_t *names = kept(r), *tables = json_array();
    if (admin_refuse_failed(r)) {
        json_decref(tables);
        return;
    }
    for (size_t i = 0; i < json_array_size(names); i++) {
        const struct table *t = table_asked(r, names, i);
        if (t)
            json_array_append_new(tables, histograms_json(r, i, t));
    }
    admin_answer(r, json_pack("{s:o}", "tables", tables));
}

/* ?keyspace=&table=, or all: {"tables": [{"keyspace", "table", "read", "write": as
 * json_of_histogram(), of this replica, "partition_bytes", "cells": {"p50" … "max"} of partitions
 * looked at: a thousand, or all where there are fewer, "sstables": likewise, of the runs that a
 * read has searched}]} */
void route_tablehistograms(struct admin_request *r)
{
    const char *ks = admin_text(r, "keyspace"), *table = admin_text(r, "table");
    if (ks && table)
        json_object_set_new(r->args, "name", json_sprintf("%s.%s", ks, table));
    json_t *names = tables_asked(r);
    if (names == NULL)
        return;
    keep(r, names);
    admin_ask_shards(r, ADMIN_TABLE_STATS, json_pack("{s:O,s:b}", "tables", names, "histograms", 1),
                     tablehistograms_answer);
}

/* --- datapaths -------------------------------------------------------------------------------- */

/* ?name=: {"keyspaces": [{"name", "tables": [{"name", "paths": ["…"]}]}]}: all shards have all
 * tables in one file each */
void route_datapaths(struct admin_request *r)
{
    const struct admin_driver *d = r->admin->options.driver;
    json_t *names = d && d->directory ? tables_asked(r) : NULL, *keyspaces = json_array(),
           *tables = NULL;
    struct bytes last = BYTES_NULL;
    if (names == NULL) {
        json_decref(keyspaces);
        if (!r->answered)
            admin_refuse(r, 501, "this node has no data directory");
        return;
    }
    for (size_t i = 0; i < json_array_size(names); i++) {
        const char *name = json_string_value(json_array_get(names, i)), *dot = strchr(name, '.');
        struct bytes ks = bytes_of(name, (size_t)(dot - name));
        if (!bytes_equal(ks, last)) {
            tables = json_array();
            json_array_append_new(keyspaces,
                                  json_pack("{s:o,s:o}", "name", json_of(ks), "tables", tables));
            last = ks;
        }
        json_array_append_new(
            tables, json_pack("{s:s,s:[o]}", "name", dot + 1, "paths",
                              json_sprintf("%s/shards", d->directory(r->admin->options.ctx))));
    }
    json_decref(names);
    admin_answer(r, json_pack("{s:o}", "keyspaces", keyspaces));
}
