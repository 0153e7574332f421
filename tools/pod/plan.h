/* The decisions of a pod, from what Kubernetes and its node say. Pure.
 *
 * A *record* names the member that a pod runs: "HOST-ID RACK". An empty record says that the pod's
 * member has left the cluster. `records` is the data of the ConfigMap, an object with the record of
 * each pod under its name. `ring` is the list "nodes" of the node's GET ring. */
#ifndef TOOLS_POD_PLAN_H
#define TOOLS_POD_PLAN_H

#include "cql/base/buf.h"
#include "tools/nodetool/json.h"

enum { HOST_ID_CHARS = 36 };

/* Returns the number at the end of the name of a StatefulSet's pod, or -1. */
long plan_ordinal(const char *pod);

struct plan_start {
    /* In the arena, or NULL: the member that the node replaces if its directory is empty, and the
     * rack of that member. */
    const char *replaces, *rack;
    bool creates_cluster;
};
/* record: the pod's, or NULL. ERR_CORRUPT if it is not a record. */
err_t plan_start(const char *pod, const char *record, const json_t *records, struct arena *a,
                 struct plan_start *out, struct fail *fail) MUST_USE;

/* Returns the node that a record names, or NULL. */
const json_t *plan_node_of(const json_t *ring, const char *record);
/* Empties the records of members that are not in the ring, and already were not at the previous
 * call: one look at the ring can be from before a member joined. `missing` is an object that is
 * kept between the calls. */
void plan_forget_removed(json_t *records, const json_t *ring, json_t *missing);

enum plan_stop { PLAN_STOP, PLAN_WAIT, PLAN_DECOMMISSION };
struct plan_sight {
    /* As the API server gives them; NULL if there is no such object. */
    const json_t *set, *pod, *records;
    /* NULL if the node does not answer, or is not in a cluster. */
    const json_t *ring;
    /* The pod's own, or "". */
    const char *record;
    /* The node is a member or is joining, whether it runs or not. */
    bool is_member;
};
/* Says what to do after SIGTERM. Appends the reason to `why`, unless the result is PLAN_STOP. */
enum plan_stop plan_stop(const struct plan_sight *s, struct buf *why);
/* True if the node answers, and finds none of the nodes up that the StatefulSet keeps. A pod that
 * may no longer ask the API server recognizes helm uninstall by this. */
bool plan_is_deserted(const struct plan_sight *s);
/* True if the nodes of all pods that the StatefulSet asks for have joined and are up. */
bool plan_is_complete(const struct plan_sight *s);

#endif
