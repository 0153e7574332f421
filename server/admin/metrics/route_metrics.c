/* GET /metrics: what an operator's Prometheus collects. Names follow its conventions (base units,
 * _total of counters); one family a question. */
#include "cql/schema/rounds.h"
#include "server/admin/dashboard/hour.h"
#include "server/admin/health/health.h"
#include "server/admin/metrics/cassandra_metrics.h"
#include "server/admin/metrics/prometheus.h"
#include "server/admin/metrics/snapshot.h"
#include "server/admin/route_tools.h"
#include "server/backup/commands/continuous.h"
#include "server/dynamodb/metrics.h"

#include "cql/data/consistency.h"

/* Writing the samples of more tables than this would delay gossip. */
enum { TABLES_FEW = 100 };

static const char *const latency_labels[] = {
#define X(name, label, text) label,
#include "server/coord/latencies.def"
#undef X
};

static const char *const failure_labels[FAILURE_CLASSES] = {
    [FAILED_UNAVAILABLE] = "unavailable", [FAILED_TIMEOUT] = "timeout",
    [FAILED_FAILURE] = "failure",         [FAILED_OVERLOADED] = "overloaded",
    [FAILED_INVALID] = "invalid",         [FAILED_OTHER] = "other",
};

static const char *const verb_labels[VERB_COUNT] = {
#define X(name, text) [VERB_##name] = #name,
#include "server/message/verbs.def"
};

/* A family with one sample. */
static void put_one(struct prometheus *p, enum metric m, double value)
{
    prometheus_family(p, m);
    prometheus_put(p, value, NULL);
}

static void put_latencies(struct prometheus *p, const struct coord_metrics *m)
{
    prometheus_family(p, METRIC_helenus_coordinator_latency_seconds);
    for (int k = 0; k < COORDINATED; k++)
        prometheus_put_histogram(p, &m->latency[k], "kind", latency_labels[k]);
    prometheus_family(p, METRIC_helenus_replica_latency_seconds);
    for (int k = COORDINATED; k < LATENCY_LOG; k++)
        prometheus_put_histogram(p, &m->latency[k], "kind", latency_labels[k]);
    prometheus_family(p, METRIC_helenus_commitlog_latency_seconds);
    prometheus_put_histogram(p, &m->latency[LATENCY_LOG], NULL, NULL);
}

static double ratio(uint64_t part, uint64_t whole, double of_none)
{
    return whole ? (double)part / (double)whole : of_none;
}

static void put_requests(struct prometheus *p, const struct admin *a, const struct coord_metrics *m)
{
    prometheus_family(p, METRIC_helenus_requests_total);
    for (int k = 0; k < COORDINATED; k++)
        for (int cl = 0; cl < METRIC_LEVELS; cl++)
            if (m->requests[k][cl])
                prometheus_put(p, (double)m->requests[k][cl], "kind", latency_labels[k],
                               "consistency", consistency_name((enum consistency)cl), NULL);
    prometheus_family(p, METRIC_helenus_request_failures_total);
    for (int k = 0; k < COORDINATED; k++)
        for (int cl = 0; cl < METRIC_LEVELS; cl++)
            for (int f = 0; f < FAILURE_CLASSES; f++)
                if (m->failures[k][cl][f])
                    prometheus_put(p, (double)m->failures[k][cl][f], "kind", latency_labels[k],
                                   "consistency", consistency_name((enum consistency)cl), "error",
                                   failure_labels[f], NULL);
    struct hour_recent recent = hour_recent(a);
    put_one(p, METRIC_helenus_quorum_success_ratio,
            ratio(recent.quorum_requests - recent.quorum_failures, recent.quorum_requests, 1));
    put_one(p, METRIC_helenus_read_repair_ratio, ratio(recent.digest_mismatches, recent.reads, 0));
    prometheus_family(p, METRIC_helenus_ideal_consistency_latency_seconds);
    prometheus_put_histogram(p, &m->ideal_latency, NULL, NULL);
}

static void put_api(struct prometheus *p, const struct api_metrics *m)
{
    uint32_t count = m ? API_OPERATIONS + 1 : 0;
    prometheus_family(p, METRIC_helenus_dynamodb_requests_total);
    for (uint32_t o = 0; o < count; o++)
        if (m->operations[o].latency.count)
            prometheus_put(p, (double)m->operations[o].latency.count, "operation",
                           api_operation_name(o), NULL);
    prometheus_family(p, METRIC_helenus_dynamodb_errors_total);
    for (uint32_t o = 0; o < count; o++)
        for (int e = 0; e < API_ERRORS; e++)
            if (m->operations[o].errors[e])
                prometheus_put(p, (double)m->operations[o].errors[e], "operation",
                               api_operation_name(o), "error", api_error_name(e), NULL);
    prometheus_family(p, METRIC_helenus_dynamodb_latency_seconds);
    for (uint32_t o = 0; o < count; o++)
        if (m->operations[o].latency.count)
            prometheus_put_histogram(p, &m->operations[o].latency, "operation",
                                     api_operation_name(o));
}

static void put_overload(struct prometheus *p, const struct snapshot *s)
{
    const struct coord_metrics *m = &s->shards.coord;
    uint64_t late = 0;
    for (uint32_t i = 0; i <= s->loops_count; i++)
        late += s->threads[i].lane.late;
    prometheus_family(p, METRIC_helenus_extra_reads_total);
    prometheus_put(p, (double)m->speculative_retries, "why", "speculation", NULL);
    prometheus_put(p, (double)m->replacements, "why", "replacement", NULL);
    prometheus_put(p, (double)m->probes, "why", "probe", NULL);
    prometheus_family(p, METRIC_helenus_refused_total);
    prometheus_put(p, (double)m->refused_by_gate, "by", "gate", NULL);
    prometheus_put(p, (double)m->refused_by_limit, "by", "limit", NULL);
    prometheus_put(p, (double)m->refused_by_partition, "by", "partition", NULL);
    prometheus_family(p, METRIC_helenus_late_total);
    prometheus_put(p, (double)late, "where", "lane", NULL);
    prometheus_put(p, (double)m->late, "where", "shard", NULL);
    prometheus_family(p, METRIC_helenus_wait_seconds);
    prometheus_put_histogram(p, &m->waits, NULL, NULL);
}

static void put_figures(struct prometheus *p, const struct shard_metrics *x)
{
    double value;
#define FIGURE(member, combine, ...) \
    value = (double)x->member;       \
    __VA_ARGS__
#define FAMILY(name, type, help) put_one(p, METRIC_##name, value);
#include "server/coord/node_figures.def"
#undef FAMILY
    put_one(p, METRIC_helenus_client_memory_bytes, (double)(x->requests_bytes + x->sessions_bytes));
}

static void put_hints(struct prometheus *p, struct admin_request *r, const struct snapshot *s)
{
    static const char *const names[] = {"host_id", "address"};
    prometheus_family(p, METRIC_helenus_hints_pending);
    for (uint32_t i = 0; i < s->hints_count; i++)
        prometheus_put_bytes(p, (double)s->hints[i].count, names,
                             (struct bytes[]){s->hints[i].host_id, s->hints[i].address}, 2);
    prometheus_family(p, METRIC_helenus_hints_oldest_seconds);
    for (uint32_t i = 0; i < s->hints_count; i++)
        prometheus_put_bytes(p, (double)(r->admin->now.wall.us - s->hints[i].oldest.us) / 1e6,
                             names, (struct bytes[]){s->hints[i].host_id, s->hints[i].address}, 2);
}

static void put_threads(struct prometheus *p, const struct snapshot *s)
{
    static const struct {
        enum metric metric;
        size_t offset;
        bool of_lane;
    } rows[] = {
#define LANE(field) offsetof(struct thread_metrics, lane.field), true
        {METRIC_helenus_internode_messages_sent_total, LANE(sent)},
        {METRIC_helenus_internode_messages_received_total, LANE(received)},
        {METRIC_helenus_internode_bytes_sent_total, LANE(bytes_sent)},
        {METRIC_helenus_internode_bytes_received_total, LANE(bytes_received)},
        {METRIC_helenus_internode_stale_total, LANE(stale)},
        {METRIC_helenus_internode_queue_bytes, LANE(queued_bytes)},
        {METRIC_helenus_internode_pending, LANE(pending)},
        {METRIC_helenus_internode_serving, LANE(serving)},
        {METRIC_helenus_internode_links, LANE(links)},
        {METRIC_helenus_mailbox_messages_total, offsetof(struct thread_metrics, mailbox_total),
         false},
        {METRIC_helenus_mailbox_messages_max, offsetof(struct thread_metrics, mailbox_most), false},
    };
    char text[16];
    for (size_t k = 0; k < sizeof rows / sizeof *rows; k++) {
        prometheus_family(p, rows[k].metric);
        for (uint32_t i = 0; i < s->threads_count; i++) {
            uint64_t value;
            if (rows[k].of_lane && i > s->loops_count)
                break;
            memcpy(&value, (const char *)&s->threads[i] + rows[k].offset, sizeof value);
            prometheus_put(p, (double)value, "thread",
                           snapshot_thread(s->loops_count, s->jobs, i, text), NULL);
        }
    }
    prometheus_family(p, METRIC_helenus_dropped_messages_total);
    for (int v = 0; v < VERB_COUNT; v++) {
        uint64_t sum = 0;
        for (uint32_t i = 0; i <= s->loops_count; i++)
            sum += s->threads[i].lane.dropped[v];
        if (sum || v == VERB_WRITE || v == VERB_READ || v == VERB_SCAN)
            prometheus_put(p, (double)sum, "verb", verb_labels[v], NULL);
    }
}

static void put_runs(struct prometheus *p, const struct run_stats *x)
{
    prometheus_family(p, METRIC_helenus_compactions_total);
    prometheus_put(p, (double)x->compactions, "kind", "compaction", NULL);
    prometheus_put(p, (double)x->sweeps, "kind", "sweep", NULL);
    prometheus_family(p, METRIC_helenus_storage_written_bytes_total);
    prometheus_put(p, (double)x->flush_written_bytes, "kind", "flush", NULL);
    prometheus_put(p, (double)x->compaction_written_bytes, "kind", "compaction", NULL);
    prometheus_put(p, (double)x->sweep_written_bytes, "kind", "sweep", NULL);
}

static void put_storage(struct prometheus *p, const struct snapshot *s)
{
    const struct store_stats *x = &s->shards.store;
    prometheus_family(p, METRIC_helenus_memtable_bytes);
    prometheus_put(p, (double)x->memtable_bytes, "state", "active", NULL);
    prometheus_put(p, (double)x->frozen_bytes, "state", "flushing", NULL);
    put_runs(p, &x->runs);
    put_one(p, METRIC_helenus_commitlog_bytes, (double)s->threads[s->loops_count + 1].log_bytes);
    prometheus_family(p, METRIC_helenus_room_bytes);
    prometheus_put(p, (double)x->room.free_bytes, "what", "free", NULL);
    prometheus_put(p, (double)x->room.needed_bytes, "what", "needed", NULL);
    prometheus_put(p, (double)x->room.unused_bytes, "what", "unused", NULL);
    prometheus_put(p, (double)x->room.kept_bytes, "what", "kept", NULL);
}

static void put_vectors(struct prometheus *p, const struct snapshot *s)
{
    static const char *const names[] = {"keyspace", "table", "index"};
    const struct vector_figures *x = s->vectors;
    prometheus_family(p, METRIC_helenus_vector_index_disk_bytes);
    for (size_t i = 0; i < s->vectors_count; i++)
        prometheus_put_bytes(p, (double)x[i].disk_bytes, names,
                             (struct bytes[]){x[i].keyspace, x[i].table, x[i].name}, 3);
    prometheus_family(p, METRIC_helenus_vector_index_recall);
    for (size_t i = 0; i < s->vectors_count; i++)
        prometheus_put_bytes(p, x[i].measured_recall, names,
                             (struct bytes[]){x[i].keyspace, x[i].table, x[i].name}, 3);
}

static void put_tables(struct prometheus *p, const struct snapshot *s)
{
    static const struct {
        enum table_figure figure;
        bool has_family;
        enum metric family;
    } rows[] = {
#define FIGURE(name, part, combine, value, key, ...) {.figure = FIGURE_##name, __VA_ARGS__},
#define FAMILY(name, type, help)                     .has_family = true, .family = METRIC_##name
#include "server/coord/table_figures.def"
#undef FAMILY
    };
    static const char *const names[] = {"keyspace", "table"};
    for (size_t k = 0; k < sizeof rows / sizeof *rows; k++) {
        if (!rows[k].has_family)
            continue;
        prometheus_family(p, rows[k].family);
        for (uint32_t i = 0; i < s->tables_count; i++) {
            const struct snapshot_table *t = &s->tables[i];
            prometheus_put_bytes(p, (double)t->numbers[rows[k].figure], names,
                                 (struct bytes[]){t->keyspace, t->name}, 2);
        }
    }
    prometheus_family(p, METRIC_helenus_paxos_state_bytes);
    for (uint32_t i = 0; i < s->tables_count; i++)
        if (bytes_equal_str(s->tables[i].name, ROUNDS_TABLE))
            prometheus_put_bytes(p, (double)s->tables[i].numbers[FIGURE_disk_bytes], names,
                                 &s->tables[i].keyspace, 1);
}

static void put_schedule(struct prometheus *p, const struct schedule_stats *x)
{
    put_one(p, METRIC_helenus_autorepair_enabled, x->enabled && !x->paused);
    prometheus_family(p, METRIC_helenus_autorepair_ranges);
    prometheus_put(p, (double)x->due, "state", "due", NULL);
    prometheus_put(p, (double)x->overdue, "state", "overdue", NULL);
    prometheus_put(p, (double)x->running, "state", "running", NULL);
    prometheus_put(p, (double)x->backing_off, "state", "backing_off", NULL);
    prometheus_put(p, (double)x->replica_down, "state", "replica_down", NULL);
    prometheus_put(p, (double)x->disabled, "state", "disabled", NULL);
}

/* Returns a time from a table's ages. If it is null, returns since when the table is repaired. */
static double time_or_birth(const json_t *ages, const char *key)
{
    const json_t *time = json_object_get(ages, key);
    return (double)json_integer_value(json_is_integer(time) ? time
                                                            : json_object_get(ages, "born_s"));
}

static void put_repair(struct prometheus *p, struct wall_us now, const json_t *ages)
{
    static const char *const names[] = {"keyspace", "table", "range"};
    double now_s = (double)now.us / 1e6;
    size_t i, k;
    json_t *t, *range;
    prometheus_family(p, METRIC_helenus_repair_last_success_timestamp_seconds);
    json_array_foreach((json_t *)ages, i, t)
    {
        struct bytes labels[3] = {bytes_str(json_string_value(json_object_get(t, "keyspace"))),
                                  bytes_str(json_string_value(json_object_get(t, "table")))};
        json_array_foreach(json_object_get(t, "ranges"), k, range)
        {
            char text[64];
            int n = snprintf(text, sizeof text, "(%lld,%lld]",
                             (long long)json_integer_value(json_array_get(range, 0)),
                             (long long)json_integer_value(json_array_get(range, 1)));
            labels[2] = bytes_of(text, (size_t)n);
            prometheus_put_bytes(p, (double)json_integer_value(json_array_get(range, 2)), names,
                                 labels, 3);
        }
    }
    prometheus_family(p, METRIC_helenus_repair_longest_unrepaired_seconds);
    json_array_foreach((json_t *)ages, i, t)
    {
        prometheus_put(p, now_s - time_or_birth(t, "oldest_s"), "keyspace",
                       json_string_value(json_object_get(t, "keyspace")), "table",
                       json_string_value(json_object_get(t, "table")), NULL);
    }
    prometheus_family(p, METRIC_helenus_paxos_floor_age_seconds);
    json_array_foreach((json_t *)ages, i, t)
    {
        if (json_object_get(t, "floor_s"))
            prometheus_put(p, now_s - time_or_birth(t, "floor_s"), "keyspace",
                           json_string_value(json_object_get(t, "keyspace")), NULL);
    }
}

static void put_cluster(struct prometheus *p, struct admin *a)
{
    static const char *const names[] = {"address", "dc", "rack"};
    const struct view *v = control_view(a->control);
    uint32_t up = 0;
    bool agree = true;
    for (uint32_t i = 0; i < v->members_count; i++) {
        const struct member *m = &v->members[i];
        up += m->up;
        agree &= !m->up || i == v->self || uuid_equal(&m->schema_version, view_schema_version(v));
    }
    prometheus_family(p, METRIC_helenus_members);
    prometheus_put(p, up, "state", "up", NULL);
    prometheus_put(p, v->members_count - up, "state", "down", NULL);
    prometheus_family(p, METRIC_helenus_member_up);
    for (uint32_t i = 0; i < v->members_count; i++) {
        char text[ADDRESS_TEXT_MAX];
        address_format(v->members[i].internode, text);
        prometheus_put_bytes(
            p, v->members[i].up, names,
            (struct bytes[]){bytes_str(text), v->members[i].dc, v->members[i].rack}, 3);
    }
    prometheus_family(p, METRIC_helenus_member_behind_since_seconds);
    for (uint32_t i = 0; i < v->members_count; i++) {
        char text[ADDRESS_TEXT_MAX];
        address_format(v->members[i].internode, text);
        prometheus_put(p, (double)control_missed_since_s(a->control, &v->members[i]), "address",
                       text, NULL);
    }
    prometheus_family(p, METRIC_helenus_clock_behind_seconds);
    for (uint32_t i = 0; i < v->members_count; i++) {
        char text[ADDRESS_TEXT_MAX];
        int64_t us;
        address_format(v->members[i].internode, text);
        if (i != v->self && common_time_behind_us(control_time(a->control), a->now.mono,
                                                  v->members[i].internode, &us))
            prometheus_put(p, (double)us / 1e6, "address", text, NULL);
    }
    put_one(p, METRIC_helenus_clock_offset_seconds,
            (double)(control_time(a->control)->offset_us - control_time(a->control)->system_us) /
                1e6);
    put_one(p, METRIC_helenus_schema_epoch, (double)v->epoch);
    put_one(p, METRIC_helenus_schema_agreement, agree);
    put_one(p, METRIC_helenus_ready, control_takes_clients(a->control));
}

static void put_troubles(struct prometheus *p, const struct control *c)
{
    const struct view *v = control_view(c);
    prometheus_family(p, METRIC_helenus_node_state);
    for (uint32_t i = 0; i < v->members_count; i++) {
        char text[ADDRESS_TEXT_MAX];
        struct troubles t;
        address_format(v->members[i].internode, text);
        control_troubles_of(c, &v->members[i].host_id, &t);
        for (enum trouble k = 0; k < TROUBLES_COUNT; k++)
            prometheus_put(p, troubles_have(&t, k), "address", text, "state", trouble_name(k),
                           NULL);
    }
    prometheus_family(p, METRIC_helenus_pulse_seconds);
    for (uint32_t i = 0; i < control_pulses(c)->count; i++) {
        char text[16];
        uint32_t loops =
            control_pulses(c)->loops_count; /* control, which follows them, gets no pulse */
        prometheus_put(p, (double)pulses_wait_us(control_pulses(c), i) / 1e6, "thread",
                       snapshot_thread(loops, control_pulses(c)->jobs, i + (i >= loops), text),
                       NULL);
    }
}

static void put_health(struct prometheus *p, const struct admin *a, const struct snapshot *s)
{
    static const char *const names[HEALTH_ITEMS] = {
#define X(name, summary) [ITEM_##name] = #name,
#include "server/admin/health/health.def"
#undef X
    };
    enum health items[HEALTH_ITEMS] = {HEALTH_OK};
    json_decref(health_judge(a, s, NULL, items));
    prometheus_family(p, METRIC_helenus_health);
    for (int i = 0; i < HEALTH_ITEMS; i++)
        prometheus_put(p, items[i], "item", names[i], NULL);
}

static void put_backup(struct prometheus *p, struct admin_request *r)
{
    static const enum metric metrics[] = {METRIC_helenus_backup_restorable_age_seconds,
                                          METRIC_helenus_backup_base_age_seconds,
                                          METRIC_helenus_backup_base_interval_seconds};
    int64_t now_ms = r->admin->now.wall.us / 1000, values_ms[3] = {0};
    struct continuous_health h;
    bool is_on = continuous_health(r->admin, &r->arena, &h);
    if (is_on) {
        values_ms[0] = now_ms - (h.base_ms ? h.restorable_ms : h.setting->since_ms);
        values_ms[1] = now_ms - (h.base_ms ? h.base_ms : h.setting->since_ms);
        values_ms[2] = h.setting->base_interval_s * 1000;
    }
    for (size_t i = 0; i < sizeof metrics / sizeof *metrics; i++) {
        prometheus_family(p, metrics[i]);
        if (is_on)
            prometheus_put(p, (double)values_ms[i] / 1e3, NULL);
    }
}

static void put_process(struct prometheus *p, struct admin *a, const struct admin_process *x)
{
    static const char *const names[] = {"version", "release_version", "cluster", "dc", "rack"};
    const struct node *n = a->node;
    prometheus_family(p, METRIC_helenus_info);
    prometheus_put_bytes(p, 1, names,
                         (struct bytes[]){n->product_version, n->release_version, n->cluster_name,
                                          n->data_center, n->rack},
                         5);
    put_one(p, METRIC_process_cpu_seconds_total, x->cpu_s);
    put_one(p, METRIC_process_resident_memory_bytes, (double)x->rss_bytes);
    put_one(p, METRIC_process_virtual_memory_bytes, (double)x->virtual_bytes);
    put_one(p, METRIC_process_open_fds, (double)x->fds);
    put_one(p, METRIC_process_max_fds, (double)x->fds_max);
    put_one(p, METRIC_process_start_time_seconds, x->started_s);
    put_one(p, METRIC_helenus_disk_bytes, (double)x->disk_bytes);
    put_one(p, METRIC_helenus_disk_free_bytes, (double)x->disk_free_bytes);
}

static void put_counted(struct prometheus *p, struct admin_request *r, const struct snapshot *s)
{
    put_latencies(p, &s->shards.coord);
    put_requests(p, r->admin, &s->shards.coord);
    put_api(p, s->shards.api);
    put_overload(p, s);
    put_figures(p, &s->shards);
    put_hints(p, r, s);
    put_threads(p, s);
    put_storage(p, s);
}

/* Writes the part that grows with the number of tables. It may run on any thread. */
static void put_tables_and_repair(void *arg)
{
    struct admin_request *r = arg;
    const struct snapshot *s = r->state;
    struct prometheus p = {.out = &r->body};
    put_tables(&p, s);
    put_vectors(&p, s);
    put_schedule(&p, &s->shards.schedule);
    put_repair(&p, s->taken, s->ages);
}

static void metrics_written(struct admin_request *r)
{
    const char *names = admin_text(r, "names");
    if (names)
        return cassandra_metrics_answer(r, r->state, cassandra_metrics_namings(names));
    admin_answer_text(r, 200, PROMETHEUS_CONTENT_TYPE);
}

static void metrics_answer(struct admin_request *r)
{
    const struct snapshot *s = r->state;
    struct prometheus p = {.out = &r->body};
    put_process(&p, r->admin, &s->process);
    put_cluster(&p, r->admin);
    put_troubles(&p, r->admin->control);
    put_health(&p, r->admin, s);
    put_backup(&p, r);
    if (s->threads_count == 0)
        return admin_answer_text(r, 200, PROMETHEUS_CONTENT_TYPE);
    put_counted(&p, r, s);
    const struct admin_driver *d = r->admin->options.driver;
    if (s->tables_count > TABLES_FEW && d && d->aside)
        return admin_do_aside(r, put_tables_and_repair, r, metrics_written);
    put_tables_and_repair(r);
    metrics_written(r);
}

/* ?names= adds a naming of cassandra_metrics.h. Text, not JSON. */
void route_metrics(struct admin_request *r)
{
    const char *names = admin_text(r, "names");
    if (names && !cassandra_metrics_namings(names)) {
        admin_refuse(r, 400, "names: jmx, instaclustr, criteo or cassandra is expected, not \"%s\"",
                     names);
        return;
    }
    snapshot_take_if_able(r, SNAPSHOT_TABLES | SNAPSHOT_HEALTH, metrics_answer);
}
