/* Which SSTables in Cassandra's directories are live: those that Cassandra would serve if it were
 * started on them. These functions wait for the disk. */
#ifndef CQL_SSTABLE_FILES_LIVE_H
#define CQL_SSTABLE_FILES_LIVE_H

#include "cql/base/buf.h"

struct live_sstable {
    const char *path; /* of Data.db */
    size_t directory; /* its index among those that were given */
};

struct live_listing {
    struct live_sstable *sstables; /* in the order of the directories, and of their names */
    /* The files that Cassandra's start would delete: SSTables that a transaction log disowns, and
     * the logs. If they are deleted in this order, the same SSTables are live at every step. */
    const char **leftovers;
    /* A line for the user about each SSTable that is skipped. */
    const char **notes;
    /* The path of each Data.db that is missing although other files of its SSTable are there. */
    const char **missing;
    size_t sstables_count, leftovers_count, notes_count, missing_count;
};

/* Lists the live SSTables of some directories, in a. All data directories of a node must be given
 * in one call, because a transaction may be committed in the log of only one of them. Returns the
 * errors of sstable_files_list(), or ERR_CORRUPT if a transaction log does not tell which SSTables
 * are live. The message names the file. */
err_t live_list(const char *const *directories, size_t count, struct arena *a,
                struct live_listing *out, struct fail *fail) MUST_USE;

/* True if the name is that of any file of an SSTable, except a temporary one. */
bool live_is_component(const char *name);

/* Returns "orders" for the name of a table's directory, "orders-<32 hex digits>"; else null. */
struct bytes live_table_name(struct bytes directory_name);

/* A table that is dropped and created again gets a directory with another id, and Cassandra ignores
 * the old one. This compares the directory at an absolute path with the others of the same table
 * name beside it, except the one named `ignored` (or NULL). *is_dropped is set if the directory has
 * the automatic snapshot of a DROP and another has succeeded it. Returns ERR_INVALID with a message
 * if it is not certain whether the directory is that of the live table. */
err_t live_check_table(const char *path, const char *ignored, bool *is_dropped,
                       struct fail *fail) MUST_USE;

/* True if the table's directory has a snapshot whose tag begins so, such as "dropped-". */
bool live_has_snapshot(const char *path, const char *tag_prefix);

#endif
