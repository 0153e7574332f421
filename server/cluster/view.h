/* What a node knows of its cluster at one moment, as an immutable snapshot: who is a member, where
 * it lives, whether it answers, who replicates what, under which schema. Control makes a new one at
 * every change and gives it to all shards and lanes, which judge levels, choose replicas and check
 * epochs by it without a lock. */
#ifndef SERVER_CLUSTER_VIEW_H
#define SERVER_CLUSTER_VIEW_H

#include "cql/access/access.h"
#include "cql/base/map.h"
#include "cql/base/time.h"
#include "server/cluster/features.h"
#include "server/cluster/missed_writes.h"
#include "server/cluster/ring/owed.h"
#include "server/cluster/trouble.h"

/* An IP address and a port. Of equal ones the used bytes are equal. A zeroed one is none. */
struct address {
    uint8_t ip[16];
    uint8_t ip_bytes; /* 4 or 16; 0: none */
    uint8_t zero;
    uint16_t port;
};
static inline bool address_is_none(struct address a)
{
    return a.ip_bytes == 0;
}
static inline bool address_equal(struct address a, struct address b)
{
    return a.ip_bytes == b.ip_bytes && a.port == b.port && memcmp(a.ip, b.ip, a.ip_bytes) == 0;
}
/* Orders addresses by their family, their bytes and their port. */
static inline int address_compare(struct address a, struct address b)
{
    int order = a.ip_bytes != b.ip_bytes ? a.ip_bytes - b.ip_bytes : memcmp(a.ip, b.ip, a.ip_bytes);
    return order ? order : a.port - b.port;
}

/* A member gets its number when it joins; no other member ever has the same. In a message 0 says
 * "this node". */
typedef uint16_t member_number;
enum { MEMBER_NONE = 0, MEMBERS_MAX = 4000 };
/* Up to so many nodes each keeps connections with all others. A cluster of more is *large*: a node
 * dials another when it has something for it, and gossips with a few neighbours. */
enum { MEMBERS_FEW = 17 };

/* A node of another cluster of the same name, as a refused handshake shows it. */
struct elsewhere {
    struct address address; /* none: there was no such handshake */
    /* It has dialled this node. Only then is the rest known. */
    bool has_dialled;
    /* Its cluster has users' tables, and a member at this node's address. */
    bool misses_member;
    member_number number; /* in its own cluster */
};

/* What a node lacks since a file of it was set aside, or was an old copy. */
enum member_lacks {
    LACKS_NOTHING,
    LACKS_ONLY_COPIES, /* rows of which no other node had a replica */
    LACKS_ROWS,        /* some shard is being rebuilt from other replicas */
};

/* How full the disk of a member is, by the thresholds that it has itself. */
enum disk_usage {
    DISK_UNKNOWN, /* it has none */
    DISK_SPACIOUS,
    DISK_STUFFED, /* clients are warned who write there */
    DISK_FULL,    /* they are refused */
};

struct member {
    member_number number;
    struct uuid host_id;
    struct bytes dc, rack;
    /* As the member announces them: these are its broadcast addresses. */
    struct address internode, native;
    /* Where this node connects to it instead, with prefer_local; or none. */
    struct address preferred;
    /* What it tells drivers, and the version of its program. They are empty if not known. */
    struct bytes release_version, version;
    struct uuid schema_version;
    /* How many features its program knows, as it announces. Ask member_knows() instead. */
    uint32_t features;
    /* It is running, but counts as down, because it lacks a feature that is in force. */
    bool is_too_old;
    /* How it divides its tokens among shards, as it announces. shards 0: that is not known. */
    uint16_t shards;
    uint8_t ignore_msb;
    /* This node's failure detector thinks so. It is always true of this node itself. */
    bool up;
    /* It is up, not just for a moment, and says that its port for clients is open. */
    bool takes_clients;
    /* Clients of this node have heard of it at that address. */
    bool told;
    /* It is in this node's datacenter. */
    bool is_local_dc;
    /* While it is up: a bit for each enum trouble that it tells of. */
    uint8_t troubles;
    /* It says that it keeps hints which others should have had by now. */
    bool keeps_hints;
    /* Others keep hints for it that it should have had by now. */
    bool lacks_hints;
    /* What it had and has not got back. */
    enum member_lacks lacks;
    enum disk_usage disk;
    /* A member that is down keeps hints for it, since when it was up. */
    bool lacks_lost_hints;
    /* It gets its ranges now, and takes no clients yet. */
    bool is_joining;
    /* It is to leave. */
    bool is_leaving;
    /* It is declared dead, and so never up; and what only it had is given up. */
    bool is_dead, is_lost;
    /* It is down, and the changes under way go on without it: it gains nothing by them. */
    bool is_passed;
    /* Since when it says that it may lack writes for which there are no hints; or 0. */
    int64_t missed_since_s;
    /* The time of the first such write, by what it says or by this node's record of it; or 0. */
    struct wall_us first_missed;
    /* When this node found that the member is down. 0: it is up, or nobody knows. */
    struct mono_us down_since;
    /* When this node found that it is back, or came back itself, if not long ago; else 0. */
    struct mono_us up_since;
    /* When it was last seen to be down or in trouble, and so to need hints; or 0. */
    struct mono_us unwell_at;
};
static inline bool member_has(const struct member *m, enum trouble which)
{
    return m->troubles >> which & 1;
}
/* True if the member is slow or stuck: nobody should wait for it while another would do. */
static inline bool member_lags(const struct member *m)
{
    return member_has(m, TROUBLE_SLOW) || member_has(m, TROUBLE_STUCK);
}
/* So long after it is back a member may lack writes of which nobody has told yet. */
#define MEMBER_BACK_US (10 * 1000 * 1000)
/* True if the member may lack acknowledged writes that its peers have. */
static inline bool member_is_behind(const struct member *m, struct mono_us now)
{
    return m->lacks_hints || m->missed_since_s ||
           (m->up_since.us && now.us - m->up_since.us < MEMBER_BACK_US);
}

/* How a keyspace is placed. */
struct view_keyspace {
    struct bytes name;
    /* NULL: of LocalStrategy or of made tables, of which every node holds its own. */
    struct placement *placement;
    /* The replication in force, by which levels are judged over the placement's replicas, and the
     * one that comes into force with their second set: mostly the same. */
    const struct replication *replication, *next_replication;
    /* While it has spares (replication_needs_spares()): the replication that was asked for, and its
     * placement. Else NULL, also once its replicas count as the second set. */
    const struct replication *asked;
    struct placement *spares;
    /* The epoch since when these replicas count. Who judges by an older one does not know them. */
    uint64_t placed_epoch;
    /* The epoch since when its replicas vote on conditional updates (cql/schema/rounds.h); 0: they
     * do not. */
    uint64_t votes_epoch;
    /* The epoch since when no change has outdated a table of it (cql/schema/outdated.h), and
     * no view has got a directory. */
    uint64_t tables_epoch;
};

/* Changes of membership that are under way: see server/cluster/metadata/change.h. Zeroed: none
 * are. */
struct view_changes {
    uint8_t step; /* enum change_step */
    uint64_t step_epoch, since_epoch;
    int64_t since_s;
    /* The node has just started or has heard no other member since, so that they may yet outvote
     * its clock; or no majority of clocks agrees with it. Nothing may be deleted by that time. */
    bool time_is_unsure;
    /* The node has not compared its roles with another member's since it started. */
    bool roles_are_unsure;
};

struct view {
    struct arena arena;
    int refs; /* atomic */
    /* The number of the newest entry of the metadata log that the view knows. */
    uint64_t epoch;
    struct schema *schema;
    struct access *access;   /* the roles; NULL: there are none */
    struct streams *streams; /* of logs of changes (cql/data/streams.h); NULL: there are none */
    /* Its node i is members[i]. */
    struct ring *ring;
    /* While ranges change their replicas `ring` is made of these two (ring_join()). Else NULL. */
    struct ring *ring_before, *ring_after;
    struct member *members; /* ascending by number */
    uint32_t members_count;
    /* Some member may be behind: see member_is_behind(). */
    bool has_behind;
    /* Some member lags: see member_lags(). */
    bool has_lagging;
    /* Some member is down. */
    bool has_down;
    /* Some member's disk is stuffed or full. */
    bool has_full_disks;
    /* This node's index in members. UINT32_MAX: it has not joined. */
    uint32_t self;
    struct uuid cluster_id;
    /* In force: enum feature. */
    uint32_t features;
    struct map keyspaces; /* name → struct view_keyspace */
    struct view_changes changes;
    /* Ranges of which members are no replicas yet, though the ring says so. */
    struct owed_list missed;
    /* What this node has missed, and has to repair. */
    struct catch_up catch_up;
    /* While ranges are copied to nodes that get them: the view as it is to be when both sets of
     * replicas count, with those nodes among its members. Else NULL. A reference. */
    struct view *next;
};

/* What control knows and a view is made of. Everything is copied but schema, roles and streams,
 * to which the view takes references. */
struct view_input {
    uint64_t epoch;
    struct schema *schema;
    struct access *access;
    struct streams *streams;
    struct uuid cluster_id, self;
    struct bytes local_dc; /* counts while this node is not a member */
    uint32_t features;
    const struct member *members; /* in any order */
    /* The tokens of each member. */
    const struct token *const *tokens;
    const uint32_t *tokens_count;
    /* While ranges change their replicas: the tokens that each member will have, and by which the
     * second set of replicas is placed. A member may lack tokens here or there, not in both. Else
     * NULL. */
    const struct token *const *next_tokens;
    const uint32_t *next_tokens_count;
    /* The second set is placed by the replication that was asked for. */
    bool places;
    size_t members_count;
    struct view_changes changes;
    struct owed_list missed;
    /* The last view, or NULL. Its ring and placements are shared where they are the same, and
     * placed_epoch goes on from there. */
    const struct view *before;
    /* It is known to have these members with these tokens, which need not be compared. */
    bool has_same_tokens;
};
/* Makes a view with one reference. ERR_INVALID when it can have no ring, as ring_new() says, or
 * when a range would have more replicas than placement_join() takes. */
err_t view_new(const struct view_input *in, struct view **out, struct fail *fail) MUST_USE;
struct view *view_ref(struct view *v);
void view_unref(struct view *v);

/* Returns this node, or NULL if it has not joined. */
static inline const struct member *view_self(const struct view *v)
{
    return v->self < v->members_count ? &v->members[v->self] : NULL;
}
/* Returns a time that has certainly passed: the node's, or the beginning of time while that is
 * unsure. Use it to decide that something is too old to be kept. */
static inline struct wall_us view_sure_time(const struct view *v, struct wall_us now)
{
    return v->changes.time_is_unsure ? (struct wall_us){0} : now;
}
/* Returns the version of the schema as all nodes of the cluster show it. */
static inline const struct uuid *view_schema_version(const struct view *v)
{
    return view_self(v) ? &view_self(v)->schema_version : &v->schema->version;
}
/* Returns the number of this node, also while it gets its first ranges; MEMBER_NONE if it has
 * none. */
member_number view_own_number(const struct view *v);
/* Return that member, or NULL if there is none. Nodes that get their first ranges are found too. */
const struct member *view_member(const struct view *v, member_number number);
const struct member *view_member_by_id(const struct view *v, const struct uuid *host_id);
/* True if whoever judged a request for that table by a view of that epoch did not know all replicas
 * that count now: a replica refuses the request then (ERR_STALE_EPOCH), and its sender asks again
 * under a newer view. This is the fence that keeps late writes out of ranges that have moved. */
bool view_refuses(const struct view *v, uint64_t epoch, const struct uuid *table_id);
/* True if whoever judged a read of that table by a view of that epoch did not know that there are
 * votes, and so did not look for what they have decided. It is refused like the others. */
bool view_refuses_unvoted(const struct view *v, uint64_t epoch, const struct uuid *table_id);
/* True if a write or a vote that was planned by a view of that epoch may have been planned with an
 * outdated table (cql/schema/outdated.h). It is refused like the others, and its coordinator looks
 * at the newer table before it asks again. */
bool view_refuses_outdated(const struct view *v, uint64_t epoch, const struct uuid *table_id);
/* True if a mutation that was sent under that epoch may lack its pointers in a newer directory.
 * This also applies to hints, imported rows and Paxos decisions, which cannot be outdated. */
bool view_refuses_without_pointers(const struct view *v, uint64_t epoch,
                                   const struct uuid *table_id);
/* Returns how that keyspace is placed, or NULL if the view does not know it. */
static inline const struct view_keyspace *view_keyspace(const struct view *v, struct bytes name)
{
    return map_get(&v->keyspaces, name);
}
/* True while nodes hold copies of the keyspace's rows without being their replicas yet. Nothing
 * that such a copy may lack, such as a tombstone or a Paxos vote, may be forgotten meanwhile. */
static inline bool view_is_copying(const struct view *v, const struct keyspace *ks)
{
    return v->changes.since_epoch || ks->spares_epoch;
}
/* True while this node is the only member: everything it is asked for it holds itself, and nothing
 * of replication need be run through. */
static inline bool view_is_alone(const struct view *v)
{
    return v->members_count == 1;
}

/* True if a member's program knows the feature. One that has not been heard from has announced
 * none, but cannot come back without those that are in force. */
static inline bool member_knows(const struct view *v, const struct member *m, enum feature feature)
{
    return m == view_self(v) || m->features >= feature || v->features >= feature;
}

/* True if this node is the only replica of some range of the keyspace. view is a struct view: the
 * store is given this function as a callback. */
bool view_is_only_replica(const void *view, const struct keyspace *ks);

/* True of a loopback address. */
static inline bool address_is_localhost(struct address a)
{
    static const uint8_t v6[16] = {[15] = 1};
    return a.ip_bytes == 4 ? a.ip[0] == 127 : a.ip_bytes == 16 && !memcmp(a.ip, v6, sizeof v6);
}
/* Writes "127.0.0.1:7000" or "[::1]:7000" and a NUL into out, which has ADDRESS_TEXT_MAX bytes. */
enum { ADDRESS_TEXT_MAX = 56 };
void address_format(struct address a, char *out);

#endif
