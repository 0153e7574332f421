/* Decisions that are written once more, as ordinary writes, which changes nothing where they are:
 * so replicas that were down, or did not answer, are left hints; an update reaches its level after
 * later decisions have taken its place; and the rows that log a change reach their level where
 * their stream has other replicas (server/coord/write_spread.c). */
#ifndef SERVER_PAXOS_MISSED_H
#define SERVER_PAXOS_MISSED_H

#include "server/execute/cas.h"
#include "server/shard/shard.h"

/* The writes of a shard that see to it. */
struct missed {
    struct shard *shard;
    uint32_t writes;
};
/* Writes a decided mutation for the hints. */
void missed_write(struct missed *m, const struct uuid *table_id, struct token token,
                  struct bytes mutation);
/* Writes the change log rows that are attached to a decided mutation at QUORUM. The waiter is
 * called once, perhaps at once. */
struct missed_waiter {
    void (*written)(struct missed_waiter *w, err_t err);
};
void missed_write_records(struct missed *m, struct bytes mutation, struct missed_waiter *w);
/* Takes an operation on one partition that was applied, and answers it when its mutation has
 * reached its level. */
void missed_await_level(struct missed *m, struct message_cas *c);
/* Takes an operation that was applied and has reached its level, if the rows that log it have not
 * done so with it. It is answered when they have, and the shard has synced up to seq. False: there
 * is nothing to wait for. */
bool missed_await_logs(struct missed *m, struct message_cas *c, uint64_t seq);

#endif
