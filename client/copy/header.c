/* See header.h. Headers are short: all pairs are compared. */
#include "client/copy/header.h"

#include "cql/base/ascii.h"

static uint8_t folded(uint8_t c)
{
    return c >= 'A' && c <= 'Z' ? c | 0x20 : c == ' ' || c == '-' ? '_' : c;
}

static bool alike(struct bytes cell, struct bytes name)
{
    if (cell.n != name.n)
        return false;
    for (size_t i = 0; i < cell.n; i++)
        if (folded(cell.p[i]) != folded(name.p[i]))
            return false;
    return true;
}

static uint32_t name_of(struct bytes cell, const struct bytes *names, uint32_t count)
{
    uint32_t found = HEADER_NONE, fits = 0;
    for (uint32_t i = 0; i < count; i++)
        if (bytes_equal(cell, names[i]))
            return i;
    cell = ascii_trim(cell, " \t");
    for (uint32_t i = 0; i < count; i++)
        if (alike(cell, names[i])) {
            found = i;
            fits++;
        }
    return fits == 1 ? found : HEADER_NONE;
}

void header_match(const struct bytes *cells, uint32_t count, const struct bytes *names,
                  uint32_t names_count, uint32_t *of)
{
    for (uint32_t i = 0; i < count; i++)
        of[i] = name_of(cells[i], names, names_count);
}

uint32_t header_wrong(const uint32_t *of, const bool *skip, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        if (skip[i])
            continue;
        if (of[i] == HEADER_NONE)
            return i;
        for (uint32_t k = 0; k < i; k++)
            if (!skip[k] && of[k] == of[i])
                return i;
    }
    return count;
}

char header_delimiter(const struct csv_dialect *d, struct bytes line, uint32_t count)
{
    static const char others[] = "\t;|,";
    char found = 0;
    for (int i = 0; others[i] && found == 0 && count != 1; i++) {
        struct csv_dialect other = *d;
        struct csv_reader r;
        size_t used;
        other.delimiter = (struct csv_char){{(uint8_t)others[i]}, 1};
        csv_reader_init(&r, &other);
        if (d->delimiter.p[0] != (uint8_t)others[i] && csv_read(&r, line, true, &used) &&
            (count ? r.fields_count == count : r.fields_count > 1))
            found = others[i];
        csv_reader_free(&r);
    }
    return found;
}
