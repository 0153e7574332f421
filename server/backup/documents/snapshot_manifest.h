/* The file manifest.json of a snapshot (server/backup/files/snapshots.h). */
#ifndef SERVER_BACKUP_DOCUMENTS_SNAPSHOT_MANIFEST_H
#define SERVER_BACKUP_DOCUMENTS_SNAPSHOT_MANIFEST_H

#include "cql/base/map.h"
#include "server/backup/documents/codec.h"
#include "server/backup/rows/snapshot_rows.h"

/* The versions of a manifest. */
enum { SNAPSHOT_WITHOUT_DUMPS = 1, SNAPSHOT_WITH_DUMPS = 2, SNAPSHOT_WITH_RUNS = 3 };

struct snapshot_manifest {
    int64_t version;
    const char *tag, *product;
    int64_t created_ms;
    int64_t expires_ms; /* 0: never */
    uint32_t shards_count, ignore_msb;
    /* True for an automatic snapshot, whose tables the shards keep in their own files. */
    bool is_kept;
    /* Releases up to 0.2.4 set this if the snapshot may lack the rows that were in memory. */
    bool is_unflushed;
    struct snapshot_tables tables;
    /* The node's ranges in each keyspace. Snapshots of earlier releases have none. */
    struct snapshot_ranges *ranges;
    size_t ranges_count;
    const char *cluster_id; /* NULL in snapshots of earlier releases */
    /* True for the automatic snapshot of a DROP KEYSPACE. Earlier releases did not set it. */
    bool drops_keyspace;
    /* A later table with one of its names has been dropped. That may have been a restored copy with
     * more masks or fewer grants, and need not have left a snapshot. */
    bool is_superseded;
    /* True if the schema and the grants are those of the moment of a DROP. The grants are those on
     * all for which snapshot_has_dropped() is true. */
    bool has_grants;
    struct snapshot_grant {
        const char *resource;
        uint32_t role, permissions;
    } *grants;
    size_t grants_count;

    /* The remaining fields are not stored. They are set when a manifest is read. */
    const char *directory;
    /* NULL, or a member that is missing or malformed. Then the snapshot must not be restored. */
    const char *bad_key;
};
codec_members snapshot_manifest_members;

/* Decodes all valid members, and sets out->bad_key if there are others. The JSON may be NULL.
 * Returns true if at least the tag and the names of the tables are valid.
 *
 * Such a snapshot must be listed even if it has a bad_key. Otherwise the shards would delete the
 * rows of an automatic snapshot before anybody could correct its manifest. */
bool snapshot_manifest_decode(json_t *json, struct arena *a,
                              struct snapshot_manifest *out) MUST_USE;

/* Returns the recorded ranges of a keyspace, or NULL. */
const struct snapshot_ranges *snapshot_manifest_ranges(const struct snapshot_manifest *m,
                                                       struct bytes keyspace);

static inline struct bytes snapshot_table_keyspace(const struct snapshot_table *t)
{
    return bytes_of(t->name, strcspn(t->name, "."));
}

/* True for the automatic snapshot of a DROP TABLE or DROP KEYSPACE. */
bool snapshot_is_of_drop(const struct snapshot_manifest *m);
/* For a snapshot of an earlier release, this is a guess from its tag. */
bool snapshot_is_of_dropped_keyspace(const struct snapshot_manifest *m, struct bytes keyspace);
/* True if the snapshot of a DROP has that table or all of its keyspace. The table may be null. */
bool snapshot_has_dropped(const struct snapshot_manifest *m, struct bytes keyspace,
                          struct bytes table);

/* Removes the tables of which no shard has rows. */
void snapshot_tables_remove_empty(struct snapshot_tables *tables);
/* Returns a map from "keyspace.table" to struct snapshot_table. The caller frees it. */
struct map snapshot_tables_by_name(const struct snapshot_tables *tables);

/* --- Stored manifests ------------------------------------------------------------------------- */

/* These work on JSON, because they must include the members that only a later version knows. */

/* The checksum covers all other members, and the content of the snapshot's file `schema`. */
#define SNAPSHOT_CHECKSUM_KEY   "crc32c"
#define SNAPSHOT_SUPERSEDED_KEY "superseded"
void snapshot_json_set_checksum(json_t *manifest, struct bytes schema);
/* Returns false if the checksum is wrong. Manifests of older programs have none. */
bool snapshot_json_is_intact(json_t *manifest, struct bytes schema);
void snapshot_json_remove_tables(json_t *manifest, const struct snapshot_tables *tables);

/* --- The snapshots of a node ------------------------------------------------------------------ */

struct snapshot_list {
    struct snapshot_manifest *items;
    size_t count;
    int error; /* 0, or the errno for which some snapshots may be missing */
};
#define snapshot_list_for_each(m, list) \
    for (struct snapshot_manifest *m = (list)->items; m && m < (list)->items + (list)->count; m++)

/* Returns the tables of the automatic snapshots, as the data of ADMIN_KEEP. That is null if the
 * list has an error. */
struct bytes snapshot_list_kept(const struct snapshot_list *list, struct arena *a);
/* Returns the reply to ADMIN_SNAPSHOTS. It points to the texts of the list. */
struct bytes snapshot_list_entries(const struct snapshot_list *list, struct arena *a);

#endif
