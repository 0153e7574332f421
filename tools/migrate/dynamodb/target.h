/* The table at TO that receives the exports. The functions wait for their answers. */
#ifndef TOOLS_MIGRATE_DYNAMODB_TARGET_H
#define TOOLS_MIGRATE_DYNAMODB_TARGET_H

#include "tools/migrate/dynamodb/described.h"
#include "tools/migrate/run.h"
#include "tools/migrate/schema.h"

struct target {
    struct bytes name, cql_name;
    /* Null if there is no such table. It begins with the table's id, and changes when the table is
     * truncated. */
    struct bytes identity;
    struct item_table table;
};

/* Asks TO for the table. Fails if it exists, but could not take items: because of the role's
 * permissions, a TTL, or its kind. */
err_t target_find(struct schema *s, struct bytes name, struct target *out,
                  struct fail *fail) MUST_USE;
/* Returns what precedes a record in the body of an IMPORT. */
struct bytes target_head(const struct target *t, bool overwrites, bool allows_expiry,
                         struct arena *a);
/* Creates the table, and its keyspace if need be, and finds it. */
err_t target_create(struct schema *s, const struct described *d, struct target *t,
                    struct fail *fail) MUST_USE;
/* Fails if the table has another key than the described one. Names the indexes that it lacks. */
err_t target_compare(const struct target *t, const struct described *d, struct fail *fail) MUST_USE;
err_t target_check_empty(struct schema *s, const struct target *t, struct fail *fail) MUST_USE;
/* Finds how far the node's monotonic clock is ahead of this machine's. The answer's way makes the
 * result too small, never too large. */
err_t target_ask_clock(const struct target *t, const struct run *r, struct net_connection *c,
                       int64_t *ahead_us_out, struct fail *fail) MUST_USE;

#endif
