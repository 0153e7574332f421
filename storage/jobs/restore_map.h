/* Rows of a table as it was, written into the table as it is now: it may have another id and other
 * columns, and be in another keyspace. Those of the same name, kind and type are filled, cells of
 * others are left out. */
#ifndef STORAGE_JOBS_RESTORE_MAP_H
#define STORAGE_JOBS_RESTORE_MAP_H

#include "cql/data/read.h"

struct restore_map {
    uint32_t *columns; /* by id of then: id of now, 0: left out */
    /* Likewise: cells up to this timestamp are left out, as their column was dropped and added
     * again. */
    int64_t *dropped_us;
    uint32_t columns_count;
    bool same_columns; /* bodies can stay as they are */
    bool rows_to_static;
    /* Unless it is 0, tombstones and expiring atoms get at least this deletion time, and cells that
     * have expired earlier become tombstones. They are then not purged before the rows that they
     * delete arrive. */
    int64_t least_deletion_s;
    struct buf body;
    struct cell *cells;
    size_t cells_cap;
};

/* Makes the map from `was` to t. Returns ERR_INVALID with a message if the table has another
 * primary key or other key attributes now, a column another type, or if only one of the two is a
 * table of items. restore_map_free() is needed after an error too. */
err_t restore_map_init(struct restore_map *m, const struct table *was, const struct table *t,
                       struct fail *fail) MUST_USE;
void restore_map_free(struct restore_map *m);
/* Appends the mutation of t that writes a partition of an answer, whose operations ops stands
 * before; it is behind OP_END then. *rows is raised by their number. Returns ERR_CORRUPT if they
 * are malformed, and ERR_INVALID with a message if t does not take the TTL of live data. */
err_t restore_map_put(struct restore_map *m, const struct table *t, struct wall_us now,
                      struct bytes pk, struct cur *ops, struct buf *out, uint64_t *rows,
                      struct fail *fail) MUST_USE;

#endif
