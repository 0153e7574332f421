/* A quick walk over a row in which nothing has expired or is deleted, as most rows are. It gives
 * columns and values, and decodes no timestamp. At anything else it gives up, and its caller takes
 * the general way (row.h), which also tells what is malformed. */
#ifndef CQL_DATA_PLAIN_H
#define CQL_DATA_PLAIN_H

#include "cql/data/row.h"

/* A walk stays in registers only if no call gets its address. */
#define PLAIN_INLINE static inline __attribute__((always_inline))

struct plain_cell {
    uint32_t column_id;
    /* Without CELL_EXPIRING; never CELL_TOMBSTONE. */
    uint8_t flags;
    struct bytes value;
};

enum { SHAPE_BYTES_MIN = 8, SHAPE_BYTES_MAX = 160, SHAPE_CELLS_MAX = 16 };

/* Rows that follow each other mostly differ in values and times only, as in a time series. Then a
 * comparison with one of them under a mask takes the place of the walk. n and seen_n are 0 at
 * first, and now_s is always the same. */
struct plain_shape {
    /* The length of the rows that have it; 0: there is none. And that of the last other row. */
    size_t n, seen_n;
    uint8_t bytes[SHAPE_BYTES_MAX], mask[SHAPE_BYTES_MAX];
    bool has_marker, has_form;
    size_t count;
    /* Their values point into `bytes`. */
    struct plain_cell cells[SHAPE_CELLS_MAX];
};
/* Makes it the shape of a body. False, and it is none, unless the walk takes the whole body. */
bool plain_shape_learn(struct plain_shape *s, struct bytes body, int64_t now_s);

/* True if the walk would give the shape's cells for the body; the values stand at the same places.
 * The second of two rows of one length that do not fit makes a new shape. */
PLAIN_INLINE bool plain_shape_fits(struct plain_shape *s, struct bytes body, int64_t now_s)
{
    if (body.n == s->n && body.n > 0) {
        size_t last = body.n - 8;
        uint64_t differ =
            (load_le64(body.p + last) ^ load_le64(s->bytes + last)) & load_le64(s->mask + last);
        for (size_t i = 0; i < last; i += 8)
            differ |= (load_le64(body.p + i) ^ load_le64(s->bytes + i)) & load_le64(s->mask + i);
        if (differ == 0)
            return true;
    }
    bool is_second = body.n == s->seen_n;
    s->seen_n = is_second ? 0 : body.n;
    return is_second && plain_shape_learn(s, body, now_s);
}

/* Returns a cell of a body that fits. */
PLAIN_INLINE struct plain_cell plain_shape_cell(const struct plain_shape *s, size_t i,
                                                struct bytes body)
{
    struct plain_cell cell = s->cells[i];
    cell.value.p = body.p + (cell.value.p - s->bytes);
    return cell;
}

struct plain_walk {
    /* It is bad once the walk has given up. */
    struct cur cur;
    int64_t now_s;
    /* True if the row has a marker, and if that has a form. */
    bool has_marker, has_form;
    /* NULL, or a shape that is being learnt, and the body's first byte. */
    struct plain_shape *shape;
    const uint8_t *body;
};

PLAIN_INLINE bool plain_give_up(struct plain_walk *w)
{
    w->cur.bad = true;
    w->cur.p = w->cur.end;
    return false;
}

/* Tells a shape that the first bytes of a varint may hold any digits. */
PLAIN_INLINE void plain_free_digits(struct plain_walk *w, const uint8_t *from, size_t count)
{
    if (w->shape)
        memset(w->shape->mask + (from - w->body), 0x80, count);
}

/* Passes a timestamp, or a difference of two. No two that it takes add up to TIMESTAMP_NONE. */
PLAIN_INLINE void plain_pass_time(struct plain_walk *w)
{
    struct cur *c = &w->cur;
    const uint8_t *from = c->p;
    if (!cur_at_end(c) && *c->p < 0x80)
        c->p++;
    else if (cur_left(c) >= 8 && c->p[7] < 0x80)
        cur_skip_varint(c);
    else if (cur_varint(c) >= INT64_MAX)
        plain_give_up(w);
    plain_free_digits(w, from, c->p - from <= 8 ? (size_t)(c->p - from) : 0);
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
    const uint8_t *from = c->p;
    uint64_t end_s = cur_wide_varint(c);
    if (end_s > INT64_MAX || (int64_t)end_s <= w->now_s)
        plain_give_up(w);
    for (size_t n = 1; w->shape && cur_ok(c) && n < (size_t)(c->p - from); n++)
        if ((int64_t)(end_s >> 7 * n << 7 * n) > w->now_s)
            plain_free_digits(w, from, n);
}

/* shape is NULL but for plain_shape_learn(). */
PLAIN_INLINE struct plain_walk plain_begin(struct bytes body, int64_t now_s,
                                           struct plain_shape *shape)
{
    struct plain_walk w = {.cur = cur_of(body), .now_s = now_s, .shape = shape, .body = body.p};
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
        plain_free_digits(w, c->p + 2, 1);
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
    out->value = flags & CELL_COMPLEX_DELETION ? bytes_of(c->p, 0) : cur_lstr(c);
    return (cur_ok(c) && id <= UINT32_MAX) || plain_give_up(w);
}

#endif
