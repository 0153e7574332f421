/* The documents in a backup location: the manifest of a complete backup, the record of an
 * unfinished one, and the state of a cluster in its archive. server/backup/FORMAT.md specifies
 * them. */
#ifndef SERVER_BACKUP_DOCUMENTS_MANIFEST_H
#define SERVER_BACKUP_DOCUMENTS_MANIFEST_H

#include "cql/data/consistency.h"
#include "server/backup/documents/codec.h"
#include "server/backup/documents/location.h"
#include "server/backup/rows/backup.h"

enum { MANIFEST_VERSION = 2 };

/* The token ranges of a table that one task has still to read. */
struct backup_share {
    const struct backup_range *ranges; /* ascending */
    size_t ranges_count;
    struct backup_position at; /* in the first range */
};

/* The pieces of a table: some are named directly, and the others in lists. */
struct manifest_files {
    struct names pieces, lists;
    uint64_t count;
};

/* Token ranges of a table whose pieces a later backup can reuse without reading the rows. */
struct backup_section {
    const struct backup_range *ranges; /* ascending */
    size_t ranges_count;
    struct backup_sum sum;
    /* A hash of the table's dropped columns, whose cells a read leaves out. */
    uint64_t drops;
    const char *list; /* of its pieces */
    uint64_t pieces_count, rows, bytes;
};

struct manifest_table {
    struct backup_table table;
    uint64_t incarnation, rows, bytes;
    struct manifest_files files;
    /* A restore needs none of them: `files` has their pieces too. */
    struct backup_section *sections;
    size_t sections_count, sections_cap;
    /* Only in the manifest of a moment: the table was not created or truncated after its base
     * began. */
    bool is_in_base;
    /* Only in a record. A table is divided into shares when the backup begins to read it. */
    bool is_divided;
    struct backup_share *shares;
    size_t shares_count;
};

/* A backup compares the stored copy of a piece if the first 32 bits of its name equal the turn,
 * modulo the period. For the others it is enough that they exist. A period of 0 compares all. */
struct piece_check {
    uint32_t period, turn;
};

struct backup_cluster {
    const char *name;
    const char *id; /* NULL in a manifest of version 1 */
};
struct backup_cluster backup_cluster_copy(const struct backup_cluster *c, struct arena *a);

/* The part of a manifest by which backups are listed and chosen. */
struct manifest_head {
    struct backup_cluster cluster;
    int64_t created_ms;
    int64_t finished_ms; /* 0 in a record, and in a manifest of version 1 */
    bool is_base;
    struct names keyspaces;
    /* The keyspaces that a base lacks because they were unavailable. */
    struct names left_out;
};

/* A manifest or a record. It begins zeroed, and its arena holds all that it points to. */
struct manifest {
    struct arena arena;
    int64_t version;
    struct manifest_head head;
    const char *product;
    enum consistency cl;
    struct manifest_table *tables;
    size_t tables_count;
    /* Not in a record. `roles` is empty if the cluster has none. */
    struct bytes schema, roles;
    /* Not in a record. Each partition of which the schema records a forced purge was read after
     * that record was made. */
    bool follows_purges;
    struct manifest_run {
        const char *tag, *id, *host;
        int64_t recorded_ms;
        bool is_stopped;
        struct piece_check check;
        struct names asked; /* keyspaces; none stands for all */
    } run;                  /* only in a record */
};

struct keyspace_replicas {
    const char *keyspace;
    struct names *sets; /* each distinct set of replicas, as host ids */
    size_t sets_count;
};

/* The schema, the roles and the replicas of a cluster at one epoch. */
struct cluster_state {
    struct names keyspaces;
    /* Only of the keyspaces whose writes go through the commit log. */
    struct keyspace_replicas *replicas;
    size_t replicas_count;
    struct bytes schema, roles;
};

/* True if the writes of that keyspace go through the commit log. */
bool cluster_state_logs(const struct cluster_state *s, struct bytes keyspace);

codec_members manifest_members, record_members; /* of struct manifest */
codec_members cluster_state_members;
/* Only the value of the member "replicas" of a struct cluster_state. */
codec_members cluster_replicas_members;
codec_members piece_list_members; /* of struct names */
codec_members backup_share_members, backup_table_members, backup_sum_members, piece_check_members;
/* A consistency level, stored by its name. */
void codec_consistency(struct codec *c, const char *key, enum consistency *cl);

struct manifest_totals {
    uint64_t tables, rows, bytes, files;
};
struct manifest_totals manifest_totals(const struct manifest *m);
/* Leaves it zeroed. */
void manifest_free(struct manifest *m);

#endif
