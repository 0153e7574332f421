/* How the codes of a stretch (vectors.h) are compared with a vector: sums of products of small
 * numbers, by the instructions that the CPU has. */
#ifndef STORAGE_INDEX_VECTOR_CODE_H
#define STORAGE_INDEX_VECTOR_CODE_H

#include "cql/base/bytes.h"

enum {
    /* From so many dimensions on two share a byte. */
    CODE_PACKED_MIN = 64,
    CODE_BLOCK = 32
};

static inline bool code_is_packed(uint32_t dimension)
{
    return dimension >= CODE_PACKED_MIN;
}
/* The greatest number that a dimension has. */
static inline int code_max(uint32_t dimension)
{
    return code_is_packed(dimension) ? 15 : 127;
}
/* Returns how many numbers a code has, and so how many weights it is multiplied with: a multiple of
 * CODE_BLOCK. Those behind the dimension must be 0. */
uint32_t code_weights(uint32_t dimension);
/* Returns the bytes of a code. */
uint32_t code_bytes(uint32_t dimension);
/* Makes numbers of floats: what lies `inverse` times as far above low, rounded, from 0 to
 * code_max(). Returns the sum of the squares of how far outside that the floats are. Where inverse
 * is 0 the number is 0, and all but low lies outside. n: a multiple of CODE_BLOCK, as all arrays
 * have. */
float code_numbers(const float *x, const float *low, const float *inverse, uint32_t n,
                   uint32_t dimension, uint8_t *numbers);
/* Puts code_weights() numbers, one a byte, into a code. */
void code_put(const uint8_t *numbers, uint32_t dimension, uint8_t *code);
/* Multiplies each code's numbers with the weights, and adds them up. weights: from -127 to 127. */
void code_products(const uint8_t *codes, uint32_t count, uint32_t dimension, const int8_t *weights,
                   int32_t *out);

#endif
