/* See amount.h. */
#include "cql/base/amount.h"

#include <stdlib.h>

/* clang-format off */
static const struct amount_unit units[] = {
    {"ns", 0}, {"us", 1}, {"ms", 1000}, {"s", 1000000}, {"m", 60000000}, {"h", 3600000000},
    {"d", 86400000000}, {0},
    {"B", 1}, {"KiB", 1 << 10}, {"MiB", 1 << 20}, {"GiB", 1 << 30}, {0},
    {"B/s", 1}, {"KiB/s", 1 << 10}, {"MiB/s", 1 << 20}, {0},
    {"Mbit/s", 125000}, {0}, /* of older names only */
};
/* clang-format on */

const struct amount_unit *amount_unit(const char *text)
{
    for (size_t i = 0; i < sizeof units / sizeof *units; i++)
        if (units[i].name && bytes_equal_str(bytes_of(text, strcspn(text, " ")), units[i].name))
            return &units[i];
    return NULL;
}

void amount_bounds(const char *text, int64_t *least, int64_t *most)
{
    const char *dots = strstr(text, "..");
    if (dots)
        *least = strtoll(text + strcspn(text, "-0123456789"), NULL, 10);
    if (dots && dots[2] > ' ')
        *most = strtoll(dots + 2, NULL, 10);
}

bool amount_take_number(struct bytes *text, bool is_signed, int64_t *out)
{
    bool negative = is_signed && text->n && text->p[0] == '-';
    size_t i = negative, start = negative;
    int64_t v = 0;
    for (; i < text->n && text->p[i] >= '0' && text->p[i] <= '9'; i++)
        if (__builtin_mul_overflow(v, 10, &v) || __builtin_sub_overflow(v, text->p[i] - '0', &v))
            return false;
    if (i == start || (!negative && v == INT64_MIN))
        return false;
    *out = negative ? v : -v; /* counted below zero, where there is one more */
    *text = bytes_skip(*text, i);
    return true;
}

bool amount_parse(struct bytes text, const struct amount_unit *least, const char *bare, int64_t per,
                  int64_t *out)
{
    int64_t n;
    if (!amount_take_number(&text, false, &n))
        return false;
    if (bare && text.n == 0)
        text = bytes_str(bare);
    for (const struct amount_unit *u = least; u->name; u++)
        if (bytes_equal_str(text, u->name))
            return u->factor ? !__builtin_mul_overflow(n, u->factor / per, out)
                             : (*out = n / 1000 / per, true);
    return false;
}

const char *amount_shorten(int64_t *n, const struct amount_unit *least)
{
    const struct amount_unit *u = least;
    for (; *n && u[1].name && *n % (u[1].factor / u->factor) == 0; u++)
        *n /= u[1].factor / u->factor;
    return u->name;
}
