/* COPY FROM: which cell of a record goes to which column. A list of columns in the statement
 * decides; without one the header does, and without that the table's order. A file whose header
 * says something else is refused. Each file has a header of its own, which may stand below titles:
 * those after the first may have their cells in another order, but not other columns, as the
 * statement that inserts them is one. */
#include "client/copy/header.h"
#include "client/shell/copy_from_priv.h"

/* --- names ------------------------------------------------------------------------------------ */

static bool is_skipped(struct bytes list, struct bytes name)
{
    while (list.n) {
        const uint8_t *comma = memchr(list.p, ',', list.n);
        struct bytes one = comma ? bytes_of(list.p, (size_t)(comma - list.p)) : list;
        list = comma ? bytes_skip(list, one.n + 1) : BYTES_NULL;
        if (bytes_equal(text_trim(one), text_trim(name)))
            return true;
    }
    return false;
}

static struct bytes joined(struct copy_job *j, const struct bytes *names, uint32_t count)
{
    struct buf out = buf_in(&j->arena);
    for (uint32_t i = 0; i < count; i++)
        buf_printf(&out, "%s%.*s", i ? ", " : "", BYTES_FMT(names[i]));
    return buf_bytes(&out);
}

/* The cells of the record that was read last, without the empty ones that a delimiter at the end of
 * the line makes. */
static struct bytes *header_cells(struct import *im, uint32_t *count)
{
    const struct csv_reader *csv = &im->source.csv;
    struct arena *a = &im->j->arena;
    struct bytes *cells = arena_array(a, struct bytes, csv->fields_count + 1);
    *count = csv->fields_count;
    while (*count > 1 && text_trim(csv->fields[*count - 1]).n == 0)
        --*count;
    for (uint32_t i = 0; i < *count; i++)
        cells[i] = arena_dup(a, csv->dialect.escapes_formulas ? csv_unescape_formula(csv->fields[i])
                                                              : csv->fields[i]);
    return cells;
}

/* --- headers ---------------------------------------------------------------------------------- */

struct header {
    struct bytes *cells;
    uint32_t count;
    uint32_t *column; /* of each cell: which one of the table's */
    bool *skip;
    uint32_t known; /* how many cells are columns */
    uint32_t wrong; /* a cell that is no column or one again; count: none */
};

static struct header match_header(struct import *im)
{
    struct copy_job *j = im->j;
    struct header h = {0};
    struct bytes *names = arena_array(&j->arena, struct bytes, j->columns_count);
    h.cells = header_cells(im, &h.count);
    h.column = arena_array(&j->arena, uint32_t, h.count + 1);
    h.skip = arena_array(&j->arena, bool, h.count + 1);
    for (uint32_t i = 0; i < j->columns_count; i++)
        names[i] = j->columns[i].name;
    for (uint32_t i = 0; i < h.count; i++)
        h.skip[i] = is_skipped(j->options.text[COPY_SKIPCOLS], h.cells[i]);
    header_match(h.cells, h.count, names, j->columns_count, h.column);
    for (uint32_t i = 0; i < h.count; i++)
        h.skip[i] |= h.column[i] != HEADER_NONE &&
                     is_skipped(j->options.text[COPY_SKIPCOLS], names[h.column[i]]);
    h.skip[0] |= h.count > 1 && h.cells[0].n == 0; /* the row numbers of pandas and R */
    for (uint32_t i = 0; i < h.count; i++)
        h.known += h.column[i] != HEADER_NONE;
    h.wrong = header_wrong(h.column, h.skip, h.count);
    return h;
}

static const char *delimiter_name(char c)
{
    return c == ';' ? "';'" : c == '\t' ? "'\\t'" : c == '|' ? "'|'" : "','";
}

/* The record that was read last as a header. If it names columns only when it is cut at another
 * delimiter, and none was asked for, that is *other_out: nothing else could be meant. Else 0. */
static struct header match_anyhow(struct import *im, struct bytes raw, char *other_out)
{
    struct csv_reader *csv = &im->source.csv;
    struct header h = match_header(im);
    struct csv_char asked = csv->dialect.delimiter;
    size_t used;
    *other_out = 0;
    if (h.count != 1 || h.wrong == 1 || im->j->options.given[COPY_DELIMITER])
        return h;
    char other = header_delimiter(&csv->dialect, raw, 0);
    if (other == 0)
        return h;
    csv_reader_delimit(csv, (struct csv_char){{(uint8_t)other}, 1});
    struct header cut = csv_read(csv, raw, true, &used) ? match_header(im) : h;
    csv_reader_delimit(csv, asked);
    if (cut.wrong < cut.count && cut.known < 2)
        return h;
    *other_out = other;
    return cut;
}

/* How many cells of the record that was read last have something in them; none of a comment. */
static uint32_t filled_cells(const struct csv_reader *csv)
{
    uint32_t filled = 0;
    for (uint32_t i = 0; i < csv->fields_count; i++)
        filled += text_trim(csv->fields[i]).n != 0;
    return filled && bytes_starts_with(text_trim(csv->fields[0]), bytes_str("#")) ? 0 : filled;
}

/* A file's first record, h, is no plain header. Looks for a better one below it: the first that
 * names more columns, and several, and has little else. Lines above it that are as full as it is
 * may be a header with rows: then it is said that the file cannot be read, and *found_out is
 * left. */
static bool look_below(struct import *im, const struct header *h, struct bytes raw,
                       struct copy_mark *found_out)
{
    enum { TITLES_MAX = 100 };
    struct copy_source *s = &im->source;
    const struct copy_mark first = *found_out;
    uint32_t filled[TITLES_MAX] = {filled_cells(&s->csv)}, full = 0;
    for (uint32_t n = 1; n < TITLES_MAX && copy_source_peek(s, first, &raw); n++) {
        char other;
        filled[n] = filled_cells(&s->csv);
        struct header below = match_anyhow(im, raw, &other);
        if (below.known <= h->known || 2 * below.known <= below.count ||
            (below.known < 2 && (im->j->columns_count > 1 || n > 1)))
            continue;
        for (uint32_t i = 0; i < n; i++)
            full += filled[i] == below.count;
        if (full > 1) {
            copy_fail(im->j,
                      "%s was skipped: line %llu looks like a header, but the lines above it look "
                      "like rows\n",
                      copy_source_name(s), (unsigned long long)s->line);
            return false;
        }
        copy_warn(im->j, "the header of %s is in line %llu; the lines above it were skipped\n",
                  copy_source_name(s), (unsigned long long)s->line);
        *found_out = copy_source_mark(s, raw);
        im->titles += n;
        break;
    }
    return true;
}

/* Finds the header of the file whose first record was read last; it is then the record that was
 * read last, and *raw. False: it was said why the file cannot be read. */
static bool read_header(struct import *im, struct bytes *raw, struct header *out)
{
    struct copy_job *j = im->j;
    struct copy_source *s = &im->source;
    struct copy_mark at = copy_source_mark(s, *raw);
    char other;
    *out = match_anyhow(im, *raw, &other);
    if (out->wrong < out->count || (out->count == 1 && j->names_count > 1)) {
        if (!look_below(im, out, *raw, &at))
            return false;
        copy_source_return(s, at, raw);
        *out = match_anyhow(im, *raw, &other);
    }
    if (other) {
        csv_reader_delimit(&s->csv, (struct csv_char){{(uint8_t)other}, 1});
        s->delimited = true;
        copy_warn(j,
                  "%s uses %s as its delimiter and was read that way; specify WITH DELIMITER = %s "
                  "to avoid this warning\n",
                  copy_source_name(s), delimiter_name(other), delimiter_name(other));
    }
    copy_source_return(s, at, raw);
    s->quotes_tell = !csv_quotes_needlessly(&s->csv, j->options.text[COPY_NULL]);
    return true;
}

/* False, and says so, if the header names one column of the table for a field, and the statement's
 * list stores that field in another. */
static bool agrees_with_list(struct import *im, const struct header *h)
{
    struct copy_job *j = im->j;
    for (uint32_t i = 0; i < h->count && i < j->names_count; i++) {
        if (h->column[i] == HEADER_NONE)
            continue;
        struct bytes name = j->columns[h->column[i]].name;
        bool is_listed = false;
        for (uint32_t k = 0; k < j->names_count; k++)
            is_listed |= bytes_equal(j->names[k], name);
        bool is_stored = copy_find_column(j, j->names[i]) &&
                         !is_skipped(j->options.text[COPY_SKIPCOLS], j->names[i]);
        if (bytes_equal(j->names[i], name) || !(is_stored || is_listed))
            continue;
        copy_fail(j,
                  "%s was skipped: its header has '%.*s' where the column list has '%.*s'; remove "
                  "the list, or ignore the header WITH HEADER = false AND SKIPROWS = 1\n",
                  copy_source_name(&im->source), BYTES_FMT(name), BYTES_FMT(j->names[i]));
        return false;
    }
    return true;
}

/* False, and says so, unless each name of the header is skipped or is a column of its own. */
static bool has_only_columns(struct import *im, const struct header *h, struct bytes raw)
{
    struct copy_job *j = im->j;
    const char *file = copy_source_name(&im->source);
    struct buf unknown = buf_in(&j->arena);
    if (h->wrong == h->count)
        return true;
    char other = h->count == 1 ? header_delimiter(&im->source.csv.dialect, raw, 0) : 0;
    for (uint32_t i = 0; i < h->count; i++)
        if (h->column[i] == HEADER_NONE && !h->skip[i])
            buf_printf(&unknown, "%s'%.*s'", unknown.n ? ", " : "", BYTES_FMT(h->cells[i]));
    struct bytes *columns = arena_array(&j->arena, struct bytes, j->columns_count);
    for (uint32_t i = 0; i < j->columns_count; i++)
        columns[i] = j->columns[i].name;
    if (other && j->names_count > 1)
        copy_fail(j, "%s uses %s as its delimiter: specify WITH DELIMITER = %s\n", file,
                  delimiter_name(other), delimiter_name(other));
    else if (unknown.n)
        copy_fail(j,
                  "%s was skipped: its header has %.*s, and the table's columns are %s; correct "
                  "the header, leave fields out WITH SKIPCOLS = 'name, name', or add a column list "
                  "after the table name to assign the fields by position\n",
                  file, BYTES_FMT(buf_bytes(&unknown)),
                  arena_cstr(&j->arena, joined(j, columns, j->columns_count)));
    else
        copy_fail(j,
                  "%s was skipped: its header has '%.*s' twice; add a column list after the table "
                  "name to assign the fields\n",
                  file, BYTES_FMT(h->cells[h->wrong]));
    return false;
}

bool columns_of_header(struct import *im, struct bytes raw)
{
    struct copy_job *j = im->j;
    struct header h;
    if (!read_header(im, &raw, &h))
        return false;
    im->header = h.cells;
    im->header_count = h.count;
    im->header_names = h.wrong == h.count;
    if (j->statement.columns_count)
        return agrees_with_list(im, &h);
    if (!has_only_columns(im, &h, raw))
        return false;
    for (uint32_t i = 0; i < h.count; i++)
        if (h.column[i] != HEADER_NONE)
            h.cells[i] = j->columns[h.column[i]].name;
    j->names = h.cells;
    j->names_count = h.count;
    return true;
}

/* The cells of a later file, by name. Null, or why it cannot be copied with the first one. */
static const char *cells_by_header(struct import *im, const struct header *h, struct cells *out)
{
    struct arena *a = &im->j->arena;
    uint32_t used = 0;
    *out = (struct cells){.count = h->count, .reordered = true};
    out->skip = arena_array(a, bool, h->count + 1);
    out->of = arena_array(a, uint32_t, im->columns_count + 1);
    for (uint32_t c = 0; c < im->columns_count; c++) {
        uint32_t i = 0;
        while (i < h->count &&
               (h->skip[i] || !bytes_equal(im->j->columns[h->column[i]].name, im->columns[c].name)))
            i++;
        if (i == h->count)
            return "lacks a column of the first file";
        out->of[c] = i;
        used++;
    }
    for (uint32_t i = 0; i < h->count; i++) {
        out->skip[i] = h->skip[i];
        used += h->skip[i];
    }
    return used == h->count ? NULL : "has a column that the first file does not have";
}

/* COPY TO with MAXOUTPUTSIZE writes a header into the first of its files only. It gives the others
 * names that end in a dot and a number. */
static bool is_row(const struct import *im, const struct header *h)
{
    const char *dot = im->source.path ? strrchr(im->source.path, '.') : NULL;
    bool is_numbered = dot && dot[1] && dot[1 + strspn(dot + 1, "0123456789")] == 0;
    return im->header_names && 2 * h->known < h->count &&
           (is_numbered || im->j->statement.columns_count);
}

/* False: it was said why a later file cannot be copied. */
static bool take_later_header(struct import *im, const struct header *h, struct bytes raw)
{
    if (im->j->statement.columns_count)
        return agrees_with_list(im, h);
    if (!has_only_columns(im, h, raw))
        return false;
    const char *why = cells_by_header(im, h, &im->cells_at);
    if (why)
        copy_fail(im->j, "%s was skipped: its header %s\n", copy_source_name(&im->source), why);
    im->rewrite = why == NULL;
    return why == NULL;
}

bool columns_next_header(struct import *im, struct bytes *raw)
{
    struct header h;
    bool has_header = read_header(im, raw, &h);
    im->cells_at = im->first_cells;
    im->rewrite = false;
    if (has_header && is_row(im, &h))
        return false;
    if (!has_header || !take_later_header(im, &h, *raw))
        copy_source_skip_file(&im->source);
    return true;
}

/* --- files that leave doubt ------------------------------------------------------------------- */

bool columns_check_first(struct import *im)
{
    struct header h = match_header(im);
    if (h.wrong < h.count || h.known == 0)
        return true;
    copy_fail(im->j,
              "%s was skipped: its first line looks like a header; specify WITH HEADER = true, or "
              "HEADER = false if it is a row\n",
              copy_source_name(&im->source));
    return false;
}

/* A quote must follow its delimiter directly, so quoted fields do not count. */
static bool has_spaces_after_delimiters(const struct csv_reader *csv)
{
    for (uint32_t i = 1; i < csv->fields_count; i++)
        if (!csv->quoted[i] && csv->fields[i].n && csv->fields[i].p[0] != ' ')
            return false;
    return csv->fields_count > 1;
}

/* Returns the first column whose text would begin with the space after a delimiter, or NULL. */
static const struct convert_column *column_with_space(const struct import *im)
{
    const struct csv_reader *csv = &im->source.csv;
    for (uint32_t i = 0; i < im->columns_count && csv->fields_count >= im->cells_at.count; i++) {
        const struct convert_column *c = &im->columns[i];
        uint32_t at = im->cells_at.of[i];
        if ((c->type->id == TYPE_TEXT || c->type->id == TYPE_ASCII) && at > 0 && !csv->quoted[at] &&
            csv->fields[at].n)
            return c;
    }
    return NULL;
}

bool columns_check_spaces(struct import *im, struct bytes *raw)
{
    struct copy_source *s = &im->source;
    if (im->spaces_file == s->files || im->j->options.given[COPY_SKIPSPACES])
        return true;
    bool has_spaces = has_spaces_after_delimiters(&s->csv);
    const struct convert_column *c = has_spaces ? column_with_space(im) : NULL;
    if (c) {
        struct copy_mark here = copy_source_mark(s, *raw);
        while (has_spaces && copy_source_peek(s, here, raw))
            has_spaces = has_spaces_after_delimiters(&s->csv);
        copy_source_return(s, here, raw);
    }
    if (!has_spaces)
        im->spaces_file = s->files;
    if (!has_spaces || c == NULL)
        return true;
    copy_fail(im->j,
              "%s was skipped from line %llu on: it has a space after each delimiter; specify WITH "
              "SKIPSPACES = true to ignore them, or SKIPSPACES = false to store them as part of "
              "the text in column %.*s\n",
              copy_source_name(s), (unsigned long long)s->line, BYTES_FMT(c->name));
    return false;
}

err_t columns_check_flaw(const struct import *im, struct fail *fail)
{
    static const char *const texts[] = {
        [CSV_MIXED_ESCAPES] = "The escape character has two meanings in one field",
        [CSV_AFTER_QUOTE] = "Text follows the closing quote of a field",
        [CSV_UNCLOSED] = "The file ends inside a quoted field",
    };
    const struct csv_reader *csv = &im->source.csv;
    const struct csv_dialect *d = &csv->dialect;
    bool is_mixed = csv->flaw == CSV_MIXED_ESCAPES;
    if (csv->flaw == CSV_SOUND || (is_mixed && im->j->options.given[COPY_ESCAPE]))
        return OK;
    struct buf text = buf_in(fail->arena);
    buf_put_str(&text, texts[csv->flaw]);
    if (csv->drops_escape) {
        buf_printf(&text, "; if %.*s is an ordinary character in this file, specify WITH ESCAPE = ",
                   (int)d->escape.n, d->escape.p);
        buf_put_quoted(&text, '\'', bytes_of(d->quote.p, d->quote.n));
    } else {
        buf_put_str(&text, "; a quote inside quotes must be doubled, or follow the character that "
                           "the option ESCAPE names");
    }
    if (is_mixed) {
        buf_put_str(&text, ", and otherwise ESCAPE = ");
        buf_put_quoted(&text, '\'', bytes_of(d->escape.p, d->escape.n));
    }
    err_t err = fail_set(fail, ERR_INVALID, "%.*s", BYTES_FMT(buf_bytes(&text)));
    for (uint32_t i = 0; i < im->columns_count; i++)
        if (im->cells_at.of[i] == csv->flaw_index)
            fail->name = im->columns[i].name;
    return err;
}

/* --- hints ------------------------------------------------------------------------------------ */

/* Is there an escape character in front of what ends a cell or its quotes? */
static bool has_escape(const struct csv_dialect *d, struct bytes raw)
{
    for (size_t i = 0; d->escape.n && i + d->escape.n < raw.n; i++)
        if (memcmp(raw.p + i, d->escape.p, d->escape.n) == 0) {
            i += d->escape.n;
            if (raw.p[i] == d->quote.p[0] || raw.p[i] == d->delimiter.p[0] || raw.p[i] == '\n' ||
                raw.p[i] == '\r')
                return true;
        }
    return false;
}

void columns_hint(struct import *im, struct bytes raw)
{
    enum { RECORDS_MAX = 100 }; /* that are looked at */
    const struct csv_dialect *d = &im->source.csv.dialect;
    uint32_t cells = im->source.csv.fields_count, expected = im->cells_at.count;
    if (cells == expected || im->hints_tried++ >= RECORDS_MAX)
        return;
    char other = cells < expected ? header_delimiter(d, raw, expected) : 0;
    if (other) {
        copy_warn(im->j, "%s seems to use %s as its delimiter: specify WITH DELIMITER = %s\n",
                  copy_source_name(&im->source), delimiter_name(other), delimiter_name(other));
    } else if (im->source.csv.flaw == CSV_SOUND && has_escape(d, raw)) {
        copy_warn(im->j,
                  "in line %llu of %s, %.*s escapes the character after it; specify WITH ESCAPE = "
                  "'%.*s' if it is an ordinary character in this file\n",
                  (unsigned long long)im->source.line, copy_source_name(&im->source),
                  (int)d->escape.n, d->escape.p, (int)d->quote.n, d->quote.p);
    } else {
        return;
    }
    im->hints_tried = RECORDS_MAX;
}

/* --- the columns ------------------------------------------------------------------------------ */

/* Where the primary key is among the columns. */
static bool find_key(struct import *im)
{
    struct copy_job *j = im->j;
    uint32_t keys = 0;
    im->key = arena_array(&j->arena, uint32_t, j->columns_count + 1);
    for (uint32_t i = 0; i < j->columns_count; i++) {
        uint32_t at = 0;
        if (!copy_is_key(&j->columns[i]))
            continue;
        im->simple_key = ++keys == 1;
        while (at < im->columns_count && !bytes_equal(im->columns[at].name, j->columns[i].name))
            at++;
        if (at == im->columns_count) {
            copy_fail(j, "Primary key column '%.*s' missing or skipped\n",
                      BYTES_FMT(j->columns[i].name));
            return false;
        }
        if (bytes_equal_str(j->columns[i].kind, "partition_key"))
            im->key[im->key_count++] = at;
    }
    return true;
}

bool columns_choose(struct import *im, struct buf *names)
{
    struct copy_job *j = im->j;
    struct arena *a = &j->arena;
    struct cells *cells = &im->first_cells;
    im->columns = arena_array(a, struct convert_column, j->names_count + 1);
    im->cells = arena_array(a, struct bytes, j->names_count + 1);
    im->quoted = arena_array(a, bool, j->names_count + 1);
    cells->of = arena_array(a, uint32_t, j->names_count + 1);
    cells->skip = arena_array(a, bool, j->names_count + 1);
    cells->count = j->names_count;
    for (int keys = 0; keys < 2; keys++)
        for (uint32_t i = 0; i < j->names_count; i++) {
            const struct copy_column *c = copy_find_column(j, j->names[i]);
            cells->skip[i] = c == NULL || is_skipped(j->options.text[COPY_SKIPCOLS], c->name);
            if (keys == 0 && !cells->skip[i])
                buf_printf(names, "%s%.*s", names->n ? ", " : "", BYTES_FMT(c->name));
            if (cells->skip[i] || (j->counter ? keys != copy_is_key(c) : keys))
                continue;
            cells->of[im->columns_count] = i;
            im->columns[im->columns_count++] =
                (struct convert_column){c->name, NULL, copy_is_key(c)};
        }
    cells->reordered = j->counter || im->columns_count != cells->count;
    im->cells_at = *cells;
    if (im->columns_count == 0) {
        copy_fail(j, "No valid column specified\n");
        return false;
    }
    return find_key(im);
}
