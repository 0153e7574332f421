/* The health check of TTL limits that are not in force yet (cql/schema/expiry.h). A wait that ends
 * by itself is only a note. */
#include "server/admin/health/health_priv.h"

#include "cql/schema/expiry.h"

#define NOTHING_TO_DO "Nothing needs to be done; see time-series.md in the manual"

static void say(struct judge *j, enum health h, const struct table *t, const char *what,
                int64_t until_s, const char *action)
{
    char left[32] = "";
    int64_t left_s = until_s - wall_s(j->a->now.wall);
    if (left_s > 0)
        duration(left_s * 1000000, left, sizeof left);
    note(j, h, ITEM_ttl_limit_waits,
         json_sprintf("the TTL limit of %.*s.%.*s is not in force yet: %s%s%s",
                      BYTES_FMT(t->keyspace), BYTES_FMT(t->name), what,
                      left_s > 0 ? "; time left: " : "", left),
         action);
}

static void judge_bound(struct judge *j, const struct table *t)
{
    int64_t repairable_s = t->purged.ttl.confirmed_s + t->options.gc_grace_seconds +
                           t->options.tombstone_gc.propagation_delay_s;
    const char *row;
    char what[2 * EXPIRY_KEY_BYTES_MAX];
    switch (control_expiry_wait(j->a->control, t, &row)) {
    case EXPIRY_AWAITS_DELETION:
        snprintf(what, sizeof what, "this node has values without a TTL%s%s",
                 row[0] ? ", such as in " : "", row);
        say(j, HEALTH_WARN, t, what, 0,
            "Delete these rows, or INSERT them again with a TTL. An UPDATE is not enough for a row "
            "that was inserted without one. The server log has the key of the row");
        break;
    case EXPIRY_AWAITS_REPAIR:
        if (repairable_s > wall_s(j->a->now.wall))
            say(j, HEALTH_OK, t, "it waits for gc_grace_seconds, and then for a repair",
                repairable_s, "Lower the table's gc_grace_seconds to shorten the wait");
        else
            say(j, HEALTH_OK, t, "it waits for a repair of this node's ranges", 0,
                "Wait for the automatic repair, or run nodetool repair on this node");
        break;
    case EXPIRY_AWAITS_TREE:
        say(j, HEALTH_OK, t, "this node is checking its data", 0, NOTHING_TO_DO);
        break;
    case EXPIRY_BOUNDED:
        say(j, HEALTH_OK, t, "it waits for other nodes to check their data", 0,
            "If this lasts, run nodetool health on the other nodes");
        break;
    }
}

void health_judge_ttl_limits(struct judge *j)
{
    const struct view *v = control_view(j->a->control);
    const struct table *t;
    for (size_t i = 0;
         v->schema->marks & SCHEMA_HAS_TTL_STEPS && (t = schema_next_table(v->schema, NULL, &i));)
        switch (table_ttl_stage(t)) {
        case TTL_SETTLED: break;
        case TTL_AWAITS_MEMBERS:
            say(j, v->has_down ? HEALTH_WARN : HEALTH_OK, t, "not all nodes have confirmed it", 0,
                v->has_down ? "Start or remove the nodes that are down" : NOTHING_TO_DO);
            break;
        case TTL_AWAITS_BOUND: judge_bound(j, t); break;
        case TTL_AWAITS_EXPIRY:
            say(j, HEALTH_OK, t, "data with a longer TTL may still be live", t->purged.ttl.until_s,
                NOTHING_TO_DO);
            break;
        }
}
