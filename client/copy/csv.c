/* CSV as states over bytes: see csv.h. What it does not say is as Python's csv module (non-strict)
 * does it. A field stays a slice of the input until something has to be left out of it (a quote, an
 * escape); then it moves to the scratch buffer. */
#include "client/copy/csv.h"

#include "cql/base/ascii.h"

#include <stdlib.h>

/* The character that \t, \\ or \x01 stands for; 0: none. */
static uint8_t named_char(struct bytes text)
{
    if (text.n < 2 || text.p[0] != '\\')
        return 0;
    if (text.n == 2)
        return text.p[1] == 't' ? '\t' : text.p[1] == '\\' ? '\\' : 0;
    if (text.n != 4 || text.p[1] != 'x' || hex_digit(text.p[2]) < 0 || hex_digit(text.p[3]) < 0)
        return 0;
    int c = hex_digit(text.p[2]) << 4 | hex_digit(text.p[3]);
    return c < 0x80 ? (uint8_t)c : 0;
}

err_t csv_char_of(struct bytes text, const char *what, struct csv_char *out, struct fail *fail)
{
    static const uint8_t lengths[16] = {1, 1, 1, 1, 1, 1, 1, 1, 0, 0, 0, 0, 2, 2, 3, 4};
    uint8_t named = named_char(text);
    if (named)
        text = bytes_of(&named, 1);
    if (text.n == 0 || text.n > 4 || lengths[text.p[0] >> 4] != text.n || text.p[0] == '\n' ||
        text.p[0] == '\r')
        return fail_set(fail, ERR_INVALID, "\"%s\" must be a 1-character string", what);
    memset(out, 0, sizeof *out);
    memcpy(out->p, text.p, text.n);
    out->n = (uint8_t)text.n;
    return OK;
}

void csv_reader_delimit(struct csv_reader *r, struct csv_char delimiter)
{
    struct csv_dialect *d = &r->dialect;
    d->delimiter = delimiter;
    memset(r->special, 0, sizeof r->special);
    r->special['\n'] = r->special['\r'] = true;
    r->special[d->delimiter.p[0]] = true;
    if (d->quote.n)
        r->special[d->quote.p[0]] = true;
    if (d->escape.n)
        r->special[d->escape.p[0]] = true;
}

void csv_reader_init(struct csv_reader *r, const struct csv_dialect *dialect)
{
    *r = (struct csv_reader){.dialect = *dialect};
    csv_reader_delimit(r, dialect->delimiter);
}

void csv_reader_free(struct csv_reader *r)
{
    free(r->fields);
    free(r->quoted);
    buf_free(&r->scratch);
    *r = (struct csv_reader){0};
}

/* The field under way: a slice [start, end) of the input, or bytes of scratch from scratch_at
 * on. */
struct field {
    const uint8_t *start, *end;
    bool copied, quoted, doubles_quotes;
    bool has_escape, has_ordinary_escape;
    size_t scratch_at;
};

static void note_flaw(struct csv_reader *r, enum csv_flaw flaw)
{
    if (flaw <= r->flaw)
        return;
    r->flaw = flaw;
    r->flaw_index = r->fields_count;
}

static void field_begin(struct field *f, const uint8_t *p)
{
    *f = (struct field){.start = p, .end = p};
}

/* Appends [from, to) of the input. */
static void field_add(struct csv_reader *r, struct field *f, const uint8_t *from, const uint8_t *to)
{
    if (!f->copied && (f->end == from || f->start == f->end)) {
        if (f->start == f->end)
            f->start = from;
        f->end = to;
        return;
    }
    if (!f->copied) {
        f->copied = true;
        f->scratch_at = r->scratch.n;
        buf_put(&r->scratch, f->start, (size_t)(f->end - f->start));
    }
    buf_put(&r->scratch, from, (size_t)(to - from));
}

static void field_end(struct csv_reader *r, const struct field *f)
{
    if (f->has_escape && f->has_ordinary_escape)
        note_flaw(r, CSV_MIXED_ESCAPES);
    if (r->fields_count == r->fields_cap) {
        r->fields_cap = r->fields_cap ? r->fields_cap * 2 : 16;
        r->fields = xrealloc(r->fields, r->fields_cap * sizeof *r->fields);
        r->quoted = xrealloc(r->quoted, r->fields_cap * sizeof *r->quoted);
    }
    struct bytes v = f->copied
                         ? bytes_of(r->scratch.p + f->scratch_at, r->scratch.n - f->scratch_at)
                         : bytes_of(f->start, (size_t)(f->end - f->start));
    r->quoted[r->fields_count] = f->quoted;
    r->fields[r->fields_count++] = v;
}

/* Is c at p? Partial characters at the end of the input do not match: a record never ends there
 * unless the file does. */
static bool at(const struct csv_char *c, const uint8_t *p, const uint8_t *end)
{
    return c->n != 0 && (size_t)(end - p) >= c->n && memcmp(p, c->p, c->n) == 0;
}

/* Bytes of the line's end at p, which is \n or \r; 0: a \n may still follow the \r. */
static size_t line_end(const uint8_t *p, const uint8_t *end, bool eof)
{
    if (*p == '\n')
        return 1;
    if (end - p < 2)
        return eof ? 1 : 0;
    return p[1] == '\n' ? 2 : 1;
}

/* Bytes of what the escape character protects at p; 0: nothing. False: that is not all there
 * yet. */
static bool protected_at(const struct csv_reader *r, const uint8_t *p, const uint8_t *end, bool eof,
                         size_t *n)
{
    const struct csv_dialect *d = &r->dialect;
    *n = 0;
    if (p == end)
        return eof;
    if (*p == '\n' || *p == '\r') {
        *n = line_end(p, end, eof);
        return *n != 0;
    }
    *n = at(&d->escape, p, end)      ? d->escape.n
         : at(&d->quote, p, end)     ? d->quote.n
         : at(&d->delimiter, p, end) ? d->delimiter.n
                                     : 0;
    return *n != 0 || eof || !r->special[*p] || end - p >= 4; /* a character may be cut */
}

/* The escape character at p: adds what it protects, or itself. False: more input is needed. */
static bool escaped(struct csv_reader *r, struct field *f, const uint8_t **at_p, const uint8_t *end,
                    bool eof)
{
    const uint8_t *p = *at_p + r->dialect.escape.n;
    size_t n;
    if (!protected_at(r, p, end, eof, &n))
        return false;
    if (n && f->doubles_quotes) { /* a quote that can neither end the field nor be doubled stays */
        if (p + n == end && !eof)
            return false;
        if (!at(&r->dialect.quote, p, end) || p + n == end || r->special[p[n]])
            n = 0;
    }
    if (n == 0) {
        /* Before Python 3.10, Cassandra's cqlsh writes control characters as "\n" or "\x00". */
        f->has_ordinary_escape |= !(f->quoted && p < end && memchr("nrtx", *p, 4));
        r->keeps_escape = true;
        field_add(r, f, *at_p, p);
    } else {
        r->drops_escape = f->has_escape = true;
        r->lines += *p == '\n' || *p == '\r';
        field_add(r, f, p, p + n);
    }
    *at_p = p + n;
    return true;
}

bool csv_read(struct csv_reader *r, struct bytes in, bool eof, size_t *used)
{
    const uint8_t *p = in.p, *end = in.p + in.n;
    const struct csv_dialect *d = &r->dialect;
    const bool *special = r->special;
    struct field f;
    bool quoted = false, fresh = true; /* fresh: at the start of a field, where a quote opens */
    r->fields_count = 0;
    r->scratch.n = 0;
    r->lines = 1;
    r->flaw = CSV_SOUND;
    r->drops_escape = r->keeps_escape = false;
    if (in.n == 0)
        return false;
    if (*p == '\n' || *p == '\r') {
        *used = line_end(p, end, eof);
        return *used != 0;
    }
    buf_reserve(&r->scratch, in.n + 1); /* so that fields in it stay where they are */
    field_begin(&f, p);
    for (;;) {
        const uint8_t *run = p;
        while (end - p >= 4 && !(special[p[0]] | special[p[1]] | special[p[2]] | special[p[3]]))
            p += 4;
        while (p < end && !special[*p])
            p++;
        if (p != run) {
            field_add(r, &f, run, p);
            fresh = false;
        }
        if (p == end)
            break;
        if (at(&d->escape, p, end)) {
            fresh = false;
            if (!escaped(r, &f, &p, end, eof))
                return false;
        } else if (quoted) {
            if (!at(&d->quote, p, end)) {
                r->lines += *p == '\n';
                field_add(r, &f, p, p + 1);
                p++;
            } else if (at(&d->quote, p + d->quote.n, end)) {
                f.doubles_quotes = true;
                field_add(r, &f, p, p + d->quote.n);
                p += 2 * d->quote.n;
            } else if (end - p < 2 * d->quote.n && !eof) {
                return false;
            } else {
                quoted = f.doubles_quotes = false;
                p += d->quote.n;
                if (p < end && *p != '\n' && *p != '\r' && !at(&d->delimiter, p, end))
                    note_flaw(r, CSV_AFTER_QUOTE);
            }
        } else if (at(&d->delimiter, p, end)) {
            field_end(r, &f);
            p += d->delimiter.n;
            while (r->skips_spaces && p < end && *p == ' ')
                p++;
            field_begin(&f, p);
            fresh = true;
        } else if (*p == '\n' || *p == '\r') {
            size_t n = line_end(p, end, eof);
            if (n == 0)
                return false;
            field_end(r, &f);
            *used = (size_t)(p + n - in.p);
            return true;
        } else if (fresh && at(&d->quote, p, end)) {
            quoted = f.quoted = true;
            fresh = false;
            p += d->quote.n;
        } else {
            /* a quote inside a field, or a byte that merely starts like one of the characters */
            field_add(r, &f, p, p + 1);
            p++;
            fresh = false;
        }
    }
    if (quoted)
        note_flaw(r, CSV_UNCLOSED);
    if (!eof)
        return false;
    field_end(r, &f);
    *used = in.n;
    return true;
}

/* Most fields have nothing in them that matters: they are copied at once. */
static bool is_plain(const struct csv_dialect *d, struct bytes field)
{
    const uint8_t first[] = {d->delimiter.p[0], d->quote.p[0],
                             d->escape.n ? d->escape.p[0] : d->quote.p[0], '\n', '\r'};
    for (size_t i = 0; i < sizeof first; i++)
        if (memchr(field.p, first[i], field.n) != NULL)
            return false;
    return true;
}

bool csv_is_mark(struct bytes field)
{
    return bytes_starts_with(field, bytes_str("\xEF\xBB\xBF")) ||
           (field.n >= 5 && bytes_equal_nocase(bytes_of(field.p, 4), bytes_str("sep=")));
}

bool csv_is_formula(struct bytes field)
{
    size_t i = 0;
    while (i < field.n && (field.p[i] == '\'' || field.p[i] == ' '))
        i++;
    return i < field.n && field.p[i] && strchr("=+-@\t\r\n", field.p[i]);
}

struct bytes csv_unescape_formula(struct bytes field)
{
    return csv_is_formula(field) && field.p[0] == '\'' ? bytes_skip(field, 1) : field;
}

bool csv_quotes_needlessly(const struct csv_reader *r, struct bytes null_text)
{
    for (uint32_t i = 0; i < r->fields_count; i++) {
        struct bytes f = r->fields[i];
        if (r->quoted[i] && f.n && !bytes_equal(f, null_text) && is_plain(&r->dialect, f) &&
            f.p[0] != ' ' && f.p[f.n - 1] != ' ' && !csv_is_mark(f))
            return true;
    }
    return false;
}

/* Appends field with what has to be in front of some characters; true if it must be in quotes. */
static bool write_protected(const struct csv_dialect *d, struct bytes field, struct buf *out)
{
    bool quoted = false;
    const uint8_t *p = field.p, *end = field.p + field.n;
    while (p < end) {
        const struct csv_char *hit = NULL;
        if (at(&d->delimiter, p, end))
            hit = &d->delimiter;
        else if (at(&d->escape, p, end))
            hit = &d->escape;
        else if (at(&d->quote, p, end))
            hit = &d->quote;
        if (hit == NULL) {
            quoted |= *p == '\n' || *p == '\r';
            buf_u8(out, *p++);
            continue;
        }
        if (hit == &d->quote && !d->escape.n) {
            buf_put(out, d->quote.p, d->quote.n);
            quoted = true;
        } else if (hit != &d->delimiter) {
            buf_put(out, d->escape.p, d->escape.n);
        } else {
            quoted = true;
        }
        buf_put(out, hit->p, hit->n);
        p += hit->n;
    }
    return quoted;
}

void csv_write_field(const struct csv_dialect *d, struct bytes field, bool quoted, struct buf *out)
{
    size_t start = out->n;
    if (field.n == 0 || is_plain(d, field))
        buf_put_bytes(out, field);
    else
        quoted |= write_protected(d, field, out);
    if (!quoted)
        return;
    size_t n = out->n - start;
    buf_put(out, d->quote.p, d->quote.n);
    memmove(out->p + start + d->quote.n, out->p + start, n);
    memcpy(out->p + start, d->quote.p, d->quote.n);
    buf_put(out, d->quote.p, d->quote.n);
}

void csv_write(const struct csv_dialect *d, const struct bytes *fields, const bool *quoted,
               uint32_t count, struct buf *out)
{
    size_t start = out->n;
    for (uint32_t i = 0; i < count; i++) {
        if (i)
            buf_put(out, d->delimiter.p, d->delimiter.n);
        csv_write_field(d, fields[i], quoted && quoted[i], out);
    }
    if (count == 1 && out->n == start) {
        buf_put(out, d->quote.p, d->quote.n);
        buf_put(out, d->quote.p, d->quote.n);
    }
    buf_put_str(out, "\r\n");
}
