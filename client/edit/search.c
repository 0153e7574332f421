/* Incremental search in the history, with readline's keys and prompts:
 *
 *     (reverse-i-search)`abc': SELECT abc FROM t;
 *
 * The text of the match is the text under edit, with the cursor at the match; ctrl-G brings back
 * what was there before. A pattern without capitals matches either case, as CQL's keywords do. */
#include "client/edit/edit_priv.h"
#include "cql/base/ascii.h"

/* Where the pattern is in the text, the last place; SIZE_MAX: nowhere. */
static size_t find_last(struct bytes text, struct bytes pattern)
{
    bool exact = false;
    for (size_t i = 0; i < pattern.n; i++)
        exact |= ascii_lower(pattern.p[i]) != pattern.p[i];
    for (size_t at = text.n - pattern.n + 1; text.n >= pattern.n && at-- > 0;) {
        size_t i = 0;
        while (i < pattern.n &&
               (exact ? text.p[at + i] : ascii_lower(text.p[at + i])) == pattern.p[i])
            i++;
        if (i == pattern.n)
            return at;
    }
    return SIZE_MAX;
}

static void show_prompt(struct edit *e)
{
    e->search_prompt.n = 0;
    buf_printf(&e->search_prompt, "(%s%si-search)`%.*s': ", e->search_failed ? "failed " : "",
               e->search_forward ? "" : "reverse-", BYTES_FMT(buf_bytes(&e->search)));
    screen_touch(e, 0);
    e->layout_count = 0;
}

/* Looks from entry `from` on (the count: the text that was there before), in the direction of the
 * search; skips texts that are the one shown already. */
static void search_history(struct edit *e, size_t from, bool skip_same)
{
    size_t count = edit_history_count(e);
    struct bytes pattern = buf_bytes(&e->search);
    e->search_failed = true;
    for (size_t i = from; i <= count; i += e->search_forward ? 1 : (size_t)-1) {
        struct bytes text = i == e->search_saved_entry ? buf_bytes(&e->search_saved)
                            : i < count                ? edit_history_at(e, i)
                                                       : BYTES_NULL;
        size_t at = find_last(text, pattern);
        if (at == SIZE_MAX || (skip_same && bytes_equal(text, text_of(e))))
            continue;
        e->search_entry = i;
        e->search_failed = false;
        text_set(e, text, at);
        break;
    }
    if (e->search_failed)
        edit_beep(e);
}

void search_start(struct edit *e, bool forward)
{
    e->searching = true;
    e->search_forward = forward;
    e->search_failed = false;
    e->search.n = 0;
    e->search_saved.n = 0;
    buf_put_bytes(&e->search_saved, text_of(e));
    e->search_saved_cursor = e->cursor;
    e->search_entry = e->search_saved_entry = e->entry;
    show_prompt(e);
}

void search_end(struct edit *e)
{
    if (!e->searching)
        return;
    e->searching = false;
    if (e->search.n) {
        e->search_last.n = 0;
        buf_put_bytes(&e->search_last, buf_bytes(&e->search));
    }
    /* From here on it is as if up had been pressed as often as needed. */
    if (e->search_entry != e->search_saved_entry) {
        struct buf match = {0};
        size_t cursor = e->cursor;
        buf_put_bytes(&match, text_of(e));
        text_set(e, buf_bytes(&e->search_saved), e->search_saved_cursor);
        history_go(e, e->search_entry);
        text_set(e, buf_bytes(&match), cursor);
        buf_free(&match);
    }
    screen_touch(e, 0);
    e->layout_count = 0;
}

void search_abort(struct edit *e)
{
    if (!e->searching)
        return;
    text_set(e, buf_bytes(&e->search_saved), e->search_saved_cursor);
    e->search_entry = e->search_saved_entry;
    search_end(e);
}

/* ctrl-R or ctrl-S while searching: the next match, or the last pattern again. */
static void search_again(struct edit *e, bool forward)
{
    bool turned = forward != e->search_forward;
    e->search_forward = forward;
    if (e->search.n == 0) {
        buf_put_bytes(&e->search, buf_bytes(&e->search_last));
        if (e->search.n)
            search_history(e, e->search_entry, false);
        return;
    }
    size_t step = forward ? 1 : (size_t)-1;
    size_t count = edit_history_count(e);
    if (e->search_failed && !turned)
        edit_beep(e);
    else if (e->search_entry + step <= count)
        search_history(e, e->search_entry + step, true);
    else {
        e->search_failed = true;
        edit_beep(e);
    }
}

static void search_shorter(struct edit *e)
{
    if (e->search.n == 0) {
        edit_beep(e);
        return;
    }
    e->search.n = cluster_before(buf_bytes(&e->search), e->search.n);
    text_set(e, buf_bytes(&e->search_saved), e->search_saved_cursor);
    e->search_entry = e->search_saved_entry;
    e->search_failed = false;
    if (e->search.n)
        search_history(e, e->search_entry, false);
}

bool search_key(struct edit *e, struct key k)
{
    if (k.mods == 0) {
        bool text = (k.code >= 0x20 && k.code < 0x7f) || (k.code >= 0x80 && k.code < 0x100);
        if (text && e->search.n < 1024) {
            buf_u8(&e->search, (uint8_t)k.code);
            if (!e->search_failed)
                search_history(e, e->search_entry, false);
            show_prompt(e);
            return true;
        }
        switch (k.code) {
        case 'R' & 0x1f:
        case 'S' & 0x1f:
            search_again(e, k.code == ('S' & 0x1f));
            show_prompt(e);
            return true;
        case 'H' & 0x1f:
        case 0x7f:
            search_shorter(e);
            show_prompt(e);
            return true;
        case 'G' & 0x1f:
            search_abort(e);
            edit_beep(e);
            return true;
        case '\n': /* readline's second way to end a search without entering what was found */
        case KEY_ESCAPE: search_end(e); return true;
        default: break;
        }
    }
    search_end(e);
    return false;
}
