/* A whole node in one thread, with a simulated disk for the commit log and real LMDB in a temporary
 * directory. It boots and takes its turns as every node does (server/node/boot.h, turn.h); time is
 * what the test says, and world_pump() carries the messages. */
#ifndef TESTS_UNIT_NODE_WORLD_H
#define TESTS_UNIT_NODE_WORLD_H

#include "cql/wire/envelope.h"
#include "server/node/turn.h"
#include "storage/log/disk.h"

enum { WORLD_SHARDS = 4 };
/* The numbers of the two job threads, which come last. */
enum { WORLD_JOBS = 1 + TURN_SERVICES, WORLD_MERGES, WORLD_THREADS };

struct world {
    char directory[64];
    struct node node;
    struct machines machines;
    struct shard *shards; /* the machines' */
    struct turn turns[WORLD_THREADS];
    struct disk_sim *disk;
    struct now now;
    uint64_t drawn;             /* so many seeds */
    struct message_queue queue; /* for the node's endpoints, from the test */
    bool log_stuck;             /* messages to the log wait in log_queue */
    struct message_queue log_queue;
    bool jobs_stuck; /* no job takes a step */
    bool merges_stuck;
    struct run_policy *runs; /* of the stores from the next start on; NULL: no runs */
    struct arena arena;
    const struct view *before; /* that the next one with a neighbour goes on from; or NULL */
    /* Takes what is for another node; it goes back into `queue`, answered, now or later. */
    void (*remote)(struct world *w, struct message *m);
    void *remote_ctx;
    /* Takes the answers to what was asked in the name of a peer: replies to ENDPOINT_LANE. */
    void (*answered)(struct world *w, struct message *m);
};

/* Adds to a shard the parts that the tests of a folder want: each folder has its own. */
void world_add_parts(struct shard *s);

/* A fresh node. */
void world_start(struct world *w);
/* Power fails: the log keeps what was synced (and any of the rest, by seed), LMDB its last commits;
 * then the node starts again. */
void world_power_loss(struct world *w, uint64_t seed);
/* Flushes a shard, flips a bit wherever its file has these bytes, and starts the node again. */
void world_damage(struct world *w, uint16_t shard, struct bytes needle);
void world_stop(struct world *w);
/* Carries messages until there are none, a turn of each shard at least. */
void world_pump(struct world *w);
void world_advance(struct world *w, int64_t us);
/* A view with another node, member 2, that has half of the ring; what is sent to it goes to
 * `remote`. For every shard, not for control. */
void world_show_neighbour(struct world *w, bool up);
/* Returns such a view. */
struct view *world_neighbour(struct world *w, bool up, struct schema *schema, uint64_t epoch);
/* A view with that neighbour in which all ranges but a tiny one are this node's, or the other's. */
void world_show_owner(struct world *w, bool ours, uint64_t epoch);
/* Any view, whose reference is taken over. */
void world_show(struct world *w, struct view *v);
/* One shard has it before the others. The reference stays the caller's. */
void world_show_to(struct world *w, uint16_t shard, struct view *v);

/* A client's connection, over protocol v4 unless said otherwise. */
struct client {
    struct world *w;
    struct session *session;
    struct buf in; /* received, not taken yet */
    uint8_t version;
    uint8_t flags; /* of the envelopes that it sends */
    int16_t stream;
};
struct answer {
    bool arrived;
    struct envelope e;
    struct bytes body; /* valid until the next call on the client */
};

void client_open(struct client *c, struct world *w, uint16_t shard, uint8_t version);
/* One that wants to be refused when there is no room, rather than to wait (THROW_ON_OVERLOAD). */
void client_open_impatient(struct client *c, struct world *w, uint16_t shard, uint8_t version);
void client_close(struct client *c);
void client_send(struct client *c, uint8_t opcode, struct bytes body);
void client_query_send(struct client *c, const char *text);
/* Pumps, then takes the oldest envelope received. */
struct answer client_receive(struct client *c);
/* Both; fails the test when nothing, or an ERROR, comes back. */
struct answer client_query(struct client *c, const char *text);
/* Both; the error code, 0 when it was none. The message is copied to text (when not NULL). */
uint32_t client_query_error(struct client *c, const char *query, char *text, size_t text_bytes);
/* Rows of a RESULT body. */
uint32_t answer_rows(const struct answer *a);

#endif
