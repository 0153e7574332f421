/* Reads tables with indexes of vectors, a millisecond at a time, so that the first search for the
 * nearest ones finds what it needs in memory (storage/index/vectors.h): after a start, after an
 * index was made, and once a minute for what was written since. */
#ifndef SERVER_PARTS_VECTORS_AHEAD_H
#define SERVER_PARTS_VECTORS_AHEAD_H

struct shard;

/* Adds the part to a shard. */
void vectors_ahead_new(struct shard *s);

#endif
