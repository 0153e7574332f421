/* What a shard knows of each table, for nodetool's tablestats and tablehistograms; and what a
 * keyspace takes. */
#include "server/cluster/features.h"
#include "server/shard/admin_call.h"
#include "server/shard/admin_metrics.h"
#include "server/shard/shard.h"

/* Of each shard: a node has a dozen of them. All tables at once are looked at more lightly than
 * one. */
enum { SAMPLE_PARTITIONS = 8, SAMPLE_ENTRIES = 512, HISTOGRAM_PARTITIONS = 64 };

static void copy_latencies(const struct table_metrics *m, struct arena *a,
                           struct bytes out[TABLE_LATENCIES])
{
    for (int k = 0; k < TABLE_LATENCIES; k++)
        if (m->latencies[k])
            out[k] = arena_dup(a, histogram_trimmed(m->latencies[k]));
}

static err_t take_figures(struct shard *s, const struct table *t, const json_t *args,
                          struct arena *a, struct table_figures *out)
{
    const struct table_metrics *m = table_metrics_find(&s->host.coord.tables, t->slot);
    bool histograms = json_is_true(json_object_get(args, "histograms"));
    struct sample_options options = {.partitions_max =
                                         histograms ? HISTOGRAM_PARTITIONS : SAMPLE_PARTITIONS,
                                     .entries_max = SAMPLE_ENTRIES * (histograms ? 16 : 1),
                                     .now_s = wall_s(s->host.now.wall),
                                     .owner = shard_owner(s)};
    out->flushes_active = file_job_is_writer(&s->flush);
    store_table_stats(s->store, t, &out->store);
    if (m) {
        const struct histogram *read = m->latencies[TABLE_READ], *write = m->latencies[TABLE_WRITE];
        out->reads = read ? read->count : 0;
        out->read_us = read ? read->sum_us : 0;
        out->writes = write ? write->count : 0;
        out->write_us = write ? write->sum_us : 0;
        out->speculative_retries = m->speculative_retries;
        if (histograms)
            copy_latencies(m, a, out->latencies);
    }
    return store_sample(s->store, t, &options, a, &out->sample);
}

/* args: {"tables": ["keyspace.table"], "histograms": bool} → data: struct table_figures of each;
 * zeros of one that is not there (any more) */
void admin_table_stats(struct shard *s, struct message_admin *m)
{
    const json_t *names = json_object_get(m->args, "tables");
    struct store_stats store;
    store_stats(s->store, &store);
    size_t count = json_array_size(names);
    struct table_figures *all = arena_zalloc(&m->arena, count + 1, sizeof *all);
    err_t err = OK;
    for (size_t i = 0; err == OK && i < count; i++) {
        const struct table *t =
            admin_find_table(s->host.schema, json_string_value(json_array_get(names, i)));
        if (t == NULL)
            continue;
        all[i].flushes = store.flushes;
        err = take_figures(s, t, m->args, &m->arena, &all[i]);
    }
    m->data = bytes_of(all, count * sizeof *all);
    message_reply(&s->out, &m->head, err);
}

/* data: the ids of tables → data: struct table_usage of each, which is zeroed if the table is
 * unknown. It reads no stored row. */
void admin_table_usage(struct shard *s, struct message_admin *m)
{
    const struct uuid *ids = (const void *)m->data.p;
    size_t count = m->data.n / sizeof *ids;
    struct table_usage *all = arena_array(&m->arena, struct table_usage, count);
    struct sample_options options = {.partitions_max = SAMPLE_PARTITIONS,
                                     .entries_max = SAMPLE_ENTRIES,
                                     .now_s = wall_s(s->host.now.wall)};
    for (size_t i = 0; i < count; i++) {
        const struct table *t = schema_table_by_id(s->host.schema, &ids[i]);
        if (t == NULL)
            continue;
        const struct table_metrics *metrics = table_metrics_find(&s->host.coord.tables, t->slot);
        struct table_sample sample = {0};
        store_sample_memtables(s->store, t, &options, &sample);
        all[i].memtable_bytes = sample.memtable_bytes;
        all[i].memtable_cells = sample.memtable_cells;
        if (metrics) {
            all[i].speculative_retries = metrics->speculative_retries;
            copy_latencies(metrics, &m->arena, all[i].latencies);
        }
    }
    m->data = bytes_of(all, count * sizeof *all);
    message_reply(&s->out, &m->head, OK);
}

/* data: the name of a keyspace → number: its bytes in the shard's file */
void admin_keyspace_bytes(struct shard *s, struct message_admin *m)
{
    const struct keyspace *ks = schema_keyspace(s->host.schema, m->data);
    const struct table *t;
    for (size_t i = 0; ks && (t = schema_next_table(s->host.schema, ks, &i));)
        m->number += store_table_bytes(s->store, t);
    message_reply(&s->out, &m->head, OK);
}

/* args: {"tables": ["keyspace.table"], "anew": all their rows are to be packed again} → {"bytes":
 * of them with their indexes, "bytes_left": to be packed, "without_blocks": 1 while the shard does
 * not know yet that it may} */
void admin_pack(struct shard *s, struct message_admin *m)
{
    uint64_t bytes = 0, left = 0;
    bool has_blocks = s->host.coord.view->features >= FEATURE_BLOCKS;
    size_t i;
    json_t *v;
    json_array_foreach(json_object_get(m->args, "tables"), i, v)
    {
        const struct table *t = admin_find_table(s->host.schema, json_string_value(v));
        for (size_t k = 0; t && has_blocks && k <= t->lists_count; k++) {
            const struct table *part = k ? t->indexes[k - 1].entries : t;
            if (json_is_true(json_object_get(m->args, "anew")))
                store_pack_anew(s->store, part);
            bytes += store_table_bytes(s->store, part);
            left += store_bytes_to_pack(s->store, part);
        }
    }
    m->result = json_pack("{s:I,s:I,s:i}", "bytes", (json_int_t)bytes, "bytes_left",
                          (json_int_t)left, "without_blocks", !has_blocks);
    err_t err = left ? shard_walk_failure(s) : OK;
    if (err != OK)
        fail_set(&m->fail, err,
                 "shard %u cannot continue: %s; it will retry, and the server log has details",
                 (unsigned)s->id, err_name(err));
    message_reply(&s->out, &m->head, err);
}
