/* Control's reply to ADMIN_RECOVERY, from which a shard makes system_views.continuous_backup. */
#ifndef SERVER_SHARD_ADMIN_RECOVERY_H
#define SERVER_SHARD_ADMIN_RECOVERY_H

#include <stdint.h>

/* message_admin.data is one of these, or empty if the cluster has no continuous backup. */
struct recovery_window {
    int64_t keep_s;
    /* Each moment from the first to the second can be restored. Both are 0 if none is known. */
    int64_t earliest_ms, latest_ms;
};

#endif
