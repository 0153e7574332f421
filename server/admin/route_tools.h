/* What routes make JSON with. Each function returns a new reference, and NULL only when there is no
 * memory, which admin_answer() then says. */
#ifndef SERVER_ADMIN_ROUTE_TOOLS_H
#define SERVER_ADMIN_ROUTE_TOOLS_H

#include "server/admin/admin.h"
#include "server/coord/metrics.h"
#include "server/shard/admin_call.h"

#include <stdio.h>

#define X(command, method, function, ...) admin_route function;
#include "server/admin/routes.def"
#undef X
#define SWITCH(command, ...) admin_route route_##command;
#define AMOUNT               SWITCH
#include "server/shard/settings.def"

/* Returns a string: the name of a datacenter, a version and so on. Ill-formed UTF-8 is repaired.
 * BYTES_NULL gives null. */
static inline json_t *json_of(struct bytes b)
{
    return bytes_is_null(b) ? json_null() : json_of_text(b);
}

/* Returns the same without the port: "127.0.0.1". */
static inline json_t *json_of_ip(struct address a)
{
    char text[ADDRESS_TEXT_MAX];
    if (address_is_none(a))
        return json_null();
    address_format(a, text);
    char *colon = strrchr(text, ':');
    ensure(colon != NULL);
    *colon = 0;
    bool v6 = *text == '[';
    size_t n = (size_t)(colon - text);
    return json_stringn(text + v6, n - 2 * v6);
}

/* Returns the bytes as hexadecimal digits. */
static inline json_t *json_of_hex(struct bytes b)
{
    struct buf text = {0};
    for (size_t i = 0; i < 2 * b.n; i++)
        buf_u8(&text, (uint8_t)"0123456789abcdef"[(b.p[i / 2] >> (i % 2 ? 0 : 4)) & 15]);
    json_t *s = json_of_text(buf_bytes(&text));
    buf_free(&text);
    return s;
}

/* Keeps v from one question to the next. It lives with the arguments, which go with the request
 * however that ends. */
static inline void keep(struct admin_request *r, json_t *v)
{
    json_object_set_new(r->args, "_kept", v);
}
static inline json_t *kept(const struct admin_request *r)
{
    return json_object_get(r->args, "_kept");
}

/* A route that purges asks all shards for ADMIN_PURGED before and after. These take the answers.
 * The report is described at route_garbagecollect(). In route_purge.c. */
void purge_report_begin(struct admin_request *r);
json_t *purge_report_end(struct admin_request *r);
/* Merges one node's answer to route_maintenance() into that of several. */
void maintenance_merge(json_t *sum, json_t *answer);
/* Does the same for route_events(). */
void events_merge(json_t *sum, json_t *answer);
/* Does the same for forcecompact_finish. In route_purge.c. */
void forcecompact_merge(json_t *sum, json_t *answer);
/* Keeps the first obstacle. */
void cankeep_merge(json_t *sum, json_t *answer);
/* In server/backup/commands/route_restoresnapshot.c. */
void restorepart_merge(json_t *sum, json_t *answer);
/* Answers with what the shard that was asked says. In route_auto.c. */
void pass_on(struct admin_request *r);
/* Returns {"p50", "p75", "p95", "p98", "p99", "min", "max", "count"}, all but the last in µs. In
 * route_stats.c. */
json_t *json_of_histogram(const struct histogram *h);
/* Returns the keyspace by whose replicas nodes own the ring where none is named: any of the users',
 * if all are replicated alike. Else NULL, and *note says why. In route_cluster.c. */
const struct keyspace *common_keyspace(const struct schema *s, const char **note);
/* Returns what troubles a node, as {name: cause}. In route_cluster.c. */
json_t *troubles_json(const struct control *c, const struct uuid *id);
/* Returns which part of what this node holds of a table, from 0 to 1, was repaired with all
 * replicas within its gc_grace_seconds; ages is the answer to ADMIN_REPAIR_AGES. With one replica
 * there is nothing to repair, and it is 1. In route_tables.c. */
double repaired_share(const json_t *ages, struct bytes ks, struct bytes table, int64_t now_s);

#endif
