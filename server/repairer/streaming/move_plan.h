/* What a change of membership (server/cluster/metadata/change.h) has a node do: which ranges of a
 * keyspace it copies, or makes equal among old and new replicas, and with whom. Pure functions of a
 * view. */
#ifndef SERVER_REPAIRER_STREAMING_MOVE_PLAN_H
#define SERVER_REPAIRER_STREAMING_MOVE_PLAN_H

#include "server/repairer/repair_plan.h"

enum move_kind {
    MOVE_NONE,
    MOVE_COPY, /* each replica that gains a range, from one of those that have it */
    MOVE_SYNC, /* moves_leader(), among all before and after */
};

/* Makes the plan in a; it points into the view too. No groups: this node has nothing to do.
 * ERR_UNAVAILABLE with a line: a replica that is needed is down. */
err_t move_plan_make(const struct view *v, struct bytes keyspace, enum move_kind kind,
                     struct arena *a, struct repair_plan *out, struct fail *fail) MUST_USE;
/* True if a group of a MOVE_SYNC was made equal by a session whose participants with a bit in
 * `lacking` lacked what they had, and those in `full` took no rows. v: the plan's view. */
bool move_plan_counts(const struct view *v, const struct keyspace *ks, const struct repair_group *g,
                      uint64_t lacking, uint64_t full);

#endif
