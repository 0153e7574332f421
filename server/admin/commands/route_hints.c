/* Hints that wait on this node. */
#include "server/admin/route_tools.h"

#include <time.h>

/* "2026-11-23 14:42:03,356", UTC. */
static json_t *time_text(int64_t us)
{
    struct tm tm;
    time_t s = (time_t)(us / 1000000);
    gmtime_r(&s, &tm);
    return json_sprintf("%04d-%02d-%02d %02d:%02d:%02d,%03d", tm.tm_year + 1900, tm.tm_mon + 1,
                        tm.tm_mday, tm.tm_hour, tm.tm_min, tm.tm_sec, (int)(us / 1000 % 1000));
}

/* The member with that host id as text; NULL when there is none. */
static const struct member *member_of(const struct view *v, const char *id)
{
    for (uint32_t i = 0; i < v->members_count; i++) {
        json_t *text = json_of_uuid(&v->members[i].host_id);
        bool same = strcmp(json_string_value(text), id) == 0;
        json_decref(text);
        if (same)
            return &v->members[i];
    }
    return NULL;
}

static json_t *target_json(const struct view *v, const char *id, const json_t *t)
{
    const struct member *m = member_of(v, id);
    return json_pack("{s:s,s:o,s:o,s:o,s:s,s:O,s:O,s:o,s:o,s:O,s:O}", "host_id", id, "address",
                     m ? json_of_address(m->internode) : json_string("UNKNOWN"), "rack",
                     m ? json_of(m->rack) : json_string("UNKNOWN"), "dc",
                     m ? json_of(m->dc) : json_string("UNKNOWN"), "status",
                     m == NULL ? "UNKNOWN"
                     : m->up   ? "UP"
                               : "DOWN",
                     "hints", json_object_get(t, "hints"), "more", json_object_get(t, "more"),
                     "newest", time_text(json_integer_value(json_object_get(t, "newest_us"))),
                     "oldest", time_text(json_integer_value(json_object_get(t, "oldest_us"))),
                     "newest_us", json_object_get(t, "newest_us"), "oldest_us",
                     json_object_get(t, "oldest_us"));
}

/* Adds what a shard counted. */
static void add_target(json_t *all, const char *id, const json_t *t)
{
    json_t *sum = json_object_get(all, id);
    if (sum == NULL) {
        json_object_set_new(all, id, json_deep_copy(t));
        return;
    }
    json_int_t hints = json_integer_value(json_object_get(sum, "hints")) +
                       json_integer_value(json_object_get(t, "hints"));
    json_object_set_new(sum, "hints", json_integer(hints));
    if (json_is_true(json_object_get(t, "more")))
        json_object_set(sum, "more", json_true());
    json_t *oldest = json_object_get(t, "oldest_us"), *newest = json_object_get(t, "newest_us");
    if (json_integer_value(oldest) < json_integer_value(json_object_get(sum, "oldest_us")))
        json_object_set(sum, "oldest_us", oldest);
    if (json_integer_value(newest) > json_integer_value(json_object_get(sum, "newest_us")))
        json_object_set(sum, "newest_us", newest);
}

static void hints_counted(struct admin_request *r)
{
    if (admin_refuse_failed(r))
        return;
    json_t *all = json_object(), *list = json_array(), *t;
    const char *id;
    bool partial = false;
    for (uint32_t i = 0; i < r->answers_count; i++) {
        json_object_foreach(json_object_get(r->answers[i].result, "targets"), id, t)
            add_target(all, id, t);
        partial = partial || json_is_true(json_object_get(r->answers[i].result, "partial"));
    }
    json_object_foreach(all, id, t)
        json_array_append_new(list, target_json(control_view(r->admin->control), id, t));
    json_decref(all);
    admin_answer(r, json_pack("{s:o,s:b}", "hints", list, "partial", (int)partial));
}

/* {"hints": [{"host_id", "address": "ip:port", "rack", "dc", "status": "UP" | "DOWN" | "UNKNOWN",
 * "hints": how many, "more": true if there are more than were counted, "newest", "oldest": texts,
 * UTC, "newest_us", "oldest_us"}], "partial": true if there may be other nodes} */
void route_listpendinghints(struct admin_request *r)
{
    admin_ask_shards(r, ADMIN_HINTS, NULL, hints_counted);
}

/* The host id of an address, with or without a port, or of a host id itself; NULL when no member is
 * meant. */
static json_t *host_of(const struct view *v, const char *endpoint)
{
    for (uint32_t i = 0; i < v->members_count; i++) {
        const struct member *m = &v->members[i];
        json_t *names[] = {json_of_address(m->internode), json_of_ip(m->internode),
                           json_of_uuid(&m->host_id)};
        bool found = false;
        for (size_t k = 0; k < 3; k++) {
            const char *name = json_string_value(names[k]);
            found = found || (name && strcmp(name, endpoint) == 0);
            json_decref(names[k]);
        }
        if (found)
            return json_of_uuid(&m->host_id);
    }
    return NULL;
}

/* endpoints=[…]: of these nodes; none: of all */
void route_truncatehints(struct admin_request *r)
{
    const char *const *endpoints;
    size_t count = admin_list(r, "endpoints", &endpoints);
    json_t *hosts = json_array();
    for (size_t i = 0; i < count; i++) {
        json_t *host = host_of(control_view(r->admin->control), endpoints[i]);
        if (host == NULL) {
            json_decref(hosts);
            admin_refuse(r, 404, "%s is not a node of this cluster", endpoints[i]);
            return;
        }
        json_array_append_new(hosts, host);
    }
    json_t *args = json_object();
    if (count)
        json_object_set(args, "hosts", hosts);
    json_decref(hosts);
    admin_ask_shards(r, ADMIN_TRUNCATE_HINTS, args, admin_answer_done);
}
