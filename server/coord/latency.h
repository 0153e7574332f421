/* The dynamic snitch: tracks how fast each node has answered recently. It also provides the
 * percentiles for speculative retry. The interface for other folders is in replicas.h. */
#ifndef SERVER_COORD_LATENCY_H
#define SERVER_COORD_LATENCY_H

#include "cql/base/list.h"
#include "server/coord/replicas.h"

/* A read that a node has not answered yet. It is the asker's, and must stay where it is. */
struct latency_question {
    struct list link;
    struct mono_us sent;
    member_number node;
    bool is_probe;
    /* The asker sets it before latency_answered(): the answer says that its shard is behind. */
    bool stood_in_line;
};
/* Notes that a node is asked. From one call to the next, now must not go back. */
void latency_asked(struct latency *l, struct latency_question *q, member_number node, bool is_probe,
                   struct mono_us now);
/* Notes how a question has ended. An error never makes a node seem faster. */
void latency_answered(struct latency *l, struct latency_question *q, err_t err, struct mono_us now);

/* Returns how long the node is expected to take: its mean, or the age of its oldest question if
 * that is more. That is 0 for one that was not asked yet, so that it will be. */
double latency_score_us(const struct latency *l, member_number node, struct mono_us now);
/* True if the node's last question has timed out, or its oldest is four times as old as answers
 * usually are at most, and 20 ms at least. */
bool latency_is_silent(struct latency *l, member_number node, struct mono_us now);
/* True if a node that a read does not ask is to get a copy of it, so that its recovery is seen. */
bool latency_wants_probe(struct latency *l, member_number node, struct mono_us now);
/* Takes one from the budget for reads beyond those that a level needs: in each second a tenth as
 * many as were answered in the one before, and at least 100. False if it is used up. */
bool latency_may_ask_more(struct latency *l, struct mono_us now);

/* A node that takes so much longer than the others to answer reads that its machine must be at
 * fault. us is 0 if there is none. */
struct straggler {
    member_number member;
    int64_t us, others_us;
};
/* Returns the slowest node of this datacenter, if it is one, by what it took since the begin of the
 * period before this one. */
struct straggler latency_straggler(const struct latency *l, const struct view *v);
void latency_begin_period(struct latency *l);

#endif
