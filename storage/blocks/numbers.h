/* Arrays of 64-bit numbers, packed into as few bits as they need. FORMAT.md specifies the bytes.
 * All arithmetic is modulo 2^64, so every array comes back exactly. The functions are pure. */
#ifndef STORAGE_BLOCKS_NUMBERS_H
#define STORAGE_BLOCKS_NUMBERS_H

#include "cql/base/buf.h"

enum {
    /* An array has at most this many numbers. */
    NUMBERS_MAX = 160,
    /* A palette has at most this many different values. */
    PALETTE_MAX = 16,
    /* One load of eight bytes holds this many bits at any position. Wider numbers take all 64. */
    NUMBERS_BITS_MAX = 56,
};

/* Appends 1 to NUMBERS_MAX numbers in the smallest form: as their distances from zero, from the
 * least one, from a line or from their predecessors, or as indexes into a palette. The count is
 * not stored. */
void numbers_put(const uint64_t *values, size_t count, struct buf *out);

/* The part of an array that a reader wants: `count` numbers from `first` on, of `total`. */
struct numbers_part {
    size_t total, first, count;
};
/* Moves the cursor past a whole array, and writes the wanted numbers to `out`. Returns false if
 * the bytes are not an array. */
bool numbers_take(struct cur *c, const struct numbers_part *part, uint64_t *out);

/* A shortcut for a read of one row with many cells. It reads one number of an array of `total`
 * small ones, which are distances from zero or from a base of one byte. It returns the end of the
 * array. It returns NULL if the array is of another kind or near the end of the input, and
 * numbers_take() must then be used. */
static inline const uint8_t *numbers_take_one(const uint8_t *p, const uint8_t *end, size_t total,
                                              size_t index, uint64_t *out)
{
    if (end - p < 10)
        return NULL;
    size_t width = *p++;
    uint64_t base = 0;
    if (width > NUMBERS_BITS_MAX) {
        width -= NUMBERS_BITS_MAX + 2;
        if (width > NUMBERS_BITS_MAX || *p & 0x81)
            return NULL;
        base = *p++ / 2;
    }
    size_t bytes = (total * width + 7) / 8, position = index * width;
    if ((size_t)(end - p) < bytes + 8)
        return NULL;
    *out = base + (load_le64(p + position / 8) >> position % 8 & ((UINT64_C(1) << width) - 1));
    return p + bytes;
}

/* Floats and doubles with up to three decimal places are packed as integers: 21.5 becomes 215. */
enum { DECIMAL_PLACES_MAX = 3 };

/* Returns the bits of the float (4 bytes) or double (8 bytes) that the integer stands for. It uses
 * only conversions and one division, which IEEE 754 defines exactly, so that all processors
 * agree. */
static inline uint64_t decimal_bits(uint64_t integer, unsigned places, size_t bytes)
{
    static const double scales[DECIMAL_PLACES_MAX + 1] = {1, 10, 100, 1000};
    double wide = (double)(int64_t)integer / scales[places];
    float narrow = (float)wide;
    uint64_t wide_bits;
    uint32_t narrow_bits;
    memcpy(&wide_bits, &wide, sizeof wide);
    memcpy(&narrow_bits, &narrow, sizeof narrow);
    return bytes == 8 ? wide_bits : narrow_bits;
}

/* Finds the fewest places with which decimal_bits() gives each of the values bit for bit, and
 * writes the integers for that. Returns false if there are none, as for a NaN or a negative
 * zero. */
bool decimals_find(const uint64_t *values, size_t count, size_t bytes, unsigned *places_out,
                   uint64_t *integers_out);

#endif
