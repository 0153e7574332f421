/* See numbers.h. */
#include "storage/blocks/numbers.h"

enum form { FROM_ZERO, FROM_LEAST, FROM_LINE, FROM_PREDECESSOR, FORMS };
enum {
    /* The first byte of an array is its form times WIDTHS, plus its width in bits. A width of
     * NUMBERS_BITS_MAX + 1 stands for 64. */
    WIDTHS = NUMBERS_BITS_MAX + 2,
    /* Or it is this plus the size of a palette, less one. */
    HAS_PALETTE = FORMS * WIDTHS,
    /* This byte and a factor may precede an array without a palette. */
    HAS_FACTOR = 255,
};

static size_t packed_bytes(size_t count, unsigned bits)
{
    return (count * bits + 7) / 8;
}

static unsigned bits_for(uint64_t greatest)
{
    unsigned bits = greatest ? 64 - (unsigned)__builtin_clzll(greatest) : 0;
    return bits > NUMBERS_BITS_MAX ? 64 : bits;
}

/* --- Writing ---------------------------------------------------------------------------------- */

/* The numbers of an array, each as first + factor * offsets[i]. */
struct scaled {
    uint64_t first, factor;
    size_t count;
    uint64_t offsets[NUMBERS_MAX];
};

/* One way to pack scaled numbers. What is packed is the residue of each one, less `least`. */
struct plan {
    enum form form;
    uint64_t slope, least;
    unsigned bits;
};

/* Takes out the factors that are common in practice. Zigzag varints are even, and timestamps in
 * microseconds are often whole milliseconds. */
static void scale(const uint64_t *values, size_t count, struct scaled *s)
{
    uint64_t any = 0;
    for (size_t i = 0; i < count; i++)
        any |= values[i] - values[0];
    unsigned shift = any ? (unsigned)__builtin_ctzll(any) : 0;
    s->first = values[0];
    s->factor = UINT64_C(1) << shift;
    s->count = count;
    for (size_t i = 0; i < count; i++)
        s->offsets[i] = (uint64_t)((int64_t)(values[i] - values[0]) >> shift);
    for (size_t i = 0; i < count; i++)
        if ((int64_t)s->offsets[i] % 125)
            return;
    s->factor *= 125;
    for (size_t i = 0; i < count; i++)
        s->offsets[i] = (uint64_t)((int64_t)s->offsets[i] / 125);
}

/* Compares the means of both halves, which jitter moves less than it moves the two ends. */
static uint64_t find_slope(const struct scaled *s)
{
    size_t half = s->count / 2, distance = s->count - half;
    uint64_t rise = 0, run = half * distance;
    for (size_t i = 0; i < half; i++)
        rise += s->offsets[i + distance] - s->offsets[i];
    rise += (int64_t)rise < 0 ? -(run / 2) : run / 2;
    return (uint64_t)((int64_t)rise / (int64_t)run);
}

static inline uint64_t residue(const struct scaled *s, const struct plan *p, size_t i)
{
    if (p->form == FROM_PREDECESSOR)
        return i ? s->offsets[i] - s->offsets[i - 1] : p->least;
    return s->offsets[i] - p->slope * i;
}

static inline struct plan make_plan(const struct scaled *s, enum form form, uint64_t slope)
{
    struct plan p = {.form = form, .slope = slope};
    int64_t least = INT64_MAX, greatest = INT64_MIN;
    for (size_t i = form == FROM_PREDECESSOR; i < s->count; i++) {
        int64_t r = (int64_t)residue(s, &p, i);
        least = r < least ? r : least;
        greatest = r > greatest ? r : greatest;
    }
    p.least = (uint64_t)least;
    p.bits = bits_for((uint64_t)greatest - (uint64_t)least);
    return p;
}

static uint64_t step_of(const struct scaled *s, const struct plan *p)
{
    return s->factor * (p->form == FROM_PREDECESSOR ? p->least : p->slope);
}

static uint64_t base_of(const struct scaled *s, const struct plan *p)
{
    return p->form == FROM_PREDECESSOR ? s->first - step_of(s, p) : s->first + s->factor * p->least;
}

static size_t zigzag_bytes(uint64_t v)
{
    return (size_t)(70 - __builtin_clzll((v << 1 ^ -(v >> 63)) | 1)) / 7;
}

static bool has_factor(const struct scaled *s, const struct plan *p)
{
    return p->bits && s->factor > 1;
}

static size_t plan_bytes(const struct scaled *s, const struct plan *p)
{
    return (has_factor(s, p) ? 1 + zigzag_bytes(s->factor) : 0) + 1 + zigzag_bytes(base_of(s, p)) +
           (p->form == FROM_LEAST ? 0 : zigzag_bytes(step_of(s, p))) +
           packed_bytes(s->count, p->bits);
}

/* The simple forms are read faster, so the others must save more than a byte. */
static struct plan choose_plan(const struct scaled *s)
{
    struct plan best = make_plan(s, FROM_LEAST, 0);
    if (best.bits == 0)
        return best;
    struct plan others[] = {make_plan(s, FROM_LINE, find_slope(s)),
                            make_plan(s, FROM_PREDECESSOR, 0)};
    for (size_t i = 0; i < 2; i++)
        if (others[i].bits < best.bits && plan_bytes(s, &others[i]) + 1 < plan_bytes(s, &best))
            best = others[i];
    return best;
}

static void put_bits(const uint64_t *values, size_t count, unsigned bits, struct buf *out)
{
    buf_reserve(out, packed_bytes(count, bits) + 8);
    uint8_t *to = out->p + out->n;
    uint64_t word = 0;
    out->n += packed_bytes(count, bits);
    for (size_t i = 0, filled = 0; i < count && bits; i++) {
        word |= values[i] << filled;
        filled += bits;
        store_le64(to, word);
        to += filled / 8;
        word = filled < 64 ? word >> (filled & 56) : 0;
        filled %= 8;
    }
}

static void put_plan(const struct scaled *s, const struct plan *p, struct buf *out)
{
    uint64_t packed[NUMBERS_MAX];
    if (has_factor(s, p)) {
        buf_u8(out, HAS_FACTOR);
        buf_zigzag(out, (int64_t)s->factor);
    }
    buf_u8(out, (uint8_t)(p->form * WIDTHS + (p->bits < 64 ? p->bits : WIDTHS - 1)));
    buf_zigzag(out, (int64_t)base_of(s, p));
    if (p->form != FROM_LEAST)
        buf_zigzag(out, (int64_t)step_of(s, p));
    for (size_t i = 0; i < s->count; i++)
        packed[i] = residue(s, p, i) - p->least;
    put_bits(packed, s->count, p->bits, out);
}

/* Appends the array as a palette and indexes, if that takes fewer than bytes_limit. `bits` is the
 * width that the numbers need otherwise. */
static bool put_palette(const uint64_t *values, size_t count, unsigned bits, size_t bytes_limit,
                        struct buf *out)
{
    uint64_t palette[PALETTE_MAX] = {0}, indexes[NUMBERS_MAX];
    size_t used = 0, most = bits > 4 ? PALETTE_MAX : (1u << bits) / 2;
    most = most < count / 2 ? most : count / 2;
    for (size_t i = 0, k; i < count; i++) {
        for (k = 0; k < used && palette[k] != values[i];)
            k++;
        if (k == most)
            return false;
        palette[k] = values[i];
        used += k == used;
        indexes[i] = k;
    }
    struct scaled of_palette;
    scale(palette, used, &of_palette);
    struct plan p = choose_plan(&of_palette);
    unsigned index_bits = bits_for(used - 1);
    if (1 + plan_bytes(&of_palette, &p) + packed_bytes(count, index_bits) >= bytes_limit)
        return false;
    buf_u8(out, (uint8_t)(HAS_PALETTE + used - 1));
    put_plan(&of_palette, &p, out);
    put_bits(indexes, count, index_bits, out);
    return true;
}

static bool mostly_repeats(const uint64_t *values, size_t count)
{
    size_t repeats = 0;
    for (size_t i = 1; i < count; i++)
        repeats += values[i] == values[i - 1];
    return 2 * repeats >= count;
}

void numbers_put(const uint64_t *values, size_t count, struct buf *out)
{
    struct scaled s;
    scale(values, count, &s);
    struct plan p = choose_plan(&s);
    uint64_t any = 0;
    for (size_t i = 0; i < count; i++)
        any |= values[i];
    size_t planned_bytes = plan_bytes(&s, &p), plain_bytes = 1 + packed_bytes(count, bits_for(any));
    bool is_plain = plain_bytes <= planned_bytes && bits_for(any) < 32;
    if (put_palette(values, count, p.bits, is_plain ? plain_bytes : planned_bytes, out))
        return;
    if (is_plain) {
        buf_u8(out, (uint8_t)(FROM_ZERO * WIDTHS + bits_for(any)));
        put_bits(values, count, bits_for(any), out);
        return;
    }
    /* The compressor removes repeated wide numbers, but only if they are whole bytes. */
    if (p.bits >= 32 && mostly_repeats(values, count))
        p.bits = (p.bits + 7) / 8 * 8;
    put_plan(&s, &p, out);
}

/* --- Reading ---------------------------------------------------------------------------------- */

/* Packed bits that can be read eight bytes at a time. */
struct bits {
    const uint8_t *p;
    unsigned width;
    uint64_t mask;
};

/* Bits at the very end of the input are copied to `spare`, so that no load goes past that end. */
static inline bool take_bits(struct cur *c, size_t count, unsigned width, uint8_t *spare,
                             struct bits *out)
{
    struct bytes packed = cur_take(c, packed_bytes(count, width));
    if (!cur_ok(c))
        return false;
    if (cur_left(c) < 8) {
        memset(spare + packed.n, 0, 8);
        packed.p = memcpy(spare, packed.p, packed.n);
    }
    *out = (struct bits){packed.p, width, width < 64 ? (UINT64_C(1) << width) - 1 : UINT64_MAX};
    return true;
}

static inline uint64_t bits_at(const struct bits *b, size_t position)
{
    return load_le64(b->p + position / 8) >> position % 8 & b->mask;
}

/* Does what cur_zigzag() does, without a call for a timestamp. */
static inline uint64_t take_signed(struct cur *c)
{
    uint64_t v = !cur_at_end(c) && *c->p < 0x80 ? *c->p++ : cur_wide_varint(c);
    return v >> 1 ^ -(v & 1);
}

/* Reads an array of any form but a palette. */
static inline __attribute__((always_inline)) bool
take_distances(struct cur *c, const struct numbers_part *part, uint8_t *spare, uint64_t *out)
{
    unsigned head = cur_u8(c);
    uint64_t factor = 1;
    if (head == HAS_FACTOR) {
        factor = take_signed(c);
        head = cur_u8(c);
    }
    unsigned form = head / WIDTHS, width = head % WIDTHS;
    uint64_t value = form >= FROM_LEAST ? take_signed(c) : 0;
    uint64_t step = form >= FROM_LINE ? take_signed(c) : 0;
    struct bits b;
    if (form >= FORMS ||
        !take_bits(c, part->total, width > NUMBERS_BITS_MAX ? 64 : width, spare, &b))
        return false;
    size_t position = part->first * b.width, count = part->count;
    value += step * part->first;
    if (form == FROM_PREDECESSOR) {
        for (size_t before = 0; before < position; before += b.width)
            value += factor * bits_at(&b, before);
        for (size_t i = 0; i < count; i++, position += b.width)
            out[i] = value += step + factor * bits_at(&b, position);
    } else if (width == 0) {
#pragma GCC unroll 4
        for (size_t i = 0; i < count; i++, value += step)
            out[i] = value;
    } else if (factor == 1 && step == 0) {
#pragma GCC unroll 4
        for (size_t i = 0; i < count; i++, position += b.width)
            out[i] = value + bits_at(&b, position);
    } else {
#pragma GCC unroll 4
        for (size_t i = 0; i < count; i++, position += b.width, value += step)
            out[i] = value + factor * bits_at(&b, position);
    }
    return true;
}

static bool take_palette(struct cur *c, const struct numbers_part *part, uint8_t *spare,
                         uint64_t *out)
{
    uint64_t palette[PALETTE_MAX] = {0};
    size_t used = cur_u8(c) - HAS_PALETTE + 1u;
    struct bits b;
    if (used > PALETTE_MAX ||
        !take_distances(c, &(struct numbers_part){used, 0, used}, spare, palette) ||
        !take_bits(c, part->total, bits_for(used - 1), spare, &b))
        return false;
    size_t position = part->first * b.width;
    for (uint64_t *end = out + part->count; out < end; position += b.width)
        *out++ = palette[bits_at(&b, position)];
    return true;
}

bool numbers_take(struct cur *input, const struct numbers_part *part, uint64_t *out)
{
    uint8_t spare[8 * NUMBERS_MAX + 8];
    if (!cur_at_end(input) && *input->p >= HAS_PALETTE && *input->p != HAS_FACTOR)
        return take_palette(input, part, spare, out);
    struct cur c = *input;
    bool is_taken = take_distances(&c, part, spare, out);
    *input = c;
    return is_taken;
}

/* --- Decimals --------------------------------------------------------------------------------- */

/* Returns the integer that is nearest to the value times the factor. Any result will do for a value
 * that has none, because the caller checks it. */
static uint64_t nearest_integer(uint64_t value, size_t bytes, double factor)
{
    double wide;
    float narrow;
    /* Small integers look like denormal numbers, with which processors compute very slowly. */
    if ((bytes == 8 ? value >> 52 & 0x7FF : value >> 23 & 0xFF) == 0)
        return 0;
    memcpy(&wide, &value, sizeof wide);
    memcpy(&narrow, &(uint32_t){(uint32_t)value}, sizeof narrow);
    double x = (bytes == 8 ? wide : narrow) * factor;
    return x > -0x1p52 && x < 0x1p52 ? (uint64_t)(int64_t)(x < 0 ? x - 0.5 : x + 0.5) : 0;
}

bool decimals_find(const uint64_t *values, size_t count, size_t bytes, unsigned *places_out,
                   uint64_t *integers_out)
{
    double factor = 1;
    for (unsigned places = 0; places <= DECIMAL_PLACES_MAX; places++, factor *= 10) {
        size_t i = 0;
        for (; i < count; i++) {
            integers_out[i] = nearest_integer(values[i], bytes, factor);
            if (decimal_bits(integers_out[i], places, bytes) != values[i])
                break;
        }
        if (i == count) {
            *places_out = places;
            return true;
        }
    }
    return false;
}
