/* The keyspace of DynamoDB's tables. Its name has a header of its own, because files that use
 * jansson cannot include the others of this folder. */
#ifndef CQL_ITEM_KEYSPACE_H
#define CQL_ITEM_KEYSPACE_H

#define DYNAMODB_KEYSPACE "dynamodb"

#endif
