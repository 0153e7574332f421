/* Authentication and authorization: how a node checks the passwords and permissions of its clients.
 * A node that does not require passwords treats its clients as ROLE_NOBODY. */
#ifndef SERVER_EXECUTE_LOGIN_H
#define SERVER_EXECUTE_LOGIN_H

#include "server/message/message.h"

/* How a node checks its clients; the same for all of its shards. */
struct execute_audit;
struct guardrails;
struct execute_access {
    bool authenticates; /* PasswordAuthenticator */
    bool authorizes;    /* CassandraAuthorizer */
    bool only_counts;   /* its mode is MONITOR: what it would refuse is told in the log */
    /* The node does not authenticate, and no option says that this is wanted. It does not start in
     * a cluster that has roles. */
    bool is_open_by_default;
    /* The network_authorizer is CassandraNetworkAuthorizer. */
    bool has_network_authorizer;
    /* The cidr_authorizer and its parameters: see cidr_filter.h. */
    enum cidr_mode { CIDR_ALLOW_ALL, CIDR_MONITOR, CIDR_ENFORCE } cidr_mode;
    bool cidr_checks_superusers;
    /* Clients come from other machines too: see login_hash(). */
    bool refuses_default;
    struct bytes datacenter;
    uint16_t passwords_count; /* of endpoints that hash */
    int64_t credentials_validity_us;
    const struct execute_audit *audit;   /* NULL: there is no audit log */
    const struct guardrails *guardrails; /* NULL: there are none */
    uint32_t requests_per_second_max;    /* of all clients; 0: without a limit */
    struct rate_uses *uses;              /* NULL: nobody is counted */
};

/* VERB_PASSWORD asks an endpoint for passwords whether one is right, or for the hash of a new one.
 * All is lent with the message. */
struct message_password {
    struct message head;
    bool makes;
    bool generates; /* … of a password that is made up too: `password` is then `generated` */
    /* NULL, or the access key to generate instead of a hash. It needs `makes`. */
    struct access_key *key;
    struct bytes role, password; /* without NULs */
    struct bytes hash;     /* that the role has; null: there is no such role, or no password */
    struct bytes client;   /* by which his attempts are counted */
    struct bytes keyspace; /* the asker's own */
    /* Reply. */
    bool accepted;
    uint32_t pause_s; /* not 0: it was not looked at, and no other will be for so long */
    char made[64];
    char generated[32];
};

struct access;
struct view;
/* Returns the hash to check the message's role and password against, in a. It is null if there is
 * no such role. With refuses_default it is also null for the password "cassandra" of that role or
 * of any superuser, because the first superuser may have got it by default. */
struct bytes login_hash(const struct access *roles, const struct message_password *m,
                        bool refuses_default, struct arena *a);
/* Returns ERR_OVERLOADED while the node's roles may be out of date after a start. */
err_t login_check_roles(const struct view *v, struct fail *fail) MUST_USE;
/* Returns what the client is told of a password that was not accepted. */
struct bytes login_refusal(const struct message_password *m, struct arena *a);

struct caller;
/* Returns the address by which a caller's attempts are counted. Of IPv6 it is the first half, as a
 * single machine is given 2^64 addresses. */
struct bytes login_client(const struct caller *c);

/* These are for a protocol that authenticates each request itself. All requests of the caller must
 * have been answered. */

/* Gives the caller the role that it has proved to be, in place of any other, and audits that. It
 * does nothing if the caller has the role. Returns ERR_BAD_CREDENTIALS if the role may not log in
 * from there, and ERR_OVERLOADED if it has too many connections or must try again later. The caller
 * then has no role. */
err_t login_as(struct caller *c, const struct access_role *role, struct fail *fail) MUST_USE;
/* Counts and audits a failed authentication. */
void login_note_failure(struct caller *c, struct bytes why);
/* Returns ERR_UNAUTHORIZED if the caller's role may not use this node's datacenter. */
err_t login_check_datacenter(const struct caller *c, struct fail *fail) MUST_USE;

#endif
