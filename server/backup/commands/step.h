/* A step is about two seconds of the work of a backup, a restore or a verification. The node that
 * runs the command (job.h) sends it to any node, itself included, with VERB_BACKUP. That node keeps
 * nothing between steps, so any other one can take the next.
 *
 * The request and the reply are JSON objects.
 *
 *   request  "kind", "location", "key_file", "key_id"; "run" or "tag", which the node must see
 *            there; "bytes_max", after which it stops early; "consistency", "table", "id"
 *     backup   "ranges": [[after, to]…], tokens; "position": where the first range goes on;
 *              "keeps_tombstones"
 *     restore  "pieces": [names]; "map": how the columns of the backup map to those of the table;
 *              "at_ms" if they are the base of a restore to that time
 *     verify   "pieces"
 *     replay   "pieces": names of chunks of the archive of "cluster_id"; "at_ms"; "targets": as
 *              for IO_GET_LOG, each also with "table", "id" and "map". Without targets the chunks
 *              are only verified
 *
 *   reply    "rows", "bytes", "epoch"; after a failure also "error", and "may_pass" if a later
 *            attempt may succeed, "is_unavailable" if too few replicas are up, or "is_unseen" if
 *            the node does not see the backup
 *     backup   "ranges" and "position" that are left; "pieces": those made; "written": how many of
 *              them were new, "written_bytes"
 *     restore  "done": how many of the pieces
 *     replay   "done"; "replayed" instead of "rows"
 *     verify   "done"; "problems": {name: what is wrong}
 *
 * What a reply reports as done is done, also if it has an error. */
#ifndef SERVER_BACKUP_COMMANDS_STEP_H
#define SERVER_BACKUP_COMMANDS_STEP_H

#include "server/admin/admin.h"
#include "storage/jobs/restore_map.h"

/* Begins the step that m asks for. The reply goes to a->out. */
void backup_step_begin(struct admin *a, struct message_bytes *m);
/* Returns the member "map" of a request. */
json_t *backup_step_map(const struct restore_map *map);
/* True if the value is a member "ranges": ascending, and none of them empty. */
bool backup_step_are_ranges(const json_t *ranges);

#endif
