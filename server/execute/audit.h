/* The audit log: a line for each request that was answered, as Cassandra's FileAuditLogger writes
 * it:
 *
 *   user:U|host:H|source:S|port:P|timestamp:T|type:X|category:C|batch:B|ks:K|scope:S|operation:O
 *
 * A request of DynamoDB's API also has |api:A|access_key:I before the operation.
 *
 * Backslashes, bars, control characters and ill-formed UTF-8 in a client's text are escaped, so
 * that nobody can forge a line or a field, or send commands to a reader's terminal. Passwords are
 * left out. The executor composes the lines; the driver writes them. */
#ifndef SERVER_EXECUTE_AUDIT_H
#define SERVER_EXECUTE_AUDIT_H

#include "cql/base/buf.h"
#include "cql/base/time.h"

/* Names; an empty list includes all, or excludes none. */
struct audit_filter {
    const struct bytes *included, *excluded;
    size_t included_count, excluded_count;
};

/* audit_logging_options: the same for all shards. */
struct execute_audit {
    struct audit_filter keyspaces, categories, users;
    size_t waiting_bytes_max;
    /* Appends what stands before "user:" in a line of that time. NULL: nothing does. */
    void (*put_head)(struct buf *out, struct wall_us at);
};

struct request;
/* Appends the line of a request that is being answered to its host's. */
void audit_request(struct request *r, bool has_failed);

struct caller;
/* Appends the line of a login that is not a request. `failure` is the reason, or null if the caller
 * has logged in. */
void audit_login(const struct caller *c, struct bytes failure);

/* Appends the line of a request of DynamoDB's API that has run no statement, as it only reads the
 * schema or has been refused before. `failure` is the reason, or null. `table` may be empty. */
void audit_api_call(const struct caller *c, struct bytes table, struct bytes failure,
                    bool is_unauthorized);

/* A line about a command of the admin interface. */
struct audit_command {
    struct bytes user;
    const char *address;
    uint16_t port;
    const char *type, *category;
    struct bytes operation;
};
struct execute_host;
/* Appends it to the host's lines. A command can concern any keyspace, so no filter of keyspaces
 * applies. */
void audit_command(struct execute_host *h, const struct audit_command *c);

#endif
