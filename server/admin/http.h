/* One HTTP/1.1 connection to the admin interface as a machine: bytes in, bytes out, a deadline. It
 * decides who may ask what:
 *
 *   GET            is free on this machine, and also elsewhere where clients need no login. Else it
 *                  needs a role that may read, or the token, as below *
 *   Host           must name this listener: its address, localhost on loopback, or a name of the
 *                  option admin_hosts. So no web page reaches it through a name of its own (DNS
 *                  rebinding); under TLS the certificate sees to that. In an absolute target the
 *                  name stands there instead. HTTP/1.0 has no Host; without one it is served on
 *                  loopback.
 *   Origin         when it is sent, must have the same host and port: else 403, whatever the method
 *   POST           needs Authorization: else 401. Either "Bearer <token>"; or, where clients log
 *                  in, "Basic" with the name and password of a role (login.h), from elsewhere only
 *                  under TLS, and with a body of JSON, which no foreign page can send unasked; or a
 *                  proof that the client knows the token, which says nothing to somebody else who
 *                  listens there:
 *
 *                    Helenus-Proof HMAC-SHA256(token, nonce LF address LF "POST" LF target LF body)
 *
 *                  in hexadecimal digits. The nonce is the one that GET /api/v1/tokenfile has
 *                  answered with just before on the same connection, and good for one request; the
 *                  address is the one that the client has dialled, as address_format() writes it;
 *                  the target is path and query.
 *
 * Jolokia's clients read with POST too. Everything under /jolokia is therefore treated as a GET.
 *
 * GET /live and GET /ready are for probes. They are answered without any of these checks, and tell
 * nothing but their status.
 *
 * Offers to speak another protocol (Upgrade) are passed over.
 *
 * Bounds: a request's line and headers, its body, the time until it is complete, the time without
 * any, the time in which no answer is taken. Requests are answered one after another; what comes
 * meanwhile waits, up to a bound, and then in the socket. http_reader.h parses the requests. */
#ifndef SERVER_ADMIN_HTTP_H
#define SERVER_ADMIN_HTTP_H

#include "server/admin/admin.h"

#define HTTP_PROOF_SCHEME "Helenus-Proof"

enum {
    HTTP_HEAD_BYTES_MAX = 16 << 10,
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
    /* The names and addresses (IPv6 in brackets) that Host may give; NULL ends them. One with a
     * port of its own, "name:port", is taken as it stands. */
    const char *const *hosts;
    uint16_t port;
    /* True when it listens on all addresses. Then Host may be any address, as none of these can be
     * a foreign page's name. */
    bool any_address;
    /* Who reads from another machine must say who he is. */
    bool asks_readers;
    /* It serves nothing but the probes, and needs no other field than `admin`. */
    bool has_only_probes;
    uint64_t nonces; /* how many were given out */
    size_t unsent_bytes;
};

struct http_connection;

/* Returns a connection that waits for its first request; http_free() ends it. dialled is the
 * address of this node at which the client has reached it. The connection calls answered(ctx) when
 * there may be new output and input may be wanted again, but never from within http_receive(). */
struct http_connection *http_open(struct http_server *s, struct address dialled, struct now now,
                                  void (*answered)(void *ctx), void *ctx);
/* Says, before anything is received, that the client is at that address, which need not be on this
 * machine; and once it is known that nobody can read what he says (TLS). */
void http_from(struct http_connection *c, struct address client);
void http_secured(struct http_connection *c);
void http_free(struct http_connection *c);
/* Takes what the peer has sent, at any time. 0 bytes say that it sends no more. */
void http_receive(struct http_connection *c, struct now now, struct bytes b);
/* Returns what is to be sent. It is valid until the next call. */
struct bytes http_output(const struct http_connection *c);
/* Says that the first n bytes of the output are sent. */
void http_sent(struct http_connection *c, struct now now, size_t n);
/* True if more input is taken now. */
bool http_wants_input(const struct http_connection *c);
/* True if nothing will come any more once the output is sent. */
bool http_is_over(const struct http_connection *c);
/* True if no request is under way, so that it may give way to another connection. */
bool http_is_idle(const struct http_connection *c);
/* True if nothing is being done for the client yet: his request is not complete, or his password is
 * being checked. */
bool http_is_stranger(const struct http_connection *c);
/* Returns when http_tick() is to be called; MONO_NEVER: not at all. */
struct mono_us http_deadline(const struct http_connection *c);
/* Answers a request that is not complete at the deadline with 408, and ends any other connection.
 * Does nothing before the deadline. */
void http_tick(struct http_connection *c, struct now now);

#endif
