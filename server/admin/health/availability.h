/* Works out which consistency levels a keyspace can meet on all of its token ranges, and which
 * nodes LOCAL_QUORUM depends on. The coordinator's functions (server/coord/replicas.h) judge each
 * level, so a range that is changing its replicas needs both the old and the new ones. */
#ifndef SERVER_ADMIN_HEALTH_AVAILABILITY_H
#define SERVER_ADMIN_HEALTH_AVAILABILITY_H

#include "server/cluster/view.h"

struct availability {
    /* For each datacenter of the view's ring, a bit for each enum consistency that a coordinator
     * there cannot meet on some range, with the nodes that are up now. */
    uint32_t *unmet;
    /* For each member of the view, true if one of its ranges lacks LOCAL_QUORUM in its datacenter
     * without it. Nodes that are to be stopped, stuck, full or being rebuilt do not count towards
     * that quorum. */
    bool *is_needed;
};

/* The keyspace must have a placement in the view. `stopping` lists the members that are to be
 * stopped together, and ends with MEMBER_NONE. The result lies in the arena. The cost is linear in
 * the number of tokens. */
struct availability availability_of(const struct view *v, const struct keyspace *ks,
                                    const member_number *stopping, struct arena *a);

#endif
