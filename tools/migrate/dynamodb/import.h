/* helenus-migrate --dynamodb-export: the main thread. It reads all manifests and checks the table
 * before the first write. It then imports the exports in their order, and begins one only when the
 * one before it is complete. */
#ifndef TOOLS_MIGRATE_DYNAMODB_IMPORT_H
#define TOOLS_MIGRATE_DYNAMODB_IMPORT_H

#include "tools/migrate/run.h"

/* Like sstables_run(). */
err_t import_run(struct run *r, struct schema *s, int *status, struct fail *fail) MUST_USE;

#endif
