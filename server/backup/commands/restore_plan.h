/* What a restore is to do: which tables of a backup go where, and the statements that prepare
 * that. It follows from the backup, the arguments of restorebackup and the cluster. */
#ifndef SERVER_BACKUP_COMMANDS_RESTORE_PLAN_H
#define SERVER_BACKUP_COMMANDS_RESTORE_PLAN_H

#include "server/backup/commands/job.h"
#include "server/backup/commands/statements.h"

/* It begins zeroed. */
struct restore_plan {
    struct schema *was;
    struct access *roles; /* NULL: the backup has none */
    struct statements statements;
    /* The entries of the manifest that are wanted. Each gets "into": the name of its target. */
    json_t *tables;
};

/* Decodes the schema and the roles of the backup that the job has opened. Returns ERR_CORRUPT with
 * a message if that fails, or if the manifest names something that the schema lacks. */
err_t restore_plan_open(struct restore_plan *p, const struct backup_io *opened,
                        struct fail *fail) MUST_USE;
/* Chooses the tables and makes the statements, or fails the job. created: as in struct statements;
 * the reference is taken over. */
void restore_plan_make(struct restore_plan *p, struct job *j, const json_t *manifest,
                       json_t *created);
/* Gives each table its member "step" once the statements have run, or fails the job if a table
 * does not fit. */
void restore_plan_map(struct restore_plan *p, struct job *j);
void restore_plan_free(struct restore_plan *p);

#endif
