/* The SSTables below a directory, with their tables and what is told of their schema. Below it may
 * be, of any number of nodes:
 *
 *   <keyspace>/<table>-<id>/snapshots/<tag>/   a snapshot; with its schema.cql it may lie anywhere
 *   <keyspace>/<table>[-<id>]/                 files as they are in use: the tag "live"
 *   <keyspace>/<table>-<id>/backups/           incremental backups: the tag "backups"
 *   <node>/<tag>/meta/manifest.json            a backup of Medusa's, full or differential
 *   manifest.json, <keyspace>/<table>-<id>/    what `medusa download` makes: the tag "download"
 *
 * Files of different times can bring deleted rows back, so where there are several tags the user
 * chooses. */
#ifndef TOOLS_MIGRATE_FOUND_H
#define TOOLS_MIGRATE_FOUND_H

#include "cql/sstable/reader.h"
#include "tools/migrate/options.h"
#include "tools/migrate/schema_file.h"

struct found_table {
    struct bytes keyspace, name; /* of letters, digits and _ */
    /* Its snapshot's schema.cql, or null. */
    struct bytes schema;
    /* Its schema is Medusa's, which does not tell of dropped columns. */
    bool may_lack_columns;
    /* The name of the first directory that was read, "<table>-<id>"; null if none had an id. */
    struct bytes directory;
    bool has_several_ids;
    size_t files_count;
    struct local_shards local_shards;
    /* Whoever looks at TO sets these. */
    bool is_at_to, is_view;
    uint8_t id[16];
};

struct found_file {
    const char *path; /* of Data.db */
    struct found_table *table;
    uint64_t bytes;
    int64_t modified_s;
    /* The ranges that its node was a replica of; NULL if they are not known. */
    const struct sstable_ranges *ranges;
};

struct found {
    struct found_file *files;
    struct found_table **tables;
    struct made *statements;
    size_t files_count, tables_count, statements_count;
    /* Files that are missing, directories that cannot be read and the like: each has been named on
     * standard error. */
    uint32_t problems;
    bool lacks_masks; /* the statements are Medusa's, which does not record them */
};

/* Looks below an absolute path for what the options ask for: tags and keyspaces, never Cassandra's
 * own. *out is in a. Returns an error with a message if there is nothing, if a tag must be
 * chosen, or if it is not known which files Cassandra would serve. */
err_t found_below(const char *directory, const struct migrate_options *o, struct arena *a,
                  struct found *out, struct fail *fail) MUST_USE;
/* Reads the files of the counter tables that TO has, and sums their local shards. The caller frees
 * each table's local_shards. Returns an error with a message if there are too many, or when *stop
 * is set. */
err_t found_sum_local_shards(const struct found *f, const _Atomic bool *stop,
                             struct fail *fail) MUST_USE;

#endif
