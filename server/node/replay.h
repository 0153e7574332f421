/* The commit log's replay at start. A segment's records are sorted by shard, and the shards dealt
 * into shares, which may be applied at once: records of different shards do not touch each other.
 * Meanwhile the next segment is read. Within a share one shard comes after another, as the
 * processor's cache holds more of one memtable than of all. */
#ifndef SERVER_NODE_REPLAY_H
#define SERVER_NODE_REPLAY_H

#include "storage/log/commitlog.h"
#include "storage/store.h"

/* The records of some of the shards. */
struct replay_share {
    struct replay *replay;
    uint32_t first; /* of its shards */
    size_t bytes;   /* of the mutations that it has to apply */
    err_t err;
    void *thread; /* for replay_threads */
};

/* Applies the records of a share to its shards' stores; share->err says how it went. */
void replay_apply(struct replay_share *share);
/* How far the replay is: segments of the log. */
struct replay_progress {
    size_t done, all;
};
struct replay_progress replay_progress(const struct replay_share *share);
/* begin() has replay_apply() called for each of the shares, on threads of its own, say; end()
 * returns when all are applied. */
struct replay_threads {
    void (*begin)(struct replay_share *shares, uint32_t count);
    void (*end)(struct replay_share *shares, uint32_t count);
};

/* What a shard lacks after the replay: writes that are neither in its file nor in the log. */
struct replay_loss {
    /* So many are known to be missing. */
    uint64_t writes;
    /* More may be. */
    bool is_open;
    /* They are missing because the shard's file has gone back to an older state. */
    bool file_is_older;
};

struct replay_result {
    /* How many records were applied. */
    uint64_t records;
    /* NULL, or one for each shard if the log is damaged or does not fit the shards' files. The
     * caller frees it. */
    struct replay_loss *losses;
};

/* Applies to stores[0 … shards - 1] what the log holds for them, in so many shares. threads may
 * be NULL: then one share is applied after the other. After ERR_CORRUPT with out->losses all valid
 * records have been applied; the caller may then flush the stores and commitlog_restart(). */
err_t replay_log(struct commitlog *log, struct store **stores, uint32_t shards,
                 uint32_t shares_count, const struct replay_threads *threads,
                 struct replay_result *out, struct fail *fail) MUST_USE;

#endif
