/* Decides whether the loss of a part of a replica's files can bring back a deleted row.
 *
 * The lost part may have had a tombstone, or an overwrite that has expired, which the other
 * replicas have purged. Repair cannot restore that, and would spread the row that it covered. So a
 * lost part is assumed to have deleted any row that the replica still stores at its tokens, unless
 * one of the proofs in losses.c applies. None of them depends on a time or a timestamp.
 * storage/runs/run_losses.h hides the rows. */
#ifndef CQL_SCHEMA_LOSSES_H
#define CQL_SCHEMA_LOSSES_H

#include "cql/schema/schema.h"

enum lost_part {
    /* A piece, a page or a large entry of the level. */
    LOST_OF_LEVEL,
    /* A run or a part of it; flushes of which it is not known where they were stored; or records of
     * a restore, whose tombstones may be too old to wait for a repair. */
    LOST_OF_RUN,
    /* Other records of the commit log that were not flushed. */
    LOST_OF_LOG,
    LOST_PARTS
};

/* Where the remaining rows are. */
enum remaining_rows {
    ROWS_IN_LEVEL,
    ROWS_IN_RUN,
    /* In a memtable, or in a run that no repair has compared: they arrived after the last one. */
    ROWS_IN_UNREPAIRED_RUN,
    ROWS_PLACES
};

/* True if these rows must be hidden. is_alone: no other node is a replica of them. */
bool loss_may_uncover(const struct table *t, enum lost_part lost, enum remaining_rows rows,
                      bool is_alone);

#endif
