/* Logs an event when keyspaces lose a quorum because nodes are down, and when they regain it. The
 * quorums are those that health reports. Every node words them alike, so that the timeline can show
 * each once. */
#include "server/admin/health/health.h"
#include "server/shard/admin_call.h"

enum { NAMES_SHOWN = 3 };

/* Logs, for each quorum in `these`, its keyspaces that `others` lacks and that still exist. */
static void log_difference(struct admin *a, json_t *these, json_t *others, enum event_level level,
                           const char *verb)
{
    const struct schema *schema = control_view(a->control)->schema;
    const char *quorum, *name;
    json_t *keyspaces, *unused;
    json_object_foreach(these, quorum, keyspaces)
    {
        struct buf names = {0};
        size_t count = 0;
        json_object_foreach(keyspaces, name, unused)
        {
            if (json_object_get(json_object_get(others, quorum), name) == NULL &&
                schema_keyspace(schema, bytes_str(name)) && count++ < NAMES_SHOWN)
                buf_printf(&names, "%s%s", names.n ? ", " : "", name);
        }
        if (count > NAMES_SHOWN)
            buf_printf(&names, " and %zu more", count - NAMES_SHOWN);
        if (count)
            control_log(a->control, EVENT_REPLICATION, level, "%s is %s for keyspace%s %.*s",
                        quorum, verb, count > 1 ? "s" : "", BYTES_FMT(buf_bytes(&names)));
        buf_free(&names);
    }
}

void admin_see_to_quorums(struct admin *a)
{
    struct view *v = control_view(a->control);
    if (v == a->quorums_view || !control_knows_liveness(a->control))
        return;
    json_t *lost = health_lost_quorums(v);
    log_difference(a, lost, a->lost_quorums, EVENT_WARN, "lost");
    log_difference(a, a->lost_quorums, lost, EVENT_INFO, "regained");
    json_decref(a->lost_quorums);
    a->lost_quorums = lost;
    if (a->quorums_view)
        view_unref(a->quorums_view);
    a->quorums_view = view_ref(v);
}
