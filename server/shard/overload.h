/* A shard that is behind with its reads: it serves them by its gate (gate.h), says in each answer
 * what the read has cost, and tells operators when it is over. */
#ifndef SERVER_SHARD_OVERLOAD_H
#define SERVER_SHARD_OVERLOAD_H

#include "server/shard/shard.h"

/* Judges a read that has waited. Returns false if it was late or is refused, and has been answered
 * so. */
bool overload_admits(struct shard *s, struct message_read *r, struct mono_us now);
/* Answers the reads at the head of the line that are late or refused, and serves the next one. It
 * returns that one, or NULL: the caller reads the clock, and calls overload_worked() before it
 * takes anything out of s->out. */
struct message_read *overload_serve(struct shard *s, struct mono_us now);
void overload_worked(struct shard *s, struct message_read *r, int64_t us);
/* Adds TROUBLE_OVER if the shard is over, with the table that takes most of its time. */
void overload_tell(const struct shard *s, struct troubles *out);

#endif
