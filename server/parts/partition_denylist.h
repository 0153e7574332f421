/* Reads system_distributed.partition_denylist now and then, on shard 0, and tells all shards of the
 * node what they are to refuse (server/execute/denylist.h). */
#ifndef SERVER_PARTS_PARTITION_DENYLIST_H
#define SERVER_PARTS_PARTITION_DENYLIST_H

#include "cql/base/bytes.h"

/* partition_denylist_enabled and the options denylist_… */
struct denylist_options {
    bool enabled;
    /* What is refused. */
    bool reads, writes, ranges;
    /* The level at which the list is read. */
    uint16_t cl;
    /* Until it is read again; until it is tried again where it has never been read. */
    int64_t refresh_us, retry_us;
    /* Further keys are left out, which the log tells. */
    uint32_t table_keys_max, keys_max;
};

struct shard;
/* Adds the part to shard 0. */
void partition_denylist_new(struct shard *s, const struct denylist_options *o);

#endif
