/* Carries out a change of a table as one CQL statement of the caller, which is therefore subject to
 * its permissions and to the guardrails, and appears in the audit log. The statement has only
 * the table's name, so its id and its old definition go with it (struct items_basis). */
#ifndef SERVER_DYNAMODB_CHANGES_H
#define SERVER_DYNAMODB_CHANGES_H

#include "server/dynamodb/call.h"

/* The state of a call that changes a table. */
struct table_change {
    const struct table *table; /* as it was; NULL if it is being created */
    struct json *definition;   /* the new one (cql/item/table.h) */
    struct item_table read;    /* by table_change_read() */
    bool drops;
    /* For the response: the arguments of table_description(). */
    const char *status, *index_status;
    struct bytes index;
    /* Is called when the change is made. It may be NULL. */
    err_t (*respond)(struct call *c);
};

/* Makes the call's state, with a copy of the table's definition. t may be NULL. */
struct table_change *table_change_begin(struct call *c, const struct table *t,
                                        err_t (*respond)(struct call *c));
/* Validates the new definition. */
err_t table_change_read(struct call *c) MUST_USE;
/* Creates or alters the table, after table_change_read(). It creates a missing keyspace. */
err_t table_change_apply(struct call *c) MUST_USE;
err_t table_change_drop(struct call *c) MUST_USE;

#endif
