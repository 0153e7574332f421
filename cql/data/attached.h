/* Mutations that are *attached* to another one: the rows that log a change (cql/schema/cdc.h), and
 * receipts (server/paxos/receipts.h). They stand in its mandatory extension, so that whatever keeps
 * or carries the one has the others too: messages, hints, the batchlog, votes, and the record of
 * the commit log.
 *
 *     extension = 0xC1, { mutation lstr }      which have none attached themselves
 *
 * A store applies all of them together; server/shard/attached.h says what becomes of those that are
 * not its own. All mutations here must be valid. */
#ifndef CQL_DATA_ATTACHED_H
#define CQL_DATA_ATTACHED_H

#include "cql/data/mutation.h"

#define ATTACHED_TAG 0xC1

/* True if something is attached to the mutation. */
static inline bool attached_any(struct bytes mutation)
{
    return __builtin_expect(mutation.n > 1 && mutation.p[1] != 0, 0);
}

/* Returns what is attached to a mutation, each behind its length; it is empty if nothing is. */
static inline struct bytes attached_list(struct bytes mutation)
{
    struct cur c = cur_of(bytes_skip(mutation, 1));
    struct bytes extension = cur_lstr(&c);
    return extension.n ? bytes_skip(extension, 1) : bytes_str("");
}

/* Returns the timestamp at which a cell is logged. A collection that is replaced is deleted a
 * microsecond before its new elements are written. */
static inline int64_t attached_time_of(const struct cell *c)
{
    return c->timestamp + (c->flags & CELL_COMPLEX_DELETION && c->timestamp < INT64_MAX);
}

/* Takes the next one off such a list, and decodes it. False at the end. */
static inline bool attached_next(struct cur *list, struct bytes *bytes, struct mutation *out)
{
    if (cur_at_end(list))
        return false;
    *bytes = cur_lstr(list);
    return cur_ok(list) && mutation_decode(*bytes, out) == OK;
}

/* Appends a mutation with that list attached, in place of what it has. */
static inline void attached_put(struct buf *out, struct bytes mutation, struct bytes list)
{
    struct cur rest = cur_of(bytes_skip(mutation, 1));
    cur_lstr(&rest);
    buf_reserve(out, 16 + list.n + cur_left(&rest));
    buf_u8(out, MUTATION_VERSION);
    buf_varint(out, list.n ? 1 + list.n : 0);
    if (list.n) {
        buf_u8(out, ATTACHED_TAG);
        buf_put_bytes(out, list);
    }
    buf_put(out, rest.p, cur_left(&rest));
}

#endif
