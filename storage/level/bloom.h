/* A Bloom filter of partitions, by token (storage/FORMAT.md). All bits of a token are in
 * one cache line, which has its own checksum. The filter is therefore used where it lies in the
 * file: it is never loaded, and a damaged line answers "perhaps". About one in a hundred tokens
 * that are not there gets that answer too.
 *
 * `seed` identifies the filter, so that a line of another one is not valid. */
#ifndef STORAGE_LEVEL_BLOOM_H
#define STORAGE_LEVEL_BLOOM_H

#include "cql/base/buf.h"
#include "cql/data/token.h"

enum { BLOOM_LINE_BYTES = 64 };
/* About so many bits are set for each token, in a filter that has room. */
enum { BLOOM_BITS_OF_TOKEN = 5 };

/* Makes an empty filter for at most so many partitions in *filter, which is empty. */
void bloom_begin(struct buf *filter, uint64_t partitions);
/* Returns true if it has set a new bit. */
bool bloom_add(struct buf *filter, struct token token);
void bloom_finish(struct buf *filter, uint64_t seed);
/* Returns how many bits are set, without those of the checksums. */
uint64_t bloom_set_bits(struct bytes filter);

/* Returns the token's line without touching it. It is empty if the filter has none. */
struct bytes bloom_line(struct bytes filter, struct token token);
/* False if the token was not added. */
bool bloom_may_have(struct bytes filter, uint64_t seed, struct token token);

#endif
