/* Serves the offers of other nodes (VERB_OFFER): runs a deputy (deputy.h) for each, and carries its
 * questions to the voters. A deputy stores nothing. */
#ifndef SERVER_PAXOS_DEPUTIES_H
#define SERVER_PAXOS_DEPUTIES_H

#include "server/shard/shard.h"

struct deputies {
    struct shard *shard;
    uint32_t count; /* that have questions out */
};

/* Takes a struct message_bytes, and answers it now or when the voters have answered. */
void deputies_serve(struct deputies *d, struct message *m);

#endif
