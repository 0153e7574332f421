/* Eight floats at a time, for the inner loops of this folder. The compiler turns the operators on
 * these types into AVX2, SSE2 or NEON instructions, with the same results. */
#ifndef STORAGE_VECTORS_LANES_H
#define STORAGE_VECTORS_LANES_H

#include "cql/base/arena.h"

#include <stdint.h>

typedef float floats8 __attribute__((vector_size(32), aligned(1), may_alias));
typedef int32_t ints8 __attribute__((vector_size(32), aligned(1), may_alias));
typedef int16_t shorts8 __attribute__((vector_size(16), aligned(1), may_alias));

#define FLOATS8(p)     (*(floats8 *)(uintptr_t)(p))
#define FLOATS8_ABS(x) ((floats8)((ints8)(x) & INT32_MAX))
#define FLOATS8_TOTAL(x) \
    ((((x)[0] + (x)[4]) + ((x)[1] + (x)[5])) + (((x)[2] + (x)[6]) + ((x)[3] + (x)[7])))
#define FLOATS8_MAX(a, b) ((floats8)INTS8_CHOOSE((a) > (b), (ints8)(a), (ints8)(b)))
/* Takes a where the mask is set, and b elsewhere. */
#define INTS8_CHOOSE(mask, a, b) (((mask) & (a)) | (~(mask) & (b)))

/* Allocates so that no vector of these types spans two cache lines. */
static inline void *lanes_alloc(struct arena *a, size_t bytes)
{
    uint8_t *p = arena_alloc(a, bytes + sizeof(floats8));
    return p + -(uintptr_t)p % sizeof(floats8);
}

#ifdef __x86_64__
#define AVX2         __attribute__((target("avx2")))
#define CPU_HAS_AVX2 __builtin_cpu_supports("avx2")
#else
#define AVX2
#define CPU_HAS_AVX2 0
#endif

/* Defines a function that is compiled both with and without AVX2. Its body follows. */
#define WIDE(type, name, parameters, arguments)                               \
    static inline __attribute__((always_inline)) type name##_body parameters; \
    AVX2 static type name##_avx2 parameters                                   \
    {                                                                         \
        return name##_body arguments;                                         \
    }                                                                         \
    static type name parameters                                               \
    {                                                                         \
        return CPU_HAS_AVX2 ? name##_avx2 arguments : name##_body arguments;  \
    }                                                                         \
    static inline __attribute__((always_inline)) type name##_body parameters

#endif
