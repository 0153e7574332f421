/* Asks nodes over CQL, all at a time, how far they are. One thread; blocks. */
#ifndef TOOLS_CLUSTER_PROBE_H
#define TOOLS_CLUSTER_PROBE_H

#include "tools/cluster/process.h"

/* With more nodes than these a cluster's nodes do not keep connections with all others. */
enum { PROBE_FEW = 17 };

struct probe {
    const char *address;
    uint16_t port;
    /* DIR/cql.sock, by which it is asked when it is closed: clients must log in, or speak TLS. May
     * be NULL. */
    const char *owner;
    bool is_closed;
    struct process_id process; /* when it is gone there is nothing to wait for */
    /* Rows of system.peers_v2 without which it is not ready; not 0: it must reach them all, too */
    uint32_t peers_wanted;
    uint32_t members_wanted; /* nodes that it must know, itself included, without reaching them */
    int64_t since_us;        /* monotonic: what ready_us counts from */

    bool ready, gone;
    bool answers;     /* CQL at all */
    bool reaches_all; /* a read at ALL succeeds on it; of more than a few: it has all as NORMAL */
    uint32_t peers, tokens;
    uint64_t written; /* process_progress() */
    int64_t ready_us;
};

int64_t probe_clock_us(void);
/* Returns when every probe is ready, or one's process is gone (true only for the former), or after
 * timeout_s without progress, or when *cancelled. */
bool probe_wait(struct probe *probes, size_t count, double timeout_s,
                const _Atomic bool *cancelled);

#endif
