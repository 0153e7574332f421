/* A small terminal for tests: reads what the editor writes and keeps the screen as cells, as xterm
 * would (pending wrap at the right edge included). Whatever it does not know counts as an error, so
 * that the editor cannot send more than was meant. And a model of what should stand on it: the text
 * laid out naively. Header only, as the fuzz target uses it too. */
#ifndef TESTS_UNIT_EDIT_TERMINAL_H
#define TESTS_UNIT_EDIT_TERMINAL_H

#include "client/edit/edit.h"

#include <stdio.h>
#include <stdlib.h>
#include <utf8proc.h>

enum { CELL_BYTES = 16, TERMINAL_COLUMNS_MAX = 200, TERMINAL_ROWS_MAX = 64 };

struct cell {
    char text[CELL_BYTES]; /* "" is blank; "\1" the right half of a wide character */
    bool styled;
};
struct terminal {
    int columns, rows, row, column;
    bool pending_wrap, styled, hidden, paste_mode;
    bool reflows; /* a narrower screen breaks rows instead of cutting them off */
    long beeps, errors, writes;
    size_t sequence_n;
    char sequence[32];
    uint8_t partial[4];
    size_t partial_n;
    struct cell cells[TERMINAL_ROWS_MAX][TERMINAL_COLUMNS_MAX];
};

static inline void terminal_init(struct terminal *t, int columns, int rows)
{
    memset(t, 0, sizeof *t);
    t->columns = columns;
    t->rows = rows;
}

static inline void terminal_scroll(struct terminal *t)
{
    memmove(t->cells[0], t->cells[1], (size_t)(t->rows - 1) * sizeof t->cells[0]);
    memset(t->cells[t->rows - 1], 0, sizeof t->cells[0]);
}

static inline void terminal_newline(struct terminal *t)
{
    if (t->row == t->rows - 1)
        terminal_scroll(t);
    else
        t->row++;
}

static inline void cell_add(struct cell *c, const void *p, size_t n)
{
    size_t have = strlen(c->text);
    if (have + n < CELL_BYTES) {
        memcpy(c->text + have, p, n);
        c->text[have + n] = 0;
    }
}

static inline int letter_width(const uint8_t *p, size_t n)
{
    utf8proc_int32_t letter;
    if (utf8proc_iterate(p, (utf8proc_ssize_t)n, &letter) <= 0)
        return -1;
    return utf8proc_charwidth(letter);
}

static inline void terminal_letter(struct terminal *t, const uint8_t *p, size_t n)
{
    int width = letter_width(p, n);
    if (width < 0) {
        t->errors++;
        return;
    }
    if (width == 0) { /* on the last cell written */
        int column = t->pending_wrap ? t->columns - 1 : t->column - 1;
        while (column > 0 && t->cells[t->row][column].text[0] == 1)
            column--;
        if (column < 0)
            t->errors++;
        else
            cell_add(&t->cells[t->row][column], p, n);
        return;
    }
    if (t->pending_wrap || t->column + width > t->columns) {
        t->errors++; /* the editor never relies on the terminal's own wrapping */
        t->column = 0;
        t->pending_wrap = false;
        terminal_newline(t);
    }
    for (int i = 0; i < width && t->column < t->columns; i++) {
        struct cell *c = &t->cells[t->row][t->column++];
        memset(c, 0, sizeof *c);
        c->styled = t->styled;
        cell_add(c, i ? "\1" : (const char *)p, i ? 1 : n);
    }
    if (t->column >= t->columns) {
        t->column = t->columns - 1;
        t->pending_wrap = true;
    }
}

static inline void terminal_erase(struct terminal *t, int row, int from)
{
    memset(&t->cells[row][from], 0, (size_t)(TERMINAL_COLUMNS_MAX - from) * sizeof t->cells[0][0]);
}

static inline void terminal_sequence(struct terminal *t)
{
    char final = t->sequence[t->sequence_n - 1];
    const char *body = t->sequence + 2;
    if (body[0] == '?') {
        int mode = (int)strtol(body + 1, NULL, 10);
        bool on = final == 'h';
        if (mode == 25)
            t->hidden = !on;
        else if (mode == 2004)
            t->paste_mode = on;
        else
            t->errors++;
        return;
    }
    int n = (int)strtol(body, NULL, 10), count = n ? n : 1;
    t->pending_wrap &= final == 'm'; /* a colour moves nothing */
    switch (final) {
    case 'A': t->row = t->row - count < 0 ? 0 : t->row - count; break;
    case 'B': t->row = t->row + count > t->rows - 1 ? t->rows - 1 : t->row + count; break;
    case 'C':
        t->column = t->column + count > t->columns - 1 ? t->columns - 1 : t->column + count;
        break;
    case 'H': t->row = t->column = 0; break;
    case 'K': terminal_erase(t, t->row, t->column); break;
    case 'J':
        terminal_erase(t, t->row, n == 2 ? 0 : t->column);
        for (int row = n == 2 ? 0 : t->row + 1; row < t->rows; row++)
            terminal_erase(t, row, 0);
        break;
    case 'm': t->styled = n != 0; break;
    default: t->errors++;
    }
}

static inline void terminal_byte(struct terminal *t, uint8_t c)
{
    if (t->sequence_n) {
        if (t->sequence_n < sizeof t->sequence - 1)
            t->sequence[t->sequence_n++] = (char)c;
        t->sequence[t->sequence_n] = 0;
        if (t->sequence_n == 2 && c != '[') {
            t->errors++;
            t->sequence_n = 0;
        } else if (t->sequence_n > 2 && c >= 0x40 && c <= 0x7e) {
            terminal_sequence(t);
            t->sequence_n = 0;
        }
        return;
    }
    if (c >= 0x80 || t->partial_n) {
        t->partial[t->partial_n++] = c;
        if (letter_width(t->partial, t->partial_n) >= 0) {
            terminal_letter(t, t->partial, t->partial_n);
            t->partial_n = 0;
        } else if (t->partial_n == 4) {
            t->errors++;
            t->partial_n = 0;
        }
        return;
    }
    switch (c) {
    case 0x1b:
        t->sequence[0] = 0x1b;
        t->sequence_n = 1;
        break;
    case '\r':
        t->column = 0;
        t->pending_wrap = false;
        break;
    case '\n':
        terminal_newline(t);
        t->pending_wrap = false;
        break;
    case '\a': t->beeps++; break;
    default:
        if (c < 0x20 || c == 0x7f)
            t->errors++;
        else
            terminal_letter(t, &c, 1);
    }
}

static inline void terminal_feed(struct terminal *t, struct bytes b)
{
    for (size_t i = 0; i < b.n; i++)
        terminal_byte(t, b.p[i]);
}

/* Takes what the editor has to say. */
static inline void terminal_take(struct terminal *t, struct edit *e)
{
    struct buf *out = edit_output(e);
    t->writes += out->n > 0;
    terminal_feed(t, buf_bytes(out));
    out->n = 0;
}

static inline int terminal_row_width(const struct terminal *t, int row)
{
    int width = TERMINAL_COLUMNS_MAX;
    while (width > 0 && !t->cells[row][width - 1].text[0])
        width--;
    return width;
}

/* The row as text, without blanks at its end. */
static inline const char *terminal_row(const struct terminal *t, int row, char *out, size_t cap)
{
    size_t n = 0;
    for (int i = 0; i < terminal_row_width(t, row); i++) {
        const char *text = t->cells[row][i].text;
        if (text[0] != 1)
            n += (size_t)snprintf(out + n, cap - n, "%s", text[0] ? text : " ");
    }
    out[n] = 0;
    while (n > 0 && out[n - 1] == ' ')
        out[--n] = 0;
    return out;
}

/* A new size, as the terminal itself does it before the editor hears of it. */
static inline void terminal_resize(struct terminal *t, int columns, int rows)
{
    struct terminal *old = malloc(sizeof *old);
    *old = *t;
    memset(t->cells, 0, sizeof t->cells);
    int count = 0, cursor_row = 0, cursor_column = 0;
    static struct cell lines[TERMINAL_ROWS_MAX * TERMINAL_COLUMNS_MAX][TERMINAL_COLUMNS_MAX];
    for (int row = 0; row < old->rows; row++) {
        int width = terminal_row_width(old, row), at = 0;
        do {
            int n = t->reflows ? (width - at > columns ? columns : width - at) : width;
            memset(lines[count], 0, sizeof lines[count]);
            if (n > 0)
                memcpy(lines[count], old->cells[row] + at,
                       (size_t)(n > columns ? columns : n) * sizeof(struct cell));
            if (row == old->row && old->column >= at) {
                cursor_row = count;
                cursor_column = old->column - at;
                if (t->reflows && cursor_column >= columns) {
                    cursor_row += cursor_column / columns;
                    cursor_column %= columns;
                }
            }
            count++;
            at += n;
        } while (at < width);
        while (count <= cursor_row)
            memset(lines[count++], 0, sizeof lines[0]);
    }
    int first = cursor_row >= rows ? cursor_row - rows + 1 : 0;
    for (int row = 0; row < rows && first + row < count; row++)
        memcpy(t->cells[row], lines[first + row], sizeof lines[0]);
    t->columns = columns;
    t->rows = rows;
    t->row = cursor_row - first;
    t->column = cursor_column < columns ? cursor_column : columns - 1;
    t->pending_wrap = false;
    free(old);
}

/* --- The model: where each character of the text should stand --------------------------------- */

struct model {
    struct cell (*rows)[TERMINAL_COLUMNS_MAX];
    int count, cap, columns, column;
    bool based;
    int cursor_row, cursor_column;
    struct model_place { /* of the cursor, for each offset in the text */
        int row, column;
    } *places;
    size_t places_cap;
};

static inline void model_free(struct model *m)
{
    free(m->rows);
    free(m->places);
}

static inline void model_row(struct model *m)
{
    if (m->count == m->cap) {
        m->cap = m->cap ? 2 * m->cap : 16;
        m->rows = realloc(m->rows, (size_t)m->cap * sizeof m->rows[0]);
    }
    memset(m->rows[m->count++], 0, sizeof m->rows[0]);
    m->column = 0;
    m->based = false;
}

static inline void model_put(struct model *m, const void *p, size_t n, int width)
{
    if (m->column + width > m->columns)
        model_row(m);
    for (int i = 0; i < width; i++)
        cell_add(&m->rows[m->count - 1][m->column++], i ? "\1" : (const char *)p, i ? 1 : n);
}

/* The stand-ins that the editor promises: ^X, U+FFFD, a dotted circle under a mark that has nothing
 * below it. */
static inline size_t model_letter(struct model *m, struct bytes text, size_t at)
{
    uint8_t c = text.p[at];
    if (c == '\t') {
        if (m->column >= m->columns)
            model_row(m);
        do
            model_put(m, " ", 1, 1);
        while (m->column % 8 && m->column < m->columns);
        m->based = false;
        return 1;
    }
    if (c < 0x20 || c == 0x7f) {
        char shown[2] = {'^', (char)(c ^ 0x40)};
        if (m->column + 2 > m->columns)
            model_row(m);
        model_put(m, shown, 1, 1);
        model_put(m, shown + 1, 1, 1);
        m->based = false;
        return 1;
    }
    utf8proc_int32_t letter;
    utf8proc_ssize_t n = utf8proc_iterate(text.p + at, (utf8proc_ssize_t)(text.n - at), &letter);
    utf8proc_category_t category = n > 0 ? utf8proc_category(letter) : UTF8PROC_CATEGORY_CC;
    bool joiner = letter == 0x200c || letter == 0x200d;
    if (n <= 0 || (category >= UTF8PROC_CATEGORY_CC && !joiner) ||
        category == UTF8PROC_CATEGORY_CN || category == UTF8PROC_CATEGORY_ZL ||
        category == UTF8PROC_CATEGORY_ZP) {
        model_put(m, "\xef\xbf\xbd", 3, 1);
        m->based = false;
        return n > 0 ? (size_t)n : 1;
    }
    int width = joiner ? 0 : utf8proc_charwidth(letter);
    if (width > 0) {
        model_put(m, text.p + at, (size_t)n, width);
    } else {
        if (!m->based)
            model_put(m, "\xe2\x97\x8c", 3, 1);
        int column = m->column - 1;
        while (column > 0 && m->rows[m->count - 1][column].text[0] == 1)
            column--;
        cell_add(&m->rows[m->count - 1][column], text.p + at, (size_t)n);
    }
    m->based = true;
    return (size_t)n;
}

static inline bool model_is_mark(struct bytes text, size_t at)
{
    utf8proc_int32_t letter;
    if (at >= text.n || text.p[at] < 0x80 ||
        utf8proc_iterate(text.p + at, (utf8proc_ssize_t)(text.n - at), &letter) <= 0)
        return false;
    utf8proc_category_t c = utf8proc_category(letter);
    return letter == 0x200c || letter == 0x200d ||
           (utf8proc_charwidth(letter) <= 0 && c < UTF8PROC_CATEGORY_ZL &&
            c != UTF8PROC_CATEGORY_CN);
}

/* prompts: ASCII, as the tests have them. */
static inline void model_make(struct model *m, int columns, const char *prompt,
                              const char *continuation, struct bytes text, size_t cursor)
{
    m->count = 0;
    m->columns = columns;
    if (m->places_cap <= text.n) {
        m->places_cap = 2 * text.n + 64;
        m->places = realloc(m->places, m->places_cap * sizeof m->places[0]);
    }
    int room = columns > 16 ? columns - 8 : columns / 2;
    model_row(m);
    for (size_t at = 0;;) {
        bool line_start = at == 0 || text.p[at - 1] == '\n';
        if (line_start) {
            const char *p = at == 0 ? prompt : continuation;
            size_t n = strlen(p);
            p += n > (size_t)room ? n - (size_t)room : 0;
            for (; *p; p++)
                model_put(m, p, 1, 1);
            m->based = false;
        }
        if (m->column >= m->columns && !(m->based && model_is_mark(text, at)))
            model_row(m);
        /* A character that does not fit stands on the next row, and the cursor with it. */
        int row = m->count, column = m->column;
        m->places[at] = (struct model_place){row - 1, column < columns ? column : columns - 1};
        if (at == text.n)
            break;
        size_t was = at;
        if (text.p[at] == '\n') {
            at++;
            model_row(m);
            continue;
        }
        at += model_letter(m, text, at);
        if (m->count > row)
            m->places[was] = (struct model_place){m->count - 1, 0};
        for (size_t i = was + 1; i < at; i++)
            m->places[i] = m->places[was];
    }
    m->cursor_row = m->places[cursor].row;
    m->cursor_column = m->places[cursor].column;
}

/* NULL when the screen shows what the model says, with the cursor where it should be; else what is
 * wrong. */
static inline const char *model_check(const struct model *m, const struct terminal *t)
{
    static char message[512];
    int top = 0, first = t->row - m->cursor_row;
    if (m->count > t->rows) {
        top = m->cursor_row - t->row;
        first = 0;
    }
    if (t->errors)
        return "the terminal met what it does not know";
    if (t->hidden)
        return "the cursor is hidden";
    if (t->column != m->cursor_column || first < 0 || top < 0 ||
        (m->count > t->rows && top + t->rows > m->count)) {
        snprintf(message, sizeof message, "cursor at %d,%d, expected row %d of %d, column %d",
                 t->row, t->column, m->cursor_row, m->count, m->cursor_column);
        return message;
    }
    for (int row = first; row < t->rows; row++) {
        int i = top + row - first;
        for (int column = 0; column < t->columns; column++) {
            const char *want = i < m->count ? m->rows[i][column].text : "";
            const char *have = t->cells[row][column].text;
            if (strcmp(want, have) == 0 ||
                (strcmp(want[0] ? want : " ", have[0] ? have : " ") == 0))
                continue;
            snprintf(message, sizeof message, "row %d column %d shows '%s', expected '%s'", row,
                     column, have, want);
            return message;
        }
    }
    return NULL;
}

#endif
