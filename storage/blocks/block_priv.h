/* What the code for blocks and the code for pieces share. */
#ifndef STORAGE_BLOCKS_BLOCK_PRIV_H
#define STORAGE_BLOCKS_BLOCK_PRIV_H

#include "cql/base/buf.h"
#include "cql/base/hash.h"

/* A piece begins with its checksum and its flags. */
enum { PIECE_HEAD_BYTES = 5 };

/* Returns the checksum of the key and of the n bytes at p. It leaves out the first four of these,
 * because the checksum itself is stored there. */
static inline uint32_t block_checksum(struct bytes key, const uint8_t *p, size_t n)
{
    return crc32c(crc32c(0, key.p, key.n), p + 4, n - 4);
}

#endif
