/* See dead_watch.h. */
#include "storage/dead_watch.h"

enum {
    /* The last TAIL_ROWS of a sequence, or up to twice as many, are not reported. */
    TAIL_ROWS = 32,
    SEQUENCE_ROWS_MIN = 3 * TAIL_ROWS,
    FOUND_ROWS_MAX = 4096,
};

/* Sets the bound that the read reaches when it has passed the key. */
static void set_behind(struct buf *bound, bool reversed, struct bytes ck)
{
    bound->n = 0;
    buf_put_bytes(bound, ck);
    if (!reversed)
        buf_u8(bound, 0);
}

void dead_watch_close(struct dead_watch *w)
{
    if (w->length >= SEQUENCE_ROWS_MIN) {
        buf_lstr(&w->found, buf_bytes(&w->from));
        buf_lstr(&w->found, buf_bytes(&w->to));
        w->found_rows += w->length;
    }
    w->length = 0;
}

/* A sequence begins behind its first place, where a range tombstone may share its key with a live
 * row. */
static void begin_sequence(struct dead_watch *w, bool reversed, const struct dead_place *at)
{
    w->is_used = true;
    w->live_rows = at->live_rows;
    w->from.n = 0;
    if (bytes_is_null(at->slice_from))
        set_behind(&w->from, reversed, at->ck);
    else
        buf_put_bytes(&w->from, at->slice_from);
}

bool dead_watch_note(struct dead_watch *w, bool reversed, const struct dead_place *at)
{
    if (at->live_rows != w->live_rows)
        dead_watch_close(w);
    if (w->length++ == 0)
        begin_sequence(w, reversed, at);
    if (w->length % TAIL_ROWS)
        return false;
    struct buf spare = w->to;
    w->to = w->next_to;
    w->next_to = spare;
    set_behind(&w->next_to, reversed, at->ck);
    return w->length >= SEQUENCE_ROWS_MIN && w->found_rows + w->length >= FOUND_ROWS_MAX;
}

bool dead_watch_is_inside(const struct dead_watch *w, uint32_t live_rows)
{
    return w->length >= SEQUENCE_ROWS_MIN && w->live_rows == live_rows;
}

void dead_watch_reset(struct dead_watch *w)
{
    w->is_used = false;
    w->length = w->found_rows = 0;
    w->found.n = 0;
}

void dead_watch_free(struct dead_watch *w)
{
    buf_free(&w->from);
    buf_free(&w->to);
    buf_free(&w->next_to);
    buf_free(&w->found);
}
