/* See encoding.h. Windows-1252 is Latin-1 but for 0x80 to 0x9F:
 * https://encoding.spec.whatwg.org/#windows-1252, without the five bytes that mean nothing
 * there. */
#include "client/copy/encoding.h"

#include "cql/base/utf8.h"
#include "cql/types/ops.h"

static const struct {
    const char *name; /* in messages */
    const char *names[4];
} encodings[] = {
    [ENCODING_UTF8] = {"UTF-8", {"utf8", "utf8sig", "ascii"}},
    [ENCODING_UTF16LE] = {"UTF-16", {"utf16", "utf16le"}},
    [ENCODING_UTF16BE] = {"UTF-16 (big endian)", {"utf16be"}},
    [ENCODING_UTF32LE] = {"UTF-32", {"utf32", "utf32le"}},
    [ENCODING_UTF32BE] = {"UTF-32 (big endian)", {"utf32be"}},
    [ENCODING_LATIN1] = {"Latin-1", {"latin1", "iso88591", "l1"}},
    [ENCODING_CP1252] = {"Windows-1252", {"cp1252", "windows1252"}},
};

static const uint16_t windows[32] = {
    0x20AC, 0,      0x201A, 0x0192, 0x201E, 0x2026, 0x2020, 0x2021, 0x02C6, 0x2030, 0x0160,
    0x2039, 0x0152, 0,      0x017D, 0,      0,      0x2018, 0x2019, 0x201C, 0x201D, 0x2022,
    0x2013, 0x2014, 0x02DC, 0x2122, 0x0161, 0x203A, 0x0153, 0,      0x017E, 0x0178,
};

const char *encoding_name(enum encoding e)
{
    return encodings[e].name;
}

bool encoding_by_name(struct bytes name, enum encoding *out)
{
    uint8_t plain[16];
    size_t n = 0;
    for (size_t i = 0; i < name.n; i++) {
        if (name.p[i] == '-' || name.p[i] == '_' || name.p[i] == ' ')
            continue;
        if (n == sizeof plain)
            return false;
        plain[n++] = name.p[i];
    }
    for (size_t e = 0; e < sizeof encodings / sizeof *encodings; e++)
        for (int i = 0; i < 4 && encodings[e].names[i]; i++)
            if (bytes_equal_nocase(bytes_of(plain, n), bytes_str(encodings[e].names[i]))) {
                *out = (enum encoding)e;
                return true;
            }
    return false;
}

enum encoding encoding_by_mark(struct bytes start, size_t *mark_bytes)
{
    static const struct {
        const char *mark;
        uint8_t bytes;
        enum encoding encoding;
    } marks[] = {{"\xEF\xBB\xBF", 3, ENCODING_UTF8},
                 {"\xFF\xFE\0\0", 4, ENCODING_UTF32LE}, /* before UTF-16, whose mark it has too */
                 {"\0\0\xFE\xFF", 4, ENCODING_UTF32BE},
                 {"\xFF\xFE", 2, ENCODING_UTF16LE},
                 {"\xFE\xFF", 2, ENCODING_UTF16BE}};
    for (size_t i = 0; i < sizeof marks / sizeof *marks; i++)
        if (bytes_starts_with(start, bytes_of(marks[i].mark, marks[i].bytes))) {
            *mark_bytes = marks[i].bytes;
            return marks[i].encoding;
        }
    *mark_bytes = 0;
    return ENCODING_UTF8;
}

static uint32_t unit(const uint8_t *p, unsigned width, bool big)
{
    uint32_t v = 0;
    for (unsigned i = 0; i < width; i++)
        v = v << 8 | p[big ? i : width - 1 - i];
    return v;
}

static size_t decode_wide(struct bytes b, unsigned width, bool big, struct buf *out, bool *bad)
{
    size_t i = 0;
    for (; i + width <= b.n; i += width) {
        uint32_t c = unit(b.p + i, width, big);
        if (width == 2 && c >= 0xD800 && c < 0xDC00) {
            if (i + 4 > b.n)
                break;
            uint32_t low = unit(b.p + i + 2, 2, big);
            if (low >= 0xDC00 && low < 0xE000) {
                c = 0x10000 + ((c - 0xD800) << 10) + (low - 0xDC00);
                i += 2;
            }
        }
        if (c > 0x10FFFF || (c >= 0xD800 && c < 0xE000)) {
            c = 0xFFFD;
            *bad = true;
        }
        utf8_put(out, c);
    }
    return i;
}

size_t encoding_decode(enum encoding e, struct bytes text, struct buf *out, bool *bad)
{
    buf_reserve(out, text.n * 2 + 4);
    switch (e) {
    case ENCODING_UTF16LE: return decode_wide(text, 2, false, out, bad);
    case ENCODING_UTF16BE: return decode_wide(text, 2, true, out, bad);
    case ENCODING_UTF32LE: return decode_wide(text, 4, false, out, bad);
    case ENCODING_UTF32BE: return decode_wide(text, 4, true, out, bad);
    case ENCODING_UTF8:
    case ENCODING_LATIN1:
    case ENCODING_CP1252: break;
    }
    for (size_t i = 0; i < text.n; i++) {
        uint32_t c = text.p[i];
        if (e == ENCODING_CP1252 && c >= 0x80 && c < 0xA0)
            c = windows[c - 0x80];
        *bad |= c == 0 && text.p[i] != 0;
        utf8_put(out, c == 0 && text.p[i] != 0 ? 0xFFFD : c);
    }
    return text.n;
}

size_t encoding_valid_utf8(struct bytes text)
{
    size_t i = 0;
    while (i < text.n) {
        uint8_t c = text.p[i];
        size_t n = c < 0x80 ? 1 : c < 0xE0 ? 2 : c < 0xF0 ? 3 : 4;
        if (i + n > text.n || (n > 1 && !utf8_valid(bytes_of(text.p + i, n))))
            break;
        i += n;
    }
    return i;
}

/* Each beginning has a byte that no text has there, or is too long to be chance. */
static const struct {
    const char *what, *beginning, *suffix;
} other_formats[] = {
    {"compressed with gzip", "\x1f\x8b", ".gz"},
    {"compressed with zstd", "\x28\xb5\x2f\xfd", ".zst"},
    {"compressed with xz", "\3757zXZ", ".xz"},
    {"compressed with bzip2", "BZh91AY&SY", ".bz2"},
    {"compressed with lz4", "\x04\x22\x4d\x18", ".lz4"},
    {"a ZIP archive or a spreadsheet", "PK\3\4", ".zip"},
    {"a spreadsheet", "\xd0\xcf\x11\xe0", ".xls"},
    {"a spreadsheet", NULL, ".xlsx"},
    {"a spreadsheet", NULL, ".ods"},
    {"in Parquet format", "PAR1\x15", ".parquet"},
    {"in Avro format", "Obj\1", ".avro"},
    {"in ORC format", NULL, ".orc"},
    {"in Arrow format", NULL, ".arrow"},
    {"in Arrow format", NULL, ".feather"},
    {"in JSON format", NULL, ".json"},
    {"in JSON format", NULL, ".jsonl"},
    {"in JSON format", NULL, ".ndjson"},
};

const char *encoding_other_format(struct bytes start)
{
    for (size_t i = 0; i < sizeof other_formats / sizeof *other_formats; i++)
        if (other_formats[i].beginning &&
            bytes_starts_with(start, bytes_str(other_formats[i].beginning)))
            return other_formats[i].what;
    return NULL;
}

const char *encoding_other_format_of_name(struct bytes name)
{
    for (size_t i = 0; i < sizeof other_formats / sizeof *other_formats; i++) {
        struct bytes suffix = bytes_str(other_formats[i].suffix);
        if (name.n > suffix.n && bytes_equal_nocase(bytes_skip(name, name.n - suffix.n), suffix))
            return other_formats[i].what;
    }
    return NULL;
}
