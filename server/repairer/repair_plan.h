/* What one `nodetool repair` of a keyspace comes to: which ranges are repaired between whom. A pure
 * function of a view of the cluster and the options, so that it is tested against views made by
 * hand.
 *
 * Adjacent ranges with the same replicas are one range; ranges with the same replicas, adjacent or
 * not, are one group; a group and a table are one session, or one for each *piece* if the table is
 * large. A range over the end of the ring is two. If a replica is down the whole is refused, as in
 * Cassandra, or with -force done without it; a group that lacks a replica does not count as a
 * repair for the purge of tombstones. */
#ifndef SERVER_REPAIRER_REPAIR_PLAN_H
#define SERVER_REPAIRER_REPAIR_PLAN_H

#include "repair/options.h"
#include "server/cluster/view.h"
#include "server/coord/replicas.h"

struct repair_group {
    /* Ascending, disjoint. */
    struct repair_range *ranges;
    size_t ranges_count;
    /* This node first, the others ascending. */
    member_number participants[REPLICAS_MAX];
    size_t participants_count;
    bool all_replicas;
};
struct repair_plan {
    /* Of the view's schema. */
    const struct keyspace *ks;
    /* Ascending by name. */
    const struct table **tables;
    size_t tables_count;
    /* Ascending by their first range. */
    struct repair_group *groups;
    size_t groups_count;
    /* The number of ranges as Cassandra counts them: those of the ring, or those that were asked
     * for. */
    size_t ranges_shown;
    /* If there is nothing to do, which is no error, groups_count is 0 and this line says why. */
    struct bytes skipped;
};

/* Makes the plan in the options' arena; it points into the view too. ERR_NOT_FOUND: there is no
 * such keyspace. ERR_INVALID: the options do not fit the cluster. ERR_UNAVAILABLE: a replica is
 * down. ERR_BOOTSTRAPPING: this node is no member yet. *fail says it in Cassandra's words. */
err_t repair_plan_make(const struct view *v, struct bytes keyspace, const struct repair_options *o,
                       struct repair_plan *out, struct fail *fail) MUST_USE;
/* The tokens of a group that one session takes. */
struct repair_piece {
    /* Of struct repair_range; malloc'ed. */
    struct buf ranges;
    /* The next piece begins behind this token; TOKEN_MAX if there is none. */
    struct token end;
    /* True if it is less than the whole group. */
    bool is_part;
    uint8_t grid_bits;
};
/* Returns the piece that begins behind `after`: TOKEN_MIN, or the end of the piece before. It lies
 * in one of 2^grid_bits equal cells of the ring, so that repairs record the same ranges each
 * time. */
struct repair_piece repair_plan_piece(const struct repair_group *g, struct token after,
                                      uint8_t grid_bits);
/* Returns the grid whose cells have at most `part` (0 to 1) of what this node stores of a keyspace.
 * Returns 0 if the ranges together have no more than that, or if the node is no replica. */
uint8_t repair_plan_grid_bits(const struct view *v, struct bytes keyspace, double part,
                              const struct repair_range *ranges, size_t count);

/* Adds a range to the group of those participants, which is made if there is none yet. builds: in
 * the arena a, empty at first. */
void repair_plan_add_to_group(struct buf *builds, struct arena *a, const struct repair_group *g,
                              struct token after, struct token to);
/* The groups that were built become those of the plan. */
void repair_plan_take_groups(const struct buf *builds, struct arena *a, struct repair_plan *out);
/* Appends (after, to] to the struct repair_range in out, or makes the last of them longer where
 * that one ends at `after`. */
void repair_plan_add_range(struct buf *out, struct token after, struct token to);

#endif
