/* See losses.h. */
#include "cql/schema/losses.h"

#include "cql/schema/rounds.h"

/* Entries of indexes are checked against their rows. Rows of a change log and of the system
 * keyspaces, except for the denylist, are history. A vote that comes back is below a floor
 * (server/paxos/README.md). */
static bool has_deletions_to_keep(const struct table *t)
{
    if (t->ks->is_system)
        return bytes_equal_str(t->name, "partition_denylist");
    return t->base == NULL && t->kind != TABLE_KIND_CHANGE_LOG && !table_is_rounds(t);
}

bool loss_may_uncover(const struct table *t, enum lost_part lost, enum remaining_rows rows,
                      bool is_alone)
{
    /* Without another replica nothing spreads, and reads fail until the operator decides. */
    if (is_alone || replication_factor_total(&t->ks->replication) <= 1 || !has_deletions_to_keep(t))
        return false;
    /* The level stores nothing that its own tombstones cover. */
    if (lost == LOST_OF_LEVEL && rows == ROWS_IN_LEVEL)
        return false;
    /* The other proofs need to know the rules of all purges so far. The mode ttl also purges
     * without a repair, but only what covers expired data. The mode disabled proves no more than
     * the mode repair, because this node may not know yet that the table has left it. */
    const struct purge_records *p = &t->purged;
    if (p->until_s || p->last_fence_us || gc_traits(&t->options)->follows == GC_FOLLOWS_CLOCK)
        return true;
    /* A tombstone is purged only after a repair in which this replica has flushed it. */
    if (lost == LOST_OF_LOG)
        return false;
    /* What arrives after that repair is newer than the tombstone, or is refused (purged.h). A
     * longer grace period would have let older writes in. */
    return rows != ROWS_IN_UNREPAIRED_RUN || p->shortened_s;
}
