/* See words.h. SPLIT_WORDS follows the main rules of Unicode's word boundaries (UAX 29, WB4 to
 * WB13b), with general categories in place of its own classes of characters. */
#include "cql/types/words.h"

#include <utf8proc.h>

enum sort { OTHER, LETTER, DIGIT, CONNECTOR, MARK, KATAKANA, IDEOGRAPH };

/* Takes a character off text, which is not empty. A byte that is no UTF-8 is one, and is -1. */
static int32_t take(struct bytes *text)
{
    utf8proc_int32_t c;
    utf8proc_ssize_t n = utf8proc_iterate(text->p, (utf8proc_ssize_t)text->n, &c);
    *text = bytes_skip(*text, n > 0 ? (size_t)n : 1);
    return n > 0 ? c : -1;
}

static enum sort sort_of(int32_t c)
{
    utf8proc_category_t category = utf8proc_category(c);
    if (category >= UTF8PROC_CATEGORY_MN && category <= UTF8PROC_CATEGORY_ME)
        return MARK;
    if (category == UTF8PROC_CATEGORY_ND)
        return DIGIT;
    if (category == UTF8PROC_CATEGORY_PC)
        return CONNECTOR;
    if (category < UTF8PROC_CATEGORY_LU || category > UTF8PROC_CATEGORY_LO)
        return OTHER;
    if (c >= 0x30A0 && c <= 0x30FF)
        return KATAKANA;
    bool stands_alone = (c >= 0x3040 && c <= 0x309F) || (c >= 0x3400 && c <= 0x9FFF) ||
                        (c >= 0xF900 && c <= 0xFAFF) || (c >= 0x20000 && c <= 0x3FFFF);
    return stands_alone ? IDEOGRAPH : LETTER;
}

/* True if c, with `after` behind it, goes on a word that ends in `last`: "don't", "3.14". */
static bool goes_on(enum sort last, int32_t c, struct bytes after)
{
    enum sort sort = sort_of(c);
    if (sort == MARK || last == IDEOGRAPH || sort == IDEOGRAPH)
        return sort == MARK;
    if (sort != OTHER)
        return sort == CONNECTOR || last == CONNECTOR || (sort == KATAKANA) == (last == KATAKANA);
    bool joins = c == '.' || c == '\'' || c == 0x2019 ||
                 (last == LETTER ? c == ':' || c == 0xB7 : c == ',' || c == ';');
    return joins && (last == LETTER || last == DIGIT) && after.n && sort_of(take(&after)) == last;
}

int32_t words_split_at(struct bytes delimiter)
{
    int32_t c = delimiter.n ? take(&delimiter) : 0;
    return c > 0 && delimiter.n == 0 ? c : SPLIT_NONE;
}

bool words_next(int32_t split, struct bytes *rest, struct bytes *out)
{
    while (rest->n) {
        const uint8_t *start = rest->p;
        int32_t c = take(rest);
        enum sort last = sort_of(c);
        if (split == SPLIT_WORDS ? last == OTHER || last == MARK : c == split)
            continue;
        for (struct bytes after = *rest; after.n; *rest = after) {
            c = take(&after);
            if (split == SPLIT_WORDS ? !goes_on(last, c, after) : c == split)
                break;
            if (sort_of(c) != OTHER && sort_of(c) != MARK)
                last = sort_of(c);
        }
        *out = bytes_of(start, (size_t)(rest->p - start));
        return true;
    }
    return false;
}
