/* The state of repair and of other long work, in a form that can be merged across nodes (relay.h).
 * Its size grows with keyspaces plus nodes, and not with tables or tokens. */
#include "server/admin/metrics/snapshot.h"
#include "server/admin/route_tools.h"

#include <math.h>

/* A part of the ring is an array of these. */
enum { PART_TABLE, PART_AGE_S, PART_GRACE_S, PART_IS_REPAIRED };

/* A part that was never repaired ranks just below those that nodetool health reports as late. One
 * without grace is never late. */
static double urgency(double age_s, double grace_s, bool is_repaired)
{
    return fmax(grace_s > 0 ? age_s / grace_s : 0, is_repaired ? 0 : 0.749);
}

static double urgency_of(const json_t *part)
{
    if (json_array_size(part) <= PART_IS_REPAIRED)
        return -1;
    return urgency(json_number_value(json_array_get(part, PART_AGE_S)),
                   json_number_value(json_array_get(part, PART_GRACE_S)),
                   json_is_true(json_array_get(part, PART_IS_REPAIRED)));
}

/* Returns the parts of a keyspace, of which there are then at least `count`. */
static json_t *parts_of(json_t *keyspace, size_t count)
{
    json_t *parts = json_member(keyspace, "parts", json_array);
    for (size_t i = json_array_size(parts); i < count; i++)
        json_array_append(parts, json_null());
    return parts;
}

/* Stores the entry, which may be NULL, unless the one under that name has a better time. */
static void offer(json_t *keyspace, const char *name, json_t *entry, bool wants_latest)
{
    const json_t *known = json_object_get(keyspace, name);
    bool is_later = json_number_value(json_object_get(entry, "at")) >
                    json_number_value(json_object_get(known, "at"));
    if (entry && (known == NULL || is_later == wants_latest))
        json_object_set(keyspace, name, entry);
}

/* A task is as far as its slowest shard. */
static void add_task(json_t *report, const char *name, double fraction, json_int_t shards)
{
    json_t *task = json_member(json_member(report, "tasks", json_object), name, json_object);
    const json_t *known = json_object_get(task, "fraction");
    if (known == NULL || fraction < json_number_value(known))
        json_object_set_new(task, "fraction", json_real(fraction));
    add_number(task, "shards", shards);
}

/* --- Several nodes ---------------------------------------------------------------------------- */

static void merge_keyspace(json_t *into, const json_t *from)
{
    json_t *theirs = json_object_get(from, "parts"), *part;
    json_t *parts = parts_of(into, json_array_size(theirs));
    size_t i;
    json_array_foreach(theirs, i, part)
    {
        if (urgency_of(part) > urgency_of(json_array_get(parts, i)))
            json_array_set(parts, i, part);
    }
    offer(into, "oldest", json_object_get(from, "oldest"), false);
    offer(into, "next", json_object_get(from, "next"), false);
    offer(into, "failed", json_object_get(from, "failed"), true);
    offer(into, "manual", json_object_get(from, "manual"), true);
    add_number(into, "forced", number_at(from, "forced"));
}

void maintenance_merge(json_t *sum, json_t *answer)
{
    json_t *keyspaces = json_member(sum, "keyspaces", json_object), *v;
    const char *name;
    json_object_foreach(json_object_get(answer, "keyspaces"), name, v)
        merge_keyspace(json_member(keyspaces, name, json_object), v);
    json_object_foreach(json_object_get(answer, "tasks"), name, v) add_task(
        sum, name, json_number_value(json_object_get(v, "fraction")), number_at(v, "shards"));
    json_array_extend(json_member(sum, "nodes", json_array), json_object_get(answer, "nodes"));
}

/* --- This node -------------------------------------------------------------------------------- */

static json_t *own_node(const struct admin_request *r)
{
    return json_array_get(json_object_get(kept(r), "nodes"), 0);
}

/* Returns NULL if this node has nothing to repair in it. */
static json_t *own_keyspace(const struct admin_request *r, const char *name)
{
    return json_object_get(json_object_get(kept(r), "keyspaces"), name);
}

static void take_tasks(struct admin_request *r)
{
    size_t i;
    json_t *task;
    if (admin_refuse_failed(r))
        return;
    for (uint32_t k = 0; k < r->answers_count; k++)
        json_array_foreach(r->answers[k].result, i, task)
        {
            const char *table = text_at(task, "table");
            double total = (double)number_at(task, "total");
            struct bytes name = arena_printf(&r->arena, "%s%s%s", text_at(task, "kind"),
                                             *table ? " of " : "", table);
            if (json_object_get(task, "of_runs") == NULL)
                add_task(kept(r), (const char *)name.p,
                         total > 0 ? (double)number_at(task, "completed") / total : -1, 1);
        }
    admin_answer(r, json_incref(kept(r)));
}

static void add_schedule(struct admin_request *r, json_t *status)
{
    static const char *const copied[] = {"enabled", "paused", "in_window", "running", "overdue"};
    json_t *id = json_object_get(own_node(r), "host_id"), *outlook;
    const char *name;
    for (size_t i = 0; i < sizeof copied / sizeof *copied; i++)
        json_object_set(own_node(r), copied[i], json_object_get(status, copied[i]));
    json_object_foreach(json_object_get(status, "outlook"), name, outlook)
    {
        json_object_set(json_object_get(outlook, "next"), "host_id", id);
        json_object_set(json_object_get(outlook, "failed"), "host_id", id);
        json_object_update(own_keyspace(r, name), outlook);
    }
}

static void add_manual(struct admin_request *r, const json_t *repair)
{
    json_t *entry = json_pack(
        "{s:O,s:O,s:f,s:O,s:O}", "id", json_object_get(repair, "id"), "host_id",
        json_object_get(own_node(r), "host_id"), "at", (double)number_at(repair, "ended_ms") / 1000,
        "state", json_object_get(repair, "state"), "error", json_object_get(repair, "error"));
    offer(own_keyspace(r, text_at(repair, "keyspace")), "manual", entry, true);
    json_decref(entry);
}

static void take_repairs(struct admin_request *r)
{
    json_t *running = json_member(own_node(r), "repairs", json_array), *repair;
    size_t i;
    if (admin_refuse_failed(r))
        return;
    json_array_foreach(json_object_get(r->answers[0].result, "repairs"), i, repair)
    {
        if (json_is_null(json_object_get(repair, "ended_ms")))
            json_array_append(running, repair);
        else if (json_is_false(json_object_get(repair, "automatic")) &&
                 json_is_false(json_object_get(repair, "preview")))
            add_manual(r, repair);
    }
    add_schedule(r, r->answers[1].result);
    admin_ask_shards(r, ADMIN_UPKEEP, NULL, take_tasks);
}

/* Both questions go to shard 0, so they share a round. */
static void ask_repairs(struct admin_request *r)
{
    static const uint16_t shards[] = {0, 0};
    admin_ask(r, shards, 2, ADMIN_REPAIR_LIST, json_pack("{s:b}", "outlook", true), take_repairs);
    r->answers[1].call = ADMIN_AUTO_STATUS;
}

static void add_table(json_t *keyspace, const json_t *ages, int64_t now_s)
{
    json_t *bins = json_object_get(ages, "bins"), *bin;
    json_t *parts = parts_of(keyspace, json_array_size(bins));
    json_int_t grace_s = number_at(ages, "gc_grace_s"), born_s = number_at(ages, "born_s");
    json_t *oldest = json_pack("{s:I}", "at", number_at(ages, "oldest_s"));
    offer(keyspace, "oldest", oldest, false);
    json_decref(oldest);
    size_t i;
    json_array_foreach(bins, i, bin)
    {
        bool is_repaired = json_is_integer(bin);
        json_int_t age_s = now_s - (is_repaired ? json_integer_value(bin) : born_s);
        if (!json_is_false(bin) && urgency((double)age_s, (double)grace_s, is_repaired) >
                                       urgency_of(json_array_get(parts, i)))
            json_array_set_new(parts, i,
                               json_pack("[O,I,I,b]", json_object_get(ages, "table"),
                                         age_s > 0 ? age_s : 0, grace_s, is_repaired));
    }
}

static json_t *round_trips(struct admin_request *r)
{
    const struct admin_options *o = &r->admin->options;
    const struct view *v = control_view(r->admin->control);
    json_t *all = json_object();
    for (uint32_t i = 0; o->driver && o->driver->round_trip_us && i < v->members_count; i++) {
        const struct member *m = &v->members[i];
        int64_t us = m->up && i != v->self ? o->driver->round_trip_us(o->ctx, m->number) : -1;
        if (us < 0)
            continue;
        json_t *dc = json_member(all, arena_cstr(&r->arena, m->dc), json_object);
        if (json_object_size(dc) == 0 || us < number_at(dc, "min_us"))
            json_object_set_new(dc, "min_us", json_integer(us));
        if (us >= number_at(dc, "max_us"))
            json_object_set_new(dc, "max_us", json_integer(us));
    }
    return all;
}

static json_t *hints_json(const struct snapshot *s)
{
    json_t *list = json_array();
    for (uint32_t i = 0; i < s->hints_count; i++)
        json_array_append_new(
            list, json_pack("{s:o,s:I,s:I}", "host_id", json_of(s->hints[i].host_id), "count",
                            (json_int_t)s->hints[i].count, "oldest_s",
                            (json_int_t)((s->taken.us - s->hints[i].oldest.us) / 1000000)));
    return list;
}

static void take_ages(struct admin_request *r)
{
    const struct snapshot *s = r->state;
    const struct node *n = r->admin->node;
    json_t *keyspaces = json_object(), *ages;
    size_t i;
    json_array_foreach(s->ages, i, ages) add_table(
        json_member(keyspaces, text_at(ages, "keyspace"), json_object), ages, wall_s(s->taken));
    keep(r,
         json_pack("{s:o,s:[{s:o,s:o,s:o,s:o,s:o}]}", "keyspaces", keyspaces, "nodes", "host_id",
                   json_of_uuid(&n->host_id), "address", json_of_ip(n->internode), "dc",
                   json_of(n->data_center), "round_trips", round_trips(r), "hints", hints_json(s)));
    ask_repairs(r);
}

/* The answer is an object with these members. An empty one may be missing.
 *
 *   keyspaces  {name: {"parts", "oldest", "manual", "next", "failed", "forced"}}. "parts" divides
 *              the ring equally. Each is null, or describes the table that needs repair most there:
 *              [name, seconds since its repair or else its creation, gc_grace_seconds, true if it
 *              was ever repaired]. "oldest" is the oldest repair of any range: {"at": 0 for never}.
 *              "manual" is the last manual repair that has ended: {"id", "host_id", "at", "state",
 *              "error"}. The others are as in the outlook of ADMIN_AUTO_STATUS, with the "host_id"
 *              of the coordinator.
 *   tasks      {name: {"fraction": negative if it is unknown, "shards"}}, such as index builds
 *   nodes      [{"host_id", "address", "dc", "round_trips": {datacenter: {"min_us", "max_us"}},
 *              "hints": [{"host_id" of their target, "count", "oldest_s"}],
 *              "repairs": the running ones of ADMIN_REPAIR_LIST; and from ADMIN_AUTO_STATUS
 *              "enabled", "paused", "in_window", "running" and "overdue"}] */
void route_maintenance(struct admin_request *r)
{
    snapshot_take_only(r, SNAPSHOT_REPAIR | SNAPSHOT_GRACELESS | SNAPSHOT_HINTS, take_ages);
}
