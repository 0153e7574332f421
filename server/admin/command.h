/* Everything that the admin interface knows about a command before it runs. routes.def has one row
 * for each command, and a field that a row omits is zero. */
#ifndef SERVER_ADMIN_COMMAND_H
#define SERVER_ADMIN_COMMAND_H

#include "cql/base/buf.h"

#include <jansson.h>

struct admin_request;
typedef void admin_route(struct admin_request *r);

enum admin_method { ADMIN_METHOD_GET, ADMIN_METHOD_POST };

/* What happens if the user names a materialized view in place of a table: see view_names.h. */
enum view_treatment { VIEW_REFUSE, VIEW_USE_BASE, VIEW_LEAVE_OUT };

struct admin_command {
    const char *name;
    enum admin_method method;
    admin_route *function;
    /* The states of node_states.h in which the node refuses the command, as bits. */
    uint32_t refused_in;
    /* It needs no shard, and so runs while the node waits to finish an upgrade. */
    bool needs_only_control;

    /* The argument that names tables: "keyspace.table", or tables of the argument "keyspace". If it
     * is NULL, the function gets the names of views unchanged. */
    const char *tables;
    enum view_treatment view;
    /* Another treatment of views, for requests that have this flag. */
    struct {
        const char *flag;
        enum view_treatment treatment;
    } view_if;

    /* The answer tells whether the caller's keys exist in one table. So a role needs SELECT on that
     * table, and UNMASK if its key is masked. */
    bool confirms_keys;
    /* The answer of this GET has keys, so credentials count even where reading needs none. */
    bool shows_keys;

    /* A POST is written to the server log and the audit log, unless this says why not. */
    const char *not_logged;
    /* The type in the audit log. The default is the name in capitals. */
    const char *audit_type;
    /* What the command deletes, such as "snapshots". Its success is then an event, which names
     * what it was applied to. */
    const char *deletes;
    /* The work may continue after the answer, which is logged as "accepted", not "finished". */
    bool goes_on;

    /* Only a VERB_RELAY can ask for it. To clients it is unknown. */
    bool is_internal;
    /* If merge is set, the command can run on other nodes: see relay.h. */
    struct {
        void (*merge)(json_t *sum, json_t *answer);
        int timeout_s; /* for each node */
    } relay;
};

extern const struct admin_command admin_commands[];
extern const size_t admin_commands_count;

/* Returns NULL if there is no such command. */
const struct admin_command *admin_command_named(struct bytes name);

#endif
