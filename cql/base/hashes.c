/* See hashes.h, md5.h and sha256.h. */
#include "cql/base/hashes.h"

#include "cql/base/err.h"
#include "cql/base/md5.h"
#include "cql/base/sha256.h"

#include <nettle/memops.h>

void hashes_digest(const struct nettle_hash *hash, const struct bytes *parts, size_t count,
                   uint8_t *out)
{
    uint64_t state[64];
    ensure(hash->context_size <= sizeof state);
    hash->init(state);
    for (size_t i = 0; i < count; i++)
        hash->update(state, parts[i].n, hashes_input(parts[i]));
    hash->digest(state, DIGEST_INTO(hash->digest_size, out));
}

void md5(struct bytes b, uint8_t out[16])
{
    hashes_digest(&nettle_md5, &b, 1, out);
}

void sha256(struct bytes b, uint8_t out[SHA256_BYTES])
{
    sha256_of_parts(&b, 1, out);
}

void sha256_of_parts(const struct bytes *parts, size_t count, uint8_t out[SHA256_BYTES])
{
    hashes_digest(&nettle_sha256, parts, count, out);
}

void hmac_key_init(struct hmac_key *k, struct bytes key)
{
    hmac_sha256_set_key(&k->state, key.n, hashes_input(key));
}

void hmac_of_parts(const struct hmac_key *k, const struct bytes *parts, size_t count,
                   uint8_t out[SHA256_BYTES])
{
    struct hmac_key copy = *k;
    for (size_t i = 0; i < count; i++)
        hmac_sha256_update(&copy.state, parts[i].n, hashes_input(parts[i]));
    hmac_sha256_digest(&copy.state, DIGEST_INTO(SHA256_BYTES, out));
}

void hmac_sha256(struct bytes key, struct bytes message, uint8_t out[SHA256_BYTES])
{
    struct hmac_key k;
    hmac_key_init(&k, key);
    hmac_of_parts(&k, &message, 1, out);
}

bool secrets_equal(struct bytes a, struct bytes b)
{
    return a.n == b.n && memeql_sec(a.p, b.p, a.n);
}
