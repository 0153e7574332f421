/* What this node does and has counted, as rows of system_views and system. */
#include "server/shard/admin_call.h"
#include "server/shard/admin_cidrs.h"
#include "server/shard/admin_metrics.h"
#include "server/shard/admin_recovery.h"
#include "server/shard/admin_snapshots.h"
#include "server/shard/shard.h"
#include "server/views/vtables_make.h"

#include <stdio.h>

/* The sum of the shards' answers to ADMIN_METRICS. */
static void sum_metrics(const struct asked_answers *a, struct shard_metrics *out)
{
    *out = (struct shard_metrics){0};
    for (size_t i = 0; i < a->data_count; i++)
        shard_metrics_add(out, (const struct shard_metrics *)(void *)a->data[i].p);
}

/* --- thread_pools ----------------------------------------------------------------------------- */

static void put_pool(struct maker *mk, const struct table *t, const char *name, size_t limit,
                     uint64_t active, uint64_t pending, uint64_t completed, uint64_t refused)
{
    struct made_row r = row_new(t, &mk->arena);
    set_str(&r, "name", name);
    set_int(&r, "active_tasks", (int32_t)active);
    set_int(&r, "active_tasks_limit", (int32_t)limit);
    set_int(&r, "pending_tasks", (int32_t)pending);
    set(&r, "completed_tasks", value_of_i64(r.a, (int64_t)completed));
    set(&r, "blocked_tasks", value_of_i64(r.a, 0));
    set(&r, "blocked_tasks_all_time", value_of_i64(r.a, (int64_t)refused));
    vtables_put_row(mk, t, r.values);
}

/* Cassandra's names, where something like its pool is there, with the figures of nodetool tpstats.
 * Shards do the work of all but the flushes, one task at a time each. */
static void make_pools(struct maker *mk, const struct table *t, const struct view *v,
                       const struct asked_table *table, const struct asked_answers *a)
{
    struct shard_metrics x;
    const struct histogram *h = x.coord.latency;
    size_t shards = a->data_count;
    (void)v;
    (void)table;
    sum_metrics(a, &x);
    put_pool(mk, t, "Native-Transport-Requests", shards, x.requests_in_flight, x.sessions_held,
             x.requests, x.overloaded);
    put_pool(mk, t, "ReadStage", shards, x.scans_active, x.scans_held,
             h[LATENCY_REPLICA_READ].count + h[LATENCY_REPLICA_RANGE].count, 0);
    put_pool(mk, t, "MutationStage", shards, x.writes_waiting, x.writes_held,
             h[LATENCY_REPLICA_WRITE].count, 0);
    put_pool(mk, t, "CounterMutationStage", shards, 0, 0, h[LATENCY_REPLICA_COUNTER].count, 0);
    put_pool(mk, t, "MemtableFlushWriter", 1, x.flushes_active, 0, x.store.flushes, 0);
    put_pool(mk, t, "HintsDispatcher", shards, x.hints.targets, 0, x.hints.hints_delivered, 0);
}

/* --- cql_metrics ------------------------------------------------------------------------------ */

static void put_metric(struct maker *mk, const struct table *t, const char *name, double value)
{
    struct made_row r = row_new(t, &mk->arena);
    set_str(&r, "name", name);
    set(&r, "value", value_of_double(r.a, value));
    vtables_put_row(mk, t, r.values);
}

static void make_cql_metrics(struct maker *mk, const struct table *t, const struct view *v,
                             const struct asked_table *table, const struct asked_answers *a)
{
    struct shard_metrics x;
    (void)v;
    (void)table;
    sum_metrics(a, &x);
    double shards = a->data_count ? (double)a->data_count : 1,
           all = (double)(x.prepared_executed + x.regular_executed);
    /* Every shard has all of them. */
    put_metric(mk, t, "prepared_statements_count", (double)x.prepared / shards);
    put_metric(mk, t, "prepared_statements_evicted", (double)x.prepared_evicted / shards);
    put_metric(mk, t, "prepared_statements_executed", (double)x.prepared_executed);
    put_metric(mk, t, "prepared_statements_ratio", all > 0 ? (double)x.prepared_executed / all : 0);
    put_metric(mk, t, "regular_statements_executed", (double)x.regular_executed);
}

/* --- cidr_filtering_metrics ------------------------------------------------------------------- */

static void make_cidr_counts(struct maker *mk, const struct table *t, const struct view *v,
                             const json_t *answers)
{
    json_t *sum = json_object(), *count;
    const char *name;
    (void)v;
    for (size_t i = 0; i < json_array_size(answers); i++)
        admin_cidr_add_counts(sum, json_array_get(answers, i));
    json_object_foreach(sum, name, count)
    {
        struct made_row r = row_new(t, &mk->arena);
        set_str(&r, "name", name);
        set(&r, "value", value_of_i64(r.a, json_integer_value(count)));
        vtables_put_row(mk, t, r.values);
    }
    json_decref(sum);
}

static void make_cidr_latencies(struct maker *mk, const struct table *t, const struct view *v,
                                const struct asked_table *table, const struct asked_answers *a)
{
    struct histogram sum = {0};
    (void)v;
    (void)table;
    for (size_t i = 0; i < a->data_count; i++)
        admin_cidr_add_latency(&sum, buf_bytes(&a->data[i]));
    struct made_row r = row_new(t, &mk->arena);
    json_t *quantiles = admin_cidr_quantiles(&sum), *ns;
    const char *name;
    set_str(&r, "name", CIDR_LATENCY_NAME);
    json_object_foreach(quantiles, name, ns)
        set(&r, name, value_of_double(r.a, json_real_value(ns)));
    vtables_put_row(mk, t, r.values);
    json_decref(quantiles);
}

/* --- batch_metrics ---------------------------------------------------------------------------- */

static void put_batches(struct maker *mk, const struct table *t, const char *name,
                        const struct histogram *h)
{
    struct made_row r = row_new(t, &mk->arena);
    set_str(&r, "name", name);
    set(&r, "p50th", value_of_double(r.a, (double)histogram_quantile_us(h, 0.5)));
    set(&r, "p99th", value_of_double(r.a, (double)histogram_quantile_us(h, 0.99)));
    set(&r, "p999th", value_of_double(r.a, (double)histogram_quantile_us(h, 0.999)));
    set(&r, "max", value_of_i64(r.a, (int64_t)histogram_quantile_us(h, 1)));
    vtables_put_row(mk, t, r.values);
}

static void make_batches(struct maker *mk, const struct table *t, const struct view *v,
                         const struct asked_table *table, const struct asked_answers *a)
{
    struct shard_metrics x;
    (void)v;
    (void)table;
    sum_metrics(a, &x);
    put_batches(mk, t, "partitions_per_logged_batch", &x.batches[0]);
    put_batches(mk, t, "partitions_per_unlogged_batch", &x.batches[1]);
    put_batches(mk, t, "partitions_per_counter_batch", &x.batches[2]);
}

/* --- queries ---------------------------------------------------------------------------------- */

struct running {
    json_t *list;
    struct shard *shard;
};

static void add_running(void *ctx, const struct running_request *i)
{
    struct running *x = ctx;
    json_t *o = json_pack("{s:o,s:I,s:o}", "id",
                          json_sprintf("shard-%u-session-%llu-stream-%d", (unsigned)x->shard->id,
                                       (unsigned long long)i->caller, i->tag),
                          "us", (json_int_t)(x->shard->host.now.mono.us - i->started.us), "task",
                          json_of_text(i->task));
    json_array_append_new(x->list, o);
}

/* [{"id": of the request, "us": it has run for, "task"}] */
void admin_queries(struct shard *s, struct message_admin *m)
{
    struct running x = {json_array(), s};
    execute_list_running(&s->host, add_running, &x);
    m->result = x.list;
    message_reply(&s->out, &m->head, OK);
}

static void make_queries(struct maker *mk, const struct table *t, const struct view *v,
                         const json_t *answers)
{
    json_t *answer, *one;
    size_t i, k;
    (void)v;
    json_array_foreach((json_t *)answers, i, answer) json_array_foreach(answer, k, one)
    {
        struct made_row r = row_new(t, &mk->arena);
        set_str(&r, "thread_id", json_string_value(json_object_get(one, "id")));
        set(&r, "queued_micros", value_of_i64(r.a, 0));
        set(&r, "running_micros",
            value_of_i64(r.a, json_integer_value(json_object_get(one, "us"))));
        set_str(&r, "task", json_string_value(json_object_get(one, "task")));
        vtables_put_row(mk, t, r.values);
    }
}

/* --- lost_writes ------------------------------------------------------------------------------ */

static void add_lost(void *ctx, const struct lost_write *x)
{
    json_t *o = json_pack("{s:I,s:I,s:I,s:I,s:s}", "number", (json_int_t)x->number, "us",
                          (json_int_t)x->at.us, "lost_us", (json_int_t)x->lost_us, "won_us",
                          (json_int_t)x->won_us, "reason", x->reason);
    const struct {
        const char *name;
        struct bytes text;
    } texts[] = {{"keyspace", x->keyspace}, {"table", x->table},   {"key", x->key},
                 {"lost", x->lost_value},   {"won", x->won_value}, {"node", x->node},
                 {"client", x->client},     {"driver", x->driver}};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        if (texts[i].text.p)
            json_object_set_new(o, texts[i].name, json_of_text(texts[i].text));
    json_array_append_new(ctx, o);
}

/* [{"number", "us": when, wall clock, "keyspace", "table", "key", "lost", "won": the values,
 * "lost_us", "won_us": their timestamps, "reason", "node", "client", "driver"}] */
void admin_lost_writes(struct shard *s, struct message_admin *m)
{
    m->result = json_array();
    execute_list_lost(&s->host, add_lost, m->result);
    message_reply(&s->out, &m->head, OK);
}

static void make_lost_writes(struct maker *mk, const struct table *t, const struct view *v,
                             const json_t *answers)
{
    static const struct {
        const char *column, *name;
    } texts[] = {{"keyspace_name", "keyspace"}, {"table_name", "table"}, {"key", "key"},
                 {"lost_value", "lost"},        {"won_value", "won"},    {"node", "node"},
                 {"client", "client"},          {"driver", "driver"},    {"reason", "reason"}};
    json_t *answer, *one;
    size_t i, k;
    (void)v;
    json_array_foreach((json_t *)answers, i, answer) json_array_foreach(answer, k, one)
    {
        struct made_row r = row_new(t, &mk->arena);
        for (size_t n = 0; n < sizeof texts / sizeof *texts; n++) {
            const char *text = json_string_value(json_object_get(one, texts[n].name));
            set(&r, texts[n].column, text ? arena_dup(r.a, bytes_str(text)) : BYTES_NULL);
        }
        /* Shards number theirs alike. */
        json_int_t number = json_integer_value(json_object_get(one, "number"));
        set(&r, "number", value_of_i64(r.a, number * 256 + (json_int_t)i));
        set(&r, "lost_at",
            value_of_i64(r.a, json_integer_value(json_object_get(one, "us")) / 1000));
        set(&r, "lost_timestamp",
            value_of_i64(r.a, json_integer_value(json_object_get(one, "lost_us"))));
        set(&r, "won_timestamp",
            value_of_i64(r.a, json_integer_value(json_object_get(one, "won_us"))));
        vtables_put_row(mk, t, r.values);
    }
}

/* --- sstable_tasks ---------------------------------------------------------------------------- */

static void put_task(struct maker *mk, const struct table *t, const json_t *one, size_t number)
{
    struct made_row r = row_new(t, &mk->arena);
    const char *table = json_string_value(json_object_get(one, "table")), *dot = strchr(table, '.');
    json_int_t done = json_integer_value(json_object_get(one, "completed")),
               total = json_integer_value(json_object_get(one, "total"));
    uint8_t *id = arena_alloc(r.a, 16);
    uuid_of_ticks((int64_t)number, 0x8000010000000000, id);
    set(&r, "keyspace_name", dot ? bytes_of(table, (size_t)(dot - table)) : bytes_str("*"));
    set(&r, "table_name", bytes_str(dot ? dot + 1 : "*"));
    set(&r, "task_id", bytes_of(id, 16));
    set(&r, "completion_ratio", value_of_double(r.a, total ? (double)done / (double)total : 1));
    set_str(&r, "kind", json_string_value(json_object_get(one, "kind")));
    set(&r, "progress", value_of_i64(r.a, done));
    set(&r, "total", value_of_i64(r.a, total));
    set_str(&r, "unit", json_string_value(json_object_get(one, "unit")));
    vtables_put_row(mk, t, r.values);
}

/* What shards do with their files. A task's id is made of its shard and its place there. */
static void make_tasks(struct maker *mk, const struct table *t, const struct view *v,
                       const json_t *answers)
{
    json_t *tasks, *one;
    size_t shard, k;
    (void)v;
    json_array_foreach((json_t *)answers, shard, tasks) json_array_foreach(tasks, k, one)
        put_task(mk, t, one, k << 16 | shard);
}

/* --- system.compaction_history ---------------------------------------------------------------- */

static void put_compaction(struct maker *mk, const struct table *t, const json_t *one)
{
    struct made_row r = row_new(t, &mk->arena);
    struct bytes shard = arena_printf(r.a, "%d", (int)number_at(one, "shard"));
    struct buf properties = buf_in(r.a);
    struct uuid id;
    ensure(uuid_parse(bytes_str(text_at(one, "id")), id.b));
    collection_begin(&properties, 2);
    value_put(&properties, bytes_str("compaction_type"));
    value_put(&properties, bytes_str(text_at(one, "type")));
    value_put(&properties, bytes_str("shard"));
    value_put(&properties, shard);
    set(&r, "id", bytes_of(id.b, sizeof id.b));
    set_str(&r, "keyspace_name", text_at(one, "keyspace"));
    set_str(&r, "columnfamily_name", text_at(one, "table"));
    set(&r, "compacted_at", value_of_i64(r.a, number_at(one, "us") / 1000));
    set(&r, "bytes_in", value_of_i64(r.a, number_at(one, "bytes_in")));
    set(&r, "bytes_out", value_of_i64(r.a, number_at(one, "bytes_out")));
    set(&r, "compaction_properties", buf_bytes(&properties));
    vtables_put_row(mk, t, r.values);
}

static void make_history(struct maker *mk, const struct table *t, const struct view *v,
                         const json_t *answers)
{
    json_t *history, *one;
    size_t shard, k;
    (void)v;
    json_array_foreach((json_t *)answers, shard, history) json_array_foreach(history, k, one)
        put_compaction(mk, t, one);
}

/* --- snapshots -------------------------------------------------------------------------------- */

static void put_snapshot(struct maker *mk, const struct table *t, const struct snapshot_entry *e)
{
    struct made_row r = row_new(t, &mk->arena);
    const char *name = e->table, *dot = strchr(name, '.');
    set_str(&r, "name", e->tag);
    set(&r, "keyspace_name", bytes_of(name, (size_t)(dot - name)));
    set_str(&r, "table_name", dot + 1);
    set(&r, "size_on_disk", value_of_i64(r.a, (int64_t)e->bytes));
    set(&r, "true_size", value_of_i64(r.a, (int64_t)e->true_bytes));
    set(&r, "created_at", value_of_i64(r.a, e->created_ms));
    if (e->expires_ms)
        set(&r, "expires_at", value_of_i64(r.a, e->expires_ms));
    set(&r, "ephemeral", value_of_bool(r.a, false));
    vtables_put_row(mk, t, r.values);
}

static void make_snapshots(struct maker *mk, const struct table *t, const struct view *v,
                           const struct asked_table *x, const struct asked_answers *answers)
{
    (void)v, (void)x;
    if (answers->data_count == 0)
        return;
    const struct snapshot_entry *entries = (const void *)answers->data[0].p;
    for (size_t i = 0; i < answers->data[0].n / sizeof *entries; i++)
        put_snapshot(mk, t, &entries[i]);
}

/* --- continuous_backup ------------------------------------------------------------------------ */

static void make_recovery(struct maker *mk, const struct table *t, const struct view *v,
                          const struct asked_table *x, const struct asked_answers *answers)
{
    (void)v, (void)x;
    if (answers->data_count == 0)
        return;
    const struct recovery_window *w = (const void *)answers->data[0].p;
    struct made_row r = row_new(t, &mk->arena);
    set_str(&r, "key", "cluster");
    set(&r, "keep_seconds", value_of_i64(r.a, w->keep_s));
    if (w->latest_ms) {
        set(&r, "earliest", value_of_i64(r.a, w->earliest_ms));
        set(&r, "latest", value_of_i64(r.a, w->latest_ms));
    }
    vtables_put_row(mk, t, r.values);
}

static const struct asked_table tables[] = {
    {"thread_pools", ADMIN_METRICS, .all = true, .make_of = make_pools},
    {"batch_metrics", ADMIN_METRICS, .all = true, .make_of = make_batches},
    {"cidr_filtering_metrics_counts", ADMIN_CIDR_STATS, .all = true, .make = make_cidr_counts},
    {"cidr_filtering_metrics_latencies", ADMIN_CIDR_STATS, .all = true,
     .make_of = make_cidr_latencies},
    {"cql_metrics", ADMIN_METRICS, .all = true, .make_of = make_cql_metrics},
    {"queries", ADMIN_QUERIES, .all = true, .make = make_queries},
    {"lost_writes", ADMIN_LOST_WRITES, .all = true, .make = make_lost_writes},
    {"snapshots", ADMIN_SNAPSHOTS, ENDPOINT_CONTROL, .make_of = make_snapshots},
    {"continuous_backup", ADMIN_RECOVERY, ENDPOINT_CONTROL, .make_of = make_recovery},
    {"sstable_tasks", ADMIN_UPKEEP, .all = true, .make = make_tasks},
    {"compaction_history", ADMIN_COMPACTION_HISTORY, .all = true, .keyspace = "system",
     .make = make_history},
};

void vtables_add_node(struct shard *s)
{
    vtables_add(s, tables, sizeof tables / sizeof *tables);
}
