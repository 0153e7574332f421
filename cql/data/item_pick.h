/* Some attributes of large items. An item is one cell (cql/schema/items.h), so a pick cannot leave
 * out a part of it. It can name attributes as if they were the elements of that column, and the
 * replica then removes the others from its answer. As with any pick, such answers may be compared
 * but not merged (read_command.shares_pick). */
#ifndef CQL_DATA_ITEM_PICK_H
#define CQL_DATA_ITEM_PICK_H

#include "cql/data/read.h"

/* Smaller items stay whole, because copying them costs less than cutting them. */
enum { ITEM_PICK_BYTES_MIN = 1024 };

/* Returns a pick of all cells of a table of items that names these attributes. */
struct row_pick item_pick_of(const struct table *t, const struct bytes *names, size_t count,
                             struct arena *a);

/* True if item_pick_apply() may change an answer of that size. */
static inline bool item_pick_applies(const struct read_command *c, size_t result_bytes)
{
    return result_bytes >= ITEM_PICK_BYTES_MIN && c->projection.pick && c->table->items &&
           !c->is_range && (c->shares_pick || !c->with_tombstones);
}
/* Replaces an answer by one whose items have only the attributes that the command's pick names, if
 * it names any. Returns ERR_CORRUPT if the answer is malformed. */
err_t item_pick_apply(const struct read_command *c, struct buf *result) MUST_USE;

#endif
