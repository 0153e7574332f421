/* The digest of an answer: 16 bytes that are equal where two replicas hold the same. */
#ifndef CQL_DATA_DIGEST_H
#define CQL_DATA_DIGEST_H

#include "cql/data/bucket.h"
#include "cql/data/read.h"

enum { DIGEST_BYTES = 16 };

/* Returns the digest of an answer with tombstones: of its decoded atoms (keys, paths, values,
 * timestamps, ttl, deletion times) and of where it ends; end is NULL when nothing comes after it.
 * Answers with the same atoms may differ in bytes, as base timestamps depend on a row's history,
 * but not in their digest. Atoms for which bucket_is_purgeable() at horizon_s do not count, as one
 * replica may have purged them and another not yet; with INT64_MIN all count. Returns ERR_CORRUPT
 * when the answer is malformed: every byte is looked at. */
err_t result_digest(struct bytes result, const struct read_position *end, int64_t horizon_s,
                    struct bucket_rule buckets, uint8_t out[DIGEST_BYTES]) MUST_USE;
/* Does the same for the answer to a command. Live atoms count whatever the horizon is. */
static inline MUST_USE err_t read_digest(const struct read_command *cmd, struct bytes result,
                                         const struct read_position *end, int64_t horizon_s,
                                         uint8_t out[DIGEST_BYTES])
{
    return result_digest(result, end, table_cap_horizon(cmd->table, horizon_s, cmd->now_s),
                         table_buckets(cmd->table), out);
}

#endif
