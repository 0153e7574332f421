/* Where COPY FROM reads: files one after the other through one buffer, or lines of the shell's
 * input. Paths and glob patterns are separated by commas; a leading ~ is the home directory. What a
 * file says of itself is found at its start: a byte-order mark, the line "sep=;" of spreadsheets,
 * whether quotes tell a text from a null. */
#include "client/copy/convert.h"
#include "client/shell/copy_priv.h"
#include "client/shell/files.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    READ_BYTES = 256 * 1024,
    PEEK_BYTES_MAX = 8 * 1024 * 1024,
    RECORD_BYTES_MAX = 64 * 1024 * 1024, /* what no server takes as a row anyway */
};

void copy_source_open(struct copy_source *s, struct copy_job *j)
{
    *s = (struct copy_source){.job = j, .fd = -1, .patterns = j->statement.file};
    csv_reader_init(&s->csv, &j->options.dialect);
    s->csv.skips_spaces = j->options.number[COPY_SKIPSPACES] != 0;
    if (j->statement.file.p == NULL) {
        s->open = s->at_start = true;
        s->files = 1;
    }
}

static void close_file(struct copy_source *s)
{
    if (s->fd >= 0)
        close(s->fd);
    s->fd = -1;
    s->open = s->end_of_file = s->started = false;
    s->in.n = s->at = s->coded.n = s->failed.n = 0;
    s->path = NULL;
}

void copy_source_close(struct copy_source *s)
{
    close_file(s);
    csv_reader_free(&s->csv);
    buf_free(&s->in);
    buf_free(&s->coded);
    buf_free(&s->failed);
}

/* Is the one path another name of the other, there or not? */
static bool is_same_path(const char *a, const char *b, struct arena *arena)
{
    const char *x = strrchr(a, '/'), *y = strrchr(b, '/');
    struct stat s, t;
    if (strcmp(x ? x + 1 : a, y ? y + 1 : b) != 0)
        return false;
    a = x ? arena_cstr(arena, bytes_of(a, (size_t)(x + 1 - a))) : ".";
    b = y ? arena_cstr(arena, bytes_of(b, (size_t)(y + 1 - b))) : ".";
    return stat(a, &s) == 0 && stat(b, &t) == 0 && s.st_dev == t.st_dev && s.st_ino == t.st_ino;
}

/* Where the file is now: the ERRFILE of an earlier COPY was moved. NULL: it is this one's. */
static const char *path_now(const struct copy_source *s, const char *path)
{
    bool is_errors = s->errors && is_same_path(path, s->errors, &s->job->arena);
    return is_errors ? s->old_errors : path;
}

/* The files of the next pattern. */
static enum copy_read next_pattern(struct copy_source *s, struct buf *why)
{
    struct arena *a = &s->job->arena;
    const uint8_t *comma = memchr(s->patterns.p, ',', s->patterns.n);
    struct bytes one =
        comma ? bytes_of(s->patterns.p, (size_t)(comma - s->patterns.p)) : s->patterns;
    s->patterns = comma ? bytes_skip(s->patterns, one.n + 1) : BYTES_NULL;
    while (one.n && one.p[0] == ' ')
        one = bytes_skip(one, 1);
    while (one.n && one.p[one.n - 1] == ' ')
        one.n--;
    const char *path = path_expand(one, a), *now = path_now(s, path);
    struct stat st;
    glob_t g = {0};
    path = now ? now : path;
    if (stat(path, &st) == 0 && S_ISREG(st.st_mode)) { /* even if it has brackets in its name */
        s->matches = arena_array(a, char *, 2);
        s->matches[0] = arena_cstr(a, bytes_str(path));
        return COPY_READ_RECORD;
    }
    if (glob(path, 0, NULL, &g) != 0 || g.gl_pathc == 0) {
        buf_printf(why, "Can't open %s for reading: no matching file found",
                   arena_cstr(a, quote_as_python(one, a)));
        globfree(&g);
        return COPY_READ_ERROR;
    }
    s->matches = arena_array(a, char *, g.gl_pathc + 1);
    for (size_t i = 0; i < g.gl_pathc; i++)
        s->matches[i] = arena_cstr(a, bytes_str(g.gl_pathv[i]));
    globfree(&g);
    return COPY_READ_RECORD;
}

static enum copy_read next_file(struct copy_source *s, struct buf *why)
{
    while (s->matches == NULL || *s->matches == NULL) {
        if (s->patterns.p == NULL) {
            s->ended = true;
            return COPY_READ_END;
        }
        enum copy_read r = next_pattern(s, why);
        if (r != COPY_READ_RECORD)
            return r;
    }
    const char *name = *s->matches++, *path = path_now(s, name);
    if (path == NULL) {
        buf_printf(why, "%s is skipped: this COPY writes its failed rows there", name);
        return COPY_READ_ERROR;
    }
    s->fd = open(path, O_RDONLY | O_CLOEXEC);
    if (s->fd < 0) {
        struct bytes quoted = quote_as_python(bytes_str(path), &s->job->arena);
        buf_printf(why, "Can't open %.*s for reading: [Errno %d] %s: %.*s", BYTES_FMT(quoted),
                   errno, strerror(errno), BYTES_FMT(quoted));
        return COPY_READ_ERROR;
    }
    s->path = path;
    s->files++;
    s->open = s->at_start = true;
    return COPY_READ_RECORD;
}

/* A line of the shell's input. Inside of a record a lone point is a part of it. */
static bool read_line(struct copy_source *s, struct buf *line, struct buf *into)
{
    line->n = 0;
    if (!s->job->c->read_line || copy_cancelled(s->job) ||
        !s->job->c->read_line(s->job->c->context, line) ||
        (s->in.n == s->at && bytes_equal_str(buf_bytes(line), ".")))
        return false;
    buf_put_bytes(into, buf_bytes(line));
    if (line->n == 0 || line->p[line->n - 1] != '\n')
        buf_u8(into, '\n');
    return true;
}

/* May open quotes end in this line? Not by doubled ones. */
static bool may_close(const struct csv_dialect *d, struct bytes line)
{
    for (size_t i = 0; i < line.n; i++) {
        if (d->escape.n && line.p[i] == d->escape.p[0])
            return true;
        if (line.p[i] != d->quote.p[0])
            continue;
        if (++i == line.n || line.p[i] != d->quote.p[0])
            return true;
    }
    return false;
}

/* One line; where quotes are open as many as it takes to one that may close them, as the record is
 * read anew with each call. */
static void read_input(struct copy_source *s, struct buf *into)
{
    struct buf line = {0};
    bool is_open = s->in.n > s->at && s->csv.flaw == CSV_UNCLOSED;
    do
        s->end_of_file = !read_line(s, &line, into);
    while (is_open && !s->end_of_file && into->n <= RECORD_BYTES_MAX &&
           !may_close(&s->csv.dialect, buf_bytes(&line)));
    buf_free(&line);
}

static bool read_file(struct copy_source *s, struct buf *into, struct buf *why)
{
    size_t want = into->n > READ_BYTES ? into->n : READ_BYTES;
    buf_reserve(into, want);
    ssize_t n;
    do {
        n = read(s->fd, into->p + into->n, want);
    } while (n < 0 && errno == EINTR && !copy_cancelled(s->job));
    if (n < 0) {
        buf_printf(why, "[Errno %d] %s", errno, strerror(errno));
        return false;
    }
    s->end_of_file = n == 0;
    into->n += (size_t)n;
    return true;
}

static bool fill(struct copy_source *s, struct buf *into, struct buf *why)
{
    if (s->fd >= 0)
        return read_file(s, into, why);
    read_input(s, into);
    return true;
}

const char *copy_source_name(const struct copy_source *s)
{
    struct arena *a = &s->job->arena;
    return s->path ? arena_cstr(a, quote_as_python(bytes_str(s->path), a)) : "STDIN";
}

static bool decode(struct copy_source *s, struct buf *why)
{
    bool bad = false;
    size_t used = encoding_decode(s->encoding, buf_bytes(&s->coded), &s->in, &bad);
    s->coded.n -= used;
    memmove(s->coded.p, s->coded.p + used, s->coded.n);
    if (!bad && (s->coded.n == 0 || !s->end_of_file))
        return true;
    buf_printf(why, "%s has bytes that are not valid %s", copy_source_name(s),
               encoding_name(s->encoding));
    return false;
}

/* The first bytes of a file tell how to read the others. */
static bool start(struct copy_source *s, struct buf *why)
{
    size_t mark;
    do {
        if (!fill(s, &s->in, why))
            return false;
    } while (s->in.n < 4 && s->fd >= 0 && !s->end_of_file);
    s->started = true;
    const char *other = encoding_other_format(buf_bytes(&s->in));
    if (other) {
        buf_printf(why, "%s is %s, and COPY reads only CSV: unpack or convert it first",
                   copy_source_name(s), other);
        return false;
    }
    s->encoding = encoding_by_mark(buf_bytes(&s->in), &mark);
    if (mark == 0)
        s->encoding = s->job->options.encoding;
    s->at = mark;
    if (s->encoding == ENCODING_UTF8)
        return true;
    if (mark)
        copy_warn(s->job, "%s is encoded in %s and is read that way\n", copy_source_name(s),
                  encoding_name(s->encoding));
    if (s->fd < 0 && s->encoding != ENCODING_LATIN1 && s->encoding != ENCODING_CP1252) {
        buf_printf(why, "%s can be read only from files", encoding_name(s->encoding));
        return false; /* lines of input end in one byte */
    }
    buf_put_bytes(&s->coded, bytes_of(s->in.p + mark, s->in.n - mark));
    s->in.n = s->at = 0;
    return decode(s, why);
}

/* More bytes behind what is in the buffer. */
static bool more(struct copy_source *s, struct buf *why)
{
    if (s->at && !s->peeks) {
        memmove(s->in.p, s->in.p + s->at, s->in.n - s->at);
        s->in.n -= s->at;
        s->at = 0;
    }
    if (s->in.n > RECORD_BYTES_MAX) {
        buf_put_str(why, "a record is larger than 64 MiB; is a quote not closed?");
        return false;
    }
    if (!s->started)
        return start(s, why);
    if (s->encoding == ENCODING_UTF8)
        return fill(s, &s->in, why);
    return fill(s, &s->coded, why) && decode(s, why);
}

static enum copy_read next_in_file(struct copy_source *s, struct bytes *raw, struct buf *why)
{
    for (;;) {
        size_t used;
        struct bytes left = bytes_of(s->in.p + s->at, s->in.n - s->at);
        if (left.n && csv_read(&s->csv, left, s->end_of_file && !s->failed.n, &used)) {
            *raw = bytes_of(left.p, used);
            s->at += used;
            s->line = s->next_line;
            s->next_line += s->csv.lines;
            return COPY_READ_RECORD;
        }
        if (s->failed.n) {
            buf_put_bytes(why, buf_bytes(&s->failed));
            return COPY_READ_ERROR;
        }
        if (s->end_of_file && left.n == 0)
            return COPY_READ_END;
        if (!more(s, why))
            return COPY_READ_ERROR;
    }
}

/* An empty line, one of blanks, or one of a spreadsheet's empty rows (,,,): no row has a key of
 * nulls. */
static bool is_blank(const struct copy_source *s)
{
    const struct csv_reader *csv = &s->csv;
    if (csv->fields_count == 0)
        return true;
    if (csv->fields[0].n && (csv->fields_count > 1 || csv->fields[0].p[0] != ' '))
        return false;
    if (s->job->options.text[COPY_NULL].n)
        return false;
    for (uint32_t i = 0; i < csv->fields_count; i++)
        if (csv->fields[i].n || (csv->quoted[i] && s->quotes_tell))
            return csv->fields_count == 1 && s->job->columns_count > 1 &&
                   text_trim(csv->fields[i]).n == 0 && !csv->quoted[i];
    return true;
}

/* The line "sep=;" in front of all others is a spreadsheet's way to name the delimiter. */
static bool takes_delimiter(struct copy_source *s, struct bytes raw)
{
    raw = text_trim(raw);
    struct csv_char c;
    if (raw.n < 4 || raw.p[0] == '"' || !csv_is_mark(raw))
        return false;
    struct bytes name = bytes_skip(raw, 4);
    if (name.n == 0) /* a tab was trimmed */
        name = bytes_str("\t");
    if (csv_char_of(name, "sep", &c, NULL) != OK)
        return false;
    csv_reader_delimit(&s->csv, c);
    s->delimited = true;
    return true;
}

/* The first record that is not blank. False: it was only about the file. */
static bool first_record(struct copy_source *s, struct bytes raw)
{
    if (takes_delimiter(s, raw))
        return false;
    s->at_start = false;
    s->quotes_tell = !csv_quotes_needlessly(&s->csv, s->job->options.text[COPY_NULL]);
    return true;
}

struct copy_mark copy_source_mark(const struct copy_source *s, struct bytes raw)
{
    return (struct copy_mark){.at = (size_t)(raw.p - s->in.p), .line = s->line};
}

bool copy_source_peek(struct copy_source *s, struct copy_mark from, struct bytes *raw)
{
    struct buf why = {0};
    enum copy_read r = COPY_READ_END;
    s->peeks = true;
    while (s->at - from.at < PEEK_BYTES_MAX &&
           (r = next_in_file(s, raw, &why)) == COPY_READ_RECORD && is_blank(s))
        r = COPY_READ_END;
    s->peeks = false;
    if (s->failed.n == 0)
        buf_put_bytes(&s->failed, buf_bytes(&why));
    buf_free(&why);
    return r == COPY_READ_RECORD;
}

void copy_source_return(struct copy_source *s, struct copy_mark to, struct bytes *raw)
{
    size_t used = 0;
    csv_read(&s->csv, bytes_of(s->in.p + to.at, s->in.n - to.at), true, &used);
    *raw = bytes_of(s->in.p + to.at, used);
    s->at = to.at + used;
    s->line = to.line;
    s->next_line = to.line + s->csv.lines;
}

void copy_source_skip_file(struct copy_source *s)
{
    s->ended = s->fd < 0;
    close_file(s);
}

enum copy_read copy_source_next(struct copy_source *s, struct bytes *raw, struct buf *why)
{
    for (;;) {
        if (s->ended)
            return COPY_READ_END;
        if (!s->open) {
            enum copy_read opened = next_file(s, why);
            if (opened != COPY_READ_RECORD)
                return opened;
        }
        if (!s->started) {
            s->next_line = 1;
            s->quotes_tell = true;
            s->delimited = false;
            csv_reader_delimit(&s->csv, s->job->options.dialect.delimiter);
        }
        enum copy_read r = next_in_file(s, raw, why);
        if (r == COPY_READ_RECORD) {
            if (is_blank(s))
                continue;
            s->first = s->at_start;
            if (!s->at_start)
                return r;
            if (!first_record(s, *raw))
                continue;
            return s->job->options.number[COPY_HEADER] ? COPY_READ_HEADER : r;
        }
        copy_source_skip_file(s);
        if (r == COPY_READ_ERROR)
            return r;
    }
}
