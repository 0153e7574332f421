/* What a start does when files of the data directory are missing, or the commit log is damaged.
 *
 *   what is lost                            with other nodes               alone
 *   commitlog/ or shards/ as a whole        refused, as its volume may only be unmounted
 *   node/                                   refused: the node has to be replaced
 *   the file of one shard                   the shard is rebuilt (storage/store.h)
 *   log records that were flushed           nothing is lost: the node goes on
 *   log records that may not have been      their shards are rebuilt       refused
 *
 * The option recover_lost_files overrides the refusals, except that of node/. A refused start
 * changes nothing that a later one needs. Every step may be repeated after a crash: shards are
 * marked as rebuilding before the evidence of their loss goes. A shard that has lost log records
 * also hides the rows that these may have deleted (storage/runs/run_losses.h). */
#ifndef SERVER_RUN_LOST_FILES_H
#define SERVER_RUN_LOST_FILES_H

#include "server/node/replay.h"
#include "server/run/directory.h"

struct view;

/* Looks for what is missing before the stores are opened, and marks the shards whose files are.
 * recover: the option. */
err_t lost_files_check(const struct directory *d, bool recover, struct now now,
                       struct fail *fail) MUST_USE;

struct lost_log {
    const struct directory *directory;
    /* One for each shard. */
    struct store *const *stores;
    const struct view *view;
    bool recover;
    struct now now;
    /* lost_log_check() sets it. */
    bool is_missing;
};
/* Deals with a commit log that is missing as a whole. It is called before the log is opened. */
err_t lost_log_check(struct lost_log *x, struct fail *fail) MUST_USE;
/* Is called after a replay that came to its end; losses: see struct replay_result. If there are
 * any, fail has the replay's message. When it returns OK the log takes appends. */
err_t lost_log_settle(const struct lost_log *x, struct commitlog *log,
                      const struct replay_loss *losses, struct fail *fail) MUST_USE;

#endif
