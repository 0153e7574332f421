/* Judges from a snapshot, and from what control knows, what an operator should know and do. */
#ifndef SERVER_ADMIN_HEALTH_HEALTH_H
#define SERVER_ADMIN_HEALTH_HEALTH_H

#include "server/admin/metrics/snapshot.h"

enum health { HEALTH_OK, HEALTH_WARN, HEALTH_ERROR };

enum health_item {
#define X(name, summary) ITEM_##name,
#include "server/admin/health/health.def"
#undef X
    HEALTH_ITEMS
};

/* Returns {"status": "ok" | "warn" | "error", "items": [{"name", "status", "text",
 * "action"}]}, the worst items first, and mostly none when all is well. The snapshot must have
 * been taken with SNAPSHOT_HINTS and SNAPSHOT_REPAIR. *worst, unless worst is NULL, is set to the
 * status; items, HEALTH_ITEMS of HEALTH_OK or NULL, to that of each. */
json_t *health_judge(const struct admin *a, const struct snapshot *s, enum health *worst,
                     enum health *items);
/* Returns {quorum: {keyspace: true}} of the quorums that users' keyspaces lack on some token range
 * because nodes are down. A quorum is "QUORUM" or "LOCAL_QUORUM in datacenter NAME". */
json_t *health_lost_quorums(const struct view *v);

#endif
