/* Finds the partitions that a shard is asked for most, for as long as somebody wants to know
 * (nodetool toppartitions). Memory is bounded by the "space-saving" algorithm of Metwally, Agrawal
 * and El Abbadi (2005): a partition that is not among those counted takes the place of the least
 * one, and inherits its count as its possible error. Thread: the shard's. */
#ifndef SERVER_SHARD_SAMPLER_H
#define SERVER_SHARD_SAMPLER_H

#include "server/message/message.h"

enum { SAMPLER_CAPACITY_MAX = 1024, SAMPLER_MS_MAX = 10 * 60 * 1000 };

struct sampler;
struct shard;

/* Adds the part to a shard. It answers ADMIN_SAMPLE, one at a time, when the time is over.
 *
 * args: {"ms", "capacity", "top", "keyspace", "table": null for all} → {"READS", "WRITES": how
 * often, "WRITE_SIZE", "READ_TOMBSTONE_COUNT": the most at once; each [{"table", "key", "value",
 * "error"}], the largest first} */
void sampler_new(struct shard *s);
/* These count what the shard has done. It calls them while its `sampler` is not NULL. */
void sampler_note_write(struct sampler *x, const struct message_write *w);
void sampler_note_read(struct sampler *x, const struct message_read *r);

#endif
