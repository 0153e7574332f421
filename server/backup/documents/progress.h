/* What a node keeps in its own state so that it can go on after a restart, and what it tells
 * the other nodes of that. */
#ifndef SERVER_BACKUP_DOCUMENTS_PROGRESS_H
#define SERVER_BACKUP_DOCUMENTS_PROGRESS_H

#include "server/backup/documents/manifest.h"
#include "storage/log/commitlog.h"

/* How far the node has sent its commit log to the archive. */
struct archive_progress {
    const char *setting_id;
    /* The next chunk begins at this position, and is this part of the round from from_ms. If
     * from_ms is 0, the node has not begun. */
    struct commitlog_position at;
    uint32_t part;
    int64_t from_ms;
    /* The end of the last part of the log that was lost, or 0. */
    int64_t gap_ms;
    /* When the newest base with all keyspaces began, and when the first gap after it did; or 0. */
    int64_t base_ms, gap_began_ms;
    /* The first moment that the bases up to that one serve without a gap in this log; or 0. */
    int64_t earliest_ms;
    /* The size of the chunks that the node has stored since it learned of that base. */
    uint64_t log_bytes;
    /* The epoch of the last state that was sent, and 1 if a later one is still to be sent. */
    uint64_t epoch;
    int64_t lacks_state;
};

/* The value of GOSSIP_BACKUP. */
struct archive_report {
    const char *setting_id;
    int64_t base_ms;
    int64_t covered_ms;  /* the node's log is archived without a gap from that base to this time */
    int64_t earliest_ms; /* as in struct archive_progress */
    uint64_t log_bytes;  /* likewise */
    const char *problem; /* or NULL */
};

/* What a restore has chosen to restore. */
struct restore_choice {
    const char *tag;
    int64_t at_ms; /* 0: no commit log is replayed */
    /* The target tables that had rows or tombstones. */
    struct names merged;
    const char *shortfall; /* NULL, or why the moment may not be the one that the user expects */
};

/* How far the last restore has come, unless it has succeeded. */
struct restore_progress {
    /* A digest of the arguments, and one of the backup. */
    const char *command, *source;
    /* What the statements create (struct statements), while they run. The owner drops this
     * reference. */
    json_t *created;
    /* A digest of the tables that are written. NULL: no row has been written yet. */
    const char *targets;
    int64_t began_ms;
    uint64_t done; /* pieces */
    /* The start of the node in which they were done, if a restart may lose them; otherwise 0. */
    uint32_t generation;
    enum consistency cl;
    struct restore_choice choice;
};

codec_members archive_progress_members, archive_report_members, restore_progress_members;

#endif
