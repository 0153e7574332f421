/* See sha256.h. Sources: FIPS 180-4, RFC 2104. */
#include "cql/base/sha256.h"

enum { BLOCK_BYTES = 64 };

/* A digest that is being made. */
struct hash {
    uint32_t state[8];
    uint8_t rest[BLOCK_BYTES]; /* what does not fill a block yet */
    size_t rest_bytes;
    uint64_t bytes;
};

static const uint32_t roots[64] = {
    0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5,
    0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3, 0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174,
    0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc, 0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da,
    0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7, 0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967,
    0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13, 0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85,
    0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3, 0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070,
    0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3,
    0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208, 0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2,
};

static uint32_t turned(uint32_t x, unsigned bits)
{
    return x >> bits | x << (32 - bits);
}

static void take_block(uint32_t state[8], const uint8_t *p)
{
    uint32_t w[64], s[8];
    for (size_t i = 0; i < 16; i++)
        w[i] = load_be32(p + 4 * i);
    for (size_t i = 16; i < 64; i++) {
        uint32_t a = w[i - 15], b = w[i - 2];
        w[i] = w[i - 16] + w[i - 7] + (turned(a, 7) ^ turned(a, 18) ^ a >> 3) +
               (turned(b, 17) ^ turned(b, 19) ^ b >> 10);
    }
    memcpy(s, state, sizeof s);
    for (size_t i = 0; i < 64; i++) {
        uint32_t a = s[0], e = s[4];
        uint32_t first = s[7] + (turned(e, 6) ^ turned(e, 11) ^ turned(e, 25)) +
                         ((e & s[5]) ^ (~e & s[6])) + roots[i] + w[i];
        uint32_t second = (turned(a, 2) ^ turned(a, 13) ^ turned(a, 22)) +
                          ((a & s[1]) ^ (a & s[2]) ^ (s[1] & s[2]));
        memmove(s + 1, s, 7 * sizeof *s);
        s[4] += first;
        s[0] = first + second;
    }
    for (size_t i = 0; i < 8; i++)
        state[i] += s[i];
}

static void begin(struct hash *h)
{
    *h = (struct hash){.state = {0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a, 0x510e527f,
                                 0x9b05688c, 0x1f83d9ab, 0x5be0cd19}};
}

static void take_bytes(struct hash *h, struct bytes b)
{
    h->bytes += b.n;
    while (b.n) {
        size_t n = BLOCK_BYTES - h->rest_bytes < b.n ? BLOCK_BYTES - h->rest_bytes : b.n;
        memcpy(h->rest + h->rest_bytes, b.p, n);
        h->rest_bytes += n;
        b = bytes_skip(b, n);
        if (h->rest_bytes < BLOCK_BYTES)
            return;
        take_block(h->state, h->rest);
        h->rest_bytes = 0;
    }
}

static void end(struct hash *h, uint8_t out[SHA256_BYTES])
{
    static const uint8_t filling[BLOCK_BYTES] = {0x80};
    uint8_t bits[8];
    store_be64(bits, h->bytes * 8);
    size_t used = h->rest_bytes, n = used < BLOCK_BYTES - 8 ? BLOCK_BYTES : 2 * BLOCK_BYTES;
    take_bytes(h, bytes_of(filling, n - 8 - used));
    take_bytes(h, bytes_of(bits, sizeof bits));
    for (size_t i = 0; i < 8; i++)
        store_be32(out + 4 * i, h->state[i]);
}

void sha256(struct bytes b, uint8_t out[SHA256_BYTES])
{
    struct hash h;
    begin(&h);
    take_bytes(&h, b);
    end(&h, out);
}

void hmac_sha256(struct bytes key, struct bytes message, uint8_t out[SHA256_BYTES])
{
    uint8_t padded[BLOCK_BYTES] = {0};
    struct hash h;
    if (key.n > sizeof padded)
        sha256(key, padded);
    else if (key.n)
        memcpy(padded, key.p, key.n);
    for (size_t i = 0; i < sizeof padded; i++)
        padded[i] ^= 0x36;
    begin(&h);
    take_bytes(&h, bytes_of(padded, sizeof padded));
    take_bytes(&h, message);
    end(&h, out);
    for (size_t i = 0; i < sizeof padded; i++)
        padded[i] ^= 0x36 ^ 0x5c;
    begin(&h);
    take_bytes(&h, bytes_of(padded, sizeof padded));
    take_bytes(&h, bytes_of(out, SHA256_BYTES));
    end(&h, out);
}
