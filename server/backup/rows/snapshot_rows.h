/* What the snapshot commands ask of a shard. The asker lends the data of each question in
 * message_admin.data. Shards only read it, except where a field is marked as the reply. */
#ifndef SERVER_BACKUP_ROWS_SNAPSHOT_ROWS_H
#define SERVER_BACKUP_ROWS_SNAPSHOT_ROWS_H

#include "server/backup/rows/snapshot_ranges.h"
#include "server/shard/admin_call.h"

struct shard_list {
    uint32_t *ids;
    size_t count;
};
bool shard_list_has(const struct shard_list *list, uint32_t shard);

struct snapshot_table {
    const char *name; /* "keyspace.table" */
    struct uuid id;
    uint64_t incarnation, bytes;
    /* The shards that have rows of the table, and those among them whose rows are in its dump. */
    struct shard_list shards, dumped;
    /* Those that have runs beside their copy. */
    struct shard_list with_runs;
    /* Not stored, and set only in a list of the node's snapshots: the part of `bytes` that is in
     * files of the live table or of a snapshot before this one in the list. */
    uint64_t shared_bytes;
    /* NULL, or the first member of the table's entry in a manifest that is missing or malformed. */
    const char *bad_key;
};

struct snapshot_tables {
    struct snapshot_table *items;
    size_t count;
};
#define snapshot_tables_for_each(t, tables)                                                      \
    for (struct snapshot_table *t = (tables)->items; t && t < (tables)->items + (tables)->count; \
         t++)

/* ADMIN_COPY: dumps each table into directory/keyspace/table, which must exist, or copies it into
 * <shard> below that. Rows that are only in memory are left out. */
struct snapshot_copy {
    const char *directory;
    struct snapshot_tables tables;
    /* For each table: NULL, or the directory of a snapshot whose copies of it may be linked. */
    const char **earlier;
    /* The ranges that the snapshot records, and when it began. The shard fails if it has given up
     * any of them since. */
    const struct snapshot_ranges *ranges;
    size_t ranges_count;
    struct mono_us began;
    /* The reply, with one element for each table. The asker zeroes them. */
    struct snapshot_part {
        bool is_stored, is_dump, has_runs;
        uint64_t bytes;
    } *parts;
};

/* Which rows of a table are restored, and where they go. While the digest of the node's ranges is
 * the given one, which is not 0, the shard writes only to its own store. Otherwise it sends the
 * rows to all of their replicas, as it does those of a backup. */
struct snapshot_route {
    const struct token_set *tokens; /* NULL: all */
    uint64_t digest;
    uint16_t cl;
    /* The reply, which any shard may set. */
    _Atomic bool has_left_out, has_sent;
};

/* ADMIN_RESTORE: writes the shard's rows of these tables back. The reply in message_admin.number is
 * the number of rows. */
struct snapshot_restore {
    const char *directory;
    bool is_kept;        /* the rows are in the shard's own file, not in the directory */
    bool is_unflushed;   /* a shard that is listed may have no rows */
    struct bytes schema; /* of the snapshot, from schema_encode() */
    struct snapshot_tables tables;
    struct snapshot_route *routes; /* one for each table */
};

/* ADMIN_HOLDS: the data is a struct snapshot_tables. The reply replaces it with one of these for
 * each table. The table is found by its id and incarnation, and may be pending. */
struct snapshot_holding {
    uint64_t disk_bytes;
    bool is_in_memory, is_on_disk, has_holes;
    bool was_written; /* also if all of it has been deleted and purged */
};

/* ADMIN_KEEP: the data is an array of struct kept_table, for store_keep(). If it is null, the
 * same tables are kept as before. */

#endif
