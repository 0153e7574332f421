/* Eight sums side by side, whatever the CPU has: so the result does not depend on it, but for
 * compilers that join a product and a sum. */
#include "cql/types/similarity.h"

#include "cql/types/number.h"

#include <math.h>

#define ELEMENT_MAX 1e17f /* as in Cassandra */
enum { LANES = 8 };
typedef float floats8 __attribute__((vector_size(4 * LANES), aligned(4)));
typedef uint32_t words8 __attribute__((vector_size(4 * LANES), aligned(4)));
typedef uint8_t bytes32 __attribute__((vector_size(4 * LANES), aligned(1)));

/* Reverses the bytes of each float. */
#define SWAPPED(b)                                                                              \
    __builtin_shufflevector(b, b, 3, 2, 1, 0, 7, 6, 5, 4, 11, 10, 9, 8, 15, 14, 13, 12, 19, 18, \
                            17, 16, 23, 22, 21, 20, 27, 26, 25, 24, 31, 30, 29, 28)

struct sums {
    float dot, squares, distance;
};

static inline float total(const float *s)
{
    return ((s[0] + s[4]) + (s[1] + s[5])) + ((s[2] + s[6]) + (s[3] + s[7]));
}

static inline float read_float(const uint8_t *p)
{
    uint32_t bits = load_be32(p);
    float f;
    memcpy(&f, &bits, sizeof f);
    return f;
}

/* shuffles: the CPU has an instruction that puts bytes in another order. */
static inline __attribute__((always_inline)) struct sums
compare(const float *a, const uint8_t *b, uint32_t n, bool is_distance, bool shuffles)
{
    floats8 dot = {0}, squares = {0};
    uint32_t i = 0;
    for (; i + LANES <= n; i += LANES) {
        floats8 x, y;
        words8 w;
        memcpy(&x, a + i, sizeof x);
        memcpy(&w, b + (size_t)4 * i, sizeof w);
        if (shuffles)
            w = (words8)SWAPPED((bytes32)w);
        else
            w = w << 24 | (w & 0xFF00) << 8 | (w >> 8 & 0xFF00) | w >> 24;
        y = (floats8)w;
        if (is_distance) {
            floats8 d = x - y;
            dot += d * d;
        } else {
            dot += x * y;
            squares += y * y;
        }
    }
    float d[LANES], s[LANES];
    memcpy(d, &dot, sizeof d);
    memcpy(s, &squares, sizeof s);
    for (; i < n; i++) {
        float y = read_float(b + (size_t)4 * i);
        d[0] += is_distance ? (a[i] - y) * (a[i] - y) : a[i] * y;
        s[0] += y * y;
    }
    return (struct sums){total(d), total(s), total(d)};
}

#ifdef __x86_64__
__attribute__((target("avx2"))) static struct sums compare_avx2(const float *a, const uint8_t *b,
                                                                uint32_t n, bool is_distance)
{
    return is_distance ? compare(a, b, n, true, true) : compare(a, b, n, false, true);
}
#endif

static struct sums sums_of(const float *a, const uint8_t *b, uint32_t n, bool is_distance)
{
#ifdef __x86_64__
    if (__builtin_cpu_supports("avx2"))
        return compare_avx2(a, b, n, is_distance);
#endif
    return is_distance ? compare(a, b, n, true, false) : compare(a, b, n, false, false);
}

#ifdef __x86_64__
/* Returns how many floats it has read. */
__attribute__((target("avx2"))) static size_t floats_avx2(struct bytes v, float *out)
{
    size_t i = 0;
    for (; i + LANES <= v.n / 4; i += LANES) {
        bytes32 b = *(const bytes32 *)(v.p + 4 * i);
        *(bytes32 *)(out + i) = SWAPPED(b);
    }
    return i;
}
#endif

void vector_floats(struct bytes v, float *out)
{
    size_t i = 0;
#ifdef __x86_64__
    if (__builtin_cpu_supports("avx2"))
        i = floats_avx2(v, out);
#endif
    for (; i < v.n / 4; i++)
        out[i] = read_float(v.p + 4 * i);
}

float floats_dot(const float *a, const float *b, uint32_t n)
{
    typedef float floats4 __attribute__((vector_size(2 * LANES), aligned(4)));
    floats4 low = {0}, high = {0};
    uint32_t i = 0;
    for (; i + LANES <= n; i += LANES) {
        low += *(const floats4 *)(a + i) * *(const floats4 *)(b + i);
        high += *(const floats4 *)(a + i + LANES / 2) * *(const floats4 *)(b + i + LANES / 2);
    }
    float s[LANES] = {low[0], low[1], low[2], low[3], high[0], high[1], high[2], high[3]};
    for (; i < n; i++)
        s[0] += a[i] * b[i];
    return total(s);
}

struct probe probe_of(enum similarity similarity, const float *floats, uint32_t dimension)
{
    return (struct probe){similarity, dimension, floats, floats_dot(floats, floats, dimension)};
}

float similarity_to(const struct probe *p, struct bytes v)
{
    struct sums s = sums_of(p->floats, v.p, p->dimension, p->similarity == SIMILARITY_EUCLIDEAN);
    double product = (double)p->squares * (double)s.squares;
    switch (p->similarity) {
    case SIMILARITY_EUCLIDEAN: return 1 / (1 + s.distance);
    case SIMILARITY_DOT_PRODUCT: return (1 + s.dot) / 2;
    case SIMILARITY_COSINE: break;
    }
    return product == 0 ? 0 : (1 + (float)((double)s.dot / sqrt(product))) / 2;
}

#ifdef __x86_64__
/* Returns how many bytes it has read. */
__attribute__((target("avx2"))) static size_t largest_avx2(struct bytes v, uint32_t *largest)
{
    words8 most = {0};
    size_t i = 0;
    for (; i + sizeof most <= v.n; i += sizeof most) {
        bytes32 b = *(const bytes32 *)(v.p + i);
        words8 bits = (words8)SWAPPED(b) & INT32_MAX, is_more = (words8)(bits > most);
        most = (bits & is_more) | (most & ~is_more);
    }
    for (int k = 0; k < LANES; k++)
        *largest = most[k] > *largest ? most[k] : *largest;
    return i;
}
#endif

/* Without their signs, the bits of floats are in the order of their sizes, with NaN last. */
static float largest_magnitude(struct bytes v)
{
    uint32_t largest = 0;
    size_t i = 0;
    float f;
#ifdef __x86_64__
    if (__builtin_cpu_supports("avx2"))
        i = largest_avx2(v, &largest);
#endif
    for (; i + 4 <= v.n; i += 4) {
        uint32_t bits = load_be32(v.p + i) & INT32_MAX;
        largest = bits > largest ? bits : largest;
    }
    memcpy(&f, &largest, sizeof f);
    return f;
}

bool vector_is_zero(struct bytes v)
{
    return largest_magnitude(v) == 0;
}

bool vector_is_rankable(struct bytes v, enum similarity similarity)
{
    float largest = largest_magnitude(v);
    return largest <= ELEMENT_MAX && (largest * largest > 0 || similarity != SIMILARITY_COSINE);
}

err_t vector_check_rankable(struct bytes v, enum similarity similarity, struct fail *fail)
{
    if (v.n == 0 || vector_is_rankable(v, similarity))
        return OK;
    for (size_t i = 0; i < v.n / 4; i++) {
        float f = read_float(v.p + 4 * i);
        if (fabsf(f) <= ELEMENT_MAX)
            continue;
        struct buf text = buf_in(fail->arena);
        java_print_float(f, &text);
        return fail_set(fail, ERR_INVALID, "%s value at vector[%zu]=%.*s",
                        isfinite(f) ? "Out-of-bounds" : "non-finite", i, BYTES_FMT(text));
    }
    return fail_set(fail, ERR_INVALID,
                    "Zero vectors cannot be indexed or queried with cosine similarity");
}
