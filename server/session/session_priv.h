/* The files of this folder and its unit tests share these. */
#ifndef SERVER_SESSION_SESSION_PRIV_H
#define SERVER_SESSION_SESSION_PRIV_H

#include "cql/wire/frame.h"
#include "cql/wire/request.h"
#include "cql/wire/response.h"
#include "server/execute/admission.h"
#include "server/execute/request.h"
#include "server/session/output.h"
#include "server/session/session.h"

enum { EVENT_TOPOLOGY = 1, EVENT_STATUS = 2, EVENT_SCHEMA = 4 };
/* A session's buffers keep so much room when they are empty, and so much input is read behind what
 * has to wait. */
enum { SESSION_INPUT_KEEP = 64 * 1024 };

struct session {
    struct caller caller;
    struct sessions *all;
    struct list link, link_output;
    void *driver;
    bool framing; /* v5 frames from now on */
    bool ready;
    bool over; /* it closes at once: nobody waits until its client has read what is left */
    enum compression compression;
    struct buf in;        /* raw bytes not taken apart yet */
    struct buf envelopes; /* v5: payload of frames that were not self-contained */
    struct buf scratch;
    struct output output;
    uint32_t output_max; /* unsent output above which it is not read from */
    struct arena arena;  /* driver name and so on: bounded by STARTUP */
    bool authenticating; /* the next message must be an AUTH_RESPONSE */
    bool logging_in;     /* the password is being checked: nothing more is taken */
    uint8_t tries;       /* wrong ones */
    const char *tls_protocol, *tls_cipher; /* NULL: without TLS */
    uint8_t events;
    size_t bytes_counted; /* its part of the host's callers_bytes */
    uint32_t window;      /* requests that may be in flight: see session_answered() */
    size_t answer_bytes;  /* what its answers lately took, large ones weighing more */
    /* What follows is about the next message in its input: see admission.c. */
    bool held;              /* it may not begin yet */
    bool crowded;           /* … as too many requests are in flight */
    bool let_in;            /* it is its turn to have memory */
    uint32_t rate_met;      /* it is refused for this limit on requests per second; 0: for memory */
    struct list link_paced; /* of all->paced, or alone */
    uint32_t burst;         /* requests that it has begun in a row */
    struct list link_paused; /* of all->paused, or alone */
    uint32_t elsewhere; /* the window is wider by so many: requests that wait for other nodes */
    size_t reserved;    /* of a message that comes in parts: it has so much memory */
    struct list link_starved;     /* of all->starved, or alone */
    struct mono_us starved_since; /* 0: it does not wait for memory */
    size_t starved_bytes;
    size_t discard;      /* bytes of a refused message that are still to come */
    size_t looked_ahead; /* of the envelopes kept: up to here no OPTIONS is left */
    uint64_t requests;
    struct mono_us last_input;
};

/* session.c */
/* Returns the session whose request r is; NULL if it is another protocol's, or nobody's. */
struct session *session_of_request(const struct request *r);
/* Returns the buffer that takes the next envelope. session_touch_output() is to be called after. */
struct buf *session_envelopes(struct session *s);
void session_error(struct session *s, uint8_t version, int16_t stream, const struct fail *f);
/* Has the session serve requests: STARTUP is done, and the login, if there is one. */
void session_begin(struct session *s);
/* Ends a session whatever its client has still to read: who reads nothing would stay for ever. */
void session_end(struct session *s);

/* admission.c */
/* Notes that an answer of so many bytes was made for s, whose window follows. */
void session_answered(struct session *s, size_t bytes, bool is_failed_read);
/* Returns the memory that each request of s is given in advance for its answer. The rows are held
 * twice: as the replica's chunk, and as the answer. */
static inline size_t session_expected_bytes(const struct session *s)
{
    if (__builtin_expect(s->answer_bytes <= SESSION_INPUT_KEEP, 1))
        return 0;
    size_t most = s->caller.host->limits->node_memory_bytes / 4;
    return 2 * s->answer_bytes < most ? 2 * s->answer_bytes : most;
}
/* Tells whether the message that is next in the input of s may begin or, when it is not whole, be
 * waited for: yes; later, when s is held and looked at again once it may; or no, as it is to be
 * refused. */
enum admission { ADMISSION_YES, ADMISSION_LATER, ADMISSION_NO };
enum admission session_admit(struct session *s, const struct envelope *e, bool whole);
/* Returns the memory that a message with a body of so many bytes is given. */
size_t session_memory_of(const struct execute_host *h, size_t bytes);
/* Gives back the memory that s had for a message, which is gone. */
void session_unreserve(struct session *s);
/* Notes that s does not wait for memory any more. */
void session_sated(struct session *s);
/* Returns the first session that waits for memory, when there is some: it is to go on with its
 * input. It returns NULL when there is none. At least one session must be waiting. */
struct session *session_next_starved(struct sessions *all);
/* Lets sessions begin more requests when theirs wait for other nodes. It is due at look_due. */
void session_look(struct sessions *all);

/* dispatch.c */
void session_dispatch(struct session *s, const struct envelope *e, struct bytes body);
/* Starts a request for the message with that header. */
struct request *session_request(struct session *s, const struct envelope *e);

/* result.c */
/* Appends the response to r to the session's output: caller_calls.answer. */
void session_answer(struct caller *c, struct request *r, const struct request_result *result);

/* events.c */
void session_put_schema_change(struct buf *out, const struct schema_event *e);

/* payload.c */
/* Takes what is ours out of a request's custom payload. */
void payload_read(struct request *r, struct bytes payload);
/* Appends the custom payload of r's answer. */
void payload_put(const struct request *r, struct buf *out);

/* login.c */
/* Refuses STARTUP while the node accepts no login. */
err_t login_check_startup(const struct session *s, struct fail *fail) MUST_USE;
/* Has a client who has sent STARTUP prove who he is, if the node wants that. False: it does not. */
bool login_begin(struct session *s, const struct envelope *e);
/* Takes what comes from a client who has not. */
void login_handle(struct session *s, const struct envelope *e, struct bytes body);
/* Goes on when the password has been checked: caller_calls.checked. */
void login_checked(struct caller *c, bool is_logged_in);
/* Counts a failed login, once it has been answered. */
void login_failed(struct session *s);

#endif
