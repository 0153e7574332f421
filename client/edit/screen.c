/* The input on the terminal's screen.
 *
 * The text is laid out in rows of the terminal's width; each row shown is kept as the very bytes
 * that were sent for it, and a drawing sends the rows whose bytes changed. A row is always ended by
 * moving to the next one, never by the terminal's own wrapping, and a full row is followed by a new
 * one at once, so that the cursor always has a cell: terminals differ in what they do at the right
 * edge.
 *
 *     prompt> first row of the text, wrapp      layout[0]   at 0, starts_line
 *     ed here                                   layout[1]   at 28
 *        ... second line                        layout[2]   at 36, starts_line
 *
 * All movement is relative: where on the screen the input stands is not known, only how many rows
 * of it are shown. When it is taller than the screen a window of the layout, from row `top`, is
 * shown. The layout is kept from change to change up to the first byte changed; colours are asked
 * for anew each time, and only for texts of moderate length. */
#include "client/edit/edit_priv.h"

#include <stdlib.h>

enum { COLUMNS_MIN = 4, COLUMNS_MAX = 10000, STYLE_BYTES_MAX = 64, TAB_COLUMNS = 8 };

/* --- Prompts ---------------------------------------------------------------------------------- */

/* Length of the control sequence at the start of b, 0 when there is none. */
static size_t sequence_bytes(struct bytes b)
{
    if (b.n < 2 || b.p[0] != 0x1b || b.p[1] != '[')
        return 0;
    for (size_t i = 2; i < b.n; i++)
        if (b.p[i] >= 0x40 && b.p[i] <= 0x7e)
            return i + 1;
    return 0;
}

/* Appends what of the prompt may be shown: printable text and SGR; but for the first `skip`
 * cells. */
static int prompt_put(struct bytes prompt, int skip, struct buf *out)
{
    int width = 0;
    bool styled = false;
    for (size_t at = 0; at < prompt.n;) {
        size_t n = sequence_bytes(bytes_skip(prompt, at));
        if (n) {
            if (prompt.p[at + n - 1] == 'm' && out) {
                buf_put(out, prompt.p + at, n);
                styled = true;
            }
            at += n;
            continue;
        }
        struct glyph g = glyph_at(prompt, at);
        if (g.kind == GLYPH_PLAIN || (g.kind == GLYPH_MARK && width > 0)) {
            int before = width;
            width += g.width;
            if (width > skip && out) {
                if (before < skip) /* a wide one cut in half */
                    buf_u8(out, ' ');
                else
                    buf_put(out, prompt.p + at, g.n);
            }
        }
        at += g.n;
    }
    if (styled)
        buf_put_str(out, "\x1b[0m");
    return width;
}

int screen_width(struct bytes text)
{
    return prompt_put(text, 0, NULL);
}

static struct bytes prompt_of(const struct edit *e, size_t row)
{
    if (row > 0)
        return buf_bytes(&e->continuation);
    return e->searching ? buf_bytes(&e->search_prompt) : buf_bytes(&e->prompt);
}

/* A prompt leaves room for text: of a longer one the end is shown. */
static int prompt_room(const struct edit *e)
{
    return e->columns > 16 ? e->columns - 8 : e->columns / 2;
}

static int prompt_width(const struct edit *e, size_t row)
{
    int width = screen_width(prompt_of(e, row)), room = prompt_room(e);
    return width > room ? room : width;
}

/* --- Layout ----------------------------------------------------------------------------------- */

static void layout_add(struct edit *e, size_t at, bool starts_line)
{
    if (e->layout_count == e->layout_cap) {
        e->layout_cap = e->layout_cap ? 2 * e->layout_cap : 32;
        e->layout = xrealloc(e->layout, e->layout_cap * sizeof e->layout[0]);
    }
    e->layout[e->layout_count++] = (struct row){(uint32_t)at, starts_line};
}

void screen_touch(struct edit *e, size_t at)
{
    /* Where a row starts depends on the glyph there too, which may be 4 bytes. */
    while (e->layout_count > 1 && (size_t)e->layout[e->layout_count - 1].at + 4 > at)
        e->layout_count--;
    e->layout_done = false;
}

/* How many cells the glyph takes at a column; based: a mark has something to sit on. */
static int glyph_cells(const struct edit *e, struct glyph g, int column, bool based)
{
    if (g.kind == GLYPH_TAB) {
        int cells = TAB_COLUMNS - column % TAB_COLUMNS;
        return cells > e->columns - column ? e->columns - column : cells;
    }
    return g.kind == GLYPH_MARK && !based ? 1 : g.width;
}

/* Whether the glyph must go to a new row. */
static bool glyph_wraps(const struct edit *e, struct glyph g, int column, bool based)
{
    if (g.kind == GLYPH_MARK && based)
        return false;
    return column >= e->columns || column + glyph_cells(e, g, column, based) > e->columns;
}

static void layout_complete(struct edit *e)
{
    if (e->layout_done)
        return;
    if (e->layout_count == 0)
        layout_add(e, 0, true);
    struct row last = e->layout[e->layout_count - 1];
    int first_width = prompt_width(e, 0), other_width = prompt_width(e, 1);
    int column = !last.starts_line ? 0 : e->layout_count == 1 ? first_width : other_width;
    struct bytes text = text_of(e);
    bool based = false;
    for (size_t at = last.at; at < text.n;) {
        struct glyph g = glyph_at(text, at);
        if (glyph_wraps(e, g, column, based)) {
            layout_add(e, at, false);
            column = 0;
            based = false;
        }
        column += glyph_cells(e, g, column, based);
        based = glyph_takes_marks(g.kind);
        at += g.n;
        if (g.kind == GLYPH_NEWLINE) {
            layout_add(e, at, true);
            column = other_width;
        }
    }
    if (column >= e->columns)
        layout_add(e, text.n, false);
    e->layout_done = true;
}

static size_t row_of(const struct edit *e, size_t at)
{
    size_t low = 0, high = e->layout_count;
    while (high - low > 1) {
        size_t middle = low + (high - low) / 2;
        if (e->layout[middle].at <= at)
            low = middle;
        else
            high = middle;
    }
    return low;
}

static size_t row_end(const struct edit *e, size_t row)
{
    return row + 1 < e->layout_count ? e->layout[row + 1].at : e->text.n;
}

/* The cursor's column in its row. */
static int column_of(const struct edit *e, size_t row, size_t cursor)
{
    int column = e->layout[row].starts_line ? prompt_width(e, row) : 0;
    struct bytes text = text_of(e);
    bool based = false;
    for (size_t at = e->layout[row].at; at < cursor;) {
        struct glyph g = glyph_at(text, at);
        column += glyph_cells(e, g, column, based);
        based = glyph_takes_marks(g.kind);
        at += g.n;
    }
    return column < e->columns ? column : e->columns - 1;
}

/* --- Colours ---------------------------------------------------------------------------------- */

/* A copy in which nothing but what the highlighter adds can be an escape sequence. */
static struct bytes harmless_copy(struct edit *e)
{
    e->scratch.n = 0;
    buf_put_bytes(&e->scratch, text_of(e));
    for (size_t i = 0; i < e->scratch.n; i++) {
        uint8_t *c = &e->scratch.p[i];
        if ((*c < 0x20 && *c != '\n' && *c != '\t') || *c == 0x7f)
            *c = '?';
    }
    return buf_bytes(&e->scratch);
}

static void span_add(struct edit *e, size_t at, size_t style_at)
{
    if (e->spans_count == e->spans_cap) {
        e->spans_cap = e->spans_cap ? 2 * e->spans_cap : 64;
        e->spans = xrealloc(e->spans, e->spans_cap * sizeof e->spans[0]);
    }
    e->spans[e->spans_count++] = (struct span){at, style_at, e->styles.n - style_at};
}

/* Adds the style that holds after the SGR sequence. */
static void style_add(struct edit *e, struct bytes sgr, size_t at)
{
    struct span before = e->spans_count ? e->spans[e->spans_count - 1] : (struct span){0, 0, 0};
    bool reset = sgr.n == 3 || (sgr.n == 4 && sgr.p[2] == '0');
    size_t style_at = e->styles.n;
    if (!reset && before.style_bytes + sgr.n <= STYLE_BYTES_MAX) {
        if (before.style_bytes) {
            uint8_t *p = buf_extend(&e->styles, before.style_bytes);
            memcpy(p, e->styles.p + before.style_at, before.style_bytes);
        }
        buf_put_bytes(&e->styles, sgr);
    }
    span_add(e, at, style_at);
}

/* Asks for colours and reads them into spans; leaves none when the highlighter changed the text. */
static void colour(struct edit *e, size_t cursor)
{
    e->spans_count = e->styles.n = e->coloured.n = 0;
    if (!e->owner.highlight || e->text.n > EDIT_COLOUR_BYTES_MAX)
        return;
    struct bytes text = harmless_copy(e);
    e->owner.highlight(e->owner.context, text, cursor, &e->coloured);
    struct bytes coloured = buf_bytes(&e->coloured);
    size_t at = 0;
    for (size_t i = 0; i < coloured.n;) {
        size_t n = sequence_bytes(bytes_skip(coloured, i));
        if (n) {
            if (coloured.p[i + n - 1] == 'm')
                style_add(e, bytes_of(coloured.p + i, n), at);
            i += n;
        } else if (at < text.n && coloured.p[i] == text.p[at]) {
            i++, at++;
        } else {
            break;
        }
    }
    if (at != text.n)
        e->spans_count = 0;
}

/* --- Rows as bytes ---------------------------------------------------------------------------- */

static int glyph_put(struct edit *e, struct glyph g, size_t at, int column, bool based,
                     struct buf *out)
{
    int cells = glyph_cells(e, g, column, based);
    switch (g.kind) {
    case GLYPH_MARK:
        if (!based)
            buf_put_str(out, "\xe2\x97\x8c"); /* a dotted circle for it to sit on */
        buf_put(out, e->text.p + at, g.n);
        break;
    case GLYPH_PLAIN: buf_put(out, e->text.p + at, g.n); break;
    case GLYPH_CONTROL:
        buf_u8(out, '^');
        buf_u8(out, (uint8_t)(g.letter ^ 0x40));
        break;
    case GLYPH_BAD: buf_put_str(out, "\xef\xbf\xbd"); break;
    case GLYPH_TAB: memset(buf_extend(out, (size_t)cells), ' ', (size_t)cells); break;
    case GLYPH_NEWLINE: break;
    }
    return cells;
}

/* Appends a row of the layout; *span: the colour to begin with, moved on. Returns the row's
 * width. */
static int row_put(struct edit *e, size_t row, size_t *span, struct buf *out)
{
    int column = 0;
    if (e->layout[row].starts_line) {
        struct bytes prompt = prompt_of(e, row);
        column = prompt_width(e, row);
        prompt_put(prompt, screen_width(prompt) - column, out);
    }
    bool styled = false, based = false;
    size_t style_set = SIZE_MAX, end = row_end(e, row);
    for (size_t at = e->layout[row].at; at < end;) {
        while (*span < e->spans_count && e->spans[*span].at <= at)
            ++*span;
        size_t style = *span ? *span - 1 : SIZE_MAX;
        struct glyph g = glyph_at(text_of(e), at);
        if (style != style_set && g.kind != GLYPH_NEWLINE) {
            if (styled)
                buf_put_str(out, "\x1b[0m");
            styled = e->spans[style].style_bytes > 0;
            if (styled)
                buf_put(out, e->styles.p + e->spans[style].style_at, e->spans[style].style_bytes);
            style_set = style;
        }
        column += glyph_put(e, g, at, column, based, out);
        based = glyph_takes_marks(g.kind);
        at += g.n;
    }
    if (styled)
        buf_put_str(out, "\x1b[0m");
    return column;
}

/* --- The terminal ----------------------------------------------------------------------------- */

static void move_to(struct edit *e, size_t row, int column)
{
    if (row < e->at_row)
        buf_printf(&e->out, "\x1b[%zuA", e->at_row - row);
    else if (row > e->at_row)
        buf_printf(&e->out, "\x1b[%zuB", row - e->at_row);
    buf_u8(&e->out, '\r');
    if (column > 0)
        buf_printf(&e->out, "\x1b[%dC", column);
    e->at_row = row;
    e->at_column = column;
}

static void shown_set(struct edit *e, size_t i, struct bytes bytes, int width)
{
    if (i == e->shown_cap) {
        size_t cap = e->shown_cap ? 2 * e->shown_cap : 8;
        e->shown = xrealloc(e->shown, cap * sizeof e->shown[0]);
        memset(e->shown + e->shown_cap, 0, (cap - e->shown_cap) * sizeof e->shown[0]);
        e->shown_cap = cap;
    }
    struct shown_row *s = &e->shown[i];
    s->p = xrealloc(s->p, bytes.n ? bytes.n : 1);
    memcpy(s->p, bytes.p, bytes.n);
    s->n = bytes.n;
    s->width = width;
    if (i >= e->shown_count)
        e->shown_count = i + 1;
}

/* How much of the row stands there already, as plain characters of one cell each. */
static size_t same_start(struct bytes a, struct bytes b)
{
    size_t i = 0;
    while (i < a.n && i < b.n && a.p[i] == b.p[i] && a.p[i] >= 0x20 && a.p[i] < 0x7f)
        i++;
    /* The next glyph may be a mark on the last one. */
    return i > 0 ? i - 1 : 0;
}

static void row_show(struct edit *e, size_t i, struct bytes bytes, int width)
{
    size_t same = 0;
    if (i < e->shown_count) {
        struct bytes old = bytes_of(e->shown[i].p, e->shown[i].n);
        if (bytes_equal(old, bytes))
            return;
        same = same_start(old, bytes);
        move_to(e, i, (int)same);
    } else if (i > 0) { /* a row more, below; the screen scrolls when it is at its end */
        move_to(e, i - 1, 0);
        buf_put_str(&e->out, "\r\n");
        e->at_row = i;
    } else {
        move_to(e, 0, 0);
    }
    buf_put_bytes(&e->out, bytes_skip(bytes, same));
    if (width < e->columns) /* at the edge, erasing would take the last cell */
        buf_put_str(&e->out, "\x1b[K");
    shown_set(e, i, bytes, width);
}

static void window_follow(struct edit *e, size_t cursor_row)
{
    size_t height = (size_t)e->rows;
    if (e->top + height > e->layout_count)
        e->top = e->layout_count > height ? e->layout_count - height : 0;
    if (cursor_row < e->top)
        e->top = cursor_row;
    if (cursor_row >= e->top + height)
        e->top = cursor_row - height + 1;
}

static void draw(struct edit *e, size_t colour_cursor)
{
    layout_complete(e);
    size_t cursor_row = row_of(e, e->cursor);
    window_follow(e, cursor_row);
    colour(e, colour_cursor);
    size_t count = e->layout_count - e->top;
    if (count > (size_t)e->rows)
        count = (size_t)e->rows;
    size_t span = 0, start = e->out.n;
    buf_put_str(&e->out, "\x1b[?25l");
    struct buf row = {0};
    size_t changed = 0;
    for (size_t i = 0; i < count; i++) {
        size_t before = e->out.n;
        row.n = 0;
        int width = row_put(e, e->top + i, &span, &row);
        row_show(e, i, buf_bytes(&row), width);
        changed += e->out.n > before;
    }
    buf_free(&row);
    if (e->shown_count > count) {
        move_to(e, count, 0);
        buf_put_str(&e->out, "\x1b[J");
        e->shown_count = count;
        changed += 2;
    }
    if (changed < 2) { /* one row: nothing jumps about */
        memmove(e->out.p + start, e->out.p + start + 6, e->out.n - start - 6);
        e->out.n -= 6;
    }
    int column = column_of(e, cursor_row, e->cursor);
    if (changed || e->at_row != cursor_row - e->top || e->at_column != column)
        move_to(e, cursor_row - e->top, column);
    if (changed >= 2)
        buf_put_str(&e->out, "\x1b[?25h");
}

void screen_draw(struct edit *e)
{
    draw(e, e->cursor);
}

void screen_forget(struct edit *e)
{
    for (size_t i = 0; i < e->shown_cap; i++)
        free(e->shown[i].p);
    free(e->shown);
    e->shown = NULL;
    e->shown_count = e->shown_cap = 0;
    e->at_row = 0;
    e->at_column = 0;
}

void screen_leave(struct edit *e, const char *last_words)
{
    e->cursor = e->text.n;
    draw(e, SIZE_MAX);
    if (e->at_column + (int)strlen(last_words) > e->columns)
        buf_put_str(&e->out, "\r\n");
    buf_put_str(&e->out, last_words);
    buf_put_str(&e->out, "\r\n");
    screen_forget(e);
}

void screen_clear(struct edit *e)
{
    buf_put_str(&e->out, "\x1b[H\x1b[2J");
    screen_forget(e);
}

/* Terminals that keep long rows by breaking them at the new width (most do) have moved the cursor
 * down; it is taken back up to the first row of the input, and all is drawn again. One that cuts
 * rows off instead loses as many rows above. */
void screen_resized(struct edit *e, int columns)
{
    columns = columns < COLUMNS_MIN ? COLUMNS_MIN : columns > COLUMNS_MAX ? COLUMNS_MAX : columns;
    if (e->shown_count) {
        size_t up = (size_t)(e->at_column / columns);
        for (size_t i = 0; i < e->at_row && i < e->shown_count; i++)
            up += e->shown[i].width > columns ? (size_t)((e->shown[i].width - 1) / columns) + 1 : 1;
        if (up >= (size_t)e->rows)
            up = (size_t)e->rows - 1;
        if (up)
            buf_printf(&e->out, "\x1b[%zuA", up);
        buf_put_str(&e->out, "\r\x1b[J");
    }
    screen_forget(e);
    e->columns = columns;
    e->layout_count = 0;
    e->layout_done = false;
}
