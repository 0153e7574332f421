/* Operations that another node judges for this one's clients, and those that this one judges for
 * others' (VERB_JUDGE): of partitions with one replica there, and of such as many nodes want at
 * once, which one of them leads for all. */
#ifndef SERVER_PAXOS_FORWARD_H
#define SERVER_PAXOS_FORWARD_H

#include "cql/plan/write/transaction.h"
#include "server/execute/cas.h"
#include "server/paxos/peers.h"

/* True for a transaction over several partitions, which always takes rounds. */
static inline bool cas_is_joint(const struct message_cas *c)
{
    const struct transaction_partition *all;
    return c->run && transaction_partitions(c->run, &all) > 1;
}

struct forwards;
/* take() gets each operation that is to be judged here: another node's, or one that comes back
 * undone. Such an operation stays. */
struct forwards *forwards_new(struct shard *s, struct peers *peers,
                              void (*take)(void *ctx, struct message_cas *c), void *ctx);
/* Nothing may be out. */
void forwards_free(struct forwards *f);
/* True if c may go to that member, which is another one. */
bool forwards_can(const struct forwards *f, const struct message_cas *c, const struct member *m);
/* Has m judge an operation, which is answered when that has answered, or its time is up. A member
 * that does not answer is not asked for a while. is_sole: m is the only replica. */
void forwards_send(struct forwards *f, struct message_cas *c, const struct member *m, bool is_sole);
/* Replicas took so long to answer: who leads needs several such trips. */
void forwards_note_trip(struct forwards *f, int64_t took_us);
/* Judges another node's operation, a struct message_bytes. */
void forwards_serve(struct forwards *f, struct message *m);
void forwards_tick(struct forwards *f);
/* Tells an update that its outcome is unknown, but not while another node may still begin it: its
 * client could read that it is absent, and see it appear. That holds for a node that drains too. */
void forwards_answer_unknown(struct forwards *f, struct message_cas *c, err_t err,
                             struct mono_us not_before);
struct mono_us forwards_deadline(const struct forwards *f);
bool forwards_are_idle(const struct forwards *f);

#endif
