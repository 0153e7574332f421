/* The checks on each table of a backup or snapshot, before a restore changes anything. */
#ifndef SERVER_BACKUP_COMMANDS_RESTORE_CHECK_H
#define SERVER_BACKUP_COMMANDS_RESTORE_CHECK_H

#include "server/backup/commands/statements.h"

#define ALLOW_MISSING_COLUMNS "allow_missing_columns"

/* Checks that the caller may restore a table of s->was into "keyspace.table" (ERR_UNAUTHORIZED),
 * and that all of its values would be restored, stay and remain masked (ERR_INVALID). For each risk
 * that the request accepts, it appends a text to s->warnings. */
err_t restore_check_table(struct admin_request *r, const struct statements *s,
                          const struct table *saved, const char *into, struct fail *fail) MUST_USE;
/* For a column of the target t that lacks the mask of its source. Returns ERR_INVALID unless the
 * request has the flag "allow_unmasked_values". */
err_t restore_check_unmasked(struct admin_request *r, const struct table *t, struct bytes column,
                             struct fail *fail) MUST_USE;

#endif
