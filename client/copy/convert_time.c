/* Timestamps: a strptime format first, then the forms that CQL knows, then plain milliseconds.
 * Dates: YYYY-MM-DD, and for the years that have no such form a sign and all their digits
 * (+12345-01-31); then a midnight by the format. The day numbers that cqlsh writes of those are not
 * read: 20210704 would be one too. */
#include "client/copy/convert_priv.h"

#include "client/format/format.h"
#include "cql/types/calendar.h"

struct clock {
    int64_t year;
    int month, day, day_of_year, hour, hour12, minute, second, micro;
    int afternoon; /* -1: not said */
    bool has_zone;
    int32_t offset_s;
};

static const char *const months[] = {"January",   "February", "March",    "April",
                                     "May",       "June",     "July",     "August",
                                     "September", "October",  "November", "December"};
static const char *const weekdays[] = {"Monday", "Tuesday",  "Wednesday", "Thursday",
                                       "Friday", "Saturday", "Sunday"};

/* Takes a number of at least `least` and at most `most` digits; as many as keep it ≤ max. */
static bool take_number(struct bytes *text, size_t least, size_t most, int64_t max, int64_t *out)
{
    int64_t x = 0;
    size_t n = 0;
    while (n < most && n < text->n && text->p[n] >= '0' && text->p[n] <= '9') {
        int64_t next = x * 10 + (text->p[n] - '0');
        if (next > max)
            break;
        x = next;
        n++;
    }
    if (n < least)
        return false;
    *out = x;
    *text = bytes_skip(*text, n);
    return true;
}

static bool take_word(struct bytes *text, const char *word, size_t n)
{
    if (text->n < n || !bytes_equal_nocase(bytes_of(text->p, n), bytes_of(word, n)))
        return false;
    *text = bytes_skip(*text, n);
    return true;
}

/* A full name or, when brief, its first three letters; its index, or -1. */
static int take_name(struct bytes *text, const char *const *names, int count, bool brief)
{
    for (int i = 0; i < count; i++)
        if (take_word(text, names[i], brief ? 3 : strlen(names[i])))
            return i;
    return -1;
}

int time_take_month(struct bytes *text)
{
    int i = take_word(text, "Sept ", 5) ? 8 : take_name(text, months, 12, false);
    return 1 + (i >= 0 ? i : take_name(text, months, 12, true));
}

bool time_take_weekday(struct bytes *text)
{
    return take_name(text, weekdays, 7, false) >= 0 || take_name(text, weekdays, 7, true) >= 0;
}

/* Z, UTC or GMT, +hh:mm, +hhmm or +hh, with seconds and a fraction of them that is dropped. */
static bool take_offset(struct bytes *text, struct clock *c)
{
    int64_t hours, minutes = 0, seconds = 0;
    c->has_zone = true;
    c->offset_s = 0;
    if (take_word(text, "Z", 1) || take_word(text, "UTC", 3) || take_word(text, "GMT", 3))
        return true;
    if (text->n == 0 || (text->p[0] != '+' && text->p[0] != '-'))
        return false;
    int sign = text->p[0] == '-' ? -1 : 1;
    *text = bytes_skip(*text, 1);
    if (!take_number(text, 2, 2, 99, &hours))
        return false;
    bool colon = text->n && text->p[0] == ':';
    bool digit = text->n && text->p[0] >= '0' && text->p[0] <= '9';
    if (colon)
        *text = bytes_skip(*text, 1);
    if ((colon || digit) && !take_number(text, 2, 2, 59, &minutes))
        return false;
    struct bytes rest = *text;
    if (colon && rest.n && rest.p[0] == ':') {
        rest = bytes_skip(rest, 1);
        if (take_number(&rest, 2, 2, 59, &seconds))
            *text = rest;
    }
    if (hours > 23)
        return false;
    c->offset_s = sign * (int32_t)(hours * 3600 + minutes * 60 + seconds);
    return true;
}

static bool take_fraction(struct bytes *text, size_t most, int *micro)
{
    int64_t x = 0;
    size_t n = 0;
    for (; n < most && n < text->n && text->p[n] >= '0' && text->p[n] <= '9'; n++)
        if (n < 6)
            x = x * 10 + (text->p[n] - '0');
    if (n == 0)
        return false;
    *text = bytes_skip(*text, n);
    for (size_t k = n; k < 6; k++)
        x *= 10;
    *micro = (int)x;
    return true;
}

/* What a composite directive stands for (the C locale's), NULL for the others. */
static const char *expansion(char directive)
{
    switch (directive) {
    case 'c': return "%a %b %d %H:%M:%S %Y";
    case 'x': return "%m/%d/%y";
    case 'X': return "%H:%M:%S";
    default: return NULL;
    }
}

static bool take_day(struct bytes *text, struct clock *c)
{
    int64_t x;
    if (text->n > 1 && text->p[0] == ' ') /* " 3" */
        *text = bytes_skip(*text, 1);
    if (!take_number(text, 1, 2, 31, &x) || x == 0)
        return false;
    c->day = (int)x;
    return true;
}

static bool take_directive(char directive, struct bytes *text, struct clock *c)
{
    int64_t x = 0;
    bool ok;
    switch (directive) {
    case 'Y': ok = take_number(text, 4, 4, 9999, &c->year); return ok;
    case 'y':
        ok = take_number(text, 2, 2, 99, &x);
        c->year = x < 69 ? 2000 + x : 1900 + x;
        return ok;
    case 'm':
        ok = take_number(text, 1, 2, 12, &x) && x > 0;
        c->month = (int)x;
        return ok;
    case 'd': return take_day(text, c);
    case 'j':
        ok = take_number(text, 1, 3, 366, &x) && x > 0;
        c->day_of_year = (int)x;
        return ok;
    case 'H':
        ok = take_number(text, 1, 2, 23, &x);
        c->hour = (int)x;
        return ok;
    case 'I':
        ok = take_number(text, 1, 2, 12, &x) && x > 0;
        c->hour12 = (int)x;
        return ok;
    case 'M':
        ok = take_number(text, 1, 2, 59, &x);
        c->minute = (int)x;
        return ok;
    case 'S':
        ok = take_number(text, 1, 2, 61, &x) && x < 60;
        c->second = (int)x;
        return ok;
    case 'f': return take_fraction(text, 6, &c->micro);
    case 'p':
        c->afternoon = take_word(text, "AM", 2) ? 0 : take_word(text, "PM", 2) ? 1 : -1;
        return c->afternoon >= 0;
    case 'b':
    case 'B': c->month = take_name(text, months, 12, directive == 'b') + 1; return c->month > 0;
    case 'a':
    case 'A': return take_name(text, weekdays, 7, directive == 'a') >= 0;
    case 'w': return take_number(text, 1, 1, 6, &x);
    case 'u': return take_number(text, 1, 1, 7, &x) && x > 0;
    case 'z':
        if (text->n && text->p[0] == ' ') /* "… 12:30 +0100", "… 12:30 UTC" */
            *text = bytes_skip(*text, 1);
        return take_offset(text, c);
    case 'Z': c->has_zone = true; return take_word(text, "UTC", 3) || take_word(text, "GMT", 3);
    case '%': return take_word(text, "%", 1);
    default: return false;
    }
}

static bool take_format(struct bytes format, struct bytes *text, struct clock *c)
{
    for (size_t i = 0; i < format.n; i++) {
        uint8_t f = format.p[i];
        if (f == ' ' || (f >= '\t' && f <= '\r')) { /* one or more blanks */
            size_t n = 0;
            while (n < text->n && (text->p[n] == ' ' || (text->p[n] >= '\t' && text->p[n] <= '\r')))
                n++;
            if (n == 0)
                return false;
            *text = bytes_skip(*text, n);
            while (i + 1 < format.n && format.p[i + 1] == ' ')
                i++;
        } else if (f != '%') {
            if (!take_word(text, (const char *)&format.p[i], 1))
                return false;
        } else if (++i == format.n) {
            return false;
        } else if (expansion((char)format.p[i])) {
            if (!take_format(bytes_str(expansion((char)format.p[i])), text, c))
                return false;
        } else if (!take_directive((char)format.p[i], text, c)) {
            return false;
        }
    }
    return true;
}

char strptime_unknown(struct bytes format)
{
    for (size_t i = 0; i + 1 < format.n; i++)
        if (format.p[i] == '%' && memchr("YymdjHIMSfpbBaAwuzZcxX%", format.p[++i], 23) == NULL)
            return (char)format.p[i];
    return 0;
}

/* False when the date is none (30 February). */
static bool clock_ms(const struct clock *c, int64_t *out)
{
    int64_t days;
    if (c->year < 1)
        return false;
    if (c->day_of_year) {
        days = days_of_civil((struct civil){c->year, 1, 1}) + c->day_of_year - 1;
    } else {
        if (c->day > days_in_month(c->year, c->month))
            return false;
        days = days_of_civil((struct civil){c->year, c->month, c->day});
    }
    int hour = c->hour;
    if (c->hour12) /* without AM or PM it is the morning */
        hour = c->hour12 % 12 + (c->afternoon == 1 ? 12 : 0);
    *out = days * MS_PER_DAY + ((hour * 60 + c->minute) * 60 + c->second) * INT64_C(1000) +
           c->micro / 1000;
    return true;
}

static bool clock_finish(const struct clock *c, struct time_parts *out)
{
    out->has_zone = c->has_zone;
    out->offset_s = c->offset_s;
    return clock_ms(c, &out->local_ms);
}

static const struct clock clock_start = {.year = 1900, .month = 1, .day = 1, .afternoon = -1};

bool strptime_parse(struct bytes format, struct bytes text, struct time_parts *out)
{
    struct clock c = clock_start;
    return take_format(format, &text, &c) && text.n == 0 && clock_finish(&c, out);
}

/* YYYY-MM-DD[ |T]HH:MM[:SS[.fraction]][zone]: nothing may be left over, lest a part of a time is
 * lost. */
static bool cql_time(struct bytes text, struct time_parts *out)
{
    struct clock c = clock_start;
    int64_t x;
    if (!take_number(&text, 4, 4, 9999, &c.year) || !take_word(&text, "-", 1) ||
        !take_number(&text, 2, 2, 12, &x) || x == 0 || !take_word(&text, "-", 1))
        return false;
    c.month = (int)x;
    if (!take_number(&text, 2, 2, 31, &x) || x == 0)
        return false;
    c.day = (int)x;
    bool blank = take_word(&text, " ", 1);
    bool letter = take_word(&text, "'T'", 3) || take_word(&text, "T", 1);
    if (text.n && text.p[0] >= '0' && text.p[0] <= '9' && (blank || letter)) {
        if (!take_number(&text, 2, 2, 23, &x) || !take_word(&text, ":", 1))
            return false;
        c.hour = (int)x;
        if (!take_number(&text, 2, 2, 59, &x))
            return false;
        c.minute = (int)x;
        if (take_word(&text, ":", 1)) {
            if (!take_number(&text, 2, 2, 59, &x))
                return false;
            c.second = (int)x;
            if (take_word(&text, ".", 1) && !take_fraction(&text, 9, &c.micro))
                return false;
        }
    } else if (letter) {
        return false;
    }
    while (text.n && text.p[0] == ' ')
        text = bytes_skip(text, 1);
    if (text.n && !take_offset(&text, &c))
        return false;
    return text.n == 0 && clock_finish(&c, out);
}

static bool plain_number(struct bytes text, int64_t *out)
{
    struct arena a;
    struct bytes v;
    arena_init(&a, 0);
    bool ok = text.n && text.n < 24 && text.p[0] != '+' &&
              type_from_text(type_native(TYPE_BIGINT), text, &a, &v, NULL) == OK && v.n == 8;
    if (ok)
        *out = (int64_t)load_be64(v.p);
    arena_free(&a);
    return ok;
}

/* [+|-]YYYY…-MM-DD with a year of any size, and nothing behind it but a midnight. */
static bool civil_date(struct bytes text, int64_t *days)
{
    int64_t year, month, day;
    bool before = text.n && text.p[0] == '-', sign = before || (text.n && text.p[0] == '+');
    if (sign)
        text = bytes_skip(text, 1);
    if (!take_number(&text, 4, sign ? 8 : 4, 99999999, &year) || !take_word(&text, "-", 1) ||
        !take_number(&text, 1, 2, 12, &month) || month == 0 || !take_word(&text, "-", 1) ||
        !take_number(&text, 1, 2, 31, &day) || day == 0)
        return false;
    if (take_word(&text, " 00:00:00", 9) || take_word(&text, "T00:00:00", 9))
        while (text.n && (text.p[0] == '.' || text.p[0] == '0'))
            text = bytes_skip(text, 1);
    year = before ? -year : year;
    if (text.n || day > days_in_month(year, (int)month))
        return false;
    *days = days_of_civil((struct civil){year, (int)month, (int)day});
    return true;
}

err_t convert_date(const struct conversion *c, struct bytes text, struct buf *out)
{
    int64_t days;
    struct time_parts parts;
    if (!civil_date(text, &days)) {
        if (!strptime_parse(c->options->timestamp_format, text, &parts) ||
            parts.local_ms % MS_PER_DAY)
            return fail_set(c->fail, ERR_INVALID,
                            "time data '%.*s' does not match format '%%Y-%%m-%%d'",
                            BYTES_FMT(text));
        days = parts.local_ms / MS_PER_DAY;
    }
    if (days < INT32_MIN || days > INT32_MAX)
        return fail_set(c->fail, ERR_INVALID, "'%.*s' is too far from 1970 for a date",
                        BYTES_FMT(text));
    buf_be32(out, (uint32_t)(days + DATE_EPOCH));
    return OK;
}

err_t convert_timestamp(const struct conversion *c, struct bytes given, struct buf *out)
{
    struct bytes text = text_trim(given);
    struct time_parts parts;
    int64_t ms;
    struct bytes format = c->options->timestamp_format;
    int64_t unit_ms = format_time_unit_ms(format);
    if (strptime_parse(format, text, &parts) || cql_time(text, &parts)) {
        if (!parts.has_zone && c->options->zone_offset_s)
            parts.offset_s =
                c->options->zone_offset_s(c->options->zone, floor_div(parts.local_ms, 1000));
        ms = parts.local_ms - parts.offset_s * INT64_C(1000);
    } else if (!plain_number(text, &ms) || (unit_ms && __builtin_mul_overflow(ms, unit_ms, &ms))) {
        return fail_set(c->fail, ERR_INVALID,
                        "can't interpret '%.*s' as a date with format %.*s or as int",
                        BYTES_FMT(given), BYTES_FMT(format));
    }
    buf_be64(out, (uint64_t)ms);
    return OK;
}
