/* Machines of the metadata log over a network that loses, delays, duplicates and reorders, with
 * disks that keep what was persisted when their machine is killed between any two writes.
 * Everything is drawn from one seed. What must never happen is checked after each call and
 * counted. */
#ifndef TESTS_METADATA_WORLD_H
#define TESTS_METADATA_WORLD_H

#include "server/cluster/metadata/metadata_priv.h"

/* The machines know a made-up feature, so that there is one even just after a release. */
enum { FEATURES_NEXT = FEATURES_KNOWN + 1 };

enum { MACHINES_MAX = 9, EPOCHS_MAX = 512, KEYS_MAX = 64, WISHES_MAX = 1200, SECOND = 1000 * 1000 };

struct disk {
    struct {
        char key[32];
        struct buf value;
    } items[KEYS_MAX];
    size_t count;
};

struct machine {
    struct cluster *w;
    int index;
    struct uuid id;
    struct address address, replaces;
    struct bytes dc, rack;
    struct metadata *m; /* NULL: down */
    struct disk disk;
    int writes_until_kill; /* 0: not to be killed */
    bool is_killed;        /* within a call: nothing that comes out of it counts */
    bool paused;           /* for the world: seen by none */
    int incarnation;
    int64_t back_at;
    uint64_t epoch_seen; /* the highest that it served */
    bool wants_join;
    bool was_refused;
    bool joined;
    char refused_text[400];
    /* Told so: the mark; its disk was put back by the test, or else it is a violation */
    uint64_t rolled_back;
    bool is_put_back;
    int recoveries; /* over */
    err_t recovery_err;
    char recovery_text[400];
    char told_text[400]; /* the last */
    uint32_t num_tokens;
    uint64_t stored_bytes, free_bytes; /* as it tells by gossip */
    bool holds;
    uint32_t features, features_kept; /* that its program knows; that its directory says it needs */
    const struct token *initial_tokens;
    const char *cluster_name; /* NULL: "test" */
    struct schema *schema;    /* of a directory made before there was a log; NULL: none */
    bool disk_is_full;
    uint64_t writes;
    struct {
        uint64_t later, id;
        int asker, incarnation;
    } laters[64]; /* whom to answer */
    size_t laters_count;
};

/* A change of the schema that somebody wants: a keyspace. */
struct wish {
    int machine, incarnation;
    char name[32];
    bool with_table, needs_feature;
    enum {
        WISH_OPEN,
        WISH_OK,
        WISH_NOTHING,
        WISH_EXISTS,
        WISH_NOT_MADE,
        WISH_UNKNOWN,
        WISH_BROKEN
    } outcome;
    int64_t begun, ended;
    err_t err;
    int32_t answered, required;
    char text[400];
    struct cluster *w;
};

struct packet {
    int64_t due;
    int from, to; /* machines */
    int from_incarnation, to_incarnation;
    bool is_reply;
    uint64_t id; /* the asker's */
    err_t err;
    struct buf bytes;
};

enum plant {
    PLANT_NOTHING,
    PLANT_FORGET_PROMISE,   /* a voter's vote is gone after a restart */
    PLANT_IGNORE_ACCEPTED,  /* proposers do not see what was accepted before */
    PLANT_OUT_OF_ORDER,     /* an entry is applied as if it came earlier */
    PLANT_ACCEPT_UNWRITTEN, /* a voter says that it accepted, and wrote nothing */
};

struct cluster {
    struct prng random;
    struct now now;
    struct machine machines[MACHINES_MAX];
    int count;
    struct packet *packets;
    size_t packets_count, packets_cap;
    /* In thousandths. */
    int loss, duplicate;
    int64_t delay_us;
    bool cut[MACHINES_MAX][MACHINES_MAX]; /* from, to */
    int64_t next_gossip;
    bool with_gossip;
    enum plant plant;
    struct wish wishes[WISHES_MAX];
    size_t wishes_count;
    struct {
        uint64_t epoch, state, entry; /* hashes of what any machine had there; 0: none yet */
    } epochs[EPOCHS_MAX];             /* a hash table */
    bool recovers;                    /* generations may be lost, and with them what was served */
    uint64_t epoch_max;
    int violations;
    char violation[200];
    struct arena arena;
    uint64_t messages, kills;
};

void cluster_init(struct cluster *w, uint64_t seed, int count);
void cluster_free(struct cluster *w);
/* Starts the process; a machine that is no member founds (index 0 on an empty disk) or joins when
 * it wants to. */
void machine_start(struct machine *x);
void machine_kill(struct machine *x);
void machine_found(struct machine *x);
void machine_join(struct machine *x);
/* A copy of the disk of a machine; and such a copy, which is used up, in the place of its disk
 * while it is down. */
struct disk machine_copy_disk(const struct machine *x);
void machine_put_back(struct machine *x, struct disk *copy);
/* nodetool metadata recover */
void machine_recover(struct machine *x, bool force);
struct wish *machine_wish(struct machine *x, const char *name);
/* Until that time or until done() says so; true when it did. */
bool cluster_run(struct cluster *w, int64_t us, bool (*done)(struct cluster *w));
void cluster_cut(struct cluster *w,
                 const bool *side); /* the two sides hear nothing of each other */
void cluster_heal(struct cluster *w);
/* Everybody is a member, at one epoch, and nobody recovers. */
bool cluster_is_settled(struct cluster *w);
bool cluster_has_no_open_wish(struct cluster *w);
/* The outcomes that were told against what is there. */
void cluster_check_wishes(struct cluster *w);
void cluster_violate(struct cluster *w, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

#endif
