/* A shard's side of the gate (gate.h): it queues reads and writes there, serves or refuses those
 * that the gate picks, says in each answer what the read has cost, and tells operators when it is
 * overloaded. */
#ifndef SERVER_SHARD_OVERLOAD_H
#define SERVER_SHARD_OVERLOAD_H

#include "server/shard/shard.h"

/* True if the role has other shares than the default. */
bool overload_has_own_shares(const struct shard *s, uint32_t role);
/* True if the requests of that role are to be queued, because shares have an effect only then. */
static inline bool overload_has_rivals(const struct shard *s, uint32_t role)
{
    return role != ROLE_NOBODY &&
           (s->host.now.mono.us < s->gate->shares_until.us || overload_has_own_shares(s, role));
}
/* True if a VERB_READ that comes now is to be queued. */
static inline bool overload_holds(const struct shard *s, const struct message_read *r)
{
    return gate_holds(s->gate, &r->head, s->host.now.mono) || overload_has_rivals(s, r->role);
}
void overload_put(struct shard *s, struct message_read *r);
/* Queues a read that has used up its slice to remember dead stretches (store_read()). */
void overload_put_again(struct shard *s, struct message_read *r);
/* Queues a VERB_WRITE or a VERB_COUNTER. */
void overload_put_write(struct shard *s, struct message *m, uint32_t role);
void overload_put_slice(struct shard *s, struct message_slice *m);

/* True if processing that reply takes as long as a long read: it has many bytes, or it is a full
 * chunk of many small rows. */
static inline bool overload_is_long_reply(const struct shard *s, const struct message *m)
{
    const struct message_read *r = message_as_read(m);
    return r && (r->result.n > s->gate->short_bytes ||
                 (r->more && r->budget.rows_max > s->gate->short_entries));
}
/* Gives such a reply to its sender, now or when the gate picks it. */
void overload_take_long_reply(struct shard *s, struct message *m);
/* Notes what a read has met that was not short. */
void overload_met_long(struct shard *s, uint64_t entries, size_t bytes);

/* Serves or refuses the pick, which is for this shard. The caller then reads the clock, and calls
 * overload_worked() before it takes anything out of s->out. Returns false instead for a write that
 * has gone back to the gate to wait for room. */
bool overload_serve(struct shard *s, struct gate_pick *p, struct mono_us now) MUST_USE;
void overload_worked(struct shard *s, const struct gate_pick *p, int64_t us, struct mono_us now);

/* Judges a read that has waited for the disk, by a line that only keeps the state for that. Returns
 * false if it was late or is refused, and has been answered so. Otherwise it counts with
 * work_us. */
bool overload_admits_cold(struct shard *s, struct gate_line *l, struct message_read *r,
                          int64_t work_us);

/* Notes that the shard is overloaded no more, ten seconds after its last mark or refusal. */
void overload_tick(struct shard *s);
/* Adds TROUBLE_OVER if the shard is overloaded, with the table that takes most of its time. */
void overload_tell(const struct shard *s, struct troubles *out);

#endif
