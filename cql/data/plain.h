/* A quick walk over a row in which nothing has expired or is deleted, as most rows are. It gives
 * columns and values, and decodes no timestamp. At anything else it gives up, and its caller takes
 * the general way (row.h), which also tells what is malformed. */
#ifndef CQL_DATA_PLAIN_H
#define CQL_DATA_PLAIN_H

#include "cql/data/row.h"

/* A walk stays in registers only if no call gets its address. */
#define PLAIN_INLINE static inline __attribute__((always_inline))

struct plain_walk {
    /* It is bad once the walk has given up. */
    struct cur cur;
    int64_t now_s;
    /* True if the row has a marker, and if that has a form. */
    bool has_marker, has_form;
};

struct plain_cell {
    uint32_t column_id;
    /* Without CELL_EXPIRING; never CELL_TOMBSTONE. */
    uint8_t flags;
    struct bytes value;
};

PLAIN_INLINE bool plain_give_up(struct plain_walk *w)
{
    w->cur.bad = true;
    w->cur.p = w->cur.end;
    return false;
}

/* Passes a timestamp, or a difference of two. No two that it takes add up to TIMESTAMP_NONE. */
PLAIN_INLINE void plain_pass_time(struct plain_walk *w)
{
    struct cur *c = &w->cur;
    if (!cur_at_end(c) && *c->p < 0x80)
        c->p++;
    else if (cur_left(c) >= 8 && c->p[7] < 0x80)
        cur_skip_varint(c);
    else if (cur_varint(c) >= INT64_MAX)
        plain_give_up(w);
}

/* Passes a TTL and the second at which it ends, which must still be to come. */
PLAIN_INLINE void plain_pass_expiry(struct plain_walk *w)
{
    struct cur *c = &w->cur;
    uint32_t first = cur_left(c) >= 4 ? load_le32(c->p) : 0, ends = ~first & 0x80808080;
    if (ends && (first & (ends ^ (ends - 1)) & 0x7f7f7f7f)) /* a TTL of under eight years */
        c->p += ((unsigned)__builtin_ctz(ends) >> 3) + 1;
    else if (cur_varint(c) - 1 >= INT32_MAX)
        plain_give_up(w);
    uint64_t end_s = cur_wide_varint(c);
    if (end_s > INT64_MAX || (int64_t)end_s <= w->now_s)
        plain_give_up(w);
}

PLAIN_INLINE struct plain_walk plain_begin(struct bytes body, int64_t now_s)
{
    struct plain_walk w = {.cur = cur_of(body), .now_s = now_s};
    uint8_t flags = cur_u8(&w.cur);
    plain_pass_time(&w);
    if (flags == 0)
        return w;
    if ((flags & ~(ROW_MARKER_EXPIRING | ROW_MARKER_FORM)) != ROW_MARKER)
        plain_give_up(&w);
    plain_pass_time(&w);
    if (flags & ROW_MARKER_EXPIRING)
        plain_pass_expiry(&w);
    w.has_marker = true;
    w.has_form = flags & ROW_MARKER_FORM;
    if (__builtin_expect(w.has_form, 0) && cur_lstr(&w.cur).n == 0)
        plain_give_up(&w);
    return w;
}

/* Returns the next cell. That may be the deletion of a whole collection, which an INSERT of one
 * writes, and which covers nothing that is in the row. False at the end, or if it gives up. */
PLAIN_INLINE bool plain_next(struct plain_walk *w, struct plain_cell *out)
{
    struct cur *c = &w->cur;
    if (cur_at_end(c))
        return false;
    if (cell_is_short(c)) {
        *out = (struct plain_cell){c->p[0], 0, bytes_of(c->p + CELL_SHORT_HEAD, c->p[3])};
        c->p += CELL_SHORT_HEAD + c->p[3];
        return true;
    }
    uint64_t id = cur_varint(c);
    uint8_t flags = cur_u8(c);
    plain_pass_time(w);
    *out = (struct plain_cell){(uint32_t)id, flags & ~CELL_EXPIRING, BYTES_NULL};
    if (flags & CELL_EXPIRING)
        plain_pass_expiry(w);
    if (out->flags) {
        if (!cell_flags_are_valid(flags) || (flags & CELL_TOMBSTONE) ||
            ((flags & CELL_FORM) && cur_lstr(c).n == 0))
            return plain_give_up(w);
        if (flags & CELL_HAS_PATH)
            cur_lstr(c);
    }
    if (flags & CELL_COMPLEX_DELETION)
        cur_skip_varint(c);
    else
        out->value = cur_lstr(c);
    return (cur_ok(c) && id <= UINT32_MAX) || plain_give_up(w);
}

#endif
