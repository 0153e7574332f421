/* The table in which a keyspace keeps what its replicas have voted on conditional updates. It is
 * made with the first of them that needs votes, in the keyspace itself: so what is known of a
 * partition's rounds has the replicas of the partition, is repaired like it, and moves with it.
 * Clients neither see nor change it. */
#ifndef CQL_SCHEMA_ROUNDS_H
#define CQL_SCHEMA_ROUNDS_H

#include "cql/schema/schema.h"

#define ROUNDS_TABLE "helenus_rounds"
/* key: the serialised partition key, which gives it the partition's token. The others are as
 * server/paxos/state.h has them: each is only replaced by one of a higher ballot, which is the
 * timestamp of its cell. Witnesses of transactions are rows of it, too (server/paxos/cells.h). */
#define ROUNDS_COLUMNS                                                                    \
    "key blob, table_id uuid, promised blob, accepted blob, committed blob, PRIMARY KEY " \
    "(key, table_id)"
/* The table has this comment if it was created with the feature FLOORS in force. Every increase of
 * a grace period since any of its decisions has then been recorded (purged.h). */
#define ROUNDS_COMMENT "Paxos state with floors"

/* A replica that does not remember to have written a decision of the last ROUNDS_AGAIN_S writes it
 * again, whatever its table says of deletions: while a decision is new others build on it. So in
 * such a keyspace deletions are purged only when they are older than that, and than clocks may be
 * apart: or a row that was deleted meanwhile would be back. */
enum { ROUNDS_AGAIN_S = 600, ROUNDS_CLOCKS_S = 60 };

static inline bool table_is_rounds(const struct table *t)
{
    return t->is_hidden && !t->is_system && bytes_equal_str(t->name, ROUNDS_TABLE);
}
/* Returns that table of a keyspace, or NULL if there were no votes in it yet. */
static inline const struct table *rounds_of(const struct schema *s, struct bytes keyspace)
{
    const struct table *t = schema_table(s, keyspace, bytes_str(ROUNDS_TABLE));
    return t && table_is_rounds(t) ? t : NULL;
}

#endif
