/* One HTTP/1.1 server connection as a state machine: bytes in, bytes out, and a deadline. It knows
 * no routes or users. A protocol embeds the struct in its own, and supplies those in callbacks.
 *
 * Requests are answered one after another. What arrives meanwhile waits here, up to a limit, and
 * then in the socket. Requests and responses must move at a minimum rate, and an idle connection
 * has a time limit. */
#ifndef SERVER_HTTP_CONNECTION_H
#define SERVER_HTTP_CONNECTION_H

#include "cql/base/time.h"
#include "server/http/reader.h"

enum { HTTP_BYTES_PER_S_MIN = 8 << 10 };

struct http_connection;

struct http_protocol {
    size_t body_bytes_max;
    /* Is called before the body is read. Returns true, or the result of http_refuse_head(). */
    bool (*check_head)(struct http_connection *c);
    /* Is called with a complete request, and calls http_respond() once, now or later. Until then
     * c->message stays valid. */
    void (*serve)(struct http_connection *c);
    /* Calls http_respond() at once with an error in the protocol's format. The text is a string
     * constant without quotes or backslashes. */
    void (*refuse)(struct http_connection *c, uint32_t status, const char *text);
    /* Appends further header lines of a response. */
    void (*put_headers)(const struct http_connection *c, uint32_t status, struct buf *out);
};

struct http_connection {
    /* The protocol may read these three. */
    struct http_message message; /* the request that is being read or answered */
    struct now now;
    bool secured;

    const struct http_protocol *protocol;
    void (*answered)(void *ctx);
    void *ctx;
    struct http_reader *reader;
    struct mono_us deadline;
    struct buf in; /* came while a request was under way */
    struct buf out;
    size_t out_sent;
    struct buf large; /* a body that follows `out`, and that would take too long to copy there */
    size_t *unsent_bytes; /* see http_respond_large() */
    size_t answer_bytes;  /* its part of that sum */
    bool serving;         /* the protocol owes a response */
    bool receiving;       /* within a call of the driver */
    bool over, input_ended;
};

/* --- For the protocol ------------------------------------------------------------------------- */

/* Initialises a connection, which must not move until http_end(). It calls answered(ctx) after a
 * response that is given outside the driver's calls below. That function may free it. */
void http_begin(struct http_connection *c, const struct http_protocol *protocol, struct now now,
                void (*answered)(void *ctx), void *ctx);
void http_end(struct http_connection *c);
/* Returns "http://" or "https://". */
const char *http_scheme(const struct http_connection *c);
/* Has the request refused and the connection closed. Returns false. */
bool http_refuse_head(struct http_connection *c, uint32_t status, const char *text);
void http_respond(struct http_connection *c, uint32_t status, const char *content_type,
                  struct bytes body);
/* Takes over a body on the heap instead of copying it, and leaves *body empty. Its size is part of
 * *unsent_bytes until it has been sent. The request must not be a HEAD. */
void http_respond_large(struct http_connection *c, uint32_t status, const char *content_type,
                        struct buf *body, size_t *unsent_bytes);

/* --- For the driver --------------------------------------------------------------------------- */

/* Says that the connection uses TLS. */
void http_secured(struct http_connection *c);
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
/* Returns when http_tick() is to be called; MONO_NEVER: not at all. */
struct mono_us http_deadline(const struct http_connection *c);
/* Answers a request that is not complete at the deadline with 408, and ends any other connection.
 * Does nothing before the deadline. */
void http_tick(struct http_connection *c, struct now now);

#endif
