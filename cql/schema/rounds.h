/* The table in which a keyspace keeps what its replicas have voted on conditional updates. It is in
 * the keyspace itself: so what is known of a partition's rounds has the replicas of the partition,
 * is repaired like it, and moves with it. Clients neither see nor change it.
 *
 * It is made with the keyspace's first table, so that no request needs a change of metadata. It is
 * then *reserved*: replicas vote in it, but repairs and purges ignore it. It is *in use* once the
 * metadata log has recorded that there are votes (server/paxos/first_votes.h). */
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
 * a grace period since any of its decisions has then been recorded (purge_records.h). */
#define ROUNDS_COMMENT "Paxos state with floors"
/* It has this one if the feature FLOORED_PURGES was in force too. No purge has then passed a
 * floor. */
#define ROUNDS_COMMENT_FLOORED ROUNDS_COMMENT " that limit purges"
/* It has this one if it was created as reserved. */
#define ROUNDS_COMMENT_RESERVED ROUNDS_COMMENT " from its first use"

/* Appends the statement that creates the table as reserved. */
void rounds_put_creation(struct bytes keyspace, struct buf *out);
/* Makes a schema without the keyspace's reserved table, if that is its only one. Otherwise returns
 * NULL. For any votes in it, this is the same as if the keyspace were dropped. */
struct schema *schema_release_rounds(const struct schema *s, struct bytes keyspace);

/* A proposal is *late* this long after it was first made. It is then not merged into a new
 * proposal, and is written only together with the tombstones that hide it. */
enum { ROUNDS_LATE_S = 5 };
/* A replica may write the witness of a transaction again for ROUNDS_AGAIN_S. Until purges wait for
 * floors, the same holds for the rows of any decision. Their tombstones are therefore kept for that
 * time, plus a margin for clocks. */
enum { ROUNDS_AGAIN_S = 600, ROUNDS_CLOCKS_S = 60 };

/* True if a floor was raised after the keyspace's purged.floored_s. An earlier one may be of an
 * older version, which did not write late decisions on all replicas first. */
static inline bool floor_limits_purges(int64_t floor_s, int64_t floored_s)
{
    return floored_s && floor_s >= floored_s;
}

static inline bool table_is_rounds(const struct table *t)
{
    return t->kind == TABLE_KIND_ROUNDS;
}
static inline bool rounds_began_reserved(const struct table *rounds)
{
    return bytes_equal_str(rounds->options.comment, ROUNDS_COMMENT_RESERVED);
}
static inline bool table_is_reserved(const struct table *t)
{
    return table_is_rounds(t) && t->purged.floored_s == 0 && rounds_began_reserved(t);
}
/* True for a table of rounds from before the feature FLOORED_PURGES, until it has floored_s. */
static inline bool rounds_await_floors(const struct table *t)
{
    return table_is_rounds(t) && t->purged.floored_s == 0 && !rounds_began_reserved(t);
}
/* Returns that table of a keyspace, or NULL. */
static inline const struct table *rounds_of(const struct schema *s, struct bytes keyspace)
{
    const struct table *t = schema_table(s, keyspace, bytes_str(ROUNDS_TABLE));
    return t && table_is_rounds(t) ? t : NULL;
}
/* Likewise, but returns NULL for one that is reserved. */
static inline const struct table *rounds_in_use(const struct schema *s, struct bytes keyspace)
{
    const struct table *t = rounds_of(s, keyspace);
    return t && !table_is_reserved(t) ? t : NULL;
}
/* True if rows that are copied from another replica go through the commit log. Paxos relies on
 * copied votes and rows, so in a keyspace with Paxos state they do even without durable_writes. */
static inline bool copy_is_logged(const struct schema *s, const struct table *t)
{
    return t->ks->durable_writes || rounds_of(s, t->keyspace);
}

#endif
