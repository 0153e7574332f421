/* A caller is a client as the executor knows it: its address, role and keyspace. A protocol embeds
 * one in each of its connections, and is told through `calls` how the caller's requests end. */
#ifndef SERVER_EXECUTE_CALLER_H
#define SERVER_EXECUTE_CALLER_H

#include "server/execute/execute.h"

struct caller;
struct request;
struct request_result;

/* What operators see of a client's connection. */
struct client_info {
    const char *address;
    uint16_t port;
    struct bytes driver_name, driver_version, keyspace;
    struct bytes role; /* null: nobody was asked */
    bool is_dynamodb;
    uint8_t protocol_version; /* of the native protocol; 0 for DynamoDB's API */
    uint64_t requests;
    bool ready;
    const char *tls_protocol, *tls_cipher; /* NULL: without TLS */
};

struct caller_calls {
    /* Takes the answer to r, at most once. The result and r's warnings are valid during the
     * call. */
    void (*answer)(struct caller *c, struct request *r, const struct request_result *result);
    /* Notes that a request is no longer in flight. */
    void (*released)(struct caller *c);
    /* Notes that the password of execute_login() has been checked; the answer follows. */
    void (*checked)(struct caller *c, bool is_logged_in);
    /* Ends the connection, whatever it has still to send. The caller is closed after the call. */
    void (*end)(struct caller *c);
    /* These two are for admission.h, and NULL without a connection. The first is true while a login
     * is under way that has a time limit of its own. The second returns the memory that waits for
     * the client: for the rest of a request, or for it to read its answers. */
    bool (*is_logging_in)(const struct caller *c);
    size_t (*transfer_bytes)(const struct caller *c);
    /* Adds what only the protocol knows. It is NULL without a connection. */
    void (*describe)(const struct caller *c, struct client_info *info);
};

/* A call that does nothing, for a caller without a connection. */
static inline void caller_ignore(struct caller *c)
{
    (void)c;
}

/* So many statements that a caller is permitted are remembered. */
enum { CALLER_ALLOWED = 16 };

struct caller {
    struct list link; /* of the host's callers */
    struct execute_host *host;
    const struct caller_calls *calls;
    uint64_t id;
    uint32_t in_flight;

    /* The protocol sets these. */
    char address[64];
    uint16_t port;
    uint8_t version; /* of the native protocol in whose notation it reads types */
    bool closing;    /* it takes no more answers */
    bool throws; /* it wants an error at once, rather than to wait, when the node is overloaded */
    uint32_t drained; /* how often all its answers had been sent: see heard.c */
    struct bytes driver_name, driver_version;
    size_t moved_bytes; /* it adds what it receives and sends */
    /* For the audit log: the operation of DynamoDB's API that is being served, and the id of the
     * access key that has signed it. Each may be empty. */
    struct bytes api_operation, access_key;

    /* See admission.h. */
    struct newcomer newcomer;
    struct mono_us new_since; /* the connection, or the last answer to a wrong password */
    int64_t behind_us;        /* for so long moved_bytes has been too few */

    struct bytes keyspace; /* malloc'ed, or null */
    bool warned_of_use;    /* it has prepared a statement that depends on that keyspace */

    uint32_t role;                    /* an id, or ROLE_… */
    struct bytes role_name;           /* malloc'ed; null: nobody was asked */
    bool guarded;                     /* its statements are checked: see authorize.c */
    uint64_t allowed_epoch;           /* of the view that `allowed` holds for */
    uint64_t allowed[CALLER_ALLOWED]; /* serials of statements */
    struct role_use *use;             /* NULL: it is not counted. See rates.h */
    bool paced;                       /* its requests are counted: see rates.h */

    struct mono_us loss_told; /* see loss.c */
    uint32_t losses_untold;
    bool overlaps;       /* it has had several requests in flight */
    struct heard *heard; /* see heard.c */
    uint32_t heard_cap, heard_count;
};

/* Initialises a caller in zeroed memory. The address is text, and is copied. */
void caller_open(struct caller *c, struct execute_host *h, const struct caller_calls *calls,
                 const char *address, uint16_t port);
/* Lets the caller do everything without a password, as it has proved to own the node. */
void caller_set_owner(struct caller *c);
/* The same for a part of the server, which the audit log shows under this name. */
void caller_set_server(struct caller *c, const char *name);
/* Frees what the caller holds. Its requests in flight end without an answer. */
void caller_close(struct caller *c);
/* Calls row for each caller that has a connection. */
void caller_list_clients(struct execute_host *h,
                         void (*row)(void *ctx, const struct client_info *i), void *ctx);

#endif
