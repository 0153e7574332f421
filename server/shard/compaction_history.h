/* The most recent compactions of a shard, for nodetool compactionhistory and
 * system.compaction_history. They are kept only in memory. */
#ifndef SERVER_SHARD_COMPACTION_HISTORY_H
#define SERVER_SHARD_COMPACTION_HISTORY_H

#include <stdint.h>

struct shard;
struct table;

enum { COMPACTION_HISTORY_MAX = 64 };

/* Records a compaction that has just ended. t is NULL if it has rewritten the whole data file. */
void compaction_history_add(struct shard *s, const char *type, const struct table *t,
                            uint64_t bytes_in, uint64_t bytes_out);

#endif
