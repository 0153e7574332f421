/* The files that tell snitches where a node stands, both of Java's properties ("name=value").
 * In cassandra-rackdc.properties dc and rack are required, and prefer_local may be given.
 * cassandra-topology.properties has a line "ADDRESS=dc:rack" for each node, and
 * "default=dc:rack". */
#ifndef SERVER_CONFIG_CONFIG_RACKDC_H
#define SERVER_CONFIG_CONFIG_RACKDC_H

#include "cql/base/arena.h"
#include "cql/base/err.h"
#include "server/cluster/view.h"

#define RACKDC_FILE   "cassandra-rackdc.properties"
#define TOPOLOGY_FILE "cassandra-topology.properties"

struct rackdc {
    const char *dc, *rack;
    bool prefer_local;
    bool is_own; /* of a topology: by the node's own line, not by the default */
};

/* Reads the text of such a file, whose name is for messages: a topology, of which that node's place
 * is wanted, or with NULL the other kind. The strings of *out live in a. ERR_CONFIG: it is not of
 * this form, or something is missing. The log warns of names that are not known. */
err_t rackdc_parse(const char *name, struct bytes text, const struct address *node, struct arena *a,
                   struct rackdc *out, struct fail *fail) MUST_USE;
/* Does the same with a file. ERR_NOT_FOUND comes with a message: there is no such file. */
err_t rackdc_read(const char *path, const struct address *node, struct arena *a, struct rackdc *out,
                  struct fail *fail) MUST_USE;

#endif
