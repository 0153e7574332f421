/* What a backup of the cluster asks of a shard: rows of a table as the cluster's replicas have
 * them, and such rows written back to all replicas. The shard coordinates as it does for clients,
 * so a backup knows nothing of nodes and shards, and fits into a cluster of any size.
 *
 * Rows come in *pieces* of about a megabyte. Where a piece ends is up to the partitions in it, and
 * its bytes depend on nothing but the rows: what did not change makes the same pieces again.
 *
 * The asker lends one of these structs with the question (message_admin.data). */
#ifndef SERVER_BACKUP_ROWS_BACKUP_H
#define SERVER_BACKUP_ROWS_BACKUP_H

#include "server/shard/admin_call.h"

struct shard;

/* Makes the part of a shard that answers these questions, and adds it. */
void backup_new(struct shard *s);

/* ADMIN_BACKUP_READ: the next piece. A zeroed one begins with the table. */
struct backup_read {
    const char *table; /* "keyspace.table" */
    uint16_t cl;
    /* Where it goes on; the shard moves it. */
    bool begun, partition_done, rows_begun;
    struct buf pk, ck;
    /* Reply: whole partitions, or parts of large ones, as cql/data/read.h lays out results. The
     * asker frees it. */
    struct buf rows;
    uint64_t rows_count;
    bool more;
};
void backup_read_free(struct backup_read *x);

/* ADMIN_BACKUP_WRITE: writes a piece with the timestamps that its rows have. */
struct backup_write {
    const char *table;
    uint16_t cl;
    /* The table as it was then. NULL: the piece is one of an SSTable (server/coord/import.h), which
     * is only looked at with only_checks. The result has a "warning" then, if there is one, and
     * ERR_INVALID says that something is wrong with its file. */
    const struct table *was;
    bool only_checks;
    struct bytes rows;
    uint64_t rows_count; /* reply, but of an SSTable */
};

/* ADMIN_BACKUP_SCHEMA: a CREATE statement. */
struct backup_schema {
    struct bytes statement;
};

#endif
