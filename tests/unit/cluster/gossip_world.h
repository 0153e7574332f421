/* A world of gossip machines: virtual time, and a network that loses, delays, doubles and cuts.
 * What the machines say they saw is checked against a mirror at every step: who is up changes only
 * by an event, and every event changes something. */
#ifndef TESTS_UNIT_CLUSTER_GOSSIP_WORLD_H
#define TESTS_UNIT_CLUSTER_GOSSIP_WORLD_H

#include "server/cluster/gossip/gossip.h"

enum { WORLD_NODES_MAX = 64, WORLD_WAITING_MAX = 200, MS = 1000, SECOND = 1000 * MS };

struct packet {
    int64_t at_us;
    uint64_t number;
    int from, to; /* processes */
    struct address reply_to;
    bool is_refusal; /* the link from `to` to the address reply_to broke */
    struct bytes message;
};

/* One process; a node that restarts elsewhere is another one of the same host id. */
struct process {
    struct gossip *g;
    struct address address;
    struct uuid host_id;
    int64_t late_us;      /* its driver ticks so long after the deadline */
    bool paused, refuses; /* when dead: its host says so to whoever sends there */
    int side;             /* of a partition */
    /* Of others, by the last byte of their host id. */
    bool up[256];
    int64_t down_at[256], up_at[256];
    int downs[256], ups[256], news[256], restarts[256], conflicts[256];
    int downs_count;
};

struct world {
    struct prng random;
    int64_t now_us, wall_offset_us;
    struct process processes[WORLD_NODES_MAX];
    int count;
    struct address seeds[4];
    size_t seeds_count;
    struct address last[4]; /* where all were before they started */
    size_t last_count;
    /* The network. */
    unsigned loss_percent, double_percent;
    int64_t delay_us_min, delay_us_max;
    bool partitioned;       /* sides cannot reach each other */
    bool one_way;           /* and only side 0 not side 1 */
    bool keeps;             /* old packets are kept, for world_replay() */
    struct packet *packets; /* a heap */
    size_t packets_count, packets_capacity;
    struct packet *kept;
    size_t kept_count, kept_capacity;
    struct packet waiting[WORLD_WAITING_MAX]; /* in the sockets of stopped processes */
    size_t waiting_count;
    uint64_t packets_number, bytes_sent, messages_sent, trace;
};

void world_init(struct world *w, uint64_t seed);
void world_free(struct world *w);
struct uuid world_id(int i);
struct address world_address(int i);
struct now world_now(const struct world *w);
/* A process of host id `id` at the address number `place`; returns its index. Announces STATUS, DC
 * and LOAD. */
int world_start(struct world *w, int id, int place, uint32_t generation);
/* refused: its host lives and says so to everybody, and to whoever sends there later; else it is
 * just gone. */
void world_kill(struct world *w, int process, bool refused);
void world_pause(struct world *w, int process, bool paused);
void world_run(struct world *w, int64_t us);
/* All running processes hold all others for up and know all they announce. */
bool world_agrees(const struct world *w);
/* Runs until world_agrees(); how long that took, or -1 after limit_us. */
int64_t world_settle(struct world *w, int64_t limit_us);
/* Sends all kept packets again, in any order. */
void world_replay(struct world *w);
/* Takes what a machine has to say; to be called after each direct call of gossip_*(). */
void world_drain(struct world *w, int process);
/* DOWN events of all about all. */
int world_downs(const struct world *w);

#endif
