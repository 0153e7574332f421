/* History: what was entered before, and moving in it.
 *
 * The file: one entry a line, oldest first, as readline writes it, so that cqlsh's
 * ~/.cassandra/cql_history loads as it is and cqlsh loads ours. A newline inside of an entry is
 * written as a vertical tab, which CQL (and cqlsh's lexer) takes for a blank; a vertical tab typed
 * into a statement comes back as a newline. A carriage return before the newline of the file is
 * dropped.
 *
 * While an input is under way, entries that were changed on the way through the history are kept as
 * changed (`pasts`) until it ends. */
#include "client/edit/edit_priv.h"

#include <stdlib.h>

#define HISTORY_BYTES_MAX ((size_t)64 << 20)
enum { HISTORY_MAX_DEFAULT = 1000, NEWLINE_IN_FILE = '\v' };

static uint8_t *copy_of(struct bytes b)
{
    uint8_t *p = xmalloc(b.n ? b.n : 1);
    if (b.n)
        memcpy(p, b.p, b.n);
    return p;
}

size_t edit_history_count(const struct edit *e)
{
    return e->entries_end - e->entries_first;
}

struct bytes edit_history_at(const struct edit *e, size_t i)
{
    return e->entries[e->entries_first + i];
}

static size_t entries_limit(const struct edit *e)
{
    return e->entries_max == SIZE_MAX ? HISTORY_MAX_DEFAULT : e->entries_max;
}

static void drop_oldest(struct edit *e)
{
    struct bytes oldest = e->entries[e->entries_first++];
    e->entries_bytes -= oldest.n;
    free((void *)oldest.p);
}

static void trim(struct edit *e)
{
    while (edit_history_count(e) > entries_limit(e) || e->entries_bytes > HISTORY_BYTES_MAX)
        drop_oldest(e);
    if (e->entries_first > e->entries_end / 2) { /* half of the array is gone: move the rest */
        memmove(e->entries, e->entries + e->entries_first,
                edit_history_count(e) * sizeof e->entries[0]);
        e->entries_end -= e->entries_first;
        e->entries_first = 0;
    }
}

static bool blank(struct bytes text)
{
    for (size_t i = 0; i < text.n; i++)
        if (text.p[i] != ' ' && (text.p[i] < '\t' || text.p[i] > '\r'))
            return false;
    return true;
}

void edit_history_add(struct edit *e, struct bytes text)
{
    size_t count = edit_history_count(e);
    if (blank(text) || (count && bytes_equal(edit_history_at(e, count - 1), text)))
        return;
    if (e->entries_end == e->entries_cap) {
        e->entries_cap = e->entries_cap ? 2 * e->entries_cap : 64;
        e->entries = xrealloc(e->entries, e->entries_cap * sizeof e->entries[0]);
    }
    e->entries[e->entries_end++] = bytes_of(copy_of(text), text.n);
    e->entries_bytes += text.n;
    trim(e);
    history_begin(e);
}

void edit_history_set_max(struct edit *e, size_t max)
{
    e->entries_max = max == SIZE_MAX ? max - 1 : max;
    trim(e);
    history_begin(e);
}

void edit_history_load(struct edit *e, struct bytes file)
{
    struct buf entry = {0};
    while (file.n) {
        const uint8_t *newline = memchr(file.p, '\n', file.n);
        size_t n = newline ? (size_t)(newline - file.p) : file.n;
        struct bytes line = bytes_of(file.p, n);
        file = bytes_skip(file, newline ? n + 1 : n);
        if (line.n && line.p[line.n - 1] == '\r')
            line.n--;
        if (line.n > EDIT_TEXT_BYTES_MAX)
            continue;
        entry.n = 0;
        buf_put_bytes(&entry, line);
        for (size_t i = 0; i < entry.n; i++)
            if (entry.p[i] == NEWLINE_IN_FILE)
                entry.p[i] = '\n';
        edit_history_add(e, buf_bytes(&entry));
    }
    buf_free(&entry);
}

void edit_history_save(const struct edit *e, struct buf *out)
{
    for (size_t i = 0; i < edit_history_count(e); i++) {
        struct bytes entry = edit_history_at(e, i);
        size_t start = out->n;
        buf_put_bytes(out, entry);
        for (size_t k = start; k < out->n; k++)
            if (out->p[k] == '\n')
                out->p[k] = NEWLINE_IN_FILE;
        buf_u8(out, '\n');
    }
}

/* --- Moving ----------------------------------------------------------------------------------- */

void history_begin(struct edit *e)
{
    for (size_t i = 0; i < e->pasts_count; i++)
        free(e->pasts[i].p);
    e->pasts_count = 0;
    e->entry = edit_history_count(e);
}

void history_free(struct edit *e)
{
    history_begin(e);
    free(e->pasts);
    for (size_t i = e->entries_first; i < e->entries_end; i++)
        free((void *)e->entries[i].p);
    free(e->entries);
}

static struct past *past_find(struct edit *e, size_t index)
{
    for (size_t i = 0; i < e->pasts_count; i++)
        if (e->pasts[i].index == index)
            return &e->pasts[i];
    return NULL;
}

/* Keeps the text as it is now for when entry e->entry is come back to. */
static void past_keep(struct edit *e)
{
    struct bytes text = text_of(e);
    struct past *p = past_find(e, e->entry);
    if (!p && e->entry < edit_history_count(e) && bytes_equal(edit_history_at(e, e->entry), text))
        return;
    if (!p) {
        if (e->pasts_count == e->pasts_cap) {
            e->pasts_cap = e->pasts_cap ? 2 * e->pasts_cap : 8;
            e->pasts = xrealloc(e->pasts, e->pasts_cap * sizeof e->pasts[0]);
        }
        p = &e->pasts[e->pasts_count++];
        *p = (struct past){.index = e->entry};
    }
    free(p->p);
    p->p = copy_of(text);
    p->n = text.n;
}

bool history_go(struct edit *e, size_t i)
{
    if (i > edit_history_count(e) || i == e->entry)
        return false;
    past_keep(e);
    e->entry = i;
    const struct past *p = past_find(e, i);
    struct bytes text = p                           ? bytes_of(p->p, p->n)
                        : i < edit_history_count(e) ? edit_history_at(e, i)
                                                    : BYTES_NULL;
    text_set(e, text, text.n);
    return true;
}
