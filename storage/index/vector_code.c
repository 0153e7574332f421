/* A packed code holds 64 dimensions in each 32 bytes: number i in the low half of byte i, number 32
 * + i in the high half. */
#include "storage/index/vector_code.h"

#ifdef __x86_64__
#include <immintrin.h>
#endif

uint32_t code_weights(uint32_t dimension)
{
    uint32_t block = code_is_packed(dimension) ? 2 * CODE_BLOCK : CODE_BLOCK;
    return (dimension + block - 1) / block * block;
}

uint32_t code_bytes(uint32_t dimension)
{
    return code_is_packed(dimension) ? code_weights(dimension) / 2 : code_weights(dimension);
}

void code_put(const uint8_t *numbers, uint32_t dimension, uint8_t *code)
{
    uint32_t bytes = code_bytes(dimension);
    if (!code_is_packed(dimension)) {
        memcpy(code, numbers, bytes);
        return;
    }
    for (uint32_t i = 0; i < bytes; i += CODE_BLOCK) {
        const uint8_t *low = numbers + (size_t)2 * i, *high = low + CODE_BLOCK;
        for (uint32_t k = 0; k < CODE_BLOCK; k++)
            code[i + k] = (uint8_t)(low[k] | high[k] << 4);
    }
}

typedef float floats8 __attribute__((vector_size(32), aligned(4)));
typedef int32_t words8 __attribute__((vector_size(32), aligned(4)));

/* Where the mask is set a, else b. */
#define CHOOSE(mask, a, b) ((floats8)(((mask) & (words8)(a)) | (~(mask) & (words8)(b))))

static inline __attribute__((always_inline)) float make_numbers(const float *x, const float *low,
                                                                const float *inverse, uint32_t n,
                                                                float max, uint8_t *numbers)
{
    const floats8 zero = {0}, most = zero + max;
    floats8 outside = zero;
    for (uint32_t i = 0; i < n; i += 8) {
        floats8 a, b, c;
        memcpy(&a, x + i, sizeof a);
        memcpy(&b, low + i, sizeof b);
        memcpy(&c, inverse + i, sizeof c);
        floats8 above = a - b, at = above * c, number = CHOOSE(at < zero, zero, at);
        number = CHOOSE(number > most, most, number);
        floats8 far = above - CHOOSE(c > zero, number / c, zero);
        far = CHOOSE(number == at, CHOOSE(c > zero, zero, far), far);
        outside += far * far;
        words8 w = __builtin_convertvector(number + 0.5f, words8);
        for (int k = 0; k < 8; k++)
            numbers[i + (uint32_t)k] = (uint8_t)w[k];
    }
    float sum = 0;
    for (int k = 0; k < 8; k++)
        sum += outside[k];
    return sum;
}

#ifdef __x86_64__
__attribute__((target("avx2"))) static float numbers_avx2(const float *x, const float *low,
                                                          const float *inverse, uint32_t n,
                                                          float max, uint8_t *numbers)
{
    return make_numbers(x, low, inverse, n, max, numbers);
}
#endif

float code_numbers(const float *x, const float *low, const float *inverse, uint32_t n,
                   uint32_t dimension, uint8_t *numbers)
{
    float max = (float)code_max(dimension);
#ifdef __x86_64__
    if (__builtin_cpu_supports("avx2"))
        return numbers_avx2(x, low, inverse, n, max, numbers);
#endif
    return make_numbers(x, low, inverse, n, max, numbers);
}

static int32_t product(const uint8_t *code, uint32_t bytes, bool is_packed, const int8_t *w)
{
    int32_t sum = 0;
    for (uint32_t i = 0; i < bytes; i += CODE_BLOCK) {
        const uint8_t *c = code + i;
        if (!is_packed) {
            for (uint32_t k = 0; k < CODE_BLOCK; k++)
                sum += c[k] * w[i + k];
            continue;
        }
        const int8_t *low = w + (size_t)2 * i, *high = low + CODE_BLOCK;
        for (uint32_t k = 0; k < CODE_BLOCK; k++)
            sum += (c[k] & 15) * low[k] + (c[k] >> 4) * high[k];
    }
    return sum;
}

#ifdef __x86_64__
__attribute__((target("avx2"))) static int32_t sum_avx2(__m256i x)
{
    __m128i s = _mm_add_epi32(_mm256_castsi256_si128(x), _mm256_extracti128_si256(x, 1));
    s = _mm_add_epi32(s, _mm_shuffle_epi32(s, 0x4E));
    return _mm_cvtsi128_si32(_mm_add_epi32(s, _mm_shuffle_epi32(s, 0xB1)));
}

/* Products of two neighbours are added in 16 bits: 2 * 127 * 127 is less than 2^15, and so is twice
 * 2 * 15 * 127. */
__attribute__((target("avx2"))) static int32_t product_avx2(const uint8_t *code, uint32_t bytes,
                                                            bool is_packed, const int8_t *w)
{
    const __m256i ones = _mm256_set1_epi16(1), half = _mm256_set1_epi8(15);
    __m256i sum = _mm256_setzero_si256();
    for (uint32_t i = 0; i < bytes; i += CODE_BLOCK) {
        __m256i c = _mm256_loadu_si256((const void *)(code + i)), pairs;
        if (is_packed) {
            const int8_t *at = w + (size_t)2 * i;
            __m256i low = _mm256_and_si256(c, half),
                    high = _mm256_and_si256(_mm256_srli_epi16(c, 4), half);
            pairs = _mm256_add_epi16(
                _mm256_maddubs_epi16(low, _mm256_loadu_si256((const void *)at)),
                _mm256_maddubs_epi16(high, _mm256_loadu_si256((const void *)(at + CODE_BLOCK))));
        } else {
            pairs = _mm256_maddubs_epi16(c, _mm256_loadu_si256((const void *)(w + i)));
        }
        sum = _mm256_add_epi32(sum, _mm256_madd_epi16(pairs, ones));
    }
    return sum_avx2(sum);
}

__attribute__((target("avx2"))) static void products_avx2(const uint8_t *codes, uint32_t count,
                                                          uint32_t bytes, bool is_packed,
                                                          const int8_t *w, int32_t *out)
{
    for (uint32_t i = 0; i < count; i++)
        out[i] = product_avx2(codes + (size_t)i * bytes, bytes, is_packed, w);
}
#endif

void code_products(const uint8_t *codes, uint32_t count, uint32_t dimension, const int8_t *weights,
                   int32_t *out)
{
    uint32_t bytes = code_bytes(dimension);
    bool is_packed = code_is_packed(dimension);
#ifdef __x86_64__
    if (__builtin_cpu_supports("avx2")) {
        products_avx2(codes, count, bytes, is_packed, weights, out);
        return;
    }
#endif
    for (uint32_t i = 0; i < count; i++)
        out[i] = product(codes + (size_t)i * bytes, bytes, is_packed, weights);
}
