/* What a location contains: a summary of each backup, and a survey of the archive of a continuous
 * backup. */
#ifndef SERVER_BACKUP_DOCUMENTS_CATALOG_H
#define SERVER_BACKUP_DOCUMENTS_CATALOG_H

#include "server/backup/documents/manifest.h"

enum {
    /* A base serves restores to times that are at least so much later than its end, because clocks
     * differ. */
    BASE_MARGIN_MS = 1000,
    /* The archive must reach so far beyond the time of a restore, for the rest of batches and
     * transactions that were under way. */
    SETTLE_MS = 5000,
};

enum backup_state { BACKUP_COMPLETE, BACKUP_RUNNING, BACKUP_INTERRUPTED, BACKUP_UNREADABLE };

struct catalog_entry {
    const char *tag;
    enum backup_state state;
    /* Why the backup is unreadable. The fields below are zeroed in that case. */
    err_t err;
    const char *problem;
    struct manifest_head head;
    struct manifest_totals totals;
};

/* It begins zeroed, and its arena holds all that it points to. */
struct catalog {
    struct arena arena;
    struct catalog_entry *entries; /* by the time at which they began, the oldest first */
    size_t count;
};
#define catalog_for_each(entry, catalog)                         \
    for (const struct catalog_entry *entry = (catalog)->entries; \
         (catalog)->count && entry < (catalog)->entries + (catalog)->count; entry++)

/* True if the entry is a complete base of that cluster. The id may be NULL. */
bool catalog_is_base_of(const struct catalog_entry *e, const char *cluster_id);
/* Returns the cluster's oldest complete base, from which on its archive is needed, or NULL. */
const struct catalog_entry *catalog_oldest_base(const struct catalog *c, const char *cluster_id);
/* Returns a base that the cluster does not need to restore the moments from kept_ms on, or NULL. */
const struct catalog_entry *catalog_expired_base(const struct catalog *c, const char *cluster_id,
                                                 int64_t kept_ms);

/* The times from_ms <= t < to_ms. */
struct time_span {
    int64_t from_ms, to_ms;
};

/* True if the logs of so many replicas have every write that was acknowledged at QUORUM. */
static inline bool archive_has_quorum_writes(size_t covering, size_t replicas)
{
    return replicas - covering <= replicas / 2;
}

/* A span for which too few replicas of some token range have archived their commit logs. */
struct archive_gap {
    const char *keyspace; /* empty: all, because no node at all covers the span */
    struct time_span span;
    /* No replica covers it. Otherwise too few do to have every write at QUORUM. */
    bool is_total;
    /* It is only the usual lag of sending: the logs that would close it end shortly before its end,
     * and shortly before the last archived write. A node sends a state before the log that precedes
     * it, so a DROP or a change of replicas can end a gap that no log has reached yet. */
    bool is_lag;
};

/* A DROP or a TRUNCATE. The moment `ms` is the last one before it. */
struct table_change {
    const char *table;
    int64_t ms;
    enum table_change_kind { TABLE_TRUNCATED, TABLE_DROPPED, TABLE_KEYSPACE_DROPPED } kind;
    uint64_t epoch; /* of the first state without the table */
};

/* It begins zeroed, and its arena holds the results. */
struct survey {
    struct survey_question {
        const char *cluster_id;
        struct time_span span;
        int64_t at_ms;            /* 0, or the moment that is to be restored */
        int64_t changes_since_ms; /* 0: they are not wanted */
    } asked;

    struct arena arena;
    struct archive_gap *gaps;
    size_t gaps_count;
    struct names keyspaces; /* whose writes were archived in the span */
    /* The end of the log that reaches furthest, a lower bound for the time of the last write in any
     * log, and how long a round of sending usually lasts. All are 0 if there is no log. */
    int64_t end_ms, last_write_ms, round_ms;
    bool has_logs;                /* of any time */
    struct table_change *changes; /* the oldest first */
    size_t changes_count;
    /* If at_ms is set: the chunks that a restore to that moment needs, and the state then. */
    struct names chunks;
    int64_t chunks_since_ms; /* they have the log of each node that covers the base from then on */
    struct cluster_state state;
    uint64_t state_epoch;
};

#endif
