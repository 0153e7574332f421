/* Control's reply to ADMIN_SNAPSHOTS, from which a shard makes system_views.snapshots. */
#ifndef SERVER_SHARD_ADMIN_SNAPSHOTS_H
#define SERVER_SHARD_ADMIN_SNAPSHOTS_H

#include <stdint.h>

/* One table of one snapshot. message_admin.data is an array of these, in the message's arena. */
struct snapshot_entry {
    const char *tag;
    const char *table;          /* "keyspace.table" */
    uint64_t bytes, true_bytes; /* the second is without the files that it shares */
    int64_t created_ms;
    int64_t expires_ms; /* 0: never */
};

#endif
