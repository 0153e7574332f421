/* Three whole nodes in one thread (world.h), with the view of one cluster: what one sends another
 * arrives at once, unless one of them is cut off. Control is not asked: views are made here. */
#ifndef TESTS_UNIT_REPAIRER_REPAIR_WORLD_H
#define TESTS_UNIT_REPAIRER_REPAIR_WORLD_H

#include "server/repairer/repairer.h"
#include "tests/unit/node/world.h"

enum { REPAIR_NODES = 3 };

struct repair_world {
    struct world nodes[REPAIR_NODES];
    struct client clients[REPAIR_NODES];
    struct view *views[REPAIR_NODES];
    bool cut[REPAIR_NODES];         /* nothing reaches or leaves it */
    bool down[REPAIR_NODES];        /* … and the others know */
    bool mute_repair[REPAIR_NODES]; /* VERB_REPAIR to it is never answered */
    struct message *muted[64];
    uint32_t muted_count;
    uint64_t epoch, asks_epoch, writes, write_bytes, repair_messages, repair_bytes;
    uint64_t rows_written[REPAIR_NODES]; /* WRITE_REPAIR that came to it */
    int rf;
    /* Paxos requests of these kinds are lost on their way to the node: bits of enum round_ask. */
    unsigned loses_asks[REPAIR_NODES];
    bool joins; /* the last node is about to get its ranges: it was no replica before */
    struct message drains[REPAIR_NODES][WORLD_SHARDS];
};

/* A keyspace k of that many replicas with table k.t (a int, b int, v text, PRIMARY KEY (a, b)) and
 * k.u likewise. */
void repair_world_start(struct repair_world *r, int rf);
void repair_world_stop(struct repair_world *r);
/* Shards own finer slices of the ring from now on (before anything is written), so that most leaves
 * have rows of several. */
void repair_world_scatter(struct repair_world *r, uint8_t ignore_msb);
/* Runs CQL at a node, at ONE. */
void repair_world_query(struct repair_world *r, int node, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/* Only these nodes (a bit each) get what is written until repair_world_heal(). */
void repair_world_only(struct repair_world *r, unsigned nodes);
void repair_world_heal(struct repair_world *r);
void repair_world_advance(struct repair_world *r, int64_t us);
/* New views for all: of that schema's newest, who is down, and with `moved` another placement. */
void repair_world_views(struct repair_world *r, bool moved);
/* What that node itself has of the table, as one text. */
struct buf repair_world_rows(struct repair_world *r, int node, const char *table);
bool repair_world_is_level(struct repair_world *r, const char *table);

/* Starts a repair at a node (options: "incremental=true ranges=1:5", separated by spaces) and runs
 * until it is over. */
struct repair_end {
    uint32_t number;
    err_t err; /* of the start */
    char text[1024];
    struct repair_command_info info; /* strings in `text` */
};
/* A VERB_REPAIR of one node to another, answered: by the first one's view, or by asks_epoch if that
 * is set. Appends the reply. */
err_t repair_world_ask(struct repair_world *r, int from, int to, struct bytes request,
                       struct buf *reply);
struct repair_end repair_world_repair(struct repair_world *r, int node, const char *options);
uint32_t repair_world_begin(struct repair_world *r, int node, const char *options, char *text,
                            size_t text_bytes, err_t *err);
/* Starts what the mover of a joining node would, and returns the command's number. */
uint32_t repair_world_begin_copy(struct repair_world *r, int node, struct wall_us equal_until);
/* Answers that node's muted requests with an error, and ends the muting. */
void repair_world_answer_muted(struct repair_world *r, int node, err_t err);
bool repair_world_info(struct repair_world *r, int node, uint32_t number, struct repair_end *out);
/* Until it is over, at most that long. */
struct repair_end repair_world_wait(struct repair_world *r, int node, uint32_t number, int64_t us);
/* The node is told to stop: it drains, and answers nobody new. */
void repair_world_drain(struct repair_world *r, int node);
bool repair_world_is_drained(const struct repair_world *r, int node);
struct repairer *repair_world_repairer(struct repair_world *r, int node);

#endif
