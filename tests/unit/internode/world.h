/* Up to four nodes of one lane each in one thread, joined by virtual byte pipes that cut anywhere,
 * delay, damage, break and refuse; time is virtual, chance is seeded. Shards answer writes and
 * reads as they should; whatever comes wrong fails the test at once. */
#ifndef TESTS_UNIT_INTERNODE_WORLD_H
#define TESTS_UNIT_INTERNODE_WORLD_H

#include "cql/base/list.h"
#include "server/internode/lane.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

enum { NODES_MAX = 4, ENDPOINT_TEST = 100 /* who asks */, SHARDS = 4 };

/* Chances are of 10,000, each step and thing. */
struct world_faults {
    uint32_t break_pipe, refuse, flip, silent_dial;
    uint32_t answer; /* of a shard's answering a request in a step; 0: at once, all */
    uint32_t answer_fails;
    uint32_t pass;         /* of a pipe's passing anything on in a step; 0: always */
    size_t chunk_max;      /* bytes passed on at once; 0: all */
    size_t pipe_bytes_max; /* what a socket takes; 0: any */
};

struct world_node {
    struct lane *lane;
    struct link_identity self;
    struct view *view;
    struct message_queue in;
    struct message_queue serving; /* requests at its shards */
    bool dead;                    /* nobody listens, nothing is driven */
    struct buf pieces;            /* the operations of those of a write that have come */
    uint64_t pieces_count;
    uint64_t applied, behind, behind_epoch, gossip, metadata, scans_on;
    struct address gossip_from;
    struct lane_dialled dialled; /* the last one */
    uint32_t refused_count, refuses_calls;
};

struct world_pipe {
    struct list item;
    struct link *ends[2]; /* the dialler's, the acceptor's; NULL: gone */
    int nodes[2];
    bool connecting;
    bool closing[2];     /* that end has closed: the other hears so behind the bytes */
    struct buf bytes[2]; /* to the other end */
    bool blocked[2]; /* that end's socket took not all: it is written again when there is room */
    bool paused[2];  /* that end is not read, until its lane names it */
};

struct world {
    struct world_node nodes[NODES_MAX];
    int nodes_count;
    struct list pipes;
    struct world_faults faults;
    struct prng random;
    struct now now;
    struct topology topology;
    struct schema *schema;
    uint32_t too_old; /* a bit for each node that later views show so */
    uint64_t epoch;
    bool is_over; /* shards mark reads, and refuse those that may be */
    uint64_t bytes_passed, frames_broken, flips;
    size_t in_pipes_max;
};

/* One message that is lent out; exactly one comes back. */
struct ask {
    union {
        struct message head;
        struct message_write write;
        struct message_read read;
        struct message_bytes bytes;
    };
    int back;
    int64_t back_us;
    uint32_t applied;           /* at shards */
    struct message_trace trace; /* for whoever wants it traced */
    struct buf mutation, key_bytes;
    struct bytes key;
    struct slice slice;
    struct read_command command;
};

void world_init(struct world *w, uint64_t seed, int nodes, const struct lane_options *o);
/* Drives until nothing is lent out, then frees all. */
void world_end(struct world *w);
/* Every node has a view of all of them at that epoch; up: a bit each. */
void world_set_views(struct world *w, uint64_t epoch, uint32_t members, uint32_t up);
void world_set_view(struct world *w, int node, uint64_t epoch, uint32_t members, uint32_t up);
void world_step(struct world *w);
/* Steps of 100 µs. */
void world_run(struct world *w, int64_t us);
void world_break_all(struct world *w);
/* The node's process dies; its lane is made anew by world_revive(). */
bool world_chance(struct world *w, uint32_t of_10000);

void ask_write(struct world *w, struct ask *a, int to, uint32_t value, size_t value_bytes,
               int64_t timeout_us);
void ask_read(struct world *w, struct ask *a, int to, uint8_t verb, uint32_t value, bool digest,
              int64_t timeout_us);
void ask_metadata(struct world *w, struct ask *a, int to, const char *text, int64_t timeout_us);
/* Answered with who asked, the epoch and the text. */
void ask_repair(struct world *w, struct ask *a, int to, const char *text, int64_t timeout_us);
void ask_free(struct ask *a);
/* Gives it to the lane of that node. */
void world_send(struct world *w, int from, struct ask *a);
void world_gossip(struct world *w, int from, int to, const char *text);
struct address world_address(int node);
/* What a read of that key answers. */
void world_result(uint32_t value, bool reversed, struct buf *out);

#endif
