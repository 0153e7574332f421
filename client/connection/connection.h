/* One connection to a CQL server as a machine: bytes in, bytes out, no socket. It negotiates
 * version, compression and authentication (native_protocol_v5.spec sections 4 and 5), hands out
 * stream ids, frames what is sent and answers each request exactly once. The shell, COPY and
 * helenus-stress all stand on it; client/io moves its bytes.
 *
 * One thread. A connection that failed stays failed: its owner makes a new one (on `retry_version`
 * when that is not 0: the server speaks only older versions). */
#ifndef CLIENT_CONNECTION_CONNECTION_H
#define CLIENT_CONNECTION_CONNECTION_H

#include "cql/wire/frame.h"
#include "cql/wire/request.h"
#include "cql/wire/response.h"

struct connection;

enum connection_state {
    CONNECTION_OPENING, /* start-up messages are under way */
    CONNECTION_READY,
    CONNECTION_FAILED,
};

struct connection_options {
    uint8_t version;              /* to ask for: 3 to 5 (checked by the caller), 5 when 0 */
    enum compression compression; /* wanted; used when the server offers it (v5: lz4 only) */
    struct bytes username,
        password; /* SASL PLAIN when the server asks; username null: none is known */
    const char *driver_name, *driver_version; /* in STARTUP; may be NULL */
    /* Likewise: a node that has no room says OVERLOADED, rather than to let requests wait */
    bool throw_on_overload;
    const char *cql_version; /* NULL: the first that the server offers */
    bool events;             /* REGISTER for all three kinds */
};

/* One answered request, or an event (tag 0). body is decompressed and valid during the call
 * only. */
struct connection_answer {
    uint64_t tag;
    struct envelope envelope;
    struct bytes body;
    bool lost; /* the connection failed before the answer came: envelope and body are empty */
};

struct connection_owner {
    void *context;
    /* Called from within connection_receive() and connection_lose() only. May send and abandon
     * requests, but not free the connection nor give it bytes. */
    void (*answer)(void *context, struct connection *c, const struct connection_answer *a);
};

/* Copies the options. Writes the first message (OPTIONS, STARTUP) to the output at once. */
struct connection *connection_new(const struct connection_options *options,
                                  struct connection_owner owner);
void connection_free(struct connection *c); /* outstanding requests are not answered any more */

/* Takes bytes from the server; calls owner.answer for each whole answer. What is whole is read in
 * place; the rest is kept. ERR_PROTOCOL (bad bytes, no common version), ERR_BAD_CREDENTIALS
 * (refused), ERR_UNAUTHORIZED (asked for, and none are known), or what the server answered to the
 * start-up: the connection has failed, every outstanding request has been answered as lost. */
err_t connection_receive(struct connection *c, struct bytes in) MUST_USE;
/* The transport is gone: fails the connection, answers what is outstanding as lost. */
void connection_lose(struct connection *c, const char *why);

/* What is to be sent, framed; take n bytes off its front when they are. Nothing is copied but for
 * v5's frames. Valid until the next call of any function of c. */
struct bytes connection_output(struct connection *c);
void connection_sent(struct connection *c, size_t n);

enum connection_state connection_state(const struct connection *c);
/* When FAILED; lives as long as c. */
const struct fail *connection_failure(const struct connection *c) PURE;
/* When FAILED: the failure is an ERROR that the server answered, not a finding of ours. */
bool connection_refused(const struct connection *c);
uint8_t connection_retry_version(const struct connection *c); /* when FAILED; 0: do not */
uint8_t connection_version(const struct connection *c);
/* SUPPORTED's values of key ("CQL_VERSION", "SCYLLA_SHARD"); the first one, or null. */
struct bytes connection_supported(const struct connection *c, const char *key);
bool connection_authenticated(const struct connection *c); /* the server asked for credentials */
/* Requests without an answer yet, abandoned ones too. */
uint32_t connection_outstanding(const struct connection *c);

/* A request: begin, append the body with request_put_*() to the returned buffer, end. NULL when not
 * READY or when all 32,768 streams are taken. flags: ENVELOPE_TRACING or 0. tag: any number but 0
 * and UINT64_MAX; it comes back with the answer. */
struct buf *connection_begin(struct connection *c, uint8_t opcode, uint8_t flags, uint64_t tag);
void connection_end(struct connection *c);
/* The answer to tag will not be waited for: it is dropped when it comes; its stream stays taken
 * until then. False if unknown. Costs a look at every stream in use. */
bool connection_abandon(struct connection *c, uint64_t tag);

#endif
