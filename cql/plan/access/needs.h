/* What a statement needs its user to be permitted, by Cassandra's rules, texts and order. Pure. */
#ifndef CQL_PLAN_ACCESS_NEEDS_H
#define CQL_PLAN_ACCESS_NEEDS_H

#include "cql/access/access.h"
#include "cql/plan/statement.h"

/* Who has a statement executed. */
struct requester {
    const struct access *access; /* may be NULL */
    uint32_t role;               /* or ROLE_NOBODY, ROLE_OWNER */
    /* False: the node has the AllowAllAuthorizer. Only who may make superusers is checked then. */
    bool checks_permissions;
    /* The node has the CassandraNetworkAuthorizer. This affects only what LIST ROLES shows. */
    bool has_network_authorizer;
    /* The statement comes from a backup, so it may name CIDR groups that have been dropped. */
    bool is_restore;
    bool has_masks;        /* masks are in force, and some table has one */
    struct bytes keyspace; /* for names without one; may be null */
};

/* Returns OK if who may have s executed, else ERR_UNAUTHORIZED with a message. Statements that fail
 * for another reason may pass: whoever executes them says so. */
err_t needs_check(const struct statement *s, const struct requester *who,
                  struct fail *fail) MUST_USE;
/* True if who sees the masks of s->has_masks, and not the values. */
bool needs_masks(const struct statement *s, const struct requester *who);
/* True if who may see what the masked columns of t hold. */
bool needs_unmasks(const struct table *t, const struct requester *who);
/* True of a table whose rows tell of other tables: all may read it, and get the rows of those
 * tables that they may read (struct select_guard). */
bool needs_guard(const struct table *t);
/* Returns OK if who may create, list and drop the access keys of the role with that name, which is
 * if who may change its password. Otherwise it returns ERR_UNAUTHORIZED with a message. */
err_t needs_check_keys(struct bytes role, const struct requester *who, struct fail *fail) MUST_USE;
/* True of statements about roles and permissions that change something, and of those that list. */
bool needs_is_access_change(enum ast_statement_kind kind);
bool needs_is_access_list(enum ast_statement_kind kind);
/* Returns the resource that a GRANT, REVOKE or LIST names; null if it names none. Names without a
 * keyspace are taken to be in that one. */
struct bytes needs_resource(const struct ast_resource *r, const struct schema *s,
                            struct bytes keyspace, struct arena *a);
/* Appends a resource as resource_print() does, but a table under its table_shown_name(). */
void needs_print_resource(struct bytes resource, const struct schema *s, struct buf *out);
/* True if there is such a thing. */
bool needs_resource_exists(struct bytes resource, const struct schema *s, const struct access *a);
/* Returns the name of who asks, for messages. */
struct bytes requester_name(const struct requester *who) PURE;

/* Returns the option of that kind which a statement about a role has, or NULL. */
const struct ast_role_option *role_option_of(const struct ast_role *r,
                                             enum ast_role_option_kind kind);

#endif
