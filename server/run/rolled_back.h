/* What a node does whose data directory was put back from an older copy. The other nodes know that
 * (server/cluster/metadata/metadata_marks.c): the node learns it from them soon after it has
 * started, leaves the note DIR/rolled-back and ends. What such a directory lacks was acknowledged,
 * and what it still has may have been deleted and forgotten by everybody else since, so that any
 * repair would bring it back. So the next start goes by rolled_back_start:
 *
 *   refuse    it ends at once, and says why
 *   rebuild   the node keeps who it is, drops the rows that other replicas have and takes them from
 *             these: until then it fails reads (store.h)
 *   allow     it goes on as it is */
#ifndef SERVER_RUN_ROLLED_BACK_H
#define SERVER_RUN_ROLLED_BACK_H

#include "server/config/config_types.h"
#include "storage/store.h"

/* Leaves the note, with the mark that the others know, in seconds. False if it cannot be written:
 * the next start finds out anew. */
bool rolled_back_note(const char *directory, uint64_t mark);
/* Sets *noted if there is a note, and has the node remember from now on as much as the others do.
 * It is called when the stores are open and the metadata log is not. ERR_CONFIG: the node is not to
 * be started. */
err_t rolled_back_check(const char *directory, enum rolled_back_start what, struct store *state,
                        struct now now, bool *noted, struct fail *fail) MUST_USE;
/* Does what `what` says with a directory that has a note, and removes the note. It is called when
 * the commit log has been replayed into the stores. */
err_t rolled_back_settle(const char *directory, enum rolled_back_start what,
                         struct store *const *stores, uint32_t count, struct now now,
                         struct fail *fail) MUST_USE;

#endif
