/* The connections of DynamoDB's API: HTTP bytes in and bytes out, without a socket. They live on a
 * shard beside its sessions, and the functions have the same contracts as those of
 * server/session/session.h. A connection serves one request at a time. */
#ifndef SERVER_DYNAMODB_CONNECTION_H
#define SERVER_DYNAMODB_CONNECTION_H

#include "server/execute/execute.h"
#include "server/http/hosts.h"

enum { DATE_HEADER_BYTES = sizeof "Date: Sun, 30 Aug 2015 12:36:00 GMT\r\n" - 1 };

struct dynamodb_connections {
    struct execute_host *host;
    struct http_hosts hosts;
    /* The Date header of the responses in the second date_s. */
    char date[DATE_HEADER_BYTES + 1];
    int64_t date_s;
    struct list open, output_pending;
    uint32_t open_count;
    struct mono_us look_due;     /* when dynamodb_tick() next looks at the deadlines */
    struct api_metrics *metrics; /* see metrics.h. NULL until the first connection */
};

struct dynamodb_connection;

/* The hosts count only on a node without an authenticator. Elsewhere, Host is signed. */
void dynamodb_init(struct dynamodb_connections *all, struct execute_host *host,
                   struct http_hosts hosts);
/* All connections must have been closed. */
void dynamodb_free(struct dynamodb_connections *all);
/* Ends the connections that are idle or too slow. */
void dynamodb_tick(struct dynamodb_connections *all);
/* Continues the calls whose requests have been answered. Returns the next connection that its
 * driver must look at, or NULL. */
struct dynamodb_connection *dynamodb_next_output(struct dynamodb_connections *all);

struct dynamodb_connection *dynamodb_open(struct dynamodb_connections *all, const char *address,
                                          uint16_t port, void *driver);
void dynamodb_close(struct dynamodb_connection *c);
void *dynamodb_driver(const struct dynamodb_connection *c);
void dynamodb_set_tls(struct dynamodb_connection *c, const char *protocol, const char *cipher);
void dynamodb_receive(struct dynamodb_connection *c, struct bytes in);
struct bytes dynamodb_output(struct dynamodb_connection *c);
void dynamodb_sent(struct dynamodb_connection *c, size_t n);
void dynamodb_touch_output(struct dynamodb_connection *c);
bool dynamodb_wants_input(const struct dynamodb_connection *c);
bool dynamodb_is_answered(const struct dynamodb_connection *c);
bool dynamodb_is_closing(const struct dynamodb_connection *c);
bool dynamodb_is_over(const struct dynamodb_connection *c);

#endif
