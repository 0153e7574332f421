/* A shard's largest partitions of each table, and those with the most tombstones.
 *
 * Walks of the background purge measure whole partitions, and flushes what they write. Each walk
 * makes its lists anew. The entries from before it are shown until it has ended. */
#ifndef SERVER_PARTS_TOP_PARTITIONS_H
#define SERVER_PARTS_TOP_PARTITIONS_H

#include "server/shard/admin_call.h"
#include "server/shard/node.h"

/* A zeroed struct is empty. */
struct top_partitions {
    struct map tables;
    uint64_t last_completed; /* walk, as of top_partitions_prune() */
};

void top_partitions_free(struct top_partitions *top);
/* Takes in a partition of t that a job has measured. */
void top_partitions_note(struct top_partitions *top, const struct shard *s, const struct table *t,
                         const struct large_partition *p);
/* Forgets the partitions that the last completed walk has not met. */
void top_partitions_prune(struct top_partitions *top, const struct shard *s);
/* The names of the lists in JSON. */
extern const char *const top_names[TOP_KINDS];
/* Returns {"keyspace.table": {name of a list: [{"key", "value", "measured_s"}]}}, in no order. */
json_t *top_partitions_json(const struct top_partitions *top, const struct shard *s,
                            struct message_admin *question);

#endif
