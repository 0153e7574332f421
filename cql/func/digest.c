/* See digest.h. */
#include "cql/func/digest.h"

#include "cql/base/hashes.h"

size_t digest_by_name(struct bytes name, struct bytes b, uint8_t out[DIGEST_BYTES_MAX])
{
    static const struct {
        const char *name;
        const struct nettle_hash *hash;
    } known[] = {
        {"SHA-256", &nettle_sha256},
        {"SHA-512", &nettle_sha512},
        {"SHA-1", &nettle_sha1},
        {"SHA", &nettle_sha1},
        {"MD5", &nettle_md5},
        {"SHA-224", &nettle_sha224},
        {"SHA-384", &nettle_sha384},
        {"SHA-512/224", &nettle_sha512_224},
        {"SHA-512/256", &nettle_sha512_256},
        {"SHA3-224", &nettle_sha3_224},
        {"SHA3-256", &nettle_sha3_256},
        {"SHA3-384", &nettle_sha3_384},
        {"SHA3-512", &nettle_sha3_512},
    };
    for (size_t i = 0; i < sizeof known / sizeof *known; i++) {
        if (bytes_equal_nocase(name, bytes_str(known[i].name))) {
            hashes_digest(known[i].hash, &b, 1, out);
            return known[i].hash->digest_size;
        }
    }
    return 0;
}
