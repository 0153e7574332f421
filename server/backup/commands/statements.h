/* The CQL statements that create again what a backup or a snapshot contains: keyspaces, types,
 * functions, tables, indexes and views, with their comments and labels, and roles and grants. */
#ifndef SERVER_BACKUP_COMMANDS_STATEMENTS_H
#define SERVER_BACKUP_COMMANDS_STATEMENTS_H

#include "cql/access/access.h"
#include "server/backup/commands/restore_drops.h"
#include "server/backup/rows/backup.h"

struct restore_statement {
    struct backup_schema change;
    /* NULL: the rows cannot be restored without it. Otherwise it says what the statement does,
     * for a warning, without any secret that the statement has. */
    const char *purpose;
    /* The resource to which the statement adds an object: all keyspaces, the tables or functions of
     * a keyspace, or a table. It is null if the object exists, and for other statements. */
    struct bytes adds_to;
};

/* The caller sets the fields up to `created`. */
struct statements {
    struct arena *arena;
    /* The schema of the backup, and the present one. What exists is not altered: it gets no
     * comments and no grants. If `is` is NULL, the statements have no IF NOT EXISTS. */
    const struct schema *was, *is;
    struct restore_drops *drops; /* is needed if `is` is set */
    /* What becomes of the saved grants on a dropped object if they may have been revoked since. */
    enum { OLD_GRANTS_CONFLICT, OLD_GRANTS_GIVEN, OLD_GRANTS_LEFT_OUT } old_grants;
    /* The saved roles are of this cluster, so their ids tell whether a name has been reused. */
    bool has_own_roles;
    /* NULL, or the replication of new keyspaces as a CQL map. */
    const char *replication;
    /* The rows are restored even if a view cannot be created. */
    bool are_views_optional;
    /* Null, or the name of a role that exists, but is restored as if it were missing. */
    struct bytes replaced_role;
    /* Null, or the own name of a DynamoDB table that is restored under the CQL name for it. */
    struct bytes own_name;
    /* An array that gets a text for each table that is not created as it was. It is needed if
     * `is` is set. */
    json_t *warnings;
    /* An object. Its keys are the resources (cql/access/resource.h) of the backup that the
     * statements create, and its values are their new names as GRANT takes them. What is in it
     * from the beginning counts as created even if it exists. */
    json_t *created;
    struct buf list; /* of struct restore_statement */
    /* NULL, or why the statements must not run. */
    const char *conflict;
};

/* These add a whole keyspace, or one table with what it needs, or the views of a table, under the
 * given names. */
void statements_add_keyspace(struct statements *s, const struct keyspace *ks, struct bytes name);
void statements_add_table(struct statements *s, const struct table *t, struct bytes keyspace,
                          struct bytes name);
void statements_add_views(struct statements *s, const struct table *t, struct bytes keyspace);
/* Adds the grants on what has been created so far: those of the backup, or for a copy those of its
 * original (permissions.h), or those that it had when it was dropped. With with_roles it also adds
 * the roles that are missing, with all of their grants. Either snapshot of roles may be NULL.
 * Returns how many roles have such grants but do not exist. In statements_access.c. */
size_t statements_add_access(struct statements *s, const struct access *was,
                             const struct access *is, bool with_roles);
/* Returns in what a role differs from the backup's role once the statements have run, such as
 * "password, permissions", or an empty text. s->is must be the schema of that time. */
struct bytes statements_compare_role(const struct statements *s, const struct access *was,
                                     const struct access *is, const struct access_role *saved);
/* Returns statement i, or NULL behind the last. */
const struct restore_statement *statements_at(const struct statements *s, size_t i);

/* --- For statements_access.c ------------------------------------------------------------------ */

void statements_append(struct statements *s, struct restore_statement statement);
/* Returns a resource of the backup as GRANT takes it, in another keyspace and, if it is a table,
 * under another name. */
struct bytes statements_resource(const struct statements *s, struct bytes resource,
                                 struct bytes keyspace, struct bytes table);
/* Does the same for a function, which may be only in the schema of a DROP. */
struct bytes statements_function(const struct statements *s, const struct user_function *f,
                                 struct bytes keyspace);
/* Notes the resource in s->created unless it exists. True if it is in there. */
bool statements_creates(struct statements *s, struct bytes resource, struct bytes text,
                        bool exists);

#endif
