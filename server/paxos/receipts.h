/* Receipts keep an operation that its client sends again from being applied twice. The client names
 * all its attempts with one id (message_cas.receipt). An operation that writes also writes its
 * answer under that id, and one that finds a receipt gives that answer and writes nothing. A client
 * sends each attempt once, so an operation that finds the number of its own attempt in the receipt
 * is another call that has drawn the same id, and is applied.
 *
 * A receipt is a row of the keyspace's table of request tokens, with the token of its partition. So
 * it is streamed and repaired with its range, until it expires. It is attached to the mutation
 * (cql/data/attached.h), so it is decided and written with it. A majority has therefore written it
 * before any later decision, and the next PREPARE finds it. Until the feature SPARES is in force,
 * receipts are written to each replica's own system.paxos.
 *
 *   ids    = 16 bytes *
 *   found  = (id 16 bytes, answer lstr) *
 *   answer = [128 | attempt u8], the row of item_result_read(), which begins below 128 */
#ifndef SERVER_PAXOS_RECEIPTS_H
#define SERVER_PAXOS_RECEIPTS_H

#include "server/execute/cas.h"

/* Makes the commands that read a receipt of a partition with that token, and returns how many. */
enum { RECEIPT_PLACES = 2 };
size_t receipt_commands(const struct schema *s, struct bytes keyspace, struct token token,
                        const struct uuid *id, struct arena *a, struct read_command *out);
/* Appends what such a command has read to a list `found`. Returns ERR_CORRUPT. */
err_t receipt_put_found(struct buf *found, const struct uuid *id, struct bytes rows) MUST_USE;

/* If the operation has a receipt in `found`, or in a list of attached mutations, this makes that
 * its verdict and returns true. `found` may be any bytes. */
bool receipt_recall(const struct schema *s, struct message_cas *c, struct bytes found,
                    struct bytes attached);
/* Attaches the receipt to the operation's verdict, if that writes anything. */
void receipt_attach(const struct execute_host *h, struct message_cas *c);

#endif
