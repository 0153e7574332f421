/* Dumps: how a snapshot stores the small tables of a shard. An LMDB file for each would cost far
 * more than its rows, so every shard appends the entries of such a table to one file, as a
 * *section*. FORMAT.md specifies it. */
#ifndef STORAGE_JOBS_DUMP_H
#define STORAGE_JOBS_DUMP_H

#include "storage/store.h"

/* The name of the file, in the directory of its table. */
#define DUMP_FILE "shards.dump"

/* A table whose pages take more than this on a shard is not dumped there. */
enum { DUMP_TABLE_BYTES_MAX = 1 << 20 };

struct dump_item {
    /* The table's slot in the schema. The level must have its record there, and not that of an
     * earlier incarnation. */
    uint32_t slot;
    /* The table's directory, which exists. NULL: the item is passed over. */
    const char *directory;
    /* The size of its section; 0: the table is too large. */
    size_t bytes;
};

struct kv_txn;

/* Appends the section of a table as the reader of s's environment sees it, and sets item->bytes.
 * The file is not synced. Any thread may call this. */
err_t dump_append(const struct store *s, struct kv_txn *reader, struct dump_item *item,
                  struct fail *fail) MUST_USE;
/* Opens the section of that shard as a store that can only be read. Returns ERR_CORRUPT with a
 * message if it is damaged or missing, or is not of table t. */
err_t dump_open(const char *directory, uint32_t shard, const struct table *t, struct store **out,
                struct fail *fail) MUST_USE;

#endif
