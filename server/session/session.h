/* Client connections: from bytes to requests to bytes, without a socket in sight.
 *
 * One request, step by step: session_receive() cuts the bytes into envelopes (protocol v5:
 * checksummed frames first); dispatch.c decodes the body and hands it to server/execute; result.c
 * encodes what that answers and appends it to the session's output, which the driver takes once a
 * loop turn with session_output(). Requests of one connection run at the same time and may be
 * answered in any order.
 *
 * A session lives on one shard; everything here runs on that shard's thread. */
#ifndef SERVER_SESSION_SESSION_H
#define SERVER_SESSION_SESSION_H

#include "server/execute/execute.h"

/* The sessions of one shard. */
struct sessions {
    struct execute_host *host; /* executes their requests */
    uint16_t shard_aware_port; /* 0: not announced */
    struct list open, output_pending;
    struct list starved; /* those that wait for memory, in their order */
    uint32_t starved_count;
    struct list paced; /* those that wait for their next request to be due */
    /* A session pauses after so many requests in a row, until sessions_continue(). */
    uint32_t burst_max;
    struct list paused;
    struct mono_us look_due; /* when sessions_tick() has to look at those that wait */
};

void sessions_init(struct sessions *all, struct execute_host *host);

/* Lets each session that has paused begin its next requests. */
void sessions_continue(struct sessions *all);
static inline bool sessions_have_paused(const struct sessions *all)
{
    return !list_empty(&all->paused);
}

struct session;

/* Opens a session for a connection from that address, which is text and copied. */
struct session *session_open(struct sessions *all, const char *address, uint16_t port);
/* Takes bytes from the client, all of them: what is incomplete is kept, and so is what comes when
 * the session wants no input. */
void session_receive(struct session *s, struct bytes in);
/* Goes on with what was kept. It is to be called whenever session_next_output() has given s. */
void session_resume(struct session *s);
/* Returns what is to be sent now, valid until the next call on this session. session_sent() removes
 * what was sent; then there may be more. */
struct bytes session_output(struct session *s);
void session_sent(struct session *s, size_t n);
/* Returns false while its output is above its bound, or too much input waits for its turn: the
 * driver then stops reading the socket. */
bool session_wants_input(const struct session *s);
/* True if no request waits for its answer. What has not begun is no request yet. */
bool session_is_answered(const struct session *s);
/* True if the connection is to be closed once the output is sent. */
bool session_is_closing(const struct session *s);
/* True if it is to be closed now, whatever of the output waits. */
bool session_is_over(const struct session *s);
/* Ends a session whose connection is gone. Requests in flight end unheard; s must not be used any
 * more. */
void session_close(struct session *s);
/* These keep what the driver hangs on a session. */
void session_set_driver(struct session *s, void *driver);
void *session_driver(const struct session *s);
/* Says that the client may do everything without a password: he has proved to own the node. */
void session_set_owner(struct session *s);
/* Says that the client uses TLS. Both are static strings, as "TLSv1.3". */
void session_set_tls(struct session *s, const char *protocol, const char *cipher);
/* Puts s on the list that session_next_output() empties: its driver should look at it at the end of
 * the turn. */
void session_touch_output(struct session *s);
/* Returns the next session with new output, or one that waited and may go on with its input, and
 * takes it off the list. It returns NULL when there is none. */
struct session *session_next_output(struct sessions *all);

/* Sends the events of a new view to the sessions that registered for their kind. */
void sessions_tell(struct sessions *all, const struct view_event *events, uint32_t events_count);
/* Lets sessions go on that have waited, and closes those that are idle. */
void sessions_tick(struct sessions *all);

#endif
