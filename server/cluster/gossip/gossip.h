/* Gossip: every node tells a few others, twice a second, what it has heard of all, so that each
 * soon knows what any announces of itself and whether it is alive. With Cassandra's exchange of
 * three messages (digests; what the other lacks and what I lack; the rest) and its phi-accrual
 * failure detector (Hayashibara et al. 2004).
 *
 * A machine: no clock, no socket. The driver (control) calls gossip_tick() at gossip_deadline(),
 * passes what peers send, tells what came of dialling, and after every call takes what is to be
 * sent (gossip_next_send()) and what has changed (gossip_next_event()).
 *
 * A node is known by its host id; addresses may change. A state is newer by (generation, version):
 * generation grows with each start of the process, version counts the node's own changes and
 * heartbeats. What a node says of its own generation is believed whatever the clocks say; what
 * others say of it, up to a year ahead. A node that is up keeps its address: a higher generation at
 * another address counts only when the node has been found down. */
#ifndef SERVER_CLUSTER_GOSSIP_GOSSIP_H
#define SERVER_CLUSTER_GOSSIP_GOSSIP_H

#include "cql/base/prng.h"
#include "cql/base/time.h"
#include "server/cluster/view.h"

/* What a node announces of itself: X(NAME, number on the wire, what). */
enum gossip_key {
#define X(name, number, text) GOSSIP_##name = number,
#include "server/cluster/gossip/gossip_keys.def"
#undef X
};

struct gossip_options {
    struct uuid host_id;
    uint32_t generation;
    /* This node's internode address, as others dial it. It is announced as ADDRESS. */
    struct address address;
    const struct address *seeds; /* copied */
    size_t seeds_count;
    /* Where others were last: they are asked like seeds, but only while nobody is alive. */
    const struct address *last; /* copied */
    size_t last_count;
    int64_t interval_us;  /* of rounds and heartbeats */
    double phi_threshold; /* phi_convict_threshold */
    /* A node that has been silent for so long is down, whatever phi says. That others pass its last
     * heartbeat on for some time does not lengthen it: they say how old it is. */
    int64_t silent_us_max;
    uint64_t seed; /* of all randomness */
};

enum gossip_event_kind {
    GOSSIP_NEW,       /* the node is heard of for the first time */
    GOSSIP_CHANGED,   /* its value of `key` changed; after NEW there is one for each key */
    GOSSIP_RESTARTED, /* it has a higher generation */
    GOSSIP_UP,
    GOSSIP_DOWN,
    /* A second process uses host_id, at `address`. If that is another node's id, the second process
     * is ignored. If it is this node's own, the cluster keeps to the other process and this one
     * must stop: see gossip_rival.c. This is told once for each generation. */
    GOSSIP_CONFLICT,
};
/* What has changed. Of a node's events from one message RESTARTED and NEW come first, then CHANGED,
 * and UP last. A node that is NEW is up when it is heard from itself, or when others have heard
 * from it in the last seconds; if its own word does not come soon after that, it is DOWN until it
 * does. In a large cluster the word of others is enough. */
struct gossip_event {
    enum gossip_event_kind kind;
    struct uuid host_id;
    enum gossip_key key;
    struct address address; /* of CONFLICT */
};

struct gossip;

/* Returns the generation of a start; last is that of the start before, or 0. It is last + 1, or the
 * time in seconds if that is later by less than a year: so a directory that was put back from a
 * copy comes above the lives that it has forgotten, and a clock that is years ahead leaves
 * nothing behind. */
uint32_t gossip_next_generation(uint32_t last, struct wall_us now);

/* Begins to gossip. */
struct gossip *gossip_new(const struct gossip_options *o, struct now now);
void gossip_free(struct gossip *g);
/* Replaces the seeds, which are copied. */
void gossip_set_seeds(struct gossip *g, const struct address *seeds, size_t count);
/* Announces a value of this node, of at most GOSSIP_VALUE_MAX bytes. It goes out with the next
 * round, which is due at once, unless the value is the same as before. Gossip announces ADDRESS
 * itself. In a large cluster new values of LOAD, ROOM, VITALS and BACKUP wait, up to a second for
 * every four nodes. */
enum { GOSSIP_VALUE_MAX = 16 * 1024 };
void gossip_announce(struct gossip *g, enum gossip_key key, struct bytes value);
/* Disables gossip, as nodetool disablegossip asks: the node says STATUS shutdown, and then neither
 * sends nor answers nor judges until it is enabled again, when the former STATUS is back. */
void gossip_enable(struct gossip *g, struct now now, bool enabled);
bool gossip_is_enabled(const struct gossip *g);

/* Takes a message from a peer, which can be answered at `from`. ERR_CORRUPT: it is malformed, and
 * nothing of it was taken. At most MEMBERS_MAX nodes are kept, and values of GOSSIP_VALUE_MAX bytes
 * each and GOSSIP_BYTES_MAX together. */
enum { GOSSIP_BYTES_MAX = 64 * 1024 * 1024 };
err_t gossip_receive(struct gossip *g, struct now now, struct address from,
                     struct bytes message) MUST_USE;
/* Says that a connection to a peer's address could not be made, as when its process is gone or a
 * firewall is in the way. The node is down at once. It is up again when gossip_reached() is told of
 * it, and it is heard from itself with a newer heartbeat: up means reachable in both directions. It
 * is asked for some seconds. */
void gossip_unreached(struct gossip *g, struct now now, struct address peer);
/* Says that some other connection with that address has failed. The node is asked, so that it is
 * soon known whether it is unreached. */
void gossip_doubt(struct gossip *g, struct now now, struct address peer);
/* Says that a connection to that address was made, and who has answered. Any other node that was
 * thought to be there is down at once. */
void gossip_reached(struct gossip *g, struct now now, struct address peer,
                    const struct uuid *host_id);
/* Announces STATUS shutdown at once, because this node stops. That must be sent
 * before the links are closed. After it gossip is silent for good. */
void gossip_shut_down(struct gossip *g, struct now now);
/* Forgets a node that was removed from the cluster, and takes nothing of its generation any
 * more. */
void gossip_forget(struct gossip *g, const struct uuid *host_id);

/* Does what is due. */
void gossip_tick(struct gossip *g, struct now now);
/* Returns when gossip_tick() is to be called. */
struct mono_us gossip_deadline(const struct gossip *g);

/* Takes the next message that is to be sent. False: there is none. */
struct gossip_send {
    struct address to;
    struct bytes message; /* valid until the next call */
};
bool gossip_next_send(struct gossip *g, struct gossip_send *out);
/* Takes the next event. False: there is none. */
bool gossip_next_event(struct gossip *g, struct gossip_event *out);

/* --- What is known ---------------------------------------------------------------------------- */

bool gossip_is_up(const struct gossip *g, const struct uuid *host_id);
/* True while many nodes are heard of for the first time, one after the other. */
bool gossip_is_crowded(const struct gossip *g);
/* True if the node lives, as new heartbeats show, and connections to it fail nevertheless. */
bool gossip_is_one_way(const struct gossip *g, const struct uuid *host_id);
/* Returns from when on clients may be told that a node is up. That is at once the first time that
 * it is back. While it falls again and again without a restart it is after 2 s, 4 s, up to 1
 * min. */
struct mono_us gossip_steady_at(const struct gossip *g, const struct uuid *host_id);
/* Returns the generation that this node goes by. It is above that of the options when others
 * remembered a later life of the node; then it is to be persisted. */
uint32_t gossip_generation(const struct gossip *g);
/* Returns the other address at which peers know this node's host id, if one has said so in the last
 * rounds; else none. */
struct address gossip_rival(const struct gossip *g, struct now now);
/* Returns what a node announced, or BYTES_NULL. It is valid until the next call that changes
 * something. */
struct bytes gossip_value(const struct gossip *g, const struct uuid *host_id, enum gossip_key key);
/* Returns which of the node's own changes that value was; 0 when there is none. */
uint64_t gossip_value_version(const struct gossip *g, const struct uuid *host_id,
                              enum gossip_key key);
/* Returns a node's ADDRESS, or none when it is not known. */
struct address gossip_address(const struct gossip *g, const struct uuid *host_id);
/* Returns the host id of the node that is up at that address, or NULL. */
const struct uuid *gossip_host_at(const struct gossip *g, struct address a);
/* Returns the same if messages for that node may go on a connection that it has opened. NULL says
 * that this node must connect itself, to find out whether it can: in a small cluster, after
 * gossip_doubt(), and with a node whose start it has learned of from that node and not from others.
 * A connection that the peer has opened never counts as gossip_reached(). */
const struct uuid *gossip_shares_with(const struct gossip *g, struct address a);
/* What nodetool's gossipinfo and failuredetector show of a node. */
struct gossip_node {
    struct uuid host_id;
    uint32_t generation;
    uint64_t heartbeat;
    bool up, is_self;
    double phi;
};
size_t gossip_nodes_count(const struct gossip *g);
/* Returns the node of an index below gossip_nodes_count(). They are in no order. */
struct gossip_node gossip_node_at(const struct gossip *g, size_t index, struct now now);
/* True if a node is up by others' word alone, and its own is waited for. */
bool gossip_is_awaited(const struct gossip *g, const struct uuid *host_id);
/* Returns how long ago the node is known to have lived, by itself or through others; -1 if no
 * heartbeat of it was heard of since this node started. */
int64_t gossip_silence_us(const struct gossip *g, const struct uuid *host_id, struct now now);
/* Returns the mean of a node's last 1,000 intervals, from which phi is made; 0 before the first
 * heartbeat. */
int64_t gossip_mean_interval_us(const struct gossip *g, const struct uuid *host_id);

/* Write and read an address as a value: ip_bytes, ip, port be16. ERR_CORRUPT if it is none. */
void gossip_put_address(struct buf *out, struct address a);
err_t gossip_get_address(struct bytes value, struct address *out) MUST_USE;

#endif
