/* Loses chosen requests between nodes, so that a write stops at a chosen step. The sender sees a
 * timeout. A node's requests to itself always arrive. */
#ifndef TESTS_SIM_LOST_MESSAGES_H
#define TESTS_SIM_LOST_MESSAGES_H

#include "tests/sim/sim.h"

struct message_loss {
    /* The receivers that are affected, as bits. */
    uint32_t nodes;
    /* Writes, hints and replayed batches are lost if they contain these bytes. */
    struct bytes marker;
    /* All Paxos requests are lost, from the first one of this kind that contains the marker. */
    enum loss_start { LOSS_OF_WRITES_ONLY, LOSS_FROM_ACCEPT, LOSS_FROM_COMMIT } start;
    /* Logged batches stay in the batchlog, as they do when their hints cannot be stored. */
    bool keeps_batches;
};

/* Replaces the rule that is in force. The marker is borrowed. */
void lost_messages_begin(struct message_loss rule);
void lost_messages_end(void);
bool lost_messages_are_on(void);
/* True if the request, which the running thread is about to send, is lost. */
bool lost_messages_include(const struct message *m);
bool lost_messages_keep_batches(void);

static inline bool has_marker(struct bytes b, struct bytes marker)
{
    return b.n && memmem(b.p, b.n, marker.p, marker.n);
}

#endif
