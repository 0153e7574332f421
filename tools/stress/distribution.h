/* Which key an operation takes. A key is a function of (distribution, seed, index of the operation)
 * and of nothing else, so a run with the same seed touches the same keys however many threads share
 * its operations. */
#ifndef TOOLS_STRESS_DISTRIBUTION_H
#define TOOLS_STRESS_DISTRIBUTION_H

#include "cql/base/err.h"

enum distribution_kind {
    DISTRIBUTION_UNIFORM,
    /* The item of rank r has weight 1 / r^theta; ranks are spread over the range */
    DISTRIBUTION_ZIPFIAN,
    DISTRIBUTION_SEQUENTIAL, /* operation i takes item i, and again from the start */
    /* Around the middle of the range, which is three deviations to either side */
    DISTRIBUTION_GAUSSIAN,
    /* Items as with SEQUENTIAL. Each round over them takes the next row, as time series do. */
    DISTRIBUTION_SERIES,
};

struct distribution {
    enum distribution_kind kind;
    double theta;   /* ZIPFIAN: > 0 */
    uint64_t items; /* >= 1: distribution_pick() gives 0 … items - 1 */
    uint64_t seed;
    uint64_t first_row; /* SERIES */
    /* ZIPFIAN, of distribution_init(). */
    double h_first, h_last, s;
    uint64_t factor;
};

/* "uniform", "zipfian", "zipfian:1.2", "sequential", "gaussian", "series", "series:100". Sets kind,
 * theta and first_row. */
err_t distribution_parse(struct bytes text, struct distribution *out, struct fail *fail) MUST_USE;
const char *distribution_name(const struct distribution *d);
/* kind and theta are set. */
void distribution_init(struct distribution *d, uint64_t items, uint64_t seed);
uint64_t distribution_pick(const struct distribution *d, uint64_t index);
/* ZIPFIAN: the item of that rank (from 1). */
uint64_t distribution_item_of_rank(const struct distribution *d, uint64_t rank);

/* A mix of all bits (the finaliser of splitmix64, Steele, Lea and Flood 2014): neighbours become
 * unrelated numbers. */
static inline uint64_t mix64(uint64_t x)
{
    x += 0x9e3779b97f4a7c15u;
    x = (x ^ (x >> 30)) * 0xbf58476d1ce4e5b9u;
    x = (x ^ (x >> 27)) * 0x94d049bb133111ebu;
    return x ^ (x >> 31);
}
/* The high half of the product: 0 … n - 1, uniform for uniform x. */
static inline uint64_t scale64(uint64_t x, uint64_t n)
{
    return (uint64_t)(((unsigned __int128)x * n) >> 64);
}

#endif
