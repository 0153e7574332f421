/* What a restore to a moment needs beside its base: the tables of that moment, a check of the
 * archive for gaps, and the replay of the commit logs. */
#ifndef SERVER_BACKUP_COMMANDS_RESTORE_REPLAY_H
#define SERVER_BACKUP_COMMANDS_RESTORE_REPLAY_H

#include "server/backup/commands/feed.h"
#include "server/backup/commands/restore_plan.h"

/* Turns the manifest of a base into that of a later moment, whose state must outlive it. */
err_t restore_replay_make_manifest(struct manifest *m, const struct cluster_state *state,
                                   struct fail *fail) MUST_USE;
/* Gives the tables of that manifest into which no log is replayed the pieces of a newer backup. */
void restore_replay_prefer_newer(struct manifest *m, const struct manifest *newer,
                                 const struct cluster_state *state);
/* Fails the job, or notes a shortfall, where the archive has gaps in a keyspace of the plan. */
void restore_replay_check_gaps(const struct survey *v, struct job *j, const struct restore_plan *p);
/* Returns the source that replays the archive into the mapped targets of the plan. `base` is the
 * schema at the end of the base. */
struct feed_source restore_replay_source(const struct survey *v, struct job *j,
                                         const struct restore_plan *p, const struct schema *base);

#endif
