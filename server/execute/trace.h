/* Tracing of requests: what a request did and when, written to system_traces.sessions and
 * system_traces.events as Cassandra writes it.
 *
 * A traced request has a struct trace in its arena; all others have NULL there, and every call
 * below stands behind that test. Steps are noted as numbers (server/message/steps.def): the
 * executor's own with trace_step(), those of the shards and of control in a struct message_trace
 * that goes out and comes back with the message. The session's row is written when the request
 * begins, its duration and the events when it ends: ordinary mutations that the client's answer
 * does not wait for, as in Cassandra; who looks early finds no duration yet and looks again. A
 * trace that finds no room is not recorded.
 *
 * Bounds of one trace: TRACE_MARKS_MAX events, TRACE_PARTS_MAX messages noted at a time, texts cut
 * at TRACE_TEXT_MAX. */
#ifndef SERVER_EXECUTE_TRACE_H
#define SERVER_EXECUTE_TRACE_H

#include "server/execute/execute_priv.h"

enum {
    TRACE_MARKS_MAX = 256,
    TRACE_PARTS_MAX = 64,
    TRACE_TEXT_MAX = 32 * 1024,       /* bytes of a statement that are kept */
    TRACE_VALUE_MAX = 1000,           /* of a bound value, as in Cassandra */
    TRACE_PARAMETERS_MAX = 64 * 1024, /* of all bound values together */
};

struct trace {
    uint8_t id[16]; /* a time UUID */
    bool told;      /* its client asked for it, and hears the id */
    bool answered;
    struct now started;
    struct mono_us ended;
    struct bytes client;      /* an inet value */
    struct trace_mark *marks; /* room for TRACE_MARKS_MAX */
    uint32_t count, lost;
    struct message_trace *parts_free;
    uint32_t parts_count;
};

/* These write the session's row, which tells what is executed. */
void trace_query(struct request *r, const struct request_query *q, err_t err); /* of compiling */
void trace_prepare(struct request *r, struct bytes text, err_t err);
void trace_execute(struct request *r, const struct request_execute *x);
void trace_batch(struct request *r, const struct request_batch *b);

void trace_step(struct request *r, enum trace_step step, uint64_t a, uint64_t b);
void trace_read(struct request *r);
void trace_write(struct request *r, size_t mutations);
/* Hangs a struct message_trace on the messages of r that wait in the host's queue. */
void trace_sent(struct request *r);
/* Takes what a reply brings of its trace. */
void trace_take(struct request *r, struct message *m);

/* Stops the time, and sets r->told_trace if the client has asked for the trace. */
void trace_answer(struct request *r);
/* Writes events and duration, when r is about to be let go. */
void trace_end(struct request *r);
/* Takes the answer to one of the writes of a REQUEST_TRACE. */
void trace_reply(struct request *r, struct message *m);

/* --- trace_rows.c: what is in the tables */
struct trace_parameter {
    const char *key;
    struct bytes key_bytes; /* when key is NULL */
    struct bytes value;
};
void trace_write_begin(struct request *r, const char *name,
                       const struct trace_parameter *parameters, size_t count);
void trace_write_end(struct request *r);

#endif
