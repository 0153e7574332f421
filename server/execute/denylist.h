/* Partitions that clients may not use, for a while: a hot one, or one that nobody can read in time.
 * The rows of system_distributed.partition_denylist name them, as in Cassandra, and
 * server/parts/partition_denylist.h reads these. They hold for all clients, superusers too, and of
 * the tables of users only. */
#ifndef SERVER_EXECUTE_DENYLIST_H
#define SERVER_EXECUTE_DENYLIST_H

#include "server/coord/coord.h"

struct denied_key {
    struct token token;
    struct bytes key;
};
struct denied_table {
    struct bytes keyspace, name;
    /* In the order of partitions. */
    struct denied_key *keys;
    size_t count;
};
/* Never changed once it is shared: all shards of a node look at the same one. */
struct denylist {
    int refs;                   /* atomic */
    bool reads, writes, ranges; /* which requests are refused */
    /* By keyspace and name. */
    struct denied_table *tables;
    size_t count;
    struct arena arena; /* has the bytes */
};

/* Returns an empty one with one reference. */
struct denylist *denylist_new(void);
/* Adds a key to it; those of one table come one after another. */
void denylist_add(struct denylist *d, struct bytes keyspace, struct bytes table, struct bytes key);
/* Puts it in order, after the last key. */
void denylist_settle(struct denylist *d);
struct denylist *denylist_ref(struct denylist *d);
void denylist_unref(struct denylist *d); /* or NULL */

struct modify_target;
struct request;
struct read_command;
/* Return ERR_INVALID for a request that may not be. r's host has a list. */
err_t denylist_read(struct request *r, const struct read_command *c) MUST_USE;
err_t denylist_write(struct request *r, const struct modify_target *x) MUST_USE;

#endif
