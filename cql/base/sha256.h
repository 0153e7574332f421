/* SHA-256 and HMAC. They come from Nettle, which unlike OpenSSL starts at once and obeys no crypto
 * policy of the host. */
#ifndef CQL_BASE_SHA256_H
#define CQL_BASE_SHA256_H

#include "cql/base/bytes.h"

#include <nettle/hmac.h>

enum { SHA256_BYTES = 32 };

/* Writes the digest of b (FIPS 180-4), or of the concatenation of the parts. */
void sha256(struct bytes b, uint8_t out[SHA256_BYTES]);
void sha256_of_parts(const struct bytes *parts, size_t count, uint8_t out[SHA256_BYTES]);
/* Writes the code that authenticates message to whoever has the key too (RFC 2104). Both may be of
 * any length. */
void hmac_sha256(struct bytes key, struct bytes message, uint8_t out[SHA256_BYTES]);

/* A key that is used for many codes. It saves two blocks in each. */
struct hmac_key {
    struct hmac_sha256_ctx state;
};
void hmac_key_init(struct hmac_key *k, struct bytes key);
void hmac_of_parts(const struct hmac_key *k, const struct bytes *parts, size_t count,
                   uint8_t out[SHA256_BYTES]);

/* Compares in a time that depends only on the lengths. */
bool secrets_equal(struct bytes a, struct bytes b);

#endif
