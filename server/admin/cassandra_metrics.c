/* See cassandra_metrics.h. */
#include "server/admin/cassandra_metrics.h"

#include "server/admin/hour.h"

#include <math.h>
#include <stdio.h>

#define COUNT(array) (sizeof(array) / sizeof *(array))
#define KIND(name)   (1u << LATENCY_##name)

struct telling {
    struct prometheus *p;
    const struct admin *a;
    const struct snapshot *s;
};

/* Cassandra counts batches and updates of counters among the writes. */
static const struct operation {
    const char *label, *bean;
    unsigned kinds;
} operations[] = {
    {"read", "read", KIND(READ)},
    {"range_read", "rangeslice", KIND(RANGE)},
    {"write", "write", KIND(WRITE) | KIND(BATCH) | KIND(COUNTER)},
    {"cas_read", "casread", KIND(CAS_READ)},
    {"cas_write", "caswrite", KIND(CAS_WRITE)},
};

static const struct {
    const char *family, *bean, *help;
    enum failure_class class;
} failures[] = {
    {"cassandra_client_request_timeouts_total", "timeouts", "Requests that timed out.",
     FAILED_TIMEOUT},
    {"cassandra_client_request_unavailable_exceptions_total", "unavailables",
     "Requests that failed because too few replicas were up.", FAILED_UNAVAILABLE},
    {"cassandra_client_request_failures_total", "failures", "Requests that replicas refused.",
     FAILED_FAILURE},
};

/* --- The numbers ------------------------------------------------------------------------------ */

static double failed(const struct telling *t, const struct operation *o, enum failure_class class)
{
    uint64_t sum = 0;
    for (int k = 0; k < COORDINATED; k++)
        for (int cl = 0; cl < METRIC_LEVELS && o->kinds >> k & 1; cl++)
            sum += t->s->shards.coord.failures[k][cl][class];
    return (double)sum;
}

static double refused_rate(const struct telling *t, const struct operation *o)
{
    double sum = 0;
    for (int k = 0; k < COORDINATED; k++)
        sum += o->kinds >> k & 1 ? hour_refused_rate(t->a, (enum latency_kind)k) : 0;
    return sum;
}

static struct histogram latency_of(const struct telling *t, const struct operation *o)
{
    struct histogram h = {0};
    for (int k = 0; k < COORDINATED; k++)
        if (o->kinds >> k & 1)
            histogram_add(&h, &t->s->shards.coord.latency[k]);
    return h;
}

static double unanswered(const struct snapshot *s)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i <= s->loops_count; i++)
        for (int verb = 0; verb < VERB_COUNT; verb++)
            sum += s->threads[i].lane.dropped[verb];
    return (double)sum;
}

static double members_down(const struct view *v)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < v->members_count; i++)
        count += !v->members[i].up;
    return count;
}

/* The 99th percentile of the tombstones that a read met, but no more than the most of late: one
 * bad hour is not to be told for ever. */
static double tombstones_met(const struct store_table_stats *x)
{
    uint64_t value = store_spread_quantile(&x->tombstones, 0.99);
    return (double)(value < x->tombstones_max ? value : x->tombstones_max);
}

/* --- Instaclustr's ---------------------------------------------------------------------------- */

/* One sample, with up to three labels of its own: name, value, …, NULL. */
static void put(const struct telling *t, double value, const char *const *labels)
{
    const struct node *n = t->a->node;
    const char *names[6] = {"cassandra_cluster", "cassandra_datacenter", "cassandra_rack"};
    struct bytes values[6] = {n->cluster_name, n->data_center, n->rack};
    size_t count = 3;
    for (; *labels; labels += 2, count++) {
        names[count] = labels[0];
        values[count] = bytes_str(labels[1]);
    }
    prometheus_put_bytes(t->p, value, names, values, count);
}
#define PUT(t, value, ...) put(t, (double)(value), (const char *const[]){__VA_ARGS__, NULL})

static void put_node(const struct telling *t)
{
    const struct shard_metrics *x = &t->s->shards;
    const struct {
        const char *name, *type, *help;
        uint64_t value;
    } rows[] = {
        {"cassandra_commit_log_pending_tasks", "gauge",
         "Writes that are waiting for the commit log.", x->writes_waiting},
        {"cassandra_commit_log_size_bytes", "gauge", "Size of the commit log.",
         t->s->threads[t->s->loops_count + 1].log_bytes},
        {"cassandra_storage_exceptions_total", "counter",
         "Stored values that failed their checksum.", x->store.corrupt_values},
        {"cassandra_storage_hints_total", "counter", "Hints written.", x->hints_stored},
        {"cassandra_storage_load_bytes", "gauge", "Space used in the data files.",
         store_stats_load(&x->store)},
        {"cassandra_client_native_connections", "gauge", "Client connections.", x->sessions},
        {"cassandra_client_authentication_failures_total", "counter", "Logins that were refused.",
         x->logins_refused},
    };
    for (size_t i = 0; i < COUNT(rows); i++) {
        prometheus_family_named(t->p, rows[i].name, rows[i].type, rows[i].help);
        PUT(t, rows[i].value, NULL);
    }
    prometheus_family_named(t->p, "cassandra_thread_pool_blocked_tasks", "gauge",
                            "Writes that are waiting for a flush. Compactions are never blocked.");
    PUT(t, x->writes_held, "pool", "MemtableFlushWriter");
    PUT(t, 0, "pool", "CompactionExecutor");
    prometheus_family_named(t->p, "cassandra_endpoint_active", "gauge", "1 if that node is up.");
    const struct view *v = control_view(t->a->control);
    for (uint32_t i = 0; i < v->members_count; i++) {
        char address[ADDRESS_TEXT_MAX], number[8];
        address_format(v->members[i].internode, address);
        snprintf(number, sizeof number, "%u", v->members[i].number); /* two may have one address */
        PUT(t, v->members[i].up, "endpoint", address, "member", number);
    }
}

static void put_requests(const struct telling *t)
{
    for (size_t f = 0; f < COUNT(failures); f++) {
        prometheus_family_named(t->p, failures[f].family, "counter", failures[f].help);
        for (const struct operation *o = operations; o < operations + COUNT(operations); o++)
            PUT(t, failed(t, o, failures[f].class), "operation", o->label);
    }
    prometheus_family_named(t->p, "cassandra_client_request_latency_seconds", "summary",
                            "Latency of client requests, from arrival to response.");
    for (const struct operation *o = operations; o < operations + COUNT(operations); o++) {
        struct histogram h = latency_of(t, o);
        t->p->name = "cassandra_client_request_latency_seconds_sum";
        PUT(t, (double)h.sum_us / 1e6, "operation", o->label);
        t->p->name = "cassandra_client_request_latency_seconds_count";
        PUT(t, h.count, "operation", o->label);
    }
}

static void put_tables(const struct telling *t)
{
    static const char *const families[][2] = {
        {"cassandra_table_estimated_pending_compactions",
         "Compactions and sweeps of sorted runs that are due."},
        {"cassandra_table_live_sstables", "Sorted runs of the table."},
        {"cassandra_table_live_disk_space_bytes",
         "Space that the table's rows use in the data files."},
        {"cassandra_table_tombstones_scanned", "Tombstones scanned by a read."},
    };
    for (size_t f = 0; f < COUNT(families); f++) {
        prometheus_family_named(t->p, families[f][0], "untyped", families[f][1]);
        for (uint32_t i = 0; i < t->s->tables_count; i++) {
            const struct snapshot_table *x = &t->s->tables[i];
            const double values[] = {(double)x->store.runs.pending, (double)x->store.runs.count,
                                     (double)x->disk_bytes, tombstones_met(&x->store)};
            char keyspace[256], table[256];
            snprintf(keyspace, sizeof keyspace, "%.*s", BYTES_FMT(x->keyspace));
            snprintf(table, sizeof table, "%.*s", BYTES_FMT(x->name));
            PUT(t, values[f], "keyspace", keyspace, "table", table, f == 3 ? "quantile" : NULL,
                "0.99");
        }
    }
}

/* --- Criteo's --------------------------------------------------------------------------------- */

static void put_stat(const struct telling *t, const char *name, double value)
{
    static const char *const names[] = {"cluster", "datacenter", "name"};
    const struct node *n = t->a->node;
    char full[160];
    snprintf(full, sizeof full, "org:apache:cassandra:%s", name);
    prometheus_put_bytes(t->p, value, names,
                         (struct bytes[]){n->cluster_name, n->data_center, bytes_str(full)}, 3);
}

static void put_request_stat(const struct telling *t, const struct operation *o, const char *what,
                             const char *attribute, double value)
{
    char name[96];
    snprintf(name, sizeof name, "metrics:clientrequest:%s:%s:%s", o->bean, what, attribute);
    put_stat(t, name, value);
}

static void put_stats(const struct telling *t)
{
    const struct shard_metrics *x = &t->s->shards;
    const struct view *v = control_view(t->a->control);
    double tombstones = 0;
    for (uint32_t i = 0; i < t->s->tables_count; i++) {
        double met = tombstones_met(&t->s->tables[i].store);
        tombstones = met > tombstones ? met : tombstones;
    }
#define POOL "metrics:threadpools:internal:"
    const struct {
        const char *name;
        double value;
    } rows[] = {
        {"net:failuredetector:downendpointcount", members_down(v)},
        {"net:failuredetector:upendpointcount", v->members_count - members_down(v)},
        {"metrics:client:authfailure:count", (double)x->logins_refused},
        {"metrics:client:connectednativeclients:value", (double)x->sessions},
        {"metrics:commitlog:pendingtasks:value", (double)x->writes_waiting},
        {"metrics:connection:totaltimeouts:count", unanswered(t->s)},
        {"metrics:storage:exceptions:count", (double)x->store.corrupt_values},
        {"metrics:storage:load:count", (double)store_stats_load(&x->store)},
        {"metrics:storage:totalhints:count", (double)x->hints_stored},
        {"metrics:table:tombstonescannedhistogram:99thpercentile", tombstones},
        {POOL "memtableflushwriter:currentlyblockedtasks:count", (double)x->writes_held},
        {POOL "antientropystage:pendingtasks:value", (double)x->schedule.overdue},
        {"metrics:compaction:pendingtasks:value", (double)x->store.runs.pending},
        /* What there is not. Cassandra tells NaN of a cache that is off. */
        {POOL "antientropystage:currentlyblockedtasks:count", 0},
        {POOL "compactionexecutor:currentlyblockedtasks:count", 0},
        {"metrics:clientrequest:viewwrite:viewwritelatency:99thpercentile", 0},
        {"metrics:cache:keycache:hitrate:value", (double)NAN},
    };
    prometheus_family_named(t->p, "cassandra_stats", "gauge",
                            "Values under the names of Cassandra's MBeans.");
    for (size_t i = 0; i < COUNT(rows); i++)
        put_stat(t, rows[i].name, rows[i].value);
    for (const struct operation *o = operations; o < operations + COUNT(operations); o++) {
        for (size_t f = 0; f < COUNT(failures); f++)
            put_request_stat(t, o, failures[f].bean, "count", failed(t, o, failures[f].class));
        put_request_stat(t, o, "failures", "oneminuterate", refused_rate(t, o));
        struct histogram h = latency_of(t, o);
        put_request_stat(t, o, "latency", "count", (double)h.count);
        put_request_stat(t, o, "totallatency", "count", (double)h.sum_us);
    }
}

void cassandra_metrics_put(struct prometheus *p, const struct admin *a, const struct snapshot *s)
{
    struct telling t = {p, a, s};
    put_node(&t);
    put_requests(&t);
    put_tables(&t);
    put_stats(&t);
}
