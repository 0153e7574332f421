/* See custom.h. */
#include "client/copy/custom.h"

#include "client/copy/convert_priv.h"
#include "client/format/format.h"

/* The ways: of numbers by their decimal mark, of dates by what comes first. */
enum { POINT = 1, COMMA = 2, DAY_FIRST = 1, MONTH_FIRST = 2, BOTH = 3 };

/* Which of a cell's ways it is read in; 0: that is open. usual: where nothing was shown, or 0. */
static uint8_t choose(struct custom_ways *file, uint8_t ways, uint8_t usual)
{
    if (ways != BOTH)
        return file->assumed & ~ways ? 0 : ways;
    if (file->shown == 0) {
        file->assumed |= usual;
        return usual;
    }
    return file->shown == BOTH ? 0 : choose(file, file->shown, 0);
}

static bool take(struct bytes *text, const char *word)
{
    size_t n = strlen(word);
    if (text->n < n || !bytes_equal_nocase(bytes_of(text->p, n), bytes_of(word, n)))
        return false;
    *text = bytes_skip(*text, n);
    return true;
}

static struct bytes take_digits(struct bytes *text)
{
    struct bytes digits = bytes_of(text->p, 0);
    while (digits.n < text->n && text->p[digits.n] >= '0' && text->p[digits.n] <= '9')
        digits.n++;
    *text = bytes_skip(*text, digits.n);
    return digits;
}

/* --- Numbers ---------------------------------------------------------------------------------- */

static bool is_integer(const struct type *t)
{
    return t->id == TYPE_TINYINT || t->id == TYPE_SMALLINT || t->id == TYPE_INT ||
           t->id == TYPE_BIGINT || t->id == TYPE_COUNTER || t->id == TYPE_VARINT;
}

static bool is_number(const struct type *t)
{
    return is_integer(t) || t->id == TYPE_FLOAT || t->id == TYPE_DOUBLE || t->id == TYPE_DECIMAL;
}

/* Also a typographer's minus, and a bookkeeper's: (3.75), 3.75-. */
static const char *take_sign(struct bytes *text)
{
    uint8_t last = text->n > 1 ? text->p[text->n - 1] : 0;
    if (last == '-' || (last == ')' && take(text, "("))) {
        text->n--;
        return "-";
    }
    return take(text, "-") || take(text, "\u2212") ? "-" : take(text, "+") ? "+" : "";
}

/* [sign] digits, perhaps in groups of three [mark digits] [exponent]. Appends it, if out is not
 * NULL, with a point and without groups. */
static bool read_number(struct bytes text, uint8_t way, struct buf *out)
{
    const char *const marks[] = {way == POINT ? "," : ".", " ", "'", "\u00a0", "\u202f", "\u2019"};
    const char *sign = take_sign(&text);
    struct bytes first = take_digits(&text);
    if (first.n == 0)
        return false;
    if (out)
        buf_printf(out, "%s%.*s", sign, BYTES_FMT(first));
    for (size_t i = 0; text.n > 3 && first.n <= 3 && first.p[0] != '0' && i < 6; i++) {
        size_t before = text.n;
        while (take(&text, marks[i])) {
            struct bytes group = take_digits(&text);
            if (group.n != 3)
                return false;
            if (out)
                buf_put_bytes(out, group);
        }
        if (text.n != before)
            break;
    }
    bool has_fraction = take(&text, way == POINT ? "." : ",");
    if (out)
        buf_printf(out, "%s%.*s", has_fraction ? "." : "", BYTES_FMT(text));
    if (has_fraction && take_digits(&text).n == 0)
        return false;
    if (has_fraction && take(&text, "e")) {
        if (!take(&text, "-"))
            take(&text, "+");
        return take_digits(&text).n && text.n == 0;
    }
    return text.n == 0;
}

static bool has(struct bytes text, char c)
{
    return text.n && memchr(text.p, c, text.n) != NULL;
}

static bool ends_in_zeros(struct bytes text)
{
    take_sign(&text);
    return text.n >= 3 && memcmp(text.p + text.n - 3, "000", 3) == 0;
}

/* 0: it is no such number. */
static uint8_t number_ways(const struct type *t, struct bytes text)
{
    uint8_t ways =
        (uint8_t)(POINT * read_number(text, POINT, NULL) | COMMA * read_number(text, COMMA, NULL));
    /* A whole number is 1250 and not 1,25. */
    if (ways == BOTH && is_integer(t) && has(text, ',') && !ends_in_zeros(text))
        return POINT;
    return ways;
}

static enum custom_cell note_number(struct custom *c, const struct type *t, struct bytes text)
{
    size_t points = 0, others = 0;
    for (size_t i = 0; i < text.n; i++) {
        points += text.p[i] == '.';
        others +=
            (text.p[i] < '0' || text.p[i] > '9') && text.p[i] != '.' && (i || text.p[i] != '-');
    }
    uint8_t ways = points + others ? number_ways(t, text) : 0;
    if (ways == BOTH)
        return points || has(text, ',') ? CUSTOM_OPEN : CUSTOM_READ;
    c->numbers.shown |= ways;
    return ways == 0 || (ways == POINT && others == 0) ? CUSTOM_PLAIN : CUSTOM_READ;
}

static bool plain_number(struct custom *c, const struct type *t, struct bytes text,
                         struct bytes *out, struct arena *a)
{
    uint8_t ways = number_ways(t, text), way = POINT;
    bool has_comma = has(text, ',');
    if (ways == 0)
        return true;
    if (has_comma || has(text, '.')) {
        bool is_plain = ways == BOTH && !has_comma && (!is_integer(t) || ends_in_zeros(text));
        way = choose(&c->numbers, ways, is_plain ? POINT : 0);
    }
    if (way == 0) {
        *out = bytes_str("use WITH DECIMALSEP = '.' AND THOUSANDSSEP = ',' for 1,250.5, or WITH "
                         "DECIMALSEP = ',' AND THOUSANDSSEP = '.' for 1.250,5");
        return false;
    }
    struct buf plain = buf_in(a);
    read_number(text, way, &plain);
    *out = buf_bytes(&plain);
    return true;
}

/* --- Dates ------------------------------------------------------------------------------------ */

struct date {
    int parts[3];     /* as they stand */
    size_t digits[3]; /* of each; 0: a month's name */
    uint8_t mark;     /* behind the first */
    bool has_time;
    int hour, minute, second;
    struct bytes fraction, zone; /* as they stand; the first with its point */
};

/* -1: there is none, or one of more than four digits. */
static int take_int(struct bytes *text, size_t *digits_out)
{
    struct bytes digits = take_digits(text);
    int x = 0;
    for (size_t i = 0; i < digits.n && i < 4; i++)
        x = x * 10 + (digits.p[i] - '0');
    if (digits_out)
        *digits_out = digits.n;
    return digits.n == 0 || digits.n > 4 ? -1 : x;
}

static void skip_any(struct bytes *text, const char *marks)
{
    while (text->n && text->p[0] && strchr(marks, text->p[0]))
        *text = bytes_skip(*text, 1);
}

/* H:MM[:SS[.fraction]] [AM|PM], and whatever follows. */
static bool take_time(struct bytes text, struct date *d)
{
    d->has_time = true;
    d->hour = take_int(&text, NULL);
    d->minute = take(&text, ":") ? take_int(&text, NULL) : -1;
    d->second = take(&text, ":") ? take_int(&text, NULL) : 0;
    d->fraction = bytes_of(text.p, 0);
    if (take(&text, "."))
        d->fraction.n = 1 + take_digits(&text).n;
    text = text_trim(text);
    if (!take(&text, "\u202f")) /* the no-break spaces that Java and browsers write */
        take(&text, "\u00a0");
    bool is_late = take(&text, "PM");
    if (is_late || take(&text, "AM"))
        d->hour = d->hour < 1 || d->hour > 12 ? -1 : d->hour % 12 + 12 * is_late;
    d->zone = text;
    return d->hour >= 0 && d->minute >= 0 && d->second >= 0;
}

static bool parse_date(struct bytes text, struct date *d)
{
    *d = (struct date){0};
    if (time_take_weekday(&text))
        skip_any(&text, ", ");
    for (int i = 0; i < 3; i++) {
        d->parts[i] = i < 2 ? time_take_month(&text) : 0;
        if (d->parts[i] == 0 && (d->parts[i] = take_int(&text, &d->digits[i])) < 0)
            return false;
        if (i == 0 && text.n)
            d->mark = text.p[0];
        if (i < 2)
            skip_any(&text, "./-, ");
    }
    size_t before = text.n;
    skip_any(&text, ", T");
    return before == 0 || (text.n < before && take_time(text, d));
}

enum { YEAR_FIRST = 4, CENTURY_OPEN = 8 };

/* DAY_FIRST, MONTH_FIRST or both; one of the two above; or 0: it is no date. */
static uint8_t date_ways(const struct date *d)
{
    const int *p = d->parts;
    if (d->digits[1] > 2 || (d->digits[0] == 0 && d->digits[1] == 0))
        return 0;
    if (d->digits[0] == 4)
        return d->digits[2] <= 2 ? YEAR_FIRST : 0;
    if (d->digits[0] > 2 || (d->digits[2] != 4 && d->digits[2] != 2))
        return 0;
    uint8_t ways = (uint8_t)(DAY_FIRST * (d->digits[0] && p[0] <= 31 && p[1] >= 1 && p[1] <= 12) |
                             MONTH_FIRST * (d->digits[1] && p[1] <= 31 && p[0] >= 1 && p[0] <= 12));
    return ways && d->digits[2] == 2 ? CENTURY_OPEN : ways;
}

/* Whether its order of day and month says anything of other dates, and depends on them. */
static bool has_order(const struct date *d, uint8_t ways)
{
    return ways <= BOTH && d->digits[0] && d->digits[1] && d->parts[0] != d->parts[1];
}

/* 0: it is to be left as it is. */
static uint8_t date_of(const struct custom *c, struct bytes text, struct date *d)
{
    struct time_parts ignored;
    bool is_iso =
        text.n >= 10 && text.p[4] == '-' && text.p[7] == '-' &&
        (text.n == 10 || (text.n >= 16 && text.p[13] == ':' && !has(text, 'M') && !has(text, 'm')));
    if (is_iso || !parse_date(text, d) || strptime_parse(c->time_format, text, &ignored))
        return 0;
    return date_ways(d);
}

static enum custom_cell note_date(struct custom *c, struct bytes text)
{
    struct date d;
    uint8_t ways = date_of(c, text, &d);
    if (ways == 0)
        return CUSTOM_PLAIN;
    if (has_order(&d, ways) && ways == BOTH)
        return CUSTOM_OPEN;
    if (has_order(&d, ways))
        c->dates.shown |= ways;
    return CUSTOM_READ;
}

static struct bytes date_advice(const struct date *d, struct arena *a)
{
    const char *year = d->digits[2] == 2 ? "%y" : "%Y", *time = d->has_time ? " %H:%M…" : "";
    char m = d->mark && strchr("./-", d->mark) ? (char)d->mark : ' ';
    if (d->digits[0] == 0 || d->digits[1] == 0)
        return arena_printf(a, "WITH DATETIMEFORMAT = '%s%c%s%c%%y%s' ends with the year",
                            d->digits[0] ? "%d" : "%b", m, d->digits[0] ? "%b" : "%d", m, time);
    return arena_printf(a,
                        "WITH DATETIMEFORMAT = '%%d%c%%m%c%s%s' begins with the day, "
                        "'%%m%c%%d%c%s%s' with the month",
                        m, m, year, time, m, m, year, time);
}

static bool plain_date(struct custom *c, struct bytes text, struct bytes *out, struct arena *a)
{
    struct date d;
    uint8_t way = date_of(c, text, &d);
    if (way == 0)
        return true;
    if (has_order(&d, way))
        way = choose(&c->dates, way, d.mark == '.' ? DAY_FIRST : 0);
    if (way == 0 || way == CENTURY_OPEN) {
        *out = date_advice(&d, a);
        return false;
    }
    const int *p = d.parts;
    struct buf plain = buf_in(a);
    buf_printf(&plain, "%04d-%02d-%02d", p[way == YEAR_FIRST ? 0 : 2],
               p[way == MONTH_FIRST ? 0 : 1],
               p[way == YEAR_FIRST    ? 2
                 : way == MONTH_FIRST ? 1
                                      : 0]);
    if (d.has_time)
        buf_printf(&plain, " %02d:%02d:%02d%.*s%.*s", d.hour, d.minute, d.second,
                   BYTES_FMT(d.fraction), BYTES_FMT(d.zone));
    *out = buf_bytes(&plain);
    return true;
}

/* --- Whole numbers as timestamps -------------------------------------------------------------- */

/* Unless the format gives its unit, a number that looks like another form of time has two ways. */
#define OR_MS ", and WITH DATETIMEFORMAT = '%Q' reads milliseconds since 1970"

static bool is_compact_date(struct bytes digits)
{
    static const int least[] = {19, 0, 1, 1, 0, 0, 0}, most[] = {20, 99, 12, 31, 23, 59, 59};
    for (size_t i = 0; i < digits.n / 2; i++) {
        int pair = (digits.p[2 * i] - '0') * 10 + digits.p[2 * i + 1] - '0';
        if (pair < least[i] || pair > most[i])
            return false;
    }
    return true;
}

/* Returns advice if the digits are a time of the years 1900 to 2100 in another form than
 * milliseconds, else NULL. As milliseconds, they are in 1970, in 1976 or centuries ahead. */
static const char *other_meaning(struct bytes digits)
{
    static const char *const dates[] = {
        [8] = "WITH DATETIMEFORMAT = '%Y%m%d' reads a date" OR_MS,
        [12] = "WITH DATETIMEFORMAT = '%Y%m%d%H%M' reads a date and a time" OR_MS,
        [14] = "WITH DATETIMEFORMAT = '%Y%m%d%H%M%S' reads a date and a time" OR_MS};
    static const struct {
        int64_t least, most;
        const char *advice;
    } counts[] = {
        {10000, 73050, "if these are a spreadsheet's days, format them as dates there" OR_MS},
        {100000000, 4102444800, "WITH DATETIMEFORMAT = '%s' reads seconds" OR_MS},
        {INT64_C(300000000) * 1000000, INT64_C(4102444800) * 1000000,
         "if these are microseconds, divide them by 1000" OR_MS},
        {INT64_C(300000000) * 1000000000, INT64_C(4102444800) * 1000000000,
         "if these are nanoseconds, divide them by 1000000" OR_MS}};
    int64_t n = 0;
    for (size_t i = 0; i < digits.n; i++)
        if (__builtin_mul_overflow(n, 10, &n) || __builtin_add_overflow(n, digits.p[i] - '0', &n))
            return NULL;
    if (digits.n < sizeof dates / sizeof *dates && dates[digits.n] && is_compact_date(digits))
        return dates[digits.n];
    for (size_t i = 0; i < sizeof counts / sizeof *counts; i++)
        if (n >= counts[i].least && n <= counts[i].most)
            return counts[i].advice;
    return NULL;
}

static bool is_whole_time(const struct type *t, struct bytes text)
{
    take(&text, "-");
    return t->id == TYPE_TIMESTAMP && take_digits(&text).n && text.n == 0;
}

/* Returns NULL unless the number has two meanings. */
static const char *whole_time_advice(const struct custom *c, struct bytes text)
{
    struct time_parts ignored;
    const char *advice =
        text.p[0] == '-' || format_time_unit_ms(c->time_format) ? NULL : other_meaning(text);
    return advice && !strptime_parse(c->time_format, text, &ignored) ? advice : NULL;
}

/* --- Cells ------------------------------------------------------------------------------------ */

struct custom custom_of(struct bytes time_format, bool numbers_are_told)
{
    uint8_t first = bytes_starts_with(time_format, bytes_str("%d"))   ? DAY_FIRST
                    : bytes_starts_with(time_format, bytes_str("%m")) ? MONTH_FIRST
                                                                      : 0;
    return (struct custom){
        .dates.shown = first, .numbers_are_told = numbers_are_told, .time_format = time_format};
}

static bool is_date(const struct type *t)
{
    return t->id == TYPE_DATE || t->id == TYPE_TIMESTAMP;
}

enum custom_cell custom_note(struct custom *c, const struct type *t, struct bytes cell)
{
    if (is_whole_time(t, text_trim(cell)))
        return whole_time_advice(c, text_trim(cell)) ? CUSTOM_READ : CUSTOM_PLAIN;
    if (is_date(t))
        return note_date(c, text_trim(cell));
    return is_number(t) && !c->numbers_are_told ? note_number(c, t, text_trim(cell)) : CUSTOM_PLAIN;
}

bool custom_read(struct custom *c, const struct type *t, struct bytes *cell, struct arena *a)
{
    if (custom_note(c, t, *cell) == CUSTOM_PLAIN)
        return true;
    if (is_whole_time(t, text_trim(*cell))) {
        *cell = bytes_str(whole_time_advice(c, text_trim(*cell)));
        return false;
    }
    return is_date(t) ? plain_date(c, text_trim(*cell), cell, a)
                      : plain_number(c, t, text_trim(*cell), cell, a);
}
