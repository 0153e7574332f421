/* The editor as a whole: bytes are read as keys, a key is looked up in one table of commands, a
 * command changes text and cursor, and at the end of a feed the screen is drawn once.
 *
 *     edit_feed ─▶ paste ─▶ text                           (between ESC [200~ and ESC [201~)
 *              └▶ key_feed ─▶ search_key ─▶ commands ─▶ text, history, tab ─▶ screen_draw
 *
 * Keys and their meanings are those of readline's emacs mode. What is different: up and down,
 * ctrl-A and ctrl-E, ctrl-K and ctrl-U go by the line of a text of several lines; Enter in a
 * statement that is not complete starts a new line; ESC stands alone when the owner says that
 * nothing followed. */
#include "client/edit/edit_priv.h"

#include <stdlib.h>

/* Texts above this are asked about at a pasted newline only when they grew by an eighth: to ask
 * takes a pass over the text. */
enum { ASK_ALWAYS_BYTES = 256 << 10 };

#define CTRL(c) ((c) & 0x1f)

struct edit *edit_new(struct edit_owner owner)
{
    struct edit *e = xcalloc(1, sizeof *e);
    e->owner = owner;
    e->columns = 80;
    e->rows = 24;
    e->entries_max = SIZE_MAX;
    buf_reserve(&e->text, 256); /* the text has an address also when it is empty */
    return e;
}

void edit_free(struct edit *e)
{
    if (!e)
        return;
    screen_forget(e);
    text_undo_clear(e);
    history_free(e);
    for (size_t i = 0; i < KILLS_MAX; i++)
        buf_free(&e->kills[i]);
    struct buf *bufs[] = {&e->out,         &e->prompt,       &e->continuation, &e->text,
                          &e->coloured,    &e->styles,       &e->scratch,      &e->search,
                          &e->search_last, &e->search_saved, &e->search_prompt};
    for (size_t i = 0; i < sizeof bufs / sizeof bufs[0]; i++)
        buf_free(bufs[i]);
    free(e->undos);
    free(e->layout);
    free(e->spans);
    free(e);
}

struct bytes edit_text(const struct edit *e)
{
    return text_of(e);
}

struct buf *edit_output(struct edit *e)
{
    return &e->out;
}

void edit_enter(struct edit *e)
{
    buf_put_str(&e->out, "\x1b[?2004h");
}

void edit_leave(struct edit *e)
{
    buf_put_str(&e->out, "\x1b[?2004l");
}

void edit_resize(struct edit *e, int columns, int rows)
{
    e->rows = rows < 1 ? 1 : rows > 10000 ? 10000 : rows;
    screen_resized(e, columns);
    if (e->active)
        screen_draw(e);
}

void edit_begin(struct edit *e, struct bytes prompt, struct bytes continuation,
                struct bytes initial)
{
    e->prompt.n = e->continuation.n = 0;
    buf_put_bytes(&e->prompt, prompt);
    buf_put_bytes(&e->continuation, continuation);
    screen_forget(e);
    e->top = 0;
    e->layout_count = 0;
    history_begin(e);
    text_set(e, initial, initial.n);
    e->last = LAST_OTHER;
    e->quoted = e->ctrl_x = false;
    e->checked_bytes = 0;
    e->active = true;
    screen_draw(e);
}

/* --- The ends of an input --------------------------------------------------------------------- */

static void finish(struct edit *e, enum edit_event event)
{
    search_end(e);
    screen_leave(e, event == EDIT_INTERRUPT ? "^C" : "");
    if (event == EDIT_INTERRUPT)
        text_set(e, BYTES_NULL, 0);
    e->active = false;
    e->event = event;
}

static bool is_complete(struct edit *e)
{
    e->checked_bytes = e->text.n;
    return !e->owner.complete || e->owner.complete(e->owner.context, text_of(e));
}

static void newline(struct edit *e)
{
    text_replace(e, e->cursor, 0, bytes_str("\n"));
}

static void enter(struct edit *e)
{
    if (is_complete(e))
        finish(e, EDIT_LINE);
    else
        newline(e);
}

static void interrupt(struct edit *e)
{
    search_abort(e);
    finish(e, EDIT_INTERRUPT);
}

static void suspend(struct edit *e)
{
    size_t cursor = e->cursor;
    screen_leave(e, "");
    e->cursor = cursor;
    e->event = EDIT_SUSPEND;
}

/* --- Commands --------------------------------------------------------------------------------- */

static void line_start(struct edit *e)
{
    e->cursor = text_line_start(e, e->cursor);
}
static void line_end(struct edit *e)
{
    e->cursor = text_line_end(e, e->cursor);
}
static void text_start(struct edit *e)
{
    e->cursor = 0;
}
static void text_end(struct edit *e)
{
    e->cursor = e->text.n;
}

static void move(struct edit *e, size_t to)
{
    if (to == e->cursor)
        edit_beep(e);
    e->cursor = to;
}
static void back(struct edit *e)
{
    move(e, cluster_before(text_of(e), e->cursor));
}
static void forward(struct edit *e)
{
    move(e, cluster_after(text_of(e), e->cursor));
}
static void word_back(struct edit *e)
{
    move(e, text_word_before(e, e->cursor));
}
static void word_forward(struct edit *e)
{
    move(e, text_word_after(e, e->cursor));
}

static void erase(struct edit *e, size_t from, size_t to)
{
    if (from == to)
        edit_beep(e);
    else
        text_replace(e, from, to - from, BYTES_NULL);
}
static void erase_back(struct edit *e)
{
    erase(e, cluster_before(text_of(e), e->cursor), e->cursor);
}
static void erase_forward(struct edit *e)
{
    erase(e, e->cursor, cluster_after(text_of(e), e->cursor));
}
static void erase_or_eof(struct edit *e)
{
    if (e->text.n == 0)
        finish(e, EDIT_EOF);
    else
        erase_forward(e);
}

static void kill_line_end(struct edit *e)
{
    size_t end = text_line_end(e, e->cursor);
    text_kill(e, e->cursor, end == e->cursor && end < e->text.n ? end + 1 : end);
}
static void kill_line_start(struct edit *e)
{
    size_t start = text_line_start(e, e->cursor);
    text_kill(e, start == e->cursor && start > 0 ? start - 1 : start, e->cursor);
}
static void kill_word(struct edit *e)
{
    text_kill(e, e->cursor, text_word_after(e, e->cursor));
}
static void kill_word_back(struct edit *e)
{
    text_kill(e, text_word_before(e, e->cursor), e->cursor);
}
static bool is_blank(uint8_t c)
{
    return c == ' ' || c == '\t' || c == '\n';
}
static void kill_blank_word_back(struct edit *e)
{
    size_t at = e->cursor;
    while (at > 0 && is_blank(e->text.p[at - 1]))
        at--;
    while (at > 0 && !is_blank(e->text.p[at - 1]))
        at--;
    text_kill(e, at, e->cursor);
}

static void upper_case(struct edit *e)
{
    text_change_case(e, TEXT_UPPER);
}
static void lower_case(struct edit *e)
{
    text_change_case(e, TEXT_LOWER);
}
static void capital_case(struct edit *e)
{
    text_change_case(e, TEXT_CAPITAL);
}

static void undo_all(struct edit *e)
{
    while (e->undos_count)
        text_undo(e);
}

static void quote_next(struct edit *e)
{
    e->quoted = true;
}
static void start_ctrl_x(struct edit *e)
{
    e->ctrl_x = true;
}

/* --- Lines and history ------------------------------------------------------------------------ */

/* How far the place is from the start of its line, in cells, as if lines were not wrapped. */
static size_t cells_before(const struct edit *e, size_t at)
{
    size_t cells = 0;
    for (size_t i = text_line_start(e, at); i < at;) {
        struct glyph g = glyph_at(text_of(e), i);
        cells += g.kind == GLYPH_TAB ? 8 - cells % 8 : (size_t)g.width;
        i += g.n;
    }
    return cells;
}

/* To the line that starts at `line`, as near to the goal as it goes. */
static void go_to_line(struct edit *e, size_t line)
{
    if (e->last != LAST_VERTICAL)
        e->goal = cells_before(e, e->cursor);
    e->next = LAST_VERTICAL;
    size_t at = line, end = text_line_end(e, line), cells = 0;
    while (at < end) {
        struct glyph g = glyph_at(text_of(e), at);
        cells += g.kind == GLYPH_TAB ? 8 - cells % 8 : (size_t)g.width;
        if (cells > e->goal)
            break;
        at = cluster_after(text_of(e), at);
    }
    e->cursor = at;
}

static void history_older(struct edit *e)
{
    if (e->entry == 0 || !history_go(e, e->entry - 1))
        edit_beep(e);
}
static void history_newer(struct edit *e)
{
    if (!history_go(e, e->entry + 1))
        edit_beep(e);
}
static void history_oldest(struct edit *e)
{
    if (!history_go(e, 0))
        edit_beep(e);
}
static void history_newest(struct edit *e)
{
    if (!history_go(e, edit_history_count(e)))
        edit_beep(e);
}

static void up(struct edit *e)
{
    size_t start = text_line_start(e, e->cursor);
    if (start > 0)
        go_to_line(e, text_line_start(e, start - 1));
    else
        history_older(e);
}
static void down(struct edit *e)
{
    size_t end = text_line_end(e, e->cursor);
    if (end < e->text.n)
        go_to_line(e, end + 1);
    else
        history_newer(e);
}

static void search_older(struct edit *e)
{
    search_start(e, false);
}
static void search_newer(struct edit *e)
{
    search_start(e, true);
}

static void nothing(struct edit *e)
{
    (void)e;
}

/* --- The table -------------------------------------------------------------------------------- */

static const struct binding {
    uint32_t code;
    unsigned mods;
    void (*run)(struct edit *e);
} bindings[] = {
    {CTRL('A'), 0, line_start},
    {CTRL('B'), 0, back},
    {CTRL('C'), 0, interrupt},
    {CTRL('D'), 0, erase_or_eof},
    {CTRL('E'), 0, line_end},
    {CTRL('F'), 0, forward},
    {CTRL('G'), 0, edit_beep},
    {CTRL('H'), 0, erase_back},
    {CTRL('I'), 0, tab_complete},
    {CTRL('J'), 0, enter},
    {CTRL('K'), 0, kill_line_end},
    {CTRL('L'), 0, screen_clear},
    {CTRL('M'), 0, enter},
    {CTRL('N'), 0, down},
    {CTRL('P'), 0, up},
    {CTRL('Q'), 0, quote_next},
    {CTRL('R'), 0, search_older},
    {CTRL('S'), 0, search_newer},
    {CTRL('T'), 0, text_transpose},
    {CTRL('U'), 0, kill_line_start},
    {CTRL('V'), 0, quote_next},
    {CTRL('W'), 0, kill_blank_word_back},
    {CTRL('X'), 0, start_ctrl_x},
    {CTRL('Y'), 0, text_yank},
    {CTRL('Z'), 0, suspend},
    {CTRL('_'), 0, text_undo},
    {0x7f, 0, erase_back},
    {0x7f, KEY_META, kill_word_back},
    {CTRL('H'), KEY_META, kill_word_back},
    {CTRL('J'), KEY_META, newline},
    {CTRL('M'), KEY_META, newline},
    {CTRL('M'), KEY_SHIFT, newline},
    {'b', KEY_META, word_back},
    {'f', KEY_META, word_forward},
    {'d', KEY_META, kill_word},
    {'y', KEY_META, text_yank_pop},
    {'u', KEY_META, upper_case},
    {'l', KEY_META, lower_case},
    {'c', KEY_META, capital_case},
    {'r', KEY_META, undo_all},
    {'<', KEY_META, history_oldest},
    {'>', KEY_META, history_newest},
    {'p', KEY_META, history_older},
    {'n', KEY_META, history_newer},
    {KEY_UP, 0, up},
    {KEY_DOWN, 0, down},
    {KEY_LEFT, 0, back},
    {KEY_RIGHT, 0, forward},
    {KEY_LEFT, KEY_CTRL, word_back},
    {KEY_RIGHT, KEY_CTRL, word_forward},
    {KEY_LEFT, KEY_META, word_back},
    {KEY_RIGHT, KEY_META, word_forward},
    {KEY_UP, KEY_META, history_older},
    {KEY_DOWN, KEY_META, history_newer},
    {KEY_HOME, 0, line_start},
    {KEY_END, 0, line_end},
    {KEY_HOME, KEY_CTRL, text_start},
    {KEY_END, KEY_CTRL, text_end},
    {KEY_DELETE, 0, erase_forward},
    {KEY_DELETE, KEY_CTRL, kill_word},
    {KEY_DELETE, KEY_META, kill_word},
    {KEY_OTHER, 0, nothing},
    {KEY_ESCAPE, 0, nothing},
};

static void insert_key(struct edit *e, uint8_t byte)
{
    if (text_replace(e, e->cursor, 0, bytes_of(&byte, 1)))
        e->next = LAST_INSERT;
}

static void run_key(struct edit *e, struct key k)
{
    if (e->ctrl_x) {
        e->ctrl_x = false;
        if (k.code == CTRL('U') && k.mods == 0)
            text_undo(e);
        else if (k.code != KEY_OTHER)
            edit_beep(e);
        return;
    }
    unsigned mods =
        k.code >= KEY_UP && k.code <= KEY_DELETE ? k.mods & ~(unsigned)KEY_SHIFT : k.mods;
    if (k.code == KEY_OTHER)
        mods = 0;
    for (size_t i = 0; i < sizeof bindings / sizeof bindings[0]; i++)
        if (bindings[i].code == k.code && bindings[i].mods == mods) {
            bindings[i].run(e);
            return;
        }
    if (mods == 0 && ((k.code >= 0x20 && k.code < 0x7f) || (k.code >= 0x80 && k.code <= 0xff)))
        insert_key(e, (uint8_t)k.code);
    else
        edit_beep(e);
}

static void take_key(struct edit *e, struct key k)
{
    e->next = LAST_OTHER;
    if (k.code == KEY_PASTE) {
        search_end(e);
        e->pasting = true;
        e->paste_matched = 0;
        e->paste_cr = false;
    } else if (e->searching && k.code == CTRL('C') && k.mods == 0) {
        interrupt(e);
    } else if (!e->searching || !search_key(e, k)) {
        run_key(e, k);
    }
    e->last = e->next;
}

/* --- Bracketed paste -------------------------------------------------------------------------- */

static const char paste_end[] = "\x1b[201~";
enum { PASTE_END_BYTES = sizeof paste_end - 1 };

static void paste_put(struct edit *e, struct bytes b)
{
    if (b.n && text_replace(e, e->cursor, 0, b))
        e->last = LAST_INSERT;
}

/* A newline in a paste ends the input where the text is whole, as if it had been typed; else it is
 * text. */
static void paste_newline(struct edit *e)
{
    bool ask = e->cursor == e->text.n &&
               (e->text.n <= ASK_ALWAYS_BYTES || e->text.n - e->text.n / 9 > e->checked_bytes);
    if (ask && is_complete(e))
        finish(e, EDIT_LINE);
    else
        paste_put(e, bytes_str("\n"));
}

/* Takes bytes of a paste up to a newline, an ESC or the end of b; returns how many. */
static size_t paste_feed(struct edit *e, struct bytes b)
{
    uint8_t c = b.p[0];
    if (e->paste_matched || c == 0x1b) {
        if (c == (uint8_t)paste_end[e->paste_matched]) {
            if (++e->paste_matched == PASTE_END_BYTES) {
                e->pasting = false;
                e->last = LAST_OTHER;
            }
            return 1;
        }
        size_t matched = e->paste_matched; /* it was not the end: it is text */
        e->paste_matched = 0;
        paste_put(e, bytes_of(paste_end, matched));
        return 0;
    }
    bool after_cr = e->paste_cr;
    e->paste_cr = c == '\r';
    if (c == '\r' || c == '\n') {
        if (!(c == '\n' && after_cr))
            paste_newline(e);
        return 1;
    }
    size_t n = 1;
    while (n < b.n && b.p[n] != 0x1b && b.p[n] != '\r' && b.p[n] != '\n')
        n++;
    paste_put(e, bytes_of(b.p, n));
    return n;
}

/* --- Feeding ---------------------------------------------------------------------------------- */

/* Bytes put together may have become one character: the cursor does not stay inside of it. */
static void leave_character(struct edit *e)
{
    struct bytes text = text_of(e);
    if (e->cursor >= text.n || (text.p[e->cursor] & 0xc0) != 0x80)
        return;
    for (size_t back_bytes = 1; back_bytes <= 3 && back_bytes <= e->cursor; back_bytes++) {
        size_t n = glyph_at(text, e->cursor - back_bytes).n;
        if (n > back_bytes) {
            e->cursor += n - back_bytes;
            return;
        }
    }
}

static size_t feed_some(struct edit *e, struct bytes in)
{
    if (e->pasting)
        return paste_feed(e, in);
    if (e->quoted) {
        e->quoted = false;
        insert_key(e, in.p[0]);
        e->last = LAST_INSERT;
        return 1;
    }
    struct key k;
    if (key_feed(&e->keys, in.p[0], &k))
        take_key(e, k);
    return 1;
}

static void draw_if_due(struct edit *e)
{
    bool hidden = e->pasting && e->text.n > EDIT_COLOUR_BYTES_MAX;
    if (e->active && e->event == EDIT_NONE && !hidden)
        screen_draw(e);
}

size_t edit_feed(struct edit *e, struct bytes in, enum edit_event *event)
{
    size_t taken = 0;
    e->event = EDIT_NONE;
    while (e->active && e->event == EDIT_NONE && taken < in.n) {
        taken += feed_some(e, bytes_skip(in, taken));
        leave_character(e);
    }
    draw_if_due(e);
    *event = e->event;
    return taken;
}

bool edit_wants_timeout(const struct edit *e)
{
    return e->active && !e->pasting && key_pending(&e->keys);
}

void edit_timeout(struct edit *e)
{
    if (!edit_wants_timeout(e))
        return;
    e->event = EDIT_NONE;
    if (key_give_up(&e->keys))
        take_key(e, (struct key){KEY_ESCAPE, 0});
    draw_if_due(e);
}
