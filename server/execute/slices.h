/* Runs a request that calls user-defined functions in slices of about a millisecond, so that the
 * other requests of its loop are served in between.
 *
 * Such a request takes each of its steps on a fiber (fiber.h). When its functions have used up the
 * execution steps of a slice, in one call or in many, the fiber pauses. A VERB_SLICE then waits at
 * the shard's gate (server/shard/gate.h), like a chunk of a long read. Meanwhile nothing else
 * touches the request: replies to it are kept, and it gets no ticks. If its client has gone or its
 * time is up when the slice comes, the function fails, and the request ends in the usual way.
 *
 * Conditional updates and transactions cannot pause within their rounds, and make their long calls
 * before: see cql/plan/write/round_calls.h. */
#ifndef SERVER_EXECUTE_SLICES_H
#define SERVER_EXECUTE_SLICES_H

#include "server/execute/request.h"

/* Takes the first step of r, whose environment is set. arg must live as long as r. */
void slices_begin(struct request *r, void (*step)(struct request *r, void *arg), void *arg);

/* These are for a request with r->slices. */

/* Has r take the reply now, or after the step that it is in. */
void slices_reply(struct request *r, struct message *m);
bool slices_is_in_step(const struct request *r);
/* True if r has paused, so that the schema may have changed since it began. */
bool slices_have_paused(const struct request *r);
/* r is done. Returns false if it must stay until its step ends; request_done() is then called
 * again. */
bool slices_end(struct request *r);

#endif
