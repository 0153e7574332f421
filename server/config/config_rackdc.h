/* cassandra-rackdc.properties: where a node under GossipingPropertyFileSnitch stands. A file of
 * Java's properties ("name=value"), of which dc and rack are required and prefer_local may be
 * given. */
#ifndef SERVER_CONFIG_CONFIG_RACKDC_H
#define SERVER_CONFIG_CONFIG_RACKDC_H

#include "cql/base/arena.h"
#include "cql/base/err.h"

#define RACKDC_FILE "cassandra-rackdc.properties"

struct rackdc {
    const char *dc, *rack;
    bool prefer_local;
};

/* Reads the text of such a file, whose name is for messages. The strings of *out live in a.
 * ERR_CONFIG: it is not of this form, or something is missing. The log warns of names that are not
 * known. */
err_t rackdc_parse(const char *name, struct bytes text, struct arena *a, struct rackdc *out,
                   struct fail *fail) MUST_USE;
/* Does the same with a file. ERR_NOT_FOUND comes with a message: there is no such file. */
err_t rackdc_read(const char *path, struct arena *a, struct rackdc *out,
                  struct fail *fail) MUST_USE;

#endif
