/* What lane.c and lane_batch.c (links, what is sent) and lane_serve.c (what peers ask) share. */
#ifndef SERVER_INTERNODE_LANE_PRIV_H
#define SERVER_INTERNODE_LANE_PRIV_H

#include "cql/base/list.h"
#include "cql/base/map.h"
#include "server/coord/coord_read.h"
#include "server/internode/lane.h"
#include "server/internode/lane_codec.h"
#include "server/internode/link_clock.h"
#include "server/internode/pending.h"

/* A link and what the lane knows of it. */
struct peer {
    /* In lane.peers; in lane.dials and lane.outputs, or alone. */
    struct list all, dial, output;
    struct link *link;
    void *driver;
    /* The member of the view that lives where a dialled link leads, or NULL. */
    const struct member *member;
    /* Of a dialled link: its normalised address, in lane.by_address. */
    struct address key;
    /* The peer dialled. */
    bool accepted;
    /* Of an accepted link that is shared, since the peer was last down: gossip has come on it, and
     * this node has sent on it instead of dialling. */
    bool has_gossiped, is_used;
    /* Who dialled is no member, is declared dead, or runs a program that is too old: only questions
     * of membership are answered. */
    bool is_stranger;
    member_number dialler; /* who has dialled, as it was found last */
    /* See lane_retire(). A dialled one is not in lane.by_address any more. */
    bool is_retired;
    /* Control was told that the peer has this epoch, and is not told so again before behind_until.
     * It hears of each peer, as the first one may not answer. */
    uint64_t behind_epoch;
    struct mono_us behind_until;
    /* The driver was told to dial it, or brought it. */
    bool taken;
    /* It counts in lane.opening_count: the driver has begun to dial it, and it is not open yet. */
    bool is_opening;
    /* What lane_next_dialled() is to tell of it. */
    struct lane_dialled dialled;
    /* The end of its connection says nothing of the peer: it was open, or is not wanted any
     * more. */
    bool ends_well;
    /* It is to be dialled again when its wait is over, to find out whether anybody is there. */
    bool probe;
    /* What this node has asked there. */
    struct pending_of_link pending;
    struct link_clock clock;
    /* The struct inbound that were asked from there, and their bytes. */
    struct list serving;
    size_t serving_bytes;
    /* Memory of an accepted link's input. */
    size_t input_bytes;
};

struct inbound;

/* A message that this lane has lent out: a peer's request, or one that it forwards. */
struct served {
    struct inbound *in;
    /* The asker's number for it. */
    uint64_t id;
    union {
        struct message head;
        struct message_write write;
        struct message_read read;
        struct message_bytes bytes;
    };
};

/* A request of a peer. They are pooled with their memory. */
struct inbound {
    /* In peer.serving, lane.orphans or lane.spares. */
    struct list item;
    /* In lane.held, or alone. */
    struct list held;
    /* NULL if its link is gone. */
    struct peer *peer;
    /* So many messages are lent out for it. */
    uint32_t out;
    /* So many bytes it counts for in the bounds of its peer and lane. */
    size_t charged;
    uint64_t epoch;
    struct mono_us deadline, came;
    uint8_t verb;
    bool traced, limited, may_be_refused;
    uint32_t role;
    /* What came. */
    struct buf body;
    struct arena arena;
    /* A reference while a read is out, as its command points into the schema. */
    struct view *view;
    struct served own;
    /* The reads of a batch after the first, in `arena`. */
    struct served *further;
    uint32_t further_count;
    /* Kept from one request to the next. */
    struct buf result, marks;
    struct arena position_arena;
};

struct lane {
    struct lane_options o;
    struct link_identity self;
    /* NULL before the first. */
    struct view *view;
    bool shut;
    struct list peers, dials, outputs;
    /* The struct peer of dialled links. */
    struct map by_address;
    /* Those found lately, by member number; NULL says that the peer is to be looked for. */
    struct peer **by_number;
    uint32_t by_number_count;
    struct elsewhere elsewhere; /* see lane_next_elsewhere() */
    bool has_tables;            /* the view has users' tables; kept by control's lane only */
    uint32_t accepted_count, dialled_count, opening_count;
    /* No link's deadline, and no held request's, is before these. */
    struct mono_us links_due, held_due;
    struct pending pending;
    struct list orphans, spares, held;
    uint32_t spares_count, held_count;
    size_t spares_bytes, serving_count;
    /* Of all peers, also of those that are gone. */
    struct quota serving, input;
    struct prng random;
    struct lane_stats stats;
    struct coord_spares read_spares; /* buffers for the further reads of batches */
};

/* --- lane.c ----------------------------------------------------------------------------------- */

/* Returns the epoch of the lane's view, or 0. */
static inline uint64_t lane_epoch(const struct lane *l)
{
    return l->view ? l->view->epoch : 0;
}
/* Has lane_next_output() give the peer's link. */
void lane_touch_output(struct lane *l, struct peer *p);
/* Begins a message as link_begin_message() does, within what all links of the lane may queue
 * together. */
struct buf *lane_begin_message(struct lane *l, struct peer *p, struct mono_us deadline,
                               size_t bytes_expected);
/* Returns the link to a member, or NULL if there can be none. */
struct peer *lane_peer_of_member(struct lane *l, member_number number);
/* Appends the header of a batch whose first read is m. */
void lane_put_batch_head(struct lane *l, struct now now, const struct peer *p, struct buf *b,
                         const struct message *m, uint64_t id);
/* Counts a request that was appended to the link, and has the driver send it or connect. */
void lane_request_queued(struct lane *l, struct peer *p);
/* Tells control that a peer has a later epoch. */
void lane_tell_behind(struct lane *l, struct now now, struct peer *p, uint64_t epoch,
                      struct message_queue *out);

/* --- lane_serve.c ----------------------------------------------------------------------------- */

/* Serve what a peer has sent. c is behind kind, verb and epoch. False if it cannot be understood:
 * the link is to be closed. */
bool serve_request(struct lane *l, struct now now, struct peer *p, uint8_t verb, uint64_t epoch,
                   enum wire_kind kind, struct cur *c, struct message_queue *out);
bool serve_one_way(struct lane *l, struct peer *p, uint8_t verb, struct cur *c,
                   struct message_queue *out);
/* False while too much of that peer is being served. */
bool serve_wants_input(const struct lane *l, const struct peer *p);
/* Serves the held requests whose epoch the new view has. */
void serve_held(struct lane *l, struct now now, struct message_queue *out);
/* Drops the held requests that are out of time: their askers have given them up. */
void serve_tick(struct lane *l, struct now now);
/* Notes that the peer's link is gone: nobody waits for these answers any more. */
void serve_orphan(struct lane *l, struct peer *p);
void serve_free_all(struct lane *l);

#endif
