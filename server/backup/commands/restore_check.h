/* The checks on each table of a backup or snapshot, before a restore changes anything. */
#ifndef SERVER_BACKUP_COMMANDS_RESTORE_CHECK_H
#define SERVER_BACKUP_COMMANDS_RESTORE_CHECK_H

#include "server/admin/admin.h"

/* Checks that the caller may restore the saved table into "keyspace.table" (ERR_UNAUTHORIZED), and
 * that the rows fit, would stay and remain masked if that table exists (ERR_INVALID). Appends a
 * warning for each column that loses its values or its mask. Adds to *shortfalls the columns that
 * make the restore incomplete. */
err_t restore_check_table(struct admin_request *r, const struct table *saved, const char *into,
                          json_t *warnings, uint32_t *shortfalls, struct fail *fail) MUST_USE;
/* For a column of the target t that lacks the mask of its source. Returns ERR_INVALID unless the
 * request has the flag "allow_unmasked_values". */
err_t restore_check_unmasked(struct admin_request *r, const struct table *t, struct bytes column,
                             struct fail *fail) MUST_USE;

#endif
