/* Counters in Cassandra's files. A counter's value is
 *
 *   number of marks be16, mark be16*, shard*
 *
 * A shard is laid out like an entry of cql/data/counter.h. A mark that is not negative is the index
 * of a *local* shard, unless the number of marks is negated. Cassandra wrote local shards before
 * 2.1, and later versions keep them.
 *
 * Of two other shards with the same id, the one with the higher clock counts. Local shards add up
 * instead, so they cannot be imported file by file. All files of the table are therefore read
 * twice. The first pass collects the local shards. The second replaces each one with an ordinary
 * shard that holds the sum, which is what the other replicas have for that id. */
#ifndef CQL_SSTABLE_COUNTERS_H
#define CQL_SSTABLE_COUNTERS_H

#include "cql/sstable/layout.h"

/* Replaces the content of out with the entries for a counter's value, without those whose clock is
 * at most covered_us. Returns ERR_INVALID with a message if the value still has a local shard, or
 * ERR_CORRUPT without a message. */
err_t counters_convert(struct bytes value, int64_t covered_us, struct buf *out,
                       struct fail *fail) MUST_USE;

/* True if the file has a counter column. */
bool counters_are_in(const struct layout *l);

enum { LOCAL_SHARDS_BYTES_MAX = 256 << 20 };

/* The local shards of one table. It starts zeroed, and its owner frees `all`. Once it is summed,
 * several threads may use it. A table with a single file needs no first pass. */
struct local_shards {
    struct buf all;
    bool is_summed;
};

/* Takes the data of a piece, which starts at byte `at`. Collects its local shards in the first
 * pass, and replaces them in place in the second. Stops at damaged data, which piece_convert()
 * reports. */
void local_shards_visit(struct local_shards *s, const struct layout *l, struct buf *piece,
                        size_t at);
/* Ends the first pass. */
void local_shards_sum(struct local_shards *s);

#endif
