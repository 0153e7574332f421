/* The keyspace of the API's tables: its creation, and the level at which it is read. */
#ifndef SERVER_DYNAMODB_KEYSPACE_H
#define SERVER_DYNAMODB_KEYSPACE_H

#include "server/dynamodb/call.h"

/* Creates the keyspace as a statement of the caller, unless it exists, and then runs `then`. It
 * gets an automatic replication in this node's datacenter. */
err_t keyspace_ensure(struct call *c, err_t (*then)(struct call *c)) MUST_USE;
/* Returns the consistency level of a read without ConsistentRead: LOCAL_QUORUM, or QUORUM if this
 * node's datacenter may lack the replicas for that. */
uint16_t keyspace_read_level(const struct call *c);

#endif
