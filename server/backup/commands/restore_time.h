/* restorebackup --time: chooses the base, and makes of it and the archive what a backup would be
 * that was taken at that moment. */
#ifndef SERVER_BACKUP_COMMANDS_RESTORE_TIME_H
#define SERVER_BACKUP_COMMANDS_RESTORE_TIME_H

#include "server/backup/commands/feed.h"
#include "server/backup/commands/restore_plan.h"

/* It begins zeroed, but for the first three fields. */
struct restore_time {
    int64_t at_ms;
    struct catalog *catalog;
    struct manifest *manifest;
    struct survey survey;
    job_function *then;
    /* The table whose emptiness is being checked. */
    const struct restore_plan *plan;
    size_t table;
    struct backup_read read;
};

/* Finds the base and the archive. It calls then() with the job failed, or with j->io as IO_OPEN
 * leaves it: the manifest has the keyspaces and tables of that time, with the pieces of the
 * base. */
void restore_time_open(struct restore_time *t, struct job *j, job_function *then);
/* Fails the job, or warns, where the archive has gaps in a keyspace of the plan. */
void restore_time_check_gaps(const struct restore_time *t, struct job *j,
                             const struct restore_plan *p);
/* Calls then(), after it has failed the job if a target of the plan has rows or tombstones. */
void restore_time_check_empty(struct restore_time *t, struct job *j, const struct restore_plan *p,
                              job_function *then);
/* Returns an entry for a feed that replays the archive into the mapped tables of the plan. It fails
 * the job if one of them lacks a column. */
struct feed_source restore_time_replay(const struct restore_time *t, struct job *j,
                                       const struct restore_plan *p);
void restore_time_free(struct restore_time *t);
/* Returns "2027-01-05T14:03:00.000Z". */
const char *restore_time_text(struct arena *a, int64_t ms);

#endif
