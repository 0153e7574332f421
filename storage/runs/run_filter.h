/* The Bloom filter of a run's partitions, by token (storage/FORMAT.md). All bits of a token are in
 * one cache line, which has its own checksum. The filter is therefore used where it lies in the
 * file: it is never loaded, and a damaged line answers "perhaps". About one in a hundred tokens
 * that are not there gets that answer too.
 *
 * `seed` is a number of the run, so that a line of another run is not valid. */
#ifndef STORAGE_RUNS_RUN_FILTER_H
#define STORAGE_RUNS_RUN_FILTER_H

#include "cql/base/buf.h"
#include "cql/data/token.h"

/* Makes an empty filter for at most so many partitions in *filter, which is empty. */
void run_filter_begin(struct buf *filter, uint64_t partitions);
void run_filter_add(struct buf *filter, struct token token);
void run_filter_finish(struct buf *filter, uint64_t seed);

/* Returns the token's line without touching it. It is empty if the filter has none. */
struct bytes run_filter_line(struct bytes filter, struct token token);
/* False if the run has no partition with that token. */
bool run_filter_may_have(struct bytes filter, uint64_t seed, struct token token);

#endif
