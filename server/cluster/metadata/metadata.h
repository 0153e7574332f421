/* The metadata log: one linearised sequence of changes to the cluster's membership and schema, the
 * same on every node. Entry e is decided by Paxos (Lamport 2001, single decree, one instance an
 * entry) among the voters that entries before it named; everybody else follows. Two nodes that
 * change the schema at one moment never fork it: one of them comes second, is compiled again on top
 * of the first, and only then decided. Without a majority of the voters nothing changes
 * (ERR_UNAVAILABLE), while reads and writes go on.
 *
 * epoch = number of the newest entry applied here. State at an epoch: members, voters, schema. A
 * node keeps the whole state and the newest entries; who is further behind is sent the state.
 *
 * Where a majority of the voters is lost for good, an operator has one node begin a new generation
 * of the log (metadata_recover()). The generation, and the member that began it, are the upper bits
 * of the epoch:
 *
 *     0 | generation 15 bits | member 16 bits | entry 32 bits
 *
 * so all that compares, carries and keeps epochs knows generations as well, and of two that were
 * begun apart the same one wins everywhere: that of the higher generation, then that of the higher
 * member. Who followed another one takes the winner's state over as a whole, and says so
 * (METADATA_TOLD).
 *
 * A machine: time and messages come in, what is to be sent comes out. Persisting is a call that
 * returns when it is durable, made before anything is said that depends on it. Driven by
 * control. */
#ifndef SERVER_CLUSTER_METADATA_METADATA_H
#define SERVER_CLUSTER_METADATA_METADATA_H

#include "cql/access/access.h"
#include "cql/base/prng.h"
#include "server/cluster/features.h"
#include "server/cluster/metadata/change.h"
#include "server/cluster/view.h"

enum metadata_kind {
    METADATA_FOUND = 1,       /* the first entry: cluster id, name, the founder as member 1 */
    METADATA_JOIN = 2,        /* a node becomes a member: gets number and tokens */
    METADATA_SCHEMA = 3,      /* keyspaces changed: a schema_patch */
    METADATA_VOTERS = 4,      /* a voter that stays dead is replaced */
    METADATA_CHANGE = 5,      /* membership is to change while there is data: change.h */
    METADATA_STEP = 6,        /* changes go on, or back */
    METADATA_CANCEL = 7,      /* a change is given up */
    METADATA_ACCEPT_LOSS = 8, /* … may lose what only the dead member had */
    METADATA_FEATURES = 9,    /* what only newer programs know may be used: features.h */
    METADATA_ACCESS = 10,     /* roles changed, or the schema by a role */
    METADATA_STREAMS = 11,    /* a generation of the streams of logs of changes */
    METADATA_BACKUP = 12,     /* the setting of the continuous backup */
};

enum {
    METADATA_VOTERS_MAX = 5,
    METADATA_TOKENS_MAX = 1536,  /* of a member */
    METADATA_NAME_MAX = 255,     /* bytes of the names of clusters, datacenters, racks */
    METADATA_BACKUP_MAX = 16384, /* bytes of the setting of the continuous backup */
    METADATA_GENERATIONS_KEPT = 8,
    METADATA_GENERATION_MAX = 0x7ffe
};

static inline uint32_t epoch_generation(uint64_t epoch)
{
    return (uint32_t)(epoch >> 48);
}
/* Who began its generation; MEMBER_NONE in the first. */
static inline member_number epoch_begun_by(uint64_t epoch)
{
    return (member_number)(epoch >> 32);
}
static inline uint32_t epoch_entry(uint64_t epoch)
{
    return (uint32_t)epoch;
}

struct metadata_member {
    member_number number;
    struct uuid host_id;
    struct bytes dc, rack;
    const struct token *tokens; /* ascending */
    uint32_t tokens_count;
    uint64_t joined_epoch;
};

/* A generation after the first. */
struct metadata_generation {
    uint64_t first; /* its first epoch */
    uint64_t after; /* the last epoch of earlier ones that it goes on from; later ones are lost */
};

/* The state after an entry. Immutable; replaced as a whole by the next. */
struct metadata_state {
    struct arena arena;
    int refs;
    uint64_t epoch;
    struct uuid cluster_id;
    struct bytes cluster_name;
    struct metadata_member *members; /* ascending by number */
    uint32_t members_count;
    member_number next_number;
    /* Ascending; 1 below three members, then 3, from five members on 5: spread over datacenters and
     * racks. */
    member_number voters[METADATA_VOTERS_MAX];
    uint8_t voters_count;
    /* Ascending: members passed over as voters, as they had been down for long when the voters were
     * last chosen anew. */
    member_number *avoided;
    uint32_t avoided_count;
    /* The newest ones, ascending. */
    struct metadata_generation generations[METADATA_GENERATIONS_KEPT];
    uint8_t generations_count;
    uint32_t features;       /* in force: enum feature */
    struct changes changes;  /* members with a change that joins them have no tokens in force yet */
    struct owed_list missed; /* by members that changes went on without */
    struct bytes extra;      /* encoded optional fields of a newer version, kept as they are */
    struct schema *schema;
    struct access *access;   /* NULL: no role was ever made */
    struct streams *streams; /* NULL: no table ever had a log of its changes */
    /* The setting of the continuous backup (server/backup/FORMAT.md); empty: there is none. */
    struct bytes backup;
};
struct metadata_state *metadata_state_ref(struct metadata_state *s);
void metadata_state_unref(struct metadata_state *s);
/* True if there is a user's table. */
bool metadata_schema_holds_data(const struct schema *s);
bool metadata_state_holds_data(const struct metadata_state *s);
/* NULL when there is none. */
const struct metadata_member *metadata_state_member(const struct metadata_state *s,
                                                    member_number number);
const struct metadata_member *metadata_state_member_by_id(const struct metadata_state *s,
                                                          const struct uuid *host_id);
/* Whether the entry of that epoch is among those that led to this state, or was lost when a
 * generation was begun without it. */
bool metadata_state_follows(const struct metadata_state *s, uint64_t epoch);
/* The state as bytes: equal epochs of a cluster give equal bytes on every node. */
void metadata_state_encode(const struct metadata_state *s, struct buf *out);
/* *out: one reference. With a message ERR_CORRUPT, or ERR_CONFIG when a newer version of Helenus
 * wrote it. Bytes of any origin. */
err_t metadata_state_decode(struct bytes b, struct metadata_state **out,
                            struct fail *fail) MUST_USE;

struct metadata_options {
    struct uuid host_id;
    struct bytes cluster_name; /* copied */
    /* The disk may hold a cluster of another name. The caller then calls metadata_rename(). */
    bool may_rename;
    /* Of all randomness, ids included: differs from start to start and from node to node. */
    uint64_t seed;
    /* 1 s: a round of Paxos that got no majority in this time is begun again, after a drawn
     * pause. */
    int64_t attempt_us;
    int64_t proposal_us;   /* 10 s: after that a proposal fails */
    int64_t voter_down_us; /* 10 min: a voter that is down for longer is replaced */
    /* Durable when it returns. Keys begin with "metadata/". */
    err_t (*persist)(void *ctx, struct bytes key, struct bytes value);
    void *persist_ctx;
    uint32_t features; /* that this program knows: FEATURES_KNOWN */
    /* metadata_barred_marks(), or NULL if no schema needs a feature. */
    uint32_t (*barred_marks)(uint32_t in_force);
    /* Called before the first state that needs so many features is persisted, so that an older
     * program can be told that the directory is not for it; durable when it returns. May be
     * NULL. */
    err_t (*keep_features)(void *persist_ctx, uint32_t features);
    /* While any member has this, features come into force only if they are asked for with
     * METADATA_FEATURES. A cluster that this node founds begins with all. */
    bool holds_features;
    /* The node takes automatic snapshots: see metadata_losses.h. */
    bool takes_snapshots;
    /* The time of the start, for a loss that release 0.2.4 has left. */
    struct now now;
};

/* Returns the marks that no schema may have with so many features in force (features.def). */
uint32_t metadata_barred_marks(uint32_t in_force);

struct metadata;

/* state: what persist() was given before, by key (NULL value: not there): read with the callback.
 * ERR_CORRUPT with a message. schema: taken over from a directory that was made before there was a
 * log: becomes the schema of METADATA_FOUND (one reference is taken; may be NULL). */
err_t metadata_open(const struct metadata_options *o,
                    err_t (*load)(void *ctx, struct bytes key, struct arena *a,
                                  struct bytes *value),
                    void *load_ctx, struct schema *schema, struct metadata **out,
                    struct fail *fail) MUST_USE;
void metadata_free(struct metadata *m);

/* NULL before the node knows any. Borrowed until the next call. */
const struct metadata_state *metadata_current(const struct metadata *m);
/* This node's number; MEMBER_NONE before it joined. */
member_number metadata_self(const struct metadata *m);

/* --- What the node wants ---------------------------------------------------------------------- */

/* Founds a cluster with this node alone. Only where metadata_current() is NULL. tokens: ascending,
 * each once. ERR_INVALID: a name is empty or too long, tokens missing or not in order; else what
 * persist() says. */
err_t metadata_found(struct metadata *m, struct now now, struct bytes dc, struct bytes rack,
                     const struct token *tokens, uint32_t tokens_count, struct fail *fail) MUST_USE;
/* Makes the state on disk that of a new cluster, with the name of the options. The new cluster id
 * follows from the old one and that name, so all copies of one cluster's directories get the same.
 * It is called right after metadata_open(), where metadata_current() is not NULL. Returns what
 * persist() says; after an error m can only be freed. */
err_t metadata_rename(struct metadata *m) MUST_USE;
/* A member by its last address or by its host id. If both are zero, it is nobody. */
struct replaced {
    struct address address;
    struct uuid host_id;
};
static inline bool replaced_is_any(const struct replaced *r)
{
    return !address_is_none(r->address) || !uuid_equal(&r->host_id, &(struct uuid){{0}});
}
/* Asks the members at those addresses, one after another until one answers, to let this node in;
 * the outcome is METADATA_JOINED or METADATA_FAILED. Also how a node that has joined before, and
 * knows nothing newer than its own disk, catches up: metadata_catch_up(). tokens_count: how many
 * the cluster is to choose; initial_tokens (may be NULL): those the user chose. */
struct metadata_join {
    struct bytes dc, rack;
    uint32_t num_tokens;
    const struct token *initial_tokens; /* num_tokens of them, in any order */
    /* allocate_tokens_for_local_replication_factor: ownership is made even for so many replicas in
     * a datacenter; 0: tokens are drawn. */
    uint32_t local_factor;
    /* Own address, so that whoever is asked can reach this node before gossip told of it; may be
     * none. */
    struct address address;
    /* The dead member whose place the node takes, with its tokens. */
    struct replaced replaces;
    const struct address *seeds;
    size_t seeds_count;
};
void metadata_join(struct metadata *m, struct now now, const struct metadata_join *j);
/* Has a node that joins ask these seeds from now on. */
void metadata_join_set_seeds(struct metadata *m, const struct address *seeds, size_t count);
/* Has a node that joins also ask the member at that address. Only a few are added. */
void metadata_join_add_seed(struct metadata *m, struct address a);
/* Proposes a change of the schema: patch turns the newest schema into the next, and is made anew
 * when another entry came first. tag comes back with the outcome. At most METADATA_PROPOSALS_MAX
 * wait; more fail at once. */
enum { METADATA_PROPOSALS_MAX = 1024 };
struct metadata_proposal {
    void *tag;
    /* Makes the next schema of base; ERR_*: refused (the words are kept by whoever owns tag). *out
     * NULL: nothing to change. A new reference in *out. Called again when another entry came first;
     * the last call is one for which a majority of the voters has said that base is the newest, or
     * whose change was decided: so a refusal is as true as a change. Must not call the machine. */
    err_t (*change)(void *tag, struct schema *base, struct now now, struct schema **out);
    /* Unless it is NULL, it is called in place of change(), under the same rules: it gives what is
     * to be of the schema, of the roles, or of both; a new reference of each. */
    err_t (*change_access)(void *tag, const struct metadata_state *base, struct now now,
                           struct schema **schema, struct access **access);
    /* Who makes the change: of change_access(), the role that gets permissions on what is new. */
    uint32_t author;
};
void metadata_propose(struct metadata *m, struct now now, struct metadata_proposal p);
/* True if each range has room for the replicas before and after the planned changes of q, which is
 * the queue of s or another one of the same members. */
bool metadata_plan_fits(const struct metadata_state *s, const struct changes *q);
/* Returns what members will have missed when the planned changes of q, which go on without some,
 * are done. It lies in a. */
struct owed_list metadata_plan_misses(const struct metadata_state *s, const struct changes *q,
                                      struct arena *a);
/* Proposes a step of the changes of membership, or that a change be given up (its id). Nobody is
 * told the outcome: it shows in the state. Nothing happens while one is proposed already. */
void metadata_propose_step(struct metadata *m, struct now now, const struct change_plan *p);
void metadata_propose_cancel(struct metadata *m, struct now now, uint64_t id);
/* Proposes what an operator asks for: a CHANGE that lets a member go, the CANCEL or ACCEPT_LOSS
 * of the change c->id, or the FEATURES up to that number. The outcome is METADATA_OUTCOME without a
 * tag; it is OK also when there is nothing left to do. Only where metadata_current() is not
 * NULL. */
void metadata_propose_asked(struct metadata *m, struct now now, enum metadata_kind kind,
                            const struct change *c);
/* Proposes that setting of the continuous backup, with an outcome as for
 * metadata_propose_asked(). */
void metadata_propose_backup(struct metadata *m, struct now now, struct bytes setting);
/* Notes that a peer serves that epoch. If it is higher, what is missing is fetched from the peer:
 * at once, or when a fetch from another peer has failed or is slow. */
void metadata_catch_up(struct metadata *m, struct now now, struct address peer, uint64_t epoch);
/* Begins a new generation of the log from the newest state that any reachable member has, with
 * voters chosen among those that answer. The outcome is METADATA_RECOVERED. Refused while a
 * majority of the voters answers, as nothing is lost then, unless `force` says that they are to be
 * passed over all the same. */
void metadata_recover(struct metadata *m, struct now now, bool force);
bool metadata_is_recovering(const struct metadata *m);
/* Whether all that keep this node's marks (metadata_marks.c), and are up, have said that it was not
 * rolled back, or do not answer. Before, it neither votes nor proposes. */
bool metadata_marks_are_checked(struct metadata *m);
/* What control knows of the nodes' addresses (gossip) and lives, members yet or not; a member
 * without is left out. */
void metadata_set_address(struct metadata *m, const struct uuid *host_id, struct address a,
                          bool up);

/* Where a member was last, before this node started: by that it is known to who replaces it. */
void metadata_set_last_address(struct metadata *m, const struct uuid *host_id, struct address a);

/* What the next generation of streams is to be like (cql/data/streams.h). */
struct metadata_streams {
    uint32_t shards, ignore_msb;
    int64_t delay_us; /* from when it is proposed until it begins */
};
void metadata_set_streams(struct metadata *m, struct metadata_streams rules);

/* How long a host has been down; 0: it is up. */
int64_t metadata_down_us(struct metadata *m, const struct uuid *host_id);
/* True if this node votes, and no voter before it is up: it looks after what one must. */
bool metadata_is_first_voter(struct metadata *m);
/* How many features the program of a host knows, and whether it holds them back, as it announces.
 * Call it after metadata_set_address(). */
void metadata_set_features(struct metadata *m, const struct uuid *host_id, uint32_t features,
                           bool holds);

/* What a host stores, and what is free on its disk, as it announces; 0: that is not known. */
void metadata_set_room(struct metadata *m, const struct uuid *host_id, uint64_t stored_bytes,
                       uint64_t free_bytes);
/* Returns ERR_INVALID if what others would get without that member does not fit on the disk of one
 * of them. Only where metadata_current() is not NULL. */
struct metadata_member;
err_t metadata_check_room_without(struct metadata *m, const struct metadata_member *gone,
                                  struct fail *fail) MUST_USE;
/* Returns how many replicas a replication asks for, and how many nodes stay to hold them if that
 * member goes. With NetworkTopologyStrategy both numbers are for the member's datacenter. */
struct metadata_supply {
    int32_t factor, nodes;
};
struct metadata_supply metadata_supply_without(const struct metadata_state *s,
                                               const struct replication *r,
                                               const struct metadata_member *gone);
/* True if r places a replica on a member that is neither joining nor leaving according to q. */
bool metadata_has_replica(const struct metadata_state *s, const struct changes *q,
                          const struct replication *r);
/* Returns ERR_INVALID if what a node would get with another replication of a keyspace does not fit
 * on its disk. bytes: what the keyspace takes on this node; where that is nothing it is not known
 * how large it is elsewhere, and nobody is refused. */
err_t metadata_check_room_placed(struct metadata *m, const struct keyspace *ks,
                                 const struct replication *is, uint64_t bytes,
                                 struct fail *fail) MUST_USE;

/* --- What comes in and goes out --------------------------------------------------------------- */

/* A request of a peer; the answer is appended to reply (always, also where it says no), at once: it
 * is as durable as it must be when the call returns. ERR_CORRUPT: malformed. A request that this
 * node must forward to be answered (JOIN) is answered when its outcome is known: then *later is set
 * to a number that METADATA_ANSWER tells. */
err_t metadata_request(struct metadata *m, struct now now, struct bytes request, struct buf *reply,
                       uint64_t *later) MUST_USE;
/* The answer to a request of number id, or its failure (err != OK: unreachable, timed out). */
void metadata_reply(struct metadata *m, struct now now, uint64_t id, err_t err, struct bytes reply);
void metadata_tick(struct metadata *m, struct now now);
struct mono_us metadata_deadline(const struct metadata *m);

struct metadata_send {
    uint64_t id; /* of metadata_reply() */
    struct address to;
    struct mono_us deadline; /* later the answer is of no use */
    struct bytes request;    /* valid until the next call */
};
bool metadata_next_send(struct metadata *m, struct metadata_send *out);

enum metadata_event_kind {
    METADATA_APPLIED, /* a newer state is current */
    METADATA_JOINED,  /* this node is a member */
    METADATA_OUTCOME, /* of the proposal `tag`: err, and its message */
    METADATA_ANSWER,  /* the answer to the request `later` */
    METADATA_FAILED,  /* this node cannot be a member: message says why. Not tried again */
    METADATA_LEFT,    /* this node has left, as it was asked to */
    /* metadata_recover() is over: err, message. ERR_INVALID: nothing to recover */
    METADATA_RECOVERED,
    /* message, mark: others know this node later than its disk does. It must not go on */
    METADATA_ROLLED_BACK,
    METADATA_TOLD, /* message: what the operator should know, for the log */
};
/* OUTCOME's err: OK (changed tells whether an entry was decided); what `change` returned (then
 * without message); or with a message
 *   ERR_UNAVAILABLE     no majority of the voters answered: nothing was changed and nothing will be
 *   ERR_WRITE_TIMEOUT   the same, but the outcome is unknown: the change may have been made, or
 *                       still be
 *   ERR_OVERLOADED      too many wait; nothing was changed
 *   ERR_BOOTSTRAPPING   this node is no member yet
 *   ERR_SERVER          the disk refused (or too large an entry): nothing was changed, unless the
 *                       message says so
 * Drivers show the message of each, try another node for the first, third and fourth, and never
 * repeat the second by themselves. */
struct metadata_event {
    enum metadata_event_kind kind;
    void *tag;
    err_t err;
    bool changed;
    int32_t answered, required; /* voters, of ERR_UNAVAILABLE and ERR_WRITE_TIMEOUT */
    struct bytes message;       /* valid until the next call */
    uint64_t later;
    struct bytes answer; /* as message */
    /* ROLLED_BACK: the least that "metadata/mark" must say (be64) for the node to go on all the
     * same */
    uint64_t mark;
};
bool metadata_next_event(struct metadata *m, struct metadata_event *out);

/* --- Pure parts, tested alone ----------------------------------------------------------------- */

/* count ascending tokens for a new node, so that the nodes of its datacenter own about the same
 * under that many local replicas (with one rack a replica: the nodes of its rack): it takes as much
 * as it should own out of the largest ranges of those that own too much. Deterministic for a
 * random. Never a token that is taken. 1 <= count <= METADATA_TOKENS_MAX. local_factor 0: drawn. */
void tokens_allocate(const struct metadata_member *members, size_t members_count, struct bytes dc,
                     struct bytes rack, uint32_t count, uint32_t local_factor, struct prng *random,
                     struct token *out);
/* The voters of these members (ascending by number), ascending: as many as there should be, the
 * members longest there first, spread over datacenters, then racks; of those to be avoided
 * (ascending) only where there are no others. out: METADATA_VOTERS_MAX. */
uint8_t voters_choose(const struct metadata_member *members, size_t members_count,
                      const member_number *avoid, size_t avoid_count, member_number *out);

/* Aborts if an invariant of this node as a voter is violated. For tests, between two events. */
void metadata_acceptor_check_invariants(const struct metadata *m);

#endif
