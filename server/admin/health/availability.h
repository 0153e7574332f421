/* Works out which consistency levels a keyspace can meet on all of its token ranges, and which
 * nodes LOCAL_QUORUM depends on. The coordinator's functions (server/coord/replicas.h) judge each
 * level, so a range that is changing its replicas needs both the old and the new ones.
 *
 * The dashboard's Replication table, health and canstop all use availability_of(). */
#ifndef SERVER_ADMIN_HEALTH_AVAILABILITY_H
#define SERVER_ADMIN_HEALTH_AVAILABILITY_H

#include "server/cluster/view.h"

/* Counts token ranges by the state of one quorum. Only ranges on which a replica that votes in the
 * quorum is down are counted. */
struct quorum_ranges {
    uint32_t lost;    /* the quorum cannot be met */
    uint32_t at_risk; /* one more failure can lose it */
};

/* What a coordinator in one datacenter can do. */
struct dc_availability {
    /* A bit for each enum consistency that cannot be met on some range, with the nodes that are up
     * now. */
    uint32_t unmet;
    /* The same, if all nodes were up. */
    uint32_t never_met;
    struct quorum_ranges local_quorum;
};

struct availability {
    struct dc_availability *dcs; /* one for each datacenter of the view's ring */
    struct quorum_ranges quorum; /* of QUORUM */
    /* For each member of the view, true if one of its ranges lacks LOCAL_QUORUM in its datacenter
     * without it. Nodes that are to be stopped, stuck, full or being rebuilt do not count towards
     * that quorum. */
    bool *is_needed;
    /* The same, if all nodes were healthy, so that only those that are to be stopped are absent. */
    bool *is_always_needed;
};

/* The keyspace must have a placement in the view. `stopping` lists the members that are to be
 * stopped together, and ends with MEMBER_NONE. The result lies in the arena. The cost is linear in
 * the number of tokens. */
struct availability availability_of(const struct view *v, const struct keyspace *ks,
                                    const member_number *stopping, struct arena *a);

/* Appends what limits the replicas of a keyspace in a datacenter, as the rest of a sentence whose
 * subject is the keyspace: "has replication factor 3 in east, which has only 1 node". */
void availability_put_replication(struct buf *out, const struct view *v,
                                  const struct replication *r, struct bytes dc);

#endif
