/* What was repaired with all replicas, durably: one row a fact in system.repaired_ranges, in every
 * shard's own store (a shard purges by them, and reads them before it does anything else). A
 * machine in memory, filled from the rows at start, that says which mutation makes the rows what it
 * knows.
 *
 * A fact with the same or a wider range, and a later freeze, takes the place of older ones; facts
 * that overlap in part stay beside each other, as of every token the latest freeze counts
 * (storage/horizon.h). There are at most REPAIR_FACTS_MAX of a table: the earliest freezes are
 * forgotten first, which only keeps tombstones longer. */
#ifndef REPAIR_RECORD_H
#define REPAIR_RECORD_H

#include "cql/base/time.h"
#include "cql/data/read.h"
#include "storage/horizon.h"

enum { REPAIR_FACTS_MAX = 4096 };

struct repair_fact {
    struct uuid table_id; /* or horizon_keyspace_id(), with the incarnation 0 */
    uint64_t incarnation; /* of the table when it was repaired: one truncated since is another */
    struct token after, to;
    int64_t frozen_s; /* the earliest wall second at which a replica froze */
    int64_t finished_s;
    struct uuid session;
};

struct repair_records;

struct repair_records *repair_records_new(void);
void repair_records_free(struct repair_records *r);

/* The table, or NULL in a schema without it. */
const struct table *repair_records_table(const struct schema *s);
/* Takes in a chunk of the answer to a read of all of it. ERR_CORRUPT: what came before the bad row
 * is taken in. */
err_t repair_records_load(struct repair_records *r, const struct table *records,
                          struct bytes result) MUST_USE;
/* Adds a fact and appends the mutation that records it; nothing when a later one says as much
 * already. */
void repair_records_put(struct repair_records *r, const struct table *records,
                        const struct repair_fact *fact, struct wall_us now, struct buf *mutation);
/* Forgets the facts of one table that the schema does not have, or has truncated since: false when
 * there is none. */
bool repair_records_forget(struct repair_records *r, const struct table *records,
                           const struct schema *s, struct wall_us now, struct buf *mutation);
/* Tells h all facts about tables as they are in the schema. */
void repair_records_teach(const struct repair_records *r, const struct schema *s,
                          struct horizons *h);
/* The facts of a table (NULL: of all), in no order: the i-th from *i on; NULL at the end. */
const struct repair_fact *repair_records_next(const struct repair_records *r,
                                              const struct uuid *table_id, size_t *i);

#endif
