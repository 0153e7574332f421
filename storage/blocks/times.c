/* See times.h. */
#include "storage/blocks/times.h"

#include "cql/data/bucket.h"

enum {
    /* The first byte has these flags, and above them the scale. */
    HAS_UNDYING = 1,
    HAS_MORTAL = 2,
    SCALE_AT = 2,
    SCALE_MASK = 31,
    /* A TTL has at least 2^6 units, so a unit is at most half of its bucket. */
    TTL_UNITS_SHIFT = 6,
};
/* Later seconds make the times unknown, so no sum here overflows. */
#define SECOND_MAX ((INT64_C(1) << 40) - 1)

static int64_t later(int64_t a, int64_t b)
{
    return a > b ? a : b;
}

static void widen(struct second_range *r, int64_t second)
{
    r->least_s = second < r->least_s ? second : r->least_s;
    r->greatest_s = later(r->greatest_s, second);
}

void times_add_mortal(struct piece_times *t, int64_t local_deletion_s, int32_t ttl_s)
{
    if (ttl_s < 0 || local_deletion_s < ttl_s || local_deletion_s > SECOND_MAX) {
        t->is_unknown = true;
        return;
    }
    if (!t->has_mortal)
        t->written = t->expiry = (struct second_range){INT64_MAX, INT64_MIN};
    t->has_mortal = true;
    widen(&t->written, local_deletion_s - ttl_s);
    widen(&t->expiry, local_deletion_s);
    if (ttl_s && (t->least_ttl_s == 0 || ttl_s < t->least_ttl_s))
        t->least_ttl_s = ttl_s;
}

/* Appends a range in units of 2^scale seconds. Its beginning is counted from the unit `from`. */
static void put_range(struct second_range r, int scale, int64_t from, struct buf *out)
{
    buf_varint(out, (uint64_t)((r.least_s >> scale) - from));
    buf_varint(out, (uint64_t)((r.greatest_s >> scale) - (r.least_s >> scale)));
}

void times_put(const struct piece_times *t, struct buf *out)
{
    int scale = 31 - __builtin_clz((uint32_t)t->least_ttl_s >> TTL_UNITS_SHIFT | 1);
    if (t->is_unknown || (!t->has_undying && !t->has_mortal))
        return;
    buf_u8(out, (uint8_t)(scale << SCALE_AT | (t->has_mortal ? HAS_MORTAL : 0) |
                          (t->has_undying ? HAS_UNDYING : 0)));
    if (!t->has_mortal)
        return;
    put_range(t->written, scale, 0, out);
    put_range(t->expiry, scale, t->written.least_s >> scale, out);
}

static bool take_range(struct cur *c, int scale, int64_t from, struct second_range *out)
{
    uint64_t offset = cur_varint(c), length = cur_varint(c), most = SECOND_MAX >> scale;
    if (!cur_ok(c) || offset > most || length > most || (uint64_t)from + offset + length > most)
        return false;
    int64_t first = from + (int64_t)offset, last = first + (int64_t)length;
    *out = (struct second_range){first << scale, ((last + 1) << scale) - 1};
    return true;
}

/* The highest bit of the first byte, and whatever follows the ranges, are reserved. */
struct piece_times times_take(struct bytes stored)
{
    if (stored.n == 0)
        return (struct piece_times){.is_unknown = true};
    struct cur c = cur_of(stored);
    uint8_t first = cur_u8(&c);
    int scale = first >> SCALE_AT & SCALE_MASK;
    struct piece_times t = {.has_undying = first & HAS_UNDYING, .has_mortal = first & HAS_MORTAL};
    bool is_known = t.has_mortal
                        ? take_range(&c, scale, 0, &t.written) &&
                              take_range(&c, scale, t.written.least_s >> scale, &t.expiry) &&
                              t.written.greatest_s <= t.expiry.greatest_s
                        : t.has_undying;
    return is_known ? t : (struct piece_times){.is_unknown = true};
}

static bool range_includes(struct second_range whole, struct second_range part)
{
    return whole.least_s <= part.least_s && part.greatest_s <= whole.greatest_s;
}

bool times_include(const struct piece_times *whole, const struct piece_times *part)
{
    if (whole->is_unknown || part->is_unknown)
        return whole->is_unknown;
    if (part->has_undying && !whole->has_undying)
        return false;
    return !part->has_mortal ||
           (whole->has_mortal && range_includes(whole->written, part->written) &&
            range_includes(whole->expiry, part->expiry));
}

/* Returns the end of the bucket of an atom with these three numbers. It grows with each of them, so
 * bounds of the numbers give a bound of the end. */
static int64_t end_of(int64_t written_s, int64_t expiry_s, int64_t ttl_s,
                      const struct bucket_rule *rule)
{
    int64_t deletion_s = later(written_s, expiry_s - later(rule->credit_s, 0));
    return bucket_end_s(deletion_s, ttl_s < INT32_MAX ? (int32_t)later(ttl_s, 0) : INT32_MAX,
                        (struct bucket_rule){.shift = rule->shift});
}

struct second_range times_bucket_ends(const struct piece_times *t, const struct bucket_rule *rule)
{
    struct second_range w = t->written, e = t->expiry, ends = {INT64_MAX, INT64_MAX};
    if (t->is_unknown)
        return (struct second_range){INT64_MIN, INT64_MAX};
    if (t->has_mortal)
        ends.least_s = end_of(w.least_s, e.least_s, e.least_s - w.greatest_s, rule);
    if (t->has_mortal && !t->has_undying)
        ends.greatest_s = end_of(w.greatest_s, e.greatest_s, e.greatest_s - w.least_s, rule);
    return ends;
}
