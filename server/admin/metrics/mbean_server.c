/* See mbean_server.h. A request goes through these steps:
 *
 *   take_turn ─▶ take_node ─▶ take_largest ─▶ take_tables… ─▶ take_sample… ─▶ write_answer
 *       └───────────────────────── the figures are recent ────────────────────────▲ */
#include "server/admin/metrics/mbean_server.h"

#include "cql/base/map.h"
#include "server/admin/route_tools.h"
#include "server/parts/top_partitions.h"

#include <math.h>
#include <stdlib.h>

enum {
    TABLES_AT_ONCE = 32,
    SAMPLES_MAX = 4, /* in one collection */
    SAMPLE_KEPT_US = 600 * 1000 * 1000,
    WAIT_S = 30,
    /* Figures are recent for a second, and for longer if many tables make them expensive. */
    RECENT_US = 1000 * 1000,
    RECENT_US_PER_TABLE = 5000,
};

/* The state of one request, in its arena. */
struct visit {
    struct mbean_reader reader;
    struct admin_request *request;
    struct mono_us waits_until;
    uint32_t status;
    const struct snapshot *snapshot;
    const json_t *ages;
    const struct snapshot_table **tables; /* by keyspace */
    size_t tables_count, tables_done;
    json_t *largest; /* {"keyspace.table": bytes of its largest partition} */
    struct table_figures *keyspace_sum, *node_sum;
    struct mbean_owner *sampled;
    struct uuid sampled_id;
    uint32_t samples_count;
};

struct mbean_server {
    struct visit *visit; /* whose turn it is, or NULL */
    struct map by_key;   /* all owners */
    struct buf listed;   /* pointers to those that the latest collection has updated */
    /* When that collection began, and when the last complete one did. */
    struct mono_us began, collected;
    /* When it had its snapshot. Counts from before then would make the MBeans go backwards. */
    struct mono_us counted;
    struct mono_us recent_until;
};

static void update(struct admin_request *r, struct mbean_key key, struct mbean_source source)
{
    struct mbean_server *s = r->admin->mbeans;
    struct bytes id = arena_printf(&r->arena, "%d.%s.%s", (int)key.owner, key.keyspace, key.scope);
    struct mbean_owner *o = map_get(&s->by_key, id);
    if (o == NULL) {
        o = mbean_owner_new(key, s->collected);
        map_put(&s->by_key, arena_dup(&o->arena, id), o);
    }
    source.snapshot = s->visit->snapshot;
    mbean_owner_update(o, &source, r->admin->now.mono);
    if (key.owner == OF_TABLE && source.tables->numbers[FIGURE_disk_bytes] && o->sample_due.us == 0)
        o->sample_due = s->began;
    buf_put(&s->listed, &o, sizeof(struct mbean_owner *));
}

/* Frees the owners that were last updated before that time. */
static void forget(struct mbean_server *s, struct mono_us before)
{
    struct map_slot *slot;
    for (size_t i = 0; (slot = map_next(&s->by_key, &i));)
        if (((struct mbean_owner *)slot->value)->updated.us < before.us)
            mbean_owner_free(map_del(&s->by_key, slot->key));
}

static void write_answer(void *arg)
{
    struct mbean_server *s = arg;
    struct visit *v = s->visit;
    struct mbeans all = {(void *)s->listed.p, s->listed.n / sizeof(struct mbean_owner *)};
    v->status = v->reader.write(v->reader.ctx, &all, &v->request->body);
}

static void answer(struct admin_request *r)
{
    const struct visit *v = r->admin->mbeans->visit;
    admin_answer_text(r, v->status, v->reader.content_type);
}

/* --- Tables ----------------------------------------------------------------------------------- */

static const char *full_name(struct admin_request *r, struct mbean_key table)
{
    return (const char *)arena_printf(&r->arena, "%s.%s", table.keyspace, table.scope).p;
}

/* Updates the next table, and its keyspace if it is the last table of that. */
static void update_table(struct admin_request *r, struct visit *v, const struct table_figures *sum)
{
    const struct snapshot_table *t = v->tables[v->tables_done++];
    struct mbean_key key = {OF_TABLE, "", arena_cstr(&r->arena, t->keyspace),
                            arena_cstr(&r->arena, t->name)};
    const json_t *largest = json_object_get(v->largest, full_name(r, key));
    double repaired = repaired_share(v->ages, t->keyspace, t->name, wall_s(r->admin->now.wall));
    update(r, key,
           (struct mbean_source){.tables = sum,
                                 .repaired_share = repaired,
                                 .partition_bytes_max =
                                     largest ? json_number_value(largest) : (double)NAN});
    table_figures_add(v->keyspace_sum, sum);
    if (v->tables_done < v->tables_count &&
        bytes_equal(v->tables[v->tables_done]->keyspace, t->keyspace))
        return;
    update(r, (struct mbean_key){OF_KEYSPACE, "", key.keyspace, ""},
           (struct mbean_source){.tables = v->keyspace_sum});
    table_figures_add(v->node_sum, v->keyspace_sum);
    memset(v->keyspace_sum, 0, sizeof *v->keyspace_sum);
}

static void take_sample(struct admin_request *r);

static void ask_for_sample(struct admin_request *r)
{
    struct mbean_server *s = r->admin->mbeans;
    struct visit *v = s->visit;
    struct mono_us earliest = r->admin->now.mono;
    const struct map_slot *slot;
    v->sampled = NULL;
    for (size_t i = 0; (slot = map_next(&s->by_key, &i));) {
        struct mbean_owner *o = slot->value;
        if (o->sample_due.us && o->sample_due.us <= earliest.us) {
            earliest = o->sample_due;
            v->sampled = o;
        }
    }
    if (v->sampled == NULL || v->samples_count++ == SAMPLES_MAX)
        return admin_do_aside(r, write_answer, s, answer);
    v->sampled->sample_due.us = r->admin->now.mono.us + SAMPLE_KEPT_US;
    const struct table *t =
        admin_find_table(control_view(r->admin->control)->schema, full_name(r, v->sampled->key));
    v->sampled_id = t ? t->id : (struct uuid){0};
    snapshot_ask_figures(r, bytes_of(&v->sampled_id, sizeof v->sampled_id), FIGURES_SAMPLE,
                         take_sample);
}

static void take_sample(struct admin_request *r)
{
    const struct visit *v = r->admin->mbeans->visit;
    struct table_figures sum;
    for (uint32_t k = 0; k < r->answers_count; k++)
        if (r->answers[k].head.err != OK) /* a bad disk must not hide the other figures */
            return ask_for_sample(r);
    table_figures_sum(&r->asked, 0, &r->arena, &sum);
    mbean_owner_update(v->sampled, &(struct mbean_source){.snapshot = v->snapshot, .sample = &sum},
                       v->sampled->updated);
    ask_for_sample(r);
}

static void take_tables(struct admin_request *r);

static void ask_for_tables(struct admin_request *r)
{
    struct mbean_server *s = r->admin->mbeans;
    struct visit *v = s->visit;
    if (v->tables_done == v->tables_count) {
        update(r, (struct mbean_key){OF_ALL_TABLES, "", "", ""},
               (struct mbean_source){.tables = v->node_sum});
        forget(s, s->began);
        s->collected = s->began;
        s->recent_until.us =
            r->admin->now.mono.us + RECENT_US + RECENT_US_PER_TABLE * (int64_t)v->tables_count;
        return ask_for_sample(r);
    }
    struct buf ids = buf_in(&r->arena);
    for (size_t i = v->tables_done; i < v->tables_count && i < v->tables_done + TABLES_AT_ONCE; i++)
        buf_put(&ids, &v->tables[i]->id, sizeof(struct uuid));
    snapshot_ask_figures(r, buf_bytes(&ids),
                         FIGURES_SPREADS | FIGURES_MEMTABLES | FIGURES_LATENCIES, take_tables);
}

static void take_tables(struct admin_request *r)
{
    struct visit *v = r->admin->mbeans->visit;
    if (admin_refuse_failed(r))
        return;
    for (size_t i = 0; i < TABLES_AT_ONCE && v->tables_done < v->tables_count; i++) {
        struct table_figures sum;
        table_figures_sum(&r->asked, i, &r->arena, &sum);
        table_numbers_add(sum.numbers, v->tables[v->tables_done]->numbers);
        update_table(r, v, &sum);
    }
    ask_for_tables(r);
}

static bool is_word(const char *name)
{
    return !name[strspn(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_")];
}

/* CQL allows only words as names. They are checked again because no writer escapes them. */
static void list_tables(struct admin_request *r, struct visit *v)
{
    const struct snapshot *s = v->snapshot;
    v->tables = arena_array(&r->arena, const struct snapshot_table *, s->tables_count);
    v->keyspace_sum = arena_new(&r->arena, struct table_figures);
    v->node_sum = arena_new(&r->arena, struct table_figures);
    for (const struct snapshot_table *t = s->tables; t < s->tables + s->tables_count; t++)
        if (is_word(arena_cstr(&r->arena, t->keyspace)) && is_word(arena_cstr(&r->arena, t->name)))
            v->tables[v->tables_count++] = t;
}

static void take_largest(struct admin_request *r)
{
    struct visit *v = r->admin->mbeans->visit;
    const char *name;
    json_t *lists;
    if (admin_refuse_failed(r))
        return;
    v->largest = json_object();
    for (uint32_t k = 0; k < r->answers_count; k++)
        json_object_foreach(r->answers[k].result, name, lists)
        {
            const json_t *list = json_object_get(lists, top_names[TOP_BY_SIZE]);
            for (size_t i = 0; i < json_array_size(list); i++) {
                json_t *bytes = json_object_get(json_array_get(list, i), "value");
                if (json_number_value(bytes) > json_number_value(json_object_get(v->largest, name)))
                    json_object_set(v->largest, name, bytes);
            }
        }
    list_tables(r, v);
    ask_for_tables(r);
}

/* --- The node --------------------------------------------------------------------------------- */

/* Cassandra counts batches and counter updates as writes, and serial reads also as reads. */
static void update_requests(struct admin_request *r, const struct coord_metrics *m)
{
#define KIND(name) (1u << LATENCY_##name)
    static const struct {
        const char *scope;
        unsigned kinds;
    } requests[] = {
        {"Read", KIND(READ) | KIND(CAS_READ)},
        {"RangeSlice", KIND(RANGE)},
        {"Write", KIND(WRITE) | KIND(BATCH) | KIND(COUNTER)},
        {"CASRead", KIND(CAS_READ)},
        {"CASWrite", KIND(CAS_WRITE)},
    };
    for (size_t i = 0; i < sizeof requests / sizeof *requests; i++) {
        struct histogram latency = {0};
        struct mbean_source source = {.latency = &latency};
        for (int k = 0; k < COORDINATED; k++) {
            if (!(requests[i].kinds >> k & 1))
                continue;
            histogram_add(&latency, &m->latency[k]);
            for (int cl = 0; cl < METRIC_LEVELS; cl++)
                for (int f = 0; f < FAILURE_CLASSES; f++)
                    source.failures[f] += m->failures[k][cl][f];
        }
        update(r, (struct mbean_key){OF_REQUEST, "", "", requests[i].scope}, source);
    }
}

static void update_pools(struct admin_request *r, const struct snapshot *s)
{
    const struct shard_metrics *x = &s->shards;
    const struct run_stats *runs = &x->store.runs;
    struct snapshot_pool pools[SNAPSHOT_POOLS + 2] = {
        {"internal", "CompactionExecutor", .active = (double)NAN, .pending = runs->pending,
         .completed = runs->compactions + runs->sweeps},
        {"internal", "AntiEntropyStage", .active = x->repair.sessions_active,
         .pending = x->schedule.overdue,
         .completed = x->repair.sessions - x->repair.sessions_active},
    };
    snapshot_pools(s, pools + 2);
    for (size_t i = 0; i < sizeof pools / sizeof *pools; i++)
        update(r, (struct mbean_key){OF_POOL, pools[i].path, "", pools[i].name},
               (struct mbean_source){.pool = &pools[i]});
}

static void take_node(struct admin_request *r, const struct snapshot *s)
{
    struct visit *v = r->admin->mbeans->visit;
    struct mbean_source node = {.view = control_view(r->admin->control)};
    if (s->threads_count == 0)
        return admin_refuse(r, 503, "a thread of this node is stuck; see nodetool health");
    r->admin->mbeans->counted = r->admin->now.mono;
    v->snapshot = s;
    v->ages = v->reader.snapshot ? v->reader.snapshot->ages : s->ages;
    const char *name;
    uint64_t dropped;
    for (size_t i = 0; (name = snapshot_dropped(s, i, &dropped)); i++) {
        update(r, (struct mbean_key){OF_MESSAGE, "", "", name},
               (struct mbean_source){.dropped = dropped});
        node.dropped += dropped;
    }
    update(r, (struct mbean_key){OF_NODE, "", "", ""}, node);
    update_requests(r, &s->shards.coord);
    update_pools(r, s);
    admin_ask_shards(r, ADMIN_TOP_PARTITIONS, NULL, take_largest);
}

static void take_own_snapshot(struct admin_request *r)
{
    take_node(r, r->state);
}

/* --- Taking turns ----------------------------------------------------------------------------- */

static void take_turn(struct admin_request *r);

static void end_turn(struct admin_request *r)
{
    json_decref(r->admin->mbeans->visit->largest);
    r->admin->mbeans->visit = NULL;
    list_for_each(it, &r->admin->requests)
    {
        struct admin_request *other = container_of(it, struct admin_request, item);
        if (other->then == take_turn)
            admin_wake(other);
    }
}

static void take_turn(struct admin_request *r)
{
    struct mbean_server *s = r->admin->mbeans;
    struct visit *v = r->state;
    struct mono_us now = r->admin->now.mono;
    if (s->visit && now.us >= v->waits_until.us)
        return admin_refuse(r, 503, "other requests have occupied the MBeans for %d seconds",
                            WAIT_S);
    if (s->visit)
        return admin_sleep(r, v->waits_until, take_turn);
    s->visit = v;
    r->clean_up = end_turn;
    if (v->reader.accepts_recent && now.us < s->recent_until.us)
        return admin_do_aside(r, write_answer, s, answer);
    s->began = now;
    s->recent_until.us = 0; /* the list stays incomplete if the client hangs up */
    s->listed.n = 0;
    const struct snapshot *given = v->reader.snapshot;
    if (given && given->began.us > s->counted.us)
        return take_node(r, given);
    snapshot_take_if_able(r, SNAPSHOT_TABLES | (given ? 0 : SNAPSHOT_REPAIR), take_own_snapshot);
}

void mbean_server_answer(struct admin_request *r, struct mbean_reader reader)
{
    struct admin *a = r->admin;
    if (a->options.driver == NULL || a->options.driver->aside == NULL)
        return admin_refuse(r, 501, "this node serves no MBeans");
    if (a->mbeans == NULL) {
        a->mbeans = xcalloc(1, sizeof *a->mbeans);
        a->mbeans->collected = a->started;
    }
    struct visit *v = r->state = arena_new(&r->arena, struct visit);
    v->reader = reader;
    v->request = r;
    v->waits_until.us = a->now.mono.us + WAIT_S * 1000000LL;
    take_turn(r);
}

void mbean_server_free(struct mbean_server *s)
{
    if (s == NULL)
        return;
    forget(s, MONO_NEVER);
    map_free(&s->by_key);
    buf_free(&s->listed);
    free(s);
}
