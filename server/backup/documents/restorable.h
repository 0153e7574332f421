/* Which backup serves a restore, and which moments can be restored. These functions only look at a
 * catalog and a survey, so listbackups and restorebackup cannot disagree. */
#ifndef SERVER_BACKUP_DOCUMENTS_RESTORABLE_H
#define SERVER_BACKUP_DOCUMENTS_RESTORABLE_H

#include "server/backup/documents/catalog.h"

/* The backups that may be chosen. */
struct restore_scope {
    const struct catalog *catalog;
    struct backup_cluster cluster;
    int64_t until_ms;       /* when they must have ended; 0: at any time */
    const char *tag;        /* NULL: any */
    struct names keyspaces; /* that are wanted; none stands for all */
};

/* True if the entry is readable and of that cluster. A manifest of version 1 has no cluster id, and
 * belongs to any cluster of its name. */
bool restorable_is_of(const struct catalog_entry *e, const struct backup_cluster *cluster);
/* Sets *out to the distinct clusters of the catalog, and returns their number. */
size_t restorable_clusters(const struct catalog *c, struct arena *a, struct backup_cluster **out);
/* True if the text is the cluster's name, its id, or the first eight or more digits of its id. */
bool restorable_names_cluster(const char *text, const struct backup_cluster *cluster);

bool restorable_wants(const struct restore_scope *s, const char *keyspace);
/* True if the gap concerns a wanted keyspace. */
bool restorable_is_hit(const struct restore_scope *s, const struct archive_gap *gap);
/* Returns the same scope for only one keyspace. */
struct restore_scope restorable_narrow(const struct restore_scope *s, const char *keyspace,
                                       struct arena *a);
/* Returns the newest complete backup that has all wanted keyspaces, or else the newest of all, or
 * NULL. */
const struct catalog_entry *restorable_newest_backup(const struct restore_scope *s);
/* Returns the newest base that ended early enough for that moment, and that has left out no wanted
 * keyspace, or NULL. */
const struct catalog_entry *restorable_base_for(const struct restore_scope *s, int64_t at_ms);

/* Sets *out to the ascending spans in which all wanted keyspaces can be restored completely, and
 * returns their number. Both ends belong to a span. */
size_t restorable_spans(const struct restore_scope *s, const struct survey *v, struct arena *a,
                        struct time_span **out);
/* Returns the newest moment in these spans that is not after until_ms, or 0. */
int64_t restorable_newest_ms(const struct restore_scope *s, const struct survey *v,
                             int64_t until_ms);
/* Returns how far the newest moment may be behind the last archived write if no node has failed.
 * The nodes send their logs at different times. */
int64_t restorable_usual_lag_ms(const struct survey *v);
/* True if the logs end in the gap, so that the nodes may still send what it lacks. */
bool restorable_is_open(const struct survey *v, const struct archive_gap *gap);
/* True if the archive has no log at all, although its first round should have been sent by now. */
bool restorable_lacks_logs(const struct survey *v, int64_t now_ms);

/* Returns "2027-01-05T14:03:00.000Z". */
const char *backup_time_text(struct arena *a, int64_t ms);

#endif
