/* The admin interface as a protocol of server/http/connection.h. It turns HTTP requests into admin
 * requests, and decides who may ask what:
 *
 *   GET            is free on this machine, and also elsewhere where clients need no login. Else it
 *                  needs a role that may read, or the token, as below
 *   Host, Origin   must name this listener (server/http/hosts.h): its address, localhost, or a name
 *                  of the option admin_hosts. HTTP/1.0 without Host is served only on loopback
 *   POST           needs Authorization: else 401. Either "Bearer <token>"; or, where clients log
 *                  in, "Basic" with the name and password of a role (login.h), from elsewhere only
 *                  under TLS, and with a body of JSON, which no foreign page can send unasked; or a
 *                  proof that the client knows the token, which says nothing to somebody else who
 *                  listens there:
 *
 *                    Helenus-Proof HMAC-SHA256(token, nonce LF address LF method LF target LF body)
 *
 *                  in hexadecimal digits. The nonce is the one that GET /api/v1/tokenfile has
 *                  answered with just before on the same connection, and good for one request; the
 *                  address is the one that the client has dialled, as address_format() writes it;
 *                  the target is path and query.
 *
 * Where a GET is free, wrong credentials are ignored. Right ones can make its answer show keys.
 *
 * Jolokia's clients read with POST too. Everything under /jolokia is therefore treated as a GET.
 *
 * GET /live and GET /ready are for probes. They are answered without any of these checks, and tell
 * nothing but their status and the step of a start that is under way.
 *
 * The arguments of a request are parsed only after its login, within the limits of arguments.h. */
#ifndef SERVER_ADMIN_HTTP_H
#define SERVER_ADMIN_HTTP_H

#include "server/admin/admin.h"
#include "server/http/hosts.h"

#define HTTP_PROOF_SCHEME "Helenus-Proof"

enum {
    HTTP_BODY_BYTES_MAX = 256 << 10,
    /* While all connections together hold more than this in unsent answers, a GET with a large
     * answer is refused. */
    HTTP_UNSENT_MIB_MAX = 128,
    HTTP_LARGE_ANSWER_BYTES = 1 << 20,
    HTTP_TOKEN_MAX = 128,
    HTTP_NONCE_CHARS = 64,
};

/* What all connections share. It lives longer than they do. */
struct http_server {
    struct admin *admin;
    const char *token; /* hexadecimal */
    struct http_hosts hosts;
    /* Who reads from another machine must say who he is. */
    bool asks_readers;
    /* It serves nothing but the probes, and needs no other field than `admin`. */
    bool has_only_probes;
    /* Is set, instead of `admin`, while a server of probes answers for a node that is starting. It
     * appends what the node is doing. */
    void (*put_start_step)(struct buf *out);
    uint64_t nonces; /* how many were given out */
    size_t unsent_bytes;
};

/* Returns a connection that waits for its first request; http_free() ends it. dialled is the
 * address of this node at which the client has reached it. See http_begin() for answered(). */
struct http_connection *http_open(struct http_server *s, struct address dialled, struct now now,
                                  void (*answered)(void *ctx), void *ctx);
/* Says, before anything is received, that the client is at that address, which need not be on this
 * machine. */
void http_from(struct http_connection *c, struct address client);
void http_free(struct http_connection *c);
/* True if nothing is being done for the client yet: his request is not complete, or his password is
 * being checked. */
bool http_is_stranger(const struct http_connection *c);

#endif
