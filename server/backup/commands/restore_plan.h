/* What a restore is to do: which tables of a backup go where, and the statements that prepare
 * that. It follows from the backup, the arguments of restorebackup and the cluster. */
#ifndef SERVER_BACKUP_COMMANDS_RESTORE_PLAN_H
#define SERVER_BACKUP_COMMANDS_RESTORE_PLAN_H

#include "server/backup/commands/job.h"
#include "server/backup/commands/statements.h"

/* Where the rows of one table of the backup go. */
struct restore_target {
    const struct table *was;
    /* The id and the map are set by restore_plan_map(). */
    struct backup_table table;
    struct restore_map map;
    int64_t renewed_ms; /* restore_purges_renewed_ms() */
};

/* It begins zeroed. */
struct restore_plan {
    const struct manifest *manifest;
    struct schema *was;
    struct access *roles; /* NULL: the backup has none */
    struct statements statements;
    struct restore_drops drops;
    /* The entries of the manifest that are wanted, and the target of each. */
    struct manifest_table *tables;
    struct restore_target *targets;
    size_t count;
};

/* Returns the name under which the job's arguments restore the table "keyspace.table" of a backup,
 * or NULL if they leave it out. */
const char *restore_target_name(struct job *j, const char *table);

/* Decodes the schema and the roles of a manifest, which must outlive the plan. Returns ERR_CORRUPT
 * with a message in io->fail if that fails, or if the manifest names something that the schema
 * lacks. */
err_t restore_plan_open(struct restore_plan *p, const struct manifest *m,
                        struct backup_io *io) MUST_USE;
/* Chooses the tables and makes the statements, or fails the job. created: as in struct statements;
 * the reference is taken over. at_ms: the moment of the survey that is restored, or 0. */
void restore_plan_make(struct restore_plan *p, struct job *j, json_t *created,
                       const struct survey *survey, int64_t at_ms);
/* Completes the targets once the statements have run, or fails the job if a table does not fit.
 * It also names the roles that --roles has left different from the backup. */
void restore_plan_map(struct restore_plan *p, struct job *j);
void restore_plan_free(struct restore_plan *p);

#endif
