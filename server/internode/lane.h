/* All links of one thread. Messages with message.node set come here (lane_send()), go out as
 * frames, and come back as their own replies: answered, or with ERR_TIMED_OUT at their deadline at
 * the latest, ERR_LOST when their link broke, ERR_OVERLOADED when its queue was full. Every message
 * comes back exactly once, by the queue `out` of whatever call it was. Requests of peers are made
 * into messages to this node's endpoints, and their replies into frames.
 *
 * Epochs: each request says the epoch of the view that judges it (message.epoch), and each reply
 * that of the node that answers. A request of a later epoch is held until this node has caught up
 * (bounded in number and time; control is told with VERB_BEHIND); one that view_refuses() is
 * refused with ERR_STALE_EPOCH, and whoever learns from an answer that it is behind tells its
 * control too. Gossip and metadata pass at any epoch: they are how one catches up.
 *
 *   message = kind u8 (0 request, 1 reply, 2 one-way, 3 traced request, 4 reply to one, 5 limited
 *   request, 6 marked reply to one, 7 batch), verb u8, epoch varint, then
 *     request  id be64, time it has left in ms varint, by verb (lane_codec.h)
 *     reply    id be64, err u8, of a traced request notes (trace_wire.h), by verb when err is 0
 *     one-way  by verb
 *     limited  id be64, time it has left in ms varint, its end in µs by the receiver's monotonic
 *              clock be64 (0: not known, see link_clock.h), flags u8 (1: may be refused, 2: has a
 *              role), [id of the role varint], by verb
 *     marked   id be64, err u8, that clock be64, load u8 (0 none, 1 told, 2 told and marked),
 *              [work in µs varint, shards be16, ignore_msb u8], by verb when err is 0
 *     batch    a limited request of the verb READ with further reads (lane_codec.h), each of which
 *              gets a marked reply
 *
 * Reads, writes and updates of counters are limited requests, unless they are traced. The previous
 * release also sends them as plain requests, to a member that it has not heard from. Of requests
 * that are not limited the time counts from their arrival, and a refusal is told as ERR_TIMED_OUT.
 *
 * A request comes by the link that its sender dialled, the reply goes back on the same; any other
 * direction closes the link. Only gossip and metadata may go in both directions, and only on a link
 * that is shared (link_is_shared(), message_bytes.shares_with).
 *
 * One lane a loop, and one for control: ENDPOINT_LANE + index. One thread. A machine: the driver
 * makes connections as lane_next_dial() asks. Messages with `to` = the lane's endpoint are handed
 * to lane_message(): answers of this node's endpoints, and those of nodes that it forwarded to. */
#ifndef SERVER_INTERNODE_LANE_H
#define SERVER_INTERNODE_LANE_H

#include "server/coord/replicas.h"
#include "server/internode/link.h"
#include "server/internode/quota.h"
#include "server/message/message.h"

enum { LANE_RECEIVED_MIN = 2 * LINK_REQUEST_MAX + 4 * LINK_FRAME_MAX };
enum { LANE_OPENING_MAX = 32 };
enum lane_compress { LANE_COMPRESS_DC, LANE_COMPRESS_NONE, LANE_COMPRESS_ALL };

struct lane_options {
    /* The lane's own: ENDPOINT_LANE + the number of its thread. */
    uint16_t endpoint;
    /* It is control's lane, not a loop's. */
    bool is_control;
    /* Finds the shard of a token. Borrowed. */
    const struct topology *topology;
    /* Is copied but for the strings. Cluster id and member number follow the view. */
    const struct link_identity *self;
    /* The shard of this thread that serves ranges which peers ask for. */
    uint16_t scan_shard;
    /* Each link may queue so much: internode_application_send_queue_capacity. */
    size_t queue_bytes_max;
    /* A link may queue so much more, for as long as all links of the lane together do not queue
     * more than the second beyond theirs. */
    size_t reserve_bytes_max, reserve_together_max;
    /* While requests of more bytes are being served for a peer, its link is not read. */
    size_t inbound_bytes_max;
    /* All peers together may have the lane keep so much of what they ask: of messages that are not
     * whole yet (the link that brings one byte too many is closed), and of requests being served
     * (more are answered ERR_OVERLOADED). 0: there is no bound. */
    size_t received_bytes_max;
    /* The lane borrows from these beyond received_bytes_max. The lanes of a node share them, and
     * each has at least LANE_RECEIVED_MIN, for one long message. They may be NULL. */
    struct quota_reserve *input_reserve, *serving_reserve;
    /* What repairs write is sent in pieces of so many bytes, as rows that many writes have made may
     * be larger than any message. Each piece has the time of the whole. 0: a quarter of
     * LINK_REQUEST_MAX. */
    size_t piece_bytes_max;
    /* So many requests of later epochs are held. */
    uint32_t held_max;
    /* Says whether links to other datacenters, none or all use LZ4. */
    enum lane_compress compress;
    /* internode_tcp_connect_timeout. */
    int64_t connect_us;
    uint64_t seed;
};

struct lane;

struct lane *lane_new(const struct lane_options *o);
/* Frees the lane. Nothing may be lent out any more, to it or by it. */
void lane_free(struct lane *l);
/* Goes by a new view from now on, and takes a reference to it. Held requests whose epoch has come
 * are served, links to members that went down are closed, and members that have come up are
 * dialled. */
void lane_set_view(struct lane *l, struct now now, struct view *v, struct message_queue *out);

/* Sends a message whose node is set. If it cannot be sent it is put into out at once, as its own
 * reply. A one-way message is freed. */
void lane_send(struct lane *l, struct now now, struct message *m, struct message_queue *out);
/* Does the same for a read that is_batchable. `rest` has the messages that were queued after it.
 * Those that can share its request are removed from `rest` and sent too. */
void lane_send_batch(struct lane *l, struct now now, struct message *m, struct message_queue *rest,
                     struct message_queue *out);
/* Takes a reply for this lane's endpoint: from an endpoint that was given a peer's request, or from
 * a node that it was forwarded to. */
void lane_message(struct lane *l, struct now now, struct message *m, struct message_queue *out);
/* Gives back everything that is out with ERR_LOST, and from now on what is sent, too. The driver is
 * to close the links that lane_next_output() gives. */
void lane_shut(struct lane *l, struct now now, struct message_queue *out);

/* --- Connections: what the driver does -------------------------------------------------------- */

/* Returns the next link that wants to be dialled, or NULL. The driver makes a socket to
 * link_peer(), hangs it on the link with lane_set_driver(), and calls lane_connected() or
 * lane_broke(). There may be such links after lane_send() and lane_message(). While
 * LANE_OPENING_MAX are not open yet, the others wait in order. Their time to connect begins when
 * they are returned, so that waiting is not taken for a failure of the peer. */
struct link *lane_next_dial(struct lane *l, struct now now);
/* Makes the link of a peer that has dialled; link_hello_lane() says which lane it wants. Returns
 * NULL if there are too many. */
struct link *lane_accept(struct lane *l, struct now now);
/* Is called when a link's connection is made. */
void lane_connected(struct lane *l, struct now now, struct link *link);
/* Is called when a link's connection is gone: it broke, could not be made, or the driver closed it.
 * refused says that somebody answered that nobody listens there, or reset it. What was asked there
 * comes back into out with ERR_LOST. An accepted link is freed. */
void lane_broke(struct lane *l, struct now now, struct link *link, bool refused,
                struct message_queue *out);
/* Takes bytes that a peer has sent. False if the driver is to close the connection, and call
 * lane_broke(). */
bool lane_receive(struct lane *l, struct now now, struct link *link, struct bytes in,
                  struct message_queue *out) MUST_USE;
/* False while too much of that peer is being served. When there is room again, lane_next_output()
 * gives the link. */
bool lane_wants_input(const struct lane *l, const struct link *link);
/* Lets a link that has a connection come to its end without cutting a request. If it was dialled,
 * what is sent from now on goes by a new one; else it wants no more input. */
void lane_retire(struct lane *l, struct link *link);
/* True if such a link has had, or sent, its last answer: the driver is to close the connection. */
bool lane_is_done_with(const struct link *link);
/* Hangs on a link what the driver knows of it. */
void lane_set_driver(struct link *link, void *driver);
void *lane_driver(const struct link *link);
/* Returns the next link that something has happened to since it was last given, or NULL. It has
 * output (link_output(), until it is empty or the socket is full), wants input again, or is
 * LINK_CLOSED: then the driver sends what output it has, closes the connection and calls
 * lane_broke(). */
struct link *lane_next_output(struct lane *l);

/* Gives back what is out of time. */
void lane_tick(struct lane *l, struct now now, struct message_queue *out);
/* Returns when lane_tick() is wanted, or somewhat earlier. */
struct mono_us lane_deadline(const struct lane *l);

/* What came of dialling an address: control's failure detector wants to know. */
struct lane_dialled {
    struct address address;
    enum dial_outcome {
        DIAL_NONE,
        DIAL_OPENED,  /* host_id has answered */
        DIAL_REFUSED, /* nobody listens there */
        DIAL_TWIN,    /* another process with this node's host id has answered */
        DIAL_FAILED,  /* no answer came in time, or no welcome */
    } outcome;
    struct uuid host_id;
};
/* Gives the next address that control's lane has dialled since it was last given, with the last
 * outcome. False if there is none. */
bool lane_next_dialled(struct lane *l, struct lane_dialled *out);

/* Gives a node of another cluster of the same name with which a handshake has failed. False if
 * there was none since the last call. Of several, one that has dialled is given. */
bool lane_next_elsewhere(struct lane *l, struct elsewhere *out);
/* True if lane_next_dialled() or lane_next_elsewhere() has something to return. */
bool lane_has_news(const struct lane *l);

struct lane_stats {
    uint64_t sent, received, expired, lost, overloaded, stale, held, bytes_sent, bytes_received;
    /* Requests of peers that were out of time when they came. */
    uint64_t late;
    /* Those that expired, were lost or found no room, by what they asked. */
    uint64_t dropped[VERB_COUNT];
    size_t queued_bytes, pending, serving, links, received_bytes;
};
void lane_stats(const struct lane *l, struct lane_stats *out);

#endif
