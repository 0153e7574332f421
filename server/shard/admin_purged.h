/* What a shard tells about its purges. The result of such a call is
 *
 *     {"keyspace.table": {"purged": since the start, "kept": [{"reason", "count", "until_s"}]}}
 *
 * and leaves out the tables with nothing to tell. */
#ifndef SERVER_SHARD_ADMIN_PURGED_H
#define SERVER_SHARD_ADMIN_PURGED_H

#include "server/shard/admin_call.h"

/* Returns that result. kept: a list of storage/jobs/kept.h. */
json_t *admin_purged_json(const struct shard *s, struct bytes kept);

#endif
