/* The part of shard 0 that decides when the directories of views are built, replaced and dropped,
 * and proposes these schema changes (view-directories.md). */
#ifndef SERVER_PARTS_DIRECTORY_STEPS_H
#define SERVER_PARTS_DIRECTORY_STEPS_H

#include "cql/schema/index.h"
#include "server/cluster/view.h"

struct shard;
/* The shard must have the part of directory_build.h. */
void directory_steps_new(struct shard *s);

/* True if the view can have a directory, and the cluster is so large that one pays. */
bool directory_would_pay(const struct view *v, const struct table *base, const struct index *view);
/* True if the view is to have a directory, by its option and the cluster. */
bool directory_is_wanted(const struct view *v, const struct table *base, const struct index *view);
/* True if it is to have one, and none is ready. */
bool directory_is_missing(const struct view *v, const struct table *base, const struct index *view);

/* What the next step for one view depends on. */
struct directory_facts {
    bool is_building, is_read, is_retired; /* it has a directory in that role */
    bool is_wanted;
    bool is_held;
    bool may_release; /* this node, or one that has left the cluster, holds it */
    bool is_built;    /* this node has seen that the build is complete */
    bool is_worn;     /* the one that is read is due to be replaced */
    bool is_leader;   /* this node is the first member that is up */
    bool are_all_up;
};
/* Gives the step that this node is to propose. Returns false if there is none. */
bool directory_next_action(const struct directory_facts *f, enum directory_action *out);

#endif
