/* The part of a shard that looks at its room on the disk (storage/room.h), a few times a second and
 * after each flush. It fills the reserve, and says in the log when the node begins to refuse writes
 * and when it ends. */
#ifndef SERVER_PARTS_SPACE_H
#define SERVER_PARTS_SPACE_H

struct shard;

/* Adds the part to a shard whose node has a room. */
void space_new(struct shard *s);

#endif
