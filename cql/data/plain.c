/* See plain.h. */
#include "cql/data/plain.h"

bool plain_shape_learn(struct plain_shape *s, struct bytes body, int64_t now_s)
{
    s->n = s->count = 0;
    if (body.n < SHAPE_BYTES_MIN || body.n > SHAPE_BYTES_MAX)
        return false;
    memcpy(s->bytes, body.p, body.n);
    memset(s->mask, 0xFF, body.n);
    struct plain_walk w = plain_begin(bytes_of(s->bytes, body.n), now_s, s);
    for (struct plain_cell cell; plain_next(&w, &cell);) {
        if (s->count == SHAPE_CELLS_MAX)
            return false;
        s->cells[s->count++] = cell;
        memset(s->mask + (cell.value.p - s->bytes), 0, cell.value.n);
    }
    s->has_marker = w.has_marker;
    s->has_form = w.has_form;
    s->n = cur_ok(&w.cur) ? body.n : 0;
    return s->n > 0;
}
