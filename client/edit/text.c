/* The text under edit: changes with undo, the kill ring, words, lines, case. The text is one block
 * of bytes: an insertion moves what is behind it, which at 16 MiB takes about a millisecond. Undo
 * and kill ring are bounded by what a few full texts take; the oldest go first. */
#include "client/edit/edit_priv.h"

#include <stdlib.h>
#include <utf8proc.h>

#define UNDO_BYTES_MAX (2u * EDIT_TEXT_BYTES_MAX)
#define KILL_BYTES_MAX (2u * EDIT_TEXT_BYTES_MAX)
enum { UNDOS_MAX = 4096 };

/* --- Changes and undo ------------------------------------------------------------------------- */

static void undo_drop_oldest(struct edit *e, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        e->undo_bytes -= e->undos[i].deleted_bytes;
        free(e->undos[i].deleted);
    }
    memmove(e->undos, e->undos + n, (e->undos_count - n) * sizeof e->undos[0]);
    e->undos_count -= n;
}

void text_undo_clear(struct edit *e)
{
    if (e->undos_count)
        undo_drop_oldest(e, e->undos_count);
}

static uint8_t *copy_of(const void *p, size_t n)
{
    uint8_t *copy = xmalloc(n ? n : 1);
    if (n)
        memcpy(copy, p, n);
    return copy;
}

static void undo_push(struct edit *e, size_t at, size_t n, size_t inserted)
{
    struct undo *newest = e->undos_count ? &e->undos[e->undos_count - 1] : NULL;
    if (newest && e->last == LAST_INSERT && n == 0 && newest->deleted_bytes == 0 &&
        newest->at + newest->inserted == at) {
        newest->inserted += inserted;
        return;
    }
    if (e->undos_count == UNDOS_MAX)
        undo_drop_oldest(e, UNDOS_MAX / 4);
    while (e->undos_count && e->undo_bytes + n > UNDO_BYTES_MAX)
        undo_drop_oldest(e, 1);
    if (e->undos_count == e->undos_cap) {
        e->undos_cap = e->undos_cap ? 2 * e->undos_cap : 64;
        e->undos = xrealloc(e->undos, e->undos_cap * sizeof e->undos[0]);
    }
    e->undos[e->undos_count++] = (struct undo){
        .at = at,
        .inserted = inserted,
        .deleted = copy_of(e->text.p + at, n),
        .deleted_bytes = n,
        .cursor = e->cursor,
    };
    e->undo_bytes += n;
}

static void splice(struct edit *e, size_t at, size_t n, struct bytes with)
{
    size_t behind = e->text.n - at - n;
    if (with.n > n)
        buf_reserve(&e->text, with.n - n);
    if (behind)
        memmove(e->text.p + at + with.n, e->text.p + at + n, behind);
    if (with.n)
        memcpy(e->text.p + at, with.p, with.n);
    e->text.n = at + with.n + behind;
    screen_touch(e, at);
}

bool text_replace(struct edit *e, size_t at, size_t n, struct bytes with)
{
    if (e->text.n - n + with.n > EDIT_TEXT_BYTES_MAX) {
        edit_beep(e);
        return false;
    }
    undo_push(e, at, n, with.n);
    splice(e, at, n, with);
    e->cursor = at + with.n;
    return true;
}

void text_set(struct edit *e, struct bytes text, size_t cursor)
{
    text_undo_clear(e);
    if (text.n > EDIT_TEXT_BYTES_MAX) {
        edit_beep(e);
        text.n = EDIT_TEXT_BYTES_MAX;
    }
    e->text.n = 0;
    screen_touch(e, 0);
    splice(e, 0, 0, text);
    e->cursor = cursor < text.n ? cursor : text.n;
}

void text_undo(struct edit *e)
{
    if (e->undos_count == 0) {
        edit_beep(e);
        return;
    }
    struct undo u = e->undos[--e->undos_count];
    e->undo_bytes -= u.deleted_bytes;
    splice(e, u.at, u.inserted, bytes_of(u.deleted, u.deleted_bytes));
    e->cursor = u.cursor;
    free(u.deleted);
}

/* --- The kill ring ---------------------------------------------------------------------------- */

static void kill_trim(struct edit *e)
{
    size_t bytes = 0;
    for (size_t i = 0; i < KILLS_MAX; i++) {
        bytes += e->kills[i].n;
        if (i > 0 && bytes > KILL_BYTES_MAX)
            buf_free(&e->kills[i]);
    }
}

void text_kill(struct edit *e, size_t from, size_t to)
{
    if (from >= to) {
        edit_beep(e);
        return;
    }
    struct bytes cut = bytes_of(e->text.p + from, to - from);
    if (e->last != LAST_KILL) {
        struct buf oldest = e->kills[KILLS_MAX - 1];
        memmove(&e->kills[1], &e->kills[0], (KILLS_MAX - 1) * sizeof e->kills[0]);
        oldest.n = 0;
        e->kills[0] = oldest;
    }
    struct buf *k = &e->kills[0];
    if (k->n + cut.n > EDIT_TEXT_BYTES_MAX)
        k->n = 0;
    size_t before = k->n;
    if (to <= e->cursor && before) { /* killed backwards: it goes in front */
        buf_extend(k, cut.n);
        memmove(k->p + cut.n, k->p, before);
        memcpy(k->p, cut.p, cut.n);
    } else {
        buf_put_bytes(k, cut);
    }
    kill_trim(e);
    text_replace(e, from, to - from, BYTES_NULL);
    e->next = LAST_KILL;
}

void text_yank(struct edit *e)
{
    if (e->kills[0].n == 0) {
        edit_beep(e);
        return;
    }
    e->yank_at = e->cursor;
    e->kill_yanked = 0;
    if (text_replace(e, e->cursor, 0, buf_bytes(&e->kills[0])))
        e->next = LAST_YANK;
}

void text_yank_pop(struct edit *e)
{
    if (e->last != LAST_YANK) {
        edit_beep(e);
        return;
    }
    do
        e->kill_yanked = (e->kill_yanked + 1) % KILLS_MAX;
    while (e->kills[e->kill_yanked].n == 0); /* the first is never empty here */
    text_replace(e, e->yank_at, e->cursor - e->yank_at, buf_bytes(&e->kills[e->kill_yanked]));
    e->next = LAST_YANK;
}

/* --- Lines and words -------------------------------------------------------------------------- */

size_t text_line_start(const struct edit *e, size_t at)
{
    const uint8_t *newline = at ? memrchr(e->text.p, '\n', at) : NULL;
    return newline ? (size_t)(newline - e->text.p) + 1 : 0;
}

size_t text_line_end(const struct edit *e, size_t at)
{
    const uint8_t *newline = at < e->text.n ? memchr(e->text.p + at, '\n', e->text.n - at) : NULL;
    return newline ? (size_t)(newline - e->text.p) : e->text.n;
}

/* The first place at or after `at` where being in a word turns to `wanted`, or the end. */
static size_t skip_until(struct bytes text, size_t at, bool wanted)
{
    while (at < text.n) {
        struct glyph g = glyph_at(text, at);
        if (glyph_is_word(g) == wanted)
            break;
        at += g.n;
    }
    return at;
}

static size_t skip_back_until(struct bytes text, size_t at, bool wanted)
{
    while (at > 0) {
        size_t before = glyph_before(text, at);
        if (glyph_is_word(glyph_at(text, before)) == wanted)
            break;
        at = before;
    }
    return at;
}

size_t text_word_after(const struct edit *e, size_t at)
{
    return skip_until(text_of(e), skip_until(text_of(e), at, true), false);
}

size_t text_word_before(const struct edit *e, size_t at)
{
    return skip_back_until(text_of(e), skip_back_until(text_of(e), at, true), false);
}

/* Exchanges the character before the cursor with the one under it; at the end, the last two. */
void text_transpose(struct edit *e)
{
    struct bytes text = text_of(e);
    size_t middle = e->cursor, end = cluster_after(text, middle);
    if (end == middle)
        middle = cluster_before(text, end);
    size_t start = cluster_before(text, middle);
    if (start == middle) {
        edit_beep(e);
        return;
    }
    struct buf both = {0};
    buf_put(&both, text.p + middle, end - middle);
    buf_put(&both, text.p + start, middle - start);
    text_replace(e, start, end - start, buf_bytes(&both));
    buf_free(&both);
}

static int32_t letter_in_case(int32_t letter, bool upper)
{
    return upper ? utf8proc_toupper(letter) : utf8proc_tolower(letter);
}

void text_change_case(struct edit *e, enum text_case how)
{
    struct bytes text = text_of(e);
    size_t end = text_word_after(e, e->cursor);
    if (end == e->cursor) {
        edit_beep(e);
        return;
    }
    struct buf changed = {0};
    bool first = true;
    for (size_t at = e->cursor; at < end;) {
        struct glyph g = glyph_at(text, at);
        bool upper = how == TEXT_UPPER || (how == TEXT_CAPITAL && first);
        if (glyph_is_word(g) && g.letter >= 0) {
            uint8_t bytes[4];
            utf8proc_ssize_t n = utf8proc_encode_char(letter_in_case(g.letter, upper), bytes);
            buf_put(&changed, bytes, (size_t)n);
            first = false;
        } else {
            buf_put(&changed, text.p + at, g.n);
        }
        at += g.n;
    }
    text_replace(e, e->cursor, end - e->cursor, buf_bytes(&changed));
    buf_free(&changed);
}
