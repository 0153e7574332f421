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

#include "server/backup/rows/read_sum.h"
#include "server/shard/admin_call.h"

struct restore_map;
struct shard;

/* Makes the part of a shard that answers these questions, and adds it. */
void backup_new(struct shard *s);

/* True if the keyspace has tables whose writes do not go through the commit log. */
static inline bool backup_bypasses_log(const struct schema *s, const struct keyspace *ks)
{
    return !ks->is_system && !ks->is_virtual && !ks->durable_writes &&
           schema_next_table(s, ks, &(size_t){0});
}

struct backup_table {
    const char *name; /* "keyspace.table" */
    struct uuid id;
};
/* Returns NULL if the table has been dropped. */
const struct table *backup_find_table(const struct schema *s, const struct backup_table *named);
struct backup_table backup_table_of(const struct table *t, struct arena *a);
/* Returns the consistency level at which a backup with that level reads the table. */
uint16_t backup_level_of(const struct table *t, uint16_t cl);

/* The tokens with after < token <= to. */
struct backup_range {
    struct token after, to;
};

/* Where the reading of a range goes on. */
struct backup_position {
    bool begun, partition_done, rows_begun;
    struct buf pk, ck;
};
/* Copies the keys into the buffers that `to` has. */
void backup_position_copy(struct backup_position *to, const struct backup_position *from);

/* ADMIN_BACKUP_READ: the next piece of these ranges, which ascend. */
struct backup_read {
    struct uuid table;
    uint16_t cl;
    bool keeps_tombstones;
    /* NULL, or the sum to which the shard adds what it reads. Not with keeps_tombstones. */
    struct backup_sum *sum;
    const struct backup_range *ranges;
    size_t ranges_count;
    /* Where it goes on; the shard moves it. Nothing is left when range is ranges_count. */
    size_t range;
    struct backup_position at;
    /* Reply: whole partitions, or parts of large ones, as cql/data/read.h lays out results. The
     * asker frees it. */
    struct buf rows;
    uint64_t rows_count;
};
void backup_read_free(struct backup_read *x);

/* ADMIN_BACKUP_WRITE: writes a piece with the timestamps that its rows have. */
struct backup_write {
    struct uuid table;
    uint16_t cl;
    /* From the table as it was then; only its columns and flags are used. NULL: the piece is one of
     * an SSTable (server/coord/import.h), which is only looked at with only_checks. The result has
     * a "warning" then, if there is one, and ERR_INVALID says that something is wrong with its
     * file. */
    const struct restore_map *map;
    bool only_checks;
    /* The piece has tombstones, and later pieces may have rows that these delete. */
    bool renews_deletions;
    struct bytes rows;
    uint64_t rows_count; /* reply, but of an SSTable */
};

/* ADMIN_BACKUP_SCHEMA: a statement that changes the schema, or roles and permissions. The
 * result is {"warnings": [text]}. */
struct backup_schema {
    struct bytes statement;
    bool about_roles;
    const struct cidr_group *cidr_group; /* NULL, or the change to make instead of a statement */
};

#endif
