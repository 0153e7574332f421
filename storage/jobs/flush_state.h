/* What a store keeps between its flushes. It is only for flush.c and flush_due.c. */
#ifndef STORAGE_JOBS_FLUSH_STATE_H
#define STORAGE_JOBS_FLUSH_STATE_H

#include "cql/base/buf.h"
#include "cql/base/time.h"

struct flush_state {
    /* The log's position when the frozen memtable was frozen. */
    uint64_t frozen_seq;
    /* When store_flush_wanted() first saw data in the active memtable; MONO_NEVER: it has not. */
    struct mono_us active_since;
    /* See store_is_releasing() and store_release_more(). */
    bool is_releasing, releases_more;
    /* True if the purge waits for a flush, as it can drop little before. */
    bool purge_waits;
    /* Memory for the next store.copied. */
    struct buf copied_spare;
};

#endif
