/* How an intent names the partitions of its transaction, so that anybody can finish that. Pure.
 *
 *   parts = epoch varint, count u8, (id of the table of rounds, table id, key lstr) *
 *
 * A keyspace is named by its table of rounds: one that is dropped and made again is another one.
 * Who does not find that table by a view of the epoch, or a later one, knows that it is gone. */
#ifndef SERVER_PAXOS_INTENT_H
#define SERVER_PAXOS_INTENT_H

#include "cql/data/mutation.h"

enum {
    INTENT_PARTS_MAX = 128,
    /* Of all keys together: each partition stores all of them. */
    INTENT_KEYS_BYTES_MAX = 256 * 1024,
};

struct intent_part {
    struct uuid rounds_id, table_id;
    struct bytes key;
};

/* Appends what comes first; the caller appends count parts. */
void intent_begin_parts(struct buf *out, uint64_t epoch, uint32_t count);
void intent_put_part(struct buf *out, const struct intent_part *p);

/* Returns ERR_CORRUPT unless the bytes, which may be hostile, are such a list. */
err_t intent_check_parts(struct bytes parts) MUST_USE;
/* Begins to read a list that was checked, and returns how many parts it has. */
uint32_t intent_open_parts(struct cur *c, uint64_t *epoch);
/* Returns the next one, whose key points into the list. */
struct intent_part intent_next_part(struct cur *c);

#endif
