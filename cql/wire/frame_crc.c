/* The two checksums of v5 frames: see frame.h. They are most of what a frame costs, on both sides,
 * so CRC32 folds 64 bytes at a time with carry-less multiplication where the CPU has it (Gopal and
 * others, "Fast CRC Computation for Generic Polynomials Using PCLMULQDQ", Intel 2009), ten times as
 * fast as by table. */
#include "cql/wire/frame.h"

#ifdef __x86_64__
#include <immintrin.h>
#endif

/* t: CRC32 (zlib's polynomial, reflected 0xEDB88320), slicing by 8; the spec seeds it with the
 * bytes FA 2D 55 CA. t24: CRC24 as the spec defines it, polynomial 0x1974F0B, by whole bytes. */
static struct crc_tables {
    uint32_t t[8][256], t24[256];
} tables;

/* It runs before main(), so threads only ever read the tables. */
__attribute__((constructor)) static void fill_tables(void)
{
    for (uint32_t i = 0; i < 256; i++) {
        uint32_t c = i;
        for (int k = 0; k < 8; k++)
            c = c & 1 ? (c >> 1) ^ 0xEDB88320u : c >> 1;
        tables.t[0][i] = c;
    }
    for (int s = 1; s < 8; s++)
        for (uint32_t i = 0; i < 256; i++)
            tables.t[s][i] = (tables.t[s - 1][i] >> 8) ^ tables.t[0][tables.t[s - 1][i] & 0xff];
    for (uint32_t i = 0; i < 256; i++) {
        uint32_t c = i << 16;
        for (int k = 0; k < 8; k++)
            c = c & 0x800000 ? (c << 1) ^ 0x1974F0B : c << 1;
        tables.t24[i] = c;
    }
}

/* Over n bytes from the least significant one; the spec's initial value is 0x875060. */
uint32_t frame_crc24(uint64_t header, int n)
{
    const struct crc_tables *k = &tables;
    uint32_t crc = 0x875060;
    for (; n > 0; n--, header >>= 8)
        crc = (crc << 8 & 0xffffff) ^ k->t24[crc >> 16 ^ (header & 0xff)];
    return crc;
}

static uint32_t crc32_table(uint32_t c, const uint8_t *p, size_t n)
{
    const struct crc_tables *k = &tables;
    for (; n >= 8; p += 8, n -= 8) {
        uint32_t lo = load_le32(p) ^ c, hi = load_le32(p + 4);
        c = k->t[7][lo & 0xff] ^ k->t[6][(lo >> 8) & 0xff] ^ k->t[5][(lo >> 16) & 0xff] ^
            k->t[4][lo >> 24] ^ k->t[3][hi & 0xff] ^ k->t[2][(hi >> 8) & 0xff] ^
            k->t[1][(hi >> 16) & 0xff] ^ k->t[0][hi >> 24];
    }
    for (; n; p++, n--)
        c = (c >> 8) ^ k->t[0][(c ^ *p) & 0xff];
    return c;
}

#ifdef __x86_64__
enum { FOLD_BYTES_MIN = 16 };

/* x moved past the bytes that k stands for, with what follows there added: k's halves are x^(8 ×
 * distance ± 32) mod the polynomial. */
__attribute__((target("pclmul,sse4.1"))) static inline __m128i fold(__m128i x, __m128i k,
                                                                    __m128i next)
{
    return _mm_xor_si128(
        _mm_xor_si128(_mm_clmulepi64_si128(x, k, 0x00), _mm_clmulepi64_si128(x, k, 0x11)), next);
}

static inline __m128i load(const uint8_t *p)
{
    return _mm_loadu_si128((const __m128i *)(const void *)p);
}

/* The remainder of 16 bytes: folded to 12, to 8, and divided by multiplying with the reciprocal of
 * the polynomial (Barrett). */
__attribute__((target("pclmul,sse4.1"))) static inline uint32_t reduce(__m128i x, __m128i by_16)
{
    const __m128i by_8 = _mm_cvtsi64_si128(0x0163cd6124), low = _mm_setr_epi32(-1, 0, -1, 0),
                  divisor = _mm_set_epi64x(0x01f7011641, 0x01db710641);
    x = _mm_xor_si128(_mm_clmulepi64_si128(x, by_16, 0x10), _mm_srli_si128(x, 8));
    x = _mm_xor_si128(_mm_clmulepi64_si128(_mm_and_si128(x, low), by_8, 0x00),
                      _mm_srli_si128(x, 4));
    __m128i quotient = _mm_clmulepi64_si128(_mm_and_si128(x, low), divisor, 0x10);
    quotient = _mm_clmulepi64_si128(_mm_and_si128(quotient, low), divisor, 0x00);
    return (uint32_t)_mm_extract_epi32(_mm_xor_si128(x, quotient), 1);
}

/* n >= FOLD_BYTES_MIN. All whole 16 bytes are folded into 16 that have the same remainder; the
 * table does the rest. */
__attribute__((target("pclmul,sse4.1"))) static uint32_t crc32_fold(uint32_t c, const uint8_t *p,
                                                                    size_t n)
{
    const __m128i by_64 = _mm_set_epi64x(0x01c6e41596, 0x0154442bd4),
                  by_16 = _mm_set_epi64x(0x00ccaa009e, 0x01751997d0);
    __m128i x = _mm_xor_si128(load(p), _mm_cvtsi32_si128((int)c));
    if (n < 64) {
        p += 16;
        n -= 16;
    } else {
        __m128i x1 = load(p + 16), x2 = load(p + 32), x3 = load(p + 48);
        for (p += 64, n -= 64; n >= 64; p += 64, n -= 64) {
            x = fold(x, by_64, load(p));
            x1 = fold(x1, by_64, load(p + 16));
            x2 = fold(x2, by_64, load(p + 32));
            x3 = fold(x3, by_64, load(p + 48));
        }
        x = fold(x, by_16, x1);
        x = fold(x, by_16, x2);
        x = fold(x, by_16, x3);
    }
    for (; n >= 16; p += 16, n -= 16)
        x = fold(x, by_16, load(p));
    return crc32_table(reduce(x, by_16), p, n);
}
#endif

uint32_t frame_crc32(struct bytes payload)
{
    const uint32_t seeded = 0xbb88812c; /* ~0 after the bytes FA 2D 55 CA */
#ifdef __x86_64__
    if (payload.n >= FOLD_BYTES_MIN && __builtin_cpu_supports("pclmul") &&
        __builtin_cpu_supports("sse4.1"))
        return ~crc32_fold(seeded, payload.p, payload.n);
#endif
    return ~crc32_table(seeded, payload.p, payload.n);
}
