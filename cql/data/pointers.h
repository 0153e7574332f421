/* The rows of a view's directory (cql/schema/directory.h). These functions are pure.
 *
 * A *pointer* says that a row of the base table may be at some place in the view. It has the view's
 * partition key, a row marker and no cells. Its clustering key is
 *
 *   position (the clustering key in the view), kind u8, expiry be32 (0: never)
 *
 * The expiry is part of the key, because a failed write with a TTL would otherwise expire the
 * pointer of a permanent row. One position can therefore have several adjacent pointers. */
#ifndef CQL_DATA_POINTERS_H
#define CQL_DATA_POINTERS_H

#include "cql/data/terms.h"

/* A longer position is cut to this length. It still sorts correctly against shorter bounds. */
enum { POINTER_POSITION_MAX = 64 * 1024 };
/* All pointers have at least this clustering key. The rows below it record a build. */
#define POINTERS_FROM bytes_str("\x02")

struct pointer {
    struct bytes pk, ck;
    /* Its timestamp, the *stamp*, is no lower than that of the write or than the writer's clock.
     * The removal of an earlier pointer therefore does not hide a row with an old timestamp. */
    struct liveness marker;
};

/* Derives the pointer that a written or stored row needs. out->pk is empty if it needs none.
 * Returns ERR_CORRUPT if the row is malformed. */
err_t pointer_of_row(const struct table *base, const struct index *view, struct bytes pk,
                     const struct op *row, struct wall_us now, struct arena *a,
                     struct pointer *out) MUST_USE;
/* Append the op that writes a pointer, and the op that removes it unless it has been written again
 * with a higher stamp. */
void pointer_put(struct buf *out, const struct pointer *p, struct arena *a);
void pointer_put_removal(struct buf *out, const struct pointer *p, struct wall_us now,
                         struct arena *a);

/* Gives the position of a pointer with that clustering key. Returns ERR_UNINDEXED if the position
 * does not identify the row, which must then be found without the directory; or ERR_CORRUPT. */
err_t pointer_position(struct bytes ck, struct bytes *out) MUST_USE;

/* True if a mutation that was created at that time may have been sent without a pointer in d. */
bool pointer_may_be_missing(const struct view_directory *d, struct wall_us created);
/* The same for any directory of the table's views. */
bool pointers_may_be_missing(const struct table *base, struct wall_us created);

/* True if the stamp is in the past on the clocks of all nodes. Only then may a pointer be removed,
 * because every later write gets a higher stamp. */
bool pointer_is_settled(const struct pointer *p, struct wall_us now);
/* Decides whether no write that p stands for can ever become visible. `result` is the pointer's row
 * with its tombstones, as all replicas have it. The absence of the row proves nothing, because the
 * write may still be in a hint. */
err_t pointer_is_superseded(const struct table *base, const struct index *view,
                            const struct pointer *p, struct bytes base_ck, struct bytes result,
                            struct arena *a, bool *out) MUST_USE;

#endif
