/* The rows of the tables that keep votes. */
#ifndef SERVER_PAXOS_CELLS_H
#define SERVER_PAXOS_CELLS_H

#include "cql/data/read.h"
#include "server/paxos/state.h"

/* The deletion time of a tombstone that the next flush or sweep may purge. */
enum { CELLS_LONG_AGO_S = 1 };

/* Returns system.paxos, of which each shard has its own rows. */
const struct table *cells_own_table(const struct schema *s);
struct cell cells_make(const struct table *t, const char *column, int64_t us, struct bytes value);

/* Return the clustering key in a table of rounds: of the state of a table's partition, and of the
 * witness of a transaction. A witness has the column `committed` alone, with the intent less its
 * mutation. */
struct bytes cells_state_ck(const struct table *rounds, const struct uuid *table_id,
                            struct arena *a);
struct bytes cells_witness_ck(const struct table *rounds, struct ballot id, struct arena *a);
/* The reverse of cells_state_ck(). ERR_CORRUPT. */
err_t cells_id_of_ck(const struct table *rounds, struct bytes ck, struct arena *a,
                     struct uuid *out) MUST_USE;
/* Returns the table whose state a row is. Returns NULL if that was dropped, or for a witness. */
const struct table *cells_table_of_ck(const struct schema *s, const struct table *rounds,
                                      struct bytes ck, struct arena *a);
/* Returns a value of `accepted` that holds no proposal. In a merge it replaces the proposals up to
 * this ballot, and no later one. It must be written in one row with the decision that has this
 * ballot. */
struct bytes cells_cleared(struct ballot decided, struct arena *a);
/* Sets what a row of a table of rounds has of a state, which points into it. ERR_CORRUPT. */
err_t cells_get_state(const struct table *rounds, struct bytes body,
                      struct round_state *out) MUST_USE;
/* True if the row that has this key and this state is a witness. */
bool cells_is_witness(const struct table *rounds, struct bytes ck, const struct round_state *s,
                      struct arena *a);
/* Returns the command that reads one row of a table of rounds. *key must outlive it. */
struct read_command cells_command(const struct table *rounds, const struct bytes *key,
                                  struct bytes ck, struct arena *a);

#endif
