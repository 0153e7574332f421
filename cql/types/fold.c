/* See fold.h. */
#include "cql/types/fold.h"

#include <stdlib.h>
#include <utf8proc.h>

/* What letters look like in ASCII, after Lucene's ASCIIFoldingFilter: a row is such a text, and all
 * letters that become it. */
static const struct {
    const char *ascii, *letters;
} looks[] = {
#define X(ascii, letters) {ascii, letters},
#include "cql/types/fold.def"
#undef X
};

static bool is_ascii(struct bytes text)
{
    for (size_t i = 0; i < text.n; i++)
        if (text.p[i] >= 0x80)
            return false;
    return true;
}

/* The letter at p, of at most n bytes; its length, or 0 if there is none. */
static size_t letter_at(const uint8_t *p, size_t n, utf8proc_int32_t *letter)
{
    utf8proc_ssize_t taken = utf8proc_iterate(p, (utf8proc_ssize_t)n, letter);
    return taken > 0 ? (size_t)taken : 0;
}

static void put_letter(struct buf *out, utf8proc_int32_t letter)
{
    uint8_t bytes[4];
    buf_put(out, bytes, (size_t)utf8proc_encode_char(letter, bytes));
}

/* --- Case ------------------------------------------------------------------------------------- */

static bool is_cased(utf8proc_int32_t letter)
{
    utf8proc_category_t c = utf8proc_category(letter);
    return c == UTF8PROC_CATEGORY_LU || c == UTF8PROC_CATEGORY_LL || c == UTF8PROC_CATEGORY_LT;
}

/* Marks and the like, which do not end a word. */
static bool is_passed_over(utf8proc_int32_t letter)
{
    utf8proc_category_t c = utf8proc_category(letter);
    return c == UTF8PROC_CATEGORY_MN || c == UTF8PROC_CATEGORY_ME || c == UTF8PROC_CATEGORY_CF ||
           c == UTF8PROC_CATEGORY_LM || c == UTF8PROC_CATEGORY_SK || letter == '\'' ||
           letter == 0x2019;
}

static bool goes_on(struct bytes rest)
{
    utf8proc_int32_t letter;
    for (size_t n; (n = letter_at(rest.p, rest.n, &letter)); rest = bytes_skip(rest, n))
        if (!is_passed_over(letter))
            return is_cased(letter);
    return false;
}

/* Two letters are special: a capital sigma has another form at the end of a word, and the I with a
 * dot keeps its dot. */
static void lower(struct bytes text, struct buf *out)
{
    enum { SIGMA = 0x3A3, FINAL_SIGMA = 0x3C2, DOTTED_I = 0x130, DOT = 0x307 };
    bool in_word = false;
    utf8proc_int32_t letter;
    for (size_t n; text.n; text = bytes_skip(text, n)) {
        n = letter_at(text.p, text.n, &letter);
        if (n == 0) {
            buf_u8(out, text.p[0]);
            n = 1;
        } else if (letter == SIGMA && in_word && !goes_on(bytes_skip(text, n))) {
            put_letter(out, FINAL_SIGMA);
        } else if (letter == DOTTED_I) {
            put_letter(out, 'i');
            put_letter(out, DOT);
        } else {
            put_letter(out, utf8proc_tolower(letter));
        }
        if (n > 1 || text.p[0] < 0x80)
            in_word = is_passed_over(letter) ? in_word : is_cased(letter);
    }
}

static void lower_ascii(struct bytes text, struct buf *out)
{
    for (size_t i = 0; i < text.n; i++)
        buf_u8(out, text.p[i] >= 'A' && text.p[i] <= 'Z' ? text.p[i] + 32 : text.p[i]);
}

/* --- Accents ---------------------------------------------------------------------------------- */

/* The marks of a letter are sorted in quadratic time, so a text is composed in pieces: they end
 * between letters, or, where one has dozens of marks, between two of these. */
enum { PIECE_BYTES = 64 };

static size_t piece_bytes(struct bytes text)
{
    utf8proc_int32_t before = 0, letter = 0;
    size_t at = 0;
    for (size_t n; at < text.n && at < (size_t)2 * PIECE_BYTES; at += n ? n : 1, before = letter) {
        n = letter_at(text.p + at, text.n - at, &letter);
        if (at >= PIECE_BYTES && n && utf8proc_grapheme_break(before, letter))
            break;
    }
    return at;
}

static void compose(struct bytes text, struct buf *out)
{
    for (size_t n; text.n; text = bytes_skip(text, n)) {
        uint8_t *composed = NULL;
        n = piece_bytes(text);
        utf8proc_ssize_t got = utf8proc_map(text.p, (utf8proc_ssize_t)n, &composed,
                                            UTF8PROC_STABLE | UTF8PROC_COMPOSE);
        if (got >= 0)
            buf_put(out, composed, (size_t)got);
        else
            buf_put(out, text.p, n);
        free(composed);
    }
}

/* A table costs as much as the search for a few letters. */
enum { SEARCHED_BYTES_MAX = 32, LETTERS = 0x10000 };

/* The place in `looks` of each letter, from 1. */
static uint8_t *looks_by_letter(void)
{
    _Static_assert(sizeof looks / sizeof *looks < 256, "a place has one byte");
    uint8_t *places = xcalloc(LETTERS, 1);
    utf8proc_int32_t letter;
    for (size_t i = 0; i < sizeof looks / sizeof *looks; i++) {
        struct bytes all = bytes_str(looks[i].letters);
        for (size_t n; (n = letter_at(all.p, all.n, &letter)); all = bytes_skip(all, n))
            if (letter < LETTERS)
                places[letter] = (uint8_t)(i + 1);
    }
    return places;
}

static void to_ascii(struct bytes text, struct buf *out)
{
    uint8_t *places = text.n > SEARCHED_BYTES_MAX ? looks_by_letter() : NULL;
    utf8proc_int32_t letter = 0;
    for (size_t n; text.n; text = bytes_skip(text, n)) {
        n = text.p[0] < 0x80 ? 1 : letter_at(text.p, text.n, &letter);
        const char *ascii = NULL;
        if (places && n > 1 && letter < LETTERS && places[letter])
            ascii = looks[places[letter] - 1].ascii;
        for (size_t i = 0; !places && n > 1 && !ascii && i < sizeof looks / sizeof *looks; i++)
            if (memmem(looks[i].letters, strlen(looks[i].letters), text.p, n))
                ascii = looks[i].ascii;
        n += n == 0;
        if (ascii)
            buf_put_str(out, ascii);
        else
            buf_put(out, text.p, n);
    }
    free(places);
}

struct bytes text_fold(struct bytes text, unsigned folds, struct arena *a)
{
    if (bytes_is_null(text) || folds == 0 || text.n == 0)
        return text;
    if (is_ascii(text)) {
        if (!(folds & FOLD_CASE))
            return text;
        struct buf out = buf_in(a);
        lower_ascii(text, &out);
        return buf_bytes(&out);
    }
    static const struct {
        enum fold fold;
        void (*put)(struct bytes text, struct buf *out);
    } steps[] = {{FOLD_CASE, lower}, {FOLD_COMPOSE, compose}, {FOLD_ASCII, to_ascii}};
    for (size_t i = 0; i < sizeof steps / sizeof *steps; i++) {
        if (!(folds & steps[i].fold))
            continue;
        struct buf out = buf_in(a);
        steps[i].put(text, &out);
        text = buf_bytes(&out);
    }
    return text;
}
