/* Hinted handoff: a shard delivers its hints to nodes that are back. repair/hints.h decides what
 * and when. Hints lie in the store of the shard whose coordinator wrote them, and are read
 * there. */
#ifndef SERVER_PARTS_HINTER_H
#define SERVER_PARTS_HINTER_H

#include "server/coord/coord.h"

#include <jansson.h>

struct shard;

/* Adds the part to a shard. */
void hinter_new(struct shard *s);
/* Delivers nothing new until it is called with false: nodetool pausehandoff. What waits stays. */
void hinter_pause(struct shard *s, bool paused);

/* Returns the answer to ADMIN_PENDING_HINTS: [{"host_id", "count": hints that wait for that node,
 * "oldest_us": when the first was written}]. */
json_t *hinter_pending(struct shard *s);

#endif
