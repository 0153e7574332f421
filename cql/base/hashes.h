/* Calls any of Nettle's hash functions, in the same way for its versions 3 and 4. */
#ifndef CQL_BASE_HASHES_H
#define CQL_BASE_HASHES_H

#include "cql/base/bytes.h"

#include <nettle/nettle-meta.h>
#include <nettle/version.h>

#if NETTLE_VERSION_MAJOR >= 4
#define DIGEST_INTO(bytes, out) out
#else
#define DIGEST_INTO(bytes, out) bytes, out
#endif

/* Nettle passes its input to memcpy(), which takes no NULL. */
static inline const uint8_t *hashes_input(struct bytes b)
{
    return b.p ? b.p : (const uint8_t *)"";
}

/* Writes the hash->digest_size bytes of the digest of the concatenation of the parts. */
void hashes_digest(const struct nettle_hash *hash, const struct bytes *parts, size_t count,
                   uint8_t *out);

#endif
