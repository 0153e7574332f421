/* What the receiver of a traced message notes for the sender's request: steps and when they were
 * taken, as numbers. The sender, which lends this with the message and has it back with the reply,
 * makes them texts (server/execute/trace.c); so a receiver allocates nothing and needs to know
 * nothing of requests. What a receiver on another node notes comes with its answer
 * (server/internode/trace_wire.h). */
#ifndef SERVER_MESSAGE_MESSAGE_TRACE_H
#define SERVER_MESSAGE_MESSAGE_TRACE_H

#include "cql/base/bytes.h"
#include "cql/base/time.h"
#include "server/cluster/view.h"

enum trace_step {
#define X(name, text) STEP_##name,
#include "server/message/steps.def"
#undef X
    STEP_COUNT
};

/* A step that was taken. a and b are its numbers, text its text: see steps.def. */
struct trace_mark {
    struct mono_us at;
    uint64_t a, b;
    struct bytes text;
    uint16_t endpoint;  /* who took it */
    member_number node; /* the member where that was; 0: the sender's node */
    /* On another node: the time since the message came there. */
    uint32_t elapsed_us;
    uint8_t step;
};

enum { MESSAGE_TRACE_MARKS_MAX = 8 };

struct message_trace {
    /* These two are the sender's own. text: the table. */
    struct message_trace *next;
    struct bytes text;
    uint32_t count;
    /* One more than a receiver may note, for the answer of a peer. */
    struct trace_mark marks[MESSAGE_TRACE_MARKS_MAX + 1];
};

/* Notes a step if there is room for it. */
static inline void message_trace_mark(struct message_trace *t, struct mono_us at,
                                      enum trace_step step, uint64_t a, uint64_t b)
{
    if (t->count < MESSAGE_TRACE_MARKS_MAX)
        t->marks[t->count++] = (struct trace_mark){.at = at, .step = (uint8_t)step, .a = a, .b = b};
}

#endif
