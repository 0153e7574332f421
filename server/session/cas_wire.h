/* Conditional updates as bytes, for the node that judges them in the place of this one: it has the
 * only replica, or leads all operations on a partition that many want.
 *
 *   operation = token be64, flags u8 (1: a read), serial u8, commit u8, protocol version u8,
 *               batch u8, datacenter of the client's node lstr, table id 16 bytes,
 *               incarnation varint, key lstr; of an update also now_s zigzag, timestamp zigzag,
 *               count varint, (keyspace value, text lstr, count varint, value *) *, and with
 *               transactional tables 16 bytes that sum up its partitions and columns
 *   value     = 0: null, 1: unset, or its length + 2 as a varint and its bytes
 *   outcome   = kind u8 (0 an answer, 1 late, 2 refused), then
 *               columns be16, rows be32, specs lstr, rows to the end; stage u8 and, if there
 *               were any, contentions be16; or the text */
#ifndef SERVER_SESSION_CAS_WIRE_H
#define SERVER_SESSION_CAS_WIRE_H

#include "server/session/cas.h"
#include "server/session/session.h"

/* Appends an operation of a client of this node, which is in that datacenter. */
void cas_put(struct buf *out, const struct message_cas *c, struct bytes dc);
/* Makes the operation of another node's client, whose bytes may be hostile, by this node's schema.
 * *out was zeroed, and its memory is made here; cas_forget() frees it, also after an error. Returns
 * ERR_CORRUPT, or ERR_NOT_FOUND when the statements do not mean the same here: the table is another
 * one, or the key is made anew with each execution. */
err_t cas_take(struct session_host *h, struct bytes b, struct message_cas *out) MUST_USE;
void cas_forget(struct message_cas *c);

/* Appends the outcome of an operation that ended with err. False if there is nothing but that to be
 * told: nothing was done. */
bool cas_put_outcome(struct buf *out, const struct message_cas *c, err_t err) MUST_USE;
/* Takes it: c is as if its outcome had been found here. Returns the error for which that is.
 * ERR_CORRUPT: it is none. */
err_t cas_take_outcome(struct bytes b, struct message_cas *c) MUST_USE;

#endif
