/* Medusa's tokenmap.json: the nodes of one datacenter with their racks and tokens. From it and a
 * keyspace's replication follows which ranges a node was a replica of. Pure. */
#ifndef TOOLS_MIGRATE_TOKENMAP_H
#define TOOLS_MIGRATE_TOKENMAP_H

#include "cql/sstable/reader.h"

#include <jansson.h>

struct tokenmap {
    const char *datacenter;
    const char **names; /* of the nodes */
    uint32_t *racks;    /* of each node, numbered from 0 */
    uint32_t nodes_count, racks_count;
    int64_t *tokens;  /* ascending */
    uint32_t *owners; /* the node of each token */
    size_t tokens_count;
};

/* Reads {"<node>": {"tokens": [-123, …], "rack": "r1", "dc": "dc1"}, …} into a. False if it is
 * something else, has no token, or has nodes of several datacenters. */
bool tokenmap_read(json_t *json, struct arena *a, struct tokenmap *out);
/* Returns the index of a node, or nodes_count if there is none of that name. */
uint32_t tokenmap_find(const struct tokenmap *m, struct bytes name);

/* How many replicas a keyspace has in one datacenter, and how they are placed. */
struct placement {
    long replicas;
    bool spreads_over_racks;
};
/* Reads a keyspace's replication map, written as in CQL. False for other strategies than
 * SimpleStrategy and NetworkTopologyStrategy. */
bool placement_read(const char *replication, const char *datacenter, struct placement *out);

/* Returns the ranges of a node, in a. SimpleStrategy places replicas on the ring of all
 * datacenters, so if there are others, the result may have more ranges than the node had, but never
 * fewer. Cost: O(tokens). */
struct sstable_ranges tokenmap_ranges(const struct tokenmap *m, uint32_t node, struct placement p,
                                      struct arena *a);

#endif
