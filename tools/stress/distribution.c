/* Keys of operations: see distribution.h.
 *
 * Zipfian ranks come by rejection-inversion (Hörmann and Derflinger 1996, "Rejection-inversion to
 * generate variates from monotone discrete distributions"): exact for any number of items and any
 * theta, with no table and no sum over all items to make first. */
#include "tools/stress/distribution.h"

#include <math.h>
#include <stdlib.h>

static const char *const names[] = {"uniform", "zipfian", "sequential", "gaussian", "series"};

err_t distribution_parse(struct bytes text, struct distribution *out, struct fail *fail)
{
    const uint8_t *colon = memchr(text.p, ':', text.n);
    struct bytes name = colon ? bytes_of(text.p, (size_t)(colon - text.p)) : text;
    int kind = -1;
    for (int i = 0; i <= DISTRIBUTION_SERIES; i++)
        if (bytes_equal_nocase(name, bytes_str(names[i])))
            kind = i;
    if (kind < 0 || (colon && kind != DISTRIBUTION_ZIPFIAN && kind != DISTRIBUTION_SERIES))
        return fail_set(fail, ERR_CONFIG,
                        "\"%.*s\" is not one of uniform, zipfian[:THETA], sequential, gaussian, "
                        "series[:ROW]",
                        BYTES_FMT(text));
    out->kind = (enum distribution_kind)kind;
    out->theta = 0.99;
    out->first_row = 0;
    if (!colon)
        return OK;
    char number[32] = "", *end;
    struct bytes rest = bytes_skip(text, name.n + 1);
    if (rest.n > 0 && rest.n < sizeof number)
        memcpy(number, rest.p, rest.n);
    if (kind == DISTRIBUTION_SERIES) {
        out->first_row = strtoull(number, &end, 10);
        return end == number || *end || out->first_row > INT32_MAX
                   ? fail_set(fail, ERR_CONFIG, "the first row of series is a number from 0 to %d",
                              INT32_MAX)
                   : OK;
    }
    out->theta = strtod(number, &end);
    if (end == number || *end || !(out->theta >= 0.01 && out->theta <= 10))
        return fail_set(fail, ERR_CONFIG, "the theta of zipfian is a number from 0.01 to 10");
    return OK;
}

const char *distribution_name(const struct distribution *d)
{
    return names[d->kind];
}

/* (exp(x) - 1) / x and log1p(x) / x, which are 1 at 0: the integrals below need theta = 1 as the
 * limit. */
static double expm1_over(double x)
{
    return fabs(x) > 1e-8 ? expm1(x) / x : 1 + x / 2;
}
static double log1p_over(double x)
{
    return fabs(x) > 1e-8 ? log1p(x) / x : 1 - x / 2;
}

/* The integral of x^-theta, and its inverse. */
static double h_integral(double theta, double x)
{
    double l = log(x);
    return expm1_over((1 - theta) * l) * l;
}
static double h_integral_inverse(double theta, double x)
{
    double t = x * (1 - theta);
    if (t < -1)
        t = -1; /* rounding */
    return exp(log1p_over(t) * x);
}

static uint64_t gcd(uint64_t a, uint64_t b)
{
    while (b) {
        uint64_t t = a % b;
        a = b;
        b = t;
    }
    return a;
}

void distribution_init(struct distribution *d, uint64_t items, uint64_t seed)
{
    ensure(items >= 1);
    d->items = items;
    d->seed = seed;
    if (d->kind != DISTRIBUTION_ZIPFIAN)
        return;
    d->h_first = h_integral(d->theta, 1.5) - 1;
    d->h_last = h_integral(d->theta, (double)items + 0.5);
    d->s = 2 - h_integral_inverse(d->theta, h_integral(d->theta, 2.5) - pow(2, -d->theta));
    /* Popular items lie apart: a multiplier without a common divisor permutes the range. */
    d->factor = (uint64_t)((double)items * 0.6180339887498949) | 1;
    while (gcd(d->factor, items) != 1)
        d->factor += 2;
}

/* A number in [0, 1) of 53 bits. */
static double unit(uint64_t x)
{
    return (double)(x >> 11) * 0x1p-53;
}

uint64_t distribution_item_of_rank(const struct distribution *d, uint64_t rank)
{
    return (uint64_t)((unsigned __int128)(rank - 1) * d->factor % d->items);
}

static uint64_t zipfian(const struct distribution *d, uint64_t x)
{
    for (;;) {
        double u = d->h_last + unit(x) * (d->h_first - d->h_last);
        double at = h_integral_inverse(d->theta, u);
        double k = floor(at + 0.5);
        if (k < 1)
            k = 1;
        if (k > (double)d->items)
            k = (double)d->items;
        if (k - at <= d->s || u >= h_integral(d->theta, k + 0.5) - pow(k, -d->theta)) {
            uint64_t rank = (uint64_t)k;
            return distribution_item_of_rank(d, rank > d->items ? d->items : rank);
        }
        x = mix64(x);
    }
}

static uint64_t gaussian(const struct distribution *d, uint64_t x)
{
    for (;;) { /* Box and Muller; what falls outside the three deviations (0.3 %) is drawn again */
        uint64_t y = mix64(x);
        double radius = sqrt(-2 * log(1 - unit(x))), z = radius * cos(2 * M_PI * unit(y));
        double share = 0.5 + z / 6;
        if (share >= 0 && share < 1) {
            uint64_t item = (uint64_t)(share * (double)d->items);
            return item < d->items ? item : d->items - 1;
        }
        x = mix64(y);
    }
}

uint64_t distribution_pick(const struct distribution *d, uint64_t index)
{
    if (d->kind == DISTRIBUTION_SEQUENTIAL || d->kind == DISTRIBUTION_SERIES)
        return index % d->items;
    uint64_t x = mix64(mix64(index) ^ d->seed);
    switch (d->kind) {
    case DISTRIBUTION_ZIPFIAN: return zipfian(d, x);
    case DISTRIBUTION_GAUSSIAN: return gaussian(d, x);
    default: return scale64(x, d->items);
    }
}
