/* Chooses what restorebackup restores: a cluster, one of its backups, and possibly a moment up to
 * which its archived commit logs are replayed. A location with several clusters needs --cluster or
 * -t.
 *
 *   arguments       the target tables        what is restored
 *   --time T        must be absent or empty  the moment T
 *   --time latest   must be absent or empty  the newest moment, or a backup that is newer
 *   -t TAG          any                      that backup
 *   none            any                      as with --time latest
 *
 * Rows in the targets do not change what is restored. They may be those of an attempt that was
 * interrupted on another node, or may have been written after a mistaken TRUNCATE.
 *
 * Where the table says "the newest moment", a cluster that restores tables which it has itself
 * dropped or truncated gets the moment before that, because the newest would bring nothing back. */
#ifndef SERVER_BACKUP_COMMANDS_RESTORE_SOURCE_H
#define SERVER_BACKUP_COMMANDS_RESTORE_SOURCE_H

#include "server/backup/commands/job.h"
#include "server/backup/documents/progress.h"
#include "server/backup/documents/restorable.h"

enum restore_when { RESTORE_DEFAULT, RESTORE_LATEST, RESTORE_AT };

/* It begins zeroed, but for the first three fields. */
struct restore_source {
    enum restore_when when;
    int64_t asked_ms; /* of RESTORE_AT */
    /* NULL, or the choice of an interrupted attempt that has written rows. */
    const struct restore_choice *earlier;

    struct restore_choice choice;
    /* That of the backup. With a moment, it has the schema and the tables of that moment, with the
     * pieces of the base, and the survey has the chunks to replay. */
    struct manifest manifest;
    struct survey survey;
    struct schema *base_schema; /* with a moment: a reference to that of the base */
    /* An ordinary backup between the base and the moment. Tables into which no log is replayed have
     * its pieces instead. */
    struct manifest newer;

    /* For each DROP or TRUNCATE that is named to the user, how to get the rows from before it. */
    struct names advice;

    struct catalog catalog;
    struct restore_scope scope;
    job_function *then;
    /* The search for target tables that have rows. */
    struct row_search {
        size_t next;
        const char *target;
        struct backup_read read;
        job_function *then;
    } search;
};

/* Chooses, sets j->io.tag, and calls then(). It ends the job instead if that has failed. */
void restore_source_open(struct restore_source *s, struct job *j, job_function *then);
/* Tells the user of wanted keyspaces that the chosen backup lacks. `was` is its schema. */
void restore_source_check_keyspaces(const struct restore_source *s, struct job *j,
                                    const struct schema *was);
/* Is called if the restore has found no row. */
void restore_source_check_older(const struct restore_source *s, struct job *j);
void restore_source_free(struct restore_source *s);

/* --- restore_moment.c ------------------------------------------------------------------------- */

/* True if the restore is to undo the DROP or TRUNCATE of a wanted table. */
bool restore_moment_undoes(const struct restore_source *s, struct job *j);
/* Returns the first time of such a statement since the open backup began, or INT64_MAX. Fails the
 * job if there are several that are far apart. */
int64_t restore_moment_limit(const struct restore_source *s, struct job *j);
/* Sets choice.at_ms to the newest moment up to that limit, unless s->manifest is newer. If the
 * archive has later writes, it warns, notes a shortfall, or fails the job. */
void restore_moment_choose(struct restore_source *s, struct job *j, int64_t limit_ms);

/* --- restore_advice.c ------------------------------------------------------------------------- */

/* Returns a text such as "ks.t was truncated (TRUNCATE) at 2027-01-05T14:03:00.000Z". */
const char *restore_advice_describe(struct job *j, const struct table_change *c);
/* Sets s->advice for the newest statements of the survey that have emptied wanted tables. */
void restore_advice_make(struct restore_source *s, struct job *j);
/* Appends s->advice to the job's error, if it has one. */
void restore_advice_add_to_failure(const struct restore_source *s, struct job *j);

#endif
