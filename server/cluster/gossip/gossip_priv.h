/* The inside of gossip: the table of nodes (gossip_nodes.c), what is said (gossip_say.c), and when
 * (gossip.c); and what a large cluster does in another way (gossip_near.c, gossip_brief.c). */
#ifndef SERVER_CLUSTER_GOSSIP_GOSSIP_PRIV_H
#define SERVER_CLUSTER_GOSSIP_GOSSIP_PRIV_H

#include "cql/base/map.h"
#include "server/cluster/gossip/failure_detector.h"
#include "server/cluster/gossip/gossip_codec.h"

enum {
    /* So many neighbours has a node of a large cluster. */
    GOSSIP_NEAR_MAX = 6,
    /* A SYN has no more digests: bigger clusters are compared a part at a time, another each
     * round. */
    GOSSIP_DIGESTS_SENT_MAX = 1024,
    /* One message has no more states than this, but the one that crosses it is still whole. */
    GOSSIP_STATES_BYTES_MAX = 256 * 1024,
    GOSSIP_NEWS_BYTES_MAX = 16 * 1024, /* likewise of one that nobody has asked for */
    /* A new node that others have heard so lately is up, if its own word comes within as long. */
    GOSSIP_TRUST_US = 8 * 1000 * 1000,
    /* So many silent nodes are asked in one round, and so many seeds at once by a node that knows
     * nobody. */
    GOSSIP_PROBES_MAX = 32,
    GOSSIP_PROBES_LARGE_MAX = 2,
    GOSSIP_SEEDS_MAX = 8,
};

struct value {
    uint64_t version; /* 0: none */
    uint8_t *p;
    uint32_t n;
};

struct node {
    struct uuid host_id;
    uint64_t place; /* a hash of it, the same on all nodes: gossip.nodes ascend by it */
    uint32_t generation;
    uint32_t dc_mark;   /* a hash of values[DC] */
    uint64_t changed;   /* the version of its newest value */
    uint64_t version;   /* all that the node changed up to this is known */
    uint64_t heartbeat; /* the newest that was heard of */
    struct arrivals arrivals;
    struct address address; /* values[ADDRESS] */
    bool up;
    bool confirmed; /* was up once, by its own word */
    /* What it changed after news_since is to be passed on to neighbours. */
    bool has_news;
    uint64_t news_since;
    /* Up because others hear from it. In a small cluster that is so once a generation, until its
     * own word comes or is overdue. */
    bool trusted, was_trusted;
    struct mono_us trusted_at;
    bool forgotten; /* only host_id and generation count: nothing up to it is heard */
    /* While down: the last heartbeat before, and since when. */
    uint64_t heartbeat_down;
    struct mono_us down_at;
    /* None, or the address at which dialling it has failed, ever since that time; and the newest
     * heartbeat that it has said itself since the last failure. */
    struct address unreached;
    struct mono_us unreached_at;
    uint64_t heartbeat_unreached;
    bool is_one_way;
    bool must_dial; /* until it is reached: see gossip_shares_with() */
    /* See gossip_contacts.c. asked_at is 0 unless its first answer is awaited. */
    bool is_contact;
    struct mono_us asked_at;
    /* How often it went down in this generation, each time within 10 min of the last, and when. */
    uint32_t falls;
    struct mono_us fell_at, steady_at;
    struct mono_us probed;
    bool was_probed;
    bool probe_due;               /* heard of through others while down */
    uint32_t conflict_generation; /* GOSSIP_CONFLICT was told of it */
    /* When a second process with its host id was first heard from, and that one's generation. */
    struct mono_us second_at;
    uint32_t second_generation;
    /* It has said that this node's host id belongs to another process, and when it last did. */
    bool names_rival;
    struct mono_us named_rival_at;
    uint64_t mark; /* is in the message being answered, when it is gossip.mark */
    struct value values[GOSSIP_KEYS_MAX];
};

/* Another process with this node's host id, as peers tell of it. */
struct rival {
    struct address address; /* none: no peer has told of one */
    uint32_t generation;
    struct mono_us first_told_at, told_at;
    /* Its heartbeat when it was last seen to advance, when that was, and how often it was. */
    uint64_t heartbeat;
    struct mono_us advanced_at;
    uint32_t advances;
};

struct outgoing {
    struct address to;
    struct buf message;
};

struct gossip {
    struct gossip_options options; /* seeds: own copy, without this node */
    struct prng random;
    struct now now; /* of the last call that told it */
    struct node *self;
    struct rival rival;
    struct map by_id; /* host id → struct node */
    struct node **nodes;
    size_t nodes_count, nodes_capacity, forgotten_count;
    size_t values_bytes;
    uint64_t mark;
    bool probes_due; /* some node's probe_due */
    struct failure_detector detector;

    bool quiet;  /* disabled, or shut down */
    bool closed; /* shut down: stays so */
    bool had_status;
    struct buf status; /* while quiet: what STATUS will be again */
    bool push_due;
    struct mono_us started, round_at;
    struct mono_us ask_at; /* the seeds, while nobody is known */

    bool has_news, has_farewell;    /* some node; and it has said that it stops */
    struct mono_us news_at;         /* they are not passed on before */
    uint32_t round_turn, news_turn; /* neighbours take turns */
    /* No new neighbour is approached before the first, and no new contact before the second. */
    struct mono_us approach_at, contacts_only_until;
    /* When a node was last heard of for the first time, and how many were shortly before. */
    struct mono_us new_at;
    uint32_t new_count;
    /* Values that change all the time and wait, a bit for each key; and until when. */
    struct buf held[GOSSIP_KEYS_MAX];
    uint32_t held_keys;
    struct mono_us held_until;

    struct outgoing *out;
    size_t out_count, out_capacity, out_taken;
    struct gossip_event *events;
    size_t events_count, events_capacity, events_taken;
};

/* True if the cluster is large, or may be on its way there. */
static inline bool gossip_is_large(const struct gossip *g)
{
    return g->nodes_count - g->forgotten_count > MEMBERS_FEW || gossip_is_crowded(g);
}

/* True of values that change all the time, and that nobody waits for. */
static inline bool gossip_is_gauge(unsigned key)
{
    return key == GOSSIP_VITALS || key == GOSSIP_LOAD || key == GOSSIP_ROOM || key == GOSSIP_BACKUP;
}

/* The finalizer of SplitMix64. Places and checks are made with it, so it never changes. */
static inline uint64_t gossip_mix(uint64_t x)
{
    x = (x ^ x >> 30) * 0xbf58476d1ce4e5b9;
    x = (x ^ x >> 27) * 0x94d049bb133111eb;
    return x ^ x >> 31;
}

/* --- gossip_nodes.c: what is known ------------------------------------------------------------ */

/* Returns the node, also if it is a forgotten one, or NULL. */
struct node *node_find(const struct gossip *g, const struct uuid *host_id);
/* Returns a new node, or NULL when there is no room. */
struct node *node_add(struct gossip *g, const struct uuid *host_id);
void node_free(struct node *n);
void node_forget(struct gossip *g, struct node *n);
static inline struct bytes node_value(const struct node *n, unsigned key)
{
    const struct value *v = &n->values[key];
    return v->version ? bytes_of(v->p, v->n) : BYTES_NULL;
}
/* Sets a value that this node itself announces. */
void node_set_own(struct gossip *g, enum gossip_key key, struct bytes value);
bool node_is_shutdown(const struct node *n);
/* Returns how long a node may be silent before it is down. */
int64_t node_silence_limit_us(const struct gossip *g);
/* True if it has been silent for so long that it had better be asked. */
bool node_is_doubtful(const struct gossip *g, const struct node *n);
/* Returns how old its newest heartbeat is, as messages say it. */
uint64_t node_age_us(const struct gossip *g, const struct node *n);
void node_put_digest(const struct node *n, struct buf *out);
void node_mark_down(struct gossip *g, struct node *n);
/* Takes a heartbeat of n, which left it age_us ago. is_own: n itself said it, so it can be
 * reached. */
void node_hear(struct gossip *g, struct node *n, uint64_t heartbeat, int64_t age_us, bool is_own);
/* Takes a node's state, unless nothing of it is wanted. False: more must be asked for first, and
 * nothing was taken. */
bool node_take_state(struct gossip *g, const struct gossip_message *in,
                     const struct gossip_state *s);
/* True if the sender is believed that the node of that host id has this generation. */
bool node_can_be(const struct gossip *g, const struct gossip_sender *by, const struct uuid *host_id,
                 uint32_t generation);
/* True if n is up at another address than that one, so that no process there can take its place. */
bool node_is_held(const struct node *n, struct address claimed);
/* Tells GOSSIP_CONFLICT of the second process, which has that generation and address. */
void node_conflict(struct gossip *g, struct node *n, uint32_t generation, struct address address);
void gossip_event(struct gossip *g, enum gossip_event_kind kind, const struct node *n,
                  unsigned key);

/* --- gossip_rival.c: another process with this node's host id --------------------------------- */

/* Takes a peer's state of this node's host id that names another address. */
void rival_meet(struct gossip *g, const struct gossip_sender *by, const struct gossip_state *s,
                struct address address);

/* --- gossip_say.c: messages ------------------------------------------------------------------- */

/* Begins a message, which is valid until the next one is begun. */
struct buf *say_begin(struct gossip *g, struct address to, enum gossip_kind kind);
/* Sends a SYN with these digests only. */
void say_digests(struct gossip *g, struct address to, struct bytes digests, size_t digests_count);
/* Sends what is new of the nodes that have news, unasked. */
void say_news(struct gossip *g, struct address to);
/* Sends the digests of all nodes, or of some that are drawn anew each time. */
void say_syn(struct gossip *g, struct address to);
/* Sends n a SYN about it and this node only, which it answers if it lives; not more than twice an
 * interval. */
void say_probe(struct gossip *g, struct node *n);
/* Sends all of n's state, unasked. */
void say_state(struct gossip *g, struct address to, struct node *n);
/* Answers a SYN (digests, and everything that is not in them when is_complete) or an ACK. */
void say_ack(struct gossip *g, struct address to, const struct gossip_message *syn);
void say_states(struct gossip *g, struct address to, const struct gossip_message *ack);
/* Asks for what these digests say is lacking: an ACK without states. */
void say_request(struct gossip *g, struct address to, struct bytes digests, size_t digests_count);

/* --- gossip_contacts.c, gossip_near.c, gossip_brief.c: large clusters ------------------------- */

/* True if this node may begin an exchange with n now, which the caller must then do. */
bool contact_may_ask(struct gossip *g, struct node *n);
/* Notes that a message has come from n, or that a connection to it was made. */
void contact_made(struct gossip *g, struct node *n);
/* Notes that a node is heard of for the first time. */
void near_note_new(struct gossip *g);
/* Finds this node's neighbours, and returns how many there are. */
size_t near_find(const struct gossip *g, struct node *out[GOSSIP_NEAR_MAX]);
/* Returns a node that should be a neighbour and is no contact yet, if one is due. Else NULL. */
struct node *near_approach(struct gossip *g);
/* Notes that what n has changed after that version is to be passed on. */
void near_note_news(struct gossip *g, struct node *n, uint64_t since);
/* Passes the news on, to some neighbours or to all. */
void near_tell_news(struct gossip *g, bool to_all);
/* Sends a brief of all nodes. */
void brief_say(struct gossip *g, struct address to, bool is_answer);
/* Takes a brief's heartbeats, answers it, and has digests exchanged where more is new. */
void brief_take(struct gossip *g, struct address from, const struct gossip_message *m);

#endif
