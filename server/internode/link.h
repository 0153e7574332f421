/* One connection between two nodes, as bytes in and bytes out. The side that dialled asks, the
 * other answers; a node that wants to ask back dials its own, unless the link is shared. Every
 * thread of a node that talks to a peer has its own link, so no lock stands between them and a long
 * scan's answer never holds up a heartbeat.
 *
 *   hello     from the dialler: magic "HELN" be32, version u8 (1), flags u8 (1: wants LZ4;
 *             4: see link_set_misses_member(); 8: see link_is_shared(); older programs
 *             ignore these two),
 *             lane be16 (which of the acceptor's lanes it is for), length be16, body,
 *             crc32c be32 over all before
 *     body    cluster name lstr, cluster id 16 (zeros: none yet), host id 16, generation be32,
 *             member number be16, internode address (bytes of ip u8, ip, port be16)
 *   answer    magic, version, status u8 (0 welcome, else a LINK_REFUSED_*), length be16,
 *             body (host id 16, text lstr), crc32c
 *   frame     flags u8, length be24 of the payload (≤ LINK_FRAME_MAX), crc32c be32 of these four,
 *             crc32c be32 that goes on from it over the payload, payload
 *
 * A frame's header has its own checksum so that a damaged length is seen at once, not when so many
 * bytes have come. Its flags say what the payload is:
 *
 *   0         messages, each: length be32, bytes. Many small messages share a frame
 *   1         the raw length be32, then the same in LZ4
 *   2         the first part of one message that no frame holds: total length be32, bytes
 *   4         the next part of that message. Parts are never in LZ4
 *
 * What does not decode or fails its checksum closes the link: nothing after it can be trusted. TLS
 * is a layer between the driver's socket and link_receive()/link_output(): a link sees only bytes.
 * Then the ten bytes of a hello's head go ahead in clear, with flag 2 and no length, so that the
 * acceptor knows the lane, and the whole hello follows inside TLS.
 *
 * A link is in one of these states:
 *
 *   IDLE ──something to send──▶ DIAL ──connected──▶ HELLO ──welcome──▶ OPEN
 *     ▲                                                                  │
 *     └──due── WAIT (jittered back-off, doubling to its maximum) ◀──broken
 *
 * An accepted link begins in HELLO; one that was refused or broken is CLOSED: its driver sends what
 * output is left and closes.
 *
 * Memory is bounded: what is queued is at most queue_bytes_max and one message more; what is being
 * received at most one frame, or one message of LINK_MESSAGE_MAX or LINK_REQUEST_MAX, and only as
 * much as has really come. A message whose deadline passes in the queue is not sent. */
#ifndef SERVER_INTERNODE_LINK_H
#define SERVER_INTERNODE_LINK_H

#include "cql/base/buf.h"
#include "cql/base/prng.h"
#include "cql/base/time.h"
#include "server/cluster/view.h"

enum {
    LINK_VERSION = 1,
    LINK_FRAME_MAX = 4 * 1024 * 1024,
    LINK_MESSAGE_MAX = 280 * 1024 * 1024, /* of answers */
    LINK_REQUEST_MAX = 64 * 1024 * 1024,  /* of what the dialling side says */
    LINK_HELLO_HEAD = 10,                 /* bytes of a hello that link_hello_lane() needs */
    LINK_LANE_CONTROL = 0xFFFF /* lane of a hello: control's; else a number, modulo the loops */
};

enum link_state { LINK_IDLE, LINK_DIAL, LINK_HELLO, LINK_OPEN, LINK_WAIT, LINK_CLOSED };

/* What both ends say of themselves. Strings are borrowed for as long as the link lives. */
struct link_identity {
    struct bytes cluster_name;
    struct uuid cluster_id;
    struct uuid host_id;
    uint32_t generation;
    member_number number;
    struct address address;
};

enum link_refused {
    LINK_WELCOME = 0,
    LINK_REFUSED_VERSION = 1,
    LINK_REFUSED_CLUSTER_NAME = 2,
    LINK_REFUSED_CLUSTER_ID = 3,
    /* Another process has the dialler's host id. Older programs also say this to themselves. */
    LINK_REFUSED_TWIN = 4,
    LINK_REFUSED_FULL = 5,
    LINK_REFUSED_CLEAR = 6, /* it came without TLS */
    LINK_REFUSED_SELF = 7,  /* the node has dialled itself */
};

struct link_options {
    /* Is read at each handshake, so it may change meanwhile, on the link's thread. */
    const struct link_identity *self;
    /* The lane that the hello asks for. */
    uint16_t lane;
    /* So many bytes may wait to be sent. */
    size_t queue_bytes_max;
    /* Connecting and the handshake may take so long together. */
    int64_t handshake_us;
    /* The first wait after a failure, and the longest. */
    int64_t backoff_us_min, backoff_us_max;
    uint64_t seed;
};

struct link;

/* Makes the dialling side. It wants to be dialled when there is something to send. */
struct link *link_new(const struct link_options *o, struct address peer);
/* Makes the accepting side of a fresh connection. If full is set, it refuses whoever dials. */
struct link *link_accept(const struct link_options *o, struct now now, bool full);
/* Has an accepting link refuse who dials, as he uses no TLS. */
void link_refuse_clear(struct link *l);
/* Has an accepting link refuse a hello for another lane than the one asked for in clear. */
void link_expect_lane(struct link *l, uint16_t lane);
void link_free(struct link *l);
/* Hangs on the link what its owner knows of it. */
void link_set_owner(struct link *l, void *owner);
void *link_owner(const struct link *l);

enum link_state link_state(const struct link *l);
/* Returns the address that is dialled; of an accepted link the one that the peer's hello says, and
 * none before that. */
struct address link_peer(const struct link *l);
/* Say who is at the other end: zeros, and MEMBER_NONE, before the handshake. */
struct uuid link_peer_id(const struct link *l);
member_number link_peer_number(const struct link *l);
/* True if the accepting side may send gossip and metadata requests too. Control's lane offers that
 * in each hello. An older program does not, and would close the link. */
bool link_is_shared(const struct link *l);

/* Has the dialling side ask for LZ4 from the next handshake on. */
void link_set_compress(struct link *l, bool compress);
/* Has the dialling side say, from the next handshake on, that its cluster has users' tables and a
 * member at the address that it dials. That matters if a node of another cluster answers. */
void link_set_misses_member(struct link *l, bool misses);
/* Has the dialling side close the link if somebody else than that host answers, from the next
 * handshake on. Zeros stand for anybody. */
void link_expect(struct link *l, struct uuid host_id);

/* Moves an IDLE link to DIAL, as there is something to send. */
void link_dial(struct link *l, struct now now);
/* Gives the handshake more time, because the socket is connected and TLS begins. TLS takes
 * milliseconds of CPU, so a node that many peers connect to at once is slow. If they gave up and
 * tried again, it would never catch up. */
void link_begin_tls(struct link *l, struct now now);
/* Is called when the driver has dialled, and the connection is made. */
void link_connected(struct link *l, struct now now);
/* Is called when the connection broke or could not be made. Drops what was queued. */
void link_broke(struct link *l, struct now now);
/* Moves the link to CLOSED, for that reason: the driver closes the connection. */
void link_close(struct link *l, const char *why);
/* Ends the wait after a failure, as the peer is known to live. */
void link_end_wait(struct link *l);
/* Takes bytes that the peer has sent off the front of *in, as many as make one frame or one step of
 * the handshake. It is to be called until none are left, with link_next_message() in between. After
 * ERR_CORRUPT or ERR_PROTOCOL the driver closes the connection. */
err_t link_receive(struct link *l, struct now now, struct bytes *in) MUST_USE;
/* Gives the next whole message that came, which is valid until the next link_receive(). False if
 * there is none. */
bool link_next_message(struct link *l, struct bytes *out);
/* True if the messages of the last frame did not fill it: the next link_receive() says so too. */
bool link_is_corrupt(const struct link *l);

/* Begins a message, and returns the buffer that it is to be appended to before link_end_message().
 * It is not sent after its deadline. bytes_expected need not be exact. Returns NULL, and begins
 * nothing, if the queue is full, or the link waits or is closed. */
struct buf *link_begin_message(struct link *l, struct mono_us deadline, size_t bytes_expected);
/* Ends the message. False if it was too long, and was taken back. */
bool link_end_message(struct link *l) MUST_USE;
/* Closes frames, and returns what can be written now. There may be more after it. It is empty
 * before the connection is made. link_sent() says how much of it was written. */
struct bytes link_output(struct link *l, struct now now);
void link_sent(struct link *l, size_t n);
size_t link_queued_bytes(const struct link *l);
/* Returns the memory for what came: of a frame or message that is not whole yet, and what is kept
 * for the next one. */
size_t link_input_bytes(const struct link *l);
/* Frees the memory that is only kept for the next frame. */
void link_trim(struct link *l);
/* Returns how many bytes were written since the link was made. */
uint64_t link_bytes_sent(const struct link *l);

/* Closes the link if its handshake has taken too long; makes it IDLE if its wait is over. */
void link_tick(struct link *l, struct now now);
struct mono_us link_deadline(const struct link *l);
/* Says for the log why the last attempt failed: in our words or the peer's. Empty if it did not. */
struct bytes link_why(const struct link *l);
/* Says why the peer refused a dialled link's last handshake; LINK_WELCOME if it did not. A peer may
 * send any value. */
enum link_refused link_refusal(const struct link *l);
/* Tells of the peer if the last handshake failed, on either side, because it is of another cluster
 * of the same name. Else the address is none. */
struct elsewhere link_elsewhere(const struct link *l);

/* Finds out which lane the first LINK_HELLO_HEAD bytes of a hello ask for. False if they are not a
 * hello's. */
bool link_hello_lane(struct bytes head, uint16_t *lane);
/* True if TLS follows those bytes of a hello. */
bool link_hello_is_tls(struct bytes head);
/* Appends what the dialling side says in clear before it begins TLS. */
void link_put_tls_head(const struct link *l, struct buf *out);

#endif
