/* See snapshot.h. */
#include "server/admin/metrics/snapshot.h"

#include "cql/base/order.h"
#include "cql/schema/index.h"
#include "cql/schema/rounds.h"
#include "server/dynamodb/metrics.h"

#include <stdio.h>
#include <stdlib.h>

/* Shards are asked about a few tables at a time, so that no thread has a long turn. */
enum { HINTS_MAX = MEMBERS_MAX, TABLES_AT_ONCE = 32 };

struct taking {
    struct snapshot snapshot; /* first: what r->state is for others */
    unsigned what;
    admin_route *then;
    /* The ids of the tables that the present step has yet to ask about, and of all. */
    struct bytes ids_left, ids;
};

static void go_on(struct admin_request *r);

static void take_counters(struct admin_request *r)
{
    struct snapshot *s = r->state;
    if (admin_refuse_failed(r))
        return;
    for (uint32_t i = 0; i < r->answers_count; i++) {
        struct bytes data = r->answers[i].data;
        struct thread_metrics *x = &s->threads[i];
        ensure(data.n == sizeof *x);
        memcpy(x, data.p, data.n);
        if (x->shards) {
            shard_metrics_add(&s->shards, x->shards);
            api_metrics_add(&s->shards.api, x->shards->api, &r->arena);
        }
        x->shards = NULL; /* it goes with the answer */
    }
    go_on(r);
}

static struct bytes next_ids(const struct taking *t)
{
    return bytes_of(t->ids_left.p, min_u64(t->ids_left.n, TABLES_AT_ONCE * sizeof(struct uuid)));
}

/* Goes on with the next tables, or after the last one with the next step. */
static void pass_ids(struct admin_request *r, unsigned step)
{
    struct taking *t = r->state;
    t->ids_left = bytes_skip(t->ids_left, next_ids(t).n);
    if (t->ids_left.n == 0) {
        t->what &= ~step;
        t->ids_left = t->ids;
    }
    go_on(r);
}

void snapshot_ask_figures(struct admin_request *r, struct bytes ids, unsigned parts,
                          admin_route *then)
{
    admin_ask_shards(r, ADMIN_TABLE_FIGURES, NULL, then);
    admin_lend(r, ids);
    for (uint32_t i = 0; i < r->answers_count; i++)
        r->answers[i].number = parts;
}

static void take_tables(struct admin_request *r)
{
    struct snapshot *s = r->state;
    const struct schema *schema = control_view(r->admin->control)->schema;
    struct bytes asked = next_ids(r->state);
    const struct uuid *ids = (const void *)asked.p;
    if (admin_refuse_failed(r))
        return;
    for (size_t i = 0; i < asked.n / sizeof *ids; i++) {
        const struct table *t = schema_table_by_id(schema, &ids[i]);
        if (t == NULL || table_is_made(t))
            continue;
        struct snapshot_table *sum = &s->tables[s->tables_count++];
        sum->id = t->id;
        sum->keyspace = arena_dup(&r->arena, t->keyspace);
        sum->name = arena_dup(&r->arena, t->name);
        struct table_figures figures;
        table_figures_sum(&r->asked, i, &r->arena, &figures);
        memcpy(sum->numbers, figures.numbers, sizeof sum->numbers);
    }
    pass_ids(r, SNAPSHOT_TABLES);
}

static struct bytes address_of_host(struct admin *a, struct bytes host_id, struct arena *arena)
{
    const struct view *v = control_view(a->control);
    for (uint32_t i = 0; i < v->members_count; i++) {
        json_t *id = json_of_uuid(&v->members[i].host_id);
        bool same = bytes_equal_str(host_id, json_string_value(id));
        json_decref(id);
        if (same) {
            char text[ADDRESS_TEXT_MAX];
            address_format(v->members[i].internode, text);
            return arena_dup(arena, bytes_str(text));
        }
    }
    return bytes_str("");
}

static struct snapshot_hints *hints_of(struct admin_request *r, struct snapshot *s, const char *id)
{
    for (uint32_t i = 0; i < s->hints_count; i++)
        if (bytes_equal_str(s->hints[i].host_id, id))
            return &s->hints[i];
    if (s->hints_count == HINTS_MAX)
        return NULL;
    if ((s->hints_count & (s->hints_count - 1)) == 0) { /* room is doubled */
        struct snapshot_hints *more =
            arena_array(&r->arena, struct snapshot_hints, 2 * s->hints_count + 1);
        if (s->hints_count)
            memcpy(more, s->hints, s->hints_count * sizeof *more);
        s->hints = more;
    }
    struct snapshot_hints *h = &s->hints[s->hints_count++];
    *h = (struct snapshot_hints){.host_id = arena_dup(&r->arena, bytes_str(id)),
                                 .address = address_of_host(r->admin, bytes_str(id), &r->arena),
                                 .oldest = {INT64_MAX}};
    return h;
}

static void take_hints(struct admin_request *r)
{
    struct snapshot *s = r->state;
    if (admin_refuse_failed(r))
        return;
    for (uint32_t i = 0; i < r->answers_count; i++) {
        size_t k;
        json_t *one;
        json_array_foreach(r->answers[i].result, k, one)
        {
            const char *id = json_string_value(json_object_get(one, "host_id"));
            struct snapshot_hints *h = id ? hints_of(r, s, id) : NULL;
            if (h == NULL)
                continue;
            int64_t oldest = json_integer_value(json_object_get(one, "oldest_us"));
            h->count += (uint64_t)json_integer_value(json_object_get(one, "count"));
            if (oldest < h->oldest.us)
                h->oldest.us = oldest;
        }
    }
    go_on(r);
}

static void take_ages(struct admin_request *r)
{
    struct snapshot *s = r->state;
    if (admin_refuse_failed(r))
        return;
    json_array_extend(s->ages, r->answers[0].result);
    pass_ids(r, SNAPSHOT_REPAIR);
}

static void take_vectors(struct admin_request *r)
{
    struct snapshot *s = r->state;
    if (admin_refuse_failed(r))
        return;
    struct bytes data = r->answers[0].data;
    s->vectors_count = data.n / sizeof *s->vectors;
    s->vectors = arena_array(&r->arena, struct vector_figures, s->vectors_count);
    for (size_t i = 0; i < s->vectors_count; i++) {
        struct vector_figures *x = memcpy(&s->vectors[i], data.p + i * sizeof *x, sizeof *x);
        x->keyspace = arena_dup(&r->arena, x->keyspace);
        x->table = arena_dup(&r->arena, x->table);
        x->name = arena_dup(&r->arena, x->name);
    }
    go_on(r);
}

static bool has_vector_index(const struct schema *schema)
{
    const struct table *t;
    for (size_t i = 0;
         schema->marks & SCHEMA_HAS_INDEXES && (t = schema_next_table(schema, NULL, &i));)
        for (const struct index *x = t->indexes; x < t->indexes + t->indexes_count; x++)
            if (index_is_of_vectors(t, x))
                return true;
    return false;
}

static void go_on(struct admin_request *r)
{
    struct taking *t = r->state;
    if (t->what & SNAPSHOT_TABLES) {
        snapshot_ask_figures(r, next_ids(t), FIGURES_COUNTS, take_tables);
    } else if (t->what & SNAPSHOT_REPAIR) {
        admin_ask_shard(r, 0, ADMIN_REPAIR_AGES,
                        json_pack("{s:b}", "graceless", (t->what & SNAPSHOT_GRACELESS) != 0),
                        take_ages);
        admin_lend(r, next_ids(t));
    } else if (t->what & SNAPSHOT_HINTS) {
        t->what &= ~(unsigned)SNAPSHOT_HINTS;
        admin_ask_shards(r, ADMIN_PENDING_HINTS, NULL, take_hints);
    } else if (t->what & SNAPSHOT_VECTORS &&
               has_vector_index(control_view(r->admin->control)->schema)) {
        t->what &= ~(unsigned)SNAPSHOT_VECTORS;
        admin_ask_shard(r, 0, ADMIN_VECTORS, NULL, take_vectors);
    } else {
        t->snapshot.taken = r->admin->now.wall;
        t->then(r);
    }
}

static struct bytes ids_of_tables(const struct schema *schema, struct arena *a)
{
    struct buf ids = buf_in(a);
    const struct table *t;
    for (size_t i = 0; (t = schema_next_table(schema, NULL, &i));)
        if (!table_is_local(t) && !table_is_reserved(t))
            buf_put(&ids, &t->id, sizeof t->id);
    return buf_bytes(&ids);
}

static struct taking *begin(struct admin_request *r, unsigned what, admin_route *then)
{
    struct taking *t = r->state = arena_new(&r->arena, struct taking);
    struct snapshot *s = &t->snapshot;
    t->what = what;
    t->then = then;
    s->began = r->admin->now.mono;
    if (what & (SNAPSHOT_TABLES | SNAPSHOT_REPAIR))
        t->ids_left = t->ids = ids_of_tables(control_view(r->admin->control)->schema, &r->arena);
    if (what & SNAPSHOT_TABLES)
        s->tables = arena_array(&r->arena, struct snapshot_table, t->ids.n / sizeof(struct uuid));
    if (what & SNAPSHOT_REPAIR) {
        ensure(r->kept == NULL);
        r->kept = s->ages = json_array();
    }
    return t;
}

void snapshot_take_only(struct admin_request *r, unsigned what, admin_route *then)
{
    begin(r, what, then);
    go_on(r);
}

void snapshot_take(struct admin_request *r, unsigned what, admin_route *then)
{
    const struct admin_options *o = &r->admin->options;
    struct taking *t = begin(r, what, then);
    t->snapshot.jobs = r->admin->node->job_threads;
    uint32_t threads = o->lanes + 1u + job_threads_count(t->snapshot.jobs);
    uint16_t *endpoints = arena_array(&r->arena, uint16_t, threads);
    t->snapshot.threads_count = what & SNAPSHOT_NO_WRITERS ? o->lanes : threads;
    t->snapshot.loops_count = o->lanes - 1u;
    t->snapshot.threads = arena_array(&r->arena, struct thread_metrics, threads);
    if (o->process)
        o->process(o->ctx, &t->snapshot.process);
    for (uint16_t i = 0; i < o->lanes; i++)
        endpoints[i] = (uint16_t)(ENDPOINT_LANE + i);
    endpoints[o->lanes] = ENDPOINT_LOG;
    for (uint32_t i = o->lanes + 1u; i < threads; i++)
        endpoints[i] = (uint16_t)(ENDPOINT_JOBS + i - o->lanes - 1);
    admin_ask(r, endpoints, t->snapshot.threads_count, ADMIN_METRICS, NULL, take_counters);
}

void snapshot_take_if_able(struct admin_request *r, unsigned what, admin_route *then)
{
    const struct admin_options *o = &r->admin->options;
    struct troubles own;
    control_troubles_of(r->admin->control, &r->admin->node->host_id, &own);
    if (!troubles_have(&own, TROUBLE_STUCK)) {
        snapshot_take(r, what, then);
        return;
    }
    struct snapshot *s = r->state = arena_new(&r->arena, struct snapshot);
    if (o->process)
        o->process(o->ctx, &s->process);
    then(r);
}

const char *snapshot_thread(uint32_t loops_count, struct job_threads jobs, uint32_t i,
                            char text[THREAD_NAME_BYTES])
{
    enum { OTHERS = 2 };
    static const char *const others[OTHERS] = {"control", "log"};
    if (i >= loops_count + OTHERS)
        return job_thread_name(jobs, i - loops_count - OTHERS, text);
    if (i >= loops_count)
        return others[i - loops_count];
    snprintf(text, THREAD_NAME_BYTES, "loop%u", i);
    return text;
}

void snapshot_pools(const struct snapshot *s, struct snapshot_pool out[SNAPSHOT_POOLS])
{
    const struct shard_metrics *x = &s->shards;
    const struct histogram *h = x->coord.latency;
    const struct snapshot_pool pools[SNAPSHOT_POOLS] = {
        {"transport", "Native-Transport-Requests", .active = (double)x->requests_in_flight,
         .pending = x->sessions_held, .completed = x->requests, .refused = x->overloaded},
        {"request", "ReadStage", .active = (double)x->scans_active, .pending = x->scans_held,
         .completed = h[LATENCY_REPLICA_READ].count + h[LATENCY_REPLICA_RANGE].count},
        {"request", "MutationStage", .active = (double)x->writes_waiting, .pending = x->writes_held,
         .completed = h[LATENCY_REPLICA_WRITE].count},
        {"request", "CounterMutationStage", .completed = h[LATENCY_REPLICA_COUNTER].count},
        {"internal", "MemtableFlushWriter", .active = (double)x->flushes_active,
         .completed = x->store.flushes, .blocked = x->writes_held},
        {"internal", "HintsDispatcher", .active = x->hints.targets,
         .completed = x->hints.hints_delivered},
    };
    memcpy(out, pools, sizeof pools);
}

const char *snapshot_dropped(const struct snapshot *s, size_t i, uint64_t *count_out)
{
    static const struct {
        const char *name;
        enum verb verb;
    } kinds[] = {
#define WIRE(name, number, body, to, shown) {shown, VERB_##name},
#include "server/message/verbs.def"
    };
    if (i >= sizeof kinds / sizeof *kinds)
        return NULL;
    *count_out = 0;
    for (uint32_t k = 0; k <= s->loops_count; k++)
        *count_out += s->threads[k].lane.dropped[kinds[i].verb];
    return kinds[i].name;
}
