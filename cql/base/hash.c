/* CRC32C by the CPU's instruction where there is one, else by table; a fast 64-bit hash for
 * maps. */
#include "cql/base/hash.h"

#ifdef __x86_64__
#include <immintrin.h>
#endif
#ifdef __aarch64__
#include <arm_acle.h>
#include <sys/auxv.h>
#endif

static uint32_t crc32c_table(uint32_t crc, const uint8_t *p, size_t n)
{
    /* A nibble at a time: 16 entries are computed here rather than kept as mutable state. */
    static const uint32_t table[16] = {0x00000000, 0x105ec76f, 0x20bd8ede, 0x30e349b1,
                                       0x417b1dbc, 0x5125dad3, 0x61c69362, 0x7198540d,
                                       0x82f63b78, 0x92a8fc17, 0xa24bb5a6, 0xb21572c9,
                                       0xc38d26c4, 0xd3d3e1ab, 0xe330a81a, 0xf36e6f75};
    for (size_t i = 0; i < n; i++) {
        crc ^= p[i];
        crc = (crc >> 4) ^ table[crc & 15];
        crc = (crc >> 4) ^ table[crc & 15];
    }
    return crc;
}

#ifdef __x86_64__
enum { LANE_BYTES = 256 };

/* The instruction takes three cycles, but the next may begin after one if it does not wait for the
 * result: so three lanes side by side, of which the first two are then moved to the end of the last
 * (Gopal and others, "Fast CRC Computation for iSCSI Polynomial Using CRC32 Instruction"). */
__attribute__((target("sse4.2,pclmul"))) static uint32_t
crc32c_lanes(uint32_t crc, const uint8_t *p, size_t blocks)
{
    /* x^(8 * distance - 33) mod the polynomial, for two lanes and for one. */
    const __m128i by = _mm_set_epi64x(0xb9e02b86, 0xdd7e3b0c);
    for (; blocks > 0; blocks--, p += 3 * LANE_BYTES) {
        uint64_t a = crc, b = 0, c = 0;
        for (size_t i = 0; i < LANE_BYTES; i += 8) {
            a = __builtin_ia32_crc32di(a, load_le64(p + i));
            b = __builtin_ia32_crc32di(b, load_le64(p + LANE_BYTES + i));
            c = __builtin_ia32_crc32di(c, load_le64(p + 2 * LANE_BYTES + i));
        }
        __m128i moved =
            _mm_xor_si128(_mm_clmulepi64_si128(_mm_cvtsi64_si128((long long)a), by, 0x00),
                          _mm_clmulepi64_si128(_mm_cvtsi64_si128((long long)b), by, 0x10));
        crc = (uint32_t)(c ^ __builtin_ia32_crc32di(0, (uint64_t)_mm_cvtsi128_si64(moved)));
    }
    return crc;
}

__attribute__((target("sse4.2"))) static uint32_t crc32c_sse42(uint32_t crc, const uint8_t *p,
                                                               size_t n)
{
    uint64_t c = crc;
    for (; n >= 32; p += 32, n -= 32) {
        c = __builtin_ia32_crc32di(c, load_le64(p));
        c = __builtin_ia32_crc32di(c, load_le64(p + 8));
        c = __builtin_ia32_crc32di(c, load_le64(p + 16));
        c = __builtin_ia32_crc32di(c, load_le64(p + 24));
    }
    for (; n >= 8; p += 8, n -= 8)
        c = __builtin_ia32_crc32di(c, load_le64(p));
    uint32_t tail = (uint32_t)c;
    if (n & 4) {
        tail = __builtin_ia32_crc32si(tail, load_le32(p));
        p += 4;
    }
    if (n & 2) {
        tail = __builtin_ia32_crc32hi(tail, (uint16_t)(p[0] | p[1] << 8));
        p += 2;
    }
    if (n & 1)
        tail = __builtin_ia32_crc32qi(tail, *p);
    return tail;
}
#endif

#ifdef __aarch64__
__attribute__((target("+crc"))) static uint32_t crc32c_arm(uint32_t crc, const uint8_t *p, size_t n)
{
    for (; n >= 8; p += 8, n -= 8)
        crc = __crc32cd(crc, load_le64(p));
    for (; n > 0; p++, n--)
        crc = __crc32cb(crc, *p);
    return crc;
}
#endif

uint32_t crc32c(uint32_t crc, const void *bytes, size_t n)
{
    const uint8_t *p = bytes;
    crc = ~crc;
#ifdef __x86_64__
    size_t blocks = n / (3 * LANE_BYTES);
    if (blocks > 0 && __builtin_cpu_supports("pclmul") && __builtin_cpu_supports("sse4.2")) {
        crc = crc32c_lanes(crc, p, blocks);
        p += blocks * 3 * LANE_BYTES;
        n -= blocks * 3 * LANE_BYTES;
    }
    if (__builtin_cpu_supports("sse4.2"))
        return ~crc32c_sse42(crc, p, n);
#endif
#ifdef __aarch64__
    if (getauxval(AT_HWCAP) & HWCAP_CRC32) /* optional before ARMv8.1 */
        return ~crc32c_arm(crc, p, n);
#endif
    return ~crc32c_table(crc, p, n);
}

/* --- Extents --------------------------------------------------------------------------------- */

/* Polynomials over two elements, as the checksum has them: the top bit is the factor of x^0. */
#define POLYNOMIAL 0x82f63b78u
#define X_0        0x80000000u
#define X_8        0x00800000u

#ifdef __x86_64__
/* After the shift, the upper half of the product has the terms below x^32. The checksum instruction
 * reduces the others. */
__attribute__((target("sse4.2,pclmul"))) static uint32_t multiply_pclmul(uint32_t a, uint32_t b)
{
    __m128i wide = _mm_clmulepi64_si128(_mm_cvtsi64_si128(a), _mm_cvtsi64_si128(b), 0);
    uint64_t product = (uint64_t)_mm_cvtsi128_si64(wide) << 1;
    return (uint32_t)(product >> 32) ^ __builtin_ia32_crc32si(0, (uint32_t)product);
}
#endif

/* a * b modulo the polynomial. */
static uint32_t multiply(uint32_t a, uint32_t b)
{
#ifdef __x86_64__
    if (__builtin_cpu_supports("pclmul") && __builtin_cpu_supports("sse4.2"))
        return multiply_pclmul(a, b);
#endif
    uint32_t product = 0;
    for (; a; a <<= 1) {
        product ^= b & (0 - (a >> 31));
        b = (b >> 1) ^ (POLYNOMIAL & (0 - (b & 1)));
    }
    return product;
}

struct extent extent_of(struct bytes b)
{
    struct extent e = {.n = b.n, .crc = crc32c(0, b.p, b.n), .shift = X_0};
    uint32_t square = X_8;
    for (size_t n = b.n; n; n >>= 1, square = multiply(square, square))
        if (n & 1)
            e.shift = multiply(e.shift, square);
    return e;
}

void extent_add(struct extent *e, const struct extent *next)
{
    if (next->n == 0)
        return;
    if (e->n == 0) {
        *e = *next;
        return;
    }
    e->n += next->n;
    e->crc = multiply(next->shift, e->crc) ^ next->crc;
    e->shift = multiply(next->shift, e->shift);
}

static uint64_t mix(uint64_t a, uint64_t b)
{
    unsigned __int128 r = (unsigned __int128)a * b;
    return (uint64_t)r ^ (uint64_t)(r >> 64);
}

uint64_t hash_bytes(struct bytes b, uint64_t seed)
{
    const uint64_t k0 = 0xa0761d6478bd642f, k1 = 0xe7037ed1a0b428db;
    uint64_t h = seed ^ k0 ^ (b.n * k1);
    const uint8_t *p = b.p;
    size_t n = b.n;
    for (; n >= 8; p += 8, n -= 8)
        h = mix(h ^ load_le64(p), k1);
    uint64_t tail = 0;
    for (size_t i = 0; i < n; i++)
        tail |= (uint64_t)p[i] << (8 * i);
    return mix(h ^ tail, k0 ^ b.n);
}
