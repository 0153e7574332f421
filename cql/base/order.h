/* Comparison functions for qsort() and bsearch() over arrays of plain values: ascending. */
#ifndef CQL_BASE_ORDER_H
#define CQL_BASE_ORDER_H

#include "cql/base/bytes.h"

/* Returns -1, 0 or 1. Use it for unsigned numbers whose highest bit can be set: GCC 12 for arm64
 * can compile `(a > b) - (a < b)` into a signed comparison where it inlines that into a test. */
static inline int order_unsigned(uint64_t a, uint64_t b)
{
    return a < b ? -1 : a > b;
}

static inline uint64_t min_u64(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}
static inline uint64_t max_u64(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}
static inline int64_t min_i64(int64_t a, int64_t b)
{
    return a < b ? a : b;
}
static inline int64_t max_i64(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

static inline int order_bytes(const void *a, const void *b)
{
    return bytes_compare(*(const struct bytes *)a, *(const struct bytes *)b);
}

/* Searches an ascending array of structs that each begin with a struct bytes. Returns the index of
 * the first one that is not below the key, or count. */
static inline size_t order_lower_bound(const void *items, size_t count, size_t item_bytes,
                                       struct bytes key)
{
    size_t low = 0, high = count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (order_bytes((const char *)items + middle * item_bytes, &key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

#define ORDER_OF(name, type)                             \
    static inline int name(const void *a, const void *b) \
    {                                                    \
        type x = *(const type *)a, y = *(const type *)b; \
        return x < y ? -1 : x > y;                       \
    }
ORDER_OF(order_u16, uint16_t)
ORDER_OF(order_u32, uint32_t)
ORDER_OF(order_u64, uint64_t)
ORDER_OF(order_i64, int64_t)
ORDER_OF(order_float, float) /* without NaN */
#undef ORDER_OF

#endif
