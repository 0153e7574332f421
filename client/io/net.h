/* Sockets for client/connection on a libev loop: connects, moves bytes (one read and one write a
 * turn and connection, everything that is there), retries older protocol versions, and offers calls
 * that wait for their answer to programs that have nothing else to do. One thread a net. */
#ifndef CLIENT_IO_NET_H
#define CLIENT_IO_NET_H

#include "client/connection/connection.h"

struct ev_loop;
struct net;            /* a loop and its connections */
struct net_connection; /* a socket and its connection */

struct net_options {
    const char *host; /* name or address, all of whose are tried; or the path of a socket */
    uint16_t port;
    /* Of socket and start-up, shared by the addresses; 0: none. A look-up takes what the resolver
     * takes */
    double connect_timeout_s;
    bool tls;                /* with certificate checks as below */
    const char *tls_ca_file; /* NULL: the system's */
    const char *tls_cert_file, *tls_key_file;
    bool tls_verify;
    /* With tls_verify: the name that the certificate must carry; NULL: any (as cqlsh) */
    const char *tls_hostname;
    /* Version 0: the highest that both know; else this one or none */
    struct connection_options connection;
};

/* loop NULL: one of its own. */
struct net *net_new(struct ev_loop *loop);
void net_free(struct net *n); /* closes every connection */
struct ev_loop *net_loop(struct net *n);

/* Calls that wait (net_connect, net_wait, net_query, net_prepare) run the loop: they must not be
 * called from within an answer or ready().
 *
 * Connects and waits until READY. On failure *out is NULL and fail says why in one line
 * ("Connection error: …"). owner.context etc.: the receiver of answers of requests that are not
 * net_call()s. */
err_t net_connect(struct net *n, const struct net_options *options, struct connection_owner owner,
                  struct net_connection **out, struct fail *fail) MUST_USE;
/* Starts connecting; ready() is called once, from the loop, with OK or the failure (then c is freed
 * after the call). */
typedef void net_ready_fn(void *context, struct net_connection *c, err_t err,
                          const struct fail *fail);
void net_connect_start(struct net *n, const struct net_options *options,
                       struct connection_owner owner, net_ready_fn *ready, void *context);
/* Its outstanding requests are not answered any more. May be called from anywhere; NULL is
 * nothing. */
void net_close(struct net_connection *c);

struct connection *net_machine(struct net_connection *c);
/* "127.0.0.1", the address that it is connected to, without port. */
const char *net_address(const struct net_connection *c);
/* Something was put into the machine: it is written at the end of this loop turn. Not needed from
 * within the same connection's answers. */
void net_flush(struct net_connection *c);

/* Runs the loop until the answer to the request with this tag of net_tag() (begun and ended by the
 * caller) is there; body lives in a. An answer that comes before it is waited for is kept.
 * ERR_CLIENT_TIMEOUT after timeout_s (0: none; the request is abandoned), ERR_CANCELLED when
 * *cancelled becomes true (checked each turn and after a signal; may be NULL), ERR_LOST when the
 * connection fails. Other connections' answers are delivered meanwhile. */
err_t net_wait(struct net_connection *c, uint64_t tag, double timeout_s,
               const _Atomic bool *cancelled, struct arena *a, struct response *out,
               struct fail *fail) MUST_USE;
/* A tag for net_wait(): its highest bit is set, which those of other requests must not have. */
uint64_t net_tag(struct net_connection *c);

/* What a query may ask for besides its answer: a trace, a report (server/execute/report.h). */
enum { NET_TRACE = 1, NET_REPORT = 2 };
/* The usual case of the above: sends a QUERY with p and waits. An ERROR answer is OK here: look at
 * out->opcode. */
err_t net_query(struct net_connection *c, struct bytes text, const struct query_params *p,
                unsigned asks, double timeout_s, const _Atomic bool *cancelled, struct arena *a,
                struct response *out, struct fail *fail) MUST_USE;
err_t net_prepare(struct net_connection *c, struct bytes text, double timeout_s, struct arena *a,
                  struct response *out, struct fail *fail) MUST_USE;

#endif
