/* One of the two clusters: where it is, who logs in, and queries that wait for their answer. */
#ifndef TOOLS_MIGRATE_SERVER_H
#define TOOLS_MIGRATE_SERVER_H

#include "client/io/net.h"
#include "tools/migrate/options.h"

struct server {
    const char *label; /* "FROM", "TO" */
    struct net_options *hosts;
    uint32_t hosts_count;
    uint16_t consistency;
    double timeout_s; /* of a request */
};

/* Reads the options, cqlshrc and credentials; asks for a password that is missing. What out points
 * to is in a. */
err_t server_load(const struct migrate_options *o, enum side side, struct arena *a,
                  struct server *out, struct fail *fail) MUST_USE;
/* Connects to the host whose turn it is; requests that are not net_wait()ed for are answered to
 * owner. */
err_t server_connect(const struct server *s, struct net *n, uint32_t turn,
                     struct connection_owner owner, struct net_connection **out,
                     struct fail *fail) MUST_USE;
/* The answer to text, all of its rows; an ERROR of the server is an error here, with its
 * message. */
err_t server_query(const struct server *s, struct net_connection *c, struct bytes text,
                   struct arena *a, struct response *out, struct fail *fail) MUST_USE;
/* The same at another level than LOCAL_ONE. */
err_t server_query_at(const struct server *s, struct net_connection *c, uint16_t consistency,
                      struct bytes text, struct arena *a, struct response *out,
                      struct fail *fail) MUST_USE;
/* The same for an IMPORT with that body. */
err_t server_import(const struct server *s, struct net_connection *c, struct bytes body,
                    struct arena *a, struct response *out, struct fail *fail) MUST_USE;
/* The next row of an answer with so many columns; false at its end. */
bool server_row(struct response *r, struct bytes *values);

#endif
