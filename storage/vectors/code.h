/* Codes of one bit for each dimension, after RaBitQ (Gao and Long, SIGMOD 2024). A code describes a
 * point (space.h) by the signs of its *residual*, which is its difference from a centroid. For any
 * query, it gives an estimate of the squared distance, and the standard deviation of that estimate.
 *
 * Codes are scanned in blocks of 32, with a table lookup for every four bits (FastScan). The AVX2,
 * NEON and scalar scans give the same results. Any thread may call these functions. */
#ifndef STORAGE_VECTORS_CODE_H
#define STORAGE_VECTORS_CODE_H

#include "cql/base/arena.h"

enum { CODE_LANES = 32 };

/* With s as the sum of the query's numbers, each with the sign of its bit, and d as the query's
 * distance from the centroid: the estimate is d² + add − 2 × scale × s, and its standard deviation
 * is error × d. */
struct code_factors {
    float add, scale, error;
};
/* Writes width / 8 bytes of bits. */
struct code_factors code_make(const float *point, const float *centroid, uint32_t width,
                              uint8_t *bits);

/* A block has byte i of all its codes in row i, and then these factors. */
struct code_block_factors {
    float add[CODE_LANES], scale[CODE_LANES], error[CODE_LANES];
};
static inline size_t code_block_bytes(uint32_t width)
{
    return (size_t)width / 8 * CODE_LANES + sizeof(struct code_block_factors);
}
void code_block_put(uint8_t *block, uint32_t width, uint32_t lane, const uint8_t *bits,
                    struct code_factors f);
/* Copies the codes from a lane on into another block, whose lanes from `to_lane` on it overwrites.
 * `to` needs room for two blocks, and code_block_close() makes a block of it. */
void code_block_copy(uint8_t *to, uint32_t to_lane, const uint8_t *block, uint32_t lane,
                     uint32_t width);
/* Does the same for one code. */
void code_block_copy_one(uint8_t *to, uint32_t to_lane, const uint8_t *bits, struct code_factors f,
                         uint32_t width);
void code_block_close(const uint8_t *from, uint32_t width, uint8_t *block);

/* A query's point, prepared for scans. */
struct code_table {
    uint32_t width;
    uint8_t *values;
    /* 2 × s is step × the sum of the values + offset, with this standard deviation. */
    float step, offset, deviation;
};
struct code_table code_table_of(const float *point, uint32_t width, struct arena *a);

/* What a scan of the codes of one centroid needs. */
struct code_scan {
    const struct code_table *table;
    float base, offset, reach;
};
/* distance: the squared distance of the query from the centroid. The scan gives lower bounds, which
 * are so many standard deviations below the estimates. */
struct code_scan code_scan_of(const struct code_table *t, float distance, float sigmas);
/* Computes the bounds of a block, and returns a bit for each that is not above the limit. */
uint32_t code_scan_block(const struct code_scan *s, const uint8_t *block, float limit,
                         float bounds[CODE_LANES]);
/* Returns the bound of one code. It is the scalar form of code_scan_block(). */
float code_scan_one(const struct code_scan *s, const uint8_t *bits, struct code_factors f);
/* Returns by how much the estimate of a code exceeds its bound. */
float code_margin(const struct code_scan *s, struct code_factors f);
struct code_factors code_block_factors(const uint8_t *block, uint32_t width, uint32_t lane);

#endif
