/* The part of a shard that removes the stale pointers which its lookups have met
 * (view-directories.md). This only keeps lookups fast, so its queue is small and may drop any. */
#ifndef SERVER_PARTS_STALE_POINTERS_H
#define SERVER_PARTS_STALE_POINTERS_H

struct shard;
void stale_pointers_new(struct shard *s);

#endif
