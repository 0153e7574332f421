/* Timestamps, dates, times and durations as cqlsh shows them. It computes a timestamp in Python's
 * datetime, so the milliseconds go through a double (far from 1970 they are not exact) and only the
 * years 1 to 9999 have a date: others are shown as numbers. */
#include "client/format/format_priv.h"
#include "cql/types/calendar.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define MS_MIN INT64_C(-62135596800000) /* 0001-01-01 */
#define MS_MAX INT64_C(253402300799999) /* 9999-12-31 23:59:59.999 */
#define US     INT64_C(1000000)

/* timedelta(seconds = ms / 1000.0): whole seconds exact, the fraction rounded to microseconds,
 * halves to the even number of microseconds in all. */
static int64_t microseconds_of(double seconds)
{
    double whole, whole_us;
    double fraction = modf(seconds, &whole);
    double rest = modf(fraction * 1e6, &whole_us);
    int64_t us = (int64_t)whole * US + (int64_t)whole_us;
    double rounded = round(rest);
    if (fabs(rounded - rest) == 0.5) {
        int odd = (int)(us & 1);
        rounded = 2.0 * round((rest + odd) * 0.5) - odd;
    }
    return us + (int64_t)rounded;
}

int64_t format_trace_event_us(struct bytes event_id)
{
    if (event_id.n != 16)
        return 0;
    /* 100 ns ticks between 1582-10-15 and 1970. */
    return microseconds_of((double)(uuid_ticks(event_id) - INT64_C(0x01B21DD213814000)) / 1e7);
}

static void put_two(struct buf *out, int x)
{
    uint8_t *p = buf_extend(out, 2);
    p[0] = (uint8_t)('0' + x / 10 % 10);
    p[1] = (uint8_t)('0' + x % 10);
}

/* "+0100", with seconds where there are some. */
static void put_offset(struct buf *out, int offset_s)
{
    int s = offset_s < 0 ? -offset_s : offset_s;
    buf_u8(out, offset_s < 0 ? '-' : '+');
    put_two(out, s / 3600);
    put_two(out, s / 60 % 60);
    if (s % 60 != 0)
        put_two(out, s % 60);
}

struct moment {
    struct civil date;
    int64_t days;
    int second_of_day, microsecond;
    int offset_s;
};

static void put_default(struct buf *out, const struct moment *m, bool exact)
{
    digits_put(out, (uint64_t)m->date.year, exact ? 4 : 0);
    buf_u8(out, '-');
    put_two(out, m->date.month);
    buf_u8(out, '-');
    put_two(out, m->date.day);
    buf_u8(out, ' ');
    put_two(out, m->second_of_day / 3600);
    buf_u8(out, ':');
    put_two(out, m->second_of_day / 60 % 60);
    buf_u8(out, ':');
    put_two(out, m->second_of_day % 60);
    buf_u8(out, '.');
    digits_put(out, (uint64_t)m->microsecond / (exact ? 1000 : 1), exact ? 3 : 6);
    put_offset(out, m->offset_s);
}

/* Any strftime format: Python replaces %f, %z and %Z and leaves the rest to the C library. */
static void put_formatted(struct painter *p, const struct moment *m, int64_t ms)
{
    struct bytes f = p->o->timestamp_format;
    struct buf b = {0};
    for (size_t i = 0; i < f.n; i++) {
        char next = f.p[i] == '%' && i + 1 < f.n ? (char)f.p[i + 1] : 0;
        if (p->o->exact && (next == 'Y' || (next == 'f' && i && f.p[i - 1] == '.'))) {
            digits_put(&b, (uint64_t)(next == 'Y' ? m->date.year : m->microsecond / 1000),
                       next == 'Y' ? 4 : 3);
        } else if (next == 'f') {
            digits_put(&b, (uint64_t)m->microsecond, 6);
        } else if (next == 'z') {
            put_offset(&b, m->offset_s);
        } else if (next == 'Z') {
            if (p->o->zone_offset_s == NULL || p->o->csv)
                buf_put_str(&b, "UTC");
            else if (p->o->zone_name != NULL)
                buf_put_str(&b, p->o->zone_name(p->o->zone, ms));
            else
                put_offset(&b, m->offset_s);
        } else {
            buf_u8(&b, f.p[i]);
            if (next != 0 || f.p[i] == '%') /* a lone % at the end stands for itself */
                buf_u8(&b, next != 0 ? (uint8_t)next : '%');
        }
        i += next != 0;
    }
    /* A byte more, so that an empty text is told from a buffer that is too small. */
    buf_put(&b, "x", 2);
    struct tm tm = {
        .tm_year = (int)m->date.year - 1900,
        .tm_mon = m->date.month - 1,
        .tm_mday = m->date.day,
        .tm_hour = m->second_of_day / 3600,
        .tm_min = m->second_of_day / 60 % 60,
        .tm_sec = m->second_of_day % 60,
        .tm_wday = weekday_of_days(m->days) % 7,
        .tm_yday = (int)(m->days - days_of_civil((struct civil){m->date.year, 1, 1})),
        .tm_gmtoff = m->offset_s,
        .tm_zone = "UTC",
    };
    for (size_t room = b.n * 8 + 64;; room *= 4) {
        buf_reserve(p->out, room);
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
        size_t n = strftime((char *)p->out->p + p->out->n, room, (const char *)b.p, &tm);
#pragma GCC diagnostic pop
        if (n > 0 || room > b.n * 1024 + (1 << 16)) {
            p->out->n += n > 0 ? n - 1 : 0;
            break;
        }
    }
    buf_free(&b);
}

/* COPY TO keeps milliseconds: the last ".digits" (at most six of them) of the text from `from` on,
 * rounded down to three. */
static void keep_milliseconds(struct buf *out, size_t from)
{
    size_t dot = out->n;
    for (size_t i = out->n; i > from && dot == out->n; i--)
        if (out->p[i - 1] == '.' && i < out->n && out->p[i] >= '0' && out->p[i] <= '9')
            dot = i - 1;
    if (dot == out->n)
        return;
    int value = 0, n = 0;
    for (; n < 6 && dot + 1 + (size_t)n < out->n; n++) {
        uint8_t c = out->p[dot + 1 + (size_t)n];
        if (c < '0' || c > '9')
            break;
        value = value * 10 + (c - '0');
    }
    static const double scales[] = {1000, 100, 10, 1, 0.1, 0.01, 0.001};
    int ms = (int)(value * scales[n]);
    char text[5];
    int digits = snprintf(text, sizeof text, "%03d", ms % 1000);
    size_t tail = dot + 1 + (size_t)n, tail_bytes = out->n - tail;
    if (n < 3)
        buf_extend(out, (size_t)(3 - n));
    memmove(out->p + dot + 1 + digits, out->p + tail, tail_bytes);
    memcpy(out->p + dot + 1, text, (size_t)digits);
    out->n = dot + 1 + (size_t)digits + tail_bytes;
}

/* False when Python's datetime has no such time. */
static bool moment_of(struct painter *p, int64_t ms, struct moment *m)
{
    if (ms < MS_MIN || ms > MS_MAX)
        return false;
    int64_t us = p->o->exact ? ms * 1000 : microseconds_of((double)ms / 1000.0);
    m->offset_s = 0;
    if (p->o->zone_offset_s != NULL && !p->o->csv)
        m->offset_s = p->o->zone_offset_s(p->o->zone, ms);
    us += m->offset_s * US;
    int64_t seconds = floor_div(us, US);
    m->microsecond = (int)floor_mod(us, US);
    m->days = floor_div(seconds, 86400);
    m->second_of_day = (int)floor_mod(seconds, 86400);
    m->date = civil_of_days(m->days);
    return m->date.year >= 1 && m->date.year <= 9999;
}

uint32_t paint_timestamp(struct painter *p, int64_t ms, bool quote)
{
    paint_begin(p, FORMAT_TIMESTAMP);
    size_t from = p->out->n;
    if (quote)
        buf_u8(p->out, '\'');
    struct moment m;
    int64_t unit_ms = p->o->csv ? format_time_unit_ms(p->o->timestamp_format) : 0;
    if (unit_ms || !moment_of(p, ms, &m)) {
        int64_t n = unit_ms ? floor_div(ms, unit_ms) : ms;
        if (n < 0)
            buf_u8(p->out, '-');
        digits_put(p->out, n < 0 ? 0 - (uint64_t)n : (uint64_t)n, 0);
    } else {
        size_t start = p->out->n;
        if (bytes_is_null(p->o->timestamp_format))
            put_default(p->out, &m, p->o->exact);
        else
            put_formatted(p, &m, ms);
        if (p->o->csv && !p->o->exact)
            keep_milliseconds(p->out, start);
    }
    if (quote)
        buf_u8(p->out, '\'');
    struct bytes text = {p->out->p + from, p->out->n - from};
    uint32_t columns = p->o->csv ? 0 : (uint32_t)text.n;
    paint_end(p);
    return columns;
}

uint32_t paint_date(struct painter *p, uint32_t date)
{
    int64_t days = (int64_t)date - (int64_t)DATE_EPOCH;
    struct civil c = civil_of_days(days);
    paint_begin(p, FORMAT_TIMESTAMP);
    size_t from = p->out->n;
    if (c.year >= 1 && c.year <= 9999) {
        digits_put(p->out, (uint64_t)c.year, 4);
        buf_u8(p->out, '-');
        put_two(p->out, c.month);
        buf_u8(p->out, '-');
        put_two(p->out, c.day);
    } else if (p->o->exact) {
        buf_u8(p->out, c.year < 1 ? '-' : '+');
        digits_put(p->out, (uint64_t)llabs(c.year), 4);
        buf_u8(p->out, '-');
        put_two(p->out, c.month);
        buf_u8(p->out, '-');
        put_two(p->out, c.day);
    } else {
        if (days < 0)
            buf_u8(p->out, '-');
        digits_put(p->out, (uint64_t)llabs(days), 0);
    }
    uint32_t columns = (uint32_t)(p->out->n - from);
    paint_end(p);
    return columns;
}

uint32_t paint_time(struct painter *p, int64_t nanos)
{
    if (nanos < 0 || nanos >= NANOS_PER_DAY) {
        p->bad = true;
        return 0;
    }
    int seconds = (int)(nanos / 1000000000);
    paint_begin(p, FORMAT_TIMESTAMP);
    size_t from = p->out->n;
    put_two(p->out, seconds / 3600);
    buf_u8(p->out, ':');
    put_two(p->out, seconds / 60 % 60);
    buf_u8(p->out, ':');
    put_two(p->out, seconds % 60);
    buf_u8(p->out, '.');
    digits_put(p->out, (uint64_t)(nanos % 1000000000), 9);
    uint32_t columns = (uint32_t)(p->out->n - from);
    paint_end(p);
    return columns;
}

/* The whole units in *rest, when there are any. */
static void put_unit(struct buf *out, uint64_t *rest, uint64_t unit, const char *name)
{
    if (*rest == 0 || *rest < unit)
        return;
    digits_put(out, *rest / unit, 0);
    buf_put_str(out, name);
    *rest %= unit;
}

static uint64_t absolute(int64_t x)
{
    return x < 0 ? 0 - (uint64_t)x : (uint64_t)x;
}

uint32_t paint_duration(struct painter *p, struct bytes v)
{
    int32_t months, days;
    int64_t nanos;
    if (!value_duration(v, &months, &days, &nanos)) {
        p->bad = true;
        return 0;
    }
    paint_begin(p, FORMAT_DURATION);
    size_t from = p->out->n;
    if (months < 0 || days < 0 || nanos < 0)
        buf_u8(p->out, '-');
    uint64_t m = absolute(months), d = absolute(days), n = absolute(nanos);
    put_unit(p->out, &m, 12, "y");
    put_unit(p->out, &m, 1, "mo");
    put_unit(p->out, &d, 1, "d");
    put_unit(p->out, &n, UINT64_C(3600000000000), "h");
    put_unit(p->out, &n, UINT64_C(60000000000), "m");
    put_unit(p->out, &n, UINT64_C(1000000000), "s");
    put_unit(p->out, &n, UINT64_C(1000000), "ms");
    put_unit(p->out, &n, UINT64_C(1000), "us");
    put_unit(p->out, &n, 1, "ns");
    if (p->o->exact && p->out->n == from)
        buf_put_str(p->out, "0s"); /* nothing would be a null */
    uint32_t columns = (uint32_t)(p->out->n - from);
    paint_end(p);
    return columns;
}
