/* How long the clients' requests to this node take, lately. It is summed over all shards, as any of
 * them may have the connections that matter (a driver's first one, which asks for nothing, is often
 * shard 0's). One shard asks the others with VERB_ADMIN, and has this on its thread. */
#ifndef SERVER_REPAIRER_CLIENT_LATENCY_H
#define SERVER_REPAIRER_CLIENT_LATENCY_H

#include "server/coord/metrics.h"
#include "server/message/gather.h"

struct shard;

struct client_latency {
    struct gather asked;
    struct histogram seen;
};

/* Asks all shards on the sender's behalf. Does nothing while answers are missing. */
void client_latency_ask(struct client_latency *l, struct shard *s, struct sender *sender);
/* Notes the reply of one of them. True if it was the last, and none has failed: then *lately
 * has the requests since the last time. */
bool client_latency_reply(struct client_latency *l, struct histogram *lately);

#endif
