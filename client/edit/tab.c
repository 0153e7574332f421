/* Completion as readline does it: what all candidates share is put in; when there is nothing to
 * add, a second Tab lists them. */
#include "client/edit/edit_priv.h"
#include "cql/base/ascii.h"
#include "cql/base/order.h"

#include <stdlib.h>

enum { COLUMN_GAP = 2 };

void edit_candidate(struct edit_candidates *c, struct bytes text)
{
    if (c->count == c->cap) {
        size_t cap = c->cap ? 2 * c->cap : 32;
        struct bytes *items = arena_array(c->arena, struct bytes, cap);
        if (c->count)
            memcpy(items, c->items, c->count * sizeof items[0]);
        c->items = items;
        c->cap = cap;
    }
    struct bytes copy = arena_dup(c->arena, text);
    c->items[c->count++] = copy;
}

void edit_candidates_sort(struct edit_candidates *c)
{
    if (c->count == 0)
        return;
    qsort(c->items, c->count, sizeof c->items[0], order_bytes);
    size_t kept = 1;
    for (size_t i = 1; i < c->count; i++)
        if (!bytes_equal(c->items[i], c->items[kept - 1]))
            c->items[kept++] = c->items[i];
    c->count = kept;
}

/* The longest text that all begin with, cut between characters. Sorted: the first and the last
 * differ soonest. */
static struct bytes shared_start(const struct edit_candidates *c)
{
    struct bytes first = c->items[0], last = c->items[c->count - 1];
    size_t n = 0;
    while (n < first.n && n < last.n && first.p[n] == last.p[n])
        n++;
    while (n > 0 && n < first.n && (first.p[n] & 0xc0) == 0x80)
        n--;
    return bytes_of(first.p, n);
}

/* Appends what may be shown of an item, in rows of so many columns; returns its width. */
static int item_put(struct bytes item, int columns, struct buf *out)
{
    int width = 0, column = 0;
    for (size_t at = 0; at < item.n;) {
        struct glyph g = glyph_at(item, at);
        bool shown = g.kind == GLYPH_PLAIN || (g.kind == GLYPH_MARK && width > 0);
        int cells = shown ? g.width : 1;
        if (column + cells > columns) {
            column = 0;
            if (out)
                buf_put_str(out, "\r\n");
        }
        if (out)
            buf_put_bytes(out, shown ? bytes_of(item.p + at, g.n) : bytes_str("?"));
        width += cells;
        column += cells;
        at += g.n;
    }
    return width;
}

/* The list goes below the input, in columns filled from top to bottom; the input is drawn again
 * below it. */
static void list(struct edit *e, const struct edit_candidates *c)
{
    int widest = 1;
    for (size_t i = 0; i < c->count; i++) {
        int width = item_put(ascii_trim(c->items[i], " "), e->columns, NULL);
        widest = width > widest ? width : widest;
    }
    size_t across = (size_t)(e->columns / (widest + COLUMN_GAP));
    across = across ? across : 1;
    size_t down = (c->count + across - 1) / across, cursor = e->cursor;
    screen_leave(e, "");
    e->cursor = cursor;
    for (size_t row = 0; row < down; row++) {
        for (size_t i = row; i < c->count; i += down) {
            int width = item_put(ascii_trim(c->items[i], " "), e->columns, &e->out);
            if (i + down < c->count)
                buf_printf(&e->out, "%*s", widest + COLUMN_GAP - width, "");
        }
        buf_put_str(&e->out, "\r\n");
    }
}

static void complete_with(struct edit *e, size_t word_at, struct edit_candidates *c)
{
    size_t typed = e->cursor - word_at;
    struct bytes shared = shared_start(c);
    struct bytes word = bytes_of(e->text.p + word_at, typed);
    if (shared.n >= typed && !bytes_equal(shared, word)) {
        text_replace(e, word_at, typed, shared);
        if (c->count > 1)
            e->next = LAST_TAB;
        return;
    }
    if (c->count == 1)
        return;
    if (e->last == LAST_TAB) {
        list(e, c);
        e->next = LAST_TAB;
    } else {
        edit_beep(e);
        e->next = LAST_TAB;
    }
}

void tab_complete(struct edit *e)
{
    if (!e->owner.candidates) {
        if (text_replace(e, e->cursor, 0, bytes_str("\t")))
            e->next = LAST_INSERT;
        return;
    }
    struct arena arena;
    arena_init(&arena, 0);
    struct edit_candidates c = {.arena = &arena};
    size_t word_at = e->cursor;
    e->owner.candidates(e->owner.context, text_of(e), e->cursor, &word_at, &c);
    if (c.count == 0 || word_at > e->cursor) {
        edit_beep(e);
    } else {
        edit_candidates_sort(&c);
        complete_with(e, word_at, &c);
    }
    arena_free(&arena);
}
