/* What goes between this node and others: messages, repairs, and ranges that change their
 * replicas. */
#include "server/admin/members.h"
#include "server/admin/metrics/snapshot.h"
#include "server/admin/route_tools.h"

static json_t *lane_pool(const struct snapshot *s, const char *name, uint32_t first, uint32_t end)
{
    uint64_t pending = 0, sent = 0, dropped = 0;
    for (uint32_t i = first; i < end; i++) {
        const struct lane_stats *l = &s->threads[i].lane;
        pending += l->pending;
        sent += l->sent;
        dropped += l->expired + l->lost + l->overloaded;
    }
    return json_pack("{s:s,s:n,s:I,s:I,s:I}", "name", name, "active", "pending",
                     (json_int_t)pending, "completed", (json_int_t)sent, "dropped",
                     (json_int_t)dropped);
}

static json_t *running_repairs(const json_t *repairs)
{
    json_t *streams = json_array(), *v;
    size_t i;
    json_array_foreach((json_t *)repairs, i, v)
    {
        const json_t *p = json_object_get(v, "progress");
        if (strcmp(json_string_value(json_object_get(v, "state")), "running") == 0 &&
            !json_is_true(json_object_get(v, "moves")))
            json_array_append_new(streams, json_pack("{s:O,s:O,s:O,s:O}", "session",
                                                     json_object_get(v, "id"), "keyspace",
                                                     json_object_get(v, "keyspace"), "rows",
                                                     json_object_get(p, "rows_moved"), "bytes",
                                                     json_object_get(p, "bytes_moved")));
    }
    return streams;
}

/* Cassandra's word for why ranges come to this node. */
static const char *operation(struct admin_request *r, const struct shown_member *self)
{
    uint32_t count;
    const struct shown_member *all = members_shown(r->admin->control, &r->arena, NULL, &count);
    if (self && self->joins)
        return "Bootstrap";
    for (uint32_t i = 0; i < count; i++)
        if (all[i].leaves)
            return all[i].m.up ? "Unbootstrap" : "Restore replica count";
    for (uint32_t i = 0; i < count; i++)
        if (all[i].moves)
            return "Relocation";
    return "Rebuild";
}

/* Adds to each peer what it will have sent in the end, by what it says to hold. */
static json_t *moves(struct admin_request *r, json_t *told, const struct shown_member *self)
{
    json_t *peers = json_object_get(told, "peers"), *p;
    size_t i;
    if (!json_is_string(json_object_get(told, "kind")) || json_array_size(peers) == 0)
        return json_null();
    json_array_foreach(peers, i, p)
    {
        json_int_t bytes = json_integer_value(json_object_get(p, "bytes"));
        bool is_done = json_integer_value(json_object_get(p, "files_done")) ==
                       json_integer_value(json_object_get(p, "files"));
        uint64_t expected =
            member_expected_bytes(r->admin->control, &r->arena,
                                  (member_number)json_integer_value(json_object_get(p, "number")),
                                  json_number_value(json_object_get(p, "share")));
        json_object_set_new(
            p, "bytes_total",
            json_integer(is_done || (json_int_t)expected < bytes ? bytes : (json_int_t)expected));
    }
    return json_pack("{s:s,s:O,s:O,s:O}", "operation", operation(r, self), "id",
                     json_object_get(told, "id"), "kind", json_object_get(told, "kind"), "peers",
                     peers);
}

/* What changes of members and replication wait for, and what an operator can do. */
static json_t *waits(struct admin_request *r)
{
    struct control *c = r->admin->control;
    json_t *list = json_array();
    uint32_t count;
    const struct shown_member *all = members_shown(c, &r->arena, NULL, &count);
    for (uint32_t i = 0; i <= count; i++) {
        struct buf text = buf_in(&r->arena);
        const char *action = NULL;
        if (i == count && places_progress(c, &text, &action) && action)
            json_array_append_new(list, json_pack("{s:n,s:o,s:s}", "address", "text",
                                                  json_of(buf_bytes(&text)), "action", action));
        if (i == count || !member_is_changing(&all[i]))
            continue;
        member_progress(c, &all[i], &text, &action);
        if (action)
            json_array_append_new(list, json_pack("{s:o,s:o,s:s}", "address",
                                                  json_of_address(all[i].m.internode), "text",
                                                  json_of(buf_bytes(&text)), "action", action));
    }
    return list;
}

static json_t *joins(struct admin_request *r)
{
    json_t *list = json_array();
    uint32_t count;
    const struct shown_member *all = members_shown(r->admin->control, &r->arena, NULL, &count);
    for (uint32_t i = 0; i < count; i++) {
        struct buf text = buf_in(&r->arena);
        if (all[i].m.up && member_time_left(r->admin->control, &all[i], &text))
            json_array_append_new(list, json_pack("{s:o,s:o}", "address",
                                                  json_of_address(all[i].m.internode), "text",
                                                  json_of(buf_bytes(&text))));
    }
    return list;
}

static const char *mode(const struct admin *a, const struct shown_member *self)
{
    return a->drained                      ? "DRAINED"
           : control_has_left(a->control)  ? "DECOMMISSIONED"
           : !self || self->joins          ? "JOINING"
           : self->leaves                  ? "LEAVING"
           : self->moves                   ? "MOVING"
           : !control_is_ready(a->control) ? "STARTING"
                                           : "NORMAL";
}

static void netstats_answer(struct admin_request *r)
{
    const struct snapshot *s = r->state;
    if (admin_refuse_failed(r))
        return;
    const struct shown_member *self = member_self(r->admin->control, &r->arena);
    json_int_t mismatches = (json_int_t)s->shards.coord.digest_mismatches;
    uint32_t loops = s->loops_count; /* each has a lane, and control one more */
    admin_answer(
        r, json_pack("{s:s,s:o,s:o,s:{s:I,s:I,s:i},s:O,s:o,s:[o,o,o]}", "mode",
                     mode(r->admin, self), "waits", waits(r), "joins", joins(r), "read_repair",
                     "attempted", mismatches, "blocking", mismatches, "background", 0, "streams",
                     kept(r), "moves", moves(r, r->answers[0].result, self), "pools",
                     lane_pool(s, "Large messages", 0, 0), lane_pool(s, "Small messages", 0, loops),
                     lane_pool(s, "Gossip messages", loops, loops + 1)));
}

static void netstats_listed(struct admin_request *r)
{
    if (admin_refuse_failed(r))
        return;
    keep(r, running_repairs(json_object_get(r->answers[0].result, "repairs")));
    admin_ask_shard(r, 0, ADMIN_MOVES, NULL, netstats_answer);
}

static void netstats_counted(struct admin_request *r)
{
    admin_ask_shard(r, 0, ADMIN_REPAIR_LIST, json_object(), netstats_listed);
}

/* {"mode": "NORMAL", "JOINING", "LEAVING", "MOVING", "DECOMMISSIONED", "STARTING" or "DRAINED",
 * "waits": [{"address": of who joins, leaves or has missed ranges, "ip:port", or null: keyspaces
 * get another replication, "text": for whom that waits, "action": what an operator can do}],
 * "joins": [{"address": of a joining node that streams, "text": how far it is, and the time left}],
 * "streams": [{"session", "keyspace", "rows", "bytes"}] of repairs that run, "moves": null, or of
 * ranges that come to this node {"operation": "Bootstrap", …, "id", "kind": "copy" or "sync",
 * "peers": [{"address": "ip:port", "files": tables of ranges, "files_done", "bytes", "bytes_total":
 * about}]}, "read_repair": {"attempted", "blocking", "background"}, "pools": [{"name", "active":
 * null, "pending", "completed", "dropped"}] of messages between nodes: large ones go the way of all
 * others} */
void route_netstats(struct admin_request *r)
{
    snapshot_take(r, SNAPSHOT_COUNTERS, netstats_counted);
}
