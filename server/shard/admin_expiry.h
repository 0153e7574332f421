/* ADMIN_EXPIRY: a shard looks for data that keeps a table's TTL limit from coming into force
 * (cql/schema/expiry.h). One call looks at EXPIRY_LEAVES leaves of the table's Merkle tree.
 *
 * It takes {"table": "keyspace.table", "leaf": the first one}, and answers {"wait": an enum
 * expiry_wait, "expiry_s": a second by which all data in these leaves has expired}. With
 * EXPIRY_AWAITS_DELETION, "row" names a row without a TTL. If "is_searching" is true instead, the
 * same question is to be asked again. */
#ifndef SERVER_SHARD_ADMIN_EXPIRY_H
#define SERVER_SHARD_ADMIN_EXPIRY_H

#include "storage/level/leaves.h"

enum { EXPIRY_LEAVES = TREE_LEAVES / 64, EXPIRY_KEY_BYTES_MAX = 200 };

/* Of the answers of several shards, the greatest counts. */
enum expiry_wait {
    EXPIRY_BOUNDED,
    /* The Merkle tree cannot tell yet. */
    EXPIRY_AWAITS_TREE,
    /* Writes from before the limit may be in hints, in Paxos votes, or only on other replicas. */
    EXPIRY_AWAITS_REPAIR,
    /* Some value has no TTL. */
    EXPIRY_AWAITS_DELETION,
};

#endif
