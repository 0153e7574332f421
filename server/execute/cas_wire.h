/* Conditional updates as bytes, for the node that judges them in the place of this one: it has the
 * only replica, or leads all operations on a partition that many want.
 *
 *   operation = token be64, flags u8, serial u8, commit u8, protocol version u8, batch u8,
 *               datacenter of the client's node lstr, table id 16 bytes, incarnation varint,
 *               key lstr; of an update also [checks], [calls lstr], now_s zigzag, timestamp
 *               zigzag, count varint, (keyspace value, text lstr, count varint, value *) *, and
 *               with transactional tables 16 bytes that sum up its partitions and columns
 *   flags     = 1: a read | 2: masks are in force | 4: ignored |
 *               8: it has checks (checks.h) | 16: now_s is the client's now_in_seconds |
 *               32: it has a record of calls (round_calls.h), and outcome 5 is understood |
 *               64: it is of items. After the timestamp come count varint and so many steps |
 *               128: the id of its receipt, 16 bytes, follows its steps, and then the number of
 *               its attempt as a u8, if that is known and the feature SPARES is in force
 *   step      = table id 16 bytes, incarnation varint, kind of action u8, u8 (1: it wants
 *               images | 2: it is an expiry), the action's parameters as JSON lstr. A record of an
 *               export has 128 | its enum item_import as its kind, and itself as its parameters
 *   value     = 0: null, 1: unset, or its length + 2 as a varint and its bytes
 *   outcome   = 0, answer
 *             | 1 (late), stage u8 and, if there were any, contentions be16; the rest is ignored
 *             | 2 (invalid), the text
 *             | 3, warnings lstr (each a be32 and that many bytes), answer
 *             | 4, error u8 (0: of a function, 1: size of a read, 2: tombstones), text lstr,
 *               the function's keyspace lstr, name lstr, count be16, argument type lstr *
 *             | 5 (its calls are too long), the rows that were read: an lstr for each partition
 *   answer    = columns be16, rows be32, specs lstr, rows to the end */
#ifndef SERVER_EXECUTE_CAS_WIRE_H
#define SERVER_EXECUTE_CAS_WIRE_H

#include "server/execute/cas.h"
#include "server/execute/execute.h"

/* Appends an operation of a client of this node, which is in the datacenter dc. */
void cas_put(struct buf *out, const struct message_cas *c, struct bytes dc);
/* Makes the operation of another node's client, whose bytes may be hostile, by this node's schema.
 * *out was zeroed, and its memory is made here; cas_forget() frees it, also after an error. Returns
 * ERR_CORRUPT, or ERR_NOT_FOUND when the statements do not mean the same here: the table is another
 * one, or the key is made anew with each execution. */
err_t cas_take(struct execute_host *h, struct bytes b, struct message_cas *out) MUST_USE;
void cas_forget(struct message_cas *c);

/* Appends the outcome of an operation that ended with err. False if there is nothing but that to be
 * told: nothing was done. */
bool cas_put_outcome(struct buf *out, const struct message_cas *c, err_t err) MUST_USE;
/* Takes it: c is as if its outcome had been found here. Returns the error for which that is.
 * ERR_CORRUPT: it is none. */
err_t cas_take_outcome(struct bytes b, struct message_cas *c) MUST_USE;

#endif
