/* A cluster of nodes that are only pretended, but hold real memtables and read them with storage's
 * own merge: what reads are tested against. */
#ifndef TESTS_UNIT_COORD_READ_WORLD_H
#define TESTS_UNIT_COORD_READ_WORLD_H

#include "cql/base/prng.h"
#include "server/coord/coord.h"
#include "server/coord/scan.h"
#include "storage/memory/memtable.h"

enum {
    NODES_MAX = 6,
    SHARDS = 3,
    SELF_SHARD = 1,
    PKS = 7,
    CKS = 7,
    FLYING_MAX = 4096,
    NOW_S = 1000
};

struct node {
    struct memtable *memtables[SHARDS];
    struct coord_env env;
    struct coord_limits limits;
    struct coord_spares spares;
    struct scans scans;
};

struct world {
    struct prng random;
    uint64_t seed;
    uint32_t nodes_count;
    struct node nodes[NODES_MAX];
    struct memtable *everything;
    struct topology topology;
    struct replication_dc dcs[2];
    struct keyspace ks;
    struct table table;
    struct schema *schema;
    struct member members[NODES_MAX];
    struct coord_env env;
    struct message_queue out;
    struct message *flying[FLYING_MAX];
    uint32_t flying_count;
    struct arena arena;
    struct coord_spares spares;
    struct bytes pks[PKS]; /* in the order of the ring */
    bool moves; /* in views from now on all nodes get other tokens, and both sets count */
    /* What goes wrong, in percent. */
    uint32_t lost, corrupt;
    uint32_t full;   /* a bit of each node that takes no writes */
    uint32_t silent; /* … and of each that answers none while the read waits */
    uint32_t mute;   /* … and of each that answers no read meanwhile */
    uint32_t cut;    /* answers end after so many rows at most; 0: as the budget says */
    bool uncut;      /* … and so do those of a node's shards */
    bool crawls;     /* a shard's chunk looks at a few rows only, and takes long */
    /* What was seen. */
    uint32_t reads, digests, scans, repairs, failures, speculated;
    /* The sink. */
    struct buf text;
    uint32_t wanted;
    bool by_counting, told_last, any_order;
    struct read_position last;
    uint8_t last_pk[8], last_ck[8];
};

static inline uint32_t below(struct world *w, uint32_t n)
{
    return (uint32_t)prng_below(&w->random, n);
}

static inline struct bytes ck_of(uint32_t i)
{
    static const char cks[] = "bdfhjln";
    return bytes_of(cks + i, 1);
}

/* Two to six nodes, in one or two datacenters, empty. */
void world_init(struct world *w, uint64_t seed);
void world_free(struct world *w);
/* After members changed. */
void world_set_view(struct world *w, uint64_t epoch);
/* Mutations, each applied by replicas that satisfy the level, and by `everything`. */
void world_write(struct world *w, uint16_t cl, uint32_t count, bool only_writes);
/* Writes one cell of the partition pks[key] to one node only. */
void world_write_cell(struct world *w, uint32_t node, uint32_t key, uint32_t ck, int64_t timestamp,
                      struct bytes value);
/* Returns the index of the node that m is for. */
uint32_t world_node_of(const struct message *m);
/* True if m is a write to a silent node, or a read of a mute one. */
bool world_holds_back(const struct world *w, const struct message *m);
/* What the node that m is for answers; or an error, as the world's faults go. */
err_t world_serve(struct world *w, struct message *m);

#endif
